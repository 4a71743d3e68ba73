//! Keeps writes, syncs and back-pressure of the state store off the runtime's threads.
//!
//! ```text
//! apply of range 1 --.
//! apply of range 2 ---+--> StateWriter's thread: one write of all that waits, then every answer
//! apply of range n --'
//! large writes, syncs, snapshots, removals --> Blocking::run: a thread of tokio's pool for each call
//! ```
//! A small write that touches only memory needs no thread. The simulator does everything in place, so a seed decides the order of all writes.

use crate::{
    panics,
    seam::{StateStore, StoreError},
};
use kv::command::WriteBatch;
use runtime::background::{self, Class};
use runtime::watch;
use std::sync::{Arc, Weak};
use tokio::sync::{mpsc, oneshot};

/// Jobs that wait for a writer. A range has at most one; further ranges wait as tasks.
const JOBS_MAX: usize = 1_024;
/// Bytes at which a write takes no further job.
const WRITE_BYTES_MAX: usize = 4 << 20;
/// A write of so many bytes is background work, and small ones do not queue behind it.
const LARGE_WRITE_BYTES_MIN: usize = 512 << 10;

/// Where work runs that may wait for the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blocking {
    /// On other threads than the runtime's: the product.
    Threads,
    /// In place: the simulator, which has one thread.
    Inline,
}

impl Blocking {
    /// Runs `work` and waits for it.
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        match self {
            Blocking::Inline => work(),
            Blocking::Threads => background::run_blocking(work).await,
        }
    }

    /// As `run`, for long work, which gives its core to statements. See `Class::run`.
    pub(crate) async fn run_in_background<T: Send + 'static>(
        self,
        class: Class,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        match self {
            Blocking::Inline => work(),
            Blocking::Threads => class.run_on_thread(work).await,
        }
    }
}

struct Job {
    batches: Vec<WriteBatch>,
    done: oneshot::Sender<Result<(), StoreError>>,
}

impl Job {
    fn bytes(&self) -> usize {
        self.batches.iter().map(|batch| batch.as_bytes().len()).sum()
    }
}

/// Writes for many ranges. Its thread ends when it is dropped.
pub(crate) struct StateWriter {
    state: Arc<dyn StateStore>,
    /// `None`: it writes in place.
    jobs: Option<mpsc::Sender<Job>>,
}

impl StateWriter {
    /// # Errors
    /// The operating system has no thread to give.
    pub(crate) fn start(
        name: &'static str,
        state: Arc<dyn StateStore>,
        blocking: Blocking,
    ) -> Result<StateWriter, StoreError> {
        if blocking == Blocking::Inline {
            return Ok(StateWriter { state, jobs: None });
        }

        // The idle thread must not keep the store open, or the process could end before the store is closed.
        let store = Arc::downgrade(&state);
        let (jobs, queue) = mpsc::channel(JOBS_MAX);
        watch::thread(name, move || serve(&store, queue))
            .map_err(|e| StoreError::Io(format!("cannot start thread {name}: {e}")))?;
        Ok(StateWriter { state, jobs: Some(jobs) })
    }

    /// Whether writes wait for the thread to finish earlier ones.
    pub(crate) fn is_queueing(&self) -> bool {
        self.jobs.as_ref().is_some_and(|jobs| jobs.capacity() < JOBS_MAX)
    }

    /// Writes the batches in order and atomically, without a sync.
    ///
    /// # Errors
    /// See `StateStore::write`.
    pub(crate) async fn write(&self, batches: Vec<WriteBatch>) -> Result<(), StoreError> {
        let borrowed: Vec<_> = batches.iter().collect();
        let Some(jobs) = &self.jobs else { return self.state.write(&borrowed) };
        let bytes: usize = batches.iter().map(|batch| batch.as_bytes().len()).sum();
        if bytes >= LARGE_WRITE_BYTES_MIN {
            let state = self.state.clone();
            let write = move || state.write(&batches.iter().collect::<Vec<_>>());
            return Class::Long.run_on_thread(write).await;
        }
        if let Some(written) = self.state.try_write(&borrowed) {
            return written;
        }

        let stopped = || StoreError::Io("the state writer has stopped".to_owned());
        let (done, written) = oneshot::channel();
        jobs.send(Job { batches, done }).await.map_err(|_| stopped())?;
        written.await.map_err(|_| stopped())?
    }
}

fn serve(store: &Weak<dyn StateStore>, mut queue: mpsc::Receiver<Job>) {
    let mut jobs = Vec::new();
    while let Some(first) = queue.blocking_recv() {
        let mut bytes = first.bytes();
        jobs.push(first);
        while bytes < WRITE_BYTES_MAX
            && let Ok(job) = queue.try_recv()
        {
            bytes += job.bytes();
            jobs.push(job);
        }

        let Some(state) = store.upgrade() else { return };
        let batches: Vec<&WriteBatch> = jobs.iter().flat_map(|job| &job.batches).collect();
        let written = panics::catch(|| state.write(&batches)).unwrap_or_else(|why| Err(StoreError::Io(why)));
        drop(state);

        for job in jobs.drain(..) {
            drop(job.done.send(written.clone()));
        }
    }
}
