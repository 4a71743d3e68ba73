//! A write to a partitioned table: hands each row to the write of its partition, and moves those whose keys change.

use super::leaf::{Carried, Leaf};
use super::triggered::{Fired, Proposed};
use super::{Progress, RowUpdate, Write, WriteContext, give};
use crate::compiled::eval::{eval, eval_hosted};
use crate::compiled::generate::compute;
use crate::compiled::levels::no_partition;
use crate::compiled::row_locks::Rekeyed;
use crate::compiled::table::Tables;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::query::RowBatch;
use catalog::partitioning::is_bound_check;
use catalog::trigger::{Moment, Operation};
use datum::Datum;
use kv::Key;
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;
use planner::Scalar;
use planner::bind::collate::index::without_sort_keys;
use planner::partitions::{Child, Tree};
use planner::plan::{Check, ConflictAction, CopyFrom, Insert, Plan, PlanKind, Rel};
use planner::row_check::CheckedRow;
use planner::rules::number_scalar;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

/// See the module.
pub(super) struct Routes {
    tree: Arc<Tree>,
    /// Of each level, over the statement's row.
    keys: Vec<Vec<Scalar>>,
    /// That of the named table, if it is a partition itself.
    bound: Option<Check>,
    /// The statement without its source. It is what each partition runs.
    statement: PlanKind,
    columns: Vec<u32>,
    carried: Carried,
    /// The assignments of an update that may move rows. They are computed here, and the partitions find them behind the row.
    moving: Vec<(usize, Scalar)>,
    /// Prepared on first use.
    leaves: Vec<OnceLock<Leaf>>,
    by_id: HashMap<u32, usize>,
}

impl Write {
    /// Lets the write of `statement`, a part of `plan`, go to the partitions if its table has any.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub fn routed(mut self, plan: &Plan, statement: &PlanKind) -> SqlResult<Write> {
        if let Some(tree) = plan.written_partitions(&self.codec.table) {
            self.routes = Some(Box::new(Routes::new(tree.clone(), statement.clone())?));
        }
        self.is_preceded =
            plan.fires_triggers && planner::triggers::precede_rows(statement, &plan.partitions);
        Ok(self)
    }

    /// The write that takes the rows of COPY if its table is partitioned, routines run, or a check may wait.
    ///
    /// # Errors
    /// As `routed`.
    pub fn of_copy(plan: &Plan, copy: &CopyFrom, tables: &mut Tables) -> SqlResult<Option<Box<Write>>> {
        let needs_session = plan.fires_triggers
            || plan.calls.has_routines()
            || copy.checks.iter().any(|check| planner::calls::suspends(&check.condition));
        if !copy.table.descriptor.is_partitioned() && !needs_session {
            return Ok(None);
        }
        let insert = Insert {
            table: copy.table.clone(),
            source: Rel::one_row(),
            columns: copy.columns.clone(),
            generated: copy.generated.clone(),
            checks: copy.checks.clone(),
            view_checks: None,
            row_checks: Vec::new(),
            on_conflict: None,
            returning: None,
            made_unique: copy.made_unique(),
            sources: Arc::new(copy.sources()),
        };
        Ok(Some(Box::new(Write::insert(&insert, tables)?.routed(plan, &PlanKind::Insert(Box::new(insert)))?)))
    }
}

impl Routes {
    fn new(tree: Arc<Tree>, mut statement: PlanKind) -> SqlResult<Routes> {
        let source = statement.source_mut().map(|source| std::mem::replace(source, Rel::one_row()));
        let (columns, checks) = match &statement {
            PlanKind::Insert(insert) => (insert.columns.clone(), &insert.checks[..]),
            PlanKind::Update(update) => (update.columns.clone(), &update.checks[..]),
            PlanKind::Delete(delete) => (delete.columns.clone(), &[][..]),
            _ => return Err(SqlError::internal("a statement that writes no partition")),
        };
        let bound = checks.iter().find(|check| is_bound_check(&check.name)).cloned();

        let ids: Vec<usize> = columns.iter().map(|id| *id as usize).collect();
        let mut keys: Vec<Vec<Scalar>> = tree.levels.iter().map(|level| level.keys.clone()).collect();
        keys.iter_mut().flatten().try_for_each(|key| number_scalar(key, &ids))?;

        let mut moving = Vec::new();
        // No row moves between children by INHERITS, whose tree has no levels.
        if let PlanKind::Update(update) = &mut statement
            && !tree.levels.is_empty()
        {
            let assigned: Vec<usize> = update.assignments.iter().map(|(at, _)| *at).collect();
            let mut leaves = tree.leaves.iter().map(|leaf| &leaf.table.descriptor);
            if decides_partition(&keys, bound.as_ref(), &assigned)
                || leaves.any(|leaf| leaf.has_row_trigger(Moment::Before, Operation::Update))
            {
                moving = update.assignments.clone();
                let width = source.map_or(0, |source| source.columns.len());
                for (at, (_, value)) in update.assignments.iter_mut().enumerate() {
                    *value = Scalar::column(width + at, value.ty());
                }
            }
        }

        Ok(Routes {
            leaves: tree.leaves.iter().map(|_| OnceLock::new()).collect(),
            by_id: tree.leaves.iter().enumerate().map(|(at, leaf)| (leaf.table.id, at)).collect(),
            carried: Carried::of(&columns)?,
            tree,
            keys,
            bound,
            statement,
            columns,
            moving,
        })
    }

    /// Whether one of these columns of the statement's row has a say in its partition.
    pub fn depend_on(&self, columns: &[usize]) -> bool {
        decides_partition(&self.keys, self.bound.as_ref(), columns)
    }

    pub fn leaf_position(&self, table_id: u32) -> Option<usize> {
        self.by_id.get(&table_id).copied()
    }

    /// # Errors
    /// As `Leaf::new`.
    pub fn leaf(&self, named: &Write, at: usize) -> SqlResult<&Leaf> {
        if let Some(leaf) = self.leaves[at].get() {
            return Ok(leaf);
        }

        let mut leaf = Leaf::new(&self.statement, &named.codec.table, &self.columns, &self.tree, at)?;
        leaf.write.has_extra = named.has_extra;
        if named.skips_in_conflicts() {
            leaf.write.skip_in_conflicts(None);
        }
        Ok(self.leaves[at].get_or_init(|| leaf))
    }

    /// As `Write::run` of `named`, the write to the table that the statement names.
    pub async fn run(
        &self,
        named: &Write,
        cx: &WriteContext,
        batch: RowBatch,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        let mut pass =
            Pass { routes: self, named, cx, progress, returned, waiting: Vec::new(), gone: Vec::new() };
        for mut row in batch {
            if matches!(self.statement, PlanKind::Insert(_)) {
                let leaf = pass.route(&row)?;
                pass.label(leaf, &mut row)?;
                pass.waiting.push((leaf, row));
                continue;
            }

            let holder =
                if let Datum::Oid(id) = &row[self.carried.tableoid] { self.by_id.get(id) } else { None };
            let from = *holder.ok_or_else(|| SqlError::internal("a row is of no partition of its table"))?;
            if self.moving.is_empty() {
                pass.waiting.push((from, row));
            } else {
                pass.update(from, row).await?;
            }
        }

        pass.write_waiting().await?;
        if !pass.gone.is_empty() {
            // The scan has locked the rows only against updates.
            cx.txn
                .lock_many(&pass.gone, txn::Values::None, LockStrength::Exclusive, WaitPolicy::Block)
                .await?;
        }
        Ok(())
    }
}

fn decides_partition(keys: &[Vec<Scalar>], bound: Option<&Check>, columns: &[usize]) -> bool {
    keys.iter().flatten().chain(bound.map(|bound| &bound.condition)).any(|key| key.reads_any(columns))
}

/// The work on one batch.
struct Pass<'a> {
    routes: &'a Routes,
    named: &'a Write,
    cx: &'a WriteContext,
    progress: &'a mut Progress,
    returned: &'a mut RowBatch,
    /// Rows with their leaves, which write them together.
    waiting: Vec<(usize, Vec<Datum>)>,
    /// The primary keys that moved rows had.
    gone: Vec<Key>,
}

impl<'a> Pass<'a> {
    fn leaf(&self, at: usize) -> SqlResult<&'a Leaf> {
        self.routes.leaf(self.named, at)
    }

    /// The leaf that takes a row.
    fn route(&self, row: &[Datum]) -> SqlResult<usize> {
        let (Routes { tree, keys, bound, .. }, env) = (self.routes, self.cx.env());
        if let Some(bound) = bound
            && let Datum::Bool(false) = eval(&bound.condition, row, env)?
        {
            return Err(self.named.codec.check_violation(
                &bound.name,
                &self.named.spread(self.cx, row),
                env.ctx,
            ));
        }

        let mut at = 0;
        loop {
            let (level, values) = (&tree.levels[at], keys[at].iter().map(|key| eval(key, row, env)));
            let values = values.collect::<Result<Vec<_>, _>>()?;
            match level.bounds.find(&values).and_then(|member| level.children[member]) {
                Some(Child::Level(below)) => at = below,
                Some(Child::Leaf(leaf)) => return Ok(leaf),
                None => {
                    let written = keys[at].iter().map(|key| eval(without_sort_keys(key), row, env));
                    return Err(no_partition(
                        &level.table,
                        &written.collect::<Result<Vec<_>, _>>()?,
                        env.ctx,
                    ));
                }
            }
        }
    }

    /// Makes a row a new one of its leaf.
    fn label(&self, at: usize, row: &mut [Datum]) -> SqlResult<()> {
        let (leaf, carried) = (self.leaf(at)?, self.routes.carried);
        row[carried.tableoid] = Datum::Oid(leaf.write.codec.table.id);
        row[carried.own] = eval(&leaf.defaults, &[], self.cx.env())?;
        Ok(())
    }

    async fn write_waiting(&mut self) -> SqlResult<()> {
        let mut waiting = std::mem::take(&mut self.waiting);
        let mut numbers = self.group(&mut waiting).into_iter();

        let mut waiting = waiting.into_iter().peekable();
        while let Some(&(at, _)) = waiting.peek() {
            let rows: RowBatch =
                std::iter::from_fn(|| waiting.next_if(|(leaf, _)| *leaf == at)).map(|(_, row)| row).collect();
            let (write, before) = (&self.leaf(at)?.write, self.progress.count);
            self.progress.changes.turn_to(&write.codec.table)?;
            self.progress.change_numbers.extend(numbers.by_ref().take(rows.len()));

            let written = write.write_batch(self.cx, rows, self.progress, self.returned).await;
            if !std::mem::take(&mut self.progress.change_numbers).is_empty() {
                self.cx.txn.number_next_change(None);
            }
            written.map_err(|error| of_conflict(&self.routes.statement, error))?;
            self.progress.changes.count_rows(self.progress.count - before);
        }
        Ok(())
    }

    /// Groups rows by their leaves, unless their order shows. Returns the numbers that keep that order in the change logs, if any.
    fn group(&self, rows: &mut [(usize, Vec<Datum>)]) -> Vec<u32> {
        // Clients match the rows of RETURNING with those of VALUES by their order.
        if self.named.returns_rows() || rows.is_sorted_by_key(|(leaf, _)| *leaf) {
            return Vec::new();
        }

        let mut numbers = Vec::new();
        if let PlanKind::Insert(insert) = &self.routes.statement
            && rows.iter().any(|(at, _)| self.routes.tree.leaves[*at].table.descriptor.logs_changes)
        {
            // Only an upsert takes a round trip for each group. Triggers must fire in the order of the stream.
            if insert.on_conflict.is_none() || self.progress.changes.firing.is_some() {
                return numbers;
            }
            let first = self.cx.txn.reserve_change_numbers(rows.len() as u32);
            numbers.extend(first..first + rows.len() as u32);
            numbers.sort_by_key(|number| rows[(*number - first) as usize].0);
        }
        rows.sort_by_key(|(leaf, _)| *leaf);
        numbers
    }

    async fn assign(&self, old: &[Datum]) -> SqlResult<Vec<Datum>> {
        let mut new = old.to_vec();
        for (at, value) in &self.routes.moving {
            new[*at] = eval_hosted(value, old, self.cx.env()).await?;
        }
        Ok(new)
    }

    async fn update(&mut self, from: usize, mut old: Vec<Datum>) -> SqlResult<()> {
        let fired = self.leaf(from)?.write.fired(self.cx, self.progress);
        if let Some(fired) = fired.filter(|fired| fired.comes_before(Operation::Update)) {
            return Box::pin(self.update_fired(from, &old, &fired)).await;
        }

        let new = self.assign(&old).await?;
        let to = self.route(&new)?;
        if to == from {
            old.extend(self.routes.moving.iter().map(|(at, _)| new[*at].clone()));
            self.waiting.push((from, old));
            return Ok(());
        }

        // Of two changes of one row the first counts.
        self.write_waiting().await?;
        let source = &self.leaf(from)?.write;
        if source.is_first(&old, self.progress)? {
            source.judge(self.cx, CheckedRow::Existing, &old).await?;
            self.move_row((from, &old), (to, new)).await?;
        }
        Ok(())
    }

    /// As `update`. The BEFORE triggers of the row's partition have their say in where it goes.
    async fn update_fired(&mut self, from: usize, old: &[Datum], fired: &Fired<'_>) -> SqlResult<()> {
        let (cx, source) = (self.cx, &self.leaf(from)?.write);
        if !source.is_first(old, self.progress)? {
            return Ok(());
        }
        source.judge(cx, CheckedRow::Existing, old).await?;
        let mut new = self.assign(old).await?;
        if !fired.before_update(old, &mut new).await? {
            return Ok(());
        }

        let to = self.route(&new)?;
        if to != from {
            return self.move_row((from, old), (to, new)).await;
        }
        let mut rekeyed = Rekeyed::default();
        self.progress.changes.turn_to(&source.codec.table)?;
        let update = RowUpdate { old, new, fired: Some(fired), rekeyed: &mut rekeyed };
        source.update_row(cx, update, self.progress, self.returned).await?;
        self.progress.changes.count_rows(1);
        rekeyed.lock(&cx.txn).await
    }

    /// Deletes the row from one partition, and inserts it into the other.
    async fn move_row(
        &mut self,
        (from, old): (usize, &[Datum]),
        (to, mut new): (usize, Vec<Datum>),
    ) -> SqlResult<()> {
        self.label(to, &mut new)?;
        let (cx, own, from, to) = (self.cx, self.routes.carried.own, self.leaf(from)?, self.leaf(to)?);
        if cx.erasure.is_some() {
            return Err(crate::compiled::erasure::refuse_move(&from.write.codec));
        }
        keep_region((from, &old[own]), (to, &mut new[own]));

        let fired = from.write.fired(cx, self.progress).zip(to.write.fired(cx, self.progress));
        let (old_full, changes) = (from.write.spread(cx, old), &mut self.progress.changes);
        if let Some((leaving, _)) = &fired
            && !leaving.before_delete(&old_full).await?
        {
            return Ok(());
        }
        if let Some(fetched_at) = cx.fetched_at {
            from.write.codec.require_fetched(&cx.txn, &old_full, fetched_at).await?;
        }
        changes.turn_to(&from.write.codec.table)?;
        cx.check_unchanged(&from.write.codec, &old_full, "updated")?;
        from.write.codec.delete(&cx.txn, &old_full).await?;
        self.gone.push(from.write.codec.primary().encode_key(&old_full)?);
        changes.count_rows(1);

        if let Some((leaving, arriving)) = &fired
            && arriving.before_insert(&to.generated, &mut new).await? == Proposed::Skipped
        {
            changes.deleted(&old_full)?;
            return leaving.after_move(&old_full, None).await;
        }
        compute(&to.generated, std::slice::from_mut(&mut new), cx.env())?;
        to.write.judge(cx, CheckedRow::Updated, &new).await?;
        let new_full = to.write.spread(cx, &new);
        to.write.check(cx, &to.checks, &new, &new_full).await?;
        to.write.check_views(cx, &new, &new_full).await?;
        to.write.codec.check_new_keys(&new_full, &[], &cx.eval)?;
        from.write
            .codec
            .mark_move(&cx.txn, cx.bordered.as_deref(), &old_full, (&to.write.codec, &new_full))
            .await?;
        changes.moved_away(self.named.codec.table.id, &old_full, (&to.write.codec.table, &new_full))?;

        changes.turn_to(&to.write.codec.table)?;
        to.write.codec.insert_moved(&cx.txn, &new_full, &mut changes.unsettled).await?;
        to.write.codec.show_written(&new_full, &cx.eval);
        changes.inserted(&new_full)?;
        changes.count_rows(1);
        if let Some((leaving, _)) = &fired {
            leaving.after_move(&old_full, Some((&to.write, &new_full))).await?;
        }

        self.progress.count += 1;
        let returning = if let PlanKind::Update(update) = &self.routes.statement {
            update.returning.as_ref()
        } else {
            None
        };
        // The row has got a new row id.
        let mut written = new.clone();
        to.write.own_columns.iter().for_each(|own| own.pack(&new_full, &mut written));
        give(returning, &written, cx, self.returned).await
    }
}

/// A row that moves between two REGIONAL BY ROW partitions stays in its region, unless a policy computes another one afterwards.
/// Each partition comes with the row's record of its own columns.
fn keep_region((from, old): (&Leaf, &Datum), (to, new): (&Leaf, &mut Datum)) {
    let (Some(source), Some(target), Datum::Record(had), Datum::Record(defaults)) =
        (from.region, to.region, old, &*new)
    else {
        return;
    };
    let mut values = defaults.to_vec();
    values[target] = had[source].clone();
    *new = Datum::Record(values.into());
}

/// A partition checks its bound for ON CONFLICT DO UPDATE, which cannot move a row.
fn of_conflict(statement: &PlanKind, error: SqlError) -> SqlError {
    let conflict = if let PlanKind::Insert(insert) = statement { insert.on_conflict.as_ref() } else { None };
    if !conflict.is_some_and(|conflict| matches!(conflict.action, ConflictAction::Update { .. }))
        || error.code() != SqlState::CHECK_VIOLATION
        || !error.0.message.ends_with(crate::compiled::table::OUT_OF_BOUND)
    {
        return error;
    }
    SqlError::unsupported("invalid ON UPDATE specification")
        .with_detail("The result tuple would appear in a different partition than the original tuple.")
}
