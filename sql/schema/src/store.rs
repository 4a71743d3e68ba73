//! Wires the parts of the catalog together for one router.

use crate::cache::CatalogCache;
use crate::cuts::NewCuts;
use crate::ddl;
use crate::editor::{Desk, Editor, IdAllocator, Run};
use crate::jobs::{JobService, Jobs, ServiceJobs, Wish};
use crate::lease::{Lease, PreparedDetails, Waiter};
use crate::options::{CatalogOptions, DomicileMaker};
use crate::publish::Publisher;
use crate::seam::{CatalogStore, DdlOutcome, DdlSession, Forecast};
use crate::statement::Statement;
use crate::transaction::SchemaTransaction;
use futures::future::BoxFuture;
use kv::Timestamp;
use planner::parse::ddl::Ddl;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::{CatalogSnapshot, Lack};
use txn::{Db, PreparedTxn, Transaction, Verdict};

/// How long ROLLBACK PREPARED waits for its jobs to be taken back. Later changes of their tables wait for the rest.
const TAKE_BACK_WAIT_MAX: Duration = Duration::from_secs(5);
/// How often a router looks whether a prepared transaction holds the catalog's counter.
const FINISH_EVERY: Duration = Duration::from_secs(2);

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

    /// Lets `service` do the jobs of this kind, until `run` ends.
    pub fn serve(&self, kind: catalog::job::ServiceKind, service: Arc<dyn JobService>) {
        self.jobs.serve(kind, service);
    }

    pub fn service_jobs(&self) -> ServiceJobs {
        self.jobs.of_service()
    }

    fn desk(&self) -> Desk<'_> {
        Desk {
            db: &self.db,
            router_id: self.options.router_id,
            jobs: &self.jobs,
            small_table_rows_max: self.options.small_table_rows_max,
            ids: &self.ids,
            store: self,
            domiciles: &*self.domiciles,
            policies: self.cache.policies(),
        }
    }

    /// Gives the tables that have joined a group its boundaries and its isolated tenants.
    ///
    /// # Errors
    /// A warning for the client.
    async fn follow_groups(&self, cuts: &NewCuts) -> SqlResult<()> {
        cuts.align(&self.db, &self.cache).await?;
        crate::tenants::follow_tables(&self.db, &self.cache, cuts.members()).await
    }

    /// Keeps the lease, and works on jobs. Ends when the returned future is dropped.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let keeping = self.lease.run(self.options.poll, self.options.idle_after);
            tokio::join!(keeping, self.jobs.run(), self.finish_forever());
        })
    }

    /// Finishes a COMMIT PREPARED whose router has died while it held the catalog's counter.
    async fn finish_forever(self: &Arc<Self>) {
        loop {
            runtime::beat::pause(FINISH_EVERY).await;
            if !self.lease.is_beside_prepared() {
                continue;
            }
            match self.db.finish_numbered(catalog::reserved::catalog_version_key()).await {
                Ok(None) => {}
                Ok(Some(entry)) => {
                    let store = self.clone();
                    tokio::spawn(async move {
                        let waiter = Waiter::default();
                        if let Err(error) = store.ended_prepared(&entry, Verdict::Commit, &waiter).await {
                            tracing::debug!(%error, "routers were not told of a prepared change");
                        }
                    });
                }
                Err(error) => {
                    tracing::debug!(%error, "the holder of the catalog's counter could not be asked")
                }
            }
        }
    }
}

impl CatalogStore for KvCatalogStore {
    fn current(&self) -> Option<Arc<CatalogSnapshot>> {
        self.lease.current()
    }

    fn refresh(&self) -> BoxFuture<'_, SqlResult<Arc<CatalogSnapshot>>> {
        Box::pin(self.lease.refresh())
    }

    fn at<'a>(
        &'a self,
        time: Timestamp,
        parts: &'a [Lack],
    ) -> BoxFuture<'a, SqlResult<Arc<CatalogSnapshot>>> {
        Box::pin(async move {
            // The privileges are those of the present, for which the router needs its lease.
            if self.current().is_none() {
                let (_, complete_up_to) = self.lease.refresh_or_last().await?;
                if time > complete_up_to {
                    self.refresh().await?;
                }
            }
            self.cache.at(time, parts).await
        })
    }

    fn lease(&self) -> Option<&Arc<Lease>> {
        Some(&self.lease)
    }

    fn execute_ddl<'a>(
        &'a self,
        txn: &'a Transaction,
        schema: &'a mut SchemaTransaction,
        session: &'a DdlSession,
        statement: &'a Ddl,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>> {
        Box::pin(async move {
            let desk = self.desk();
            Statement { desk, txn, session, ddl: statement }.execute(schema).await
        })
    }

    fn hold_tables<'a>(
        &'a self,
        txn: &'a Transaction,
        schema: &'a mut SchemaTransaction,
        session: &'a DdlSession,
        ids: &'a [u32],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let run = Run::on(schema.committed_below(&session.catalog.snapshot));
            let mut edit = Editor::open(self.desk(), txn, session, schema.clone(), run);
            crate::attached::hold(&mut edit, ids).await?;
            *schema = edit.close().0;
            Ok(())
        })
    }

    fn explain_ddl<'a>(
        &'a self,
        txn: &'a Transaction,
        schema: &'a SchemaTransaction,
        session: &'a DdlSession,
        ddl: &'a Ddl,
    ) -> BoxFuture<'a, SqlResult<Forecast>> {
        Box::pin(async move {
            crate::explain::forecast(
                &Statement { desk: self.desk(), txn, session, ddl },
                schema,
                &self.publisher(),
            )
            .await
        })
    }

    fn committed<'a>(
        &'a self,
        schema: &'a SchemaTransaction,
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<Option<SqlError>>> {
        Box::pin(async move {
            let is_temporary =
                |schema_id| self.current().is_some_and(|catalog| catalog.is_temporary(schema_id));
            let changes = schema.changes();
            let cuts = NewCuts::of(&changes, &schema.cuts, is_temporary);
            let cut = cuts.split(&self.db).await;
            schema.jobs.values().filter(|job| !job.is_awaited()).for_each(|job| self.jobs.begin(job.id));
            let finished = self.jobs.finish(&schema.awaited_job_ids(), waiter).await;
            for id in schema.come_home.iter().copied().collect::<Vec<_>>() {
                if let Some(database) = self.cache.refresh().await?.database_by_id(id) {
                    ddl::come_home(&*self.domiciles, database).await?;
                }
            }
            finished?;
            Ok(match cut {
                Ok(()) => self.follow_groups(&cuts).await.err(),
                Err(warning) => Some(warning),
            })
        })
    }

    fn ended_prepared<'a>(
        &'a self,
        entry: &'a PreparedTxn,
        verdict: Verdict,
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<Option<SqlError>>> {
        Box::pin(async move {
            let details = PreparedDetails::of(entry)?;
            self.lease.release_prepared(entry.id(), &details.locks).await?;
            let Some(change) = details.change else { return Ok(None) };

            if verdict == Verdict::RollBack {
                tokio::time::timeout(TAKE_BACK_WAIT_MAX, self.jobs.wait_for(&change.job_ids, waiter))
                    .await
                    .ok();
                return self.cache.refresh().await.map(|_| None);
            }
            self.publisher().wait_for_older(&[], waiter).await?;
            let cuts = NewCuts::of_grouped(details.database_id, &change.grouped_ids);
            Ok(self.follow_groups(&cuts).await.err())
        })
    }

    fn session_command<'a>(
        &'a self,
        session: &'a DdlSession,
        command: &'a planner::parse::ddl::Session,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>> {
        Box::pin(async move {
            use planner::parse::ddl::Session;
            let (id, wish) = match command {
                Session::ShowJobs => {
                    let rows = self.jobs.show(&session.catalog).await?;
                    return Ok(DdlOutcome {
                        tag: format!("SHOW {}", rows.len()),
                        rows,
                        ..Default::default()
                    });
                }
                Session::PauseJob { id } => (*id, Wish::Pause),
                Session::ResumeJob { id } => (*id, Wish::Resume),
                Session::CancelJob { id } => (*id, Wish::Cancel),
                _ => {
                    return Err(SqlError::new(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        "this command is not supported",
                    ));
                }
            };
            self.jobs.request(&session.catalog, id, wish).await?;
            Ok(DdlOutcome { tag: wish.tag().to_owned(), ..Default::default() })
        })
    }
}
