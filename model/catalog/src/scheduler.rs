//! The scheduler's rows in the system domicile. They hold definitions, counts and times, and never a key of a user's row.
//!
//! ```text
//! /system/84/1/ table id            -> ExpiringTable, written together with the table's descriptor
//! /system/84/2/ table id, domicile  -> Passes
//! /system/84/3/                     -> the id of the scheduler's job
//! /system/84/4/ database, cron job  -> Turn
//! ```
//! Routers load table descriptors only on demand, so the first index is how they find the tables whose rows expire.

use crate::descriptor::TableDescriptor;
use crate::expiry::Expiry;
use crate::reserved::TABLE_SCHEDULER;
use kv::{DomicileId, Key, Span, Timestamp, encoding, key};

const SECOND_NS: u64 = 1_000_000_000;

#[derive(Clone, Copy)]
pub enum SchedulerIndex {
    Tables = 1,
    Passes = 2,
    Job = 3,
    Turns = 4,
}

impl SchedulerIndex {
    pub fn key(self, columns: &[u64]) -> Key {
        let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_SCHEDULER, self as u32);
        columns.iter().for_each(|column| encoding::put_u64(&mut out, *column));
        out.into()
    }

    pub fn span(self) -> Span {
        key::index_span(DomicileId::SYSTEM, TABLE_SCHEDULER, self as u32)
    }
}

/// A table whose rows expire. A deletion commits only while this row is as its pass has read it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ExpiringTable {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(string, tag = "4")]
    pub name: String,
    #[prost(uint32, tag = "5")]
    pub owner: u32,
    #[prost(message, required, tag = "6")]
    pub expiry: Expiry,
    /// The domiciles of its primary index.
    #[prost(uint32, repeated, tag = "7")]
    pub domicile_ids: Vec<u32>,
}

impl ExpiringTable {
    pub fn of(id: u32, table: &TableDescriptor) -> Option<ExpiringTable> {
        let expiry = table.expiry().filter(|_| !table.dropped)?.clone();
        Some(ExpiringTable {
            id,
            database_id: table.database_id,
            schema_id: table.schema_id,
            name: table.name.clone(),
            owner: table.owner,
            expiry,
            domicile_ids: table.primary.domiciles().into_iter().map(|domicile| domicile.0).collect(),
        })
    }

    pub fn key(&self) -> Key {
        SchedulerIndex::Tables.key(&[self.id.into()])
    }
}

/// The status of the passes over the rows that one table has in one domicile.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Passes {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    /// The schedule from which `due` was computed.
    #[prost(string, tag = "3")]
    pub schedule: String,
    /// When the next pass is due. Only a successful pass advances it.
    #[prost(message, required, tag = "4")]
    pub due: Timestamp,
    /// When the last successful pass ended; zero: none has.
    #[prost(message, required, tag = "5")]
    pub succeeded: Timestamp,
    /// The sum over all passes that have reported.
    #[prost(uint64, tag = "6")]
    pub rows_deleted: u64,
    #[prost(message, required, tag = "7")]
    pub left: LeftRows,
    /// Why the last pass failed or left a row, without values of rows; empty: it did neither.
    #[prost(string, tag = "8")]
    pub error: String,
    #[prost(bool, tag = "9")]
    pub has_failed: bool,
}

/// The expired rows that a pass could not delete.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct LeftRows {
    #[prost(uint64, tag = "1")]
    pub count: u64,
    /// The earliest expiration in minutes since 1970. It is coarse because every region stores it.
    #[prost(uint64, optional, tag = "2")]
    pub oldest_minute: Option<u64>,
}

impl Passes {
    pub fn key(&self) -> Key {
        SchedulerIndex::Passes.key(&[self.table_id.into(), self.domicile_id.into()])
    }

    /// The age of the oldest row that the last pass has left, or 0.
    pub fn oldest_row_seconds(&self, now: Timestamp) -> u64 {
        let now_s = now.wall_ns / SECOND_NS;
        self.left.oldest_minute.map_or(0, |minute| now_s.saturating_sub(minute.saturating_mul(60)))
    }

    /// How long a pass has been due, or 0.
    pub fn overdue_seconds(&self, now: Timestamp) -> u64 {
        now.wall_ns.saturating_sub(self.due.wall_ns) / SECOND_NS
    }
}

/// The last turn that a job of `pg_cron` has had.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Turn {
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    #[prost(uint64, tag = "2")]
    pub job_id: u64,
    #[prost(string, tag = "3")]
    pub schedule: String,
    /// Before the first turn of this schedule, the time when the job was first seen.
    #[prost(message, required, tag = "4")]
    pub last: Timestamp,
}

impl Turn {
    pub fn key(&self) -> Key {
        SchedulerIndex::Turns.key(&[self.database_id.into(), self.job_id])
    }
}
