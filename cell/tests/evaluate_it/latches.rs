//! The latches of a range: their cost, their agreement with the naive rule, and their behaviour on real threads.

use cell::concurrency::latches::{Access, LatchGuard, Latches};
use futures::{FutureExt, executor::block_on, future::BoxFuture};
use kv::{Span, Timestamp};
use parking_lot::RwLock;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use std::{
    sync::{Arc, mpsc},
    time::Duration,
};

const KEYS: u32 = 200;

/// A `width` of 0 gives a single key.
fn span(start: u32, width: u32) -> Span {
    let key = |n: u32| n.to_be_bytes().to_vec();
    if width == 0 { Span::point(key(start)) } else { Span::new(key(start), key(start + width)) }
}

/// The sizes reach every layout of the index.
fn random_set(rng: &mut SmallRng) -> Vec<(Span, Access)> {
    let count = if rng.random_bool(0.03) { 120 } else { rng.random_range(0..7) };
    let (writes, intervals) = ([0.0, 0.6][rng.random_range(0..2)], [0.0, 0.4][rng.random_range(0..2)]);
    let latch = |_| {
        let width = if rng.random_bool(intervals) { rng.random_range(1..30) } else { 0 };
        (
            span(rng.random_range(0..KEYS), width),
            if rng.random_bool(writes) { Access::Write } else { Access::Read },
        )
    };
    (0..count).map(latch).collect()
}

#[test]
fn a_latch_is_compared_with_few_of_a_thousand() {
    for (held_width, new_width, comparisons_max) in [(0, 0, 12), (0, 2, 90), (2, 0, 40), (2, 2, 40)] {
        let latches = Arc::new(Latches::default());
        let take = |span| latches.enter([(span, Access::Write)]).ok().expect("the spans are disjoint");
        let _held: Vec<_> = (0..1_000).map(|n| take(span(10 * n, held_width))).collect();

        let mean = (0..1_000).map(|n| take(span(10 * n + 5, new_width)).comparisons()).sum::<usize>() / 1_000;
        println!("width {new_width} among width {held_width}: {mean} comparisons");
        assert!((1..=comparisons_max).contains(&mean));
    }
}

#[test]
fn reads_are_not_compared_with_reads() {
    let latches = Arc::new(Latches::default());
    let held: Vec<_> =
        (0..1_000).map(|n| latches.enter([(span(1, n % 2), Access::Read)]).ok().unwrap()).collect();
    assert!(held.iter().all(|guard| guard.comparisons() == 0));
}

struct Modelled {
    set: Vec<(Span, Access)>,
    limit: Timestamp,
    writes_from: Timestamp,
    state: Result<LatchGuard, BoxFuture<'static, LatchGuard>>,
}

impl Modelled {
    fn enter(latches: &Arc<Latches>, set: Vec<(Span, Access)>, read_ts: Timestamp) -> Modelled {
        let limit = if set.iter().all(|latch| latch.1 == Access::Read) { read_ts } else { Timestamp::MAX };
        let entered = latches.enter(set.clone()).or_else(|queued| queued.pass_writes_above(limit));
        Modelled {
            set,
            limit,
            writes_from: Timestamp::ZERO,
            state: entered.map_err(|queued| queued.granted().boxed()),
        }
    }

    fn waits_for(&self, earlier: &Modelled) -> bool {
        let conflict =
            |a: &(Span, Access), b: &(Span, Access)| a.1.max(b.1) == Access::Write && a.0.overlaps(&b.0);
        earlier.writes_from <= self.limit
            && self.set.iter().any(|a| earlier.set.iter().any(|b| conflict(a, b)))
    }

    fn is_granted(&mut self) -> bool {
        if let Some(guard) = self.state.as_mut().err().and_then(FutureExt::now_or_never) {
            self.state = Ok(guard);
        }
        self.state.is_ok()
    }
}

#[test]
fn latches_are_granted_exactly_when_the_naive_rule_allows() {
    for seed in 0..30 {
        let (mut rng, latches) = (SmallRng::seed_from_u64(seed), Arc::new(Latches::default()));
        let mut requests: Vec<Modelled> = Vec::new();
        for step in 0..300 {
            let (chosen, at) =
                (rng.random_range(0..2 + seed as usize), Timestamp::new(rng.random_range(1..4), 0));
            match requests.get_mut(chosen) {
                None => requests.push(Modelled::enter(&latches, random_set(&mut rng), at)),
                Some(Modelled { state: Ok(guard), writes_from, .. }) if writes_from.is_zero() => {
                    guard.let_reads_pass(at);
                    *writes_from = at;
                }
                Some(_) => drop(requests.remove(chosen)),
            }

            for n in 0..requests.len() {
                let waits = requests[..n].iter().any(|earlier| requests[n].waits_for(earlier));
                assert_eq!(requests[n].is_granted(), !waits, "seed {seed}, step {step}, request {n}");
            }
        }
        requests.clear();
        assert!(latches.is_empty());
    }
}

#[test]
fn threads_exclude_each_other_and_never_deadlock() {
    const THREADS: u64 = 6;
    let (latches, (done, ended)) = (Arc::new(Latches::default()), mpsc::channel());
    let rows: Arc<[RwLock<()>]> = (0..KEYS).map(|_| RwLock::new(())).collect();

    for seed in 0..THREADS {
        let (latches, rows, done) = (latches.clone(), rows.clone(), done.clone());
        std::thread::spawn(move || {
            let mut rng = SmallRng::seed_from_u64(seed);
            for _ in 0..500 {
                let set = random_set(&mut rng);
                let _guard = block_on(latches.acquire(set.clone()));
                let (mut read, mut written) = (Vec::new(), Vec::new());
                for (n, row) in (0..KEYS).zip(rows.iter()) {
                    match set
                        .iter()
                        .filter(|latch| latch.0.contains(&n.to_be_bytes()))
                        .map(|latch| latch.1)
                        .max()
                    {
                        Some(Access::Read) => read.push(row.try_read().expect("nobody writes the row")),
                        Some(Access::Write) => written.push(row.try_write().expect("nobody uses the row")),
                        None => {}
                    }
                }
            }
            done.send(()).unwrap();
        });
    }

    drop(done);
    (0..THREADS).for_each(|_| ended.recv_timeout(Duration::from_secs(120)).expect("every thread ends"));
    assert!(latches.is_empty());
}
