//! Checks a replica that its range has replaced or merged away for commits that the range has lost.
//!
//! The leader's notice of a removal and the head of a snapshot both carry the range's `History`. A replica that discovers its removal by
//! itself asks the current members for it, and keeps its rows until one of them has answered.

use super::Inner;
use crate::{
    raft::codec::kind,
    replica::{
        history::History,
        state::{self, LocalState},
    },
    seam::StoreError,
    transport::TransportError,
};
use futures::{StreamExt, stream::FuturesUnordered};
use kv::{Bytes, RangeDescriptor, RangeId, outline};
use prost::Message;
use std::{sync::atomic::Ordering, time::Duration};
use tokio::time::timeout;

const ANSWER_WAIT: Duration = Duration::from_secs(2);

/// Whether two descriptors with one range id cannot belong to one history: a range keeps its first key, and a replica its store.
/// That happens when lost commits have allocated an id, which is then allocated again.
pub(super) fn have_diverged(own: &RangeDescriptor, other: &RangeDescriptor) -> bool {
    let has_other_start = own.span.start != other.span.start && outline::named(&other.span.start).is_none();
    let mut pairs = own.replicas.iter().flat_map(|a| other.replicas.iter().map(move |b| (a, b)));
    has_other_start || pairs.any(|(a, b)| a.replica_id == b.replica_id && a.store_id != b.store_id)
}

impl Inner {
    /// Answers `kind::HISTORY`.
    pub(super) fn tell_history(&self, payload: Bytes) -> Result<Bytes, TransportError> {
        let refused = |why: &dyn std::fmt::Display| TransportError::Refused(why.to_string());
        let range = RangeId(u64::decode(payload).map_err(|error| refused(&error))?);
        if self.shared.quarantine.holds(range) || self.shared.quarantine.was_discarded(range) {
            return Ok(Bytes::new());
        }
        let history =
            History::load(&*self.config.state.snapshot(), range).map_err(|error| refused(&error))?;
        Ok(history.encode_to_vec().into())
    }

    /// Checks this store's replica of `range` against the members of `holder`, which has its first key now.
    /// Returns false if they have not answered, in which case the replica must stay.
    pub(super) async fn check_against_members(
        &self,
        range: RangeId,
        holder: &RangeDescriptor,
    ) -> Result<bool, StoreError> {
        let own = state::descriptor(&*self.config.state, range)?;
        if holder.id() == range && own.is_some_and(|own| have_diverged(&own, holder)) {
            let _claim = self.claims.take(range).await;
            let reason = "lost commits have allocated its ids, which are in use elsewhere now".to_owned();
            return self.quarantine_claimed(range, reason).await.map(|()| true);
        }

        let Some(history) = self.fetch_history(range, holder).await else { return Ok(false) };
        self.quarantine_if_contradicted(range, &history).await?;
        Ok(true)
    }

    async fn fetch_history(&self, range: RangeId, holder: &RangeDescriptor) -> Option<History> {
        let mut answers = FuturesUnordered::new();
        for member in &holder.replicas {
            if member.store() != self.config.store_id {
                let call = self.ask_cell(member.store(), kind::HISTORY, range.0.encode_to_vec());
                answers.push(timeout(ANSWER_WAIT, call));
            }
        }

        let is_merged = holder.id() != range;
        let mut is_unrecorded = answers.is_empty();
        while let Some(answer) = answers.next().await {
            match answer.map(|answer| answer.map(History::decode)) {
                // Only the stores that took part in a merge remember the absorbed range.
                Ok(Ok(Ok(history))) if is_merged && history.is_empty() => is_unrecorded = true,
                Ok(Ok(Ok(history))) if is_merged || history.generation >= holder.generation => {
                    return Some(history);
                }
                // Release 0.9 keeps no history, and refuses the question.
                Ok(Err(TransportError::Refused(_)))
                    if !self.shared.may_verify_replicas.load(Ordering::Relaxed) =>
                {
                    is_unrecorded = true;
                }
                _ => {}
            }
        }
        is_unrecorded.then(History::default)
    }

    /// Quarantines this store's replica, whether it runs or not, if it has applied entries that `history` lacks.
    pub(super) async fn quarantine_if_contradicted(
        &self,
        range: RangeId,
        history: &History,
    ) -> Result<(), StoreError> {
        let _claim = self.claims.take(range).await;
        let loaded = LocalState::load(&*self.config.state.snapshot(), range);
        let own = match loaded {
            Ok(Some(own)) => own,
            Ok(None) | Err(StoreError::Corrupt(_)) => return Ok(()),
            Err(error) => return Err(error),
        };

        // A witness has no rows to preserve.
        let is_witness = own.descriptor.replica_on(self.config.store_id).is_some_and(|own| own.is_witness);
        let Some(entry) = history.contradiction(&own).filter(|_| !is_witness) else { return Ok(()) };

        let applied = own.applied.log_id();
        let reason =
            format!("it has applied entry {applied}, which conflicts with its range's entry {entry}");
        self.quarantine_claimed(range, reason).await
    }

    /// Quarantines this store's replica, if it still has one. The caller holds the range's claim.
    pub(super) async fn quarantine_claimed(&self, range: RangeId, reason: String) -> Result<(), StoreError> {
        if !LocalState::exists(&*self.config.state, range)? {
            return Ok(());
        }
        if let Some(slot) = self.slot(range) {
            slot.replica.quarantine(&reason);
        }
        self.shared.quarantine.hold_stopped(range, reason).await
    }
}
