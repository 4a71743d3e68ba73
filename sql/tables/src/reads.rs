//! The set of tables and domiciles from which values may come. `read_tracker` collects and checks such sets.

use catalog::TableDescriptor;
use kv::DomicileId;
use parking_lot::Mutex;
use planner::TableRef;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use txn::{ReturnMark, ReturnedRows};

/// The places from which some values may come.
#[derive(Clone, Default)]
pub struct Reads {
    /// By the table's id and the domicile of the rows.
    pub(crate) tables: BTreeMap<(u32, DomicileId), Arc<TableDescriptor>>,
    /// See `residency::view_of_values`.
    pub(crate) system_views: BTreeSet<&'static str>,
}

pub type SharedReads = Arc<Mutex<Reads>>;

/// The sources of a row that triggers get before a guard has checked it. The session adds those of each trigger's variables.
#[derive(Default)]
pub struct RowSources {
    pub undeclared: Reads,
    /// From the triggers that declare an export.
    pub declared: Reads,
}

impl RowSources {
    pub fn is_empty(&self) -> bool {
        self.undeclared.is_empty() && self.declared.is_empty()
    }
}

pub type SharedRowSources = Arc<Mutex<RowSources>>;

impl Reads {
    pub fn is_empty(&self) -> bool {
        self.tables.is_empty() && self.system_views.is_empty()
    }

    /// The domicile of each table's rows; one may occur several times.
    pub fn domiciles(&self) -> Vec<DomicileId> {
        self.tables.keys().map(|(_, domicile)| *domicile).collect()
    }

    pub(crate) fn add(&mut self, table: &TableRef, domiciles: Vec<DomicileId>) {
        self.tables
            .extend(domiciles.into_iter().map(|domicile| ((table.id, domicile), table.descriptor.clone())));
    }

    pub fn merge(&mut self, other: &Reads) {
        self.tables.extend(other.tables.iter().map(|(place, table)| (*place, table.clone())));
        self.system_views.extend(&other.system_views);
    }
}

/// The tables and domiciles that have returned rows to the session since a mark.
#[derive(Clone)]
pub struct Returns {
    pub(crate) all: Arc<ReturnedRows>,
    pub(crate) since: ReturnMark,
}

impl Returns {
    pub(crate) fn has_rows(&self, table_id: u32, domicile: DomicileId) -> bool {
        self.all.contains((table_id, domicile), self.since)
    }

    pub(crate) fn with_rows(&self, reads: &Reads) -> Reads {
        let mut reads = reads.clone();
        reads.tables.retain(|(id, domicile), _| self.has_rows(*id, *domicile));
        reads
    }
}
