//! The order for a step's work on one domicile, and its answer. Both cross regions, so they hold no key.

use catalog::purge::PurgeStep;
use kv::Timestamp;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub struct Task {
    #[prost(enumeration = "PurgeStep", tag = "1")]
    pub step: i32,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub domicile_id: u32,
    /// The start of the purge.
    #[prost(message, required, tag = "4")]
    pub started: Timestamp,
    /// The table of the step `DroppedColumns`.
    #[prost(uint32, tag = "5")]
    pub table_id: u32,
    /// See `PurgePosition::checked_range_ids`.
    #[prost(uint64, repeated, tag = "6")]
    pub checked_range_ids: Vec<u64>,
    /// The step `Boundaries` only reports what it would wait for.
    #[prost(bool, tag = "7")]
    pub is_dry_run: bool,
    /// The step `Boundaries` moves only the boundaries at which these ranges begin. Empty: it moves all.
    #[prost(uint64, repeated, tag = "8")]
    pub moving_range_ids: Vec<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Answer {
    /// The task is repeated until this is empty.
    #[prost(string, repeated, tag = "1")]
    pub waiting_for: Vec<String>,
    /// The cells that must be up for those waits to end.
    #[prost(uint64, repeated, tag = "2")]
    pub needed_store_ids: Vec<u64>,
    /// See `Purge::exceptions`.
    #[prost(string, repeated, tag = "3")]
    pub exceptions: Vec<String>,
    /// Additions to `Task::checked_range_ids`.
    #[prost(uint64, repeated, tag = "4")]
    pub checked_range_ids: Vec<u64>,
    /// The ranges whose boundaries are still being moved.
    #[prost(uint64, repeated, tag = "5")]
    pub moving_range_ids: Vec<u64>,
}
