//! PURGE DATABASE. Its job works beside the session's transaction, and no rollback undoes it.

use super::context::AdminContext;
use catalog::purge::PurgeState;
use planner::parse::ddl::PurgeDatabase;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

pub(crate) const TAG: &str = "PURGE DATABASE";

/// Starts the purge, and waits for it unless it is detached. Returns a notice for the client. The caller has checked
/// the privileges.
///
/// # Errors
/// 25001, 25006, 55006; the job has failed, was cancelled or is paused. 55000: the purge is incomplete, so deleted data remains.
pub(crate) async fn execute(
    admin: &AdminContext<'_>,
    catalog: &SessionCatalog,
    statement: &PurgeDatabase,
) -> SqlResult<Option<SqlError>> {
    admin.require_read_write(TAG)?;
    // Several statements of one message share a transaction too, and the purge would start before its deletions have committed.
    if admin.has_changes() {
        let text = format!("{TAG} cannot run in a transaction that has made changes");
        return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text).with_hint("Send it by itself."));
    }

    let (name, purges) = (&statement.database, admin.services.options.purges.as_ref());
    let purges = purges.ok_or_else(|| SqlError::unsupported("this router runs no purges"))?;
    let Some((database_id, database)) = catalog.snapshot.database(name) else {
        return Err(SqlError::new(
            SqlState::INVALID_CATALOG_NAME,
            format!("database \"{name}\" does not exist"),
        ));
    };
    if database.restoring_job_id != 0 {
        let text = format!("database \"{name}\" is being restored");
        return Err(
            SqlError::new(SqlState::OBJECT_IN_USE, text).with_hint("Purge it when the restore has ended.")
        );
    }

    let job_id = purges.start(database_id, database, catalog.user_id).await?;
    if statement.is_detached {
        let notice = SqlError::notice(format!("job {job_id} purges database \"{name}\""));
        return Ok(Some(notice.with_hint("Follow it in meridian_catalog.purges.")));
    }

    let purge = purges.wait(database_id, job_id).await?;
    let reasons = purge.incomplete_because().join("\n");
    match purge.state() {
        PurgeState::Complete => Ok(None),
        PurgeState::Cancelled => {
            Err(SqlError::new(SqlState::QUERY_CANCELED, format!("job {job_id} was cancelled")))
        }
        PurgeState::Failed => {
            let text = format!("the purge of database \"{name}\" has failed");
            Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_detail(reasons))
        }
        PurgeState::Running | PurgeState::Incomplete => {
            let hint = match purge.finished {
                Some(_) => "Remove these causes, and purge again.".to_owned(),
                None => format!("Job {job_id} keeps trying. Follow it in meridian_catalog.purges."),
            };
            let text = format!("the purge of database \"{name}\" is incomplete");
            Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
                .with_detail(reasons)
                .with_hint(hint))
        }
    }
}
