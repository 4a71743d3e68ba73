//! The replica as the executor sees it.

use super::{Replica, fault::Suspect};
use crate::{
    execute::{Applied, Proposal, ProposeError, RangeReplica},
    raft::log::QUEUED_BYTES_MAX,
    seam::StateReader,
    trail::Trail,
};
use async_trait::async_trait;
use kv::{
    DomicileId, KvError, Lease, RangeDescriptor, StoreId, Timestamp,
    error::Message,
    reply::RangeInfoReply,
    request::{AdminChangeReplicas, AdminWish},
};
use std::sync::{Arc, atomic::Ordering};

/// With so many bytes queued in the log store, new rows are refused: well before groups have to wait.
const SHED_AT_QUEUED_BYTES: usize = QUEUED_BYTES_MAX / 2;

#[async_trait]
impl RangeReplica for Replica {
    fn descriptor(&self) -> Arc<RangeDescriptor> {
        Replica::descriptor(self)
    }
    fn check_lease(&self, at: Timestamp) -> Result<Arc<Lease>, KvError> {
        self.look_at_lease(at)
    }
    async fn acquire_lease(&self, at: Timestamp) -> Result<Arc<Lease>, KvError> {
        self.get_lease(at).await
    }
    fn reader(&self) -> &dyn StateReader {
        &*self.shared.state
    }
    fn snapshot(&self) -> Option<Box<dyn StateReader>> {
        // Held meanwhile: rows go only after `end_reads`, so a snapshot has all of them or is none.
        let shown = self.shown.read();
        (!shown.reads_ended && !self.is_witness).then(|| self.shared.state.snapshot())
    }
    fn closed(&self) -> Timestamp {
        self.closed_up_to()
    }
    fn closes_soon(&self) -> Timestamp {
        Replica::closes_soon(self)
    }
    fn note_past_read(&self, served: bool) {
        Replica::note_past_read(self, served);
    }
    fn note_changes_read(&self) -> Result<(), KvError> {
        Replica::note_changes_read(self)
    }
    fn newest_version(&self, reader: &dyn StateReader) -> Timestamp {
        super::state::newest_version(reader, self.range_id).unwrap_or(Timestamp::MAX)
    }
    fn large_values(&self) -> Option<&crate::large::LargeValues> {
        Some(&self.shared.large_values)
    }
    fn row_format(&self) -> Option<&dyn kv::travel::TravelPolicy> {
        self.shared.row_format.as_deref()
    }
    fn trail(&self) -> Option<&Trail> {
        Some(&self.trail)
    }
    fn collected_below(&self) -> Timestamp {
        self.applied().collected_below
    }
    fn admit_write(&self) -> Result<(), KvError> {
        let full = self.shared.full.read();
        if !full.is_empty() {
            let range = Replica::descriptor(self);
            // A replica that is there only for its columns is taken away instead (`placement`).
            let mut counted =
                range.replicas.iter().filter(|r| r.votes() || !range.keeps_columns_on(r.store()));
            let text = counted.find_map(|r| full.get(&r.store()));
            // The system domicile goes on: without heartbeats and the catalog's leases nothing could be read either.
            if let Some(text) = text.filter(|_| range.domicile() != DomicileId::SYSTEM) {
                return Err(KvError::StoreFull(Message::new(text.clone())));
            }
        }
        drop(full);
        if self.proposals().is_full() {
            let text = format!(
                "{} proposals of range {} are in flight",
                self.proposals().in_flight(),
                self.range_id()
            );
            return Err(KvError::Overloaded(Message::new(text)));
        }
        Ok(())
    }

    fn admit_rows(&self) -> Result<(), KvError> {
        let queued = self.shared.log.queued_bytes();
        let backlog = if queued >= SHED_AT_QUEUED_BYTES {
            Some(format!("{} MiB wait for the log (limit {})", queued >> 20, SHED_AT_QUEUED_BYTES >> 20))
        } else {
            self.shared.backlog.read().clone()
        };
        let Some(backlog) = backlog.filter(|_| Replica::descriptor(self).domicile() != DomicileId::SYSTEM)
        else {
            return Ok(());
        };

        self.shared.counters.writes_shed.fetch_add(1, Ordering::Relaxed);
        let text = format!("the disk of {} is behind: {backlog}; write more slowly", self.shared.store_id);
        Err(KvError::Overloaded(Message::new(text)))
    }

    fn assertion_failed(&self, what: String) -> KvError {
        KvError::bug(self.fail_assertion(Suspect::Memory, what))
    }

    async fn propose(&self, lease: &Lease, proposal: Proposal) -> Result<Applied, ProposeError> {
        let blocks = self.blocks_to_draft(&proposal);
        let proposing = self.propose_command(lease, proposal, None);
        if blocks.is_empty() { proposing.await } else { Box::pin(self.draft_beside(blocks, proposing)).await }
    }
    async fn admin_split(&self, lease: &Lease, key: &[u8]) -> Result<(), KvError> {
        self.split_at(lease, key, None).await
    }
    async fn cut_until(&self, lease: &Lease, key: &[u8], until: Timestamp) -> Result<(), KvError> {
        self.split_at(lease, key, Some(until)).await
    }
    async fn transfer_lease(&self, target: StoreId) -> Result<(), KvError> {
        self.check_stand_in(target)?;
        self.give_lease(target).await
    }
    async fn change_replicas(&self, lease: &Lease, order: &AdminChangeReplicas) -> Result<(), KvError> {
        self.begin_change(lease, order).await
    }
    async fn wish(&self, lease: &Lease, wish: &AdminWish) -> Result<(), KvError> {
        self.note_wish(lease, wish).await
    }
    fn range_info(&self) -> RangeInfoReply {
        let applied = self.applied();
        let lease = self.lease();
        RangeInfoReply {
            range: (*Replica::descriptor(self)).clone(),
            lease: (lease.sequence > 0).then(|| (*lease).clone()),
            bytes: applied.bytes,
            raft_leader_store: self.raft_leader_store().map_or(0, |s| s.0),
            applied_index: applied.log_id().index,
            closed: self.closed_up_to(),
            block_boundaries: None,
        }
    }
}
