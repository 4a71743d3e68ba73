//! Without faults, no READ COMMITTED transaction fails and no update is lost.
//!
//! ```text
//! 1. a lone client commits on ranges that were asleep
//! 2. a transaction with intents commits while a crowd of readers keeps pushing it
//! 3. writers and readers share a few rows, while leases move and ranges split and merge several times a second
//! ```
//! Writers lock in the order of the keys, so they never deadlock. One counter is guarded only by the lock on another row. No commit
//! validates its read, so two holders of that lock would lose an update.

use crate::{
    calls,
    clock::Time,
    cluster::{Cluster, HOME, Layout, OPEN, Process},
    conductor::{Act, Phase},
    merges::Merger,
    network::Network,
    planted::Planted,
    story::Failure,
    tally::Counts,
    trace::Trace,
};
use futures::future::try_join_all;
use kv::{
    Bytes, DomicileDescriptor, Key, Request, Timestamp, key,
    request::{AdminSplit, AdminTransferLease, WaitPolicy},
};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{collections::BTreeMap, ops::Range, time::Duration};
use tokio::time::{Instant, sleep, timeout};
use txn::{Db, Hold, Isolation, Transaction, TxnError, TxnOptions};

/// The tally's name for lease transfers.
pub const TRANSFERS: &str = "lease transfers";

const TABLE: key::TableId = 170;
const PARENT: u64 = 1;
const MUTEX: u64 = 2;
const GUARDED_COUNTER: u64 = 3;
const COUNTERS: Range<u64> = 4..10;
const CHILDREN: Range<u64> = 10..u64::MAX;

const WRITERS: u64 = 4;
const TXNS_PER_WRITER: usize = 25;
const CROWD_READERS: usize = 30;
/// Most transactions end before their locks are stored, and some outlast the leaseholder's promise.
const THINK_MS_MAX: [u64; 6] = [1, 1, 20, 20, 250, 900];
const ORDER_MS: u64 = 4_000;
const RUN_MAX: Duration = Duration::from_secs(300);
const LAYOUT: Layout = Layout { regions: &[HOME; 3], lost_after: RUN_MAX, collect_after: RUN_MAX };

/// Returns how often leases have moved and ranges have merged.
///
/// # Errors
/// A transaction has failed, or an update is lost.
pub fn run(seed: u64, planted: Planted) -> Result<Counts, Failure> {
    calls::in_virtual_time(seed, async move {
        let told = timeout(RUN_MAX, tell(seed, planted)).await;
        told.unwrap_or_else(|_| Err(Failure::Stuck("the story does not end".to_owned())))
    })
}

async fn tell(seed: u64, planted: Planted) -> Result<Counts, Failure> {
    let mut rng = StdRng::seed_from_u64(seed);
    let time = Time::OneRuntime(Instant::now());
    let trace = Trace::new(time.clone());
    let cluster = Cluster::new(rng.random(), LAYOUT, seed.is_multiple_of(2), time, trace.clone());
    planted.prepare(&cluster);

    let (network, act) = (Network::new(rng.random(), trace), Act::default());
    act.set(Phase::Calm);
    calls::conduct(cluster.clone(), network.clone(), act.clone(), rng.random());
    let admin = cluster.process(&network, WRITERS, HOME);
    let domicile =
        DomicileDescriptor { domicile_id: OPEN.0, name: HOME.to_owned(), voters: 3, ..Default::default() };
    cluster.boot(&network, &admin, vec![domicile]).await.map_err(Failure::Wrong)?;

    let writers: Vec<Process> = (0..WRITERS).map(|number| cluster.process(&network, number, HOME)).collect();
    let story = Story { cluster: &cluster, admin: &admin.db, increments: Mutex::default() };
    let failed = |part: &'static str| move |error: TxnError| Failure::Wrong(format!("{part}: {error}"));
    story.commit_on_sleeping_ranges(&writers[0].db).await.map_err(failed("on sleeping ranges"))?;
    story.commit_in_a_crowd(&writers[0].db).await.map_err(failed("beside many readers"))?;
    story.commit_on_moving_ranges(&writers).await.map_err(failed("on moving ranges"))?;

    for (counter, wanted) in story.increments.into_inner() {
        let found = count_in(admin.db.get(row(counter)).await.map_err(failed("at the end"))?);
        if found != wanted {
            return Err(Failure::Wrong(format!("counter {counter} is {found} after {wanted} increments")));
        }
    }
    act.set(Phase::End);
    cluster.failure().map_or(Ok(cluster.tally.counts()), |failure| Err(Failure::Wrong(failure)))
}

fn row(number: u64) -> Key {
    [&key::index_prefix(OPEN, TABLE, 1)[..], &number.to_be_bytes()].concat().into()
}

fn draw_row(rng: &mut StdRng) -> Key {
    row(rng.random_range(PARENT..=CHILDREN.start))
}

fn count_in(value: Option<Bytes>) -> u64 {
    value.iter().flatten().fold(0, |count, byte| count << 8 | u64::from(*byte))
}

/// Begins a transaction as the router does for a block.
fn begin(db: &Db) -> Transaction {
    let txn = db.begin(TxnOptions::default()).with_isolation(Isolation::ReadCommitted);
    txn.allow_weak_locks();
    txn.store_locks();
    txn.store_locks_later();
    txn.keep_short_locks_in_memory();
    txn
}

async fn select(txn: &Transaction, number: u64) -> Result<u64, TxnError> {
    txn.begin_statement();
    let value = txn.clone().at_snapshot(Timestamp::ZERO).get(row(number)).await?;
    txn.fix_snapshot();
    Ok(count_in(value))
}

async fn select_for_update(txn: &Transaction, number: u64) -> Result<u64, TxnError> {
    txn.begin_statement();
    let got = txn.clone().at_snapshot(Timestamp::ZERO).get_for_update(row(number), WaitPolicy::Block).await?;
    txn.fix_snapshot();
    Ok(count_in(got.value))
}

struct Story<'a> {
    cluster: &'a Cluster,
    admin: &'a Db,
    /// The increments of each counter. Every transaction must commit, so they are noted when they are written.
    increments: Mutex<BTreeMap<u64, u64>>,
}

impl Story<'_> {
    async fn commit_on_sleeping_ranges(&self, db: &Db) -> Result<(), TxnError> {
        db.put(row(PARENT), vec![0u8]).await?;
        for at in [key::index_span(OPEN, key::TABLE_META, 1).end, row(COUNTERS.start), row(CHILDREN.start)] {
            db.send(vec![Request::AdminSplit(AdminSplit { key: at })], ORDER_MS).await?;
        }
        for number in [COUNTERS.start, CHILDREN.start] {
            while !self.cluster.is_asleep(&row(number)) {
                self.pause(100..101).await;
            }
        }

        let txn = begin(db);
        self.insert_child(&txn).await?;
        self.increment(&txn, COUNTERS.start).await?;
        txn.commit().await.map(drop)
    }

    async fn commit_in_a_crowd(&self, db: &Db) -> Result<(), TxnError> {
        let txn = begin(db);
        self.insert_child(&txn).await?;
        self.increment(&txn, COUNTERS.start).await?;
        txn.flush().await?;

        let crowd = (0..CROWD_READERS).map(|_| self.keep_reading(COUNTERS.start..COUNTERS.start + 1));
        let committing = async {
            self.pause(150..200).await;
            txn.commit().await
        };
        tokio::select! {
            biased;
            committed = committing => committed.map(drop),
            failed = try_join_all(crowd) => failed.map(drop),
        }
    }

    async fn commit_on_moving_ranges(&self, writers: &[Process]) -> Result<(), TxnError> {
        let merger = Merger { cluster: self.cluster, db: self.admin };
        tokio::select! {
            biased;
            written = try_join_all(writers.iter().map(|writer| self.write(&writer.db))) => written.map(drop),
            failed = self.keep_reading(PARENT..COUNTERS.end) => failed,
            () = self.keep_moving_leases() => Ok(()),
            () = merger.work_without_crashes(draw_row) => Ok(()),
        }
    }

    async fn write(&self, db: &Db) -> Result<(), TxnError> {
        let one_in = |chances| self.cluster.draw(|r| r.random_ratio(1, chances));
        for _ in 0..TXNS_PER_WRITER {
            let txn = begin(db);
            if one_in(2) {
                self.insert_child(&txn).await?;
            }
            if one_in(3) {
                select_for_update(&txn, MUTEX).await?;
                let count = select(&txn, GUARDED_COUNTER).await?;
                self.write_next(&txn, GUARDED_COUNTER, count).await?;
            }
            for counter in COUNTERS.filter(|_| one_in(4)) {
                if one_in(10) {
                    let savepoint = txn.savepoint();
                    select_for_update(&txn, counter).await?;
                    txn.rollback_to(savepoint)?;
                }
                self.increment(&txn, counter).await?;
            }
            if one_in(6) {
                txn.flush().await?;
            }

            self.pause(0..THINK_MS_MAX[self.cluster.draw(|r| r.random_range(0..THINK_MS_MAX.len()))]).await;
            txn.commit().await?;
        }
        Ok(())
    }

    async fn insert_child(&self, txn: &Transaction) -> Result<(), TxnError> {
        txn.begin_statement();
        txn.insert(row(self.cluster.draw(|r| r.random_range(CHILDREN))), Bytes::new(), 0).await?;
        txn.clone().for_checks().hold_present(&[row(PARENT)], Hold::Lock).await?;
        txn.end_statement().await
    }

    async fn increment(&self, txn: &Transaction, counter: u64) -> Result<(), TxnError> {
        let count = select_for_update(txn, counter).await?;
        self.write_next(txn, counter, count).await
    }

    async fn write_next(&self, txn: &Transaction, counter: u64, count: u64) -> Result<(), TxnError> {
        *self.increments.lock().entry(counter).or_default() += 1;
        txn.put(row(counter), (count + 1).to_be_bytes().to_vec()).await
    }

    async fn keep_reading(&self, rows: Range<u64>) -> Result<(), TxnError> {
        loop {
            self.pause(0..40).await;
            let txn = begin(self.admin);
            select(&txn, self.cluster.draw(|r| r.random_range(rows.clone()))).await?;
            txn.commit().await?;
        }
    }

    async fn keep_moving_leases(&self) {
        let stores = self.cluster.stores();
        loop {
            self.pause(0..200).await;
            let target_store = stores[self.cluster.draw(|r| r.random_range(0..stores.len()))].0;
            let transfer = AdminTransferLease { key: self.cluster.draw(draw_row), target_store };
            if self.admin.send(vec![Request::AdminTransferLease(transfer)], ORDER_MS).await.is_ok() {
                self.cluster.tally.count(TRANSFERS);
            }
        }
    }

    async fn pause(&self, ms: Range<u64>) {
        sleep(Duration::from_millis(self.cluster.draw(|r| r.random_range(ms)))).await;
    }
}
