//! What a statement may copy out of a region, and what its estimates may tell of hidden rows.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{confine_to_own_regions, refused, rows, run};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use tokio_postgres::{Client, error::DbError};

/// A session that keeps its warnings.
pub struct Hearing(pub Client, Receiver<String>);

impl Hearing {
    pub async fn at(demo: &Demo, region: usize, database: &str) -> Hearing {
        let (sender, heard) = channel();
        let hear = move |notice: DbError| drop(sender.send(notice.message().to_owned()));
        let url = demo.urls[region].replace("/app?", &format!("/{database}?"));
        Hearing(workload::postgres::connect_and_hear(&url, hear).await.unwrap(), heard)
    }

    pub async fn warnings(&self, sql: &str) -> String {
        run(&self.0, sql).await;
        self.1.try_iter().collect::<Vec<_>>().join("\n")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_stay_at_home() {
    let demo = Demo::start();
    let shop = r#"create database shop primary region "eu-west" regions "us-east" placement restricted"#;
    run(&session(&demo, 0, "app").await.0, shop).await;
    let (eu, us) = (Hearing::at(&demo, 0, "shop").await, Hearing::at(&demo, 1, "shop").await);
    let tables = r#"create table people (id int, primary key (meridian_region, id)) locality regional by row;
        create table plans (id int) locality global; create table whole (id int) partition by range (id);
        create table near partition of whole for values from (0) to (10);
        create table far partition of whole default locality regional by table in "us-east";
        create view everything as select * from whole"#;
    run(&eu.0, tables).await;

    temporary_tables_lie_at_their_router(&demo, &us).await;
    create_table_as_refuses_rows_from_abroad(&eu, &us).await;
    estimates_tell_nothing_of_hidden_rows(&eu.0).await;
    statistics_under_a_policy_stay_at_home(&demo).await;
    crate::copies::check(&demo).await;
}

async fn statistics_under_a_policy_stay_at_home(demo: &Demo) {
    let bank = r#"create database bank primary region "eu-west" regions "us-east""#;
    run(&session(demo, 0, "app").await.0, bank).await;
    let us = Hearing::at(demo, 1, "bank").await;
    confine_to_own_regions(&us.0, "bank").await;
    let query = "select most_common_vals from pg_stats";
    run(&us.0, &format!("create materialized view earlier as {query}")).await;

    let module = "builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = 'iban')";
    run(&us.0, &format!("create policy module banking from {module}")).await;
    run(&us.0, "create table accounts (id int, country text, iban text) residency banking (country)").await;
    run(&us.0, "insert into accounts values (1, 'US', 'a'), (2, 'US', 'a'); analyze accounts").await;

    let leak = r#"values of pg_stats in region "eu-west", which its residency policy forbids"#;
    refused(&us.0, &format!("create materialized view later as {query}"), "42P16", leak).await;
    refused(&us.0, "refresh materialized view earlier", "42P16", leak).await;
    refused(&us.0, &format!("create table made as {query}"), "42501", leak).await;
}

async fn temporary_tables_lie_at_their_router(demo: &Demo, us: &Hearing) {
    let made = "create temp table plain (v text unique); create temp table alike (like far);
        create temp table tree (id int) partition by list (id); create temp table leaf partition of tree default;
        create temp table copied as select * from far; select * into temp chosen from far";
    assert_eq!(us.warnings(made).await, "");
    let localities =
        "select distinct locality from meridian_catalog.tables where schema_name like 'pg_temp%'";
    assert_eq!(rows(&us.0, localities).await, r#"REGIONAL BY TABLE IN "us-east""#);
    run(&us.0, "discard temp").await;

    let placed =
        "create temp table tree (id int) partition by list (id) locality regional by table in primary region;
        create temp table leaf partition of tree default";
    run(&us.0, placed).await;
    assert_eq!(rows(&us.0, localities).await, "REGIONAL BY TABLE IN PRIMARY REGION");
    run(&us.0, "discard temp").await;

    // The database lacks the third router's region.
    let (elsewhere, _) = session(demo, 2, "shop").await;
    run(&elsewhere, "create temp table plain (v text)").await;
    let locality = "select locality from meridian_catalog.tables where table_id = 'plain'::regclass";
    assert_eq!(rows(&elsewhere, locality).await, "REGIONAL BY TABLE IN PRIMARY REGION");
}

async fn create_table_as_refuses_rows_from_abroad(eu: &Hearing, us: &Hearing) {
    let far = r#"rows of table "far" in region "eu-west""#;
    run(&us.0, "insert into far values (11), (11); analyze far; insert into people values (1)").await;
    run(&eu.0, "insert into people values (2); alter table people add name text").await;
    for (client, kind, query, leak) in [
        (us, "", "select * from far", far),
        (eu, "", "select count(*) from everything", ""),
        (eu, "", "select sum(id) from everything", far),
        (eu, "temp", "select (select max(id) from far)", far),
        (us, "", "with gone as (delete from far returning id) select * from gone", far),
        (us, "", "select most_common_vals from pg_stats", r#"values of pg_stats in region "eu-west""#),
        (us, "temp", "select * from people", r#"rows of table "people" in region "us-east""#),
        (us, "temp", "select id from people", ""),
        (us, "temp", "select * from people where meridian_region = 'us-east'", ""),
        (us, "", "select * from far with no data", ""),
        (us, "", "select * from whole where id = 3 union all select * from plans", ""),
    ] {
        let create = format!("create {kind} table made as {query}; drop table made");
        match leak {
            "" => assert_eq!(client.warnings(&create).await, ""),
            leak => refused(&client.0, &create, "42501", leak).await,
        }
    }
}

async fn estimates_tell_nothing_of_hidden_rows(client: &Client) {
    let tables = "create role clerk; create role keeper;
        create table base as select g id, 1 + g % 2 tenant, case when g % 2 = 1 then 73421 else g end pay from generate_series(1, 200) g;
        create table part (like base) partition by range (id); create table middle partition of part default partition by range (id);
        create table bottom partition of middle default; insert into part select * from base;
        alter table part enable row level security; create policy own on part using (tenant = 1);
        create view barrier with (security_barrier) as select * from base where tenant = 1; create view above as select * from barrier;
        grant select, update on part to keeper; create view kept as select * from part; alter view kept owner to keeper;
        grant select, update on base, part, barrier, above, kept to clerk; analyze base, part";
    run(client, tables).await;

    let tells = async |statement: &str| {
        let plan = async |pay: &str| {
            rows(client, &format!("explain {statement} where pay = {pay}")).await.replace(pay, "")
        };
        plan("73421").await != plan("73420").await
    };
    assert!(tells("select id from part").await, "the owner's plans use the values");
    assert!(!tells("select id from kept").await, "the view's owner is bound by the policy");

    run(client, "set role clerk").await;
    assert!(tells("select id from base").await);
    for hiding in ["part", "barrier", "above", "kept"] {
        assert!(!tells(&format!("select id from {hiding}")).await, "{hiding}");
        assert!(!tells(&format!("update {hiding} set tenant = 1")).await, "{hiding}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_view_that_the_last_release_has_filled_from_abroad_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let archive = "tests/releases/misplaced-view/data.tar.zst";
    assert!(Command::new("tar").args(["xf", archive, "-C"]).arg(dir.path()).status().unwrap().success());
    let demo = Demo::open(&dir.path().join("data"), &[], Stdio::inherit());
    let eu = Hearing::at(&demo, 0, "shop").await;

    let report = "select view_name, source, region, rule from meridian_catalog.misplaced_views";
    assert_eq!(rows(&eu.0, report).await, "accepted|far1|eu-west|placement");
    for change in [
        "grant select on far to public",
        "revoke all on far from public",
        "alter table far add column w int",
        "comment on materialized view accepted is 'x'",
    ] {
        assert!(
            eu.warnings(change).await.contains(r#"view "accepted" stores rows of table "far1""#),
            "{change}"
        );
    }
    refused(&eu.0, "refresh materialized view accepted", "42P16", "would store").await;
    run(&eu.0, r#"alter database shop add region "ap-south""#).await;
    refused(
        &eu.0,
        r#"set local meridian.may_export = on; alter database shop set primary region "ap-south""#,
        "42P16",
        "would store",
    )
    .await;
    assert_eq!(rows(&eu.0, "select v from accepted").await, "marker");

    run(&eu.0, "refresh materialized view accepted with no data").await;
    assert_eq!(rows(&eu.0, report).await, "");
}
