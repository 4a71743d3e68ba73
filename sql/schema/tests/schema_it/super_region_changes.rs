//! Regions join and leave super regions: under writes, while routers are killed, and only if the cells can follow.

use crate::client::Client;
use crate::deferrable::at_version;
use crate::jobs::{becomes, newest, tell, until};
use crate::verdict;
use crate::world::{ONE_REGION, World, in_peace};
use catalog::job::{Job, JobDetails, JobState};
use catalog::region::Home;
use catalog::{ClusterVersion, DatabaseDescriptor};
use kv::DomicileId;
use sim::cluster::WITNESS_REGION;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// The routers are in Frankfurt, London and Paris. Paris has too few cells to stand alone.
const EUROPE: &[&str] = &["fra", "lon", "par", "fra", "lon", "par", "fra", "lon", WITNESS_REGION];

const WITH_WITNESS: &str = "ADD SUPER REGION eu VALUES fra, par, small SURVIVE REGION FAILURE";
const WITH_LONDON: &str = "ADD SUPER REGION eu VALUES fra, lon";
const LONDON_LEAVES: &str = "ALTER SUPER REGION eu VALUES fra";

fn alter(change: &str) -> String {
    format!("ALTER DATABASE app {change}")
}

/// Makes Frankfurt the primary region, applies the changes, and creates a table. Returns a client in Paris.
async fn set_up(world: &World, changes: &[&str]) -> Client {
    let client = world.connect(2, "admin").await;
    for change in ["SET PRIMARY REGION fra"].iter().chain(changes) {
        client.lines(&alter(change)).await;
    }
    client.lines("CREATE TABLE t (id int) LOCALITY REGIONAL BY ROW").await;
    client
}

async fn database(world: &World) -> DatabaseDescriptor {
    schema::domiciles::databases(&world.db).await.unwrap().into_iter().find(|it| it.name == "app").unwrap()
}

/// The regions that have a replica of the rows of `home`, according to the cells.
async fn holders(world: &World, home: Home<'_>) -> String {
    let (cluster, id) = (&world.cluster, database(world).await.domicile(home, 0).id());
    let mut regions = BTreeSet::new();
    for range in cluster.newest_ranges().values().filter(|range| range.domicile() == id) {
        regions.extend(range.replicas.iter().map(|it| cluster.region(cluster.host(it.store()).unwrap())));
    }
    Vec::from_iter(regions).join(" ")
}

async fn assert_london_has_left(world: &World, members: &str) {
    assert_eq!(holders(world, Home::Primary).await, members);
    assert_eq!(holders(world, Home::Region("fra")).await, members);
    assert_eq!(holders(world, Home::Region("lon")).await, "lon");
}

/// Runs a change through router 0, kills that router once the job has reached `step`, and waits until the job has succeeded.
async fn kill_during(world: &World, change: &str, step: fn(&Job) -> bool) {
    let (client, sql) = (world.connect(0, "changer").await, alter(change));
    let job = async || {
        let mut jobs = verdict::all_jobs(world).await.into_iter();
        jobs.find(|job| job.description == sql && matches!(job.details, Some(JobDetails::MoveReplicas(_))))
    };
    let kill = async {
        until(async || job().await.is_some_and(|job| step(&job) || job.state().has_ended())).await;
        world.router(0).1.end();
    };
    assert!(tokio::join!(client.run(&sql), kill).0.is_err(), "{change} ended before the kill");

    world.start_router(0, 1);
    until(async || verdict::unfinished(world).await.is_empty()).await;
    assert_eq!(job().await.unwrap().state(), JobState::Succeeded);
}

/// Writes rows in Frankfurt and London during `change`, and checks that none fails or is lost.
async fn under_writes(client: &Client, change: impl Future<Output = ()>) {
    let is_done = Cell::new(false);
    let write = async {
        let mut count = 0;
        while !is_done.get() {
            let region = ["fra", "lon"][count % 2];
            client.lines(&format!("INSERT INTO t (id, meridian_region) VALUES ({count}, '{region}')")).await;
            count += 1;
            sleep(Duration::from_millis(500)).await;
        }
        count
    };
    let change = async {
        change.await;
        is_done.set(true);
    };

    let (count, ()) = tokio::join!(write, change);
    let mut ids: Vec<usize> =
        client.lines("SELECT id FROM t LIMIT 1000").await.iter().map(|id| id.parse().unwrap()).collect();
    ids.sort_unstable();
    assert_eq!(ids, Vec::from_iter(0..count));
}

fn is_moving(job: &Job) -> bool {
    job.waiting_for.starts_with("replicas of")
}

#[test]
fn london_leaves_under_writes_although_the_router_dies_while_replicas_move() {
    in_peace(EUROPE, async |world| {
        let client =
            set_up(world, &["ADD SUPER REGION eu VALUES fra, lon, par, small SURVIVE REGION FAILURE"]).await;
        assert!(holders(world, Home::Region("fra")).await.starts_with("fra lon par"));

        under_writes(&client, kill_during(world, "ALTER SUPER REGION eu VALUES fra, par, small", is_moving))
            .await;
        assert_london_has_left(world, "fra par small").await;
        assert_eq!(database(world).await.super_regions[0].leaving, ["lon"]);
    });
}

#[test]
fn a_change_is_lost_with_its_router_before_the_commit_and_completed_after_it() {
    in_peace(EUROPE, async |world| {
        let client = set_up(world, &[WITH_LONDON]).await;
        let (before, changer) = (database(world).await, world.connect(0, "changer").await);
        changer.lines(&format!("BEGIN; {}", alter(LONDON_LEAVES))).await;
        world.router(0).1.end();
        world.start_router(0, 1);
        assert_eq!(database(world).await, before);

        under_writes(&client, kill_during(world, LONDON_LEAVES, |_| true)).await;
        assert_london_has_left(world, "fra").await;
    });
}

#[test]
fn an_unreachable_cell_is_outwaited_again_after_the_router_dies() {
    in_peace(EUROPE, async |world| {
        set_up(world, &[WITH_LONDON]).await;
        world.cluster.lose(*world.cluster.hosts().last().unwrap());
        kill_during(world, LONDON_LEAVES, |job| job.waiting_for.starts_with("the cache")).await;
        assert_london_has_left(world, "fra").await;
    });
}

#[test]
fn joining_and_dropping_survive_the_death_of_the_router() {
    in_peace(EUROPE, async |world| {
        let client = set_up(world, &["PLACEMENT RESTRICTED"]).await;
        kill_during(world, WITH_LONDON, |_| true).await;
        assert_eq!(holders(world, Home::Region("fra")).await, "fra lon");

        let is_confirming = |job: &Job| job.progress_millionths >= 990_000;
        under_writes(&client, kill_during(world, "DROP SUPER REGION eu", is_confirming)).await;
        assert_london_has_left(world, "fra").await;
    });
}

#[test]
fn a_cancelled_job_does_not_end_before_the_replicas_have_left() {
    in_peace(EUROPE, async |world| {
        let admin = set_up(world, &[WITH_LONDON]).await;
        let (changer, sql) = (world.connect(1, "changer").await, alter(LONDON_LEAVES));
        let cancel = async {
            becomes(&admin, "description", &sql).await;
            tell(&admin, "CANCEL").await;
        };
        tokio::join!(changer.lines(&sql), cancel);
        assert_eq!(newest(&admin, "status").await, "succeeded");
        assert_london_has_left(world, "fra").await;
    });
}

#[test]
fn the_catalog_survives_a_region_as_soon_as_the_statement_returns() {
    in_peace(EUROPE, async |world| {
        let (client, cluster) = (world.connect(2, "admin").await, &world.cluster);
        client.lines(&alter("SET PRIMARY REGION fra")).await;

        let change = async {
            client.lines(&alter(WITH_WITNESS)).await;
            cluster.newest_ranges()
        };
        let shown = until(async || {
            let jobs = verdict::all_jobs(world).await;
            jobs.iter().any(|job| job.waiting_for.ends_with("the catalog to get more voters"))
        });
        let (mut ranges, ()) = tokio::join!(change, shown);

        ranges.retain(|_, range| range.domicile() == DomicileId::SYSTEM);
        assert!(!ranges.is_empty());
        for range in ranges.values() {
            let voters = range.replicas.iter().filter(|it| it.votes());
            let regions: Vec<&str> =
                voters.map(|it| cluster.region(cluster.host(it.store()).unwrap())).collect();
            assert!(regions.len() >= 5, "{regions:?}");
            for lost in &regions {
                let survivors = regions.iter().filter(|region| *region != lost).count();
                assert!(survivors * 2 > regions.len(), "{regions:?}");
            }
        }
    });
}

#[test]
fn a_witness_region_comes_and_goes_as_a_member_and_never_stands_alone() {
    in_peace(EUROPE, async |world| {
        let client = set_up(world, &["PLACEMENT RESTRICTED", WITH_WITNESS]).await;
        assert_eq!(holders(world, Home::Primary).await, "fra par small");
        assert_eq!(client.refusal(&alter("DROP REGION small")).await, "42P12");

        let refusal = client.run(&alter("ALTER SUPER REGION eu VALUES fra, par, lon")).await.unwrap_err();
        assert_eq!(refusal.message, "cannot confine rows to \"small\": there are only witnesses");

        client.lines(&alter("ALTER SUPER REGION eu VALUES fra, par, lon, small")).await;
        client.lines(&alter("DROP REGION small")).await;
        assert_eq!(holders(world, Home::Primary).await, "fra lon par");
    });
}

#[test]
fn a_region_is_added_and_becomes_a_member_in_one_transaction() {
    in_peace(EUROPE, async |world| {
        let client = set_up(world, &[]).await;
        client.lines(&format!("BEGIN; {}; {}; COMMIT", alter("ADD REGION lon"), alter(WITH_LONDON))).await;
        client.lines("INSERT INTO t (id, meridian_region) VALUES (1, 'lon')").await;
        assert_eq!(holders(world, Home::Primary).await, "fra lon");
    });
}

#[test]
fn a_refused_or_explained_change_changes_nothing() {
    in_peace(EUROPE, async |world| {
        let client = set_up(world, &[WITH_LONDON]).await;
        client.lines("CREATE ROLE guest").await;
        let before = world.descriptors().await;
        for (change, code, reason) in [
            (WITH_LONDON, "42710", "already exists"),
            ("DROP SUPER REGION uk", "42704", "does not exist"),
            ("ADD SUPER REGION uk VALUES lon", "42P12", "already a member"),
            ("ADD SUPER REGION far VALUES mars", "42704", "has no cells"),
            ("ADD SUPER REGION fr VALUES par", "55000", "3 voters"),
            ("ADD SUPER REGION w VALUES small", "55000", "only witnesses"),
            ("ALTER SUPER REGION eu VALUES fra, fra", "42P12", "named twice"),
            ("ALTER SUPER REGION eu VALUES lon", "42P12", "primary region"),
            ("ALTER SUPER REGION eu VALUES fra, lon, par, small", "55000", "one region at a time"),
            ("ALTER SUPER REGION eu SURVIVE REGION FAILURE", "42P12", "would have 2"),
            ("SURVIVE REGION FAILURE", "42P12", "would have 2"),
            ("DROP REGION lon", "2BP01", "is a member"),
        ] {
            let refusal = client.run(&alter(change)).await.expect_err(change);
            assert!(refusal.code == code && refusal.message.contains(reason), "{change}: {refusal:?}");
        }

        let hint = client.hint(&alter("DROP SUPER REGION uk")).await;
        assert_eq!(hint, "The database has these super regions: \"eu\".");

        let plan = client.lines(&format!("EXPLAIN {}", alter(LONDON_LEAVES))).await.join("\n");
        assert!(plan.contains("rows of \"lon\" may now be stored in \"lon\" and nowhere else"), "{plan}");

        client.lines("SET ROLE guest").await;
        assert_eq!(client.refusal(&alter("DROP SUPER REGION eu")).await, "42501");
        assert_eq!(world.descriptors().await, before);

        client.lines("RESET ROLE; CREATE TABLE u (id int) LOCALITY REGIONAL BY TABLE IN eu").await;
        assert!(client.lines("SHOW CREATE TABLE u").await.concat().contains("REGIONAL BY TABLE IN \"fra\""));
    });
}

#[test]
fn the_database_postgres_cannot_lift_the_border_of_the_first_database() {
    in_peace(EUROPE, async |world| {
        let client = set_up(world, &[WITH_LONDON]).await;
        client.lines("ALTER DATABASE postgres SET PRIMARY REGION lon").await;
        assert_eq!(client.refusal("ALTER DATABASE postgres PLACEMENT RESTRICTED").await, "55000");

        for change in [WITH_LONDON, "DROP SUPER REGION eu", "DROP REGION fra"] {
            client.lines(&format!("ALTER DATABASE postgres {change}")).await;
        }
        sleep(Duration::from_secs(30)).await;
        assert_eq!(holders(world, Home::Primary).await, "fra lon");
    });
}

#[test]
fn a_region_with_two_cells_can_be_the_first_primary_region() {
    in_peace(EUROPE, async |world| {
        let client = world.connect(2, "admin").await;
        client.lines("CREATE TABLE t (id int)").await;
        client.lines("INSERT INTO t VALUES (7)").await;
        assert_eq!(
            client.refusal(&alter("SET PRIMARY REGION par REGIONS fra SURVIVE REGION FAILURE")).await,
            "42P12"
        );
        assert_eq!(client.refusal(&alter("SET PRIMARY REGION par REGIONS mars")).await, "42704");

        let first = alter("SET PRIMARY REGION par REGIONS fra, par, small SURVIVE REGION FAILURE");
        for sql in ["BEGIN", &first, &alter(WITH_WITNESS), &alter("SURVIVE ZONE FAILURE"), "COMMIT"] {
            client.lines(sql).await;
        }
        assert_eq!(holders(world, Home::Primary).await, "fra par small");
        assert_eq!(client.lines("SELECT id FROM t LIMIT 2").await, ["7"]);
        assert_eq!(client.refusal(&first).await, "42P12");
    });
}

#[test]
fn super_regions_wait_for_the_end_of_an_upgrade() {
    at_version(ClusterVersion::V0_9, ONE_REGION, async |_, client| {
        client.lines(&alter("SET PRIMARY REGION eu")).await;
        assert_eq!(client.refusal(&alter("ADD SUPER REGION europe VALUES eu")).await, "55000");
    });
}
