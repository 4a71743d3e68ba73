//! What a node knows of its cluster: the address book and the cluster's row. The store keeps both for the next start.

use super::Node;
use crate::domiciles::ROOT_RANGE;
use crate::error::{ControlError, ControlResult, decode};
use crate::identity::{Checkpoints, Stores};
use crate::registry::{self, ClusterRow};
use bytes::Bytes;
use catalog::ClusterVersion;
use futures::future::BoxFuture;
use kv::{CellDescriptor, RangeId, StoreId};
use prost::Message;
use proto::wire;

impl Node {
    /// The cluster's row, once it has been read.
    pub fn cluster(&self) -> Option<ClusterRow> {
        self.cluster.read().clone()
    }

    /// Whether the cluster's version, as last read, is below that of this binary.
    pub fn awaits_upgrade(&self) -> bool {
        self.cluster().and_then(|row| ClusterVersion::parse(&row.version)) < Some(ClusterVersion::CURRENT)
    }

    /// Takes up what a store with an identity knows of its cluster, so that others can ask; says whether it has one.
    ///
    /// # Errors
    /// The store failed, or is of another place than the command line says.
    pub fn remember(&self) -> BoxFuture<'_, ControlResult<bool>> {
        Box::pin(async move {
            let stores = self.stores.lock().await;
            let Some(identity) = &stores.identity else { return Ok(false) };
            if identity.region != self.options.region || identity.zone != self.options.zone {
                return Err(ControlError::WrongPlace {
                    region: identity.region.clone(),
                    zone: identity.zone.clone(),
                });
            }

            if let Some(book) = stores.book()? {
                self.learn(&book.cells, &book.root_range)?;
                self.give_up(&book.lost_stores);
                self.follow_epoch(book.epoch.unwrap_or_default());
            }
            for (store, checkpoint_ms) in stores.checkpoints.seen_ms.clone() {
                if let Some(cell) = self.peers.cell(StoreId(store)) {
                    self.peers.learn(CellDescriptor { checkpoint_ms, ..cell });
                }
            }
            if let Some(row) = stores.cluster()? {
                self.set_cluster(row);
            }
            self.peers.set_identity(StoreId(identity.store_id), registry::unhex(&identity.cluster_id)?);
            Ok(true)
        })
    }
    pub(super) fn learn(&self, cells: &[Bytes], root_range: &Bytes) -> ControlResult<()> {
        for cell in cells {
            self.peers.learn(decode(cell, "the descriptor of a cell")?);
        }
        if !root_range.is_empty() {
            self.peers.set_root_range(decode(root_range, "the descriptor of the root range")?);
        }
        Ok(())
    }

    /// Neither speaks nor listens to these stores any more. The next `save_book` makes that last.
    pub(super) fn give_up(&self, stores: &[u64]) {
        self.peers.give_up(stores);
        self.callers.refuse_stores(stores);
    }

    /// The system domicile's first range moves on where a replica of it is.
    pub fn note_root_range(&self) {
        if let Some(root) = self.cell().and_then(|cell| cell.replica(RangeId(ROOT_RANGE))) {
            self.peers.set_root_range((*root.descriptor()).clone());
        }
    }

    pub(super) fn book(&self) -> wire::PeersReply {
        self.note_root_range();
        wire::PeersReply {
            cluster_id: self.peers.cluster_id(),
            lost_stores: self.peers.lost_stores(),
            epoch: Some(self.epoch()),
            cells: self.peers.cells().iter().map(|c| c.encode_to_vec().into()).collect(),
            root_range: self.peers.root_range().map(|r| r.encode_to_vec().into()).unwrap_or_default(),
        }
    }

    /// Keeps what is known of the cluster for the next start.
    ///
    /// # Errors
    /// The store failed.
    pub(super) async fn save_book(&self) -> ControlResult<()> {
        // The book is read under the lock, so that a concurrent call cannot store an older epoch afterwards.
        let stores = self.stores.clone().lock_owned().await;
        let (book, cluster) = (self.book(), self.cluster());
        self.blocking.run(move || stores.save_book(&book, cluster.as_ref())).await
    }

    /// Stores a new checkpoint, and those seen of the other stores. Others hear of it only once it is durable.
    ///
    /// # Errors
    /// The store failed.
    pub(super) async fn write_checkpoint(&self) -> ControlResult<()> {
        let now_ms = self.clock.now().to_timestamp().wall_ns / 1_000_000;
        let own_ms = now_ms.max(self.peers.checkpoint_ms() + 1);
        let others = self.peers.cells().into_iter().filter(|cell| cell.store_id != self.peers.store().0);
        let seen_ms = others.map(|cell| (cell.store_id, cell.checkpoint_ms)).collect();

        self.write_stores(move |stores| stores.set_checkpoints(Checkpoints { own_ms, seen_ms })).await?;
        self.peers.set_checkpoint(self.starts.this, own_ms);
        Ok(())
    }

    /// Reads the cluster's row and checks this process against it.
    ///
    /// # Errors
    /// The system domicile does not answer. `Incompatible`: this process does not fit, and must stop.
    pub(super) async fn read_cluster(&self) -> ControlResult<Option<ClusterRow>> {
        let Some(row) = registry::cluster(&self.db).await? else { return Ok(None) };
        registry::check(&row, registry::binary_version(), self.options.max_offset_ms)
            .map_err(ControlError::Incompatible)?;
        self.adopt(row.clone()).await?;
        Ok(Some(row))
    }

    /// Goes by the cluster's row from now on. Once the row has this binary's version, the store remembers that.
    pub(super) async fn adopt(&self, row: ClusterRow) -> ControlResult<()> {
        self.set_cluster(row);
        if self.awaits_upgrade() {
            return Ok(());
        }

        self.write_stores(Stores::raise_version).await?;
        self.save_book().await
    }

    /// Keeps the row, and shuts out the binaries that do not fit its version. A row that was read before an upgrade is ignored.
    pub(super) fn set_cluster(&self, row: ClusterRow) {
        let version_of = |row: &ClusterRow| ClusterVersion::parse(&row.version);
        let mut known = self.cluster.write();
        if known.as_ref().and_then(version_of) > version_of(&row) {
            return;
        }

        let version = row.version.clone();
        self.callers.restrict(move |binary| registry::compatible(binary, &version));
        *known = Some(row);
    }
}
