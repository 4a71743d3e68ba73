//! Applies a range's log: deterministic, without a clock, the same on every replica.
//!
//! ```text
//! run of entries -> judge each by lease sequence and lease index -> one write of the store -> tell waiters
//! ```
//! Pure but for its caller: [`Run`] decides, `Replica` writes and tells.

use super::{
    invariants::{self, Violation},
    proposals::{Fate, Place},
    state::{self, AppliedState, LeaseState, LocalState},
};
use crate::raft::EntryPayload;
use crate::raft::{Entry, StoredMembership};
use kv::{
    Lease, RangeDescriptor, ReplicaDescriptor, ReplicaId, ReplicaKind, Timestamp,
    command::{
        COMMAND_VERSION, Change, Command, Freeze, Keyspace, LeaseChange, Merge, Split, WriteBatch, WriteIter,
    },
    descriptor::Frozen,
    lock_handover::LockHandover,
};
use prost::Message;
use std::sync::Arc;

/// A committed entry that this build cannot apply: the replica stops by name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    #[error("command at {index} does not decode: {why}")]
    Decode { index: u64, why: String },
    #[error("command at {index} is of version {got}, this build knows {COMMAND_VERSION}")]
    Version { index: u64, got: u32 },
    #[error("command at {index} is for range {got}")]
    OtherRange { index: u64, got: u64 },
    #[error("command at {index} writes to the keyspace {keyspace:?}, which only apply may")]
    Keyspace { index: u64, keyspace: Keyspace },
    #[error("entry {index}: {why}")]
    Violation { index: u64, why: Violation },
}

/// A log entry with its command, which is decoded only once.
pub struct Decoded {
    entry: Entry,
    /// `None`: the entry carries no command. Judging the entry reports an error.
    command: Option<Result<Command, prost::DecodeError>>,
}

impl Decoded {
    pub fn new(entry: Entry) -> Decoded {
        let command = match &entry.payload {
            EntryPayload::Normal(data) => Some(Command::decode(data.0.clone())),
            _ => None,
        };
        Decoded { entry, command }
    }

    /// The command and its encoded size, if the entry has a valid one.
    pub(super) fn command(&self) -> Option<(&Command, usize)> {
        match (&self.command, &self.entry.payload) {
            (Some(Ok(command)), EntryPayload::Normal(data)) => Some((command, data.0.len())),
            _ => None,
        }
    }
}

/// Whether a lease may follow `current`. The one rule by which leases change; see `kv::lease`.
pub fn may_follow(current: &Lease, range: &RangeDescriptor, change: &LeaseChange) -> bool {
    let new = &change.lease;
    let holder = |r: &ReplicaDescriptor| r.replica_id == new.replica_id && r.store_id == new.store_id;
    // A learner may vote already: the group is ahead of the descriptor until the change is complete.
    if !range.replicas.iter().any(|r| holder(r) && !r.is_witness && (r.votes() || r.is(ReplicaKind::Learner)))
    {
        return false;
    }
    if new.expiration <= new.start {
        return false;
    }
    if new.sequence == current.sequence {
        // An extension.
        return current.sequence > 0
            && new.replica_id == current.replica_id
            && new.start == current.start
            && (new.is_renewable() || !current.is_renewable())
            && new.expiration >= current.expiration;
    }
    new.sequence == current.sequence + 1 && (change.transfer || new.start >= current.expiration)
}

/// What a run of entries does beside the store's rows, for the replica to carry out after the write.
#[derive(Debug)]
pub enum Effect {
    Decided(Place, Fate),
    /// A new lease, an extended one, or a given one; with the summary and the locks that came with it.
    Lease(LeaseState, Option<LockHandover>),
    Descriptor(Arc<RangeDescriptor>),
    /// A right half is to be born.
    Split(Box<(Split, LocalState)>),
    /// This neighbour is absorbed. The wider descriptor follows, and then the new lease.
    Merge(Box<RangeDescriptor>),
    /// The data is to be hashed for this comparison, whose command is at `index`.
    Compare {
        id: u64,
        index: u64,
    },
}

/// A range's applied state as a run of entries changes it.
#[derive(Clone, Debug)]
pub struct Applying {
    pub descriptor: Arc<RangeDescriptor>,
    pub lease: LeaseState,
    pub applied: AppliedState,
    pub membership: StoredMembership,
    pub term_starts: Arc<state::TermStarts>,
}

/// A run: what to write and what to tell.
#[derive(Default, Debug)]
pub struct Run {
    pub batches: Vec<WriteBatch>,
    /// Each with the span that its keys must lie in; see `blocks`.
    pub blocks: Vec<(kv::block::Block, kv::Span)>,
    pub effects: Vec<Effect>,
    /// Local rows besides the applied state.
    local: WriteBatch,
}

impl Run {
    /// The ranges that its splits make.
    pub(super) fn right_halves(&self) -> Vec<(kv::RangeId, kv::Span)> {
        let splits = self.effects.iter().filter_map(|effect| match effect {
            Effect::Split(split) => Some(&split.0),
            _ => None,
        });
        splits.map(|split| (split.right.id(), split.right.span.clone())).collect()
    }

    /// The range that it absorbs. There is one at most, because a merge is proposed only when every replica has applied the last.
    pub(super) fn absorbed(&self) -> Option<RangeDescriptor> {
        self.effects.iter().find_map(|effect| match effect {
            Effect::Merge(right) => Some(RangeDescriptor::clone(right)),
            _ => None,
        })
    }
}

impl Applying {
    pub fn of(local: &LocalState) -> Applying {
        Applying {
            descriptor: Arc::new(local.descriptor.clone()),
            lease: local.lease.clone(),
            applied: local.applied,
            membership: local.membership.clone(),
            term_starts: Arc::new(local.term_starts.clone()),
        }
    }

    /// Decides what a run of entries does, without changing anything yet.
    pub(super) fn judge(&self, entries: Vec<Decoded>) -> Result<(Applying, Run), ApplyError> {
        let (mut next, mut run) = (self.clone(), Run::default());

        // openraft may ask again for what a former run has written.
        let applied = self.applied.log_id().index;
        for decoded in entries.into_iter().skip_while(|decoded| decoded.entry.log_id.index <= applied) {
            let entry = &decoded.entry;
            let broken = |why| ApplyError::Violation { index: entry.log_id.index, why };
            invariants::entry_follows(&entry.log_id, &next.applied.log_id()).map_err(broken)?;
            if entry.log_id.committed_leader_id() != next.applied.log_id().committed_leader_id() {
                Arc::make_mut(&mut next.term_starts).push(&entry.log_id);
                next.term_starts.put(&mut run.local, next.descriptor.id());
            }
            next.entry(decoded, &mut run)?;
        }

        let index = next.applied.log_id().index;
        invariants::advances(self, &next).map_err(|why| ApplyError::Violation { index, why })?;
        Ok((next, run))
    }

    /// Judges one entry.
    ///
    /// # Errors
    /// The replica must stop: it can neither apply nor skip the entry.
    pub fn entry(&mut self, Decoded { entry, command }: Decoded, run: &mut Run) -> Result<(), ApplyError> {
        if let Some(command) = command {
            let index = entry.log_id.index;
            self.command(index, command.map_err(|e| ApplyError::Decode { index, why: e.to_string() })?, run)?;
        } else if let EntryPayload::Membership(membership) = entry.payload {
            self.membership = StoredMembership::new(Some(entry.log_id), membership);
            state::put_membership(&mut run.local, self.descriptor.id(), &self.membership);
        }
        self.applied.set_log_id(&entry.log_id);
        Ok(())
    }

    fn command(&mut self, index: u64, mut c: Command, run: &mut Run) -> Result<(), ApplyError> {
        if c.version != COMMAND_VERSION {
            return Err(ApplyError::Version { index, got: c.version });
        }
        if c.range_id != self.descriptor.range_id {
            return Err(ApplyError::OtherRange { index, got: c.range_id });
        }
        let broken = |why| ApplyError::Violation { index, why };
        if let Some(Change::Repair(repair)) = &c.change {
            self.describe(repair.applied_to(&self.descriptor), run);
            return Ok(());
        }
        let current = c.lease_sequence == self.lease.lease.sequence && self.descriptor.frozen.is_none();
        match &c.change {
            Some(Change::Lease(change)) => {
                if current
                    && may_follow(&self.lease.lease, &self.descriptor, change)
                    && self.respects_renewals(change)
                {
                    invariants::lease_change(change, &self.lease.lease).map_err(broken)?;
                    self.lease_change(change.clone(), run);
                }
                return Ok(());
            }
            Some(Change::Compare(id)) => {
                run.effects.push(Effect::Compare { id: *id, index });
                return Ok(());
            }
            Some(Change::Thaw(generation)) => {
                self.thaw(*generation, run);
                return Ok(());
            }
            Some(Change::Freeze(_) | Change::Merge(_)) if !current => return Ok(()),
            Some(Change::Freeze(freeze)) => return self.freeze(freeze, run).map_err(broken),
            Some(Change::Merge(merge)) => return self.merge(merge, run).map_err(broken),
            Some(Change::Split(_) | Change::Descriptor(_) | Change::Repair(_) | Change::Clear(_)) | None => {}
        }
        let place = (c.lease_sequence, c.lease_index);
        if !current || c.lease_index <= self.applied.lease_index {
            run.effects.push(Effect::Decided(place, Fate::Dropped));
            return Ok(());
        }
        crate::compress::expand_command(&mut c)
            .map_err(|e| ApplyError::Decode { index, why: e.to_string() })?;
        let (batch, newest) = decode_writes(index, &c.writes)?;
        invariants::command(&c, &self.descriptor).map_err(broken)?;

        self.applied.lease_index = c.lease_index;
        self.applied.closed.forward(c.closed);
        self.applied.bytes = self.applied.bytes.saturating_add_signed(c.bytes_delta);
        self.applied.collected_below.forward(c.collect_below.unwrap_or(Timestamp::ZERO));
        self.note_newest(c.blocks.iter().map(|block| block.at).fold(newest, Timestamp::max));
        if !batch.is_empty() {
            run.batches.push(batch);
        }
        run.blocks.extend(c.blocks.into_iter().map(|block| (block, self.descriptor.span.clone())));
        match c.change {
            Some(Change::Split(split)) => self.split(split, run),
            Some(Change::Clear(span)) => run.batches.push(crate::cleared::record(&span)),
            Some(Change::Descriptor(d)) if d.generation > self.descriptor.generation => self.describe(d, run),
            _ => {}
        }
        run.effects.push(Effect::Decided(place, Fate::Applied));
        Ok(())
    }

    /// Whether a lease that takes over from a renewable one rests on an inquiry in the term of its own entry. The previous entry has
    /// that term too, because each leader begins with a blank one.
    fn respects_renewals(&self, change: &LeaseChange) -> bool {
        let current = &self.lease.lease;
        let takes_over = change.lease.sequence != current.sequence && !change.transfer;
        !takes_over
            || !current.is_renewable()
            || change.inquiry_term == self.applied.log_id().committed_leader_id().term
    }

    fn note_newest(&mut self, written: Timestamp) {
        self.applied.newest = self.applied.newest_under(&self.lease.lease).map(|newest| newest.max(written));
    }

    fn lease_change(&mut self, change: LeaseChange, run: &mut Run) {
        let extension = change.lease.sequence == self.lease.lease.sequence;
        let read_summary =
            if extension { self.lease.read_summary } else { change.read_summary.unwrap_or(Timestamp::ZERO) };
        self.lease = LeaseState { lease: change.lease, read_summary };
        self.note_newest(Timestamp::ZERO);
        state::put_lease(&mut run.local, self.descriptor.id(), &self.lease);
        run.effects.push(Effect::Lease(self.lease.clone(), change.locks));
    }
    fn describe(&mut self, descriptor: RangeDescriptor, run: &mut Run) {
        state::put_descriptor(&mut run.local, &descriptor);
        self.descriptor = Arc::new(descriptor);
        run.effects.push(Effect::Descriptor(self.descriptor.clone()));
    }
    fn split(&mut self, split: Split, run: &mut Run) {
        let right_bytes = split.right_bytes.min(self.applied.bytes);
        self.applied.bytes -= right_bytes;
        // The right half inherits the lease: the same holder, by its replica id there, until the same time.
        let mut lease = self.lease.clone();
        let holder = split.right.replica_on(lease.lease.store());
        lease.lease.replica_id = holder.map_or(0, |r| r.replica_id);
        lease.read_summary = split.read_summary;
        let mut right = LocalState::new(
            split.right.clone(),
            ReplicaId(split.right_leader),
            lease,
            self.applied.closed,
            right_bytes,
        );
        right.applied.collected_below = self.applied.collected_below;
        right.applied.newest = self.applied.newest;
        self.describe(split.left.clone(), run);
        right.put(&mut run.local);
        run.effects.push(Effect::Split(Box::new((split, right))));
    }

    fn freeze(&mut self, freeze: &Freeze, run: &mut Run) -> Result<(), Violation> {
        if freeze.generation == self.descriptor.generation {
            invariants::lease_change(&freeze.lease, &self.lease.lease)?;
            self.set_frozen(Some(freeze.frozen), run);
            self.lease_change(freeze.lease.clone(), run);
        }
        Ok(())
    }

    fn thaw(&mut self, generation: u64, run: &mut Run) {
        if generation == self.descriptor.generation && self.descriptor.frozen.is_some() {
            self.set_frozen(None, run);
        }
    }

    fn set_frozen(&mut self, frozen: Option<Frozen>, run: &mut Run) {
        let generation = self.descriptor.generation + 1;
        self.describe(
            RangeDescriptor { generation, frozen, ..RangeDescriptor::clone(&self.descriptor) },
            run,
        );
    }

    fn merge(&mut self, merge: &Merge, run: &mut Run) -> Result<(), Violation> {
        if merge.right.frozen != Some(Frozen::of(&self.descriptor)) {
            return Ok(());
        }
        invariants::merge(merge, &self.descriptor, &self.lease.lease)?;

        self.applied.bytes = self.applied.bytes.saturating_add(merge.right_bytes);
        self.applied.collected_below.forward(merge.right_collected_below);
        self.note_newest(merge.right_newest);
        state::remove_rows(&mut run.local, merge.right.id(), state::NEVER_AGAIN);
        run.effects.push(Effect::Merge(Box::new(merge.right.clone())));
        self.describe(merge.merged.clone(), run);
        self.lease_change(merge.lease.clone(), run);
        Ok(())
    }

    /// Ends a run: all of it is one write.
    pub fn finish(&self, mut run: Run) -> (Vec<WriteBatch>, Vec<Effect>) {
        state::put_applied(&mut run.local, self.descriptor.id(), &self.applied);
        run.batches.push(run.local);
        (run.batches, run.effects)
    }
}

/// The writes, and the timestamp of the newest version among them.
fn decode_writes(index: u64, bytes: &[u8]) -> Result<(WriteBatch, Timestamp), ApplyError> {
    let (mut count, mut newest) = (0, Timestamp::ZERO);
    for write in WriteIter::new(bytes) {
        let write = write.map_err(|e| ApplyError::Decode { index, why: e.to_string() })?;
        if matches!(write.keyspace, Keyspace::Local | Keyspace::Store) {
            return Err(ApplyError::Keyspace { index, keyspace: write.keyspace });
        }
        if write.keyspace == Keyspace::Versions
            && let Ok((_, at)) = kv::mvcc::split_version_key(write.key)
        {
            newest.forward(at);
        }
        count += 1;
    }

    let mut batch = WriteBatch::default();
    batch.append_flat(bytes, count);
    Ok((batch, newest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{Data, log_id};
    use kv::{ReplicaDescriptor, Span};

    fn range() -> RangeDescriptor {
        let replicas = [(11, 1), (12, 2), (13, 3)];
        RangeDescriptor {
            range_id: 7,
            generation: 1,
            span: Span::new(&b"a"[..], &b"z"[..]),
            replicas: replicas
                .map(|(replica_id, store_id)| ReplicaDescriptor {
                    replica_id,
                    store_id,
                    kind: 0,
                    is_witness: false,
                })
                .into(),
            next_replica_id: 14,
            domicile_id: 16,
            wishes: None,
            end_made_at: 0,
            frozen: None,
        }
    }
    fn t(n: u64) -> Timestamp {
        Timestamp::new(n, 0)
    }
    fn lease(sequence: u64, replica_id: u64, start: u64, expiration: u64) -> Lease {
        Lease {
            sequence,
            replica_id,
            store_id: replica_id - 10,
            start: t(start),
            expiration: t(expiration),
            kind: 0,
        }
    }
    fn applying() -> Applying {
        Applying::of(&LocalState::new(range(), ReplicaId(11), LeaseState::default(), Timestamp::ZERO, 1000))
    }
    fn command(lease_sequence: u64, lease_index: u64, change: Option<Change>) -> Command {
        let mut writes = WriteBatch::default();
        writes.put(Keyspace::Versions, &kv::mvcc::version_key(b"k", t(15)), b"v");
        Command {
            version: COMMAND_VERSION,
            range_id: 7,
            lease_sequence,
            lease_index,
            writes: if change.is_none() { writes.into_bytes() } else { kv::Bytes::new() },
            change,
            ..Default::default()
        }
    }
    fn entry(index: u64, command: &Command) -> Entry {
        Entry {
            log_id: log_id(2, 11, index),
            payload: EntryPayload::Normal(Data(command.encode_to_vec().into())),
        }
    }
    fn give(a: &mut Applying, index: u64, c: Command) -> Result<(Vec<WriteBatch>, Vec<Effect>), ApplyError> {
        let entry = entry(index, &c);
        let mut run = Run::default();
        a.entry(Decoded::new(entry), &mut run)?;
        Ok(a.finish(run))
    }
    fn change(lease: Lease, transfer: bool) -> Option<Change> {
        Some(Change::Lease(LeaseChange { lease, transfer, ..Default::default() }))
    }

    #[test]
    fn a_lease_follows_only_what_has_ended_or_was_given() {
        let (range, held) = (range(), lease(3, 11, 100, 200));
        let ok = |new: Lease, transfer| {
            may_follow(&held, &range, &LeaseChange { lease: new, transfer, ..Default::default() })
        };
        assert!(ok(lease(3, 11, 100, 300), false), "extension");
        assert!(!ok(lease(3, 11, 100, 150), false), "shortened");
        assert!(!ok(lease(3, 12, 100, 300), false), "extension by another");
        assert!(!ok(lease(3, 11, 150, 300), false), "extension with another start");
        assert!(!ok(lease(4, 12, 199, 300), false), "overlaps");
        assert!(ok(lease(4, 12, 200, 300), false), "expiration is exclusive");
        assert!(ok(lease(4, 12, 150, 300), true), "transfer");
        assert!(!ok(lease(5, 12, 200, 300), false), "skips a sequence");
        assert!(!ok(lease(4, 14, 200, 300), false), "not a replica");
        assert!(may_follow(
            &Lease::default(),
            &range,
            &LeaseChange { lease: lease(1, 12, 5, 10), ..Default::default() }
        ));
    }

    #[test]
    fn a_renewable_lease_is_taken_over_only_after_an_inquiry_in_the_same_term() {
        let mut a = applying();
        let renewable = Lease { kind: kv::lease::LeaseKind::Renewable as i32, ..lease(1, 11, 10, 20) };
        give(&mut a, 11, command(0, 0, change(renewable.clone(), false))).unwrap();
        give(&mut a, 12, command(1, 0, change(lease(1, 11, 10, 30), false))).unwrap();

        for inquiry_term in 0..=2 {
            assert_eq!(a.lease.lease, renewable);
            let next = LeaseChange { lease: lease(2, 12, 40, 50), inquiry_term, ..Default::default() };
            give(&mut a, 13 + inquiry_term, command(1, 0, Some(Change::Lease(next)))).unwrap();
        }
        assert_eq!(a.lease.lease.sequence, 2);
    }

    #[test]
    fn commands_of_another_lease_or_an_old_index_are_dropped() {
        let mut a = applying();
        give(&mut a, 11, command(0, 0, change(lease(1, 11, 10, 20), false))).unwrap();
        let (batches, effects) = give(&mut a, 12, command(1, 5, None)).unwrap();
        assert_eq!(batches.len(), 2);
        assert!(matches!(effects[..], [Effect::Decided((1, 5), Fate::Applied)]));
        for stale in [command(0, 6, None), command(1, 5, None), command(1, 4, None), command(2, 6, None)] {
            let (batches, effects) = give(&mut a, 13, stale).unwrap();
            assert_eq!(batches.len(), 1, "only the applied state");
            assert!(matches!(effects[..], [Effect::Decided(_, Fate::Dropped)]));
        }
        assert_eq!((a.applied.lease_index, a.applied.log_id().index), (5, 13));
    }

    #[test]
    fn a_split_gives_the_right_half_the_lease_and_the_summary() {
        let mut a = applying();
        give(&mut a, 11, command(0, 0, change(lease(1, 12, 10, 20), false))).unwrap();
        let mut left = range();
        left.span.end = "m".into();
        left.generation = 2;
        let mut right = range();
        right.range_id = 8;
        right.span.start = "m".into();
        right.replicas.iter_mut().for_each(|r| r.replica_id += 10);
        let split = Split { left, right, read_summary: t(15), right_leader: 22, right_bytes: 400 };
        let (_, effects) = give(&mut a, 12, command(1, 1, Some(Change::Split(split)))).unwrap();
        let born = effects.into_iter().find_map(|e| match e {
            Effect::Split(b) => Some(b.1),
            _ => None,
        });
        let born = born.unwrap();
        assert_eq!((born.lease.lease.replica_id, born.lease.lease.sequence), (22, 1));
        assert_eq!((born.lease.read_summary, born.applied.bytes, a.applied.bytes), (t(15), 400, 600));
        assert_eq!(born.applied.log_id(), log_id(1, 22, 10));
        assert_eq!(a.descriptor.span.end, "m");
    }

    fn given(lease: Lease) -> LeaseChange {
        LeaseChange { read_summary: Some(lease.start), lease, transfer: true, ..Default::default() }
    }

    #[test]
    fn a_frozen_range_applies_nothing_until_it_thaws() {
        let mut a = applying();
        give(&mut a, 11, command(0, 0, change(lease(1, 11, 10, 20), false))).unwrap();
        let freeze = Freeze { generation: 1, frozen: Frozen::default(), lease: given(lease(2, 11, 15, 16)) };
        give(&mut a, 12, command(1, 0, Some(Change::Freeze(Box::new(freeze))))).unwrap();

        let late = [
            command(1, 1, None),
            command(2, 2, None),
            command(2, 0, change(lease(3, 12, 30, 40), false)),
            command(2, 0, Some(Change::Thaw(1))),
        ];
        for dropped in late {
            assert_eq!(give(&mut a, 13, dropped).unwrap().0.len(), 1, "only the applied state");
            assert!(a.descriptor.frozen.is_some() && a.lease.lease.sequence == 2);
        }

        give(&mut a, 14, command(0, 0, Some(Change::Thaw(2)))).unwrap();
        give(&mut a, 15, command(2, 0, change(lease(3, 12, 30, 40), false))).unwrap();
        assert_eq!((a.descriptor.frozen, a.descriptor.generation, a.lease.lease.sequence), (None, 3, 3));
    }

    #[test]
    fn only_the_generation_for_which_a_neighbour_is_frozen_absorbs_it() {
        let merge_at = |left_generation| {
            let frozen = Some(Frozen { left_id: 7, left_generation });
            let span = Span::new("z", "zz");
            let right = RangeDescriptor { range_id: 8, generation: 5, span, frozen, ..range() };
            let merge = Merge {
                merged: range().merged_with(&right),
                right,
                lease: given(lease(9, 11, 15, 30)),
                right_bytes: 24,
                right_collected_below: t(3),
                right_newest: Timestamp::MAX,
            };
            command(1, 0, Some(Change::Merge(Box::new(merge))))
        };
        let mut a = applying();
        give(&mut a, 11, command(0, 0, change(lease(1, 11, 10, 20), false))).unwrap();
        assert!(give(&mut a, 12, merge_at(0)).unwrap().1.is_empty());

        let (_, effects) = give(&mut a, 13, merge_at(1)).unwrap();
        assert!(matches!(effects[..], [Effect::Merge(_), Effect::Descriptor(_), Effect::Lease(..)]));
        assert_eq!((&a.descriptor.span, a.descriptor.generation), (&Span::new("a", "zz"), 6));
        assert_eq!((a.applied.bytes, a.applied.collected_below), (1_024, t(3)));
        assert_eq!(a.applied.newest, Some(Timestamp::MAX));
    }

    #[test]
    fn the_newest_version_is_bounded_by_the_first_lease_and_then_followed() {
        let mut a = applying();
        assert_eq!(a.applied.newest_under(&a.lease.lease), None);
        give(&mut a, 11, command(0, 0, change(lease(1, 11, 10, 20), false))).unwrap();
        give(&mut a, 12, command(1, 1, None)).unwrap();
        let bound = a.applied.newest.unwrap();
        assert!(bound > t(20));

        let mut late = command(1, 2, None);
        late.blocks.push(kv::block::BlockBuilder::default().finish(bound.next()));
        give(&mut a, 13, late).unwrap();
        assert_eq!(a.applied.newest, Some(bound.next()));
    }

    #[test]
    fn what_cannot_be_applied_stops_the_replica() {
        let mut a = applying();
        let mut other = command(0, 1, None);
        other.range_id = 9;
        assert!(matches!(give(&mut a, 11, other), Err(ApplyError::OtherRange { .. })));
        let mut newer = command(0, 1, None);
        newer.version += 1;
        assert!(matches!(give(&mut a, 11, newer), Err(ApplyError::Version { .. })));
        let mut local = command(0, 1, None);
        let mut writes = WriteBatch::default();
        writes.put(Keyspace::Local, b"x", b"y");
        local.writes = writes.into_bytes();
        assert!(matches!(give(&mut a, 11, local), Err(ApplyError::Keyspace { .. })));
    }
}
