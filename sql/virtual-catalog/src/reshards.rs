//! `meridian_catalog.reshards`: a row for each table that is being resharded, or whose last reshard a job still tells of.

use super::cluster::micros;
use super::definition::{Rows, row};
use catalog::TableDescriptor;
use catalog::job::{Job, JobState};
use catalog::reshard::{Checksum, Goal, ReshardedTable};
use catalog::rewrite::RewriteStage;
use datum::Datum;
use kv::Timestamp;
use tables::SessionCatalog;

/// Only the end of a stage shows as 1: the rows left are an estimate.
const UNFINISHED_SHARE_MAX: f64 = 0.99;

/// Where the reshard of one table stands.
#[derive(Debug, PartialEq)]
struct Standing {
    stage: &'static str,
    state: &'static str,
    /// Of the stage, from 0 to 1.
    progress: f64,
    is_switched: bool,
}

/// `jobs` are all jobs of reshards.
pub(super) fn reshards(rows: &mut Rows<'_>, catalog: &SessionCatalog, mut jobs: Vec<Job>) {
    jobs.sort_by_key(|job| std::cmp::Reverse((job.created, job.id)));
    let snapshot = &catalog.snapshot;
    for (database_id, database) in snapshot.databases() {
        for (id, table) in snapshot.tables(database_id) {
            let Some((reshard_id, keys)) = latest(id, table, &jobs) else { continue };
            let is_of_it =
                |job: &&Job| job.reshard().is_some_and(|own| own.id_of_reshard(job.id) == reshard_id);
            let mut own_jobs = jobs.iter().filter(is_of_it);

            // The jobs were read after the catalog, and may be ahead of it.
            let job = own_jobs.clone().find(|job| table.reshard().is_none() || table.is_resharded_by(job.id));
            let Some(standing) = standing(id, table, job) else { continue };
            let compared = own_jobs.find_map(|job| job.reshard()?.comparison_of(id));
            let (old, new) = compared.as_ref().map(|own| (&own.old, &own.new)).unzip();

            rows.owners.push(table.owner);
            row!(rows, {
                database: &database.name, schema_name: snapshot.schema_name(table.schema_id).unwrap_or_default(),
                table_name: &table.name, table_id: id, reshard_id: bigint(reshard_id),
                old_key: text(&keys.old_key), new_key: text(&keys.new_key),
                in_force: if standing.is_switched { "new" } else { "old" },
                stage: standing.stage, state: standing.state, progress: Datum::Float8(standing.progress),
                job_id: job.map(|job| bigint(job.id)), seconds_left: job.and_then(Job::seconds_left).map(bigint),
                waiting_for: job.and_then(|job| text(&job.waiting_for)),
                error: job.and_then(|job| text(&job.error)), error_code: job.and_then(|job| text(&job.error_code)),
                switched_at: table.reshard().and_then(|own| time(own.switched_at)),
                compared_at: compared.as_ref().and_then(|own| time(own.at)),
                old_rows: old.map(|own| bigint(own.rows)), new_rows: new.map(|own| bigint(own.rows)),
                old_checksum: old.and_then(hexadecimal), new_checksum: new.and_then(hexadecimal),
            });
        }
    }
}

/// The id and the keys of a table's open reshard, or else of the last one. `jobs` begin with the newest.
fn latest(id: u32, table: &TableDescriptor, jobs: &[Job]) -> Option<(u64, ReshardedTable)> {
    if let Some(reshard) = table.reshard() {
        return Some((reshard.id, ReshardedTable::of(id, reshard)));
    }
    jobs.iter().find_map(|job| {
        let details = job.reshard()?;
        Some((details.id_of_reshard(job.id), details.tables.iter().find(|own| own.id == id)?.clone()))
    })
}

/// `job` is the latest of the reshard. `None`: the catalog does not show yet what that job has done.
fn standing(id: u32, table: &TableDescriptor, job: Option<&Job>) -> Option<Standing> {
    let Some(reshard) = table.reshard() else { return without_second_shape(job?) };
    let is_switched = reshard.is_switched;
    let rest = if is_switched { "reversible" } else { "switch" };
    let running = job.filter(|_| table.running_rewrite().is_some());
    let Some((job, details)) = running.and_then(|job| Some((job, job.reshard()?))) else {
        return Some(Standing { stage: rest, state: "resting", progress: 1.0, is_switched });
    };

    let done = job.rows_done.saturating_sub(details.rows_before_pass) as f64;
    let share =
        job.rows_left.map_or(0.0, |left| (done / (done + left as f64).max(1.0)).min(UNFINISHED_SHARE_MAX));
    let is_filled = table.rewrite_stage() == Some(RewriteStage::Filled);
    let (stage, progress) = match details.filled_table_id {
        filled if !is_filled => ("fill", if filled == id { share } else { 0.0 }),
        1.. => ("fill", 1.0),
        0 if !is_switched && !details.goal().goes_back() && !details.is_verified => ("verify", share),
        0 => (rest, 1.0),
    };
    let state = if job.state().has_ended() { JobState::Running } else { job.state() };
    Some(Standing { stage, state: state.name(), progress, is_switched })
}

fn without_second_shape(job: &Job) -> Option<Standing> {
    let details = job.reshard()?;
    let (stage, state) = match (job.state(), details.goal()) {
        (JobState::Succeeded, Goal::Complete) => ("complete", JobState::Succeeded),
        (JobState::Succeeded, Goal::Cancel) => ("abandoned", JobState::Cancelled),
        (
            state
            @ (JobState::Failed | JobState::Cancelled | JobState::CancelRequested | JobState::Reverting),
            _,
        ) if details.begins() => ("abandoned", state),
        (state, _) if state.has_ended() => return None,
        // It is about to give the table its second shape, or has just taken one away.
        (state, Goal::Complete) if details.is_verified || details.was_switched => ("complete", state),
        (state, Goal::Cancel) => ("abandoned", state),
        (state, _) => ("fill", state),
    };
    let progress = if stage == "fill" { 0.0 } else { 1.0 };
    Some(Standing { stage, state: state.name(), progress, is_switched: stage == "complete" })
}

fn text(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn time(at: Timestamp) -> Option<Datum> {
    (!at.is_zero()).then(|| Datum::Timestamptz(micros(at)))
}

fn bigint(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn hexadecimal(checksum: &Checksum) -> Option<String> {
    checksum.sum.map(|sum| format!("{sum:016x}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::job::JobDetails;
    use catalog::reshard::{Reshard, ReshardTables, Side};

    const TABLE: u32 = 100;

    fn shown(table: &TableDescriptor, job: &Job) -> String {
        let Standing { stage, state, progress, .. } = standing(TABLE, table, Some(job)).unwrap();
        format!("{stage} {state} {progress}")
    }

    #[test]
    fn the_stage_follows_from_the_descriptor_and_the_job() {
        let mut table = TableDescriptor::default();
        table.begin_reshard(table.clone(), Reshard { id: 7, ..Default::default() });
        let details = ReshardTables { goal: Goal::Complete as i32, ..Default::default() };
        let mut job = Job { id: 7, details: Some(JobDetails::ReshardTables(details)), ..Default::default() };
        job.set_state(JobState::Running);
        assert_eq!(shown(&table, &job), "fill running 0");

        (job.rows_done, job.rows_left, job.reshard_mut().unwrap().filled_table_id) = (25, Some(75), TABLE);
        assert_eq!(shown(&table, &job), "fill running 0.25");
        table.rewrite.as_mut().unwrap().set_stage(RewriteStage::Filled);
        assert_eq!(shown(&table, &job), "fill running 1");

        let details = job.reshard_mut().unwrap();
        (details.filled_table_id, details.rows_before_pass) = (0, 100);
        job.rows_done = 175;
        assert_eq!(shown(&table, &job), "verify running 0.5");
        job.reshard_mut().unwrap().is_verified = true;
        assert_eq!(shown(&table, &job), "switch running 1");

        table.switch_to(Side::New);
        table.job_ids.clear();
        assert_eq!(shown(&table, &job), "reversible resting 1");

        table.rewrite = None;
        job.set_state(JobState::Succeeded);
        assert_eq!(shown(&table, &job), "complete succeeded 1");
        job.set_state(JobState::Failed);
        assert_eq!(shown(&table, &job), "abandoned failed 1");
    }
}
