//! The versions of a span between two timestamps (`kv::changes`).
//!
//! Intents are looked at first, because they decide up to when the answer is final. Versions are then read up to there. A page ends
//! between two keys. If the first key alone exceeds it, the page takes that key's oldest versions and ends in time instead. Where the
//! range's trail reaches back far enough, only the parts of the store are read that it names.

use super::{Ended, MvccError, read, scan::Limits};
use crate::{
    large::read::{ValueReader, references_of},
    prefixes,
    seam::{Pair, Pairs, StateReader, StoreError},
    trail::Trail,
};
use kv::{
    Bytes, Key, Span, Timestamp, TxnStatus, change_log,
    changes::{Changes, ChangesReply, Undecided, Version},
    command::Keyspace,
    key,
    large::{self, RowView},
    mvcc::{self, LockRecord, LockStrength},
};
use std::collections::BTreeMap;

/// Intents, and versions, that one request looks at, about.
const INTENTS_MAX: usize = 10_000;
pub const STEPS_MAX: usize = 100_000;
/// Bytes of one page, whatever its sender allows.
const PAGE_BYTES_MAX: u64 = 16 << 20;
/// Transactions that one reply names.
const UNDECIDED_MAX: usize = 16;
/// Unwanted versions of one key that are stepped over before a seek passes the others.
const STEPS_BEFORE_SEEK: usize = 16;
/// The same for the versions between two parts of a trail.
const STRAYS_BEFORE_SEEK: usize = 8;

/// What the range adds to a request.
pub struct Window<'a> {
    pub range_id: u64,
    /// No later write goes to or below it. At least the request's `from`.
    pub to: Timestamp,
    /// No stored version of the range lies above it.
    pub newest: Timestamp,
    pub trail: Option<&'a Trail>,
    pub ended: Ended<'a>,
    /// Versions that the page steps over, about.
    pub steps_max: usize,
    /// A planted fault.
    pub ignores_intents: bool,
}

/// One page of the changes that `ask` wants. Nothing may change in its span meanwhile: a latch forbids it, or `reader` is a snapshot.
///
/// # Errors
/// The store's.
pub fn changes(
    reader: &dyn StateReader,
    ask: &Changes,
    window: &Window<'_>,
    limits: Limits,
) -> Result<ChangesReply, MvccError> {
    let limits = within_page(limits);
    let mut page = page_below(Intents::read(reader, ask, window, limits)?, reader, ask, window, limits)?;

    let values = ValueReader::uncounted(reader);
    if ask.keeps_references && !ask.newest_only && !ask.with_previous {
        for of_key in page.versions.chunk_by_mut(|a, b| a.key == b.key) {
            fill_changed_values(values, of_key, ask.from)?;
        }
        return Ok(page);
    }

    for Version { key, value, previous, .. } in &mut page.versions {
        values.make_whole(key, value)?;
        values.make_whole(key, previous)?;
    }
    Ok(page)
}

/// Gives each version of one key the large values that its previous version lacks. `versions` are the first ones above `from`.
///
/// Equal references in one state name the same stored value, so this does not rely on their hashes.
fn fill_changed_values(
    values: ValueReader<'_>,
    versions: &mut [Version],
    from: Timestamp,
) -> Result<(), MvccError> {
    let key = &versions[0].key;
    let mut previous = match &versions[0].value {
        Some(row) if large::has_references(key, row) => {
            references_of(key, read::version_at(values.state, key, from)?.and_then(|(_, row)| row))
        }
        _ => Vec::new(),
    };

    for Version { key, value, .. } in versions {
        let references = references_of(key, value.clone());
        let changed: Vec<u32> =
            references.iter().filter(|own| !previous.contains(own)).map(|own| own.column).collect();
        if let Some(row) = value.as_mut().filter(|_| !changed.is_empty()) {
            *row = values.fill(key, row.clone(), |column| changed.contains(&column))?;
        }
        previous = references;
    }
    Ok(())
}

/// As [`changes`], for a caller that looks at the intents and fills in large values itself.
pub(super) fn stored_changes(
    reader: &dyn StateReader,
    ask: &Changes,
    window: &Window<'_>,
    limits: Limits,
) -> Result<ChangesReply, MvccError> {
    page_below(Intents::none(ask, window), reader, ask, window, within_page(limits))
}

fn within_page(limits: Limits) -> Limits {
    Limits { bytes: Some(limits.bytes.unwrap_or(u64::MAX).min(PAGE_BYTES_MAX)), ..limits }
}

fn page_below(
    intents: Intents,
    reader: &dyn StateReader,
    ask: &Changes,
    window: &Window<'_>,
    limits: Limits,
) -> Result<ChangesReply, MvccError> {
    let has_versions = window.newest > ask.from;

    let (end, resolved) = (ask.span.end.clone(), intents.resolved);
    let reads_versions = has_versions && resolved > ask.from;
    let trail = window.trail.filter(|_| reads_versions && !ask.is_copy());
    let noted = trail.and_then(|trail| trail.look_up(&ask.span, ask.from, resolved));

    let parts = noted.as_ref().map(|noted| &noted.parts[..]);
    let mut page = Page { reader, ask, parts, end, resolved, versions: Vec::new() };
    for end in std::iter::once(&intents.end).chain(noted.iter().flat_map(|noted| &noted.end)) {
        if *end < page.end {
            page.end_before(end)?;
        }
    }
    if reads_versions {
        page.read_versions(limits, window.steps_max)?;
    }
    page.add(intents.committed);
    page.finish(limits)?;

    let mut undecided: Vec<Undecided> = intents.undecided.into_values().collect();
    undecided.sort_by_key(|txn| txn.at);
    undecided.truncate(UNDECIDED_MAX);
    Ok(ChangesReply {
        versions: page.versions,
        resume: (page.end < ask.span.end).then(|| Span::new(page.end, ask.span.end.clone())),
        resolved: page.resolved,
        undecided,
        is_quiet: !has_versions && !intents.has_any,
        range_id: window.range_id,
        writer_age_ns: window.trail.map_or(0, Trail::writer_age_ns),
    })
}

/// Returns the version that a reply shows for a write that carries `log`, which may be empty. `None`: the request does not ask for it.
fn shown(ask: &Changes, key: Key, at: Timestamp, value: Option<Bytes>, log: Bytes) -> Option<Version> {
    let value = match (ask.logs_only, change_log::is_log_key(&key)) {
        (false, false) => value,
        (false, true) => return None,
        (true, true) => Some(value?),
        (true, false) if log.is_empty() => return None,
        (true, false) => Some(change_log::complete(log, value.as_deref())),
    };
    Some(Version { key, at, value, previous: None })
}

fn shown_of_stored(
    ask: &Changes,
    key: Key,
    at: Timestamp,
    stored: Bytes,
) -> Result<Option<Version>, MvccError> {
    let log = mvcc::log_position(&stored).map(|log| stored.slice(log)).unwrap_or_default();
    Ok(shown(ask, key, at, mvcc::into_value(stored)?, log))
}

fn size(version: &Version) -> usize {
    version.key.len() + version.value.as_ref().map_or(0, |row| RowView::of(&version.key, row).whole_len())
}

/// What the intents of a span say.
struct Intents {
    /// Up to where they were looked at.
    end: Key,
    resolved: Timestamp,
    /// The versions that intents of committed transactions will become.
    committed: Vec<Version>,
    /// By the id of the transaction.
    undecided: BTreeMap<Bytes, Undecided>,
    has_any: bool,
}

impl Intents {
    fn none(ask: &Changes, window: &Window<'_>) -> Intents {
        Intents {
            end: ask.span.end.clone(),
            resolved: window.to,
            committed: Vec::new(),
            undecided: BTreeMap::new(),
            has_any: false,
        }
    }

    fn read(
        reader: &dyn StateReader,
        ask: &Changes,
        window: &Window<'_>,
        mut limits: Limits,
    ) -> Result<Intents, MvccError> {
        let mut intents = Intents::none(ask, window);
        for (seen, row) in reader.range(Keyspace::Locks, &ask.span.start, &ask.span.end, false).enumerate() {
            let (key, bytes) = row?;
            if seen == INTENTS_MAX {
                intents.end = key;
                break;
            }
            runtime::background::step();

            let lock = LockRecord::decode_shared(bytes)?;
            if lock.strength != LockStrength::Intent as i32 || window.ignores_intents {
                continue;
            }
            intents.has_any = true;
            if lock.timestamp > window.to || ask.passed.contains(&lock.txn_id) {
                continue;
            }

            // Only a commit counts: a transaction looks aborted to whoever asks after its clean-up. An intent above the commit is
            // a late copy of a write, which must be resolved.
            let record = (window.ended)(lock.txn_id()?).filter(|record| {
                record.txn_status() == TxnStatus::Committed && lock.timestamp <= record.write_ts
            });
            let Some(record) = record else {
                intents.hold_back(key, lock, ask.from);
                continue;
            };

            let written = lock.value_at(u32::MAX, &record.ignored).filter(|_| lock.epoch == record.epoch);
            let Some(written) = written.filter(|_| record.write_ts > ask.from) else { continue };
            let version = shown(ask, key, record.write_ts, written.value.clone(), written.log.clone());
            let Some(version) = version else { continue };
            if !limits.admit(size(&version)) {
                intents.end = version.key;
                break;
            }
            intents.committed.push(version);
        }
        Ok(intents)
    }

    fn hold_back(&mut self, key: Key, lock: LockRecord, from: Timestamp) {
        self.resolved = self.resolved.min(lock.timestamp.prev()).max(from);

        let end = key::next(&key);
        let txn = self.undecided.entry(lock.txn_id.clone()).or_insert(Undecided {
            txn_id: lock.txn_id,
            txn_start: lock.txn_start,
            at: lock.timestamp,
            span: Span::point(key),
            vote_key: lock.vote_key,
        });
        txn.at = txn.at.min(lock.timestamp);
        txn.span.end = end;
    }
}

/// The stored versions that lie in some parts of their keyspace. It steps from one part to a near one, and seeks a far one.
struct RowsOfParts<'a> {
    reader: &'a dyn StateReader,
    /// Those that have not been passed yet.
    parts: &'a [Span],
    end: Bytes,
    rows: Pairs<'a>,
}

impl RowsOfParts<'_> {
    fn seek(&mut self, start: &[u8]) {
        self.rows = match start < &self.end[..] {
            true => self.reader.range(Keyspace::Versions, start, &self.end, false),
            false => Box::new(std::iter::empty()),
        };
    }
}

impl Iterator for RowsOfParts<'_> {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut strays = 0usize;
        loop {
            let row = self.rows.next()?;
            let Ok((key, _)) = &row else { return Some(row) };
            let parts = self.parts;
            self.parts = &parts[parts.iter().take_while(|part| part.end <= *key).count()..];

            let part = self.parts.first()?;
            if *key >= part.start {
                return Some(row);
            }
            strays += 1;
            if strays.is_multiple_of(STRAYS_BEFORE_SEEK) {
                self.seek(&part.start);
            }
        }
    }
}

/// The key whose versions are being read.
#[derive(Default)]
struct Current {
    key: Key,
    /// No other key of the span came before it.
    is_first: bool,
    /// None of its further versions is wanted.
    is_done: bool,
    unwanted: usize,
}

/// A reply in the making. It covers the keys below `end` and the times up to `resolved`; both only fall.
struct Page<'a> {
    reader: &'a dyn StateReader,
    ask: &'a Changes,
    /// Where all wanted versions lie; `None`: anywhere.
    parts: Option<&'a [Span]>,
    end: Key,
    resolved: Timestamp,
    versions: Vec<Version>,
}

impl<'a> Page<'a> {
    fn rows_from(&self, start: &[u8]) -> Pairs<'a> {
        let end = read::versions_end(&self.end);
        if start >= &end[..] {
            return Box::new(std::iter::empty());
        }
        let Some(parts) = self.parts else {
            return self.reader.range(Keyspace::Versions, start, &end, false);
        };

        let parts = &parts[parts.partition_point(|part| &part.end[..] <= start)..];
        let mut rows = RowsOfParts { reader: self.reader, parts, end, rows: Box::new(std::iter::empty()) };
        if let Some(first) = parts.first() {
            rows.seek(start.max(&first.start[..]));
        }
        Box::new(rows)
    }

    fn read_versions(&mut self, limits: Limits, steps_max: usize) -> Result<(), MvccError> {
        let start = self.ask.span.start.clone();
        let (mut rows, mut left, mut steps) = (self.rows_from(&start), limits, 0);
        let mut current = Current::default();

        while let Some(row) = rows.next() {
            let (mut key, stored) = row?;
            let (_, at) = mvcc::split_version_key(&key)?;
            key.truncate(key.len() - Timestamp::ENCODED_LEN);
            runtime::background::step();
            steps += 1;

            if key != current.key {
                if key >= self.end || prefixes::is_distinct_key(&key, &current.key) {
                    continue;
                }
                if steps > steps_max && key > start && self.end_before(&key)? {
                    break;
                }
                // The span may begin between a key and its versions.
                let (is_first, is_done) = (current.key < start, key < start);
                current = Current { key: key.clone(), is_first, is_done, unwanted: 0 };
            }

            current.is_done |= at <= self.ask.from;
            if current.is_done || at > self.resolved {
                current.unwanted += 1;
                if current.unwanted.is_multiple_of(STEPS_BEFORE_SEEK) {
                    rows = self.rows_from(&match current.is_done {
                        true => mvcc::after_versions(&key),
                        false => mvcc::version_key(&key, self.resolved),
                    });
                }
                continue;
            }

            current.is_done = self.ask.newest_only;
            let Some(version) = shown_of_stored(self.ask, key, at, stored)? else { continue };
            if left.admit(size(&version)) {
                self.versions.push(version);
            } else if current.key == start || current.is_first && self.unique_key_of(&current.key)?.is_none()
            {
                return self.read_oldest(current.key, limits);
            } else if self.end_before(&current.key)? {
                break;
            }
        }
        Ok(())
    }

    /// Ends the page before `key`, which is not the start of the span. A distinct key takes its unique key along to the next page,
    /// because the versions of that lie behind its own (`prefixes`). `false`: that unique key is all of the page, and is still ahead.
    fn end_before(&mut self, key: &Key) -> Result<bool, MvccError> {
        let end = self.unique_key_of(key)?.unwrap_or_else(|| key.clone());
        let has_keys = end > self.ask.span.start;
        self.end = if has_keys { end } else { key::next(&end) };
        Ok(has_keys)
    }

    /// The key of the span whose distinct key `key` is.
    fn unique_key_of(&self, key: &Key) -> Result<Option<Key>, MvccError> {
        let heads = (0..key.len()).map(|len| key.slice(..len));
        for head in heads.filter(|head| *head >= self.ask.span.start && prefixes::is_distinct_key(key, head))
        {
            let newest = mvcc::version_key(&head, self.resolved);
            let first = self.reader.first(Keyspace::Versions, &newest, &mvcc::after_versions(&head))?;
            if first.is_some_and(|(stored, _)| stored.len() == newest.len()) {
                return Ok(Some(head));
            }
        }
        Ok(None)
    }

    /// Makes the page of the oldest versions of its first key.
    fn read_oldest(&mut self, key: Key, mut left: Limits) -> Result<(), MvccError> {
        let (newest, at_from) =
            (mvcc::version_key(&key, self.resolved), mvcc::version_key(&key, self.ask.from));
        self.versions.clear();
        self.end = key::next(&key);

        for row in self.reader.range(Keyspace::Versions, &newest, &at_from, true) {
            let (stored_key, stored) = row?;
            let (found, at) = mvcc::split_version_key(&stored_key)?;
            if found != key {
                continue;
            }
            let Some(version) = shown_of_stored(self.ask, key.clone(), at, stored)? else { continue };
            if !left.admit(size(&version)) {
                self.resolved = at.prev();
                break;
            }
            self.versions.push(version);
        }
        Ok(())
    }

    /// Adds versions that are not stored yet, and puts all in order.
    fn add(&mut self, committed: Vec<Version>) {
        let versions = &mut self.versions;
        versions.extend(committed);
        versions.retain(|version| version.key < self.end && version.at <= self.resolved);

        // While a large transaction is being resolved, a key has both its version and its intent.
        versions.sort_by(|a, b| (&a.key, a.at).cmp(&(&b.key, b.at)));
        versions.dedup_by(|b, a| (&a.key, a.at) == (&b.key, b.at));
    }

    fn finish(&mut self, limits: Limits) -> Result<(), MvccError> {
        if self.ask.newest_only {
            self.versions.reverse();
            self.versions.dedup_by(|older, newer| older.key == newer.key);
            self.versions.reverse();
        }
        if self.ask.is_copy() {
            self.versions.retain(|version| version.value.is_some());
        } else if self.ask.with_previous
            && let Some(key) = self.fill_previous(limits)?
        {
            self.end_before(&key)?;
            self.versions.retain(|version| version.key < self.end);
        }
        Ok(())
    }

    /// The values at `from` have the page's limits once more. Returns the key at which they meet them.
    fn fill_previous(&mut self, mut left: Limits) -> Result<Option<Key>, MvccError> {
        for of_key in self.versions.chunk_by_mut(|a, b| a.key == b.key) {
            let at_from = read::version_at(self.reader, &of_key[0].key, self.ask.from)?;
            let mut previous = at_from.and_then(|(_, value)| value);
            if previous
                .as_ref()
                .is_some_and(|value| !left.admit(RowView::of(&of_key[0].key, value).whole_len()))
            {
                return Ok(Some(of_key[0].key.clone()));
            }
            for version in of_key {
                version.previous = std::mem::replace(&mut previous, version.value.clone());
            }
        }
        Ok(None)
    }
}
