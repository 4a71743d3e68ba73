//! SPLIT AT, Citus's functions and INTERLEAVE, and the ranges and leases of tables that belong together.

use super::demo::Demo;
use super::sql::{refused, rows, run, table};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

/// Until ranges have split by size.
const WAIT: Duration = Duration::from_secs(90);

async fn connect_to(url: &str, database: &str) -> Client {
    connect(&url.replace("/app?", &format!("/{database}?"))).await.expect("a connection")
}

/// A database without regions.
async fn start(options: &[&str]) -> (Demo, Client) {
    let demo = Demo::start_with(options);
    run(&connect_to(&demo.url, "app").await, "create database plain").await;
    let client = connect_to(&demo.url, "plain").await;
    (demo, client)
}

/// Waits until a query gives `expected`.
pub async fn becomes(client: &Client, sql: &str, expected: &str) {
    let asked = async {
        while rows(client, sql).await != expected {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    if tokio::time::timeout(WAIT, asked).await.is_err() {
        assert_eq!(rows(client, sql).await, expected, "{sql}");
    }
}

pub async fn has_ranges(client: &Client, index: &str, count: usize) {
    let sql =
        format!("select count(*) from meridian_catalog.table_ranges where index_id = '{index}'::regclass");
    becomes(client, &sql, &count.to_string()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ranges_begin_where_split_at_says() {
    let (_demo, client) = start(&[]).await;
    run(&client, "create table t (a int8, b text, c date, primary key (a, b)); create index by_c on t (c)")
        .await;
    run(&client, "insert into t select i, 'x', date '2024-01-01' + i from generate_series(1, 100) i").await;

    let cut = table(&client, "alter table t split at values (10, 'x'), (20, 'y')").await;
    assert_eq!(cut[1][1..], ["/20/\"y\"", "2262-04-11 23:47:16.854776"]);
    run(&client, "alter table t split at select a from t where a % 40 = 0").await;
    run(&client, "alter table t split at values (40) with expiration '2200-01-01'").await;
    let bound =
        client.query("alter index t@by_c split at values ($1)", &[&"2024-02-01"]).await.expect("a cut");
    assert_eq!(bound[0].get::<_, &str>("pretty"), "/\"2024-02-01\"");
    assert_eq!(table(&client, "alter table t unsplit at values (40)").await[0][1..], ["/40"]);
    run(&client, "alter index by_c unsplit all").await;
    has_ranges(&client, "t_pkey", 5).await;
    has_ranges(&client, "by_c", 2).await;
    assert_eq!(rows(&client, "select count(*), sum(a) from t").await, "100|5050");

    // The cuts of a table that a transaction makes wait for its commit, and go with a savepoint.
    let block = "begin; create table u (a int primary key) split at values ((1)); savepoint s;
        alter table u split at values (2); rollback to s; alter table u split at values (3); commit";
    run(&client, block).await;
    has_ranges(&client, "u_pkey", 3).await;

    for (sql, code, text) in [
        ("alter table t split at values (1, 'x', 2)", "42601", "too many columns"),
        ("alter table t split at values ('one')", "22P02", "bigint"),
        ("alter table t split at values (1, repeat('x', 20000))", "54000", "exceeds 16000"),
        ("alter table t split at select generate_series(1, 1025)", "54000", "at most 1024 rows"),
        ("alter table nowhere split at values (1)", "42P01", "nowhere"),
        ("alter index t@nothing split at values (1)", "42704", "nothing"),
        ("begin read only; alter table t split at values (1)", "25006", "read-only"),
    ] {
        refused(&client, sql, code, text).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_of_a_partitioned_table_reaches_its_partitions() {
    let (_demo, client) = start(&[]).await;
    run(
        &client,
        "create table p (a int8 primary key, b int) partition by range (a); create index by_b on p (b);
         create table low partition of p for values from (0) to (10) partition by hash (a);
         create table leaf partition of low for values with (modulus 1, remainder 0);
         create table rest partition of p default",
    )
    .await;

    // A split point with the partition key goes to one partition, and any other to all.
    assert_eq!(table(&client, "alter table p split at values (5), (20), (30)").await.len(), 3);
    has_ranges(&client, "leaf_pkey", 2).await;
    has_ranges(&client, "rest_pkey", 3).await;
    let split = table(&client, "alter index by_b split at values (7)").await;
    has_ranges(&client, "leaf_b_idx", 2).await;
    has_ranges(&client, "rest_b_idx", 2).await;

    for (object, of_rest) in [("table p", 5), ("index by_b", 2), ("index p@p_pkey", 3), ("table low", 0)] {
        let ranges = table(&client, &format!("show ranges from {object}")).await;
        assert_eq!(ranges.iter().filter(|range| range[0] == "rest").count(), of_rest, "{object}");
        assert!(ranges.iter().any(|range| range[0] == "leaf"), "{object}");
    }

    let released = table(&client, "alter index by_b unsplit at values (7)").await;
    assert_eq!(released, [&split[0][..2], &split[1][..2]]);
    run(&client, "alter table p unsplit all").await;

    refused(&client, "alter index by_b split at select generate_series(1, 600)", "54000", "1024").await;
    refused(&client, "begin read only; alter table rest unsplit all", "25006", "UNSPLIT").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restricted_database_is_split_in_each_region_and_keeps_its_values_there() {
    let demo = Demo::start();
    let vault = "create database vault primary region \"eu-west\" regions \"us-east\", \"ap-south\" placement restricted";
    run(&connect_to(&demo.url, "app").await, vault).await;
    let client = connect_to(&demo.url, "vault").await;
    run(
        &client,
        "create table r (k text, v text, primary key (k, meridian_region)) locality regional by row",
    )
    .await;
    run(&client, "create table far (k text primary key) locality regional by table in \"us-east\"").await;
    run(&client, "insert into r select i, i from generate_series(1, 3000) i; insert into far values ('f')")
        .await;

    assert_eq!(table(&client, "alter table r split at values ('m')").await.len(), 3);
    assert_eq!(table(&client, "alter table r split at values ('t', 'us-east')").await.len(), 1);
    has_ranges(&client, "r_pkey", 7).await;
    run(&client, "alter table far split at select k from far").await;
    has_ranges(&client, "far_pkey", 2).await;
    for sql in [
        "r split at select k from r",
        "r split at select k from far",
        "far split at select min(k) from r",
        "far split at select histogram_bounds::text from pg_stats",
    ] {
        refused(&client, &format!("alter table {sql}"), "42501", "PLACEMENT RESTRICTED").await;
    }

    run(&client, "create index concurrently by_v on r (v) split at values (('secret'))").await;
    has_ranges(&client, "by_v", 6).await;
    let jobs = rows(&client, "select description from meridian_catalog.jobs").await;
    assert!(jobs.contains("by_v") && !jobs.contains("secret"), "{jobs}");

    run(&client, "select create_reference_table('far')").await;
    let locality = "select locality from meridian_catalog.tables where table_name = 'far'";
    assert_eq!(rows(&client, locality).await, "GLOBAL");
    run(&client, "select * from undistribute_table('far')").await;
    assert_eq!(rows(&client, locality).await, "REGIONAL BY TABLE IN PRIMARY REGION");
    assert_eq!(rows(&client, "select * from far").await, "f");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_takes_in_no_stranger_copy_view_or_temporary_table() {
    let (_demo, client) = start(&[]).await;
    for sql in [
        "create extension citus",
        "create role guest",
        "create table mine (id int8 primary key); create table theirs (id int8 primary key); create table loose (a text)",
        "alter table theirs owner to guest",
        "select create_distributed_table(t, 'id') from unnest(array['mine', 'theirs']) t",
        "select create_distributed_table('loose', 'a')",
        "create table child (id int8 primary key) interleave in mine",
        "create table copied (like mine including all); create table orphan (like child including indexes)",
        "create view seen as select id from mine",
        "create materialized view kept as select id from mine",
        "create temp table brief (id int8 primary key)",
    ] {
        run(&client, sql).await;
    }
    assert_eq!(rows(&client, "select count(*) from pg_extension where extname = 'citus'").await, "0");
    assert_eq!(
        rows(&client, "select count(*), count(distinct colocation_id) from citus_tables").await,
        "3|3"
    );
    for name in ["copied", "orphan"] {
        let shown = rows(&client, &format!("show create table {name}")).await;
        assert!(["HASH", "INTERLEAVE", "distributed"].iter().all(|word| !shown.contains(word)), "{shown}");
    }

    for (sql, code, text) in [
        ("select create_distributed_table('brief', 'id')", "0A000", "temporary"),
        ("alter table brief split at values (1)", "0A000", "temporary"),
        ("create temp table bad (id int8 primary key) split at values ((1))", "0A000", "temporary"),
        ("create temp table bad (id int8 primary key) interleave in mine", "0A000", "temporary"),
        ("create table bad (id int8 primary key) interleave in brief", "0A000", "temporary"),
        ("select create_distributed_table('seen', 'id')", "42809", "seen"),
        ("select create_distributed_table('kept', 'id')", "42809", "kept"),
        ("alter table seen split at values (1)", "42809", "seen"),
        ("alter table kept split at values (1)", "42809", "kept"),
        ("create table bad (id int8 primary key) interleave in seen", "42809", "seen"),
        ("create table bad (id int8 primary key) interleave in kept", "42809", "kept"),
        ("alter table loose alter a type json using a::json", "42704", "operator class"),
    ] {
        refused(&client, sql, code, text).await;
    }
}

const TENANTS: &str = "
    create table companies (id bigserial primary key, name text not null);
    create table campaigns (id bigserial, company_id bigint references companies (id), primary key (company_id, id));
    create table ads (id bigserial, company_id bigint, campaign_id bigint, primary key (id, company_id),
        foreign key (company_id, campaign_id) references campaigns (company_id, id) on delete cascade);
    create table clicks (company_id bigint, ad_id bigint, foreign key (company_id, ad_id) references ads (company_id, id)
        on delete cascade);
    create table countries (code text primary key);
    insert into companies select i, 'c' || i from generate_series(1, 50) i;
    insert into campaigns select i, i % 50 + 1 from generate_series(1, 200) i;
    insert into ads select i, i % 50 + 1, i from generate_series(1, 200) i;
    insert into clicks select company_id, id from ads, generate_series(1, 30)";

#[tokio::test(flavor = "multi_thread")]
async fn filled_tables_of_tenants_are_distributed_as_in_citus() {
    let (_demo, client) = start(&[]).await;
    run(&client, TENANTS).await;
    let joined = "select count(*), sum(ad_id) from clicks k join ads a on (a.company_id, a.id) = (k.company_id, k.ad_id)
        join companies c on c.id = a.company_id where c.id <= 5";
    let before = rows(&client, joined).await;

    run(&client, "begin; select create_distributed_table('companies', 'id', shard_count => 3); rollback")
        .await;
    assert_eq!(rows(&client, "select count(*) from citus_tables").await, "0");
    run(&client, "select create_distributed_table('companies', 'id')").await;
    let several =
        "select create_distributed_table(t, 'company_id') from unnest(array['campaigns', 'ads', $last]) t";
    refused(&client, &several.replace("$last", "'countries'"), "42703", "company_id").await;
    assert_eq!(rows(&client, "select count(*) from citus_tables").await, "1");
    assert_eq!(table(&client, &several.replace(", $last", "")).await, [[""], [""]]);
    let call =
        "select create_distributed_table($1::text, distribution_column := $2, colocate_with => 'public.ads')";
    client.execute(call, &[&"clicks", &"company_id"]).await.expect("a call with parameters");
    run(&client, "select create_reference_table('countries')").await;

    let listed = "select table_name::text, citus_table_type, distribution_column, shard_count,
        colocation_id = 'companies'::regclass::int from citus_tables order by 1";
    let expected = "ads|distributed|company_id|32|t\ncampaigns|distributed|company_id|32|t\n\
        clicks|distributed|company_id|32|t\ncompanies|distributed|id|32|t\ncountries|reference|<none>|1|f";
    assert_eq!(rows(&client, listed).await, expected);
    assert_eq!(rows(&client, joined).await, before);
    let plan = rows(&client, "explain select * from clicks where company_id = 5").await;
    assert!(plan.contains("Buckets: one of 32"), "{plan}");
    run(&client, "insert into clicks values (null, 1); delete from campaigns where company_id = 1").await;
    assert_eq!(rows(&client, "select count(*), count(company_id) from clicks").await, "5881|5880");

    run(&client, "alter table ads split at values (7)").await;
    has_ranges(&client, "companies_pkey", 2).await;
    run(
        &client,
        "create table other (id int primary key, u int unique, big int8); create table late (id int8)",
    )
    .await;
    run(&client, "select create_distributed_table('late', 'id'); alter table late add primary key (id)")
        .await;
    has_ranges(&client, "late_pkey", 2).await;

    for (call, code, text) in [
        ("create_distributed_table('ads', 'id')", "42P16", "already distributed"),
        ("create_distributed_table('other', 'id')", "0A000", "cannot create constraint on \"other\""),
        ("create_distributed_table('other', 'id', colocate_with => 'ads')", "42804", "cannot colocate"),
        ("create_distributed_table('other', 'id', colocate_with => 'countries')", "55000", "not distributed"),
        ("create_distributed_table('other', 'big', 'hash', 'ads', 4)", "22023", "at the same time"),
        ("create_distributed_table('other', 'id', shard_count => 0)", "22023", "valid range"),
        ("create_distributed_table('other', 'id', 'append')", "0A000", "append"),
        ("create_distributed_table('other')", "42883", "does not take"),
        ("create_distributed_table('other', null)", "22004", "distribution_column"),
        ("create_reference_table('nowhere')", "42P01", "nowhere"),
        ("create_reference_table('other'), 1", "0A000", "beside other columns"),
        ("undistribute_table('other')", "55000", "not distributed"),
    ] {
        refused(&client, &format!("select {call}"), code, text).await;
    }
    refused(&client, "create unique index on ads (id)", "0A000", "cannot create constraint").await;
    refused(&client, "alter table late drop column id", "2BP01", "distribution column").await;

    run(&client, "select undistribute_table('ads'); set citus.shard_count = 3").await;
    run(&client, "select create_distributed_table('ads', 'company_id', colocate_with => 'none')").await;
    has_ranges(&client, "ads_pkey", 3).await;
    let shown = rows(&client, "show create table ads").await;
    assert!(
        shown.contains("('public.ads', 'company_id', colocate_with => 'none', shard_count => 3)"),
        "{shown}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn interleaved_tables_refer_to_their_parent_and_split_with_it() {
    let (_demo, client) = start(&["--split-bytes", "300000"]).await;
    let schema = "create table singers (singer text primary key);
        create table albums (singer text, album int, primary key (singer, album)) interleave in parent singers on delete cascade;
        create table songs (singer text, album int, song int, words text) primary key (singer, album, song), interleave in parent albums;
        create table notes (who text, n int, primary key (who, n)) interleave in singers (who);
        insert into singers select to_char(i, 'FM000') from generate_series(1, 40) i;
        insert into albums select singer, 1 from singers; insert into notes values ('nobody', 1)";
    run(&client, schema).await;
    refused(&client, "insert into albums values ('nobody', 1)", "23503", "foreign key").await;
    run(&client, "delete from singers where singer = '040'").await;
    assert_eq!(rows(&client, "select count(*) from albums").await, "39");

    run(
        &client,
        "insert into songs select singer, 1, i, repeat('la', 200) from albums, generate_series(1, 50) i",
    )
    .await;
    refused(&client, "delete from singers where singer = '001'", "23503", "songs").await;
    let group = "select table_name, group_columns from meridian_catalog.tables where group_id = 'singers'::regclass order by 1";
    assert_eq!(rows(&client, group).await, "albums|{singer}\nnotes|{who}\nsingers|{singer}\nsongs|{singer}");

    // Only the songs grow, and they split while they are in use. A singer's name takes six bytes of a key, and no boundary is longer.
    let alike = "select count(*) = 4 and min(ranges) >= 3 and min(ranges) = max(ranges) and bool_and(are_whole)
        and (select count(*) < 2000 from songs) from (
        select count(*) ranges, bool_and(start_key ~ '\\((0|6) bytes\\)') are_whole from meridian_catalog.table_ranges
        where database = 'plain' group by table_name) t";
    becomes(&client, alike, "t").await;

    for name in ["notes", "songs"] {
        let shown = table(&client, &format!("show create table {name}")).await;
        assert!(shown[0][1].contains("INTERLEAVE IN") && !shown[0][1].contains("FOREIGN"), "{shown:?}");
        run(&client, &format!("drop table {name}; {}", shown[0][1])).await;
        assert_eq!(table(&client, &format!("show create table {name}")).await, shown);
    }
    becomes(&client, alike, "t").await;

    for (columns, text) in [
        ("n int, singer text, primary key (n, singer)", "must begin with (singer)"),
        ("singer int primary key", "of the types (text)"),
        ("singer text", "both need a primary key"),
        ("singer text primary key using hash", "takes its hash from its parent"),
    ] {
        refused(
            &client,
            &format!("create table bad ({columns}) interleave in parent singers"),
            "42P16",
            text,
        )
        .await;
    }
}
