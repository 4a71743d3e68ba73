//! The eraser's second queue: large dropped tables and indexes, which stay untouched until their ranges can clear them whole.
//!
//! Only cells know how long old versions are kept, so a range that is asked too early says when to ask again. The queue is ordered by
//! that time. An entry holds no position, because range boundaries may not leave their region; each attempt starts at the first range.

use catalog::reserved;
use kv::clear::Clear;
use kv::reshape::{Order, Reshape};
use kv::{DomicileId, Key, Reply, Request, Span, Timestamp, encoding, key};
use prost::Message;
use tables::error::{SqlError, SqlResult};
use txn::{Db, TxnError};

const QUEUE_INDEX: u32 = 2;
/// A range at the end of a span counts its rows first.
const RANGE_WAIT_MS_MAX: u64 = 60_000;

fn prefix_at(due: Timestamp) -> Vec<u8> {
    let mut out = key::index_prefix(DomicileId::SYSTEM, reserved::TABLE_GARBAGE, QUEUE_INDEX);
    encoding::put_u64(&mut out, due.wall_ns);
    out
}

/// The entries that are due. Their values are `Clear` orders.
pub fn due_at(now: Timestamp) -> Span {
    Span::new(prefix_at(Timestamp::ZERO), prefix_at(now))
}

fn entry_key(order: &Clear, due: Timestamp) -> Key {
    let mut out = prefix_at(due);
    encoding::put_bytes(&mut out, &order.span.start);
    out.into()
}

/// Adds an entry that is due at once. A second entry for the same span does no harm.
pub async fn enqueue(db: &Db, order: &Clear) -> SqlResult<()> {
    Ok(db.put(entry_key(order, order.unused_since), order.encode_to_vec()).await?)
}

/// Moves the entry at `queued` to a later time, or removes it if there is none.
pub async fn reschedule(db: &Db, queued: &Key, order: &Clear, due: Option<Timestamp>) -> SqlResult<()> {
    let moved = db.run(Default::default(), |txn| async move {
        txn.delete(queued.clone()).await?;
        if let Some(due) = due {
            txn.put(entry_key(order, due), order.encode_to_vec()).await?;
        }
        Ok(())
    });
    Ok(moved.await?)
}

/// Sends the order to each range of its span. Returns when to try again, or `None` if all of them are cleared.
pub async fn attempt(db: &Db, order: &Clear) -> SqlResult<Option<Timestamp>> {
    let mut next = Some(order.span.start.clone());
    while let Some(key) = next {
        let request = Request::Reshape(Reshape::new(key, Order::Clear(Box::new(order.clone()))));
        let mut answer = db.send(vec![request], RANGE_WAIT_MS_MAX).await.map_err(TxnError::from)?;
        let Some(Reply::Clear(reply)) = answer.replies.pop().and_then(|last| last.reply) else {
            return Err(SqlError::internal("an order to clear a span got a reply of another kind"));
        };
        if reply.retry_at.is_some() {
            return Ok(reply.retry_at);
        }
        next = reply.resume;
    }

    let (domicile, descriptor) = order.table().map(|(domicile, id)| (domicile.0, id)).unzip();
    let index = key::split_prefix(&order.span.start).ok().map(|(_, _, index, _)| index);
    tracing::info!(domicile, descriptor, index, "a dropped table or index is cleared");
    Ok(None)
}
