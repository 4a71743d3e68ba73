//! `meridian workload`: writes against any PostgreSQL URL and checks what came of it.

use anstream::println;
use clap::{Args, Subcommand};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    kind: Kind,
}

#[derive(Subcommand)]
enum Kind {
    /// Inserts numbered rows and fails if one that was acknowledged is missing at the end
    Ledger {
        /// Such as postgresql://user:password@host:5432/database?sslmode=require
        #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
        url: String,
        /// Connections that write at once
        #[arg(long, default_value_t = 4)]
        clients: u64,
        /// How long it writes; SIGTERM ends it earlier
        #[arg(long, default_value_t = 60)]
        seconds: u64,
    },
}

/// Runs one workload.
///
/// # Errors
/// The database does not answer, or has lost something.
pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    let Kind::Ledger { url, clients, seconds } = options.kind;
    let end = Instant::now() + Duration::from_secs(seconds);
    let is_over = move || Instant::now() >= end || stop.is_cancelled();
    let report = workload::ledger::run(&url, clients, is_over).await.map_err(anyhow::Error::msg)?;
    println!("acknowledged {}", report.acknowledged);
    println!("retried {}", report.retried);
    println!("missing {}", report.missing);
    println!("longest gap {:.1} s", report.longest_gap.as_secs_f64());
    anyhow::ensure!(report.fatal.is_empty(), "a client was refused: {}", report.fatal.join("; "));
    anyhow::ensure!(report.missing == 0, "{} acknowledged rows are missing", report.missing);
    Ok(())
}
