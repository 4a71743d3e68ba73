//! Passes a batch on to a leaseholder that its sender cannot reach (`kv_client::route`).
//!
//! The batch goes unchanged, with its gateway's region, so the leaseholder checks rights to travel as ever. It makes one hop at most.

use super::Inner;
use crate::replica::Replica;
use kv::{BatchReply, BatchRequest, KvError, Lease, StoreId, error::Message};
use std::{sync::atomic::Ordering, time::Duration};
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(200);

impl Inner {
    /// Whether a batch that asks for it is forwarded from here.
    pub(super) fn forwards(&self, replica: &Replica, to: StoreId) -> bool {
        to != self.config.store_id
            && replica.hears(to)
            && self.sender().is_some_and(|sender| sender.transport().is_some())
    }

    /// # Errors
    /// The leaseholder's. `Ambiguous`: it has fallen silent here too.
    pub(super) async fn forward(
        &self,
        replica: &Replica,
        to: StoreId,
        batch: BatchRequest,
    ) -> Result<BatchReply, KvError> {
        let sender = self.sender();
        let transport = sender.as_ref().and_then(|sender| sender.transport());
        let transport = transport.ok_or_else(|| KvError::unavailable("the cell cannot route yet"))?;
        self.shared.counters.batches_forwarded.fetch_add(1, Ordering::Relaxed);

        let mut reply = tokio::select! {
            biased;
            reply = transport.send(to, batch) => reply?,
            () = until_unheard(replica, to) => {
                let text = format!("{} has forwarded the batch to {to}, and hears it no more", self.config.store_id);
                return Err(KvError::Ambiguous(Message::new(text)));
            }
        };
        reply.lease.get_or_insert_with(|| Lease { store_id: to.0, ..Default::default() });
        Ok(reply)
    }
}

async fn until_unheard(replica: &Replica, store: StoreId) {
    while replica.hears(store) {
        sleep(LOOK_EVERY).await;
    }
    // One that has handed the range over is about to answer.
    sleep(LOOK_EVERY).await;
}
