//! The standing job of an enabled subscription. It keeps a worker running in the subscription's region, and records its errors.
//!
//! The job ends by itself when the descriptor names another one, so a statement that is rolled back has nothing to undo.

use super::records::{self, Errors, Records, decode};
use super::state::Phase;
use super::status::region_of;
use super::worker::{self, Assignment};
use catalog::DatabaseDescriptor;
use catalog::job::{ServiceJob, ServiceKind};
use catalog::subscription::Subscription;
use futures::future::BoxFuture;
use kv::Bytes;
use prost::Message;
use router::server::Services;
use schema::{JobService, Report, ServiceWorker};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The pause after a transient error doubles until the worker makes progress.
const BACKOFF_FIRST: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// The state of the job, and the order of its remote task.
#[derive(Clone, Copy, PartialEq, Message)]
struct Order {
    #[prost(uint32, tag = "1")]
    database_id: u32,
    #[prost(uint32, tag = "2")]
    oid: u32,
    #[prost(uint64, tag = "3")]
    job_id: u64,
    /// REASSIGN OWNED keeps the job, and must not keep the remote task.
    #[prost(uint32, tag = "4")]
    owner: u32,
}

impl Order {
    /// Returns the order and the region that the descriptor asks for, if the subscription still has this job.
    fn wanted_by(self, database: &DatabaseDescriptor) -> Option<(Order, Option<String>)> {
        let own = database.subscriptions.iter().find(|own| own.job_id == self.job_id)?;
        Some((Order { owner: own.owner, ..self }, region_of(database, own)))
    }
}

pub fn details(database_id: u32, subscription: &Subscription) -> ServiceJob {
    let order = Order { database_id, oid: subscription.oid, ..Order::default() };
    ServiceJob {
        is_standing: true,
        state: order.encode_to_vec().into(),
        kind: ServiceKind::Subscription as i32,
    }
}

/// Does the jobs of subscriptions in one router.
pub struct Workers(pub Arc<Services>);

impl Workers {
    async fn supervise(&self, worker: &ServiceWorker) -> SqlResult<()> {
        let (job, report) = (worker.job(), worker.new_report());
        let state = job.service().map(|own| own.state.clone()).unwrap_or_default();
        let order = Order { job_id: job.id, ..decode::<Order>(state)? };
        loop {
            let catalog = self.0.catalog.refresh().await?;
            let wanted = catalog.database_by_id(order.database_id).and_then(|own| order.wanted_by(own));
            drop(catalog);
            let Some(wanted) = wanted else { return Ok(()) };

            let task = worker.ask(wanted.1.as_slice(), 0, wanted.0.encode_to_vec().into(), &report);
            let outdated = async {
                while self.is_wanted(&wanted) {
                    let note = report.note();
                    worker.set_trouble(if note.starts_with("waits for a router") {
                        note
                    } else {
                        String::new()
                    });
                    sleep(LOOK_EVERY).await;
                }
            };
            tokio::select! {
                done = task => return done.map(drop),
                () = outdated => {}
            }
        }
    }

    /// Goes by the catalog in memory.
    fn is_wanted(&self, task: &(Order, Option<String>)) -> bool {
        let Some(catalog) = self.0.catalog.cache().and_then(|cache| cache.current()) else { return true };
        catalog.database_by_id(task.0.database_id).and_then(|own| task.0.wanted_by(own)).as_ref()
            == Some(task)
    }

    /// Runs the worker until it fails for good or its job is replaced.
    async fn replicate(&self, order: Order, report: &Report) -> SqlResult<()> {
        let db = &self.0.db;
        let mut backoff = BACKOFF_FIRST;
        loop {
            let Some((records, assignment)) = self.assignment(order).await? else { return Ok(()) };
            let error: SqlError = {
                let recovery = async {
                    while self.clear_error_after_progress(records, order, report).await.is_err() {
                        sleep(BACKOFF_MAX).await;
                    }
                    backoff = BACKOFF_FIRST;
                    std::future::pending().await
                };
                let Err(error) = tokio::select! {
                    stopped = worker::run(&self.0, &assignment, report) => stopped,
                    never = recovery => never,
                };
                error
            };

            // The previous worker normally has the slot for a moment longer.
            let is_slot_busy = error.code() == SqlState::OBJECT_IN_USE;
            if !is_slot_busy || backoff == BACKOFF_MAX {
                let is_final = !is_slot_busy && !error.is_transient();
                let is_copying =
                    records.read(db).await?.0.tables.iter().any(|table| table.phase() != Phase::Ready);
                let note = |errors: &mut Errors| {
                    (errors.last, errors.is_final) = (Some(with_hint(&error)), is_final);
                    *(if is_copying { &mut errors.while_copying } else { &mut errors.while_applying }) += 1;
                };
                if !records.change_errors(db, order.job_id, &note).await? {
                    return Ok(());
                }

                let subscription = &assignment.subscription.name;
                tracing::warn!(
                    subscription,
                    is_final,
                    error = error.0.message,
                    "a subscription's worker has stopped"
                );
                if is_final {
                    return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, with_hint(&error)));
                }
            }
            sleep(backoff).await;
            backoff = BACKOFF_MAX.min(backoff * 2);
        }
    }

    async fn assignment(&self, order: Order) -> SqlResult<Option<(Records, Assignment)>> {
        let (db, Order { database_id, oid, job_id, .. }) = (&self.0.db, order);
        let Some((database, subscription)) = records::committed(db, database_id, oid).await? else {
            return Ok(None);
        };
        let (records, own) = (Records::of(&database, &subscription), &subscription);
        let source =
            db.transact(Default::default(), |txn| async move { records.config(&txn, own).await }).await?;

        // This comes after the password's read, which could otherwise belong to a newer connection string.
        let is_current = subscription.job_id == job_id && records.read(db).await?.1.job_id == job_id;
        let assignment =
            Assignment { database_id, domicile: records.progress.domicile, subscription, source };
        Ok(is_current.then_some((records, assignment)))
    }

    async fn clear_error_after_progress(
        &self,
        records: Records,
        order: Order,
        report: &Report,
    ) -> SqlResult<()> {
        let (db, mut first) = (&self.0.db, None);
        loop {
            let (progress, errors, _) = records.read(db).await?;
            if errors.last.is_none() {
                return std::future::pending().await;
            }
            let mark = (progress.position, progress.source_micros, report.rows_done());
            if *first.get_or_insert(mark) != mark {
                let clear = |errors: &mut Errors| (errors.last, errors.is_final) = (None, false);
                return records.change_errors(db, order.job_id, &clear).await.map(drop);
            }
            sleep(LOOK_EVERY).await;
        }
    }
}

fn with_hint(error: &SqlError) -> String {
    match &error.0.hint {
        Some(hint) => format!("{}. {hint}", error.0.message),
        None => error.0.message.clone(),
    }
}

impl JobService for Workers {
    fn run<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(self.supervise(worker))
    }

    /// Applied changes stay, and the next job continues after them.
    fn take_back<'a>(&'a self, _: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async { Ok(()) })
    }

    fn work<'a>(&'a self, order: Bytes, report: &'a Report) -> BoxFuture<'a, SqlResult<Bytes>> {
        Box::pin(async move { self.replicate(decode(order)?, report).await.map(|()| Bytes::new()) })
    }
}
