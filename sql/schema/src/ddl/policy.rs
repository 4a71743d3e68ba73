//! Policy modules. A module is compiled and tested before its descriptor is written; its code is kept once for each digest.

use super::index::policy_must_rest;
use super::locality::regions_must_rest;
use crate::editor::{Editor, rewrite_must_rest};
use catalog::job::{JobDetails, ReplaceModule};
use catalog::reshard::{ModuleChange, ReshardTables};
use catalog::{
    ColumnDescriptor, DescriptorKind, Feature, PolicyKind, PolicyModuleDescriptor, PolicySetting,
    ResidencyChange, TableDescriptor, reserved,
};
use planner::parse::ddl::{PolicyCode, PolicySource};
use planner::parse::distribute::Pace;
use policies::Policy;
use sha2::{Digest, Sha256};
use std::borrow::Cow;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, PolicyModules, Purpose, Use};

/// Bytes of all names and values of a module's settings: they are part of the catalog, which every router holds in memory.
const SETTINGS_BYTES_MAX: usize = 64 << 10;

const KEPT_SETTINGS_HINT: &str =
    "These are the settings that the module has. WITH (...) gives it others, and WITH () none.";

/// CREATE POLICY MODULE.
pub async fn create(
    edit: &mut Editor<'_>,
    modules: &PolicyModules,
    name: &str,
    if_not_exists: bool,
    source: &PolicySource,
) -> SqlResult<()> {
    let database_id = edit.session.database_id;
    if edit.snapshot().policy_module_named(database_id, name).is_some() {
        if if_not_exists {
            edit.notice_exists(SqlState::DUPLICATE_OBJECT, &format!("policy module \"{name}\""));
            return Ok(());
        }
        let text = format!("policy module \"{name}\" already exists");
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text)
            .with_hint("ALTER POLICY MODULE ... REPLACE puts another one in its place."));
    }
    let owner = edit.session.role_id;
    let new = PolicyModuleDescriptor { name: name.to_owned(), database_id, owner, ..Default::default() };
    let descriptor = store(edit, modules, new, source).await?;
    let id = edit.new_id().await?;
    edit.put(id, DescriptorKind::PolicyModule(descriptor)).await
}

/// ALTER POLICY MODULE ... REPLACE. If tables use it, a job asks the new one about all of their rows before it is in force.
///
/// Other shard keys call for a reshard. The statement files it if their form differs, or if it says how far that is to go. Otherwise
/// the job begins it when it meets such a key.
pub async fn replace(
    edit: &mut Editor<'_>,
    modules: &PolicyModules,
    name: &str,
    source: &PolicySource,
    pace: Pace,
) -> SqlResult<()> {
    let (id, old) = find(edit, name).ok_or_else(|| undefined(name))?;
    if pace != Pace::THROUGH && old.policy_kind() != Some(PolicyKind::ShardKey) {
        let text = format!("REST and DETACHED are for shard keys, and policy module \"{name}\" makes none");
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
    }
    version_must_rest(edit, id)?;
    let new = store(edit, modules, old.clone(), source).await?;
    if new.same_policy(&old) {
        return Ok(());
    }
    let users = users(edit, id);
    let Some((_, purpose)) = users.first() else {
        edit.put(id, DescriptorKind::PolicyModule(new)).await?;
        return forget_code(edit, &old).await;
    };
    if new.kind != old.kind {
        let purpose = if *purpose == Purpose::ShardKey { "shard keys" } else { "residency" };
        let text = format!("the new code of policy module \"{name}\" is not for {purpose}");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(described(edit, &users, name)));
    }
    regions_must_rest(&*edit.database()?)?;
    let (old_version, homes, new) = (old.version(), new.homes.clone(), new.version());
    let both = PolicyModuleDescriptor { other: Some(new.clone()), homes, ..old };
    edit.put(id, DescriptorKind::PolicyModule(both)).await?;
    modules.provide(edit.snapshot(), policy::Reader::Transaction(edit.txn)).await?;
    let mut reshards = pace != Pace::THROUGH;
    for (table, _) in &users {
        reshards |= must_fit(edit, *table, id)? == KeyForms::Differ;
    }
    if reshards {
        let details = ReshardTables {
            database_id: edit.session.database_id,
            goal: pace.goal as i32,
            is_detached: pace.is_detached,
            module: Some(ModuleChange { id, old: old_version, new }),
            ..Default::default()
        };
        return edit.add_job(JobDetails::ReshardTables(details)).await.map(drop);
    }

    let details = ReplaceModule { module_id: id, old: Some(old_version), new: Some(new) };
    let job = edit.add_job(JobDetails::ReplaceModule(details)).await?;
    announce(edit, edit.session.database_id, job, |used| used.module == id).await
}
/// Says of the tables with such a residency policy that a job may move their rows: one version before it does.
pub async fn announce(
    edit: &mut Editor<'_>,
    database: u32,
    job_id: u64,
    is_meant: impl Fn(&Use) -> bool,
) -> SqlResult<()> {
    let follows = |table: &TableDescriptor| {
        policy::uses(table).any(|(_, used)| used.purpose == Purpose::Region && is_meant(&used))
    };
    let tables = edit.snapshot().tables(database).filter(|(_, table)| follows(table));
    for (id, table) in tables.map(|(id, table)| (id, (**table).clone())).collect::<Vec<_>>() {
        let residency_change = Some(Box::new(ResidencyChange { job_id, ..Default::default() }));
        edit.put_table(id, TableDescriptor { residency_change, ..table }).await?;
    }
    Ok(())
}
/// # Errors
/// 55006: a job replaces the module.
pub fn version_must_rest(edit: &Editor<'_>, module: u32) -> SqlResult<()> {
    let module = edit.snapshot().policy_module(module).filter(|m| m.other.is_some());
    module.map_or(Ok(()), |module| {
        let text = format!("policy module \"{}\" is being replaced", module.descriptor.name);
        let hint = match module.descriptor.reshard_id {
            0 => "Wait for its job (SHOW JOBS), or cancel it, then try again.",
            _ => "Its tables are being resharded. ALTER POLICY MODULE ... RESHARD COMPLETE or RESHARD CANCEL ends that.",
        };
        Err(SqlError::new(SqlState::OBJECT_IN_USE, text).with_hint(hint))
    })
}

/// Follows the drop of a table. If it was the last of a module's reshard that rests, the version in force stays alone: no statement
/// could end that reshard. A job that runs sees to this itself.
pub async fn follow_drop(edit: &mut Editor<'_>, dropped: &TableDescriptor) -> SqlResult<()> {
    let Some(reshard) = dropped.reshard().filter(|_| dropped.running_rewrite().is_none()) else {
        return Ok(());
    };
    let Some(module) = edit.snapshot().policy_module(reshard.module_id).cloned() else { return Ok(()) };
    let is_of_reshard = |table: &TableDescriptor| table.reshard().is_some_and(|own| own.id == reshard.id);
    let has_others = edit.snapshot().tables(dropped.database_id).any(|(_, table)| is_of_reshard(table));

    // It is written in any case, so that the drops of the last two tables take turns.
    let old = &module.descriptor;
    let new = if has_others { old.clone() } else { old.with(old.version()) };
    edit.cascade_to(reshard.module_id);
    edit.put(reshard.module_id, DescriptorKind::PolicyModule(new)).await?;
    match &module.other {
        Some(other) => forget_code(edit, &other.descriptor).await,
        None => Ok(()),
    }
}

/// DROP POLICY MODULE.
pub async fn drop_all(edit: &mut Editor<'_>, names: &[String], if_exists: bool) -> SqlResult<()> {
    for name in names {
        let Some((id, _)) = find(edit, name) else {
            if if_exists {
                edit.notice(format!("policy module \"{name}\" does not exist, skipping"));
                continue;
            }
            return Err(undefined(name));
        };
        let users = users(edit, id);
        if !users.is_empty() {
            let text = format!("cannot drop policy module {name} because tables use it");
            let mut error = SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                .with_detail(described(edit, &users, name));
            if users.iter().any(|(_, purpose)| *purpose == Purpose::Region) {
                error = error.with_hint(
                    "ALTER TABLE ... DROP RESIDENCY takes it from a table; rows stay where they are.",
                );
            }
            return Err(error);
        }
        forget(edit, id).await?;
    }
    Ok(())
}

/// Takes a module out of the catalog, with its code if nobody else has the same.
pub async fn forget(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let Some(module) = edit.snapshot().policy_module(id).cloned() else { return Ok(()) };
    edit.remove(id).await?;
    if let Some(other) = &module.other {
        forget_code(edit, &other.descriptor).await?;
    }
    forget_code(edit, &module.descriptor).await
}
async fn forget_code(edit: &Editor<'_>, gone: &PolicyModuleDescriptor) -> SqlResult<()> {
    if edit.is_dry_run()
        || edit.snapshot().policy_modules().any(|(_, m)| m.descriptor.needs_code(&gone.sha256))
    {
        return Ok(());
    }
    Ok(edit.txn.delete(reserved::policy_code_key(&gone.sha256)).await?)
}

/// Tests a module's code and stores it; gives the descriptor that goes with it.
async fn store(
    edit: &mut Editor<'_>,
    modules: &PolicyModules,
    old: PolicyModuleDescriptor,
    source: &PolicySource,
) -> SqlResult<PolicyModuleDescriptor> {
    let code = code(source)?;
    let setting =
        |(name, value): &(String, String)| PolicySetting { name: name.clone(), value: value.clone() };
    let mut settings: Vec<PolicySetting> = match &source.settings {
        Some(settings) => settings.iter().map(setting).collect(),
        None => old.settings.clone(),
    };
    settings.sort();
    let bytes: usize = settings.iter().map(|s| s.name.len() + s.value.len()).sum();
    if bytes > SETTINGS_BYTES_MAX {
        let text = format!(
            "settings of policy module \"{}\" have {bytes} bytes, which exceeds {SETTINGS_BYTES_MAX}",
            old.name
        );
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
    }

    let mut new = PolicyModuleDescriptor {
        sha256: Sha256::digest(&code).to_vec(),
        code_bytes: u32::try_from(code.len()).unwrap_or(u32::MAX),
        settings,
        homes: old.named_homes().map(|(name, home)| (name.to_owned(), home.to_owned())).collect(),
        ..old
    };
    let loaded = policy::load(new.clone(), code.to_vec()).await?.map_err(|e| {
        let of_before = source.settings.is_none() && !new.settings.is_empty();
        let refused = of_before && matches!(e, policies::Error::SettingsRefused { .. });
        let error = SqlError::from(e);
        if refused { error.with_hint(KEPT_SETTINGS_HINT) } else { error }
    })?;
    new.kind = match &loaded.policy {
        Policy::ShardKey(_) => PolicyKind::ShardKey,
        Policy::Residency(_) => PolicyKind::Residency,
    } as i32;

    if new.policy_kind() == Some(PolicyKind::Residency) {
        fix_homes(edit, &mut new)?;
    }

    for line in &loaded.log {
        edit.notice(format!("policy module \"{}\": {line}", new.name));
    }
    if !edit.is_dry_run() {
        edit.txn.put(reserved::policy_code_key(&new.sha256), code.into_owned()).await?;
    }
    modules.keep(new.clone(), Ok(loaded.policy));
    Ok(new)
}

/// Chooses a member for each super region that the settings name, unless `homes` has one.
fn fix_homes(edit: &Editor<'_>, module: &mut PolicyModuleDescriptor) -> SqlResult<()> {
    let database = edit.database()?;
    for word in module.clone().words() {
        let home = database.home_named(word);
        if home != word && !module.homes.contains_key(word) {
            edit.snapshot().cluster_version.require(Feature::SuperRegionHomes)?;
            module.homes.insert(word.to_owned(), home.to_owned());
        }
    }
    Ok(())
}

/// Checks that a change of regions leaves each super region that a module names with the member that stores its rows.
///
/// # Errors
/// 2BP01.
pub fn check_homes(edit: &Editor<'_>, database_id: u32) -> SqlResult<()> {
    let Some(database) = edit.snapshot().database_by_id(database_id) else { return Ok(()) };
    let modules =
        edit.snapshot().policy_modules().filter(|(_, own)| own.descriptor.database_id == database_id);
    for module in modules.flat_map(|(_, own)| std::iter::once(own).chain(&own.other)) {
        let has_left =
            |(name, home): &(&str, &str)| !database.super_region(name).is_some_and(|own| own.contains(home));
        if let Some((name, home)) = module.descriptor.named_homes().find(has_left) {
            let text = format!(
                "policy module \"{}\" stores the rows of super region \"{name}\" in \"{home}\", which would no longer belong to it",
                module.descriptor.name
            );
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint(format!(
                "First ALTER POLICY MODULE ... REPLACE with settings that name a region in place of {name}."
            )));
        }
    }
    Ok(())
}

fn code(source: &PolicySource) -> SqlResult<Cow<'_, [u8]>> {
    match &source.code {
        PolicyCode::Bytes(bytes) => Ok(Cow::Borrowed(bytes)),
        PolicyCode::Builtin(name) => policies::builtin(name).map(Cow::Borrowed).ok_or_else(|| {
            let known: Vec<&str> = policies::BUILTINS.iter().map(|(name, _)| *name).collect();
            let text = format!("there is no ready-made policy module '{name}'");
            SqlError::new(SqlState::UNDEFINED_OBJECT, text)
                .with_hint(format!("There are {}.", known.join(", ")))
        }),
        PolicyCode::Parameter(_) => Err(SqlError::internal("the module's parameter was not put in")),
    }
}

fn find(edit: &Editor<'_>, name: &str) -> Option<(u32, PolicyModuleDescriptor)> {
    let (id, module) = edit.snapshot().policy_module_named(edit.session.database_id, name)?;
    Some((id, module.descriptor.clone()))
}

pub fn undefined(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("policy module \"{name}\" does not exist"))
        .with_hint("SHOW POLICY MODULES lists them; CREATE POLICY MODULE adds one.")
}

/// Tables that use a module: their ids, and what for.
fn users(edit: &Editor<'_>, module: u32) -> Vec<(u32, Purpose)> {
    let purpose = |table| policy::all_uses(table).find(|u| u.module == module).map(|u| u.purpose);
    let tables = edit.snapshot().tables(edit.session.database_id);
    tables.filter_map(|(id, table)| Some((id, purpose(table)?))).collect()
}
fn described(edit: &Editor<'_>, users: &[(u32, Purpose)], module: &str) -> String {
    let line = |(table, purpose): &(u32, Purpose)| {
        let what = match purpose {
            Purpose::Region => "residency",
            Purpose::ShardKey => "shard key",
        };
        let table = edit.snapshot().table(*table).map_or(String::new(), |t| t.descriptor.name.clone());
        format!("{what} of table {table} depends on policy module {module}")
    };
    users.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Whether the shard keys of two versions have the same width and the same number of buckets.
#[derive(PartialEq, Eq)]
enum KeyForms {
    Agree,
    Differ,
}

/// Makes sure that the new version of a module takes the columns of a table.
///
/// # Errors
/// 55000: its keys are of another form, during an upgrade; 55006: the table's policy is being changed; others of the module.
fn must_fit(edit: &mut Editor<'_>, table: u32, module: u32) -> SqlResult<KeyForms> {
    let mut forms = KeyForms::Agree;
    let Some(table) = edit.snapshot().table(table) else { return Ok(forms) };
    let new = edit.snapshot().policy_module(module).and_then(|m| m.other.clone());
    let new = new.ok_or_else(|| SqlError::internal("the new version of a policy module is not there"))?;
    let table = &table.descriptor;
    policy_must_rest(table)?;
    rewrite_must_rest(table)?;
    if let Policy::ShardKey(policy) = new.policy()? {
        let form = |bytes: u32, buckets: u32| match buckets {
            0 => format!("{bytes} bytes"),
            _ => format!("{bytes} bytes for {buckets} buckets"),
        };
        let (shape, primary) = (policy.shape(), &table.primary);
        let made = form(u32::try_from(shape.width).unwrap_or(0), shape.buckets.unwrap_or(0));
        let stored = form(primary.shard_key_bytes, primary.shard_buckets);
        if made != stored && edit.snapshot().cluster_version.allows(Feature::RESHARDING) {
            forms = KeyForms::Differ;
        } else if made != stored {
            let text = format!(
                "the new version of policy module \"{}\" makes shard keys of {made}, and those of table \"{}\" have {stored}",
                new.descriptor.name, table.name
            );
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
                .with_hint(policy::OTHER_KEYS_HINT));
        }
    }
    for used in policy::all_uses(table).filter(|u| u.module == module) {
        let columns: Vec<&ColumnDescriptor> =
            used.columns.iter().filter_map(|name| table.column_by_name(name)).collect();
        policy::accepts(edit.snapshot(), &new, used.purpose, &columns)?;
        check_names(edit, module, table, &columns)?;
    }
    Ok(forms)
}

/// Checks the names in a module's settings when it gets its first table, or other settings. An unknown name protects nothing.
///
/// A column that another table has gives only a warning. So does every name under `check_function_bodies = off`.
///
/// # Errors
/// 42704, or the module could not be loaded here.
pub fn check_names(
    edit: &mut Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    columns: &[&ColumnDescriptor],
) -> SqlResult<()> {
    const HINT: &str = "Names are as \\d shows them. Add the column or the region first, \
        or correct the settings with ALTER POLICY MODULE ... REPLACE. \
        To name a column before it is renamed, SET check_function_bodies = off.";
    let catalog = edit.snapshot();
    let Some(module) = catalog.policy_module(id) else { return Ok(()) };
    let unmatched =
        policy::unmatched_names(catalog, module.other.as_ref().unwrap_or(module), table, columns)?;

    if let Some(unknown) = unmatched.iter().find(|name| name.is_unknown) {
        let mut policies =
            catalog.tables(table.database_id).filter_map(|(_, other)| policy::residency(other));
        let is_new = module.other.is_some() || !policies.any(|used| used.module == id);
        let setting = edit.session.eval.session.as_ref().and_then(|own| own.setting("check_function_bodies"));
        if is_new && setting.as_deref() != Some("off") {
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, unknown.sentence.clone()).with_hint(HINT));
        }
    }
    unmatched.into_iter().for_each(|name| edit.warn(name.sentence, HINT));
    Ok(())
}

/// Warns of deny lists that replicas bypass, if the statement has changed such a module or the super regions of its database.
pub fn warn_of_denied_replicas(edit: &mut Editor<'_>) {
    let (catalog, mut warnings) = (edit.snapshot(), Vec::new());
    for (id, module) in catalog.loaded_modules() {
        let module = &module.other.as_ref().unwrap_or(module).descriptor;
        if !edit.touched.contains(&id) && !edit.touched.contains(&module.database_id) {
            continue;
        }
        let Some(database) = catalog.database_by_id(module.database_id) else { continue };

        let before = edit.run.committed.database_by_id(module.database_id);
        if edit.touched.contains(&id) || before.is_none_or(|old| old.super_regions != database.super_regions)
        {
            let found = policy::denied_replicas(database, module);
            warnings.extend(found.iter().map(|text| format!("policy \"{}\": {text}", module.name)));
        }
    }

    for text in warnings {
        edit.warn(text, "A deny list restricts only the home of a row. Deny the values in all members.");
    }
}
