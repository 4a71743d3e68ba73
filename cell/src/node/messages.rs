//! Leads a message of another cell to its Raft group, or to the chore that it is for.

use super::{Cell, Inner};
use crate::{
    raft::{
        bundles,
        codec::{self, kind},
    },
    replica::{Replica, state::LocalState},
    transport::{RaftHandler, RaftRequest, TransportError},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// How long a message waits for its replica to be born by the apply of a split (DEPENDENCIES 1.5).
const UNBORN_WAIT: Duration = Duration::from_millis(50);

impl Cell {
    /// Lets ranges bundle their heartbeats, and renew their leases without commands. Every cell must run release 0.10 or later.
    pub fn allow_shared_heartbeats(&self) {
        self.inner.shared.may_share_heartbeats.store(true, Ordering::Relaxed);
    }
}

impl RaftHandler for Cell {
    fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        if self.unreachable_for().is_some() {
            let (to, why) = (self.store_id(), "it is down or cut off on request".to_owned());
            return Box::pin(std::future::ready(Err(TransportError::Unreachable { to, why })));
        }
        let inner = self.inner.clone();
        match request.kind {
            kind::PRESENT => return Box::pin(std::future::ready(inner.says_if_present(&request))),
            kind::BUNDLE => return bundles::receive(self, request),
            kind::SNAPSHOT => return Box::pin(inner.take_part(request)),
            kind::REMOVED => return Box::pin(inner.told_to_retire(request.range_id, request.payload)),
            kind::CLOSED => return Box::pin(std::future::ready(inner.take_closed(request.payload))),
            kind::PAST_READ => return Box::pin(std::future::ready(inner.take_past_reads(request.payload))),
            kind::ROLL_CALL => return Box::pin(std::future::ready(inner.answer_roll_call(request.payload))),
            kind::READY => return Box::pin(inner.says_if_ready(request.payload)),
            kind::COMPARE => return super::comparison::answer(inner, request.payload),
            kind::SPANS => return Box::pin(std::future::ready(inner.tell_spans(request.payload))),
            kind::HISTORY => return Box::pin(std::future::ready(inner.tell_history(request.payload))),
            kind::IDS => return Box::pin(inner.tell_ids()),
            _ => {}
        }
        // What is known is delivered before this returns, which keeps the order of the connection.
        match self.inner.find_group(&request) {
            Ok(Some(replica)) => deliver(&replica, request),
            Err(e) => Box::pin(async move { Err(e) }),
            Ok(None) => {
                let inner = self.inner.clone();
                Box::pin(async move {
                    let replica = inner.group_of(&request).await?;
                    drop(inner);
                    deliver(&replica, request).await
                })
            }
        }
    }
}

impl Inner {
    /// The group of a message, waiting a little for one that is being born.
    async fn group_of(&self, request: &RaftRequest) -> Result<Arc<Replica>, TransportError> {
        let until = tokio::time::Instant::now() + UNBORN_WAIT;
        loop {
            let born = self.born.notified();
            tokio::pin!(born);
            born.as_mut().enable();
            if let Some(found) = self.find_group(request)? {
                return Ok(found);
            }
            if self.is_stopping() || tokio::time::timeout_at(until, born).await.is_err() {
                return Err(TransportError::Refused(format!(
                    "range {} has no replica on {}",
                    request.range_id, self.config.store_id
                )));
            }
        }
    }

    /// Answers a leader whose messages are refused. A replica that is being born is not absent, nor is one that does not load:
    /// it has voted.
    fn says_if_present(&self, request: &RaftRequest) -> Result<Bytes, TransportError> {
        if self.is_stopping() {
            return Err(TransportError::Refused("the cell is stopping".to_owned()));
        }
        let present = match self.slot(request.range_id) {
            Some(slot) => slot.replica.replica_id() >= request.to_replica,
            None => LocalState::exists(&*self.config.state, request.range_id)
                .map_err(|e| TransportError::Refused(e.to_string()))?,
        };
        Ok(Bytes::copy_from_slice(&[u8::from(present)]))
    }

    fn find_group(&self, request: &RaftRequest) -> Result<Option<Arc<Replica>>, TransportError> {
        let Some(slot) = self.slot(request.range_id) else { return Ok(None) };
        if slot.replica.replica_id() != request.to_replica {
            return Err(TransportError::Refused(format!(
                "range {} has {} on {}, not {}",
                request.range_id,
                slot.replica.replica_id(),
                self.config.store_id,
                request.to_replica
            )));
        }
        if let Some(fault) = slot.replica.fault() {
            return Err(TransportError::Refused(fault));
        }
        Ok(Some(slot.replica))
    }
}

fn deliver(
    replica: &Arc<Replica>,
    request: RaftRequest,
) -> BoxFuture<'static, Result<Bytes, TransportError>> {
    let reports_backlog = request.kind == kind::APPEND && replica.reports_backlog();
    let answer = dispatch(replica, request);
    if reports_backlog { Box::pin(async { answer.await.map(codec::with_backlog) }) } else { answer }
}

fn dispatch(
    replica: &Arc<Replica>,
    request: RaftRequest,
) -> BoxFuture<'static, Result<Bytes, TransportError>> {
    if request.kind == kind::APPEND {
        replica.hear_leader();
    }
    match (request.kind, replica.raft()) {
        (kind::PURGE, _) => Box::pin(std::future::ready(replica.control(request.kind, &request.payload))),
        _ if replica.is_group_silent() => {
            Box::pin(async { Err(TransportError::Refused("the replica waits for its disk".to_owned())) })
        }
        (kind::SLEEP, _) => {
            let at =
                codec::decode_log_id(&request.payload).map_err(|e| TransportError::Refused(e.to_string()));
            let followed = at.map(|at| replica.follow_to_sleep(at));
            Box::pin(std::future::ready(followed.map(|()| Bytes::new())))
        }
        (kind::MISSED, _) => Box::pin(std::future::ready(replica.says_if_missed(request))),
        (kind::RENEW, _) => Box::pin(std::future::ready(replica.answer_renewal(request))),
        (kind::WAKE, _) => Box::pin(replica.clone().told_to_wake()),
        (_, Some(raft)) => replica.clone().receive(raft, request),
        (_, None) => Box::pin(replica.clone().wake_for_message(request)),
    }
}
