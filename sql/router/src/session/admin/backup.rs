//! Statements on backups. They work beside the session's transaction, and no rollback undoes them.

use super::context::AdminContext;
use crate::session::transactions::as_of::ReadTime;
use planner::parse::ddl::backup::BackupStatement;
use schema::{DdlOutcome, DdlSession};
use tables::error::{Retry, SqlError, SqlResult, SqlState};

/// The caller has checked the privileges.
///
/// # Errors
/// For the client. No other attempt may follow, since a job may have begun.
pub(crate) async fn execute(
    admin: &AdminContext<'_>,
    session: &DdlSession,
    statement: &BackupStatement,
    as_of: Option<ReadTime>,
) -> SqlResult<DdlOutcome> {
    let backups = admin.services.options.backups.clone();
    let backups = backups.ok_or_else(|| SqlError::unsupported("this router makes no backups"))?;

    // Several statements of one message share a transaction too. A job would miss its changes, or wait for its locks.
    if admin.has_changes() && !statement.is_read_only() {
        let text = format!("{} cannot run in a transaction that has made changes", statement.tag());
        return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text).with_hint("Send it by itself."));
    }
    if !statement.is_read_only() && !matches!(statement, BackupStatement::Backup { .. }) {
        admin.require_read_write(statement.tag())?;
    }

    let as_of = match as_of {
        None => None,
        Some(ReadTime::At(at) | ReadTime::Follower(at)) => Some(at),
        Some(ReadTime::NotBefore(_) | ReadTime::Present) => {
            let text = format!("a bound for staleness is not supported in {}", statement.tag());
            return Err(SqlError::unsupported(text).with_hint("Give an exact time."));
        }
    };
    backups.execute(session, statement, as_of).await.map_err(|error| error.with_retry(Retry::Never))
}
