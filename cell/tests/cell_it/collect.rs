//! Old versions are collected on every replica, reads of their time are refused, and newer ones see no difference.

use crate::raft_cluster::{Cluster, FIRST, key, until};
use crate::raft_executor::{Client, cluster};
use kv::{
    BatchRequest, KvError, Request, Timestamp,
    request::{AdminSplit, Get, Header},
};
use kv_client::Sender;
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn replaced_versions_go_and_reads_of_their_time_are_refused() {
    let (c, client) = cluster().await;
    let value = "v".repeat(1_000);
    for n in 0..500 {
        client.put(n % 5, &value).await.unwrap();
    }
    let bytes = || c.statuses(FIRST).values().map(|r| r.bytes).collect::<Vec<_>>();
    let before = c.cell(1).ranges()[0].closed;
    until("all replicas have the versions", 1, || bytes().iter().all(|b| *b > 500_000)).await;

    let read_at = async |at: Timestamp, follower_read: bool| {
        let header = Header {
            version: kv::WIRE_VERSION,
            principal: "test".to_owned(),
            timestamp: at,
            follower_read,
            ..Default::default()
        };
        client.0.send(BatchRequest::new(header, [Request::Get(Get { key: key(1), lock: 0 })])).await
    };
    read_at(before, false).await.unwrap();
    tokio::time::sleep(Duration::from_secs(30)).await;
    let leader = c.leaseholder(FIRST).unwrap_or(1);
    for store in 1..=3 {
        c.cell(store).collect_versions().await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(bytes().iter().all(|b| *b < 100_000), "{:?} of 5 rows", bytes());
    for n in 0..5 {
        assert_eq!(client.get(n).await.unwrap(), value);
    }
    for follower in [false, true] {
        let refused = read_at(before, follower).await;
        assert!(matches!(refused, Err(KvError::BelowCollection(_))), "{refused:?}");
    }
    // A restarted cell still knows.
    c.crash(leader).await;
    c.start(leader).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(matches!(read_at(before, false).await, Err(KvError::BelowCollection(_))));
    assert_eq!(client.get(1).await.unwrap(), value);
}

#[tokio::test(start_paused = true)]
async fn the_right_half_of_a_split_is_collected_without_another_write() {
    let c = Cluster::with_executors(|config| config.collect_every = Duration::from_secs(1)).await;
    let (client, value) = (Client(c.distributor(77)), "v".repeat(1_000));
    for _ in 0..100 {
        client.put(9, &value).await.unwrap();
    }
    client.send(Request::AdminSplit(AdminSplit { key: key(5) })).await.unwrap();

    let bytes = || c.cell(1).ranges().iter().find(|r| r.descriptor.span.start == key(5)).map(|r| r.bytes);
    until("the right half has the versions", 5, || bytes().is_some_and(|bytes| bytes > 50_000)).await;
    until("they are collected", 120, || bytes().is_some_and(|bytes| bytes < 20_000)).await;
}
