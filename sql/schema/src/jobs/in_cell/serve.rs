//! The cell's side: runs a pass while its router waits and looks.

use super::message::{Order, Report, Run, SILENCE_MAX};
use crate::jobs::failure;
use crate::jobs::pages::{PageWork, Pages, Reached};
use crate::jobs::progress::Meter;
use crate::jobs::stride::Stride;
use kv::Bytes;
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use tables::error::SqlResult;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use txn::{Db, DbOptions};

/// About what a pass takes at most: the runs that it gathers, those that it writes, and the blocks under way.
const PASS_BYTES: usize = 192 << 20;
/// Further passes stay with their routers.
const PASSES_MAX: usize = 2;

/// Reads what `PageWork::for_cell` has made.
type MakeWork = fn(Bytes) -> SqlResult<Arc<dyn PageWork>>;

/// The passes that one cell runs for routers.
pub struct CellPasses {
    db: Db,
    make_work: MakeWork,
    bytes_max: AtomicUsize,
    running: Mutex<BTreeMap<u64, Weak<Running>>>,
}

struct Running {
    meter: Meter,
    reached: watch::Sender<Reached>,
    looked: Notify,
}

impl Running {
    fn report(&self) -> Report {
        let reached = self.reached.borrow().clone();
        let count = self.meter.lock().clone();
        Report { reached: Some(reached), rows: count.done, is_done: false, waiting_for: count.waiting_for }
    }

    async fn until_router_is_silent(&self) {
        while timeout(SILENCE_MAX, self.looked.notified()).await.is_ok() {}
    }
}

impl CellPasses {
    /// The passes together stay below `bytes_max` of memory.
    pub fn new(db: Db, make_work: MakeWork, bytes_max: usize) -> CellPasses {
        CellPasses { db, make_work, bytes_max: AtomicUsize::new(bytes_max), running: Mutex::default() }
    }

    pub fn set_bytes_max(&self, bytes_max: usize) {
        self.bytes_max.store(bytes_max, Ordering::Relaxed);
    }

    fn running_max(&self) -> usize {
        PASSES_MAX.min(self.bytes_max.load(Ordering::Relaxed) / PASS_BYTES)
    }

    /// Does a remote task in a cell of `region`. `None`: the task is of another kind.
    pub async fn serve(&self, region: &str, task: Bytes) -> Option<Bytes> {
        let Order { pass_id, run } = Order::decode(task).ok()?;
        let pass_id = pass_id?;

        let report = match run {
            Some(run) => Box::pin(self.run(region, pass_id, run)).await,
            None => self.look(pass_id),
        };
        Some(report.unwrap_or_default().encode_to_vec().into())
    }

    fn look(&self, pass_id: u64) -> Option<Report> {
        let pass = self.running.lock().get(&pass_id)?.upgrade()?;
        pass.looked.notify_one();
        Some(pass.report())
    }

    async fn run(&self, region: &str, pass_id: u64, run: Run) -> Option<Report> {
        let pass = self.admit(pass_id, &run.reached)?;

        let worked = tokio::select! {
            biased;
            () = pass.until_router_is_silent() => Err(failure::try_again("the router of the pass is silent")),
            worked = self.run_pages(region, &pass, run) => worked,
        };
        if let Err(error) = &worked {
            // The message could show a value.
            tracing::info!(code = %error.code(), "the rest of a pass over rows is left to a router");
        }
        Some(Report { is_done: worked.is_ok(), ..pass.report() })
    }

    /// A pass keeps its place until it is dropped.
    fn admit(&self, pass_id: u64, reached: &Reached) -> Option<Arc<Running>> {
        let mut running = self.running.lock();
        running.retain(|_, pass| pass.strong_count() > 0);
        if running.len() >= self.running_max() || running.contains_key(&pass_id) {
            return None;
        }

        let pass = Arc::new(Running {
            meter: Meter::default(),
            reached: watch::Sender::new(reached.clone()),
            looked: Notify::new(),
        });
        pass.meter.lock().move_to(reached.rows);
        running.insert(pass_id, Arc::downgrade(&pass));
        Some(pass)
    }

    async fn run_pages(&self, region: &str, pass: &Running, run: Run) -> SqlResult<()> {
        // The cell's own client does not follow the cluster's version. The router has checked that all cells take packed blocks.
        let options = DbOptions { gateway_region: region.to_owned() };
        let db =
            Db::new(self.db.sender().clone(), self.db.clock().clone(), self.db.entropy().clone(), options);
        db.allow_fast_writes();

        let pages = Pages {
            db: &db,
            client: run.client.as_ref(),
            at: run.at,
            page_rows: run.page_rows,
            work: (self.make_work)(run.work)?,
            stride: if run.is_awaited { Stride::Awaited } else { Stride::InCell },
            meter: &pass.meter,
            reached: &pass.reached,
            end: run.end,
        };
        pages.run().await
    }
}
