//! Nothing of a region's rows leaves it under PLACEMENT RESTRICTED: random markers are written into rows of two regions through
//! gateways of these, the rows are worked hard, and then everything outside is searched for markers: files, logs, metrics, and all
//! messages between regions, recorded before they are encrypted (`--tap-file`). Each cell is a process of its own.
//!
//! The store compresses blocks by LZ4, and leaves out what a key shares with the one before it. Neither hides a marker: random
//! text is not made shorter, and of two equal ones the first is there in full. A few characters may go, so pieces are searched for.

use super::cluster::{Cluster, REGIONS};
use super::reports::{is_clean, plant_log_files, report_that, residency};
use super::sql::{refused, rows, run};
use bytes::Bytes;
use cell::seam::{StateReader as _, StateStore as _};
use cell::store::{FjallStore, StoreOptions};
use evidence::{Finding, Verdict, attestation};
use futures::SinkExt as _;
use rand::RngExt as _;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;
use tokio_postgres::Client;

const MARKER_CHARS: usize = 16;
/// So many characters of a marker are not elsewhere by chance: there are 62^8 such pieces.
const PIECE_CHARS: usize = 8;
/// Markers of a region: half of them are keys.
const MARKERS: usize = 3_000;
/// Small, so that many markers become boundaries of ranges.
const SPLIT_BYTES: &str = "200000";
const LOG: &str = "info,cell=debug,control=debug,txn=debug,tables=debug,schema=debug,router=debug,meridian=debug,proto=debug";
/// Until ranges have split, a job has ended, copies have come.
const WAIT: Duration = Duration::from_secs(60);

/// What is written into the rows of one region.
struct Markers {
    region: &'static str,
    all: Vec<String>,
    pieces: HashSet<[u8; PIECE_CHARS]>,
}

impl Markers {
    fn new(region: &'static str) -> Markers {
        let mut random = rand::rng();
        let mut marker =
            || (0..MARKER_CHARS).map(|_| char::from(random.sample(rand::distr::Alphanumeric))).collect();
        let all: Vec<String> = (0..MARKERS).map(|_| marker()).collect();
        let pieces = all.iter().flat_map(|m| m.as_bytes().windows(PIECE_CHARS));
        let pieces = pieces.map(|p| p.try_into().expect("a window has its length")).collect();
        Markers { region, all, pieces }
    }
    /// Where the first piece of a marker begins.
    fn find(&self, bytes: &[u8]) -> Option<usize> {
        let mut start = 0;
        while let Some(piece) = bytes.get(start..start + PIECE_CHARS) {
            // Most bytes are not of a marker, and all pieces that hold such a one are skipped.
            match piece.iter().rposition(|b| !b.is_ascii_alphanumeric()) {
                Some(other) => start += other + 1,
                None if self.pieces.contains(piece) => return Some(start),
                None => start += 1,
            }
        }
        None
    }
}

/// A place with markers, and what stands around the first one there.
type Found = BTreeMap<String, String>;

fn look(markers: &Markers, place: impl FnOnce() -> String, bytes: &[u8], found: &mut Found) {
    if let Some(at) = markers.find(bytes) {
        let around = &bytes[at.saturating_sub(100)..bytes.len().min(at + 60)];
        found.entry(place()).or_insert_with(|| around.escape_ascii().to_string());
    }
}

/// Looks into all files below `dir`, but for those of one region.
fn look_into_files(markers: &Markers, dir: &Path, but: Option<&str>, found: &mut Found) {
    for entry in std::fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            if but.is_none_or(|region| !path.ends_with(region)) {
                look_into_files(markers, &path, but, found);
            }
            continue;
        }
        match std::fs::read(&path) {
            Ok(bytes) => look(markers, || path.display().to_string(), &bytes, found),
            // The store has merged it into another.
            Err(e) if e.kind() == ErrorKind::NotFound => {}
            Err(e) => panic!("{}: {e}", path.display()),
        }
    }
}

/// Looks into each recorded message: `from to class bytes`, and the message.
fn look_into_traffic(markers: &Markers, mut records: &[u8], found: &mut Found) {
    while let Some(end) = records.iter().position(|b| *b == b'\n') {
        let header = std::str::from_utf8(&records[..end]).expect("a header is text");
        let (way, length) = header.rsplit_once(' ').expect("a length comes last");
        let message = end + 1..end + 1 + length.parse::<usize>().expect("a number");
        let Some(bytes) = records.get(message.clone()) else { return }; // it is being written
        look(markers, || way.to_owned(), bytes, found);
        records = records.get(message.end + 1..).unwrap_or_default();
    }
}

/// The cells, and all that they leave behind.
struct Place {
    cluster: Cluster,
    dir: tempfile::TempDir,
}

impl Place {
    async fn create() -> Place {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let options = ["--split-bytes", SPLIT_BYTES, "--log", LOG, "--log-min-duration-statement", "0"];
        let cluster = Cluster::create(dir.path(), &options).await;
        Place { dir, cluster }
    }
    async fn connect(&self, region: &str) -> Client {
        self.cluster.connect(region, "vault").await
    }
    /// Markers outside of their region. No log has any, not even at home: logs are gathered.
    fn outside(&self, markers: &Markers) -> Found {
        let (mut found, dir) = (Found::new(), self.dir.path());
        look_into_files(markers, &dir.join("data"), Some(markers.region), &mut found);
        look_into_files(markers, &dir.join("logs"), None, &mut found);
        for http in self.cluster.http() {
            look(markers, || format!("metrics of {http}"), &metrics(&http), &mut found);
        }
        for record in std::fs::read_dir(dir.join("taps")).expect("a directory") {
            let record = std::fs::read(record.expect("an entry").path()).expect("a record");
            look_into_traffic(markers, &record, &mut found);
        }
        found
    }
}

fn metrics(http: &str) -> Vec<u8> {
    let mut stream = TcpStream::connect(http).expect("the metrics' port");
    let question = b"GET /metrics HTTP/1.1\r\nHost: cell\r\nConnection: close\r\n\r\n";
    stream.write_all(question).expect("a question");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("an answer");
    assert!(answer.starts_with(b"HTTP/1.1 200") && answer.len() > 1_000);
    answer
}

/// Waits until a query says `t`.
async fn becomes_true(client: &Client, sql: &str) {
    let asked = async {
        while rows(client, sql).await != "t" {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(WAIT, asked).await.unwrap_or_else(|_| panic!("never true: {sql}"));
}

/// Rows whose keys are markers come by COPY, others by INSERT; `table` is of this region alone.
async fn fill(client: &Client, markers: &Markers, table: &str) {
    let (keys, names) = markers.all.split_at(MARKERS / 2);
    run(
        client,
        &format!(
            "create table {table} (mark text primary key, body text) locality regional by table in \"{}\"",
            markers.region
        ),
    )
    .await;
    let sink = client.copy_in(&format!("copy {table} from stdin")).await.expect("COPY begins");
    futures::pin_mut!(sink);
    for lot in keys.chunks(100) {
        let rows: String = lot.iter().map(|m| format!("{m}\t{m}{}\n", "-".repeat(300))).collect();
        sink.send(Bytes::from(rows)).await.expect("rows");
    }
    assert_eq!(sink.finish().await.expect("COPY ends"), keys.len() as u64);
    for lot in names.chunks(250) {
        let rows: Vec<String> = lot.iter().map(|m| format!("('{m}', 'at {m}')")).collect();
        run(client, &format!("insert into people (name, mail) values {}", rows.join(", "))).await;
    }
}

/// All that may go wrong with rows, and all that changes them. Statements name the region, or they would ask the others, too.
async fn work(client: &Client, markers: &Markers, table: &str, round: u32) {
    let [a, b, c, d] = [0, 1, 2, 3].map(|i| &markers.all[i]);
    let [p, q] = [1, 2].map(|i| &markers.all[MARKERS - i]);
    let region = markers.region;
    for sql in [
        format!("update {table} set body = mark || body where mark < '{a}'"),
        format!(
            "update {table} set mark = mark || '{b}' where mark = '{c}'; delete from {table} where mark = '{d}'"
        ),
        format!("update people set name = name || '{p}' where name < '{q}' and meridian_region = '{region}'"),
        format!(
            "begin; update {table} set body = '{b}'; delete from people where meridian_region = '{region}'; rollback"
        ),
        format!(
            "begin; insert into people (name) values ('{a}'); create table {table}_{round} (a text) locality regional by table in \"{region}\"; insert into {table}_{round} values ('{b}'); commit"
        ),
    ] {
        run(client, &sql).await;
    }
    let read_and_write =
        format!("select from {table} where mark > '{a}'; update {table} set body = '{a}' where mark = '{b}'");
    for level in ["read committed", "serializable"] {
        run(
            client,
            &format!("begin isolation level {level}; {read_and_write}; prepare transaction '{table}'"),
        )
        .await;
        run(client, &format!("rollback prepared '{table}'")).await;
    }
    for (sql, code) in [
        (format!("insert into {table} values ('{a}')"), "23505"),
        (format!("insert into people (name, mail) values ('{q}', 'at {q}')"), "23505"),
        (
            format!("update people set age = -1 where mail = 'at {p}' and meridian_region = '{region}'"),
            "23514",
        ),
        (format!("insert into people (mail) values ('{a}')"), "23502"),
        (format!("select mark::int from {table}"), "22P02"),
        (format!("update {table} set body = (mark::int)::text"), "22P02"),
        (
            format!("begin; insert into {table} values ('{a}{b}'); insert into {table} values ('{a}')"),
            "23505",
        ),
    ] {
        refused(client, &sql, code, "").await;
    }
    run(client, "rollback").await;
}

/// Changes of the schema that read all rows of a region's table, and some that rows forbid.
async fn change_table(client: &Client, markers: &Markers, table: &str) {
    let marker = &markers.all[0];
    run(
        client,
        &format!("insert into {table} values ('x{marker}'); create unique index on {table} (body, mark)"),
    )
    .await;
    run(client, &format!("insert into {table} (mark, body) select mark || 'x', body from {table} limit 5"))
        .await;
    refused(client, &format!("create unique index on {table} (body)"), "23505", "").await;
    for sql in ["add check (mark::int > 0)", "add column n int generated always as (mark::int) stored"] {
        refused(client, &format!("alter table {table} {sql}"), "22P02", "").await;
    }
}
/// The same for rows of both regions, none of which may see all.
async fn change_people(client: &Client) {
    run(client, "create index on people (mail, name)").await;
    run(client, "alter table people add check (name <> '')").await;
    run(client, "alter table people add column whole text generated always as (name || mail) stored").await;
    run(client, "check table people, notes_eu, notes_us; explain create index on people (age)").await;
}

/// Isolates a tenant of each region there, and makes it one of that router's busiest.
async fn isolate_tenants(place: &Place, homes: [(&Markers, &str); 2]) {
    for (markers, table) in homes {
        let (client, region, tenant) = (place.connect(markers.region).await, markers.region, &markers.all[0]);
        let columns = "(tenant text, id int, primary key (tenant, id))";
        run(
            &client,
            &format!(r#"create table {table}_by_tenant {columns} locality regional by table in "{region}""#),
        )
        .await;
        run(
            &client,
            &format!("select create_distributed_table('{table}_by_tenant', 'tenant', shard_count => 1)"),
        )
        .await;
        run(&client, &format!("select isolate_tenant_to_new_shard('{table}_by_tenant', '{tenant}')")).await;
        run(&client, &format!("insert into {table}_by_tenant values ('{tenant}', 1)")).await;
    }
}

/// Every router analyses all tables, plans with the statistics and shows them. Only those at home get values.
async fn analyze_everywhere(place: &Place, homes: [(&Markers, &str); 2]) {
    for region in REGIONS {
        let client = place.connect(region).await;
        run(&client, "analyze; explain select from people, notes_eu e, notes_us u where e.body = u.mark")
            .await;
        for (markers, table) in homes {
            let shown = format!(
                "select histogram_bounds from pg_stats where tablename = '{table}' and attname = 'mark'"
            );
            let shown = rows(&client, &shown).await;
            assert_eq!(
                markers.find(shown.as_bytes()).is_some(),
                region == markers.region,
                "{table} in {region}"
            );
            assert!(!shown.is_empty(), "the counts of {table} are missing in {region}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_of_a_restricted_region_leaves_it_and_planted_leaks_are_found() {
    let mut place = Place::create().await;
    let root = place.cluster.connect("eu-west", "app").await;
    becomes_true(&root, "select count(*) = 9 from meridian_catalog.cells where state = 'live'").await;
    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (eu, us) = (Markers::new("eu-west"), Markers::new("us-east"));
    let homes = [(&eu, "notes_eu"), (&us, "notes_us")];

    let client = place.connect("eu-west").await;
    run(&client, "create table people (id uuid primary key default gen_random_uuid(), name text not null, mail text, age int check (age > 0), unique (meridian_region, mail)) locality regional by row")
        .await;
    for (markers, table) in homes {
        let client = place.connect(markers.region).await;
        fill(&client, markers, table).await;
        work(&client, markers, table, 1).await;
    }
    let [here, there] = [place.connect("eu-west").await, place.connect("us-east").await];
    tokio::join!(
        change_table(&here, &eu, "notes_eu"),
        change_table(&there, &us, "notes_us"),
        change_people(&client)
    );

    // Killed while an open writer holds up the build of an index: whoever takes the job up is of the region, too.
    let writer = place.connect("us-east").await;
    run(&writer, "begin; delete from notes_us where mark = ''").await;
    let build =
        async move { there.batch_execute("create index concurrently on notes_us (body, mark)").await };
    let building = tokio::spawn(build);
    becomes_true(&root, "select bool_or(state = 'running') from meridian_catalog.jobs").await;
    place.cluster.restart();
    drop(building.await);
    for (markers, table) in homes {
        let client = place.connect(markers.region).await;
        assert_eq!(rows(&client, &format!("select count(*) > 1000 from {table}")).await, "t");
        work(&client, markers, table, 2).await;
    }
    let split = "select count(distinct domicile) = 2 from (select domicile from meridian_catalog.ranges where domicile in ('vault/eu-west', 'vault/us-east') group by domicile having count(*) > 4) s";
    for region in REGIONS {
        becomes_true(&place.connect(region).await, split).await;
    }
    let client = place.connect("ap-south").await;
    becomes_true(&client, "select bool_and(state in ('succeeded', 'failed')) from meridian_catalog.jobs")
        .await;
    analyze_everywhere(&place, homes).await;
    read_columnar_copies(&place, homes).await;
    isolate_tenants(&place, homes).await;
    run(&client, r#"explain alter table notes_eu set locality regional by table in "us-east""#).await;
    for table in [
        "ranges",
        "hot_ranges",
        "table_ranges",
        "jobs",
        "reshards",
        "cells",
        "traffic",
        "replica_lag",
        "load_history",
        "table_traffic",
        "columnar_replicas",
        "placement",
        "hot_tenants",
        "whatif",
    ] {
        run(&client, &format!("select * from meridian_catalog.{table}")).await;
    }
    keep_reports(&place).await;
    place.cluster.compare_replicas().expect("the replicas agree");
    let of_homes = "select count(*) >= 2 from pg_stat_statements where query like 'update notes%'";
    becomes_true(&client, of_homes).await;
    let log =
        |entry: std::io::Result<std::fs::DirEntry>| std::fs::read_to_string(entry.unwrap().path()).unwrap();
    let mut logs = std::fs::read_dir(place.dir.path().join("logs")).unwrap().map(log);
    assert!(logs.any(|log| log.contains("update notes_eu set body = mark || body where mark < $1")));

    for (markers, _) in homes {
        let found = place.outside(markers);
        assert!(found.is_empty(), "rows of {} are outside: {found:#?}", markers.region);
        let mut at_home = Found::new();
        look_into_files(markers, &place.dir.path().join("data").join(markers.region), None, &mut at_home);
        for zone in ["a", "b", "c"] {
            let cell = format!("{}-{zone}", markers.region);
            assert!(at_home.keys().any(|path| path.contains(&cell)), "none in {cell}: {at_home:#?}");
        }
    }
    leaks_on_purpose_are_found(&place, &eu, &us).await;
    a_report_finds_what_is_planted_and_shows_none_of_it(&mut place, &us).await;
    a_comparison_names_a_planted_difference_and_shows_no_key(&mut place).await;
}

async fn a_comparison_names_a_planted_difference_and_shows_no_key(place: &mut Place) {
    let (client, planted) = (place.connect("eu-west").await, Markers::new("us-east"));
    let table = rows(&client, "select 'notes_us'::regclass::oid").await.parse().expect("a number");
    let cell = rows(&client, "select store_id from meridian_catalog.cells where zone = 'us-east-b'").await;

    place.cluster.kill_cell("us-east-b");
    let state = place.dir.path().join("data/us-east/us-east-b/state");
    let store = FjallStore::open(&state, &StoreOptions::small()).expect("a store");
    let prefix = store.range(kv::command::Keyspace::Versions, &[], &[], false).find_map(|row| {
        let (domicile, found, index, _) = kv::key::split_prefix(&row.as_ref().ok()?.0).ok()?;
        (found == table).then(|| kv::key::index_prefix(domicile, table, index))
    });
    let (mut row, mark) = (kv::block::BlockBuilder::default(), planted.all[0].as_bytes());
    row.push(&[&prefix.expect("a row of the table")[..], mark].concat(), Some(mark));
    store.write(&[&row.finish(kv::Timestamp::new(1, 0)).to_batch()]).expect("a write");
    drop(store);
    place.cluster.start_cell("us-east-b");

    // The tool asks a cell in eu-west.
    let said = place.cluster.compare_replicas().expect_err("a difference");
    assert!(
        said.contains(&format!("against cell {cell}; table {table}, ")) && said.contains(", 1 differ,"),
        "{said}"
    );
    assert_eq!((planted.find(said.as_bytes()), place.outside(&planted)), (None, Found::new()));
    place.cluster.kill();
}

/// Each region makes a residency report, also those that know boundaries of ranges. Reports and pages lie among the logs, and are searched
/// with them.
async fn keep_reports(place: &Place) {
    let dir = place.dir.path();
    for region in REGIONS {
        let report = report_that(&place.connect(region).await, is_clean).await;
        assert!(report.attestations.len() == 9 && report.subject.ranges.len() > 8);

        let (json, html) = (format!("logs/{region}.json"), format!("logs/{region}.html"));
        std::fs::write(dir.join(&json), report.to_json()).expect("a file");
        let (is_done, said) = residency(dir, &["verify", &json, "--ca", "certs/ca/ca.crt", "--html", &html]);
        assert!(is_done && said.contains("name no region"), "{said}");
    }
}

async fn a_report_finds_what_is_planted_and_shows_none_of_it(place: &mut Place, us: &Markers) {
    let (client, data) = (place.connect("eu-west").await, place.dir.path().join("data"));
    let of_us =
        "select domicile_id from meridian_catalog.regions where database = 'vault' and region = 'us-east'";
    let domicile = kv::DomicileId(rows(&client, of_us).await.parse().expect("a number"));

    place.cluster.kill_cell("ap-south-b");
    let report = report_that(&client, |report| report.silences.len() == 1).await;
    assert_eq!(report.summary.verdict, Verdict::Incomplete);

    let mut copy = kv::block::BlockBuilder::default();
    copy.push(
        &[&kv::key::index_prefix(domicile, 20_000, 1)[..], us.all[1].as_bytes()].concat(),
        Some(b"row"),
    );
    let store =
        FjallStore::open(&data.join("ap-south/ap-south-b/state"), &StoreOptions::small()).expect("a store");
    store.write(&[&copy.finish(kv::Timestamp::new(1, 0)).to_batch()]).expect("a write");
    drop(store);
    place.cluster.start_cell("ap-south-b");
    plant_log_files(&data.join("us-east"), &data.join("ap-south/ap-south-c"), &us.all[2]);

    let report = report_that(&client, |report| report.silences.is_empty()).await;
    assert_eq!(report.summary.verdict, Verdict::Violated);
    let (premises, mut found) = (&report.subject.premises, BTreeSet::new());
    for finding in &report.summary.findings {
        let (Finding::Stray { cell, find } | Finding::Leaving { cell, find }) = finding else {
            panic!("{}", evidence::describe(&report, finding));
        };
        let (cell, of) = (premises.cell(*cell).unwrap(), premises.domicile(find.domicile).unwrap());
        found.insert((finding.verdict(), cell.zone.as_str(), find.place, of.name.as_str()));
    }
    let wanted = [
        (Verdict::Violated, "ap-south-b", attestation::Place::Store, "vault/us-east"),
        (Verdict::Leaving, "ap-south-b", attestation::Place::EngineFiles, "vault/us-east"),
        (Verdict::Violated, "ap-south-c", attestation::Place::LeftOverFiles, "vault/us-east"),
        // The logs of us-east have the row of the GLOBAL table `everywhere`, and ap-south is no region of the database.
        (Verdict::Violated, "ap-south-c", attestation::Place::LeftOverFiles, "vault/global"),
    ];
    assert_eq!(found, BTreeSet::from(wanted));
    for shown in [report.to_json(), evidence::page(&report, None)] {
        assert_eq!(us.find(shown.as_bytes()), None);
    }
}

/// They are wished and watched from abroad, and more of them than their regions have cells.
async fn read_columnar_copies(place: &Place, homes: [(&Markers, &str); 2]) {
    let abroad = place.connect("ap-south").await;
    for (_, table) in homes {
        run(&abroad, &format!("alter table {table} set columnar replica 8")).await;
    }
    becomes_true(&abroad, "select bool_and(progress = 1) from meridian_catalog.columnar_replicas").await;

    for (markers, table) in homes {
        let client = place.connect(markers.region).await;
        run(&client, "set meridian.read_from = 'columns'").await;
        assert_eq!(rows(&client, &format!("select count(body) > 1000 from {table}")).await, "t");
    }
}

async fn leaks_on_purpose_are_found(place: &Place, eu: &Markers, us: &Markers) {
    let (here, abroad) = (place.connect("eu-west").await, place.connect("ap-south").await);
    let row = format!(
        "create table everywhere (v text) locality global; insert into everywhere values ('{}')",
        eu.all[0]
    );
    run(&here, &row).await;
    let copied = async {
        loop {
            let found = place.outside(eu);
            let has = |what: &str| found.keys().any(|k| k.contains(what));
            if has("/us-east/") && has("eu-west us-east ") {
                return;
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    tokio::time::timeout(WAIT, copied)
        .await
        .expect("copies of a GLOBAL table are found in files and traffic");

    assert!(place.outside(us).is_empty());
    let read = format!("select count(*) from notes_us where mark = '{}'", us.all[0]);
    assert_eq!(rows(&abroad, &read).await, "1");
    let found = place.outside(us);
    assert!(found.contains_key("us-east ap-south statements"), "{found:#?}");

    // An error shows values of a row to those who are where it lives.
    let wrong = format!("insert into notes_eu values ('{}')", eu.all[0]);
    for (client, shows) in [(&here, true), (&abroad, false)] {
        let error = client.batch_execute(&wrong).await.expect_err("the key is taken");
        let error = error.as_db_error().expect("the server's answer");
        assert_eq!((error.code().code(), error.detail().is_some()), ("23505", shows), "{error:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_take_nothing_out_of_a_restricted_region() {
    let place = Place::create().await;
    let root = place.cluster.connect("eu-west", "app").await;
    becomes_true(&root, "select count(*) = 9 from meridian_catalog.cells where state = 'live'").await;
    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (home, abroad) = (place.connect("us-east").await, place.connect("eu-west").await);
    let markers = Markers::new("us-east");

    let tables = "create table plans (id int primary key) locality global;
        create table users (mark text, plan int, primary key (meridian_region, mark), check (plan <> 13),
            check (case when plan = 14 then mark::int > 0 end)) locality regional by row;
        create index on users (plan);
        create table posts (author text) locality regional by row;
        create table bills (payer text) locality regional by row;
        insert into plans values (1), (2)";
    run(&home, tables).await;
    let users: Vec<String> = markers.all[1..500].iter().map(|m| format!("('{m}', 1)")).collect();
    let payer = &markers.all[0];
    run(&home, &format!("insert into users values ('{payer}', 2), {}", users.join(", "))).await;
    run(&home, "insert into posts select mark from users where meridian_region = 'us-east'").await;
    run(&home, &format!("insert into bills values ('{payer}'), ('no {payer}')")).await;

    let of_bills =
        "alter table bills add foreign key (meridian_region, payer) references users initially deferred";
    refused(&abroad, of_bills, "23503", "").await;
    run(&home, "delete from bills where meridian_region = 'us-east' and payer like 'no %'").await;
    for sql in [
        of_bills,
        "alter table users add foreign key (plan) references plans on delete cascade on update cascade",
        "alter table posts add foreign key (meridian_region, author) references users on delete cascade",
        "update plans set id = 3 where id = 1",
        "begin; delete from plans; rollback",
    ] {
        run(&abroad, sql).await;
    }

    refused(&abroad, "update plans set id = 13 where id = 2", "23514", "").await;
    refused(&abroad, "update plans set id = 14 where id = 2", "22P02", "us-east").await;
    refused(&abroad, "begin; delete from plans where id = 2; commit", "23503", "bills").await;
    refused(&home, "delete from users where meridian_region = 'us-east' and plan = 2", "23503", "bills")
        .await;
    run(&abroad, "delete from plans where id = 3").await;
    assert_eq!(rows(&home, "select author from posts").await, *payer);

    let found = place.outside(&markers);
    assert!(found.is_empty(), "rows of us-east are outside: {found:#?}");
    run(&abroad, "select author from posts").await;
    assert!(!place.outside(&markers).is_empty(), "a row that a client fetches is found");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_trigger_stores_nothing_outside_of_a_restricted_region() {
    let place = Place::create().await;
    let root = place.cluster.connect("eu-west", "app").await;
    becomes_true(&root, "select count(*) = 9 from meridian_catalog.cells where state = 'live'").await;
    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (home, abroad) = (place.connect("us-east").await, place.connect("eu-west").await);
    let markers = Markers::new("us-east");

    let tables = "create table plans (id int primary key) locality global; insert into plans values (1);
        create table users (mark text, plan int references plans on delete cascade, n int) locality regional by row;
        create table audit (change text) locality regional by row; create table central (change text);
        create function audit() returns trigger language plpgsql as $$ begin
            execute format('insert into %I values ($1)', tg_argv[0]) using coalesce(new, old)::text; return null;
        end $$;
        create trigger audit after insert or update or delete on users for each row execute function audit('audit')";
    run(&home, tables).await;
    let users: Vec<String> = markers.all[..100].iter().map(|mark| format!("('{mark}', 1)")).collect();
    run(&home, &format!("insert into users values {}", users.join(", "))).await;

    refused(&abroad, "delete from plans", "0A000", "users").await;
    run(
        &home,
        "create trigger central after update of n on users for each row execute function audit('central')",
    )
    .await;
    refused(&home, "update users set n = 1", "42501", "central").await;
    let found = place.outside(&markers);
    assert!(found.is_empty(), "rows of us-east are outside: {found:#?}");

    // The client's own statement takes the rows to its router, and no further.
    run(&abroad, "update users set plan = 1").await;
    assert_eq!(rows(&home, "select count(*) from audit where meridian_region = 'us-east'").await, "200");
    let mut stored = Found::new();
    look_into_files(&markers, &place.dir.path().join("data"), Some("us-east"), &mut stored);
    look_into_files(&markers, &place.dir.path().join("logs"), None, &mut stored);
    assert!(stored.is_empty(), "rows of us-east are stored outside: {stored:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn fragments_and_their_exchanges_take_nothing_out_of_a_restricted_region() {
    let place = Place::create().await;
    let root = place.cluster.connect("eu-west", "app").await;
    becomes_true(&root, "select count(*) = 9 from meridian_catalog.cells where state = 'live'").await;
    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (eu, us) = (Markers::new("eu-west"), Markers::new("us-east"));
    let client = place.connect("eu-west").await;
    run(&client, "create table people (name text, mail text) locality regional by row").await;
    fill(&client, &eu, "notes_eu").await;
    fill(&place.connect("us-east").await, &us, "notes_us").await;

    run(&client, "set meridian.exchanges = shuffle; set meridian.query_memory = '2MB'").await;
    let shuffled = "select count(*) from notes_us a join notes_us b on a.body = b.body";
    let colocated =
        "select count(*) from people a join people b using (meridian_region, name) where a.mail <= b.mail";
    for (sql, count, method) in [(shuffled, MARKERS / 2, "shuffle"), (colocated, MARKERS, "co-located")] {
        assert_eq!(rows(&client, sql).await, count.to_string());
        let plan = rows(&client, &format!("explain (analyze, distsql) {sql}")).await;
        assert!(plan.contains(&format!("Distribution: {method}")) && !plan.contains("Taken Over"), "{plan}");
    }
    let found = place.outside(&us);
    assert!(found.is_empty(), "rows of us-east are outside: {found:#?}");

    // The files are gone with their query, and their folders tell where they were.
    let has_spilled = |region: &str| {
        let mut cells = std::fs::read_dir(place.dir.path().join("data").join(region)).expect("a directory");
        cells.any(|cell| cell.expect("an entry").path().join("fragments").exists())
    };
    assert!(has_spilled("us-east") && !has_spilled("ap-south"));

    // The client may fetch the rows of us-east, but its own go neither by broadcast nor by shuffle.
    run(&client, "reset meridian.query_memory").await;
    for exchanges in ["broadcast", "shuffle"] {
        run(&client, &format!("set meridian.exchanges = {exchanges}")).await;
        assert_eq!(rows(&client, "select count(*) from notes_eu join notes_us using (body)").await, "0");
    }
    let found = place.outside(&eu);
    assert!(found.is_empty(), "rows of eu-west are outside: {found:#?}");
    assert!(!place.outside(&us).is_empty(), "rows that a client fetches are found");
}
