//! The tables of meridian_catalog about time: the clocks of all processes, the round trips between regions, the lag of replicas.

use super::cluster::{CellAnswer, RangeRow, micros};
use super::definition::{Rows, row};
use datum::Datum;
use kv::report::{ClockReport, ReplicaPosition};
use kv::{StoreId, Timestamp};
use std::collections::{BTreeMap, HashMap};
use tables::activity::RouterReport;

const SILENT: &str = "it did not answer, or its release does not tell";

pub fn time(wall_ns: u64) -> Datum {
    Datum::Timestamptz(micros(Timestamp::new(wall_ns, 0)))
}

/// To the microsecond.
fn milliseconds(ns: u64) -> Datum {
    Datum::Float8((ns / 1_000) as f64 / 1e3)
}

pub(super) fn clocks(rows: &mut Rows<'_>, cells: &[CellAnswer], routers: &[RouterReport]) {
    let mut add = |kind: &str, id: u64, region: &str, clock: Option<&ClockReport>| {
        let trouble = clock.map_or(SILENT, |c| c.trouble.as_str());
        row!(rows, {
            kind: kind, id: id.cast_signed(), region: region,
            earliest: clock.map(|c| time(c.wall_ns.saturating_sub(c.error_ns))),
            latest: clock.map(|c| time(c.wall_ns.saturating_add(c.error_ns))),
            error_ms: clock.map(|c| milliseconds(c.error_ns)), source: clock.map(|c| c.source.as_str()),
            trouble: (!trouble.is_empty()).then_some(trouble),
        });
    };
    for (cell, report) in cells {
        add("cell", cell.store_id, &cell.region, report.as_ref().map(|report| &report.clock));
    }
    for router in routers {
        add("router", router.router_id, &router.region, Some(&router.clock));
    }
}

/// The shortest that any router of a region has measured.
pub(super) fn round_trips(rows: &mut Rows<'_>, routers: &[RouterReport]) {
    let mut shortest_us: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    for router in routers {
        for (to, us) in &router.round_trips_us {
            let known = shortest_us.entry((router.region.as_str(), to.as_str())).or_insert(*us);
            *known = (*known).min(*us);
        }
    }
    for ((from, to), us) in shortest_us {
        row!(rows, { from_region: from, to_region: to, round_trip_ms: milliseconds(us.saturating_mul(1_000)) });
    }
}

/// A replica whose cell has not answered has a row without figures.
pub(super) fn replica_lag(rows: &mut Rows<'_>, ranges: &[RangeRow], cells: &[CellAnswer]) {
    // With the time of the cell's answer.
    let mut positions: HashMap<(u64, String), (ReplicaPosition, u64)> = HashMap::new();
    for (cell, report) in cells {
        let (Some(report), store) = (report, StoreId(cell.store_id).to_string()) else { continue };
        positions.extend(
            report.positions.iter().map(|at| ((at.range_id, store.clone()), (*at, report.clock.wall_ns))),
        );
    }

    for range in ranges {
        let of = |replica: &String| positions.get(&(range.range_id, replica.clone())).copied();
        let furthest =
            range.replicas.iter().filter_map(of).map(|(at, _)| at.applied_index).max().unwrap_or(0);
        for (replica, region) in range.replicas.iter().zip(&range.replica_regions) {
            let found = of(replica);
            let (at, closed) = (found.map(|(at, _)| at), found.filter(|(at, _)| !at.closed.is_zero()));
            row!(rows, {
                range_id: range.range_id.cast_signed(), domicile: &range.domicile, replica: replica, region: region,
                is_leaseholder: at.map(|at| at.is_leaseholder), is_asleep: at.map(|at| at.is_asleep),
                applied_index: at.map(|at| at.applied_index.cast_signed()),
                entries_behind: at.map(|at| (furthest - at.applied_index).cast_signed()),
                readable_until: closed.map(|(at, _)| time(at.closed.wall_ns)),
                lag_ms: closed.map(|(at, now_ns)| milliseconds(now_ns.saturating_sub(at.closed.wall_ns))),
            });
        }
    }
}
