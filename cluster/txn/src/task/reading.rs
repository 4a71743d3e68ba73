//! Reading tasks: a cell of another region reads for a transaction, and answers with what it has made of the rows.
//!
//! ```text
//! coordinator                                      any cell at the home of the domicile
//! flushes own writes in the spans    --- Read -->  runs the task in a leaf, from the read timestamp on
//! moves up to the leaf's timestamp   <- answer --  tells the spans that the leaf has read, and forgets the leaf
//! ```
//! The coordinator takes the spans as reads of its own, so no refresh needs the cell again. A task that fails, is lost or is dropped
//! has shown nothing and written nothing: the transaction goes on, and reads by itself.
//!
//! Findings that are too large for one answer stay with the cell's reader, from which `cells` fetches them.
//!
//! The leaf names the coordinator's region as its gateway. Leaseholders therefore ask residency policies about all that it reads,
//! as if the rows travelled there. A reader that has asked the policy about its findings instead says so (`keep_rows_here`).

use super::root::request;
use super::wide::whole_indexes;
use crate::{
    Db, Transaction, TxnError, TxnOptions,
    coordinator::Coordinator,
    counts::FlushCause,
    observed_clocks::ObservedClocks,
    sequence::Sequences,
    state::{Phase, State},
    view::View,
    weak::Basis,
};
use futures::future::BoxFuture;
use kv::{
    Bytes, DomicileId, Header, KvError, Reply, Span, StoreId, Timestamp, Txn, TxnId,
    error::{ErrorReply, Message, UncertainRead},
    request::WaitPolicy,
    task::{RunTask, TaskOrder, TaskReads, TaskReply},
};
use std::sync::Arc;
use tokio::{sync::Semaphore, time::Duration};

/// Reading tasks that one cell runs at once. It refuses further ones.
pub const READING_TASKS_MAX: usize = 4;
/// Longest time of one task, unless its statement has less.
const TIMEOUT_MS: u64 = 120_000;
/// Leaves of one task in a cell. Each but the last ends because something that it has read has changed within its uncertainty.
const LEAVES_MAX: usize = 3;

/// Work that only reads, for a cell at the home of a domicile.
#[derive(Clone, Debug)]
pub struct ReadingTask {
    pub domicile: DomicileId,
    /// The cell that is asked first; 0: any.
    pub store: StoreId,
    /// For the cell's [`TaskReader`].
    pub work: Bytes,
    /// They cover all that it may read.
    pub spans: Vec<Span>,
}

/// What a reading task has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Findings {
    pub bytes: Bytes,
    /// The rows in them, for `RegionCost::rows`.
    pub rows: u64,
}

/// Why a reading task has no findings. The coordinator is not told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoFindings {
    /// It may succeed in a new leaf that reads at this timestamp or later.
    Restart(Timestamp),
    Failed,
}

/// Knows what the work of a reading task means.
pub trait TaskReader: Send + Sync {
    /// The future may be dropped at any time, and must then stop its work.
    fn read(&self, txn: Transaction, work: Bytes) -> BoxFuture<'_, Result<Findings, NoFindings>>;

    /// Gives a process in `region` findings that a task of the transaction has left here. `None`: there are none for it.
    fn fetch<'a>(&'a self, _txn: TxnId, _region: &'a str, _work: Bytes) -> BoxFuture<'a, Option<Bytes>> {
        Box::pin(std::future::ready(None))
    }
}

impl Coordinator {
    pub async fn read_by_task(
        self: &Arc<Self>,
        task: ReadingTask,
        mut view: View,
    ) -> Result<Option<(Findings, StoreId)>, TxnError> {
        if self.options.start.is_some() {
            return Ok(None);
        }
        let is_written = {
            let state = self.state.lock();
            let sequence = view.fix(&state);
            task.spans.iter().any(|span| state.buffer.touches(span, sequence))
        };
        if is_written {
            self.flush(FlushCause::Task).await?;
        }

        if let Basis::Snapshot(snapshot) = view.basis {
            return Box::pin(self.read_snapshot_by_task(task, view, snapshot)).await;
        }

        let mut gate = self.read_gate.read().await;
        let Some(reply) = self.send_reading(&task, view).await? else { return Ok(None) };
        let at = reply.reads.read_ts;
        if at > self.state.lock().read_ts {
            drop(gate);
            let cause = KvError::UncertainRead(UncertainRead { value_ts: at, local_limit: at });
            if let Err(error) = self.refresh_to(at, cause).await {
                let limit = self.state.lock().uncertainty_limit;
                return Err(self.restart_beyond(limit, error).await);
            }
            gate = self.read_gate.read().await;
        }

        let has_intents = {
            let state = &mut *self.state.lock();
            if state.read_ts != at {
                return Ok(None); // another read has moved the transaction further meanwhile
            }
            let reads = view.read_set(state);
            reply.reads.indexes.into_iter().for_each(|span| reads.insert(span));
            state.footprint.has_intents()
        };
        drop(gate);

        if has_intents {
            self.confirm_alive(|| task.spans.iter().map(|span| span.start.clone()).collect()).await?;
        }
        Ok(Some((Findings { bytes: reply.answer, rows: reply.rows }, StoreId(reply.store_id))))
    }

    /// Puts a restart off until the uncertainty `limit`. Below it, tasks that run side by side would again end at different
    /// timestamps, and beside busy writers the earlier one could again not be refreshed.
    pub async fn restart_beyond(&self, limit: Timestamp, mut error: TxnError) -> TxnError {
        if let TxnError::Restart { retry_at, .. } = &mut error {
            self.services.clock.reach(limit).await;
            retry_at.forward(self.services.clock.now().to_timestamp().min(limit));
        }
        error
    }

    /// `None`: no cell has completed the task.
    pub async fn send_reading(&self, task: &ReadingTask, view: View) -> Result<Option<TaskReply>, TxnError> {
        let (header, read_sequence) = {
            let mut state = self.state.lock();
            state.usable()?;
            self.check_start(&state)?;
            let left_ms = if view.is_of_current_statement(&state) { state.timeout_ms()? } else { 0 };
            let mut header = self.header_without_deadline(&state, state.sequences.last(), WaitPolicy::Block);
            if let Basis::Snapshot(snapshot) = view.basis {
                state.aim_at(snapshot, &mut header);
            }
            let timeout_ms = if left_ms == 0 { TIMEOUT_MS } else { left_ms.min(TIMEOUT_MS) };
            (Header { timeout_ms, ..header }, view.sequence(&state))
        };

        let run =
            RunTask { work: task.work.clone(), read_sequence, store_id: task.store.0, ..Default::default() };
        let reply = match self.send(header, vec![request(task.domicile, TaskOrder::Read(run))]).await {
            Ok(mut reply) => reply.replies.pop().and_then(|union| union.reply),
            Err(error) => {
                tracing::debug!(txn = %self.id, domicile = %task.domicile, %error, "no cell has run a reading task");
                None
            }
        };
        let Some(Reply::Task(reply)) = reply else { return Ok(None) };

        if let Some(error) = reply.aborted.as_ref().and_then(|aborted| aborted.error.as_ref()) {
            self.state.lock().mark_aborted(error);
        }
        Ok(Some(reply).filter(|reply| reply.is_complete))
    }
}

/// Runs the reading tasks that reach one cell.
pub(super) struct ReadingHost {
    db: Db,
    reader: Arc<dyn TaskReader>,
    places: Semaphore,
}

impl ReadingHost {
    pub fn new(db: Db, reader: Arc<dyn TaskReader>) -> ReadingHost {
        ReadingHost { db, reader, places: Semaphore::new(READING_TASKS_MAX) }
    }

    /// Runs a task, and adds the clock readings that it collects to `txn`.
    ///
    /// # Errors
    /// `Overloaded`: another cell may have room. `DeadlineExceeded`.
    pub async fn serve(
        &self,
        id: TxnId,
        txn: &mut Txn,
        header: &Header,
        run: RunTask,
    ) -> Result<Reply, KvError> {
        let busy = || Message::new(format!("the cell runs {READING_TASKS_MAX} reading tasks"));
        let _place = self.places.try_acquire().map_err(|_| KvError::Overloaded(busy()))?;

        let timeout_ms = header.timeout_ms.clamp(1, TIMEOUT_MS);
        let late = || Message::new(format!("a reading task has taken {timeout_ms} ms"));
        let reply = tokio::time::timeout(Duration::from_millis(timeout_ms), self.run(id, txn, header, run));
        reply.await.map(Reply::Task).map_err(|_| KvError::DeadlineExceeded(late()))
    }

    pub async fn fetch(&self, id: TxnId, header: &Header, run: RunTask) -> Reply {
        let found = self.reader.fetch(id, &header.gateway_region, run.work).await;
        let is_complete = found.is_some();
        Reply::Task(TaskReply { answer: found.unwrap_or_default(), is_complete, ..Default::default() })
    }

    async fn run(&self, id: TxnId, txn: &mut Txn, header: &Header, run: RunTask) -> TaskReply {
        let mut read_ts = txn.read_ts;
        for _ in 0..LEAVES_MAX {
            let leaf = self.leaf(id, txn, header, read_ts, run.read_sequence);
            let found = self.reader.read(Transaction::new(leaf.clone()), run.work.clone()).await;

            let state = leaf.state.lock();
            kv::transaction::merge_observed(&mut txn.observed, state.observed.readings());
            if let Phase::Aborted(error) = &state.phase {
                let aborted = ErrorReply { error: Some(error.clone()), ..Default::default() };
                return TaskReply { aborted: Some(Box::new(aborted)), ..Default::default() };
            }
            match found {
                Ok(Findings { bytes, rows }) => {
                    let mut indexes = state.read_spans();
                    if state.tasks.destination.as_ref() != Some(&header.gateway_region) {
                        // The policy was not asked about the keys in these spans.
                        indexes = whole_indexes(indexes.into_iter());
                    }
                    let reads = TaskReads { id: 0, read_ts: state.read_ts, indexes };
                    return TaskReply { answer: bytes, rows, reads, is_complete: true, ..Default::default() };
                }
                // Beside busy writers the next leaf would meet the next uncertain value, so it leaves as many behind as it can.
                Err(NoFindings::Restart(at)) => {
                    read_ts = at.max(self.db.clock().now().to_timestamp().min(txn.uncertainty_limit));
                }
                Err(NoFindings::Failed) => break,
            }
        }
        TaskReply::default()
    }

    fn leaf(&self, id: TxnId, txn: &Txn, header: &Header, at: Timestamp, sequence: u32) -> Arc<Coordinator> {
        let options = TxnOptions {
            name: "reading task".to_owned(),
            read_only: true,
            lock_timeout_ms: header.lock_timeout_ms,
            principal: header.principal.clone(),
            catalog_version: header.descriptor_version,
            is_background: header.is_background,
            ..Default::default()
        };

        let mut state = State::new(at, txn.uncertainty_limit.max(at), &options);
        state.observed = ObservedClocks::new(txn.uncertainty_limit, txn.observed.clone());
        state.sequences = Sequences::after(txn, sequence);
        state.tasks.leaf_of = Some(RunTask::default());
        state.tasks.destination = Some(header.gateway_region.clone());
        Coordinator::with_state(self.db.services.clone(), options, id, txn.start_ts, state)
    }
}
