//! One seed: cells come up, clients work while everything fails, then all heals and what was acknowledged must be there.
//!
//! The story is told by an administrator's process; clients and the conductor of the faults follow its phases. It is the
//! same on both networks: function calls (`calls`) and streams over simulated TCP (`streams`).

use crate::{
    client::{SimClient, cell_key},
    cluster::{AWAY, Cluster, GLOBAL, HIDDEN, HOME, OPEN, put},
    conductor::{Act, Harm, Phase},
    load::{Load, Work},
    orphans::Checked,
    places::REGIONS,
    steps::Coverage,
    wires::Wires,
};
use kv::{DomicileId, key};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use txn::Db;

/// Cells of a run: more than a range has replicas, so that ranges can move.
pub const CELLS: u64 = 6;
/// Client processes that run workloads.
pub const CLIENTS: u64 = 5;
/// Virtual time that may pass until a healthy cluster answers.
const HEALTHY: Duration = Duration::from_secs(60);
/// Load after the healing.
const PEACE: Duration = Duration::from_secs(8);
/// A table that no workload has.
const TABLE: key::TableId = 200;
/// How often something that no event tells is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What is done wrongly on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    Nothing,
    SkippedSync,
    ReadWithoutLease,
    WriteBelowTimestampCache,
    WriteBelowClosed,
    DeleteBelowPresence,
}

/// How nodes reach each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wiring {
    /// Function calls that are delayed and lost: fast.
    Calls,
    /// The product's streams over turmoil's TCP.
    Streams,
}

/// What a run is made of.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub wiring: Wiring,
    pub work: Work,
    pub planted: Planted,
    /// Virtual time of the faults.
    pub faults_for: Duration,
}

impl Default for Options {
    fn default() -> Self {
        let faults_for = Duration::from_secs(15);
        Options { wiring: Wiring::Calls, work: Work::Mixed, planted: Planted::Nothing, faults_for }
    }
}

/// What a run did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The trace's hash after each event.
    pub trace: Vec<u64>,
    pub virtual_ms: u64,
    pub harm: Harm,
    pub coverage: Coverage,
    pub splits: u32,
    pub lease_transfers: u32,
    pub ranges: usize,
    pub replicas_added: u64,
    pub transfers: u64,
    pub audits: u64,
    pub retries: u64,
    pub unknown: u64,
    pub moves: u32,
    pub registers: usize,
    pub lists: usize,
    pub families: Checked,
    /// Acknowledged, refused, unknown.
    pub ledger: (usize, usize, usize),
}

/// A broken promise of the database.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// Something acknowledged is missing, or was seen otherwise than it can have been.
    #[error("wrong: {0}")]
    Wrong(String),
    /// It does not serve although everything runs and is connected.
    #[error("stuck: {0}")]
    Stuck(String),
}

/// What all parts of a run share.
#[derive(Clone)]
pub struct Play {
    pub cluster: Arc<Cluster>,
    pub load: Arc<Load>,
    pub act: Act,
    pub options: Options,
}

impl Play {
    pub fn new(cluster: Arc<Cluster>, options: Options) -> Play {
        Play { load: Load::new(cluster.clone(), options.work), cluster, act: Act::default(), options }
    }
    /// One seed in four has perfect clocks: there more is promised.
    pub fn is_skewed(seed: u64) -> bool {
        !seed.is_multiple_of(4)
    }
    fn client(&self, wires: &Arc<dyn Wires>, number: u64, region: &'static str, seed: u64) -> SimClient {
        let (cluster, wires) = (self.cluster.clone(), wires.clone());
        let make = move || cluster.process(&*wires, number, region);
        SimClient::new(Box::new(make), seed, number < CLIENTS)
    }
    /// The life of a client with work.
    pub async fn work(self, wires: Arc<dyn Wires>, number: u64, seed: u64) {
        while self.act.phase() == Phase::Boot {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        // Replicas are near to clients at home: these read from any of them where they may.
        let region = if number < CLIENTS / 2 { HOME } else { AWAY };
        let client = self.client(&wires, number, region, seed);
        self.load.work(number, client, StdRng::seed_from_u64(seed ^ 1)).await;
    }
    /// The administrator's life.
    ///
    /// # Errors
    /// What was wrong.
    pub async fn tell(&self, wires: Arc<dyn Wires>, seed: u64) -> Result<(), Failure> {
        let (cluster, load) = (&self.cluster, &self.load);
        let mut rng = StdRng::seed_from_u64(seed);
        let mut admin = self.client(&wires, CLIENTS, HOME, rng.random());
        let db = admin.process.db.clone();
        self.within("the cluster does not come up", cluster.boot(&*wires, &db)).await?;
        self.within("the workloads cannot begin", load.fill(&mut admin)).await?.map_err(Failure::Wrong)?;

        self.act.set(Phase::Faults);
        self.plant(true);
        tokio::time::sleep(self.options.faults_for).await;
        self.plant(false);
        self.act.set(Phase::Peace);

        // A while of peace under load: it must serve again.
        let serving = self.until(|| cluster.all_serve());
        self.within("a cell does not start after the healing", serving).await?;
        // In half of the runs a disk is lost for good, in others a whole region for a while. Clients go on.
        let loss = rng.random_range(0..4);
        if loss == 0 {
            self.lose_region(&*wires, &db, &mut rng).await?;
        } else if loss < 3 {
            let whole = self.until(|| cluster.is_whole());
            self.within("a replica is missing after the healing", whole).await?;
            let stores = cluster.stores();
            cluster.lose(stores[rng.random_range(0..stores.len())]);
            self.within("the replicas of a lost disk are not made anew", cluster.replace_lost(&db)).await?;
        }
        let before = load.acknowledged();
        tokio::time::sleep(PEACE).await;
        load.stop.store(true, Ordering::Relaxed);
        let ended = self.until(|| load.ended.lock().len() as u64 == CLIENTS);
        self.within("a client hangs after the healing", ended).await?;
        let clients = std::mem::take(&mut *load.ended.lock());
        let clients: Vec<SimClient> =
            clients.into_iter().collect::<Result<_, _>>().map_err(Failure::Wrong)?;
        if let Some(failure) = cluster.failure() {
            return Err(Failure::Wrong(failure));
        }
        if load.acknowledged() <= before {
            return Err(self.stuck("nothing was written in the peace after the healing"));
        }
        let judged = load.judge(&mut admin);
        self.within("the last readers get no answer", judged).await?.map_err(Failure::Wrong)?;
        check_caches(&clients)
    }
    /// What is to survive the loss of a region is written without it.
    async fn lose_region(&self, wires: &dyn Wires, db: &Db, rng: &mut StdRng) -> Result<(), Failure> {
        let (cluster, load) = (&self.cluster, &self.load);
        load.ranges_rest.store(true, Ordering::Relaxed);
        self.within("the ranges do not spread over the regions", cluster.spread(db)).await?;
        // Cells tell each other all the time where look-ups start: none of the first replicas may be left there.
        if let Some(root) = cluster.newest_ranges().get(&1) {
            wires.set_root((**root).clone());
        }
        let gone = REGIONS[rng.random_range(0..REGIONS.len())];
        cluster.lose_region(gone);
        for domicile in [DomicileId::SYSTEM, OPEN, GLOBAL, HIDDEN] {
            if domicile == HIDDEN && gone == REGIONS[0] {
                continue; // all its voters lie there
            }
            let row = key::index_prefix(domicile, TABLE, 1);
            let written = put(db, row.into(), gone.as_bytes().to_vec());
            self.within(&format!("{domicile} is not written without region {gone}"), written).await?;
        }
        cluster.bring_back();
        self.within("a region does not come back", self.until(|| cluster.all_serve())).await?;
        load.ranges_rest.store(false, Ordering::Relaxed);
        load.regions_lost.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
    async fn until(&self, what: impl Fn() -> bool) {
        while !what() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
    async fn within<T>(&self, what: &str, future: impl Future<Output = T>) -> Result<T, Failure> {
        match tokio::time::timeout(HEALTHY, future).await {
            Ok(done) => Ok(done),
            Err(_) => Err(match self.cluster.failure() {
                Some(failure) => Failure::Wrong(failure),
                None => self.stuck(&format!("{what} within {} s", HEALTHY.as_secs())),
            }),
        }
    }
    fn stuck(&self, what: &str) -> Failure {
        Failure::Stuck(format!("{what}{}", self.cluster.describe()))
    }
    fn plant(&self, on: bool) {
        let cluster = &self.cluster;
        match self.options.planted {
            Planted::Nothing => {}
            Planted::SkippedSync => {
                cluster.stores().into_iter().for_each(|s| cluster.disk(s).set_skip_sync(on));
            }
            Planted::ReadWithoutLease => cluster.faults.set_read_without_lease(on),
            Planted::WriteBelowTimestampCache => cluster.faults.set_write_below_timestamp_cache(on),
            Planted::WriteBelowClosed => cluster.faults.set_write_below_closed(on),
            Planted::DeleteBelowPresence => cluster.faults.set_delete_below_presence(on),
        }
    }
    /// What the run did, if all that clients saw is possible.
    ///
    /// # Errors
    /// What is not.
    pub fn report(self, harm: Harm) -> Result<Report, Failure> {
        let Play { cluster, load, .. } = self;
        let (registers, lists) = (load.history.len(), load.transactions.len());
        load.judge_histories(!cluster.skewed).map_err(Failure::Wrong)?;
        cluster.trace.event(format_args!("end"));
        let count = |n: &std::sync::atomic::AtomicU64| n.load(Ordering::Relaxed);
        Ok(Report {
            virtual_ms: cluster.time().elapsed_ns() / 1_000_000,
            trace: cluster.trace.take(),
            harm,
            coverage: Coverage {
                collected: cluster.collected(),
                follower_reads: cluster.follower_reads(),
                regions_lost: load.regions_lost.load(Ordering::Relaxed),
                ..cluster.coverage()
            },
            splits: load.splits.load(Ordering::Relaxed),
            lease_transfers: load.transfers.load(Ordering::Relaxed),
            ranges: cluster.range_count(),
            replicas_added: cluster.replicas_added(),
            transfers: count(&load.counts.transfers),
            audits: count(&load.counts.reads),
            retries: count(&load.counts.retries),
            unknown: count(&load.counts.unknown),
            moves: load.moves.load(Ordering::Relaxed),
            registers,
            lists,
            families: *load.orphans.checked.lock(),
            ledger: load.ledger.counts(),
        })
    }
}

/// No client outside of the hidden domicile may have learnt its ranges.
fn check_caches(clients: &[SimClient]) -> Result<(), Failure> {
    let outside = clients.iter().filter(|c| c.region() == AWAY);
    for client in outside {
        for table in ["bank_hidden", "register_hidden", "ledger_hidden", "list_hidden", "token_hidden"] {
            for number in [0, 3, 1 << 12, 1 << 40] {
                let cached = client.process.distributor.cache().find(&cell_key(table, number));
                if cached.is_some() {
                    let text = format!("a client outside learnt a hidden range: {cached:?}");
                    return Err(Failure::Wrong(text));
                }
            }
        }
    }
    Ok(())
}
