//! What a leaseholder tells of a range under load, and where it cuts it.

use crate::raft_cluster::{Cluster, FIRST, TABLE, key};
use crate::raft_executor::{Client, cluster};
use crate::wishes::range_of;
use kv::{
    KvError, Request, Timestamp,
    load::{Pattern, RangeLoad},
    reshape::{Order, Reshape},
};
use std::{sync::Arc, time::Duration};

const ROWS: u64 = 400;

/// Reads a hundred rows in each of twelve seconds. Returns what the leaseholder makes of that.
async fn under_reads(row: impl Fn(u64) -> u64) -> (Arc<Cluster>, Client, RangeLoad) {
    let (cells, client) = cluster().await;
    cells.cells().iter().for_each(cell::node::Cell::allow_reshaping);
    for n in 0..ROWS {
        client.put(n, "x").await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert!(cells.cells().iter().all(|cell| cell.load().is_none()), "an idle cell has nothing to tell");

    for n in 0..1_200 {
        client.get(row(n)).await;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let told: Vec<RangeLoad> =
        cells.cells().iter().filter_map(|cell| cell.load()).flat_map(|load| load.hot).collect();
    assert_eq!(told.len(), 1, "{told:?}");
    assert_eq!(
        (told[0].range_id, told[0].table_id, told[0].index_id, told[0].writes),
        (FIRST.0, TABLE, 1, 0)
    );
    assert!((80..=110).contains(&told[0].reads), "{told:?}");
    (cells, client, told[0])
}

async fn cut_by_load(client: &Client) -> Result<(), KvError> {
    let generation = range_of(client, key(0)).await.generation;
    client.send(Request::Reshape(Reshape::new(key(0), Order::CutByLoad(generation)))).await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn a_range_is_cut_in_the_middle_of_its_load_and_not_of_its_rows() {
    let (_cells, client, load) = under_reads(|n| 300 + n * 37 % 100).await;
    assert_eq!(load.pattern(), Pattern::Spread);

    cut_by_load(&client).await.unwrap();
    let right = range_of(&client, key(ROWS)).await;
    assert!((key(325)..key(375)).contains(&right.span.start), "{right:?}");
    assert_eq!(right.kept_until(), Some(Timestamp::ZERO));
}

#[tokio::test(start_paused = true)]
async fn a_hot_key_and_a_hot_end_are_named_and_not_cut() {
    for (step, pattern) in [(0, Pattern::OneKey), (1, Pattern::OneEnd)] {
        let (cells, client, load) = under_reads(|n| n * step).await;
        assert_eq!(load.pattern(), pattern);

        let refusal = cut_by_load(&client).await.unwrap_err().to_string();
        assert!(refusal.contains("no cut would divide its load"), "{refusal}");
        assert_eq!(cells.cell(1).replica_count(), 1);
    }
}
