//! pg_stat_statements, pg_stat_statements_info and meridian_catalog.statement_plans, summed over all routers.

use super::definition::{Rows, row};
use catalog::rights::Need;
use datum::{Datum, Numeric};
use tables::SessionCatalog;
use tables::activity::past::PastStatement;

/// Unlike in `pg_stat_activity`, it is not enough to be a member of the statement's role.
fn is_seen(catalog: &SessionCatalog, statement: &PastStatement) -> bool {
    statement.key.user_id == catalog.user_id || catalog.may(Need::Monitor).is_ok()
}

fn unless_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

pub fn pg_stat_statements(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for statement in &(catalog.survey)().past.statements {
        let (PastStatement { key, tally, text, .. }, seen) = (statement, is_seen(catalog, statement));
        row!(rows, {
            userid: key.user_id, dbid: key.database_id, toplevel: true,
            queryid: seen.then_some(key.fingerprint.cast_signed()),
            query: if seen { unless_empty(text) } else { Some("<insufficient privilege>") },
            calls: tally.calls.cast_signed(), total_exec_time: Datum::Float8(tally.total_ms),
            min_exec_time: Datum::Float8(tally.min_ms), max_exec_time: Datum::Float8(tally.max_ms),
            mean_exec_time: Datum::Float8(tally.mean_ms()), stddev_exec_time: Datum::Float8(tally.deviation_ms()),
            rows: tally.rows.cast_signed(), wal_bytes: Datum::Numeric(Numeric::zero()),
        });
    }
}

pub fn pg_stat_statements_info(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let past = &(catalog.survey)().past;
    row!(rows, { dealloc: past.evictions.cast_signed(), stats_reset: Datum::Timestamptz(past.since_micros) });
}

pub fn statement_plans(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for statement in &(catalog.survey)().past.statements {
        let PastStatement { key, tally, plan, .. } = statement;
        if is_seen(catalog, statement) {
            row!(rows, {
                userid: key.user_id, dbid: key.database_id, queryid: key.fingerprint.cast_signed(),
                last_run: Datum::Timestamptz(tally.last_micros), plan: unless_empty(plan),
                retries: tally.retries.cast_signed(),
            });
        }
    }
}
