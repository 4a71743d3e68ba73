//! The part of a reshard that concerns a module whose new version makes other shard keys.
//!
//! The module's descriptor has both versions throughout. They change places in the commit that switches the tables.

use super::declare::{check_room, shard_key_of};
use crate::jobs::context::Context;
use crate::jobs::kinds::replace_module;
use crate::jobs::record;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use catalog::reshard::{Goal, ModuleChange, Reshard, ReshardTables, ReshardedTable, ShardKey, Side};
use catalog::{DescriptorKind, IndexDescriptor, PolicyModuleDescriptor, TableDescriptor};
use policies::Policy;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;
use tables::snapshot::CatalogSnapshot;

/// How often the job looks whether other changes of the module's tables have ended.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// The module, if the job has yet to end its change. After the last step another job may have it.
fn of_job<'d>(
    all: &'d mut Descriptors,
    details: &ReshardTables,
    job_id: u64,
) -> Option<&'d mut PolicyModuleDescriptor> {
    let change = details.module.as_ref()?;
    let DescriptorKind::PolicyModule(module) = all.0.get_mut(&change.id)? else { return None };
    is_of_job(module, details, job_id).then_some(module)
}

fn is_of_job(module: &PolicyModuleDescriptor, details: &ReshardTables, job_id: u64) -> bool {
    match module.reshard_id {
        0 => details.begins() && module.other.as_ref() == details.module.as_ref().map(|change| &change.new),
        id => id == details.id_of_reshard(job_id),
    }
}

/// Gives each table that uses the module its second shape, unless they have it. Without a module there is nothing to do.
///
/// # Errors
/// 53100; 55000: a table cannot be resharded.
pub async fn declare(worker: &Worker, details: &ReshardTables) -> SqlResult<()> {
    let (cx, job_id) = (&worker.cx, worker.job.id);
    let Some(change) = &details.module else { return Ok(()) };

    // No further table can begin to use it, so the list below is complete.
    let close = |all: &mut Descriptors| {
        if let Some(module) = of_job(all, details, job_id) {
            (module.reshard_id, module.must_agree) = (job_id, false);
        }
    };
    worker.step_without_wait(&[change.id], close).await?;

    loop {
        let catalog = cx.cache.with_database(details.database_id).await?;
        let users = undeclared_users(&catalog, details, job_id);
        if users.is_empty() {
            return Ok(());
        }
        if let Some(other) = users.iter().flat_map(|(_, table)| record::jobs_of(table)).min() {
            worker.waiting(&format!("job {other}"), tokio::time::sleep(LOOK_EVERY)).await;
            continue;
        }

        let mut declared = Vec::new();
        for (id, table) in &users {
            declared.push((*id, with_second_shape(&catalog, table, details, job_id)?));
        }
        if let Err(error) = check_room(&cx.db, &declared).await {
            // Its class would count as a reason to try again.
            worker.update(|job| record::fail(job, &error)).await?;
            return Err(error);
        }
        Box::pin(store(worker, &users, &declared)).await?;
    }
}

fn undeclared_users(
    catalog: &CatalogSnapshot,
    details: &ReshardTables,
    job_id: u64,
) -> Vec<(u32, TableDescriptor)> {
    let is_closed =
        |id: &u32| catalog.policy_module(*id).is_some_and(|own| own.descriptor.reshard_id == job_id);
    let Some(module_id) = details.module.as_ref().map(|change| change.id).filter(is_closed) else {
        return Vec::new();
    };

    let is_user =
        |table: &TableDescriptor| policy::shard_key(table).is_some_and(|used| used.module == module_id);
    let tables = catalog.tables(details.database_id);
    let users = tables.filter(|(_, table)| is_user(table) && !table.is_resharded_by(job_id));
    users.map(|(id, table)| (id, (**table).clone())).collect()
}

fn with_second_shape(
    catalog: &CatalogSnapshot,
    table: &TableDescriptor,
    details: &ReshardTables,
    job_id: u64,
) -> SqlResult<TableDescriptor> {
    let module_id = details.module.as_ref().map_or(0, |change| change.id);
    let coming = catalog.policy_module(module_id).and_then(|module| module.other.as_ref());
    let coming =
        coming.ok_or_else(|| SqlError::internal("the new version of a policy module is not there"))?;
    let Policy::ShardKey(policy) = coming.policy()? else {
        return Err(SqlError::internal("the new version of a policy module makes no shard keys"));
    };

    let obstacles = [
        (catalog.is_temporary(table.schema_id), "it is temporary"),
        (table.rewrite.is_some(), "it is being rewritten"),
        (
            table.all_indexes().any(IndexDescriptor::has_prefix_keys),
            "its deferrable keys are not rebuilt yet",
        ),
    ];
    if let Some((_, why)) = obstacles.into_iter().find(|(is_there, _)| *is_there) {
        let text = format!("table \"{}\" cannot get the new shard keys of its module: {why}", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }

    let mut new = table.clone();
    new.primary.shard_buckets = policy.shape().buckets.unwrap_or(0);
    new.primary.shard_key_bytes = u32::try_from(policy.shape().width).unwrap_or(0);

    let old = shard_key_of(catalog, table);
    let new_key = ShardKey { version: Some(coming.descriptor.version()), ..old.clone() };
    let mut declared = table.clone();
    let reshard =
        Reshard { id: job_id, goal: details.goal, old, new: new_key, module_id, ..Default::default() };
    declared.begin_reshard(new, reshard);
    Ok(declared)
}

/// Replaces the descriptors that were `read`. If one has changed since, it replaces none.
async fn store(
    worker: &Worker,
    read: &[(u32, TableDescriptor)],
    declared: &[(u32, TableDescriptor)],
) -> SqlResult<()> {
    let listed: Vec<ReshardedTable> =
        declared.iter().filter_map(|(id, table)| Some(ReshardedTable::of(*id, table.reshard()?))).collect();
    worker.update(|job| job.reshard_mut().into_iter().for_each(|own| own.tables.clone_from(&listed))).await?;

    let replace = |all: &mut Descriptors| {
        if read.iter().all(|(id, table)| all.table(*id).is_some_and(|stored| *stored == *table)) {
            all.0.extend(declared.iter().map(|(id, table)| (*id, DescriptorKind::Table(table.clone()))));
        }
    };
    let ids: Vec<u32> = read.iter().map(|(id, _)| *id).collect();
    worker.step(&ids, replace).await
}

pub fn switch_to(all: &mut Descriptors, details: &ReshardTables, job_id: u64, side: Side) {
    let Some(change) = &details.module else { return };
    let wanted = if side == Side::New { &change.new } else { &change.old };
    if let Some(module) = of_job(all, details, job_id).filter(|module| module.other.as_ref() == Some(wanted))
    {
        module.switch();
    }
}

/// Takes away the version that is not in force.
pub fn forget_other(all: &mut Descriptors, details: &ReshardTables, job_id: u64) {
    if let Some(module) = of_job(all, details, job_id) {
        *module = module.with(module.version());
    }
}

/// Whether the job has taken a last step that ends the reshard. Only with a module does more follow on that step.
pub fn has_ended(catalog: &CatalogSnapshot, details: &ReshardTables, job_id: u64) -> bool {
    let Some(change) = details.module.as_ref().filter(|_| details.goal().ends()) else { return false };
    let wanted = if details.goal() == Goal::Complete { &change.new } else { &change.old };
    let module = catalog.policy_module(change.id).map(|module| &module.descriptor);
    module.is_some_and(|module| !is_of_job(module, details, job_id) && module.version() == *wanted)
}

/// Deletes the code of both versions, unless a module needs it.
pub async fn forget_code(cx: &Context, change: &ModuleChange) -> SqlResult<()> {
    replace_module::forget_unused_code(cx, &change.old).await?;
    replace_module::forget_unused_code(cx, &change.new).await
}
