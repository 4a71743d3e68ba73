//! Moves statistics between the store, this router's cache and the other routers.

use super::cache::Ticket;
use crate::backends::ask;
use crate::server::Services;
use kv::Timestamp;
use schema::statistics::store::{self, BATCH_TABLES_MAX, Present, Updates};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tables::SqlResult;

/// When values take longer, plans go by the counts meanwhile.
const VALUES_WAIT: Duration = Duration::from_millis(250);

/// Starts to load those of the tables whose statistics are not in memory, or are old.
pub fn request(services: &Arc<Services>, database_id: u32, ids: &[u32]) {
    let (ticket, due) = services.analyses.begin_load(ids);
    for ids in due.chunks(BATCH_TABLES_MAX) {
        tokio::spawn(load(services.clone(), database_id, ticket, ids.to_vec()));
    }
}

async fn load(services: Arc<Services>, database_id: u32, ticket: Ticket, ids: Vec<u32>) {
    let (db, cache, region) = (&services.db, &services.analyses, &services.options.region);
    let present = match Present::read(db, database_id, &ids).await {
        Ok(present) => present,
        Err(error) => {
            tracing::debug!(error = %error.0.message, "statistics are loaded later");
            return cache.end_load(ticket, &ids, None);
        }
    };

    let mut reading = pin!(present.with_values(db, region));
    let (found, is_complete) = match tokio::time::timeout(VALUES_WAIT, &mut reading).await {
        Ok(read) => read,
        Err(_) => {
            cache.offer(ticket, &present.without_values(region));
            reading.await
        }
    };
    if !is_complete {
        cache.offer(ticket, &found);
    }
    cache.end_load(ticket, &ids, is_complete.then_some(&found));

    for id in present.tables.keys().filter(|id| !found.contains_key(id)) {
        services.changes.note_missed(*id, db.clock().now().to_timestamp());
    }
}

/// Stores statistics that have seen the changes up to `at`. This router plans with them at once, and the others when they hear of it.
///
/// # Errors
/// A domicile cannot be written.
pub async fn publish(
    services: &Arc<Services>,
    database_id: u32,
    at: Timestamp,
    mut updates: Updates,
) -> SqlResult<()> {
    while !updates.is_empty() {
        let batch = std::iter::from_fn(|| updates.pop_first()).take(BATCH_TABLES_MAX).collect();
        let stored = store::write(&services.db, database_id, &services.options.region, batch).await?;
        if stored.is_empty() {
            continue;
        }

        services.analyses.put(&stored);
        let ids: Vec<u32> = stored.into_keys().collect();
        ids.iter().for_each(|id| services.changes.note_analysis(*id, at, 0));
        let services = services.clone();
        tokio::spawn(async move { ask::announce_statistics(&services, ids, at).await });
    }
    Ok(())
}

/// Another router has published statistics.
pub fn hear(services: &Services, ids: &[u32], at: Timestamp) {
    services.analyses.outdate(ids);
    ids.iter().for_each(|id| services.changes.note_analysis(*id, at, 0));
}
