//! The stored record of a purge. All regions read it, so it names objects and ranges, but never a key or a value.
//!
//! ```text
//! /system/88/1/ database id          -> the database's newest purge
//! /system/88/2/ database id, job id  -> its earlier purges
//! ```

use kv::{Bytes, DomicileId, Key, Span, Timestamp, encoding, key};
use std::collections::BTreeMap;

pub const TABLE_PURGES: u32 = 88;
const NEWEST: u32 = 1;
const EARLIER: u32 = 2;

/// A schedule repeats a failed purge after at most this time.
const RETRY_SECONDS: u64 = 3_600;

/// The steps of a purge, in their order. Those before `Collect` leave old versions of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum PurgeStep {
    MaterializedViews = 0,
    DroppedColumns = 1,
    Statistics = 2,
    DroppedTables = 3,
    Positions = 4,
    Notifications = 5,
    Boundaries = 6,
    Collect = 7,
    Clean = 8,
}

impl PurgeStep {
    pub fn name(self) -> &'static str {
        match self {
            PurgeStep::MaterializedViews => "materialized-views",
            PurgeStep::DroppedColumns => "dropped-columns",
            PurgeStep::Statistics => "statistics",
            PurgeStep::DroppedTables => "dropped-tables",
            PurgeStep::Positions => "positions",
            PurgeStep::Notifications => "notifications",
            PurgeStep::Boundaries => "boundaries",
            PurgeStep::Collect => "collect",
            PurgeStep::Clean => "clean",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum PurgeState {
    Running = 0,
    Complete = 1,
    /// Until the purge has finished, this state ends when its obstacles do.
    Incomplete = 2,
    Failed = 3,
    Cancelled = 4,
}

impl PurgeState {
    pub fn name(self) -> &'static str {
        match self {
            PurgeState::Running => "running",
            PurgeState::Complete => "complete",
            PurgeState::Incomplete => "incomplete",
            PurgeState::Failed => "failed",
            PurgeState::Cancelled => "cancelled",
        }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Purge {
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    /// The database's name at the start.
    #[prost(string, tag = "2")]
    pub database: String,
    #[prost(uint32, repeated, tag = "3")]
    pub domicile_ids: Vec<u32>,
    #[prost(uint64, tag = "4")]
    pub job_id: u64,
    /// The purge covers the data that was deleted or overwritten before this time.
    #[prost(message, required, tag = "5")]
    pub started: Timestamp,
    #[prost(message, optional, tag = "6")]
    pub finished: Option<Timestamp>,
    #[prost(enumeration = "PurgeState", tag = "7")]
    pub state: i32,
    #[prost(enumeration = "PurgeStep", tag = "8")]
    pub step: i32,
    /// The progress of the step, in tables, domiciles, ranges or cells.
    #[prost(uint64, tag = "9")]
    pub done: u64,
    #[prost(uint64, tag = "10")]
    pub total: u64,
    /// Empty: it waits for nothing.
    #[prost(string, tag = "11")]
    pub held_back_by: String,
    /// Values that only a person can remove. They make this purge incomplete for good.
    #[prost(string, repeated, tag = "12")]
    pub exceptions: Vec<String>,
    /// Faults that the purge waits out, such as a silent cell, or the error of a failed purge.
    #[prost(string, repeated, tag = "13")]
    pub obstacles: Vec<String>,
    /// The cells' signed statements, as JSON.
    #[prost(string, optional, tag = "14")]
    pub attestation: Option<String>,
    /// The start of the newest complete purge before this one.
    #[prost(message, optional, tag = "15")]
    pub earlier_purged_before: Option<Timestamp>,
    /// `DatabaseDescriptor::former_members` at the start.
    #[prost(string, repeated, tag = "17")]
    pub former_members: Vec<String>,
    #[prost(message, required, tag = "16")]
    pub position: PurgePosition,
}

/// The state from which another router continues a purge.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PurgePosition {
    /// The present step has finished the tables with lower ids.
    #[prost(uint32, tag = "1")]
    pub next_table_id: u32,
    /// Ranges whose first key has belonged to a live row since the start.
    #[prost(uint64, repeated, tag = "2")]
    pub checked_range_ids: Vec<u64>,
    /// The end of the steps before `Collect`.
    #[prost(message, required, tag = "3")]
    pub horizon: Timestamp,
    /// The boundaries and the stale views were checked again after garbage collection.
    #[prost(bool, tag = "4")]
    pub is_rechecked: bool,
    /// The opaque state of the cells' part.
    #[prost(bytes = "bytes", tag = "5")]
    pub cells: Bytes,
    /// The materialized views among `Purge::exceptions` by their ids, each with its entry there.
    #[prost(btree_map = "uint32, string", tag = "6")]
    pub stale_views: BTreeMap<u32, String>,
    /// A range has begun at a deleted key since the first horizon, so the purge needs a second round.
    #[prost(bool, tag = "7")]
    pub has_seen_stale_boundary: bool,
}

impl Purge {
    /// The time before which this purge has removed all deleted data; `None` unless it is complete.
    pub fn purged_before(&self) -> Option<Timestamp> {
        (self.state() == PurgeState::Complete).then_some(self.started)
    }

    /// As `purged_before`, for this purge or else the newest complete one before it.
    pub fn last_purged_before(&self) -> Option<Timestamp> {
        self.purged_before().or(self.earlier_purged_before)
    }

    /// The earliest start of the next purge under a schedule.
    pub fn next_start(&self, every_seconds: u64) -> Timestamp {
        let has_failed = self.state() == PurgeState::Failed;
        let seconds = if has_failed { every_seconds.min(RETRY_SECONDS) } else { every_seconds };
        self.started.add_ns(seconds.saturating_mul(1_000_000_000))
    }

    pub fn incomplete_because(&self) -> Vec<String> {
        [&self.exceptions[..], &self.obstacles[..]].concat()
    }

    pub fn newest_key(database_id: u32) -> Key {
        database_prefix(NEWEST, database_id).into()
    }

    pub fn earlier_key(database_id: u32, job_id: u64) -> Key {
        let mut out = database_prefix(EARLIER, database_id);
        encoding::put_u64(&mut out, job_id);
        out.into()
    }

    /// The newest purge of each database.
    pub fn newest_span() -> Span {
        key::index_span(DomicileId::SYSTEM, TABLE_PURGES, NEWEST)
    }

    pub fn earlier_span(database_id: u32) -> Span {
        Span::prefix(&database_prefix(EARLIER, database_id))
    }

    pub fn all_span() -> Span {
        key::table_span(DomicileId::SYSTEM, TABLE_PURGES)
    }
}

fn database_prefix(index: u32, database_id: u32) -> Vec<u8> {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_PURGES, index);
    encoding::put_u32(&mut out, database_id);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEEK_SECONDS: u64 = 7 * 86_400;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::ZERO.add_ns(seconds * 1_000_000_000)
    }

    fn purge(state: PurgeState) -> Purge {
        let earlier_purged_before = Some(at(10));
        Purge { started: at(100), state: state as i32, earlier_purged_before, ..Default::default() }
    }

    #[test]
    fn only_a_complete_purge_advances_the_purged_time() {
        assert_eq!(purge(PurgeState::Complete).last_purged_before(), Some(at(100)));
        for state in [PurgeState::Running, PurgeState::Incomplete, PurgeState::Failed, PurgeState::Cancelled]
        {
            assert_eq!(
                (purge(state).purged_before(), purge(state).last_purged_before()),
                (None, Some(at(10)))
            );
        }
    }

    #[test]
    fn a_schedule_repeats_a_failed_purge_early() {
        assert_eq!(purge(PurgeState::Cancelled).next_start(WEEK_SECONDS), at(100 + WEEK_SECONDS));
        assert_eq!(purge(PurgeState::Failed).next_start(WEEK_SECONDS), at(100 + RETRY_SECONDS));
        assert_eq!(purge(PurgeState::Failed).next_start(60), at(160));
    }
}
