//! `meridian status`: the console's first page in a terminal, from the same queries.

use anstream::{print, println};
use anyhow::Context;
use clap::Args;
use serde::Serialize;
use std::io::IsTerminal;
use std::time::Duration;
use tokio::time::timeout;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, SimpleQueryMessage};
use tokio_util::sync::CancellationToken;

const WATCH_EVERY: Duration = Duration::from_secs(5);
/// For the log-in, and for each query. The router's own limit in `SETTINGS` comes first.
const ANSWER_WAIT: Duration = Duration::from_secs(12);
const SETTINGS: &str = "SET search_path = pg_catalog; SET statement_timeout = '10s'";
const CELLS: &str = "SELECT region, zone, 's' || store_id::text, state, replicas, leases, bytes, version
    FROM meridian_catalog.cells ORDER BY region, zone, store_id";
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

#[derive(Args)]
pub struct Options {
    /// Such as postgresql://user@host:5432/database?sslmode=verify-full&sslrootcert=ca.crt
    #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
    url: String,
    /// Asks again every five seconds, until Ctrl-C
    #[arg(long)]
    watch: bool,
    /// Prints one line of JSON for each time that it asks
    #[arg(long)]
    json: bool,
}

/// The worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Level {
    Error,
    Warning,
    /// The role may not run the check.
    Unknown,
    Ok,
    Note,
}

#[derive(Serialize)]
struct Finding {
    level: Level,
    check: &'static str,
    finding: String,
}

#[derive(Serialize)]
struct CellLine {
    region: String,
    zone: String,
    cell: String,
    state: String,
    replicas: u64,
    leases: u64,
    bytes: u64,
    version: String,
}

#[derive(Serialize)]
struct Status {
    /// Of the worst finding.
    level: Level,
    findings: Vec<Finding>,
    /// Empty for a role that may not see them.
    cells: Vec<CellLine>,
}

/// # Errors
/// Without `--watch`: the router does not let the role in, a finding is an error, or the role may not run a check.
pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    let mut client = None;
    loop {
        let Some(asked) = stop.run_until_cancelled(ask(&options.url, &mut client)).await else {
            return Ok(());
        };
        let status = match asked {
            Ok(status) => status,
            Err(error) if options.watch => {
                let finding = Finding { level: Level::Error, check: "Router", finding: format!("{error:#}") };
                Status { level: Level::Error, findings: vec![finding], cells: Vec::new() }
            }
            Err(error) => return Err(error),
        };

        if options.json {
            println!("{}", serde_json::to_string(&status)?);
        } else if options.watch {
            let start = if std::io::stdout().is_terminal() { CLEAR_SCREEN } else { "" };
            println!("{start}{}", text(&status));
        } else {
            print!("{}", text(&status));
        }

        if !options.watch {
            anyhow::ensure!(status.level != Level::Error, "the cluster has a fault");
            anyhow::ensure!(
                status.findings.iter().all(|finding| finding.level != Level::Unknown),
                "the role may not run all checks; log in as the database's owner or as a member of pg_monitor"
            );
            return Ok(());
        }
        if stop.run_until_cancelled(tokio::time::sleep(WATCH_EVERY)).await.is_none() {
            return Ok(());
        }
    }
}

async fn connect(url: &str) -> anyhow::Result<Client> {
    let client = crate::database_url::connect(url).await?;
    client.batch_execute(SETTINGS).await?;
    Ok(client)
}

/// `kept` holds the session from one time to the next, because none can begin while the catalog is away.
async fn ask(url: &str, kept: &mut Option<Client>) -> anyhow::Result<Status> {
    let client = match kept.take().filter(|client| !client.is_closed()) {
        Some(client) => client,
        None => timeout(ANSWER_WAIT, connect(url)).await.context("cannot connect to the database")??,
    };

    let mut findings = Vec::new();
    for check in console::checks::all() {
        let finding = |level: Level, finding: String| Finding { level, check: check.name, finding };
        match rows::<2>(&client, check.sql).await? {
            Ok(rows) => {
                findings.extend(rows.into_iter().map(|[level, text]| finding(level_of(&level), text)))
            }
            Err((level, why)) => findings.push(finding(level, format!("Not checked: {why}"))),
        }
    }
    findings.sort_by_key(|finding| finding.level);

    let number = |text: String| text.parse::<u64>().unwrap_or(0);
    let line = |[region, zone, cell, state, replicas, leases, bytes, version]: [String; 8]| CellLine {
        region,
        zone,
        cell,
        state,
        replicas: number(replicas),
        leases: number(leases),
        bytes: number(bytes),
        version,
    };
    let cells = rows::<8>(&client, CELLS).await?.unwrap_or_default().into_iter().map(line).collect();

    *kept = Some(client);
    let level = findings.first().map_or(Level::Ok, |worst| worst.level.min(Level::Ok));
    Ok(Status { level, findings, cells })
}

/// The inner error is the database's refusal of this query, with how bad that is. The outer one is the loss of the session.
async fn rows<const N: usize>(
    client: &Client,
    sql: &str,
) -> anyhow::Result<Result<Vec<[String; N]>, (Level, String)>> {
    let answer =
        timeout(ANSWER_WAIT, client.simple_query(sql)).await.context("the router does not answer")?;
    let messages = match answer {
        Ok(messages) => messages,
        Err(error) => {
            let Some(said) = error.as_db_error() else { return Err(error).context("the session has ended") };
            let level =
                if *said.code() == SqlState::INSUFFICIENT_PRIVILEGE { Level::Unknown } else { Level::Error };
            return Ok(Err((level, said.message().to_owned())));
        }
    };

    let mut rows = Vec::new();
    for message in messages {
        if let SimpleQueryMessage::Row(row) = message {
            rows.push(std::array::from_fn(|at| {
                row.try_get(at).ok().flatten().unwrap_or_default().to_owned()
            }));
        }
    }
    Ok(Ok(rows))
}

fn level_of(text: &str) -> Level {
    match text {
        "error" => Level::Error,
        "warning" => Level::Warning,
        "ok" => Level::Ok,
        _ => Level::Note,
    }
}

/// Names come from users, and a terminal would obey their control characters.
fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

fn text(status: &Status) -> String {
    let mut lines: Vec<[String; 3]> = Vec::new();
    for Finding { level, check, finding } in &status.findings {
        lines.push([format!("{level:?}").to_lowercase(), (*check).to_owned(), printable(finding)]);
    }
    let findings = columns(&lines);
    if status.cells.is_empty() {
        return findings;
    }

    let mut lines =
        vec![["region", "zone", "cell", "state", "replicas", "leases", "data", "version"].map(String::from)];
    for CellLine { region, zone, cell, state, replicas, leases, bytes, version } in &status.cells {
        let (replicas, leases) = (replicas.to_string(), leases.to_string());
        let data = format!("{:.1} MiB", *bytes as f64 / f64::from(1 << 20));
        lines.push(
            [region, zone, cell, state, &replicas, &leases, &data, version].map(|text| printable(text)),
        );
    }
    format!("{findings}\n{}", columns(&lines))
}

fn columns<const N: usize>(lines: &[[String; N]]) -> String {
    let widths: [usize; N] =
        std::array::from_fn(|at| lines.iter().map(|line| line[at].chars().count()).max().unwrap_or(0));
    let mut out = String::new();
    for line in lines {
        let padded: Vec<String> =
            line.iter().zip(widths).map(|(text, width)| format!("{text:width$}")).collect();
        out.push_str(padded.join("  ").trim_end());
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_stand_in_columns_and_no_name_steers_the_terminal() {
        let finding = |level, check, finding: &str| Finding { level, check, finding: finding.to_owned() };
        let findings =
            vec![finding(Level::Warning, "Cells", "a\x1b[2Jb"), finding(Level::Ok, "Ranges", "Fine.")];
        let status = Status { level: Level::Warning, findings, cells: Vec::new() };
        assert_eq!(text(&status), "warning  Cells   a\u{fffd}[2Jb\nok       Ranges  Fine.\n");
    }
}
