//! Drops the clones whose `expires` option has run out.
//!
//! Every router watches its own copy of the catalog, so nothing is sent while no clone is due. It then runs an ordinary DROP DATABASE,
//! which checks the expiry again in its transaction. Routers that try at the same time do no harm.

use anyhow::Context;
use catalog::reserved::ROOT_ROLE_ID;
use datum::functions::string_any::quote_ident;
use futures::future::BoxFuture;
use router::driver::Driver;
use router::internal::{self, InternalLogIn};
use router::server::Services;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tokio_postgres::{Config, NoTls};
use txn::Transaction;

const LOOK_EVERY: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(60);
const PIPE_BYTES: usize = 4096;

/// The session adds nothing to its transactions.
struct PlainDriver;

impl Driver for PlainDriver {
    fn before_commit(&self, _: Transaction) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async { Ok(()) })
    }

    fn note_error(&self, _: &SqlError) {}
}

/// Runs until the router ends.
pub async fn drop_expired_clones(services: Arc<Services>) {
    let mut pause = LOOK_EVERY;
    loop {
        runtime::beat::pause(pause).await;
        pause = LOOK_EVERY;

        let Some(catalog) = services.catalog.cache().and_then(|cache| cache.current()) else { continue };
        let now_ns = services.db.clock().now().wall_ns;
        let (expired, kept): (Vec<_>, Vec<_>) =
            catalog.databases().partition(|(_, own)| own.has_expired(now_ns));
        let names: Vec<String> = expired.into_iter().map(|(_, own)| own.name.clone()).collect();
        let home_id = kept.into_iter().find(|(_, own)| own.restoring_job_id == 0).map(|(id, _)| id);
        drop(catalog);

        for name in names {
            match drop_clone(&services, home_id, &name).await {
                Ok(()) => tracing::info!(database = name, "a clone has expired"),
                Err(error) => {
                    tracing::warn!(
                        database = name,
                        error = format!("{error:#}"),
                        "an expired clone cannot be dropped yet"
                    );
                    pause = RETRY_AFTER;
                }
            }
        }
    }
}

/// `home_id` is the database to which the session connects, since no session can drop its own.
async fn drop_clone(services: &Arc<Services>, home_id: Option<u32>, name: &str) -> anyhow::Result<()> {
    let database_id = home_id.context("the cluster has no other database")?;
    let (near, far) = tokio::io::duplex(PIPE_BYTES);
    let log_in = InternalLogIn { role_id: ROOT_ROLE_ID, database_id, driver: Arc::new(PlainDriver) };
    tokio::spawn(internal::serve(services.clone(), far, log_in));

    let mut config = Config::new();
    config.user("root").application_name("clone expiry");
    let (client, connection) = config.connect_raw(near, NoTls).await?;
    tokio::spawn(connection);

    let statement = format!("DROP DATABASE IF EXISTS {} WITH (EXPIRED, FORCE)", quote_ident(name));
    Ok(client.batch_execute(&statement).await?)
}
