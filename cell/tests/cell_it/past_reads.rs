//! Reads of the past at any replica: how closed timestamps reach the followers, and what an idle range costs.

use crate::raft_cluster::{Cluster, FIRST, key};
use crate::raft_executor::{Client, cluster};
use cell::transport::Verdict;
use kv::{
    BatchReply, BatchRequest, KvError, Reply, Request, StoreId, Timestamp,
    request::{AdminSplit, Get, Header, Put},
    timestamp::FOLLOWER_READ_LAG_NS,
};
use kv_client::Sender;
use parking_lot::Mutex;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// Messages by sender (0: a client) and receiver.
type Seen = Arc<Mutex<Vec<(u64, u64)>>>;

fn watch(c: &Cluster) -> Seen {
    let seen = Seen::default();
    let notes = seen.clone();
    c.peers.set_hook(Some(Arc::new(move |from: StoreId, to: StoreId| {
        notes.lock().push((from.0, to.0));
        Verdict::Deliver
    })));
    seen
}

async fn read_at(client: &Client, n: u64, at: Timestamp) -> Result<Option<String>, KvError> {
    let header = Header {
        version: kv::WIRE_VERSION,
        principal: "test".to_owned(),
        timestamp: at,
        follower_read: true,
        ..Default::default()
    };
    let reply =
        client.0.send(BatchRequest::new(header, [Request::Get(Get { key: key(n), lock: 0 })])).await?;
    match reply.replies.into_iter().next().unwrap().reply.unwrap() {
        Reply::Get(g) => Ok(g.value.map(|v| String::from_utf8(v.to_vec()).unwrap())),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_range_wakes_on_the_first_read_of_the_past_and_then_any_replica_serves() {
    let (c, client) = cluster().await;
    client.put(1, "a").await.unwrap();
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(c.leaseholder(FIRST), None, "the lease of an idle range lapses");
    let recent = || c.now().saturating_sub_ns(FOLLOWER_READ_LAG_NS);
    assert!(c.cell(1).ranges()[0].closed < recent());

    assert_eq!(read_at(&client, 1, recent()).await.unwrap().as_deref(), Some("a"));
    tokio::time::sleep(Duration::from_secs(2)).await;
    let seen = watch(&c);
    for _ in 0..300 {
        // Over several times the length for which one read keeps a range awake.
        assert_eq!(read_at(&client, 1, recent()).await.unwrap().as_deref(), Some("a"));
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let asked: Vec<u64> = seen.lock().iter().filter(|(from, _)| *from == 0).map(|(_, to)| *to).collect();
    assert_eq!(asked.len(), 300, "no read went further than to one replica");
    assert!(asked.iter().all(|to| *to == asked[0]));
    let served = c.cell(asked[0]).counters().follower_reads_served.load(Ordering::Relaxed);
    assert!(served >= 300, "{served}");
}

#[tokio::test(start_paused = true)]
async fn a_range_whose_past_nobody_reads_any_more_costs_what_it_did_before() {
    let (c, client) = cluster().await;
    client.put(1, "a").await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    let seen = watch(&c);
    let quiet = async || {
        seen.lock().clear();
        let before = c.statuses(FIRST)[&1].applied_index;
        tokio::time::sleep(Duration::from_secs(60)).await;
        (seen.lock().len(), c.statuses(FIRST)[&1].applied_index - before)
    };
    let (messages, commands) = quiet().await;
    assert_eq!(commands, 0);
    for _ in 0..10 {
        read_at(&client, 1, c.now().saturating_sub_ns(FOLLOWER_READ_LAG_NS)).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    tokio::time::sleep(Duration::from_secs(60)).await;
    let (after, commands) = quiet().await;
    assert_eq!(commands, 0);
    assert!(
        after.abs_diff(messages) <= 6,
        "{messages} messages in a minute, and {after} after reads of the past"
    );
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_below_what_was_closed_when_a_range_was_cut() {
    let (c, client) = cluster().await;
    // Only writes: no read raises the floor of the right half.
    for n in 0..60 {
        client.put(n % 40, "a").await.unwrap();
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    client.send(Request::AdminSplit(AdminSplit { key: key(20) })).await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    let right = c.cell(holder).ranges().into_iter().find(|r| r.descriptor.contains(&key(30))).unwrap();
    assert!(!right.closed.is_zero());
    let header = Header { principal: "test".to_owned(), timestamp: right.closed, ..Default::default() };
    let put = Request::Put(Put { key: key(30), value: "late".into(), sequence: 0, ..Default::default() });
    let reply: BatchReply = client.0.send(BatchRequest::new(header, [put])).await.unwrap();
    assert!(reply.timestamp > right.closed, "written at {}, closed up to {}", reply.timestamp, right.closed);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_is_cut_off_sends_readers_on() {
    let (c, client) = cluster().await;
    client.put(1, "a").await.unwrap();
    for _ in 0..10 {
        read_at(&client, 1, c.now().saturating_sub_ns(FOLLOWER_READ_LAG_NS)).await.unwrap();
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let holder = c.leaseholder(FIRST).unwrap();
    let follower = holder % 3 + 1;
    c.peers.set_hook(Some(Arc::new(move |from: StoreId, to: StoreId| {
        let parted = from != StoreId(0) && (from.0 == follower || to.0 == follower);
        if parted { Verdict::Drop } else { Verdict::Deliver }
    })));
    client.put(1, "b").await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;
    for seed in 0..6 {
        let client = Client(c.distributor(seed));
        let got = read_at(&client, 1, c.now().saturating_sub_ns(FOLLOWER_READ_LAG_NS)).await.unwrap();
        assert_eq!(got.as_deref(), Some("b"), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_forged_future_timestamp_is_refused_and_leaves_no_trace() {
    const HOUR_NS: u64 = 3_600_000_000_000;
    let (c, client) = cluster().await;
    client.put(1, "a").await.unwrap();
    let (cell, future) = (c.cell(c.leaseholder(FIRST).unwrap()), c.now().add_ns(HOUR_NS));
    let honest = Header {
        version: kv::WIRE_VERSION,
        range_id: FIRST.0,
        principal: "test".to_owned(),
        ..Default::default()
    };
    let put = Request::Put(Put { key: key(1), value: "b".into(), sequence: 0, ..Default::default() });

    let forged_clock = kv::ClockTimestamp { wall_ns: future.wall_ns, logical: 0 };
    for (header, reason) in [
        (Header { now: forged_clock, ..honest.clone() }, "ahead of this node's"),
        (Header { timestamp: future, ..honest.clone() }, "too far in the future"),
    ] {
        for request in [Request::Get(Get { key: key(1), lock: 0 }), put.clone()] {
            let error = cell.handle_batch(BatchRequest::new(header.clone(), [request])).await.unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }

    // A moved clock, an entry in the timestamp cache or a stored version would each push this write into the future.
    assert_eq!(client.get(1).await.as_deref(), Some("a"));
    let reply = cell.handle_batch(BatchRequest::new(honest, [put])).await.unwrap();
    assert!(reply.timestamp < future && reply.now < forged_clock, "{reply:?}");
}
