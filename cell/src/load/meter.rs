//! Counts the batches of one replica. A batch adds to a few totals, and only a sampled one takes a lock.
//!
//! Evaluation is timed. The network and replication work in other tasks, for many ranges at once, so they count by fixed estimates.
//! Placement only compares costs with each other.

use super::samples::{self, Sample};
use kv::{BatchRequest, Key, RangeId, Request, load::RangeLoad};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    future::poll_fn,
    pin::pin,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// What a batch costs outside its evaluation, and what its replication adds at the leaseholder and at each follower.
const BATCH_US: u64 = 25;
const REPLICATION_US: u64 = 150;
const FOLLOWER_US: u64 = 80;
/// A range that costs less is cold: some twenty reads or three writes a second.
const WARM_COST_US: u64 = 500;
/// Rates are of this time.
const WINDOW: Duration = Duration::from_secs(10);
const SAMPLES_MAX: usize = 64;
/// So long it takes to replace all samples.
const SAMPLED_SECONDS: u64 = 4;
/// A sample keeps so much of a key.
const KEY_BYTES_MAX: usize = 512;

/// What a batch that counts does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    Read,
    Write,
}

#[derive(Clone, Copy, Default)]
struct Totals {
    reads: u64,
    writes: u64,
    busy_us: u64,
}

struct State {
    /// The totals at the last looks, the oldest first. Never empty.
    history: VecDeque<(Instant, Totals)>,
    /// The oldest first.
    samples: VecDeque<Sample>,
    warm_at: Instant,
}

pub(crate) struct Meter {
    reads: AtomicU64,
    writes: AtomicU64,
    busy_us: AtomicU64,
    /// Numbers the batches while some are sampled.
    arrivals: AtomicU64,
    /// One in so many batches is sampled; 0: none.
    stride: AtomicU64,
    state: Mutex<State>,
}

impl Default for Meter {
    /// Nothing is known of the past, so the range counts as warm until now.
    fn default() -> Meter {
        let now = Instant::now();
        let history = VecDeque::from([(now, Totals::default())]);
        Meter {
            reads: AtomicU64::new(0),
            writes: AtomicU64::new(0),
            busy_us: AtomicU64::new(0),
            arrivals: AtomicU64::new(0),
            stride: AtomicU64::new(0),
            state: Mutex::new(State { history, samples: VecDeque::new(), warm_at: now }),
        }
    }
}

impl Meter {
    /// Looks at a batch before its evaluation. `None`: it does not count, as a backup's read does not.
    pub(crate) fn begin(&self, batch: &BatchRequest) -> Option<Work> {
        let work = work_of(batch)?;
        let stride = self.stride.load(Ordering::Relaxed);
        if stride > 0
            && !batch.header.is_background
            && mix(self.arrivals.fetch_add(1, Ordering::Relaxed)).is_multiple_of(stride)
            && let Some(sample) = sample_of(batch, work)
        {
            let mut state = self.state.lock();
            if state.samples.len() == SAMPLES_MAX {
                state.samples.pop_front();
            }
            state.samples.push_back(sample);
        }
        Some(work)
    }

    /// Counts a batch that was served here.
    pub(crate) fn count(&self, work: Work, busy: Duration) {
        let batches = if work == Work::Write { &self.writes } else { &self.reads };
        batches.fetch_add(1, Ordering::Relaxed);
        self.busy_us.fetch_add(busy.as_micros() as u64, Ordering::Relaxed);
    }

    /// Moves the window on. For the maintenance of the cell, every few seconds.
    pub(crate) fn look(&self) {
        let (now, totals) = (Instant::now(), self.totals());
        let mut state = self.state.lock();
        state.history.push_back((now, totals));
        while state.history.len() > 2 && now - state.history[0].0 > WINDOW {
            state.history.pop_front();
        }

        let load = state.rates(totals);
        if load.cost_us >= WARM_COST_US {
            state.warm_at = now;
            let batches = (load.reads + load.writes) * SAMPLED_SECONDS;
            self.stride.store((batches / SAMPLES_MAX as u64).max(1), Ordering::Relaxed);
        } else {
            state.samples = VecDeque::new();
            self.stride.store(0, Ordering::Relaxed);
        }
    }

    /// Forgets the past: the range has other keys now, or was served elsewhere.
    pub(crate) fn restart(&self) {
        let now = Instant::now();
        let history = VecDeque::from([(now, self.totals())]);
        *self.state.lock() = State { history, samples: VecDeque::new(), warm_at: now };
    }

    pub(crate) fn cold_for(&self) -> Duration {
        self.state.lock().warm_at.elapsed()
    }

    /// Its figures, unless it is cold.
    pub(crate) fn rates(&self, range: RangeId) -> Option<RangeLoad> {
        let rates = self.state.lock().rates(self.totals());
        (rates.cost_us >= WARM_COST_US).then_some(RangeLoad { range_id: range.0, ..rates })
    }

    /// Adds what the samples say.
    pub(crate) fn explain(&self, rates: RangeLoad) -> RangeLoad {
        let sampled = self.samples();
        let (table_id, index_id) = samples::main_index(&sampled).unwrap_or_default();
        let (gateway_store, gateway_percent) = samples::main_gateway(&sampled).unwrap_or_default();
        let pattern = samples::pattern(&sampled) as i32;
        RangeLoad { pattern, table_id, index_id, gateway_store, gateway_percent, ..rates }
    }

    /// A cut behind this key would divide the load. It may be no key of a row.
    pub(crate) fn last_of_left(&self) -> Option<Key> {
        samples::last_of_left(&self.samples())
    }

    fn samples(&self) -> Vec<Sample> {
        self.state.lock().samples.iter().cloned().collect()
    }

    fn totals(&self) -> Totals {
        let [reads, writes, busy_us] =
            [&self.reads, &self.writes, &self.busy_us].map(|total| total.load(Ordering::Relaxed));
        Totals { reads, writes, busy_us }
    }
}

impl State {
    fn rates(&self, now: Totals) -> RangeLoad {
        let (since, before) = self.history[0];
        let window_ms = (since.elapsed().as_millis() as u64).max(1_000);
        let rate = |total: u64| total.saturating_mul(1_000) / window_ms;

        let (reads, writes) =
            (now.reads.saturating_sub(before.reads), now.writes.saturating_sub(before.writes));
        let busy_us = now.busy_us.saturating_sub(before.busy_us);
        RangeLoad {
            cost_us: rate(busy_us + (reads + writes) * BATCH_US + writes * REPLICATION_US),
            follower_cost_us: rate(writes * FOLLOWER_US),
            reads: rate(reads),
            writes: rate(writes),
            ..Default::default()
        }
    }
}

/// Runs `work`, and says for how long it has held its thread. Its waits do not count.
pub(crate) async fn timed<T>(work: impl Future<Output = T>) -> (T, Duration) {
    let (mut work, mut busy) = (pin!(work), Duration::ZERO);
    let outcome = poll_fn(|cx| {
        let began = Instant::now();
        let polled = work.as_mut().poll(cx);
        busy += began.elapsed();
        polled
    })
    .await;
    (outcome, busy)
}

/// Classifies a batch that counts as load. Follower reads do not count, because they do not move with the lease. Maintenance requests
/// and change streams also reach idle ranges, so counting them would keep those ranges from merging.
fn work_of(batch: &BatchRequest) -> Option<Work> {
    let first = batch.iter().next()?;
    if batch.header.follower_read
        || first.is_admin()
        || matches!(first, Request::Changes(_) | Request::Collect(_) | Request::RangeInfo(_))
    {
        return None;
    }

    let stays_in_memory = |request: &Request| {
        matches!(
            request,
            Request::Get(_)
                | Request::Scan(_)
                | Request::Presence(_)
                | Request::LockRows(_)
                | Request::Draw(_)
        )
    };
    if batch.iter().any(|request| !stays_in_memory(request) && request.is_write()) {
        return Some(Work::Write);
    }
    (!batch.header.is_background).then_some(Work::Read)
}

/// The keys are copied, because a request's share the buffer of its whole message.
fn sample_of(batch: &BatchRequest, work: Work) -> Option<Sample> {
    let first = batch.iter().map(|request| request.span().start).min()?;
    let last = batch.iter().map(Request::span).map(|span| span.end.max(span.start)).max()?;
    let copy = |key: Key| Key::copy_from_slice(&key[..key.len().min(KEY_BYTES_MAX)]);
    let weight = if work == Work::Write { BATCH_US + REPLICATION_US } else { BATCH_US };
    let gateway_store = batch.header.is_for_client().then_some(batch.header.gateway_store);
    Some(Sample { first: copy(first), last: copy(last), weight, gateway_store })
}

/// Scatters numbers, so that samples do not fall in step with the statements of a transaction.
///
/// Source: the finalizer of SplitMix64.
fn mix(number: u64) -> u64 {
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::{
        DomicileId, Header, key,
        load::Pattern,
        request::{Get, Put},
    };

    fn row(n: u64) -> Key {
        [&key::index_prefix(DomicileId(16), 100, 1)[..], &n.to_be_bytes()].concat().into()
    }

    /// Serves 1,000 batches in each of so many seconds.
    async fn serve(meter: &Meter, seconds: u64, header: &Header, request: impl Fn(u64) -> Request) {
        for _ in 0..seconds {
            for n in 0..1_000 {
                if let Some(work) = meter.begin(&BatchRequest::new(header.clone(), [request(n)])) {
                    meter.count(work, Duration::from_micros(5));
                }
            }
            tokio::time::advance(Duration::from_secs(1)).await;
            meter.look();
        }
    }

    fn get(n: u64) -> Request {
        Request::Get(Get { key: row(n), lock: 0 })
    }

    #[tokio::test(start_paused = true)]
    async fn rates_follow_the_last_seconds() {
        let (meter, header) = (Meter::default(), Header::default());
        serve(&meter, 12, &header, get).await;
        let load = meter.explain(meter.rates(RangeId(7)).unwrap());
        assert_eq!((load.reads, load.writes, load.follower_cost_us), (1_000, 0, 0));
        assert_eq!((load.cost_us, load.table_id), (1_000 * (BATCH_US + 5), 100));
        assert_eq!(load.pattern(), Pattern::Spread);

        serve(&meter, 12, &header, |_| Request::Put(Put { key: row(3), ..Default::default() })).await;
        let load = meter.explain(meter.rates(RangeId(7)).unwrap());
        assert_eq!((load.reads, load.writes, load.pattern()), (0, 1_000, Pattern::OneKey));
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_batches_of_clients_name_a_gateway() {
        let meter = Meter::default();
        for (principal, gateway_store, expected) in
            [("ann", 2, (2, 100)), ("ann", 0, (0, 100)), ("system", 2, (0, 0))]
        {
            let header = Header { principal: principal.into(), gateway_store, ..Default::default() };
            serve(&meter, 12, &header, get).await;
            let load = meter.explain(meter.rates(RangeId(7)).unwrap());
            assert_eq!((load.gateway_store, load.gateway_percent), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_range_that_only_a_backup_reads_gets_cold_and_keeps_no_key() {
        let meter = Meter::default();
        serve(&meter, 3, &Header::default(), get).await;
        assert!(meter.cold_for().is_zero() && !meter.samples().is_empty());

        serve(&meter, 30, &Header { is_background: true, ..Default::default() }, get).await;
        assert!(meter.cold_for() >= WINDOW && meter.samples().is_empty());
        assert_eq!(meter.rates(RangeId(7)), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_range_that_only_a_change_stream_reads_gets_cold() {
        let meter = Meter::default();
        serve(&meter, 30, &Header::default(), |_| Request::Changes(Default::default())).await;
        assert!(meter.cold_for() >= WINDOW);
        assert_eq!(meter.rates(RangeId(7)), None);
    }
}
