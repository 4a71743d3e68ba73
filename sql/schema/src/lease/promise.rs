//! The lease of releases before 0.4, which routers take until the upgrade is finished.
//!
//! A router promises in a row to use one version of the catalog, or newer ones, only in transactions that commit below an expiration.
//! It renews the promise on the newest version only. A schema change waits until no promise on an older version is alive.

use catalog::{descriptor::CatalogLease, reserved};
use kv::{Timestamp, reply::Row};
use prost::Message;
use runtime::watch::{self, Kind, Subject};
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions, TxnError};

/// How often a waiting schema change looks.
const POLL: Duration = Duration::from_millis(20);

pub async fn make(db: &Db, router_id: u64, version: u64, expiration: Timestamp) -> Result<(), TxnError> {
    let promise = CatalogLease { router_id, version, expiration };
    db.put(reserved::catalog_lease_key(router_id, version), promise.encode_to_vec()).await
}

pub async fn withdraw(db: &Db, router_id: u64, version: u64) -> Result<(), TxnError> {
    let key = &reserved::catalog_lease_key(router_id, version);
    db.run(Default::default(), |txn| async move { txn.delete(key.clone()).await }).await
}

/// Removes a promise, unless it has been made again since it was read.
async fn remove_lapsed(db: &Db, row: &Row) -> Result<(), TxnError> {
    db.run(Default::default(), |txn| async move {
        if txn.get(row.key.clone()).await?.as_ref() == Some(&row.value) {
            txn.delete(row.key.clone()).await?;
        }
        Ok(())
    })
    .await
}

/// Whether a promise on a version below `version` is alive. Removes those that have expired.
pub async fn has_older(db: &Db, version: u64) -> SqlResult<bool> {
    let now = db.clock().now().to_timestamp();
    for row in &db.scan(reserved::catalog_lease_span(), ScanOptions::default()).await?.rows {
        let promise = CatalogLease::decode(&row.value[..])
            .map_err(|e| SqlError::internal(format!("a catalog lease is malformed: {e}")))?;
        if promise.version >= version {
            continue;
        }

        // The clock of its router may be behind by the maximum offset.
        if now <= promise.expiration.add_ns(db.clock().max_offset_ns()) {
            return Ok(true);
        }
        remove_lapsed(db, row).await?;
    }
    Ok(false)
}

/// Waits until nobody may use a version below `version` by a promise.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn wait_for_older(db: &Db, version: u64) -> SqlResult<()> {
    let _wait = watch::begin(Kind::OldCatalog, Subject::Version(version));
    while has_older(db, version).await? {
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
