//! Remembers the row that SELECT FOR UPDATE has locked, so that a later UPDATE or DELETE of it needs no call.
//!
//! The lock keeps the value, and the commit validates the first read, so a second locking read would add nothing. The coordinator
//! forgets the row at every rollback, which may drop that lock or that read.

use kv::{Bytes, Key, mvcc::LockStrength};

pub(crate) struct LockedRow {
    pub key: Key,
    pub value: Bytes,
    pub strength: LockStrength,
    /// The statement that has locked the row. It may still read at a snapshot below this value.
    pub statement: u64,
}

impl LockedRow {
    /// Whether the row answers a locking read of `keys` by `statement`.
    pub fn answers(&self, keys: &[Key], strength: LockStrength, statement: u64) -> bool {
        matches!(keys, [key] if *key == self.key)
            && strength != LockStrength::None
            && self.strength.covers(strength)
            && self.statement < statement
    }
}
