//! How much of a wanted order the entries of an index have.

use super::estimate::TableFacts;
use super::goal::{is_integer, ordered_column};
use super::index_candidate::{Candidate, OrderKey, Subject};
use super::index_match::Match;
use super::spans::independent;
use crate::plan::{Scan, SortKey};
use crate::scalar::Scalar;
use catalog::{IndexColumn, IndexDescriptor, TableDescriptor};

/// Buckets at most that a scan merges to keep an order. It holds a page of each.
const MERGED_BUCKETS_MAX: u32 = 64;

/// An order as one scan sees it.
pub(super) struct WantedOrder {
    pub keys: Vec<OrderKey>,
    /// For each key: whether it has one value in all rows that pass the scan's conditions.
    is_constant: Vec<bool>,
}

/// What an index gives of it.
#[derive(Clone, Copy, Default)]
pub(super) struct Served {
    pub keys: usize,
    pub is_backward: bool,
    /// The distinct values of these keys in the table.
    pub runs: f64,
}

impl WantedOrder {
    pub fn of(scan: &Scan, order: &[SortKey], conditions: &[Scalar]) -> WantedOrder {
        let of_key = |key: &SortKey| {
            let id = ordered_column(&key.expr);
            let subject = match scan.fetch_ids.iter().position(|own| Some(*own) == id) {
                Some(at) => Subject::Column(scan.fetch[at]),
                None => Subject::Expression(key.expr.clone()),
            };
            let is_constant = independent(&key.expr, &scan.fetch_ids)
                || id.is_some_and(|id| conditions.iter().any(|condition| fixes(condition, id, scan)));
            (OrderKey { subject, descending: key.descending, nulls_first: key.nulls_first }, is_constant)
        };
        let (keys, is_constant) = order.iter().map(of_key).unzip();
        WantedOrder { keys, is_constant }
    }

    pub fn served_by(
        &self,
        table: &TableDescriptor,
        candidate: &Candidate<'_>,
        found: &Match,
        facts: &TableFacts,
    ) -> Served {
        let index = &*candidate.index;
        let mut served = Served { runs: 1.0, ..Served::default() };
        if self.keys.is_empty() || !has_order(index, found) {
            return served;
        }

        let has_no_null = |at: usize, key: &IndexColumn| {
            found.keeps_out_null(at) || table.column(key.column_id).is_some_and(|column| column.not_null)
        };
        let is_strict = index.nulls_not_distinct
            || index.key_columns().enumerate().all(|(at, key)| has_no_null(at, &key));
        let (suffix, is_whole_suffix) = suffix(table, index);
        let ends_unique =
            is_whole_suffix || index.id == table.primary.id || index.is_always_unique() && is_strict;

        let (passed, open): (Vec<_>, Vec<_>) =
            index.key_columns().chain(suffix).enumerate().partition(|(at, _)| found.is_fixed(*at));
        let mut passed: Vec<u32> = passed.iter().map(|(_, key)| key.column_id).collect();
        let (mut open, mut direction) = (open.into_iter(), None);
        for (key, is_constant) in self.keys.iter().zip(&self.is_constant) {
            let id = candidate.column_id(key);
            if !is_constant && !passed.contains(&id) {
                let Some((at, own)) = open.next() else {
                    // No two rows are equal so far, so nothing is left to order.
                    if ends_unique {
                        served = Served { keys: self.keys.len(), runs: facts.rows, ..served };
                    }
                    break;
                };
                let is_backward = own.descending != key.descending;
                let nulls_first = (own.descending != own.nulls_reversed) != is_backward;
                if own.column_id != id
                    || *direction.get_or_insert(is_backward) != is_backward
                    || nulls_first != key.nulls_first && !has_no_null(at, &own)
                {
                    break;
                }

                // All NULLs make one run.
                let column = facts.column(table, id);
                let meets_nulls = nulls_first && column.values().is_some() && !has_no_null(at, &own);
                let runs_max = if meets_nulls { 1.0 / column.null_fraction } else { f64::INFINITY };
                served = Served { is_backward, runs: served.runs * column.domain.min(runs_max), ..served };
                passed.push(id);
            }
            served.keys += 1;
        }
        served
    }
}

fn has_order(index: &IndexDescriptor, found: &Match) -> bool {
    let fixed = (0..).take_while(|at| found.is_fixed(*at)).count();
    let is_scattered = index
        .buckets
        .is_some_and(|buckets| fixed < buckets.columns as usize && buckets.count > MERGED_BUCKETS_MAX);
    !index.is_inverted() && !is_scattered
}

/// The columns of the primary key by which entries with the same key are ordered, and whether they tell all entries apart.
fn suffix(table: &TableDescriptor, index: &IndexDescriptor) -> (Vec<IndexColumn>, bool) {
    if index.unique || index.id == table.primary.id {
        return (Vec::new(), false);
    }
    let is_in_key = |key: &IndexColumn| {
        key.expression.is_none() && index.key_columns().any(|own| own.column_id == key.column_id)
    };
    let mut suffix: Vec<IndexColumn> =
        table.primary_of(index).key_columns().filter(|key| !is_in_key(key)).collect();
    let end = suffix.iter().position(|key| key.expression.is_some() || key.descending);
    suffix.truncate(end.unwrap_or(suffix.len()));
    (suffix, end.is_none())
}

/// Whether a condition leaves a column one value.
fn fixes(condition: &Scalar, id: usize, scan: &Scan) -> bool {
    let Scalar::Operator { operator, args, .. } = condition else { return false };
    let ("=", [a, b]) = (operator.name, &args[..]) else { return false };
    let are_alike = a.ty().id == b.ty().id || is_integer(a.ty().id) && is_integer(b.ty().id);
    let is_fixed = |column, value| ordered_column(column) == Some(id) && independent(value, &scan.fetch_ids);
    are_alike && (is_fixed(a, b) || is_fixed(b, a))
}
