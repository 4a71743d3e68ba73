//! The server side of the replication protocol: the commands of a connection with `replication=database`.
//!
//! Source: PostgreSQL's manual, "Streaming Replication Protocol".

mod command;
mod snapshot;
mod link;
mod service;

pub use service::Sender;
