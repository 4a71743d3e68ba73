//! Isolated tenants, the wishes of tables and indexes, SHOW PLACEMENT, and the load of each tenant.

use crate::cut_off::{answer, connect};
use crate::demo::Demo;
use crate::sql::{WarnedClient, refused, rows, run};
use crate::together::becomes;
use std::time::Duration;
use tokio_postgres::Client;

const MOVE_WAIT_MAX: Duration = Duration::from_secs(120);
const TENANTS: &str = "select string_agg(concat_ws(' ', table_name, tenant, cell_class, copies, state), ', ' order by table_name) \
    from meridian_catalog.placement where database = current_database() and kind = 'tenant'";

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_gets_ranges_and_copies_of_its_own() {
    let demo = Demo::start();
    let root = connect(&demo.url).await;
    run(&root, "create database plain").await;
    let client = connect(&demo.url.replace("/app?", "/plain?")).await;
    for table in ["orders", "items"] {
        run(
            &client,
            &format!("create table {table} (tenant int8, id int8, body text, primary key (tenant, id))"),
        )
        .await;
    }
    run(&client, "select create_distributed_table('orders', 'tenant', shard_count => 1)").await;
    run(&client, "select create_distributed_table('items', 'tenant', colocate_with => 'orders')").await;
    run(&client, "insert into orders select t, i, '' from generate_series(6, 8) t, generate_series(1, 5) i")
        .await;

    wrong_calls_are_refused(&client).await;
    its_range_holds_no_other_tenant(&client).await;
    it_is_placed_and_released(&client).await;
    tables_and_indexes_wish_for_copies(&client).await;
    statements_count_for_their_tenant(&client).await;
    it_outlasts_a_new_number_of_shards(&client).await;
    the_end_of_an_isolation_is_announced(&WarnedClient::connect(&demo.url.replace("/app?", "/plain?")).await)
        .await;

    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let [home, abroad] = [0, 1].map(|region| demo.urls[region].replace("/app?", "/vault?"));
    a_restricted_tenant_is_named_only_at_home(&connect(&home).await, &connect(&abroad).await).await;
    nor_in_another_database(&connect(&demo.urls[0]).await).await;

    let relocate = r#"alter table files set locality regional by table in "us-east""#;
    assert!(
        rows(&connect(&home).await, &format!("explain {relocate}")).await.contains("lose their isolation")
    );
    let warnings =
        WarnedClient::connect(&abroad).await.warnings_of("select undistribute_table('files')").await;
    assert!(warnings.ends_with("Affected tenants: any in region \"eu-west\"."), "{warnings}");
}

async fn wrong_calls_are_refused(client: &Client) {
    run(client, "create table alone (id int primary key, v int)").await;
    for (call, code, text) in [
        ("isolate_tenant_to_new_shard('orders', 7)", "0A000", "has colocated tables"),
        ("isolate_tenant_to_new_shard('alone', 7)", "0A000", "not distributed"),
        ("isolate_tenant_to_new_shard('orders', 'seven', 'CASCADE')", "22P02", "seven"),
        ("isolate_tenant_to_new_shard('orders', 7, 'CASCADE', 'by_post')", "22P02", "by_post"),
        ("meridian_place_tenant('orders', 7, copies => 4)", "22023", "3, 5, 6 or 7"),
        ("meridian_place_tenant('orders', 7, 'No Name')", "22023", "invalid class"),
    ] {
        refused(client, &format!("select {call}"), code, text).await;
    }
    assert_eq!(rows(client, "select isolate_tenant_to_new_shard('orders', null, 'CASCADE')").await, "NULL");
    assert_eq!(rows(client, TENANTS).await, "NULL");
}

async fn its_range_holds_no_other_tenant(client: &Client) {
    let isolate =
        "select isolate_tenant_to_new_shard('orders', 7, 'CASCADE', shard_transfer_mode => 'force_logical')";
    let range = rows(client, isolate).await;
    becomes(client, TENANTS, "items 7 met, orders 7 met").await;
    refused(client, isolate, "55000", "already been isolated").await;

    // Its neighbours get 200 kB, and then it gets 12. The values must not compress.
    let noise =
        |bytes: u32| format!("(select string_agg(md5(i::text), '') from generate_series(1, {bytes} / 32) i)");
    run(client, &format!("insert into orders select t, 0, {} from unnest(array[6, 8]) t", noise(100_000)))
        .await;
    run(client, &format!("insert into orders values (7, 0, {})", noise(12_000))).await;
    becomes(
        client,
        &format!("select bytes / 10000 from meridian_catalog.ranges where range_id = {range}"),
        "1",
    )
    .await;
    assert_eq!(
        rows(client, "select tenant, count(*) from orders group by 1 order by 1").await,
        "6|6\n7|6\n8|6"
    );

    run(client, "create table notes (id int8, tenant int8, primary key (id, tenant))").await;
    run(client, "select create_distributed_table('notes', 'tenant', colocate_with => 'orders')").await;
    becomes(client, TENANTS, "items 7 met, notes 7 met, orders 7 met").await;
    run(client, "drop table notes; alter table items alter body type varchar(10) using left(body, 10)").await;
    becomes(client, TENANTS, "items 7 met, orders 7 met").await;
}

async fn it_is_placed_and_released(client: &Client) {
    let range = rows(client, "select meridian_place_tenant('items', '7', copies => 5)").await;
    becomes(client, TENANTS, "items 7 5 met, orders 7 5 met").await;
    let copies = "select string_agg(distinct cardinality(replicas) || ' ' || (range_id = RANGE), ', ') \
        from meridian_catalog.table_ranges where table_id = 'items'::regclass";
    becomes(client, &copies.replace("RANGE", &range), "3 false, 5 true").await;

    run(client, "select meridian_place_tenant('orders', 7, 'gold', 5)").await;
    becomes(client, TENANTS, "items 7 gold 5 unmet, orders 7 gold 5 unmet").await;
    // A move for balance can begin at any time, and hides the reason while it lasts.
    let settled = async {
        loop {
            let shown = rows(client, "show placement for table orders").await;
            if !shown.contains("|moving|") {
                return shown;
            }
        }
    };
    let shown = tokio::time::timeout(MOVE_WAIT_MAX, settled).await.expect("the moves end");
    assert!(
        shown.ends_with("0 of 5 copies lie on cells of the class \"gold\": 0 live cells have that class"),
        "{shown}"
    );

    run(client, "create role keeper; alter table orders owner to keeper; alter table items owner to keeper; set role keeper").await;
    refused(client, "select meridian_place_tenant('orders', 7)", "42501", "must be superuser").await;
    refused(client, "select meridian_release_tenant('orders', 7)", "42501", "must be superuser").await;
    run(client, "reset role").await;
    assert_eq!(
        answer(client, "select meridian_release_tenant('orders', t) from generate_series(7, 8) t").await,
        "t f"
    );
    becomes(client, TENANTS, "NULL").await;
}

async fn tables_and_indexes_wish_for_copies(client: &Client) {
    run(client, "create index by_v on alone (v); insert into alone values (1, 1)").await;
    refused(client, "alter table alone set copies 2", "22023", "3, 5, 6 or 7").await;
    let plan = rows(client, "explain alter index by_v set copies 5").await;
    assert!(plan.starts_with("Moves ") && plan.contains("of plain/primary"), "{plan}");

    let plan = rows(client, "explain alter table alone set columnar replica 1").await;
    assert!(plan.starts_with("Builds columnar replicas from 1 row of \"alone\""), "{plan}");

    run(client, "alter index by_v set copies 5; alter table alone set cell class 'gold'").await;
    let wishes = "select string_agg(concat_ws(' ', kind, index_name, cell_class, copies, state), ', ' order by kind) \
        from meridian_catalog.placement where table_id = 'alone'::regclass";
    becomes(client, wishes, "index by_v gold 5 unmet, table gold unmet").await;
    run(client, "alter table alone set cell class default").await;
    becomes(client, wishes, "index by_v 5 met").await;
    assert!(rows(client, "show create table alone").await.contains("ALTER INDEX public.by_v SET COPIES 5"));
}

async fn statements_count_for_their_tenant(client: &Client) {
    let prepared =
        client.prepare("select count(*) from orders where tenant = $1").await.expect("a statement");
    for _ in 0..3 {
        client.query(&prepared, &[&41i64]).await.expect("rows");
    }
    for sql in [
        "insert into items (tenant, id) values (41, 1)",
        "update items set body = 'x' where id = 1 and tenant = 41",
        "select from orders join items using (tenant, id) where orders.tenant = 42",
        "select from orders where tenant > 42",
    ] {
        run(client, sql).await;
    }

    let counts = "select tenant_attribute, read_count_in_this_period + read_count_in_last_period, \
        query_count_in_this_period + query_count_in_last_period, cpu_usage_in_this_period + cpu_usage_in_last_period > 0 \
        from citus_stat_tenants join citus_tables using (colocation_id) \
        where tenant_attribute like '4_' and table_name = 'orders'::regclass order by 1";
    assert_eq!(rows(client, counts).await, "41|3|5|t\n42|1|1|t");
    let hot =
        "select table_name, statements_per_second > 0 from meridian_catalog.hot_tenants where tenant = '41'";
    assert_eq!(rows(client, hot).await, "orders|t");
}

async fn it_outlasts_a_new_number_of_shards(client: &Client) {
    run(client, "select isolate_tenant_to_new_shard('orders', 8, 'CASCADE')").await;
    run(client, "select alter_distributed_table('orders', shard_count => 2)").await;
    becomes(client, TENANTS, "items 8 met, orders 8 met").await;
    refused(
        client,
        "select isolate_tenant_to_new_shard('orders', 8, 'CASCADE')",
        "55000",
        "already been isolated",
    )
    .await;
    assert_eq!(rows(client, "select count(*) from orders where tenant = 8").await, "6");
}

async fn the_end_of_an_isolation_is_announced(session: &WarnedClient) {
    let client = &session.client;
    run(client, "create policy module spread from builtin 'hash-buckets' with (buckets = 4)").await;
    for (change, tables) in [
        ("select alter_distributed_table('orders', shard_count => 3)", 0),
        ("alter table orders add note text", 0),
        ("select alter_distributed_table('orders', 'id')", 1),
        ("alter table orders set shard by spread(id)", 1),
        ("alter table orders set shard by spread(tenant)", 2),
    ] {
        let warnings = session.warnings_of(&format!("begin; {change}; rollback")).await;
        assert_eq!(warnings.matches("Affected tenants: 8.").count(), tables, "{change}: {warnings}");
    }

    run(client, "alter table orders set shard by spread(tenant)").await;
    let warnings = session.warnings_of("begin; alter table orders drop shard by; rollback").await;
    assert!(warnings.contains("no longer co-located") && !warnings.contains("isolation"), "{warnings}");
}

async fn a_restricted_tenant_is_named_only_at_home(home: &Client, abroad: &Client) {
    run(home, "create table files (tenant text, id int, primary key (tenant, id))").await;
    run(home, "select create_distributed_table('files', 'tenant', shard_count => 1)").await;
    run(home, "insert into files values ('acme', 1)").await;
    run(abroad, "select isolate_tenant_to_new_shard('files', 'acme')").await;
    becomes(home, TENANTS, "files acme met").await;
    becomes(abroad, TENANTS, "files met").await;

    let hot = "select coalesce(tenant, 'kept') from meridian_catalog.hot_tenants where database = 'vault' and router_region = 'eu-west'";
    assert_eq!((answer(home, hot).await, answer(abroad, hot).await), ("acme".to_owned(), "kept".to_owned()));
}

async fn nor_in_another_database(at_home: &Client) {
    for view in ["placement", "hot_tenants"] {
        let named = format!(
            "select count(*) > 0, count(tenant) from meridian_catalog.{view} where database = 'vault'"
        );
        assert_eq!(rows(at_home, &named).await, "t|0", "{view}");
    }
}
