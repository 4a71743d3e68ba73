//! Row-level security, privileges on columns and REINDEX, where a file of statements is not enough: other routers, kept plans,
//! the past, and what errors and plans show.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::{Client, Statement};

/// A superuser at one router and the role `tenant` at another, in a database of their own with the table `t`.
struct Scene {
    admin: Client,
    tenant: Client,
}

impl Scene {
    async fn new(demo: &Demo, database: &str) -> Scene {
        run(&session(demo, 0, "app").await.0, &format!("create database {database}")).await;
        let (admin, _) = session(demo, 0, database).await;
        let objects =
            "create table t (id int primary key, org int not null, secret text unique, n int check (n > 0));
            insert into t values (1, 1, '1', 1), (2, 2, 'hidden', 2), (3, 1, '3', 3);
            grant all on t to tenant;
            alter table t enable row level security;
            create policy own on t using (org = current_setting('app.org')::int)";
        run(&admin, objects).await;

        let (tenant, _) = session(demo, 1, database).await;
        run(&tenant, "set role tenant; set app.org = 1").await;
        Scene { admin, tenant }
    }

    async fn ids(&self, statement: &Statement) -> Vec<i32> {
        self.tenant.query(statement, &[]).await.unwrap().iter().map(|row| row.get(0)).collect()
    }

    async fn detail(&self, sql: &str) -> Option<String> {
        let error = self.tenant.batch_execute(sql).await.unwrap_err();
        let error = error.as_db_error().unwrap();
        assert!(error.code().code().starts_with("23"), "{error}");
        error.detail().map(str::to_owned)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_and_columns_stay_hidden() {
    let demo = Demo::start();
    run(&session(&demo, 0, "app").await.0, "create role tenant; create role auditors").await;
    a_kept_plan_follows_every_change(Scene::new(&demo, "plans").await).await;
    keys_and_order_still_use_indexes(Scene::new(&demo, "indexes").await).await;
    programs_see_no_hidden_row(Scene::new(&demo, "programs").await).await;
    the_past_is_read_by_the_present_policies(Scene::new(&demo, "past").await).await;
    errors_show_only_what_may_be_read(Scene::new(&demo, "details").await).await;
    the_condition_of_a_view_reads(Scene::new(&demo, "conditions").await).await;
    a_rollback_takes_a_policy_back(Scene::new(&demo, "rollbacks").await).await;
    a_rebuilt_index_is_whole(Scene::new(&demo, "rebuilt").await).await;
}

async fn a_kept_plan_follows_every_change(s: Scene) {
    let all = s.tenant.prepare("select id from t where id between 1 and 9 order by id").await.unwrap();
    let changes: [(&Client, &str, &[i32]); 11] = [
        (&s.tenant, "select 1", &[1, 3]),
        (&s.tenant, "set app.org = 2", &[2]),
        (&s.admin, "create policy audit on t to auditors using (id = 1)", &[2]),
        (&s.admin, "grant auditors to tenant", &[1, 2]),
        (&s.admin, "alter policy audit on t using (id = 3)", &[2, 3]),
        (&s.admin, "revoke auditors from tenant", &[2]),
        (&s.admin, "alter role tenant bypassrls", &[1, 2, 3]),
        (&s.admin, "alter role tenant nobypassrls", &[2]),
        (&s.admin, "alter table t owner to tenant", &[1, 2, 3]),
        (&s.admin, "alter table t force row level security", &[2]),
        (&s.tenant, "reset role", &[1, 2, 3]),
    ];
    for (client, change, expected) in changes {
        run(client, change).await;
        // The second run takes the shortcut.
        for _ in 0..2 {
            assert_eq!(s.ids(&all).await, expected, "after {change}");
        }
    }

    run(&s.tenant, "set role tenant; set row_security = off").await;
    let error = s.tenant.query(&all, &[]).await.unwrap_err();
    assert_eq!(error.code().map(|code| code.code()), Some("42501"));
}

async fn keys_and_order_still_use_indexes(s: Scene) {
    for condition in ["id = 1", "id = current_setting('app.org')::int", "id = 1 and secret::int > 0"] {
        let plan = rows(&s.tenant, &format!("explain (costs off) select n from t where {condition}")).await;
        assert!(plan.contains("Index Cond: id = "), "{plan}");
    }
    let plan = rows(&s.tenant, "explain (costs off) select n from t order by id limit 1").await;
    assert!(!plan.contains("Sort"), "{plan}");
}

async fn programs_see_no_hidden_row(s: Scene) {
    let fill = "insert into t select n, n % 2, case n % 2 when 1 then n::text else 'hidden' || n end from generate_series(4, 2003) n";
    run(&s.admin, fill).await;
    run(&s.admin, "analyze t").await;

    assert_eq!(
        rows(&s.tenant, "select count(*), max(secret::int) from t where secret::int > 0").await,
        "1002|2003"
    );
    assert_eq!(rows(&s.tenant, "select count(*) from t a join t b on a.secret::int = b.id").await, "1002");
    let plan = rows(&s.tenant, "explain (analyze, verbose) select * from t a join t b using (secret)").await;
    assert!(!plan.contains("hidden"), "{plan}");
}

async fn the_past_is_read_by_the_present_policies(s: Scene) {
    run(&s.admin, "alter table t disable row level security").await;
    let open = rows(&s.tenant, "select clock_timestamp()").await;
    let past = format!("select count(*) from t as of system time '{open}'");
    assert_eq!(rows(&s.tenant, &past).await, "3");

    run(&s.admin, "alter table t enable row level security").await;
    assert_eq!(rows(&s.tenant, &past).await, "2");
    run(&s.admin, "revoke select on t from tenant; grant select (id) on t to tenant").await;
    assert_eq!(rows(&s.tenant, &past).await, "2");
    refused(&s.tenant, &past.replace('*', "n"), "42501", "permission denied for table t").await;
}

async fn errors_show_only_what_may_be_read(s: Scene) {
    let (duplicate, negative) =
        ("update t set secret = 'hidden' where id = 1", "update t set n = -1 where id = 1");
    assert_eq!(s.detail(duplicate).await, None);
    assert_eq!(s.detail(negative).await, None);

    let by_column = "alter table t disable row level security; revoke select on t from tenant; grant select (id) on t to tenant";
    run(&s.admin, by_column).await;
    assert_eq!(s.detail(duplicate).await, None);
    assert_eq!(s.detail(negative).await.unwrap(), "Failing row contains (id, n) = (1, -1).");
    assert_eq!(s.detail("update t set id = 2 where id = 1").await.unwrap(), "Key (id)=(2) already exists.");
    let upsert = "insert into t select 2, 1 on conflict (id) do update set n = -1";
    assert_eq!(s.detail(upsert).await.unwrap(), "Failing row contains (id, n) = (2, -1).");
}

async fn the_condition_of_a_view_reads(s: Scene) {
    run(&s.admin, "create policy blind on t for update using (true)").await;
    run(&s.tenant, "create temp view own as select id, n from t where secret::int > 0").await;
    run(&s.tenant, "update own set n = 7").await;
    assert_eq!(rows(&s.admin, "select sum(id) from t where n = 7").await, "4");

    run(&s.admin, "revoke select on t from tenant; grant select (id, n) on t to tenant").await;
    refused(&s.tenant, "update own set n = 8", "42501", "permission denied for table t").await;
    refused(&s.tenant, "delete from own", "42501", "permission denied for table t").await;
}

async fn a_rollback_takes_a_policy_back(s: Scene) {
    run(&s.admin, "begin; savepoint a; create policy open on t using (true); rollback to a").await;
    run(&s.admin, "alter table t alter n type bigint; commit").await;
    assert_eq!(rows(&s.tenant, "select count(*) from t").await, "2");

    let created = rows(&s.admin, "show create table t").await;
    assert!(
        created.contains("ENABLE ROW LEVEL SECURITY") && created.contains("CREATE POLICY own ON"),
        "{created}"
    );
}

/// The table is large enough for jobs.
async fn a_rebuilt_index_is_whole(s: Scene) {
    run(&s.admin, "insert into t select n, 1, n::text from generate_series(4, 3000) n").await;
    for statement in
        ["reindex index t_secret_key", "begin; reindex table t; rollback", "reindex database rebuilt"]
    {
        run(&s.admin, statement).await;
        assert_eq!(rows(&s.tenant, "select id from t where secret = '2999'").await, "2999");
    }

    let jobs =
        "select count(distinct description) from meridian_catalog.jobs where description like '%reindex%'";
    assert_eq!(rows(&s.admin, jobs).await, "3");
    for finding in crate::sql::table(&s.admin, "check table t").await {
        assert_eq!(finding[4], "0", "{finding:?}");
    }
    refused(&s.admin, "begin; reindex schema public", "25001", "transaction block").await;
}
