//! Databases. A database has a domicile of its own, where its tables live; its first range is made with it.

use crate::editor::Editor;
use crate::options::DomicileMaker;
use crate::rows::locks::{Fact, Lock};
use catalog::names::{EMPTY_TEMPLATES, Name};
use catalog::pg_cron;
use catalog::{
    DatabaseDescriptor, DescriptorKind, SchemaDescriptor,
    descriptor::{AppliedScript, Grant, privilege},
};
use planner::parse::ddl::backup::{Lifetime, Retention};
use planner::parse::ddl::{DatabaseOptions, RegionOptions};
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// The options of CREATE DATABASE for the text in a database, and for the version of its SQL.
pub struct Text<'a> {
    pub encoding: Option<&'a str>,
    pub locale: Option<Box<catalog::collation::CollationDescriptor>>,
    pub version: datum::PostgresVersion,
}

pub async fn create(
    edit: &mut Editor<'_>,
    domiciles: &dyn DomicileMaker,
    name: &str,
    if_not_exists: bool,
    owner: Option<&str>,
    Text { encoding, locale, version }: Text<'_>,
    regions: &RegionOptions,
) -> SqlResult<()> {
    if edit.snapshot().database(name).is_some() {
        if if_not_exists {
            edit.notice_exists(SqlState::DUPLICATE_DATABASE, &format!("database \"{name}\""));
            return Ok(());
        }
        return Err(SqlError::new(
            SqlState::DUPLICATE_DATABASE,
            format!("database \"{name}\" already exists"),
        ));
    }
    encoding.map(check_encoding).transpose()?;
    let owner = match owner {
        Some(o) => edit.role(o)?.0,
        None => edit.session.role_id,
    };

    // Only a run that gets the name makes domiciles.
    edit.require(Lock::Name(Name::database(name)));
    edit.require(Lock::Rely(Fact::Object(owner)));
    edit.lock(&[]).await?;

    let id = edit.new_id().await?;
    let mut database = DatabaseDescriptor {
        name: name.to_owned(),
        owner,
        grants: public_database(owner),
        locale,
        stored_version: version.stored(),
        has_isolation_levels: edit.snapshot().cluster_version.allows(catalog::Feature::WeakIsolation),
        ..Default::default()
    };
    super::region::create(domiciles, &mut database, regions).await?;
    crate::domiciles::claim(edit.txn, &database.domiciles()).await?;
    let schema_id = edit.new_id().await?;
    edit.put(schema_id, DescriptorKind::Schema(public_schema(id, owner))).await?;
    super::region::name_regions(edit, Some(schema_id), &mut database).await?;
    edit.put(id, DescriptorKind::Database(database)).await
}

/// # Errors
/// 42P04: the name is that of a built-in template.
pub fn check_database_name(name: &str) -> SqlResult<()> {
    if !EMPTY_TEMPLATES.contains(&name) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::DUPLICATE_DATABASE, format!("database \"{name}\" already exists"))
        .with_hint("This name stands for an empty template. Choose another one."))
}

/// Refuses a built-in template whose name an earlier release has given to a real database.
pub fn check_empty_template(edit: &Editor<'_>, name: &str) -> SqlResult<()> {
    if edit.snapshot().database(name).is_none() {
        return Ok(());
    }
    Err(SqlError::unsupported(format!("cannot copy database \"{name}\", whose name is reserved"))
        .with_hint("Rename it with ALTER DATABASE. For an empty database, omit TEMPLATE."))
}

/// # Errors
/// 0A000: the encoding is not UTF8. 42704: there is no such encoding.
pub fn check_encoding(name: &str) -> SqlResult<()> {
    if matches!(name.to_ascii_lowercase().as_str(), "utf8" | "utf-8" | "unicode" | "6" | "default") {
        return Ok(());
    }
    if datum::encoding::Encoding::named(name).is_none() && name.parse::<i32>().is_err() {
        return Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("{name} is not a valid encoding name"),
        ));
    }
    Err(SqlError::unsupported(format!("encoding \"{name}\" is not supported, only UTF8 is"))
        .with_hint("A client may have another encoding: see client_encoding."))
}

/// What PUBLIC may do with a new database.
pub fn public_database(owner: u32) -> Vec<Grant> {
    let privileges = privilege::DATABASE_PUBLIC;
    vec![Grant { grantee: 0, grantor: owner, privileges, ..Grant::default() }]
}
/// The schema `public`: everybody may use it, the database's owner may create in it (as in PostgreSQL 15).
pub fn public_schema(database_id: u32, owner: u32) -> SchemaDescriptor {
    let grants = vec![Grant { grantee: 0, grantor: owner, privileges: privilege::USAGE, ..Grant::default() }];
    SchemaDescriptor { name: "public".into(), database_id, owner, grants, ..Default::default() }
}

/// Drops a database only if it has expired. The check is in the same transaction, so a renamed or prolonged clone is safe.
pub async fn drop_if_expired(edit: &mut Editor<'_>, name: &str, if_exists: bool) -> SqlResult<()> {
    let now_ns = edit.db.clock().now().wall_ns;
    if edit.snapshot().database(name).is_some_and(|(_, database)| !database.has_expired(now_ns)) {
        edit.notice(format!("database \"{name}\" has not expired, skipping"));
        return Ok(());
    }
    drop_one(edit, name, if_exists).await
}

/// Refuses to drop a database for any reason other than its sessions.
///
/// # Errors
/// 42809 for a template; 55006 for the session's own database, and for one whose subscription has a slot.
pub fn check_database_drop(
    catalog: &SessionCatalog,
    (id, database): (u32, &DatabaseDescriptor),
    now_ns: u64,
) -> SqlResult<()> {
    if database.is_template && !database.has_expired(now_ns) {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot drop a template database")
            .with_hint("First run ALTER DATABASE ... IS_TEMPLATE false."));
    }
    if id == catalog.database_id {
        return Err(SqlError::new(SqlState::OBJECT_IN_USE, "cannot drop the currently open database"));
    }
    super::subscription::refuse_implicit_drop(database, |own| own.slot_name.is_some())
}

pub async fn drop_one(edit: &mut Editor<'_>, name: &str, if_exists: bool) -> SqlResult<()> {
    let Some((id, database)) = edit.snapshot().database(name).map(|(id, d)| (id, d.clone())) else {
        if if_exists {
            edit.notice(format!("database \"{name}\" does not exist, skipping"));
            return Ok(());
        }
        return Err(undefined(name));
    };
    check_database_drop(&edit.catalog, (id, &*database), edit.db.clock().now().wall_ns)?;
    let inside: Vec<u32> = edit.snapshot().in_database(id).map(|e| e.id).collect();
    for object in inside {
        super::table::forget(edit, object).await?;
    }
    let dropped = DatabaseDescriptor { dropped: true, ..(*database).clone() };
    edit.put(id, DescriptorKind::Database(dropped)).await
}

/// Refuses to rename a database for any reason other than its sessions.
///
/// # Errors
/// 42P04; 0A000 for the session's own database; 55000 for a clone that expires.
pub fn check_database_rename(
    catalog: &SessionCatalog,
    (id, database): (u32, &DatabaseDescriptor),
    to: &str,
) -> SqlResult<()> {
    if catalog.snapshot.database(to).is_some() {
        return Err(SqlError::new(SqlState::DUPLICATE_DATABASE, format!("database \"{to}\" already exists")));
    }
    check_database_name(to)?;
    if id == catalog.database_id {
        return Err(SqlError::unsupported("current database cannot be renamed"));
    }

    // A clone that takes the place of a lasting database must not vanish, or stay out of backups unnoticed.
    if database.expires_ns.is_some() {
        let text = format!("database \"{}\" is a clone that expires, and cannot be renamed", database.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("To keep it, first run ALTER DATABASE ... SET (expires = 'never')."));
    }
    Ok(())
}

pub async fn rename(edit: &mut Editor<'_>, name: &str, to: &str) -> SqlResult<()> {
    let (id, database) =
        edit.snapshot().database(name).map(|(id, d)| (id, d.clone())).ok_or_else(|| undefined(name))?;
    check_database_rename(&edit.catalog, (id, &*database), to)?;
    if database.is_excluded_from_backups {
        let hint = "ALTER DATABASE ... SET (backup = true) includes it.";
        edit.warn(format!("backups of the cluster skip database \"{to}\""), hint);
    }

    // Its cron jobs name the old name, and would run in the database that takes it.
    let mut renamed = DatabaseDescriptor { name: to.to_owned(), ..(*database).clone() };
    if pg_cron::launches_jobs(&renamed) {
        pg_cron::pause(&mut renamed);
        let hint = "Update cron.job.database, then run ALTER DATABASE ... RESET cron.launch_active_jobs.";
        edit.warn(format!("the cron jobs of database \"{to}\" are paused"), hint);
    }
    edit.put(id, DescriptorKind::Database(renamed)).await
}

/// The value of CONNECTION LIMIT; none for -1.
pub fn checked_limit(limit: i64) -> SqlResult<Option<i32>> {
    match i32::try_from(limit) {
        Ok(-1) => Ok(None),
        Ok(limit @ 0..) => Ok(Some(limit)),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("invalid connection limit: {limit}"),
        )),
    }
}

/// Changes the options that a statement gives.
pub async fn set_options(edit: &mut Editor<'_>, name: &str, options: DatabaseOptions) -> SqlResult<()> {
    let (id, old) = edit.snapshot().database(name).ok_or_else(|| undefined(name))?;
    if options.allows_connections == Some(false) && id == edit.session.database_id {
        let text = "cannot disallow connections for current database";
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
            .with_hint("Connect to another database first."));
    }

    let new = DatabaseDescriptor {
        refuses_connections: options.allows_connections.map_or(old.refuses_connections, |allows| !allows),
        connection_limit: options.connection_limit.map_or(Ok(old.connection_limit), checked_limit)?,
        is_template: options.is_template.unwrap_or(old.is_template),
        ..(**old).clone()
    };
    edit.put(id, DescriptorKind::Database(new)).await
}

/// Sets or removes the schedule of purges.
pub async fn schedule_purges(edit: &mut Editor<'_>, name: &str, every_seconds: Option<u64>) -> SqlResult<()> {
    let (id, old) = edit.snapshot().database(name).ok_or_else(|| undefined(name))?;
    let new = DatabaseDescriptor { purge_every_seconds: every_seconds, ..(**old).clone() };
    edit.put(id, DescriptorKind::Database(new)).await
}

/// Changes when a clone expires, or includes it in backups. No statement makes an existing database disposable.
pub async fn retain(edit: &mut Editor<'_>, name: &str, retention: Retention) -> SqlResult<()> {
    let (id, old) = edit.snapshot().database(name).ok_or_else(|| undefined(name))?;
    let refuse = |text: String| {
        Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("Only CREATE DATABASE ... TEMPLATE can turn on expiry or turn off backups."))
    };
    if matches!(retention.lifetime, Some(Lifetime::Limited(_))) && old.expires_ns.is_none() {
        return refuse(format!("database \"{name}\" is not a clone that expires"));
    }
    if retention.is_backed_up == Some(false) && !old.is_excluded_from_backups {
        return refuse(format!("database \"{name}\" is already included in backups"));
    }

    let mut new = DatabaseDescriptor::clone(old);
    if let Some(lifetime) = retention.lifetime {
        new.expires_ns = lifetime.end_ns(edit.db.clock().now().wall_ns);
    }
    if retention.is_backed_up.unwrap_or(retention.lifetime == Some(Lifetime::Unlimited)) {
        new.is_excluded_from_backups = false;
    }
    edit.put(id, DescriptorKind::Database(new)).await
}

/// Writes down that a script was run, in the transaction that runs it: so it runs once, whatever becomes of whoever runs it.
pub async fn record_script(edit: &mut Editor<'_>, database: &str, name: &str, sha256: &str) -> SqlResult<()> {
    /// A database with more has another way to keep them.
    const SCRIPTS_MAX: usize = 1_000;
    let refuse = |code, text: String| Err(SqlError::new(code, text));
    let found = edit.snapshot().database(database).map(|(id, d)| (id, d.clone()));
    let (id, descriptor) = found.ok_or_else(|| undefined(database))?;
    if sha256.len() != 64 || !sha256.bytes().all(|b| b.is_ascii_hexdigit()) {
        return refuse(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("hash \"{sha256}\" is not 64 hexadecimal digits"),
        );
    }
    let mut descriptor = (*descriptor).clone();
    descriptor.scripts.retain(|s| s.name != name);
    if descriptor.scripts.len() >= SCRIPTS_MAX {
        return refuse(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("database \"{database}\" has {SCRIPTS_MAX} scripts recorded already"),
        );
    }
    let applied = edit.db.clock().now().to_timestamp();
    let (name, sha256) = (name.to_owned(), sha256.to_ascii_lowercase());
    descriptor.scripts.push(AppliedScript { name, sha256, applied });
    edit.put(id, DescriptorKind::Database(descriptor)).await
}

pub fn undefined(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
}
