//! `meridian migrate`: the command line of `replication::migrate`.

use crate::progress::{self, Step};
use anstream::println;
use anyhow::Context;
use clap::{Args, Subcommand};
use parking_lot::Mutex;
use replication::client::Config;
use replication::migrate::{
    self, CutoverOptions, Direction, Export, Migration, OutOptions, Output, SchemaSource, SequenceGap,
    TableOptions,
};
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
    Assess(In),
    /// Copies roles, schema and rows, and leaves the target following the source
    Start {
        #[command(flatten)]
        inward: In,
        /// The connection string by which Meridian's routers reach the source, if it is not --from
        #[arg(long, value_name = "URL", env = "MERIDIAN_SOURCE_CONNECTION", hide_env_values = true)]
        source_connection: Option<String>,
    },
    /// Compares the definitions, privileges and rows of both databases while the application writes
    Verify {
        #[command(flatten)]
        databases: Databases,
        /// Goes on despite the blocker of this name, or despite one of its subjects; may be repeated
        #[arg(long, value_name = "NAME[:SUBJECT]")]
        accept: Vec<String>,
    },
    /// Closes the source for writes, and opens the target once it has every change
    Cutover(Cutover),
    /// Stops replication, and removes the migration's objects from the database that accepts writes
    Cleanup(Databases),
    /// Copies a database of Meridian to PostgreSQL, which then follows it, so that `cutover --back` can go there
    Out(Out),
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
    /// Takes the schema from this output of `pg_dump --schema-only`, which you may have edited
    #[arg(long, value_name = "FILE", conflicts_with = "pg_dump")]
    schema: Option<PathBuf>,
    /// The program that dumps the schema; it must be at least as new as the database that it reads
    #[arg(long, value_name = "PROGRAM", default_value = "pg_dump")]
    pg_dump: PathBuf,
    /// Leaves the contents of this table or sequence behind; may be repeated
    #[arg(long, value_name = "SCHEMA.NAME")]
    skip_table: Vec<String>,
    /// Allows REPLICA IDENTITY FULL to be set on the tables that have no replica identity
    #[arg(long)]
    replica_identity_full: bool,
    /// Goes on despite the blocker of this name, or despite one of its subjects; may be repeated
    #[arg(long, value_name = "NAME[:SUBJECT]")]
    accept: Vec<String>,
}

#[derive(Args)]
struct In {
    #[command(flatten)]
    databases: Databases,
    #[command(flatten)]
    contents: Contents,
    /// Allows a target without regions, whose rows may be stored in any region of the cluster
    #[arg(long)]
    any_region: bool,
}

#[derive(Args)]
struct Cutover {
    /// The source: a database in PostgreSQL, as a URL or connection string
    #[arg(long, value_name = "URL", env = "MERIDIAN_FROM", hide_env_values = true)]
    from: String,
    /// The target: a database in Meridian, and a superuser. Only --force can do without it. Its password may be in `MERIDIAN_TO_PASSWORD`
    #[arg(
        long,
        value_name = "URL",
        env = "MERIDIAN_TO",
        hide_env_values = true,
        required_unless_present = "force"
    )]
    to: Option<String>,
    /// Lets the old database follow the new one afterwards, so that you can go back
    #[arg(long)]
    way_back: bool,
    /// The connection string by which the old database's server reaches the new one, if it is not this command's
    #[arg(long, value_name = "URL", requires = "way_back")]
    way_back_connection: Option<String>,
    /// Allows the way back to store rows that a border confines wherever PostgreSQL runs
    #[arg(long, requires = "way_back")]
    may_export: bool,
    /// Goes back from the target to the source
    #[arg(long)]
    back: bool,
    /// Opens the source even if the target is lost, together with the writes that it has not sent
    #[arg(long, requires = "back", conflicts_with_all = ["way_back", "verify"])]
    force: bool,
    /// The number of values that each sequence, or the named one, skips if the target is lost; may be repeated
    #[arg(long, value_name = "[SCHEMA.NAME=]COUNT", requires = "force")]
    sequence_gap: Vec<SequenceGap>,
    /// Compares all rows during the pause, and cuts over only if they are equal
    #[arg(long)]
    verify: bool,
    /// Gives up and reopens the old database if writes have paused for this long
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    max_pause: u64,
    /// Goes on despite the blocker of this name, or despite one of its subjects; may be repeated
    #[arg(long, value_name = "NAME[:SUBJECT]")]
    accept: Vec<String>,
}

/// The variables keep the meaning that they have for the other commands, so they go with the opposite flags.
#[derive(Args)]
struct Out {
    /// The database in Meridian, and a superuser. Other commands call it the target. Its password may be in `MERIDIAN_TO_PASSWORD`
    #[arg(long, value_name = "URL", env = "MERIDIAN_TO", hide_env_values = true)]
    from: String,
    /// An empty database in PostgreSQL, and a superuser. Other commands call it the source
    #[arg(long, value_name = "URL", env = "MERIDIAN_FROM", hide_env_values = true)]
    to: String,
    /// The connection string by which PostgreSQL reaches Meridian, if it is not --from
    #[arg(long, value_name = "URL")]
    way_back_connection: Option<String>,
    /// Allows rows that a border confines to be stored wherever PostgreSQL runs
    #[arg(long)]
    may_export: bool,
    #[command(flatten)]
    contents: Contents,
}

pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    let terminal = Arc::new(Terminal(Mutex::new(Step { text: String::new(), count: None })));
    progress::of(|| terminal.0.lock().clone(), Box::pin(options.command.run(terminal.clone(), stop))).await
}

impl Command {
    async fn run(self, output: Arc<dyn Output>, stop: CancellationToken) -> anyhow::Result<()> {
        let result = match self {
            Command::Assess(inward) => {
                let (migration, schema, tables) = inward.resolve(output).await?;
                stop.run_until_cancelled(Box::pin(migrate::assess(&migration, &schema, &tables))).await
            }
            Command::Start { inward, source_connection } => {
                let (migration, schema, tables) = inward.resolve(output).await?;
                let address = address(source_connection, &migration.source).context("--source-connection")?;
                stop.run_until_cancelled(Box::pin(migrate::start(&migration, &schema, &tables, &address)))
                    .await
            }
            Command::Verify { databases, accept } => {
                let migration = databases.resolve(output).await?;
                let accepted: migrate::Accepted = accept.into_iter().collect();
                stop.run_until_cancelled(Box::pin(migrate::verify(&migration, &accepted))).await
            }
            Command::Cutover(cutover) if cutover.force => {
                let gaps = cutover.sequence_gap.clone();
                let (migration, options) = cutover.resolve(output).await?;
                stop.run_until_cancelled(Box::pin(migrate::force_back(migration, &options, &gaps))).await
            }
            Command::Cutover(cutover) => {
                let (migration, options) = cutover.resolve(output).await?;
                Some(migrate::cutover(&migration, &options, stop.cancelled()).await)
            }
            Command::Out(out) => {
                let (migration, options) = out.resolve(output).await?;
                stop.run_until_cancelled(Box::pin(migrate::out(&migration, &options))).await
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
    fn resolve(self) -> (SchemaSource, TableOptions) {
        let schema = self.schema.map_or(SchemaSource::Program(self.pg_dump), SchemaSource::File);
        let tables = TableOptions {
            skipped: self.skip_table,
            replica_identity_full: self.replica_identity_full,
            any_region: false,
            accepted: self.accept.into_iter().collect(),
        };
        (schema, tables)
    }
}

impl In {
    async fn resolve(
        self,
        output: Arc<dyn Output>,
    ) -> anyhow::Result<(Migration, SchemaSource, TableOptions)> {
        let (schema, mut tables) = self.contents.resolve();
        tables.any_region = self.any_region;
        Ok((self.databases.resolve(output).await?, schema, tables))
    }
}

impl Cutover {
    async fn resolve(self, output: Arc<dyn Output>) -> anyhow::Result<(Migration, CutoverOptions)> {
        let migration = match self.to {
            Some(to) => Databases { from: self.from, to }.resolve(output).await?,
            None => {
                let source = config(&self.from, None).await.context("--from")?;
                Migration { source, target: Config::default(), output }
            }
        };
        let (direction, new) = match self.back {
            true => (Direction::BackToSource, &migration.source),
            false => (Direction::ToTarget, &migration.target),
        };
        let address = address(self.way_back_connection, new).context("--way-back-connection")?;
        let (way_back, pause_max) = (self.way_back.then_some(address), Duration::from_secs(self.max_pause));
        let accepted = self.accept.into_iter().collect();
        let export = if self.may_export { Export::Allowed } else { Export::Forbidden };
        Ok((
            migration,
            CutoverOptions { direction, way_back, export, verify: self.verify, pause_max, accepted },
        ))
    }
}

impl Out {
    async fn resolve(self, output: Arc<dyn Output>) -> anyhow::Result<(Migration, OutOptions)> {
        let source = config(&self.to, None).await.context("--to")?;
        let target =
            config(&self.from, std::env::var("MERIDIAN_TO_PASSWORD").ok()).await.context("--from")?;
        let (schema, tables) = self.contents.resolve();
        let options = OutOptions {
            address: address(self.way_back_connection, &target).context("--way-back-connection")?,
            export: if self.may_export { Export::Allowed } else { Export::Forbidden },
            schema,
            tables,
        };
        Ok((Migration { source, target, output }, options))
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
