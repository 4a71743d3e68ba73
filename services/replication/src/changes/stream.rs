//! The task that reads, sorts and yields one window after another.
//!
//! A window yields nothing until all its ranges have answered, so a failed one is simply read again. While the consumer stalls, the task
//! holds one sorted window, and no thread, request or lock.

use super::event::Event;
use super::fetch::{Fetcher, Page};
use super::framing::Framer;
use super::order::Orderer;
use super::plan::Plan;
use super::published::{Published, Selection};
use super::residency::Borders;
use super::sorter::UNSPILLED_BYTES_MAX;
use super::tick::Tick;
use futures::TryStreamExt;
use kv::changes::Version;
use runtime::background::run_blocking;
use schema::CatalogStore;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tables::{SqlError, SqlResult, SqlState};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use txn::Db;

/// How far a stream stays behind the present. Its reads push the writes of transactions that are older than this.
const DELAY_NS: u64 = 1_000_000_000;
/// The shortest window after one with changes, and after one without.
const BUSY_WINDOW: Duration = Duration::from_millis(250);
const QUIET_WINDOW: Duration = Duration::from_millis(500);
const QUIET_WINDOW_MAX: Duration = Duration::from_secs(2);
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
    /// The last tick that is not wanted.
    pub after: Tick,
    /// The last tick that is wanted, which is read without a delay. Without it, the stream follows the present.
    pub until: Option<Tick>,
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
        let fetcher = Fetcher { db: source.db.clone(), database_id: request.database_id };
        let producer = Producer {
            source,
            request,
            fetcher,
            published: None,
            borders: None,
            window_min: BUSY_WINDOW,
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
    /// Its `after` advances with each window.
    request: Request,
    fetcher: Fetcher,
    /// The catalog as of `request.after`.
    published: Option<Arc<Published>>,
    borders: Option<Arc<Borders>>,
    window_min: Duration,
    window_max: Duration,
}

impl Producer {
    async fn run(mut self, sender: mpsc::Sender<Vec<Event>>) -> SqlResult<()> {
        while self.request.until.is_none_or(|until| self.request.after < until) {
            let mut framer = self.next_window().await?;
            while !framer.is_finished() {
                // A slow consumer can take long over a window.
                if !self.borders.as_ref().is_some_and(|borders| borders.are_current()) {
                    self.check_borders(&framer.plan).await?;
                }
                let batch;
                (batch, framer) = run_blocking(move || (framer.next_batch(), framer)).await;
                if sender.send(batch?).await.is_err() {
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
        let Request { after, until, .. } = self.request;
        let (longest, clock) = (after.later_by(self.window_max), self.source.db.clock());
        if let Some(until) = until {
            return until.min(longest);
        }

        let shortest = after.later_by(self.window_min);
        sleep(Duration::from_nanos((shortest.end().wall_ns + DELAY_NS).saturating_sub(clock.now().wall_ns)))
            .await;
        Tick::of(clock.now().to_timestamp().saturating_sub_ns(DELAY_NS)).prev().max(shortest).min(longest)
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
        let mut orderer = Orderer::new(plan.clone(), directory);
        let (mut pages, started) = (self.fetcher.rows(&plan, &borders), Instant::now());
        while let Some(page) = pages.try_next().await? {
            size.add(&page);
            if let Some(end) = size.shorter_end() {
                self.window_max = Duration::from_nanos(end.end().wall_ns - self.request.after.end().wall_ns);
                return Ok(None);
            }
            if !borders.are_current() {
                let earlier = std::mem::replace(&mut borders, self.check_borders(&plan).await?);
                if borders.closes_any(&earlier) {
                    return Ok(None);
                }
            }
            let add = move || {
                page.into_iter().try_for_each(|(read, version)| orderer.add(read, version)).map(|()| orderer)
            };
            orderer = run_blocking(add).await?;
        }
        let records = run_blocking(move || orderer.finish()).await?;

        // An empty window is expensive too if it covers many ranges, or the intents of a large transaction.
        self.window_min = if size.bytes > 0 {
            BUSY_WINDOW
        } else {
            (started.elapsed() * 2).clamp(QUIET_WINDOW, QUIET_WINDOW_MAX)
        };
        self.window_max = WINDOW_MAX.min(self.window_max * 2).max(QUIET_WINDOW_MAX);
        (self.request.after, self.published) = (last, Some(plan.last.clone()));
        Ok(Some(Framer::new(plan, records, last)))
    }

    /// Returns the plan of a window and its end, which may be earlier than `last`.
    async fn plan(&mut self, last: Tick) -> SqlResult<(Arc<Plan>, Tick)> {
        let Request { database_id, after, .. } = self.request;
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
