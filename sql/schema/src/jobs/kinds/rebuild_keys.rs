//! The job that replaces the deferrable indexes of releases 0.6 to 0.8 in one table, whose keys the store may misread.
//!
//! ```text
//! each index   successor DeleteOnly -> WriteOnly -> (fill) -> it takes the index's place
//!                   ^                                 | two rows have one key
//!                   +-- in `KeyForm::Searched` -------+
//! ```
//! The successor stands in a scaffold, with the name and OID of its index. So clients see no difference, checks stay deferred, and other
//! changes of the table wait. Duplicates keep their rows and their entries; the job's description and the log name their index.

use super::fill_index::{self, Fill};
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{errand, record};
use crate::publish::{Manner, Users};
use crate::rows;
use catalog::descriptor::ElementState;
use catalog::index::KeyForm;
use catalog::job::{Job, JobDetails, JobState, RebuildKeys};
use catalog::scaffold::Scaffold;
use catalog::{Descriptor, DescriptorKind, IndexDescriptor, TableDescriptor, reserved};
use futures::future::BoxFuture;
use kv::Timestamp;
use planner::TableRef;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlResult, SqlState};
use tokio::time::sleep;
use txn::{Db, Transaction, TxnOptions};

/// How often it looks at a paused job of its table, or at a change of regions.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Files a job for each table that needs one, for any router to adopt. A temporary table is left to the end of its session.
pub async fn file_all(db: &Db, txn: &Transaction) -> SqlResult<()> {
    // The transaction must not fail for every change of any descriptor.
    let now = db.clock().now().to_timestamp();
    let descriptors = rows::read_all(&reader_at(db, now)).await?;
    let by_id: BTreeMap<u32, &DescriptorKind> =
        descriptors.iter().filter_map(|stored| Some((stored.id, stored.kind.as_ref()?))).collect();

    for (&table_id, kind) in &by_id {
        let DescriptorKind::Table(table) = kind else { continue };
        let (Some(DescriptorKind::Database(database)), Some(DescriptorKind::Schema(schema))) =
            (by_id.get(&table.database_id), by_id.get(&table.schema_id))
        else {
            continue;
        };
        let has_rows = !(table.dropped || database.dropped || table.is_partitioned());
        let is_old = table.occupied_indexes().any(IndexDescriptor::has_prefix_keys);
        if !has_rows || !is_old || schema.temporary.is_some() {
            continue;
        }

        let id = db.increment(reserved::id_counter_key(), 1).await?.unsigned_abs();
        let details = JobDetails::RebuildKeys(RebuildKeys { table_id });
        let text = format!("rebuild the deferrable keys of {}.{}.{}", database.name, schema.name, table.name);
        let job = record::new_job(id, details, &text, table.owner, 0, now);
        let unclaimed = Job { state: JobState::Pending as i32, claim_expiration: Timestamp::ZERO, ..job };
        record::file(txn, &unclaimed).await?;
    }
    Ok(())
}

fn reader_at(db: &Db, at: Timestamp) -> Transaction {
    db.begin(TxnOptions { name: "rebuild of keys".to_owned(), start: Some(at), ..Default::default() })
}

impl JobKind for RebuildKeys {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::Index
    }

    fn awaited_users(&self) -> Users {
        Users::Writers
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (id, job_id) = (self.table_id, worker.job.id);
            while let Some(table) = worker.cx.table(id).await? {
                match successor(&table, job_id).map(IndexDescriptor::element_state) {
                    None if has_waited(worker, &table).await? => {}
                    None if !table.indexes.iter().any(IndexDescriptor::has_prefix_keys) => break,
                    None => {
                        let erect_if_unchanged = |stored: &mut TableDescriptor| {
                            if *stored == table {
                                erect(stored, job_id, KeyForm::Marked);
                            }
                        };
                        worker.step_table(id, erect_if_unchanged).await?
                    }
                    Some(ElementState::DeleteOnly) => {
                        worker.step_table(id, |table| let_writers_fill(table, job_id)).await?
                    }
                    Some(_) => Box::pin(complete(worker, self, table)).await?,
                }
            }
            Ok(())
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            // An errand may outlive its pass. It must not put the rows of that time into a later successor.
            let stored = rows::read(&reader_at(&cx.db, part.at), &[self.table_id]).await?.pop().flatten();
            let Some(Descriptor { kind: Some(DescriptorKind::Table(table)), .. }) = stored else {
                return Ok(());
            };
            let Some(fill) = fill_of(self.table_id, table, part.job)? else { return Ok(()) };
            fill_index::fill_in(cx, part, fill).await
        })
    }

    /// `prepare` has put each successor in its place.
    fn last_step(&self, _job_id: u64, _descriptors: &mut Descriptors) {}

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let remove = |all: &mut Descriptors| {
                let Some(table) = all.table(self.table_id) else { return };
                table.remove_scaffolds(|scaffold| scaffold.job_id == worker.job.id);
            };
            worker.step_without_wait(&self.objects(), remove).await?;
            Ok(TakenBack::Yes)
        })
    }
}

/// Waits for a job that works on the table or on its regions, if there is one.
async fn has_waited(worker: &Worker, table: &TableDescriptor) -> SqlResult<bool> {
    for other in record::jobs_of(table) {
        match record::read(&worker.cx.db, other).await?.map(|job| job.state()) {
            Some(JobState::Paused) => worker.waiting(&format!("job {other}"), sleep(LOOK_EVERY)).await,
            Some(state) if !state.has_ended() => worker.outwait_other(other).await?,
            _ => continue,
        }
        return Ok(true);
    }

    let changes_regions = table.primary.partitions.iter().any(|part| part.closed);
    if changes_regions {
        worker.waiting("a change of regions", sleep(LOOK_EVERY)).await;
    }
    Ok(changes_regions)
}

/// Fills the successor and puts it in its place. If it cannot hold the rows, one that takes duplicates replaces it.
async fn complete(worker: &Worker, kind: &RebuildKeys, table: TableDescriptor) -> SqlResult<()> {
    let (id, job_id, domiciles) = (kind.table_id, worker.job.id, table.primary.domiciles());
    let Some(index) = successor(&table, job_id).cloned() else { return Ok(()) };
    let Some(fill) = fill_of(id, table, job_id)? else { return Ok(()) };
    let is_next = |table: &TableDescriptor| successor(table, job_id).is_some_and(|next| next.id == index.id);

    let filled = async {
        everywhere(worker, kind, domiciles).await?;
        fill_index::check_over_regions(worker, id, &fill).await
    };
    match filled.await {
        Ok(()) => {
            let switch = |all: &mut Descriptors| {
                if let Some(table) = all.table(id).filter(|table| is_next(table)) {
                    promote(table, job_id);
                }
            };
            worker.step_as(Manner::Switch, &[id], switch).await
        }
        Err(error) if [SqlState::UNIQUE_VIOLATION, SqlState::EXCLUSION_VIOLATION].contains(&error.code()) => {
            report_duplicates(worker, &index).await?;
            let replace = |table: &mut TableDescriptor| {
                if is_next(table) {
                    table.remove_scaffolds(|scaffold| scaffold.job_id == job_id);
                    erect(table, job_id, KeyForm::Searched);
                }
            };
            worker.step_table(id, replace).await
        }
        Err(error) => Err(error),
    }
}

/// Names the index, and ends the pass that has failed. The keys themselves must stay in their region.
async fn report_duplicates(worker: &Worker, index: &IndexDescriptor) -> SqlResult<()> {
    let note = format!("; \"{}\" has duplicates", index.name);
    let reported = worker.update(|job| {
        record::end_pass(job, job.read_at);
        if !job.description.contains(&note) {
            job.description.push_str(&note);
        }
    });
    let job = reported.await?;

    tracing::warn!(
        job = job.id,
        index = %index.name,
        description = %job.description,
        "rows have the same key in a deferrable constraint and are kept: delete or change them, then run REINDEX"
    );
    errand::recall(&worker.cx, job.id).await
}

fn successor(table: &TableDescriptor, job_id: u64) -> Option<&IndexDescriptor> {
    table.scaffolds.iter().find(|scaffold| scaffold.job_id == job_id)?.indexes.first()
}

/// Adds a successor of the first old index.
fn erect(table: &mut TableDescriptor, job_id: u64, form: KeyForm) {
    let Some(old) = table.indexes.iter().find(|index| index.has_prefix_keys()) else { return };
    let index = IndexDescriptor {
        id: table.next_index_id,
        state: ElementState::DeleteOnly as i32,
        key_form: form as i32,
        // Nobody searches a successor for conflicts: the fill must pass those that there are.
        replaces: if form == KeyForm::Searched { old.id } else { 0 },
        ..old.clone()
    };
    table.next_index_id += 1;
    table.scaffolds.push(Scaffold { job_id, indexes: vec![index], ..Default::default() });
}

fn let_writers_fill(table: &mut TableDescriptor, job_id: u64) {
    let own = table.scaffolds.iter_mut().filter(|scaffold| scaffold.job_id == job_id);
    own.flat_map(|scaffold| &mut scaffold.indexes).for_each(|index| index.set_state(ElementState::WriteOnly));
}

/// The fill of the successor, by a descriptor that has it among its indexes.
fn fill_of(table_id: u32, mut table: TableDescriptor, job_id: u64) -> SqlResult<Option<Fill>> {
    let Some(index) = successor(&table, job_id).cloned() else { return Ok(None) };
    let index_id = index.id;
    table.indexes.push(index);
    Fill::of_indexes(&TableRef { id: table_id, version: 0, descriptor: Arc::new(table) }, &[index_id])
        .map(Some)
}

/// The successor takes the place of its index.
fn promote(table: &mut TableDescriptor, job_id: u64) {
    let Some(new) = successor(table, job_id).cloned() else { return };
    table.remove_scaffolds(|scaffold| scaffold.job_id == job_id);
    for index in table.indexes.iter_mut().filter(|index| index.oid == new.oid) {
        (index.id, index.key_form) = (new.id, new.key_form);
    }
}
