//! Moves other work away from a thread that is about to wait for the disk.

use std::{any::Any, cell::Cell};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::Semaphore,
};

/// Half of tokio's blocking pool, which the store's writes need too. Any further read blocks its worker.
const WAITING_THREADS_MAX: usize = 256;
/// A process may have one waiting thread for so much of its memory. With huge pages, the allocator keeps about 4 MiB for each thread.
const MEMORY_PER_THREAD_BYTES: usize = 32 << 20;
/// A small process uses no huge pages, so it can always afford this many.
const WAITING_THREADS_MIN: usize = 64;

static WAITING_THREADS: Semaphore = Semaphore::const_new(WAITING_THREADS_MAX);

thread_local! {
    static LENT: Cell<Option<Box<dyn SharedTask>>> = const { Cell::new(None) };
}

/// The state of a task that polls many requests itself.
pub trait SharedTask: Any {
    /// Spawns a task that serves the other requests. It must not panic or read a file.
    fn move_to_new_task(self: Box<Self>);
}

/// Runs one request of a shared task, and returns the task's state unless a [`wait`] has moved it. `request` must catch its own panics.
pub fn lend<S: SharedTask, T>(state: Box<S>, request: impl FnOnce() -> T) -> (Option<Box<S>>, T) {
    let outer = LENT.replace(Some(state));
    let output = request();
    let state = LENT.replace(outer).map(|state| state as Box<dyn Any>);
    (state.map(|state| state.downcast::<S>().expect("it is the state that was lent")), output)
}

/// Runs `read`, which waits for the disk, on this thread. Nothing moves on a single-threaded runtime, such as the simulator's.
pub fn wait<T>(read: impl FnOnce() -> T) -> T {
    let permit = WAITING_THREADS.try_acquire().ok().filter(|_| has_workers() && threads_fit_memory());
    let Some(_permit) = permit else { return read() };

    if let Ok(Some(state)) = LENT.try_with(Cell::take) {
        state.move_to_new_task();
    }
    tokio::task::block_in_place(read)
}

fn threads_fit_memory() -> bool {
    let waiting = WAITING_THREADS_MAX - WAITING_THREADS.available_permits();
    waiting <= WAITING_THREADS_MIN.max(crate::heap::limit_bytes() / MEMORY_PER_THREAD_BYTES)
}

pub(super) fn has_workers() -> bool {
    Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}
