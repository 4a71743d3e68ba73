//! Foreign keys between regions: who is asked, what comes back, what is refused, and rows that move.

use super::demo::Demo;
use super::sql::{confine_to_own_regions, refused, rows, run};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

/// Readers of a GLOBAL table go to the leaseholder until their region has got its replica, and while that one lags.
const ATTEMPTS_MAX: usize = 300;
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(200);
const BY_ROW: &str = "locality regional by row";
const COUNTS: &str = "select (select count(*) from users), (select count(*) from orders)";

/// A database in three regions, and a client in each: eu-west (the primary one), us-east, ap-south.
async fn shop(placement: &str) -> (Demo, [Client; 3]) {
    let demo = Demo::start();
    let regions = r#"primary region "eu-west" regions "us-east", "ap-south""#;
    run(&connect(&demo.url).await.unwrap(), &format!("create database shop {regions} placement {placement}"))
        .await;
    let open = async |n: usize| connect(&demo.urls[n].replace("/app?", "/shop?")).await.unwrap();
    let clients = [open(0).await, open(1).await, open(2).await];
    (demo, clients)
}

/// GLOBAL plans, their users, and the orders of these. Each plan has a user with an order in each region.
async fn create_plans(client: &Client, of_users: &str, of_orders: &str) {
    let tables = format!(
        "create table plans (id int primary key) locality global;
         create table users (id int, plan int check (plan <> 13) references plans {of_users},
             primary key (meridian_region, id)) {BY_ROW};
         create index on users (meridian_region, plan);
         create table orders (owner int, plan int,
             foreign key (meridian_region, owner) references users {of_orders}) {BY_ROW};
         insert into plans values (1), (2), (3);
         insert into users (meridian_region, id, plan) select r::meridian_internal_region, id, id
             from plans, (values ('eu-west'), ('us-east'), ('ap-south')) v (r);
         insert into orders (meridian_region, owner, plan) select meridian_region, id, plan from users"
    );
    run(client, &tables).await;
}

/// What EXPLAIN ANALYZE says of each region that the statement has asked.
async fn asked(client: &Client, sql: &str) -> Vec<String> {
    let plan = rows(client, &format!("explain analyze {sql}")).await;
    let line = plan.lines().find_map(|line| line.strip_prefix("regions: ")).expect("a line of regions");
    line.trim_end_matches(')').split("), ").map(str::to_owned).collect()
}

/// Repeats a statement until caches are warm and it asks only the gateway's region. `$n` counts up from 100.
async fn stays_at_home(client: &Client, sql: &str) {
    let mut regions = Vec::new();
    for n in 100..100 + ATTEMPTS_MAX {
        regions = asked(client, &sql.replace("$n", &n.to_string())).await;
        if matches!(&regions[..], [only] if only.ends_with("local")) {
            return;
        }
        tokio::time::sleep(BETWEEN_ATTEMPTS).await;
    }
    panic!("{sql} asks {regions:?}");
}

/// Runs a statement in eu-west, which must ask both other regions and get no row from them.
async fn asks_all_for_no_rows(eu: &Client, sql: &str) {
    let regions = asked(eu, sql).await;
    assert!(
        regions.len() == 3 && regions[1..].iter().all(|region| region.ends_with(" 0 rows")),
        "{sql}: {regions:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn parents_are_found_at_home_and_children_are_changed_in_their_region() {
    let (_demo, [eu, us, _]) = shop("restricted").await;
    create_plans(&eu, "on delete cascade on update cascade", "on delete cascade").await;

    stays_at_home(&us, "insert into users values ($n, 1)").await;
    stays_at_home(&us, "insert into orders values (1, 1)").await;
    run(&us, "insert into users select generate_series(100, 400), 1 on conflict do nothing").await;
    stays_at_home(&us, "delete from users where meridian_region = 'us-east' and id = $n").await;
    refused(&eu, "insert into orders values (400, 1)", "23503", "orders").await;

    asks_all_for_no_rows(&eu, "update plans set id = 7 where id = 2").await;
    assert_eq!(rows(&eu, "select count(*) from users where plan = 7").await, "3");
    asks_all_for_no_rows(&eu, "delete from plans where id = 1").await;
    assert_eq!(rows(&us, COUNTS).await, "6|6");

    run(&us, "begin; delete from plans where id = 3; savepoint s; delete from plans").await;
    assert_eq!(rows(&us, COUNTS).await, "0|0");
    run(&us, "rollback to s; commit").await;
    assert_eq!(rows(&us, COUNTS).await, "3|3");

    // A task waits for a lock no longer than the session allows, and the transaction can go on.
    run(&us, "begin; select id from users where meridian_region = 'us-east' for update").await;
    for (setting, code) in [("lock_timeout", "55P03"), ("statement_timeout", "57014")] {
        run(&eu, &format!("begin; savepoint s; set local {setting} = 1000")).await;
        refused(&eu, "delete from plans", code, "timeout").await;
        run(&eu, "rollback to s").await;
        run(&eu, "commit").await;
    }
    run(&us, "commit").await;
    assert_eq!(rows(&us, COUNTS).await, "3|3");

    // An error of another region names its constraint and no value.
    run(&eu, "delete from users where meridian_region = 'eu-west'").await;
    let error = eu.batch_execute("update plans set id = 13").await.unwrap_err();
    let error = error.as_db_error().unwrap();
    assert_eq!(
        (error.code().code(), error.constraint(), error.detail()),
        ("23514", Some("users_plan_check"), None)
    );

    // A task prints dates as its session does.
    let dated = r#"create table stamps (plan int references plans on update cascade, day date, check (day::text = '02.01.2020'))
        locality regional by table in "us-east""#;
    run(&eu, &format!("set datestyle = german; {dated}")).await;
    run(&eu, "insert into plans values (50); insert into stamps values (50, '2020-01-02')").await;
    run(&eu, "update plans set id = 51 where id = 50").await;
    assert_eq!(rows(&eu, "delete from stamps returning plan").await, "51");

    // A task goes by the catalog of its transaction.
    let made = r#"begin;
        create table notes (plan int references plans on delete set null) locality regional by table in "us-east";
        insert into notes values (7); delete from plans; commit"#;
    run(&eu, made).await;
    assert_eq!(rows(&us, "select plan from notes").await, "NULL");
}

/// The simulator counts the round trips of other everyday work (`schema_it::everyday_trips`), but cannot run DataFusion.
#[tokio::test(flavor = "multi_thread")]
async fn joins_to_parents_and_other_local_queries_ask_no_other_region() {
    let (_demo, [_, us, _]) = shop("default").await;
    let tables = format!(
        "create table plans (id int primary key, name text) locality global;
         create table people (id int primary key, plan int references plans) {BY_ROW};
         create table rides (id int primary key, person int references people) {BY_ROW}"
    );
    run(&us, &tables).await;
    run(&us, "insert into plans values (1, 'a'); insert into people values (1, 1); insert into rides values (1, 1)").await;

    // The tables must be older than the stale read.
    let stale = "select count(*) from people as of system time follower_read_timestamp()";
    for _ in 0..ATTEMPTS_MAX {
        if us.batch_execute(stale).await.is_ok() {
            break;
        }
        tokio::time::sleep(BETWEEN_ATTEMPTS).await;
    }
    for sql in [
        "select * from rides r join people p on p.id = r.person where r.id = 1",
        "select * from people limit 1",
        "select exists (select 1 from people where id = 1)",
        "select * from people p join plans l on l.id = p.plan where p.id = 1",
        stale,
    ] {
        stays_at_home(&us, sql).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn checks_come_in_the_same_order_wherever_the_rows_lie() {
    for placement in ["restricted", "default"] {
        let (_demo, [eu, ..]) = shop(placement).await;
        create_plans(&eu, "on delete cascade", "deferrable").await;
        run(&eu, "delete from orders where meridian_region <> 'us-east'").await;
        run(&eu, "delete from users where meridian_region = 'eu-west'; insert into plans values (4)").await;
        refused(&eu, "update plans set id = 9 where id = 1", "23503", "users_plan_fkey").await;
        asks_all_for_no_rows(&eu, "update plans set id = 5 where id = 4").await;

        // The cascade leaves an order in us-east without its user.
        let deferred = "begin; set constraints all deferred; delete from plans where id = 1";
        refused(&eu, "delete from plans where id = 1", "23503", "on table \"orders\"").await;
        run(&eu, deferred).await;
        refused(&eu, "commit", "23503", "on table \"orders\"").await;
        run(&eu, &format!("{deferred}; delete from orders where plan = 1; commit")).await;
        assert_eq!(rows(&eu, COUNTS).await, "4|2");

        // A second cascade takes the order away before the first one's keys are checked.
        run(&eu, "alter table orders add foreign key (plan) references plans on delete cascade").await;
        run(&eu, "delete from plans where id = 2").await;
        assert_eq!(rows(&eu, COUNTS).await, "2|1");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_key_that_would_leave_its_restricted_region_is_refused() {
    let (_demo, [eu, ..]) = shop("restricted").await;
    let forbidden = async |sql: &str| refused(&eu, sql, "42P16", "out of their region").await;
    let tables = format!(
        r#"create table plans (id int primary key) locality global;
           create table shops (id int primary key);
           create table clerks (shop int references shops) locality regional by table in "eu-west";
           create table users (id uuid primary key default gen_random_uuid(), plan int references plans) {BY_ROW};
           create table orders (owner uuid) {BY_ROW}"#
    );
    run(&eu, &tables).await;

    for locality in ["global", "regional by row", "regional by table in \"us-east\""] {
        forbidden(&format!("create table t (shop int references shops) locality {locality}")).await;
    }
    forbidden("alter table plans set locality regional by table").await;
    forbidden("alter table clerks set locality regional by row").await;
    forbidden("set local meridian.may_export = on; alter database shop set primary region \"us-east\"").await;
    run(&eu, "create policy module m from builtin 'by-country' with ('eu-west' = 'DE')").await;
    run(&eu, "alter table clerks add land text").await;
    forbidden("alter table clerks set residency m(land)").await;

    // The hint holds a constraint that is taken.
    let plain = "alter table orders add foreign key (owner) references users";
    let error = eu.batch_execute(plain).await.unwrap_err();
    let remedy = error.as_db_error().unwrap().hint().unwrap().split([':', '.']).nth(1).unwrap();
    run(&eu, &format!("alter table orders add {remedy}")).await;
    refused(&eu, "alter table users set locality global", "2BP01", "region column").await;

    run(&eu, "alter database shop placement default").await;
    run(&eu, plain).await;
    forbidden("alter database shop placement restricted").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_move_or_may_not_travel_keep_their_parents() {
    let (_demo, [eu, us, _]) = shop("default").await;
    let module = |eu, us| {
        format!("from builtin 'by-country' with ('eu-west' = '{eu}', 'us-east' = '{us}', stay = 'iban')")
    };
    confine_to_own_regions(&eu, "shop").await;
    run(&eu, &format!("create policy module m {}", module("DE", "US"))).await;
    let in_region = "foreign key (meridian_region, owner) references people (meridian_region, id)";
    let tables = format!(
        "create table plans (id int primary key);
         create table people (id int primary key, land text, iban text,
             plan int default current_setting('app.plan')::int references plans on delete set default) residency m(land);
         create table cards (owner int, {in_region} on update cascade) {BY_ROW};
         create table keys (owner int, {in_region}) {BY_ROW};
         insert into plans values (1), (2), (3); insert into people values (1, 'US', 'secret', 1);
         insert into cards values (1); insert into keys values (1)"
    );
    run(&us, &tables).await;

    refused(&eu, "update people set plan = 2", "42501", "iban").await;
    run(&eu, "set app.plan = 2; delete from plans where id = 1").await;
    assert_eq!(rows(&eu, "select plan from people").await, "2");
    run(&eu, "alter table plans set locality global").await;
    refused(&eu, "delete from plans where id = 2", "23503", "people_plan_fkey").await;

    let places = "select p.meridian_region, c.meridian_region from people p, cards c";
    let swap = format!("alter policy module m replace {}", module("US", "DE"));
    refused(
        &us,
        "update people set land = 'DE' where meridian_region = 'us-east'",
        "23503",
        "on table \"keys\"",
    )
    .await;
    refused(&us, &swap, "23503", "on table \"keys\"").await;
    assert_eq!(rows(&us, places).await, "us-east|us-east");
    run(&us, "delete from keys").await;
    run(&us, &swap).await;
    assert_eq!(rows(&us, places).await, "eu-west|eu-west");
    run(&eu, "update people set land = 'DE' where meridian_region = 'eu-west'").await;
    assert_eq!(rows(&us, places).await, "us-east|us-east");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_child_that_races_with_the_removal_of_its_global_parent_is_never_orphaned() {
    let (_demo, [eu, us, ap]) = shop("restricted").await;
    create_plans(&eu, "on delete cascade", "on delete cascade").await;
    run(&eu, "insert into plans select generate_series(20, 25)").await;
    let attempt = async |client: &Client, sql: String| match client.batch_execute(&sql).await {
        Ok(()) => true,
        Err(error) if error.code().is_some_and(|code| ["23503", "40001"].contains(&code.code())) => false,
        Err(error) => panic!("{sql}: {error:?}"),
    };

    for plan in 20..=25 {
        let insert = async |client| {
            for id in plan * 100..plan * 100 + 20 {
                attempt(client, format!("insert into users values ({id}, {plan})")).await;
            }
        };
        let delete = format!("delete from plans where id = {plan}");
        if let ((), (), false) = tokio::join!(insert(&us), insert(&ap), attempt(&eu, delete.clone())) {
            run(&eu, &delete).await;
        }
    }
    assert_eq!(rows(&eu, COUNTS).await, "9|9");
}
