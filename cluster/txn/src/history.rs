//! Holds the collection of old versions back while a long pass reads at one timestamp.
//!
//! A hold is a row of the system domicile: the timestamp, and when the hold expires unless it is renewed. Cells read these rows
//! before they collect. A short pass writes none, because every cell keeps versions for ten minutes at least.

use crate::{Db, Sender, TxnError, resolve::system_header};
use kv::{
    BatchRequest, DomicileId, Key, KvError, Reply, Request, Timestamp,
    error::Message,
    key,
    request::{Delete, Scan},
};
use std::time::Duration;

/// The age at which a timestamp gets its hold, and the time between two renewals.
const RENEW_NS: u64 = 60 * 1_000_000_000;
/// How long a hold outlives its last renewal, so that another worker can go on with the pass.
const EXPIRY_NS: u64 = 60 * RENEW_NS;
const READ_TIMEOUT_MS: u64 = 5_000;

fn hold_key(at: Timestamp) -> Key {
    key::system_row(key::TABLE_HISTORY_HOLD, at.wall_ns)
}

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
        let value = [at.encode(), now.add_ns(EXPIRY_NS).encode()].concat();
        if now >= at.add_ns(RENEW_NS)
            && let Err(error) = db.put(hold_key(at), value).await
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
    let Some(value) = db.get(hold_key(at)).await? else { return Ok(false) };
    Ok(decode(&value)?.1 > db.clock().now().to_timestamp())
}

/// Ends the hold of `at` now.
///
/// # Errors
/// The system domicile cannot be written; the hold expires by itself.
pub async fn give_up(db: &Db, at: Timestamp) -> Result<(), TxnError> {
    Ok(remove(&**db.sender(), hold_key(at)).await?)
}

/// The oldest timestamp that is held, or `Timestamp::MAX`. Removes the holds that have expired.
///
/// # Errors
/// The system domicile cannot be reached: collect nothing.
pub async fn oldest_held(sender: &dyn Sender, now: Timestamp) -> Result<Timestamp, KvError> {
    let span = key::index_span(DomicileId::SYSTEM, key::TABLE_HISTORY_HOLD, 1);
    let scan = Request::Scan(Scan { span, ..Default::default() });
    let mut reply = sender.send(BatchRequest::new(system_header(READ_TIMEOUT_MS), [scan])).await?;
    let Some(Reply::Scan(holds)) = reply.replies.pop().and_then(|r| r.reply) else {
        return Err(KvError::bug("a scan was not answered by rows"));
    };

    for row in holds.rows {
        let (at, expiry) = decode(&row.value)?;
        if expiry > now {
            return Ok(at);
        }
        remove(sender, row.key).await?;
    }
    Ok(Timestamp::MAX)
}

async fn remove(sender: &dyn Sender, key: Key) -> Result<(), KvError> {
    let delete = Request::Delete(Delete { key, sequence: 0 });
    sender.send(BatchRequest::new(system_header(READ_TIMEOUT_MS), [delete])).await.map(drop)
}

/// The held timestamp and the expiry.
fn decode(value: &[u8]) -> Result<(Timestamp, Timestamp), KvError> {
    let half = |bytes| {
        Timestamp::decode(bytes)
            .map_err(|e| KvError::Corrupt(Message::new(format!("hold of old versions: {e}"))))
    };
    let (at, expiry) = value.split_at(value.len() / 2);
    Ok((half(at)?, half(expiry)?))
}
