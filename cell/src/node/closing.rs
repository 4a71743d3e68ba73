//! Closes timestamps where no command does it: while somebody reads the past, and always in ranges of GLOBAL domiciles, whose
//! leaseholders close the future. An idle range with non-voters gets an empty command every few seconds until it sleeps.
//!
//! ```text
//! a replica reads the past  --PAST_READ: ranges, now and then-->  the leaseholder's cell
//! leaseholder's cell        --CLOSED: ranges, with what is closed-->  cells with other replicas      one message for all
//! ```
//! The first read finds too little closed and goes to the leaseholder, which begins to close; the next are served near by.
//! A lost message only makes a read go further, and so does a cell that does not know yet that a domicile is GLOBAL.

use super::{Inner, Slot};
use crate::{
    raft::codec::{kind, traffic_of},
    transport::{RaftRequest, TransportError},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{
    BatchRequest, DomicileDescriptor, DomicileId, KvError, RangeId, ReplicaId, Reply, Request, StoreId,
    Timestamp, key,
    request::{Get, Header},
};
use parking_lot::Mutex;
use prost::Message;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{sync::Notify, time::Instant};

/// Between two looks at the ranges that close without commands: so often the future is closed.
const EVERY: Duration = Duration::from_millis(100);
/// Looks between two at which the past is closed.
const PAST_EVERY: u32 = 5;
/// After the last read of the past a range goes on for so long.
pub(super) const KEPT_FOR: Duration = Duration::from_secs(30);
/// Looks between two messages that the past is still read: some within `KEPT_FOR`.
const TELL_EVERY: u32 = 100;
/// How long another cell may take for a message.
const TELL_WAIT: Duration = Duration::from_secs(1);
/// How long a domicile's row is believed, and how long after a failure it is read again.
const DOMICILE_TTL: Duration = Duration::from_secs(30);
const DOMICILE_RETRY: Duration = Duration::from_secs(1);
/// How long reading it may take, milliseconds.
const DOMICILE_MS: u64 = 2_000;

/// What the leaseholders of a cell have closed.
#[derive(Clone, PartialEq, Message)]
struct Closed {
    #[prost(message, repeated, tag = "1")]
    ranges: Vec<ClosedRange>,
}
#[derive(Clone, PartialEq, Message)]
struct ClosedRange {
    #[prost(uint64, tag = "1")]
    range_id: u64,
    /// Holds once the command of this lease index is applied.
    #[prost(uint64, tag = "2")]
    lease_index: u64,
    #[prost(message, required, tag = "3")]
    closed: Timestamp,
}
/// Ranges whose past is read.
#[derive(Clone, PartialEq, Message)]
struct PastReads {
    #[prost(uint64, repeated, tag = "1")]
    range_ids: Vec<u64>,
}

/// The ranges that the cell looks at, and which domiciles are GLOBAL.
#[derive(Default)]
pub(super) struct Closing {
    ranges: Mutex<BTreeSet<RangeId>>,
    now: Notify,
    /// Ranges with an empty command under way.
    idle: Mutex<BTreeSet<RangeId>>,
    domiciles: Mutex<BTreeMap<DomicileId, Known>>,
}

/// What a domicile's row said when it was last read.
#[derive(Clone, Copy)]
struct Known {
    is_global: bool,
    /// When it is read again.
    until: Instant,
}

impl Closing {
    fn learn(&self, domicile: DomicileId, is_global: bool, ttl: Duration) {
        let known = Known { is_global, until: Instant::now() + ttl };
        self.domiciles.lock().insert(domicile, known);
    }
    pub fn begin(&self, range: RangeId) {
        if self.ranges.lock().insert(range) {
            self.now.notify_one();
        }
    }
}

/// What one look has for the other cells.
#[derive(Default)]
struct News {
    closed: BTreeMap<StoreId, Closed>,
    past_reads: BTreeMap<StoreId, PastReads>,
}

pub(super) async fn run(cell: Weak<Inner>) {
    let mut looks = 0u32;
    loop {
        let Some(inner) = cell.upgrade() else { return };
        // The cell owns this task and ends it, so holding the cell here is no cycle that lasts.
        let comes = inner.closing.now.notified();
        if inner.closing.ranges.lock().is_empty() {
            comes.await;
        } else {
            // Whichever comes first.
            let _ = tokio::time::timeout(EVERY, comes).await;
        }
        inner.look_at_closing(looks);
        looks = looks.wrapping_add(1);
    }
}

impl Inner {
    fn look_at_closing(&self, looks: u32) {
        let mut news = News::default();
        let ranges: Vec<RangeId> = self.closing.ranges.lock().iter().copied().collect();
        for range in ranges {
            let Some(slot) = self.slot(range) else {
                self.closing.ranges.lock().remove(&range);
                continue;
            };
            if !slot.replica.closes_future() && !slot.replica.was_past_read_within(KEPT_FOR) {
                self.closing.ranges.lock().remove(&range);
                slot.replica.end_closing();
                continue; // a read that came just now was the last of its kind, or the next one begins anew
            }
            if !slot.replica.closes_future() && !looks.is_multiple_of(PAST_EVERY) {
                continue;
            }
            let (replica, lease) = (&slot.replica, slot.replica.lease());
            if let Some((lease_index, closed)) = replica.close() {
                let me = self.config.store_id;
                for other in replica.descriptor().replicas.iter().filter(|r| r.store() != me) {
                    let closed = ClosedRange { range_id: range.0, lease_index, closed };
                    news.closed.entry(other.store()).or_default().ranges.push(closed);
                }
                if replica.has_lost(lease_index) {
                    replica.overtake();
                }
            } else if replica.closes_future() {
                replica.clone().hold_lease();
            } else if lease.store() != self.config.store_id && looks.is_multiple_of(TELL_EVERY) {
                news.past_reads.entry(lease.store()).or_default().range_ids.push(range.0);
            }
        }
        for (store, closed) in news.closed {
            self.tell(store, kind::CLOSED, closed.encode_to_vec());
        }
        for (store, reads) in news.past_reads {
            self.tell(store, kind::PAST_READ, reads.encode_to_vec());
        }
    }

    /// Keeps the non-voters of an idle range able to serve its recent past. For the maintenance of the cell.
    pub(super) fn close_if_idle(self: &Arc<Self>, slot: &Slot) {
        let range = slot.replica.range_id();
        if !slot.replica.owes_closing() || !self.closing.idle.lock().insert(range) {
            return;
        }

        let (inner, replica) = (self.clone(), slot.replica.clone());
        tokio::spawn(async move {
            if replica.close_in_log().await {
                inner.note_empty_command(range);
            }
            inner.closing.idle.lock().remove(&range);
        });
    }

    /// Sends a message from cell to cell; nobody waits for it.
    fn tell(&self, to: StoreId, kind: u8, payload: Vec<u8>) {
        let answer = self.ask_cell(to, kind, payload);
        tokio::spawn(async move { drop(tokio::time::timeout(TELL_WAIT, answer).await) });
    }

    /// Queues a message from cell to cell, and returns the wait for its answer.
    pub(super) fn ask_cell(
        &self,
        to: StoreId,
        kind: u8,
        payload: Vec<u8>,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let request = RaftRequest {
            range_id: RangeId(0),
            from_store: self.config.store_id,
            from_replica: ReplicaId(0),
            to_replica: ReplicaId(0),
            traffic: traffic_of(kind),
            kind,
            payload: payload.into(),
        };
        self.config.peers.call(to, request)
    }

    /// Has a replica that leads its group close the future if the domicile is GLOBAL. For the maintenance of the cell.
    pub(super) fn close_future_if_global(self: &Arc<Self>, slot: &Slot, leads: bool) {
        let domicile = slot.replica.descriptor().domicile();
        let known = self.closing.domiciles.lock().get(&domicile).copied();
        // Nothing is read for a range that nobody uses, unless it is known to be one that closes the future for ever.
        let matters = slot.replica.holds_lease() || known.is_some_and(|k| k.is_global);
        if !leads || !matters || domicile == DomicileId::SYSTEM {
            return slot.replica.close_future(false);
        }
        if known.is_none_or(|k| k.until <= Instant::now()) {
            let is_global = known.is_some_and(|k| k.is_global);
            self.closing.learn(domicile, is_global, DOMICILE_RETRY);
            let inner = self.clone();
            tokio::spawn(async move {
                match inner.read_domicile(domicile).await {
                    Ok(row) => {
                        if let Some(row) = &row {
                            inner.homes.learn(row);
                        }
                        inner.closing.learn(domicile, row.is_some_and(|d| d.global), DOMICILE_TTL);
                    }
                    Err(error) => {
                        tracing::debug!(%domicile, %error, "the domicile's row is read again later")
                    }
                }
            });
        }
        slot.replica.close_future(known.is_some_and(|k| k.is_global));
    }
    pub(super) async fn read_domicile(&self, id: DomicileId) -> Result<Option<DomicileDescriptor>, KvError> {
        let sender = self.sender().ok_or_else(|| KvError::unavailable("the cell cannot route yet"))?;
        let get = Request::Get(Get { key: key::domicile_row(id), lock: 0 });
        let header = Header { timeout_ms: DOMICILE_MS, ..self.header() };
        let reply = sender.send(BatchRequest::new(header, [get])).await?;
        let row = match reply.replies.into_iter().next().and_then(|r| r.reply) {
            Some(Reply::Get(g)) => g.value,
            _ => return Err(KvError::bug("a Get was answered by something else")),
        };
        row.map(DomicileDescriptor::decode).transpose().map_err(|e| KvError::bug(e.to_string()))
    }
    pub(super) fn take_closed(&self, payload: Bytes) -> Result<Bytes, TransportError> {
        let closed = Closed::decode(payload).map_err(refused)?;
        for range in closed.ranges {
            if let Some(slot) = self.slot(RangeId(range.range_id)) {
                slot.replica.learn_closed(range.lease_index, range.closed);
            }
        }
        Ok(Bytes::new())
    }
    pub(super) fn take_past_reads(&self, payload: Bytes) -> Result<Bytes, TransportError> {
        for range in PastReads::decode(payload).map_err(refused)?.range_ids {
            if let Some(slot) = self.slot(RangeId(range)) {
                slot.replica.keep_closing();
            }
        }
        Ok(Bytes::new())
    }
}

fn refused(e: prost::DecodeError) -> TransportError {
    TransportError::Refused(format!("a message about closed timestamps does not decode: {e}"))
}
