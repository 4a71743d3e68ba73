//! `meridian init`: makes a cluster of cells that wait for it, once.

use crate::{progress, remote};
use anyhow::Context;
use clap::Args;
use control::{ControlError, registry};
use proto::{AdminClient, Dialer, admin::AdminError, wire};
use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// For the first ranges, their leases and the catalog.
const INIT: Duration = Duration::from_secs(90);
/// For so long a step is repeated while a cell is starting or overloaded.
const RETRY_FOR: Duration = Duration::from_secs(60);
const RETRY_EVERY: Duration = Duration::from_millis(250);
/// The longest wait for the other cells to join the new cluster.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(30);
const PASSWORD_CHARS: usize = 24;

#[derive(Args)]
pub struct Options {
    /// Addresses of all cells that the cluster begins with, separated by commas
    #[arg(long, value_delimiter = ',', required = true)]
    join: Vec<String>,
    /// Directory with ca.crt, node.crt and node.key of an admin
    #[arg(long)]
    certs: PathBuf,
    /// The first database
    #[arg(long, default_value = "app")]
    database: String,
    /// The first role, which owns it
    #[arg(long, default_value = "root")]
    user: String,
    /// File whose first line is the role's password; without it one is generated and printed once
    #[arg(long)]
    password_file: Option<PathBuf>,
    /// The version of PostgreSQL that the first database presents; later databases inherit it
    #[arg(long, value_name = "15|18", default_value = "15")]
    postgres_version: datum::PostgresVersion,
}

/// Asks one of the cells to make the cluster.
///
/// # Errors
/// There is one already (with its id), a cell does not answer for a minute, or they do not fit together.
pub async fn run(options: Options) -> anyhow::Result<()> {
    let (dialer, _) = remote::dialer(&options.certs)?;
    let given = options.password_file.as_deref().map(remote::password).transpose()?;
    // One that belongs to a cluster knows better than the others: it refuses, or takes up what was interrupted.
    let (mut to, mut expected) = (None, BTreeSet::new());
    for address in &options.join {
        let status = status_of(&dialer, address).await?;
        expected.insert(status.address);
        if to.is_none() || status.initialized {
            to = Some(address);
        }
        if status.initialized {
            break;
        }
    }
    let to = to.context("--join is empty")?;
    let password = given.clone().unwrap_or_else(generate_password);
    let request = wire::InitRequest {
        addresses: options.join.clone(),
        database: options.database.clone(),
        user: options.user.clone(),
        password: password.clone(),
        postgres_version: options.postgres_version.stored(),
        ..Default::default()
    };
    let mut retries = Retries::new();
    let init = || async { AdminClient::connect(&dialer, to, INIT).await?.init(request.clone()).await };
    let reply = progress::during("making the first ranges and the catalog", retries.run(init)).await;
    if reply.is_err() && retries.may_have_run && given.is_none() {
        eprintln!("meridian: an interrupted attempt may have created the user with the password {password}");
    }
    let reply = reply?;

    // A password that was not written is lost, so a closed pipe is an error here.
    let mut out = std::io::stdout();
    writeln!(out, "cluster {}", registry::hex(&reply.cluster_id))?;
    writeln!(out, "database {}", options.database)?;
    writeln!(out, "user {}", options.user)?;
    if given.is_none() {
        writeln!(out, "password {password}")?;
    }

    let joined = timeout(JOIN_WAIT_MAX, await_registration(&dialer, to, &mut expected));
    if progress::during("waiting for the other cells to join", joined).await.is_err() {
        let missing = Vec::from_iter(expected).join(", ");
        eprintln!(
            "meridian: the cluster is ready, but these cells have not joined it yet; read their logs: {missing}"
        );
    }
    Ok(())
}

/// Removes addresses from `missing` as their cells register, until none is left. Only a few cells take part in the bootstrap, and a
/// CREATE DATABASE right after it would not find the others.
async fn await_registration(dialer: &Dialer, address: &str, missing: &mut BTreeSet<String>) {
    loop {
        let ask = async { AdminClient::connect(dialer, address, remote::ASK).await?.overview().await };
        for cell in ask.await.map(|overview| overview.cells).unwrap_or_default() {
            missing.remove(&cell.address);
        }
        if missing.is_empty() {
            return;
        }
        sleep(RETRY_EVERY).await;
    }
}

async fn status_of(dialer: &Dialer, address: &str) -> anyhow::Result<wire::StatusReply> {
    let ask = || async { AdminClient::connect(dialer, address, remote::ASK).await?.status().await };
    let status = Retries::new().run(ask).await;
    status
        .with_context(|| format!("the cell at {address} (check that it runs, and check --join and --certs)"))
}

/// Repeats a call that fails for a reason that may pass.
struct Retries {
    until: Instant,
    /// An attempt has failed after it was sent.
    may_have_run: bool,
}

impl Retries {
    fn new() -> Retries {
        Retries { until: Instant::now() + RETRY_FOR, may_have_run: false }
    }

    async fn run<T, F>(&mut self, call: impl Fn() -> F) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, AdminError>>,
    {
        let mut is_announced = false;
        loop {
            let error = match call().await {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            self.may_have_run |= matches!(error, AdminError::Failed(_));
            if !self.may_pass(&error) || Instant::now() >= self.until {
                return Err(error);
            }

            if !std::mem::replace(&mut is_announced, true) {
                progress::erase();
                eprintln!("meridian: {error}; retrying for up to {} s", RETRY_FOR.as_secs());
            }
            sleep(RETRY_EVERY).await;
        }
    }

    fn may_pass(&self, error: &AdminError) -> bool {
        match error {
            AdminError::Unreachable(why) | AdminError::Failed(why) => !why.contains("certificate"),
            // The cell may not have noticed yet that the earlier attempt was abandoned.
            AdminError::Refused(why) => self.may_have_run && *why == ControlError::InitRunning.to_string(),
        }
    }
}

fn generate_password() -> String {
    use rand::RngExt;
    const ALPHABET: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789";
    let mut rng = rand::rng();
    (0..PASSWORD_CHARS).map(|_| char::from(ALPHABET[rng.random_range(0..ALPHABET.len())])).collect()
}
