//! A cell's part of a report: it reads the rules, searches its disk, and signs what it has found. It also signs for purges.

use super::{counters, premises};
use crate::sql::{FRAGMENT_SPILL, POLICY_CACHE, SPILL};
use async_trait::async_trait;
use cell::audit::{self, Audit, Auditor, FileRole};
use cell::node::{Cell, PurgeStep};
use control::seam::Attester;
use evidence::Time;
use evidence::attestation::{Attestation, Find, OddFile, Place, Scan};
use evidence::purge::{Scope, SignedStatement, Statement};
use evidence::subject::Premises;
use kv::DomicileId;
use proto::admin::AdminError;
use proto::wire::{AttestReply, AttestRequest, PurgeReply, PurgeRequest};
use proto::{TlsFiles, Traffic};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;
use txn::Db;

/// Reports that a cell works on, or lets wait for its disk.
const REPORTS_MAX: usize = 16;
/// The rules of an older moment may have been looser.
const MOMENT_AGE_MAX: Duration = Duration::from_secs(300);
const PREMISES_WAIT: Duration = Duration::from_secs(20);
const DIGEST_CHARS: usize = 64;
/// Environment variable with the steps that a test leaves out of every purge, separated by commas. The cell's statement lists them,
/// which makes the attestation incomplete. No help text names it.
const SKIP_STEPS: &str = "MERIDIAN_PURGE_SKIP";

pub struct DiskAttester {
    db: Db,
    region: String,
    storage_class: Option<String>,
    tls: Arc<TlsFiles>,
    traffic: Traffic,
    auditor: Arc<Mutex<Auditor>>,
    reports: Semaphore,
}

/// What lies below `--store`.
fn layout(path: &[&str]) -> FileRole {
    match path {
        ["state", "columns", rest @ ..] => FileRole::in_segments(rest),
        ["state", rest @ ..] => FileRole::in_state(rest),
        ["log", rest @ ..] => FileRole::in_log(rest),
        [SPILL | FRAGMENT_SPILL | POLICY_CACHE] => FileRole::Folder,
        [SPILL | FRAGMENT_SPILL, query, _] if exec::is_spill_folder(query) => FileRole::Spill,
        [POLICY_CACHE, _] => FileRole::Module,
        // Only root may list it. What it holds counts like any other file.
        ["lost+found"] => FileRole::Bookkeeping,
        _ => FileRole::Foreign,
    }
}

impl DiskAttester {
    /// For the cell of `region` whose directory is `store`. `db` is its own client. Call it before the process runs a query.
    pub fn new(
        db: Db,
        region: &str,
        storage_class: Option<String>,
        store: &Path,
        tls: Arc<TlsFiles>,
        traffic: Traffic,
    ) -> Arc<DiskAttester> {
        let auditor =
            Auditor::new(store.to_owned(), layout).with_module_check(tables::policy::is_cached_module);
        let auditor = Arc::new(Mutex::new(auditor));
        let (region, reports) = (region.to_owned(), Semaphore::new(REPORTS_MAX));
        Arc::new(DiskAttester { db, region, storage_class, tls, traffic, auditor, reports })
    }

    fn now(&self) -> Time {
        Time::of_ns(self.db.clock().now().wall_ns)
    }

    fn check(&self, cell: &Cell, request: &AttestRequest) -> Result<(), String> {
        let (store, now, at) = (cell.store_id(), self.now(), Time(request.at_ms));
        let digest = &request.subject_sha256;
        let ahead_max_ms = self.db.clock().max_offset_ns().div_ceil(1_000_000) + 1;

        if request.store_id != store.0 {
            Err(format!("{store} answers at its address"))
        } else if cell.is_out_of_order() {
            Err("it has a fault on request".to_owned())
        } else if digest.len() != DIGEST_CHARS || !digest.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            Err(format!("a digest has {DIGEST_CHARS} hexadecimal digits"))
        } else if at.0 > now.0 + ahead_max_ms
            || now.since_1970().saturating_sub(at.since_1970()) > MOMENT_AGE_MAX
        {
            Err(format!("the report is of {at}, and the cell's clock says {now}"))
        } else {
            Ok(())
        }
    }

    async fn read_premises(&self, request: &AttestRequest) -> Result<Premises, String> {
        let read = premises::read(&self.db, request.database_id, Time(request.at_ms));
        match timeout(PREMISES_WAIT, read).await {
            Ok(Ok((_, premises))) => Ok(premises),
            Ok(Err(error)) => Err(format!("it cannot read the rules: {}", error.0.message)),
            Err(_) => Err(format!("it cannot read the rules within {PREMISES_WAIT:?}")),
        }
    }

    /// A router of the previous release would refuse an attestation with this field.
    async fn stated_storage_class(&self) -> Option<String> {
        let class = self.storage_class.clone()?;
        let version = timeout(PREMISES_WAIT, schema::cluster_version(&self.db)).await.ok()?.ok()?;
        version.allows(catalog::Feature::Of0_10("storage classes in residency reports")).then_some(class)
    }

    async fn scan(&self, cell: &Cell, request: AttestRequest) -> Result<Scan, String> {
        self.check(cell, &request)?;
        let _turn =
            self.reports.try_acquire().map_err(|_| format!("it works on {REPORTS_MAX} other reports"))?;
        let premises = self.read_premises(&request).await?;
        let storage_class = self.stated_storage_class().await;

        let forbidden = premises.forbidden_in(&self.region).into_iter().map(DomicileId).collect();
        let searched = cell.audit(self.auditor.clone(), forbidden).await;
        let Audit { finds, files, spill_files, unexplained_files, odd_files } =
            searched.map_err(|error| {
                // The reply leaves the region, and an error of a store may quote what it has read.
                tracing::warn!(%error, "the search for a residency report has failed");
                "it cannot search its disk, and its log says why".to_owned()
            })?;

        let find = |((domicile, place), count): ((DomicileId, audit::Place), u64)| Find {
            domicile: domicile.0,
            place: place_in_report(place),
            count,
        };
        let odd_file = |file: audit::OddFile| OddFile {
            inode: file.inode,
            bytes: file.bytes,
            domiciles: file.domiciles.into_iter().map(u32::from).collect(),
        };
        Ok(Scan {
            cell: request.store_id,
            region: self.region.clone(),
            subject_sha256: request.subject_sha256,
            premises_sha256: premises.digest(),
            at: self.now(),
            files,
            spill_files,
            finds: finds.into_iter().map(find).collect(),
            unexplained_files,
            odd_files: odd_files.into_iter().map(odd_file).collect(),
            counters: counters::read(&self.traffic),
            storage_class,
        })
    }
}

fn place_in_report(place: audit::Place) -> Place {
    match place {
        audit::Place::Replica => Place::Replica,
        audit::Place::DepartingReplica => Place::DepartingReplica,
        audit::Place::Store => Place::Store,
        audit::Place::Log => Place::Log,
        audit::Place::Snapshot => Place::Snapshot,
        audit::Place::Columns => Place::Columns,
        audit::Place::EngineFiles => Place::EngineFiles,
        audit::Place::LeftOverFiles => Place::LeftOverFiles,
    }
}

#[async_trait]
impl Attester for DiskAttester {
    async fn attest(&self, cell: &Cell, request: AttestRequest) -> Result<AttestReply, AdminError> {
        let scan = self.scan(cell, request).await.map_err(AdminError::Refused)?;
        let signed =
            Attestation::sign(scan, &self.tls).map_err(|error| AdminError::Refused(error.to_string()))?;
        Ok(AttestReply { attestation: signed.to_json().into() })
    }

    fn purge(&self, cell: &Cell, request: &PurgeRequest) -> Result<PurgeReply, AdminError> {
        let skipped = skipped_steps();
        let reply = cell.purge(request, &skipped)?;
        let Some(subject) = request.subject.as_ref().filter(|_| reply.cleaned_at_ns > 0) else {
            return Ok(reply);
        };

        let scope = Scope {
            database: subject.database.clone(),
            database_id: subject.database_id,
            domiciles: request.domicile_ids.clone(),
            deleted_before: Time(subject.started_ms),
            horizon: Time(request.horizon_ns / 1_000_000),
        };
        if scope.deleted_before > scope.horizon {
            return Err(AdminError::Refused("a purge cannot start after its horizon".to_owned()));
        }

        let statement = Statement {
            cell: request.store_id,
            region: self.region.clone(),
            scope,
            rewritten_since: Time::of_ns(reply.cleaned_since_ns),
            rewritten_at: Time::of_ns(reply.cleaned_at_ns),
            skipped_steps: skipped.iter().map(|step| step.name().to_owned()).collect(),
            signed_at: self.now(),
        };
        let signed = SignedStatement::sign(statement, &self.tls)
            .map_err(|error| AdminError::Refused(error.to_string()))?;
        Ok(PurgeReply { statement: signed.to_json().into(), ..reply })
    }
}

/// The variable may also name steps of the job, which cells do not know.
fn skipped_steps() -> Vec<PurgeStep> {
    let names = std::env::var(SKIP_STEPS).unwrap_or_default();
    PurgeStep::ALL.into_iter().filter(|step| names.split(',').any(|name| name == step.name())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_cell_writes_has_a_role() {
        for (path, role) in [
            ("log", FileRole::Folder),
            ("state/columns/12.segment", FileRole::Segment(12)),
            ("state/data/3.jnl", FileRole::Engine),
            ("fragments/datafusion-x1/.tmpAb", FileRole::Spill),
            ("policy-cache/0a1b-00ff", FileRole::Module),
            ("spill/people.csv", FileRole::Foreign),
            ("policy-cache/old/people.csv", FileRole::Foreign),
            ("state.old/data/3.jnl", FileRole::Foreign),
            ("lost+found/#12", FileRole::Foreign),
        ] {
            assert_eq!(layout(&path.split('/').collect::<Vec<_>>()), role, "{path}");
        }
    }
}
