//! The parts of a router that jobs work with.

use super::claim::{self, Claims};
use super::service_worker::JobService;
use crate::cache::CatalogCache;
use crate::options::{CatalogOptions, DomicileMaker};
use crate::publish::Publisher;
use catalog::job::ServiceKind;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, Feature, TableDescriptor, reserved};
use kv::{DomicileDescriptor, DomicileId, Span, Timestamp, key};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tables::error::SqlResult;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use txn::Db;

pub struct Context {
    pub db: Db,
    pub cache: Arc<CatalogCache>,
    pub publisher: Publisher,
    pub domiciles: Arc<dyn DomicileMaker>,
    pub options: CatalogOptions,
    pub claims: Arc<Claims>,
    /// Jobs, each with the part of an index whose keys its fill has found to be unique (`kinds::rewrite_rows`).
    pub proved_unique: Mutex<VecDeque<(u64, Option<Span>)>>,
    /// The router leaves the jobs of all other services to other routers.
    pub services: Mutex<BTreeMap<ServiceKind, Arc<dyn JobService>>>,
    /// One of those jobs was open at the last look, so errands may come.
    pub has_service_jobs: AtomicBool,
    /// Cancelled when the router stops.
    pub stopped: CancellationToken,
}

impl Context {
    pub fn now(&self) -> Timestamp {
        self.db.clock().now().to_timestamp()
    }

    pub fn service(&self, kind: ServiceKind) -> Option<Arc<dyn JobService>> {
        self.services.lock().get(&kind).cloned()
    }

    /// Starts a task that outlives its caller, but not the router.
    pub fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<Option<T>> {
        tokio::spawn(self.stopped.clone().run_until_cancelled_owned(Box::pin(runtime::trace::carry(work))))
    }

    /// Whether no router of a release before 0.4 can be at work any more.
    pub async fn is_upgraded(&self) -> SqlResult<bool> {
        if self.cache.current().is_some_and(|known| known.cluster_version.allows(Feature::IndependentChanges))
        {
            return Ok(true);
        }
        Ok(self.cache.refresh().await?.cluster_version.allows(Feature::IndependentChanges))
    }

    /// An object as it is stored now.
    pub async fn object(&self, id: u32) -> SqlResult<Option<DescriptorKind>> {
        let Some(bytes) = self.db.get(reserved::descriptor_key(id)).await? else { return Ok(None) };
        Ok(Descriptor::decode_checked(id, &bytes)?.kind)
    }

    /// A table as it is stored now; `None` if it was dropped.
    pub async fn table(&self, id: u32) -> SqlResult<Option<TableDescriptor>> {
        Ok(match self.object(id).await? {
            Some(DescriptorKind::Table(table)) if !table.dropped => Some(table),
            _ => None,
        })
    }

    /// A database as it is stored now; `None` if it was dropped.
    pub async fn database(&self, id: u32) -> SqlResult<Option<DatabaseDescriptor>> {
        Ok(match self.object(id).await? {
            Some(DescriptorKind::Database(database)) if !database.dropped => Some(database),
            _ => None,
        })
    }

    pub async fn domicile(&self, domicile: DomicileId) -> SqlResult<Option<DomicileDescriptor>> {
        claim::read_row(&self.db, key::domicile_row(domicile)).await
    }
}
