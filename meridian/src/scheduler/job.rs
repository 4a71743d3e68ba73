//! The scheduler's job: routers file it when there is work, and its worker keeps one task for each piece of work.
//!
//! The job has no state of its own, so cancelling it only replaces it. It ends when no work is left.

use super::cron_launcher;
use super::pass::{self, Outcome};
use super::records::{self, decode};
use catalog::job::{ServiceJob, ServiceKind};
use catalog::reserved::{self, ROOT_ROLE_ID};
use catalog::scheduler::{ExpiringTable, Passes, SchedulerIndex, Turn};
use catalog::{DatabaseDescriptor, Feature};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use kv::{Bytes, DomicileId, Timestamp};
use prost::Message;
use router::server::Services;
use schema::{JobService, Report, ServiceJobs, ServiceWorker};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::CatalogSnapshot;
use tokio::sync::{Semaphore, watch};

/// How often a router checks that the job exists. It sends no request while there is no work and the catalog is unchanged.
const ENSURE_EVERY: Duration = Duration::from_secs(5);
/// How often the worker compares the catalog's version in memory with that of its tasks.
const PLAN_EVERY: Duration = Duration::from_secs(1);
/// A failed pass is repeated after this time, or at its next turn if that is sooner.
const RETRY_AFTER_NS: u64 = 60_000_000_000;
/// The clock may jump, so no sleep is longer.
const SLEEP_MAX: Duration = Duration::from_secs(10);
const PASSES_PER_REGION_MAX: usize = 4;

/// A piece of work, and the order of its remote task.
#[derive(Clone, PartialEq, Message)]
struct Order {
    /// The region whose routers do the work; empty: any.
    #[prost(string, tag = "1")]
    region: String,
    /// Absent: the order is for the launcher of `database_id`.
    #[prost(message, optional, tag = "2")]
    table: Option<ExpiringTable>,
    #[prost(uint32, tag = "3")]
    domicile_id: u32,
    #[prost(uint32, tag = "4")]
    database_id: u32,
}

impl Order {
    fn regions(&self) -> &[String] {
        if self.region.is_empty() { &[] } else { std::slice::from_ref(&self.region) }
    }
}

/// The encoded orders. Any change of an order replaces its task.
type Plan = BTreeSet<Bytes>;

pub struct Scheduler {
    pub services: Arc<Services>,
    pub jobs: ServiceJobs,
}

impl Scheduler {
    /// Files the job whenever there is work and no job. Runs until the router ends.
    pub async fn keep_running(&self) {
        let mut idle_version = None;
        loop {
            runtime::beat::pause(ENSURE_EVERY).await;
            let Some(catalog) = self.catalog() else { continue };
            if idle_version == Some(catalog.version) || !catalog.cluster_version.allows(Feature::SCHEDULER) {
                continue;
            }

            let ensured = match self.orders(&catalog).await {
                Ok(orders) if orders.is_empty() => {
                    idle_version = Some(catalog.version);
                    Ok(())
                }
                Ok(_) => self.ensure_job().await,
                Err(error) => Err(error),
            };
            if let Err(error) = ensured {
                tracing::debug!(code = %error.code(), "the scheduler's job could not be checked");
            }
        }
    }

    fn catalog(&self) -> Option<Arc<CatalogSnapshot>> {
        self.services.catalog.cache()?.current()
    }

    fn now(&self) -> Timestamp {
        self.services.db.clock().now().to_timestamp()
    }

    async fn ensure_job(&self) -> SqlResult<()> {
        let (db, key) = (&self.services.db, &SchedulerIndex::Job.key(&[]));
        let seen = &db.get(key.clone()).await?;
        if let Some(id) = seen.clone().map(decode::<u64>).transpose()?
            && let Some(row) = db.get(reserved::job_key(id)).await?
            && !decode::<catalog::job::Job>(row)?.state().has_ended()
        {
            return Ok(());
        }

        let details =
            ServiceJob { is_standing: true, state: Bytes::new(), kind: ServiceKind::Scheduler as i32 };
        let job = &self.jobs.new_job(details, "scheduler", ROOT_ROLE_ID).await?;
        db.transact(Default::default(), |txn| async move {
            if txn.get(key.clone()).await? == *seen {
                txn.put(key.clone(), job.id.encode_to_vec()).await?;
                self.jobs.file(&txn, job).await?;
            }
            SqlResult::Ok(())
        })
        .await?;
        self.jobs.wake();
        Ok(())
    }

    /// All work, including that of paused tables.
    async fn orders(&self, catalog: &CatalogSnapshot) -> SqlResult<Vec<Order>> {
        let mut orders = Vec::new();
        for table in records::all::<ExpiringTable>(&self.services.db, SchedulerIndex::Tables).await? {
            let Some(database) = catalog.database_by_id(table.database_id) else { continue };
            for domicile_id in table.domicile_ids.iter().copied() {
                let region = home_region(database, DomicileId(domicile_id));
                orders.push(Order {
                    region,
                    table: Some(table.clone()),
                    domicile_id,
                    database_id: table.database_id,
                });
            }
        }
        for (database_id, database) in catalog.databases() {
            if database.restoring_job_id == 0 && catalog::pg_cron::launches_jobs(database) {
                orders.push(Order {
                    region: database.primary_region.clone(),
                    database_id,
                    ..Default::default()
                });
            }
        }
        Ok(orders)
    }

    /// Publishes the plan after each change of the catalog, and returns when it is empty.
    async fn plan(&self, plan: &watch::Sender<Plan>) {
        let mut planned_version = None;
        loop {
            if let Some(catalog) = self.catalog().filter(|catalog| planned_version != Some(catalog.version)) {
                // An error must not end the job's worker, because that would interrupt all tasks.
                match self.replan(&catalog, plan).await {
                    Ok(0) => return,
                    Ok(_) => planned_version = Some(catalog.version),
                    Err(error) => {
                        tracing::debug!(code = %error.code(), "the scheduler's plan could not be read")
                    }
                }
            }
            runtime::beat::pause(PLAN_EVERY).await;
        }
    }

    /// Publishes the plan, deletes the rows of work that is gone, and returns the number of orders.
    async fn replan(&self, catalog: &CatalogSnapshot, plan: &watch::Sender<Plan>) -> SqlResult<usize> {
        let (db, orders) = (&self.services.db, self.orders(catalog).await?);
        plan.send_replace(orders.iter().map(|order| Bytes::from(order.encode_to_vec())).collect());

        let wanted: BTreeSet<(u32, u32)> =
            orders.iter().filter_map(|order| Some((order.table.as_ref()?.id, order.domicile_id))).collect();
        for passes in records::all::<Passes>(db, SchedulerIndex::Passes).await? {
            if !wanted.contains(&(passes.table_id, passes.domicile_id)) {
                records::delete(db, &passes.key()).await?;
            }
        }
        for turn in records::all::<Turn>(db, SchedulerIndex::Turns).await? {
            if !orders.iter().any(|order| order.table.is_none() && order.database_id == turn.database_id) {
                records::delete(db, &turn.key()).await?;
            }
        }
        Ok(orders.len())
    }

    /// Keeps one task for each order of the plan. Returns only an error.
    async fn follow(&self, worker: &ServiceWorker, mut plan: watch::Receiver<Plan>) -> SqlResult<()> {
        let (mut tasks, mut running) = (FuturesUnordered::new(), Plan::new());
        let mut permits: BTreeMap<String, Arc<Semaphore>> = BTreeMap::new();
        loop {
            let wanted = plan.borrow_and_update().clone();
            for encoded in wanted {
                if running.insert(encoded.clone()) {
                    let order: Order = decode(encoded.clone())?;
                    let new_permits = || Arc::new(Semaphore::new(PASSES_PER_REGION_MAX));
                    let permits = permits.entry(order.region.clone()).or_insert_with(new_permits).clone();
                    tasks.push(self.task(worker, (encoded, order), permits, plan.clone()));
                }
            }

            tokio::select! {
                Some(encoded) = tasks.next() => {
                    running.remove(&encoded);
                }
                changed = plan.changed() => changed.map_err(|_| SqlError::internal("the scheduler has no plan"))?,
            }
        }
    }

    /// Works on an order until the plan no longer has it, and then returns it.
    async fn task(
        &self,
        worker: &ServiceWorker,
        (encoded, order): (Bytes, Order),
        permits: Arc<Semaphore>,
        mut plan: watch::Receiver<Plan>,
    ) -> Bytes {
        let work = async {
            loop {
                let done = match &order.table {
                    Some(table) => self.expire(worker, &order, table, &permits).await,
                    None => worker
                        .ask(order.regions(), order.database_id, encoded.clone(), &Report::default())
                        .await
                        .map(drop),
                };
                if let Err(error) = done {
                    tracing::warn!(error = %error.0.message, "a task of the scheduler has failed, and will be repeated");
                    runtime::beat::pause(ENSURE_EVERY).await;
                }
            }
        };
        let withdrawn = async {
            plan.wait_for(|plan| !plan.contains(&encoded)).await.map(drop).ok();
        };
        tokio::select! {
            () = work => {}
            () = withdrawn => {}
        }
        encoded
    }

    /// Waits until a pass is due, has it run in its region, and stores the result.
    async fn expire(
        &self,
        worker: &ServiceWorker,
        order: &Order,
        table: &ExpiringTable,
        permits: &Semaphore,
    ) -> SqlResult<()> {
        let (db, expiry) = (&self.services.db, &table.expiry);
        let Some(cron) = expiry.cron().filter(|_| !expiry.is_paused()) else {
            return std::future::pending().await;
        };
        let new = Passes { table_id: table.id, domicile_id: order.domicile_id, ..Default::default() };
        let mut passes: Passes = db.get(new.key()).await?.map(decode).transpose()?.unwrap_or(new);
        if passes.schedule != expiry.schedule() {
            (passes.schedule, passes.due) = (expiry.schedule().to_owned(), cron.after(self.now()));
            db.put(passes.key(), passes.encode_to_vec()).await?;
        }
        self.sleep_until(passes.due).await;

        let permit = permits.acquire().await;
        let answer =
            worker.ask(order.regions(), table.id, order.encode_to_vec().into(), &Report::default()).await?;
        drop(permit);

        let (outcome, now) = (decode::<Outcome>(answer)?, self.now());
        passes.rows_deleted += outcome.rows_deleted;
        (passes.error, passes.has_failed) = (outcome.error, outcome.has_failed);
        if !passes.has_failed {
            (passes.left, passes.succeeded, passes.due) = (outcome.left, now, cron.after(now));
        }
        db.put(passes.key(), passes.encode_to_vec()).await?;

        if passes.has_failed {
            self.sleep_until(cron.after(now).min(now.add_ns(RETRY_AFTER_NS))).await;
        }
        Ok(())
    }

    async fn sleep_until(&self, at: Timestamp) {
        while let Some(left_ns) = at.wall_ns.checked_sub(self.now().wall_ns).filter(|left_ns| *left_ns > 0) {
            tokio::time::sleep(SLEEP_MAX.min(Duration::from_nanos(left_ns))).await;
        }
    }
}

/// GLOBAL tables have their home in the primary region. The name is empty if the database has no regions.
fn home_region(database: &DatabaseDescriptor, domicile: DomicileId) -> String {
    database.region_of(domicile).unwrap_or(&database.primary_region).to_owned()
}

impl JobService for Scheduler {
    fn run<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (sender, receiver) = watch::channel(Plan::new());
            tokio::select! {
                () = self.plan(&sender) => Ok(()),
                failed = self.follow(worker, receiver) => failed,
            }
        })
    }

    fn take_back<'a>(&'a self, _: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async { Ok(()) })
    }

    fn work<'a>(&'a self, order: Bytes, _: &'a Report) -> BoxFuture<'a, SqlResult<Bytes>> {
        Box::pin(async move {
            let order: Order = decode(order)?;
            let Some(table) = &order.table else {
                match cron_launcher::run(&self.services, order.database_id).await {}
            };
            Ok(pass::run(&self.services, table, DomicileId(order.domicile_id)).await.encode_to_vec().into())
        })
    }
}
