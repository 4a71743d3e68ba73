//! Counts the statements that succeed in the router's history, and resets the histories of all routers.

use crate::backends::ask;
use crate::history::{ENTRIES_MAX, Entry, PLAN_BYTES_MAX};
use crate::session::Session;
use crate::session::plans::prepared::{Planned, Prepared, Suspended};
use crate::session::shared::SessionShared;
use crate::wire::Wire;
use catalog::rights::Need;
use datum::context::SessionInfo;
use datum::{Datum, DatumError};
use planner::parse::ast::StatementKind;
use planner::parse::ddl::Session as Command;
use std::sync::Arc;
use std::time::Duration;
use tables::activity::past::{StatementKey, Tally};
use tables::activity::tenants::Counts;
use tables::error::{SqlError, SqlResult, SqlState};

/// Where the executions of a plan are counted.
#[derive(Clone)]
pub struct Tracked {
    entry: Arc<Entry>,
    outline: Arc<str>,
}

/// The execution of a portal that gives its rows in portions. It counts once, when the portal ends or is closed.
pub struct Unfinished {
    tracked: Tracked,
    began_micros: i64,
    took: Duration,
    rows: u64,
    retries: u64,
    has_failed: bool,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if !self.has_failed {
            self.tracked.add(self.began_micros, self.took, self.rows, self.retries);
        }
    }
}

impl Tracked {
    fn add(&self, began_micros: i64, took: Duration, rows: u64, retries: u64) {
        let execution = Tally { retries, ..Tally::one(began_micros, took.as_secs_f64() * 1e3, rows) };
        self.entry.add(&execution, &self.outline);
    }
}

/// The number at the end of a command's tag, or 0.
pub(crate) fn rows_of(tag: &str) -> u64 {
    let digits = tag.bytes().rev().take_while(u8::is_ascii_digit).count();
    tag[tag.len() - digits..].parse().unwrap_or(0)
}

impl Session {
    /// Takes note of a statement that has succeeded by the plan `ran`. `rest` is what it has not given out yet.
    pub(crate) fn track(
        &mut self,
        prepared: &Prepared,
        ran: Option<&Planned>,
        took: Duration,
        rest: Option<&mut Suspended>,
    ) {
        let tagged_rows = std::mem::take(&mut self.tagged_rows);
        let rows = rest.as_ref().map_or(tagged_rows, |rest| rest.count);
        let command = match &prepared.statement.kind {
            StatementKind::Empty => return,
            StatementKind::Session(command) => Some(command.as_ref()),
            _ => None,
        };

        // As in PostgreSQL, EXECUTE counts for the statement that it names, and PREPARE and DEALLOCATE do not count.
        let executed = match command {
            Some(Command::Execute { name, .. }) => self.find_prepared(name).ok(),
            _ => None,
        };
        let prepared = executed.as_deref().unwrap_or(prepared);
        self.log_if_slow(&prepared.statement, took, rows);
        if let Some(ran) = ran
            && !matches!(command, Some(Command::Prepare { .. } | Command::Deallocate { .. }))
        {
            self.count(prepared, ran, took, rows, rest);
            self.count_for_tenant(ran, took, rows);
        }
    }

    /// Takes note of a later portion of a portal's rows.
    pub(crate) fn track_portion(
        &self,
        prepared: &Prepared,
        took: Duration,
        rest: &mut Suspended,
        done: &SqlResult<bool>,
    ) {
        if let Some(execution) = &mut rest.execution {
            execution.took += took;
            execution.rows += rest.count;
            execution.has_failed = done.is_err();
        }
        if done.is_ok() {
            rest.watch.iter_mut().for_each(|watch| watch.add(took, rest.count));
            self.log_if_slow(&prepared.statement, took, rest.count);
        }
    }

    fn count(
        &self,
        prepared: &Prepared,
        ran: &Planned,
        took: Duration,
        rows: u64,
        rest: Option<&mut Suspended>,
    ) {
        let (statement, began_micros) = (&prepared.statement, self.statement_micros);
        let key = StatementKey {
            user_id: self.user_id,
            database_id: self.database_id,
            fingerprint: statement.fingerprint,
        };

        let mut kept = ran.tracked.lock();
        let tracked = match &mut *kept {
            Some(tracked) if tracked.entry.counts(key) => tracked,
            stale => stale.insert(Tracked {
                entry: self.services.history.entry(key, statement, began_micros),
                outline: planner::outline(&ran.compiled.plan, PLAN_BYTES_MAX).into(),
            }),
        };
        let retries = u64::from(self.attempt.saturating_sub(1));
        match rest {
            None => tracked.add(began_micros, took, rows, retries),
            Some(rest) => {
                let tracked = tracked.clone();
                rest.execution =
                    Some(Unfinished { tracked, began_micros, took, rows, retries, has_failed: false });
            }
        }
    }

    /// Of a portal, only the first portion counts.
    fn count_for_tenant(&self, ran: &Planned, took: Duration, rows: u64) {
        let Some(tenant) = ran.tenant.as_ref().filter(|_| !self.tenant.is_empty()) else { return };
        let counts = Counts {
            statements: 1,
            reads: ran.compiled.plan.read_only.into(),
            rows,
            busy_micros: took.as_micros() as u64,
        };
        self.services.tenant_loads.add(&tenant.table, &self.tenant, self.statement_micros, counts);
    }

    /// Passes the resets that a statement has made on to the other routers.
    pub(crate) async fn spread_resets(&mut self, wire: &mut Wire, patterns: Vec<StatementKey>) {
        let silent = ask::reset_statements(&self.services, patterns).await;
        if silent > 0 {
            let text = format!("{silent} of the cells and routers did not answer");
            let warning = SqlError::warning(SqlState::WARNING, text);
            self.notice(
                warning.with_detail("Some routers may still have the statistics of their statements."),
            );
            self.take_notices(wire);
        }
    }
}

impl SessionShared {
    /// `pg_stat_statements_reset(userid, dbid, queryid)`. Evaluation cannot wait, so other routers learn of it when the statement ends.
    pub(crate) fn reset_statements(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        if self.catalog().may(Need::Superuser).is_err() {
            let text = "permission denied for function pg_stat_statements_reset";
            return Err(DatumError::InsufficientPrivilege(text.to_owned()));
        }

        let id = |at: usize| if let Some(Datum::Oid(id)) = args.get(at) { *id } else { 0 };
        let fingerprint = args.get(2).and_then(Datum::as_i64).unwrap_or(0).cast_unsigned();
        let pattern = StatementKey { user_id: id(0), database_id: id(1), fingerprint };

        let mut others = self.others.lock();
        if others.resets.len() >= ENTRIES_MAX {
            return Err(DatumError::InvalidParameterValue(format!(
                "a statement calls pg_stat_statements_reset more than {ENTRIES_MAX} times: pass 0 for any role, database or statement"
            )));
        }
        others.resets.push(pattern);
        drop(others);

        if let Some(services) = self.services.upgrade() {
            services.history.reset(pattern, self.clock_micros());
        }
        Ok(Datum::Void)
    }
}
