//! WriteBlock: many writes by one pass over the store.
//!
//! The command holds the same versions or intents that single writes would leave, as a block or as pages. Only a key at which an
//! intent lies already goes the way of a single write.

use super::{Evaluator, LockChange, Mode, Stop};
use crate::{
    concurrency::lock_table::Want,
    mvcc::{
        Conflict, MvccError, TxnView, Walk, Workspace, read::Version, scan::CONFLICTS_MAX, walk::Found,
        write::KeyState,
    },
    seam::StateReader,
};
use kv::{
    Bytes, Key, KvError, Reply, Request, Span, Timestamp,
    block::BlockBuilder,
    command::Keyspace,
    error::ConditionFailed,
    intent_page,
    mvcc::{self, LockRecord, LockStrength},
    reply::DoneReply,
    request::WriteBlock,
    write_block::{Action, BlockWrite},
};

/// Bytes of a page of intents, about. A read of one intent passes half of them.
const PAGE_BYTES: usize = 16 << 10;

/// The write whose condition has failed first in the order of the transaction's calls.
pub(super) struct Unmet {
    sequence: u32,
    index: usize,
    key: Key,
}

/// A block under evaluation. It gathers what is in its way, so that one more attempt passes all of it.
struct Pass<'a> {
    /// Of the block in its batch.
    index: usize,
    txn: &'a TxnView,
    /// The writes of the page that is being filled.
    page: Vec<u8>,
    versions: BlockBuilder,
    conflicts: Vec<Conflict>,
    /// The newest version that forbids a write at the batch's timestamps.
    too_new: Option<(Timestamp, Key)>,
}

impl Evaluator<'_> {
    pub(super) fn write_block(&mut self, index: usize, block: &WriteBlock) -> Result<Reply, Stop> {
        let txn = self.txn()?;
        self.check_lock_table(block, txn)?;
        let mut walk = Walk::new(self.input.reader, &block.span);
        let is_free = walk.is_free().map_err(Self::bad_row)?;
        // Then no version can be in the way of a write without a condition.
        let is_settled = self.is_unwritten_since(&block.span, self.input.write_ts.prev())?;

        let mut versions = BlockBuilder::default();
        match self.input.mode {
            Mode::Version => versions = BlockBuilder::with_capacity(block.writes.len()),
            Mode::Intent => self.workspace.reserve(block.writes.len() / 32 * 33),
        }
        let mut pass = Pass { index, txn, page: Vec::new(), versions, conflicts: Vec::new(), too_new: None };
        let (mut writes, mut of_key) = (block.iter().peekable(), Vec::new());
        while pass.conflicts.len() < CONFLICTS_MAX
            && let Some(write) = writes.next()
        {
            runtime::background::step();
            of_key.push(write);
            if writes.peek().is_some_and(|next| next.key == write.key) {
                continue;
            }

            let is_blind = !matches!(of_key[0].action, Action::Conditional { .. });
            let found = if is_free {
                Found::default()
            } else if is_settled && is_blind {
                Found { lock: walk.lock(write.key).map_err(Self::bad_row)?, newest: None }
            } else {
                walk.find(write.key).map_err(Self::bad_row)?
            };
            match found.lock {
                Some(lock) => self.write_locked(&mut pass, &of_key, lock, found.newest.as_ref())?,
                None => self.write_unlocked(&mut pass, &of_key, found.newest.as_ref())?,
            }
            of_key.clear();
        }

        if !pass.conflicts.is_empty() {
            return Err(self.stop(MvccError::Conflict(pass.conflicts), LockStrength::NoKeyUpdate));
        }
        if let Some((actual, key)) = pass.too_new {
            return Err(self.stop(MvccError::TooOld { key, actual }, LockStrength::NoKeyUpdate));
        }

        if self.input.mode == Mode::Version {
            self.workspace.put_ascending(pass.versions, self.input.write_ts);
            self.out.locks.push(LockChange::Released(block.span.clone(), txn.id));
        } else {
            self.end_page(&mut pass);
        }
        Ok(Reply::Done(DoneReply::default()))
    }

    /// Fails the batch if a condition in one of its blocks has failed.
    pub(super) fn check_block_conditions(&mut self) -> Result<(), Stop> {
        let Some(Unmet { index, key, .. }) = self.unmet.take() else { return Ok(()) };
        let reads = vec![Span::point(key.clone())];
        Err(Stop::Failed {
            error: KvError::ConditionFailed(ConditionFailed { index: index as u32, key }),
            reads,
        })
    }

    fn check_lock_table(&self, block: &WriteBlock, txn: &TxnView) -> Result<(), Stop> {
        if !self.input.locks.has_others(&block.span, txn.id) {
            return Ok(());
        }

        for write in block.iter() {
            let want =
                Want::Lock(write.value().map_or(LockStrength::Exclusive, |_| LockStrength::NoKeyUpdate));
            if let Some(conflict) =
                self.input.locks.conflict(&Key::copy_from_slice(write.key), self.input.asker, want)
            {
                return Err(Stop::Conflict { conflicts: vec![conflict], want });
            }
        }
        Ok(())
    }

    /// Evaluates the writes of one key that has no intent.
    fn write_unlocked(
        &mut self,
        pass: &mut Pass<'_>,
        writes: &[BlockWrite<'_>],
        newest: Option<&Version>,
    ) -> Result<(), Stop> {
        let (input, key) = (self.input, writes[0].key);
        let mut value = None;
        if let Some((ts, stored)) = newest.filter(|_| !input.faults.write_blocks_blindly()) {
            let is_unseen = matches!(writes[0].action, Action::Conditional { .. }) && *ts > input.read_ts;
            if is_unseen || (input.mode == Mode::Version && *ts >= input.write_ts) {
                pass.too_new = pass.too_new.take().max(Some((*ts, Key::copy_from_slice(key))));
                return Ok(());
            }
            self.write_ts.forward(ts.next());
            value = stored.as_deref();
            if value.is_none() && matches!(writes[0].action, Action::Conditional { .. }) {
                self.note_if_in_snapshot(key)?;
            }
        }

        for write in writes {
            if let Action::Conditional { expected, .. } = write.action
                && !self.are_equal(key, expected, value)?
            {
                self.note_unmet(pass, write);
            }
            value = write.value();
            self.out.adds_data |= value.is_some();
        }

        if input.mode == Mode::Intent {
            for write in writes {
                match self.separate(key, write.value())? {
                    Some(row) => BlockWrite { key, sequence: write.sequence, action: Action::Put(&row) }
                        .encode(&mut pass.page),
                    None => write.encode(&mut pass.page),
                }
            }
            if pass.page.len() >= PAGE_BYTES {
                self.end_page(pass);
            }
            return Ok(());
        }

        let separated = self.separate(key, value)?;
        let value = separated.as_deref().or(value);
        if let Some(first) = self.one_phase_key.filter(|first| first[..] == *key) {
            pass.versions.push_version(key, &mvcc::encode_one_phase_version(value, pass.txn.id));
            self.written.insert(first.clone());
        } else {
            pass.versions.push(key, value);
        }
        Ok(())
    }

    fn end_page(&mut self, pass: &mut Pass<'_>) {
        let head = LockRecord {
            txn_id: Bytes::copy_from_slice(&pass.txn.id.0),
            epoch: pass.txn.epoch,
            timestamp: self.write_ts,
            strength: LockStrength::Intent as i32,
            txn_start: pass.txn.start_ts,
            ..Default::default()
        };
        self.workspace.put_page(&intent_page::encode(&head, &pass.page));
        pass.page.clear();
    }

    /// Evaluates the writes of one key that has an intent.
    fn write_locked(
        &mut self,
        pass: &mut Pass<'_>,
        writes: &[BlockWrite<'_>],
        lock: Bytes,
        newest: Option<&Version>,
    ) -> Result<(), Stop> {
        let key = Key::copy_from_slice(writes[0].key);
        let record = LockRecord::decode_shared(lock.clone()).map_err(Self::bad_row)?;
        if record.txn_id[..] != pass.txn.id.0[..] {
            pass.conflicts.push(Conflict::with_intent(&key, &record).map_err(Self::bad_row)?);
            return Ok(());
        }

        // The writes must see each other, which those of other keys need not.
        let of_batch =
            std::mem::replace(&mut self.workspace, Workspace::new(self.input.reader, writes.len() > 1));
        let mut stored = Some(lock);
        for write in writes {
            let lock = match stored.take() {
                None => self.workspace.get(Keyspace::Locks, &key).map_err(Self::bad_row)?,
                stored => stored,
            };
            let state = KeyState::of(&key, Found { lock, newest: newest.cloned() }).map_err(Self::bad_row)?;
            let written = match write.request() {
                Request::ConditionalPut(put) => self.store_if(pass.index, &put, state),
                Request::Put(put) => self.store(&key, state, Some(put.value), write.sequence),
                _ => self.store(&key, state, None, write.sequence),
            };
            match written {
                Err(Stop::Failed { error: KvError::ConditionFailed(_), .. }) => self.note_unmet(pass, write),
                other => other?,
            }
        }

        let of_key = std::mem::replace(&mut self.workspace, of_batch);
        self.workspace.add_intents(of_key);
        Ok(())
    }

    fn note_unmet(&mut self, pass: &Pass<'_>, write: &BlockWrite<'_>) {
        if self.unmet.as_ref().is_none_or(|first| write.sequence < first.sequence) {
            self.unmet = Some(Unmet {
                sequence: write.sequence,
                index: pass.index,
                key: Key::copy_from_slice(write.key),
            });
        }
    }
}
