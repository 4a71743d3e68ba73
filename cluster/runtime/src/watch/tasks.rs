//! Tasks and threads that others rely on. Nothing starts one again after a panic, so the process reports itself unhealthy from then on.
//!
//! A task that returns or is aborted has not died: that is how the tasks of a cell end when it stops.

use futures::FutureExt;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fmt::Display,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
};

/// Names are constants, which bounds the map.
static DEATHS: Mutex<BTreeMap<&'static str, u64>> = Mutex::new(BTreeMap::new());

/// How many tasks of one name have died.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Death {
    pub task: &'static str,
    pub count: u64,
}

/// Reports that `task` has ended for good and that only a restart of the process brings it back.
pub fn died(task: &'static str, why: impl Display) {
    tracing::error!(task, %why, "a task has died; this process needs a restart");
    *DEATHS.lock().entry(task).or_default() += 1;
}

/// All deaths since the process started.
pub fn deaths() -> Vec<Death> {
    DEATHS.lock().iter().map(|(&task, &count)| Death { task, count }).collect()
}

/// Reports a panic as a death, and lets it go on to whoever joins the task. The panic hook has printed its message.
fn survived<T>(task: &'static str, outcome: std::thread::Result<T>) -> T {
    outcome.unwrap_or_else(|panic| {
        died(task, "it panicked");
        resume_unwind(panic)
    })
}

/// Wraps `work` so that its panic is reported as the death of `task`.
pub fn watched<F: Future>(task: &'static str, work: F) -> impl Future<Output = F::Output> {
    AssertUnwindSafe(work).catch_unwind().map(move |outcome| survived(task, outcome))
}

/// Like `tokio::spawn`, for a task that others rely on.
pub fn spawn<F>(task: &'static str, work: F) -> tokio::task::JoinHandle<F::Output>
where
    F: Future<Output: Send + 'static> + Send + 'static,
{
    tokio::spawn(watched(task, work))
}

/// Starts a named thread that others rely on.
///
/// # Errors
/// The operating system has no thread to give.
pub fn thread<T: Send + 'static>(
    task: &'static str,
    work: impl FnOnce() -> T + Send + 'static,
) -> std::io::Result<std::thread::JoinHandle<T>> {
    let run = move || survived(task, catch_unwind(AssertUnwindSafe(work)));
    std::thread::Builder::new().name(task.to_owned()).spawn(run)
}
