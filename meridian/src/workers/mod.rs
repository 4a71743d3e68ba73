//! The runtime of a process. Under a light load one worker runs all tasks, and the others *stand by*.
//!
//! tokio wakes a further worker whenever two tasks are ready. Most of our tasks end sooner than a thread wakes, so with few clients
//! those wake-ups only cost time. tokio cannot change its number of workers, but it leaves alone those that are busy.
//!
//! ```text
//! all workers --- the lookout often finds them all parked ------------------------------> one worker
//!             <-- that worker goes 2 ms without a pause, or the lookout finds it stuck ---
//! ```

mod standby;
mod lookout;

use standby::Standby;
use std::{io, sync::Arc};
use tokio::runtime::{Builder, Runtime};

/// A runtime with several workers. Dropping it ends its tasks.
pub struct Workers {
    runtime: Runtime,
    standby: Arc<Standby>,
}

impl Workers {
    /// # Errors
    /// The operating system has no thread to give.
    pub fn start(builder: &mut Builder) -> io::Result<Workers> {
        let standby = Standby::hook_into(builder);
        let workers = Workers { runtime: builder.build()?, standby: standby.clone() };

        let runtime = workers.runtime.handle().clone();
        if cfg!(tokio_unstable) && runtime.metrics().num_workers() > 1 {
            txn::watch::thread("lookout", move || lookout::run(&runtime, &standby))?;
        }
        Ok(workers)
    }

    pub fn block_on<F: Future>(&self, future: F) -> F::Output {
        self.runtime.block_on(future)
    }
}

impl Drop for Workers {
    /// The runtime waits for all its workers.
    fn drop(&mut self) {
        self.standby.close();
    }
}

#[cfg(test)]
mod tests;
