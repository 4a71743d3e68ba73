//! The job that checks a foreign key over the stored rows.
//!
//! It begins when every router enforces the constraint. A new child table needs it too: until then a router that has not heard of
//! the table may delete a parent.

use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pages::PageWork;
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{failure, pass, record};
use crate::publish::Users;
use crate::rows;
use catalog::DescriptorKind;
use catalog::job::ValidateForeignKey;
use datum::EvalContext;
use futures::future::BoxFuture;
use kv::reply::Row;
use kv::{DomicileId, Timestamp};
use std::sync::Arc;
use tables::compiled::foreign_key::{Link, Links, Scope, verify_rows};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, TxnOptions};

impl JobKind for ValidateForeignKey {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        if self.skips_rows { RowWork::None } else { RowWork::Read }
    }

    /// The writers of the parent must know the constraint too.
    fn last_step_objects<'a>(&'a self, cx: &'a Context, _job_id: u64) -> BoxFuture<'a, SqlResult<Vec<u32>>> {
        Box::pin(async move {
            let child = cx.table(self.table_id).await?;
            let parent = child.and_then(|child| Some(child.foreign_key(self.constraint_oid)?.parent_id));
            Ok(parent.into_iter().filter(|id| *id != self.table_id).chain([self.table_id]).collect())
        })
    }

    /// The commit that added a NOT VALID constraint has waited for the writers that did not enforce it.
    fn awaited_users(&self) -> Users {
        if self.is_new { Users::Writers } else { Users::None }
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let cx = &worker.cx;
            let ids = self.last_step_objects(cx, worker.job.id).await?;
            for id in &ids {
                finish_rewrite(worker, *id).await?;
            }

            let Some(link) = link(cx.cache.with_objects(&ids).await?, self)? else { return Ok(()) };
            must_be_built(&link)?;
            if self.skips_rows {
                return Ok(());
            }

            end_outdated_pass(worker, &link).await?;
            everywhere(worker, self, link.child.domiciles()).await?;

            let catalog = cx.cache.with_objects(&ids).await?;
            for read in [&link.child.codec.table, &link.parent.codec.table] {
                let now = catalog.table(read.id).map(|table| table.descriptor);
                if now.is_some_and(|now| {
                    now.running_rewrite().is_some() || now.primary.id != read.descriptor.primary.id
                }) {
                    let text = format!("table \"{}\" was rewritten during the check", read.descriptor.name);
                    return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
                }
            }
            Ok(())
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move { check_in(cx, cx.cache.with_objects(&self.objects()).await?, part, self).await })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let Some(table) = descriptors.table(self.table_id).filter(|_| !self.skips_rows) else { return };
        if let Some(key) = table.foreign_keys.iter_mut().find(|key| key.oid == self.constraint_oid) {
            key.not_valid = false;
        }
        forget_job(table, job_id);
    }

    /// Takes away a constraint that came with the job or has lost what it refers to. Any other stays, NOT VALID.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let (ids, oid) = (self.objects(), self.constraint_oid);
            let stays = !self.is_new && link(worker.cx.cache.with_objects(&ids).await?, self).is_ok();
            let undo = |all: &mut Descriptors| {
                let Some(table) = all.table(self.table_id) else { return };
                table.foreign_keys.retain(|key| stays || key.oid != oid);
                table
                    .foreign_keys
                    .iter_mut()
                    .filter(|key| key.oid == oid)
                    .for_each(|key| key.not_valid = true);
                forget_job(table, worker.job.id);
            };
            worker.step_without_wait(&ids, undo).await?;
            Ok(TakenBack::Yes)
        })
    }
}

/// Asks for a later attempt while another job adds what the constraint needs. Jobs that routers have adopted run in any order.
fn must_be_built(link: &Link) -> SqlResult<()> {
    let columns = &link.child.codec.descriptor().columns;
    let text = if !link.has_parent_index() {
        format!("the unique index of table \"{}\" is still being built", link.parent.name())
    } else if link.child.positions.iter().any(|at| !columns[*at].is_public()) {
        format!("a column of table \"{}\" is still being added", link.child.name())
    } else {
        return Ok(());
    };
    Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text))
}

/// Gives up an interrupted pass if a table has got another primary index since: that one has no rows at the time of the pass.
async fn end_outdated_pass(worker: &Worker, link: &Link) -> SqlResult<()> {
    let read_at = worker.job.read_at;
    if read_at.is_zero() {
        return Ok(());
    }

    let past = worker.cx.db.begin(TxnOptions { start: Some(read_at), ..Default::default() });
    for now in [&link.child.codec.table, &link.parent.codec.table] {
        // A descriptor that cannot be read any more proves nothing.
        let then = rows::read(&past, &[now.id]).await.ok().and_then(|mut found| found.pop()??.kind);
        if !matches!(then, Some(DescriptorKind::Table(then)) if then.primary.id == now.descriptor.primary.id)
        {
            worker.update(|job| record::end_pass(job, read_at)).await?;
        }
    }
    Ok(())
}

/// Waits for the rewrite of a table, whether it succeeds or not: the rows that count are those of the shape that remains.
async fn finish_rewrite(worker: &Worker, table_id: u32) -> SqlResult<()> {
    let table = worker.cx.table(table_id).await?;
    let Some(rewrite) = table.as_ref().and_then(|table| table.running_rewrite()) else { return Ok(()) };

    // Its own client hears how it has ended, and the next attempt sees whether it has.
    worker.outwait_other(rewrite.job_id).await?;
    Err(failure::try_again(format!("job {} has to end first", rewrite.job_id)))
}

/// Checks the rows of one domicile by a given catalog.
///
/// # Errors
/// 23503; 42830 if a column or the unique constraint that came with the foreign key was taken back; others of the store.
pub async fn check_in(
    cx: &Context,
    catalog: Arc<CatalogSnapshot>,
    part: &Part,
    details: &ValidateForeignKey,
) -> SqlResult<()> {
    let Some(link) = link(catalog.clone(), details)? else { return Ok(()) };

    // Parents are read as of now, when the indexes of this catalog are complete.
    let txn = part.reader(&cx.db, cx.now());
    let eval = EvalContext { enums: catalog.enums(), ..EvalContext::default() };
    let scope = Scope { links: Links::new(catalog), txn, eval, role_id: part.owner_role };

    let work = Validation { scope, link: link.clone(), domicile: part.domicile };
    pass::run_in(cx, part, link.child.codec.primary(), Arc::new(work)).await
}

/// `None`: the constraint was dropped.
fn link(catalog: Arc<CatalogSnapshot>, details: &ValidateForeignKey) -> SqlResult<Option<Arc<Link>>> {
    let Some(table) = catalog.table(details.table_id) else { return Ok(None) };
    let Some(key) = table.descriptor.foreign_key(details.constraint_oid) else { return Ok(None) };

    let has_key = |link: &Arc<Link>| link.parent.codec.descriptor().indexes_serving(key).next().is_some();
    let link = Links::new(catalog).get(table.id, key.oid)?.filter(has_key);
    link.map(Some).ok_or_else(|| {
        let text = format!(
            "a column or unique constraint that foreign key constraint \"{}\" needs could not be added",
            key.name
        );
        SqlError::new(SqlState::INVALID_FOREIGN_KEY, text)
    })
}

struct Validation {
    scope: Scope,
    link: Arc<Link>,
    domicile: DomicileId,
}

impl PageWork for Validation {
    fn page(self: Arc<Self>, _: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        let rows: Vec<_> = rows.into_iter().map(|row| (row.key, row.value)).collect();
        Box::pin(async move { verify_rows(&self.scope, &self.link, self.domicile, &rows).await })
    }
}
