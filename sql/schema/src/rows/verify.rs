//! Checks the stored catalog against itself.

use super::mentions;
use super::read::{read_all, scan_all, stored_cluster_version};
use super::references::{living, needed_by};
use catalog::{DescriptorKind, Feature, TableDescriptor, names};
use futures::future::BoxFuture;
use kv::{Key, reply::Row};
use std::collections::{BTreeMap, BTreeSet};
use tables::error::SqlResult;
use tables::snapshot::Mention;
use txn::{Db, TxnOptions};

type Objects<'a> = BTreeMap<u32, &'a DescriptorKind>;

/// Compares the rows of names and mentions, and references, with the descriptors at one time, and returns a line for each fault.
///
/// # Errors
/// The system domicile cannot be read.
pub fn check_catalog(db: &Db) -> BoxFuture<'_, SqlResult<Vec<String>>> {
    Box::pin(async move {
        let txn = db.begin(TxnOptions { start: Some(db.clock().now().to_timestamp()), ..Default::default() });
        let descriptors = read_all(&txn).await?;
        let objects: Objects<'_> =
            descriptors.iter().filter_map(|d| Some((d.id, living(Some(d))?))).collect();

        let mut faults = Vec::new();
        let version = stored_cluster_version(&txn).await?;
        if version.allows(Feature::IndependentChanges) {
            faults = name_faults(&objects, scan_all(&txn, names::all_span()).await?);
        }
        if version.allows(Feature::MentionRows) {
            let rows: BTreeSet<Key> =
                scan_all(&txn, Mention::all_span()).await?.into_iter().map(|row| row.key).collect();
            let unlisted = descriptors
                .iter()
                .filter(|descriptor| !mentions::required_keys_of(descriptor).is_subset(&rows));
            faults.extend(
                unlisted.map(|descriptor| format!("a mention of object {} has no row", descriptor.id)),
            );
        }

        for (&id, object) in &objects {
            let missing = needed_by(object).into_iter().filter(|needed| !objects.contains_key(needed));
            faults.extend(missing.map(|needed| format!("object {id} needs object {needed}, which is gone")));
            if let DescriptorKind::Table(table) = object {
                faults.extend(table_faults(&objects, id, table));
            }
            if is_own_member(&objects, id) {
                faults.push(format!("role {id} is a member of itself"));
            }
        }
        Ok(faults)
    })
}

fn name_faults(objects: &Objects<'_>, rows: Vec<Row>) -> Vec<String> {
    let mut rows: BTreeMap<Key, _> =
        rows.into_iter().map(|row| (row.key, names::decode_id(&row.value))).collect();
    let mut faults = Vec::new();
    for (id, object) in objects {
        for name in names::of(object) {
            if rows.remove(&name.key()).flatten() != Some(*id) {
                faults.push(format!("no row leads from {name} to object {id}"));
            }
        }
    }

    faults.extend(rows.keys().map(|key| format!("no object has the name of row {key:?}")));
    faults
}

fn table_faults(objects: &Objects<'_>, id: u32, table: &TableDescriptor) -> Vec<String> {
    let mut faults = Vec::new();
    for used in &table.enums {
        if matches!(objects.get(&used.type_id), Some(DescriptorKind::Enum(ty)) if ty.used(used.type_id) != *used)
        {
            faults.push(format!("table {id} has other labels than type {}", used.type_id));
        }
    }

    for key in &table.foreign_keys {
        let parent = objects.get(&key.parent_id);
        if !matches!(parent, Some(DescriptorKind::Table(parent)) if parent.referenced_by.contains(&id)) {
            faults.push(format!("table {id} refers to table {}, which does not list it", key.parent_id));
        }
    }

    for column in table.columns.iter().filter(|column| column.is_public() && column.owned_sequence != 0) {
        if !objects.contains_key(&column.owned_sequence) {
            faults.push(format!("table {id} owns sequence {}, which is gone", column.owned_sequence));
        }
    }
    faults
}

fn is_own_member(objects: &Objects<'_>, id: u32) -> bool {
    let (mut reached, mut pending) = (BTreeSet::new(), vec![id]);
    while let Some(next) = pending.pop() {
        if let Some(DescriptorKind::Role(role)) = objects.get(&next) {
            pending.extend(role.member_of.iter().filter(|other| reached.insert(**other)));
        }
    }
    reached.contains(&id)
}
