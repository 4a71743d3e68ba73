//! Tells for whom a schema change waits, and breaks the deadlocks that the lock tables cannot see.

use super::holder::Lease;
use super::message::User;
use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::{Context, Poll};
use tables::activity::Survey;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;
use tokio::time::{Duration, Instant, sleep, sleep_until, timeout};

/// How often a schema change says for whom it waits.
pub const REPORT_EVERY: Duration = Duration::from_secs(10);
/// Sessions that one report names.
const NAMED_MAX: usize = 10;
/// The pause between two searches for a deadlock doubles from the first of these to the second.
const SEARCH_PAUSE_MIN: Duration = Duration::from_millis(40);
const SEARCH_PAUSE_MAX: Duration = Duration::from_secs(1);
/// How often within its `lock_timeout` a client looks whether its job is still held up.
/// The wait is only sampled, so a brief one can trip a `lock_timeout` below `SEARCH_PAUSE_MIN` plus a round trip.
pub(crate) const LOOKS_PER_TIMEOUT: u32 = 8;

/// What the waits of one statement show to its session. A statement and its job may wait at the same time.
#[derive(Default)]
pub struct StatementWaits {
    shown: Mutex<Shown>,
    session: AtomicWaker,
    /// Each wait holds a clone while it gives notices.
    reporting: Arc<()>,
    /// Each wait behind a fence holds a clone.
    fenced: Arc<()>,
}

#[derive(Default)]
struct Shown {
    pids_by_wait: BTreeMap<u64, BTreeSet<i32>>,
    last_wait: u64,
    notice: Option<SqlError>,
    noticed: Option<Instant>,
}

impl StatementWaits {
    /// The sessions for whose transactions the statement waits, besides the holders of locks.
    pub fn blocking_pids(&self) -> Vec<i32> {
        self.shown.lock().pids_by_wait.values().flatten().copied().collect()
    }

    /// Whether a wait is under way that gives notices.
    pub fn is_reporting(&self) -> bool {
        Arc::strong_count(&self.reporting) > 1
    }

    /// Whether the statement waits behind the fence of a schema change.
    pub fn is_fenced(&self) -> bool {
        Arc::strong_count(&self.fenced) > 1
    }

    pub fn poll_notice(&self, cx: &Context<'_>) -> Poll<SqlError> {
        self.session.register(cx.waker());
        self.shown.lock().notice.take().map_or(Poll::Pending, Poll::Ready)
    }

    /// Keeps a notice, unless another wait of the statement has just given one.
    fn offer(&self, notice: SqlError) {
        let mut shown = self.shown.lock();
        if shown.noticed.is_none_or(|at| at.elapsed() > REPORT_EVERY / 2) {
            (shown.notice, shown.noticed) = (Some(notice), Some(Instant::now()));
            self.session.wake();
        }
    }
}

/// On whose behalf a change waits. The default has no client, and only logs.
#[derive(Clone, Default)]
pub struct Waiter {
    pub(super) lease: Option<Arc<Lease>>,
    pub(super) pid: i32,
    /// The number of the client's transaction, which is never waited for.
    pub(crate) own: u64,
    pub(super) lock_timeout: Option<Duration>,
    pub(crate) waits: Arc<StatementWaits>,
}

impl Waiter {
    /// The same client, for a wait that must not fail: after a commit, or while a change is taken back.
    #[must_use]
    pub fn without_timeout(&self) -> Waiter {
        Waiter { lock_timeout: None, ..self.clone() }
    }

    /// The same client, with `limit` as its `lock_timeout` if that is shorter.
    #[must_use]
    pub fn at_most(&self, limit: Option<Duration>) -> Waiter {
        Waiter { lock_timeout: self.lock_timeout.into_iter().chain(limit).min(), ..self.clone() }
    }

    /// Whether the client's router has made the table, and knows of no rows in it.
    pub(crate) fn expects_empty(&self, id: u32) -> bool {
        self.lease.as_ref().is_some_and(|lease| lease.state.lock().registry.last_writes.is_likely_empty(id))
    }

    pub(crate) fn has_client(&self) -> bool {
        self.pid != 0
    }

    pub fn lock_timeout(&self) -> Option<Duration> {
        self.lock_timeout
    }

    /// Runs `work` for at most the client's `lock_timeout`.
    ///
    /// # Errors
    /// 55P03, or that of `work`.
    pub async fn within_lock_timeout<T>(&self, work: impl Future<Output = SqlResult<T>>) -> SqlResult<T> {
        let Some(limit) = self.lock_timeout else { return work.await };
        timeout(limit, work).await.unwrap_or_else(|_| {
            Err(SqlError::new(SqlState::LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout"))
        })
    }

    /// Waits until a fence is `lifted`. The schema change can see this wait, and so detect a deadlock.
    ///
    /// # Errors
    /// 55P03.
    pub async fn behind_fence(&self, lifted: impl Future<Output = ()>) -> SqlResult<()> {
        let _fenced = self.waits.fenced.clone();
        self.within_lock_timeout(futures::FutureExt::map(lifted, Ok)).await
    }

    /// Returns 55P03 once other transactions have held up the client's job for its `lock_timeout`. The job's work does not count.
    pub async fn held_up_too_long(&self) -> SqlError {
        if self.lock_timeout.is_none() {
            return std::future::pending().await;
        }

        loop {
            sleep(SEARCH_PAUSE_MIN).await;
            let held_up = async {
                while !self.waits.blocking_pids().is_empty() {
                    sleep(SEARCH_PAUSE_MIN).await;
                }
                Ok(())
            };
            if let Err(error) = self.within_lock_timeout(held_up).await
                && !self.waits.blocking_pids().is_empty()
            {
                return error;
            }
        }
    }

    /// Reports the holders while the client's transaction waits in `work` for the lock on `what`.
    pub async fn behind_lock<T>(&self, what: &str, work: impl Future<Output = T>) -> T {
        match &self.lease {
            Some(lease) => Wait::new(lease, self, format!("the lock on {what}")).during(work).await,
            None => work.await,
        }
    }

    /// As `behind_lock`, for long work that may meet the locks of other writers in a table.
    pub(crate) async fn behind_writers<T>(&self, table: &str, work: impl Future<Output = T>) -> T {
        let Some(lease) = &self.lease else { return work.await };
        Wait::amid_work(lease, self, format!("a row of table \"{table}\"")).during(work).await
    }
}

impl Lease {
    /// Logs whose locks keep the session `pid` waiting, if any do, and gives a notice of it. Its statement has run for `so_far`.
    pub fn report_blockers(&self, pid: i32, so_far: Duration) -> BoxFuture<'_, Option<SqlError>> {
        Box::pin(async move {
            let survey = self.routers.get()?.survey().await;
            let (waiter, needed) =
                (Waiter { pid, ..Default::default() }, "a lock that the statement needs".to_owned());
            let whom = Wait::amid_work(self, &waiter, needed).describe(&survey)?;

            let seconds = so_far.as_secs();
            tracing::warn!(pid, seconds, waits_for = whom, "a schema change waits");
            Some(SqlError::notice(format!("the statement has run for {seconds} s, and waits for {whom}")))
        })
    }
}

/// One wait, which may have several phases.
pub struct Wait<'a> {
    lease: &'a Lease,
    pub waiter: &'a Waiter,
    number: u64,
    /// What it waits for while it knows no user.
    otherwise: String,
    /// Work goes on while nobody holds it up, and that is not reported.
    is_amid_work: bool,
    /// The client also waits for whoever holds up a job in these tables.
    pub job_tables: &'a [u32],
    started: Instant,
    reported: Mutex<Instant>,
    users: Mutex<Vec<User>>,
    job_blockers: Mutex<BTreeSet<i32>>,
}

impl<'a> Wait<'a> {
    pub fn new(lease: &'a Lease, waiter: &'a Waiter, otherwise: String) -> Wait<'a> {
        let (mut shown, started) = (waiter.waits.shown.lock(), Instant::now());
        shown.last_wait += 1;
        Wait {
            lease,
            waiter,
            number: shown.last_wait,
            otherwise,
            is_amid_work: false,
            job_tables: &[],
            started,
            reported: Mutex::new(started),
            users: Mutex::default(),
            job_blockers: Mutex::default(),
        }
    }

    /// The waits of long work, which needs what others may be holding.
    pub fn amid_work(lease: &'a Lease, waiter: &'a Waiter, needed: String) -> Wait<'a> {
        let mut wait = Wait::new(lease, waiter, needed);
        wait.is_amid_work = true;
        wait
    }

    /// A wait for the answers of routers, and for the users that they name.
    pub fn for_routers(lease: &'a Lease, waiter: &'a Waiter) -> Wait<'a> {
        Wait::new(lease, waiter, "a router that does not answer, until its lease ends".to_owned())
    }

    pub fn set_users(&self, users: Vec<User>) {
        *self.users.lock() = users;
        self.show();
    }

    fn show(&self) {
        let mut pids = self.job_blockers.lock().clone();
        pids.extend(self.users.lock().iter().map(|user| user.pid));
        self.waiter.waits.shown.lock().pids_by_wait.insert(self.number, pids);
    }

    /// Reports and searches for deadlocks while `work` runs.
    pub async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            done = work => done,
            never = self.report_forever() => never,
            never = self.search_forever() => never,
        }
    }

    async fn search_forever<T>(&self) -> T {
        let mut pause = SEARCH_PAUSE_MIN;
        loop {
            // Those who hold up a job count against `lock_timeout` until the next search.
            let limit = self.waiter.lock_timeout.filter(|_| !self.job_blockers.lock().is_empty());
            sleep(limit.map_or(pause, |limit| (limit / LOOKS_PER_TIMEOUT).clamp(SEARCH_PAUSE_MIN, pause)))
                .await;

            let may_be_stuck = limit.is_some()
                || !self.users.lock().is_empty()
                || !self.job_tables.is_empty() && pause == SEARCH_PAUSE_MAX;
            pause = (pause * 2).min(SEARCH_PAUSE_MAX);
            let Some(routers) = self.lease.routers.get().filter(|_| may_be_stuck && self.waiter.pid != 0)
            else {
                continue;
            };

            let survey = routers.survey().await;
            *self.job_blockers.lock() = survey.pids_blocking_jobs(self.job_tables);
            self.show();

            let still_blocking = self.waiter.waits.blocking_pids();
            let mut victims = survey.deadlock_victims(self.waiter.pid);
            victims.retain(|victim| still_blocking.contains(&victim.pid));
            futures::future::join_all(victims.into_iter().map(|victim| routers.abort(victim))).await;
        }
    }

    async fn report_forever<T>(&self) -> T {
        let _reporting = self.waiter.waits.reporting.clone();
        loop {
            let due = *self.reported.lock() + REPORT_EVERY;
            sleep_until(due).await;
            let began = Instant::now();
            let survey = match self.lease.routers.get() {
                Some(routers) => routers.survey().await,
                None => Survey::default(),
            };
            *self.reported.lock() = began;

            let Some(whom) = self.describe(&survey) else { continue };
            let seconds = self.started.elapsed().as_secs();
            tracing::warn!(pid = self.waiter.pid, seconds, waits_for = whom, "a schema change waits");
            let text = format!("the schema change has waited {seconds} s for {whom}");
            self.waiter.waits.offer(SqlError::notice(text));
        }
    }

    /// `None`: the change works, and waits for nobody.
    fn describe(&self, survey: &Survey) -> Option<String> {
        let session = |pid| match survey.with_pid(pid) {
            _ if pid == 0 => "a transaction without a session (see pg_prepared_xacts)".to_owned(),
            [b] => format!("process {pid} (user \"{}\", application \"{}\")", b.user, b.application_name),
            _ => format!("process {pid}"),
        };
        let user = |user: &User| format!("{}, which uses {}", session(user.pid), self.name(user.object_id));
        let holder = |pid| format!("{}, which holds {}", session(pid), self.otherwise);

        let mut named: Vec<_> = self.users.lock().iter().take(NAMED_MAX).map(user).collect();
        if named.is_empty() {
            named.extend(survey.blocking_pids(self.waiter.pid).into_iter().take(NAMED_MAX).map(holder));
        }
        match named.is_empty() {
            true => (!self.is_amid_work).then(|| self.otherwise.clone()),
            false => Some(named.join("; ")),
        }
    }

    fn name(&self, id: u32) -> String {
        let catalog = self.lease.cache.current();
        match catalog.as_ref().and_then(|catalog| catalog.loaded(id)).map(|entry| &entry.object) {
            Some(Object::Table(table)) => format!("table \"{}\"", table.name),
            Some(Object::Sequence(sequence)) => format!("sequence \"{}\"", sequence.name),
            Some(Object::Database(database)) => format!("database \"{}\"", database.name),
            Some(Object::PolicyModule(module)) => format!("policy module \"{}\"", module.descriptor.name),
            Some(Object::Routine(routine)) => format!("{} \"{}\"", routine.kind().name(), routine.name),
            _ => format!("object {id}"),
        }
    }
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        self.waiter.waits.shown.lock().pids_by_wait.remove(&self.number);
    }
}
