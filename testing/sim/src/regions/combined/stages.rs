//! The stages of the combined scenario from which the cluster recovers by itself while all regions run.

use super::{
    clients,
    world::{World, scratch_key},
};
use crate::{
    bad_files::BadFile,
    conductor::Phase,
    regions::text,
    sessions::{self, DOMICILES, Row},
    story::{CLIENTS, Failure},
    wires::{FIRST_CLIENT, Host},
};
use kv::{DomicileId, Key, Span, key, mvcc};
use rand::RngExt;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use txn::TxnOptions;

/// A stage repeats a provocation this often before it leaves the verdict to the check of coverage.
const PROVOCATIONS_MAX: usize = 20;
const FAULTS_FOR: Duration = Duration::from_secs(10);
const BROKEN_LINK_MAX: Duration = Duration::from_secs(3);
const POLL_EVERY: Duration = Duration::from_millis(20);

/// This table is the last one of its domicile.
const HOT_TABLE: key::TableId = 170;
const HOT_ROWS: u8 = 32;
const HOT_READERS: usize = 3;
const HOT_READ_EVERY: Duration = Duration::from_millis(10);

pub async fn turmoil(world: &World<'_>) -> Result<(), Failure> {
    inject_faults(world).await;

    // Faults may have stopped every merge so far.
    let probe =
        async || world.reshaper().probe(world.choose(&DOMICILES)).await.ok_or_else(|| text("a step fails"));
    world.story.eventually("no range splits and merges after the faults", probe).await
}

async fn inject_faults(world: &World<'_>) {
    world.act.set(Phase::Faults);
    world.while_reshaping(sleep(FAULTS_FOR)).await;
    world.act.set(Phase::Peace);
}

pub async fn break_links(world: &World<'_>) -> Result<(), Failure> {
    let provoke = async {
        for _ in 0..PROVOCATIONS_MAX {
            part_clients_from_leaseholder(world).await?;
            if world.cluster.total("batches_forwarded") > 0 {
                break;
            }
        }
        for _ in 0..PROVOCATIONS_MAX {
            depose_leaseholder(world).await?;
            if world.cluster.total("early_elections") > 0 && world.cluster.total("proposals_overtaken") > 0 {
                break;
            }
        }
        Ok(())
    };
    world.while_reshaping(provoke).await
}

/// The other replicas must forward the clients' requests.
async fn part_clients_from_leaseholder(world: &World<'_>) -> Result<(), Failure> {
    let key = world.cluster.draw(Row::draw).key();
    let (holder, _) = world.leaseholder(&key).await?;
    world.cluster.trace.event(format_args!("all clients are parted from {holder}"));
    (0..=CLIENTS).for_each(|client| world.story.network.part(FIRST_CLIENT + client, holder.0));

    let db = world.db();
    drop(tokio::join!(timeout(BROKEN_LINK_MAX, db.get(key)), sleep(BROKEN_LINK_MAX)));
    world.story.network.heal();
    Ok(())
}

/// Isolates a leaseholder with a write in its log until the others have elected a leader, which then discards that write. If the lease
/// is still valid, its holder learns the outcome of the write only by overtaking it.
async fn depose_leaseholder(world: &World<'_>) -> Result<(), Failure> {
    let (cluster, network) = (world.cluster, &world.story.network);
    let key = scratch_key(world.choose(&DOMICILES));
    clients::await_burst(cluster).await;
    let (holder, range) = world.leaseholder(&key).await?;
    world.isolate(holder);

    let has_successor = || {
        let others = cluster.serving().into_iter().filter(|(store, _)| cluster.store(holder) != Some(*store));
        others
            .flat_map(|(_, cell)| cell.ranges())
            .any(|other| other.raft_leader && other.descriptor.id() == range.id())
    };
    let election = async {
        while !has_successor() {
            sleep(POLL_EVERY).await;
        }
    };
    let healing = async {
        drop(timeout(BROKEN_LINK_MAX, election).await);
        network.heal();
    };
    let db = world.db();
    drop(tokio::join!(db.put(key, vec![1]), healing));
    Ok(())
}

/// Reads one table until the placement driver has split a range by its load.
pub async fn overload_a_range(world: &World<'_>) -> Result<(), Failure> {
    let (db, domicile) = (world.db(), world.choose(&DOMICILES));
    // Each split or merge restarts the measurement of a range's load, so the table gets a range that the reshaper leaves alone.
    world.split_for_good(hot_key(domicile, 0)).await?;
    let prepare = async || {
        let txn = db.begin(TxnOptions::default());
        for row in 0..HOT_ROWS {
            txn.put(hot_key(domicile, row), vec![row]).await.map_err(text)?;
        }
        txn.commit().await.map_err(text)
    };
    world.story.eventually("the hot table cannot be written", prepare).await?;

    let read_until_wrong = async || loop {
        let row = world.cluster.draw(|rng| rng.random_range(0..HOT_ROWS));
        if let (Ok(value), ()) = tokio::join!(db.get(hot_key(domicile, row)), sleep(HOT_READ_EVERY))
            && value.as_deref() != Some(&[row][..])
        {
            return Failure::Wrong(format!("row {row} of the hot table reads as {value:?}"));
        }
    };
    let readers = futures::future::select_all((0..HOT_READERS).map(|_| Box::pin(read_until_wrong())));
    let await_split =
        || world.until("no range is split by its load", || world.cluster.total("splits_by_load") > 0);
    let split = async {
        match world.while_reshaping(await_split()).await {
            // The reshaper also crashes cells, and the driver splits a range only if a steady cell could take a part of it.
            Err(Failure::Stuck(_)) => await_split().await,
            outcome => outcome,
        }
    };
    tokio::select! {
        biased;
        (failure, ..) = readers => Err(failure),
        outcome = split => outcome,
    }
}

fn hot_key(domicile: DomicileId, row: u8) -> Key {
    [&key::index_prefix(domicile, HOT_TABLE, 1)[..], &[row]].concat().into()
}

/// Damages a file that spans several ranges on two cells, and waits until both files are gone. In half of the runs, cells also crash
/// during the rebuild.
pub async fn damage_files(world: &World<'_>) -> Result<(), Failure> {
    let cluster = world.cluster;
    let row = cluster.draw(Row::draw);
    world.while_reshaping(clients::await_burst(cluster)).await;

    let (holder, range) = world.leaseholder(&row.key()).await?;
    let full = range.replicas.iter().filter(|replica| !replica.is_witness);
    let followers: Vec<Host> =
        full.filter_map(|replica| cluster.host(replica.store())).filter(|host| *host != holder).collect();
    let victims = [holder, world.choose(&followers)];
    for host in victims {
        // Clients read the block of a row's versions. Only the scrubber and snapshots read the block of the receipts.
        let versions = Span::new(row.key(), mvcc::after_versions(&row.key()));
        let block = if world.choose(&[true, false]) { versions } else { sessions::receipts(row.0) };
        cluster.trace.event(format_args!("{host} has a bad block at {block}"));
        cluster.disk(host).damage.set(BadFile { span: sessions::span(row.0), block });
    }

    if world.choose(&[true, false]) {
        inject_faults(world).await;
    }
    let are_dropped = || victims.iter().all(|host| cluster.disk(*host).damage.file().is_none());
    let failure =
        format!("the damaged files of {:?} are not dropped", victims.map(|host| cluster.store(host)));
    world.while_reshaping(world.until(&failure, are_dropped)).await
}
