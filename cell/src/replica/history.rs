//! Summarizes a range's applied log, so that a removed replica can be checked for lost commits before it is deleted.
//!
//! No leader sends entries to a removed replica, so the check of appends (`quarantine`) never sees it. A summary contains no key.

use super::state::{self, LocalState, TermStarts};
use crate::{
    raft::LogId,
    seam::{StateReader, StoreError},
};
use kv::RangeId;

/// Some entries that a replica has applied. The default contradicts nothing.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct History {
    #[prost(message, required, tag = "1")]
    term_starts: TermStarts,
    /// The last applied entry. It is absent once the range has been merged away.
    #[prost(message, optional, tag = "2")]
    last: Option<state::Seed>,
    /// The range's generation at `last`.
    #[prost(uint64, tag = "3")]
    pub generation: u64,
}

/// Whether no log can contain both entries: along a log, leaders never go back.
pub(super) fn conflict(one: LogId, other: LogId) -> bool {
    let is_misplaced =
        |a: LogId, b: LogId| a.index <= b.index && a.committed_leader_id() > b.committed_leader_id();
    is_misplaced(one, other) || is_misplaced(other, one)
}

impl History {
    pub fn of(local: &LocalState) -> History {
        History {
            term_starts: local.term_starts.clone(),
            last: Some(state::Seed::at(&local.applied.log_id())),
            generation: local.descriptor.generation,
        }
    }

    /// `snapshot` must not change between reads.
    pub fn load(snapshot: &dyn StateReader, range: RangeId) -> Result<History, StoreError> {
        Ok(match LocalState::load(snapshot, range)? {
            Some(local) => History::of(&local),
            None if state::is_gone(snapshot, range)? => {
                History { term_starts: TermStarts::load(snapshot, range)?, ..Default::default() }
            }
            None => History::default(),
        })
    }

    pub fn is_empty(&self) -> bool {
        *self == History::default()
    }

    /// An entry which proves that `replica` belongs to another history. Lag on either side never looks like that.
    pub fn contradiction(&self, replica: &LocalState) -> Option<LogId> {
        let (applied, last) = (replica.applied.log_id(), self.last.map(|last| last.log_id()));
        let conflicting = self.term_starts.log_ids().chain(last).find(|entry| conflict(*entry, applied));

        // Generations never go back along a log either.
        conflicting
            .or(last.filter(|last| *last <= applied && self.generation > replica.descriptor.generation))
    }
}
