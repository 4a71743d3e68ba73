//! The threads of low priority.
//!
//! A thread cannot raise its priority again without a privilege, so these have a pool of their own. A *deputy* of usual priority does
//! for them what keeps a whole store waiting. The short locks of caches they take themselves.

use super::kernel;
use std::cell::Cell;
use std::io;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

thread_local!(static IS_LOW: Cell<bool> = const { Cell::new(false) });

/// Whether the calling thread has the low priority.
pub(super) fn owns_this_thread() -> bool {
    IS_LOW.get()
}

pub(super) struct LowPool {
    threads: Handle,
    deputy: rayon_core::ThreadPool,
}

impl LowPool {
    /// The runtime owns the threads, and runs no tasks. Dropping it waits for the work that has begun.
    pub fn new(stack_bytes: usize) -> io::Result<(LowPool, Runtime)> {
        let deputy = rayon_core::ThreadPoolBuilder::new()
            .num_threads(1)
            .thread_name(|_| "deputy".to_owned())
            .build()
            .map_err(io::Error::other)?;
        let runtime = Builder::new_current_thread()
            .thread_name("low-priority")
            .thread_stack_size(stack_bytes)
            .on_thread_start(|| match kernel::lower_priority() {
                Ok(()) => IS_LOW.set(true),
                Err(error) => tracing::debug!(%error, "a background thread keeps the usual priority"),
            })
            .build()?;
        Ok((LowPool { threads: runtime.handle().clone(), deputy }, runtime))
    }

    /// The tasks and timers of `work` belong to the caller's runtime.
    pub fn spawn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
        let caller = Handle::current();
        self.threads.spawn_blocking(move || {
            let _entered = caller.enter();
            work()
        })
    }

    /// Blocks until the deputy has done `work`.
    pub fn delegate<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        self.deputy.install(work)
    }
}
