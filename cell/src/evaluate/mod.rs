//! Evaluation: from a batch and the state to an effect and replies. One file for each family of requests.
//!
//! Runs under the batch's latches, in order, as one unit: later requests see the writes of earlier ones; any failure
//! leaves nothing. No clock, no waiting, no consensus: what is in the way is returned as [`Stop`].
//!
//! ```text
//! mode Intent    writes of a transaction: intents, which its record decides
//! mode Version   committed versions at one timestamp: no transaction, or a commit in the same batch
//! ```

pub mod end_txn;
mod large;
mod ingest;
pub mod collect;
mod lookup;
mod push_txn;
mod read;
mod changes;
mod lock_rows;
mod locking_gets;
mod presence;
mod stored_locks;
pub mod record;
mod resolve;
mod write;
mod draw;
mod write_block;
mod conclude;
mod stage;
pub mod update;

use crate::{
    concurrency::{
        lock_runs::SortedKeys,
        lock_table::{Asker, LockTable, Want},
        reserves::{Reserve, Reserves},
        waits::Waits,
    },
    faults::Faults,
    large::{LargeValues, write::AddedValues},
    mvcc::{
        Conflict, MvccError, ReadAt, TxnView, Workspace, refresh::REFRESHED_MAX, resolve::RESOLVED_MAX,
        scan::Limits, write::KeyState,
    },
    seam::StateReader,
};
use kv::{
    BatchRequest, Header, Key, KvError, Reply, Request, Span, Timestamp, TxnId, TxnStatus,
    command::WriteBatch,
    error::{Message, TxnRetry, UncertainRead, WriteTooOld},
    large::UnusedColumns,
    mvcc::LockStrength,
    reply::{RangeInfoReply, ReplyUnion, TxnReply},
    request::WaitPolicy,
};

/// How writes are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Intent,
    Version,
}

/// What an evaluation is given besides the batch.
pub struct Input<'a> {
    pub reader: &'a dyn StateReader,
    pub header: &'a Header,
    pub txn: Option<&'a TxnView>,
    pub read_ts: Timestamp,
    /// At or above `read_ts`; equal in mode Version.
    pub write_ts: Timestamp,
    pub uncertainty_limit: Timestamp,
    /// Versions and intents above it were written after the transaction began (`execute::local_limit`).
    pub local_limit: Timestamp,
    pub mode: Mode,
    /// The evaluation may be repeated at a higher `read_ts`.
    pub can_forward: bool,
    /// The leaseholder's clock.
    pub now: Timestamp,
    pub has_lease: bool,
    /// No heartbeat could be heard here before.
    pub lease_start: Timestamp,
    /// The locks that the batch wants stored stay in memory, under this promise.
    pub deferral: Option<kv::stored_lock::Deferral>,
    pub locks: &'a LockTable,
    pub asker: Asker,
    pub waits: &'a Waits,
    pub reserves: &'a Reserves,
    /// See `RangeReplica::row_format`.
    pub row_format: Option<&'a dyn kv::travel::TravelPolicy>,
    pub large_values: Option<&'a LargeValues>,
    pub faults: &'a Faults,
    pub info: &'a dyn Fn() -> RangeInfoReply,
    /// No version that `reader` has in the range lies above it.
    pub newest: &'a dyn Fn() -> Timestamp,
    pub trail: Option<&'a crate::trail::Trail>,
}

/// What becomes of locks when the effect is applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockChange {
    /// An unreplicated lock is taken.
    Locked(Key, LockStrength),
    /// The same for the rows of a long scan.
    LockedRun(std::sync::Arc<SortedKeys>, LockStrength),
    /// A stored lock was written.
    Stored(Box<kv::stored_lock::StoredLock>),
    /// A stored lock was deleted; with the timestamp if its transaction has committed.
    Deleted(Box<kv::stored_lock::StoredLock>, Option<Timestamp>),
    /// An intent lies at the timestamp.
    Intent(Key, Timestamp, LockStrength),
    /// The transaction holds nothing in the span any more.
    Released(Span, TxnId),
    /// It holds no lock in memory there any more; its intents stay.
    Unlocked(Span, TxnId),
    /// Its locks in memory there are no stronger than this any more.
    Weakened(Span, TxnId, LockStrength),
    /// An intent that had replaced this lock in memory is undone.
    Restored(Key, crate::mvcc::Holder),
    /// Its intent has moved up.
    Moved(Key, TxnId, Timestamp),
    /// A staged intent lies at the key.
    Staged(Key, crate::mvcc::Holder),
    /// The staged intent with this id has committed at the timestamp, or is aborted.
    Concluded(Key, TxnId, Option<Timestamp>),
    /// It is over.
    Finished(TxnId, TxnReply),
}

/// The outcome of a batch.
#[derive(Debug, Default)]
pub struct Evaluation {
    pub writes: WriteBatch,
    pub blocks: Vec<kv::block::Block>,
    pub bytes_delta: i64,
    pub replies: Vec<ReplyUnion>,
    /// What was read at the batch's read timestamp.
    pub reads: Vec<Span>,
    /// Where keys were found to have a value then, and nothing else was read of them.
    pub presences: Vec<Span>,
    /// The first locks for which rows were left out (SKIP LOCKED).
    pub skipped: Vec<Conflict>,
    /// Where the transaction would commit now.
    pub write_ts: Timestamp,
    /// The highest timestamp among its writes that the clock may not have reached when the value arrived; zero: none.
    pub ahead: Timestamp,
    pub locks: Vec<LockChange>,
    /// Whether it adds data that a store at its reserve must refuse.
    pub adds_data: bool,
    /// Reads below it are refused once the effect is applied.
    pub collect_below: Option<Timestamp>,
    /// What the leaseholder knows of a counter once the effect is applied.
    pub reserve: Option<(Key, Reserve)>,
    /// For `BatchReply::deleted_in_tables`.
    pub deleted_in_tables: Vec<u32>,
}

/// Why a batch has no outcome.
#[derive(Debug)]
pub enum Stop {
    /// Locks are in the way: wait, or resolve them, and evaluate again.
    Conflict { conflicts: Vec<Conflict>, want: Want },
    /// Evaluate again with `read_ts` and `write_ts` moved up to it.
    Forward(Timestamp),
    /// A value of the future may have been committed before the read began: evaluate again when its time has come.
    Later(Timestamp),
    /// A one-phase commit is not allowed; it would have to lie at least there.
    NotOnePhase(Timestamp),
    /// What `reads` were seen to be is part of the answer.
    Failed { error: KvError, reads: Vec<Span> },
    /// Ask once for the fate of this intent's holder. Evaluate again if it has ended, and else fail.
    FailedUnlessEnded { conflict: Box<Conflict>, error: Box<KvError> },
}

impl From<KvError> for Stop {
    fn from(error: KvError) -> Stop {
        Stop::Failed { error, reads: Vec::new() }
    }
}

/// A batch under evaluation.
struct Evaluator<'a> {
    input: &'a Input<'a>,
    workspace: Workspace<'a>,
    limits: Limits,
    write_ts: Timestamp,
    out: Evaluation,
    /// Keys that this batch has written (mode Version): a second write of the same timestamp is its own. Where there is no
    /// second, only the one that a one-phase commit asks for.
    written: std::collections::BTreeSet<Key>,
    several: bool,
    /// Of a one-phase commit: the key whose version names the transaction.
    one_phase_key: Option<&'a Key>,
    /// What lies at the key of each request, if it was looked up for the whole batch at once.
    ahead: Vec<Option<KeyState>>,
    unmet: Option<write_block::Unmet>,
    /// Bytes of intents that this batch may still resolve.
    resolves_left: usize,
    /// Versions that it may still look at to refresh spans.
    refreshes_left: usize,
    unused_columns: UnusedColumns,
    added_values: AddedValues,
}

/// Bytes of one command: an intent with two of the largest rows that SQL writes fits, and the command fits into a frame.
pub const COMMAND_BYTES_MAX: usize = 2 * kv::VALUE_BYTES_MAX;
const _: () = assert!(COMMAND_BYTES_MAX < proto::FRAME_BYTES_MAX);

/// A commit with blocks holds its latches for long anyway, so it may refresh one more version for so many of their bytes.
const BLOCK_BYTES_PER_REFRESHED: usize = 8;

/// Writes of a batch for which one pass over the store is cheaper than a look for each.
const AHEAD_MIN: usize = 16;

/// The keys of a batch that only writes rows, and may commit with them, each once, in key order with their places in the batch: its
/// requests do not see each other, for the end looks at no row, and presence reads look at others. `None` for any other batch.
fn distinct_writes(batch: &BatchRequest) -> Option<Vec<(&Key, usize)>> {
    let writes = batch.requests.len() - usize::from(end_txn::commit_of(batch).is_some());
    let mut keys = Vec::with_capacity(writes);
    for (index, request) in batch.iter().enumerate().take(writes) {
        match request {
            Request::Put(r) => keys.push((&r.key, index)),
            Request::Delete(r) => keys.push((&r.key, index)),
            Request::ConditionalPut(r) => keys.push((&r.key, index)),
            Request::Presence(_) => {}
            Request::Refresh(_) if keys.is_empty() => {}
            _ => return None,
        }
    }
    if !keys.is_sorted() {
        keys.sort_unstable();
    }
    keys.windows(2).all(|pair| pair[0].0 != pair[1].0).then_some(keys)
}

/// Beside statements a large resolution is applied slowly. Writers and the lease wait behind each command, so these are smaller.
/// So are all in the first moment after a commit, because its client often goes on with statements that have not arrived yet.
///
/// The first batch runs on a worker of the runtime, and in all ranges at once. Where it meets a large write it only makes a start,
/// so that its sender continues in the background.
fn resolved_max(batch: &BatchRequest, input: &Input<'_>) -> usize {
    const LARGE_WRITE_BYTES_MIN: u64 = 1 << 20;
    const START_BYTES: usize = 128 << 10;
    const BESIDE_STATEMENTS_DIVISOR: usize = 4;
    const FRESH_NS: u64 = 500_000_000;

    let paged_bytes = |request: &Request| match request {
        Request::ResolveIntent(r) if !r.span.is_point() => input.reader.paged_bytes(&r.span),
        _ => 0,
    };
    if !batch.header.is_background && batch.iter().map(paged_bytes).sum::<u64>() >= LARGE_WRITE_BYTES_MIN {
        return START_BYTES;
    }

    let is_fresh = |request: &Request| match request {
        Request::ResolveIntent(r) => {
            r.status == TxnStatus::Committed as i32 && input.now < r.commit_ts.add_ns(FRESH_NS)
        }
        _ => false,
    };
    let is_slow =
        batch.only_resolves() && (runtime::background::is_beside_statements() || batch.iter().any(is_fresh));
    if is_slow { RESOLVED_MAX / BESIDE_STATEMENTS_DIVISOR } else { RESOLVED_MAX }
}

/// Whether a batch only resolves intents, in spans that do not meet: its requests do not see each other either.
fn resolves_apart(batch: &BatchRequest) -> bool {
    let mut end = Key::new();
    batch.iter().all(|r| match r {
        Request::ResolveIntent(r) if r.span.start >= end => {
            end = r.span.end_key();
            true
        }
        _ => false,
    })
}

/// Evaluates `batch`.
///
/// # Errors
/// See [`Stop`]; nothing was done.
pub fn evaluate<'a>(input: &'a Input<'a>, batch: &'a BatchRequest) -> Result<Evaluation, Stop> {
    let distinct = if batch.requests.len() > 1 { distinct_writes(batch) } else { None };
    let blocks =
        || batch.iter().filter_map(|r| if let Request::WriteBlock(block) = r { Some(block) } else { None });
    let last = batch.requests.last().and_then(|last| last.request.as_ref());
    // These look at each key, or at each transaction's intent, only once.
    let is_staged =
        matches!(last, Some(Request::Stage(_))) || batch.iter().all(|r| matches!(r, Request::Conclude(_)));
    let several = batch.requests.len() > 1
        && distinct.is_none()
        && !is_staged
        && blocks().next().is_none()
        && !resolves_apart(batch);
    let ahead = match distinct.filter(|keys| keys.len() >= AHEAD_MIN) {
        None => Vec::new(),
        Some(keys) => KeyState::load_all(input.reader, &keys, batch.requests.len())
            .map_err(|e| Evaluator::bad_row(e.to_string()))?,
    };
    let mut evaluator = Evaluator {
        input,
        workspace: Workspace::new(input.reader, several).with_faults(input.faults),
        limits: Limits::new(input.header.keys_max, input.header.bytes_max),
        write_ts: input.write_ts,
        out: Evaluation::default(),
        written: Default::default(),
        several,
        ahead,
        resolves_left: resolved_max(batch, input),
        unmet: None,
        unused_columns: UnusedColumns(batch.header.unused_columns),
        added_values: AddedValues::default(),
        refreshes_left: REFRESHED_MAX
            + blocks().map(|block| block.writes.len() / BLOCK_BYTES_PER_REFRESHED).sum::<usize>(),
        one_phase_key: end_txn::commit_of(batch).filter(|end| end.one_phase).map(|end| &end.record_key),
    };
    evaluator.out.replies.reserve_exact(batch.requests.len());
    if let Some(Request::Stage(stage)) = last {
        evaluator.stage(batch, stage)?;
    } else if let Some(gets) = locking_gets::of(batch) {
        evaluator.locking_gets(batch, &gets)?;
    } else {
        let mut got_bytes = 0;
        for (index, request) in batch.iter().enumerate() {
            let reply = evaluator.request(index, request)?;
            check_got_bytes(&mut got_bytes, &reply, batch)?;
            evaluator.out.replies.push(reply.into());
        }
    }
    evaluator.check_block_conditions()?;
    if input.header.lock_generation != 0 {
        evaluator.store_row_locks(batch)?;
    }
    let Evaluator { mut workspace, write_ts, mut out, .. } = evaluator;
    if !input.faults.ignore_moved_intents() {
        out.ahead = workspace.moved_to();
    }
    if write_ts > input.now && !input.faults.ignore_future_writes() {
        out.ahead.forward(write_ts);
    }
    out.blocks = workspace.take_blocks();
    (out.writes, out.bytes_delta) = workspace.into_writes();
    out.write_ts = write_ts;

    let bytes = out.writes.as_bytes().len() + out.blocks.iter().map(|b| b.entries.len()).sum::<usize>();
    if bytes > COMMAND_BYTES_MAX {
        let text = format!(
            "write of {bytes} bytes to one range exceeds {COMMAND_BYTES_MAX}: a transaction keeps a row's value for each \
             savepoint and cursor; release them, or commit earlier"
        );
        return Err(KvError::invalid(text).into());
    }
    Ok(out)
}

/// Reads of single keys cannot be resumed. Several that exceed their sender's bound are refused, and it asks for fewer.
/// `got_bytes` is the total so far, to which this adds the value in `reply`.
fn check_got_bytes(got_bytes: &mut u64, reply: &Reply, batch: &BatchRequest) -> Result<(), KvError> {
    let Reply::Get(got) = reply else { return Ok(()) };
    *got_bytes += got.value.as_ref().map_or(0, |value| value.len() as u64);

    let (keys, bytes_max) = (batch.requests.len(), batch.header.bytes_max);
    if bytes_max == 0
        || *got_bytes <= bytes_max
        || keys == 1
        || !batch.iter().all(|r| matches!(r, Request::Get(_)))
    {
        return Ok(());
    }
    Err(KvError::invalid(format!("the values of {keys} keys exceed {bytes_max} bytes")))
}

impl<'a> Evaluator<'a> {
    fn request(&mut self, index: usize, request: &Request) -> Result<Reply, Stop> {
        match request {
            Request::Get(r) => match &self.input.header.row_to_fill {
                Some(row) => self.fill_given_row(&r.key, row),
                None => self.get(r),
            },
            Request::Scan(r) => match self.input.header.changed_since {
                Some(since) => self.scan_changed(r, since),
                None => self.scan(r),
            },
            Request::Changes(r) => self.changes(r),
            Request::Presence(r) => self.presence(index, r),
            Request::Refresh(r) if self.input.header.lock_generation != 0 => self.hold_reads(r),
            Request::Refresh(r) => self.refresh(r),
            Request::Put(r) => self.put(index, &r.key, Some(r.value.clone()), r.sequence, &r.log),
            Request::Delete(r) => self.put(index, &r.key, None, r.sequence, &r.log),
            Request::ConditionalPut(r) => self.conditional_put(index, r),
            Request::LockRows(r) => self.lock_rows(r),
            Request::WriteBlock(r) => self.write_block(index, r),
            Request::Increment(r) => self.increment(index, r),
            Request::Draw(r) => self.draw(index, r),
            Request::Update(_) => Err(KvError::invalid("an update goes alone with its commit").into()),
            Request::EndTxn(r) if r.one_phase && r.status == TxnStatus::Committed as i32 => {
                self.end_one_phase(r)
            }
            Request::EndTxn(r) if r.one_phase => self.forbid_one_phase(r),
            Request::EndTxn(r) => self.end_txn(r),
            Request::Stage(_) => Err(KvError::invalid("a stage must end its batch").into()),
            Request::Conclude(r) => self.conclude(r),
            Request::HeartbeatTxn(r) => self.heartbeat_txn(r),
            Request::RemoveTxnRecord(r) => self.remove_txn_record(r),
            Request::PushTxn(r) => self.push_txn(r),
            Request::ResolveIntent(r) => self.resolve_intent(r),
            Request::RegisterWait(r) => self.register_wait(r),
            Request::RangeInfo(_) => Ok(Reply::RangeInfo((self.input.info)())),
            Request::LookupRange(r) => self.lookup_range(r),
            Request::Ingest(r) => self.ingest(r),
            Request::Collect(r) if !r.large_values.is_empty() => self.collect_large_values(r),
            Request::Collect(r) => self.collect(r),
            Request::Task(_) => Err(KvError::invalid("a task is for a cell, not for a range").into()),
            Request::AdminSplit(_)
            | Request::AdminTransferLease(_)
            | Request::AdminChangeReplicas(_)
            | Request::Reshape(_)
            | Request::AdminWish(_) => {
                Err(KvError::invalid("an admin request must be alone in its batch").into())
            }
        }
    }
    fn read_at(&self, newest: bool) -> ReadAt<'a> {
        ReadAt {
            read_ts: self.input.read_ts,
            uncertainty_limit: self.input.local_limit,
            commit_limit: self.input.uncertainty_limit,
            txn: self.input.txn,
            newest,
        }
    }
    fn skips(&self) -> bool {
        self.input.header.wait_policy == WaitPolicy::Skip as i32
    }
    fn txn(&self) -> Result<&'a TxnView, Stop> {
        self.input.txn.ok_or_else(|| KvError::invalid("the request needs a transaction in its header").into())
    }
    fn bad_row(error: impl std::fmt::Display) -> Stop {
        KvError::Corrupt(Message::new(error.to_string())).into()
    }
    /// What to do about a failure of a request that needs a lock of `strength`.
    fn stop(&self, error: MvccError, strength: LockStrength) -> Stop {
        let input = self.input;
        match error {
            MvccError::Conflict(conflicts) => {
                let limit = input.read_ts.max(input.uncertainty_limit);
                let is_locked = conflicts.first().is_some_and(|first| first.forbids(strength));
                let want = if is_locked { Want::Lock(strength) } else { Want::Read(limit) };
                Stop::Conflict { conflicts, want }
            }
            MvccError::Uncertain(at) if input.can_forward && at > input.now => Stop::Later(at),
            MvccError::Uncertain(at) | MvccError::TooOld { actual: at, .. } if input.can_forward => {
                Stop::Forward(at.next())
            }
            MvccError::Uncertain(value_ts) => {
                KvError::UncertainRead(UncertainRead { value_ts, local_limit: input.now }).into()
            }
            MvccError::TooOld { key, actual } => KvError::WriteTooOld(WriteTooOld { actual, key }).into(),
            MvccError::StaleEpoch { .. } => {
                KvError::TxnRetry(TxnRetry::new(self.write_ts, error.to_string())).into()
            }
            MvccError::OwnIntent => Stop::NotOnePhase(self.write_ts),
            MvccError::SequenceOrder { .. } => KvError::bug(error.to_string()).into(),
            MvccError::Store(e) => Self::bad_row(e),
            MvccError::Decode(e) => Self::bad_row(e),
        }
    }
}
