//! Keeps domiciles in step with their databases, and tells `control::removal` which of them are in use.

use catalog::names::{self, NameKind};
use catalog::region::Home;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, TableDescriptor, reserved};
use futures::future::BoxFuture;
use kv::{DomicileDescriptor, DomicileId, Key, key, request::WaitPolicy};
use prost::Message;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions};

/// The value of the hidden region column, unless a statement says otherwise.
pub(crate) fn home_region_sql(ty: datum::TypeId) -> String {
    format!("default_to_database_primary_region(gateway_region())::{ty}")
}

/// All databases, by their name rows. These are complete once the upgrade is finished.
///
/// # Errors
/// The catalog cannot be read.
pub async fn databases(db: &Db) -> SqlResult<Vec<DatabaseDescriptor>> {
    let read = |txn: Transaction| async move {
        let names = txn.scan(names::span(0, NameKind::Database, 0), ScanOptions::default()).await?;
        let ids: Vec<u32> = names.rows.iter().filter_map(|row| names::decode_id(&row.value)).collect();
        let keys: Vec<Key> = ids.iter().copied().map(reserved::descriptor_key).collect();
        Ok::<_, TxnError>((ids, txn.get_many(&keys).await?))
    };
    let (ids, stored) = db.run(TxnOptions::default(), read).await?;

    let decode = |(id, bytes): (u32, Option<kv::Bytes>)| match Descriptor::decode_checked(
        id,
        &bytes.unwrap_or_default(),
    )?
    .kind
    {
        Some(DescriptorKind::Database(database)) => Ok(database),
        _ => Err(SqlError::internal(format!("descriptor {id} has the name of a database and is none"))),
    };
    ids.into_iter().zip(stored).map(decode).collect()
}

/// Keeps new domiciles from being removed while the transaction that gives them to a database is open.
///
/// # Errors
/// 40001: the statement has taken so long that one is gone already.
pub(crate) async fn claim(txn: &Transaction, domiciles: &[DomicileId]) -> SqlResult<()> {
    if domiciles.is_empty() {
        return Ok(());
    }

    let places: Vec<Key> = domiciles.iter().copied().map(reserved::removed_domicile_key).collect();
    let tombstones = txn.get_many_for_update(&places, WaitPolicy::Block).await?;
    for (id, tombstone) in domiciles.iter().zip(tombstones) {
        if tombstone.value.is_some() {
            let text = format!("the new domicile {id} was removed as unused; run the statement again");
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }
        // The lock may be lost with its leaseholder. The write conflicts with a sweep all the same.
        txn.delete(reserved::unused_domicile_key(*id)).await?;
    }
    Ok(())
}

/// Gives the indexes of a table the parts that its database has now; says whether that changed something.
pub(crate) fn repartition(database: &DatabaseDescriptor, table: &mut TableDescriptor) -> bool {
    let (parts, mut changed) = (database.partitions(), false);
    let indexes =
        std::iter::once(&mut table.primary).chain(table.new_primary.as_deref_mut()).chain(&mut table.indexes);
    for index in indexes.filter(|i| !i.partitions.is_empty() && i.partitions != parts) {
        index.partitions.clone_from(&parts);
        changed = true;
    }
    changed
}

/// Whether these are two databases with the same primary domicile.
pub(crate) fn shares_domicile(database: &DatabaseDescriptor, other: &DatabaseDescriptor) -> bool {
    database.domicile_id == other.domicile_id && database.name != other.name
}

/// Whether `other` draws a border around the primary domicile of `database` that this one does not have.
pub(crate) fn is_overridden_by(database: &DatabaseDescriptor, other: &DatabaseDescriptor) -> bool {
    let id = DomicileId(database.domicile_id);
    shares_domicile(database, other) && other.reach(id).is_confined() && other.reach(id) != database.reach(id)
}

/// Writes the descriptors of a database's domiciles, which the placement driver follows. A domicile that one of the `others` confines
/// keeps that border.
///
/// # Errors
/// As writes of the transaction.
pub(crate) async fn write_domiciles(
    txn: &Transaction,
    database: &DatabaseDescriptor,
    others: &[DatabaseDescriptor],
    voters: u32,
) -> Result<(), TxnError> {
    let confining = others.iter().find(|other| is_overridden_by(database, other));
    let describe = |home| match (home, confining) {
        (Home::Primary, Some(other)) => other.domicile(home, voters),
        _ => database.domicile(home, voters),
    };
    let wanted: Vec<_> = database.homes().into_iter().map(describe).collect();
    let places: Vec<_> = wanted.iter().map(|domicile| key::domicile_row(domicile.id())).collect();
    // With locks: one that was made for this transaction has its row since a moment after its beginning.
    let stored = txn.get_many_for_update(&places, WaitPolicy::Block).await?;
    for ((wanted, place), old) in wanted.into_iter().zip(places).zip(stored) {
        let old = old.value.and_then(|b| DomicileDescriptor::decode(b).ok());
        let version = old.as_ref().map_or(0, |d| d.version);
        if old.as_ref() != Some(&DomicileDescriptor { version, ..wanted.clone() }) {
            txn.put(place, DomicileDescriptor { version: version + 1, ..wanted }.encode_to_vec()).await?;
        }
    }
    Ok(())
}

/// The domiciles of all databases, tables and sequences that are not dropped.
///
/// # Errors
/// The catalog cannot be read.
pub fn used_domiciles(db: &Db) -> BoxFuture<'_, SqlResult<BTreeSet<DomicileId>>> {
    Box::pin(async move {
        let mut used = BTreeSet::new();
        for row in db.scan(reserved::descriptor_span(), ScanOptions::default()).await?.rows {
            let id = row.key.last_chunk::<4>().map_or(0, |bytes| u32::from_be_bytes(*bytes));
            used.extend(match Descriptor::decode_checked(id, &row.value)?.kind {
                Some(DescriptorKind::Database(database)) if !database.dropped => {
                    database.homes().into_iter().map(|home| database.domicile(home, 0).id()).collect()
                }
                Some(DescriptorKind::Table(table)) if !table.dropped => table.domiciles(),
                Some(DescriptorKind::Sequence(sequence)) if !sequence.dropped => {
                    vec![DomicileId(sequence.domicile_id)]
                }
                _ => Vec::new(),
            });
        }
        Ok(used)
    })
}
