//! Partitioned tables and their partitions. Each is an ordinary table to the other files here: these find what a statement about
//! one of them means for the others, and run that.
//!
//! ```text
//! bound      what FOR VALUES means, and the check by which a partition enforces it
//! inherit    indexes and constraints that partitions have because their parent does
//! guard      what a partitioned table or a partition may not do
//! attach     ATTACH, DETACH and DROP
//! create     CREATE TABLE
//! alter      ALTER TABLE and CREATE INDEX of a parent
//! ```

mod bound;
mod inherit;
mod guard;
mod attach;
mod create;
mod alter;

pub use alter::{alter_table, create_index, run_share, share_sequence};
pub use attach::{alter_partition, forget, with_partitions};
pub use create::create_table;
pub use guard::{check_dropped_column, check_dropped_index};
pub use inherit::drop_index_below;

use super::inheritance::{invalid_object, invalid_table, mismatch, wrong_type};
use crate::editor::Editor;
use catalog::TableDescriptor;
use planner::TableRef;
use tables::error::{SqlError, SqlResult};

fn table(edit: &Editor<'_>, id: u32) -> SqlResult<TableRef> {
    edit.snapshot().table(id).ok_or_else(|| SqlError::internal(format!("table {id} is gone")))
}

fn member_ids(table: &TableDescriptor) -> Vec<u32> {
    table.members().iter().map(|member| member.table_id).collect()
}

/// A table and the partitions below it, each after its parent.
fn subtree(edit: &Editor<'_>, id: u32) -> SqlResult<Vec<u32>> {
    let below = planner::partitions::below(&table(edit, id)?, &edit.catalog);
    edit.snapshot().need_neighbours([id]);
    edit.check_answered()?;
    Ok([id].into_iter().chain(below.iter().map(|partition| partition.id)).collect())
}

/// Takes all locks before the first job, since a later one could make the statement run again.
pub async fn lock_subtree(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let ids = subtree(edit, id)?;
    ids.iter().try_for_each(|id| edit.let_jobs_end(*id))?;
    if ids.len() > 1 { edit.lock(&ids).await } else { Ok(()) }
}
