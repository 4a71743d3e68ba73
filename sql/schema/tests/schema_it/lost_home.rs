//! Index builds that a router outside a super region begins, while the home region dies or the border closes.

use crate::client::Client;
use crate::jobs::{assert_indexes, until};
use crate::world::{World, simulate};
use catalog::{job::Errand, reserved};
use prost::Message;
use sim::cluster::WITNESS_REGION;
use std::time::Duration;
use tokio::time::sleep;

/// The routers stand in the home, in another member, and outside.
const THREE_MEMBERS: &[&str] = &["de", "fr", "us", "de", "fr", "de", "fr", "ie", "ie"];
const WITH_WITNESS: &[&str] = &["de", "fr", "us", "de", "fr", "de", "fr", WITNESS_REGION];
const HOME: u64 = 0;
const MEMBER: u64 = 1;
const OUTSIDER: u64 = 2;

/// Each is a page.
const ROWS: u32 = 60;
const PAGE_TIME: Duration = Duration::from_millis(250);

/// Gives the test a session in the member region, and a table `t` that takes long to read.
fn with_slow_table(
    regions: &'static [&'static str],
    test: impl AsyncFnOnce(&World, &Client) + Send + 'static,
) {
    let ran = simulate(1, regions, move |world| {
        Box::pin(async move {
            world.tuning.lock().span_delay = Some(PAGE_TIME);
            world.tuning.lock().options =
                Some(|_, options| (options.page_rows, options.small_table_rows_max) = (1, 0));
            world.start_routers();

            let member = world.connect(MEMBER, "member").await;
            member.lines("ALTER DATABASE app SET PRIMARY REGION de").await;
            member.lines("ALTER DATABASE app ADD REGION fr").await;
            member.lines("CREATE TABLE t (id int PRIMARY KEY, v int)").await;
            let rows: Vec<String> = (0..ROWS).map(|id| format!("({id}, {id})")).collect();
            member.lines(&format!("INSERT INTO t VALUES {}", rows.join(", "))).await;

            test(world, &member).await;
            Ok(())
        })
    });
    ran.unwrap();
}

async fn until_claimed_by(world: &World, router: u64) {
    until(async || {
        let rows = world.scan(reserved::all_errands_span()).await;
        rows.into_iter().any(|row| Errand::decode(row.value).unwrap().claimed_by == router + 1)
    })
    .await;
}

pub fn kill_home(world: &World) {
    world.router(HOME).1.end();
    for host in world.cluster.hosts().into_iter().filter(|host| world.cluster.region(*host) == "de") {
        world.cluster.lose(host);
    }
}

async fn build_while_home_dies(world: &World, member: &Client, third: &str, build: &str) {
    member
        .lines(&format!(
            "ALTER DATABASE app ADD SUPER REGION eu VALUES de, fr, {third} SURVIVE REGION FAILURE"
        ))
        .await;
    let outsider = world.connect(OUTSIDER, "outsider").await;

    let disaster = async {
        until_claimed_by(world, HOME).await;
        sleep(PAGE_TIME * 8).await;
        kill_home(world);
        until_claimed_by(world, MEMBER).await;
    };
    tokio::join!(outsider.lines(build), disaster);

    assert_indexes(world, member, "t", 1).await;
    assert_eq!(outsider.refusal("INSERT INTO t VALUES (-1, 7)").await, "23505");
    assert_eq!(world.scan(reserved::all_errands_span()).await, []);
}

#[test]
fn a_member_finishes_the_index_that_the_home_was_building() {
    with_slow_table(THREE_MEMBERS, async |world, member| {
        build_while_home_dies(world, member, "ie", "CREATE UNIQUE INDEX ON t (v)").await;
    });
}

#[test]
fn one_member_and_a_witness_finish_a_concurrent_build() {
    with_slow_table(WITH_WITNESS, async |world, member| {
        build_while_home_dies(world, member, WITNESS_REGION, "CREATE UNIQUE INDEX CONCURRENTLY ON t (v)")
            .await;
    });
}

#[test]
fn a_router_hands_its_pass_over_when_the_border_closes_before_it() {
    with_slow_table(WITH_WITNESS, async |world, member| {
        let outsider = world.connect(OUTSIDER, "outsider").await;
        let confine = async {
            sleep(PAGE_TIME * 12).await;
            assert_eq!(world.scan(reserved::all_errands_span()).await, []);
            member.lines("ALTER DATABASE app ADD SUPER REGION eu VALUES de, fr").await;
        };
        tokio::join!(
            outsider.lines("CREATE INDEX CONCURRENTLY ON t (v)"),
            confine,
            until_claimed_by(world, HOME)
        );
        assert_indexes(world, member, "t", 1).await;
    });
}

#[test]
fn an_outsider_is_told_of_the_missing_home_if_the_rows_survive_only_a_zone() {
    with_slow_table(WITH_WITNESS, async |world, member| {
        member.lines("ALTER DATABASE app ADD SUPER REGION eu VALUES de, fr").await;
        let outsider = world.connect(OUTSIDER, "outsider").await;
        kill_home(world);

        let error = outsider.run("SELECT v FROM t WHERE id = 1").await.unwrap_err();
        assert!(error.message.contains("no cell of region \"de\""), "{error:?}");
        assert!(!error.message.contains("no range answered"), "it has waited for its deadline: {error:?}");
    });
}
