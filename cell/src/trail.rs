//! Remembers which keys a replica has written lately, so that a read of its changes need not scan the range.
//!
//! ```text
//! apply --notes (key, timestamp), before the write shows--> open lot --> sealed lots --> dropped by age, or for room
//! ```
//! Invariant: every stored version of the range above the *floor* is noted. The floor starts at the range's newest version, and rises
//! with each lot that is dropped. A read from below it scans, which is slower and as right.
//!
//! Only a replica whose changes are followed keeps a trail. The right half of a split, and a replica that a snapshot has replaced, begin
//! anew.

use kv::{
    Key, Span, Timestamp,
    block::Block,
    command::{Keyspace, WriteBatch},
    mvcc,
};
use parking_lot::Mutex;
use std::{
    cmp::Reverse,
    collections::{BinaryHeap, VecDeque},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::time::Instant;

/// Of all trails of a cell.
const BYTES_MAX: usize = 64 << 20;
/// How long a sealed lot is kept, and a trail that nobody asks for.
const KEPT_FOR: Duration = Duration::from_secs(120);
/// Streams stay behind younger writers anyway.
const WRITER_AGE_MIN_NS: u64 = 50_000_000;
/// It is as long as the longest pause of a stream.
const WRITER_KEPT_FOR: Duration = Duration::from_secs(2);
/// A lot of this size is sealed.
const LOT_BYTES: usize = 256 << 10;
/// Of a larger block only the span is noted.
const KEYED_BLOCK_BYTES_MAX: usize = 64 << 10;
/// Keys of one look-up.
const KEYS_MAX: usize = 4_096;

/// Requests for followed changes that had to read versions.
#[derive(Debug, Default)]
pub struct TrailCounters {
    pub changes_from_trail: AtomicU64,
    pub changes_scanned: AtomicU64,
}

/// What the trails of a cell share.
pub struct Trails {
    pub counters: TrailCounters,
    bytes: AtomicUsize,
    bytes_max: usize,
}

impl Default for Trails {
    fn default() -> Trails {
        Trails { counters: TrailCounters::default(), bytes: AtomicUsize::new(0), bytes_max: BYTES_MAX }
    }
}

/// Where the versions of a span and a window of time lie.
pub struct Noted {
    /// Parts of the keyspace of versions, in order and apart. They may hold other versions too.
    pub parts: Vec<Span>,
    /// Nothing is said of this key and those behind it. It lies above the start of the span.
    pub end: Option<Key>,
}

/// The trail of one replica.
pub struct Trail {
    all: Arc<Trails>,
    state: Mutex<State>,
    /// The greatest recent age of a writer in nanoseconds, and when it was noted.
    oldest_writer: Mutex<Option<(u64, Instant)>>,
}

struct State {
    /// No version lies above it that is written, or is about to be. `None`: it is not known.
    newest: Option<Timestamp>,
    kept: Option<Kept>,
}

struct Kept {
    asked: Instant,
    floor: Timestamp,
    /// Each with the time of its sealing, the oldest first.
    sealed: VecDeque<(Instant, Arc<Lot>)>,
    open: Lot,
}

impl Trail {
    /// `newest`: see `AppliedState::newest`.
    pub fn new(all: Arc<Trails>, newest: Option<Timestamp>) -> Trail {
        Trail { all, state: Mutex::new(State { newest, kept: None }), oldest_writer: Mutex::new(None) }
    }

    /// Somebody follows the changes: the trail begins, or is kept for longer.
    pub fn keep(&self) {
        let (state, asked) = (&mut *self.state.lock(), Instant::now());
        if let Some(kept) = &mut state.kept {
            kept.asked = asked;
        } else if let Some(floor) = state.newest {
            state.kept =
                Some(Kept { asked, floor, sealed: VecDeque::new(), open: Lot::new(self.all.clone()) });
        }
    }

    /// Notes a write of a transaction whose write timestamp has this age.
    pub fn note_writer(&self, age_ns: u64) {
        if (WRITER_AGE_MIN_NS..=kv::changes::WRITER_AGE_MAX_NS).contains(&age_ns)
            && age_ns >= self.writer_age_ns()
        {
            *self.oldest_writer.lock() = Some((age_ns, Instant::now()));
        }
    }

    /// See `ChangesReply::writer_age_ns`.
    pub fn writer_age_ns(&self) -> u64 {
        let oldest = *self.oldest_writer.lock();
        oldest.filter(|(_, noted)| noted.elapsed() < WRITER_KEPT_FOR).map_or(0, |(age_ns, _)| age_ns)
    }

    /// Takes in the writes of a run of entries, before any of them shows. `newest` is that of the range after the run.
    pub fn note<'a>(
        &self,
        newest: Option<Timestamp>,
        batches: &[WriteBatch],
        blocks: impl Iterator<Item = &'a Block>,
    ) {
        let state = &mut *self.state.lock();
        state.newest = newest;
        let Some(kept) = &mut state.kept else { return };

        let floor = kept.floor;
        for write in batches.iter().flat_map(WriteBatch::iter).flatten() {
            if write.keyspace == Keyspace::Versions
                && write.value.is_some()
                && let Ok((key, at)) = mvcc::split_version_key(write.key)
                && at > floor
            {
                kept.open.add_key(key, at);
            }
        }
        for block in blocks.filter(|block| block.at > floor) {
            kept.open.add_block(block);
        }

        if kept.open.count_bytes() >= LOT_BYTES {
            kept.seal();
        }
        state.tidy(&self.all);
    }

    /// A snapshot has replaced the rows, and none of them is read before this returns.
    pub fn reset(&self, newest: Option<Timestamp>) {
        let state = &mut *self.state.lock();
        // A read may still look at the rows from before.
        *state =
            State { newest: newest.map(|newest| newest.max(state.newest.unwrap_or_default())), kept: None };
    }

    /// Frees what is too old. For a replica that is not written any more.
    pub fn tidy(&self) {
        self.state.lock().tidy(&self.all);
    }

    /// Where the versions of `span` in `(from, to]` lie, as far as they were written before this call. `None`: the span must be scanned.
    pub fn look_up(&self, span: &Span, from: Timestamp, to: Timestamp) -> Option<Noted> {
        let counters = &self.all.counters;
        let Some(lots) = self.lots_of(from, to) else {
            counters.changes_scanned.fetch_add(1, Ordering::Relaxed);
            return None;
        };
        counters.changes_from_trail.fetch_add(1, Ordering::Relaxed);

        let mut keys = least_keys(lots.iter().map(|lot| lot.keys_in(span, from, to)).collect(), KEYS_MAX + 1);
        let end = keys.get(KEYS_MAX).map(|key| Key::copy_from_slice(key));
        keys.truncate(KEYS_MAX);

        let of_key = |key: &[u8]| Span::new(mvcc::version_key(key, to), mvcc::version_key(key, from));
        let blocks = lots.iter().flat_map(|lot| &lot.blocks).filter(|(at, _)| from < *at && *at <= to);
        let parts = keys.into_iter().map(of_key).chain(blocks.map(|(_, part)| part.clone()));
        Some(Noted { parts: joined(parts.collect()), end })
    }

    /// The lots that have anything in `(from, to]`, if they have all of it.
    fn lots_of(&self, from: Timestamp, to: Timestamp) -> Option<Vec<Arc<Lot>>> {
        let mut state = self.state.lock();
        let kept = state.kept.as_mut().filter(|kept| kept.floor <= from)?;
        let is_wanted = |lot: &Lot| from < lot.newest && lot.oldest <= to;
        if is_wanted(&kept.open) {
            kept.seal();
        }
        Some(kept.sealed.iter().map(|(_, lot)| lot).filter(|lot| is_wanted(lot)).cloned().collect())
    }
}

impl State {
    fn tidy(&mut self, all: &Trails) {
        let Some(kept) = &mut self.kept else { return };
        let now = Instant::now();
        if now - kept.asked > KEPT_FOR {
            self.kept = None;
            return;
        }

        let is_full = || all.bytes.load(Ordering::Relaxed) > all.bytes_max;
        while kept.sealed.front().is_some_and(|(sealed, _)| now - *sealed > KEPT_FOR || is_full()) {
            kept.drop_oldest();
        }
        if is_full() {
            kept.seal();
            kept.drop_oldest();
        }
    }
}

impl Kept {
    fn seal(&mut self) {
        let next = Lot::new(self.open.all.clone());
        self.sealed.push_back((Instant::now(), Arc::new(std::mem::replace(&mut self.open, next))));
    }

    fn drop_oldest(&mut self) {
        if let Some((_, lot)) = self.sealed.pop_front() {
            self.floor.forward(lot.newest);
        }
    }
}

/// The notes of some runs of entries. Apply only appends, and the first reader sorts.
struct Lot {
    all: Arc<Trails>,
    /// What it has added to `Trails::bytes`.
    counted: usize,
    oldest: Timestamp,
    newest: Timestamp,
    keys: Vec<u8>,
    notes: Vec<Note>,
    /// Each with a part of the keyspace of versions.
    blocks: Vec<(Timestamp, Span)>,
    block_bytes: usize,
    /// The places of the notes, by their keys.
    order: OnceLock<Vec<usize>>,
}

struct Note {
    at: Timestamp,
    /// Within `Lot::keys`.
    key: std::ops::Range<usize>,
}

impl Lot {
    fn new(all: Arc<Trails>) -> Lot {
        Lot {
            all,
            counted: 0,
            oldest: Timestamp::MAX,
            newest: Timestamp::ZERO,
            keys: Vec::new(),
            notes: Vec::new(),
            blocks: Vec::new(),
            block_bytes: 0,
            order: OnceLock::new(),
        }
    }

    fn cover(&mut self, at: Timestamp) {
        (self.oldest, self.newest) = (self.oldest.min(at), self.newest.max(at));
    }

    fn add_key(&mut self, key: &[u8], at: Timestamp) {
        self.cover(at);
        self.notes.push(Note { at, key: self.keys.len()..self.keys.len() + key.len() });
        self.keys.extend_from_slice(key);
    }

    fn add_block(&mut self, block: &Block) {
        let mut keys = block.iter().map(|(key, _)| key);
        if block.entries.len() <= KEYED_BLOCK_BYTES_MAX {
            keys.for_each(|key| self.add_key(key, block.at));
            return;
        }

        // The versions of a unique key lie behind those of its distinct keys (`prefixes`).
        let Some(first) = keys.next() else { return };
        let last = keys.fold(first, |last, key| if key.starts_with(last) { last } else { key });
        let part = Span::new(Key::copy_from_slice(first), mvcc::after_versions(last));
        self.cover(block.at);
        self.block_bytes += part.start.len() + part.end.len() + size_of::<(Timestamp, Span)>();
        self.blocks.push((block.at, part));
    }

    /// Brings the cell's count up to date, and returns its own share.
    fn count_bytes(&mut self) -> usize {
        let of_notes = self.notes.capacity() * (size_of::<Note>() + size_of::<usize>());
        let bytes = self.keys.capacity() + of_notes + self.block_bytes;
        self.all.bytes.fetch_add(bytes - self.counted, Ordering::Relaxed);
        self.counted = bytes;
        bytes
    }

    fn key(&self, place: usize) -> &[u8] {
        &self.keys[self.notes[place].key.clone()]
    }

    /// In order, with repetitions.
    fn keys_in<'a>(
        &'a self,
        span: &'a Span,
        from: Timestamp,
        to: Timestamp,
    ) -> impl Iterator<Item = &'a [u8]> {
        let order = self.order.get_or_init(|| {
            let mut order: Vec<usize> = (0..self.notes.len()).collect();
            order.sort_unstable_by(|a, b| self.key(*a).cmp(self.key(*b)));
            order
        });
        let below = |border: &[u8]| order.partition_point(|place| self.key(*place) < border);

        let within = order[below(&span.start)..below(&span.end)].iter().copied();
        within
            .filter(move |place| from < self.notes[*place].at && self.notes[*place].at <= to)
            .map(move |place| self.key(place))
    }
}

impl Drop for Lot {
    fn drop(&mut self) {
        self.all.bytes.fetch_sub(self.counted, Ordering::Relaxed);
    }
}

/// Merges sorted keys, each once, until there are `count`.
fn least_keys<'a>(mut sources: Vec<impl Iterator<Item = &'a [u8]>>, count: usize) -> Vec<&'a [u8]> {
    let mut heads = BinaryHeap::new();
    for (source, keys) in sources.iter_mut().enumerate() {
        heads.extend(keys.next().map(|key| Reverse((key, source))));
    }

    let mut least = Vec::new();
    while least.len() < count
        && let Some(Reverse((key, source))) = heads.pop()
    {
        if least.last() != Some(&key) {
            least.push(key);
        }
        heads.extend(sources[source].next().map(|key| Reverse((key, source))));
    }
    least
}

/// The same keys as spans that are in order and apart.
fn joined(mut parts: Vec<Span>) -> Vec<Span> {
    parts.sort_unstable();
    parts.dedup_by(|next, before| {
        let overlaps = next.start <= before.end;
        if overlaps && next.end > before.end {
            before.end = next.end.clone();
        }
        overlaps
    });
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        memory::MemoryStore,
        mvcc::{
            changes::{Window, changes},
            scan::Limits,
        },
        prefixes,
        seam::StateStore,
    };
    use kv::{
        DomicileId,
        block::BlockBuilder,
        changes::{Changes, Version},
        key,
    };

    fn t(n: u64) -> Timestamp {
        Timestamp::new(n, 0)
    }

    fn row(n: u32) -> Key {
        [&key::index_prefix(DomicileId(16), 100, 1)[..], &n.to_be_bytes()].concat().into()
    }

    fn table() -> Span {
        key::table_span(DomicileId(16), 100)
    }

    fn block(rows: impl Iterator<Item = u32>, at: u64) -> Block {
        let mut block = BlockBuilder::default();
        rows.for_each(|n| block.push(&row(n), (!n.is_multiple_of(5)).then_some(&[7; 20][..])));
        block.finish(t(at))
    }

    /// A store with its trail.
    struct Followed {
        store: MemoryStore,
        trail: Trail,
    }

    impl Followed {
        fn new(bytes_max: usize) -> Followed {
            let trail = Trail::new(Arc::new(Trails { bytes_max, ..Default::default() }), Some(t(1)));
            Followed { store: MemoryStore::default(), trail }
        }

        fn write(&self, block: &Block) {
            let batch = block.to_batch();
            self.trail.note(Some(block.at), std::slice::from_ref(&batch), std::iter::empty());
            self.store.write(&[&batch]).unwrap();
        }

        fn write_block(&self, block: &Block) {
            self.trail.note(Some(block.at), &[], std::iter::once(block));
            self.store.write(&[&block.to_batch()]).unwrap();
        }

        fn read(&self, trail: Option<&Trail>, (from, to): (u64, u64), versions_max: u64) -> Vec<Version> {
            let window = Window {
                range_id: 1,
                to: t(to),
                newest: Timestamp::MAX,
                trail,
                ended: &|_| None,
                steps_max: crate::mvcc::changes::STEPS_MAX,
                ignores_intents: false,
            };
            let (mut unread, mut all) =
                (vec![Changes { span: table(), from: t(from), ..Default::default() }], Vec::new());
            while let Some(ask) = unread.pop() {
                let page = changes(&self.store, &ask, &window, Limits::new(versions_max, 0)).unwrap();
                unread.extend(page.rest(&ask, t(to)));
                all.extend(page.versions);
            }
            all.sort_by(|a, b| (&a.key, a.at).cmp(&(&b.key, b.at)));
            all
        }

        fn covers(&self, from: u64) -> bool {
            self.trail.look_up(&table(), t(from), Timestamp::MAX).is_some()
        }

        fn bytes(&self) -> usize {
            self.trail.all.bytes.load(Ordering::Relaxed)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_by_the_trail_finds_what_a_scan_finds() {
        let range = Followed::new(BYTES_MAX);
        range.write(&block(0..6_000, 2));
        range.trail.keep();
        range.write(&block((0..6_000).step_by(97), 3));
        range.write_block(&block(1_000..4_000, 4));
        range.write_block(&block(3_990..4_010, 5));
        range.write(&block(500..5_500, 6));
        (7..40).for_each(|at| range.write(&block([3, 5_999].into_iter(), at)));

        assert!(!range.covers(1) && range.covers(2));
        for (window, versions_max) in
            [((2, 3), 1), ((2, 40), 0), ((3, 5), 700), ((4, 6), 0), ((6, 30), 5), ((39, 50), 0)]
        {
            let scanned = range.read(None, window, 0);
            assert_eq!(scanned.is_empty(), window.0 == 39);
            assert!(range.read(Some(&range.trail), window, versions_max) == scanned, "{window:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_span_of_a_block_holds_the_versions_of_its_last_unique_key() {
        let range = Followed::new(BYTES_MAX);
        range.trail.keep();
        range.write_block(&prefixes::tests::settled(1, &vec![1; KEYED_BLOCK_BYTES_MAX], 5));

        let found = range.read(Some(&range.trail), (1, 9), 0);
        assert!(found.iter().any(|version| version.key == prefixes::tests::unique(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_floor_rises_with_what_is_dropped_for_room() {
        let range = Followed::new(2 * LOT_BYTES);
        range.trail.keep();
        for at in 2..40 {
            range.write(&block(0..1_000, at));
            assert!(range.bytes() <= 2 * LOT_BYTES);
        }

        let floor = (1..40).find(|from| range.covers(*from)).unwrap();
        assert!(floor > 2);
        assert_eq!(range.read(Some(&range.trail), (floor, 39), 0).len() as u64, (39 - floor) * 1_000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_trail_ends_when_nobody_asks_and_when_the_rows_are_replaced() {
        let range = Followed::new(BYTES_MAX);
        range.trail.keep();
        range.write(&block(0..10, 2));
        assert!(range.covers(1) && range.bytes() > 0);

        tokio::time::advance(2 * KEPT_FOR).await;
        range.trail.tidy();
        assert!(!range.covers(2) && range.bytes() == 0);

        range.trail.keep();
        range.trail.reset(Some(t(9)));
        range.trail.keep();
        assert!(!range.covers(8) && range.covers(9));
    }
}
