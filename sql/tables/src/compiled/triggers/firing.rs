//! What a statement does for its triggers: before and after each row, and before and after all of them.

use super::built_in;
use super::prepared::{Function, Prepared, TableTriggers, Triggers};
use super::queue::{Event, Pass, Queue};
use crate::compiled::eval::{Env, eval, passes_hosted};
use crate::compiled::rewrite::draft::is_same;
use crate::compiled::table::TableCodec;
use crate::compiled::write_guard::WriteGuard;
use crate::error::{SqlError, SqlResult};
use crate::host::{Ask, Host, TriggerCall};
use crate::origin::Origin;
use crate::reads::SharedRowSources;
use crate::session_catalog::SessionCatalog;
use catalog::TableDescriptor;
use catalog::trigger::{BuiltIn, Enabled, Level, Moment, Operation, Trigger};
use datum::{Datum, EvalContext};
use parking_lot::Mutex;
use planner::parse::stored::names_column;
use planner::plan::{Access, Check};
use planner::routine::Returned;
use planner::{CatalogView, TableRef};
use std::sync::Arc;

/// The triggers of one statement, with its steps and the actions of its foreign keys.
pub struct Firing {
    triggers: Arc<Triggers>,
    /// Of the same snapshot, with the statement's role.
    catalog: Arc<SessionCatalog>,
    /// `session_replication_role` is `replica`.
    is_replica: bool,
    memory_bytes: usize,
    /// For the rows that foreign key actions change. `None`: the database has no border.
    pub(crate) guard: Option<WriteGuard>,
    queue: Mutex<Queue>,
}

/// One operation on one table.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    pub table: &'a TableRef,
    pub operation: Operation,
    /// The ids of the columns that an update assigns, for UPDATE OF.
    pub assigned: &'a [u32],
}

impl Target<'_> {
    /// Any operation but an update.
    pub fn of(table: &TableRef, operation: Operation) -> Target<'_> {
        Target { table, operation, assigned: &[] }
    }

    /// Whether a trigger is declared for this operation and these columns.
    pub(super) fn matches(&self, trigger: &Trigger) -> bool {
        let is_listed = self.operation != Operation::Update
            || trigger.column_ids.is_empty()
            || trigger.column_ids.iter().any(|id| self.assigned.contains(id));
        trigger.is_on(self.operation) && is_listed
    }
}

/// Adds to the ids of assigned columns those of the generated columns that may change with them, if an UPDATE OF lists these.
pub fn with_generated_columns(table: &TableDescriptor, mut assigned: Vec<u32>) -> Vec<u32> {
    let is_listed = |id: u32| table.triggers.iter().any(|trigger| trigger.column_ids.contains(&id));
    let may_change_all = table.has_row_trigger(Moment::Before, Operation::Update);
    // A virtual column has no part in a plan, so the text tells what a column follows.
    let may_change = |sql: &str| {
        let mut inputs = assigned.iter().filter_map(|id| table.column(*id));
        may_change_all || inputs.any(|input| names_column(sql, &input.name).unwrap_or(true))
    };

    let listed = table.columns.iter().filter(|column| is_listed(column.id) && !assigned.contains(&column.id));
    let changing = listed.filter(|column| column.generated_sql.as_deref().is_some_and(may_change));
    let ids: Vec<u32> = changing.map(|column| column.id).collect();
    assigned.extend(ids);
    assigned
}

/// A row that is about to be written, for its BEFORE or INSTEAD OF triggers.
pub struct RowChange<'a> {
    pub old: Option<&'a [Datum]>,
    pub new: Option<&'a mut [Datum]>,
    /// The row whose region counts, if that is neither the old nor the new one.
    pub placed: Option<&'a [Datum]>,
    /// As `TriggerCall::sources`.
    pub sources: Option<SharedRowSources>,
}

/// Whether triggers have changed a row.
pub fn differ(a: &[Datum], b: &[Datum]) -> bool {
    a.iter().zip(b).any(|(a, b)| !is_same(a, b))
}

impl Firing {
    pub fn new(
        triggers: Arc<Triggers>,
        catalog: Arc<SessionCatalog>,
        is_replica: bool,
        memory_bytes: usize,
        guard: Option<WriteGuard>,
    ) -> Arc<Firing> {
        Arc::new(Firing { triggers, catalog, is_replica, memory_bytes, guard, queue: Mutex::default() })
    }

    /// Prepares the triggers of a table now, for a statement that cannot load parts of the catalog later.
    ///
    /// # Errors
    /// As `Triggers::of`.
    pub fn prepare(&self, table: &TableRef) -> SqlResult<()> {
        self.triggers.of(table).map(drop)
    }

    pub fn has_queued(&self) -> bool {
        !self.queue.lock().is_empty()
    }

    /// The AFTER events so far.
    pub fn take_queue(&self) -> Queue {
        std::mem::take(&mut *self.queue.lock())
    }

    /// Returns what is left of `take_queue`, so that further actions can add to it.
    pub fn put_back(&self, queue: Queue) {
        *self.queue.lock() = queue;
    }

    /// See `queue`.
    pub(crate) fn turn(&self) -> u64 {
        self.queue.lock().turn
    }

    /// As `Queue::begin_turn`.
    pub(crate) fn begin_turn(&self) -> u64 {
        self.queue.lock().begin_turn()
    }

    /// As `Queue::is_due_before`.
    pub(crate) fn is_due_before(&self, turn: u64) -> bool {
        self.queue.lock().is_due_before(turn)
    }

    fn is_enabled(&self, trigger: &Trigger) -> bool {
        match trigger.enabled() {
            Enabled::Origin => !self.is_replica,
            Enabled::Replica => self.is_replica,
            Enabled::Always => true,
            Enabled::Never => false,
        }
    }

    /// Whether a trigger fires for a target if its condition holds.
    fn concerns(&self, trigger: &Trigger, target: Target<'_>) -> bool {
        target.matches(trigger) && self.is_enabled(trigger)
    }

    /// Whether the target has row triggers of that moment.
    pub fn fires(&self, moment: Moment, target: Target<'_>) -> bool {
        let mut all = target.table.descriptor.triggers.iter();
        all.any(|own| own.moment() == moment && own.level() == Level::Row && self.concerns(own, target))
    }

    /// Whether `after_row` may run a routine, which must find the row's index entries written.
    ///
    /// # Errors
    /// As `Triggers::of`.
    pub fn calls_after(&self, table: &TableRef) -> SqlResult<bool> {
        let Some(table) = self.triggers.of(table)? else { return Ok(false) };
        let calls =
            |own: &Prepared| own.condition.as_ref().is_some_and(|own| planner::calls::has_calls(&own.test));
        Ok(table.all.iter().any(|own| own.stored.moment() == Moment::After && calls(own)))
    }

    /// Whether a trigger has a transition table of the target's rows.
    pub fn captures(&self, target: Target<'_>) -> bool {
        target
            .table
            .descriptor
            .triggers
            .iter()
            .any(|own| own.has_transition_tables() && self.concerns(own, target))
    }

    /// The positions of the triggers that fire if their conditions hold.
    fn candidates(&self, table: &TableTriggers, kind: (Moment, Level), target: Target<'_>) -> Vec<usize> {
        let is_one = |own: &Trigger| (own.moment(), own.level()) == kind && self.concerns(own, target);
        (0..table.all.len()).filter(|at| is_one(&table.all[*at].stored)).collect()
    }

    /// Evaluates WHEN.
    async fn holds(
        &self,
        (table, trigger): (&TableTriggers, &Prepared),
        [old, new]: [Option<&[Datum]>; 2],
        ctx: &EvalContext,
    ) -> SqlResult<bool> {
        let Some(condition) = &trigger.condition else { return Ok(true) };
        for access in &condition.access {
            let role = Host::of(ctx).and_then(Host::role_id).or(access.role);
            self.catalog.check_access(&Access { role, ..access.clone() })?;
        }

        let mut both = old.map_or_else(Vec::new, <[Datum]>::to_vec);
        both.resize(table.table.descriptor.columns.len(), Datum::Null);
        both.extend_from_slice(new.unwrap_or_default());
        passes_hosted(Some(&condition.test), &both, Env { ctx, params: &[], slots: &[] }).await
    }

    /// Fires BEFORE STATEMENT, unless an earlier pass of the statement has done the same to this table.
    ///
    /// # Errors
    /// What a trigger raises.
    pub async fn begin(&self, target: Target<'_>, ctx: &EvalContext) -> SqlResult<()> {
        let Some(table) = self.triggers.of(target.table)? else { return Ok(()) };
        {
            let mut queue = self.queue.lock();
            if queue.pass_of(target.table.id, target.operation).is_some() {
                return Ok(());
            }
            let all = || table.all.iter().map(|own| &own.stored).filter(|own| self.concerns(own, target));
            let is_wanted =
                [all().any(|own| own.old_table.is_some()), all().any(|own| own.new_table.is_some())];
            let pass = Pass::new(table.clone(), target.operation, is_wanted, queue.turn);
            queue.passes.push(pass);
        }

        for trigger in self.candidates(&table, (Moment::Before, Level::Statement), target) {
            if self.holds((&table, &table.all[trigger]), [None, None], ctx).await? {
                let event = Event {
                    table: table.clone(),
                    trigger,
                    operation: target.operation,
                    rows: 0..0,
                    origin: None,
                    turn: 0,
                };
                call(&event, [Datum::Null, Datum::Null], None, ctx).await?;
            }
        }
        Ok(())
    }

    /// Queues AFTER STATEMENT behind the rows so far. What an earlier pass has queued for the same trigger moves there.
    ///
    /// # Errors
    /// What a condition raises.
    pub async fn end(&self, target: Target<'_>, ctx: &EvalContext) -> SqlResult<()> {
        let Some(table) = self.triggers.of(target.table)? else { return Ok(()) };
        for trigger in self.candidates(&table, (Moment::After, Level::Statement), target) {
            if self.holds((&table, &table.all[trigger]), [None, None], ctx).await? {
                let queue = &mut *self.queue.lock();
                let event = Event {
                    table: table.clone(),
                    trigger,
                    operation: target.operation,
                    rows: 0..0,
                    origin: None,
                    turn: queue.turn,
                };
                let begun =
                    queue.pass_of(target.table.id, target.operation).map_or(0, |pass| pass.turns.start);
                let is_same = |old: &Event| {
                    old.stored().oid == event.stored().oid
                        && old.operation == event.operation
                        && old.turn >= begun
                };

                if let Some(at) = queue.events.iter().rposition(is_same) {
                    queue.events.remove(at);
                }
                queue.events.push_back(event);
                queue.begin_turn();
            }
        }
        Ok(())
    }

    /// Fires the BEFORE or INSTEAD OF triggers of a row, which may change the new one. Says whether none of them has skipped it.
    ///
    /// # Errors
    /// What a trigger raises; 0A000 or 23514 if they take a new row out of its partition.
    pub async fn before_row(
        &self,
        moment: Moment,
        target: Target<'_>,
        mut row: RowChange<'_>,
        ctx: &EvalContext,
    ) -> SqlResult<bool> {
        let Some(table) = self.triggers.of(target.table)? else { return Ok(true) };
        let bound = table.bound.as_ref().filter(|_| target.operation == Operation::Insert);
        let was_inside = is_inside(bound, &row, ctx)?;

        for at in self.candidates(&table, (moment, Level::Row), target) {
            let trigger = &table.all[at];
            if !self.holds((&table, trigger), [row.old, row.new.as_deref()], ctx).await? {
                continue;
            }

            let goes_on = match trigger.function {
                Function::BuiltIn(function) => {
                    run_built_in(function, (&table, trigger), target, &mut row, ctx)?
                }
                Function::Routine(_) => run_routine((&table, at), target.operation, &mut row, ctx).await?,
            };
            if !goes_on {
                return Ok(false);
            }
            if was_inside && trigger.stored.is_inherited() && !is_inside(bound, &row, ctx)? {
                return Err(moved_out(trigger));
            }
        }

        match bound.zip(row.new.as_deref()) {
            Some((check, new)) if was_inside && !is_inside(bound, &row, ctx)? => {
                Err(TableCodec::new(target.table)?.check_violation(&check.name, new, ctx))
            }
            _ => Ok(true),
        }
    }

    /// Queues the AFTER triggers of a row that has been written.
    ///
    /// # Errors
    /// What a condition raises; 53200.
    pub async fn after_row(
        &self,
        target: Target<'_>,
        rows: [Option<&[Datum]>; 2],
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        let Some(table) = self.triggers.of(target.table)? else { return Ok(()) };
        let mut due = Vec::new();
        for at in self.candidates(&table, (Moment::After, Level::Row), target) {
            if self.holds((&table, &table.all[at]), rows, ctx).await? {
                due.push(at);
            }
        }
        if due.is_empty() {
            return Ok(());
        }

        let queue = &mut *self.queue.lock();
        let start = queue.packed.len();
        rows.into_iter().flatten().for_each(|row| table.pack(row, &mut queue.packed));
        let (origin, end) = (table.origin_after(rows), queue.packed.len());
        let turn = queue.turn;
        queue.events.extend(due.into_iter().map(|trigger| Event {
            table: table.clone(),
            trigger,
            operation: target.operation,
            rows: start..end,
            origin: origin.clone(),
            turn,
        }));
        queue.begin_turn();
        queue.check_memory(self.memory_bytes)
    }

    /// Queues what follows when an update of the table `named_id` has taken a row out of its partition. As in PostgreSQL, row
    /// triggers see a deletion and an insertion, and transition tables an update. `new` is absent if a trigger has skipped it.
    ///
    /// # Errors
    /// As `after_row`.
    pub async fn after_move(
        &self,
        named_id: u32,
        (from, old): (&TableRef, &[Datum]),
        new: Option<(&TableRef, &[Datum])>,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        self.after_row(Target::of(from, Operation::Delete), [Some(old), None], ctx).await?;
        if let Some((to, new)) = new {
            self.after_row(Target::of(to, Operation::Insert), [None, Some(new)], ctx).await?;
        }
        self.capture((named_id, Operation::Update), [Some((from, old)), new])
    }

    /// Adds an old and a new row to the transition tables of the table `named_id`. Each comes with the table that holds it, which
    /// may be a partition.
    ///
    /// # Errors
    /// 53200.
    pub fn capture(
        &self,
        (named_id, operation): (u32, Operation),
        rows: [Option<(&TableRef, &[Datum])>; 2],
    ) -> SqlResult<()> {
        let queue = &mut *self.queue.lock();
        for (side, row) in rows.into_iter().enumerate() {
            let Some((pass, (holder, row))) = queue.pass_of(named_id, operation).zip(row) else { continue };
            let Some(captured) = &mut pass.captured[side] else { continue };

            let named = &pass.table;
            let position = |at: usize| match holder.id == named_id {
                true => Some(at),
                false => holder.descriptor.shared_position(&named.table.descriptor.columns[at]),
            };
            let field = |at: &usize| position(*at).map_or(Datum::Null, |at| row[at].clone());
            let fields: Vec<Datum> = named.positions.iter().map(field).collect();
            captured.push(named.record_of(fields.clone()));

            let in_holder = |own: Option<_>| own.filter(|(table, _): &(&TableRef, _)| table.id == holder.id);
            let versions = [Some(row), in_holder(rows[1]).map(|(_, new)| new)];
            if let Some(origin) = self.triggers.with_homes(holder)?.origin_after(versions) {
                pass.origin = Some(Origin::of_both(pass.origin.take(), &origin));
            }
            queue.count_captured(&fields);
        }
        queue.check_memory(self.memory_bytes)
    }
}

async fn call(
    event: &Event,
    rows: [Datum; 2],
    sources: Option<SharedRowSources>,
    ctx: &EvalContext,
) -> SqlResult<Datum> {
    let host = Host::of(ctx).ok_or_else(|| SqlError::internal("a trigger fires outside of a session"))?;
    let call = TriggerCall { role_id: host.role_id(), sources, ..event.call(rows, Vec::new())? };
    match host.ask(Ask::Trigger(Box::new(call))).await? {
        Returned::Value(row) => Ok(row),
        Returned::Set(_) => Err(SqlError::internal("a trigger has returned a set")),
    }
}

/// Says whether the row goes on. As in PostgreSQL, the generated columns of NEW are NULL, and what it says of them is ignored.
async fn run_routine(
    (table, trigger): (&Arc<TableTriggers>, usize),
    operation: Operation,
    row: &mut RowChange<'_>,
    ctx: &EvalContext,
) -> SqlResult<bool> {
    let is_given = |at: &usize| table.table.descriptor.columns[*at].generated_sql.is_none();
    let old = row.old.map_or(Datum::Null, |old| table.record(old));
    let new = row.new.as_deref().map_or(Datum::Null, |new| {
        let field = |at: &usize| if is_given(at) { new[*at].clone() } else { Datum::Null };
        table.record_of(table.positions.iter().map(field).collect())
    });
    let origin = row.placed.or(row.old).or(row.new.as_deref()).and_then(|row| table.origin_of(row)).cloned();

    let event = Event { table: table.clone(), trigger, operation, rows: 0..0, origin, turn: 0 };
    let Datum::Record(returned) = call(&event, [old, new], row.sources.clone(), ctx).await? else {
        return Ok(false);
    };
    if let Some(new) = &mut row.new {
        let fields = table.positions.iter().zip(returned.iter());
        fields.filter(|(at, _)| is_given(at)).for_each(|(at, value)| new[*at] = value.clone());
    }
    Ok(true)
}

/// As `run_routine`.
fn run_built_in(
    function: BuiltIn,
    (table, trigger): (&TableTriggers, &Prepared),
    target: Target<'_>,
    row: &mut RowChange<'_>,
    ctx: &EvalContext,
) -> SqlResult<bool> {
    if let Some(misuse) = built_in::misuse(function, &trigger.stored, target.operation) {
        return Err(misuse);
    }
    let new = row.new.as_deref_mut().unwrap_or_default();
    if function == BuiltIn::SuppressRedundantUpdates {
        return Ok(built_in::changes_anything(row.old.unwrap_or_default(), new));
    }

    // The arguments from the third on name the text. An update that leaves all of it alone keeps the vector.
    let is_assigned = |name: &String| {
        table.table.descriptor.column_by_name(name).is_none_or(|column| target.assigned.contains(&column.id))
    };
    let texts = trigger.stored.arguments.get(2..).unwrap_or_default();
    if target.operation == Operation::Insert || texts.is_empty() || texts.iter().any(is_assigned) {
        built_in::update_tsvector(table, &trigger.stored, new, ctx)?;
    }
    Ok(true)
}

fn is_inside(bound: Option<&Check>, row: &RowChange<'_>, ctx: &EvalContext) -> SqlResult<bool> {
    let Some((bound, new)) = bound.zip(row.new.as_deref()) else { return Ok(true) };
    Ok(!matches!(eval(&bound.condition, new, Env { ctx, params: &[], slots: &[] })?, Datum::Bool(false)))
}

fn moved_out(trigger: &Prepared) -> SqlError {
    let context = trigger.context(Operation::Insert);
    let text = "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported";
    SqlError::unsupported(text).with_detail(format!(
        "Before executing trigger \"{}\", the row was to be in partition \"{}.{}\".",
        context.name, context.table_schema, context.table_name
    ))
}
