//! Runs all tasks of one group inside one task of tokio.
//!
//! openraft passes each entry through five tasks. As tasks of tokio they would wake other threads at every step, which costs
//! more than the steps do. Different groups still run in parallel, and so does the apply of a busy group (`machine`).

use crate::{load::TaskLoads, panics};
use futures::{
    FutureExt, StreamExt,
    future::BoxFuture,
    stream::FuturesUnordered,
    task::{AtomicWaker, Context},
};
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use std::{
    cell::RefCell,
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Poll, Wake, Waker},
    time::Duration,
};
use tokio::{sync::oneshot, time::Instant};

/// Passes over its ready tasks after which a group lets others run.
const PASSES_MAX: usize = 16;

/// All groups of a cell tick at the same moments, so an idle cell wakes seldom and its heartbeats share frames.
pub(super) const TICK: Duration = runtime::beat::PERIOD;

type Task = BoxFuture<'static, ()>;

tokio::task_local! {
    /// The tasks that the running group has spawned and not polled yet.
    static SPAWNED: RefCell<Vec<Task>>;
    static FIRST_TICK: Instant;
}

/// Runs `start`. What it spawns begins when it returns, and shares one task with everything that is spawned from there.
pub(super) async fn in_one_task<F: Future>(
    first_tick: Instant,
    loads: Arc<TaskLoads>,
    start: F,
) -> F::Output {
    let collect = async { (start.await, SPAWNED.with(RefCell::take)) };
    let (started, tasks) = SPAWNED.scope(RefCell::default(), collect).await;
    let measured = async move { loads.replication.measure(drive()).await };
    tokio::spawn(SPAWNED.scope(RefCell::new(tasks), FIRST_TICK.scope(first_tick, measured)));
    started
}

/// Passes a wake-up on to tokio only while the group does not run.
#[derive(Default)]
struct Signal {
    is_woken: AtomicBool,
    parked: AtomicWaker,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::SeqCst);
        self.parked.wake();
    }
}

/// Ends with the group's last task.
async fn drive() {
    let mut tasks = FuturesUnordered::new();
    let signal = Arc::new(Signal::default());
    let waker = Waker::from(signal.clone());

    poll_fn(|outer| {
        for _ in 0..PASSES_MAX {
            drop(signal.parked.take());
            signal.is_woken.store(false, Ordering::SeqCst);
            let polled = tasks.poll_next_unpin(&mut Context::from_waker(&waker));

            let spawned = SPAWNED.with(RefCell::take);
            match polled {
                _ if !spawned.is_empty() => tasks.extend(spawned),
                Poll::Ready(None) => return Poll::Ready(()),
                Poll::Ready(Some(())) => {}
                Poll::Pending => {
                    signal.parked.register(outer.waker());
                    if !signal.is_woken.load(Ordering::SeqCst) {
                        return Poll::Pending;
                    }
                }
            }
        }
        proto::frames::wake_last(outer.waker());
        Poll::Pending
    })
    .await;
}

/// The cell's first tick at or after `due`. What is due already, or outside a group, is not put off.
fn next_tick(due: Instant) -> Instant {
    match FIRST_TICK.try_with(|first| *first) {
        Ok(first) if due > Instant::now() => {
            let after_ns = (due - first).as_nanos().next_multiple_of(TICK.as_nanos());
            first + Duration::from_nanos(after_ns as u64)
        }
        _ => due,
    }
}

/// Why a task has no result.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("the task panicked: {0}")]
    Panicked(String),
    #[error("the runtime has stopped")]
    Cancelled,
}

/// tokio, except for where tasks run and when they tick.
#[derive(Debug)]
pub struct GroupRuntime(TokioRuntime);

impl AsyncRuntime for GroupRuntime {
    type JoinError = JoinError;
    type JoinHandle<T: OptionalSend + 'static> = BoxFuture<'static, Result<T, JoinError>>;
    type Sleep = tokio::time::Sleep;
    type Instant = openraft::TokioInstant;
    type TimeoutError = tokio::time::error::Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = tokio::time::Timeout<T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        let (done, result) = oneshot::channel();
        let task = panics::catch_async(future).map(|outcome| drop(done.send(outcome))).boxed();
        match SPAWNED.try_with(|_| ()) {
            Ok(()) => SPAWNED.with(|spawned| spawned.borrow_mut().push(task)),
            Err(_) => drop(tokio::spawn(task)),
        }

        Box::pin(async { result.await.map_err(|_| JoinError::Cancelled)?.map_err(JoinError::Panicked) })
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(after: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(after, future)
    }

    /// openraft calls it to wait for its next heartbeat or election.
    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        at: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        tokio::time::timeout_at(next_tick(TokioRuntime::sleep_until(at).deadline()), future)
    }

    fn is_panic(error: &JoinError) -> bool {
        matches!(error, JoinError::Panicked(_))
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        GroupRuntime(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{sync::mpsc, task};

    #[tokio::test]
    async fn tasks_and_their_children_share_one_task_and_survive_a_panic() {
        let (broken, parent) = in_one_task(Instant::now(), Arc::default(), async {
            let parent = async { (task::id(), GroupRuntime::spawn(async { task::id() }).await.unwrap()) };
            (GroupRuntime::spawn(async { panic!("planted") }), GroupRuntime::spawn(parent))
        })
        .await;

        assert!(broken.await.is_err_and(|error| GroupRuntime::is_panic(&error)));
        let (parent, child) = parent.await.unwrap();
        assert_eq!(parent, child);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_wake_up_from_another_thread_is_lost() {
        let (first, mut last) = in_one_task(Instant::now(), Arc::default(), async {
            let (first, mut last) = mpsc::channel(1);
            for _ in 0..3 {
                let (to, next) = mpsc::channel(1);
                let mut from = std::mem::replace(&mut last, next);
                drop(GroupRuntime::spawn(async move {
                    while let Some(n) = from.recv().await {
                        to.send(n).await.unwrap();
                    }
                }));
            }
            (first, last)
        })
        .await;

        std::thread::spawn(move || (0..20_000).for_each(|n| first.blocking_send(n).unwrap()));
        for n in 0..20_000 {
            assert_eq!(tokio::time::timeout(Duration::from_secs(60), last.recv()).await, Ok(Some(n)));
        }
    }
}
