//! Remote tasks: parts of a transaction that a cell of another region runs.

use crate::{bytes, cells::Cells, row, wait_for};
use async_trait::async_trait;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, Bytes, CellDescriptor, DomicileDescriptor, DomicileId, Key, KvError,
    RangeDescriptor, Request, Span, StoreId, error::ErrorReply, key, task::TaskOrder,
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use prost::Message;
use runtime::SeededEntropy;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use txn::{
    Db, DbOptions, Isolation, Recheck, RemoteTask, ScanOptions, TaskHost, TaskRunner, Ticket, Transaction,
    TxnError, TxnErrorKind, TxnOptions,
};

/// Hides its keys outside of r1.
const HIDDEN: DomicileId = DomicileId(16);
const OPEN: u32 = 17;
/// In the key of every child.
const SECRET: &[u8] = b"secret";

fn child(parent: u64, number: u32) -> Key {
    [&row(HIDDEN.0, parent)[..], SECRET, &number.to_be_bytes()].concat().into()
}

/// Deletes all keys that begin with the work, and answers how many there were.
struct DeletePrefix;

impl TaskRunner for DeletePrefix {
    fn run<'a>(&'a self, txn: &'a Transaction, work: Bytes) -> BoxFuture<'a, Bytes> {
        Box::pin(async move {
            let deleted = async {
                let page = txn.scan(Span::prefix(&work), ScanOptions::default()).await?;
                for row in &page.rows {
                    txn.delete(row.key.clone()).await?;
                }
                txn.flush().await.map(|()| page.rows.len().to_string())
            };
            deleted.await.unwrap_or_else(|error| error.to_string()).into()
        })
    }
}

async fn delete_children(txn: &Transaction, parent: u64) -> Result<Bytes, TxnError> {
    let writes = Some(key::table_span(HIDDEN, 100));
    txn.run_task(RemoteTask { domicile: HIDDEN, work: row(HIDDEN.0, parent), writes }).await
}

/// Lies between a gateway abroad and the cells.
struct Border {
    cells: Arc<dyn CellTransport>,
    /// The next task is held back, and its sender hears that the answer was lost.
    holds_next: AtomicBool,
    held: Mutex<Option<(StoreId, BatchRequest)>>,
    /// Refreshes name tasks that the cell does not remember.
    forgets: AtomicBool,
    saw_secret: AtomicBool,
    saw_clean_up: AtomicBool,
}

#[async_trait]
impl CellTransport for Border {
    async fn send(&self, store: StoreId, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        match &mut batch.requests[0].request {
            Some(Request::Task(_)) if self.holds_next.swap(false, SeqCst) => {
                *self.held.lock() = Some((store, batch));
                return Err(KvError::Ambiguous(Default::default()));
            }
            // Cancellations are lost, so that a task that was given up runs to its end.
            Some(Request::Task(task)) if matches!(task.order, Some(TaskOrder::Cancel(_))) => {
                return Err(KvError::invalid("lost"));
            }
            Some(Request::Task(task)) if self.forgets.load(SeqCst) => {
                if let Some(TaskOrder::Refresh(tasks)) = &mut task.order {
                    tasks.reads.iter_mut().for_each(|reads| reads.id = 0);
                }
            }
            Some(Request::RemoveTxnRecord(_)) => self.saw_clean_up.store(true, SeqCst),
            _ => {}
        }

        let answer = self.cells.send(store, batch).await;
        let encoded = match answer.clone() {
            Ok(reply) => reply.encode_to_vec(),
            Err(error) => ErrorReply { error: Some(error), ..Default::default() }.encode_to_vec(),
        };
        self.saw_secret.fetch_or(encoded.windows(SECRET.len()).any(|w| w == SECRET), SeqCst);
        answer
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.cells.cells()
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
}

impl Regions {
    /// Parent 1 has so many children.
    async fn start(children: u32) -> Regions {
        Regions::with_runner(children, || Arc::new(DeletePrefix)).await
    }

    async fn with_runner(children: u32, runner: fn() -> Arc<dyn TaskRunner>) -> Regions {
        let cells = Cells::start_configured(&[HIDDEN.0, OPEN], 0, move |config| {
            let (sender, entropy) = (Arc::new(config.sender.clone()), Arc::new(SeededEntropy::new(1)));
            let db = Db::new(sender, config.clock.clone(), entropy, DbOptions::default());
            config.task_host = Some(TaskHost::new(db, runner()));
        })
        .await;
        let home = cells.db_in("r1", cells.transport());
        let regions = vec!["r1".to_owned()];
        let hidden =
            DomicileDescriptor { domicile_id: HIDDEN.0, regions, hides_keys: true, ..Default::default() };
        home.put(key::domicile_row(HIDDEN), hidden.encode_to_vec()).await.unwrap();

        let txn = home.begin(TxnOptions::default());
        for number in 0..children {
            txn.put(child(1, number), bytes(0)).await.unwrap();
        }
        txn.commit().await.unwrap();

        let border = Arc::new(Border {
            cells: cells.transport(),
            holds_next: false.into(),
            held: Mutex::default(),
            forgets: false.into(),
            saw_secret: false.into(),
            saw_clean_up: false.into(),
        });
        Regions { home, abroad: cells.db_in("r2", border.clone()), border, _cells: cells }
    }

    fn begin(&self) -> Transaction {
        self.abroad.begin(TxnOptions::default())
    }

    async fn children(&self) -> usize {
        self.home.scan(key::table_span(HIDDEN, 100), ScanOptions::default()).await.unwrap().rows.len()
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_task_commits_with_its_transaction_and_no_key_comes_back() {
    let regions = Regions::start(4_500).await;
    let txn = regions.begin();
    txn.put(row(OPEN, 1), bytes(1)).await.unwrap();
    assert_eq!(delete_children(&txn, 1).await.unwrap(), "4500");
    assert_eq!(txn.commit().await.unwrap().domiciles, 2);

    wait_for("the clean-up", || regions.border.saw_clean_up.load(SeqCst)).await;
    assert_eq!(regions.children().await, 0);
    assert!(!regions.border.saw_secret.load(SeqCst));
}

#[tokio::test(start_paused = true)]
async fn a_task_sees_earlier_writes_and_a_savepoint_undoes_it() {
    let regions = Regions::start(2).await;
    let txn = regions.begin();
    txn.put(child(1, 7), bytes(0)).await.unwrap();
    let before = txn.savepoint();

    // More rounds than there would be sequence numbers if tasks gave none back.
    for _ in 0..40 {
        assert_eq!(delete_children(&txn, 1).await.unwrap(), "3");
        assert_eq!(txn.get(child(1, 0)).await.unwrap(), None);
        txn.rollback_to(before).unwrap();
    }
    txn.commit().await.unwrap();
    assert_eq!(regions.children().await, 3);
}

#[tokio::test(start_paused = true)]
async fn a_task_that_was_given_up_changes_nothing_however_late_it_runs() {
    for runs_before_commit in [true, false] {
        let regions = Regions::start(2).await;
        let txn = regions.begin();
        txn.begin_statement();
        regions.border.holds_next.store(true, SeqCst);
        let lost = delete_children(&txn, 1).await.unwrap_err();
        assert!(matches!(txn.check(), Err(TxnError::FlushIncomplete)));
        txn.restart_statement(lost).await.unwrap();
        txn.put(child(2, 0), bytes(0)).await.unwrap();

        let (store, task) = regions.border.held.lock().take().unwrap();
        if runs_before_commit {
            regions.border.send(store, task).await.unwrap();
            txn.commit().await.unwrap();
        } else {
            txn.commit().await.unwrap();
            regions.border.send(store, task).await.unwrap();
        }
        assert_eq!(regions.children().await, 3);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refresh_covers_what_a_task_has_read_or_its_index_if_that_is_forgotten() {
    for (written, forgets, holds) in [
        (child(1, 9), false, false),
        (child(2, 9), false, true),
        (child(1, 9), true, false),
        (row(OPEN, 9), true, true),
    ] {
        let regions = Regions::start(1).await;
        regions.border.forgets.store(forgets, SeqCst);
        let txn = regions.begin();
        assert_eq!(delete_children(&txn, 1).await.unwrap(), "1");
        regions.home.put(written, bytes(0)).await.unwrap();

        // A read pushes the next write, and with it the commit, above that of the other client.
        regions.home.get(row(OPEN, 1)).await.unwrap();
        txn.put(row(OPEN, 1), bytes(1)).await.unwrap();
        let failure = txn.commit().await.err().map(|error| error.kind());
        assert_eq!(failure, (!holds).then_some(TxnErrorKind::Restart));
        assert!(!regions.border.saw_secret.load(SeqCst));
    }
}

#[tokio::test(start_paused = true)]
async fn read_committed_does_not_prove_a_task_that_was_rolled_back() {
    let regions = Regions::start(1).await;
    let txn = regions.begin().with_isolation(Isolation::ReadCommitted);
    let before = txn.savepoint();
    txn.begin_statement();
    assert_eq!(delete_children(&txn, 1).await.unwrap(), "1");
    txn.rollback_to(before).unwrap();
    regions.home.put(child(1, 9), bytes(0)).await.unwrap();

    // A read pushes the next write, and with it the commit, above that of the other client.
    regions.home.get(row(OPEN, 1)).await.unwrap();
    txn.put(row(OPEN, 1), bytes(1)).await.unwrap();
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_deadlock_through_a_task_aborts_the_younger_transaction() {
    let regions = Regions::start(1).await;
    let older = regions.begin();
    older.get_for_update(child(1, 0), Default::default()).await.unwrap();
    let younger = regions.begin();
    younger.get_for_update(row(OPEN, 1), Default::default()).await.unwrap();

    let victim = async {
        delete_children(&younger, 1).await.unwrap();
        younger.commit().await
    };
    let (locked, ended) = tokio::join!(older.get_for_update(row(OPEN, 1), Default::default()), victim);
    locked.unwrap();
    assert!(matches!(ended, Err(TxnError::Deadlock { .. })), "{ended:?}");
    assert_eq!(regions.children().await, 1);
}

#[tokio::test(start_paused = true)]
async fn parked_bytes_outlive_their_statement_and_not_their_transaction() {
    let regions = Regions::start(0).await;
    let txn = regions.home.begin(TxnOptions::default());
    let ticket = txn.park(HIDDEN, bytes(7)).await.unwrap();
    txn.begin_statement();
    assert_eq!(txn.parked(ticket).await.unwrap(), bytes(7));

    txn.commit().await.unwrap();
    assert_eq!(regions.home.get(key::parked(HIDDEN, txn.id(), ticket.sequence)).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn an_old_transaction_is_not_taken_for_dead_at_its_first_task() {
    let regions = Regions::start(1).await;
    let old = regions.begin();
    tokio::time::sleep(std::time::Duration::from_secs(10)).await;
    assert_eq!(delete_children(&old, 1).await.unwrap(), "1");

    let other = regions.home.begin(TxnOptions::default());
    let refused = other.get_for_update(child(1, 0), kv::request::WaitPolicy::Error).await;
    assert!(matches!(refused, Err(TxnError::LockNotAvailable { .. })), "{refused:?}");
    old.commit().await.unwrap();
}

/// Runs rechecked tasks. Any work but `act` and `search` is the sequence number of a ticket to verify.
struct Proving;

impl TaskRunner for Proving {
    fn run<'a>(&'a self, txn: &'a Transaction, work: Bytes) -> BoxFuture<'a, Bytes> {
        Box::pin(async move {
            txn.collect_proofs(HIDDEN);
            match &work[..] {
                b"act" => {
                    txn.get(child(1, 0)).await.unwrap();
                    txn.get(child(1, 1)).await.unwrap();
                    txn.delete(child(1, 0)).await.unwrap();
                    txn.look_at_present().await.unwrap();
                    txn.note_searched_entries(&[child(3, 0)]);
                    txn.park_proofs().await.unwrap();
                    txn.flush().await.unwrap();
                    Bytes::copy_from_slice(&txn.proof_tickets().unwrap()[0].sequence.to_be_bytes())
                }
                b"search" => {
                    txn.for_search().get(child(2, 0)).await.unwrap();
                    Bytes::new()
                }
                number => {
                    let ticket =
                        Ticket { domicile: HIDDEN, sequence: u32::from_be_bytes(number.try_into().unwrap()) };
                    let entries = txn.verify_proofs(ticket).await.unwrap();
                    (entries == Some(vec![child(3, 0)])).to_string().into()
                }
            }
        })
    }
}

async fn run_rechecked(txn: &Transaction, work: Bytes) -> Bytes {
    let writes = (work == "act").then(|| key::table_span(HIDDEN, 100));
    txn.run_rechecked_task(RemoteTask { domicile: HIDDEN, work, writes }, |_| true).await.unwrap()
}

#[derive(Default)]
struct VerifyTicket {
    ticket: Mutex<Bytes>,
    has_run: AtomicBool,
}

impl Recheck for VerifyTicket {
    fn holds(&self, txn: Transaction) -> BoxFuture<'_, bool> {
        self.has_run.store(true, SeqCst);
        let ticket = self.ticket.lock().clone();
        Box::pin(async move { run_rechecked(&txn, ticket).await == "true" })
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_change_of_its_exact_reads_fails_a_rechecked_task() {
    // After 4,096 tasks the coordinator tracks only the indexes that further ones read.
    for (written, forgets, searches, is_rechecked, holds) in [
        (child(1, 9), false, 1, false, true),
        (child(2, 0), false, 1, true, true),
        (child(1, 9), true, 1, true, true),
        (child(1, 9), false, 4_096, true, true),
        (child(1, 1), false, 1, true, false),
        (child(1, 1), true, 1, true, false),
    ] {
        let regions = Regions::with_runner(2, || Arc::new(Proving)).await;
        regions.border.forgets.store(forgets, SeqCst);
        let txn = regions.begin().with_isolation(Isolation::ReadCommitted);
        let recheck = Arc::new(VerifyTicket::default());
        txn.add_recheck(recheck.clone(), 0);
        let ticket = run_rechecked(&txn, "act".into()).await;
        *recheck.ticket.lock() = ticket;
        for _ in 0..searches {
            run_rechecked(&txn, "search".into()).await;
        }

        regions.home.put(written, bytes(1)).await.unwrap();
        regions.home.get(row(OPEN, 1)).await.unwrap();
        txn.put(row(OPEN, 1), bytes(1)).await.unwrap();
        let failure = txn.commit().await.err().map(|error| error.kind());
        assert_eq!(failure, (!holds).then_some(TxnErrorKind::Restart), "{forgets} {searches}");
        assert_eq!(recheck.has_run.load(SeqCst), is_rechecked, "{forgets} {searches}");
        assert!(!regions.border.saw_secret.load(SeqCst));
    }
}
