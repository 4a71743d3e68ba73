//! The catalog of a new cluster: the first role, the first databases. Written once, in one transaction.

use super::ddl::{public_database, public_schema};
use crate::change::DescriptorChange;
use crate::publish::Publisher;
use crate::{rows, unattended};
use catalog::names::Name;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, RoleDescriptor, reserved};
use futures::future::BoxFuture;
use kv::{DomicileId, Span};
use tables::error::SqlResult;
use txn::{Db, Transaction};

/// The database that every PostgreSQL has. Here it is a second name for the domicile of the first one.
const MAINTENANCE_DATABASE: &str = "postgres";

/// What a new cluster begins with.
#[derive(Clone, Debug)]
pub struct SeedOptions {
    pub database: String,
    pub user: String,
    /// Of the user's password.
    pub verifier: String,
    /// The database's domicile, whose first range exists.
    pub domicile: DomicileId,
    /// The version of the first database and of `postgres`, from which later databases inherit it.
    pub postgres_version: datum::PostgresVersion,
}

/// Seeds the catalog if it is empty, and says whether it was.
///
/// # Errors
/// The system domicile cannot be written.
pub fn seed<'a>(db: &'a Db, options: &'a SeedOptions) -> BoxFuture<'a, SqlResult<bool>> {
    Box::pin(async move {
        let role = RoleDescriptor {
            name: options.user.clone(),
            login: true,
            superuser: true,
            create_role: true,
            create_database: true,
            scram_verifier: options.verifier.clone(),
            connection_limit: -1,
            ..Default::default()
        };
        let owner = reserved::ROOT_ROLE_ID;
        let database_id = reserved::FIRST_USER_ID;
        let schema_id = database_id + 1;
        let database = DatabaseDescriptor {
            name: options.database.clone(),
            owner,
            domicile_id: options.domicile.0,
            grants: public_database(owner),
            has_isolation_levels: true,
            stored_version: options.postgres_version.stored(),
            ..Default::default()
        };
        // Tools connect to this one when they are told no other, as to list databases or to make one.
        let maintenance = DatabaseDescriptor { name: MAINTENANCE_DATABASE.to_owned(), ..database.clone() };
        let mut descriptors = vec![
            catalog::ClusterVersion::CURRENT.descriptor(),
            Descriptor::new(owner, DescriptorKind::Role(role)),
            Descriptor::new(database_id, DescriptorKind::Database(database)),
            Descriptor::new(schema_id, DescriptorKind::Schema(public_schema(database_id, owner))),
        ];
        if options.database != MAINTENANCE_DATABASE {
            let id = schema_id + 1;
            descriptors.push(Descriptor::new(id, DescriptorKind::Database(maintenance)));
            descriptors.push(Descriptor::new(id + 1, DescriptorKind::Schema(public_schema(id, owner))));
        }
        let descriptors = &descriptors;
        db.transact(Default::default(), |txn| async move { put_first(&txn, descriptors).await }).await
    })
}

async fn put_first(txn: &Transaction, descriptors: &[Descriptor]) -> SqlResult<bool> {
    if rows::locked_version(txn).await? > 0 {
        return Ok(false);
    }

    let made = |new: &Descriptor| DescriptorChange { id: new.id, before: None, after: Some(new.clone()) };
    let changes: Vec<_> = descriptors.iter().map(made).collect();
    rows::write(txn, &changes, catalog::ClusterVersion::CURRENT).await?;

    let last_id = descriptors.iter().map(|d| i64::from(d.id)).max().unwrap_or_default();
    txn.put(reserved::catalog_version_key(), 1u64.to_be_bytes().to_vec()).await?;
    txn.put(reserved::id_counter_key(), last_id.to_be_bytes().to_vec()).await?;
    Ok(true)
}

/// Gives a role a new password without a session; says whether there is such a role.
///
/// # Errors
/// The system domicile cannot be written.
pub fn set_password<'a>(db: &'a Db, role: &'a str, verifier: String) -> BoxFuture<'a, SqlResult<bool>> {
    Box::pin(async move {
        let publisher = Publisher::alone(db.clone());
        unattended::change(&publisher, Default::default(), |txn| with_verifier(txn, role, &verifier)).await
    })
}

async fn with_verifier(txn: Transaction, role: &str, verifier: &str) -> SqlResult<Vec<DescriptorChange>> {
    let change = |before: Descriptor| {
        let mut after = Descriptor { version: before.version + 1, ..before.clone() };
        if let Some(DescriptorKind::Role(role)) = &mut after.kind {
            role.scram_verifier = verifier.to_owned();
        }
        DescriptorChange { id: before.id, before: Some(before), after: Some(after) }
    };
    let found = rows::read_named(&txn, &[Span::point(Name::role(role).key())]).await?;
    Ok(found.into_iter().map(change).collect())
}

/// Removes `meridian.hba` without a session, and returns the text that it had.
///
/// # Errors
/// The system domicile cannot be written.
pub fn remove_login_rules(db: &Db) -> BoxFuture<'_, SqlResult<Option<String>>> {
    Box::pin(async move {
        let removed = parking_lot::Mutex::new(None);
        let noted = &removed;
        let remove = |txn: Transaction| async move {
            let Some(before) = rows::read(&txn, &[reserved::ROOT_ROLE_ID]).await?.pop().flatten() else {
                return Ok(Vec::new());
            };
            let mut after = Descriptor { version: before.version + 1, ..before.clone() };
            let Some(DescriptorKind::Role(root)) = &mut after.kind else { return Ok(Vec::new()) };
            let mut config = root.access.take().unwrap_or_default();
            let rules = config.hba.take();
            root.access = config.into_stored();

            let change = DescriptorChange { id: before.id, before: Some(before), after: Some(after) };
            let changes = Vec::from_iter(rules.is_some().then_some(change));
            *noted.lock() = rules;
            Ok(changes)
        };
        unattended::change(&Publisher::alone(db.clone()), Default::default(), remove).await?;
        Ok(removed.into_inner())
    })
}
