//! Put, Delete, ConditionalPut and Increment.

use super::{Evaluator, LockChange, Mode, Stop};
use crate::{
    concurrency::lock_table::Want,
    mvcc::{MvccError, write::KeyState},
};
use kv::{
    Bytes, Key, KvError, Reply, Span,
    error::{ConditionFailed, Message},
    mvcc::LockStrength::{self, NoKeyUpdate},
    reply::{DoneReply, IncrementReply},
    request::{ConditionalPut, Increment},
};

impl Evaluator<'_> {
    /// What the request numbered `index` finds at its key.
    pub(super) fn load(&mut self, index: usize, key: &Key, strength: LockStrength) -> Result<KeyState, Stop> {
        let want = Want::Lock(strength);
        if let Some(conflict) = self.input.locks.conflict(key, self.input.asker, want) {
            return Err(Stop::Conflict { conflicts: vec![conflict], want });
        }

        let mut state = match self.ahead.get_mut(index).and_then(Option::take) {
            Some(state) => state,
            None => KeyState::load(&self.workspace, key).map_err(|e| self.stop(e, strength))?,
        };
        let locks = self.input.locks;
        state.resolve_staged(&mut self.workspace, &|id| locks.finished(id)).map_err(Self::bad_row)?;
        Ok(state)
    }

    /// What the request has left if it is the repetition of one that laid an intent. A commit does not take that for its own work: an
    /// intent that it does not know of would be nobody's to resolve.
    fn repeated(&mut self, state: &KeyState, sequence: u32) -> Result<Option<Option<Bytes>>, Stop> {
        if self.input.mode == Mode::Version {
            return Ok(None);
        }
        let written = state.written_by(self.input.txn, sequence).map_err(|e| self.stop(e, NoKeyUpdate))?;
        if written.is_some() && !self.input.faults.repeat_without_timestamp() {
            // The answer that said where the intent lies may be lost, and the commit must not lie below it.
            self.write_ts.forward(state.intent_ts());
        }
        Ok(written)
    }

    /// The row that a write stores. A repeated write keeps the form of the first, whose leaseholder may not have separated values yet.
    fn stored_form(&mut self, key: &Key, state: &KeyState, row: Bytes, sequence: u32) -> Result<Bytes, Stop> {
        if !kv::large::may_have_large_values(key, &row) {
            return Ok(row);
        }
        let first = state.written_by(self.input.txn, sequence).map_err(|e| self.stop(e, NoKeyUpdate))?;
        if let Some(first) = first.flatten()
            && self.are_equal(key, Some(&first[..]), Some(&row[..]))?
        {
            return Ok(first);
        }
        Ok(self.separate(key, Some(&row[..]))?.unwrap_or(row))
    }

    pub(super) fn store(
        &mut self,
        key: &Key,
        mut state: KeyState,
        value: Option<Bytes>,
        sequence: u32,
    ) -> Result<(), Stop> {
        let value = value.map(|row| self.stored_form(key, &state, row, sequence)).transpose()?;
        self.out.adds_data |= value.is_some();
        let strength = LockStrength::of_write(value.as_ref());
        match (self.input.mode, self.input.txn) {
            (Mode::Intent, Some(txn)) => {
                if let Some(superseded) = self.input.header.superseded {
                    state.forget(superseded, txn);
                }
                let (write_ts, earlier) = (self.write_ts, state.intent_ts());
                let laid = state.put_intent(&mut self.workspace, value, sequence, txn, write_ts);
                let at = laid.map_err(|e| self.stop(e, strength))?;
                self.write_ts.forward(at);
                let lies_at = if earlier.is_zero() { at } else { earlier };
                self.out.locks.push(LockChange::Intent(key.clone(), lies_at, strength));
            }
            (Mode::Version, txn) => {
                let (at, before) = (self.input.write_ts, self.written.contains(key));
                let names_txn = self.one_phase_key == Some(key);
                match state.put_version(&mut self.workspace, value, txn, at, before, names_txn) {
                    Ok(()) => {}
                    Err(MvccError::TooOld { actual, .. }) if !self.input.can_forward => {
                        return Err(Stop::NotOnePhase(actual.next()));
                    }
                    Err(e) => return Err(self.stop(e, strength)),
                }
                if self.several || names_txn {
                    self.written.insert(key.clone());
                }
                if let Some(txn) = txn {
                    self.out.locks.push(LockChange::Released(Span::point(key.clone()), txn.id));
                }
            }
            (Mode::Intent, None) => return Err(KvError::bug("an intent without a transaction").into()),
        }
        Ok(())
    }

    pub(super) fn put(
        &mut self,
        index: usize,
        key: &Key,
        value: Option<Bytes>,
        sequence: u32,
        log: &Bytes,
    ) -> Result<Reply, Stop> {
        let state = self.load(index, key, LockStrength::of_write(value.as_ref()))?.carrying(log);
        self.store(key, state, value, sequence)?;
        Ok(Reply::Done(DoneReply::default()))
    }

    pub(super) fn conditional_put(&mut self, index: usize, r: &ConditionalPut) -> Result<Reply, Stop> {
        let state = self.load(index, &r.key, NoKeyUpdate)?.carrying(&r.log);
        self.store_if(index, r, state)?;
        Ok(Reply::Done(DoneReply::default()))
    }

    pub(super) fn store_if(&mut self, index: usize, r: &ConditionalPut, state: KeyState) -> Result<(), Stop> {
        let first = self.repeated(&state, r.sequence)?.flatten();
        if self.are_equal(&r.key, first.as_deref(), Some(&r.value[..]))? {
            return Ok(());
        }
        let actual =
            state.value_before(&self.read_at(true), r.sequence).map_err(|e| self.stop(e, NoKeyUpdate))?;
        if !self.are_equal(&r.key, actual.as_deref(), r.expected.as_deref())? {
            let failed = ConditionFailed { index: index as u32, key: r.key.clone() };
            return Err(Stop::Failed {
                error: KvError::ConditionFailed(failed),
                reads: vec![Span::point(r.key.clone())],
            });
        }
        if matches!(state.newest(), Some((_, None))) && actual.is_none() {
            self.note_if_in_snapshot(&r.key)?;
        }
        self.store(&r.key, state, Some(r.value.clone()), r.sequence)
    }

    pub(super) fn increment(&mut self, index: usize, r: &Increment) -> Result<Reply, Stop> {
        let state = self.load(index, &r.key, NoKeyUpdate)?;
        if let Some(value) = self.repeated(&state, r.sequence)? {
            return Ok(Reply::Increment(IncrementReply { value: counter(value.as_ref())? }));
        }
        let before =
            state.value_before(&self.read_at(true), r.sequence).map_err(|e| self.stop(e, NoKeyUpdate))?;
        let before = counter(before.as_ref())?;
        let Some(value) = before.checked_add(r.by) else {
            let text = format!("counter at {before} moved by {} leaves 64 bits", r.by);
            return Err(KvError::CounterOverflow(Message::new(text)).into());
        };
        self.store(&r.key, state, Some(Bytes::copy_from_slice(&value.to_be_bytes())), r.sequence)?;
        Ok(Reply::Increment(IncrementReply { value }))
    }
}

/// The counter in a value; absent is 0.
pub(super) fn counter(value: Option<&Bytes>) -> Result<i64, Stop> {
    let Some(value) = value else { return Ok(0) };
    let bytes: [u8; 8] = value[..].try_into().map_err(|_| {
        KvError::invalid(format!("a value of {} bytes is no counter, which has 8", value.len()))
    })?;
    Ok(i64::from_be_bytes(bytes))
}
