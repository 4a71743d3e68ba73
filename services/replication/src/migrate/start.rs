//! `meridian migrate start`: creates the database and its schema, copies the rows, and leaves the target following the source.

use super::checks::{self, TableOptions};
use super::dump::{Object, Phase, SchemaSource};
use super::error::{Error, Result};
use super::fence::{self, Blockers};
use super::findings::Findings;
use super::inventory::{self, Inventory};
use super::properties::Properties;
use super::roles::{self, NewRoles};
use super::server::{MAINTENANCE_DATABASE, Migration, Server, Side};
use super::state::{self, Role, State, States};
use super::stream::Stream;
use crate::client::{Config, literal};

/// Starts or continues a migration, and returns once it is ready for the cut-over. The target reaches the source by `address`.
pub async fn start(
    migration: &Migration,
    schema: &SchemaSource,
    tables: &TableOptions,
    address: &Config,
) -> Result<()> {
    let mut source = migration.lock(Side::Source).await?;
    let mut target = match migration.lock_target_if_any().await? {
        Some(target) => target,
        None => Box::pin(create_database(migration, &mut source, tables)).await?,
    };
    let states = States::read(&mut source, &mut target).await?;
    let is_subscribed = Stream::new(&mut source, &mut target, &states.id).exists().await?;
    let objects = match states.roles {
        (None, Some(Role::Loading)) if is_subscribed => {
            return Err(Error::Refused(
                "the target follows another source; check --from and --to".to_owned(),
            ));
        }
        (None, None) | (None | Some(Role::Primary), Some(Role::Loading)) => {
            migration.output.progress("reading the schema", None);
            Some(schema.read(&migration.source).await?)
        }
        (Some(Role::Primary), Some(Role::Standby)) => None,
        (Some(_), Some(Role::Primary)) => {
            migration.output.line("The application has already been cut over.");
            return Ok(());
        }
        _ => return Err(states.refusal()),
    };

    let mut id = states.id;
    if let (None, Some(objects)) = (states.roles.1, &objects) {
        id = Box::pin(create_target(migration, &mut source, &mut target, objects, tables)).await?;
    }
    if states.roles.0.is_none() {
        let read_only = fence::read_only_default(&target);
        target.change(&read_only).await?;
        let state = State { id: id.clone(), role: Role::Primary };
        source.say("CREATE SCHEMA meridian_migrate");
        source.run(&format!("{}; {}", state.definition(), fence::function(state.role))).await?;
    }
    let inventory = choose_tables(&mut source, &mut target, tables).await?;

    let mut stream = Stream::new(&mut source, &mut target, &id);
    if !is_subscribed {
        stream.create(&inventory.tables.keys().collect::<Vec<_>>(), address).await?;
    }
    stream.cover(&inventory).await?;
    if let Some(objects) = &objects {
        // Each table was copied at its own snapshot. Foreign keys hold once the stream has passed them all.
        stream.catch_up().await?;
        finish_target(&mut stream, objects).await?;
    }

    let lag = stream.catch_up().await?.as_secs_f64();
    migration.output.line(&format!(
        "The target follows {} tables of the source, {lag:.1} s behind. Next: `meridian migrate verify`.",
        inventory.tables.len()
    ));
    Ok(())
}

/// Creates the missing target with the properties of the source, and locks it.
async fn create_database(
    migration: &Migration,
    source: &mut Server,
    tables: &TableOptions,
) -> Result<Server> {
    let name = migration.target.database();
    if State::read(source).await?.is_some() {
        return Err(Error::Refused(format!(
            "the source is in a migration, but the target has no database \"{name}\"\n\
             Check --to. If the target was dropped, create an empty database of its name, and run `meridian migrate cleanup`"
        )));
    }
    let mut cluster = migration.connect_to(Side::Target, MAINTENANCE_DATABASE).await?;
    let properties = Properties::read(source).await?;
    let mut findings = Findings::default();
    checks::check_regions(migration, &mut cluster, &properties, tables, &mut findings).await?;
    findings.report(&tables.accepted, &*migration.output)?;

    cluster.say(&properties.statement(name));
    let mut findings = Findings::default();
    if !properties.create(&mut cluster, name, &mut findings).await? {
        findings.report(&tables.accepted, &*migration.output)?;
        cluster.change(&properties.without_locale().statement(name)).await?;
    }
    migration.lock(Side::Target).await
}

/// Creates roles, settings, tables and the migration's state in one transaction, and returns the migration's id.
async fn create_target(
    migration: &Migration,
    source: &mut Server,
    target: &mut Server,
    objects: &[Object],
    tables: &TableOptions,
) -> Result<String> {
    let mut findings = checks::check_source(migration, source, tables).await?;
    checks::check_schema(objects, &mut findings);
    let properties = Properties::read(source).await?;
    properties.check(&mut findings);
    properties.compare(target, &tables.accepted, &mut findings).await?;
    checks::check_empty(target, &mut findings).await?;
    checks::check_regions(migration, target, &properties, tables, &mut findings).await?;
    let roles = NewRoles::read(source, target, &mut findings).await?;
    let settings = checks::try_settings_and_jobs(migration, source, target, &roles, &mut findings).await?;
    let accepted = findings.report(&tables.accepted, &*migration.output)?;

    let state = State::new(target, Role::Loading).await?;
    target.run("BEGIN").await?;
    target
        .run(&format!("{}; {}; {}", state.definition(), state::TARGET_TABLES, fence::function(state.role)))
        .await?;
    accepted.remember(target).await?;
    target.say(&format!("creating {} roles", roles.names.len()));
    roles.create(target).await?;
    roles::copy_privileges(source, target).await?;

    let early: Vec<&Object> = objects.iter().filter(|object| object.phase == Phase::BeforeCopy).collect();
    target.say(&format!("creating {} objects of the schema", early.len()));
    let mut findings = Findings::default();
    for (done, object) in early.iter().enumerate() {
        target.output.progress("creating the schema", Some((done as u64, early.len() as u64)));
        create(target, object, &object.statements.join(";\n")).await?;
        checks::note_warnings(target, object, &mut findings);
    }
    target.run("SET search_path = ''").await?;
    findings.report(&tables.accepted, &*migration.output)?.remember(target).await?;
    target.say("storing the source's settings");
    settings.store(target, &mut Findings::default()).await?;
    fence::install(target).await?;
    target.run("COMMIT").await?;
    Ok(state.id)
}

pub(super) async fn create(target: &mut Server, object: &Object, sql: &str) -> Result<()> {
    target.take_warnings();
    target.run(sql).await.map_err(|cause| match &cause {
        Error::Server { error, .. } if error.is_transient() => cause,
        _ => Error::ObjectFailed { object: object.label(), cause: Box::new(cause) },
    })?;
    Ok(())
}

/// Applies the user's decisions about tables, and returns the relations to move.
pub(super) async fn choose_tables(
    primary: &mut Server,
    follower: &mut Server,
    options: &TableOptions,
) -> Result<Inventory> {
    let target = if primary.side == Side::Target { &mut *primary } else { &mut *follower };
    for name in &options.skipped {
        target
            .run(&format!(
                "INSERT INTO meridian_migrate.skipped VALUES ({}) ON CONFLICT DO NOTHING",
                literal(name)
            ))
            .await?;
    }
    let skipped = state::skipped(target).await?;
    let inventory = Inventory::read(primary, &skipped).await?;
    inventory.require_at(follower).await?;

    for (name, table) in &inventory.tables {
        if options.replica_identity_full && !table.has_replica_identity {
            // The follower needs it for the way back. It goes first, because a second run asks only the primary.
            let sql = format!("ALTER TABLE {} REPLICA IDENTITY FULL", name.sql());
            follower.change(&sql).await?;
            primary.say(&sql);
            fence::alter(primary, &sql, Blockers::Spare).await?;
        }
    }
    Ok(inventory)
}

/// Builds the remaining indexes and constraints. Each commits with the record that it is done.
pub(super) async fn finish_target(stream: &mut Stream<'_>, objects: &[Object]) -> Result<()> {
    let target = &mut *stream.subscriber;
    let late: Vec<&Object> = objects.iter().filter(|object| object.phase == Phase::AfterCopy).collect();
    target.say(&format!("building {} indexes and constraints", late.len()));
    for (done, object) in late.iter().enumerate() {
        let sql = object.statements.join(";\n");
        let digest = format!("md5({})", literal(&sql));
        if !target
            .is_true(&format!("SELECT true FROM meridian_migrate.steps WHERE digest = {digest}"))
            .await?
        {
            target
                .output
                .progress(&format!("building {}", object.label()), Some((done as u64, late.len() as u64)));
            create(target, object, &format!("{sql}; INSERT INTO meridian_migrate.steps VALUES ({digest})"))
                .await?;
            for warning in target.take_warnings() {
                target.output.line(&format!("warning: {}: {warning}", object.label()));
            }
        }
    }

    target.change("ANALYZE").await?;
    inventory::refresh_views(stream.publisher, target).await?;
    target.run(&Role::Standby.update()).await.map(drop)
}
