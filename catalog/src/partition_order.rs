//! Partition keys that compare under a collation.
//!
//! A bound holds the values as they were written, so that it can be shown. Whoever compares or hashes takes their sort keys.

use crate::collation::SortKeys;
use crate::descriptor::TableDescriptor;
use crate::partitioning::{Bound, Edge};
use datum::collation::Order;
use datum::{Datum, DatumError};

impl TableDescriptor {
    /// Of the partition key at a position; `None`: it compares by its values.
    pub fn partition_sort_keys(&self, at: usize) -> Option<&SortKeys> {
        self.partitioning.as_ref()?.sort_keys.get(&(at as u32))
    }

    /// As `partition_sort_keys`.
    pub fn partition_order(&self, at: usize) -> Option<Order> {
        self.partition_sort_keys(at).map(|keys| Order(keys.order.as_str().into()))
    }

    /// What is compared in the place of a value of the partition key at a position.
    ///
    /// # Errors
    /// The descriptor is malformed.
    fn compared_key(&self, at: usize, value: Datum) -> Result<Datum, DatumError> {
        match self.partition_order(at) {
            Some(order) => order.key(&value),
            None => Ok(value),
        }
    }

    /// As `compared_key`, for an end of a range.
    pub fn compared_edges(&self, edges: Vec<Edge>) -> Result<Vec<Edge>, DatumError> {
        let compared = |(at, edge): (usize, Edge)| match edge {
            Edge::Value(value) => self.compared_key(at, value).map(Edge::Value),
            unbounded => Ok(unbounded),
        };
        edges.into_iter().enumerate().map(compared).collect()
    }

    /// As `compared_key`, for the bound of one of its partitions.
    pub fn compared_bound(&self, bound: Bound) -> Result<Bound, DatumError> {
        Ok(match bound {
            Bound::List(values) => Bound::List(
                values.into_iter().map(|value| self.compared_key(0, value)).collect::<Result<_, _>>()?,
            ),
            Bound::Range(from, to) => Bound::Range(self.compared_edges(from)?, self.compared_edges(to)?),
            other => other,
        })
    }
}
