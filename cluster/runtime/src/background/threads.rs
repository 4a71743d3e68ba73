//! Takes background work to other threads than the runtime's workers.

use super::pace::{self, Paced};
use crate::admission::{Admission, Class};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

fn uses_threads() -> bool {
    Admission::installed().is_some()
}

/// Whether the process serves a stream of requests, beside which pieces should be small. Never where background work runs in place.
pub fn is_beside_statements() -> bool {
    Admission::installed().is_some_and(|admission| admission.is_busy())
}

impl Class {
    /// Runs `work` and waits for it. Once begun, it goes on if the caller is dropped. `Background` waits for its turn first, so its
    /// caller must hold no latch.
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        if uses_threads() { self.run_on_thread(work).await } else { work() }
    }

    /// Like [`Class::run`], but never in place.
    pub async fn run_on_thread<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        if let Some(admission) = Admission::installed().filter(|_| self == Class::Background) {
            admission.take_turn(None).await;
        }
        self.run_now(work).await
    }

    /// Like [`Class::run`], for a future that computes between its waits. It is dropped soon after the caller is. It waits for no turn,
    /// because it may hold latches.
    pub async fn drive<T: Send + 'static>(self, work: impl Future<Output = T> + Send + 'static) -> T {
        let work = Box::pin(work);
        if uses_threads() { self.poll_on_threads(work).await } else { work.await }
    }

    async fn run_now<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let due = pace::due();
        let paced = move || {
            let _paced = uses_threads().then(|| Paced::until(self, due));
            work()
        };
        run_blocking(paced).await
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
            work = match self.run_now(poll).await {
                (_, Poll::Ready(value)) => return value,
                (unfinished, Poll::Pending) => unfinished,
            };

            woken.0.notified().await;
        }
    }
}

/// Runs `work` on tokio's pool of blocking threads, where it gives way to nobody.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await {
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
            tokio::time::timeout(Duration::from_secs(30), Class::Long.poll_on_threads(work)).await
        });
        runtime.shutdown_background();
        assert_eq!(outcome.ok(), Some(7));
    }
}
