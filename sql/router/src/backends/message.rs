//! What routers say to each other. A router gives an empty answer to a question that it does not know.

use bytes::Bytes;
use prost::{Enumeration, Message, Oneof};
use std::collections::BTreeMap;
use tables::activity::past::{Report, StatementKey};
use tables::activity::tenants::TenantLoad;
use tables::activity::{Backend, RouterReport};

/// What one session may do to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
pub enum Signal {
    Cancel = 0,
    Terminate = 1,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Question {
    /// By the asker's clock. A cancellation that arrives later could hit the session's next statement.
    #[prost(uint64, tag = 1)]
    pub expires_ns: u64,
    /// Of the session that is to be cancelled or signalled.
    #[prost(int32, tag = 2)]
    pub pid: i32,
    #[prost(oneof = "Wish", tags = "3, 4, 5, 110, 111, 120, 180, 610, 900, 1150")]
    pub wish: Option<Wish>,
    /// The statements that the router has run. It stands beside the wish, so that a router that keeps none still answers that.
    #[prost(bool, tag = 121)]
    pub wants_past: bool,
    /// They come with the sessions.
    #[prost(message, optional, tag = 600)]
    pub wants_figures: Option<kv::figures::Topics>,
    /// So do the tenants that it has worked for.
    #[prost(bool, tag = 860)]
    pub wants_tenants: bool,
}

#[derive(Clone, PartialEq, Oneof)]
pub(super) enum Wish {
    /// All sessions, for a router in this region.
    #[prost(string, tag = 3)]
    Backends(String),
    /// A client's cancel request, with its secret.
    #[prost(bytes = "vec", tag = 4)]
    Cancel(Vec<u8>),
    /// The asker has checked the right to send it.
    #[prost(enumeration = "Signal", tag = 5)]
    Signal(i32),
    /// For `schema::Lease`.
    #[prost(bytes = "bytes", tag = 110)]
    Catalog(Bytes),
    /// The statement that began at this time is the victim of a deadlock.
    #[prost(int64, tag = 111)]
    Abort(i64),
    /// The asker has checked the right to it.
    #[prost(message, tag = 120)]
    Reset(Patterns),
    #[prost(message, tag = 180)]
    Analysed(Analysed),
    /// What the router has counted of the traffic between regions.
    #[prost(message, tag = 610)]
    Traffic(()),
    #[prost(message, tag = 900)]
    Notified(Notified),
    #[prost(message, tag = 1150)]
    Erased(Erased),
}

/// A marked erasure has committed.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Erased {
    #[prost(uint32, tag = 1)]
    pub database_id: u32,
    /// The commit is no later.
    #[prost(message, required, tag = 2)]
    pub at: kv::Timestamp,
}

/// Notifications have committed. It names no channel and no payload, so it may cross any border.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Notified {
    /// By the id of the database, the newest commit.
    #[prost(btree_map = "uint32, message", tag = 1)]
    pub commits: BTreeMap<u32, kv::Timestamp>,
    /// The sender's clock, which has reached them.
    #[prost(message, required, tag = 2)]
    pub now: kv::ClockTimestamp,
}

/// Tables have new statistics, or none any more.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Analysed {
    #[prost(uint32, repeated, tag = 1)]
    pub table_ids: Vec<u32>,
    /// The changes up to this time have been seen.
    #[prost(message, required, tag = 2)]
    pub at: kv::Timestamp,
}

/// The arguments of calls of `pg_stat_statements_reset`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Patterns {
    #[prost(message, repeated, tag = 1)]
    pub patterns: Vec<StatementKey>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Answer {
    #[prost(message, repeated, tag = 1)]
    pub backends: Vec<Backend>,
    /// The session has got the cancel request or the signal.
    #[prost(bool, tag = 2)]
    pub is_delivered: bool,
    #[prost(bytes = "bytes", optional, tag = 110)]
    pub catalog: Option<Bytes>,
    #[prost(message, optional, tag = 120)]
    pub past: Option<Report>,
    /// For `residency::OtherRouters`.
    #[prost(bytes = "bytes", tag = 610)]
    pub traffic: Bytes,
    /// Comes with the sessions. Routers before 0.9 send none.
    #[prost(message, optional, tag = 700)]
    pub router: Option<RouterReport>,
    #[prost(message, repeated, tag = 860)]
    pub tenants: Vec<TenantLoad>,
}
