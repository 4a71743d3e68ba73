//! A row as one value.

use crate::Datum;
use std::sync::Arc;

pub type FieldNames = Arc<[Arc<str>]>;

/// The fields of a row value. A table's row has their names too; these show in JSON and play no part in comparisons.
#[derive(Clone, Debug)]
pub struct Record(Arc<Fields>);

#[derive(Debug)]
struct Fields {
    values: Vec<Datum>,
    names: Option<FieldNames>,
}

impl Record {
    pub fn named(names: FieldNames, values: Vec<Datum>) -> Record {
        debug_assert_eq!(names.len(), values.len());
        Record(Arc::new(Fields { values, names: Some(names) }))
    }

    pub fn names(&self) -> Option<&[Arc<str>]> {
        self.0.names.as_deref()
    }
}

impl From<Vec<Datum>> for Record {
    fn from(values: Vec<Datum>) -> Record {
        Record(Arc::new(Fields { values, names: None }))
    }
}

impl<const N: usize> From<[Datum; N]> for Record {
    fn from(values: [Datum; N]) -> Record {
        Vec::from(values).into()
    }
}

impl std::ops::Deref for Record {
    type Target = [Datum];

    fn deref(&self) -> &[Datum] {
        &self.0.values
    }
}
