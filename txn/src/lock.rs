//! Locks of different strengths in one request.

use crate::{
    TxnError,
    coordinator::Coordinator,
    read::{BatchLimits, READS_MAX},
    view::View,
};
use kv::{
    Reply, Request, Span,
    mvcc::LockStrength,
    reply::GetReply,
    request::{Get, Scan, WaitPolicy},
};
use std::sync::Arc;

/// A lock on one key, which may be absent, or on the rows of a span.
#[derive(Clone, Debug)]
pub struct LockRequest {
    pub span: Span,
    pub strength: LockStrength,
    /// The span counts as read, so the commit fails if the lock was lost and somebody has written there. Without this the caller
    /// needs a condition of its own.
    pub is_read: bool,
}

impl Coordinator {
    pub async fn lock_all(
        self: &Arc<Self>,
        mut locks: Vec<LockRequest>,
        wait: WaitPolicy,
        view: View,
    ) -> Result<Vec<GetReply>, TxnError> {
        locks.sort_by_key(|lock| !lock.is_read);

        let mut found = Vec::new();
        for lot in locks.chunks(READS_MAX) {
            let requests = lot.iter().map(|lock| self.request_for(lock)).collect();
            let untracked = lot.iter().filter(|lock| !lock.is_read).count();
            let limits = BatchLimits { untracked, ..BatchLimits::default() };
            let replies = self.read(requests, limits, true, wait, view).await?.replies;

            found.extend(replies.into_iter().take(lot.len() - untracked).filter_map(|r| match r.reply {
                Some(Reply::Get(got)) => Some(got),
                _ => None,
            }));
        }
        Ok(found)
    }

    fn request_for(&self, wanted: &LockRequest) -> Request {
        let (span, lock) = (wanted.span.clone(), self.state.lock().strength(wanted.strength) as i32);
        if span.is_point() {
            Request::Get(Get { key: span.start, lock })
        } else {
            Request::Scan(Scan { span, reverse: false, lock })
        }
    }
}
