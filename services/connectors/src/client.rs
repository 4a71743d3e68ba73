//! The client of one location, which follows the location's secret files.
//!
//! A restore can run for many hours, while a session token usually lasts one. When the server refuses a request, the client
//! therefore reads the files again, and repeats the request if they have changed. Successful requests read no file.

use crate::cloud::{self, Stores};
use crate::failure;
use crate::secrets::{self, Secrets};
use layers::{Location, Result, Service};
use object_store::local::LocalFileSystem;
use parking_lot::Mutex;
use runtime::background::run_blocking;
use std::sync::Arc;

/// One request is repeated with new secrets at most so often.
pub(crate) const RENEWALS_MAX: usize = 3;

/// The stores that were built from one version of the secret files.
pub(crate) struct Connection {
    secrets: Secrets,
    pub stores: Stores,
}

impl Connection {
    fn new(location: &Location, secrets: Secrets) -> Result<Arc<Connection>> {
        let stores = match location.service {
            Service::Folder => Stores::single(LocalFileSystem::new().with_fsync(true)),
            Service::S3 | Service::Gcs | Service::Azure => cloud::connect(location, &secrets)?,
        };
        Ok(Arc::new(Connection { secrets, stores }))
    }
}

pub(crate) struct Client {
    location: Location,
    current: Mutex<Arc<Connection>>,
}

impl Client {
    /// Blocks, and sends nothing.
    pub(crate) fn new(location: &Location) -> Result<Arc<Client>> {
        let current = Mutex::new(Connection::new(location, secrets::read(location)?)?);
        Ok(Arc::new(Client { location: location.clone(), current }))
    }

    pub(crate) fn current(&self) -> Arc<Connection> {
        self.current.lock().clone()
    }

    /// Returns a connection with the secrets that the files hold now. Blocks, and sends nothing.
    pub(crate) fn reload(&self) -> Result<Arc<Connection>> {
        let (secrets, mut connection) = (secrets::read(&self.location)?, self.current());
        if connection.secrets != secrets {
            connection = Connection::new(&self.location, secrets)?;
            *self.current.lock() = connection.clone();
        }
        Ok(connection)
    }

    /// Returns a connection on which a request that has failed on `used` may succeed.
    pub(crate) async fn renew(
        self: &Arc<Self>,
        used: &Connection,
        error: &object_store::Error,
    ) -> Option<Arc<Connection>> {
        if !failure::may_be_stale_secret(error) {
            return None;
        }
        let client = self.clone();
        run_blocking(move || client.reload()).await.ok().filter(|renewed| renewed.secrets != used.secrets)
    }

    /// Runs an idempotent request.
    pub(crate) async fn call<T, F>(self: &Arc<Self>, request: impl Fn(Stores) -> F) -> object_store::Result<T>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let mut connection = self.current();
        for _ in 0..RENEWALS_MAX {
            let error = match request(connection.stores.clone()).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let renewed = self.renew(&connection, &error).await;
            connection = renewed.ok_or(error)?;
        }
        request(connection.stores.clone()).await
    }
}
