//! Joins and groups run in several cells at once, and give the answers of the gateway.

use super::cluster::Cluster;
use super::demo::Demo;
use super::sql::{confine_to_own_regions, refused, rows, run};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

/// Keys have NULLs and duplicates, and each side has some that the other lacks.
const TABLES: &str = r#"
    create table a (id int primary key, k int, t text, pad text) locality regional by table in "us-east";
    create table b (id int, n int, k bigint, t varchar, pad text, primary key (id, n)) locality regional by table in "us-east";
    insert into a select i, nullif(i % 50, 0), nullif('t' || i % 7, 't0'), repeat('-', 1000) from generate_series(1, 400) i;
    insert into b select 100 + i / 2 * 2, i, nullif(20 + i % 60, 21), 't' || i % 9, repeat('-', 1000) from generate_series(1, 400) i"#;
const FURTHER_TABLES: &str = r#"
    create policy module buckets from builtin 'hash-buckets';
    create table sa (id int primary key, k int, pad text) shard by buckets(id);
    create table sb (n int, id int, k bigint, pad text, primary key (n, id)) shard by buckets(id);
    create table ra (id int, k int) locality regional by row;
    create table rb (id int, k bigint) locality regional by row;
    create table near (id int primary key, k bigint);
    create table everywhere (id int primary key, k bigint) locality global;
    insert into sa select id, k, pad from a;
    insert into sb select n, id, k, pad from b;
    insert into ra (meridian_region, id, k)
        select (array['eu-west', 'us-east', 'ap-south'])[1 + id % 3]::meridian_internal_region, id, k from a;
    insert into rb (meridian_region, id, k)
        select (array['eu-west', 'us-east'])[1 + n % 2]::meridian_internal_region, n, k from b;
    insert into near select i, nullif(i % 12 * 5, 10) from generate_series(1, 30) i;
    insert into everywhere select * from near"#;
const SPLIT_BYTES: [&str; 2] = ["--split-bytes", "100000"];
const SHUFFLED: &str = "select count(*), sum(a.id * b.n) from a join b on a.k = b.k";
/// Forty copies of a mebibyte: `random` keeps what is above the join at the gateway.
const LARGE: &str = "select body, random() from texts t join a on t.id = sign(a.id)::int where a.id <= 40";
const ASK_AGAIN: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(120);

#[tokio::test(flavor = "multi_thread")]
async fn slices_give_the_answers_of_the_gateway() {
    let demo = Demo::start_with(&SPLIT_BYTES);
    let app = connect(&demo.url).await.unwrap();
    run(&app, r#"create database shop primary region "eu-west" regions "us-east", "ap-south""#).await;
    let open = async |n: usize| connect(&demo.urls[n].replace("/app?", "/shop?")).await.unwrap();
    let (eu, us) = (open(0).await, open(1).await);
    run(&us, TABLES).await;
    run(&eu, FURTHER_TABLES).await;
    await_ranges(&eu, &["a", "b", "sa", "sb"]).await;

    joins_of_every_kind(&eu).await;
    the_gateway_finishes(&eu).await;
    the_gateway_finishes(&us).await;
    slices_see_the_writes_of_their_transaction(&eu).await;
    explain_shows_each_cell(&us).await;
    a_cancelled_shuffle_frees_its_places(&eu, &us).await;
    rows_that_may_travel_go_to_those_that_may_not(&eu, &us).await;
    a_database_without_regions(&app).await;
}

async fn becomes_true(client: &Client, sql: &str) {
    let asked = async {
        while rows(client, sql).await != "t" {
            tokio::time::sleep(ASK_AGAIN).await;
        }
    };
    tokio::time::timeout(WAIT_MAX, asked).await.unwrap_or_else(|_| panic!("never true: {sql}"));
}

async fn await_ranges(client: &Client, tables: &[&str]) {
    for table in tables {
        let ranges =
            format!("select count(*) from meridian_catalog.table_ranges where table_name = '{table}'");
        becomes_true(client, &format!("select ({ranges}) >= 3")).await;
    }
}

/// The query gives what the gateway gives alone, cells complete it, and its plan has a line that ends in `shown`.
async fn agrees(client: &Client, exchanges: &str, shown: &str, sql: &str) -> String {
    run(client, "set meridian.fragments = off").await;
    let expected = rows(client, sql).await;

    run(client, &format!("reset meridian.fragments; set meridian.exchanges = {exchanges}")).await;
    let plan = rows(client, &format!("explain (analyze, distsql) {sql}")).await;
    assert_eq!(rows(client, sql).await, expected, "{sql}\n{plan}");
    assert!(plan.lines().any(|line| line.ends_with(shown)), "no {shown}: {sql}\n{plan}");
    assert!(plan.contains("In Cells: ") && !plan.contains("Taken Over"), "{sql}\n{plan}");
    plan
}

async fn joins_of_every_kind(eu: &Client) {
    let by_region = "x.k = y.k and x.meridian_region = y.meridian_region";
    run(eu, "set enable_nestloop = off").await;
    for (exchanges, method, left, right, on) in [
        ("shuffle", "co-located", "a", "b", "x.id = y.id"),
        ("shuffle", "co-located", "sa", "sb", "x.id = y.id and x.k <> y.k"),
        ("shuffle", "co-located", "ra", "rb", by_region),
        ("broadcast", "co-located", "ra", "everywhere", "x.k = y.k"),
        ("broadcast", "broadcast", "a", "near", "x.k = y.k"),
        ("broadcast", "broadcast", "ra", "near", "x.k = y.k and x.id > y.id"),
        ("shuffle", "shuffle", "a", "b", "x.k = y.k and x.t = y.t"),
        ("shuffle", "shuffle", "ra", "b", "x.k + 1 = y.k"),
    ] {
        let shown = format!("Distribution: {method}");
        // A side that every slice has whole cannot be one of a full join.
        let has_whole_side = exchanges == "broadcast";
        for kind in ["inner", "left", "full"].into_iter().filter(|kind| *kind != "full" || !has_whole_side) {
            let sql = format!(
                "select x.id, y.id, y.k from {left} x {kind} join {right} y on {on} order by 1, 2, 3"
            );
            agrees(eu, exchanges, &shown, &sql).await;
        }
        for test in ["exists", "not exists"] {
            let sql = format!(
                "select x.id from {left} x where {test} (select from {right} y where {on}) order by 1"
            );
            agrees(eu, exchanges, &shown, &sql).await;
        }
    }

    for (method, sql) in [
        ("broadcast", "select id from a where k not in (select k from b where k is not null) order by 1"),
        ("broadcast", "select count(*) from a where k not in (select k from b)"),
        (
            "broadcast",
            "select count(*) from ra join (select * from everywhere order by id limit 7) e using (k)",
        ),
        ("shuffle", "select b.id, count(*) from a left join b using (id) group by 1 order by 1"),
        ("shuffle", "select a.id, count(*) from a full join b on a.id = b.id group by 1 order by 1"),
    ] {
        agrees(eu, "shuffle", &format!("Distribution: {method}"), sql).await;
    }

    run(eu, "reset enable_nestloop; set enable_hashjoin = off; create index on rb (k)").await;
    let looked_up = format!("select count(*), sum(y.id) from ra x left join rb y on {by_region}");
    assert!(agrees(eu, "broadcast", "Distribution: co-located", &looked_up).await.contains("Lookup"));
    run(eu, "reset enable_hashjoin").await;
}

async fn the_gateway_finishes(client: &Client) {
    let join = "from a join b using (id)";
    for (exchanges, shown, sql) in [
        (
            "broadcast",
            "states of groups",
            format!("select a.t, avg(b.k), min(b.t), count(*) {join} group by 1 order by 1"),
        ),
        ("broadcast", "states of groups", format!("select count(*), max(n) {join} where a.k > 1000")),
        ("broadcast", "states of groups", format!("select count(*) {join} where id > 150 and id <= 350")),
        ("broadcast", ", then gateway", format!("select count(*) from (select distinct a.k {join}) d")),
        (
            "broadcast",
            ", then gateway",
            format!("select count(*) from (select n {join} limit 170 offset 100) l"),
        ),
        ("broadcast", ", then gateway", format!("select a.k, n {join} order by 1 desc, 2 limit 9 offset 3")),
        (
            "broadcast",
            "co-located",
            format!("select id, array_agg(n order by n) {join} group by 1 order by 1"),
        ),
        (
            "broadcast",
            "co-located",
            "select n, rank() over (partition by id order by k) from b order by 1".into(),
        ),
        ("shuffle", "shuffle", "select k, count(distinct t) from b group by 1 order by 1".into()),
        ("shuffle", "shuffle", "select n, sum(id) over (partition by k order by n) from b order by 1".into()),
        ("shuffle", "shuffle", "select count(*) from (select distinct k, t from a) d".into()),
        (
            "shuffle",
            "shuffle",
            "select a.t, count(distinct n) from a join b on a.k = b.k group by 1 order by 1".into(),
        ),
    ] {
        agrees(client, exchanges, shown, &sql).await;
    }
    refused(client, "select sum(1 / (a.k - b.k)) from a join b on a.k = b.k", "22012", "division by zero")
        .await;
}

async fn slices_see_the_writes_of_their_transaction(eu: &Client) {
    let before = rows(eu, SHUFFLED).await;
    run(eu, "begin; delete from a where id % 5 = 0; insert into b values (1, 1, 30)").await;
    agrees(eu, "shuffle", "Distribution: shuffle", SHUFFLED).await;
    assert_ne!(rows(eu, SHUFFLED).await, before);
    run(eu, "rollback").await;

    let of_region =
        "select count(*) from ra join rb using (k, meridian_region) where meridian_region::text = $1";
    let prepared = eu.prepare(of_region).await.unwrap();
    for region in ["us-east", "ap-south"] {
        let count: i64 = eu.query_one(&prepared, &[&region]).await.unwrap().get(0);
        let alone = of_region.replace("$1", &format!("'{region}'"));
        let alone = rows(eu, &format!("begin; set local meridian.fragments = off; {alone}; commit")).await;
        assert_eq!(count.to_string(), alone);
    }
}

async fn explain_shows_each_cell(us: &Client) {
    let plan = agrees(us, "shuffle", "Slices: by hash", SHUFFLED).await;
    assert_eq!(plan.matches("Exchange: shuffle from us-east to us-east: ").count(), 2, "{plan}");
    let of_top = plan.lines().find(|line| line.contains("In Cells: ")).unwrap();
    assert_eq!(
        (of_top.matches(" in us-east (time=").count(), of_top.matches("sent=").count()),
        (3, 3),
        "{plan}"
    );

    let plan = agrees(
        us,
        "shuffle",
        "Slices: by the ranges of b",
        "select count(distinct k) from b group by id order by 1",
    )
    .await;
    assert!(!plan.lines().find(|line| line.contains(" on b")).unwrap().contains("loops=1)"), "{plan}");

    run(us, "reset meridian.exchanges").await;
    assert!(
        !rows(us, &format!("explain (distsql) {SHUFFLED}")).await.contains("fragment"),
        "small tables stay here"
    );
}

async fn a_cancelled_shuffle_frees_its_places(eu: &Client, us: &Client) {
    let endless = "select count(*) from a x join a y on x.t = y.t join b z on x.t = z.t join b w on x.t = w.t
        join a v on v.t = x.t where x.id + y.id + v.id <> z.n * w.n";
    run(eu, "set meridian.exchanges = shuffle").await;
    assert!(rows(eu, &format!("explain (distsql) {endless}")).await.contains("Distribution: shuffle"));
    let pid = rows(eu, "select pg_backend_pid()").await;

    // Each would take a place in every cell for good.
    for _ in 0..txn::READING_TASKS_MAX {
        let since = rows(eu, "select extract(epoch from clock_timestamp())").await;
        let cancel = format!(
            "select pg_cancel_backend(pid) from pg_stat_activity
             where pid = {pid} and extract(epoch from query_start) > {since} and query_start < now() - interval '1 s'"
        );
        tokio::join!(refused(eu, endless, "57014", "user request"), becomes_true(us, &cancel));
    }
    agrees(eu, "shuffle", "Distribution: shuffle", SHUFFLED).await;
}

async fn rows_that_may_travel_go_to_those_that_may_not(eu: &Client, us: &Client) {
    let module = "builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = 'iban')";
    confine_to_own_regions(us, "shop").await;
    run(us, &format!("create policy module by_country from {module}")).await;
    run(us, "create table people (k int, land text, iban text) residency by_country(land)").await;
    run(us, "insert into people values (5, 'US', 'i1'), (15, 'DE', 'i2'), (16, 'US', 'i3')").await;

    for from in ["people join near using (k)", "near join people using (k)"] {
        let plan = agrees(
            eu,
            "shuffle",
            "Distribution: broadcast",
            &format!("select count(*), max(land) from {from}"),
        )
        .await;
        assert!(
            plan.contains("Crosses: from eu-west to us-east: ") && !plan.contains("Exchange: shuffle"),
            "{plan}"
        );
        refused(eu, &format!("select max(iban) from {from}"), "42501", "iban").await;
    }

    // Look-ups ask for no column that must stay.
    run(us, "create index on people (k)").await;
    run(eu, "set enable_hashjoin = off").await;
    let looked_up = "select max(land) from ra left join people using (k, meridian_region)";
    assert!(agrees(eu, "shuffle", "Distribution: co-located", looked_up).await.contains("Lookup"));
}

async fn a_database_without_regions(app: &Client) {
    run(app, &TABLES.replace(r#" locality regional by table in "us-east""#, "")).await;
    agrees(app, "shuffle", "Distribution: co-located", "select count(*) from a left join b using (id)").await;
    agrees(app, "shuffle", "Distribution: shuffle", SHUFFLED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn distributed_tables_are_joined_bucket_by_bucket() {
    let demo = Demo::start();
    let app = connect(&demo.url).await.unwrap();
    run(&app, &TABLES.replace(r#" locality regional by table in "us-east""#, "")).await;
    run(&app, "create table c (id int primary key); insert into c select id from a where id % 3 = 0").await;
    for (table, shards) in [("a", 4), ("b", 4), ("c", 3)] {
        run(&app, &format!("select create_distributed_table('{table}', 'id', shard_count => {shards})"))
            .await;
    }
    await_ranges(&app, &["a", "b"]).await;

    run(&app, "set enable_nestloop = off").await;
    for (method, from) in [
        ("co-located", "a full join b using (id)"),
        ("co-located", "a join b using (id) where id between 120 and 300"),
        ("co-located", "a left join b using (id) where id in (1, 102, 104, 106, 108)"),
        ("shuffle", "a full join c using (id)"),
    ] {
        let sql = format!("select count(*), sum(id) from {from}");
        let plan = agrees(&app, "shuffle", &format!("Distribution: {method}"), &sql).await;
        assert!(!plan.lines().find(|line| line.contains("Scan")).unwrap().contains("loops=1)"), "{plan}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_that_dies_is_not_noticed_until_rows_have_left() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut cluster = Cluster::create(dir.path(), &SPLIT_BYTES).await;
    let root = cluster.connect("eu-west", "app").await;
    becomes_true(&root, "select count(*) = 9 from meridian_catalog.cells where state = 'live'").await;
    run(&root, r#"create database shop primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (eu, us) = (cluster.connect("eu-west", "shop").await, cluster.connect("us-east", "shop").await);
    run(&us, TABLES).await;
    run(&us, r#"create table texts (id int primary key, body text) locality regional by table in "us-east""#)
        .await;
    run(&us, "insert into texts values (1, repeat('x', 1 << 20))").await;

    // Every cell of the region runs one of its fragments, which take a while.
    let slow =
        "select count(*) from a x join a y on x.t = y.t join b z on x.t = z.t where x.id + y.id <> z.n";
    run(&eu, "set meridian.exchanges = shuffle").await;
    let (expected, pid) = (rows(&eu, slow).await, rows(&eu, "select pg_backend_pid()").await);
    let kill = async {
        becomes_true(&root, &format!("select query = '{slow}' from pg_stat_activity where pid = {pid}"))
            .await;
        cluster.kill_cell("us-east-b");
    };
    assert_eq!(tokio::join!(rows(&eu, slow), kill).0, expected);
    assert_eq!(rows(&eu, slow).await, expected);

    run(&eu, &format!("set meridian.exchanges = off; begin; declare whole cursor for {LARGE}")).await;
    assert_eq!(eu.execute("move all in whole", &[]).await.unwrap(), 40);
    run(&eu, &format!("declare cut cursor for {LARGE}; move 1 in cut")).await;
    ["us-east-a", "us-east-c"].into_iter().for_each(|name| cluster.kill_cell(name));
    refused(&eu, "move all in cut", "40001", "").await;
}
