//! Leaves needs to jobs that begin after the commit. The descriptor shows them as unfinished until then.

use crate::editor::Editor;
use catalog::descriptor::ElementState;
use catalog::job::{BuildIndex, FitRows, JobDetails, Validate, ValidateForeignKey};
use tables::error::SqlResult;

/// Files one job for each need. A constraint that the stored table has already stays if its job fails.
pub async fn detach(edit: &mut Editor<'_>, fit: &FitRows) -> SqlResult<()> {
    let table_id = fit.table_id;
    let mut table = edit.table_to_edit(table_id)?;
    let before = edit.session.catalog.snapshot.table(table_id);
    let is_old = |oid| before.iter().any(|before| before.descriptor.constraints().any(|(_, old)| old == oid));

    let mut jobs = Vec::new();
    for &column_id in &fit.not_null_column_ids {
        let details = Validate { table_id, column_id, ..Default::default() };
        let job_id = edit.add_job(JobDetails::Validate(details)).await?;
        table.job_ids.push(job_id);
        table.unproven_not_null.insert(column_id, job_id);
    }
    for index in table.indexes.iter_mut().filter(|index| fit.index_ids.contains(&index.id)) {
        index.set_state(ElementState::DeleteOnly);
        jobs.push(JobDetails::BuildIndex(BuildIndex { table_id, index_id: index.id, ..Default::default() }));
    }
    for check in table.checks.iter_mut().filter(|check| fit.check_oids.contains(&check.oid)) {
        check.not_valid = true;
        let (constraint_oid, keeps_constraint) = (check.oid, is_old(check.oid));
        jobs.push(JobDetails::Validate(Validate {
            table_id,
            constraint_oid,
            column_id: 0,
            keeps_constraint,
        }));
    }
    for details in jobs {
        table.job_ids.push(edit.add_job(details).await?);
    }

    for key in table.foreign_keys.iter_mut().filter(|key| fit.foreign_key_oids.contains(&key.oid)) {
        key.not_valid = true;
        let details = ValidateForeignKey {
            table_id,
            constraint_oid: key.oid,
            is_new: !is_old(key.oid),
            skips_rows: false,
        };
        edit.add_job(JobDetails::ValidateForeignKey(details)).await?;
    }
    edit.put_table(table_id, table).await
}

/// As `detach`, for a statement that does nothing else. Its commit is the job's first step, and so holds up no user of the table.
pub async fn detach_alone(edit: &mut Editor<'_>, fit: &FitRows) -> SqlResult<()> {
    detach(edit, fit).await?;
    if edit.session.catalog.snapshot.uncommitted {
        return Ok(());
    }

    // Later changes wait for the jobs that a table lists. Earlier releases would never take a foreign key's job off that list.
    if !fit.foreign_key_oids.is_empty() {
        let mut table = edit.table_to_edit(fit.table_id)?;
        table.job_ids.extend(edit.schema.awaited_job_ids());
        edit.put_table(fit.table_id, table).await?;
    }
    edit.schema.only_begins_job = true;
    Ok(())
}
