//! Matches the conditions of a scan with the columns of one index: which keys are read, and which conditions that proves.

use super::conditions::stopping_at_null;
use super::index_candidate::{Candidate, OrderKey};
use super::spans::kindred::as_written;
use super::spans::{Claim, Cover, KeyShape, Keys, cover, independent};
use super::split_or::cannot_fail;
use super::{Rules, shard_key, used_by};
use crate::bind::same::same;
use crate::plan::*;
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::{Datum, TypeId};
use std::collections::HashSet;

/// `<>`, NOT IN and IS NOT NULL make spans by themselves only if statistics say that they leave no more than this share of the rows.
const EXCEPTIONS_SHARE_MAX: f64 = 0.2;

/// One way to read the rows of a scan. Its entries come in the order of the index's key, however many spans it has.
#[derive(Clone)]
pub(super) struct Match {
    pub index_id: u32,
    /// Never empty. One span without constraints: the whole index.
    pub spans: Vec<IndexSpan>,
    /// Further indexes, if several serve one OR. The rows then have no order.
    pub others: Vec<IndexRead>,
    /// The conditions that it proves, by position, ascending.
    pub used: Vec<usize>,
    /// It reads one row at most.
    pub is_unique: bool,
    /// The entries have all columns that somebody asks for.
    pub is_covering: bool,
}

impl Match {
    /// The id of each index that it reads, with the spans.
    pub fn reads(&self) -> impl Iterator<Item = (u32, &[IndexSpan])> {
        let others = self.others.iter().map(|read| (read.index_id, &read.spans[..]));
        std::iter::once((self.index_id, &self.spans[..])).chain(others)
    }

    /// Whether all entries have the same value at this position of `IndexDescriptor::key_columns`.
    pub fn is_fixed(&self, at: usize) -> bool {
        let mut values = self.spans.iter().map(|span| span.columns.get(at)?.only_value());
        let Some(first) = values.next().flatten().filter(|_| self.others.is_empty()) else { return false };
        values.all(|other| other.is_some_and(|other| same(first, other)))
    }

    /// Whether no entry has NULL at this position.
    pub fn keeps_out_null(&self, at: usize) -> bool {
        self.spans.iter().all(|span| span.columns.get(at).is_some_and(|c| !c.admits_null()))
    }
}

impl Rules<'_, '_> {
    pub(super) fn match_index(
        &mut self,
        s: &Scan,
        table: &TableDescriptor,
        candidate: &Candidate<'_>,
        conditions: &[Scalar],
        order: Option<&[OrderKey]>,
    ) -> Match {
        let index = &*candidate.index;
        let Cover { spans, proven: mut used } = self.cover_index(s, candidate, order);
        let declared = declared(index).count();
        let is_point = |span: &[ColumnConstraint]| {
            span.len() == declared && span.iter().all(|c| c.only_value().is_some())
        };
        let mut is_unique = has_unique_keys(table, index) && matches!(&spans[..], [span] if is_point(span));

        let spans = match index.policy_column_id() {
            _ if index.is_inverted() => vec![candidate.searches.clone()],
            0 => spans,
            _ => self.in_shards(s, index, conditions, spans).unwrap_or_else(|| {
                (used, is_unique) = (Vec::new(), false);
                vec![Vec::new()]
            }),
        };

        let region = table.column(index.region_column_id).filter(|_| !index.partitions.is_empty());
        let (region, by_region) = region.and_then(|column| self.listed(s, column, conditions)).unzip();
        used.extend(by_region.flatten());
        let span = |columns| IndexSpan { columns, region: region.clone(), ..IndexSpan::default() };
        let spans: Vec<IndexSpan> = spans.into_iter().map(span).collect();

        // Such a scan may turn to the primary index when it runs, with the same filter. Others need not test what is proven, even on
        // a locked row: READ COMMITTED starts over when a secondary index leads to a newer version.
        if !matches!(
            spans[0].columns.first(),
            Some(ColumnConstraint::Prefix(_) | ColumnConstraint::Search { .. })
        ) {
            used.extend(&candidate.proven);
        }
        used.sort_unstable();
        used.dedup();

        let is_covering = self.is_covering(s, index, conditions, &used);
        Match { index_id: index.id, spans, others: Vec::new(), used, is_unique, is_covering }
    }

    /// The spans over the columns that an index was declared with, as far as the scan fetches them.
    fn cover_index(&mut self, s: &Scan, candidate: &Candidate<'_>, order: Option<&[OrderKey]>) -> Cover {
        let (table, index) = (&*s.table.descriptor, &*candidate.index);
        if index.is_inverted() {
            return Cover { spans: vec![Vec::new()], proven: Vec::new() };
        }
        let columns: Vec<(&ColumnDescriptor, usize)> =
            declared(index).map_while(|key| candidate.column(s, key.column_id)).collect();
        let mut claims = self.claims(&columns, &candidate.conditions, &candidate.own);

        let is_in_order =
            |id: u32| order.is_some_and(|keys| keys.iter().any(|key| candidate.column_id(key) == id));
        let shape = |(column, _): &(&ColumnDescriptor, usize)| KeyShape {
            values: (column.id == index.region_column_id && !index.partitions.is_empty())
                .then(|| all_regions(table, index, column))
                .flatten(),
            skips_null: is_in_order(column.id),
        };
        let mut shapes: Vec<KeyShape> = columns.iter().map(shape).collect();

        for claim in &mut claims {
            claim.retain(&mut |key, constraint| {
                let left_out = match constraint {
                    ColumnConstraint::NotIn(values) => &values[..],
                    _ if constraint.is_not_null() => &[],
                    _ => return true,
                };
                let column = self.facts(&s.table).column(table, columns[key].0.id);
                let are_few = column.values().is_some()
                    && 1.0 - column.null_fraction - column.listed(left_out) <= EXCEPTIONS_SHARE_MAX;
                shapes[key].skips_null |= are_few;
                are_few || left_out.is_empty()
            });
        }
        cover(&claims, &shapes, has_unique_keys(table, index).then(|| declared(index).count()))
    }

    /// What each condition says of some columns, which come with their identities.
    fn claims(
        &mut self,
        columns: &[(&ColumnDescriptor, usize)],
        conditions: &[Scalar],
        own: &[usize],
    ) -> Vec<Claim> {
        let types: Vec<TypeId> = columns.iter().map(|(column, _)| TypeId(column.type_oid)).collect();
        let position = |expr: &Scalar| match expr {
            Scalar::Column { index, .. } => columns.iter().position(|(_, id)| id == index),
            _ => None,
        };
        let mut keys = Keys { binder: self.binder, types: &types, position: &position, own };
        conditions.iter().map(|condition| keys.claim(condition)).collect()
    }

    /// The single values that conditions leave to a column, and the condition that says just that, if one does.
    pub(super) fn listed(
        &mut self,
        s: &Scan,
        column: &ColumnDescriptor,
        conditions: &[Scalar],
    ) -> Option<(ColumnConstraint, Option<usize>)> {
        let id = s.fetch_ids[s.fetch.iter().position(|fetched| *fetched == column.id)?];
        let claims = self.claims(&[(column, id)], conditions, &s.fetch_ids);

        let exact = claims.iter().enumerate().filter_map(|(at, claim)| match claim {
            Claim::Key(_, constraint) if !constraint.is_range() => Some((constraint, at)),
            _ => None,
        });
        match exact.min_by_key(|(constraint, _)| constraint.only_value().is_none()) {
            Some((constraint, at)) => Some((constraint.clone(), Some(at))),
            None => Some((ColumnConstraint::In(claims.iter().find_map(|claim| claim.values_of(0))?), None)),
        }
    }

    /// Whether the entries have all that is asked for, also by the conditions that are not `used`.
    fn is_covering(&self, s: &Scan, index: &IndexDescriptor, conditions: &[Scalar], used: &[usize]) -> bool {
        let primary = &s.table.descriptor.primary;
        if index.id == primary.id {
            return true;
        }

        let is_held = |id: u32| {
            !index.partitions.is_empty() && index.region_column_id == id
                || index.columns.iter().chain(&primary.columns).any(|k| k.column_id == id)
                || index.stored_column_ids.contains(&id)
        };
        let left = conditions.iter().enumerate().filter(|(at, _)| used.binary_search(at).is_err());
        let named: HashSet<usize> = left.flat_map(|(_, condition)| used_by(condition)).collect();
        let is_asked_for = |id: &usize| self.needed.contains(id) || named.contains(id);
        let mut fetched = s.fetch.iter().zip(&s.fetch_ids);
        s.lock.is_none() && !index.is_inverted() && fetched.all(|(c, id)| is_held(*c) || !is_asked_for(id))
    }

    /// Makes a scan read as a match says. Those of the conditions that it does not prove become the filter.
    pub(super) fn read_by(&mut self, s: &mut Scan, chosen: Match, conditions: Vec<Scalar>) {
        let table = s.table.descriptor.clone();
        let paired = |index_id: u32, spans: Vec<IndexSpan>| -> Vec<IndexSpan> {
            let index = table.index(index_id).unwrap_or(&table.primary);
            spans.into_iter().flat_map(|span| shard_key::pair(&table, index, span)).collect()
        };
        (s.index_id, s.index_join) = (chosen.index_id, !chosen.is_covering);
        s.spans = paired(chosen.index_id, chosen.spans);
        let other = |IndexRead { index_id, spans }| IndexRead { index_id, spans: paired(index_id, spans) };
        s.others = chosen.others.into_iter().map(other).collect();
        guard_bounds(s, &conditions);

        let is_open = !table.primary.partitions.is_empty() && s.all_spans().any(|span| span.region.is_none());
        if is_open && let Some(region) = self.computed_region(s, &conditions) {
            for span in s.all_spans_mut().filter(|span| span.region.is_none()) {
                (span.region, span.is_computed) = (Some(region.clone()), true);
            }
        }

        let left =
            conditions.into_iter().enumerate().filter(|(at, _)| chosen.used.binary_search(at).is_err());
        s.filter = Scalar::conjunction(left.map(|(_, condition)| condition).collect());
    }
}

/// Spans are computed before the filter sees a row, and in `$1 <> 0 AND id = 10 / $1` that would fail. So a bound that can fail is NULL,
/// which admits no key, unless the conditions hold that name no column of the scan.
fn guard_bounds(s: &mut Scan, conditions: &[Scalar]) {
    let guards = conditions.iter().filter(|condition| independent(condition, &s.fetch_ids));
    let Some(guard) = Scalar::conjunction(guards.cloned().collect()) else { return };
    let guard = stopping_at_null(&guard);

    let constraints = s.all_spans_mut().flat_map(IndexSpan::constraints_mut);
    for bound in constraints.flat_map(ColumnConstraint::scalars_mut) {
        let (written, _) = as_written(bound);
        if written.children().is_empty() || cannot_fail(written) {
            continue;
        }
        let ty = bound.ty();
        let whens = vec![(guard.clone(), std::mem::replace(bound, Scalar::null(ty)))];
        *bound = Scalar::Case { whens, otherwise: Box::new(Scalar::null(ty)), ty };
    }
}

/// The columns of the key behind that of a policy.
fn declared(index: &IndexDescriptor) -> impl Iterator<Item = catalog::IndexColumn> {
    index.key_columns().skip(usize::from(index.policy_column_id() != 0))
}

fn has_unique_keys(table: &TableDescriptor, index: &IndexDescriptor) -> bool {
    index.is_always_unique() || index.id == table.primary.id
}

/// The values that the region column of rows in an index can have.
fn all_regions(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    column: &ColumnDescriptor,
) -> Option<ColumnConstraint> {
    let ty = TypeId(column.type_oid);
    let members =
        table.enums.iter().find(|e| e.type_id == ty.0).map(catalog::descriptor::UsedEnum::enum_type);
    let value = |region: &str| match &members {
        Some(members) => members.value(region).ok(),
        None => Some(Datum::text(region)),
    };
    let regions = index.partitions.iter().map(|p| Some(Scalar::constant(value(&p.region)?, ty)));
    regions.collect::<Option<_>>().map(ColumnConstraint::In)
}
