//! Runtimes whose workers follow the share of the processors.
//!
//! tokio cannot add a worker to a runtime. So one starts with all that the machine could use, and those beyond the share are *held*
//! in a task that blocks. Invariant: a worker is held only when no other task waits for it.

use parking_lot::Mutex;
use runtime::cores;
use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Weak};
use std::task::{Wake, Waker};
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};

/// A worker goes back to its tasks if the others have not taken them in this time.
const HAND_OVER_WAIT: Duration = Duration::from_millis(20);

static ALL: Mutex<Vec<Weak<Held>>> = Mutex::new(Vec::new());

/// The workers that a runtime wants for so many cores. It never falls as they grow, and is above zero.
pub type Wanted = fn(usize) -> usize;

/// Dropping it lets a worker go.
type Hold = mpsc::Sender<Infallible>;

struct Holds {
    /// Never more than `surplus`.
    taken: Vec<Hold>,
    surplus: usize,
    /// 0 once the runtime ends.
    surplus_max: usize,
    /// Tasks that try to hold a worker.
    trying: usize,
}

impl Holds {
    fn set_surplus(&mut self, surplus: usize) {
        self.surplus = surplus.min(self.surplus_max);
        self.taken.truncate(self.surplus);
    }
}

struct Held {
    runtime: Handle,
    wanted: Wanted,
    workers: usize,
    holds: Mutex<Holds>,
}

impl Held {
    fn follow(self: &Arc<Self>, cores: usize) {
        let mut holds = self.holds.lock();
        holds.set_surplus(self.workers.saturating_sub((self.wanted)(cores)));
        let lacking = holds.surplus.saturating_sub(holds.taken.len() + holds.trying);
        holds.trying += lacking;
        drop(holds);

        for _ in 0..lacking {
            let held = self.clone();
            self.runtime.spawn(async move { held.try_to_hold() });
        }
    }

    /// For a task. If it succeeds, it returns when the worker is let go.
    fn try_to_hold(&self) {
        let is_free = hand_over_tasks();

        let mut holds = self.holds.lock();
        holds.trying -= 1;
        if is_free && holds.taken.len() < holds.surplus {
            let (hold, let_go) = mpsc::channel();
            holds.taken.push(hold);
            drop(holds);
            let _ = let_go.recv();
        }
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

        let taken: Vec<Hold> = (wanted(cores)..workers).map(|_| hold_one(&runtime)).collect();
        let holds = Mutex::new(Holds { surplus: taken.len(), taken, surplus_max: workers - 1, trying: 0 });
        let held = Arc::new(Held { runtime: runtime.handle().clone(), wanted, workers, holds });
        Ok(Workers { runtime, held })
    }

    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }
}

/// A runtime that shuts down waits for all its workers.
impl Drop for Workers {
    fn drop(&mut self) {
        let mut holds = self.held.holds.lock();
        holds.surplus_max = 0;
        holds.set_surplus(0);
    }
}

/// For a runtime without other tasks. Returns when a worker has begun to wait.
fn hold_one(runtime: &Runtime) -> Hold {
    let ((hold, let_go), (begin, begun)) = (mpsc::channel::<Infallible>(), mpsc::channel::<Infallible>());
    runtime.spawn(async move {
        drop(begin);
        let _ = let_go.recv();
    });

    let _ = begun.recv();
    hold
}

/// Leaves this thread no task that would wait with it. `false`: that has not worked out, or the thread is no worker any more.
fn hand_over_tasks() -> bool {
    // This queues the tasks that have yielded here, which no other worker could steal. Another thread may take the worker meanwhile.
    tokio::task::block_in_place(|| ());
    if !is_worker() {
        return false;
    }

    // The newest task cannot be stolen, and the others go in their order. So the queue is empty when the last but one has run.
    let (last, has_run) = mpsc::channel::<Infallible>();
    tokio::spawn(async move { drop(last) });
    tokio::spawn(async {});
    has_run.recv_timeout(HAND_OVER_WAIT) == Err(RecvTimeoutError::Disconnected)
}

/// Only a worker puts off the waking of a task that yields.
fn is_worker() -> bool {
    struct Woken(AtomicBool);
    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Relaxed);
        }
    }

    let woken = Arc::new(Woken(AtomicBool::new(false)));
    proto::frames::wake_last(&Waker::from(woken.clone()));
    !woken.0.load(Relaxed)
}

/// Gives every runtime the workers for the present share. It does not wait, and must be repeated until a surplus is held.
pub fn follow() {
    let cores = cores::count();
    ALL.lock().iter().filter_map(Weak::upgrade).for_each(|held| held.follow(cores));
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;
    use std::sync::Barrier;
    use std::time::Instant;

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

    /// Returns when all workers but `cores` are held.
    fn shrink(workers: &Workers, cores: usize) {
        let began = Instant::now();
        while workers.held.holds.lock().taken.len() + cores < workers.held.workers {
            assert!(began.elapsed() < Duration::from_secs(120), "the surplus stays at work");
            workers.held.follow(cores);
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn workers_beyond_the_share_wait_until_it_grows_or_the_runtime_ends() {
        let workers = Workers::start_for(&mut Builder::new_multi_thread(), |cores| cores, 1, 8).unwrap();
        assert_eq!(threads_at_work(&workers), 1);

        workers.held.follow(3);
        run_at_once(&workers, 3);
        assert!(threads_at_work(&workers) <= 3);

        shrink(&workers, 1);
        assert_eq!(threads_at_work(&workers), 1);
    }

    #[test]
    fn no_task_is_held_with_a_worker_when_the_share_shrinks() {
        let workers = Workers::start_for(&mut Builder::new_multi_thread(), |cores| cores, 4, 4).unwrap();
        let (is_over, (ending, ended)) = (Arc::new(AtomicBool::new(false)), mpsc::channel::<Infallible>());
        for _ in 0..16 {
            let (is_over, ending) = (is_over.clone(), ending.clone());
            workers.runtime().spawn(async move {
                while !is_over.load(Relaxed) {
                    tokio::task::yield_now().await;
                    tokio::spawn(tokio::task::yield_now()).await.unwrap();
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                drop(ending);
            });
        }
        drop(ending);

        for _ in 0..5 {
            workers.held.follow(4);
            shrink(&workers, 1);
        }
        is_over.store(true, Relaxed);
        assert_eq!(ended.recv_timeout(Duration::from_secs(60)), Err(RecvTimeoutError::Disconnected));
        assert_eq!(threads_at_work(&workers), 1);
    }
}
