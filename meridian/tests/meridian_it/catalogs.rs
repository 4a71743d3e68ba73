//! What `tests/sql/catalogs.slt` cannot show: several statements of one session, and what PostgreSQL answers otherwise.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

#[tokio::test(flavor = "multi_thread")]
async fn a_session_learns_of_its_transaction_its_schema_and_changes_of_the_catalog() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 0, "app").await);

    each_transaction_has_its_own_id(&a).await;
    a_change_gives_a_table_another_xmin(&a).await;
    a_stale_statement_names_the_routine_that_drivers_expect(&a).await;
    what_is_absent_is_refused_by_name(&a).await;

    assert_eq!(rows(&a, "select pg_my_temp_schema()").await, "0");
    run(&a, "create temp table scratch (i int)").await;
    let schema = rows(&a, "select relnamespace from pg_class where oid = 'scratch'::regclass").await;
    let asks = format!("select pg_my_temp_schema() = {schema}, pg_is_other_temp_schema({schema})");
    assert_eq!(rows(&a, &asks).await, "t|f");
    assert_eq!(rows(&b, &asks).await, "f|t");
}

async fn each_transaction_has_its_own_id(client: &Client) {
    let asks = client.prepare("select txid_current()").await.unwrap();
    let id = async || client.query_one(&asks, &[]).await.unwrap().get::<_, i64>(0);
    let alone = [id().await, id().await, id().await, id().await];
    assert!(alone.is_sorted_by(|earlier, later| earlier < later), "{alone:?}");

    run(client, "begin").await;
    let in_block = id().await;
    assert_eq!(id().await, in_block);
    run(client, "rollback").await;
    assert!(alone[3] < in_block && in_block < id().await);
}

async fn a_change_gives_a_table_another_xmin(client: &Client) {
    let asks = "select xmin from pg_class where relname = 'watched'";
    run(client, "create table watched (i int)").await;
    let before = rows(client, asks).await;
    run(client, "alter table watched rename i to j").await;
    assert_ne!(rows(client, asks).await, before);
}

async fn a_stale_statement_names_the_routine_that_drivers_expect(client: &Client) {
    run(client, "create table widened (i int)").await;
    let all = client.prepare("select * from widened").await.unwrap();
    run(client, "alter table widened add j int").await;
    let error = client.query(&all, &[]).await.unwrap_err();
    assert_eq!(error.as_db_error().and_then(|said| said.routine()), Some("RevalidateCachedQuery"));
}

async fn what_is_absent_is_refused_by_name(client: &Client) {
    for (sql, text) in [
        ("select cmin from watched", "system column \"cmin\""),
        ("delete from watched w returning w.xmax", "system column \"xmax\""),
        ("with gone as (delete from watched where current of c) select 1", "WHERE CURRENT OF"),
        ("select set_config('a.t', '2', true), (select current_setting('a.t') from watched)", "set_config"),
        (
            "select case when set_config('a.t', '2', true) > '' then (select current_user from watched) end",
            "set_config",
        ),
        ("select lo_create(0)", "large objects"),
        ("select pg_catalog.lo_get(1)", "large objects"),
        ("grant select on large object 1 to public", "LARGE OBJECT"),
        ("drop function if exists lower(text)", "built in"),
        ("create function one() returns int language c as 'one'", "LANGUAGE c"),
        ("create table zones (shape public.geometry(Polygon, 4326))", "PostGIS"),
        ("create event trigger e on sql_drop execute function f()", "CREATE EVENT TRIGGER"),
    ] {
        refused(client, sql, "0A000", text).await;
    }
    let listed = "select count(*) from pg_proc where proname in ('lo_create', 'to_ascii')";
    assert_eq!(rows(client, listed).await, "0");
}
