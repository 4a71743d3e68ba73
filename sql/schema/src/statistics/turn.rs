//! The cluster's one turn to analyse automatically, and the switch that withholds it.
//!
//! The turn is a row that says until when it is taken. It only saves work, so nothing breaks if two routers think that they have it.

use super::store::{kind_of, table_of};
use catalog::{DescriptorKind, TableDescriptor, reserved};
use kv::{Key, Timestamp};
use std::time::Duration;
use tables::SqlResult;
use tokio::time::{Instant, sleep};
use txn::{Db, TxnError, TxnOptions};

/// How long a router that has died keeps the turn.
const HELD_NS: u64 = 30_000_000_000;
const RENEW_EVERY: Duration = Duration::from_secs(10);
/// After a run nobody gets the turn for so many times as long as the run took.
const PAUSE_PER_WORK: u32 = 4;
const OFF: &[u8] = b"off";

fn switch_key() -> Key {
    reserved::setting_key("meridian.autovacuum")
}

/// ALTER SYSTEM SET autovacuum.
pub async fn set_switch(db: &Db, is_on: bool) -> SqlResult<()> {
    Ok(db.put(switch_key(), if is_on { b"on" } else { OFF }).await?)
}

pub async fn is_switched_on(db: &Db) -> SqlResult<bool> {
    Ok(db.get(switch_key()).await?.as_deref() != Some(OFF))
}

/// A table and the version of its descriptor as they were at `at`, unless it is temporary or a view.
pub async fn lasting_table(db: &Db, id: u32, at: Timestamp) -> SqlResult<Option<(TableDescriptor, u64)>> {
    let reader = db.begin(TxnOptions { name: "analyze".to_owned(), start: Some(at), ..Default::default() });
    let Some((table, version)) = table_of(id, reader.get(reserved::descriptor_key(id)).await?) else {
        return Ok(None);
    };

    let schema = kind_of(table.schema_id, reader.get(reserved::descriptor_key(table.schema_id)).await?);
    let is_lasting = matches!(schema, Some(DescriptorKind::Schema(schema)) if schema.temporary.is_none());
    Ok((is_lasting && !table.is_plain_view()).then_some((table, version)))
}

/// Runs `work` in the turn. `None`: another router has it, or the pause after the last run is not over.
pub async fn in_turn<T>(db: &Db, work: impl Future<Output = T>) -> SqlResult<Option<T>> {
    let key = reserved::analysis_turn_key();
    let from_now = |ns: u64| db.clock().now().to_timestamp().add_ns(ns);
    let stored = db.get(key.clone()).await?;
    if stored.as_ref().is_some_and(|until| Timestamp::decode(until).is_ok_and(|until| until > from_now(0))) {
        return Ok(None);
    }
    match db.cput(key.clone(), from_now(HELD_NS).encode().to_vec(), stored).await {
        Err(TxnError::ConditionFailed { .. }) => return Ok(None),
        taken => taken?,
    }

    let renew = async {
        loop {
            sleep(RENEW_EVERY).await;
            if let Err(error) = db.put(key.clone(), from_now(HELD_NS).encode().to_vec()).await {
                tracing::debug!(%error, "the turn to analyse was not renewed");
            }
        }
    };
    let begun = Instant::now();
    let done = tokio::select! {
        biased;
        done = work => done,
        never = renew => never,
    };

    let pause = begun.elapsed() * PAUSE_PER_WORK;
    db.put(key, from_now(pause.as_nanos() as u64).encode().to_vec()).await?;
    Ok(Some(done))
}
