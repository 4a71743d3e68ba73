//! Decides whether consumers could find the row that a published UPDATE or DELETE changes.

use super::{Lineage, Publication, is_publishable_hidden};
use crate::descriptor::{ColumnDescriptor, DatabaseDescriptor};
use crate::storage::ReplicaIdentity;
use crate::trigger::Operation;

/// The reasons to refuse the write, in the order in which they are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdentityFault {
    /// A row filter reads a column outside the replica identity.
    Filter,
    /// A column list omits part of the replica identity.
    ColumnList,
    /// The replica identity includes a hidden column, which consumers do not get.
    HiddenColumn,
    Missing,
}

/// Checks an update or deletion in the first table of `lineage`.
pub fn identity_fault(
    database: &DatabaseDescriptor,
    lineage: &Lineage<'_>,
    operation: Operation,
) -> Option<IdentityFault> {
    let publications = database.publications.iter().filter(|own| own.publishes(operation));
    publications.filter_map(|own| fault_in(database, own, lineage)).min()
}

fn fault_in(
    database: &DatabaseDescriptor,
    publication: &Publication,
    lineage: &Lineage<'_>,
) -> Option<IdentityFault> {
    let (root_id, root) = lineage[publication.level_in(lineage)?];
    let (_, table) = lineage[0];
    let is_full = table.replica_identity() == ReplicaIdentity::Full;

    if let Some(listed) = publication.tables.get(&root_id) {
        let key_ids = || table.identity_columns().filter_map(|key| Some(root.shared_column(key)?.id));
        if !is_full && listed.filter_column_ids.iter().any(|id| key_ids().all(|key| key != *id)) {
            return Some(IdentityFault::Filter);
        }
        if !listed.column_ids.is_empty() && (is_full || key_ids().any(|id| !listed.column_ids.contains(&id)))
        {
            return Some(IdentityFault::ColumnList);
        }
    }

    // Within one region, the rest of the key is unique without the region column.
    let is_one_region = database.region(&publication.region).is_some();
    let is_constant = |key: &ColumnDescriptor| is_one_region && key.id == table.primary.region_column_id;

    let parent = lineage.get(1).map(|(_, parent)| *parent);
    let is_sent =
        |key: &ColumnDescriptor| publication.has_hidden_columns && is_publishable_hidden(table, parent, key);
    if table.identity_columns().any(|key| key.hidden && !is_constant(key) && !is_sent(key)) {
        return Some(IdentityFault::HiddenColumn);
    }
    (!is_full && table.identity_index().is_none()).then_some(IdentityFault::Missing)
}
