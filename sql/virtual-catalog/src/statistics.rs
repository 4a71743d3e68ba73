//! What ANALYZE has found: `pg_stats`, `pg_stat_user_tables`, and the sizes in `pg_class`.
//!
//! A scan reads the statistics of the tables that it shows, and only if it fetches such a column.

use super::definition::{Definition, Rows, row, texts};
use super::selection::Selection;
use catalog::statistics::{Runs, TableCounts};
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId, text_format};
use planner::statistics::ColumnStatistics;
use std::sync::Arc;
use tables::activity::ShownStatistics;
use tables::statistics::Analyses;
use tables::{SessionCatalog, SqlResult};

/// PostgreSQL's, so that tools which multiply `relpages` by it get the size.
const PAGE_BYTES: u64 = 8_192;
/// PostgreSQL shows more distinct values than this share of the rows as a negative fraction.
const SCALING_SHARE: f64 = 0.1;
const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;
const COUNTED: [&str; 7] = [
    "reltuples",
    "relpages",
    "n_live_tup",
    "last_analyze",
    "last_autoanalyze",
    "analyze_count",
    "autoanalyze_count",
];

/// Reads the statistics of the selected tables, if one of the fetched `columns` shows any.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn read(
    catalog: &SessionCatalog,
    definition: &Definition,
    selected: &Selection,
    columns: &[usize],
) -> SqlResult<Analyses> {
    let table = &definition.table;
    let is_counted = |at: &usize| table.columns.get(*at).is_some_and(|(name, _)| COUNTED.contains(&&**name));
    let shown = match &*table.name {
        "pg_stats" => ShownStatistics::Values,
        _ if !table.keys.is_empty() && columns.iter().any(is_counted) => ShownStatistics::Counts,
        _ => return Ok(Analyses::new()),
    };

    let Some(session) = catalog.session() else { return Ok(Analyses::new()) };
    let ids: Vec<u32> = selected.tables(catalog).map(|(id, _)| id).collect();
    session.read_statistics(catalog.database_id, &ids, shown).await
}

/// Statistics that have been read for a statement.
pub struct Shown(pub Arc<Analyses>);

impl Shown {
    /// Those for its functions.
    pub fn of(catalog: &SessionCatalog) -> Shown {
        Shown(catalog.session().map(|session| session.shown_statistics()).unwrap_or_default())
    }

    pub fn counts(&self, id: u32, table: &TableDescriptor) -> Option<&TableCounts> {
        self.0.get(&id).map(|analysis| &analysis.counts).filter(|counts| counts.describe(table))
    }

    /// `reltuples` and `relpages`.
    pub fn size(&self, id: u32, table: &TableDescriptor) -> (Datum, i32) {
        let Some(counts) = self.counts(id, table) else { return (Datum::Float4(-1.0), 0) };
        (
            Datum::Float4(counts.rows() as f32),
            i32::try_from(counts.bytes.div_ceil(PAGE_BYTES)).unwrap_or(i32::MAX),
        )
    }
}

pub fn pg_stat_tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let (shown, never) = (Shown(rows.statistics.clone()), TableCounts::default());
    let last = |runs: Runs| {
        (runs.count > 0).then(|| Datum::Timestamptz((runs.last_ns / 1_000) as i64 - POSTGRES_EPOCH_MICROS))
    };

    for (id, table) in rows.selected.tables(catalog) {
        let counts = shown.counts(id, table).unwrap_or(&never);
        row!(rows, {
            relid: id, schemaname: catalog.snapshot.schema_name(table.schema_id), relname: &table.name,
            n_live_tup: counts.rows() as i64, last_analyze: last(counts.manual), last_autoanalyze: last(counts.automatic),
            analyze_count: counts.manual.count as i64, autoanalyze_count: counts.automatic.count as i64,
        });
    }
}

/// The columns that the role may read in all rows.
pub fn pg_stats(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) else { return };
    let shown = Shown(rows.statistics.clone());
    let eval = EvalContext { enums: catalog.snapshot.enums_of(catalog.database_id), ..Default::default() };

    for (id, table) in rows.selected.tables(catalog) {
        let found = shown.0.get(&id).and_then(|analysis| analysis.fit(database, table));
        let Some(found) = found.filter(|found| found.rows > 0.0) else { continue };

        for column in
            table.visible_columns().filter(|c| catalog.snapshot.shows_values(catalog.user_id, table, c.id))
        {
            let is_dropped =
                catalog.snapshot.history().is_some_and(|history| history.has_dropped(id, column.id));
            let Some(known) = found.columns.get(&column.id).filter(|_| !is_dropped) else { continue };
            let print = |value: &Datum| text_format::output(value, TypeId(column.type_oid), &eval);
            let (common, histogram) = (&known.common, &known.histogram);
            let fractions = common.iter().map(|(_, fraction)| Datum::Float4(*fraction as f32));
            row!(rows, {
                schemaname: catalog.snapshot.schema_name(table.schema_id), tablename: &table.name, attname: &column.name,
                inherited: false, null_frac: Datum::Float4(known.null_fraction as f32), avg_width: width(column, known),
                n_distinct: Datum::Float4(n_distinct(known.distinct, found.rows) as f32),
                most_common_vals: (!common.is_empty()).then(|| texts(common.iter().map(|(value, _)| print(value)))),
                most_common_freqs: (!common.is_empty()).then(|| Datum::array(TypeId::FLOAT4, fractions.collect())),
                histogram_bounds: (!histogram.is_empty()).then(|| texts(histogram.iter().map(print))),
            });
        }
    }
}

fn width(column: &ColumnDescriptor, known: &ColumnStatistics) -> i32 {
    match TypeId(column.type_oid).width() {
        fixed if fixed > 0 => fixed.into(),
        _ => known.width_bytes as i32,
    }
}

fn n_distinct(distinct: f64, rows: f64) -> f64 {
    if distinct > rows * SCALING_SHARE { -distinct / rows } else { distinct }
}
