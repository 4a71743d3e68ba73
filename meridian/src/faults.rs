//! Faults on request: how a router's orders reach the cells, and how the process of a cell crashes and comes back.

use crate::remote;
use crate::restart::{self, DOWN_FOR};
use async_trait::async_trait;
use cell::{node::Cell, transport::LocalPeers};
use kv::{CellDescriptor, StoreId};
use kv_client::CellTransport;
use proto::{AdminClient, Peers, admin::AdminError, wire::InjectFaultRequest};
use router::faults::FaultInjector;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Reaches cells over the network.
pub struct RemoteFaults(pub Arc<Peers>);

#[async_trait]
impl FaultInjector for RemoteFaults {
    fn cells(&self) -> Vec<CellDescriptor> {
        self.0.cells()
    }

    async fn inject(&self, order: InjectFaultRequest) -> Result<(), AdminError> {
        let cell = self.0.cell(StoreId(order.store_id)).ok_or_else(unknown)?;
        AdminClient::connect(self.0.dialer(), &cell.address, remote::ASK).await?.inject_fault(order).await
    }
}

/// Reaches the cells of this process.
pub struct LocalFaults {
    pub peers: LocalPeers,
    pub cells: BTreeMap<StoreId, Cell>,
    /// Runs the cells. A session may be on the threads for long queries.
    pub runtime: tokio::runtime::Handle,
}

#[async_trait]
impl FaultInjector for LocalFaults {
    fn cells(&self) -> Vec<CellDescriptor> {
        self.peers.cells()
    }

    async fn inject(&self, order: InjectFaultRequest) -> Result<(), AdminError> {
        let _entered = self.runtime.enter();
        self.cells.get(&StoreId(order.store_id)).ok_or_else(unknown)?.inject_fault(order)
    }
}

fn unknown() -> AdminError {
    AdminError::Unreachable("its address is not known".to_owned())
}

/// Replaces this program by itself. As with `kill -9`, nothing is saved or closed in order, but no supervisor is needed to come back.
pub fn crash(down_for: Duration) {
    let error = restart::replace_program(DOWN_FOR, &down_for.as_millis().to_string());
    tracing::error!(%error, "the process does not crash, because it could not start again");
}

/// Waits for the rest of a crash, if this program follows one.
pub async fn stay_down() {
    let Some(ms) = std::env::var(DOWN_FOR).ok().and_then(|ms| ms.parse::<u64>().ok()) else { return };
    tracing::warn!(ms, "the cell has crashed on request, and stays down");
    tokio::time::sleep(Duration::from_millis(ms).min(cell::node::FAULT_MAX)).await;
}
