//! A session in the subscribing database. Its commits pass the worker's fence, and its errors quote no row.

use super::context::Context;
use crate::client::{self, Config, Connection, Row, Statement, TransactionStatus};
use crate::subscription::state::{Fence, Progress};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use router::driver::Driver;
use router::internal::{self, InternalLogIn};
use std::sync::Arc;
use tables::error::{MessageSource, SqlError, SqlResult, SqlState};
use txn::Transaction;

/// The capacity of the stream to the session, and the size of a CopyData message.
const PIPE_BYTES: usize = 256 << 10;

const SETTINGS: [(&str, &str); 5] = [
    ("session_replication_role", "replica"),
    ("search_path", "pg_catalog, pg_temp"),
    // A policy that applies to the owner then fails the statement, instead of hiding rows.
    ("row_security", "off"),
    // A table that has just been copied has no statistics, and would look small enough to scan.
    ("enable_seqscan", "off"),
    ("client_min_messages", "error"),
];

/// The join methods that the planner may choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joins {
    Any,
    Hash,
}

struct Hooks {
    fence: Fence,
    /// Goes into the next commit.
    progress: Mutex<Progress>,
    last_error: Mutex<Option<SqlError>>,
}

impl Driver for Hooks {
    fn before_commit(&self, txn: Transaction) -> BoxFuture<'_, SqlResult<()>> {
        let progress = self.progress.lock().clone();
        Box::pin(async move { self.fence.record(&txn, &progress).await })
    }

    fn note_error(&self, error: &SqlError) {
        *self.last_error.lock() = Some(without_values(error));
    }
}

impl Hooks {
    fn explain(&self, error: client::Error) -> SqlError {
        self.last_error.lock().take().unwrap_or_else(|| {
            let code = SqlState::from_code(error.code()).unwrap_or(SqlState::INTERNAL_ERROR);
            SqlError::new(code, format!("the worker's session has failed (SQLSTATE {code})"))
        })
    }
}

/// A subscription's error is visible in all regions, so it keeps only a message that is known to quote no row.
pub fn without_values(error: &SqlError) -> SqlError {
    let code = error.code();
    let summary = match &code.as_str()[..2] {
        _ if error.is_value_free() => return SqlError::new(code, error.0.message.as_str()),
        "22" => "a value does not fit here; compare the column types and enum labels with the source's",
        _ => "a trigger, a function or the statement itself has failed",
    };
    // A trigger can raise the code of a transient error, which would be retried for ever.
    let is_raised = error.0.source == MessageSource::Expression;
    SqlError::new(
        if is_raised { SqlState::RAISE_EXCEPTION } else { code },
        format!("{summary} (SQLSTATE {code})"),
    )
}

/// Dropping it rolls back the open transaction.
pub struct Target {
    connection: Connection,
    hooks: Arc<Hooks>,
    joins: Joins,
    begin_sql: &'static str,
}

impl Target {
    pub async fn open(cx: &Context) -> SqlResult<Target> {
        let hooks =
            Arc::new(Hooks { fence: cx.fence, progress: Mutex::default(), last_error: Mutex::default() });
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let (role_id, database_id) = (cx.assignment.subscription.owner, cx.assignment.database_id);
        let log_in = InternalLogIn { role_id, database_id, driver: hooks.clone() };
        tokio::spawn(internal::serve(cx.services.clone(), far, log_in));

        let mut config =
            Config::default().with("user", "owner").with("application_name", cx.name()).with_text_formats();
        for (name, value) in SETTINGS {
            config = config.with_setting(name, value);
        }
        let connection = Connection::over(near, &config).await.map_err(|error| hooks.explain(error))?;
        Ok(Target { connection, hooks, joins: Joins::Any, begin_sql: "BEGIN" })
    }

    pub fn pid(&self) -> i32 {
        self.connection.process_id()
    }

    pub fn is_in_transaction(&self) -> bool {
        self.connection.transaction() != TransactionStatus::Idle
    }

    pub async fn query(&mut self, sql: &str, parameters: &[&str]) -> SqlResult<Vec<Row>> {
        self.connection.query(sql, parameters).await.map_err(|error| self.hooks.explain(error))
    }

    pub async fn set_joins(&mut self, joins: Joins) -> SqlResult<()> {
        if std::mem::replace(&mut self.joins, joins) == joins {
            return Ok(());
        }
        self.run(&format!("SET enable_nestloop = {}", joins == Joins::Any)).await
    }

    /// Lets later transactions check deferrable constraints at their commit. Their keys then stay in memory until then.
    pub fn defer_constraints(&mut self) {
        self.begin_sql = "BEGIN; SET CONSTRAINTS ALL DEFERRED";
    }

    /// Opens a transaction block, unless one is open.
    pub async fn begin(&mut self) -> SqlResult<()> {
        if self.is_in_transaction() { Ok(()) } else { self.run(self.begin_sql).await }
    }

    /// Runs a statement in the transaction block, and returns the number of rows that it has affected.
    pub async fn write(&mut self, sql: &str, parameters: &[Option<Bytes>]) -> SqlResult<u64> {
        self.begin().await?;
        self.connection.queue(Statement::Text(sql), parameters).map_err(|error| self.hooks.explain(error))?;
        let outcomes = self.connection.sync().await.map_err(|error| self.hooks.explain(error))?;
        Ok(outcomes.first().map_or(0, |outcome| outcome.count))
    }

    /// Like `write`, but returns `None` and changes nothing if a row violates a CHECK or its partition's bounds.
    pub async fn try_write(&mut self, sql: &str, parameters: &[Option<Bytes>]) -> SqlResult<Option<u64>> {
        self.begin().await?;
        self.run("SAVEPOINT writing").await?;
        match self.write(sql, parameters).await {
            Ok(count) => self.run("RELEASE writing").await.map(|()| Some(count)),
            Err(error) if error.code() == SqlState::CHECK_VIOLATION => {
                self.run("ROLLBACK TO writing; RELEASE writing").await.map(|()| None)
            }
            Err(error) => Err(error),
        }
    }

    /// Runs TRUNCATE in the transaction block. Returns false if a foreign key or a pending check forbids it, which would not stop a DELETE.
    pub async fn try_truncate(&mut self, sql: &str) -> SqlResult<bool> {
        const REFUSALS: [SqlState; 2] = [SqlState::FEATURE_NOT_SUPPORTED, SqlState::OBJECT_IN_USE];
        self.begin().await?;
        match self.run(&format!("SAVEPOINT emptying; {sql}; RELEASE emptying")).await {
            Ok(()) => Ok(true),
            Err(error) if REFUSALS.contains(&error.code()) => {
                self.run("ROLLBACK TO emptying; RELEASE emptying").await.map(|()| false)
            }
            Err(error) => Err(error),
        }
    }

    /// Runs COPY FROM STDIN, which commits by itself outside a transaction block.
    pub async fn copy(&mut self, sql: &str, data: &[u8]) -> SqlResult<()> {
        let explain = |error: client::Error| self.hooks.explain(error);
        self.connection.start_copy(sql).await.map_err(explain)?;
        for chunk in data.chunks(PIPE_BYTES) {
            self.connection.write_copy(chunk).await.map_err(explain)?;
        }
        self.connection.finish_copy().await.map(drop).map_err(explain)
    }

    /// Commits the transaction block together with `progress`.
    pub async fn commit(&mut self, progress: Progress) -> SqlResult<()> {
        assert!(self.connection.transaction() == TransactionStatus::Open, "COMMIT would silently do nothing");
        *self.hooks.progress.lock() = progress;
        let committed = self.run("COMMIT").await;
        *self.hooks.progress.lock() = Progress::default();
        committed
    }

    async fn run(&mut self, sql: &str) -> SqlResult<()> {
        self.connection.simple(sql).await.map(drop).map_err(|error| self.hooks.explain(error))
    }
}
