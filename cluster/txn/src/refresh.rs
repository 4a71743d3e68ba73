//! Read refresh: instead of restarting, the transaction proves that what it has read is the same at a later timestamp.

use crate::{TxnError, coordinator::Coordinator};
use futures::future::BoxFuture;
use kv::{
    KvError, Request, Timestamp,
    error::ErrorKind,
    request::{Refresh, WaitPolicy},
};

/// Spans of one batch.
pub(crate) const REFRESH_SPANS_MAX: usize = 256;

impl Coordinator {
    /// Does what can be done about an error, so that the request can be sent again.
    ///
    /// # Errors
    /// Nothing can be done.
    pub fn react(&self, error: KvError) -> BoxFuture<'_, Result<(), TxnError>> {
        Box::pin(async move {
            match error.refresh_target() {
                Some(at) if self.options.start.is_none() => {
                    if matches!(error, KvError::UncertainRead(_)) {
                        // A value of the future: whoever hears of it now must find that others see it too.
                        self.services.clock.reach(at).await;
                    }
                    self.refresh_to(at, error).await
                }
                _ => Err(error.into()),
            }
        })
    }
    /// Moves the read timestamp up to `at`.
    ///
    /// A refresh that is rejected for another reason also ends as `Restart` with `cause`, and its own error is lost.
    ///
    /// # Errors
    /// `Restart` with `cause` if something that was read has changed since.
    pub async fn refresh_to(&self, at: Timestamp, cause: KvError) -> Result<(), TxnError> {
        let _alone = self.read_gate.write().await;
        if self.state.lock().weak.as_ref().is_none_or(|weak| weak.is_committing) {
            self.refresh_tasks(at).await?;
        }
        let at = at.max(self.state.lock().read_ts);
        let (refreshes, header) = {
            let mut state = self.state.lock();
            state.usable()?;
            if state.read_ts >= at && !state.has_unproved_reads() {
                return Ok(());
            }
            let refreshes = state.refreshes();
            if refreshes.is_empty() {
                state.read_ts = at;
                state.write_ts.forward(at);
                return Ok(());
            }
            // A refresh passes own intents whatever their sequence; with 0 a follower may serve it.
            let mut header = self.header(&state, 0, WaitPolicy::Block)?;
            if let Some(txn) = &mut header.txn {
                txn.read_ts = at;
                txn.write_ts.forward(at);
            }
            (refreshes, header)
        };
        for lot in refreshes.chunks(REFRESH_SPANS_MAX) {
            let requests = lot.iter().cloned().map(Request::Refresh).collect();
            if let Err(error) = self.refresh_lot(&header, requests).await {
                return Err(match error.kind() {
                    ErrorKind::RestartTxn | ErrorKind::Reject
                        if !matches!(error, KvError::DeadlineExceeded(_)) =>
                    {
                        let mut retry_at = at;
                        retry_at.forward(error.refresh_target().unwrap_or_default());
                        TxnError::Restart { retry_at, source: cause }
                    }
                    _ => error.into(),
                });
            }
        }
        let mut state = self.state.lock();
        state.end_deferral();
        state.read_ts.forward(at);
        state.write_ts.forward(at);
        Ok(())
    }
    pub async fn refresh_lot(&self, header: &kv::Header, requests: Vec<Request>) -> Result<(), KvError> {
        let mut todo = requests;
        while !todo.is_empty() {
            let reply = self.send(header.clone(), todo.clone()).await?;
            let resumes = reply.replies.into_iter().zip(todo);
            todo = resumes
                .filter_map(|(reply, request)| match (reply.reply, request) {
                    (Some(kv::Reply::Done(done)), Request::Refresh(r)) => {
                        done.resume.map(|span| Request::Refresh(Refresh { span, ..r }))
                    }
                    _ => None,
                })
                .collect();
        }
        Ok(())
    }
}
