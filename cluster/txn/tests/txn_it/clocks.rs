//! A guarded clock among three cells whose clocks and delays a test sets. Time is virtual.

use async_trait::async_trait;
use kv::{BatchReply, BatchRequest, CellDescriptor, ClockTimestamp, KvError, RangeDescriptor, StoreId};
use kv_client::{CellTransport, Distributor};
use parking_lot::Mutex;
use runtime::{
    Clock, PhysicalClock, SeededEntropy,
    clock::{ClockFault, Role},
};
use std::sync::Arc;
use tokio::time::{Duration, Instant, sleep};
use txn::{Db, TxnErrorKind};

const HOUR_MS: i64 = 3_600_000;
const BOUND_NS: u64 = 250_000_000;

#[derive(Default)]
struct Errors {
    own_ms: i64,
    /// `None`: the cell is down.
    cells_ms: [Option<i64>; 3],
    answer_delay: Duration,
    /// The next reading of the wall clock comes so late.
    preemption_ms: i64,
}

struct World {
    began: Instant,
    errors: Mutex<Errors>,
}

impl World {
    fn start(own_ms: i64, cells_ms: [Option<i64>; 3]) -> (Arc<World>, Db) {
        let errors = Mutex::new(Errors { own_ms, cells_ms, ..Default::default() });
        let world = Arc::new(World { began: Instant::now(), errors });
        let (clock, entropy) = (Clock::guarded(world.clone(), BOUND_NS), Arc::new(SeededEntropy::new(1)));
        let sender = Distributor::new(world.clone(), clock.clone(), entropy.clone(), Default::default());
        (world, Db::new(sender, clock, entropy, Default::default()))
    }

    async fn sound() -> (Arc<World>, Db) {
        let (world, db) = World::start(0, [Some(0); 3]);
        assert_eq!(verdict(&db).await, Ok(()));
        (world, db)
    }

    fn time_ns(&self, error_ms: i64) -> u64 {
        (1_800_000_000_000_000_000 + self.steady_ns()).saturating_add_signed(error_ms * 1_000_000)
    }

    fn set_all(&self, error_ms: i64) {
        *self.errors.lock() =
            Errors { own_ms: error_ms, cells_ms: [Some(error_ms); 3], ..Default::default() };
    }
}

impl PhysicalClock for World {
    fn wall_ns(&self) -> u64 {
        let errors = &mut *self.errors.lock();
        self.time_ns(errors.own_ms + std::mem::take(&mut errors.preemption_ms))
    }

    fn steady_ns(&self) -> u64 {
        self.began.elapsed().as_nanos() as u64
    }
}

#[async_trait]
impl CellTransport for World {
    async fn send(&self, store: StoreId, _: BatchRequest) -> Result<BatchReply, KvError> {
        let error_ms = self.errors.lock().cells_ms[store.0 as usize - 1];
        let now = ClockTimestamp::new(self.time_ns(error_ms.ok_or(KvError::unavailable("down"))?), 0);
        let delay = self.errors.lock().answer_delay;
        sleep(delay).await;
        Ok(BatchReply { now, ..Default::default() })
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        (1..=3).map(|store_id| CellDescriptor { store_id, ..Default::default() }).collect()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        None
    }
}

/// What the clock says after some rounds.
async fn verdict(db: &Db) -> Result<(), ClockFault> {
    sleep(Duration::from_secs(10)).await;
    db.clock().check()
}

#[tokio::test(start_paused = true)]
async fn a_step_fences_the_node_at_once_and_leaves_no_trace() {
    for by_ms in [HOUR_MS, -HOUR_MS, 400, -400] {
        let (world, db) = World::sound().await;
        world.errors.lock().own_ms = by_ms;
        assert_eq!(db.clock().check(), Err(ClockFault::Stepped { by_ms }));
        assert!(matches!(verdict(&db).await, Err(ClockFault::OutOfBounds { .. })));
        assert_eq!(db.clock().now().wall_ns, world.time_ns(0));
        let refusal = db.get("key").await.unwrap_err().to_string();
        assert!(refusal.contains("more than the bound of 250 ms"), "{refusal}");

        world.errors.lock().own_ms = 0;
        assert_eq!(verdict(&db).await, Ok(()));
        assert_eq!(db.clock().now().wall_ns, world.time_ns(0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_started_at_a_wrong_time_forgets_it() {
    for error_ms in [HOUR_MS, -HOUR_MS] {
        let (world, db) = World::start(error_ms, [Some(0); 3]);
        let (start, true_start, txn) = (db.clock().moment(), world.time_ns(0), db.begin(Default::default()));
        assert!(matches!(verdict(&db).await, Err(ClockFault::OutOfBounds { .. })));

        world.errors.lock().own_ms = 0;
        assert_eq!(verdict(&db).await, Ok(()));
        assert_eq!(db.clock().now().wall_ns, world.time_ns(0));
        assert_eq!(db.clock().time_of(start).unwrap().wall_ns, true_start);
        assert_eq!(txn.get("key").await.unwrap_err().kind(), TxnErrorKind::Restart);
    }
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_drifts_away_is_fenced() {
    let (world, db) = World::sound().await;
    for (error_ms, serves) in [(100, true), (200, true), (300, false), (400, false), (0, true)] {
        world.errors.lock().own_ms = error_ms;
        assert_eq!(verdict(&db).await.is_ok(), serves, "at {error_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_step_of_all_clocks_is_followed_but_never_backwards() {
    let (world, db) = World::sound().await;
    world.set_all(HOUR_MS);
    assert_eq!(verdict(&db).await, Ok(()));
    let used = db.clock().now();
    assert_eq!(used.wall_ns, world.time_ns(HOUR_MS));

    world.set_all(HOUR_MS - 12_000);
    assert!(matches!(verdict(&db).await, Err(ClockFault::SetBack { .. })));
    assert_eq!(verdict(&db).await, Ok(()));
    assert!(db.clock().now() > used);
}

#[tokio::test(start_paused = true)]
async fn starvation_fences_nobody() {
    let (world, db) = World::sound().await;
    world.errors.lock().preemption_ms = 5_000;
    assert_eq!(db.clock().check(), Ok(()));

    for delay_ms in [600, 1_900, 60_000] {
        world.errors.lock().answer_delay = Duration::from_millis(delay_ms);
        assert_eq!(verdict(&db).await, Ok(()));
    }
}

#[tokio::test(start_paused = true)]
async fn one_wrong_cell_cannot_fence_a_right_node() {
    let (world, db) = World::sound().await;
    world.errors.lock().cells_ms = [None, Some(HOUR_MS), None];
    assert_eq!(verdict(&db).await, Ok(()));
    assert!(db.clock().is_wrong_at(StoreId(2)));

    world.set_all(0);
    assert_eq!(verdict(&db).await, Ok(()));
    assert!(!db.clock().is_wrong_at(StoreId(2)));
}

#[tokio::test(start_paused = true)]
async fn only_a_sole_voter_serves_without_having_heard_another_cell() {
    let (_world, db) = World::start(0, [Some(0), None, None]);
    db.clock().set_role(Role::Cell(StoreId(1)));
    assert_eq!(verdict(&db).await, Err(ClockFault::Unchecked));

    db.clock().set_role(Role::SoleVoter(StoreId(1)));
    assert_eq!(verdict(&db).await, Ok(()));
}
