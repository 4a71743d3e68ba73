//! Follows the orders of `kv::reshape` that need no latch. A cut goes through the executor.

use super::{Inner, Slot};
use crate::execute::{RangeReplica, validate};
use kv::{
    BatchReply, BatchRequest, KvError, Lease, Reply, Request, Timestamp,
    error::Message,
    reply::DoneReply,
    reshape::{Order, Reshape},
};

/// The batch's request, if it is such an order.
pub(super) fn order_of(batch: &BatchRequest) -> Option<&Reshape> {
    let request = batch.iter().next().filter(|_| batch.requests.len() == 1)?;
    match request {
        Request::Reshape(reshape) if request.cut_key().is_none() => Some(reshape),
        _ => None,
    }
}

impl Inner {
    /// # Errors
    /// As any batch. Once the leaseholder is found, the failure of a cut by load or of a merge is final for the sender.
    pub(super) async fn follow_order(
        &self,
        slot: &Slot,
        batch: &BatchRequest,
        reshape: &Reshape,
    ) -> Result<BatchReply, KvError> {
        validate::validate(batch)?;
        let updated = self.config.clock.update(batch.header.now);
        updated.map_err(|e| KvError::NotServing(Message::new(format!("refused a batch: {e}"))))?;

        let frozen = slot.replica.descriptor().frozen;
        let is_repeated =
            matches!(&reshape.order, Some(Order::Freeze(order)) if frozen == Some(order.frozen));
        let mut reply = Reply::Done(DoneReply::default());
        if !is_repeated {
            slot.replica.note_need();
            let lease = slot.replica.acquire_lease(Timestamp::ZERO).await?;
            validate::check_range(batch, &slot.replica.descriptor())?;
            reply = self.obey(slot, &lease, reshape).await?;
        }

        let replies = vec![reply.into()];
        Ok(BatchReply { replies, now: self.config.clock.now(), ..Default::default() })
    }

    async fn obey(&self, slot: &Slot, lease: &Lease, reshape: &Reshape) -> Result<Reply, KvError> {
        let replica = &slot.replica;
        let done = match &reshape.order {
            Some(Order::Clear(order)) => {
                return self.clear_span(slot, lease, &reshape.key, order).await.map(Reply::Clear);
            }
            Some(Order::Release(release)) => {
                let is_meant = replica.descriptor().span.start == reshape.key && release.covers(&reshape.key);
                if is_meant { replica.keep_cut(lease, Some(Timestamp::ZERO)).await } else { Ok(()) }
            }
            Some(Order::Retire(generation)) => replica.retire(lease, *generation).await,
            Some(Order::CutByLoad(generation)) => self.cut_by_load(slot, *generation).await.map_err(refusal),
            Some(Order::Absorb(order)) => self.absorb_neighbour(replica, *order).await.map_err(refusal),
            Some(Order::Freeze(order)) => self.freeze(replica, *order).await,
            Some(Order::GiveUp(merge)) => replica.give_up(*merge).await,
            Some(Order::Cut(_)) | None => Err(KvError::invalid("an order that this build does not know")),
        };
        done.map(|()| Reply::Done(DoneReply::default()))
    }
}

/// The placement driver decides anew in its next round, so nobody is to repeat its order.
fn refusal(error: KvError) -> KvError {
    match error {
        KvError::InvalidRequest(_) => error,
        other => KvError::invalid(other.to_string()),
    }
}
