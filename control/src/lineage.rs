//! Whether a store's directory may go on: it is refused if it is a copy of one that runs, older than one that has run
//! since, of another cluster, or left behind by a repair.
//!
//! Every process on a store has a start number that grows. The store keeps the last one; the others, and the registry,
//! keep the one that they heard of. If theirs is newer than the store's, a process has run on another copy.
//!
//! A volume snapshot has the same start number as its original. So a store also writes a *checkpoint*, the current time, after each
//! heartbeat that the registry has accepted, and announces it once it is durable. The others keep the newest one on their disks. A store
//! that is behind it has lost synced writes. A copy cannot catch up by running alone, since it gets no heartbeat accepted.
//!
//! ```text
//! start: ask everyone known --newer, live elsewhere, other cluster--> refused, before a replica votes
//!        nobody answers (all start together): replicas start
//! later: both ends of every new stream compare checkpoints, so no vote passes between a copy and a cell that knows better
//!        (`Peers::find_old_copy`); the copy stops when it reads the registry, or asks the others after a failed heartbeat
//! ```

use crate::error::{ControlError, ControlResult};
use crate::identity::Starts;
use crate::network::Network;
use crate::registry::hex;
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{CellDescriptor, StoreId};
use prost::Message;
use proto::wire::PeersReply;

/// What a process knows of itself and its store.
pub struct Claim<'a> {
    pub cluster_id: Bytes,
    pub store: StoreId,
    pub starts: Starts,
    pub checkpoint_ms: u64,
    /// The number of the newest epoch that a repair has stored here.
    pub epoch: u64,
    pub address: &'a str,
}

impl Claim<'_> {
    /// Holds what another knows of this store against it.
    ///
    /// # Errors
    /// A process has run on a newer copy: what to tell the person who started this one.
    pub fn judge(&self, known: &CellDescriptor) -> ControlResult<()> {
        if known.epoch <= self.starts.last || known.epoch == self.starts.this {
            return Ok(());
        }
        Err(ControlError::OldCopy { store: self.store, address: known.address.clone() })
    }

    /// Compares this store's checkpoint with the one that another cell has seen.
    ///
    /// # Errors
    /// The store has gone on since this copy of it was taken.
    pub fn judge_checkpoint(&self, known: &CellDescriptor) -> ControlResult<()> {
        if known.checkpoint_ms <= self.checkpoint_ms {
            return Ok(());
        }
        Err(ControlError::OldCopy { store: self.store, address: known.address.clone() })
    }

    /// Checks the store of a running process against another cell's address book.
    ///
    /// # Errors
    /// The process must stop.
    pub fn judge_book(&self, book: &PeersReply) -> ControlResult<()> {
        self.judge_repairs(book)?;
        self.own_descriptor(book).map_or(Ok(()), |known| self.judge_checkpoint(&known))
    }

    fn own_descriptor(&self, book: &PeersReply) -> Option<CellDescriptor> {
        let mut cells = book.cells.iter().filter_map(|cell| CellDescriptor::decode(cell.clone()).ok());
        cells.find(|cell| cell.store_id == self.store.0 && book.cluster_id == self.cluster_id)
    }

    /// Checks this store against the repairs that another cell's address book shows.
    ///
    /// A repair misses the cells that only the lost stores knew. They must not enter its epoch, because they may hold a majority of
    /// a range's old members, which would outvote the repaired replica.
    ///
    /// # Errors
    /// A repair has given up this store, or has finished without it.
    fn judge_repairs(&self, book: &PeersReply) -> ControlResult<()> {
        if book.cluster_id != self.cluster_id {
            return Ok(());
        }
        if book.lost_stores.contains(&self.store.0) {
            return Err(ControlError::GivenUp(self.store));
        }
        // Every survivor has stored an epoch before any of them opens it.
        if book.epoch.as_ref().is_some_and(|epoch| !epoch.is_pending && epoch.number > self.epoch) {
            return Err(ControlError::MissedRepair(self.store));
        }
        Ok(())
    }

    /// Asks everyone: `join` as the command line names them, `known` as the store remembers them.
    ///
    /// # Errors
    /// This process must not go on with the store; the text says why.
    pub fn ask<'a>(
        &'a self,
        network: &'a dyn Network,
        join: &'a [String],
        known: Vec<String>,
    ) -> BoxFuture<'a, ControlResult<()>> {
        Box::pin(async move {
            let mut addresses: Vec<&String> =
                join.iter().chain(&known).filter(|a| *a != self.address).collect();
            addresses.sort();
            addresses.dedup();
            let answers = addresses
                .iter()
                .map(|address| async move { network.peers(address).await.map(|reply| (*address, reply)) });
            let (mut elsewhere, mut verdict) = (Vec::new(), Ok(()));
            // A peer that does not answer, or has no cluster yet, has no veto.
            for (address, reply) in futures::future::join_all(answers).await.into_iter().flatten() {
                if reply.cluster_id != self.cluster_id {
                    // A remembered address may be somebody else's by now.
                    if join.contains(address) {
                        return Err(ControlError::ForeignCluster {
                            address: address.clone(),
                            theirs: hex(&reply.cluster_id),
                            ours: hex(&self.cluster_id),
                        });
                    }
                    continue;
                }
                self.judge_repairs(&reply)?;
                if let Some(cell) = self.own_descriptor(&reply) {
                    self.judge(&cell)?;
                    verdict = verdict.and(self.judge_checkpoint(&cell));
                    if cell.address != self.address && !elsewhere.contains(&cell.address) {
                        elsewhere.push(cell.address);
                    }
                }
            }
            for address in elsewhere {
                self.refuse_if_live(network, &address).await?;
            }
            // The copy of a running store is soon behind it too, but the other refusal says more.
            verdict
        })
    }

    async fn refuse_if_live(&self, network: &dyn Network, address: &str) -> ControlResult<()> {
        match network.status(address).await {
            Ok(s) if s.store_id == self.store.0 && s.cluster_id == self.cluster_id => {
                Err(ControlError::LiveCopy { store: self.store, address: address.to_owned() })
            }
            _ => Ok(()), // the store has moved here
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_old_if_a_process_has_run_elsewhere_since_its_last_start() {
        let claim = |last, this| Claim {
            cluster_id: Bytes::new(),
            epoch: 0,
            store: StoreId(1),
            starts: Starts { last, this },
            checkpoint_ms: 1,
            address: "a:1",
        };
        let known = |epoch| CellDescriptor { store_id: 1, epoch, ..Default::default() };
        assert!(claim(10, 20).judge(&known(10)).is_ok(), "the start before was heard of");
        assert!(claim(10, 20).judge(&known(0)).is_ok(), "nothing was heard of");
        assert!(claim(10, 20).judge(&known(20)).is_ok(), "this start was heard of");
        assert!(claim(10, 20).judge(&known(15)).is_err(), "another copy ran and ended");
        assert!(claim(10, 20).judge(&known(25)).is_err(), "another copy has started since");
    }

    #[test]
    fn only_a_finished_repair_of_its_own_cluster_leaves_a_store_behind() {
        let starts = Starts { last: 1, this: 2 };
        let claim = Claim {
            cluster_id: "own".into(),
            store: StoreId(1),
            starts,
            checkpoint_ms: 1,
            epoch: 1,
            address: "",
        };
        let judge = |cluster: &'static str, number, is_pending| {
            let epoch = Some(proto::wire::Epoch { number, is_pending, ..Default::default() });
            claim.judge_repairs(&PeersReply { cluster_id: cluster.into(), epoch, ..Default::default() })
        };

        assert!(matches!(judge("own", 2, false), Err(ControlError::MissedRepair(_))));
        for (cluster, number, is_pending) in
            [("own", 2, true), ("own", 1, false), ("own", 0, false), ("other", 2, false)]
        {
            assert!(judge(cluster, number, is_pending).is_ok(), "{cluster} {number} {is_pending}");
        }
    }
}
