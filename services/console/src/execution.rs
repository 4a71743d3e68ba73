//! Runs one statement to its end, and wraps it in a read-only transaction if the page asks for that.
//!
//! A statement's text does not tell whether it writes, because any function may. So the router decides: it refuses writes in a read-only
//! transaction, and the rollback undoes those that it permits there, such as writes to temporary tables. Inside the user's own
//! transaction a savepoint does the same, and keeps a refusal from failing that transaction.

use crate::connection::{Access, Connection, Statement};
use crate::outcome::{Outcome, Report, Row, Transaction};
use tokio::time::Instant;

/// The caller reads all rows and then calls `finish`, or else the session is unusable.
pub struct Execution<'a> {
    connection: &'a mut Connection,
    pub outcome: Outcome,
    is_running: bool,
    started: Instant,
    /// The commands that end the read-only transaction or savepoint.
    cleanup: &'static [&'static str],
}

impl<'a> Execution<'a> {
    pub async fn start(connection: &'a mut Connection, statement: &Statement) -> Execution<'a> {
        let (outcome, started) = (Outcome::default(), Instant::now());
        let mut execution = Execution { connection, outcome, is_running: false, started, cleanup: &[] };
        execution.outcome.error = execution.send(statement).await.err();
        execution
    }

    async fn send(&mut self, statement: &Statement) -> Result<(), Box<Report>> {
        match (statement.access, self.connection.transaction) {
            (Access::ReadWrite, _) => {}
            (Access::ReadOnly, Transaction::Idle) => {
                self.command("BEGIN READ ONLY").await?;
                self.cleanup = &["ROLLBACK"];
            }
            (Access::ReadOnly, Transaction::Open | Transaction::Failed) => {
                self.command("SAVEPOINT console_read_only").await?;
                self.cleanup = &["ROLLBACK TO console_read_only", "RELEASE console_read_only"];
                self.command("SET TRANSACTION READ ONLY").await?;
            }
        }

        self.connection.send(statement).await?;
        self.is_running = true;
        Ok(())
    }

    /// Keeps the notifications that arrive meanwhile.
    async fn command(&mut self, sql: &str) -> Result<(), Box<Report>> {
        let Outcome { notices, error, .. } = self.connection.command(sql).await;
        notices.into_iter().for_each(|notice| self.outcome.note(notice));
        error.map_or(Ok(()), Err)
    }

    /// Returns `None` when the statement has ended.
    pub async fn next_row(&mut self) -> Option<Row> {
        if !self.is_running {
            return None;
        }
        let row = self.connection.next_row(&mut self.outcome).await;
        self.is_running = row.is_some();
        row
    }

    pub async fn finish(mut self) -> Outcome {
        self.outcome.milliseconds = self.started.elapsed().as_secs_f64() * 1e3;
        for sql in self.cleanup {
            if let Err(error) = self.command(sql).await {
                self.outcome.error.get_or_insert(error);
                break;
            }
        }
        self.outcome.transaction = self.connection.transaction;
        self.outcome
    }
}
