//! What operators take, in nanoseconds. The figures are rough: they have to rank plans, not to predict times.

use super::access::{Access, SCANNED_ROWS_MIN};
use super::profile::{TableFacts, width_bytes};
use crate::plan::*;
use datum::SqlType;
use std::collections::HashMap;

const SCANNED_ROW_NS: f64 = 200.0;
/// A row of a columnar copy, each of its columns that is read, and each byte of one whose values differ in length.
const COLUMNAR_ROW_NS: f64 = 2.0;
const COLUMN_NS: f64 = 3.0;
const COLUMN_BYTE_NS: f64 = 0.5;
/// The columns of a segment are read whole.
const SEGMENT_ROWS: f64 = 64_000.0;
const RETURNED_ROW_NS: f64 = 50.0;
/// For a cached block. In a table larger than the cache each key unpacks a block of 8 KiB, which takes 10 to 20 us.
const SEEK_NS: f64 = 4000.0;
const SOUGHT_ROW_NS: f64 = 400.0;
/// What a locking scan reads is also what it conflicts on.
const LOCKED_ROW_NS: f64 = 20_000.0;
/// A scan that locks a whole table keeps all other writers out. Look-ups may take so many round trips to avoid that.
const LOCKED_TABLE_ROUND_TRIPS: f64 = 64.0;
const BATCH_KEYS: f64 = 1000.0;
/// Look-ups that cannot be batched are sent one by one, so many at a time.
const UNBATCHED_KEYS: f64 = 16.0;
const PAGE_ROWS: f64 = 10_000.0;
const NEAR_ROUND_TRIP_NS: f64 = 200_000.0;
const FAR_BYTE_NS: f64 = 10.0;

pub(super) const BUILD_ROW_NS: f64 = 60.0;
pub(super) const PROBE_ROW_NS: f64 = 30.0;
const MERGE_ROW_NS: f64 = 100.0;
pub(super) const COMPARISON_NS: f64 = 20.0;
pub(super) const ROW_NS: f64 = 20.0;
/// An outer, semi or anti join that builds its left side gives its rows late and out of order, which has to pay.
const LATE_OUTPUT_NS: f64 = 200_000.0;
/// One run of a subplan, beside what it reads.
pub const SUBPLAN_NS: f64 = 100_000.0;

/// A table of more bytes goes to disk: half of a query's memory.
const HELD_BYTES_MAX: f64 = (128 << 20) as f64;
const HELD_ROW_BYTES: f64 = 32.0;
const SPILLED_ROW_NS: f64 = 300.0;

/// Added for a method that the session has switched off. The method is still used where there is no other.
pub const DISABLED_NS: f64 = 1e15;

/// One input of a join.
#[derive(Clone, Copy, Default)]
pub struct Input {
    pub rows: f64,
    pub cost: Cost,
    /// If it is a scan: what it saves for each row that the keys of the other side keep in the cell.
    pub filtered_row_ns: Option<f64>,
}

fn time(startup_ns: f64, total_ns: f64) -> Cost {
    Cost { startup_ns, total_ns, width_bytes: 0.0 }
}

fn round_trip_ns(access: &Access) -> f64 {
    access.far_ns.unwrap_or(NEAR_ROUND_TRIP_NS)
}

fn returned_row_ns(access: &Access, width_bytes: f64) -> f64 {
    let crossing_ns = access.far_ns.map_or(0.0, |_| width_bytes * FAR_BYTE_NS);
    RETURNED_ROW_NS + crossing_ns + round_trip_ns(access) / PAGE_ROWS
}

/// What an entry costs after it has been read.
fn entry_ns(access: &Access) -> f64 {
    let index_join = SEEK_NS + SOUGHT_ROW_NS + round_trip_ns(access) / BATCH_KEYS;
    // A union needs no look-up for a row of the primary index, but the router receives the row and remembers its key.
    let fetch = access.primary_share * SOUGHT_ROW_NS + (1.0 - access.primary_share) * index_join;
    f64::from(access.index_join) * fetch + f64::from(access.is_locking) * LOCKED_ROW_NS
}

/// What a row of a columnar copy costs, if these of its columns are read: their types, and their average sizes if known.
pub fn column_row_ns(columns: impl Iterator<Item = (SqlType, Option<f64>)>) -> f64 {
    let of_column = |(ty, known): (SqlType, Option<f64>)| {
        let varying_bytes = if ty.id.width() > 0 { 0.0 } else { known.unwrap_or_else(|| width_bytes(ty)) };
        COLUMN_NS + varying_bytes * COLUMN_BYTE_NS
    };
    COLUMNAR_ROW_NS + columns.map(of_column).sum::<f64>()
}

/// For each span the copy asks the leaseholder for the newest changes, and reads half a segment in vain at either end.
fn columnar_scan(access: &Access, row_ns: f64, rows: f64, width_bytes: f64) -> Cost {
    let wasted_rows = if access.is_whole { 0.0 } else { SEGMENT_ROWS };
    let read = access.seeks * (NEAR_ROUND_TRIP_NS + wasted_rows * row_ns) + access.rows * row_ns;
    let first = NEAR_ROUND_TRIP_NS + (access.rows + wasted_rows).min(SEGMENT_ROWS) * row_ns;

    let round_trip = round_trip_ns(access);
    let total_ns = round_trip + read + rows * returned_row_ns(access, width_bytes);
    Cost { startup_ns: (round_trip + first).min(total_ns), total_ns, width_bytes }
}

pub fn scan(access: &Access, rows: f64, width_bytes: f64) -> Cost {
    if let Some(row_ns) = access.column_row_ns {
        return columnar_scan(access, row_ns, rows, width_bytes);
    }

    let round_trip = round_trip_ns(access);
    let read = access.seeks * SEEK_NS + access.rows * (SCANNED_ROW_NS + entry_ns(access));
    let returned = rows * returned_row_ns(access, width_bytes);
    let blocked = f64::from(access.is_locking && access.is_whole) * LOCKED_TABLE_ROUND_TRIPS * round_trip;
    Cost { startup_ns: round_trip, total_ns: round_trip + read + returned + blocked, width_bytes }
}

/// `access` is that for one row of `left`, and `width_bytes` that of a row found.
pub fn lookup(left: &Input, access: &Access, rows: f64, width_bytes: f64) -> Cost {
    let (keys, round_trip) = (left.rows * access.seeks, round_trip_ns(access));
    let entries = (left.rows * access.rows).max(rows);
    let batches = (keys
        / if access.locks_singly || access.is_unbatched { UNBATCHED_KEYS } else { BATCH_KEYS })
    .max(1.0);
    let own = batches * round_trip
        + f64::from(access.is_unbatched) * left.rows * SUBPLAN_NS
        + keys * SEEK_NS
        + entries * (SOUGHT_ROW_NS + entry_ns(access))
        + rows * returned_row_ns(access, width_bytes);
    time(left.cost.startup_ns + round_trip, left.cost.total_ns + own)
}

pub fn hash(kind: JoinKind, build_left: bool, (left, right): (&Input, &Input), rows: f64) -> Cost {
    let (build, probe) = if build_left { (left, right) } else { (right, left) };
    let needs_every_probe =
        kind == JoinKind::Full || !build_left && matches!(kind, JoinKind::Left | JoinKind::Anti);
    let (probes, saved) = match probe.filtered_row_ns.filter(|_| !needs_every_probe) {
        Some(row_ns) => {
            let passing = probe.rows.min(rows.max(build.rows));
            (passing, (probe.rows - passing) * row_ns)
        }
        None => (probe.rows, 0.0),
    };

    let spills = build.rows * (build.cost.width_bytes + HELD_ROW_BYTES) > HELD_BYTES_MAX;
    let spill = f64::from(spills) * (build.rows + probes) * SPILLED_ROW_NS;
    let late = f64::from(build_left && kind != JoinKind::Inner) * LATE_OUTPUT_NS;
    let built = build.cost.total_ns + build.rows * BUILD_ROW_NS + spill + late;
    time(
        built + probe.cost.startup_ns,
        built + probe.cost.total_ns - saved + probes * PROBE_ROW_NS + rows * ROW_NS,
    )
}

pub fn merge(left: &Input, right: &Input, rows: f64) -> Cost {
    let own = (left.rows + right.rows) * MERGE_ROW_NS + rows * ROW_NS;
    time(left.cost.startup_ns + right.cost.startup_ns, left.cost.total_ns + right.cost.total_ns + own)
}

pub fn nested(left: &Input, right: &Input, rows: f64) -> Cost {
    let own = left.rows * right.rows * COMPARISON_NS + rows * ROW_NS;
    time(left.cost.total_ns + right.cost.startup_ns, left.cost.total_ns + right.cost.total_ns + own)
}

/// Testing a condition on rows that are held in memory.
pub fn sifted_ns(rows: f64) -> f64 {
    rows * (COMPARISON_NS + ROW_NS)
}

pub fn interval(left: &Input, right: &Input, rows: f64) -> Cost {
    let held = sorted(right).cost.total_ns + right.rows * BUILD_ROW_NS;
    let own = left.rows * right.rows.max(2.0).log2() * COMPARISON_NS + rows * ROW_NS;
    time(held + left.cost.startup_ns, held + left.cost.total_ns + own)
}

pub fn sorted(input: &Input) -> Input {
    let spills = input.rows * input.cost.width_bytes > HELD_BYTES_MAX;
    blocking(input, input.rows.max(2.0).log2() * COMPARISON_NS + f64::from(spills) * SPILLED_ROW_NS)
}

pub fn grouped(input: &Input, groups: f64) -> Input {
    Input { rows: groups, ..blocking(input, BUILD_ROW_NS) }
}

fn blocking(input: &Input, row_ns: f64) -> Input {
    let total_ns = input.cost.total_ns + input.rows * row_ns;
    Input {
        rows: input.rows,
        cost: Cost { startup_ns: total_ns, total_ns, ..input.cost },
        filtered_row_ns: None,
    }
}

/// Whether a subplan that reads by an index for each of `rows` takes less than grouping a whole table.
pub fn subplans_are_cheaper(rows: f64, table_rows: f64) -> bool {
    rows * (SUBPLAN_NS + NEAR_ROUND_TRIP_NS)
        < table_rows.max(SCANNED_ROWS_MIN) * (SCANNED_ROW_NS + BUILD_ROW_NS)
}

/// The tables of a statement, by `key_of`.
pub type Tables = HashMap<(u32, bool), TableFacts>;

/// A parent with its children is estimated apart from its own rows.
pub fn key_of(table: &crate::view::TableRef) -> (u32, bool) {
    (table.id, crate::partitions::spans_children(&table.descriptor))
}

fn width(columns: &[Column], tables: &Tables) -> f64 {
    let known = |(table, column)| tables.get(&(table, false))?.width_bytes(column);
    columns
        .iter()
        .map(|column| column.source.and_then(known).unwrap_or_else(|| width_bytes(column.ty)))
        .fold(0.0, |sum, width| sum + width)
}

pub fn access(rel: &Rel, tables: &Tables) -> Option<Access> {
    let RelKind::Scan(scan) = &rel.kind else { return None };
    Some(Access::of(scan, tables.get(&key_of(&scan.table))?))
}

/// The access of a lookup join for one left row, if its right side is a single scan.
pub fn lookup_access(join: &Join, tables: &Tables) -> Option<Access> {
    let all = access(&join.right, tables)?;
    Some(if join.residual.is_none() { all.in_join(join.kind) } else { all })
}

/// An operator that has its cost, as the input of a join.
pub fn input(rel: &Rel, tables: &Tables) -> Input {
    let unlocked = access(rel, tables).filter(|access| !access.is_locking);
    let filtered_row_ns = unlocked.map(|access| returned_row_ns(&access, rel.cost.width_bytes));
    Input { rows: rel.rows, cost: rel.cost, filtered_row_ns }
}

/// Gives each operator of a tree its cost. Rows have been estimated and indexes chosen.
pub fn annotate(rel: &mut Rel, tables: &Tables) {
    rel.inputs_mut().into_iter().for_each(|input| annotate(input, tables));
    let first =
        rel.inputs().first().map(|first| Input { rows: first.rows, cost: first.cost, filtered_row_ns: None });
    let first = first.unwrap_or(Input { rows: 1.0, cost: Cost::default(), filtered_row_ns: None });
    if rel.rows == 0.0 {
        rel.rows = first.rows;
    }

    let (rows, width_bytes) = (rel.rows, width(&rel.columns, tables));
    let Cost { startup_ns, total_ns, .. } = first.cost;
    let cost = match &rel.kind {
        RelKind::Scan(own) => {
            let all = access(rel, tables).unwrap_or_default();
            let limit = own.limit.as_ref().and_then(|limit| limit.as_const()?.as_i64());
            let read = limit
                .filter(|_| own.filter.is_none())
                .map_or(all.rows, |limit| all.rows.min(limit.max(0) as f64));
            scan(&Access { rows: read, ..all }, rows.min(read), width_bytes)
        }
        RelKind::Join(join) => of_join(join, rows, tables),
        RelKind::Apply(apply) => {
            time(startup_ns, total_ns + first.rows * (SUBPLAN_NS + apply.subplan.cost.total_ns))
        }
        _ if rel.works_on_sorted_input() => time(startup_ns, total_ns + first.rows * (BUILD_ROW_NS + ROW_NS)),
        RelKind::Aggregate(_) | RelKind::Distinct { .. } => grouped(&first, rows).cost,
        RelKind::Sort { fetch: Some(_), .. } => blocking(&first, COMPARISON_NS).cost,
        RelKind::Sort { .. } | RelKind::Window(_) => sorted(&first).cost,
        RelKind::Limit { .. } => {
            time(startup_ns, startup_ns + (total_ns - startup_ns) * (rows / first.rows).min(1.0))
        }
        _ => {
            let inputs: f64 = rel.inputs().iter().map(|input| input.cost.total_ns).sum();
            time(startup_ns, inputs + rows.max(first.rows) * ROW_NS)
        }
    };
    rel.cost = Cost { width_bytes, ..cost };
}

fn of_join(join: &Join, rows: f64, tables: &Tables) -> Cost {
    let (left, right) = (input(&join.left, tables), input(&join.right, tables));
    match join.strategy {
        JoinStrategy::Hash { build_left } => hash(join.kind, build_left, (&left, &right), rows),
        JoinStrategy::Merge => merge(&left, &right, rows),
        JoinStrategy::Nested => nested(&left, &right, rows),
        JoinStrategy::Interval => interval(&left, &right, rows),
        JoinStrategy::Lookup => {
            lookup(&left, &lookup_access(join, tables).unwrap_or_default(), rows, right.cost.width_bytes)
        }
    }
}
