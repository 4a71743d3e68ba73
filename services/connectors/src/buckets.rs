//! Opens locations.

use crate::bucket::StoreBucket;
use crate::cloud;
use crate::secrets::{self, Secrets};
use futures::future::BoxFuture;
use layers::{Connector, Location, Repository, Result, Service};
use object_store::local::LocalFileSystem;
use parking_lot::Mutex;
use runtime::background::run_blocking;
use std::collections::HashMap;
use std::sync::Arc;

/// Beyond so many clients, all are made anew.
const CLIENTS_MAX: usize = 64;

/// Keeps the client of a location, with its connections and tokens, for as long as its files of secrets stay the same.
#[derive(Default)]
pub struct Buckets {
    clients: Arc<Mutex<Clients>>,
}

type Clients = HashMap<Location, (Secrets, Arc<StoreBucket>)>;

impl Connector for Buckets {
    fn open<'a>(&'a self, location: &'a Location) -> BoxFuture<'a, Result<Repository>> {
        let (clients, location) = (self.clients.clone(), location.clone());
        Box::pin(run_blocking(move || open(&clients, location)))
    }
}

fn open(clients: &Mutex<Clients>, location: Location) -> Result<Repository> {
    let (secrets, keys) = secrets::read(&location)?;
    if let Some((_, bucket)) = clients.lock().get(&location).filter(|(known, _)| *known == secrets) {
        return Ok(Repository { bucket: bucket.clone(), keys });
    }

    let bucket = Arc::new(match location.service {
        Service::Folder => {
            StoreBucket::new(Arc::new(LocalFileSystem::new().with_fsync(true)), &location, |_| None)?
        }
        Service::S3 | Service::Gcs | Service::Azure => cloud::connect(&location, &secrets)?,
    });

    let mut clients = clients.lock();
    if clients.len() >= CLIENTS_MAX {
        clients.clear();
    }
    clients.insert(location, (secrets, bucket.clone()));
    Ok(Repository { bucket, keys })
}
