//! A cell's directory: its two stores and who it is.

use anyhow::Context;
use bytes::Bytes;
use cell::{
    log::{LogOptions, RaftEngineLog},
    seam::{StateReader, StateStore},
    store::{FjallStore, StoreOptions},
};
use kv::{
    StoreId,
    command::{Keyspace, WriteBatch},
};
use prost::Message;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// Version of everything that lies in a cell's directory, once its cluster has the version of this binary.
pub const STORE_VERSION: u32 = 2;
/// Until then a store keeps the version that the previous release opens.
pub const STORE_VERSION_PREVIOUS: u32 = 1;

/// Who a store is: written before it holds anything. Only the version changes later.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Identity {
    #[prost(uint32, tag = "1")]
    pub store_version: u32,
    #[prost(string, tag = "2")]
    pub cluster_id: String,
    #[prost(uint64, tag = "3")]
    pub store_id: u64,
    #[prost(string, tag = "4")]
    pub region: String,
    #[prost(string, tag = "5")]
    pub zone: String,
}

/// The starts of processes on a store, by which an old copy is told from the store itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Starts {
    /// Of the process before this one; 0: there was none.
    pub last: u64,
    /// Of this process: milliseconds since 1970, and more than `last`.
    pub this: u64,
}

/// The stores of one cell, open.
pub struct Stores {
    pub state: Arc<FjallStore>,
    pub log: Arc<RaftEngineLog>,
    pub identity: Option<Identity>,
    pub starts: Starts,
}

const IDENTITY_KEY: &[u8] = b"identity";
const START_KEY: &[u8] = b"start";
/// Environment variable with which a test shows that without syncs rows are lost. No help text names it.
const SKIP_SYNC: &str = "MERIDIAN_UNSAFE_SKIP_SYNC";

impl Stores {
    /// Opens (or makes) the directory.
    ///
    /// # Errors
    /// It is in use, corrupt, or of a newer version; the text says which.
    pub fn open(dir: &Path, state: &StoreOptions, log: LogOptions) -> anyhow::Result<Stores> {
        let place = || dir.display().to_string();
        let log = may_skip_sync(log)?;
        let state = FjallStore::open(&dir.join("state"), state).with_context(place)?;
        let log = RaftEngineLog::open(&dir.join("log"), log).with_context(place)?;
        let identity = match state.get(Keyspace::Store, IDENTITY_KEY).with_context(place)? {
            None => None,
            Some(bytes) => {
                let identity =
                    Identity::decode(bytes).with_context(|| format!("{}: identity is corrupt", place()))?;
                anyhow::ensure!(
                    identity.store_version <= STORE_VERSION,
                    "{}: store of version {}, this build reads up to {STORE_VERSION}; start a newer build",
                    place(),
                    identity.store_version
                );
                Some(identity)
            }
        };
        let last = match state.get(Keyspace::Store, START_KEY).with_context(place)? {
            None => 0,
            Some(bytes) => u64::from_be_bytes(
                bytes.as_ref().try_into().with_context(|| format!("{}: last start is corrupt", place()))?,
            ),
        };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |t| t.as_millis());
        let starts = Starts { last, this: u64::try_from(now)?.max(last + 1) };
        Ok(Stores { state: Arc::new(state), log: Arc::new(log), identity, starts })
    }
    /// Writes down, durably, which start was the last: once this process may go on with the store, or, when it turns out
    /// that it may not, the one before.
    ///
    /// # Errors
    /// The store failed.
    pub fn set_last_start(&self, start: u64) -> anyhow::Result<()> {
        let mut batch = WriteBatch::default();
        batch.put(Keyspace::Store, START_KEY, &start.to_be_bytes());
        self.state.write(&[&batch])?;
        Ok(self.state.persist()?)
    }

    /// Marks the store, durably, as one that the previous release must not open.
    ///
    /// # Errors
    /// The store failed.
    pub fn raise_version(&mut self) -> anyhow::Result<()> {
        let Some(old) = self.identity.clone().filter(|i| i.store_version < STORE_VERSION) else {
            return Ok(());
        };
        let identity = Identity { store_version: STORE_VERSION, ..old };

        let mut batch = WriteBatch::default();
        batch.put(Keyspace::Store, IDENTITY_KEY, &identity.encode_to_vec());
        self.state.write(&[&batch])?;
        self.state.persist()?;
        self.identity = Some(identity);
        Ok(())
    }

    /// Gives an empty directory its identity, durably.
    ///
    /// # Errors
    /// It has one already, or the store failed.
    pub fn set_identity(&mut self, identity: Identity) -> anyhow::Result<()> {
        if let Some(old) = &self.identity {
            anyhow::bail!("the store is {} of cluster {} already", StoreId(old.store_id), old.cluster_id);
        }
        let mut batch = WriteBatch::default();
        batch.put(Keyspace::Store, IDENTITY_KEY, &Bytes::from(identity.encode_to_vec()));
        batch.put(Keyspace::Store, START_KEY, &self.starts.this.to_be_bytes());
        self.state.write(&[&batch])?;
        self.state.persist()?;
        self.identity = Some(identity);
        Ok(())
    }
}

/// Turns syncs of the log off if the test's variable is set: loudly, and only in builds with debug assertions.
fn may_skip_sync(log: LogOptions) -> anyhow::Result<LogOptions> {
    if std::env::var_os(SKIP_SYNC).is_none() {
        return Ok(log);
    }
    anyhow::ensure!(
        cfg!(debug_assertions),
        "{SKIP_SYNC} is set, and this build does not run without syncs; unset it"
    );
    tracing::error!("{SKIP_SYNC} is set: NOTHING IS SYNCED, and a loss of power loses acknowledged rows");
    Ok(LogOptions { sync: false, ..log })
}
