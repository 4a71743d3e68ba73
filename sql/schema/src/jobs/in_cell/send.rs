//! The router's side: chooses the cell, and follows the pass there.

use super::message::{Order, Report, Run, SILENCE_MAX};
use crate::jobs::failure;
use crate::jobs::pages::{self, PAGE_BYTES, Pages};
use crate::jobs::stride::Stride;
use kv::{DomicileId, KvError, StoreId};
use prost::Message;
use runtime::beat;
use tables::error::SqlResult;
use tokio::time::{Duration, Instant, timeout_at};
use txn::{ScanOptions, TaskCells, TxnOptions, Values};

/// Well within `SILENCE_MAX`.
const LOOK_EVERY: Duration = beat::PERIOD;

/// Says whether a cell has done all pages. If not, `pages` stands where the router must go on. `page_rows` is for the cell.
///
/// # Errors
/// The first rows cannot be read.
pub async fn try_run(pages: &Pages<'_>, domicile: DomicileId, page_rows: u64) -> SqlResult<bool> {
    let Some(work) = pages.work.for_cell().filter(|_| pages.db.allows_fast_writes()) else {
        return Ok(false);
    };
    let carrier = pages.db.begin(TxnOptions { name: "pass in a cell".to_owned(), ..Default::default() });
    let cells = carrier.task_cells();
    let Some(store) = choose_cell(pages, &cells, domicile).await? else { return Ok(false) };

    let run = Run {
        client: pages.client.cloned(),
        at: pages.at,
        page_rows,
        work,
        reached: pages.reached.borrow().clone(),
        end: pages.end.clone(),
        is_awaited: pages.stride == Stride::Awaited,
    };
    let remote = Remote { pages, cells, domicile, store, pass_id: pages.db.entropy().below(u64::MAX) };
    let is_done = tokio::select! {
        biased;
        report = remote.ask(Some(run)) => report.is_done,
        () = remote.follow() => false,
    };

    pages.meter.lock().waiting_for.clear();
    if !is_done {
        tracing::info!(%store, %domicile, "this router builds an index that the cell has not taken or not finished");
        pages.meter.lock().move_to(pages.reached.borrow().rows);
        pages.work.note_resumed();
    }
    Ok(is_done)
}

/// The cell at the rows' home that is known to hold most of their leases. `None` also if the rows fit one page.
async fn choose_cell(
    pages: &Pages<'_>,
    cells: &TaskCells,
    domicile: DomicileId,
) -> SqlResult<Option<StoreId>> {
    let at_home = cells.at_home(domicile).await;
    if at_home.is_empty() {
        return Ok(None);
    }

    // This read also wakes the first range, and finds its lease.
    let one_page = ScanOptions {
        keys_max: pages.page_rows,
        bytes_max: PAGE_BYTES,
        values: Values::None,
        ..Default::default()
    };
    let reader = pages::reader(pages.db, pages.client, pages.at);
    if reader.scan(pages.left(), one_page).await.map_err(failure::of_page)?.resume.is_none() {
        return Ok(None);
    }

    let ranges = cells.leaseholders(pages.left()).await;
    let leases = |store: &StoreId| ranges.iter().filter(|(_, holder)| holder == store).count();
    Ok(at_home.into_iter().max_by_key(leases).filter(|store| leases(store) > 0))
}

struct Remote<'a> {
    pages: &'a Pages<'a>,
    cells: TaskCells,
    domicile: DomicileId,
    store: StoreId,
    pass_id: u64,
}

impl Remote<'_> {
    /// Returns when the cell has told nothing of the pass for too long.
    async fn follow(&self) {
        let mut heard = Instant::now();
        while heard.elapsed() < SILENCE_MAX {
            beat::pause(LOOK_EVERY).await;

            if timeout_at(heard + SILENCE_MAX, self.ask(None))
                .await
                .is_ok_and(|report| report.reached.is_some())
            {
                heard = Instant::now();
            }
        }
    }

    /// Sends an order, and takes over the progress that the cell reports.
    async fn ask(&self, run: Option<Run>) -> Report {
        let order = Order { pass_id: Some(self.pass_id), run };
        let answer = self.cells.run_at(self.domicile, self.store, order.encode_to_vec().into()).await;
        let decode = |answer| Report::decode(answer).map_err(|error| KvError::bug(error.to_string()));
        let report = answer.and_then(decode).unwrap_or_else(|error| {
            tracing::info!(store = %self.store, %error, "a cell has not reported on a pass over rows");
            Report::default()
        });

        if let Some(reached) = &report.reached {
            self.pages.meter.lock().move_to(report.rows);
            self.pages.meter.lock().waiting_for.clone_from(&report.waiting_for);
            self.pages
                .reached
                .send_if_modified(|known| std::mem::replace(known, reached.clone()) != *reached);
        }
        report
    }
}
