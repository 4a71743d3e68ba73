//! Numbered commits: a counter moves by one with each of them, in the order of their timestamps.
//!
//! The transaction does not read the counter, so other numbered commits never make it restart. The increment rides in the batch
//! of a one-phase commit and then holds no lock. Otherwise it is the last intent, so nobody waits for a row while holding it.

use crate::{
    TxnError, buffer::WriteKind, coordinator::Coordinator, counts::FlushCause, read::Values, state::State,
    view::View,
};
use kv::{BatchReply, Key, Reply, key, mvcc::LockStrength, request::WaitPolicy};
use std::sync::Arc;

impl State {
    pub fn note_number(&mut self, batch: &BatchReply) {
        if self.counter.is_none() {
            return;
        }

        for reply in &batch.replies {
            if let Some(Reply::Increment(counted)) = &reply.reply {
                self.number = Some(counted.value);
            }
        }
    }
}

impl Coordinator {
    /// Buffers the increment of a numbered commit, behind everything that may have to wait.
    pub async fn buffer_number(self: &Arc<Self>) -> Result<(), TxnError> {
        let (counter, is_one_batch) = {
            let state = self.state.lock();
            let Some(counter) = state.counter.clone() else { return Ok(()) };
            let domicile = key::domicile_of(&counter).ok();
            let is_beside = state.buffer.writes().iter().all(|w| key::domicile_of(&w.key).ok() == domicile);
            (counter, is_beside && !state.buffer.is_packed() && !state.footprint.has_intents())
        };

        if !is_one_batch {
            self.flush(FlushCause::Commit).await?;
        }
        self.check_required().await?;
        self.write(counter, WriteKind::Increment, 0).await
    }

    /// Takes a turn at the counter. Without one, nearer coordinators could overtake this one after each of its refreshes.
    pub async fn lock_counter(self: &Arc<Self>, counter: Key) -> Result<(), TxnError> {
        let view = View::at(self.state.lock().sequences.last());
        self.get_at_ranges(&[counter], LockStrength::Exclusive, WaitPolicy::Block, view, Values::All).await?;
        Ok(())
    }
}
