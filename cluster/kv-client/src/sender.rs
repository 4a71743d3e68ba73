//! The seams below a transaction: batches go to a range (`Sender`) or to a named store (`CellTransport`).

use crate::Cost;
use async_trait::async_trait;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileId, Header, KvError, RangeDescriptor, Span, StoreId,
    task::Task,
};
use std::sync::Arc;

/// Sends a batch to where its spans live. `route::Distributor` of this crate implements it over a `CellTransport`; the
/// header's `range_id` need not be set.
#[async_trait]
pub trait Sender: Send + Sync {
    /// # Errors
    /// Never of kind `Reroute`: those are followed here. `Ambiguous` if a write may or may not have happened.
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError>;
    /// As `send`, and notes which regions were asked. A sender that knows no regions notes nothing.
    ///
    /// # Errors
    /// As `send`.
    async fn send_measured(&self, batch: BatchRequest, _cost: &Arc<Cost>) -> Result<BatchReply, KvError> {
        self.send(batch).await
    }

    /// Where the range of `key` ends, if that is known without asking and a staged commit may go there.
    fn end_of_part(&self, _key: &kv::Key) -> Option<kv::Key> {
        None
    }

    /// Cuts a span of one domicile where its ranges are thought to end. A sender that knows no ranges leaves it whole.
    ///
    /// # Errors
    /// As `send`, of a look-up that took more than `timeout_ms` (0: the sender's own bound).
    async fn cut_by_ranges(&self, span: Span, _timeout_ms: u64) -> Result<Vec<Span>, KvError> {
        Ok(vec![span])
    }

    /// See `TaskCells::leaseholders`.
    ///
    /// # Errors
    /// As `cut_by_ranges`.
    async fn leaseholders(&self, span: &Span) -> Result<Vec<(Span, StoreId)>, KvError> {
        Ok(vec![(span.clone(), StoreId(0))])
    }

    /// See `TaskCells::at_home`.
    async fn task_cells(&self, _domicile: DomicileId) -> Vec<StoreId> {
        Vec::new()
    }

    /// See `TaskCells::confine`.
    async fn hides(&self, _domicile: DomicileId, _region: &str) -> bool {
        true
    }

    /// Drops the cached row of a domicile if it hides its keys from other regions than `current` does.
    fn follow_restriction(&self, _current: &kv::DomicileDescriptor) {}

    /// The way to single cells, for what `time` asks of them. A sender that knows no cells has none.
    fn transport(&self) -> Option<&dyn CellTransport> {
        None
    }

    /// See `Db::missing_regions`. A sender that knows no regions misses none.
    async fn missing_regions(&self, _among: &[String]) -> Vec<String> {
        Vec::new()
    }
}

/// Reaches one cell: over a stream, or by a function call if it is in the same process.
#[async_trait]
pub trait CellTransport: Send + Sync {
    /// # Errors
    /// What the cell answered, or `Unavailable` if the batch was certainly not delivered, or `Ambiguous` if it may have been
    /// (the connection broke after sending).
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError>;
    /// Cells known now (from the join addresses or the registry).
    fn cells(&self) -> Vec<CellDescriptor>;
    /// Whether the store is known to be in another region than `region`. Each locking read asks this.
    fn is_outside(&self, store: StoreId, region: &str) -> bool {
        self.cells().iter().any(|cell| cell.store_id == store.0 && cell.region != region)
    }
    /// The newest known descriptor of the system domicile's first range: where every look-up starts.
    fn root_range(&self) -> Option<RangeDescriptor>;
}

/// Runs the parts of transactions that their coordinators hand to a cell.
pub trait TaskServer: Send + Sync {
    /// # Errors
    /// `Ambiguous` if a task has begun and has no answer. After any other error no task has begun.
    fn serve<'a>(&'a self, header: &'a Header, task: Task) -> BoxFuture<'a, Result<BatchReply, KvError>>;
}
