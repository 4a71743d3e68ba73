//! Requests to a range: a batch has one header and is evaluated as one unit by one leaseholder.

use crate::{
    Bytes, ClockTimestamp, Key, Span, Timestamp, Txn,
    changes::Changes,
    descriptor::{RangeDescriptor, ReplicaChange},
    draw::Draw,
    mvcc::LockStrength,
    program::Program,
    reshape::{Order, Reshape},
    staged::{Conclude, Stage, Step},
    task::Task,
    transaction::{SequenceRange, TxnStatus},
    update::Update,
    wishes::{ColumnarWish, TenantWish},
};

/// The lock timeout of a batch that gives up at the first rival. Such an attempt is not reported as a lock wait.
/// [`WaitPolicy::Error`] would first wait for the clean-ups of other transactions.
pub const LOCK_ATTEMPT_MS: u64 = 1;

/// What a request does when it meets a lock of another transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum WaitPolicy {
    /// Waits in the lock's queue.
    Block = 0,
    /// Fails at once (NOWAIT).
    Error = 1,
    /// Leaves the row out (SKIP LOCKED).
    Skip = 2,
}

/// What every request carries. All of it is in the format from the first day; see DESIGN section 10.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Header {
    /// `WIRE_VERSION` of the sender.
    #[prost(uint32, tag = "1")]
    pub version: u32,
    /// The range that the sender believes to hold all spans. 0: the receiving cell routes by itself, and splits.
    #[prost(uint64, tag = "2")]
    pub range_id: u64,
    /// Of the sender's cached descriptor; an older one makes the reply carry the newer descriptor.
    #[prost(uint64, tag = "3")]
    pub range_generation: u64,
    #[prost(message, optional, tag = "4")]
    pub txn: Option<Txn>,
    /// Read timestamp of a request without transaction; zero: the leaseholder's clock.
    #[prost(message, required, tag = "5")]
    pub timestamp: Timestamp,
    /// Uncertainty limit of a request without transaction; zero: none.
    #[prost(message, required, tag = "6")]
    pub uncertainty_limit: Timestamp,
    /// How long the sender waits from now, milliseconds; 0: no limit of the sender's.
    #[prost(uint64, tag = "7")]
    pub timeout_ms: u64,
    #[prost(enumeration = "WaitPolicy", tag = "8")]
    pub wait_policy: i32,
    /// Longest wait for one lock, milliseconds; 0: no limit.
    #[prost(uint64, tag = "9")]
    pub lock_timeout_ms: u64,
    /// Rows to return at most; 0: no limit. What is left comes as a resume span.
    #[prost(uint64, tag = "10")]
    pub keys_max: u64,
    /// Rows that each scan returns at most from one range; 0: no limit. Cells before 0.10 ignore it.
    #[prost(uint64, tag = "1390")]
    pub span_keys_max: u64,
    /// Bytes to return at most (the first row always comes); 0: no limit.
    #[prost(uint64, tag = "11")]
    pub bytes_max: u64,
    /// Of the catalog by which a client's statements go; 0: a request of the system's own, or the sender does not say.
    #[prost(uint64, tag = "12")]
    pub descriptor_version: u64,
    /// Version of the policy module by which the keys were formed; 0: none.
    #[prost(uint64, tag = "13")]
    pub module_version: u64,
    /// The SQL role on whose behalf this is sent, or [`SYSTEM_PRINCIPAL`].
    #[prost(string, tag = "14")]
    pub principal: String,
    /// The sender's clock, which moves the receiver's.
    #[prost(message, required, tag = "15")]
    pub now: ClockTimestamp,
    /// Region of the gateway, for counters of traffic and for policies.
    #[prost(string, tag = "16")]
    pub gateway_region: String,
    /// The store of the cell whose own router sends the batch, or 0 for a separate router. Cells before 0.10 skip it.
    #[prost(uint64, tag = "1080")]
    pub gateway_store: u64,
    /// A read that any replica may serve if its closed timestamp covers it.
    #[prost(bool, tag = "17")]
    pub follower_read: bool,
    /// Bulk work of a job, which a cell evaluates beside the threads that serve statements.
    #[prost(bool, tag = "260")]
    pub is_background: bool,
    /// With `is_background`: statements wait for this work, so it waits for no turn. Cells before 0.9 skip it.
    #[prost(bool, tag = "870")]
    pub is_awaited: bool,
    /// The transaction has read nothing that would need a refresh, and this batch goes to one range only: the leaseholder
    /// may move `read_ts` (and `write_ts` with it) up rather than answer WriteTooOld, UncertainRead or TxnRetry. The
    /// reply's `txn` has the moved timestamps. A sender that splits the batch over ranges clears it.
    #[prost(bool, tag = "18")]
    pub can_forward_read_ts: bool,
    /// The batch takes locks that its transaction has already, as far as it knows. A new leaseholder grants these first; the
    /// replies carry no values.
    #[prost(bool, tag = "19")]
    pub locks_again: bool,
    /// The sender asks what is there, not what it says: reads answer with empty values. (The keys of a scan still name columns.)
    #[prost(bool, tag = "20")]
    pub without_values: bool,
    /// The values that are read are rows of a table, and the sender wants these columns of them only. A cell that knows no tables
    /// answers with whole rows.
    #[prost(message, optional, tag = "21")]
    pub columns: Option<ColumnIds>,
    /// The batch is one scan without a lock, and the sender wants this program's output in place of the rows. It reads only
    /// `columns` and the keys. One range answers; what lies beyond it comes as the resume span.
    #[prost(message, optional, tag = "22")]
    pub program: Option<Program>,
    /// With `WaitPolicy::Skip`, a locking scan also leaves out the rows that were written after the read timestamp.
    #[prost(bool, tag = "60")]
    pub skips_newer: bool,
    /// No savepoint, cursor or repeated write can tell these sequence numbers apart any more: an intent that is written again
    /// keeps only the newest of their values.
    #[prost(message, optional, tag = "61")]
    pub superseded: Option<SequenceRange>,
    /// Not 0: the locks that the batch takes are stored (`stored_lock`). A `Refresh` then proves nothing: it locks its span FOR SHARE
    /// (FOR KEY SHARE if `presence_only`) once no other transaction has an intent there, and moves `write_ts` up to the newest
    /// version. The sender counts up with each rollback to a savepoint. Since release 0.6.
    #[prost(uint32, tag = "460")]
    pub lock_generation: u32,
    /// A locking `Get` waits for the locks of others as ever, but takes its own only if the key has no value. Cells before 0.9
    /// lock either way.
    #[prost(bool, tag = "470")]
    pub locks_only_absent: bool,
    /// With `lock_generation`: the locks of single keys may stay in memory for now, which their replies then say. Cells before 0.9
    /// store them.
    #[prost(bool, tag = "701")]
    pub may_defer_locks: bool,
    /// Not 0: the batch stores locks that were deferred under the lease of this sequence. It fails unless the range knows that nobody
    /// else can have had them since. Cells before 0.9 do not check that, so it waits for the upgrade.
    #[prost(uint64, tag = "702")]
    pub deferred_under: u64,
    /// With `may_defer_locks`: the locks of scans may stay in memory too, if the batch locks at most this many rows of a range.
    /// Cells before 0.10 store them.
    #[prost(uint32, tag = "1030")]
    pub deferred_rows_max: u32,
    /// The batch must not commit or vote above the leaseholder's clock, because its transaction has locks whose release does not wait
    /// for the commit timestamp. Cells before 0.10 ignore it, so it waits for the upgrade.
    #[prost(bool, tag = "1031")]
    pub commits_at_present: bool,
    /// A batch that asks for a cell's time also asks how far its replicas have come. Cells before 0.9 skip it.
    #[prost(bool, tag = "700")]
    pub wants_positions: bool,
    /// Such a batch also asks for these figures of the cell. Cells before 0.9 skip it.
    #[prost(message, optional, tag = "600")]
    pub wants_figures: Option<crate::figures::Topics>,
    /// Not 0: the sender cannot reach this store. A replica that hears it as its leader passes the batch on, and names it in the reply's
    /// `lease`. Cells before 0.9 answer as ever.
    #[prost(uint64, tag = "720")]
    pub forward_to: u64,
    /// The batch is one forward scan without a lock, and the sender has the rows of its span as they are at this earlier time. It gets
    /// only those that may differ, and an empty value for each that is gone. The whole span counts as read. Since release 0.9.
    #[prost(message, optional, tag = "800")]
    pub changed_since: Option<Timestamp>,
    /// The batch reads index entries without locks, and the sender will read their rows next. Cells before 0.10 skip it.
    #[prost(message, optional, boxed, tag = "1070")]
    pub prefetch: Option<Box<crate::prefetch::Prefetch>>,
    /// A reply that reports a one-phase commit carries `TxnReply::row`. Since release 0.10.
    #[prost(bool, tag = "1075")]
    pub returns_row: bool,
    /// The batch is one `RangeInfo` of the system, whose reply carries the block boundaries of the range's part of this span.
    /// Cells before 0.10 skip it.
    #[prost(message, optional, boxed, tag = "1130")]
    pub block_boundaries_of: Option<Box<Span>>,
    /// The bits of a `large::UnusedColumns`. Rows may keep references in these columns. Cells before 0.10 have none, and skip it.
    #[prost(fixed64, tag = "1176")]
    pub unused_columns: u64,
    /// The batch is one `Get` of this row's key, and returns this row with its large values filled in. Since release 0.10.
    #[prost(message, optional, boxed, tag = "1177")]
    pub row_to_fill: Option<Box<crate::reply::Row>>,
    /// The snapshot of a REPEATABLE READ transaction, for `BatchReply::deleted_in_tables`. Cells before 0.11 skip it.
    #[prost(message, optional, tag = "1501")]
    pub snapshot_ts: Option<Timestamp>,
    /// The sender's span, if its trace is recorded. Cells before 0.9 skip it.
    #[prost(message, optional, boxed, tag = "527")]
    pub trace: Option<Box<crate::TraceParent>>,
}

/// Columns of a table.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ColumnIds {
    /// Ascending.
    #[prost(uint32, repeated, tag = "1")]
    pub ids: Vec<u32>,
}

/// The principal of what the system does by itself.
pub const SYSTEM_PRINCIPAL: &str = "system";

impl Header {
    /// Whether a statement of a client sends it. A role may be called as the system is: its statements name their catalog.
    pub fn is_for_client(&self) -> bool {
        self.principal != SYSTEM_PRINCIPAL || self.descriptor_version != 0
    }
    /// Whether replies to reads carry values.
    pub fn shows_values(&self) -> bool {
        !self.locks_again && !self.without_values
    }
}

/// Requests that are evaluated together, in order, at one range.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct BatchRequest {
    #[prost(message, required, tag = "1")]
    pub header: Header,
    #[prost(message, repeated, tag = "2")]
    pub requests: Vec<RequestUnion>,
}

/// One request, as prost wants a oneof to be wrapped.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RequestUnion {
    #[prost(
        oneof = "Request",
        tags = "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,40,45,240,241,250,251,270,800,840,900,1075"
    )]
    pub request: Option<Request>,
}

/// What can be asked of a range.
#[derive(Clone, PartialEq, Eq, Hash, prost::Oneof)]
pub enum Request {
    #[prost(message, tag = "1")]
    Get(Get),
    #[prost(message, tag = "2")]
    Scan(Scan),
    #[prost(message, tag = "3")]
    Put(Put),
    #[prost(message, tag = "4")]
    Delete(Delete),
    #[prost(message, tag = "5")]
    ConditionalPut(ConditionalPut),
    #[prost(message, tag = "6")]
    Increment(Increment),
    #[prost(message, tag = "7")]
    Refresh(Refresh),
    #[prost(message, tag = "8")]
    EndTxn(EndTxn),
    #[prost(message, tag = "9")]
    HeartbeatTxn(HeartbeatTxn),
    #[prost(message, tag = "10")]
    PushTxn(PushTxn),
    #[prost(message, tag = "11")]
    ResolveIntent(ResolveIntent),
    #[prost(message, tag = "12")]
    RemoveTxnRecord(RemoveTxnRecord),
    #[prost(message, tag = "13")]
    RegisterWait(RegisterWait),
    #[prost(message, tag = "14")]
    AdminSplit(AdminSplit),
    #[prost(message, tag = "15")]
    AdminTransferLease(AdminTransferLease),
    #[prost(message, tag = "16")]
    RangeInfo(RangeInfo),
    #[prost(message, tag = "17")]
    LookupRange(LookupRange),
    #[prost(message, tag = "18")]
    Ingest(Ingest),
    #[prost(message, tag = "250")]
    WriteBlock(WriteBlock),
    #[prost(message, tag = "251")]
    LockRows(LockRows),
    #[prost(message, tag = "19")]
    AdminChangeReplicas(AdminChangeReplicas),
    #[prost(message, tag = "20")]
    Collect(Collect),
    #[prost(message, tag = "40")]
    Presence(Presence),
    #[prost(message, tag = "45")]
    Task(Task),
    #[prost(message, tag = "240")]
    Stage(Stage),
    #[prost(message, tag = "241")]
    Conclude(Conclude),
    #[prost(message, tag = "270")]
    Draw(Draw),
    #[prost(message, tag = "800")]
    AdminWish(AdminWish),
    #[prost(message, tag = "840")]
    Reshape(Reshape),
    #[prost(message, tag = "900")]
    Changes(Changes),
    #[prost(message, tag = "1075")]
    Update(Update),
}

/// Reads one key; with `lock`, locks it first (also if it is absent).
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Get {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(enumeration = "LockStrength", tag = "2")]
    pub lock: i32,
}

/// What a presence read does about locks and about a missing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum PresenceKind {
    /// Ignores locks, as a plain read does.
    Plain = 0,
    /// Waits for the locks that conflict with KEY SHARE, and takes none.
    Await = 1,
    /// As `Await`; a missing key fails the batch with `ConditionFailed`. It may ride in a commit.
    Require = 2,
    /// Takes a KEY SHARE lock if the key is there.
    Lock = 3,
}

/// Asks whether a key has a value; the reply is that of a `Get` with an empty value. It conflicts only with writes that change
/// the answer. Its batch must not write the key.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Presence {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(enumeration = "PresenceKind", tag = "2")]
    pub kind: i32,
}

/// Reads a span in key order; with `lock`, locks each row that it returns.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Scan {
    #[prost(message, required, tag = "1")]
    pub span: Span,
    #[prost(bool, tag = "2")]
    pub reverse: bool,
    #[prost(enumeration = "LockStrength", tag = "3")]
    pub lock: i32,
}
/// Writes a value whatever was there.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Put {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
    #[prost(uint32, tag = "3")]
    pub sequence: u32,
    /// A change log that the version carries (`change_log`), or empty. Since release 0.11.
    #[prost(bytes = "bytes", tag = "4")]
    pub log: Bytes,
}
/// Writes a tombstone whatever was there.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Delete {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(uint32, tag = "2")]
    pub sequence: u32,
    /// See `Put::log`.
    #[prost(bytes = "bytes", tag = "3")]
    pub log: Bytes,
}
/// Writes if the current value is `expected` (absent: if there is none); otherwise `KvError::ConditionFailed`.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ConditionalPut {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub expected: Option<Bytes>,
    #[prost(uint32, tag = "4")]
    pub sequence: u32,
    /// See `Put::log`.
    #[prost(bytes = "bytes", tag = "5")]
    pub log: Bytes,
}

/// Many writes of a transaction; `kv::write_block` makes and checks it. The blocks of a batch do not overlap, and only the other
/// requests of a commit go with them. Since release 0.5.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct WriteBlock {
    /// Holds all its keys, and is no point.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    #[prost(bytes = "bytes", tag = "2")]
    pub writes: Bytes,
}

/// Locks rows that the transaction has read, unless another has locked one of them or written it since. The reply counts the locks:
/// all or none. Since release 0.5.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LockRows {
    /// Holds all the keys, and is no point.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    /// Ascending.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub keys: Vec<Key>,
    #[prost(enumeration = "LockStrength", tag = "3")]
    pub lock: i32,
}

/// Adds to a counter (a value of 8 bytes, big-endian two's complement; absent counts as 0) and returns the new value.
/// Without a transaction it is atomic and final by itself: ids, sequences.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Increment {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(int64, tag = "2")]
    pub by: i64,
    #[prost(uint32, tag = "3")]
    pub sequence: u32,
}
/// Proves that nothing was written in `span` in `(from, txn.read_ts]` by others, and keeps it so.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Refresh {
    #[prost(message, required, tag = "1")]
    pub span: Span,
    /// The old read timestamp, exclusive.
    #[prost(message, required, tag = "2")]
    pub from: Timestamp,
    /// Proves only that the keys which had a value at `from` still have one.
    #[prost(bool, tag = "40")]
    pub presence_only: bool,
    /// Proves only that the same rows exist at both timestamps, with the same values in these columns. Cells before 0.10 ignore
    /// the field, and fail on any write.
    #[prost(message, optional, tag = "1020")]
    pub columns: Option<ColumnIds>,
}
/// Ends the transaction at its record, or makes a local record DELEGATED.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct EndTxn {
    /// The record's key: routes the request. With `one_phase` there is no record: it is the key of the batch's first write,
    /// whose version names the transaction.
    #[prost(bytes = "bytes", tag = "1")]
    pub record_key: Key,
    /// Committed, Aborted, Delegated or Prepared.
    #[prost(enumeration = "TxnStatus", tag = "2")]
    pub status: i32,
    /// The commit timestamp must lie below it (descriptor leases); zero: no limit.
    #[prost(message, required, tag = "3")]
    pub commit_below: Timestamp,
    /// Where the intents of this domicile are.
    #[prost(message, repeated, tag = "4")]
    pub lock_spans: Vec<Span>,
    /// Of the deciding record: domiciles with a local one, without the system domicile (whose own intents are in
    /// `lock_spans` of the deciding record). A delegation lists them only if a `PushKind::Commit` may follow.
    #[prost(uint32, repeated, tag = "5")]
    pub domiciles: Vec<u32>,
    /// All writes of the transaction are in this batch, which commits as one command without intents if the rules allow it.
    /// If they do not, nothing at all is done: the other replies are empty, and `one_phase` is false in this one's.
    ///
    /// With status Aborted, alone in its batch: asks what became of a one-phase commit whose answer was lost. If it was not
    /// applied it never will be, however late a copy of it arrives.
    #[prost(bool, tag = "6")]
    pub one_phase: bool,
}
/// Makes the record pending if there is none, and keeps it alive.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct HeartbeatTxn {
    #[prost(bytes = "bytes", tag = "1")]
    pub record_key: Key,
    /// From when on another could have written the record as aborted. Long after that, none is made: see
    /// [`MISSING_PROVES_NS`](crate::transaction::MISSING_PROVES_NS). Routers before 0.9 do not send it.
    #[prost(message, optional, tag = "2")]
    pub needed_since: Option<Timestamp>,
    /// See `TxnRecord::is_overtaken`.
    #[prost(bool, tag = "3")]
    pub is_overtaken: bool,
}
/// What the pusher wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum PushKind {
    /// Only to know; a record that is expired or missing for too long becomes ABORTED.
    Query = 0,
    /// Abort it (the pusher found a deadlock in which this one is to die), whatever its heartbeat says.
    Abort = 1,
    /// Move its commit above `push_to`, so that a reader may pass.
    Timestamp = 2,
    /// Propose to commit at exactly `push_to`, where the coordinator has laid all intents and validated all reads. A delegated record
    /// accepts unless it is contested, and the deciding record commits unless it was pushed further or aborted. Since release 0.10.
    Commit = 3,
}
/// Asks a record for the fate of its transaction, and may change it.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct PushTxn {
    #[prost(bytes = "bytes", tag = "1")]
    pub record_key: Key,
    #[prost(bytes = "bytes", tag = "2")]
    pub pushee_id: Bytes,
    #[prost(enumeration = "PushKind", tag = "3")]
    pub kind: i32,
    #[prost(message, required, tag = "4")]
    pub push_to: Timestamp,
    /// The intent's `txn_start`: from it the age is judged where no record exists.
    #[prost(message, required, tag = "5")]
    pub pushee_start: Timestamp,
    /// Who asks; empty: a request without transaction.
    #[prost(bytes = "bytes", tag = "6")]
    pub pusher_id: Bytes,
    /// The domiciles that the delegated records list. The deciding record stores them, and is kept while any of them needs it.
    #[prost(uint32, repeated, tag = "7")]
    pub participants: Vec<u32>,
}
/// Turns the intents and locks of an ended transaction in `span` into versions, or removes them.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ResolveIntent {
    #[prost(message, required, tag = "1")]
    pub span: Span,
    #[prost(bytes = "bytes", tag = "2")]
    pub txn_id: Bytes,
    /// Committed, Aborted, or Pending (moves the intent up to `commit_ts`).
    #[prost(enumeration = "TxnStatus", tag = "3")]
    pub status: i32,
    #[prost(message, required, tag = "4")]
    pub commit_ts: Timestamp,
    #[prost(uint32, tag = "5")]
    pub epoch: u32,
    #[prost(message, repeated, tag = "6")]
    pub ignored: Vec<SequenceRange>,
    /// A rollback to a savepoint ends the stored locks up to this `Header::lock_generation`, however late it arrives.
    #[prost(uint32, tag = "460")]
    pub lock_generation: u32,
    /// A rollback to a savepoint only weakens the locks to this one. Cells before 0.11 would end them, so it waits for the upgrade.
    #[prost(message, optional, boxed, tag = "1500")]
    pub kept: Option<Box<KeptLock>>,
}

/// The lock that a transaction held before a savepoint.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct KeptLock {
    #[prost(enumeration = "LockStrength", tag = "1")]
    pub strength: i32,
    #[prost(message, required, tag = "2")]
    pub txn_start: Timestamp,
}

impl ResolveIntent {
    /// Whether it follows a rollback to a savepoint: it ends the locks in memory, and the intents whose values are all ignored.
    /// To a cell of 0.2 it is a move to timestamp zero, which changes nothing.
    pub fn is_partial_rollback(&self) -> bool {
        self.status == TxnStatus::Pending as i32 && self.commit_ts.is_zero()
    }
}

/// Deletes the record of an ended transaction, after all its intents are gone. Only its coordinator may do so at once; what
/// others ask to remove is kept for as long as a copy of a commit may come or a coordinator may ask what became of one.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RemoveTxnRecord {
    #[prost(bytes = "bytes", tag = "1")]
    pub record_key: Key,
    /// The coordinator asks, which knows the outcome.
    #[prost(bool, tag = "2")]
    pub own: bool,
}
/// Says at the waiter's record in the system domicile for whom it waits, and asks whether that closes a circle.
/// Kept in memory by the leaseholder and forgotten after `ttl_ms`. Carries ids only: keys never cross a domicile.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RegisterWait {
    /// `/system/txn/waiter`: routes the request.
    #[prost(bytes = "bytes", tag = "1")]
    pub record_key: Key,
    #[prost(bytes = "bytes", tag = "2")]
    pub waiter_id: Bytes,
    #[prost(message, required, tag = "3")]
    pub waiter_start: Timestamp,
    /// Empty: the waiter waits no more.
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub holder_ids: Vec<Bytes>,
    #[prost(uint64, tag = "5")]
    pub ttl_ms: u64,
    /// Only asks for whom `waiter_id` waits; registers nothing.
    #[prost(bool, tag = "6")]
    pub query_only: bool,
}
/// Removes the versions in `span` that no read at or above `below` can see. Reads below it are refused from then on, in the whole
/// range. Sent by the range's own cell.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Collect {
    #[prost(message, required, tag = "1")]
    pub span: Span,
    #[prost(message, required, tag = "2")]
    pub below: Timestamp,
    /// If not empty, the request removes no versions, but those of these large values to which nothing refers. Since release 0.10.
    #[prost(bytes = "bytes", repeated, tag = "1176")]
    pub large_values: Vec<Key>,
}
/// Cuts the range at `key`, which becomes the first key of the right half. No merge undoes that, also if the cut was there before.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct AdminSplit {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
}
/// Gives the lease to the replica on `target_store`.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct AdminTransferLease {
    /// A key of the range: routes the request.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(uint64, tag = "2")]
    pub target_store: u64,
}
/// Begins to change the replicas of a range: answered when the descriptor says so; the leaseholder brings the group there
/// afterwards. All voters change in one step, so there is no moment between the old ones and the new.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct AdminChangeReplicas {
    /// A key of the range: routes the request.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    /// The range's generation by which this was decided: `Unavailable` if it is another. 0: any, but then nothing may be
    /// changing.
    #[prost(uint64, tag = "4")]
    pub generation: u64,
    #[prost(message, repeated, tag = "5")]
    pub changes: Vec<ReplicaChange>,
}
/// Replaces all that a range wishes for, but for the keeping of its cut. Since release 0.9.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct AdminWish {
    /// A key of the range: routes the request.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    /// The range's generation by which this was decided: `InvalidRequest` if it is another.
    #[prost(uint64, tag = "2")]
    pub generation: u64,
    #[prost(string, tag = "3")]
    pub class: String,
    #[prost(message, optional, tag = "4")]
    pub columnar: Option<ColumnarWish>,
    #[prost(uint32, tag = "5")]
    pub voters: u32,
    #[prost(message, optional, tag = "6")]
    pub tenant: Option<TenantWish>,
}

impl AdminWish {
    /// The order that would leave a range as it is.
    pub fn of(range: &RangeDescriptor) -> AdminWish {
        let (class, voters) = range.table_wish();
        AdminWish {
            key: range.span.start.clone(),
            generation: range.generation,
            class: class.to_owned(),
            columnar: range.columnar().cloned(),
            voters,
            tenant: range.tenant().cloned(),
        }
    }
}

/// Asks for descriptor, lease and counts.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RangeInfo {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
}
/// Asks which ranges hold `key` and what follows it, from the domicile's meta span. Never waits on an intent; meta rows
/// are hints, read at the newest version.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LookupRange {
    /// A key within the domicile whose range is wanted.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    /// How many ranges in a row at most; at least 1.
    #[prost(uint32, tag = "2")]
    pub ranges_max: u32,
}

/// Adds a block of committed versions at the header's timestamp, which may lie in the past: how an index is filled that
/// nobody reads yet, without intents, records or locks. What lies at a key already wins: a new version goes below newer ones
/// and below intents, never over one of the same timestamp; the reply names such keys. Repeating it changes nothing. Alone
/// in its batch. `kv::ingest` makes and checks it.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Ingest {
    /// From the first key to behind the last.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    /// The form before 0.5, which the range also replicates in the old way.
    #[prost(bytes = "bytes", tag = "2")]
    pub versions: Bytes,
    /// No other row can claim these keys, so the range need not look at them and names none. Cells before 0.4 look all the same.
    #[prost(bool, tag = "3")]
    pub is_uncontested: bool,
    #[prost(message, optional, tag = "260")]
    pub block: Option<crate::block::Block>,
}

impl From<Request> for RequestUnion {
    fn from(r: Request) -> Self {
        RequestUnion { request: Some(r) }
    }
}

impl Request {
    /// Whether it is a scan that takes no locks.
    pub fn is_plain_scan(&self) -> bool {
        matches!(self, Request::Scan(scan) if scan.lock == 0)
    }

    /// The span that routes the request, is latched and is checked against the range.
    pub fn span(&self) -> Span {
        match self {
            Request::Get(r) => Span::point(r.key.clone()),
            Request::Presence(r) => Span::point(r.key.clone()),
            Request::Scan(r) => r.span.clone(),
            Request::Changes(r) => r.span.clone(),
            Request::LockRows(r) => r.span.clone(),
            Request::WriteBlock(r) => r.span.clone(),
            Request::Put(r) => Span::point(r.key.clone()),
            Request::Delete(r) => Span::point(r.key.clone()),
            Request::ConditionalPut(r) => Span::point(r.key.clone()),
            Request::Increment(r) => Span::point(r.key.clone()),
            Request::Draw(r) => Span::point(r.key.clone()),
            Request::Update(r) => Span::point(r.key.clone()),
            Request::Refresh(r) => r.span.clone(),
            Request::EndTxn(r) => Span::point(r.record_key.clone()),
            Request::Stage(r) => Span::point(r.key.clone()),
            Request::Conclude(r) => Span::point(r.key.clone()),
            Request::HeartbeatTxn(r) => Span::point(r.record_key.clone()),
            Request::PushTxn(r) => Span::point(r.record_key.clone()),
            Request::ResolveIntent(r) => r.span.clone(),
            Request::RemoveTxnRecord(r) => Span::point(r.record_key.clone()),
            Request::RegisterWait(r) => Span::point(r.record_key.clone()),
            Request::AdminSplit(r) => Span::point(r.key.clone()),
            Request::AdminTransferLease(r) => Span::point(r.key.clone()),
            Request::AdminChangeReplicas(r) => Span::point(r.key.clone()),
            Request::AdminWish(r) => Span::point(r.key.clone()),
            Request::Reshape(r) => Span::point(r.key.clone()),
            Request::RangeInfo(r) => Span::point(r.key.clone()),
            // Reads the meta span, which lies in the domicile's first range.
            Request::LookupRange(r) => match crate::key::domicile_of(&r.key) {
                Ok(d) => crate::key::meta_lookup_span(d, &r.key),
                Err(_) => Span::point(r.key.clone()),
            },
            Request::Ingest(r) => r.span.clone(),
            Request::Collect(r) => r.span.clone(),
            Request::Task(r) => crate::key::domicile_span(crate::DomicileId(r.domicile_id)),
        }
    }

    /// Whether any replica may serve it at a closed timestamp.
    pub fn suits_followers(&self) -> bool {
        match self {
            Request::Get(_) | Request::Scan(_) | Request::Presence(_) => !self.is_write(),
            Request::Refresh(_) => true,
            _ => false,
        }
    }

    /// Makes a range begin at `key`, and keeps that cut until the given time. `None`: for ever, which every release understands.
    pub fn cut(key: Key, kept_until: Option<Timestamp>) -> Request {
        match kept_until {
            None => Request::AdminSplit(AdminSplit { key }),
            Some(until) => Request::Reshape(Reshape::new(key, Order::Cut(until))),
        }
    }

    /// The key of a request that [`Request::cut`] makes.
    pub fn cut_key(&self) -> Option<&Key> {
        match self {
            Request::AdminSplit(AdminSplit { key })
            | Request::Reshape(Reshape { key, order: Some(Order::Cut(_)) }) => Some(key),
            _ => None,
        }
    }

    /// Whether it changes the range itself, not its keys.
    pub fn is_admin(&self) -> bool {
        matches!(
            self,
            Request::AdminSplit(_)
                | Request::AdminTransferLease(_)
                | Request::AdminChangeReplicas(_)
                | Request::AdminWish(_)
                | Request::Reshape(_)
        )
    }
    /// Whether evaluation may produce a command.
    pub fn is_write(&self) -> bool {
        match self {
            Request::Get(r) => r.lock != LockStrength::None as i32,
            Request::Scan(r) => r.lock != LockStrength::None as i32,
            Request::Presence(r) => r.kind() == PresenceKind::Lock,
            Request::Conclude(r) => r.step() != Step::Announce,
            Request::Put(_)
            | Request::Delete(_)
            | Request::WriteBlock(_)
            | Request::LockRows(_)
            | Request::ConditionalPut(_)
            | Request::Increment(_)
            | Request::Draw(_)
            | Request::Update(_)
            | Request::EndTxn(_)
            | Request::Stage(_)
            | Request::HeartbeatTxn(_)
            | Request::PushTxn(_)
            | Request::ResolveIntent(_)
            | Request::RemoveTxnRecord(_)
            | Request::Ingest(_)
            | Request::Collect(_)
            | Request::AdminWish(_)
            | Request::Reshape(_)
            | Request::AdminSplit(_)
            | Request::AdminTransferLease(_)
            | Request::AdminChangeReplicas(_) => true,
            Request::Refresh(_)
            | Request::Changes(_)
            | Request::Task(_)
            | Request::RegisterWait(_)
            | Request::RangeInfo(_)
            | Request::LookupRange(_) => false,
        }
    }
}

impl BatchRequest {
    pub fn new(header: Header, requests: impl IntoIterator<Item = Request>) -> Self {
        BatchRequest { header, requests: requests.into_iter().map(RequestUnion::from).collect() }
    }
    /// The requests; one of an unknown kind (a newer sender) is skipped here and refused by `validate`.
    pub fn iter(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter_map(|r| r.request.as_ref())
    }
    pub fn is_write(&self) -> bool {
        self.header.lock_generation != 0 || self.iter().any(Request::is_write)
    }

    /// Its request, if that is one for changes.
    pub fn changes(&self) -> Option<&Changes> {
        match &self.requests[..] {
            [RequestUnion { request: Some(Request::Changes(changes)) }] => Some(changes),
            _ => None,
        }
    }

    /// Its two requests, if they are an update and its commit.
    pub fn update(&self) -> Option<(&Update, &EndTxn)> {
        let [first, second] = &self.requests[..] else { return None };
        match (&first.request, &second.request) {
            (Some(Request::Update(update)), Some(Request::EndTxn(end))) => Some((update, end)),
            _ => None,
        }
    }

    /// Whether it only resolves the intents of a large write.
    pub fn is_clean_up(&self) -> bool {
        self.header.is_background && self.only_resolves()
    }

    pub fn only_resolves(&self) -> bool {
        self.iter().all(|request| matches!(request, Request::ResolveIntent(_)))
    }
}
