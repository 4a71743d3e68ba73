//! Answers `Header::block_boundaries_of`: the keys that divide a span into blocks of similar stored size, from which ANALYZE samples.
//!
//! They are hints, read without a latch or a timestamp. They are also values of rows, so neither a client's statement nor a sender
//! outside a restricted domicile (`outsiders`) gets them.

use crate::blocking::Blocking;
use crate::seam::{StateStore, StoreError};
use kv::{BatchReply, Key, Reply, Span, command::Keyspace, mvcc, reply::BlockBoundaries};
use std::sync::Arc;

/// Long keys make fewer and larger blocks, so that a reply stays about this small.
const REPLY_BYTES_MAX: usize = 4 << 20;

/// Completes the reply to a `RangeInfo`. If the store fails, the sender scans the span, and that scan reports the damage.
pub(super) async fn add_to(
    reply: &mut BatchReply,
    span: &Span,
    state: Arc<dyn StateStore>,
    blocking: Blocking,
) {
    let Some(Reply::RangeInfo(info)) = reply.replies.first_mut().and_then(|first| first.reply.as_mut())
    else {
        return;
    };
    let Some(span) = span.intersect(&info.range.span).filter(|span| span.start < span.end) else { return };

    match blocking.run(move || find(&*state, &span)).await {
        Ok(keys) => info.block_boundaries = keys.map(|keys| Box::new(BlockBoundaries { keys })),
        Err(error) => tracing::warn!(%error, "block boundaries could not be read"),
    }
}

/// The boundaries of a keyspace that is usually empty.
fn if_any(state: &dyn StateStore, keyspace: Keyspace, span: &Span) -> Result<Option<Vec<Key>>, StoreError> {
    match state.first(keyspace, &span.start, &span.end)? {
        Some(_) => state.block_boundaries(keyspace, span),
        None => Ok(Some(Vec::new())),
    }
}

fn find(state: &dyn StateStore, span: &Span) -> Result<Option<Vec<Key>>, StoreError> {
    // The rows of a recent load may still be intents. These come first, because they turn into versions meanwhile.
    let of_locks = if_any(state, Keyspace::Locks, span)?;
    let Some((mut keys, of_versions)) = of_locks.zip(state.block_boundaries(Keyspace::Versions, span)?)
    else {
        return Ok(None);
    };
    for mut key in of_versions {
        let len = mvcc::split_version_key(&key)?.0.len();
        key.truncate(len);
        keys.push(key);
    }

    // A sample reads whole rows, so their large values count in the size of a block.
    let of_values = if_any(state, Keyspace::Values, span)?.unwrap_or_default();
    keys.extend(of_values.iter().map(|key| key.slice_ref(kv::large::row_key(key))));

    keys.retain(|key| span.start < *key && *key < span.end);
    keys.sort();
    keys.dedup();
    let step = 1 + keys.iter().map(Key::len).sum::<usize>() / REPLY_BYTES_MAX;
    Ok(Some(keys.into_iter().step_by(step).collect()))
}
