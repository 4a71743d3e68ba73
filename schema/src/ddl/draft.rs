//! Drafts: how a transaction declares the rewrite of a table (`catalog::rewrite`).
//!
//! From `begin` on, the transaction sees the table in its new shape, and its later changes edit that shape at once, as if the table
//! were new. After the commit one job makes all of them true, or none. A table that no other session can see needs no job: its
//! statement converts the rows.

use super::{index, locality, policy};
use crate::editor::Editor;
use crate::jobs::kinds::build_index;
use catalog::descriptor::ElementState;
use catalog::job::{JobDetails, RewriteTables};
use catalog::rewrite::{Assignment, ConversionStep, Rewrite, RewriteStage};
use catalog::{ColumnDescriptor, DescriptorKind, Feature, TableDescriptor};
use kv::Key;
use planner::TableRef;
use planner::bind::conversion::assigned_value;
use planner::parse::stored::column_names;
use std::collections::HashSet;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::draft::{Pages, copy_rows};
use tables::compiled::rewrite::references::endangered;
use tables::compiled::rewrite::settings;
use tables::error::{SqlError, SqlResult};
use txn::TxnError;

/// Rows that a statement outside a transaction block tries before it leaves the rest to the job.
const TRIED_ROWS_MAX: usize = 1_000;
/// Bytes of unique keys that a statement remembers to find duplicates. The job finds the others.
const TRIED_KEY_BYTES_MAX: usize = 4 << 20;

/// Makes a table a draft, unless it is one.
///
/// # Errors
/// 55000, 55006: an upgrade, another rewrite, or a change of regions or policies has to end first.
pub async fn begin(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let old = edit.table_to_edit(id)?;
    if old.is_draft() {
        return Ok(());
    }
    edit.snapshot().cluster_version.require(Feature::AlterColumnType)?;
    index::rewrite_must_rest(&old)?;
    index::policy_must_rest(&old)?;
    locality::regions_must_rest(&*edit.database()?)?;
    tables::policy::uses(&old).try_for_each(|(_, used)| policy::version_must_rest(edit, used.module))?;

    let mut draft = after_jobs(old.clone());
    draft.next_index_id = draft.renumber_indexes(old.next_index_id);
    let mut job_id = 0;
    if !is_private(edit, id, &old) {
        job_id = job(edit, id, old.next_index_id).await?;
        draft.job_ids.push(job_id);
    }

    draft.rewrite = Some(Box::new(Rewrite {
        job_id,
        txn_id: edit.txn.id().0.to_vec(),
        stage: RewriteStage::Draft as i32,
        other: old.shape(),
        steps: Vec::new(),
        changed_column_ids: Vec::new(),
        after_jobs: old.job_ids,
        settings: settings::capture(&edit.session.eval),
    }));
    edit.put_table(id, draft).await
}

/// Whether the statement can convert the rows itself: no other session uses the table, and no job has yet to complete its rows.
fn is_private(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> bool {
    let schema = edit.snapshot().schema_name(table.schema_id);
    let is_temporary = schema.is_some() && schema.as_deref() == edit.catalog.temporary_schema.as_deref();
    (edit.created.contains(&id) || is_temporary) && table.filling_column().is_none()
}

/// The transaction's job for rewrites, which is filed with its first draft.
async fn job(edit: &mut Editor<'_>, first_table_id: u32, first_index_id: u32) -> SqlResult<u64> {
    let drafts = edit.snapshot().rewritten_tables().into_iter().filter(|table| table.descriptor.is_draft());
    let filed =
        drafts.filter_map(|table| Some(table.descriptor.rewrite.as_ref()?.job_id)).find(|id| *id != 0);
    match filed {
        Some(job_id) => Ok(job_id),
        None => {
            edit.add_job(JobDetails::RewriteTables(RewriteTables { first_table_id, first_index_id })).await
        }
    }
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

/// Keeps the two shapes of a table consistent with an edit that is about to be written.
///
/// # Errors
/// 55000: the edit changes a shape that the job of another transaction is about to replace.
pub fn reconcile(edit: &Editor<'_>, id: u32, table: &mut TableDescriptor) -> SqlResult<()> {
    if table.rewrite.is_some() && !table.is_draft() {
        let keeps_shape = edit.table_to_edit(id)?.shape() == table.shape();
        return if keeps_shape { Ok(()) } else { index::rewrite_must_rest(table) };
    }
    let Some(rewrite) = &mut table.rewrite else { return Ok(()) };

    // A default names its sequence, which gets a new name with the commit and not with the switch.
    let calls_sequence =
        |c: &ColumnDescriptor| c.default_sql.as_ref().is_some_and(|sql| sql.starts_with("nextval("));
    for old in rewrite.other.columns.iter_mut().filter(|old| old.owned_sequence != 0 && calls_sequence(old)) {
        if let Some(new) =
            table.columns.iter().find(|new| new.owned_sequence == old.owned_sequence && calls_sequence(new))
        {
            old.default_sql.clone_from(&new.default_sql);
        }
    }
    Ok(())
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
    let Some(column) = draft.column(column_id).filter(|column| column.owned_sequence == 0).cloned() else {
        return Ok(());
    };
    let Some(sql) = column.generated_sql.clone().or_else(|| column.default_sql.clone()) else {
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
    if table.descriptor.rewrite.as_ref().is_some_and(|rewrite| rewrite.job_id == 0) {
        return rewrite_now(edit, &table, &conversion).await;
    }
    refuse_volatile_keys(&conversion)?;
    try_rows(edit, &conversion).await
}

async fn rewrite_now(edit: &mut Editor<'_>, table: &TableRef, conversion: &Conversion) -> SqlResult<()> {
    copy_rows(edit.txn, conversion, usize::MAX).await?;

    let (old, new) = (conversion.old.codec.descriptor(), conversion.new.codec.descriptor());
    edit.put_table(table.id, new.clone()).await?;
    for (child, key) in endangered(edit.snapshot(), table) {
        super::foreign_key::revalidate(edit, child.id, key.oid).await?;
    }

    for column in &old.columns {
        let Some((_, sequence)) = edit.snapshot().sequence(column.owned_sequence) else { continue };
        let mut sequence = (**sequence).clone();
        if sequence.follow_column(old, new) {
            edit.put(column.owned_sequence, DescriptorKind::Sequence(sequence)).await?;
        }
    }
    Ok(())
}

/// A writer finds the entries of a row by converting it again, so indexed values must come out the same each time.
fn refuse_volatile_keys(conversion: &Conversion) -> SqlResult<()> {
    let (codec, volatile) = (&conversion.new.codec, conversion.volatile_columns());
    for (at, column) in
        codec.descriptor().columns.iter().enumerate().filter(|(_, c)| volatile.contains(&c.id))
    {
        let is_key = codec.primary().row_key().any(|key| key == at);
        if is_key || codec.indexes.iter().any(|index| !index.holds_rows && index.codec.covers(at)) {
            let text =
                format!("a volatile expression for the indexed column \"{}\" is not supported", column.name);
            return Err(SqlError::unsupported(text)
                .with_hint("Fill the column first, and add its index or key in a later transaction."));
        }
    }
    Ok(())
}

/// Converts stored rows without writing them, so that a bad one fails the statement and with it the whole transaction. Only the
/// job's pass is a proof: others go on writing, and some rows may not leave their region.
async fn try_rows(edit: &Editor<'_>, conversion: &Conversion) -> SqlResult<()> {
    let Conversion { old, new, .. } = conversion;
    if old.codec.descriptor().filling_column().is_some() {
        return Ok(());
    }
    let database = edit.database()?;
    let is_hidden =
        |key: &Key| kv::key::domicile_of(key).is_ok_and(|d| database.hides(d, edit.txn.gateway_region()));
    let mut pages = Pages::of_rows(old.codec.primary().spans().filter(|span| !is_hidden(&span.start)));

    // A read by the transaction itself conflicts with every writer of the table, but only that one sees its own writes.
    let has_written = old.codec.primary().spans().any(|span| edit.txn.may_have_written(&span));
    let reader = if has_written { edit.txn.clone() } else { edit.outside_reader() };

    let (mut rows, mut keys, mut key_bytes) = (0, HashSet::new(), 0);
    while edit.session.in_block || rows < TRIED_ROWS_MAX {
        let page = match pages.next(&reader).await {
            Err(TxnError::TravelRefused(_)) => continue,
            page => page?,
        };
        let Some(page) = page else { break };
        rows += page.len();

        for stored in page {
            let row =
                conversion.convert_checked(&old.decode(&stored.key, &stored.value)?, reader.read_ts())?;
            for index in new.codec.indexes.iter().filter(|index| index.unique) {
                let key = index.codec.encode_key(&row)?;
                if keys.contains(&key) {
                    return Err(new.duplicate(index, Some(&key)));
                }
                if key_bytes < TRIED_KEY_BYTES_MAX {
                    key_bytes += key.len();
                    keys.insert(key);
                }
            }
        }
    }
    Ok(())
}
