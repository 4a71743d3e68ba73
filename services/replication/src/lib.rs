//! Logical replication: subscriptions bring changes in from PostgreSQL, slots stream them out, and `migrate` moves a database with both.

pub use pg_client as client;

pub mod changes;
pub mod migrate;
pub mod pgoutput;
pub mod plugin;
pub mod sender;
pub mod slots;
pub mod subscription;
