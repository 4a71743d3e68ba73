//! The relays as the router inside a cell reaches them: that of its own cell by function calls, and the others over the network.

use async_trait::async_trait;
use cell::server::Relay;
use kv::StoreId;
use proto::wire::{RelayReply, RelayRequest};
use proto::{CallError, Peers, TrafficClass};
use router::backends::{RelayCell, Relays};
use std::sync::Arc;

pub struct OwnRelay {
    pub cell: RelayCell,
    pub relay: Relay,
    pub peers: Arc<Peers>,
}

#[async_trait]
impl Relays for OwnRelay {
    fn relay_cells(&self) -> Vec<RelayCell> {
        self.peers.relay_cells()
    }

    async fn relay(&self, store: StoreId, request: RelayRequest) -> Result<RelayReply, CallError> {
        if store != self.cell.store {
            return self.peers.relay(store, request).await;
        }

        let region = &self.cell.region;
        self.peers.dialer().traffic().link(region, region).note_local_call(TrafficClass::Registry);
        Ok(self.relay.call(request).await)
    }
}
