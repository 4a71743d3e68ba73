//! Preserves replicas that contradict their Raft groups.
//!
//! If a disk loses synced writes, a majority can elect a leader that lacks committed entries. A replica that has applied them then holds
//! the only copy of acknowledged commits. No cell can tell which side is right, so the replica stops, and an administrator decides.
//!
//! ```text
//! running -> quarantined: rows and log stay where they are -> discarded: deleted once its range has removed it
//! ```
//! Invariant: a marked replica never starts again, so no command changes its rows, garbage collection included. Until it is discarded,
//! no removal, merge or snapshot touches its span.

use super::{
    Replica,
    history::conflict,
    state::{TAG_QUARANTINE, row},
};
use crate::{
    blocking::Blocking,
    raft::{LogId, Vote},
    seam::{StateStore, StoreError},
};
use kv::{
    RangeId,
    command::{Keyspace, WriteBatch},
};
use parking_lot::Mutex;
use prost::Message;
use std::{collections::BTreeMap, fmt::Display, sync::Arc};

/// The stored form of a quarantine. It is deleted together with the replica's descriptor.
#[derive(Clone, PartialEq, Message)]
struct Marker {
    #[prost(string, tag = "1")]
    reason: String,
    #[prost(bool, tag = "2")]
    is_discarded: bool,
}

/// The quarantined replicas of one store.
pub(crate) struct Quarantine {
    state: Arc<dyn StateStore>,
    blocking: Blocking,
    /// The reason for each replica that has not been discarded.
    reasons: Mutex<BTreeMap<RangeId, String>>,
    /// Held while a marker is written, so that no marker follows the one that discards its replica.
    writing: tokio::sync::Mutex<()>,
}

impl Quarantine {
    pub(super) fn new(state: Arc<dyn StateStore>, blocking: Blocking) -> Quarantine {
        Quarantine { state, blocking, reasons: Mutex::default(), writing: tokio::sync::Mutex::default() }
    }

    pub(crate) fn holds(&self, range: RangeId) -> bool {
        self.reasons.lock().contains_key(&range)
    }

    pub(crate) fn reasons(&self) -> BTreeMap<RangeId, String> {
        self.reasons.lock().clone()
    }

    /// Refuses the start of a marked replica, and restores its quarantine after a restart of the process.
    pub(crate) fn check_start(&self, range: RangeId) -> Result<(), StoreError> {
        let refusal =
            |reason: &String| Err(StoreError::Refused(format!("the replica was quarantined: {reason}")));
        if let Some(reason) = self.reasons.lock().get(&range) {
            return refusal(reason);
        }
        let Some(marker) = self.marker(range)? else { return Ok(()) };
        if !marker.is_discarded {
            self.reasons.lock().insert(range, marker.reason.clone());
        }
        refusal(&marker.reason)
    }

    pub(crate) fn was_discarded(&self, range: RangeId) -> bool {
        matches!(self.marker(range), Ok(Some(Marker { is_discarded: true, .. })))
    }

    /// A marker that does not decode still protects the rows.
    fn marker(&self, range: RangeId) -> Result<Option<Marker>, StoreError> {
        let bytes = self.state.get(Keyspace::Local, &row(range, TAG_QUARANTINE))?;
        Ok(bytes.map(|bytes| Marker::decode(bytes).unwrap_or_default()))
    }

    /// Allows the deletion of a replica. Returns false if it is not quarantined.
    pub(crate) async fn discard(&self, range: RangeId) -> Result<bool, StoreError> {
        let _writing = self.writing.lock().await;
        let Some(reason) = self.reasons().remove(&range) else { return Ok(false) };
        self.write(range, Marker { reason, is_discarded: true }).await?;
        self.reasons.lock().remove(&range);
        Ok(true)
    }

    /// Durably quarantines a replica that does not run, unless it was discarded. The caller keeps it from being removed meanwhile.
    pub(crate) async fn hold_stopped(&self, range: RangeId, reason: String) -> Result<(), StoreError> {
        let _writing = self.writing.lock().await;
        if self.marker(range)?.is_some() {
            return Ok(());
        }
        self.reasons.lock().insert(range, reason.clone());
        self.write(range, Marker { reason, is_discarded: false }).await
    }

    async fn make_durable(&self, range: RangeId) -> Result<(), StoreError> {
        let _writing = self.writing.lock().await;
        let Some(reason) = self.reasons().remove(&range) else { return Ok(()) };
        self.write(range, Marker { reason, is_discarded: false }).await
    }

    /// The sync also covers the rows that the replica has applied.
    async fn write(&self, range: RangeId, marker: Marker) -> Result<(), StoreError> {
        let (state, mut batch) = (self.state.clone(), WriteBatch::default());
        batch.put(Keyspace::Local, &row(range, TAG_QUARANTINE), &marker.encode_to_vec());
        self.blocking.run(move || state.write(&[&batch]).and_then(|()| state.persist())).await
    }
}

impl Replica {
    /// Stops the replica for good, and keeps its rows until an administrator discards them. `reason` must contain no key or value.
    pub fn quarantine(&self, reason: impl Display) {
        let (range, shared) = (self.range_id, self.shared.clone());
        {
            // A removal ends the replica first, and then looks for it in this map.
            let mut reasons = shared.quarantine.reasons.lock();
            if self.has_ended() || self.was_quarantined() || reasons.contains_key(&range) {
                return;
            }
            reasons.insert(range, reason.to_string());
        }
        self.halt_quarantined(format!("range {range} is quarantined on {}: {reason}", shared.store_id));

        self.shared.runtime.spawn(async move {
            if let Err(error) = shared.quarantine.make_durable(range).await {
                tracing::error!(%range, %error, "a quarantine was not stored; copy the store before you restart the cell");
            }
        });
    }

    /// Checks entries of a leader's log against the applied state, and quarantines the replica if they conflict.
    pub(crate) fn check_history(
        &self,
        leader: &Vote,
        mut entries: impl Iterator<Item = LogId>,
    ) -> Result<(), String> {
        let applied = self.applied().log_id();
        let Some(entry) = entries.find(|entry| conflict(*entry, applied)) else { return Ok(()) };

        // A deposed leader may have other entries, and Raft rejects its messages. The vote must be read after the applied entry.
        let is_deposed = leader.leader_id < *applied.committed_leader_id()
            || self.log.vote().is_some_and(|own| leader.leader_id < own.leader_id);
        if is_deposed {
            return Ok(());
        }

        let reason =
            format!("it has applied entry {applied}, which conflicts with its leader's entry {entry}");
        self.quarantine(&reason);
        Err(reason)
    }
}
