//! Keeps a temporary slot for as long as its session lasts. If the router dies, the slot expires and any other router removes it.

use super::caller::Caller;
use super::store;
use catalog::slot::Slot;
use schema::claim::change_row;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use txn::Db;

pub const EXPIRES_AFTER_NS: u64 = 30_000_000_000;
const RENEW_EVERY: Duration = Duration::from_secs(5);
/// The check for the session is local to the router.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// Ends when the slot is gone.
pub async fn keep(db: Db, owner: Caller, slot: Slot) {
    let (key, mut renewed) = (Slot::key_of(&slot.name), Instant::now());
    while owner.is_connected() {
        sleep(CHECK_EVERY).await;
        if renewed.elapsed() < RENEW_EVERY {
            continue;
        }

        renewed = Instant::now();
        let expiration = db.clock().now().to_timestamp().add_ns(EXPIRES_AFTER_NS);
        let renew = |row: &mut Slot| {
            if row.created == slot.created
                && let Some(owner) = &mut row.owner
            {
                owner.expiration = expiration;
            }
        };
        let stored = change_row(&db, &key, None, renew).await;
        if stored.is_ok_and(|row| row.is_none_or(|row| row.created != slot.created)) {
            return;
        }
    }

    if let Err(error) = store::discard(&db, &slot).await {
        tracing::debug!(slot = slot.name, %error, "a temporary slot stays until it expires");
    }
}
