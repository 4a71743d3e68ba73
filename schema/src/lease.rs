//! A router's promises: it uses catalog version V, or a newer one, only in transactions that commit below a published expiration.
//! A schema change waits until no promise on an older version is alive.
//!
//! "Or a newer one" spares each router two round trips for each change: it goes by a new version as soon as it has read it, and
//! then promises the new one in the place of the old.

use catalog::{descriptor::CatalogLease, reserved};
use kv::{Timestamp, reply::Row};
use prost::Message;
use std::time::Duration;
use tables::error::SqlResult;
use txn::watch::{self, Kind, Subject};
use txn::{Db, ScanOptions, TxnError};

/// How long a promise holds. A transaction that runs longer takes the newest expiration of its version at commit.
pub const LEASE_NS: u64 = 10_000_000_000;
/// A promise in use is renewed this long before its end.
pub const RENEW_BEFORE_NS: u64 = 5_000_000_000;
/// What ends sooner is not begun with.
const GOOD_NS: u64 = 1_000_000_000;
/// How often a waiting schema change looks.
const POLL: Duration = Duration::from_millis(20);

/// Whether a promise that ends at `expiration` is good for a while.
pub fn is_good(expiration: Timestamp, now: Timestamp) -> bool {
    now.add_ns(GOOD_NS) < expiration
}

/// Changes of a router's promises. They come at once, so that none is missing in between.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Due {
    pub promise: Option<u64>,
    /// Nothing uses these versions by their promises any more.
    pub withdraw: Vec<u64>,
}

/// Publishes what is due; a new promise holds until the returned timestamp.
///
/// # Errors
/// The system domicile cannot be written; what was to be taken back then ends by itself.
pub async fn publish(db: &Db, router_id: u64, due: &Due) -> Result<Timestamp, TxnError> {
    let expiration = db.clock().now().to_timestamp().add_ns(LEASE_NS);
    db.run(Default::default(), |txn| async move {
        if let Some(version) = due.promise {
            let lease = CatalogLease { router_id, version, expiration };
            txn.put(reserved::catalog_lease_key(router_id, version), lease.encode_to_vec()).await?;
        }
        for version in &due.withdraw {
            txn.delete(reserved::catalog_lease_key(router_id, *version)).await?;
        }
        Ok(expiration)
    })
    .await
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

/// Waits until nobody may use a version below `version` any more, and removes what has expired.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn wait_for_older(db: &Db, version: u64) -> SqlResult<()> {
    let _wait = watch::begin(Kind::OldCatalog, Subject::Version(version));
    loop {
        let now = db.clock().now().to_timestamp();
        let page = db.scan(reserved::catalog_lease_span(), ScanOptions::default()).await?;
        let mut alive = false;
        for row in &page.rows {
            let lease = CatalogLease::decode(&row.value[..]).map_err(|e| {
                tables::error::SqlError::internal(format!("a catalog lease is malformed: {e}"))
            })?;
            if lease.version >= version {
                continue;
            }
            // A clock may be behind by the maximum offset: until then its router may still think the lease good.
            if now > lease.expiration.add_ns(db.clock().max_offset_ns()) {
                remove_lapsed(db, row).await?;
            } else {
                alive = true;
            }
        }
        if !alive {
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
    }
}
