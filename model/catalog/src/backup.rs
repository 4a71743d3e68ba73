//! What the system domicile holds of backups. All regions have these rows, so they hold neither credentials nor values of rows.
//!
//! ```text
//! /system/74/1/ location, site id    -> Site
//! /system/74/2/ name                 -> Schedule
//! /system/74/3/ location, database   -> Status
//! /system/74/4/ label                -> Label
//! /system/74/5/                      -> the random number from which this cluster's series have their names
//! /system/74/6/                      -> the secret of the erasure ledger's hashes (see `erasure`)
//! ```
//! A database's name is empty where the whole cluster is meant. The buckets are the authority on what can be restored, and a `Status`
//! only reports on them.

use kv::{Bytes, DomicileId, Key, Span, Timestamp, encoding, key};
use prost::Message;
use std::collections::BTreeMap;

pub const TABLE_BACKUPS: u32 = 74;

/// The indexes of `TABLE_BACKUPS`.
#[derive(Clone, Copy)]
pub enum BackupIndex {
    Sites = 1,
    Schedules = 2,
    Statuses = 3,
    Labels = 4,
    Origin = 5,
    LedgerSecret = 6,
}

impl BackupIndex {
    pub fn key(self, columns: &[&str]) -> Key {
        let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_BACKUPS, self as u32);
        columns.iter().for_each(|column| encoding::put_bytes(&mut out, column.as_bytes()));
        out.into()
    }

    /// The rows whose keys begin with these columns.
    pub fn span(self, columns: &[&str]) -> Span {
        Span::prefix(&self.key(columns))
    }
}

/// The id of a super region's site is this text and the name. It is stored in the roots of backups.
pub const SUPER_REGION_SITE_PREFIX: &str = "super region ";

/// The bucket that a location has for one region or super region, or its default bucket.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Site {
    #[prost(string, tag = "1")]
    pub location: String,
    /// Empty for the default site and for the site of a super region.
    #[prost(string, tag = "2")]
    pub region: String,
    #[prost(string, tag = "3")]
    pub url: String,
    #[prost(btree_map = "string, string", tag = "4")]
    pub options: BTreeMap<String, String>,
    #[prost(string, optional, tag = "5")]
    pub super_region: Option<String>,
    /// The members of that super region, sorted. The site has its own list, because a restore needs it before the
    /// database exists.
    #[prost(string, repeated, tag = "6")]
    pub members: Vec<String>,
}

impl Site {
    /// Identifies the site within its location. A region's site has the region's name, and the default site has "".
    pub fn id(&self) -> String {
        match &self.super_region {
            Some(name) => format!("{SUPER_REGION_SITE_PREFIX}{name}"),
            None => self.region.clone(),
        }
    }

    /// The regions whose routers may access the bucket. Empty for the default site, which any router may access.
    pub fn regions(&self) -> &[String] {
        if self.region.is_empty() { &self.members } else { std::slice::from_ref(&self.region) }
    }

    pub fn has_region(&self, region: &str) -> bool {
        self.regions().iter().any(|own| own == region)
    }

    /// Whether only routers of these regions access the bucket.
    pub fn is_within(&self, regions: &[String]) -> bool {
        !self.regions().is_empty() && self.regions().iter().all(|own| regions.contains(own))
    }
}

/// The job that a statement with a label has started.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Label {
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    #[prost(message, required, tag = "2")]
    pub created: Timestamp,
}

/// How far VERIFY BACKUP goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum VerifyLevel {
    Hashes = 0,
    Decode = 1,
    Restore = 2,
}

impl VerifyLevel {
    pub const ALL: [VerifyLevel; 3] = [VerifyLevel::Hashes, VerifyLevel::Decode, VerifyLevel::Restore];

    pub fn name(self) -> &'static str {
        match self {
            VerifyLevel::Hashes => "hashes",
            VerifyLevel::Decode => "decode",
            VerifyLevel::Restore => "restore",
        }
    }
}

/// What CREATE BACKUP SCHEDULE has said. A cron text is empty for what is never due.
#[derive(Clone, PartialEq, Message)]
pub struct Schedule {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub database: String,
    #[prost(string, tag = "3")]
    pub location: String,
    #[prost(string, tag = "4")]
    pub full_cron: String,
    #[prost(string, tag = "5")]
    pub incremental_cron: String,
    #[prost(string, tag = "6")]
    pub verify_cron: String,
    #[prost(enumeration = "VerifyLevel", tag = "7")]
    pub verify_level: i32,
    #[prost(bool, tag = "8")]
    pub is_continuous: bool,
    #[prost(uint64, tag = "9")]
    pub log_every_s: u64,
    #[prost(uint64, tag = "10")]
    pub retention_s: u64,
    #[prost(uint64, tag = "11")]
    pub hold_s: u64,
    #[prost(bool, tag = "12")]
    pub is_paused: bool,
    /// The standing job that follows it.
    #[prost(uint64, tag = "13")]
    pub job_id: u64,
    #[prost(message, required, tag = "14")]
    pub created: Timestamp,
}

impl Schedule {
    /// The length of a consolidated log segment, and the time between two deletions: an hour, unless retention or hold are short.
    pub fn upkeep_period_s(&self) -> u64 {
        (self.retention_s.min(self.hold_s) / 4).clamp(2, 3_600)
    }
}

/// Bounds `Status::full_backups` and `Status::former_series`.
pub const STATUS_LIST_MAX: usize = 64;

/// How the backups of one database into one location stand. A time is zero where there is none.
#[derive(Clone, PartialEq, Message)]
pub struct Status {
    #[prost(string, tag = "1")]
    pub database: String,
    #[prost(string, tag = "2")]
    pub location: String,
    #[prost(string, tag = "3")]
    pub series: String,
    #[prost(message, required, tag = "4")]
    pub first_restorable: Timestamp,
    #[prost(message, required, tag = "5")]
    pub last_restorable: Timestamp,
    #[prost(message, required, tag = "6")]
    pub last_full: Timestamp,
    /// Full or incremental.
    #[prost(message, required, tag = "7")]
    pub last_backup: Timestamp,
    /// What the log waits for, if it has waited long.
    #[prost(string, tag = "8")]
    pub held_back_by: String,
    /// Each part of the work clears its own error when it next succeeds.
    #[prost(string, tag = "9")]
    pub backup_error: String,
    #[prost(string, tag = "10")]
    pub log_error: String,
    #[prost(string, tag = "11")]
    pub retention_error: String,
    #[prost(string, tag = "12")]
    pub verify_error: String,
    /// Of the last VERIFY BACKUP that has succeeded.
    #[prost(message, required, tag = "13")]
    pub verified_at: Timestamp,
    #[prost(message, required, tag = "14")]
    pub verified_moment: Timestamp,
    #[prost(enumeration = "VerifyLevel", tag = "15")]
    pub verified_level: i32,
    /// Files of earlier moments that no root names may be deleted, so no backup of such a moment may begin.
    #[prost(message, required, tag = "16")]
    pub swept_before: Timestamp,
    #[prost(message, required, tag = "17")]
    pub turns: Turns,
    /// Where the small pieces of the log begin that no wide one replaces yet; zero: the log has nothing to build on.
    #[prost(message, required, tag = "18")]
    pub merged_until: Timestamp,
    /// In the order in which their jobs have asked.
    #[prost(message, repeated, tag = "19")]
    pub standby_copies: Vec<StandbyCopy>,
    /// While this is set, a full backup is due and no incremental one is taken.
    #[prost(message, optional, tag = "20")]
    pub damage: Option<Damage>,
    /// The URLs of the sites that the last backup wrote to. A folder among them is never created again.
    #[prost(string, repeated, tag = "21")]
    pub site_urls: Vec<String>,
    /// The moments of the retained full backups, the oldest first. Some may be left out.
    #[prost(message, repeated, tag = "22")]
    pub full_backups: Vec<Timestamp>,
    /// The series that this status has reported on before. No retention applies to them, so they stay until they are dropped.
    #[prost(string, repeated, tag = "23")]
    pub former_series: Vec<String>,
    /// The time of the oldest backup that retention keeps because it is not the schedule's own, or because such a backup builds on it.
    #[prost(message, optional, tag = "24")]
    pub oldest_unexpiring: Option<Timestamp>,
}

/// A failure to read the newest chain of backups.
#[derive(Clone, PartialEq, Message)]
pub struct Damage {
    /// The moment that could not be read. A later full backup makes the damage harmless.
    #[prost(message, required, tag = "1")]
    pub moment: Timestamp,
    /// A verification of at least this level can show that the damage has been fixed.
    #[prost(enumeration = "VerifyLevel", tag = "2")]
    pub level: i32,
    #[prost(string, tag = "3")]
    pub error: String,
}

/// The copy that a schedule makes of the rows that one job has on standby. The log names it when the job switches to them.
#[derive(Clone, PartialEq, Message)]
pub struct StandbyCopy {
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    /// Its moment; zero: it has not begun.
    #[prost(message, required, tag = "2")]
    pub at: Timestamp,
    #[prost(bool, tag = "3")]
    pub is_done: bool,
    /// The references to its layers in all sites, each encoded.
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub layers: Vec<Bytes>,
}

impl StandbyCopy {
    pub fn is_under_way(&self) -> bool {
        !self.at.is_zero() && !self.is_done
    }
}

/// Where a schedule stands with the jobs that it starts.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Turns {
    /// Zero: it is still to be computed.
    #[prost(message, required, tag = "1")]
    pub next_full: Timestamp,
    #[prost(message, required, tag = "2")]
    pub next_incremental: Timestamp,
    #[prost(message, required, tag = "3")]
    pub next_verify: Timestamp,
    /// Since when a full backup, or an incremental one, has been due without success.
    #[prost(message, required, tag = "4")]
    pub full_due_since: Timestamp,
    #[prost(message, required, tag = "5")]
    pub incremental_due_since: Timestamp,
    /// The last job of either kind that it has started; 0: none.
    #[prost(uint64, tag = "6")]
    pub backup_job_id: u64,
    #[prost(uint64, tag = "7")]
    pub verify_job_id: u64,
}

impl Status {
    /// What keeps backups from being made or deleted; empty: nothing.
    pub fn error(&self) -> String {
        let errors = [&self.backup_error, &self.log_error, &self.retention_error];
        let errors = self.damage.iter().map(|damage| &damage.error).chain(errors);
        let mut errors: Vec<&str> = errors.map(String::as_str).filter(|e| !e.is_empty()).collect();
        errors.dedup();
        errors.join("; ")
    }

    /// Records a full backup.
    pub fn note_full_backup(&mut self, at: Timestamp) {
        self.last_full.forward(at);
        self.full_backups.retain(|full| *full >= self.first_restorable && *full != at);
        self.full_backups.insert(self.full_backups.partition_point(|full| *full < at), at);

        // Leaving one out can only make `series_holds_until` later. The one that is nearest to its successor changes it least.
        if self.full_backups.len() > STATUS_LIST_MAX {
            let gaps = self.full_backups.windows(2).map(|pair| pair[1].wall_ns - pair[0].wall_ns);
            let nearest = gaps.enumerate().min_by_key(|(_, gap)| *gap).map_or(0, |(position, _)| position);
            self.full_backups.remove(nearest);
        }
    }

    /// Records that retention does not delete the backup of `at`.
    pub fn note_unexpiring(&mut self, at: Timestamp) {
        self.oldest_unexpiring = Some(self.oldest_unexpiring.map_or(at, |oldest| oldest.min(at)));
    }

    /// Estimates when the last backup goes that may hold rows from before `at`. `None`: there is none. `Timestamp::MAX`: it stays
    /// until somebody drops it.
    pub fn older_rows_until(&self, at: Timestamp, schedule: Option<&Schedule>) -> Option<Timestamp> {
        if self.former_series.is_empty() {
            self.series_holds_until(at, schedule)
        } else {
            Some(Timestamp::MAX)
        }
    }

    /// As `older_rows_until`, for the present series alone. Every retained moment needs the full backup before it, so the older rows
    /// go only when the first full backup since `at` has itself reached the age of the retention.
    pub fn series_holds_until(&self, at: Timestamp, schedule: Option<&Schedule>) -> Option<Timestamp> {
        if self.first_restorable.is_zero() || self.first_restorable >= at {
            return None;
        }
        let expires = self.oldest_unexpiring.is_none_or(|oldest| oldest >= at);
        let Some(schedule) = schedule.filter(|schedule| expires && !schedule.is_paused) else {
            return Some(Timestamp::MAX);
        };

        let taken = self.full_backups.iter().copied().chain([self.last_full]).find(|full| *full >= at);
        let full = taken.unwrap_or(self.turns.next_full.max(at));
        let kept_s = schedule.retention_s + schedule.upkeep_period_s();
        Some(full.add_ns(kept_s * 1_000_000_000))
    }

    /// The newest moment that views and metrics call restorable; zero while its chain is known to be damaged.
    pub fn restorable_until(&self) -> Timestamp {
        if self.damage.is_some() { Timestamp::ZERO } else { self.last_restorable }
    }
}

impl Turns {
    /// Since when a backup of either kind has been due without success.
    pub fn due_since(&self) -> Option<Timestamp> {
        [self.full_due_since, self.incremental_due_since].into_iter().filter(|at| !at.is_zero()).min()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum WorkKind {
    Full = 0,
    Incremental = 1,
    Restore = 2,
    Verify = 3,
    Schedule = 4,
    /// EXPLAIN RESTORE, which needs a job to reach the sites of other regions.
    Explain = 30,
    /// DROP BACKUP SERIES. Release 0.9 would read it as `Full`, so the statement waits at the version gate.
    Drop = 5,
    /// CREATE DATABASE ... TEMPLATE, which waits at the version gate too.
    Clone = 31,
}

impl WorkKind {
    pub fn name(self) -> &'static str {
        match self {
            WorkKind::Full => "full",
            WorkKind::Incremental => "incremental",
            WorkKind::Restore => "restore",
            WorkKind::Verify => "verify",
            WorkKind::Schedule => "schedule",
            WorkKind::Explain => "explain",
            WorkKind::Drop => "drop",
            WorkKind::Clone => "clone",
        }
    }
}

/// The state of a job: what was asked, what its workers have decided, and what came of it.
#[derive(Clone, PartialEq, Message)]
pub struct Work {
    #[prost(enumeration = "WorkKind", tag = "1")]
    pub kind: i32,
    #[prost(string, tag = "2")]
    pub database: String,
    #[prost(string, tag = "3")]
    pub location: String,
    #[prost(string, tag = "4")]
    pub label: String,
    /// The schedule that has started it, or that it follows.
    #[prost(string, tag = "5")]
    pub schedule: String,
    /// AS OF SYSTEM TIME; zero: the present, or the newest moment.
    #[prost(message, required, tag = "6")]
    pub asked_moment: Timestamp,
    #[prost(enumeration = "VerifyLevel", tag = "7")]
    pub level: i32,
    #[prost(message, required, tag = "8")]
    pub restore: RestoreOptions,

    #[prost(string, tag = "9")]
    pub series: String,
    /// Zero until a worker has chosen it.
    #[prost(message, required, tag = "10")]
    pub moment: Timestamp,
    /// The domiciles in which a backup may have noted its position.
    #[prost(uint32, repeated, tag = "11")]
    pub domicile_ids: Vec<u32>,
    /// The databases of a restore.
    #[prost(message, repeated, tag = "12")]
    pub destinations: Vec<Destination>,
    /// From the ids of roles in the backup to those here. It stays the same once there is a destination.
    #[prost(btree_map = "uint32, uint32", tag = "17")]
    pub roles: BTreeMap<u32, u32>,

    #[prost(uint64, tag = "13")]
    pub rows: u64,
    #[prost(uint64, tag = "14")]
    pub bytes: u64,
    #[prost(string, tag = "15")]
    pub detail: String,
    /// The databases of a restore are whole, and only have to be opened or dropped. For `Drop`, the deletion has begun.
    #[prost(bool, tag = "16")]
    pub is_checked: bool,
    /// The differences from the original that a restore has found so far.
    #[prost(string, repeated, tag = "30")]
    pub remarks: Vec<String>,
    /// A restore has recorded which roles it creates. A later worker would find that they exist.
    #[prost(bool, tag = "31")]
    pub has_noted_roles: bool,
    /// DROP BACKUP SERIES accepts a series that does not exist.
    #[prost(bool, tag = "18")]
    pub if_exists: bool,
    /// DROP BACKUP SERIES accepts a series that another cluster may still be writing.
    #[prost(bool, tag = "19")]
    pub is_forced: bool,
    /// DROP BACKUP SERIES keeps the backups that are needed for this time and later ones.
    #[prost(message, optional, tag = "20")]
    pub drops_before: Option<Timestamp>,
    /// Set for `Clone`, whose new name is in `restore`.
    #[prost(message, optional, tag = "32")]
    pub cloning: Option<CloneOptions>,
}

/// The options of CREATE DATABASE ... TEMPLATE.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct CloneOptions {
    #[prost(uint32, tag = "1")]
    pub source_id: u32,
    #[prost(uint32, tag = "2")]
    pub owner: u32,
    #[prost(int32, optional, tag = "3")]
    pub connection_limit: Option<i32>,
    #[prost(bool, tag = "4")]
    pub is_template: bool,
    /// WITH NO DATA.
    #[prost(bool, tag = "5")]
    pub is_empty: bool,
    #[prost(uint64, optional, tag = "6")]
    pub expires_ns: Option<u64>,
    #[prost(bool, tag = "7")]
    pub is_excluded_from_backups: bool,
    /// ALLOW_CONNECTIONS false.
    #[prost(bool, tag = "91")]
    pub refuses_connections: bool,
}

/// What RESTORE has said.
#[derive(Clone, PartialEq, Message)]
pub struct RestoreOptions {
    /// Empty: each database keeps its name.
    #[prost(string, tag = "1")]
    pub new_name: String,
    /// Empty: all.
    #[prost(message, repeated, tag = "2")]
    pub tables: Vec<TableName>,
    /// From the regions of the backup to those of this cluster.
    #[prost(btree_map = "string, string", tag = "3")]
    pub regions: BTreeMap<String, String>,
    #[prost(bool, tag = "4")]
    pub skips_existing: bool,
    /// A database opens even if its rows and indexes disagree.
    #[prost(bool, tag = "5")]
    pub accepts_problems: bool,
    /// Regions of the backup whose sites are not read, and whose rows are not restored.
    #[prost(string, repeated, tag = "6")]
    pub without_regions: Vec<String>,
    #[prost(enumeration = "RestoredGoal", tag = "7")]
    pub goal: i32,
    /// The existing database that receives the tables. Empty: the restore creates its databases.
    #[prost(string, tag = "8")]
    pub into_database: String,
    /// The name there of the only table. Empty: it keeps its name.
    #[prost(string, tag = "9")]
    pub new_table_name: String,
    /// The job began after the upgrade to 0.10, which selects more objects and recomputes values that depend on OIDs. The worker and
    /// all sites must follow the same rules.
    #[prost(bool, tag = "10")]
    pub has_rules_of_0_10: bool,
    /// The erasure ledger is not read, so erased rows come back.
    #[prost(bool, tag = "11")]
    pub keeps_erased: bool,
    /// A cluster without login rules gets those of the backup.
    #[prost(bool, tag = "12")]
    pub restores_login_rules: bool,
}

/// The survival goal of a restored database, from the strongest to the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum RestoredGoal {
    Original = 0,
    Zone = 1,
    /// As `Zone`, but ranges start with one replica, and get the others as far as there are cells.
    OneReplica = 2,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct TableName {
    #[prost(string, optional, tag = "1")]
    pub schema: Option<String>,
    #[prost(string, tag = "2")]
    pub name: String,
}

/// A database that a restore has made. With the backup's catalog it says where each row goes.
#[derive(Clone, PartialEq, Message)]
pub struct Destination {
    /// The id of the database in the backup, and here.
    #[prost(uint32, tag = "1")]
    pub source_id: u32,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(string, tag = "3")]
    pub name: String,
    /// Its objects have the ids from this one on.
    #[prost(uint32, tag = "4")]
    pub first_id: u32,
    /// From the ids in the backup to those here.
    #[prost(btree_map = "uint32, uint32", tag = "5")]
    pub domiciles: BTreeMap<u32, u32>,
    /// All its rows are in.
    #[prost(bool, tag = "6")]
    pub is_filled: bool,
    /// The domiciles of the backup whose rows are not restored.
    #[prost(uint32, repeated, tag = "7")]
    pub lost_domiciles: Vec<u32>,
    /// The regions of the backup that the database no longer has.
    #[prost(string, repeated, tag = "8")]
    pub dropped_regions: Vec<String>,
    /// In a restore into an existing database: from the backup's objects to those that take their place.
    #[prost(btree_map = "uint32, uint32", tag = "9")]
    pub counterparts: BTreeMap<u32, u32>,
    /// The new tables and sequences of such a restore. Their rows are erased if it fails.
    #[prost(uint32, repeated, tag = "10")]
    pub table_ids: Vec<u32>,
    #[prost(uint32, repeated, tag = "11")]
    pub sequence_ids: Vec<u32>,
    /// The materialized views of the backup that are left unpopulated, because they may hold erased rows.
    #[prost(uint32, repeated, tag = "12")]
    pub unpopulated_view_ids: Vec<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_rows_stay_until_the_next_full_backup_has_reached_the_retention() {
        let t = |seconds: u64| Timestamp::new(seconds * 1_000_000_000, 0);
        let schedule = Schedule { retention_s: 1_000, hold_s: 40, ..Default::default() };
        let mut status = Status { first_restorable: t(100), ..Default::default() };
        status.turns.next_full = t(400);
        for full in [100, 300, 200] {
            status.note_full_backup(t(full));
        }

        let until = |at| status.older_rows_until(t(at), Some(&schedule));
        assert_eq!([until(100), until(150), until(350)], [None, Some(t(1_210)), Some(t(1_410))]);
        assert_eq!(status.older_rows_until(t(150), None), Some(Timestamp::MAX));

        let mut with_manual = status.clone();
        with_manual.note_unexpiring(t(200));
        let until = |at| with_manual.older_rows_until(t(at), Some(&schedule));
        assert_eq!([until(200), until(201)], [Some(t(1_210)), Some(Timestamp::MAX)]);

        (301..900).for_each(|full| status.note_full_backup(t(full)));
        assert_eq!((status.full_backups.len(), status.full_backups[0]), (STATUS_LIST_MAX, t(100)));
        status.former_series.push("old".to_owned());
        assert_eq!(status.older_rows_until(t(100), Some(&schedule)), Some(Timestamp::MAX));
    }
}
