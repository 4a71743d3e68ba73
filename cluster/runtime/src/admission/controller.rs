//! Measures how late tasks run, and lets waiters start.
//!
//! One task, the *watcher*, does both. A stream of requests starts it, and it ends with the stream, so an idle process has none.
//! Invariant: work queues only while the watcher lives, and the watcher never sleeps while any is queued.

use super::allowance::Allowance;
use super::class::Class;
use super::queue::{Queue, Refusal, Ticket};
use crate::{cores, trace, watch};
use kv::TxnId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot};
use tokio::task::yield_now;
use tokio::time::{Duration, Instant, sleep, timeout, timeout_at};

/// So many requests within this time start the watcher. The chores of a process stay below that.
const STREAM_REQUESTS: u64 = 32;
const STREAM_WITHIN: Duration = Duration::from_millis(500);
/// Between two measurements of lateness.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// Between two changes of the share of background work.
const WINDOW: Duration = Duration::from_millis(100);
/// The watcher ends after a window with fewer requests.
const WATCHED_REQUESTS_MIN: u64 = 4;
/// Background work gives way only in a window with so many.
const BUSY_REQUESTS_MIN: u64 = 16;
/// Statements lack a core from this lateness on. Timers alone account for about a millisecond.
const CONTENDED_LATENESS: Duration = Duration::from_millis(3);
/// Or if the limit of the container stops the process for this part of the time.
const CONTENDED_THROTTLING: f64 = 0.05;
/// Rounds shrink while they take longer. Shorter ones would leave group commit too little to gather.
const ROUND_TIME: Duration = Duration::from_millis(25);
/// A worker that computes for long keeps the tasks that have yielded on it. After this time another one runs the next round.
const ROUND_TIME_MAX: Duration = Duration::from_millis(100);
/// Waiting transactions that a process shows at most.
const SHOWN_MAX: usize = 10_000;

static OF_PROCESS: OnceLock<Arc<Admission>> = OnceLock::new();

/// When work queues, and how much of it starts at a time.
#[derive(Clone, Copy, Debug)]
pub struct Pacing {
    /// From this lateness on.
    pub lateness_min: Duration,
    /// The usual bounds of a round, for each core. Neither may be zero.
    pub starts_min: usize,
    pub starts_max: usize,
}

impl Default for Pacing {
    fn default() -> Pacing {
        Pacing { lateness_min: Duration::from_millis(5), starts_min: 16, starts_max: 128 }
    }
}

impl Pacing {
    /// After a round of so many `starts` for each core. Costly statements take it below `starts_min`, or leases would end behind them.
    pub(super) fn next_starts(&self, starts: usize, took: Duration) -> usize {
        if took <= ROUND_TIME {
            return (starts + 1).min(self.starts_max);
        }
        let least = if took > ROUND_TIME_MAX { 1 } else { self.starts_min.min(starts) };
        (starts * 3 / 4).max(least)
    }
}

/// The waits of one class.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    pub waiting: u64,
    /// Those that have ended, and their time.
    pub waits: u64,
    pub waited: Duration,
    pub refused: u64,
}

/// What a controller shows of itself.
#[derive(Clone, Copy, Debug)]
pub struct Report {
    /// All statements and batches so far, without background work.
    pub requests: u64,
    /// How long after their time tasks have run lately. Zero without a stream of requests.
    pub lateness: Duration,
    /// The part of the processors that background work may take.
    pub background_share: f64,
    /// In the order of `Class::ALL`.
    pub classes: [Tally; Class::ALL.len()],
}

/// Dropping it lets its work start.
struct Waiter {
    start: oneshot::Sender<()>,
    class: Class,
    txn: Option<TxnId>,
}

struct State {
    queue: Queue<Waiter>,
    /// The waits outside the queue, by their transactions.
    scans: BTreeMap<TxnId, usize>,
    /// The size of a round for each core, and the starts that the present one has left.
    round_starts: usize,
    starts_left: usize,
    allowance: Allowance,
    cores: f64,
    throttled: f64,
    /// When the count of requests last passed a multiple of `STREAM_REQUESTS`.
    counted_at: Option<Instant>,
    classes: [Tally; Class::ALL.len()],
}

/// The controller of a process. In the simulator each cell and router has its own.
pub struct Admission {
    pacing: Pacing,
    /// Where the watcher runs. `None`: in the runtime of the request that starts it.
    runtime: Option<Handle>,
    requests: AtomicU64,
    /// These three change only under the lock of `state`.
    is_watched: AtomicBool,
    is_paced: AtomicBool,
    is_busy: AtomicBool,
    is_core_wanted: AtomicBool,
    queued: Notify,
    state: Mutex<State>,
}

impl Admission {
    /// For one core, until [`Admission::note_share`] says otherwise.
    pub fn new(pacing: Pacing) -> Arc<Admission> {
        Admission::within(pacing, None)
    }

    /// Makes the controller of this process, which watches the caller's runtime. From now on background work runs on threads.
    ///
    /// # Panics
    /// It was called before, or outside a runtime.
    pub fn install() {
        let admission = Admission::within(Pacing::default(), Some(Handle::current()));
        admission.note_share(cores::share(), 0.0);
        assert!(OF_PROCESS.set(admission).is_ok(), "a process has one admission controller");
    }

    pub fn installed() -> Option<&'static Arc<Admission>> {
        OF_PROCESS.get()
    }

    /// The installed one, or else a new one: tests run many clusters in one process.
    pub fn of_process() -> Arc<Admission> {
        Admission::installed().cloned().unwrap_or_else(|| Admission::new(Pacing::default()))
    }

    fn within(pacing: Pacing, runtime: Option<Handle>) -> Arc<Admission> {
        let state = State {
            queue: Queue::new(),
            scans: BTreeMap::new(),
            round_starts: pacing.starts_min,
            starts_left: 0,
            allowance: Allowance::FULL,
            cores: 1.0,
            throttled: 0.0,
            counted_at: None,
            classes: Default::default(),
        };
        Arc::new(Admission {
            pacing,
            runtime,
            requests: AtomicU64::new(0),
            is_watched: AtomicBool::new(false),
            is_paced: AtomicBool::new(false),
            is_busy: AtomicBool::new(false),
            is_core_wanted: AtomicBool::new(false),
            queued: Notify::new(),
            state: Mutex::new(state),
        })
    }

    /// Counts a statement or a batch that is no background work, and says whether it may start. If not, it calls [`Admission::admit`].
    pub fn passes(self: &Arc<Self>) -> bool {
        let requests = self.requests.fetch_add(1, Relaxed) + 1;
        if requests.is_multiple_of(STREAM_REQUESTS) && !self.is_watched.load(Relaxed) {
            self.watch_if_stream();
        }
        !self.is_paced.load(Relaxed)
    }

    /// Returns when the work may start. The caller must hold no latch. Dropping the future gives up the place.
    ///
    /// # Errors
    /// Only for the classes `Short` and `Long`, and at once.
    pub async fn admit(&self, ticket: Ticket) -> Result<(), Refusal> {
        match ticket.class {
            Class::Liveness => {}
            Class::Background => self.take_turn(ticket.deadline).await,
            Class::Awaited | Class::Short | Class::Long => {
                let Some(started) = self.enter(&ticket)? else { return Ok(()) };
                let _waiting = self.waiting(ticket.class);
                let _wait = watch::begin(watch::Kind::Admission, ticket.class.name());
                let _ = started.await;
            }
        }
        Ok(())
    }

    /// Shows that a scan of `txn` waits for a `core` that other scans have.
    pub async fn show_scan_wait<F: Future>(&self, txn: Option<TxnId>, core: F) -> F::Output {
        let mut waiting = self.waiting(Class::Long);
        if let Some(txn) = txn {
            *self.state.lock().scans.entry(txn).or_default() += 1;
            waiting.scan_of = Some(txn);
        }

        let output = core.await;
        drop(waiting);
        output
    }

    /// Returns when a piece of background work may begin. It leaves the piece half of the time until `deadline`.
    pub async fn take_turn(&self, deadline: Option<Instant>) {
        let now = Instant::now();
        let wait = self.state.lock().allowance.wait(now);
        let wait = deadline.map_or(wait, |deadline| wait.min((deadline - now) / 2));
        if !wait.is_zero() {
            let _waiting = self.waiting(Class::Background);
            sleep(wait).await;
        }
    }

    /// As `take_turn`, for a thread that runs no tasks.
    pub fn block_until_turn(&self) {
        let wait = self.state.lock().allowance.wait(Instant::now());
        if !wait.is_zero() {
            let _waiting = self.waiting(Class::Background);
            std::thread::sleep(wait);
        }
    }

    /// A piece of background work that `began` then has used so much processor time.
    pub fn charge(&self, worked: Duration, began: Instant) {
        let state = &mut *self.state.lock();
        state.allowance.charge(worked, began, Instant::now(), state.cores);
    }

    /// The process may use so many `cores`, which is above zero, and its limit has lately stopped it for this part of the time.
    pub fn note_share(&self, cores: f64, throttled: f64) {
        let mut state = self.state.lock();
        (state.cores, state.throttled) = (cores, throttled);
    }

    /// A thread of background work has offered its core, and another has taken it.
    pub fn note_core_wanted(&self) {
        self.is_core_wanted.store(true, Relaxed);
    }

    /// Whether the process serves a stream of requests that large pieces of background work would delay.
    pub fn is_busy(&self) -> bool {
        self.is_busy.load(Relaxed)
    }

    pub fn report(&self) -> Report {
        let state = self.state.lock();
        Report {
            requests: self.requests.load(Relaxed),
            lateness: state.queue.lateness,
            background_share: state.allowance.share(),
            classes: state.classes,
        }
    }

    /// The transactions whose batches wait now.
    pub fn waiting_txns(&self) -> Vec<(TxnId, Class)> {
        let state = self.state.lock();
        let waiters = state.queue.waiters().filter(|waiter| !waiter.start.is_closed());
        let queued = waiters.filter_map(|waiter| Some((waiter.txn?, waiter.class)));
        queued.chain(state.scans.keys().map(|txn| (*txn, Class::Long))).take(SHOWN_MAX).collect()
    }

    /// `None`: the work may start.
    fn enter(&self, ticket: &Ticket) -> Result<Option<oneshot::Receiver<()>>, Refusal> {
        let mut state = self.state.lock();
        if !self.is_paced.load(Relaxed) {
            return Ok(None);
        }
        let is_first = state.queue.is_empty();
        if is_first && state.starts_left > 0 {
            state.starts_left -= 1;
            return Ok(None);
        }

        let (start, started) = oneshot::channel();
        let waiter = Waiter { start, class: ticket.class, txn: ticket.txn };
        if let Err(refusal) = state.queue.push(ticket, Instant::now(), waiter) {
            if ticket.class == Class::Awaited {
                return Ok(None);
            }
            state.classes[ticket.class as usize].refused += 1;
            return Err(refusal);
        }

        drop(state);
        if is_first {
            self.queued.notify_one();
        }
        Ok(Some(started))
    }

    fn waiting(&self, class: Class) -> Waiting<'_> {
        self.state.lock().classes[class as usize].waiting += 1;
        let span =
            trace::span("admission wait").with_text("meridian.admission.class", || class.name().to_owned());
        Waiting { admission: self, class, scan_of: None, since: Instant::now(), _span: span }
    }

    #[cold]
    fn watch_if_stream(self: &Arc<Self>) {
        let Some(runtime) = self.runtime.clone().or_else(|| Handle::try_current().ok()) else { return };
        let (now, mut state) = (Instant::now(), self.state.lock());
        let is_stream = state.counted_at.replace(now).is_some_and(|at| now - at <= STREAM_WITHIN);
        if !is_stream || self.is_watched.swap(true, Relaxed) {
            return;
        }

        // A runtime that has shut down drops the watcher at once.
        drop(state);
        runtime.spawn(Watcher(self.clone()).run());
    }
}

/// Counts a wait, however it ends.
struct Waiting<'a> {
    admission: &'a Admission,
    class: Class,
    /// It is counted in `State::scans`.
    scan_of: Option<TxnId>,
    since: Instant,
    _span: trace::Span,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut state = self.admission.state.lock();
        let tally = &mut state.classes[self.class as usize];
        tally.waiting -= 1;
        tally.waits += 1;
        tally.waited += self.since.elapsed();

        if let Some(txn) = self.scan_of
            && let Some(count @ 2..) = state.scans.remove(&txn)
        {
            state.scans.insert(txn, count - 1);
        }
    }
}

/// Lets everything start when it is dropped.
struct Watcher(Arc<Admission>);

impl Watcher {
    async fn run(self) {
        loop {
            let (ends, requests_before) = (Instant::now() + WINDOW, self.0.requests.load(Relaxed));
            while Instant::now() < ends {
                let due = Instant::now() + LOOK_EVERY;
                self.run_rounds(due).await;
                self.note_lateness(due.elapsed());
            }

            if !self.end_window(self.0.requests.load(Relaxed) - requests_before) {
                return;
            }
        }
    }

    /// Returns as soon after `due` as the runtime lets it.
    async fn run_rounds(&self, due: Instant) {
        while Instant::now() < due {
            if self.begin_round() == 0 {
                let _ = timeout_at(due, self.0.queued.notified()).await;
                continue;
            }

            let began = Instant::now();
            let _ = timeout(ROUND_TIME_MAX, yield_now()).await;
            self.end_round(began.elapsed());
        }
    }

    /// Says how many waiters it has started. Those who have given up take no start.
    fn begin_round(&self) -> usize {
        // The share may have outgrown the workers.
        let workers = Handle::current().metrics().num_workers();
        let (now, mut state) = (Instant::now(), self.0.state.lock());
        let starts = state.round_starts * (state.cores.ceil() as usize).min(workers).max(1);
        let waiters = std::iter::from_fn(|| state.queue.pop(now)).filter(|waiter| !waiter.start.is_closed());
        let waiters: Vec<_> = waiters.take(starts).collect();
        let started = waiters.len();
        state.starts_left = starts - started;

        drop(state);
        drop(waiters);
        started
    }

    fn end_round(&self, took: Duration) {
        let mut state = self.0.state.lock();
        state.round_starts = self.0.pacing.next_starts(state.round_starts, took);
    }

    fn note_lateness(&self, lateness: Duration) {
        let mut state = self.0.state.lock();
        state.queue.lateness = (state.queue.lateness * 3 + lateness) / 4;
        let is_paced = state.queue.lateness >= self.0.pacing.lateness_min || !state.queue.is_empty();
        self.0.is_paced.store(is_paced, Relaxed);
    }

    /// Says whether the stream goes on.
    fn end_window(&self, requests: u64) -> bool {
        let mut state = self.0.state.lock();
        let has_waiters = !state.queue.is_empty();
        let is_busy = has_waiters || requests >= BUSY_REQUESTS_MIN;
        self.0.is_busy.store(is_busy, Relaxed);

        let is_contended = self.0.is_core_wanted.swap(false, Relaxed)
            || has_waiters
            || state.queue.lateness >= CONTENDED_LATENESS
            || state.throttled >= CONTENDED_THROTTLING;
        if is_busy && is_contended {
            state.allowance.lower();
        } else {
            state.allowance.raise();
        }
        has_waiters || requests >= WATCHED_REQUESTS_MIN
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        for flag in [&self.0.is_watched, &self.0.is_paced, &self.0.is_busy] {
            flag.store(false, Relaxed);
        }
        state.allowance = Allowance::FULL;
        let waiters = std::mem::replace(&mut state.queue, Queue::new());

        drop(state);
        drop(waiters);
    }
}
