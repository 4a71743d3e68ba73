//! Counts the keys that cells have read for a transaction, by index, once somebody has asked for that.
//!
//! It looks at requests and replies alone, so it misses no way to read. A key that is asked for and absent does not count, and neither do
//! old versions or the transaction's own buffer.

use kv::key::{self, IndexId, TableId};
use kv::{BatchReply, BatchRequest, Reply};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// Keys by their table and index.
pub type KeysRead = BTreeMap<(TableId, IndexId), u64>;

/// Stands for the index in [`KeysRead`] where a table's columnar copy has answered.
pub const COLUMNAR_COPY: IndexId = IndexId::MAX;

/// Finds in the output of a program how many keys it was fed, and whether a columnar copy gave them. Only the program's sender knows
/// the format.
pub type ScannedFor = fn(&[u8]) -> (u64, bool);

/// The index that each request of a batch addresses, if it is one of a user's table.
type Addressed = Vec<Option<(TableId, IndexId)>>;

#[derive(Default)]
pub(crate) struct ReadsTally {
    keys: Mutex<KeysRead>,
    scanned_for: OnceLock<ScannedFor>,
}

impl ReadsTally {
    pub fn addressed_by(batch: &BatchRequest) -> Addressed {
        let index_of = |start: &[u8]| {
            let (_, table, index, _) = key::split_prefix(start).ok()?;
            (table >= key::TABLE_FIRST_USER).then_some((table, index))
        };
        batch.iter().map(|request| index_of(&request.span().start)).collect()
    }

    pub fn count_scanned_by(&self, scanned_for: ScannedFor) {
        self.scanned_for.get_or_init(|| scanned_for);
    }

    pub fn note(&self, addressed: Addressed, reply: &BatchReply) {
        let keys_of = |reply: &Option<Reply>| match reply {
            Some(Reply::Get(got)) => (u64::from(got.value.is_some()), false),
            Some(Reply::Scan(page)) => match (page.output.as_deref(), self.scanned_for.get()) {
                (Some(output), Some(scanned_for)) => scanned_for(output),
                _ => (page.rows.len() as u64, false),
            },
            _ => (0, false),
        };
        let answered = addressed.into_iter().zip(&reply.replies);
        self.add(answered.filter_map(|(index, union)| {
            let ((table, index), (keys, is_from_copy)) = (index?, keys_of(&union.reply));
            Some(((table, if is_from_copy { COLUMNAR_COPY } else { index }), keys))
        }));
    }

    pub fn add(&self, read: impl Iterator<Item = ((TableId, IndexId), u64)>) {
        let mut keys = self.keys.lock();
        for (index, count) in read.filter(|(_, count)| *count > 0) {
            let sum = keys.entry(index).or_default();
            *sum = sum.saturating_add(count);
        }
    }
}

/// What a transaction has read from the moment on at which this was made. Outlives the transaction's end.
pub struct ReadsCount {
    tally: Arc<ReadsTally>,
    before: KeysRead,
}

impl ReadsCount {
    pub(crate) fn new(tally: Arc<ReadsTally>) -> ReadsCount {
        let before = tally.keys.lock().clone();
        ReadsCount { tally, before }
    }

    /// Without the indexes of which nothing was read.
    pub fn so_far(&self) -> KeysRead {
        let mut keys = self.tally.keys.lock().clone();
        keys.retain(|index, count| {
            *count -= self.before.get(index).copied().unwrap_or_default();
            *count > 0
        });
        keys
    }
}
