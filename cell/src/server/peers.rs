//! The way out to other stores: by function call within the process, over streams otherwise.

use crate::raft::codec::kind;
use crate::transport::{LocalPeers, PeerTransport, RaftRequest, TransportError};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::StoreId;
use prost::Message;
use proto::{Class, Peers, Reply};
use std::sync::Arc;

/// Raft messages to any store.
#[derive(Clone)]
pub struct StreamPeers {
    peers: Arc<Peers>,
    local: LocalPeers,
}

impl StreamPeers {
    /// `local`: cells of this process; may be empty.
    pub fn new(peers: Arc<Peers>, local: LocalPeers) -> StreamPeers {
        StreamPeers { peers, local }
    }
}

impl PeerTransport for StreamPeers {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        if self.local.contains(to) {
            return self.local.call(to, request);
        }
        let class = if request.kind == kind::SNAPSHOT { Class::Snapshot } else { Class::Raft };
        let traffic = request.traffic;
        if traffic.is_replicated_data()
            && let Some(border) = self.peers.border_to(to)
        {
            border.note_replication(request.range_id.0, request.payload.len());
        }
        let message = request.into_message().encode_to_vec();
        let answer = self.peers.call(to, class, traffic, message.into());
        Box::pin(async move {
            match answer.await {
                Ok(Reply::Ok(payload)) => Ok(payload),
                Ok(Reply::Error(_)) => Err(TransportError::Refused("an answer of another class".into())),
                Err(e) => Err(TransportError::of_call(to, e)),
            }
        })
    }
}
