//! The one function that writes descriptors while routers run, and with them the rows of their names, mentions and wishes.

use super::read::stored_cluster_version;
use super::{mentions, wishes};
use crate::change::DescriptorChange;
use catalog::names::{self, Name};
use catalog::{ClusterVersion, Descriptor, Feature, reserved};
use kv::{Key, reply::GetReply, request::WaitPolicy};
use prost::Message;
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::Transaction;

/// Buffers the rows of `changes`, once in a transaction. It takes one round trip, or none if all objects are new.
///
/// # Errors
/// 40001: a stored descriptor is not the one that its change began with. The commit fails likewise if a new name is taken.
pub async fn write(txn: &Transaction, changes: &[DescriptorChange], known: ClusterVersion) -> SqlResult<()> {
    let found = txn.get_many_for_update(&replaced_keys(changes), WaitPolicy::Block).await?;
    write_over(txn, changes, found, known).await
}

/// The keys of the stored descriptors that `changes` replace.
pub fn replaced_keys(changes: &[DescriptorChange]) -> Vec<Key> {
    changes
        .iter()
        .filter(|change| change.before.is_some())
        .map(|change| reserved::descriptor_key(change.id))
        .collect()
}

/// As `write`, for a caller that has locked `replaced_keys` and `found` these rows there.
pub async fn write_over(
    txn: &Transaction,
    changes: &[DescriptorChange],
    found: Vec<GetReply>,
    known: ClusterVersion,
) -> SqlResult<()> {
    require_unchanged(txn, changes, found)?;

    for change in changes {
        let key = reserved::descriptor_key(change.id);
        match &change.after {
            Some(descriptor) => txn.put(key, descriptor.encode_to_vec()).await?,
            None => txn.delete(key).await?,
        }
        mentions::write(txn, change).await?;
        wishes::write(txn, change).await?;
        super::expiry::write(txn, change).await?;
    }

    // The upgrade may have been finished since the caller looked.
    if known.allows(Feature::IndependentChanges)
        || stored_cluster_version(txn).await?.allows(Feature::IndependentChanges)
    {
        write_names(txn, changes).await?;
    }
    Ok(())
}

fn require_unchanged(txn: &Transaction, changes: &[DescriptorChange], found: Vec<GetReply>) -> SqlResult<()> {
    for (before, row) in changes.iter().filter_map(|change| change.before.as_ref()).zip(found) {
        let stored = row.value.map(|bytes| Descriptor::decode_checked(before.id, &bytes)).transpose()?;
        if stored.is_none_or(|stored| stored.version != before.version) {
            return Err(txn
                .retry(format!("another schema change has changed object {}", before.id))
                .by_schema_change()
                .into());
        }
    }
    Ok(())
}

/// Looks at all changes together, since a name may pass from one object to another.
async fn write_names(txn: &Transaction, changes: &[DescriptorChange]) -> SqlResult<()> {
    let (mut old, mut new) = (BTreeMap::new(), BTreeMap::new());
    for change in changes {
        old.extend(names_of(change.before.as_ref()).map(|name| (name, change.id)));
        for name in names_of(change.after.as_ref()) {
            if new.insert(name.clone(), change.id).is_some() {
                return Err(SqlError::new(SqlState::DUPLICATE_TABLE, format!("{name} already exists")));
            }
        }
    }

    for (name, id) in new {
        match old.remove(&name) {
            None => txn.insert_new(name.key(), names::encode_id(id), 0).await?,
            Some(holder) if holder != id => txn.put(name.key(), names::encode_id(id)).await?,
            Some(_) => {}
        }
    }
    for name in old.keys() {
        txn.delete(name.key()).await?;
    }
    Ok(())
}

fn names_of(descriptor: Option<&Descriptor>) -> impl Iterator<Item = Name> {
    descriptor.and_then(|descriptor| descriptor.kind.as_ref()).into_iter().flat_map(names::of)
}
