//! A member's heartbeats. Each one also reads the other cells' rows, and checks that this process may go on.

use super::{ASK_AGAIN, Node};
use crate::error::{ControlError, ControlErrorKind, ControlResult};
use crate::registry::{self, HEARTBEAT_EVERY, Order};
use cell::node::Cell;
use futures::future::BoxFuture;
use kv::{CellDescriptor, DomicileId, KvError, StoreId};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use tokio::sync::Notify;
use tokio::time::{Duration, Instant, sleep, timeout, timeout_at};

/// A cell whose replicas have all been stopped for so long ends. A replica that starts again by itself needs less.
const ALL_STOPPED_MAX: Duration = Duration::from_secs(10);

/// What earlier heartbeats of this process have done.
#[derive(Default)]
struct Progress {
    /// The cluster's row fits this process, and the store was not decommissioned.
    is_admitted: bool,
    all_stopped_since: Option<Instant>,
    /// Store, start and address of each cell in the saved address book.
    saved: Vec<(u64, u64, String)>,
    /// The cells that were silent at the last heartbeat, with their addresses.
    silent: BTreeMap<StoreId, String>,
    /// The stores that have left the cluster. Their rows stay in the registry.
    gone: BTreeSet<StoreId>,
    /// Silent cells are asked in turn.
    silent_turn: usize,
}

impl Node {
    /// Sends heartbeats, and calls `on_heartbeat` after each that the registry has taken. Returns why this process must stop.
    pub fn keep_registered<'a>(
        &'a self,
        cell: &'a Cell,
        cpu_percent: &'a (dyn Fn() -> u32 + Sync),
        on_heartbeat: &'a (dyn Fn() + Sync),
    ) -> BoxFuture<'a, ControlError> {
        Box::pin(async move {
            let accepted = Notify::new();
            let on_heartbeat = || {
                on_heartbeat();
                accepted.notify_one();
            };
            tokio::select! {
                biased;
                error = self.send_heartbeats(cell, cpu_percent, &on_heartbeat) => error,
                never = self.write_checkpoints(&accepted) => match never {},
            }
        })
    }

    /// Writes a checkpoint after each accepted heartbeat. A slow or failed store must not make the cell look silent.
    async fn write_checkpoints(&self, accepted: &Notify) -> Infallible {
        loop {
            accepted.notified().await;
            if let Err(error) = self.write_checkpoint().await {
                tracing::warn!(%error, "cannot write a checkpoint of the store");
            }
        }
    }

    async fn send_heartbeats(
        &self,
        cell: &Cell,
        cpu_percent: &(dyn Fn() -> u32 + Sync),
        on_heartbeat: &(dyn Fn() + Sync),
    ) -> ControlError {
        let mut progress = Progress::default();
        loop {
            match timeout(HEARTBEAT_EVERY, self.heartbeat(cell, cpu_percent(), &mut progress)).await {
                Ok(Ok(())) => {
                    on_heartbeat();
                    if let Err(error) = self.save_changed_book(&mut progress).await {
                        return error;
                    }
                    tokio::select! {
                        biased;
                        // The other cells must soon hear of a full disk.
                        _ = timeout_at(runtime::beat::next(HEARTBEAT_EVERY), cell.disk_level_changed()) => {}
                        Some(refusal) = self.ask_silent_cell(&mut progress) => return refusal,
                    }
                }
                Ok(Err(error)) if is_fatal(&error) => return error,
                Ok(Err(error)) => {
                    tracing::info!(%error, "the registry does not answer; asking the other cells");
                    if let Err(refusal) = self.meet().await {
                        return refusal;
                    }
                    sleep(ASK_AGAIN).await;
                }
                Err(_) => {
                    tracing::info!("the registry does not answer in time; asking the other cells");
                    if let Err(refusal) = self.meet().await {
                        return refusal;
                    }
                }
            }
        }
    }

    async fn heartbeat(&self, cell: &Cell, cpu_percent: u32, progress: &mut Progress) -> ControlResult<()> {
        let store = cell.store_id();
        if self.peers.is_lost(store) {
            return Err(ControlError::GivenUp(store));
        }
        if cell.is_out_of_order() {
            return Err(KvError::unavailable("this cell has a fault on request").into());
        }
        self.note_root_range();
        check_replicas(cell, &mut progress.all_stopped_since)?;

        // A cell without replicas may be cut off while an upgrade is finished, and has to find that out by itself.
        if !progress.is_admitted || self.awaits_upgrade() {
            self.read_cluster().await?.ok_or(ControlError::InitIncomplete)?;
        }
        if !progress.is_admitted && registry::orders(&self.db).await?.get(&store) == Some(&Order::Gone) {
            return Err(ControlError::Decommissioned(store));
        }
        progress.is_admitted = true;

        let cells = registry::cells(&self.db).await?;
        if let Some(row) = cells.iter().find(|c| c.store_id == store.0) {
            self.check_lineage(row).await?;
        }

        let mine = CellDescriptor { cpu_percent, ..self.descriptor(cell) };
        registry::put_cell(&self.db, &mine).await?;
        cell.note_full_stores(full_stores(&cells));
        let is_silent = |c: &&CellDescriptor| c.store_id != store.0 && registry::is_silent(c, mine.heartbeat);
        progress.silent =
            cells.iter().filter(is_silent).map(|c| (StoreId(c.store_id), c.address.clone())).collect();
        cells.into_iter().chain([mine]).for_each(|other| self.peers.learn(other));

        // The root range may have moved on without this cell.
        if let Some(root) = registry::first_range(&self.db, DomicileId::SYSTEM).await? {
            self.peers.set_root_range(root);
        }
        Ok(())
    }

    /// Asks one silent cell, and returns why this process must stop if a repair has left it behind or its store is an old copy.
    ///
    /// Cells that hold a majority of the old catalog lose no heartbeat to a repair. To them, its survivors only look silent.
    async fn ask_silent_cell(&self, progress: &mut Progress) -> Option<ControlError> {
        progress.silent.retain(|store, _| !progress.gone.contains(store));
        let index = progress.silent_turn.checked_rem(progress.silent.len())?;
        let (store, address) = progress.silent.iter().nth(index)?;
        progress.silent_turn += 1;

        if registry::orders(&self.db).await.ok()?.get(store) == Some(&Order::Gone) {
            progress.gone.insert(*store);
            return None;
        }
        let book = self.network.peers(address).await.ok()?;
        self.claim(self.peers.store()).judge_book(&book).err()
    }

    /// Holds the registry's row of this store against it.
    async fn check_lineage(&self, row: &CellDescriptor) -> ControlResult<()> {
        let claim = self.claim(StoreId(row.store_id));
        let judged = claim.judge(row).and_then(|()| claim.judge_checkpoint(row));
        if judged.is_err() && row.epoch < self.starts.this {
            // Nobody was there to refuse this old copy at its start. The next start must find it as old as it was.
            self.write_stores(|stores| stores.set_last_start(stores.starts.last)).await?;
        }
        judged
    }

    async fn save_changed_book(&self, progress: &mut Progress) -> ControlResult<()> {
        let book: Vec<_> = self.peers.cells().into_iter().map(|c| (c.store_id, c.epoch, c.address)).collect();
        if book != progress.saved {
            self.save_book().await?;
            progress.saved = book;
        }
        Ok(())
    }
}

/// A member waits for `init` to complete. Every other refusal ends its process.
fn is_fatal(error: &ControlError) -> bool {
    error.kind() == ControlErrorKind::Reject && !matches!(error, ControlError::InitIncomplete)
}

fn check_replicas(cell: &Cell, all_stopped_since: &mut Option<Instant>) -> ControlResult<()> {
    let faults: Vec<String> = cell.awake_replicas().iter().filter_map(|replica| replica.fault()).collect();
    // A restart does not end a quarantine, and the administrator needs the process to export the rows.
    let needs_restart = faults.len() == cell.replica_count() && cell.quarantined().is_empty();
    let Some(first) = faults.first().filter(|_| needs_restart) else {
        *all_stopped_since = None;
        return Ok(());
    };

    match all_stopped_since.get_or_insert_with(Instant::now).elapsed() < ALL_STOPPED_MAX {
        true => Ok(()),
        false => Err(ControlError::ReplicasStopped(first.clone())),
    }
}

/// Cells whose disk reserve is met, and what to tell who writes to a range that lies on one.
fn full_stores(cells: &[CellDescriptor]) -> BTreeMap<StoreId, String> {
    let full = cells.iter().filter(|c| c.disk_full).map(|c| {
        let store = StoreId(c.store_id);
        (store, format!("the disk of {store} at {} is full up to its reserve", c.address))
    });
    full.collect()
}
