//! Descriptors: versioned, stored in the system domicile, read by every region. They are declared not to be row data;
//! literals in them (defaults, checks, predicates) cross borders.
//!
//! Two-version safety: a change of a table goes through states, and no two live versions are more than one step apart.
//!
//! ```text
//! column, index:  DeleteOnly -> WriteOnly -> (backfill) -> Public          dropping goes the other way
//! ```

use crate::foreign_key::ForeignKey;
use crate::policy::{PolicyModuleDescriptor, ResidencyChange};
use crate::together::{Buckets, Together};
use crate::view::{ViewDefinition, ViewKind};
use datum::{EnumType, SqlType, TypeId};
use kv::{DomicileId, SurvivalGoal, Timestamp};
use prost::Message;
use std::collections::BTreeMap;

/// The newest format of descriptors. The cluster's version decides which one is written (`ClusterVersion::admit`).
pub const DESCRIPTOR_FORMAT: u32 = 2;

/// Any descriptor as it is stored.
#[derive(Clone, PartialEq, Message)]
pub struct Descriptor {
    #[prost(uint32, tag = "1")]
    pub format: u32,
    #[prost(uint32, tag = "2")]
    pub id: u32,
    /// Grows by one with each committed change.
    #[prost(uint64, tag = "3")]
    pub version: u64,
    #[prost(oneof = "DescriptorKind", tags = "4,5,6,7,8,9,10,30")]
    pub kind: Option<DescriptorKind>,
    /// Unset if a release before 0.4 has stored it: see `legacy`.
    #[prost(bool, tag = "150")]
    pub has_states: bool,
}

#[derive(Clone, PartialEq, prost::Oneof)]
#[allow(clippy::large_enum_variant, reason = "most descriptors are those of tables")]
pub enum DescriptorKind {
    #[prost(message, tag = "4")]
    Database(DatabaseDescriptor),
    #[prost(message, tag = "5")]
    Schema(SchemaDescriptor),
    #[prost(message, tag = "6")]
    Table(TableDescriptor),
    #[prost(message, tag = "7")]
    Sequence(SequenceDescriptor),
    #[prost(message, tag = "8")]
    Role(RoleDescriptor),
    #[prost(message, tag = "9")]
    Enum(EnumDescriptor),
    #[prost(message, tag = "10")]
    PolicyModule(PolicyModuleDescriptor),
    #[prost(message, tag = "30")]
    Cluster(ClusterDescriptor),
}

/// The cluster's version, stored under `reserved::CLUSTER_ID`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ClusterDescriptor {
    #[prost(uint32, tag = "1")]
    pub major: u32,
    #[prost(uint32, tag = "2")]
    pub minor: u32,
}

/// One grant: what `grantee` may do with the object. Bits as in PostgreSQL's `acl.h`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Grant {
    /// Role id; 0: PUBLIC.
    #[prost(uint32, tag = "1")]
    pub grantee: u32,
    #[prost(uint32, tag = "2")]
    pub grantor: u32,
    /// See [`privilege`].
    #[prost(uint32, tag = "3")]
    pub privileges: u32,
    /// Those that the grantee may pass on.
    #[prost(uint32, tag = "4")]
    pub grant_options: u32,
    /// In the owner's own entry: the privileges that it has revoked from itself.
    #[prost(uint32, tag = "90")]
    pub withheld: u32,
    /// The column of a table that it is about; 0: the whole object.
    #[prost(uint32, tag = "440")]
    pub column_id: u32,
}

/// The grants on a type or a language. Without such a list, PUBLIC has USAGE.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct UsageGrants {
    #[prost(message, repeated, tag = "1")]
    pub grants: Vec<Grant>,
}

/// A parameter with which new sessions begin.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct StoredSetting {
    /// Of a role's setting: the database in which it holds. 0: in all.
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// As SHOW prints it.
    #[prost(string, tag = "3")]
    pub value: String,
}

/// Privilege bits, as PostgreSQL numbers them.
pub mod privilege {
    pub const INSERT: u32 = 1;
    pub const SELECT: u32 = 1 << 1;
    pub const UPDATE: u32 = 1 << 2;
    pub const DELETE: u32 = 1 << 3;
    pub const TRUNCATE: u32 = 1 << 4;
    pub const REFERENCES: u32 = 1 << 5;
    pub const TRIGGER: u32 = 1 << 6;
    pub const EXECUTE: u32 = 1 << 7;
    pub const USAGE: u32 = 1 << 8;
    pub const CREATE: u32 = 1 << 9;
    pub const TEMPORARY: u32 = 1 << 10;
    pub const CONNECT: u32 = 1 << 11;
    pub const TABLE_ALL: u32 = INSERT | SELECT | UPDATE | DELETE | TRUNCATE | REFERENCES | TRIGGER;
    pub const COLUMN_ALL: u32 = INSERT | SELECT | UPDATE | REFERENCES;
    pub const SEQUENCE_ALL: u32 = SELECT | UPDATE | USAGE;
    pub const SCHEMA_ALL: u32 = USAGE | CREATE;
    pub const DATABASE_ALL: u32 = CREATE | TEMPORARY | CONNECT;
    /// What PUBLIC may do with a new database.
    pub const DATABASE_PUBLIC: u32 = TEMPORARY | CONNECT;
}

#[derive(Clone, PartialEq, Message)]
pub struct DatabaseDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub owner: u32,
    /// The IN PRIMARY REGION domicile: where its tables live unless they say otherwise.
    #[prost(uint32, tag = "3")]
    pub domicile_id: u32,
    #[prost(message, repeated, tag = "4")]
    pub grants: Vec<Grant>,
    #[prost(bool, tag = "5")]
    pub dropped: bool,
    /// By name: what `ALTER DATABASE ... RECORD SCRIPT` has written down.
    #[prost(message, repeated, tag = "6")]
    pub scripts: Vec<AppliedScript>,
    /// Where its rows may live, the primary region among them; empty: nobody has said, and they may live anywhere.
    #[prost(message, repeated, tag = "7")]
    pub regions: Vec<DatabaseRegion>,
    #[prost(string, tag = "8")]
    pub primary_region: String,
    #[prost(enumeration = "SurvivalGoal", tag = "9")]
    pub survival: i32,
    /// PLACEMENT RESTRICTED: rows of a region have no copy elsewhere.
    #[prost(bool, tag = "10")]
    pub restricted: bool,
    /// Where its GLOBAL tables live; 0: it has no regions.
    #[prost(uint32, tag = "11")]
    pub global_domicile_id: u32,
    /// The enum type whose labels are its regions, those that it had once included; 0: it never had any.
    #[prost(uint32, tag = "12")]
    pub region_type_id: u32,
    /// Of regions that it had once: what is left there is still to be erased.
    #[prost(uint32, repeated, tag = "13")]
    pub former_domicile_ids: Vec<u32>,
    /// CONNECTION LIMIT: its sessions on one router at most.
    #[prost(int32, optional, tag = "90")]
    pub connection_limit: Option<i32>,
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
    #[prost(message, repeated, tag = "360")]
    pub extensions: Vec<crate::extension::InstalledExtension>,
    #[prost(message, repeated, tag = "430")]
    pub collations: Vec<crate::collation::CollationDescriptor>,
    /// Its own collation; absent: text sorts by bytes.
    #[prost(message, optional, boxed, tag = "431")]
    pub locale: Option<Box<crate::collation::CollationDescriptor>>,
    #[prost(message, repeated, tag = "361")]
    pub default_privileges: Vec<crate::rights::defaults::DefaultPrivileges>,
    /// Transactions run at the level that they ask for. Otherwise all are serializable, as before release 0.6.
    #[prost(bool, tag = "320")]
    pub has_isolation_levels: bool,
    /// `default_transaction_isolation` of its new sessions; empty: not set.
    #[prost(string, tag = "321")]
    pub default_isolation: String,
    /// The other parameters of its new sessions.
    #[prost(message, repeated, tag = "115")]
    pub settings: Vec<StoredSetting>,
    /// Who may use the language `sql`, which is the only trusted one.
    #[prost(message, optional, tag = "116")]
    pub language_grants: Option<UsageGrants>,
}

/// A region of a database: the domicile of rows that live there.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct DatabaseRegion {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    /// It comes or goes: readers look there, and nobody puts rows there.
    #[prost(bool, tag = "3")]
    pub closed: bool,
    /// It is closed because it goes. Until it is gone policies know it, so that they want each row where they wanted it before.
    #[prost(bool, tag = "4")]
    pub leaving: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, prost::Enumeration)]
#[repr(i32)]
pub enum LocalityKind {
    /// REGIONAL BY TABLE: all rows in one region.
    ByTable = 0,
    /// REGIONAL BY ROW: each row says its region.
    ByRow = 1,
    /// GLOBAL: every region reads all rows nearby.
    Global = 2,
}

/// LOCALITY of a table.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Locality {
    #[prost(enumeration = "LocalityKind", tag = "1")]
    pub kind: i32,
    /// Of `ByTable`: the region; empty: the database's primary one, whichever that is.
    #[prost(string, tag = "2")]
    pub region: String,
    /// Of `ByRow`: the column that says the region.
    #[prost(uint32, tag = "3")]
    pub column_id: u32,
}

/// The part of an index that lies in one region.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Partition {
    #[prost(string, tag = "1")]
    pub region: String,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    /// As `DatabaseRegion::closed`.
    #[prost(bool, tag = "3")]
    pub closed: bool,
}

/// A text of SQL that was run in a database, so that it does not run again.
#[derive(Clone, PartialEq, Message)]
pub struct AppliedScript {
    #[prost(string, tag = "1")]
    pub name: String,
    /// Of the text, hexadecimal.
    #[prost(string, tag = "2")]
    pub sha256: String,
    #[prost(message, required, tag = "3")]
    pub applied: Timestamp,
}

#[derive(Clone, PartialEq, Message)]
pub struct SchemaDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub owner: u32,
    #[prost(message, repeated, tag = "4")]
    pub grants: Vec<Grant>,
    /// Set in the schema of a session's temporary objects.
    #[prost(message, optional, tag = "150")]
    pub temporary: Option<TemporarySession>,
    /// Empty: it was removed, which matters for `public`, since that has one from the start.
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
}

/// The session with which a temporary schema ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct TemporarySession {
    #[prost(uint64, tag = "1")]
    pub router_id: u64,
    /// Tells the starts of one router apart.
    #[prost(int64, tag = "2")]
    pub started_micros: i64,
    #[prost(int32, tag = "3")]
    pub pid: i32,
}

/// A role; a user is a role that may log in.
#[derive(Clone, PartialEq, Message)]
pub struct RoleDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bool, tag = "2")]
    pub login: bool,
    #[prost(bool, tag = "3")]
    pub superuser: bool,
    #[prost(bool, tag = "4")]
    pub create_role: bool,
    #[prost(bool, tag = "5")]
    pub create_database: bool,
    /// SCRAM-SHA-256 verifier in PostgreSQL's form (`SCRAM-SHA-256$4096:salt$stored:server`); empty: no password.
    #[prost(string, tag = "6")]
    pub scram_verifier: String,
    /// Roles that it is a member of.
    #[prost(uint32, repeated, tag = "7")]
    pub member_of: Vec<u32>,
    #[prost(bool, tag = "8")]
    pub no_inherit: bool,
    /// -1: no limit.
    #[prost(sint32, tag = "9")]
    pub connection_limit: i32,
    /// The roles in `member_of` that it holds WITH ADMIN OPTION.
    #[prost(uint32, repeated, tag = "35")]
    pub admin_of: Vec<u32>,
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
    #[prost(bool, tag = "441")]
    pub bypass_rls: bool,
    /// `default_transaction_isolation` of its new sessions, which goes before that of the database; empty: not set.
    #[prost(string, tag = "320")]
    pub default_isolation: String,
    /// The other parameters of its new sessions.
    #[prost(message, repeated, tag = "115")]
    pub settings: Vec<StoredSetting>,
    #[prost(bool, tag = "116")]
    pub replication: bool,
    /// When its password expires, in microseconds since 2000-01-01.
    #[prost(sint64, optional, tag = "117")]
    pub valid_until_micros: Option<i64>,
}

/// A type: an enum type, unless it has a `definition`. Its id tells its kind, and the next one is that of the type of its arrays
/// (`datum::catalog_types`).
#[derive(Clone, PartialEq, Message)]
pub struct EnumDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
    #[prost(message, optional, tag = "115")]
    pub usage_grants: Option<UsageGrants>,
    /// In order.
    #[prost(message, repeated, tag = "5")]
    pub members: Vec<EnumMember>,
    #[prost(message, optional, tag = "400")]
    pub definition: Option<TypeDefinition>,
    /// Comments on the constraints of a domain by OID, or on the attributes of a composite type by number.
    #[prost(btree_map = "uint32, string", tag = "100")]
    pub part_comments: BTreeMap<u32, String>,
    /// `pg_enum.enumsortorder` of each member. Empty: they count from 1, which is as true, so an older release may lose these.
    #[prost(float, repeated, tag = "101")]
    pub sort_orders: Vec<f32>,
}

/// What a type other than an enum type consists of. `types` reads it.
#[derive(Clone, PartialEq, Message)]
pub struct TypeDefinition {
    /// Of a composite type: its attributes. Of a domain: one column with its base type, its default and NOT NULL.
    #[prost(message, repeated, tag = "1")]
    pub columns: Vec<ColumnDescriptor>,
    /// Of a domain: conditions over `value`.
    #[prost(message, repeated, tag = "2")]
    pub checks: Vec<ConstraintDescriptor>,
    #[prost(uint32, tag = "3")]
    pub next_column_id: u32,
    /// Of a range type, whose one column has its subtype: the OID of its `subtype_diff`, or 0. The column of a multirange type has
    /// its range type.
    #[prost(uint32, tag = "410")]
    pub distance_function: u32,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct EnumMember {
    /// What rows hold; see `datum::enums`. Never changes.
    #[prost(string, tag = "1")]
    pub place: String,
    #[prost(string, tag = "2")]
    pub label: String,
}

/// A copy of a type that a table needs, itself or through another: rows can be read and checked by the table's descriptor alone.
#[derive(Clone, PartialEq, Message)]
pub struct UsedEnum {
    #[prost(uint32, tag = "1")]
    pub type_id: u32,
    #[prost(message, repeated, tag = "2")]
    pub members: Vec<EnumMember>,
    #[prost(message, optional, tag = "400")]
    pub definition: Option<TypeDefinition>,
}

/// Where a column or index stands on its way in or out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ElementState {
    Public = 0,
    /// Deletes keep it right; nothing else sees it.
    DeleteOnly = 1,
    /// Writes keep it right; reads do not use it.
    WriteOnly = 2,
}

/// Which way a column or index goes while it is not public.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Direction {
    Coming = 0,
    Leaving = 1,
}

#[derive(Clone, PartialEq, Message)]
pub struct ColumnDescriptor {
    /// Stable within the table, never reused; `attnum` of pg_attribute.
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub type_oid: u32,
    #[prost(sint32, tag = "4")]
    pub typmod: i32,
    /// 0: that of its type.
    #[prost(uint32, tag = "430")]
    pub collation_id: u32,
    /// `SqlType::domain`.
    #[prost(uint32, tag = "400")]
    pub domain_oid: u32,
    #[prost(bool, tag = "5")]
    pub not_null: bool,
    /// SQL text of the default, as bound and printed back.
    #[prost(string, optional, tag = "6")]
    pub default_sql: Option<String>,
    /// Not shown by `*`: the row id of a table without a primary key.
    #[prost(bool, tag = "7")]
    pub hidden: bool,
    #[prost(enumeration = "ElementState", tag = "8")]
    pub state: i32,
    /// The sequence that SERIAL or IDENTITY made for it; 0: none.
    #[prost(uint32, tag = "9")]
    pub owned_sequence: u32,
    /// 0 none, 1 GENERATED ALWAYS AS IDENTITY, 2 GENERATED BY DEFAULT AS IDENTITY.
    #[prost(uint32, tag = "10")]
    pub identity: u32,
    /// What rows written before ADD COLUMN hold (datum::value encoding); absent: NULL.
    #[prost(bytes = "bytes", optional, tag = "11")]
    pub missing_value: Option<kv::Bytes>,
    /// SQL text of GENERATED ALWAYS AS (...) STORED: every write computes the value from the row's other columns.
    #[prost(string, optional, tag = "12")]
    pub generated_sql: Option<String>,
    #[prost(enumeration = "Direction", tag = "150")]
    pub direction: i32,
}

#[derive(Clone, PartialEq, Message)]
pub struct IndexColumn {
    /// 0: the key is `expression`.
    #[prost(uint32, tag = "1")]
    pub column_id: u32,
    #[prost(bool, tag = "2")]
    pub descending: bool,
    /// NULLS FIRST for ascending, NULLS LAST for descending: the other way round than the default.
    #[prost(bool, tag = "3")]
    pub nulls_reversed: bool,
    /// The OID of a `datum::operator_class::OperatorClass`; 0: the default one of the column's type.
    #[prost(uint32, tag = "55")]
    pub operator_class: u32,
    /// The collation that the index names; 0: that of the column or expression.
    #[prost(uint32, tag = "430")]
    pub collation_id: u32,
    #[prost(enumeration = "crate::exclusion::Comparison", tag = "410")]
    pub comparison: i32,
    #[prost(message, optional, tag = "330")]
    pub expression: Option<crate::index::IndexExpression>,
}

#[derive(Clone, PartialEq, Message)]
pub struct IndexDescriptor {
    /// Number within the table, in keys; never reused. TRUNCATE and a new primary key take new ones.
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// OID in pg_class (a descriptor id taken from the counter).
    #[prost(uint32, tag = "2")]
    pub oid: u32,
    #[prost(string, tag = "3")]
    pub name: String,
    #[prost(bool, tag = "4")]
    pub unique: bool,
    #[prost(message, repeated, tag = "5")]
    pub columns: Vec<IndexColumn>,
    #[prost(enumeration = "ElementState", tag = "6")]
    pub state: i32,
    /// The domicile its keys are in.
    #[prost(uint32, tag = "7")]
    pub domicile_id: u32,
    /// Made by PRIMARY KEY or UNIQUE rather than CREATE INDEX.
    #[prost(bool, tag = "8")]
    pub constraint: bool,
    /// The entry also stores these columns (INCLUDE).
    #[prost(uint32, repeated, tag = "9")]
    pub stored_column_ids: Vec<u32>,
    /// Only the rows for which it is true have entries.
    #[prost(message, optional, boxed, tag = "330")]
    pub predicate: Option<Box<crate::index::IndexExpression>>,
    #[prost(bool, tag = "331")]
    pub nulls_not_distinct: bool,
    #[prost(enumeration = "crate::index::Method", tag = "332")]
    pub method: i32,
    /// Of a unique constraint: when it is checked.
    #[prost(enumeration = "crate::foreign_key::Timing", tag = "333")]
    pub timing: i32,
    /// It is the index of a deferrable primary key. The rows lie under hidden row ids, since two may have its key for a while.
    #[prost(bool, tag = "334")]
    pub stands_for_primary: bool,
    /// It is the index of an EXCLUDE constraint (`exclusion`).
    #[prost(bool, tag = "360")]
    pub is_exclusion: bool,
    /// The primary index to whose key its entries refer; 0: `TableDescriptor::primary`.
    #[prost(uint32, tag = "10")]
    pub primary_id: u32,
    /// The index whose name and place it takes when the new primary index does; 0: none.
    #[prost(uint32, tag = "11")]
    pub replaces: u32,
    /// REGIONAL BY ROW: a part for each region, that of rows without one first; `domicile_id` is of no meaning then.
    #[prost(message, repeated, tag = "12")]
    pub partitions: Vec<Partition>,
    /// The column that chooses the part.
    #[prost(uint32, tag = "13")]
    pub region_column_id: u32,
    /// Unique within each part only: no other region is asked when a row is written.
    #[prost(bool, tag = "14")]
    pub unique_by_region: bool,
    /// The column whose value stands in front of `columns` in its keys: the hidden one of SHARD BY, or the distribution column. 0: none.
    #[prost(uint32, tag = "15")]
    pub shard_column_id: u32,
    /// If there are few shard keys: they are the numbers below this, in so many bytes, the most significant first. 0: many.
    #[prost(uint32, tag = "16")]
    pub shard_buckets: u32,
    #[prost(uint32, tag = "17")]
    pub shard_key_bytes: u32,
    #[prost(message, optional, tag = "310")]
    pub buckets: Option<Buckets>,
    #[prost(message, optional, tag = "311")]
    pub together: Option<Together>,
    #[prost(enumeration = "Direction", tag = "150")]
    pub direction: i32,
    /// It is the primary index of a table without a primary key, and has no name.
    #[prost(bool, tag = "151")]
    pub over_row_ids: bool,
    /// Its storage parameters, each `name=value` (`storage`).
    #[prost(string, repeated, tag = "125")]
    pub parameters: Vec<String>,
    /// SET STATISTICS, by the number of the key from 1.
    #[prost(btree_map = "uint32, int32", tag = "126")]
    pub statistics_targets: BTreeMap<u32, i32>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ConstraintDescriptor {
    /// OID in pg_constraint.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// SQL text of the CHECK expression.
    #[prost(string, tag = "3")]
    pub check_sql: String,
    #[prost(bool, tag = "4")]
    pub not_valid: bool,
    /// It says NO INHERIT, so its table cannot be partitioned.
    #[prost(bool, tag = "125")]
    pub not_inherited: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct TableDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    #[prost(message, repeated, tag = "5")]
    pub columns: Vec<ColumnDescriptor>,
    /// The primary index: its key columns are the primary key (or the hidden row id), its value holds all other columns.
    #[prost(message, required, tag = "6")]
    pub primary: IndexDescriptor,
    #[prost(message, repeated, tag = "7")]
    pub indexes: Vec<IndexDescriptor>,
    #[prost(message, repeated, tag = "8")]
    pub checks: Vec<ConstraintDescriptor>,
    #[prost(uint32, tag = "9")]
    pub next_column_id: u32,
    #[prost(uint32, tag = "10")]
    pub next_index_id: u32,
    #[prost(message, repeated, tag = "11")]
    pub grants: Vec<Grant>,
    /// REGIONAL BY TABLE: the domicile of its rows.
    #[prost(uint32, tag = "12")]
    pub domicile_id: u32,
    /// See `statistics_objects`.
    #[prost(message, repeated, tag = "410")]
    pub defined_statistics: Vec<crate::statistics_object::StatisticsObject>,
    #[prost(message, optional, boxed, tag = "125")]
    pub storage: Option<Box<crate::storage::TableStorage>>,
    /// Set by DROP; the rows are collected by a job.
    #[prost(bool, tag = "13")]
    pub dropped: bool,
    /// Jobs that change this table.
    #[prost(uint64, repeated, tag = "14")]
    pub job_ids: Vec<u64>,
    /// Set while its rows are converted into another shape.
    #[prost(message, optional, boxed, tag = "50")]
    pub rewrite: Option<Box<crate::rewrite::Rewrite>>,
    /// The other primary index while ADD PRIMARY KEY runs: the one that is built to replace `primary`, or then the one that
    /// was replaced, which writers keep right for readers at the version before.
    #[prost(message, optional, boxed, tag = "15")]
    pub new_primary: Option<Box<IndexDescriptor>>,
    /// Comment on it and its columns ((column id, text); column 0: the table).
    #[prost(message, repeated, tag = "16")]
    pub comments: Vec<Comment>,
    /// Comments on its indexes and on its constraints, by OID.
    #[prost(btree_map = "uint32, string", tag = "51")]
    pub index_comments: BTreeMap<u32, String>,
    #[prost(btree_map = "uint32, string", tag = "52")]
    pub constraint_comments: BTreeMap<u32, String>,
    #[prost(message, required, tag = "17")]
    pub locality: Locality,
    /// Those of its columns, and those that defaults and checks name. Whoever writes the descriptor or changes a type sees to it.
    #[prost(message, repeated, tag = "20")]
    pub enums: Vec<UsedEnum>,
    /// The collations of CREATE COLLATION that it names, and the database's if that has a locale.
    #[prost(message, repeated, tag = "430")]
    pub collations: Vec<crate::collation::Rules>,
    /// Another object has used its row type, and so may hold a copy of its columns.
    #[prost(bool, tag = "400")]
    pub lends_row_type: bool,
    /// CREATE TABLE ... OF: the composite type whose attributes are its columns; 0: none.
    #[prost(uint32, tag = "401")]
    pub of_type: u32,
    /// SET RESIDENCY ... MODE MONITOR: the call of a policy that is looked at and not followed.
    #[prost(string, optional, tag = "21")]
    pub watched_residency: Option<String>,
    #[prost(message, optional, boxed, tag = "22")]
    pub residency_change: Option<Box<ResidencyChange>>,
    /// The last job of SET or DROP RESIDENCY that has succeeded; 0: none is known.
    #[prost(uint64, tag = "150")]
    pub residency_job_id: u64,
    /// Each row lies where the residency policy in force wants it, unless `residency_change` says that this may end.
    #[prost(bool, tag = "23")]
    pub placed: bool,
    #[prost(message, repeated, tag = "24")]
    pub foreign_keys: Vec<ForeignKey>,
    /// The tables whose foreign keys refer to it. One whose constraint a job has taken back stays listed.
    #[prost(uint32, repeated, tag = "25")]
    pub referenced_by: Vec<u32>,
    /// Set in a partitioned table.
    #[prost(message, optional, boxed, tag = "450")]
    pub partitioning: Option<Box<crate::partitioning::Partitioning>>,
    /// Set in a partition.
    #[prost(message, optional, boxed, tag = "451")]
    pub partition_of: Option<Box<crate::partitioning::PartitionOf>>,
    /// Set in a view and in a materialised view.
    #[prost(message, optional, boxed, tag = "350")]
    pub view: Option<Box<ViewDefinition>>,
    /// The views whose queries name it. One that was dropped or replaced may stay listed.
    #[prost(uint32, repeated, tag = "351")]
    pub used_by_views: Vec<u32>,
    /// Absent while nothing of it is set.
    #[prost(message, optional, boxed, tag = "440")]
    pub row_security: Option<Box<crate::row_security::RowSecurity>>,
    /// The other tables whose row-security policies name it. One that no longer does may stay listed.
    #[prost(uint32, repeated, tag = "441")]
    pub used_by_row_policies: Vec<u32>,
    #[prost(message, repeated, tag = "140")]
    pub scaffolds: Vec<crate::scaffold::Scaffold>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct Comment {
    #[prost(uint32, tag = "1")]
    pub column_id: u32,
    #[prost(string, tag = "2")]
    pub text: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct SequenceDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    #[prost(sint64, tag = "5")]
    pub start: i64,
    #[prost(sint64, tag = "6")]
    pub increment: i64,
    #[prost(sint64, tag = "7")]
    pub min: i64,
    #[prost(sint64, tag = "8")]
    pub max: i64,
    #[prost(bool, tag = "9")]
    pub cycle: bool,
    /// Values that a session takes at once.
    #[prost(sint64, tag = "10")]
    pub cache: i64,
    #[prost(uint32, tag = "11")]
    pub domicile_id: u32,
    /// Table and column that own it (SERIAL, OWNED BY); 0: none.
    #[prost(uint32, tag = "12")]
    pub owned_by_table: u32,
    #[prost(uint32, tag = "13")]
    pub owned_by_column: u32,
    #[prost(message, repeated, tag = "14")]
    pub grants: Vec<Grant>,
    #[prost(uint32, tag = "15")]
    pub type_oid: u32,
    #[prost(bool, tag = "16")]
    pub dropped: bool,
    /// Changes whenever sessions must give up the values that they hold. An older release may reset it, which only leaves a gap.
    #[prost(fixed64, tag = "85")]
    pub generation: u64,
    /// The value of the last restart. While it is the next one, the sequence counts as not called.
    #[prost(sint64, optional, tag = "86")]
    pub restarted_at: Option<i64>,
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
}

/// A router's promise to use no catalog older than `version` after `expiration`, and to commit below it.
#[derive(Clone, PartialEq, Message)]
pub struct CatalogLease {
    #[prost(uint64, tag = "1")]
    pub router_id: u64,
    #[prost(uint64, tag = "2")]
    pub version: u64,
    #[prost(message, required, tag = "3")]
    pub expiration: Timestamp,
}

impl Descriptor {
    pub fn new(id: u32, kind: DescriptorKind) -> Descriptor {
        Descriptor { format: DESCRIPTOR_FORMAT, id, version: 1, kind: Some(kind), has_states: true }
    }

    /// The table or view that it describes.
    pub fn table(&self) -> Option<&TableDescriptor> {
        match &self.kind {
            Some(DescriptorKind::Table(table)) => Some(table),
            _ => None,
        }
    }
}

impl DescriptorKind {
    /// What COMMENT ON has stored for the object. Tables keep theirs with those of their columns.
    pub fn comment(&self) -> Option<&String> {
        match self {
            DescriptorKind::Database(d) => d.comment.as_ref(),
            DescriptorKind::Schema(d) => d.comment.as_ref(),
            DescriptorKind::Sequence(d) => d.comment.as_ref(),
            DescriptorKind::Role(d) => d.comment.as_ref(),
            DescriptorKind::Enum(d) => d.comment.as_ref(),
            DescriptorKind::PolicyModule(d) => d.comment.as_ref(),
            DescriptorKind::Table(_) | DescriptorKind::Cluster(_) => None,
        }
    }
}

impl UsedEnum {
    pub fn enum_type(&self) -> EnumType {
        enum_type(self.type_id, &self.members)
    }
}

/// The type as values need it.
pub fn enum_type(id: u32, members: &[EnumMember]) -> EnumType {
    EnumType::new(TypeId(id), members.iter().map(|m| (m.place.as_str(), m.label.as_str())))
}

impl ColumnDescriptor {
    /// The enum type of its values or of their elements.
    pub fn enum_id(&self) -> Option<u32> {
        let ty = TypeId(self.type_oid);
        ty.catalog_type().filter(|t| t.is_enum()).map(|t| t.0)
    }
    pub fn sql_type(&self) -> SqlType {
        SqlType::new(TypeId(self.type_oid), self.typmod).in_domain(TypeId(self.domain_oid))
    }
    pub fn element_state(&self) -> ElementState {
        ElementState::try_from(self.state).unwrap_or(ElementState::DeleteOnly)
    }
    pub fn is_public(&self) -> bool {
        self.element_state() == ElementState::Public
    }

    pub fn is_leaving(&self) -> bool {
        self.direction() == Direction::Leaving
    }

    /// Whether its default gives a value that no other row has, in whatever region.
    pub fn makes_unique_values(&self) -> bool {
        // As somebody wrote it.
        let sql: String =
            self.default_sql.iter().flat_map(|s| s.chars()).filter(|c| !c.is_whitespace()).collect();
        let sql = sql.to_ascii_lowercase();
        let bare = sql.strip_prefix('(').and_then(|s| s.strip_suffix(')')).unwrap_or(&sql);
        matches!(
            bare.trim_start_matches("pg_catalog."),
            "gen_random_uuid()" | "uuid_generate_v4()" | "unique_rowid()"
        )
    }
}

impl IndexDescriptor {
    pub fn element_state(&self) -> ElementState {
        ElementState::try_from(self.state).unwrap_or(ElementState::DeleteOnly)
    }
    pub fn is_public(&self) -> bool {
        self.element_state() == ElementState::Public
    }

    pub fn is_leaving(&self) -> bool {
        self.direction() == Direction::Leaving
    }

    /// Whether it is being built.
    pub fn is_coming(&self) -> bool {
        !self.is_public() && !self.is_leaving()
    }

    /// Whether statements can name it.
    pub fn is_named(&self) -> bool {
        !self.over_row_ids && !self.is_leaving()
    }

    /// The columns of its keys: the shard key or distribution column, then the other declared ones.
    pub fn key_columns(&self) -> impl Iterator<Item = IndexColumn> {
        let shard = IndexColumn { column_id: self.shard_column_id, ..Default::default() };
        let others = self
            .columns_by_comparison()
            .filter(|key| self.shard_column_id == 0 || key.column_id != self.shard_column_id);
        (self.shard_column_id != 0).then_some(shard).into_iter().chain(others.cloned())
    }
    /// Whether it names a column, in its key, in an expression or by INCLUDE.
    pub fn holds_column(&self, id: u32) -> bool {
        self.columns.iter().any(|key| key.column_id == id)
            || self.stored_column_ids.contains(&id)
            || self.input_column_ids().any(|input| input == id)
    }
    /// All shard keys, if there are few.
    pub fn shard_keys(&self) -> impl Iterator<Item = Vec<u8>> {
        let key = |bucket: u32| {
            let number = u64::from(bucket).to_be_bytes();
            let width = self.shard_key_bytes as usize;
            [
                vec![0; width.saturating_sub(number.len())],
                number[number.len().saturating_sub(width)..].to_vec(),
            ]
            .concat()
        };
        (0..self.shard_buckets).map(key)
    }
    /// Where its entries lie.
    pub fn domiciles(&self) -> Vec<DomicileId> {
        if self.partitions.is_empty() {
            return vec![DomicileId(self.domicile_id)];
        }
        self.partitions.iter().map(|p| DomicileId(p.domicile_id)).collect()
    }
    /// Whether a row's key can lie in another region, too, and must not.
    pub fn is_unique_over_regions(&self) -> bool {
        self.partitions.len() > 1
            && !self.unique_by_region
            && !self.columns.iter().any(|c| {
                c.column_id == self.region_column_id && c.comparison() == crate::exclusion::Comparison::Equal
            })
    }
}

impl DatabaseDescriptor {
    pub fn region(&self, name: &str) -> Option<&DatabaseRegion> {
        self.regions.iter().find(|r| r.name == name)
    }
    /// Takes a region out; says whether it was there.
    pub fn drop_region(&mut self, name: &str) -> bool {
        let gone = self.regions.iter().position(|r| r.name == name).map(|at| self.regions.remove(at));
        self.former_domicile_ids.extend(gone.iter().map(|r| r.domicile_id));
        gone.is_some()
    }
    pub fn survival_goal(&self) -> SurvivalGoal {
        SurvivalGoal::try_from(self.survival).unwrap_or(SurvivalGoal::Zone)
    }
}

impl Locality {
    pub fn by_row(column_id: u32) -> Locality {
        Locality { kind: LocalityKind::ByRow as i32, column_id, ..Default::default() }
    }
    /// `region` empty: the primary one.
    pub fn by_table(region: &str) -> Locality {
        Locality { region: region.to_owned(), ..Default::default() }
    }
    pub fn global() -> Locality {
        Locality { kind: LocalityKind::Global as i32, ..Default::default() }
    }
}

impl TableDescriptor {
    /// Domiciles that hold anything of it.
    pub fn domiciles(&self) -> Vec<DomicileId> {
        let mut all: Vec<DomicileId> = self.all_indexes().flat_map(IndexDescriptor::domiciles).collect();
        all.push(DomicileId(self.domicile_id));
        all.sort_unstable();
        all.dedup();
        all
    }
    pub fn column(&self, id: u32) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|c| c.id == id)
    }
    pub fn column_by_name(&self, name: &str) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|c| c.is_public() && c.name == name)
    }
    /// A new generated column whose job has not computed it for all rows yet.
    pub fn filling_column(&self) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|c| c.generated_sql.is_some() && !c.is_public())
    }
    /// Columns that `*` shows, in order.
    pub fn visible_columns(&self) -> impl Iterator<Item = &ColumnDescriptor> {
        self.columns.iter().filter(|c| c.is_public() && !c.hidden)
    }
    /// The primary index and all others, whatever their state.
    pub fn all_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        std::iter::once(&self.primary).chain(self.new_primary.as_deref()).chain(self.indexes.iter())
    }
    /// The names and OIDs of its constraints.
    pub fn constraints(&self) -> impl Iterator<Item = (&String, u32)> {
        let keys = self.all_indexes().filter(|index| index.constraint).map(|index| (&index.name, index.oid));
        let derived = self.foreign_keys.iter().flat_map(|key| &key.derived);
        keys.chain(self.declared_checks().map(|check| (&check.name, check.oid)))
            .chain(self.foreign_keys.iter().map(|key| (&key.name, key.oid)))
            .chain(derived.map(|key| (&key.name, key.oid)))
    }

    /// The primary index to whose key the entries of `index` refer.
    pub fn primary_of(&self, index: &IndexDescriptor) -> &IndexDescriptor {
        self.new_primary.as_deref().filter(|p| p.id == index.primary_id).unwrap_or(&self.primary)
    }
    pub fn index(&self, id: u32) -> Option<&IndexDescriptor> {
        self.all_indexes().find(|i| i.id == id)
    }
    /// Whether the index that one replaces keeps its keys apart until then. An index that is unique within each region does not, if
    /// the new one reaches further.
    pub fn is_kept_apart(&self, index: &IndexDescriptor) -> bool {
        self.index(index.replaces).is_some_and(|old| !old.unique_by_region || index.unique_by_region)
    }
    /// Whether it has no primary key: its rows have hidden ids, or it is a view.
    pub fn has_hidden_primary(&self) -> bool {
        self.row_id_of(&self.primary).is_some() || self.is_plain_view()
    }
    /// The column of hidden row ids, if the table has one: the only hidden column whose values no statement gives.
    pub fn row_id(&self) -> Option<u32> {
        self.row_id_of(&self.primary).or_else(|| self.row_id_of(self.new_primary.as_deref()?))
    }
    /// A primary index that no constraint made is over row ids.
    fn row_id_of(&self, primary: &IndexDescriptor) -> Option<u32> {
        let [key] = &primary.columns[..] else { return None };
        (!primary.constraint && self.column(key.column_id)?.hidden).then_some(key.column_id)
    }
}

/// Views.
impl TableDescriptor {
    /// `None` for a table.
    pub fn view_kind(&self) -> Option<ViewKind> {
        self.view.as_ref().map(|view| view.kind())
    }

    /// Whether it is a view that stores no rows.
    pub fn is_plain_view(&self) -> bool {
        self.view_kind() == Some(ViewKind::Plain)
    }

    /// What messages call it.
    pub fn kind_name(&self) -> &'static str {
        self.view_kind().map_or("table", ViewKind::name)
    }
}

/// Foreign keys, from the child's side and from the parent's.
impl TableDescriptor {
    pub fn foreign_key(&self, oid: u32) -> Option<&ForeignKey> {
        self.foreign_keys.iter().find(|key| key.oid == oid)
    }

    /// Whether the table is the child or the parent of a foreign key.
    pub fn has_references(&self) -> bool {
        self.enforced_foreign_keys().next().is_some()
            || !self.referenced_by.is_empty()
            || !self.referenced_above().is_empty()
    }

    /// The indexes that make these columns a key to refer to, those that are still being built included. The columns may come
    /// in any order, and may name the region of a REGIONAL BY ROW table beside those of the index.
    pub fn key_indexes(&self, column_ids: &[u32]) -> impl Iterator<Item = &IndexDescriptor> {
        self.all_indexes()
            .filter(|index| index.is_always_unique() && index.is_named())
            .filter(|index| index.is_total() && !index.is_exclusion)
            .filter(|index| index.columns.iter().all(|key| self.has_column_equality(key)))
            .filter(move |index| {
                let declared = || index.columns.iter().map(IndexColumn::declared_column_id);
                declared().all(|id| column_ids.contains(&id))
                    && column_ids
                        .iter()
                        .all(|id| *id == index.region_column_id || declared().any(|d| d == *id))
            })
    }
}
