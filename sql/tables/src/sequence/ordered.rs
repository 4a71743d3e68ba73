//! Sequences without a CACHE, whose values grow in the order in which they are drawn.
//!
//! Invariant: a value of such a sequence is used only by the statement that took it from the counter. A statement of many rows
//! takes more than it may need, and gives the rest back when it ends. If another has drawn meanwhile, the rest is a gap.

use super::Sequences;
use super::alter::Counter;
use crate::snapshot::CatalogSnapshot;
use parking_lot::Mutex;
use std::time::Duration;
use txn::{Db, Taken, TxnError};

/// How long the end of a statement waits for its unused values to be taken back.
const GIVE_BACK_WAIT: Duration = Duration::from_secs(2);

/// The newest block that the running statement has taken of a sequence.
#[derive(Debug)]
pub(super) struct Newest {
    pub last: i64,
    /// `None`: the counter is the transaction's own, or the cells may not know draws yet.
    pub taken: Option<Taken>,
}

impl Sequences {
    /// Whether `give_back_unused` has anything to do.
    pub fn has_unused(&self) -> bool {
        self.ordered.iter().any(|(id, newest)| self.left_of(*id, newest) > 0)
    }

    fn left_of(&self, id: u32, newest: &Newest) -> i64 {
        let block = self.blocks.get(&id).and_then(|blocks| blocks.back());
        block.filter(|block| block.left > 0 && block.last() == newest.last).map_or(0, |block| block.left)
    }

    /// For each sequence with unused values: how many, and the draw that they came from. The session no longer has the values of a
    /// draw, because the query of an open portal could use them while they are on their way back.
    fn take_unused(&mut self) -> Vec<(u32, i64, Option<Taken>)> {
        let all =
            self.ordered.iter().map(|(id, newest)| (*id, self.left_of(*id, newest), newest.taken.clone()));
        let unused: Vec<_> = all.filter(|(_, left, _)| *left > 0).collect();

        for (id, ..) in unused.iter().filter(|(.., taken)| taken.is_some()) {
            self.blocks.remove(id);
        }
        unused
    }
}

/// Comes before `Sequences::end_statement`. A failure leaves a gap, and is not told.
pub async fn give_back_unused(db: &Db, sequences: &Mutex<Sequences>, catalog: &CatalogSnapshot) {
    let unused = sequences.lock().take_unused();
    for (id, left, taken) in unused {
        let giving = async {
            match (taken, catalog.loaded(id).and_then(|_| catalog.sequence(id))) {
                (Some(taken), _) => db.give_back(taken, u32::try_from(left).unwrap_or(u32::MAX)).await,
                (None, Some((_, sequence))) => Counter { db, sequences, id, sequence }.return_unused().await,
                (None, None) => Ok::<(), TxnError>(()),
            }
        };
        let _ = tokio::time::timeout(GIVE_BACK_WAIT, giving).await;
    }
}
