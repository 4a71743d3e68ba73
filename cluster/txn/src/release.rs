//! Lets the end of a transaction return only when its locks are free, for a caller that asks.
//!
//! A lock that no write of the commit has ended stays until the clean-up reaches it. NOWAIT and SKIP LOCKED would meet it meanwhile.
//! Waiting for the locks of foreign keys would cost most commits a round trip, so these reads wait for the process's clean-ups instead.

use crate::{Transaction, coordinator::Coordinator};
use kv::{DomicileId, Request, Span, key};
use kv_client::resolve::Ended;
use tokio::{
    task::JoinHandle,
    time::{Duration, timeout},
};

/// A range that does not answer must not hold the client up. The clean-up goes on in the background.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Release {
    pub is_awaited: bool,
    under_way: Option<JoinHandle<()>>,
}

impl Transaction {
    /// Makes `commit` and `rollback` wait until the locks are free. That costs a round trip unless the commit releases them all.
    pub fn await_release_at_end(&self) {
        self.inner.state.lock().release.is_awaited = true;
    }
}

impl Coordinator {
    /// Begins the clean-up if the end waits for it. Otherwise gives `ended` back for the queue.
    pub fn begin_release(&self, ended: Ended) -> Option<Ended> {
        let release = &mut self.state.lock().release;
        if !release.is_awaited {
            return Some(ended);
        }
        release.under_way = Some(self.services.resolver.spawn(ended));
        None
    }

    /// Has what an ended transaction has left cleaned up.
    pub async fn clean_up(&self, ended: Ended) {
        if let Some(ended) = self.begin_release(ended) {
            self.services.resolver.submit(ended).await;
        }
    }

    /// Waits until the transactions that have ended in this process have released their locks among the rows of `requests`.
    pub async fn await_earlier_releases(&self, requests: &[Request]) {
        let is_of_rows = |span: &Span| key::domicile_of(&span.start).is_ok_and(|id| id != DomicileId::SYSTEM);
        let spans = || requests.iter().map(Request::span).filter(is_of_rows);
        let (start, end) = (spans().map(|span| span.start).min(), spans().map(|span| span.end_key()).max());
        if let Some((start, end)) = start.zip(end) {
            self.services.resolver.await_releases(&Span::new(start, end), RELEASE_WAIT_MAX).await;
        }
    }

    pub async fn await_release(&self) {
        let under_way = self.state.lock().release.under_way.take();
        if let Some(task) = under_way {
            drop(Box::pin(timeout(RELEASE_WAIT_MAX, task)).await);
        }
    }
}
