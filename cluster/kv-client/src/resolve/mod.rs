//! Cleaning up after the decision: intents become versions or go, then local records go, the deciding one last.
//!
//! Done in the background through a bounded queue, for several transactions together where they end faster than that; when
//! the queue is full, whoever decides cleans up by itself. What is not done because the process ends is done by whoever
//! meets the intents (`recover`).

mod backlog;
mod intents;

pub use intents::resolve_intents;
pub use intents::system_header;

use crate::Sender;
use backlog::{Backlog, Listed};
use intents::{Haste, RESOLVE_TIMEOUT_MS, Unawaited, resolve_with};
use kv::{
    BatchRequest, DomicileId, Header, Key, KvError, Reply, Request, Span, Timestamp, TxnId, TxnStatus,
    request::{EndTxn, RemoveTxnRecord, ResolveIntent},
    transaction::SequenceRange,
};
use std::sync::Arc;
use tokio::{sync::mpsc, time::Duration};

/// Ended transactions that wait to be cleaned up.
pub const RESOLVE_QUEUE_MAX: usize = 4_096;
/// Lots of transactions that are cleaned up at once; transactions of one lot.
const RESOLVE_PARALLEL_MAX: usize = 32;
const RESOLVE_LOT_MAX: usize = 64;
/// How long the next lot waits for the one before.
const RESOLVE_LOT_WAIT_MS: u64 = 1;
/// Records that are removed at once, and how long they are gathered.
const REMOVED_MAX: usize = 2_048;
const REMOVE_EVERY_MS: u64 = 100;
/// With so many lots in the queue, records are removed without that pause.
const REMOVE_BACKLOG_MAX: usize = 128;

/// An ended transaction's remains.
pub struct Ended {
    pub id: TxnId,
    pub status: TxnStatus,
    pub commit_ts: Timestamp,
    pub epoch: u32,
    pub ignored: Vec<SequenceRange>,
    /// Domicile, lock spans, whether there may be a record to remove.
    pub domiciles: Vec<(DomicileId, Vec<Span>, bool)>,
    /// The record of several domiciles, if there may be one.
    pub deciding: Option<Key>,
    /// Its records go on saying ABORTED until the pass that collects old ones: a copy of its commit may still come, and
    /// without a record it would count.
    pub keep_records: bool,
    /// As its requests carry it, to end its records.
    pub txn: kv::Txn,
    /// Held by the heartbeat while one is under way: a record must not come back after its removal.
    pub heartbeat: Arc<tokio::sync::Mutex<()>>,
}

/// Removes records after their intents; where there is none that costs no command. Of others' transactions (`own` is false)
/// the record's leaseholder removes old ones only.
pub async fn remove_records(sender: &dyn Sender, keys: Vec<Key>, own: bool) -> Result<(), KvError> {
    if keys.is_empty() {
        return Ok(());
    }
    let requests =
        keys.into_iter().map(|record_key| Request::RemoveTxnRecord(RemoveTxnRecord { record_key, own }));
    sender.send(BatchRequest::new(system_header(RESOLVE_TIMEOUT_MS), requests)).await.map(|_| ())
}

impl Ended {
    fn may_have_records(&self) -> bool {
        self.deciding.is_some() || self.domiciles.iter().any(|(_, _, has_record)| *has_record)
    }
    fn resolve(&self) -> impl Iterator<Item = ResolveIntent> + '_ {
        let template = ResolveIntent {
            span: Span::default(),
            txn_id: self.id.0.to_vec().into(),
            status: self.status as i32,
            commit_ts: self.commit_ts,
            epoch: self.epoch,
            ignored: self.ignored.clone(),
            lock_generation: 0,
            kept: None,
        };
        let spans = self.domiciles.iter().flat_map(|(_, spans, _)| spans);
        spans.map(move |span| ResolveIntent { span: span.clone(), ..template.clone() })
    }
    /// Local records. Of a rolled-back transaction without one: a pusher may have written it.
    fn records(&self) -> impl Iterator<Item = Key> + '_ {
        let mine =
            self.domiciles.iter().filter(|(_, _, record)| *record || self.status == TxnStatus::Aborted);
        mine.map(|(d, _, _)| kv::key::txn_record(*d, self.id))
    }
}

/// Says ABORTED to the records that there may be. The deciding one hears it first: if it has committed after all, nothing is
/// touched; once it is aborted, so are those that are DELEGATED to it.
async fn abort_records(sender: &dyn Sender, ended: &Ended) -> Result<(), KvError> {
    // The system domicile comes first by its id; it decides if there are several.
    let local = ended.domiciles.iter().filter(|(_, _, has_record)| *has_record);
    let local = local.map(|(d, spans, _)| (kv::key::txn_record(*d, ended.id), spans.clone()));
    let deciding = ended.deciding.iter().map(|k| (k.clone(), Vec::new()));
    for (record_key, lock_spans) in deciding.chain(local) {
        let status = TxnStatus::Aborted as i32;
        let request = EndTxn { record_key, status, lock_spans, ..Default::default() };
        let header = Header { txn: Some(ended.txn.clone()), ..system_header(RESOLVE_TIMEOUT_MS) };
        let mut reply = match sender.send(BatchRequest::new(header, [Request::EndTxn(request)])).await {
            Ok(reply) => reply,
            Err(KvError::TxnAborted(_)) => continue,
            Err(e) => return Err(e),
        };
        if let Some(Reply::Txn(record)) = reply.replies.pop().and_then(|r| r.reply)
            && record.txn_status() == TxnStatus::Committed
        {
            return Err(KvError::bug("a transaction that was given up has committed"));
        }
    }
    Ok(())
}

/// Records of ended transactions without intents: local ones, deciding ones.
type Records = [Vec<Key>; 2];

/// What cleans up.
#[derive(Clone)]
struct Cleaner {
    sender: Arc<dyn Sender>,
    records: mpsc::Sender<Records>,
}

impl Cleaner {
    /// Resolves the intents of several transactions in one message, and so one command, for each range.
    async fn clean_up(&self, lot: Vec<Listed<Ended>>, haste: Haste<'_>) {
        for ended in &lot {
            drop(ended.heartbeat.lock().await); // none is sent after the end
        }
        if let Err(error) = self.resolve(&lot, haste).await {
            let ids: Vec<String> = lot.iter().map(|e| e.id.to_string()).collect();
            tracing::debug!(txns = ids.join(" "), %error, "not cleaned up; whoever meets the locks will");
            return;
        }
        let removable = || lot.iter().filter(|e| !e.keep_records);
        let records = [
            removable().flat_map(|ended| ended.records()).collect::<Vec<_>>(),
            removable().filter_map(|e| e.deciding.clone()).collect(),
        ];
        if records.iter().any(|r| !r.is_empty()) && self.records.try_send(records).is_err() {
            tracing::debug!("too many records to remove; some are left to the pass that collects old ones");
        }
    }
    async fn resolve(&self, lot: &[Listed<Ended>], haste: Haste<'_>) -> Result<(), KvError> {
        for ended in lot.iter().filter(|e| e.status == TxnStatus::Aborted && e.may_have_records()) {
            abort_records(&*self.sender, ended).await?;
        }
        resolve_with(&*self.sender, lot.iter().flat_map(|ended| ended.resolve()).collect(), haste).await
    }
}

/// Removes records some time after their intents, many at once: nobody waits for it.
async fn remove_later(sender: Arc<dyn Sender>, mut queue: mpsc::Receiver<Records>) {
    while let Some([mut local, mut deciding]) = queue.recv().await {
        if queue.len() < REMOVE_BACKLOG_MAX {
            tokio::time::sleep(Duration::from_millis(REMOVE_EVERY_MS)).await;
        }
        while local.len() + deciding.len() < REMOVED_MAX
            && let Ok([more, too]) = queue.try_recv()
        {
            local.extend(more);
            deciding.extend(too);
        }
        for keys in [local, deciding] {
            if let Err(error) = remove_records(&*sender, keys, true).await {
                tracing::debug!(%error, "records are left to the pass that collects old ones");
                break;
            }
        }
    }
}

pub struct Resolver {
    queue: mpsc::Sender<Listed<Ended>>,
    backlog: Arc<Backlog<Ended>>,
    cleaner: Cleaner,
}

impl Resolver {
    /// Must be called within a tokio runtime; the tasks end when the last clone is gone.
    pub fn start(sender: Arc<dyn Sender>) -> Resolver {
        let (queue, mut ended) = mpsc::channel::<Listed<Ended>>(RESOLVE_QUEUE_MAX);
        let (records, removed) = mpsc::channel(RESOLVE_QUEUE_MAX);
        runtime::watch::spawn("remove records", remove_later(sender.clone(), removed));
        let cleaner = Cleaner { sender, records };
        let worker = cleaner.clone();
        runtime::watch::spawn("resolve intents", async move {
            let slots = Arc::new(tokio::sync::Semaphore::new(RESOLVE_PARALLEL_MAX));
            let unawaited = Unawaited::default();
            while let Some(first) = ended.recv().await {
                let Ok(slot) = slots.clone().acquire_owned().await else { return };
                let mut lot = vec![first];
                // An abort with records takes several messages: it holds up nobody else.
                while lot.len() < RESOLVE_LOT_MAX
                    && !lot.iter().any(|e| e.status == TxnStatus::Aborted && e.may_have_records())
                    && let Ok(next) = ended.try_recv()
                {
                    lot.push(next);
                }
                let (worker, unawaited) = (worker.clone(), unawaited.clone());
                let cleaning = tokio::spawn(async move {
                    worker.clean_up(lot, Haste::Unawaited(&unawaited)).await;
                    drop(slot);
                });
                // What ends meanwhile goes together next, unless a range does not answer.
                let _ = tokio::time::timeout(Duration::from_millis(RESOLVE_LOT_WAIT_MS), cleaning).await;
            }
        });
        Resolver { queue, backlog: Backlog::new(), cleaner }
    }
    /// Queues, or cleans up before it returns if the queue is full.
    pub async fn submit(&self, ended: Ended) {
        if let Err(refused) = self.queue.try_send(self.backlog.add(ended)) {
            self.cleaner.clean_up(vec![refused.into_inner()], Haste::Awaited).await;
        }
    }
    /// Cleans up in a task of its own, for which the caller can wait.
    pub fn spawn(&self, ended: Ended) -> tokio::task::JoinHandle<()> {
        let cleaner = self.cleaner.clone();
        tokio::spawn(async move { cleaner.clean_up(vec![Listed::nowhere(ended)], Haste::Awaited).await })
    }

    /// Waits for the queued clean-ups that release locks in `span`, but for none beyond `age_max` after its transaction's end.
    pub async fn await_releases(&self, span: &Span, age_max: Duration) {
        let has_lock = |ended: &Ended| {
            ended.domiciles.iter().any(|(_, locks, _)| locks.iter().any(|lock| lock.overlaps(span)))
        };
        self.backlog.wait_for(has_lock, age_max).await;
    }

    /// Queues; if the queue is full, whoever meets the intents cleans up. For drops, which cannot wait.
    pub fn submit_or_leave(&self, ended: Ended) {
        if self.queue.try_send(self.backlog.add(ended)).is_err() {
            tracing::warn!(
                "the queue of {RESOLVE_QUEUE_MAX} ended transactions is full; leaving one to be recovered"
            );
        }
    }
}
