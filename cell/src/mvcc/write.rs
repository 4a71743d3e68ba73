//! Writes of one key: an intent of a transaction, or a committed version.

use super::{Conflict, Holder, MvccError, ReadAt, TxnView, Walk, Workspace, read};
use bytes::Bytes;
use kv::{
    Key, Span, Timestamp,
    command::Keyspace,
    mvcc::{self, IntentValue, LockRecord, LockStrength},
    transaction::SequenceRange,
};

/// What a write needs to know of its key, read once.
pub struct KeyState {
    key: Key,
    lock: Option<LockRecord>,
    /// Length of the lock as it is stored.
    lock_len: usize,
    newest: Option<read::Version>,
    /// The change log that the write brings along.
    log: Bytes,
}

impl KeyState {
    /// # Errors
    /// The store's.
    pub fn load(workspace: &Workspace<'_>, key: &Key) -> Result<KeyState, MvccError> {
        use crate::seam::StateReader;
        let bytes = workspace.get(Keyspace::Locks, key)?;
        let lock_len = bytes.as_ref().map_or(0, Bytes::len);
        let lock = bytes.map(|b| LockRecord::decode_from(&b)).transpose()?;
        let newest = read::version_at(workspace, key, Timestamp::MAX)?;
        Ok(KeyState { key: key.clone(), lock, lock_len, newest, log: Bytes::new() })
    }

    /// # Errors
    /// The lock does not decode.
    pub fn of(key: &Key, found: super::walk::Found) -> Result<KeyState, MvccError> {
        let lock_len = found.lock.as_ref().map_or(0, Bytes::len);
        let lock = found.lock.map(LockRecord::decode_shared).transpose()?;
        Ok(KeyState { key: key.clone(), lock, lock_len, newest: found.newest, log: Bytes::new() })
    }

    /// The states of ascending `keys` by one pass over the store, each at its place among `places`.
    ///
    /// # Errors
    /// The store's.
    pub fn load_all(
        reader: &dyn crate::seam::StateReader,
        keys: &[(&Key, usize)],
        places: usize,
    ) -> Result<Vec<Option<KeyState>>, MvccError> {
        let mut out: Vec<Option<KeyState>> = Vec::new();
        out.resize_with(places, || None);
        let (Some(first), Some(last)) = (keys.first(), keys.last()) else { return Ok(out) };
        let mut walk = Walk::new(reader, &Span::new(first.0.clone(), kv::key::next(last.0)));
        for (key, place) in keys {
            out[*place] = Some(KeyState::of(key, walk.find(key)?)?);
        }
        Ok(out)
    }

    /// Makes the write that follows the carrier of a change log, unless that is empty.
    pub fn carrying(self, log: &Bytes) -> KeyState {
        KeyState { log: log.clone(), ..self }
    }

    fn own_lock(&self, txn: Option<&TxnView>) -> Result<Option<&LockRecord>, MvccError> {
        match (&self.lock, txn) {
            (None, _) => Ok(None),
            (Some(lock), Some(txn)) if txn.id.0[..] == lock.txn_id[..] => {
                if lock.epoch > txn.epoch {
                    return Err(MvccError::StaleEpoch { got: txn.epoch, seen: lock.epoch });
                }
                Ok(Some(lock))
            }
            (Some(lock), _) => {
                let holder = Some(Holder::of_record(lock)?);
                Err(MvccError::Conflict(vec![Conflict { key: self.key.clone(), holder }]))
            }
        }
    }
    /// The value that a write of `sequence` has left already, if this is its repetition.
    ///
    /// # Errors
    /// `Conflict`, `StaleEpoch`.
    pub fn written_by(
        &self,
        txn: Option<&TxnView>,
        sequence: u32,
    ) -> Result<Option<Option<Bytes>>, MvccError> {
        let Some(lock) = self.own_lock(txn)?.filter(|l| txn.is_some_and(|t| t.epoch == l.epoch)) else {
            return Ok(None);
        };
        Ok(lock.history.iter().find(|v| v.sequence == sequence).map(|v| v.value.clone()))
    }

    /// Resolves a staged intent whose outcome is known. The write that follows replaces or removes the stored lock.
    ///
    /// # Errors
    /// The store is corrupt.
    pub fn resolve_staged(
        &mut self,
        workspace: &mut Workspace<'_>,
        ended: super::Ended<'_>,
    ) -> Result<(), MvccError> {
        let Some(lock) = self.lock.as_ref().filter(|lock| lock.vote_key.is_some()) else { return Ok(()) };
        let Some(record) = ended(lock.txn_id()?) else { return Ok(()) };

        if let Some(((at, value), written)) = read::concluded_version(lock, &record).zip(lock.history.last())
        {
            workspace.note_move(lock.timestamp, at);
            workspace.put(Keyspace::Versions, &mvcc::version_key(&self.key, at), &written.to_version());
            self.newest = self.newest.take().filter(|(newest, _)| *newest > at).or(Some((at, value)));
        }
        self.lock = None;
        Ok(())
    }

    /// # Errors
    /// `Conflict` if another transaction has an intent here; `StaleEpoch`.
    pub fn is_locked_by(&self, txn: &TxnView) -> Result<bool, MvccError> {
        Ok(self.own_lock(Some(txn))?.is_some())
    }

    pub fn newest(&self) -> Option<&read::Version> {
        self.newest.as_ref()
    }

    /// Where the key's intent lies; zero if it has none.
    pub fn intent_ts(&self) -> Timestamp {
        self.lock.as_ref().map_or(Timestamp::ZERO, |lock| lock.timestamp)
    }

    /// The value that a write of `sequence` finds: the newest there is.
    ///
    /// # Errors
    /// `Conflict`, `StaleEpoch`; `TooOld` if the newest committed version lies above the read timestamp.
    pub fn value_before(&self, at: &ReadAt<'_>, sequence: u32) -> Result<Option<Bytes>, MvccError> {
        if let (Some(lock), Some(txn)) = (self.own_lock(at.txn)?, at.txn)
            && lock.epoch == txn.epoch
            && let Some(own) = lock.value_at(sequence.saturating_sub(1), &txn.ignored)
        {
            return Ok(own.value.clone());
        }
        match &self.newest {
            None => Ok(None),
            Some((ts, value)) => {
                read::check_version(&self.key, *ts, &ReadAt { newest: true, ..*at })?;
                Ok(value.clone())
            }
        }
    }

    /// Drops from the intent all but the newest value of `superseded`. One deletion stays, for it gives the lock its strength.
    pub fn forget(&mut self, superseded: SequenceRange, txn: &TxnView) {
        let Some(lock) = self.lock.as_mut().filter(|lock| lock.txn_id[..] == txn.id.0[..]) else { return };
        let newest = lock.value_at(superseded.last, &txn.ignored).map(|v| v.sequence);
        let deletion = lock.history.iter().find(|v| v.value.is_none()).map(|v| v.sequence);
        lock.history
            .retain(|v| !superseded.contains(v.sequence) || [newest, deletion].contains(&Some(v.sequence)));
    }

    /// Lays an intent, and returns the timestamp, `write_ts` or above, below which the write must not commit. Repeating a write
    /// changes nothing.
    ///
    /// An intent that is there already stays where it lies. The coordinator may never hear of this write, roll it back, and commit
    /// the earlier value at the earlier timestamp: no reader above that may pass meanwhile.
    ///
    /// # Errors
    /// `Conflict`, `StaleEpoch`, `SequenceOrder`.
    pub fn put_intent(
        self,
        workspace: &mut Workspace<'_>,
        value: Option<Bytes>,
        sequence: u32,
        txn: &TxnView,
        write_ts: Timestamp,
    ) -> Result<Timestamp, MvccError> {
        let own = self.own_lock(Some(txn))?;
        let mut timestamp = write_ts;
        if let Some((newest, _)) = &self.newest {
            timestamp.forward(newest.next());
        }
        let lies_at = own.filter(|l| l.epoch == txn.epoch).map_or(timestamp, |l| l.timestamp);
        let mut history = Vec::new();
        if let Some(lock) = own.filter(|l| l.epoch == txn.epoch) {
            timestamp.forward(lock.timestamp);
            let last = lock.history.last().map_or(0, |v| v.sequence);
            if let Some(earlier) = lock.history.iter().find(|v| v.sequence == sequence) {
                if earlier.value == value {
                    return Ok(timestamp);
                }
                // The same statement wrote the key twice: its last value counts.
                if last > sequence {
                    return Err(MvccError::SequenceOrder { got: sequence, seen: last });
                }
            } else if last > sequence
                && lock.value_at(u32::MAX, &txn.ignored).is_some_and(|v| v.sequence > sequence)
            {
                return Err(MvccError::SequenceOrder { got: sequence, seen: last });
            }
            history.extend(
                lock.history
                    .iter()
                    .filter(|v| v.sequence < sequence && !txn.ignored.iter().any(|r| r.contains(v.sequence)))
                    .cloned(),
            );
        }
        history.push(IntentValue { sequence, value, log: self.log.clone() });
        let lock = LockRecord {
            txn_id: Bytes::copy_from_slice(&txn.id.0),
            epoch: txn.epoch,
            timestamp: lies_at,
            strength: LockStrength::Intent as i32,
            history,
            txn_start: txn.start_ts,
            vote_key: None,
        };
        self.put_lock(workspace, &lock);
        Ok(timestamp)
    }

    pub fn put_lock(&self, workspace: &mut Workspace<'_>, lock: &LockRecord) {
        if self.lock_len > 0 {
            workspace.replaces(&self.key, self.lock_len);
        }
        workspace.put(Keyspace::Locks, &self.key, &lock.encode_to_bytes());
    }

    /// Writes a committed version at `at`. `names_txn`: it says which transaction committed with it in one phase.
    ///
    /// # Errors
    /// `Conflict`; `OwnIntent`; `TooOld` if a version at or above `at` exists that this batch has not written.
    pub fn put_version(
        self,
        workspace: &mut Workspace<'_>,
        value: Option<Bytes>,
        txn: Option<&TxnView>,
        at: Timestamp,
        written_before: bool,
        names_txn: bool,
    ) -> Result<(), MvccError> {
        if self.own_lock(txn)?.is_some() {
            return Err(MvccError::OwnIntent);
        }
        if let Some((newest, _)) = &self.newest
            && (*newest > at || (*newest == at && !written_before))
        {
            return Err(MvccError::TooOld { key: self.key.clone(), actual: *newest });
        }
        if self.lock_len > 0 {
            workspace.delete(Keyspace::Locks, &self.key, self.lock_len); // see `resolve_staged`
        }
        let version = match txn.filter(|_| names_txn) {
            Some(txn) => mvcc::encode_one_phase_version(value.as_deref(), txn.id),
            None => mvcc::encode_version(value.as_deref()),
        };
        workspace.put(
            Keyspace::Versions,
            &mvcc::version_key(&self.key, at),
            &mvcc::with_log(version, &self.log),
        );
        Ok(())
    }
}
