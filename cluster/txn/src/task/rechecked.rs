//! The leaf of a rechecked task: it parks its proofs (see `proofs`), and a later leaf verifies them.

use super::parked::Ticket;
use super::proofs::{LeafProofs, ProofBatch};
use crate::{
    Transaction, TxnError,
    coordinator::Coordinator,
    counts::FlushCause,
    state::{READ_SPANS_BYTES_MAX, State},
};
use kv::{DomicileId, Key, KvError, Timestamp};
use kv_client::spans::SpanSet;
use prost::Message;
use std::sync::Arc;

/// The additional state of such a leaf.
#[derive(Debug)]
pub(crate) struct RecheckedLeaf {
    pub proofs: LeafProofs,
    /// The domicile in which the proofs are parked.
    domicile: DomicileId,
    /// The parked proofs, including those of the tasks that this leaf has sent.
    tickets: Vec<Ticket>,
    /// Reads that no longer hold the read timestamp back, and the timestamp of the oldest.
    set_aside: Option<(SpanSet, Timestamp)>,
    /// The leaf has sent a task that is not rechecked, so it cannot be rechecked either.
    pub(super) has_unrechecked_task: bool,
}

impl State {
    /// Makes ordinary reads again of those that a finished leaf has set aside, so that a refresh covers them.
    pub(super) fn finish_rechecked(&mut self) {
        if let Some((mut spans, from)) = self.tasks.rechecked.take().and_then(|leaf| leaf.set_aside) {
            assert!(from <= self.read_ts, "a running leaf only moves its reads up");
            self.reads.widen().append(&mut spans);
            self.read_ts = from;
        }
    }
}

impl Coordinator {
    /// Moves a rechecked leaf that has written to the present, without a refresh. Any other transaction stays where it is.
    pub(crate) async fn move_leaf_to_present(self: &Arc<Self>) -> Result<(), TxnError> {
        {
            let state = self.state.lock();
            if state.tasks.rechecked.is_none() || state.buffer.is_empty() && !state.footprint.has_intents() {
                return Ok(());
            }
        }
        // The buffered writes prove their rows only at the old read timestamp.
        self.flush(FlushCause::Task).await?;

        let _alone = self.read_gate.write().await;
        let state = &mut *self.state.lock();
        let leaf = state.tasks.rechecked.as_mut().expect("the task is still running");
        leaf.proofs.fix();
        let (spans, _) = leaf.set_aside.get_or_insert((SpanSet::new(READ_SPANS_BYTES_MAX), state.read_ts));
        spans.append(state.statement_reads.widen());
        spans.append(&mut state.statement_presences);
        spans.append(state.reads.widen());
        spans.append(&mut state.presences);

        state.write_ts.forward(self.services.clock.now().to_timestamp());
        state.read_ts = state.write_ts;
        Ok(())
    }
}

/// Except for `verify_proofs`, these methods have no effect before `collect_proofs`.
impl Transaction {
    /// Tells the leaf of a remote task that its sender `has_rechecks`. Its proofs will be parked in `domicile`.
    pub fn collect_proofs(&self, domicile: DomicileId) {
        let tasks = &mut self.inner.state.lock().tasks;
        assert!(tasks.is_leaf(), "a coordinator keeps its own proofs");
        tasks.rechecked = Some(Box::new(RecheckedLeaf {
            proofs: LeafProofs::default(),
            domicile,
            tickets: Vec::new(),
            set_aside: None,
            has_unrechecked_task: false,
        }));
    }

    fn in_rechecked_leaf<T>(&self, work: impl FnOnce(&mut RecheckedLeaf) -> T) -> Option<T> {
        self.inner.state.lock().tasks.rechecked.as_deref_mut().map(work)
    }

    /// Notes new index entries for whose rivals the leaf has searched. `verify_proofs` returns them.
    pub fn note_searched_entries(&self, entries: &[Key]) {
        self.in_rechecked_leaf(|leaf| leaf.proofs.note_searched(entries));
    }

    /// Takes over the proofs of a task that the leaf has sent.
    pub fn add_proof_tickets(&self, tickets: &[Ticket]) {
        self.in_rechecked_leaf(|leaf| leaf.tickets.extend_from_slice(tickets));
    }

    /// Whether the leaf must `park_proofs` to bound its memory.
    pub fn has_many_proofs(&self) -> bool {
        self.in_rechecked_leaf(|leaf| leaf.proofs.are_many()) == Some(true)
    }

    /// Parks the proofs so far. A task that writes must do so after its last read, and then flush.
    ///
    /// # Errors
    /// As other writes.
    pub async fn park_proofs(&self) -> Result<(), TxnError> {
        while let Some((domicile, Some(batch))) =
            self.in_rechecked_leaf(|leaf| (leaf.domicile, leaf.proofs.take_batch()))
        {
            let ticket = Box::pin(self.inner.park(domicile, batch.encode_to_vec().into())).await?;
            self.add_proof_tickets(&[ticket]);
        }
        Ok(())
    }

    /// The tickets that a recheck must verify, or `None` if no recheck can replace the refresh of this leaf.
    pub fn proof_tickets(&self) -> Option<Vec<Ticket>> {
        self.in_rechecked_leaf(|leaf| (!leaf.has_unrechecked_task).then(|| leaf.tickets.clone()))?
    }

    /// Refreshes the parked reads of an earlier task. Returns the entries whose searches the caller must repeat, or `None` if a read
    /// has changed.
    ///
    /// # Errors
    /// As other reads.
    pub async fn verify_proofs(&self, ticket: Ticket) -> Result<Option<Vec<Key>>, TxnError> {
        let batch = ProofBatch::decode(Box::pin(self.inner.parked(ticket)).await?)
            .map_err(|error| KvError::bug(format!("parked proofs are malformed: {error}")))?;
        let at = self.inner.state.lock().read_ts;
        Ok(Box::pin(self.inner.are_unchanged(&batch.reads, at)).await?.then_some(batch.searched_entries))
    }
}
