//! SQL behind the seams of the control plane: the catalog, and the policies that cells obey.

use crate::{sql, upgrade};
use async_trait::async_trait;
use cell::columnar::ColumnarLimits;
use cell::injected::InjectedFaults;
use cell::node::{CellConfig, QuarantinedRow, SplitSizes, SurvivingIds};
use control::seam::{Catalog, CellPolicies, DomicileUsers, NamedDomiciles};
use control::{ControlError, ControlResult, view::View};
use kv::{Bytes, DomicileId};
use parking_lot::Mutex;
use proto::{Dialer, admin::AdminError, wire};
use schema::{CellTasks, SeedOptions, seed, set_password, used_domiciles};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::policy::TravelPolicies;
use tables::{SqlError, SqlResult, SqlState};
use txn::Db;

/// The catalog as routers store it.
pub struct SqlCatalog {
    /// An upgrade asks every cell.
    pub dialer: Dialer,
    pub databases: Databases,
}

/// Ends a change of a role before the caller's own time limit does, so that the caller learns the likely cause.
async fn unless_blocked<T>(change: impl Future<Output = SqlResult<T>>) -> ControlResult<T> {
    const WAIT_MAX: Duration = Duration::from_secs(25);
    const BLOCKED: &str = "the catalog is unavailable, or a transaction that has changed the role or the login rules is still open; \
        restart that session's router, or log in with the admin certificate and check pg_stat_activity and pg_prepared_xacts";
    let outcome = tokio::time::timeout(WAIT_MAX, change).await;
    let outcome = outcome.unwrap_or_else(|_| Err(SqlError::new(SqlState::LOCK_NOT_AVAILABLE, BLOCKED)));
    outcome.map_err(|error| ControlError::Catalog(error.into()))
}

#[async_trait]
impl Catalog for SqlCatalog {
    async fn exists(&self, db: &Db) -> ControlResult<bool> {
        Ok(db.get(catalog::reserved::catalog_version_key()).await?.is_some())
    }

    async fn seed(&self, db: &Db, request: &wire::InitRequest, domicile: DomicileId) -> ControlResult<bool> {
        let options = SeedOptions {
            database: request.database.clone(),
            user: request.user.clone(),
            verifier: router::make_verifier(&request.password),
            domicile,
            postgres_version: datum::PostgresVersion::from_stored(request.postgres_version),
        };
        seed(db, &options).await.map_err(|error| ControlError::Catalog(error.into()))
    }

    fn domicile_users(&self) -> &dyn DomicileUsers {
        &self.databases
    }

    async fn set_password(&self, db: &Db, role: &str, password: &str) -> ControlResult<bool> {
        unless_blocked(set_password(db, role, router::make_verifier(password))).await
    }

    async fn remove_login_rules(&self, db: &Db) -> ControlResult<Option<String>> {
        let removed = unless_blocked(schema::remove_login_rules(db)).await?;
        if removed.is_some() {
            tracing::info!(target: "audit", outcome = "committed", command = "meridian cell access reset");
        }
        Ok(removed)
    }

    async fn export_rows(&self, db: &Db, rows: Vec<QuarantinedRow>) -> Result<Vec<String>, AdminError> {
        crate::quarantine::to_json(db, rows).await.map_err(failed)
    }

    async fn upgrade_status(&self, db: &Db, view: &View) -> Result<wire::UpgradeStatus, AdminError> {
        upgrade::status(db, &self.dialer, view).await.map_err(failed)
    }

    async fn finish_upgrade(&self, db: &Db) -> Result<(), AdminError> {
        upgrade::finish(db, &self.dialer).await.map_err(failed)?.map_err(AdminError::Refused)
    }

    fn is_cached(&self) -> bool {
        true
    }

    async fn advance_counters(
        &self,
        db: &Db,
        epoch: &wire::Epoch,
        surviving: &SurvivingIds,
    ) -> ControlResult<Vec<DomicileId>> {
        let at_risk = epoch.domicile_ids.iter().copied().map(DomicileId).collect();
        let stored =
            schema::epoch::StoredIds { object: surviving.object, index_by_table: &surviving.index_by_table };
        let advanced = schema::epoch::advance(db, epoch.number, &at_risk, stored).await;
        advanced.map_err(|error| ControlError::Catalog(error.into()))
    }
}

/// The users of domiciles in SQL.
#[derive(Default)]
pub struct Databases {
    /// The last answer, and the counter of the catalog from before it was read.
    known: Mutex<Option<(Bytes, NamedDomiciles)>>,
}

#[async_trait]
impl DomicileUsers for Databases {
    async fn named_domiciles(&self, db: &Db) -> ControlResult<Option<NamedDomiciles>> {
        let version = db.get(catalog::reserved::catalog_version_key()).await?;
        if let Some((_, named)) = self.known.lock().as_ref().filter(|(of, _)| Some(of) == version.as_ref()) {
            return Ok(Some(named.clone()));
        }

        let unread = |error: tables::error::SqlError| ControlError::Catalog(error.into());
        if !schema::cluster_version(db).await.map_err(unread)?.allows(catalog::Feature::IndependentChanges) {
            return Ok(None);
        }

        let mut named = NamedDomiciles::default();
        for mut database in schema::domiciles::databases(db).await.map_err(unread)? {
            named.former.extend(database.former_domicile_ids.drain(..).map(DomicileId));
            named.present.extend(database.domiciles());
        }
        *self.known.lock() = version.map(|version| (version, named.clone()));
        Ok(Some(named))
    }

    async fn used_domiciles(&self, db: &Db) -> ControlResult<BTreeSet<DomicileId>> {
        used_domiciles(db).await.map_err(|error| ControlError::Catalog(error.into()))
    }
}

fn failed(error: anyhow::Error) -> AdminError {
    AdminError::Failed(format!("{error:#}"))
}

/// The limits of a cell, from the command line.
pub struct CellSettings {
    /// What must be left on the disk for writes to be taken.
    pub disk_reserve_bytes: u64,
    /// Versions that were replaced longer ago are collected.
    pub collect_after: Duration,
    pub merge_after: Duration,
    pub split_sizes: SplitSizes,
    pub scrub_every: Duration,
    pub changes_max: usize,
    pub snapshot_bytes_per_second: u64,
    pub columnar_limits: ColumnarLimits,
    /// The directory of its store.
    pub store: std::path::PathBuf,
    pub query_memory: Arc<exec::SharedMemory>,
    /// The bound of the process at its start; 0: it has none.
    pub memory_bytes: u64,
    /// `None`: faults on request are refused.
    pub injected: Option<Arc<InjectedFaults>>,
}

impl CellSettings {
    /// The index builds that routers leave to the cell get an eighth of its bound of memory, whatever that becomes.
    fn tasks(&self, db: &Db) -> Arc<CellTasks> {
        let build_bytes = |bound: u64| match bound {
            0 => usize::MAX,
            _ => usize::try_from(bound / 8).unwrap_or(usize::MAX),
        };
        let tasks = Arc::new(CellTasks::new(db.clone(), build_bytes(self.memory_bytes)));

        let follower = Arc::downgrade(&tasks);
        crate::memory::on_change(self.memory_bytes, move |bound| {
            if let Some(tasks) = follower.upgrade() {
                tasks.set_build_bytes_max(build_bytes(bound));
            }
        });
        tasks
    }
}

/// Each budget for log entries is one of so many parts of the memory bound. Entries in use are copied several times.
const LOG_MEMORY_PARTS: u64 = 64;

impl CellPolicies for CellSettings {
    fn apply(&self, config: CellConfig, db: &Db) -> CellConfig {
        let read_budget = config.read_budget.clone();
        read_budget.fit_to(self.memory_bytes);
        crate::memory::on_change(self.memory_bytes, move |bound| read_budget.fit_to(bound));

        CellConfig {
            disk_reserve_bytes: self.disk_reserve_bytes,
            collect_after: self.collect_after,
            merge_after: self.merge_after,
            split_sizes: self.split_sizes,
            scrub_every: self.scrub_every,
            log_memory_bytes: match self.memory_bytes {
                0 => config.log_memory_bytes,
                bound => u32::try_from(bound / LOG_MEMORY_PARTS).unwrap_or(u32::MAX),
            },
            changes_max: self.changes_max,
            snapshot_bytes_per_second: self.snapshot_bytes_per_second,
            injected: self.injected.clone(),
            travel: Some(TravelPolicies::new(db.clone())),
            splits: Some(schema::cuts::GroupSplits::new(db.clone())),
            programs: Some(Arc::new(crate::programs::Programs)),
            row_keys: Some(catalog::row::key_mapping::row_keys),
            columnar: Some(crate::programs::columnar_config(&self.store, self.columnar_limits)),
            task_host: Some(sql::task_host(
                db.clone(),
                &self.store,
                self.query_memory.clone(),
                self.tasks(db),
            )),
            ..config
        }
    }
}
