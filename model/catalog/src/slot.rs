//! Replication slots, as stored. All regions have these rows, so they hold positions and names, and no value of a row.
//!
//! ```text
//! /system/75/1/ name -> Slot
//! ```
//! Slots are no part of the catalog or of backups, so a restored database has none.

use kv::{DomicileId, Key, Span, Timestamp, encoding, key};
use prost::Message;

pub const TABLE_SLOTS: u32 = 75;

/// A consumer's position in the changes of one database.
#[derive(Clone, PartialEq, Message)]
pub struct Slot {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub plugin: String,
    #[prost(uint32, tag = "3")]
    pub database_id: u32,
    /// The region that has last served the slot. Only routers there, and in its super region, may serve it.
    #[prost(string, tag = "4")]
    pub region: String,
    /// Distinguishes the slot from an earlier one with the same name.
    #[prost(message, required, tag = "5")]
    pub created: Timestamp,
    /// The slot is lost when `needed_from` is older than this.
    #[prost(uint64, tag = "6")]
    pub retention_ns: u64,
    /// The position up to which the consumer has confirmed the changes.
    #[prost(uint64, tag = "7")]
    pub confirmed: u64,
    /// `quiet_publications` have no changes between `confirmed` and this position.
    #[prost(uint64, tag = "8")]
    pub quiet_until: u64,
    #[prost(string, repeated, tag = "9")]
    pub quiet_publications: Vec<String>,
    /// The time of the later one of these two positions.
    #[prost(message, required, tag = "10")]
    pub needed_from: Timestamp,
    /// The publications that were last read through the slot.
    #[prost(string, repeated, tag = "11")]
    pub publications: Vec<String>,
    /// Why the slot is lost, if that was recorded. Ask `loss` instead.
    #[prost(string, optional, tag = "12")]
    pub recorded_loss: Option<String>,
    /// Set for a temporary slot.
    #[prost(message, optional, tag = "13")]
    pub owner: Option<Owner>,
    /// The router that serves the slot, or 0.
    #[prost(uint64, tag = "14")]
    pub claimed_by: u64,
    #[prost(message, required, tag = "15")]
    pub claim_expiration: Timestamp,
    /// The session for which that router has claimed it.
    #[prost(int32, tag = "16")]
    pub pid: i32,
    /// Set while that session streams.
    #[prost(message, optional, tag = "17")]
    pub stream: Option<StreamStatus>,
    /// If not empty, the snapshot that was exported with the slot showed only the rows of this region or super region.
    #[prost(string, tag = "18")]
    pub snapshot_region: String,
}

/// The session of a temporary slot.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Owner {
    #[prost(uint64, tag = "1")]
    pub router_id: u64,
    #[prost(int32, tag = "2")]
    pub pid: i32,
    /// The router extends this while the session lasts.
    #[prost(message, required, tag = "3")]
    pub expiration: Timestamp,
}

/// The progress of a replication connection, for `pg_stat_replication`.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct StreamStatus {
    #[prost(uint64, tag = "1")]
    pub sent: u64,
    #[prost(bool, tag = "2")]
    pub has_caught_up: bool,
    #[prost(message, optional, tag = "3")]
    pub written: Option<Reached>,
    #[prost(message, optional, tag = "4")]
    pub flushed: Option<Reached>,
    #[prost(message, optional, tag = "5")]
    pub applied: Option<Reached>,
    #[prost(message, optional, tag = "6")]
    pub replied_at: Option<Timestamp>,
}

/// A position that a consumer has reported.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Reached {
    #[prost(uint64, tag = "1")]
    pub position: u64,
    #[prost(uint64, tag = "2")]
    pub lag_ns: u64,
}

impl Slot {
    pub fn key_of(name: &str) -> Key {
        let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_SLOTS, 1);
        encoding::put_bytes(&mut out, name.as_bytes());
        out.into()
    }

    /// The keys of all slots.
    pub fn span() -> Span {
        key::index_span(DomicileId::SYSTEM, TABLE_SLOTS, 1)
    }

    /// The age of the oldest change that the consumer may still need.
    pub fn lag_ns(&self, now: Timestamp) -> u64 {
        now.wall_ns.saturating_sub(self.needed_from.wall_ns)
    }

    /// Why the slot can no longer deliver every change, if that is so.
    pub fn loss(&self, now: Timestamp) -> Option<&str> {
        let has_expired = self.lag_ns(now) > self.retention_ns;
        self.recorded_loss.as_deref().or(has_expired.then_some("it fell further behind than its retention"))
    }

    /// The session that uses or owns the slot.
    pub fn active_pid(&self, now: Timestamp) -> Option<i32> {
        let is_claimed = self.claimed_by != 0 && now <= self.claim_expiration;
        self.owner.map(|owner| owner.pid).or(is_claimed.then_some(self.pid))
    }

    /// Whether the slot is temporary, and the router of its session has died.
    pub fn is_abandoned(&self, now: Timestamp) -> bool {
        self.owner.is_some_and(|owner| now > owner.expiration)
    }
}
