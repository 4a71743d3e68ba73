//! Whether the cells can take a job's bulk writes: their disks have room, and their replicas and compactions keep up.
//!
//! It goes by addressing rows and by surveys, which name no key, so it works from any region. A cell that does not answer has no say.

use futures::future::join_all;
use kv::report::CellReport;
use kv::{CellDescriptor, DomicileId, RangeDescriptor, Span, key};
use kv_client::time::{Wanted, survey};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, timeout};
use txn::{Db, ScanOptions};

/// What a copy leaves of a disk, besides the cell's reserve. It is room for the blocks that are under way.
const ROOM_BYTES_MIN: u64 = 32 << 20;
/// A replica lags if it lacks what another had applied so long ago.
pub const LAG_MAX: Duration = Duration::from_secs(1);
/// A replica that has applied nothing for so long is ignored until it does. It is cut off or broken, and waiting would not help it.
const STALLED_AFTER: Duration = Duration::from_secs(5);
const READ_WAIT: Duration = Duration::from_secs(2);

/// Why a job should not write now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Lag { store_id: u64 },
    Room { store_id: u64 },
    Compaction { store_id: u64 },
}

/// Completes "waits for".
impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Lag { store_id } => write!(f, "replicas on cell {store_id}, which lag"),
            Obstacle::Room { store_id } => write!(f, "room on the disk of cell {store_id}"),
            Obstacle::Compaction { store_id } => write!(f, "a compaction on cell {store_id}"),
        }
    }
}

/// The highest applied index of each range, by its id.
type Marks = BTreeMap<u64, u64>;

/// The reports of the cells that keep rows of some ranges, cut down to those ranges.
struct Holders(Vec<(u64, CellReport)>);

impl Holders {
    async fn of(db: &Db, spans: &[Span]) -> Holders {
        let domiciles: BTreeSet<DomicileId> =
            spans.iter().filter_map(|span| key::domicile_of(&span.start).ok()).collect();
        let reads: Vec<_> = domiciles.into_iter().map(|domicile| ranges_of(db, domicile)).collect();
        let (ranges, cells) =
            tokio::join!(join_all(reads), survey(&**db.sender(), Wanted::ClockAndPositions));

        let mut ranges: Vec<RangeDescriptor> = ranges.into_iter().flatten().collect();
        ranges.retain(|range| {
            let own = range.known_span();
            spans.iter().any(|span| span.overlaps(&own))
        });
        Holders::among(&ranges, cells)
    }

    fn among(ranges: &[RangeDescriptor], cells: Vec<(CellDescriptor, Option<CellReport>)>) -> Holders {
        // A cell may still have a replica that its range has given up.
        let members: BTreeSet<(u64, u64)> = ranges
            .iter()
            .flat_map(|range| range.replicas.iter().map(|replica| (replica.store_id, range.range_id)))
            .collect();

        let holder = |(cell, report): (CellDescriptor, Option<CellReport>)| {
            let mut report = report.filter(|_| !cell.is_witness)?;
            report.positions.retain(|own| members.contains(&(cell.store_id, own.range_id)));
            (!report.positions.is_empty()).then_some((cell.store_id, report))
        };
        Holders(cells.into_iter().filter_map(holder).collect())
    }

    fn marks(&self) -> Marks {
        let mut marks = Marks::new();
        for own in self.0.iter().flat_map(|(_, report)| &report.positions) {
            let mark = marks.entry(own.range_id).or_default();
            *mark = own.applied_index.max(*mark);
        }
        marks
    }

    fn full_disk(&self) -> Option<Obstacle> {
        let is_full = |report: &CellReport| report.room_bytes.is_some_and(|room| room < ROOM_BYTES_MIN);
        let (store_id, _) = self.0.iter().find(|(_, report)| is_full(report))?;
        Some(Obstacle::Room { store_id: *store_id })
    }

    fn overdue_compaction(&self) -> Option<Obstacle> {
        let (store_id, _) = self.0.iter().find(|(_, report)| report.is_compaction_behind)?;
        Some(Obstacle::Compaction { store_id: *store_id })
    }

    /// A copy begins beside the original, so each cell needs as much again as it holds. A range that also has other rows counts whole.
    fn check_room(&self) -> SqlResult<()> {
        let Some(shortage) = self.shortage() else { return Ok(()) };
        Err(SqlError::new(SqlState::DISK_FULL, format!("resharding {shortage}"))
            .with_hint("Both shapes are stored until it is complete. Enlarge the disks, or add cells."))
    }

    fn shortage(&self) -> Option<String> {
        self.0.iter().find_map(|(store_id, report)| {
            let needed = ROOM_BYTES_MIN + report.positions.iter().map(|own| own.bytes).sum::<u64>();
            let room = report.room_bytes.filter(|room| *room < needed)?;
            let (needed, room) = (needed.div_ceil(1 << 20), room >> 20);
            Some(format!(
                "needs up to {needed} MiB on cell {store_id}, whose disk has {room} MiB above its reserve"
            ))
        })
    }
}

/// Empty if the domicile does not answer. In another region's restricted domicile they are outlines.
async fn ranges_of(db: &Db, domicile: DomicileId) -> Vec<RangeDescriptor> {
    let rows = key::index_span(domicile, key::TABLE_META, 1);
    let Ok(Ok(page)) = timeout(READ_WAIT, db.scan(rows, ScanOptions::default())).await else {
        return Vec::new();
    };
    page.rows.into_iter().filter_map(|row| RangeDescriptor::decode(row.value).ok()).collect()
}

/// # Errors
/// 53100: a disk has no room for a second copy of these keys.
pub async fn check_room(db: &Db, spans: &[Span]) -> SqlResult<()> {
    Box::pin(Holders::of(db, spans)).await.check_room()
}

/// Finds a disk that has no room for a second copy of these keys. The text continues a sentence about the work.
pub async fn find_shortage(db: &Db, spans: &[Span]) -> Option<String> {
    Box::pin(Holders::of(db, spans)).await.shortage()
}

/// The obstacles that a `Monitor` reports. Lag includes that of compactions.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Watched {
    Lag,
    LagAndRoom,
}

/// Finds obstacles by comparing each survey of the cells with earlier ones.
pub struct Monitor {
    watched: Watched,
    /// The marks of the last survey that found no lag.
    marks: Marks,
    /// By store and range: a replica's applied index, and when it first reported that index.
    applied: BTreeMap<(u64, u64), (u64, Instant)>,
}

impl Monitor {
    pub fn new(watched: Watched) -> Monitor {
        Monitor { watched, marks: Marks::new(), applied: BTreeMap::new() }
    }

    /// Returns the obstacle to writing to these keys, if any. The first survey finds no lag.
    pub async fn survey(&mut self, db: &Db, spans: &[Span]) -> Option<Obstacle> {
        let holders = Box::pin(Holders::of(db, spans)).await;
        self.obstacle(&holders, Instant::now())
    }

    fn obstacle(&mut self, holders: &Holders, now: Instant) -> Option<Obstacle> {
        let mut lag = None;
        for (store_id, report) in &holders.0 {
            for own in &report.positions {
                let (index, since) =
                    self.applied.entry((*store_id, own.range_id)).or_insert((own.applied_index, now));
                if *index != own.applied_index {
                    (*index, *since) = (own.applied_index, now);
                }

                let is_behind = self.marks.get(&own.range_id).is_some_and(|mark| own.applied_index < *mark);
                if is_behind && now < *since + STALLED_AFTER {
                    lag = lag.or(Some(Obstacle::Lag { store_id: *store_id }));
                }
            }
        }

        if lag.is_none() {
            self.marks = holders.marks();
        }
        let full_disk = holders.full_disk().filter(|_| self.watched == Watched::LagAndRoom);
        full_disk.or(lag).or_else(|| holders.overdue_compaction())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::ReplicaDescriptor;
    use kv::report::ReplicaPosition;

    const MIB: u64 = 1 << 20;

    /// Range 7 has 100 MiB on cells 1 and 2. Each cell is given by its applied index and its room, and also holds range 8.
    fn holders(cells: &[(u64, u64)]) -> Holders {
        let replicas = [1, 2].map(|store_id| ReplicaDescriptor { store_id, ..Default::default() }).into();
        let cell = |(store_id, &(applied_index, room)): (u64, &(u64, u64))| {
            let at = |range_id| ReplicaPosition {
                range_id,
                applied_index,
                bytes: 100 * MIB,
                ..Default::default()
            };
            let report =
                CellReport { positions: vec![at(7), at(8)], room_bytes: Some(room), ..Default::default() };
            (CellDescriptor { store_id, ..Default::default() }, Some(report))
        };
        let range = RangeDescriptor { range_id: 7, replicas, ..Default::default() };
        Holders::among(&[range], (1..).zip(cells).map(cell).collect())
    }

    #[test]
    fn a_replica_lags_until_it_has_what_the_foremost_had_before() {
        let (mut monitor, now) = (Monitor::new(Watched::LagAndRoom), Instant::now());
        assert_eq!(monitor.obstacle(&holders(&[(20, u64::MAX), (10, u64::MAX)]), now), None);

        let mut obstacle = |second| monitor.obstacle(&holders(&[(30, u64::MAX), second, (0, 0)]), now);
        assert_eq!(obstacle((19, u64::MAX)), Some(Obstacle::Lag { store_id: 2 }));
        assert_eq!(obstacle((20, u64::MAX)), None, "cell 3 is no member");
        assert_eq!(obstacle((19, MIB)), Some(Obstacle::Room { store_id: 2 }));
    }

    #[test]
    fn a_stalled_replica_is_ignored_until_it_applies_again() {
        let (mut monitor, start) = (Monitor::new(Watched::Lag), Instant::now());
        let mut lags = |second, after: Duration| {
            monitor.obstacle(&holders(&[(30, 0), (second, 0)]), start + after).is_some()
        };
        assert!(!lags(10, Duration::ZERO));
        assert!(lags(10, LAG_MAX));
        assert!(!lags(10, STALLED_AFTER));
        assert!(!lags(10, STALLED_AFTER * 2));
        assert!(lags(11, STALLED_AFTER * 3));
    }

    #[test]
    fn a_compaction_that_is_behind_is_an_obstacle_but_hides_no_full_disk() {
        let mut cells = holders(&[(1, 0), (1, u64::MAX)]);
        cells.0[1].1.is_compaction_behind = true;
        let obstacle = |watched| Monitor::new(watched).obstacle(&cells, Instant::now());
        assert_eq!(obstacle(Watched::Lag), Some(Obstacle::Compaction { store_id: 2 }));
        assert_eq!(obstacle(Watched::LagAndRoom), Some(Obstacle::Room { store_id: 1 }));
    }

    #[test]
    fn each_cell_needs_room_for_its_own_replicas() {
        assert!(holders(&[(1, 132 * MIB), (1, 132 * MIB), (1, 0)]).check_room().is_ok());
        let error = holders(&[(1, 132 * MIB), (1, 131 * MIB)]).check_room().unwrap_err();
        assert!(error.0.message.contains("132 MiB on cell 2, whose disk has 131 MiB"), "{error}");
    }
}
