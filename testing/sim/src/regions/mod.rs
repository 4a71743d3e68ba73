//! The story of the control plane, on three regions of three cells. Rows are written all along, and every acknowledged one must stay.
//!
//! ```text
//! founding   six cells, which crash between the steps of `init`
//! turmoil    three more join and domiciles change, under crashes and partitions; then every range must come to rest
//! members    a cell is decommissioned, or started on an old copy of its disk; it is refused, and joins anew with an empty one
//! death      a region dies and domiciles are sent there; the region comes back, or its cells are decommissioned
//! ```
//! `six`, `witness`, `whatif`, `super_region` and `combined` are stories of their own with the same means.

mod rows;
mod members;
mod death;
mod repair_tool;
pub mod six;
pub mod witness;
pub mod whatif;
pub mod super_region;
pub mod combined;

use crate::{
    calls,
    clock::Time,
    cluster::{Cluster, Layout, OPEN, Process},
    conductor::{Act, Phase},
    network::Network,
    planted::Planted,
    story::{CLIENTS, Failure, Play},
    tally::Counts,
    trace::Trace,
};
use control::{
    registry,
    view::{Health, NEVER, View},
};
use kv::{DomicileDescriptor, DomicileId, Key, Request, SurvivalGoal, key, request::AdminSplit};
use prost::Message;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use rows::Rows;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const REGIONS: [&str; 3] = ["eu", "us", "ap"];
const LAYOUT: Layout = Layout {
    regions: &["eu", "us", "ap", "eu", "us", "ap", "eu", "us", "ap"],
    lost_after: Duration::from_secs(45),
    collect_after: Duration::from_secs(3_600),
};
/// The hosts after these join later.
const FOUNDERS: usize = 6;

/// At home in the region that dies, with the goal to survive that.
const SPREAD: DomicileId = OPEN;
/// At home in the region that dies, with only non-voters elsewhere.
const CONFINED: DomicileId = DomicileId(OPEN.0 + 1);
/// At home in another region.
const ELSEWHERE: DomicileId = DomicileId(OPEN.0 + 2);
const DOMICILES: [DomicileId; 3] = [SPREAD, CONFINED, ELSEWHERE];

const TURMOIL: Duration = Duration::from_secs(15);
/// Virtual time that the control plane may take for anything.
const PATIENCE: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_secs(1);
const REQUEST_MS: u64 = 3_000;

/// What a run did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub trace: crate::trace::Events,
    pub virtual_s: u64,
    pub crashes: u32,
    pub counts: Counts,
}

struct Story {
    cluster: Arc<Cluster>,
    network: Network,
    /// Stands in a region that stays.
    admin: Process,
    rows: Arc<Rows>,
    /// The region that dies.
    doomed: &'static str,
}

/// Runs one seed.
///
/// # Errors
/// What was wrong.
pub fn run(seed: u64, planted: Planted) -> Result<Report, Failure> {
    calls::in_virtual_time(seed, async move {
        let mut rng = StdRng::seed_from_u64(seed ^ 0xC0_27_01);
        let time = Time::OneRuntime(Instant::now());
        let trace = Trace::new(time.clone());
        let cluster = Cluster::new(rng.random(), LAYOUT, Play::is_skewed(seed), time, trace.clone());
        planted.prepare(&cluster);
        cluster.hosts().into_iter().skip(FOUNDERS).for_each(|host| cluster.lose(host));

        let (network, act) = (Network::new(rng.random(), trace), Act::default());
        let conducting = calls::conduct(cluster.clone(), network.clone(), act.clone(), rng.random());
        let mut regions = REGIONS;
        regions.shuffle(&mut rng);
        let admin = cluster.process(&network, CLIENTS, regions[1]);
        let story =
            Story { cluster: cluster.clone(), network, admin, rows: Arc::default(), doomed: regions[0] };
        story.tell(seed, &act, &mut rng).await?;

        act.set(Phase::End);
        let harm = conducting.await.map_err(|e| Failure::Wrong(format!("the conductor panicked: {e}")))?;
        Ok(Report {
            trace: cluster.trace.take(),
            virtual_s: cluster.time().elapsed().as_secs(),
            crashes: harm.crashes,
            counts: cluster.tally.counts(),
        })
    })
}

impl Story {
    /// Runs one seed of a story whose cells all found the cluster. The administrator stands in `region`.
    fn play(
        seed: u64,
        layout: Layout,
        region: &'static str,
        tell: impl AsyncFnOnce(&Story, &Act, &mut StdRng) -> Result<(), Failure>,
    ) -> Result<Report, Failure> {
        calls::in_virtual_time(seed, async move {
            let mut rng = StdRng::seed_from_u64(seed ^ 0xC0_91_E5);
            let time = Time::OneRuntime(Instant::now());
            let trace = Trace::new(time.clone());
            let cluster = Cluster::new(rng.random(), layout, seed % 2 == 1, time, trace.clone());
            let (network, act) = (Network::new(rng.random(), trace), Act::default());
            let conducting = calls::conduct(cluster.clone(), network.clone(), act.clone(), rng.random());

            let admin = cluster.process(&network, CLIENTS, region);
            let story =
                Story { cluster: cluster.clone(), network, admin, rows: Arc::default(), doomed: region };
            tell(&story, &act, &mut rng).await?;

            act.set(Phase::End);
            let harm =
                conducting.await.map_err(|e| Failure::Wrong(format!("the conductor panicked: {e}")))?;
            Ok(Report {
                trace: cluster.trace.take(),
                virtual_s: cluster.time().elapsed().as_secs(),
                crashes: harm.crashes,
                counts: cluster.tally.counts(),
            })
        })
    }

    /// Six seeds in a row pair each fate of a cell with each fate of the region.
    async fn tell(&self, seed: u64, act: &Act, rng: &mut StdRng) -> Result<(), Failure> {
        let first = DOMICILES.map(|id| domicile(id, self.doomed, SurvivalGoal::Region));
        let booted = self.cluster.boot(&self.network, &self.admin, first.to_vec());
        let booted =
            timeout(PATIENCE, booted).await.map_err(|_| self.stuck("the cluster does not come up"))?;
        booted.map_err(Failure::Wrong)?;
        for (number, id) in (0..).zip(DOMICILES) {
            let writer = self.cluster.process(&self.network, number, self.admin.region);
            tokio::spawn(self.rows.clone().keep_writing(writer.db, id));
        }

        act.set(Phase::Faults);
        self.cluster.bring_back();
        drop(timeout(TURMOIL, self.keep_changing_domiciles(rng)).await);
        act.set(Phase::Peace);
        self.settle_domiciles().await?;

        // The turmoil has taken whole regions down. From here on single cells fail, which is no outage.
        self.rows.take_refusal();
        match seed % 2 {
            0 => self.retire_a_cell(rng).await?,
            _ => self.restore_an_old_disk(rng).await?,
        }
        self.come_to_rest().await?;
        if let Some(refusal) = self.rows.take_refusal() {
            return Err(Failure::Wrong(format!("a failover was taken for a missing region: {refusal}")));
        }

        self.kill_region(rng).await?;
        let kept = match seed % 3 {
            0 => self.revive_region().await?,
            _ => self.give_region_up().await?,
        };
        for id in kept {
            self.eventually("rows are lost", async || self.rows.check_present(&self.admin.db, *id).await)
                .await?;
        }
        self.cluster.failure().map_or(Ok(()), |failure| Err(Failure::Wrong(failure)))
    }

    async fn keep_changing_domiciles(&self, rng: &mut StdRng) {
        loop {
            let id = DOMICILES[rng.random_range(0..DOMICILES.len())];
            let goal = if rng.random() { SurvivalGoal::Zone } else { SurvivalGoal::Region };
            if self.alter(id, REGIONS[rng.random_range(0..REGIONS.len())], goal).await.is_ok() {
                self.cluster.tally.count("changed domiciles");
            }
            sleep(Duration::from_millis(rng.random_range(100..4_000))).await;
        }
    }

    /// Gives each domicile the place that its name says.
    async fn settle_domiciles(&self) -> Result<(), Failure> {
        // With several ranges, a new client needs the addressing rows of the domicile.
        let split = Request::AdminSplit(AdminSplit { key: rows::key(CONFINED, 10) });
        let cut = async || self.admin.db.send(vec![split.clone()], REQUEST_MS).await.map_err(text);
        self.eventually("a range is not split", cut).await?;

        // An earlier change may still be on its way.
        sleep(Duration::from_millis(crate::network::LATE_MS_MAX)).await;
        self.alter(SPREAD, self.doomed, SurvivalGoal::Region).await?;
        self.alter(CONFINED, self.doomed, SurvivalGoal::Zone).await?;
        self.alter(ELSEWHERE, self.admin.region, SurvivalGoal::Zone).await?;
        self.come_to_rest().await
    }

    /// Writes a domicile's row, as ALTER DATABASE does.
    async fn alter(&self, id: DomicileId, home: &str, goal: SurvivalGoal) -> Result<(), Failure> {
        self.cluster.trace.event(format_args!("{id} is to live in {home} and survive a {goal:?}"));
        self.put(key::domicile_row(id), domicile(id, home, goal).encode_to_vec()).await
    }

    async fn put(&self, key: Key, value: Vec<u8>) -> Result<(), Failure> {
        let put = async || self.admin.db.put(key.clone(), value.clone()).await.map_err(text);
        self.eventually("the system domicile is not written", put).await
    }

    /// Waits until every cell is registered, every range lies where it should, and every lease is at home.
    async fn come_to_rest(&self) -> Result<(), Failure> {
        self.eventually("the ranges do not come to rest", async || self.check_rest().await).await
    }

    async fn check_rest(&self) -> Result<(), String> {
        let view = View::read(&self.admin.db, None, NEVER).await.map_err(text)?;
        let states: Vec<_> = view.descriptors.iter().map(|cell| view.state(cell)).collect();
        if states != vec!["live"; self.cluster.layout.regions.len()] || !view.silent.is_empty() {
            return Err(format!("the cells are {states:?}, and {:?} do not answer", view.silent));
        }

        for (range, advice) in view.ranges.iter().zip(view.advise()) {
            let health = view.health(range);
            if range.is_changing() || advice.is_change() || advice.has_no_place || health != Health::Ok {
                return Err(format!("{} is {}: {}", range.id(), health.name(), advice.why));
            }

            let info = registry::range_info(&self.admin.db, range.span.start.clone(), REQUEST_MS).await;
            let holder = info.map_err(text)?.lease.and_then(|lease| self.cluster.book.cell(lease.store()));
            if view.domicile(range).home().is_some_and(|home| holder.is_none_or(|cell| cell.region != home)) {
                return Err(format!("the lease of {} is not at home", range.id()));
            }
        }
        Ok(())
    }

    /// Repeats an attempt until it succeeds. The failure shows its last error.
    async fn eventually<T>(
        &self,
        what: &str,
        attempt: impl AsyncFn() -> Result<T, String>,
    ) -> Result<T, Failure> {
        let until = Instant::now() + PATIENCE;
        loop {
            match timeout(PATIENCE, attempt()).await.map_err(text).flatten() {
                Ok(value) => return Ok(value),
                Err(why) if Instant::now() >= until => return Err(self.stuck(&format!("{what}: {why}"))),
                Err(_) => sleep(LOOK_EVERY).await,
            }
        }
    }

    fn stuck(&self, what: &str) -> Failure {
        let stuck = || Failure::Stuck(format!("{what}{}", self.cluster.describe()));
        self.cluster.failure().map_or_else(stuck, Failure::Wrong)
    }
}

/// A domicile of a database with all three regions.
fn domicile(id: DomicileId, home: &str, goal: SurvivalGoal) -> DomicileDescriptor {
    DomicileDescriptor {
        domicile_id: id.0,
        name: format!("shop/{id}"),
        regions: REGIONS.map(str::to_owned).to_vec(),
        home_region: home.to_owned(),
        voters: if goal == SurvivalGoal::Region { 5 } else { 3 },
        survival: goal as i32,
        non_voters: true,
        ..Default::default()
    }
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
