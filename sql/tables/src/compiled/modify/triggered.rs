//! Where a write meets its triggers. They take rows as the descriptor lays them out, and the write has them as its plan does.

use super::leaf::ABSENT;
use super::{Kind, Progress, Write, WriteContext, give, upserted};
use crate::compiled::eval::eval_hosted;
use crate::compiled::generate::compute;
use crate::compiled::rewrite::draft::is_same;
use crate::compiled::triggers::{Firing, RowChange, Target, differ, with_generated_columns};
use crate::error::{SqlError, SqlResult};
use crate::query::RowBatch;
use crate::reads::SharedRowSources;
use catalog::trigger::{Moment, Operation};
use datum::{Datum, EvalContext};
use planner::plan::{ConflictAction, Generated};
use std::sync::Arc;

/// The order in which the BEFORE triggers of a statement fire. The AFTER triggers fire in reverse.
const OPERATIONS: [Operation; 3] = [Operation::Insert, Operation::Update, Operation::Delete];

/// The row triggers of a write, in a statement that fires triggers.
pub(super) struct Fired<'a> {
    firing: Arc<Firing>,
    write: &'a Write,
    cx: &'a WriteContext,
    assigned: Vec<u32>,
}

/// What the BEFORE triggers have made of a new row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Proposed {
    Skipped,
    Accepted,
    /// They have replaced a value that a default had made unique over all regions, or may have stored it in another row.
    Rekeyed,
}

/// Fires the BEFORE STATEMENT triggers of one write, or of all actions of MERGE.
///
/// # Errors
/// What a trigger raises.
pub async fn begin_statement(writes: &[&Write], firing: &Firing, ctx: &EvalContext) -> SqlResult<()> {
    for operation in OPERATIONS {
        if let Some((write, assigned)) = doing(writes, operation) {
            firing.begin(Target { table: &write.codec.table, operation, assigned: &assigned }, ctx).await?;
        }
    }
    Ok(())
}

/// Queues their AFTER STATEMENT triggers.
///
/// # Errors
/// What a condition raises.
pub async fn end_statement(writes: &[&Write], firing: &Firing, ctx: &EvalContext) -> SqlResult<()> {
    for operation in OPERATIONS.into_iter().rev() {
        if let Some((write, assigned)) = doing(writes, operation) {
            firing.end(Target { table: &write.codec.table, operation, assigned: &assigned }, ctx).await?;
        }
    }
    Ok(())
}

/// The first of the writes that may do this to a table with triggers, and the columns that any of them assigns.
fn doing<'a>(writes: &[&'a Write], operation: Operation) -> Option<(&'a Write, Vec<u32>)> {
    let does = |write: &&Write| {
        !write.codec.descriptor().triggers.is_empty()
            && match (&write.kind, operation) {
                (Kind::Insert { .. }, Operation::Insert) | (Kind::Delete { .. }, Operation::Delete) => true,
                (_, Operation::Update) => write.assignments().is_some(),
                _ => false,
            }
    };
    let first = writes.iter().copied().find(does)?;
    Some((first, writes.iter().flat_map(|write| write.assigned()).collect()))
}

impl Write {
    pub(super) fn fired<'a>(&'a self, cx: &'a WriteContext, progress: &Progress) -> Option<Fired<'a>> {
        let firing = progress.changes.firing.clone()?;
        Some(Fired { firing, write: self, cx, assigned: self.assigned() })
    }

    pub(super) fn assignments(&self) -> Option<&[(usize, planner::Scalar)]> {
        match &self.kind {
            Kind::Update { assignments, .. } => Some(assignments),
            Kind::Insert { conflict: Some(conflict), .. } => match &conflict.action {
                ConflictAction::Update { assignments, .. } => Some(assignments),
                ConflictAction::Nothing => None,
            },
            _ => None,
        }
    }

    /// The ids of the columns that UPDATE OF counts as assigned. As in PostgreSQL, these include the generated ones that may change.
    pub(super) fn assigned(&self) -> Vec<u32> {
        let (table, Some(assignments)) = (self.codec.descriptor(), self.assignments()) else {
            return Vec::new();
        };
        if table.triggers.is_empty() {
            return Vec::new();
        }

        let named: Vec<usize> = assignments.iter().map(|(at, _)| *at).collect();
        let may_change_all = table.has_row_trigger(Moment::Before, Operation::Update);
        let following = self.generated.iter().filter(|own| may_change_all || own.value.reads_any(&named));
        let all = named.iter().copied().chain(following.map(|own| own.column));
        let stored = all.filter_map(|at| Some(table.columns.get(self.positions[at])?.id)).collect();
        with_generated_columns(table, stored)
    }

    /// Lets a row of the plan follow what triggers have done to its columns in `full`.
    fn take_back(&self, full: Vec<Datum>, row: &mut [Datum]) {
        self.own_columns.iter().for_each(|own| own.pack(&full, row));
        for (value, at) in row.iter_mut().zip(&self.positions).filter(|(_, at)| **at != ABSENT) {
            *value = full[*at].clone();
        }
    }

    /// As `run`, for a view: its INSTEAD OF triggers get the rows. One that a join gives twice comes twice, as in PostgreSQL.
    pub(super) async fn run_instead(
        &self,
        cx: &WriteContext,
        batch: RowBatch,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        let fired = self
            .fired(cx, progress)
            .ok_or_else(|| SqlError::internal("a view is written without triggers"))?;
        for row in batch {
            let mut new = row.clone();
            let (goes_on, returning) = match &self.kind {
                Kind::Insert { returning, .. } => {
                    (fired.instead(Operation::Insert, None, Some(&mut new)).await?, returning)
                }
                Kind::Update { assignments, returning, .. } => {
                    for (at, value) in assignments {
                        new[*at] = eval_hosted(value, &row, cx.env()).await?;
                    }
                    (fired.instead(Operation::Update, Some(&row), Some(&mut new)).await?, returning)
                }
                Kind::Delete { returning } => {
                    (fired.instead(Operation::Delete, Some(&row), None).await?, returning)
                }
            };
            if !goes_on {
                continue;
            }

            self.check_views(cx, &new, &self.placed(&new)).await?;
            if matches!(self.kind, Kind::Insert { conflict: Some(_), .. }) {
                new = upserted(&new, None, returning.as_ref());
            }
            progress.count += 1;
            give(returning.as_ref(), &new, cx, returned).await?;
        }
        Ok(())
    }
}

impl Fired<'_> {
    fn target(&self, operation: Operation) -> Target<'_> {
        Target { table: &self.write.codec.table, operation, assigned: &self.assigned }
    }

    fn sources(&self) -> Option<SharedRowSources> {
        self.cx.guard.as_ref().map(|guard| guard.sources())
    }

    pub fn comes_before(&self, operation: Operation) -> bool {
        self.firing.fires(Moment::Before, self.target(operation))
    }

    /// As `Firing::calls_after`.
    pub fn calls_after(&self) -> SqlResult<bool> {
        self.firing.calls_after(&self.write.codec.table)
    }

    async fn instead(
        &self,
        operation: Operation,
        old: Option<&[Datum]>,
        new: Option<&mut [Datum]>,
    ) -> SqlResult<bool> {
        let (old, mut full) =
            (old.map(|old| self.write.placed(old)), new.as_deref().map(|new| self.write.placed(new)));
        let row = RowChange {
            old: old.as_deref(),
            new: full.as_deref_mut(),
            placed: None,
            sources: self.sources(),
        };
        let goes_on =
            self.firing.before_row(Moment::InsteadOf, self.target(operation), row, &self.cx.eval).await?;
        if let Some((full, new)) = full.zip(new) {
            self.write.take_back(full, new);
        }
        Ok(goes_on)
    }

    /// Keeps the new rows that BEFORE INSERT lets through. Says whether their keys are still as their defaults have made them.
    pub async fn before_inserts(&self, batch: &mut RowBatch) -> SqlResult<bool> {
        let mut keeps_keys = true;
        if !self.comes_before(Operation::Insert) {
            return Ok(keeps_keys);
        }
        for mut row in std::mem::take(batch) {
            let proposed = self.before_insert(&self.write.generated, &mut row).await?;
            keeps_keys &= proposed != Proposed::Rekeyed;
            batch.extend((proposed != Proposed::Skipped).then_some(row));
        }
        self.cx.txn.see_own_writes();
        Ok(keeps_keys)
    }

    /// `generated`: all generated columns of the row.
    pub async fn before_insert(&self, generated: &[Generated], row: &mut [Datum]) -> SqlResult<Proposed> {
        if !self.comes_before(Operation::Insert) {
            return Ok(Proposed::Accepted);
        }
        let (table, before) = (&self.write.codec.table, self.write.placed(row));
        let has_made_keys = table.descriptor.columns.iter().any(|column| column.makes_unique_values());
        let watch =
            has_made_keys.then(|| self.cx.txn.watch_nested(vec![(table.id, table.descriptor.primary.id)]));
        let (mut full, placed) = (before.clone(), self.foreseen(generated, row, &before));
        let sources = self.sources();
        let change = RowChange {
            old: None,
            new: Some(&mut full),
            placed: placed.as_deref(),
            sources: sources.clone(),
        };
        if !self
            .firing
            .before_row(Moment::Before, self.target(Operation::Insert), change, &self.cx.eval)
            .await?
        {
            return Ok(Proposed::Skipped);
        }

        let mut columns = self.write.codec.descriptor().columns.iter().enumerate();
        let is_rekeyed = watch.is_some_and(|watch| !watch.is_quiet())
            || columns.any(|(at, column)| column.makes_unique_values() && !is_same(&before[at], &full[at]));
        let sources = sources.filter(|_| differ(&before, &full));
        self.write.take_back(full, row);
        self.write.check_triggered(self.cx, sources, generated, row).await?;
        Ok(if is_rekeyed { Proposed::Rekeyed } else { Proposed::Accepted })
    }

    /// A new row with its region, if that has yet to be computed. Where that fails, a trigger may still mend the row.
    fn foreseen(&self, generated: &[Generated], row: &[Datum], full: &[Datum]) -> Option<Vec<Datum>> {
        self.write.codec.primary().region().filter(|at| full[*at].is_null())?;
        let mut rows = [row.to_vec()];
        compute(generated, &mut rows, self.cx.env()).ok()?;
        Some(self.write.placed(&rows[0]))
    }

    /// Says whether the row goes on.
    pub async fn before_update(&self, old: &[Datum], new: &mut [Datum]) -> SqlResult<bool> {
        if !self.comes_before(Operation::Update) {
            return Ok(true);
        }
        let (old, mut full) = (self.write.placed(old), self.write.placed(new));
        self.cx.check_unchanged(&self.write.codec, &old, "updated")?;

        let sources = self.sources();
        let change =
            RowChange { old: Some(&old), new: Some(&mut full), placed: None, sources: sources.clone() };
        let goes_on = self
            .firing
            .before_row(Moment::Before, self.target(Operation::Update), change, &self.cx.eval)
            .await?;
        let sources = sources.filter(|_| goes_on && differ(&self.write.placed(new), &full));
        self.write.take_back(full, new);
        self.write.check_triggered(self.cx, sources, &self.write.generated, new).await?;
        Ok(goes_on)
    }

    /// Says whether the row goes on. `old` is laid out as the descriptor.
    pub async fn before_delete(&self, old: &[Datum]) -> SqlResult<bool> {
        if !self.comes_before(Operation::Delete) {
            return Ok(true);
        }
        // PostgreSQL says "updated" here, too.
        self.cx.check_unchanged(&self.write.codec, old, "updated")?;
        let change = RowChange { old: Some(old), new: None, placed: None, sources: None };
        self.firing.before_row(Moment::Before, self.target(Operation::Delete), change, &self.cx.eval).await
    }

    /// Queues the AFTER triggers of a written row. Its versions are laid out as the descriptor.
    pub async fn after(&self, operation: Operation, rows: [Option<&[Datum]>; 2]) -> SqlResult<()> {
        self.firing.after_row(self.target(operation), rows, &self.cx.eval).await?;
        let table = &self.write.codec.table;
        self.firing.capture((self.write.named_id, operation), rows.map(|row| Some((table, row?))))
    }

    /// As `Firing::after_move`.
    pub async fn after_move(&self, old: &[Datum], new: Option<(&Write, &[Datum])>) -> SqlResult<()> {
        let new = new.map(|(to, new)| (&to.codec.table, new));
        self.firing.after_move(self.write.named_id, (&self.write.codec.table, old), new, &self.cx.eval).await
    }
}
