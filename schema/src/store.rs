//! Wires the parts of the catalog together for one router.

use crate::cache::CatalogCache;
use crate::ddl;
use crate::editor::{Desk, IdAllocator};
use crate::jobs::{self, Jobs};
use crate::lease::{Lease, Waiter};
use crate::publish::Publisher;
use crate::seam::{CatalogStore, DdlOutcome, DdlSession};
use crate::statement::Statement;
use crate::transaction::SchemaTransaction;
use async_trait::async_trait;
use catalog::RoleDescriptor;
use kv::Timestamp;
use planner::parse::ddl::Ddl;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, Transaction};

/// Makes domiciles and their first ranges; wired by `meridian`.
#[async_trait]
pub trait DomicileMaker: Send + Sync {
    /// A new domicile as `wanted` says (its id is chosen here) with its first range, ready to be written.
    ///
    /// # Errors
    /// The cells cannot be reached, or there are not enough of them.
    async fn make(&self, wanted: DomicileDescriptor) -> SqlResult<DomicileId>;
    /// What there is to live in.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn premises(&self) -> SqlResult<Premises>;
    /// Whether each copy of a domicile's ranges lies in a region that it permits, and none comes or goes now.
    ///
    /// # Errors
    /// One of the ranges does not answer.
    async fn is_at_home(&self, domicile: DomicileId) -> SqlResult<bool>;
    /// The regions among these of which no cell answers now. Heartbeats would tell only after seconds.
    async fn missing_regions(&self, among: &[String]) -> Vec<String>;
}

/// The cluster as far as databases depend on it.
#[derive(Clone, Debug, Default)]
pub struct Premises {
    /// Regions with cells.
    pub regions: BTreeSet<String>,
    /// Voters of a range that survives the failure of a zone.
    pub voters: u32,
}

#[derive(Clone, Debug)]
pub struct CatalogOptions {
    /// Unique among routers, random.
    pub router_id: u64,
    /// Where it stands: rows that may not leave another region are left to the routers there.
    pub region: String,
    /// How often a router in use asks whether the catalog moved.
    pub poll: Duration,
    /// A router that nobody used for so long gives up its lease, and asks nothing.
    pub idle_after: Duration,
}

impl CatalogOptions {
    pub fn new(router_id: u64, region: String) -> Self {
        let (poll, idle_after) = (Duration::from_millis(500), Duration::from_secs(30));
        CatalogOptions { router_id, region, poll, idle_after }
    }
}

pub struct KvCatalogStore {
    db: Db,
    options: CatalogOptions,
    domiciles: Arc<dyn DomicileMaker>,
    cache: Arc<CatalogCache>,
    lease: Arc<Lease>,
    jobs: Jobs,
    ids: IdAllocator,
}

impl KvCatalogStore {
    /// Call `run` too.
    pub fn new(db: Db, domiciles: Arc<dyn DomicileMaker>, options: CatalogOptions) -> Arc<KvCatalogStore> {
        let cache = Arc::new(CatalogCache::new(db.clone()));
        let lease = Lease::new(db.clone(), cache.clone(), options.router_id);
        let jobs = Jobs::new(Publisher::new(lease.clone()), domiciles.clone(), options.clone());
        Arc::new(KvCatalogStore { db, options, domiciles, cache, lease, jobs, ids: IdAllocator::default() })
    }

    pub fn publisher(&self) -> Publisher {
        Publisher::new(self.lease.clone())
    }

    /// Keeps the lease, and works on jobs. Ends when the returned future is dropped.
    pub async fn run(self: Arc<Self>) {
        tokio::join!(self.lease.run(self.options.poll, self.options.idle_after), self.jobs.run());
    }
}

#[async_trait]
impl CatalogStore for KvCatalogStore {
    fn current(&self) -> Option<Arc<CatalogSnapshot>> {
        self.lease.current()
    }

    async fn refresh(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        self.lease.refresh().await
    }

    async fn at(&self, time: Timestamp) -> SqlResult<Arc<CatalogSnapshot>> {
        // The privileges are those of the present, for which the router needs its lease.
        if self.current().is_none() {
            self.refresh().await?;
        }
        self.cache.at(time, &[]).await
    }

    fn lease(&self) -> Option<&Arc<Lease>> {
        Some(&self.lease)
    }

    async fn execute_ddl(
        &self,
        txn: &Transaction,
        schema: &mut SchemaTransaction,
        session: &DdlSession,
        statement: &Ddl,
    ) -> SqlResult<DdlOutcome> {
        let mut notices = Vec::new();
        if let Some(tag) = ddl::truncate::run(txn, session, statement, &mut notices).await? {
            return Ok(DdlOutcome { tag: tag.to_owned(), notices, ..Default::default() });
        }
        let desk = Desk {
            db: &self.db,
            router_id: self.options.router_id,
            ids: &self.ids,
            store: self,
            domiciles: &*self.domiciles,
            policies: self.cache.policies(),
        };
        Statement { desk, txn, session, ddl: statement }.execute(schema).await
    }

    async fn committed(&self, schema: &SchemaTransaction, waiter: &Waiter) -> SqlResult<()> {
        let finished = self.jobs.finish(&schema.jobs.keys().copied().collect::<Vec<_>>(), waiter).await;
        for id in schema.come_home.iter().copied().collect::<Vec<_>>() {
            if let Some(database) = self.cache.refresh().await?.database_by_id(id) {
                ddl::come_home(&*self.domiciles, database).await?;
            }
        }
        finished
    }

    async fn role_for_login(&self, name: &str) -> SqlResult<Option<(u32, Arc<RoleDescriptor>)>> {
        let snapshot = self.refresh().await?;
        Ok(snapshot.role(name).map(|(id, r)| (id, r.clone())))
    }

    async fn session_command(
        &self,
        session: &DdlSession,
        command: &planner::parse::ddl::Session,
    ) -> SqlResult<DdlOutcome> {
        use planner::parse::ddl::Session;
        match command {
            Session::ShowJobs => jobs::show(&self.db, session).await,
            Session::PauseJob { id } => jobs::request(self, session, *id, jobs::Wish::Pause).await,
            Session::ResumeJob { id } => jobs::request(self, session, *id, jobs::Wish::Resume).await,
            Session::CancelJob { id } => jobs::request(self, session, *id, jobs::Wish::Cancel).await,
            _ => Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "this command is not supported")),
        }
    }
}
