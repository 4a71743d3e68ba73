//! Bulk work that must not delay statements: it runs beside the runtime's workers, and gives its core to whoever wants it.
//!
//! A low priority would let busy statements starve work that holds a latch or the apply of a range. So the work yields by
//! itself, at places where it holds no lock, and only while it still gets its share of the time. Between these places,
//! the kernel interrupts it for a statement (`time_slice`).
//!
//! Everything runs in place until the process calls [`use_threads`]. The simulator never does.

#[cfg(target_os = "linux")]
mod time_slice;

use std::{
    cell::Cell,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, Wake, Waker},
    time::{Duration, Instant},
};
use tokio::sync::Notify;

/// Work offers its core after this long.
const SLICE: Duration = Duration::from_micros(30);
/// Steps between two looks at the clock.
const STEPS_PER_LOOK: u32 = 32;
/// Work gives way to statements for at most so many times as long as it has run, plus `CEDED_AHEAD`.
const CEDED_PER_WORKED_MAX: u32 = 9;
const CEDED_AHEAD: Duration = Duration::from_millis(5);
/// A core that comes back sooner has probably gone to other background work. If that counted, such threads would use up each
/// other's patience, and then keep statements waiting.
const CEDED_MIN: Duration = Duration::from_micros(500);

static USES_THREADS: AtomicBool = AtomicBool::new(false);

thread_local! {
    static STEPS: Cell<u32> = const { Cell::new(0) };
    /// `None`: this thread runs no background work.
    static PACE: Cell<Option<Pace>> = const { Cell::new(None) };
}

#[derive(Clone, Copy)]
struct Pace {
    began: Instant,
    slice_began: Instant,
    /// The time without a core after offers, and the part of it that went to statements.
    yielded: Duration,
    ceded: Duration,
}

/// Marks the work of its thread as background work, for as long as it lives.
pub struct Paced(());

impl Paced {
    pub fn begin() -> Paced {
        #[cfg(target_os = "linux")]
        lengthen_time_slice_once();

        let began = Instant::now();
        PACE.set(Some(Pace { began, slice_began: began, yielded: Duration::ZERO, ceded: Duration::ZERO }));
        Paced(())
    }
}

impl Drop for Paced {
    fn drop(&mut self) {
        PACE.set(None);
    }
}

#[cfg(target_os = "linux")]
fn lengthen_time_slice_once() {
    thread_local!(static HAS_ASKED: Cell<bool> = const { Cell::new(false) });
    if !HAS_ASKED.replace(true)
        && let Err(error) = time_slice::lengthen()
    {
        tracing::debug!(%error, "background work keeps the usual time slice");
    }
}

/// From now on, background work of this process runs on tokio's pool of blocking threads.
pub fn use_threads() {
    USES_THREADS.store(true, Relaxed);
}

/// Runs `work` and waits for it. Once begun, it goes on if the caller is dropped.
pub async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    if USES_THREADS.load(Relaxed) { run_on_thread(work).await } else { work() }
}

async fn run_on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(|| paced(work)).await {
        Ok(value) => value,
        Err(e) if e.is_panic() => std::panic::resume_unwind(e.into_panic()),
        // The runtime shuts down, and drops the caller next.
        Err(_) => std::future::pending().await,
    }
}

/// Runs `work` as background work on the calling thread, which may block.
pub fn paced<T>(work: impl FnOnce() -> T) -> T {
    let _paced = USES_THREADS.load(Relaxed).then(Paced::begin);
    work()
}

/// Like [`run`], for a future that computes between its waits. It is dropped soon after the caller is.
pub async fn drive<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> T {
    let work = Box::pin(work);
    if USES_THREADS.load(Relaxed) { poll_on_threads(work).await } else { work.await }
}

/// Takes a thread for each poll, and none for the waits between them. The pool is bounded, and what `work` waits for, such as the
/// apply of its command, may need a thread of it too.
async fn poll_on_threads<F>(mut work: Pin<Box<F>>) -> F::Output
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let woken = Arc::new(Woken::default());
    loop {
        let waker = Waker::from(woken.clone());
        let poll = move || {
            let polled = work.as_mut().poll(&mut Context::from_waker(&waker));
            (work, polled)
        };
        work = match run_on_thread(poll).await {
            (_, Poll::Ready(value)) => return value,
            (unfinished, Poll::Pending) => unfinished,
        };

        woken.0.notified().await;
    }
}

/// Keeps a wake-up that comes during a poll for the wait after it.
#[derive(Default)]
struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// Loops over rows call this for each row, while they hold no lock. Outside background work it does nothing.
#[inline]
pub fn step() {
    let steps = STEPS.get().wrapping_add(1);
    STEPS.set(steps);
    if steps.is_multiple_of(STEPS_PER_LOOK) {
        offer_core();
    }
}

/// As `step`, after work that took as long as many rows.
pub fn offer_core() {
    let Some(pace) = PACE.get() else { return };
    let now = Instant::now();
    let worked = (now - pace.began).saturating_sub(pace.yielded);
    if now - pace.slice_began < SLICE || pace.ceded > worked * CEDED_PER_WORKED_MAX + CEDED_AHEAD {
        return;
    }

    std::thread::yield_now();
    let slice_began = Instant::now();
    let away = slice_began - now;
    let ceded = if away > CEDED_MIN { pace.ceded + away } else { pace.ceded };
    PACE.set(Some(Pace { slice_began, yielded: pace.yielded + away, ceded, ..pace }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_that_waits_leaves_its_thread_to_what_it_waits_for() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(1)
            .enable_time()
            .build()
            .unwrap();
        let work = Box::pin(async {
            tokio::task::yield_now().await;
            run_on_thread(|| 7u8).await
        });

        let outcome = runtime
            .block_on(async { tokio::time::timeout(Duration::from_secs(30), poll_on_threads(work)).await });
        runtime.shutdown_background();
        assert_eq!(outcome.ok(), Some(7));
    }
}
