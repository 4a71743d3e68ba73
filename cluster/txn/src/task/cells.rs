//! What the sender of tasks knows of cells: where a task should run, and how to fetch what a task has left in its cell.

use super::root::{request, retry};
use crate::{TxnError, coordinator::Coordinator};
use futures::future::BoxFuture;
use kv::{
    BatchRequest, Bytes, DomicileId, Header, KvError, Reply, Request, Span, StoreId, Timestamp, key,
    request::{Get, WaitPolicy},
    task::{RunTask, TaskOrder},
};
use kv_client::{Cost, Sender};
use std::sync::Arc;

/// How long [`TaskCell::fetch`] asks a cell that is busy or does not answer.
const FETCH_TIMEOUT_MS: u64 = 10_000;

/// The cells that can run the tasks of one transaction.
pub struct TaskCells(pub(crate) Arc<Coordinator>);

impl TaskCells {
    /// Returns the cells in a domicile's home region that are thought to be up. If the home is lost, other members' cells stand in.
    pub async fn at_home(&self, domicile: DomicileId) -> Vec<StoreId> {
        self.0.services.sender.task_cells(domicile).await
    }

    /// Whether the rows of a domicile must stay out of a region. They must if nobody can say.
    pub async fn confine(&self, domicile: DomicileId, region: &str) -> bool {
        self.0.services.sender.hides(domicile, region).await
    }

    /// The ranges of a span, each with the store that is thought to hold its lease (0: not known). This is advice, so a failure
    /// leaves the span whole.
    pub async fn leaseholders(&self, span: Span) -> Vec<(Span, StoreId)> {
        let sender = &self.0.services.sender;
        sender.leaseholders(&span).await.unwrap_or_else(|_| vec![(span, StoreId(0))])
    }

    /// Learns who holds the leases of a span now. A gateway that leaves all reads to cells would never hear of them.
    pub async fn find_leases(&self, span: Span) {
        // No row has a key that continues another by a zero, so these reads wait for nobody.
        let probe = |(part, _): (Span, StoreId)| Request::Get(Get { key: key::next(&part.start), lock: 0 });
        let probes = self.leaseholders(span).await.into_iter().map(probe);
        let batch = BatchRequest::new(Header { without_values: true, ..self.header() }, probes);
        if let Err(error) = self.0.services.sender.send(batch).await {
            tracing::debug!(txn = %self.0.id, %error, "the leaseholders of a span are not known");
        }
    }

    /// Gives work to the `TaskRunner` of one of the cells `at_home`, once and without a time limit. The transaction only carries it, and
    /// learns nothing of its reads. Dropping the future stops the work, if the cell still hears this process.
    ///
    /// # Errors
    /// The cell has not answered, and may have done any part of the work.
    pub fn run_at(
        &self,
        domicile: DomicileId,
        store: StoreId,
        work: Bytes,
    ) -> BoxFuture<'_, Result<Bytes, KvError>> {
        Box::pin(async move {
            let services = &self.0.services;
            let run = RunTask {
                id: services.entropy.below(u64::MAX),
                work,
                store_id: store.0,
                ..Default::default()
            };
            let header = Header { timeout_ms: 0, ..self.header() };
            let batch = BatchRequest::new(header, [request(domicile, TaskOrder::Run(run))]);

            match services.sender.send(batch).await?.replies.pop().and_then(|reply| reply.reply) {
                Some(Reply::Task(reply)) => Ok(reply.answer),
                _ => Err(KvError::bug("a task was not answered as such")),
            }
        })
    }

    /// The cell that has run a task for `domicile`.
    pub fn cell(&self, domicile: DomicileId, store: StoreId) -> TaskCell {
        let (sender, cost) = (self.0.services.sender.clone(), self.0.cost.get().cloned());
        let header = self.header();
        TaskCell { sender, cost, header, domicile, store, read_ts: self.0.state.lock().read_ts }
    }

    /// It names this process's own region, also in a leaf.
    fn header(&self) -> Header {
        let header = self.0.header_without_deadline(&self.0.state.lock(), 0, WaitPolicy::Block);
        Header {
            timeout_ms: FETCH_TIMEOUT_MS,
            gateway_region: self.0.services.gateway_region.clone(),
            ..header
        }
    }
}

/// A cell that keeps findings of a task. The handle does not keep its transaction open.
#[derive(Clone)]
pub struct TaskCell {
    sender: Arc<dyn Sender>,
    cost: Option<Arc<Cost>>,
    header: Header,
    domicile: DomicileId,
    store: StoreId,
    read_ts: Timestamp,
}

impl TaskCell {
    /// What the cell's `TaskReader::fetch` answers.
    ///
    /// # Errors
    /// `Restart`: the cell stays down, or has the findings no more.
    pub fn fetch(&self, work: Bytes) -> BoxFuture<'_, Result<Bytes, TxnError>> {
        Box::pin(async move {
            let order = TaskOrder::Fetch(RunTask { work, store_id: self.store.0, ..Default::default() });
            let batch = BatchRequest::new(self.header.clone(), [request(self.domicile, order)]);
            let sent = match &self.cost {
                None => self.sender.send(batch).await,
                Some(cost) => self.sender.send_measured(batch, cost).await,
            };

            match sent.ok().and_then(|mut reply| reply.replies.pop()?.reply) {
                Some(Reply::Task(reply)) if reply.is_complete => Ok(reply.answer),
                _ => {
                    let reason = format!("store {} has lost a part of the query's result", self.store);
                    Err(TxnError::Restart { retry_at: self.read_ts, source: retry(self.read_ts, &reason) })
                }
            }
        })
    }
}
