//! Holds on old versions, as stored.
//!
//! A hold is a row of the system domicile: the timestamp, and when the hold expires unless it is renewed. Cells read these rows
//! before they collect.

use crate::{Sender, resolve::system_header};
use kv::{
    BatchRequest, DomicileId, Key, KvError, Reply, Request, Timestamp,
    error::Message,
    key,
    request::{Delete, Scan},
};

const READ_TIMEOUT_MS: u64 = 5_000;

pub fn key_of(at: Timestamp) -> Key {
    key::system_row(key::TABLE_HISTORY_HOLD, at.wall_ns)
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

/// # Errors
/// The system domicile cannot be written.
pub async fn remove(sender: &dyn Sender, key: Key) -> Result<(), KvError> {
    let delete = Request::Delete(Delete { key, sequence: 0 });
    sender.send(BatchRequest::new(system_header(READ_TIMEOUT_MS), [delete])).await.map(drop)
}

pub fn encode(at: Timestamp, expiry: Timestamp) -> Vec<u8> {
    [at.encode(), expiry.encode()].concat()
}

/// The held timestamp and the expiry.
///
/// # Errors
/// `Corrupt` if the value is no hold.
pub fn decode(value: &[u8]) -> Result<(Timestamp, Timestamp), KvError> {
    let half = |bytes| {
        Timestamp::decode(bytes)
            .map_err(|e| KvError::Corrupt(Message::new(format!("hold of old versions: {e}"))))
    };
    let (at, expiry) = value.split_at(value.len() / 2);
    Ok((half(at)?, half(expiry)?))
}
