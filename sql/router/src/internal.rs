//! Sessions without a log-in, in which a job of this process runs SQL with the privileges of a role.
//!
//! The job speaks the ordinary protocol over a stream in memory. Its start-up parameters are trusted, and the stored settings of the
//! role and the database apply only to a cron job, except those of the audit log. No connection limit counts the session.

use crate::driver::{Driver, Purpose};
use crate::server::Services;
use crate::session::config::identity;
use crate::session::config::settings::{BackendType, Settings};
use crate::session::config::stored_settings::StoredSettings;
use crate::session::{LogIn, Session};
use crate::wire::Socket;
use crate::wire::startup::{self, Opening, Startup};
use futures::future::BoxFuture;
use std::sync::Arc;
use tables::error::{Severity, SqlError, SqlResult, SqlState};
use tables::snapshot::Lack;
use tokio::io::DuplexStream;

/// Takes the place of the start-up packet's `user` and `database`.
pub struct InternalLogIn {
    pub role_id: u32,
    pub database_id: u32,
    pub driver: Arc<dyn Driver>,
}

/// Serves one session until the other end of `stream` is dropped. The future must run to its end, which rolls back an open transaction.
pub fn serve(services: Arc<Services>, stream: DuplexStream, wanted: InternalLogIn) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let Ok((mut wire, Opening::Session(startup))) = startup::open(Socket::Memory(stream), None).await
        else {
            return;
        };
        let log_in = match log_in(&services, &startup, &wanted).await {
            Ok(log_in) => log_in,
            Err(error) => {
                wanted.driver.note_error(&error);
                return startup::refuse(wire, &error.with_severity(Severity::Fatal)).await;
            }
        };

        let registration = services.register(wanted.role_id, startup.minor, None, None);
        let handle = registration.handle.clone();
        handle.driver.get_or_init(|| wanted.driver);
        startup::authentication(&mut wire.out, startup::AUTH_OK, &[]);
        startup::backend_key(&mut wire.out, handle.pid, handle.secret());
        Box::pin(Session::new(services, handle, log_in).serve(wire)).await;
    })
}

async fn log_in(services: &Services, startup: &Startup, wanted: &InternalLogIn) -> SqlResult<LogIn> {
    let (user_id, database_id) = (wanted.role_id, wanted.database_id);
    let mut snapshot = services.catalog.refresh_or_last().await?;
    let missing = || SqlError::new(SqlState::UNDEFINED_OBJECT, "the job's role or database has been dropped");
    let user: Arc<str> = snapshot.role_by_id(user_id).ok_or_else(missing)?.name.as_str().into();
    let database: Arc<str> = snapshot.database_by_id(database_id).ok_or_else(missing)?.name.as_str().into();

    let mut settings = Settings::new();
    settings.backend_type = match wanted.driver.purpose() {
        Purpose::Other => BackendType::Worker,
        Purpose::Expiry => BackendType::Expiry,
        Purpose::CronLauncher => BackendType::CronLauncher,
        Purpose::CronJob => BackendType::CronJob,
    };
    settings.set_initial("session_authorization", user.to_string());
    let within = snapshot.within(database_id);
    match within.role_by_id(user_id).zip(within.database_by_id(database_id)) {
        Some((role, descriptor)) if settings.backend_type == BackendType::CronJob => {
            crate::auth::check_allows_connections(descriptor)?;
            let stored = StoredSettings::new(&snapshot, role, database_id, descriptor);
            stored.choose_role(&mut settings, &within, user_id);
            identity::log_in(&mut settings, &within, user_id)?;
            stored.apply(&mut settings);
            settings.begin_isolation(role, descriptor);
            settings.follow_version(descriptor.postgres_version());
        }
        _ => identity::log_in(&mut settings, &within, user_id)?,
    }
    for (name, value) in &startup.parameters {
        if !matches!(name.as_str(), "user" | "database") {
            settings.set_startup(name, value)?;
        }
    }
    if settings.backend_type != BackendType::CronJob
        && let Some((role, database)) = snapshot.role_by_id(user_id).zip(snapshot.database_by_id(database_id))
    {
        StoredSettings::new(&snapshot, role, database_id, database).of_audit().apply(&mut settings);
    }

    if let Some(cache) = services.catalog.cache() {
        snapshot = cache.provide(&[Lack::Outline(database_id)]).await?;
    }
    Ok(LogIn { user_id, user, database_id, database, settings, snapshot })
}
