//! What the worker of a job asks of a site, what it gets back, and what a root says about its backup. None of it holds row data.

use crate::failure::malformed;
use catalog::backup::{Destination, RestoreOptions, Site, StandbyCopy};
use kv::{Bytes, Span, Timestamp};
use layers::{Kind, LayerRef, Root, RootName, Window};
use prost::Message;
use std::collections::BTreeMap;
use tables::error::SqlResult;

/// `Root::about`. It is stored, so every later release reads it.
#[derive(Clone, PartialEq, Message)]
pub struct About {
    /// Of the cluster that has made the backup.
    #[prost(fixed64, tag = "1")]
    pub origin: u64,
    /// 0 and empty: the whole cluster.
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(string, tag = "3")]
    pub database: String,
    /// The id of the site that has each domicile's rows; empty: the default site.
    #[prost(btree_map = "uint32, string", tag = "4")]
    pub homes: BTreeMap<u32, String>,
    /// The cluster's epoch, which a repair with data loss raises. All roots of a series have the same one.
    #[prost(uint64, tag = "5")]
    pub epoch: u64,
    /// The drops and the largest deletions within the root's window, in all regions.
    #[prost(message, repeated, tag = "6")]
    pub events: Vec<Event>,
    /// The cluster has an erasure ledger, and the backup has copied its share of it.
    #[prost(bool, tag = "7")]
    pub has_erasures: bool,
    /// The schedule that has made the backup, or empty for a BACKUP statement. Releases before 0.11 recorded neither.
    #[prost(string, optional, tag = "8")]
    pub schedule: Option<String>,
    /// The tables that hold exported values at the end of the window. A root without rows omits them.
    #[prost(message, repeated, tag = "9")]
    pub exports: Vec<Export>,
}

/// A table that has marks of `Crossing::Export` in a domicile.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Export {
    #[prost(uint32, tag = "1")]
    pub domicile_id: u32,
    #[prost(uint32, tag = "2")]
    pub table_id: u32,
}

/// A commit that has destroyed data. It is stored in roots, and holds only names from the catalog, a time and a count.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Event {
    #[prost(message, required, tag = "1")]
    pub at: Timestamp,
    #[prost(string, tag = "2")]
    pub database: String,
    /// For example `drop table` or `delete`.
    #[prost(string, tag = "3")]
    pub kind: String,
    #[prost(string, tag = "4")]
    pub object: String,
    /// The number of deleted rows; 0 for a drop or a truncation.
    #[prost(uint64, tag = "5")]
    pub rows: u64,
}

/// The number of rows that were deleted from a table at one timestamp.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Deletion {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(message, required, tag = "2")]
    pub at: Timestamp,
    #[prost(uint64, tag = "3")]
    pub rows: u64,
}

impl About {
    /// Leaves the events out, so that answers stay small.
    pub fn of(root: &Root) -> SqlResult<About> {
        Ok(About { events: Vec::new(), ..About::with_events(root)? })
    }

    pub fn with_events(root: &Root) -> SqlResult<About> {
        About::decode(root.about.clone()).map_err(|error| malformed("the root of a backup", error))
    }

    /// Whether a BACKUP statement has made the backup. `None`: an earlier release has not recorded that.
    pub fn is_manual(&self) -> Option<bool> {
        self.schedule.as_ref().map(String::is_empty)
    }

    /// Whether this site stores any of the backup's domiciles.
    pub fn needs(&self, site: &Site) -> bool {
        self.homes.values().any(|home| *home == site.id())
    }

    /// Whether a backup with these homes finds the earlier rows of each domicile in the bucket where it puts its own.
    pub fn continues(&self, earlier: &About) -> bool {
        self.homes.iter().all(|(id, home)| earlier.homes.get(id).is_none_or(|before| before == home))
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Order {
    #[prost(message, required, tag = "1")]
    pub site: Site,
    /// Empty in a survey of all.
    #[prost(string, tag = "2")]
    pub series: String,
    #[prost(oneof = "Task", tags = "3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 30, 31, 32, 33, 34, 35")]
    pub task: Option<Task>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Task {
    #[prost(message, tag = "3")]
    Survey(Survey),
    /// Writes the layers of the rows and of the catalog.
    #[prost(message, tag = "4")]
    Write(Step),
    /// Writes those of the sequences, and the root.
    #[prost(message, tag = "5")]
    Commit(Commit),
    #[prost(message, tag = "6")]
    Expire(Expire),
    #[prost(message, tag = "7")]
    ReadCatalog(ReadCatalog),
    #[prost(message, tag = "8")]
    Verify(Verify),
    /// Ingests the rows of a domicile.
    #[prost(message, tag = "9")]
    Fill(Part),
    #[prost(message, tag = "10")]
    Check(Check),
    /// Compares them with those that the backup was made from.
    #[prost(message, tag = "11")]
    Compare(Part),
    #[prost(message, tag = "12")]
    CopyStandby(CopyStandby),
    /// Counts the entries and bytes that `Fill` would read.
    #[prost(message, tag = "30")]
    Measure(Part),
    /// Checks that the files of a moment are present and can be decrypted.
    #[prost(message, tag = "13")]
    Inspect(Timestamp),
    /// Answers like a survey, but also for a series that has only layers left.
    #[prost(message, tag = "14")]
    FindSeries(Expected),
    #[prost(message, tag = "15")]
    DeleteSeries(Expected),
    /// Ingests the rows of a domicile from another database, for a clone. Its order names no site.
    #[prost(message, tag = "31")]
    Copy(Part),
    /// Answers with the hashes of the ledger's entries after a time.
    #[prost(message, tag = "32")]
    ReadLedger(LedgerScope),
    /// Deletes the ledger's entries up to a time.
    #[prost(message, tag = "33")]
    ExpireLedger(LedgerScope),
    /// Answers with the entries that match a row of the domicile. For a clone, its order names no site.
    #[prost(message, tag = "34")]
    FindErased(Part),
    /// Answers with the keys by which other rows may refer to the deleted ones.
    #[prost(message, tag = "35")]
    FindReferences(Part),
}

/// A part of the erasure ledger.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct LedgerScope {
    /// Identifies the cluster in a bucket.
    #[prost(fixed64, tag = "1")]
    pub origin: u64,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    /// The domicile of this cluster that has the entries. `None`: the order's site has them.
    #[prost(uint32, optional, tag = "3")]
    pub domicile_id: Option<u32>,
    #[prost(message, required, tag = "4")]
    pub at: Timestamp,
}

/// The erasures that a restore repeats, in the form that may cross a border. Tables and domiciles have their ids in the backup.
#[derive(Clone, PartialEq, Message)]
pub struct Erasures {
    #[prost(fixed64, tag = "1")]
    pub origin: u64,
    /// The keys of the hashes; usually one. References are hashed with the first.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub secrets: Vec<Bytes>,
    #[prost(message, repeated, tag = "3")]
    pub rows: Vec<Erased>,
    #[prost(message, repeated, tag = "4")]
    pub references: Vec<Reference>,
    /// The tables that the task searches or changes.
    #[prost(uint32, repeated, tag = "5")]
    pub table_ids: Vec<u32>,
    /// The original domiciles that this cluster still has.
    #[prost(uint32, repeated, tag = "6")]
    pub live_domicile_ids: Vec<u32>,
    /// In an answer, the number of rows that refer to a deleted one, by table.
    #[prost(btree_map = "uint32, uint64", tag = "7")]
    pub dependent_rows: BTreeMap<u32, u64>,
    /// Rows that refer to a deleted one at the restored moment, but have outlived its erasure. Only their hashes and places are set.
    #[prost(message, repeated, tag = "8")]
    pub survivors: Vec<Erased>,
}

/// An entry of the ledger without its values. Entries sort by their time.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Erased {
    #[prost(message, required, tag = "1")]
    pub at: Timestamp,
    #[prost(uint32, tag = "2")]
    pub sequence: u32,
    #[prost(uint32, tag = "3")]
    pub table_id: u32,
    #[prost(bytes = "bytes", tag = "4")]
    pub hash: Bytes,
    /// The domicile that has the entry.
    #[prost(uint32, tag = "5")]
    pub domicile_id: u32,
    /// The columns that an update has written.
    #[prost(uint32, repeated, tag = "6")]
    pub column_ids: Vec<u32>,
    /// The domicile in which the restored moment has the row, once that is known.
    #[prost(uint32, optional, tag = "7")]
    pub found_in: Option<u32>,
}

impl Erased {
    pub fn is_deletion(&self) -> bool {
        self.column_ids.is_empty()
    }
}

/// The hash of the values by which one foreign key of a table would refer to a deleted row.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Reference {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub key_oid: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub hash: Bytes,
    /// The time of the erasure that has led to the deletion.
    #[prost(message, required, tag = "4")]
    pub at: Timestamp,
}

/// The sites that earlier backups were written to. If the folder of one is missing, its volume is probably not mounted.
#[derive(Clone, PartialEq, Message)]
pub struct Expected {
    #[prost(string, repeated, tag = "1")]
    pub site_urls: Vec<String>,
}

/// The moments that a survey looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Wanted {
    Any = 0,
    InLog = 1,
    OfFull = 2,
}

/// Finds the newest moment that can be restored.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Survey {
    #[prost(enumeration = "Wanted", tag = "1")]
    pub wanted: i32,
    #[prost(message, required, tag = "2")]
    pub up_to: Timestamp,
}

/// One backup, or one piece of the log.
#[derive(Clone, PartialEq, Message)]
pub struct Step {
    #[prost(enumeration = "Kind", tag = "1")]
    pub kind: i32,
    #[prost(message, required, tag = "2")]
    pub window: Window,
    #[prost(message, required, tag = "3")]
    pub about: About,
    /// The job under whose id a full backup notes its position.
    #[prost(uint64, tag = "4")]
    pub job_id: u64,
    /// It is one of the log's small pieces, which must not wake ranges.
    #[prost(bool, tag = "5")]
    pub is_current: bool,
    /// Finished copies of the rows that become public in its window.
    #[prost(message, repeated, tag = "6")]
    pub standby_copies: Vec<StandbyCopy>,
    /// For a piece of the log, the moment of the full backup that it builds on, by the id of each site.
    #[prost(btree_map = "string, message", tag = "7")]
    pub full_backups: BTreeMap<String, Timestamp>,
    /// The window of the preceding piece of the log, if the worker wrote it.
    #[prost(message, optional, tag = "8")]
    pub previous: Option<Window>,
    #[prost(message, required, tag = "9")]
    pub expected: Expected,
    /// The version gate allows `Feature::BackupReferences`.
    #[prost(bool, tag = "10")]
    pub keeps_references: bool,
}

impl Step {
    pub fn name(&self) -> RootName {
        RootName { window: self.window, kind: self.kind() }
    }

    /// Where its history of the catalog begins.
    pub fn start(&self) -> Timestamp {
        if self.window.is_copy() { self.window.to } else { self.window.from }
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Commit {
    #[prost(message, required, tag = "1")]
    pub step: Step,
    /// Those that this site has written.
    #[prost(message, repeated, tag = "2")]
    pub layers: Vec<LayerRef>,
    /// Sequences are read up to this time.
    #[prost(message, required, tag = "3")]
    pub counters_until: Timestamp,
}

/// Writes layers with the rows that a job has on standby, and no root.
#[derive(Clone, PartialEq, Message)]
pub struct CopyStandby {
    /// Its window is a copy.
    #[prost(message, required, tag = "1")]
    pub step: Step,
    #[prost(uint64, tag = "2")]
    pub job_id: u64,
}

/// A reference that does not decode is left out, so its rows count as not copied.
pub fn layers_of(copy: &StandbyCopy) -> Vec<LayerRef> {
    copy.layers.iter().filter_map(|bytes| LayerRef::decode(&bytes[..]).ok()).collect()
}

/// See `layers::Retention` and `layers::needed`.
#[derive(Clone, PartialEq, Message)]
pub struct Expire {
    #[prost(message, required, tag = "1")]
    pub keep_from: Timestamp,
    #[prost(message, required, tag = "2")]
    pub replace_before: Timestamp,
    #[prost(message, required, tag = "3")]
    pub sweep_before: Timestamp,
    /// No root names them yet, and they stay all the same.
    #[prost(fixed64, repeated, tag = "4")]
    pub spared_layer_ids: Vec<u64>,
    /// The schedule whose backups expire. `None`: all do.
    #[prost(message, optional, tag = "5")]
    pub owner: Option<Owner>,
}

impl Expire {
    /// Keeps the copies of rows on standby. A finished one may wait for days, so it is spared by its layers and delays no other sweep.
    pub fn spare_copies(&mut self, copies: &[StandbyCopy]) {
        for copy in copies {
            if copy.is_under_way() {
                self.sweep_before = self.sweep_before.min(copy.at);
            }
            self.spared_layer_ids.extend(layers_of(copy).iter().map(|layer| layer.id));
        }
    }
}

/// Identifies the backups of one schedule. Its name counts, so a schedule that is dropped and created again keeps them.
#[derive(Clone, PartialEq, Message)]
pub struct Owner {
    #[prost(string, tag = "1")]
    pub schedule: String,
    #[prost(message, required, tag = "2")]
    pub created: Timestamp,
}

impl Owner {
    /// Whether this schedule has made the backup of `at`. A backup of an earlier release does not say. It expires as that release has
    /// promised if the schedule already existed, and stays otherwise.
    pub fn owns(&self, about: &About, at: Timestamp) -> bool {
        about.schedule.as_ref().map_or(at >= self.created, |name| *name == self.schedule)
    }
}

/// Reads the first rows that a span of the system domicile has in a backup.
#[derive(Clone, PartialEq, Message)]
pub struct ReadCatalog {
    #[prost(message, required, tag = "1")]
    pub moment: Timestamp,
    #[prost(message, required, tag = "2")]
    pub span: Span,
}

/// Reads all files that a moment needs.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Verify {
    #[prost(message, required, tag = "1")]
    pub moment: Timestamp,
    #[prost(bool, tag = "2")]
    pub decodes: bool,
}

/// The rows of one domicile in a restore.
#[derive(Clone, PartialEq, Message)]
pub struct Part {
    #[prost(message, required, tag = "1")]
    pub moment: Timestamp,
    #[prost(message, required, tag = "2")]
    pub options: RestoreOptions,
    #[prost(message, required, tag = "3")]
    pub destination: Destination,
    /// Its id in the backup.
    #[prost(uint32, tag = "4")]
    pub domicile_id: u32,
    #[prost(uint64, tag = "5")]
    pub job_id: u64,
    /// The timestamp at which the new rows are written or read. It lies before the database opens, so a router that has lost the
    /// job and still writes cannot cover what a client has written since.
    #[prost(message, required, tag = "6")]
    pub at: Timestamp,
    /// `Work::roles`.
    #[prost(btree_map = "uint32, uint32", tag = "7")]
    pub roles: BTreeMap<u32, u32>,
    #[prost(message, optional, boxed, tag = "8")]
    pub erasures: Option<Box<Erasures>>,
}

/// CHECK TABLE in one domicile.
#[derive(Clone, PartialEq, Message)]
pub struct Check {
    #[prost(uint32, tag = "1")]
    pub domicile_id: u32,
    #[prost(uint32, repeated, tag = "2")]
    pub table_ids: Vec<u32>,
    /// Set if the tables have no descriptors yet, so that the site computes them from the backup.
    #[prost(message, optional, tag = "30")]
    pub unpublished: Option<Part>,
    #[prost(message, required, tag = "3")]
    pub at: Timestamp,
}

/// Each task fills the fields that concern it.
#[derive(Clone, PartialEq, Message)]
pub struct Answer {
    /// The old versions that the task needs are gone.
    #[prost(bool, tag = "1")]
    pub is_collected: bool,
    #[prost(message, repeated, tag = "2")]
    pub found: Vec<Found>,
    #[prost(message, repeated, tag = "3")]
    pub layers: Vec<LayerRef>,
    #[prost(uint64, tag = "4")]
    pub rows: u64,
    #[prost(uint64, tag = "5")]
    pub bytes: u64,
    #[prost(uint64, tag = "6")]
    pub files: u64,
    #[prost(message, repeated, tag = "7")]
    pub entries: Vec<Entry>,
    /// Where the next `ReadCatalog` begins.
    #[prost(bytes = "bytes", optional, tag = "8")]
    pub resume: Option<Bytes>,
    /// The first few ways in which restored rows are not whole.
    #[prost(string, repeated, tag = "9")]
    pub problems: Vec<String>,
    /// Rows that break a constraint, as they may have done before.
    #[prost(uint64, tag = "10")]
    pub violations: u64,
    /// Remarks on restored sequences. They contain names, and no values.
    #[prost(string, repeated, tag = "30")]
    pub remarks: Vec<String>,
    #[prost(message, repeated, tag = "11")]
    pub deletions: Vec<Deletion>,
    #[prost(message, optional, boxed, tag = "12")]
    pub erasures: Option<Box<Erasures>>,
    /// After `Expire`, this site's `Status::oldest_unexpiring`.
    #[prost(message, optional, tag = "13")]
    pub oldest_unexpiring: Option<Timestamp>,
}

/// What a survey has found in one series. A time is zero where there is none.
#[derive(Clone, PartialEq, Message)]
pub struct Found {
    #[prost(string, tag = "1")]
    pub series: String,
    /// The first and the last moment that can be restored at all.
    #[prost(message, required, tag = "2")]
    pub first: Timestamp,
    #[prost(message, required, tag = "3")]
    pub last: Timestamp,
    /// The one that was wanted.
    #[prost(message, required, tag = "4")]
    pub moment: Timestamp,
    /// Of the root that leads to `moment`, or else to `last`.
    #[prost(message, optional, tag = "5")]
    pub about: Option<About>,
    /// Why that root cannot be read.
    #[prost(string, tag = "6")]
    pub problem: String,
    /// The end of its newest root. If that lies after `last`, a root is missing.
    #[prost(message, required, tag = "7")]
    pub reached: Timestamp,
    /// The id of the site that wrote that root, as in `About::homes`. `None`: it has only the catalog.
    #[prost(string, optional, tag = "8")]
    pub home: Option<String>,
    /// After an inspection, the moment of the full backup that `moment` builds on.
    #[prost(message, required, tag = "9")]
    pub full: Timestamp,
    /// After an inspection, the metadata of the backup at `first`.
    #[prost(message, optional, tag = "10")]
    pub first_about: Option<About>,
}

/// A row of the catalog.
#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
}
