//! Reads and raises the cluster's version in the catalog, which opens the gate of `catalog::version`.
//!
//! The transaction that raises the version also writes the name rows, under the lock that all schema changes take until then.
//! So a crash leaves either the old version or all rows. The rows of mentions are written before that transaction.
//! It also files the jobs that rebuild the deferrable indexes of earlier releases, and makes published tables log their changes.

use crate::change::DescriptorChange;
use crate::change_logs;
use crate::jobs::kinds::rebuild_keys;
use crate::rows;
use crate::unattended;
use catalog::names::{self, Name};
use catalog::{ClusterVersion, Descriptor, DescriptorKind, Feature, reserved};
use futures::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::SqlResult;
use txn::{Db, Transaction};

/// Bytes of a duplicate name that are kept in front of its number.
const STEM_BYTES_MAX: usize = 52;

/// The version that the catalog records.
///
/// # Errors
/// The system domicile cannot be read, or a newer release wrote the version.
pub fn cluster_version(db: &Db) -> BoxFuture<'_, SqlResult<ClusterVersion>> {
    Box::pin(db.transact(Default::default(), |txn| async move { rows::stored_cluster_version(&txn).await }))
}

/// Raises the version to that of this binary, and waits until every router uses it. The caller makes sure that no older binary can
/// reach the cluster any more.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub fn raise_cluster_version(db: &Db) -> BoxFuture<'_, SqlResult<()>> {
    Box::pin(async move {
        if !cluster_version(db).await?.allows(Feature::MentionRows) {
            rows::mentions::complete(db).await?;
        }

        let publisher = crate::publish::Publisher::alone(db.clone());
        while cluster_version(db).await? < ClusterVersion::CURRENT {
            unattended::change(&publisher, Default::default(), |txn| next_step(db, txn)).await?;
        }
        Ok(())
    })
}

/// Makes names unique if they are not. Otherwise writes their rows, unless they have some, and raises the version.
async fn next_step(db: &Db, txn: Transaction) -> SqlResult<Vec<DescriptorChange>> {
    let stored = rows::stored_cluster_version(&txn).await?;
    if stored >= ClusterVersion::CURRENT {
        return Ok(Vec::new());
    }

    if !stored.allows(Feature::IndependentChanges) {
        let descriptors = rows::read_all(&txn).await?;
        let holders = holders(&descriptors);
        let renamed = rename_duplicates(&descriptors, &holders);
        if !renamed.is_empty() {
            return Ok(renamed);
        }

        for (name, id) in &holders {
            txn.put(name.key(), names::encode_id(*id)).await?;
        }
    }

    if !stored.allows(Feature::MARKED_KEYS) {
        rebuild_keys::file_all(db, &txn).await?;
    }

    let before = rows::read(&txn, &[reserved::CLUSTER_ID]).await?.pop().flatten();
    let version = before.as_ref().map_or(1, |before| before.version + 1);
    let after = Some(Descriptor { version, ..ClusterVersion::CURRENT.descriptor() });
    let mut changes = vec![DescriptorChange { id: reserved::CLUSTER_ID, before, after }];
    if !stored.allows(Feature::ChangeLogs) {
        change_logs::complete(&txn, &mut changes, |_| true).await?;
    }
    Ok(changes)
}

/// What each name meant in earlier releases: the newest object that has it, and an index only if nothing else does.
fn holders(descriptors: &[Descriptor]) -> BTreeMap<Name, u32> {
    let (mut of_indexes, mut of_objects) = (BTreeMap::new(), BTreeMap::new());
    for descriptor in descriptors {
        for name in descriptor.kind.iter().flat_map(names::of) {
            match &descriptor.kind {
                Some(DescriptorKind::Table(table)) if table.name != name.name => {
                    of_indexes.insert(name, descriptor.id)
                }
                _ => of_objects.insert(name, descriptor.id),
            };
        }
    }
    of_indexes.append(&mut of_objects);
    of_indexes
}

/// Numbers the relations whose name means another one. In earlier releases a sequence could get the name of its table.
fn rename_duplicates(descriptors: &[Descriptor], holders: &BTreeMap<Name, u32>) -> Vec<DescriptorChange> {
    let (mut changes, mut given) = (Vec::new(), BTreeSet::new());
    for before in descriptors {
        let mut after = before.clone();
        for old in before.kind.iter().flat_map(names::of).filter(|name| holders[name] != before.id) {
            let stem = &old.name[..old.name.floor_char_boundary(STEM_BYTES_MAX)];
            let new = (1u32..)
                .map(|n| Name { name: format!("{stem}{n}"), ..old.clone() })
                .find(|name| !holders.contains_key(name) && given.insert(name.clone()))
                .expect("numbers do not end before names do");

            tracing::warn!(id = before.id, %old, %new, "an object is renamed, since another has its name");
            relation_names(&mut after)
                .into_iter()
                .filter(|name| **name == old.name)
                .for_each(|name| name.clone_from(&new.name));
        }

        if after != *before {
            after.version += 1;
            changes.push(DescriptorChange {
                id: before.id,
                before: Some(before.clone()),
                after: Some(after),
            });
        }
    }
    changes
}

fn relation_names(descriptor: &mut Descriptor) -> Vec<&mut String> {
    let mut next = match &mut descriptor.kind {
        Some(DescriptorKind::Sequence(sequence)) => return vec![&mut sequence.name],
        Some(DescriptorKind::Table(table)) => Some(table),
        _ => None,
    };

    let mut names = Vec::new();
    while let Some(shape) = next {
        let indexes =
            shape.indexes.iter_mut().chain(shape.new_primary.as_deref_mut()).chain([&mut shape.primary]);
        names.extend(indexes.map(|index| &mut index.name).chain([&mut shape.name]));
        next = shape.rewrite.as_mut().map(|rewrite| &mut rewrite.other);
    }
    names
}
