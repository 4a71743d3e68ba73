//! Foreign keys to a partitioned table, where sessions meet at each isolation level and where partitions lie in other regions.

use crate::backends::session;
use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{confine_to_own_regions, refused, rows, run};
use tokio_postgres::Client;

const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];
/// Both ends are partitioned, at different keys. `item` follows its parent, and `pin` holds it.
const TABLES: &str = "create table t (id int primary key) partition by range (id);
    create table low partition of t for values from (0) to (2);
    create table high partition of t for values from (2) to (10);
    create table item (t int references t on update cascade on delete cascade) partition by list (t);
    create table even partition of item for values in (0, 2);
    create table odd partition of item default;
    create table pin (t int references t)";
const ORPHANS: &str =
    "select count(*) from (table item union all table pin) c where t not in (select id from t)";

/// The second statement waits for the transaction of the first, which then commits. Gives the second one's SQLSTATE.
async fn meet(s: &Scene, first: &str, second: &str) -> String {
    run(&s.one, &format!("begin; {first}")).await;
    let (outcome, ()) = tokio::join!(s.two.batch_execute(second), s.commit_when_waited_for());
    assert_eq!(rows(&s.watcher, ORPHANS).await, "0", "{first}, then {second}");
    outcome.err().map_or_else(String::new, |error| code_of(&error))
}

async fn refill(s: &Scene) {
    run(&s.one, "delete from pin; delete from t; insert into t values (1), (2)").await;
}

fn code_of(error: &tokio_postgres::Error) -> String {
    error.code().unwrap_or_else(|| panic!("{error:?}")).code().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn children_keep_their_parents_among_partitions() {
    let demo = Demo::start();
    for level in LEVELS {
        let options = format!("with isolation '{level}'");
        let scene = Scene::new(&demo, &level.replace(' ', "_"), &options, TABLES).await;
        a_new_child_and_the_removal_of_its_parent_take_turns(&scene).await;
        a_move_takes_along_the_child_that_it_waited_for(&scene, level).await;
        a_new_child_and_a_detach_take_turns(&scene).await;
        a_new_key_waits_for_the_writers_of_partitions(&scene).await;
        racing_sessions_leave_no_orphan(&scene, level).await;
    }
    let scene = Scene::new(&demo, "detached", "with isolation 'read committed'", TABLES).await;
    a_concurrent_detach_blocks_nobody_while_it_waits(&scene).await;
    partitions_in_other_regions_are_asked(&demo).await;
    a_restricted_database_looks_at_each_partition(&demo).await;
}

async fn a_new_child_and_the_removal_of_its_parent_take_turns(s: &Scene) {
    let child = "insert into pin values (1)";
    for removal in ["delete from t where id = 1", "delete from low", "update t set id = 3 where id = 1"] {
        for (first, second) in [(child, removal), (removal, child)] {
            refill(s).await;
            assert_eq!(meet(s, first, second).await, "23503", "{first}, then {second}");
        }
    }
}

async fn a_move_takes_along_the_child_that_it_waited_for(s: &Scene, level: &str) {
    refill(s).await;
    let update = "update t set id = id - 1";
    let outcome = meet(s, "insert into item values (2)", update).await;

    // As in PostgreSQL, an action there changes no row that its snapshot lacks.
    if level == "repeatable read" {
        assert_eq!(outcome, "40001");
        run(&s.two, update).await;
    } else {
        assert_eq!(outcome, "");
    }
    assert_eq!(rows(&s.one, "select tableoid::regclass, t from item").await, "odd|1");
}

async fn a_new_child_and_a_detach_take_turns(s: &Scene) {
    let (child, detach) = ("insert into pin values (1)", "alter table t detach partition low");
    refill(s).await;
    assert_eq!(meet(s, child, detach).await, "23503");

    refill(s).await;
    assert_eq!(meet(s, detach, child).await, "23503");

    run(&s.one, "alter table t attach partition low for values from (0) to (2)").await;
    run(&s.two, child).await;
    refused(&s.watcher, "delete from low", "23503", "pin").await;
}

async fn a_concurrent_detach_blocks_nobody_while_it_waits(s: &Scene) {
    refill(s).await;
    run(&s.one, "begin; select from t").await;
    tokio::join!(run(&s.two, "alter table t detach partition low concurrently"), async {
        s.until_second_waits().await;
        run(&s.watcher, "insert into pin values (2)").await;
        run(&s.one, "insert into pin values (2); commit").await;
    });
    refused(&s.watcher, "insert into pin values (1)", "23503", "pin").await;
}

async fn a_new_key_waits_for_the_writers_of_partitions(s: &Scene) {
    let tables = "create table u (id int primary key) partition by hash (id);
        create table whole partition of u for values with (modulus 1, remainder 0);
        create table late (u int);
        insert into u values (1);
        insert into late values (1)";
    run(&s.one, tables).await;
    let (removal, add) = ("delete from whole", "alter table late add foreign key (u) references u");
    assert_eq!(meet(s, removal, add).await, "23503");

    run(&s.one, "insert into u values (1)").await;
    assert_eq!(meet(s, add, removal).await, "23503");
}

async fn racing_sessions_leave_no_orphan(s: &Scene, level: &str) {
    refill(s).await;
    let counts = tokio::join!(race(&s.one, level, 1), race(&s.two, level, 2), race(&s.watcher, level, 3));
    assert!(counts.0 + counts.1 + counts.2 > 0, "no child was ever written");
}

/// Writes a few keys in a seeded order and counts orphans after each statement; says how many inserts of children succeeded.
async fn race(client: &Client, level: &str, mut state: u32) -> u32 {
    let mut below = |bound: u32| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 16) % bound
    };

    let mut children = 0;
    for _ in 0..40 {
        let (kind, x, y) = (below(9), below(4), below(4));
        let statement = match kind {
            0 | 1 => format!("insert into item values ({x})"),
            2 => format!("insert into pin values ({x})"),
            3 | 4 => format!("insert into t values ({x})"),
            5 => format!("update t set id = {x} where id = {y}"),
            6 => format!("update item set t = {x} where t = {y}"),
            7 => "delete from pin".to_owned(),
            _ => format!("delete from t where id = {x}"),
        };
        let sql = if below(2) == 0 { statement } else { format!("begin; {statement}; commit") };
        match client.batch_execute(&sql).await {
            Ok(()) => children += u32::from(kind < 3),
            Err(error) => {
                assert!(
                    ["23503", "23505", "40001", "40P01"].contains(&&*code_of(&error)),
                    "{sql}: {error:?}"
                );
                run(client, "rollback").await;
            }
        }
        assert_eq!(rows(client, ORPHANS).await, "0", "after {sql} at {level}");
    }
    children
}

async fn run_each(client: &Client, statements: &str) {
    for sql in statements.split(';') {
        run(client, sql).await;
    }
}

async fn partitions_in_other_regions_are_asked(demo: &Demo) {
    let database = r#"create database spread primary region "eu-west" regions "us-east""#;
    run(&session(demo, 0, "app").await.0, database).await;
    let (client, _) = session(demo, 0, "spread").await;
    let tables = r#"create table t (id int primary key) partition by list (id);
        create table t_eu partition of t for values in (1, 2);
        create table t_us partition of t for values in (3, 4) locality regional by table in "us-east";
        create table item (t int references t on update cascade on delete cascade) partition by list (t);
        create table item_eu partition of item for values in (1, 2);
        create table item_us partition of item for values in (3, 4) locality regional by table in "us-east";
        create table far (t int references t on update cascade) locality regional by table in "us-east";
        insert into t values (1), (3);
        insert into item values (1), (3);
        insert into far values (1);
        update t set id = 5 - id"#;
    run_each(&client, tables).await;
    let items = "select tableoid::regclass, t from item order by t";
    assert_eq!(rows(&client, items).await, "item_eu|2\nitem_us|4");
    assert_eq!(rows(&client, "table far").await, "4");

    refused(&client, "insert into far values (3)", "23503", "far_t_fkey").await;
    refused(&client, "delete from t where id = 4", "23503", "far_t_fkey2").await;
    run(&client, "delete from item_us").await;
    refused(&client, "alter table t detach partition t_us", "23503", "far_t_fkey2").await;
    run_each(&client, "delete from far; alter table t detach partition t_us; delete from t").await;
    assert_eq!(rows(&client, items).await, "");
}

async fn a_restricted_database_looks_at_each_partition(demo: &Demo) {
    let database = r#"create database kept primary region "eu-west" regions "us-east" placement restricted"#;
    run(&session(demo, 0, "app").await.0, database).await;
    let (client, _) = session(demo, 0, "kept").await;
    let tables = "create table t (id int primary key) partition by list (id);
        create table near partition of t for values in (1);
        create table item (t int references t)";
    run_each(&client, tables).await;

    let far = r#"create table far partition of t for values in (2) locality regional by table in "us-east""#;
    refused(&client, far, "42P16", "out of their region").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_policy_of_one_partition_keeps_its_keys_out_of_errors() {
    let demo = Demo::start();
    let database = r#"create database bank primary region "eu-west" regions "us-east""#;
    run(&session(&demo, 0, "app").await.0, database).await;
    let (eu, us) = (session(&demo, 0, "bank").await.0, session(&demo, 1, "bank").await.0);
    confine_to_own_regions(&eu, "bank").await;
    let tables = r#"create policy module m from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = 'iban');
        create table plans (id int primary key);
        create table t (kind int, iban text, land text, plan int references plans on delete cascade, primary key (kind, iban))
            partition by list (kind);
        create table upper partition of t for values in (2) partition by list (kind);
        create table kept partition of upper for values in (2) residency m(land);
        create table plain partition of t for values in (3);
        create table cards (kind int not null, iban text, foreign key (kind, iban) references t on delete set null (kind))
            locality regional by table in "us-east";
        grant select on t, plain, upper, kept, cards to public;
        insert into plans values (1);
        insert into t values (3, 'open', 'DE', 1), (2, 'secret', 'US', 1);
        insert into cards values (2, 'secret')"#;
    run_each(&us, tables).await;

    for (sql, code) in [("delete from plans", "23502"), ("alter table t detach partition upper", "23503")] {
        let error = eu.batch_execute(sql).await.unwrap_err();
        assert_eq!(code_of(&error), code, "{sql}: {error:?}");
        assert!(!format!("{error:?}").contains("secret"), "{sql}: {error:?}");
    }
}
