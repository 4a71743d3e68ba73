//! The runtime of a process. Under a light load one worker runs all tasks, and the others *stand by*.
//!
//! tokio wakes a further worker whenever two tasks are ready. Most of our tasks end sooner than a thread wakes, so with few clients
//! those wake-ups only cost time. tokio cannot change its number of workers, but it leaves alone those that are busy.
//!
//! ```text
//! all workers --- the lookout often finds them all parked ------------------------------> one worker
//!             <-- that worker goes 2 ms without a pause, or the lookout finds it stuck ---
//! ```
//! The lookout also notices when the workers queue for one core beside an idle one, and then binds each to its own for a while.

#[cfg_attr(not(target_os = "linux"), path = "no_affinity.rs")]
mod affinity;
mod homes;
mod queueing;
mod standby;
mod lookout;

use homes::Homes;
use queueing::Queueing;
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
        // Its first call must come before any worker is bound.
        cell::cores::count();

        let (standby, homes) = hook_into(builder);
        let workers = Workers { runtime: builder.build()?, standby: standby.clone() };

        let runtime = workers.runtime.handle().clone();
        let count = runtime.metrics().num_workers();
        if cfg!(tokio_unstable) && count > 1 {
            homes.set_workers(count);
            let queueing = Queueing::new(homes);
            runtime::watch::thread("lookout", move || lookout::run(&runtime, &standby, queueing))?;
        }
        Ok(workers)
    }

    pub fn block_on<F: Future>(&self, future: F) -> F::Output {
        self.runtime.block_on(future)
    }
}

/// Without `tokio_unstable` no poll is counted, so no worker stands by, and none has a home.
fn hook_into(builder: &mut Builder) -> (Arc<Standby>, Arc<Homes>) {
    let (standby, homes): (Arc<Standby>, Arc<Homes>) = Default::default();
    builder.on_thread_unpark({
        let standby = standby.clone();
        move || standby.note_wake()
    });

    #[cfg(tokio_unstable)]
    builder.on_thread_park({
        let homes = homes.clone();
        move || {
            // Only workers park. The threads for blocking work come and go, and would gain little.
            crate::allocator::keep_freed_blocks();
            tokio::runtime::worker_index().inspect(|worker| homes.note_park(*worker));
        }
    });
    #[cfg(tokio_unstable)]
    builder.on_before_task_poll({
        let standby = standby.clone();
        move |_| standby.note_poll()
    });
    (standby, homes)
}

impl Drop for Workers {
    /// The runtime waits for all its workers.
    fn drop(&mut self) {
        self.standby.close();
    }
}

#[cfg(test)]
mod tests;
