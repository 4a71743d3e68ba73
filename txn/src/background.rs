//! Bulk work that must not delay statements: it runs beside the runtime's workers, and gives its core to whoever wants it.
//!
//! A low priority would let busy statements starve work that holds a latch or the apply of a range. So the work yields by
//! itself, at places where it holds no lock, and only while it still gets its share of the time.
//!
//! Everything runs in place until the process calls [`use_threads`]. The simulator never does.

use std::{
    cell::Cell,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};
use tokio::{runtime::Handle, sync::oneshot};

/// Work offers its core after this long.
const SLICE: Duration = Duration::from_micros(60);
/// Steps between two looks at the clock.
const STEPS_PER_LOOK: u32 = 32;
/// Work gives way for at most so many times as long as it has run, plus `YIELDED_AHEAD`.
const YIELDED_PER_WORKED_MAX: u32 = 3;
const YIELDED_AHEAD: Duration = Duration::from_millis(5);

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
    yielded: Duration,
}

/// Marks the work of its thread as background work, for as long as it lives.
pub struct Paced(());

impl Paced {
    pub fn begin() -> Paced {
        let began = Instant::now();
        PACE.set(Some(Pace { began, slice_began: began, yielded: Duration::ZERO }));
        Paced(())
    }
}

impl Drop for Paced {
    fn drop(&mut self) {
        PACE.set(None);
    }
}

/// From now on, background work of this process runs on tokio's pool of blocking threads.
pub fn use_threads() {
    USES_THREADS.store(true, Relaxed);
}

/// Runs `work` and waits for it. Once begun, it goes on if the caller is dropped.
pub async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    if !USES_THREADS.load(Relaxed) {
        return work();
    }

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
    if !USES_THREADS.load(Relaxed) {
        return work.await;
    }

    let (_waiting, abandoned) = oneshot::channel::<()>();
    let work = async move {
        tokio::select! {
            biased;
            _ = abandoned => None,
            value = work => Some(value),
        }
    };
    run(move || Handle::current().block_on(work)).await.expect("the caller still waits")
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
    if now - pace.slice_began < SLICE || pace.yielded > worked * YIELDED_PER_WORKED_MAX + YIELDED_AHEAD {
        return;
    }

    std::thread::yield_now();
    let slice_began = Instant::now();
    PACE.set(Some(Pace { slice_began, yielded: pace.yielded + (slice_began - now), ..pace }));
}
