//! Holds the collection of old versions back.
//!
//! | who                          | how     | holds          | ends                                      |
//! |------------------------------|---------|----------------|-------------------------------------------|
//! | a long pass at one timestamp | `keep`  | every domicile | an hour after the pass                    |
//! | an owner, such as a backup   | `place` | some domiciles | by `release`, or at the hold's greatest age |
//!
//! A short pass writes no hold, because every cell keeps versions for ten minutes at least. No hold brings versions back, and safety
//! does not rest on one: a read of what may be gone fails with `BelowCollection`.

use crate::{Db, ScanOptions, Transaction, TxnError, TxnOptions};
use kv::Timestamp;
use kv_client::holds;
use prost::Message;
use std::time::Duration;

pub use kv_client::holds::Hold;

/// The greatest age of a hold, unless its owner has a reason for another.
pub const AGE_MAX: Duration = Duration::from_secs(24 * 3_600);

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

/// Replaces the hold of its owner. Every cell must be of release 0.9 or later, since older ones do not look at it.
///
/// # Errors
/// The system domicile cannot be written. Placing it again is harmless.
pub async fn place(db: &Db, hold: &Hold) -> Result<(), TxnError> {
    db.put(Hold::key_of(&hold.owner), hold.encode_to_vec()).await
}

/// Ends the hold of an owner, if it has one.
///
/// # Errors
/// The system domicile cannot be written.
pub async fn release(db: &Db, owner: &str) -> Result<(), TxnError> {
    Ok(holds::remove(&**db.sender(), Hold::key_of(owner)).await?)
}

/// The holds of all owners, also those that have expired lately.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn all(db: &Db) -> Result<Vec<Hold>, TxnError> {
    let page = db.scan(Hold::span(), ScanOptions::default()).await?;
    page.rows.iter().map(|row| Hold::of_row(&row.value).map_err(TxnError::from)).collect()
}

/// Removes a hold, unless its owner has changed it since it was `seen`.
///
/// # Errors
/// The system domicile cannot be written.
pub async fn forget(db: &Db, seen: &Hold) -> Result<(), TxnError> {
    let forget = |txn: Transaction| async move {
        let key = Hold::key_of(&seen.owner);
        if txn.get(key.clone()).await?.is_some_and(|stored| stored == seen.encode_to_vec()) {
            txn.delete(key).await?;
        }
        Ok::<_, TxnError>(())
    };
    db.run(TxnOptions::default(), forget).await
}
