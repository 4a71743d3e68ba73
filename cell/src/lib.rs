//! The server half: stores and logs, versions and locks, evaluation, Raft, replicas.

mod panics;
mod compress;
mod bloom;
mod prefixes;
pub mod seam;
mod cleared;
mod merge;
mod blocking;
pub mod transport;
pub mod store;
pub mod log;
pub mod memory;
pub mod buffer;
pub mod cache;
pub mod paged;
pub mod faults;
pub mod injected;
pub mod dead;
pub mod trail;
mod load;
pub mod large;
pub mod mvcc;
pub mod concurrency;
pub mod evaluate;
pub mod execute;
pub mod raft;
pub mod replica;
pub mod columnar;
pub mod audit;
pub mod node;
pub mod server;
pub mod placement;

#[cfg(test)]
mod conformance;
