//! The definitions in a catalog of the past that must no longer decide what a role sees. `rights::past` finds them.

use catalog::{DatabaseDescriptor, RoutineDescriptor};
use planner::RoutineRef;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Default)]
pub struct Superseded {
    /// The present definitions of the routines that have changed, by their ids in the past.
    pub routines: BTreeMap<u32, Arc<RoutineDescriptor>>,
    /// The routines that were dropped, or whose names now belong to others.
    pub unnamed_routine_ids: BTreeSet<u32>,
    /// The tables and views that were dropped, and the views that were redefined.
    pub relation_ids: BTreeSet<u32>,
    /// The present descriptors of the databases with super regions, whose borders also hold for earlier versions of rows.
    pub databases: BTreeMap<u32, Arc<DatabaseDescriptor>>,
}

impl Superseded {
    /// The routine with the definition that a call runs.
    pub fn called(&self, routine: RoutineRef) -> RoutineRef {
        let descriptor = self.routines.get(&routine.id).cloned().unwrap_or(routine.descriptor);
        RoutineRef { descriptor, ..routine }
    }

    /// As `called`, for the routines that a name has found.
    pub fn named(&self, mut routines: Vec<RoutineRef>) -> Vec<RoutineRef> {
        routines.retain(|routine| !self.unnamed_routine_ids.contains(&routine.id));
        routines.into_iter().map(|routine| self.called(routine)).collect()
    }
}
