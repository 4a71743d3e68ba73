//! Lets the continuous log of backups copy a table's new rows before the switch (`catalog::standby`).
//!
//! No moment after the switch can be restored without those rows. So the job waits for their copy, while writers go on. Backups never
//! fail a schema change: after an error, or when the wait is over, the job switches, and only the log falls behind.

use super::step::Descriptors;
use super::worker::Worker;
use catalog::job::ServiceKind;
use catalog::{DescriptorKind, TableDescriptor};
use parking_lot::Mutex;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};

/// Whether a job may wait for a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Patience {
    /// For about as long as the job has taken so far.
    Waits,
    /// The copy only begins. A job must not wait while others may be waiting for it.
    GoesOn,
}

/// As `copy_ahead`, for the new shapes that the job has filled.
pub async fn copy_shapes(worker: &Worker, table_ids: &[u32], patience: Patience) -> SqlResult<()> {
    let job_id = worker.job.id;
    Box::pin(copy_ahead(worker, table_ids, patience, move |table| table.put_shape_on_standby(job_id))).await
}

/// As `copy_ahead`, for the new primary index that the job has filled.
pub async fn copy_new_primary(worker: &Worker, table_id: u32, index_id: u32) -> SqlResult<()> {
    let job_id = worker.job.id;
    let mark = move |table: &mut TableDescriptor| {
        table.new_primary.as_ref().filter(|new| new.id == index_id)?;
        table.standby_job_id = job_id;
        Some(job_id)
    };
    Box::pin(copy_ahead(worker, &[table_id], Patience::Waits, mark)).await
}

/// Puts rows of these tables on standby and has them copied, if a log covers their database. Nothing may be ingested into them
/// afterwards. It may be called again. `mark` returns the job under which a table's rows are on standby.
async fn copy_ahead(
    worker: &Worker,
    table_ids: &[u32],
    patience: Patience,
    mark: impl Fn(&mut TableDescriptor) -> Option<u64>,
) -> SqlResult<()> {
    let (cx, job) = (&worker.cx, &worker.job);
    let (Some(service), Some(&first_id)) = (cx.service(ServiceKind::Backup), table_ids.first()) else {
        return Ok(());
    };
    let logged = async {
        let Some(table) = cx.table(first_id).await? else { return Ok(None) };
        let Some(DescriptorKind::Database(database)) = cx.object(table.database_id).await? else {
            return Ok(None);
        };
        let is_logged = service.logs(&database.name).await?;
        Ok::<_, SqlError>(is_logged.then_some(database.name))
    };
    let database = match logged.await {
        Ok(Some(database)) => database,
        Ok(None) => return Ok(()),
        Err(error) => {
            go_on_without_copy(job.id, &error);
            return Ok(());
        }
    };

    let marked = Mutex::new(Vec::<u64>::new());
    let mark_all = |all: &mut Descriptors| *marked.lock() = all.tables().filter_map(&mark).collect();
    worker.step_without_wait(table_ids, mark_all).await?;
    let Some(standby_job_id) = marked.into_inner().pop() else { return Ok(()) };

    let age = Duration::from_nanos(cx.now().wall_ns.saturating_sub(job.created.wall_ns));
    let copied = service.copy_ahead(standby_job_id, &database, (patience == Patience::Waits).then_some(age));
    if let Err(error) = worker.waiting("the backup of its new rows", copied).await {
        go_on_without_copy(job.id, &error);
    }
    Ok(())
}

fn go_on_without_copy(job_id: u64, error: &SqlError) {
    tracing::warn!(job = job_id, code = %error.code(), "backups copy the new rows of a job after its switch");
}
