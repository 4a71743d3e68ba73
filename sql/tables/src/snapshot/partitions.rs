//! Partition trees, and the foreign keys that reach through them.

use super::CatalogSnapshot;
use catalog::{ForeignKey, IndexDescriptor, TableDescriptor};
use planner::TableRef;
use std::sync::Arc;

impl CatalogSnapshot {
    /// A table and its partitions at all levels: depth first, in the order of their bounds.
    pub fn subtree(&self, id: u32) -> Vec<TableRef> {
        let (mut found, mut pending) = (Vec::new(), vec![id]);
        while let Some(id) = pending.pop() {
            let Some(table) = self.table(id) else { continue };
            pending.extend(table.descriptor.members().iter().rev().map(|member| member.table_id));
            found.push(table);
        }
        found
    }

    /// The table of which it is a partition, or those from which it inherits.
    pub fn parents_of(&self, table: &TableDescriptor) -> Vec<Arc<TableDescriptor>> {
        table.all_parent_ids().filter_map(|id| self.table(id)).map(|parent| parent.descriptor).collect()
    }

    /// Whether every partition, at all levels, has an index that stands for this one.
    pub fn is_on_all_partitions(&self, table: &TableDescriptor, index: &IndexDescriptor) -> bool {
        let mut partitions = table.members().iter().filter_map(|member| self.table(member.table_id));
        partitions.all(|own| {
            let found = own.descriptor.index_for(index.oid);
            found.is_some_and(|index| self.is_on_all_partitions(&own.descriptor, index))
        })
    }

    /// As `references_to`, and those that refer to a table above it.
    pub fn references_to_rows(&self, id: u32) -> Vec<(TableRef, ForeignKey)> {
        let Some(table) = self.table(id) else { return Vec::new() };
        let ids = table.descriptor.referenced_above().iter().copied().chain([id]);
        ids.flat_map(|id| self.references_to(id)).collect()
    }

    /// The ids of the columns that a foreign key refers to, in its parent or in a partition of that.
    pub fn referenced_columns(&self, key: &ForeignKey, table: &TableRef) -> Option<Vec<u32>> {
        if table.id == key.parent_id {
            return Some(key.parent_column_ids.clone());
        }
        let parent = self.table(key.parent_id)?.descriptor;
        let shared = |id: &u32| Some(table.descriptor.shared_column(parent.column(*id)?)?.id);
        key.parent_column_ids.iter().map(shared).collect()
    }

    /// The table of a foreign key, and then each table above from which it has the key. Each comes with the key's OID there.
    pub fn inheritance(&self, child: &TableRef, oid: u32) -> Vec<(TableRef, u32)> {
        let above = |(table, oid): &(TableRef, u32)| {
            let oid = table.descriptor.inherited_from(*oid)?;
            let parent = self.table(table.descriptor.parent_id()?)?;
            parent.descriptor.foreign_key(oid).is_some().then_some((parent, oid))
        };
        std::iter::successors(Some((child.clone(), oid)), above).collect()
    }

    /// The last of `inheritance`: where the key was declared.
    pub fn declaration(&self, child: &TableRef, oid: u32) -> (TableRef, u32) {
        self.inheritance(child, oid).pop().expect("the child itself is listed")
    }
}
