//! The kinds of waits, how long each may last, and what a wait is about.

use kv::{DomicileId, RangeId, StoreId, TxnId};
use std::fmt;

/// What is waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The disk writes and syncs the Raft log.
    LogSync,
    /// The store takes a batch; this includes its back-pressure.
    StoreWrite,
    /// The disk makes the store's state durable.
    StoreSync,
    /// A task of this process takes a step that needs no other process.
    Task,
    /// A command is replicated and applied.
    Proposal,
    /// A replica gets the lease of its range.
    Lease,
    /// A range answers a request that has failed at least once.
    Range,
    /// Earlier requests for the same keys end.
    Latch,
    /// Another transaction releases a lock.
    Lock,
    /// The router gets a catalog that it may use.
    Catalog,
    /// Transactions that use an older catalog end, so that a schema change can go on.
    OldCatalog,
    /// The admission controller lets a statement or a batch start.
    Admission,
}

/// Who has to move for a wait to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blame {
    /// This process or its disk.
    Process,
    /// Other processes. A restart of this one would not help.
    Cluster,
    /// A client, which may keep its transaction open as long as it likes.
    Client,
}

impl Kind {
    /// In the order of declaration.
    pub const ALL: [Kind; 12] = [
        Kind::LogSync,
        Kind::StoreWrite,
        Kind::StoreSync,
        Kind::Task,
        Kind::Proposal,
        Kind::Lease,
        Kind::Range,
        Kind::Latch,
        Kind::Lock,
        Kind::Catalog,
        Kind::OldCatalog,
        Kind::Admission,
    ];

    /// Its name in logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Kind::LogSync => "log_sync",
            Kind::StoreWrite => "store_write",
            Kind::StoreSync => "store_sync",
            Kind::Task => "task",
            Kind::Proposal => "proposal",
            Kind::Lease => "lease",
            Kind::Range => "range",
            Kind::Latch => "latch",
            Kind::Lock => "lock",
            Kind::Catalog => "catalog",
            Kind::OldCatalog => "old_catalog",
            Kind::Admission => "admission",
        }
    }

    pub fn blame(self) -> Blame {
        match self {
            Kind::LogSync | Kind::StoreWrite | Kind::StoreSync | Kind::Task => Blame::Process,
            Kind::Proposal | Kind::Lease | Kind::Range | Kind::Latch | Kind::Catalog | Kind::Admission => {
                Blame::Cluster
            }
            Kind::Lock | Kind::OldCatalog => Blame::Client,
        }
    }

    /// Seconds after which a wait is a stall.
    pub fn patience_s(self) -> u32 {
        match self.blame() {
            Blame::Process | Blame::Cluster => 5,
            Blame::Client => 10,
        }
    }
}

/// What a wait is about. It has room for ids only, so no key or value can reach a log through it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A task or a step, by a name from the source code.
    Named(&'static str),
    Range(RangeId),
    Store(StoreId),
    /// Its ranges are hidden from this region.
    Domicile(DomicileId),
    /// A lock in `range`. It has no holder while it passes from one waiter to the next.
    Lock {
        range: RangeId,
        waiter: Option<TxnId>,
        holder: Option<TxnId>,
    },
    /// A version of the catalog.
    Version(u64),
}

impl From<&'static str> for Subject {
    fn from(name: &'static str) -> Subject {
        Subject::Named(name)
    }
}

impl From<RangeId> for Subject {
    fn from(range: RangeId) -> Subject {
        Subject::Range(range)
    }
}

impl From<StoreId> for Subject {
    fn from(store: StoreId) -> Subject {
        Subject::Store(store)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Named(name) => f.write_str(name),
            Subject::Range(range) => write!(f, "range {range}"),
            Subject::Store(store) => write!(f, "store {store}"),
            Subject::Domicile(domicile) => write!(f, "domicile {domicile}"),
            Subject::Version(version) => write!(f, "catalog version {version}"),
            Subject::Lock { range, waiter, holder } => {
                write!(f, "range {range}")?;
                waiter.iter().try_for_each(|id| write!(f, ", wanted by transaction {id}"))?;
                holder.iter().try_for_each(|id| write!(f, ", held by transaction {id}"))
            }
        }
    }
}
