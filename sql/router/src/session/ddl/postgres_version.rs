//! ALTER DATABASE ... POSTGRES_VERSION needs a database without other sessions, because drivers read the version only at log-in.

use crate::backends::ask;
use crate::server::Services;
use datum::PostgresVersion;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// A client that has just disconnected may still have its session, so the search is repeated.
const SEARCHES_MAX: usize = 10;
const SEARCH_EVERY: Duration = Duration::from_millis(200);

/// `own_pid` identifies the asking session at this router. The statement itself refuses a missing database.
///
/// # Errors
/// 55006: the version would change, and the database has other sessions at some router.
pub(super) async fn refuse_other_sessions(
    services: &Services,
    catalog: &SessionCatalog,
    own_pid: i32,
    name: &str,
    version: PostgresVersion,
) -> SqlResult<()> {
    let changed = catalog.snapshot.database(name).filter(|(_, own)| own.postgres_version() != version);
    let Some(database_id) = changed.map(|(id, _)| id) else { return Ok(()) };

    let mut others = 0;
    for search in 0..SEARCHES_MAX {
        if search > 0 {
            tokio::time::sleep(SEARCH_EVERY).await;
        }
        let survey = ask::survey(services).await;
        others = 0;
        for backend in survey.backends() {
            let is_own = (backend.router_id, backend.pid) == (services.options.router_id, own_pid);
            others += usize::from(backend.database_id == database_id && !is_own);
        }
        if others == 0 {
            return Ok(());
        }
    }

    Err(SqlError::new(
        SqlState::OBJECT_IN_USE,
        format!("database \"{name}\" is being accessed by other users"),
    )
    .with_detail(format!("Other sessions of the database: {others}."))
    .with_hint("Stop its clients and disable its subscriptions. pg_stat_activity lists the sessions."))
}
