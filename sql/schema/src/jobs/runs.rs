//! Fills indexes from sorted runs: the work of a pass that makes entries.
//!
//! ```text
//! page of rows -> entries, sorted -> run: the pages of one index and domicile -> merged into blocks -> ingested
//! ```
//! A store keeps each run as tables that do not overlap, so runs are as long as memory allows. Entries that come in their order
//! need no long runs, and go out at once. The pass gathers the next runs while the last ones are written.

use super::pages::{self, Gathered, Pace, PageWork};
use datum::Datum;
use futures::future::BoxFuture;
use kv::block::BlockBuilder;
use kv::sort::{self, Page};
use kv::{Bytes, DomicileId, Key, Timestamp, key, reply::Row, request::Ingest};
use parking_lot::Mutex;
use runtime::background::{self, Class};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tables::compiled::row_entries::{Parts, RowEntries};
use tables::compiled::table::IndexEntry;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio_util::task::AbortOnDropHandle;
use txn::{Db, Values};

/// One command of the log, and one table of each store.
const BLOCK_BYTES: usize = 4 << 20;
/// The form for cells before 0.5 is several times as large.
const FLATTENED_BLOCK_BYTES: usize = 512 << 10;
const BLOCKS_IN_FLIGHT_MAX: usize = 3;
/// Bytes at which the runs are written. A pass holds twice as many.
const GATHERED_BYTES_MAX: usize = 64 << 20;
const ORDERED_BYTES_MAX: usize = 10 << 20;
/// An expression can make far more bytes of entries than a page has. A cell leaves such an index to a router, which holds no leases.
const CELL_PAGE_ENTRY_BYTES_MAX: usize = 4 << 20;

/// What a kind of job makes of rows. It numbers the indexes that it fills, its *targets*, from 0.
pub trait Build: Send + Sync + 'static {
    fn encode(&self, rows: &[Row], at: Timestamp, out: &mut Encoded) -> SqlResult<()>;

    /// See `PageWork::values`.
    fn values(&self) -> Values {
        Values::All
    }

    /// See `PageWork::for_cell`.
    fn for_cell(&self) -> Option<Bytes> {
        None
    }

    /// See `PageWork::waits_for_room`.
    fn waits_for_room(&self) -> bool {
        false
    }

    /// Two rows have this key. Unless this fails, both entries are written, in different blocks.
    fn duplicate_key(&self, _target: usize, _key: &Key) -> SqlResult<()> {
        Ok(())
    }

    fn write(
        self: Arc<Self>,
        db: Db,
        target: usize,
        block: Ingest,
        at: Timestamp,
    ) -> BoxFuture<'static, SqlResult<()>>;
}

/// The entries of one page of rows, by target.
#[derive(Default)]
pub struct Encoded {
    targets: Vec<BlockBuilder>,
    entries: RowEntries,
    bytes_max: Option<usize>,
}

impl Encoded {
    pub fn push(&mut self, target: usize, index: &IndexEntry, row: &[Datum]) -> SqlResult<()> {
        index.encode(row, Parts::Whole, &mut self.entries)?;

        if self.targets.len() <= target {
            self.targets.resize_with(target + 1, BlockBuilder::default);
        }
        self.entries.iter().for_each(|(key, value)| self.targets[target].push(key, Some(value)));
        background::step();

        match self.bytes_max {
            Some(max) if self.targets.iter().map(BlockBuilder::bytes).sum::<usize>() > max => Err(
                SqlError::new(SqlState::OUT_OF_MEMORY, format!("the entries of one page exceed {max} bytes")),
            ),
            _ => Ok(()),
        }
    }
}

#[derive(Default)]
struct Run {
    pages: Vec<Page>,
    /// Behind the highest key so far, and behind that of the earlier runs.
    end: Key,
    written_end: Key,
    overlaps_earlier: bool,
}

#[derive(Default)]
struct State {
    /// Pages end in any order. They wait here under the key of their first row, with their targets.
    sorted: BTreeMap<Key, Vec<(usize, Page)>>,
    runs: BTreeMap<(usize, Option<DomicileId>), Run>,
    bytes: usize,
    is_unordered: bool,
    is_resumed: bool,
}

pub struct Runs {
    build: Arc<dyn Build>,
    state: Mutex<State>,
    page_entry_bytes_max: Option<usize>,
}

impl Runs {
    pub fn new(build: Arc<dyn Build>) -> Arc<Runs> {
        Arc::new(Runs { build, state: Mutex::default(), page_entry_bytes_max: None })
    }

    /// Fails at a page whose entries would outgrow the memory that a cell has for a pass.
    pub fn in_cell(build: Arc<dyn Build>) -> Arc<Runs> {
        Arc::new(Runs {
            build,
            state: Mutex::default(),
            page_entry_bytes_max: Some(CELL_PAGE_ENTRY_BYTES_MAX),
        })
    }

    /// Whether `Build::duplicate_key` has heard of every key of a target that two rows of the pass have.
    pub fn has_compared_all(&self, target: usize) -> bool {
        let state = self.state.lock();
        !state.is_resumed && state.runs.iter().all(|((of, _), run)| *of != target || !run.overlaps_earlier)
    }

    fn sort_page(&self, rows: &[Row], at: Timestamp) -> SqlResult<()> {
        let Some(first) = rows.first() else { return Ok(()) };
        let mut encoded = Encoded { bytes_max: self.page_entry_bytes_max, ..Encoded::default() };
        self.build.encode(rows, at, &mut encoded)?;

        let mut pages = Vec::new();
        for (target, entries) in encoded.targets.iter().enumerate() {
            pages.extend(sort::pages(entries, background::step).into_iter().map(|page| (target, page)));
        }
        self.state.lock().sorted.insert(first.key.clone(), pages);
        Ok(())
    }

    fn take_runs(&self) -> Vec<(usize, Vec<Page>)> {
        let (mut state, mut runs) = (self.state.lock(), Vec::new());
        (state.bytes, state.is_unordered) = (0, false);
        for ((target, _), run) in &mut state.runs {
            run.written_end = run.end.clone();
            runs.push((*target, std::mem::take(&mut run.pages)));
        }
        runs
    }

    /// Writes blocks of equal size in the order of their keys, several at a time unless the stride is short or a row is very large.
    async fn write_run(
        &self,
        db: &Db,
        pace: &Pace,
        target: usize,
        mut pages: Vec<Page>,
        at: Timestamp,
    ) -> SqlResult<()> {
        let total: usize = pages.iter().map(Page::bytes).sum();
        let bytes = total.div_ceil(total.div_ceil(pace.stride.block_size(block_bytes(db))).max(1));
        let (mut writing, mut end) = (VecDeque::new(), Key::new());
        while !pages.is_empty() {
            let block;
            (block, pages) = Class::Background
                .run(move || (sort::take_block(&mut pages, bytes, at, background::step), pages))
                .await;
            let Some(block) = block else { break };
            if block.span.start < std::mem::replace(&mut end, block.span.end.clone()) {
                self.build.duplicate_key(target, &block.span.start)?;
            }

            pace.admit(std::slice::from_ref(&block.span)).await;
            let is_oversized = block.bytes() > 2 * BLOCK_BYTES;
            let write = self.build.clone().write(db.clone(), target, block, at);
            writing.push_back(AbortOnDropHandle::new(tokio::spawn(runtime::trace::carry(write))));
            let writing_max = if pace.stride.is_short() || is_oversized || pages.is_empty() {
                1
            } else {
                BLOCKS_IN_FLIGHT_MAX
            };
            while writing.len() >= writing_max
                && let Some(oldest) = writing.pop_front()
            {
                pages::join(oldest).await?;
            }
        }
        Ok(())
    }
}

/// The size of the blocks that a job ingests.
pub fn block_bytes(db: &Db) -> usize {
    if db.allows_fast_writes() { BLOCK_BYTES } else { FLATTENED_BLOCK_BYTES }
}

impl PageWork for Runs {
    fn page(self: Arc<Self>, _: Db, at: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(Class::Background.run(move || self.sort_page(&rows, at)))
    }

    fn values(&self) -> Values {
        self.build.values()
    }

    fn for_cell(&self) -> Option<Bytes> {
        self.build.for_cell()
    }

    fn waits_for_room(&self) -> bool {
        self.build.waits_for_room()
    }

    fn note_resumed(&self) {
        self.state.lock().is_resumed = true;
    }

    fn gather(&self, before: Option<&Key>) -> Gathered {
        let state = &mut *self.state.lock();
        while let Some(sorted) =
            state.sorted.first_entry().filter(|first| before.is_none_or(|key| first.key() < key))
        {
            for (target, page) in sorted.remove() {
                let run = state.runs.entry((target, key::domicile_of(&page.span.start).ok())).or_default();
                state.bytes += page.bytes();
                state.is_unordered |= page.span.start < run.end;
                run.overlaps_earlier |= page.span.start < run.written_end;
                run.end = page.span.end.clone().max(std::mem::take(&mut run.end));
                run.pages.push(page);
            }
        }

        match (state.bytes, state.is_unordered) {
            (0, _) => Gathered::Nothing,
            (GATHERED_BYTES_MAX.., _) | (ORDERED_BYTES_MAX.., false) => Gathered::Enough,
            _ => Gathered::Little,
        }
    }

    fn flush<'a>(self: Arc<Self>, db: &'a Db, pace: &'a Pace, at: Timestamp) -> BoxFuture<'a, SqlResult<()>> {
        let runs = self.take_runs();
        Box::pin(async move {
            for (target, pages) in runs {
                self.write_run(db, pace, target, pages, at).await?;
            }
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A row's value is the key of its entry.
    struct ByValue;

    impl Build for ByValue {
        fn encode(&self, rows: &[Row], _: Timestamp, out: &mut Encoded) -> SqlResult<()> {
            out.targets.push(BlockBuilder::default());
            rows.iter().for_each(|row| out.targets[0].push(&row.value, None));
            Ok(())
        }

        fn write(
            self: Arc<Self>,
            _: Db,
            _: usize,
            _: Ingest,
            _: Timestamp,
        ) -> BoxFuture<'static, SqlResult<()>> {
            unreachable!("the test takes the runs itself")
        }
    }

    #[test]
    fn keys_count_as_compared_only_if_runs_do_not_overlap() {
        let key = |n| Key::from(key::index_prefix(DomicileId(16), 100, n));
        for (last, is_compared) in [(6, true), (5, false), (3, false)] {
            let runs = Runs::new(Arc::new(ByValue));
            for (row, entry) in [(3, last), (1, 5), (2, 2)] {
                runs.sort_page(&[Row { key: key(row), value: key(entry) }], Timestamp::ZERO).unwrap();
            }
            runs.gather(Some(&key(3)));
            assert_eq!(runs.take_runs()[0].1.len(), 2);

            runs.gather(None);
            assert_eq!(runs.has_compared_all(0), is_compared);
            runs.note_resumed();
            assert!(!runs.has_compared_all(0));
        }
    }
}
