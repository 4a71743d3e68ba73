//! What a router and a cell tell each other of a pass. No other remote task uses these tags, so the answer of a cell that does not know
//! them reads as an empty report.

use crate::jobs::pages::Reached;
use kv::{Bytes, Key, Timestamp};
use prost::Message;
use std::time::Duration;

/// Each side gives the other up after this silence. A cell then stops before another router may claim the job.
pub const SILENCE_MAX: Duration = Duration::from_secs(3);

#[derive(Clone, PartialEq, Message)]
pub struct Order {
    /// Random. `None`: the task is of another kind.
    #[prost(fixed64, optional, tag = "190")]
    pub pass_id: Option<u64>,
    // Release 0.8 uses tag 191.
    /// `None`: a look at the pass that runs.
    #[prost(message, optional, tag = "192")]
    pub run: Option<Run>,
}

/// The fields of `Pages`.
#[derive(Clone, PartialEq, Message)]
pub struct Run {
    #[prost(message, optional, tag = "1")]
    pub client: Option<kv::Txn>,
    #[prost(message, required, tag = "2")]
    pub at: Timestamp,
    #[prost(uint64, tag = "3")]
    pub page_rows: u64,
    #[prost(bytes = "bytes", tag = "4")]
    pub work: Bytes,
    #[prost(message, required, tag = "5")]
    pub reached: Reached,
    #[prost(bytes = "bytes", tag = "6")]
    pub end: Key,
    #[prost(bool, tag = "870")]
    pub is_awaited: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct Report {
    /// `None`: the cell runs no such pass.
    #[prost(message, optional, tag = "190")]
    pub reached: Option<Reached>,
    /// With those whose entries are not written yet.
    #[prost(uint64, tag = "191")]
    pub rows: u64,
    #[prost(bool, tag = "192")]
    pub is_done: bool,
    /// `Count::waiting_for`. Cells before release 0.10 do not wait.
    #[prost(string, tag = "1060")]
    pub waiting_for: String,
}
