//! Cuts a range in two: where, and the command that does it.
//!
//! The right half's replicas are born on the same stores by apply; see `state` for the order of writes, and
//! `raft` for why `initialize` is not used.
//!
//! A range's size is never counted again as a whole. A split shares out in proportion what was written while it counted, and
//! a wrong size stays wrong. Older binaries left such sizes: near zero, after a split right behind a commit that wrote a
//! GLOBAL table.

use super::Replica;
use crate::{
    execute::Proposal,
    prefixes,
    seam::{StateReader, StoreError},
};
use kv::{
    KvError, Lease, RangeDescriptor, ReplicaDescriptor, Span, Timestamp,
    command::{Change, Keyspace, Split},
    key, mvcc,
};

/// A count is repeated if the range has changed by more than this part since. Otherwise the change is shared out
/// in proportion. Nothing corrects the size that a half is born with, and one that seems small is not cut.
const CHANGE_DIVISOR: u64 = 4;

/// Why a key is no place to cut a range.
fn refuse(range: &RangeDescriptor, at: &[u8]) -> Option<String> {
    let meta = key::index_span(range.domicile(), key::TABLE_META, 1);
    if !range.contains(at) || range.span.start == at {
        return Some(format!("{} is not inside the range {}", key::Redacted(at), range.id()));
    }
    if meta.start.as_ref() < at && at < meta.end.as_ref() {
        return Some("the meta span of a domicile is never cut".to_owned());
    }
    None
}

/// Where a range must be cut first: the meta span of a domicile becomes a range of its own.
pub fn meta_cut(range: &RangeDescriptor) -> Option<kv::Key> {
    let end = key::index_span(range.domicile(), key::TABLE_META, 1).end;
    (range.contains(&end) && range.span.start < end).then_some(end)
}

/// The first key at which at least `stop_at` bytes of versions lie before it, and the bytes of `span` up to there.
/// With `u64::MAX` it counts all of `span`. If it finds no key for another bound, its count means nothing.
fn measure(
    snapshot: &dyn StateReader,
    span: &Span,
    stop_at: u64,
) -> Result<(u64, Option<kv::Key>), StoreError> {
    let (version_bytes, stop) = measure_versions(snapshot, span, (snapshot, Timestamp::MAX), stop_at)?;
    if stop.is_none() && stop_at != u64::MAX {
        // There is no place for a cut, so nobody needs the size. The intents of a large load would take seconds to count.
        return Ok((version_bytes, None));
    }

    let passed = Span::new(span.start.clone(), stop.clone().unwrap_or_else(|| span.end.clone()));
    Ok((version_bytes + measure_locks(snapshot, &passed)?, stop))
}

/// Counts versions and their large values.
///
/// Leaves out the versions that have come since `snapshot` was taken. Their timestamp alone does not tell: a transaction that writes
/// a GLOBAL table commits in the future, also in its other ranges.
fn measure_versions(
    reader: &dyn StateReader,
    span: &Span,
    (snapshot, taken_at): (&dyn StateReader, Timestamp),
    stop_at: u64,
) -> Result<(u64, Option<kv::Key>), StoreError> {
    let mut values = snapshot.range(Keyspace::Values, &span.start, &span.end, false).peekable();
    let mut value_bytes_before = |end: &[u8]| -> Result<u64, StoreError> {
        std::iter::from_fn(|| values.next_if(|pair| !matches!(pair, Ok((key, _)) if key[..] >= *end)))
            .map(|pair| pair.map(|(key, value)| (key.len() + value.len()) as u64))
            .sum()
    };

    let (mut bytes, mut previous) = (0, Vec::new());
    for pair in reader.range(Keyspace::Versions, &span.start, &span.end, false) {
        let (stored_key, version) = pair?;
        let (key, at) =
            mvcc::split_version_key(&stored_key).map_err(|e| StoreError::Corrupt(e.to_string()))?;
        bytes += value_bytes_before(key)?;
        if bytes >= stop_at && previous != key && !previous.is_empty() {
            let border = if mvcc::is_tombstone(&version)? { unique_key(reader, key)? } else { key };
            return Ok((bytes, Some(kv::Key::copy_from_slice(border))));
        }

        key.clone_into(&mut previous);
        if at <= taken_at || snapshot.get(Keyspace::Versions, &stored_key)?.is_some() {
            bytes += (stored_key.len() + version.len()) as u64;
        }
    }
    Ok((bytes + value_bytes_before(&span.end)?, None))
}

/// The key whose distinct key `key` is, or else `key`. A border between the two would part the former from its versions (`prefixes`).
fn unique_key<'k>(reader: &dyn StateReader, key: &'k [u8]) -> Result<&'k [u8], StoreError> {
    let shorter = (0..key.len()).map(|len| &key[..len]);
    for unique in shorter.filter(|unique| prefixes::is_distinct_key(key, unique)) {
        // The seek begins behind all distinct keys, which may be many.
        let (start, end) = (key::prefix_end(&key[..=unique.len()]), mvcc::after_versions(unique));
        if let Some((found, _)) = reader.first(Keyspace::Versions, &start, &end)?
            && mvcc::split_version_key(&found)?.0 == unique
        {
            return Ok(unique);
        }
    }
    Ok(key)
}

/// Bytes of the intents and other locks in `span`. They count in the size of a range, and intents turn into versions.
fn measure_locks(snapshot: &dyn StateReader, span: &Span) -> Result<u64, StoreError> {
    let locks = snapshot.range(Keyspace::Locks, &span.start, &span.end, false);
    locks.map(|pair| pair.map(|(key, lock)| (key.len() + lock.len()) as u64)).sum()
}

/// The size of a right half, counted while writers went on.
pub(super) struct Measured {
    right: Span,
    right_bytes: u64,
    /// Of the whole range at that time.
    range_bytes: u64,
}

impl Measured {
    fn holds_for(&self, range_bytes: u64) -> bool {
        range_bytes.abs_diff(self.range_bytes) <= self.range_bytes / CHANGE_DIVISOR
    }

    /// The right half's share of a range that has `range_bytes` by now.
    fn share_of(&self, range_bytes: u64) -> u64 {
        let share =
            u128::from(range_bytes) * u128::from(self.right_bytes) / u128::from(self.range_bytes.max(1));
        u64::try_from(share).unwrap_or(range_bytes)
    }
}

fn corrupt(e: StoreError) -> KvError {
    KvError::Corrupt(kv::error::Message::new(e.to_string()))
}

impl Replica {
    /// A key in the middle of the range's bytes at which it may be cut, if there is one.
    ///
    /// # Errors
    /// The store failed.
    pub async fn split_key(&self) -> Result<Option<kv::Key>, StoreError> {
        let range = self.descriptor();
        if let Some(cut) = meta_cut(&range) {
            return Ok(Some(cut));
        }

        let range_bytes = self.applied().bytes;
        let (left_bytes, middle) = self.measure(range.span.clone(), range_bytes / 2).await?;
        let Some(middle) = middle.filter(|key| refuse(&range, key).is_none()) else { return Ok(None) };

        let right = Span::new(middle.clone(), range.span.end.clone());
        *self.measured.lock() =
            Some(Measured { right, right_bytes: range_bytes.saturating_sub(left_bytes), range_bytes });
        Ok(Some(middle))
    }

    /// One of the range's first keys from `start` on, if it has any to speak of.
    pub(crate) async fn key_from(&self, start: kv::Key) -> Result<Option<kv::Key>, KvError> {
        let end = self.descriptor().span.end.clone();
        if start >= end {
            return Ok(None);
        }
        Ok(self.measure(Span::new(start, end), 0).await.map_err(corrupt)?.1)
    }

    async fn measure(&self, span: Span, stop_at: u64) -> Result<(u64, Option<kv::Key>), StoreError> {
        let (state, snapshot) = (self.shared.state.clone(), self.shared.state.snapshot());
        let now = self.shared.clock.now().to_timestamp();

        // The live state is much quicker to read. But a count of it would miss an intent that is resolved meanwhile.
        let count = move || match snapshot.first(Keyspace::Locks, &span.start, &span.end)? {
            Some(_) => measure(&*snapshot, &span, stop_at),
            None => measure_versions(&*state, &span, (&*snapshot, now), stop_at),
        };
        self.shared.blocking.run_in_background(runtime::background::Class::Awaited, count).await
    }

    /// Does the slow parts of a split before it takes its latches: counts the right half, and syncs the store, so that the
    /// sync in the split's apply finds little to do.
    ///
    /// # Errors
    /// The store failed.
    pub(crate) async fn prepare_split(&self, at: &kv::Key) -> Result<(), KvError> {
        let range = self.descriptor();
        let Some(host) = self.shared.host() else { return Ok(()) };
        // A new right half holds its lease before it has a leader.
        let will_split = self.holds_lease() || self.is_raft_leader();
        if !will_split || range.is_changing() || refuse(&range, at).is_some() {
            return Ok(());
        }

        let right = Span::new(at.clone(), range.span.end.clone());
        self.keep_measured(&right).await?;
        host.persist().await.map_err(|e| self.stopped(e.to_string()))?;
        self.keep_measured(&right).await
    }

    /// Counts the right half, unless the last count still holds.
    async fn keep_measured(&self, right: &Span) -> Result<(), KvError> {
        let range_bytes = self.applied().bytes;
        let holds = |measured: &Measured| measured.right == *right && measured.holds_for(range_bytes);
        if !self.measured.lock().as_ref().is_some_and(holds) {
            let (right_bytes, _) = self.measure(right.clone(), u64::MAX).await.map_err(corrupt)?;
            *self.measured.lock() = Some(Measured { right: right.clone(), right_bytes, range_bytes });
        }
        Ok(())
    }

    /// Requests wait meanwhile, so this count does not give way to other work.
    async fn measure_under_latches(&self, right: Span) -> Result<u64, KvError> {
        let snapshot = self.shared.state.snapshot();
        let measured = self.shared.blocking.run(move || measure(&*snapshot, &right, u64::MAX)).await;
        Ok(measured.map_err(corrupt)?.0)
    }

    /// What a split writes so that both halves keep the locked spans that it cuts. Its latch keeps new ones out.
    fn locks_of_right_half(&self, range: &RangeDescriptor, at: &kv::Key) -> Result<Proposal, KvError> {
        let now = self.shared.clock.now().to_timestamp();
        let copies = crate::mvcc::stored_locks::copies_for_split(&*self.shared.state, &range.span, at, now);
        let writes = copies
            .map_err(|e| corrupt(StoreError::Corrupt(e.to_string())))?
            .ok_or_else(|| KvError::unavailable(format!("a lock lies at {}", key::Redacted(at))))?;
        Ok(Proposal { writes, ..Default::default() })
    }

    /// See `RangeReplica::admin_split`.
    pub(super) async fn split_at(
        &self,
        lease: &Lease,
        at: &[u8],
        kept_until: Option<Timestamp>,
    ) -> Result<(), KvError> {
        let range = self.descriptor();
        if range.span.start == at {
            let is_by_hand = kept_until != Some(Timestamp::ZERO);
            return if is_by_hand { self.keep_cut(lease, kept_until).await } else { Ok(()) };
        }
        if let Some(why) = refuse(&range, at) {
            return Err(KvError::invalid(why));
        }
        if let Some(cut) = meta_cut(&range).filter(|cut| cut.as_ref() != at) {
            return Err(KvError::invalid(format!(
                "the first cut of a domicile's first range is at {}",
                key::Redacted(&cut)
            )));
        }
        let _one = self.describing.lock().await;
        let range = self.descriptor();
        if range.is_changing() {
            return Err(KvError::unavailable(format!("the replicas of range {} are changing", range.id())));
        }
        let host = self.shared.host().ok_or_else(|| KvError::unavailable("the cell is stopping"))?;
        let right_id = host.range_id().await?;
        let right_span = Span::new(kv::Bytes::copy_from_slice(at), range.span.end.clone());
        let locks = self.locks_of_right_half(&range, &right_span.start)?;
        let prepared = self.measured.lock().take_if(|measured| measured.right == right_span);
        let range_bytes = self.applied().bytes;
        let right_bytes = match prepared.filter(|measured| measured.holds_for(range_bytes)) {
            Some(measured) => measured.share_of(range_bytes),
            // Another split, an election or large writes came in between.
            None => self.measure_under_latches(right_span.clone()).await?,
        };

        let mut left = (*range).clone();
        left.generation += 1;
        (left.span.end, left.end_made_at) = (right_span.start.clone(), left.generation);
        // Replica ids are per range; the right half's begin anew, above 0 and apart from any store id by chance only.
        let replicas: Vec<ReplicaDescriptor> = range
            .replicas
            .iter()
            .zip(1u64..)
            .map(|(r, n)| ReplicaDescriptor { replica_id: n, ..r.clone() })
            .collect();
        let right_leader =
            replicas.iter().find(|r| r.store_id == self.shared.store_id.0).map_or(0, |r| r.replica_id);
        let mut right = RangeDescriptor {
            range_id: right_id.0,
            generation: left.generation,
            span: right_span,
            next_replica_id: replicas.len() as u64 + 1,
            replicas,
            domicile_id: range.domicile_id,
            wishes: range.wishes.clone(),
            end_made_at: range.end_made_at,
            frozen: None,
        };
        right.edit_wishes(|wishes| {
            (wishes.kept_until, wishes.is_retired) = (kept_until.filter(|_| !range.is_first()), false);
        });

        // The right half inherits the expiration in the log, which should last until it has a leader.
        if lease.is_renewable() {
            self.extend(lease, super::LEASE).await;
        }
        let read_summary = self.concurrency.read_summary();
        let split = Split { left, right, read_summary, right_leader, right_bytes };
        self.propose_command(lease, locks, Some(Change::Split(split))).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{memory::MemoryStore, seam::StateStore};
    use kv::{block::BlockBuilder, command::WriteBatch};

    #[test]
    fn a_count_leaves_out_what_was_written_after_it_began() {
        let (state, begun) = (MemoryStore::default(), Timestamp::new(5, 0));
        let snapshot = state.snapshot();
        let bytes_after_write = |key: &[u8], at| {
            let mut block = BlockBuilder::default();
            block.push(key, Some(b"value"));
            state.write(&[&block.finish(at).to_batch()]).unwrap();
            measure_versions(&state, &Span::new("a", "z"), (&*snapshot, begun), u64::MAX).unwrap().0
        };

        let one_row = bytes_after_write(b"b", begun);
        assert!(one_row > 0);
        assert_eq!(bytes_after_write(b"c", begun.add_ns(1)), one_row);
        assert_eq!(bytes_after_write(b"d", begun), 2 * one_row);
    }

    #[test]
    fn no_border_parts_a_unique_key_from_its_versions() {
        use crate::prefixes::tests::{settled, unique};
        let store = MemoryStore::default();
        (1..=9).for_each(|n| store.write(&[&settled(n, b"row", 5).to_batch()]).unwrap());

        let (span, snapshot) = (Span::new(unique(0), unique(10)), store.snapshot());
        for stop_at in 0..400 {
            let border = measure(&*snapshot, &span, stop_at).unwrap().1.unwrap();
            assert!((1..=9).any(|n| border == unique(n)), "{border:?}");
        }
    }

    #[test]
    fn versions_of_the_future_count_unless_they_came_during_the_count() {
        let (store, now, future) = (MemoryStore::default(), Timestamp::new(5, 0), Timestamp::new(6, 0));
        let put = |key: &[u8]| {
            let (mut batch, key) = (WriteBatch::default(), mvcc::version_key(key, future));
            batch.put(Keyspace::Versions, &key, &vec![1; 100 - key.len()]);
            store.write(&[&batch]).unwrap();
        };
        put(b"b");
        put(b"c");
        let snapshot = store.snapshot();
        put(b"d");

        let count =
            |stop_at| measure_versions(&store, &Span::new("a", "z"), (&*snapshot, now), stop_at).unwrap();
        assert_eq!(count(u64::MAX), (200, None));
        assert_eq!(count(100), (100, Some("c".into())));
    }
}
