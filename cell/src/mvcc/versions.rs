//! The versions of a span in the order of a scan, without most of those that cannot matter to it.
//!
//! For each key the newest version at or below `Times::limit` comes, perhaps among others. The exception is a *dead* key, whose newest
//! version of all is a deletion at or below `Times::dead_at`: it may be left out whole.
//!
//! Two kinds of seek spare the steps. One passes the many versions of a single key. The other passes a span of dead keys that an earlier
//! scan has reported (`dead`), and this scan reports those that it steps over. It enters and leaves such a span only between two keys,
//! because a deletion must not be parted from the values that it covers.
//!
//! A scan begins in the cache of newest versions. It continues in the store from the first page that the cache cannot answer.

use super::{MvccError, read};
use crate::{
    prefixes,
    seam::{CachedRows, Cursor, DeadSpan, DeadSpans, Pair, STEPS_BEFORE_REOPEN, StateReader, WriteMark},
};
use kv::{Bytes, Key, Span, Timestamp, key, mvcc};

/// Versions of one key that an ascending scan steps over before a seek passes the others.
const STEPS_BEFORE_SEEK: usize = 3;
/// Pages that one scan takes from the cache. A long scan would otherwise protect every page from eviction.
const CACHED_PAGES_MAX: usize = 8;

/// A row of the keyspace of versions.
pub(super) struct Stored {
    pub key: Key,
    pub at: Timestamp,
    pub version: Bytes,
}

/// A borrowed `Stored`.
#[derive(Clone, Copy)]
pub(super) struct StoredRef<'a> {
    pub key: &'a [u8],
    pub at: Timestamp,
    pub version: &'a [u8],
}

/// Which versions matter to a reader.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// To the reader, a key that has been deleted since then is the same as none.
    pub dead_at: Timestamp,
    /// Nothing above it matters.
    pub limit: Timestamp,
}

/// The key whose versions are being read.
#[derive(Default)]
struct Current {
    /// Empty: there is none.
    key: Vec<u8>,
    steps: usize,
    /// The newest of its versions that were read, if that is a deletion.
    deleted_at: Option<Timestamp>,
    /// It is a prefix of the key before it, or the other way round. Their versions may be mingled (`prefixes`).
    is_mingled: bool,
}

/// Dead keys in a row that have not been reported yet.
#[derive(Default)]
struct Stretch {
    /// Where the scan has entered it.
    from: Key,
    last_key: Vec<u8>,
    steps: usize,
    /// `steps` when the store was last asked whether it knows the place.
    asked_at: usize,
    newest: Timestamp,
    follows_dead_span: bool,
}

impl Stretch {
    fn behind_dead_span(from: Key) -> Stretch {
        Stretch { from, follows_dead_span: true, ..Stretch::default() }
    }
}

/// The source of the next rows.
enum Rows<'a> {
    Ended,
    /// One page of the cache, and the place where the scan continues after it.
    Cached(std::vec::IntoIter<Pair>, Key),
    /// In reverse it cannot seek, and is built again instead.
    Store(Cursor<'a>),
}

pub(super) struct Versions<'a> {
    reader: &'a dyn StateReader,
    dead: Option<&'a dyn DeadSpans>,
    /// In the keyspace of versions, as are all places here.
    bounds: Span,
    reverse: bool,
    times: Times,
    /// What `rows` has been opened for. It stops short of the bounds where a dead span begins.
    part: Span,
    rows: Rows<'a>,
    cached_pages_left: usize,
    /// Taken before `part` was opened.
    mark: WriteMark,
    current: Current,
    stretch: Option<Stretch>,
    newest_left_out: Timestamp,
    steps: u64,
    spans_skipped: u64,
}

impl<'a> Versions<'a> {
    /// Over `span`, which is no point. Keys just beyond its bounds may come too.
    pub fn new(reader: &'a dyn StateReader, span: &Span, reverse: bool, times: Times) -> Versions<'a> {
        let bounds = Span::new(span.start.clone(), read::versions_end(&span.end));
        let from = if reverse { bounds.end.clone() } else { bounds.start.clone() };
        let mut versions = Versions {
            reader,
            dead: reader.dead_spans(),
            bounds,
            reverse,
            times: Times { dead_at: times.dead_at.min(times.limit), ..times },
            part: Span::default(),
            rows: Rows::Ended,
            cached_pages_left: CACHED_PAGES_MAX,
            mark: WriteMark::default(),
            current: Current::default(),
            stretch: None,
            newest_left_out: Timestamp::ZERO,
            steps: 0,
            spans_skipped: 0,
        };
        versions.open(from);
        versions
    }

    /// No deletion of a key that has been left out so far lies above it.
    pub fn newest_left_out(&self) -> Timestamp {
        self.newest_left_out
    }

    /// Where the scan enters a span, and where it leaves it.
    fn ends<'s>(&self, span: &'s Span) -> (&'s Key, &'s Key) {
        if self.reverse { (&span.end, &span.start) } else { (&span.start, &span.end) }
    }

    fn between(&self, from: Key, to: Key) -> Span {
        if self.reverse { Span::new(to, from) } else { Span::new(from, to) }
    }

    /// The place before all versions of `key`, in the scan's order.
    fn before(&self, key: &[u8]) -> Key {
        if self.reverse { mvcc::after_versions(key).into() } else { Key::copy_from_slice(key) }
    }

    fn behind(&self, key: &[u8]) -> Key {
        if self.reverse { Key::copy_from_slice(key) } else { mvcc::after_versions(key).into() }
    }

    /// Goes on at `from`, or behind the dead span that lies there. It reads up to the next one, so that the store does not search
    /// that for a first row either: collection leaves tombstones of the LSM in it.
    fn open(&mut self, from: Key) {
        let last = self.ends(&self.bounds).1.clone();
        self.part = self.between(from, last.clone());
        self.current.key.clear();

        if let Some(dead) = self.dead {
            self.mark = dead.mark();
            while self.part.start < self.part.end
                && let Some(found) = dead.next(&self.part, self.reverse, self.times.dead_at)
            {
                let (here, (entry, exit)) = (self.ends(&self.part).0.clone(), self.ends(&found.span));
                if *entry != here {
                    self.part = self.between(here, entry.clone());
                    break;
                }
                self.part = self.between(exit.clone(), last.clone());
                self.stretch = Some(Stretch::behind_dead_span(exit.clone()));
                self.newest_left_out.forward(found.newest);
                self.spans_skipped += 1;
            }
        }
        self.read_from(self.ends(&self.part).0.clone());
    }

    /// Opens the rows from `from` to the end of the part.
    fn read_from(&mut self, from: Key) {
        let rest = self.between(from, self.ends(&self.part).1.clone());
        self.rows = if rest.start >= rest.end {
            Rows::Ended
        } else if self.cached_pages_left > 0
            && let Some(CachedRows { rows, border }) =
                self.reader.cached_rows(&rest, self.reverse, self.times.limit)
        {
            let advances = if self.reverse { border < rest.end } else { border > rest.start };
            assert!(advances, "a cached page covers the place where the scan stands");
            self.cached_pages_left -= 1;
            Rows::Cached(rows.into_iter(), border)
        } else {
            Rows::Store(self.reader.cursor(&rest.start, &rest.end, self.reverse))
        };
    }

    /// Offers the next versions as `Seek::lend` does, and says of each whether it is the first of its key. It leaves to `next` every
    /// version that is near a deletion, causes a seek, or is malformed.
    ///
    /// # Errors
    /// The store's.
    pub fn lend(&mut self, mut borrower: impl FnMut(StoredRef<'_>, bool) -> bool) -> Result<(), MvccError> {
        let (Rows::Store(rows), current) = (&mut self.rows, &mut self.current) else { return Ok(()) };
        if current.key.is_empty() || current.deleted_at.is_some() || self.stretch.is_some() {
            return Ok(());
        }

        let steps_max = if self.reverse { STEPS_BEFORE_REOPEN } else { STEPS_BEFORE_SEEK };
        let lent = rows.lend(&mut |stored_key, version| {
            let Ok((key, at)) = mvcc::split_version_key(stored_key) else { return false };
            let is_first = *key != current.key[..];
            let steps = if is_first { 1 } else { current.steps + 1 };
            let is_plain = steps < steps_max && matches!(mvcc::is_tombstone(version), Ok(false));
            if !is_plain || !borrower(StoredRef { key, at, version }, is_first) {
                return false;
            }

            if is_first {
                current.is_mingled = are_mingled(key, &current.key);
                current.key.clear();
                current.key.extend_from_slice(key);
            }
            current.steps = steps;
            self.steps += 1;
            true
        });
        Ok(lent.inspect_err(|_| self.dead = None)?)
    }

    #[inline]
    fn try_next(&mut self) -> Result<Option<Stored>, MvccError> {
        loop {
            let row = match &mut self.rows {
                Rows::Ended => None,
                Rows::Cached(rows, _) => rows.next().map(Ok),
                Rows::Store(rows) => rows.next(),
            };
            let Some(row) = row else {
                if let Rows::Cached(_, border) = std::mem::replace(&mut self.rows, Rows::Ended) {
                    self.read_from(border);
                } else if !self.open_next_part() {
                    return Ok(None);
                }
                continue;
            };
            let (mut key, version) = row?;
            let (_, at) = mvcc::split_version_key(&key)?;
            key.truncate(key.len() - Timestamp::ENCODED_LEN);
            let is_deletion = matches!(mvcc::is_tombstone(&version), Ok(true));
            self.steps += 1;

            if key[..] != self.current.key[..] {
                // In a table file that 0.8 or earlier wrote, such a deletion may part the versions of the key before it.
                if is_deletion && prefixes::is_distinct_key(&key, &self.current.key) {
                    continue;
                }
                let is_mingled = are_mingled(&key, &self.current.key);
                self.current.is_mingled |= is_mingled;
                self.leave_key();
                if self.reopens_before(&key) {
                    continue;
                }
                self.current.key.extend_from_slice(&key);
                (self.current.steps, self.current.is_mingled) = (0, is_mingled);
            }

            if self.reverse || self.current.steps == 0 {
                self.current.deleted_at = is_deletion.then_some(at);
            }
            self.current.steps += 1;
            if self.current.steps >= STEPS_BEFORE_SEEK {
                self.seek_within(&key, at)?;
            }
            return Ok(Some(Stored { key, at, version }));
        }
    }

    /// Passes the versions of `key` that follow the one `at`, up to the newest that the reader sees or to the next key.
    fn seek_within(&mut self, key: &[u8], at: Timestamp) -> Result<(), MvccError> {
        let limit = self.times.limit;
        if !self.reverse
            && let Rows::Store(rows) = &mut self.rows
        {
            let to = if at <= limit { mvcc::after_versions(key) } else { mvcc::version_key(key, limit) };
            return Ok(rows.seek(&to)?);
        }
        if !self.reverse || !self.current.steps.is_multiple_of(STEPS_BEFORE_REOPEN) {
            return Ok(());
        }

        if at > limit {
            self.read_from(self.behind(key));
        } else if let Some((seen, _)) = self.reader.version(key, limit)?.filter(|(seen, _)| *seen > at) {
            self.read_from(key::next(&mvcc::version_key(key, seen)));
        }
        Ok(())
    }

    /// Ends the current key: it lengthens the stretch of dead keys, or ends it.
    #[inline]
    fn leave_key(&mut self) {
        if self.current.key.is_empty() {
            return;
        }

        match self.current.deleted_at.filter(|at| *at <= self.times.dead_at && self.has_read_whole_key()) {
            Some(at) if self.dead.is_some() => {
                if self.stretch.is_none() {
                    self.stretch =
                        Some(Stretch { from: self.before(&self.current.key), ..Stretch::default() });
                }
                if let Some(stretch) = &mut self.stretch {
                    std::mem::swap(&mut stretch.last_key, &mut self.current.key);
                    stretch.steps += self.current.steps;
                    stretch.newest.forward(at);
                }
            }
            _ if self.stretch.is_some() => self.end_stretch(),
            _ => {}
        }
        self.current.key.clear();
    }

    /// Whether the versions of the current key have come in one piece, and no bound lies among them.
    fn has_read_whole_key(&self) -> bool {
        let (key, Span { start, end }) = (&self.current.key[..], &self.bounds);
        !self.current.is_mingled
            && start[..] <= *key
            && (!end.starts_with(key) || end[..] == mvcc::after_versions(key)[..])
    }

    /// Now and then in a stretch, asks whether the scan has walked into a known span, and if so jumps. A long stretch is reported in
    /// pieces, each from a new view of the store, so that few writes fall into the time of one. Says whether `next` will be read anew.
    #[inline]
    fn reopens_before(&mut self, next: &[u8]) -> bool {
        let (Some(stretch), Some(dead)) = (&self.stretch, self.dead) else { return false };
        let (steps, strides) = (stretch.steps, dead.strides());
        if steps < stretch.asked_at + strides.versions_min {
            return false;
        }

        let here = self.behind(&stretch.last_key);
        let step = self.between(here.clone(), self.behind(next));
        let found = (step.start < step.end).then(|| dead.next(&step, self.reverse, self.times.dead_at));
        let is_known = found.flatten().is_some_and(|found| *self.ends(&found.span).0 == here);
        if !is_known && steps < strides.versions_max {
            self.stretch.iter_mut().for_each(|stretch| stretch.asked_at = steps);
            return false;
        }

        self.report_up_to(here.clone());
        self.stretch = Some(Stretch::behind_dead_span(here.clone()));
        self.open(here);
        true
    }

    /// Goes on where the rows have run out. `false`: that is at the bound.
    fn open_next_part(&mut self) -> bool {
        self.leave_key();
        let here = self.ends(&self.part).1.clone();
        if here == *self.ends(&self.bounds).1 {
            self.end_stretch();
            return false;
        }

        // However short it is, a stretch between two dead spans makes one of them.
        if self.stretch.as_ref().is_some_and(|stretch| stretch.follows_dead_span || self.is_long(stretch)) {
            self.report_up_to(here.clone());
        }
        self.stretch = None;
        self.open(here);
        true
    }

    fn is_long(&self, stretch: &Stretch) -> bool {
        self.dead.is_some_and(|dead| stretch.steps >= dead.strides().versions_min)
    }

    /// The stretch ends right behind its last key, so that rows which are appended there do not cut it.
    fn end_stretch(&mut self) {
        if let Some(stretch) = self.stretch.as_ref().filter(|stretch| self.is_long(stretch)) {
            self.report_up_to(self.behind(&stretch.last_key));
        }
        self.stretch = None;
    }

    fn report_up_to(&self, to: Key) {
        let (Some(stretch), Some(dead)) = (&self.stretch, self.dead) else { return };
        let span = self.between(stretch.from.clone(), to);
        if span.start < span.end {
            dead.learn(DeadSpan { span, newest: stretch.newest }, self.mark);
        }
    }
}

#[inline]
fn are_mingled(key: &[u8], before: &[u8]) -> bool {
    key.len() != before.len() && !before.is_empty() && (key.starts_with(before) || before.starts_with(key))
}

impl Iterator for Versions<'_> {
    type Item = Result<Stored, MvccError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        // Behind an error, the end of the rows says nothing about the store.
        self.try_next().inspect_err(|_| self.dead = None).transpose()
    }
}

impl Drop for Versions<'_> {
    fn drop(&mut self) {
        self.end_stretch();
        if let Some(dead) = self.dead {
            dead.count(self.steps, self.spans_skipped);
        }
    }
}
