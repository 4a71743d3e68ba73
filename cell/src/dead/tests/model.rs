//! Random writes and reads, answered with dead spans and without. Writes land within scans, and scans run within writes.

use super::*;
use crate::{
    faults::Faults,
    mvcc::{MvccError, collect, presence, scan::Scanned},
};
use kv::{
    TxnStatus,
    block::BlockBuilder,
    mvcc::{IntentValue, LockRecord, LockStrength},
    reply::TxnReply,
};
use parking_lot::Mutex;
use std::sync::{Weak, atomic::AtomicU64};

const SEEDS: u64 = 60;
const STEPS: usize = 400;
/// Keys in each of two indexes. They lie around one that ends with a zero, as `key::next` does.
const KEYS: std::ops::Range<u32> = 240..272;
/// Versions are collected when they were replaced so long ago.
const HISTORY: u64 = 40;

/// The store below the dead spans. It lets the world act in the middle of a call.
struct Racing(MemoryStore, Weak<World>);

impl Racing {
    fn interrupt(&self, one_in: u32, act: fn(&World)) {
        let world = self.1.upgrade().expect("the world owns the store");
        if world.one_in(one_in) && !world.is_interrupted.swap(true, Relaxed) {
            act(&world);
            world.is_interrupted.store(false, Relaxed);
        }
    }
}

impl StateReader for Racing {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        let rows = self.0.range(keyspace, start, end, reverse);
        self.interrupt(25, World::write);
        rows
    }
}

impl StateStore for Racing {
    fn snapshot(&self) -> Box<dyn StateReader> {
        self.interrupt(2, World::write);
        let snapshot = self.0.snapshot();
        *self.1.upgrade().expect("the world owns the store").plain_snapshot.lock() = Some(self.0.snapshot());
        self.interrupt(2, World::write);
        snapshot
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        self.interrupt(3, World::read);
        self.0.write(batches)?;
        self.interrupt(3, World::read);
        Ok(())
    }

    fn try_write(&self, batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        Some(self.write(batches))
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

/// The id of a transaction tells whether it is open, committed or aborted, and at which timestamp.
fn ended(id: TxnId) -> Option<TxnReply> {
    let status = [None, Some(TxnStatus::Committed), Some(TxnStatus::Aborted)][usize::from(id.0[0])]?;
    let write_ts = t(u64::from_be_bytes(*id.0.last_chunk().unwrap()));
    Some(TxnReply { status: status as i32, write_ts, ..Default::default() })
}

/// How many further conflicts a scan gathers depends on how far it has read ahead.
fn first_conflict(mut outcome: Result<Scanned, MvccError>) -> Result<Scanned, MvccError> {
    if let Err(MvccError::Conflict(conflicts)) = &mut outcome {
        conflicts.truncate(1);
    }
    outcome
}

struct World {
    watched: WatchedStore,
    /// The same rows, without dead spans.
    plain: MemoryStore,
    /// Taken together with the newest snapshot of `watched`.
    plain_snapshot: Mutex<Option<Box<dyn StateReader>>>,
    rng: Mutex<SmallRng>,
    /// Each write moves it on.
    now: AtomicU64,
    is_interrupted: AtomicBool,
    difference: Mutex<Option<String>>,
}

impl World {
    fn draw(&self, among: std::ops::Range<u64>) -> u64 {
        self.rng.lock().random_range(among)
    }

    fn one_in(&self, n: u32) -> bool {
        self.rng.lock().random_ratio(1, n)
    }

    fn key(&self) -> Key {
        let mut rng = self.rng.lock();
        let n = if rng.random_ratio(1, 5) { KEYS.start + 9 } else { rng.random_range(KEYS) };
        key(rng.random_range(1..3), n)
    }

    /// Mostly near `now`, and never so old that it may be collected.
    fn time(&self, now: u64) -> u64 {
        now + 2 - self.draw(0..if self.one_in(3) { HISTORY } else { 4 })
    }

    fn span(&self) -> Span {
        let bound = || if self.one_in(2) { self.key() } else { key::next(&self.key()) };
        match self.draw(0..5) {
            0 => key::table_span(DomicileId(16), 100),
            index @ 1..3 => whole(index as u32),
            _ => {
                let (a, b) = (bound(), bound());
                Span::new(a.clone().min(b.clone()), a.max(b))
            }
        }
    }

    fn write(&self) {
        let now = self.now.fetch_add(1, Relaxed) + 1;
        let (mut batch, row) = (WriteBatch::default(), now.to_be_bytes());
        let value = || self.one_in(7).then_some(&row[..]);
        match self.draw(0..40) {
            0..3 => {
                let mut block = BlockBuilder::default();
                let keys: BTreeSet<Key> = (0..self.draw(1..200)).map(|_| self.key()).collect();
                keys.iter().for_each(|key| block.push(key, value().filter(|_| self.one_in(4))));
                return self.watched.ingest(&block.finish(t(self.time(now)))).unwrap();
            }
            3..5 => {
                let deletes_max = self.draw(1..200) as usize;
                let garbage = collect::garbage(&self.plain, &self.span(), t(now - HISTORY), deletes_max, 999);
                batch = garbage.unwrap().deletes;
            }
            5 => self.install_snapshot(&mut batch, now),
            6..9 => batch.put(Keyspace::Locks, &self.key(), &self.intent(now).encode_to_bytes()),
            9..12 => {
                let locks = self.plain.range(Keyspace::Locks, &[], &[], false);
                locks.for_each(|lock| batch.delete(Keyspace::Locks, &lock.unwrap().0));
            }
            12 => (0..100).for_each(|_| put(&mut batch, &self.key(), self.time(now), None)),
            _ => (0..self.draw(1..4)).for_each(|_| put(&mut batch, &self.key(), self.time(now), value())),
        }

        let tried = if self.one_in(2) { self.watched.try_write(&[&batch]) } else { None };
        tried.unwrap_or_else(|| self.watched.write(&[&batch])).unwrap();
    }

    /// Replaces all versions of an index by others.
    fn install_snapshot(&self, batch: &mut WriteBatch, now: u64) {
        let index = self.draw(1..3) as u32;
        for row in self.plain.range(Keyspace::Versions, &whole(index).start, &whole(index).end, false) {
            batch.delete(Keyspace::Versions, &row.unwrap().0);
        }
        for n in KEYS.filter(|_| self.one_in(2)) {
            put(batch, &key(index, n), self.time(now), ROW.filter(|_| self.one_in(5)));
        }
    }

    fn intent(&self, now: u64) -> LockRecord {
        let at = self.time(now);
        LockRecord {
            txn_id: [[self.draw(0..3) as u8; 8], at.to_be_bytes()].concat().into(),
            timestamp: t(at),
            strength: LockStrength::Intent as i32,
            history: vec![IntentValue {
                sequence: 1,
                value: Some(Bytes::from_static(b"intent")),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn read(&self) {
        let now = self.now.load(Relaxed);
        let difference = self.compare(&self.watched, &self.plain, now);
        // A write has landed within the scan, which may have seen it or not. Later reads show what it has learned.
        self.note(difference.filter(|_| self.now.load(Relaxed) == now));
    }

    fn note(&self, difference: Option<String>) {
        let mut first = self.difference.lock();
        *first = first.take().or(difference);
    }

    fn compare(&self, watched: &dyn StateReader, plain: &dyn StateReader, now: u64) -> Option<String> {
        let (span, reverse, from) = (self.span(), self.one_in(2), self.time(now));
        let (from, to) = (t(from), t(from + if self.one_in(2) { 0 } else { self.draw(0..6) }));
        let at = ReadAt {
            read_ts: from,
            uncertainty_limit: to,
            commit_limit: to,
            txn: None,
            newest: self.one_in(4),
        };
        let (kind, keys_max, skips) = (self.draw(0..6), self.draw(0..4), self.one_in(2));

        let answer = |reader: &dyn StateReader| match kind {
            0 => format!(
                "{:?}",
                refresh::changed_between(reader, &span, (from, to), TxnId([9; 16]), &ended, None)
            ),
            1 => {
                let gone = presence::gone_between(reader, &span, from, to, TxnId([9; 16]), &ended);
                format!("{gone:?}")
            }
            _ => {
                let locks = ScanLocks { skip: &|_| skips, skips_newer: skips, held: None, ended: &ended };
                let scanned = scan::scan(reader, &span, reverse, &at, &mut Limits::new(keys_max, 0), &locks);
                format!("{:?}", first_conflict(scanned))
            }
        };
        let (with, without) = (answer(watched), answer(plain));
        (with != without)
            .then(|| format!("kind {kind}, {span:?}, reverse {reverse}, {at:?}: {with} for {without}"))
    }

    /// A scan whose bounds part the versions of a key must not teach others anything wrong.
    fn scan_between_versions(&self) {
        let now = self.now.load(Relaxed);
        let bound = || Key::from(mvcc::version_key(&self.key(), t(self.time(now))));
        let locks = ScanLocks { skip: &|_| true, skips_newer: false, held: None, ended: &|_| None };
        let (span, limits) = (Span::new(bound(), bound()), &mut Limits::new(0, 0));
        scan::scan(&self.watched, &span, self.one_in(2), &plain(now + 2), limits, &locks).unwrap();
    }
}

/// Returns how many spans were skipped, or the first answer that differed.
fn run(seed: u64, faults: &Arc<Faults>) -> Result<u64, String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let limits = DeadLimits {
        strides: Strides { versions_min: rng.random_range(1..6), versions_max: rng.random_range(1..60) },
        ages_max: rng.random_range(1..40),
        spans_bytes_max: if seed.is_multiple_of(4) { 8 << 10 } else { 1 << 20 },
        writes_bytes_max: if seed.is_multiple_of(5) { 1 << 10 } else { 1 << 20 },
    };
    let (plain, registry) = (MemoryStore::default(), Registry::new(limits));
    registry.plant(faults.clone());
    let world = Arc::new_cyclic(|world| World {
        watched: WatchedStore::new(Arc::new(Racing(plain.clone(), world.clone())), registry.clone()),
        plain,
        plain_snapshot: Mutex::default(),
        rng: Mutex::new(rng),
        now: AtomicU64::new(2 * HISTORY),
        is_interrupted: AtomicBool::new(false),
        difference: Mutex::default(),
    });

    let take =
        || (world.watched.snapshot(), world.plain_snapshot.lock().take().unwrap(), world.now.load(Relaxed));
    let mut snapshot = take();
    for step in 0..STEPS {
        match world.draw(0..20) {
            0 => snapshot = take(),
            1 => world.scan_between_versions(),
            2..6 => world.note(world.compare(&*snapshot.0, &*snapshot.1, snapshot.2)),
            6..11 => world.write(),
            _ => world.read(),
        }

        if let Some(difference) = world.difference.lock().take() {
            return Err(format!("seed {seed}, step {step}: {difference}"));
        }
        let [spans, writes] = registry.bytes();
        assert!(spans <= limits.spans_bytes_max && writes <= limits.writes_bytes_max);
    }
    Ok(registry.counters().dead_spans_skipped.load(Relaxed))
}

#[test]
fn every_answer_is_that_of_a_store_without_dead_spans() {
    let seeds = std::env::var("SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let skipped: u64 = (0..seeds).map(|seed| run(seed, &Arc::default()).unwrap()).sum();
    assert!(skipped > seeds * STEPS as u64 / 4, "only {skipped} spans were skipped");
}

#[test]
fn planted_faults_are_found() {
    for plant in [Faults::set_keep_dead_spans, Faults::set_learn_beside_writes] {
        let faults = Arc::new(Faults::default());
        plant(&faults, true);
        assert!((0..SEEDS).any(|seed| run(seed, &faults).is_err()), "{faults:?}");
    }
}
