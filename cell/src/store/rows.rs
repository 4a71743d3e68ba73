//! Hands out the rows of a fjall iterator without an allocation for each.

use super::{COPY_BYTES_MAX, read_error};
use crate::seam::{Pairs, StoreError};
use bytes::{Bytes, BytesMut};
use fjall::Slice;
use kv::command::Keyspace;

/// The size up to which chunks double. A row that somebody keeps holds its whole chunk in memory.
const CHUNK_BYTES_MAX: usize = 8 << 10;
const CHUNK_BYTES_MIN: usize = 256;

/// Copies keys and small values into shared chunks.
#[derive(Default)]
struct Arena {
    chunk: BytesMut,
    chunk_bytes: usize,
}

impl Arena {
    fn keep(&mut self, slice: Slice) -> Bytes {
        if slice.len() > COPY_BYTES_MAX {
            return Bytes::from_owner(slice);
        }
        if self.chunk.capacity() < slice.len() {
            self.chunk_bytes =
                (2 * self.chunk_bytes).clamp(CHUNK_BYTES_MIN, CHUNK_BYTES_MAX).max(slice.len());
            self.chunk = BytesMut::with_capacity(self.chunk_bytes);
        }

        self.chunk.extend_from_slice(&slice);
        self.chunk.split().freeze()
    }
}

pub(super) fn pairs<'a>(
    keyspace: Keyspace,
    rows: impl Iterator<Item = fjall::Guard> + Send + 'a,
) -> Pairs<'a> {
    let mut arena = Arena::default();
    Box::new(rows.map(move |row| {
        txn::background::step();
        let (key, value) = row.into_inner().map_err(|e| read_error(keyspace, e))?;
        Ok::<_, StoreError>((arena.keep(key), arena.keep(value)))
    }))
}
