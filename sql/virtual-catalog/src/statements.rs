//! pg_stat_statements and the other views of past statements, summed over all routers.

use super::definition::{Rows, row};
use catalog::rights::Need;
use datum::{Datum, Numeric};
use tables::SessionCatalog;
use tables::activity::past::{ALL_TIME, PastStatement};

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

pub fn statement_latencies(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let survey = (catalog.survey)();
    for PastStatement { key, periods, .. } in
        survey.past.statements.iter().filter(|own| is_seen(catalog, own))
    {
        for (minutes, period) in periods {
            let quantile = |share| Datum::Float8(period.quantile_ms(share));
            row!(rows, {
                userid: key.user_id, dbid: key.database_id, queryid: key.fingerprint.cast_signed(),
                minutes: (*minutes != ALL_TIME).then_some(minutes.cast_signed()), calls: period.calls().cast_signed(),
                rows: period.rows.cast_signed(), retries: period.retries.cast_signed(),
                total_ms: Datum::Float8(period.total_ms), p50_ms: quantile(0.5), p95_ms: quantile(0.95),
                p99_ms: quantile(0.99), max_ms: Datum::Float8(period.max_ms),
            });
        }
    }
}

/// The secondary indexes of the session's database.
pub fn index_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let survey = (catalog.survey)();
    let usage = &survey.past.indexes;
    let since = usage.since_micros.filter(|_| survey.silent.is_empty());

    for (id, table) in catalog.snapshot.tables(catalog.database_id) {
        let schema = catalog.snapshot.schema_name(table.schema_id).unwrap_or_default();
        for index in table.all_indexes().filter(|index| index.is_public() && index.id != table.primary.id) {
            let counted = usage.by_oid.get(&index.oid);
            row!(rows, {
                schema_name: &schema, table_name: &table.name, table_id: id, index_name: &index.name, index_id: index.oid,
                scans: counted.map_or(0, |counted| counted.scans.cast_signed()),
                last_scan: counted.map(|counted| Datum::Timestamptz(counted.last_micros)),
                counted_since: since.map(Datum::Timestamptz),
            });
        }
    }
}
