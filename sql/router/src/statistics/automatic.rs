//! Analyses the tables that are due, one at a time in the whole cluster. While none is, it sends nothing.

use super::cache::AGE_MAX;
use super::changes::THRESHOLD_ROWS;
use super::exchange;
use crate::server::Services;
use catalog::TableDescriptor;
use futures::future::BoxFuture;
use kv::{Timestamp, timestamp::CLOSED_LAG_NS};
use schema::statistics::store::{Present, Stored, Updates};
use schema::statistics::{Analyst, Request, Trigger, turn};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::SqlResult;
use tokio::time::sleep;

/// How often the router looks at its own counters, and after how long it goes on when it has just dealt with a table.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const NEXT_TABLE_AFTER: Duration = Duration::from_millis(100);
/// How often a pass looks whether it is still of use.
const REWRITE_LOOK_EVERY: Duration = Duration::from_millis(500);

/// Keeps the router's statistics fresh for as long as the returned future runs.
pub fn upkeep(services: Arc<Services>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // A statement that always takes its shortcut would never notice the age of its statistics.
        let age = async {
            loop {
                sleep(AGE_MAX).await;
                forget_hidden_values(&services);
                services.analyses.have_plans_checked();
            }
        };
        tokio::join!(age, analyse_due_tables(&services));
    })
}

/// Frees the values that a narrower border has left in this router's memory. Plans and `pg_stats` ignore them from the start.
fn forget_hidden_values(services: &Services) {
    let Some(catalog) = services.catalog.cache().and_then(|cache| cache.current()) else { return };
    let (region, mut hidden) = (&services.options.region, BTreeSet::new());
    for (_, database) in catalog.databases() {
        hidden.extend(database.domiciles().into_iter().filter(|id| !database.reach(*id).allows(region)));
    }
    services.analyses.forget_values_of(&hidden);
}

fn now(services: &Services) -> Timestamp {
    services.db.clock().now().to_timestamp()
}

async fn analyse_due_tables(services: &Arc<Services>) {
    if !services.options.auto_analyze {
        return;
    }

    let mut pause = LOOK_EVERY;
    loop {
        runtime::beat::pause(pause).await;
        pause = LOOK_EVERY;
        let Some(id) = services.changes.next_due(now(services)) else { continue };

        match attend_to(services, id).await {
            Ok(next) => pause = next,
            Err(error) => {
                tracing::debug!(table = id, code = %error.code(), "the table is analysed later");
                services.changes.postpone(id, now(services));
            }
        }
    }
}

/// Returns how long to pause.
async fn attend_to(services: &Arc<Services>, id: u32) -> SqlResult<Duration> {
    let (db, at) = (&services.db, now(services).saturating_sub_ns(CLOSED_LAG_NS));
    if !turn::is_switched_on(db).await? {
        // The changes are forgotten, or an idle router would keep asking.
        while let Some(id) = services.changes.next_due(now(services)) {
            services.changes.note_analysis(id, Timestamp::MAX, 0);
        }
        return Ok(LOOK_EVERY);
    }
    let Some((table, version)) = turn::lasting_table(db, id, at).await? else {
        services.changes.note_analysis(id, Timestamp::MAX, 0);
        return Ok(NEXT_TABLE_AFTER);
    };
    if still_due(services, id, &table, version).await?.is_none() {
        return Ok(NEXT_TABLE_AFTER);
    }

    match turn::in_turn(db, Box::pin(analyse(services, id, &table, version, at))).await? {
        Some(analysed) => analysed.map(|()| NEXT_TABLE_AFTER),
        None => Ok(LOOK_EVERY),
    }
}

/// Compares the changes with the stored statistics, which another router may have renewed. `table` and its `version` are those of the
/// time at which the rows would be read.
async fn still_due(
    services: &Services,
    id: u32,
    table: &TableDescriptor,
    version: u64,
) -> SqlResult<Option<Present>> {
    let present = Present::read(&services.db, table.database_id, &[id]).await?;
    match present.tables.get(&id) {
        None => services.changes.note_analysis(id, Timestamp::MAX, 0),
        // Its rows may have gone to another index or region since, or are on their way, so it has not been quiet.
        Some(stored) if stored.version != version || is_being_rewritten(&stored.table) => {
            services.changes.note_unrest(id, now(services));
            return Ok(None);
        }
        Some(stored) => {
            if let Some(counts) = stored.counts.as_ref().filter(|counts| counts.describe(table)) {
                services.changes.note_analysis(id, counts.at, counts.rows());
            }
        }
    }
    Ok(services.changes.is_due(id, now(services)).then_some(present))
}

async fn analyse(
    services: &Arc<Services>,
    id: u32,
    table: &TableDescriptor,
    version: u64,
    at: Timestamp,
) -> SqlResult<()> {
    let Some(present) = still_due(services, id, table, version).await? else { return Ok(()) };
    let Some(stored) = present.tables.get(&id) else { return Ok(()) };
    let analyst = Analyst {
        db: &services.db,
        database: &present.database,
        region: &services.options.region,
        at,
        trigger: Trigger::Automatic,
        long_passes: Default::default(),
    };
    let request = Request { table_id: id, table: &stored.table, column_ids: None, writer: None };
    let analysis = tokio::select! {
        biased;
        analysis = analyst.analyze(request) => analysis?,
        () = await_rewrite(services, id, table) => {
            services.changes.note_unrest(id, now(services));
            return Ok(());
        }
    };

    // A new table that is nearly empty may be filled at any moment, and a plan for no rows would be the worst then.
    let rows = analysis.counts.rows();
    if stored.counts.is_some() || rows > THRESHOLD_ROWS {
        let updates = Updates::from([(id, Some(Arc::new(analysis)))]);
        exchange::publish(services, table.database_id, at, updates).await?;
        tracing::debug!(table = id, rows, "the table is analysed");
    }
    services.changes.note_analysis(id, at, rows);
    Ok(())
}

/// Returns when a table is dropped or a rewrite of it has begun. Statistics of its present rows would be thrown away then.
async fn await_rewrite(services: &Services, id: u32, table: &TableDescriptor) {
    let is_rewritten =
        |stored: &Stored| stored.table.primary.id != table.primary.id || is_being_rewritten(&stored.table);
    loop {
        sleep(REWRITE_LOOK_EVERY).await;
        let present = Present::read(&services.db, table.database_id, &[id]).await;
        if present.is_ok_and(|present| present.tables.get(&id).is_none_or(is_rewritten)) {
            return;
        }
    }
}

fn is_being_rewritten(table: &TableDescriptor) -> bool {
    table.new_primary.is_some() || table.rewritten_versions().any(|own| own.running_rewrite().is_some())
}
