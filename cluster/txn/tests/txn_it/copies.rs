//! Answers that are lost, and copies of requests that arrive late: what has ended must not change any more.

use crate::{
    Cluster, bytes,
    cells::{Cells, split},
    row,
};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, Header, KvError,
    RangeDescriptor, Reply, Request, StoreId, Txn, TxnId, TxnStatus,
    error::{LockConflict, Message},
    key,
    program::{Program, ProgramRun, ProgramRunner},
    request::EndTxn,
    update::{Computed, Update},
};
use kv_client::{CellTransport, recover};
use parking_lot::Mutex;
use prost::Message as _;
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use txn::{Db, Returns, ScanOptions, Transaction, TxnError, TxnErrorKind, TxnOptions, Updated};

/// What becomes of a batch that is not simply sent.
enum Fate {
    /// A copy stays on the way; the sender hears this.
    Late(KvError),
    /// It is carried out, its transaction is finished by others, and the answer is lost.
    Finished,
    /// It is carried out, and the answer is lost.
    Unanswered,
}
type Judge = Box<dyn FnMut(&BatchRequest) -> Option<Fate> + Send>;

struct Way {
    inner: Arc<dyn CellTransport>,
    others: Db,
    judge: Mutex<Judge>,
    late: Mutex<Vec<(StoreId, BatchRequest)>>,
}

impl Way {
    fn new(cells: &Cells, judge: Judge) -> Arc<Way> {
        Arc::new(Way {
            inner: cells.transport(),
            others: cells.db(),
            judge: Mutex::new(judge),
            late: Mutex::default(),
        })
    }
    async fn deliver_late(&self) -> Vec<Result<BatchReply, KvError>> {
        let late = std::mem::take(&mut *self.late.lock());
        assert!(!late.is_empty());
        let mut out = Vec::new();
        for (store, batch) in late {
            out.push(self.inner.send(store, batch).await);
        }
        out
    }
}

#[async_trait]
impl CellTransport for Way {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let fate = (self.judge.lock())(&batch);
        match fate {
            None => self.inner.send(store, batch).await,
            Some(Fate::Late(error)) => {
                self.late.lock().push((store, batch));
                Err(error)
            }
            Some(Fate::Unanswered) => self.inner.send(store, batch).await.and(Err(lost())),
            Some(Fate::Finished) => {
                let txn = batch.header.txn.clone().unwrap();
                self.inner.send(store, batch).await.unwrap();
                let id = txn.txn_id().unwrap();
                let pushee =
                    recover::Pushee { id, domicile: DomicileId(16), start: txn.start_ts, epoch: txn.epoch };
                recover::finish(&**self.others.sender(), &pushee).await.unwrap();
                Err(lost())
            }
        }
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.inner.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.inner.root_range()
    }
}

fn lost() -> KvError {
    KvError::Ambiguous(Message::new("the connection broke"))
}
fn commits(batch: &BatchRequest, in_one_phase: bool) -> bool {
    batch.iter().any(|r| {
        matches!(r, Request::EndTxn(e) if e.status == TxnStatus::Committed as i32 && e.one_phase == in_one_phase)
    })
}

#[tokio::test]
async fn a_commit_whose_answer_was_lost_is_known_after_others_have_finished_it() {
    let cells = Cells::start(&[16], 0).await;
    let mut times = 0;
    let way = Way::new(
        &cells,
        Box::new(move |batch| {
            times += usize::from(commits(batch, false));
            (commits(batch, false) && times == 1).then_some(Fate::Finished)
        }),
    );
    let txn = cells.db_over(way).begin(TxnOptions::default());
    txn.put(row(16, 1), bytes(1)).await.unwrap();
    txn.flush().await.unwrap();
    // Until a heartbeat has made the record.
    tokio::time::sleep(Duration::from_millis(kv::transaction::HEARTBEAT_INTERVAL_MS + 300)).await;
    txn.commit().await.unwrap();
    assert_eq!(cells.db().get(row(16, 1)).await.unwrap(), Some(bytes(1)));
}

#[tokio::test]
async fn a_one_phase_commit_that_was_refused_is_not_done_by_a_late_copy() {
    let cells = Cells::start(&[16], 0).await;
    let mut answers =
        vec![KvError::LockConflict(LockConflict { waited_ms: 1, ..Default::default() }), lost()];
    let way = Way::new(
        &cells,
        Box::new(move |batch| commits(batch, true).then(|| answers.pop().map(Fate::Late)).flatten()),
    );
    let sender = cells.db_over(way.clone());
    assert_eq!(sender.get(row(16, 1)).await.unwrap(), None, "it knows the leaseholder from here on");
    let txn = sender.begin(TxnOptions::default());
    txn.put(row(16, 1), bytes(1)).await.unwrap();
    assert!(matches!(txn.commit().await, Err(TxnError::LockTimeout { .. })));
    let db = cells.db();
    db.put(row(16, 1), bytes(2)).await.unwrap();
    // One of them had gone to a store that does not hold the lease.
    let answers = way.deliver_late().await.into_iter().flatten();
    let ends: Vec<_> = answers.map(|mut r| r.replies.pop().and_then(|r| r.reply)).collect();
    assert!(matches!(&ends[..], [Some(Reply::Txn(end))] if !end.one_phase), "{ends:?}");
    assert_eq!(db.get(row(16, 1)).await.unwrap(), Some(bytes(2)));
}

/// Appends a plus sign to a row, except to the two rows that name another outcome.
struct Appender;

impl ProgramRunner for Appender {
    fn start(&self, _: &Program, _: &[u32]) -> Option<Box<dyn ProgramRun>> {
        None
    }

    fn update(&self, _: &Update, row: &[u8]) -> Computed {
        match row {
            b"unchanged" => Computed::Unchanged,
            b"declined" => Computed::Declined,
            _ => Computed::Value([row, b"+"].concat().into()),
        }
    }
}

#[tokio::test]
async fn a_late_copy_of_an_update_changes_nothing_whatever_its_repeat_was_told() {
    let cells = Cells::start_configured(&[16], 0, |config| config.programs = Some(Arc::new(Appender))).await;
    let (db, key) = (cells.db(), row(16, 1));
    let append = async |db: &Db| {
        let (txn, update) =
            (db.begin(TxnOptions::default()), Update { key: key.clone(), ..Default::default() });
        txn.commit_update(update, Returns::Row, std::future::pending()).await.unwrap()
    };
    let (late, locked) =
        (|| Fate::Late(lost()), || Fate::Late(KvError::LockConflict(LockConflict::default())));

    for (before, fates, expected) in [
        ("unchanged", vec![late()], Updated::Unchanged),
        ("declined", vec![late()], Updated::Declined),
        ("a", vec![late(), locked()], Updated::Declined),
        ("b", vec![late()], Updated::Committed(Some("b+".into()))),
        ("c", vec![Fate::Unanswered, late()], Updated::Committed(Some("c+".into()))),
        ("d", vec![Fate::Unanswered, locked()], Updated::Committed(Some("d+".into()))),
    ] {
        let mut fates = fates.into_iter();
        let way = Way::new(&cells, Box::new(move |batch| batch.update().and_then(|_| fates.next())));
        let sender = cells.db_over(way.clone());
        sender.put(key.clone(), kv::Bytes::from(before)).await.unwrap();
        assert_eq!(format!("{:?}", append(&sender).await), format!("{expected:?}"), "{before}");

        // The copy arrives behind two other updates, so the second one is offered it for its command.
        db.put(key.clone(), kv::Bytes::from("later")).await.unwrap();
        futures::future::join3(append(&db), append(&db), way.deliver_late()).await;
        assert_eq!(db.get(key.clone()).await.unwrap().unwrap(), "later++", "{before}");
    }
}

#[tokio::test]
async fn an_update_that_arrives_after_a_read_is_not_uncertain_for_its_reader() {
    let cells =
        Cells::start_configured(&[16], 250_000_000, |config| config.programs = Some(Arc::new(Appender)))
            .await;
    let (db, key) = (cells.db(), row(16, 1));
    db.put(key.clone(), kv::Bytes::from("a")).await.unwrap();

    let (reader, writer) = (db.begin(TxnOptions::default()), db.begin(TxnOptions::default()));
    assert_eq!(reader.get(key.clone()).await.unwrap().unwrap(), "a");
    let update = Update { key: key.clone(), ..Default::default() };
    let updated = writer.commit_update(update, Returns::Nothing, std::future::pending()).await.unwrap();
    assert!(matches!(updated, Updated::Committed(_)));
    assert_eq!(reader.get(key).await.unwrap().unwrap(), "a");
}

#[tokio::test]
async fn reads_are_proved_when_a_commit_was_forbidden_after_its_answer_was_lost() {
    let cells = Cells::start(&[16], 0).await;
    let db = cells.db();
    let (read, written) = (row(16, 1), row(16, 2));
    let mut loses = vec![Fate::Late(lost())];
    let way = Way::new(&cells, Box::new(move |b| commits(b, true).then(|| loses.pop()).flatten()));
    let sender = cells.db_over(way);
    assert_eq!(sender.get(read.clone()).await.unwrap(), None, "it knows the leaseholder from here on");
    let txn = sender.begin(TxnOptions::default());
    assert_eq!(txn.get(read.clone()).await.unwrap(), None);
    db.put(read, bytes(1)).await.unwrap();
    db.get(written.clone()).await.unwrap();
    txn.put(written, bytes(2)).await.unwrap();
    assert_eq!(txn.commit().await.unwrap_err().kind(), TxnErrorKind::Restart, "what it has read has changed");
}

#[tokio::test]
async fn a_commit_over_ranges_that_was_given_up_is_not_done_by_a_late_copy() {
    let cells = Cells::start(&[16], 0).await;
    let db = cells.db();
    split(&db, row(16, 100)).await;
    let mut answers =
        vec![KvError::LockConflict(LockConflict { waited_ms: 1, ..Default::default() }), lost()];
    let way = Way::new(
        &cells,
        Box::new(move |batch| commits(batch, false).then(|| answers.pop().map(Fate::Late)).flatten()),
    );
    let sender = cells.db_before_upgrade("", way.clone());
    for n in [1, 150] {
        assert_eq!(sender.get(row(16, n)).await.unwrap(), None, "it knows the ranges from here on");
    }
    let txn = sender.begin(TxnOptions::default());
    for n in [1, 150] {
        txn.put(row(16, n), bytes(1)).await.unwrap();
    }
    let result = txn.commit().await;
    assert!(matches!(result, Err(TxnError::Aborted { .. })), "{result:?}");
    // The clean-up removes records 100 ms after the intents, if it removes them.
    assert_eq!(db.get(row(16, 150)).await.unwrap(), None);
    tokio::time::sleep(Duration::from_millis(500)).await;
    way.deliver_late().await;
    for n in [1, 150] {
        assert_eq!(db.get(row(16, n)).await.unwrap(), None, "row {n}");
    }
}

#[tokio::test]
async fn an_old_transaction_that_has_only_inserted_over_ranges_commits() {
    let cells = Cells::start(&[16], 0).await;
    let db = cells.db_before_upgrade("", cells.transport());
    split(&db, row(16, 100)).await;
    let txn = db.begin(TxnOptions::default());
    for n in [1, 150] {
        txn.insert_new(row(16, n), bytes(1), 0).await.unwrap();
    }
    // Nothing has been sent: no heartbeat has made a record.
    tokio::time::sleep(Duration::from_millis(kv::transaction::HEARTBEAT_EXPIRY_MS + 500)).await;
    txn.commit().await.unwrap();
    assert_eq!(db.get(row(16, 150)).await.unwrap(), Some(bytes(1)));
}

#[tokio::test]
async fn a_one_phase_commit_of_which_only_the_answer_was_lost_has_committed() {
    let cells = Cells::start(&[16], 0).await;
    let transport = cells.transport();
    // The first is carried out and its answer lost; the second says something that sounds final.
    let sent = Arc::new(AtomicUsize::new(0));
    struct Lossy(Arc<dyn CellTransport>, Arc<AtomicUsize>);
    #[async_trait]
    impl CellTransport for Lossy {
        async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
            let time = if commits(&batch, true) { self.1.fetch_add(1, Ordering::Relaxed) } else { 9 };
            match time {
                0 => self.0.send(store, batch).await.and(Err(lost())),
                1 => Err(KvError::LockConflict(LockConflict { waited_ms: 1, ..Default::default() })),
                _ => self.0.send(store, batch).await,
            }
        }
        fn cells(&self) -> Vec<CellDescriptor> {
            self.0.cells()
        }
        fn root_range(&self) -> Option<RangeDescriptor> {
            self.0.root_range()
        }
    }
    let sender = cells.db_over(Arc::new(Lossy(transport, sent)));
    assert_eq!(sender.get(row(16, 1)).await.unwrap(), None, "it knows the leaseholder from here on");
    let txn = sender.begin(TxnOptions::default());
    txn.put(row(16, 1), bytes(1)).await.unwrap();
    txn.put(row(16, 2), bytes(2)).await.unwrap();
    assert!(txn.commit().await.unwrap().one_phase);
    assert_eq!(cells.db().get(row(16, 2)).await.unwrap(), Some(bytes(2)));
}

#[tokio::test]
async fn no_intent_goes_before_the_deciding_record_refuses_a_late_commit() {
    let cells = Cells::start(&[16, 17], 0).await;
    let (mut refused, mut seen) = (false, 0);
    let resolving = Arc::new(tokio::sync::Notify::new());
    let told = resolving.clone();
    let way = Way::new(
        &cells,
        Box::new(move |batch| {
            if commits(batch, false) && !std::mem::replace(&mut refused, true) {
                return Some(Fate::Late(KvError::CommitTooLate(Message::new("it said"))));
            }
            // The clean-up stops at its first intent until the late copy was there.
            let resolves = batch.iter().any(|r| matches!(r, Request::ResolveIntent(_)));
            seen += usize::from(resolves);
            if resolves {
                told.notify_one();
            }
            (resolves && seen <= 2).then(|| Fate::Late(KvError::bug("the process died")))
        }),
    );
    let txn = cells.db_over(way.clone()).begin(TxnOptions::default());
    for d in [16, 17] {
        txn.put(row(d, 1), bytes(1)).await.unwrap();
    }
    assert!(matches!(txn.commit().await, Err(TxnError::CommitTooLate { .. })));
    resolving.notified().await;
    let commit = way.deliver_late().await.swap_remove(0);
    assert!(matches!(commit, Err(KvError::TxnAborted(_))), "{commit:?}");
    for d in [16, 17] {
        assert_eq!(cells.db().get(row(d, 1)).await.unwrap(), None);
    }
}

/// What a coordinator has committed that died then: a row in each domicile.
async fn commit_and_die(cells: &Cells, n: u64, domiciles: &[u32]) -> Transaction {
    let faults = crate::faults::Faults::new(cells.transport(), 1, 0, 0);
    *faults.filter.lock() =
        Some(Box::new(|r| !matches!(r, Request::ResolveIntent(_) | Request::RemoveTxnRecord(_))));
    let txn = cells.db_over(faults).begin(TxnOptions::default());
    for d in domiciles {
        txn.put(row(*d, n), bytes(1)).await.unwrap();
    }
    txn.flush().await.unwrap();
    txn.commit().await.unwrap();
    txn
}
pub async fn records(db: &Db, domicile: u32) -> usize {
    let span = key::index_span(DomicileId(domicile), key::TABLE_TXN, 1);
    db.scan(span, ScanOptions::default()).await.unwrap().rows.len()
}

/// Eleven minutes by a clock that runs ahead when nobody works.
#[tokio::test(start_paused = true)]
async fn on_cells_what_dead_coordinators_have_left_is_collected() {
    let cells = Cells::start(&[16, 17], 0).await;
    let db = cells.db();
    for n in 0..3 {
        commit_and_die(&cells, n, &[16, 17][..1 + n as usize % 2]).await;
    }
    // Of a transaction with a domicile that does not answer: it comes first, and holds up no other.
    let (id, now) = (TxnId([1; 16]), db.clock().now().to_timestamp());
    let txn =
        Txn { id: id.0.to_vec().into(), read_ts: now, write_ts: now, start_ts: now, ..Default::default() };
    let record_key = key::txn_record(DomicileId::SYSTEM, id);
    let status = TxnStatus::Committed as i32;
    let end = EndTxn { record_key, status, domiciles: vec![99], ..Default::default() };
    let header = Header { txn: Some(txn), ..Default::default() };
    db.sender().send(BatchRequest::new(header, [Request::EndTxn(end)])).await.unwrap();

    let all = async || records(&db, 1).await + records(&db, 16).await + records(&db, 17).await;
    assert_eq!(all().await, 6);
    for minute in 0..30 {
        tokio::time::sleep(Duration::from_secs(60)).await;
        let left = all().await;
        assert!(minute > 7 || left == 6, "kept while a coordinator may ask");
        if left == 1 {
            assert_eq!(db.get(row(17, 1)).await.unwrap(), Some(bytes(1)));
            return;
        }
    }
    panic!("records are left");
}

/// Hears all answers.
struct Ear(Arc<dyn CellTransport>, Mutex<Vec<u8>>);
#[async_trait]
impl CellTransport for Ear {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let answer = self.0.send(store, batch).await;
        self.1.lock().extend(answer.as_ref().map(BatchReply::encode_to_vec).unwrap_or_default());
        answer
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.0.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.0.root_range()
    }
}

#[tokio::test]
async fn on_cells_nobody_outside_learns_where_a_dead_coordinator_has_written() {
    const SECRET: u64 = 0x5ec2_e75e_c2e7_5ec2;
    let cells = Cells::start(&[16, 17], 0).await;
    let hidden = DomicileDescriptor {
        domicile_id: 17,
        hides_keys: true,
        regions: vec!["r1".to_owned()],
        ..Default::default()
    };
    cells.db().put(key::domicile_row(DomicileId(17)), hidden.encode_to_vec()).await.unwrap();
    let txn = commit_and_die(&cells, SECRET, &[16, 17]).await;

    let ear = Arc::new(Ear(cells.transport(), Mutex::default()));
    let (outside, inside) = (cells.db_in("r2", ear.clone()), cells.db_in("r1", cells.transport()));
    let finish = async |db: &Db, domicile: DomicileId| {
        let pushee = recover::Pushee { id: txn.id(), domicile, start: txn.start_ts(), epoch: 0 };
        recover::finish(&**db.sender(), &pushee).await
    };
    let record = finish(&outside, DomicileId::SYSTEM).await.unwrap();
    assert_eq!(record.txn_status(), TxnStatus::Committed);
    assert!(finish(&outside, DomicileId(17)).await.is_err(), "its record says where the intents are");
    let heard = std::mem::take(&mut *ear.1.lock());
    let tells = |place: u32| {
        let key = row(place, SECRET);
        heard.windows(key.len()).any(|part| part == key)
    };
    assert!(tells(16) && !tells(17), "only where keys are not hidden");
    finish(&inside, DomicileId(17)).await.unwrap();
    assert_eq!(inside.get(row(17, SECRET)).await.unwrap(), Some(bytes(1)));
}

/// Takes the addressing rows out of the answers.
struct Unaddressed(Arc<dyn CellTransport>, AtomicUsize);
#[async_trait]
impl CellTransport for Unaddressed {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let mut reply = self.0.send(store, batch).await?;
        for reply in &mut reply.replies {
            if let Some(Reply::LookupRange(found)) = &mut reply.reply {
                found.ranges.clear();
                self.1.fetch_add(1, Ordering::Relaxed);
            }
        }
        Ok(reply)
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.0.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.0.root_range()
    }
}

#[tokio::test]
async fn who_finds_no_addressing_row_asks_less_and_less_often() {
    let cluster = Cluster::new(&[16]);
    cluster.server.split(row(16, 100));
    let first = cluster.server.range_of(&row(16, 1));
    cluster.db().put(key::root(DomicileId(16)), first.encode_to_vec()).await.unwrap();
    let way = Arc::new(Unaddressed(cluster.server.clone(), AtomicUsize::new(0)));
    let db = cluster.db_over(way.clone(), 0);
    let txn = db.begin(TxnOptions { statement_timeout_ms: 1_000, ..Default::default() });
    let result = txn.get(row(16, 200)).await;
    assert!(matches!(result, Err(TxnError::StatementTimeout { .. })), "{result:?}");
    let asked = way.1.load(Ordering::Relaxed);
    assert!((2..20).contains(&asked), "{asked} look-ups in a second");
}

#[tokio::test]
async fn an_insert_whose_answer_was_lost_commits_above_the_deletion_before_it() {
    let cells = Cells::start(&[16], 0).await;
    let mut fates = vec![Fate::Unanswered];
    let inserts = |batch: &BatchRequest| batch.iter().any(|r| matches!(r, Request::ConditionalPut(_)));
    let way = Way::new(&cells, Box::new(move |batch| fates.pop_if(|_| inserts(batch))));
    let (db, sender) = (cells.db(), cells.db_over(way));
    db.put(row(16, 1), bytes(1)).await.unwrap();
    sender.get(row(16, 2)).await.unwrap(); // finds the leaseholder

    let txn = sender.begin(TxnOptions::default());
    db.run(TxnOptions::default(), |t| async move { t.delete(row(16, 1)).await }).await.unwrap();
    txn.insert(row(16, 1), bytes(7), 0).await.unwrap();
    txn.flush().await.unwrap();
    txn.commit().await.unwrap();

    assert_eq!(db.get(row(16, 1)).await.unwrap(), Some(bytes(7)));
}

#[tokio::test(start_paused = true)]
async fn a_transaction_that_was_taken_for_dead_does_not_read_past_its_lost_writes() {
    let cells = Cells::start(&[16], 0).await;
    let is_beat = |batch: &BatchRequest| batch.iter().any(|r| matches!(r, Request::HeartbeatTxn(_)));
    let way = Way::new(&cells, Box::new(move |batch| is_beat(batch).then(|| Fate::Late(lost()))));
    let txn = cells.db_over(way.clone()).begin(TxnOptions::default());
    txn.put(row(16, 1), bytes(1)).await.unwrap();
    txn.flush().await.unwrap();
    // This writer waits until the heartbeat has expired.
    cells.db().put(row(16, 1), bytes(2)).await.unwrap();

    *way.judge.lock() = Box::new(|_| None);
    assert_eq!(txn.get(row(16, 1)).await.unwrap_err().kind(), TxnErrorKind::Restart);
}

#[tokio::test(start_paused = true)]
async fn an_old_transaction_is_not_taken_for_dead_at_its_first_lock() {
    let cells = Cells::start(&[16, 17], 0).await;
    let db = cells.db();
    let old = db.begin(TxnOptions::default());
    for domicile in [16, 17] {
        db.get(row(domicile, 1)).await.unwrap();
        tokio::time::sleep(Duration::from_millis(10_100)).await;
        old.get_for_update(row(domicile, 1), kv::request::WaitPolicy::Block).await.unwrap();

        let other = db.begin(TxnOptions::default());
        let refused = other.get_for_update(row(domicile, 1), kv::request::WaitPolicy::Error).await;
        assert!(matches!(refused, Err(TxnError::LockNotAvailable { .. })), "{refused:?}");
    }
}
