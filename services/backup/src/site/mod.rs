//! The work at a site: all that touches a bucket or a row. It runs in a router of the site's region, and every task may be repeated.
//!
//! ```text
//! survey    which moments a bucket can restore
//! ledger    copies, reads and deletes the entries of the erasure ledger
//! write     layers and roots
//! expire    deletes the backups that are no longer needed
//! stored    the backups that lead to one moment: their catalog, and the check of their files
//! counters  chooses the values of restored sequences
//! origin    reads a domicile's rows from a backup, or from the source of a clone
//! reference hashes the columns of a foreign key
//! eraser    repeats erasures on the rows that origin reads
//! search    finds the rows that erasures concern
//! fill      ingests the rows of a domicile
//! compare   checks restored rows against their indexes, and against their originals
//! ```

mod survey;
mod ledger;
mod write;
mod expire;
mod stored;
mod counters;
mod origin;
mod reference;
mod eraser;
mod search;
mod fill;
mod compare;

pub use eraser::child_keys;
pub use ledger::{ENTRIES_MAX, REFERENCES_MAX, too_many};

use crate::context::Context;
use crate::failure::of_bucket;
use crate::order::{Answer, Expected, Order, Task};
use futures::future::BoxFuture;
use schema::Report;
use tables::error::{SqlError, SqlResult};

/// Carries an order out.
pub fn work<'a>(cx: &'a Context, order: &'a Order, report: &'a Report) -> BoxFuture<'a, SqlResult<Answer>> {
    Box::pin(async move {
        let task =
            order.task.as_ref().ok_or_else(|| SqlError::unsupported("this order needs a later release"))?;
        let work: BoxFuture<'_, SqlResult<Answer>> = match task {
            Task::Survey(asked) => Box::pin(survey::survey(cx, order, *asked)),
            Task::Inspect(moment) => Box::pin(survey::inspect(cx, order, *moment)),
            Task::FindSeries(expected) => Box::pin(survey::find_series(cx, order, expected)),
            Task::DeleteSeries(expected) => Box::pin(delete_series(cx, order, expected)),
            Task::Write(step) => Box::pin(write::write(cx, order, step, report)),
            Task::CopyStandby(asked) => Box::pin(write::copy_standby(cx, order, asked, report)),
            Task::Commit(commit) => Box::pin(write::commit(cx, order, commit, report)),
            Task::Expire(asked) => Box::pin(expire::expire(cx, order, asked)),
            Task::ReadCatalog(asked) => Box::pin(stored::read_catalog(cx, order, asked)),
            Task::Verify(asked) => Box::pin(stored::verify(cx, order, *asked, report)),
            Task::Measure(part) => Box::pin(stored::measure(cx, order, part)),
            Task::Fill(part) => Box::pin(fill::fill(cx, order, part, report)),
            Task::Copy(part) => Box::pin(fill::copy(cx, order, part, report)),
            Task::ReadLedger(scope) => Box::pin(ledger::read_hashes(cx, order, *scope)),
            Task::ExpireLedger(scope) => Box::pin(ledger::expire(cx, order, *scope)),
            Task::FindErased(part) => Box::pin(search::find_erased(cx, order, part)),
            Task::FindReferences(part) => Box::pin(search::find_references(cx, order, part)),
            Task::Check(asked) => Box::pin(compare::check(cx, order, asked, report)),
            Task::Compare(part) => Box::pin(compare::compare(cx, order, part, report)),
        };

        match work.await {
            Err(error) if error.is_collected() => Ok(Answer { is_collected: true, ..Default::default() }),
            done => done,
        }
    })
}

async fn delete_series(cx: &Context, order: &Order, expected: &Expected) -> SqlResult<Answer> {
    cx.require_folder(&order.site, expected).await?;
    let files = cx.series(&order.site, &order.series).await?.delete_all().await.map_err(of_bucket)?;
    Ok(Answer { files, ..Default::default() })
}
