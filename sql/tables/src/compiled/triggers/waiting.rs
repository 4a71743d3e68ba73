//! The events of deferred constraint triggers, which wait for COMMIT or SET CONSTRAINTS.
//!
//! A rollback to a savepoint forgets the events that came since. It also brings back those that have fired since, because what
//! their functions did is rolled back.

use super::prepared::Triggers;
use super::queue::{Event, Queue, out_of_memory};
use crate::error::SqlResult;
use crate::host::TriggerCall;
use catalog::trigger::Constraint;
use std::sync::Arc;

struct Deferred {
    event: Event,
    packed: Box<[u8]>,
    /// The role that has changed the row.
    role_id: u32,
    has_fired: bool,
}

/// See the module.
#[derive(Default)]
pub struct Waiting {
    events: Vec<Deferred>,
    /// Positions in `events`, in the order in which they have fired.
    fired: Vec<usize>,
    /// All events before this one have fired.
    first_pending: usize,
    bytes: usize,
}

/// What a savepoint notes.
#[derive(Clone, Copy, Default)]
pub struct WaitingMark {
    events: usize,
    fired: usize,
    first_pending: usize,
    bytes: usize,
}

impl Waiting {
    pub fn is_pending(&self) -> bool {
        self.fired.len() < self.events.len()
    }

    pub fn is_pending_on(&self, table_id: u32) -> bool {
        self.events[self.first_pending..]
            .iter()
            .any(|own| !own.has_fired && own.event.table.table.id == table_id)
    }

    /// Moves the events of deferred constraints out of a statement's queue.
    ///
    /// # Errors
    /// 53200.
    pub fn take_from(
        &mut self,
        queue: &mut Queue,
        is_deferred: impl Fn(&Constraint) -> bool,
        role_id: u32,
        bytes_max: usize,
    ) -> SqlResult<()> {
        let sifted = queue.events.partition_point(|event| event.turn < queue.sifted_turn);
        let mut newer = queue.events.split_off(sifted);
        newer.retain(|event| {
            let waits = event.stored().constraint.as_ref().is_some_and(&is_deferred);
            if waits {
                let packed: Box<[u8]> = queue.packed[event.rows.clone()].into();
                self.bytes += size_of::<Deferred>() + packed.len();
                self.events.push(Deferred { event: event.clone(), packed, role_id, has_fired: false });
            }
            !waits
        });
        queue.events.append(&mut newer);
        queue.sifted_turn = queue.begin_turn();

        if self.bytes <= bytes_max { Ok(()) } else { Err(out_of_memory("deferred triggers", bytes_max)) }
    }

    /// Takes the first event from position `next` on that is due, and moves `next` behind it. The transaction may have dropped
    /// its trigger or replaced its function since, so `triggers` are those of now.
    ///
    /// # Errors
    /// A part of the catalog is not loaded.
    pub fn next_call(
        &mut self,
        next: &mut usize,
        is_due: impl Fn(&Constraint) -> bool,
        triggers: &Arc<Triggers>,
    ) -> SqlResult<Option<TriggerCall>> {
        *next = (*next).max(self.first_pending);
        while let Some(own) = self.events.get(*next) {
            if own.has_fired || !own.event.stored().constraint.as_ref().is_some_and(&is_due) {
                *next += 1;
                continue;
            }

            let (at, call) = (*next, own.call(triggers)?);
            self.events[at].has_fired = true;
            self.fired.push(at);
            self.first_pending +=
                self.events[self.first_pending..].iter().take_while(|own| own.has_fired).count();
            if call.is_some() {
                return Ok(call);
            }
        }
        Ok(None)
    }

    /// Frees the memory of the events once all have fired. No savepoint may be open.
    pub fn forget_fired(&mut self) {
        if !self.is_pending() {
            *self = Waiting::default();
        }
    }

    pub fn mark(&self) -> WaitingMark {
        let Waiting { events, fired, first_pending, bytes } = self;
        WaitingMark { events: events.len(), fired: fired.len(), first_pending: *first_pending, bytes: *bytes }
    }

    pub fn roll_back(&mut self, mark: WaitingMark) {
        self.fired.drain(mark.fired..).for_each(|at| self.events[at].has_fired = false);
        self.events.truncate(mark.events);
        (self.first_pending, self.bytes) = (mark.first_pending, mark.bytes);
    }
}

impl Deferred {
    /// `None`: the trigger is gone.
    fn call(&self, triggers: &Triggers) -> SqlResult<Option<TriggerCall>> {
        let snapshot = &triggers.catalog.snapshot;
        let Some(table) = snapshot.table(self.event.table.table.id) else {
            return snapshot.check_answered().map(|()| None);
        };
        let Some(table) = triggers.of(&table)? else { return Ok(None) };
        let oid = self.event.stored().oid;
        let Some(trigger) = table.all.iter().position(|trigger| trigger.stored.oid == oid) else {
            return Ok(None);
        };

        // A job may have given the table another column since.
        let is_alike = table.row_type.types == self.event.table.row_type.types;
        let event =
            if is_alike { Event { table, trigger, ..self.event.clone() } } else { self.event.clone() };
        let call = event.call(event.table.unpack(event.operation, &self.packed)?, Vec::new())?;
        Ok(Some(TriggerCall { role_id: Some(self.role_id), ..call }))
    }
}
