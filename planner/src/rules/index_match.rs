//! Matches the conditions of a scan with the columns of one index: which keys are read, and which conditions that proves.

use super::implied_span::Confinement;
use super::index_candidate::{Candidate, OrderKey};
use super::{Rules, shard_key, used_by};
use crate::bind::same::same;
use crate::eval::eval;
use crate::plan::*;
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::{CastContext, Datum, EvalContext, TypeId};
use std::collections::HashSet;

/// Shards at most that are looked into one by one for a condition on what lies behind the shard key.
const BUCKETS_MAX: u32 = 256;

/// What one condition says of one column.
pub(super) struct Found {
    pub constraint: ColumnConstraint,
    /// Conditions used up, by position.
    used: Vec<usize>,
}

/// One way to read the rows of a scan. Its entries come in the order of the index's key, however many spans it has.
pub(super) struct Match {
    pub index_id: u32,
    /// Never empty. One span without constraints: the whole index.
    pub spans: Vec<IndexSpan>,
    /// The conditions that it proves, by position.
    pub used: Vec<usize>,
    /// It reads one row at most.
    pub is_unique: bool,
    /// The entries have all columns that somebody asks for.
    pub is_covering: bool,
}

impl Match {
    /// Whether all entries have the same value at this position of `IndexDescriptor::key_columns`.
    pub fn is_fixed(&self, at: usize) -> bool {
        let Some(ColumnConstraint::Equal(first)) = self.spans[0].columns.get(at) else { return false };
        let is_same =
            |c: &ColumnConstraint| matches!(c, ColumnConstraint::Equal(other) if same(first, other));
        self.spans[1..].iter().all(|span| span.columns.get(at).is_some_and(is_same))
    }

    /// Whether no entry has NULL at this position.
    pub fn keeps_out_null(&self, at: usize) -> bool {
        self.spans
            .iter()
            .all(|span| span.columns.get(at).is_some_and(|c| !matches!(c, ColumnConstraint::IsNull)))
    }
}

/// The column under a relabelling, or under a cast that keeps its keys.
pub(super) fn column_of(s: &Scalar) -> Option<usize> {
    match s {
        Scalar::Column { index, .. } => Some(*index),
        Scalar::Relabel { arg, .. } => column_of(arg),
        Scalar::Cast { cast, arg, .. } if (cast.from, cast.to) == (TypeId::CIDR, TypeId::INET) => {
            column_of(arg)
        }
        _ => None,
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
        let mut span = IndexSpan { columns: candidate.searches.clone(), ..IndexSpan::default() };
        let mut used = Vec::new();
        let mut pinned = 0;
        let given: Vec<_> = index.key_columns().skip(usize::from(index.policy_column_id() != 0)).collect();
        let mut declared = if index.is_inverted() { &[] } else { &given[..] };
        let mut every_shard = false;
        if index.policy_column_id() != 0 {
            match self.shards(s, index, conditions) {
                Some(shards) => span.columns.push(shards),
                None if (1..=BUCKETS_MAX).contains(&index.shard_buckets) => {
                    let keys =
                        index.shard_keys().map(|key| Scalar::constant(Datum::bytea(key), TypeId::BYTEA));
                    span.columns.push(ColumnConstraint::In(keys.collect()));
                    every_shard = true;
                }
                // What is said of the columns behind it is of no help then.
                None => declared = &[],
            }
        }
        // The region column's place in the key if nothing is said of it.
        let mut any_region = None;
        for k in declared {
            let Some((column, id)) = candidate.column(s, k.column_id) else { break };
            let mut found = self.constraint(id, column, &candidate.conditions, &candidate.own);
            let mut without_null = not_null(id, &candidate.conditions).peekable();
            // Of use where rows are wanted in the column's order.
            if found.is_none()
                && without_null.peek().is_some()
                && order.is_some_and(|keys| keys.iter().any(|key| candidate.column_id(key) == k.column_id))
            {
                let constraint = ColumnConstraint::Range { low: None, high: None };
                found = Some(Found { constraint, used: vec![] });
            }
            if found.is_none()
                && !index.partitions.is_empty()
                && k.column_id == index.region_column_id
                && let Some(all) = all_regions(table, index, column)
            {
                any_region = Some(span.columns.len());
                span.columns.push(all);
                continue;
            }
            let Some(found) = found else { break };
            used.extend(found.used);
            if !matches!(found.constraint, ColumnConstraint::IsNull) {
                used.extend(without_null);
            }
            let point = !found.constraint.is_range();
            pinned += usize::from(matches!(found.constraint, ColumnConstraint::Equal(_)));
            span.columns.push(found.constraint);
            if !point {
                break;
            }
        }
        if any_region.is_some_and(|at| at + 1 == span.columns.len()) {
            span.columns.pop(); // every region, and all of each
        }
        if every_shard && span.columns.len() == 1 {
            span.columns.clear(); // and all of each
        }
        let region = table.column(index.region_column_id).filter(|_| !index.partitions.is_empty());
        if let Some(column) = region
            && let Some(p) = s.fetch.iter().position(|f| *f == column.id)
            && let Some(found) = self.constraint(s.fetch_ids[p], column, conditions, &s.fetch_ids)
            && !found.constraint.is_range()
        {
            used.extend(found.used);
            span.region = Some(found.constraint);
        }
        // Such a scan may turn to the primary index when it runs, with the same filter. Others need not test what is proven, even on
        // a locked row: only a scan of the primary index follows a row to a newer version.
        if !matches!(
            span.columns.first(),
            Some(ColumnConstraint::Prefix(_) | ColumnConstraint::Search { .. })
        ) {
            // Nothing tests these on a locked row: READ COMMITTED starts over when a secondary index leads to a newer version.
            used.extend(&candidate.proven);
        }
        let primary = index.id == table.primary.id;
        let held = |id: u32| {
            primary
                || region.is_some_and(|c| c.id == id)
                || index.columns.iter().any(|k| k.column_id == id)
                || index.stored_column_ids.contains(&id)
                || table.primary.columns.iter().any(|k| k.column_id == id)
        };
        let left = conditions.iter().enumerate().filter(|(at, _)| !used.contains(at));
        let named: HashSet<usize> = left.flat_map(|(_, condition)| used_by(condition)).collect();
        let is_asked_for = |id: &usize| self.needed.contains(id) || named.contains(id);
        let mut fetched = s.fetch.iter().zip(&s.fetch_ids);
        let covered = fetched.all(|(c, id)| held(*c) || !is_asked_for(id))
            && (primary || s.lock.is_none() && !index.is_inverted());
        let unique = (index.is_always_unique() || primary) && pinned == given.len();
        Match { index_id: index.id, spans: vec![span], used, is_unique: unique, is_covering: covered }
    }

    /// Makes a scan read as a match says. Those of the conditions that it does not prove become the filter.
    pub(super) fn read_by(&mut self, s: &mut Scan, mut chosen: Match, conditions: Vec<Scalar>) {
        let table = s.table.descriptor.clone();
        let is_open = chosen.spans[0].region.is_none() && !table.primary.partitions.is_empty();
        if is_open && let Some(region) = self.computed_region(s, &conditions) {
            for span in &mut chosen.spans {
                (span.region, span.is_computed) = (Some(region.clone()), true);
            }
        }

        let left = conditions.into_iter().enumerate().filter(|(at, _)| !chosen.used.contains(at));
        s.filter = Scalar::conjunction(left.map(|(_, condition)| condition).collect());
        (s.index_id, s.index_join) = (chosen.index_id, !chosen.is_covering);
        let index = table.index(chosen.index_id).unwrap_or(&table.primary);
        s.spans = chosen.spans.into_iter().flat_map(|span| shard_key::pair(&table, index, span)).collect();
    }

    /// What the conditions say of one column: equality before lists before ranges.
    pub(super) fn constraint(
        &mut self,
        id: usize,
        column: &ColumnDescriptor,
        conditions: &[Scalar],
        own: &[usize],
    ) -> Option<Found> {
        let mut low: Option<((Scalar, bool), usize)> = None;
        let mut high: Option<((Scalar, bool), usize)> = None;
        let mut listed: Option<Found> = None;
        for (i, c) in conditions.iter().enumerate() {
            match c {
                Scalar::Operator { operator, args, .. } if args.len() == 2 => {
                    let (value, flipped) = if column_of(&args[0]) == Some(id) {
                        (&args[1], false)
                    } else if column_of(&args[1]) == Some(id) {
                        (&args[0], true)
                    } else {
                        continue;
                    };
                    // Text compares by bytes, so the operators of the pattern classes (`~<~`) are the ordinary ones.
                    let name = match (operator.name.trim_matches('~'), flipped) {
                        ("<", true) => ">",
                        (">", true) => "<",
                        ("<=", true) => ">=",
                        (">=", true) => "<=",
                        (n, _) => n,
                    };
                    if !matches!(name, "=" | "<" | ">" | "<=" | ">=") {
                        continue;
                    }
                    let Some(value) = self.key_value(value, column, own) else { continue };
                    match name {
                        "=" => {
                            return Some(Found { constraint: ColumnConstraint::Equal(value), used: vec![i] });
                        }
                        "<" | "<=" if high.is_none() => high = Some(((value, name == "<="), i)),
                        ">" | ">=" if low.is_none() => low = Some(((value, name == ">="), i)),
                        _ => {}
                    }
                }
                Scalar::InList { operator, all: false, arg, list }
                    if operator.name == "=" && column_of(arg) == Some(id) =>
                {
                    let values: Option<Vec<Scalar>> =
                        list.iter().map(|v| self.key_value(v, column, own)).collect();
                    if let Some(values) = values {
                        listed = Some(Found { constraint: ColumnConstraint::In(values), used: vec![i] });
                    }
                }
                Scalar::Quantified { operator, all: false, arg, array }
                    if operator.name == "="
                        && column_of(arg) == Some(id)
                        && listed.is_none()
                        && array.ty().id.element() == Some(TypeId(column.type_oid))
                        && independent(array, own) =>
                {
                    let constraint = ColumnConstraint::InArray((**array).clone());
                    listed = Some(Found { constraint, used: vec![i] });
                }
                Scalar::IsNull { arg, negated: false }
                    if column_of(arg) == Some(id) && listed.is_none() && !arg.ty().id.is_row() =>
                {
                    listed = Some(Found { constraint: ColumnConstraint::IsNull, used: vec![i] });
                }
                Scalar::Column { index, .. } if *index == id => {
                    let constraint = ColumnConstraint::Equal(Scalar::bool(true));
                    return Some(Found { constraint, used: vec![i] });
                }
                _ => {}
            }
        }
        if listed.is_some() {
            return listed;
        }
        if low.is_none() && high.is_none() {
            let constraint = conditions
                .iter()
                .filter_map(Confinement::of)
                .filter(|c| column_of(c.subject) == Some(id) && independent(c.value, own))
                .find_map(|c| c.constraint(self.binder))?;
            return Some(Found { constraint, used: vec![] });
        }
        let used = low.iter().chain(&high).map(|(_, i)| *i).collect();
        let constraint = ColumnConstraint::Range { low: low.map(|(b, _)| b), high: high.map(|(b, _)| b) };
        Some(Found { constraint, used })
    }
    /// A value of exactly the column's type, if that loses nothing.
    fn key_value(&mut self, value: &Scalar, column: &ColumnDescriptor, own: &[usize]) -> Option<Scalar> {
        if !independent(value, own) {
            return None;
        }
        let target = TypeId(column.type_oid);
        let from = value.ty().id;
        // A cidr is compared as an inet, and has the same key.
        if from == target || (from, target) == (TypeId::INET, TypeId::CIDR) {
            return Some(value.clone());
        }
        let integer = |t: TypeId| matches!(t, TypeId::INT2 | TypeId::INT4 | TypeId::INT8);
        if crate::bind::resolve::is_binary_coercible(from, target) {
            return Some(Scalar::Relabel { arg: Box::new(value.clone()), ty: target.plain() });
        }
        if integer(from) && integer(target) {
            let wider = |a: TypeId| match a {
                TypeId::INT2 => 2,
                TypeId::INT4 => 4,
                _ => 8,
            };
            let constant = value.as_const().is_some();
            if wider(from) > wider(target) && !constant {
                return None;
            }
            let cast = self.binder.coerce(value.clone(), target.plain(), CastContext::Assignment, 0).ok()?;
            if constant {
                let v = eval(&cast, &[], &[], &[], &EvalContext::default()).ok()?;
                return Some(Scalar::constant(v, target));
            }
            return Some(cast);
        }
        None
    }
}

/// Names none of the scan's own columns and may be computed beforehand.
pub(super) fn independent(value: &Scalar, own: &[usize]) -> bool {
    !super::is_volatile(value) && used_by(value).iter().all(|c| !own.contains(c))
}

/// Conditions, by position, that say IS NOT NULL of a column. Whatever else a span says of it but IS NULL proves them.
fn not_null(id: usize, conditions: &[Scalar]) -> impl Iterator<Item = usize> {
    let is_it = move |c: &Scalar| matches!(c, Scalar::IsNull { arg, negated: true } if column_of(arg) == Some(id) && !arg.ty().id.is_row());
    conditions.iter().enumerate().filter(move |(_, c)| is_it(c)).map(|(at, _)| at)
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
