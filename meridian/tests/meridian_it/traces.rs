//! A statement is one trace over the processes of a router and three cells, and no span holds a value.
//!
//! The router reaches the collector by https, and the cells by http. It stands in another region, so it sends fragments, and its
//! jobs need the router in the first cell. Only statements with a `traceparent` are sampled, each with a trace id of its own.

use crate::cluster::{address, free_ports, succeeds};
use crate::collector::Collector;
use crate::sql::{refused, rows, run};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio_postgres::Client;

const MARKER: &str = "zebrafinch";
const CALLER_SPAN: u64 = 0x00f0_67aa_0ba9_02b7;
const PASSWORD: &str = "only-for-tests";
const WAIT_MAX: Duration = Duration::from_secs(120);
const ASK_AGAIN: Duration = Duration::from_millis(50);

/// Killed when dropped, so also when a test fails.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

struct Cells {
    /// They end before their folder goes.
    _processes: Vec<Process>,
    dir: tempfile::TempDir,
    join: String,
    ports: Vec<u16>,
}

impl Cells {
    async fn start(endpoint: &str) -> Cells {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
        assert!(succeeds(&["certs", "ca", "--dir", &path("ca")]));
        for role in ["cell", "router", "admin"] {
            assert!(succeeds(&["certs", "node", "--ca", &path("ca"), "--role", role, "--dir", &path(role)]));
        }
        std::fs::write(path("password"), PASSWORD).unwrap();

        let mut ports = free_ports();
        let addresses: Vec<String> = ports.drain(..3).map(address).collect();
        let (join, mut processes) = (addresses.join(","), Vec::new());
        for (listen, zone) in addresses.iter().zip(["a", "b", "c"]) {
            let mut cell = traced(endpoint);
            cell.args(["cell", "--region", "us-east", "--zone", zone, "--join", &join, "--listen", listen]);
            cell.args(["--certs", &path("cell"), "--store", &path(zone), "--memory", "268435456"]);
            if zone == "a" {
                cell.args(["--listen-sql", &address(ports.remove(0))]);
            }
            processes.push(Process(cell.spawn().unwrap()));
        }

        let init = ["init", "--join", &join, "--certs", &path("admin"), "--password-file", &path("password")];
        until(async || succeeds(&init).then_some(())).await;
        Cells { _processes: processes, dir, join, ports }
    }

    /// Starts a router, and gives the address of its SQL.
    fn router(&mut self, mut command: Command) -> (Process, String) {
        let sql = address(self.ports.remove(0));
        command.args(["router", "--region", "eu-west", "--join", &self.join, "--listen-sql", &sql]);
        command.arg("--certs").arg(self.dir.path().join("router"));
        (Process(command.spawn().unwrap()), sql)
    }
}

fn traced(endpoint: &str) -> Command {
    let mut command = crate::binary::command();
    command.env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint).env("OTEL_BSP_SCHEDULE_DELAY", "20");
    command
        .env("OTEL_TRACES_SAMPLER_ARG", "0")
        .env("MERIDIAN_AUTO_ANALYZE", "off")
        .env("MERIDIAN_LOG", "warn");
    command.stdout(Stdio::null());
    command
}

async fn until<T>(mut found: impl AsyncFnMut() -> Option<T>) -> T {
    let search = async {
        loop {
            match found().await {
                Some(found) => return found,
                None => tokio::time::sleep(ASK_AGAIN).await,
            }
        }
    };
    tokio::time::timeout(WAIT_MAX, search).await.expect("it comes in time")
}

async fn connect(address: &str, database: &str) -> Client {
    let url = format!("postgresql://root:{PASSWORD}@{address}/{database}?sslmode=require");
    until(async || workload::postgres::connect(&url).await.ok()).await
}

/// As sqlcommenter tags a statement.
fn tagged(sql: &str, trace_id: u128) -> String {
    format!("{sql} /*route='{MARKER}',traceparent='00-{trace_id:032x}-{CALLER_SPAN:016x}-01'*/")
}

/// Opens the collector's port with TLS, and writes its CA to `ca_file`.
fn listen_with_tls(collector: &Collector, ca_file: &Path) -> String {
    proto::tls::install_provider();
    let ca = proto::certs::ca(None).unwrap();
    std::fs::write(ca_file, &ca.cert).unwrap();
    let pair = proto::certs::node(&ca, &Default::default(), &["127.0.0.1".to_owned()], None).unwrap();
    collector.listen(Some(&pair))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_is_one_trace_over_all_processes() {
    let collector = Collector::default();
    let mut cells = Cells::start(&collector.listen(None)).await;
    let ca_file = cells.dir.path().join("collector.crt");
    let mut router = traced(&listen_with_tls(&collector, &ca_file));
    router.env("OTEL_EXPORTER_OTLP_CERTIFICATE", ca_file).env("OTEL_SERVICE_NAME", "gateway");
    router.env("OTEL_EXPORTER_OTLP_TIMEOUT", "0");
    router.env("OTEL_RESOURCE_ATTRIBUTES", "team = caf%C3%A9%2C+b,share=5%+1%");
    let (_router, sql) = cells.router(router);

    let database = r#"create database shop primary region "us-east" placement restricted"#;
    run(&connect(&sql, "app").await, database).await;
    let (client, other) = (connect(&sql, "shop").await, connect(&sql, "shop").await);
    run(&client, "create table birds (name text primary key, n int)").await;

    a_write_reaches_the_disk_in_its_trace(&collector, &client).await;
    an_error_is_only_its_code(&collector, &client).await;
    comments_share_a_plan(&collector, &client).await;
    waits_and_retries_are_spans(&collector, &client, &other).await;
    fragments_and_jobs_are_in_the_trace(&collector, &client).await;
    a_silent_collector_holds_up_nobody(&mut cells).await;

    let admin = cells.dir.path().join("admin");
    let compare = ["cell", "compare", "--join", &cells.join, "--certs", admin.to_str().unwrap()];
    until(async || succeeds(&compare).then_some(())).await;

    let leaks = collector.spans_with(MARKER.as_bytes());
    assert!(leaks.is_empty(), "{leaks:#?}");
    assert!(!collector.spans_with(b"birds").is_empty(), "the search finds what is there");
}

async fn a_write_reaches_the_disk_in_its_trace(collector: &Collector, client: &Client) {
    run(client, &tagged(&format!("insert into birds values ('{MARKER}', 1)"), 1)).await;
    let paths = ["INSERT birds > plan", "INSERT birds > commit > send * > serve * > proposal > log sync"];
    let trace = collector.wait_for(1, &paths).await;

    let statement = trace.named("INSERT birds");
    assert_eq!(statement.otlp.parent_span_id, CALLER_SPAN.to_be_bytes());
    for (key, value) in [
        ("service.name", "gateway"),
        ("team", "café,+b"),
        ("share", "5%+1%"),
        ("db.system.name", "meridian"),
        ("db.namespace", "shop"),
        ("db.operation.name", "INSERT"),
        ("db.collection.name", "birds"),
        ("db.query.text", "insert into birds values ($1, $2)"),
    ] {
        assert_eq!(statement.attribute(key), value);
    }
    assert_eq!(trace.named("log sync").attribute("service.name"), "meridian-cell");
    assert!(trace.0.iter().all(|span| span.otlp.events.is_empty()));

    run(client, &tagged(&format!("select '{MARKER}'; set app.bird = {MARKER}"), 2)).await;
    let trace = collector.wait_for(2, &["BATCH"]).await;
    assert_eq!(trace.named("BATCH").attribute("db.query.text"), "select $1; set app.bird = $1");
}

async fn an_error_is_only_its_code(collector: &Collector, client: &Client) {
    for (id, sql, name, code) in [
        (10, format!("insert into birds values ('{MARKER}', 2)"), "INSERT birds", "23505"),
        (11, "select name::int from birds".to_owned(), "SELECT birds", "22P02"),
        (12, format!(r#"select n from birds where name = "{MARKER}""#), "SELECT birds", "42703"),
        (13, format!("select 1 '{MARKER}'"), "meridian", "42601"),
    ] {
        refused(client, &tagged(&sql, id), code, "").await;
        let trace = collector.wait_for(id, &[name]).await;
        let statement = trace.named(name);
        assert_eq!(
            [statement.attribute("error.type"), statement.attribute("db.response.status_code")],
            [code; 2]
        );
    }
}

/// The driver prepares each text first, and executes it in a round trip of its own.
async fn comments_share_a_plan(collector: &Collector, client: &Client) {
    let sql = "select n from birds where name = $1";
    let unsampled = tagged(sql, 20).replace("-01'", "-00'");
    for text in [unsampled, tagged(sql, 21)] {
        assert_eq!(client.query(&text, &[&MARKER]).await.unwrap().len(), 1);
    }

    let trace = collector.wait_for(21, &["PREPARE", "SELECT birds > send Get > serve Get"]).await;
    assert!(!trace.paths().iter().any(|path| path.ends_with("parse")), "{:#?}", trace.paths());
    assert_eq!(trace.named("SELECT birds").attribute("db.response.returned_rows"), "1");
    assert!(collector.trace(20).0.is_empty());

    let id = trace.named("SELECT birds").attribute("meridian.query.id");
    let counted = format!("select query, calls from pg_stat_statements where queryid = '{id}'");
    assert_eq!(crate::sql::table(client, &counted).await, [[sql, "2"]]);
}

/// The first attempt reads a row, and waits for another one. Its holder then changes the row that was read.
async fn waits_and_retries_are_spans(collector: &Collector, client: &Client, holder: &Client) {
    run(holder, "insert into birds values ('other', 0)").await;
    run(holder, &format!("begin; select from birds where name = '{MARKER}' for update")).await;
    let read = "select n from birds where name = 'other'";
    let update = tagged(&format!("update birds set n = ({read}) where name = '{MARKER}'"), 30);

    let release = async {
        let waits = "select count(*) from pg_locks where not granted";
        until(async || (rows(holder, waits).await != "0").then_some(())).await;
        run(holder, "update birds set n = n + 1; commit").await;
    };
    tokio::join!(run(client, &update), release);
    collector.wait_for(30, &["UPDATE birds > *serve * > lock wait", "UPDATE birds > retry"]).await;
}

async fn fragments_and_jobs_are_in_the_trace(collector: &Collector, client: &Client) {
    run(client, &format!("insert into birds select '{MARKER}' || i, i from generate_series(1, 2000) i"))
        .await;
    run(client, &tagged("select count(*) from birds a join birds b on a.n = b.n", 40)).await;
    collector.wait_for(40, &["SELECT > send Task > serve Task > fragment > send Scan > serve Scan"]).await;

    run(client, &tagged("create index on birds (n, name)", 41)).await;
    let paths = ["CREATE > job > job step > *proposal", "CREATE > job > job task > job pass > *serve Scan"];
    collector.wait_for(41, &paths).await;
}

/// This collector takes connections and never answers, and its timeout is longer than the test waits.
async fn a_silent_collector_holds_up_nobody(cells: &mut Cells) {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = traced(&format!("http://{}", silent.local_addr().unwrap()));
    command.env("OTEL_TRACES_SAMPLER_ARG", "1").env("OTEL_BSP_MAX_QUEUE_SIZE", "4");
    command.env("OTEL_EXPORTER_OTLP_TIMEOUT", (10 * WAIT_MAX).as_millis().to_string());
    let (mut router, sql) = cells.router(command);

    let client = connect(&sql, "shop").await;
    for _ in 0..20 {
        assert_eq!(rows(&client, "select n from birds where name = 'other'").await, "1");
    }
    drop(client);

    assert!(Command::new("sh").args(["-c", &format!("kill {}", router.0.id())]).status().unwrap().success());
    assert!(until(async || router.0.try_wait().unwrap()).await.success());
}

#[test]
fn no_variable_of_opentelemetry_keeps_the_program_from_starting() {
    for (name, value, warning) in [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", "", ""),
        ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://no url", "no traces are sent"),
        ("OTEL_EXPORTER_OTLP_CERTIFICATE", "no-such-file", "cannot read no-such-file"),
        ("OTEL_TRACES_SAMPLER_ARG", "", ""),
        ("OTEL_TRACES_SAMPLER_ARG", "half", "OTEL_TRACES_SAMPLER_ARG=half is ignored"),
    ] {
        // This command has no span, so it connects to nothing.
        let output = traced("https://127.0.0.1:1").env(name, value).arg("crds").output().unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && log.contains(warning), "{name}={value}: {log}");
        assert_eq!(log.is_empty(), warning.is_empty(), "{name}={value}: {log}");
    }
}
