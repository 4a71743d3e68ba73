//! Chooses the index of each scan: spans from conditions on a prefix of its columns, order for ORDER BY, limits, and
//! look-ups for joins.

use super::compare_indexes::Offer;
use super::index_candidate::{Candidate, OrderKey, Subject, over_indexed_scan};
use super::index_match::{Match, column_of};
use super::{Rules, used_by};
use crate::plan::*;
use crate::scalar::Scalar;
use catalog::{IndexDescriptor, TableDescriptor};

/// Buckets at most that a scan merges to keep an order. It holds a page of each.
const MERGED_BUCKETS_MAX: u32 = 64;

/// How many of a scan's rows its reader asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    All,
    First,
}

impl Rules<'_, '_> {
    pub fn choose_indexes(&mut self, rel: &mut Rel) {
        self.choose_below(rel, Wanted::All);
    }

    fn choose_below(&mut self, rel: &mut Rel, wanted: Wanted) {
        // a sort and a limit first: they look down at a scan that has no index yet
        match &mut rel.kind {
            RelKind::Limit { input, limit, offset, ties } if ties.is_empty() => {
                self.choose_below(input, if limit.is_some() { Wanted::First } else { wanted });
                if let (Some(l), None) = (limit.as_ref(), offset.as_ref())
                    && used_by(l).is_empty()
                {
                    match &mut input.kind {
                        RelKind::Sort { fetch, .. } => *fetch = Some(l.clone()),
                        // Calls with effects stand between a sort and its limit.
                        RelKind::Project { input: below, exprs }
                            if matches!(below.kind, RelKind::Sort { .. })
                                && exprs.iter().any(super::effects::has_effect) =>
                        {
                            if let RelKind::Sort { fetch, .. } = &mut below.kind {
                                *fetch = Some(l.clone());
                            }
                        }
                        _ => {
                            if let Some(s) = scan_below(input) {
                                s.limit = Some(l.clone());
                            }
                        }
                    }
                }
                return;
            }
            RelKind::Sort { input, keys, .. } => {
                let order: Option<Vec<OrderKey>> = keys.iter().map(|key| order_key(input, key)).collect();
                let chosen = order
                    .zip(scan_below(input))
                    .map(|(order, scan)| self.choose_for(scan, Some(&order), &[], wanted));
                match chosen {
                    Some(true) => {
                        let inner = std::mem::replace(&mut **input, Rel::one_row());
                        *rel = inner;
                    }
                    Some(false) => {}
                    None => self.choose_indexes(input),
                }
                return;
            }
            RelKind::Scan(s) => {
                self.choose_for(s, None, &[], wanted);
                return;
            }
            // `expand_partitions` has given partitions the conditions of their look-ups.
            RelKind::Join(j)
                if j.strategy == JoinStrategy::Lookup && matches!(j.right.kind, RelKind::Scan(_)) =>
            {
                self.choose_indexes(&mut j.left);
                if !self.choose_look_up(j) {
                    self.choose_indexes(&mut j.right);
                }
                return;
            }
            RelKind::Project { input, .. } | RelKind::Filter { input, .. } => {
                return self.choose_below(input, wanted);
            }
            _ => {}
        }
        for input in rel.inputs_mut() {
            self.choose_indexes(input);
        }
    }

    /// Chooses for one scan; `order`: keys that the rows should come in. Returns whether they do.
    pub(super) fn choose_for(
        &mut self,
        s: &mut Scan,
        order: Option<&[OrderKey]>,
        extra: &[Scalar],
        wanted: Wanted,
    ) -> bool {
        let mut conditions = s.filter.clone().map_or(vec![], Scalar::conjuncts);
        conditions.extend(extra.iter().cloned());
        let table = s.table.descriptor.clone();
        let mut choices: Vec<(i64, Match, Option<bool>)> = Vec::new();
        let usable = std::iter::once(&table.primary).chain(table.indexes.iter().filter(|i| i.is_public()));
        for index in usable {
            let Some(candidate) = self.candidate(s, index, &conditions) else { continue };
            let choice = self.match_index(s, &table, &candidate, &conditions, order);
            let reverse = order.and_then(|keys| satisfied(&table, &candidate, &choice, keys));
            let mut score = narrowing(&candidate.index, &choice.spans[0]);
            score += if index.predicate.is_some() { 35 } else { 0 };
            let is_whole =
                choice.spans[0].columns.iter().all(ColumnConstraint::is_not_null) && index.is_total();
            if order.is_some() && reverse.is_none() && is_whole && index.id != table.primary.id {
                continue;
            }
            score += if choice.is_unique { 1000 } else { 0 };
            score += if choice.is_covering { 20 } else { 0 };
            score += if reverse.is_some() { 40 } else { 0 };
            score += i64::from(index.id == table.primary.id);
            if is_whole && !choice.is_covering && reverse.is_none() {
                continue;
            }
            // an uncovered index only for its order costs a look-up for each row
            // Sort keys never cover their text, but the first rows need few look-ups.
            let has_sort_keys = index.columns.iter().any(|key| key.sort_keys().is_some());
            let ends_early = has_sort_keys && wanted == Wanted::First && conditions.is_empty();
            if is_whole && !choice.is_covering && !ends_early {
                score -= 30;
            }
            choices.push((score, choice, reverse));
        }

        for union in self.match_unions(s, &conditions) {
            let score = |(id, spans): (u32, &[IndexSpan])| {
                table.index(id).map_or(0, |index| narrowing(index, &spans[0]).max(35))
            };
            choices.push((union.reads().map(score).min().unwrap_or(0) - 5, union, None));
        }

        // The first of the highest scores, unless statistics know better.
        let best = (0..choices.len()).rev().max_by_key(|at| choices[*at].0).unwrap_or(0);
        let (choice, reverse) = if self.methods.index_scan {
            let offers = choices.iter().map(|(_, choice, reverse)| Offer {
                index_id: choice.index_id,
                span: &choice.spans[0],
                is_covering: choice.is_covering,
                needs_sort: order.is_some() && reverse.is_none(),
            });
            let at =
                if choices[best].1.is_unique { best } else { self.cheaper_index(s, offers, best, wanted) };
            let (_, choice, reverse) = choices.swap_remove(at);
            (choice, reverse)
        } else {
            (self.match_index(s, &table, &Candidate::plain(s, &table.primary, &[]), &[], None), None)
        };

        self.read_by(s, choice, conditions);
        s.ordered = reverse.is_some();
        s.reverse = reverse == Some(true);
        reverse.is_some()
    }
}

/// A key of a sort above `input`, if an index may have that order.
fn order_key(input: &mut Rel, key: &SortKey) -> Option<OrderKey> {
    let column = column_of(&key.expr).and_then(|id| scan_with_columns(input)?.1(id));
    let subject = match column {
        Some(id) => Subject::Column(id),
        None => Subject::Expression(over_indexed_scan(input, &key.expr)?),
    };
    Some(OrderKey { subject, descending: key.descending, nulls_first: key.nulls_first })
}

/// How far a span narrows an index down; 0: not at all.
fn narrowing(index: &IndexDescriptor, span: &IndexSpan) -> i64 {
    let one = |(c, key): (&ColumnConstraint, catalog::IndexColumn)| match &c.parts()[0] {
        // Of rows that say their region every index has the region's part: that the key names it, too, proves nothing more.
        _ if !index.partitions.is_empty() && key.column_id == index.region_column_id => 0,
        // Neither does a shard key, which follows from the others.
        _ if key.expression.is_none() && key.column_id == index.policy_column_id() => 0,
        ColumnConstraint::Equal(_) => 100,
        ColumnConstraint::In(_) | ColumnConstraint::InArray(_) => 90,
        ColumnConstraint::Search { .. } => 70,
        ColumnConstraint::IsNull => 60,
        ColumnConstraint::Range { low: Some(_), high: Some(_) } => 50,
        ColumnConstraint::Prefix(prefix) if prefix.as_const().is_some() => 50,
        // It may turn out to be empty.
        ColumnConstraint::Prefix(_) => 25,
        c if c.is_not_null() => 0,
        _ => 30,
    };
    span.columns.iter().zip(index.key_columns()).map(one).sum()
}

/// Whether an index's order is the wanted one, given equality on a prefix; `Some(true)`: read backwards.
fn satisfied(
    table: &TableDescriptor,
    candidate: &Candidate<'_>,
    choice: &Match,
    keys: &[OrderKey],
) -> Option<bool> {
    let index = Some(&*candidate.index).filter(|index| !index.is_inverted())?;
    let fixed = (0..).take_while(|at| choice.is_fixed(*at)).count();
    if index
        .buckets
        .is_some_and(|buckets| fixed < buckets.columns as usize && buckets.count > MERGED_BUCKETS_MAX)
    {
        return None;
    }
    let (fixed, rest): (Vec<_>, Vec<_>) =
        index.key_columns().enumerate().partition(|(at, _)| choice.is_fixed(*at));
    let fixed_ids: Vec<u32> = fixed.iter().map(|(_, k)| k.column_id).collect();
    let mut rest = rest.into_iter();
    let has_no_null =
        |at: usize, id: u32| choice.keeps_out_null(at) || table.column(id).is_some_and(|c| c.not_null);
    let mut reverse: Option<bool> = None;
    for key in keys {
        let (id, OrderKey { descending, nulls_first, .. }) = (&candidate.column_id(key), key);
        if fixed_ids.contains(id) {
            continue;
        }
        let Some((at, k)) = rest.next() else {
            // A unique index read to its end leaves nothing to order, unless several keys may have NULL.
            let is_strict = index.nulls_not_distinct
                || index.key_columns().enumerate().all(|(at, k)| has_no_null(at, k.column_id));
            return if index.is_always_unique() && is_strict || index.id == table.primary.id {
                Some(reverse.unwrap_or(false))
            } else {
                None
            };
        };
        if k.column_id != *id {
            return None;
        }
        let backwards = k.descending != *descending;
        if reverse.is_some_and(|r| r != backwards) {
            return None;
        }
        let index_nulls_first = k.descending != k.nulls_reversed;
        let seen_nulls_first = index_nulls_first != backwards;
        if !has_no_null(at, *id) && seen_nulls_first != *nulls_first {
            return None;
        }
        reverse = Some(backwards);
    }
    Some(reverse.unwrap_or(false))
}

/// The scan under projections that keep its rows.
fn scan_below(rel: &mut Rel) -> Option<&mut Scan> {
    match &mut rel.kind {
        RelKind::Scan(s) => Some(s),
        RelKind::Project { input, .. } => scan_below(input),
        _ => None,
    }
}
/// The scan under projections, and how an identity above maps to a column id of it.
pub(super) fn scan_with_columns(rel: &mut Rel) -> Option<(&mut Scan, impl Fn(usize) -> Option<u32>)> {
    let mut renamed: Vec<(usize, usize)> = Vec::new();
    let mut at = rel;
    loop {
        match &mut at.kind {
            RelKind::Project { input, exprs } => {
                for (e, c) in exprs.iter().zip(&at.columns) {
                    if let Scalar::Column { index, .. } = e {
                        renamed.push((c.id, *index));
                    }
                }
                at = input;
            }
            RelKind::Scan(s) => {
                let pairs: Vec<(usize, u32)> =
                    s.fetch_ids.iter().copied().zip(s.fetch.iter().copied()).collect();
                let map = move |id: usize| {
                    let mut id = id;
                    for (from, to) in &renamed {
                        if *from == id {
                            id = *to;
                        }
                    }
                    pairs.iter().find(|(i, _)| *i == id).map(|(_, c)| *c)
                };
                return Some((s, map));
            }
            _ => return None,
        }
    }
}
