//! A router's part of a report: it lists what the report is about, asks every cell, and seals the answers.

use super::{counters, listing, premises};
use async_trait::async_trait;
use bytes::Bytes;
use catalog::reserved;
use evidence::attestation::Attestation;
use evidence::subject::{Cell, Subject};
use evidence::traffic::{Baseline, Counters};
use evidence::{Report, Silence, Time};
use futures::future::join_all;
use kv::{DomicileId, Key, StoreId};
use proto::admin::AdminError;
use proto::wire::{AttestReply, AttestRequest, PurgeReply, PurgeRequest};
use proto::{AdminClient, Peers, TlsFiles, Traffic};
use router::residency::{OtherRouters, ResidencyReports};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult};
use tokio::time::timeout;
use txn::Db;

/// How long a cell may search. It remembers the files that it has read, so the next report gets further.
const SEARCH_WAIT: Duration = Duration::from_secs(600);
/// A domicile that takes longer to list its marks counts as unlisted.
const MARKS_WAIT: Duration = Duration::from_secs(20);
/// Of the reason for which a cell has not answered.
const REASON_BYTES_MAX: usize = 300;

/// Reaches the attester of a cell.
#[async_trait]
pub trait Cells: Send + Sync {
    async fn attest(&self, request: AttestRequest) -> Result<AttestReply, AdminError>;
    async fn purge(&self, request: PurgeRequest) -> Result<PurgeReply, AdminError>;
}

pub struct RemoteCells(pub Arc<Peers>);

impl RemoteCells {
    async fn connect(&self, store_id: u64) -> Result<AdminClient, AdminError> {
        let unknown = || AdminError::Unreachable("its address is not known".to_owned());
        let cell = self.0.cell(StoreId(store_id)).ok_or_else(unknown)?;
        AdminClient::connect(self.0.dialer(), &cell.address, SEARCH_WAIT).await
    }
}

#[async_trait]
impl Cells for RemoteCells {
    async fn attest(&self, request: AttestRequest) -> Result<AttestReply, AdminError> {
        self.connect(request.store_id).await?.attest(request).await
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeReply, AdminError> {
        self.connect(request.store_id).await?.purge(request).await
    }
}

pub struct Reporter {
    pub(super) db: Db,
    pub(super) tls: Arc<TlsFiles>,
    pub(super) traffic: Traffic,
    pub(super) cells: Arc<dyn Cells>,
}

fn baseline_key(database_id: u32) -> Key {
    reserved::setting_key(&format!("residency_report.{database_id}"))
}

impl Reporter {
    /// For a router that reaches the cells over the network.
    pub fn remote(db: Db, tls: Arc<TlsFiles>, peers: &Arc<Peers>) -> Arc<dyn ResidencyReports> {
        let (traffic, cells) = (peers.dialer().traffic().clone(), Arc::new(RemoteCells(peers.clone())));
        Arc::new(Reporter { db, tls, traffic, cells })
    }

    async fn subject(
        &self,
        catalog: &CatalogSnapshot,
        database_id: u32,
        others: OtherRouters,
    ) -> SqlResult<Subject> {
        // This read moves the clock past every change of the database that was acknowledged before.
        self.db.get(reserved::descriptor_key(database_id)).await?;
        let at = Time::of_ns(self.db.clock().now().wall_ns + 1);
        let (database, premises) = premises::read(&self.db, database_id, at).await?;

        let (ranges, mut unlisted_domiciles) = listing::ranges(&self.db, &premises).await?;
        let listed: BTreeSet<u32> = ranges.iter().map(|range| range.domicile).collect();
        let read =
            |id: &u32| timeout(MARKS_WAIT, listing::crossed(&self.db, catalog, database_id, DomicileId(*id)));
        let mut crossed = Vec::new();
        for (id, answer) in listed.iter().zip(join_all(listed.iter().map(read).collect::<Vec<_>>()).await) {
            match answer {
                Ok(Ok(found)) => crossed.extend(found),
                Ok(Err(error)) => {
                    tracing::warn!(domicile = id, %error, "cannot read the marks of border crossings");
                    unlisted_domiciles.push(*id);
                }
                Err(_) => unlisted_domiciles.push(*id),
            }
        }

        let backups = listing::backups(&self.db, &database).await?;
        let unverified = listing::unverified(&self.db, catalog, database_id, &database).await?;
        let slots = listing::slots(&self.db, database_id, &database).await?;
        let stored = self.db.get(baseline_key(database_id)).await?;
        let earlier = stored.and_then(|bytes| serde_json::from_slice::<Baseline>(&bytes).ok());

        let read = |bytes: &Bytes| serde_json::from_slice::<Counters>(bytes).ok();
        let mut routers: Vec<Counters> = others.counters.iter().filter_map(read).collect();
        let silent_routers = (others.silent + others.counters.len() - routers.len()) as u64;
        routers.push(counters::read(&self.traffic));

        Ok(Subject {
            nonce: counters::random_name(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
            tables: listing::tables(catalog, database_id, &database),
            premises,
            ranges,
            unlisted_domiciles,
            backups,
            earlier,
            routers,
            silent_routers,
            unverified,
            slots,
            crossed,
            omissions: listing::omissions(catalog, database_id)?,
        })
    }

    /// A broken connection is tried once more.
    async fn ask(
        &self,
        cell: &Cell,
        request: AttestRequest,
        premises_sha256: &str,
    ) -> Result<Attestation, String> {
        let asked = async {
            match self.cells.attest(request.clone()).await {
                Err(AdminError::Unreachable(_) | AdminError::Failed(_)) => {
                    self.cells.attest(request.clone()).await
                }
                answer => answer,
            }
        };
        let late = |_| format!("its search has taken more than {SEARCH_WAIT:?}");
        let reply = timeout(SEARCH_WAIT, asked).await.map_err(late)?.map_err(|error| error.to_string())?;

        let read = serde_json::from_slice::<Attestation>(&reply.attestation);
        let attestation = read.map_err(|error| format!("its answer does not decode: {error}"))?;
        let scan = &attestation.scan;
        if scan.cell != cell.id || scan.subject_sha256 != request.subject_sha256 {
            return Err("it has answered for another cell or report".to_owned());
        }
        if scan.region != cell.region || scan.premises_sha256 != premises_sha256 {
            return Err("it has read other cells or rules than the router".to_owned());
        }
        Ok(attestation)
    }

    async fn ask_all(&self, subject: &Subject) -> (Vec<Attestation>, Vec<Silence>) {
        let premises = &subject.premises;
        let (subject_sha256, premises_sha256) = (subject.digest(), premises.digest());
        let request = AttestRequest {
            store_id: 0,
            database_id: premises.database_id,
            at_ms: premises.at.0,
            subject_sha256,
        };

        let mut asked = Vec::new();
        for cell in &premises.cells {
            asked.push(self.ask(
                cell,
                AttestRequest { store_id: cell.id, ..request.clone() },
                &premises_sha256,
            ));
        }
        let answers = join_all(asked).await;

        let (mut attestations, mut silences) = (Vec::new(), Vec::new());
        for (cell, answer) in premises.cells.iter().zip(answers) {
            match answer {
                Ok(attestation) => attestations.push(attestation),
                Err(mut why) => {
                    why.truncate(why.floor_char_boundary(REASON_BYTES_MAX));
                    silences.push(Silence { cell: cell.id, why });
                }
            }
        }
        (attestations, silences)
    }
}

#[async_trait]
impl ResidencyReports for Reporter {
    fn counters(&self) -> Bytes {
        serde_json::to_vec(&counters::read(&self.traffic)).unwrap_or_default().into()
    }

    async fn report(
        &self,
        catalog: &CatalogSnapshot,
        database_id: u32,
        others: OtherRouters,
    ) -> SqlResult<String> {
        let subject = self.subject(catalog, database_id, others).await?;
        let (attestations, silences) = self.ask_all(&subject).await;
        let report = Report::new(subject, attestations, silences, &self.tls).map_err(SqlError::internal)?;

        let baseline = serde_json::to_vec(&report.baseline()).map_err(SqlError::internal)?;
        self.db.put(baseline_key(database_id), baseline).await?;

        let (verdict, findings) = (report.summary.verdict, report.summary.findings.len());
        tracing::info!(database_id, %verdict, findings, "a residency report is made");
        Ok(report.to_json())
    }
}
