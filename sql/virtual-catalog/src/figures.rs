//! The views of `meridian_catalog` about processes, their load and `table_traffic`, from what each cell and router reports of itself.

use super::cluster::{CellAnswer, RangeRow, micros};
use super::definition::{Rows, row};
use super::range_index::RangeIndex;
use datum::Datum;
use kv::figures::{BorderBytes, Figures, LoadSample, Topics};
use kv::{DomicileId, Timestamp, key};
use std::collections::{BTreeMap, BTreeSet};
use tables::SessionCatalog;
use tables::activity::{RouterReport, Survey};

const NONE: Topics = Topics { load: false, borders: false, day: false, process: false };
pub(super) const LOAD: Topics = Topics { load: true, ..NONE };
pub(super) const BORDERS: Topics = Topics { borders: true, ..NONE };
pub(super) const DAY: Topics = Topics { day: true, ..NONE };
pub(super) const PROCESS: Topics = Topics { process: true, ..NONE };

fn of_cell((_, report): &CellAnswer) -> Option<&Figures> {
    report.as_ref()?.figures.as_deref()
}

struct Process<'a> {
    kind: &'static str,
    id: u64,
    region: &'a str,
    figures: Option<&'a Figures>,
}

fn all_processes<'a>(
    cells: &'a [CellAnswer],
    routers: &'a [RouterReport],
) -> impl Iterator<Item = Process<'a>> {
    let cell = |answer: &'a CellAnswer| Process {
        kind: "cell",
        id: answer.0.store_id,
        region: &answer.0.region,
        figures: of_cell(answer),
    };
    let router = |report: &'a RouterReport| Process {
        kind: "router",
        id: report.router_id,
        region: &report.region,
        figures: report.figures.as_ref(),
    };
    cells.iter().map(cell).chain(routers.iter().map(router))
}

fn time(epoch_s: u64) -> Datum {
    Datum::Timestamptz(micros(Timestamp::new(epoch_s.saturating_mul(1_000_000_000), 0)))
}

pub(super) fn load_history(rows: &mut Rows<'_>, cells: &[CellAnswer], routers: &[RouterReport]) {
    add_histories(rows, all_processes(cells, routers), |figures| &figures.samples);
}

pub(super) fn load_history_day(rows: &mut Rows<'_>, cells: &[CellAnswer], routers: &[RouterReport]) {
    add_histories(rows, all_processes(cells, routers), |figures| &figures.day_samples);
}

/// A cell that has not answered has one row without figures.
fn add_histories<'a>(
    rows: &mut Rows<'_>,
    processes: impl Iterator<Item = Process<'a>>,
    samples: fn(&Figures) -> &[LoadSample],
) {
    for Process { kind, id, region, figures } in processes {
        match figures {
            Some(figures) => add_samples(rows, kind, id, region, samples(figures)),
            None if kind == "cell" => row!(rows, { kind: kind, id: id.cast_signed(), region: region }),
            None => {}
        }
    }
}

fn add_samples(rows: &mut Rows<'_>, kind: &str, id: u64, region: &str, samples: &[LoadSample]) {
    let milliseconds = |us: u64| Datum::Float8(us as f64 / 1e3);
    for sample in samples {
        let LoadSample {
            at_s,
            cpu_permille,
            stalled_waits,
            sql,
            disk,
            memory_bytes,
            lock_wait_us_per_second,
        } = *sample;
        let seconds = sql.map_or(1.0, |sql| sql.span_ms.max(1) as f64 / 1e3);
        let rate = |count: u64| Datum::Float8(count as f64 / seconds);
        row!(rows, {
            kind: kind, id: id.cast_signed(), region: region,
            sampled: time(at_s),
            cpu_percent: Datum::Float8(f64::from(cpu_permille) / 10.0), stalled_waits: stalled_waits.cast_signed(),
            statements_per_second: sql.map(|sql| rate(sql.statements)), retries_per_second: sql.map(|sql| rate(sql.retries)),
            errors_per_second: sql.map(|sql| rate(sql.errors)), p50_ms: sql.and_then(|sql| sql.p50_us).map(milliseconds),
            p99_ms: sql.and_then(|sql| sql.p99_us).map(milliseconds), sessions: sql.map(|sql| sql.sessions.cast_signed()),
            disk_used_bytes: disk.map(|disk| disk.used_bytes.cast_signed()),
            disk_free_bytes: disk.and_then(|disk| disk.free_bytes).map(u64::cast_signed),
            memory_bytes: memory_bytes.map(u64::cast_signed),
            lock_wait_ms_per_second: lock_wait_us_per_second.map(milliseconds),
        });
    }
}

/// A process of a release before 0.10 answers without its state.
pub(super) fn processes(rows: &mut Rows<'_>, cells: &[CellAnswer], routers: &[RouterReport]) {
    for Process { kind, id, region, figures } in all_processes(cells, routers) {
        let state = figures.and_then(|figures| figures.process.as_ref());
        let newest = state.and_then(|state| state.newest);
        let disk = newest.and_then(|sample| sample.disk);
        row!(rows, {
            kind: kind, id: id.cast_signed(), region: region, responds: figures.is_some() || kind == "router",
            version: state.map(|state| &state.version), started: state.map(|state| time(state.started_s)),
            memory_bytes: state.and_then(|state| state.memory_bytes).map(u64::cast_signed),
            memory_limit_bytes: state.and_then(|state| state.memory_limit_bytes).map(u64::cast_signed),
            cpu_percent: newest.map(|sample| Datum::Float8(f64::from(sample.cpu_permille) / 10.0)),
            sessions: newest.and_then(|sample| sample.sql).map(|sql| sql.sessions.cast_signed()),
            disk_used_bytes: disk.map(|disk| disk.used_bytes.cast_signed()),
            disk_free_bytes: disk.and_then(|disk| disk.free_bytes).map(u64::cast_signed),
        });
    }
}

pub(super) fn session_routers(rows: &mut Rows<'_>, survey: &Survey) {
    let regions: BTreeMap<u64, &String> =
        survey.routers.iter().map(|router| (router.router_id, &router.region)).collect();
    for backend in survey.backends() {
        row!(rows, { pid: backend.pid, router_id: backend.router_id.cast_signed(), region: regions.get(&backend.router_id).copied() });
    }
}

/// The tables of the session's database. What a range or a domicile has sent counts for each table that lies in it.
pub(super) fn table_traffic(
    rows: &mut Rows<'_>,
    catalog: &SessionCatalog,
    ranges: &[RangeRow],
    cells: &[CellAnswer],
    routers: &[RouterReport],
) {
    let of_routers = routers.iter().filter_map(|router| router.figures.as_ref());
    let borders =
        sum(cells.iter().filter_map(of_cell).chain(of_routers).flat_map(|figures| &figures.borders));
    let (snapshot, index) = (&catalog.snapshot, RangeIndex::new(ranges));

    for (id, table) in snapshot.tables(catalog.database_id) {
        let (mut domicile_ids, mut holders) = (BTreeSet::new(), BTreeMap::<u64, &RangeRow>::new());
        for own in table.all_indexes() {
            let parts = own.partitions.iter().map(|part| part.domicile_id);
            for domicile in parts.chain([own.domicile_id]) {
                domicile_ids.insert(u64::from(domicile));
                let span = key::index_span(DomicileId(domicile), id, own.id);
                holders.extend(index.overlapping(&span).into_iter().map(|range| (range.range_id, range)));
            }
        }

        let schema = snapshot.schema_name(table.schema_id).unwrap_or_default();
        for (&(from, to), border) in &borders {
            // A range may be older than the table, and may have had copies elsewhere before.
            let lies_in =
                |range: &RangeRow, region: &str| range.replica_regions.iter().any(|own| own == region);
            let across = holders.values().filter(|range| lies_in(range, from) && lies_in(range, to));
            let classes: [(&str, u64); 3] = [
                ("statements", border.by_table.get(&u64::from(id)).copied().unwrap_or(0)),
                ("fragments", domicile_ids.iter().filter_map(|id| border.by_domicile.get(id)).sum()),
                ("replication", across.filter_map(|range| border.by_range.get(&range.range_id)).sum()),
            ];
            for (class, bytes) in classes.into_iter().filter(|(_, bytes)| *bytes > 0) {
                row!(rows, {
                    schema_name: &schema, table_name: &table.name, table_id: id, from_region: from, to_region: to,
                    class: class, bytes: bytes.cast_signed(),
                });
            }
        }
    }
}

/// By the regions from which and to which they went.
fn sum<'f>(borders: impl Iterator<Item = &'f BorderBytes>) -> BTreeMap<(&'f str, &'f str), BorderBytes> {
    let add = |sums: &mut BTreeMap<u64, u64>, counts: &BTreeMap<u64, u64>| {
        for (id, bytes) in counts {
            *sums.entry(*id).or_default() += bytes;
        }
    };

    let mut sums: BTreeMap<(&str, &str), BorderBytes> = BTreeMap::new();
    for border in borders {
        let sum = sums.entry((border.from_region.as_str(), border.to_region.as_str())).or_default();
        add(&mut sum.by_table, &border.by_table);
        add(&mut sum.by_domicile, &border.by_domicile);
        add(&mut sum.by_range, &border.by_range);
    }
    sums
}
