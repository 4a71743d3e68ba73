//! Keeps `TableDescriptor::logs_changes` set in the tables that a change stream may read, and in no others.
//!
//! The flag is stored, although it follows from the publications. Setting it thus waits for the table's open writers like any other
//! schema change, and a stream can tell from the descriptor whether a past commit has a log.

use crate::change::DescriptorChange;
use crate::publish::Publisher;
use crate::{rows, unattended};
use catalog::slot::Slot;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, Feature, TableDescriptor, publication};
use futures::future::BoxFuture;
use prost::Message;
use std::collections::BTreeMap;
use tables::error::SqlResult;
use txn::{Db, Transaction};

/// Sets `DatabaseDescriptor::logs_all_changes`, and waits until every writer follows it. Does nothing before the upgrade to 0.11 is
/// finished, and does not clear it while a slot needs it. The caller must hold no lock of the database.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub fn set_logs_all_changes(db: &Db, database_id: u32, is_wanted: bool) -> BoxFuture<'_, SqlResult<()>> {
    Box::pin(async move {
        let publisher = Publisher::alone(db.clone());
        unattended::change(&publisher, Default::default(), |txn| switch(txn, database_id, is_wanted)).await?;
        Ok(())
    })
}

async fn switch(txn: Transaction, database_id: u32, is_wanted: bool) -> SqlResult<Vec<DescriptorChange>> {
    let before = rows::read(&txn, &[database_id]).await?.pop().flatten();
    let Some(DescriptorKind::Database(database)) = before.as_ref().and_then(|own| own.kind.as_ref()) else {
        return Ok(Vec::new());
    };
    if database.logs_all_changes == is_wanted
        || !rows::stored_cluster_version(&txn).await?.allows(Feature::ChangeLogs)
    {
        return Ok(Vec::new());
    }

    if !is_wanted && has_unpublished_reader(&txn, database_id).await? {
        return Ok(Vec::new());
    }

    let database =
        DescriptorKind::Database(DatabaseDescriptor { logs_all_changes: is_wanted, ..database.clone() });
    let mut changes = Vec::from_iter(before.map(|before| change_to(&before, database)));
    complete(&txn, &mut changes, |id| id == database_id).await?;
    Ok(changes)
}

/// Whether a slot of the database reads its tables without a publication.
async fn has_unpublished_reader(txn: &Transaction, database_id: u32) -> SqlResult<bool> {
    let rows = txn.scan(Slot::span(), Default::default()).await?.rows;
    let mut slots = rows.iter().filter_map(|row| Slot::decode(&row.value[..]).ok());
    Ok(slots.any(|slot| slot.database_id == database_id && slot.plugin == "test_decoding"))
}

/// As `complete`, for restored tables, which come without the flag. It reads the catalog only if a stream may read the databases.
pub(crate) async fn complete_restore(
    txn: &Transaction,
    changes: &mut Vec<DescriptorChange>,
    database_ids: &[u32],
) -> SqlResult<()> {
    let has_streams = rows::read(txn, database_ids).await?.into_iter().flatten().any(|stored| {
        matches!(&stored.kind, Some(DescriptorKind::Database(own)) if own.logs_all_changes || !own.publications.is_empty())
    });
    if has_streams && rows::stored_cluster_version(txn).await?.allows(Feature::ChangeLogs) {
        complete(txn, changes, |id| database_ids.contains(&id)).await?;
    }
    Ok(())
}

/// Extends `changes` so that they leave the right flag in all tables of the concerned databases.
pub(crate) async fn complete(
    txn: &Transaction,
    changes: &mut Vec<DescriptorChange>,
    is_concerned: impl Fn(u32) -> bool,
) -> SqlResult<()> {
    let mut catalog: BTreeMap<u32, Descriptor> =
        rows::read_all(txn).await?.into_iter().map(|own| (own.id, own)).collect();
    catalog.extend(changes.iter().filter_map(|change| Some((change.id, change.after.clone()?))));
    let positions: BTreeMap<u32, usize> =
        changes.iter().enumerate().map(|(at, change)| (change.id, at)).collect();
    let kind = |id: u32| catalog.get(&id).and_then(|own| own.kind.as_ref());

    for (id, descriptor) in &catalog {
        let Some(table) =
            descriptor.table().filter(|table| !table.dropped && is_concerned(table.database_id))
        else {
            continue;
        };
        let Some(DescriptorKind::Database(database)) = kind(table.database_id) else { continue };
        let is_temporary = matches!(kind(table.schema_id), Some(DescriptorKind::Schema(schema)) if schema.temporary.is_some());
        let lineage = publication::lineage(*id, |id| catalog.get(&id)?.table());
        let logs_changes = database.needs_log(&lineage) && !is_temporary;
        if logs_changes == table.logs_changes || database.dropped || database.restoring_job_id != 0 {
            continue;
        }

        let new = DescriptorKind::Table(TableDescriptor { logs_changes, ..table.clone() });
        match positions.get(id) {
            Some(at) => changes[*at].after = Some(Descriptor { kind: Some(new), ..descriptor.clone() }),
            None => changes.push(change_to(descriptor, new)),
        }
    }
    Ok(())
}

fn change_to(before: &Descriptor, kind: DescriptorKind) -> DescriptorChange {
    let after = Descriptor { version: before.version + 1, kind: Some(kind), ..before.clone() };
    DescriptorChange { id: before.id, before: Some(before.clone()), after: Some(after) }
}
