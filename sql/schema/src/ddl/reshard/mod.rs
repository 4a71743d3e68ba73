//! The statements that begin a reshard and move it on (`catalog::reshard`). Each files one job, which runs after the commit.
//!
//! SET SHARD BY, DROP SHARD BY and `alter_distributed_table` name the key that a table is to have, and may be repeated:
//!
//! | the table          | the statement names | it                                           |
//! |--------------------|---------------------|----------------------------------------------|
//! | rests with one key | that key            | changes nothing                              |
//! |                    | another             | begins a reshard                             |
//! | is being resharded | the new key         | goes on as far as it says, if that is further |
//! |                    | the old key         | cancels the reshard                          |

mod group;
mod by_module;
mod by_column;
mod steer;
mod fault;

use super::{index, locality, policy};
use crate::attached;
use crate::cuts::must_last;
use crate::editor::{Editor, undefined_table};
use crate::jobs::kinds::reshard::{check_room, shard_key_of};
use catalog::job::JobDetails;
use catalog::reshard::{Goal, Reshard, ReshardTables, ReshardedTable, Side};
use catalog::{Feature, IndexDescriptor, TableDescriptor};
use group::Tables;
use planner::parse::ddl::ObjectName;
use planner::parse::distribute::{Pace, ReshardAction, ReshardStatement, ReshardTarget, WantedKey};
use tables::error::{SqlError, SqlResult, SqlState};

/// Gives the statement's tag.
///
/// # Errors
/// For the client.
pub async fn execute(edit: &mut Editor<'_>, statement: &ReshardStatement) -> SqlResult<&'static str> {
    edit.snapshot().cluster_version.require(Feature::RESHARDING)?;
    match &statement.target {
        ReshardTarget::Module(name) => {
            Box::pin(steer::of_module(edit, name, statement.pace)).await?;
            Ok("ALTER POLICY MODULE")
        }
        ReshardTarget::Table { name, if_exists } => {
            match edit.find_table(name)? {
                Some((id, _)) => Box::pin(of_table(edit, id, statement)).await?,
                None if *if_exists => edit.notice(skipping(name)),
                None => return Err(undefined_table(name)),
            }
            Ok("ALTER TABLE")
        }
    }
}

fn skipping(name: &ObjectName) -> String {
    format!("relation \"{}\" does not exist, skipping", name.name)
}

async fn of_table(edit: &mut Editor<'_>, id: u32, statement: &ReshardStatement) -> SqlResult<()> {
    edit.covered(id)?;
    let table = edit.table_to_edit(id)?;
    must_have_own_rows(edit, &table)?;

    let wanted = match &statement.action {
        ReshardAction::To(wanted) => wanted,
        ReshardAction::Steer => return steer::of_table(edit, &table, statement.pace).await,
        ReshardAction::InjectWrongRow => return fault::inject_wrong_row(edit, id, &table).await,
    };
    if let WantedKey::Distribution(wanted) = wanted {
        by_column::check_arguments(wanted)?;
    }

    let sides = table.on_side(Side::Old).zip(table.on_side(Side::New));
    let (old, new) = sides.as_ref().map_or((&table, &table), |(old, new)| (old, new));
    match (table.reshard(), is_met(edit, (id, old), wanted)?, is_met(edit, (id, new), wanted)?) {
        (_, true, true) => {
            edit.notice(format!("table \"{}\" has this shard key already, skipping", table.name));
            Ok(())
        }
        (None, ..) => Box::pin(begin(edit, id, wanted, statement.pace)).await,
        (Some(reshard), false, true) => steer::at_least(edit, reshard, statement.pace).await,
        (Some(reshard), true, false) => {
            steer::at_least(edit, reshard, Pace { goal: Goal::Cancel, ..statement.pace }).await
        }
        (Some(_), false, false) => {
            let text = format!("table \"{}\" is being resharded to another key", table.name);
            Err(SqlError::new(SqlState::OBJECT_IN_USE, text)
                .with_hint("ALTER TABLE ... RESHARD COMPLETE or RESHARD CANCEL ends that. Then try again."))
        }
    }
}

/// Whether a shape has the wanted key.
fn is_met(edit: &Editor<'_>, (id, shape): (u32, &TableDescriptor), wanted: &WantedKey) -> SqlResult<bool> {
    match wanted {
        WantedKey::Module(call) => Ok(by_module::is_met(edit, shape, call)),
        WantedKey::NoModule => Ok(shape.primary.policy_column_id() == 0),
        WantedKey::Distribution(wanted) => by_column::is_met(edit, (id, shape), wanted),
    }
}

fn must_have_own_rows(edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<()> {
    must_last(edit.snapshot(), table, "resharding")?;
    if !table.is_partitioned() {
        return Ok(());
    }
    Err(SqlError::unsupported(format!("resharding is not supported on partitioned table \"{}\"", table.name))
        .with_hint("It holds no rows. Each of its partitions can have a shard key."))
}

async fn begin(edit: &mut Editor<'_>, id: u32, wanted: &WantedKey, pace: Pace) -> SqlResult<()> {
    edit.let_jobs_end(id)?;
    let table = edit.table_to_edit(id)?;
    let shapes = match wanted {
        WantedKey::Module(call) => by_module::set(edit, (id, &table), call).await?,
        WantedKey::NoModule => by_module::remove(edit, (id, &table)).await?,
        WantedKey::Distribution(wanted) => by_column::alter(edit, (id, &table), wanted).await?,
    };

    group::must_own(edit, &shapes)?;
    group::lock_at_rest(edit, &shapes).await?;
    locality::regions_must_rest(&*edit.database()?)?;
    for (id, new) in &shapes {
        must_be_ready(edit, &edit.table_to_edit(*id)?, new)?;
    }
    group::tell_of_others(edit, id, &shapes);

    if !are_new_and_empty(edit, &shapes).await? {
        return declare(edit, shapes, pace).await;
    }
    for (id, new) in shapes {
        edit.put_table(id, new).await?;
    }
    Ok(())
}

fn must_be_ready(edit: &Editor<'_>, old: &TableDescriptor, new: &TableDescriptor) -> SqlResult<()> {
    must_have_own_rows(edit, old)?;
    index::must_rest(old)?;
    let mut uses = tables::policy::uses(old).chain(tables::policy::uses(new));
    uses.try_for_each(|(_, used)| policy::version_must_rest(edit, used.module))?;

    if old.all_indexes().any(IndexDescriptor::has_prefix_keys) {
        let text = format!("the deferrable keys of table \"{}\" are still to be rebuilt", old.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("A job does that after an upgrade. Wait for it (SHOW JOBS), then try again."));
    }
    Ok(())
}

/// Whether the transaction has made the tables, and can simply give them their keys.
async fn are_new_and_empty(edit: &Editor<'_>, shapes: &Tables) -> SqlResult<bool> {
    for (id, _) in shapes {
        if !edit.schema.has_made(*id) || !index::is_empty(edit, &edit.table_to_edit(*id)?, *id).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Gives the tables their second shapes, and files the first job.
async fn declare(edit: &mut Editor<'_>, shapes: Tables, pace: Pace) -> SqlResult<()> {
    let mut keyed = Vec::new();
    for (id, new) in shapes {
        let table = edit.table_to_edit(id)?;
        let [old_key, new_key] = [&table, &new].map(|shape| shard_key_of(edit.snapshot(), shape));
        let reshard = Reshard { goal: pace.goal as i32, old: old_key, new: new_key, ..Default::default() };
        keyed.push((id, table, new, reshard));
    }

    let details = ReshardTables {
        database_id: edit.session.database_id,
        goal: pace.goal as i32,
        is_detached: pace.is_detached,
        tables: keyed.iter().map(|(id, _, _, reshard)| ReshardedTable::of(*id, reshard)).collect(),
        ..Default::default()
    };
    let job_id = edit.add_job(JobDetails::ReshardTables(details)).await?;

    let mut declared = Tables::new();
    for (id, mut table, new, reshard) in keyed {
        table.begin_reshard(new, Reshard { id: job_id, ..reshard });
        declared.push((id, table));
    }
    check_room(edit.db, &declared).await?;

    for (id, table) in declared {
        edit.put_table(id, table).await?;
    }
    edit.schema.only_begins_job = attached::is_lone(edit);
    Ok(())
}
