//! Where foreign keys meet a rewrite: which of them it may break, and which tables a write reaches through them.
//!
//! Foreign keys are no part of a shape. Writers enforce them on the old shape until the switch.

use crate::snapshot::CatalogSnapshot;
use catalog::ForeignKey;
use catalog::foreign_key::Action;
use planner::TableRef;
use std::collections::BTreeSet;

/// The foreign keys from and to a table, each with its child.
pub fn foreign_keys_of(catalog: &CatalogSnapshot, table: &TableRef) -> Vec<(TableRef, ForeignKey)> {
    let own = table.descriptor.foreign_keys.iter().filter(|key| key.parent_id != table.id);
    own.map(|key| (table.clone(), key.clone())).chain(catalog.references_to(table.id)).collect()
}

/// The validated foreign keys over columns whose values the table's rewrite may change.
pub fn endangered(catalog: &CatalogSnapshot, table: &TableRef) -> Vec<(TableRef, ForeignKey)> {
    let Some(rewrite) = &table.descriptor.rewrite else { return Vec::new() };
    let changes = |id: u32, columns: &[u32]| {
        id == table.id && columns.iter().any(|c| rewrite.changed_column_ids.contains(c))
    };

    let mut keys = foreign_keys_of(catalog, table);
    keys.retain(|(child, key)| {
        !key.not_valid
            && (changes(child.id, &key.column_ids) || changes(key.parent_id, &key.parent_column_ids))
    });
    keys
}

/// The tables that a statement may touch.
#[derive(Default)]
pub struct Reach {
    pub written: BTreeSet<u32>,
    /// Those that it writes, too.
    pub read: BTreeSet<u32>,
}

impl Reach {
    /// Adds a table that gets rows, and the parents that they need.
    pub fn insert_into(&mut self, table: &TableRef) {
        self.written.insert(table.id);
        self.read.insert(table.id);
        self.read.extend(table.descriptor.enforced_foreign_keys().map(|key| key.parent_id));
    }

    /// Adds a table whose rows are updated or deleted, its children, and whatever their actions reach.
    pub fn change(&mut self, catalog: &CatalogSnapshot, table: &TableRef) {
        let acts = |action| !matches!(action, Action::NoAction | Action::Restrict);
        self.insert_into(table);
        let mut changed = vec![table.id];
        while let Some(parent_id) = changed.pop() {
            // This also covers the children whose foreign key is only a scaffold.
            self.read.extend(
                catalog
                    .table(parent_id)
                    .iter()
                    .flat_map(|parent| &parent.descriptor.referenced_by)
                    .filter(|id| catalog.table(**id).is_some()),
            );
            for (child, key) in catalog.references_to(parent_id) {
                if (acts(key.on_delete()) || acts(key.on_update())) && !self.written.contains(&child.id) {
                    self.insert_into(&child);
                    changed.push(child.id);
                }
            }
        }
    }
}
