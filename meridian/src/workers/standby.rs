//! Keeps workers out of tokio's reach, each by a task that blocks.
//!
//! A worker has two places from which no other can steal: the task that was woken last, and those that have yielded. Both must be
//! empty of real work before it blocks.

use parking_lot::{Condvar, Mutex};
use std::{
    cell::Cell,
    sync::{
        Arc,
        atomic::{
            AtomicBool, AtomicUsize,
            Ordering::{AcqRel, Relaxed},
        },
    },
    time::{Duration, Instant},
};
use tokio::runtime::Handle;

/// A worker that has run tasks for so long without a pause releases the others.
const STRETCH_MAX: Duration = Duration::from_millis(2);

thread_local! {
    /// When this worker last woke, and how many polls it has begun since.
    static WOKE_AT: Cell<Option<Instant>> = const { Cell::new(None) };
    static POLLS: Cell<u64> = const { Cell::new(0) };
}

#[derive(Default)]
pub(super) struct Standby {
    /// The workers that stand by. It changes only under the lock of `state`.
    count: AtomicUsize,
    state: Mutex<State>,
    released: Condvar,
    /// A worker has woken since `forget_wakes`.
    has_woken: AtomicBool,
    woken: Condvar,
}

#[derive(Default)]
struct State {
    releases: u64,
    is_closed: bool,
}

impl Standby {
    pub fn note_wake(&self) {
        WOKE_AT.set(Some(Instant::now()));
        POLLS.set(0);
        if !self.has_woken.swap(true, AcqRel) {
            let _state = self.state.lock();
            self.woken.notify_one();
        }
    }

    /// Afterwards tokio's metrics show every wake-up that `await_wake` does not.
    pub fn forget_wakes(&self) {
        self.has_woken.swap(false, AcqRel);
    }

    /// Blocks until a worker has woken since `forget_wakes`, or until `close`.
    pub fn await_wake(&self) {
        self.woken
            .wait_while(&mut self.state.lock(), |state| !state.is_closed && !self.has_woken.load(Relaxed));
    }

    pub fn note_poll(&self) {
        POLLS.set(POLLS.get() + 1);
        if self.count() > 0 && WOKE_AT.get().is_none_or(|at| at.elapsed() > STRETCH_MAX) {
            self.release();
        }
    }

    pub fn count(&self) -> usize {
        self.count.load(Relaxed)
    }

    /// Asks all workers but one to stand by, one after the other. That stops at the first that has other work.
    pub fn recruit(self: &Arc<Self>, runtime: &Handle) {
        let releases = self.state.lock().releases;
        self.recruit_next(runtime, releases);
    }

    fn recruit_next(self: &Arc<Self>, runtime: &Handle, releases: u64) {
        let standby = self.clone();
        runtime.spawn(async move { standby.stand_by(releases) });
    }

    /// Blocks the calling worker for as long as there have been just so many `releases`.
    fn stand_by(self: &Arc<Self>, releases: u64) {
        // A task that ran before this one may have yielded.
        let runtime = Handle::current();
        if POLLS.get() != 1 || !self.take_place(releases, runtime.metrics().num_workers()) {
            return;
        }

        // Each new task pushes the one before it to where others can steal it. That also wakes a worker, which goes on to watch
        // sockets and timers. Only the empty task stays behind.
        self.recruit_next(&runtime, releases);
        runtime.spawn(async {});
        self.released.wait_while(&mut self.state.lock(), |state| state.releases == releases);
    }

    fn take_place(&self, releases: u64, workers: usize) -> bool {
        let state = self.state.lock();
        let is_free = state.releases == releases && !state.is_closed && self.count() + 1 < workers;
        self.count.fetch_add(is_free.into(), Relaxed);
        is_free
    }

    /// Gives all workers back to tokio.
    pub fn release(&self) {
        let mut state = self.state.lock();
        state.releases += 1;
        self.count.store(0, Relaxed);
        self.released.notify_all();
    }

    /// Releases the workers for good.
    pub fn close(&self) {
        self.state.lock().is_closed = true;
        self.woken.notify_one();
        self.release();
    }

    pub fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }
}
