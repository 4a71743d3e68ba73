//! The seams of a cell: state store and log store. The product wires fjall and raft-engine; the simulator wires stores
//! in memory that lose what was not synced. The state store's seam is synchronous: reads call it in place.
//! Everything else of it may wait for the disk, and is called through `blocking`.

use bytes::Bytes;
use kv::{
    DecodeError, RangeId, Timestamp,
    block::Block,
    command::{Keyspace, WriteBatch},
    intent_page::PagedIntent,
    mvcc,
};
use smallvec::SmallVec;
use std::iter::Peekable;
use tokio_util::sync::CancellationToken;

/// Why a store failed. Any of these stops the replica or the cell by name; none is retried.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The data does not read back: names the file or keyspace.
    #[error("corrupt store: {0}")]
    Corrupt(String),
    #[error("store input or output failed: {0}")]
    Io(String),
    /// An earlier failure poisoned the store; the cell must stop.
    #[error("store is poisoned by an earlier failure: {0}")]
    Poisoned(String),
    /// The directory belongs to another process, cluster, or a newer format.
    #[error("{0}")]
    Refused(String),
}

impl From<DecodeError> for StoreError {
    fn from(error: DecodeError) -> StoreError {
        StoreError::Corrupt(error.to_string())
    }
}

/// Room of the file system that a store writes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    pub free_bytes: u64,
    pub total_bytes: u64,
}

/// A row of the state store.
pub type Pair = (Bytes, Bytes);
/// The timestamp of a version, and its value as `kv::mvcc` encodes it.
pub type StoredVersion = (Timestamp, Bytes);
/// Rows of a keyspace, one after the other.
pub type Pairs<'a> = Box<dyn Iterator<Item = Result<Pair, StoreError>> + Send + 'a>;
/// Says whether it has taken the intent.
pub type TakeIntent<'a> = &'a mut dyn FnMut(PagedIntent<'_>) -> bool;

/// Looks at the key and value of a row, and says whether it has consumed the row.
pub type Borrower<'a> = dyn FnMut(&[u8], &[u8]) -> bool + 'a;

/// An iterator over sorted keys that can skip ahead.
pub trait Seek: Iterator {
    /// Skips all remaining keys below `to`. It never moves backward.
    ///
    /// # Panics
    /// The keys descend.
    fn seek(&mut self, to: &[u8]) -> Result<(), StoreError>;

    /// Offers the next rows until `borrower` refuses one, which remains the next row. That spares their reference counts.
    /// It may stop at any row, so only `next` tells where the rows end.
    fn lend(&mut self, _borrower: &mut Borrower<'_>) -> Result<(), StoreError> {
        Ok(())
    }
}

/// Rows of the keyspace of versions.
pub type Cursor<'a> = Box<dyn Seek<Item = Result<Pair, StoreError>> + Send + 'a>;

/// The first part of a scan, answered from memory.
pub struct CachedRows {
    /// The newest version of every key in that part, as stored, in the order of the scan.
    pub rows: Vec<Pair>,
    /// The stored key at which the part ends. It may be beyond the scan's bound.
    pub border: kv::Key,
}

/// Reads of one consistent state. Keys are those of the keyspace, without any prefix.
pub trait StateReader: Send + Sync {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError>;
    /// The rows with `start <= key < end` in ascending order (descending if `reverse`). An empty `end` is no bound.
    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a>;
    /// The first row with `start <= key < end`.
    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        self.range(keyspace, start, end, false).next().transpose()
    }
    /// The newest version of `key` at or below `at`.
    fn version(&self, key: &[u8], at: Timestamp) -> Result<Option<StoredVersion>, StoreError> {
        seek_version(self, key, at)
    }

    /// Like `range` over the versions, for a caller that skips or borrows many of them.
    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        reopening_cursor(self, start, end, reverse)
    }

    /// The newest version of `key`, or that it has none, without a read of the LSM. `None`: the key is not cached.
    fn cached_version(&self, _key: &[u8]) -> Option<Option<StoredVersion>> {
        None
    }

    /// Whether `key` certainly has no version, without a read of the LSM. Writes that are under way may be missed.
    fn is_known_absent(&self, _key: &[u8]) -> bool {
        false
    }

    /// Reports that a large batch has sought `key` and found no version. Now and then this scans a few MiB around the key, so that
    /// `is_known_absent` can answer there.
    fn note_wasted_seek(&self, _key: &[u8]) {}

    /// Begins a scan of the stored keys in `within`, which is not empty, without a read of the LSM. The result says nothing about
    /// locks. `None`: the first keys are not all cached, or one of them has a version above `limit`.
    fn cached_rows(&self, _within: &kv::Span, _reverse: bool, _limit: Timestamp) -> Option<CachedRows> {
        None
    }

    /// Whether a span, which is no point, may hold a lock of another transaction than `own`. It costs one seek.
    fn may_have_locks(&self, span: &kv::Span, _own: kv::TxnId) -> Result<bool, StoreError> {
        Ok(self.first(Keyspace::Locks, &span.start, &span.end)?.is_some())
    }

    /// Offers the first locks of a span, which is no point, in ascending order, as far as they lie in pages and `take` takes them.
    /// Returns the key from which `range` must read the others. That spares the making of a record for each.
    fn take_paged(&self, span: &kv::Span, _take: TakeIntent<'_>) -> Result<kv::Key, StoreError> {
        Ok(span.start.clone())
    }

    /// At most so much of a span's size lies in pages of intents. It costs a look into memory for each page.
    fn paged_bytes(&self, _span: &kv::Span) -> u64 {
        0
    }

    /// Whether the span certainly has no version above `since`, without a scan. Writes that are under way may be missed.
    fn is_unwritten_since(&self, _span: &kv::Span, _since: Timestamp, _now: Timestamp) -> bool {
        false
    }

    /// `None`: nobody remembers where scans have found only deleted keys.
    fn dead_spans(&self) -> Option<&dyn DeadSpans> {
        None
    }
}

/// A part of the keyspace of versions that holds whole keys, and only such whose newest version is a deletion.
#[derive(Clone, Debug)]
pub struct DeadSpan {
    pub span: kv::Span,
    /// No version in it lies above this.
    pub newest: Timestamp,
}

/// A moment in the writes of a store: a read that begins after it sees all writes before it.
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteMark(pub u64);

/// How many versions of deleted keys a scan steps over in a row.
#[derive(Clone, Copy, Debug)]
pub struct Strides {
    /// Fewer are not worth a seek. At least 1.
    pub versions_min: usize,
    /// After so many it reports them, though more may follow.
    pub versions_max: usize,
}

/// The dead spans of a store, as one reader may use them. Spans are never points, and never empty.
pub trait DeadSpans {
    fn strides(&self) -> Strides;
    fn mark(&self) -> WriteMark;
    /// The first dead span without a version above `at` that a scan of `within` comes to, cut to `within`. It may miss some.
    fn next(&self, within: &kv::Span, reverse: bool, at: Timestamp) -> Option<DeadSpan>;
    /// Takes a span that the caller has found in rows which it began to read after it had taken `mark`.
    fn learn(&self, found: DeadSpan, mark: WriteMark);
    /// Adds the work of a scan to the metrics.
    fn count(&self, versions_scanned: u64, spans_skipped: u64);
}

/// `StateReader::version` by a seek.
pub(crate) fn seek_version(
    reader: &(impl StateReader + ?Sized),
    key: &[u8],
    at: Timestamp,
) -> Result<Option<StoredVersion>, StoreError> {
    let (start, end) = (mvcc::version_key(key, at), mvcc::after_versions(key));
    let of_key = |(stored_key, version): Pair| -> Result<Option<StoredVersion>, StoreError> {
        let (found, at) = mvcc::split_version_key(&stored_key)?;
        Ok((found == key).then_some((at, version)))
    };

    let Some(first) = reader.first(Keyspace::Versions, &start, &end)? else { return Ok(None) };
    if let Some(version) = of_key(first)? {
        return Ok(Some(version));
    }

    // Versions of longer keys lie in the way (`prefixes`).
    let mut rows = reader.range(Keyspace::Versions, &start, &end, false);
    rows.find_map(|row| row.and_then(of_key).transpose()).transpose()
}

/// Building an iterator costs about as much as stepping over so many rows.
pub(crate) const STEPS_BEFORE_REOPEN: usize = 16;

/// `StateReader::cursor` for a reader whose iterators cannot seek: a short seek steps, and a long one builds a new iterator.
pub(crate) fn reopening_cursor<'a>(
    reader: &'a (impl StateReader + ?Sized),
    start: &[u8],
    end: &[u8],
    reverse: bool,
) -> Cursor<'a> {
    let rows = reader.range(Keyspace::Versions, start, end, reverse).peekable();
    Box::new(Reopening { reader, end: SmallVec::from_slice(end), reverse, rows })
}

struct Reopening<'a, R: ?Sized> {
    reader: &'a R,
    end: SmallVec<[u8; 64]>,
    reverse: bool,
    rows: Peekable<Pairs<'a>>,
}

impl<R: ?Sized> Iterator for Reopening<'_, R> {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.rows.next()
    }
}

impl<R: StateReader + ?Sized> Seek for Reopening<'_, R> {
    fn seek(&mut self, to: &[u8]) -> Result<(), StoreError> {
        assert!(!self.reverse, "only ascending iterators seek");
        for _ in 0..STEPS_BEFORE_REOPEN {
            if self.rows.next_if(|row| matches!(row, Ok((key, _)) if key[..] < *to)).is_none() {
                return Ok(());
            }
        }

        let is_over = !self.end.is_empty() && self.end[..] <= *to;
        let rows: Pairs<'_> = if is_over {
            Box::new(std::iter::empty())
        } else {
            self.reader.range(Keyspace::Versions, to, &self.end, false)
        };
        self.rows = rows.peekable();
        Ok(())
    }
}

/// While it lives, the `ingest` of an equal block is quick. It must not outlive its store.
pub type Draft = std::sync::Arc<dyn Send + Sync>;

/// A file of versions that was read in full and held against its checksum.
#[derive(Clone, Debug)]
pub struct CheckedFile {
    /// Later files have higher numbers.
    pub number: u64,
    pub bytes: u64,
    /// Of its stored keys.
    pub span: kv::Span,
    /// `None`: it is sound.
    pub damage: Option<String>,
}

/// The size of a block of versions in the LSM. They are mostly read many at a time: by scans, and for a page of the cache.
pub(crate) const VERSIONS_BLOCK_BYTES: u32 = 8 << 10;

/// Divides rows in memory into such blocks. The result takes the size of each row in turn, and says whether that row ends a block.
pub(crate) fn block_ends() -> impl FnMut(usize) -> bool {
    let mut filled = 0;
    move |row_bytes: usize| {
        filled += row_bytes;
        let is_full = filled >= VERSIONS_BLOCK_BYTES as usize;
        if is_full {
            filled = 0;
        }
        is_full
    }
}

/// The kinds of files in which a state store keeps deleted rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateFiles {
    Journals,
    Tables,
}

/// The state of all ranges of one cell. Reads see the newest writes.
pub trait StateStore: StateReader {
    /// A reader that later writes do not change.
    fn snapshot(&self) -> Box<dyn StateReader>;
    /// Applies the batches in order as one atomic unit, across keyspaces. Not synced. Calls that run at the same time
    /// must write different keys.
    ///
    /// # Errors
    /// After any error the store is poisoned and the cell must stop.
    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError>;
    /// Like `write`, if that needs no wait for the disk. Tasks call it in place. `None`: nothing was written.
    fn try_write(&self, _batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        None
    }
    /// Makes all earlier writes durable.
    fn persist(&self) -> Result<(), StoreError>;
    /// Adds a checked block, none of whose versions this store has ever deleted. It may be durable before earlier writes are.
    fn ingest(&self, block: &Block) -> Result<(), StoreError> {
        self.write(&[&block.to_batch()])
    }
    /// Does the slow part of `ingest` ahead, for a block that may never come. Nothing of it can be read, or outlasts a restart.
    /// `None`: there is nothing to gain.
    fn draft(&self, _block: &Block) -> Option<Draft> {
        None
    }
    /// The size from which `ingest` is cheaper than `write`.
    fn table_bytes_min(&self) -> usize {
        0
    }
    /// Reads again what the caches have dropped for lack of room. It may take seconds.
    fn reload_caches(&self) {}
    /// Checks the first file of versions from number `from` on that has keys in `within`. It may take seconds. `None`: there is none.
    fn check_file(&self, _within: &kv::Span, _from: u64) -> Option<CheckedFile> {
        None
    }

    /// One stored key for each block of rows in a span, in any order. The span is neither empty nor a point, and a few keys may be
    /// outside it. The call may wait for a flush. `None`: the store cannot tell without reading all rows.
    fn block_boundaries(
        &self,
        _keyspace: Keyspace,
        _span: &kv::Span,
    ) -> Result<Option<Vec<kv::Key>>, StoreError> {
        Ok(None)
    }

    /// Drops the files of versions that lie wholly in a span, without reading them. Versions that were deleted may come back there,
    /// so no replica may hold a part of the span.
    fn drop_files(&self, _within: &kv::Span) -> Result<(), StoreError> {
        Ok(())
    }

    /// Like `drop_files`, for a span that `cleared` has durably recorded. Dropped rows stay gone after a restart. Returns
    /// whether the span had such files. It waits for flushes and compactions.
    fn drop_cleared(&self, _keyspace: Keyspace, _span: &kv::Span) -> Result<bool, StoreError> {
        Ok(false)
    }

    /// Frees the space of rows of this size, whose deletions are persisted, if that is worth a compaction. It may take seconds.
    fn compact_deleted(&self, _keyspace: Keyspace, _bytes: u64) -> Result<(), StoreError> {
        Ok(())
    }

    /// Replaces all files of a kind. Afterwards none of them holds a row that was deleted or overwritten before the last `persist`.
    /// It may take minutes, and needs as much free space as the store uses. Cancelling it may leave files for the next start to remove.
    ///
    /// # Errors
    /// Old files may be left. The store stays usable unless it is poisoned.
    fn rewrite_files(&self, _files: StateFiles, _cancelled: &CancellationToken) -> Result<(), StoreError> {
        Err(StoreError::Refused("this store cannot rewrite its files".to_owned()))
    }

    /// Bytes on the disk.
    fn used_bytes(&self) -> u64;
    /// What the file system has left; the log store writes to the same one.
    fn room(&self) -> Result<Room, StoreError>;
    /// What the store is behind with, if it is about to make writers wait.
    fn backlog(&self) -> Option<String> {
        None
    }
    /// Whether bulk writes should wait for a running compaction. They would cost more now, and would cause a `backlog` for all writers.
    fn is_compaction_behind(&self) -> bool {
        false
    }
    /// Waits briefly while flushes or compactions are behind. A bulk writer that `backlog` does not hold back calls it before each batch.
    fn wait_for_flushes(&self) {}
}

/// A log entry: opaque bytes at an index. `cell::raft` puts openraft's log id inside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub index: u64,
    pub data: Bytes,
}

/// One change of one group's log. The writer keeps the order of one group's changes and syncs many groups at once.
#[derive(Clone, Debug)]
pub enum LogChange {
    /// Appends entries in a row; an index at or below the last overwrites from there. Refused if it leaves a hole after the
    /// last, or begins at or below what was purged; an empty log takes any index above that.
    Append(Vec<LogEntry>),
    /// Forgets entries above `last` (0: all).
    TruncateAfter { last: u64 },
    /// Forgets entries at or below `through`.
    PurgeThrough { through: u64 },
    /// Sets a small named value of the group (vote, durable index, purged log id).
    Put { name: &'static str, value: Bytes },
    /// Forgets the group (log and values).
    Remove,
}

/// Called once, when the change is synced (or failed): never while the caller is inside `submit`. Must not block: it
/// runs on the thread that writes for all groups. After power loss it is not called.
pub type LogDone = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

/// Logs and votes of all groups of one cell, in one place with one sync for many groups.
pub trait LogStore: Send + Sync {
    /// Queues a change, whole or not at all. Entries and values are readable when `submit` returns; `done` runs when they
    /// are synced. It never waits: callers hold back by `queued_bytes`.
    fn submit(&self, group: RangeId, changes: Vec<LogChange>, done: LogDone);
    /// Bytes that were submitted and wait for their turn to be written.
    fn queued_bytes(&self) -> usize {
        0
    }
    /// Whether submissions wait behind slow writes. Waiting for one quick sync is ordinary group commit.
    fn is_queueing(&self) -> bool {
        false
    }
    /// Entries with `start <= index < end` (fewer if they are not there), at most about `bytes_max` bytes but at least one.
    fn read(
        &self,
        group: RangeId,
        start: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<LogEntry>, StoreError>;
    fn first_index(&self, group: RangeId) -> Option<u64>;
    fn last_index(&self, group: RangeId) -> Option<u64>;
    fn get(&self, group: RangeId, name: &'static str) -> Result<Option<Bytes>, StoreError>;
    /// Groups with anything in the log.
    fn groups(&self) -> Vec<RangeId>;
    /// Replaces all files. Afterwards none holds an entry whose purge or removal was synced before. It may take seconds.
    ///
    /// # Errors
    /// Old files may be left.
    fn rewrite_files(&self) -> Result<(), StoreError> {
        Err(StoreError::Refused("this log cannot rewrite its files".to_owned()))
    }
    /// Bytes on the disk.
    fn used_bytes(&self) -> u64;
}
