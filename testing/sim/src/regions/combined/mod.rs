//! The combined scenario, in which all mechanisms of recovery and reshaping meet under transactions.
//!
//! The other scenarios test one mechanism each, but bugs tend to appear where two of them meet. This one has three regions of two cells
//! and a witness, and in odd seeds a spare cell. One domicile has six voters, and another has four full voters and the witness.
//!
//! A seed runs every [`Stage`] in a random order. During each stage, transactions span both domiciles while their ranges split and merge.
//! After each stage, every range must regain its voters, the history must be serializable, and all replicas must be equal. A later stage
//! could otherwise hide a difference by replacing the replica. Finally, the run fails if it has not reached each mechanism.

mod clients;
mod reshaper;
mod world;
mod stages;
mod disasters;

use super::{Report, Story};
use crate::{cluster::Cluster, planted::Planted, story::Failure};
use kv::Key;
use rand::{SeedableRng, rngs::StdRng, seq::SliceRandom};
use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};
use tokio::time::sleep;
use world::World;

const WATCH_EVERY: Duration = Duration::from_millis(250);

/// One kind of trouble.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Random crashes, partitions, slow disks and clock jumps.
    Turmoil,
    /// A leaseholder loses its links to the clients, and then to the other cells.
    BrokenLinks,
    /// Readers overload one range.
    HotRange,
    /// A file is damaged on a leaseholder and on one of its followers.
    Damage,
    /// Two regions fail in turn, so that only the witness has the newest commits.
    WitnessHandover,
    /// Three of six voters are lost.
    LosslessRepair,
    /// Four or five of six voters are lost, with commits that no survivor has.
    LossyRepair,
}

impl Stage {
    pub const ALL: [Stage; 7] = [
        Stage::Turmoil,
        Stage::BrokenLinks,
        Stage::HotRange,
        Stage::Damage,
        Stage::WitnessHandover,
        Stage::LosslessRepair,
        Stage::LossyRepair,
    ];

    /// Returns all stages in the order of the seed.
    pub fn shuffled(seed: u64) -> Vec<Stage> {
        let mut stages = Stage::ALL.to_vec();
        stages.shuffle(&mut StdRng::seed_from_u64(seed));
        stages
    }

    /// The counters of the cells and of the tally that must be above zero after a run with this stage.
    fn mechanisms(self) -> &'static [&'static str] {
        match self {
            Stage::Turmoil => &["commits", "splits", "merges", reshaper::PROBES],
            Stage::BrokenLinks => &["batches_forwarded", "early_elections", "proposals_overtaken"],
            Stage::HotRange => &["splits_by_load", "leases_renewed", "messages_bundled"],
            Stage::Damage => &["files_damaged", "replicas_given_up", "snapshots_sent"],
            Stage::WitnessHandover => &[disasters::HANDOVERS],
            Stage::LosslessRepair => &[disasters::LOSSLESS_REPAIRS],
            Stage::LossyRepair => &[disasters::LOSSY_REPAIRS],
        }
    }

    async fn play(self, world: &World<'_>) -> Result<(), Failure> {
        match self {
            Stage::Turmoil => stages::turmoil(world).await,
            Stage::BrokenLinks => stages::break_links(world).await,
            Stage::HotRange => stages::overload_a_range(world).await,
            Stage::Damage => stages::damage_files(world).await,
            Stage::WitnessHandover => disasters::hand_over_by_witness(world).await,
            Stage::LosslessRepair => disasters::repair_without_loss(world).await,
            Stage::LossyRepair => disasters::repair_with_loss(world).await,
        }
    }
}

/// Runs the stages with one seed.
///
/// # Errors
/// The first violation, with the stage in which it appeared.
pub fn run(seed: u64, stages: &[Stage], planted: Planted) -> Result<Report, Failure> {
    Story::play(seed, world::layout(seed), world::SURVIVING, async |story, act, _| {
        let world = World::boot(story, act, planted).await?;
        for (index, stage) in stages.iter().enumerate() {
            story.cluster.trace.event(format_args!("stage {stage:?} begins"));
            let outcome = tokio::select! {
                biased;
                violation = watch(&story.cluster) => Err(Failure::Wrong(violation + &story.cluster.describe())),
                outcome = Box::pin(play_and_check(&world, *stage)) => outcome,
            };

            let now_ms = story.cluster.time().elapsed().as_millis();
            outcome.map_err(|failure| failure.within(&format!("{:?} at {now_ms} ms", &stages[..=index])))?;
        }
        check_coverage(&story.cluster, stages)
    })
}

async fn play_and_check(world: &World<'_>, stage: Stage) -> Result<(), Failure> {
    world.clients.start();
    stage.play(world).await?;

    world.await_full_replication().await?;
    world.check_history().await?;
    world.compare_replicas().await
}

/// Returns the first violation that no client can see. It polls, because a crash erases the evidence.
async fn watch(cluster: &Cluster) -> String {
    // Neither a split nor a merge changes the first key of a range.
    let mut starts: BTreeMap<u64, Key> = BTreeMap::new();
    loop {
        for (store, cell) in cluster.serving() {
            if let Some((range, why)) = cell.quarantined().pop_first() {
                return format!("{range} is quarantined on {store}: {why}");
            }
            if cell.counters().assertions_failed.load(Ordering::Relaxed) > 0 {
                let cause = cluster.failure().unwrap_or_else(|| "SIM_LOG=error shows it".to_owned());
                return format!("an assertion has failed on {store}: {cause}");
            }
        }
        if let Some(failure) = cluster.failure() {
            return failure;
        }
        for (id, range) in cluster.newest_ranges() {
            if *starts.entry(id).or_insert_with(|| range.span.start.clone()) != range.span.start {
                return format!("two ranges have had the id {id}");
            }
        }
        sleep(WATCH_EVERY).await;
    }
}

/// Checks that each mechanism was reached, and adds its count to the report.
fn check_coverage(cluster: &Cluster, stages: &[Stage]) -> Result<(), Failure> {
    for mechanism in stages.iter().flat_map(|stage| stage.mechanisms()) {
        if cluster.tally.raise_to(mechanism, cluster.total(mechanism)) == 0 {
            return Err(Failure::Stuck(format!("the run never reached this mechanism: {mechanism}")));
        }
    }
    Ok(())
}
