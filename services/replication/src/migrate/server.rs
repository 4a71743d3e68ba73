//! A session at one of the two servers of a migration.

use super::error::{Error, Result};
use crate::client::{self, Config, Connection, Row, ServerError, TEXT_FORMATS, literal};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The advisory lock that keeps two commands apart. Its bytes spell "meridian".
const LOCK_KEY: i64 = i64::from_be_bytes(*b"meridian");
/// The longest wait for another session to end or to release something.
pub(super) const RELEASE_WAIT_MAX: Duration = Duration::from_secs(30);
/// The database of Meridian from which a missing target is created.
pub(super) const MAINTENANCE_DATABASE: &str = "postgres";
const CONFLICT_ATTEMPTS_MAX: usize = 10;
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(10);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Overrides the defaults of the database and the role. With an empty search path, no user's function can hide a built-in one.
const SESSION_SETTINGS: &str = "SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed';
    SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET row_security = off;
    SET synchronous_commit = on; SET search_path = '';
    SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('idle_session_timeout', 'transaction_timeout')";

/// Receives the output of a command. Texts may contain names and keys from the databases, but no password.
pub trait Output: Send + Sync {
    fn line(&self, text: &str);
    /// Reports the present step, and how much of how much is done.
    fn progress(&self, text: &str, count: Option<(u64, u64)>);
}

/// The two databases of a migration. They keep these names when the application goes back.
pub struct Migration {
    /// The database in PostgreSQL.
    pub source: Config,
    /// The database in Meridian.
    pub target: Config,
    pub output: Arc<dyn Output>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Source,
    Target,
}

impl Side {
    pub fn name(self) -> &'static str {
        match self {
            Side::Source => "source",
            Side::Target => "target",
        }
    }

    pub fn failed(self, error: client::Error) -> Error {
        Error::Server { server: self.name(), error }
    }
}

impl Migration {
    pub(super) fn config(&self, side: Side) -> &Config {
        match side {
            Side::Source => &self.source,
            Side::Target => &self.target,
        }
    }

    pub(super) async fn connect(&self, side: Side) -> Result<Server> {
        Server::connect(side, self.config(side).clone(), self.output.clone()).await
    }

    /// Connects to another database of that side's server.
    pub(super) async fn connect_to(&self, side: Side, database: &str) -> Result<Server> {
        let config = self.config(side).clone().with("dbname", database);
        Box::pin(Server::connect(side, config, self.output.clone())).await
    }

    /// Like `lock`, but returns `None` if the target database does not exist.
    pub(super) async fn lock_target_if_any(&self) -> Result<Option<Server>> {
        match self.lock(Side::Target).await {
            Err(Error::NoTarget(_)) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Connects, and waits until no other command has a session there. The last statement of a killed command has then ended.
    pub(super) async fn lock(&self, side: Side) -> Result<Server> {
        let mut server = self.connect(side).await?;
        let poll = Poll::start();
        while !server.is_true(&format!("SELECT pg_try_advisory_lock({LOCK_KEY})")).await? {
            let text = format!("another migrate command has a session at the {}", side.name());
            self.output.progress(&text, None);
            if poll.wait().await > RELEASE_WAIT_MAX {
                return Err(Error::TimedOut(format!("{text}; wait for it, or end it")));
            }
        }
        Ok(server)
    }
}

pub(super) struct Server {
    pub side: Side,
    pub database: String,
    pub output: Arc<dyn Output>,
    connection: Connection,
}

impl Server {
    pub async fn connect(side: Side, config: Config, output: Arc<dyn Output>) -> Result<Server> {
        output.progress(&format!("connecting to the {}", side.name()), None);
        let config = config.with("fallback_application_name", "meridian migrate");
        let connection = Connection::connect(&config).await.map_err(|error| match error.code() {
            "3D000" if side == Side::Target => Error::NoTarget(config.database().to_owned()),
            _ => side.failed(error),
        })?;
        let mut server = Server { side, database: config.database().to_owned(), output, connection };

        let formats = TEXT_FORMATS.map(|(name, value)| format!("SET {name} = {};", literal(value))).concat();
        server.run(&format!("{formats} {SESSION_SETTINGS}")).await?;

        let is_meridian = server.is_true("SELECT to_regnamespace('meridian_catalog') IS NOT NULL").await?;
        if is_meridian != (side == Side::Target) {
            let text = "--from must name PostgreSQL and --to must name Meridian, also for `cutover --back`; only `out` takes them the other way round";
            return Err(Error::Refused(text.to_owned()));
        }
        if side == Side::Source {
            // Ends the long query of a killed command. Old releases and some platforms refuse the setting.
            drop(server.run("SET client_connection_check_interval = '1s'").await);
        } else if server.connection.parameter("is_superuser") != Some("on") {
            return Err(Error::Refused("--to must name a superuser".to_owned()));
        }
        server.output.progress(&format!("waiting for the {}", side.name()), None);
        Ok(server)
    }

    pub fn name(&self) -> &'static str {
        self.side.name()
    }

    /// Runs statements. Outside a block they are one transaction, which is repeated after a conflict.
    pub async fn run(&mut self, sql: &str) -> Result<Vec<Row>> {
        let may_repeat = self.connection.transaction() == client::TransactionStatus::Idle;
        let mut attempts = 1;
        loop {
            match self.connection.simple(sql).await {
                Err(error)
                    if may_repeat
                        && matches!(error.code(), "40001" | "40P01")
                        && attempts < CONFLICT_ATTEMPTS_MAX =>
                {
                    attempts += 1
                }
                result => return result.map_err(|error| self.side.failed(error)),
            }
        }
    }

    /// Runs statements in the open transaction block, which survives their rejection.
    pub async fn run_or_reject(&mut self, sql: &str) -> Result<Option<ServerError>> {
        self.run("SAVEPOINT attempt").await?;
        let error = rejection(self.run(sql).await)?;
        self.run(if error.is_some() { "ROLLBACK TO attempt; RELEASE attempt" } else { "RELEASE attempt" })
            .await?;
        Ok(error)
    }

    /// Runs statements and undoes them, inside or outside a transaction block.
    pub async fn rehearse(&mut self, sql: &str) -> Result<Option<ServerError>> {
        let (begin, undo) = match self.connection.transaction() {
            client::TransactionStatus::Idle => ("BEGIN", "ROLLBACK"),
            _ => ("SAVEPOINT rehearsal", "ROLLBACK TO rehearsal; RELEASE rehearsal"),
        };
        self.run(begin).await?;
        let error = rejection(self.run(sql).await)?;
        self.run(undo).await?;
        Ok(error)
    }

    /// Prints a statement, and runs it.
    pub async fn change(&mut self, sql: &str) -> Result<()> {
        self.say(sql);
        self.run(sql).await.map(drop)
    }

    /// Prints a step that this server is about to take.
    pub fn say(&self, text: &str) {
        self.output.line(&format!("{}: {text}", self.name()));
        self.output.progress(&format!("waiting for the {}", self.name()), None);
    }

    /// Returns the values of a query's first column.
    pub async fn texts(&mut self, sql: &str) -> Result<Vec<String>> {
        Ok(self.run(sql).await?.iter().filter_map(|row| row.get(0)).map(str::to_owned).collect())
    }

    /// Returns a query's first row, or one without columns.
    pub async fn row(&mut self, sql: &str) -> Result<Row> {
        Ok(self.run(sql).await?.into_iter().next().unwrap_or(Row(Vec::new())))
    }

    /// Returns a query's first value, or an empty text.
    pub async fn text(&mut self, sql: &str) -> Result<String> {
        Ok(self.texts(sql).await?.into_iter().next().unwrap_or_default())
    }

    /// A query without rows counts as false.
    pub async fn is_true(&mut self, sql: &str) -> Result<bool> {
        Ok(self.text(sql).await? == "t")
    }

    /// Checks a statement without running it.
    pub async fn prepare(&mut self, sql: &str) -> Result<()> {
        self.connection.prepare("", sql).await.map_err(|error| self.side.failed(error))
    }

    pub fn take_warnings(&mut self) -> Vec<String> {
        let notices = self.connection.take_notices().into_iter();
        notices.filter(|notice| notice.severity == "WARNING").map(|notice| notice.message).collect()
    }
}

/// Separates a server's verdict on a statement from a failure of the server.
pub(super) fn rejection<T>(result: Result<T>) -> Result<Option<ServerError>> {
    match result {
        Ok(_) => Ok(None),
        Err(Error::Server { error, .. }) if !error.is_transient() && error.server().is_some() => {
            Ok(error.server().cloned())
        }
        Err(error) => Err(error),
    }
}

/// Paces a polling loop, so that it adds at most a tenth to the time that it waits.
pub(super) struct Poll(Instant);

impl Poll {
    pub fn start() -> Poll {
        Poll(Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    /// Sleeps, and returns the time since the start.
    pub async fn wait(&self) -> Duration {
        sleep((self.elapsed() / 10).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX)).await;
        self.elapsed()
    }
}
