//! The AFTER events of one statement, and its transition tables.
//!
//! Rows wait in memory, packed, and count against the statement's memory. PostgreSQL keeps only their addresses.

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
}

/// One operation on one table with triggers. The steps of a statement and the actions of its foreign keys share it.
pub(super) struct Pass {
    pub table: Arc<TableTriggers>,
    pub operation: Operation,
    /// Its old and its new rows, as far as a trigger has a transition table for them.
    pub captured: [Option<Vec<Datum>>; 2],
    /// Of all captured rows.
    pub origin: Option<Arc<Origin>>,
    /// The same rows as arrays, once a trigger has fired.
    arrays: [Option<Datum>; 2],
}

/// See the module.
#[derive(Default)]
pub struct Queue {
    pub(super) events: VecDeque<Event>,
    pub(super) packed: Vec<u8>,
    pub(super) passes: Vec<Pass>,
    captured_bytes: usize,
}

impl Event {
    pub fn stored(&self) -> &Trigger {
        &self.table.all[self.trigger].stored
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
    pub fn new(table: Arc<TableTriggers>, operation: Operation, is_wanted: [bool; 2]) -> Pass {
        let captured = is_wanted.map(|is_wanted| is_wanted.then(Vec::new));
        Pass { table, operation, captured, origin: None, arrays: [None, None] }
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
        self.passes.iter_mut().find(|pass| pass.table.table.id == table_id && pass.operation == operation)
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

    /// Takes the next event.
    ///
    /// # Errors
    /// As `Event::call`.
    pub fn next_call(&mut self) -> SqlResult<Option<TriggerCall>> {
        let Some(mut event) = self.events.pop_front() else { return Ok(None) };
        let rows = match event.stored().level() {
            Level::Row => event.table.unpack(event.operation, &self.packed[event.rows.clone()])?,
            Level::Statement => [Datum::Null, Datum::Null],
        };

        let mut tables = Vec::new();
        if event.stored().has_transition_tables() {
            let is_named = [event.stored().old_table.is_some(), event.stored().new_table.is_some()];
            let pass = self.pass_of(event.table.table.id, event.operation);
            let pass =
                pass.ok_or_else(|| DatumError::Internal("a transition table was not filled".into()))?;
            tables.extend((0..2).filter(|side| is_named[*side]).map(|side| pass.array(side)));
            event.origin.clone_from(&pass.origin);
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
