//! Runs compactions as background work, whose class follows from the store's debt.
//!
//! fjall has no rate limiter. A compaction filter is called for each row while the tree's locks are free, so it can yield and wait there.
//! A compaction of versions waits for its turns while writers have room in level 0. Otherwise it is awaited: it goes on, and what it
//! uses holds jobs back. Flushes of the memtable never yield.
//!
//! lsm-tree syncs the last table of a compaction under the lock that all readers take. The filter syncs that file just before.

use super::tables::RUNS_MAX;
use fjall::AbstractTree;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use lsm_tree::{SequenceNumberCounter, TableId, file::TABLES_FOLDER};
use runtime::background::{self, Class, Paced};
use std::{
    cell::RefCell,
    fs::File,
    io,
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};
use tokio_util::sync::CancellationToken;

/// A few milliseconds of work.
const PIECE_ROWS: u32 = 2_048;
/// A compaction is awaited when level 0 has gained so many runs. Each flush adds one, so writers that need the compaction soon get it.
const NEW_RUNS_MAX: usize = 2;
/// Threads that waiting compactions leave to flushes and to the compactions of other keyspaces.
const SPARE_THREADS: usize = 3;

/// Smaller files are synced quickly enough under the lock.
const EARLY_SYNC_BYTES_MIN: u64 = 4 << 20;

thread_local! {
    /// See `cancellable`.
    static CANCELLED: RefCell<Option<CancellationToken>> = const { RefCell::new(None) };
}

/// Runs a full compaction on this thread, and makes it fail once `cancelled` is. Its unfinished tables stay until the next start.
pub(super) fn cancellable<T>(cancelled: &CancellationToken, compact: impl FnOnce() -> T) -> T {
    CANCELLED.set(Some(cancelled.clone()));
    let outcome = compact();
    CANCELLED.set(None);
    outcome
}

/// Counts the runs of level 0. `None`: the tree is closed.
type LookAtTree = Box<dyn Fn() -> Option<usize> + Send + Sync>;

/// Those of one keyspace. All its compactions are awaited unless it [watches](Compactions::watch) the tree.
#[derive(Clone, Default)]
pub(super) struct Compactions {
    look: Arc<OnceLock<LookAtTree>>,
    /// The folder of the tree's tables, and the id of its next table.
    files: Arc<OnceLock<(PathBuf, SequenceNumberCounter)>>,
    /// Those that run now.
    running: Arc<AtomicUsize>,
    /// While more than this run, none waits.
    waiting_max: usize,
}

// A look changes nothing, so a panic cannot leave anything half done.
impl std::panic::RefUnwindSafe for Compactions {}

impl Compactions {
    /// For a store with so many `threads`.
    pub fn new(threads: usize) -> Compactions {
        Compactions { waiting_max: threads.saturating_sub(SPARE_THREADS), ..Compactions::default() }
    }

    /// Only the first call counts.
    pub fn watch(&self, tree: &lsm_tree::Tree) {
        self.files.get_or_init(|| (tree.config.path.join(TABLES_FOLDER), tree.table_id_counter.clone()));

        // The tree owns its filter.
        let tree = Arc::downgrade(&tree.0);
        self.look.get_or_init(|| Box::new(move || Some(lsm_tree::Tree(tree.upgrade()?).l0_run_count())));
    }

    fn begin(&self) -> Compaction {
        self.running.fetch_add(1, Relaxed);
        Compaction {
            all: self.clone(),
            paced: Paced::begin(Class::Background),
            rows: 0,
            fewest_runs: usize::MAX,
            first_table: self.files.get().map(|(_, next_id)| next_id.get()),
        }
    }
}

impl Factory for Compactions {
    fn name(&self) -> &str {
        "admission"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(self.begin())
    }
}

/// One compaction, which fjall begins and ends on one thread.
struct Compaction {
    all: Compactions,
    paced: Paced,
    rows: u32,
    /// In level 0, at any look of this compaction.
    fewest_runs: usize,
    /// This compaction writes no table with a lower id.
    first_table: Option<TableId>,
}

impl Compaction {
    /// The tree's locks must be free.
    fn class(&mut self) -> Class {
        let Some(runs) = self.all.look.get().and_then(|look| look()) else {
            return Class::Awaited;
        };
        self.fewest_runs = self.fewest_runs.min(runs);

        // After one flush all of fjall's threads wait for a full compaction, so no other keyspace is compacted either.
        let new_runs_max = if CANCELLED.with_borrow(Option::is_some) { 1 } else { NEW_RUNS_MAX };
        let has_room = runs < self.fewest_runs + new_runs_max && runs <= RUNS_MAX;
        let has_threads = self.all.running.load(Relaxed) <= self.all.waiting_max;
        if has_room && has_threads { Class::Background } else { Class::Awaited }
    }
}

impl Drop for Compaction {
    fn drop(&mut self) {
        self.all.running.fetch_sub(1, Relaxed);
    }
}

impl CompactionFilter for Compaction {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        background::step();

        self.rows = (self.rows + 1) % PIECE_ROWS;
        if self.rows == 0 {
            if CANCELLED.with_borrow(|token| token.as_ref().is_some_and(CancellationToken::is_cancelled)) {
                return Err(io::Error::other("the compaction was cancelled").into());
            }
            let class = self.class();
            self.paced.next_piece(class);
        }
        Ok(Verdict::Keep)
    }

    fn finish(self: Box<Self>) {
        let (Some((folder, next_id)), Some(first)) = (self.all.files.get(), self.first_table) else { return };
        let files = (first..next_id.get()).filter_map(|id| File::open(folder.join(id.to_string())).ok());
        for file in files.filter(|file| file.metadata().is_ok_and(|file| file.len() >= EARLY_SYNC_BYTES_MIN))
        {
            // Linux reports a failed write to each open descriptor, so the writer's own sync fails too.
            drop(file.sync_data());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{FjallStore, StoreOptions, standard};
    use super::*;
    use crate::seam::StateStore;
    use kv::{Timestamp, block::BlockBuilder, command::Keyspace};
    use std::time::{Duration, Instant};

    /// A store, and its compactions, of which one may wait.
    fn watched(dir: &tempfile::TempDir) -> (FjallStore, Compactions) {
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let all = Compactions::new(SPARE_THREADS + 1);
        all.watch(standard(store.keyspace(Keyspace::Versions)));
        (store, all)
    }

    fn add_run(store: &FjallStore, at: u64) {
        let mut block = BlockBuilder::default();
        [b"a", b"z"].into_iter().for_each(|key| block.push(key, Some(b"value")));
        store.ingest(&block.finish(Timestamp::new(at, 0))).unwrap();
    }

    #[test]
    fn a_compaction_is_awaited_when_level_0_has_grown() {
        let dir = tempfile::tempdir().unwrap();
        let (store, all) = watched(&dir);
        let mut compaction = all.begin();
        let classes = [1, 2, 3].map(|at| {
            add_run(&store, at);
            compaction.class()
        });
        assert_eq!(classes, [Class::Background, Class::Background, Class::Awaited]);
        drop(compaction);

        assert_eq!(all.begin().class(), Class::Background);
    }

    #[test]
    fn no_compaction_waits_while_level_0_is_overfull() {
        let classes = [RUNS_MAX, RUNS_MAX + 1].map(|runs| {
            let all = Compactions::new(SPARE_THREADS + 1);
            all.look.get_or_init(|| Box::new(move || Some(runs)));
            all.begin().class()
        });
        assert_eq!(classes, [Class::Background, Class::Awaited]);
    }

    #[test]
    fn no_compaction_waits_while_threads_are_scarce() {
        let dir = tempfile::tempdir().unwrap();
        let (_store, all) = watched(&dir);
        let (mut first, second) = (all.begin(), all.begin());
        assert_eq!(first.class(), Class::Awaited);

        drop(second);
        assert_eq!(first.class(), Class::Background);
    }

    #[test]
    fn the_filter_does_not_keep_its_tree_open() {
        let dir = tempfile::tempdir().unwrap();
        let (store, all) = watched(&dir);
        drop(store);

        // fjall's threads may end a moment later.
        let (look, begun) = (all.look.get().unwrap(), Instant::now());
        while look().is_some() {
            assert!(begun.elapsed() < Duration::from_secs(60), "the tree stays open");
            std::thread::yield_now();
        }
    }
}
