//! Keeps `TableDescriptor::logs_changes` right after each statement (see `crate::change_logs`).

use super::edit::{Editor, descriptor_of};
use crate::rows::locks::widens_streams;
use catalog::{Descriptor, DescriptorKind, Feature};
use std::collections::BTreeSet;

impl Editor<'_> {
    /// Sets or clears the flag in the tables that the statement has moved into or out of publications.
    pub fn update_logged_tables(&mut self) {
        let (catalog, database_id) = (self.snapshot(), self.session.database_id);
        if !catalog.cluster_version.allows(Feature::ChangeLogs) {
            return;
        }
        let Some(database) = catalog.database_by_id(database_id) else { return };

        let before = self.session.catalog.snapshot.database_by_id(database_id);
        let committed = self.run.committed.database_by_id(database_id);
        let has_other_tables = self.touched.contains(&database_id)
            && before
                .into_iter()
                .chain(committed)
                .any(|old| widens_streams(old, database) || widens_streams(database, old));
        let ids: BTreeSet<u32> = if has_other_tables {
            catalog.tables(database_id).map(|(id, _)| id).collect()
        } else if database.logs_all_changes || !database.publications.is_empty() {
            self.touched
                .iter()
                .filter(|id| catalog.loaded(**id).is_some())
                .flat_map(|id| catalog.subtree(*id))
                .map(|table| table.id)
                .collect()
        } else {
            return;
        };

        let mut changed = Vec::new();
        for id in ids {
            let (Some(table), Some(entry)) = (catalog.table(id), catalog.entry(id)) else { continue };
            let table = &table.descriptor;
            let logs_changes =
                database.needs_log(&catalog.lineage(id)) && !catalog.is_temporary(table.schema_id);
            if table.database_id == database_id && !table.dropped && table.logs_changes != logs_changes {
                let mut descriptor = Descriptor { version: entry.version + 1, ..descriptor_of(entry) };
                if let Some(DescriptorKind::Table(table)) = &mut descriptor.kind {
                    table.logs_changes = logs_changes;
                }
                changed.push(descriptor);
            }
        }
        for descriptor in changed {
            self.replace(descriptor.id, Some(descriptor));
        }
    }
}
