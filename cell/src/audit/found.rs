//! What a search has found.

use kv::DomicileId;
use std::collections::BTreeMap;

/// Files that a search points out. It counts the others.
const ODD_FILES_MAX: usize = 32;

/// Where keys lie, and what is counted there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// Replicas, whether or not they run.
    Replica,
    /// Replicas that are ordered to go, or whose rows are being deleted.
    DepartingReplica,
    /// Keys outside of all replicas.
    Store,
    /// Logs of ranges that have no replica here.
    Log,
    Snapshot,
    /// Files of the cell's columnar copies.
    Columns,
    /// Files of the store and of the log, which keep what was deleted until they are rewritten.
    EngineFiles,
    /// Files that the cell does not use.
    LeftOverFiles,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OddFile {
    pub inode: u64,
    pub bytes: u64,
    /// Empty: it cannot be read.
    pub domiciles: Vec<DomicileId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Audit {
    pub finds: BTreeMap<(DomicileId, Place), u64>,
    /// All that were looked at.
    pub files: u64,
    pub spill_files: u64,
    /// Those that the cell neither uses nor can read.
    pub unexplained_files: u64,
    pub odd_files: Vec<OddFile>,
}

impl Audit {
    pub(super) fn add(&mut self, domicile: DomicileId, place: Place, count: u64) {
        if count > 0 {
            *self.finds.entry((domicile, place)).or_default() += count;
        }
    }

    pub(super) fn has_replica_of(&self, domicile: DomicileId) -> bool {
        [Place::Replica, Place::DepartingReplica]
            .iter()
            .any(|place| self.finds.contains_key(&(domicile, *place)))
    }

    pub(super) fn point_out(&mut self, file: OddFile) {
        self.unexplained_files += u64::from(file.domiciles.is_empty());
        if self.odd_files.len() < ODD_FILES_MAX {
            self.odd_files.push(file);
        }
    }
}
