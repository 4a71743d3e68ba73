//! Databases with regions, and tables whose rows say where they live: the SQL that people know from CockroachDB, over three routers of
//! three regions.

use super::demo::Demo;
use super::policies::becomes;
use super::sql::{refused, rows, run};
use tokio_postgres::Client;
use workload::postgres::connect;

/// The same server, another database.
fn database(url: &str, name: &str) -> String {
    url.replace("/app?", &format!("/{name}?"))
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_live_where_they_say() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.expect("a connection");
    databases_name_their_regions(&root).await;
    let here = connect(&database(&demo.urls[0], "shop")).await.expect("a connection in eu-west");
    let there = connect(&database(&demo.urls[1], "shop")).await.expect("a connection in us-east");
    rows_go_to_the_region_of_their_gateway(&here, &there).await;
    keys_are_unique_over_regions(&here, &there).await;
    a_later_primary_key_is_unique_over_regions(&here).await;
    scans_see_all_regions_in_order(&here).await;
    workers_share_a_queue_over_regions(&here, &there).await;
    a_definition_makes_an_equal_table(&here).await;
    a_row_moves_when_its_region_changes(&here, &there).await;
    tables_change_their_locality_while_they_are_used(&here, &there).await;
    rows_of_a_table_part_by_a_column(&here).await;
    a_region_is_computed(&here).await;
    upserts_of_one_row_wait_for_each_other(&demo, &here).await;
    regions_come_and_go(&here, &there).await;
    restricted_databases_never_look_abroad(&demo, &root).await;
    restricted_rows_have_no_copies_abroad(&demo, &root).await;
    the_last_region_can_go(&root).await;
}

async fn databases_name_their_regions(root: &Client) {
    run(
        root,
        r#"create database shop primary region "eu-west" regions "eu-west", "us-east" survive zone failure"#,
    )
    .await;
    assert_eq!(
        rows(root, "show regions from database shop").await,
        "shop|eu-west|t|public|{eu-west-a,eu-west-b,eu-west-c}\nshop|us-east|f|public|{us-east-a,us-east-b,us-east-c}"
    );
    assert_eq!(rows(root, "show survival goal from database shop").await, "shop|zone");
    let refuse = |sql: &'static str, code, text: &'static str| refused(root, sql, code, text);
    refuse(r#"create database d primary region "mars""#, "42704", "region \"mars\" has no cells").await;
    let two = r#"create database d primary region "eu-west" regions "us-east" survive region failure"#;
    refuse(two, "42P12", "needs at least 3 regions, and the database has 2").await;
    refuse("alter database app add region \"us-east\"", "42P12", "has no regions").await;
    refuse("create table t (a int) locality global", "42P16", "has no regions").await;
}

async fn rows_go_to_the_region_of_their_gateway(here: &Client, there: &Client) {
    run(
        here,
        "create table users (id int primary key, email text unique, name text) locality regional by row",
    )
    .await;
    run(here, "insert into users values (1, 'a@x', 'ann'), (3, 'c@x', 'cem')").await;
    run(there, "insert into users values (2, 'b@x', 'bob')").await;
    run(here, "insert into users (id, name, meridian_region) values (4, 'dee', 'us-east')").await;
    let all = "1|eu-west\n2|us-east\n3|eu-west\n4|us-east";
    assert_eq!(rows(here, "select id, meridian_region from users order by id").await, all);
    assert_eq!(rows(there, "select id, crdb_region from users order by id").await, all);
    assert_eq!(rows(here, "select * from users where id = 2").await, "2|b@x|bob", "the column is hidden");
    let in_us = "select count(*) from users where meridian_region = 'us-east'";
    assert_eq!(rows(here, in_us).await, "2");
    let domiciles = "select distinct region, domicile from meridian_catalog.table_ranges where table_name = 'users' order by 1";
    assert_eq!(rows(here, domiciles).await, "eu-west|shop/eu-west\nus-east|shop/us-east");
    refused(
        here,
        "insert into users (id, meridian_region) values (9, 'ap-south')",
        "22P02",
        "invalid input value for enum meridian_internal_region: \"ap-south\"",
    )
    .await;
}

async fn keys_are_unique_over_regions(here: &Client, there: &Client) {
    let taken = |client, sql| refused(client, sql, "23505", "duplicate key value violates unique constraint");
    taken(there, "insert into users values (1, 'z@x', 'zoe')").await;
    taken(there, "insert into users values (9, 'a@x', 'zoe')").await;
    taken(here, "insert into users (id, meridian_region) values (9, 'eu-west'), (9, 'us-east')").await;
    taken(here, "update users set id = 2 where id = 1").await;
    run(
        there,
        "insert into users values (1, 'n', 'n') on conflict (id) do update set name = excluded.name || '!'",
    )
    .await;
    assert_eq!(rows(here, "select name, meridian_region from users where id = 1").await, "n!|eu-west");
    run(there, "insert into users values (3, 'n', 'n') on conflict do nothing").await;
    assert_eq!(rows(here, "select count(*) from users").await, "4");
}

async fn a_later_primary_key_is_unique_over_regions(here: &Client) {
    run(here, "create table late (id int not null) locality regional by row").await;
    run(here, "insert into late (id, meridian_region) values (1, 'eu-west'), (2, 'eu-west'), (2, 'us-east')")
        .await;
    let add = "alter table late add primary key (id)";
    refused(here, add, "23505", "could not create unique index \"late_pkey\"").await;
    run(here, "delete from late where meridian_region = 'us-east'").await;
    run(here, add).await;
    let again = "insert into late (id, meridian_region) values (2, 'us-east')";
    refused(here, again, "23505", "late_pkey").await;
}

async fn scans_see_all_regions_in_order(here: &Client) {
    run(here, "create table log (n int primary key, v text) locality regional by row").await;
    run(
        here,
        "insert into log (n, v, meridian_region) select i, 'v' || i, (case i % 3 when 0 then 'us-east' else 'eu-west' end)::crdb_internal_region from generate_series(1, 1000) i",
    )
    .await;
    assert_eq!(rows(here, "select n from log order by n limit 5").await, "1\n2\n3\n4\n5");
    assert_eq!(rows(here, "select n from log order by n desc limit 3").await, "1000\n999\n998");
    assert_eq!(
        rows(here, "select count(*), sum(n) from log where n between 100 and 900").await,
        "801|400500"
    );
    let order = rows(here, "select n from log where n > 300 order by n").await;
    let numbers: Vec<i32> = order.lines().map(|l| l.parse().expect("a number")).collect();
    assert_eq!(numbers, (301..=1000).collect::<Vec<_>>());
    assert_eq!(rows(here, "select n from log where n in (3, 1, 999, 5000) order by n").await, "1\n3\n999");
    assert_eq!(rows(here, "select min(n), max(n) from log").await, "1|1000");
    let cost = rows(here, "explain analyze select max(n) from log").await;
    assert!(
        cost.contains("us-east (1 request") && cost.contains("in, 1 row)"),
        "one entry is read there: {cost}"
    );
}

async fn workers_share_a_queue_over_regions(here: &Client, there: &Client) {
    let next = "select n from log where v like 'v%' order by n limit 2 for update skip locked";
    run(here, "begin").await;
    run(there, "begin").await;
    assert_eq!(rows(here, next).await, "1\n2");
    assert_eq!(rows(there, next).await, "3\n4");
    run(here, "rollback").await;
    run(there, "rollback").await;
}

async fn a_definition_makes_an_equal_table(here: &Client) {
    let show = "show create table users";
    let shown = rows(here, show).await;
    let create = shown.strip_prefix("users|").expect("the table's name comes first");
    assert!(
        create.contains("meridian_internal_region") && create.ends_with("LOCALITY REGIONAL BY ROW;"),
        "{create}"
    );
    run(here, "alter table users rename to old_users").await;
    run(here, &create.replace("users_", "users2_")).await;
    assert_eq!(rows(here, show).await, shown.replace("users_", "users2_"));
    run(here, "drop table users; alter table old_users rename to users").await;
    refused(here, "alter type meridian_internal_region add value 'x'", "2BP01", "names the regions").await;
    let rename = "alter type meridian_internal_region rename value 'us-east' to 'x'";
    refused(here, rename, "2BP01", "names the regions of database \"shop\"").await;
}

async fn a_row_moves_when_its_region_changes(here: &Client, there: &Client) {
    run(here, "update users set meridian_region = 'us-east' where id = 3").await;
    assert_eq!(rows(there, "select meridian_region, email from users where id = 3").await, "us-east|c@x");
    assert_eq!(rows(there, "select id from users where email = 'c@x'").await, "3");
    run(there, "delete from users where id = 3").await;
    assert_eq!(rows(here, "select count(*) from users where email = 'c@x' or id = 3").await, "0");
}

async fn tables_change_their_locality_while_they_are_used(here: &Client, there: &Client) {
    run(here, "create table moving (id int primary key, v text unique)").await;
    run(here, "insert into moving select i, 'v' || i from generate_series(1, 500) i").await;
    for (locality, homes) in [
        ("global", "shop/global"),
        ("regional by row", "shop/eu-west\nshop/us-east"),
        (r#"regional by table in "us-east""#, "shop/us-east"),
        ("regional by table in primary region", "shop/primary"),
    ] {
        run(here, &format!("alter table moving set locality {locality}")).await;
        let sql = "select distinct domicile from meridian_catalog.table_ranges where table_name = 'moving' order by 1";
        assert_eq!(rows(here, sql).await, homes, "{locality}");
        let sql = "select locality, state from meridian_catalog.tables where table_name = 'moving'";
        let said = rows(there, sql).await.to_lowercase();
        assert_eq!(said, format!("{}|public", locality.to_lowercase()));
        for client in [here, there] {
            assert_eq!(
                rows(client, "select count(*), sum(id) from moving").await,
                "500|125250",
                "{locality}"
            );
            assert_eq!(rows(client, "select id from moving where v = 'v77'").await, "77", "{locality}");
        }
        refused(there, "insert into moving values (501, 'v77')", "23505", "moving_v_key").await;
        run(there, "delete from moving where id = 500; insert into moving values (500, 'v500')").await;
    }
}

async fn rows_of_a_table_part_by_a_column(here: &Client) {
    run(here, "create table parting (id int primary key, v int unique, r crdb_internal_region not null)")
        .await;
    run(here, "insert into parting select i, i, case when i % 2 = 0 then 'us-east' else 'eu-west' end::crdb_internal_region from generate_series(1, 50) i").await;
    run(here, "alter table parting set locality regional by row as r").await;
    assert_eq!(
        rows(here, "select r, count(*), sum(v) from parting group by r order by r").await,
        "eu-west|25|625\nus-east|25|650"
    );
    run(here, "alter table parting set locality global").await;
    assert_eq!(
        rows(here, "select r, count(*), sum(v) from parting group by r order by r").await,
        "eu-west|25|625\nus-east|25|650"
    );
}

/// As CockroachDB's documentation shows it.
async fn a_region_is_computed(here: &Client) {
    let computed = "crdb_region crdb_internal_region not null as (case when city in ('Paris', 'Rome') then 'eu-west' else 'us-east' end) stored";
    run(
        here,
        &format!("create table rides (id int primary key, city text, {computed}) locality regional by row"),
    )
    .await;
    run(here, "insert into rides (id, city) values (1, 'Paris'), (2, 'Boston')").await;
    let sql = "select id, crdb_region from rides order by id";
    assert_eq!(rows(here, sql).await, "1|eu-west\n2|us-east");
    run(here, "update rides set city = 'Rome' where id = 2").await;
    assert_eq!(rows(here, sql).await, "1|eu-west\n2|eu-west");
    let shown = rows(here, "show create table rides").await;
    assert!(shown.ends_with("LOCALITY REGIONAL BY ROW AS \"crdb_region\";"), "{shown}");
    refused(here, "insert into rides values (3, 'Rome', 'us-east')", "428C9", "crdb_region").await;
}

async fn upserts_of_one_row_wait_for_each_other(demo: &Demo, here: &Client) {
    const EACH: i64 = 15;
    run(here, "create table counted (id int primary key, n int) locality regional by row").await;
    let clients = [0, 0, 1, 1, 2].map(|region| async move {
        let client = connect(&database(&demo.urls[region], "shop")).await.expect("a connection");
        for id in 0..EACH {
            let sql = format!(
                "insert into counted values ({id}, 1) on conflict (id) do update set n = counted.n + 1"
            );
            run(&client, &sql).await;
        }
    });
    let all = futures::future::join_all(clients);
    tokio::time::timeout(std::time::Duration::from_secs(60), all).await.expect("nobody waits for ever");
    assert_eq!(rows(here, "select count(*), min(n), max(n) from counted").await, format!("{EACH}|5|5"));
}

async fn regions_come_and_go(here: &Client, there: &Client) {
    run(here, r#"alter database shop add region "ap-south""#).await;
    run(there, "insert into users (id, meridian_region) values (70, 'ap-south')").await;
    assert_eq!(rows(here, "select meridian_region from users where id = 70").await, "ap-south");
    let drop = r#"alter database shop drop region "ap-south""#;
    refused(here, drop, "2BP01", "rows of table \"users\" live there").await;
    run(there, "insert into users (id, meridian_region) values (71, 'ap-south')").await;
    run(there, "delete from users where meridian_region = 'ap-south'").await;
    run(here, drop).await;
    assert_eq!(rows(here, "show regions from database shop").await.lines().count(), 2);
    let insert = "insert into users (id, meridian_region) values (72, 'ap-south')";
    refused(there, insert, "22023", "ap-south").await;
    run(here, r#"alter database shop set primary region "us-east""#).await;
    assert!(rows(here, "show regions from database shop").await.starts_with("shop|us-east|t"));
}

async fn restricted_databases_never_look_abroad(demo: &Demo, root: &Client) {
    run(root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let here = connect(&database(&demo.urls[0], "vault")).await.expect("a connection");
    let abroad = "would need a look into other regions";
    let plain = "create table t (id int primary key) locality regional by row";
    refused(&here, plain, "42P16", abroad).await;
    run(
        &here,
        "create table t (id uuid primary key default GEN_RANDOM_UUID(), email text, unique (meridian_region, email)) locality regional by row",
    )
    .await;
    run(&here, "insert into t (email) values ('a'), ('b')").await;
    refused(&here, "create unique index on t (email)", "42P16", abroad).await;
    refused(&here, "insert into t (email) values ('a')", "23505", "t_meridian_region_email_key").await;
    refused(&here, "alter table t alter id drop default", "42P16", abroad).await;
    // The same address in two regions: found by the index, though nobody says in which.
    run(&here, "insert into t (email, meridian_region) values ('a', 'us-east')").await;
    assert_eq!(
        rows(&here, "select meridian_region from t where email = 'a' order by 1").await,
        "eu-west\nus-east"
    );
    let plan = rows(&here, "explain select id from t where email = 'a'").await;
    assert!(plan.contains("AND email = 'a'") && plan.contains("eu-west, us-east (at once)"), "{plan}");
    a_change_waits_for_rows_that_it_must_not_see(demo, &here).await;
    let both = "alter database vault survive region failure";
    refused(root, both, "42P12", "exclude each other").await;
}

/// Nobody looks abroad for rows that would be in the way: the job, which goes from region to region, finds them.
async fn a_change_waits_for_rows_that_it_must_not_see(demo: &Demo, here: &Client) {
    let there = connect(&database(&demo.urls[1], "vault")).await.expect("a connection");
    run(here, "create table later (id uuid primary key default gen_random_uuid(), tag uuid unique default gen_random_uuid()) locality regional by row").await;
    run(here, "alter table later add column n int not null").await;
    run(&there, "insert into later (n) values (1)").await;
    refused(
        here,
        "alter table later add column m int not null",
        "23502",
        "column \"m\" of relation \"later\" contains null values",
    )
    .await;
    assert_eq!(rows(&there, "select * from later where false or n = 1").await.split('|').count(), 3);
    let insert = "insert into later (n, tag) values (2, '00000000-0000-0000-0000-000000000001')";
    run(here, insert).await;
    refused(&there, insert, "23505", "later_tag_key").await;
}

/// From the moment on at which the client hears of it.
async fn restricted_rows_have_no_copies_abroad(demo: &Demo, root: &Client) {
    run(root, r#"create database moved primary region "eu-west" regions "us-east", "ap-south""#).await;
    let here = connect(&database(&demo.urls[0], "moved")).await.expect("a connection");
    run(&here, "create table t (id uuid primary key default gen_random_uuid()) locality regional by row")
        .await;
    let abroad = "select count(*) > 0 from (select region, unnest(replica_regions) at from meridian_catalog.table_ranges
        where database = 'moved' and table_name = 't') copies where at <> region";
    becomes(&here, abroad, "t").await;
    run(root, "alter database moved placement restricted").await;
    assert_eq!(rows(&here, abroad).await, "f");
}

async fn the_last_region_can_go(root: &Client) {
    run(root, r#"create database lone primary region "eu-west" regions "us-east""#).await;
    let drop = r#"alter database lone drop region "eu-west""#;
    refused(root, drop, "42P12", "it is the primary one").await;
    run(root, r#"alter database lone drop region "us-east""#).await;
    run(root, drop).await;
    assert_eq!(rows(root, "show regions from database lone").await, "");
    run(root, r#"alter database lone set primary region "us-east""#).await;
    assert_eq!(rows(root, "show survival goal from database lone").await, "lone|zone");
}
