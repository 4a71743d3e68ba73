//! Refreshes long spans in bounded steps. Between two steps writers get the latches, and other tasks the thread.
//!
//! The sender gets one answer: the key at which a step ends is a row's value, which may have to stay in its region.

use super::{Executor, Passage};
use crate::mvcc::Conflict;
use kv::{
    BatchReply, BatchRequest, KvError, Reply, Request,
    reply::{DoneReply, ReplyUnion},
    request::Refresh,
};
use tokio::time::{Duration, Instant};

/// Each costs a round trip and another evaluation. Beyond them a restart of the transaction is cheaper.
const HOLDERS_ASKED_MAX: usize = 16;

impl Executor {
    /// Serves a batch that holds only refreshes.
    pub(super) async fn refresh_in_steps(&self, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        let (count, timeout_ms) = (batch.requests.len(), batch.header.timeout_ms);
        let deadline = (timeout_ms > 0).then(|| Instant::now() + Duration::from_millis(timeout_ms));

        let steps = async move {
            loop {
                let reply = self.serve(batch.clone()).await?;
                if let (Some(sent), Some(answered)) = (&mut batch.header.txn, &reply.txn) {
                    sent.write_ts.forward(answered.write_ts);
                }
                batch.requests = batch.iter().zip(&reply.replies).filter_map(rest).map(Into::into).collect();
                if batch.requests.is_empty() {
                    let replies = vec![Reply::Done(DoneReply::default()).into(); count];
                    return Ok(BatchReply { replies, ..reply });
                }
                tokio::task::yield_now().await;
            }
        };
        self.until(deadline, "a refresh", steps).await?
    }

    /// Asks for the fate of an intent's holder. One that is alive is neither pushed nor waited for.
    pub(super) async fn has_ended(&self, passage: &mut Passage, conflict: &Conflict) -> bool {
        passage.holders_asked += 1;
        if passage.holders_asked > HOLDERS_ASKED_MAX {
            return false;
        }

        // Without an answer in time, the holder counts as alive.
        let asking = self.note_ended(std::slice::from_ref(conflict));
        let _ = self.until(passage.deadline, "the holder of an intent", asking).await;
        conflict
            .holder
            .as_ref()
            .is_some_and(|holder| self.concurrency.locks().finished(holder.txn_id).is_some())
    }
}

/// What a step has left of a request.
fn rest((request, reply): (&Request, &ReplyUnion)) -> Option<Request> {
    let (Request::Refresh(refresh), Some(Reply::Done(done))) = (request, &reply.reply) else { return None };
    Some(Request::Refresh(Refresh { span: done.resume.clone()?, ..refresh.clone() }))
}
