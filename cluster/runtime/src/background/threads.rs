//! Takes background work to other threads than the runtime's workers.

use super::low_pool::{self, LowPool};
use super::pace::{Paced, Urgency};
use super::{kernel, lag, statements};
use kv::{BatchRequest, Request};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use tokio::runtime::Runtime;
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_blocking};

/// Unset: the process runs its background work in place. `None`: it has only the usual priority.
static LOW_POOL: OnceLock<Option<LowPool>> = OnceLock::new();

/// Dropping it waits for the work of low priority that has begun. It must outlive the process's runtime.
#[must_use]
pub struct Threads {
    low: io::Result<Runtime>,
}

impl Threads {
    /// Why all background work has the usual priority, if it has.
    pub fn why_not_low(&self) -> Option<&io::Error> {
        self.low.as_ref().err()
    }
}

/// From now on, background work of this process runs on threads.
///
/// # Panics
/// It was called before.
pub fn use_threads(stack_bytes: usize) -> Threads {
    // Under a kernel that does not count a thread's waits, work could starve unnoticed.
    let (pool, low) = match kernel::time_without_core().and_then(|_| LowPool::new(stack_bytes)) {
        Ok((pool, runtime)) => (Some(pool), Ok(runtime)),
        Err(error) => (None, Err(error)),
    };
    assert!(LOW_POOL.set(pool).is_ok(), "a process chooses its threads once");
    Threads { low }
}

fn uses_threads() -> bool {
    LOW_POOL.get().is_some()
}

/// Whether the process serves a stream of short requests. Never where background work runs in place.
pub fn is_beside_statements() -> bool {
    uses_threads() && statements::are_streaming()
}

fn low_pool() -> Option<&'static LowPool> {
    LOW_POOL.get()?.as_ref()
}

/// How background work competes with statements for a core.
///
/// It is passed as an argument, while `Urgency` is a task-local. A caller that hands work on has to carry both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// For the work of a statement, and for work whose latches statements wait for.
    Usual,
    /// For jobs and chores.
    Low,
}

impl Priority {
    /// Only the pages and blocks of a job are low. A large transaction is resolved in the background too, but readers wait for that.
    pub fn of_batch(batch: &BatchRequest) -> Priority {
        let is_of_job = |request: &Request| {
            request.is_plain_scan() || matches!(request, Request::Ingest(_) | Request::Changes(_))
        };
        if batch.header.is_background && batch.iter().all(is_of_job) {
            Priority::Low
        } else {
            Priority::Usual
        }
    }

    /// Runs `work` and waits for it. Once begun, it goes on if the caller is dropped.
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        if uses_threads() { self.run_on_thread(work).await } else { work() }
    }

    /// Like [`Priority::run`], but never in place.
    pub async fn run_on_thread<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let urgency = Urgency::current();
        let paced = move || {
            let _paced = uses_threads().then(|| Paced::with(urgency));
            work()
        };
        let Some(pool) = low_pool().filter(|_| self == Priority::Low) else {
            return run_blocking(paced).await;
        };

        let watched = lag::watched(paced);
        if lag::has_spare_time() {
            join(at_usual_priority(|| pool.spawn(watched)).await).await
        } else {
            run_blocking(watched).await
        }
    }

    /// Like [`Priority::run`], for a future that computes between its waits. It is dropped soon after the caller is.
    pub async fn drive<T: Send + 'static>(self, work: impl Future<Output = T> + Send + 'static) -> T {
        let work = Box::pin(work);
        if uses_threads() { self.poll_on_threads(work).await } else { work.await }
    }

    /// Takes a thread for each poll, and none for the waits between them. The pool is bounded, and what `work` waits for, such as the
    /// apply of its command, may need a thread of it too.
    async fn poll_on_threads<F>(self, mut work: Pin<Box<F>>) -> F::Output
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
            work = match self.run_on_thread(poll).await {
                (_, Poll::Ready(value)) => return value,
                (unfinished, Poll::Pending) => unfinished,
            };

            woken.0.notified().await;
        }
    }
}

/// Runs `work` on tokio's pool of blocking threads, where it gives way to nobody. Unlike `spawn_blocking`, background work may call it.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    join(at_usual_priority(|| spawn_blocking(work)).await).await
}

/// Runs `work`, which holds a lock that all statements need, at the usual priority. Blocks the caller meanwhile.
pub fn run_critical<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    match low_pool().filter(|_| low_pool::owns_this_thread()) {
        Some(pool) => pool.delegate(work),
        None => work(),
    }
}

/// `spawn` may start a thread, which would inherit a low priority and keep it.
async fn at_usual_priority<T: Send + 'static>(spawn: impl FnOnce() -> T + Send + 'static) -> T {
    if low_pool::owns_this_thread() { join(tokio::spawn(async move { spawn() })).await } else { spawn() }
}

async fn join<T>(task: JoinHandle<T>) -> T {
    match task.await {
        Ok(value) => value,
        Err(e) if e.is_panic() => std::panic::resume_unwind(e.into_panic()),
        // The runtime shuts down, and drops the caller next.
        Err(_) => std::future::pending().await,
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_batch_that_statements_wait_for_is_never_low() {
        let of = |is_background, request| {
            Priority::of_batch(&BatchRequest::new(
                kv::Header { is_background, ..Default::default() },
                [request],
            ))
        };
        let scan = |lock| Request::Scan(kv::request::Scan { lock, ..Default::default() });

        assert_eq!([of(true, scan(0)), of(true, Request::Ingest(Default::default()))], [Priority::Low; 2]);
        let resolve = Request::ResolveIntent(Default::default());
        assert_eq!([of(false, scan(0)), of(true, scan(1)), of(true, resolve)], [Priority::Usual; 3]);
    }

    #[test]
    fn work_that_waits_leaves_its_thread_to_what_it_waits_for() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(1)
            .enable_time()
            .build()
            .unwrap();
        let work = Box::pin(async {
            tokio::task::yield_now().await;
            run_blocking(|| 7u8).await
        });

        let outcome = runtime.block_on(async {
            tokio::time::timeout(Duration::from_secs(30), Priority::Usual.poll_on_threads(work)).await
        });
        runtime.shutdown_background();
        assert_eq!(outcome.ok(), Some(7));
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn work_of_low_priority_does_not_pass_it_on_to_the_usual_threads() {
        let niceness = || kernel::attributes().unwrap().sched_nice;
        let (pool, threads) = LowPool::new(1 << 20).unwrap();
        let pool: &LowPool = Box::leak(Box::new(pool));
        let work = move || {
            [niceness(), futures::executor::block_on(run_blocking(niceness)), pool.delegate(niceness)]
        };

        let seen = join(pool.spawn(work)).await;
        threads.shutdown_background();
        assert_eq!(seen, [(niceness() + 10).min(19), niceness(), niceness()]);
    }
}
