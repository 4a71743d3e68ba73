//! Logs and votes of all groups of a cell in one raft-engine: one writer thread, one sync for many groups.
//!
//! ```text
//! submit --> group in memory (readable at once) --> queue --> writer thread: one LogBatch of all that is queued,
//!                                                             one sync, then every `done`
//! ```
//! Each group keeps its newest entries in memory: those that are not synced always, those that are up to a bound over
//! all groups, since openraft reads an entry again to send and to apply it.
//!
//! raft-engine has no command that forgets a tail, and removed data may return after a restart. `group` explains how the log copes.
//!
//! At most one batch is ever unsynced, and it is the last: raft-engine checks it whole when it opens and cuts it if it is
//! torn (it checks the entries of earlier batches only when they are read). Anything else that does not read back is
//! corruption. What an earlier process wrote and did not sync is synced before the log is opened, so that this holds
//! over `kill -9` too.

pub(crate) mod bounds;
mod completions;
mod files;
mod group;
mod fetch;
pub(crate) mod inspect;
mod purge;
mod rewrite;
mod writer;

use crate::{
    panics,
    seam::{LogChange, LogDone, LogEntry, LogStore, StoreError},
    store::directory::Directory,
};
use bytes::Bytes;
use completions::Completions;
use group::Group;
use kv::RangeId;
use parking_lot::{Condvar, Mutex, RwLock};
use raft_engine::{Config, MessageExt, ReadableSize, RecoveryMode};
use raft_proto::eraftpb::Entry;
use runtime::watch;
use std::{
    collections::{BTreeMap, VecDeque},
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
        mpsc,
    },
    task::{Wake, Waker},
    thread::JoinHandle,
};
use writer::Item;

/// Format of the directory, of the entries and of the values' names.
pub const LOG_FORMAT: u32 = 1;

/// Sizes, and two switches for tests.
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// Newest entries kept in memory over all groups (those not synced come on top).
    pub cache_bytes: usize,
    /// A log file is closed at this size.
    pub file_bytes: u64,
    /// Above this size old files are purged, however many live entries must be copied out of them.
    pub purge_bytes: u64,
    /// Reuse files instead of deleting them, as releases up to 0.9 do. On only in the test that reads such a log: raft-engine never
    /// deletes the spare files of a crashed process if it has deleted later ones.
    #[doc(hidden)]
    pub recycle_files: bool,
    /// Sync each write. Off only in the test of power loss.
    #[doc(hidden)]
    pub sync: bool,
}

impl Default for LogOptions {
    fn default() -> Self {
        LogOptions {
            cache_bytes: 64 << 20,
            file_bytes: 16 << 20,
            purge_bytes: 1 << 30,
            recycle_files: false,
            sync: true,
        }
    }
}

impl LogOptions {
    /// Sizes for a disk of `total_bytes`. Under load the log grows to `purge_bytes`, so that must be a small part of the disk.
    pub fn on_disk_of(total_bytes: u64) -> Self {
        let large = LogOptions::default();
        let purge_bytes = (total_bytes / 16).clamp(16 << 20, large.purge_bytes);
        let file_bytes = (purge_bytes / 4).min(large.file_bytes);
        LogOptions { purge_bytes, file_bytes, ..large }
    }

    /// These sizes, with no more than `bytes` of entries in memory; 0: no such bound.
    pub fn within(self, bytes: u64) -> Self {
        let bound = usize::try_from(bytes).ok().filter(|bytes| *bytes > 0).unwrap_or(usize::MAX);
        LogOptions { cache_bytes: self.cache_bytes.min(bound), ..self }
    }

    /// For several cells in one process that together stay small.
    pub fn small() -> Self {
        LogOptions { cache_bytes: 4 << 20, purge_bytes: 64 << 20, ..LogOptions::default() }
    }
}

type Engine = raft_engine::Engine<files::Files>;

/// raft-engine's entries: ours are opaque bytes at an index.
#[derive(Clone)]
struct Message;
impl MessageExt for Message {
    type Entry = Entry;
    fn index(e: &Entry) -> u64 {
        e.index
    }
}

fn log_error(e: raft_engine::Error) -> StoreError {
    use raft_engine::Error as E;
    let text = format!("log: {e}");
    match e {
        E::Corruption(_) | E::Codec(_) | E::Protobuf(_) | E::EntryCompacted | E::EntryNotFound => {
            StoreError::Corrupt(text)
        }
        _ => StoreError::Io(text),
    }
}

#[derive(Default)]
struct Queue {
    items: VecDeque<Item>,
    closing: bool,
}

/// Wakes the writer.
#[derive(Default)]
struct Filled(Condvar);

impl Wake for Filled {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

struct Inner {
    engine: Engine,
    reads: mpsc::SyncSender<fetch::Job>,
    /// Readers of files queue here before they lock their group, which async tasks need for appends.
    read_turn: Mutex<()>,
    options: LogOptions,
    groups: RwLock<BTreeMap<RangeId, Arc<Mutex<Group>>>>,
    queue: Mutex<Queue>,
    /// Something is queued, or the log closes.
    filled: Arc<Filled>,
    /// Bytes of the items in the queue.
    queued_bytes: AtomicUsize,
    was_last_write_slow: AtomicBool,
    /// Held while the writer hands a batch to the engine; see `rewrite`.
    writing: Mutex<()>,
    /// Held during a purge, because raft-engine panics if a forced one meets another.
    purging: Mutex<()>,
    /// Wakes the purging thread when the log closes.
    purge: (Mutex<bool>, Condvar),
    poisoned: Mutex<Option<String>>,
    next_submission: AtomicU64,
    cached_bytes: AtomicUsize,
    /// `LogOptions::cache_bytes`, or what has taken its place.
    cached_bytes_max: AtomicUsize,
    completions: OnceLock<Completions>,
}

/// The product's log store.
pub struct RaftEngineLog {
    inner: Arc<Inner>,
    threads: Vec<JoinHandle<()>>,
    directory: Directory,
}

impl RaftEngineLog {
    /// Opens the log in `dir`, made if it is missing. A tail torn by power loss is cut.
    ///
    /// # Errors
    /// `Refused` names the process that holds it, or the other format. `Corrupt`: damage below what was synced last.
    pub fn open(dir: &Path, options: LogOptions) -> Result<RaftEngineLog, StoreError> {
        let directory = Directory::open(dir, "log", LOG_FORMAT)?;
        let Some(data) = directory.data().to_str().map(str::to_owned) else {
            return Err(StoreError::Refused(format!("{}: the path is not UTF-8", dir.display())));
        };
        let config = Config {
            dir: data,
            recovery_mode: RecoveryMode::TolerateTailCorruption,
            recovery_threads: 2,
            batch_compression_threshold: ReadableSize(0), // none: entries are small, and the sync costs more
            target_file_size: ReadableSize(options.file_bytes),
            purge_threshold: ReadableSize(options.purge_bytes.min(purge::BYTES_MIN).max(options.file_bytes)),
            enable_log_recycle: options.recycle_files,
            ..Config::default()
        };
        let engine = Engine::open_with_file_system(config, Arc::new(files::Files)).map_err(log_error)?;
        group::disable_truncation_markers(&engine)?;
        let mut groups = BTreeMap::new();
        for id in engine.raft_groups() {
            let group = Group::recover(&engine, id)?;
            if !group.is_empty() {
                groups.insert(RangeId(id), Arc::new(Mutex::new(group)));
            }
        }
        let (reads, jobs) = mpsc::sync_channel(0);
        let inner = Arc::new(Inner {
            engine,
            reads,
            read_turn: Mutex::default(),
            cached_bytes_max: AtomicUsize::new(options.cache_bytes),
            options,
            groups: RwLock::new(groups),
            queue: Mutex::default(),
            filled: Arc::default(),
            queued_bytes: AtomicUsize::new(0),
            was_last_write_slow: AtomicBool::new(false),
            writing: Mutex::default(),
            purging: Mutex::default(),
            purge: (Mutex::new(false), Condvar::new()),
            poisoned: Mutex::new(None),
            next_submission: AtomicU64::new(1),
            cached_bytes: AtomicUsize::new(0),
            completions: OnceLock::new(),
        });
        let spawn = |name: &'static str, run: Box<dyn FnOnce(&Inner) + Send>| {
            let inner = inner.clone();
            let thread = watch::thread(name, move || run(&inner));
            thread.map_err(|e| StoreError::Io(format!("cannot start thread {name}: {e}")))
        };
        let threads = vec![
            spawn("log-writer", Box::new(writer::run))?,
            spawn("log-reader", Box::new(move |inner: &Inner| fetch::run(inner, &jobs)))?,
            spawn("log-purge", Box::new(purge_regularly))?,
        ];
        Ok(RaftEngineLog { inner, threads, directory })
    }

    /// Lets the current runtime, if there is one, call every `done`. For a log that has had no submission yet.
    ///
    /// # Errors
    /// The operating system has no pipe to give.
    pub fn complete_on_runtime(&self) -> std::io::Result<()> {
        if tokio::runtime::Handle::try_current().is_ok() {
            drop(self.inner.completions.set(Completions::start()?));
        }
        Ok(())
    }

    /// Takes the place of `LogOptions::cache_bytes`, from the next write on.
    pub fn resize_cache(&self, bytes: usize) {
        self.inner.cached_bytes_max.store(bytes, Ordering::Relaxed);
    }

    /// Bytes of entries in memory; for metrics.
    pub fn cached_bytes(&self) -> usize {
        self.inner.cached_bytes.load(Ordering::Relaxed)
    }
}

/// Looks now and then for files that hold nothing of use.
fn purge_regularly(inner: &Inner) {
    let mut growth = purge::Growth::default();
    loop {
        let bytes_before = inner.engine.get_used_size() as u64;
        {
            let mut closing = inner.purge.0.lock();
            if !*closing {
                inner.purge.1.wait_for(&mut closing, purge::INTERVAL);
            }
            if *closing {
                return;
            }
        }

        let bytes = inner.engine.get_used_size() as u64;
        growth.note(bytes.saturating_sub(bytes_before));
        if growth.is_purge_due(bytes, inner.options.purge_bytes) {
            inner.purge_by(Engine::purge_expired_files);
        }
    }
}

impl Inner {
    /// A failed write or sync ends the log, as it does in the writer. raft-engine would not write the failed `Clean` commands again, and
    /// the next purge would remove their only record. A restart finds them.
    fn purge_by(&self, purge: impl FnOnce(&Engine) -> raft_engine::Result<Vec<u64>>) {
        let _only_purge = self.purging.lock();
        if self.poisoned.lock().is_some() {
            return;
        }
        match panics::catch(|| purge(&self.engine).map_err(log_error)) {
            Ok(Ok(_)) => {}
            Ok(Err(error @ StoreError::Corrupt(_))) => tracing::warn!(%error, "cannot purge old log files"),
            Ok(Err(error)) => self.poison("log-purge", format!("purge of the log: {error}")),
            Err(why) => self.poison("log-purge", format!("purge of the log: {why}")),
        }
    }

    /// The log takes nothing more.
    fn poison(&self, thread: &'static str, why: String) {
        self.poisoned.lock().get_or_insert_with(|| {
            watch::died(thread, &why);
            why
        });
    }

    fn group(&self, id: RangeId) -> Option<Arc<Mutex<Group>>> {
        self.groups.read().get(&id).cloned()
    }
    fn group_or_new(&self, id: RangeId) -> Arc<Mutex<Group>> {
        self.group(id).unwrap_or_else(|| self.groups.write().entry(id).or_default().clone())
    }
    fn push(&self, item: Item) {
        let mut queue = self.queue.lock();
        self.queued_bytes.fetch_add(item.bytes, Ordering::Relaxed);
        queue.items.push_back(item);
        drop(queue);

        // Other groups that are ready on this thread join the same sync.
        proto::frames::wake_last(&Waker::from(self.filled.clone()));
    }
}

impl LogStore for RaftEngineLog {
    fn submit(&self, group: RangeId, changes: Vec<LogChange>, done: LogDone) {
        let inner = &*self.inner;
        let submission = inner.next_submission.fetch_add(1, Ordering::Relaxed);
        let handle = inner.group_or_new(group);
        let mut state = handle.lock(); // held until the item is queued: keeps the order of the group's changes
        let (operations, result) = match state.change(changes, submission, &inner.cached_bytes) {
            Ok(operations) => (operations, Ok(())),
            Err(e) => (Vec::new(), Err(e)),
        };
        inner.push(Item::new(group, submission, operations, result, done));
    }

    fn is_queueing(&self) -> bool {
        self.queued_bytes() > 0 && self.inner.was_last_write_slow.load(Ordering::Relaxed)
    }

    fn queued_bytes(&self) -> usize {
        self.inner.queued_bytes.load(Ordering::Relaxed)
    }

    fn read(
        &self,
        group: RangeId,
        start: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<LogEntry>, StoreError> {
        let Some(state) = self.inner.group(group) else { return Ok(Vec::new()) };
        let is_cached = state.lock().cached_from().is_some_and(|first| first <= start);
        let _turn = (!is_cached).then(|| self.inner.read_turn.lock());

        let state = state.lock();
        let Some((first, last)) = state.bounds.span else { return Ok(Vec::new()) };
        let (start, end) = (start.max(first), end.min(last + 1));
        if start >= end {
            return Ok(Vec::new());
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        let cached_from = state.cached_from().unwrap_or(last + 1);
        if start < cached_from {
            let stop = end.min(cached_from);
            let stored = fetch::entries::<Message>(&self.inner, group, start..stop, bytes_max)?;
            for (entry, index) in stored.into_iter().zip(start..) {
                if entry.index != index {
                    let text = format!("log of {group}: entry {} where {index} should be", entry.index);
                    return Err(StoreError::Corrupt(text));
                }
                bytes += entry.data.len();
                entries.push(LogEntry { index, data: entry.data });
            }
            if (entries.len() as u64) < stop - start {
                return Ok(entries); // bytes_max is reached
            }
        }
        for entry in state.cached(start.max(cached_from), end) {
            bytes += entry.data.len();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }

    fn first_index(&self, group: RangeId) -> Option<u64> {
        self.inner.group(group)?.lock().bounds.first()
    }
    fn last_index(&self, group: RangeId) -> Option<u64> {
        self.inner.group(group)?.lock().bounds.last()
    }
    fn get(&self, group: RangeId, name: &'static str) -> Result<Option<Bytes>, StoreError> {
        Ok(self.inner.group(group).and_then(|g| g.lock().values.get(name).cloned()))
    }
    fn groups(&self) -> Vec<RangeId> {
        let groups = self.inner.groups.read();
        groups.iter().filter(|(_, g)| !g.lock().is_empty()).map(|(id, _)| *id).collect()
    }

    fn rewrite_files(&self) -> Result<(), StoreError> {
        rewrite::run(&self.inner, &self.directory.data())
    }

    fn used_bytes(&self) -> u64 {
        self.inner.engine.get_used_size() as u64
    }
}

impl Drop for RaftEngineLog {
    /// Writes what is queued, then stops.
    fn drop(&mut self) {
        self.inner.queue.lock().closing = true;
        self.inner.filled.0.notify_all();
        *self.inner.purge.0.lock() = true;
        self.inner.purge.1.notify_all();
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a thread of the log ended by a panic");
                return;
            }
        }
        if self.inner.options.sync
            && self.inner.poisoned.lock().is_none()
            && let Err(e) = self.directory.mark_clean()
        {
            tracing::warn!(error = %e, "the log was not closed cleanly");
        }
    }
}

#[cfg(test)]
mod tests;
