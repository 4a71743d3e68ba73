//! Locks only the rows that a statement returns or changes.
//!
//! A scan locks its rows as it reads them. That takes the fewest calls, and is right as long as nothing above it discards rows. So a
//! query is planned with locking scans. If a join, a subquery or a limit over a sort may then discard their rows, the scans read
//! without locks, and a step above these operators locks each row by its key:
//!
//! ```text
//! Limit
//!   Filter          drops the rows that have failed the recheck
//!     Apply         runs the recheck (`super::lock_recheck`) if a column that it names has changed
//!       Lookup join locks the row, and yields its newest version; takes only as many rows as the limit still needs
//!         Sort, joins, scans
//! ```
//! A scan that names a single row by its key keeps its lock, so that such a statement makes no further call, unless its
//! conditions may wait.

use super::effects::has_effect;
use super::goal::{Goal, Wanted};
use super::inline_ctes::rename_uses;
use super::lock_recheck::{for_each_lock, has_locks, is_step, key_positions, without_step};
use super::spans::independent;
use super::{Rules, for_each_rel_mut, free_columns, ids, is_volatile, reads_points, used_by, wrap};
use crate::error::Result;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::functions::n;
use datum::{CastContext, Datum, Function, TypeId, value_format};
use std::collections::{HashMap, HashSet};

/// Unlike IS DISTINCT FROM, it takes every type, and tells 1.0 from 1.00.
static DIFFERS: Function = n(0, "differs", &[TypeId::ANY, TypeId::ANY], TypeId::BOOL, |_, args| {
    let [mut old, mut new] = [Vec::new(), Vec::new()];
    value_format::encode(&mut old, &args[0]);
    value_format::encode(&mut new, &args[1]);
    Ok(Datum::Bool(old != new))
});

/// The rows of an operator that the statement returns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Returned {
    All,
    /// As many as a limit that reaches its scan.
    First,
    Unknown,
}

/// Takes a step whose input has been planned, and returns just the input if its scans lock no other rows than the step would.
pub(super) fn remove_if_needless(mut rel: Rel, goal: &Goal) -> Rel {
    let RelKind::Apply(apply) = &mut rel.kind else { return rel };
    let Apply { input, kind: ApplyKind::Lock(step), .. } = &mut **apply else { return rel };

    // The limit may belong to an enclosing query.
    let is_limited = step.is_limited || matches!(goal.wanted, Wanted::Rows(_));
    let returned = match (is_limited, &goal.cut) {
        (false, _) => Returned::All,
        (true, Some(_)) => Returned::First,
        (true, None) => Returned::Unknown,
    };
    if step.is_by_version || !locks_exactly(input, returned) {
        return rel;
    }
    without_step(std::mem::replace(input, Rel::one_row()))
}

fn locks_exactly(rel: &Rel, returned: Returned) -> bool {
    if !has_locks(rel) || is_by_key(rel) {
        return true;
    }

    let all_or_unknown = if returned == Returned::All { returned } else { Returned::Unknown };
    let below = match &rel.kind {
        RelKind::Scan(scan) => {
            return returned != Returned::Unknown && !(reads_points(scan) && may_wait(scan));
        }
        RelKind::Join(join) => return join_locks_exactly(join, all_or_unknown),
        RelKind::Project { .. } | RelKind::Limit { limit: None, offset: None, .. } => returned,
        RelKind::Sort { .. } | RelKind::Append(_) => all_or_unknown,
        RelKind::Apply(apply) if !matches!(apply.kind, ApplyKind::Lateral { .. }) => all_or_unknown,
        _ => Returned::Unknown,
    };
    rel.inputs().into_iter().all(|input| locks_exactly(input, below))
}

fn join_locks_exactly(join: &Join, returned: Returned) -> bool {
    if join.kind == JoinKind::Full {
        return locks_exactly(&join.left, returned) && locks_exactly(&join.right, returned);
    }

    let of_left = if join.kind == JoinKind::Left { returned } else { Returned::Unknown };
    if !locks_exactly(&join.left, of_left) {
        return false;
    }
    if join.strategy != JoinStrategy::Lookup || is_by_key(&join.left) && is_by_key(&join.right) {
        return locks_exactly(&join.right, Returned::Unknown);
    }

    // A lookup locks its rows before it tests the conditions on pairs. By primary key, it locks them before it tests any.
    let left = ids(&join.left);
    let is_late = |scan: &Scan, filter: &Scalar| {
        let is_by_primary_key = scan.index_id == scan.table.descriptor.primary.id && reads_points(scan);
        is_by_primary_key || is_volatile(filter) || !used_by(filter).is_disjoint(&left)
    };
    let keeps_all = all_scans(&join.right, &|scan| !scan.filter.iter().any(|filter| is_late(scan, filter)));
    !has_locks(&join.right) || returned == Returned::All && join.residual.is_none() && keeps_all
}

/// Whether a tree yields at most one row, which it finds by keys.
fn is_by_key(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => match &scan.spans[..] {
            [span] if scan.others.is_empty() && reads_points(scan) && !may_wait(scan) => {
                span.columns.iter().all(|constraint| constraint.only_value().is_some())
            }
            _ => false,
        },
        RelKind::Values(rows) => rows.len() <= 1,
        RelKind::Filter { predicate, .. } if has_effect(predicate) => false,
        RelKind::Project { .. }
        | RelKind::Filter { .. }
        | RelKind::Sort { .. }
        | RelKind::Limit { .. }
        | RelKind::Append(_) => rel.inputs().into_iter().all(is_by_key),
        RelKind::Join(join) => is_by_key(&join.left) && is_by_key(&join.right),
        _ => false,
    }
}

/// Whether a scan's filter may wait for another session. Rows that are named by key would be locked meanwhile.
fn may_wait(scan: &Scan) -> bool {
    scan.filter.iter().any(has_effect)
}

fn all_scans(rel: &Rel, test: &dyn Fn(&Scan) -> bool) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => test(scan),
        _ => rel.inputs().into_iter().all(|input| all_scans(input, test)),
    }
}

impl Rules<'_, '_> {
    /// Replaces the remaining steps by operators. Runs when paths have been chosen.
    pub(super) fn plan_lock_steps(&mut self, rel: &mut Rel) -> Result<()> {
        rel.inputs_mut().into_iter().try_for_each(|input| self.plan_lock_steps(input))?;
        if !is_step(rel) {
            return Ok(());
        }

        let Rel { kind, mut columns, rows, .. } = std::mem::replace(rel, Rel::one_row());
        if let RelKind::Apply(apply) = kind
            && let Apply { input, subplan, kind: ApplyKind::Lock(step), .. } = *apply
            && let Some(verdict) = columns.pop()
        {
            *rel = Rel { rows, ..self.locked(input, &step, (verdict, subplan))? };
        }
        Ok(())
    }

    /// The rows of `input` in their locked versions, under the same identities.
    fn locked(
        &mut self,
        mut input: Rel,
        step: &LockStep,
        (verdict, mut recheck): (Column, Rel),
    ) -> Result<Rel> {
        // The versions that were read get new identities.
        let locked: Vec<&Scalar> = step.tables.iter().flat_map(|table| &table.columns).collect();
        let mut fresh = |value: &Scalar| (id_of(value), self.binder.fresh());
        let mut read: HashMap<usize, usize> = locked.iter().copied().map(&mut fresh).collect();
        let others = step.values.iter().filter(|value| !read.contains_key(&id_of(value)));
        let computed: HashMap<usize, usize> = others.map(&mut fresh).collect();
        read.extend(&computed);

        let mut lookups = Vec::new();
        for table in &step.tables {
            lookups.push((self.lookup_by_key(table, &read)?, table.kind));
        }

        let (shown, rows) = (input.columns.clone(), input.rows);
        read_without_locks(&mut input, &read);
        let mut rel = lookups.into_iter().fold(input, |left, (right, kind)| {
            let mut joined = super::unnest_subqueries::join(left, right, kind, Vec::new(), false);
            if let RelKind::Join(join) = &mut joined.kind {
                join.strategy = JoinStrategy::Lookup;
            }
            Rel { rows, ..joined }
        });

        rename_uses(&mut recheck, &computed);
        let (named, present) = (free_columns(&recheck), ids(&rel));
        let is_compared = |value: &&&Scalar| {
            (step.is_by_version || named.contains(&id_of(value))) && present.contains(&read[&id_of(value)])
        };
        let changes =
            locked.iter().filter(is_compared).map(|new| differs(as_read(new, &read), (*new).clone()));
        let changes: Vec<Scalar> = changes.collect();
        let result = (!changes.is_empty()).then(|| Scalar::column(verdict.id, verdict.ty));
        if let Some(result) = &result {
            let columns = rel.columns.iter().cloned().chain([verdict]).collect();
            let apply = Apply {
                input: rel,
                subplan: recheck,
                kind: ApplyKind::Scalar,
                guard: Some(Scalar::Or(changes)),
            };
            let passes = Box::new(field(result, 0, TypeId::BOOL.plain()));
            let tested = Rel { rows, ..Rel::new(RelKind::Apply(Box::new(apply)), columns) };
            rel = Rel {
                rows,
                ..wrap(tested, vec![Scalar::IsBool { arg: passes, value: Some(false), negated: true }])
            };
        }

        let value_of = |column: &Column| {
            let own = Scalar::column(column.id, column.ty);
            let Some(at) = step.values.iter().position(|value| id_of(value) == column.id) else { return own };
            let Some(result) = &result else { return as_read(&own, &read) };
            let whens = vec![(field(result, 0, TypeId::BOOL.plain()), field(result, 1 + at, column.ty))];
            Scalar::Case { whens, otherwise: Box::new(as_read(&own, &read)), ty: column.ty }
        };
        let exprs = shown.iter().map(value_of).collect();
        Ok(Rel::new(RelKind::Project { input: Box::new(rel), exprs }, shown))
    }

    /// Locks the row whose key was read, and yields its columns. If no index finds it, a scan for each row does.
    fn lookup_by_key(&mut self, table: &LockedTable, read: &HashMap<usize, usize>) -> Result<Rel> {
        let LockedTable { scan: bound, columns, .. } = table;
        let mut conditions = Vec::new();
        for own in key_positions(bound).into_iter().map(|at| &columns[at]) {
            conditions.push(self.key_equality(own.clone(), as_read(own, read))?);
        }

        let scan = Scan {
            fetch_ids: columns.iter().map(id_of).collect(),
            filter: Scalar::conjunction(conditions),
            lock: bound.lock.map(|lock| RowLock { has_step: false, ..lock }),
            ..bound.clone()
        };
        let column = |(id, value): (&u32, &Scalar)| {
            let name = bound.table.descriptor.column(*id).map_or("column", |own| own.name.as_str());
            Column {
                id: id_of(value),
                name: name.into(),
                ty: value.ty(),
                source: Some((bound.table.id, *id)),
            }
        };
        let rel =
            Rel::new(RelKind::Scan(Box::new(scan)), bound.fetch.iter().zip(columns).map(column).collect());

        // The session's `enable_indexscan` must not decide which rows are locked.
        let needed: HashSet<usize> = std::mem::take(&mut self.needed);
        let allows_indexes = std::mem::replace(&mut self.methods.index_scan, true);
        let mut rel = self.order_joins(rel).0;
        self.expand_partitions(&mut rel)?;
        let further = self.further_keys(table);
        self.add_further_keys(&mut rel, &further, read)?;
        let lookup = self.choose_path(rel, Wanted::All).plan;
        self.methods.index_scan = allows_indexes;
        self.needed.extend(needed);
        Ok(lookup)
    }

    /// Lets each scan of a lookup name those of the `further_keys` that are in its own primary key.
    fn add_further_keys(
        &mut self,
        rel: &mut Rel,
        further: &HashSet<usize>,
        read: &HashMap<usize, usize>,
    ) -> Result<()> {
        if further.is_empty() {
            return Ok(());
        }
        let RelKind::Scan(scan) = &mut rel.kind else {
            return rel
                .inputs_mut()
                .into_iter()
                .try_for_each(|input| self.add_further_keys(input, further, read));
        };

        // A row that is named by its key is locked before the filter sees it, so only its own partition gets the key.
        let mut conditions = scan.filter.take().map_or(Vec::new(), Scalar::conjuncts);
        let guards = conditions.iter().filter(|condition| independent(condition, &scan.fetch_ids));
        let guard = Scalar::conjunction(guards.cloned().collect());

        let table = scan.table.descriptor.clone();
        for key in table.primary.key_columns().filter_map(|key| table.column(key.column_id)) {
            let id = scan.fetch.iter().position(|id| *id == key.id).map(|at| scan.fetch_ids[at]);
            let Some(id) = id.filter(|id| further.contains(id)) else { continue };
            let ty = key.sql_type();
            let own = Scalar::column(id, ty);
            let mut value = as_read(&own, read);
            if let Some(guard) = &guard {
                value = Scalar::Case {
                    whens: vec![(guard.clone(), value)],
                    otherwise: Box::new(Scalar::null(ty)),
                    ty,
                };
            }

            // Unlike IS NOT DISTINCT FROM, this form gives spans.
            let equal = self.key_equality(own.clone(), value.clone())?;
            let are_null = Scalar::And(vec![Scalar::is_absent(own, false), Scalar::is_absent(value, false)]);
            conditions.push(if key.not_null { equal } else { Scalar::Or(vec![equal, are_null]) });
        }

        scan.filter = Scalar::conjunction(conditions);
        *rel = self.order_joins(std::mem::replace(rel, Rel::one_row())).0;
        Ok(())
    }

    fn key_equality(&mut self, own: Scalar, value: Scalar) -> Result<Scalar> {
        let (operator, ty) = self.binder.self_operator("=", own.ty().id, 0)?;
        let operand = |value: Scalar| match value.ty().id == ty {
            true => Ok(value),
            false => self.binder.coerce(value, ty.plain(), CastContext::Implicit, 0),
        };
        let args = [own, value].into_iter().map(operand).collect::<Result<_>>()?;
        Ok(Scalar::Operator { operator, args, ty: TypeId::BOOL.plain() })
    }
}

/// Takes the locks of a step from its scans, and gives their columns the identities in `read`.
fn read_without_locks(input: &mut Rel, read: &HashMap<usize, usize>) {
    for_each_lock(input, &mut |lock| {
        if let Some(own) = lock.filter(|own| own.has_step) {
            *lock = own.skips_writers().then_some(RowLock::SEARCH);
        }
    });

    let renew = |id: &mut usize| *id = read.get(id).copied().unwrap_or(*id);
    for_each_rel_mut(input, &mut |rel| {
        rel.columns.iter_mut().for_each(|column| renew(&mut column.id));
        match &mut rel.kind {
            RelKind::Scan(scan) => scan.fetch_ids.iter_mut().for_each(renew),
            RelKind::VirtualScan(scan) => scan.fetch_ids.iter_mut().for_each(renew),
            _ => {}
        }
    });
    rename_uses(input, read);
}

fn id_of(column: &Scalar) -> usize {
    let Scalar::Column { index, .. } = column else { unreachable!("a lock step lists only columns") };
    *index
}

fn as_read(column: &Scalar, read: &HashMap<usize, usize>) -> Scalar {
    Scalar::column(read[&id_of(column)], column.ty())
}

fn differs(old: Scalar, new: Scalar) -> Scalar {
    Scalar::Call { function: &DIFFERS, args: vec![old, new], spread: false, ty: TypeId::BOOL.plain() }
}

fn field(record: &Scalar, index: usize, ty: datum::SqlType) -> Scalar {
    Scalar::Field { arg: Box::new(record.clone()), index, ty }
}
