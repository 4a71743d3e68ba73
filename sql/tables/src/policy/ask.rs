//! What generated columns call to ask a policy: `policy_region(module, columns...)` and `policy_shard_key(module, columns...)`. The
//! module stands there by its id.

use super::border::{Border, denied_replicas};
use super::modules::PolicyModule;
use super::{no_answer, value};
use crate::error::{SqlError, SqlResult, SqlState, read_there_hint};
use crate::snapshot::CatalogSnapshot;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{Datum, DatumError};
use planner::policy::{Purpose, Use, all_uses};
use policies::{Decision, Error, Policy, Residency, Shape, Unmatched, Value, Verdict};
use std::sync::Arc;
use std::time::Duration;

/// These two block the thread. Built-in modules take milliseconds.
const NAME_CHECK_TIME_MAX: Duration = Duration::from_secs(10);
const WARNINGS_TIME_MAX: Duration = Duration::from_millis(200);

/// Whether a module can be asked about these columns, by its own word and by generated rows.
///
/// # Errors
/// 42704: no such module; 42809: it is for something else; 42804: it does not take these columns; others of the module.
pub fn check_columns(
    catalog: &CatalogSnapshot,
    module: u32,
    purpose: Purpose,
    columns: &[&ColumnDescriptor],
) -> SqlResult<()> {
    let module = catalog.policy_module(module).ok_or_else(|| SqlError::from(no_module(module)))?;
    // One that is to take its place must take them, too.
    let mut versions = std::iter::once(module).chain(&module.other);
    versions.try_for_each(|version| accepts(catalog, version, purpose, columns))
}

/// As `check_columns`, of a version that need not be in force.
///
/// # Errors
/// As `check_columns`.
pub fn accepts(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    purpose: Purpose,
    columns: &[&ColumnDescriptor],
) -> SqlResult<()> {
    let columns = value::columns(columns)?;
    match (module.policy()?, purpose) {
        (Policy::ShardKey(policy), Purpose::ShardKey) => Ok(policy.check_columns(&columns)?),
        (Policy::Residency(policy), Purpose::Region) => {
            Ok(policy.check_columns(&columns, &regions(catalog, module))?)
        }
        (_, purpose) => {
            let wanted = if purpose == Purpose::Region { "residency" } else { "shard keys" };
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, wrong_kind(module, wanted).to_string()))
        }
    }
}

/// A name in the settings of a residency module that a table, or its database, does not have.
pub struct UnmatchedName {
    pub sentence: String,
    /// No other table of the database has it either.
    pub is_unknown: bool,
}

/// Finds the unmatched names of a module, which can be asked about `columns`.
///
/// # Errors
/// It could not be loaded here; 54000: it is too slow.
pub fn unmatched_names(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    table: &TableDescriptor,
    columns: &[&ColumnDescriptor],
) -> SqlResult<Vec<UnmatchedName>> {
    let found = unmatched(catalog, module, &[table], columns, NAME_CHECK_TIME_MAX)?;
    if found.is_partial {
        let (name, seconds) = (&module.descriptor.name, NAME_CHECK_TIME_MAX.as_secs());
        let text = format!(
            "the names in the settings of policy \"{name}\" cannot be checked: the module does not start, or needs over {seconds} seconds"
        );
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
            .with_hint("Give the module fewer settings, or make it start faster."));
    }

    let tell = |what: &str, whose: &str, is_unknown| UnmatchedName {
        sentence: format!(
            "policy \"{}\" of table \"{}\" names {what}, which the {whose} does not have",
            module.descriptor.name, table.name
        ),
        is_unknown,
    };
    let is_elsewhere =
        |name: &str| catalog.tables(table.database_id).any(|(_, other)| other.column_by_name(name).is_some());

    let columns =
        found.columns.iter().map(|name| tell(&format!("column \"{name}\""), "table", !is_elsewhere(name)));
    let regions = found.domiciles.iter().map(|name| tell(&format!("region \"{name}\""), "database", true));
    Ok(columns.chain(regions).collect())
}

/// Returns a warning for each name in a residency module's settings that neither its tables nor the database has.
/// The warnings of `denied_replicas` follow.
///
/// # Errors
/// It could not be loaded here.
pub fn warnings(catalog: &CatalogSnapshot, id: u32, module: &PolicyModule) -> SqlResult<Vec<String>> {
    let used = |table: &TableDescriptor| all_uses(table).find(|used| used.module == id);
    let tables = catalog.tables(module.descriptor.database_id);
    let users: Vec<(&TableDescriptor, Use)> = tables.filter_map(|(_, t)| Some((&**t, used(t)?))).collect();
    let Some((first, used)) = users.first() else { return Ok(Vec::new()) };
    let asked: Vec<&ColumnDescriptor> =
        used.columns.iter().filter_map(|name| first.column_by_name(name)).collect();
    let tables: Vec<&TableDescriptor> = users.iter().map(|(table, _)| *table).collect();
    let found = unmatched(catalog, module, &tables, &asked, WARNINGS_TIME_MAX)?;
    let column = |name| format!("column \"{name}\" is in no table that uses the policy");
    let region = |name| format!("region \"{name}\" is none of the database's");
    let database = catalog.database_by_id(module.descriptor.database_id);
    let replicas = database.into_iter().flat_map(|database| denied_replicas(database, &module.descriptor));
    Ok(found.columns.iter().map(column).chain(found.domiciles.iter().map(region)).chain(replicas).collect())
}

fn unmatched(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    tables: &[&TableDescriptor],
    asked: &[&ColumnDescriptor],
    time_max: Duration,
) -> SqlResult<Unmatched> {
    let Policy::Residency(policy) = module.policy()? else { return Ok(Unmatched::default()) };
    let columns = tables.iter().flat_map(|t| &t.columns).filter(|c| !c.hidden);
    let names: Vec<&str> = columns.map(|c| c.name.as_str()).collect();
    let regions = regions(catalog, module);
    let mut found = policy.unmatched(&value::columns(asked)?, &names, &regions, time_max);

    // A list of what one member must not store would leave the other members open.
    let is_home =
        |name: &String| module.descriptor.homes.get(name).is_some_and(|home| regions.contains(&&**home));
    found.domiciles.retain(|name| !is_home(name) || found.denied.contains(name));
    Ok(found)
}

/// What a module promises of its shard keys.
///
/// # Errors
/// It could not be loaded here.
pub fn shard_shape(catalog: &CatalogSnapshot, database: u32, module: &str) -> SqlResult<Option<Shape>> {
    let Some((_, module)) = catalog.policy_module_named(database, module) else { return Ok(None) };
    Ok(match module.policy()? {
        Policy::ShardKey(policy) => Some(policy.shape()),
        Policy::Residency(_) => None,
    })
}

/// The regions that a module may choose from: its database's, without one that is still to come.
fn regions<'c>(catalog: &'c CatalogSnapshot, module: &PolicyModule) -> Vec<&'c str> {
    let database = catalog.database_by_id(module.descriptor.database_id);
    let regions = database.into_iter().flat_map(|d| &d.regions).filter(|r| !r.closed || r.leaving);
    regions.map(|r| r.name.as_str()).collect()
}

fn no_module(id: u32) -> DatumError {
    DatumError::UndefinedObject(format!("policy module {id} does not exist"))
}

/// As `policy_shard_key`, for rows that are about to be written. Expressions cannot call it.
pub const NEW_SHARD_KEY: &str = "policy_new_shard_key";
/// As `policy_region`, but a refusal is an answer: `!` and the reason.
const VERDICT: &str = "policy_verdict";
/// Takes a module's id, whether its border is the super region, the home of the rows, the region that reads them, and the columns'
/// names. Expressions cannot call it.
const TRAVEL: &str = "policy_may_travel";

/// Answers one of the functions for the arguments of each row; `None`: it is another function. Blocks the thread while the module
/// computes: about a microsecond for each row, and fifteen milliseconds at most.
///
/// # Errors
/// 42704: no such module; 23514: the policy refuses a row; 42501: columns may not travel; 38000: the module failed.
pub fn function(
    catalog: &CatalogSnapshot,
    name: &str,
    rows: &[&[Datum]],
) -> Option<Result<Vec<Datum>, DatumError>> {
    let answer: fn(&CatalogSnapshot, &PolicyModule, &[&[Datum]]) -> _ = match name {
        "policy_region" => regions_of,
        "policy_shard_key" => shard_keys,
        NEW_SHARD_KEY => new_shard_keys,
        VERDICT => verdicts,
        TRAVEL => travel,
        _ => return None,
    };
    // Of one expression: all rows name one module.
    let Some(id) = rows.first().map(|row| row.first().and_then(Datum::as_i64).unwrap_or(0)) else {
        return Some(Ok(Vec::new()));
    };
    let id = u32::try_from(id).unwrap_or(0);
    let module = catalog.policy_module(id).ok_or_else(|| no_module(id));
    Some(module.and_then(|module| answer(catalog, module, rows)))
}

/// Asks a policy about the arguments behind the module's id.
fn ask<T>(
    rows: &[&[Datum]],
    policy: impl FnOnce(&[&[Value<'_>]]) -> Result<T, Error>,
) -> Result<T, DatumError> {
    // All in one piece of memory, because there may be many.
    let mut values = Vec::with_capacity(rows.iter().map(|row| row.len()).sum());
    for datum in rows.iter().flat_map(|row| row.iter().skip(1)) {
        values.push(value::lower(datum)?);
    }
    let mut rest = &values[..];
    let arguments = |row: &&[Datum]| {
        let (own, others) = rest.split_at(row.len().saturating_sub(1));
        rest = others;
        own
    };
    policy(&rows.iter().map(arguments).collect::<Vec<_>>()).map_err(|e| no_answer(&e))
}

/// The keys of rows, whose values stand behind the module's id.
///
/// # Errors
/// 23514: a row can have no key; 38000: the module failed.
pub fn shard_keys(
    _: &CatalogSnapshot,
    module: &PolicyModule,
    rows: &[&[Datum]],
) -> Result<Vec<Datum>, DatumError> {
    keys_by(module, rows)
}

/// As `shard_keys`, for whoever has no catalog.
///
/// # Errors
/// As `shard_keys`.
pub fn keys_by(module: &PolicyModule, rows: &[&[Datum]]) -> Result<Vec<Datum>, DatumError> {
    let Policy::ShardKey(policy) = module.policy().map_err(|e| no_answer(&e))? else {
        return Err(wrong_kind(module, "shard keys"));
    };
    let keys = ask(rows, |rows| policy.map_rows(rows))?;
    Ok(keys.iter().map(Datum::bytea).collect())
}

/// As `shard_keys`, but while one version of the module takes the place of another both must make the same key.
fn new_shard_keys(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    rows: &[&[Datum]],
) -> Result<Vec<Datum>, DatumError> {
    let keys = shard_keys(catalog, module, rows)?;
    let Some(other) = module.other.as_ref().filter(|_| module.descriptor.must_agree) else { return Ok(keys) };
    let others = shard_keys(catalog, other, rows)?;
    if keys.iter().zip(&others).all(|(key, other)| is_same_key(key, other)) {
        return Ok(keys);
    }
    Err(DatumError::ObjectNotInPrerequisiteState(format!(
        "policy module {} is being replaced, and its new version makes another shard key for the row; try again when the job has ended",
        module.descriptor.name
    )))
}
pub fn is_same_key(a: &Datum, b: &Datum) -> bool {
    matches!((a, b), (Datum::Bytea(a), Datum::Bytea(b)) if a == b)
}

pub(super) fn residency(module: &PolicyModule) -> Result<&Residency, DatumError> {
    match module.policy().map_err(|e| no_answer(&e))? {
        Policy::Residency(policy) => Ok(policy),
        Policy::ShardKey(_) => Err(wrong_kind(module, "residency")),
    }
}

/// For each row its region, or why it is refused.
pub fn place(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    rows: &[&[Datum]],
) -> Result<Vec<Result<Datum, String>>, DatumError> {
    let regions = regions(catalog, module);
    let policy = residency(module)?;
    let decisions = ask(rows, |rows| module.place_rows(policy, rows, &regions))?;
    let region = |decision| match decision {
        Decision::Live(at) => Ok(Datum::text(regions[at])),
        Decision::Deny(reason) => Err(reason),
    };
    Ok(decisions.into_iter().map(region).collect())
}

fn regions_of(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    rows: &[&[Datum]],
) -> Result<Vec<Datum>, DatumError> {
    // While one version of the module takes the place of another, a row must do for both.
    if let Some(other) = module.other.as_ref().filter(|_| module.descriptor.must_agree) {
        regions_of(catalog, other, rows)?;
    }
    let refused = |reason| {
        let module = Arc::from(module.descriptor.name.as_str());
        no_answer(&Error::RowRefused { module, reason })
    };
    place(catalog, module, rows)?.into_iter().map(|region| region.map_err(refused)).collect()
}

fn verdicts(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    rows: &[&[Datum]],
) -> Result<Vec<Datum>, DatumError> {
    let text = |region: Result<Datum, String>| region.unwrap_or_else(|why| Datum::text(format!("!{why}")));
    Ok(place(catalog, module, rows)?.into_iter().map(text).collect())
}

fn travel(
    catalog: &CatalogSnapshot,
    module: &PolicyModule,
    rows: &[&[Datum]],
) -> Result<Vec<Datum>, DatumError> {
    let database = catalog.database_by_id(module.descriptor.database_id).map(Arc::as_ref);
    let one = |row: &&[Datum]| {
        let texts: Vec<&str> = row.iter().skip(2).filter_map(Datum::as_str).collect();
        let [source, destination, columns @ ..] = &texts[..] else { return Ok(Datum::Null) };
        let is_within = matches!(row.get(1), Some(Datum::Bool(true)));
        if is_within && !Border::SuperRegion.separates(database, source, destination) {
            return Ok(Datum::Bool(true));
        }
        may_travel(module, columns, source, destination).map(|()| Datum::Bool(true))
    };
    rows.iter().map(one).collect()
}

/// Whether columns may go from one region to another. Blocks the thread while the module computes, a millisecond at most.
///
/// # Errors
/// `InsufficientPrivilege`: they may not. Any other: the module has no answer.
pub fn may_travel(
    module: &PolicyModule,
    columns: &[&str],
    source: &str,
    destination: &str,
) -> Result<(), DatumError> {
    match residency(module)?.may_transfer(columns, source, destination).map_err(|e| no_answer(&e))? {
        Verdict::Allow => Ok(()),
        Verdict::Deny(reason) => Err(DatumError::InsufficientPrivilege(format!(
            "policy {} does not let rows travel from {source} to {destination}: {reason}",
            module.descriptor.name
        ))),
    }
}

/// Whether a column may get another name: a policy knows columns by name, and may keep this one in its region.
///
/// # Errors
/// 2BP01: under the new name it could leave; 38000: the module has no answer.
pub fn check_rename(module: &PolicyModule, regions: &[&str], from: &str, to: &str) -> SqlResult<()> {
    let stays = |name: &str, source: &str, destination: &str| match may_travel(
        module,
        &[name],
        source,
        destination,
    ) {
        Ok(()) => Ok(false),
        Err(DatumError::InsufficientPrivilege(_)) => Ok(true),
        Err(e) => Err(SqlError::from(e)),
    };
    for source in regions {
        for destination in regions.iter().filter(|d| *d != source) {
            if stays(from, source, destination)? && !stays(to, source, destination)? {
                let policy = &module.descriptor.name;
                let text = format!(
                    "policy \"{policy}\" keeps column \"{from}\" in {source}, and does not know \"{to}\""
                );
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint(
                    "ALTER POLICY MODULE ... REPLACE with settings that name both, then try again.",
                ));
            }
        }
    }
    Ok(())
}

/// Asks the policy of a table whether what a scan reads may come from another region to this one.
///
/// # Errors
/// 42501: it may not; 38000: the module has no answer.
pub fn check_travel(
    session: Option<&Arc<dyn datum::context::SessionInfo>>,
    module: u32,
    border: Border,
    columns: &[String],
    source: &str,
    destination: &str,
) -> SqlResult<()> {
    let session = session.ok_or_else(|| SqlError::internal("a policy is asked outside a session"))?;
    let names = [source, destination].into_iter().chain(columns.iter().map(String::as_str));
    let policy = [Datum::Oid(module), Datum::Bool(border == Border::SuperRegion)];
    let arguments: Vec<Datum> = policy.into_iter().chain(names.map(Datum::text)).collect();
    let members =
        if border == Border::SuperRegion { " Any member of its super region will also do." } else { "" };
    let refused = |e| SqlError::from(e).with_hint(format!("{}{members}", read_there_hint(source)));
    session.catalog_function(TRAVEL, &arguments).map_err(refused)?;
    Ok(())
}

fn wrong_kind(module: &PolicyModule, wanted: &str) -> DatumError {
    DatumError::InvalidParameterValue(format!("policy module {} is not for {wanted}", module.descriptor.name))
}
