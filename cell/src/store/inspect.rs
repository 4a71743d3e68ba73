//! Reads a table or a journal of fjall from wherever its file lies, for `audit`. It shows deleted keys too, which no read of the store does.

use super::{bytes, journal, store_error};
use crate::seam::{Pairs, StoreError};
use lsm_tree::{Cache, Checksum, InternalValue, Slice, Table};
use std::{fs::File, io, os::unix::fs::FileExt, path::Path, sync::Arc};

/// A finished table has this, so many bytes before its end. Source: sfa 1.0.0, trailer/reader.rs.
const TRAILER_MAGIC: [u8; 4] = *b"SFA!";
const TRAILER_BYTES: u64 = 38;
const CACHE_BYTES: u64 = 1 << 20;

/// A table that belongs to no tree, and shares no cache with one.
pub(crate) struct LooseTable(Table);

impl LooseTable {
    /// Whether a file that begins with `head` is a finished table. lsm-tree would log an error for any other.
    pub fn fits(file: &File, head: &[u8], len: u64) -> bool {
        let mut magic = [0; TRAILER_MAGIC.len()];
        head.starts_with(&lsm_tree::file::MAGIC_BYTES)
            && len.checked_sub(TRAILER_BYTES).is_some_and(|at| file.read_exact_at(&mut magic, at).is_ok())
            && magic == TRAILER_MAGIC
    }

    pub fn open(path: &Path) -> Result<LooseTable, StoreError> {
        let (cache, pins_filter, pins_index) =
            (Arc::new(Cache::with_capacity_bytes(CACHE_BYTES)), false, true);
        let table = Table::recover(
            path.to_owned(),
            Checksum::from_raw(0),
            0,
            0,
            cache,
            None,
            pins_filter,
            pins_index,
        );
        table.map(LooseTable).map_err(|error| store_error(error.into()))
    }

    /// Every entry from `start` on. A key may come several times, and a deletion has an empty value.
    pub fn entries(&self, start: &[u8]) -> Pairs<'_> {
        let pair = |entry: lsm_tree::Result<InternalValue>| match entry {
            Ok(entry) => Ok((bytes(entry.key.user_key), bytes(entry.value))),
            Err(error) => Err(store_error(error.into())),
        };
        Box::new(self.0.range(Slice::from(start)..).map(pair))
    }
}

/// One write in a journal.
pub(crate) struct JournalItem<'a> {
    pub key: &'a [u8],
    /// As it lies in the file.
    pub stored: &'a [u8],
    /// The length of a value that is stored with LZ4.
    pub(super) expanded_len: Option<usize>,
}

impl JournalItem<'_> {
    /// `None`: it is damaged.
    pub fn value(&self) -> Option<Vec<u8>> {
        match self.expanded_len {
            Some(len) => lz4_flex::block::decompress(self.stored, len).ok(),
            None => Some(self.stored.to_vec()),
        }
    }
}

/// Shows `visit` every write of a journal. `false`: the file is no journal, and what `visit` has seen means nothing.
pub(crate) fn read_journal(
    path: &Path,
    visit: &mut dyn FnMut(JournalItem<'_>) -> io::Result<()>,
) -> io::Result<bool> {
    let whole_bytes = journal::visit_batches(path, &mut |key, stored, expanded_len| {
        visit(JournalItem { key, stored, expanded_len })
    })?;
    Ok(whole_bytes > 0)
}
