//! Applies the blocks of a run of entries, before its other writes and on threads of their own.
//!
//! A table is durable at once, and the applied index is not. After a crash the store may therefore hold versions of committed entries
//! that it applies again, which is harmless unless a snapshot from before these entries has deleted them meanwhile: a table cannot
//! bring a deleted version back. So a snapshot notes the newest version that it replaces, and no block up to there becomes a table.

use super::Replica;
use crate::{
    execute::Proposal,
    prefixes,
    seam::{StateStore, StoreError},
};
use futures::future::{Either, join_all, select};
use kv::{
    DecodeError, RangeId, Span, Timestamp,
    block::Block,
    command::{Keyspace, WriteBatch},
    key, mvcc,
};
use runtime::background::{self, Class};
use std::{io, pin::pin};

/// By range: the timestamp of the newest version that a snapshot has replaced. It counts for all ranges, because ranges split.
const REPLACED: &[u8] = b"replaced/";
/// A statement has a block for each index, and its client waits for the leader to store them.
const LEADER_BLOCKS_AT_ONCE: usize = 4;

impl Replica {
    /// The blocks whose tables are worth writing ahead. Background work has several commands under way anyway.
    pub(super) fn blocks_to_draft(&self, proposal: &Proposal) -> Vec<Block> {
        if proposal.is_ingested || proposal.is_clean_up {
            return Vec::new();
        }

        let is_table = |block: &&Block| block.entries.len() >= self.shared.state.table_bytes_min();
        proposal.blocks.iter().filter(is_table).take(LEADER_BLOCKS_AT_ONCE).cloned().collect()
    }

    /// Writes the tables of `blocks` while their command is replicated, so that its apply only has to add them to the store.
    /// It returns with `proposing`, and waits for no draft that has come too late.
    pub(super) async fn draft_beside<T>(&self, blocks: Vec<Block>, proposing: impl Future<Output = T>) -> T {
        let draft_on_thread = |block| {
            // The store must outlive a draft that its caller has left.
            let state = self.shared.state.clone();
            self.shared.blocking.run_in_background(Class::Long, move || (state.draft(&block), state))
        };
        let drafting = join_all(blocks.into_iter().map(draft_on_thread));
        let drafting = background::due_in(self.time_to_give_way(), drafting);

        match select(pin!(drafting), pin!(proposing)).await {
            Either::Left((_drafts, proposing)) => proposing.await,
            Either::Right((fate, _)) => fate,
        }
    }

    /// Each block comes with the span of the range at its entry. Returns the writes of those that do not become tables.
    pub(super) async fn store_blocks(
        &self,
        blocks: Vec<(Block, Span)>,
        class: Class,
    ) -> io::Result<Vec<WriteBatch>> {
        let at_once = if class == Class::Long && self.is_raft_leader() { LEADER_BLOCKS_AT_ONCE } else { 1 };
        let (mut blocks, mut batches) = (blocks.into_iter(), Vec::new());
        let store_on_thread = |(block, span)| {
            let state = self.shared.state.clone();
            self.shared.blocking.run_in_background(class, move || store(&*state, &block, &span))
        };

        // After an error no thread may go on writing, so all of a lot are awaited.
        while blocks.len() > 0 {
            for stored in join_all(blocks.by_ref().take(at_once).map(store_on_thread)).await {
                batches.extend(stored.map_err(io::Error::other)?);
            }
        }
        Ok(batches)
    }
}

/// Makes a table of the block, or returns its writes.
fn store(state: &dyn StateStore, block: &Block, span: &Span) -> Result<Option<WriteBatch>, StoreError> {
    block.check(span, background::step).map_err(corrupt)?;
    // A cell of 0.8 proposes blocks whose versions do not ascend.
    let fits_table = block.entries.len() >= state.table_bytes_min() && prefixes::ascends_as_stored(block);
    if fits_table && block.at > newest_replaced(state)? {
        return state.ingest(block).map(|()| None);
    }
    Ok(Some(block.to_batch()))
}

/// Adds to `batch` that a snapshot is about to delete the versions of `span`.
pub(super) fn note_replaced(
    state: &dyn StateStore,
    range: RangeId,
    span: &Span,
    batch: &mut WriteBatch,
) -> Result<(), StoreError> {
    let mut newest = Timestamp::ZERO;
    for pair in state.range(Keyspace::Versions, &span.start, &span.end, false) {
        newest.forward(mvcc::split_version_key(&pair?.0).map_or(Timestamp::ZERO, |(_, at)| at));
    }

    if newest > newest_replaced(state)? {
        batch.put(Keyspace::Store, &[REPLACED, &range.0.to_be_bytes()].concat(), &newest.encode());
    }
    Ok(())
}

fn newest_replaced(state: &dyn StateStore) -> Result<Timestamp, StoreError> {
    let mut rows = state.range(Keyspace::Store, REPLACED, &key::prefix_end(REPLACED), false);
    rows.try_fold(Timestamp::ZERO, |newest, row| Ok(newest.max(Timestamp::decode(&row?.1).map_err(corrupt)?)))
}

fn corrupt(error: DecodeError) -> StoreError {
    StoreError::Corrupt(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        replica::{install, state::LocalState},
        seam::StateReader,
        store::{FjallStore, StoreOptions},
    };
    use kv::{RangeDescriptor, ReplicaDescriptor, ReplicaId, block::BlockBuilder};

    #[test]
    fn a_logged_block_with_a_prefix_is_applied_but_becomes_no_table() {
        let dir = tempfile::tempdir().unwrap();
        let state = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let block = prefixes::tests::settled(1, &vec![1; state.table_bytes_min()], 5);
        let span = key::domicile_span(kv::DomicileId(16));
        assert_eq!(store(&state, &block, &span).unwrap().map(|batch| batch.len()), Some(2));
    }

    #[test]
    fn a_block_comes_back_after_an_older_snapshot_has_deleted_it() {
        let dir = tempfile::tempdir().unwrap();
        let state = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let versions = || state.range(Keyspace::Versions, &[], &[], false).count();
        let (mut builder, span) = (BlockBuilder::default(), Span::new("a", "z"));
        builder.push(b"k", Some(&vec![1; state.table_bytes_min()]));
        let block = builder.finish(Timestamp::new(5, 0));
        assert!(store(&state, &block, &span).unwrap().is_none(), "it is a table");
        assert_eq!(versions(), 1);

        let replicas = vec![ReplicaDescriptor { replica_id: 4, store_id: 1, kind: 0, is_witness: false }];
        let range = RangeDescriptor { range_id: 7, span: span.clone(), replicas, ..Default::default() };
        let head = LocalState::new(range, ReplicaId(4), Default::default(), Timestamp::ZERO, 0);
        install::stage(&state, RangeId(7), 0, &head.encode_head()).unwrap();
        install::install(&state, RangeId(7), 1, Some(span.clone()), None).unwrap();
        assert_eq!(versions(), 0);

        state.write(&[&store(&state, &block, &span).unwrap().unwrap()]).unwrap();
        assert_eq!(versions(), 1);
    }
}
