//! Runs a job for the open transaction, and holds tables for it.

use super::scaffold::erect;
use crate::editor::Editor;
use crate::jobs::{self, Descriptors};
use catalog::job::{FitRows, Job, JobDetails};
use catalog::scaffold::Scaffold;
use catalog::{Feature, TableDescriptor};
use futures::FutureExt;
use tables::error::{SqlError, SqlResult};

/// Whether all routers know scaffolds, and a commit switches descriptors at once.
pub fn is_allowed(edit: &Editor<'_>) -> bool {
    edit.snapshot().cluster_version.allows(Feature::IndependentChanges)
}

/// Whether the statement is a transaction by itself, and has attached no job.
pub fn is_lone(edit: &Editor<'_>) -> bool {
    !edit.session.in_block && edit.schema.attached.live.is_empty()
}

/// Whether no other session can use the table.
pub fn is_private(edit: &Editor<'_>, id: u32) -> bool {
    let is_temporary =
        || edit.snapshot().table(id).is_some_and(|t| edit.snapshot().is_temporary(t.descriptor.schema_id));
    edit.schema.has_made(id) || is_allowed(edit) && is_temporary()
}

/// Whether no other transaction writes the table before this one has ended.
pub fn owns(edit: &Editor<'_>, id: u32) -> bool {
    is_private(edit, id) || edit.schema.attached.held.contains(&id)
}

/// Takes the invisible steps of a job now. `scaffold` prepares the stored descriptors of the tables `ids`. The job succeeds with the
/// transaction's commit, and is taken back in every other case.
///
/// # Errors
/// What the job finds in the rows; 55P03, 40P01; 40001 if others have changed what the transaction has read.
pub async fn run(
    edit: &mut Editor<'_>,
    job_id: u64,
    details: JobDetails,
    ids: &[u32],
    scaffold: &(dyn Fn(&mut Descriptors) -> SqlResult<()> + Sync),
) -> SqlResult<()> {
    let (session, now) = (edit.session, edit.db.clock().now().to_timestamp());
    let job = jobs::new_job(job_id, details, &session.statement, session.role_id, edit.desk.router_id, now);

    // The transaction goes by private descriptors, so it never meets its own scaffolds, and its commit removes them.
    for &id in ids {
        if !edit.schema.has_changed(id) {
            edit.put_table(id, edit.table_to_edit(id)?).await?;
        }
    }
    if edit.is_dry_run() {
        edit.schema.jobs.insert(job_id, job.into());
        return Ok(());
    }
    edit.lock_for_good(ids).await?;

    // The job writes under ids that the transaction has chosen, before any commit compares versions.
    let next_ids = |table: &TableDescriptor| (table.next_index_id, table.next_column_id);
    let known: Vec<_> =
        ids.iter().filter_map(|id| Some((*id, next_ids(edit.schema.stored_table(*id)?)))).collect();
    let checked = |stored: &mut Descriptors| {
        for (id, known) in &known {
            if stored.table(*id).is_some_and(|table| next_ids(table) != *known) {
                let text = format!("another schema change has changed object {id}");
                return Err(SqlError::schema_conflict(text));
            }
        }
        scaffold(stored)
    };

    for &id in ids {
        forget_reads_of_new_indexes(edit, id)?;
    }
    let job = Job { client: Some(edit.txn.share_writes().await?), ..job };
    edit.schema.attached.begin(job_id, ids);
    let ready = edit.desk.jobs.attach(job, ids, &checked, &session.waiter).boxed().await?;
    edit.schema.attached.keep(job_id, ready);
    edit.schema.follow_stored(edit.db, ids).await?;

    // The job's entries, and the rows of the writers that it has waited for, are younger than the transaction's reads.
    Ok(edit
        .txn
        .refresh("another transaction has written what this one read before its schema change")
        .await
        .map_err(txn::TxnError::by_schema_change)?)
}

/// A statement that was undone may have used the ids that a job is about to fill. The store has not given them out yet, so what it has
/// read there were its own writes, and the job's entries are no conflict.
fn forget_reads_of_new_indexes(edit: &Editor<'_>, id: u32) -> SqlResult<()> {
    let Some(stored) = edit.schema.stored_table(id) else { return Ok(()) };
    let own = edit.table_to_edit(id)?;
    let spans_in = |domicile| {
        (stored.next_index_id..own.next_index_id).map(move |index| kv::key::index_span(domicile, id, index))
    };
    edit.txn.forget_reads(own.domiciles().into_iter().flat_map(spans_in).collect());
    Ok(())
}

/// Runs a `FitRows` behind these scaffolds, each with the id of its table.
pub async fn run_behind(
    edit: &mut Editor<'_>,
    mut fit: FitRows,
    scaffolds: Vec<(u32, Scaffold)>,
) -> SqlResult<()> {
    let job_id = u64::from(edit.new_id().await?);
    let ids: Vec<u32> = scaffolds.iter().map(|(id, _)| *id).collect();
    let own = ids.iter().map(|id| edit.table_to_edit(*id)).collect::<SqlResult<Vec<TableDescriptor>>>()?;
    fit.scaffolded_ids.clone_from(&ids);

    let child_id = fit.table_id;
    let erect_all = |stored: &mut Descriptors| {
        for ((id, scaffold), own) in scaffolds.iter().zip(&own) {
            let table = stored.table(*id).ok_or_else(|| SqlError::internal(format!("table {id} is gone")))?;
            erect(table, own, Scaffold { job_id, ..scaffold.clone() });

            let is_parent =
                scaffolds.iter().any(|(_, s)| s.foreign_keys.iter().any(|key| key.parent_id == *id));
            if is_parent && !table.referenced_by.contains(&child_id) {
                table.referenced_by.push(child_id);
            }
        }
        Ok(())
    };
    run(edit, job_id, JobDetails::FitRows(fit), &ids, &erect_all).await?;

    edit.schema.attached.held.extend(scaffolds.iter().filter(|(_, s)| s.holds_writers).map(|(id, _)| *id));
    Ok(())
}

/// Waits for the writers of these tables, and makes later ones wait until the transaction ends. Readers go on.
///
/// # Errors
/// As `run`.
pub async fn hold(edit: &mut Editor<'_>, ids: &[u32]) -> SqlResult<()> {
    let holding = || Scaffold { holds_writers: true, ..Default::default() };
    let scaffolds: Vec<_> = ids.iter().filter(|id| !owns(edit, **id)).map(|id| (*id, holding())).collect();
    let Some(&(table_id, _)) = scaffolds.first() else { return Ok(()) };
    run_behind(edit, FitRows { table_id, ..Default::default() }, scaffolds).await
}
