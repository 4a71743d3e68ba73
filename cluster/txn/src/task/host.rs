//! The cell's side of remote tasks: runs each in a leaf of its transaction, and remembers what the leaf has read.

use super::reading::{ReadingHost, TaskReader};
use super::root::reads_changed;
use super::wide::whole_indexes;
use crate::{
    Db, Transaction, TxnError, TxnOptions,
    coordinator::Coordinator,
    sequence::Sequences,
    state::{Phase, State},
};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use kv::{
    BatchReply, Bytes, Header, KvError, Reply, Timestamp, Txn, TxnId,
    error::{ErrorReply, Message},
    reply::DoneReply,
    task::{RunTask, Task, TaskOrder, TaskReads, TaskReply},
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use tokio::task::{AbortHandle, JoinSet};

/// Tasks that one cell runs at once.
const RUNNING_MAX: usize = 1_024;
/// Memory for the leaves of finished tasks. The oldest is forgotten first.
const FINISHED_BYTES_MAX: usize = 32 << 20;
/// What a leaf costs besides its read spans, about.
const LEAF_BYTES: usize = 2 << 10;
/// Leaves that one request refreshes at once.
const REFRESHES_PARALLEL_MAX: usize = 32;

/// Knows what the work of a task means.
pub trait TaskRunner: Send + Sync {
    /// Does the work in `txn`, flushes it and does not end it. The answer goes to another region, and also tells of failure.
    fn run<'a>(&'a self, txn: &'a Transaction, work: Bytes) -> BoxFuture<'a, Bytes>;
}

type TaskKey = (TxnId, u64);

/// Runs the remote tasks that reach one cell.
pub struct TaskHost {
    db: Db,
    runner: Arc<dyn TaskRunner>,
    running: Mutex<BTreeMap<TaskKey, AbortHandle>>,
    finished: Mutex<Finished>,
    reading: Option<ReadingHost>,
}

/// The transaction that a request belongs to.
struct Caller<'a> {
    id: TxnId,
    txn: &'a Txn,
    header: &'a Header,
}

impl kv_client::TaskServer for TaskHost {
    fn serve<'a>(&'a self, header: &'a Header, task: Task) -> BoxFuture<'a, Result<BatchReply, KvError>> {
        Box::pin(self.obey(header, task))
    }
}

impl TaskHost {
    /// `db` is a client in the cell's own region.
    pub fn new(db: Db, runner: Arc<dyn TaskRunner>) -> Arc<TaskHost> {
        TaskHost::with_reader(db, runner, None)
    }

    /// With a reader it runs reading tasks too.
    pub fn with_reader(
        db: Db,
        runner: Arc<dyn TaskRunner>,
        reader: Option<Arc<dyn TaskReader>>,
    ) -> Arc<TaskHost> {
        let reading = reader.map(|reader| ReadingHost::new(db.clone(), reader));
        Arc::new(TaskHost { db, runner, running: Mutex::default(), finished: Mutex::default(), reading })
    }

    async fn obey(&self, header: &Header, task: Task) -> Result<BatchReply, KvError> {
        let clock = self.db.clock();
        clock
            .update(header.now)
            .map_err(|e| KvError::NotServing(Message::new(format!("refused a task: {e}"))))?;
        let txn = header.txn.as_ref().ok_or_else(|| KvError::invalid("a task without a transaction"))?;
        let id = txn.txn_id().map_err(|e| KvError::invalid(e.to_string()))?;
        let caller = &Caller { id, txn, header };

        let mut answered = txn.clone();
        let done = (Reply::Done(DoneReply::default()), txn.write_ts);
        let (reply, write_ts) = match task.order {
            Some(TaskOrder::Run(run)) => self.run(caller, run).await?,
            Some(TaskOrder::Refresh(tasks)) => {
                let refreshes = stream::iter(tasks.reads).map(|reads| self.refresh(caller, reads));
                refreshes.buffer_unordered(REFRESHES_PARALLEL_MAX).try_collect::<()>().await?;
                done
            }
            Some(TaskOrder::Cancel(task_id)) => {
                if let Some(task) = self.running.lock().remove(&(id, task_id)) {
                    task.abort();
                }
                done
            }
            Some(TaskOrder::Read(run)) => {
                (self.reading()?.serve(id, &mut answered, header, run).await?, txn.write_ts)
            }
            Some(TaskOrder::Fetch(run)) => (self.reading()?.fetch(id, header, run).await, txn.write_ts),
            None => return Err(KvError::invalid("a task order of an unknown kind")),
        };

        let txn = Some(Txn { write_ts, ..answered });
        Ok(BatchReply { replies: vec![reply.into()], txn, now: clock.now(), ..Default::default() })
    }

    fn reading(&self) -> Result<&ReadingHost, KvError> {
        self.reading.as_ref().ok_or_else(|| KvError::invalid("this cell runs no reading tasks"))
    }

    /// Returns the reply and the timestamp that the transaction must commit at or above.
    async fn run(&self, caller: &Caller<'_>, mut run: RunTask) -> Result<(Reply, Timestamp), KvError> {
        let (key, work) = ((caller.id, run.id), std::mem::take(&mut run.work));
        // The leaf reads where the transaction would commit now, so its reads mostly need no refresh.
        let leaf = self.leaf(caller, caller.txn.write_ts, run);

        let mut task = JoinSet::new(); // it aborts the task when this future is dropped
        {
            let mut running = self.running.lock();
            running.retain(|_, task| !task.is_finished());
            if running.len() >= RUNNING_MAX {
                return Err(KvError::Overloaded(Message::new(format!("the cell runs {RUNNING_MAX} tasks"))));
            }
            let (runner, txn) = (self.runner.clone(), Transaction::new(leaf.clone()));
            running
                .insert(key, task.spawn(runtime::trace::carry(async move { runner.run(&txn, work).await })));
        }
        let Some(Ok(answer)) = task.join_next().await else {
            return Err(KvError::Ambiguous(Message::new("the task was stopped")));
        };

        let state = &mut *leaf.state.lock();
        let reply = finish(state, key.1, answer);
        let presences_bytes = state.presences.bytes() + state.statement_presences.bytes();
        let bytes = LEAF_BYTES + state.reads.bytes() + state.statement_reads.bytes() + presences_bytes;
        self.finished.lock().keep(key, leaf.clone(), bytes);
        Ok((Reply::Task(reply), state.write_ts))
    }

    /// Proves the reads of a task.
    async fn refresh(&self, caller: &Caller<'_>, reads: TaskReads) -> Result<(), KvError> {
        let kept = self.finished.lock().leaves.get(&(caller.id, reads.id)).cloned();
        let leaf = kept.unwrap_or_else(|| {
            let leaf = self.leaf(caller, reads.read_ts, RunTask::default());
            reads.indexes.into_iter().for_each(|span| leaf.state.lock().reads.insert(span));
            leaf
        });

        let at = caller.txn.read_ts;
        leaf.refresh_to(at, reads_changed(at)).await.map_err(|error| match error {
            TxnError::Unavailable { source } | TxnError::StatementTimeout { source } => source,
            // Other errors may name a key.
            _ => reads_changed(at),
        })
    }

    fn leaf(&self, caller: &Caller<'_>, read_ts: Timestamp, run: RunTask) -> Arc<Coordinator> {
        let Caller { id, txn, header } = *caller;
        let options = TxnOptions {
            name: "remote task".to_owned(),
            lock_timeout_ms: header.lock_timeout_ms,
            statement_timeout_ms: header.timeout_ms,
            principal: header.principal.clone(),
            catalog_version: header.descriptor_version,
            ..Default::default()
        };

        let mut state = State::new(read_ts, txn.uncertainty_limit.max(read_ts), &options);
        state.sequences = Sequences::after(txn, run.read_sequence);
        state.has_weak_locks = true; // they are as old as tasks
        state.logs.altered = run.altered_table_ids.iter().copied().collect();
        state.tasks.leaf_of = Some(run);
        state.heartbeats = true; // the coordinator sends them
        Coordinator::with_state(self.db.services.clone(), options, id, txn.start_ts, state)
    }
}

/// Sums up a leaf for its coordinator, and leaves in it only what a refresh needs.
fn finish(state: &mut State, id: u64, answer: Bytes) -> TaskReply {
    let written_domicile_ids = state.domiciles_with_intents().map(|d| d.0).collect();
    let footprint = std::mem::take(&mut state.footprint);
    let phase = std::mem::replace(&mut state.phase, Phase::Active);
    let (unsent, unchecked) = (std::mem::take(&mut state.buffer), std::mem::take(&mut state.absences));
    state.deadline = None;
    state.finish_rechecked();

    let of_own_tasks = state.tasks.indexes_read();
    let indexes = whole_indexes(state.refreshes().into_iter().map(|r| r.span).chain(of_own_tasks));
    TaskReply {
        answer,
        reads: TaskReads { id, read_ts: state.read_ts, indexes },
        locked: footprint.domiciles.values().flat_map(|d| whole_indexes(d.locks.iter())).collect(),
        written_domicile_ids,
        sequence: state.sequences.last(),
        is_complete: matches!(phase, Phase::Active)
            && unsent.is_empty()
            && state.logs.is_empty()
            && unchecked.is_empty()
            && state.required.is_empty(),
        aborted: match phase {
            Phase::Aborted(error) => Some(Box::new(ErrorReply { error: Some(error), ..Default::default() })),
            _ => None,
        },
        rows: 0,
        store_id: 0,
    }
}

/// The leaves of finished tasks. Nobody tells a cell when their transactions end.
#[derive(Default)]
struct Finished {
    leaves: BTreeMap<TaskKey, Arc<Coordinator>>,
    /// Oldest first, each with its size.
    order: VecDeque<(TaskKey, usize)>,
    bytes: usize,
}

impl Finished {
    fn keep(&mut self, key: TaskKey, leaf: Arc<Coordinator>, bytes: usize) {
        while self.bytes + bytes > FINISHED_BYTES_MAX
            && let Some((oldest, size)) = self.order.pop_front()
        {
            self.leaves.remove(&oldest);
            self.bytes -= size;
        }

        self.leaves.insert(key, leaf);
        self.order.push_back((key, bytes));
        self.bytes += bytes;
    }
}
