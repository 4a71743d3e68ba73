//! A cell whose requests queue is busy, whatever its CPU share says.

use crate::raft_cluster::{Cluster, FIRST, first_range, until};
use crate::raft_executor::{Client, cluster};
use cell::placement::{CellState, HeldLease, Loads, Standing, Usage, advise_relief, busy_percents};
use futures::future::join_all;
use kv::{CellDescriptor, DomicileDescriptor, DomicileId, StoreId};
use std::time::Duration;
use tokio::time::{advance, sleep};

const CPU_PERCENT: u32 = 7;
const ROUND: Duration = Duration::from_millis(100);

/// Each session reads once in each round. A `pause` that advances the clock makes all tasks late, as a lack of processor time does.
async fn read(client: &Client, sessions: u64, rounds: u32, pause: impl AsyncFn()) {
    for _ in 0..rounds {
        join_all((0..sessions).map(|row| client.get(row))).await;
        pause().await;
    }
}

/// Makes the admission controller's timer 5 ms late, and lets it notice that before the next stall.
async fn short_stall() {
    advance(Duration::from_millis(15)).await;
    tokio::task::yield_now().await;
}

fn heartbeats(cells: &Cluster) -> Vec<CellDescriptor> {
    let heartbeat = |store_id| CellDescriptor {
        store_id,
        cpu_percent: CPU_PERCENT,
        load: cells.cell(store_id).load().map(Box::new),
        ..Default::default()
    };
    (1..=3).map(heartbeat).collect()
}

/// Whether the placement driver would take the lease from the first cell.
fn is_relieved(heartbeats: &[CellDescriptor]) -> bool {
    let stores = [1, 2, 3].map(StoreId);
    let cells = stores.map(|store| CellState {
        store,
        region: String::new(),
        zone: store.to_string(),
        standing: Standing::Live,
        is_witness: false,
        class: String::new(),
    });
    let lease = HeldLease {
        range: FIRST,
        domicile: DomicileId::SYSTEM,
        holder: stores[0],
        candidates: stores.to_vec(),
        pinned_to: None,
        is_measured: true,
        cost_us: 0,
        usage: Usage::InUse,
    };

    // Moving a cell's only load would gain nothing, so the cell gets as much again from other leases.
    let mut heartbeats = heartbeats.to_vec();
    heartbeats[0].load.as_mut().unwrap().cost_us *= 2;

    let (ranges, domicile) = ([first_range()], DomicileDescriptor::default());
    let loads = Loads::new(heartbeats.iter(), &ranges, &[]);
    !advise_relief(&cells, &ranges, &loads, &[lease], |_| true, |_| &domicile).leases.is_empty()
}

#[tokio::test(start_paused = true)]
async fn a_cell_with_a_low_cpu_share_is_relieved_once_its_requests_keep_queueing() {
    let (cells, client) = cluster().await;
    let queue_percent = || cells.cell(1).load().unwrap().queue_percent();
    read(&client, 10, 30, async || sleep(ROUND).await).await;
    assert_eq!(queue_percent(), 0, "sessions that wait for something else");
    read(&client, 1, 200, short_stall).await;
    assert_eq!(queue_percent(), 0, "one session on a noisy machine");
    read(&client, 5, 100, short_stall).await;
    assert!(queue_percent() > 0, "a few sessions that wait for the processor");

    read(&client, 10, 100, async || advance(ROUND).await).await;
    assert!(queue_percent() > 0 && !is_relieved(&heartbeats(&cells)), "a short overload");
    read(&client, 10, 320, async || advance(ROUND).await).await;
    assert!(is_relieved(&heartbeats(&cells)), "requests queue for {} % of the time", queue_percent());

    let mut crowded = heartbeats(&cells);
    crowded.iter_mut().for_each(|cell| cell.load.get_or_insert_default().is_machine_full = true);
    assert!(!is_relieved(&crowded), "requests would queue in the other cells too");

    read(&client, 3, 150, async || sleep(ROUND).await).await;
    assert!(!is_relieved(&heartbeats(&cells)), "the queue has gone");
}

#[tokio::test(start_paused = true)]
async fn a_cell_is_busy_while_its_store_stays_behind_with_its_writes() {
    let cells = Cluster::started().await;
    let is_busy = || busy_percents(heartbeats(&cells).iter())[&StoreId(1)] >= 75;
    cells.disks[&1].state.set_backlog(Some("memtables wait for the disk"));
    until("it is busy", 60, is_busy).await;
    assert_eq!(cells.cell(1).load().unwrap().cpu_queue_percent, 0);

    cells.disks[&1].state.set_backlog(None);
    until("it is calm", 60, || !is_busy()).await;
}
