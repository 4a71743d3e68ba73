//! Bounds the bytes that all groups of a cell have in flight to one other cell, and with them what that cell must buffer.
//!
//! When a cell returns, hundreds of groups begin to send it their logs at once. openraft reads the entries before it offers them, so an
//! append that finds the budget used up drops its entries, waits, and reads them again.

use super::{
    Types,
    appends::{Answer, last_of},
    codec::entry_bytes,
    log::GroupLog,
    memory::{Budget, Reservation},
    unreachable,
};
use futures::{Stream, StreamExt, future::ready, stream};
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};

/// A smaller append needs no reservation.
const LARGE_APPEND_BYTES_MIN: usize = 16 << 10;

type Request = AppendEntriesRequest<Types>;

/// The reservations of one stream of appends.
pub(super) struct Window {
    log: GroupLog,
    budget: Budget,
    /// Each reservation comes with the last index of its append.
    in_flight: Mutex<Vec<(u64, Reservation)>>,
    /// Why the requests have ended early.
    failure: OnceLock<String>,
}

impl Window {
    pub(super) fn new(log: GroupLog, budget: Budget) -> Arc<Window> {
        Arc::new(Window { log, budget, in_flight: Mutex::default(), failure: OnceLock::new() })
    }

    /// Passes each request on when it has its reservation.
    pub(super) fn admit(
        self: Arc<Self>,
        requests: impl Stream<Item = Request> + Send + Unpin + 'static,
    ) -> stream::BoxStream<'static, Request> {
        Box::pin(stream::unfold((self, requests), |(window, mut requests)| async move {
            let request = requests.next().await?;
            let request = window.reserve(request).await.map_err(|why| window.failure.set(why)).ok()?;
            Some((request, (window, requests)))
        }))
    }

    async fn reserve(&self, mut request: Request) -> Result<Request, String> {
        let bytes: usize = request.entries.iter().map(entry_bytes).sum();
        let Some(last) = last_of(&request).filter(|_| bytes >= LARGE_APPEND_BYTES_MIN) else {
            return Ok(request);
        };

        let reservation = match self.budget.try_reserve(bytes) {
            Some(reservation) => reservation,
            None => {
                let first = std::mem::take(&mut request.entries)[0].log_id.index;
                let reservation = self.budget.reserve(bytes).await;
                let entries = self.log.read_from(first, last.index + 1, usize::MAX).await;
                request.entries = entries.map_err(|error| error.to_string())?;
                reservation
            }
        };

        // By Raft's log matching, an equal last entry means that all are equal.
        if last_of(&request) != Some(last) {
            return Err("the log has changed while an append waited for memory".to_owned());
        }
        self.in_flight.lock().push((last.index, reservation));
        Ok(request)
    }

    /// Passes the answers on, and releases the reservations of their appends. Any answer but a success ends the stream.
    pub(super) fn release(
        self: Arc<Self>,
        answers: impl Stream<Item = Answer>,
    ) -> impl Stream<Item = Answer> {
        let window = self.clone();
        let answers = answers.inspect(move |answer: &Answer| {
            let is_open =
                |index: u64| matches!(answer, Ok(Ok(last)) if last.is_none_or(|last| last.index < index));
            window.in_flight.lock().retain(|(index, _)| is_open(*index));
        });
        let failure = async move { self.failure.get().map(|why| Err(unreachable(why))) };
        answers.chain(stream::once(failure).filter_map(ready))
    }
}
