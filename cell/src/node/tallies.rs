//! Counts the votes of staged commits as they leave the cell. A cell that has seen all votes of a commit announces it to its own ranges.
//!
//! The rows are then free before the coordinator hears of the commit, and it need not send an announcement. The cell decides by the
//! rule that holds for everybody (`kv::staged`), and only for a commit: a missing vote may lie in another cell.
//!
//! A tally lasts only while a part of its commit is in the cell. One that ends too early leaves the announcement to the coordinator.
//! If a lease moves or a range splits between two votes, the announcement misses the new leaseholder, whose waiters then ask for the votes.

use crate::concurrency::lock_table::LockTable;
use kv::{BatchRequest, Key, Request, Timestamp, TxnId};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};

/// What a batch says of its staged commit.
pub(super) struct Part {
    pub staged_id: TxnId,
    /// The keys that it writes. The first names the part.
    keys: Vec<Key>,
    /// The first keys of all parts.
    pub parts: Vec<Key>,
}

impl Part {
    /// `None`: the batch is no part of a staged commit. Only the executor checks its form.
    pub fn of(batch: &BatchRequest) -> Option<Part> {
        let (last, writes) = batch.requests.split_last()?;
        let Some(Request::Stage(stage)) = &last.request else { return None };

        let staged_id = TxnId::from_slice(&batch.header.txn.as_ref()?.id).ok()?.twin();
        let keys = writes.iter().filter_map(|write| Some(write.request.as_ref()?.span().start)).collect();
        Some(Part { staged_id, keys, parts: stage.parts.clone() })
    }
}

struct Voted {
    at: Timestamp,
    keys: Vec<Key>,
    locks: Arc<LockTable>,
}

#[derive(Default)]
struct Votes {
    /// The parts that are in the cell now.
    present: usize,
    voted: Vec<Voted>,
}

/// The tallies of one cell.
#[derive(Default)]
pub(super) struct Tallies(Mutex<HashMap<TxnId, Votes, foldhash::fast::RandomState>>);

/// Keeps the tally of a commit while one of its parts is in the cell.
pub(super) struct Tally<'a> {
    tallies: &'a Tallies,
    staged_id: TxnId,
}

impl Tallies {
    pub fn open(&self, staged_id: TxnId) -> Tally<'_> {
        self.0.lock().entry(staged_id).or_default().present += 1;
        Tally { tallies: self, staged_id }
    }
}

impl Tally<'_> {
    /// Counts the stored vote of a part whose range has `locks`. Returns whether it was the last one, and the commit is announced.
    /// The commit timestamp is the greatest vote. This repeats the rule of `kv::staged::tally`, and must agree with it.
    pub fn count(&self, part: Part, at: Timestamp, locks: &Arc<LockTable>) -> bool {
        let mut tallies = self.tallies.0.lock();
        let voted = &mut tallies.get_mut(&self.staged_id).expect("this tally keeps its entry").voted;
        voted.push(Voted { at, keys: part.keys, locks: locks.clone() });

        // A part that was sent twice comes twice.
        if !part.parts.iter().all(|first| voted.iter().any(|vote| vote.keys.first() == Some(first))) {
            return false;
        }
        let voted = std::mem::take(voted);
        drop(tallies);

        let commit_ts = voted.iter().map(|vote| vote.at).max();
        for Voted { keys, locks, .. } in &voted {
            keys.iter().for_each(|key| locks.conclude(key, self.staged_id, commit_ts));
        }
        true
    }
}

impl Drop for Tally<'_> {
    fn drop(&mut self) {
        let mut tallies = self.tallies.0.lock();
        let votes = tallies.get_mut(&self.staged_id).expect("this tally keeps its entry");
        votes.present -= 1;
        if votes.present == 0 {
            tallies.remove(&self.staged_id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::staged::as_record;

    const ID: TxnId = TxnId([7; 16]);

    /// One of the parts `a`, `m` and `x`.
    fn part(first: &'static str) -> Part {
        Part { staged_id: ID, keys: vec![first.into()], parts: ["a", "m", "x"].map(Key::from).into() }
    }

    fn at(wall_ns: u64) -> Timestamp {
        Timestamp::new(wall_ns, 0)
    }

    #[test]
    fn a_commit_is_announced_at_its_greatest_vote_when_each_part_has_voted() {
        let (tallies, ranges): (Tallies, [Arc<LockTable>; 3]) = Default::default();
        let tally = tallies.open(ID);
        for (first, wall_ns, range) in [("a", 10, 0), ("m", 30, 1), ("a", 10, 0)] {
            assert!(!tallies.open(ID).count(part(first), at(wall_ns), &ranges[range]));
        }
        assert!(ranges.iter().all(|locks| locks.finished(ID).is_none()));

        assert!(tally.count(part("x"), at(20), &ranges[2]));
        assert!(ranges.iter().all(|locks| locks.finished(ID) == Some(as_record(Some(at(30))))));
    }

    #[test]
    fn nothing_is_kept_of_a_commit_whose_parts_have_left() {
        let (tallies, locks): (Tallies, Arc<LockTable>) = Default::default();
        for first in ["a", "m", "x"] {
            assert!(!tallies.open(ID).count(part(first), at(10), &locks));
        }
        assert!(tallies.0.lock().is_empty() && locks.finished(ID).is_none());
    }
}
