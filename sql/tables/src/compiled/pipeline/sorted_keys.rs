//! Lets a large UPDATE or DELETE that searches a secondary index visit its rows in the order of their primary keys.
//!
//! In the order of the index, every page of rows touches all ranges of the table, and every row costs a block in each run of the LSM.
//! Sorted keys share blocks and ranges, and their locks and intents can be packed. PostgreSQL's bitmap heap scan does the same.

use super::ScanOp;
use crate::compiled::entries::{Entries, PAGE_ROWS_FIRST, PAGE_ROWS_MAX, PageOptions};
use crate::error::SqlResult;
use datum::Datum;
use kv::{Key, mvcc::LockStrength};
use runtime::background::Class;
use std::ops::Range;
use txn::Transaction;

/// Room for about 900,000 UUIDs. A statement with more rows makes several passes over the table.
const SORTED_BYTES_MAX: usize = 32 << 20;

/// Primary keys whose rows have not been read yet.
#[derive(Default)]
pub(super) struct SortedKeys {
    bytes: Vec<u8>,
    /// The position of each key in `bytes`, with the lowest key last.
    positions: Vec<Range<u32>>,
}

impl SortedKeys {
    /// Whether a scan that takes all its rows should sort, now that a page of its index has brought these keys.
    pub fn suit(op: &ScanOp, page: &[Key]) -> bool {
        // A large `SET n = n - 1` over a unique index succeeds only in the order of that index.
        let may_shift = |strength| strength != LockStrength::Exclusive && op.codec.indexes[op.index].unique;
        page.len() as u64 >= PAGE_ROWS_FIRST
            && !op.ordered
            && op.lock.is_some_and(|lock| !may_shift(lock.strength))
            && !page.is_sorted()
    }

    /// Sorts `first` together with the keys of the following pages.
    pub async fn gather(
        op: &ScanOp,
        first: &[Key],
        entries: &mut Entries,
        txn: &Transaction,
    ) -> SqlResult<SortedKeys> {
        let (mut keys, mut row) = (SortedKeys::default(), vec![Datum::Null; op.codec.columns_len()]);
        keys.extend(first);
        while keys.bytes.len() + size_of_val(&keys.positions[..]) < SORTED_BYTES_MAX
            && let Some(page) = entries.next(txn, PageOptions::all()).await?
        {
            datum::budget::check(0)?;
            keys.extend(&op.row_keys(&page.entries, &mut row)?);
        }

        let is_short = keys.positions.len() <= PAGE_ROWS_MAX as usize;
        Ok(if is_short { keys.sorted() } else { Class::Long.run(move || keys.sorted()).await })
    }

    fn extend(&mut self, keys: &[Key]) {
        for key in keys {
            let start = self.bytes.len() as u32;
            self.bytes.extend_from_slice(key);
            self.positions.push(start..self.bytes.len() as u32);
        }
    }

    fn sorted(mut self) -> SortedKeys {
        self.positions.sort_unstable_by(|a, b| key_at(&self.bytes, b).cmp(key_at(&self.bytes, a)));
        self
    }

    /// Removes the lowest keys, and returns them in ascending order. They are copies, because the transaction keeps some.
    pub fn next_page(&mut self) -> Vec<Key> {
        let kept = self.positions.len().saturating_sub(PAGE_ROWS_MAX as usize);
        let page = self.positions.drain(kept..).rev();
        let page = page.map(|position| Key::copy_from_slice(key_at(&self.bytes, &position))).collect();
        if kept == 0 {
            *self = SortedKeys::default();
        }
        page
    }
}

fn key_at<'b>(bytes: &'b [u8], position: &Range<u32>) -> &'b [u8] {
    &bytes[position.start as usize..position.end as usize]
}
