//! Reads descriptors and counters past the cache.

use catalog::names::{self, NameKind};
use catalog::{ClusterVersion, Descriptor, DescriptorKind, Feature, reserved};
use futures::future::BoxFuture;
use kv::{Key, Span, reply::Row, request::WaitPolicy};
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions, Transaction, TxnOptions};

/// Rows that one read brings.
const PAGE_ROWS: u64 = 2_000;

/// A reader at the clock's present time. It never restarts, but may miss a commit that a faster clock has dated.
pub fn reader_at_present(db: &Db) -> Transaction {
    db.begin(TxnOptions { start: Some(db.clock().now().to_timestamp()), ..Default::default() })
}

/// The stored descriptors with these ids, in their order.
pub async fn read(txn: &Transaction, ids: &[u32]) -> SqlResult<Vec<Option<Descriptor>>> {
    let keys: Vec<Key> = ids.iter().map(|id| reserved::descriptor_key(*id)).collect();
    let rows = ids.iter().zip(txn.get_many(&keys).await?);
    rows.map(|(id, row)| Ok(row.map(|bytes| Descriptor::decode_checked(*id, &bytes)).transpose()?)).collect()
}

/// All stored descriptors by ascending id, the dropped ones too.
pub async fn read_all(txn: &Transaction) -> SqlResult<Vec<Descriptor>> {
    let decode = |row: Row| {
        let id = row.key.last_chunk::<4>().map_or(0, |bytes| u32::from_be_bytes(*bytes));
        Ok(Descriptor::decode_checked(id, &row.value)?)
    };
    scan_all(txn, reserved::descriptor_span()).await?.into_iter().map(decode).collect()
}

/// The descriptors whose names lie in `spans`, by ascending id. Before there are name rows it must read all descriptors.
pub async fn read_named(txn: &Transaction, spans: &[Span]) -> SqlResult<Vec<Descriptor>> {
    if !stored_cluster_version(txn).await?.allows(Feature::IndependentChanges) {
        let is_meant = |key: Key| spans.iter().any(|span| span.contains(&key));
        let mut all = read_all(txn).await?;
        all.retain(|descriptor| descriptor.kind.iter().flat_map(names::of).any(|name| is_meant(name.key())));
        return Ok(all);
    }

    let ids = Vec::from_iter(ids_in(txn, spans).await?);
    Ok(read(txn, &ids).await?.into_iter().flatten().collect())
}

/// A database, the objects in it that are not dropped, and all roles, by ascending id. It reads nothing of other databases.
///
/// # Errors
/// The system domicile cannot be read.
pub fn read_database(txn: &Transaction, id: u32) -> BoxFuture<'_, SqlResult<Vec<Descriptor>>> {
    Box::pin(async move {
        let spans = [names::span(0, NameKind::Role, 0), names::database_span(id)];
        let mut all = read_named(txn, &spans).await?;
        all.extend(read(txn, &[id]).await?.into_iter().flatten());
        all.sort_by_key(|descriptor| descriptor.id);
        Ok(all)
    })
}

/// The ids in the rows of names or of mentions that lie in `spans`.
pub async fn ids_in(txn: &Transaction, spans: &[Span]) -> SqlResult<BTreeSet<u32>> {
    let mut ids = BTreeSet::new();
    for mut page in txn.scan_many(spans, ScanOptions::default()).await? {
        if let Some(rest) = page.resume {
            page.rows.extend(scan_all(txn, rest).await?);
        }
        ids.extend(page.rows.iter().filter_map(|row| names::decode_id(&row.value)));
    }
    Ok(ids)
}

/// All rows of a span, read page by page.
pub async fn scan_all(txn: &Transaction, span: Span) -> SqlResult<Vec<Row>> {
    let (mut rows, mut rest) = (Vec::new(), Some(span));
    while let Some(span) = rest {
        let page = txn.scan(span, ScanOptions { keys_max: PAGE_ROWS, ..Default::default() }).await?;
        rows.extend(page.rows);
        rest = page.resume;
    }
    Ok(rows)
}

pub async fn stored_cluster_version(txn: &Transaction) -> SqlResult<ClusterVersion> {
    match read(txn, &[reserved::CLUSTER_ID]).await?.pop().flatten().map(|descriptor| descriptor.kind) {
        None => Ok(ClusterVersion::default()),
        Some(Some(DescriptorKind::Cluster(cluster))) => Ok(cluster.into()),
        Some(_) => Err(SqlError::internal("the cluster's descriptor is of another kind")),
    }
}

/// Locks the catalog's version, so that no other change of the cluster commits before `txn` ends.
pub async fn locked_version(txn: &Transaction) -> SqlResult<u64> {
    let counter = txn.get_for_update(reserved::catalog_version_key(), WaitPolicy::Block).await?.value;
    counter_value(counter.as_deref())
}

/// The value of a counter row (8 bytes, big-endian); 0 before it is first written.
pub fn counter_value(row: Option<&[u8]>) -> SqlResult<u64> {
    let Some(bytes) = row else { return Ok(0) };
    let bytes: [u8; 8] = bytes.try_into().map_err(|_| SqlError::internal("a counter is not 8 bytes long"))?;
    Ok(u64::from_be_bytes(bytes))
}
