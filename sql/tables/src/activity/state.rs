//! What views and schema changes may ask of a running session. The router implements it.

use super::listing::{CursorRow, PreparedRow, StatementRow};
use super::statistics::DatabaseCounters;
use crate::error::SqlResult;
use crate::sequence::Sequences;
use crate::statistics::Analyses;
use datum::context::SessionInfo;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;

/// The TLS of a connection.
#[derive(Clone, Debug)]
pub struct Encryption {
    pub version: &'static str,
    pub cipher: String,
    /// The length of the cipher's key.
    pub bits: i32,
}

/// A connection to this router.
pub struct Connection {
    pub pid: i32,
    /// The role that logged in.
    pub user_id: Option<u32>,
    pub database_id: u32,
    pub age_micros: i64,
    pub encryption: Option<Encryption>,
    /// The client's, if the login has verified one.
    pub certificate: Option<proto::clients::ClientNames>,
}

/// The router of a session.
pub trait RouterState: Send + Sync {
    fn connections(&self) -> Vec<Connection>;
    fn counters(&self, database_id: u32) -> Arc<DatabaseCounters>;
    /// Microseconds since 2000-01-01.
    fn started_micros(&self) -> i64;
    /// To another region, if it has been measured.
    fn round_trip_ms(&self, region: &str) -> Option<u32>;
}

/// How much of a table's statistics a statement shows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ShownStatistics {
    Counts,
    Values,
}

/// A running session.
pub trait SessionState: SessionInfo {
    fn sequences(&self) -> &Mutex<Sequences>;
    /// The statistics of tables that it has read for the functions of its statement.
    fn shown_statistics(&self) -> Arc<Analyses>;
    /// Reads the statistics of tables, as its transaction sees them.
    fn read_statistics<'a>(
        &'a self,
        database_id: u32,
        ids: &'a [u32],
        shown: ShownStatistics,
    ) -> BoxFuture<'a, SqlResult<Analyses>>;
    /// The prepared transactions that it has read for its statement.
    fn shown_prepared(&self) -> Vec<PreparedRow>;
    fn cursors(&self) -> Vec<CursorRow>;
    fn statements(&self) -> Vec<StatementRow>;
    /// `None` once the router has stopped.
    fn router(&self) -> Option<Arc<dyn RouterState>>;
}
