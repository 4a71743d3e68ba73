//! Scans over buffered writes, on real cells: they agree with a plain map, lock only the rows that they return, and rarely flush.

use crate::{
    bytes,
    cells::split,
    number,
    presence::begin,
    row,
    summing::{D, Fixture, ROWS, Total, summing, table},
};
use kv::{Key, Span, Timestamp, mvcc::LockStrength, request::WaitPolicy};
use runtime::{Entropy, SeededEntropy};
use std::collections::BTreeMap;
use txn::{BlockLimits, Db, Isolation, ScanOptions, Transaction, TxnError, Values};

const LEVELS: [Isolation; 3] = [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];
/// The keys of the model. The fixture has stored the first half of them.
const FIRST: u64 = ROWS - 20;
const KEYS: u64 = 40;

type Model = BTreeMap<Key, i64>;

struct Dice(SeededEntropy);

impl Dice {
    fn below(&self, bound: u64) -> u64 {
        self.0.below(bound)
    }

    fn pick<T: Clone>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }

    /// Up to three disjoint spans, in ascending order.
    fn spans(&self) -> Vec<Span> {
        let (mut spans, mut start) = (Vec::new(), FIRST);
        for _ in 0..=self.below(3) {
            start += self.below(8);
            let width = self.pick(&[0, 3, 10, KEYS]);
            spans.push(if width == 0 { Span::point(row(D, start)) } else { between(start, start + width) });
            start += width.max(1);
        }
        spans
    }
}

fn between(start: u64, end: u64) -> Span {
    Span::new(row(D, start), row(D, end))
}

async fn delete(db: &Db, key: Key) {
    let txn = begin(db);
    txn.delete(key).await.unwrap();
    txn.commit().await.unwrap();
}

/// Begins a statement, and returns the handle with which it reads.
fn statement(txn: &Transaction) -> Transaction {
    txn.fix_snapshot();
    txn.begin_statement();
    txn.clone().at_snapshot(Timestamp::ZERO)
}

/// Runs the summing program to the end. Returns its total, and how many rows have come instead of output.
async fn sum(reader: &Transaction, span: Span, options: ScanOptions) -> (Total, usize) {
    let (mut total, mut fetched, mut rest) = (Total::default(), 0, Some(span));
    while let Some(span) = rest {
        let page = reader.scan(span, options.clone()).await.unwrap();
        let part = match page.output {
            Some(_) => Total::of_page(&page),
            None => Total::of(page.rows.iter().map(|row| number(Some(row.value.clone())) as u64)),
        };
        (total, fetched, rest) = (total.plus(part.count, part.sum), fetched + page.rows.len(), page.resume);
    }
    (total, fetched)
}

async fn check_random_scan(reader: &Transaction, model: &Model, dice: &Dice, seed: u64) {
    let mut spans = dice.spans();
    let (reverse, keys_max) = (dice.below(2) == 0, dice.pick(&[0, 1, 2, 5, 12]));
    if dice.below(5) == 0 {
        let within = model.iter().filter(|(key, _)| spans[0].contains(key));
        let (total, _) = sum(reader, spans[0].clone(), ScanOptions { reverse, keys_max, ..summing() }).await;
        return assert_eq!(total, Total::of(within.map(|(_, value)| *value as u64)), "seed {seed}");
    }

    let options = ScanOptions {
        reverse,
        keys_max,
        bytes_max: dice.pick(&[0, 0, 0, 1, 100]),
        lock: dice.pick(&[
            LockStrength::None,
            LockStrength::None,
            LockStrength::NoKeyUpdate,
            LockStrength::Exclusive,
        ]),
        values: dice.pick(&[Values::All, Values::All, Values::None]),
        ..Default::default()
    };
    let shown = |value| if options.values == Values::None { kv::Bytes::new() } else { bytes(value) };
    let within = model.iter().filter(|(key, _)| spans.iter().any(|span| span.contains(key)));
    let mut expected: Vec<_> = within.map(|(key, value)| (key.clone(), shown(*value))).collect();
    if reverse {
        spans.reverse();
        expected.reverse();
    }

    let mut found = Vec::new();
    while !spans.is_empty() {
        let pages = match &spans[..] {
            [span] => vec![reader.scan(span.clone(), options.clone()).await.unwrap()],
            spans => reader.scan_many(spans, options.clone()).await.unwrap(),
        };
        spans = pages.iter().filter_map(|page| page.resume.clone()).collect();

        let count = pages.iter().map(|page| page.rows.len() as u64).sum::<u64>();
        let may_be_short = options.lock != LockStrength::None || options.bytes_max != 0;
        let least = if may_be_short { 1 } else { keys_max.max(1) };
        assert!(keys_max == 0 || count <= keys_max, "seed {seed}: {count} rows for {options:?}");
        assert!(spans.is_empty() || count >= least, "seed {seed}: {count} rows for {options:?}");
        found.extend(pages.into_iter().flat_map(|page| page.rows).map(|row| (row.key, row.value)));
    }
    assert_eq!(found, expected, "seed {seed}: {options:?}");
}

async fn write_randomly(txn: &Transaction, model: &mut Model, dice: &Dice) {
    for _ in 0..dice.pick(&[1, 1, 2, 3, 6, 12]) {
        let (key, value) = (row(D, FIRST + dice.below(KEYS)), dice.below(1_000) as i64);
        if dice.below(5) < 2 {
            model.remove(&key);
            txn.delete(key).await.unwrap();
        } else if model.insert(key.clone(), value).is_some() {
            txn.put(key, bytes(value)).await.unwrap();
        } else {
            txn.insert(key, bytes(value), 0).await.unwrap();
        }
    }
}

async fn run_random_transaction(db: &Db, model: &mut Model, seed: u64) {
    let dice = Dice(SeededEntropy::new(seed));
    let txn = begin(db).with_isolation(dice.pick(&LEVELS));
    let (mut savepoints, mut cursor) = (Vec::new(), None);
    for _ in 0..20 {
        // A statement does not see its own writes.
        let (reader, visible) = (statement(&txn), model.clone());
        write_randomly(&txn, model, &dice).await;
        check_random_scan(&reader, &visible, &dice, seed).await;
        txn.end_statement().await.unwrap();

        let key = row(D, FIRST + dice.below(KEYS));
        assert_eq!(statement(&txn).get(key.clone()).await.unwrap(), model.get(&key).copied().map(bytes));
        match dice.below(16) {
            0 => txn.flush().await.unwrap(),
            1..=3 => savepoints.push((txn.savepoint(), model.clone())),
            4..=6 => {
                if let Some((savepoint, saved)) = savepoints.pop() {
                    (cursor, *model) = (None, saved);
                    txn.rollback_to(savepoint).unwrap();
                }
            }
            7..=8 => cursor = Some((statement(&txn).cursor(), model.clone())),
            _ => {
                if let Some((cursor, declared)) = &cursor {
                    check_random_scan(cursor, declared, &dice, seed).await;
                }
            }
        }
    }
    txn.await_release_at_end();
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn random_writes_savepoints_and_scans_agree_with_a_map() {
    let seeds = std::env::var("SEEDS").map_or(24, |seeds| seeds.parse::<u64>().unwrap());
    let f = Fixture::start().await;
    let mut model: Model = (0..ROWS).map(|n| (row(D, n), n as i64)).collect();
    for seed in 0..seeds {
        if seed == seeds / 3 {
            split(&f.db, row(D, FIRST + 10)).await;
            split(&f.db, row(D, FIRST + 25)).await;
        }
        if seed == seeds * 2 / 3 {
            f.db.set_block_limits(BlockLimits { writes_min: 10, ..Default::default() });
        }
        run_random_transaction(&f.db, &mut model, seed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_scan_over_own_writes_takes_one_call_and_leaves_the_commit_one_phase() {
    let f = Fixture::start().await;
    for (level, n) in LEVELS.into_iter().zip(0..) {
        let txn = begin(&f.db).with_isolation(level);
        txn.insert(row(D, 500 + n), bytes(1), 0).await.unwrap();
        txn.delete(row(D, n)).await.unwrap();
        txn.end_statement().await.unwrap();

        let measure = txn.measure();
        for reverse in [false, true] {
            for lock in [LockStrength::None, LockStrength::Exclusive] {
                let options = ScanOptions { reverse, lock, keys_max: 1_000, ..Default::default() };
                assert_eq!(statement(&txn).scan(table(), options).await.unwrap().rows.len() as u64, ROWS);
            }
        }
        assert_eq!(measure.so_far().values().map(|cost| cost.requests).sum::<u64>(), 4, "{level:?}");
        txn.rollback().await;

        let txn = begin(&f.db).with_isolation(level);
        txn.put(row(D, 7), bytes(7)).await.unwrap();
        for lock in [LockStrength::None, LockStrength::NoKeyUpdate] {
            statement(&txn).scan(between(5, 10), ScanOptions { lock, ..Default::default() }).await.unwrap();
        }
        assert!(txn.commit().await.unwrap().one_phase, "{level:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_program_fetches_only_the_buffered_row() {
    let f = Fixture::start().await;
    let txn = f.begin();
    txn.put(row(D, 100), bytes(1_100)).await.unwrap();
    txn.parts(table()).await.unwrap();
    for reverse in [false, true] {
        let found = sum(&txn, table(), ScanOptions { reverse, ..summing() }).await;
        assert_eq!(found, (Total::of(0..ROWS).plus(0, 1_000), 1));
    }
    assert!(txn.commit().await.unwrap().one_phase);
}

#[tokio::test(start_paused = true)]
async fn a_limited_scan_locks_the_rows_that_it_returns_and_no_others() {
    let f = Fixture::start().await;
    delete(&f.db, row(D, 1)).await;
    for (level, keys_max) in LEVELS.into_iter().flat_map(|level| (1..=5).map(move |rows| (level, rows))) {
        let txn = begin(&f.db).with_isolation(level);
        txn.insert(row(D, 1), bytes(1), 0).await.unwrap();
        txn.put(row(D, 2), bytes(2)).await.unwrap();
        txn.delete(row(D, 50)).await.unwrap();
        txn.end_statement().await.unwrap();
        let options = ScanOptions { lock: LockStrength::Exclusive, keys_max, ..Default::default() };
        let page = statement(&txn).scan(table(), options).await.unwrap();

        // Only FOR UPDATE keeps FOR KEY SHARE out, so the lock of the updated row must have been upgraded.
        let (rival, keys) = (begin(&f.db), [0, 2, 3, 4, 5, 6].map(|n| row(D, n)));
        let got =
            rival.lock_many(&keys, Values::None, LockStrength::KeyShare, WaitPolicy::Skip).await.unwrap();
        for (key, got) in keys.iter().zip(got) {
            assert_eq!(got.skipped, page.rows.iter().any(|row| row.key == *key), "{level:?}, {keys_max}");
        }
        for txn in [txn, rival] {
            txn.await_release_at_end();
            txn.rollback().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_locking_scan_refuses_a_row_that_was_deleted_after_the_snapshot_and_inserted_again() {
    let f = Fixture::start().await;
    let txn = begin(&f.db).with_isolation(Isolation::RepeatableRead);
    statement(&txn).get(row(D, 1)).await.unwrap();
    delete(&f.db, row(D, 1)).await;
    statement(&txn).insert(row(D, 1), bytes(7), 0).await.unwrap();
    txn.end_statement().await.unwrap();

    // The new row would hide the one that the snapshot has.
    let options = ScanOptions { lock: LockStrength::Exclusive, ..Default::default() };
    let scanned = statement(&txn).scan(between(0, 3), options).await;
    assert!(matches!(scanned, Err(TxnError::SnapshotTooOld { .. })), "{scanned:?}");
}

#[tokio::test(start_paused = true)]
async fn a_merged_scan_hides_neither_a_duplicate_nor_write_skew() {
    let f = Fixture::start().await;
    let txn = f.begin();
    txn.insert(row(D, 1), bytes(1), 7).await.unwrap();
    let scanned = txn.scan(table(), ScanOptions::default()).await;
    assert!(matches!(scanned, Err(TxnError::ConditionFailed { tag: 7, .. })), "{scanned:?}");

    let (one, other) = (f.begin(), f.begin());
    for (txn, n) in [(&one, 500), (&other, 501)] {
        txn.put(row(D, n), bytes(1)).await.unwrap();
        assert_eq!(txn.scan(between(500, 600), ScanOptions::default()).await.unwrap().rows.len(), 1);
    }
    assert_ne!(one.commit().await.is_ok(), other.commit().await.is_ok());
}
