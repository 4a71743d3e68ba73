//! Descriptors: versioned, stored in the system domicile, read by every region. They are declared not to be row data;
//! literals in them (defaults, checks, predicates) cross borders.
//!
//! Two-version safety: a change of a table goes through states, and no two live versions are more than one step apart.
//!
//! ```text
//! column, index:  DeleteOnly -> WriteOnly -> (backfill) -> Public          dropping goes the other way
//! ```

mod locality;
mod element;
mod wishes;
mod not_null;
mod table;

pub use crate::grant::{Grant, UsageGrants};
pub use crate::setting::StoredSetting;
pub use element::{ColumnDescriptor, Direction, ElementState, IndexColumn, IndexDescriptor};
pub use locality::{Locality, LocalityKind, Partition};
pub use not_null::NotNullOptions;
pub use table::{ConstraintDescriptor, TableDescriptor};
pub use wishes::{TableWishes, VoterWish};

use crate::policy::PolicyModuleDescriptor;
use crate::routine::RoutineDescriptor;
use datum::{EnumType, TypeId};
use kv::{SurvivalGoal, Timestamp};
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
    #[prost(oneof = "DescriptorKind", tags = "4,5,6,7,8,9,10,30,540")]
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
    #[prost(message, tag = "540")]
    Routine(RoutineDescriptor),
}

/// The cluster's version, stored under `reserved::CLUSTER_ID`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ClusterDescriptor {
    #[prost(uint32, tag = "1")]
    pub major: u32,
    #[prost(uint32, tag = "2")]
    pub minor: u32,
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
    /// Only in a database of PostgreSQL 18, and so not part of `TABLE_ALL`: see `in_version`.
    pub const MAINTAIN: u32 = 1 << 14;
    pub const TABLE_ALL: u32 = INSERT | SELECT | UPDATE | DELETE | TRUNCATE | REFERENCES | TRIGGER;
    pub const COLUMN_ALL: u32 = INSERT | SELECT | UPDATE | REFERENCES;
    pub const SEQUENCE_ALL: u32 = SELECT | UPDATE | USAGE;
    pub const SCHEMA_ALL: u32 = USAGE | CREATE;
    pub const DATABASE_ALL: u32 = CREATE | TEMPORARY | CONNECT;
    /// What PUBLIC may do with a new database.
    pub const DATABASE_PUBLIC: u32 = TEMPORARY | CONNECT;

    /// Returns all privileges of a kind of object in `version`, given those that it has in PostgreSQL 15.
    pub fn in_version(all: u32, version: datum::PostgresVersion) -> u32 {
        if all == TABLE_ALL && version.is_18() { all | MAINTAIN } else { all }
    }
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
    /// PLACEMENT RESTRICTED: rows of a region that is in no super region have no copy elsewhere. To decide where a
    /// value may go, use [`Self::reach`] or [`Self::confines_any`], which also know the super regions.
    #[prost(bool, tag = "10")]
    pub is_placement_restricted: bool,
    /// Sorted by name.
    #[prost(message, repeated, tag = "771")]
    pub super_regions: Vec<SuperRegion>,
    /// Super regions that no longer exist, each with all its former members in `leaving`. Only residency reports use them.
    #[prost(message, repeated, tag = "772")]
    pub dropped_super_regions: Vec<SuperRegion>,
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
    /// ALLOW_CONNECTIONS false.
    #[prost(bool, tag = "91")]
    pub refuses_connections: bool,
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
    #[prost(message, repeated, tag = "360")]
    pub extensions: Vec<crate::extension::InstalledExtension>,
    #[prost(message, repeated, tag = "430")]
    pub collations: Vec<crate::collation::CollationDescriptor>,
    #[prost(message, repeated, tag = "640")]
    pub search_objects: Vec<crate::search::SearchObject>,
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
    /// Who may use the language `sql`.
    #[prost(message, optional, tag = "116")]
    pub language_grants: Option<UsageGrants>,
    /// The same for the other trusted languages, by name.
    #[prost(btree_map = "string, message", tag = "540")]
    pub other_language_grants: BTreeMap<String, UsageGrants>,
    /// The job that still restores it. Until then nobody connects to it or alters it. 0: it is open.
    #[prost(uint64, tag = "641")]
    pub restoring_job_id: u64,
    /// That job has put all rows in, and backups follow them (`standby`).
    #[prost(bool, tag = "642")]
    pub is_on_standby: bool,
    /// IS_TEMPLATE: any role with CREATEDB may clone it, and nobody may drop it.
    #[prost(bool, tag = "643")]
    pub is_template: bool,
    /// The wall time from which any router drops this clone.
    #[prost(uint64, optional, tag = "644")]
    pub expires_ns: Option<u64>,
    /// Backups of the whole cluster skip this clone. It can only change to false, so the rows in a backup never have a gap.
    #[prost(bool, tag = "645")]
    pub is_excluded_from_backups: bool,
    /// PURGE EVERY: the time between the starts of two purges.
    #[prost(uint64, optional, tag = "1880")]
    pub purge_every_seconds: Option<u64>,
    /// Its advisory locks are stored in its primary domicile instead of the system domicile.
    #[prost(bool, tag = "770")]
    pub stores_advisory_locks: bool,
    #[prost(message, repeated, tag = "1100")]
    pub publications: Vec<crate::stored_publication::Publication>,
    /// The intermediate values of `publications` within the last transaction that has changed it, oldest first.
    #[prost(message, repeated, tag = "1211")]
    pub earlier_publications: Vec<crate::stored_publication::EarlierPublications>,
    /// A slot needs the change logs of all tables, whether they are published or not.
    #[prost(bool, tag = "1210")]
    pub logs_all_changes: bool,
    #[prost(message, repeated, tag = "1781")]
    pub subscriptions: Vec<crate::subscription::Subscription>,
    /// See [`Self::postgres_version`].
    #[prost(uint32, tag = "1818")]
    pub stored_version: u32,
}

impl DatabaseDescriptor {
    /// Whether this is a finished clone whose lifetime has ended.
    pub fn has_expired(&self, now_ns: u64) -> bool {
        self.restoring_job_id == 0 && self.expires_ns.is_some_and(|end_ns| end_ns <= now_ns)
    }
}

impl DatabaseDescriptor {
    /// The version of PostgreSQL that the database presents.
    pub fn postgres_version(&self) -> datum::PostgresVersion {
        datum::PostgresVersion::from_stored(self.stored_version)
    }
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

/// A set of regions whose rows have no copy outside the set, under either placement.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SuperRegion {
    #[prost(string, tag = "1")]
    pub name: String,
    /// The members, sorted by name. A region is a member of at most one super region.
    #[prost(string, repeated, tag = "2")]
    pub regions: Vec<String>,
    /// Its own survival goal. Without one, it has the goal of the database.
    #[prost(enumeration = "SurvivalGoal", optional, tag = "3")]
    pub survival: Option<i32>,
    /// Former members, whose disks may still hold bytes of removed replicas.
    #[prost(string, repeated, tag = "4")]
    pub leaving: Vec<String>,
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
    /// The roles in `member_of` that it got WITH INHERIT TRUE while it was NOINHERIT.
    #[prost(uint32, repeated, tag = "118")]
    pub with_inherit: Vec<u32>,
    /// The roles in `member_of` that it got WITH INHERIT FALSE while it was INHERIT.
    #[prost(uint32, repeated, tag = "119")]
    pub without_inherit: Vec<u32>,
    /// The roles in `member_of` that it holds WITH SET FALSE.
    #[prost(uint32, repeated, tag = "120")]
    pub without_set: Vec<u32>,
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
    /// The login rules of the cluster. Only the root role has them, so they are published as a role is.
    #[prost(message, optional, boxed, tag = "1900")]
    pub access: Option<Box<crate::access::AccessConfig>>,
    /// The text of ALTER ROLE ... RECORD DECLARATION, in which a tool notes what it has granted.
    #[prost(string, optional, tag = "1901")]
    pub declaration: Option<String>,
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
    /// The places of new members end in this, so that they differ from those that a repair has lost (`schema::epoch`).
    #[prost(string, tag = "1030")]
    pub place_suffix: String,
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
    /// The name of a domain's NOT NULL constraint. Empty: it has the default name, or none.
    #[prost(string, tag = "1819")]
    pub not_null_name: String,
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
            DescriptorKind::Routine(d) => d.comment.as_ref(),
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

impl DatabaseDescriptor {
    pub fn region(&self, name: &str) -> Option<&DatabaseRegion> {
        self.regions.iter().find(|r| r.name == name)
    }
    /// The `LockTag::domicile_id` of its advisory locks.
    pub fn advisory_domicile_id(&self) -> u32 {
        if self.stores_advisory_locks { self.domicile_id } else { 0 }
    }
    pub fn survival_goal(&self) -> SurvivalGoal {
        SurvivalGoal::try_from(self.survival).unwrap_or(SurvivalGoal::Zone)
    }
}
