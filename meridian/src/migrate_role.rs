//! `meridian migrate`: the command line of `replication::migrate`.

use crate::progress::{self, Step};
use anstream::println;
use anyhow::Context;
use clap::{Args, Subcommand};
use parking_lot::Mutex;
use replication::client::Config;
use replication::migrate::{self, CutoverOptions, Direction, Migration, Output, SchemaSource, TableOptions};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Reports what stands in the way of a move, and changes nothing at the source
    Assess(Contents),
    /// Copies roles, schema and rows, and leaves the target following the source
    Start {
        #[command(flatten)]
        contents: Contents,
        /// The connection string by which Meridian's routers reach the source, if it is not --from
        #[arg(long, value_name = "URL", env = "MERIDIAN_SOURCE_CONNECTION", hide_env_values = true)]
        source_connection: Option<String>,
    },
    /// Compares all rows of both databases while the application writes
    Verify(Databases),
    /// Closes the source for writes, and opens the target once it has every change
    Cutover(Cutover),
    /// Stops replication, and removes the migration's objects from the database that accepts writes
    Cleanup(Databases),
}

#[derive(Args)]
struct Databases {
    /// The source: a database in PostgreSQL, as a URL or connection string
    #[arg(long, value_name = "URL", env = "MERIDIAN_FROM", hide_env_values = true)]
    from: String,
    /// The target: a database in Meridian, and a superuser. Its password may be in `MERIDIAN_TO_PASSWORD`
    #[arg(long, value_name = "URL", env = "MERIDIAN_TO", hide_env_values = true)]
    to: String,
}

#[derive(Args)]
struct Contents {
    #[command(flatten)]
    databases: Databases,
    /// Takes the schema from this output of `pg_dump --schema-only`, which you may have edited
    #[arg(long, value_name = "FILE", conflicts_with = "pg_dump")]
    schema: Option<PathBuf>,
    /// The program that dumps the schema; it must be at least as new as the source
    #[arg(long, value_name = "PROGRAM", default_value = "pg_dump")]
    pg_dump: PathBuf,
    /// Leaves the contents of this table or sequence behind; may be repeated
    #[arg(long, value_name = "SCHEMA.NAME")]
    skip_table: Vec<String>,
    /// Lets `start` set REPLICA IDENTITY FULL on the source's tables that have no replica identity
    #[arg(long)]
    replica_identity_full: bool,
    /// Allows a target without regions, whose rows may be stored in any region of the cluster
    #[arg(long)]
    any_region: bool,
    /// Goes on despite the blocker of this name, or despite one of its subjects; may be repeated
    #[arg(long, value_name = "NAME[:SUBJECT]")]
    accept: Vec<String>,
}

#[derive(Args)]
struct Cutover {
    #[command(flatten)]
    databases: Databases,
    /// Lets the old database follow the new one afterwards, so that you can go back
    #[arg(long)]
    way_back: bool,
    /// The connection string by which the old database's server reaches the new one, if it is not this command's
    #[arg(long, value_name = "URL", requires = "way_back")]
    way_back_connection: Option<String>,
    /// Goes back from the target to the source
    #[arg(long)]
    back: bool,
    /// Compares all rows during the pause, and cuts over only if they are equal
    #[arg(long)]
    verify: bool,
    /// Gives up and reopens the old database if writes have paused for this long
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    max_pause: u64,
}

pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    let terminal = Arc::new(Terminal(Mutex::new(Step { text: String::new(), count: None })));
    progress::of(|| terminal.0.lock().clone(), Box::pin(options.command.run(terminal.clone(), stop))).await
}

impl Command {
    async fn run(self, output: Arc<dyn Output>, stop: CancellationToken) -> anyhow::Result<()> {
        let result = match self {
            Command::Assess(contents) => {
                let (migration, schema, tables) = contents.resolve(output).await?;
                stop.run_until_cancelled(Box::pin(migrate::assess(&migration, &schema, &tables))).await
            }
            Command::Start { contents, source_connection } => {
                let (migration, schema, tables) = contents.resolve(output).await?;
                let address = address(source_connection, &migration.source).context("--source-connection")?;
                stop.run_until_cancelled(Box::pin(migrate::start(&migration, &schema, &tables, &address)))
                    .await
            }
            Command::Verify(databases) => {
                let migration = databases.resolve(output).await?;
                stop.run_until_cancelled(Box::pin(migrate::verify(&migration))).await
            }
            Command::Cutover(cutover) => {
                let (migration, options) = cutover.resolve(output).await?;
                Some(migrate::cutover(&migration, &options, stop.cancelled()).await)
            }
            Command::Cleanup(databases) => {
                let migration = databases.resolve(output).await?;
                stop.run_until_cancelled(Box::pin(migrate::cleanup(&migration))).await
            }
        };
        Ok(result.unwrap_or(Err(migrate::Error::Interrupted))?)
    }
}

impl Databases {
    async fn resolve(self, output: Arc<dyn Output>) -> anyhow::Result<Migration> {
        let source = config(&self.from, None).await.context("--from")?;
        let target = config(&self.to, std::env::var("MERIDIAN_TO_PASSWORD").ok()).await.context("--to")?;
        Ok(Migration { source, target, output })
    }
}

impl Contents {
    async fn resolve(
        self,
        output: Arc<dyn Output>,
    ) -> anyhow::Result<(Migration, SchemaSource, TableOptions)> {
        let schema = self.schema.map_or(SchemaSource::Program(self.pg_dump), SchemaSource::File);
        let tables = TableOptions {
            skipped: self.skip_table,
            replica_identity_full: self.replica_identity_full,
            any_region: self.any_region,
            accepted: self.accept.into_iter().collect(),
        };
        Ok((self.databases.resolve(output).await?, schema, tables))
    }
}

impl Cutover {
    async fn resolve(self, output: Arc<dyn Output>) -> anyhow::Result<(Migration, CutoverOptions)> {
        let migration = self.databases.resolve(output).await?;
        let (direction, new) = match self.back {
            true => (Direction::BackToSource, &migration.source),
            false => (Direction::ToTarget, &migration.target),
        };
        let address = address(self.way_back_connection, new).context("--way-back-connection")?;
        let (way_back, pause_max) = (self.way_back.then_some(address), Duration::from_secs(self.max_pause));
        Ok((migration, CutoverOptions { direction, way_back, verify: self.verify, pause_max }))
    }
}

/// Completes a connection string as libpq does. It replaces a password file by the password, since the servers cannot read that file.
async fn config(text: &str, default_password: Option<String>) -> anyhow::Result<Config> {
    let mut config = Config::parse(text)?;
    if let Some(password) = default_password.filter(|_| config.get("password").is_none()) {
        config = config.with("password", &password);
    }
    config = config.with_environment()?;
    if let Some(password) = config.find_password().await? {
        config = config.with("password", &password);
    }
    config.take("passfile");
    // A closed database must stay reachable.
    if config.get("target_session_attrs") == Some("read-write") {
        config = config.with("target_session_attrs", "primary");
    }
    Ok(config)
}

/// The address by which one server reaches the other. It gets this command's password if it has none for the same role.
fn address(stated: Option<String>, own: &Config) -> anyhow::Result<Config> {
    let Some(text) = stated else { return Ok(own.clone()) };
    let config = Config::parse(&text)?;
    let inherits = config.user() == own.user() && config.get("password").or(config.get("passfile")).is_none();
    Ok(match own.get("password") {
        Some(password) if inherits => config.with("password", password),
        _ => config,
    })
}

struct Terminal(Mutex<Step>);

impl Output for Terminal {
    fn line(&self, text: &str) {
        progress::erase();
        for line in text.lines() {
            println!("{}", progress::printable(line));
        }
    }

    fn progress(&self, text: &str, count: Option<(u64, u64)>) {
        *self.0.lock() = Step { text: text.to_owned(), count };
    }
}
