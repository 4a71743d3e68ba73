//! Ingest: a block of versions of the past, for an index that nobody reads yet.
//!
//! ```text
//! at the key            what is done                      named in the reply
//! nothing, older only   the version is written            no
//! the same version      nothing: a repetition             no
//! a newer one, intent   the version is written below it   yes
//! a lock in memory      it is waited for
//! same time, other      nothing                           yes, with that value
//! ```
//! The index's writers keep it right from before the block's timestamp on, so whatever is newer is right; only a unique
//! index must look again at the keys that are named. The blocks of other indexes are written without a look.
//!
//! Every block takes a latch on its span, also for an index that is not unique, and the index's writers wait for it.

use super::{Evaluator, Stop};
use crate::{concurrency::lock_table::Want, mvcc::Walk};
use kv::{
    KvError, Reply, Span,
    block::{Block, BlockBuilder},
    command::Keyspace,
    mvcc::{self, LockStrength::Exclusive},
    reply::{Contested, IngestReply},
    request::Ingest,
};

impl Evaluator<'_> {
    pub(super) fn ingest(&mut self, r: &Ingest) -> Result<Reply, Stop> {
        let mut block =
            r.block_at(self.input.header.timestamp).map_err(|e| KvError::invalid(e.to_string()))?;
        self.out.adds_data = block.iter().any(|(_, version)| mvcc::is_tombstone(version) != Ok(true));
        runtime::background::offer_core();

        // The first byte of a version is its tag.
        let has_large_rows = block.iter().any(|(key, version)| {
            version.split_first().is_some_and(|(_, row)| kv::large::may_have_large_values(key, row))
        });
        let mut contested = Vec::new();
        if !r.is_uncontested && !block.entries.is_empty() {
            block = self.missing_versions(block, &r.span, &mut contested)?;
        } else if has_large_rows {
            // A repetition must not store a version again in another form.
            block = self.missing_versions(block, &r.span, &mut Vec::new())?;
        }
        if has_large_rows {
            block = self.separate_block(&block)?;
        }

        if r.block.is_some() {
            self.workspace.put_block(block);
        } else {
            let flat = block.to_batch();
            self.workspace.put_versions(flat.as_bytes(), flat.len());
        }
        Ok(Reply::Ingest(IngestReply { contested }))
    }

    /// Returns the rows without large values. The others become single writes, because a block is not stored atomically with the
    /// values, and followers may already read at its timestamp.
    fn separate_block(&mut self, block: &Block) -> Result<Block, Stop> {
        let mut rest = BlockBuilder::default();
        for (key, version) in block.iter() {
            let row = mvcc::into_value(block.entries.slice_ref(version))
                .map_err(|e| KvError::invalid(e.to_string()))?;
            match self.separate(key, row.as_deref())? {
                Some(row) => {
                    let version = mvcc::encode_version(Some(&row[..]));
                    self.workspace.put(Keyspace::Versions, &mvcc::version_key(key, block.at), &version);
                }
                None => rest.push_version(key, version),
            }
            runtime::background::step();
        }
        Ok(rest.finish(block.at))
    }

    /// Merges the block with what is stored. Returns the versions that are not there yet.
    fn missing_versions(
        &mut self,
        block: Block,
        span: &Span,
        contested: &mut Vec<Contested>,
    ) -> Result<Block, Stop> {
        let (input, want) = (self.input, Want::Lock(Exclusive));

        // A writer that has locked a key and found nothing there will write without looking again.
        for (key, _) in block.iter().take_while(|_| !input.locks.is_empty()) {
            if let Some(conflict) = input.locks.conflict(&block.entries.slice_ref(key), input.asker, want) {
                return Err(Stop::Conflict { conflicts: vec![conflict], want });
            }
            runtime::background::step();
        }

        let mut walk = Walk::new(input.reader, span);
        if walk.is_free().map_err(|e| self.stop(e, Exclusive))? {
            return Ok(block);
        }

        let mut missing = BlockBuilder::with_capacity(block.entries.len());
        for (key, version) in block.iter() {
            let found = walk.find(key).map_err(|e| self.stop(e, Exclusive))?;
            let newest = found.newest.map(|(ts, _)| ts);
            let mut there = None;
            if newest >= Some(block.at) {
                there = walk
                    .version(&block.entries.slice_ref(key), block.at)
                    .map_err(|e| self.stop(e, Exclusive))?;
            }
            match &mut there {
                Some(row) => self.value_reader().make_whole(key, row).map_err(Self::bad_row)?,
                None => missing.push_version(key, version),
            }

            let other = there.filter(|value| mvcc::encode_version(value.as_deref()) != version);
            if found.lock.is_some() || newest > Some(block.at) || other.is_some() {
                contested.push(Contested {
                    key: block.entries.slice_ref(key),
                    other: other.map(Option::unwrap_or_default),
                });
            }
            runtime::background::step();
        }
        Ok(missing.finish(block.at))
    }
}
