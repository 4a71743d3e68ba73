//! A session without a log-in for the scheduler's own statements. Its errors quote no row.

use futures::future::BoxFuture;
use kv::{Bytes, Key};
use parking_lot::Mutex;
use replication::client::{self, Config, Connection, Outcome, Statement, TransactionStatus};
use router::driver::{Driver, Purpose};
use router::internal::{self, InternalLogIn};
use router::server::Services;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tables::error::{MessageSource, SqlError, SqlResult, SqlState};
use tokio::io::DuplexStream;
use txn::Transaction;

const PIPE_BYTES: usize = 64 << 10;

pub struct Hooks {
    purpose: Purpose,
    /// A transaction block commits only while this key has this value.
    fence: Option<(Key, Bytes)>,
    is_fenced_off: AtomicBool,
    last_error: Mutex<Option<SqlError>>,
}

impl Hooks {
    pub fn new(purpose: Purpose, fence: Option<(Key, Bytes)>) -> Arc<Hooks> {
        Arc::new(Hooks {
            purpose,
            fence,
            is_fenced_off: AtomicBool::new(false),
            last_error: Mutex::default(),
        })
    }

    /// Starts a session, and returns the client's end of its stream.
    pub fn connect(
        self: &Arc<Self>,
        services: &Arc<Services>,
        role_id: u32,
        database_id: u32,
    ) -> DuplexStream {
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let log_in = InternalLogIn { role_id, database_id, driver: self.clone() };
        tokio::spawn(internal::serve(services.clone(), far, log_in));
        near
    }

    /// The session's last error, with a message that is safe to store in every region.
    pub fn take_error(&self) -> Option<SqlError> {
        self.last_error.lock().take()
    }

    fn explain(&self, error: &client::Error) -> SqlError {
        self.take_error().unwrap_or_else(|| {
            let text = format!("the scheduler's session has failed (SQLSTATE {})", error.code());
            SqlError::new(SqlState::from_code(error.code()).unwrap_or(SqlState::INTERNAL_ERROR), text)
        })
    }
}

impl Driver for Hooks {
    fn purpose(&self) -> Purpose {
        self.purpose
    }

    fn before_commit(&self, txn: Transaction) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            let Some((key, expected)) = &self.fence else { return Ok(()) };
            if txn.get(key.clone()).await?.as_ref() == Some(expected) {
                return Ok(());
            }
            self.is_fenced_off.store(true, Ordering::Relaxed);
            Err(SqlError::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "the table's definition has changed",
            ))
        })
    }

    fn note_error(&self, error: &SqlError) {
        *self.last_error.lock() = Some(without_values(error));
    }
}

/// Whether the cluster or the session has failed, and not a row.
pub fn is_outage(error: &SqlError) -> bool {
    matches!(&error.code().as_str()[..2], "08" | "57") || error.code() == SqlState::DISK_FULL
}

fn without_values(error: &SqlError) -> SqlError {
    let code = error.code();
    let summary = match &code.as_str()[..2] {
        _ if error.is_value_free() => return SqlError::new(code, error.0.message.as_str()),
        _ if code == SqlState::INSUFFICIENT_PRIVILEGE => {
            "a privilege is missing, or row-level security applies"
        }
        "22" => "an expression has failed for a value",
        _ => "a trigger, a function or the statement itself has failed",
    };
    // A trigger can raise the code of an outage, and must not be taken for one.
    let is_raised = error.0.source == MessageSource::Expression && is_outage(error);
    SqlError::new(
        if is_raised { SqlState::RAISE_EXCEPTION } else { code },
        format!("{summary} (SQLSTATE {code}); the message is withheld because it may quote a row"),
    )
}

/// Dropping it rolls back the open transaction.
pub struct Session {
    connection: Connection,
    hooks: Arc<Hooks>,
}

impl Session {
    /// `stream` comes from `hooks.connect`.
    pub async fn open(
        hooks: Arc<Hooks>,
        stream: DuplexStream,
        settings: &[(&str, &str)],
    ) -> SqlResult<Session> {
        let mut config = Config::default().with("user", "owner").with_text_formats();
        for (name, value) in settings {
            config = config.with_setting(name, value);
        }
        let config = config.with_setting("client_min_messages", "error");
        let connection = Connection::over(stream, &config).await.map_err(|error| hooks.explain(&error))?;
        Ok(Session { connection, hooks })
    }

    /// Runs one statement. Values belong in `parameters`, because views and logs of all regions show the text.
    pub async fn query(&mut self, sql: &str, parameters: &[&str]) -> SqlResult<Outcome> {
        let parameters: Vec<Option<&str>> = parameters.iter().copied().map(Some).collect();
        self.connection
            .queue(Statement::Text(sql), &parameters)
            .map_err(|error| self.hooks.explain(&error))?;
        let mut outcomes = self.connection.sync().await.map_err(|error| self.hooks.explain(&error))?;
        outcomes.pop().ok_or_else(|| SqlError::internal("a statement of the scheduler has no result"))
    }

    pub async fn run(&mut self, sql: &str) -> SqlResult<()> {
        self.connection.simple(sql).await.map(drop).map_err(|error| self.hooks.explain(&error))
    }

    pub async fn roll_back(&mut self) -> SqlResult<()> {
        if self.connection.transaction() == TransactionStatus::Idle {
            Ok(())
        } else {
            self.run("ROLLBACK").await
        }
    }

    /// Whether a commit has failed because the fence's value has changed.
    pub fn is_fenced_off(&self) -> bool {
        self.hooks.is_fenced_off.load(Ordering::Relaxed)
    }
}
