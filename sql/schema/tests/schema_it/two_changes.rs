//! Two schema changes at once, through two routers.

use crate::client::Client;
use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace};
use catalog::names::{self, Name};
use kv::request::{ResolveIntent, WaitPolicy};
use kv::{DomicileId, Span, TxnStatus, key};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use txn::TxnError;

/// A statement that has not ended after so much simulated time waits for something.
const PATIENCE: Duration = Duration::from_secs(2);

/// What exists, the first change, the second one, and its outcome once the first has committed. `#` numbers the names.
const RACES: &[[&str; 4]] = &[
    ["", "create table t# ()", "create table t# ()", "42P07"],
    ["", "create table if not exists t# ()", "create table if not exists t# ()", "ok"],
    ["", "create role r#", "create role r#", "42710"],
    ["", "create table t#_a (b serial unique)", "create table t# (a_b serial unique)", "ok"],
    ["create schema s#", "create table s#.t ()", "drop schema s#", "2BP01"],
    ["create schema s#", "create table s#.t ()", "drop schema s# cascade", "ok"],
    ["create schema s#", "drop schema s#", "create table s#.t ()", "3F000"],
    ["create type e# as enum ()", "create table t# (e e#)", "drop type e#", "2BP01"],
    ["create type e# as enum ()", "drop type e#", "create table t# (e e#)", "42704"],
    ["create type e# as enum ()", "create table t# (e e#)", "alter type e# add value 'a'", "ok"],
    ["create type e# as enum ()", "alter type e# add value 'a'", "create table t# (e e#)", "ok"],
    ["create role r#; create table t# ()", "grant select on t# to r#", "drop role r#", "2BP01"],
    ["create role r#; create table t# ()", "drop role r#", "grant select on t# to r#", "42704"],
    ["create role r#; create role m#", "grant r# to m#", "drop role r#", "ok"],
    [
        "create role a#; create role b# role a#; create role c#; create role d# role c#",
        "grant c# to b#",
        "grant a# to d#",
        "0LP01",
    ],
    ["create sequence q#", "create table t# (a int default nextval('q#'))", "drop sequence q#", "2BP01"],
    ["create sequence q#", "drop sequence q#", "create table t# (a int default nextval('q#'))", "42P01"],
    ["create table t# (a int)", "alter table t# rename a to b", "alter table t# add check (a > 0)", "42703"],
    ["create table t# ()", "comment on table t# is 'x'", "alter table t# add b int", "ok"],
    ["create table t# ()", "drop table t#", "drop table if exists t#", "ok"],
];

fn races() -> impl Iterator<Item = [String; 4]> {
    RACES.iter().enumerate().map(|(n, race)| race.map(|sql| sql.replace('#', &n.to_string())))
}

async fn sessions(world: &World) -> [Client; 2] {
    [world.connect(0, "first").await, world.connect(1, "second").await]
}

/// The SQLSTATE, or "ok".
async fn outcome(client: &Client, sql: &str) -> String {
    client.run(sql).await.map_or_else(|error| error.code, |_| "ok".to_owned())
}

/// The outcome of `later`, which must wait until `earlier` commits.
async fn race([first, second]: &[Client; 2], earlier: &str, later: &str) -> String {
    first.lines(&format!("begin; {earlier}")).await;
    // After a first statement the router cannot hide a conflict by beginning anew.
    second.lines("begin; create role passing; drop role passing").await;

    let mut waiting = std::pin::pin!(outcome(second, later));
    timeout(PATIENCE, &mut waiting).await.expect_err(later);
    let commit_second = async {
        let found = waiting.await;
        second.lines("commit").await;
        found
    };
    tokio::join!(first.lines("commit"), commit_second).1
}

async fn assert_consistent(world: &World) {
    assert_eq!(schema::check_catalog(&world.db).await.unwrap(), [""; 0]);
}

/// Takes from the holder of a name the locks that it has in memory, as the death of a leaseholder would.
async fn lose_locks(world: &World, held: Name) {
    let refused = world.db.begin(Default::default()).get_for_update(held.key(), WaitPolicy::Error).await;
    let Err(TxnError::LockNotAvailable { holder, .. }) = refused else { panic!("{held} is not locked") };

    let release = ResolveIntent {
        span: Span::new(names::all_span().start, key::table_span(DomicileId::SYSTEM, 66).end),
        txn_id: holder.0.to_vec().into(),
        status: TxnStatus::Pending as i32,
        ..Default::default()
    };
    kv_client::resolve_intents(&**world.db.sender(), vec![release]).await.unwrap();
}

#[test]
fn a_change_waits_for_a_related_one_and_goes_on_with_its_result() {
    in_peace(ONE_REGION, async |world| {
        let sessions = sessions(world).await;
        for [setup, earlier, later, expected] in races() {
            sessions[0].lines(&setup).await;
            assert_eq!(race(&sessions, &earlier, &later).await, expected, "{later} after {earlier}");
        }
        assert_consistent(world).await;
    });
}

#[test]
fn a_change_that_defers_its_locks_waits_for_a_related_one_too() {
    for before in ["", "create temp table passing ();"] {
        in_peace(ONE_REGION, async move |world| {
            for [setup, earlier, later, expected] in races() {
                // A session that was refused would not defer again.
                let [first, second] = sessions(world).await;
                first.lines(&setup).await;
                sleep(PATIENCE).await;
                first.lines(&format!("begin; {earlier}")).await;

                let later = format!("{before} {later}");
                let mut waiting = std::pin::pin!(outcome(&second, &later));
                timeout(PATIENCE, &mut waiting).await.expect_err(&later);
                assert_eq!(
                    tokio::join!(first.lines("commit"), waiting).1,
                    expected,
                    "{later} after {earlier}"
                );
            }
            assert_consistent(world).await;
        });
    }
}

#[test]
fn a_change_that_defers_its_locks_sees_one_that_commits_beside_it() {
    for delay_ms in [0, 1, 2, 3, 5, 8, 13] {
        in_peace(ONE_REGION, async move |world| {
            for [setup, earlier, later, expected] in races() {
                let [first, second] = sessions(world).await;
                first.lines(&setup).await;
                first.lines(&format!("begin; {earlier}")).await;

                let delayed = async {
                    sleep(Duration::from_millis(delay_ms)).await;
                    outcome(&second, &later).await
                };
                assert_eq!(
                    tokio::join!(first.lines("commit"), delayed).1,
                    expected,
                    "{later}, {delay_ms} ms after {earlier}"
                );
            }
            assert_consistent(world).await;
        });
    }
}

#[test]
fn a_table_and_a_region_that_come_at_once_know_each_other() {
    in_peace(THREE_REGIONS, async |world| {
        let sessions = sessions(world).await;
        let regions: Vec<_> = std::collections::BTreeSet::from_iter(THREE_REGIONS).into_iter().collect();
        let add = |n: usize| format!("alter database app add region \"{}\"", regions[n]);
        let create =
            |name: &str| format!("create table {name} (id int primary key) locality regional by row");
        sessions[0].lines(&format!("alter database app set primary region \"{}\"", regions[0])).await;

        assert_eq!(race(&sessions, &add(1), &create("a")).await, "ok");
        assert_eq!(race(&sessions, &create("b"), &add(2)).await, "ok");

        let open_parts = |table: &catalog::TableDescriptor| {
            table.primary.partitions.iter().filter(|part| !part.closed && !part.region.is_empty()).count()
        };
        assert_eq!(
            world.tables().await.iter().map(|(_, table)| open_parts(table)).collect::<Vec<_>>(),
            [3, 3]
        );
        assert_consistent(world).await;
    });
}

#[test]
fn a_change_that_has_lost_its_locks_to_a_related_one_does_not_commit() {
    in_peace(ONE_REGION, async |world| {
        let [first, second] = sessions(world).await;
        // A transaction takes only its first 256 locks again.
        let columns: Vec<_> = (0..256).map(|n| format!("c{n} int unique")).collect();
        let filler = format!("create role filler; create table spare.filler ({})", columns.join(", "));
        first.lines("create schema spare").await;

        for [setup, earlier, later, _] in races() {
            first.lines(&setup).await;
            first.lines(&format!("begin; {filler}; {earlier}")).await;
            lose_locks(world, Name::role("filler")).await;

            timeout(PATIENCE, second.lines(&later)).await.expect(&later);
            assert_eq!(outcome(&first, "commit").await, "40001", "{earlier} after {later}");
        }
        assert_consistent(world).await;
    });
}

#[test]
fn unrelated_changes_do_not_meet() {
    in_peace(ONE_REGION, async |world| {
        let [first, second] = sessions(world).await;
        first
            .lines("create role r; create type e as enum ('a'); create table old1 (); create table old2 ()")
            .await;

        let changes = "begin; create table t# (id int primary key, e e); grant select on t# to r;
            create temp table mine (id serial); create schema s#; create role r# in role r; drop table old#";
        first.lines(&changes.replace('#', "1")).await;
        second.lines(&changes.replace('#', "2")).await;
        second.lines("commit; alter role r login; grant create on schema public to r; discard temp").await;
        second.lines("create database other").await;

        first.lines("insert into t2 values (1, 'a'); create table s2.t (); commit").await;
        assert_consistent(world).await;
    });
}

#[test]
fn a_wait_ends_by_lock_timeout_by_a_savepoint_or_as_a_deadlock() {
    in_peace(ONE_REGION, async |world| {
        let [first, second] = sessions(world).await;
        first.lines("begin; create table a (); savepoint s; create table b ()").await;
        assert_eq!(outcome(&second, "begin; set lock_timeout = 50; create table b ()").await, "55P03");

        first.lines("rollback to s; release s").await;
        second.lines("rollback; begin; create table b ()").await;

        let mut outcomes: [String; 2] =
            tokio::join!(outcome(&first, "create table b ()"), outcome(&second, "create table a ()")).into();
        outcomes.sort();
        assert_eq!(outcomes, ["40P01", "ok"]);
    });
}

#[test]
fn temporary_tables_of_a_killed_router_go_while_another_change_is_open() {
    in_peace(ONE_REGION, async |world| {
        let [first, second] = sessions(world).await;
        first.lines("create temp table lost (id serial primary key)").await;
        second.lines("create temp table kept ()").await;
        second.lines("begin; create table coming ()").await;

        world.router(0).1.end();
        world.start_router(0, 1);
        while world.tables().await.len() > 1 {
            sleep(PATIENCE).await;
        }

        second.lines("drop table kept; commit").await;
        assert_consistent(world).await;
    });
}
