//! The statements that need a database without other sessions: DROP, RENAME, and a change of POSTGRES_VERSION.
//!
//! They ask all routers for their sessions. That search misses a session which begins after it, or whose router has lost its lease.
//! Such a session commits nothing after a drop or a rename: the change waits for its transaction (`schema::publish`), and its next
//! statement ends it (`Session::check_database`).

use crate::backends::{Backend, Signal, Survey, ask};
use crate::server::Services;
use crate::session::Session;
use crate::session::config::settings::BackendType;
use catalog::rights::Need;
use futures::future::join_all;
use planner::parse::ddl::Ddl;
use schema::PreparedDetails;
use std::sync::Arc;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use txn::Progress;

/// How long a statement waits for sessions that are leaving, as in PostgreSQL.
const LEAVING_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long it waits for a router that does not answer. A dead one loses its lease in less time.
const SILENCE_WAIT_MAX: Duration = Duration::from_secs(15);
/// The pause between two searches for sessions.
const SEARCH_EVERY: Duration = Duration::from_millis(200);

/// The sessions of one database at all routers, other than the one that asks.
struct Sessions {
    services: Arc<Services>,
    database_id: u32,
    name: String,
    own_pid: i32,
}

/// Whether a session keeps its database from being dropped or renamed. Those of the cluster's own jobs do not, since nobody could
/// make them leave. Neither do the idle ones of the console, which outlive a closed tab.
fn is_in_use_by_client(backend: &Backend) -> bool {
    let is_client = backend.backend_type.is_none() || is_sender(backend);
    is_client && (!backend.is_of_console || backend.transaction_start.is_some())
}

fn is_sender(backend: &Backend) -> bool {
    backend.backend_type.as_deref() == BackendType::Sender.name()
}

impl Session {
    /// Makes sure that the database has no other sessions, if the statement needs that. Under FORCE it terminates them, and new ones
    /// until the returned handle is dropped, because connection pools reconnect. The statement itself reports a missing database.
    ///
    /// # Errors
    /// 55006: the database is in use. 42501: the role may not run the statement, or not terminate one of the sessions.
    pub(super) async fn vacate_database(
        &mut self,
        catalog: &SessionCatalog,
        ddl: &Ddl,
    ) -> SqlResult<Option<AbortOnDropHandle<()>>> {
        let (Ddl::DropDatabase { name, .. }
        | Ddl::RenameDatabase { name, .. }
        | Ddl::SetPostgresVersion { database: name, .. }) = ddl
        else {
            return Ok(None);
        };
        let Some((database_id, database)) = catalog.snapshot.database(name) else { return Ok(None) };
        catalog.allow_change(ddl)?;

        let now_ns = self.services.db.clock().now().wall_ns;
        let sessions = Sessions {
            services: self.services.clone(),
            database_id,
            name: name.clone(),
            own_pid: self.shared.pid,
        };
        match ddl {
            Ddl::DropDatabase { if_expired: true, .. } if !database.has_expired(now_ns) => {}
            Ddl::DropDatabase { force, .. } => {
                schema::check_database_drop(catalog, (database_id, &**database), now_ns)?;
                sessions.refuse_prepared().await?;
                if !*force {
                    let remedy = "Stop its clients, or terminate them with DROP DATABASE ... WITH (FORCE).";
                    return sessions.await_none(is_in_use_by_client, remedy).await.map(|()| None);
                }
                if !database.has_expired(now_ns) {
                    sessions.check_force(catalog).await?;
                }
                return Ok(Some(sessions.evict().await));
            }
            Ddl::RenameDatabase { to, .. } => {
                schema::check_database_rename(catalog, (database_id, &**database), to)?;
                sessions.refuse_prepared().await?;
                let remedy = "Stop its clients, or set ALLOW_CONNECTIONS false and end them with pg_terminate_backend.";
                sessions.await_none(is_in_use_by_client, remedy).await?;
            }
            // Drivers read the version only at log-in.
            Ddl::SetPostgresVersion { version, .. } => {
                self.stand_alone("ALTER DATABASE ... POSTGRES_VERSION")?;
                if database.postgres_version() != *version {
                    sessions.await_none(|_| true, "Stop its clients and disable its subscriptions.").await?;
                }
            }
            _ => {}
        }
        Ok(None)
    }

    /// Ends a session whose database has been dropped or renamed. Its name may belong to another database by now, and the client
    /// would take that for the one it writes to. A job that names its database by id carries on after a rename.
    ///
    /// # Errors
    /// 3D000, which is fatal.
    pub(crate) fn check_database(&self, snapshot: &CatalogSnapshot) -> SqlResult<()> {
        let is_bound_to_name = || {
            let backend_type = self.shared.settings.lock().backend_type;
            matches!(backend_type, BackendType::Client | BackendType::Sender | BackendType::CronJob)
        };
        let change = match snapshot.database_by_id(self.database_id) {
            None => "does not exist any more",
            Some(database) if *database.name != *self.database && is_bound_to_name() => "has been renamed",
            Some(_) => return Ok(()),
        };
        let text = format!("database \"{}\" {change}", self.database);
        Err(SqlError::fatal(SqlState::INVALID_CATALOG_NAME, text).with_hint("Connect again."))
    }
}

impl Sessions {
    async fn search(&self) -> Vec<Backend> {
        self.among(&ask::survey(&self.services).await)
    }

    fn among(&self, survey: &Survey) -> Vec<Backend> {
        let own = (self.services.options.router_id, self.own_pid);
        let mut found = survey.backends().to_vec();
        found.retain(|backend| {
            backend.database_id == self.database_id && (backend.router_id, backend.pid) != own
        });
        found
    }

    fn in_use(&self, how: &str) -> SqlError {
        SqlError::new(SqlState::OBJECT_IN_USE, format!("database \"{}\" is {how}", self.name))
    }

    /// Waits until all routers say that no session that `counts` is left.
    async fn await_none(&self, counts: fn(&Backend) -> bool, remedy: &str) -> SqlResult<()> {
        let started = Instant::now();
        loop {
            let survey = ask::survey(&self.services).await;
            let (patience, detail) = match self.among(&survey).into_iter().filter(counts).count() {
                0 => {
                    let answered: Vec<u64> = survey.routers.iter().map(|router| router.router_id).collect();
                    let Some(id) = schema::find_other_router(&self.services.db, &answered).await? else {
                        return Ok(());
                    };
                    (SILENCE_WAIT_MAX, format!("Router {id} may have sessions, and does not answer."))
                }
                1 => (LEAVING_WAIT_MAX, "There is 1 other session using the database.".to_owned()),
                count => (LEAVING_WAIT_MAX, format!("There are {count} other sessions using the database.")),
            };
            if started.elapsed() >= patience {
                let hint = format!("{remedy} pg_stat_activity lists the sessions.");
                return Err(self.in_use("being accessed by other users").with_detail(detail).with_hint(hint));
            }
            tokio::time::sleep(SEARCH_EVERY).await;
        }
    }

    async fn refuse_prepared(&self) -> SqlResult<()> {
        let entries = self.services.db.prepared_txns().await?;
        let progress = self.services.db.progress_of_all(&entries).await?;
        for (entry, progress) in entries.iter().zip(progress) {
            if progress == Progress::Prepared && PreparedDetails::of(entry)?.database_id == self.database_id {
                return Err(self
                    .in_use("being used by prepared transactions")
                    .with_hint("Commit or roll back its transactions in pg_prepared_xacts first."));
            }
        }
        Ok(())
    }

    /// Refuses FORCE where PostgreSQL does, before any session is terminated.
    async fn check_force(&self, catalog: &SessionCatalog) -> SqlResult<()> {
        for backend in self.search().await.into_iter().filter(is_in_use_by_client) {
            if is_sender(&backend) && backend.state == "active" {
                let hint =
                    format!("Stop the consumer of its change stream, which has the PID {}.", backend.pid);
                return Err(self.in_use("used by an active logical replication slot").with_hint(hint));
            }
            if catalog.may(Need::Signal(backend.user_id)).is_err() {
                let text = format!("permission denied to terminate process {}", backend.pid);
                return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint(
                    "It takes the privileges of the session's role or of pg_signal_backend. Only a superuser may terminate a superuser's session.",
                ));
            }
        }
        Ok(())
    }

    async fn evict(self) -> AbortOnDropHandle<()> {
        self.terminate().await;
        AbortOnDropHandle::new(tokio::spawn(async move {
            loop {
                tokio::time::sleep(SEARCH_EVERY).await;
                self.terminate().await;
            }
        }))
    }

    /// The next search repeats a signal that was lost.
    async fn terminate(&self) {
        let mut signals = Vec::new();
        for Backend { router_id, pid, .. } in self.search().await {
            if router_id == self.services.options.router_id {
                self.services.signal(pid, Signal::Terminate);
            } else {
                signals.push(ask::signal(&self.services, router_id, pid, Signal::Terminate));
            }
        }
        join_all(signals).await;
    }
}
