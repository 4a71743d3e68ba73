//! Runs one schema change in four phases: prepare, edit the descriptors, check the result, and do what it needs of stored rows.

use super::{
    alter_statement, borders, cascades, collation, comment, database, default_privileges, enums, extension,
    foreign_key_regions, grant, index, isolation, membership, owned, owner, partitions, policy, region,
    reindex, reshard, role, routines, row_security, schema, sequence, settings, statistics_object, storage,
    table, triggers, truncate, types, views,
};
use crate::attached::{self, Effects};
use crate::editor::Editor;
use crate::options::DomicileMaker;
use catalog::rights::Dependents;
use futures::{TryFutureExt, future::BoxFuture};
use planner::bind::literals::{Origin, Settler};
use planner::parse::ddl::{AlterTable, CreateDatabase, Ddl, TEMPORARY_SCHEMA};
use tables::error::{SqlError, SqlResult};
use tables::policy::{PolicyModules, Reader};

/// The edits of one statement. They end with its command tag.
type Edits<'a> = BoxFuture<'a, SqlResult<&'static str>>;

/// Runs one statement; the tag and what else came of it are in `edit.outcome`.
///
/// # Errors
/// For the client.
pub async fn execute(
    edit: &mut Editor<'_>,
    domiciles: &dyn DomicileMaker,
    modules: &PolicyModules,
    ddl: &Ddl,
) -> SqlResult<()> {
    prepare(edit, modules, ddl).await?;

    let before = edit.catalog.clone();
    let (settled, missing) = {
        let mut settler = Settler::new(&before, &edit.session.eval, Origin::Statement);
        (settler.statement(ddl)?, settler.missing)
    };
    let ddl = &*settled;

    let tag = edits(edit, domiciles, modules, ddl)?.await?;
    edit.outcome.tag = tag.to_owned();
    // TRUNCATE changes no definition, so no rule may refuse it.
    if matches!(ddl, Ddl::Truncate { .. }) {
        return Ok(());
    }

    Box::pin(types::literals::settle_names(edit, &missing)).await?;
    Box::pin(types::follow(edit, &before)).await?;
    Box::pin(routines::follow(edit, &before)).await?;
    Box::pin(super::publication::forget_dropped(edit)).await?;

    check(edit, ddl)?;
    attached::run_declared(edit, Effects::of(ddl)).await?;

    cascades::gather_notices(edit);
    Ok(())
}

/// Provides what the statement builds on: the session's temporary schema, and the code of policy modules.
async fn prepare(edit: &mut Editor<'_>, modules: &PolicyModules, ddl: &Ddl) -> SqlResult<()> {
    let created_in = match ddl {
        Ddl::CreateTable(create) => create.name.schema.as_deref(),
        Ddl::CreateSequence { name, .. } => name.schema.as_deref(),
        _ => None,
    };
    if created_in == Some(TEMPORARY_SCHEMA) {
        schema::create_temporary(edit).await?;
    }

    let asks_module = matches!(
        ddl,
        Ddl::CreateTable(_)
            | Ddl::AlterTable { .. }
            | Ddl::AlterPartition(_)
            | Ddl::CreateIndex(_)
            | Ddl::Reshard(_)
    );
    if asks_module {
        modules.provide(edit.snapshot(), Reader::Transaction(edit.txn)).await?;
    }
    Ok(())
}

/// The rules that span objects, and that any statement may break.
fn check(edit: &mut Editor<'_>, ddl: &Ddl) -> SqlResult<()> {
    borders::check(edit)?;
    foreign_key_regions::check_confinement(edit)?;
    views::check_copies(edit, ddl)?;
    policy::warn_of_denied_replicas(edit);
    Ok(())
}

fn tagged<'a>(tag: &'static str, edits: impl Future<Output = SqlResult<()>> + Send + 'a) -> Edits<'a> {
    Box::pin(edits.map_ok(move |()| tag))
}

/// The table of all statements: each names its tag and the function that edits the descriptors.
#[rustfmt::skip]
fn edits<'a>(
    edit: &'a mut Editor<'_>,
    domiciles: &'a dyn DomicileMaker,
    modules: &'a PolicyModules,
    ddl: &'a Ddl,
) -> SqlResult<Edits<'a>> {
    Ok(match ddl {
        Ddl::CreateDatabase(create) => tagged("CREATE DATABASE", create_database(edit, domiciles, create)),
        Ddl::AlterDatabaseSet { database, variable, value } => tagged("ALTER DATABASE", async move {
            settings::set_of_database(edit, database, &settings::Change::new(variable, value.as_ref())).await
        }),
        Ddl::AlterDatabaseOptions { database, options } => tagged("ALTER DATABASE", database::set_options(edit, database, *options)),
        Ddl::SetPostgresVersion { database, version } =>
            tagged("ALTER DATABASE", super::postgres_version::set(edit, database, *version)),
        Ddl::AlterRegions { database, change } => tagged("ALTER DATABASE", region::alter(edit, domiciles, database, change)),
        Ddl::RenameDatabase { name, to } => tagged("ALTER DATABASE", database::rename(edit, name, to)),
        Ddl::RecordScript { database, name, sha256 } =>
            tagged("ALTER DATABASE", database::record_script(edit, database, name, sha256)),
        Ddl::SchedulePurges { database, every_seconds } =>
            tagged("ALTER DATABASE", database::schedule_purges(edit, database, *every_seconds)),
        Ddl::RetainDatabase { database, retention } => tagged("ALTER DATABASE", database::retain(edit, database, *retention)),
        Ddl::DropDatabase { name, if_exists, if_expired: true, .. } =>
            tagged("DROP DATABASE", database::drop_if_expired(edit, name, *if_exists)),
        Ddl::DropDatabase { name, if_exists, .. } => tagged("DROP DATABASE", database::drop_one(edit, name, *if_exists)),

        Ddl::CreateSchema { name, if_not_exists, owner } =>
            tagged("CREATE SCHEMA", schema::create(edit, name, *if_not_exists, owner.as_deref())),
        Ddl::RenameSchema { name, to } => tagged("ALTER SCHEMA", schema::rename(edit, name, to)),
        Ddl::DropSchema { names, if_exists, cascade } =>
            tagged("DROP SCHEMA", schema::drop_all(edit, names, *if_exists, *cascade)),
        Ddl::DropTemporary => tagged("DISCARD TEMP", schema::drop_temporary(edit)),

        Ddl::CreateTable(create) if create.partitioning == Default::default() =>
            tagged("CREATE TABLE", table::create(edit, create)),
        Ddl::CreateTable(create) => tagged("CREATE TABLE", partitions::create_table(edit, create)),
        Ddl::AlterTable { name, if_exists, actions } =>
            tagged("ALTER TABLE", alter_statement::alter(edit, name, *if_exists, actions)),
        Ddl::AlterPartition(statement) => Box::pin(partitions::alter_partition(edit, statement)),
        Ddl::Reshard(statement) => Box::pin(reshard::execute(edit, statement)),
        Ddl::Truncate { .. } => tagged(truncate::TAG, truncate::edit_catalog(edit, ddl)),
        Ddl::DropTable { names, if_exists, cascade } =>
            tagged("DROP TABLE", table::drop_all(edit, names, *if_exists, Dependents::of(*cascade))),
        Ddl::View(statement) => Box::pin(views::execute(edit, statement)),
        Ddl::RowPolicy(statement) => Box::pin(row_security::execute(edit, statement)),
        Ddl::Trigger(statement) => Box::pin(triggers::statement::execute(edit, statement)),
        Ddl::Publication(statement) => Box::pin(super::publication::execute(edit, statement)),
        Ddl::Statistics(statement) => Box::pin(statistics_object::execute(edit, statement)),

        Ddl::CreateIndex(create) => tagged("CREATE INDEX", partitions::create_index(edit, create)),
        Ddl::Reindex(statement) => tagged("REINDEX", reindex::execute(edit, statement)),
        Ddl::Cluster(statement) => tagged("CLUSTER", super::cluster::execute(edit, statement.as_ref())),
        Ddl::AlterIndex { name, if_exists, actions } =>
            tagged("ALTER INDEX", storage::alter_index(edit, name, *if_exists, actions)),
        // As in PostgreSQL, ALTER INDEX and ALTER TABLE both rename any kind of relation.
        Ddl::RenameIndex { name, if_exists, to } => tagged("ALTER INDEX", async move {
            alter_statement::alter(edit, name, *if_exists, &[AlterTable::RenameTable { to: to.clone() }]).await
        }),
        Ddl::DropIndex { names, if_exists, cascade, .. } =>
            tagged("DROP INDEX", index::drop_all(edit, names, *if_exists, Dependents::of(*cascade))),

        Ddl::CreateSequence { name, if_not_exists, options, .. } =>
            tagged("CREATE SEQUENCE", sequence::create(edit, name, *if_not_exists, options)),
        Ddl::AlterSequence { name, if_exists, options } =>
            tagged("ALTER SEQUENCE", sequence::alter(edit, name, *if_exists, options)),
        Ddl::MoveSequence { name, if_exists, schema: to } => tagged("ALTER SEQUENCE", sequence::set_schema(edit, name, *if_exists, to)),
        Ddl::RenameSequence { name, if_exists, to } => tagged("ALTER SEQUENCE", sequence::rename(edit, name, *if_exists, to)),
        Ddl::DropSequence { names, if_exists, cascade } =>
            tagged("DROP SEQUENCE", sequence::drop_all(edit, names, *if_exists, Dependents::of(*cascade))),

        Ddl::Type(statement) => Box::pin(types::execute(edit, statement)),
        Ddl::Routine(statement) => Box::pin(routines::execute(edit, statement)),
        Ddl::CreateEnum { name, labels } => tagged("CREATE TYPE", enums::create_named(edit, name, labels)),
        Ddl::AlterType { name, action } => tagged("ALTER TYPE", enums::alter(edit, name, action)),
        Ddl::DropType { names, if_exists, cascade } => tagged("DROP TYPE", enums::drop_all(edit, names, *if_exists, *cascade)),
        Ddl::Subscription(change) => tagged("ALTER SUBSCRIPTION", super::subscription::store(edit, change)),
        Ddl::Search(statement) => Box::pin(super::search::run(edit, statement)),
        Ddl::Collation(statement) => Box::pin(collation::run(edit, statement)),

        Ddl::CreateExtension(create) => tagged("CREATE EXTENSION", extension::create(edit, create)),
        Ddl::AlterExtension { name, action } => tagged("ALTER EXTENSION", extension::alter(edit, name, action)),
        Ddl::DropExtension { names, if_exists, cascade } =>
            tagged("DROP EXTENSION", extension::drop_all(edit, names, *if_exists, Dependents::of(*cascade))),

        Ddl::CreatePolicyModule { name, if_not_exists, source } =>
            tagged("CREATE POLICY MODULE", policy::create(edit, modules, name, *if_not_exists, source)),
        Ddl::ReplacePolicyModule { name, source, pace } =>
            tagged("ALTER POLICY MODULE", policy::replace(edit, modules, name, source, *pace)),
        Ddl::DropPolicyModules { names, if_exists } => tagged("DROP POLICY MODULE", policy::drop_all(edit, names, *if_exists)),

        Ddl::CreateRole { name, user, if_not_exists, options } => tagged("CREATE ROLE", async move {
            let mut options = options.clone();
            // CREATE USER is CREATE ROLE ... LOGIN.
            options.login = options.login.or(user.then_some(true));
            role::create(edit, name, *if_not_exists, &options).await
        }),
        Ddl::AlterRole { name, options } => tagged("ALTER ROLE", role::alter(edit, name, options)),
        Ddl::AlterRoleSet { name: None, database: None, variable, value } => tagged("ALTER SYSTEM", async move {
            settings::set_of_role(edit, None, None, &settings::Change::new(variable, value.as_ref())).await
        }),
        Ddl::AlterRoleSet { name, database, variable, value } => tagged("ALTER ROLE", async move {
            let change = settings::Change::new(variable, value.as_ref());
            settings::set_of_role(edit, name.as_deref(), database.as_deref(), &change).await
        }),
        Ddl::RecordDeclaration { role, text } => tagged("ALTER ROLE", role::record_declaration(edit, role, text.as_deref())),
        Ddl::Access(change) => tagged(super::access::tag(change), super::access::change(edit, change)),
        Ddl::RenameRole { name, to } => tagged("ALTER ROLE", role::rename(edit, name, to)),
        Ddl::DropRole { names, if_exists } => tagged("DROP ROLE", role::drop_all(edit, names, *if_exists)),
        Ddl::GrantRole { roles, members, options, .. } => {
            tagged("GRANT ROLE", membership::change(edit, roles, members, membership::Change::Grant(*options)))
        }
        Ddl::RevokeRole { roles, members, option } => {
            tagged("REVOKE ROLE", membership::change(edit, roles, members, membership::Change::Revoke(*option)))
        }

        Ddl::Grant { privileges, on, grantees, grant_option, .. } => {
            let change = if *grant_option { grant::Change::GrantWithOption } else { grant::Change::Grant };
            tagged("GRANT", grant::change(edit, privileges, on, grantees, change))
        }
        Ddl::Revoke { privileges, on, grantees, grant_option_for, cascade, .. } => {
            let change = if *grant_option_for { grant::Change::RevokeOption } else { grant::Change::Revoke };
            tagged("REVOKE", grant::change(edit, privileges, on, grantees, change(Dependents::of(*cascade))))
        }
        Ddl::AlterDefaultPrivileges(alter) => tagged("ALTER DEFAULT PRIVILEGES", default_privileges::alter(edit, alter)),
        Ddl::Owner { object, owner } => Box::pin(owner::set(edit, object, owner)),
        Ddl::ReassignOwned { roles, to } => tagged("REASSIGN OWNED", owned::reassign(edit, roles, to)),
        Ddl::DropOwned { roles, cascade } => tagged("DROP OWNED", owned::drop_all(edit, roles, Dependents::of(*cascade))),
        Ddl::Comment { on, text } => tagged("COMMENT", comment::comment(edit, on, text.as_deref())),

        // These are the session's.
        Ddl::CreateTableAs(_) | Ddl::CreateSchemaWith { .. } | Ddl::Analyze(_) | Ddl::Purge(_) | Ddl::SetAutovacuum { .. } =>
            return Err(SqlError::internal("this statement does not change the catalog")),
    })
}

/// Where the database exists, its options are not looked at.
async fn create_database(
    edit: &mut Editor<'_>,
    domiciles: &dyn DomicileMaker,
    create: &CreateDatabase,
) -> SqlResult<()> {
    let name = &create.name;
    let is_new = edit.snapshot().database(name).is_none();
    if is_new {
        database::check_database_name(name)?;
        create.template.iter().try_for_each(|template| database::check_empty_template(edit, template))?;
    }
    let level = create.isolation.as_deref().filter(|_| is_new).map(isolation::checked_level).transpose()?;
    create.options.connection_limit.filter(|_| is_new).map(database::checked_limit).transpose()?;
    let locale = if is_new { collation::of_database(edit, &create.locale)? } else { None };

    let version = create.postgres_version.unwrap_or_else(|| super::postgres_version::of_new_database(edit));
    // Refused now, so that no domicile is made.
    if is_new && version.is_18() {
        edit.snapshot().cluster_version.require(catalog::Feature::POSTGRES_18)?;
    }
    if is_new && create.options.allows_connections == Some(false) {
        edit.snapshot().cluster_version.require(catalog::Feature::AllowConnections)?;
    }

    let text = database::Text { encoding: create.encoding.as_deref(), locale, version };
    database::create(
        edit,
        domiciles,
        name,
        create.if_not_exists,
        create.owner.as_deref(),
        text,
        &create.regions,
    )
    .await?;

    if is_new && create.options != Default::default() {
        database::set_options(edit, name, create.options).await?;
    }
    if level.is_some() {
        isolation::set_of_database(edit, name, level).await?;
    }
    Ok(())
}
