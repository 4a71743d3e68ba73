//! Runs compactions as background work, whose class follows from the store's debt.
//!
//! fjall has no rate limiter. A compaction filter is called for each row while the tree's locks are free, so it can yield and wait there.
//! A compaction of versions waits for its turns while writers have room in level 0. Otherwise it is awaited: it goes on, and what it
//! uses holds jobs back. Flushes of the memtable never yield.
//!
//! The filter also syncs the new tables in parts (`write_back`). That leaves little for lsm-tree's sync of the last table, which happens
//! under the lock that all readers take.

use super::tables::RUNS_MAX;
use super::write_back::{TableFolder, WriteBack};
use fjall::AbstractTree;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use runtime::background::{self, Class, Paced};
use std::{
    cell::RefCell,
    io,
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

/// A sync of the Raft log may wait until the disk has written this much of a compaction in the background.
const BACKGROUND_PART_BYTES: u64 = 256 << 10;
/// Each sync takes time, so a compaction that writers wait for has larger parts.
const AWAITED_PART_BYTES: u64 = 4 << 20;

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
    folder: Arc<OnceLock<TableFolder>>,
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

    /// Names the tree whose new tables are synced in parts. Only the first call counts.
    pub fn write_back(&self, tree: &lsm_tree::Tree) {
        self.folder.get_or_init(|| TableFolder::of(tree));
    }

    /// Only the first call counts.
    pub fn watch(&self, tree: &lsm_tree::Tree) {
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
            write_back: self.folder.get().cloned().map(WriteBack::begin),
            part_bytes: AWAITED_PART_BYTES,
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
    write_back: Option<WriteBack>,
    part_bytes: u64,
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
    fn filter_item(&mut self, row: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        background::step();
        if let Some(write_back) = &mut self.write_back {
            write_back.count_row(row.key().len() + row.value()?.len(), self.part_bytes);
        }

        self.rows = (self.rows + 1) % PIECE_ROWS;
        if self.rows == 0 {
            if CANCELLED.with_borrow(|token| token.as_ref().is_some_and(CancellationToken::is_cancelled)) {
                return Err(io::Error::other("the compaction was cancelled").into());
            }
            let class = self.class();
            self.part_bytes =
                if class == Class::Background { BACKGROUND_PART_BYTES } else { AWAITED_PART_BYTES };
            self.paced.next_piece(class);
        }
        Ok(Verdict::Keep)
    }

    fn finish(mut self: Box<Self>) {
        if let Some(write_back) = self.write_back.take() {
            write_back.finish(AWAITED_PART_BYTES);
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
