//! Writes: buffered until the transaction ends, or earlier when the buffer is full or others must see them.

use crate::{
    TxnError,
    buffer::{BufferedWrite, Check, WriteKind},
    coordinator::{Coordinator, REFRESHES_MAX},
    counts::FlushCause,
    flush::Due,
    read::Values,
    state::{Requirement, State},
    stored::DEFERRED_LOCKS_MAX,
    weak::Basis,
};
use kv::{
    Bytes, Key, KvError,
    error::TxnAborted,
    mvcc::LockStrength,
    request::WaitPolicy,
    write_block::{Action, BlockWrite},
};
use std::{collections::BTreeMap, sync::Arc};

/// Conditions of one statement that a locking read checks in any transaction.
const CONDITIONS_MAX: usize = 16;
/// Conditions of a whole transaction that locking reads check, if it can still commit in one phase. Further locks would have to be
/// stored, or could be lost in a failover, so intents serve better.
const ONE_PHASE_CONDITIONS_MAX: usize = DEFERRED_LOCKS_MAX;
/// Keys that must be free are looked at together, and before the statement ends if there are so many.
const ABSENCES_MAX: usize = 4_000;

/// A write whose bytes stay the caller's.
#[derive(Clone, Copy, Debug)]
pub enum EntryWrite<'a> {
    Put(&'a [u8]),
    Delete,
    /// Deletes a key that others may want. They wait for this transaction once the statement has ended.
    GiveUp,
    /// As `Transaction::insert`, with its tag.
    Insert(&'a [u8], u64),
    /// As `Transaction::insert_new`, with its tag.
    InsertNew(&'a [u8], u64),
}

impl Coordinator {
    pub async fn write(self: &Arc<Self>, key: Key, kind: WriteKind, tag: u64) -> Result<(), TxnError> {
        let write = |sequence| BufferedWrite::new(key.clone(), kind, sequence, tag);
        let due = self.buffer(&key, |state, sequence| state.buffer.push(write(sequence)))?;
        self.attend_to(due).await
    }

    pub fn buffer_entry(&self, key: &[u8], write: EntryWrite<'_>) -> Result<Due, TxnError> {
        let insert = |value| Action::Conditional { value, expected: None };
        let (action, check, tag) = match write {
            EntryWrite::Put(value) => (Action::Put(value), None, 0),
            EntryWrite::Delete | EntryWrite::GiveUp => (Action::Delete, None, 0),
            EntryWrite::Insert(value, tag) => (insert(value), Some(Check::AtStatementEnd), tag),
            EntryWrite::InsertNew(value, tag) => (insert(value), Some(Check::WhenSent), tag),
        };

        self.buffer(key, |state, sequence| {
            if matches!(write, EntryWrite::GiveUp) {
                state.given_up.note(key, sequence);
            }

            let buffer = &mut state.buffer;
            let write = BlockWrite { key, sequence, action };
            if buffer.is_packed() {
                return buffer.packed.append(write, check, tag);
            }

            let kind = match (write.value().map(Bytes::copy_from_slice), check) {
                (None, _) => WriteKind::Delete,
                (Some(value), None) => WriteKind::Put(value),
                (Some(value), Some(check)) => WriteKind::Conditional { value, expected: None, check },
            };
            buffer.push(BufferedWrite::new(Key::copy_from_slice(key), kind, sequence, tag));
        })
    }

    fn buffer(&self, key: &[u8], push: impl FnOnce(&mut State, u32)) -> Result<Due, TxnError> {
        if self.is_read_only() {
            return Err(TxnError::ReadOnly);
        }

        let state = &mut *self.state.lock();
        state.usable()?;
        let sequence = state.sequences.next();
        push(state, sequence);
        state.raise_to_write_floor();
        if state.nesting.is_nested() {
            state.nesting.note_write(key, &state.sequences);
        }
        if let Some(weak) = &mut state.weak {
            weak.note_write(key, sequence);
        }
        state.tasks.note_write(key);
        Ok(if state.buffer.held_up_to.is_some() { Due::Nothing } else { self.after_write(state) })
    }

    pub async fn attend_to(self: &Arc<Self>, due: Due) -> Result<(), TxnError> {
        match due {
            Due::Nothing => {}
            Due::Yield => tokio::task::yield_now().await,
            Due::Flush => Box::pin(self.flush(FlushCause::Size)).await?,
            Due::BeginFlush => Box::pin(self.begin_flush()).await?,
        }
        Ok(())
    }

    pub async fn require_absent(self: &Arc<Self>, key: Key, tag: u64) -> Result<(), TxnError> {
        let many = {
            let state = &mut *self.state.lock();
            state.usable()?;
            let sequence = state.sequences.next();
            state.absences.push(Requirement { key, tag, sequence });
            state.absences.len() >= ABSENCES_MAX
        };
        if many { self.check_absences().await } else { Ok(()) }
    }
    /// Looks at the keys that must be free. They are reads like others: what comes there later fails the refresh.
    pub async fn check_absences(self: &Arc<Self>) -> Result<(), TxnError> {
        let (mut open, sequence) = {
            let state = &mut *self.state.lock();
            if state.absences.is_empty() {
                return Ok(());
            }
            let mut open = std::mem::take(&mut state.absences);
            let sequence = state.sequences.last();
            // What this transaction has left there and not sent yet is known here.
            let mut own = None;
            open.retain(|a| match state.buffer.value_at(&a.key, sequence) {
                Some(Some(_)) => {
                    own.get_or_insert(a.clone());
                    false
                }
                Some(None) => false,
                None => true,
            });
            if let Some(Requirement { key, tag, .. }) = own {
                return Err(TxnError::ConditionFailed { tag, key });
            }
            (open, sequence)
        };
        let keys: Vec<Key> = open.iter().map(|a| a.key.clone()).collect();
        let view = self.state.lock().check_view(sequence);
        if view.basis != Basis::Serial {
            let mut places = keys.clone();
            places.extend(self.state.lock().buffer.conditions().map(|write| write.key.clone()));
            Box::pin(self.lock_everywhere(places)).await?;
        }
        // The remote task of a weak transaction locks as it reads, so that a rival waits instead of failing the commit.
        let is_rechecked = self.state.lock().tasks.rechecked.is_some();
        let lock = if is_rechecked { LockStrength::NoKeyUpdate } else { LockStrength::None };
        let found = self.get_at_ranges(&keys, lock, WaitPolicy::Block, view, Values::None).await?;
        let taken = open.drain(..).zip(found).find(|(_, reply)| reply.value.is_some());
        let Some((Requirement { key, tag, .. }, _)) = taken else { return Ok(()) };

        // An open transaction may have given the key up. If it commits, this read finds the one above outdated, and asks for a restart.
        if view.basis == Basis::Serial {
            let taken = std::slice::from_ref(&key);
            Box::pin(self.get_at_ranges(taken, LockStrength::Share, WaitPolicy::Block, view, Values::None))
                .await?;
        }
        Err(TxnError::ConditionFailed { tag, key })
    }

    /// Ends a statement of a transaction that goes on. Its client must hear now whether the conditions of its writes hold: they
    /// are looked at under locks, which keep them so.
    pub async fn end_statement(self: &Arc<Self>) -> Result<(), TxnError> {
        self.check_absences().await?;
        let (must_flush, given_up) = {
            let state = &mut *self.state.lock();
            (self.must_flush_at_end(state), state.take_given_up())
        };

        if must_flush {
            self.flush(FlushCause::Size).await?;
        } else {
            let locking = std::pin::pin!(self.lock_given_up(given_up));
            let checking = std::pin::pin!(self.check_conditions(None));
            let (locked, checked) = futures::join!(locking, checking);
            checked.and(locked)?;
        }
        self.check_required().await
    }

    /// Whether the end of a statement sends the writes, whose ranges then check the conditions.
    pub fn must_flush_at_end(&self, state: &State) -> bool {
        let buffer = &state.buffer;
        if state.given_up.are_many() || self.must_flush_packed(state) {
            return true;
        }

        let has_many = || buffer.conditions().nth(CONDITIONS_MAX).is_some() && !self.fits_one_phase(state);
        buffer.held_up_to.is_none() && (buffer.is_full() || has_many())
    }

    /// Whether locks in memory can keep all conditions until a commit in one phase.
    fn fits_one_phase(&self, state: &State) -> bool {
        let writes = state.buffer.writes();
        let conditions = writes.iter().filter(|write| matches!(write.kind, WriteKind::Conditional { .. }));
        !(state.buffer.is_stream || state.footprint.has_intents() || state.tasks.is_leaf())
            && conditions.count() <= ONE_PHASE_CONDITIONS_MAX
            && self.are_in_one_range(state.buffer.row_keys())
    }

    /// Checks the conditions that are due. With `parents` the batch is a shared one, and the result says whether all are present.
    pub async fn check_conditions(self: &Arc<Self>, parents: Option<&[Key]>) -> Result<bool, TxnError> {
        // After a flush beside this, the reads below would find the very writes that they check.
        let _alone = self.flush_gate.lock().await;
        let (open, sequence) = {
            let state = self.state.lock();
            state.usable()?;
            (state.buffer.conditions().cloned().collect::<Vec<_>>(), state.sequences.last())
        };
        if open.is_empty() && parents.is_none() {
            return Ok(true);
        }
        // What earlier writes of this transaction have left is known here.
        let mut found: BTreeMap<u32, Option<Bytes>> = {
            let state = self.state.lock();
            let before =
                |w: &BufferedWrite| Some((w.sequence, state.buffer.value_at(&w.key, w.sequence - 1)?));
            open.iter().filter_map(before).collect()
        };
        let certain: Vec<u32> = found.keys().copied().collect();
        let view = self.state.lock().check_view(sequence);

        // The value that is in the way of a new row stays where it is.
        let mut has_parents = true;
        for values in [Values::None, Values::All] {
            let is_new = |w: &BufferedWrite| matches!(w.kind, WriteKind::Conditional { expected: None, .. });
            let unknown = open.iter().filter(|w| is_new(w) == (values == Values::None));
            let unknown = unknown.filter(|w| !found.contains_key(&w.sequence));
            let (writes, keys): (Vec<u32>, Vec<Key>) = unknown.map(|w| (w.sequence, w.key.clone())).unzip();
            if let Some(parents) = parents.filter(|_| values == Values::None) {
                let (read, are_present) = Box::pin(self.lock_with_parents(&keys, parents, view)).await?;
                found.extend(writes.into_iter().zip(read));
                has_parents = are_present;
                continue;
            }
            let read =
                self.get_at_ranges(&keys, LockStrength::NoKeyUpdate, WaitPolicy::Block, view, values).await?;
            found.extend(writes.into_iter().zip(read.into_iter().map(|reply| reply.value)));
        }
        for write in open {
            if let WriteKind::Conditional { expected, .. } = &write.kind
                && found.get(&write.sequence) != Some(expected)
            {
                return Err(TxnError::ConditionFailed { tag: write.tag, key: write.key });
            }
        }
        self.state.lock().buffer.conditions_hold(&certain);
        Ok(has_parents)
    }

    /// As `react`, and finds the tag of the write whose condition failed.
    pub async fn react_to_write(
        self: &Arc<Self>,
        error: KvError,
        writes: &[BufferedWrite],
    ) -> Result<(), TxnError> {
        let counter = self.state.lock().counter.clone();
        match error {
            KvError::WriteTooOld(e) if counter.as_ref() == Some(&e.key) => {
                Box::pin(self.lock_counter(e.key)).await
            }
            KvError::ConditionFailed(e) => {
                let write = writes.get(e.index as usize).filter(|w| w.key == e.key);
                let write = write.or_else(|| writes.iter().rfind(|w| w.key == e.key));
                let condition = match write {
                    Some(BufferedWrite { kind: WriteKind::Conditional { check, .. }, tag, .. }) => {
                        Some((*check, *tag))
                    }
                    _ => self.state.lock().buffer.packed.condition_of(&e.key),
                };
                if matches!(condition, Some((Check::Passed, _))) {
                    let reason = "an index was filled at a key whose lock it had lost".to_owned();
                    let aborted = KvError::TxnAborted(TxnAborted {
                        txn_id: Bytes::copy_from_slice(&self.id.0),
                        reason,
                    });
                    self.state.lock().mark_aborted(&aborted);
                    return Err(aborted.into());
                }
                Err(TxnError::ConditionFailed { tag: condition.map_or(0, |(_, tag)| tag), key: e.key })
            }
            e => self.react(e).await,
        }
    }
    pub fn too_many_refreshes(&self) -> TxnError {
        let retry_at = self.state.lock().write_ts;
        let reason = format!("others wrote first, {REFRESHES_MAX} times in a row");
        let source = KvError::TxnRetry(kv::error::TxnRetry::new(retry_at, reason));
        TxnError::Restart { retry_at, source }
    }
}
