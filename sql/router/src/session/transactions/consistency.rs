//! What a session adds to external consistency (`txn::TxnOptions::is_external`), the timestamps of its commits as tokens, and the lines
//! of EXPLAIN (CONSISTENCY).

use crate::session::Session;
use crate::session::config::parameter::CONSISTENCY;
use crate::session::shared::SessionShared;
use crate::trips::{Forecast, Gateway, Level};
use datum::Datum;
use datum::numeric::Numeric;
use kv::timestamp::REPLICATION_NS;
use kv::{KvError, Timestamp};
use planner::Plan;
use planner::explain::Value;
use runtime::clock::MAX_OFFSET_SOURCE;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Transaction, TxnError};

/// Digits behind the point of a timestamp as a number: its logical part, as AS OF SYSTEM TIME reads it.
const LOGICAL_DIGITS: u16 = 10;

fn as_number(at: Timestamp) -> Numeric {
    let digits = i128::from(at.wall_ns) * 10i128.pow(LOGICAL_DIGITS.into()) + i128::from(at.logical);
    Numeric::new(digits, LOGICAL_DIGITS)
}

/// `wait_ns`: from the transaction's beginning, or from its write to a GLOBAL table.
fn worded(forecast: &Forecast, wait_ns: u64, distances: &BTreeMap<String, Duration>) -> String {
    let Forecast { trips, regions, .. } = forecast;
    let named = |region: &String| match distances.get(region) {
        Some(trip) => format!("{region} ({} ms)", trip.as_millis()),
        None => region.clone(),
    };
    let regions: Vec<String> = regions.iter().map(named).collect();
    let to = if regions.is_empty() { String::new() } else { format!(", to {}", regions.join(", ")) };
    match wait_ns.div_ceil(1_000_000) {
        0 => format!("{trips}{to}; no wait"),
        wait_ms => format!("{trips}{to}; meanwhile a wait of {wait_ms} ms"),
    }
}

fn set_too_late() -> SqlError {
    let text = format!("{CONSISTENCY} must be set before any query or savepoint of the transaction");
    SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text)
}

impl SessionShared {
    /// `meridian_commit_timestamp()`.
    pub(crate) fn commit_timestamp(&self) -> Datum {
        self.settings.lock().has_read_commit_timestamp = true;
        let last = *self.last_commit.lock();
        last.map_or(Datum::Null, |at| Datum::Numeric(as_number(at)))
    }

    pub(crate) fn note_commit(&self, at: Timestamp) {
        *self.last_commit.lock() = Some(at);
    }
}

impl Session {
    /// Notes the commit of a transaction that has written. The statements of one query string are one transaction, so a client
    /// easily mistakes the timestamp of the previous commit for that of this one.
    pub(crate) fn note_own_commit(&mut self, at: Timestamp) {
        self.note_acknowledged(at);
        if self.shared.settings.lock().has_read_commit_timestamp {
            let text =
                "the result of meridian_commit_timestamp() does not cover the writes of its own transaction";
            let hint = "Call it after COMMIT, or in a separate query.";
            self.notice(SqlError::warning(SqlState::WARNING, text).with_hint(hint));
        }
    }

    /// Notes a commit of which the client is about to hear.
    fn note_acknowledged(&self, at: Timestamp) {
        self.shared.note_commit(at);
        if let Some(lease) = self.services.catalog.lease() {
            lease.note_acknowledged(at);
        }
    }

    pub(crate) fn wants_external(&self) -> bool {
        self.shared.settings.lock().derived().is_external
    }

    /// Tells the client once why its transactions are slow, if the clock has no measured error.
    pub(crate) fn tell_of_assumed_error(&mut self) {
        let error = self.shared.clock.error();
        let is_assumed = error.source == MAX_OFFSET_SOURCE && error.bound_ns > 0;
        if is_assumed && !self.shared.knows_of_assumed_error.swap(true, Ordering::Relaxed) {
            let wait_ms = 2 * error.bound_ns / 1_000_000;
            let text = format!(
                "each transaction with external consistency takes {wait_ms} ms or more, because this router does not know its clock's error"
            );
            self.notice(
                SqlError::notice(text).with_hint("SHOW CLOCK tells more. Give the router a --clock-source."),
            );
        }
    }

    /// Call it after a SET of `name`.
    ///
    /// # Errors
    /// 25001: the transaction has chosen its timestamp without the setting, and the client may believe that it holds.
    pub(crate) fn check_consistency_in_time(&self, name: &str) -> SqlResult<()> {
        let has_begun_without =
            self.txn.txn.as_ref().is_some_and(|txn| !txn.is_external() && !txn.reads_the_past());
        if name.eq_ignore_ascii_case(CONSISTENCY) && has_begun_without && self.wants_external() {
            return Err(set_too_late());
        }
        Ok(())
    }

    /// The same check before a commit, for what has changed the setting without a SET, as `set_config` does.
    ///
    /// # Errors
    /// 25001: the commit would be acknowledged under a setting that it has not kept.
    pub(crate) fn check_consistency_kept(&self) -> SqlResult<()> {
        if self.wants_external()
            && self.txn.txn.as_ref().is_some_and(Transaction::has_worked_without_external)
        {
            return Err(set_too_late());
        }
        Ok(())
    }

    /// Ends a statement whose last commit was not the session's own: a COMMIT PREPARED, or a schema change with jobs. This router's
    /// clock has reached that commit.
    pub(crate) async fn acknowledge_present(&self, is_external: bool) {
        let at = self.shared.clock.now().to_timestamp();
        self.note_acknowledged(at);
        if is_external {
            self.shared.clock.outwait(at).await;
        }
    }

    /// What a plan costs at each level, as a transaction of its own.
    pub(crate) fn costs_by_level(&self, plan: &Plan, catalog: &SessionCatalog) -> Vec<(String, Value)> {
        let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) else { return Vec::new() };
        let (distances, ctx) = (self.services.distances.measured(), self.eval_context());
        let region = self.services.options.region.as_str();
        let is_alone = distances.keys().all(|other| other == region);
        let gateway = Gateway { region, is_alone, database, snapshot: &catalog.snapshot, ctx: &ctx };

        let clock = &self.shared.clock;
        let (error_ns, lead_ns) = (clock.error().bound_ns, clock.max_offset_ns() + REPLICATION_NS);
        let line = |level: Level, is_external: bool| {
            let Some(forecast) = gateway.forecast(plan, level) else {
                return "only for queries that lock nothing".to_owned();
            };
            let ahead_ns = if forecast.writes_global { lead_ns } else { 0 };
            let has_rows = !plan.versions.is_empty();
            let wait_ns = if is_external && has_rows { ahead_ns.max(error_ns) + error_ns } else { ahead_ns };
            worded(&forecast, wait_ns, &distances)
        };
        let snapshot = if database.has_isolation_levels { Level::Snapshot } else { Level::Serializable };
        let lines = [
            ("External", line(Level::Serializable, true)),
            ("Serializable", line(Level::Serializable, false)),
            ("Snapshot", line(snapshot, false)),
            ("Bounded Staleness", line(Level::BoundedStaleness, false)),
        ];
        lines.into_iter().map(|(name, text)| (name.to_owned(), Value::Text(text))).collect()
    }

    /// Counts an attempt that has failed by a value within its uncertainty.
    pub(crate) fn count_uncertainty(&self, error: &SqlError) {
        if let Some(TxnError::Restart { source: KvError::UncertainRead(_), .. }) = &error.0.txn {
            self.services.metrics.uncertainty_restarts.inc();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_has_nanoseconds_before_the_point_and_the_logical_part_behind_it() {
        let at = Timestamp::new(1_580_361_670_629_466_905, 7);
        assert_eq!(as_number(at).to_string(), "1580361670629466905.0000000007");
    }
}
