//! Keeps `TableDescriptor::logs_changes` set in the tables that a change stream may read, and in no others.
//!
//! The flag is stored, although it follows from the publications. Setting it thus waits for the table's open writers like any other
//! schema change, and a stream can tell from the descriptor whether a past commit has a log.

use crate::change::DescriptorChange;
use crate::publish::Publisher;
use crate::{rows, unattended};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, Feature, TableDescriptor, publication};
use futures::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::SqlResult;
use txn::{Db, Transaction};

/// Sets `DatabaseDescriptor::logs_all_changes`, and waits until every writer follows it. Does nothing before the upgrade to 0.11 is
/// finished. The caller must hold no lock of the database.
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

    let database = DatabaseDescriptor { logs_all_changes: is_wanted, ..database.clone() };
    let mut changes =
        table_changes(&rows::read_all(&txn).await?, &BTreeMap::from([(database_id, &database)]));
    changes.extend(before.map(|before| change_to(&before, DescriptorKind::Database(database))));
    Ok(changes)
}

/// The changes that give the tables of `databases` the right flag. `descriptors` is the whole catalog.
pub(crate) fn table_changes(
    descriptors: &[Descriptor],
    databases: &BTreeMap<u32, &DatabaseDescriptor>,
) -> Vec<DescriptorChange> {
    let (mut tables, mut temporary_schemas) = (BTreeMap::new(), BTreeSet::new());
    for descriptor in descriptors {
        match &descriptor.kind {
            Some(DescriptorKind::Table(table)) if !table.dropped => {
                tables.insert(descriptor.id, (descriptor, table));
            }
            Some(DescriptorKind::Schema(schema)) if schema.temporary.is_some() => {
                temporary_schemas.insert(descriptor.id);
            }
            _ => {}
        }
    }

    let mut changes = Vec::new();
    for (id, &(descriptor, table)) in &tables {
        let Some(database) = databases.get(&table.database_id) else { continue };
        let lineage = publication::lineage(*id, |id| tables.get(&id).map(|(_, table)| *table));
        let logs_changes = database.needs_log(&lineage) && !temporary_schemas.contains(&table.schema_id);
        if logs_changes != table.logs_changes {
            let table = TableDescriptor { logs_changes, ..table.clone() };
            changes.push(change_to(descriptor, DescriptorKind::Table(table)));
        }
    }
    changes
}

fn change_to(before: &Descriptor, kind: DescriptorKind) -> DescriptorChange {
    let after = Descriptor { version: before.version + 1, kind: Some(kind), ..before.clone() };
    DescriptorChange { id: before.id, before: Some(before.clone()), after: Some(after) }
}
