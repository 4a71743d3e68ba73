//! The one next step of a database: a pure function of what is wanted, what Kubernetes has and what the cells say.
//!
//! ```text
//! first that fits   no cluster          make one, when enough cells wait
//!                   routers left over   remove them, when those of every region are ready
//!                   leaving, but wanted take the order back
//!                   replicas of ranges  tell the cells the number
//!                   too many cells      empty the last of a StatefulSet; when it is empty, remove it with its volume. Those of a region
//!                                       that a database still has stay: its rows would lose their home
//!                   old templates       restart one cell, when the others can do without it
//!                   missing cells       wait
//!                   a new release       finish the upgrade, when all pods run it and the spec does not hold it
//! ```
//! Since it looks at the world and not at what it did before, it goes on after any interruption, and a change of mind is followed
//! at once.

use crate::cells::Cluster;
use crate::names::Names;
use crate::observe::{CellPod, Observed};
use crate::zones::zones;
use crds::{DatabaseSpec, Operation};
use proto::wire::{CellOverview, OverviewReply};
use std::collections::{BTreeMap, BTreeSet};

#[cfg(test)]
mod tests;

/// The databases of each region, by SQL; `None`: SQL was not asked, or did not answer.
pub type Homes = Option<BTreeMap<String, Vec<String>>>;

/// What to do now. Each can be done twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Nothing,
    Initialize {
        to: String,
        addresses: Vec<String>,
    },
    /// Replicas of each range.
    Configure {
        voters: u32,
    },
    /// Order a cell to become empty, or take that back.
    Decommission {
        store: u64,
        cancel: bool,
    },
    /// The last pod of a StatefulSet goes, and its volume with it.
    RemoveLast {
        set: String,
        pod: String,
        left: i32,
    },
    /// Deployments of routers, with the Services of their names: of regions that are gone, or from before routers knew theirs.
    RemoveRouters {
        names: Vec<String>,
    },
    /// `gently`: only if no other cell is missed, which Kubernetes knows at that moment.
    Restart {
        pod: String,
        gently: bool,
    },
    /// The pod comes back with an empty volume: its store was decommissioned, and is wanted again.
    Renew {
        pod: String,
    },
    /// Raises the cluster's version, which closes the way back to the previous image.
    FinishUpgrade,
}

/// The step, and what people are told.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    pub step: Step,
    pub operation: Option<Operation>,
    /// Every cell has the newest template.
    pub rolled: bool,
    /// One cell may be evicted now.
    pub may_evict: bool,
}

struct View<'a> {
    names: &'a Names,
    observed: &'a Observed,
    homes: &'a Homes,
    wanted: BTreeMap<String, i32>,
}

/// A StatefulSet with more cells than wanted.
struct Surplus<'a> {
    set: &'a String,
    /// Cells that it has.
    there: i32,
    /// The pod that goes first.
    last: String,
    /// How many go.
    count: i32,
    /// Why none goes now.
    stays: Option<String>,
}

fn operation(kind: &str, message: String) -> Option<Operation> {
    Some(Operation { kind: kind.to_owned(), message })
}

/// Regions that have cells and are not in the spec any more.
pub fn leaving_regions(spec: &DatabaseSpec, cluster: &Cluster) -> BTreeSet<String> {
    let Cluster::Running(overview) = cluster else { return BTreeSet::new() };
    let there = overview.cells.iter().filter(|c| c.state != "decommissioned").map(|c| &c.region);
    there.filter(|region| !spec.regions.iter().any(|r| r.name == **region)).cloned().collect()
}

/// Decides. `is_known`: there was a cluster of this name, by its Secret; then none is ever made anew.
pub fn decide(
    spec: &DatabaseSpec,
    names: &Names,
    observed: &Observed,
    cluster: &Cluster,
    homes: &Homes,
    is_known: bool,
) -> Decision {
    let wanted = zones(spec).iter().map(|z| (names.cells_of(&z.name), z.cells)).collect();
    let view = View { names, observed, homes, wanted };
    let rolled = !observed.cells.iter().any(|c| c.outdated);
    let (step, operation, may_evict) = match cluster {
        Cluster::Silent if is_known => {
            (Step::Nothing, operation("Start", "waiting for the cells to start".to_owned()), false)
        }
        Cluster::Silent => {
            (Step::Nothing, operation("Initialize", "waiting for the first cells".to_owned()), false)
        }
        Cluster::Stuck(_) => (view.mend(), None, false),
        Cluster::New { .. } if is_known => {
            (view.mend(), operation("Start", "waiting for cells that hold data".to_owned()), false)
        }
        Cluster::New { waiting } => {
            let first = waiting.iter().find(|w| w.begun).or(waiting.first());
            let regions: BTreeSet<&str> = waiting.iter().map(|w| w.region.as_str()).collect();
            let enough =
                waiting.len() >= REPLICAS_FIRST && regions.len() >= spec.regions.len().min(REPLICAS_FIRST);
            let step = match first {
                Some(first) if enough || first.begun => Step::Initialize {
                    to: first.address.clone(),
                    addresses: waiting.iter().map(|w| w.address.clone()).collect(),
                },
                _ => view.mend(),
            };
            (step, operation("Initialize", "making the cluster".to_owned()), false)
        }
        Cluster::Running(overview) => {
            let (step, operation) = view.change(spec, overview);
            (step, operation, may_evict(overview))
        }
    };
    Decision { step, operation, rolled, may_evict }
}

/// Whether the disruption budget allows an eviction. It cannot tell cells apart, so every cell must be free to stop.
fn may_evict(overview: &OverviewReply) -> bool {
    overview.under_replicated == 0
        && overview.cells.iter().all(|c| c.why_not_stop.is_empty() && c.state != "silent")
}

/// Cells that a cluster begins with, at least: replicas of its first range.
const REPLICAS_FIRST: usize = 3;

impl View<'_> {
    /// While the cluster does not answer: an old pod that does not run is of no use to anybody, and its successor may be.
    fn mend(&self) -> Step {
        let broken = |c: &&CellPod| c.outdated && !c.ready && !c.terminating && c.trouble.is_some();
        match self.observed.cells.iter().find(broken) {
            Some(pod) => Step::Restart { pod: pod.name.clone(), gently: false },
            None => Step::Nothing,
        }
    }
    fn store<'o>(&self, overview: &'o OverviewReply, pod: &str) -> Option<&'o CellOverview> {
        let address = self.names.cell_address(pod);
        // A lost volume leaves an old store of the same address behind.
        overview
            .cells
            .iter()
            .filter(|c| c.address == address)
            .max_by_key(|c| (c.state != "silent", c.store_id))
    }
    fn is_wanted(&self, pod: &CellPod) -> bool {
        self.wanted.get(&pod.set).is_some_and(|n| pod.ordinal < *n)
    }
    fn change(&self, spec: &DatabaseSpec, overview: &OverviewReply) -> (Step, Option<Operation>) {
        let is_left_over =
            |name: &String| !spec.regions.iter().any(|r| self.names.routers_of(&r.name) == *name);
        let left_over: Vec<String> =
            self.observed.routers.iter().map(|r| r.name.clone()).filter(is_left_over).collect();
        if !left_over.is_empty() && self.observed.region_without_routers(self.names, spec).is_none() {
            let text = format!("{} goes: each region has its own routers", left_over.join(", "));
            return (Step::RemoveRouters { names: left_over }, operation("RemoveRouters", text));
        }
        for pod in self.observed.cells.iter().filter(|p| self.is_wanted(p) && !p.terminating) {
            let Some(cell) = self.store(overview, &pod.name) else { continue };
            let step = match cell.state.as_str() {
                "leaving" => Step::Decommission { store: cell.store_id, cancel: true },
                "decommissioned" => Step::Renew { pod: pod.name.clone() },
                _ => continue,
            };
            return (step, operation("AddCells", format!("{} stays after all", pod.name)));
        }
        if let Ok(voters) = u32::try_from(spec.replicas)
            && voters != overview.voters
        {
            let text = format!("ranges get {voters} replicas, after {}", overview.voters);
            return (Step::Configure { voters }, operation("SetReplicas", text));
        }
        let surplus = self.surplus(spec, overview);
        if let Some(done) = self.remove(overview, &surplus) {
            return done;
        }
        if let Some(done) = self.roll(overview) {
            return done;
        }
        let pods = || self.wanted.iter().flat_map(|(set, n)| (0..*n).map(move |i| format!("{set}-{i}")));
        let is_ready =
            |name: &String| self.observed.cells.iter().any(|p| p.name == *name && p.ready && !p.terminating);
        // One that was a member before is not new but missing: the status says so.
        let is_new = |name: &String| !is_ready(name) && self.store(overview, name).is_none();
        if pods().any(|p| is_new(&p)) {
            let (ready, all) = (pods().filter(is_ready).count(), pods().count());
            return (Step::Nothing, operation("AddCells", format!("{ready} of {all} cells are ready")));
        }
        if let Some(done) = self.finish_upgrade(spec, overview) {
            return done;
        }
        let held = surplus.into_iter().find_map(|s| s.stays);
        (Step::Nothing, held.and_then(|why| operation("RemoveCells", why)))
    }

    /// Every cell has the newest template by now. The routers must have followed.
    fn finish_upgrade(
        &self,
        spec: &DatabaseSpec,
        overview: &OverviewReply,
    ) -> Option<(Step, Option<Operation>)> {
        let upgrade = overview.upgrade.as_ref().filter(|upgrade| !upgrade.pending_version.is_empty())?;
        if spec.hold_upgrade == Some(true) {
            return None;
        }

        let Observed { routers, cell_images, .. } = self.observed;
        let routers_follow = routers.iter().all(|r| r.settled && cell_images.iter().eq(&r.image));
        let (step, text) = match upgrade.obstacles.first() {
            _ if !routers_follow => (Step::Nothing, "waiting for the routers to restart".to_owned()),
            Some(obstacle) => (Step::Nothing, format!("waiting, because {obstacle}")),
            None => (Step::FinishUpgrade, format!("the cluster gets version {}", upgrade.pending_version)),
        };
        Some((step, operation("FinishUpgrade", text)))
    }

    /// StatefulSets with more cells than wanted.
    fn surplus(&self, spec: &DatabaseSpec, overview: &OverviewReply) -> Vec<Surplus<'_>> {
        let mut out = Vec::new();
        for (set, there) in &self.observed.sets {
            let count = there - self.wanted.get(set).copied().unwrap_or(0);
            let last = format!("{set}-{}", there - 1);
            let stays = self.store(overview, &last).and_then(|cell| self.why_region_stays(spec, cell));
            if count > 0 {
                out.push(Surplus { set, there: *there, last, count, stays });
            }
        }
        out
    }
    /// Why the cells of a region that the spec does not have stay, if they do.
    fn why_region_stays(&self, spec: &DatabaseSpec, cell: &CellOverview) -> Option<String> {
        let region = &cell.region;
        if cell.state == "decommissioned" || spec.regions.iter().any(|r| r.name == *region) {
            return None;
        }
        let Some(homes) = self.homes else {
            return Some(format!("region {region} goes when SQL says that no database has it"));
        };
        let databases = homes.get(region)?.join(", ");
        Some(format!("region {region} keeps its cells while databases have it: {databases}"))
    }
    /// One cell at a time, the last of a StatefulSet: Kubernetes removes no other.
    fn remove(&self, overview: &OverviewReply, surplus: &[Surplus<'_>]) -> Option<(Step, Option<Operation>)> {
        let may_go = || surplus.iter().filter(|s| s.stays.is_none());
        let Surplus { set, there, last: pod, .. } = may_go().next()?;
        let count: i32 = may_go().map(|s| s.count).sum();
        let more = if count > 1 { format!("; {} more after it", count - 1) } else { String::new() };
        let still_holds = |c: &&CellOverview| c.state != "decommissioned" || c.replicas > 0;
        Some(match self.store(overview, pod).filter(still_holds) {
            Some(cell) => {
                let text = format!("{pod}: {} replicas to move{more}", cell.replicas);
                (Step::Decommission { store: cell.store_id, cancel: false }, operation("RemoveCells", text))
            }
            None => {
                let step = Step::RemoveLast { set: (*set).clone(), pod: pod.clone(), left: there - 1 };
                (step, operation("RemoveCells", format!("{pod} is empty and goes{more}")))
            }
        })
    }
    fn roll(&self, overview: &OverviewReply) -> Option<(Step, Option<Operation>)> {
        let outdated: Vec<&CellPod> = self.observed.cells.iter().filter(|p| p.outdated).collect();
        if outdated.is_empty() {
            return None;
        }
        let tell = |text: String| operation("RollCells", format!("{text}; {} to go", outdated.len()));
        if let Some(pod) = self.observed.cells.iter().find(|p| p.terminating) {
            return Some((Step::Nothing, tell(format!("{} restarts", pod.name))));
        }
        // What does not run cannot be missed, and holds up the others. It may still vote, though.
        let is_missed = |p: &&&CellPod| {
            self.store(overview, &p.name).is_some_and(|c| c.state != "silent" && !c.why_not_stop.is_empty())
        };
        if let Some(pod) = outdated.iter().find(|p| !p.ready && !is_missed(p)) {
            let step = Step::Restart { pod: pod.name.clone(), gently: false };
            return Some((step, tell(format!("{} restarts", pod.name))));
        }
        let there: i32 = self.observed.sets.values().sum();
        if let Some(pod) = self.observed.cells.iter().find(|p| !p.ready) {
            return Some((Step::Nothing, tell(format!("waiting for {}", pod.name))));
        }
        if i32::try_from(self.observed.cells.len()).is_ok_and(|n| n < there) {
            return Some((Step::Nothing, tell("waiting for a cell to come back".to_owned())));
        }
        if may_evict(overview)
            && let Some(pod) = outdated.iter().find(|pod| self.store(overview, &pod.name).is_some())
        {
            let step = Step::Restart { pod: pod.name.clone(), gently: true };
            return Some((step, tell(format!("{} restarts", pod.name))));
        }

        // Numbers of ranges would change the text all the time.
        let why = overview.cells.iter().map(|cell| &cell.why_not_stop).find(|why| !why.is_empty());
        tracing::debug!(why, "no cell may stop now");
        Some((Step::Nothing, tell("waiting until a cell may stop".to_owned())))
    }
}
