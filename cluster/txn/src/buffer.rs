//! Writes that have not been sent yet.
//!
//! They stay here over the end of their statement, up to a bound. Reads of single keys are answered from here, and scans merge
//! them into their pages (`merge`). Sent together with the commit they need one phase if one range holds them all.

use crate::{flush::Flushing, packed::Packed};
use kv::{
    Bytes, Key, Request, Span,
    change_log::{HEAD_BYTES, is_log_key},
    key::INDEX_PREFIX_LEN,
    request::{ConditionalPut, Delete, Increment, Put},
    transaction::SequenceRange,
};
use std::cell::{Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes of keys and values that are buffered before they are sent without waiting for the statement's end.
pub(crate) const BUFFER_BYTES_MAX: usize = 2 << 20;
/// Writes that are buffered at most: one batch, and so one command per range.
pub(crate) const BUFFER_WRITES_MAX: usize = 4_000;
/// Up to this many writes, a look-up of one key searches the list and builds no index.
const UNINDEXED_WRITES_MAX: usize = 32;
/// A longer part of a change log stays a write of its own.
const JOINED_PART_BYTES_MAX: usize = 64 << 10;

/// What a write does with what is there.
#[derive(Clone, Debug)]
pub(crate) enum WriteKind {
    Put(Bytes),
    Delete,
    /// Writes only over `expected`.
    Conditional {
        value: Bytes,
        expected: Option<Bytes>,
        check: Check,
    },
    /// Adds one to a counter. Only a commit buffers it, so no read meets it here.
    Increment,
}

/// When a condition is looked at. The range always does so when the write is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Check {
    AtStatementEnd,
    WhenSent,
    /// It held under a lock when its statement ended. If that lock is lost, an index fill may put a version below the read,
    /// which no refresh finds.
    Passed,
}

impl WriteKind {
    /// What is there once it is written.
    pub fn value(&self) -> Option<&Bytes> {
        match self {
            WriteKind::Put(value) | WriteKind::Conditional { value, .. } => Some(value),
            WriteKind::Delete | WriteKind::Increment => None,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct BufferedWrite {
    pub key: Key,
    pub kind: WriteKind,
    pub sequence: u32,
    /// The caller's; comes back with `ConditionFailed`.
    pub tag: u64,
    /// See `Put::log`. Only a commit sets it.
    pub log: Bytes,
}

impl BufferedWrite {
    pub fn new(key: Key, kind: WriteKind, sequence: u32, tag: u64) -> BufferedWrite {
        BufferedWrite { key, kind, sequence, tag, log: Bytes::new() }
    }

    pub fn request(&self) -> Request {
        let (key, sequence, log) = (self.key.clone(), self.sequence, self.log.clone());
        match &self.kind {
            WriteKind::Put(value) => Request::Put(Put { key, value: value.clone(), sequence, log }),
            WriteKind::Increment => Request::Increment(Increment { key, by: 1, sequence }),
            WriteKind::Delete => Request::Delete(Delete { key, sequence, log }),
            WriteKind::Conditional { value, expected, .. } => Request::ConditionalPut(ConditionalPut {
                key,
                value: value.clone(),
                expected: expected.clone(),
                sequence,
                log,
            }),
        }
    }
    pub fn bytes(&self) -> usize {
        let value = match &self.kind {
            WriteKind::Put(v) => v.len(),
            WriteKind::Delete | WriteKind::Increment => 0,
            WriteKind::Conditional { value, expected, .. } => {
                value.len() + expected.as_ref().map_or(0, Bytes::len)
            }
        };
        self.key.len() + value + 64
    }
}

/// The effect of the buffered writes on one key of a scan.
pub(crate) struct OwnWrite {
    pub key: Key,
    /// `None`: the key is deleted.
    pub value: Option<Bytes>,
    /// The value may replace a stored one.
    pub is_update: bool,
    /// A write of this key has a condition that its statement has yet to check.
    pub is_unchecked: bool,
    /// The scan does not ask the range for this key.
    pub is_bypassed: bool,
}

impl OwnWrite {
    fn of(write: &BufferedWrite) -> OwnWrite {
        let kind = &write.kind;
        OwnWrite {
            key: write.key.clone(),
            value: kind.value().cloned(),
            is_update: matches!(kind, WriteKind::Put(_) | WriteKind::Conditional { expected: Some(_), .. }),
            is_unchecked: matches!(kind, WriteKind::Conditional { check: Check::AtStatementEnd, .. }),
            is_bypassed: false,
        }
    }
}

/// In the order of the calls. Either `writes` or `packed` is empty.
#[derive(Debug, Default)]
pub(crate) struct WriteBuffer {
    writes: Vec<BufferedWrite>,
    /// The keys and positions of a prefix of `writes`. Reads extend it, so a transaction that only writes does not pay for it.
    index: RefCell<BTreeSet<(Key, usize)>>,
    /// The sequence number of the write that last caused the buffer to be packed.
    packed_at: u32,
    /// See `join_logs`.
    joined_up_to: u32,
    /// How many savepoints and cursors lie at each sequence number.
    savepoints: BTreeMap<u32, usize>,
    bytes: usize,
    pub packed: Packed,
    /// See `Transaction::expect_stream`.
    pub is_stream: bool,
    /// Set by `Transaction::hold_writes`. Only the conditions up to this sequence number are due.
    pub held_up_to: Option<u32>,
    pub flushing: Option<Flushing>,
    /// Lets the packed writes outgrow one flush.
    growth: Option<OwnedSemaphorePermit>,
}

impl WriteBuffer {
    pub fn push(&mut self, write: BufferedWrite) {
        if self.is_packed() {
            return self.packed.push(&write);
        }
        self.bytes += write.bytes();
        self.writes.push(write);
    }

    pub fn is_packed(&self) -> bool {
        !self.packed.is_empty()
    }

    /// Packs these and all further writes, until the buffer is empty again. No block can hold an increment.
    pub fn pack(&mut self, statement_start: u32) {
        if self.writes.last().is_some_and(|write| matches!(write.kind, WriteKind::Increment)) {
            return;
        }

        self.drop_overwritten(statement_start);
        self.join_logs(statement_start);
        self.packed_at = self.writes.last().map_or(self.packed_at, |write| write.sequence);
        self.index.get_mut().clear();
        std::mem::take(&mut self.writes).iter().for_each(|write| self.packed.push(write));
        self.bytes = 0;
    }

    /// Takes one of `permits` unless it has one, and says whether it has.
    pub fn may_grow(&mut self, permits: &Arc<Semaphore>) -> bool {
        self.growth = self.growth.take().or_else(|| permits.clone().try_acquire_owned().ok());
        self.growth.is_some()
    }

    /// The lowest sequence number.
    pub fn oldest(&self) -> Option<u32> {
        let packed = || self.packed.firsts().map(|write| write.sequence).min();
        self.writes.first().map(|write| write.sequence).or_else(packed)
    }

    /// At least one key of each index that is written.
    pub fn sample_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.writes.iter().map(|write| &write.key[..]).chain(self.packed.firsts().map(|write| write.key))
    }

    pub fn is_full(&self) -> bool {
        self.bytes >= BUFFER_BYTES_MAX || self.writes.len() >= BUFFER_WRITES_MAX
    }
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty() && !self.is_packed()
    }
    /// None of them while the buffer is packed.
    pub fn writes(&self) -> &[BufferedWrite] {
        &self.writes
    }

    /// The keys of `writes` that a commit sends, provided that it finds carriers for its change logs.
    pub fn row_keys(&self) -> impl Iterator<Item = &Key> + Clone {
        self.writes.iter().map(|write| &write.key).filter(|key| !is_log_key(key))
    }

    fn complete_index(&self) -> Ref<'_, BTreeSet<(Key, usize)>> {
        let indexed = self.index.borrow().len();
        assert!(indexed <= self.writes.len(), "the index forgets the writes that leave the buffer");
        self.index
            .borrow_mut()
            .extend((indexed..self.writes.len()).map(|at| (self.writes[at].key.clone(), at)));
        self.index.borrow()
    }

    /// The unpacked writes up to `sequence` in `span`, by key and then from the oldest to the newest.
    fn indexed_in<'a>(
        &'a self,
        index: &'a BTreeSet<(Key, usize)>,
        span: &'a Span,
        sequence: u32,
    ) -> impl Iterator<Item = &'a BufferedWrite> {
        let within = index.range((span.start.clone(), 0)..).take_while(move |(key, _)| span.contains(key));
        within.map(move |(_, at)| &self.writes[*at]).filter(move |write| write.sequence <= sequence)
    }

    /// Whether a write up to `sequence` may lie in `span`.
    pub fn touches(&self, span: &Span, sequence: u32) -> bool {
        if self.is_packed() {
            return self.packed.may_touch(span, sequence);
        }
        self.writes.first().is_some_and(|oldest| oldest.sequence <= sequence)
            && self.indexed_in(&self.complete_index(), span, sequence).next().is_some()
    }

    /// The effect of the writes up to `sequence` on `span`, in key order. `None`: they include those of a large statement, which
    /// are too many to copy for each page.
    pub fn writes_in(&self, span: &Span, sequence: u32) -> Option<Vec<OwnWrite>> {
        if self.is_packed() && sequence >= self.packed_at && self.packed.may_touch(span, sequence) {
            return None;
        }

        let (index, packed) = (self.complete_index(), self.packed.writes_in(span, sequence));
        let mut newest: Vec<OwnWrite> = Vec::new();
        for mut write in self.indexed_in(&index, span, sequence).chain(&packed).map(OwnWrite::of) {
            if let Some(older) = newest.pop_if(|older| older.key == write.key) {
                write.is_unchecked |= older.is_unchecked;
            }
            newest.push(write);
        }
        Some(newest)
    }

    /// The value that the writes up to `sequence` leave at `key`; `None`: there is none here, the range knows.
    pub fn value_at(&self, key: &Key, sequence: u32) -> Option<Option<Bytes>> {
        if self.is_packed() {
            return self.packed.value_at(key, sequence);
        }
        let newest = if self.writes.len() <= UNINDEXED_WRITES_MAX {
            self.writes.iter().rfind(|w| w.sequence <= sequence && w.key == *key)?
        } else {
            let visible = self.writes.partition_point(|write| write.sequence <= sequence);
            let at = self.complete_index().range((key.clone(), 0)..(key.clone(), visible)).next_back()?.1;
            &self.writes[at]
        };
        Some(newest.kind.value().cloned())
    }

    /// Whether the writes leave a value at each of `keys`; `None`: there is no write here, the range knows.
    pub fn presence_of<'k>(&self, keys: impl Iterator<Item = &'k Key>) -> BTreeMap<&'k Key, Option<bool>> {
        keys.map(|key| (key, self.value_at(key, u32::MAX).map(|value| value.is_some()))).collect()
    }

    /// Notes that a rollback may return to `sequence`, or a cursor read there.
    pub fn mark_savepoint(&mut self, sequence: u32) {
        *self.savepoints.entry(sequence).or_default() += 1;
    }

    pub fn release_savepoint(&mut self, sequence: u32) {
        if let Some(count) = self.savepoints.remove(&sequence).filter(|count| *count > 1) {
            self.savepoints.insert(sequence, count - 1);
        }
    }

    /// The sequence numbers up to `statement_start` that are sent, and behind the newest savepoint among them.
    pub fn superseded(&self, statement_start: u32) -> Option<SequenceRange> {
        let last = statement_start.min(self.oldest()? - 1);
        let first = self.savepoints.range(..last).next_back().map_or(1, |(at, _)| at + 1);
        (first < last).then_some(SequenceRange { first, last })
    }

    /// Drops the plain writes that another plain write up to `sequence` replaces with no savepoint between them. Each would
    /// stay in the history of its intent.
    pub fn drop_overwritten(&mut self, sequence: u32) {
        let (mut replaced, mut dropped) = (BTreeSet::new(), BTreeSet::new());
        let mut next = sequence;
        for write in self.writes.iter().rev().filter(|write| write.sequence <= sequence) {
            if self.savepoints.range(write.sequence..next).next().is_some() {
                replaced.clear();
            }
            next = write.sequence;

            if matches!(write.kind, WriteKind::Conditional { .. }) {
                replaced.remove(&write.key);
            } else if !replaced.insert(&write.key) {
                dropped.insert(write.sequence);
            }
        }

        if !dropped.is_empty() {
            self.keep(|write| !dropped.contains(&write.sequence));
        }
    }

    /// Writes whose condition must be known at the end of their statement.
    pub fn conditions(&self) -> impl Iterator<Item = &BufferedWrite> {
        self.writes
            .iter()
            .take_while(|w| self.held_up_to.is_none_or(|last| w.sequence <= last))
            .filter(|w| matches!(w.kind, WriteKind::Conditional { check: Check::AtStatementEnd, .. }))
    }
    /// All conditions are known to hold, and their keys are locked. `certain`: the writes whose condition is about an own write.
    pub fn conditions_hold(&mut self, certain: &[u32]) {
        let last = self.held_up_to.unwrap_or(u32::MAX);
        for write in self.writes.iter_mut().take_while(|write| write.sequence <= last) {
            if let WriteKind::Conditional { value, check: check @ Check::AtStatementEnd, .. } =
                &mut write.kind
            {
                *check = Check::Passed;
                if certain.contains(&write.sequence) {
                    write.kind = WriteKind::Put(value.clone());
                }
            }
        }
    }
    /// Joins the short parts of each change log that no rollback can separate, since every nested statement seals one. The caller
    /// may send all writes next, so these parts are never joined again: a range could have one of them already.
    pub fn join_logs(&mut self, statement_start: u32) {
        let mut groups = BTreeMap::<(Key, Option<u32>), Vec<usize>>::new();
        for (at, write) in self.writes.iter().enumerate() {
            if is_log_key(&write.key)
                && write.sequence > self.joined_up_to
                && write.bytes() <= JOINED_PART_BYTES_MAX
            {
                let savepoint = self.savepoints.range(write.sequence..).next().map(|(at, _)| *at);
                let restart = Some(statement_start).filter(|start| *start >= write.sequence);
                let next_rollback = savepoint.into_iter().chain(restart).min();
                groups.entry((write.key.slice(..INDEX_PREFIX_LEN), next_rollback)).or_default().push(at);
            }
        }
        self.joined_up_to = self.writes.last().map_or(self.joined_up_to, |write| write.sequence);

        let mut dropped = BTreeSet::new();
        for group in groups.values().filter(|group| group.len() > 1) {
            let newest = group[group.len() - 1];
            let part = |at: usize| self.writes[at].kind.value().expect("a part of a log is a value");
            let mut joined = part(newest)[..HEAD_BYTES].to_vec();
            group.iter().for_each(|at| joined.extend_from_slice(&part(*at)[HEAD_BYTES..]));

            self.writes[newest].kind = WriteKind::Put(joined.into());
            dropped.extend(group.iter().filter(|at| **at != newest).map(|at| self.writes[*at].sequence));
        }
        if !dropped.is_empty() {
            self.keep(|write| !dropped.contains(&write.sequence));
        }
    }

    /// Lets the write at the position `carrier` carry `log`.
    pub fn carry(&mut self, carrier: usize, log: Bytes) {
        self.writes[carrier].log = log;
    }
    pub fn clear(&mut self) {
        *self = WriteBuffer::default();
    }
    /// Forgets the writes up to `sequence`, which lie at their ranges.
    pub fn sent(&mut self, sequence: u32) {
        self.packed.sent(sequence);
        self.keep(|w| w.sequence > sequence);
    }
    /// Drops what was written after `sequence`, and cancels a flush that runs beside its statement.
    pub fn truncate_after(&mut self, sequence: u32) {
        self.flushing = None;
        self.packed.truncate_after(sequence);
        self.keep(|w| w.sequence <= sequence);
    }
    pub fn keep(&mut self, wanted: impl Fn(&BufferedWrite) -> bool) {
        if !self.is_packed() {
            self.growth = None;
        }
        if let Some(first_dropped) = self.writes.iter().position(|write| !wanted(write)) {
            self.index.get_mut().retain(|(_, at)| *at < first_dropped);
        }
        self.writes.retain(wanted);
        self.bytes = self.writes.iter().map(BufferedWrite::bytes).sum();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(key: &'static str, sequence: u32) -> BufferedWrite {
        let kind = WriteKind::Put(Bytes::from_static(b"value"));
        BufferedWrite::new(Key::from_static(key.as_bytes()), kind, sequence, 0)
    }

    #[test]
    fn it_knows_when_it_is_full_and_what_it_touches() {
        let mut buffer = WriteBuffer::default();
        buffer.push(write("b", 1));
        buffer.push(write("d", 2));
        assert!(buffer.touches(&Span::new("a", "c"), 9));
        assert!(!buffer.touches(&Span::new("a", "c"), 0), "written later");
        assert!(!buffer.touches(&Span::new("b\0", "d"), 9));
        assert!(!buffer.is_full());
        buffer.truncate_after(1);
        assert!(!buffer.touches(&Span::point("d"), 9));
        for n in 0..BUFFER_WRITES_MAX as u32 {
            buffer.push(write("x", n));
        }
        assert!(buffer.is_full());
        buffer.sent(BUFFER_WRITES_MAX as u32 - 2);
        assert_eq!(buffer.writes().len(), 1, "written while the others were sent");
        assert!(!buffer.is_full());
    }

    #[test]
    fn parts_of_a_log_are_joined_once_and_not_across_a_savepoint() {
        let (id, mut buffer) = (kv::TxnId([1; 16]), WriteBuffer::default());
        let push = |buffer: &mut WriteBuffer, sequence: u32| {
            let key = kv::change_log::log_key(kv::DomicileId(16), 100, id, sequence);
            let part = kv::change_log::encode(id, kv::Timestamp::ZERO, &[sequence as u8]);
            buffer.push(BufferedWrite::new(key, WriteKind::Put(part), sequence, 0));
        };
        (1..=5).for_each(|sequence| push(&mut buffer, sequence));
        buffer.mark_savepoint(2);
        buffer.join_logs(4);
        push(&mut buffer, 6);
        buffer.join_logs(4);

        let steps = |write: &BufferedWrite| write.kind.value().unwrap()[HEAD_BYTES..].to_vec();
        let parts: Vec<Vec<u8>> = buffer.writes().iter().map(steps).collect();
        assert_eq!(parts, [vec![1, 2], vec![3, 4], vec![5], vec![6]]);
    }

    #[test]
    fn it_answers_for_the_keys_that_it_holds() {
        let mut buffer = WriteBuffer::default();
        buffer.push(write("b", 1));
        buffer.push(BufferedWrite { kind: WriteKind::Delete, ..write("b", 3) });
        let at = |sequence| buffer.value_at(&Key::from_static(b"b"), sequence);
        assert_eq!((at(0), at(2), at(3)), (None, Some(Some(Bytes::from_static(b"value"))), Some(None)));
        assert_eq!(buffer.value_at(&Key::from_static(b"c"), 9), None);
    }
}
