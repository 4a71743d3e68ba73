//! Reading tasks: a cell of another region reads for a transaction.

use crate::{
    bytes,
    cells::{Cells, widen_uncertainty},
    row, wait_for,
};
use async_trait::async_trait;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, Bytes, CellDescriptor, DomicileDescriptor, DomicileId, KvError,
    RangeDescriptor, Request, Span, StoreId, TxnId, key,
    travel::{Answer, Journey, TravelPolicy},
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use prost::Message;
use runtime::SeededEntropy;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use txn::{
    Db, DbOptions, Findings, NoFindings, READING_TASKS_MAX, ReadingTask, ScanOptions, TaskHost, TaskReader,
    TaskRunner, Transaction, TxnError, TxnErrorKind, TxnOptions,
};

/// At home in r1.
const FAR: u32 = 16;
const OTHER: u32 = 17;
/// The task counts the rows below this one.
const COUNTED_END: u64 = 100;
const CELLS: usize = 3;

/// Counts rows in two scans. It is also the policy that cells ask, and lets all rows go.
#[derive(Default)]
struct Counter {
    /// A clone for each task that waits for ever.
    hanging: Arc<()>,
    destinations: Mutex<Vec<String>>,
}

impl TaskReader for Counter {
    fn read(&self, txn: Transaction, work: Bytes) -> BoxFuture<'_, Result<Findings, NoFindings>> {
        Box::pin(async move {
            if work == "hang" {
                let _hanging = self.hanging.clone();
                std::future::pending::<()>().await;
            }

            let mut rows = 0;
            for (start, end) in [(0, COUNTED_END / 2), (COUNTED_END / 2, COUNTED_END)] {
                match txn.scan(Span::new(row(FAR, start), row(FAR, end)), ScanOptions::default()).await {
                    Ok(page) => rows += page.rows.len() as u64,
                    Err(TxnError::Restart { retry_at, .. }) => return Err(NoFindings::Restart(retry_at)),
                    Err(_) => return Err(NoFindings::Failed),
                }
            }
            if work == "fail" { Err(NoFindings::Failed) } else { Ok(Findings { bytes: work, rows }) }
        })
    }

    fn fetch<'a>(&'a self, _: TxnId, _: &'a str, work: Bytes) -> BoxFuture<'a, Option<Bytes>> {
        Box::pin(std::future::ready((work != "lost").then_some(work)))
    }
}

impl TaskRunner for Counter {
    fn run<'a>(&'a self, _: &'a Transaction, _: Bytes) -> BoxFuture<'a, Bytes> {
        panic!("a reading task has reached the runner of those that write")
    }
}

impl TravelPolicy for Counter {
    fn check(&self, journey: Journey) -> Answer<'_> {
        self.destinations.lock().push(journey.destination);
        Box::pin(std::future::ready(Ok(())))
    }

    fn keep_columns(&self, value: &[u8], _: &[u32]) -> Option<Bytes> {
        Some(Bytes::copy_from_slice(value))
    }
}

#[derive(Clone, Copy)]
enum Fault {
    Down,
    AnswerLost,
    OlderRelease,
}

/// Lies between a gateway abroad and the cells, and shows all of them in r1.
struct Border {
    cells: Arc<dyn CellTransport>,
    /// What the next tasks meet.
    faults: Mutex<Vec<Fault>>,
    asked: Mutex<Vec<StoreId>>,
}

#[async_trait]
impl CellTransport for Border {
    async fn send(&self, store: StoreId, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        let Some(Request::Task(task)) = batch.requests.first_mut().and_then(|union| union.request.as_mut())
        else {
            return self.cells.send(store, batch).await;
        };
        self.asked.lock().push(store);

        let fault = self.faults.lock().pop();
        match fault {
            Some(Fault::Down) => return Err(KvError::unavailable("down")),
            Some(Fault::AnswerLost) => {
                return self.cells.send(store, batch).await.and(Err(KvError::Ambiguous(Default::default())));
            }
            Some(Fault::OlderRelease) => task.order = None,
            None => {}
        }
        self.cells.send(store, batch).await
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.cells.cells().into_iter().map(|cell| CellDescriptor { region: "r1".into(), ..cell }).collect()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.cells.root_range()
    }
}

struct Regions {
    _cells: Cells,
    home: Db,
    abroad: Db,
    border: Arc<Border>,
    counter: Arc<Counter>,
}

impl Regions {
    /// With one counted row.
    async fn start(max_offset: Duration) -> Regions {
        let counter = Arc::new(Counter::default());
        let cells = Cells::start_configured(&[FAR, OTHER], max_offset.as_nanos() as u64, |config| {
            let (sender, entropy) = (Arc::new(config.sender.clone()), Arc::new(SeededEntropy::new(1)));
            let db =
                Db::new(sender, config.clock.clone(), entropy, DbOptions { gateway_region: "r1".into() });
            config.task_host = Some(TaskHost::with_reader(db, counter.clone(), Some(counter.clone())));
            config.travel = Some(counter.clone());
        })
        .await;

        let home = cells.db_in("r1", cells.transport());
        let far = DomicileDescriptor { domicile_id: FAR, home_region: "r1".into(), ..Default::default() };
        home.put(key::domicile_row(DomicileId(FAR)), far.encode_to_vec()).await.unwrap();
        home.put(row(FAR, 1), bytes(0)).await.unwrap();

        let border =
            Arc::new(Border { cells: cells.transport(), faults: Mutex::default(), asked: Mutex::default() });
        Regions { home, abroad: cells.db_in("r2", border.clone()), border, counter, _cells: cells }
    }

    fn begin(&self) -> Transaction {
        self.abroad.begin(TxnOptions::default())
    }
}

async fn run(txn: &Transaction, work: &'static str) -> Result<Option<u64>, TxnError> {
    let spans = vec![key::table_span(DomicileId(FAR), 100)];
    let found = txn
        .read_by_task(ReadingTask { domicile: DomicileId(FAR), store: StoreId(0), work: work.into(), spans })
        .await?;
    Ok(found.map(|(found, _)| found.rows))
}

async fn count(txn: &Transaction) -> Option<u64> {
    run(txn, "count").await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_task_sees_the_own_writes_that_its_handle_sees() {
    let regions = Regions::start(Duration::ZERO).await;
    let txn = regions.begin();
    txn.put(row(FAR, 2), bytes(0)).await.unwrap();
    let (cursor, savepoint) = (txn.cursor(), txn.savepoint());

    txn.begin_statement();
    txn.put(row(FAR, 3), bytes(0)).await.unwrap();
    assert_eq!(count(&txn).await, Some(2), "a statement does not see its own writes");
    txn.begin_statement();
    assert_eq!((count(&txn).await, count(&cursor).await), (Some(3), Some(2)));

    txn.rollback_to(savepoint).unwrap();
    assert_eq!(count(&txn).await, Some(2));
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_task_reads_at_the_read_timestamp_even_if_writes_were_pushed() {
    let regions = Regions::start(Duration::ZERO).await;
    let txn = regions.begin();
    txn.get(row(OTHER, 1)).await.unwrap();
    tokio::time::advance(Duration::from_millis(10)).await;
    regions.home.put(row(FAR, 2), bytes(0)).await.unwrap();
    regions.home.get(row(OTHER, 2)).await.unwrap();
    txn.put(row(OTHER, 2), bytes(0)).await.unwrap();
    txn.flush().await.unwrap();

    assert!(txn.write_ts() > txn.read_ts());
    assert_eq!(count(&txn).await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn a_refresh_covers_exactly_what_a_task_has_read_and_needs_no_task() {
    for (work, written, holds) in [("count", 9, false), ("count", COUNTED_END, true), ("fail", 9, true)] {
        let regions = Regions::start(Duration::ZERO).await;
        let txn = regions.begin();
        run(&txn, work).await.unwrap();
        regions.home.put(row(FAR, written), bytes(0)).await.unwrap();

        // A read pushes the next write, and with it the commit, above that of the other client.
        regions.home.get(row(OTHER, 1)).await.unwrap();
        txn.put(row(OTHER, 1), bytes(1)).await.unwrap();
        let failure = txn.commit().await.err().map(|error| error.kind());
        assert_eq!(failure, (!holds).then_some(TxnErrorKind::Restart), "{work} {written}");
        assert_eq!(regions.border.asked.lock().len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn uncertain_values_move_the_transaction_if_its_earlier_reads_hold() {
    for has_changed in [false, true] {
        let regions = Regions::start(Duration::from_secs(1)).await;
        let txn = regions.begin();
        txn.get(row(OTHER, 1)).await.unwrap();
        let before = txn.read_ts();
        if has_changed {
            regions.home.put(row(OTHER, 1), bytes(0)).await.unwrap();
        }
        for written in [2, COUNTED_END - 1] {
            regions.home.put(row(FAR, written), bytes(0)).await.unwrap();
        }

        let counted = run(&txn, "count").await.map_err(|error| error.kind());
        assert_eq!(counted, if has_changed { Err(TxnErrorKind::Restart) } else { Ok(Some(3)) });
        assert_eq!(txn.read_ts() > before, !has_changed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_after_a_task_leaves_the_uncertainty_behind() {
    let max_offset = Duration::from_millis(200);
    let regions = Regions::start(max_offset).await;
    let txn = regions.begin();
    assert_eq!(count(&txn).await, Some(1));
    let limit_ns = txn.start_ts().wall_ns + max_offset.as_nanos() as u64;
    regions.home.put(row(FAR, 2), bytes(0)).await.unwrap();
    assert_eq!(count(&txn).await, Some(1), "the first task has brought the leaseholder's clock reading");
    widen_uncertainty(&regions.home, row(FAR, 3)).await;

    let Err(TxnError::Restart { retry_at, .. }) = run(&txn, "count").await else { panic!("no restart") };
    assert!(retry_at.wall_ns >= limit_ns, "{retry_at:?}");
}

#[tokio::test(start_paused = true)]
async fn a_fetch_fails_only_if_the_findings_are_lost_or_their_cell_stays_down() {
    use Fault::*;
    for (faults, work, is_found) in
        [(vec![Down, AnswerLost], "page", true), (vec![], "lost", false), (vec![Down; 1_000], "page", false)]
    {
        let regions = Regions::start(Duration::ZERO).await;
        let (txn, store) = (regions.begin(), StoreId(regions.border.cells()[0].store_id));
        *regions.border.faults.lock() = faults;

        let cell = txn.task_cells().cell(DomicileId(FAR), store);
        let fetched = cell.fetch(work.into()).await.map_err(|error| error.kind());
        assert_eq!(fetched, if is_found { Ok(Bytes::from(work)) } else { Err(TxnErrorKind::Restart) });
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_goes_to_each_cell_once_and_its_loss_costs_no_restart() {
    use Fault::*;
    for (faults, counted, asked) in [
        (vec![Down, AnswerLost], Some(1), 3),
        (vec![AnswerLost; CELLS], None, 3),
        (vec![Down; CELLS], None, 3),
        (vec![OlderRelease], None, 1),
    ] {
        let regions = Regions::start(Duration::ZERO).await;
        let txn = regions.begin();
        txn.put(row(OTHER, 1), bytes(1)).await.unwrap();
        *regions.border.faults.lock() = faults;

        assert_eq!(count(&txn).await, counted);
        assert_eq!(regions.border.asked.lock().len(), asked);
        txn.commit().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn tasks_spread_until_all_cells_are_busy_and_end_when_they_are_dropped() {
    let regions = Regions::start(Duration::ZERO).await;
    let hanging = || Arc::strong_count(&regions.counter.hanging) - 1;
    let mut tasks = JoinSet::new();
    for _ in 0..CELLS * READING_TASKS_MAX {
        let txn = regions.begin();
        tasks.spawn(async move { run(&txn, "hang").await });
    }
    wait_for("all places to be taken", || hanging() == CELLS * READING_TASKS_MAX).await;
    assert_eq!(count(&regions.begin()).await, None);

    tasks.shutdown().await;
    wait_for("the end of the tasks", || hanging() == 0).await;
    assert_eq!(count(&regions.begin()).await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn a_task_is_given_up_at_its_deadline() {
    let regions = Regions::start(Duration::ZERO).await;
    let txn = regions.begin();
    assert_eq!(run(&txn, "hang").await.unwrap(), None);
    assert_eq!(Arc::strong_count(&regions.counter.hanging), 1);
    assert_eq!(count(&txn).await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn leaseholders_ask_whether_the_rows_may_go_to_the_gateway() {
    let regions = Regions::start(Duration::ZERO).await;
    let options = TxnOptions { principal: "ann".into(), read_only: true, ..Default::default() };
    assert_eq!(count(&regions.abroad.begin(options)).await, Some(1));

    // A cell may ask before it finds that it lacks the lease.
    let asked = regions.counter.destinations.lock();
    assert!(asked.len() >= 2 && asked.iter().all(|destination| destination == "r2"), "{asked:?}");
}

#[tokio::test(start_paused = true)]
async fn a_transaction_of_the_past_sends_no_task() {
    let regions = Regions::start(Duration::ZERO).await;
    let options = TxnOptions { start: Some(regions.begin().read_ts()), ..Default::default() };
    assert_eq!(count(&regions.abroad.begin(options)).await, None);
    assert!(regions.border.asked.lock().is_empty());
}
