//! Reports of the demo. Its cells speak by function calls and need no certificates, so it keeps a CA only to sign reports.

use super::attester::DiskAttester;
use super::purger::Purger;
use super::reporter::{Cells, Reporter};
use crate::local::LocalCluster;
use anyhow::Context;
use async_trait::async_trait;
use cell::node::Cell;
use control::seam::Attester;
use kv::StoreId;
use kv_client::CellTransport;
use proto::TlsFiles;
use proto::admin::AdminError;
use proto::certs::{self, CA_CERT, CA_KEY, Pair};
use proto::identity::{Claims, Identity, Scope};
use proto::wire::{AttestReply, AttestRequest, PurgeReply, PurgeRequest};
use router::residency::ResidencyReports;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The folder of the CA, beside those of the regions.
const CERTS: &str = "certs";
const CLUSTER: &str = "demo";

struct LocalCells(BTreeMap<StoreId, (Cell, Arc<DiskAttester>)>);

impl LocalCells {
    fn find(&self, store_id: u64) -> Result<&(Cell, Arc<DiskAttester>), AdminError> {
        let unknown = || AdminError::Unreachable("it is no cell of this process".to_owned());
        self.0.get(&StoreId(store_id)).ok_or_else(unknown)
    }
}

#[async_trait]
impl Cells for LocalCells {
    async fn attest(&self, request: AttestRequest) -> Result<AttestReply, AdminError> {
        let (cell, attester) = self.find(request.store_id)?;
        attester.attest(cell, request).await
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeReply, AdminError> {
        let (cell, attester) = self.find(request.store_id)?;
        attester.purge(cell, &request)
    }
}

pub struct DemoReports {
    ca: Pair,
    cells: Arc<LocalCells>,
}

impl DemoReports {
    /// Makes the CA in `data_dir` unless it is there.
    ///
    /// # Errors
    /// Its files cannot be written, or are damaged.
    pub fn open(cluster: &LocalCluster, data_dir: &Path) -> anyhow::Result<DemoReports> {
        let folder = data_dir.join(CERTS);
        let remedy =
            || format!("the CA in {} cannot be used; remove that folder to get a new one", folder.display());
        let ca = open_ca(&folder).with_context(remedy)?;

        let mut cells = BTreeMap::new();
        for row in cluster.peers.cells() {
            let Some(cell) = cluster.cells.get(&StoreId(row.store_id)) else { continue };
            let tls = issue(&ca, Identity::Cell, &row.region).with_context(remedy)?;
            let (store, traffic) =
                (data_dir.join(&row.region).join(&row.zone), cluster.peers.traffic().clone());
            let attester =
                DiskAttester::new(cluster.db(&row.region), &row.region, None, &store, tls, traffic);
            cells.insert(cell.store_id(), (cell.clone(), attester));
        }
        Ok(DemoReports { ca, cells: Arc::new(LocalCells(cells)) })
    }

    /// For the router of a region.
    ///
    /// # Errors
    /// The CA cannot sign.
    pub fn reporter(
        &self,
        cluster: &LocalCluster,
        region: &str,
    ) -> anyhow::Result<Arc<dyn ResidencyReports>> {
        Ok(Arc::new(Reporter {
            db: cluster.db(region),
            tls: issue(&self.ca, Identity::Router, region)?,
            traffic: cluster.peers.traffic().clone(),
            cells: self.cells.clone(),
        }))
    }

    /// For the router of a region.
    ///
    /// # Errors
    /// The CA cannot sign.
    pub fn purger(
        &self,
        cluster: &LocalCluster,
        region: &str,
    ) -> anyhow::Result<Arc<dyn schema::CellPurges>> {
        let tls = issue(&self.ca, Identity::Router, region)?;
        Ok(Arc::new(Purger { db: cluster.db(region), tls, cells: self.cells.clone() }))
    }
}

fn open_ca(folder: &Path) -> anyhow::Result<Pair> {
    if !folder.join(CA_CERT).exists() {
        // The key is written first, so a start that was cut off may have left one.
        drop(std::fs::remove_file(folder.join(CA_KEY)));
        certs::make_ca(folder)?;
    }
    let read = |name: &str| std::fs::read_to_string(folder.join(name));
    Ok(Pair { cert: read(CA_CERT)?, key: read(CA_KEY)? })
}

fn issue(ca: &Pair, role: Identity, region: &str) -> anyhow::Result<Arc<TlsFiles>> {
    let scope = Scope { cluster: CLUSTER.to_owned(), region: Some(region.to_owned()), transitional: false };
    let own = certs::node(ca, &Claims { role: Some(role), scope: Some(scope) }, &[], None)?;
    Ok(TlsFiles::from_pem(&ca.cert, &own)?)
}
