//! What a router calls: the statements, and the jobs and errands that the framework hands over.

use crate::context::Context;
use crate::definitions::{self, Notice};
use crate::failure::malformed;
use crate::options::{Given, Waiting};
use crate::order::Order;
use crate::{
    backup, clone, damage, drop_series, explain, forecast, listing, records, restore, schedule, site,
    standby, submit, verify,
};
use catalog::Feature;
use catalog::backup::{Site, Work, WorkKind};
use futures::future::BoxFuture;
use kv::{Bytes, Timestamp};
use layers::Connector;
use planner::parse::ddl::Ddl;
use planner::parse::ddl::backup::BackupStatement;
use prost::Message;
use schema::{
    Backups, DdlOutcome, DdlSession, DomicileMaker, JobService, Report, ServiceJobs, ServiceWorker,
};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::Db;

/// The backups of one router.
pub struct Service(Context, SiteAccess);

/// Whether a router has the files and the identity that backup sites need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SiteAccess {
    Available,
    /// The router refuses backup statements and claims no backup job. Its schema changes still cooperate with continuous backups.
    Unavailable,
}

impl Service {
    /// `region` is the router's. Give the result to its catalog and to its options.
    pub fn new(
        db: Db,
        region: String,
        jobs: ServiceJobs,
        domiciles: Arc<dyn DomicileMaker>,
        connector: Arc<dyn Connector>,
        access: SiteAccess,
    ) -> Arc<Service> {
        Arc::new(Service(Context::new(db, region, jobs, domiciles, connector), access))
    }

    async fn start(
        &self,
        session: &DdlSession,
        job: (Work, Waiting),
        as_of: Option<Timestamp>,
    ) -> SqlResult<DdlOutcome> {
        let work = Work { asked_moment: as_of.unwrap_or_default(), ..job.0 };
        let row = Box::pin(submit::submit(&self.0, session, work, job.1)).await?;
        Ok(DdlOutcome { rows: vec![row], ..Default::default() })
    }

    async fn explain(
        &self,
        session: &DdlSession,
        statement: &BackupStatement,
        asked_moment: Timestamp,
    ) -> SqlResult<Vec<String>> {
        match statement {
            BackupStatement::Backup { scope, location, options } => {
                let work = Work { asked_moment, ..Given::new(options)?.backup(scope, location)?.0 };
                forecast::backup(&self.0, &work).await
            }
            BackupStatement::Restore { scope, tables, location, options } => {
                let asked = Given::new(options)?.restore(scope, tables, location)?.0;
                let work =
                    Work { kind: WorkKind::Explain as i32, asked_moment, label: String::new(), ..asked };
                let job = submit::run(&self.0, session, work, Waiting::UntilEnd).await?;
                Ok(records::work_of(&job)?.remarks)
            }
            _ => Err(SqlError::unsupported(format!("EXPLAIN {} is not supported", statement.tag()))),
        }
    }

    async fn carry_out(
        &self,
        session: &DdlSession,
        statement: &BackupStatement,
        as_of: Option<Timestamp>,
    ) -> SqlResult<DdlOutcome> {
        use BackupStatement as S;
        let (cx, noted) =
            (&self.0, |notice: Notice| DdlOutcome { notices: Vec::from_iter(notice), ..Default::default() });
        let outcome = match statement {
            S::Clone(asked) => {
                let notices = Box::pin(clone::create(cx, session, asked, as_of)).await?;
                DdlOutcome { notices, ..Default::default() }
            }
            S::Show { location } => return listing::show(cx, location).await,
            S::Backup { scope, location, options } => {
                self.start(session, Given::new(options)?.backup(scope, location)?, as_of).await?
            }
            S::Restore { scope, tables, location, options } => {
                self.start(session, Given::new(options)?.restore(scope, tables, location)?, as_of).await?
            }
            S::Explain(explained) => {
                let lines = Box::pin(self.explain(session, explained, as_of.unwrap_or_default())).await?;
                let rows = lines.iter().map(|line| vec![datum::Datum::text(line)]).collect();
                DdlOutcome { rows, ..Default::default() }
            }
            S::Verify { scope, location, options } => {
                self.start(session, Given::new(options)?.verify(scope, location)?, as_of).await?
            }
            S::ShowEvents { scope, location, options } => {
                let (database, rows_min) = Given::new(options)?.events(scope)?;
                let filter =
                    listing::EventFilter { database, rows_min, up_to: as_of.unwrap_or(Timestamp::MAX) };
                return listing::show_events(cx, location, &filter).await;
            }
            S::DropSeries { series, location, options, if_exists } => {
                let whole = Feature::Of0_10("DROP BACKUP SERIES");
                let feature = if as_of.is_some() { Feature::DropOlderBackups } else { whole };
                schema::cluster_version(&cx.db).await?.require(feature)?;
                let (work, waiting) = Given::new(options)?.drop_series(series, location)?;
                let work = Work { if_exists: *if_exists, drops_before: as_of, ..work };
                self.start(session, (work, waiting), None).await?
            }
            S::CreateLocation { name, site, url, options, if_taken } => {
                let options = options.iter().cloned().collect();
                let site = Site { url: url.clone(), options, ..definitions::named_site(name, site) };
                noted(Box::pin(definitions::create_location(cx, site, *if_taken)).await?)
            }
            S::DropLocation { name, site, if_exists } => {
                let id = site.as_ref().map(|site| definitions::named_site(name, site).id());
                noted(definitions::drop_location(cx, name, id.as_deref(), *if_exists).await?)
            }
            S::CreateSchedule { name, scope, location, options, if_taken } => {
                let schedule = Given::new(options)?.schedule(name, scope, location)?;
                let times = [&schedule.full_cron, &schedule.incremental_cron, &schedule.verify_cron];
                if times.iter().any(|text| catalog::cron::Cron::needs_0_10(text)) {
                    schema::cluster_version(&cx.db).await?.require(Feature::Of0_10("this cron syntax"))?;
                }
                noted(definitions::create_schedule(cx, session, schedule, *if_taken).await?)
            }
            S::DropSchedule { name, if_exists } => {
                noted(definitions::drop_schedule(cx, name, *if_exists).await?)
            }
        };
        Ok(DdlOutcome { tag: statement.tag().to_owned(), ..outcome })
    }
}

impl Backups for Service {
    fn execute<'a>(
        &'a self,
        session: &'a DdlSession,
        statement: &'a BackupStatement,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>> {
        Box::pin(async move {
            if self.1 == SiteAccess::Unavailable {
                let text =
                    format!("{} cannot run in a cell that was started with --no-backups", statement.tag());
                let error = SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text);
                return Err(error.with_hint(
                    "Connect to a separate router. On Kubernetes, use the Service with the Database's name.",
                ));
            }

            // This router may not have heard yet that the upgrade is finished.
            if !session.catalog.snapshot.cluster_version.allows(Feature::BACKUPS) {
                schema::cluster_version(&self.0.db).await?.require(Feature::BACKUPS)?;
            }
            self.carry_out(session, statement, as_of).await
        })
    }

    fn require_sites<'a>(
        &'a self,
        database: &'a catalog::DatabaseDescriptor,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(forecast::new_database(&self.0, database))
    }

    fn warnings<'a>(
        &'a self,
        before: &'a CatalogSnapshot,
        ddl: &'a Ddl,
    ) -> BoxFuture<'a, SqlResult<Vec<SqlError>>> {
        Box::pin(async move {
            let Ddl::AlterRegions { database, change } = ddl else { return Ok(Vec::new()) };
            let Some((_, database)) = before.database(database) else { return Ok(Vec::new()) };
            forecast::region_change(&self.0, database, change).await
        })
    }
}

impl JobService for Service {
    fn takes_work(&self) -> bool {
        self.1 == SiteAccess::Available
    }

    fn run<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        let cx = &self.0;
        match records::work_of(&worker.job()) {
            Err(error) => Box::pin(async move { Err(error) }),
            Ok(work) => match work.kind() {
                WorkKind::Full | WorkKind::Incremental => Box::pin(backup::run(cx, worker, work)),
                WorkKind::Restore => Box::pin(restore::run(cx, worker, work)),
                WorkKind::Clone => Box::pin(clone::run(cx, worker, work)),
                WorkKind::Explain => Box::pin(explain::run(cx, worker, work)),
                WorkKind::Verify => Box::pin(verify::run(cx, worker, work)),
                WorkKind::Drop => Box::pin(drop_series::run(cx, worker, work)),
                WorkKind::Schedule => Box::pin(schedule::run(cx, worker, work)),
            },
        }
    }

    fn take_back<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (cx, job) = (&self.0, worker.job());
            let work = records::work_of(&job)?;
            if matches!(work.kind(), WorkKind::Restore | WorkKind::Verify) {
                damage::note_failure(cx, &job, &work).await?;
            }
            match work.kind() {
                WorkKind::Full | WorkKind::Incremental => backup::take_back(cx, worker, work).await,
                WorkKind::Restore | WorkKind::Clone => restore::take_back(cx, worker, &work).await,
                WorkKind::Verify => verify::take_back(cx, worker, work).await,
                WorkKind::Drop | WorkKind::Explain => Ok(()),
                WorkKind::Schedule => {
                    definitions::forget_schedule(cx, &work.schedule, Some(job.id)).await.map(drop)
                }
            }
        })
    }

    fn work<'a>(&'a self, order: Bytes, report: &'a Report) -> BoxFuture<'a, SqlResult<Bytes>> {
        Box::pin(async move {
            let order = Order::decode(order).map_err(|error| malformed("the order to a site", error))?;
            Ok(site::work(&self.0, &order, report).await?.encode_to_vec().into())
        })
    }

    fn logs<'a>(&'a self, database: &'a str) -> BoxFuture<'a, SqlResult<bool>> {
        Box::pin(async move { Ok(!standby::logs_of(&self.0, database).await?.is_empty()) })
    }

    fn copy_ahead<'a>(
        &'a self,
        job_id: u64,
        database: &'a str,
        age: Option<Duration>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(standby::copy_ahead(&self.0, job_id, database, age))
    }
}
