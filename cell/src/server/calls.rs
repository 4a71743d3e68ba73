//! How the payloads of frames become batches and Raft messages, and which of them get a task.

use super::{
    dispatch::{Answer, CALLS_MAX, Failure, Handle, in_task},
    peer::PeerInfo,
};
use crate::raft::codec;
use crate::transport::{KvHandler, RaftHandler, RaftRequest, TransportError};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, KvError, RangeId, ReplicaId, Request, Span, StoreId,
    error::{ErrorReply, Message as Text},
};
use prost::Message;
use proto::wire::RaftMessage;
use runtime::background::Class;
use std::{future::ready, sync::Arc};

/// A larger batch gets a task, which also decodes it. A background thread encodes a larger reply to a background batch.
const SHORT_BYTES_MAX: usize = 16 << 10;
/// A batch with more requests gets a task.
const SHORT_REQUESTS_MAX: usize = 32;

/// The batches of one connection.
pub(super) struct KvCalls {
    pub handler: Arc<dyn KvHandler>,
    pub peer: PeerInfo,
    pub clock: Arc<runtime::Clock>,
}

impl KvCalls {
    fn decode(&self, payload: Bytes) -> Result<BatchRequest, KvError> {
        let decoded = BatchRequest::decode(payload);
        let mut batch = decoded.map_err(|e| KvError::invalid(format!("batch does not decode: {e}")))?;
        self.peer.certify_region(&mut batch.header)?;
        Ok(batch)
    }

    fn execute(self: Arc<Self>, batch: Result<BatchRequest, KvError>) -> BoxFuture<'static, Answer> {
        let is_background = batch.as_ref().is_ok_and(|batch| batch.header.is_background);
        let reply: BoxFuture<'static, _> = match batch {
            Ok(batch) if batch.iter().any(Request::is_admin) => {
                // A change of the range goes on under its latch, also if the caller abandons it.
                let task = tokio::spawn(self.handler.handle(batch));
                Box::pin(async {
                    task.await.unwrap_or_else(|e| Err(KvError::Ambiguous(Text::new(e.to_string()))))
                })
            }
            Ok(batch) => self.handler.handle(batch),
            Err(error) => Box::pin(ready(Err(error))),
        };

        runtime::boxed(move || async move {
            match reply.await {
                Ok(reply) if is_background && reply.encoded_len() > SHORT_BYTES_MAX => {
                    Class::Awaited.run(move || encoded(&reply)).await
                }
                Ok(reply) => encoded(&reply),
                Err(error) => self.failed(error),
            }
        })
    }

    fn failed(&self, error: KvError) -> Answer {
        Answer::error(ErrorReply { error: Some(error), now: self.clock.now() }.encode_to_vec().into())
    }
}

impl Handle for KvCalls {
    fn handle(self: Arc<Self>, payload: Bytes) -> BoxFuture<'static, Answer> {
        if payload.len() > SHORT_BYTES_MAX {
            return in_task(async move {
                let batch = self.decode(payload);
                self.execute(batch).await
            });
        }

        match self.decode(payload) {
            Ok(batch) if may_take_long(&batch) => in_task(async move { self.execute(Ok(batch)).await }),
            batch => self.execute(batch),
        }
    }

    fn needs_order(&self) -> bool {
        false
    }

    fn not_handled(&self, failure: Failure) -> Answer {
        self.failed(match failure {
            Failure::Overloaded => {
                KvError::Overloaded(Text::new(format!("{CALLS_MAX} calls of this stream are running")))
            }
            Failure::Panicked => KvError::Ambiguous(Text::new("the handler panicked")),
        })
    }
}

fn encoded(reply: &BatchReply) -> Answer {
    Answer::ok(reply.encode_to_vec().into())
}

/// Whether the batch may touch more than a few keys.
fn may_take_long(batch: &BatchRequest) -> bool {
    let is_wide = |request: &Request| match request {
        Request::Get(_) | Request::Put(_) => false,
        Request::Task(_) | Request::Ingest(_) | Request::Collect(_) => true,
        Request::EndTxn(end) => !end.lock_spans.iter().all(Span::is_point),
        other => !other.span().is_point(),
    };
    batch.requests.len() > SHORT_REQUESTS_MAX || batch.iter().any(is_wide)
}

pub(super) struct RaftCalls(pub Arc<dyn RaftHandler>);

impl Handle for RaftCalls {
    fn handle(self: Arc<Self>, payload: Bytes) -> BoxFuture<'static, Answer> {
        let message = match RaftMessage::decode(payload) {
            Ok(message) => message,
            Err(e) => {
                return Box::pin(async move { Answer::refused(format!("message does not decode: {e}")) });
            }
        };
        let Ok(kind) = u8::try_from(message.kind) else {
            return Box::pin(
                async move { Answer::refused(format!("message of unknown kind {}", message.kind)) },
            );
        };
        let answer = self.0.handle(RaftRequest {
            range_id: RangeId(message.range_id),
            from_store: StoreId(message.from_store),
            from_replica: ReplicaId(message.from_replica),
            to_replica: ReplicaId(message.to_replica),
            kind,
            payload: message.payload,
            traffic: codec::traffic_of(kind),
        });
        Box::pin(async move {
            match answer.await {
                Ok(payload) => Answer::ok(payload),
                Err(TransportError::Refused(text)) => Answer::refused(text),
                Err(e) => Answer::refused(e.to_string()),
            }
        })
    }
}
