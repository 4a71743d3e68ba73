//! Statements on backups. They work beside the session's transaction, and no rollback undoes them.

use crate::session::Session;
use crate::session::transactions::as_of::ReadTime;
use planner::parse::ast::Expr;
use planner::parse::ddl::backup::BackupStatement;
use schema::{DdlOutcome, DdlSession};
use tables::error::{Retry, SqlError, SqlResult, SqlState};

impl Session {
    /// The caller has asked for the right.
    ///
    /// # Errors
    /// For the client. No other attempt may follow, since a job may have begun.
    pub(crate) async fn backup_statement(
        &mut self,
        session: &DdlSession,
        statement: &BackupStatement,
        as_of: Option<&Expr>,
    ) -> SqlResult<DdlOutcome> {
        let backups = self.services.options.backups.clone();
        let backups = backups.ok_or_else(|| SqlError::unsupported("this router makes no backups"))?;
        if !matches!(statement, BackupStatement::Show { .. }) {
            self.need_no_transaction(statement)?;
        }

        let as_of = match as_of.map(|expr| self.read_time(expr)).transpose()? {
            None => None,
            Some(ReadTime::At(at)) => Some(at),
            Some(ReadTime::NotBefore(_)) => {
                let text = format!("a bound for staleness is not supported in {}", statement.tag());
                return Err(SqlError::unsupported(text).with_hint("Give an exact time."));
            }
        };
        backups.execute(session, statement, as_of).await.map_err(|error| error.with_retry(Retry::Never))
    }

    /// Several statements of one message share a transaction too. A job would miss its changes, or wait for its locks.
    fn need_no_transaction(&self, statement: &BackupStatement) -> SqlResult<()> {
        self.stand_alone(statement.tag())?;
        if self.txn.schema.has_changes() || self.txn.txn.as_ref().is_some_and(|txn| txn.has_writes()) {
            let text = format!("{} cannot run in a transaction that has made changes", statement.tag());
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text).with_hint("Send it by itself."));
        }

        let only_reads = matches!(statement, BackupStatement::Backup { .. });
        if self.txn.read_only && !only_reads {
            return Err(crate::session::execution::run::read_only(statement.tag()));
        }
        Ok(())
    }
}
