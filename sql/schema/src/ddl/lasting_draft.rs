//! Drafts until the upgrade to 0.4 is finished: they last until the commit, and one job then rewrites all tables of the transaction.

use super::foreign_key;
use crate::attached;
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::job::{JobDetails, RewriteTables};
use kv::Key;
use planner::TableRef;
use std::collections::HashSet;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::rewrite::references::endangered;
use tables::error::SqlResult;
use txn::TxnError;

/// Rows that a statement outside a transaction block tries before it leaves the rest to the job.
const TRIED_ROWS_MAX: usize = 1_000;
/// Bytes of unique keys that a statement remembers to find duplicates. The job finds the others.
const TRIED_KEY_BYTES_MAX: usize = 4 << 20;

/// Whether the statement can convert the rows itself: no other session uses the table, and no job has yet to complete its rows.
pub fn is_private(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> bool {
    let schema = edit.snapshot().schema_name(table.schema_id);
    let is_temporary = schema.is_some() && schema.as_deref() == edit.catalog.temporary_schema.as_deref();
    (edit.schema.has_made(id) || is_temporary) && table.filling_column().is_none()
}

/// The transaction's job for rewrites, which is filed with its first draft.
pub async fn job(edit: &mut Editor<'_>, first_table_id: u32, first_index_id: u32) -> SqlResult<u64> {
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

/// Converts the rows of a private table, and tries those of any other.
pub async fn end_statement(
    edit: &mut Editor<'_>,
    draft: &TableRef,
    conversion: &Conversion,
) -> SqlResult<()> {
    if draft.descriptor.rewrite.as_ref().is_some_and(|rewrite| rewrite.job_id != 0) {
        return match conversion.volatile_key() {
            Some(column) => Err(attached::volatile_key(column)),
            None if edit.is_dry_run() => Ok(()),
            None => try_rows(edit, conversion).await,
        };
    }

    attached::convert_in_place(edit, conversion).await?;
    for (child, key) in endangered(edit.snapshot(), draft) {
        foreign_key::revalidate(edit, child.id, key.oid).await?;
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
                let Some(key) = index.key(&row)? else { continue };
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
