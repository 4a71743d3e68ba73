//! A ledger: clients insert numbered rows, each in a transaction of its own, and remember which were acknowledged. Afterwards every
//! one of them must be there. Also measures the longest time in which nothing was acknowledged.

use crate::postgres::connect;
use futures::future::BoxFuture;
use pg_client::Error;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use std::time::{Duration, Instant};

/// For one attempt, its connection included.
const ATTEMPT: Duration = Duration::from_secs(10);
/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// What came out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Report {
    pub acknowledged: u64,
    /// Attempts that failed and were made again.
    pub retried: u64,
    /// Rows that were acknowledged and are not there.
    pub missing: u64,
    /// The longest time between two acknowledged rows of one client.
    pub longest_gap: Duration,
    /// Errors that are no reason to try again, by their texts.
    pub fatal: Vec<String>,
}

/// Inserts with `clients` at once until `is_over`, then counts.
///
/// # Errors
/// The table cannot be made, or the rows cannot be counted at the end.
pub fn run(
    url: &str,
    clients: u64,
    is_over: Arc<dyn Fn() -> bool + Send + Sync>,
) -> BoxFuture<'_, Result<Report, String>> {
    Box::pin(async move {
        let make =
            "create table if not exists ledger (client bigint, number bigint, primary key (client, number))";
        let run: u64 = rand::random::<u32>().into();
        patiently(url, make).await?;
        let retried = Arc::new(AtomicU64::new(0));
        let started = (0..clients).map(|n| {
            let (url, is_over, retried) = (url.to_owned(), is_over.clone(), retried.clone());
            let client = run * 1_000 + n;
            tokio::spawn(async move { write(&url, client, &*is_over, &retried).await })
        });
        let tasks: Vec<_> = started.collect();
        let mut report = Report::default();
        for (client, task) in (run * 1_000..).zip(tasks) {
            let (acknowledged, gap, fatal) = task.await.map_err(|e| e.to_string())?;
            report.acknowledged += acknowledged;
            report.longest_gap = report.longest_gap.max(gap);
            report.fatal.extend(fatal);
            // Numbers are acknowledged in order: all below the last must be there.
            let sql =
                format!("select count(*) from ledger where client = {client} and number < {acknowledged}");
            report.missing += acknowledged.saturating_sub(patiently(url, &sql).await?);
        }
        report.retried = retried.load(Ordering::Relaxed);
        Ok(report)
    })
}

/// Runs one statement until it is answered; the first value of its first row, or 0.
async fn patiently(url: &str, sql: &str) -> Result<u64, String> {
    const TRIES: u32 = 60;
    let mut last = String::new();
    for _ in 0..TRIES {
        let once = async {
            let client = connect(url).await?;
            client.simple_query(sql).await.map_err(Error::from)
        };
        match tokio::time::timeout(ATTEMPT, once).await {
            Ok(Ok(messages)) => {
                let first = messages.iter().find_map(|m| match m {
                    tokio_postgres::SimpleQueryMessage::Row(row) => row.get(0)?.parse().ok(),
                    _ => None,
                });
                return Ok(first.unwrap_or(0));
            }
            // The client itself refuses the server, and would do so again.
            Ok(Err(e)) if e.server().is_none() && !e.is_transient() => return Err(e.to_string()),
            Ok(Err(e)) => last = explain(&e),
            Err(_) => last = format!("no answer within {} s", ATTEMPT.as_secs()),
        }
        tokio::time::sleep(PAUSE * 10).await;
    }
    Err(format!("{sql}: {last}"))
}

fn explain(error: &Error) -> String {
    error.server().map_or_else(|| error.to_string(), |e| format!("{} {}", e.code, e.message))
}

/// One client: acknowledged rows, the longest gap, and what ended it early.
async fn write(
    url: &str,
    client: u64,
    is_over: impl Fn() -> bool,
    retried: &AtomicU64,
) -> (u64, Duration, Option<String>) {
    let (mut number, mut gap, mut last) = (0u64, Duration::ZERO, Instant::now());
    let mut connection = None;
    while !is_over() {
        let once = async {
            let open = match connection.take() {
                Some(open) => open,
                None => connect(url).await?,
            };
            // The same row again, if the answer to the last attempt was lost.
            let sql = format!("insert into ledger values ({client}, {number}) on conflict do nothing");
            open.batch_execute(&sql).await.map(|()| open).map_err(Error::from)
        };
        match tokio::time::timeout(ATTEMPT, once).await {
            Ok(Ok(open)) => {
                connection = Some(open);
                number += 1;
                gap = gap.max(last.elapsed());
                last = Instant::now();
            }
            Ok(Err(e)) if !is_transient(e.code()) => {
                return (number, gap, Some(explain(&e)));
            }
            _ => {
                retried.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    (number, gap.max(last.elapsed()), None)
}

/// Classes that say "not done, try again", and "connection lost".
fn is_transient(code: &str) -> bool {
    matches!(&code[..2], "40" | "08" | "57" | "53" | "55")
}
