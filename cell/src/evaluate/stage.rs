//! Stage: lays the intents of one part of a staged commit together with its vote, or does nothing (`kv::staged`).
//!
//! A repeated batch gets the stored vote. A copy that arrives after the votes are gone is refused by the commit's own versions.

use super::{Evaluator, LockChange, Stop};
use crate::mvcc::Holder;
use kv::{
    BatchRequest, Bytes, Key, KvError, Reply, Request, Timestamp,
    command::Keyspace,
    mvcc::{self, IntentValue, LockRecord, LockStrength},
    reply::DoneReply,
    staged::{STAGE_WITHIN_NS, Stage, Vote},
};

/// A request of a staged batch.
struct Write<'b> {
    key: &'b Key,
    value: Option<&'b Bytes>,
    expected: Option<&'b Option<Bytes>>,
    read_at: Timestamp,
    log: &'b Bytes,
}

fn writes_of<'b>(batch: &'b BatchRequest, stage: &Stage) -> Option<Vec<Write<'b>>> {
    let write = |(request, &read_at): (&'b Request, &Timestamp)| match request {
        Request::Put(r) => {
            Some(Write { key: &r.key, value: Some(&r.value), expected: None, read_at, log: &r.log })
        }
        Request::Delete(r) => Some(Write { key: &r.key, value: None, expected: None, read_at, log: &r.log }),
        Request::ConditionalPut(r) => Some(Write {
            key: &r.key,
            value: Some(&r.value),
            expected: Some(&r.expected),
            read_at,
            log: &r.log,
        }),
        _ => None,
    };
    let writes: Vec<_> = batch.iter().zip(&stage.read_at).map(write).collect::<Option<_>>()?;

    let is_whole = writes.len() + 1 == batch.requests.len() && *writes.first()?.key == stage.key;
    let has_others = stage.parts.iter().any(|part| *part != stage.key);
    (is_whole && has_others && writes.is_sorted_by_key(|write| write.key)).then_some(writes)
}

impl Evaluator<'_> {
    /// Evaluates a whole batch that ends with `stage`.
    pub(super) fn stage(&mut self, batch: &BatchRequest, stage: &Stage) -> Result<(), Stop> {
        let writes =
            writes_of(batch, stage).ok_or_else(|| KvError::invalid("a staged batch is malformed"))?;
        let marker = mvcc::marker_key(&stage.key, self.txn()?.id.twin());

        let at = match self.stored_vote(&marker)? {
            Some((vote, _)) => vote.at,
            None => self.vote(&writes, stage, &marker)?,
        };

        self.out.replies.resize(writes.len(), Reply::Done(DoneReply::default()).into());
        self.out.replies.push(Reply::Vote(Vote { at, ..Default::default() }).into());
        Ok(())
    }

    /// Returns the timestamp of the intents, or `None` and leaves nothing.
    fn vote(
        &mut self,
        writes: &[Write<'_>],
        stage: &Stage,
        marker: &[u8],
    ) -> Result<Option<Timestamp>, Stop> {
        if self.write_ts >= stage.commit_below
            || self.is_forbidden_future(self.write_ts)
            || self.input.now > stage.sent_at.add_ns(STAGE_WITHIN_NS)
        {
            return Ok(None);
        }

        let by_key = || writes.chunk_by(|a, b| a.key == b.key);
        for of_key in by_key() {
            if !self.stage_key(of_key, stage)? {
                self.workspace = crate::mvcc::Workspace::new(self.input.reader, false);
                self.out.locks.clear();
                return Ok(None);
            }
        }

        let mut vote = Vote {
            at: Some(self.write_ts),
            other_parts: stage.parts.iter().filter(|part| **part != stage.key).cloned().collect(),
            other_keys: by_key().skip(1).map(|of_key| of_key[0].key.clone()).collect(),
            is_announced: false,
        };
        if self.input.faults.vote_alone() {
            vote.other_parts = vec![stage.key.clone()];
        }
        self.workspace.put(Keyspace::Markers, marker, &vote.to_marker(self.input.now));
        Ok(vote.at)
    }

    /// Lays one intent for the writes of a key. Returns false if the key has changed or a condition fails.
    fn stage_key(&mut self, writes: &[Write<'_>], stage: &Stage) -> Result<bool, Stop> {
        let (key, read_at) = (writes[0].key, writes[0].read_at);
        let strength =
            writes.iter().fold(LockStrength::None, |all, w| all.strongest(LockStrength::of_write(w.value)));
        let (txn, state) = (self.txn()?, self.load(0, key, strength)?);
        if state.is_locked_by(txn).map_err(|e| self.stop(e, strength))? {
            return Ok(false); // a late copy: the transaction has gone on through its record
        }

        let mut value = None;
        if let Some((at, stored)) = state.newest() {
            if *at >= self.write_ts || (*at > read_at && !self.input.faults.trust_locks()) {
                return Ok(false);
            }
            value = stored.as_ref();
        }
        for write in writes {
            if let Some(expected) = write.expected
                && !self.are_equal(key, expected.as_deref(), value.map(|row| &row[..]))?
            {
                return Ok(false);
            }
            value = write.value;
        }

        let separated = self.separate(key, value.map(|row| &row[..]))?;
        let log = writes[writes.len() - 1].log.clone();
        let lock = LockRecord {
            txn_id: Bytes::copy_from_slice(&txn.id.twin().0),
            epoch: 0,
            timestamp: self.write_ts,
            strength: LockStrength::Intent as i32,
            history: vec![IntentValue { sequence: 1, value: separated.or_else(|| value.cloned()), log }],
            txn_start: stage.sent_at,
            vote_key: Some(stage.key.clone()),
        };
        self.out.adds_data |= value.is_some();
        self.out
            .locks
            .push(LockChange::Staged(key.clone(), Holder::of_record(&lock).map_err(Self::bad_row)?));
        state.put_lock(&mut self.workspace, &lock);
        Ok(true)
    }
}
