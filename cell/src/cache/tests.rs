//! The caches against the store behind them: after random writes, with writes inside a miss, and from several threads.

use super::*;
use crate::{
    conformance,
    memory::MemoryStore,
    store::{FjallStore, StoreOptions},
};
use kv::{DomicileId, block::BlockBuilder, key};
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

fn t(n: u64) -> Timestamp {
    Timestamp::new(n, 0)
}

/// Every tenth key is longer than its neighbours.
fn key(index: u32, n: u16) -> Vec<u8> {
    let mut key = key::index_prefix(DomicileId(16), 100, index);
    key.extend(n.to_be_bytes());
    key.extend((n % 10 == 7).then_some(1));
    key
}

fn write(store: &dyn StateStore, keyspace: Keyspace, key: &[u8], value: Option<&[u8]>) {
    let mut batch = WriteBatch::default();
    add(&mut batch, keyspace, key, value);
    store.write(&[&batch]).unwrap();
}

fn add(batch: &mut WriteBatch, keyspace: Keyspace, key: &[u8], value: Option<&[u8]>) {
    match value {
        Some(value) => batch.put(keyspace, key, value),
        None => batch.delete(keyspace, key),
    }
}

/// Calls a test after each iterator has fixed what it will see.
struct Interrupted<'a, F>(&'a MemoryStore, F);

impl<F: Fn() + Send + Sync> StateReader for Interrupted<'_, F> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        let rows = self.0.range(keyspace, start, end, reverse);
        (self.1)();
        rows
    }
}

#[test]
fn keeps_the_contract_of_a_state_store() {
    let store = MemoryStore::default();
    conformance::state_store(&mut |reopen| {
        if reopen == conformance::Reopen::PowerLoss {
            store.crash();
        }
        Box::new(CachedStore::new(store.clone(), 1 << 20))
    });
}

fn random_key(rng: &mut SmallRng) -> Vec<u8> {
    let n = if rng.random_bool(0.3) { rng.random_range(62..66) } else { rng.random_range(0..200) };
    key(rng.random_range(1..3), n)
}

fn write_at_random(cached: &dyn StateStore, rng: &mut SmallRng, put_share: f64) {
    let mut batch = WriteBatch::default();
    for _ in 0..rng.random_range(1..6) {
        let (key, at) = (random_key(rng), t(rng.random_range(0..14)));
        let value = vec![rng.random(); if rng.random_bool(0.03) { 3_000 } else { rng.random_range(1..20) }];
        let value = rng.random_bool(put_share).then_some(&value[..]);
        match rng.random_range(0..10) {
            0 => {
                let mut block = BlockBuilder::default();
                block.push(&key, value);
                cached.ingest(&block.finish(at)).unwrap();
            }
            1..5 => add(&mut batch, Keyspace::Locks, &key, value),
            _ => add(&mut batch, Keyspace::Versions, &mvcc::version_key(&key, at), value),
        }
    }
    cached.write(&[&batch]).unwrap();
}

#[test]
fn every_read_agrees_with_the_store_and_memory_stays_bounded() {
    for bytes_max in [0, 2_000, 8_000, 16_000, 70_000, 4_000_000] {
        let (store, rng) = (MemoryStore::default(), &mut SmallRng::seed_from_u64(bytes_max));
        let mut cached = CachedStore::new(store.clone(), bytes_max);
        for step in 0..2_000 {
            write_at_random(&cached, rng, if step % 1_000 < 500 { 0.9 } else { 0.1 });
            match rng.random_range(0..300) {
                0 => cached = CachedStore::new(store.clone(), bytes_max),
                1..10 => cached.reload_caches(),
                _ => {}
            }

            for _ in 0..4 {
                let (key, at) = (random_key(rng), t(rng.random_range(0..25)));
                assert_eq!(
                    cached.version(&key, at).unwrap(),
                    store.version(&key, at).unwrap(),
                    "step {step}"
                );
                assert_eq!(
                    cached.get(Keyspace::Locks, &key).unwrap(),
                    store.get(Keyspace::Locks, &key).unwrap()
                );
            }

            let (mut start, mut end, reverse) = (random_key(rng), random_key(rng), rng.random());
            start.truncate(rng.random_range(0..40));
            end.truncate(rng.random_range(0..40));
            let locks = |reader: &dyn StateReader| -> Vec<Pair> {
                reader.range(Keyspace::Locks, &start, &end, reverse).map(Result::unwrap).collect()
            };
            assert_eq!(locks(&cached), locks(&store), "step {step}");
            assert!((cached.newest.bytes() + cached.locks.bytes()) as u64 <= bytes_max);
        }
    }
}

#[test]
fn one_miss_answers_for_its_neighbours_and_for_later_writes() {
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    let put = |n, at| write(&cached, Keyspace::Versions, &mvcc::version_key(&key(1, n), t(at)), Some(b"row"));
    (0..3).for_each(|n| put(n, 1));
    cached.version(&key(1, 1), t(1)).unwrap();
    (2..4).for_each(|n| put(n, 2));

    let unused = Interrupted(&cached.store, || panic!("the store was asked"));
    let newest = [0, 2, 3, 63].map(|n| cached.newest.read(&unused, &key(1, n)).unwrap().map(|(at, _)| at));
    assert_eq!(newest, [Some(t(1)), Some(t(2)), Some(t(2)), None]);
}

#[test]
fn the_cache_follows_a_new_size_and_answers_as_before() {
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    let put = |n| write(&cached, Keyspace::Versions, &mvcc::version_key(&key(1, n), t(1)), Some(b"row"));
    (0..100).for_each(put);
    let bytes_after_reads = || {
        assert!((0..100).all(|n| cached.version(&key(1, n), t(1)).unwrap() == Some((t(1), "row".into()))));
        cached.newest.bytes()
    };
    let full = bytes_after_reads();
    assert!(full > 0);

    cached.resize(0);
    assert_eq!((cached.newest.bytes(), bytes_after_reads()), (0, 0));
    cached.resize(1 << 20);
    assert_eq!(bytes_after_reads(), full);
}

#[test]
fn the_keys_of_locks_follow_a_new_bound() {
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    (0..100).for_each(|n| write(&cached, Keyspace::Locks, &key(1, n), Some(b"lock")));
    let full = cached.locks.bytes();
    assert!(full > 0);

    cached.resize(0);
    assert_eq!(cached.locks.bytes(), 0);
    assert!(cached.get(Keyspace::Locks, &key(1, 7)).unwrap().is_some());
    cached.resize(1 << 20);
    cached.reload_caches();
    assert_eq!(cached.locks.bytes(), full);
}

#[test]
fn a_miss_does_not_keep_what_a_write_has_overtaken() {
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    let neighbour = mvcc::version_key(&key(1, 2), t(5));
    let slow = Interrupted(&cached.store, || write(&cached, Keyspace::Versions, &neighbour, Some(b"row")));

    assert_eq!(cached.newest.read(&slow, &key(1, 1)).unwrap(), None);
    assert_eq!(cached.version(&key(1, 2), t(5)).unwrap(), Some((t(5), "row".into())));
}

#[test]
fn dropped_keys_come_back_with_the_writes_during_their_reload() {
    let cached = CachedStore::new(MemoryStore::default(), 16_000);
    (0..100).for_each(|n| write(&cached, Keyspace::Locks, &key(1, n), Some(b"intent")));
    (2..100).for_each(|n| write(&cached, Keyspace::Locks, &key(1, n), None));
    assert!(!cached.locks.lacks(&key(1, 50)), "the keys have outgrown their bound");

    cached.locks.reload(&Interrupted(&cached.store, || {
        write(&cached, Keyspace::Locks, &key(1, 1), None);
        write(&cached, Keyspace::Locks, &key(1, 2), Some(b"intent"));
    }));
    assert_eq!([0, 1, 2, 50].map(|n| cached.locks.lacks(&key(1, n))), [false, true, false, true]);
}

#[test]
fn nothing_is_answered_from_memory_after_a_failed_write() {
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    cached.version(&key(1, 1), t(1)).unwrap();
    cached.store.poison("the disk is gone");

    assert!(cached.write(&[]).is_err());
    assert!(cached.version(&key(1, 1), t(1)).is_err() && cached.get(Keyspace::Locks, &key(1, 1)).is_err());
}

/// Each thread writes its own keys and reads those of all. They share pages, of which few fit.
#[test]
fn no_thread_reads_less_than_was_acknowledged() {
    const THREADS: u16 = 4;
    const KEYS: u16 = 48;
    let dir = tempfile::tempdir().unwrap();
    let cached = CachedStore::new(FjallStore::open(dir.path(), &StoreOptions::small()).unwrap(), 2_000);
    let acknowledged: Vec<_> = (0..KEYS).map(|_| AtomicU64::new(0)).collect();

    let work = |thread: u16| {
        let mut rng = SmallRng::seed_from_u64(thread.into());
        for at in 1..2_000 {
            let own = rng.random_range(0..KEYS / THREADS) * THREADS + thread;
            let row = key(1, own * 8);
            write(&cached, Keyspace::Locks, &row, Some(b"intent"));
            assert!(cached.get(Keyspace::Locks, &row).unwrap().is_some());
            write(&cached, Keyspace::Versions, &mvcc::version_key(&row, t(at)), Some(b"row"));
            write(&cached, Keyspace::Locks, &row, None);
            acknowledged[usize::from(own)].store(at, SeqCst);

            for n in [own, rng.random_range(0..KEYS), rng.random_range(0..KEYS)] {
                let least = acknowledged[usize::from(n)].load(SeqCst);
                let found =
                    cached.version(&key(1, n * 8), Timestamp::MAX).unwrap().map_or(0, |(at, _)| at.wall_ns);
                assert!(found >= least, "key {n}: read {found} after {least} was written");
            }
        }
    };
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            scope.spawn(move || work(thread));
        }
    });
}

fn put_rows(store: &dyn StateStore, numbers: impl Iterator<Item = u16>, at: u64) {
    let (mut batch, version) = (WriteBatch::default(), mvcc::encode_version(Some(&[7; 2_000])));
    numbers.for_each(|n| batch.put(Keyspace::Versions, &mvcc::version_key(&key(1, n), t(at)), &version));
    store.write(&[&batch]).unwrap();
}

#[test]
fn scattered_inserts_get_key_filters_that_hide_no_row() {
    const KEYS: u16 = 32_000;
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    let known_absent = || (0..KEYS).filter(|n| cached.is_known_absent(&key(1, *n))).collect::<Vec<_>>();
    let look_for = |first: u16| {
        let mut walk = crate::mvcc::Walk::new(&cached, &key::index_span(DomicileId(16), 100, 1));
        (first..KEYS).step_by(48).filter(|n| walk.find(&key(1, *n)).unwrap().newest.is_some()).count()
    };

    // With two versions of each key, some spans end between them.
    for at in [1, 2] {
        put_rows(&cached, (0..KEYS).step_by(16), at);
    }
    assert_eq!((look_for(0), cached.filters.bytes()), (667, 0));
    assert_eq!([1, 2, 3].map(look_for), [0; 3]);
    let absent = known_absent();
    assert!(absent.len() > 29_000 && absent.iter().all(|n| n % 16 > 0), "{}", absent.len());
    assert!(cached.budget.lock().newest_bytes + cached.filters.bytes() <= NEWEST_SIXTEENTHS << 16);

    let mut block = BlockBuilder::default();
    (1..KEYS).step_by(16).for_each(|n| block.push(&key(1, n), Some(b"row")));
    cached.ingest(&block.finish(t(3))).unwrap();
    put_rows(&cached, (2..KEYS).step_by(16), 3);
    assert!(known_absent().iter().all(|n| n % 16 > 2));

    (0..2).for_each(|_| cached.reload_caches());
    assert_eq!((cached.filters.bytes(), cached.budget.lock().newest_bytes), (0, NEWEST_SIXTEENTHS << 16));
}

#[test]
fn a_key_filter_contains_the_rows_written_during_its_scan() {
    let (store, filters, scans) = (MemoryStore::default(), KeyFilters::default(), AtomicU64::new(0));
    let insert = || {
        let n = [1, 9][scans.fetch_add(1, SeqCst) as usize];
        put_rows(&store, std::iter::once(n), 1);
        filters.note(std::iter::once(&key(1, n)[..]));
    };

    assert!(filters.note_wasted_seek(&Interrupted(&store, insert), &key(1, 5), usize::MAX));
    assert_eq!([1, 5, 9].map(|n| filters.lacks(&key(1, n))), [false, true, false]);
    assert!(!filters.lacks(&key(2, 5)));

    filters.note_wasted_seek(&Interrupted(&store, || filters.forget_all()), &key(2, 5), usize::MAX);
    assert_eq!(filters.bytes(), 0);
}

#[test]
fn a_key_filter_gets_the_keys_between_those_of_indexes_without_filters() {
    let filters = KeyFilters::default();
    assert!(filters.note_wasted_seek(&MemoryStore::default(), &key(2, 5), usize::MAX));

    let keys = [key(1, 1), key(1, 2), key(2, 1), key(2, 2), key(3, 1), key(2, 3)];
    filters.note(keys.iter().map(Vec::as_slice));
    assert_eq!([1, 2, 3, 5].map(|n| filters.lacks(&key(2, n))), [false, false, false, true]);
}

#[test]
fn an_overfull_key_filter_is_rebuilt_within_the_budget() {
    let cached = CachedStore::new(MemoryStore::default(), 1 << 20);
    let errors = || (1..3_000).step_by(2).filter(|n| !cached.is_known_absent(&key(1, *n))).count();
    cached.note_wasted_seek(&key(1, 1_501));
    put_rows(&cached, (0..3_000).step_by(2), 1);
    assert!(errors() > 300);

    cached.note_wasted_seek(&key(1, 1_501));
    assert!(errors() < 30);

    cached.resize(0);
    (0..100).for_each(|_| cached.note_wasted_seek(&key(1, 1_501)));
    assert_eq!(cached.filters.bytes(), 0);
}
