//! Which cuts the placement driver merges away, and which stay. The simulator's cells take every range for cold at once.

use crate::world::{ONE_REGION, World, in_peace};
use kv::key;
use sim::cluster::OPEN;
use std::time::Duration;
use tokio::time::sleep;

/// Several rounds of the driver.
const ROUNDS: Duration = Duration::from_secs(45);
const SECONDS_MAX: u32 = 240;

/// How many ranges begin within the primary index of a table.
async fn cuts(world: &World, name: &str) -> usize {
    let (id, table) =
        world.tables().await.into_iter().find(|(_, table)| table.name == name).expect("a table");
    let index = key::index_span(OPEN, id, table.primary.id);
    let ranges = world.cluster.newest_ranges();
    ranges.values().filter(|range| range.span.start > index.start && range.span.start < index.end).count()
}

async fn await_cuts(world: &World, name: &str, expected: usize) {
    for _ in 0..SECONDS_MAX {
        if cuts(world, name).await <= expected {
            break;
        }
        sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(cuts(world, name).await, expected, "cuts of {name}");
}

#[test]
fn a_cut_by_hand_stays_until_unsplit_or_its_expiry() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        client.lines("create table t (id int8 primary key)").await;
        let ids: Vec<String> = (1..=50).map(|id| id.to_string()).collect();
        client.lines(&format!("insert into t values ({})", ids.join("), ("))).await;
        client.lines("alter table t split at values (10), (20), (30)").await;
        client
            .lines("alter table t split at values (40) with expiration now() + interval '60 seconds'")
            .await;
        sleep(ROUNDS).await;
        assert_eq!(cuts(world, "t").await, 4);
        await_cuts(world, "t", 3).await;

        client.lines("alter table t unsplit at values (20), (25)").await;
        await_cuts(world, "t", 2).await;
        sleep(ROUNDS).await;
        assert_eq!(cuts(world, "t").await, 2);

        client.lines("alter table t unsplit all").await;
        await_cuts(world, "t", 0).await;
        assert_eq!(client.lines("select id from t where id between 1 and 99 order by id").await, ids);
    });
}

#[test]
fn buckets_stay_apart_and_a_group_merges_as_one() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        client.lines("create table spread (id int8 primary key using hash with (bucket_count = 3))").await;
        client.lines("create table mother (id int8 primary key)").await;
        client.lines("create table child (id int8, n int8, primary key (id, n)) interleave in mother").await;
        client.lines("alter table mother split at values (10)").await;
        sleep(Duration::from_secs(5)).await;

        let buckets = cuts(world, "spread").await;
        assert!(buckets >= 2);
        client.lines("alter table spread split at values (5)").await;
        assert!(cuts(world, "spread").await > buckets);
        client.lines("alter table spread unsplit all").await;
        client.lines("alter table child unsplit all").await;
        await_cuts(world, "spread", buckets).await;
        sleep(ROUNDS).await;
        assert_eq!(
            [cuts(world, "spread").await, cuts(world, "mother").await, cuts(world, "child").await],
            [buckets, 1, 1]
        );

        client.lines("alter table mother unsplit all").await;
        await_cuts(world, "mother", 0).await;
        await_cuts(world, "child", 0).await;
    });
}

#[test]
fn an_expiry_lies_in_the_future_and_comes_from_no_row() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        client.lines("create table t (id int8 primary key, at timestamptz)").await;
        for (expiry, code) in [
            ("now() - interval '1 hour'", "22023"),
            ("null", "22023"),
            ("(select at from t where id = 1)", "0A000"),
        ] {
            let sql = format!("alter table t split at values (1) with expiration {expiry}");
            assert_eq!(client.refusal(&sql).await, code, "{sql}");
        }
        assert_eq!(cuts(world, "t").await, 0);
    });
}
