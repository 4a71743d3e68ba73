//! Changes that go through states by jobs after the commit, because routers may use two versions of the table at once.
//!
//! All changes go this way until the upgrade to 0.4 is finished. Afterwards only a generated column does whose statement stands alone.

use super::add_column::Filling;
use super::foreign_key::{Occasion, is_complete, prepare};
use super::index::{self, Rows};
use crate::attached;
use crate::editor::Editor;
use catalog::descriptor::ElementState;
use catalog::job::{AdvanceColumn, DropIndex, JobDetails, ValidateForeignKey};
use catalog::{ColumnDescriptor, Feature, TableDescriptor};
use planner::parse::ddl::{AlterTable, ColumnDef, TableConstraint};
use std::sync::Arc;
use tables::compiled::foreign_key::{Link, Scope, verify_rows, verify_table};
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::stored::contains_nulls;
use tables::error::SqlResult;

/// Stored rows that a statement tries before it leaves the rest to the job: by itself, and within a transaction block.
const TRIED_ROWS_MAX: usize = 1_000;
const TRIED_IN_BLOCK_ROWS_MAX: usize = 100_000;

/// Whether the commit cannot switch the table from one descriptor to any other.
pub fn is_needed(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> bool {
    !attached::is_allowed(edit) && !edit.schema.has_made(id) && !table.is_draft()
}

/// Whether a new column needs a rewrite: its rows differ, or one of the statement's constraints may fail after it is public.
///
/// # Errors
/// 55000: rows would have to be numbered.
pub async fn column_needs_rewrite(
    edit: &Editor<'_>,
    id: u32,
    column: &ColumnDef,
    all: &[AlterTable],
) -> SqlResult<bool> {
    let (filling, version) = (Filling::of(edit, column)?, edit.snapshot().cluster_version);
    let mut rows = Rows::None;
    if matches!(filling, Filling::Numbered | Filling::PerRow) {
        rows = index::stored_rows(edit, &edit.table_to_edit(id)?, id).await?;
    }
    if filling == Filling::Numbered && rows == Rows::Some {
        version.require(Feature::IndependentChanges)?;
    }

    let has_values = column.default_sql.is_some() || column.generated.is_some();
    let may_fail = |action: &AlterTable| matches!(action, AlterTable::AddConstraint(TableConstraint::Unique { columns, .. }) if has_values && columns.contains(&column.name));
    Ok(all.iter().any(may_fail) || column.default_sql.is_some() && rows != Rows::None)
}

/// Lets a job bring in the table's last column.
pub async fn add_column(edit: &mut Editor<'_>, id: u32, mut table: TableDescriptor) -> SqlResult<()> {
    let at = table.columns.len() - 1;
    let column = &table.columns[at];
    let needs_no_rows = column.not_null && column.missing_value.is_none() && column.generated_sql.is_none();
    // The job finds the rows that come later, or lie abroad.
    if needs_no_rows && index::stored_rows(edit, &table, id).await? == Rows::Some {
        return Err(contains_nulls(&table, at));
    }

    let details = AdvanceColumn { table_id: id, column_id: column.id, dropping: false };
    table.columns[at].set_state(ElementState::WriteOnly);
    table.job_ids.push(edit.add_job(JobDetails::AdvanceColumn(details)).await?);
    edit.put_table(id, table).await
}

pub async fn drop_column(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column_id: u32,
) -> SqlResult<()> {
    table.columns.iter_mut().filter(|c| c.id == column_id).for_each(ColumnDescriptor::retire);
    let details = AdvanceColumn { table_id: id, column_id, dropping: true };
    table.job_ids.push(edit.add_job(JobDetails::AdvanceColumn(details)).await?);
    edit.put_table(id, table).await
}

/// The index loses its name and its constraint at once. Writers keep its entries right for readers at the version before.
pub async fn drop_index(
    edit: &mut Editor<'_>,
    table_id: u32,
    mut table: TableDescriptor,
    index_id: u32,
) -> SqlResult<()> {
    for index in table.indexes.iter_mut().filter(|i| i.id == index_id) {
        index.retire();
        index.constraint = false;
    }
    table.job_ids.push(edit.add_job(JobDetails::DropIndex(DropIndex { table_id, index_id })).await?);
    edit.put_table(table_id, table).await
}

/// Checks the stored rows: now those of a table that this transaction made, and by a job whatever others may write meanwhile.
///
/// # Errors
/// 23503.
pub async fn validate_foreign_key(
    edit: &mut Editor<'_>,
    table_id: u32,
    oid: u32,
    occasion: Occasion,
) -> SqlResult<()> {
    let (scope, link) = prepare(edit, table_id, oid)?;
    let is_checked_now = edit.schema.has_made(table_id) && is_complete(&link);
    if is_checked_now {
        verify_table(&scope, &link).await?;
    } else if can_try_rows(edit, &link)? {
        try_rows(edit, &scope, &link).await?;
    }
    drop(scope);

    let mut table = edit.table_to_edit(table_id)?;
    table
        .foreign_keys
        .iter_mut()
        .filter(|key| key.oid == oid)
        .for_each(|key| key.not_valid = !is_checked_now);
    edit.put_table(table_id, table).await?;

    if !is_checked_now || !edit.schema.has_made(link.key.parent_id) {
        let is_new = occasion == Occasion::Add && !is_checked_now;
        let details = ValidateForeignKey { table_id, constraint_oid: oid, is_new, skips_rows: false };
        edit.add_job(JobDetails::ValidateForeignKey(details)).await?;
    }
    Ok(())
}

/// Whether the rows of both tables have their final values, and may be read from any region.
fn can_try_rows(edit: &Editor<'_>, link: &Link) -> SqlResult<bool> {
    let is_plain = |table: &TableDescriptor| {
        let has_residency =
            tables::policy::uses(table).any(|(_, used)| used.purpose == tables::policy::Purpose::Region);
        table.rewrite.is_none() && table.filling_column().is_none() && !has_residency
    };
    let are_plain = is_plain(link.child.codec.descriptor()) && is_plain(link.parent.codec.descriptor());
    Ok(are_plain && link.has_parent_index() && !edit.database()?.confines_any())
}

/// Checks the first stored rows, so that an orphan among them fails the statement and with it the whole transaction. Only the
/// job's pass is a proof, since others go on writing.
async fn try_rows(edit: &Editor<'_>, scope: &Scope, link: &Arc<Link>) -> SqlResult<()> {
    // A read by the transaction itself conflicts with every writer of the table, but only that one sees its own writes.
    let has_written = [&link.child, &link.parent]
        .iter()
        .any(|end| end.codec.primary().spans().any(|span| edit.txn.may_have_written(&span)));
    let scope =
        Scope { txn: if has_written { edit.txn.clone() } else { edit.outside_reader() }, ..scope.clone() };

    let mut left = if edit.session.in_block { TRIED_IN_BLOCK_ROWS_MAX } else { TRIED_ROWS_MAX };
    for (domicile, span) in
        link.child.domiciles().into_iter().zip(link.child.codec.primary().spans().collect::<Vec<_>>())
    {
        let mut pages = Pages::of_rows(std::iter::once(span));
        while left > 0
            && let Some(page) = pages.next(&scope.txn).await?
        {
            let rows: Vec<_> = page.into_iter().take(left).map(|row| (row.key, row.value)).collect();
            left -= rows.len();
            verify_rows(&scope, link, domicile, &rows).await?;
        }
    }
    Ok(())
}
