//! `meridian init`: makes a cluster of cells that wait for one.
//!
//! The founder numbers the cells and takes its identity in one write. Every later step may be repeated, by any member and after any
//! pause, and the cluster's row comes last.

use super::Node;
use crate::domiciles::{self, RemoteSeeder};
use crate::error::{ControlError, ControlResult};
use crate::registry::{self, ClusterRow};
use bytes::Bytes;
use catalog::ClusterVersion;
use kv::{CellDescriptor, DomicileDescriptor, DomicileId, StoreId, key};
use prost::Message;
use proto::wire;
use std::time::Duration;

/// How long the first lease and leader may take.
const FIRST_ANSWER: Duration = Duration::from_secs(20);
const FOUNDER: StoreId = StoreId(1);

impl Node {
    /// Founds a cluster, or completes one whose founding was interrupted.
    pub(super) async fn found(&self, request: &wire::InitRequest) -> ControlResult<()> {
        let _one = self.init.try_lock().map_err(|_| ControlError::InitRunning)?;
        if let Some(row) = self.cluster() {
            return Err(ControlError::Initialised(row.cluster_id));
        }

        if self.cell().is_none() {
            self.become_founder(&request.addresses).await?;
        }
        self.start_root_range().await?;
        self.register_founders(request.addresses.len()).await?;
        let seeded = self.seed_catalog(request).await?;

        let row = ClusterRow {
            cluster_id: registry::hex(&self.peers.cluster_id()),
            version: ClusterVersion::CURRENT.to_string(),
            max_offset_ms: self.options.max_offset_ms,
            voters: 0,
        };
        registry::put_cluster(&self.db, &row).await?;
        self.adopt(row.clone()).await?;
        if seeded { Ok(()) } else { Err(ControlError::EarlierCatalog(row.cluster_id)) }
    }

    /// Numbers the cells, chooses those for the root range, and takes an identity.
    async fn become_founder(&self, addresses: &[String]) -> ControlResult<()> {
        let mut cells = vec![self.newcomer()];
        for address in addresses {
            let cell = self.candidate(address).await?;
            if cells.iter().all(|known| known.address != cell.address) {
                cells.push(cell);
            }
        }
        for (cell, number) in cells.iter_mut().zip(FOUNDER.0..) {
            cell.store_id = number;
        }

        // The chosen cells also get the first database, which no witness can hold. The others join by themselves, under other numbers.
        cells.retain(|cell| !cell.is_witness);
        let range = domiciles::root_range(&cells)?;
        cells.retain(|cell| range.replica_on(StoreId(cell.store_id)).is_some());
        let book = wire::PeersReply {
            cluster_id: Bytes::copy_from_slice(&self.entropy.txn_id().0),
            cells: cells.iter().map(|cell| cell.encode_to_vec().into()).collect(),
            root_range: range.encode_to_vec().into(),
            ..Default::default()
        };
        self.become_member(FOUNDER, book).await.map(drop)
    }

    /// Describes the cell at an address, if it is free and fits this one.
    async fn candidate(&self, address: &str) -> ControlResult<CellDescriptor> {
        let status = self.network.status(address).await;
        let status = status.map_err(|error| ControlError::Peer { address: address.to_owned(), error })?;
        if status.initialized {
            let cluster = registry::hex(&status.cluster_id);
            return Err(ControlError::FounderTaken { address: address.to_owned(), cluster });
        }
        if status.max_offset_ms != self.options.max_offset_ms || status.version != registry::binary_version()
        {
            return Err(ControlError::Incompatible(format!(
                "{address} is of version {} with --max-offset-ms {}, {} of {} with {}: make them equal",
                status.version,
                status.max_offset_ms,
                self.options.address,
                registry::binary_version(),
                self.options.max_offset_ms
            )));
        }

        Ok(CellDescriptor {
            address: status.address,
            region: status.region,
            zone: status.zone,
            version: status.version,
            sql_address: status.sql_address,
            is_witness: status.is_witness,
            class: status.class,
            heartbeat: self.clock.now().to_timestamp(),
            ..Default::default()
        })
    }

    /// Seeds the root range, and waits until it says that the cluster is not complete.
    async fn start_root_range(&self) -> ControlResult<()> {
        let range = self.peers.root_range().ok_or(ControlError::NoRootRange)?;
        // A range that has changed is running, and its new replicas come from snapshots only.
        if range.generation == 1 {
            domiciles::seed_everywhere(&RemoteSeeder(self.network.clone()), &range).await?;
        }

        let row = tokio::time::timeout(FIRST_ANSWER, self.read_cluster()).await;
        match row.map_err(|_| ControlError::SystemSilent(FIRST_ANSWER))?? {
            Some(row) => Err(ControlError::Initialised(row.cluster_id)),
            None => Ok(()),
        }
    }

    /// Writes the first rows of the registry. `named` is the number of addresses that `init` was given.
    async fn register_founders(&self, named: usize) -> ControlResult<()> {
        let cells = self.peers.cells();
        let highest = cells.iter().map(|c| c.store_id).fold(named as u64 + 1, u64::max);
        let highest = i64::try_from(highest).map_err(|_| ControlError::Corrupt("the id of a store"))?;
        let counted = self.db.increment(registry::store_id_counter(), 0).await?;
        if counted < highest {
            self.db.increment(registry::store_id_counter(), highest - counted).await?;
        }

        let system = domiciles::system_domicile();
        self.db.put(key::domicile_row(DomicileId::SYSTEM), system.encode_to_vec()).await?;

        // Cells send no heartbeats before the cluster is complete, so the rows of an earlier attempt would count as silent.
        for cell in cells {
            let heartbeat = self.clock.now().to_timestamp();
            registry::put_cell(&self.db, &CellDescriptor { heartbeat, ..cell }).await?;
        }
        Ok(())
    }

    /// Makes the first database, and says whether this call made the catalog.
    async fn seed_catalog(&self, request: &wire::InitRequest) -> ControlResult<bool> {
        if self.catalog.exists(&self.db).await? {
            return Ok(false);
        }

        let wanted = DomicileDescriptor::anywhere(format!("{}/primary", request.database));
        let domicile = self.domiciles().make_domicile(wanted).await?;
        self.catalog.seed(&self.db, request, domicile).await
    }
}
