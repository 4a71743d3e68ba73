//! POSTGRES_VERSION: who inherits it, and when ALTER DATABASE refuses. `tests/sql/*.pg18.slt` cover what a database of 18 answers.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};

const VERSIONS: &str =
    "select name, postgres_version from meridian_catalog.databases where name like 'v%' order by 1";
const SHOWN: &str = "select current_setting('server_version_num'), left(version(), 13)";
const NOT_NULLS: &str = "select conname from pg_constraint where contype = 'n'";
const ACCESS: &str = "select relacl, defaclacl, (select count(*) from pg_roles where rolname = 'pg_maintain')
    from pg_class, pg_default_acl where relname = 't'";

#[tokio::test(flavor = "multi_thread")]
async fn a_database_changes_its_version_only_if_its_sql_keeps_its_meaning() {
    let demo = Demo::start();
    let admin = session(&demo, 1, "app").await.0;
    refused(&admin, "create database v16 postgres_version 16", "22023", "15 or 18").await;
    run(&admin, "create database v1").await;

    let own = session(&demo, 0, "v1").await.0;
    run(
        &own,
        "create table t (id serial constraint dropped not null);
         create function pg_get_sequence_data(regclass) returns text return 'mine';
         create view kept as select pg_get_sequence_data('t_id_seq'::regclass) as answer;
         create view locales as select daticulocale from pg_database;
         create function caller() returns text language plpgsql as $$ begin return pg_get_sequence_data('t_id_seq'); end $$",
    )
    .await;
    assert_eq!(rows(&own, SHOWN).await, "150008|PostgreSQL 15");
    assert_eq!(rows(&own, "select caller()").await, "mine");
    assert_eq!(rows(&own, NOT_NULLS).await, "");
    refused(&own, "show scram_iterations", "42704", "scram_iterations").await;

    // A session at another router stands in the way, and then each object does.
    let upgrade = "alter database v1 postgres_version 18";
    refused(&admin, upgrade, "55006", "other users").await;
    let error = own.batch_execute(upgrade).await.unwrap_err();
    let detail = error.as_db_error().and_then(|error| error.detail()).unwrap_or_default();
    assert!(detail.contains("function public.caller() calls pg_get_sequence_data"), "{detail}");
    assert!(detail.contains("view public.locales reads pg_database.daticulocale"), "{detail}");
    assert!(!detail.contains("kept"), "{detail}");

    run(&own, "drop view locales; drop function caller").await;
    run(&own, upgrade).await;
    assert_eq!(rows(&own, SHOWN).await, "180006|PostgreSQL 18");
    assert_eq!(rows(&own, NOT_NULLS).await, "t_id_not_null");
    assert_eq!(rows(&own, "select * from kept").await, "mine");
    assert_eq!(rows(&own, "select * from pg_get_sequence_data('t_id_seq')").await, "1|f");

    run(&admin, "create database v2 template v1").await;
    refused(&admin, "create database v3 template v1 postgres_version 15", "22023", "template").await;
    run(&admin, "create database v3").await;
    run(&admin, "alter database postgres postgres_version 18").await;
    run(&admin, "create database v4").await;
    assert_eq!(rows(&admin, VERSIONS).await, "v1|18\nv2|18\nv3|15\nv4|18");

    let downgrade = "alter database v1 postgres_version 15";
    run(&own, "create view positions as select last_value from pg_catalog.pg_get_sequence_data('t_id_seq')")
        .await;
    refused(&own, downgrade, "55000", "would break").await;
    run(&own, "drop view positions").await;
    for columns in ["a int, b int as (a) virtual", "a int4range, b int4range, unique (a, b without overlaps)"]
    {
        run(&own, &format!("create table of_18 ({columns})")).await;
        refused(&own, downgrade, "55000", "would break").await;
        run(&own, "drop table of_18").await;
    }
    run(&own, "grant all on t to public; alter default privileges grant all on tables to public").await;
    assert_eq!(
        rows(&own, ACCESS).await,
        "{root=arwdDxtm/root,=arwdDxtm/root}|{=arwdDxtm/root,root=arwdDxtm/root}|1"
    );
    refused(&own, downgrade, "55000", "would break").await;
    run(&own, "revoke maintain on all tables in schema public from public").await;
    run(&own, downgrade).await;
    assert_eq!(rows(&own, NOT_NULLS).await, "");
    run(&own, "grant maintain on t to public").await;
    assert_eq!(
        rows(&own, ACCESS).await,
        "{root=arwdDxt/root,=arwdDxt/root}|{=arwdDxt/root,root=arwdDxt/root}|0"
    );
}
