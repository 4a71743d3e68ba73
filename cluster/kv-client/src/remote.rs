//! Cells over streams, or by function call where the store is in this process.

use crate::CellTransport;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, Bytes, CellDescriptor, KvError, RangeDescriptor, Request, StoreId,
    error::{ErrorReply, Message as Text},
    task::{Task, TaskOrder},
};
use prost::Message;
use proto::{CallError, Class, Peers, Reply, TrafficClass};
use runtime::{Clock, background};
use std::sync::Arc;

/// A longer batch travels apart from the short ones. Background work also encodes and decodes such messages on its own threads.
const SHORT_BYTES_MAX: usize = 32 << 10;
/// So does a scan that may return more rows.
const SHORT_ROWS_MAX: u64 = 128;

/// Stores of this process.
pub trait LocalCells: Send + Sync {
    /// The call, made at once; the batch comes back if the store is not here.
    #[expect(clippy::result_large_err, reason = "a box would cost every remote call an allocation")]
    fn call(
        &self,
        store: StoreId,
        batch: BatchRequest,
    ) -> Result<BoxFuture<'static, Result<BatchReply, KvError>>, BatchRequest>;
}

/// The product's [`CellTransport`].
pub struct RemoteCells {
    peers: Arc<Peers>,
    local: Option<Arc<dyn LocalCells>>,
    clock: Arc<Clock>,
}

impl RemoteCells {
    /// `local`: tried first. `peers` is fed by whoever joins or reads the registry.
    pub fn new(peers: Arc<Peers>, local: Option<Arc<dyn LocalCells>>, clock: Arc<Clock>) -> RemoteCells {
        RemoteCells { peers, local, clock }
    }
    pub fn peers(&self) -> &Arc<Peers> {
        &self.peers
    }

    async fn send_over_stream(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let corrupt = |e: prost::DecodeError| {
            // The batch was carried out; what came of it cannot be read.
            KvError::Ambiguous(Text { text: format!("answer of store {store} does not decode: {e}") })
        };
        let asks_for_time = crate::time::asks_for_time(&batch);
        let traffic = TrafficClass::of_batch(&batch);
        let is_background = batch.header.is_background;
        let noted = self.peers.border_to(store).map(|border| border.note_batch(&batch));

        let (class, payload) = if is_background && batch.encoded_len() > SHORT_BYTES_MAX {
            background::Class::Awaited.run(move || encoded(&batch)).await
        } else {
            encoded(&batch)
        };

        let answer = match self.peers.call(store, class, traffic, payload).await {
            Ok(Reply::Ok(payload)) if is_background && payload.len() > SHORT_BYTES_MAX => {
                background::Class::Awaited.run(|| BatchReply::decode(payload)).await.map_err(corrupt)
            }
            Ok(Reply::Ok(payload)) => BatchReply::decode(payload).map_err(corrupt),
            Ok(Reply::Error(payload)) => {
                let reply = ErrorReply::decode(payload).map_err(corrupt)?;
                if asks_for_time && matches!(reply.error, Some(KvError::RangeNotFound(_))) {
                    return Ok(BatchReply { now: reply.now, ..Default::default() }); // a cell before 0.3
                }
                if let Err(e) = self.clock.update(reply.now) {
                    tracing::debug!(%store, error = %e, "clock reading of a cell was not taken over");
                }
                let unknown = || {
                    KvError::Ambiguous(Text { text: format!("store {store} sent an error of unknown kind") })
                };
                Err(reply.error.unwrap_or_else(unknown))
            }
            Err(CallError::NotSent(text)) => {
                Err(KvError::Unavailable(Text { text: format!("store {store}: {text}") }))
            }
            Err(CallError::Lost(text)) => {
                Err(KvError::Ambiguous(Text { text: format!("store {store}: {text}") }))
            }
            Err(CallError::Refused(text)) => {
                Err(KvError::NotServing(Text { text: format!("store {store}: {text}") }))
            }
        };
        if let (Some(noted), Ok(reply)) = (noted, &answer) {
            noted.note_reply(reply);
        }
        answer
    }
}

impl CellTransport for RemoteCells {
    fn send<'a: 'f, 'f>(
        &'a self,
        store: StoreId,
        batch: BatchRequest,
    ) -> BoxFuture<'f, Result<BatchReply, KvError>> {
        let batch = match &self.local {
            None => batch,
            Some(local) => match local.call(store, batch) {
                Ok(answer) => return answer,
                Err(batch) => batch,
            },
        };
        runtime::boxed(|| self.send_over_stream(store, batch))
    }
    fn is_outside(&self, store: StoreId, region: &str) -> bool {
        self.peers.is_outside(store, region)
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.peers.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.peers.root_range()
    }
}

fn encoded(batch: &BatchRequest) -> (Class, Bytes) {
    let payload = batch.encode_to_vec();
    (class_of(batch, payload.len()), payload.into())
}

fn class_of(batch: &BatchRequest, bytes: usize) -> Class {
    let may_return_much = !(1..=SHORT_ROWS_MAX).contains(&batch.header.keys_max)
        && batch.iter().any(|request| {
            matches!(
                request,
                Request::Scan(_)
                    | Request::Changes(_)
                    | Request::Task(Task { order: Some(TaskOrder::Read(_) | TaskOrder::Fetch(_)), .. })
            )
        });
    if bytes > SHORT_BYTES_MAX || may_return_much { Class::Bulk } else { Class::Kv }
}
