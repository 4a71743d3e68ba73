//! Futures that one task polls for its connection, each only when it was woken.
//!
//! A task for each would often wake another thread, which costs more than a short call. `FuturesUnordered` does the same when it
//! yields, and cannot drop one future by its number.

use parking_lot::Mutex;
use proto::frames::wake_last;
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    sync::Arc,
    task::{Wake, Waker},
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

/// Futures by number. Each poll of the task begins with `collect_woken` and ends with `park`.
///
/// The task takes a future out to poll it, so that the others can move to another task meanwhile.
pub(super) struct Running<F> {
    futures: BTreeMap<u64, (F, Waker)>,
    woken: Arc<Mutex<Woken>>,
    /// The collected futures that have not been taken yet, the oldest last.
    due: Vec<u64>,
}

impl<F> Running<F> {
    pub(super) fn new() -> Running<F> {
        Running { futures: BTreeMap::new(), woken: Arc::default(), due: Vec::new() }
    }

    pub(super) fn count(&self) -> usize {
        self.futures.len()
    }

    pub(super) fn new_waker(&self, id: u64) -> Waker {
        Waker::from(Arc::new(FutureWaker { id, woken: self.woken.clone() }))
    }

    /// Keeps a future until its waker is woken.
    pub(super) fn keep(&mut self, id: u64, future: F, waker: Waker) {
        self.futures.insert(id, (future, waker));
    }

    pub(super) fn cancel(&mut self, id: u64) {
        self.futures.remove(&id);
    }

    pub(super) fn collect_woken(&mut self) {
        let ids = std::mem::take(&mut *self.woken.lock()).ids;
        self.due.extend(ids);
        self.due.sort_unstable_by_key(|id| Reverse(*id));
        self.due.dedup();
    }

    /// Takes out the oldest of the collected futures.
    pub(super) fn take_woken(&mut self) -> Option<(u64, (F, Waker))> {
        std::iter::from_fn(|| self.due.pop()).find_map(|id| self.futures.remove_entry(&id))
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
