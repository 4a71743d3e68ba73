//! The cluster of the combined scenario, and the checks that follow each stage.

use super::{clients::Clients, reshaper::Reshaper};
use crate::{
    cluster::{Cluster, Layout, Process, WITNESS_REGION},
    conductor::{Act, Phase},
    merges,
    planted::Planted,
    regions::{PATIENCE, REQUEST_MS, Story, domicile, text},
    sessions::{DOMICILES, Row},
    story::{CLIENTS, Failure},
    wires::Host,
};
use cell::node::{CellConfig, describe_comparison};
use control::{
    registry,
    seam::CellPolicies,
    view::{Health, NEVER, View},
};
use futures::future::join_all;
use kv::{
    DomicileDescriptor, DomicileId, Key, RangeDescriptor, Request, SurvivalGoal, key, request::AdminSplit,
};
use parking_lot::Mutex;
use prost::Message;
use rand::RngExt;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use txn::{Db, TxnOptions};
use workload::ClientError;

/// This domicile has two voters in each large region.
pub const SIX_VOTERS: DomicileId = DOMICILES[0];
/// This domicile has two voters in [`PRIMARY`], two in [`SURVIVING`], and the witness.
pub const WITNESSED: DomicileId = DOMICILES[1];

pub const PRIMARY: &str = "eu";
/// At least one cell of this region survives every disaster.
pub const SURVIVING: &str = "us";
/// This region is lost in every repair.
pub const DOOMED: &str = "ap";
/// The last cell is the spare one.
const CELLS: &[&str] = &[PRIMARY, SURVIVING, DOOMED, PRIMARY, SURVIVING, DOOMED, WITNESS_REGION, PRIMARY];
const VOTERS_IN_REGION_MAX: usize = 2;

const SCRUB_EVERY: Duration = Duration::from_secs(5);
/// A cell is fully busy at about 240 reads a second.
const CAPACITY_US: u64 = 6_000;
/// No checker reads this table, which directly follows the receipts of the sessions.
const SCRATCH_TABLE: key::TableId = 152;

/// Odd seeds rebuild some replicas on a spare cell, and even seeds rebuild all of them in place.
pub fn layout(seed: u64) -> Layout {
    let regions = &CELLS[..CELLS.len() - usize::from(seed.is_multiple_of(2))];
    Layout { regions, lost_after: Duration::from_secs(3_600), collect_after: Duration::from_secs(3_600) }
}

pub fn scratch_key(domicile: DomicileId) -> Key {
    key::index_prefix(domicile, SCRATCH_TABLE, 1).into()
}

struct FrequentScrubs;

impl CellPolicies for FrequentScrubs {
    fn apply(&self, config: CellConfig, _: &Db) -> CellConfig {
        CellConfig { scrub_every: SCRUB_EVERY, ..config }
    }
}

pub(super) struct World<'a> {
    pub story: &'a Story,
    pub cluster: &'a Cluster,
    pub act: &'a Act,
    pub clients: Arc<Clients>,
    pub planted: Planted,
    admin: Mutex<Process>,
}

impl<'a> World<'a> {
    /// Call it before any cell has started.
    pub async fn boot(story: &'a Story, act: &'a Act, planted: Planted) -> Result<World<'a>, Failure> {
        let cluster = &story.cluster;
        planted.prepare(cluster);
        cluster.cell_policies.get_or_init(|| Arc::new(FrequentScrubs));
        cluster.capacity_us.get_or_init(|| CAPACITY_US);
        // An interrupted `init` would leave ranges of three voters behind, and no repair could be lossless.
        act.set(Phase::Peace);

        let with_six_voters =
            |row| DomicileDescriptor { voters: 6, survival: SurvivalGoal::ZoneAndNode as i32, ..row };
        let ledger = DomicileDescriptor::anywhere("ledger/primary".to_owned());
        let regions = [PRIMARY, SURVIVING, WITNESS_REGION].map(str::to_owned).to_vec();
        let wanted = vec![
            with_six_voters(DomicileDescriptor { domicile_id: SIX_VOTERS.0, ..ledger }),
            DomicileDescriptor { regions, ..domicile(WITNESSED, PRIMARY, SurvivalGoal::Region) },
        ];
        let booted = timeout(PATIENCE, cluster.boot(&story.network, &story.admin, wanted)).await;
        booted.map_err(|_| story.stuck("the cluster does not come up"))?.map_err(Failure::Wrong)?;

        // The first database stays empty, so its range meets each disaster while it is quiesced.
        let first = registry::domiciles(&story.admin.db)
            .await
            .into_iter()
            .flatten()
            .find(|row| row.name == "app/primary");
        let first = first.ok_or_else(|| story.stuck("the first database has no domicile"))?;
        story.put(key::domicile_row(first.id()), with_six_voters(first).encode_to_vec()).await?;

        let clients = Clients::new(cluster.clone(), story.network.clone());
        let world = World { story, cluster, act, clients, planted, admin: Mutex::new(story.admin.clone()) };
        for domicile in DOMICILES {
            // The range of the addressing rows never merges.
            world.split_for_good(key::index_span(domicile, key::TABLE_META, 1).end).await?;
        }
        world.await_full_replication().await?;
        world.begin_history().await?;
        Ok(world)
    }

    /// The administrator's connection.
    pub fn db(&self) -> Db {
        self.admin.lock().db.clone()
    }

    pub fn restart_admin(&self) {
        let process = self.cluster.process(&self.story.network, CLIENTS, SURVIVING);
        std::mem::replace(&mut *self.admin.lock(), process).life.end();
    }

    pub fn choose<T: Copy>(&self, among: &[T]) -> T {
        among[self.cluster.draw(|rng| rng.random_range(0..among.len()))]
    }

    pub fn reshaper(&self) -> Reshaper<'_> {
        Reshaper { cluster: self.cluster, db: self.db() }
    }

    /// Splits a range at a key that the placement driver never merges away.
    pub async fn split_for_good(&self, key: Key) -> Result<(), Failure> {
        let request = Request::AdminSplit(AdminSplit { key });
        let split = async || self.db().send(vec![request.clone()], REQUEST_MS).await.map(drop).map_err(text);
        self.story.eventually("a range is not split", split).await
    }

    /// Cuts the links between a host and all other cells. Clients still reach it.
    pub fn isolate(&self, host: Host) {
        self.cluster.trace.event(format_args!("{host} is parted from all cells"));
        for other in self.cluster.hosts() {
            self.story.network.part(host.0, other.0);
            self.story.network.part(other.0, host.0);
        }
    }

    /// Runs `work` while ranges split and merge.
    pub async fn while_reshaping<T>(&self, work: impl Future<Output = T>) -> T {
        let reshaper = self.reshaper();
        tokio::select! {
            biased;
            outcome = work => outcome,
            () = reshaper.work() => unreachable!("the reshaper never returns"),
        }
    }

    /// Waits for a condition. `failure` describes the run in which it never holds.
    pub async fn until(&self, failure: &str, holds: impl Fn() -> bool) -> Result<(), Failure> {
        self.story.eventually(failure, async || holds().then_some(()).ok_or_else(|| text("timed out"))).await
    }

    /// Returns the host that holds the lease of the key's range, and that range.
    pub async fn leaseholder(&self, key: &Key) -> Result<(Host, Arc<RangeDescriptor>), Failure> {
        let find = async || {
            self.db().get(key.clone()).await.map_err(text)?;
            let mut replicas = self.cluster.serving().into_iter().flat_map(|(_, cell)| cell.ranges());
            let holder = replicas.find(|replica| replica.leaseholder && replica.descriptor.contains(key));
            let found =
                holder.and_then(|holder| Some((self.cluster.host(holder.lease.store())?, holder.descriptor)));
            found.ok_or_else(|| text("no replica holds it"))
        };
        self.story.eventually("a range has no lease", find).await
    }

    /// Waits until a transaction has read all rows of the clients, and another has written to both domiciles.
    pub async fn await_service(&self, when: &str) -> Result<(), Failure> {
        let keys: Vec<Key> = Row::all().map(Row::key).collect();
        let serve = async || {
            self.db().begin(TxnOptions::default()).get_many(&keys).await.map_err(text)?;
            let writer = self.db().begin(TxnOptions::default());
            for domicile in DOMICILES {
                writer.put(scratch_key(domicile), vec![0]).await.map_err(text)?;
            }
            writer.commit().await.map(drop).map_err(text)
        };
        self.story.eventually(&format!("the ranges do not serve {when}"), serve).await
    }

    /// Gives the clients' rows their first values.
    pub async fn begin_history(&self) -> Result<(), Failure> {
        let fill = async || self.clients.sessions().fill(&self.db()).await.map_err(text);
        self.story.eventually("the clients' rows cannot be written", fill).await
    }

    /// Stops the clients, and checks that their history is serializable and that no acknowledged commit is lost.
    pub async fn check_history(&self) -> Result<(), Failure> {
        self.until("a client hangs", || self.clients.stop()).await?;
        let judge = async || match self.clients.sessions().judge(&self.db()).await {
            Err(ClientError::Fatal(violation)) => Ok(Err(Failure::Wrong(violation))),
            other => other.map(Ok).map_err(text),
        };
        self.story.eventually("the history cannot be read", judge).await?
    }

    /// Waits until each key has one range, and each range has all its voters and can lose any region.
    pub async fn await_full_replication(&self) -> Result<(), Failure> {
        let check = async || {
            self.cluster.newest_ranges().values().try_for_each(|range| self.check_voters(range))?;
            merges::check(self.cluster)?;
            if !self.cluster.all_serve() || !self.cluster.is_whole() {
                return Err(text("a cell or a replica is missing"));
            }

            // The addressing rows and the registry must agree.
            let view = View::read(&self.db(), None, NEVER).await.map_err(text)?;
            view.ranges.iter().try_for_each(|range| match view.health(range) {
                Health::Ok => self.check_voters(range).map_err(|why| format!("by its addressing row, {why}")),
                health => Err(format!("{} is {}", range.id(), health.name())),
            })
        };
        self.story.eventually("the ranges do not regain their voters", check).await
    }

    fn check_voters(&self, range: &RangeDescriptor) -> Result<(), String> {
        let voters = range.replicas.iter().filter(|replica| replica.votes());
        let hosts = voters.filter_map(|voter| self.cluster.host(voter.store()));
        let regions: Vec<&str> = hosts.map(|host| self.cluster.region(host)).collect();

        let wanted = if range.domicile() == WITNESSED { 5 } else { 6 };
        let is_crowded =
            |region| regions.iter().filter(|other| *other == region).count() > VOTERS_IN_REGION_MAX;
        if range.is_changing() || regions.len() != wanted || regions.iter().any(is_crowded) {
            return Err(format!(
                "{} has live voters in {regions:?}, and is changing: {}",
                range.id(),
                range.is_changing()
            ));
        }
        Ok(())
    }

    /// Runs the product's comparison of replicas on every range.
    pub async fn compare_replicas(&self) -> Result<(), Failure> {
        let compare = async || {
            let (_, cell) = self.cluster.serving().pop().ok_or_else(|| text("no cell runs"))?;
            let ranges = self.cluster.newest_ranges();
            let comparisons = join_all(ranges.values().map(|range| cell.compare_replicas(range))).await;

            if let Some(different) = comparisons.iter().find(|comparison| comparison.groups.len() > 1) {
                return Ok(Err(Failure::Wrong(format!(
                    "replicas differ: {}",
                    describe_comparison(different)
                ))));
            }
            match comparisons
                .iter()
                .find(|comparison| comparison.groups.is_empty() || !comparison.omissions.is_empty())
            {
                Some(incomplete) => Err(describe_comparison(incomplete)),
                None => Ok(Ok(())),
            }
        };
        self.story.eventually("some replicas cannot be compared", compare).await?
    }
}
