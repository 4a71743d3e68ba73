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
    let refers_to_itself = |id: u32| id == table.id || table.descriptor.referenced_above().contains(&id);
    let own = table.descriptor.foreign_keys.iter().filter(|key| !refers_to_itself(key.parent_id));
    own.map(|key| (table.clone(), key.clone())).chain(catalog.references_to_rows(table.id)).collect()
}

/// The validated foreign keys over columns whose values the table's rewrite may change.
pub fn endangered(catalog: &CatalogSnapshot, table: &TableRef) -> Vec<(TableRef, ForeignKey)> {
    let Some(rewrite) = &table.descriptor.rewrite else { return Vec::new() };
    let changes = |columns: &[u32]| columns.iter().any(|c| rewrite.changed_column_ids.contains(c));
    let changes_parent = |key: &ForeignKey| {
        (key.parent_id == table.id || table.descriptor.referenced_above().contains(&key.parent_id))
            && catalog.referenced_columns(key, table).is_some_and(|columns| changes(&columns))
    };

    let mut keys = foreign_keys_of(catalog, table);
    keys.retain(|(child, key)| {
        !key.not_valid && (child.id == table.id && changes(&key.column_ids) || changes_parent(key))
    });
    keys
}

/// The tables that a statement may touch.
#[derive(Default)]
pub struct Reach {
    pub written: BTreeSet<u32>,
    /// Those that it writes, too.
    pub read: BTreeSet<u32>,
    /// The tables whose partitions were added because new rows need them.
    parents: BTreeSet<u32>,
    /// The tables whose children were added.
    changed: BTreeSet<u32>,
}

impl Reach {
    /// Adds a table that gets rows, and the parents that they need.
    pub fn insert_into(&mut self, catalog: &CatalogSnapshot, table: &TableRef) {
        self.written.insert(table.id);
        self.read.insert(table.id);
        for key in table.descriptor.enforced_foreign_keys() {
            if self.parents.insert(key.parent_id) {
                self.read.insert(key.parent_id);
                self.read.extend(catalog.subtree(key.parent_id).iter().map(|parent| parent.id));
            }
        }
    }

    /// Adds a table whose rows are updated or deleted, its children, and whatever their actions reach.
    ///
    /// The referenced tables above a partition count as written, so a change of their foreign keys waits for its writers.
    pub fn change(&mut self, catalog: &CatalogSnapshot, table: &TableRef) {
        let acts = |action| !matches!(action, Action::NoAction | Action::Restrict);
        self.insert_into(catalog, table);

        let mut pending = vec![table.id];
        while let Some(id) = pending.pop() {
            let Some(parent) = catalog.table(id).filter(|parent| parent.descriptor.has_references()) else {
                continue;
            };
            if !self.changed.insert(id) {
                continue;
            }
            let above = parent.descriptor.referenced_above();
            self.written.extend(above);
            self.read.extend(above);
            pending.extend(above);

            // This also covers the children whose foreign key is only a scaffold.
            self.read
                .extend(parent.descriptor.referenced_by.iter().filter(|id| catalog.table(**id).is_some()));
            for (child, key) in catalog.references_to(id) {
                if acts(key.on_delete()) || acts(key.on_update()) {
                    self.insert_into(catalog, &child);
                    pending.push(child.id);
                }
            }
        }
    }
}
