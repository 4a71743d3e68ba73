//! The tables that are resharded together.

use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::rights::{Need, Object};
use tables::error::{SqlError, SqlResult, SqlState};

/// Tables with their ids.
pub type Tables = Vec<(u32, TableDescriptor)>;

/// Tables that a notice names at most.
const NAMED_MAX: usize = 20;

/// Those of a table's group, or else the table alone.
pub fn members(edit: &Editor<'_>, (id, table): (u32, &TableDescriptor)) -> Tables {
    let Some(group) = table.group() else { return vec![(id, table.clone())] };
    let all = edit.snapshot().tables(table.database_id);
    let members = all.filter(|(_, other)| other.group().as_ref() == Some(&group));
    members.map(|(id, other)| (id, (**other).clone())).collect()
}

/// The table that it is interleaved in; 0: none.
pub fn parent_id(table: &TableDescriptor) -> u32 {
    table.primary.together.map_or(0, |together| together.parent_id)
}

/// # Errors
/// 42501: one belongs to somebody else.
pub fn must_own(edit: &Editor<'_>, tables: &Tables) -> SqlResult<()> {
    for (_, table) in tables {
        edit.catalog.may(Need::Own(Object::table(table))).map_err(|denied| {
            SqlError::from(denied).with_hint("All tables of a group are resharded together.")
        })?;
    }
    Ok(())
}

/// Waits for the jobs of others on the tables, and locks them.
///
/// # Errors
/// 55006: a job remains, because it begins only with this transaction's commit. Others as `Editor::lock`.
pub async fn lock_at_rest(edit: &mut Editor<'_>, tables: &Tables) -> SqlResult<()> {
    let ids: Vec<u32> = tables.iter().map(|(id, _)| *id).collect();
    ids.iter().try_for_each(|id| edit.let_jobs_end(*id))?;
    edit.lock(&ids).await?;

    let busy = tables.iter().find_map(|(_, table)| Some((table, *table.job_ids.first()?)));
    busy.map_or(Ok(()), |(table, job_id)| Err(in_use(table, job_id)))
}

pub fn in_use(table: &TableDescriptor, job_id: u64) -> SqlError {
    SqlError::new(SqlState::OBJECT_IN_USE, format!("job {job_id} changes table \"{}\"", table.name))
        .with_hint("Try again when it has ended (SHOW JOBS), and outside of a transaction block.")
}

/// Tells the client which tables go with the one that it has named.
pub fn tell_of_others(edit: &mut Editor<'_>, named_id: u32, tables: &Tables) {
    let others = tables.iter().filter(|(id, _)| *id != named_id);
    let mut names: Vec<String> = others.map(|(_, table)| format!("\"{}\"", table.name)).collect();
    if names.len() > NAMED_MAX {
        let more = names.split_off(NAMED_MAX).len();
        names.push(format!("{more} more"));
    }
    if !names.is_empty() {
        edit.notice(format!("these tables of its group are resharded too: {}", names.join(", ")));
    }
}
