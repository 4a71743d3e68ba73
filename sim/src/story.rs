//! One seed: cells come up, clients work while everything fails, then all heals and what was acknowledged must be there.
//!
//! The story is told by an administrator's process; clients and the conductor of the faults follow its phases. It is the
//! same on both networks: function calls (`calls`) and streams over simulated TCP (`streams`).

use crate::{
    client::{SimClient, cell_key},
    cluster::{AWAY, Cluster, GLOBAL, HIDDEN, HOME, OPEN, Process, put},
    conductor::{Act, Harm, Phase},
    load::{Load, Work},
    orphans::Checked,
    places::REGIONS,
    planted::Planted,
    recovery::Recovery,
    sessions::Mix,
    steps::Coverage,
    strain::Strain,
    wires::Wires,
};
use kv::{DomicileId, key};
use parking_lot::Mutex;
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
const PEACE: Duration = Duration::from_secs(3);
/// A table that no workload has.
const TABLE: key::TableId = 200;
/// How often something that no event tells is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What the conductor does until the healing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breakage {
    None,
    /// Crashes, partitions, bad weather and slow disks.
    Random,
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
    pub breakage: Breakage,
    pub strain: Strain,
    /// Virtual time of the faults.
    pub faults_for: Duration,
}

impl Default for Options {
    fn default() -> Self {
        let faults_for = Duration::from_secs(15);
        Options {
            wiring: Wiring::Calls,
            work: Work::Mixed,
            planted: Planted::Nothing,
            breakage: Breakage::Random,
            strain: Strain::None,
            faults_for,
        }
    }
}

impl Options {
    /// The mixed workloads; of five seeds one has wrong clocks besides the breakage, and one overload.
    pub fn of_mixed(seed: u64) -> Options {
        let strain = match seed % 5 {
            2 => Strain::WrongClocks,
            4 => Strain::Overload,
            _ => Strain::None,
        };
        Options { strain, ..Options::default() }
    }

    pub fn sessions(mix: Mix, strain: Strain, breakage: Breakage) -> Options {
        Options {
            work: Work::Sessions(mix),
            strain,
            breakage,
            faults_for: Duration::from_secs(10),
            ..Options::default()
        }
    }

    /// Twenty seeds in a row pair every mix with every strain.
    pub fn of_sessions(seed: u64) -> Options {
        let strains = [Strain::None, Strain::WrongClocks, Strain::Overload, Strain::HungDisks];
        let (mix, strain) = (Mix::ALL[(seed % 5) as usize], strains[(seed / 5 % 4) as usize]);
        // A crash would restart the replicas that a hung disk has left stuck.
        let breaks = seed.is_multiple_of(3) && strain != Strain::HungDisks;
        Options::sessions(mix, strain, if breaks { Breakage::Random } else { Breakage::None })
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
    recovery: Arc<Recovery>,
}

impl Play {
    pub fn new(cluster: Arc<Cluster>, options: Options) -> Play {
        options.planted.prepare(&cluster);
        let load = Load::new(cluster.clone(), options.work, options.planted);
        Play { load, cluster, recovery: Arc::default(), act: Act::default(), options }
    }
    /// One seed in four has perfect clocks: there more is promised.
    pub fn is_skewed(seed: u64) -> bool {
        !seed.is_multiple_of(4)
    }
    /// A client, and where its present process can be found.
    fn client(
        &self,
        wires: &Arc<dyn Wires>,
        number: u64,
        region: &'static str,
        seed: u64,
    ) -> (SimClient, Arc<Mutex<Option<Process>>>) {
        let (cluster, wires) = (self.cluster.clone(), wires.clone());
        let present = Arc::new(Mutex::new(None));
        let shown = present.clone();
        let make = move || shown.lock().insert(cluster.process(&*wires, number, region)).clone();
        (SimClient::new(Box::new(make), seed, number < CLIENTS), present)
    }
    /// The life of a client with work.
    pub async fn work(self, wires: Arc<dyn Wires>, number: u64, seed: u64) {
        while self.act.phase() == Phase::Boot {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        // Replicas are near to clients at home: these read from any of them where they may.
        let region = if number < CLIENTS / 2 { HOME } else { AWAY };
        let (client, process) = self.client(&wires, number, region, seed);
        let recovering = async {
            self.until(|| self.act.phase() == Phase::Peace).await;
            self.recovery.serve_client(&process).await;
        };
        tokio::join!(self.load.work(number, client, StdRng::seed_from_u64(seed ^ 1)), recovering);
    }
    /// The administrator's life.
    ///
    /// # Errors
    /// What was wrong.
    pub async fn tell(&self, wires: Arc<dyn Wires>, seed: u64) -> Result<(), Failure> {
        let (cluster, load) = (&self.cluster, &self.load);
        let mut rng = StdRng::seed_from_u64(seed);
        let (mut admin, _) = self.client(&wires, CLIENTS, HOME, rng.random());
        let db = admin.process.db.clone();
        self.within("the cluster does not come up", cluster.boot(&*wires, &db)).await?;
        self.within("the workloads cannot begin", load.fill(&mut admin)).await?.map_err(Failure::Wrong)?;

        self.suffer(&mut rng).await;
        let recovered = self.recovery.measure(cluster, &db, CLIENTS).await;
        recovered.map_err(|what| cluster.failure().map_or_else(|| self.stuck(&what), Failure::Wrong))?;
        if !matches!(self.options.work, Work::Sessions(_)) {
            self.lose_and_go_on(&*wires, &db, &mut rng).await?;
        }

        load.stop.store(true, Ordering::Relaxed);
        let ended = self.until(|| load.ended.lock().len() as u64 == CLIENTS);
        self.within("a client hangs after the healing", ended).await?;
        let clients = std::mem::take(&mut *load.ended.lock());
        let clients: Vec<SimClient> =
            clients.into_iter().collect::<Result<_, _>>().map_err(Failure::Wrong)?;
        if let Some(failure) = cluster.failure() {
            return Err(Failure::Wrong(failure));
        }
        let judged = load.judge(&mut admin);
        self.within("the last readers get no answer", judged).await?.map_err(Failure::Wrong)?;
        check_caches(&clients)
    }

    /// The time of the faults, up to the healing.
    async fn suffer(&self, rng: &mut StdRng) {
        let (cluster, options) = (&self.cluster, self.options);
        self.act.set(if options.breakage == Breakage::Random { Phase::Faults } else { Phase::Calm });
        if let Work::Sessions(mix) = options.work {
            cluster.losses.set_percent(mix.lost_answers_percent());
        }
        options.planted.switch(cluster, true);

        options.strain.apply(cluster, CLIENTS, options.faults_for, rng).await;

        options.planted.switch(cluster, false);
        cluster.losses.set_percent(0);
        self.act.set(Phase::Peace);
    }

    /// In half of the runs a disk is lost for good, in others a whole region for a while. Clients go on.
    async fn lose_and_go_on(&self, wires: &dyn Wires, db: &Db, rng: &mut StdRng) -> Result<(), Failure> {
        let (cluster, load) = (&self.cluster, &self.load);
        let loss = rng.random_range(0..4);
        if loss == 0 {
            self.lose_region(wires, db, rng).await?;
        } else if loss < 3 {
            let whole = self.until(|| cluster.is_whole());
            self.within("a replica is missing after the healing", whole).await?;
            let stores = cluster.stores();
            cluster.lose(stores[rng.random_range(0..stores.len())]);
            self.within("the replicas of a lost disk are not made anew", cluster.replace_lost(db)).await?;
        }

        let before = load.acknowledged();
        tokio::time::sleep(PEACE).await;
        let written = self.until(|| load.acknowledged() > before || !load.ended.lock().is_empty());
        self.within("nothing was written in the peace after the healing", written).await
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
    /// What the run did, if all that clients saw is possible.
    ///
    /// # Errors
    /// What is not.
    pub fn report(self, harm: Harm) -> Result<Report, Failure> {
        let Play { cluster, load, recovery, .. } = self;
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
                counts: cluster.tally.counts(),
                recovery_ms_max: recovery.took_ms(),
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
