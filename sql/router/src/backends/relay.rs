//! The cells through which routers reach each other (`cell::server::Relay`).

use async_trait::async_trait;
use kv::StoreId;
use prost::Message;
use proto::wire::{RelayReply, RelayRequest};
use proto::{CallError, Class, Peers, Reply, TrafficClass};
use std::time::Duration;

/// A cell whose heartbeat lies this far behind the newest one is not asked: every question would wait for it.
const DEAD_AFTER_NS: u64 = 30_000_000_000;
/// A cell holds a call for `RELAY_WAIT` at most; the rest is for the way.
const CALL_TIMEOUT: Duration = proto::RELAY_WAIT.saturating_mul(2);

/// A cell at which routers may listen.
#[derive(Clone)]
pub struct RelayCell {
    pub store: StoreId,
    pub region: String,
}

/// Reaches the relays of cells.
#[async_trait]
pub trait Relays: Send + Sync {
    fn relay_cells(&self) -> Vec<RelayCell>;

    /// # Errors
    /// The cell does not answer in time, or is of a release without a relay.
    async fn relay(&self, store: StoreId, request: RelayRequest) -> Result<RelayReply, CallError>;
}

#[async_trait]
impl Relays for Peers {
    fn relay_cells(&self) -> Vec<RelayCell> {
        let mut cells = self.cells();
        let newest = cells.iter().map(|cell| cell.heartbeat).max().unwrap_or_default();
        cells.retain(|cell| cell.heartbeat.is_zero() || cell.heartbeat.add_ns(DEAD_AFTER_NS) > newest);
        cells
            .into_iter()
            .map(|cell| RelayCell { store: StoreId(cell.store_id), region: cell.region })
            .collect()
    }

    async fn relay(&self, store: StoreId, request: RelayRequest) -> Result<RelayReply, CallError> {
        let call = self.call(store, Class::Relay, TrafficClass::Registry, request.encode_to_vec().into());
        let late = |_| CallError::Lost(format!("no answer within {CALL_TIMEOUT:?}"));
        match tokio::time::timeout(CALL_TIMEOUT, call).await.map_err(late)?? {
            Reply::Ok(payload) => RelayReply::decode(payload).map_err(|e| CallError::Lost(e.to_string())),
            Reply::Error(_) => Err(CallError::Lost("the relay answered with an error".to_owned())),
        }
    }
}
