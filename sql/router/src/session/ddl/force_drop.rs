//! DROP DATABASE ... WITH (FORCE) terminates the database's sessions at all routers, so that it need not wait for their transactions.

use crate::backends::{Backend, Signal, ask};
use crate::server::Services;
use catalog::rights::Need;
use futures::future::join_all;
use planner::parse::ddl::Ddl;
use schema::PreparedDetails;
use std::sync::Arc;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio_util::task::AbortOnDropHandle;
use txn::Progress;

/// The pause between two searches for sessions. Connection pools reconnect while the statement runs.
const SEARCH_EVERY: Duration = Duration::from_millis(250);

/// Terminates the database's sessions if the statement asks for that, and new ones until the returned handle is dropped.
/// The statement itself refuses a missing or current database, and one whose subscription has a slot.
///
/// # Errors
/// 42501: the role does not own the database. 55006: it has a prepared transaction.
pub(crate) async fn evict_sessions(
    services: &Arc<Services>,
    catalog: &Arc<SessionCatalog>,
    ddl: &Ddl,
) -> SqlResult<Option<AbortOnDropHandle<()>>> {
    let Ddl::DropDatabase { name, force: true, if_expired, .. } = ddl else { return Ok(None) };
    let now_ns = services.db.clock().now().wall_ns;
    let named = catalog.snapshot.database(name);
    let named =
        named.filter(|(_, database)| database.subscriptions.iter().all(|own| own.slot_name.is_none()));
    let found = named.filter(|(_, database)| !if_expired || database.has_expired(now_ns)).map(|(id, _)| id);
    let Some(database_id) = found.filter(|id| *id != catalog.database_id) else { return Ok(None) };
    catalog.allow_change(ddl)?;
    refuse_prepared(&services.db, database_id, name).await?;

    terminate_sessions(services, catalog, database_id).await;
    let (services, catalog) = (services.clone(), catalog.clone());
    Ok(Some(AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            tokio::time::sleep(SEARCH_EVERY).await;
            terminate_sessions(&services, &catalog, database_id).await;
        }
    }))))
}

async fn refuse_prepared(db: &txn::Db, database_id: u32, name: &str) -> SqlResult<()> {
    let entries = db.prepared_txns().await?;
    let progress = db.progress_of_all(&entries).await?;
    for (entry, progress) in entries.iter().zip(progress) {
        if progress == Progress::Prepared && PreparedDetails::of(entry)?.database_id == database_id {
            let text = format!("database \"{name}\" is being used by prepared transactions");
            return Err(SqlError::new(SqlState::OBJECT_IN_USE, text)
                .with_hint("Commit or roll back its transactions in pg_prepared_xacts first."));
        }
    }
    Ok(())
}

/// Spares the sessions that the role may not terminate. PostgreSQL fails then, but earlier releases dropped the database.
async fn terminate_sessions(services: &Services, catalog: &SessionCatalog, database_id: u32) {
    let survey = ask::survey(services).await;
    let mut signals = Vec::new();
    for backend in survey.backends() {
        if backend.database_id == database_id && catalog.may(Need::Signal(backend.user_id)).is_ok() {
            signals.push(terminate(services, backend));
        }
    }
    join_all(signals).await;
}

/// The next search repeats a signal that was lost.
async fn terminate(services: &Services, backend: &Backend) {
    if backend.router_id == services.options.router_id {
        services.signal(backend.pid, Signal::Terminate);
    } else {
        ask::signal(services, backend.router_id, backend.pid, Signal::Terminate).await;
    }
}
