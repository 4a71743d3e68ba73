//! A cell's part of a purge: afterwards none of its files holds what some domiciles have deleted or overwritten before a horizon.
//!
//! ```text
//! collect    a leaseholder removes old versions and what old transactions have left, and notes its applied index
//! replicas   every replica waits until it has applied that index, and truncates its log there
//! files      when the caller allows it, the cell replaces all files of its log and its store
//! ```
//! The caller repeats one request at all cells, and passes the noted indexes from one to the others. A purge runs for as long as it is
//! asked about. Its progress is only in memory: every step can be repeated, so after a restart the cell begins again.
//! A purge without domiciles only replaces the files, which removes the remains of former replicas.

mod step;
mod collect;
mod replicas;
mod files;

pub use step::PurgeStep;

use super::{Cell, Inner};
use crate::seam::StoreError;
use kv::{DomicileId, Timestamp};
use parking_lot::Mutex;
use proto::{
    admin::AdminError,
    wire::{PurgeOrders, PurgeReply, PurgeRequest},
};
use replicas::Replicas;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use step::Task;
use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};

/// Purges that one cell takes part in at a time.
const RUNS_MAX: usize = 64;
/// A purge that nobody asks about for so long is forgotten.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(120);
/// Between two passes, unless new orders come or more ranges are ready to be collected.
const PASS_EVERY: Duration = Duration::from_millis(500);
/// Between two attempts to replace the files. Each may compact the whole store.
const RETRY_AFTER: Duration = Duration::from_secs(300);

/// The domiciles and the horizon.
type RunId = (Vec<u32>, u64);

/// The purges of one cell.
#[derive(Default)]
pub(super) struct Purges {
    runs: Mutex<BTreeMap<RunId, Arc<Run>>>,
    /// One of them is replacing the files.
    is_cleaning: AtomicBool,
}

/// The state that the task of one purge shares with its callers.
struct Run {
    orders: Mutex<PurgeOrders>,
    has_new_orders: Notify,
    asked_at: Mutex<Instant>,
    status: Mutex<PurgeReply>,
}

impl Cell {
    /// Starts or continues a purge, and says at once how far it is. The reply has no statement. Only tests skip steps.
    ///
    /// # Errors
    /// `Refused`: the request is for another store, or the cell stops or has too many purges.
    pub fn purge(&self, request: &PurgeRequest, skipped: &[PurgeStep]) -> Result<PurgeReply, AdminError> {
        let (inner, store) = (&self.inner, self.store_id());
        if request.store_id != store.0 {
            return Err(AdminError::Refused(format!("{store} answers at its address")));
        }
        if inner.is_stopping() || self.is_out_of_order() {
            return Err(AdminError::Refused("it is stopping, or has a fault on request".to_owned()));
        }

        let run = self.find_or_start(request, skipped)?;
        if let Some(orders) = &request.orders
            && std::mem::replace(&mut *run.orders.lock(), orders.clone()) != *orders
        {
            run.has_new_orders.notify_one();
        }

        let status = run.status.lock().clone();
        Ok(PurgeReply { is_cleaning: inner.purges.is_cleaning.load(Ordering::Acquire), ..status })
    }

    fn find_or_start(&self, request: &PurgeRequest, skipped: &[PurgeStep]) -> Result<Arc<Run>, AdminError> {
        let id = (request.domicile_ids.clone(), request.horizon_ns);
        let mut runs = self.inner.purges.runs.lock();
        if let Some(run) = runs.get(&id) {
            *run.asked_at.lock() = Instant::now();
            return Ok(run.clone());
        }
        if runs.len() >= RUNS_MAX {
            return Err(AdminError::Refused(format!("it takes part in {RUNS_MAX} other purges")));
        }

        let run = Arc::new(Run {
            orders: Mutex::default(),
            has_new_orders: Notify::new(),
            asked_at: Mutex::new(Instant::now()),
            status: Mutex::default(),
        });
        runs.insert(id.clone(), run.clone());

        let task = Task {
            domiciles: request.domicile_ids.iter().copied().map(DomicileId).collect(),
            horizon: Timestamp::new(request.horizon_ns, 0),
            skipped: skipped.to_vec(),
        };
        let worker = Worker {
            cell: self.inner.clone(),
            run: run.clone(),
            task,
            replicas: Replicas::new(),
            cleaned: None,
            failure: None,
        };
        let mut tasks = self.inner.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        tasks.push(runtime::watch::spawn("purge", worker.work(id)));
        Ok(run)
    }
}

/// The task of one purge.
struct Worker {
    cell: Arc<Inner>,
    run: Arc<Run>,
    task: Task,
    replicas: Replicas,
    /// When the replacement of the files began and ended.
    cleaned: Option<(Timestamp, Timestamp)>,
    /// When and why it last failed.
    failure: Option<(Instant, String)>,
}

impl Worker {
    async fn work(mut self, id: RunId) {
        while !self.cell.is_stopping() && !self.forget_if_unasked(&id) {
            let has_more = self.pass().await;
            if !has_more {
                drop(timeout(PASS_EVERY, self.run.has_new_orders.notified()).await);
            }
        }
    }

    fn forget_if_unasked(&self, id: &RunId) -> bool {
        let mut runs = self.cell.purges.runs.lock();
        self.run.asked_at.lock().elapsed() >= FORGOTTEN_AFTER && runs.remove(id).is_some()
    }

    /// Returns whether the next pass has work at once.
    async fn pass(&mut self) -> bool {
        let (orders, mut status) = (self.run.orders.lock().clone(), PurgeReply::default());
        let pass = self.replicas.advance(&self.cell, &self.task, &orders, &mut status).await;

        // A cell that is done still tells its indexes, for cells that come back later.
        if let Some((begun, ended)) = self.cleaned {
            (status.cleaned_since_ns, status.cleaned_at_ns) = (begun.wall_ns, ended.wall_ns);
            status.waiting_for.clear();
            status.obstacles.clear();
            *self.run.status.lock() = status;
            return pass.has_more;
        }

        status.obstacles.extend(files::lack_of_room(&self.cell));
        self.failure.take_if(|(at, _)| at.elapsed() >= RETRY_AFTER);
        status.obstacles.extend(self.failure.iter().map(|(_, why)| why.clone()));
        let may_clean = orders.may_clean && pass.is_ready && status.obstacles.is_empty();
        *self.run.status.lock() = status;

        if may_clean && !self.cell.purges.is_cleaning.swap(true, Ordering::AcqRel) {
            self.clean().await;
            self.cell.purges.is_cleaning.store(false, Ordering::Release);
            return true;
        }
        pass.has_more
    }

    async fn clean(&mut self) {
        let (store, begun) = (self.cell.config.store_id, self.cell.config.clock.now().to_timestamp());
        let run = self.run.clone();
        let announce =
            move |step: PurgeStep| run.status.lock().waiting_for = vec![step.activity().to_owned()];

        match files::replace_all(&self.cell, &self.task, announce).await {
            Ok(()) => {
                tracing::info!(%store, "a purge has replaced the cell's files");
                self.cleaned = Some((begun, self.cell.config.clock.now().to_timestamp()));
            }
            Err(error) => {
                tracing::warn!(%store, %error, "a purge has not replaced the cell's files");
                // The reply leaves the region, and other errors of a store may quote what it has read.
                let why = match error {
                    StoreError::Refused(why) => why,
                    _ => "its log says why".to_owned(),
                };
                self.failure = Some((Instant::now(), format!("it could not replace its files: {why}")));
            }
        }
    }
}
