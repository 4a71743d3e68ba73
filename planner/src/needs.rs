//! What each statement requires of the role that runs it.
//!
//! No `match` here has a `_` arm, so a new statement does not compile until somebody has said who may run it. The router looks
//! the names up and asks `catalog::rights::may`. Every look-up in a schema also needs USAGE on it.

#![deny(clippy::wildcard_enum_match_arm)]

use crate::parse::ast::Expr;
use crate::parse::collation::{AlterCollation, CollationStatement};
use crate::parse::ddl::backup::BackupStatement;
use crate::parse::ddl::publication::{AlterPublication, ListChange, Objects, PublicationStatement};
use crate::parse::ddl::search::{SearchAction, SearchStatement};
use crate::parse::ddl::{
    AlterTable, AlterType, CommentObject, Ddl, GrantObject, ObjectName, OwnedObject, RoleOptions,
    SequenceOptions, Session, TableConstraint,
};
use crate::parse::distribute::{
    Colocation, Distribution, ReshardAction, ReshardStatement, ReshardTarget, WantedKey,
};
use crate::parse::extension::AlterExtension;
use crate::parse::partitions::PartitionAction;
use crate::parse::reindex::Reindexed;
use crate::parse::routine::{AlterRoutine, RoutineName, RoutineOptions, RoutineStatement, WrittenParameter};
use crate::parse::row_security::RowPolicyAction;
use crate::parse::statistics_object::StatisticsStatement;
use crate::parse::triggers::TriggerAction;
use crate::parse::type_statements::TypeStatement;
use crate::parse::view::ViewStatement;
use crate::plan::{Access, Plan, PlanKind};
use crate::pure::Reads;
use crate::rules::{for_each_rel_mut, node_scalars_mut};
use crate::scalar::Scalar;
use Requirement::*;
use Target::*;
use catalog::locks::LockMode;
use catalog::rights::Dependents;
use catalog::routine::Language;

/// An object as a statement names it.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// A table or a sequence, or else an index.
    Relation(&'a ObjectName),
    /// A table or a view, or else a composite type.
    WithColumns(&'a ObjectName),
    Index(&'a ObjectName),
    Statistics(&'a ObjectName),
    Type(&'a ObjectName),
    Schema(&'a str),
    Database(&'a str),
    CurrentDatabase,
    PolicyModule(&'a str),
    Routine(&'a RoutineName),
    /// The routine whose place CREATE OR REPLACE takes.
    Replaced(&'a ObjectName, &'a [WrittenParameter]),
}

/// One thing that a statement requires. A bare string is the name of a role unless the variant says otherwise.
#[derive(Clone, Copy, Debug)]
pub enum Requirement<'a> {
    /// The privileges that the binder has noted for a table or a sequence.
    Privileges(&'a Access),
    /// SELECT.
    Read(&'a ObjectName),
    /// TRIGGER.
    AddTrigger(&'a ObjectName),
    /// One of the privileges that let a role lock the table in this mode.
    Lock(&'a ObjectName, LockMode),
    /// TRUNCATE, under CASCADE also on the tables that refer to it.
    Truncate(&'a ObjectName, Dependents),
    /// To own the sequences of the same tables.
    RestartIdentity(&'a ObjectName, Dependents),
    /// REFERENCES on some column, unless `parent` means the table that the statement creates.
    Refer {
        parent: &'a ObjectName,
        created: Option<&'a ObjectName>,
    },
    /// USAGE on the language.
    UseLanguage(Language),
    /// Any privilege. The role's grant options decide how much it gives or takes.
    GrantOn(&'a GrantObject),
    /// To be the role that GRANTED BY names for privileges.
    GrantAs(&'a str),
    /// The same for a membership, or to be a superuser.
    GrantRoleAs(&'a str),

    Own(Target<'a>),
    /// In a database of 18, MAINTAIN on the table, or `pg_maintain`. Otherwise to own the object.
    Maintain(Target<'a>),
    /// As `Own`, where the refusal calls any kind of table a relation.
    OwnRelation(&'a ObjectName),
    /// To own the extension of this name.
    OwnExtension(&'a str),
    /// To own the publication of this name.
    OwnPublication(&'a str),
    /// To own the collation. Who drops it may own its schema instead.
    OwnCollation(&'a ObjectName, &'a CollationStatement),
    /// To own the objects of text search that it names. Who drops them may own their schemas instead.
    OwnSearchObjects(&'a SearchStatement),
    /// To own the object or its schema.
    Remove(Target<'a>),
    /// To be a member of the role, which could have created the object itself.
    GiveTo(Target<'a>, &'a str),
    /// To have the privileges of the role whose objects go to `heir`, and of the heir. Without one they are dropped.
    DisposeOf {
        role: &'a str,
        heir: Option<&'a str>,
    },

    /// CREATE on the schema that the new name goes to; for the temporary one, TEMPORARY on the database.
    Create(&'a ObjectName),
    /// The same for the object's schema.
    CreateBeside(Target<'a>),
    /// The same for the schema of this name.
    CreateIn(&'a str),
    /// CREATE on the session's database.
    CreateInDatabase,
    /// The same, if the extension of this name exists and the database does not have it yet.
    CreateExtension(&'a str),
    /// CREATEDB, unless a database has this name already.
    CreateDatabase {
        unless_exists: Option<&'a str>,
    },
    /// To own the database of this name, unless it is marked as a template.
    CopyDatabase(&'a str),
    /// CREATEDB.
    RenameDatabase,
    /// Nothing, as long as the statement changes only temporary objects.
    Temporary,

    CreateRole,
    Become(&'a str),
    ManageRole(&'a str),
    /// To be the role, or to manage it.
    ManageOwnRole(&'a str),
    GrantRole(&'a str),
    /// To be a superuser; the text completes "must be superuser to".
    Superuser(&'static str),
    /// The same, if the role is a superuser.
    OverSuperuser(&'a str, &'static str),
    /// The same, if the role has REPLICATION.
    OverReplicator(&'a str, &'static str),
    /// To set the parameter of this name.
    SetParameter(&'a str),
    /// To store it for a role or a database.
    StoreParameter(&'a str),
    /// To be a superuser, for the settings of the whole cluster, which the root role stores.
    StoreInCluster,
}

/// What a plan requires before it runs.
pub fn of_plan(plan: &Plan) -> Vec<Requirement<'_>> {
    match &plan.kind {
        PlanKind::Query(_)
        | PlanKind::Insert(_)
        | PlanKind::Update(_)
        | PlanKind::Delete(_)
        | PlanKind::CopyFrom(_)
        | PlanKind::CopyTo(_)
        | PlanKind::Call(_)
        | PlanKind::Explain(_) => plan.access.iter().map(Privileges).collect(),
        PlanKind::Session(command) => of_command(command),
        // The router asks `of_change` once it has locked the catalog.
        PlanKind::Ddl(_) | PlanKind::Empty => vec![],
    }
}

/// Whether the rows of a query may depend on the role that fetches them.
pub fn reads_current_role(plan: &Plan) -> bool {
    let PlanKind::Query(query) = &plan.kind else { return false };
    let mut is_of_role = |part: &Scalar| {
        let asks =
            |name: &str| name == "current_user" || name == "pg_has_role" || name.ends_with("_privilege");
        matches!(part, Scalar::Call { function, .. } if asks(function.name))
            || matches!(part, Scalar::Pure { routine, .. } if routine.reads > Reads::Arguments)
    };

    let mut is_found = false;
    let held = plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel));
    for rel in held.chain([&**query]) {
        for_each_rel_mut(&mut rel.clone(), &mut |node| {
            is_found |= node_scalars_mut(node).into_iter().any(|scalar| scalar.any(&mut is_of_role));
        });
    }
    is_found
}

fn of_command(command: &Session) -> Vec<Requirement<'_>> {
    match command {
        Session::LockTable { tables, mode, .. } => tables.iter().map(|name| Lock(name, *mode)).collect(),
        Session::CheckTable { tables } => tables.iter().map(|name| Own(Relation(name))).collect(),
        Session::Split(split) => vec![Own(Relation(&split.relation))],
        // Its query has a proof of its own, and so has the change of each table.
        Session::Citus(_) => vec![],
        Session::Set { name, .. } | Session::Reset { name: Some(name) } => vec![SetParameter(name)],
        Session::Load { .. } => vec![Superuser("load a library")],
        // The replication service asks, because anybody may drop a subscription "if it exists" that does not.
        Session::Subscription(_) => vec![],
        Session::Backup { statement, as_of } => of_backup(statement, as_of.as_ref()),
        // The inner statement has a plan and a proof of its own.
        Session::Prepare { .. }
        | Session::Execute { .. }
        | Session::DeclareCursor { .. }
        | Session::Fetch { .. } => vec![],
        // Each statement of the block has a proof of its own.
        Session::Do { language, .. }
            if language.as_deref().is_none_or(|name| name == Language::Plpgsql.name()) =>
        {
            vec![UseLanguage(Language::Plpgsql)]
        }
        // No other language has blocks, and CALL becomes a plan of another kind.
        Session::Do { .. } | Session::Call(..) => vec![],
        // Only the stored transaction knows its owner, so the router asks when it has read it.
        Session::CommitPrepared { .. } | Session::RollbackPrepared { .. } => vec![],
        // Only the stored job knows its owner, so the router asks when it has read the job.
        Session::ShowJobs
        | Session::PauseJob { .. }
        | Session::ResumeJob { .. }
        | Session::CancelJob { .. } => vec![],
        Session::Begin(_)
        | Session::Commit { .. }
        | Session::Rollback { .. }
        | Session::Savepoint { .. }
        | Session::ReleaseSavepoint { .. }
        | Session::RollbackToSavepoint { .. }
        | Session::PrepareTransaction { .. }
        | Session::SetConstraints { .. }
        | Session::SetTransaction(_)
        | Session::SetSessionCharacteristics(_)
        | Session::Reset { name: None }
        | Session::Show { .. }
        | Session::ShowCreateTable { .. }
        | Session::Deallocate { .. }
        | Session::Discard(_)
        | Session::CloseCursor { .. }
        | Session::Listen { .. }
        | Session::DropAbsent(_)
        | Session::Unlisten { .. }
        | Session::Notify { .. }
        | Session::Checkpoint => vec![],
    }
}

/// What a schema change requires, in the order in which PostgreSQL asks.
pub fn of_change(ddl: &Ddl) -> Vec<Requirement<'_>> {
    match ddl {
        Ddl::CreateDatabase(create) => {
            let unless_exists = create.if_not_exists.then_some(create.name.as_str());
            and(CreateDatabase { unless_exists }, create.owner.as_deref().map(Become))
        }
        Ddl::AlterRegions { database: name, .. }
        | Ddl::AlterDatabaseOptions { database: name, .. }
        | Ddl::SetPostgresVersion { database: name, .. }
        | Ddl::RetainDatabase { database: name, .. }
        | Ddl::SchedulePurges { database: name, .. }
        | Ddl::RecordScript { database: name, .. }
        | Ddl::DropDatabase { name, .. } => vec![Own(Database(name))],
        Ddl::AlterDatabaseSet { database, variable, .. }
        | Ddl::AlterRoleSet { name: None, database: Some(database), variable, .. } => {
            vec![Own(Database(database)), StoreParameter(variable)]
        }
        Ddl::RenameDatabase { name, .. } => vec![Own(Database(name)), RenameDatabase],

        Ddl::CreateSchema { owner, .. } => and(CreateInDatabase, owner.as_deref().map(Become)),
        // The schema and each element ask for themselves.
        Ddl::CreateSchemaWith { .. } => vec![],
        Ddl::DropSchema { names, .. } => names.iter().map(|name| Own(Schema(name))).collect(),
        Ddl::RenameSchema { name, .. } => vec![Own(Schema(name)), CreateInDatabase],
        Ddl::DropTemporary => vec![Temporary],

        Ddl::CreateTable(table) => {
            let parents = table.constraints.iter().filter_map(parent);
            let referred = parents.map(|parent| Refer { parent, created: Some(&table.name) });
            let copied = table.likes.iter().map(|like| Read(&like.source));
            let interleaved = table.layout.interleave.iter().map(|clause| Own(Relation(&clause.parent)));
            let partitioned = table.partitioning.of.iter().map(|clause| Own(Relation(&clause.parent)));
            let inherited = table.inherits.iter().map(|parent| Own(Relation(parent)));
            and(
                Create(&table.name),
                partitioned.chain(inherited).chain(copied).chain(referred).chain(interleaved),
            )
        }
        Ddl::AlterPartition(alter) => {
            let attaches = matches!(alter.action, PartitionAction::Attach(_) | PartitionAction::AttachIndex);
            and(Own(Relation(&alter.parent)), attaches.then_some(Own(Relation(&alter.partition))))
        }
        // The query has a plan and a proof of its own.
        Ddl::CreateTableAs(table) => vec![Create(&table.name)],
        Ddl::AlterTable { name, actions, .. } => {
            and(Own(Relation(name)), actions.iter().flat_map(|action| of_action(Relation(name), action)))
        }
        Ddl::DropTable { names, .. } | Ddl::DropSequence { names, .. } => {
            names.iter().map(|name| Remove(Relation(name))).collect()
        }
        Ddl::Truncate { names, restart_identity, cascade } => {
            let children = Dependents::of(*cascade);
            let restarted = names.iter().filter(|_| *restart_identity).map(|n| RestartIdentity(n, children));
            names.iter().map(|name| Truncate(name, children)).chain(restarted).collect()
        }

        Ddl::Publication(statement) => of_publication(statement),
        Ddl::View(statement) => of_view(statement),
        Ddl::RowPolicy(statement) if matches!(statement.action, RowPolicyAction::Drop { .. }) => {
            vec![OwnRelation(&statement.table)]
        }
        Ddl::RowPolicy(statement) => vec![Own(Relation(&statement.table))],
        Ddl::Trigger(statement) => vec![match statement.action {
            // The editor asks for the function, and for the other tables that get the trigger or are named by it.
            TriggerAction::Create(_) => AddTrigger(&statement.table),
            TriggerAction::Rename { .. } => Own(Relation(&statement.table)),
            TriggerAction::Drop { .. } => OwnRelation(&statement.table),
        }],
        Ddl::CreateIndex(index) => vec![Own(Relation(&index.table)), CreateBeside(Relation(&index.table))],
        Ddl::DropIndex { names, .. } => names.iter().map(|name| Remove(Index(name))).collect(),
        Ddl::AlterIndex { name, actions, .. } if actions.iter().any(|action| action.is_wish()) => {
            vec![Own(Relation(name)), Superuser("choose the cells or the number of copies of an index")]
        }
        Ddl::AlterIndex { name, .. } => vec![Own(Relation(name))],
        Ddl::MoveSequence { name, schema, .. } => vec![Own(Relation(name)), CreateIn(schema)],
        Ddl::RenameIndex { name, .. } | Ddl::RenameSequence { name, .. } => {
            vec![Own(Relation(name)), CreateBeside(Relation(name))]
        }
        Ddl::Statistics(StatisticsStatement::Create(create)) => {
            vec![Own(Relation(&create.table)), CreateBeside(Relation(&create.table))]
        }
        Ddl::Statistics(StatisticsStatement::Alter { name, .. }) => vec![Own(Statistics(name))],
        Ddl::Statistics(StatisticsStatement::Drop { names, .. }) => {
            names.iter().map(|name| Remove(Statistics(name))).collect()
        }
        Ddl::CreateSequence { name, options, .. } => and(Create(name), of_sequence(options)),
        Ddl::AlterSequence { name, options, .. } => and(Own(Relation(name)), of_sequence(options)),

        Ddl::Type(statement) => of_type(statement),
        Ddl::Routine(statement) => of_routine(statement),
        Ddl::CreateEnum { name, .. } => vec![Create(name)],
        Ddl::AlterType { name, action } => and(Own(Type(name)), of_type_action(action)),
        Ddl::DropType { names, .. } => names.iter().map(|name| Remove(Type(name))).collect(),

        Ddl::CreatePolicyModule { .. } => vec![CreateInDatabase],
        Ddl::ReplacePolicyModule { name, .. } => vec![Own(PolicyModule(name))],
        Ddl::Reshard(statement) => of_reshard(statement),
        Ddl::DropPolicyModules { names, .. } => names.iter().map(|name| Own(PolicyModule(name))).collect(),

        Ddl::Collation(statement) => match statement {
            CollationStatement::RefreshDatabase(name) => vec![Own(Database(name))],
            CollationStatement::Create { name, .. } => vec![Create(name)],
            CollationStatement::Alter { name, action: AlterCollation::SetSchema(to) } => {
                vec![OwnCollation(name, statement), CreateIn(to)]
            }
            CollationStatement::Alter { name, .. } => vec![OwnCollation(name, statement)],
            CollationStatement::Drop { names, .. } => {
                names.iter().map(|name| OwnCollation(name, statement)).collect()
            }
        },
        Ddl::Search(statement) => match &statement.action {
            SearchAction::Create(_) => statement.names.iter().map(Create).collect(),
            SearchAction::SetSchema(to) => vec![OwnSearchObjects(statement), CreateIn(to)],
            SearchAction::Drop { .. }
            | SearchAction::Rename(_)
            | SearchAction::Owner(_)
            | SearchAction::Comment(_)
            | SearchAction::SetOptions(_)
            | SearchAction::AddMapping { .. }
            | SearchAction::AlterMapping { .. }
            | SearchAction::ReplaceInMapping { .. }
            | SearchAction::DropMapping { .. } => vec![OwnSearchObjects(statement)],
        },
        Ddl::CreateExtension(create) => vec![CreateExtension(&create.name)],
        Ddl::AlterExtension { name, action: AlterExtension::SetSchema(to) } => {
            vec![OwnExtension(name), CreateIn(to)]
        }
        Ddl::AlterExtension { name, action: AlterExtension::Update(_) } => vec![OwnExtension(name)],
        Ddl::DropExtension { names, .. } => names.iter().map(|name| OwnExtension(name)).collect(),

        Ddl::CreateRole { options, .. } => of_new_role(options),
        Ddl::AlterRole { name, options } => of_altered_role(name, options),
        Ddl::AlterRoleSet { name: Some(name), variable, .. } => {
            vec![ManageOwnRole(name), StoreParameter(variable)]
        }
        Ddl::AlterRoleSet { name: None, .. } => vec![Superuser("alter settings globally"), StoreInCluster],
        Ddl::RenameRole { name, .. } => vec![OverSuperuser(name, "rename superusers"), ManageRole(name)],
        Ddl::DropRole { names, .. } => {
            names.iter().flat_map(|name| [OverSuperuser(name, "drop superusers"), ManageRole(name)]).collect()
        }
        Ddl::GrantRole { roles, granted_by, .. } => {
            roles.iter().map(|role| GrantRole(role)).chain(granted_by.as_deref().map(GrantRoleAs)).collect()
        }
        Ddl::RevokeRole { roles, .. } => roles.iter().map(|role| GrantRole(role)).collect(),

        Ddl::Grant { on, granted_by, .. } | Ddl::Revoke { on, granted_by, .. } => {
            granted_by.as_deref().map(GrantAs).into_iter().chain([GrantOn(on)]).collect()
        }
        Ddl::AlterDefaultPrivileges(alter) => alter.roles.iter().map(|role| Become(role)).collect(),
        Ddl::Owner { object, owner } => vec![Own(owned(object)), GiveTo(owned(object), owner)],
        Ddl::ReassignOwned { roles, to } => {
            roles.iter().map(|role| DisposeOf { role, heir: Some(to) }).collect()
        }
        Ddl::DropOwned { roles, .. } => roles.iter().map(|role| DisposeOf { role, heir: None }).collect(),
        Ddl::Comment { on, .. } => vec![of_comment(on)],
        Ddl::Reindex(reindex) => vec![Maintain(match &reindex.object {
            Reindexed::Index(name) | Reindexed::Table(name) => Relation(name),
            Reindexed::Schema(name) => Schema(name),
            Reindexed::Database(name) | Reindexed::System(name) => {
                name.as_deref().map_or(CurrentDatabase, Database)
            }
        })],
        Ddl::Purge(purge) => vec![Own(Database(&purge.database))],
        Ddl::Subscription(_) => vec![Superuser("change subscriptions")],
        Ddl::Access(_) => vec![Superuser("change login rules and token providers"), StoreInCluster],
        Ddl::RecordDeclaration { role, .. } => vec![Superuser("record declarations"), ManageRole(role)],
        Ddl::SetAutovacuum { .. } => vec![Superuser("execute ALTER SYSTEM command")],
        // It skips the tables of others with a warning.
        Ddl::Analyze(_) => vec![],
        Ddl::Cluster(cluster) => cluster.iter().map(|cluster| Maintain(Relation(&cluster.table))).collect(),
    }
}

fn of_backup<'a>(statement: &'a BackupStatement, as_of: Option<&Expr>) -> Vec<Requirement<'a>> {
    let BackupStatement::Clone(clone) = statement else { return vec![Superuser("work with backups")] };
    let unless_exists = clone.if_not_exists.then_some(clone.name.as_str());
    // The past may have privileges that were revoked since.
    let copy = match as_of {
        Some(_) => Superuser("clone the past of a database"),
        None => CopyDatabase(&clone.source),
    };
    and(CreateDatabase { unless_exists }, clone.owner.as_deref().map(Become).into_iter().chain([copy]))
}

fn and<'a>(first: Requirement<'a>, rest: impl IntoIterator<Item = Requirement<'a>>) -> Vec<Requirement<'a>> {
    std::iter::once(first).chain(rest).collect()
}

/// The rights on what a view reads are asked when it is used. Whoever replaces one must own it, which the editor asks.
fn of_view(statement: &ViewStatement) -> Vec<Requirement<'_>> {
    match statement {
        ViewStatement::Create(view) => vec![Create(&view.name)],
        ViewStatement::Drop { names, .. } => names.iter().map(|name| Remove(Relation(name))).collect(),
        ViewStatement::Alter { as_table, .. } => of_change(as_table),
        ViewStatement::SetOptions { name, .. } => vec![Own(Relation(name))],
        ViewStatement::Refresh { name, .. } => vec![Maintain(Relation(name))],
    }
}

/// The editor asks for the privileges that depend on the stored publication: those for `may_export` and for a new owner.
fn of_publication(statement: &PublicationStatement) -> Vec<Requirement<'_>> {
    fn to_add(objects: &Objects) -> impl Iterator<Item = Requirement<'_>> {
        let schemas = objects.schemas.first().map(|_| Superuser("publish TABLES IN SCHEMA"));
        schemas.into_iter().chain(objects.tables.iter().map(|table| Own(Relation(&table.name))))
    }

    match statement {
        PublicationStatement::Create { is_for_all_tables: true, .. } => {
            vec![CreateInDatabase, Superuser("create FOR ALL TABLES publication")]
        }
        PublicationStatement::Create { objects, .. } => and(CreateInDatabase, to_add(objects)),
        PublicationStatement::Alter {
            name,
            action: AlterPublication::Objects(ListChange::Add | ListChange::Set, objects),
        } => and(OwnPublication(name), to_add(objects)),
        PublicationStatement::Alter { name, .. } => vec![OwnPublication(name)],
        PublicationStatement::Drop { names, .. } => names.iter().map(|name| OwnPublication(name)).collect(),
    }
}

fn of_type(statement: &TypeStatement) -> Vec<Requirement<'_>> {
    match statement {
        TypeStatement::CreateDomain { name, .. } | TypeStatement::CreateComposite { name, .. } => {
            vec![Create(name)]
        }
        TypeStatement::AlterDomain { name, action } => and(Own(Type(name)), of_action(Type(name), action)),
        TypeStatement::CreateRange(create) => and(Create(&create.name), create.multirange.iter().map(Create)),
        TypeStatement::AlterComposite { name, .. } => vec![Own(Type(name))],
        TypeStatement::DropDomain { names, .. } => names.iter().map(|name| Remove(Type(name))).collect(),
        TypeStatement::SetTableType { table, .. } => vec![Own(Relation(table))],
    }
}

/// The statement itself asks for the other tables of a group, which only the catalog names.
fn of_reshard(statement: &ReshardStatement) -> Vec<Requirement<'_>> {
    let own = match &statement.target {
        ReshardTarget::Table { name, .. } => Own(Relation(name)),
        ReshardTarget::Module(name) => Own(PolicyModule(name)),
    };
    match &statement.action {
        ReshardAction::To(WantedKey::Distribution(wanted)) => match &wanted.colocation {
            Some(Colocation::With(other)) => vec![own, Own(Relation(other))],
            _ => vec![own],
        },
        ReshardAction::To(_) | ReshardAction::Steer => vec![own],
        ReshardAction::InjectWrongRow => vec![Superuser("inject a fault"), own],
    }
}

/// What an action requires besides owning the table.
fn of_action<'a>(table: Target<'a>, action: &'a AlterTable) -> Vec<Requirement<'a>> {
    match action {
        AlterTable::AddColumn { column, constraints, .. } => {
            let sequence = (column.serial || column.identity.is_some()).then_some(CreateBeside(table));
            constraints.iter().filter_map(|c| of_constraint(table, c)).chain(sequence).collect()
        }
        AlterTable::AddConstraint(constraint) => of_constraint(table, constraint).into_iter().collect(),
        AlterTable::AddIdentity { .. } | AlterTable::RenameTable { .. } => vec![CreateBeside(table)],
        AlterTable::AlterIdentity { options, .. } => of_sequence(options).into_iter().collect(),
        AlterTable::SetSchema { to } => vec![CreateIn(to)],
        AlterTable::CellClass(_) => vec![Superuser("choose the class of a table's cells")],
        AlterTable::Copies(_) => vec![Superuser("choose the number of a table's copies")],
        AlterTable::Owner { to } => vec![GiveTo(table, to)],
        AlterTable::Inherit { parent } => vec![Own(Relation(parent))],
        AlterTable::Distribute(Distribution::ByColumn { colocation: Colocation::With(other), .. }) => {
            vec![Own(Relation(other))]
        }
        AlterTable::DropColumn { .. }
        | AlterTable::AlterColumnType { .. }
        | AlterTable::SetDefault { .. }
        | AlterTable::DropDefault { .. }
        | AlterTable::SetNotNull { .. }
        | AlterTable::DropNotNull { .. }
        | AlterTable::DropIdentity { .. }
        | AlterTable::DropExpression { .. }
        | AlterTable::SetExpression { .. }
        | AlterTable::DropConstraint { .. }
        | AlterTable::AlterConstraint { .. }
        | AlterTable::ValidateConstraint { .. }
        | AlterTable::RenameColumn { .. }
        | AlterTable::RenameConstraint { .. }
        | AlterTable::SetLocality(_)
        | AlterTable::RowSecurity(_)
        | AlterTable::Triggers(_)
        | AlterTable::Distribute(_)
        | AlterTable::SetResidency { .. }
        | AlterTable::DropResidency(_)
        | AlterTable::Columnar(_)
        | AlterTable::NoInherit { .. }
        | AlterTable::Storage(_) => vec![],
    }
}

fn of_constraint<'a>(table: Target<'a>, constraint: &'a TableConstraint) -> Option<Requirement<'a>> {
    match constraint {
        TableConstraint::PrimaryKey { .. }
        | TableConstraint::Unique { .. }
        | TableConstraint::Exclude { .. } => Some(CreateBeside(table)),
        TableConstraint::ForeignKey(key) => Some(Refer { parent: &key.parent, created: None }),
        TableConstraint::UsingIndex { .. } | TableConstraint::Check { .. } | TableConstraint::NotNull(_) => {
            None
        }
    }
}

fn parent(constraint: &TableConstraint) -> Option<&ObjectName> {
    if let TableConstraint::ForeignKey(key) = constraint { Some(&key.parent) } else { None }
}

fn of_sequence(options: &SequenceOptions) -> Option<Requirement<'_>> {
    options.owned_by.as_ref()?.as_ref().map(|(table, _)| Own(Relation(table)))
}

fn of_routine(statement: &RoutineStatement) -> Vec<Requirement<'_>> {
    fn of_options(options: &RoutineOptions) -> impl Iterator<Item = Requirement<'_>> {
        let set = options.settings.iter().filter(|(_, value)| value.is_some());
        set.map(|(name, _)| StoreParameter(name))
    }

    match statement {
        RoutineStatement::Create(create) => {
            let replaced = create.or_replace.then_some(Own(Replaced(&create.name, &create.parameters)));
            and(Create(&create.name), of_options(&create.options).chain(replaced))
        }
        RoutineStatement::CreateAggregate(create) => {
            let parameters = create.parameters.as_deref().filter(|_| create.or_replace);
            and(Create(&create.name), parameters.map(|parameters| Own(Replaced(&create.name, parameters))))
        }
        RoutineStatement::CreateOperator(create) => vec![Create(&create.name)],
        // The editor asks for the owner of its types.
        RoutineStatement::CreateCast(_) => Vec::new(),
        RoutineStatement::Alter { routine, action } => {
            let further = match action {
                AlterRoutine::Options(options) => of_options(options).collect(),
                AlterRoutine::Rename(_) => vec![CreateBeside(Routine(routine))],
                AlterRoutine::Owner(heir) => vec![GiveTo(Routine(routine), heir)],
                AlterRoutine::SetSchema(to) => vec![CreateIn(to)],
            };
            and(Own(Routine(routine)), further)
        }
        RoutineStatement::Drop { routines, .. } => {
            routines.iter().map(|name| Remove(Routine(name))).collect()
        }
    }
}

fn of_type_action(action: &AlterType) -> Option<Requirement<'_>> {
    match action {
        AlterType::SetSchema { to } => Some(CreateIn(to)),
        AlterType::AddValue { .. } | AlterType::RenameValue { .. } | AlterType::Rename { .. } => None,
    }
}

fn of_new_role(options: &RoleOptions) -> Vec<Requirement<'_>> {
    let superuser = (options.superuser == Some(true)).then_some(Superuser("create superusers"));
    let joined = options.in_roles.iter().map(|role| GrantRole(role));
    let bypass = (options.bypass_rls == Some(true)).then_some(Superuser("create bypassrls users"));
    let replication = (options.replication == Some(true)).then_some(Superuser("create replication users"));
    superuser.into_iter().chain(replication).chain(bypass).chain([CreateRole]).chain(joined).collect()
}

fn of_altered_role<'a>(name: &'a str, options: &RoleOptions) -> Vec<Requirement<'a>> {
    const OF_SUPERUSERS: &str = "alter superuser roles or change superuser attribute";
    const OF_REPLICATION: &str = "alter replication roles or change replication attribute";
    let reserved = [
        options.superuser.map(|_| Superuser(OF_SUPERUSERS)),
        Some(OverSuperuser(name, OF_SUPERUSERS)),
        options.replication.map(|_| Superuser(OF_REPLICATION)),
        Some(OverReplicator(name, OF_REPLICATION)),
        options.bypass_rls.map(|_| Superuser("change bypassrls attribute")),
    ];

    let only_password = RoleOptions { password: options.password.clone(), ..Default::default() };
    let ordinary = if *options == only_password { ManageOwnRole(name) } else { ManageRole(name) };
    reserved.into_iter().flatten().chain([ordinary]).collect()
}

fn owned(object: &OwnedObject) -> Target<'_> {
    match object {
        OwnedObject::Sequence(name) => Relation(name),
        OwnedObject::Type(name) => Type(name),
        OwnedObject::Schema(name) => Schema(name),
        OwnedObject::Database(name) => Database(name),
    }
}

fn of_comment(object: &CommentObject) -> Requirement<'_> {
    match object {
        CommentObject::Table(name)
        | CommentObject::View(_, name)
        | CommentObject::Constraint(name, _)
        | CommentObject::RowPolicy(name, _)
        | CommentObject::Sequence(name) => Own(Relation(name)),
        CommentObject::Trigger(name, _) => OwnRelation(name),
        CommentObject::Column(name, _) => Own(WithColumns(name)),
        CommentObject::Index(name) => Own(Index(name)),
        CommentObject::Type(name) | CommentObject::DomainConstraint(name, _) => Own(Type(name)),
        CommentObject::Statistics(name) => Own(Statistics(name)),
        CommentObject::Schema(name) => Own(Schema(name)),
        CommentObject::Database(name) => Own(Database(name)),
        CommentObject::PolicyModule(name) => Own(PolicyModule(name)),
        CommentObject::Routine(name) => Own(Routine(name)),
        CommentObject::Role(name) => ManageRole(name),
        CommentObject::Extension(name) => OwnExtension(name),
    }
}
