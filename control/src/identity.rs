//! What a store remembers beside its replicas: who it is, when it was last started, and what it knows of its cluster.
//!
//! Every write here syncs the disk before it returns, and fails only if the store does.

use crate::error::{ControlError, ControlResult, decode};
use crate::registry::ClusterRow;
use cell::seam::{LogStore, StateStore};
use kv::{
    StoreId,
    command::{Keyspace, WriteBatch},
};
use prost::Message;
use proto::wire::PeersReply;
use std::{collections::BTreeMap, sync::Arc};

const IDENTITY_KEY: &[u8] = b"identity";
const START_KEY: &[u8] = b"start";
const CHECKPOINTS_KEY: &[u8] = b"checkpoints";
const BOOK_KEY: &[u8] = b"book";
const CLUSTER_KEY: &[u8] = b"cluster";

/// Version of everything that lies in a cell's directory, once its cluster has the version of this binary.
pub const STORE_VERSION: u32 = 11;
/// Until then a store keeps its version, and a new one gets this, which every earlier release opens.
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

/// The newest checkpoints of this store and of the others; see `lineage`. The address book cannot hold them, because it is saved seldom,
/// and release 0.10 would drop them.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Checkpoints {
    /// At least 1, since 0 stands for a release without checkpoints.
    #[prost(uint64, tag = "1")]
    pub own_ms: u64,
    /// By store id.
    #[prost(btree_map = "uint64, uint64", tag = "2")]
    pub seen_ms: BTreeMap<u64, u64>,
}

/// The stores of one cell, open.
pub struct Stores {
    pub state: Arc<dyn StateStore>,
    pub log: Arc<dyn LogStore>,
    pub identity: Option<Identity>,
    pub starts: Starts,
    pub(crate) checkpoints: Checkpoints,
}

impl Stores {
    /// Reads who the store is. `now_ms` is the time of this start, since 1970.
    ///
    /// # Errors
    /// The store failed, is corrupt, or is of a newer version.
    pub fn load(state: Arc<dyn StateStore>, log: Arc<dyn LogStore>, now_ms: u64) -> ControlResult<Stores> {
        let identity: Option<Identity> = read(&*state, IDENTITY_KEY, "identity")?;
        if let Some(newer) = identity.as_ref().filter(|i| i.store_version > STORE_VERSION) {
            return Err(ControlError::StoreTooNew { found: newer.store_version, max: STORE_VERSION });
        }

        let last = match state.get(Keyspace::Store, START_KEY)? {
            None => 0,
            Some(bytes) => u64::from_be_bytes(
                bytes.as_ref().try_into().map_err(|_| ControlError::Corrupt("last start"))?,
            ),
        };
        let starts = Starts { last, this: now_ms.max(last + 1) };
        let checkpoints = read(&*state, CHECKPOINTS_KEY, "the checkpoints of stores")?;
        let checkpoints = checkpoints.unwrap_or(Checkpoints { own_ms: 1, seen_ms: BTreeMap::new() });
        Ok(Stores { state, log, identity, starts, checkpoints })
    }

    /// Gives an empty store its identity. The address book goes with it, so that no crash leaves a member that knows nobody.
    ///
    /// # Errors
    /// It has an identity already.
    pub fn set_identity(&mut self, identity: Identity, book: &PeersReply) -> ControlResult<()> {
        if let Some(old) = &self.identity {
            return Err(ControlError::HasIdentity {
                store: StoreId(old.store_id),
                cluster: old.cluster_id.clone(),
            });
        }

        self.write(&[
            (IDENTITY_KEY, identity.encode_to_vec()),
            (START_KEY, self.starts.this.to_be_bytes().to_vec()),
            (BOOK_KEY, book.encode_to_vec()),
        ])?;
        self.identity = Some(identity);
        Ok(())
    }

    /// Marks the store as one that the previous release must not open.
    pub fn raise_version(&mut self) -> ControlResult<()> {
        let Some(old) = self.identity.clone().filter(|i| i.store_version < STORE_VERSION) else {
            return Ok(());
        };
        let identity = Identity { store_version: STORE_VERSION, ..old };

        self.write(&[(IDENTITY_KEY, identity.encode_to_vec())])?;
        self.identity = Some(identity);
        Ok(())
    }

    /// Records which start was the last: this one once the process may go on, or the one before if it turns out that it may not.
    pub(crate) fn set_last_start(&self, start: u64) -> ControlResult<()> {
        self.write(&[(START_KEY, start.to_be_bytes().to_vec())])
    }

    pub(crate) fn set_checkpoints(&mut self, checkpoints: Checkpoints) -> ControlResult<()> {
        self.write(&[(CHECKPOINTS_KEY, checkpoints.encode_to_vec())])?;
        self.checkpoints = checkpoints;
        Ok(())
    }

    /// Keeps what is known of the cluster, for a start at which nobody else answers.
    pub(crate) fn save_book(&self, book: &PeersReply, cluster: Option<&ClusterRow>) -> ControlResult<()> {
        let mut rows = vec![(BOOK_KEY, book.encode_to_vec())];
        rows.extend(cluster.map(|row| (CLUSTER_KEY, row.encode_to_vec())));
        self.write(&rows)
    }

    pub(crate) fn book(&self) -> ControlResult<Option<PeersReply>> {
        read(&*self.state, BOOK_KEY, "the list of known cells")
    }

    pub(crate) fn cluster(&self) -> ControlResult<Option<ClusterRow>> {
        read(&*self.state, CLUSTER_KEY, "the cluster's row")
    }

    fn write(&self, rows: &[(&[u8], Vec<u8>)]) -> ControlResult<()> {
        let mut batch = WriteBatch::default();
        for (key, value) in rows {
            batch.put(Keyspace::Store, key, value);
        }
        self.state.write(&[&batch])?;
        Ok(self.state.persist()?)
    }
}

fn read<M: Message + Default>(
    state: &dyn StateStore,
    key: &[u8],
    what: &'static str,
) -> ControlResult<Option<M>> {
    state.get(Keyspace::Store, key)?.map(|bytes| decode(&bytes, what)).transpose()
}
