//! Reads through all layers of a cell's store: their work in counts that may only fall, and their answers against a plain store.

use cell::{
    buffer::BufferedStore,
    cache::CachedStore,
    dead::{DeadLimits, Registry, WatchedStore},
    faults::Faults,
    memory::MemoryStore,
    mvcc::{
        MvccError, ReadAt, Walk, Workspace, collect, packed, read,
        scan::{self, Limits, ScanLocks, Scanned},
        write::KeyState,
    },
    paged::PagedStore,
    seam::{Cursor, Pairs, Room, StateReader, StateStore, StoreError, Strides},
    store::{FjallStore, StoreOptions},
};
use kv::{
    Bytes, DomicileId, Key, Span, Timestamp,
    block::{Block, BlockBuilder},
    command::{Keyspace, WriteBatch},
    key,
    mvcc::{self, LockRecord, LockStrength},
    program::RowRef,
    reply::Row,
};
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

const CACHE_BYTES: u64 = 1 << 20;

/// Counts the point reads and iterators of the store at the bottom.
struct Counted(Box<dyn StateStore>, Arc<AtomicU64>);

impl StateReader for Counted {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.1.fetch_add(1, Relaxed);
        self.0.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        self.1.fetch_add(1, Relaxed);
        self.0.range(keyspace, start, end, reverse)
    }

    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        self.1.fetch_add(1, Relaxed);
        self.0.cursor(start, end, reverse)
    }
}

impl StateStore for Counted {
    fn snapshot(&self) -> Box<dyn StateReader> {
        self.0.snapshot()
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        self.0.write(batches)
    }

    fn ingest(&self, block: &Block) -> Result<(), StoreError> {
        self.0.ingest(block)
    }

    fn persist(&self) -> Result<(), StoreError> {
        self.0.persist()
    }

    fn used_bytes(&self) -> u64 {
        self.0.used_bytes()
    }

    fn room(&self) -> Result<Room, StoreError> {
        self.0.room()
    }
}

/// The layers of a cell's store.
struct Stack {
    store: WatchedStore,
    cache: Arc<CachedStore<BufferedStore<Counted>>>,
    registry: Arc<Registry>,
    lsm_reads: Arc<AtomicU64>,
}

#[derive(Debug, PartialEq, Eq)]
struct Work {
    versions: u64,
    lsm_reads: u64,
}

impl Stack {
    fn new(bottom: impl StateStore + 'static, buffer_bytes: usize) -> Stack {
        let lsm_reads = Arc::new(AtomicU64::new(0));
        let buffered = BufferedStore::new(Counted(Box::new(bottom), lsm_reads.clone()), buffer_bytes);
        let cache = Arc::new(CachedStore::new(buffered, CACHE_BYTES));
        let strides = Strides { versions_min: 4, versions_max: 32 };
        let registry = Registry::new(DeadLimits { strides, ..DeadLimits::default() });
        let store = WatchedStore::new(Arc::new(PagedStore::open(cache.clone()).unwrap()), registry.clone());
        Stack { store, cache, registry, lsm_reads }
    }

    fn work(&self, read: impl FnOnce()) -> Work {
        let counters = [&self.registry.counters().versions_scanned, &*self.lsm_reads];
        counters.iter().for_each(|counter| counter.store(0, Relaxed));
        read();
        let [versions, lsm_reads] = counters.map(|counter| counter.load(Relaxed));
        Work { versions, lsm_reads }
    }
}

fn t(n: u64) -> Timestamp {
    Timestamp::new(n, 0)
}

fn row_key(index: u32, n: u16) -> Key {
    [&key::index_prefix(DomicileId(16), 100, index)[..], &n.to_be_bytes()[..]].concat().into()
}

fn put(batch: &mut WriteBatch, key: &[u8], at: u64, value: Option<&[u8]>) {
    batch.put(Keyspace::Versions, &mvcc::version_key(key, t(at)), &mvcc::encode_version(value));
}

fn read_at(at: u64, limit: u64) -> ReadAt<'static> {
    ReadAt { read_ts: t(at), uncertainty_limit: t(limit), commit_limit: t(limit), txn: None, newest: false }
}

fn scan_of(
    reader: &dyn StateReader,
    span: &Span,
    reverse: bool,
    at: &ReadAt<'_>,
    keys_max: u64,
) -> Result<Scanned, MvccError> {
    let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
    let mut outcome =
        scan::scan(&Workspace::new(reader, false), span, reverse, at, &mut Limits::new(keys_max, 0), &locks);
    // The number of further conflicts depends on how far the scan has read ahead.
    if let Err(MvccError::Conflict(conflicts)) = &mut outcome {
        conflicts.truncate(1);
    }
    outcome
}

#[test]
fn rows_that_were_updated_40_times_cost_few_versions_and_reads() {
    let dir = tempfile::tempdir().unwrap();
    let stack = Stack::new(FjallStore::open(dir.path(), &StoreOptions::small()).unwrap(), 256 << 10);
    for at in 1..=41 {
        let mut batch = WriteBatch::default();
        (0..100).for_each(|n| put(&mut batch, &row_key(1, n), at, Some(&[at as u8; 200])));
        stack.store.write(&[&batch]).unwrap();
    }

    let span = Span::new(row_key(1, 0), row_key(1, 100));
    let scan = |at: u64, reverse| {
        stack.work(|| {
            let rows = scan_of(&stack.store, &span, reverse, &read_at(at, at), 0).unwrap().rows;
            assert!(rows.len() == 100 && rows.iter().all(|row| u64::from(row.value[0]) == at));
        })
    };
    let reads_of_commit = |keys: &[Key]| {
        let keys: Vec<(&Key, usize)> = keys.iter().zip(0..).collect();
        stack.work(|| drop(KeyState::load_all(&stack.store, &keys, keys.len()).unwrap())).lsm_reads
    };
    let mut keys: Vec<Key> = (0..24).map(|n| row_key(1, 5 * n)).collect();

    assert_eq!(scan(41, false), Work { versions: 300, lsm_reads: 1 });
    assert_eq!(scan(20, false), Work { versions: 400, lsm_reads: 1 });
    assert_eq!(reads_of_commit(&keys), 1);

    // Point reads fill the cache with one iterator for each page.
    let loads = stack.work(|| keys.iter().for_each(|key| drop(stack.store.version(key, t(41)).unwrap())));
    assert_eq!(loads.lsm_reads, 2);
    assert_eq!(scan(41, false), Work { versions: 100, lsm_reads: 0 });
    assert_eq!(scan(41, true), Work { versions: 100, lsm_reads: 0 });
    assert_eq!(scan(20, false), Work { versions: 400, lsm_reads: 1 });
    assert_eq!(reads_of_commit(&keys), 0);

    keys.extend((0..24).map(|n| row_key(2, n)));
    assert_eq!(reads_of_commit(&keys), 1);
}

const LONG_ROWS: u16 = 1_500;

/// Writes a block and small batches at `at`, and rarely an intent. Some writes replace or remove the versions of earlier ones.
fn write_round(stores: [&dyn StateStore; 3], at: u64, rng: &mut SmallRng) {
    let value = |rng: &mut SmallRng| {
        let len = if rng.random_ratio(1, 50) { 1_500 } else { rng.random_range(0..900) };
        rng.random_ratio(9, 10).then(|| vec![rng.random::<u8>(); len])
    };
    let mut block = BlockBuilder::default();
    // Only the two densest blocks are large enough to become tables.
    for n in (0..LONG_ROWS).step_by(1 + (at as usize - 1) % 5) {
        block.push(&row_key(1, n), value(rng).filter(|_| at == 1 || n % 500 > 30).as_deref());
    }
    let block = block.finish(t(at));
    stores.iter().for_each(|store| store.ingest(&block).unwrap());

    let first = rng.random_range(0..LONG_ROWS - 300);
    for _ in 0..400 {
        let (key, mut batch) = (row_key(1, first + rng.random_range(0..300)), WriteBatch::default());
        match rng.random_range(0..1_000) {
            0 => {
                let (txn_id, strength) = (vec![1; 16].into(), LockStrength::Intent as i32);
                let intent = LockRecord { txn_id, strength, timestamp: t(at + 3), ..Default::default() };
                batch.put(Keyspace::Locks, &key, &intent.encode_to_bytes());
            }
            1..100 => batch.delete(Keyspace::Versions, &mvcc::version_key(&key, t(1))),
            _ => put(&mut batch, &key, at, value(rng).as_deref()),
        }
        stores.iter().for_each(|store| store.write(&[&batch]).unwrap());
    }
}

/// The rows of a scan by point reads, up to its first error.
fn point_reads(reader: &dyn StateReader, keys: &[Key], at: &ReadAt<'_>) -> (Vec<Row>, Option<String>) {
    let mut rows = Vec::new();
    for key in keys {
        match read::get(reader, key, at) {
            Ok(value) => rows.extend(value.map(|value| Row { key: key.clone(), value })),
            Err(error) => return (rows, Some(first_obstacle(error))),
        }
    }
    (rows, None)
}

fn first_obstacle(error: MvccError) -> String {
    match error {
        MvccError::Conflict(conflicts) => format!("{:?}", conflicts[0]),
        other => format!("{other:?}"),
    }
}

/// Reads one page from both stacks, and checks that answers and counters agree. The first stack may pack it.
fn page_of(
    stacks: &[Stack; 2],
    span: &Span,
    reverse: bool,
    at: &ReadAt<'_>,
    rng: &mut SmallRng,
) -> Result<(Vec<Row>, Option<Span>), String> {
    let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
    let limits =
        Limits::new([0, 1, 30, 600][rng.random_range(0..4usize)], [0, 0, 9_000][rng.random_range(0..3usize)]);
    let [found, expected] =
        [(&stacks[0], rng.random::<bool>()), (&stacks[1], false)].map(|(stack, packs)| {
            let (mut limits, mut page) = (limits, None);
            let work = stack.work(|| {
                page = Some(if packs {
                    scan::scan_packed(&stack.store, span, reverse, at, &mut limits, &locks).map(
                        |(bytes, resume)| {
                            (packed::rows(&bytes).map(RowRef::to_row).collect::<Vec<_>>(), resume)
                        },
                    )
                } else {
                    scan::scan(&stack.store, span, reverse, at, &mut limits, &locks)
                        .map(|scanned| (scanned.rows, scanned.resume))
                });
            });
            (page.unwrap().map_err(first_obstacle), limits.keys, limits.bytes, work.versions)
        });
    assert_eq!(found, expected, "{span:?}, reverse {reverse}, {at:?}");
    found.0
}

#[test]
fn scans_of_tables_memtable_and_buffer_equal_point_reads_in_both_directions() {
    for seed in 0..std::env::var("SEEDS").map_or(2, |seeds| seeds.parse().unwrap()) {
        println!("seed {seed}");
        let (dir, rng) = (tempfile::tempdir().unwrap(), &mut SmallRng::seed_from_u64(seed));
        let lsm = FjallStore::open(dir.path(), &StoreOptions::default()).unwrap();
        // The store in memory lends no rows.
        let stacks = [Stack::new(lsm, 32 << 10), Stack::new(MemoryStore::default(), 32 << 10)];
        let plain = MemoryStore::default();

        for now in 1..8 {
            write_round([&stacks[0].store, &stacks[1].store, &plain], now, rng);
            for reverse in [false, true].repeat(6) {
                let (start, end) = (rng.random_range(0..700), rng.random_range(700..=LONG_ROWS));
                let from = rng.random_range(1..=now);
                let at = read_at(from, from + u64::from(rng.random_ratio(1, 5)));
                let mut keys: Vec<Key> = (start..end).map(|n| row_key(1, n)).collect();
                if reverse {
                    keys.reverse();
                }
                let (expected, obstacle) = point_reads(&plain, &keys, &at);

                let (mut rows, mut error) = (Vec::new(), None);
                let mut rest = Some(Span::new(row_key(1, start), row_key(1, end)));
                while let Some(span) = rest.take() {
                    match page_of(&stacks, &span, reverse, &at, rng) {
                        Ok((page, resume)) => {
                            rows.extend(page);
                            rest = resume;
                        }
                        Err(text) => error = Some(text),
                    }
                }
                assert_eq!(error, obstacle);
                assert!(expected.starts_with(&rows) && (error.is_some() || rows.len() == expected.len()));
            }
        }
    }
}

const SEEDS: u64 = 12;
const STEPS: u64 = 500;
/// The rows of each of two indexes. They cover four pages, and a carry into the second-last byte.
const ROWS: std::ops::Range<u16> = 180..330;
/// Versions are collected when they were replaced so long ago.
const HISTORY: u64 = 30;

/// Applies the same random writes to all layers and to a plain store.
struct Model {
    stack: Stack,
    plain: MemoryStore,
    rng: SmallRng,
    now: u64,
    /// While `now` is in here, index 2 also gets longer keys between the others.
    longer_keys: std::ops::Range<u64>,
    scans_from_cache: u64,
}

impl Model {
    fn key(&mut self, index: u32) -> Key {
        let rows = if self.rng.random_ratio(1, 3) { 253..259 } else { ROWS };
        row_key(index, self.rng.random_range(rows))
    }

    /// One slot in 16 has no key of its own, so that a longer key there has no prefix.
    fn written_key(&mut self, index: u32) -> Key {
        let key = self.key(index);
        match key[key.len() - 1] % 16 {
            5 if index == 2 && self.longer_keys.contains(&self.now) => [&key[..], &[7][..]].concat().into(),
            5 => key::prefix_end(&key),
            _ => key,
        }
    }

    /// A bound such as a statement, a resumed scan or a split makes.
    fn bound(&mut self, index: u32) -> Key {
        let key = self.key(index);
        match self.rng.random_range(0..12) {
            0 => key::index_prefix(DomicileId(16), 100, self.rng.random_range(1..4)).into(),
            1..4 => key::next(&key),
            4..7 => key::prefix_end(&key),
            _ => key,
        }
    }

    /// A deletion, a short value, or rarely one that is too large for the cache.
    fn value(&mut self) -> Option<Vec<u8>> {
        let len = if self.rng.random_ratio(1, 500) { 3_000 } else { self.rng.random_range(1..40) };
        self.rng.random_ratio(2, 3).then(|| vec![self.now as u8; len])
    }

    fn write(&mut self) {
        self.now += 1;
        let (index, mut batch) = (self.rng.random_range(1..3), WriteBatch::default());
        let keys: BTreeSet<Key> =
            (0..self.rng.random_range(1..12)).map(|_| self.written_key(index)).collect();
        let whole = key::index_span(DomicileId(16), 100, index);
        let clear = |batch: &mut WriteBatch, keyspace| {
            let rows = self.plain.range(keyspace, &whole.start, &whole.end, false);
            rows.for_each(|row| batch.delete(keyspace, &row.unwrap().0));
        };

        match self.rng.random_range(0..100) {
            // The installation of a Raft snapshot replaces all rows.
            0 => {
                clear(&mut batch, Keyspace::Versions);
                keys.iter().for_each(|key| put(&mut batch, key, self.now - 3, Some(b"installed")));
            }
            1..3 => {
                batch = collect::garbage(&self.plain, &whole, t(self.now - HISTORY), 99, 999).unwrap().deletes
            }
            3..15 => clear(&mut batch, Keyspace::Locks),
            15..22 => {
                let (txn_id, strength) = (vec![1; 16].into(), LockStrength::Intent as i32);
                let intent = LockRecord { txn_id, strength, timestamp: t(self.now), ..Default::default() };
                batch.put(Keyspace::Locks, &self.written_key(index), &intent.encode_to_bytes());
            }
            22..35 => {
                let mut block = BlockBuilder::default();
                keys.iter().for_each(|key| block.push(key, self.value().as_deref()));
                // The logical part keeps these versions apart from all earlier ones.
                let block =
                    block.finish(Timestamp::new(self.now - self.rng.random_range(1..9), self.now as u32));
                return self.stack.store.ingest(&block).and(self.plain.ingest(&block)).unwrap();
            }
            _ => keys.iter().for_each(|key| put(&mut batch, key, self.now, self.value().as_deref())),
        }
        self.stack.store.write(&[&batch]).and(self.plain.write(&[&batch])).unwrap();
    }

    /// Compares a walk with point reads, and then fills the cache with the same keys.
    fn read_keys(&mut self) {
        let index = self.rng.random_range(1..3);
        let keys: BTreeSet<Key> = (0..12).map(|_| self.key(index)).collect();
        let mut walk = Walk::new(&self.stack.store, &key::index_span(DomicileId(16), 100, index));
        for key in &keys {
            let expected = read::version_at(&self.plain, key, Timestamp::MAX).unwrap();
            assert_eq!(walk.find(key).unwrap().newest, expected);
        }
        for key in &keys {
            let at = t(self.now);
            assert_eq!(self.stack.store.version(key, at).unwrap(), self.plain.version(key, at).unwrap());
        }
    }

    /// Compares a random scan in the two stores, or in their snapshots.
    fn scan(&mut self, snapshots: Option<&[Box<dyn StateReader>; 2]>) -> Result<(), String> {
        let index = self.rng.random_range(1..3);
        let (a, b) = (self.bound(index), self.bound(index));
        let span = Span::new(a.clone().min(b.clone()), a.max(b));
        let from = self.now - [0, 0, 0, 1, 3, 20][self.rng.random_range(0..6usize)];
        let at = ReadAt {
            newest: self.rng.random_ratio(1, 5),
            ..read_at(from, from + self.rng.random_range(0..2))
        };
        let (reverse, keys_max) =
            (self.rng.random::<bool>(), [0, 0, 1, 20][self.rng.random_range(0..4usize)]);

        let readers: [&dyn StateReader; 2] = match snapshots {
            Some([ours, plain]) => [&**ours, &**plain],
            None => [&self.stack.store, &self.plain],
        };
        let answer = |reader: &dyn StateReader| {
            let outcome = scan_of(reader, &span, reverse, &at, keys_max);
            outcome.map(|scanned| (scanned.rows, scanned.resume)).map_err(|error| format!("{error:?}"))
        };
        let (mut found, expected) = (Err(String::new()), answer(readers[1]));
        let work = self.stack.work(|| found = answer(readers[0]));
        self.scans_from_cache += u64::from(snapshots.is_none() && work.versions > 0 && work.lsm_reads == 0);

        if found == expected {
            return Ok(());
        }
        Err(format!("{span:?}, reverse {reverse}, {at:?}: {found:?} instead of {expected:?}"))
    }
}

/// Returns the number of scans that the cache has answered alone, or the first difference.
fn run(bottom: impl StateStore + 'static, seed: u64, faults: &Arc<Faults>) -> Result<u64, String> {
    let mut model = Model {
        stack: Stack::new(bottom, [8 << 10, 32 << 10, 128 << 10][(seed % 3) as usize]),
        plain: MemoryStore::default(),
        rng: SmallRng::seed_from_u64(seed),
        now: HISTORY,
        // Longer keys come either before the first read, or when their neighbours are cached.
        longer_keys: if seed.is_multiple_of(2) { 0..HISTORY + 30 } else { HISTORY + 200..u64::MAX },
        scans_from_cache: 0,
    };
    model.stack.registry.plant(faults.clone());
    (0..30).for_each(|_| model.write());

    let take_snapshots = |model: &Model| [model.stack.store.snapshot(), model.plain.snapshot()];
    let mut snapshots = take_snapshots(&model);
    for step in 0..STEPS {
        match model.rng.random_range(0..40) {
            0 => snapshots = take_snapshots(&model),
            1 => [model.rng.random_range(0..8_000), CACHE_BYTES].into_iter().for_each(|bytes| {
                model.stack.cache.resize(bytes);
                model.stack.cache.reload_caches();
            }),
            2..14 => model.read_keys(),
            _ => model.write(),
        }
        let snapshots = step.is_multiple_of(8).then_some(&snapshots);
        model.scan(snapshots).map_err(|difference| format!("seed {seed}, step {step}: {difference}"))?;
    }
    Ok(model.scans_from_cache)
}

#[test]
fn scans_from_the_cache_equal_scans_from_the_store() {
    let (seeds, faults) =
        (std::env::var("SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap()), Arc::default());
    let from_cache: u64 = (0..seeds).map(|seed| run(MemoryStore::default(), seed, &faults).unwrap()).sum();
    println!("the cache alone has answered {from_cache} of {} scans", seeds * STEPS);
    assert!(from_cache > seeds * STEPS / 10);

    let dir = tempfile::tempdir().unwrap();
    run(FjallStore::open(dir.path(), &StoreOptions::small()).unwrap(), seeds, &faults).unwrap();
}

#[test]
fn a_scan_from_the_cache_that_ignores_a_newer_row_is_found() {
    let faults = Arc::new(Faults::default());
    faults.set_scan_cache_past_newer(true);
    assert!((0..SEEDS).any(|seed| run(MemoryStore::default(), seed, &faults).is_err()));
}
