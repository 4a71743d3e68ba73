//! Converts the rows of a draft when its statement ends, so that the transaction goes on with a plain table.

use super::attach::{hold, is_lone, is_private, owns};
use super::declared::{Need, declare};
use super::in_place::{few_rows, readable_spans};
use super::mirror;
use crate::editor::Editor;
use catalog::DescriptorKind;
use catalog::job::{JobDetails, RewriteTables};
use planner::TableRef;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::draft::copy_rows;
use tables::compiled::rewrite::references::endangered;
use tables::error::{SqlError, SqlResult};

/// Who converts the rows.
enum Converter {
    /// The table is taken for empty, which the commit checks.
    Nobody,
    Transaction,
    AttachedJob,
    DetachedJob,
}

/// # Errors
/// A row does not fit the new shape; as `attach::run`.
pub async fn convert(edit: &mut Editor<'_>, draft: &TableRef, conversion: &Conversion) -> SqlResult<()> {
    // A lock that is taken after a job would make the statement run again.
    let endangered = endangered(edit.snapshot(), draft);
    for (child, key) in &endangered {
        edit.put_table(child.id, edit.table_to_edit(child.id)?).await?;
        edit.put_table(key.parent_id, edit.table_to_edit(key.parent_id)?).await?;
        edit.lock(&[child.id, key.parent_id]).await?;
    }

    edit.txn.see_own_writes();
    match choose(edit, draft, conversion).await? {
        Converter::Nobody => take_new_shape(edit, conversion).await?,
        Converter::Transaction => {
            let is_alone = is_lone(edit);
            edit.run.has_written_rows |= is_alone;
            convert_in_place(edit, conversion).await?;
        }
        Converter::AttachedJob => {
            take_new_shape(edit, conversion).await?;
            mirror::fill(edit, draft.id, (*draft.descriptor).clone()).await?;
        }
        Converter::DetachedJob => return detach(edit, draft).await,
    }

    // Other writers compare the old values of a key, so they wait from its check until the commit.
    for (child, key) in endangered {
        hold(edit, &[child.id]).await?;
        hold(edit, &[key.parent_id]).await?;
        declare(edit, child.id, edit.table_to_edit(child.id)?, Need::ForeignKey(key.oid)).await?;
    }
    Ok(())
}

/// Also holds the table if other writers cannot keep the new shape right.
async fn choose(edit: &mut Editor<'_>, draft: &TableRef, conversion: &Conversion) -> SqlResult<Converter> {
    let (id, old) = (draft.id, &conversion.old.codec.table);
    if is_private(edit, id) {
        return Ok(Converter::Transaction);
    }

    // A job may convert a page twice, and would then leave two entries for each row.
    if let Some(column) = conversion.volatile_key() {
        if !is_readable(edit, old)? {
            return Err(volatile_key(column));
        }
        hold_for(edit, conversion).await?;
        return Ok(Converter::Transaction);
    }

    if !mirror::can_follow(edit, id, old.descriptor.primary.id)? {
        hold_for(edit, conversion).await?;
    }
    if may_skip_rows(edit, old)? {
        let spans = readable_spans(edit, old)?;
        edit.defer_empty(id, spans);
        return Ok(Converter::Nobody);
    }
    if edit.may_defer_locks() {
        // A writer has come since the draft began without its locks. They must not be deferred once rows are read.
        edit.lock(&[id]).await?;
    }
    if tries_in_place(edit, old)? {
        if few_rows(edit.txn, readable_spans(edit, old)?, edit.desk.small_table_rows_max).await?.is_some() {
            return Ok(Converter::Transaction);
        }
        if !owns(edit, id) {
            // The restart forgets this read, which any writer of the table could spoil.
            return Err(edit.txn.retry("the table has too many rows for one transaction").into());
        }
    }

    Ok(if is_lone(edit) && changes_only_shape(edit, draft) {
        Converter::DetachedJob
    } else {
        Converter::AttachedJob
    })
}

/// Holds the table. Its new shape comes first, so that the locks which that needs are taken before the job.
async fn hold_for(edit: &mut Editor<'_>, conversion: &Conversion) -> SqlResult<()> {
    take_new_shape(edit, conversion).await?;
    hold(edit, &[conversion.new.codec.table.id]).await
}

/// Whether the transaction converts the table itself if that is small. A lone statement holds nobody for it: a writer that
/// interferes makes the commit fail, and the next attempt leaves the rows to a job.
///
/// A published table always gets a job, because a change stream could not tell converted rows from written ones.
pub fn tries_in_place(edit: &Editor<'_>, table: &TableRef) -> SqlResult<bool> {
    let is_undisturbed = owns(edit, table.id) || is_lone(edit) && !edit.session.is_repeated;
    Ok(is_undisturbed
        && !edit.is_dry_run()
        && edit.desk.small_table_rows_max > 0
        && !edit.snapshot().is_published(table)
        && is_readable(edit, table)?)
}

/// Whether a rewrite may take the table for empty, and leave that check and its locks to the commit. A dump adds each primary key so.
pub fn may_skip_rows(edit: &Editor<'_>, table: &TableRef) -> SqlResult<bool> {
    Ok(edit.may_defer_locks()
        && is_lone(edit)
        && !owns(edit, table.id)
        && edit.session.waiter.expects_empty(table.id)
        && crate::jobs::jobs_of(&table.descriptor).is_empty()
        && tries_in_place(edit, table)?)
}

/// Whether all rows may come to this region.
fn is_readable(edit: &Editor<'_>, table: &TableRef) -> SqlResult<bool> {
    let has_residency = tables::policy::uses(&table.descriptor)
        .any(|(_, used)| used.purpose == tables::policy::Purpose::Region);
    Ok(!has_residency && readable_spans(edit, table)?.len() == table.descriptor.primary.domiciles().len())
}

/// Whether a job that fails after the commit takes all of the statement back.
fn changes_only_shape(edit: &Editor<'_>, draft: &TableRef) -> bool {
    let own = &draft.descriptor;
    let keeps_rest = edit.schema.stored_table(draft.id).is_some_and(|stored| {
        own.rewrite.as_ref().is_some_and(|rewrite| rewrite.other == stored.shape())
            && (&stored.foreign_keys, &stored.locality, stored.owner)
                == (&own.foreign_keys, &own.locality, own.owner)
    });
    // The statement goes on to the partitions or children, and all must switch to their new shapes together.
    let is_alone = own.all_child_ids().next().is_none() && edit.schema.changes().len() == 1;
    keeps_rest && is_alone && endangered(edit.snapshot(), draft).is_empty()
}

/// The table stays a draft until the commit, which follows at once.
async fn detach(edit: &mut Editor<'_>, draft: &TableRef) -> SqlResult<()> {
    let mut table = (*draft.descriptor).clone();
    let details = RewriteTables { first_table_id: draft.id, first_index_id: table.primary.id };
    let job_id = edit.add_job(JobDetails::RewriteTables(details)).await?;

    table.job_ids.push(job_id);
    table.rewrite.iter_mut().for_each(|rewrite| rewrite.job_id = job_id);
    edit.put_table(draft.id, table).await?;
    edit.schema.only_begins_job = true;
    Ok(())
}

/// Converts the rows within the transaction. It does not check foreign keys.
pub async fn convert_in_place(edit: &mut Editor<'_>, conversion: &Conversion) -> SqlResult<()> {
    if !edit.skips(conversion.old.codec.table.id, crate::jobs::RowWork::Rewrite) {
        copy_rows(edit.txn, conversion, usize::MAX).await?;
        edit.txn.see_own_writes();
    }
    take_new_shape(edit, conversion).await
}

/// Ends the draft, and lets the sequences follow their columns. A second call changes nothing.
async fn take_new_shape(edit: &mut Editor<'_>, conversion: &Conversion) -> SqlResult<()> {
    let (old, new) = (conversion.old.codec.descriptor(), conversion.new.codec.descriptor());
    edit.put_table(conversion.new.codec.table.id, new.clone()).await?;

    for id in old.columns.iter().map(|column| column.owned_sequence).filter(|id| *id != 0) {
        let Some((_, sequence)) = edit.snapshot().sequence(id) else { continue };
        let mut sequence = (**sequence).clone();
        if sequence.follow_column(old, new) {
            edit.put(id, DescriptorKind::Sequence(sequence)).await?;
        }
    }
    Ok(())
}

/// 0A000 for an indexed column with volatile values in a table that only a job can convert.
pub fn volatile_key(column: &str) -> SqlError {
    SqlError::unsupported(format!(
        "a volatile expression for the indexed column \"{column}\" is not supported"
    ))
    .with_hint("Fill the column first, and add its index or key in a later transaction.")
}
