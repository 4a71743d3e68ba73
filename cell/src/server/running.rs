//! Futures that one task polls for its connection, each only when it was woken.
//!
//! A task for each would often wake another thread, which costs more than a short call. `FuturesUnordered` does the same when it
//! yields, and cannot drop one future by its number.

use futures::FutureExt;
use parking_lot::Mutex;
use proto::frames::wake_last;
use std::{
    collections::BTreeMap,
    sync::Arc,
    task::{Context, Poll, Wake, Waker},
};

#[derive(Default)]
struct Woken {
    ids: Vec<u64>,
    /// `None` while the task runs or has been woken.
    task: Option<Waker>,
}

struct FutureWaker {
    id: u64,
    woken: Arc<Mutex<Woken>>,
}

impl Wake for FutureWaker {
    fn wake(self: Arc<Self>) {
        let mut woken = self.woken.lock();
        woken.ids.push(self.id);
        let task = woken.task.take();
        drop(woken);

        task.into_iter().for_each(Waker::wake);
    }
}

/// Futures by number. Each poll of the task begins with `poll_woken` and ends with `park`.
pub(super) struct Running<F> {
    futures: BTreeMap<u64, (F, Waker)>,
    woken: Arc<Mutex<Woken>>,
}

impl<F: Future + Unpin> Running<F> {
    pub(super) fn new() -> Running<F> {
        Running { futures: BTreeMap::new(), woken: Arc::default() }
    }

    pub(super) fn count(&self) -> usize {
        self.futures.len()
    }

    /// Polls `future` once, and keeps it if it must wait.
    pub(super) fn start(&mut self, id: u64, mut future: F) -> Poll<F::Output> {
        let waker = Waker::from(Arc::new(FutureWaker { id, woken: self.woken.clone() }));
        let polled = future.poll_unpin(&mut Context::from_waker(&waker));
        if polled.is_pending() {
            self.futures.insert(id, (future, waker));
        }
        polled
    }

    pub(super) fn cancel(&mut self, id: u64) {
        self.futures.remove(&id);
    }

    /// Polls the futures that were woken, oldest first, and passes on the results of those that end.
    pub(super) fn poll_woken(&mut self, mut ended: impl FnMut(F::Output)) {
        let mut ids = std::mem::take(&mut *self.woken.lock()).ids;
        ids.sort_unstable();
        ids.dedup();

        for id in ids {
            if let Some((future, waker)) = self.futures.get_mut(&id)
                && let Poll::Ready(output) = future.poll_unpin(&mut Context::from_waker(waker))
            {
                self.futures.remove(&id);
                ended(output);
            }
        }
    }

    /// Has `task` woken as soon as one of the futures is.
    pub(super) fn park(&self, task: &Waker) {
        let mut woken = self.woken.lock();
        woken.task = Some(task.clone());
        if !woken.ids.is_empty() {
            wake_last(task);
        }
    }
}
