//! Look-ups of routines. All routines of a database come with its outline, so that no call waits for a search of overloads.

use super::CatalogSnapshot;
use super::entry::{Entry, Object};
use super::index::Key;
use super::lack::Lack;
use super::mention::Subject;
use catalog::reserved;
use planner::{RoutineRef, TableRef};

fn as_routine(entry: &Entry) -> Option<RoutineRef> {
    let Object::Routine(descriptor) = &entry.touch().object else { return None };
    Some(RoutineRef { id: entry.id, version: entry.version, descriptor: descriptor.clone() })
}

impl CatalogSnapshot {
    pub fn routine(&self, id: u32) -> Option<RoutineRef> {
        self.home.into_iter().for_each(|home| self.need(Lack::Outline(home)));
        as_routine(self.loaded(id)?)
    }

    /// In the order of their ids, as all lists here.
    pub fn routines(&self, database: u32) -> impl Iterator<Item = RoutineRef> {
        self.need(Lack::Outline(database));
        self.filed(Key::RoutinesOf(database)).filter_map(as_routine)
    }

    pub fn has_operators(&self, database: u32) -> bool {
        self.need(Lack::Outline(database));
        self.filed(Key::OperatorsOf(database)).next().is_some()
    }

    /// Those of one name, in all schemas.
    pub fn routines_named(&self, database: u32, name: &str) -> Vec<RoutineRef> {
        self.need(Lack::Outline(database));
        let key = Key::Name((database, reserved::NAMESPACE_ROUTINES), name.into());
        self.filed(key).filter_map(as_routine).collect()
    }

    /// The routines that cannot be without a type, a relation or another routine.
    pub fn routines_needing(&self, id: u32) -> Vec<RoutineRef> {
        self.home.into_iter().for_each(|home| self.need(Lack::Outline(home)));
        self.filed(Key::RoutineNeeds(id)).filter_map(as_routine).collect()
    }

    /// The ids of the tables whose copies of routines wait for a missing object.
    pub fn tables_with_unresolved_routines(&self, database_id: u32) -> Vec<u32> {
        if self.cluster_version < catalog::ClusterVersion::V0_10 {
            return Vec::new();
        }
        self.mentioning(database_id, Subject::Unresolved)
    }

    /// The tables and views of which some part calls a routine.
    pub fn tables_calling(&self, id: u32) -> Vec<TableRef> {
        let Some(routine) = self.routine(id) else { return Vec::new() };
        let ids = self.mentioning(routine.descriptor.database_id, Subject::Calls(id));
        ids.into_iter().filter_map(|id| self.table(id)).collect()
    }
}
