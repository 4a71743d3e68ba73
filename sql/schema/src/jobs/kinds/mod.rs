//! The kinds of jobs, each in a file, after the work on rows that they share.

pub(crate) mod compare_regions;
pub(crate) mod fill_index;
mod fill_column;
pub(crate) mod left_rows;
mod move_rows;
mod rewrite_rows;

pub(crate) mod validate;
mod column;
mod drop_index;
mod place_rows;
pub(crate) mod build_index;
mod foreign_key;
mod fit_rows;
mod replace_module;
mod region;
mod move_replicas;
mod rewrite_tables;
pub(crate) mod reshard;
mod convert_rows;
pub(crate) mod rebuild_keys;
mod build_copies;
mod service;

use super::kind::JobKind;
use catalog::job::{Job, JobDetails};
use tables::error::{SqlError, SqlResult};

pub fn kind_of(details: &JobDetails) -> &dyn JobKind {
    match details {
        JobDetails::BuildIndex(kind) => kind,
        JobDetails::AdvanceColumn(kind) => kind,
        JobDetails::Validate(kind) => kind,
        JobDetails::FitRows(kind) => kind,
        JobDetails::RebuildKeys(kind) => kind,
        JobDetails::DropIndex(kind) => kind,
        JobDetails::RewriteTables(kind) => kind,
        JobDetails::ReshardTables(kind) => kind,
        JobDetails::ConvertRows(kind) => kind,
        JobDetails::ChangeRegion(kind) => kind,
        JobDetails::PlaceRows(kind) => kind,
        JobDetails::ReplaceModule(kind) => kind,
        JobDetails::ValidateForeignKey(kind) => kind,
        JobDetails::BuildCopies(kind) => kind,
        JobDetails::MoveReplicas(kind) => kind,
        JobDetails::Service(kind) => kind,
    }
}

pub fn kind_of_job(job: &Job) -> SqlResult<&dyn JobKind> {
    let unknown =
        || SqlError::unsupported(format!("job {} is of a kind that this version does not know", job.id));
    job.details.as_ref().map(kind_of).ok_or_else(unknown)
}
