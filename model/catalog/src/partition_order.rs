//! Partition keys that do not compare as they are stored: those under a collation, and those of a composite type.
//!
//! A bound holds the values as they were written, so that it can be shown. Whoever compares or hashes takes their sort keys.
//! A stored row lacks its type and its last NULLs, and gets them back first.

use crate::collation::SortKeys;
use crate::descriptor::TableDescriptor;
use crate::partitioning::{Bound, Edge};
use datum::collation::Order;
use datum::{Datum, DatumError, TypeId};

fn is_composite(ty: TypeId) -> bool {
    ty.catalog_type().is_some_and(TypeId::is_composite)
}

impl TableDescriptor {
    /// Of the partition key at a position; `None`: it compares by its values.
    pub fn partition_sort_keys(&self, at: usize) -> Option<&SortKeys> {
        self.partitioning.as_ref()?.sort_keys.get(&(at as u32))
    }

    /// As `partition_sort_keys`.
    pub fn partition_order(&self, at: usize) -> Option<Order> {
        self.partition_sort_keys(at).map(|keys| Order(keys.order.as_str().into()))
    }

    /// Whether a partition key holds rows, itself or as the elements of an array.
    pub fn has_composite_partition_key(&self) -> bool {
        self.partition_keys().iter().any(|key| is_composite(key.sql_type(self).id))
    }

    /// A value of the partition key at a position, with its type if it holds rows.
    fn typed_key(&self, at: usize, mut value: Datum) -> Result<Datum, DatumError> {
        let ty = self.partition_keys().get(at).map(|key| key.sql_type(self).id);
        if let Some(ty) = ty.filter(|ty| is_composite(*ty)) {
            self.used_types().restore(ty, &mut value)?;
        }
        Ok(value)
    }

    /// What is compared in the place of a value of the partition key at a position.
    ///
    /// # Errors
    /// The descriptor is malformed.
    fn compared_key(&self, at: usize, value: Datum) -> Result<Datum, DatumError> {
        match self.partition_order(at) {
            Some(order) => order.key(&value),
            None => self.typed_key(at, value),
        }
    }

    /// As `compared_key`, for an end of a range.
    pub fn compared_edges(&self, edges: Vec<Edge>) -> Result<Vec<Edge>, DatumError> {
        map_edges(edges, &|at, value| self.compared_key(at, value))
    }

    /// As `compared_key`, for the bound of one of its partitions.
    pub fn compared_bound(&self, bound: Bound) -> Result<Bound, DatumError> {
        map_bound(bound, &|at, value| self.compared_key(at, value))
    }

    /// The bound of one of its partitions, as it is shown.
    ///
    /// # Errors
    /// The descriptor is malformed.
    pub fn typed_bound(&self, bound: Bound) -> Result<Bound, DatumError> {
        map_bound(bound, &|at, value| self.typed_key(at, value))
    }
}

/// Takes the position of a key and a value of it.
type MapKey<'a> = &'a dyn Fn(usize, Datum) -> Result<Datum, DatumError>;

fn map_edges(edges: Vec<Edge>, map: MapKey<'_>) -> Result<Vec<Edge>, DatumError> {
    let mapped = |(at, edge): (usize, Edge)| match edge {
        Edge::Value(value) => map(at, value).map(Edge::Value),
        unbounded => Ok(unbounded),
    };
    edges.into_iter().enumerate().map(mapped).collect()
}

fn map_bound(bound: Bound, map: MapKey<'_>) -> Result<Bound, DatumError> {
    Ok(match bound {
        Bound::List(values) => {
            Bound::List(values.into_iter().map(|value| map(0, value)).collect::<Result<_, _>>()?)
        }
        Bound::Range(from, to) => Bound::Range(map_edges(from, map)?, map_edges(to, map)?),
        other => other,
    })
}
