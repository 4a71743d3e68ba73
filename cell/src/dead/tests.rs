//! The work of scans over dead rows, counted in versions; `model` checks their answers.

mod model;

use super::*;
use crate::{
    memory::MemoryStore,
    mvcc::{
        ReadAt, read, refresh,
        scan::{self, Limits, ScanLocks},
    },
};
use kv::{DomicileId, Key, TxnId, key};
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::SliceRandom};
use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

const ROW: Option<&[u8]> = Some(b"row");
/// What the head of a queue may cost: the dead versions that are not worth a seek, and a few that are read ahead.
const HEAD_STEPS_MAX: u64 = 48;

fn t(n: u64) -> Timestamp {
    Timestamp::new(n, 0)
}

fn key(index: u32, n: u32) -> Key {
    [key::index_prefix(DomicileId(16), 100, index), n.to_be_bytes().into()].concat().into()
}

fn whole(index: u32) -> Span {
    key::index_span(DomicileId(16), 100, index)
}

fn plain(at: u64) -> ReadAt<'static> {
    ReadAt { read_ts: t(at), uncertainty_limit: t(at), commit_limit: t(at), txn: None, newest: false }
}

fn put(batch: &mut WriteBatch, key: &[u8], at: u64, value: Option<&[u8]>) {
    batch.put(Keyspace::Versions, &mvcc::version_key(key, t(at)), &mvcc::encode_version(value));
}

/// The first `keys_max` keys of a span; 0: all.
fn keys(reader: &dyn StateReader, span: &Span, reverse: bool, at: &ReadAt<'_>, keys_max: u64) -> Vec<Key> {
    let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
    let scanned = scan::scan(reader, span, reverse, at, &mut Limits::new(keys_max, 0), &locks).unwrap();
    scanned.rows.into_iter().map(|row| row.key).collect()
}

/// Index 1 as a queue, whose head is its first key or, in reverse, its last.
struct Queue {
    store: WatchedStore,
    reverse: bool,
}

impl Queue {
    fn with_limits(reverse: bool, limits: DeadLimits) -> Queue {
        Queue { store: WatchedStore::new(Arc::new(MemoryStore::default()), Registry::new(limits)), reverse }
    }

    fn both_ways() -> [Queue; 2] {
        [false, true].map(|reverse| Queue::with_limits(reverse, DeadLimits::default()))
    }

    /// The key of the job that comes at `place`.
    fn job(&self, place: u32) -> Key {
        key(1, if self.reverse { u32::MAX - place } else { place })
    }

    fn write(&self, places: impl IntoIterator<Item = u32>, at: u64, value: Option<&[u8]>) {
        let mut batch = WriteBatch::default();
        places.into_iter().for_each(|place| put(&mut batch, &self.job(place), at, value));
        self.store.write(&[&batch]).unwrap();
    }

    fn steps(&self, work: impl FnOnce()) -> u64 {
        let scanned = || self.store.registry.counters().versions_scanned.load(Relaxed);
        let before = scanned();
        work();
        scanned() - before
    }

    /// Checks that the head is at `place`, and returns the versions that were read for it.
    fn head_in(&self, reader: &dyn StateReader, at: &ReadAt<'_>, place: u32) -> u64 {
        self.steps(|| assert_eq!(keys(reader, &whole(1), self.reverse, at, 1), [self.job(place)]))
    }

    fn head(&self, at: u64, place: u32) -> u64 {
        self.head_in(&self.store, &plain(at), place)
    }
}

#[test]
fn deleted_rows_cost_once_and_reads_of_the_past_still_see_them() {
    for queue in Queue::both_ways() {
        queue.write(0..20_000, 1, ROW);
        queue.write(0..19_000, 5, None);

        assert!((38_000..39_000).contains(&queue.head(9, 19_000)));
        let locking = ReadAt { newest: true, ..plain(9) };
        assert!(queue.head(5, 19_000).max(queue.head_in(&queue.store, &locking, 19_000)) <= HEAD_STEPS_MAX);
        assert_eq!(keys(&queue.store, &whole(1), queue.reverse, &plain(4), 0).len(), 20_000);

        // A job comes back in the middle, and is done again. The next scan walks a stride into each piece that the write has left.
        queue.write([7_000], 10, ROW);
        assert!(queue.head(10, 7_000) <= 2 * HEAD_STEPS_MAX);
        assert!(queue.head(10, 7_000) <= HEAD_STEPS_MAX);
        queue.write([7_000], 11, None);
        assert!(queue.head(11, 19_000) <= 2 * HEAD_STEPS_MAX);
        assert!(queue.head(11, 19_000).max(queue.head(10, 7_000)) <= HEAD_STEPS_MAX);
    }
}

#[test]
fn a_follower_learns_from_its_snapshots() {
    for queue in Queue::both_ways() {
        queue.write(0..5_000, 1, ROW);
        queue.write(0..4_000, 2, None);

        let head = || {
            let snapshot = queue.store.snapshot();
            queue.write(5_000..5_100, 9, ROW);
            queue.head_in(&*snapshot, &plain(3), 4_000)
        };
        assert!(head() > 8_000);
        assert!(head() <= HEAD_STEPS_MAX);
    }
}

/// One job comes and the first goes, at each timestamp. Beside the worker, an older transaction reads and refreshes.
#[test]
fn a_busy_queue_costs_an_older_transaction_only_what_has_died_since_it_began() {
    const LAG: u64 = 10;
    for is_shuffled in [false, true] {
        for reverse in [false, true] {
            let queue = Queue::with_limits(reverse, DeadLimits { ages_max: 256, ..DeadLimits::default() });
            let mut places: Vec<u32> = (0..12_000).collect();
            if is_shuffled {
                places.shuffle(&mut SmallRng::seed_from_u64(1));
            }
            let (done, coming) = places.split_at(10_000);
            queue.write(done.iter().copied(), 1, ROW);
            queue.write(done.iter().copied(), 2, None);
            keys(&queue.store, &whole(1), reverse, &plain(2), 0);

            let (mut waiting, mut heads) = (BTreeSet::new(), Vec::new());
            for (n, place) in coming.iter().enumerate() {
                let now = 10 + 2 * n as u64;
                queue.write([*place], now, ROW);
                waiting.insert(*place);
                let head = waiting.pop_first().unwrap();
                let steps = queue.head(now, head);
                assert!(steps <= 4 * HEAD_STEPS_MAX, "{steps} versions for job {n}");
                queue.write([head], now + 1, None);
                heads.push((now, head));

                let Some(&(then, head)) = n.checked_sub(LAG as usize).map(|n| &heads[n]) else { continue };
                let refresh = || {
                    refresh::changed_between(
                        &queue.store,
                        &whole(1),
                        (t(then), t(then)),
                        TxnId([1; 16]),
                        &|_| None,
                        None,
                    )
                };
                let steps = queue.head(then, head).max(queue.steps(|| assert_eq!(refresh().unwrap(), None)));
                assert!(steps <= 2 * LAG * HEAD_STEPS_MAX, "{steps} versions in the past of job {n}");
            }
        }
    }
}

#[test]
fn a_refresh_skips_a_dead_span_but_no_write_into_it() {
    let [queue, _] = Queue::both_ways();
    queue.write(0..5_000, 1, ROW);
    queue.write(0..5_000, 2, None);
    let changed = |from, to| {
        refresh::changed_between(&queue.store, &whole(1), (t(from), t(to)), TxnId([1; 16]), &|_| None, None)
            .unwrap()
    };
    assert_eq!(changed(3, 4), None);
    assert_eq!(queue.steps(|| assert_eq!(changed(3, 4), None)), 0);

    // The row has come and gone, and lies in a dead span again.
    queue.write([77], 5, ROW);
    queue.write([77], 6, None);
    assert_eq!(changed(7, 8), None);
    assert_eq!(queue.steps(|| assert_eq!(changed(7, 8), None)), 0);
    assert_eq!([changed(3, 5), changed(5, 8)], [5, 6].map(|at| Some((queue.job(77), t(at)))));
    assert_eq!(changed(1, 2), Some((queue.job(0), t(2))));
}

#[test]
fn the_versions_of_a_hot_key_are_passed_by_seeks() {
    for queue in Queue::both_ways() {
        let mut batch = WriteBatch::default();
        for (place, at) in (0..3).flat_map(|place| (1..=1_000u64).map(move |at| (place, at))) {
            put(&mut batch, &queue.job(place), at, (at % 7 != 3).then_some(&at.to_be_bytes()[..]));
        }
        queue.store.write(&[&batch]).unwrap();

        for at in (0..70).chain([500, 501]).chain(960..1_003) {
            let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
            let steps = queue.steps(|| {
                let limits = &mut Limits::new(0, 0);
                let scanned = scan::scan(&queue.store, &whole(1), queue.reverse, &plain(at), limits, &locks);
                let found: Vec<_> = scanned.unwrap().rows.into_iter().map(|row| row.value).collect();
                let get = |place| read::get(&queue.store, &queue.job(place), &plain(at)).unwrap();
                assert_eq!(found, (0..3).filter_map(get).collect::<Vec<_>>(), "at {at}");
            });
            assert!(steps <= 3 * 32, "{steps} versions at {at}");
        }
    }
}

#[test]
fn jobs_that_were_often_updated_cost_once_too() {
    for queue in Queue::both_ways() {
        (1..40).for_each(|at| queue.write(0..200, at, ROW));
        queue.write(0..200, 40, None);
        queue.write([200], 40, ROW);

        queue.head(40, 200);
        assert!(queue.head(40, 200) <= HEAD_STEPS_MAX);
    }
}

#[test]
fn an_index_that_is_cut_to_shreds_stays_within_the_bound_and_leaves_a_queue_alone() {
    let limits = DeadLimits { spans_bytes_max: 64 << 10, writes_bytes_max: 8 << 10, ..DeadLimits::default() };
    let queue = Queue::with_limits(false, limits);
    queue.write(0..3_000, 1, None);
    queue.write([3_000], 1, ROW);
    queue.head(1, 3_000);

    let mut batch = WriteBatch::default();
    (0..3_000).for_each(|n| put(&mut batch, &key(2, n), 1, None));
    queue.store.write(&[&batch]).unwrap();
    keys(&queue.store, &whole(2), false, &plain(1), 0);

    let mut most = 0;
    for n in 0..3_000 {
        let mut batch = WriteBatch::default();
        put(&mut batch, &key(2, n), 2, ROW);
        queue.store.write(&[&batch]).unwrap();

        let [spans, writes] = queue.store.registry.bytes();
        assert!(spans <= limits.spans_bytes_max && writes <= limits.writes_bytes_max, "{spans}, {writes}");
        most = most.max(spans);
    }
    assert!(most > limits.spans_bytes_max / 2, "the bound was never near");
    assert!(queue.head(2, 3_000) <= HEAD_STEPS_MAX);
    assert_eq!(keys(&queue.store, &whole(2), false, &plain(2), 0).len(), 3_000);
}

#[test]
fn no_thread_misses_a_row_that_was_acknowledged_while_others_learn() {
    let strides = Strides { versions_min: 2, versions_max: 16 };
    let queue = Queue::with_limits(false, DeadLimits { strides, ..DeadLimits::default() });
    queue.write(0..64, 1, None);

    let is_over = AtomicBool::new(false);
    let all = |reader: &dyn StateReader, reverse| keys(reader, &whole(1), reverse, &plain(u64::MAX), 0);
    let missed = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Relaxed) {
                all(&queue.store, true);
                all(&*queue.store.snapshot(), false);
            }
        });

        let mut rng = SmallRng::seed_from_u64(1);
        let missed = (1..3_000).find(|round| {
            let place = rng.random_range(0..64);
            queue.write([place], 2 * round, ROW);
            let found = all(&queue.store, false);
            queue.write([place], 2 * round + 1, None);
            found != [queue.job(place)]
        });
        is_over.store(true, Relaxed);
        missed
    });
    assert_eq!(missed, None);
}
