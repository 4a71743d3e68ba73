//! The bounds of one table's partitions, ready to be searched. A partition is known by its place among the table's members.
//!
//! Of a key under a collation, bounds and searches have sort keys in the place of values.

use crate::error::{PlanError, Result};
use catalog::TableDescriptor;
use catalog::partitioning::{Bound, Edge, Member, Strategy, compare_edges};
use datum::collation::Order;
use datum::{Datum, TypeId, compare::compare, partition_hash};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// A place between keys: just below or just above all that begin with some values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Below,
    Above,
}

/// What is known of one key.
#[derive(Clone, Default)]
pub(super) struct Interval {
    pub low: Option<(Datum, Side)>,
    pub high: Option<(Datum, Side)>,
    pub is_null: Option<bool>,
}

impl Interval {
    /// Its only value, which may be NULL.
    fn point(&self, ty: TypeId) -> Option<&Datum> {
        match (&self.low, &self.high) {
            _ if self.is_null == Some(true) => Some(&Datum::Null),
            (Some((low, Side::Below)), Some((high, Side::Above))) if compare(ty, low, high).is_eq() => {
                Some(low)
            }
            _ => None,
        }
    }
}

/// See the module.
pub struct Bounds {
    strategy: Strategy,
    pub types: Vec<TypeId>,
    /// For each key; `None`: it compares by its values.
    orders: Vec<Option<Order>>,
    count: usize,
    default: Option<usize>,
    /// Sorted, and NULL last.
    listed: Vec<(Datum, usize)>,
    /// Sorted, as the members are.
    ranges: Vec<(Vec<Edge>, Vec<Edge>)>,
    /// By modulus and remainder.
    hashed: BTreeMap<u64, BTreeMap<u64, usize>>,
}

impl Bounds {
    /// # Errors
    /// The descriptor is malformed.
    pub fn of(table: &TableDescriptor) -> Result<Bounds> {
        let mut out = Bounds {
            strategy: table.partitioning.as_ref().map_or(Strategy::Range, |by| by.strategy()),
            types: table.partition_key_types(),
            orders: (0..table.partition_keys().len()).map(|at| table.partition_order(at)).collect(),
            count: table.members().len(),
            default: None,
            listed: Vec::new(),
            ranges: Vec::new(),
            hashed: BTreeMap::new(),
        };
        for (at, bound) in table.members().iter().map(Member::bound).enumerate() {
            match table.compared_bound(bound.map_err(|error| PlanError::internal(error.to_string()))?)? {
                Bound::Default => out.default = Some(at),
                Bound::List(values) => out.listed.extend(values.into_iter().map(|value| (value, at))),
                Bound::Range(from, to) => out.ranges.push((from, to)),
                Bound::Hash { modulus, remainder } => {
                    out.hashed.entry(modulus.into()).or_default().insert(remainder.into(), at);
                }
            }
        }
        out.listed.sort_by(|a, b| compare(out.types[0], &a.0, &b.0));
        Ok(out)
    }

    /// Whether the members that are read are ranges in the order of their keys' values.
    pub(super) fn are_ranges_of_values(&self, is_read: impl Fn(usize) -> bool) -> bool {
        self.strategy == Strategy::Range
            && self.orders.iter().all(Option::is_none)
            && !self.default.is_some_and(is_read)
    }

    /// The partition that takes a row with these keys.
    pub fn find(&self, keys: &[Datum]) -> Option<usize> {
        let own = match self.strategy {
            Strategy::List => {
                let found =
                    self.listed.binary_search_by(|(value, _)| compare(self.types[0], value, &keys[0]));
                found.ok().map(|at| self.listed[at].1)
            }
            Strategy::Range if keys.iter().any(Datum::is_null) => None,
            Strategy::Range => self.ranges_between((keys, Side::Below), (keys, Side::Above)).next(),
            Strategy::Hash => {
                let hashed = |(key, order): (&Datum, &Option<Order>)| {
                    order.as_ref().map_or_else(|| key.clone(), |order| order.key_for_hash(key))
                };
                let keys: Vec<Datum> = keys.iter().zip(&self.orders).map(hashed).collect();
                let hash = partition_hash::of_keys(self.types.iter().copied().zip(&keys)).ok()?;
                self.hashed
                    .iter()
                    .find_map(|(modulus, remainders)| remainders.get(&(hash % modulus)).copied())
            }
        };
        own.or(self.default)
    }

    /// The partitions that may hold rows whose keys lie in these intervals, in their order.
    pub(super) fn admitted(&self, keys: &[Interval]) -> Vec<usize> {
        let points: Vec<Datum> =
            keys.iter().zip(&self.types).map_while(|(key, ty)| key.point(*ty).cloned()).collect();
        let Some(open) = keys.get(points.len()) else { return self.find(&points).into_iter().collect() };

        match self.strategy {
            Strategy::Hash => (0..self.count).collect(),
            Strategy::List => self.listed_in(open),
            Strategy::Range if keys.iter().any(|key| key.is_null == Some(true)) => {
                self.default.into_iter().collect()
            }
            Strategy::Range => {
                let end = |end: &Option<(Datum, Side)>, unbounded| match end {
                    Some((value, side)) => ([&points[..], std::slice::from_ref(value)].concat(), *side),
                    None => (points.clone(), unbounded),
                };
                let (low, high) = (end(&open.low, Side::Below), end(&open.high, Side::Above));
                let (low, high) = ((&low.0[..], low.1), (&high.0[..], high.1));

                let found = self.ranges_between(low, high);
                let is_covered = keys.iter().all(|key| key.is_null == Some(false))
                    && self.cover(&self.ranges[found.clone()], low, high);
                found.chain(self.default.filter(|_| !is_covered)).collect()
            }
        }
    }

    fn listed_in(&self, key: &Interval) -> Vec<usize> {
        let is_within = |value: &Datum| {
            let order = |(end, side): &(Datum, Side)| {
                compare(self.types[0], value, end).then(if *side == Side::Below {
                    Ordering::Greater
                } else {
                    Ordering::Less
                })
            };
            match value {
                Datum::Null => key.is_null != Some(false),
                _ => {
                    key.low.iter().all(|low| order(low).is_gt())
                        && key.high.iter().all(|high| order(high).is_lt())
                }
            }
        };
        let found = self.listed.iter().filter(|(value, _)| is_within(value)).map(|(_, at)| *at);
        let mut found: Vec<usize> = found.chain(self.default).collect();
        found.sort_unstable();
        found.dedup();
        found
    }

    fn ranges_between(&self, low: (&[Datum], Side), high: (&[Datum], Side)) -> std::ops::Range<usize> {
        let first = self.ranges.partition_point(|(_, to)| self.locate(to, low).is_le());
        first..self.ranges.partition_point(|(from, _)| self.locate(from, high).is_lt()).max(first)
    }

    /// Whether the ranges leave no gap between two places.
    fn cover(
        &self,
        ranges: &[(Vec<Edge>, Vec<Edge>)],
        low: (&[Datum], Side),
        high: (&[Datum], Side),
    ) -> bool {
        ranges.first().is_some_and(|(from, _)| self.locate(from, low).is_le())
            && ranges.last().is_some_and(|(_, to)| self.locate(to, high).is_ge())
            && ranges.windows(2).all(|pair| compare_edges(&self.types, &pair[0].1, &pair[1].0).is_eq())
    }

    /// Where an end of a range lies, seen from a place. An end is just below its key.
    fn locate(&self, edges: &[Edge], (values, side): (&[Datum], Side)) -> Ordering {
        for (at, (edge, ty)) in edges.iter().zip(&self.types).enumerate() {
            let order = match (edge, values.get(at), side) {
                (Edge::Min, None, Side::Below) | (Edge::Max, None, Side::Above) => return Ordering::Equal,
                (_, None, Side::Below) | (Edge::Max, Some(_), _) => Ordering::Greater,
                (_, None, Side::Above) | (Edge::Min, Some(_), _) => Ordering::Less,
                (Edge::Value(own), Some(value), _) => compare(*ty, own, value),
            };
            if order.is_ne() {
                return order;
            }
        }
        Side::Below.cmp(&side)
    }
}
