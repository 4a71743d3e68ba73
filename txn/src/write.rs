//! Writes: buffered until the transaction ends, or earlier when the buffer is full or a scan must see them.

use crate::{
    TxnError,
    buffer::{BufferedWrite, Check, WriteKind},
    coordinator::{Coordinator, REFRESHES_MAX},
    read::Values,
    state::{Phase, Requirement},
    view::View,
};
use kv::{Bytes, Key, KvError, Span, error::TxnAborted, mvcc::LockStrength, request::WaitPolicy};
use std::{collections::BTreeMap, sync::Arc};

/// Conditions that are looked at before their writes are sent; a statement with more sends the writes at once.
const CONDITIONS_MAX: usize = 16;
/// Keys that must be free are looked at together, and before the statement ends if there are so many.
const ABSENCES_MAX: usize = 4_000;

impl Coordinator {
    pub async fn write(self: &Arc<Self>, key: Key, kind: WriteKind, tag: u64) -> Result<(), TxnError> {
        if self.is_read_only() {
            return Err(TxnError::ReadOnly);
        }
        let full = {
            let state = &mut *self.state.lock();
            state.usable()?;
            let sequence = state.sequences.next();
            state.buffer.push(BufferedWrite { key, kind, sequence, tag });
            state.buffer.is_full()
        };
        if full { self.flush().await } else { Ok(()) }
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
        let found = self
            .get_at_ranges(&keys, LockStrength::None, WaitPolicy::Block, View::at(sequence), Values::None)
            .await?;
        let taken = open.drain(..).zip(found).find(|(_, reply)| reply.value.is_some());
        match taken {
            Some((Requirement { key, tag, .. }, _)) => Err(TxnError::ConditionFailed { tag, key }),
            None => Ok(()),
        }
    }
    /// Ends a statement of a transaction that goes on. Its client must hear now whether the conditions of its writes hold: they
    /// are looked at under locks, which keep them so.
    pub async fn end_statement(self: &Arc<Self>) -> Result<(), TxnError> {
        self.check_absences().await?;
        self.check_conditions().await?;
        self.check_required().await
    }

    async fn check_conditions(self: &Arc<Self>) -> Result<(), TxnError> {
        // After a flush beside this, the reads below would find the very writes that they check.
        let alone = self.flush_gate.lock().await;
        let (open, sequence) = {
            let state = self.state.lock();
            state.usable()?;
            (state.buffer.conditions().cloned().collect::<Vec<_>>(), state.sequences.last())
        };
        if open.is_empty() {
            return Ok(());
        }
        if open.len() > CONDITIONS_MAX {
            drop(alone);
            return self.flush().await;
        }
        // What earlier writes of this transaction have left is known here.
        let mut found: BTreeMap<u32, Option<Bytes>> = {
            let state = self.state.lock();
            let before =
                |w: &BufferedWrite| Some((w.sequence, state.buffer.value_at(&w.key, w.sequence - 1)?));
            open.iter().filter_map(before).collect()
        };
        let certain: Vec<u32> = found.keys().copied().collect();

        // The value that is in the way of a new row stays where it is.
        for values in [Values::None, Values::All] {
            let is_new = |w: &BufferedWrite| matches!(w.kind, WriteKind::Conditional { expected: None, .. });
            let unknown = open.iter().filter(|w| is_new(w) == (values == Values::None));
            let unknown = unknown.filter(|w| !found.contains_key(&w.sequence));
            let (writes, keys): (Vec<u32>, Vec<Key>) = unknown.map(|w| (w.sequence, w.key.clone())).unzip();
            let read = self
                .get_at_ranges(
                    &keys,
                    LockStrength::NoKeyUpdate,
                    WaitPolicy::Block,
                    View::at(sequence),
                    values,
                )
                .await?;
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
        Ok(())
    }
    /// Sends what is buffered, in parallel by range. A dropped or failed flush leaves the transaction usable for
    /// `rollback` and `rollback_to` only, because a part of the writes may be there.
    ///
    /// The writes stay in the buffer until all of them are there: reads beside this find them, and those from before a savepoint are
    /// sent again after `rollback_to`. Ranges know a repeated write by its sequence number.
    pub async fn flush(self: &Arc<Self>) -> Result<(), TxnError> {
        let _alone = self.flush_gate.lock().await;
        let writes = {
            let state = &mut *self.state.lock();
            state.usable()?;
            if state.buffer.is_empty() {
                return Ok(());
            }
            let writes = state.writes_to_send();
            state.tasks.check_sequence(newest(&writes))?;
            for w in &writes {
                state.footprint.lock(Span::point(w.key.clone()), true);
            }
            writes
        };
        self.start_heartbeat();
        let mut guard = IncompleteFlush { of: self, armed: true };
        self.confirm_alive(|| writes.iter().map(|w| w.key.clone()).collect()).await?;
        self.send_writes(&writes).await?;
        guard.armed = false;
        let state = &mut *self.state.lock();
        state.buffer.sent(newest(&writes));
        let (put, delete) = (state.strength(LockStrength::NoKeyUpdate), LockStrength::Exclusive);
        state.footprint.laid(writes.iter().map(|w| (&w.key, w.kind.value().map_or(delete, |_| put))));
        Ok(())
    }
    async fn send_writes(self: &Arc<Self>, writes: &[BufferedWrite]) -> Result<(), TxnError> {
        let newest = newest(writes);
        let mut may_forward = true;
        for _ in 0..REFRESHES_MAX {
            let error = {
                let gate = self.enter().await;
                let header = {
                    let state = self.state.lock();
                    state.usable()?;
                    let mut header = self.header(&state, newest, WaitPolicy::Block)?;
                    may_forward &= gate.may_forward(&state);
                    header.can_forward_read_ts = may_forward;
                    header.superseded = state.buffer.superseded(state.statement_start.sequence);
                    header
                };
                match self.send(header, writes.iter().map(BufferedWrite::request).collect()).await {
                    Ok(_) => return Ok(()),
                    // The transaction may go on with what the failure tells, so that must be a read at its own timestamp.
                    Err(KvError::ConditionFailed(_)) if may_forward => {
                        may_forward = false;
                        continue;
                    }
                    Err(KvError::ConditionFailed(failed)) => {
                        self.state.lock().statement_reads.insert(Span::point(failed.key.clone()));
                        KvError::ConditionFailed(failed)
                    }
                    Err(error) => error,
                }
            };
            self.react_to_write(error, writes).await?;
        }
        Err(self.too_many_refreshes())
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
                let write = write.or_else(|| writes.iter().find(|w| w.key == e.key));
                if write
                    .is_some_and(|w| matches!(w.kind, WriteKind::Conditional { check: Check::Passed, .. }))
                {
                    let reason = "an index was filled at a key whose lock it had lost".to_owned();
                    let aborted = KvError::TxnAborted(TxnAborted {
                        txn_id: Bytes::copy_from_slice(&self.id.0),
                        reason,
                    });
                    self.state.lock().mark_aborted(&aborted);
                    return Err(aborted.into());
                }
                Err(TxnError::ConditionFailed { tag: write.map_or(0, |w| w.tag), key: e.key })
            }
            e => self.react(e).await,
        }
    }
    pub fn too_many_refreshes(&self) -> TxnError {
        let retry_at = self.state.lock().write_ts;
        let reason = format!("others wrote first, {REFRESHES_MAX} times in a row");
        let source = KvError::TxnRetry(kv::error::TxnRetry { retry_at, reason, key: Key::new() });
        TxnError::Restart { retry_at, source }
    }
}

/// The sequence number of the last of some writes in the order of their calls.
fn newest(writes: &[BufferedWrite]) -> u32 {
    writes.last().map_or(0, |w| w.sequence)
}

/// Marks the transaction when a flush ends without success, by an error or by being dropped.
struct IncompleteFlush<'a> {
    of: &'a Coordinator,
    armed: bool,
}

impl Drop for IncompleteFlush<'_> {
    fn drop(&mut self) {
        let mut state = self.of.state.lock();
        if self.armed && matches!(state.phase, Phase::Active) {
            state.phase = Phase::FlushIncomplete;
        }
    }
}
