//! Schema changes, one file for each kind of object. Each edits descriptors in the client's transaction; what takes long
//! becomes a job.

mod database;
pub use alter::position as column_position;
pub use database::{public_database, public_schema};
mod defaults;
mod moving;
mod referenced;
mod references;
mod foreign_key;
mod foreign_key_regions;
mod schema;
mod operator_class;
mod gist;
mod storage_parameters;
mod storage;
mod statistics_object;
mod like;
mod index_keys;
mod table;
mod in_steps;
mod add_column;
mod alter;
mod alter_statement;
mod column_type;
mod lasting_draft;
pub mod draft;
mod keys;
mod index;
mod reindex;
mod key_layout;
mod distribution;
mod interleave;
mod isolation;
mod locality;
pub use locality::check_by_row;
mod partitions;
mod policy;
mod policy_column;
mod region;
pub use region::come_home;
mod sequence;
pub mod enums;
mod types;
mod views;

mod membership;
mod role;
mod settings;
mod grant;
mod usage_grants;
mod row_security;
mod owner;
mod owned;
mod users;
mod collation;
mod cascades;
mod comment;
mod extension;
mod default_privileges;
pub mod truncate;

use super::editor::Editor;
use super::options::DomicileMaker;
use catalog::rights::Dependents;
use planner::parse::ddl::{AlterTable, Ddl, TEMPORARY_SCHEMA};
use tables::error::{SqlError, SqlResult};
use tables::policy::{PolicyModules, Reader};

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
    let tag = match ddl {
        Ddl::CreateDatabase {
            name,
            if_not_exists,
            owner,
            encoding,
            template,
            locale,
            regions,
            connection_limit,
            isolation,
        } => {
            let level = isolation.as_deref().filter(|_| edit.snapshot().database(name).is_none());
            let level = level.map(isolation::checked_level).transpose()?;
            let limit = connection_limit.filter(|_| edit.snapshot().database(name).is_none());
            let limit = limit.map(database::checked_limit).transpose()?.flatten();
            let is_new = edit.snapshot().database(name).is_none();
            let locale = if is_new { collation::of_database(edit, locale)? } else { None };
            database::create(
                edit,
                domiciles,
                name,
                *if_not_exists,
                owner.as_deref(),
                database::Text { encoding: encoding.as_deref(), template: template.as_deref(), locale },
                regions,
            )
            .await?;
            if limit.is_some() {
                database::limit_connections(edit, name, limit).await?;
            }
            if level.is_some() {
                isolation::set_of_database(edit, name, level).await?;
            }
            "CREATE DATABASE"
        }
        Ddl::AlterDatabaseSet { database, variable, value } => {
            settings::set_of_database(edit, database, &settings::Change::new(variable, value.as_ref()))
                .await?;
            "ALTER DATABASE"
        }
        Ddl::LimitConnections { database, limit } => {
            database::limit_connections(edit, database, database::checked_limit(*limit)?).await?;
            "ALTER DATABASE"
        }
        Ddl::AlterRegions { database, change } => {
            region::alter(edit, domiciles, database, change).await?;
            "ALTER DATABASE"
        }
        Ddl::DropDatabase { name, if_exists } => {
            database::drop_one(edit, name, *if_exists).await?;
            "DROP DATABASE"
        }
        Ddl::RenameDatabase { name, to } => {
            database::rename(edit, name, to).await?;
            "ALTER DATABASE"
        }
        Ddl::RecordScript { database, name, sha256 } => {
            database::record_script(edit, database, name, sha256).await?;
            "ALTER DATABASE"
        }
        Ddl::CreateSchema { name, if_not_exists, owner } => {
            schema::create(edit, name, *if_not_exists, owner.as_deref()).await?;
            "CREATE SCHEMA"
        }
        Ddl::DropSchema { names, if_exists, cascade } => {
            schema::drop_all(edit, names, *if_exists, *cascade).await?;
            "DROP SCHEMA"
        }
        Ddl::RenameSchema { name, to } => {
            schema::rename(edit, name, to).await?;
            "ALTER SCHEMA"
        }
        Ddl::CreateTable(create) => {
            if create.name.schema.as_deref() == Some(TEMPORARY_SCHEMA) {
                schema::create_temporary(edit).await?;
            }
            if create.residency.is_some() || create.shard_by.is_some() {
                modules.provide(edit.snapshot(), Reader::Transaction(edit.txn)).await?;
            }
            if create.partitioning == Default::default() {
                table::create(edit, create).await?;
            } else {
                Box::pin(partitions::create_table(edit, create)).await?;
            }
            "CREATE TABLE"
        }
        Ddl::DropTable { names, if_exists, cascade } => {
            table::drop_all(edit, names, *if_exists, Dependents::of(*cascade)).await?;
            "DROP TABLE"
        }
        Ddl::AlterTable { name, if_exists, actions } => {
            let asks = |a: &AlterTable| {
                matches!(a, AlterTable::SetResidency { .. } | AlterTable::RenameColumn { .. })
            };
            if actions.iter().any(asks) {
                modules.provide(edit.snapshot(), Reader::Transaction(edit.txn)).await?;
            }
            alter_statement::alter(edit, name, *if_exists, actions).await?;
            "ALTER TABLE"
        }
        Ddl::AlterPartition(statement) => Box::pin(partitions::alter_partition(edit, statement)).await?,
        Ddl::View(statement) => Box::pin(views::execute(edit, statement)).await?,
        Ddl::RowPolicy(statement) => Box::pin(row_security::execute(edit, statement)).await?,
        Ddl::CreateIndex(create) => {
            Box::pin(partitions::create_index(edit, create)).await?;
            "CREATE INDEX"
        }
        Ddl::Reindex(statement) => {
            Box::pin(reindex::execute(edit, statement)).await?;
            "REINDEX"
        }
        Ddl::DropIndex { names, if_exists, cascade, .. } => {
            index::drop_all(edit, names, *if_exists, Dependents::of(*cascade)).await?;
            "DROP INDEX"
        }
        Ddl::AlterIndex { name, if_exists, actions } => {
            Box::pin(storage::alter_index(edit, name, *if_exists, actions)).await?;
            "ALTER INDEX"
        }
        Ddl::RenameIndex { name, if_exists, to } => {
            // As in PostgreSQL, both statements rename any kind of relation.
            alter_statement::alter(edit, name, *if_exists, &[AlterTable::RenameTable { to: to.clone() }])
                .await?;
            "ALTER INDEX"
        }
        Ddl::CreateSequence { name, if_not_exists, options } => {
            if name.schema.as_deref() == Some(TEMPORARY_SCHEMA) {
                schema::create_temporary(edit).await?;
            }
            sequence::create(edit, name, *if_not_exists, options).await?;
            "CREATE SEQUENCE"
        }
        Ddl::AlterSequence { name, if_exists, options } => {
            sequence::alter(edit, name, *if_exists, options).await?;
            "ALTER SEQUENCE"
        }
        Ddl::DropSequence { names, if_exists, cascade } => {
            let dependents = if *cascade { Dependents::Cascade } else { Dependents::Restrict };
            sequence::drop_all(edit, names, *if_exists, dependents).await?;
            "DROP SEQUENCE"
        }
        Ddl::Statistics(statement) => Box::pin(statistics_object::execute(edit, statement)).await?,
        Ddl::RenameSequence { name, if_exists, to } => {
            sequence::rename(edit, name, *if_exists, to).await?;
            "ALTER SEQUENCE"
        }
        Ddl::Type(statement) => Box::pin(types::execute(edit, statement)).await?,
        Ddl::CreateEnum { name, labels } => {
            enums::create_named(edit, name, labels).await?;
            "CREATE TYPE"
        }
        Ddl::AlterType { name, action } => {
            enums::alter(edit, name, action).await?;
            "ALTER TYPE"
        }
        Ddl::DropType { names, if_exists, cascade } => {
            enums::drop_all(edit, names, *if_exists, *cascade).await?;
            "DROP TYPE"
        }
        Ddl::CreatePolicyModule { name, if_not_exists, source } => {
            policy::create(edit, modules, name, *if_not_exists, source).await?;
            "CREATE POLICY MODULE"
        }
        Ddl::ReplacePolicyModule { name, source } => {
            policy::replace(edit, modules, name, source).await?;
            "ALTER POLICY MODULE"
        }
        Ddl::DropPolicyModules { names, if_exists } => {
            policy::drop_all(edit, names, *if_exists).await?;
            "DROP POLICY MODULE"
        }
        Ddl::CreateRole { name, user, if_not_exists, options } => {
            let mut options = options.clone();
            // CREATE USER is CREATE ROLE ... LOGIN.
            options.login = options.login.or(user.then_some(true));
            role::create(edit, name, *if_not_exists, &options).await?;
            "CREATE ROLE"
        }
        Ddl::AlterRole { name, options } => {
            role::alter(edit, name, options).await?;
            "ALTER ROLE"
        }
        Ddl::RenameRole { name, to } => {
            role::rename(edit, name, to).await?;
            "ALTER ROLE"
        }
        Ddl::DropRole { names, if_exists } => {
            role::drop_all(edit, names, *if_exists).await?;
            "DROP ROLE"
        }
        Ddl::Grant { privileges, on, grantees, grant_option, .. } => {
            let change = if *grant_option { grant::Change::GrantWithOption } else { grant::Change::Grant };
            grant::change(edit, privileges, on, grantees, change).await?;
            "GRANT"
        }
        Ddl::Revoke { privileges, on, grantees, grant_option_for, cascade, .. } => {
            let dependents = Dependents::of(*cascade);
            let change = if *grant_option_for { grant::Change::RevokeOption } else { grant::Change::Revoke };
            grant::change(edit, privileges, on, grantees, change(dependents)).await?;
            "REVOKE"
        }
        Ddl::AlterDefaultPrivileges(alter) => {
            default_privileges::alter(edit, alter).await?;
            "ALTER DEFAULT PRIVILEGES"
        }
        Ddl::GrantRole { roles, members, admin_option, .. } => {
            use membership::Change::{Grant, GrantWithAdminOption};
            let change = if *admin_option { GrantWithAdminOption } else { Grant };
            membership::change(edit, roles, members, change).await?;
            "GRANT ROLE"
        }
        Ddl::RevokeRole { roles, members, admin_option_for } => {
            use membership::Change::{Revoke, RevokeAdminOption};
            let change = if *admin_option_for { RevokeAdminOption } else { Revoke };
            membership::change(edit, roles, members, change).await?;
            "REVOKE ROLE"
        }
        Ddl::ReassignOwned { roles, to } => {
            owned::reassign(edit, roles, to).await?;
            "REASSIGN OWNED"
        }
        Ddl::DropOwned { roles, cascade } => {
            owned::drop_all(edit, roles, Dependents::of(*cascade)).await?;
            "DROP OWNED"
        }
        Ddl::Owner { object, owner } => owner::set(edit, object, owner).await?,
        Ddl::Comment { on, text } => {
            comment::comment(edit, on, text.as_deref()).await?;
            "COMMENT"
        }
        Ddl::AlterRoleSet { name, database, variable, value } => {
            let change = settings::Change::new(variable, value.as_ref());
            settings::set_of_role(edit, name.as_deref(), database.as_deref(), &change).await?;
            "ALTER ROLE"
        }
        Ddl::DropTemporary => {
            schema::drop_temporary(edit).await?;
            "DISCARD TEMP"
        }
        Ddl::Collation(statement) => Box::pin(collation::run(edit, statement)).await?,
        Ddl::CreateExtension(create) => {
            extension::create(edit, create).await?;
            "CREATE EXTENSION"
        }
        Ddl::AlterExtension { name, action } => {
            extension::alter(edit, name, action).await?;
            "ALTER EXTENSION"
        }
        Ddl::DropExtension { names, if_exists, cascade } => {
            extension::drop_all(edit, names, *if_exists, Dependents::of(*cascade)).await?;
            "DROP EXTENSION"
        }
        Ddl::Truncate { restart_identity: false, .. } => "TRUNCATE TABLE",
        Ddl::Truncate { names, cascade, .. } => {
            truncate::restart_identities(edit, names, Dependents::of(*cascade)).await?;
            "TRUNCATE TABLE"
        }
        // See `truncate`; the others are the session's.
        Ddl::CreateTableAs(_)
        | Ddl::CreateSchemaWith { .. }
        | Ddl::Analyze(_)
        | Ddl::SetAutovacuum { .. }
        | Ddl::Cluster => {
            return Err(SqlError::internal("this statement does not change the catalog"));
        }
    };
    Box::pin(types::follow(edit)).await?;
    defaults::check_names(edit, ddl)?;
    foreign_key_regions::check_confinement(edit)?;
    views::check_copies(edit)?;
    crate::attached::run_declared(edit, crate::attached::Effects::of(ddl)).await?;
    cascades::gather_notices(edit);
    edit.outcome.tag = tag.to_owned();
    Ok(())
}
