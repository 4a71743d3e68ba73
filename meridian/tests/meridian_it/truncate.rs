//! TRUNCATE of tables that are large enough to get new indexes. Clients must notice nothing but the missing rows.

use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run, table};
use tokio_postgres::Client;

const TABLES: &str =
    "create table t (id serial primary key, v int unique); comment on index t_v_key is 'kept';
    create table child (id int references t); create table log (n bigint);
    create table tree (id int) partition by list (id); create table one partition of tree for values in (0);
    create table rest partition of tree default";
const FILL: &str = "insert into t (v) select generate_series(1, 1001)";
const INDEXES: &str = "select oid, relname, obj_description(oid, 'pg_class') from pg_class
    where relname in ('t_pkey', 't_v_key') order by 1";

#[tokio::test(flavor = "multi_thread")]
async fn a_large_table_loses_only_its_rows() {
    let demo = Demo::start();
    let scene = Scene::new(&demo, "truncated", "with isolation 'read committed'", TABLES).await;

    definitions_plans_and_history_stay(&scene).await;
    routines_and_triggers_see_each_step(&scene.one).await;
    an_enclosing_statement_checks_its_foreign_key_against_the_emptied_table(&scene.one).await;
    partitions_and_temporary_tables_need_only_the_privilege(&scene).await;
}

async fn definitions_plans_and_history_stay(Scene { one, two, .. }: &Scene) {
    run(one, "alter table t split at values (500)").await;
    run(one, &format!("{FILL}; insert into child values (5)")).await;
    run(two, "prepare find as select id from t where v = 7; execute find").await;
    let (indexes, before) = (rows(two, INDEXES).await, rows(one, "select clock_timestamp()").await);

    run(one, "truncate t restart identity cascade; insert into t (v) values (7)").await;
    assert_eq!(rows(two, "execute find").await, "1");
    assert_eq!(rows(two, INDEXES).await, indexes);
    assert_eq!(rows(two, "table child").await, "");
    assert_eq!(table(one, "show ranges from index t_pkey").await.len(), 2);
    assert_eq!(rows(two, &format!("select count(*) from t as of system time '{before}'")).await, "1001");
    refused(two, "insert into t (v) values (7)", "23505", "t_v_key").await;
    refused(two, "insert into child values (5)", "23503", "child_id_fkey").await;
    run(two, "truncate t, child").await;
}

async fn routines_and_triggers_see_each_step(client: &Client) {
    let triggers = "create function note() returns trigger language plpgsql as
            'begin insert into log select count(*) from t; return null; end';
        create trigger early before truncate on t execute function note();
        create trigger late after truncate on t execute function note()";
    run(client, triggers).await;
    run(client, FILL).await;

    let block = "do 'begin
        begin truncate t cascade; insert into t values (1, 1); perform 1 / 0; exception when division_by_zero then end;
        truncate t cascade; insert into t values (2, 2);
    end'";
    run(client, block).await;
    assert_eq!(rows(client, "table log order by 1").await, "0\n1001");
    assert_eq!(rows(client, "table t").await, "2|2");
}

async fn an_enclosing_statement_checks_its_foreign_key_against_the_emptied_table(client: &Client) {
    let trigger =
        "create function clear() returns trigger language plpgsql as 'begin truncate child; return old; end';
        create trigger clear before delete on t for each row execute function clear()";
    run(client, trigger).await;
    run(client, "insert into child select 2 from generate_series(1, 1001)").await;
    run(client, "delete from t").await;
    assert_eq!(rows(client, "table child").await, "");
}

async fn partitions_and_temporary_tables_need_only_the_privilege(Scene { one, two, .. }: &Scene) {
    run(two, "insert into tree select generate_series(0, 1001)").await;
    run(two, "prepare put as insert into tree values (5); execute put").await;
    run(one, "create temp table brief as table tree").await;
    run(one, "create role cleaner; grant truncate on tree, brief to cleaner").await;

    run(one, "set role cleaner; truncate tree, brief; reset role").await;
    run(two, "execute put").await;
    assert_eq!(rows(one, "table tree union all table brief").await, "5");
}
