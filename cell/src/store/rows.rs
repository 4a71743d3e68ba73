//! Hands out the rows of a tree without an allocation for each.

use super::{COPY_BYTES_MAX, bounds, is_empty_range, read_error, standard};
use crate::seam::{Pairs, StoreError};
use bytes::{Bytes, BytesMut};
use fjall::{SeqNo, Slice};
use kv::command::Keyspace;

/// The size up to which chunks double. A row that somebody keeps holds its whole chunk in memory.
const CHUNK_BYTES_MAX: usize = 8 << 10;
const CHUNK_BYTES_MIN: usize = 256;

/// Copies keys and small values into shared chunks.
#[derive(Default)]
pub(super) struct Arena {
    chunk: BytesMut,
    chunk_bytes: usize,
}

impl Arena {
    fn keep(&mut self, slice: Slice) -> Bytes {
        if slice.len() > COPY_BYTES_MAX { Bytes::from_owner(slice) } else { self.copy(&slice) }
    }

    pub fn copy(&mut self, slice: &[u8]) -> Bytes {
        if self.chunk.capacity() < slice.len() {
            self.chunk_bytes =
                (2 * self.chunk_bytes).clamp(CHUNK_BYTES_MIN, CHUNK_BYTES_MAX).max(slice.len());
            self.chunk = BytesMut::with_capacity(self.chunk_bytes);
        }

        self.chunk.extend_from_slice(slice);
        self.chunk.split().freeze()
    }
}

/// The rows in `[start, end)` with sequence numbers below `below`. Unless that is the greatest, the caller holds its snapshot.
pub(super) fn range(
    (keyspace, stored): (Keyspace, &fjall::Keyspace),
    (start, end): (&[u8], &[u8]),
    below: SeqNo,
    reverse: bool,
) -> Pairs<'static> {
    if is_empty_range(start, end) {
        return Box::new(std::iter::empty());
    }

    let (start, end) = bounds(start, end);
    let rows = standard(stored).create_range(&(start.map(Slice::from), end.map(Slice::from)), below, None);
    if reverse { pairs(keyspace, rows.rev()) } else { pairs(keyspace, rows) }
}

pub(super) fn pairs(
    keyspace: Keyspace,
    rows: impl Iterator<Item = lsm_tree::Result<lsm_tree::KvPair>> + Send + 'static,
) -> Pairs<'static> {
    let mut arena = Arena::default();
    Box::new(rows.map(move |row| {
        runtime::background::step();
        let (key, value) = row.map_err(|e| read_error(keyspace, e.into()))?;
        Ok::<_, StoreError>((arena.keep(key), arena.keep(value)))
    }))
}
