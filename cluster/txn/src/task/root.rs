//! The coordinator's side of remote tasks.

use super::rechecked::RecheckedLeaf;
use crate::{
    TxnError,
    coordinator::Coordinator,
    counts::FlushCause,
    state::{Phase, State},
};
use futures::future::try_join_all;
use kv::{
    BatchRequest, Bytes, DomicileId, Header, Key, KvError, Reply, Request, Span, Timestamp,
    error::TxnRetry,
    key,
    request::WaitPolicy,
    task::{RefreshTasks, RunTask, Task, TaskOrder, TaskReads, TaskReply},
};
use std::{collections::BTreeMap, sync::Arc};

/// Writes of one task. A task that answers gives back the sequence numbers that it has not used.
const TASK_WRITES_MAX: u32 = 1 << 26;
/// Tasks get no sequence numbers above this, so that the coordinator's own do not overflow.
const SEQUENCE_MAX: u32 = u32::MAX / 2;
/// Tasks of one transaction whose exact reads are refreshed. Further ones count as having read whole indexes.
const TASKS_TRACKED_MAX: usize = 4_096;
const CANCEL_TIMEOUT_MS: u64 = 3_000;

/// Work for a cell at the home of a domicile.
#[derive(Clone, Debug)]
pub struct RemoteTask {
    pub domicile: DomicileId,
    /// For the cell's [`TaskRunner`](super::TaskRunner).
    pub work: Bytes,
    /// Where the task is expected to write; the transaction keeps a record alive there. With `None` it cannot write.
    pub writes: Option<Span>,
}

/// The consequence of a change in what a task has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum OnChange {
    Fail,
    Recheck,
}

#[derive(Debug)]
struct SentTask {
    domicile: DomicileId,
    on_change: OnChange,
    reads: TaskReads,
}

/// What a coordinator or a leaf knows about remote tasks.
#[derive(Debug, Default)]
pub(crate) struct Tasks {
    /// Of the tasks that it has sent, in order.
    reads: Vec<SentTask>,
    /// How many of them belong to earlier statements.
    earlier: usize,
    /// In a leaf: the order by which it runs.
    pub(super) leaf_of: Option<RunTask>,
    /// In the leaf of a reading task: the region to which its findings go.
    pub destination: Option<String>,
    /// In a leaf: set while it runs a rechecked task.
    pub rechecked: Option<Box<RecheckedLeaf>>,
    /// A refresh has found changes where a rechecked task has read, and no recheck has run since.
    pub needs_recheck: bool,
}

impl Tasks {
    pub fn is_leaf(&self) -> bool {
        self.leaf_of.is_some()
    }

    pub fn note_write(&mut self, key: &[u8]) {
        if let Some(leaf) = &mut self.rechecked {
            leaf.proofs.note_write(key);
        }
    }

    pub fn have_read(&self) -> bool {
        !self.reads.is_empty()
    }

    pub fn begin_statement(&mut self) {
        self.earlier = self.reads.len();
    }

    pub fn forget_statement(&mut self) {
        self.reads.truncate(self.earlier);
    }

    pub fn indexes_read(&self) -> impl Iterator<Item = Span> + '_ {
        self.reads.iter().flat_map(|task| task.reads.indexes.iter().cloned())
    }

    /// How many tasks have their reads tracked.
    pub fn count(&self) -> usize {
        self.reads.len()
    }

    /// Forgets the reads of all tasks but the first `count`.
    pub fn keep_first(&mut self, count: usize) {
        self.reads.truncate(count);
        self.earlier = self.earlier.min(count);
    }

    /// # Errors
    /// This is a leaf, and the sequence number is not reserved for it.
    pub fn check_sequence(&self, sequence: u32) -> Result<(), TxnError> {
        if self.leaf_of.as_ref().is_none_or(|task| sequence <= task.sequence_max) {
            return Ok(());
        }
        let text = format!(
            "a task in another region exceeds its share of at most {TASK_WRITES_MAX} writes; change fewer rows at once"
        );
        Err(KvError::invalid(text).into())
    }
}

impl State {
    /// The domiciles in which the transaction may have intents. A leaf counts those of its coordinator too.
    pub fn domiciles_with_intents(&self) -> impl Iterator<Item = DomicileId> + '_ {
        let own = self.footprint.domiciles.iter().filter(|(_, d)| d.has_intents).map(|(id, _)| *id);
        let inherited = self.tasks.leaf_of.iter().flat_map(|task| &task.written_domicile_ids);
        own.chain(inherited.map(|id| DomicileId(*id)))
    }

    /// Whether writes were sent to the domicile of `key`.
    pub fn has_intents_near(&self, key: &Key) -> bool {
        key::domicile_of(key).is_ok_and(|id| self.domiciles_with_intents().any(|d| d == id))
    }

    /// Takes over the locks and reads of a task.
    fn absorb_task(&mut self, domicile: DomicileId, reply: &TaskReply, on_change: OnChange) {
        for span in &reply.locked {
            let is_written =
                key::domicile_of(&span.start).is_ok_and(|d| reply.written_domicile_ids.contains(&d.0));
            // A task does not tell the strengths of its locks.
            self.footprint.lock_rows(span.clone(), kv::mvcc::LockStrength::Exclusive, None);
            self.footprint.lock(span.clone(), is_written);
            if is_written {
                self.nesting.note_task(span);
                self.row_changes.note_task(span);
            }
        }

        if let Some(leaf) = &mut self.tasks.rechecked {
            leaf.has_unrechecked_task |= on_change == OnChange::Fail;
        }
        // A leaf has no rechecks. Its refresh fails, and its coordinator decides.
        let on_change = if self.has_rechecks() { on_change } else { OnChange::Fail };
        if self.tasks.reads.len() < TASKS_TRACKED_MAX {
            self.tasks.reads.push(SentTask { domicile, on_change, reads: reply.reads.clone() });
        } else if on_change == OnChange::Recheck {
            self.note_searches(&reply.reads.indexes, reply.reads.read_ts);
        } else {
            reply.reads.indexes.iter().for_each(|span| self.statement_reads.insert(span.clone()));
        }

        if let Some(error) = reply.aborted.as_ref().and_then(|aborted| aborted.error.as_ref()) {
            self.mark_aborted(error);
        }
        if !reply.is_complete {
            self.demand_rollback();
        }
    }

    fn demand_rollback(&mut self) {
        if matches!(self.phase, Phase::Active) {
            self.phase = Phase::FlushIncomplete(Box::new(TxnError::FlushIncomplete));
        }
    }
}

impl Coordinator {
    pub async fn run_task(
        self: &Arc<Self>,
        task: RemoteTask,
        is_rechecked: fn(&[u8]) -> bool,
    ) -> Result<Bytes, TxnError> {
        if self.is_read_only() {
            return Err(TxnError::ReadOnly);
        }
        self.flush(FlushCause::Task).await?;

        let reply = {
            // Sequence numbers must reach a key in order, so a task that writes counts as a flush.
            let _alone = match task.writes {
                Some(_) => Some(self.flush_gate.lock().await),
                None => None,
            };
            let _reading = self.read_gate.read().await;
            self.send_task(task, is_rechecked).await?
        };

        // The commit moves all other reads up to those of the task, but only if there are writes.
        if !self.state.lock().footprint.has_intents() {
            let at = reply.reads.read_ts;
            self.refresh_to(at, retry(at, "a task in another region has met a newer value")).await?;
        }
        Ok(reply.answer)
    }

    async fn send_task(
        self: &Arc<Self>,
        task: RemoteTask,
        is_rechecked: fn(&[u8]) -> bool,
    ) -> Result<TaskReply, TxnError> {
        let domicile = task.domicile;
        let (header, run) = self.prepare_task(task)?;
        let sequence_max = run.sequence_max;
        self.start_heartbeat();

        let mut unanswered = Unanswered { of: self, domicile, id: Some(run.id) };
        // A leaf sends no heartbeats, so its coordinator confirms them before it locks and after it has read.
        let home = move || vec![key::domicile_span(domicile).start];
        self.confirm_alive(home).await?;

        let mut reply = match self.send(header, vec![request(domicile, TaskOrder::Run(run))]).await {
            Err(KvError::Ambiguous(_)) => {
                let state = self.state.lock();
                state.timeout_ms()?;
                return Err(retry(state.write_ts, "the answer of a task in another region was lost").into());
            }
            other => other?,
        };
        let Some(Reply::Task(reply)) = reply.replies.pop().and_then(|r| r.reply) else {
            return Err(KvError::bug("a task was not answered as such").into());
        };
        unanswered.id = None;

        let on_change = if is_rechecked(&reply.answer) { OnChange::Recheck } else { OnChange::Fail };
        {
            let mut state = self.state.lock();
            state.sequences.give_back(reply.sequence, sequence_max);
            state.absorb_task(domicile, &reply, on_change);
        }
        self.confirm_alive(home).await?;
        Ok(reply)
    }

    /// Notes what the task may do before it leaves, for its answer may be lost.
    fn prepare_task(&self, task: RemoteTask) -> Result<(Header, RunTask), TxnError> {
        let state = &mut *self.state.lock();
        state.usable()?;
        if task.writes.is_some() {
            state.raise_to_write_floor();
        }
        let (last, read_sequence) = (state.sequences.last(), state.sequences.read_at());
        let header = self.header(state, last, WaitPolicy::Block)?;

        if let Some(span) = task.writes {
            let limit = state.tasks.leaf_of.as_ref().map_or(SEQUENCE_MAX, |own| own.sequence_max);
            state.sequences.reserve_to(last.saturating_add(TASK_WRITES_MAX).min(limit));
            state.footprint.lock(span, true);
            state.logs.count += 1;
        }

        let mut written_domicile_ids: Vec<u32> = state.domiciles_with_intents().map(|d| d.0).collect();
        written_domicile_ids.sort_unstable();
        written_domicile_ids.dedup();
        let id = self.services.entropy.below(u64::MAX);
        Ok((
            header,
            RunTask {
                id,
                work: task.work,
                read_sequence,
                sequence_max: state.sequences.last(),
                written_domicile_ids,
                store_id: 0,
                altered_table_ids: state.logs.altered.iter().copied().collect(),
            },
        ))
    }

    /// Proves that what tasks have read is the same at `at`. The caller holds the read gate alone.
    ///
    /// If this succeeds and the coordinator's own refresh then fails, the tasks' reads stay at the later timestamp.
    ///
    /// # Errors
    /// `Restart` if something has changed that no recheck covers.
    pub async fn refresh_tasks(&self, at: Timestamp) -> Result<(), TxnError> {
        let mut behind: BTreeMap<(DomicileId, OnChange), RefreshTasks> = BTreeMap::new();
        let mut header = {
            let state = self.state.lock();
            for task in state.tasks.reads.iter().filter(|task| task.reads.read_ts < at) {
                behind.entry((task.domicile, task.on_change)).or_default().reads.push(task.reads.clone());
            }
            if behind.is_empty() {
                return Ok(());
            }
            self.header(&state, state.sequences.last(), WaitPolicy::Block)?
        };
        if let Some(txn) = &mut header.txn {
            txn.read_ts = at;
        }

        let header = &header;
        let refreshes = behind.into_iter().map(|((domicile, on_change), tasks)| async move {
            match self.send(header.clone(), vec![request(domicile, TaskOrder::Refresh(tasks))]).await {
                Err(KvError::TxnRetry(_)) if on_change == OnChange::Recheck => Ok(true),
                reply => reply.map(|_| false),
            }
        });
        let have_changed = try_join_all(refreshes).await?;

        let tasks = &mut self.state.lock().tasks;
        tasks.needs_recheck |= have_changed.contains(&true);
        for task in &mut tasks.reads {
            task.reads.read_ts.forward(at);
        }
        Ok(())
    }
}

pub(super) fn request(domicile: DomicileId, order: TaskOrder) -> Request {
    Request::Task(Task { domicile_id: domicile.0, order: Some(order) })
}

pub(super) fn reads_changed(at: Timestamp) -> KvError {
    retry(at, "rows that it has read in another region have changed")
}

pub(super) fn retry(retry_at: Timestamp, reason: &str) -> KvError {
    KvError::TxnRetry(TxnRetry::new(retry_at, reason))
}

/// Gives a task up when the wait for it ends without an answer, by an error or by being dropped.
struct Unanswered<'a> {
    of: &'a Coordinator,
    domicile: DomicileId,
    /// `None`: the answer has come.
    id: Option<u64>,
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        let Some(id) = self.id else { return };
        let mut state = self.of.state.lock();
        state.demand_rollback();

        // This only saves work: the rollback voids whatever the task still writes.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        let mut header = self.of.header_without_deadline(&state, 0, WaitPolicy::Block);
        header.timeout_ms = CANCEL_TIMEOUT_MS;
        let batch = BatchRequest::new(header, [request(self.domicile, TaskOrder::Cancel(id))]);
        let (sender, txn) = (self.of.services.sender.clone(), self.of.id);
        runtime.spawn(async move {
            if let Err(error) = sender.send(batch).await {
                tracing::debug!(%txn, %error, "a remote task was not cancelled");
            }
        });
    }
}
