//! `meridian_catalog.hot_ranges`: the ranges that cost their leaseholders most, and what helps against each.

use super::audience;
use super::cluster::HotRangeRow;
use super::definition::{Rows, row};
use datum::Datum;
use kv::key::{TABLE_FIRST_USER, TABLE_SEQUENCE};
use kv::load::Pattern;
use tables::SessionCatalog;

pub(super) fn hot_ranges(rows: &mut Rows<'_>, catalog: &SessionCatalog, ranges: Vec<HotRangeRow>) {
    let (snapshot, sees) = (&catalog.snapshot, audience::sees_domicile(catalog));
    let bigint = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    let integer = |number: u32| i32::try_from(number).unwrap_or(i32::MAX);

    for range in ranges.into_iter().filter(|range| sees(range.domicile_id)) {
        let load = range.load;
        let table = if load.table_id >= TABLE_FIRST_USER { snapshot.table(load.table_id) } else { None };
        let table = table.as_ref().map(|table| &table.descriptor);
        let database = table.and_then(|table| snapshot.database_by_id(table.database_id));
        let index = table.and_then(|table| table.index(load.index_id));
        let (pattern, remedy) = explain(load.pattern(), load.table_id);
        row!(rows, {
            range_id: bigint(load.range_id), domicile: range.domicile, database: database.map(|d| d.name.clone()),
            table_name: table.map(|t| t.name.clone()), index_name: index.map(|i| i.name.clone()),
            leaseholder: range.leaseholder, leaseholder_region: range.leaseholder_region,
            cell_cpu_percent: integer(range.cell_cpu_percent),
            cpu_ms_per_second: Datum::Float8(load.cost_us as f64 / 1e3),
            reads_per_second: bigint(load.reads), writes_per_second: bigint(load.writes),
            pattern: pattern.map(str::to_owned), remedy: remedy.map(str::to_owned),
            cell_queue_percent: integer(range.cell_queue_percent),
            replication_percent: integer(load.replication_percent), apply_percent: integer(load.apply_percent),
        });
    }
}

/// The name of a pattern, and its remedy.
fn explain(pattern: Pattern, table_id: u32) -> (Option<&'static str>, Option<&'static str>) {
    match pattern {
        Pattern::Unknown => (None, None),
        Pattern::Spread => (Some("spread"), None),
        Pattern::OneKey if table_id == TABLE_SEQUENCE => (
            Some("one key"),
            Some(
                "This is the counter of a sequence, or of a serial or identity column. Let it give out several numbers at \
                 once: ALTER SEQUENCE ... CACHE 32.",
            ),
        ),
        Pattern::OneKey => (
            Some("one key"),
            Some(
                "No split divides one key. Spread a counter over several rows, or read the row AS OF SYSTEM TIME \
                 follower_read_timestamp().",
            ),
        ),
        Pattern::OneEnd => (
            Some("one end"),
            Some("New keys all lie at one end of the index. Make the index USING HASH, or use random keys."),
        ),
        Pattern::Straddling => (
            Some("straddling"),
            Some(
                "Most transactions or scans would cross any split. Distribute the tables by a column that they share, or \
                 choose the places by SPLIT AT.",
            ),
        ),
    }
}
