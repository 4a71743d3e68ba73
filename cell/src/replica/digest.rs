//! Hashes a replica's data at one log index, for `node::comparison`.
//!
//! Apply only takes a snapshot of the store, and a background thread reads it. That thread does not pause, because a snapshot keeps
//! the store from freeing memory and files. The hash covers the entries as readers see them, so it does not depend on compactions,
//! buffers or pages of intents. Garbage collection goes through the log like any other write.
//!
//! A replica hashes only for a comparison that was announced to this process before its command was proposed. A command that is replayed
//! after a crash would give a false alarm, because the store may already hold the blocks of later entries (`blocks`).

use super::{Replica, propose::Taken};
use crate::{
    cleared, panics,
    seam::{StateReader, StoreError},
};
use kv::{
    Bytes, Span, TxnId,
    command::{COMMAND_VERSION, Change, Command, Keyspace},
    key, mvcc,
    staged::Vote,
    stored_lock::StoredLock,
};
use runtime::{background::Class, heap};
use std::{collections::BTreeMap, time::Duration};
use tokio::{sync::watch, time::timeout};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The replicas that one cell hashes at a time.
pub(super) const HASHES_MAX: usize = 8;
/// The indexes that a digest tells apart. All further ones share the section of table 0.
const SECTIONS_MAX: usize = 4_096;
/// The thread checks whether it may go on after so many bytes.
const CHECK_EVERY_BYTES: usize = 1 << 20;
/// The thread gives its snapshot up when the process has allocated this share of its memory limit.
const HEAP_PERCENT_MAX: usize = 80;

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub(crate) enum Progress {
    /// The replica has restarted, or a Raft snapshot has taken it past the command.
    Missed = 0,
    AwaitsCommand = 1,
    Hashing = 2,
    Done = 3,
    /// The cell has no thread or memory to spare.
    Busy = 4,
    Unreadable = 5,
}

/// The entries of one index.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct Section {
    #[prost(uint64, tag = "1")]
    pub entries: u64,
    #[prost(fixed64, tag = "2")]
    hash: u64,
}

/// The table id is the upper half of a key, and the index id the lower.
pub(crate) type Sections = BTreeMap<u64, Section>;

/// A hash can reveal a value that is easy to guess, so digests travel only between the replicas of their range.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Digest {
    #[prost(uint64, tag = "1")]
    comparison_id: u64,
    #[prost(enumeration = "Progress", tag = "2")]
    progress: i32,
    #[prost(uint64, tag = "3")]
    pub log_index: u64,
    #[prost(btree_map = "uint64, message", tag = "4")]
    pub sections: Sections,
}

/// A replica's part in the latest comparison of its range.
#[derive(Default)]
pub(crate) struct Hashing {
    digest: watch::Sender<Digest>,
    /// Held by the leader during a comparison.
    pub leading: tokio::sync::Mutex<()>,
}

impl Hashing {
    /// Replaces any earlier comparison.
    pub fn announce(&self, comparison_id: u64) {
        let progress = Progress::AwaitsCommand.into();
        self.digest.send_replace(Digest { comparison_id, progress, ..Digest::default() });
    }

    fn is_at(&self, comparison_id: u64, progress: Progress) -> bool {
        let digest = self.digest.borrow();
        (digest.comparison_id, digest.progress()) == (comparison_id, progress)
    }

    fn report(&self, comparison_id: u64, log_index: u64, progress: Progress, sections: Sections) {
        self.digest.send_modify(|digest| {
            if digest.comparison_id == comparison_id {
                *digest = Digest { comparison_id, progress: progress.into(), log_index, sections };
            }
        });
    }
}

impl Replica {
    /// Proposes the command of a comparison, and says whether this replica has applied it.
    pub(crate) async fn propose_comparison(&self, id: u64) -> bool {
        let command = Command {
            version: COMMAND_VERSION,
            range_id: self.range_id.0,
            change: Some(Change::Compare(id)),
            ..Default::default()
        };
        let Ok(taken) = self.hand_over(&command).await else { return false };
        matches!(taken.await, Taken::Applied)
    }

    /// Called by apply, while the store holds the state at `log_index`.
    pub(super) fn begin_hashing(&self, id: u64, log_index: u64, span: Span) {
        let is_announced = self.hashing.is_at(id, Progress::AwaitsCommand);
        let Some(replica) = self.this.upgrade().filter(|_| is_announced) else { return };
        let Ok(turn) = self.shared.hash_turns.clone().try_acquire_owned() else {
            return self.hashing.report(id, log_index, Progress::Busy, Sections::new());
        };

        self.hashing.report(id, log_index, Progress::Hashing, Sections::new());
        let snapshot = self.shared.state.snapshot();
        self.shared.runtime.spawn(async move {
            let owner = replica.clone();
            let work = move || {
                let (_turn, snapshot) = (turn, snapshot);
                panics::catch(|| hash(&*snapshot, &span, || owner.may_go_on_hashing(id)))
            };
            let hashed = replica.shared.blocking.run_in_background(Class::Long, work).await;
            let (progress, sections) = match hashed {
                Ok(Ok(Some(sections))) => (Progress::Done, sections),
                Ok(Ok(None)) => (Progress::Busy, Sections::new()),
                Ok(Err(error @ StoreError::Corrupt(_))) => {
                    replica.note_unreadable(error);
                    (Progress::Unreadable, Sections::new())
                }
                Ok(Err(_)) | Err(_) => (Progress::Unreadable, Sections::new()),
            };
            replica.hashing.report(id, log_index, progress, sections);
        });
    }

    fn may_go_on_hashing(&self, id: u64) -> bool {
        let has_memory = heap::used_bytes() < heap::limit_bytes() / 100 * HEAP_PERCENT_MAX;
        has_memory && !self.has_ended() && self.hashing.is_at(id, Progress::Hashing)
    }

    /// Returns the digest when it is final, or as it is after `wait`. The comparison's command is at `index_max` or before.
    pub(crate) async fn digest(&self, id: u64, index_max: u64, wait: Duration) -> Digest {
        let is_final =
            |digest: &Digest| !matches!(digest.progress(), Progress::AwaitsCommand | Progress::Hashing);
        drop(timeout(wait, self.hashing.digest.subscribe().wait_for(is_final)).await);

        // Apply shows its index after it has begun to hash.
        let is_past = self.applied().log_id().index >= index_max;
        let digest = self.hashing.digest.borrow().clone();
        let is_missed = digest.comparison_id != id || is_past && digest.progress() == Progress::AwaitsCommand;
        if is_missed { Digest::default() } else { digest }
    }
}

/// Returns `None` if `may_go_on` has ended it.
fn hash(
    state: &dyn StateReader,
    span: &Span,
    may_go_on: impl Fn() -> bool,
) -> Result<Option<Sections>, StoreError> {
    let (mut sections, mut unchecked_bytes) = (Sections::new(), 0);
    for (keyspace, part) in cleared::data_of(state, span)? {
        for entry in state.range(keyspace, &part.start, &part.end, false) {
            let (stored_key, value) = entry?;
            unchecked_bytes += stored_key.len() + value.len();
            if unchecked_bytes >= CHECK_EVERY_BYTES {
                unchecked_bytes = 0;
                if !may_go_on() {
                    return Ok(None);
                }
            }
            if !is_compared(keyspace, &stored_key, &value, span) {
                continue;
            }

            let prefix = key::split_prefix(&stored_key);
            let id = prefix.map_or(0, |(_, table, index, _)| (u64::from(table) << 32) | u64::from(index));
            let has_room = sections.len() < SECTIONS_MAX || sections.contains_key(&id);
            let section = sections.entry(if has_room { id } else { 0 }).or_default();
            let seed = xxh3_64(&stored_key) ^ keyspace as u64;
            section.hash = section.hash.wrapping_add(xxh3_64_with_seed(&value, seed));
            section.entries += 1;
        }
    }
    Ok(Some(sections))
}

/// Leaves out the entries that the log of another range may write, since the replicas apply that log at different times.
fn is_compared(keyspace: Keyspace, stored_key: &[u8], value: &Bytes, span: &Span) -> bool {
    // A suffix can carry the key of a left neighbour across a split point that begins with this key.
    match keyspace {
        Keyspace::Versions => {
            !mvcc::split_version_key(stored_key).is_ok_and(|(key, _)| key < &span.start[..])
        }
        Keyspace::Values => span.contains(kv::large::row_key(stored_key)),
        Keyspace::Markers => match (StoredLock::from_marker(value), Vote::from_marker(value)) {
            (Ok(Some(lock)), _) => lock.span.start >= span.start,
            // Expired refusals are deleted without latches, so the deletion may follow a split in the log of the left half.
            (_, Ok((_, Vote { at: None, .. }))) => false,
            _ => span.contains(&stored_key[..stored_key.len().saturating_sub(size_of::<TxnId>())]),
        },
        _ => true,
    }
}
