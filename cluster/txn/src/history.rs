//! Holds the collection of old versions back while a long pass reads at one timestamp.
//!
//! A short pass writes no hold, because every cell keeps versions for ten minutes at least.

use crate::{Db, TxnError};
use kv::Timestamp;
use kv_client::holds;
use std::time::Duration;

/// The age at which a timestamp gets its hold, and the time between two renewals.
const RENEW_NS: u64 = 60 * 1_000_000_000;
/// How long a hold outlives its last renewal, so that another worker can go on with the pass.
const EXPIRY_NS: u64 = 60 * RENEW_NS;

/// Runs `work`, and keeps `at` readable meanwhile and for an hour afterwards.
pub async fn keep<T>(db: &Db, at: Timestamp, work: impl Future<Output = T>) -> T {
    tokio::select! {
        biased;
        done = work => done,
        never = renew(db, at) => match never {},
    }
}

async fn renew(db: &Db, at: Timestamp) -> std::convert::Infallible {
    loop {
        let now = db.clock().now().to_timestamp();
        let value = holds::encode(at, now.add_ns(EXPIRY_NS));
        if now >= at.add_ns(RENEW_NS)
            && let Err(error) = db.put(holds::key_of(at), value).await
        {
            tracing::warn!(%at, %error, "old versions could not be held for a pass; trying again in a minute");
        }
        tokio::time::sleep(Duration::from_nanos(RENEW_NS)).await;
    }
}

/// Whether a hold still keeps `at` readable.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn is_kept(db: &Db, at: Timestamp) -> Result<bool, TxnError> {
    let Some(value) = db.get(holds::key_of(at)).await? else { return Ok(false) };
    Ok(holds::decode(&value)?.1 > db.clock().now().to_timestamp())
}

/// Ends the hold of `at` now.
///
/// # Errors
/// The system domicile cannot be written; the hold expires by itself.
pub async fn give_up(db: &Db, at: Timestamp) -> Result<(), TxnError> {
    Ok(holds::remove(&**db.sender(), holds::key_of(at)).await?)
}
