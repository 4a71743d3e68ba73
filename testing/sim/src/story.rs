//! One seed: cells come up, clients work while everything fails, then all heals and what was acknowledged must be there.
//!
//! The story is told by an administrator's process; clients and the conductor of the faults follow its phases. It is the
//! same on both networks: function calls (`calls`) and streams over simulated TCP (`streams`).

use crate::{
    client::{SimClient, cell_key},
    cluster::{AWAY, Cluster, GLOBAL, HIDDEN, HOME, Layout, OPEN, Process, SELDOM},
    conductor::{Act, Harm, Phase},
    idle::Idle,
    load::{Load, Work},
    merges::{self, Merger},
    orphans::Checked,
    planted::Planted,
    programs::Scans,
    recovery::Recovery,
    sessions::Mix,
    steps::Coverage,
    strain::Strain,
    wires::Wires,
};
use cell::node::collect;
use kv::{DomicileDescriptor, DomicileId};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// More cells than a range has replicas, so that ranges can move. Old versions go early, while others still read and write, but
/// later than any commit is repeated here.
pub const LAYOUT: Layout = Layout {
    regions: &[HOME; 6],
    lost_after: Duration::from_secs(6),
    collect_after: Duration::from_secs(12),
};
/// Client processes that run workloads.
pub const CLIENTS: u64 = 5;
/// Virtual time that may pass until a healthy cluster answers.
const HEALTHY: Duration = Duration::from_secs(60);
/// Load after the healing.
const PEACE: Duration = Duration::from_secs(3);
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
    pub scans: Scans,
    /// Transfers, audits, lists and families draw their levels from this one upwards.
    pub weakest: txn::Isolation,
    /// Virtual time of the faults.
    pub faults_for: Duration,
    /// Ranges are cut and merged all that time.
    pub merges: bool,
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
            scans: Scans::Rows,
            weakest: txn::Isolation::Serializable,
            faults_for,
            merges: false,
        }
    }
}

impl Options {
    /// After a long pause a commit is repeated as late as the product allows, so old versions stay as long as they do there. In even
    /// seeds they go during the pause. In odd ones they outlast it, so no request fails merely because it is too old to read.
    pub fn layout(&self, seed: u64) -> Layout {
        match self.strain {
            Strain::LongPauses if seed.is_multiple_of(2) => {
                Layout { collect_after: collect::AFTER_MIN, ..LAYOUT }
            }
            Strain::LongPauses => Layout { collect_after: collect::AFTER, ..LAYOUT },
            _ => LAYOUT,
        }
    }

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
        let (mix, strain) = (Mix::IN_TURN[(seed % 5) as usize], strains[(seed / 5 % 4) as usize]);
        // Later crashes would restart the replicas that a hung disk has left stuck.
        let breaks = seed.is_multiple_of(3) && strain != Strain::HungDisks;
        Options::sessions(mix, strain, if breaks { Breakage::Random } else { Breakage::None })
    }
}

/// What a run did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub trace: crate::trace::Events,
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

impl Failure {
    /// Adds where in a run the failure appeared.
    pub fn within(self, context: &str) -> Failure {
        match self {
            Failure::Wrong(text) => Failure::Wrong(format!("{context}: {text}")),
            Failure::Stuck(text) => Failure::Stuck(format!("{context}: {text}")),
        }
    }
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
        let load = Load::new(cluster.clone(), options.work, options.planted, options.weakest);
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
        let mut client = SimClient::new(Box::new(make), seed, number < CLIENTS);
        (client.scans, client.planted) = (self.options.scans, self.options.planted);
        client.has_statement_timeout = self.options.strain != Strain::LongPauses;
        client.pause = self.cluster.pauses.of_client(number);
        (client, present)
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
        let life = client.pause.work.clone();
        let work = self.load.work(number, client, StdRng::seed_from_u64(seed ^ 1));
        tokio::join!(life.pausable(work), recovering);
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
        let booted =
            cluster.boot(&*wires, &admin.process, [OPEN, HIDDEN, GLOBAL, SELDOM].map(domicile).to_vec());
        self.within("the cluster does not come up", booted).await?.map_err(Failure::Wrong)?;
        self.within("the workloads cannot begin", load.fill(&mut admin)).await?.map_err(Failure::Wrong)?;

        let idle = Idle::prepare(cluster.clone(), admin.process.clone());
        let idle = self
            .within("the idle ranges are not made", idle)
            .await?
            .map_err(|e| Failure::Wrong(e.to_string()))?;

        let merger = Merger { cluster, db: &db };
        tokio::select! {
            biased;
            () = self.suffer(&mut rng) => {}
            () = idle.work() => {}
            () = merger.work(|rng| load.draw_key(rng)), if self.options.merges => {}
        }
        let recovered = self.recovery.measure(cluster, &db, CLIENTS).await;
        recovered.map_err(|what| cluster.failure().map_or_else(|| self.stuck(&what), Failure::Wrong))?;
        if !matches!(self.options.work, Work::Sessions(_)) {
            self.lose_and_go_on(&mut rng).await?;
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
        self.judge_idle(&idle).await?;
        check_caches(&clients)
    }

    async fn judge_idle(&self, idle: &Idle) -> Result<(), Failure> {
        let until = tokio::time::Instant::now() + HEALTHY;
        let are_merges_over = || if self.options.merges { merges::check(&self.cluster) } else { Ok(()) };
        while let Err(why) = idle.check().await.and_then(|()| are_merges_over()) {
            if tokio::time::Instant::now() >= until {
                return Err(self.cluster.failure().map_or_else(|| self.stuck(&why), Failure::Wrong));
            }
            tokio::time::sleep(10 * LOOK_EVERY).await;
        }
        self.cluster.failure().map_or(Ok(()), |failure| Err(Failure::Wrong(failure)))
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

    /// In a third of the runs a disk is lost for good, and the placement driver replaces its replicas. Clients go on.
    async fn lose_and_go_on(&self, rng: &mut StdRng) -> Result<(), Failure> {
        let (cluster, load) = (&self.cluster, &self.load);
        if rng.random_ratio(1, 3) {
            let whole = self.until(|| cluster.is_whole());
            self.within("a replica is missing after the healing", whole).await?;
            let hosts = cluster.hosts();
            cluster.lose(hosts[rng.random_range(0..hosts.len())]);
            cluster.tally.count("lost disks");
            self.within("the replicas of a lost disk are not made anew", self.until(|| cluster.is_whole()))
                .await?;
        }

        let before = load.acknowledged();
        tokio::time::sleep(PEACE).await;
        let written = self.until(|| load.acknowledged() > before || !load.ended.lock().is_empty());
        self.within("nothing was written in the peace after the healing", written).await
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
                dead_spans_skipped: cluster.dead_spans_skipped(),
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

fn domicile(id: DomicileId) -> DomicileDescriptor {
    let open = DomicileDescriptor {
        domicile_id: id.0,
        global: id == GLOBAL,
        ..DomicileDescriptor::anywhere(format!("domicile {id}"))
    };
    match id {
        HIDDEN => DomicileDescriptor {
            regions: vec![HOME.to_owned()],
            home_region: HOME.to_owned(),
            hides_keys: true,
            ..open
        },
        _ => open,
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
