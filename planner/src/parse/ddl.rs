//! Statements that the router carries out itself: schema changes, roles and grants, transactions and session settings.
//! Names are checked for form only; the router looks them up inside its own transaction.

pub mod backup;
pub mod publication;
pub mod search;
pub mod subscription;
mod session;
mod table;
pub(super) mod routine;

pub use session::{Discard, FetchCount, IsolationLevel, Session, SetValue, TransactionModes};
pub use table::{
    AlterTable, ColumnDef, ColumnarReplicas, ConstraintChange, ConstraintMode, CreateIndex, CreateTable,
    CreateTableAs, ForeignKeyDef, Generation, Identity, IndexColumnDef, IndexKey, NotNullDef, OnCommit,
    TableConstraint, TriggerSwitch, Triggers, WrittenExpr,
};

use super::ast::{Expr, Statement};
use super::collation::{CollationStatement, LocaleOptions};
use super::extension::{AlterExtension, CreateExtension};
use super::storage::IndexAction;
use catalog::rights::MembershipOptions;
use catalog::rights::defaults::DefaultsFor;
use datum::TypeId;
use datum::functions::string_any::quote_ident;

/// The schema of the session's temporary tables, whatever its real name is.
pub const TEMPORARY_SCHEMA: &str = "pg_temp";

/// A name as written: parts that are absent come from the session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObjectName {
    pub database: Option<String>,
    pub schema: Option<String>,
    pub name: String,
    /// Position in the statement, characters from 1.
    pub at: usize,
    /// ONLY stands before it: the partitions of a table are not meant.
    pub only: bool,
}

impl ObjectName {
    /// As SQL spells it, with quotes where it needs them.
    pub fn quoted(&self) -> String {
        let parts = self.database.iter().chain(&self.schema).chain([&self.name]);
        parts.map(|p| quote_ident(p)).collect::<Vec<_>>().join(".")
    }
}

/// Clauses of CREATE DATABASE about where its rows live.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionOptions {
    pub primary: Option<String>,
    pub regions: Vec<String>,
    pub survival: Option<kv::SurvivalGoal>,
    /// PLACEMENT RESTRICTED rather than DEFAULT.
    pub restricted: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegionChange {
    Add {
        name: String,
        if_not_exists: bool,
    },
    Drop {
        name: String,
        if_exists: bool,
    },
    SetPrimary(String),
    Survive(kv::SurvivalGoal),
    Place {
        restricted: bool,
    },
    Super(catalog::super_region::SuperRegionChange),
    /// Gives a database without regions several at once, so that none of them has to hold all voters in between.
    SetFirstRegions {
        primary: String,
        others: Vec<String>,
        survival: Option<kv::SurvivalGoal>,
    },
}

/// LOCALITY of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocalityClause {
    /// `column`: AS; absent: the hidden one.
    ByRow {
        column: Option<String>,
    },
    /// `region`: absent: the primary one.
    ByTable {
        region: Option<String>,
    },
    Global,
}

/// Where the code of a policy module comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PolicyCode {
    Bytes(std::sync::Arc<[u8]>),
    /// One of the modules that come with the program.
    Builtin(String),
    /// A parameter of the statement, counted from 0. The session puts `Bytes` in its place.
    Parameter(usize),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicySource {
    pub code: PolicyCode,
    /// Each name once. `None`: those of before, if the module takes the place of another.
    pub settings: Option<Vec<(String, String)>>,
}

/// A policy module over columns of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyCall {
    pub module: String,
    pub columns: Vec<String>,
    pub at: usize,
    /// RESIDENCY ... WITHIN SUPER REGION.
    pub is_within_super_region: bool,
}

impl std::fmt::Display for ObjectName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(d) = &self.database {
            write!(f, "{d}.")?;
        }
        if let Some(s) = &self.schema {
            write!(f, "{s}.")?;
        }
        f.write_str(&self.name)
    }
}

#[derive(Clone, Debug)]
pub struct PurgeDatabase {
    pub database: String,
    /// The statement does not wait for the job.
    pub is_detached: bool,
}

/// ANALYZE or VACUUM.
#[derive(Clone, Debug)]
pub struct Analyze {
    pub is_vacuum: bool,
    /// Whether it gathers statistics.
    pub gathers: bool,
    pub verbose: bool,
    /// Each with the columns that the statement names. Empty: all tables of the database.
    pub tables: Vec<(ObjectName, Vec<String>)>,
}

/// The options that both CREATE and ALTER DATABASE take, as far as a statement gives them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DatabaseOptions {
    pub allows_connections: Option<bool>,
    pub connection_limit: Option<i64>,
    pub is_template: Option<bool>,
}

#[derive(Clone, Debug)]
pub struct CreateDatabase {
    pub name: String,
    pub if_not_exists: bool,
    pub owner: Option<String>,
    pub encoding: Option<String>,
    pub template: Option<String>,
    pub locale: LocaleOptions,
    pub regions: RegionOptions,
    pub options: DatabaseOptions,
    pub isolation: Option<String>,
    pub postgres_version: Option<datum::PostgresVersion>,
    /// AS OF SYSTEM TIME and WITH NO DATA, which concern the template.
    pub as_of: Option<Expr>,
    pub with_data: bool,
    pub retention: backup::Retention,
}

#[derive(Clone, Debug)]
pub enum Ddl {
    CreateDatabase(Box<CreateDatabase>),
    /// Without a value: RESET.
    AlterDatabaseSet {
        database: String,
        variable: String,
        value: Option<SetValue>,
    },
    /// ALTER DATABASE ... POSTGRES_VERSION.
    SetPostgresVersion {
        database: String,
        version: datum::PostgresVersion,
    },
    /// ALTER DATABASE ... ALLOW_CONNECTIONS, CONNECTION LIMIT and IS_TEMPLATE.
    AlterDatabaseOptions {
        database: String,
        options: DatabaseOptions,
    },
    Purge(PurgeDatabase),
    /// ALTER DATABASE ... SET PURGE EVERY, or without an interval RESET PURGE.
    SchedulePurges {
        database: String,
        every_seconds: Option<u64>,
    },
    /// ALTER DATABASE ... SET (expires = ..., backup = ...).
    RetainDatabase {
        database: String,
        retention: backup::Retention,
    },
    /// ALTER DATABASE ... REGION, SURVIVE, PLACEMENT.
    AlterRegions {
        database: String,
        change: RegionChange,
    },
    DropDatabase {
        name: String,
        if_exists: bool,
        force: bool,
        /// WITH (EXPIRED): a database that has not expired is kept.
        if_expired: bool,
    },
    RenameDatabase {
        name: String,
        to: String,
    },
    /// ALTER DATABASE d RECORD SCRIPT 'name' HASH 'sha256': in the transaction that ran the script.
    RecordScript {
        database: String,
        name: String,
        sha256: String,
    },
    CreateSchema {
        name: String,
        if_not_exists: bool,
        owner: Option<String>,
    },
    /// The session's: it is a CREATE SCHEMA and these statements.
    CreateSchemaWith {
        name: String,
        owner: Option<String>,
        elements: Vec<Statement>,
    },
    DropSchema {
        names: Vec<String>,
        if_exists: bool,
        cascade: bool,
    },
    RenameSchema {
        name: String,
        to: String,
    },
    CreateTable(CreateTable),
    /// The session's: it is a CREATE TABLE and an INSERT.
    CreateTableAs(CreateTableAs),
    DropTable {
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
    },
    AlterTable {
        name: ObjectName,
        if_exists: bool,
        actions: Vec<AlterTable>,
    },
    AlterPartition(super::partitions::AlterPartition),
    Truncate {
        names: Vec<ObjectName>,
        restart_identity: bool,
        cascade: bool,
    },
    View(super::view::ViewStatement),
    Statistics(super::statistics_object::StatisticsStatement),
    RowPolicy(Box<super::row_security::RowPolicyStatement>),
    Trigger(Box<super::triggers::TriggerStatement>),
    CreateIndex(CreateIndex),
    DropIndex {
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
        concurrently: bool,
    },
    AlterIndex {
        name: ObjectName,
        if_exists: bool,
        actions: Vec<IndexAction>,
    },
    RenameIndex {
        name: ObjectName,
        if_exists: bool,
        to: String,
    },
    CreateSequence {
        name: ObjectName,
        if_not_exists: bool,
        is_unlogged: bool,
        options: SequenceOptions,
    },
    AlterSequence {
        name: ObjectName,
        if_exists: bool,
        options: SequenceOptions,
    },
    DropSequence {
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
    },
    RenameSequence {
        name: ObjectName,
        if_exists: bool,
        to: String,
    },
    MoveSequence {
        name: ObjectName,
        if_exists: bool,
        schema: String,
    },
    Type(super::type_statements::TypeStatement),
    Routine(Box<routine::RoutineStatement>),
    CreateEnum {
        name: ObjectName,
        labels: Vec<String>,
    },
    AlterType {
        name: ObjectName,
        action: AlterType,
    },
    DropType {
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
    },
    CreatePolicyModule {
        name: String,
        if_not_exists: bool,
        source: PolicySource,
    },
    /// ALTER POLICY MODULE ... REPLACE.
    ReplacePolicyModule {
        name: String,
        source: PolicySource,
        /// Of the reshard that other shard keys call for.
        pace: super::distribute::Pace,
    },
    Reshard(Box<super::distribute::ReshardStatement>),
    DropPolicyModules {
        names: Vec<String>,
        if_exists: bool,
    },
    CreateRole {
        name: String,
        user: bool,
        if_not_exists: bool,
        options: RoleOptions,
    },
    AlterRole {
        name: String,
        options: RoleOptions,
    },
    /// Without a name: ALL. Without a value: RESET.
    AlterRoleSet {
        name: Option<String>,
        database: Option<String>,
        variable: String,
        value: Option<SetValue>,
    },
    /// ALTER ROLE ... RECORD DECLARATION.
    RecordDeclaration {
        role: String,
        text: Option<String>,
    },
    /// A change of the login rules or of a token provider.
    Access(Box<catalog::access::AccessChange>),
    RenameRole {
        name: String,
        to: String,
    },
    DropRole {
        names: Vec<String>,
        if_exists: bool,
    },
    Grant {
        privileges: Vec<Privilege>,
        on: GrantObject,
        grantees: Vec<String>,
        grant_option: bool,
        granted_by: Option<String>,
    },
    Revoke {
        privileges: Vec<Privilege>,
        on: GrantObject,
        grantees: Vec<String>,
        grant_option_for: bool,
        granted_by: Option<String>,
        cascade: bool,
    },
    AlterDefaultPrivileges(AlterDefaultPrivileges),
    GrantRole {
        roles: Vec<String>,
        members: Vec<String>,
        options: MembershipOptions,
        granted_by: Option<String>,
    },
    RevokeRole {
        roles: Vec<String>,
        members: Vec<String>,
        /// The option that it turns off. `None`: the membership ends.
        option: Option<MembershipOptions>,
    },
    ReassignOwned {
        roles: Vec<String>,
        to: String,
    },
    DropOwned {
        roles: Vec<String>,
        cascade: bool,
    },
    /// ALTER ... OWNER TO.
    Owner {
        object: OwnedObject,
        owner: String,
    },
    Comment {
        on: CommentObject,
        text: Option<String>,
    },
    Analyze(Analyze),
    /// ALTER SYSTEM SET autovacuum.
    SetAutovacuum {
        is_on: bool,
    },
    Collation(CollationStatement),
    Search(search::SearchStatement),
    CreateExtension(CreateExtension),
    AlterExtension {
        name: String,
        action: AlterExtension,
    },
    DropExtension {
        names: Vec<String>,
        if_exists: bool,
        cascade: bool,
    },
    Reindex(super::reindex::Reindex),
    /// `None`: of all tables.
    Cluster(Option<super::storage::Cluster>),
    /// DISCARD TEMP, and the end of a session: its temporary tables go.
    DropTemporary,
    Publication(publication::PublicationStatement),
    /// The part of a statement on a subscription that changes the catalog. It has no syntax of its own.
    Subscription(Box<subscription::SubscriptionChange>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AlterType {
    AddValue { label: String, if_not_exists: bool, place: ValuePlace },
    RenameValue { from: String, to: String },
    Rename { to: String },
    SetSchema { to: String },
}

/// Where a new value of an enum type comes in its order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValuePlace {
    Last,
    Before(String),
    After(String),
}

#[derive(Clone, Debug, PartialEq, Default)]
pub struct SequenceOptions {
    pub ty: Option<TypeId>,
    pub start: Option<i64>,
    pub increment: Option<i64>,
    /// `Some(None)`: NO MINVALUE.
    pub min: Option<Option<i64>>,
    pub max: Option<Option<i64>>,
    pub cache: Option<i64>,
    pub cycle: Option<bool>,
    /// `Some(None)`: OWNED BY NONE.
    pub owned_by: Option<Option<(ObjectName, String)>>,
    /// `Some(None)`: RESTART without a value.
    pub restart: Option<Option<i64>>,
    pub name: Option<ObjectName>,
}

#[derive(Clone, Debug, PartialEq, Default)]
pub struct RoleOptions {
    pub login: Option<bool>,
    pub superuser: Option<bool>,
    pub create_role: Option<bool>,
    pub create_database: Option<bool>,
    pub inherit: Option<bool>,
    pub replication: Option<bool>,
    pub bypass_rls: Option<bool>,
    pub connection_limit: Option<i32>,
    /// `Some(None)`: PASSWORD NULL.
    pub password: Option<Option<String>>,
    pub valid_until: Option<String>,
    pub in_roles: Vec<String>,
    pub members: Vec<String>,
    pub admins: Vec<String>,
    /// ALTER GROUP ... DROP USER.
    pub former_members: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Privilege {
    /// A bit of `catalog::descriptor::privilege`; `u32::MAX`: ALL.
    pub bits: u32,
    /// Column privileges, as written.
    pub columns: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterDefaultPrivileges {
    /// Empty: the current role.
    pub roles: Vec<String>,
    /// Empty: the whole database.
    pub schemas: Vec<String>,
    pub is_grant: bool,
    /// WITH GRANT OPTION, or GRANT OPTION FOR.
    pub grant_option: bool,
    pub privileges: Vec<Privilege>,
    pub kind: DefaultsFor,
    pub grantees: Vec<String>,
}

#[derive(Clone, Debug)]
pub enum GrantObject {
    Tables(Vec<ObjectName>),
    AllTablesInSchemas(Vec<String>),
    Sequences(Vec<ObjectName>),
    AllSequencesInSchemas(Vec<String>),
    Databases(Vec<String>),
    Schemas(Vec<String>),
    Types(Vec<ObjectName>),
    Domains(Vec<ObjectName>),
    Languages(Vec<String>),
    Routines(Vec<routine::RoutineName>),
    AllRoutinesInSchemas(routine::RoutineWord, Vec<String>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnedObject {
    Sequence(ObjectName),
    Type(ObjectName),
    Schema(String),
    Database(String),
}

#[derive(Clone, Debug)]
pub enum CommentObject {
    Table(ObjectName),
    View(catalog::view::ViewKind, ObjectName),
    Column(ObjectName, String),
    /// The table, and the name of its constraint.
    Constraint(ObjectName, String),
    DomainConstraint(ObjectName, String),
    Database(String),
    Schema(String),
    Index(ObjectName),
    Statistics(ObjectName),
    Extension(String),
    Sequence(ObjectName),
    Type(ObjectName),
    Role(String),
    /// The table, and the name of its row-security policy.
    RowPolicy(ObjectName, String),
    Trigger(ObjectName, String),
    PolicyModule(String),
    Routine(routine::RoutineName),
}

/// COPY as written.
#[derive(Clone, Debug)]
pub struct CopyStatement {
    pub source: CopySource,
    /// FROM STDIN rather than TO STDOUT.
    pub from: bool,
    pub options: crate::plan::CopyOptions,
    /// FORCE_QUOTE, FORCE_NOT_NULL, FORCE_NULL by column name; `None`: `*`.
    pub force_quote: Option<Vec<String>>,
    pub force_not_null: Option<Vec<String>>,
    pub force_null: Option<Vec<String>>,
    /// WHERE of COPY FROM.
    pub filter: Option<Expr>,
    pub at: usize,
}

impl CopyStatement {
    /// What stands in the parentheses of `COPY (...) TO`.
    pub fn query(&self) -> Option<&super::ast::Query> {
        match &self.source {
            CopySource::Query(query) => Some(query),
            CopySource::Table { .. } => None,
        }
    }
}

#[derive(Clone, Debug)]
pub enum CopySource {
    Table { name: ObjectName, columns: Vec<(String, usize)> },
    Query(Box<super::ast::Query>),
}

impl Ddl {
    /// The name of the object that the statement creates, if objects of its kind can be temporary.
    pub fn created_name(&mut self) -> Option<&mut ObjectName> {
        use super::type_statements::TypeStatement;
        use routine::RoutineStatement;

        Some(match self {
            Ddl::View(super::view::ViewStatement::Create(view)) => &mut view.name,
            Ddl::Type(TypeStatement::CreateRange(create)) => &mut create.name,
            Ddl::Routine(statement) => match &mut **statement {
                RoutineStatement::Create(create) => &mut create.name,
                RoutineStatement::CreateAggregate(create) => &mut create.name,
                RoutineStatement::CreateOperator(create) => &mut create.name,
                _ => return None,
            },
            Ddl::CreateTable(CreateTable { name, .. })
            | Ddl::CreateTableAs(CreateTableAs { name, .. })
            | Ddl::CreateEnum { name, .. }
            | Ddl::CreateSequence { name, .. }
            | Ddl::Type(
                TypeStatement::CreateDomain { name, .. } | TypeStatement::CreateComposite { name, .. },
            ) => name,
            _ => return None,
        })
    }
}
