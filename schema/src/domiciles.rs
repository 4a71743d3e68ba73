//! The catalog's part in removing unused domiciles, which `control::removal` does.

use catalog::names::{self, NameKind};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, reserved};
use kv::{DomicileId, Key, request::WaitPolicy};
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions};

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
