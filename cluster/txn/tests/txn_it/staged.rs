//! Commits in one round, and reads whose proof waits for the commit.

use crate::{
    bytes,
    cells::{Cells, split},
    cut_off::{Trap, stored},
    faults::Faults,
    number,
    presence::begin,
    row,
};
use cell::seam::StateStore;
use kv::{
    Key, Request, Span, TxnStatus,
    command::Keyspace,
    request::{AdminTransferLease, ResolveIntent, WaitPolicy},
    staged::Step,
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};
use txn::{Db, Transaction, TxnError, TxnErrorKind};

/// Whether one cell has the leases of both ranges, and so sees all votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Leases {
    Together,
    Apart,
}

/// Two ranges, which meet at row 100. The clock is virtual.
struct World {
    cells: Cells,
    stores: Vec<Arc<dyn StateStore>>,
}

impl World {
    async fn start(leases: Leases) -> World {
        World::keeping_versions_for(leases, Duration::from_secs(4 * 3_600)).await
    }

    async fn keeping_versions_for(leases: Leases, collect_after: Duration) -> World {
        let stores = Mutex::new(Vec::new());
        let cells = Cells::start_configured(&[16], 0, |config| {
            config.collect_after = collect_after;
            stores.lock().push(config.state.clone());
        })
        .await;
        split(&cells.db(), row(16, 100)).await;

        if leases == Leases::Apart {
            // Store 3 has led from the start. A new leaseholder grants no locks for a second.
            let transfer = AdminTransferLease { key: row(16, 100), target_store: 1 };
            cells.db().send(vec![Request::AdminTransferLease(transfer)], 10_000).await.unwrap();
            sleep(Duration::from_millis(1_100)).await;
        }
        World { cells, stores: stores.into_inner() }
    }

    /// A process that knows both ranges.
    async fn db_over(&self, transport: Arc<dyn CellTransport>) -> Db {
        let db = self.cells.db_over(transport);
        begin(&db).get_many(&pair(0)).await.unwrap();
        sleep(Duration::from_millis(1)).await;
        db
    }

    async fn db(&self) -> Db {
        self.db_over(self.cells.transport()).await
    }

    /// A process whose requests from `step` on reach only keys below `from`.
    async fn db_that_stops(&self, step: Step, from: Key) -> Db {
        let faults = Faults::new(self.cells.transport(), 1, 0, 0);
        let passes =
            move |r: &Request| !matches!(r, Request::Conclude(c) if c.step() >= step && c.key >= from);
        *faults.filter.lock() = Some(Box::new(passes));
        self.db_over(faults).await
    }

    /// Intents, votes and refusals in all stores.
    fn leftovers(&self) -> usize {
        let span = kv::key::domicile_span(kv::DomicileId(16));
        let count =
            |store: &dyn StateStore, keyspace| store.range(keyspace, &span.start, &span.end, false).count();
        self.stores
            .iter()
            .map(|store| count(&**store, Keyspace::Locks) + count(&**store, Keyspace::Markers))
            .sum()
    }

    async fn values(&self, keys: &[Key]) -> Vec<i64> {
        stored(&self.cells, keys).await.into_iter().map(number).collect()
    }
}

fn pair(n: u64) -> [Key; 2] {
    [row(16, n), row(16, 100 + n)]
}

async fn add_one(txn: &Transaction, keys: &[Key]) {
    for key in keys {
        let read = txn.get_for_update(key.clone(), WaitPolicy::Block).await.unwrap();
        txn.put(key.clone(), bytes(number(read.value) + 1)).await.unwrap();
    }
}

async fn updater(db: &Db, keys: &[Key]) -> Transaction {
    let txn = begin(db);
    add_one(&txn, keys).await;
    txn
}

/// The lock is lost, as with its leaseholder.
async fn lose_lock(db: &Db, txn: &Transaction, key: &Key) {
    let (span, txn_id) = (Span::point(key.clone()), txn.id().0.to_vec().into());
    let unlock = ResolveIntent { span, txn_id, status: TxnStatus::Pending as i32, ..Default::default() };
    db.send(vec![Request::ResolveIntent(unlock)], 0).await.unwrap();
}

fn is_second_part(request: &Request) -> bool {
    matches!(request, Request::Stage(stage) if stage.key >= row(16, 100))
}

#[tokio::test(start_paused = true)]
async fn updates_of_hot_rows_cost_one_request_for_each_row_and_range_and_leave_nothing() {
    for leases in [Leases::Together, Leases::Apart] {
        update_hot_rows(World::start(leases).await).await;
    }
}

async fn update_hot_rows(world: World) {
    let db = world.db().await;
    for n in 1..=5 {
        // Its second row gets a newer version, and then a later reader.
        let txn = begin(&db);
        let measure = txn.measure();
        add_one(&txn, &[row(16, 2)]).await;
        updater(&db, &pair(1)).await.commit().await.unwrap();
        add_one(&txn, &[row(16, 101)]).await;
        let reader = begin(&db);
        assert_eq!(number(reader.get(row(16, 101)).await.unwrap()), 2 * n - 1);

        assert!(txn.commit().await.unwrap().commit_ts > reader.read_ts());
        assert_eq!(measure.so_far().values().map(|cost| cost.requests).sum::<u64>(), 4);
    }

    crate::wait_for("the clean-up", || world.leftovers() == 0).await;
    assert_eq!(world.values(&[row(16, 1), row(16, 2), row(16, 101)]).await, [5, 5, 10]);
}

#[tokio::test(start_paused = true)]
async fn under_load_a_commit_and_its_clean_up_cost_one_command_in_each_range() {
    const COMMITS: u64 = 250;
    for leases in [Leases::Together, Leases::Apart] {
        let world = World::start(leases).await;
        let db = world.db().await;
        let before = world.cells.commands();
        for n in 0..COMMITS {
            updater(&db, &[row(16, 1), row(16, 100 + n)]).await.commit().await.unwrap();
            sleep(Duration::from_millis(30)).await;
        }
        assert_eq!(world.cells.commands() - before, 2 * COMMITS, "{leases:?}");

        // A commit leaves two votes and the intent of its cold row in three stores. Only those of the last seconds remain.
        assert!((world.leftovers() as u64) < 9 * COMMITS / 2, "{} are left", world.leftovers());
        crate::wait_for("the clean-up of idle ranges", || world.leftovers() == 0).await;
        assert_eq!(world.values(&pair(1)).await, [COMMITS as i64, 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_stays_whole_and_is_collected_wherever_its_coordinator_stops() {
    for leases in [Leases::Together, Leases::Apart] {
        stop_at_each_step(World::start(leases).await).await;
    }
}

async fn stop_at_each_step(world: World) {
    let mut keys = Vec::new();
    for step in [Step::Announce, Step::Resolve, Step::Forget] {
        for from in pair(0) {
            let (db, n) = (world.db_that_stops(step, from).await, keys.len() as u64 + 1);
            let written = [pair(n), pair(n + 1)].concat();
            updater(&db, &written).await.commit().await.unwrap();
            keys.extend(written);

            // The next writer replaces the intent beside a vote.
            updater(&db, &[row(16, n)]).await.commit().await.unwrap();
        }
    }

    sleep(Duration::from_secs(5 * 60)).await;
    assert!(world.leftovers() > 0, "votes stay while a coordinator may ask");
    for _ in 0..30 {
        if world.leftovers() > 0 {
            sleep(Duration::from_secs(60)).await;
        }
    }
    assert_eq!(world.leftovers(), 0);
    assert_eq!(world.values(&keys).await, [2, 1, 1, 1].repeat(6));
}

#[tokio::test(start_paused = true)]
async fn the_rows_of_an_acknowledged_commit_are_free_before_it_is_announced() {
    let world = World::start(Leases::Apart).await;
    let db = world.db_that_stops(Step::Announce, row(16, 0)).await;
    updater(&db, &pair(1)).await.commit().await.unwrap();

    for (key, wait) in pair(1).into_iter().zip([WaitPolicy::Error, WaitPolicy::Skip]) {
        assert_eq!(begin(&db).get_for_update(key, wait).await.unwrap().value, Some(bytes(1)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_cell_that_has_seen_all_votes_frees_the_rows_and_needs_no_announcement() {
    for (leases, needs_announcement) in [(Leases::Together, false), (Leases::Apart, true)] {
        let world = World::start(leases).await;
        let (faults, was_sent) = (Faults::new(world.cells.transport(), 1, 0, 0), Arc::new(Mutex::new(false)));
        *faults.filter.lock() = Some(Box::new({
            let was_sent = was_sent.clone();
            move |request| {
                let announces = matches!(request, Request::Conclude(c) if c.step() == Step::Announce);
                *was_sent.lock() |= announces;
                !matches!(request, Request::Conclude(_))
            }
        }));
        let (db, next) = (world.db_over(faults).await, world.db().await);
        updater(&db, &pair(1)).await.commit().await.unwrap();

        // In virtual time. Without the outcome, the next writer asks for the votes after 50 ms.
        let start = Instant::now();
        updater(&next, &pair(1)).await.commit().await.unwrap();
        assert_eq!(start.elapsed() >= Duration::from_millis(50), needs_announcement, "{leases:?}");
        assert_eq!(world.values(&pair(1)).await, [2, 2]);

        sleep(Duration::from_millis(100)).await;
        assert_eq!(*was_sent.lock(), needs_announcement, "{leases:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_scan_waits_for_no_announcement_that_is_long_overdue() {
    let world = World::start(Leases::Apart).await;
    let db = world.db_that_stops(Step::Announce, row(16, 0)).await;
    for n in 0..90 {
        updater(&db, &pair(n)).await.commit().await.unwrap();
    }

    // In virtual time. A wait at each commit would take 4.5 s.
    let reader = world.cells.db();
    let scan = reader.scan(Span::new(row(16, 0), row(16, 100)), Default::default());
    let page = tokio::time::timeout(Duration::from_secs(1), scan).await.unwrap().unwrap();
    assert_eq!(page.rows.len(), 90);
}

#[tokio::test(start_paused = true)]
async fn a_dead_coordinator_has_committed_only_if_its_last_part_came_before_a_reader() {
    let world = World::start(Leases::Together).await;
    for (n, expected) in [(1, [1, 1]), (2, [0, 0])] {
        let trap = Trap::new(world.cells.transport(), is_second_part);
        let txn = updater(&world.db_over(trap.clone()).await, &pair(n)).await;
        assert!(tokio::time::timeout(Duration::from_millis(100), txn.commit()).await.is_err());

        if n == 2 {
            assert_eq!(world.values(&[row(16, n)]).await, [0]);
        }
        trap.deliver().await;
        assert_eq!(world.values(&pair(n)).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_commit_keeps_its_turn_and_goes_through_its_record() {
    let world = World::start(Leases::Together).await;
    let (db, keys) = (world.db().await, [row(16, 1), row(16, 101), row(16, 201)]);
    let txn = updater(&db, &keys).await;
    split(&world.cells.db(), row(16, 200)).await;

    let other = world.db().await;
    let next = async { updater(&other, &keys).await.commit().await };
    let (next, first) = tokio::join!(next, txn.commit());
    assert!(first.unwrap().commit_ts < next.unwrap().commit_ts);
    assert_eq!(world.values(&keys).await, [2, 2, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_staged_commit_minds_its_other_reads_its_limit_and_its_conditions() {
    let world = World::start(Leases::Together).await;
    let db = world.db().await;

    let skewed = updater(&db, &pair(1)).await;
    skewed.get(row(16, 50)).await.unwrap();
    let other = updater(&db, &[row(16, 50)]).await;
    other.get(row(16, 101)).await.unwrap();
    other.commit().await.unwrap();
    assert_eq!(skewed.commit().await.unwrap_err().kind(), TxnErrorKind::Restart);

    let late = updater(&db, &pair(1)).await;
    sleep(Duration::from_millis(1)).await;
    late.set_commit_below(db.clock().now().to_timestamp());
    db.get(row(16, 101)).await.unwrap();
    assert!(matches!(late.commit().await, Err(TxnError::CommitTooLate { .. })));

    let duplicate = updater(&db, &pair(1)).await;
    duplicate.insert(row(16, 50), bytes(1), 7).await.unwrap();
    assert!(matches!(duplicate.commit().await, Err(TxnError::ConditionFailed { tag: 7, .. })));
    assert_eq!(world.values(&pair(1)).await, [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn every_way_to_commit_finds_that_a_deferred_read_has_changed() {
    let world = World::start(Leases::Together).await;
    let db = world.db().await;
    let ways = ["one phase", "staged", "too large to stage", "flushed", "rolled back", "written elsewhere"];
    for (n, way) in (1..).zip(ways) {
        let keys = if way == "one phase" { [row(16, n), row(16, 50)] } else { pair(n) };
        let txn = begin(&db);
        let start = txn.savepoint_keeping_locks();
        add_one(&txn, &keys[..1]).await;

        lose_lock(&db, &txn, &keys[0]).await;
        updater(&db, &keys).await.commit().await.unwrap();
        add_one(&txn, &keys[1..]).await;

        match way {
            "too large to stage" => txn.put(row(16, 60), vec![0; 100_000]).await.unwrap(),
            "flushed" => txn.flush().await.unwrap(),
            "rolled back" => txn.rollback_to(start).unwrap(),
            "written elsewhere" => {
                txn.rollback_to(start).unwrap();
                add_one(&txn, &pair(70)).await;
            }
            _ => {}
        }
        assert_eq!(txn.commit().await.err().map(|e| e.kind()), Some(TxnErrorKind::Restart), "{way}");
        assert_eq!(world.values(&keys).await, [1, 1], "{way}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_staged_commit_does_not_bring_back_a_row_whose_deletion_was_collected() {
    let world = World::keeping_versions_for(Leases::Together, Duration::from_secs(2 * 60)).await;
    let (db, keys) = (world.db().await, pair(1));
    updater(&db, &keys[..1]).await.commit().await.unwrap();

    let txn = updater(&db, &keys[..1]).await;
    lose_lock(&db, &txn, &keys[0]).await;
    let deleter = begin(&db);
    deleter.delete(keys[0].clone()).await.unwrap();
    deleter.commit().await.unwrap();
    sleep(Duration::from_secs(6 * 60)).await;

    // A newer row moves the read timestamp to the present, past the deferred read.
    updater(&db, &keys[1..]).await.commit().await.unwrap();
    add_one(&txn, &keys[1..]).await;

    assert!(matches!(txn.commit().await, Err(TxnError::BelowCollection { .. })));
    assert_eq!(world.values(&keys).await, [0, 1]);
}
