//! Runs compactions as background work, which gives its core to statements and keeps a share of the time.
//!
//! fjall has no rate limiter. A compaction filter is called for each row while the tree's locks are free, so it can yield there.
//! That share is for writers, who need room in level 0. A compaction of versions also rests, for as long as they have that room.
//!
//! The rests go on when the disk is nearly full. Flushes of the memtable never yield.

use super::tables::RUNS_MAX;
use fjall::AbstractTree;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use runtime::background::{self, Paced};
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// A few milliseconds of work.
const ROWS_BETWEEN_RESTS: u32 = 2_048;
/// Rests end when level 0 has gained so many runs. Each flush adds one, so writers that need the compaction soon get it.
const NEW_RUNS_MAX: usize = 2;
/// Threads that rests leave to flushes and to the compactions of other keyspaces.
const SPARE_THREADS: usize = 3;

/// Counts the runs of level 0. `None`: the tree is closed.
type LookAtTree = Box<dyn Fn() -> Option<usize> + Send + Sync>;

/// That of one keyspace. Its compactions do not rest unless it [watches](Brake::watch) the tree.
#[derive(Clone, Default)]
pub(super) struct Brake {
    look: Arc<OnceLock<LookAtTree>>,
    /// Those that run now.
    compactions: Arc<AtomicUsize>,
    /// While more compactions than this run, none rests.
    resting_max: usize,
}

// A look changes nothing, so a panic cannot leave anything half done.
impl std::panic::RefUnwindSafe for Brake {}

impl Brake {
    /// For a store with so many `threads`.
    pub fn new(threads: usize) -> Brake {
        Brake { resting_max: threads.saturating_sub(SPARE_THREADS), ..Brake::default() }
    }

    /// Only the first call counts.
    pub fn watch(&self, tree: &lsm_tree::Tree) {
        // The tree owns its brake.
        let tree = Arc::downgrade(&tree.0);
        self.look.get_or_init(|| Box::new(move || Some(lsm_tree::Tree(tree.upgrade()?).l0_run_count())));
    }

    fn begin(&self) -> Braked {
        self.compactions.fetch_add(1, Relaxed);
        Braked { brake: self.clone(), paced: Paced::begin(), rows: 0, fewest_runs: usize::MAX }
    }
}

impl Factory for Brake {
    fn name(&self) -> &str {
        "brake"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(self.begin())
    }
}

/// One compaction, which fjall begins and ends on one thread.
struct Braked {
    brake: Brake,
    paced: Paced,
    rows: u32,
    /// In level 0, at any look of this compaction.
    fewest_runs: usize,
}

impl Braked {
    /// The tree's locks must be free.
    fn may_rest(&mut self) -> bool {
        let Some(runs) = self.brake.look.get().and_then(|look| look()) else {
            return false;
        };
        self.fewest_runs = self.fewest_runs.min(runs);

        let has_room = runs < self.fewest_runs + NEW_RUNS_MAX && runs <= RUNS_MAX;
        has_room && self.brake.compactions.load(Relaxed) <= self.brake.resting_max
    }
}

impl Drop for Braked {
    fn drop(&mut self) {
        self.brake.compactions.fetch_sub(1, Relaxed);
    }
}

impl CompactionFilter for Braked {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        background::step();

        self.rows = (self.rows + 1) % ROWS_BETWEEN_RESTS;
        if self.rows == 0 && self.may_rest() {
            self.paced.rest();
        }
        Ok(Verdict::Keep)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{FjallStore, StoreOptions, standard};
    use super::*;
    use crate::seam::StateStore;
    use kv::{Timestamp, block::BlockBuilder, command::Keyspace};
    use std::time::{Duration, Instant};

    /// A store, and a brake that watches it and lets one compaction rest.
    fn watched(dir: &tempfile::TempDir) -> (FjallStore, Brake) {
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let brake = Brake::new(SPARE_THREADS + 1);
        brake.watch(standard(store.keyspace(Keyspace::Versions)));
        (store, brake)
    }

    fn add_run(store: &FjallStore, at: u64) {
        let mut block = BlockBuilder::default();
        [b"a", b"z"].into_iter().for_each(|key| block.push(key, Some(b"value")));
        store.ingest(&block.finish(Timestamp::new(at, 0))).unwrap();
    }

    #[test]
    fn the_rests_of_a_compaction_end_when_level_0_has_grown() {
        let dir = tempfile::tempdir().unwrap();
        let (store, brake) = watched(&dir);
        let mut compaction = brake.begin();
        let rests = [1, 2, 3].map(|at| {
            add_run(&store, at);
            compaction.may_rest()
        });
        assert_eq!(rests, [true, true, false]);
        drop(compaction);

        assert!(brake.begin().may_rest());
    }

    #[test]
    fn no_compaction_rests_while_level_0_is_overfull() {
        let rests = [RUNS_MAX, RUNS_MAX + 1].map(|runs| {
            let brake = Brake::new(SPARE_THREADS + 1);
            brake.look.get_or_init(|| Box::new(move || Some(runs)));
            brake.begin().may_rest()
        });
        assert_eq!(rests, [true, false]);
    }

    #[test]
    fn no_compaction_rests_while_threads_are_scarce() {
        let dir = tempfile::tempdir().unwrap();
        let (_store, brake) = watched(&dir);
        let (mut first, second) = (brake.begin(), brake.begin());
        assert!(!first.may_rest());

        drop(second);
        assert!(first.may_rest());
    }

    #[test]
    fn a_brake_does_not_keep_its_tree_open() {
        let dir = tempfile::tempdir().unwrap();
        let (store, brake) = watched(&dir);
        drop(store);

        // fjall's threads may end a moment later.
        let (look, begun) = (brake.look.get().unwrap(), Instant::now());
        while look().is_some() {
            assert!(begun.elapsed() < Duration::from_secs(60), "the tree stays open");
            std::thread::yield_now();
        }
    }
}
