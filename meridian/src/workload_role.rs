//! `meridian workload`: writes against any PostgreSQL URL and checks what came of it.

use crate::database_url;
use crate::progress::{self, Step};
use anstream::println;
use clap::{Args, Subcommand, ValueEnum, value_parser};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;
use workload::tpcc;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    kind: Kind,
}

#[derive(Subcommand)]
enum Kind {
    /// Inserts numbered rows and fails if one that was acknowledged is missing at the end
    Ledger {
        /// Such as postgresql://user@host:5432/database?sslmode=verify-full&sslrootcert=ca.crt
        #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
        url: String,
        /// Connections that write at once
        #[arg(long, default_value_t = 4)]
        clients: u64,
        /// How long it writes; SIGTERM ends it earlier
        #[arg(long, default_value_t = 60)]
        seconds: u64,
    },
    /// Loads and runs a workload that is derived from TPC-C, and fails if its conditions of consistency do not hold at the end
    Tpcc(Tpcc),
}

#[derive(Args)]
struct Tpcc {
    /// A database of Meridian or PostgreSQL, which gets the schema `tpcc`. Give it several times to deal the warehouses to routers
    #[arg(long, env = "DATABASE_URL", hide_env_values = true, required = true)]
    url: Vec<String>,
    /// Each has half a million rows
    #[arg(long, default_value_t = 1, value_parser = value_parser!(i32).range(1..=100_000))]
    warehouses: i32,
    /// Divides the numbers of items, customers and orders by up to 100, for a quick try
    #[arg(long, default_value_t = 1, value_parser = value_parser!(i32).range(1..=i64::from(tpcc::SHRINK_MAX)))]
    shrink: i32,
    /// Regions of the database, separated by commas, to which the warehouses are dealt. Give a URL for each, in the same order
    #[arg(long, value_delimiter = ',')]
    regions: Vec<String>,
    /// Connections that work at once
    #[arg(long, default_value_t = 8, value_parser = value_parser!(i32).range(1..=100_000))]
    clients: i32,
    /// How long they work after the load; SIGTERM ends it earlier
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The level of all transactions
    #[arg(long, value_enum, default_value_t = Isolation::Serializable)]
    isolation: Isolation,
    /// Writes the values into each statement, and prepares none
    #[arg(long)]
    values_in_text: bool,
    /// Clients take the time that people need to type and to think; ten for each warehouse are specified
    #[arg(long)]
    wait: bool,
    /// Leaves out the check at the end, which reads all tables
    #[arg(long)]
    no_check: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl Tpcc {
    fn run(&self) -> tpcc::Run {
        tpcc::Run {
            terminals: self.clients,
            isolation: match self.isolation {
                Isolation::ReadCommitted => tpcc::Isolation::ReadCommitted,
                Isolation::RepeatableRead => tpcc::Isolation::RepeatableRead,
                Isolation::Serializable => tpcc::Isolation::Serializable,
            },
            values: if self.values_in_text { tpcc::Values::InText } else { tpcc::Values::Parameters },
            pace: if self.wait { tpcc::Pace::Specified } else { tpcc::Pace::FlatOut },
        }
    }
}

/// Runs one workload.
///
/// # Errors
/// The database does not answer, or has lost something.
pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    match options.kind {
        Kind::Ledger { url, clients, seconds } => {
            run_ledger(&database_url::complete(&url)?, clients, seconds, stop).await
        }
        Kind::Tpcc(options) => run_tpcc(options, stop).await,
    }
}

async fn run_ledger(url: &str, clients: u64, seconds: u64, stop: CancellationToken) -> anyhow::Result<()> {
    let end = Instant::now() + Duration::from_secs(seconds);
    let is_over = move || Instant::now() >= end || stop.is_cancelled();
    let report = progress::for_seconds(
        "writing the ledger",
        seconds,
        workload::ledger::run(url, clients, std::sync::Arc::new(is_over)),
    )
    .await;
    let report = report.map_err(anyhow::Error::msg)?;
    println!("acknowledged {}", report.acknowledged);
    println!("retried {}", report.retried);
    println!("missing {}", report.missing);
    println!("longest gap {:.1} s", report.longest_gap.as_secs_f64());
    anyhow::ensure!(report.fatal.is_empty(), "a client was refused: {}", report.fatal.join("; "));
    anyhow::ensure!(report.missing == 0, "{} acknowledged rows are missing", report.missing);
    Ok(())
}

async fn run_tpcc(options: Tpcc, stop: CancellationToken) -> anyhow::Result<()> {
    let run = options.run();
    let Tpcc { url: urls, warehouses, shrink, regions, seconds, no_check, .. } = options;
    let urls = urls.iter().map(|url| database_url::complete(url)).collect::<anyhow::Result<_>>()?;
    let database = tpcc::Database { urls, warehouses, shrink, regions };

    let (started, parts_done, parts) = (Instant::now(), AtomicU64::new(0), tpcc::load_parts(&database));
    let loading = || Step {
        text: "loading the tables".to_owned(),
        count: Some((parts_done.load(Ordering::Relaxed), parts)),
    };
    let Some(loaded) =
        progress::of(loading, stop.run_until_cancelled(tpcc::load(&database, &parts_done))).await
    else {
        anyhow::bail!("the load was stopped; drop schema tpcc before the next");
    };
    if loaded? == tpcc::Loaded::Now {
        println!("loaded in {:.1} s", started.elapsed().as_secs_f64());
    }

    if seconds > 0 {
        let is_stopped = || stop.is_cancelled();
        let running = tpcc::run(&database, run, Duration::from_secs(seconds), &is_stopped);
        print_report(&progress::for_seconds("running the transactions", seconds, running).await?);
    }
    if no_check {
        return Ok(());
    }

    let violations =
        progress::during("checking the conditions of consistency", tpcc::check(&database)).await?;
    for tpcc::Violation { number, condition, rows } in &violations {
        println!("condition {number} fails for {rows} rows: {condition}");
    }
    anyhow::ensure!(violations.is_empty(), "the database is not consistent");
    println!("all conditions of consistency hold");
    Ok(())
}

fn print_report(report: &tpcc::Report) {
    println!("transaction   completed  retries    p50_ms    p90_ms    p99_ms");
    for (kind, times) in &report.kinds {
        let [p50, p90, p99] = [50, 90, 99].map(|percent| times.percentile(percent).as_secs_f64() * 1e3);
        let (name, completed, retries) = (kind.name(), times.completed(), times.retries);
        println!("{name:12} {completed:10} {retries:8} {p50:9.1} {p90:9.1} {p99:9.1}");
    }

    let seconds = report.took.as_secs_f64();
    let all: u64 = report.kinds.values().map(tpcc::Times::completed).sum();
    let orders = report.kinds.get(&tpcc::Kind::NewOrder).map_or(0, tpcc::Times::completed);
    println!(
        "{:.1} transactions a second, {:.0} new orders a minute",
        all as f64 / seconds,
        orders as f64 * 60.0 / seconds
    );
}
