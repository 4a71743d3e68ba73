//! Both sides of joining: an empty store asks a member for a number, and a member that is back tells the others where it is.

use super::{ASK_AGAIN, Node};
use crate::error::{ControlError, ControlResult, decode};
use crate::registry;
use cell::node::Cell;
use futures::future::BoxFuture;
use kv::{CellDescriptor, StoreId};
use prost::Message;
use proto::{admin::AdminError, wire};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Between two lines that say what the cell waits for.
const SAY_AGAIN: Duration = Duration::from_secs(30);

impl Node {
    /// Waits until this store is a member, by joining or because a founder has chosen it.
    ///
    /// # Errors
    /// The store failed, or this binary does not fit the cluster.
    pub fn wait_for_cluster(&self) -> BoxFuture<'_, ControlResult<&Cell>> {
        Box::pin(async move {
            let mut said: Option<Instant> = None;
            loop {
                let started = self.started.notified();
                if self.cell().is_none() {
                    self.try_join().await?;
                }
                if let Some(cell) = self.cell() {
                    return Ok(cell);
                }

                if said.is_none_or(|at| at.elapsed() >= SAY_AGAIN) {
                    said = Some(Instant::now());
                    tracing::info!(
                        "waiting for a cluster: run `meridian init --join ...` once, for all first cells"
                    );
                }
                drop(timeout(ASK_AGAIN, started).await);
            }
        })
    }

    /// Asks each address once for a place in a complete cluster.
    async fn try_join(&self) -> ControlResult<()> {
        if self.remember().await? {
            // The caller that gave the store its identity went away before the cell ran.
            return self.resume().await;
        }

        let request = wire::JoinRequest {
            cell: self.newcomer().encode_to_vec().into(),
            max_offset_ms: self.options.max_offset_ms,
            ..Default::default()
        };
        for address in self.network.resolve(&self.options.join).await {
            if address == self.options.address {
                continue;
            }
            let reply = match self.ask_to_join(&address, request.clone()).await {
                Ok(reply) => reply,
                Err(error) => {
                    tracing::debug!(address, %error, "no place in a cluster");
                    continue;
                }
            };

            registry::compatible(registry::binary_version(), &reply.cluster_version)
                .map_err(ControlError::Incompatible)?;
            let wire::JoinReply { cluster_id, store_id, cells, root_range, lost_stores, epoch, .. } = reply;
            let book = wire::PeersReply { cluster_id, cells, root_range, lost_stores, epoch };
            return match self.become_member(StoreId(store_id), book).await {
                // A founder has chosen this store meanwhile.
                Ok(_) | Err(ControlError::HasIdentity { .. }) => Ok(()),
                Err(error) => Err(error),
            };
        }
        Ok(())
    }

    /// Says to everyone known that this cell is here, and learns whom they know.
    ///
    /// # Errors
    /// A repair has left this store behind, or it is an old copy, so the process must stop.
    pub(super) async fn meet(&self) -> ControlResult<()> {
        let Some(cell) = self.cell.get() else { return Ok(()) };
        let mut addresses: Vec<String> = self.peers.cells().into_iter().map(|c| c.address).collect();
        addresses.extend(self.network.resolve(&self.options.join).await);
        addresses.sort();
        addresses.dedup();
        addresses.retain(|a| *a != self.options.address);

        let request = wire::JoinRequest {
            store_id: cell.store_id().0,
            cluster_id: self.peers.cluster_id(),
            cell: self.descriptor(cell).encode_to_vec().into(),
            max_offset_ms: self.options.max_offset_ms,
        };
        let all = addresses.iter().map(|address| {
            let request = request.clone();
            async move {
                match self.ask_to_join(address, request).await {
                    Ok(wire::JoinReply { cluster_id, cells, root_range, lost_stores, epoch, .. }) => {
                        let book = wire::PeersReply { cluster_id, cells, root_range, lost_stores, epoch };
                        self.claim(cell.store_id()).judge_book(&book)?;
                        self.give_up(&book.lost_stores);
                        if let Err(error) = self.learn(&book.cells, &book.root_range) {
                            tracing::warn!(address, %error, "the answer does not decode");
                        }
                    }
                    Err(AdminError::Refused(why))
                        if why == ControlError::GivenUp(cell.store_id()).to_string() =>
                    {
                        return Err(ControlError::GivenUp(cell.store_id()));
                    }
                    Err(AdminError::Refused(why)) => {
                        tracing::warn!(address, why, "another cell refuses this one")
                    }
                    Err(error) => tracing::debug!(address, %error, "another cell does not answer"),
                }
                Ok(())
            }
        });
        futures::future::try_join_all(all).await.map(drop)
    }

    /// Older cells admit fewer later releases than this one can work with. This one keeps to the gate of their version, so it asks
    /// them again under that version. Its heartbeats in the registry carry the true one.
    async fn ask_to_join(
        &self,
        address: &str,
        request: wire::JoinRequest,
    ) -> Result<wire::JoinReply, AdminError> {
        let answer = self.network.join(address, request.clone()).await;
        let Err(AdminError::Refused(why)) = &answer else { return answer };

        let own = CellDescriptor::decode(request.cell).expect("the caller has encoded it");
        let fits = |cluster: &&str| registry::compatible(&own.version, cluster).is_ok();
        let Some(cluster) = registry::version_in_refusal(why).filter(fits) else { return answer };

        let cell = CellDescriptor { version: format!("{cluster}.0"), ..own }.encode_to_vec().into();
        self.network.join(address, wire::JoinRequest { cell, ..request }).await
    }

    /// The counter may have gone back until a repair has opened its epoch.
    async fn new_store_id(&self) -> ControlResult<u64> {
        let before = self.epoch();
        if !before.is_pending {
            let id = registry::next_number(&self.db, registry::store_id_counter()).await?;
            if self.epoch() == before {
                return Ok(id);
            }
        }
        Err(kv::KvError::unavailable("no cell can join until `meridian cell repair` has finished").into())
    }

    /// Answers a cell that joins or is back.
    pub(super) async fn admit(&self, request: wire::JoinRequest) -> ControlResult<wire::JoinReply> {
        let cell: CellDescriptor = decode(&request.cell, "the descriptor of a cell")?;
        self.cell().ok_or(ControlError::NotMember)?;
        let cluster = self.cluster();
        if let Some(row) = &cluster {
            registry::check(row, &cell.version, request.max_offset_ms).map_err(ControlError::Incompatible)?;
        }

        let store_id = match request.store_id {
            0 if cluster.is_none() => return Err(ControlError::InitIncomplete),
            0 => self.new_store_id().await?,
            known if request.cluster_id == self.peers.cluster_id() => known,
            _ => {
                let (theirs, ours) =
                    (registry::hex(&request.cluster_id), registry::hex(&self.peers.cluster_id()));
                return Err(ControlError::ForeignStore { theirs, ours });
            }
        };

        if self.peers.is_lost(StoreId(store_id)) {
            return Err(ControlError::GivenUp(StoreId(store_id)));
        }
        self.peers.learn(CellDescriptor { store_id, ..cell });
        let book = self.book();
        Ok(wire::JoinReply {
            cluster_id: book.cluster_id,
            store_id,
            cluster_version: cluster.map(|c| c.version).unwrap_or_default(),
            cells: book.cells,
            root_range: book.root_range,
            lost_stores: book.lost_stores,
            epoch: book.epoch,
        })
    }
}
