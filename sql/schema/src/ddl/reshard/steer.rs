//! Files the job that takes an open reshard to another goal.
//!
//! A statement waits for a job that is running, but cancels one that goes forward if it is to go back itself. That cannot be rolled
//! back, so it is refused in a transaction block.

use super::group::{self, Tables};
use crate::attached;
use crate::ddl::policy;
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::job::{JobDetails, JobState};
use catalog::reshard::{Goal, ModuleChange, Reshard, ReshardTables, ReshardedTable};
use catalog::rights::{Need, Object};
use planner::parse::distribute::Pace;
use tables::error::{SqlError, SqlResult, SqlState};

/// ALTER TABLE ... RESHARD.
pub async fn of_table(edit: &mut Editor<'_>, table: &TableDescriptor, pace: Pace) -> SqlResult<()> {
    match table.reshard() {
        Some(reshard) => move_on(edit, reshard, pace, Comparing::Again).await,
        None => after_end(edit, &format!("table \"{}\" is", table.name), pace.goal).await,
    }
}

/// ALTER POLICY MODULE ... RESHARD.
pub async fn of_module(edit: &mut Editor<'_>, name: &str, pace: Pace) -> SqlResult<()> {
    let module = edit.snapshot().policy_module_named(edit.session.database_id, name);
    let (id, reshard_id) = module
        .map(|(id, module)| (id, module.descriptor.reshard_id))
        .ok_or_else(|| policy::undefined(name))?;
    edit.covered(id)?;

    match tables_of(edit, reshard_id).first().and_then(|(_, table)| table.reshard()) {
        Some(reshard) => move_on(edit, reshard, pace, Comparing::Again).await,
        None => after_end(edit, &format!("the tables of policy module \"{name}\" are"), pace.goal).await,
    }
}

/// For a statement that names a key, and so may be repeated at no cost.
pub async fn at_least(edit: &mut Editor<'_>, reshard: &Reshard, pace: Pace) -> SqlResult<()> {
    move_on(edit, reshard, pace, Comparing::Once).await
}

/// What `Goal::Verify` asks of a reshard that rests, and has therefore been compared.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Comparing {
    Once,
    Again,
}

async fn move_on(
    edit: &mut Editor<'_>,
    reshard: &Reshard,
    pace: Pace,
    comparing: Comparing,
) -> SqlResult<()> {
    let tables = tables_of(edit, reshard.id);
    match edit.snapshot().policy_module(reshard.module_id).map(|module| &module.descriptor) {
        Some(module) => {
            edit.catalog.may(Need::Own(Object::owned("policy module", &module.name, module.owner)))?
        }
        None => group::must_own(edit, &tables)?,
    }

    let running = tables.iter().find_map(|(_, table)| Some((table, table.running_rewrite()?.job_id)));
    match running {
        Some((_, job_id)) if pace.is_detached && reshard.goal().includes(pace.goal) => {
            edit.notice(format!("job {job_id} does this already, skipping"));
            return Ok(());
        }
        Some((table, job_id)) if pace.goal.goes_back() && !reshard.goal().goes_back() => {
            if edit.session.in_block {
                return Err(group::in_use(table, job_id));
            }
            if !edit.is_dry_run() {
                edit.desk.jobs.cancel(job_id).await?;
            }
        }
        Some((table, job_id)) if pace.is_detached => return Err(group::in_use(table, job_id)),
        None if has_arrived(reshard, pace.goal, comparing) => {
            let shape = if reshard.is_switched { "new" } else { "old" };
            edit.notice(format!("the reshard rests with the {shape} key in force already, skipping"));
            return Ok(());
        }
        Some(_) | None => {}
    }

    group::lock_at_rest(edit, &tables).await?;
    file_job(edit, reshard, tables, pace).await
}

fn has_arrived(reshard: &Reshard, goal: Goal, comparing: Comparing) -> bool {
    match goal {
        Goal::Verify => comparing == Comparing::Once,
        Goal::Switch => reshard.is_switched,
        Goal::Reverse => !reshard.is_switched,
        Goal::Complete | Goal::Cancel => false,
    }
}

fn tables_of(edit: &Editor<'_>, reshard_id: u64) -> Tables {
    let all = edit.snapshot().tables(edit.session.database_id);
    let own = all.filter(|(_, table)| table.reshard().is_some_and(|reshard| reshard.id == reshard_id));
    own.map(|(id, table)| (id, (**table).clone())).collect()
}

async fn file_job(edit: &mut Editor<'_>, reshard: &Reshard, tables: Tables, pace: Pace) -> SqlResult<()> {
    let versions =
        reshard.old.version.clone().zip(reshard.new.version.clone()).filter(|_| reshard.module_id != 0);
    let details = ReshardTables {
        reshard_id: reshard.id,
        database_id: edit.session.database_id,
        goal: pace.goal as i32,
        was_switched: reshard.is_switched,
        is_detached: pace.is_detached,
        tables: tables
            .iter()
            .filter_map(|(id, table)| Some(ReshardedTable::of(*id, table.reshard()?)))
            .collect(),
        module: versions.map(|(old, new)| ModuleChange { id: reshard.module_id, old, new }),
        ..Default::default()
    };
    let job_id = edit.add_job(JobDetails::ReshardTables(details)).await?;

    for (id, mut table) in tables {
        table.job_ids.push(job_id);
        table.rewrite.iter_mut().for_each(|rewrite| rewrite.job_id = job_id);
        table.reshard_mut().into_iter().for_each(|own| own.set_goal(pace.goal));
        edit.put_table(id, table).await?;
    }
    edit.schema.only_begins_job = attached::is_lone(edit);
    Ok(())
}

/// There is no reshard. If the statement has waited for the job that ended it, it may have got what it wants.
async fn after_end(edit: &Editor<'_>, subject: &str, goal: Goal) -> SqlResult<()> {
    let last = match edit.run.jobs_ended.last() {
        Some(id) => edit.desk.jobs.read(*id).await?,
        None => None,
    };
    let is_complete = last
        .as_ref()
        .and_then(|job| Some(job.reshard()?.goal() == Goal::Complete && job.state() == JobState::Succeeded));

    let error =
        SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("{subject} not being resharded"));
    match is_complete {
        Some(true) if goal.goes_back() => Err(error
            .with_detail("The reshard has just been completed.")
            .with_hint("Another one leads back to the old key.")),
        Some(true) => Ok(()),
        Some(false) if goal.goes_back() => Ok(()),
        Some(false) | None => {
            Err(error.with_hint("meridian_catalog.reshards tells how the last one has ended."))
        }
    }
}
