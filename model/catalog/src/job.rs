//! Long-running work on the catalog: claimed by a lease row, with progress, and able to go on after its worker died.

use crate::reshard::ReshardTables;
use crate::{Locality, PolicyVersion};
use kv::{Bytes, Timestamp};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum JobState {
    Pending = 0,
    Running = 1,
    Paused = 2,
    CancelRequested = 3,
    Reverting = 4,
    Succeeded = 5,
    Failed = 6,
    Cancelled = 7,
    PauseRequested = 8,
}

impl JobState {
    pub fn has_ended(self) -> bool {
        matches!(self, JobState::Succeeded | JobState::Failed | JobState::Cancelled)
    }

    /// As people read it.
    pub fn name(self) -> &'static str {
        match self {
            JobState::Pending => "pending",
            JobState::Running => "running",
            JobState::Paused => "paused",
            JobState::PauseRequested => "pause-requested",
            JobState::CancelRequested => "cancel-requested",
            JobState::Reverting => "reverting",
            JobState::Succeeded => "succeeded",
            JobState::Failed => "failed",
            JobState::Cancelled => "cancelled",
        }
    }
}

/// A job as it stands in the system domicile. Progress that names keys stays in the rows' domicile (table `job` there).
#[derive(Clone, PartialEq, prost::Message)]
pub struct Job {
    #[prost(uint32, tag = "1")]
    pub format: u32,
    #[prost(uint64, tag = "2")]
    pub id: u64,
    #[prost(enumeration = "JobState", tag = "3")]
    pub state: i32,
    #[prost(string, tag = "4")]
    pub description: String,
    #[prost(uint32, tag = "5")]
    pub owner_role: u32,
    #[prost(message, required, tag = "6")]
    pub created: Timestamp,
    #[prost(message, required, tag = "7")]
    pub finished: Timestamp,
    /// 0..=1,000,000 of the work.
    #[prost(uint32, tag = "8")]
    pub progress_millionths: u32,
    /// Why it failed, without values.
    #[prost(string, tag = "9")]
    pub error: String,
    /// The process that works on it, and until when its claim holds.
    #[prost(uint64, tag = "10")]
    pub claimed_by: u64,
    #[prost(message, required, tag = "11")]
    pub claim_expiration: Timestamp,
    /// The kind of work, and its parameters.
    #[prost(oneof = "JobDetails", tags = "12,13,14,16,17,18,21,24,50,140,150,335,560,600,771,800")]
    pub details: Option<JobDetails>,
    /// SQLSTATE of the failure for the client that waits; empty: none.
    #[prost(string, tag = "15")]
    pub error_code: String,
    /// A pass over rows reads all of them as of this time, in whatever region; 0: none goes on.
    #[prost(message, required, tag = "22")]
    pub read_at: Timestamp,
    /// Domiciles whose rows its worker has done in that pass.
    #[prost(uint32, repeated, tag = "20")]
    pub done_domiciles: Vec<u32>,
    /// Those of the last recorded pass, which may have left a position in each.
    #[prost(uint32, repeated, tag = "190")]
    pub pass_domiciles: Vec<u32>,
    /// The open transaction that takes the last step of an attached job; `None`: the job is detached.
    #[prost(message, optional, tag = "130")]
    pub client: Option<kv::Txn>,
    /// Over all of its passes.
    #[prost(uint64, tag = "131")]
    pub rows_done: u64,
    /// An estimate for the present pass, once there is one.
    #[prost(uint64, optional, tag = "132")]
    pub rows_left: Option<u64>,
    /// Over the last few seconds.
    #[prost(uint64, tag = "133")]
    pub recent_rows_per_second: u64,
    /// Empty: it waits for nothing.
    #[prost(string, tag = "134")]
    pub waiting_for: String,
    /// It may have a hold on old versions, which goes when the job is archived.
    #[prost(bool, tag = "601")]
    pub has_hold: bool,
    /// `error` is known to quote no row. Releases before 0.10 stored the messages of expressions.
    #[prost(bool, tag = "1040")]
    pub is_error_checked: bool,
}

impl Job {
    /// `None` for a schema change.
    pub fn service(&self) -> Option<&ServiceJob> {
        match &self.details {
            Some(JobDetails::Service(service)) => Some(service),
            _ => None,
        }
    }

    pub fn service_kind(&self) -> Option<ServiceKind> {
        self.service().map(ServiceJob::kind)
    }

    pub fn reshard(&self) -> Option<&ReshardTables> {
        match &self.details {
            Some(JobDetails::ReshardTables(reshard)) => Some(reshard),
            _ => None,
        }
    }

    pub fn reshard_mut(&mut self) -> Option<&mut ReshardTables> {
        match &mut self.details {
            Some(JobDetails::ReshardTables(reshard)) => Some(reshard),
            _ => None,
        }
    }

    /// Whether the statement that files it waits for its end.
    pub fn is_awaited(&self) -> bool {
        !matches!(self.details, Some(JobDetails::BuildCopies(_)))
            && self.reshard().is_none_or(|reshard| !reshard.is_detached)
    }

    /// The owner of its hold on old versions.
    pub fn hold_owner(&self) -> String {
        format!("job {}", self.id)
    }

    /// The recent rate of a running job, and the average of one that has ended.
    pub fn rows_per_second(&self) -> Option<f64> {
        let seconds = self.finished.wall_ns.saturating_sub(self.created.wall_ns) as f64 / 1e9;
        match self.state() {
            _ if self.rows_done == 0 => None,
            JobState::Running => Some(self.recent_rows_per_second as f64),
            _ => (seconds > 0.0).then(|| (self.rows_done as f64 / seconds).round()),
        }
    }

    /// How long the present pass still takes at the recent rate.
    pub fn seconds_left(&self) -> Option<u64> {
        let advances = self.state() == JobState::Running && self.recent_rows_per_second > 0;
        self.rows_left.filter(|_| advances).map(|left| left.div_ceil(self.recent_rows_per_second))
    }
}

/// What a job asks of the routers of one region: to do its work with the rows of a domicile that nobody else may read.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Errand {
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    /// With an `order` it is the slot that the service has chosen.
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    /// `Job::read_at`.
    #[prost(message, required, tag = "3")]
    pub read_at: Timestamp,
    /// The router that works on it, and until when its claim holds; 0: none.
    #[prost(uint64, tag = "4")]
    pub claimed_by: u64,
    #[prost(message, required, tag = "5")]
    pub claim_expiration: Timestamp,
    /// The job does not want it any more: who works on it stops and takes it away.
    #[prost(bool, tag = "6")]
    pub recalled: bool,
    #[prost(bool, tag = "7")]
    pub done: bool,
    /// Why it failed, without values, and its SQLSTATE; empty: it has not.
    #[prost(string, tag = "8")]
    pub error: String,
    #[prost(string, tag = "9")]
    pub error_code: String,
    /// As in `Job`, for this domicile and pass.
    #[prost(uint64, tag = "130")]
    pub rows_done: u64,
    #[prost(uint64, optional, tag = "131")]
    pub rows_left: Option<u64>,
    /// The job's span, if its trace is recorded. Routers before release 0.9 skip it.
    #[prost(message, optional, boxed, tag = "527")]
    pub trace: Option<Box<kv::TraceParent>>,
    /// Set in the errand of a `ServiceJob`, which belongs to no pass: what is to be done, and what came of it. Only the service reads them.
    #[prost(bytes = "bytes", optional, tag = "600")]
    pub order: Option<Bytes>,
    #[prost(bytes = "bytes", tag = "601")]
    pub answer: Bytes,
    /// What the work on the order waits for; empty: nothing.
    #[prost(string, tag = "602")]
    pub note: String,
    /// The members of a super region, whose routers may all claim it. Empty: only those of the region in its key. Since release 0.10.
    #[prost(string, repeated, tag = "1077")]
    pub regions: Vec<String>,
    /// The service that does the `order`.
    #[prost(enumeration = "ServiceKind", tag = "1781")]
    pub service: i32,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum JobDetails {
    /// Builds an index (also a new primary index) and makes it public.
    #[prost(message, tag = "12")]
    BuildIndex(BuildIndex),
    /// Brings a column in or out, one state at a time.
    #[prost(message, tag = "13")]
    AdvanceColumn(AdvanceColumn),
    /// Checks a constraint, or that a column holds no NULL, over the stored rows.
    #[prost(message, tag = "14")]
    Validate(Validate),
    /// Takes an index out: first no reader uses it, then no writer fills it.
    #[prost(message, tag = "16")]
    DropIndex(DropIndex),
    /// Converts the rows of all tables whose `Rewrite` names the job, and switches them to their new shapes.
    #[prost(message, tag = "50")]
    RewriteTables(RewriteTables),
    /// Fills the new shape that an open transaction has given a table.
    #[prost(message, tag = "150")]
    ConvertRows(ConvertRows),
    /// Opens a region of a database for rows, or takes it out once it has none.
    #[prost(message, tag = "17")]
    ChangeRegion(ChangeRegion),
    /// Puts a table's residency policy in force (`TableDescriptor::residency_change`), and moves the stored rows to where it wants them.
    #[prost(message, tag = "18")]
    PlaceRows(PlaceRows),
    /// Puts another version of a module in force, if it does for all stored rows of the tables that use it.
    #[prost(message, tag = "21")]
    ReplaceModule(ReplaceModule),
    /// Checks that each stored row has its parent.
    #[prost(message, tag = "24")]
    ValidateForeignKey(ValidateForeignKey),
    /// Fills indexes, checks constraints or holds writers for an open transaction.
    #[prost(message, tag = "140")]
    FitRows(FitRows),
    /// Replaces the deferrable indexes of a table that releases 0.6 to 0.8 have stored.
    #[prost(message, tag = "335")]
    RebuildKeys(RebuildKeys),
    /// Takes the tables of a reshard to a goal.
    #[prost(message, tag = "560")]
    ReshardTables(ReshardTables),
    /// Work that is no schema change, such as a backup.
    #[prost(message, tag = "600")]
    Service(ServiceJob),
    /// Watches cells build columnar copies.
    #[prost(message, tag = "800")]
    BuildCopies(BuildCopies),
    /// Waits until replicas have followed a change of super regions.
    #[prost(message, tag = "771")]
    MoveReplicas(MoveReplicas),
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct MoveReplicas {
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    /// The domiciles whose border or survival goal has changed.
    #[prost(uint32, repeated, tag = "2")]
    pub domicile_ids: Vec<u32>,
    /// Whether one of them has lost a region.
    #[prost(bool, tag = "3")]
    pub is_narrowing: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct BuildCopies {
    /// What its statement has asked for.
    #[prost(uint32, tag = "1")]
    pub replicas: u32,
    /// The table and its partitions by their ids, each with the number that it had before.
    #[prost(btree_map = "uint32, uint32", tag = "2")]
    pub earlier: BTreeMap<u32, u32>,
}

/// Releases before 0.10 take every service's job for a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ServiceKind {
    Backup = 0,
    Subscription = 1,
    Scheduler = 4,
    Purge = 8,
}

/// A job that a service above the catalog does (`schema::JobService`).
#[derive(Clone, PartialEq, prost::Message)]
pub struct ServiceJob {
    /// It runs until it is cancelled, and outlasts every outage.
    #[prost(bool, tag = "1")]
    pub is_standing: bool,
    /// Its parameters and how far it is. Only the service reads it. It lies in all regions, so it holds nothing of any row.
    #[prost(bytes = "bytes", tag = "2")]
    pub state: Bytes,
    #[prost(enumeration = "ServiceKind", tag = "3")]
    pub kind: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct RebuildKeys {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
}

/// What one statement needs of the stored rows of a table. One job does the indexes, or the checks and NOT NULL, or one foreign key.
#[derive(Clone, PartialEq, prost::Message)]
pub struct FitRows {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    /// The indexes to fill.
    #[prost(uint32, repeated, tag = "2")]
    pub index_ids: Vec<u32>,
    #[prost(uint32, repeated, tag = "3")]
    pub check_oids: Vec<u32>,
    #[prost(uint32, repeated, tag = "4")]
    pub not_null_column_ids: Vec<u32>,
    #[prost(uint32, repeated, tag = "5")]
    pub foreign_key_oids: Vec<u32>,
    /// The table and the parents of those foreign keys, as the statement's transaction sees them.
    #[prost(message, repeated, tag = "6")]
    pub tables: Vec<crate::Descriptor>,
    /// The tables that carry a scaffold of the job.
    #[prost(uint32, repeated, tag = "7")]
    pub scaffolded_ids: Vec<u32>,
    /// The settings under which the checks are evaluated.
    #[prost(message, required, tag = "8")]
    pub settings: crate::rewrite::StepSettings,
    /// All writers enforce the constraints already, so the job waits for none of them. Release 0.10 ignores this, and waits.
    #[prost(bool, tag = "9")]
    pub is_enforced: bool,
}

impl FitRows {
    pub fn reads_rows(&self) -> bool {
        let needs = [&self.index_ids, &self.check_oids, &self.not_null_column_ids, &self.foreign_key_oids];
        needs.iter().any(|ids| !ids.is_empty())
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct BuildIndex {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub index_id: u32,
    /// 0 delete-only, 1 write-only, 2 backfill, 3 validate, 4 public.
    #[prost(uint32, tag = "3")]
    pub stage: u32,
    #[prost(bool, tag = "4")]
    pub new_primary: bool,
    /// Columns that the statement made NOT NULL; taken back if the job fails.
    #[prost(uint32, repeated, tag = "5")]
    pub made_not_null: Vec<u32>,
    /// SET LOCALITY: the table's before it; taken back if the job fails.
    #[prost(message, optional, tag = "6")]
    pub old_locality: Option<Locality>,
    /// SET LOCALITY: the region column that it has added; 0: none.
    #[prost(uint32, tag = "7")]
    pub added_column_id: u32,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct AdvanceColumn {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub column_id: u32,
    #[prost(bool, tag = "3")]
    pub dropping: bool,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct Validate {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    /// The CHECK constraint; 0: a column instead.
    #[prost(uint32, tag = "2")]
    pub constraint_oid: u32,
    /// The column that must hold no NULL; 0: a constraint instead.
    #[prost(uint32, tag = "3")]
    pub column_id: u32,
    /// VALIDATE CONSTRAINT: the constraint was there before the job, and stays if the job fails.
    #[prost(bool, tag = "50")]
    pub keeps_constraint: bool,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct ConvertRows {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    /// Its statement is a transaction by itself, and no writer waits for it.
    #[prost(bool, tag = "550")]
    pub holds_up_nobody: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct RewriteTables {
    #[prost(uint32, tag = "1")]
    pub first_table_id: u32,
    /// The tables have switched if the primary index of the first one has this id or a later one.
    #[prost(uint32, tag = "2")]
    pub first_index_id: u32,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct ValidateForeignKey {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub constraint_oid: u32,
    /// The constraint came with the job, and goes if the job fails.
    #[prost(bool, tag = "3")]
    pub is_new: bool,
    /// NOT VALID: the job only sees that earlier jobs have added the columns and the index that the constraint needs.
    #[prost(bool, tag = "4")]
    pub skips_rows: bool,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct DropIndex {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub index_id: u32,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct ChangeRegion {
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    #[prost(string, tag = "2")]
    pub region: String,
    #[prost(bool, tag = "3")]
    pub dropping: bool,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct ReplaceModule {
    #[prost(uint32, tag = "1")]
    pub module_id: u32,
    #[prost(message, optional, tag = "2")]
    pub old: Option<PolicyVersion>,
    #[prost(message, optional, tag = "3")]
    pub new: Option<PolicyVersion>,
}
#[derive(Clone, PartialEq, prost::Message)]
pub struct PlaceRows {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    /// What fills the region column then; empty: its default.
    #[prost(string, tag = "2")]
    pub generated_sql: String,
}
