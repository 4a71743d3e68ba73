//! Opens locations.

use crate::bucket::{StoreBucket, folder_of, is_missing};
use crate::secrets;
use futures::future::BoxFuture;
use layers::{Connector, Location, Repository, Result};
use parking_lot::Mutex;
use runtime::background::run_blocking;
use std::collections::HashMap;
use std::sync::Arc;

/// Beyond so many clients, all are made anew.
const CLIENTS_MAX: usize = 64;

/// Keeps the client of a location, with its connections and tokens.
#[derive(Default)]
pub struct Buckets {
    clients: Arc<Mutex<Clients>>,
}

type Clients = HashMap<Location, Arc<StoreBucket>>;

impl Connector for Buckets {
    fn is_missing<'a>(&'a self, location: &'a Location) -> BoxFuture<'a, bool> {
        Box::pin(is_missing(folder_of(location)))
    }

    fn open<'a>(&'a self, location: &'a Location) -> BoxFuture<'a, Result<Repository>> {
        let (clients, location) = (self.clients.clone(), location.clone());
        Box::pin(run_blocking(move || open(&clients, location)))
    }
}

fn open(clients: &Mutex<Clients>, location: Location) -> Result<Repository> {
    let keys = secrets::read_keys(&location)?;
    let known = clients.lock().get(&location).cloned();
    if let Some(bucket) = known {
        bucket.client.reload()?;
        return Ok(Repository { bucket, keys });
    }

    let bucket = Arc::new(StoreBucket::new(&location)?);
    let mut clients = clients.lock();
    if clients.len() >= CLIENTS_MAX {
        clients.clear();
    }
    clients.insert(location, bucket.clone());
    Ok(Repository { bucket, keys })
}
