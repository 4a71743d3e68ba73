//! Jobs over rows that only routers of their own region may read: what people see while there is none, and what becomes of a job when
//! one dies.

use super::*;
use catalog::job::Errand;
use kv::request::WaitPolicy;
use local::LocalCluster;
use prost::Message;
use tokio::time::{Duration, Instant, sleep};
use tokio_postgres::{Client, SimpleQueryMessage, error::SqlState as Code};
use txn::Transaction;

/// Longer than any claim holds.
const WAIT: Duration = Duration::from_secs(60);

async fn until<T>(what: &str, mut found: impl AsyncFnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(found) = found().await {
            return found;
        }
        assert!(begun.elapsed() < WAIT, "{what}");
        sleep(Duration::from_millis(100)).await;
    }
}

/// The newest job: id, state, why it waits or has failed. Nothing if there is none.
async fn newest_job(client: &Client) -> [String; 3] {
    let jobs = client.simple_query("show jobs").await.unwrap();
    let newest = jobs.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => Some([0, 2, 6].map(|at| row.get(at).unwrap_or_default().to_owned())),
        _ => None,
    });
    newest.unwrap_or_default()
}

/// Runs a statement beside the test, as another session.
fn spawn(url: &str, sql: &str) -> tokio::task::JoinHandle<Result<(), tokio_postgres::Error>> {
    let (url, sql) = (url.to_owned(), sql.to_owned());
    tokio::spawn(async move { workload::postgres::connect(&url).await.unwrap().batch_execute(&sql).await })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_need_a_router_where_the_rows_are() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Arc::new(LocalCluster::start(dir.path(), &local::tests::places(), None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = |database| format!("postgresql://root:secret@{address}/{database}?sslmode=require");
    let regions = r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#;
    workload::postgres::connect(&url("app")).await.unwrap().batch_execute(regions).await.unwrap();
    let client = workload::postgres::connect(&url("vault")).await.unwrap();
    let people = "create table people (id uuid primary key default gen_random_uuid(), land text) locality regional by row;
        insert into people (land, meridian_region) values ('DE', 'eu-west'), ('DE', 'us-east'), ('US', 'us-east'), ('Narnia', 'us-east')";
    client.batch_execute(people).await.unwrap();

    a_job_waits_for_a_router_and_can_be_cancelled(&client, &url("vault")).await;
    let (_, upkeep) = serve(&cluster, "us-east", 2).await;
    a_row_elsewhere_is_not_named(&client).await;
    a_job_goes_on_after_a_router_has_died(&cluster, &client, &url("vault"), upkeep).await;
    a_policy_gives_way_if_its_job_is_cancelled(&cluster, &client, &url("vault")).await;
    a_region_that_is_open_gets_its_rows_though_its_job_is_cancelled(&cluster, &client, &url("vault")).await;
    cluster.shutdown().await;
}

const CHECK: &str = "alter table people add constraint short check (length(land) = 2)";

async fn a_job_waits_for_a_router_and_can_be_cancelled(client: &Client, url: &str) {
    let altering = spawn(url, CHECK);
    let id = until("the job says for whom it waits", async || {
        let [id, state, why] = newest_job(client).await;
        (state == "running" && why == "waits for a router in us-east").then_some(id)
    })
    .await;
    client.batch_execute(&format!("cancel job {id}")).await.unwrap();
    let error = altering.await.unwrap().unwrap_err();
    assert_eq!(error.code(), Some(&Code::QUERY_CANCELED), "{error:?}");
    assert_eq!(newest_job(client).await, [&*id, "cancelled", ""]);
    client
        .batch_execute(
            "insert into people (land) values ('a long one'); delete from people where land = 'a long one'",
        )
        .await
        .expect("the constraint is gone again");
}

async fn a_row_elsewhere_is_not_named(client: &Client) {
    let error = client.batch_execute(CHECK).await.unwrap_err();
    let said = error.as_db_error().unwrap();
    assert_eq!((said.code(), said.constraint()), (&Code::CHECK_VIOLATION, None), "{said:?}");
    assert!(!format!("{said:?}").contains("Narnia"), "{said:?}");
    let [_, state, why] = newest_job(client).await;
    assert_eq!((&*state, &*why), ("failed", said.message()));
    client.batch_execute("delete from people where land = 'Narnia'").await.unwrap();
    client.batch_execute(CHECK).await.unwrap();
}

/// The router of us-east dies while it moves a row. The job rests until nobody can be at work on the row any more, and then goes on by
/// another router.
async fn a_job_goes_on_after_a_router_has_died(
    cluster: &Arc<LocalCluster>,
    client: &Client,
    url: &str,
    upkeep: tokio::task::JoinHandle<()>,
) {
    let module =
        "create policy module by_land from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US')";
    client.batch_execute(module).await.unwrap();
    let db = cluster.db("us-east");
    let holder = lock_rows(&db, "people").await;
    let altering = spawn(url, "alter table people set residency by_land(land)");
    until("the router of us-east moves rows", async || {
        let (_, people) = find_table(&db, "people").await;
        let page = db.scan(reserved::all_errands_span(), ScanOptions::default()).await.unwrap();
        let mut errands = page.rows.iter().map(|row| Errand::decode(&row.value[..]).unwrap());
        let is_in_force = people.columns.iter().any(|c| c.generated_sql.is_some());
        (is_in_force && errands.any(|e| e.claimed_by == 2 && !e.done)).then_some(())
    })
    .await;
    upkeep.abort();
    let [id, ..] = newest_job(client).await;
    client.batch_execute(&format!("pause job {id}")).await.unwrap();
    let error = altering.await.unwrap().unwrap_err();
    assert_eq!(error.code(), Some(&Code::OBJECT_NOT_IN_PREREQUISITE_STATE), "{error:?}");
    let left = db.scan(reserved::all_errands_span(), ScanOptions::default()).await.unwrap();
    assert!(left.rows.is_empty(), "nobody works for a job that rests");

    holder.rollback().await;
    let (_, _upkeep) = serve(cluster, "us-east", 3).await;
    client.batch_execute(&format!("resume job {id}")).await.unwrap();
    until("the job ends", async || (newest_job(client).await[1] == "succeeded").then_some(())).await;
    assert_eq!(homes(client).await, ["DE eu-west 2", "US us-east 1"]);
}

/// Whoever moves rows of us-east waits for this.
async fn lock_rows(db: &Db, name: &str) -> Transaction {
    let (table, found) = find_table(db, name).await;
    let home = found.primary.partitions.iter().find(|p| p.region == "us-east").unwrap();
    let stored = key::index_span(DomicileId(home.domicile_id), table, found.primary.id);
    let holder = db.begin(TxnOptions::default());
    for row in db.scan(stored, ScanOptions::default()).await.unwrap().rows {
        holder.get_for_update(row.key, WaitPolicy::Block).await.unwrap();
    }
    holder
}

/// Where people of each country are, and how many.
async fn homes(client: &Client) -> Vec<String> {
    let sql = "select land, meridian_region, count(*) from people group by 1, 2 order by 1, 2";
    let text = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => Some([0, 1, 2].map(|at| row.get(at).unwrap()).join(" ")),
        _ => None,
    };
    client.simple_query(sql).await.unwrap().iter().filter_map(text).collect()
}

/// Jobs that change a policy are cancelled when rows of eu-west have moved, and those of us-east cannot.
async fn a_policy_gives_way_if_its_job_is_cancelled(cluster: &Arc<LocalCluster>, client: &Client, url: &str) {
    let settings = "from builtin 'by-country' with ('eu-west' = 'US', 'us-east' = 'DE IT')";
    client.batch_execute(&format!("create policy module other {settings}")).await.unwrap();
    let set = "alter table people set residency other(land)";
    let replace = format!("alter policy module by_land replace {settings}");
    let refused = async |sql: &str| client.batch_execute(sql).await.unwrap_err().code().cloned();
    let cancel = async |change: &str| {
        let holder = lock_rows(&cluster.db("us-east"), "people").await;
        let altering = spawn(url, change);
        let moved = async || (homes(client).await[0] == "DE us-east 2").then_some(());
        until("rows of eu-west have moved", moved).await;
        let impatient = format!("set lock_timeout = 100; {set}");
        assert_eq!(refused(&impatient).await, Some(Code::LOCK_NOT_AVAILABLE), "during {change}");
        client.batch_execute("reset lock_timeout").await.unwrap();
        let [id, ..] = newest_job(client).await;
        client.batch_execute(&format!("cancel job {id}")).await.unwrap();
        let error = altering.await.unwrap().unwrap_err();
        assert_eq!(error.code(), Some(&Code::QUERY_CANCELED), "{error:?}");
        assert_eq!(newest_job(client).await, [&*id, "cancelled", ""]);
        holder.rollback().await;
    };
    let insert = "insert into people (land) values ('IT')";
    for change in [set, &replace] {
        cancel(change).await;
        assert_eq!(homes(client).await, ["DE eu-west 2", "US us-east 1"], "after {change}");
        assert_eq!(refused(insert).await, Some(Code::CHECK_VIOLATION), "the old policy is in force");
    }
    // Without a policy before, rows say themselves where they are.
    client.batch_execute("alter table people drop residency").await.unwrap();
    cancel(set).await;
    assert_eq!(homes(client).await, ["DE us-east 2", "US us-east 1"]);
    client.batch_execute("update people set meridian_region = 'eu-west'").await.unwrap();
}

/// Rows live in number n modulo the count of regions. Those of eu-west have moved when the job is cancelled, and those of us-east cannot.
async fn a_region_that_is_open_gets_its_rows_though_its_job_is_cancelled(
    cluster: &Arc<LocalCluster>,
    client: &Client,
    url: &str,
) {
    let code = wat::parse_str(include_str!("../../../tests/meridian_it/by_number.wat")).unwrap();
    let code: String = code.iter().map(|byte| format!("{byte:02x}")).collect();
    client.batch_execute(&format!("create policy module by_number from '\\x{code}'")).await.unwrap();
    let table = "create table numbers (n int, primary key (n, meridian_region)) residency by_number(n)";
    client.batch_execute(table).await.unwrap();
    client.batch_execute("insert into numbers select generate_series(0, 5)").await.unwrap();
    let spread = async || {
        let sql = "select string_agg(meridian_region || ' ' || n, ', ' order by n) from numbers";
        client.query_one(sql, &[]).await.unwrap().get::<_, String>(0)
    };
    assert_eq!(spread().await, "eu-west 0, us-east 1, eu-west 2, us-east 3, eu-west 4, us-east 5");
    let holder = lock_rows(&cluster.db("us-east"), "numbers").await;
    let altering = spawn(url, r#"alter database vault add region "ap-south""#);
    until("rows of eu-west have moved", async || spread().await.contains("ap-south 2").then_some(())).await;
    let [id, ..] = newest_job(client).await;
    client.batch_execute(&format!("cancel job {id}")).await.unwrap();
    sleep(Duration::from_secs(2)).await; // its worker has stopped by then, and does not end it as if nobody had cancelled it
    holder.rollback().await;
    altering.await.unwrap().expect("it was too late");
    assert_eq!(newest_job(client).await, [&*id, "succeeded", ""]);
    assert_eq!(spread().await, "eu-west 0, us-east 1, ap-south 2, eu-west 3, us-east 4, ap-south 5");
}
