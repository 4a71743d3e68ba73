//! The layout of a vector index, which CREATE INDEX makes for the access methods `hnsw` and `ivfflat`.
//!
//! ```text
//! key     / domicile / table / index / leading columns / list / primary key
//! value   the code of the vector, which is absent for NULL
//! ```
//! The descriptor has the keys as they were written, and the last one is the vector. Each row has one entry, which is a function
//! of that row alone. All entries are in one list, so a search reads every code under its leading columns.

use crate::descriptor::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
use crate::index::IndexExpression;
use datum::extensions::{self, Nearest};
use datum::{Datum, TypeId};
use std::borrow::Cow;
use std::sync::LazyLock;

/// The number of the only list.
pub const LIST: Datum = Datum::Int2(0);

/// The code as a column, which a scan of the index may fetch. Its id is above those of a table's columns.
pub static CODE_COLUMN: LazyLock<ColumnDescriptor> = LazyLock::new(|| ColumnDescriptor {
    id: 1 << 20,
    name: "code".to_owned(),
    type_oid: TypeId::BYTEA.0,
    typmod: -1,
    ..Default::default()
});

impl IndexDescriptor {
    /// How a vector index encodes its last key, and searches it. `None` for another index.
    pub fn nearest_class(&self, table: &TableDescriptor) -> Option<&'static Nearest> {
        let class = self.columns.last()?.tree_class(table, self.method())?;
        extensions::class(class.oid)?.1.nearest.as_ref()
    }

    /// The index with the keys that its entries have. In a vector index, the list is a computed key in place of the vector.
    pub(crate) fn with_stored_keys(&self) -> Cow<'_, IndexDescriptor> {
        let mut index = Cow::Borrowed(self);
        if self.is_vector()
            && let Some(last) = index.to_mut().columns.last_mut()
        {
            let list = IndexExpression { type_oid: TypeId::INT2.0, ..Default::default() };
            *last = IndexColumn { expression: Some(list), ..Default::default() };
        }
        index
    }

    /// Where the row codec has the code of a vector index: after the table's columns and the computed keys.
    pub(crate) fn code_position(&self, table: &TableDescriptor) -> Option<usize> {
        let leading = self.columns.iter().rev().skip(1).filter(|key| key.expression.is_some());
        self.is_vector().then(|| table.columns.len() + leading.count() + 1)
    }
}
