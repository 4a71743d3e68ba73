//! The brake that makes passes over rows yield to the statements of clients, at whichever router those run.
//!
//! ```text
//! a router with a long pass    writes "passing", reads "strained", and brakes harder or less
//! a router with statements     reads "passing"; writes "strained" if its p99 is well above what it was without a pass
//! ```
//! A router with neither sends nothing, and without clients a pass runs at full speed. At a router with statements it begins braked.

use super::claim;
use catalog::reserved::JobIndex;
use kv::Timestamp;
use parking_lot::Mutex;
use prost::Message;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::Instant;
use txn::Db;

/// Latencies are judged, and the level changes, once in this time.
const WINDOW: Duration = Duration::from_millis(500);
/// How long a signal counts.
const SIGNAL_NS: u64 = 2_000_000_000;
/// A signal is a replicated write, which statements feel too. So a router gives each at most in every other window.
const SIGNAL_AGAIN_AFTER: Duration = Duration::from_millis(750);
/// Fewer statements say too little, so their window goes on.
const WINDOW_STATEMENTS_MIN: u32 = 50;
/// Only the last windows say what is usual: a load with slow statements often comes just before an index.
const CALM_WINDOWS_MAX: usize = 15;
/// Latencies are counted in buckets of which four make a doubling, from a microsecond up.
const BUCKETS_PER_DOUBLING: usize = 4;
const BUCKETS: usize = 32 * BUCKETS_PER_DOUBLING;
/// Statements suffer when their p99 has risen by more buckets than this, which is a factor of 1.2. With more, the level falls
/// to 0 in the calm phases of a pass, and what follows at full speed doubles the p99 of the whole.
const TOLERATED_BUCKETS: usize = 1;
/// At level 1 a pass works on one small page at a time. Each further level adds a rest of the time of its work, divided by this.
const REST_DIVISOR: u32 = 2;
/// The highest level, and that after a strain at full speed. A pass still works two fifths of the time, so it always ends.
const LEVEL_MAX: u32 = 4;
/// The level falls more slowly than it rises, so statements suffer in few windows. A rest can fill a window, which then seems calm.
const CALM_WINDOWS_PER_LEVEL: u32 = 6;
/// Sending a page or a block does not give way to statements, so they are smaller by these factors under the brake. Still smaller
/// ones disturb statements more, because each wakes several threads, and each block costs syncs.
const PAGE_DIVISOR: u64 = 4;
const BLOCK_DIVISOR: usize = 2;
/// Shorter rests are saved up. What is under way must have ended before statements have the cores to themselves.
const REST_MIN: Duration = Duration::from_millis(100);
const REST_MAX: Duration = Duration::from_millis(500);

pub struct Brake {
    latencies: [AtomicU32; BUCKETS],
    /// The pages that passes have done in this window.
    pages: AtomicU32,
    level: AtomicU32,
    /// The last window had enough statements to be judged.
    has_statements: AtomicBool,
    /// Statements or pages have come. An idle router has no windows.
    used: tokio::sync::Notify,
    owed_rest: Mutex<Duration>,
    page_divisor: u64,
}

impl Default for Brake {
    fn default() -> Brake {
        Brake {
            latencies: [const { AtomicU32::new(0) }; BUCKETS],
            pages: 0.into(),
            level: 0.into(),
            has_statements: false.into(),
            used: Default::default(),
            owed_rest: Mutex::default(),
            page_divisor: PAGE_DIVISOR,
        }
    }
}

impl Brake {
    /// For a pass that a cell runs. It sends no pages, and its router sets the level.
    pub fn in_cell() -> Brake {
        Brake { page_divisor: 1, ..Brake::default() }
    }

    /// The level for a pass that a cell runs for this router. A statement's time leaves out how long it has waited for a core, so
    /// statements can suffer unnoticed. Level 1 prevents that, and costs such a pass little.
    pub fn level_in_cell(&self) -> u32 {
        self.level.load(Relaxed).max(self.has_statements.load(Relaxed).into())
    }

    pub fn set_level(&self, level: u32) {
        self.level.store(level.min(LEVEL_MAX), Relaxed);
    }

    /// Says that a pass of this router is under way.
    pub fn note_work(&self) {
        self.pages.fetch_add(1, Relaxed);
        self.used.notify_one();
    }

    pub fn note_statement(&self, took: Duration) {
        let bucket = (took.as_secs_f32() * 1e6).log2() * BUCKETS_PER_DOUBLING as f32;
        if self.latencies[(bucket as usize).min(BUCKETS - 1)].fetch_add(1, Relaxed) < WINDOW_STATEMENTS_MIN {
            self.used.notify_one();
        }
    }

    /// A pass works on one page at a time while this holds.
    pub fn is_on(&self) -> bool {
        self.level.load(Relaxed) > 0
    }

    /// The size of the next page, if `full` is that at full speed.
    pub fn page_size(&self, full: u64) -> u64 {
        if self.is_on() { full.div_ceil(self.page_divisor) } else { full }
    }

    /// As `page_size`, for the blocks that a pass ingests.
    pub fn block_size(&self, full: usize) -> usize {
        if self.is_on() { full.div_ceil(BLOCK_DIVISOR) } else { full }
    }

    /// A pass calls this after each page and each block, with the time that it took.
    pub async fn rest(&self, worked: Duration) {
        self.note_work();
        let rest = {
            let mut owed = self.owed_rest.lock();
            *owed += worked * self.level.load(Relaxed).saturating_sub(1) / REST_DIVISOR;
            (*owed >= REST_MIN).then(|| std::mem::take(&mut *owed))
        };
        if let Some(rest) = rest {
            tokio::time::sleep(rest.min(REST_MAX)).await;
        }
    }

    /// Never ends.
    pub async fn run(&self, db: &Db) {
        let (mut baseline, mut level) = (Baseline::default(), Level::default());
        let [mut passing, mut strained] = [JobIndex::Passing, JobIndex::Strained].map(Signal::new);
        loop {
            runtime::beat::tick(WINDOW).await;
            let window = self.take_window();
            let judging = judge(db, window, &mut baseline, &mut strained);
            if let Err(error) = tokio::try_join!(judging, self.adjust(db, window, &mut level, &mut passing)) {
                tracing::debug!(error = %error.0.message, "the brake of jobs stays as it is");
            }

            if window.is_none() && level.now == 0 {
                self.used.notified().await;
            }
        }
    }

    async fn adjust(
        &self,
        db: &Db,
        window: Option<Window>,
        level: &mut Level,
        passing: &mut Signal,
    ) -> SqlResult<()> {
        if self.pages.swap(0, Relaxed) > 0 {
            passing.give(db).await?;
            level.follow(last_signal(db, JobIndex::Strained).await?);
        } else {
            level.follow(None);
            level.stand_by(window);
        }

        self.level.store(level.now, Relaxed);
        Ok(())
    }

    fn take_window(&self) -> Option<Window> {
        let count: u32 = self.latencies.iter().map(|count| count.load(Relaxed)).sum();
        let has_statements = count >= WINDOW_STATEMENTS_MIN;
        self.has_statements.store(has_statements, Relaxed);
        if !has_statements {
            return None;
        }

        let mut total = 0;
        let up_to = self.latencies.each_ref().map(|count| {
            total += u64::from(count.swap(0, Relaxed));
            total
        });
        let percentile = |percent: u64| up_to.partition_point(|count| count * 100 < total * percent);
        Some(Window { median: percentile(50), p99: percentile(99) })
    }
}

async fn judge(
    db: &Db,
    window: Option<Window>,
    baseline: &mut Baseline,
    strained: &mut Signal,
) -> SqlResult<()> {
    let Some(window) = window else { return Ok(()) };
    if last_signal(db, JobIndex::Passing).await?.is_none() {
        baseline.learn(window);
    } else if baseline.is_exceeded_by(window) {
        strained.give(db).await?;
    }
    Ok(())
}

/// One of the two rows, as this router writes it.
struct Signal {
    row: JobIndex,
    next: Instant,
}

impl Signal {
    fn new(row: JobIndex) -> Signal {
        Signal { row, next: Instant::now() }
    }

    async fn give(&mut self, db: &Db) -> SqlResult<()> {
        let now = Instant::now();
        if now >= self.next {
            db.put(self.row.key(&[0]), db.clock().now().to_timestamp().encode_to_vec()).await?;
            self.next = now + SIGNAL_AGAIN_AFTER;
        }
        Ok(())
    }
}

/// When the signal was given, if it still counts.
async fn last_signal(db: &Db, row: JobIndex) -> SqlResult<Option<Timestamp>> {
    let at: Option<Timestamp> = claim::read_row(db, row.key(&[0])).await?;
    Ok(at.filter(|at| db.clock().now().to_timestamp() < at.add_ns(SIGNAL_NS)))
}

#[derive(Default)]
struct Level {
    now: u32,
    calm_windows: u32,
    /// The signal that has raised it last. Each counts once.
    raised_by: Option<Timestamp>,
}

impl Level {
    /// Ends a window, in which `strained` was the last signal.
    fn follow(&mut self, strained: Option<Timestamp>) {
        if strained.is_some() && strained != self.raised_by {
            let now = if self.now == 0 { LEVEL_MAX } else { LEVEL_MAX.min(self.now + 1) };
            *self = Level { now, calm_windows: 0, raised_by: strained };
            return;
        }

        self.calm_windows = (self.calm_windows + 1) % CALM_WINDOWS_PER_LEVEL;
        if self.calm_windows == 0 {
            self.now = self.now.saturating_sub(1);
        }
    }

    /// Ends a window without a pass. If it had statements, they would suffer from the next pass before they could say so.
    /// A level lasts longer than the three windows in which a pass is announced, is judged, and hears of that.
    fn stand_by(&mut self, window: Option<Window>) {
        if window.is_some() && self.now <= 1 {
            (self.now, self.calm_windows) = (1, 0);
        }
    }
}

/// Latencies, as numbers of buckets.
#[derive(Clone, Copy)]
struct Window {
    median: usize,
    p99: usize,
}

/// The p99 of the last windows without a pass.
#[derive(Default)]
struct Baseline(VecDeque<usize>);

impl Baseline {
    fn learn(&mut self, window: Window) {
        self.0.truncate(CALM_WINDOWS_MAX - 1);
        self.0.push_front(window.p99);
    }

    /// For clients that came after the pass began, four times their median stands for the usual p99.
    fn is_exceeded_by(&self, window: Window) -> bool {
        let mut calm = Vec::from(self.0.clone());
        calm.sort_unstable();
        let usual = calm.get(calm.len() / 2).copied().unwrap_or(window.median + 2 * BUCKETS_PER_DOUBLING);
        window.p99 > usual + TOLERATED_BUCKETS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(slowest_micros: u64) -> Window {
        let brake = Brake::default();
        for number in 0..100 {
            brake.note_statement(Duration::from_micros(if number < 95 { 200 } else { slowest_micros }));
        }
        brake.take_window().unwrap()
    }

    #[test]
    fn statements_suffer_when_their_tail_is_longer_than_without_a_pass() {
        let mut baseline = Baseline::default();
        assert!(!baseline.is_exceeded_by(window(600)) && baseline.is_exceeded_by(window(5_000)));

        [5_000, 90_000, 5_000].into_iter().for_each(|slowest| baseline.learn(window(slowest)));
        assert!(!baseline.is_exceeded_by(window(6_000)) && baseline.is_exceeded_by(window(9_000)));
    }

    #[test]
    fn each_signal_raises_the_level_once_and_calm_lowers_it_slowly() {
        let mut level = Level::default();
        let levels = [1, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 3, 3, 4].map(|at| {
            level.follow((at > 0).then(|| Timestamp::new(at, 0)));
            level.now
        });
        assert_eq!(levels, [4, 4, 4, 4, 4, 4, 4, 3, 3, 3, 3, 3, 3, 2, 3, 3, 4]);
    }

    #[test]
    fn a_pass_beside_statements_is_braked_until_they_have_judged_it() {
        let mut level = Level::default();
        level.stand_by(None);
        assert_eq!(level.now, 0);

        level.stand_by(Some(window(600)));
        let levels = [(); 6].map(|()| {
            level.follow(None);
            level.now
        });
        assert_eq!(levels, [1, 1, 1, 1, 1, 0]);
    }

    #[test]
    fn a_pass_in_a_cell_is_braked_for_as_long_as_its_router_is_busy() {
        let brake = Brake::default();
        let levels = [0, WINDOW_STATEMENTS_MIN, WINDOW_STATEMENTS_MIN, 1].map(|statements| {
            (0..statements).for_each(|_| brake.note_statement(Duration::from_micros(200)));
            brake.take_window();
            brake.level_in_cell()
        });
        assert_eq!(levels, [0, 1, 1, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn short_rests_are_saved_up_and_none_is_lost() {
        let (brake, begun) = (Brake { level: LEVEL_MAX.into(), ..Brake::default() }, Instant::now());
        for _ in 0..800 {
            brake.rest(Duration::from_nanos(166_667)).await;
        }
        assert_eq!(begun.elapsed(), Duration::from_millis(200));
    }

    #[test]
    fn a_few_slow_statements_brake_nothing() {
        let brake = Brake::default();
        brake.note_statement(Duration::from_secs(100_000));
        assert!(brake.take_window().is_none());
    }
}
