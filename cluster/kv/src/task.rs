//! Messages about remote tasks: parts of a transaction that a cell of another region runs (`txn::task`).
//!
//! The spans in these messages are whole indexes, so they tell nothing of the rows that a task has met. Only the reply to
//! [`TaskOrder::Read`] has exact ones, which its sender would know if it had read by itself.

use crate::{Bytes, Span, Timestamp, error::ErrorReply};

/// Goes to a cell at the home of a domicile, not to a range. It is alone in its batch, whose header names the transaction.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Task {
    #[prost(uint32, tag = "1")]
    pub domicile_id: u32,
    #[prost(oneof = "TaskOrder", tags = "2,3,4,5,300")]
    pub order: Option<TaskOrder>,
}

/// What the cell is to do.
#[derive(Clone, PartialEq, Eq, Hash, prost::Oneof)]
pub enum TaskOrder {
    #[prost(message, tag = "2")]
    Run(RunTask),
    #[prost(message, tag = "3")]
    Refresh(RefreshTasks),
    /// Stops the task with this id, if it still runs.
    #[prost(fixed64, tag = "4")]
    Cancel(u64),
    /// Runs a task that only reads: any cell of the region may run it again. An older cell refuses it as an order of an unknown kind.
    #[prost(message, tag = "5")]
    Read(RunTask),
    /// Asks the one cell that has run a `Read` for findings that it has kept.
    #[prost(message, tag = "300")]
    Fetch(RunTask),
}

/// A task. One that may write is never sent twice: two runs would give one sequence number to different writes.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RunTask {
    /// Random.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// Only the cell's task runner knows what it means.
    #[prost(bytes = "bytes", tag = "2")]
    pub work: Bytes,
    /// The task numbers its writes from the transaction's sequence, exclusive, up to this.
    #[prost(uint32, tag = "3")]
    pub sequence_max: u32,
    /// The domiciles in which the transaction may have intents.
    #[prost(uint32, repeated, tag = "4")]
    pub written_domicile_ids: Vec<u32>,
    /// Its reads see the writes of the transaction up to this one.
    #[prost(uint32, tag = "5")]
    pub read_sequence: u32,
    /// The store that is asked first for a `Read`, and alone for a `Run` or a `Fetch`; 0: any.
    #[prost(uint64, tag = "300")]
    pub store_id: u64,
    /// The tables that the transaction has altered, whose change logs must therefore include their descriptors.
    #[prost(uint32, repeated, tag = "600")]
    pub altered_table_ids: Vec<u32>,
}

/// Proves that what some tasks have read is the same at the transaction's read timestamp.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RefreshTasks {
    #[prost(message, repeated, tag = "1")]
    pub reads: Vec<TaskReads>,
}

/// What the coordinator knows of the reads of a task.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct TaskReads {
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    #[prost(message, required, tag = "2")]
    pub read_ts: Timestamp,
    /// A cell that does not remember the exact spans refreshes these.
    #[prost(message, repeated, tag = "3")]
    pub indexes: Vec<Span>,
}

/// What came of [`RunTask`]. The transaction of the batch's reply has the task's write timestamp.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct TaskReply {
    #[prost(bytes = "bytes", tag = "1")]
    pub answer: Bytes,
    #[prost(message, required, tag = "2")]
    pub reads: TaskReads,
    /// The indexes in which the task may have left locks or intents.
    #[prost(message, repeated, tag = "3")]
    pub locked: Vec<Span>,
    /// The domiciles in which some of them are intents.
    #[prost(uint32, repeated, tag = "4")]
    pub written_domicile_ids: Vec<u32>,
    /// The last sequence number that the task has used.
    #[prost(uint32, tag = "5")]
    pub sequence: u32,
    /// All writes of the task lie at their ranges; a task that only reads has found its answer.
    #[prost(bool, tag = "6")]
    pub is_complete: bool,
    /// The task has learnt that the transaction is aborted.
    #[prost(message, optional, boxed, tag = "7")]
    pub aborted: Option<Box<ErrorReply>>,
    /// The rows in the answer of a task that only reads.
    #[prost(uint64, tag = "8")]
    pub rows: u64,
    /// The store that has run a task that only reads. Its sender fills it in.
    #[prost(uint64, tag = "300")]
    pub store_id: u64,
}
