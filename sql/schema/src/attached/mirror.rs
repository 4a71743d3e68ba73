//! Lets other writers keep right the shapes that the transaction gives a table (`tables::compiled::rewrite::mirror`).

use super::attach::{self, owns};
use super::scaffold::erect;
use crate::editor::Editor;
use crate::jobs::Descriptors;
use catalog::TableDescriptor;
use catalog::job::{ConvertRows, FitRows, JobDetails};
use catalog::rewrite::{Rewrite, RewriteStage};
use catalog::scaffold::Scaffold;
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::rewrite::mirror::Mirror;
use tables::compiled::rewrite::settings;
use tables::error::{SqlError, SqlResult};

/// Shapes of one table that other writers keep right at most. Beyond that they wait.
const MIRRORS_MAX: usize = 8;

/// Whether other writers can derive one more shape from the rows of the primary index with this id.
pub fn can_follow(edit: &Editor<'_>, id: u32, primary_id: u32) -> SqlResult<bool> {
    let Some(stored) = edit.schema.stored_table(id).filter(|_| !owns(edit, id)) else { return Ok(false) };
    let chain = Mirror::chain(&TableRef { id, version: 0, descriptor: Arc::new(stored.clone()) })?;

    let last = chain.last().map_or(stored, |mirror| mirror.codec().descriptor());
    let is_repeatable = chain.iter().all(|mirror| mirror.conversion().volatile_columns().is_empty());
    Ok(last.primary.id == primary_id && is_repeatable && chain.len() < MIRRORS_MAX)
}

/// Fills the new indexes of a draft by an attached job. Other writers must be able to follow, or be held.
///
/// # Errors
/// As `attach::run`.
pub async fn fill(edit: &mut Editor<'_>, table_id: u32, mut draft: TableDescriptor) -> SqlResult<()> {
    let job_id = u64::from(edit.new_id().await?);
    draft.rewrite.iter_mut().for_each(|rewrite| rewrite.job_id = job_id);
    draft.flip(if owns(edit, table_id) { RewriteStage::WriteOnly } else { RewriteStage::DeleteOnly });

    let scaffolding = |stored: &mut Descriptors| {
        let table =
            stored.table(table_id).ok_or_else(|| SqlError::internal(format!("table {table_id} is gone")))?;
        erect(
            table,
            &draft,
            Scaffold { job_id, rewritten: Some(Box::new(draft.clone())), ..Default::default() },
        );
        Ok(())
    };
    let holds_up_nobody = !edit.session.in_block && edit.schema.attached.held.is_empty();
    let details = JobDetails::ConvertRows(ConvertRows { table_id, holds_up_nobody });
    attach::run(edit, job_id, details, &[table_id], &scaffolding).await
}

/// The needs of a table that the transaction has rewritten, as a draft that shares its rows with the shape before. `None`: no
/// mirror can meet them.
pub fn draft_for(edit: &Editor<'_>, fit: &FitRows) -> SqlResult<Option<TableDescriptor>> {
    let mut own = edit.table_to_edit(fit.table_id)?;
    let is_rewritten =
        edit.schema.stored_table(fit.table_id).is_some_and(|stored| stored.primary.id != own.primary.id);
    if !is_rewritten || !fit.foreign_key_oids.is_empty() || !can_follow(edit, fit.table_id, own.primary.id)? {
        return Ok(None);
    }

    let mut other = own.shape();
    other.indexes.retain(|index| !fit.index_ids.contains(&index.id));
    other.checks.retain(|check| !fit.check_oids.contains(&check.oid));

    let (stage, settings) = (RewriteStage::Draft as i32, settings::capture(&edit.session.eval));
    own.rewrite = Some(Box::new(Rewrite { stage, other, settings, ..Default::default() }));
    Ok(Some(own))
}
