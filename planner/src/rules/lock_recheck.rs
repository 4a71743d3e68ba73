//! Derives the recheck of a lock step (`super::lock_step`).
//!
//! A row may have changed between its read and its lock. As in PostgreSQL, the statement then tests its conditions and computes its
//! values again. It uses the locked version of that row, and the same rows of all other tables:
//!
//! ```text
//! SELECT j.n + a.n FROM job j JOIN acct a ON a.id = j.acct WHERE a.active AND j.state = 'new' FOR UPDATE OF j
//!
//! recheck: CASE WHEN a.id = j.acct AND j.state = 'new' THEN ROW(true, j.n + a.n) ELSE ROW(false) END
//! ```
//! It leaves out the expressions that name only keys and other tables, so their subqueries and effects are not repeated.
//!
//! A FULL JOIN or a LATERAL item may make other rows of a newer version. Their step has no recheck, and a change restarts the statement.
//!
//! Source: PostgreSQL's `src/backend/executor/README`, "EvalPlanQual".

use super::effects::has_effect;
use super::{Rules, for_each_rel_mut, free_columns, ids, node_scalars_mut, used_by, wrap};
use crate::bind::ctid::key_of_ctid;
use crate::partitions::{CTID_ID, TABLEOID_ID, below, descendants, spans_children, with_carried_ctid};
use crate::plan::*;
use crate::scalar::{Scalar, SubqueryKind};
use datum::TypeId;
use kv::request::WaitPolicy;
use std::collections::{HashMap, HashSet};

/// Whether all conditions of a tree will be part of its only scan, and none may wait.
pub(crate) fn is_filtered_scan(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(_) => true,
        RelKind::Filter { input, predicate } => {
            !predicate.has_subquery() && !has_effect(predicate) && is_filtered_scan(input)
        }
        RelKind::Project { input, .. } => is_filtered_scan(input),
        _ => false,
    }
}

/// Adds the step to the source of an UPDATE or DELETE. New values are computed above it, and so only for rows that are written.
pub(super) fn add_step_of_write(source: &mut Rel) {
    if let RelKind::Project { input, .. } = &mut source.kind {
        return add_step_of_write(input);
    }
    if !is_filtered_scan(source) {
        add_step_above(source);
    }
}

/// Adds the step that locks the target's rows among those that a tree yields.
pub(super) fn add_step_above(source: &mut Rel) {
    for_each_lock(source, &mut |lock| lock.iter_mut().for_each(|own| own.has_step |= own.is_of_write));
    *source = std::mem::replace(source, Rel::one_row()).with_lock_step(LockStep::default());
}

pub(super) fn is_step(rel: &Rel) -> bool {
    matches!(&rel.kind, RelKind::Apply(apply) if matches!(apply.kind, ApplyKind::Lock(_)))
}

/// Visits the locks of all scans of a tree that no step within it covers.
pub(super) fn for_each_lock(rel: &mut Rel, visit: &mut dyn FnMut(&mut Option<RowLock>)) {
    if let RelKind::Scan(scan) = &mut rel.kind {
        visit(&mut scan.lock);
    } else if !is_step(rel) {
        rel.inputs_mut().into_iter().for_each(|input| for_each_lock(input, visit));
    }
}

/// Leaves the locks of a step's input to the scans.
pub(super) fn without_step(mut input: Rel) -> Rel {
    for_each_lock(&mut input, &mut |lock| lock.iter_mut().for_each(|own| own.has_step = false));
    input
}

/// Whether the step above a tree locks some of its rows.
pub(super) fn has_locks(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => scan.lock.is_some_and(|lock| lock.has_step),
        _ => !is_step(rel) && rel.inputs().into_iter().any(has_locks),
    }
}

/// The positions in `Scan::fetch` of the columns by which a row is found again.
pub(super) fn key_positions(scan: &Scan) -> Vec<usize> {
    let (table, primary) = (&scan.table.descriptor, &scan.table.descriptor.primary);
    let region = (!primary.partitions.is_empty()).then_some(primary.region_column_id);
    let is_key = |id: u32| Some(id) == region || primary.key_columns().any(|key| key.column_id == id);
    let is_given = |id: u32| table.column(id).is_some_and(|column| column.not_null);

    let finds_row = |id: u32| match id {
        TABLEOID_ID => spans_children(table) || table.has_hidden_primary(),
        _ if table.column(CTID_ID).is_some() => id == CTID_ID,
        _ => is_key(id) && is_given(id),
    };
    (0..scan.fetch.len()).filter(|at| finds_row(scan.fetch[*at])).collect()
}

#[derive(Default)]
struct Recheck {
    tables: Vec<LockedTable>,
    keys: Vec<Scalar>,
    /// The columns of the locked rows that may have changed.
    varying: HashSet<usize>,
    /// The columns that are computed from these, with expressions over columns that are not.
    computed: HashMap<usize, Scalar>,
    conditions: Vec<Scalar>,
    is_by_version: bool,
}

impl Recheck {
    /// `None`: no step can lock the rows of this tree.
    fn of(input: &Rel) -> Option<Recheck> {
        let mut recheck = Recheck::default();
        if recheck.follow(input).is_none() {
            recheck = Recheck::default();
            recheck.add_unchanging(input, JoinKind::Inner)?;
        }
        (!recheck.tables.is_empty()).then_some(recheck)
    }

    /// Collects the locked tables of a tree that cannot be repeated for a single row. `kind` is `Left` on a nullable side.
    fn add_unchanging(&mut self, rel: &Rel, kind: JoinKind) -> Option<()> {
        if !has_locks(rel) {
            return Some(());
        }

        match &rel.kind {
            RelKind::Scan(scan) => {
                self.add_table(scan, &rel.columns)?;
                let table = self.tables.last_mut()?;
                let lock = table.scan.lock.as_mut()?;

                // The search of SKIP LOCKED counts as no read, so it causes no restart. A row that has changed is skipped instead.
                let skips = lock.wait == WaitPolicy::Skip;
                (table.kind, lock.needs_same_version) = (kind, !skips);
                self.is_by_version |= skips;
                Some(())
            }
            RelKind::Filter { input, .. }
            | RelKind::Project { input, .. }
            | RelKind::Sort { input, .. }
            | RelKind::Limit { input, limit: None, offset: None, .. } => self.add_unchanging(input, kind),
            RelKind::Join(join) => {
                let (of_left, of_right) = match join.kind {
                    JoinKind::Inner => (kind, kind),
                    JoinKind::Left => (kind, JoinKind::Left),
                    JoinKind::Full => (JoinKind::Left, JoinKind::Left),
                    _ => return None,
                };
                self.add_unchanging(&join.left, of_left)?;
                self.add_unchanging(&join.right, of_right)
            }
            _ => None,
        }
    }

    /// Collects the expressions of the operators above the locked scans. `None`: one of them cannot be repeated for a single row.
    fn follow(&mut self, rel: &Rel) -> Option<()> {
        if !has_locks(rel) {
            return Some(());
        }
        if let RelKind::Join(join) = &rel.kind
            && join.kind == JoinKind::Left
            && has_locks(&join.right)
        {
            return self.follow_nullable(join);
        }
        rel.inputs().into_iter().try_for_each(|input| self.follow(input))?;

        match &rel.kind {
            RelKind::Scan(scan) => return self.add_table(scan, &rel.columns),
            RelKind::Filter { predicate, .. } => self.add_conditions(Some(predicate)),
            RelKind::Sort { .. } | RelKind::Limit { limit: None, offset: None, .. } => {}
            RelKind::Project { exprs, .. } => {
                for (column, expr) in rel.columns.iter().zip(exprs) {
                    let is_passed = matches!(expr, Scalar::Column { index, .. } if *index == column.id);
                    if !is_passed && self.varies(expr) {
                        self.computed.insert(column.id, self.expanded(expr));
                    }
                }
            }
            RelKind::Join(join) => return self.add_join(join),
            _ => return None,
        }
        Some(())
    }

    fn add_table(&mut self, scan: &Scan, columns: &[Column]) -> Option<()> {
        let key = key_positions(scan);
        if key.is_empty() || columns.len() != scan.fetch.len() {
            return None;
        }

        let values = super::goal::values(columns);
        self.keys.extend(key.iter().map(|at| values[*at].clone()));
        self.varying.extend((0..columns.len()).filter(|at| !key.contains(at)).map(|at| columns[at].id));
        self.tables.push(LockedTable { scan: scan.clone(), columns: values, kind: JoinKind::Inner });
        self.add_conditions(scan.filter.as_ref());
        Some(())
    }

    /// Follows a left join with a locked table on its right, as MERGE has it. A row that is gone or no longer matches becomes NULL.
    fn follow_nullable(&mut self, join: &Join) -> Option<()> {
        self.follow(&join.left)?;
        let (tables, keys, conditions) = (self.tables.len(), self.keys.len(), self.conditions.len());
        self.follow(&join.right)?;
        let [table] = &mut self.tables[tables..] else { return None };
        let may_skip = table.scan.lock.is_some_and(|lock| lock.wait == WaitPolicy::Skip);
        if may_skip || !free_columns(&join.right).is_disjoint(&ids(&join.left)) {
            return None;
        }

        table.kind = JoinKind::Left;
        self.add_conditions(join.residual.as_ref());
        let exists = Scalar::is_absent(self.keys[keys].clone(), true);
        let matches =
            Scalar::And(std::iter::once(exists).chain(self.conditions.drain(conditions..)).collect());
        self.nullify_unless(&matches, &join.right.columns);
        Some(())
    }

    fn nullify_unless(&mut self, matches: &Scalar, columns: &[Column]) {
        let value = |Column { id, ty, .. }: &Column| {
            let whens = vec![(matches.clone(), self.expanded(&Scalar::column(*id, *ty)))];
            (*id, Scalar::Case { whens, otherwise: Box::new(Scalar::null(*ty)), ty: *ty })
        };
        let values: Vec<(usize, Scalar)> = columns.iter().map(value).collect();
        self.computed.extend(values);
    }

    fn add_join(&mut self, join: &Join) -> Option<()> {
        let of_left = &free_columns(&join.right) & &ids(&join.left);
        if !of_left.is_empty() && (has_locks(&join.right) || of_left.iter().any(|id| self.is_varying(*id))) {
            return None;
        }

        match join.kind {
            JoinKind::Inner => self.add_conditions(join.residual.as_ref()),
            JoinKind::Left => {
                // A right row that no longer matches becomes NULL.
                let Some(on) = join.residual.as_ref().filter(|on| self.varies(on)) else { return Some(()) };
                self.nullify_unless(&self.expanded(on), &join.right.columns);
            }
            _ => return None,
        }
        Some(())
    }

    fn add_conditions(&mut self, predicate: Option<&Scalar>) {
        for condition in predicate.cloned().into_iter().flat_map(Scalar::conjuncts) {
            let keys: HashSet<usize> = self.keys.iter().flat_map(used_by).collect();
            let is_own_ctid =
                |part: &Scalar| key_of_ctid(part).is_some() && !used_by(part).is_disjoint(&keys);
            self.is_by_version |= condition.any(&mut |part| is_own_ctid(part));
            if self.varies(&condition) {
                self.conditions.push(self.expanded(&condition));
            }
        }
    }

    fn is_varying(&self, id: usize) -> bool {
        self.varying.contains(&id) || self.computed.contains_key(&id)
    }

    fn varies(&self, expr: &Scalar) -> bool {
        used_by(expr).into_iter().any(|id| self.is_varying(id))
    }

    fn expanded(&self, expr: &Scalar) -> Scalar {
        let mut expr = expr.clone();
        self.expand(&mut expr);
        expr
    }

    fn expand(&self, expr: &mut Scalar) {
        expr.transform(&mut |part| match part {
            Scalar::Column { index, .. } => {
                if let Some(value) = self.computed.get(index) {
                    *part = value.clone();
                }
            }
            Scalar::Subquery(sub) => {
                super::for_each_scalar_mut(&mut sub.rel, &mut |inner| self.expand(inner));
                if let SubqueryKind::Quantified { right, .. } = &mut sub.kind {
                    right.iter_mut().for_each(|inner| self.expand(inner));
                }
            }
            _ => {}
        });
    }

    /// The expression in the module's example, for these columns of `computed`.
    fn verdict(&self, values: &[Column]) -> Scalar {
        let failed = Scalar::Row(vec![Scalar::bool(false)]);
        if self.is_by_version {
            return failed;
        }

        let values = values.iter().map(|column| self.computed[&column.id].clone());
        let passed = Scalar::Row(std::iter::once(Scalar::bool(true)).chain(values).collect());
        match Scalar::conjunction(self.conditions.clone()) {
            Some(all) => Scalar::Case {
                whens: vec![(all, passed)],
                otherwise: Box::new(failed),
                ty: TypeId::RECORD.plain(),
            },
            None => passed,
        }
    }
}

impl Rules<'_, '_> {
    /// Gives a step its recheck as a subplan, or removes the step if there can be none. Runs before subqueries are taken out.
    pub(super) fn derive_recheck(&mut self, rel: &mut Rel) {
        let RelKind::Apply(apply) = &mut rel.kind else { return };
        let Apply { input, kind: ApplyKind::Lock(step), subplan, .. } = &mut **apply else { return };
        if !step.tables.is_empty() {
            return;
        }
        let Some(mut recheck) = Recheck::of(input) else {
            *rel = without_step(std::mem::replace(input, Rel::one_row()));
            return;
        };
        if self.add_ctids(input) {
            recheck = Recheck::of(input).expect("only the keys of its tables have changed");
        }

        let is_computed = |column: &&Column| recheck.computed.contains_key(&column.id);
        let values: Vec<Column> = input.columns.iter().filter(is_computed).cloned().collect();
        let ty = TypeId::RECORD.plain();
        let verdict = Column { id: self.binder.fresh(), name: "recheck".into(), ty, source: None };
        let computed = (Column { id: self.binder.fresh(), ..verdict.clone() }, recheck.verdict(&values));
        *subplan = Rel::one_row().project(Vec::new(), vec![computed]);
        self.renumber(subplan);
        correlate_subqueries(subplan, &recheck.keys[0]);

        let mut wanted = free_columns(subplan);
        wanted.extend(recheck.keys.iter().flat_map(used_by));
        wanted.extend(recheck.tables.iter().flat_map(|table| self.further_keys(table)));
        if recheck.is_by_version {
            wanted.extend(&recheck.varying);
        }
        pass_up(input, &wanted);

        (step.tables, step.is_by_version) = (recheck.tables, recheck.is_by_version);
        step.values = super::goal::values(&values);
        let all = input.columns.iter().cloned().chain([verdict]).collect();
        let shown = std::mem::replace(&mut rel.columns, all);
        *rel = std::mem::replace(rel, Rel::one_row()).project(shown, Vec::new());
    }

    /// The identities of the columns that primary keys have beyond `key_positions`: those of partitions and children, and a
    /// distribution column that may be NULL. They let an index find the row.
    pub(super) fn further_keys(&self, table: &LockedTable) -> HashSet<usize> {
        let (scan, named) = (&table.scan, key_positions(&table.scan));
        let mut holders = vec![scan.table.clone()];
        if named.iter().any(|at| scan.fetch[*at] == TABLEOID_ID) {
            holders.extend(descendants(&scan.table, self.binder.view));
        }

        let mut further = HashSet::new();
        for holder in &holders {
            let own = &holder.descriptor;
            let keys = own.primary.key_columns().filter_map(|key| own.column(key.column_id));
            for key in keys.filter(|key| !key.hidden) {
                let Some(shared) = scan.table.descriptor.shared_column(key) else { continue };
                let at = scan.fetch.iter().position(|id| *id == shared.id);
                if let Some(at) = at.filter(|at| !named.contains(at)) {
                    further.extend(used_by(&table.columns[at]));
                }
            }
        }
        further
    }

    /// Lets the locked scans of partitioned tables yield a `ctid`, if partitions have primary keys that the parent lacks. Says
    /// whether there was such a scan. `pass_up` must follow.
    fn add_ctids(&mut self, rel: &mut Rel) -> bool {
        if !has_locks(rel) {
            return false;
        }
        let RelKind::Scan(scan) = &mut rel.kind else {
            let mut has_added = false;
            rel.inputs_mut().into_iter().for_each(|input| has_added |= self.add_ctids(input));
            return has_added;
        };

        let table = &scan.table.descriptor;
        let lacks_keys = table.is_partitioned()
            && table.has_hidden_primary()
            && below(&scan.table, self.binder.view).iter().any(|own| !own.descriptor.has_hidden_primary());
        if lacks_keys {
            let (id, source) = (self.binder.fresh(), Some((scan.table.id, CTID_ID)));
            scan.table = with_carried_ctid(&scan.table);
            scan.output.push(scan.fetch.len());
            scan.fetch.push(CTID_ID);
            scan.fetch_ids.push(id);
            rel.columns.push(Column { id, name: "ctid".into(), ty: TypeId::TID.plain(), source });
        }
        lacks_keys
    }
}

/// Lets each subquery name a column of the row. It would otherwise become a slot, and run although no row has changed.
fn correlate_subqueries(recheck: &mut Rel, key: &Scalar) {
    for_each_rel_mut(recheck, &mut |rel| {
        for expr in node_scalars_mut(rel) {
            expr.transform(&mut |part| {
                if let Scalar::Subquery(sub) = part
                    && free_columns(&sub.rel).is_empty()
                {
                    let rows = std::mem::replace(&mut sub.rel, Rel::one_row());
                    let always = [true, false].map(|negated| Scalar::is_absent(key.clone(), negated));
                    sub.rel = wrap(rows, vec![Scalar::Or(always.into())]);
                }
            });
        }
    });
}

/// Makes the operators between the locked scans and their step pass these columns on.
fn pass_up(rel: &mut Rel, wanted: &HashSet<usize>) {
    if !has_locks(rel) || matches!(rel.kind, RelKind::Scan(_)) {
        return;
    }
    rel.inputs_mut().into_iter().for_each(|input| pass_up(input, wanted));
    pass_on(rel, wanted);
}

/// Makes a projection, a join, or an operator that keeps its input's columns yield these columns of its inputs too.
pub(crate) fn pass_on(rel: &mut Rel, wanted: &HashSet<usize>) {
    let offered: Vec<Column> = rel.inputs().into_iter().flat_map(|input| input.columns.clone()).collect();
    let own = ids(rel);
    match &mut rel.kind {
        RelKind::Project { exprs, .. } => {
            for column in
                offered.into_iter().filter(|column| wanted.contains(&column.id) && !own.contains(&column.id))
            {
                exprs.push(Scalar::column(column.id, column.ty));
                rel.columns.push(column);
            }
        }
        RelKind::Join(join) => (join.output, rel.columns) = ((0..offered.len()).collect(), offered),
        _ => rel.columns = offered,
    }
}
