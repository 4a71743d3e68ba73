//! The AFTER events of one statement, and its transition tables.
//!
//! Rows wait in memory, packed, and count against the statement's memory. PostgreSQL keeps only their addresses.
//!
//! PostgreSQL queues the actions of foreign keys as row triggers too. Here they wait in lists of keys, and *turns* relate both orders:
//! a key and an event get the current turn, and the actions of a turn run before its events. A row that queues an event ends the turn.

use super::built_in;
use super::prepared::{Function, TableTriggers};
use crate::error::{SqlError, SqlResult, SqlState};
use crate::host::TriggerCall;
use crate::origin::Origin;
use crate::query::MEMORY_SETTING;
use catalog::trigger::{Level, Operation, Trigger};
use datum::value::Extent;
use datum::{Datum, DatumError};
use planner::routine;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// PostgreSQL fires triggers in the order of their names, and those of its actions begin so.
const ACTION_NAME: &str = "RI_ConstraintTrigger_a";

/// One trigger that is to fire once.
#[derive(Clone)]
pub(super) struct Event {
    pub table: Arc<TableTriggers>,
    /// Its position in `table.all`.
    pub trigger: usize,
    pub operation: Operation,
    /// Where its rows lie in `Queue::packed`.
    pub rows: Range<usize>,
    pub origin: Option<Arc<Origin>>,
    pub turn: u64,
}

/// One operation on one table with triggers. The steps of a statement and the actions of its foreign keys share it. As in PostgreSQL,
/// it ends when a trigger gets its transition tables, and later actions begin another.
pub(super) struct Pass {
    pub table: Arc<TableTriggers>,
    pub operation: Operation,
    /// Its old and its new rows, as far as a trigger has a transition table for them.
    pub captured: [Option<Vec<Datum>>; 2],
    /// Of all captured rows.
    pub origin: Option<Arc<Origin>>,
    /// The same rows as arrays, once a trigger has fired.
    arrays: [Option<Datum>; 2],
    /// The turns of its events.
    pub turns: Range<u64>,
}

/// See the module.
#[derive(Default)]
pub struct Queue {
    pub(super) events: VecDeque<Event>,
    pub(super) packed: Vec<u8>,
    pub(super) passes: Vec<Pass>,
    captured_bytes: usize,
    pub(super) turn: u64,
    /// The deferred events of earlier turns have left the queue.
    pub(super) sifted_turn: u64,
}

impl Event {
    pub fn stored(&self) -> &Trigger {
        &self.table.all[self.trigger].stored
    }

    /// Whether it fires before the actions of its own row.
    fn precedes_actions(&self) -> bool {
        self.stored().level() == Level::Row && self.stored().name.as_str() < ACTION_NAME
    }

    /// # Errors
    /// Its function is a built-in one.
    pub fn call(&self, [old, new]: [Datum; 2], tables: Vec<Datum>) -> SqlResult<TriggerCall> {
        let trigger = &self.table.all[self.trigger];
        let callee = match &trigger.function {
            Function::Routine(callee) => callee.clone(),
            Function::BuiltIn(function) => {
                let misuse = built_in::misuse(*function, &trigger.stored, self.operation);
                return Err(
                    misuse.unwrap_or_else(|| SqlError::internal("a built-in trigger function is hosted"))
                );
            }
        };
        let firing = routine::Firing { trigger: trigger.context(self.operation), old, new, tables };
        Ok(TriggerCall { callee, firing, origin: self.origin.clone(), sources: None, role_id: None })
    }
}

impl Pass {
    pub fn new(table: Arc<TableTriggers>, operation: Operation, is_wanted: [bool; 2], turn: u64) -> Pass {
        let captured = is_wanted.map(|is_wanted| is_wanted.then(Vec::new));
        Pass { table, operation, captured, origin: None, arrays: [None, None], turns: turn..u64::MAX }
    }

    fn array(&mut self, side: usize) -> Datum {
        let element = self.table.row_type.id;
        let rows = &mut self.captured[side];
        self.arrays[side]
            .get_or_insert_with(|| Datum::array(element, rows.take().unwrap_or_default()))
            .clone()
    }
}

impl Queue {
    pub fn len(&self) -> usize {
        self.events.len()
    }

    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    pub(super) fn pass_of(&mut self, table_id: u32, operation: Operation) -> Option<&mut Pass> {
        self.pass_in(self.turn, table_id, operation)
    }

    fn pass_in(&mut self, turn: u64, table_id: u32, operation: Operation) -> Option<&mut Pass> {
        self.passes.iter_mut().find(|pass| {
            pass.table.table.id == table_id && pass.operation == operation && turn < pass.turns.end
        })
    }

    /// Returns the new turn.
    pub(super) fn begin_turn(&mut self) -> u64 {
        self.turn += 1;
        self.turn
    }

    /// Whether the next event fires before the actions of a turn.
    pub(super) fn is_due_before(&self, turn: u64) -> bool {
        self.events
            .front()
            .is_some_and(|next| next.turn < turn || (next.turn == turn && next.precedes_actions()))
    }

    /// Counts a row that a pass has captured.
    pub(super) fn count_captured(&mut self, fields: &[Datum]) {
        const RECORD_BYTES: usize = 128;
        self.captured_bytes += RECORD_BYTES + size_of_val(fields) + Extent::of(fields).payload_bytes;
    }

    /// # Errors
    /// 53200.
    pub(super) fn check_memory(&self, bytes_max: usize) -> SqlResult<()> {
        let bytes = self.packed.len() + self.events.len() * size_of::<Event>() + self.captured_bytes;
        if bytes <= bytes_max { Ok(()) } else { Err(out_of_memory("AFTER triggers", bytes_max)) }
    }

    /// Takes the next event, if it fires before the actions of a turn.
    ///
    /// # Errors
    /// As `Event::call`.
    pub fn next_call(&mut self, turn: u64) -> SqlResult<Option<TriggerCall>> {
        if !self.is_due_before(turn) {
            return Ok(None);
        }
        let Some(mut event) = self.events.pop_front() else { return Ok(None) };
        let rows = match event.stored().level() {
            Level::Row => event.table.unpack(event.operation, &self.packed[event.rows.clone()])?,
            Level::Statement => [Datum::Null, Datum::Null],
        };

        let mut tables = Vec::new();
        if event.stored().has_transition_tables() {
            let is_named = [event.stored().old_table.is_some(), event.stored().new_table.is_some()];
            let end = self.begin_turn();
            let pass = self.pass_in(event.turn, event.table.table.id, event.operation);
            let pass =
                pass.ok_or_else(|| DatumError::Internal("a transition table was not filled".into()))?;
            tables.extend((0..2).filter(|side| is_named[*side]).map(|side| pass.array(side)));
            event.origin.clone_from(&pass.origin);
            pass.turns.end = pass.turns.end.min(end);
        }
        event.call(rows, tables).map(Some)
    }
}

/// `what` keeps rows until it fires.
pub(super) fn out_of_memory(what: &str, bytes_max: usize) -> SqlError {
    let text = format!("the rows that wait for {what} need more than {bytes_max} bytes of memory");
    SqlError::new(SqlState::OUT_OF_MEMORY, text)
        .with_hint(format!("Raise {MEMORY_SETTING}, or change fewer rows at once."))
}
