//! Keeps a future running while its owner does not poll it.
//!
//! Async locks are fair. A future that holds one, or stands in its queue, blocks everybody behind it for as long as nobody polls it.
//! That happens to the futures in a buffered stream while its consumer awaits something else, and to a scan whose client does not read on.

use futures::FutureExt;
use std::pin::Pin;
use tokio::task::JoinSet;

tokio::task_local! {
    static IS_ATTENDED: bool;
}

/// Promises that the caller polls `work` until it ends or is dropped, and that `work` does the same with its own requests.
/// They then need no task.
pub fn attended<F: Future>(work: Pin<&mut F>) -> impl Future<Output = F::Output> {
    IS_ATTENDED.scope(true, work)
}

/// Runs `work` in place if it is [`attended`] or completes at once, and otherwise in a task of its own. Dropping the returned future cancels the work.
///
/// # Panics
/// If `work` panics.
pub async fn driven<T: Send + 'static>(mut work: impl Future<Output = T> + Send + Unpin + 'static) -> T {
    if IS_ATTENDED.try_with(|is_attended| *is_attended).unwrap_or(false) {
        // The promise does not cover the requests that a cell sends in turn.
        return IS_ATTENDED.scope(false, work).await;
    }
    if let Some(done) = (&mut work).now_or_never() {
        return done;
    }

    let mut task = JoinSet::new();
    task.spawn(crate::trace::carry(work));
    match task.join_next().await {
        Some(Ok(done)) => done,
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // Only a runtime that shuts down cancels the task, and it drops the caller too.
        _ => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use tokio::task::{Id, try_id, yield_now};

    async fn task_after_a_wait() -> Option<Id> {
        yield_now().await;
        try_id()
    }

    #[tokio::test]
    async fn only_attended_work_waits_in_place() {
        let request = || driven(Box::pin(task_after_a_wait()));
        assert_eq!(attended(pin!(request())).await, try_id());
        assert_ne!(request().await, try_id());

        let request_of_a_cell = driven(Box::pin(request()));
        assert_ne!(attended(pin!(request_of_a_cell)).await, try_id());
    }
}
