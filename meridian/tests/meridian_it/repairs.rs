//! `meridian cell repair` with data loss, on cells and a router that are processes of their own.

use crate::cluster::{address, free_ports, succeeds};
use cell::log::{LogOptions, RaftEngineLog};
use cell::raft::codec::{decode_entry, encode_command};
use cell::seam::{LogChange, LogEntry, LogStore};
use kv::RangeId;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::timeout;
use tokio_postgres::{Client, SimpleQueryMessage};

const PASSWORD: &str = "only-for-tests";
const WAIT_MAX: Duration = Duration::from_secs(120);
const ASK_AGAIN: Duration = Duration::from_millis(200);
/// A router that accepts no session within this time counts as closed.
const CLOSED_AFTER: Duration = Duration::from_secs(3);
/// Cells are numbered from 1, and each has a router too.
const ROUTER: usize = 0;
const PROCESSES_MAX: usize = 6;
const LOG_LINES_SHOWN: usize = 30;

/// Killed when dropped, so also when a test fails.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

struct Lab {
    processes: BTreeMap<usize, Process>,
    dir: tempfile::TempDir,
    ports: Vec<u16>,
    cell_options: &'static [&'static str],
}

impl Lab {
    /// Three cells with the database `app`, and the router.
    async fn create() -> Lab {
        Lab::create_with(&[]).await
    }

    async fn create_with(cell_options: &'static [&'static str]) -> Lab {
        let dir = tempfile::tempdir().unwrap();
        let mut lab = Lab { processes: BTreeMap::new(), dir, ports: free_ports(), cell_options };
        let (ca, password) = (lab.path("ca"), lab.path("password"));
        assert!(succeeds(&["certs", "ca", "--dir", &ca]));
        for role in ["cell", "router", "admin"] {
            assert!(succeeds(&["certs", "node", "--ca", &ca, "--role", role, "--dir", &lab.path(role)]));
        }
        std::fs::write(&password, PASSWORD).unwrap();

        (ROUTER..=3).for_each(|number| lab.start(number));
        let init =
            ["init", "--join", &lab.join(), "--certs", &lab.path("admin"), "--password-file", &password];
        until("init succeeds", async || succeeds(&init).then_some(())).await;
        lab
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    fn join(&self) -> String {
        let last = if self.processes.contains_key(&4) { 4 } else { 3 };
        (1..=last).map(|cell| address(self.ports[cell])).collect::<Vec<_>>().join(",")
    }

    fn sql_address(&self, number: usize) -> String {
        address(self.ports[PROCESSES_MAX + number])
    }

    fn start(&mut self, number: usize) {
        let (role, name) = (if number == ROUTER { "router" } else { "cell" }, number.to_string());
        let mut command = crate::binary::command();
        command.args([role, "--region", "local", "--join", &self.join(), "--certs", &self.path(role)]);
        command.args(["--listen-sql", &self.sql_address(number), "--memory", "268435456"]);
        if number != ROUTER {
            command.args(self.cell_options).args([
                "--merge-after",
                "1",
                "--zone",
                &name,
                "--store",
                &self.path(&name),
                "--listen",
                &address(self.ports[number]),
            ]);
        }

        let log = File::options().create(true).append(true).open(self.path(&format!("{number}.log")));
        command.env("MERIDIAN_AUTO_ANALYZE", "off").env_remove("MERIDIAN_LOG").stderr(log.unwrap());
        self.processes.insert(number, Process(command.stdout(Stdio::null()).spawn().unwrap()));
    }

    fn kill(&mut self, numbers: &[usize]) {
        self.processes.retain(|number, _| !numbers.contains(number));
    }

    fn log(&self, number: usize) -> String {
        std::fs::read_to_string(self.path(&format!("{number}.log"))).unwrap_or_default()
    }

    async fn try_connect(&self, number: usize) -> Option<Client> {
        let url = format!("postgresql://root:{PASSWORD}@{}/app?sslmode=require", self.sql_address(number));
        workload::postgres::connect(&url).await.ok()
    }

    async fn connect(&self, number: usize) -> Client {
        until("the router serves", async || self.try_connect(number).await).await
    }

    fn task(&self, arguments: &str) -> Command {
        let mut command = crate::binary::command();
        command.arg("cell").args(arguments.split_whitespace()).env_remove("MERIDIAN_LOG");
        command.args(["--join", &self.join(), "--certs", &self.path("admin")]);
        command
    }

    /// All that a task prints, as an error if it fails.
    fn administer(&self, arguments: &str) -> Result<String, String> {
        let output = self.task(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Adds a fourth cell. The placement driver gives it one of the six replicas, and then has nothing more to balance.
    async fn add_cell(&mut self) -> Layout {
        self.start(4);
        let app = self.connect(ROUTER).await;

        let voters = async |domicile: &str| -> BTreeSet<usize> {
            let query = format!(
                "select zone from meridian_catalog.cells, meridian_catalog.ranges r
                 where domicile like '{domicile}%' and r.state = 'ok' and 's' || store_id = any (r.replicas)"
            );
            ask(&app, &query).await.split_whitespace().map(|zone| zone.parse().unwrap()).collect()
        };
        let (catalog, rows) = until("the replicas have settled", async || {
            let (catalog, rows) = (voters("system").await, voters("app").await);
            (catalog.len() == 3 && rows.len() == 3 && catalog != rows).then_some((catalog, rows))
        })
        .await;

        let stores = ask(&app, "select store_id from meridian_catalog.cells order by zone").await;
        Layout {
            only_catalog: *catalog.difference(&rows).next().unwrap(),
            only_rows: *rows.difference(&catalog).next().unwrap(),
            both: catalog.intersection(&rows).copied().collect(),
            stores: stores.split(' ').map(str::to_owned).collect(),
        }
    }

    /// Restarts the three cells with a command that does not decode at the end of each range's log.
    async fn plant_failing_commands(&mut self, ranges: &[u64]) {
        self.kill(&[1, 2, 3]);
        let open =
            |cell| RaftEngineLog::open(&self.dir.path().join(format!("{cell}/log")), LogOptions::default());
        let logs = [1, 2, 3].map(|cell: usize| open(cell).unwrap());

        for range in ranges.iter().copied().map(RangeId) {
            let longest = logs.iter().max_by_key(|log| log.last_index(range)).unwrap();
            let (first, last) = (longest.first_index(range).unwrap(), longest.last_index(range).unwrap());
            let mut entries = longest.read(range, first, last + 1, usize::MAX).unwrap();

            let mut log_id = decode_entry(&entries.last().unwrap().data).unwrap().log_id;
            log_id.index += 1;
            entries.push(LogEntry { index: log_id.index, data: encode_command(log_id, vec![0xFF].into()) });

            for log in &logs {
                let missing = entries.iter().filter(|entry| Some(entry.index) > log.last_index(range));
                let (done, synced) = tokio::sync::oneshot::channel();
                let append = LogChange::Append(missing.cloned().collect());
                log.submit(range, vec![append], Box::new(move |result| drop(done.send(result))));
                synced.await.unwrap().unwrap();
            }
        }

        drop(logs);
        (1..=3).for_each(|cell| self.start(cell));
    }

    async fn await_failed_commands(&self, count: usize) {
        let has_all = |plan: &String| plan.matches("fails on every replica").count() == count;
        until("the plan names the commands", async || self.administer("repair").ok().filter(has_all)).await;
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        for number in self.processes.keys().filter(|_| std::thread::panicking()) {
            let log = self.log(*number);
            let lines: Vec<&str> = log.lines().collect();
            eprintln!(
                "--- process {number}\n{}",
                lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n")
            );
        }
    }
}

/// The cells that store the catalog and the rows of `app`.
struct Layout {
    only_catalog: usize,
    only_rows: usize,
    both: Vec<usize>,
    stores: Vec<String>,
}

impl Layout {
    fn repair(&self, lost: &[usize]) -> String {
        let stores: Vec<&str> = lost.iter().map(|cell| self.stores[cell - 1].as_str()).collect();
        format!("repair --lost {}", stores.join(","))
    }
}

async fn until<T>(what: &str, mut found: impl AsyncFnMut() -> Option<T>) -> T {
    let search = async {
        loop {
            match found().await {
                Some(found) => return found,
                None => tokio::time::sleep(ASK_AGAIN).await,
            }
        }
    };
    timeout(WAIT_MAX, search).await.expect(what)
}

/// The first column of each row, separated by spaces.
async fn ask(client: &Client, sql: &str) -> String {
    let messages = client.simple_query(sql).await.expect(sql);
    let values = messages.iter().filter_map(|message| match message {
        SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or("NULL")),
        _ => None,
    });
    values.collect::<Vec<_>>().join(" ")
}

const BEFORE_THE_LOSS: &str = "
    create role guest; grant create, usage on schema public to guest;
    create table people (id int primary key, name text); insert into people values (1, 'one'), (2, 'two');
    create type mood as enum ('calm'); create table moods (id int primary key, m mood);
    create type pair as (a int); create table pairs (p pair);
    create type period as range (subtype = date); create domain score as int;
    create table queue (item text); create table undecided (id int)";

/// The catalog loses these statements, and their rows survive.
const LOST: [&str; 10] = [
    "create table salaries (id int primary key, amount text)",
    "insert into salaries values (1, '90000'), (2, '120000')",
    "alter table people add column diagnosis text",
    "update people set diagnosis = 'private'",
    "create index on people (diagnosis)",
    "alter type mood add value 'private'",
    "insert into moods values (1, 'private')",
    "alter type pair add attribute secret text",
    "insert into pairs values (row(1, 'private'))",
    "truncate queue; insert into queue values ('private')",
];

#[tokio::test]
async fn new_objects_show_nothing_of_those_that_a_repair_has_lost() {
    let mut lab = Lab::create().await;
    let layout = lab.add_cell().await;
    let old = lab.connect(ROUTER).await;
    ask(&old, BEFORE_THE_LOSS).await;
    ask(&old, "begin; alter table undecided add column more int; prepare transaction 'undecided'").await;
    ask(&old, "create sequence up as int; create sequence down increment -3 cycle").await;
    let (_writer, job) = begin_blocked_job(&lab).await;
    until("every replica has that", async || lab.administer("compare").ok()).await;

    // This router has no block of ids yet, so the counter moves in the commits that are lost.
    lab.kill(&[layout.only_catalog]);
    let embedded = lab.connect(layout.only_rows).await;
    for statement in LOST {
        ask(&embedded, statement).await;
    }
    let lost_oid = ask(&old, "select 'salaries'::regclass::oid").await;
    ask(&old, "select nextval('up'), nextval('down') from generate_series(1, 100)").await;
    ask(&old, "begin; insert into people select 3, amount from salaries where id = 1").await;
    drop(lab.administer("compare"));
    lab.kill(&layout.both);
    lab.start(layout.only_catalog);

    let repair = layout.repair(&layout.both);
    let plan = until("there is a plan", async || lab.administer(&repair).ok()).await;
    assert!(plan.contains("system: ACKNOWLEDGED COMMITS MAY BE LOST") && !plan.contains("INFO"), "{plan}");
    let refusal = lab.administer(&format!("{repair} --yes")).unwrap_err();
    assert!(refusal.contains("nothing was changed: acknowledged commits may be lost"), "{refusal}");

    // The first attempt ends when the catalog has a majority again, and its counters are still the old ones.
    let repair = format!("{repair} --yes --accept-loss");
    let tool = Process(lab.task(&repair).stdout(Stdio::null()).spawn().unwrap());
    until("a range is revived", async || lab.log(layout.only_catalog).find("new members")).await;
    drop(tool);
    let is_served =
        async |number| matches!(timeout(CLOSED_AFTER, lab.try_connect(number)).await, Ok(Some(_)));
    let served = tokio::join!(is_served(ROUTER), is_served(layout.only_rows));
    let is_unfinished = lab.administer(&repair).unwrap().contains("an earlier repair was interrupted");
    assert!(!is_unfinished || served == (false, false), "SQL was served in a pending epoch");

    assert!(old.simple_query("commit").await.is_err() && embedded.simple_query("select").await.is_err());
    for number in [ROUTER, layout.only_rows] {
        assert_eq!(ask(&lab.connect(number).await, "select to_regclass('salaries')").await, "NULL");
        assert_eq!(lab.log(number).matches("so this process restarts").count(), 1);
    }
    check_new_objects(&lab.connect(ROUTER).await, &lost_oid).await;
    check_paused_job(&lab.connect(ROUTER).await, job).await;

    // A repeated repair restarts nothing, and skips no further values.
    let app = lab.connect(ROUTER).await;
    assert_eq!(
        ask(&app, "select nextval('up') / 1000000 = 134 and nextval('down') / 1000000 = -3000").await,
        "t"
    );
    assert!(lab.administer(&repair).unwrap().contains("no acknowledged commit is lost"));
    assert_eq!(ask(&app, "select currval('up') + 1 = nextval('up')").await, "t");
    until("the replicas agree", async || lab.administer("compare").ok()).await;
}

/// Returns a session with an open transaction, and the id of a job that waits for it.
async fn begin_blocked_job(lab: &Lab) -> (Client, i64) {
    let (writer, owner) = (lab.connect(ROUTER).await, lab.connect(ROUTER).await);
    ask(&writer, "create table busy (id int primary key, v int); insert into busy values (1, 1)").await;
    ask(&writer, "begin; insert into busy values (2, 2)").await;
    tokio::spawn(async move { drop(owner.simple_query("create index concurrently on busy (v)").await) });

    let observer = lab.connect(ROUTER).await;
    let job = until("the job is filed", async || {
        let jobs = observer.query("show jobs", &[]).await.unwrap();
        jobs.iter().find(|job| job.get::<_, &str>(1).contains("busy")).map(|job| job.get::<_, i64>(0))
    })
    .await;
    (writer, job)
}

async fn check_paused_job(app: &Client, id: i64) {
    let state = async || -> String {
        let jobs = app.query("show jobs", &[]).await.unwrap();
        jobs.iter().find(|job| job.get::<_, i64>(0) == id).unwrap().get(2)
    };
    assert_eq!(state().await, "paused");
    ask(app, &format!("cancel job {id}")).await;
    until("the job is cancelled", async || (state().await == "cancelled").then_some(())).await;
}

async fn check_new_objects(app: &Client, lost_oid: &str) {
    // The skip begins at the highest surviving id, and not at the counter that has fallen back.
    let is_new_oid = format!("select 'notes'::regclass::oid::int8 > {lost_oid} + 262144");
    for (statement, expected) in [
        ("set role guest; create table notes (id int primary key, note text)", ""),
        ("select note from notes; reset role", ""),
        (is_new_oid.as_str(), "t"),
        ("alter table people add column nickname text", ""),
        ("select nickname from people", "NULL NULL"),
        ("create index on people (name)", ""),
        ("select name from people where name > '' order by name", "one two"),
        ("alter type pair add attribute remark text", ""),
        ("select p from pairs", "(1,)"),
        ("truncate queue", ""),
        ("select item from queue", ""),
        ("alter type mood add value 'glad'", ""),
        ("alter type mood add value 'fine' before 'glad'", ""),
        ("select enum_range(null::mood)", "{calm,fine,glad}"),
        ("create type span as range (subtype = int)", ""),
        ("select gid from pg_prepared_xacts", ""),
        ("alter table undecided add column more int", ""),
    ] {
        assert_eq!(ask(app, statement).await, expected, "{statement}");
    }

    for check in app.query("check table people, notes", &[]).await.unwrap() {
        assert_eq!(check.get::<_, i64>("problems"), 0);
    }
    ask(app, "alter table people alter column id type bigint").await;

    assert!(app.simple_query("select m from moods").await.is_err(), "a lost label has become a new one");
    ask(app, "alter table moods drop column m").await;
    assert_eq!(ask(app, "select * from moods").await, "1");
}

#[tokio::test]
async fn a_database_without_any_replica_is_recreated_empty() {
    let mut lab = Lab::create().await;
    let layout = lab.add_cell().await;

    // The fourth cell may be the only survivor. A new router learns of it at once, even though its `--join` does not name it.
    let fourth = lab.processes.remove(&4).unwrap();
    lab.kill(&[ROUTER]);
    lab.start(ROUTER);
    lab.processes.insert(4, fourth);

    let app = lab.connect(ROUTER).await;
    ask(&app, "create table t (id serial primary key); insert into t default values").await;
    until("every replica has that", async || lab.administer("compare").ok()).await;

    let lost = [&layout.both[..], &[layout.only_rows]].concat();
    lab.kill(&lost);
    let repair = format!("{} --yes --accept-loss", layout.repair(&lost));
    assert!(lab.administer(&repair).unwrap().contains("stay unavailable; --recreate-ranges"));
    ask(&lab.connect(ROUTER).await, "create role the_catalog_works").await;

    lab.administer("repair --yes --accept-loss --recreate-ranges").unwrap();
    let app = lab.connect(ROUTER).await;
    assert_eq!(ask(&app, "insert into t default values; select id > 1 from t").await, "t");

    // New cells inherit the epoch, and get replicas of the new ranges.
    for cell in layout.both.iter().copied() {
        std::fs::remove_dir_all(lab.path(&cell.to_string())).unwrap();
        lab.start(cell);
    }
    await_health(&lab, &lab.connect(layout.both[0]).await).await;
}

#[tokio::test]
async fn a_cell_that_joined_unseen_by_the_survivor_is_given_up_too() {
    let mut lab = Lab::create().await;
    let app = lab.connect(ROUTER).await;
    let store_of = async |cell: usize| {
        let query = format!("select store_id from meridian_catalog.cells where zone = '{cell}'");
        until("the cell is listed", async || Some(ask(&app, &query).await).filter(|id| !id.is_empty())).await
    };
    let first = [store_of(1).await, store_of(2).await].join(",");
    let replicated =
        "select bool_and(cardinality(replicas) = 3 and state = 'ok') from meridian_catalog.ranges";
    until("all ranges have three replicas", async || (ask(&app, replicated).await == "t").then_some(()))
        .await;
    until("every replica has that", async || lab.administer("compare").ok()).await;
    assert!(lab.administer("repair --lost 4").unwrap_err().contains("no survivor knows cell 4"));

    lab.kill(&[3]);
    lab.start(4);
    let unseen = store_of(4).await;
    lab.kill(&[1, 2, 4]);
    lab.start(3);

    let repair = format!("repair --lost {first},{unseen} --yes --accept-loss");
    until("the repair succeeds", async || lab.administer(&repair).ok()).await;
    ask(&lab.connect(3).await, "create table after_the_repair (id int)").await;

    lab.start(4);
    until("the lost cell refuses to start", async || {
        lab.processes.get_mut(&4).unwrap().0.try_wait().unwrap()
    })
    .await;
    assert!(lab.log(4).contains("was given up"), "{}", lab.log(4));
}

/// Repairs the cluster from cell 3, which does not know cells 4 and 5. These are stopped, and hold a majority of every range.
/// The table `sides` has the row `lost` only on them, and the row `repaired` only on cell 3.
async fn repair_without_the_majority() -> Lab {
    let mut lab = Lab::create_with(&["--lost-after", "15"]).await;
    let app = lab.connect(1).await;
    ask(&app, "create table sides (name text primary key)").await;
    let replicated =
        "select bool_and(cardinality(replicas) = 3 and state = 'ok') from meridian_catalog.ranges";
    until("all ranges have three replicas", async || (ask(&app, replicated).await == "t").then_some(()))
        .await;
    until("every replica has the table", async || lab.administer("compare").ok()).await;
    let first = ask(&app, "select store_id from meridian_catalog.cells where zone <> '3'").await;

    lab.kill(&[ROUTER, 3]);
    for cell in [4, 5] {
        lab.start(cell);
        lab.connect(cell).await;
    }
    lab.administer(&format!("decommission {}", first.split(' ').next().unwrap())).unwrap();
    let app = lab.connect(4).await;
    let moved = "select bool_and(state = 'ok' and replicas @> array(
                   select 's' || store_id from meridian_catalog.cells where zone in ('4', '5'))) from meridian_catalog.ranges";
    until("cells 4 and 5 vote in all ranges", async || (ask(&app, moved).await == "t").then_some(())).await;
    ask(&app, "insert into sides values ('lost')").await;

    lab.kill(&[1, 2, 4, 5]);
    lab.start(3);
    let repair = format!("repair --lost {} --yes --accept-loss", first.replace(' ', ","));
    until("the repair succeeds", async || lab.administer(&repair).ok()).await;
    ask(&lab.connect(3).await, "insert into sides values ('repaired')").await;
    lab
}

/// Expects cells 4 and 5 to end with the remedy, and cell 3 to keep its history, also when empty stores have replaced theirs.
async fn expect_only_the_repaired_side(lab: &mut Lab) {
    for cell in [4, 5] {
        until("the cell ends", async || lab.processes.get_mut(&cell).unwrap().0.try_wait().unwrap()).await;
        assert!(lab.log(cell).contains("took no part in a `meridian cell repair`"), "{}", lab.log(cell));
    }
    for cell in [4, 5] {
        std::fs::remove_dir_all(lab.path(&cell.to_string())).unwrap();
        lab.start(cell);
    }

    await_health(lab, &lab.connect(3).await).await;
    for cell in 3..=5 {
        assert_eq!(ask(&lab.connect(cell).await, "select name from sides").await, "repaired");
    }
}

#[tokio::test]
async fn a_majority_that_missed_the_repair_does_not_start() {
    let mut lab = repair_without_the_majority().await;

    for cell in [4, 5] {
        std::fs::remove_file(lab.path(&format!("{cell}.log"))).unwrap();
        lab.start(cell);
        until("the cell ends", async || lab.processes.get_mut(&cell).unwrap().0.try_wait().unwrap()).await;
        assert!(!lab.log(cell).contains("the cell runs"), "{}", lab.log(cell));
    }
    expect_only_the_repaired_side(&mut lab).await;
}

#[tokio::test]
async fn a_running_majority_that_missed_the_repair_stops_when_a_repaired_cell_answers() {
    let mut lab = repair_without_the_majority().await;

    lab.kill(&[3]);
    [4, 5].into_iter().for_each(|cell| lab.start(cell));
    assert_eq!(ask(&lab.connect(4).await, "select name from sides").await, "lost");

    lab.start(3);
    expect_only_the_repaired_side(&mut lab).await;
}

async fn await_health(lab: &Lab, client: &Client) {
    let unhealthy = "select count(*) from meridian_catalog.ranges where state <> 'ok'";
    until("all ranges are healthy", async || (ask(client, unhealthy).await == "0").then_some(())).await;
    until("the replicas agree", async || lab.administer("compare").ok()).await;
}

#[tokio::test]
async fn a_command_that_stops_every_replica_is_skipped_or_its_range_recreated() {
    const CATALOG_RANGE: u64 = 1;
    let mut lab = Lab::create().await;
    let app = lab.connect(ROUTER).await;
    ask(&app, "create table t (id int primary key)").await;
    ask(&app, "alter table t split at values (10), (12), (20)").await;
    ask(&app, "alter table t set columnar replica 3").await;
    ask(
        &app,
        "insert into t values (5); commit; insert into t values (15); commit; insert into t values (25)",
    )
    .await;
    merge_ranges(&app, "at values (12)", 3).await;
    check_both_stores(&app, "5 15 25").await;
    await_health(&lab, &app).await;
    let between_splits = "select range_id from meridian_catalog.ranges
        where start_key like '%(5 bytes)' and end_key like '%(5 bytes)'";
    let middle: u64 =
        until("the splits are published", async || ask(&app, between_splits).await.parse().ok()).await;

    lab.plant_failing_commands(&[CATALOG_RANGE, middle]).await;
    lab.await_failed_commands(2).await;
    for incomplete in ["repair --yes --accept-loss", "repair --yes --skip-failed-commands"] {
        assert!(lab.administer(incomplete).unwrap_err().contains("nothing was changed"));
    }
    lab.administer("repair --yes --accept-loss --skip-failed-commands").unwrap();
    let app = lab.connect(ROUTER).await;
    assert_eq!(ask(&app, "insert into t values (16); select id from t order by id").await, "5 15 16 25");
    check_both_stores(&app, "5 15 16 25").await;
    await_health(&lab, &app).await;

    // The last replica may never learn that the command is committed. The range then continues from it, and stops again.
    lab.plant_failing_commands(&[middle]).await;
    lab.await_failed_commands(1).await;
    let recreate = format!("repair --yes --accept-loss --discard-stopped {middle} --recreate-ranges");
    lab.administer(&recreate).or_else(|_| lab.administer(&recreate)).unwrap();
    let app = lab.connect(ROUTER).await;
    assert_eq!(ask(&app, "insert into t values (17); select id from t order by id").await, "5 17 25");
    check_both_stores(&app, "5 17 25").await;
    await_health(&lab, &app).await;

    // The recreated range merges with a neighbour that has had no repair.
    merge_ranges(&app, "at values (10)", 2).await;
    check_both_stores(&app, "5 17 25").await;
    await_health(&lab, &app).await;
    lose_majority_of_merged_range(&mut lab, &app).await;
}

async fn lose_majority_of_merged_range(lab: &mut Lab, app: &Client) {
    let lost =
        ask(app, "select store_id from meridian_catalog.cells where zone <> '3'").await.replace(' ', ",");
    lab.kill(&[3]);
    ask(app, "insert into t values (6); delete from t where id = 17").await;
    lab.kill(&[1, 2]);
    lab.start(3);
    until("there is a plan", async || lab.administer(&format!("repair --lost {lost}")).ok()).await;
    lab.administer(&format!("repair --lost {lost} --yes --accept-loss")).unwrap();

    let app = lab.connect(ROUTER).await;
    ask(&app, "insert into t values (7)").await;
    check_both_stores(&app, "5 7 17 25").await;

    for cell in [1, 2] {
        std::fs::remove_dir_all(lab.path(&cell.to_string())).unwrap();
        lab.start(cell);
    }
    merge_ranges(&app, "all", 1).await;
    await_health(lab, &app).await;
    check_both_stores(&app, "5 7 17 25").await;
}

async fn merge_ranges(app: &Client, split_points: &str, ranges_left: usize) {
    ask(app, &format!("alter table t unsplit {split_points}")).await;
    let has_merged = format!(
        "select count(*) = {ranges_left} from meridian_catalog.table_ranges where index_id = 't_pkey'::regclass"
    );
    until(&has_merged, async || (ask(app, &has_merged).await == "t").then_some(())).await;
}

/// Checks the ids in the table `t` again and again, until its columnar replicas serve all of them.
async fn check_both_stores(app: &Client, expected: &str) {
    const QUERY: &str = "select id from t order by id + 0";
    let served = format!("{} rows of the columnar copy", expected.split(' ').count());
    until(&format!("columnar replicas serve {expected}"), async || {
        let plan = ask(app, &format!("set meridian.read_from = 'columns'; explain analyze {QUERY}")).await;
        assert_eq!(ask(app, QUERY).await, expected, "{plan}");
        plan.find(&served)
    })
    .await;
    assert_eq!(ask(app, &format!("set meridian.read_from = 'rows'; {QUERY}")).await, expected);
}
