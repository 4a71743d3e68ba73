//! What `meridian_catalog` shows of the cluster: cells, ranges and jobs, read when somebody asks.

use crate::range_holders::{RangeHolders, Told};
use crate::traffic::Counted;
use async_trait::async_trait;
use backup::records;
use catalog::backup::{Schedule, Work, WorkKind};
use catalog::copies::CopySurvey;
use catalog::job::{Job, JobDetails, JobState, ServiceKind};
use catalog::layout::Fulfilment;
use catalog::subscription::{Subscription, SubscriptionStatus};
use catalog::{WatchedWrites, reserved};
use control::layout::{ClusterLayout, Detail, Layout};
use control::registry::KnownDomiciles;
use control::view::{Health, LocalCells, NEVER, UNKNOWN_RANGES, View};
use control::{ControlError, registry};
use futures::StreamExt as _;
use kv::{CellDescriptor, DomicileDescriptor, DomicileId, RangeDescriptor, ReplicaDescriptor, Span, StoreId};
use kv_client::time::{self, Wanted};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::query::QueryError;
use txn::{Db, ScanOptions};
use virtual_catalog::cluster::{CellAnswer, micros};
use virtual_catalog::cluster::{PurgeRows, SlotRows};
use virtual_catalog::{
    BackupRows, CellRow, ClusterInfo, HotRangeRow, JobRow, RangeDetail, RangeRow, TrafficRow,
};

/// How long one range may take to answer.
const RANGE_ANSWER_MS: u64 = 2_000;
const ASKED_AT_ONCE: usize = 64;

pub struct ClusterTables {
    pub db: Db,
    /// `None`: the registry in the system domicile is asked.
    pub local: Option<LocalCells>,
    pub traffic: Counted,
    pub groups: tokio::sync::Mutex<control::groups::Groups>,
}

fn job_kind(job: &Job) -> &'static str {
    let is_schedule = || records::work_of(job).is_ok_and(|work| work.kind() == WorkKind::Schedule);
    match job.service_kind() {
        Some(ServiceKind::Backup) if is_schedule() => "backup schedule",
        Some(ServiceKind::Backup) => "backup",
        Some(ServiceKind::Subscription) => "subscription",
        Some(ServiceKind::Scheduler) => "scheduler",
        Some(ServiceKind::Purge) => "purge",
        None if matches!(job.details, Some(JobDetails::MoveReplicas(_))) => "replica move",
        None => "schema change",
    }
}

/// Returns all backup schedules. PAUSE JOB stops a schedule just as its option does, so both count as paused.
async fn schedules(db: &Db) -> tables::error::SqlResult<Vec<Schedule>> {
    let mut schedules = records::all_schedules(db).await?;
    let keys: Vec<_> = schedules.iter().map(|schedule| reserved::job_key(schedule.job_id)).collect();
    let reads: Vec<_> = keys.into_iter().map(|key| schema::claim::read_row::<Job>(db, key)).collect();
    for (schedule, job) in schedules.iter_mut().zip(futures::future::try_join_all(reads).await?) {
        schedule.is_paused |=
            job.is_some_and(|job| matches!(job.state(), JobState::Paused | JobState::PauseRequested));
    }
    Ok(schedules)
}

fn query_error(error: ControlError) -> QueryError {
    match error {
        ControlError::Txn(error) => error.into(),
        error => QueryError::Internal(error.to_string()),
    }
}

/// Empty: the cell is not known.
fn region_of(view: &View, store: StoreId) -> String {
    view.cell(store).map(|cell| cell.region.clone()).unwrap_or_default()
}

/// Without its holder and its placement.
fn range_row(view: &View, range: &RangeDescriptor, detail: RangeDetail) -> RangeRow {
    let stores = |which: fn(&ReplicaDescriptor) -> bool| -> Vec<String> {
        if !detail.stores {
            return Vec::new();
        }
        range.replicas.iter().filter(|r| which(r)).map(|r| r.store().to_string()).collect()
    };
    RangeRow {
        range_id: range.range_id,
        domicile: view.domicile(range).name.clone(),
        span: range.known_span(),
        replica_regions: range.replicas.iter().map(|r| region_of(view, r.store())).collect(),
        generation: range.generation,
        replicas: stores(|_| true),
        non_voters: stores(|r| !r.votes()),
        witnesses: stores(|r| r.is_witness),
        state: view.health(range).name().to_owned(),
        ..Default::default()
    }
}

/// No router can find the ranges of these keys, so none can use them.
fn unknown_row((domicile, span): (&DomicileDescriptor, Span)) -> RangeRow {
    RangeRow {
        domicile: domicile.name.clone(),
        span,
        state: Health::Unavailable.name().to_owned(),
        placement: UNKNOWN_RANGES.to_owned(),
        ..Default::default()
    }
}

impl ClusterTables {
    async fn view_without_ranges(&self) -> Result<View, QueryError> {
        let local = self.local.as_ref().map(|cells| cells());
        View::read_cells(&self.db, &mut KnownDomiciles::default(), local, NEVER).await.map_err(query_error)
    }

    async fn view(&self) -> Result<View, QueryError> {
        let mut view = self.view_without_ranges().await?;
        view.read_ranges(&self.db).await.map_err(query_error)?;
        Ok(view)
    }

    async fn layout_of(&self, mut view: View, detail: Detail) -> Result<ClusterLayout, QueryError> {
        self.groups.lock().await.match_ranges(&self.db, &mut view).await;
        ClusterLayout::read(&self.db, view, detail).await.map_err(query_error)
    }

    /// Leaseholder and bytes of a range, which only it knows. An idle range shows its last leaseholder while that cell is up.
    async fn ask(
        &self,
        view: &View,
        holders: &RangeHolders,
        range: &RangeDescriptor,
    ) -> (Option<StoreId>, u64) {
        match holders.of(range) {
            Told::Lease { holder, is_in_use, bytes } => {
                return ((is_in_use || view.is_up(holder)).then_some(holder), bytes);
            }
            // This router's address book may not know yet that a cell is back.
            Told::Unreachable if !range.replicas.iter().any(|r| !r.is_witness && view.is_up(r.store())) => {
                return (None, 0);
            }
            Told::Unreachable | Told::Nothing => {}
        }

        let info = match registry::peek_at_range(&self.db, range.span.start.clone()).await {
            Ok(info) if info.lease.is_none() || info.range.generation < range.generation => {
                registry::range_info(&self.db, range.span.start.clone(), RANGE_ANSWER_MS).await
            }
            peeked => peeked,
        };
        // It is shown all the same.
        let Ok(info) = info else { return (None, 0) };

        let now = self.db.clock().now().to_timestamp();
        let lease = info.lease.filter(|lease| now < lease.expiration || view.is_up(lease.store()));
        (lease.map(|lease| lease.store()), info.bytes)
    }
}

#[async_trait]
impl ClusterInfo for ClusterTables {
    async fn cells(&self) -> Result<Vec<CellRow>, QueryError> {
        let view = self.view_without_ranges().await?;
        let row = |c: &CellDescriptor| CellRow {
            store_id: c.store_id,
            address: c.address.clone(),
            region: c.region.clone(),
            zone: c.zone.clone(),
            version: c.version.clone(),
            state: view.state(c).to_owned(),
            heartbeat_micros: (!c.heartbeat.is_zero()).then(|| micros(c.heartbeat)),
            replicas: c.replica_count,
            leases: c.lease_count,
            bytes: c.used_bytes,
            class: (!c.class.is_empty()).then(|| c.class.clone()),
        };
        Ok(view.descriptors.iter().filter(|c| c.store_id != 0).map(row).collect())
    }
    async fn ranges(&self, detail: RangeDetail) -> Result<Vec<RangeRow>, QueryError> {
        let survey = async {
            if !detail.holders {
                return None;
            }
            Some(RangeHolders::new(time::survey_living(&**self.db.sender(), Wanted::ClockAndPositions).await))
        };
        // At once, because both may have to wait for the same silent cells.
        let (view, holders) = tokio::join!(self.view(), survey);
        let mut view = view?;
        let mut rows: Vec<RangeRow> =
            view.ranges.iter().map(|range| range_row(&view, range, detail)).collect();

        if detail.placement {
            self.groups.lock().await.match_ranges(&self.db, &mut view).await;
            for (row, advice) in rows.iter_mut().zip(view.advise()) {
                row.placement = advice.why;
            }
        }

        if let Some(holders) = &holders {
            let asked: Vec<_> = view.ranges.iter().map(|range| self.ask(&view, holders, range)).collect();
            let answers: Vec<_> = futures::stream::iter(asked).buffered(ASKED_AT_ONCE).collect().await;
            for (row, (holder, bytes)) in rows.iter_mut().zip(answers) {
                row.leaseholder = holder.map(|store| store.to_string());
                row.leaseholder_region = holder.map(|store| region_of(&view, store));
                row.bytes = bytes;
            }
        }

        rows.extend(view.unknown_spans().map(unknown_row));
        Ok(rows)
    }
    async fn hot_ranges(&self) -> Result<Vec<HotRangeRow>, QueryError> {
        let view = self.view().await?;
        let ranges: BTreeMap<u64, &RangeDescriptor> =
            view.ranges.iter().map(|range| (range.range_id, range)).collect();

        let mut out = Vec::new();
        for (cell, told) in view.loads() {
            for load in &told.hot {
                let Some(range) = ranges.get(&load.range_id) else { continue };
                out.push(HotRangeRow {
                    domicile_id: range.domicile(),
                    domicile: view.domicile(range).name.clone(),
                    leaseholder: StoreId(cell.store_id).to_string(),
                    leaseholder_region: cell.region.clone(),
                    cell_cpu_percent: cell.cpu_percent,
                    cell_queue_percent: told.queue_percent(),
                    load: *load,
                });
            }
        }
        Ok(out)
    }
    async fn jobs(&self) -> Result<Vec<JobRow>, QueryError> {
        let jobs: Vec<Job> = registry::jobs(&self.db).await.map_err(query_error)?;
        let row = |j: Job| JobRow {
            id: j.id,
            kind: job_kind(&j),
            owner_role: j.owner_role,
            rows_done: j.rows_done,
            rows_per_second: j.rows_per_second(),
            seconds_left: j.seconds_left(),
            waiting_for: (!j.waiting_for.is_empty()).then_some(j.waiting_for),
            description: j.description,
            state: JobState::try_from(j.state).map_or("unknown", JobState::name).to_owned(),
            progress: f64::from(j.progress_millionths) / 1e6,
            created_micros: micros(j.created),
            finished_micros: (!j.finished.is_zero()).then(|| micros(j.finished)),
            error: (!j.error.is_empty()).then_some(j.error),
        };
        Ok(jobs.into_iter().map(row).collect())
    }
    async fn watched_writes(&self) -> Result<Vec<(u32, WatchedWrites)>, QueryError> {
        let page = self.db.scan(reserved::watched_span(), ScanOptions::default()).await?;
        let counted = |row: &kv::reply::Row| {
            let table = u32::from_be_bytes(*row.key.last_chunk::<4>()?);
            Some((table, WatchedWrites::decode(&row.value[..]).ok()?))
        };
        Ok(page.rows.iter().filter_map(counted).collect())
    }
    async fn counter(&self, key: kv::Key) -> Result<Option<kv::Bytes>, QueryError> {
        Ok(self.db.counter(key).await?)
    }
    async fn traffic(&self) -> Vec<TrafficRow> {
        self.traffic.sum().await
    }
    async fn backups(&self) -> Result<BackupRows, QueryError> {
        let db = &self.db;
        let read = tokio::try_join!(records::all_sites(db), schedules(db), records::all_statuses(db));
        let (sites, schedules, statuses) = read.map_err(QueryError::Sql)?;
        Ok(BackupRows { sites, schedules, statuses })
    }
    async fn purges(&self) -> Result<PurgeRows, QueryError> {
        let purges = schema::purge::all_purges(&self.db).await.map_err(QueryError::Sql)?;
        let mut paused_job_ids = Vec::new();
        for purge in &purges {
            if purge.finished.is_none() {
                let job = schema::claim::read_row::<Job>(&self.db, reserved::job_key(purge.job_id)).await;
                let job = job.map_err(QueryError::Sql)?;
                paused_job_ids.extend(job.filter(|job| job.state() == JobState::Paused).map(|job| job.id));
            }
        }
        Ok(PurgeRows { purges, paused_job_ids })
    }
    async fn erasures(
        &self,
        database_id: u32,
        database: &catalog::DatabaseDescriptor,
    ) -> Result<(Vec<(kv::Timestamp, String)>, BackupRows), QueryError> {
        let db = &self.db;
        let requests = backup::ledger::requests(db, database).await.map_err(QueryError::Sql)?;
        let statuses =
            backup::ledger::statuses_of(db, database_id, database).await.map_err(QueryError::Sql)?;
        let schedules = schedules(db).await.map_err(QueryError::Sql)?;
        Ok((requests, BackupRows { schedules, statuses, ..Default::default() }))
    }
    async fn slots(&self) -> Result<SlotRows, QueryError> {
        let now = self.db.clock().now().to_timestamp();
        Ok(SlotRows { slots: schema::slots::all(&self.db).await.map_err(QueryError::Sql)?, now })
    }
    async fn subscription(
        &self,
        database: &catalog::DatabaseDescriptor,
        subscription: &Subscription,
    ) -> Result<SubscriptionStatus, QueryError> {
        replication::subscription::status(&self.db, database, subscription).await.map_err(QueryError::Sql)
    }
    async fn expiry_passes(&self) -> Result<(Vec<catalog::scheduler::Passes>, kv::Timestamp), QueryError> {
        let passes =
            crate::scheduler::records::all(&self.db, catalog::scheduler::SchedulerIndex::Passes).await;
        Ok((passes.map_err(QueryError::Sql)?, self.db.clock().now().to_timestamp()))
    }
    async fn reshard_jobs(&self) -> Result<Vec<Job>, QueryError> {
        let mut jobs: Vec<Job> = registry::jobs(&self.db).await.map_err(query_error)?;
        jobs.retain(|job| job.reshard().is_some());
        Ok(jobs)
    }
    async fn backup_jobs(&self) -> Result<Vec<(Job, Work)>, QueryError> {
        let mut jobs: Vec<Job> = registry::jobs(&self.db).await.map_err(query_error)?;
        jobs.retain(|job| job.service_kind() == Some(ServiceKind::Backup));
        jobs.into_iter()
            .map(|job| records::work_of(&job).map(|work| (job, work)).map_err(QueryError::Sql))
            .collect()
    }
    async fn copies(&self) -> Result<CopySurvey, QueryError> {
        let ranges = self.view().await?.ranges;
        Ok(CopySurvey::new(ranges, self.positions().await))
    }
    async fn figures(&self, topics: kv::figures::Topics) -> Vec<CellAnswer> {
        time::survey_living(&**self.db.sender(), Wanted::Figures(topics)).await
    }
    async fn domiciles(&self) -> Result<Vec<kv::DomicileDescriptor>, QueryError> {
        registry::domiciles(&self.db).await.map_err(query_error)
    }
    async fn layout(&self, detail: Detail) -> Result<Option<Arc<dyn Layout>>, QueryError> {
        Ok(Some(Arc::new(self.layout_of(self.view().await?, detail).await?)))
    }
    async fn fulfilments(&self, current: &BTreeSet<DomicileId>) -> Result<Vec<Fulfilment>, QueryError> {
        let mut view = self.view_without_ranges().await?;
        view.read_ranges_waking(&self.db, current).await.map_err(query_error)?;
        Ok(self.layout_of(view, Detail::Replicas).await?.fulfilments())
    }
    async fn clocks(&self) -> Vec<CellAnswer> {
        time::survey(&**self.db.sender(), Wanted::Clock).await
    }
    async fn positions(&self) -> Vec<CellAnswer> {
        time::survey(&**self.db.sender(), Wanted::ClockAndPositions).await
    }
}
