//! Scans of a span, forward and in reverse, within limits.
//!
//! Locks and versions are walked side by side. A key's versions lie together, newest first (oldest first in reverse). Locks are looked
//! for only where versions have been read ahead: the store steps over those that are gone one by one, and a page that looked for the next
//! one would pass all that a large write has left.

use super::{
    Conflict, Holder, MvccError, ReadAt,
    ahead::Ahead,
    packed, read,
    versions::{Stored, StoredRef, Times, Versions},
};
use crate::prefixes;
use crate::seam::{Pairs, StateReader};
use bytes::{Buf, Bytes};
use kv::{
    Key, Span, Timestamp, TxnId, TxnStatus,
    command::Keyspace,
    key,
    large::{self, RowView, UnusedColumns},
    mvcc::{self, LockRecord},
    program::{AsRow, RowRef},
    reply::{Row, TxnReply},
};
use std::iter::Peekable;

/// Conflicts that one scan gathers at most, so that many abandoned intents are met in few rounds.
pub const CONFLICTS_MAX: usize = 256;
/// A packed page reserves room for its limits, up to this size.
const RESERVED_BYTES_MAX: u64 = 2 << 20;

/// What a batch may still return; shared by its scans.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    pub keys: Option<u64>,
    pub bytes: Option<u64>,
    /// Whether the first row has been returned: it comes even if it exceeds `bytes`.
    pub any: bool,
    /// Present if the reply gets the large values of all columns but these, so that they count toward `bytes`.
    pub unfilled: Option<UnusedColumns>,
}

impl Limits {
    /// Zeros are no limit, as in the header.
    pub fn new(keys_max: u64, bytes_max: u64) -> Limits {
        Limits {
            keys: (keys_max > 0).then_some(keys_max),
            bytes: (bytes_max > 0).then_some(bytes_max),
            any: false,
            unfilled: None,
        }
    }
    pub fn is_spent(&self) -> bool {
        self.keys == Some(0) || (self.any && self.bytes == Some(0))
    }
    /// The size that a stored row has in the reply.
    #[inline]
    fn reply_bytes(&self, row: RowRef<'_>) -> usize {
        match self.unfilled {
            Some(unfilled) if large::has_references(row.key, row.value) => {
                row.key.len() + RowView::of(row.key, row.value).len_with(|column| !unfilled.contains(column))
            }
            _ => row.size_bytes(),
        }
    }
    /// Whether a row of `len` bytes fits and leaves room for another.
    fn has_room_after(&self, len: usize) -> bool {
        self.keys.is_none_or(|left| left > 1) && self.bytes.is_none_or(|left| left > len as u64)
    }
    /// Whether a row of `len` bytes still fits; counts it if so.
    pub fn admit(&mut self, len: usize) -> bool {
        let len = len as u64;
        if self.is_spent() || (self.any && self.bytes.is_some_and(|left| left < len)) {
            return false;
        }
        self.any = true;
        if let Some(keys) = &mut self.keys {
            *keys -= 1;
        }
        if let Some(bytes) = &mut self.bytes {
            *bytes = bytes.saturating_sub(len);
        }
        true
    }
}

/// Asks what else is in the way of locking a row that could be read.
pub type Held<'a> = &'a dyn Fn(&Key) -> Result<Option<Conflict>, MvccError>;

/// How a scan treats rows that others have locked.
pub struct ScanLocks<'a> {
    /// Says whether a row that another has locked is left out (SKIP LOCKED).
    pub skip: &'a dyn Fn(&Conflict) -> bool,
    /// Whether a locking scan leaves out the rows that were written after its timestamp.
    pub skips_newer: bool,
    /// `None`: nothing can be in the way but the locks in the store.
    pub held: Option<Held<'a>>,
    /// How a transaction has ended, if that is known here: its intents are read as what they will become.
    pub ended: &'a dyn Fn(TxnId) -> Option<TxnReply>,
}

/// What an intent of an ended transaction says to a plain read.
enum Left {
    Value(Option<Bytes>),
    /// Nothing: the versions below count.
    Nothing,
}

/// `None`: the transaction is not known to have ended.
fn left_behind(lock: &LockRecord, record: &TxnReply, at: &ReadAt<'_>) -> Result<Option<Left>, MvccError> {
    match record.txn_status() {
        TxnStatus::Aborted => Ok(Some(Left::Nothing)),
        // A copy of a write that came after the intent was resolved has laid it again: to be resolved, not read.
        TxnStatus::Committed if lock.timestamp > record.write_ts => Ok(None),
        TxnStatus::Committed => {
            let value = lock.value_at(u32::MAX, &record.ignored).filter(|_| lock.epoch == record.epoch);
            match value {
                Some(v) if record.write_ts <= at.read_ts => Ok(Some(Left::Value(v.value.clone()))),
                Some(_) if at.considers_commit(record.write_ts) => Err(MvccError::Uncertain(record.write_ts)),
                _ => Ok(Some(Left::Nothing)),
            }
        }
        _ => Ok(None),
    }
}

#[derive(Debug, Default)]
pub struct Scanned {
    pub rows: Vec<Row>,
    /// What was not scanned because a limit was met.
    pub resume: Option<Span>,
}

/// Collects the rows of a scan.
enum Sink<'a> {
    Rows(&'a mut Vec<Row>),
    Packed(&'a mut Vec<u8>),
}

struct Scan<'a, 'b> {
    reader: &'a dyn StateReader,
    span: &'b Span,
    reverse: bool,
    versions: Ahead<'a>,
    locks: Peekable<Pairs<'a>>,
    /// Where locks have not been looked for yet.
    unlooked: Option<Span>,
}

impl<'a, 'b> Scan<'a, 'b> {
    fn new(
        reader: &'a dyn StateReader,
        span: &'b Span,
        reverse: bool,
        times: Times,
        limits: &Limits,
    ) -> Self {
        let mut versions = Ahead::new(Versions::new(reader, span, reverse, times));
        if let Some(keys) = limits.keys {
            // One more shows that the last key has no further version.
            versions.expect(usize::try_from(keys).unwrap_or(usize::MAX).saturating_add(1));
        }
        let none: Pairs<'_> = Box::new(std::iter::empty());
        Scan { reader, span, reverse, versions, locks: none.peekable(), unlooked: Some(span.clone()) }
    }
    /// Parts what is left of the span behind the last version that was read ahead.
    fn part(&self, left: Span) -> Result<(Span, Option<Span>), MvccError> {
        let Some(last) = self.versions.last() else { return Ok((left, None)) };
        let at = if self.reverse { Key::copy_from_slice(last.key) } else { key::next(last.key) };
        if at <= left.start || at >= left.end {
            return Ok((left, None));
        }
        let (low, high) = (Span::new(left.start, at.clone()), Span::new(at, left.end));
        Ok(if self.reverse { (high, Some(low)) } else { (low, Some(high)) })
    }
    /// The key of the next lock, if one may come before `version`.
    fn peek_lock(&mut self, version: Option<&Key>) -> Result<Option<Key>, MvccError> {
        loop {
            match self.locks.peek() {
                Some(Ok((key, _))) => return Ok(Some(key.clone())),
                Some(Err(e)) => return Err(e.clone().into()),
                None => {}
            }
            let is_next = |left: &mut Span| version.is_none_or(|v| left.contains(v));
            let Some(left) = self.unlooked.take_if(is_next) else { return Ok(None) };
            let (soon, later) = self.part(left)?;
            self.unlooked = later;
            self.locks = self.reader.range(Keyspace::Locks, &soon.start, &soon.end, self.reverse).peekable();
        }
    }
    /// Whether a row is in the span, at a place where locks have been looked for.
    fn is_clear(&self, row: Option<StoredRef<'_>>) -> bool {
        row.is_some_and(|row| {
            self.span.contains(row.key) && self.unlooked.as_ref().is_none_or(|left| !left.contains(row.key))
        })
    }
    /// Takes the rows ahead that need no decision: no lock is near, the version is certain, and it does not meet a limit.
    /// Bounds and locks are looked at once for all of them.
    fn take_plain(
        &mut self,
        at: &ReadAt<'_>,
        limits: &mut Limits,
        sink: &mut Sink<'_>,
    ) -> Result<(), MvccError> {
        if self.locks.peek().is_some()
            || !self.is_clear(self.versions.front())
            || !self.is_clear(self.versions.back())
        {
            return Ok(());
        }

        let limit = at.limit();
        while let Some((next, following)) = self.versions.visible(limit, self.reverse)
            && next.at <= at.read_ts
            && limits.has_room_after(next.key.len() + next.version.len())
        {
            let Some(value_start) = mvcc::value_start(next.version)? else {
                self.versions.discard(1 + following);
                // The deletion of a distinct key precedes its unique key, which may be outside the span (`prefixes`).
                if self.is_clear(self.versions.front()) {
                    continue;
                }
                break;
            };

            let row = RowRef { key: next.key, value: &next.version[value_start..] };
            let len = limits.reply_bytes(row);
            if len > row.size_bytes() && !limits.has_room_after(len) {
                break;
            }
            limits.admit(len);
            match sink {
                Sink::Packed(page) => {
                    packed::push(page, row);
                    self.versions.discard(1);
                }
                Sink::Rows(rows) => {
                    let Stored { key, version: mut value, .. } = self.versions.next().expect("it was read");
                    value.advance(value_start);
                    rows.push(Row { key, value });
                }
            }
            self.versions.discard(following);
        }
        Ok(())
    }
    /// The next key, its lock, and its newest version at or below `limit`.
    fn next(
        &mut self,
        limit: Timestamp,
    ) -> Result<Option<(Key, Option<LockRecord>, Option<read::Version>)>, MvccError> {
        // Most keys lie where no lock was found.
        if self.locks.peek().is_none()
            && self.is_clear(self.versions.front())
            && let Some((_, following)) = self.versions.visible(limit, self.reverse)
            && let Some(Stored { key, at, version }) = self.versions.next()
        {
            self.versions.discard(following);
            return Ok(Some((key, None, Some((at, mvcc::into_value(version)?)))));
        }

        let Some((key, lock)) = self.next_key()? else { return Ok(None) };
        if lock.is_some() && !self.reverse {
            self.pass_distinct_keys(&key)?;
        }
        let version = self.version(&key, limit)?;
        Ok(Some((key, lock, version)))
    }
    /// Moves past the deletions that lie between the lock of `key` and its versions (`prefixes`).
    fn pass_distinct_keys(&mut self, key: &Key) -> Result<(), MvccError> {
        while let Some(next) = self.versions.peek()?
            && prefixes::is_distinct_key(next.key, key)
            && mvcc::is_tombstone(next.version)?
        {
            self.versions.discard(1);
        }
        Ok(())
    }
    /// The next key of either keyspace, and its lock if it has one.
    fn next_key(&mut self) -> Result<Option<(Key, Option<LockRecord>)>, MvccError> {
        let version = loop {
            match self.versions.peek()? {
                // A bound may lie between a key and its versions.
                Some(next) if !self.span.contains(next.key) => self.versions.discard(1),
                other => break other.map(|next| Key::copy_from_slice(next.key)),
            }
        };
        let lock = self.peek_lock(version.as_ref())?;
        let key = match (version, lock.clone()) {
            (None, None) => return Ok(None),
            (Some(k), None) | (None, Some(k)) => k,
            (Some(v), Some(l)) => {
                if self.reverse {
                    v.max(l)
                } else {
                    v.min(l)
                }
            }
        };
        let lock = match lock.filter(|l| *l == key).and_then(|_| self.locks.next()) {
            Some(row) => Some(LockRecord::decode_shared(row?.1)?),
            None => None,
        };
        Ok(Some((key, lock)))
    }
    /// The newest version of `key` at or below `limit`, moving past all of the key's versions.
    fn version(&mut self, key: &Key, limit: Timestamp) -> Result<Option<read::Version>, MvccError> {
        let mut found: Option<(Timestamp, Bytes)> = None;
        while self.versions.peek()?.is_some_and(|next| *next.key == key[..]) {
            let Some(Stored { at: ts, version: value, .. }) = self.versions.next() else { break };
            // In reverse the last one that fits is the newest, forward the first.
            if ts <= limit && (self.reverse || found.is_none()) {
                found = Some((ts, value));
            }
        }
        match found {
            None => Ok(None),
            Some((ts, value)) => Ok(Some((ts, mvcc::into_value(value)?))),
        }
    }
    /// Whether the read sees a version of `key` above its intent, which has `committed`: an index fill writes past intents.
    /// `found` is what the scan has met, but it may have skipped a deletion.
    fn is_replaced(
        &self,
        key: &Key,
        found: Option<&read::Version>,
        committed: Timestamp,
        at: &ReadAt<'_>,
    ) -> Result<bool, MvccError> {
        if found.is_none() && self.versions.newest_left_out() > committed {
            return Ok(self.reader.version(key, at.limit())?.is_some_and(|(ts, _)| ts > committed));
        }
        Ok(found.is_some_and(|(ts, _)| *ts > committed))
    }
    /// The conflict with the lock of a key, and those that soon follow, up to the bound.
    fn gather(&mut self, first: Conflict, at: &ReadAt<'_>) -> Result<Vec<Conflict>, MvccError> {
        self.versions.read(CONFLICTS_MAX)?;
        let left = match self.reverse {
            true => Span::new(self.span.start.clone(), first.key.clone()),
            false => Span::new(key::next(&first.key), self.span.end.clone()),
        };
        let mut conflicts = vec![first];
        let (soon, _) = self.part(left)?;
        for row in self.reader.range(Keyspace::Locks, &soon.start, &soon.end, self.reverse) {
            let (key, bytes) = row?;
            let lock = LockRecord::decode_from(&bytes)?;
            let own = at.txn.is_some_and(|t| t.id.0[..] == lock.txn_id[..]);
            if !own && at.conflicts(&lock) {
                conflicts.push(Conflict { key, holder: Some(Holder::of_record(&lock)?) });
            }
            if conflicts.len() == CONFLICTS_MAX {
                break;
            }
        }
        Ok(conflicts)
    }
}

/// The rows of `span` as `at` sees them. Meanwhile `reader` may only gain versions and intents there that are above the read
/// timestamp: a latch forbids other changes, or it is a snapshot.
///
/// # Errors
/// As [`read::get`]; a conflict comes with those that follow it, up to [`CONFLICTS_MAX`].
pub fn scan(
    reader: &dyn StateReader,
    span: &Span,
    reverse: bool,
    at: &ReadAt<'_>,
    limits: &mut Limits,
    locks: &ScanLocks<'_>,
) -> Result<Scanned, MvccError> {
    let mut rows = Vec::new();
    let resume = scan_into(&mut Sink::Rows(&mut rows), reader, (span, reverse), at, limits, locks)?;
    Ok(Scanned { rows, resume })
}

/// Like [`scan`]. Returns a page for [`packed::rows`], and the resume span.
///
/// # Errors
/// As [`scan`].
pub fn scan_packed(
    reader: &dyn StateReader,
    span: &Span,
    reverse: bool,
    at: &ReadAt<'_>,
    limits: &mut Limits,
    locks: &ScanLocks<'_>,
) -> Result<(Bytes, Option<Span>), MvccError> {
    let headers = limits.keys.unwrap_or(0).saturating_mul(packed::HEADER_BYTES as u64);
    let expected_bytes = limits.bytes.unwrap_or(0).saturating_add(headers);
    let mut page = Vec::with_capacity(expected_bytes.min(RESERVED_BYTES_MAX) as usize);
    let resume = scan_into(&mut Sink::Packed(&mut page), reader, (span, reverse), at, limits, locks)?;
    Ok((page.into(), resume))
}

/// Returns the resume span.
fn scan_into(
    sink: &mut Sink<'_>,
    reader: &dyn StateReader,
    (span, reverse): (&Span, bool),
    at: &ReadAt<'_>,
    limits: &mut Limits,
    locks: &ScanLocks<'_>,
) -> Result<Option<Span>, MvccError> {
    let span = &Span { start: span.start.clone(), end: span.end_key() };
    if span.start >= span.end {
        return Ok(None);
    }
    if limits.is_spent() {
        return Ok(Some(span.clone()));
    }

    let mut scan = Scan::new(reader, span, reverse, Times { dead_at: at.read_ts, limit: at.limit() }, limits);
    // Intents of one transaction lie together: it is asked about once.
    let mut asked: Option<(Bytes, Option<TxnReply>)> = None;
    loop {
        if locks.held.is_none() {
            scan.take_plain(at, limits, sink)?;
        }
        let Some((key, lock, version)) = scan.next(at.limit())? else { return Ok(None) };

        let mut own = None;
        let mut conflict = None;
        if let Some(lock) = &lock {
            match at.txn.filter(|t| t.id.0[..] == lock.txn_id[..]) {
                Some(txn) => own = read::own_value(lock, txn)?,
                None if at.conflicts(lock) => {
                    if asked.as_ref().is_none_or(|(id, _)| *id != lock.txn_id) {
                        asked = Some((lock.txn_id.clone(), (locks.ended)(lock.txn_id()?)));
                    }
                    // A writer resolves a staged intent in its own command, so its locking read may pass too.
                    let passes =
                        |r: &&TxnReply| !at.newest || (lock.vote_key.is_some() && r.write_ts <= at.read_ts);
                    let record = asked.as_ref().and_then(|(_, r)| r.as_ref()).filter(passes);
                    let is_replaced = match record {
                        Some(record) => scan.is_replaced(&key, version.as_ref(), record.write_ts, at)?,
                        None => false,
                    };
                    match record.map(|r| left_behind(lock, r, at)).transpose()?.flatten() {
                        Some(Left::Value(_)) if is_replaced => {}
                        Some(Left::Value(value)) => own = Some(value),
                        Some(Left::Nothing) => {}
                        None => {
                            let holder = Some(Holder::of_record(lock)?);
                            conflict = Some(Conflict { key: key.clone(), holder });
                        }
                    }
                }
                None => {}
            }
        }
        let mut too_old = None;
        let value = match (own, version) {
            (Some(own), _) => own,
            (None, None) => None,
            (None, Some((ts, value))) => {
                if conflict.is_none() {
                    match read::check_version(&key, ts, at) {
                        // If the row is locked, it is skipped or waited for whatever its age.
                        Err(error @ MvccError::TooOld { .. }) => too_old = Some(error),
                        checked => checked?,
                    }
                }
                value
            }
        };
        if let Some(held) = locks.held.filter(|_| conflict.is_none() && value.is_some()) {
            conflict = held(&key)?;
        }
        if let Some(conflict) = conflict {
            if (locks.skip)(&conflict) {
                continue;
            }
            return Err(MvccError::Conflict(scan.gather(conflict, at)?));
        }
        match too_old {
            Some(_) if locks.skips_newer => continue,
            Some(error) => return Err(error),
            None => {}
        }
        let Some(value) = value else { continue };
        if !limits.admit(limits.reply_bytes(RowRef { key: &key, value: &value })) {
            return Ok(Some(if reverse {
                Span::new(span.start.clone(), key::next(&key))
            } else {
                Span::new(key, span.end.clone())
            }));
        }
        let last = limits.is_spent().then(|| key.clone());
        let row = Row { key, value };
        match sink {
            Sink::Rows(rows) => rows.push(row),
            Sink::Packed(page) => packed::push(page, row.as_row()),
        }
        if let Some(key) = last {
            let rest = if reverse {
                Span::new(span.start.clone(), key)
            } else {
                Span::new(key::next(&key), span.end.clone())
            };
            return Ok((rest.start < rest.end).then_some(rest));
        }
    }
}

/// The part of `span` that a scan with this `resume` has read.
pub fn scanned_part(span: &Span, resume: Option<&Span>, reverse: bool) -> Span {
    match resume {
        None => span.clone(),
        Some(rest) if reverse => Span::new(rest.end.clone(), span.end_key()),
        Some(rest) => Span::new(span.start.clone(), rest.start.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::MemoryStore;
    use crate::mvcc::walk::tests::key;
    use crate::seam::{StateStore, StoreError};
    use kv::command::WriteBatch;
    use parking_lot::Mutex;
    use proptest::prelude::*;

    /// Remembers where locks were looked for.
    struct Watched(MemoryStore, Mutex<Vec<Span>>);

    impl StateReader for Watched {
        fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
            self.0.get(keyspace, key)
        }
        fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
            if keyspace == Keyspace::Locks {
                self.1.lock().push(Span::new(start.to_vec(), end.to_vec()));
            }
            self.0.range(keyspace, start, end, reverse)
        }
    }

    #[test]
    fn a_page_looks_for_locks_only_where_it_reads() {
        let (store, mut batch) = (MemoryStore::default(), WriteBatch::default());
        for n in 0..1_000 {
            let version = mvcc::version_key(&key(n), Timestamp::new(1, 0));
            batch.put(Keyspace::Versions, &version, &mvcc::encode_version(Some(b"row")));
        }
        store.write(&[&batch]).unwrap();
        let reader = Watched(store, Mutex::default());
        let whole = Span::new(key(0), key(1_000));
        let read_ts = Timestamp::new(2, 0);
        let at =
            ReadAt { read_ts, uncertainty_limit: read_ts, commit_limit: read_ts, txn: None, newest: false };
        let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
        for (reverse, near) in [(false, Span::new(key(0), key(100))), (true, Span::new(key(900), key(1_000)))]
        {
            let mut limits = Limits::new(50, 0);
            let page = scan(&reader, &whole, reverse, &at, &mut limits, &locks).unwrap();
            assert_eq!(page.rows.len(), 50);
            let looked = std::mem::take(&mut *reader.1.lock());
            assert!(!looked.is_empty() && looked.iter().all(|span| near.contains_span(span)), "{looked:?}");
        }
    }

    /// Gives versions in a fixed order, as a table file does that 0.8 has written.
    struct Unsorted(Vec<crate::seam::Pair>);

    impl StateReader for Unsorted {
        fn get(&self, _: Keyspace, _: &[u8]) -> Result<Option<Bytes>, StoreError> {
            Ok(None)
        }
        fn range<'a>(&'a self, keyspace: Keyspace, _: &[u8], _: &[u8], _: bool) -> Pairs<'a> {
            Box::new(self.0.iter().filter(move |_| keyspace == Keyspace::Versions).cloned().map(Ok))
        }
    }

    #[test]
    fn a_unique_key_comes_once_though_a_distinct_key_parts_its_versions() {
        use crate::prefixes::tests::{distinct, unique};
        let version = |key: Key, at, value: Option<&[u8]>| -> crate::seam::Pair {
            (mvcc::version_key(&key, Timestamp::new(at, 0)).into(), mvcc::encode_version(value).into())
        };
        let reader = Unsorted(vec![
            version(unique(1), 5, Some(b"new")),
            version(distinct(1, 1), 5, None),
            version(unique(1), 3, Some(b"old")),
        ]);

        let read_ts = Timestamp::new(9, 0);
        let at =
            ReadAt { read_ts, uncertainty_limit: read_ts, commit_limit: read_ts, txn: None, newest: false };
        let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
        let span = Span::new(unique(0), unique(2));
        let page = scan(&reader, &span, false, &at, &mut Limits::new(0, 0), &locks).unwrap();
        assert_eq!(page.rows, [Row { key: unique(1), value: Bytes::from_static(b"new") }]);
    }

    #[test]
    fn a_scan_that_resumes_behind_a_unique_key_does_not_repeat_it() {
        use crate::prefixes::tests::{distinct, unique};
        let (store, mut batch, ts) = (MemoryStore::default(), WriteBatch::default(), Timestamp::new(5, 0));
        for n in 1..4 {
            batch.put(
                Keyspace::Versions,
                &mvcc::version_key(&distinct(1, n), ts),
                &mvcc::encode_version(None),
            );
            batch.put(
                Keyspace::Versions,
                &mvcc::version_key(&unique(n), ts),
                &mvcc::encode_version(Some(b"row")),
            );
        }
        store.write(&[&batch]).unwrap();

        let at = ReadAt { read_ts: ts, uncertainty_limit: ts, commit_limit: ts, txn: None, newest: false };
        let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
        let span = Span::new(kv::key::next(&unique(1)), unique(9));
        let page = scan(&store, &span, false, &at, &mut Limits::new(0, 0), &locks).unwrap();
        assert!(page.rows.into_iter().map(|row| row.key).eq([unique(2), unique(3)]));
    }

    proptest! {
        #[test]
        fn rows_that_are_taken_together_are_those_that_are_taken_one_by_one(
            others in prop::collection::vec((0u16..200, 1u64..12, any::<bool>()), 0..40),
            intents in prop::collection::vec((0u16..200, 1u64..30), 0..3),
            (start, end, reverse) in (0u16..80, 80u16..210, any::<bool>()),
            (keys_max, bytes_max) in (prop_oneof![Just(0), 1u64..150], prop_oneof![Just(0), 1u64..3_000]),
            (read_ts, uncertain) in (4u64..12, 0u64..2),
        ) {
            let (store, mut batch) = (MemoryStore::default(), WriteBatch::default());
            let loaded = (0..200).map(|n| (n, 3, n % 17 > 0));
            let versions: std::collections::BTreeMap<_, _> = loaded.chain(others).map(|(n, at, lives)| ((n, at), lives)).collect();
            for ((n, at), lives) in versions {
                let version = mvcc::encode_version(lives.then_some(&at.to_be_bytes()[..]));
                batch.put(Keyspace::Versions, &mvcc::version_key(&key(n), Timestamp::new(at, 0)), &version);
            }
            for (n, at) in intents {
                let (txn_id, strength) = (vec![1; 16].into(), mvcc::LockStrength::Intent as i32);
                let lock = LockRecord { txn_id, strength, timestamp: Timestamp::new(at, 0), ..Default::default() };
                batch.put(Keyspace::Locks, &key(n), &lock.encode_to_bytes());
            }
            store.write(&[&batch]).unwrap();

            let (read_ts, uncertainty_limit) = (Timestamp::new(read_ts, 0), Timestamp::new(read_ts + uncertain, 0));
            let at = ReadAt { read_ts, uncertainty_limit, commit_limit: uncertainty_limit, txn: None, newest: false };
            let outcome = |held| {
                let locks = ScanLocks { skip: &|_| false, skips_newer: false, held, ended: &|_| None };
                let mut limits = Limits::new(keys_max, bytes_max);
                let scanned = scan(&store, &Span::new(key(start), key(end)), reverse, &at, &mut limits, &locks);
                format!("{scanned:?} {limits:?}")
            };
            let one_by_one: Held<'_> = &|_| Ok(None);
            prop_assert_eq!(outcome(None), outcome(Some(one_by_one)));
        }
    }
}
