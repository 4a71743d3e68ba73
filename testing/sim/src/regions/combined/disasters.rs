//! The stages of the combined scenario in which whole regions fail.

use super::{
    clients::await_burst,
    world::{DOOMED, PRIMARY, SIX_VOTERS, SURVIVING, WITNESSED, World, scratch_key},
};
use crate::{
    cluster::WITNESS_REGION,
    network::LATE_MS_MAX,
    planted::Planted,
    regions::{
        repair_tool::{self, Tool},
        text,
    },
    sessions::{self, DOMICILES},
    story::Failure,
    wires::Host,
};
use control::repair::{Choice, Loss};
use kv::{Bytes, Key, StoreId, Timestamp};
use rand::RngExt;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;
use txn::{ScanOptions, TxnOptions};

pub const HANDOVERS: &str = "handovers by the witness";
pub const LOSSLESS_REPAIRS: &str = "lossless repairs";
pub const LOSSY_REPAIRS: &str = "lossy repairs";

/// Writes that lengthen a log between two looks at whether it was purged.
const FILLER_WRITES: usize = 3;
/// The log of a new range counts as purged up to an index below this.
const PURGE_MARGIN: u64 = 20;

/// One region is down until the other has purged the log that it lacks. Then the regions swap, and only the witness can catch it up.
pub async fn hand_over_by_witness(world: &World<'_>) -> Result<(), Failure> {
    let (cluster, key) = (world.cluster, scratch_key(WITNESSED));
    let [first, second] = world.choose(&[[PRIMARY, SURVIVING], [SURVIVING, PRIMARY]]);
    let handover = async {
        await_burst(cluster).await;
        world.story.lose_region(first);
        world.await_service("without one region").await?;
        await_purge(world, &key).await?;

        // The witness gets its turn to purge, which comes as often as a burst.
        await_burst(cluster).await;
        await_burst(cluster).await;
        cluster.bring_back();
        world.story.lose_region(second);
        world.await_service("from the log of the witness").await
    };
    world.while_reshaping(handover).await?;

    cluster.tally.count(HANDOVERS);
    cluster.bring_back();
    Ok(())
}

/// Writes the key until a replica of its range has purged all entries that exist now.
async fn await_purge(world: &World<'_>, key: &Key) -> Result<(), Failure> {
    let replicas = || world.cluster.serving().into_iter().flat_map(|(_, cell)| cell.ranges());
    let before: Vec<_> = replicas().collect();

    let purge = async || {
        for _ in 0..FILLER_WRITES {
            world.db().put(key.clone(), vec![0]).await.map_err(text)?;
        }
        let is_purged = replicas().filter(|now| now.descriptor.contains(key)).any(|now| {
            let earlier = before.iter().filter(|old| old.descriptor.id() == now.descriptor.id());
            now.purged_index > earlier.map(|old| old.applied_index).max().unwrap_or(0) + PURGE_MARGIN
        });
        is_purged.then_some(()).ok_or_else(|| text("timed out"))
    };
    world.story.eventually("no log is purged while a region is down", purge).await
}

/// Loses three of six voters while a survivor lags behind. The history continues, so the repair must keep every acknowledged commit.
pub async fn repair_without_loss(world: &World<'_>) -> Result<(), Failure> {
    let hosts = world.story.hosts_in(SURVIVING);
    let [further, laggard] = world.choose(&[[hosts[0], hosts[1]], [hosts[1], hosts[0]]]);
    let lost = [world.story.hosts_in(DOOMED), vec![further]].concat();

    let disaster = async {
        lose_with_laggards(world, &lost, &[laggard]).await?;
        repair(world, &lost, Loss::Refused).await?;
        world.await_service("after a lossless repair").await
    };
    world.while_reshaping(disaster).await?;

    world.cluster.tally.count(LOSSLESS_REPAIRS);
    replace(world, &lost);
    Ok(())
}

/// Loses two regions and sometimes a further cell while the survivors lag behind.
///
/// Transactions from the time of the lag may survive in part, so their history is not checked. The earlier rows must remain, and the
/// transactions after the repair must be serializable.
pub async fn repair_with_loss(world: &World<'_>) -> Result<(), Failure> {
    let laggards = world.story.hosts_in(SURVIVING);
    let further = [None, Some(world.choose(&laggards)), Some(world.story.hosts_in(WITNESS_REGION)[0])];
    let mut lost = [DOOMED, PRIMARY].map(|region| world.story.hosts_in(region)).concat();
    lost.extend(world.choose(&further));

    // The comparison proves that every replica has the rows.
    let checkpoint = world.db().clock().now().to_timestamp();
    let before = rows_at(world, checkpoint).await?;
    world.compare_replicas().await?;

    world.while_reshaping(lose_with_laggards(world, &lost, &laggards)).await?;
    // Routers are refused during a lossy repair, and restart after it.
    world.clients.kill();
    world.restart_admin();
    repair(world, &lost, Loss::Accepted).await?;

    let after = rows_at(world, checkpoint).await?;
    if let Some(row) = before.symmetric_difference(&after).next() {
        return Err(Failure::Wrong(format!(
            "the repair has changed the rows as of {checkpoint}, such as {row:?}"
        )));
    }

    world.cluster.tally.count(LOSSY_REPAIRS);
    world.begin_history().await?;
    world.clients.start();
    replace(world, &lost);
    world.while_reshaping(world.await_full_replication()).await
}

/// Returns the clients' rows and receipts as of a timestamp.
async fn rows_at(world: &World<'_>, at: Timestamp) -> Result<BTreeSet<(Key, Bytes)>, Failure> {
    let read = async || {
        let txn = world.db().begin(TxnOptions { start: Some(at), ..Default::default() });
        let (mut rows, mut spans) = (BTreeSet::new(), DOMICILES.map(sessions::span).to_vec());
        while let Some(span) = spans.pop() {
            let page = txn.scan(span, ScanOptions::default()).await.map_err(text)?;
            rows.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
            spans.extend(page.resume);
        }
        Ok(rows)
    };
    world.story.eventually(&format!("the rows as of {at} cannot be read"), read).await
}

/// Stops or isolates the laggards, lets the other cells commit without them, and then loses the cells in `lost` at once.
async fn lose_with_laggards(world: &World<'_>, lost: &[Host], laggards: &[Host]) -> Result<(), Failure> {
    let (cluster, network) = (world.cluster, &world.story.network);
    // Both moments fall into a burst, so they can interrupt commits, splits and merges.
    await_burst(cluster).await;
    let are_isolated = world.choose(&[true, false]);
    for laggard in laggards {
        if are_isolated { world.isolate(*laggard) } else { cluster.lose(*laggard) }
    }
    world.await_service("without the laggards").await?;

    await_burst(cluster).await;
    cluster.bring_back();
    lost.iter().for_each(|host| cluster.lose(*host));
    network.heal();

    // A real server refuses the late messages of a store that was given up. This network would deliver them.
    if are_isolated {
        sleep(Duration::from_millis(LATE_MS_MAX)).await;
    }
    Ok(())
}

/// Repairs the cluster while survivors crash around some of the steps.
async fn repair(world: &World<'_>, lost: &[Host], loss: Loss) -> Result<(), Failure> {
    let (story, cluster) = (world.story, world.cluster);
    let stores: BTreeSet<StoreId> = lost.iter().filter_map(|host| cluster.store(*host)).collect();
    let plan = story.plan_repair(&stores).await?;
    let has_work = plan.ranges.iter().any(|range| range.domicile == SIX_VOTERS);
    if !has_work || !plan.uncovered.is_empty() || plan.may_lose_commits() != (loss == Loss::Accepted) {
        let ranges = cluster.describe();
        return Err(Failure::Wrong(format!("{stores:?} are lost, and the plan is {plan:?}{ranges}")));
    }

    let mut cuts = cluster.draw(|rng| repair_tool::cuts(rng.random(), rng));
    cuts.retain(|_| cluster.draw(|rng| rng.random_ratio(1, 4)));
    let choice = if world.planted == Planted::RepairFromShortestLog {
        Choice::ShortestLog
    } else {
        Choice::LongestLog
    };
    let tool = Tool::new(&story.cluster, &story.network, cuts);
    story.eventually("the repair does not end", async || tool.repair(&stores, loss, choice).await).await?;

    cluster.book.give_up(&stores.iter().map(|store| store.0).collect::<Vec<_>>());
    Ok(())
}

/// Starts the lost hosts with empty disks.
fn replace(world: &World<'_>, lost: &[Host]) {
    lost.iter().for_each(|host| world.cluster.replace_disk(*host));
    world.cluster.bring_back();
}
