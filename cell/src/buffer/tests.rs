//! A store behind a buffer against one without: after random writes, after crashes, and beside the flushing thread.

use super::*;
use crate::{
    conformance::{self, Reopen},
    memory::MemoryStore,
    store::{FjallStore, StoreOptions},
};
use rand::{RngExt, SeedableRng, rngs::SmallRng};

const KEYSPACES: [Keyspace; 3] = [Keyspace::Versions, Keyspace::Locks, Keyspace::Local];

fn rows(reader: &dyn StateReader) -> [Vec<Pair>; 3] {
    KEYSPACES.map(|keyspace| reader.range(keyspace, &[], &[], false).map(Result::unwrap).collect())
}

fn put(keyspace: Keyspace, key: &[u8], value: &[u8]) -> WriteBatch {
    let mut batch = WriteBatch::default();
    batch.put(keyspace, key, value);
    batch
}

/// Every third key is too long to lie in a node.
fn random_key(rng: &mut SmallRng) -> Vec<u8> {
    let n: u8 = rng.random_range(0..90);
    vec![n; if n.is_multiple_of(3) { 50 } else { 1 }]
}

fn random_batch(rng: &mut SmallRng) -> WriteBatch {
    let mut batch = WriteBatch::default();
    for _ in 0..[1, 2, 3, 5, 40][rng.random_range(0..5usize)] {
        let (keyspace, key) = (KEYSPACES[rng.random_range(0..3usize)], random_key(rng));
        if rng.random_bool(0.4) {
            batch.delete(keyspace, &key);
        } else {
            batch.put(keyspace, &key, &vec![rng.random(); rng.random_range(0..4)]);
        }
    }
    batch
}

fn assert_same_reads(ours: &dyn StateReader, model: &dyn StateReader, rng: &mut SmallRng) {
    let (start, end) = (random_key(rng), if rng.random_bool(0.2) { Vec::new() } else { random_key(rng) });
    for keyspace in KEYSPACES {
        let read = |reader: &dyn StateReader| {
            let range = |reverse| {
                reader.range(keyspace, &start, &end, reverse).map(Result::unwrap).collect::<Vec<_>>()
            };
            let first = reader.first(keyspace, &start, &end).unwrap();
            (reader.get(keyspace, &start).unwrap(), first, [false, true].map(range))
        };
        assert_eq!(read(ours), read(model), "{keyspace:?} from {start:?} to {end:?}");
    }
}

#[test]
fn keeps_the_contract_of_a_state_store() {
    let store = MemoryStore::default();
    conformance::state_store(&mut |reopen| {
        if reopen == Reopen::PowerLoss {
            store.crash();
        }
        Box::new(BufferedStore::new(store.clone(), 16 << 10))
    });
}

#[test]
fn readers_see_every_write_and_the_store_always_has_an_earlier_state() {
    for bytes_max in [0, 4 << 10, 64 << 10, 1 << 20] {
        let (disk, model) = (MemoryStore::default(), MemoryStore::default());
        let (buffered, rng) =
            (BufferedStore::new(disk.clone(), bytes_max), &mut SmallRng::seed_from_u64(bytes_max as u64));
        let (mut states, mut earlier) = (vec![rows(&model)], (buffered.snapshot(), model.snapshot()));

        for _ in 0..600 {
            let batch = random_batch(rng);
            buffered.write(&[&batch]).unwrap();
            model.write(&[&batch]).unwrap();
            states.push(rows(&model));

            match rng.random_range(0..60) {
                0 => {
                    buffered.persist().unwrap();
                    states = vec![rows(&model)];
                }
                1..4 => earlier = (buffered.snapshot(), model.snapshot()),
                4..8 => {
                    // A write and reads in the middle of a flush.
                    buffered.inner.seal();
                    let beside = random_batch(rng);
                    if let Some(written) = buffered.try_write(&[&beside]) {
                        written.and_then(|()| model.write(&[&beside])).unwrap();
                        states.push(rows(&model));
                    }
                    earlier = (buffered.snapshot(), model.snapshot());
                    assert_same_reads(&buffered, &model, rng);
                    buffered.inner.write_sealed().unwrap();
                }
                _ => {}
            }
            assert!(states.contains(&rows(&disk)));
            assert_same_reads(&buffered, &model, rng);
            assert_same_reads(&*earlier.0, &*earlier.1, rng);
        }

        drop(buffered);
        assert_eq!(rows(&disk), rows(&model));
    }
}

#[test]
fn a_lock_that_comes_and_goes_between_two_flushes_costs_the_store_nothing() {
    let buffered = BufferedStore::new(MemoryStore::default(), 1 << 20);
    let mut batch = put(Keyspace::Locks, b"key", b"intent");
    batch.delete(Keyspace::Locks, b"key");
    buffered.write(&[&batch]).unwrap();

    assert!(buffered.inner.layers().open.to_batch(&buffered.inner.store).is_empty());
}

#[test]
fn a_writer_does_not_wait_for_one_that_inserts_elsewhere() {
    let buffered = BufferedStore::new(MemoryStore::default(), 1 << 20);
    let write = |n: u8| buffered.try_write(&[&put(Keyspace::Versions, &[n], b"value")]).unwrap().unwrap();
    (0..200).for_each(write);
    buffered.persist().unwrap();

    let (done, finished) = mpsc::channel();
    std::thread::scope(|scope| {
        let layers = buffered.inner.layers_for_writer();
        let _inserting = layers.open.lock_stripe(Keyspace::Versions, &[0]);
        scope.spawn(|| {
            (20..200).for_each(write);
            done.send(()).unwrap();
        });
        finished.recv_timeout(Duration::from_secs(60)).expect("the second writer is blocked");
    });
}

#[test]
fn a_full_buffer_holds_back_rows_but_no_lease() {
    let buffered = BufferedStore::new(MemoryStore::default(), 4 << 10);
    let is_taken = |keyspace, n: u8| buffered.try_write(&[&put(keyspace, &[n], b"value")]).is_some();

    assert!(!(0..100).all(|n| is_taken(Keyspace::Versions, n)));
    assert!(buffered.inner.layers().open.bytes() <= buffered.bytes_max);
    assert!((0..100).all(|_| is_taken(Keyspace::Local, 0)));
}

#[test]
fn a_flush_that_hangs_holds_back_rows_and_later_leases() {
    let buffered = BufferedStore::new(MemoryStore::default(), 1 << 20);
    let taken_after = |age| {
        *buffered.inner.flush_began.lock() = Instant::now().checked_sub(age);
        [Keyspace::Versions, Keyspace::Local]
            .map(|keyspace| buffered.try_write(&[&put(keyspace, b"k", b"v")]).is_some())
    };

    assert_eq!(taken_after(ROWS_WAIT_AFTER), [false, true]);
    assert_eq!(taken_after(LEASES_WAIT_AFTER), [false, false]);
}

#[test]
fn after_a_failed_flush_not_even_a_lease_is_taken() {
    let buffered = BufferedStore::new(MemoryStore::default(), 1 << 20);
    let lease = put(Keyspace::Local, b"range", b"lease");
    buffered.write(&[&lease]).unwrap();

    buffered.inner.store.poison("no room");
    buffered.inner.flush_or_warn();
    assert!(matches!(buffered.write(&[&lease]), Err(StoreError::Poisoned(_))));
    assert!(buffered.persist().is_err());
}

/// Each write moves a writer's only lock to the next key, and notes that key in a version.
#[test]
fn snapshots_beside_flushes_and_large_writes_are_whole_and_never_go_back() {
    let dir = tempfile::tempdir().unwrap();
    let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
    let buffered = BufferedStore::new(store, 8 << 10).with_flusher().unwrap();
    let key = |writer: u8, n: u16| [&[writer][..], &n.to_be_bytes()].concat();

    let write = |writer: u8| {
        let mut seen = Vec::new();
        for n in 1..1_000 {
            let mut batch =
                put(Keyspace::Locks, &key(writer, n), &vec![0; if n % 37 == 0 { 5_000 } else { 1 }]);
            batch.delete(Keyspace::Locks, &key(writer, n - 1));
            batch.put(Keyspace::Versions, &[writer], &key(writer, n));
            buffered.write(&[&batch]).unwrap();
            assert_eq!(buffered.get(Keyspace::Versions, &[writer]).unwrap().unwrap(), key(writer, n));

            let [versions, locks, _] = rows(&*buffered.snapshot());
            let noted: Vec<Bytes> = versions.into_iter().map(|(_, value)| value).collect();
            assert!(locks.iter().map(|(key, _)| key).eq(&noted));
            assert!(seen.iter().all(|old: &Bytes| noted.iter().any(|new| new[0] == old[0] && new >= old)));
            seen = noted;
        }
    };
    std::thread::scope(|scope| {
        for writer in 1..4 {
            scope.spawn(move || write(writer));
        }
    });
}
