//! The gateway's region dies while its transfers to another region are at every stage of their commits.

use crate::client::{Client, line};
use crate::round_trips::{HOME, ROUND_TRIP, assert_step, with_regions};
use crate::world::{THREE_REGIONS, World, in_peace};
use futures::future::join_all;
use std::time::Duration;
use tokio::time::sleep;

/// The transfers begin a quarter of a round trip apart, and the region dies after the last has begun.
const TRANSFERS: u32 = 18;
const ATTEMPTS_MAX: usize = 60;

fn transfer(id: u32) -> String {
    format!("BEGIN; UPDATE near SET n = n + 1 WHERE id = {id}; UPDATE far SET n = n + 1 WHERE id = {id}")
}

/// Writes a row as soon as it is available, and returns whether its transfer has committed.
async fn has_committed(client: &Client, table: &str, id: u32) -> bool {
    let sql = format!("UPDATE {table} SET n = n WHERE id = {id} RETURNING n");
    for _ in 0..ATTEMPTS_MAX {
        match client.run(&sql).await {
            Ok(rows) => return line(&rows[0]) == "1",
            Err(_) => sleep(Duration::from_secs(1)).await,
        }
    }
    client.lines(&sql).await == ["1"]
}

async fn lose_the_gateway(world: &World, border: &str) {
    let admin = with_regions(world, &[border]).await;
    let rows: Vec<String> = (0..=TRANSFERS).map(|id| format!("({id}, 0)")).collect();
    for (table, region) in [("near", "ap"), ("far", "us")] {
        admin
            .lines(&format!(
                "CREATE TABLE {table} (id int PRIMARY KEY, n int) LOCALITY REGIONAL BY TABLE IN {region}"
            ))
            .await;
        admin.lines(&format!("INSERT INTO {table} VALUES {}", rows.join(", "))).await;
    }
    let clients = join_all((0..TRANSFERS).map(|_| world.connect(HOME, "teller"))).await;
    world.set_round_trip(ROUND_TRIP);
    assert_step(&admin, [&transfer(TRANSFERS), "COMMIT", ""], 2).await;

    let transfers = clients.iter().zip(0..TRANSFERS).map(|(client, id)| async move {
        sleep(ROUND_TRIP * id / 4).await;
        client.run(&format!("{}; COMMIT", transfer(id))).await.is_ok()
    });
    let cluster = &world.cluster;
    let death = async {
        sleep(ROUND_TRIP * TRANSFERS / 4).await;
        world.router(HOME).1.end();
        cluster
            .hosts()
            .into_iter()
            .filter(|host| cluster.region(*host) == "ap")
            .for_each(|host| cluster.lose(host));
    };
    let (acknowledged, ()) = tokio::join!(join_all(transfers), death);

    // No row stays locked in the surviving region.
    let survivor = world.connect(1, "survivor").await;
    let mut outcomes = Vec::new();
    for (id, is_acknowledged) in (0..TRANSFERS).zip(acknowledged) {
        outcomes.push((is_acknowledged, has_committed(&survivor, "far", id).await));
    }
    assert!(!outcomes.contains(&(true, false)), "an acknowledged commit is lost: {outcomes:?}");
    for outcome in [(true, true), (false, true), (false, false)] {
        assert!(outcomes.contains(&outcome), "the death has missed a stage: {outcomes:?}");
    }

    cluster.bring_back();
    for (id, (_, is_committed)) in (0..TRANSFERS).zip(outcomes) {
        assert_eq!(has_committed(&survivor, "near", id).await, is_committed, "transfer {id} is not atomic");
    }
}

#[test]
fn transfers_between_restricted_regions_end_without_the_gateways_region() {
    in_peace(THREE_REGIONS, async |world| {
        lose_the_gateway(world, "ALTER DATABASE app PLACEMENT RESTRICTED").await
    });
}

#[test]
fn transfers_into_a_super_region_end_without_the_gateways_region() {
    in_peace(THREE_REGIONS, async |world| {
        lose_the_gateway(world, "ALTER DATABASE app ADD SUPER REGION west VALUES eu, us").await;
    });
}

#[test]
fn transfers_within_a_super_region_end_without_the_gateways_region() {
    in_peace(THREE_REGIONS, async |world| {
        lose_the_gateway(world, "ALTER DATABASE app ADD SUPER REGION pacific VALUES ap, us").await;
    });
}
