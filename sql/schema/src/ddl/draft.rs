//! Drafts: how a statement declares the rewrite of a table (`catalog::rewrite`).
//!
//! From `begin` on, the statement sees the table in its new shape, and its actions edit that shape at once, as if the table were
//! new. `end_statement` makes all of them true, or none.

use super::{index, lasting_draft, locality, policy};
use crate::attached::{self, Effects};
use crate::editor::{Editor, rewrite_must_rest};
use crate::jobs::kinds::build_index;
use catalog::descriptor::ElementState;
use catalog::rewrite::{Assignment, ConversionStep, Rewrite, RewriteStage};
use catalog::{ColumnDescriptor, Feature, TableDescriptor};
use planner::bind::conversion::assigned_value;
use planner::parse::stored::column_names;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::settings;
use tables::error::{SqlError, SqlResult};

/// Makes a table a draft, unless it is one.
///
/// # Errors
/// 55000, 55006: an upgrade, another rewrite, or a change of regions or policies has to end first.
pub async fn begin(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    if edit.table_to_edit(id)?.is_draft() {
        return Ok(());
    }
    let may_defer =
        edit.snapshot().table(id).map(|table| attached::may_skip_rows(edit, &table)).transpose()?;
    if may_defer != Some(true) {
        edit.lock(&[id]).await?;
    }
    attached::run_declared(edit, Effects::Several).await?;

    let old = edit.table_to_edit(id)?;
    edit.snapshot().cluster_version.require(Feature::AlterColumnType)?;
    rewrite_must_rest(&old)?;
    index::policy_must_rest(&old)?;
    locality::regions_must_rest(&*edit.database()?)?;
    tables::policy::uses(&old).try_for_each(|(_, used)| policy::version_must_rest(edit, used.module))?;

    let mut draft = after_jobs(old.clone());
    draft.next_index_id = draft.renumber_indexes(old.next_index_id);
    let mut job_id = 0;
    if !attached::is_allowed(edit) && !lasting_draft::is_private(edit, id, &old) {
        job_id = lasting_draft::job(edit, id, old.next_index_id).await?;
        draft.job_ids.push(job_id);
    }

    draft.rewrite = Some(Box::new(Rewrite {
        job_id,
        stage: RewriteStage::Draft as i32,
        other: old.shape(),
        reshard: None,
        steps: Vec::new(),
        changed_column_ids: Vec::new(),
        hashes_row_ids: old.primary.may_repeat_keys
            && !old.primary.over_row_ids
            && edit.snapshot().cluster_version.allows(Feature::Of0_9("row ids that differ between regions")),
        standby_job_id: 0,
        after_jobs: old.job_ids,
        settings: settings::capture(&edit.session.eval),
    }));
    edit.put_table(id, draft).await
}

/// The table as it will be when its jobs have succeeded.
fn after_jobs(mut table: TableDescriptor) -> TableDescriptor {
    if let Some(other) = &table.new_primary {
        let newest = other.id.max(table.primary.id);
        build_index::swap_primary(&mut table, newest);
        build_index::forget_old_primary(&mut table, newest);
    }

    table.indexes.retain(|index| !index.is_leaving());
    table.indexes.iter_mut().for_each(|index| index.state = ElementState::Public as i32);
    table.columns.retain(|column| !column.is_leaving());
    for column in &mut table.columns {
        column.state = ElementState::Public as i32;
        column.missing_value = None;
    }
    table
}

/// Whether the old shape of a draft owns a sequence. If the draft drops it, it stays until the switch.
pub fn keeps_sequence(edit: &Editor<'_>, sequence: u32) -> bool {
    let tables = edit.snapshot().rewritten_tables();
    let drafts = tables.iter().filter(|table| table.descriptor.is_draft());
    let rewrites = drafts.filter_map(|table| table.descriptor.rewrite.as_ref());
    rewrites.flat_map(|rewrite| &rewrite.other.columns).any(|column| column.owned_sequence == sequence)
}

/// Adds a step to the conversion of a draft. Its expressions read `columns`.
///
/// # Errors
/// An expression does not bind, or cannot be assigned to its column.
pub fn add_step(
    edit: &Editor<'_>,
    draft: &mut TableDescriptor,
    columns: &[ColumnDescriptor],
    assignments: Vec<Assignment>,
) -> SqlResult<()> {
    let mut named = Vec::new();
    for assignment in &assignments {
        assigned_value(&edit.catalog, &draft.name, columns, assignment).map_err(without_position)?;
        named.extend(column_names(&planner::parse::parse_expr(&assignment.sql)?));
    }

    for column in columns {
        if let Some(sql) = column.virtual_sql().filter(|_| named.contains(&column.name)) {
            named.extend(column_names(&planner::parse::parse_expr(sql)?));
        }
    }

    let inputs = columns.iter().filter(|column| named.contains(&column.name)).cloned().collect();
    let rewrite =
        draft.rewrite.as_mut().ok_or_else(|| SqlError::internal("only a draft has a conversion"))?;
    rewrite.steps.push(ConversionStep {
        inputs,
        assignments,
        settings: settings::capture(&edit.session.eval),
    });
    Ok(())
}

/// Lets the conversion compute the default or the generated value of a column that was just added to a draft.
pub fn fill_column(edit: &Editor<'_>, draft: &mut TableDescriptor, column_id: u32) -> SqlResult<()> {
    // A serial column is added only to a table without rows.
    let is_filled = |column: &&ColumnDescriptor| column.owned_sequence == 0 && !column.is_virtual;
    let Some(column) = draft.column(column_id).filter(is_filled).cloned() else {
        return Ok(());
    };
    let default =
        planner::bind::domains::default_sql(&edit.catalog, column.sql_type(), column.default_sql.as_ref())?;
    let Some(sql) = column.generated_sql.clone().or(default) else {
        return Ok(());
    };
    let columns = draft.columns.clone();
    add_step(edit, draft, &columns, vec![Assignment { column, sql }])
}

/// A position within a stored expression says nothing about the client's statement.
pub fn without_position(error: impl Into<SqlError>) -> SqlError {
    let mut error = error.into();
    error.0.position = None;
    error
}

/// Ends a statement that may have changed a draft in a way that stored rows can violate.
///
/// # Errors
/// The new shape does not bind, or a row does not fit it.
pub async fn end_statement(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let Some(table) = edit.snapshot().table(id).filter(|table| table.descriptor.is_draft()) else {
        return Ok(());
    };
    let conversion = Conversion::new(&table).map_err(without_position)?;

    if attached::is_allowed(edit) {
        Box::pin(attached::convert(edit, &table, &conversion)).await
    } else {
        Box::pin(lasting_draft::end_statement(edit, &table, &conversion)).await
    }
}
