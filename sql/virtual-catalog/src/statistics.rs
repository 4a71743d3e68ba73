//! What ANALYZE has found: `pg_stats`, `pg_stat_user_tables`, and the sizes in `pg_class`.
//!
//! A scan reads the statistics of the tables that it shows, and only if it fetches such a column.

use super::definition::{Definition, Rows, row, texts};
use super::selection::Selection;
use catalog::statistics::{Runs, Spread, TableCounts};
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId, text_format};
use planner::TableRef;
use planner::statistics::{ColumnStatistics, TableStatistics};
use std::collections::BTreeSet;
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
    let mut ids: BTreeSet<u32> = selected.tables(catalog).map(|(id, _)| id).collect();
    if shown == ShownStatistics::Values {
        let below: Vec<u32> = ids.iter().flat_map(|id| tree_of(catalog, *id)).map(|table| table.id).collect();
        ids.extend(below);
    }

    let ids = Vec::from_iter(ids);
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

/// The columns that the role may read in all rows. A parent has further rows, which combine it with the tables below it.
pub fn pg_stats(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) else { return };
    let shown = Shown(rows.statistics.clone());
    let eval = EvalContext { enums: catalog.snapshot.enums_of(catalog.database_id), ..Default::default() };
    let fitted = |id: u32, table: &Arc<TableDescriptor>| {
        shown.0.get(&id)?.fit(database, table).filter(|found| found.rows > 0.0)
    };

    for (id, table) in rows.selected.tables(catalog) {
        let with_statistics = |own: TableRef| Some((fitted(own.id, &own.descriptor)?, own.descriptor));
        let tree: Vec<_> = tree_of(catalog, id).into_iter().filter_map(with_statistics).collect();
        let own = fitted(id, table);

        let is_shown = |column: &&ColumnDescriptor| {
            !column.is_virtual
                && catalog.snapshot.shows_values(catalog.user_id, table, column.id)
                && !catalog.snapshot.history().is_some_and(|history| history.has_dropped(id, column.id))
        };
        for column in table.visible_columns().filter(is_shown) {
            let alone = own.as_ref().and_then(|own| Some((own.rows, own.columns.get(&column.id)?.clone())));
            for (inherited, found) in [(false, alone), (true, combined(column, &tree))] {
                let Some((count, known)) = found else { continue };
                let print = |value: &Datum| text_format::output(value, TypeId(column.type_oid), &eval);
                let (common, histogram) = (&known.common, &known.histogram);
                let fractions = common.iter().map(|(_, fraction)| Datum::Float4(*fraction as f32));
                row!(rows, {
                    schemaname: catalog.snapshot.schema_name(table.schema_id), tablename: &table.name, attname: &column.name,
                    inherited: inherited, null_frac: Datum::Float4(known.null_fraction as f32), avg_width: width(column, &known),
                    n_distinct: Datum::Float4(n_distinct(known.distinct, count) as f32),
                    most_common_vals: (!common.is_empty()).then(|| texts(common.iter().map(|(value, _)| print(value)))),
                    most_common_freqs: (!common.is_empty()).then(|| Datum::array(TypeId::FLOAT4, fractions.collect())),
                    histogram_bounds: (!histogram.is_empty()).then(|| texts(histogram.iter().map(print))),
                });
            }
        }
    }
}

/// A table with its partitions or children at all levels, or nothing if it has none.
fn tree_of(catalog: &SessionCatalog, id: u32) -> Vec<TableRef> {
    let Some(table) = catalog.snapshot.table(id) else { return Vec::new() };
    let mut tree = planner::partitions::descendants(&table, catalog);
    if !tree.is_empty() {
        tree.push(table);
    }
    tree
}

/// The number of rows in several tables, and the statistics of a column that they share by name.
fn combined(
    column: &ColumnDescriptor,
    tables: &[(Arc<TableStatistics>, Arc<TableDescriptor>)],
) -> Option<(f64, ColumnStatistics)> {
    let parts = tables.iter().filter_map(|(found, table)| {
        Some((found.rows, found.columns.get(&table.column_by_name(&column.name)?.id)?))
    });
    let parts: Vec<(f64, &ColumnStatistics)> = parts.collect();
    let rows = parts.iter().map(|(rows, _)| *rows).reduce(|a, b| a + b)?;

    let (mut all, mut bounds, mut scaling) = (ColumnStatistics::default(), Vec::new(), 0.0_f64);
    for (own_rows, known) in parts {
        let share = own_rows / rows;
        all.null_fraction += known.null_fraction * share;
        all.width_bytes += known.width_bytes * (1.0 - known.null_fraction) * share;
        all.common.extend(known.common.iter().map(|(value, fraction)| (value.clone(), fraction * share)));

        let others =
            1.0 - known.null_fraction - known.common.iter().map(|(_, fraction)| fraction).sum::<f64>();
        let weight = others.max(0.0) * share / known.histogram.len().max(1) as f64;
        bounds.extend(known.histogram.iter().map(|bound| (bound.clone(), weight)));

        // Tables are assumed to share their values if they have few, and otherwise to share none.
        all.distinct = all.distinct.max(known.distinct);
        if known.distinct > own_rows * SCALING_SHARE {
            scaling += known.distinct;
        }
    }

    let Spread { common, histogram } = Spread::of_weighted(TypeId(column.type_oid), all.common, bounds);
    let distinct = all.distinct.max(scaling).max(common.len() as f64);
    let width_bytes = all.width_bytes / (1.0 - all.null_fraction).max(f64::EPSILON);
    Some((
        rows,
        ColumnStatistics { null_fraction: all.null_fraction, distinct, width_bytes, common, histogram },
    ))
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
