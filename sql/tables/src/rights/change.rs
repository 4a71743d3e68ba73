//! The proof of a schema change: the objects for which its rights were asked.

use super::Allowed;
use crate::error::SqlResult;
use crate::snapshot::{CatalogSnapshot, Object};
use catalog::rights::Denied;
use std::collections::BTreeSet;

/// What a statement may change.
#[derive(Default)]
pub struct Change {
    /// Each stands also for what it holds: a database for its schemas, a table for its sequences.
    pub(super) objects: BTreeSet<u32>,
    /// Memberships are stored with the members, so a statement about one role changes others.
    pub(super) roles: bool,
    /// Temporary schemas and their contents.
    pub(super) temporary: bool,
}

impl Allowed<Change> {
    /// Refuses an object for which no right was asked. A name may come to mean one while the statement runs, as in
    /// `DROP SEQUENCE mine.s, s`.
    ///
    /// # Errors
    /// 42501.
    pub fn covers(&self, catalog: &CatalogSnapshot, id: u32) -> SqlResult<()> {
        let Some(entry) = catalog.entry(id) else { return Ok(()) };
        let table = catalog.sequence(id).map(|(_, sequence)| sequence.owned_by_table);
        let mut holders = [Some(id), table, entry.schema_id(), entry.database_id()].into_iter().flatten();

        let is_covered = |id| self.objects.contains(&id) || (self.temporary && catalog.is_temporary(id));
        if holders.any(is_covered) || (self.roles && matches!(entry.object, Object::Role(_))) {
            return Ok(());
        }

        let denied =
            catalog.guarded(id).map(|o| Denied::NoPrivilege { kind: o.kind.into(), name: o.name.into() });
        Err(denied.unwrap_or(Denied::NoAttribute).into())
    }
}
