//! What the tables of meridian_catalog show of the cluster: asked for when they are read, never kept.

use super::definition::{Definition, Rows, row, texts};
use async_trait::async_trait;
use catalog::WatchedWrites;
use catalog::backup::{Schedule, Site, Status, Work};
use catalog::copies::CopySurvey;
use catalog::job::Job;
use catalog::layout::{Detail, Fulfilment, Layout};
use catalog::purge::Purge;
use catalog::slot::Slot;
use catalog::subscription::{Subscription, SubscriptionStatus};
use datum::Datum;
use kv::key::Redacted;
use kv::{Span, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::query::QueryError;

/// The replication slots, and the time at which they were read.
#[derive(Default)]
pub struct SlotRows {
    pub slots: Vec<Slot>,
    pub now: Timestamp,
}

#[derive(Default)]
pub struct PurgeRows {
    /// The oldest first.
    pub purges: Vec<Purge>,
    pub paused_job_ids: Vec<u64>,
}

/// Tells of cells, ranges and jobs. Implemented by `meridian`.
#[async_trait]
pub trait ClusterInfo: Send + Sync {
    /// # Errors
    /// The system domicile cannot be read.
    async fn cells(&self) -> Result<Vec<CellRow>, QueryError>;
    /// # Errors
    /// The addressing records cannot be read.
    async fn ranges(&self, detail: RangeDetail) -> Result<Vec<RangeRow>, QueryError>;
    /// # Errors
    /// The system domicile cannot be read.
    async fn jobs(&self) -> Result<Vec<JobRow>, QueryError>;
    /// What policies in MODE MONITOR would have done with written rows: table id, counts.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn watched_writes(&self) -> Result<Vec<(u32, WatchedWrites)>, QueryError>;
    /// The present value of the counter of a sequence.
    ///
    /// # Errors
    /// Its domicile cannot be read.
    async fn counter(&self, key: kv::Key) -> Result<Option<kv::Bytes>, QueryError>;
    /// What went between regions, as far as the processes that answer know.
    async fn traffic(&self) -> Vec<TrafficRow>;
    /// # Errors
    /// The system domicile cannot be read.
    async fn hot_ranges(&self) -> Result<Vec<HotRangeRow>, QueryError> {
        Ok(Vec::new())
    }
    /// The clock of each cell.
    async fn clocks(&self) -> Vec<CellAnswer> {
        Vec::new()
    }
    /// As `clocks`, with the positions of their replicas.
    async fn positions(&self) -> Vec<CellAnswer> {
        Vec::new()
    }
    /// As `clocks`, with what the cells remember of their own work.
    async fn figures(&self, _topics: kv::figures::Topics) -> Vec<CellAnswer> {
        Vec::new()
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn domiciles(&self) -> Result<Vec<kv::DomicileDescriptor>, QueryError> {
        Ok(Vec::new())
    }
    /// # Errors
    /// The addressing records cannot be read.
    async fn copies(&self) -> Result<CopySurvey, QueryError> {
        Ok(CopySurvey::default())
    }
    /// `None`: this router knows of no cells.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn layout(&self, _: Detail) -> Result<Option<Arc<dyn Layout>>, QueryError> {
        Ok(None)
    }
    /// Returns how far each range meets its placement constraints. The ranges of the `current` domiciles show every published change.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn fulfilments(&self, _current: &BTreeSet<kv::DomicileId>) -> Result<Vec<Fulfilment>, QueryError> {
        Ok(Vec::new())
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn backups(&self) -> Result<BackupRows, QueryError> {
        Ok(BackupRows::default())
    }
    /// Returns the commit times and labels of a database's erasures, and the backups that hold its rows.
    ///
    /// # Errors
    /// One of its domiciles or the system domicile cannot be read.
    async fn erasures(
        &self,
        _database_id: u32,
        _: &catalog::DatabaseDescriptor,
    ) -> Result<(Vec<(Timestamp, String)>, BackupRows), QueryError> {
        Ok((Vec::new(), BackupRows::default()))
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn purges(&self) -> Result<PurgeRows, QueryError> {
        Ok(PurgeRows::default())
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn slots(&self) -> Result<SlotRows, QueryError> {
        Ok(SlotRows::default())
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn backup_jobs(&self) -> Result<Vec<(Job, Work)>, QueryError> {
        Ok(Vec::new())
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn expiry_passes(&self) -> Result<(Vec<catalog::scheduler::Passes>, kv::Timestamp), QueryError> {
        Ok((Vec::new(), kv::Timestamp::ZERO))
    }
    /// # Errors
    /// The system domicile cannot be read.
    async fn reshard_jobs(&self) -> Result<Vec<Job>, QueryError> {
        Ok(Vec::new())
    }
    /// # Errors
    /// The database's primary domicile or the system domicile cannot be read.
    async fn subscription(
        &self,
        _: &catalog::DatabaseDescriptor,
        _: &Subscription,
    ) -> Result<SubscriptionStatus, QueryError> {
        Ok(SubscriptionStatus::default())
    }
}

/// What the system domicile holds of backups.
#[derive(Default)]
pub struct BackupRows {
    pub sites: Vec<Site>,
    pub schedules: Vec<Schedule>,
    pub statuses: Vec<Status>,
}

impl BackupRows {
    pub fn schedule_of(&self, status: &Status) -> Option<&Schedule> {
        self.schedules.iter().find(|own| own.database == status.database && own.location == status.location)
    }

    pub fn status_of(&self, schedule: &Schedule) -> Option<&Status> {
        self.statuses
            .iter()
            .find(|own| own.database == schedule.database && own.location == schedule.location)
    }
}

/// A cell, and what it has told just now, if anything.
pub type CellAnswer = (kv::CellDescriptor, Option<kv::report::CellReport>);

/// A cell as it last reported.
#[derive(Clone, Debug, Default)]
pub struct CellRow {
    pub store_id: u64,
    pub address: String,
    pub region: String,
    pub zone: String,
    pub version: String,
    pub state: String,
    /// Its last heartbeat, microseconds since 2000-01-01 UTC.
    pub heartbeat_micros: Option<i64>,
    pub replicas: u32,
    pub leases: u32,
    pub bytes: u64,
    pub class: Option<String>,
}

/// What is costly to learn of ranges. Their rows may lack what is not asked for.
#[derive(Clone, Copy, Debug, Default)]
pub struct RangeDetail {
    /// `leaseholder`, `leaseholder_region` and `bytes`, for which every cell is asked.
    pub holders: bool,
    pub placement: bool,
    /// `replicas`, `non_voters` and `witnesses`.
    pub stores: bool,
    /// The texts `start_key` and `end_key`.
    pub keys: bool,
}

impl RangeDetail {
    /// For a scan of `ranges` or `table_ranges` that fetches these columns.
    pub(super) fn of(definition: &Definition, fetched: &[usize]) -> RangeDetail {
        let columns = || fetched.iter().filter_map(|at| definition.table.columns.get(*at));
        let reads = |name: &str| columns().any(|(own, _)| **own == *name);
        RangeDetail {
            holders: reads("leaseholder") || reads("leaseholder_region") || reads("bytes"),
            placement: reads("placement"),
            stores: reads("replicas") || reads("non_voters") || reads("witnesses"),
            keys: reads("start_key") || reads("end_key"),
        }
    }

    /// The text of a key, or an empty one if nobody reads it.
    pub(super) fn key(self, key: &[u8]) -> String {
        if self.keys { Redacted(key).to_string() } else { String::new() }
    }
}

/// A range. Its keys are shown without row values.
///
/// The id 0 stands for all the ranges of a domicile that only silent cells know. That row is unavailable, and has no replicas.
#[derive(Clone, Debug, Default)]
pub struct RangeRow {
    pub range_id: u64,
    pub domicile: String,
    pub span: Span,
    pub generation: u64,
    pub replicas: Vec<String>,
    /// The region of each replica; empty: its cell is not known.
    pub replica_regions: Vec<String>,
    /// Those of them that only read.
    pub non_voters: Vec<String>,
    /// Those of them that keep the log and no rows.
    pub witnesses: Vec<String>,
    pub leaseholder: Option<String>,
    pub leaseholder_region: Option<String>,
    pub bytes: u64,
    /// ok, under_replicated or unavailable.
    pub state: String,
    /// Why it lies where it lies, or what will happen to it.
    pub placement: String,
}

/// A range that its leaseholder's last heartbeat names as hot.
#[derive(Clone, Debug)]
pub struct HotRangeRow {
    pub domicile_id: kv::DomicileId,
    pub domicile: String,
    pub leaseholder: String,
    pub leaseholder_region: String,
    pub cell_cpu_percent: u32,
    pub cell_queue_percent: u32,
    pub load: kv::load::RangeLoad,
}

/// A job.
#[derive(Clone, Debug, Default)]
pub struct JobRow {
    pub id: u64,
    /// Its description is a statement, with all that was written there: only they and monitors see it.
    pub owner_role: u32,
    pub description: String,
    pub state: String,
    /// 0 to 1.
    pub progress: f64,
    /// Microseconds since 2000-01-01 UTC.
    pub created_micros: i64,
    pub finished_micros: Option<i64>,
    pub error: Option<String>,
    pub rows_done: u64,
    pub rows_per_second: Option<f64>,
    pub seconds_left: Option<u64>,
    pub waiting_for: Option<String>,
    pub kind: &'static str,
}

/// What went from one region to another, or stayed, since the processes began.
#[derive(Clone, Debug, Default)]
pub struct TrafficRow {
    pub from_region: String,
    pub to_region: String,
    pub class: String,
    pub messages: u64,
    pub bytes: u64,
}

/// A time of the clock as SQL has it: microseconds since 2000-01-01 UTC.
pub fn micros(at: Timestamp) -> i64 {
    /// Microseconds from 1970 to 2000.
    const EPOCH: i64 = 946_684_800_000_000;
    i64::try_from(at.wall_ns / 1_000).unwrap_or(i64::MAX).saturating_sub(EPOCH)
}

/// Numbers beyond the range of bigint do not occur; the largest stands for them.
fn bigint(v: u64) -> i64 {
    i64::try_from(v).unwrap_or(i64::MAX)
}
fn integer(v: u32) -> i32 {
    i32::try_from(v).unwrap_or(i32::MAX)
}

pub(super) fn versions(rows: &mut Rows<'_>, cluster: catalog::ClusterVersion) {
    row!(rows, { version: cluster.to_string(), router_version: catalog::ClusterVersion::CURRENT.to_string() });
}

pub(super) fn zones(rows: &mut Rows<'_>, cells: Vec<CellRow>) {
    for (region, zone) in cells.into_iter().map(|c| (c.region, c.zone)).collect::<BTreeSet<_>>() {
        row!(rows, { region: region, zone: zone });
    }
}

pub(super) fn cells(rows: &mut Rows<'_>, cells: Vec<CellRow>) {
    for c in cells {
        row!(rows, {
            store_id: bigint(c.store_id), address: c.address, region: c.region, zone: c.zone, version: c.version,
            state: c.state, heartbeat: c.heartbeat_micros.map(Datum::Timestamptz), replicas: integer(c.replicas),
            leases: integer(c.leases), bytes: bigint(c.bytes), class: c.class,
        });
    }
}
pub(super) fn ranges(rows: &mut Rows<'_>, ranges: Vec<RangeRow>, detail: RangeDetail) {
    for r in ranges {
        row!(rows, {
            range_id: bigint(r.range_id), domicile: r.domicile, start_key: detail.key(&r.span.start),
            end_key: detail.key(&r.span.end), leaseholder_region: r.leaseholder_region,
            replica_regions: texts(r.replica_regions), non_voters: texts(r.non_voters),
            generation: bigint(r.generation), replicas: texts(r.replicas), leaseholder: r.leaseholder,
            bytes: bigint(r.bytes), state: r.state, placement: r.placement, witnesses: texts(r.witnesses),
        });
    }
}
pub(super) fn jobs(rows: &mut Rows<'_>, jobs: Vec<JobRow>) {
    for j in jobs {
        rows.owners.push(j.owner_role);
        row!(rows, {
            id: bigint(j.id), description: j.description, state: j.state, progress: Datum::Float8(j.progress),
            created: Datum::Timestamptz(j.created_micros), finished: j.finished_micros.map(Datum::Timestamptz),
            error: j.error, rows_done: bigint(j.rows_done), rows_per_second: j.rows_per_second.map(Datum::Float8),
            seconds_left: j.seconds_left.map(bigint), waiting_for: j.waiting_for, kind: j.kind,
        });
    }
}
pub(super) fn traffic(rows: &mut Rows<'_>, traffic: Vec<TrafficRow>) {
    for t in traffic {
        row!(rows, {
            from_region: t.from_region, to_region: t.to_region, class: t.class, messages: bigint(t.messages),
            bytes: bigint(t.bytes),
        });
    }
}
