//! Binds each worker to a core of its own, its *home*, and frees it again. `queueing` says when.
//!
//! A thread that a bound worker starts inherits its one core. So each call also looks at all other threads of the process, and frees those.

use super::affinity::{Cores, this_thread};
use std::{
    io,
    sync::{
        OnceLock,
        atomic::{AtomicI32, Ordering::Relaxed},
    },
};

/// On more cores Linux goes on looking for an idle one up to a higher load, and a home is more often shared with a foreign process.
const CORES_MAX: usize = 4;

thread_local!(static THIS_THREAD: i32 = this_thread());

/// The workers of one runtime.
#[derive(Default)]
pub(super) struct Homes {
    /// The thread on which each worker has last parked, or zero. `block_in_place` gives a worker another.
    threads: OnceLock<Box<[AtomicI32]>>,
}

impl Homes {
    /// Parks count only from here on.
    pub fn set_workers(&self, workers: usize) {
        self.threads.get_or_init(|| (0..workers).map(|_| AtomicI32::new(0)).collect());
    }

    /// A worker calls it with its number before it parks.
    pub fn note_park(&self, worker: usize) {
        let Some(noted) = self.threads.get().and_then(|threads| threads.get(worker)) else { return };
        let thread = THIS_THREAD.with(|thread| *thread);
        // The workers share a line of the processor's cache, so they seldom write to it.
        if noted.load(Relaxed) != thread {
            noted.store(thread, Relaxed);
        }
    }

    /// By the number of their worker.
    pub fn threads(&self) -> Vec<i32> {
        self.threads.get().into_iter().flatten().map(|thread| thread.load(Relaxed)).collect()
    }

    /// The homes by the number of their worker. They are the caller's cores, if it has few, and just one for each worker.
    pub fn cores(&self) -> Option<Vec<usize>> {
        let cores = Cores::of(this_thread())?;
        (cores.count() <= CORES_MAX && cores.count() == self.threads().len()).then(|| cores.numbers())
    }

    /// The caller must be no worker, and must not have been started by one.
    ///
    /// # Errors
    /// The threads cannot be listed, as when the process is out of descriptors. Some may have been changed.
    pub fn bind(&self) -> io::Result<()> {
        assign(&self.threads().into_iter().zip(self.cores().unwrap_or_default()).collect::<Vec<_>>())
    }

    /// The caller is as for `bind`. A thread that is being started meanwhile may be missed.
    ///
    /// # Errors
    /// As `bind`.
    pub fn free(&self) -> io::Result<()> {
        assign(&[])
    }
}

/// Gives these threads their homes, and the caller's cores to each other thread that has only one.
fn assign(homes: &[(i32, usize)]) -> io::Result<()> {
    let all = Cores::of(this_thread()).ok_or(io::ErrorKind::Unsupported)?;

    for task in std::fs::read_dir("/proc/self/task")? {
        let Some(thread) = task?.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        match homes.iter().find(|(worker, _)| *worker == thread) {
            Some((_, home)) => Cores::with_numbers(&[*home]).give_to(thread),
            None if Cores::of(thread).is_some_and(|cores| cores.count() == 1) => all.give_back_to(thread),
            None => {}
        }
    }
    Ok(())
}
