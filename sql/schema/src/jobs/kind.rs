//! What the framework asks of each kind of job.

use super::context::Context;
use super::pass::Part;
use super::step::Descriptors;
use super::worker::Worker;
use crate::publish::{Manner, Users};
use catalog::TableDescriptor;
use futures::future::BoxFuture;
use tables::error::SqlResult;

/// What a job does with stored rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowWork {
    None,
    Read,
    /// It writes an index entry for each.
    Index,
    /// It may write each anew.
    Rewrite,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TakenBack {
    Yes,
    /// Clients may have seen the change, so it was completed instead.
    TooLate,
}

/// A kind of job, implemented on its parameters. A worker may stop at any point, and the next one begins again with `prepare` or
/// `take_back`. So every method finds out from the descriptors what is left to do.
///
/// `async_trait` is deliberately absent: see docs/internals/async.md.
pub trait JobKind: Send + Sync {
    /// The objects that its statement has named.
    fn objects(&self) -> Vec<u32>;

    fn row_work(&self) -> RowWork;

    /// All objects that its steps change, as far as the catalog shows them now.
    fn last_step_objects<'a>(&'a self, _cx: &'a Context, _job_id: u64) -> BoxFuture<'a, SqlResult<Vec<u32>>> {
        Box::pin(async move { Ok(self.objects()) })
    }

    /// Those who must have left the older versions of these objects before `prepare` begins.
    fn awaited_users(&self) -> Users {
        Users::All
    }

    /// Takes the steps before the last one, and goes over the rows by `everywhere`.
    fn prepare<'a>(&'a self, _worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move { Ok(()) })
    }

    /// Does the present pass with the rows of one domicile, at a router that may read them.
    fn work_in<'a>(&'a self, _cx: &'a Context, _part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move { Ok(()) })
    }

    /// Makes the change final.
    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors);

    /// How a detached job publishes its last step.
    fn last_step_manner(&self) -> Manner {
        Manner::Announce
    }

    /// What a detached job has to do after its last step. Without it, that step's commit ends the job.
    fn clean_up<'a>(&'a self, _worker: &'a Worker) -> Option<BoxFuture<'a, SqlResult<()>>> {
        None
    }

    /// Undoes the steps so far. Users of the version before the newest may still be there.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>>;
}

/// Removes a job from a table's descriptor, so that later changes do not wait for it.
pub fn forget_job(table: &mut TableDescriptor, job_id: u64) {
    table.job_ids.retain(|id| *id != job_id);
    table.unproven_not_null.retain(|_, id| *id != job_id);
    table.residency_change.take_if(|change| change.job_id == job_id);
    if table.standby_job_id == job_id {
        table.standby_job_id = 0;
    }
}
