//! `meridian migrate out`: fills an empty database of PostgreSQL from Meridian, and leaves it following, as `cutover --way-back` does.
//!
//! The two keep the names that all commands give them: PostgreSQL is the source, and Meridian the target. The steps mirror `start`.

use super::checks::TableOptions;
use super::definitions::Definitions;
use super::dump::{Object, Phase, SchemaSource};
use super::error::{Error, Result};
use super::findings::{Accepted, Findings, Severity};
use super::inventory::{self, Inventory};
use super::properties::Properties;
use super::server::{Migration, Server, Side, rejection};
use super::state::{self, Role, State, States};
use super::stream::{Export, Stream};
use super::users::Users;
use super::{cleanup, differences, fence, plain, roles, sequences, settings, start, way_back};
use crate::client::Config;
use std::collections::BTreeSet;

const TABLES_WITH_POLICIES: &str = "(n.nspname::text, c.relname::text) IN (
    SELECT schema_name::text, table_name::text FROM meridian_catalog.tables WHERE database = current_database() AND residency <> '')";
const REGION: &str =
    "SELECT coalesce(nullif(primary_region, ''), gateway_region()) FROM meridian_catalog.databases
    WHERE name = current_database()";

pub struct OutOptions {
    /// The address by which PostgreSQL reaches Meridian.
    pub address: Config,
    pub export: Export,
    pub schema: SchemaSource,
    pub tables: TableOptions,
}

/// Starts or continues the copy, and returns once `cutover --back` can follow.
pub async fn out(migration: &Migration, options: &OutOptions) -> Result<()> {
    migration
        .output
        .line("PostgreSQL is called the source, and Meridian the target, as in the other commands.");
    let mut source = match migration.lock(Side::Source).await {
        Err(error) if error.has_code(&["3D000"]) => {
            return Err(Error::Refused(format!(
                "{error}\nCreate an empty database in PostgreSQL, and name it with --to"
            )));
        }
        result => result?,
    };
    let mut target = migration.lock(Side::Target).await?;
    let states = States::read(&mut source, &mut target).await?;
    let is_subscribed = Stream::new(&mut target, &mut source, &states.id).exists().await?;

    let objects = match states.roles {
        (Some(Role::Loading), None) if is_subscribed => {
            return Err(Error::Refused(
                "PostgreSQL follows another database; check --from and --to".to_owned(),
            ));
        }
        (None | Some(Role::Loading), None | Some(Role::Primary)) => {
            Some(read_schema(migration, &mut target, options).await?)
        }
        (Some(Role::Standby), Some(Role::Primary)) if is_subscribed => None,
        _ => return Err(states.refusal()),
    };

    let mut id = states.id;
    if let (None, Some(objects)) = (states.roles.0, &objects) {
        id = Box::pin(create_source(&mut source, &mut target, objects, options)).await?;
    } else {
        let mut findings = Findings::default();
        way_back::check_borders(&mut target, options.export, &mut findings).await?;
        findings.report(&options.tables.accepted, &*migration.output)?;
    }
    if State::read(&mut target).await?.is_none() {
        let state = State { id: id.clone(), role: Role::Primary };
        target.say("CREATE SCHEMA meridian_migrate");
        let (tables, function) = (state::TARGET_TABLES, fence::function(state.role));
        target.run(&format!("{}; {tables}; {}; {function}", state.definition(), plain::MARK)).await?;
    }
    Accepted::default().with_remembered(&mut source).await?.remember(&mut target).await?;
    let inventory = start::choose_tables(&mut target, &mut source, &options.tables).await?;

    let mut findings = Findings::default();
    way_back::check(&mut source, &inventory.skipped, Severity::Acceptable("way-back"), &mut findings).await?;
    let accepted = options.tables.accepted.with_remembered(&mut target).await?;
    findings.report(&accepted, &*migration.output)?.remember(&mut target).await?;

    let mut stream = Stream::new(&mut target, &mut source, &id).with_export(options.export);
    if !is_subscribed {
        stream.create(&inventory.tables.keys().collect::<Vec<_>>(), &options.address).await?;
    } else if options.export == Export::Allowed {
        stream.publisher.run("ALTER PUBLICATION meridian_migrate SET (may_export)").await?;
    }
    stream.cover(&inventory).await?;
    sequences::copy(stream.publisher, stream.subscriber, &inventory.sequences).await?;
    if let Some(objects) = &objects {
        stream.catch_up().await?;
        start::finish_target(&mut stream, objects).await?;
    }

    Box::pin(differences::refuse(migration, &mut stream, &options.tables.accepted, Findings::default()))
        .await?;
    let lag = stream.catch_up().await?.as_secs_f64();
    migration.output.line(&format!(
        "The source follows {} tables of the target, {lag:.1} s behind.\n\
         To go there, run `meridian migrate cutover --back` with PostgreSQL as --from and Meridian as --to.",
        inventory.tables.len()
    ));
    Ok(())
}

async fn read_schema(
    migration: &Migration,
    target: &mut Server,
    options: &OutOptions,
) -> Result<Vec<Object>> {
    plain::turn_on(target).await?;
    migration.output.progress("reading the schema", None);
    let mut objects = options.schema.read_at(Side::Target, &plain::config(&migration.target)).await?;

    // PostgreSQL has pg_cron in one database only, and the cut-over moves the jobs there.
    objects.retain(|object| {
        !matches!(object.label().as_str(), "extension pg_cron" | "comment on EXTENSION pg_cron")
    });
    for object in &mut objects {
        object.statements.iter_mut().for_each(|sql| *sql = plain::qualify_calls(sql));
        if object.label() == "type public.meridian_internal_region" {
            object.statements.push(plain::REGION_STAND_INS.to_owned());
        }
    }
    Ok(objects)
}

/// Checks both databases before their schemas are changed.
async fn check(
    source: &mut Server,
    target: &mut Server,
    options: &OutOptions,
    findings: &mut Findings,
) -> Result<()> {
    way_back::check_borders(target, options.export, findings).await?;
    let properties = Properties::read(target).await?;
    properties.compare_out(source, findings).await?;

    let known: Vec<String> =
        inventory::names(target, "c.relkind IN ('r', 'S')").await?.iter().map(ToString::to_string).collect();
    let inventory = Inventory::read(target, &options.tables.skipped).await?;
    let streams = "SELECT name FROM meridian_catalog.replication_slots WHERE database = current_database() AND name ~ '^meridian_migrate_'
        UNION ALL SELECT name FROM meridian_catalog.subscriptions WHERE name = 'meridian_migrate'";
    let blockers = [
        (
            "the database in PostgreSQL already has tables",
            inventory::names(source, "c.relkind IN ('r', 'p')")
                .await?
                .iter()
                .map(ToString::to_string)
                .collect(),
            "Name an empty database with --to.",
        ),
        (
            "an earlier migration still replicates the database in Meridian",
            target.texts(streams).await?,
            "End it with `meridian migrate cleanup`. If its PostgreSQL is lost, name the empty database as --from there.",
        ),
        (
            "--skip-table names no table",
            options.tables.skipped.iter().filter(|name| !known.contains(name)).cloned().collect(),
            "Write schema.table without quotes. For a partitioned table, name its partitions.",
        ),
        (
            "unlogged tables cannot be replicated",
            inventory.select(|table| table.is_unlogged),
            "Run ALTER TABLE ... SET LOGGED, or leave the rows behind with --skip-table.",
        ),
        (
            "Meridian would refuse UPDATE and DELETE of published tables without a replica identity",
            inventory.select(|table| !table.has_replica_identity && !options.tables.replica_identity_full),
            "Add primary keys, or pass --replica-identity-full, with which each replicated update searches the table.",
        ),
    ];
    for (problem, subjects, remedy) in blockers {
        findings.add(Severity::Blocker, problem, subjects, remedy);
    }
    check_policies(target, &inventory, findings).await
}

/// No flag lets a stream carry a protected column to another region. Only PostgreSQL's log would show that refusal.
async fn check_policies(target: &mut Server, inventory: &Inventory, findings: &mut Findings) -> Result<()> {
    for name in inventory::names(target, TABLES_WITH_POLICIES).await? {
        if !inventory.tables.contains_key(&name) {
            continue;
        }
        let read = target.run(&format!("SELECT count(own.*) FROM ONLY {} own", name.sql())).await;
        if let Some(refusal) = rejection(read)? {
            findings.add(
                Severity::Blocker,
                &refusal.message,
                vec![name.to_string()],
                "Leave the rows behind with --skip-table.",
            );
        }
    }
    Ok(())
}

/// Creates roles, settings, tables and the migration's state in one transaction of PostgreSQL, and returns the migration's id.
async fn create_source(
    source: &mut Server,
    target: &mut Server,
    objects: &[Object],
    options: &OutOptions,
) -> Result<String> {
    let output = source.output.clone();
    let mut findings = Findings::default();
    Box::pin(check(source, target, options, &mut findings)).await?;

    let state = State::new(target, Role::Loading).await?;
    source.run("BEGIN").await?;
    source
        .run(&format!("{}; {}; {}", state.definition(), state::TARGET_TABLES, fence::function(state.role)))
        .await?;
    let users = Box::pin(Definitions::read(target)).await?.users;
    users.create_at(source, &mut findings).await?;
    let created = Users::read(source, BTreeSet::new()).await?;
    Users::compare((&users, Side::Target), (&created, Side::Source), &options.tables.accepted, &mut findings);
    users.check_promotions(&created, &mut findings);
    roles::copy_privileges(target, source).await?;
    settings::copy_out(target, source, &mut findings).await?;
    findings.report(&options.tables.accepted, &*output)?.remember(source).await?;

    let early: Vec<&Object> = objects.iter().filter(|object| object.phase == Phase::BeforeCopy).collect();
    source.say(&format!("creating {} objects of the schema", early.len()));
    // A database that has been out before, and has come back, has them in its schema.
    if !objects.iter().any(|object| object.label() == "schema meridian_compat") {
        source.run(&plain::stand_ins(&target.text(REGION).await?)).await?;
    }
    for (done, object) in early.iter().enumerate() {
        output.progress("creating the schema", Some((done as u64, early.len() as u64)));
        start::create(source, object, &object.statements.join(";\n")).await?;
    }
    source.run("SET search_path = ''").await?;

    fence::install(source).await?;
    let read_only = fence::read_only_default(source);
    source.change(&read_only).await?;
    // The state of an earlier migration has another id, with which no later run would accept the pair.
    if State::read(target).await?.is_some() {
        cleanup::remove_state(target).await?;
    }
    source.run("COMMIT").await?;
    Ok(state.id)
}
