//! Counts commits by protocol, flushes by cause and the transactions in memory, for the metrics.
//!
//! A transaction is cheapest if its writes stay buffered until a one-phase commit. These totals show how often that fails, and why.

use kv::reply::TxnReply;
use std::sync::atomic::{AtomicU64, Ordering};

/// The protocol by which a transaction has committed its writes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CommitProtocol {
    OnePhase,
    Parallel,
    /// Intents and a transaction record in one domicile.
    TwoPhase,
    /// Intents and delegated records in several domiciles.
    Delegated,
    /// One phase, with a row that the leaseholder has computed.
    InCell,
}

impl CommitProtocol {
    /// Tells the protocol from the reply to the deciding `EndTxn`. A parallel commit sends none.
    pub fn of_record(record: &TxnReply) -> CommitProtocol {
        if record.one_phase {
            CommitProtocol::OnePhase
        } else if record.domiciles.is_empty() {
            CommitProtocol::TwoPhase
        } else {
            CommitProtocol::Delegated
        }
    }
}

/// The reason why buffered writes are sent as intents.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FlushCause {
    /// The writes exceed a bound of the buffer.
    Size,
    /// A scan must find the writes at their ranges.
    Scan,
    /// A remote task, a fragment or a job must see the writes.
    Task,
    /// The caller has asked for the flush, usually to check a constraint.
    Statement,
    /// The commit, or PREPARE TRANSACTION, cannot carry the writes.
    Commit,
}

const PROTOCOL_LABELS: [(CommitProtocol, &str); 5] = [
    (CommitProtocol::OnePhase, "one_phase"),
    (CommitProtocol::Parallel, "parallel"),
    (CommitProtocol::TwoPhase, "two_phase"),
    (CommitProtocol::Delegated, "delegated"),
    (CommitProtocol::InCell, "in_cell"),
];

const CAUSE_LABELS: [(FlushCause, &str); 5] = [
    (FlushCause::Size, "size"),
    (FlushCause::Scan, "scan"),
    (FlushCause::Task, "task"),
    (FlushCause::Statement, "statement"),
    (FlushCause::Commit, "commit"),
];

/// Totals over all transactions of a `Db`.
#[derive(Debug, Default)]
pub struct TxnCounts {
    commits: [AtomicU64; PROTOCOL_LABELS.len()],
    flushes: [AtomicU64; CAUSE_LABELS.len()],
    pub(crate) coordinators: AtomicU64,
}

impl TxnCounts {
    pub(crate) fn count_commit(&self, protocol: CommitProtocol) {
        self.commits[protocol as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_flush(&self, cause: FlushCause) {
        self.flushes[cause as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the transactions that have not been freed yet, whether they are open or have ended. Leaves do not count, because
    /// a cell keeps those of finished tasks in a bounded cache.
    pub fn in_memory(&self) -> u64 {
        self.coordinators.load(Ordering::Relaxed)
    }

    /// Returns the commits with writes, by the label of their protocol. Prepared transactions have no coordinator, and are left out.
    pub fn commits(&self) -> Vec<(&'static str, u64)> {
        let total = |protocol: CommitProtocol| self.commits[protocol as usize].load(Ordering::Relaxed);
        PROTOCOL_LABELS.map(|(protocol, label)| (label, total(protocol))).to_vec()
    }

    /// Returns the flushes that had writes to send, by the label of their cause.
    pub fn flushes(&self) -> Vec<(&'static str, u64)> {
        let total = |cause: FlushCause| self.flushes[cause as usize].load(Ordering::Relaxed);
        CAUSE_LABELS.map(|(cause, label)| (label, total(cause))).to_vec()
    }
}
