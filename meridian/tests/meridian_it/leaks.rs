//! Nothing of a region's rows leaves it under PLACEMENT RESTRICTED: random markers are written into rows of two regions through
//! gateways of these, the rows are worked hard, and then everything outside is searched for markers.
//! `super_region_leaks` runs the same scenarios against the border of a super region.

use super::leak_search::{Found, Layout, MARKERS, Markers, Place, WAIT, becomes_true};
use super::reports::{is_clean, plant_log_files, report_that, residency};
use super::sql::{refused, rows, run};
use bytes::Bytes;
use cell::seam::{StateReader as _, StateStore as _};
use cell::store::{FjallStore, StoreOptions};
use evidence::{Finding, Verdict, attestation};
use futures::SinkExt as _;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio_postgres::Client;

const RESTRICTED: Layout = Layout {
    cells: &[("eu-west", 3), ("us-east", 3), ("ap-south", 3)],
    definition: &[r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#],
    reaches: &[&["eu-west"], &["us-east"]],
};

/// Rows whose keys are markers come by COPY, others by INSERT; `table` is of this region alone.
async fn fill(client: &Client, markers: &Markers, table: &str) {
    let (keys, names) = markers.all.split_at(MARKERS / 2);
    run(
        client,
        &format!(
            "create table {table} (mark text primary key, body text) locality regional by table in \"{}\"",
            markers.region
        ),
    )
    .await;
    let sink = client.copy_in(&format!("copy {table} from stdin")).await.expect("COPY begins");
    futures::pin_mut!(sink);
    for lot in keys.chunks(100) {
        let rows: String = lot.iter().map(|m| format!("{m}\t{m}{}\n", "-".repeat(300))).collect();
        sink.send(Bytes::from(rows)).await.expect("rows");
    }
    assert_eq!(sink.finish().await.expect("COPY ends"), keys.len() as u64);
    for lot in names.chunks(250) {
        let rows: Vec<String> = lot.iter().map(|m| format!("('{m}', 'at {m}')")).collect();
        run(client, &format!("insert into people (name, mail) values {}", rows.join(", "))).await;
    }
}

/// All that may go wrong with rows, and all that changes them. Statements name the region, or they would ask the others, too.
async fn work(client: &Client, markers: &Markers, table: &str, round: u32) {
    let [a, b, c, d] = [0, 1, 2, 3].map(|i| &markers.all[i]);
    let [p, q] = [1, 2].map(|i| &markers.all[MARKERS - i]);
    let region = markers.region;
    for sql in [
        format!("update {table} set body = mark || body where mark < '{a}'"),
        format!(
            "update {table} set mark = mark || '{b}' where mark = '{c}'; delete from {table} where mark = '{d}'"
        ),
        format!("update people set name = name || '{p}' where name < '{q}' and meridian_region = '{region}'"),
        format!(
            "begin; update {table} set body = '{b}'; delete from people where meridian_region = '{region}'; rollback"
        ),
        format!(
            "begin; insert into people (name) values ('{a}'); create table {table}_{round} (a text) locality regional by table in \"{region}\"; insert into {table}_{round} values ('{b}'); commit"
        ),
    ] {
        run(client, &sql).await;
    }
    let read_and_write =
        format!("select from {table} where mark > '{a}'; update {table} set body = '{a}' where mark = '{b}'");
    for level in ["read committed", "serializable"] {
        run(
            client,
            &format!("begin isolation level {level}; {read_and_write}; prepare transaction '{table}'"),
        )
        .await;
        run(client, &format!("rollback prepared '{table}'")).await;
    }
    for (sql, code) in [
        (format!("insert into {table} values ('{a}')"), "23505"),
        (format!("insert into people (name, mail) values ('{q}', 'at {q}')"), "23505"),
        (
            format!("update people set age = -1 where mail = 'at {p}' and meridian_region = '{region}'"),
            "23514",
        ),
        (format!("insert into people (mail) values ('{a}')"), "23502"),
        (format!("select mark::int from {table}"), "22P02"),
        (format!("update {table} set body = (mark::int)::text"), "22P02"),
        (
            format!("begin; insert into {table} values ('{a}{b}'); insert into {table} values ('{a}')"),
            "23505",
        ),
    ] {
        refused(client, &sql, code, "").await;
    }
    run(client, "rollback").await;
}

/// Changes of the schema that read all rows of a region's table, and some that rows forbid.
async fn change_table(client: &Client, markers: &Markers, table: &str) {
    let marker = &markers.all[0];
    run(
        client,
        &format!("insert into {table} values ('x{marker}'); create unique index on {table} (body, mark)"),
    )
    .await;
    run(client, &format!("insert into {table} (mark, body) select mark || 'x', body from {table} limit 5"))
        .await;
    refused(client, &format!("create unique index on {table} (body)"), "23505", "").await;
    for sql in ["add check (mark::int > 0)", "add column n int generated always as (mark::int) stored"] {
        refused(client, &format!("alter table {table} {sql}"), "22P02", "").await;
    }
}
/// The same for rows of both regions, none of which may see all.
async fn change_people(client: &Client) {
    run(client, "create index on people (mail, name)").await;
    run(client, "alter table people add check (name <> '')").await;
    run(client, "alter table people add column whole text generated always as (name || mail) stored").await;
    run(client, "check table people, notes_eu, notes_us; explain create index on people (age)").await;
}

/// Isolates a tenant of each region there, and makes it one of that router's busiest.
async fn isolate_tenants(place: &Place, homes: [(&Markers, &str); 2]) {
    for (markers, table) in homes {
        let (client, region, tenant) = (place.connect(markers.region).await, markers.region, &markers.all[0]);
        let columns = "(tenant text, id int, primary key (tenant, id))";
        run(
            &client,
            &format!(r#"create table {table}_by_tenant {columns} locality regional by table in "{region}""#),
        )
        .await;
        run(
            &client,
            &format!("select create_distributed_table('{table}_by_tenant', 'tenant', shard_count => 1)"),
        )
        .await;
        run(&client, &format!("select isolate_tenant_to_new_shard('{table}_by_tenant', '{tenant}')")).await;
        run(&client, &format!("insert into {table}_by_tenant values ('{tenant}', 1)")).await;
    }
}

/// Every router analyses all tables, plans with the statistics and shows them. Only those within the reach get values.
async fn analyze_everywhere(place: &Place, homes: [(&Markers, &str); 2]) {
    for region in place.layout.regions() {
        let client = place.connect(region).await;
        run(&client, "analyze; explain select from people, notes_eu e, notes_us u where e.body = u.mark")
            .await;
        for (markers, table) in homes {
            let shown = format!(
                "select histogram_bounds from pg_stats where tablename = '{table}' and attname = 'mark'"
            );
            let shown = rows(&client, &shown).await;
            assert_eq!(
                markers.find(shown.as_bytes()).is_some(),
                place.layout.reach(markers).is_none_or(|reach| reach.contains(&region)),
                "{table} in {region}"
            );
            assert!(!shown.is_empty(), "the counts of {table} are missing in {region}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_of_a_restricted_region_leaves_it_and_planted_leaks_are_found() {
    let mut place = Place::create(RESTRICTED).await;
    let (eu, us) = (Markers::new("eu-west"), Markers::new("us-east"));
    let homes = [(&eu, "notes_eu"), (&us, "notes_us")];

    write_and_restart(&mut place, homes).await;
    inspect_and_search(&mut place, homes).await;
    a_global_copy_is_found(&place, &eu).await;
    a_read_from_abroad_is_found(&place, &us).await;
    errors_show_values_only_inside(&place, &eu).await;
    a_report_finds_what_is_planted_and_shows_none_of_it(&mut place, &us).await;
    a_comparison_names_a_planted_difference_and_shows_no_key(&mut place).await;
}

/// Fills and changes a table in each of two regions, and `people` in both. All cells are killed while the second table gets an index.
pub async fn write_and_restart(place: &mut Place, homes: [(&Markers, &str); 2]) {
    let [(first, first_table), (second, second_table)] = homes;
    let client = place.connect(first.region).await;
    run(&client, "create table people (id uuid primary key default gen_random_uuid(), name text not null, mail text, age int check (age > 0), unique (meridian_region, mail)) locality regional by row")
        .await;
    for (markers, table) in homes {
        let client = place.connect(markers.region).await;
        fill(&client, markers, table).await;
        work(&client, markers, table, 1).await;
    }
    let [here, there] = [place.connect(first.region).await, place.connect(second.region).await];
    tokio::join!(
        change_table(&here, first, first_table),
        change_table(&there, second, second_table),
        change_people(&client)
    );

    // Killed while an open writer holds up the build of an index: whoever takes the job up is within the reach, too.
    let (writer, root) =
        (place.connect(second.region).await, place.cluster.connect(first.region, "app").await);
    run(&writer, &format!("begin; delete from {second_table} where mark = ''")).await;
    let build = format!("create index concurrently on {second_table} (body, mark)");
    let building = tokio::spawn(async move { there.batch_execute(&build).await });
    becomes_true(&root, "select bool_or(state = 'running') from meridian_catalog.jobs").await;
    place.cluster.restart();
    drop(building.await);
    for (markers, table) in homes {
        let client = place.connect(markers.region).await;
        assert_eq!(rows(&client, &format!("select count(*) > 1000 from {table}")).await, "t");
        work(&client, markers, table, 2).await;
    }
}

/// Has every region look at the ranges, statistics and reports of `write_and_restart`'s tables, and then searches for their markers.
pub async fn inspect_and_search(place: &mut Place, homes: [(&Markers, &str); 2]) {
    let split = "select count(distinct domicile) = 2 from (select domicile from meridian_catalog.ranges where domicile in ('vault/eu-west', 'vault/us-east') group by domicile having count(*) > 4) s";
    for region in place.layout.regions() {
        becomes_true(&place.connect(region).await, split).await;
    }
    let client = place.connect(place.layout.outsider()).await;
    becomes_true(&client, "select bool_and(state in ('succeeded', 'failed')) from meridian_catalog.jobs")
        .await;
    analyze_everywhere(place, homes).await;
    read_columnar_copies(place, homes).await;
    isolate_tenants(place, homes).await;
    run(&client, r#"explain alter table notes_eu set locality regional by table in "us-east""#).await;
    for table in [
        "ranges",
        "hot_ranges",
        "table_ranges",
        "jobs",
        "reshards",
        "cells",
        "traffic",
        "replica_lag",
        "load_history",
        "load_history_day",
        "processes",
        "statement_latencies",
        "index_usage",
        "table_traffic",
        "columnar_replicas",
        "placement",
        "hot_tenants",
        "whatif",
    ] {
        run(&client, &format!("select * from meridian_catalog.{table}")).await;
    }
    keep_reports(place).await;
    place.cluster.compare_replicas().expect("the replicas agree");
    let of_homes = "select count(*) >= 2 from pg_stat_statements where query like 'update notes%'";
    becomes_true(&client, of_homes).await;
    let log =
        |entry: std::io::Result<std::fs::DirEntry>| std::fs::read_to_string(entry.unwrap().path()).unwrap();
    let mut logs = std::fs::read_dir(place.dir.path().join("logs")).unwrap().map(log);
    assert!(logs.any(|log| log.contains("update notes_eu set body = mark || body where mark < $1")));

    for (markers, _) in homes {
        if place.layout.reach(markers).is_some() {
            place.assert_none_outside(markers);
            place.assert_in_every_cell_inside(markers);
        }
    }
}

async fn a_comparison_names_a_planted_difference_and_shows_no_key(place: &mut Place) {
    let (client, planted) = (place.connect("eu-west").await, Markers::new("us-east"));
    let table = rows(&client, "select 'notes_us'::regclass::oid").await.parse().expect("a number");
    let cell = rows(&client, "select store_id from meridian_catalog.cells where zone = 'us-east-b'").await;

    place.cluster.kill_cell("us-east-b");
    let state = place.dir.path().join("data/us-east/us-east-b/state");
    let store = FjallStore::open(&state, &StoreOptions::small()).expect("a store");
    let prefix = store.range(kv::command::Keyspace::Versions, &[], &[], false).find_map(|row| {
        let (domicile, found, index, _) = kv::key::split_prefix(&row.as_ref().ok()?.0).ok()?;
        (found == table).then(|| kv::key::index_prefix(domicile, table, index))
    });
    let (mut row, mark) = (kv::block::BlockBuilder::default(), planted.all[0].as_bytes());
    row.push(&[&prefix.expect("a row of the table")[..], mark].concat(), Some(mark));
    store.write(&[&row.finish(kv::Timestamp::new(1, 0)).to_batch()]).expect("a write");
    drop(store);
    place.cluster.start_cell("us-east-b");

    // The tool asks a cell in eu-west.
    let said = place.cluster.compare_replicas().expect_err("a difference");
    assert!(
        said.contains(&format!("against cell {cell}; table {table}, ")) && said.contains(", 1 differ,"),
        "{said}"
    );
    assert_eq!((planted.find(said.as_bytes()), place.outside(&planted)), (None, Found::new()));
    place.cluster.kill();
}

/// Each region makes a residency report, also those that know boundaries of ranges. Reports and pages lie among the logs, and are searched
/// with them.
async fn keep_reports(place: &Place) {
    let dir = place.dir.path();
    for region in place.layout.regions() {
        let report = report_that(&place.connect(region).await, is_clean).await;
        assert!(report.attestations.len() == place.layout.cell_count() && report.subject.ranges.len() > 8);

        let (json, html) = (format!("logs/{region}.json"), format!("logs/{region}.html"));
        std::fs::write(dir.join(&json), report.to_json()).expect("a file");
        let (is_done, said) = residency(dir, &["verify", &json, "--ca", "certs/ca/ca.crt", "--html", &html]);
        assert!(is_done && said.contains("name no region"), "{said}");
    }
}

async fn a_report_finds_what_is_planted_and_shows_none_of_it(place: &mut Place, us: &Markers) {
    let (client, data) = (place.connect("eu-west").await, place.dir.path().join("data"));
    let of_us =
        "select domicile_id from meridian_catalog.regions where database = 'vault' and region = 'us-east'";
    let domicile = kv::DomicileId(rows(&client, of_us).await.parse().expect("a number"));

    place.cluster.kill_cell("ap-south-b");
    let report = report_that(&client, |report| report.silences.len() == 1).await;
    assert_eq!(report.summary.verdict, Verdict::Incomplete);

    let mut copy = kv::block::BlockBuilder::default();
    copy.push(
        &[&kv::key::index_prefix(domicile, 20_000, 1)[..], us.all[1].as_bytes()].concat(),
        Some(b"row"),
    );
    let store =
        FjallStore::open(&data.join("ap-south/ap-south-b/state"), &StoreOptions::small()).expect("a store");
    store.write(&[&copy.finish(kv::Timestamp::new(1, 0)).to_batch()]).expect("a write");
    drop(store);
    place.cluster.start_cell("ap-south-b");
    plant_log_files(&data.join("us-east"), &data.join("ap-south/ap-south-c"), &us.all[2]);

    let report = report_that(&client, |report| report.silences.is_empty()).await;
    assert_eq!(report.summary.verdict, Verdict::Violated);
    let (premises, mut found) = (&report.subject.premises, BTreeSet::new());
    for finding in &report.summary.findings {
        let (Finding::Stray { cell, find } | Finding::Leaving { cell, find }) = finding else {
            panic!("{}", evidence::describe(&report, finding));
        };
        let (cell, of) = (premises.cell(*cell).unwrap(), premises.domicile(find.domicile).unwrap());
        found.insert((finding.verdict(), cell.zone.as_str(), find.place, of.name.as_str()));
    }
    let wanted = [
        (Verdict::Violated, "ap-south-b", attestation::Place::Store, "vault/us-east"),
        (Verdict::Leaving, "ap-south-b", attestation::Place::EngineFiles, "vault/us-east"),
        (Verdict::Violated, "ap-south-c", attestation::Place::LeftOverFiles, "vault/us-east"),
        // The logs of us-east have the row of the GLOBAL table `everywhere`, and ap-south is no region of the database.
        (Verdict::Violated, "ap-south-c", attestation::Place::LeftOverFiles, "vault/global"),
    ];
    assert_eq!(found, BTreeSet::from(wanted));
    for shown in [report.to_json(), evidence::page(&report, None)] {
        assert_eq!(us.find(shown.as_bytes()), None);
    }
}

/// They are wished and watched from abroad, and more of them than their regions have cells.
async fn read_columnar_copies(place: &Place, homes: [(&Markers, &str); 2]) {
    let abroad = place.connect(place.layout.outsider()).await;
    for (_, table) in homes {
        run(&abroad, &format!("alter table {table} set columnar replica 8")).await;
    }
    becomes_true(&abroad, "select bool_and(progress = 1) from meridian_catalog.columnar_replicas").await;

    for (markers, table) in homes {
        let client = place.connect(markers.region).await;
        run(&client, "set meridian.read_from = 'columns'").await;
        assert_eq!(rows(&client, &format!("select count(body) > 1000 from {table}")).await, "t");
    }
}

pub async fn a_global_copy_is_found(place: &Place, eu: &Markers) {
    let here = place.connect("eu-west").await;
    let row = format!(
        "create table everywhere (v text) locality global; insert into everywhere values ('{}')",
        eu.all[0]
    );
    run(&here, &row).await;
    let copied = async {
        loop {
            let found = place.outside(eu);
            let has = |what: &str| found.keys().any(|k| k.contains(what));
            if has("/us-east/") && has(" us-east ") {
                return;
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    tokio::time::timeout(WAIT, copied)
        .await
        .expect("copies of a GLOBAL table are found in files and traffic");
}

pub async fn errors_show_values_only_inside(place: &Place, eu: &Markers) {
    let wrong = format!("insert into notes_eu values ('{}')", eu.all[0]);
    for region in place.layout.regions() {
        let shows = place.layout.reach(eu).is_some_and(|reach| reach.contains(&region));
        let error = place.connect(region).await.batch_execute(&wrong).await.expect_err("the key is taken");
        let error = error.as_db_error().expect("the server's answer");
        assert_eq!((error.code().code(), error.detail().is_some()), ("23505", shows), "{region}: {error:?}");
    }
}

async fn a_read_from_abroad_is_found(place: &Place, us: &Markers) {
    let abroad = place.connect("ap-south").await;
    assert!(place.outside(us).is_empty());
    let read = format!("select count(*) from notes_us where mark = '{}'", us.all[0]);
    assert_eq!(rows(&abroad, &read).await, "1");
    let found = place.outside(us);
    assert!(found.contains_key("us-east ap-south statements"), "{found:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_take_nothing_out_of_a_restricted_region() {
    foreign_keys_stay_inside(&Place::create(RESTRICTED).await, "us-east", "eu-west").await;
}

/// A client in `outsider` validates and triggers foreign keys between rows of `region`.
pub async fn foreign_keys_stay_inside(place: &Place, region: &'static str, outsider: &str) {
    let (home, abroad) = (place.connect(region).await, place.connect(outsider).await);
    let markers = Markers::new(region);

    let tables = "create table plans (id int primary key) locality global;
        create table users (mark text, plan int, primary key (meridian_region, mark), check (plan <> 13),
            check (case when plan = 14 then mark::int > 0 end)) locality regional by row;
        create index on users (plan);
        create table posts (author text) locality regional by row;
        create table bills (payer text) locality regional by row;
        insert into plans values (1), (2)";
    run(&home, tables).await;
    let users: Vec<String> = markers.all[1..500].iter().map(|m| format!("('{m}', 1)")).collect();
    let payer = &markers.all[0];
    run(&home, &format!("insert into users values ('{payer}', 2), {}", users.join(", "))).await;
    run(&home, &format!("insert into posts select mark from users where meridian_region = '{region}'")).await;
    run(&home, &format!("insert into bills values ('{payer}'), ('no {payer}')")).await;

    let of_bills =
        "alter table bills add foreign key (meridian_region, payer) references users initially deferred";
    refused(&abroad, of_bills, "23503", "").await;
    run(&home, &format!("delete from bills where meridian_region = '{region}' and payer like 'no %'")).await;
    for sql in [
        of_bills,
        "alter table users add foreign key (plan) references plans on delete cascade on update cascade",
        "alter table posts add foreign key (meridian_region, author) references users on delete cascade",
        "update plans set id = 3 where id = 1",
        "begin; delete from plans; rollback",
    ] {
        run(&abroad, sql).await;
    }

    refused(&abroad, "update plans set id = 13 where id = 2", "23514", "").await;
    refused(&abroad, "update plans set id = 14 where id = 2", "22P02", region).await;
    refused(&abroad, "begin; delete from plans where id = 2; commit", "23503", "bills").await;
    refused(
        &home,
        &format!("delete from users where meridian_region = '{region}' and plan = 2"),
        "23503",
        "bills",
    )
    .await;
    run(&abroad, "delete from plans where id = 3").await;
    assert_eq!(rows(&home, "select author from posts").await, *payer);

    place.assert_none_outside(&markers);
    run(&abroad, "select author from posts").await;
    assert!(!place.outside(&markers).is_empty(), "a row that a client fetches is found");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_trigger_stores_nothing_outside_of_a_restricted_region() {
    audit_rows_stay_inside(&Place::create(RESTRICTED).await, "us-east", "eu-west").await;
}

/// Triggers copy rows of `region`. The primary region must be `outsider`.
pub async fn audit_rows_stay_inside(place: &Place, region: &'static str, outsider: &str) {
    let (home, abroad) = (place.connect(region).await, place.connect(outsider).await);
    let markers = Markers::new(region);

    let tables = "create table plans (id int primary key) locality global; insert into plans values (1);
        create table users (mark text, plan int references plans on delete cascade, n int) locality regional by row;
        create table audit (change text) locality regional by row; create table central (change text);
        create function audit() returns trigger language plpgsql as $$ begin
            execute format('insert into %I values ($1)', tg_argv[0]) using coalesce(new, old)::text; return null;
        end $$;
        create trigger audit after insert or update or delete on users for each row execute function audit('audit')";
    run(&home, tables).await;
    let users: Vec<String> = markers.all[..100].iter().map(|mark| format!("('{mark}', 1)")).collect();
    run(&home, &format!("insert into users values {}", users.join(", "))).await;

    refused(&abroad, "delete from plans", "0A000", "users").await;
    run(
        &home,
        "create trigger central after update of n on users for each row execute function audit('central')",
    )
    .await;
    refused(&home, "update users set n = 1", "42501", "central").await;
    place.assert_none_outside(&markers);

    // The client's own statement takes the rows to its router, and no further.
    run(&abroad, "update users set plan = 1").await;
    assert_eq!(
        rows(&home, &format!("select count(*) from audit where meridian_region = '{region}'")).await,
        "200"
    );
    let stored = place.stored_outside(&markers);
    assert!(stored.is_empty(), "rows of {region} are stored outside: {stored:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn fragments_and_their_exchanges_take_nothing_out_of_a_restricted_region() {
    let place = Place::create(RESTRICTED).await;
    let (eu, us) = (Markers::new("eu-west"), Markers::new("us-east"));

    exchanges_stay_inside(&place, &eu, &us).await;
    assert!(!has_spilled(&place, "ap-south"));
    a_join_sends_no_local_rows(&place, &eu).await;
    assert!(!place.outside(&us).is_empty(), "rows that a client fetches are found");
}

/// Fills the tables `near` and `far`. A client beside `near` then runs joins that shuffle and spill the rows of `far`.
pub async fn exchanges_stay_inside(place: &Place, near: &Markers, far: &Markers) {
    let client = place.connect(near.region).await;
    run(&client, "create table people (name text, mail text) locality regional by row").await;
    fill(&client, near, "near").await;
    fill(&place.connect(far.region).await, far, "far").await;

    run(&client, "set meridian.exchanges = shuffle; set meridian.query_memory = '2MB'").await;
    let shuffled = "select count(*) from far a join far b on a.body = b.body";
    let colocated =
        "select count(*) from people a join people b using (meridian_region, name) where a.mail <= b.mail";
    for (sql, count, method) in [(shuffled, MARKERS / 2, "shuffle"), (colocated, MARKERS, "co-located")] {
        assert_eq!(rows(&client, sql).await, count.to_string());
        let plan = rows(&client, &format!("explain (analyze, distsql) {sql}")).await;
        assert!(plan.contains(&format!("Distribution: {method}")) && !plan.contains("Taken Over"), "{plan}");
    }
    place.assert_none_outside(far);
    assert!(has_spilled(place, far.region));
}

/// Spill files are removed with their query, but their folders stay.
fn has_spilled(place: &Place, region: &str) -> bool {
    let mut cells = std::fs::read_dir(place.dir.path().join("data").join(region)).expect("a directory");
    cells.any(|cell| cell.expect("an entry").path().join("fragments").exists())
}

/// A client may fetch the rows of the other region, but its own go neither by broadcast nor by shuffle.
pub async fn a_join_sends_no_local_rows(place: &Place, local: &Markers) {
    let client = place.connect(local.region).await;
    for exchanges in ["broadcast", "shuffle"] {
        run(&client, &format!("set meridian.exchanges = {exchanges}")).await;
        assert_eq!(rows(&client, "select count(*) from near join far using (body)").await, "0");
    }
    place.assert_none_outside(local);
}
