//! What a coordinator knows of its transaction, behind one mutex that is never held while something is awaited.
//!
//! The state holds only data. An object of the caller, such as a `Recheck`, must stay outside, because its destructor may take this mutex.

use crate::{
    CommitInfo, TxnError,
    buffer::{BufferedWrite, WriteBuffer, WriteKind},
    deadline::Deadline,
    footprint::Footprint,
    given_up::GivenUp,
    observed_clocks::ObservedClocks,
    prefetch::Prefetched,
    read_set::ReadSet,
    sequence::{Savepoint, Sequences},
    settle::Decision,
    task::Tasks,
    weak::WeakState,
};
use kv::{
    BatchReply, Bytes, Key, KvError, Timestamp, Txn, TxnId, change_log,
    mvcc::LockStrength,
    request::{ColumnIds, Refresh},
};
use kv_client::spans::SpanSet;
use tokio::time::{Duration, Instant};

/// Bytes of read spans of one transaction; then they are condensed.
pub(crate) const READ_SPANS_BYTES_MAX: usize = 256 << 10;

/// How far below the arrival of its statement a write may commit, so that a read or a restore of an earlier time does not contain it.
/// This is the default maximum clock offset. It does not shrink with the configured one, because every transaction that is older must
/// refresh its reads.
const WRITE_LAG_MAX_NS: u64 = 250_000_000;

/// A row of `dated` without its date. Its number is its place among those of the transaction.
#[derive(Clone, Debug)]
pub struct DatedRow {
    pub prefix: Key,
    pub value: Bytes,
}

pub(crate) struct Dated {
    pub rows: Vec<DatedRow>,
    /// Under which they were last written.
    pub date_ns: u64,
}

/// How a transaction begins.
#[derive(Clone, Debug, Default)]
pub struct TxnOptions {
    /// For logs.
    pub name: String,
    /// Writes and locks are refused.
    pub read_only: bool,
    /// Reads exactly at this timestamp (AS OF SYSTEM TIME), without uncertainty; implies read-only.
    pub start: Option<Timestamp>,
    /// Reads at or above it: after a restart, `TxnError::retry_at` of the attempt before.
    pub not_before: Timestamp,
    /// Longest wait for one lock, milliseconds; 0: no limit.
    pub lock_timeout_ms: u64,
    /// Longest time of one statement (from `begin_statement`, or from BEGIN), milliseconds; 0: no limit.
    pub statement_timeout_ms: u64,
    /// The SQL role; empty: "system".
    pub principal: String,
    /// As `Transaction::set_catalog_version`.
    pub catalog_version: u64,
    /// Any replica may serve reads whose timestamp is closed. Only with `start`.
    pub follower_read: bool,
    /// See `Header::is_background`.
    pub is_background: bool,
    /// Its timestamp agrees with real time among the transactions that ask for that: see `external`. Of no effect with `start`.
    pub is_external: bool,
}

/// How far it has come.
#[derive(Clone, Debug)]
pub(crate) enum Phase {
    Active,
    /// A flush has failed or was dropped under way. Later calls repeat its error, so that their callers know whether to retry.
    FlushIncomplete(Box<TxnError>),
    /// Learnt from a reply or a heartbeat.
    Aborted(KvError),
    /// The decision is on its way: only the record knows from here on.
    Deciding,
    Ended,
}

/// A key that must be free, or must have a value, when its statement ends.
#[derive(Clone, Debug)]
pub(crate) struct Requirement {
    pub key: kv::Key,
    /// The caller's; comes back with `ConditionFailed`.
    pub tag: u64,
    pub sequence: u32,
}

/// A read of a locked key whose proof waits for the commit: see `deferred`.
pub(crate) struct DeferredRead {
    pub key: Key,
    /// The read is known to hold up to this timestamp.
    pub at: Timestamp,
    pub presence_only: bool,
}

pub(crate) struct State {
    pub phase: Phase,
    /// Set while a commit may have happened of which no answer has come.
    pub decision: Option<Decision>,
    pub committed: Option<CommitInfo>,
    /// See `TxnRecord::is_overtaken`.
    pub is_overtaken: bool,
    /// See `Header::returns_row`. The row is kept here, because an interruption drops the future of the commit.
    pub returns_row: bool,
    pub committed_row: Option<Bytes>,
    /// The counter that numbers the commit, and the number once a range has given it.
    pub counter: Option<kv::Key>,
    pub number: Option<i64>,
    pub dated: Option<Box<Dated>>,
    pub read_ts: Timestamp,
    pub write_ts: Timestamp,
    /// The lowest commit timestamp for the writes of the current statement.
    write_floor: Timestamp,
    /// Whether `write_floor` has raised the write timestamp.
    pub has_late_write: bool,
    pub uncertainty_limit: Timestamp,
    pub observed: ObservedClocks,
    pub prefetched: Prefetched,
    pub commit_below: Timestamp,
    /// The same if nothing was written; zero: no limit.
    pub read_below: Timestamp,
    /// Further limits of the commit, which may rise. `commit_limit` combines them with `commit_below`.
    pub commit_deadlines: Vec<Deadline>,
    pub catalog_version: u64,
    pub sequences: Sequences,
    pub buffer: WriteBuffer,
    pub logs: crate::open_logs::OpenLogs,
    /// Keys that must be free at the end of the statement.
    pub absences: Vec<Requirement>,
    /// Keys that must have a value then.
    pub required: Vec<Requirement>,
    pub given_up: GivenUp,
    /// What earlier statements have read, and what the current one has.
    pub reads: ReadSet,
    pub statement_reads: ReadSet,
    /// The same for keys of which only their presence was read.
    pub presences: SpanSet,
    pub statement_presences: SpanSet,
    /// The reads of the running copy, and of earlier ones: see `copy_reads`.
    pub copy_reads: ReadSet,
    pub finished_copy_reads: ReadSet,
    /// Keys that were read at a timestamp of their own, the oldest first: see `deferred`.
    pub deferred: Vec<DeferredRead>,
    pub locked_row: Option<crate::locked_row::LockedRow>,
    /// `None`: the transaction is serializable.
    pub weak: Option<Box<WeakState>>,
    /// Parts that were handed out to be scanned at the same time.
    pub scan_parts: usize,
    /// Whether all cells know the strengths below `Exclusive`.
    pub has_weak_locks: bool,
    /// See `Transaction::allow_weakening`.
    pub may_weaken_locks: bool,
    /// Of the innermost statement.
    pub statement_start: Savepoint,
    pub nesting: crate::nesting::Nesting,
    pub row_changes: crate::row_changes::RowChanges,
    /// Counts the statements.
    pub statement: u64,
    pub footprint: Footprint,
    pub stored: crate::stored::Stored,
    pub release: crate::release::Release,
    pub heartbeats: bool,
    /// Whether any request has left.
    pub has_sent: bool,
    /// When the last heartbeat was sent that a domicile has answered.
    pub heard: std::collections::BTreeMap<kv::DomicileId, Timestamp>,
    pub tasks: Tasks,
    /// See `Header::is_awaited`.
    pub is_awaited: bool,
    pub deadline: Option<Instant>,
    pub lock_timeout_ms: u64,
    pub statement_timeout_ms: u64,
}

impl State {
    pub fn new(read_ts: Timestamp, uncertainty_limit: Timestamp, options: &TxnOptions) -> State {
        let mut state = State {
            phase: Phase::Active,
            decision: None,
            committed: None,
            is_overtaken: false,
            returns_row: false,
            committed_row: None,
            counter: None,
            number: None,
            dated: None,
            read_ts,
            write_ts: read_ts,
            write_floor: Timestamp::ZERO,
            has_late_write: false,
            uncertainty_limit,
            observed: ObservedClocks::default(),
            prefetched: Prefetched::default(),
            commit_below: Timestamp::ZERO,
            read_below: Timestamp::ZERO,
            commit_deadlines: Vec::new(),
            catalog_version: options.catalog_version,
            sequences: Sequences::default(),
            buffer: WriteBuffer::default(),
            logs: Default::default(),
            absences: Vec::new(),
            required: Vec::new(),
            given_up: GivenUp::default(),
            reads: ReadSet::new(READ_SPANS_BYTES_MAX),
            statement_reads: ReadSet::new(READ_SPANS_BYTES_MAX),
            presences: SpanSet::new(READ_SPANS_BYTES_MAX),
            statement_presences: SpanSet::new(READ_SPANS_BYTES_MAX),
            copy_reads: ReadSet::new(READ_SPANS_BYTES_MAX),
            finished_copy_reads: ReadSet::new(READ_SPANS_BYTES_MAX),
            deferred: Vec::new(),
            locked_row: None,
            weak: None,
            scan_parts: 0,
            has_weak_locks: false,
            may_weaken_locks: false,
            statement_start: Savepoint { sequence: 0, layer: None, statement: 0, tasks: 0 },
            nesting: Default::default(),
            row_changes: Default::default(),
            statement: 0,
            footprint: Footprint::default(),
            stored: Default::default(),
            release: Default::default(),
            heartbeats: false,
            has_sent: false,
            heard: Default::default(),
            tasks: Tasks::default(),
            is_awaited: false,
            deadline: None,
            lock_timeout_ms: options.lock_timeout_ms,
            statement_timeout_ms: options.statement_timeout_ms,
        };
        state.start_deadline();
        state
    }
    pub fn start_deadline(&mut self) {
        let ms = self.statement_timeout_ms;
        self.deadline = (ms != 0).then(|| Instant::now() + Duration::from_millis(ms));
    }
    /// # Errors
    /// Why nothing may be read or written.
    pub fn usable(&self) -> Result<(), TxnError> {
        match &self.phase {
            Phase::Active => Ok(()),
            Phase::FlushIncomplete(cause) => Err(TxnError::clone(cause)),
            Phase::Aborted(source) => Err(source.clone().into()),
            Phase::Deciding | Phase::Ended => Err(TxnError::Ended),
        }
    }
    /// Milliseconds until the statement's deadline (0: none).
    ///
    /// # Errors
    /// It has passed.
    pub fn timeout_ms(&self) -> Result<u64, TxnError> {
        let Some(deadline) = self.deadline else { return Ok(0) };
        match deadline.saturating_duration_since(Instant::now()).as_millis() as u64 {
            0 => Err(KvError::DeadlineExceeded(kv::error::Message::new(format!(
                "the statement has taken {} ms",
                self.statement_timeout_ms
            )))
            .into()),
            ms => Ok(ms),
        }
    }
    /// As requests carry it. `sequence`: what reads see, or the newest write of the batch.
    pub fn proto(&self, id: TxnId, start_ts: Timestamp, sequence: u32) -> Txn {
        Txn {
            id: Bytes::copy_from_slice(&id.0),
            epoch: 0,
            sequence,
            ignored: self.sequences.ignored().to_vec(),
            read_ts: self.read_ts,
            write_ts: self.write_ts,
            start_ts,
            uncertainty_limit: self.uncertainty_limit,
            has_record: false,
            observed: Vec::new(),
        }
    }
    pub fn begin_nested(&mut self) {
        self.sequences.step();
        self.statement_start = self.sequences.savepoint();
    }

    pub fn begin_statement(&mut self, now: Timestamp) {
        self.write_floor = now.saturating_sub_ns(WRITE_LAG_MAX_NS);
        self.statement += 1;
        self.prefetched = Prefetched::default();
        self.stored.of_statement = 0;
        self.tasks.begin_statement();
        self.sequences.step();
        self.statement_start = self.sequences.savepoint();
        self.reads.append(&mut self.statement_reads);
        self.presences.append(&mut self.statement_presences);
    }

    /// Keeps the commit from lying long before the current statement, which writes. A transaction that only reads never moves.
    pub fn raise_to_write_floor(&mut self) {
        if self.write_ts < self.write_floor {
            (self.write_ts, self.has_late_write) = (self.write_floor, true);
        }
    }

    pub fn has_copy_reads(&self) -> bool {
        !(self.copy_reads.is_empty() && self.finished_copy_reads.is_empty())
    }

    /// The timestamp below which a decision that is sent now must commit, if there is a limit.
    pub fn commit_limit(&self) -> Option<Timestamp> {
        let fixed = Some(self.commit_below).filter(|limit| !limit.is_zero());
        self.commit_deadlines.iter().map(Deadline::get).chain(fixed).min()
    }

    /// The strength that a range is asked for.
    pub fn strength(&self, wanted: LockStrength) -> LockStrength {
        if self.has_weak_locks || wanted == LockStrength::None { wanted } else { LockStrength::Exclusive }
    }

    /// Whether a key with a buffered write must be locked at its range: its writer may hold only NO KEY UPDATE.
    pub fn needs_upgrade(&self, key: &kv::Key, wanted: LockStrength) -> bool {
        self.has_weak_locks
            && wanted == LockStrength::Exclusive
            && self.footprint.unreplicated().get(key) != Some(&wanted)
    }

    /// The requests that prove at a later timestamp all that was read.
    pub fn refreshes(&self) -> Vec<Refresh> {
        let refresh =
            |span, presence_only, columns| Refresh { span, from: self.read_ts, presence_only, columns };
        let reads = self.reads_with_columns().map(|(span, columns)| refresh(span, false, columns.cloned()));
        let presences = self.presences.iter().chain(self.statement_presences.iter());
        reads
            .chain(presences.map(|span| refresh(span, true, None)))
            .chain(self.deferred_refreshes())
            .collect()
    }

    /// Turns the open change logs into buffered writes. That must precede every point to which a rollback can return.
    pub fn seal_logs(&mut self, id: TxnId, clock: &runtime::Clock) {
        self.logs.bytes = 0;
        while let Some(((domicile, table), steps)) = self.logs.steps.pop_first() {
            let (sequence, part) =
                (self.sequences.next(), change_log::encode(id, clock.now().to_timestamp(), &steps));
            let key = change_log::log_key(domicile, table, id, sequence);
            self.buffer.push(BufferedWrite::new(key, WriteKind::Put(part), sequence, 0));
        }
    }

    /// The buffered writes, without those that nothing can see any more.
    pub fn writes_to_send(&mut self) -> Vec<BufferedWrite> {
        self.buffer.drop_overwritten(self.statement_start.sequence);
        self.buffer.writes().to_vec()
    }

    pub fn read_spans(&self) -> Vec<kv::Span> {
        self.reads_with_columns().map(|(span, _)| span).collect()
    }

    fn reads_with_columns(&self) -> impl Iterator<Item = (kv::Span, Option<&ColumnIds>)> {
        let looked = self.weak.iter().flat_map(|weak| weak.looked.iter()).map(|span| (span, None));
        let sets = [&self.reads, &self.statement_reads, &self.copy_reads, &self.finished_copy_reads];
        sets.into_iter().flat_map(ReadSet::with_columns).chain(looked)
    }

    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        self.buffer.truncate_after(savepoint.sequence);
        self.logs.clear();
        self.locked_row = None;
        self.absences.retain(|a| a.sequence <= savepoint.sequence);
        self.required.retain(|r| r.sequence <= savepoint.sequence);
        self.given_up.truncate_after(savepoint.sequence);
        self.sequences.rollback_to(savepoint);
        if matches!(self.phase, Phase::FlushIncomplete(_)) {
            self.phase = Phase::Active;
        }
    }
    /// Whether nothing was read that a refresh would have to prove: a range may then move the read timestamp by itself,
    /// if the request is the only one under way.
    pub fn may_forward(&self) -> bool {
        self.reads.is_empty()
            && self.statement_reads.is_empty()
            && self.presences.is_empty()
            && self.statement_presences.is_empty()
            && !self.has_copy_reads()
            && !self.tasks.have_read()
            && self.weak.as_ref().is_none_or(|weak| weak.looked.is_empty())
    }
    /// Learns from a reply how far the writes were pushed, and the reads moved.
    pub fn absorb(&mut self, reply: &BatchReply, forwarded: bool) {
        if let Some(txn) = &reply.txn {
            self.observed.absorb(txn);
            self.write_ts.forward(txn.write_ts);
            if forwarded {
                self.read_ts.forward(txn.read_ts);
                self.write_ts.forward(txn.read_ts);
            }
        }
    }

    /// Notes that a commit is about to be sent. Until its answer has come, only `decision` says where to ask for the outcome.
    pub fn begin_decision(&mut self, decision: Decision) {
        assert!(self.committed.is_none(), "a transaction commits once");
        assert!(self.decision.is_none(), "a commit is sent only after the one before has certainly failed");
        assert!(self.write_ts >= self.read_ts, "a transaction commits at or above its reads");
        self.phase = Phase::Deciding;
        self.decision = Some(decision);
    }

    pub fn mark_aborted(&mut self, error: &KvError) {
        if matches!(self.phase, Phase::Active | Phase::FlushIncomplete(_)) {
            self.phase = Phase::Aborted(error.clone());
        }
    }
}
