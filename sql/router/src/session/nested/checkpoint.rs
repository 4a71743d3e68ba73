//! Checkpoints: savepoints without a name, to which a handler or another attempt returns.
//!
//! A statement by itself has no effect but its writes until it ends. Before its first routine it gets a *guard*, the checkpoint
//! that takes back all else: schema changes, settings, cursors, deferred checks, notifications.

use super::frames::Frames;
use crate::session::Session;
use tables::error::{Retry, SqlError, SqlResult, SqlState};

/// So many nested writes of a client's statement check their unique keys at once, and report a violation with its CONTEXT.
const CHECKED_WRITES_MAX: u64 = 100;

impl Frames {
    /// Notes something that no checkpoint undoes. `cursor`: the one that it concerns.
    pub(super) fn note_lasting(&mut self, cursor: Option<&str>) {
        let history = self.history();
        history.lasting += 1;
        history.is_final |= cursor.is_none_or(|name| !history.opened_cursors.contains(name));
    }
}

impl Session {
    /// Gives the running statement its guard, unless it has one.
    pub(crate) fn guard_effects(&mut self) {
        self.frames.history();
        if self.txn.guard.is_none() {
            let writes = self.transaction().savepoint_keeping_locks();
            self.txn.guard = Some(self.savepoints_len());
            self.push_savepoint(String::new(), writes);
        }
    }

    /// The effects of the running statement become those of whatever encloses it.
    pub(super) fn release_guard(&mut self) -> SqlResult<()> {
        self.txn.guard.take().map_or(Ok(()), |at| self.release_from(at))
    }

    /// Takes back all that the running statement has done since it got its guard.
    pub(crate) fn undo_guarded(&mut self) {
        if let Some(at) = self.txn.guard.take() {
            // The statement has an error already, and of an aborted transaction nothing is left anyway.
            let _ = self.undo_from(at);
        }
    }

    /// Sets the checkpoint of a block with handlers. These must not catch the violations of earlier writes.
    pub(super) async fn set_checkpoint(&mut self) -> SqlResult<()> {
        let txn = self.transaction();
        txn.end_statement().await?;
        self.frames.history().has_open_conditions = false;

        let at = self.savepoints_len();
        self.push_savepoint(String::new(), txn.savepoint());
        self.frames.innermost().checkpoints.push(at);
        Ok(())
    }

    pub(super) fn release_checkpoint(&mut self) -> SqlResult<()> {
        let frame = self.frames.innermost();
        let at = frame.checkpoints.pop().ok_or_else(no_checkpoint)?;
        let left = frame.checkpoints.len();
        frame.loops.iter_mut().for_each(|own| own.checkpoints = own.checkpoints.min(left));
        self.release_from(at)
    }

    pub(super) async fn undo_checkpoint(&mut self, number: usize) -> SqlResult<()> {
        let frame = self.frames.innermost();
        let at = *frame.checkpoints.get(number).ok_or_else(no_checkpoint)?;
        frame.checkpoints.truncate(number);
        frame.loops.retain(|own| own.checkpoints <= number);

        self.undo_from(at)?;
        self.end_abandoned_jobs().await
    }

    pub(crate) async fn end_abandoned_jobs(&mut self) -> SqlResult<()> {
        if self.frames.history().has_changed_schema {
            Box::pin(self.txn.schema.take_back_abandoned(&self.services.db)).await?;
        }
        Ok(())
    }

    /// Whether a nested write to this table leaves the check of its unique keys to the client's statement, which spares a round trip.
    pub(crate) fn leaves_conditions(&mut self, table_id: u32) -> bool {
        if !self.frames.is_nested() || self.frames.has_handlers() || self.txn.schema.has_changes() {
            return false;
        }
        let is_in_trigger = self.frames.stack.iter().any(|frame| frame.manner.is_trigger);
        let history = self.frames.history();
        history.writes += 1;
        if !is_in_trigger && history.writes <= CHECKED_WRITES_MAX {
            return false;
        }

        history.has_open_conditions = true;
        history.writers.insert(table_id, self.shared.catalog());
        true
    }

    /// Notes that the client's statement goes on to its routines before it has checked its unique keys.
    pub(crate) fn leave_conditions(&mut self) {
        self.frames.history().has_open_conditions = true;
    }

    /// Checks what nested writes have left.
    pub(super) async fn check_open_conditions(&mut self) -> SqlResult<()> {
        let is_due = std::mem::take(&mut self.frames.history().has_open_conditions);
        let Some(txn) = self.txn.txn.clone().filter(|_| is_due) else { return Ok(()) };
        txn.end_statement().await.map_err(|error| self.name_conflict(error.into()))
    }

    /// Checks the unique keys of nested writes that are about to be rolled back. A duplicate would have ended the routine earlier.
    pub(super) async fn report_earlier_duplicate(&mut self) -> SqlResult<()> {
        match self.check_open_conditions().await {
            Err(error) if error.code() == SqlState::UNIQUE_VIOLATION => Err(error),
            _ => Ok(()),
        }
    }

    /// Ends an attempt at a client's statement for which `Frames::are_used`. After an error nothing of its routines is left.
    async fn end_routines<T>(&mut self, attempted: SqlResult<T>) -> SqlResult<T> {
        let mut attempted = attempted;
        if attempted.is_ok() {
            attempted = self.loading.wanted.lacks.check().and(attempted);
        }
        if attempted.is_ok() {
            attempted = self.check_open_conditions().await.and_then(|()| self.release_guard()).and(attempted);
        }
        if attempted.is_err() {
            self.undo_guarded();
            attempted = self.end_abandoned_jobs().await.and(attempted);
        }

        if self.abandon_routines() {
            attempted
        } else {
            attempted.map_err(|error| error.with_retry(Retry::Never))
        }
    }

    /// As `end_routines`, for a client's statement that was dropped midway. Says whether it may run again.
    pub(crate) fn abandon_routines(&mut self) -> bool {
        if !self.frames.are_used() {
            return true;
        }
        while self.frames.is_nested() {
            self.leave_frame();
        }
        self.undo_guarded();

        let history = self.frames.history.take().unwrap_or_default();
        let may_repeat = !history.is_final && history.resumption.is_none();
        self.loading.is_repeatable &= may_repeat;
        may_repeat
    }

    /// For the end of an attempt, whether it has run routines or not.
    pub(crate) async fn end_attempt<T>(&mut self, attempted: SqlResult<T>) -> SqlResult<T> {
        if self.frames.are_used() { Box::pin(self.end_routines(attempted)).await } else { attempted }
    }
}

fn no_checkpoint() -> SqlError {
    SqlError::internal("a routine names a checkpoint that it does not have")
}
