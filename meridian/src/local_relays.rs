//! The relays between routers where all cells are in this process: one for each region, reached by function calls.

use async_trait::async_trait;
use cell::server::Relay;
use kv::{CellDescriptor, StoreId};
use proto::wire::{RelayReply, RelayRequest};
use proto::{CallError, Traffic, TrafficClass};
use router::backends::{RelayCell, Relays};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The relays as the routers of one region reach them.
#[derive(Clone)]
pub struct LocalRelays {
    by_region: BTreeMap<String, (StoreId, Relay)>,
    traffic: Traffic,
    from: String,
}

impl LocalRelays {
    pub fn new(cells: Vec<CellDescriptor>, traffic: Traffic) -> LocalRelays {
        let relays = cells.into_iter().map(|cell| (cell.region, (StoreId(cell.store_id), Relay::default())));
        LocalRelays { by_region: relays.collect(), traffic, from: String::new() }
    }

    pub fn seen_from(&self, region: &str) -> Arc<dyn Relays> {
        Arc::new(LocalRelays { from: region.to_owned(), ..self.clone() })
    }
}

#[async_trait]
impl Relays for LocalRelays {
    fn relay_cells(&self) -> Vec<RelayCell> {
        self.by_region
            .iter()
            .map(|(region, &(store, _))| RelayCell { store, region: region.clone() })
            .collect()
    }

    async fn relay(&self, store: StoreId, request: RelayRequest) -> Result<RelayReply, CallError> {
        let found = self.by_region.iter().find(|(_, (at, _))| *at == store);
        let (region, (_, relay)) =
            found.ok_or_else(|| CallError::NotSent(format!("{store} has no relay")))?;
        let link = self.traffic.link(&self.from, region);
        if !link.crosses() {
            link.note_local_call(TrafficClass::Registry);
            return Ok(relay.call(request).await);
        }

        link.note_request(TrafficClass::Registry, &request);
        link.half_way().await;
        let reply = relay.call(request).await;
        link.half_way().await;
        link.note_answer(TrafficClass::Registry, &reply);
        Ok(reply)
    }
}
