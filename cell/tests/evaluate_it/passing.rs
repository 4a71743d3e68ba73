//! Which reads pass a write that is still replicating.

use crate::{
    harness::*,
    staged_clean_up::{conclude, put, stage},
};
use futures::{FutureExt as _, poll};
use kv::{
    Header, Reply, Request, Span, Timestamp, Txn,
    mvcc::LockStrength,
    request::{Get, Scan},
    staged::Step,
    transaction::ObservedTimestamp,
};
use std::pin::pin;

fn get(lock: LockStrength) -> Request {
    Request::Get(Get { key: row("k"), lock: lock as i32 })
}

/// A transaction that reads at 4 s, is uncertain up to 9 s, and may have seen the clock of a store. The leaseholder is store 0.
fn uncertain(reading: Option<(u64, u64)>) -> Txn {
    let observed =
        reading.into_iter().map(|(store_id, s)| ObservedTimestamp { store_id, at: seconds(s) }).collect();
    Txn { uncertainty_limit: seconds(9), observed, ..txn(9, 4) }
}

fn passes(range: &Range, reader: &Txn) -> bool {
    let scan = Request::Scan(Scan { span: Span::new(row("a"), row("z")), ..Default::default() });
    let [got, scanned] = [get(LockStrength::None), scan]
        .map(|read| range.one(with_txn(reader), read).now_or_never().map(Result::unwrap).is_some());
    assert_eq!(got, scanned);
    got
}

async fn write(range: &Range, timestamp: Timestamp, value: u8) {
    range.one(Header { timestamp, ..header() }, put("k", value)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_read_passes_only_a_write_that_it_would_ignore() {
    let range = Range::new();
    // The test replica does not know its newest version, so it would never narrow uncertainty.
    range.faults.set_ignore_inherited_writes(true);
    write(&range, seconds(2), 2).await;
    range.set_clock(6);
    let _replication = range.replica.gate.acquire().await.unwrap();
    let mut writing = pin!(write(&range, seconds(6), 6));
    assert!(poll!(&mut writing).is_pending());

    assert_eq!([5, 6, 7].map(|s| passes(&range, &txn(9, s))), [true, false, false]);
    let readings = [None, Some((0, 6)), Some((1, 5)), Some((0, 5))];
    assert_eq!(readings.map(|reading| passes(&range, &uncertain(reading))), [false, false, false, true]);
    assert!(range.one(with_txn(&txn(9, 5)), get(LockStrength::KeyShare)).now_or_never().is_none());

    let read = range.one(with_txn(&txn(9, 5)), get(LockStrength::None)).await.unwrap();
    assert!(matches!(read, Reply::Get(got) if got.value.as_deref() == Some(&[2][..])));
}

#[tokio::test(start_paused = true)]
async fn a_write_ahead_of_the_clock_stays_uncertain() {
    let range = Range::new();
    range.set_clock(5);
    let _replication = range.replica.gate.acquire().await.unwrap();
    let mut writing = pin!(write(&range, seconds(6), 6));
    assert!(poll!(&mut writing).is_pending());
    assert!(!passes(&range, &uncertain(Some((0, 5)))));
}

#[tokio::test(start_paused = true)]
async fn a_stage_is_passed_unless_it_resolves_an_intent() {
    let range = Range::new();
    for (n, is_passed) in [(4, true), (6, false)] {
        let replication = range.replica.gate.acquire().await.unwrap();
        let mut staging = pin!(stage(&range, n, &["k"]));
        assert!(poll!(&mut staging).is_pending());
        assert_eq!(passes(&range, &txn(9, u64::from(n) - 1)), is_passed);
        assert!(!passes(&range, &txn(9, n.into())));

        drop(replication);
        staging.await;
        conclude(&range, n, Step::Announce, &["k"], Some(seconds(n.into()))).await;
    }

    // A plain write resolves the last intent too.
    let _replication = range.replica.gate.acquire().await.unwrap();
    let mut writing = pin!(write(&range, seconds(8), 8));
    assert!(poll!(&mut writing).is_pending());
    assert!(!passes(&range, &txn(9, 7)));
}

#[tokio::test(start_paused = true)]
async fn a_transaction_waits_for_its_own_pushed_intent() {
    let (range, writer) = (Range::new(), Txn { write_ts: seconds(6), ..txn(1, 3) });
    let _replication = range.replica.gate.acquire().await.unwrap();
    let mut writing = pin!(range.one(with_txn(&writer), put("k", 1)));
    assert!(poll!(&mut writing).is_pending());
    assert!(!passes(&range, &writer));
}
