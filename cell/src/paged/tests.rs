//! A store with pages against one that gets every intent as a row.

use super::{directory::LAYERS_MAX, *};
use crate::memory::MemoryStore;
use kv::{
    intent_page::{self, IntentPage},
    mvcc::LockRecord,
    write_block::{Action, BlockWrite},
};
use proptest::{
    collection::{btree_set, vec},
    prelude::*,
};

const KEYS: u8 = 60;

fn page(keys: impl IntoIterator<Item = u8>, sequence: u32) -> Vec<u8> {
    let mut writes = Vec::new();
    for key in keys {
        BlockWrite { key: &[key], sequence, action: Action::Put(&[key]) }.encode(&mut writes);
    }
    intent_page::encode(
        &LockRecord { txn_id: vec![sequence as u8 % 2; 16].into(), ..Default::default() },
        &writes,
    )
}

fn view(reader: &dyn StateReader, start: u8) -> (Vec<Option<Bytes>>, [Vec<Pair>; 3]) {
    let range = |end: &[u8], reverse| {
        reader.range(Keyspace::Locks, &[start], end, reverse).map(Result::unwrap).collect()
    };
    let points = (0..KEYS).map(|key| reader.get(Keyspace::Locks, &[key]).unwrap()).collect();
    (points, [range(&[], false), range(&[start + 20], false), range(&[start + 20], true)])
}

/// The locks of twenty keys, of which up to `taken_max` come straight from their pages.
fn taken_then_read(store: &PagedStore, start: u8, taken_max: usize) -> Vec<Pair> {
    let (span, mut locks) = (kv::Span::new(vec![start], vec![start + 20]), Vec::new());
    let rest = store.take_paged(&span, &mut |intent| {
        let (mut record, is_taken) = (Vec::new(), locks.len() < taken_max);
        intent.encode_record(&mut record);
        assert_eq!(record.len(), intent.record_len());
        locks.extend(is_taken.then(|| (Bytes::copy_from_slice(intent.key), record.into())));
        is_taken
    });

    locks.extend(store.range(Keyspace::Locks, &rest.unwrap(), &span.end, false).map(Result::unwrap));
    locks
}

fn delete_all(store: &PagedStore) {
    let mut batch = WriteBatch::default();
    (0..u8::MAX).for_each(|key| batch.delete(Keyspace::Locks, &[key]));
    store.write(&[&batch]).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn pages_read_as_rows_through_snapshots_restarts_and_replays(
        steps in vec((0u8..5, btree_set(0..KEYS, 1..9), 0u8..4, 0..KEYS), 1..60),
    ) {
        let (disk, model) = (Arc::new(MemoryStore::default()), MemoryStore::default());
        let mut store = PagedStore::open(disk.clone()).unwrap();
        let (mut log, mut applied) = (Vec::new(), 0);
        let mut earlier = (store.snapshot(), model.snapshot());

        for (sequence, (what, mut keys, then, start)) in (1u32..).zip(steps) {
            let (mut batch, mut rows) = (WriteBatch::default(), WriteBatch::default());
            match what {
                0 => keys.iter().for_each(|key| batch.put(Keyspace::Locks, &[*key], &[1, start])),
                1 | 2 => keys.iter().for_each(|key| batch.delete(Keyspace::Locks, &[*key])),
                _ => {
                    keys.retain(|key| model.get(Keyspace::Locks, &[*key]).unwrap().is_none());
                    let value = page(keys, sequence);
                    IntentPage::parse(&value).unwrap().expand(&mut rows);
                    batch.put(Keyspace::Locks, b"first", &value);
                }
            }
            model.write(&[if what < 3 { &batch } else { &rows }]).unwrap();
            log.push(batch);

            match then {
                0 => continue,
                1 => {
                    store = PagedStore::open(disk.clone()).unwrap();
                    applied -= applied.min(usize::from(start) % 8);
                }
                _ => {}
            }
            store.write(&log[applied..].iter().collect::<Vec<_>>()).unwrap();
            applied = log.len();

            prop_assert_eq!(view(&store, start), view(&model, start));
            prop_assert_eq!(view(&*earlier.0, start), view(&*earlier.1, start));
            earlier = (store.snapshot(), model.snapshot());

            let (span, own) = (kv::Span::new(vec![start], vec![start + 5]), kv::TxnId([0; 16]));
            let mut locks = model.range(Keyspace::Locks, &span.start, &span.end, false).map(|row| row.unwrap().1);
            let is_own = |lock| LockRecord::decode_shared(lock).and_then(|lock| lock.txn_id()) == Ok(own);
            prop_assert!(store.may_have_locks(&span, own).unwrap() || locks.all(is_own));
            prop_assert_eq!(&taken_then_read(&store, start, usize::from(then)), &view(&model, start).1[1]);
        }

        delete_all(&store);
        prop_assert_eq!(disk.range(Keyspace::Locks, &[], &[], false).count(), 0);
        prop_assert!(store.directory(Keyspace::Locks).is_none());
    }
}

#[test]
fn the_bytes_of_a_span_are_those_of_the_pages_that_meet_it() {
    let store = PagedStore::open(Arc::new(MemoryStore::default())).unwrap();
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Locks, &[0], &page(0..10, 1));
    batch.put(Keyspace::Locks, &[20], &page(20..50, 1));
    store.write(&[&batch]).unwrap();

    let paged = |start, end| store.paged_bytes(&kv::Span::new(vec![start], vec![end]));
    let counted = |start, end| {
        let locks = store.range(Keyspace::Locks, &[start], &[end], false).map(Result::unwrap);
        locks.map(|(key, record)| (key.len() + record.len()) as u64).sum::<u64>()
    };
    assert_eq!([paged(0, KEYS), paged(5, 20), paged(10, 20)], [counted(0, KEYS), counted(0, 10), 0]);

    delete_all(&store);
    assert_eq!(paged(0, KEYS), 0);
}

#[test]
fn a_page_takes_one_row_until_too_many_overlap() {
    let disk = Arc::new(MemoryStore::default());
    let store = PagedStore::open(disk.clone()).unwrap();
    for n in 0..=LAYERS_MAX as u8 {
        let mut batch = WriteBatch::default();
        batch.put(Keyspace::Locks, &[n], &page([n, n + 80, n + 160], 1));
        store.write(&[&batch]).unwrap();
    }

    let rows = |reader: &dyn StateReader| reader.range(Keyspace::Locks, &[], &[], false).count();
    assert_eq!((rows(&*disk), rows(&store)), (LAYERS_MAX + 3, 3 * LAYERS_MAX + 3));
    delete_all(&store);
    assert_eq!(rows(&*disk), 0);
}
