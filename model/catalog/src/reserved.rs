//! The catalog's places in the system domicile, fixed in code and seeded once under a store version.
//!
//! ```text
//! /system/2/460/ bucket                  -> prepared transactions (`txn::PreparedTxn`)
//! /system/11/2/ table id                 -> WishRow
//! /system/11/3/                          -> Rebalance
//! /system/13/1/ id                       -> Descriptor
//! /system/15/1/ 1                        -> counter: last descriptor id given out
//! /system/16/1/ name                     -> setting of the cluster
//! /system/17/1/ id                       -> Job
//! /system/18/1/ router id, version        -> CatalogLease
//! /system/19/1/ 1                        -> counter: version of the catalog
//! /system/19/2/ time, transaction id      -> what a commit has changed in the catalog
//! /system/20/1/ sha256                   -> code of policy modules
//! /system/21/1/ region, job id, domicile  -> Errand
//! /system/22/1/ table id                 -> WatchedWrites
//! /system/63/360/ kind, database, key    -> who holds and wants an advisory or table lock
//! /domicile/63/360/ kind, database, key  -> the same for a database that stores its advisory locks itself
//! /system/68/ JobIndex / ...             -> ended jobs, and what workers share
//! /system/69/1/ id, version              -> what the eraser has to delete
//! /system/69/2/ due time, span           -> a large dropped table or index that waits to be cleared
//! /system/72/1/ domicile                 -> since when no database uses it
//! /system/72/2/ domicile                 -> tombstone of a removed domicile
//! /system/73/1/ table id                 -> TableCounts
//! /domicile/73/2/ table id, index id     -> PartValues, in the domicile of their rows
//! /system/73/3/                          -> until when the turn to analyse automatically is taken
//! /system/74/                            -> backups (see `backup`)
//! /system/75/                            -> replication slots (see `slot`)
//! /domicile/78/1/ number                 -> an isolated tenant, in the domicile of its rows
//! /domicile/78/2/                        -> no row: the lock of whoever changes them
//! /domicile/81/ index / subscription     -> its password, last error and progress, in the database's primary domicile
//! /system/84/                            -> the scheduler (see `scheduler`)
//! /system/88/                            -> purges (see `purge`)
//! /domicile/89/ kind / database, table, transaction -> rows have crossed a border (`tables::crossings`)
//! /domicile/86/                          -> the erasure ledger (see `erasure`)
//! /system/65/, /system/66/               -> names (see `names`), locks of schema changes
//! ```

use kv::{DomicileId, Key, Span, encoding, key};

pub const TABLE_DESCRIPTOR: u32 = 13;
pub const TABLE_ID_COUNTER: u32 = 15;
pub const TABLE_SETTING: u32 = 16;
pub const TABLE_JOBS: u32 = 17;
pub const TABLE_CATALOG_LEASE: u32 = 18;
pub const TABLE_CATALOG_VERSION: u32 = 19;
pub const TABLE_POLICY_CODE: u32 = 20;
pub const TABLE_JOB_STATE: u32 = 68;
pub const TABLE_GARBAGE: u32 = 69;
pub const TABLE_ERRANDS: u32 = 21;
pub const TABLE_WATCHED: u32 = 22;
pub const TABLE_UNUSED_DOMICILES: u32 = 72;
pub const TABLE_STATISTICS: u32 = 73;
pub const TABLE_TENANTS: u32 = 78;
pub const TABLE_SUBSCRIPTIONS: u32 = 81;
pub const TABLE_SCHEDULER: u32 = 84;
pub const TABLE_CROSSINGS: u32 = 89;
pub const TABLE_ROSTER: u32 = 63;
pub const TABLE_ROUTER_MAIL: u32 = 64;

/// The first id that a user object gets, as in PostgreSQL: below it lie the OIDs of computed tables. It is the table number in keys, too.
pub const FIRST_USER_ID: u32 = datum::types::FIRST_CATALOG_TYPE;
/// The types and functions of extensions and of users have OIDs from here on.
pub const USER_OID_MIN: u32 = 12_000;
/// OID of the schemas that every database has, as PostgreSQL numbers them.
pub const PG_CATALOG_OID: u32 = 11;
pub const INFORMATION_SCHEMA_OID: u32 = 13_000;
pub const MERIDIAN_CATALOG_OID: u32 = 13_001;
/// The descriptor that records the cluster's version.
pub const CLUSTER_ID: u32 = 1;
/// The bootstrap role: owns what the system made, may do everything.
pub const ROOT_ROLE_ID: u32 = 10;

pub fn descriptor_key(id: u32) -> Key {
    key::system_row(TABLE_DESCRIPTOR, u64::from(id))
}
/// The inverse of `descriptor_key`.
pub fn descriptor_id(key: &[u8]) -> u32 {
    key.last_chunk::<4>().map_or(0, |bytes| u32::from_be_bytes(*bytes))
}
pub fn descriptor_span() -> Span {
    key::index_span(DomicileId::SYSTEM, TABLE_DESCRIPTOR, 1)
}
/// The pseudo schema id under which role names are filed.
pub const NAMESPACE_ROLES: u32 = 1;
/// The pseudo schema id under which names of types are filed, with their schema in the place of the database.
pub const NAMESPACE_TYPES: u32 = 2;
/// The pseudo schema id under which names of policy modules are filed.
pub const NAMESPACE_POLICIES: u32 = 3;
/// The pseudo schema id under which names of routines are filed, whatever their schemas are.
pub const NAMESPACE_ROUTINES: u32 = 4;
pub fn id_counter_key() -> Key {
    key::system_row(TABLE_ID_COUNTER, 1)
}
pub fn setting_key(name: &str) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_SETTING, 1);
    encoding::put_bytes(&mut out, name.as_bytes());
    out.into()
}

/// The cluster's epoch, which each repair that may lose commits raises: 8 bytes, big-endian. An absent row means 0.
pub fn epoch_key() -> Key {
    setting_key("meridian.epoch")
}

pub fn unused_domicile_key(domicile: DomicileId) -> Key {
    key::system_row(TABLE_UNUSED_DOMICILES, domicile.0.into())
}

pub fn removed_domicile_key(domicile: DomicileId) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_UNUSED_DOMICILES, 2);
    encoding::put_u32(&mut out, domicile.0);
    out.into()
}

/// What a table wishes of its ranges. It lies beside the rows of domiciles, so that the placement driver watches both with one request.
pub fn wish_key(table: u32) -> Key {
    let mut out = wishes_span().start.to_vec();
    encoding::put_u32(&mut out, table);
    out.into()
}

pub fn wishes_span() -> Span {
    key::index_span(DomicileId::SYSTEM, key::TABLE_DOMICILE, 2)
}

/// The last rebalance that somebody has asked for. The driver watches it with the wishes.
pub fn rebalance_key() -> Key {
    key::index_prefix(DomicileId::SYSTEM, key::TABLE_DOMICILE, 3).into()
}

pub fn job_key(id: u64) -> Key {
    key::system_row(TABLE_JOBS, id)
}
pub fn jobs_span() -> Span {
    key::index_span(DomicileId::SYSTEM, TABLE_JOBS, 1)
}

/// The indexes of `TABLE_JOB_STATE`.
#[derive(Clone, Copy)]
pub enum JobIndex {
    /// id -> a `Job` that has ended.
    Ended = 1,
    /// The wall time of its end, id -> the id.
    EndedByTime = 2,
    /// id -> no value. Whoever stops a job writes the key, and transactions that commit for the job read it.
    Fence = 3,
    /// One row: the eraser's claim.
    Eraser = 4,
    /// One row, which only routers before 0.9 use: when a long pass was last at work.
    Passing = 5,
    /// Likewise: when statements last suffered beside a pass.
    Strained = 6,
}

impl JobIndex {
    pub fn key(self, columns: &[u64]) -> Key {
        let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_JOB_STATE, self as u32);
        columns.iter().for_each(|column| encoding::put_u64(&mut out, *column));
        out.into()
    }

    pub fn span(self) -> Span {
        key::index_span(DomicileId::SYSTEM, TABLE_JOB_STATE, self as u32)
    }
}

pub fn catalog_lease_key(router_id: u64, version: u64) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_CATALOG_LEASE, 1);
    encoding::put_u64(&mut out, router_id);
    encoding::put_u64(&mut out, version);
    out.into()
}
pub fn catalog_lease_span() -> Span {
    key::index_span(DomicileId::SYSTEM, TABLE_CATALOG_LEASE, 1)
}
pub fn catalog_version_key() -> Key {
    key::system_row(TABLE_CATALOG_VERSION, 1)
}

/// The entry of the change log that a transaction writes at this wall time. The log lies beside the version counter.
pub fn change_log_key(wall_ns: u64, txn: kv::TxnId) -> Key {
    [&change_log_from(wall_ns).start[..], &txn.0].concat().into()
}

/// The entries of the change log from this wall time on.
pub fn change_log_from(wall_ns: u64) -> Span {
    let all = key::index_span(DomicileId::SYSTEM, TABLE_CATALOG_VERSION, 2);
    let mut start = all.start.to_vec();
    encoding::put_u64(&mut start, wall_ns);
    Span::new(start, all.end_key())
}

/// The code of policy modules with this digest.
pub fn policy_code_key(sha256: &[u8]) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_POLICY_CODE, 1);
    encoding::put_bytes(&mut out, sha256);
    out.into()
}
pub fn policy_code_span() -> Span {
    key::index_span(DomicileId::SYSTEM, TABLE_POLICY_CODE, 1)
}
/// What a job asks of the routers of a region, for the rows of one domicile.
pub fn errand_key(region: &str, job: u64, domicile: DomicileId) -> Key {
    let mut out = errands_prefix(region);
    encoding::put_u64(&mut out, job);
    encoding::put_u32(&mut out, domicile.0);
    out.into()
}
/// All that is asked of the routers of a region.
pub fn errands_span(region: &str) -> Span {
    Span::prefix(&errands_prefix(region))
}
fn errands_prefix(region: &str) -> Vec<u8> {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_ERRANDS, 1);
    encoding::put_bytes(&mut out, region.as_bytes());
    out
}
/// What jobs ask of all regions.
pub fn all_errands_span() -> Span {
    key::index_span(DomicileId::SYSTEM, TABLE_ERRANDS, 1)
}
/// What the policy that a table watches would have done.
pub fn watched_key(table: u32) -> Key {
    key::system_row(TABLE_WATCHED, u64::from(table))
}
pub fn watched_span() -> Span {
    key::index_span(DomicileId::SYSTEM, TABLE_WATCHED, 1)
}
/// The counter of a sequence, in its domicile.
pub fn sequence_key(domicile: DomicileId, sequence: u32) -> Key {
    let mut out = key::index_prefix(domicile, key::TABLE_SEQUENCE, 1);
    encoding::put_u32(&mut out, sequence);
    out.into()
}

pub fn counts_key(table: u32) -> Key {
    key::system_row(TABLE_STATISTICS, u64::from(table))
}

/// The common values and histograms of the rows that a primary index has in a domicile.
pub fn values_key(domicile: DomicileId, table: u32, index: u32) -> Key {
    let mut out = values_span(domicile, table).start.to_vec();
    encoding::put_u32(&mut out, index);
    out.into()
}

pub fn values_span(domicile: DomicileId, table: u32) -> Span {
    let mut out = key::index_prefix(domicile, TABLE_STATISTICS, 2);
    encoding::put_u32(&mut out, table);
    Span::prefix(&out)
}

pub fn tenant_key(domicile: DomicileId, number: u64) -> Key {
    let mut out = key::index_prefix(domicile, TABLE_TENANTS, 1);
    encoding::put_u64(&mut out, number);
    out.into()
}

pub fn tenants_span(domicile: DomicileId) -> Span {
    key::index_span(domicile, TABLE_TENANTS, 1)
}

pub fn tenants_lock_key(domicile: DomicileId) -> Key {
    key::index_prefix(domicile, TABLE_TENANTS, 2).into()
}

pub fn analysis_turn_key() -> Key {
    key::index_prefix(DomicileId::SYSTEM, TABLE_STATISTICS, 3).into()
}
