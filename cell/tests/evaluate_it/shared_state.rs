//! The state that all requests of a range share: the memory of the timestamp cache, and the lock table and clock on real threads.

use crate::harness::*;
use cell::{
    concurrency::{
        ReadBudget,
        lock_runs::SortedKeys,
        lock_table::{Asker, LockTable, Want},
        timestamp_cache::TimestampCache,
    },
    mvcc::Holder,
};
use kv::{ClockTimestamp, Key, Span, Timestamp, TxnId, mvcc::LockStrength};
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use runtime::{Clock, PhysicalClock};
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

fn key(n: u64) -> Key {
    n.to_be_bytes().to_vec().into()
}

fn cache_of_cell(memory_bytes: u64) -> (TimestampCache, Arc<ReadBudget>) {
    let budget = Arc::new(ReadBudget::default());
    budget.fit_to(memory_bytes);
    (TimestampCache::new(budget.clone()), budget)
}

#[test]
fn the_age_of_the_low_water_mark_follows_the_memory_of_the_cell() {
    for (memory_mib, reads_per_s, reads, age_ms_min) in
        [(256, 20_000, 150_000, 500), (8_192, 200_000, 700_000, 3_000)]
    {
        let (cache, budget) = cache_of_cell(memory_mib << 20);
        let mut age_ms = u64::MAX;
        for n in 0..reads {
            let now = seconds(100).add_ns(n * 1_000_000_000 / reads_per_s);
            cache.add(&Span::point(key(n)), now, None);
            if n % 500 == 0 {
                cache.expire(now);
                age_ms = age_ms.min((now.wall_ns - cache.low_water().wall_ns) / 1_000_000);
                assert!(budget.lent_bytes() as u64 <= (memory_mib << 20) / 64);
            }
        }
        println!("{memory_mib} MiB, {reads_per_s} reads a second: at least {age_ms} ms old");
        assert!(age_ms >= age_ms_min);

        // The loans end after the reads have ceased.
        (200..202).for_each(|s| cache.expire(seconds(s)));
        assert_eq!(budget.lent_bytes(), 0);
    }
}

#[test]
fn a_range_with_few_reads_borrows_nothing() {
    let (cache, budget) = cache_of_cell(0);
    for n in 0..10_000 {
        cache.add(&Span::point(key(n)), seconds(100 + n / 100), None);
        assert_eq!(budget.lent_bytes(), 0);
    }
}

#[test]
fn a_cache_without_memory_still_moves_writes_above_all_reads() {
    let ((cache, _), mut rng) = (cache_of_cell(1), SmallRng::seed_from_u64(1));
    let mut read_at = vec![Timestamp::ZERO; 10_005];
    for step in 0..20_000 {
        let (start, at) =
            (rng.random_range(0..10_000u64), Timestamp::new(step + rng.random_range(1..500u64), 0));
        let end = start + if step % 10 == 0 { 5 } else { 1 };
        let span = if step % 10 == 0 { Span::new(key(start), key(end)) } else { Span::point(key(start)) };
        cache.add(&span, at, Some(id(1)));
        read_at[start as usize..end as usize].iter_mut().for_each(|read| *read = at.max(*read));
        if step == 15_000 {
            cache.reset(cache.max());
        }

        let written = rng.random_range(0..10_000u64);
        let read = read_at[written as usize];
        assert!(
            cache.may_move(read, Some(id(2))) && cache.forward_write(&key(written), read, Some(id(2))) > read
        );
    }
}

#[test]
fn a_lock_that_races_with_the_end_of_its_transaction_does_not_stay() {
    const TXNS: u64 = 3_000;
    let (table, ending) = (LockTable::default(), AtomicU64::new(0));
    let txn_id = |n: u64| TxnId(u128::from(n).to_be_bytes());
    let strength = LockStrength::Exclusive;

    std::thread::scope(|threads| {
        threads.spawn(|| {
            while let n @ ..TXNS = ending.load(Ordering::Relaxed) {
                let (start_ts, timestamp) = (seconds(1), Timestamp::ZERO);
                let holder = Holder {
                    txn_id: txn_id(n),
                    start_ts,
                    timestamp,
                    strength,
                    replicated: false,
                    vote_key: None,
                };
                table.acquired(&key(n), holder.clone());
                table.acquired_run(SortedKeys::new([key(n + 1), key(n + 2)].iter()).into(), holder);
                table.conflict(&key(n + 1), Asker { sequence: n, txn: None }, Want::Lock(strength));
            }
        });
        for n in 0..TXNS {
            // The other thread has begun to lock for some of the transactions.
            while n % 100 == 0 && table.is_empty() {
                std::thread::yield_now();
            }
            table.note_finished(txn_id(n), &kv::staged::as_record(None));
            table.release_span(&Span::new(key(n), key(n + 3)), txn_id(n));
            ending.store(n + 1, Ordering::Relaxed);
        }
    });
    assert!(table.is_empty(), "{table}");
}

/// Advances at every third reading, so that readings with and without a logical part mix.
struct Coarse(AtomicU64);

impl PhysicalClock for Coarse {
    fn wall_ns(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) / 3
    }
}

#[test]
fn clock_readings_of_all_threads_are_unique_and_ascend() {
    let clock = Clock::new(Arc::new(Coarse(AtomicU64::new(3))), OFFSET_NS);
    let read = || {
        let (mut seen, mut readings) = (ClockTimestamp::ZERO, Vec::new());
        for n in 0..20_000 {
            if n % 50 == 0 {
                seen = ClockTimestamp::new(seen.wall_ns + 2, n % 3);
                clock.update(seen).unwrap();
            }
            let now = clock.now();
            assert!(now > seen);
            seen = now;
            readings.push(now);
        }
        readings
    };

    let all: BTreeSet<_> = std::thread::scope(|threads| {
        [(); 4].map(|()| threads.spawn(read)).into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert_eq!(all.len(), 80_000);
}
