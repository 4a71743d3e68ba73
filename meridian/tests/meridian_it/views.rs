//! Views and statements with several writes, where one session is not enough to show it: races, rights, plans and regions.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

/// Three sessions at different routers, in a database of their own with the table `t`.
struct Scene {
    one: Client,
    two: Client,
    watcher: Client,
    pids: [String; 2],
}

impl Scene {
    async fn new(demo: &Demo, database: &str) -> Scene {
        run(&session(demo, 0, "app").await.0, &format!("create database {database}")).await;
        let (one, first) = session(demo, 0, database).await;
        run(&one, "create table t (id int primary key, v int, secret text)").await;
        run(&one, "insert into t values (1, 10, '1'), (2, 20, 'hidden')").await;
        let (two, second) = session(demo, 1, database).await;
        Scene { one, two, watcher: session(demo, 2, database).await.0, pids: [first, second] }
    }

    /// Commits the first session once the second one waits for it.
    async fn commit_when_waited_for(&self) {
        let [first, second] = &self.pids;
        until(&self.watcher, &format!("select unnest(pg_blocking_pids({second}))"), first).await;
        run(&self.one, "commit").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn views_hold_beside_other_sessions() {
    let demo = Demo::start();
    a_new_view_and_a_drop_take_turns(Scene::new(&demo, "races").await).await;
    savepoints_and_plans_follow_a_replaced_view(Scene::new(&demo, "plans").await).await;
    a_view_reads_with_the_rights_of_its_owner(Scene::new(&demo, "rights").await).await;
    the_past_shows_no_wider_view(Scene::new(&demo, "narrowed").await).await;
    a_merge_without_actions_locks_no_row(Scene::new(&demo, "idle_merges").await).await;
    a_temporary_view_is_its_sessions_own(Scene::new(&demo, "temporaries").await).await;
    a_temporary_sequence_is_its_sessions_own(Scene::new(&demo, "counters").await).await;
    a_restricted_session_opens_no_view(Scene::new(&demo, "restricted").await).await;
    a_returned_subquery_sees_parameters_and_earlier_writes(Scene::new(&demo, "returned").await).await;
    a_refresh_keeps_out_only_another_refresh(Scene::new(&demo, "refreshes").await).await;
    a_refresh_runs_as_the_owner(Scene::new(&demo, "owners").await).await;
    a_literal_keeps_its_first_meaning(Scene::new(&demo, "literals").await).await;
    a_new_view_disturbs_no_reader(Scene::new(&demo, "readers").await).await;
    a_restart_repeats_no_step(Scene::new(&demo, "steps").await).await;
    printed_definitions_make_equal_views(Scene::new(&demo, "printed").await).await;
    a_view_keeps_the_functions_of_an_extension(Scene::new(&demo, "extensions").await).await;
    a_lock_reaches_the_tables_below_a_view(Scene::new(&demo, "locks").await).await;
    a_whole_row_gains_the_new_columns_of_its_table(Scene::new(&demo, "whole_rows").await).await;
    a_schema_is_made_with_its_views(Scene::new(&demo, "elements").await).await;
    a_materialized_view_takes_computed_indexes(Scene::new(&demo, "indexes").await).await;
    a_block_refreshes_a_view_that_it_has_altered(Scene::new(&demo, "altered_refresh").await).await;
    a_materialized_view_cannot_be_locked(Scene::new(&demo, "unlockable").await).await;
    an_upsert_reaches_no_row_that_its_view_hides(Scene::new(&demo, "upserts").await).await;
    a_materialized_view_copies_no_restricted_row(&demo).await;
}

async fn an_upsert_reaches_no_row_that_its_view_hides(s: Scene) {
    let views = "create table parted (like t including all) partition by range (id); create table part partition of parted default;
        insert into parted select * from t; create table allowed as select 10 as v;
        create view plain as select * from t where v = 10;
        create view checked with (security_barrier) as select * from t where v = 10 with check option;
        create view outer_one as select * from plain where secret::int > 0;
        create view listed as select * from t where exists (select from allowed a where a.v = t.v);
        create view of_parts as select * from parted where v in (select v from allowed)";
    run(&s.one, views).await;

    for view in ["plain", "checked", "outer_one", "listed", "of_parts"] {
        let upsert = |id: i32, action: &str| {
            format!(
                "insert into {view} as w values ({id}, 10, '1') on conflict (id) do {action} returning secret"
            )
        };
        // A failing cast would show the hidden value.
        for action in
            ["update set v = 10", "update set v = w.secret::int", "update set v = 10 where w.secret::int > 0"]
        {
            refused(&s.one, &upsert(2, action), "55000", "conflicting row is not visible through view").await;
        }
        assert_eq!(rows(&s.one, &upsert(2, "nothing")).await, "");
        assert_eq!(rows(&s.one, &upsert(1, "update set v = 10")).await, "1");
    }
    assert_eq!(
        rows(&s.one, "select count(*) from (table t union all table parted) r where id = 2 and v = 20").await,
        "2"
    );
}

async fn a_view_keeps_the_functions_of_an_extension(s: Scene) {
    run(&s.one, "create schema vault; create extension pgcrypto").await;
    let query =
        "select length(digest(secret, 'md5')) as a, length(public.digest(secret, 'sha1')) as b from t";
    run(&s.one, &format!("create view v as {query}")).await;
    run(&s.one, "alter extension pgcrypto set schema vault").await;
    assert_eq!(rows(&s.one, "select distinct * from v").await, "16|20");
    assert_eq!(rows(&s.one, "select pg_get_viewdef('v')").await.matches("vault.digest(").count(), 2);

    refused(&s.one, "drop extension pgcrypto", "2BP01", "extension pgcrypto").await;
    run(&s.one, "drop extension pgcrypto cascade").await;
    refused(&s.one, "table v", "42P01", "does not exist").await;
}

async fn a_lock_reaches_the_tables_below_a_view(s: Scene) {
    run(&s.one, "create view v as select id from t; create view w as select * from v").await;
    run(&s.one, "create table child (id int references t); create role view_locker").await;
    run(&s.one, "grant update on w to view_locker").await;
    let holders = [
        "set local role view_locker; lock w in share mode",
        "with added as (insert into child values (null)) select 1",
    ];
    for held in holders {
        run(&s.one, &format!("begin; {held}")).await;
        refused(&s.two, "begin; lock t in exclusive mode nowait", "55P03", "could not obtain").await;
        tokio::join!(run(&s.one, "rollback"), run(&s.two, "rollback"));
    }

    run(&s.one, "alter view v set (security_invoker = true)").await;
    refused(&s.one, "begin; set local role view_locker; lock w", "42501", "table t").await;
    run(&s.one, "rollback").await;
}

async fn a_whole_row_gains_the_new_columns_of_its_table(s: Scene) {
    run(&s.one, "create view v as select row_to_json(t)::text as j from t where id = 1").await;
    run(&s.one, "alter table t add w int").await;
    assert_eq!(rows(&s.one, "table v").await, r#"{"id":1,"v":10,"secret":"1","w":null}"#);

    let typed = "create view w as select * from jsonb_populate_record(null::t, '{}')";
    run(&s.one, typed).await;
    run(&s.one, "alter table t add x int").await;
    assert_eq!(rows(&s.one, "table w").await, "NULL|NULL|NULL|NULL");
}

async fn a_schema_is_made_with_its_views(s: Scene) {
    run(&s.one, "create schema s create view v as select count(*) from t create table t (id int)").await;
    assert_eq!(rows(&s.one, "table s.v").await, "0");
}

async fn a_materialized_view_cannot_be_locked(s: Scene) {
    run(&s.one, "create materialized view m as select id from t; begin").await;
    refused(&s.one, "lock m", "42809", "cannot lock relation").await;
}

async fn a_materialized_view_takes_computed_indexes(s: Scene) {
    run(&s.one, "create materialized view m as select id, v from t").await;
    run(&s.one, "create unique index on m ((v + 1))").await;
    run(&s.one, "create unique index on m (id) where v > 10").await;
    refused(&s.one, "refresh materialized view concurrently m", "55000", "concurrently").await;

    run(&s.one, "update t set v = 10").await;
    refused(&s.one, "refresh materialized view m", "23505", "unique").await;
}

async fn a_block_refreshes_a_view_that_it_has_altered(s: Scene) {
    run(&s.one, "create materialized view m as select id, v from t").await;
    run(&s.one, "insert into t values (3, 30)").await;
    run(&s.one, "begin; create unique index on m (id)").await;
    run(&s.one, "refresh materialized view concurrently m").await;
    run(&s.one, "commit").await;
    assert_eq!(rows(&s.two, "select v from m where id = 3").await, "30");

    run(&s.one, "begin; alter materialized view m rename column v to w").await;
    run(&s.one, "refresh materialized view m with no data").await;
    run(&s.one, "commit").await;
}

async fn a_new_view_and_a_drop_take_turns(s: Scene) {
    run(&s.one, "begin; create view v as select v from t").await;
    tokio::join!(refused(&s.two, "alter table t drop v", "2BP01", "column v"), s.commit_when_waited_for());

    run(&s.one, "begin; create or replace view v as select v, secret from t").await;
    let retyped = refused(&s.two, "alter table t alter secret type varchar", "0A000", "used by a view");
    tokio::join!(retyped, s.commit_when_waited_for());

    run(&s.one, "begin; drop table t cascade").await;
    let created = refused(&s.two, "create view w as select * from t", "42P01", "does not exist");
    tokio::join!(created, s.commit_when_waited_for());
}

async fn savepoints_and_plans_follow_a_replaced_view(s: Scene) {
    run(&s.one, "create view inner_v as select id, v from t; create view v as select * from inner_v").await;
    let read = s.two.prepare("select v from v where id = $1").await.unwrap();
    let value = async || s.two.query_one(&read, &[&1]).await.unwrap().get::<_, i32>(0);
    for _ in 0..3 {
        assert_eq!(value().await, 10);
    }
    let plan = rows(&s.two, "explain (costs off) select v from v where id = 1").await;
    assert!(plan.contains("Index Scan using t_pkey"), "{plan}");

    run(&s.one, "begin; create or replace view inner_v as select id, v + 1 as v from t; savepoint a").await;
    run(&s.one, "drop view inner_v cascade; rollback to a").await;
    assert_eq!(rows(&s.one, "select v from v where id = 1").await, "11");
    assert_eq!(value().await, 10);
    run(&s.one, "commit").await;
    assert_eq!(value().await, 11);

    run(&s.one, "create schema other; create table other.t (id int, v int)").await;
    assert_eq!(rows(&s.one, "set search_path = other; select count(*) from public.v").await, "2");
}

async fn a_view_reads_with_the_rights_of_its_owner(s: Scene) {
    let objects = "create role viewer; create role maker; grant select, update on t to maker;
        create table shown (id int); insert into shown values (1); grant select on shown to maker;
        create view own as select id, v as secret from t where id = 1 with check option;
        create view invoked with (security_invoker) as select id from t;
        create view safe with (security_barrier) as
            select id, secret, secret::int as n from t where id in (select id from shown);
        alter view own owner to maker; alter view safe owner to maker;
        grant all on own, invoked, safe to viewer";
    run(&s.one, objects).await;
    run(&s.two, "set role viewer").await;

    assert_eq!(rows(&s.two, "update own set secret = 11 returning *").await, "1|11");
    assert_eq!(rows(&s.two, "select id from own for update").await, "1");
    refused(&s.two, "delete from own", "42501", "permission denied for table t").await;
    refused(&s.two, "select * from invoked", "42501", "permission denied for table t").await;
    refused(&s.two, "create or replace view own as select 1", "42501", "").await;
    let error = s.two.batch_execute("update own set id = 3, secret = 0").await.unwrap_err();
    let error = error.as_db_error().unwrap();
    assert_eq!((error.code().code(), error.detail()), ("44000", None));

    // A cast of the hidden row's value would fail, and show it.
    assert_eq!(rows(&s.two, "select id from safe where secret::int = 1").await, "1");
    assert_eq!(rows(&s.two, "select id from safe where n = 1").await, "1");
    assert_eq!(rows(&s.two, "update safe set id = id where secret::int = 1 returning id").await, "1");
    let plan = rows(&s.two, "explain (costs off) select secret from safe where id = 1").await;
    assert!(plan.contains("Index Scan using t_pkey"), "{plan}");

    run(&s.one, "revoke select on own from viewer").await;
    run(&s.two, "update own set secret = 12").await;
    refused(&s.two, "update own set secret = secret", "42501", "permission denied for view own").await;
    run(&s.one, "revoke select on t from maker").await;
    refused(&s.two, "select * from safe", "42501", "permission denied for table t").await;
}

async fn the_past_shows_no_wider_view(s: Scene) {
    run(
        &s.one,
        "create role latecomer; create view v as select * from t; create view same as select id from t;
         grant select on same to latecomer",
    )
    .await;
    let before = rows(&s.one, "select clock_timestamp()").await;
    run(&s.one, "create or replace view v as select * from t where id = 1").await;
    run(&s.one, "grant select on v to latecomer").await;

    let count = |view: &str| format!("select count(*) from {view} as of system time '{before}'");
    assert_eq!(rows(&s.one, &count("v")).await, "2");
    run(&s.one, "set role latecomer").await;
    assert_eq!(rows(&s.one, &count("same")).await, "2");
    refused(&s.one, &count("v"), "42501", "permission denied for view v").await;
}

async fn a_merge_without_actions_locks_no_row(s: Scene) {
    run(&s.one, "begin").await;
    run(&s.one, "merge into t using (values (1)) s (id) on t.id = s.id when matched then do nothing").await;
    assert_eq!(rows(&s.two, "select id from t order by id for update nowait").await, "1\n2");
    run(&s.one, "commit").await;
}

async fn a_temporary_view_is_its_sessions_own(s: Scene) {
    run(&s.one, "create temp view mine as select id from t; create view above as select * from mine").await;
    assert_eq!(rows(&s.one, "select count(*) from above").await, "2");
    refused(&s.one, "create view public.lasting as select * from mine", "42P16", "temporary").await;
    refused(&s.two, "select * from above", "42P01", "does not exist").await;
    refused(&s.two, "drop table t", "2BP01", "other objects depend").await;
    run(&s.one, "discard temp").await;
    run(&s.two, "drop table t").await;
}

async fn a_temporary_sequence_is_its_sessions_own(s: Scene) {
    run(&s.one, "create temp sequence counter start 5").await;
    assert_eq!(rows(&s.one, "select nextval('counter')").await, "5");
    refused(&s.two, "select nextval('counter')", "42P01", "does not exist").await;
    refused(&s.one, "create temp sequence public.lasting", "42P16", "temporary").await;
    refused(&s.one, "create schema other create temp sequence lasting", "42P16", "temporary").await;
    run(&s.one, "discard temp").await;
    refused(&s.one, "select nextval('counter')", "42P01", "does not exist").await;
}

async fn a_restricted_session_opens_no_view(s: Scene) {
    run(&s.one, "create view w as select id from t").await;
    assert_eq!(rows(&s.one, "select count(*) from w").await, "2");
    run(&s.one, "set restrict_nonsystem_relation_kind = 'view, foreign-table'").await;
    refused(&s.one, "select count(*) from w", "55000", "is restricted").await;
    refused(&s.one, "insert into w values (3)", "55000", "is restricted").await;
    assert_eq!(rows(&s.one, "select count(definition) from pg_views where viewname = 'w'").await, "1");
    refused(&s.one, "set restrict_nonsystem_relation_kind = 'table'", "22023", "invalid value").await;
}

async fn a_returned_subquery_sees_parameters_and_earlier_writes(s: Scene) {
    let returned = "(select o.v + $1 from t o where o.id = t.id)";
    run(&s.one, &format!("prepare p (int) as update t set v = 0 where id = $1 returning {returned}")).await;
    run(&s.one, "begin; update t set v = 100").await;
    assert_eq!(rows(&s.one, "execute p (2)").await, "102");
    run(&s.one, "commit").await;
}

async fn a_refresh_keeps_out_only_another_refresh(s: Scene) {
    run(&s.one, "create materialized view m as select id, v from t").await;
    run(&s.one, "insert into t values (3, 30)").await;
    run(&s.one, "begin; refresh materialized view m").await;
    assert_eq!(rows(&s.one, "select count(*) from m").await, "3");
    tokio::join!(run(&s.two, "refresh materialized view m"), s.commit_when_waited_for());
    assert_eq!(rows(&s.watcher, "select count(*), count(distinct id) from m").await, "3|3");
}

async fn a_refresh_runs_as_the_owner(s: Scene) {
    let objects = "create role keeper; create view invoked with (security_invoker) as select id from t;
        create materialized view copied as select * from invoked with no data;
        create materialized view who as select current_user::text as name, set_config('a.b', 'c', false) with no data;
        create materialized view back as select set_config('role', 'none', true) with no data;
        grant select on invoked to keeper;
        alter table copied owner to keeper; alter table who owner to keeper; alter table back owner to keeper";
    run(&s.one, objects).await;
    refused(&s.one, "refresh materialized view copied", "42501", "permission denied for table t").await;
    refused(&s.one, "refresh materialized view back", "42501", "security-restricted").await;
    run(&s.one, "begin; refresh materialized view who").await;
    let after = "select name, current_user = session_user, current_setting('a.b') = '' from who";
    assert_eq!(
        rows(&s.one, &format!("select concat_ws(' ', a, b, c) from ({after}) q (a, b, c)")).await,
        "keeper t t"
    );
    refused(&s.one, "select * from who for update", "42809", "cannot lock rows").await;
}

async fn a_literal_keeps_its_first_meaning(s: Scene) {
    run(&s.one, "set time zone 2; set datestyle = 'iso, dmy'").await;
    run(&s.one, "create view v as select '02/03/2030'::timestamptz as at, '02/03/2030'::date as day").await;
    assert_eq!(rows(&s.two, "select at::text, day::text from v").await, "2030-03-01 22:00:00+00|2030-03-02");
    let printed = rows(&s.two, "select pg_get_viewdef('v')").await;
    assert!(printed.contains("'2030-03-01 22:00:00+00'") && printed.contains("'2030-03-02'"), "{printed}");
}

async fn a_new_view_disturbs_no_reader(s: Scene) {
    run(&s.one, "create table other (n int); insert into other values (1)").await;
    run(&s.two, "select * from t, other").await;
    run(&s.two, "begin; select * from other").await;
    run(&s.one, "update other set n = 2").await;
    run(&s.one, "create view v as select * from t").await;
    run(&s.two, "select * from t; commit").await;
}

async fn a_restart_repeats_no_step(s: Scene) {
    const LOGGED: &str = "with logged as (insert into log (n) values ($1) returning n)
        update t set v = v + (select n from logged) where id = 1 returning v";
    run(&s.one, "create table log (id serial primary key, n int)").await;
    let logged = s.two.prepare(LOGGED).await.unwrap();
    assert_eq!(logged.columns().iter().map(|column| column.name()).collect::<Vec<_>>(), ["v"]);

    run(&s.one, "begin; update t set v = 100 where id = 1").await;
    let (changed, ()) = tokio::join!(s.two.query_one(&logged, &[&5]), s.commit_when_waited_for());
    assert_eq!(changed.unwrap().get::<_, i32>(0), 105);
    assert_eq!(rows(&s.one, "select n from log").await, "5");

    let unread = "with gone as (delete from log) update t set v = 0";
    assert_eq!(s.two.execute(unread, &[]).await.unwrap(), 2);
    let merge = "merge into t using (values (1), (7)) s (id) on t.id = s.id
        when matched then update set id = 8 when not matched then insert values (s.id)";
    assert_eq!(s.two.execute(merge, &[]).await.unwrap(), 2);
    assert_eq!(
        rows(&s.one, "select id, (select count(*) from log) from t order by 1").await,
        "2|0\n7|0\n8|0"
    );

    let drawn =
        "with recursive r (n, x) as (select 1, random() union all select n + 1, random() from r where n < 3),
        kept as (insert into log (n) select x * 1e9 from r returning n)
        select count(*) from kept join r on kept.n = (x * 1e9)::int";
    assert_eq!(rows(&s.one, drawn).await, "3");

    let reading = "with gone as (delete from t returning id) select * from gone";
    refused(&s.one, &format!("begin read only; {reading}"), "25006", "read-only").await;
    refused(&s.two, &format!("begin; declare c cursor for {reading}"), "0A000", "data-modifying").await;
}

async fn printed_definitions_make_equal_views(s: Scene) {
    const QUERIES: [&str; 16] = [
        "select * from t a full join u using (id) where a.v - (u.w - 1) > -1 or not a.secret is null",
        "select j.x, j.id from (t join u using (id)) j (id, x) natural join (select 1 as id) one",
        "select * from (select 1 as a, 2 as b) s (x), lateral (select x + 1 as y) l, unnest(array[x]) with ordinality",
        "select id, v, grouping(id, v) from t group by rollup (id, v) order by 3, 1, 2",
        "select distinct on (v % 2) 'x' as c, id from t order by v % 2, id desc",
        "(select id from t except select id from u) union select '7' intersect select 7 order by 1 limit 5",
        "select rank() over w, sum(v) over (w rows 1 preceding) from t window w as (order by id)",
        "select t.id, (select count(*) from t where v > 10 and exists (select from u where u.id = t.id)) from t",
        "select substring(secret from 2 for 2), trim(secret), position('d' in secret), (v, id) > (10, 1) as r from t",
        "with u as (select v from t) select u.v, case v when 10 then 'a' end, x.w from u, public.u x",
        "select id from t where id = any ((select array[1, 3])::int[])",
        "select g, g + 1 as h from generate_series(1, 2) g",
        r#"select * from jsonb_to_record('{"a": 1}') as r (a int, b text)"#,
        r#"select * from rows from (json_to_recordset('[{"a": 1}]') as (a int)) with ordinality r (x)"#,
        "select (jsonb_each(jsonb_build_object('a', v))).* from t",
        r#"select j['a'][0] as x, j #> '{a}' as y, j ? 'a' as z from (select '{"a": [1]}'::jsonb as j) s where j @? '$.a'"#,
    ];
    run(&s.one, "create table u (id bigint, w int); insert into u values (1, 5), (3, 6)").await;
    let mut expected = Vec::new();
    for (n, query) in QUERIES.iter().enumerate() {
        run(&s.one, &format!("create view v{n} as {query}")).await;
        expected
            .push(rows(&s.one, &format!("select * from ({query}) q order by row_to_json(q)::text")).await);
    }
    run(&s.one, "alter table u rename id to v; alter table u add secret text; alter table t rename to one")
        .await;

    for (n, expected) in expected.iter().enumerate() {
        for pretty in [false, true] {
            let printed = rows(&s.one, &format!("select pg_get_viewdef('v{n}', {pretty})")).await;
            run(&s.one, &format!("drop view if exists again; create view again as {printed}")).await;
            for view in [&format!("v{n}"), "again"] {
                let found =
                    rows(&s.one, &format!("select * from {view} q order by row_to_json(q)::text")).await;
                assert_eq!(found, *expected, "{view}: {printed}");
            }
        }
    }
}

async fn a_materialized_view_copies_no_restricted_row(demo: &Demo) {
    let shop = r#"create database shop primary region "eu-west" regions "us-east", "ap-south""#;
    run(&session(demo, 0, "app").await.0, shop).await;
    let (eu, _) = session(demo, 0, "shop").await;
    let tables = "create table people (id int, primary key (meridian_region, id)) locality regional by row;
        create table plans (id int primary key) locality global; create table local (id int primary key);
        create view everybody as select id from people; create materialized view copied as select * from everybody";
    run(&eu, tables).await;

    let forbidden = async |sql: &str| refused(&eu, sql, "42P16", "PLACEMENT RESTRICTED forbids").await;
    forbidden("alter database shop placement restricted").await;
    run(&eu, "refresh materialized view copied with no data").await;
    run(&eu, "alter database shop placement restricted").await;
    forbidden("refresh materialized view copied").await;
    forbidden("create materialized view m as select count(*) from people").await;

    run(&eu, "create view near as select id from plans union select id from local").await;
    run(&eu, "create materialized view m as select * from near").await;
    forbidden("create or replace view near as select id from everybody").await;
    forbidden(r#"alter table local set locality regional by table in "us-east""#).await;

    // The same holds through partitions, at any depth and whenever they come.
    let far = r#"locality regional by table in "us-east""#;
    let tree = "create table whole (id int) partition by range (id);
        create table half partition of whole for values from (0) to (100) partition by range (id);
        create table home partition of half for values from (0) to (10);
        create materialized view of_whole as select * from whole";
    run(&eu, &format!("{tree}; create table loose (id int) {far}")).await;
    forbidden(&format!("create table away partition of half default {far}")).await;
    forbidden("alter table half attach partition loose default").await;
    forbidden(&format!("alter table home set {far}")).await;
    run(&eu, "refresh materialized view of_whole with no data").await;
    run(&eu, "alter table half attach partition loose default").await;
    forbidden("refresh materialized view of_whole").await;
    forbidden("create materialized view other as select * from whole").await;

    // A refresh that has not committed holds the tables below its view where they are.
    let (other, pid) = session(demo, 1, "shop").await;
    let (watcher, _) = session(demo, 2, "shop").await;
    run(&eu, "refresh materialized view m with no data").await;
    run(&eu, "begin; refresh materialized view m").await;
    let moved = r#"alter table local set locality regional by table in "us-east""#;
    tokio::join!(refused(&other, moved, "42P16", "forbids"), async {
        until(&watcher, &format!("select cardinality(pg_blocking_pids({pid}))"), "1").await;
        run(&eu, "commit").await;
    });
}
