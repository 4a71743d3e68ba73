//! The built program answers as PostgreSQL does: `meridian demo` is started, and every `tests/sql/*.slt` is run against it.
//!
//! The expected answers are PostgreSQL's own (`tests/sql/generate.py` wrote them); what still differs stands in
//! `tests/sql/differences.md`, not here. Files without a source beside them are about what PostgreSQL does not have, and written by
//! hand. There `connection shop@us-east` speaks with the database shop by the router in us-east, until another one is named.
//! `SLT=joins,views` runs only these files.

mod advisory_locks;
mod attempts;
mod applications;
mod auto_explain;
mod backends;
mod backup_borders;
mod backup_chains;
mod backups;
mod binary;
mod buckets;
mod busy_tables;
mod catalog_keys;
mod catalogs;
mod chart;
mod clones;
mod postgres_versions;
mod closed_output;
mod cluster;
mod collector;
mod column_types;
mod columnar;
mod copies;
mod cost;
mod ctid;
mod cut_off;
mod definitions;
mod demo;
mod demo_load;
mod drawing;
mod drivers;
mod dumps;
mod exchanges;
mod exclusions;
mod extensions;
mod faults;
mod foreign_key_locks;
mod foreign_key_regions;
mod foreign_keys;
mod hot_ranges;
mod indexes;
mod inheritance;
mod isolation;
mod joins;
mod fragments;
mod known_places;
mod large_statements;
mod large_values;
mod leak_search;
mod leaks;
mod locking_joins;
mod long_read;
mod memory;
mod migrations;
mod truncate;
mod monitoring;
mod moves;
mod nested;
mod online;
#[cfg(feature = "kubernetes")]
mod operator_borders;
mod overload;
mod plan_cache;
mod plans;
mod policies;
mod policy_jobs;
mod prepared_changes;
mod programs;
mod pure_routines;
mod regions;
mod releases;
mod repairs;
mod reports;
mod requests;
mod reshards;
mod residency;
mod residency_guards;
mod restores;
mod routine_definitions;
mod routine_privileges;
mod row_locks;
mod partitions;
mod referenced_partitions;
mod past;
mod past_privileges;
mod pauses;
mod printed_views;
mod schema_changes;
mod schema_waits;
mod search;
mod sequences;
mod session_defaults;
mod shortcuts;
mod sql;
mod statistics;
mod statements;
mod summaries;
mod super_region_copies;
mod super_region_leaks;
mod table_locks;
mod temporal_keys;
mod tenants;
mod text;
mod time;
mod together;
mod tpcc;
mod traces;
mod triggers;
mod turns;
mod two_phase;
mod uncertainty;
mod user_types;
mod row_security;
mod scene;
mod views;
mod widenings;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use async_trait::async_trait;
use demo::Demo;
use sqllogictest::{AsyncDB, Connection, DBOutput, DefaultColumnType, Record, Runner};
use tokio_postgres::SimpleQueryMessage;

/// In the order of their routers.
const REGIONS: [&str; 3] = ["eu-west", "us-east", "ap-south"];
/// How long one statement may take.
const STATEMENT: Duration = Duration::from_secs(30);

/// One session of a file, over the simple query protocol: all values are text.
struct Session(tokio_postgres::Client);

#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error("{}: {}", .0.code().map_or("no SQLSTATE", |c| c.code()), .0.as_db_error().map_or_else(|| .0.to_string(), |e| e.message().to_owned()))]
    Database(#[from] tokio_postgres::Error),
    #[error("{0}")]
    Connect(#[from] pg_client::Error),
    #[error("no answer within {STATEMENT:?}")]
    Late,
}

#[async_trait]
impl AsyncDB for Session {
    type Error = Failed;
    type ColumnType = DefaultColumnType;

    async fn run(&mut self, sql: &str) -> Result<DBOutput<DefaultColumnType>, Failed> {
        let messages =
            tokio::time::timeout(STATEMENT, self.0.simple_query(sql)).await.map_err(|_| Failed::Late)??;
        let (mut columns, mut rows, mut count) = (0, Vec::new(), 0);
        for message in messages {
            match message {
                SimpleQueryMessage::RowDescription(described) => columns = described.len(),
                SimpleQueryMessage::Row(row) => rows.push(
                    (0..row.len())
                        .map(|i| match row.get(i) {
                            None => "NULL".to_owned(),
                            Some("") => "(empty)".to_owned(),
                            Some(value) => value.to_owned(),
                        })
                        .collect(),
                ),
                SimpleQueryMessage::CommandComplete(n) => count = n,
                _ => {}
            }
        }
        if columns == 0 {
            return Ok(DBOutput::StatementComplete(count));
        }
        Ok(DBOutput::Rows { types: vec![DefaultColumnType::Text; columns], rows })
    }

    async fn shutdown(&mut self) {}

    fn error_sql_state(error: &Failed) -> Option<String> {
        match error {
            Failed::Database(error) => error.code().map(|c| c.code().to_owned()),
            Failed::Connect(error) => Some(error.code().to_owned()),
            Failed::Late => None,
        }
    }
}

/// Where a session goes, by its name: `database[@region]`.
fn url_of(demo: &Demo, session: &Connection) -> String {
    let Connection::Named(name) = session else { return demo.url.clone() };
    let (database, region) = name.split_once('@').unwrap_or((name, REGIONS[0]));
    let at = REGIONS.iter().position(|r| *r == region).expect("a region of the demo");
    demo.urls[at].replace("/app?", &format!("/{database}?"))
}

/// These files test DataFusion's operators, which their small tables would not reach by default.
const DATAFUSION_FILES: [&str; 11] = [
    "collated_types",
    "first_rows",
    "grouping",
    "join_orders",
    "joins",
    "nested",
    "pushed_conditions",
    "sorting",
    "subqueries",
    "unasked_errors",
    "wide_rows",
];

/// The end of a URL that bounds the rows of the compiled executor's operators. `SLT_OPERATOR_ROWS` sets the bound for all files.
fn executor_option(file: &std::path::Path) -> String {
    let tests_datafusion = DATAFUSION_FILES.iter().any(|name| file.ends_with(format!("{name}.slt")));
    let rows = std::env::var("SLT_OPERATOR_ROWS").ok().or_else(|| tests_datafusion.then(|| "0".to_owned()));
    rows.map(|rows| format!("&options=-cmeridian_test.operator_rows%3D{rows}")).unwrap_or_default()
}

fn is_generated(file: &std::path::Path) -> bool {
    file.with_file_name("source").join(file.file_name().expect("a name")).with_extension("sql").exists()
}

/// In PostgreSQL each statement of a generated file has had a session of its own.
fn resets_of(session: &Connection) -> Vec<Record<DefaultColumnType>> {
    let Connection::Named(name) = session else { return Vec::new() };
    let script = ["ROLLBACK", "DISCARD ALL"].map(|sql| format!("connection {name}\nstatement ok\n{sql}\n\n"));
    sqllogictest::parse(&script.concat()).expect("the script parses")
}

/// A generated file gets a database of its own, as it had in PostgreSQL. That of `NAME.pg18.slt` has version 18.
async fn first_session(demo: &Demo, file: &std::path::Path) -> Connection {
    let name = file.file_stem().expect("a name").to_string_lossy();
    if !is_generated(file) {
        return Connection::Default;
    }

    let client = workload::postgres::connect(&demo.url).await.expect("the demo serves");
    let (name, version) = name
        .split_once(".pg")
        .map_or((name.to_string(), "15"), |(name, version)| (format!("{name}_{version}"), version));
    sql::run(&client, &format!("create database slt_{name} postgres_version {version}")).await;
    Connection::Named(format!("slt_{name}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_answer_as_written_down() {
    let demo = Demo::start();
    let mut files: Vec<_> = std::fs::read_dir("tests/sql")
        .expect("the directory of the files")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|e| e == "slt"))
        .collect();
    if let Ok(only) = std::env::var("SLT") {
        files.retain(|path| only.split(',').any(|name| path.ends_with(format!("{name}.slt"))));
    }
    files.sort();
    assert!(!files.is_empty(), "no .slt file was found");
    let prefix = std::fs::read(policies::PREFIX).expect("the module in C");
    let prefix: String = prefix.iter().map(|byte| format!("{byte:02x}")).collect();
    let mut failures = Vec::new();
    for file in files {
        let url = Rc::new(RefCell::new(String::new()));
        let next = url.clone();
        let mut runner = Runner::new(move || {
            let url = next.borrow().clone();
            async move { Ok::<_, Failed>(Session(workload::postgres::connect(&url).await?)) }
        });
        runner.set_var("prefix".to_owned(), prefix.clone());
        let records = sqllogictest::parse_file(&file).expect("the file parses");
        // Record by record, so that one failure does not hide the next.
        let mut session = first_session(&demo, &file).await;
        for mut record in records {
            match &mut record {
                Record::Connection(named) => session = named.clone(),
                // The one that was named last.
                Record::Statement { connection, .. }
                | Record::Query { connection, .. }
                | Record::Let { connection, .. } => connection.clone_from(&session),
                _ => {}
            }
            url.replace(url_of(&demo, &session) + &executor_option(&file));
            let is_sql = matches!(record, Record::Statement { .. } | Record::Query { .. });
            let resets = if is_sql && is_generated(&file) { resets_of(&session) } else { Vec::new() };
            for record in std::iter::once(record).chain(resets) {
                if let Err(error) = runner.run_async(record).await {
                    failures.push(error.to_string());
                }
            }
        }
    }
    assert!(failures.is_empty(), "{} answer otherwise:\n{}", failures.len(), failures.join("\n"));
    monitoring::assert_transactions_are_freed(&demo).await;
}
