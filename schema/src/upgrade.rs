//! Reads and raises the cluster's version in the catalog, which opens the gate of `catalog::version`.

use super::{editor, lease};
use catalog::{ClusterVersion, Descriptor, DescriptorKind, reserved};
use kv::Bytes;
use prost::Message;
use tables::error::{SqlError, SqlResult, came_of};
use txn::{Db, Transaction};

/// The version that the catalog records.
///
/// # Errors
/// The system domicile cannot be read, or a newer release wrote the version.
pub async fn cluster_version(db: &Db) -> SqlResult<ClusterVersion> {
    decode(db.get(reserved::descriptor_key(reserved::CLUSTER_ID)).await?)
}

/// Raises the version to that of this binary, and waits until every router uses it. The caller makes sure that no older binary can
/// reach the cluster any more.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub async fn raise_cluster_version(db: &Db) -> SqlResult<()> {
    let raised = db.run(Default::default(), |txn| async move { came_of(raise(&txn).await) });
    match raised.await?? {
        Some(catalog_version) => lease::promise::wait_for_older(db, catalog_version).await,
        None => Ok(()),
    }
}

/// Returns the new version of the catalog, or `None` if there was nothing to raise.
async fn raise(txn: &Transaction) -> SqlResult<Option<u64>> {
    let key = reserved::descriptor_key(reserved::CLUSTER_ID);
    if decode(txn.get(key.clone()).await?)? >= ClusterVersion::CURRENT {
        return Ok(None);
    }

    let catalog_version = editor::locked_version(txn).await? + 1;
    txn.put(key, ClusterVersion::CURRENT.descriptor().encode_to_vec()).await?;
    txn.put(reserved::catalog_version_key(), catalog_version.to_be_bytes().to_vec()).await?;
    Ok(Some(catalog_version))
}

fn decode(stored: Option<Bytes>) -> SqlResult<ClusterVersion> {
    let Some(bytes) = stored else { return Ok(ClusterVersion::default()) };
    match Descriptor::decode_checked(reserved::CLUSTER_ID, &bytes)?.kind {
        Some(DescriptorKind::Cluster(cluster)) => Ok(cluster.into()),
        _ => Err(SqlError::internal("the cluster's descriptor is of another kind")),
    }
}
