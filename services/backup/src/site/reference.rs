//! Hashes the columns of a foreign key, so that a child and its parent get the same hash in whatever regions they are.
//!
//! Their values need not be alike: an `integer` may refer to a `numeric`, and 'ANN' to the `citext` 'Ann'. So both sides are converted
//! to the parent's type, and to its sort key where unlike values can be equal. These hashes are never stored.

use catalog::{ForeignKey, TableDescriptor};
use datum::cast::find_cast;
use datum::collation::Order;
use datum::{Datum, EvalContext, TypeId};
use kv::Bytes;
use tables::compiled::erasure::keyed_hash;

/// The columns of a foreign key in one of its tables.
pub struct KeyColumns(Vec<KeyColumn>);

struct KeyColumn {
    position: usize,
    own_type: TypeId,
    parent_type: TypeId,
    order: Option<Order>,
}

impl KeyColumns {
    /// `positions` are those in `table`, which is the child, the parent or a partition of the parent. `None`: a column is missing.
    pub fn new(
        key: &ForeignKey,
        parent: &TableDescriptor,
        table: &TableDescriptor,
        positions: &[usize],
    ) -> Option<KeyColumns> {
        let mut columns = Vec::new();
        for (at, id) in key.parent_column_ids.iter().enumerate() {
            let (position, referenced) = (*positions.get(at)?, parent.column(*id)?);
            columns.push(KeyColumn {
                position,
                own_type: TypeId(table.columns[position].type_oid),
                parent_type: TypeId(referenced.type_oid),
                order: parent.inexact_order(referenced),
            });
        }
        Some(KeyColumns(columns))
    }

    pub fn positions(&self) -> impl Iterator<Item = usize> {
        self.0.iter().map(|column| column.position)
    }

    /// Returns `None` if the row refers to nothing, because a value is NULL or does not fit the parent's type.
    pub fn hash(&self, secret: &[u8], row: &[Datum]) -> Option<Bytes> {
        let mut plain = Vec::new();
        for column in &self.0 {
            let value = column.as_parent(&row[column.position])?;
            match column.order.as_ref().and_then(|order| order.key(&value).ok()) {
                Some(key) => datum::key::encode(&mut plain, key.natural_type(), &key),
                None => datum::key::encode(&mut plain, column.parent_type, &value),
            }
        }
        Some(keyed_hash(secret, &plain))
    }
}

impl KeyColumn {
    fn as_parent(&self, value: &Datum) -> Option<Datum> {
        if value.is_null() {
            return None;
        }
        if self.own_type == self.parent_type {
            return Some(value.clone());
        }
        let cast = find_cast(self.own_type, self.parent_type)?;
        (cast.eval)(&EvalContext::default(), std::slice::from_ref(value)).ok()
    }
}
