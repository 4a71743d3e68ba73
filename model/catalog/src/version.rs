//! The cluster's version, and the gate that holds new features back until an upgrade is finished.
//!
//! During a rolling upgrade, binaries of the previous release run beside this one. They skip the fields of a descriptor that they do
//! not know, and lose them when they rewrite it. So a [`Feature`] is refused until the cluster's version has been raised, which
//! happens only when no such binary runs any more.
//!
//! The catalog holds the version in a descriptor of its own, in a format that the previous release refuses to load.

use crate::descriptor::{ClusterDescriptor, Descriptor, DescriptorKind, IndexDescriptor, TableDescriptor};
use crate::job::{JobDetails, ServiceKind};
use crate::{CatalogError, reserved, rights};
use datum::{Release, TypeId};
use std::fmt;

/// `major.minor` of the oldest release whose binaries may run in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterVersion {
    pub major: u32,
    pub minor: u32,
}

/// Something that binaries of an earlier release would misread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    AdminOption,
    PredefinedRoles,
    RevokeFromOwner,
    DatabaseConnectionLimit,
    /// Older routers would accept connections to such a database.
    AllowConnections,
    /// Older routers would leave these columns out of a change stream.
    PublishedHiddenColumns,
    ForeignKeys,
    /// Locks that are weaker than FOR UPDATE, and reads that only ask whether a row exists.
    LockStrengths,
    AlterColumnType,
    IndexComments,
    /// If a router of 0.1 takes the column's job back, it leaves the index without its column.
    IndexOnNewColumn,
    /// Functions and syntax in a stored expression, which every router that writes the table must be able to bind.
    NewExpressions,
    /// As `NewExpressions`, for what 0.3 added.
    ExpressionsOf0_3,
    NetworkTypes,
    OperatorClasses,
    /// Older cells would call an election in a sleeping range, and keep the replicas of a removed domicile.
    IdleRanges,
    /// Locks and waits by object, rows for names, and jobs that work for an open transaction.
    IndependentChanges,
    /// Routers rely on the rows that say which descriptors mention something. Older ones do not write them.
    MentionRows,
    /// Requests, commands and transaction records that make commits and bulk writes cheaper.
    FastWrites,
    /// Ingested blocks of more than 8 MiB, which older cells refuse, and rows of more than 64 MiB, which older routers cannot back up.
    LargestRows,
    /// The mark of `setval(s, n, false)` in a counter, which older routers cannot draw from. Until then `n` is stored without it,
    /// unless no bigint comes before it: those routers draw nothing from such a sequence either way.
    UncalledSequences,

    /// Tables that are cut at the same keys, and indexes with buckets.
    TablesTogether,

    /// READ COMMITTED and REPEATABLE READ as levels of their own.
    WeakIsolation,

    /// Indexes with expressions, conditions, included columns or other rules of uniqueness.
    ComputedIndexes,

    /// Columns of the types jsonb and jsonpath.
    Jsonb,

    Views,

    AdvisoryLocks,
    /// Older routers would let their statements past such a lock.
    TableLocks,
    /// The functions of an extension get into stored expressions only through it.
    Extensions,
    /// Older routers would let every role call such a function.
    ExtensionPrivileges,
    DefaultPrivileges,

    CompositeTypes,
    /// Collations of attributes, and comments on attributes and on the constraints of domains.
    PartsOfTypes,
    NestedArrays,
    /// Older routers would not check the bounds.
    RangesOverDomains,

    RangeTypes,
    StatisticsObjects,
    StatisticsComments,
    /// Earlier releases accept them and keep nothing, and so does this one until the upgrade is finished.
    StorageOptions,

    TimeAndBitTypes,
    /// Columns of tid, xid8 and the types of snapshots.
    PackedTypes,
    /// Stored values of `tid` that have more than 48 bits.
    LongTids,

    Collations,

    RowSecurity,
    UsagePrivileges,
    StoredSettings,
    RoleAttributes,
    PredefinedRolesOf0_7,
    /// On objects other than tables, their parts, and extensions.
    ObjectComments,

    Partitions,
    /// Older routers would route rows by the bytes of such a key.
    CollatedPartitions,
    /// Older routers would compare rows with bounds that lack their type.
    CompositePartitionKeys,
    /// Foreign keys that refer to a partitioned table.
    ReferencedPartitions,

    PreparedTransactions,
    /// Older routers would commit such a transaction without a new version of the catalog, and take its locks for abandoned.
    PreparedChanges,

    ReplicatedLocks,
    /// `ResolveIntent::kept`. Older cells would end the lock.
    WeakenedLocks,
    /// Older routers do not tell what their clocks read earlier, so a snapshot would move for every commit that follows it closely.
    EarlierClocks,

    /// `Changes::keeps_references`, and the data files of format 3 that result from it. Older routers could not restore them.
    BackupReferences,
    /// Unique keys behind a border that contain the inputs of a computed region. Older routers would not check them while rows move.
    DeterminingKeys,
    /// Functions, operators and types that older routers could not bind in a definition.
    BuiltInsOf0_11,
    /// `TableDescriptor::logs_changes`. Older routers would write no log, and older cells could not read its carrier.
    ChangeLogs,
    /// `PolicyModuleDescriptor::homes`. Older routers would drop them from the descriptor.
    SuperRegionHomes,
    /// Older routers would send none of its rows.
    SuperRegionPublications,
    /// An older router that adopts the job would delete the whole series.
    DropOlderBackups,
    /// `Partitioning::by_row`. Older routers would create partitions without it.
    PartitionsByRow,
    /// The mark of `catalog::strict`. Older routers would compute other values.
    StrictExpressions,
    /// `TableStorage::is_unlogged`. Older routers would drop it, and publish the table.
    UnloggedTables,
    /// `Rules::is_ascii`. Older routers would drop it, and fill indexes by the case of all of Unicode.
    AsciiCollations,
    /// `xmin` and `ctid` rest on the stamps of rows. Until then they must be the same as through an older router.
    VersionIdentity,
    /// `IndexDescriptor::without_overlaps` and `ForeignKey::has_period`. Older routers would compare periods for equality.
    TemporalKeys,
    /// Exclusion constraints and NOT VALID foreign keys of a partitioned table. Older routers would not pass them on as they are.
    PartitionedConstraints,
    /// `Subscription::failover`. Older routers would drop it from the descriptor.
    FailoverSlots,
    /// The predefined role `pg_read_verifiers`, which older routers lack.
    VerifierReaders,
    /// `ColumnDescriptor::is_virtual`. Older routers would read NULL.
    VirtualColumns,
    /// `TypeDefinition::not_null_name`. Until then a new domain's constraint gets the default name, as in 0.10.
    DomainNotNullNames,

    /// As `NewExpressions`, for what 0.6 added.
    ExpressionsOf0_6,

    /// As `NewExpressions`, for what 0.7 added. It covers domains, and the queries of views and row-security policies too.
    ExpressionsOf0_7,
    /// As `ExpressionsOf0_7`, for what 0.8 added.
    ExpressionsOf0_8,

    /// Anything that 0.9 has added, by its name in "cannot use ...". The release is one step, so its features need no variants.
    Of0_9(&'static str),
    /// An addition of release 0.10, with the name by which a refusal calls it.
    Of0_10(&'static str),
}

impl Feature {
    /// An older release would drop the field from the descriptor, and spread the rows.
    pub const SUPER_REGIONS: Feature = Feature::Of0_10("super regions");
    pub const TEMPLATES: Feature = Feature::Of0_10("template databases");
    pub const PURGES: Feature = Feature::Of0_10("purges");
    pub const POSTGRES_18: Feature = Feature::Of0_10("POSTGRES_VERSION 18");
    pub const SUBSCRIPTIONS: Feature = Feature::Of0_10("subscriptions");
    pub const SCHEDULER: Feature = Feature::Of0_10("expiry and cron jobs");
    /// The forms of deferrable indexes in which no key is a prefix of another.
    pub const MARKED_KEYS: Feature = Feature::Of0_9("this form of a deferrable key");
    pub const ROUTINES: Feature = Feature::Of0_9("functions and procedures");
    pub const COLUMNAR_COPIES: Feature = Feature::Of0_9("columnar copies");
    pub const RESHARDING: Feature = Feature::Of0_9("resharding");
    pub const TENANTS: Feature = Feature::Of0_9("isolated tenants");
    pub const PLANS_OF_MOVES: Feature = Feature::Of0_9("plans of moves");
    pub const BACKUPS: Feature = Feature::Of0_9("backups");

    /// The feature that gates a built-in of `release`, with the name by which a refusal calls it.
    pub fn of_release(release: Release, name: &'static str) -> Option<Feature> {
        match release {
            Release::Earlier => None,
            Release::V0_9 => Some(Feature::Of0_9(name)),
            Release::V0_10 => Some(Feature::Of0_10(name)),
            Release::V0_11 => Some(Feature::BuiltInsOf0_11),
        }
    }

    /// The version that introduced the feature, and its name in "cannot use ...".
    fn definition(self) -> (ClusterVersion, &'static str) {
        match self {
            Feature::AdminOption => (ClusterVersion::V0_2, "WITH ADMIN OPTION"),
            Feature::PredefinedRoles => (ClusterVersion::V0_3, "predefined roles"),
            Feature::RevokeFromOwner => (ClusterVersion::V0_3, "REVOKE from an owner"),
            Feature::DatabaseConnectionLimit => (ClusterVersion::V0_3, "CONNECTION LIMIT of a database"),
            Feature::AllowConnections => (ClusterVersion::V0_11, "ALLOW_CONNECTIONS false"),
            Feature::PublishedHiddenColumns => (ClusterVersion::V0_11, "publish_hidden_columns"),
            Feature::ForeignKeys => (ClusterVersion::V0_2, "foreign keys"),
            Feature::LockStrengths => (ClusterVersion::V0_2, "shared row locks"),
            Feature::EarlierClocks => (ClusterVersion::V0_11, "snapshots that keep their uncertainty"),
            Feature::WeakenedLocks => (ClusterVersion::V0_11, "row locks that become weaker"),
            Feature::AlterColumnType => {
                (ClusterVersion::V0_2, "ALTER COLUMN TYPE and other rewrites of a table")
            }
            Feature::IndexComments => (ClusterVersion::V0_2, "comments on indexes and constraints"),
            Feature::IndexOnNewColumn => {
                (ClusterVersion::V0_2, "an index on a column that is still being added")
            }
            Feature::NewExpressions => (ClusterVersion::V0_2, "this expression in a table's definition"),
            Feature::ExpressionsOf0_3 => (ClusterVersion::V0_3, "this expression in a table's definition"),
            Feature::IdleRanges => (ClusterVersion::V0_4, "sleeping and removed ranges"),
            Feature::NetworkTypes => (ClusterVersion::V0_2, "network address types"),
            Feature::OperatorClasses => (ClusterVersion::V0_2, "operator classes"),
            Feature::IndependentChanges => (ClusterVersion::V0_4, "this schema change"),
            Feature::MentionRows => (ClusterVersion::V0_8, "the rows of mentions"),
            Feature::FastWrites => (ClusterVersion::V0_5, "parallel commits and bulk writes"),
            Feature::ChangeLogs => (ClusterVersion::V0_11, "change logs"),
            Feature::LargestRows => (ClusterVersion::V0_11, "rows of this size"),
            Feature::UncalledSequences => (ClusterVersion::V0_8, "sequences that are set but not called"),
            Feature::TablesTogether => (ClusterVersion::V0_6, "distributed, interleaved and hashed tables"),
            Feature::WeakIsolation => (ClusterVersion::V0_6, "weaker isolation levels"),
            Feature::ComputedIndexes => (ClusterVersion::V0_6, "this kind of index"),
            Feature::Jsonb => (ClusterVersion::V0_6, "jsonb in a table's definition"),
            Feature::Views => (ClusterVersion::V0_6, "views"),
            Feature::AdvisoryLocks => (ClusterVersion::V0_6, "advisory locks"),
            Feature::TableLocks => (ClusterVersion::V0_6, "this mode of LOCK TABLE"),
            Feature::Extensions => (ClusterVersion::V0_6, "this extension"),
            Feature::ExtensionPrivileges => (ClusterVersion::V0_11, "privileges on functions of extensions"),
            Feature::DefaultPrivileges => (ClusterVersion::V0_6, "default privileges"),
            Feature::CompositeTypes => (ClusterVersion::V0_6, "domains and composite types"),
            Feature::PartsOfTypes => (ClusterVersion::V0_7, "this comment or collation in a type"),
            Feature::RangesOverDomains => (ClusterVersion::V0_7, "a range type over a domain"),
            Feature::NestedArrays => (ClusterVersion::V0_7, "arrays of a domain over an array"),
            Feature::StatisticsObjects => (ClusterVersion::V0_6, "CREATE STATISTICS"),
            Feature::StatisticsComments => (ClusterVersion::V0_7, "COMMENT ON STATISTICS"),
            Feature::StorageOptions => (ClusterVersion::V0_7, "storage options"),
            Feature::RangeTypes => (ClusterVersion::V0_6, "range types and exclusion constraints"),
            Feature::TimeAndBitTypes => (ClusterVersion::V0_6, "this type or shape of array"),
            Feature::PackedTypes => (ClusterVersion::V0_7, "this type"),
            Feature::LongTids => (ClusterVersion::V0_8, "a stored tid of more than 48 bits"),
            Feature::Collations => (ClusterVersion::V0_6, "collations"),
            Feature::RowSecurity => (ClusterVersion::V0_6, "row-level security and privileges on columns"),
            Feature::UsagePrivileges => (ClusterVersion::V0_7, "privileges on types and languages"),
            Feature::StoredSettings => (ClusterVersion::V0_7, "this setting of a role or a database"),
            Feature::RoleAttributes => (ClusterVersion::V0_7, "REPLICATION and VALID UNTIL"),
            Feature::PredefinedRolesOf0_7 => (ClusterVersion::V0_7, "this predefined role"),
            Feature::ObjectComments => (ClusterVersion::V0_6, "comments on this kind of object"),
            Feature::Partitions => (ClusterVersion::V0_6, "partitioned tables"),
            Feature::CollatedPartitions => (ClusterVersion::V0_7, "a partition key under this collation"),
            Feature::CompositePartitionKeys => (ClusterVersion::V0_8, "a partition key of a composite type"),
            Feature::ReferencedPartitions => (ClusterVersion::V0_7, "a foreign key to a partitioned table"),
            Feature::PreparedTransactions => (ClusterVersion::V0_6, "prepared transactions"),
            Feature::PreparedChanges => {
                (ClusterVersion::V0_8, "PREPARE TRANSACTION after a schema change or with locks")
            }
            Feature::ReplicatedLocks => (ClusterVersion::V0_6, "replicated row locks"),
            Feature::BackupReferences => (ClusterVersion::V0_11, "references to large values in backups"),
            Feature::DeterminingKeys => (ClusterVersion::V0_11, "keys that determine their region"),
            Feature::BuiltInsOf0_11 => (ClusterVersion::V0_11, "this built-in in a definition"),
            Feature::SuperRegionPublications => (ClusterVersion::V0_11, "a publication of a super region"),
            Feature::SuperRegionHomes => {
                (ClusterVersion::V0_11, "a super region's name in the settings of a policy")
            }
            Feature::PartitionsByRow => {
                (ClusterVersion::V0_11, "REGIONAL BY ROW or RESIDENCY on a partitioned table")
            }
            Feature::VerifierReaders => (ClusterVersion::V0_11, "pg_read_verifiers"),
            Feature::FailoverSlots => (ClusterVersion::V0_11, "the option failover of a subscription"),
            Feature::VirtualColumns => (ClusterVersion::V0_11, "virtual generated columns"),
            Feature::DomainNotNullNames => {
                (ClusterVersion::V0_11, "a name for the NOT NULL constraint of a domain")
            }
            Feature::TemporalKeys => (ClusterVersion::V0_11, "WITHOUT OVERLAPS and PERIOD"),
            Feature::PartitionedConstraints => {
                (ClusterVersion::V0_11, "this constraint on a partitioned table")
            }
            Feature::AsciiCollations => (ClusterVersion::V0_11, "LC_CTYPE C"),
            Feature::VersionIdentity => (ClusterVersion::V0_11, "the version identity of rows"),
            Feature::UnloggedTables => (ClusterVersion::V0_11, "unlogged tables"),
            Feature::StrictExpressions => (ClusterVersion::V0_11, "stored expressions that obey collations"),
            Feature::DropOlderBackups => (ClusterVersion::V0_11, "DROP BACKUP SERIES ... BEFORE"),
            Feature::ExpressionsOf0_6 => (ClusterVersion::V0_6, "this expression in a table's definition"),
            Feature::ExpressionsOf0_7 => (ClusterVersion::V0_7, "this expression in a definition"),
            Feature::ExpressionsOf0_8 => (ClusterVersion::V0_8, "this expression in a definition"),
            Feature::Of0_9(name) => (ClusterVersion::V0_9, name),
            Feature::Of0_10(name) => (ClusterVersion::V0_10, name),
        }
    }
}

/// The gated features that a descriptor uses.
pub fn descriptor_features(kind: &DescriptorKind) -> Vec<Feature> {
    let mut used = match kind {
        DescriptorKind::Table(table) => table_features(table),
        DescriptorKind::Enum(ty) if ty.definition.is_some() => vec![Feature::CompositeTypes],
        DescriptorKind::Role(role) if rights::has_admin_option(role) => vec![Feature::AdminOption],
        DescriptorKind::Routine(_) => vec![Feature::ROUTINES],
        _ => Vec::new(),
    };
    if kind.stored_expressions().into_iter().any(|sql| crate::strict::is_strict(sql)) {
        used.push(Feature::StrictExpressions);
    }
    if let DescriptorKind::Database(database) = kind {
        used.extend((!database.extensions.is_empty()).then_some(Feature::Extensions));
        used.extend(
            (!database.collations.is_empty() || database.locale.is_some()).then_some(Feature::Collations),
        );
        let mut collations = database.locale.as_deref().into_iter().chain(&database.collations);
        used.extend(collations.any(|own| own.rules.is_ascii).then_some(Feature::AsciiCollations));
        used.extend((!database.search_objects.is_empty()).then_some(Feature::Of0_9("text search")));
        let extensions = database.extensions.iter().filter_map(|own| datum::extensions::by_name(&own.name));
        used.extend(extensions.filter_map(|own| Feature::of_release(own.since, "this extension")));
        used.extend((!database.default_privileges.is_empty()).then_some(Feature::DefaultPrivileges));
        if database.survival_goal() == kv::SurvivalGoal::ZoneAndNode {
            used.push(Feature::Of0_9("SURVIVE ZONE AND NODE FAILURE"));
        }
        used.extend((!database.super_regions.is_empty()).then_some(Feature::SUPER_REGIONS));
        used.extend((!database.publications.is_empty()).then_some(Feature::Of0_10("publications")));
        used.extend(database.logs_all_changes.then_some(Feature::ChangeLogs));
        used.extend((!database.earlier_publications.is_empty()).then_some(Feature::ChangeLogs));
        used.extend(database.connection_limit.map(|_| Feature::DatabaseConnectionLimit));
        used.extend(database.refuses_connections.then_some(Feature::AllowConnections));
        let mut named =
            database.publications.iter().filter_map(|own| database.super_region_named(&own.region));
        used.extend(named.next().map(|_| Feature::SuperRegionPublications));
        if database.extensions.iter().any(|extension| !extension.function_grants.is_empty()) {
            used.push(Feature::ExtensionPrivileges);
        }
        used.extend(database.is_template.then_some(Feature::TEMPLATES));
        if database.publications.iter().any(|own| own.has_hidden_columns) {
            used.push(Feature::PublishedHiddenColumns);
        }
        used.extend(database.purge_every_seconds.map(|_| Feature::PURGES));
        used.extend(database.postgres_version().is_18().then_some(Feature::POSTGRES_18));
        used.extend((!database.subscriptions.is_empty()).then_some(Feature::SUBSCRIPTIONS));
        if database.subscriptions.iter().any(|own| own.failover.is_some()) {
            used.push(Feature::FailoverSlots);
        }
        if !database.other_language_grants.is_empty() {
            used.push(Feature::Of0_9("privileges on this language"));
        }
    }
    if let DescriptorKind::Enum(ty) = kind {
        let mut columns = ty.definition.iter().flat_map(|definition| &definition.columns);
        used.extend(columns.any(has_packed_type).then_some(Feature::PackedTypes));
        used.extend(ty.has_gated_parts().then_some(Feature::PartsOfTypes));
    }
    used.extend(crate::types::has_nested_array(kind).then_some(Feature::NestedArrays));
    let names_isolation = match kind {
        DescriptorKind::Database(database) => !database.default_isolation.is_empty(),
        DescriptorKind::Role(role) => !role.default_isolation.is_empty(),
        _ => false,
    };
    used.extend(rights::is_fine_grained(kind).then_some(Feature::RowSecurity));
    used.extend(kind.comment().map(|_| Feature::ObjectComments));
    used.extend(names_isolation.then_some(Feature::WeakIsolation));
    used.extend(rights::predefined::are_named_in(kind).then_some(Feature::PredefinedRoles));
    used.extend(rights_features(kind));
    if matches!(kind, DescriptorKind::Enum(ty) if ty.definition.iter().any(|own| !own.not_null_name.is_empty()))
    {
        used.push(Feature::DomainNotNullNames);
    }
    used.extend(Feature::of_release(newest_type(kind), "this type"));
    used.extend(names_system_row(kind).then_some(Feature::Of0_10("the row type of a system catalog")));
    used
}

fn names_system_row(kind: &DescriptorKind) -> bool {
    match kind {
        DescriptorKind::Routine(routine) => routine.named_types().any(TypeId::is_system_row),
        DescriptorKind::Enum(ty) => {
            ty.definition.iter().flat_map(|own| own.named_types()).any(TypeId::is_system_row)
        }
        DescriptorKind::Table(table) => {
            let queries = table.kept_conditions().chain(table.view.as_deref());
            queries.flat_map(|query| query.enum_ids()).any(|id| TypeId(id).is_system_row())
        }
        _ => false,
    }
}

/// The latest release among the types of a table's columns, or of the parts of a type.
fn newest_type(kind: &DescriptorKind) -> Release {
    let columns: Vec<&crate::ColumnDescriptor> = match kind {
        DescriptorKind::Table(table) => {
            let converted = table.conversions().map(|assignment| &assignment.column);
            table.shapes().flat_map(|shape| &shape.columns).chain(converted).collect()
        }
        DescriptorKind::Enum(ty) => ty.definition.iter().flat_map(|definition| &definition.columns).collect(),
        _ => Vec::new(),
    };
    columns.iter().map(|column| TypeId(column.type_oid).since()).max().unwrap_or(Release::Earlier)
}

/// The features that releases from 0.7 on have added to roles and privileges.
fn rights_features(kind: &DescriptorKind) -> Vec<Feature> {
    let mut used = Vec::new();
    match kind {
        DescriptorKind::Enum(ty) if ty.usage_grants.is_some() => used.push(Feature::UsagePrivileges),
        DescriptorKind::Database(database) => {
            let mut defaults = database.default_privileges.iter().map(|set| set.kind());
            if database.language_grants.is_some()
                || defaults.any(|kind| kind == rights::defaults::DefaultsFor::Types)
            {
                used.push(Feature::UsagePrivileges);
            }
            used.extend((!database.settings.is_empty()).then_some(Feature::StoredSettings));
        }
        DescriptorKind::Role(role) => {
            used.extend((!role.settings.is_empty()).then_some(Feature::StoredSettings));
            used.extend(role.access.is_some().then_some(Feature::Of0_10("login rules and token providers")));
            used.extend(role.declaration.is_some().then_some(Feature::Of0_10("RECORD DECLARATION")));
            if role
                .settings
                .iter()
                .any(|own| own.database_id == crate::descriptor::StoredSetting::WHOLE_CLUSTER)
            {
                used.push(Feature::Of0_10("audit settings of the whole cluster"));
            }
            used.extend(
                role.has_membership_options().then_some(Feature::Of0_10("INHERIT and SET of a membership")),
            );
            used.extend(
                (role.replication || role.valid_until_micros.is_some()).then_some(Feature::RoleAttributes),
            );
        }
        _ => {}
    }
    used.extend(rights::predefined::are_newer_named_in(kind).then_some(Feature::PredefinedRolesOf0_7));
    let named = rights::predefined::roles_named_in(kind);
    used.extend(named.contains(&rights::predefined::MAINTAIN).then_some(Feature::Of0_10("pg_maintain")));
    used.extend(named.contains(&rights::predefined::READ_VERIFIERS).then_some(Feature::VerifierReaders));
    used
}

fn table_features(table: &TableDescriptor) -> Vec<Feature> {
    /// cidr, macaddr8, macaddr and inet, each with its array type.
    const NETWORK_TYPES: [u32; 8] = [650, 651, 774, 775, 829, 1040, 869, 1041];
    /// jsonb and jsonpath, each with its array type.
    const JSONB_TYPES: [u32; 4] = [3802, 3807, 4072, 4073];

    let mut used = Vec::new();
    if !table.index_comments.is_empty() || !table.constraint_comments.is_empty() {
        used.push(Feature::IndexComments);
    }
    if table.lends_row_type || table.enums.iter().any(|used| used.definition.is_some()) {
        used.push(Feature::CompositeTypes);
    }
    if table.has_references() {
        used.push(Feature::ForeignKeys);
    }
    used.extend(table.columns.iter().any(|column| column.is_virtual).then_some(Feature::VirtualColumns));
    used.extend(table.temporal_keys().next().map(|_| Feature::TemporalKeys));
    if table.is_partitioned() && table.indexes.iter().any(|index| index.is_exclusion) {
        used.push(Feature::PartitionedConstraints);
    }
    used.extend(table.logs_changes.then_some(Feature::ChangeLogs));
    used.extend(table.is_unlogged().then_some(Feature::UnloggedTables));
    used.extend((!table.triggers.is_empty()).then_some(Feature::Of0_9("triggers")));
    if table.checks.iter().any(|check| check.not_enforced)
        || table.foreign_keys.iter().any(|key| key.not_enforced)
    {
        used.push(Feature::Of0_10("NOT ENFORCED"));
    }
    if table.all_routine_copies().any(|copies| copies.is_extended) {
        used.push(Feature::Of0_10("this function in a key or a generated column"));
    }
    used.extend(
        table.indexes.iter().any(|index| index.is_invalid()).then_some(Feature::Of0_10("invalid indexes")),
    );
    if table.has_unresolved_routines() {
        used.push(Feature::Of0_10("a function that names a missing object in a key or a generated column"));
    }
    if table.is_residency_within_super_region
        || table.residency_change.as_ref().is_some_and(|change| change.is_within_super_region)
    {
        used.push(Feature::Of0_10("RESIDENCY ... WITHIN SUPER REGION"));
    }
    used.extend(table.has_columnar_copy().then_some(Feature::COLUMNAR_COPIES));
    used.extend(table.cell_class().map(|_| Feature::Of0_9("classes of cells")));
    if table.voter_wish().copies > 0 || table.all_indexes().any(|index| index.wish.is_some()) {
        used.push(Feature::Of0_9("SET COPIES, and the class of an index"));
    }
    if !table.disabled_foreign_keys.is_empty() {
        used.push(Feature::Of0_9("DISABLE TRIGGER ALL"));
    }
    if table.columns.iter().any(|column| NETWORK_TYPES.contains(&column.type_oid)) {
        used.push(Feature::NetworkTypes);
    }
    let converted = table.conversions().map(|assignment| &assignment.column);
    if table
        .shapes()
        .flat_map(|shape| &shape.columns)
        .chain(converted)
        .any(|column| JSONB_TYPES.contains(&column.type_oid))
    {
        used.push(Feature::Jsonb);
    }
    used.extend((!table.defined_statistics.is_empty()).then_some(Feature::StatisticsObjects));
    if table.defined_statistics.iter().any(|object| object.comment.is_some()) {
        used.push(Feature::StatisticsComments);
    }
    used.extend(table.has_storage_options().then_some(Feature::StorageOptions));
    used.extend(table.expiry().map(|_| Feature::SCHEDULER));
    if crate::range_types::are_used_by(table) {
        used.push(Feature::RangeTypes);
    }
    let converted = table.conversions().map(|assignment| &assignment.column);
    if table.shapes().flat_map(|shape| &shape.columns).chain(converted).any(has_new_type_or_shape) {
        used.push(Feature::TimeAndBitTypes);
    }
    let converted = table.conversions().map(|assignment| &assignment.column);
    if table.shapes().flat_map(|shape| &shape.columns).chain(converted).any(has_packed_type) {
        used.push(Feature::PackedTypes);
    }
    if table.all_indexes().flat_map(|index| &index.columns).any(|key| key.operator_class != 0) {
        used.push(Feature::OperatorClasses);
    }
    let keys = table.all_indexes().flat_map(|index| &index.columns).map(|key| key.collation_id);
    let columns = table.columns.iter().chain(table.conversions().map(|assignment| &assignment.column));
    if keys.chain(columns.map(|column| column.collation_id)).any(|id| id != 0) {
        used.push(Feature::Collations);
    }
    if table.partitioning.as_ref().is_some_and(|by| !by.sort_keys.is_empty()) {
        used.push(Feature::CollatedPartitions);
    }
    used.extend(table.has_composite_partition_key().then_some(Feature::CompositePartitionKeys));
    if crate::index::has_gated_index(table) {
        used.push(Feature::ComputedIndexes);
    }
    if table.occupied_indexes().any(|index| index.key_form() != crate::index::KeyForm::Plain) {
        used.push(Feature::MARKED_KEYS);
    }
    let is_arranged = |index: &IndexDescriptor| {
        let has_descending_key = index.constraint && index.columns.iter().any(|key| key.descending);
        index.buckets.is_some() || index.together.is_some() || has_descending_key
    };
    if table.all_indexes().chain(table.other_indexes()).any(is_arranged) {
        used.push(Feature::TablesTogether);
    }
    used.extend(table.is_in_inheritance_tree().then_some(Feature::Of0_10("table inheritance")));
    if table.is_in_partition_tree() {
        used.push(Feature::Partitions);
    }
    if table.is_partitioned() && !table.referenced_by.is_empty() {
        used.push(Feature::ReferencedPartitions);
    }
    if table.view.is_some() || !table.used_by_views.is_empty() {
        used.push(Feature::Views);
    }
    if table.rewrite.is_some() {
        used.push(Feature::AlterColumnType);
    }
    used.extend(table.reshard().map(|_| Feature::RESHARDING));
    if table.primary.policy_column_id() != 0 && table.primary.together.is_some() {
        used.push(Feature::Of0_9("SHARD BY in a group of tables"));
    }
    used
}

fn has_packed_type(column: &crate::ColumnDescriptor) -> bool {
    TypeId(column.type_oid).holds_packed_values()
}

fn has_new_type_or_shape(column: &crate::ColumnDescriptor) -> bool {
    let missing =
        column.missing_value.as_ref().and_then(|bytes| datum::value_format::decode(&mut &bytes[..]).ok());
    TypeId(column.type_oid).is_time_or_bit_type()
        || TypeId(column.type_oid).holds_system_values()
        || matches!(missing, Some(datum::Datum::Array(array)) if array.is_multidimensional())
}

/// The gated feature that a job belongs to. Any router may adopt a job, so all of them must know its kind.
pub fn job_feature(details: &JobDetails) -> Option<Feature> {
    match details {
        JobDetails::ValidateForeignKey(_) => Some(Feature::ForeignKeys),
        JobDetails::BuildIndex(_)
        | JobDetails::AdvanceColumn(_)
        | JobDetails::Validate(_)
        | JobDetails::DropIndex(_)
        | JobDetails::ChangeRegion(_)
        | JobDetails::PlaceRows(_)
        | JobDetails::ReplaceModule(_) => None,
        JobDetails::FitRows(_) | JobDetails::ConvertRows(_) => Some(Feature::IndependentChanges),
        JobDetails::RewriteTables(_) => Some(Feature::AlterColumnType),
        JobDetails::RebuildKeys(_) => Some(Feature::MARKED_KEYS),
        JobDetails::ReshardTables(_) => Some(Feature::RESHARDING),
        JobDetails::BuildCopies(_) => Some(Feature::COLUMNAR_COPIES),
        JobDetails::MoveReplicas(_) => Some(Feature::SUPER_REGIONS),
        JobDetails::Service(job) => Some(match job.kind() {
            ServiceKind::Backup => Feature::Of0_9("this kind of job"),
            ServiceKind::Purge => Feature::PURGES,
            ServiceKind::Subscription => Feature::SUBSCRIPTIONS,
            ServiceKind::Scheduler => Feature::SCHEDULER,
        }),
    }
}

impl ClusterVersion {
    pub const V0_1: ClusterVersion = ClusterVersion { major: 0, minor: 1 };
    pub const V0_2: ClusterVersion = ClusterVersion { major: 0, minor: 2 };
    pub const V0_3: ClusterVersion = ClusterVersion { major: 0, minor: 3 };
    pub const V0_4: ClusterVersion = ClusterVersion { major: 0, minor: 4 };
    pub const V0_5: ClusterVersion = ClusterVersion { major: 0, minor: 5 };
    pub const V0_6: ClusterVersion = ClusterVersion { major: 0, minor: 6 };
    pub const V0_7: ClusterVersion = ClusterVersion { major: 0, minor: 7 };
    pub const V0_8: ClusterVersion = ClusterVersion { major: 0, minor: 8 };
    pub const V0_9: ClusterVersion = ClusterVersion { major: 0, minor: 9 };
    pub const V0_10: ClusterVersion = ClusterVersion { major: 0, minor: 10 };
    pub const V0_11: ClusterVersion = ClusterVersion { major: 0, minor: 11 };
    /// The version of this binary: new clusters begin with it, and a finished upgrade raises a cluster to it.
    pub const CURRENT: ClusterVersion = ClusterVersion::V0_11;

    /// Reads `major.minor` from the start of a version such as `0.2` or `0.2.1`.
    pub fn parse(text: &str) -> Option<ClusterVersion> {
        let mut parts = text.split('.');
        Some(ClusterVersion { major: parts.next()?.parse().ok()?, minor: parts.next()?.parse().ok()? })
    }

    /// Whether every binary in a cluster of this version understands the feature.
    pub fn allows(self, feature: Feature) -> bool {
        self >= feature.definition().0
    }

    /// Refuses a feature that this version does not allow.
    ///
    /// # Errors
    /// `UpgradeNotFinished`: an administrator has to finish the upgrade first.
    pub fn require(self, feature: Feature) -> Result<(), CatalogError> {
        if self.allows(feature) {
            return Ok(());
        }
        let (needed, feature) = feature.definition();
        Err(CatalogError::UpgradeNotFinished {
            feature,
            needed: needed.to_string(),
            cluster: self.to_string(),
        })
    }

    /// Passes a descriptor through the gate, and gives it the format that a cluster of this version stores.
    ///
    /// # Errors
    /// As `require`.
    pub fn admit(self, id: u32, kind: DescriptorKind) -> Result<Descriptor, CatalogError> {
        descriptor_features(&kind).into_iter().try_for_each(|feature| self.require(feature))?;
        Ok(Descriptor { format: self.descriptor_format(), ..Descriptor::new(id, kind) })
    }

    /// The descriptor that records this version in the catalog.
    pub fn descriptor(self) -> Descriptor {
        let kind = DescriptorKind::Cluster(ClusterDescriptor { major: self.major, minor: self.minor });
        Descriptor { format: self.descriptor_format(), ..Descriptor::new(reserved::CLUSTER_ID, kind) }
    }

    fn descriptor_format(self) -> u32 {
        if self >= ClusterVersion::V0_2 { 2 } else { 1 }
    }
}

/// A catalog that records no version was written by 0.1.
impl Default for ClusterVersion {
    fn default() -> ClusterVersion {
        ClusterVersion::V0_1
    }
}

impl From<ClusterDescriptor> for ClusterVersion {
    fn from(stored: ClusterDescriptor) -> ClusterVersion {
        ClusterVersion { major: stored.major, minor: stored.minor }
    }
}

impl fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}
