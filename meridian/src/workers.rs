//! Runtimes whose workers grow with the share of the processors.
//!
//! tokio cannot add a worker to a runtime. So one starts with all that the machine could use, and those beyond the share are *held*
//! in a task that blocks. A worker is held only before any other task exists, because it would keep the tasks that have yielded on
//! it. So one that was let go stays at work when the share shrinks again.

use parking_lot::Mutex;
use runtime::cores;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Weak, mpsc};
use tokio::runtime::{Builder, Runtime};

static ALL: Mutex<Vec<Weak<Held>>> = Mutex::new(Vec::new());

/// The workers that a runtime wants for so many cores. It never falls as they grow, and is above zero.
pub type Wanted = fn(usize) -> usize;

struct Held {
    wanted: Wanted,
    workers: usize,
    /// Dropping one lets a worker go.
    holds: Mutex<Vec<mpsc::Sender<Infallible>>>,
}

impl Held {
    fn let_go_for(&self, cores: usize) {
        self.holds.lock().truncate(self.workers.saturating_sub((self.wanted)(cores)));
    }
}

/// A runtime, and its workers that are held.
pub struct Workers {
    runtime: Runtime,
    held: Arc<Held>,
}

impl Workers {
    /// `builder` is that of a runtime with several threads.
    ///
    /// # Errors
    /// The system has no threads to give.
    pub fn start(builder: &mut Builder, wanted: Wanted) -> io::Result<Workers> {
        let workers = Workers::start_for(builder, wanted, cores::count(), cores::count_max())?;
        ALL.lock().push(Arc::downgrade(&workers.held));
        Ok(workers)
    }

    fn start_for(
        builder: &mut Builder,
        wanted: Wanted,
        cores: usize,
        cores_max: usize,
    ) -> io::Result<Workers> {
        let workers = wanted(cores_max);
        let runtime =
            builder.worker_threads(workers).thread_stack_size(crate::STACK_BYTES).enable_all().build()?;
        let holds = (wanted(cores)..workers).map(|_| hold_one(&runtime)).collect();
        Ok(Workers { runtime, held: Arc::new(Held { wanted, workers, holds: Mutex::new(holds) }) })
    }

    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }
}

/// A runtime that shuts down waits for all its workers.
impl Drop for Workers {
    fn drop(&mut self) {
        self.held.holds.lock().clear();
    }
}

/// Returns when a worker has begun to wait.
fn hold_one(runtime: &Runtime) -> mpsc::Sender<Infallible> {
    let ((hold, let_go), (begin, begun)) = (mpsc::channel::<Infallible>(), mpsc::channel::<Infallible>());
    runtime.spawn(async move {
        drop(begin);
        let _ = let_go.recv();
    });

    let _ = begun.recv();
    hold
}

/// Gives every runtime the workers for the present share.
pub fn follow() {
    let cores = cores::count();
    ALL.lock().iter().filter_map(Weak::upgrade).for_each(|held| held.let_go_for(cores));
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;
    use std::sync::Barrier;
    use std::time::Duration;

    /// The threads on which tasks run that wait for a timer and give way.
    fn threads_at_work(workers: &Workers) -> usize {
        let task = || async {
            tokio::time::sleep(Duration::from_millis(1)).await;
            tokio::task::yield_now().await;
            std::thread::current().id()
        };
        let tasks: Vec<_> = (0..200).map(|_| workers.runtime().spawn(task())).collect();
        let ids = workers.runtime().block_on(futures::future::join_all(tasks));
        ids.into_iter().map(Result::unwrap).collect::<HashSet<_>>().len()
    }

    /// Ends only if so many tasks can run at the same moment.
    fn run_at_once(workers: &Workers, count: usize) {
        let (barrier, (begin, begun)) = (Arc::new(Barrier::new(count + 1)), mpsc::channel());
        for _ in 0..count {
            let (barrier, begin) = (barrier.clone(), begin.clone());
            workers.runtime().spawn(async move {
                begin.send(()).unwrap();
                barrier.wait();
            });
            begun.recv_timeout(Duration::from_secs(60)).unwrap();
        }
        barrier.wait();
    }

    #[test]
    fn workers_beyond_the_share_wait_until_it_grows_or_the_runtime_ends() {
        let workers = Workers::start_for(&mut Builder::new_multi_thread(), |cores| cores, 1, 8).unwrap();
        assert_eq!(threads_at_work(&workers), 1);

        workers.held.let_go_for(3);
        run_at_once(&workers, 3);
        assert!(threads_at_work(&workers) <= 3);

        workers.held.let_go_for(1);
        assert_eq!(workers.held.holds.lock().len(), 5);
    }
}
