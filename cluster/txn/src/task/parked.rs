//! Parked bytes: what one task leaves in its region for a later task of the same transaction.
//!
//! They are written and deleted at once, and read back from the history of that intent. So they outlive a cell, a rollback to a
//! savepoint takes them away, and no commit keeps them.

use crate::{
    TxnError, Values,
    buffer::{BufferedWrite, WriteKind},
    coordinator::Coordinator,
    counts::FlushCause,
    view::View,
};
use kv::{Bytes, DomicileId, KvError, key, mvcc::LockStrength, request::WaitPolicy};
use std::sync::Arc;

/// Names parked bytes within their transaction, and tells nothing of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    pub domicile: DomicileId,
    /// Of the write that parked them.
    pub sequence: u32,
}

impl Coordinator {
    pub async fn park(self: &Arc<Self>, domicile: DomicileId, bytes: Bytes) -> Result<Ticket, TxnError> {
        let (key, sequence) = {
            let state = &mut *self.state.lock();
            state.usable()?;
            let sequence = state.sequences.next();
            let key = key::parked(domicile, self.id, sequence);
            state.buffer.push(BufferedWrite::new(key.clone(), WriteKind::Put(bytes), sequence, 0));
            // The buffer must not drop this write for the deletion.
            state.buffer.mark_savepoint(sequence);
            (key, sequence)
        };

        self.write(key, WriteKind::Delete, 0).await?;
        Ok(Ticket { domicile, sequence })
    }

    pub async fn parked(self: &Arc<Self>, ticket: Ticket) -> Result<Bytes, TxnError> {
        // A recheck can outlive the rollback of a part of its statement, and has nothing to check then.
        if self.state.lock().sequences.ignored().iter().any(|range| range.contains(ticket.sequence)) {
            return Ok(Bytes::new());
        }

        self.flush(FlushCause::Task).await?;
        let keys = [key::parked(ticket.domicile, self.id, ticket.sequence)];
        let read = self.get_at_ranges(
            &keys,
            LockStrength::None,
            WaitPolicy::Block,
            View::at(ticket.sequence),
            Values::All,
        );
        let mut replies = read.await?;
        self.state.lock().tasks.note_write(&keys[0]); // an own intent needs no proof

        // Only somebody who has aborted the transaction removes its intents.
        replies.pop().and_then(|reply| reply.value).ok_or_else(|| {
            let (txn_id, reason) =
                (Bytes::copy_from_slice(&self.id.0), "what it has parked is gone".to_owned());
            KvError::TxnAborted(kv::error::TxnAborted { txn_id, reason }).into()
        })
    }
}
