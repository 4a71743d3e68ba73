//! Foreign keys that refer to a partitioned table: keeps descriptors in line with its tree, and guards DETACH PARTITION.
//!
//! Each partition notes the referenced tables above it, so that its writers find their children. A foreign key has a derived
//! constraint for each partition of its parent.

use crate::attached;
use crate::editor::Editor;
use crate::jobs::RowWork;
use catalog::foreign_key::DerivedKey;
use catalog::{IndexDescriptor, TableDescriptor};
use planner::TableRef;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::compiled::foreign_key::{Links, Scope, verify_detach};
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;

/// The tables among a table and those above it to which foreign keys refer.
fn referenced_from(table: &TableRef) -> Vec<u32> {
    let own = (!table.descriptor.referenced_by.is_empty()).then_some(table.id);
    table.descriptor.referenced_above().iter().copied().chain(own).collect()
}

/// Brings `referenced_above` up to date in a table and its partitions.
pub async fn mark(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let tables = edit.snapshot().subtree(id);
    for table in tables {
        let Some(parent) = table.descriptor.parent_id().and_then(|id| edit.snapshot().table(id)) else {
            continue;
        };
        let above = referenced_from(&parent);
        if above != table.descriptor.referenced_above() {
            let mut own = edit.table_to_edit(table.id)?;
            if let Some(of) = &mut own.partition_of {
                of.referenced_above = above;
            }
            edit.put_table(table.id, own).await?;
        }
    }
    Ok(())
}

/// Brings the derived constraints of a table's foreign keys up to date.
pub async fn derive(edit: &mut Editor<'_>, child_id: u32) -> SqlResult<()> {
    let Some(child) = edit.snapshot().table(child_id) else { return Ok(()) };
    for (at, key) in child.descriptor.foreign_keys.iter().enumerate() {
        let is_declared = edit.snapshot().declaration(&child, key.oid).1 == key.oid;
        let tree = if is_declared { edit.snapshot().subtree(key.parent_id) } else { Vec::new() };
        let wanted: Vec<u32> = tree.iter().skip(1).map(|partition| partition.id).collect();

        let mut derived = key.derived.clone();
        derived.retain(|own| wanted.contains(&own.partition_id));
        let new: Vec<u32> = wanted.into_iter().filter(|id| key.derived_for(*id).is_none()).collect();
        let names: Vec<String> =
            edit.foreign_key_names(&child.descriptor, &key.column_ids).take(new.len()).collect();
        for (partition_id, name) in new.into_iter().zip(names) {
            derived.push(DerivedKey { oid: edit.new_id().await?, name, partition_id });
        }

        if derived != key.derived {
            let mut own = edit.table_to_edit(child_id)?;
            own.foreign_keys[at].derived = derived;
            edit.put_table(child_id, own).await?;
        }
    }
    Ok(())
}

/// Follows the table `id`, which has just joined the partitions of `parent_id` or left them.
pub async fn follow(edit: &mut Editor<'_>, parent_id: u32, id: u32) -> SqlResult<()> {
    mark(edit, id).await?;

    let referenced = edit.snapshot().table(parent_id).as_ref().map(referenced_from).unwrap_or_default();
    for referenced_id in referenced {
        // It is written as it is, so that no foreign key comes meanwhile.
        let table = edit.table_to_edit(referenced_id)?;
        let children = table.referenced_by.clone();
        edit.put_table(referenced_id, table).await?;
        for child_id in children {
            derive(edit, child_id).await?;
        }
    }
    Ok(())
}

/// Whether an index makes its columns a key in all partitions, or will when this statement has passed it down.
pub fn reaches_all_rows(
    edit: &Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> bool {
    let is_new = |before: TableRef| before.descriptor.all_indexes().all(|old| old.oid != index.oid);
    edit.snapshot().is_on_all_partitions(table, index)
        || edit.session.catalog.snapshot.table(id).is_none_or(is_new)
}

/// Makes sure that no child has its parent in a partition which has been detached. `before`: the catalog that had it in its tree.
/// Writers of the children wait until the transaction ends.
///
/// # Errors
/// 23503; as `attached::hold`.
pub async fn check_detached(edit: &mut Editor<'_>, before: Arc<CatalogSnapshot>, id: u32) -> SqlResult<()> {
    let mut keys = before.references_to_rows(id);
    keys.retain(|(child, key)| key.parent_id != id && !child.descriptor.is_partitioned());
    let children: BTreeSet<u32> = keys.iter().map(|(child, _)| child.id).collect();
    if children.is_empty() {
        return Ok(());
    }
    attached::hold(edit, &Vec::from_iter(children)).await?;

    edit.txn.see_own_writes();
    let scope = Scope {
        links: Links::new(before),
        txn: edit.txn.clone(),
        eval: edit.session.eval.clone(),
        role_id: edit.session.role_id,
    };
    for (child, key) in keys {
        let Some(link) = scope.links.get(child.id, key.oid)? else { continue };
        if !edit.skips(child.id, RowWork::Read) {
            let link = scope.links.through(&link, id)?;
            Box::pin(verify_detach(&scope, &link)).await?;
        }
    }
    Ok(())
}
