//! What routers ask each other about the catalog. A question may arrive late, twice, or out of order.

use crate::cache::CatalogUpdate;
use catalog::locks::{LockMode, Modes};
use kv::{ClockTimestamp, Timestamp};
use prost::{Enumeration, Message};

/// How a transaction uses an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
pub enum Access {
    /// A writer has this use too.
    Read = 0,
    Write = 1,
    /// Of a database: the transaction may read any object in it by the catalog that it has now.
    ReadAll = 2,
    /// It locks rows of a table that it does not write. Only LOCK TABLE asks for this use.
    LockRows = 3,
    /// It relies on the list of the tables that inherit from this one. A transaction that only inserts into a parent does not.
    Children = 4,
}

/// One use of an object.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Use {
    #[prost(uint32, tag = 1)]
    pub id: u32,
    #[prost(enumeration = "Access", tag = 2)]
    access: i32,
}

impl Use {
    pub fn read(id: u32) -> Use {
        Use { id, access: Access::Read.into() }
    }

    pub fn write(id: u32) -> Use {
        Use { id, access: Access::Write.into() }
    }

    pub fn read_all(database_id: u32) -> Use {
        Use { id: database_id, access: Access::ReadAll.into() }
    }

    pub fn read_children(id: u32) -> Use {
        Use { id, access: Access::Children.into() }
    }

    pub fn lock_rows(id: u32) -> Use {
        Use { id, access: Access::LockRows.into() }
    }

    /// The lock that PostgreSQL would take on a table for it.
    pub fn mode(&self) -> Option<LockMode> {
        match self.access() {
            Access::Read | Access::Children => Some(LockMode::AccessShare),
            Access::LockRows => Some(LockMode::RowShare),
            Access::Write => Some(LockMode::RowExclusive),
            Access::ReadAll => None,
        }
    }
}

/// An open transaction that uses an object.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct User {
    #[prost(uint64, tag = 1)]
    pub router_id: u64,
    /// Unique among the transactions of its router.
    #[prost(uint64, tag = 2)]
    pub number: u64,
    /// 0: the session has left it with a commit whose outcome is unknown.
    #[prost(int32, tag = 3)]
    pub pid: i32,
    #[prost(uint32, tag = 4)]
    pub object_id: u32,
}

/// Keeps newcomers from the uses that its question names.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Fence {
    /// Random, and not 0.
    #[prost(uint64, tag = 1)]
    pub id: u64,
    /// The switch commits below this, or never.
    #[prost(message, required, tag = 2)]
    pub deadline: Timestamp,
    /// A router that has users does not raise it.
    #[prost(bool, tag = 3)]
    pub only_if_unused: bool,
}

/// Says that a table may be locked in these modes.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Mark {
    #[prost(uint32, tag = 1)]
    pub table_id: u32,
    #[prost(uint32, tag = 2)]
    pub modes: Modes,
}

#[derive(Clone, PartialEq, Message)]
pub struct Question {
    /// Asks for the transactions that hold one of these. Sorted.
    #[prost(message, repeated, tag = 1)]
    pub uses: Vec<Use>,
    /// The router is to reach this version of the catalog, and only uses by older ones count. 0: all count.
    #[prost(uint64, tag = 2)]
    pub version: u64,
    /// Spares the router a read on its way to `version`.
    #[prost(message, optional, tag = 3)]
    pub update: Option<CatalogUpdate>,
    #[prost(message, optional, tag = 4)]
    pub fence: Option<Fence>,
    /// The id of a fence that ends when the router has `version`.
    #[prost(uint64, optional, tag = 5)]
    pub lift: Option<u64>,
    /// Only uses count for which a step of a job waits.
    #[prost(bool, tag = 6)]
    pub only_awaited: bool,
    /// The switch of a job waits for these uses, of any version.
    #[prost(bool, tag = 190)]
    pub is_for_job: bool,
    #[prost(message, optional, tag = 360)]
    pub mark: Option<Mark>,
    /// The numbers of the router's lockers that have got the lock for which they wait.
    #[prost(uint64, repeated, tag = 361)]
    pub served: Vec<u64>,
    /// Asks for `Answer::earlier_clock`.
    #[prost(uint64, optional, tag = 1500)]
    pub clock_age_ns: Option<u64>,
}

impl Question {
    /// Whether a step of a job may be waiting for the users that it finds.
    pub fn is_of_step(&self) -> bool {
        self.version != 0 || self.is_for_job
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Answer {
    /// A restarted router cannot answer for the process before it.
    #[prost(uint64, tag = 1)]
    pub incarnation: u64,
    /// Of the router's catalog, before it looked for users.
    #[prost(uint64, tag = 2)]
    pub version: u64,
    #[prost(message, repeated, tag = 3)]
    pub users: Vec<User>,
    /// Lies above the commits of all users that have ended.
    #[prost(message, required, tag = 4)]
    pub clock: ClockTimestamp,
    /// It may have prepared a transaction since the asker has read the roster.
    #[prost(bool, tag = 460)]
    pub has_prepared: bool,
    /// For a question with a fence: no writer of its objects that has ended has committed above this. Older routers do not say.
    #[prost(message, optional, tag = 5)]
    pub last_write: Option<Timestamp>,
    /// Lies above the router's clock readings that are older than `Question::clock_age_ns`. Routers before 0.11 do not say.
    #[prost(message, optional, tag = 1500)]
    pub earlier_clock: Option<Timestamp>,
    /// With `earlier_clock`: a wall time above all commits that the router has acknowledged until now.
    #[prost(uint64, tag = 1501)]
    pub acknowledged_ns: u64,
}
