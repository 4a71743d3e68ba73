//! A session as routers describe it to each other.

use super::locks::{ShownLock, ShownWait};
use bytes::Bytes;
use prost::Message;

/// A session as others see it. Times are microseconds since 2000-01-01.
#[derive(Clone, PartialEq, Message)]
pub struct Backend {
    #[prost(uint64, tag = 1)]
    pub router_id: u64,
    #[prost(int32, tag = 2)]
    pub pid: i32,
    /// The role that logged in.
    #[prost(uint32, tag = 3)]
    pub user_id: u32,
    #[prost(string, tag = 4)]
    pub user: String,
    #[prost(uint32, tag = 5)]
    pub database_id: u32,
    #[prost(string, tag = 6)]
    pub database: String,
    #[prost(string, tag = 7)]
    pub application_name: String,
    /// Address and port; empty if they are not known.
    #[prost(string, tag = 8)]
    pub client: String,
    #[prost(int64, tag = 9)]
    pub backend_start: i64,
    #[prost(int64, optional, tag = 10)]
    pub transaction_start: Option<i64>,
    #[prost(int64, tag = 11)]
    pub query_start: i64,
    #[prost(int64, tag = 12)]
    pub state_change: i64,
    #[prost(string, tag = 13)]
    pub state: String,
    #[prost(string, tag = 14)]
    pub query: String,
    /// Its database keeps rows in their regions, and `query` may quote them.
    #[prost(bool, tag = 15)]
    pub is_confined: bool,
    /// Empty without an open transaction.
    #[prost(bytes = "bytes", tag = 16)]
    pub txn_id: Bytes,
    #[prost(uint32, repeated, tag = 17)]
    pub written_tables: Vec<u32>,
    #[prost(uint32, repeated, tag = 18)]
    pub locked_tables: Vec<u32>,
    /// The sessions for whose transactions its schema change waits.
    #[prost(int32, repeated, tag = 110)]
    pub awaited_pids: Vec<i32>,
    /// Its statement waits behind the fence of a schema change. Routers before 0.10 do not report this.
    #[prost(bool, tag = 111)]
    pub is_fenced: bool,
    /// Its advisory locks and those of LOCK TABLE.
    #[prost(message, repeated, tag = 360)]
    pub locks: Vec<ShownLock>,
    #[prost(message, optional, tag = 361)]
    pub lock_wait: Option<ShownWait>,
    /// The class in which its statement waits for admission.
    #[prost(string, optional, tag = 870)]
    pub queued_as: Option<String>,
    /// Absent for an ordinary client.
    #[prost(string, optional, tag = 1786)]
    pub backend_type: Option<String>,
    /// Absent for the session of a job. Routers before 0.10 do not report it.
    #[prost(string, optional, tag = 1900)]
    pub auth_method: Option<String>,
    /// From the token or certificate of the login.
    #[prost(string, optional, tag = 1901)]
    pub identity: Option<String>,
    /// The line of `meridian.hba` that has admitted it.
    #[prost(uint32, optional, tag = 1902)]
    pub rule_line: Option<u32>,
    /// The console has opened it for a browser. Routers before 0.11 do not report this.
    #[prost(bool, tag = 1910)]
    pub is_of_console: bool,
}
