//! Narrowed uncertainty: a read sees every commit that was acknowledged before it began, whatever clock readings it has collected.
//!
//! One client's clock runs ahead of all others. In each round a writer commits, and a reader at once
//! collects the cells' readings from keys that nobody writes. Then intents are resolved, a lease moves or a range splits, and the
//! reader must find the new value. Rounds run one after the other, because busy processes would all follow the fastest clock.

use crate::{
    calls,
    clock::{SKEW_MAX_MS, Time},
    cluster::{AWAY, Cluster, HOME, Layout, OPEN},
    conductor::{Act, Phase},
    network::Network,
    planted::Planted,
    story::Failure,
    trace::Trace,
    wires::FIRST_CLIENT,
};
use kv::{
    Bytes, DomicileDescriptor, Key, Request, Timestamp, key,
    request::{AdminSplit, AdminTransferLease},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use txn::{Db, Isolation, ScanOptions, Transaction, TxnError, TxnErrorKind, TxnOptions};

const ROUNDS: u64 = 100;
const TABLE: u32 = 100;
const RANGES: u64 = 4;
const FUTURE_NS_MAX: u64 = 400_000_000;
/// Coordinators resolve their intents within this time.
const RESOLUTION: Duration = Duration::from_millis(900);
/// Slow writers are this far away, so that the reader reaches the cells before the news of a commit advances their clocks.
const WRITER_DELAY: Duration = Duration::from_millis(10);
const ADMIN_MS: u64 = 4_000;
const RUN_MAX: Duration = Duration::from_secs(600);
const LAYOUT: Layout = Layout { regions: &[HOME; 3], lost_after: RUN_MAX, collect_after: RUN_MAX };

struct Story<'a> {
    cluster: &'a Cluster,
    rng: StdRng,
    fast: &'a Db,
    /// Writers with slow clocks. One commits in parallel, and the other sends blocks.
    slow: [&'a Db; 2],
    reader: &'a Db,
}

/// Returns the rounds with a stale read.
///
/// # Errors
/// Anything else has gone wrong.
pub fn run(seed: u64, planted: Planted) -> Result<Vec<u64>, Failure> {
    calls::in_virtual_time(seed, async move {
        let told = timeout(RUN_MAX, tell(seed, planted)).await;
        told.unwrap_or_else(|_| Err(Failure::Stuck("the story does not end".to_owned())))
    })
}

async fn tell(seed: u64, planted: Planted) -> Result<Vec<u64>, Failure> {
    let mut rng = StdRng::seed_from_u64(seed);
    let time = Time::OneRuntime(Instant::now());
    let trace = Trace::new(time.clone());
    let cluster = Cluster::new(rng.random(), LAYOUT, false, time, trace.clone());
    planted.prepare(&cluster);
    cluster.clocks.set_error_ms(FIRST_CLIENT, SKEW_MAX_MS);

    let (network, act) = (Network::new(rng.random(), trace), Act::default());
    act.set(Phase::Calm);
    calls::conduct(cluster.clone(), network.clone(), act.clone(), rng.random());
    let [fast, reader, blocks, parallel] = [0, 2, 3, 6].map(|number| cluster.process(&network, number, HOME));
    let domicile =
        DomicileDescriptor { domicile_id: OPEN.0, name: "open".to_owned(), voters: 3, ..Default::default() };
    cluster.boot(&network, &parallel, vec![domicile]).await.map_err(Failure::Wrong)?;

    let cells = cluster.hosts().into_iter().map(|host| (host.0, HOME));
    network
        .set_ocean(WRITER_DELAY, cells.chain([3, 6].map(|number| (FIRST_CLIENT + number, AWAY))).collect());

    let mut story = Story {
        cluster: &cluster,
        rng,
        fast: &fast.db,
        slow: [&parallel.db, &blocks.db],
        reader: &reader.db,
    };
    for range in 0..RANGES {
        let split = Request::AdminSplit(AdminSplit { key: key_of(range, 0) });
        parallel.db.send(vec![split], ADMIN_MS).await.map_err(|error| Failure::Wrong(error.to_string()))?;
    }

    let (mut stale, mut restarts) = (Vec::new(), 0);
    for round in 1..=ROUNDS {
        match story.round(round).await {
            Ok(found) => stale.extend(found.is_none().then_some(round)),
            Err(error) if error.kind() == TxnErrorKind::Restart && restarts < ROUNDS / 10 => restarts += 1,
            Err(error) => return Err(Failure::Wrong(format!("round {round}: {error}"))),
        }
    }
    act.set(Phase::End);
    cluster.failure().map_or(Ok(stale), |failure| Err(Failure::Wrong(failure)))
}

/// Each round writes keys of its own. Those of round 0 are never written.
fn key_of(range: u64, round: u64) -> Key {
    let mut key = key::index_prefix(OPEN, TABLE, 1);
    key.extend([range, round].into_iter().flat_map(u64::to_be_bytes));
    key.into()
}

/// Begins a statement, which collects a reading from every leaseholder.
async fn visit_cells(txn: &Transaction) -> Result<Transaction, TxnError> {
    txn.fix_snapshot();
    txn.begin_statement();
    let statement = txn.clone().at_snapshot(Timestamp::ZERO);
    let unwritten: Vec<Key> =
        (0..RANGES).flat_map(|range| [0, u64::MAX].map(|round| key_of(range, round))).collect();
    statement.get_many(&unwritten).await?;
    Ok(statement)
}

impl Story<'_> {
    /// Returns what the reader has found of the round's write.
    async fn round(&mut self, round: u64) -> Result<Option<Bytes>, TxnError> {
        let range = self.rng.random_range(0..RANGES);
        let key = key_of(range, round);

        // Under READ COMMITTED, the readings of an earlier statement must not hide the write.
        let mut begun = None;
        if self.rng.random_ratio(1, 4) {
            let txn = self.reader.begin(TxnOptions::default()).with_isolation(Isolation::ReadCommitted);
            visit_cells(&txn).await?;
            begun = Some(txn);
        }
        self.write(key.clone(), key_of((range + 1) % RANGES, round)).await?;
        let txn = begun.unwrap_or_else(|| self.reader.begin(TxnOptions::default()));
        let statement = visit_cells(&txn).await?;

        self.disturb(key.clone()).await;
        if self.rng.random() {
            return statement.get(key).await;
        }
        let span = kv::Span::new(key, key_of(range, round + 1));
        Ok(statement.scan(span, ScanOptions::default()).await?.rows.pop().map(|row| row.value))
    }

    /// Commits `key` at a timestamp that the reader's clock has not reached.
    async fn write(&mut self, key: Key, other: Key) -> Result<(), TxnError> {
        let txn = if self.rng.random() {
            let ahead_ns = if self.rng.random() { self.rng.random_range(0..FUTURE_NS_MAX) } else { 0 };
            let not_before = self.fast.clock().now().to_timestamp().add_ns(ahead_ns);
            self.fast.begin(TxnOptions { not_before, ..Default::default() })
        } else {
            // The fast client's read pushes the write in the other range, and with it the commit.
            let writer = self.slow[usize::from(self.rng.random_ratio(1, 4))];
            self.separate(&[key.clone(), other.clone()], writer).await?;
            let txn = writer.begin(TxnOptions::default());
            self.fast.begin(TxnOptions::default()).get(other.clone()).await?;
            txn
        };

        txn.put(key, vec![1u8]).await?;
        if self.rng.random_ratio(1, 4) {
            txn.flush().await?;
        }
        if self.rng.random_ratio(3, 4) {
            txn.put(other, vec![1u8]).await?;
        }
        txn.commit().await.map(drop)
    }

    /// Gives two keys different leaseholders. Everybody learns them, so that no misdirected request carries the fast clock along.
    async fn separate(&mut self, keys: &[Key], writer: &Db) -> Result<(), TxnError> {
        let stores = self.cluster.stores();
        let targets = stores.iter().cycle().skip(self.rng.random_range(0..stores.len()));
        for (key, store) in keys.iter().zip(targets) {
            let transfer = AdminTransferLease { key: key.clone(), target_store: store.0 };
            self.administer(Request::AdminTransferLease(transfer)).await;
        }
        sleep(RESOLUTION).await;
        for db in [self.fast, self.reader, writer] {
            visit_cells(&db.begin(TxnOptions::default())).await?;
        }
        sleep(Duration::from_millis(SKEW_MAX_MS.unsigned_abs())).await;
        Ok(())
    }

    async fn disturb(&mut self, key: Key) {
        if self.rng.random() {
            sleep(RESOLUTION).await;
        }
        match self.rng.random_range(0..32) {
            0 => self.administer(Request::AdminSplit(AdminSplit { key })).await,
            1..10 => {
                let stores = self.cluster.stores();
                let target_store = stores[self.rng.random_range(0..stores.len())].0;
                self.administer(Request::AdminTransferLease(AdminTransferLease { key, target_store })).await;
            }
            _ => {}
        }
    }

    /// The request may fail, and the story goes on.
    async fn administer(&self, request: Request) {
        drop(self.slow[0].send(vec![request], ADMIN_MS).await);
    }
}
