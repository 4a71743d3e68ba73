//! The job that checks a foreign key over the stored rows.
//!
//! It begins when every router enforces the constraint. A new child table needs it too: until then a router that has not heard of
//! the table may delete a parent.

use super::pass::{self, PageWork, Part};
use super::store::KvCatalogStore;
use super::{errands, jobs, steps};
use crate::seam::CatalogStore;
use catalog::TableDescriptor;
use catalog::job::{Job, ValidateForeignKey};
use datum::EvalContext;
use futures::future::BoxFuture;
use kv::{DomicileId, Timestamp, reply::Row};
use std::sync::Arc;
use tables::compiled::foreign_key::{Link, Links, Scope, verify_rows};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, TxnOptions};

/// # Errors
/// 23503; 42830 if a column or the unique constraint that came with the foreign key was taken back; others of the store.
pub async fn run(store: &Arc<KvCatalogStore>, job: &Job, details: &ValidateForeignKey) -> SqlResult<()> {
    finish_rewrites(store, details).await?;
    let Some(link) = link(store.refresh().await?, details)? else { return Ok(()) };
    must_be_built(&link)?;
    if details.skips_rows {
        return Ok(());
    }

    end_outdated_pass(store, job, &link).await?;
    errands::everywhere(store, job, link.child.domiciles()).await?;
    let catalog = store.refresh().await?;
    for read in [&link.child.codec.table, &link.parent.codec.table] {
        let now = catalog.table(read.id).map(|table| table.descriptor);
        if now.is_some_and(|now| now.rewrite.is_some() || now.primary.id != read.descriptor.primary.id) {
            let text = format!("table \"{}\" was rewritten during the check", read.descriptor.name);
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }
    }
    steps::last_step(store, details.table_id, job.id, mark(details.constraint_oid, Rows::Valid)).await
}

/// Asks for a later attempt while another job adds what the constraint needs. Jobs that routers have adopted run in any order.
fn must_be_built(link: &Link) -> SqlResult<()> {
    let columns = &link.child.codec.descriptor().columns;
    let text = if !link.parent.is_point() {
        format!("the unique index of table \"{}\" is still being built", link.parent.name())
    } else if link.child.positions.iter().any(|at| !columns[*at].is_public()) {
        format!("a column of table \"{}\" is still being added", link.child.name())
    } else {
        return Ok(());
    };
    Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text))
}

/// Gives up an interrupted pass if a table has got another primary index since: that one has no rows at the time of the pass.
async fn end_outdated_pass(store: &KvCatalogStore, job: &Job, link: &Link) -> SqlResult<()> {
    if job.read_at.is_zero() {
        return Ok(());
    }

    // A catalog that cannot be read any more proves nothing.
    let past = store.at(job.read_at).await.ok();
    let is_unchanged = [&link.child.codec.table, &link.parent.codec.table].iter().all(|now| {
        let then = past.as_ref().and_then(|past| past.table(now.id));
        then.is_some_and(|then| then.descriptor.primary.id == now.descriptor.primary.id)
    });
    if is_unchanged {
        return Ok(());
    }
    jobs::end_pass(&store.db, job.id, job.read_at, None).await
}

/// Waits for rewrites of the two tables: the rows that count are those of the shapes that remain.
async fn finish_rewrites(store: &Arc<KvCatalogStore>, details: &ValidateForeignKey) -> SqlResult<()> {
    let catalog = store.refresh().await?;
    let child = catalog.table(details.table_id);
    let parent_id =
        child.and_then(|child| Some(child.descriptor.foreign_key(details.constraint_oid)?.parent_id));
    for table_id in [Some(details.table_id), parent_id].into_iter().flatten() {
        super::rewrite_tables::finish(store, table_id).await?;
    }
    Ok(())
}

/// Checks the rows of one domicile.
///
/// # Errors
/// As `run`.
pub async fn run_in(
    store: &KvCatalogStore,
    job: &Job,
    part: Part,
    details: &ValidateForeignKey,
) -> SqlResult<()> {
    check_in(store, store.refresh().await?, job, part, details).await
}

/// As `run_in`, by a given catalog.
///
/// # Errors
/// As `run`.
pub async fn check_in(
    store: &KvCatalogStore,
    catalog: Arc<CatalogSnapshot>,
    job: &Job,
    part: Part,
    details: &ValidateForeignKey,
) -> SqlResult<()> {
    let Some(link) = link(catalog.clone(), details)? else { return Ok(()) };

    // Parents are read as of now, when the indexes of this catalog are complete.
    let now = store.db.clock().now().to_timestamp();
    let txn =
        store.db.begin(TxnOptions { name: "foreign key".to_owned(), start: Some(now), ..Default::default() });
    let eval = EvalContext { enums: catalog.enums().clone(), ..EvalContext::default() };
    let scope = Scope { links: Links::new(catalog), txn, eval, role_id: job.owner_role };

    let work = Validation { scope, link: link.clone(), domicile: part.domicile };
    pass::run_in(&store.db, part, link.child.codec.primary(), Arc::new(work)).await
}

/// Takes away a constraint that came with the job or has lost what it refers to. Any other stays, NOT VALID.
///
/// # Errors
/// Of the store.
pub async fn revert(store: &Arc<KvCatalogStore>, details: &ValidateForeignKey) -> SqlResult<()> {
    let oid = details.constraint_oid;
    if !details.is_new && link(store.refresh().await?, details).is_ok() {
        return steps::step(store, details.table_id, mark(oid, Rows::NotValid)).await;
    }
    steps::step(store, details.table_id, move |table| {
        table.foreign_keys.extract_if(.., |key| key.oid == oid).count() > 0
    })
    .await
}

/// `None`: the constraint was dropped.
fn link(catalog: Arc<CatalogSnapshot>, details: &ValidateForeignKey) -> SqlResult<Option<Arc<Link>>> {
    let Some(table) = catalog.table(details.table_id) else { return Ok(None) };
    let Some(key) = table.descriptor.foreign_key(details.constraint_oid) else { return Ok(None) };

    let has_key = |link: &Arc<Link>| {
        link.parent.codec.descriptor().key_indexes(&key.parent_column_ids).next().is_some()
    };
    let link = Links::new(catalog).get(table.id, key.oid)?.filter(has_key);
    link.map(Some).ok_or_else(|| {
        let text = format!(
            "a column or unique constraint that foreign key constraint \"{}\" needs could not be added",
            key.name
        );
        SqlError::new(SqlState::INVALID_FOREIGN_KEY, text)
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Rows {
    Valid,
    NotValid,
}

fn mark(oid: u32, rows: Rows) -> impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone {
    let not_valid = rows == Rows::NotValid;
    move |table| {
        let key = table.foreign_keys.iter_mut().find(|key| key.oid == oid && key.not_valid != not_valid);
        key.map(|key| key.not_valid = not_valid).is_some()
    }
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
