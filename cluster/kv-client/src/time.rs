//! The batch that asks a cell for its wall clock, by which a [`Clock`] is compared with those of the cluster.

use crate::CellTransport;
use futures::future::BoxFuture;
use kv::{BatchRequest, DomicileId, Header, Request, StoreId, WIRE_VERSION, key, request::RangeInfo};
use runtime::{Clock, clock::Witnesses};
use std::sync::Arc;

/// A batch to this range asks for the time. Cells before 0.3 answer that they lack the range, with their clock as in any error.
const NO_RANGE: u64 = u64::MAX;

/// A batch that a cell answers at once, with its wall clock and without a look at its replicas.
pub(crate) fn time_request() -> BatchRequest {
    let header = Header { version: WIRE_VERSION, range_id: NO_RANGE, ..Default::default() };
    let request = Request::RangeInfo(RangeInfo { key: key::domicile_span(DomicileId::SYSTEM).start });
    BatchRequest::new(header, [request])
}

/// Whether a batch asks for nothing but the cell's wall clock.
pub fn asks_for_time(batch: &BatchRequest) -> bool {
    batch.header.range_id == NO_RANGE
}

/// Compares a guarded clock with those of the cells for as long as others hold `transport`.
pub(crate) fn start_comparing(clock: &Arc<Clock>, transport: &Arc<dyn CellTransport>) {
    let transport = Arc::downgrade(transport);
    clock.start_comparing(Box::new(move || Some(Box::new(Cells(transport.upgrade()?)))));
}

struct Cells(Arc<dyn CellTransport>);

impl Witnesses for Cells {
    fn stores(&self) -> Vec<StoreId> {
        self.0.cells().into_iter().map(|cell| StoreId(cell.store_id)).collect()
    }

    fn wall_ns(&self, store: StoreId) -> BoxFuture<'_, Option<u64>> {
        Box::pin(async move { Some(self.0.send(store, time_request()).await.ok()?.now.wall_ns) })
    }
}
