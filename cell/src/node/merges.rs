//! Merges two neighbours whose replicas lie on the same stores. The leaseholder of the left one leads.
//!
//! ```text
//! left leaseholder   asks every store whether it has both ranges       so that a cell which is down freezes nothing
//!                    has the right range frozen for its own generation
//!                    asks every store whether that is durable there
//!                    proposes the merge, or else raises its generation
//! right leader       thaws its range once the left one has passed that generation with the border between them standing
//! ```
//! Only the left range's log decides. A frozen range whose merge has lost its leader asks the left range to give it up.
//! See docs/internals/placement.md.

use super::Inner;
use crate::{
    execute::RangeReplica,
    raft::codec::kind,
    replica::{Host, Replica, state::LocalState},
    transport::TransportError,
};
use futures::future::join_all;
use kv::{
    BatchRequest, Bytes, Key, KvError, RangeDescriptor, RangeId, Reply, Request, StoreId, Timestamp,
    descriptor::Frozen,
    key,
    request::{Get, Header},
    reshape::{Absorb, Freeze, Order, Reshape},
};
use kv_client::Sender;
use prost::Message;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// How long two neighbours must have been cold.
pub const MERGE_AFTER: Duration = Duration::from_secs(600);
/// How long a store waits for its replicas to get as far as it is asked, and the time between two looks at them.
const READY_WAIT: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// How long a store or a range may take to answer.
const ANSWER_WAIT: Duration = Duration::from_secs(2);
/// A range that is frozen for longer has its merge given up.
const FROZEN_MAX: Duration = Duration::from_secs(3);

/// Two ranges, each at a generation.
#[derive(Clone, Copy, PartialEq, Message)]
struct Pair {
    #[prost(message, required, tag = "1")]
    left: Frozen,
    #[prost(uint64, tag = "2")]
    right_id: u64,
    #[prost(uint64, tag = "3")]
    right_generation: u64,
}

/// The steps of the left leaseholder.
impl Inner {
    /// # Errors
    /// Why the ranges are still two.
    pub(super) async fn absorb_neighbour(&self, left: &Replica, order: Absorb) -> Result<(), KvError> {
        let (seen, right_id) = (left.descriptor(), RangeId(order.right_id));
        let neighbour = self.slot(right_id).map(|slot| slot.replica);
        let neighbour = neighbour.filter(|_| seen.generation == order.generation);
        let neighbour =
            neighbour.ok_or_else(|| KvError::invalid("the ranges have changed since the order"))?;
        self.check_pair(left, &neighbour).map_err(KvError::invalid)?;
        left.check_locks_fit_handover()?;

        let right = neighbour.descriptor();
        let pair = Pair { left: Frozen::of(&seen), right_id: right_id.0, right_generation: right.generation };
        self.await_ready(&seen, pair).await?;

        let freeze = Order::Freeze(Freeze { generation: right.generation, frozen: pair.left });
        let merged = match self.send_order(right.span.start.clone(), freeze).await {
            Ok(()) => {
                self.absorb_frozen(left, &seen, Pair { right_generation: right.generation + 1, ..pair }).await
            }
            Err(refusal @ KvError::InvalidRequest(_)) => return Err(refusal),
            Err(error) => Err(error),
        };

        match &merged {
            Ok(()) => tracing::info!(range = %seen.id(), absorbed = %right_id, "two ranges are merged"),
            // If this fails too, the frozen range asks for it.
            Err(_) => drop(left.give_up(pair.left).await),
        }
        merged
    }

    fn check_pair(&self, left: &Replica, right: &Replica) -> Result<(), &'static str> {
        let (own, other) = (left.descriptor(), right.descriptor());
        let bytes = left.applied().bytes.saturating_add(right.applied().bytes);
        match () {
            () if own.span.end != other.span.start || own.domicile() != other.domicile() => {
                Err("the ranges are no neighbours within one domicile")
            }
            () if own.is_first() => Err("the range of the addressing rows never merges"),
            () if other.is_kept_at(self.config.clock.now().to_timestamp()) => Err("the cut is kept"),
            () if !own.wishes_as(&other) => Err("the ranges have different wishes"),
            () if own.is_changing() || other.is_changing() || !own.lies_as(&other) => {
                Err("the replicas of the ranges lie apart, or are moving")
            }
            () if other.is_retired() => Ok(()),
            () if bytes > self.config.split_sizes.merged_bytes_max() => Err("the ranges are too large"),
            () if left.load.cold_for() < self.config.merge_after => Err("the left range is in use"),
            () => Ok(()),
        }
    }

    async fn absorb_frozen(&self, left: &Replica, seen: &RangeDescriptor, pair: Pair) -> Result<(), KvError> {
        if self.shared.faults.get().is_some_and(|faults| faults.merge_without_asking()) {
            self.has_pair(pair).await;
        } else {
            self.await_ready(seen, pair).await?;
        }

        let right = LocalState::load(&*self.config.state, RangeId(pair.right_id));
        let right = right.map_err(|error| KvError::unavailable(error.to_string()))?;
        let right = right.filter(|right| right.descriptor.frozen == Some(pair.left));
        let right = right.ok_or_else(|| KvError::unavailable("the right range is not frozen any more"))?;
        left.acquire_lease(Timestamp::ZERO).await?;
        let locks =
            self.slot(right.range_id()).and_then(|slot| slot.replica.locks_frozen_under(&right.lease.lease));
        left.absorb(seen, &right, locks).await
    }

    /// Waits until every store of `left` has both ranges of the pair durably at their generations.
    async fn await_ready(&self, left: &RangeDescriptor, pair: Pair) -> Result<(), KvError> {
        let stores: Vec<StoreId> = left.replicas.iter().map(|replica| replica.store()).collect();
        let asked: Vec<_> = stores.iter().map(|store| self.has_pair_on(*store, pair)).collect();
        let answers = join_all(asked).await;

        match answers.iter().position(|is_ready| !is_ready) {
            Some(at) => Err(KvError::unavailable(format!("{} is not ready for the merge", stores[at]))),
            None => Ok(()),
        }
    }

    async fn has_pair_on(&self, store: StoreId, pair: Pair) -> bool {
        if store == self.config.store_id {
            return self.has_pair(pair).await;
        }
        let answer = timeout(ANSWER_WAIT, self.ask_cell(store, kind::READY, pair.encode_to_vec())).await;
        matches!(answer, Ok(Ok(bytes)) if bytes.first() == Some(&1))
    }

    async fn send_order(&self, key: Key, order: Order) -> Result<(), KvError> {
        self.ask_range(Request::Reshape(Reshape::new(key, order))).await.map(drop)
    }

    async fn ask_range(&self, request: Request) -> Result<Option<Reply>, KvError> {
        let header = Header { timeout_ms: ANSWER_WAIT.as_millis() as u64, ..self.header() };
        let reply = self.sender.send(BatchRequest::new(header, [request])).await?;
        Ok(reply.replies.into_iter().next().and_then(|reply| reply.reply))
    }
}

/// What every store answers.
impl Inner {
    pub(super) async fn says_if_ready(self: Arc<Self>, payload: Bytes) -> Result<Bytes, TransportError> {
        let pair = Pair::decode(payload).map_err(|error| TransportError::Refused(error.to_string()))?;
        Ok(Bytes::copy_from_slice(&[u8::from(self.has_pair(pair).await)]))
    }

    async fn has_pair(&self, pair: Pair) -> bool {
        let until = Instant::now() + READY_WAIT;
        while !self.runs_at(pair.left.left(), pair.left.left_generation)
            || !self.runs_at(RangeId(pair.right_id), pair.right_generation)
        {
            if Instant::now() >= until || self.is_stopping() {
                return false;
            }
            sleep(LOOK_EVERY).await;
        }

        // A replica shows a descriptor only after it has written it.
        Host::persist(self).await.is_ok()
    }

    fn runs_at(&self, range: RangeId, generation: u64) -> bool {
        self.slot(range).map(|slot| slot.replica).is_some_and(|replica| {
            replica.descriptor().generation == generation && replica.fault().is_none() && !replica.has_ended()
        })
    }
}

/// The steps of the right range.
impl Inner {
    /// # Errors
    /// `InvalidRequest`: this order has frozen nothing.
    pub(super) async fn freeze(&self, right: &Replica, order: Freeze) -> Result<(), KvError> {
        let seen = right.descriptor();
        if seen.generation != order.generation {
            return Err(KvError::invalid("the right range has changed since the order"));
        }
        if seen.is_kept_at(self.config.clock.now().to_timestamp()) {
            return Err(KvError::invalid("the cut is kept"));
        }
        if !seen.is_retired() && right.load.cold_for() < self.config.merge_after {
            return Err(KvError::invalid("the right range is in use"));
        }
        right.check_locks_fit_handover()?;

        right.freeze(&seen, order.frozen).await?;
        if right.descriptor().frozen != Some(order.frozen) {
            return Err(KvError::unavailable("the right range has lost its lease"));
        }
        Ok(())
    }

    /// Thaws a frozen range that this cell leads, if its merge is void. For the maintenance of the cell.
    pub(super) fn look_at_freeze(self: &Arc<Self>, replica: &Arc<Replica>) {
        let (range, Some(frozen_for)) = (replica.range_id(), replica.frozen_for()) else { return };
        if !replica.is_raft_leader() || !self.thawing.lock().insert(range) {
            return;
        }

        let (inner, replica) = (self.clone(), replica.clone());
        tokio::spawn(async move {
            if let Err(error) = inner.thaw_if_void(&replica, frozen_for).await {
                tracing::info!(%range, %error, "a frozen range stays frozen until the next look");
            }
            inner.thawing.lock().remove(&range);
        });
    }

    async fn thaw_if_void(&self, replica: &Replica, frozen_for: Duration) -> Result<(), KvError> {
        let range = replica.descriptor();
        let Some(merge) = range.frozen else { return Ok(()) };
        let local = self.slot(merge.left()).map(|slot| slot.replica.descriptor());
        let mut neighbour = local.filter(|left| left.span.end == range.span.start);

        let is_void = |neighbour: &Option<Arc<RangeDescriptor>>| {
            neighbour.as_ref().is_some_and(|neighbour| merge.is_void_by(neighbour))
                || self.shared.faults.get().is_some_and(|faults| faults.thaw_without_asking())
        };
        if !is_void(&neighbour) && frozen_for >= FROZEN_MAX {
            neighbour = self.published_before(&range).await?.map(Arc::new);
            if let Some(left) = neighbour.as_ref().filter(|left| Frozen::of(left) == merge) {
                return self.send_order(left.span.start.clone(), Order::GiveUp(merge)).await;
            }
        }

        if is_void(&neighbour) {
            replica.thaw(&range).await?;
            if !replica.is_frozen() {
                self.shared.counters.merges_given_up.fetch_add(1, Ordering::Relaxed);
            }
        }
        Ok(())
    }

    /// The range that ends where `range` begins, by its addressing row. That may be old, but it was true once.
    async fn published_before(&self, range: &RangeDescriptor) -> Result<Option<RangeDescriptor>, KvError> {
        let get = Get { key: key::meta(range.domicile(), &range.span.start), lock: 0 };
        let Some(Reply::Get(found)) = self.ask_range(Request::Get(get)).await? else {
            return Err(KvError::bug("a Get was answered by something else"));
        };
        found.value.map(RangeDescriptor::decode).transpose().map_err(|e| KvError::bug(e.to_string()))
    }
}
