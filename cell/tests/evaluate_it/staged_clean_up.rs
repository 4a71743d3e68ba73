//! Which keys the resolution of a staged commit keeps from others while its command is replicated.

use crate::harness::*;
use futures::{FutureExt as _, poll};
use kv::{
    Bytes, Request, Timestamp,
    command::Keyspace,
    request::{Get, Put},
    staged::{Conclude, Stage, Step},
};
use std::{pin::pin, sync::atomic::Ordering};

pub fn put(name: &str, value: u8) -> Request {
    Request::Put(Put { key: row(name), value: vec![value].into(), sequence: 1 })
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
