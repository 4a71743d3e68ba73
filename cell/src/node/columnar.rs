//! The task that keeps a cell's columnar copies (`crate::columnar`) as the wishes of its ranges want them. It wakes no range.

use super::{Cell, Inner, RangeStatus, quiet};
use crate::{
    columnar::{ColumnarConfig, ColumnarLimits, Copies, Kept, Outlook},
    execute::RangeReplica,
    panics,
    replica::Replica,
    seam::StoreError,
};
use kv::{
    RangeId, Span, Timestamp,
    report::{CopyObstacle, CopyReport},
};
use parking_lot::Mutex;
use runtime::background::Class;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// Between two rounds, unless there is more to build.
const EVERY: Duration = Duration::from_secs(1);
/// Between two looks at the wishes of sleeping ranges. A range that gets a wish is awake.
const ALL_EVERY: Duration = Duration::from_secs(60);
/// A round builds for so long, and so many segments at most. Then the deltas have their turn.
const BUILD_TIME: Duration = Duration::from_secs(1);
const BUILT_MAX: usize = 64;
/// A copy that has failed is left alone for so long.
const FAILURE_PAUSE: Duration = Duration::from_secs(30);
/// Copies grow only while the disk has so many times its reserve left. They are given up at its alarm, which comes at less.
const ROOM_TIMES: u64 = 3;

/// The copies of a cell, and what keeps each from being built.
pub(super) struct Columnar {
    pub copies: Arc<Copies>,
    obstacles: Mutex<BTreeMap<RangeId, (CopyObstacle, Instant)>>,
    /// Held while the task loads, builds or removes files.
    upkeep: tokio::sync::Mutex<()>,
}

impl Columnar {
    pub fn new(config: ColumnarConfig) -> Columnar {
        Columnar {
            copies: Arc::new(Copies::new(config)),
            obstacles: Mutex::default(),
            upkeep: Default::default(),
        }
    }

    fn note(&self, range: RangeId, obstacle: Option<CopyObstacle>) {
        match obstacle {
            Some(obstacle) => self.obstacles.lock().insert(range, (obstacle, Instant::now())),
            None => self.obstacles.lock().remove(&range),
        };
    }

    fn is_paused(&self, range: RangeId) -> bool {
        matches!(self.obstacles.lock().get(&range), Some((CopyObstacle::Failure, at)) if at.elapsed() < FAILURE_PAUSE)
    }
}

impl Cell {
    /// Takes the place of `ColumnarConfig::limits`.
    pub fn set_columnar_limits(&self, limits: ColumnarLimits) {
        if let Some(columnar) = &self.inner.columnar {
            columnar.copies.set_limits(limits);
        }
    }
}

/// What the task remembers between two rounds.
#[derive(Default)]
struct Keeper {
    /// The ranges that wish for copies, here or elsewhere, and since when this process knows.
    wishing: BTreeMap<RangeId, Timestamp>,
    looked_at_all: Option<Instant>,
    /// The range that has last had its turn to build.
    last_built: RangeId,
}

pub(super) async fn run(cell: Weak<Inner>) {
    let Some(inner) = cell.upgrade() else { return };
    if let Some(columnar) = &inner.columnar {
        let (_upkeep, copies) = (columnar.upkeep.lock().await, columnar.copies.clone());
        inner.config.blocking.run(move || copies.load()).await;
    }
    drop(inner);

    let mut keeper = Keeper::default();
    loop {
        let Some(inner) = cell.upgrade() else { return };
        let Some(columnar) = &inner.columnar else { return };
        let has_more = keeper.round(&inner, columnar).await;
        drop(inner);

        match has_more {
            true => tokio::task::yield_now().await,
            false => quiet::pause(&cell, EVERY).await,
        }
    }
}

impl Keeper {
    /// Says whether more is to be built at once.
    async fn round(&mut self, cell: &Inner, columnar: &Columnar) -> bool {
        let _upkeep = columnar.upkeep.lock().await;
        let kept = self.look_at_wishes(cell);
        columnar.obstacles.lock().retain(|range, _| kept.contains_key(range));
        if kept.is_empty() && columnar.copies.is_empty() {
            return false;
        }

        let (copies, outlook) = (columnar.copies.clone(), cell.outlook(&columnar.copies));
        let ranges: Vec<(RangeId, Arc<Kept>)> = kept.iter().map(|(id, range)| (*id, range.clone())).collect();
        let paused: BTreeSet<RangeId> = kept.keys().copied().filter(|id| columnar.is_paused(*id)).collect();
        let advance = move || {
            let damaged =
                copies.keep_only(&ranges.iter().map(|(_, range)| range.clone()).collect::<Vec<_>>());
            let tried = ranges.iter().filter(|(id, _)| !paused.contains(id));
            let failed = tried.filter(|(_, range)| contained(|| copies.advance(range, outlook)).is_err());
            (damaged, failed.map(|(id, _)| *id).collect::<Vec<RangeId>>())
        };
        let (damaged, failed) = cell.config.blocking.run_in_background(Class::Background, advance).await;
        cell.shared.counters.columnar_segments_lost.fetch_add(damaged, Ordering::Relaxed);
        failed.into_iter().for_each(|range| columnar.note(range, Some(CopyObstacle::Failure)));

        self.build(cell, columnar, kept).await
    }

    /// Lets the ranges build one segment each in turn, and says whether some have more.
    async fn build(
        &mut self,
        cell: &Inner,
        columnar: &Columnar,
        mut open: BTreeMap<RangeId, Arc<Kept>>,
    ) -> bool {
        let (began, mut built) = (Instant::now(), 0);
        let outlook = cell.outlook(&columnar.copies);
        open.retain(|id, range| !columnar.is_paused(*id) && columnar.copies.has_due(range, outlook));

        while built < BUILT_MAX && began.elapsed() < BUILD_TIME {
            let next = open.iter().find(|(id, _)| **id > self.last_built).or(open.first_key_value());
            let Some((id, range)) = next.map(|(id, range)| (*id, range.clone())) else { return false };
            self.last_built = id;

            let (copies, outlook) = (columnar.copies.clone(), cell.outlook(&columnar.copies));
            let build = move || contained(|| copies.build_next(&range, outlook));
            let outcome = cell.config.blocking.run_in_background(Class::Background, build).await;
            columnar.note(id, outcome.err());
            if outcome == Ok(true) {
                built += 1;
                cell.shared.counters.columnar_segments_built.fetch_add(1, Ordering::Relaxed);
            } else {
                open.remove(&id);
            }
        }
        built > 0
    }

    /// The ranges of which this cell keeps a copy.
    fn look_at_wishes(&mut self, cell: &Inner) -> BTreeMap<RangeId, Arc<Kept>> {
        let looks_at_all = self.looked_at_all.is_none_or(|at| at.elapsed() >= ALL_EVERY);
        if looks_at_all {
            self.looked_at_all = Some(Instant::now());
        }
        for slot in if looks_at_all { cell.slots() } else { cell.awake_slots() } {
            if slot.replica.descriptor().columnar().is_some() {
                let range = slot.replica.range_id();
                self.wishing.entry(range).or_insert_with(|| cell.config.clock.now().to_timestamp());
            }
        }

        let mut kept = BTreeMap::new();
        self.wishing.retain(|id, wished_at| {
            let Some(replica) = cell.slot(*id).map(|slot| slot.replica) else { return false };
            let range = replica.descriptor();
            let Some(span) = range.columnar_span().filter(|_| !replica.is_witness()) else { return false };

            follow(&replica);
            if range.keeps_columns_on(cell.config.store_id) {
                let (repairs, applied) = (Kept::repairs_of(&range), replica.applied());
                let needed_to = applied.newest.unwrap_or(Timestamp::MAX).max(applied.collected_below);
                kept.insert(*id, Arc::new(Kept { replica, span, repairs, wished_at: *wished_at, needed_to }));
            }
            true
        });
        kept
    }
}

/// Every replica of a range with copies keeps a trail, for any may be asked what has changed. And it has timestamps closed until
/// they cover its newest version, for any may be the leader that has to close them.
fn follow(replica: &Replica) {
    replica.trail.keep();

    let applied = replica.applied();
    let closed = if replica.is_asleep() { replica.closed_up_to() } else { applied.closed };
    if applied.newest.is_none_or(|newest| closed < newest) {
        // The answer names another replica to a reader who could go there.
        drop(RangeReplica::note_changes_read(replica));
    }
}

/// Lets a panic fail only one copy. Its message may show a row, so it is not repeated.
fn contained<T>(work: impl FnOnce() -> Result<T, CopyObstacle>) -> Result<T, CopyObstacle> {
    panics::catch(work).unwrap_or(Err(CopyObstacle::Failure))
}

impl Inner {
    fn outlook(&self, copies: &Copies) -> Outlook {
        Outlook {
            now: self.config.clock.now().to_timestamp(),
            history_ns: u64::try_from(self.config.collect_after.as_nanos()).unwrap_or(u64::MAX),
            has_room: self.disk().free_bytes >= self.config.disk_reserve_bytes.saturating_mul(ROOM_TIMES),
            delta_bytes_max: copies.delta_bytes_max(),
            ignores_intents: self.shared.faults.get().is_some_and(|faults| faults.changes_past_intents()),
        }
    }

    /// Gives up all copies, and says whether there were any.
    pub(super) async fn drop_columnar_copies(&self) -> bool {
        let copies = self.columnar.as_ref().map(|columnar| columnar.copies.clone());
        let Some(copies) = copies.filter(|copies| !copies.is_empty()) else { return false };

        let (store, bytes) = (self.config.store_id, copies.disk_bytes());
        tracing::warn!(%store, bytes, "the disk is short of room, so its columnar copies are given up");
        self.config.blocking.run(move || copies.drop_all()).await;
        true
    }

    /// Removes the columnar files of these spans. The task builds them again from the present rows.
    pub(super) async fn purge_columnar_files(&self, spans: Vec<Span>) -> Result<(), StoreError> {
        let Some(columnar) = &self.columnar else { return Ok(()) };
        let (_upkeep, copies) = (columnar.upkeep.lock().await, columnar.copies.clone());
        let purged = self.config.blocking.run(move || copies.purge(&spans)).await;
        self.shared.note_activity();
        purged.map_err(|error| StoreError::Io(format!("cannot remove a columnar file: {error}")))
    }

    /// `None`: this cell keeps no copy of the range.
    pub(super) fn copy_report(&self, range: &RangeStatus) -> Option<CopyReport> {
        let columnar =
            self.columnar.as_ref().filter(|_| range.descriptor.keeps_columns_on(self.config.store_id))?;
        let obstacle = columnar.obstacles.lock().get(&range.descriptor.id()).map(|(obstacle, _)| *obstacle);
        let span = range.descriptor.columnar_span()?;
        Some(columnar.copies.report(&span, range.bytes, obstacle.unwrap_or(CopyObstacle::Nothing)))
    }
}
