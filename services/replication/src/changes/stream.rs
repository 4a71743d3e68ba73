//! The task that reads, sorts and yields one window after another.
//!
//! A window yields nothing until all its ranges have answered, so a failed one is simply read again. While the consumer stalls, the task
//! holds one sorted window, and no thread, request or lock.

use super::event::Event;
use super::fetch::{Fetcher, Page};
use super::framing::Framer;
use super::logs::Logs;
use super::net_effect::NetEffect;
use super::pace::{Pace, QUIET_WINDOW_MAX, Reading};
use super::plan::{Plan, ReadKind};
use super::published::{Published, Selection};
use super::record::Window;
use super::residency::Borders;
use super::sorter::UNSPILLED_BYTES_MAX;
use super::tick::Tick;
use crate::pgoutput::Lsn;
use futures::TryStreamExt;
use kv::Timestamp;
use kv::changes::Version;
use runtime::background::run_blocking;
use schema::CatalogStore;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tables::{SqlError, SqlResult, SqlState};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use txn::Db;

/// A stream that catches up may have to scan its ranges for each window, so it takes long ones.
const WINDOW_MAX: Duration = Duration::from_secs(3_600);
/// A larger window is shortened, unless its changes belong to one tick.
const WINDOW_BYTES_MAX: usize = 256 << 20;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const RETRY_FOR: Duration = Duration::from_secs(60);

/// The parts of a router that its streams use.
#[derive(Clone)]
pub struct Source {
    pub db: Db,
    pub catalog: Arc<dyn CatalogStore>,
    pub region: String,
    pub spill_directory: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Request {
    pub database_id: u32,
    pub selection: Selection,
    /// The transactions that commit at or above this position are wanted.
    pub from: Lsn,
    /// Only those below this position are wanted, which are read without a delay. Without it, the stream follows the present.
    pub until: Option<Lsn>,
}

pub struct ChangeStream {
    batch: std::vec::IntoIter<Event>,
    batches: mpsc::Receiver<Vec<Event>>,
    /// Absent once its result has been returned.
    task: Option<JoinHandle<SqlResult<()>>>,
}

impl ChangeStream {
    pub fn open(source: Source, request: Request) -> ChangeStream {
        let (sender, batches) = mpsc::channel(1);
        let fetcher = Fetcher {
            db: source.db.clone(),
            database_id: request.database_id,
            writer_age_ns: Arc::default(),
        };
        let producer = Producer {
            source,
            after: Tick::before(request.from),
            request,
            fetcher,
            published: None,
            borders: None,
            pace: Pace::default(),
            window_max: WINDOW_MAX,
        };
        let task = Some(tokio::spawn(producer.run(sender)));
        ChangeStream { batch: Vec::new().into_iter(), batches, task }
    }

    /// Returns the next event, or `None` after `Request::until` or an error. Dropping the future loses nothing.
    ///
    /// # Errors
    /// 42501: rows may not be stored in this region. 42704, 3D000: a publication or the database is gone. 72000: the changes are gone.
    /// After others, a new stream can continue from the last whole transaction.
    pub async fn next(&mut self) -> SqlResult<Option<Event>> {
        while self.batch.as_slice().is_empty()
            && let Some(batch) = self.batches.recv().await
        {
            self.batch = batch.into_iter();
        }
        if let Some(event) = self.batch.next() {
            return Ok(Some(event));
        }

        let Some(task) = &mut self.task else { return Ok(None) };
        let outcome = task.await;
        self.task = None;
        outcome.map_err(SqlError::internal)?.map(|()| None)
    }
}

impl Drop for ChangeStream {
    fn drop(&mut self) {
        if let Some(task) = &self.task {
            task.abort();
        }
    }
}

struct Producer {
    source: Source,
    request: Request,
    /// The end of the last window.
    after: Tick,
    fetcher: Fetcher,
    /// The catalog as of `after`.
    published: Option<Arc<Published>>,
    borders: Option<Arc<Borders>>,
    pace: Pace,
    window_max: Duration,
}

impl Producer {
    async fn run(mut self, sender: mpsc::Sender<Vec<Event>>) -> SqlResult<()> {
        while self.request.until.is_none_or(|until| self.after < Tick::reached_by(until)) {
            let mut framer = self.next_window().await?;
            while !framer.is_finished() {
                let batch;
                (batch, framer) = run_blocking(move || (framer.next_batch(), framer)).await;
                let mut batch = batch?;

                // A slow consumer can take long over a window.
                let borders = match self.borders.clone().filter(|borders| borders.are_current()) {
                    Some(borders) => borders,
                    None => self.check_borders(&framer.plan).await?,
                };
                self.fetcher.fill(&framer.plan, &borders, &mut batch).await?;

                let events;
                (events, framer) = run_blocking(move || (framer.frame(batch), framer)).await;
                if sender.send(events?).await.is_err() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    async fn next_window(&mut self) -> SqlResult<Framer> {
        let mut failing_since = None;
        loop {
            let last = self.wait_for_window().await;
            let error = match Box::pin(self.read_window(last)).await {
                Ok(Some(framer)) => return Ok(framer),
                Ok(None) => continue,
                Err(error) => error,
            };

            let lacks_room = [SqlState::OUT_OF_MEMORY, SqlState::DISK_FULL].contains(&error.code());
            if lacks_room
                || !error.is_transient()
                || failing_since.get_or_insert_with(Instant::now).elapsed() > RETRY_FOR
            {
                return Err(error);
            }
            tracing::debug!(code = error.code().as_str(), "a change stream reads its window again");
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Waits until the next window is due, and returns its last tick.
    async fn wait_for_window(&self) -> Tick {
        let (longest, clock) = (self.after.later_by(self.window_max), self.source.db.clock());
        if let Some(until) = self.request.until {
            return Tick::reached_by(until).min(longest);
        }

        let (shortest, delay_ns) = (self.pace.shortest_end(self.after), self.pace.delay.as_nanos() as u64);
        sleep(Duration::from_nanos((shortest.end().wall_ns + delay_ns).saturating_sub(clock.now().wall_ns)))
            .await;
        Tick::of(clock.now().to_timestamp().saturating_sub_ns(delay_ns)).prev().max(shortest).min(longest)
    }

    /// Reads and sorts a window, and advances past it. `None`: it must be planned again, because it is too large or a border has appeared.
    async fn read_window(&mut self, last: Tick) -> SqlResult<Option<Framer>> {
        let (plan, last) = self.plan(last).await?;
        let mut borders = self.check_borders(&plan).await?;
        if let Some(first) = &self.published {
            first.require_publications(&borders.catalog)?;
        }

        let directory = self.source.spill_directory.clone();
        let mut size =
            WindowSize::new(if directory.is_some() { WINDOW_BYTES_MAX } else { UNSPILLED_BYTES_MAX / 4 });
        let (mut sorting, started) = (Sorting::new(&plan, directory), Instant::now());
        let (mut created, mut reads): (Vec<usize>, Vec<usize>) = (0..plan.reads.len())
            .partition(|index| matches!(plan.reads[*index].kind, ReadKind::NewRows | ReadKind::RestoredRows));
        while !reads.is_empty() || !created.is_empty() {
            let mut pages = self.fetcher.rows(&plan, &reads, &borders);
            while let Some(page) = pages.try_next().await? {
                size.add(&page);
                if let Some(end) = size.shorter_end() {
                    self.window_max = Duration::from_nanos(end.end().wall_ns - self.after.end().wall_ns);
                    return Ok(None);
                }
                if !borders.are_current() {
                    let earlier = std::mem::replace(&mut borders, self.check_borders(&plan).await?);
                    if borders.closes_any(&earlier) {
                        return Ok(None);
                    }
                }
                sorting = run_blocking(move || sorting.add(page).map(|()| sorting)).await?;
            }
            reads = created.drain(..).filter(|index| !sorting.has_log_for(*index)).collect();
        }

        let wanted = self.request.from..self.request.until.unwrap_or(Lsn::MAX);
        let published = plan.last.clone();
        let framer = run_blocking(move || Framer::new(plan, sorting.finish()?, wanted, last)).await?;

        let writer_age = Duration::from_nanos(self.fetcher.writer_age_ns.swap(0, Ordering::Relaxed));
        self.pace.learn(Reading { has_changes: size.bytes > 0, took: started.elapsed(), writer_age });
        self.window_max = WINDOW_MAX.min(self.window_max * 2).max(QUIET_WINDOW_MAX);
        (self.after, self.published) = (last, Some(published));
        Ok(Some(framer))
    }

    /// Returns the plan of a window and its end, which may be earlier than `last`.
    async fn plan(&mut self, last: Tick) -> SqlResult<(Arc<Plan>, Tick)> {
        let (database_id, after) = (self.request.database_id, self.after);
        let first = match self.published.clone() {
            Some(known) => known,
            None => {
                let descriptors = self.fetcher.catalog(after.end()).await?;
                let loaded = Published::new(database_id, self.request.selection.clone(), descriptors)?;
                self.published.insert(Arc::new(loaded)).clone()
            }
        };

        let (commits, last) = self.fetcher.catalog_commits(after, last).await?;
        let plan = run_blocking(move || Plan::new(first, commits, after.end(), last.end())).await?;
        Ok((Arc::new(plan), last))
    }

    /// Checks a plan against the present catalog.
    async fn check_borders(&mut self, plan: &Plan) -> SqlResult<Arc<Borders>> {
        let borders = match self.borders.take().filter(|known| known.are_current()) {
            Some(known) => known,
            None => Arc::new(Borders::load(&self.source.catalog, &self.source.region, &plan.last).await?),
        };
        borders.check(plan).await?;
        Ok(self.borders.insert(borders).clone())
    }
}

/// Passes the pages of a window to the stage that orders them. Its calls block on the disk.
pub(super) struct Sorting {
    plan: Arc<Plan>,
    logs: Logs,
    net_effect: NetEffect,
    window: Window,
    /// The tables and commits of the logs that were written beside a schema change.
    logged: BTreeSet<(u32, Timestamp)>,
}

impl Sorting {
    pub fn new(plan: &Arc<Plan>, spill_directory: Option<PathBuf>) -> Sorting {
        Sorting {
            plan: plan.clone(),
            logs: Logs::new(plan.clone(), spill_directory.clone()),
            net_effect: NetEffect::new(plan.clone(), spill_directory.clone()),
            window: Window::new(spill_directory),
            logged: BTreeSet::new(),
        }
    }

    pub fn add(&mut self, page: Page) -> SqlResult<()> {
        for (index, version) in page {
            let read = &self.plan.reads[index];
            self.logged.extend(read.is_schema_change.then_some((read.shape.table_id(), read.to)));
            match read.kind {
                ReadKind::Logs => self.logs.add(index, version, &mut self.window)?,
                _ => self.net_effect.add(index, version, &mut self.window)?,
            }
        }
        Ok(())
    }

    /// Whether a log has replaced the read of a new table's rows.
    fn has_log_for(&self, index: usize) -> bool {
        let read = &self.plan.reads[index];
        self.logged.contains(&(read.shape.table_id(), read.to))
    }

    pub fn finish(mut self) -> SqlResult<Window> {
        self.logs.finish(&mut self.window)?;
        self.net_effect.finish(&mut self.window)?;
        Ok(self.window)
    }
}

/// The bytes that a window has brought so far.
struct WindowSize {
    bytes: usize,
    bytes_max: usize,
    by_tick: BTreeMap<Tick, usize>,
}

impl WindowSize {
    fn new(bytes_max: usize) -> WindowSize {
        WindowSize { bytes: 0, bytes_max, by_tick: BTreeMap::new() }
    }

    fn add(&mut self, page: &Page) {
        for (_, Version { key, at, value, previous }) in page {
            let bytes = size_of::<Version>()
                + key.len()
                + value.iter().chain(previous).map(|row| row.len()).sum::<usize>();
            self.bytes += bytes;
            *self.by_tick.entry(Tick::of(*at)).or_default() += bytes;
        }
    }

    /// Returns an earlier end for a window that is too large. It leaves room for the keys that have not been read yet.
    fn shorter_end(&self) -> Option<Tick> {
        if self.bytes <= self.bytes_max || self.by_tick.len() < 2 {
            return None;
        }
        let (mut end, mut sum) = (None, 0);
        for (tick, bytes) in &self.by_tick {
            sum += bytes;
            if sum > self.bytes_max / 4 && end.is_some() {
                break;
            }
            end = Some(*tick);
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shorter_end(sizes: &[usize]) -> Option<Tick> {
        let by_tick = (1..).map(Tick).zip(sizes.iter().copied()).collect();
        WindowSize { bytes: sizes.iter().sum(), bytes_max: 100, by_tick }.shorter_end()
    }

    #[test]
    fn a_large_window_shrinks_but_never_below_one_tick() {
        assert_eq!(shorter_end(&[50, 50]), None);
        assert_eq!(shorter_end(&[10, 10, 10, 90]), Some(Tick(2)));
        assert_eq!(shorter_end(&[900, 1]), Some(Tick(1)));
        assert_eq!(shorter_end(&[900]), None);
    }
}
