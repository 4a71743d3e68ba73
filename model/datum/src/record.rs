//! A row as one value.

use crate::value::Extent;
use crate::{Datum, SqlType, TypeId};
use std::sync::Arc;

pub type FieldNames = Arc<[Arc<str>]>;

/// The names and types of the fields of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowType {
    /// A composite type, or `record`.
    pub id: TypeId,
    pub names: FieldNames,
    pub types: Vec<SqlType>,
    /// `attnum` of each field, from 1. A number is never given out again.
    pub numbers: Vec<u32>,
    /// The collation that each field declares, or 0. Only the binder reads these, and a `record` may have none.
    pub collations: Vec<u32>,
}

impl RowType {
    /// The fields of a row that has no composite type.
    pub fn anonymous(names: FieldNames, types: Vec<SqlType>) -> RowType {
        let numbers = (1..=types.len() as u32).collect();
        RowType { id: TypeId::RECORD, names, numbers, types, collations: Vec::new() }
    }

    /// As `anonymous`, with the names that ROW gives.
    pub fn unnamed(types: Vec<SqlType>) -> RowType {
        RowType::anonymous((1..=types.len()).map(|number| Arc::from(format!("f{number}"))).collect(), types)
    }

    pub fn collation(&self, index: usize) -> Option<u32> {
        self.collations.get(index).copied().filter(|oid| *oid != 0)
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|own| **own == *name)
    }
}

/// The fields of a row value. A table's row has their names too; these show in JSON and play no part in comparisons.
#[derive(Clone, Debug)]
pub struct Record(Arc<Fields>);

#[derive(Debug)]
struct Fields {
    values: Vec<Datum>,
    names: Option<FieldNames>,
    row_type: Option<Arc<RowType>>,
    extent: Extent,
}

impl Record {
    fn new(values: Vec<Datum>, names: Option<FieldNames>, row_type: Option<Arc<RowType>>) -> Record {
        let name_bytes = names.as_deref().unwrap_or_default().iter().map(|name| name.len()).sum();
        let extent = Extent::of(&values).plus(Extent { name_bytes, ..Extent::default() });
        Record(Arc::new(Fields { values, names, row_type, extent }))
    }

    pub fn extent(&self) -> Extent {
        self.0.extent
    }

    pub fn named(names: FieldNames, values: Vec<Datum>) -> Record {
        debug_assert_eq!(names.len(), values.len());
        Record::new(values, Some(names), None)
    }

    pub fn typed(row_type: Arc<RowType>, values: Vec<Datum>) -> Record {
        debug_assert_eq!(row_type.types.len(), values.len());
        Record::new(values, Some(row_type.names.clone()), Some(row_type))
    }

    pub fn row_type(&self) -> Option<&Arc<RowType>> {
        self.0.row_type.as_ref()
    }

    pub fn type_id(&self) -> TypeId {
        self.row_type().map_or(TypeId::RECORD, |row_type| row_type.id)
    }

    /// The type of a field. Unless the row knows it, the value tells.
    pub fn field_type(&self, index: usize) -> SqlType {
        self.row_type().map_or_else(|| self[index].natural_type().plain(), |row_type| row_type.types[index])
    }

    /// The stored form of a value of a composite type: for each attribute number, the position of its field, or `None` for NULL and
    /// for a dropped attribute. NULLs at the end are left out. So no added or dropped attribute changes a stored value.
    pub(crate) fn slots(&self) -> Vec<Option<usize>> {
        let mut slots = Vec::with_capacity(self.len());
        for index in (0..self.len()).filter(|index| !self[*index].is_null()) {
            let slot = self.row_type().map_or(index, |row_type| row_type.numbers[index] as usize - 1);
            slots.resize(slots.len().max(slot + 1), None);
            slots[slot] = Some(index);
        }
        slots
    }

    pub fn names(&self) -> Option<&[Arc<str>]> {
        self.0.names.as_deref()
    }
}

impl From<Vec<Datum>> for Record {
    fn from(values: Vec<Datum>) -> Record {
        Record::new(values, None, None)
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
