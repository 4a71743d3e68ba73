//! Jobs whose work a service above this crate does, such as backups: what the service implements, and what it may call.
//!
//! ```text
//! the job's worker                      /system/errand               a router of the region
//! JobService::run -> ask(regions, slot) ---> order  ---------------> JobService::work
//!                                       <--- progress, note, answer <--
//! ```
//! The framework keeps the claim, follows PAUSE and CANCEL JOB, and begins `run` anew at any router after a crash. Orders, answers, notes
//! and the messages of errors lie in all regions, so they hold nothing of any row.

use super::claim::{self, Claim, Claimable};
use super::progress::{self, Count, Meter, Progress};
use super::throttle::Throttle;
use super::{errand_row, failure, record};
use catalog::job::{Errand, Job, JobDetails, JobState};
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId, Key, Timestamp};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use txn::history::{self, Hold};
use txn::{Db, Hindered, Transaction};

/// The pauses between two looks at an errand.
const LOOK_FIRST: Duration = Duration::from_millis(50);
const LOOK_MAX: Duration = Duration::from_millis(500);
/// The routers of a region have so long to notice an errand before the report says that it waits for them.
const PATIENCE: Duration = Duration::from_secs(5);

/// Does the jobs of one `ServiceKind`. Each future may be dropped at any point, and its work begun again, here or elsewhere. A
/// router that has lost its claim may be at work for some seconds more.
pub trait JobService: Send + Sync {
    /// Goes on from the job's state. `Ok` is the job's success. After an error of class 08, 40, 53 or 57 it is called again, and any
    /// other fails the job.
    fn run<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>>;

    /// Undoes a job that has failed or is cancelled, when none of its errands is at work any more. `run` may have done all its work
    /// before the job was cancelled. After an error it is called again.
    fn take_back<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>>;

    /// Does one order of `ServiceWorker::ask`, and returns the answer.
    fn work<'a>(&'a self, order: Bytes, report: &'a Report) -> BoxFuture<'a, SqlResult<Bytes>>;

    /// Whether this router claims the service's jobs and remote tasks. If not, it leaves them to other routers.
    fn takes_work(&self) -> bool {
        true
    }

    /// Whether the service keeps a continuous log of this database.
    fn logs<'a>(&'a self, _database: &'a str) -> BoxFuture<'a, SqlResult<bool>> {
        Box::pin(async { Ok(false) })
    }

    /// Has those logs copy the rows that a job has put on standby. With the job's age it waits for them, for a time that follows from it.
    fn copy_ahead<'a>(
        &'a self,
        _job_id: u64,
        _database: &'a str,
        _age: Option<Duration>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// How far the work on an order is. Clones share it.
#[derive(Clone, Default)]
pub struct Report {
    pub(super) meter: Meter,
    note: Arc<Mutex<String>>,
    /// For a reader of changes, whose waits then show in this report.
    pub hindered: Hindered,
}

impl Report {
    pub fn advance(&self, rows: u64) {
        self.meter.lock().advance(rows);
    }

    pub fn set_left(&self, rows: u64) {
        self.meter.lock().left = Some(rows);
    }

    pub fn rows_done(&self) -> u64 {
        self.meter.lock().done
    }

    /// Says what the work waits for; empty: nothing.
    pub fn set_note(&self, note: String) {
        *self.note.lock() = note;
    }

    pub fn note(&self) -> String {
        self.hindered
            .get()
            .map_or_else(|| self.note.lock().clone(), |hindrance| format!("waits for {hindrance}"))
    }

    /// Returns a throttle for the work's bulk writes, whose waits show in this report.
    pub fn throttle(&self, db: &Db) -> Throttle {
        Throttle::new(db, self.meter.clone())
    }

    pub(super) fn write(&self, errand: &mut Errand) {
        let Count { done, left, waiting_for } = self.meter.lock().clone();
        (errand.rows_done, errand.rows_left) = (done, left);
        errand.note = if waiting_for.is_empty() { self.note() } else { format!("waits for {waiting_for}") };
    }
}

/// A service's job that this router has claimed, for one call of `run` or `take_back`.
pub struct ServiceWorker {
    pub(super) db: Db,
    pub(super) service: Arc<dyn JobService>,
    pub(super) router_id: u64,
    pub(super) region: String,
    /// Cancelled when the router stops.
    pub(super) stopped: CancellationToken,
    pub(super) claim: Arc<Claim<Job>>,
    pub(super) progress: Arc<Mutex<Progress>>,
    /// In which the call has begun.
    pub(super) state: JobState,
}

impl ServiceWorker {
    /// The row as it was last read or written.
    pub fn job(&self) -> Job {
        self.claim.seen()
    }

    /// Replaces `ServiceJob::state`.
    ///
    /// # Errors
    /// 40001: another router has the job.
    pub async fn save(&self, state: Bytes) -> SqlResult<()> {
        self.update(|job| {
            if let Some(JobDetails::Service(service)) = &mut job.details {
                service.state.clone_from(&state);
            }
        })
        .await
    }

    async fn update(&self, change: impl Fn(&mut Job)) -> SqlResult<()> {
        self.claim.update(change).await?.map(drop).ok_or_else(|| record::taken_over(self.job().id))
    }

    /// Lets SHOW JOBS name a wait that an operator may have to end, as the job's error too; empty: it is over.
    pub fn set_trouble(&self, text: String) {
        self.progress.lock().trouble = text;
    }

    /// Lets SHOW JOBS name an ordinary wait until the next call; empty: it is over.
    pub fn set_waiting_for(&self, what: String) {
        self.progress.lock().waiting_for = what;
    }

    /// Lets SHOW JOBS name an ordinary wait while it lasts.
    pub async fn waiting<T>(&self, what: &str, wait: impl Future<Output = T>) -> T {
        progress::waiting(&self.progress, what, wait).await
    }

    /// A report that counts towards the job's progress.
    pub fn new_report(&self) -> Report {
        Report { meter: self.progress.lock().new_meter(), ..Report::default() }
    }

    /// Makes `txn` commit before anybody takes the job over, pauses it or takes it back, or else not at all.
    ///
    /// # Errors
    /// 40001: that has happened already.
    pub async fn secure(&self, txn: &Transaction) -> SqlResult<()> {
        let id = self.job().id;
        record::read_fence(txn, id).await?;
        match record::read(&self.db, id).await?.filter(|row| row.claimed_by == self.router_id) {
            Some(row) if row.state() == self.state => Ok(()),
            Some(row) => Err(failure::try_again(format!("job {id} is {}", row.state().name()))),
            None => Err(record::taken_over(id)),
        }
    }

    /// Keeps domiciles and the catalog readable from `at` on, until the job has ended or `at` is older than `age_max`. It replaces the
    /// job's earlier hold, which is how a hold moves up.
    ///
    /// # Errors
    /// 55000: `at` is that old already.
    pub async fn hold(&self, domiciles: &[DomicileId], at: Timestamp, age_max: Duration) -> SqlResult<()> {
        let job = self.job();
        let hold = Hold {
            owner: job.hold_owner(),
            domicile_ids: domiciles.iter().map(|domicile| domicile.0).collect(),
            at,
            age_max_ns: u64::try_from(age_max.as_nanos()).unwrap_or(u64::MAX),
        };
        if self.db.clock().now().to_timestamp() >= hold.expiry() {
            let (id, seconds) = (job.id, age_max.as_secs());
            let text = format!(
                "job {id} has fallen more than {seconds} s behind, and old versions are no longer kept for it"
            );
            let error = SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text);
            return Err(error.with_hint("Remove what has held it back, and begin anew."));
        }

        if !job.has_hold {
            self.update(|job| job.has_hold = true).await?;
        }
        Ok(history::place(&self.db, &hold).await?)
    }

    /// Has `JobService::work` done by a router of any of `regions`, or by this one if there are none. It waits for as long as they have
    /// no router, and the `report` says so.
    ///
    /// A slot of a list of regions has one order at a time. The next worker that asks the same joins the errand that is under way. Another order,
    /// or dropping the future, recalls it.
    ///
    /// # Errors
    /// That of the work, with only its code and message if another router has done it.
    pub async fn ask(
        &self,
        regions: &[String],
        slot: u32,
        order: Bytes,
        report: &Report,
    ) -> SqlResult<Bytes> {
        if regions.is_empty() {
            return self.service.work(order, report).await;
        }

        let (job_id, service) = (self.job().id, self.job().service().map_or(0, |own| own.kind));
        let trace = runtime::trace::Parent::current().to_message();
        let wanted = Errand {
            job_id,
            domicile_id: slot,
            order: Some(order.clone()),
            trace,
            service,
            ..Default::default()
        };
        let (key, wanted) = errand_row::addressed_to(regions, wanted, self.db.clock().now().to_timestamp());

        // An earlier worker in another region may have filed an errand.
        if regions.contains(&self.region) {
            let filed: Option<Errand> = claim::read_row(&self.db, key.clone()).await?;
            if !filed.as_ref().is_some_and(|errand| errand_row::is_for(errand, &wanted)) {
                if filed.is_some() {
                    claim::delete_rows(&self.db, std::slice::from_ref(&key)).await?;
                }
                return self.service.work(order, report).await;
            }
        }

        let mut recall = Recall { worker: self, errand: Some((key.clone(), wanted.clone())) };
        let done = self.await_errand(regions, &key, &wanted, report).await?;
        claim::delete_rows(&self.db, std::slice::from_ref(&key)).await?;
        recall.errand.take();

        if done.error_code.is_empty() {
            Ok(done.answer)
        } else {
            Err(failure::recorded(&done.error_code, &done.error))
        }
    }

    /// Returns the errand when it is done, and shows its progress in `report` meanwhile.
    async fn await_errand(
        &self,
        regions: &[String],
        key: &Key,
        wanted: &Errand,
        report: &Report,
    ) -> SqlResult<Errand> {
        let (done_before, begun, mut pause) = (report.rows_done(), Instant::now(), LOOK_FIRST);
        loop {
            match errand_row::look(&self.db, key, wanted).await {
                Ok(errand) => {
                    *report.meter.lock() = Count {
                        done: done_before + errand.rows_done,
                        left: errand.rows_left,
                        ..Default::default()
                    };
                    let is_unattended = !errand.done && errand.is_free(self.db.clock().now().to_timestamp());
                    report.set_note(match is_unattended && begun.elapsed() > PATIENCE {
                        true => format!("waits for a router in {}", regions.join(" or ")),
                        false => errand.note.clone(),
                    });
                    if errand.done {
                        return Ok(errand);
                    }
                }
                // The errand goes on meanwhile, and an error would recall it.
                Err(error) if error.is_transient() => {
                    report.set_note(format!("tries again: {}", failure::without_values(&error)));
                }
                Err(error) => return Err(error),
            }
            sleep(pause).await;
            pause = LOOK_MAX.min(pause * 2);
        }
    }
}

/// Recalls an errand whose answer nobody waits for any more, unless another router has the job and may join it.
struct Recall<'a> {
    worker: &'a ServiceWorker,
    errand: Option<(Key, Errand)>,
}

impl Drop for Recall<'_> {
    fn drop(&mut self) {
        let ServiceWorker { db, router_id, stopped, .. } = self.worker;
        let (Some((key, wanted)), Ok(runtime)) = (self.errand.take(), tokio::runtime::Handle::try_current())
        else {
            return;
        };

        let (db, router_id) = (db.clone(), *router_id);
        runtime.spawn(stopped.clone().run_until_cancelled_owned(async move {
            if let Err(error) = recall(&db, router_id, &key, &wanted).await {
                tracing::debug!(job = wanted.job_id, code = %error.code(), "an errand goes on that nobody waits for");
            }
        }));
    }
}

async fn recall(db: &Db, router_id: u64, key: &Key, wanted: &Errand) -> SqlResult<()> {
    if record::read(db, wanted.job_id).await?.is_none_or(|job| job.claimed_by != router_id) {
        return Ok(());
    }

    let recall = |errand: &mut Errand| errand.recalled |= errand.order == wanted.order;
    claim::change_row(db, key, None, recall).await.map(drop)
}
