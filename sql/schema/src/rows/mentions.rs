//! Writes the rows of mentions (`tables::snapshot::Mention`). Earlier releases ignore them, so they are written at every cluster version.

use super::read::read_all;
use crate::change::DescriptorChange;
use catalog::{Descriptor, names};
use kv::Key;
use std::collections::BTreeSet;
use tables::error::SqlResult;
use tables::snapshot::Mention;
use txn::{Db, Transaction};

/// Rows that one transaction of an upgrade writes.
const ROWS_AT_ONCE: usize = 1_000;

fn keys_of(descriptor: &Descriptor) -> BTreeSet<Key> {
    descriptor.kind.iter().flat_map(Mention::all_of).map(|mention| mention.key(descriptor.id)).collect()
}

pub(super) fn required_keys_of(descriptor: &Descriptor) -> BTreeSet<Key> {
    descriptor.kind.iter().flat_map(Mention::required_of).map(|mention| mention.key(descriptor.id)).collect()
}

pub(super) async fn write(txn: &Transaction, change: &DescriptorChange) -> SqlResult<()> {
    let [old, new] =
        [&change.before, &change.after].map(|side| side.as_ref().map(keys_of).unwrap_or_default());
    for key in old.difference(&new) {
        txn.delete(key.clone()).await?;
    }

    // Only the required rows are sure to be there.
    let stored = change.before.as_ref().map(required_keys_of).unwrap_or_default();
    for key in new.difference(&stored) {
        txn.put(key.clone(), names::encode_id(change.id)).await?;
    }
    Ok(())
}

/// Writes the rows that earlier releases have left out. None of their routers may run any more.
///
/// It holds up no schema change. One that commits meanwhile writes its new rows itself, and at worst gets an old one back.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub async fn complete(db: &Db) -> SqlResult<()> {
    let stored = db.transact(Default::default(), |txn| async move { read_all(&txn).await }).await?;
    let mut rows = Vec::new();
    for descriptor in &stored {
        rows.extend(keys_of(descriptor).into_iter().map(|key| (key, descriptor.id)));
    }

    for lot in rows.chunks(ROWS_AT_ONCE) {
        let written = db.run(Default::default(), |txn| async move {
            for (key, id) in lot {
                txn.put(key.clone(), names::encode_id(*id)).await?;
            }
            Ok(())
        });
        written.await?;
    }
    Ok(())
}
