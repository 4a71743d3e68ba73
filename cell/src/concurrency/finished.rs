//! The transactions that a range has seen end, so that their other intents need no question.

use kv::{TxnId, TxnStatus, reply::TxnReply};
use std::collections::{HashMap, VecDeque};

/// Beyond so many, the oldest is forgotten.
/// The range then also forgets that a statement has met that transaction's intents, and their resolution may wait for turns again.
const FINISHED_MAX: usize = 4_096;

#[derive(Clone)]
struct End {
    record: TxnReply,
    /// A statement has come across one of its intents or locks since.
    was_met: bool,
}

#[derive(Clone, Default)]
pub(super) struct Finished {
    ends: HashMap<TxnId, End, foldhash::fast::RandomState>,
    order: VecDeque<TxnId>,
}

impl Finished {
    pub fn note(&mut self, txn: TxnId, record: &TxnReply) {
        match self.ends.get_mut(&txn) {
            // A commit looks aborted to whoever asks after its clean-up.
            Some(known) if known.record.txn_status() == TxnStatus::Committed => {}
            Some(known) => known.record = record.clone(),
            None => {
                self.ends.insert(txn, End { record: record.clone(), was_met: false });
                self.order.push_back(txn);
            }
        }

        if self.order.len() > FINISHED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.ends.remove(&oldest);
        }
    }

    pub fn get(&self, txn: TxnId) -> Option<&TxnReply> {
        self.ends.get(&txn).map(|end| &end.record)
    }

    pub fn has(&self, txn: TxnId) -> bool {
        self.ends.contains_key(&txn)
    }

    pub fn meet(&mut self, txn: TxnId) -> Option<&TxnReply> {
        let end = self.ends.get_mut(&txn)?;
        end.was_met = true;
        Some(&end.record)
    }

    pub fn was_met(&self, txn: TxnId) -> bool {
        self.ends.get(&txn).is_some_and(|end| end.was_met)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::{Timestamp, staged::as_record};

    fn id(n: usize) -> TxnId {
        TxnId((n as u128).to_be_bytes())
    }

    #[test]
    fn a_commit_and_the_meeting_with_it_outlast_later_notes() {
        let (mut finished, committed) = (Finished::default(), as_record(Some(Timestamp::new(5, 0))));
        assert!(finished.meet(id(0)).is_none());
        finished.note(id(0), &committed);
        assert!(finished.get(id(0)).is_some() && !finished.was_met(id(0)));

        finished.meet(id(0));
        finished.note(id(0), &committed);
        finished.note(id(0), &as_record(None));
        assert!(finished.was_met(id(0)));
        assert_eq!(finished.get(id(0)), Some(&committed));
    }

    #[test]
    fn the_oldest_end_is_forgotten() {
        let mut finished = Finished::default();
        (0..=FINISHED_MAX).for_each(|n| finished.note(id(n), &as_record(None)));
        assert_eq!([0, 1, FINISHED_MAX].map(|n| finished.has(id(n))), [false, true, true]);
    }
}
