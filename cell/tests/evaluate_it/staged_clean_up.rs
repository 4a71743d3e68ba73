//! Which keys the resolution of a staged commit keeps from others while it is replicated, and which command carries it.

use crate::harness::*;
use futures::{FutureExt as _, poll};
use kv::{
    Bytes, Request, Timestamp, TxnStatus,
    command::Keyspace,
    mvcc::LockStrength,
    request::{EndTxn, Get, Put, RemoveTxnRecord},
    staged::{Conclude, Stage, Step},
};
use std::{
    pin::pin,
    sync::{Arc, atomic::Ordering},
};

pub fn put(name: &str, value: u8) -> Request {
    Request::Put(Put { key: row(name), value: vec![value].into(), sequence: 1, ..Default::default() })
}

/// Transaction `n` begins at `n` seconds, and stages its number at these rows.
pub async fn stage(range: &Range, n: u8, names: &[&str]) {
    let (began, key) = (seconds(n.into()), row(names[0]));
    let stage = Stage {
        parts: vec![key.clone(), row("elsewhere")],
        key,
        read_at: vec![began; names.len()],
        commit_below: Timestamp::MAX,
        sent_at: began,
    };

    range.set_clock(n.into());
    let requests = names.iter().map(|name| put(name, n)).chain([Request::Stage(stage)]).collect();
    range.send(with_txn(&txn(n, n.into())), requests).await.unwrap();
}

pub async fn conclude(range: &Range, n: u8, step: Step, names: &[&str], commit_ts: Option<Timestamp>) {
    let staged_id = Bytes::copy_from_slice(&id(n).twin().0);
    let conclude = |name: &&str| {
        Request::Conclude(Conclude {
            key: row(name),
            staged_id: staged_id.clone(),
            step: step as i32,
            commit_ts,
        })
    };
    range.send(header(), names.iter().map(conclude).collect()).await.unwrap();
}

fn is_readable_at_once(range: &Range, name: &str) -> bool {
    let read = range.one(header(), Request::Get(Get { key: row(name), lock: 0 }));
    read.now_or_never().is_some_and(|reply| reply.is_ok())
}

fn locked(range: &Range) -> Vec<String> {
    range.replica.store.rows(Keyspace::Locks).keys().map(|key| name_of(key)).collect()
}

#[tokio::test(start_paused = true)]
async fn only_keys_that_still_have_the_intent_are_latched() {
    let (range, names) = (Range::new(), ["cold", "hot", "warm"]);
    stage(&range, 3, &names).await;
    conclude(&range, 3, Step::Announce, &names, Some(seconds(3))).await;
    stage(&range, 4, &["hot", "warm"]).await;
    conclude(&range, 4, Step::Resolve, &["warm"], Some(seconds(4))).await;

    let replication = range.replica.gate.acquire().await.unwrap();
    let mut clean_up = pin!(conclude(&range, 3, Step::Resolve, &names, Some(seconds(3))));
    assert!(poll!(&mut clean_up).is_pending());
    assert_eq!(names.map(|name| is_readable_at_once(&range, name)), [false, true, true]);

    drop(replication);
    clean_up.await;
    assert_eq!(locked(&range), ["hot"]);
    assert_eq!(range.replica.store.rows(Keyspace::Versions).len(), 4);
}

#[tokio::test(start_paused = true)]
async fn an_abort_waits_for_the_part_whose_intents_are_not_applied_yet() {
    let range = Range::new();
    let replication = range.replica.gate.acquire().await.unwrap();
    let mut part = pin!(stage(&range, 3, &["a"]));
    let mut abort = pin!(conclude(&range, 3, Step::Resolve, &["a"], None));
    assert!(poll!(&mut part).is_pending() && poll!(&mut abort).is_pending());

    drop(replication);
    part.await;
    assert_eq!(locked(&range), ["a"]);
    abort.await;
    assert!(locked(&range).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_replica_without_the_lease_does_not_take_a_missing_intent_for_resolved() {
    for has_lease_at_first in [false, true] {
        let range = Range::new();
        let replication = range.replica.gate.acquire().await.unwrap();
        let mut apply = pin!(stage(&range, 3, &["a"]));
        assert!(poll!(&mut apply).is_pending());

        // The replica lags, and its lease is over before it looks, or while it does.
        let lease = range.replica.lease.read().clone();
        *range.replica.lease.write() = lease.clone().filter(|_| has_lease_at_first);
        range.replica.loses_lease.store(true, Ordering::Relaxed);
        let mut clean_up = pin!(conclude(&range, 3, Step::Resolve, &["a"], Some(seconds(3))));
        assert!(poll!(&mut clean_up).is_pending());

        range.replica.loses_lease.store(false, Ordering::Relaxed);
        *range.replica.lease.write() = lease;
        drop(replication);
        apply.await;
        clean_up.await;
        assert!(locked(&range).is_empty());
    }
}

/// Proposes one command for a row before all others.
async fn write(range: &Range) {
    range.one(header(), put("0", 0)).await.unwrap();
}

/// Transaction 3 has committed at these rows, and other writes keep coming.
async fn busy_range(names: &[&str]) -> Range {
    let range = Range::new();
    stage(&range, 3, names).await;
    conclude(&range, 3, Step::Announce, names, Some(seconds(3))).await;
    for _ in 0..10 {
        write(&range).await;
    }
    range.replica.proposals.store(0, Ordering::Relaxed);
    range
}

fn commands(range: &Range) -> u64 {
    range.replica.proposals.load(Ordering::Relaxed)
}

#[tokio::test(start_paused = true)]
async fn a_later_command_carries_the_clean_up_but_never_latches_a_locked_row() {
    let names = ["cold", "hot"];
    let range = busy_range(&names).await;
    let mut clean_up = pin!(conclude(&range, 3, Step::Resolve, &names, Some(seconds(3))));
    assert!(poll!(&mut clean_up).is_pending());

    range.set_clock(4);
    let lock = Request::Get(Get { key: row("hot"), lock: LockStrength::Exclusive as i32 });
    range.one(with_txn(&txn(4, 4)), lock).now_or_never().expect("a parked batch holds no latch").unwrap();

    let replication = range.replica.gate.acquire().await.unwrap();
    let mut carrier = pin!(write(&range));
    assert!(poll!(&mut carrier).is_pending());
    assert_eq!(names.map(|name| is_readable_at_once(&range, name)), [false, true]);
    drop(replication);
    carrier.await;
    assert_eq!(locked(&range), ["hot"]);
    assert!(poll!(&mut clean_up).is_pending(), "the votes must stay while an intent does");

    stage(&range, 4, &["hot"]).await;
    write(&range).await;
    assert!(poll!(&mut clean_up).is_ready());
    assert_eq!((locked(&range), commands(&range)), (vec!["hot".to_owned()], 3));
}

#[tokio::test(start_paused = true)]
async fn a_clean_up_proposes_its_own_command_if_its_carrier_is_dropped_or_never_comes() {
    for has_carrier in [true, false] {
        let range = busy_range(&["a"]).await;
        let mut clean_up = pin!(conclude(&range, 3, Step::Resolve, &["a"], Some(seconds(3))));
        assert!(poll!(&mut clean_up).is_pending());

        if has_carrier {
            let replication = range.replica.gate.acquire().await.unwrap();
            let mut carrier = pin!(range.one(header(), put("0", 0)));
            assert!(poll!(&mut carrier).is_pending() && poll!(&mut clean_up).is_pending());
            range.grant_lease(2, 3, 1_000);
            drop(replication);
            carrier.await.unwrap_err();
        }
        assert_eq!(locked(&range), ["a"]);
        clean_up.await;
        assert_eq!((locked(&range).len(), commands(&range)), (0, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_carries_nothing_that_it_has_latched_while_the_lease_was_expired() {
    let range = busy_range(&["a"]).await;
    let mut clean_up = pin!(conclude(&range, 3, Step::Resolve, &["a"], Some(seconds(3))));
    assert!(poll!(&mut clean_up).is_pending());

    let lease = range.replica.lease.read().clone();
    let replication = range.replica.gate.acquire().await.unwrap();
    range.replica.loses_lease.store(true, Ordering::Relaxed);
    let mut carrier = pin!(write(&range));
    assert!(poll!(&mut carrier).is_pending());

    // The lease is extended, so the command still applies.
    range.replica.loses_lease.store(false, Ordering::Relaxed);
    *range.replica.lease.write() = lease;
    drop(replication);
    carrier.await;
    assert_eq!(locked(&range), ["a"]);
    clean_up.await;
    assert_eq!((locked(&range).len(), commands(&range)), (0, 2));
}

#[tokio::test(start_paused = true)]
async fn a_command_carries_no_key_that_has_left_its_range() {
    let range = busy_range(&["z"]).await;
    let mut clean_up = pin!(conclude(&range, 3, Step::Resolve, &["z"], Some(seconds(3))));
    assert!(poll!(&mut clean_up).is_pending());

    Arc::make_mut(&mut *range.replica.descriptor.write()).span.end = row("m");
    write(&range).await;
    assert_eq!(locked(&range), ["z"]);
}

#[tokio::test(start_paused = true)]
async fn votes_and_records_leave_in_one_later_command() {
    let range = busy_range(&["a"]).await;
    let mut removals = Vec::new();
    for n in [5, 6] {
        let record_key = kv::key::txn_record(DOMICILE, id(n));
        let end = EndTxn {
            record_key: record_key.clone(),
            status: TxnStatus::Committed as i32,
            ..Default::default()
        };
        range.one(with_txn(&txn(n, 3)), Request::EndTxn(end)).await.unwrap();
        removals.push(Request::RemoveTxnRecord(RemoveTxnRecord { record_key, own: true }));
    }

    let count = |keyspace| range.replica.store.rows(keyspace).len();
    let (versions, before) = (count(Keyspace::Versions), commands(&range));
    let mut forget = pin!(conclude(&range, 3, Step::Forget, &["a"], None));
    let mut remove = pin!(range.send(header(), removals));
    assert!(poll!(&mut forget).is_pending() && poll!(&mut remove).is_pending());

    write(&range).await;
    forget.await;
    remove.await.unwrap();
    assert_eq!((count(Keyspace::Markers), count(Keyspace::Versions)), (0, versions + 1 - 2));
    assert_eq!(commands(&range), before + 1);
}
