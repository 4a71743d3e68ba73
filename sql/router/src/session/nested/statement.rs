//! A statement within a routine: its attempts, and its rows.
//!
//! It runs again by itself if its plan is outdated (up to `STALE_PLANS_MAX` times), or if it lacks a part of the catalog (which
//! `Wanted::grow` bounds). Any other retry is one of the client's statement.

use super::frames::Remaining;
use crate::session::Session;
use crate::session::cursors::position::row_bytes;
use crate::session::ddl::held_tables::STALE_PLANS_MAX;
use crate::session::execution::attempt::Attempt;
use crate::session::execution::run::{Bound, Finished, Mode};
use crate::session::locking::lock_counts::Nested as NestedLocks;
use crate::session::monitoring::audit::Outcome;
use crate::session::monitoring::tracking::rows_of;
use crate::session::plans::prepared::{Prepared, Verb};
use crate::wire::Wire;
use datum::record::RowType;
use parking_lot::Mutex;
use planner::routine::{Answer, Rows, Run, Sql, Wanted};
use std::sync::{Arc, OnceLock};
use tables::compiled::Field;
use tables::error::{SqlError, SqlResult};
use tables::query::QueryError;
use txn::Savepoint;

/// `give_rows` leaves the source open for it.
pub(super) const NESTED: Mode = Mode { describe: false, rows_max: 1, autocommit: false, discard: false };

/// What the session keeps with a statement of a body.
pub(super) struct Kept {
    pub statement: Arc<Prepared>,
    /// As the query of a cursor.
    pub cursor: OnceLock<Arc<Prepared>>,
    columns: Mutex<Option<Arc<RowType>>>,
}

impl Kept {
    pub fn of(sql: &Sql) -> SqlResult<Arc<Kept>> {
        let kept = sql.kept.get_or_init(|| {
            let statement = Prepared::new(sql.statement.clone(), sql.types.clone());
            Arc::new(Kept { statement, cursor: OnceLock::new(), columns: Mutex::default() })
        });
        kept.clone().downcast().map_err(|_| SqlError::internal("a statement of a routine has another host"))
    }

    /// The same value for as long as the fields stay.
    pub fn columns(&self, fields: &[Field]) -> Arc<RowType> {
        let mut kept = self.columns.lock();
        kept.take_if(|row| {
            let own = row.names.iter().map(|name| &**name).zip(&row.types);
            own.ne(fields.iter().map(|field| (field.name.as_str(), &field.ty)))
                || row.collations.iter().ne(fields.iter().map(|field| &field.collation_id))
        });
        kept.get_or_insert_with(|| columns_of(fields)).clone()
    }
}

pub(super) fn columns_of(fields: &[Field]) -> Arc<RowType> {
    let names: Vec<Arc<str>> = fields.iter().map(|field| field.name.as_str().into()).collect();
    let row = RowType::anonymous(names.into(), fields.iter().map(|field| field.ty).collect());
    Arc::new(RowType { collations: fields.iter().map(|field| field.collation_id).collect(), ..row })
}

/// What the enclosing statement has of the session.
pub(super) struct Enclosing {
    pub output: Wire,
    statement_start: Option<Savepoint>,
    guard: Option<usize>,
    locks: NestedLocks,
    endings: u64,
    lasting: u64,
    /// How many plans of the nested statement were outdated.
    stale_plans: u32,
}

/// A nested statement that has run as far as it does without a reader.
pub(super) struct Started {
    /// Of a statement that has written its rows to the output.
    pub fields: Option<Vec<Field>>,
    pub rows: Remaining,
    /// The number in its tag, if that is known.
    pub count: u64,
}

impl Started {
    fn new(finished: Finished, output: &mut Wire) -> Started {
        let (fields, rows) = output.take_kept().unzip();
        let mut started = Started {
            fields,
            rows: Remaining { at_hand: rows.unwrap_or_default().into_iter(), source: None },
            count: 0,
        };
        match finished {
            Finished::Tag(tag) => started.count = rows_of(&tag),
            Finished::Written => {}
            Finished::Suspended(rest) => {
                if let Verb::Fixed(tag) = &rest.verb {
                    started.count = rows_of(tag);
                }
                started.rows.source = Some(rest);
            }
        }
        started
    }

    /// `None`: it is of a kind that returns no rows.
    pub fn fields(&self) -> Option<&[Field]> {
        self.rows.source.as_ref().map(|rest| &rest.compiled.fields[..]).or(self.fields.as_deref())
    }
}

impl Session {
    pub(super) async fn run_for_machine(&mut self, run: Run) -> SqlResult<Answer> {
        let kept = Kept::of(&run.sql)?;
        let frame = self.frames.innermost();
        frame.lends_commit = run.may_commit && frame.manner.may_commit;
        frame.keeps_partial_rows = run.rows == Wanted::All && !frame.checkpoints.is_empty();

        let bound =
            Bound { prepared: kept.statement.clone(), params: run.params.into(), formats: Vec::new() };
        let mut taken = Rows::default();
        match self.run_nested(&bound, Some(run.rows), &mut taken).await {
            Ok(started) => {
                let columns = started.fields().map(|fields| kept.columns(fields));
                Ok(Answer::Rows(Rows { columns, count: taken.count.max(started.count), ..taken }))
            }
            Err(error) if taken.rows.is_empty() => Err(error),
            Err(error) => Ok(Answer::FailedAfter(taken, self.failure(error))),
        }
    }

    /// Runs a statement, and puts the rows that are `wanted` of it into `taken`. If reading fails, `taken` has the rows up to the error.
    pub(super) async fn run_nested(
        &mut self,
        bound: &Bound,
        wanted: Option<Wanted>,
        taken: &mut Rows,
    ) -> SqlResult<Started> {
        let audited = self.begin_audit(&bound.prepared);
        let mut enclosing = self.begin_nested();
        let done = async {
            self.admit_nested(&bound.prepared.statement)?;
            let attempt = Attempt::begin(self);
            loop {
                *taken = Rows::default();
                let attempted = self.attempt_nested(&mut enclosing.output, bound, wanted, taken).await;
                let error = match self.loading.wanted.lacks.check().and(attempted) {
                    Ok(done) => return Ok(done),
                    Err(error) => error,
                };
                Box::pin(self.prepare_again(&mut enclosing, &attempt, error)).await?;
            }
        };
        let done = done.await;
        let outcome = match &done {
            Ok(started) if wanted.is_some() => Outcome::Finished { rows: taken.count.max(started.count) },
            Ok(_) => Outcome::Suspended { rows: None },
            Err(error) => Outcome::Failed(error),
        };
        self.end_audit(audited, outcome);
        self.end_nested(enclosing, done).await
    }

    async fn attempt_nested(
        &mut self,
        output: &mut Wire,
        bound: &Bound,
        wanted: Option<Wanted>,
        taken: &mut Rows,
    ) -> SqlResult<Started> {
        self.loading.is_confirmed = false;
        let finished = match self.shortcut(&bound.prepared, Some(&bound.params)) {
            Some((shortcut, _)) => {
                runtime::boxed(|| self.attempt_short(output, bound, NESTED, &shortcut)).await
            }
            None => self.attempt_in_full(output, bound, NESTED).await,
        };
        self.loading.is_confirmed = false;

        let mut started = Started::new(finished?, output);
        if let Some(wanted) = wanted {
            let read = self.take_rows(&mut started.rows, wanted, taken).await;
            read.inspect_err(|_| taken.columns = started.fields().map(columns_of))?;
        }
        Ok(started)
    }

    /// Reads and counts the next rows. Those that are kept must fit the statement's memory.
    pub(super) async fn take_rows(
        &mut self,
        remaining: &mut Remaining,
        wanted: Wanted,
        Rows { rows, count, .. }: &mut Rows,
    ) -> SqlResult<()> {
        let mut bytes = 0;
        let limit_bytes = self.query_memory_bytes();
        while wanted != Wanted::First(rows.len()) {
            let Some(row) = remaining.at_hand.next() else {
                let Some(rest) = &mut remaining.source else { break };
                let Some(batch) = self.next_rows(&mut rest.source).await? else {
                    rest.source = crate::session::execution::source::Source::Rows(None);
                    break;
                };
                remaining.at_hand = batch.into_iter();
                continue;
            };

            *count += 1;
            if wanted != Wanted::Count {
                bytes += size_of_val(&row) + row_bytes(&row);
                rows.push(row);
            }
            if bytes > limit_bytes && rows.len() > 1 {
                return Err(QueryError::MemoryExceeded { limit_bytes }.into());
            }
        }
        Ok(())
    }

    /// Takes an attempt back, and gets what it has lacked.
    ///
    /// # Errors
    /// `error`, if another attempt at this statement alone would not help, or would repeat an effect.
    async fn prepare_again(
        &mut self,
        enclosing: &mut Enclosing,
        attempt: &Attempt,
        mut error: SqlError,
    ) -> SqlResult<()> {
        let history = self.frames.history();
        let is_undoable = (history.endings, history.lasting) == (enclosing.endings, enclosing.lasting);
        let is_stale = std::mem::take(&mut error.0.is_stale) && enclosing.stale_plans < STALE_PLANS_MAX;
        enclosing.stale_plans += u32::from(is_stale);
        let has_lacked = is_undoable && (self.loading.wanted.grow(self.database_id)? || is_stale);
        if !has_lacked {
            return Err(error);
        }

        self.undo_guarded();
        self.end_abandoned_jobs().await?;
        self.take_back_statement()?;
        enclosing.output.take_kept();
        attempt.undo(self);
        Ok(())
    }

    /// Begins a statement, or a fetch. `end_nested` must follow.
    pub(super) fn begin_nested(&mut self) -> Enclosing {
        self.txn.txn.iter().for_each(|txn| _ = txn.set_snapshot_aside());
        if self.frames.history().is_final {
            self.forbid_restart();
        }
        let history = self.frames.history();
        let (endings, lasting) = (history.endings, history.lasting);
        Enclosing {
            output: self.frames.outputs.pop().unwrap_or_else(Wire::for_routine),
            statement_start: self.txn.statement_start.take(),
            guard: self.txn.guard.take(),
            locks: self.shared.locks.lock().counts.begin_nested(),
            endings,
            lasting,
            stale_plans: 0,
        }
    }

    pub(super) async fn end_nested<T>(
        &mut self,
        mut enclosing: Enclosing,
        done: SqlResult<T>,
    ) -> SqlResult<T> {
        let released = self.release_guard();
        if let (Some(txn), Some(own)) = (&self.txn.txn, self.txn.statement_start.take()) {
            txn.release(own);
        }
        if self.frames.history().endings == enclosing.endings {
            (self.txn.statement_start, self.txn.guard) = (enclosing.statement_start, enclosing.guard);
        }

        self.follow_asked_read_only();
        if self.shared.locks.lock().counts.has_called() {
            Box::pin(self.finish_lock_calls()).await;
        }
        self.end_nested_locks(enclosing.locks).await;
        self.take_notices_of_functions();

        enclosing.output.take_kept();
        enclosing.output.out.clear();
        self.frames.outputs.push(enclosing.output);
        done.and_then(|value| released.map(|()| value))
    }
}
