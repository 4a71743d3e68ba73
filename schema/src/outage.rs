//! What schema changes do while a region is missing, and what may be given up with it.

use super::jobs;
use super::store::KvCatalogStore;
use catalog::job::Job;
use catalog::{Descriptor, DescriptorKind, reserved};
use kv::DomicileId;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, ScanOptions};

/// A job of this age has done work that is worth waiting with. It is longer than it takes to notice a missing region.
const WORTH_KEEPING_NS: u64 = 30_000_000_000;

/// # Errors
/// 57P03: no cell of one of the regions answers.
pub(super) async fn must_answer(db: &Db, regions: &[String]) -> SqlResult<()> {
    match db.missing_regions(regions).await.first() {
        Some(region) => Err(SqlError::new(
            SqlState::CANNOT_CONNECT_NOW,
            format!("no cell of region \"{region}\" answers"),
        )),
        None => Ok(()),
    }
}

/// Decides about a job that has met `error`. If a missing region is the cause, a young job fails, so that its statement says so
/// and nothing queues behind it. An older job is tried again, and SHOW JOBS says what it waits for.
pub(super) async fn judge(store: &KvCatalogStore, job: &Job, error: SqlError) -> SqlError {
    if !txn::route::names_missing_region(&error.0.message) || error.code() != SqlState::CANNOT_CONNECT_NOW {
        return error;
    }

    if store.db.clock().now().to_timestamp() < job.created.add_ns(WORTH_KEEPING_NS) {
        return SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, error.0.message).with_hint(
            "If the region is lost for good, drop the tables that have rows there, and then the region.",
        );
    }
    jobs::show_waiting(&store.db, job.id, &error.0.message).await.err().unwrap_or(error)
}

/// The domiciles of all databases, tables and sequences that are not dropped.
///
/// # Errors
/// The catalog cannot be read.
pub async fn used_domiciles(db: &Db) -> SqlResult<BTreeSet<DomicileId>> {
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
}
