//! What advisory locks and LOCK TABLE lock, in which modes, and which of these conflict.

use prost::{Enumeration, Message};

/// The parameter by which ALTER DATABASE chooses where advisory locks are stored.
pub const ADVISORY_LOCKS_SETTING: &str = "meridian.advisory_locks";
/// The values of that parameter.
pub const IN_CLUSTER: &str = "cluster";
pub const IN_PRIMARY_REGION: &str = "primary_region";

/// PostgreSQL's eight modes. Advisory locks use `Share` and `Exclusive`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Enumeration)]
#[repr(i32)]
pub enum LockMode {
    AccessShare = 0,
    RowShare = 1,
    RowExclusive = 2,
    ShareUpdateExclusive = 3,
    Share = 4,
    ShareRowExclusive = 5,
    Exclusive = 6,
    AccessExclusive = 7,
}

/// A set of modes, each as its `LockMode::bit`.
pub type Modes = u32;

impl LockMode {
    pub const ALL: [LockMode; 8] = [
        LockMode::AccessShare,
        LockMode::RowShare,
        LockMode::RowExclusive,
        LockMode::ShareUpdateExclusive,
        LockMode::Share,
        LockMode::ShareRowExclusive,
        LockMode::Exclusive,
        LockMode::AccessExclusive,
    ];

    pub fn bit(self) -> Modes {
        1 << self as u32
    }

    /// The modes that nobody else may hold beside this one.
    pub fn conflicts(self) -> Modes {
        match self {
            LockMode::AccessShare => 0b1000_0000,
            LockMode::RowShare => 0b1100_0000,
            LockMode::RowExclusive => 0b1111_0000,
            LockMode::ShareUpdateExclusive => 0b1111_1000,
            LockMode::Share => 0b1110_1100,
            LockMode::ShareRowExclusive => 0b1111_1100,
            LockMode::Exclusive => 0b1111_1110,
            LockMode::AccessExclusive => 0b1111_1111,
        }
    }

    /// The modes that conflict with one of `modes`.
    pub fn conflicts_of(modes: Modes) -> Modes {
        LockMode::ALL
            .iter()
            .filter(|mode| modes & mode.bit() != 0)
            .fold(0, |all, mode| all | mode.conflicts())
    }

    /// Whether this mode keeps out all that `other` does.
    pub fn covers(self, other: LockMode) -> bool {
        other.conflicts() & !self.conflicts() == 0
    }

    /// As `pg_locks` shows it.
    pub fn name(self) -> String {
        format!("{self:?}Lock")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum LockKind {
    Table = 0,
    /// An advisory lock on one `bigint`.
    Bigint = 1,
    /// An advisory lock on two `integer`s, the first in the high half of the key.
    Pair = 2,
}

/// What is locked.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct LockTag {
    #[prost(enumeration = "LockKind", tag = 1)]
    pub kind: i32,
    /// 0 for a table, whose id is unique in the cluster.
    #[prost(uint32, tag = 2)]
    pub database_id: u32,
    #[prost(sint64, tag = 3)]
    pub key: i64,
    /// The domicile that stores the lock; 0: the system domicile. Other values exist since release 0.10.
    #[prost(uint32, tag = 4)]
    pub domicile_id: u32,
}

impl LockTag {
    pub fn table(id: u32) -> LockTag {
        LockTag { kind: LockKind::Table.into(), database_id: 0, key: id.into(), domicile_id: 0 }
    }

    pub fn table_id(self) -> Option<u32> {
        u32::try_from(self.key).ok().filter(|_| self.kind() == LockKind::Table)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_are_mutual() {
        for a in LockMode::ALL {
            for b in LockMode::ALL {
                assert_eq!(a.conflicts() & b.bit() != 0, b.conflicts() & a.bit() != 0, "{a:?} and {b:?}");
            }
        }
    }
}
