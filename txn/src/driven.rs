//! Keeps a future running while its owner does not poll it.
//!
//! Async locks are fair. A future that holds one, or stands in its queue, blocks everybody behind it for as long as nobody polls it.
//! That happens to the futures in a buffered stream while its consumer awaits something else, and to a scan whose client does not read on.

use futures::FutureExt;
use tokio::task::JoinSet;
use tracing::Instrument;

/// Runs `work` in place if it completes at once, and otherwise in a task of its own. Dropping the returned future cancels the work.
///
/// # Panics
/// If `work` panics.
pub async fn driven<T: Send + 'static>(mut work: impl Future<Output = T> + Send + Unpin + 'static) -> T {
    if let Some(done) = (&mut work).now_or_never() {
        return done;
    }

    let mut task = JoinSet::new();
    task.spawn(work.in_current_span());
    match task.join_next().await {
        Some(Ok(done)) => done,
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // Only a runtime that shuts down cancels the task, and it drops the caller too.
        _ => std::future::pending().await,
    }
}
