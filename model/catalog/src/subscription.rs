//! Subscriptions, as the descriptor of their database lists them, and their status as views show it.
//!
//! Every region and every backup has the descriptor. So the password is not part of it, and neither is the progress, which changes with
//! each commit. The replication service stores both in the database's primary domicile.

use prost::Message;

#[derive(Clone, PartialEq, Eq, Message)]
pub struct Subscription {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub owner: u32,
    /// The source's connection string, without its password.
    #[prost(string, tag = "4")]
    pub connection: String,
    #[prost(string, repeated, tag = "5")]
    pub publications: Vec<String>,
    #[prost(string, optional, tag = "6")]
    pub slot_name: Option<String>,
    /// The only job that may apply changes; 0: the subscription is disabled.
    #[prost(uint64, tag = "7")]
    pub job_id: u64,
    /// The region whose routers apply the changes; empty: the database's primary region.
    #[prost(string, tag = "8")]
    pub region: String,
    #[prost(string, optional, tag = "9")]
    pub comment: Option<String>,
    /// Whether the source synchronizes the slot to its standbys; `None`: the slot stays as it is.
    #[prost(bool, optional, tag = "10")]
    pub failover: Option<bool>,
}

impl Subscription {
    pub fn is_enabled(&self) -> bool {
        self.job_id != 0
    }

    /// Makes a restored subscription harmless: it can neither consume nor drop the slot of its original.
    pub fn detach(&mut self) {
        (self.job_id, self.slot_name) = (0, None);
    }
}

/// The status of a subscription. Times are microseconds since 2000-01-01.
#[derive(Clone, Debug, Default)]
pub struct SubscriptionStatus {
    pub state: &'static str,
    pub error: Option<String>,
    pub region: Option<String>,
    /// The process id of the session that applies changes, while one does.
    pub pid: Option<i32>,
    pub applied_lsn: Option<u64>,
    pub applied_micros: Option<i64>,
    pub source_lsn: Option<u64>,
    /// All commits of the source up to this time of its clock are applied.
    pub source_micros: Option<i64>,
    pub lag_seconds: Option<f64>,
    pub skip_lsn: Option<u64>,
    pub apply_errors: u64,
    pub copy_errors: u64,
    pub tables: Vec<TableStatus>,
}

#[derive(Clone, Debug)]
pub struct TableStatus {
    pub table_id: u32,
    /// As `pg_subscription_rel.srsubstate`: `i` before the copy, `d` during it, and `r` after it.
    pub state: u8,
    pub copied_lsn: Option<u64>,
    pub rows_copied: u64,
    pub rows_estimated: u64,
}

impl TableStatus {
    pub fn is_copied(&self) -> bool {
        self.state == b'r'
    }
}
