//! Keeps a router's lease while sessions use the catalog, and answers the questions of other routers.

use super::message::{Answer, Mark, Question};
use super::registry::Registry;
use super::roster::{self, Member};
use super::{lock_rows, mailbox, promise};
use crate::cache::CatalogCache;
use async_trait::async_trait;
use catalog::Feature;
use catalog::locks::{LockKind, LockTag, Modes};
use futures::future::BoxFuture;
use kv::{Bytes, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use runtime::beat;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use tables::activity::{Backend, Survey};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use tokio::sync::{Mutex as AsyncMutex, MutexGuard, Notify};
use tokio::time::{Duration, Instant, sleep, timeout, timeout_at};
use txn::{Db, Deadline};

/// How long a lease holds, and so how long a dead router delays schema changes.
const LEASE_NS: u64 = 10_000_000_000;
const RENEW_BEFORE_NS: u64 = 5_000_000_000;
/// While sessions have locks, which they lose with the lease. It then outlasts a change of leaseholder.
const RENEW_LOCKS_BEFORE_NS: u64 = 9_000_000_000;
/// No statement begins under a lease that ends sooner.
const GOOD_NS: u64 = 1_000_000_000;
/// How often a statement tries to get a lease that has not already run out when it is granted.
pub(super) const RENEWALS_MAX: usize = 8;
/// How long an answer waits for the catalog that its question names. Other questions queue behind it.
const CATCH_UP_WAIT: Duration = Duration::from_millis(20);
/// Under promises nobody announces a change, and one often follows another: for so long a router polls more often.
const CHANGES_FOLLOW: Duration = Duration::from_secs(10);
const POLLS_MEANWHILE: u32 = 10;
/// How often a router looks whether an old promise is still used.
const RETIRED_POLL: Duration = Duration::from_millis(10);
/// How often a router looks for members whose lease has been over for as long.
const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// The way to the routers of the cluster.
#[async_trait]
pub trait Routers: Send + Sync {
    /// Has another router's `Lease::answer_encoded` answer. `None`: it was not reached within seconds.
    async fn ask(&self, router_id: u64, question: Bytes) -> Option<Bytes>;

    async fn survey(&self) -> Survey;

    /// Fails the statement that a survey has shown, as the victim of a deadlock.
    async fn abort(&self, victim: &Backend);
}

/// An unbroken time on the roster, or one promise. A transaction keeps the term in which it began.
pub(super) struct Term {
    /// The version of a promise.
    promised: Option<u64>,
    pub deadline: Deadline,
}

impl Term {
    pub fn expiration(&self) -> Timestamp {
        self.deadline.get()
    }
}

#[derive(Default)]
pub(super) struct State {
    pub term: Option<Arc<Term>>,
    pub registry: Registry,
    /// The roster as it was last read.
    pub members: Vec<Member>,
    /// Wakes the sessions that have or want advisory or table locks, by the number of their locker.
    pub lockers: BTreeMap<u64, Arc<Notify>>,
    /// The roster tells of prepared transactions, so this router may have prepared one.
    pub has_prepared: bool,
    /// When a waiter of this router has last asked whether a prepared transaction has ended.
    pub prepared_asked: BTreeMap<Member, Instant>,
    last_locker: u64,
    /// Promises that are withdrawn when their last transaction ends.
    retired: Vec<Arc<Term>>,
    last_used: Timestamp,
    /// When this router has learnt that the upgrade is finished, and that no router has a promise any more.
    pub promises_ended: Option<Timestamp>,
    /// Since the last renewal, a catalog was handed out without a lease.
    was_standing_still: bool,
}

impl State {
    fn replace_term(&mut self, term: Option<Arc<Term>>) {
        let old = std::mem::replace(&mut self.term, term);
        old.iter().for_each(|old| old.deadline.make_final());
        self.retired.extend(old.filter(|old| old.promised.is_some()));
    }
}

/// A router's right to go by its cached catalog.
pub struct Lease {
    pub(crate) db: Db,
    pub(crate) cache: Arc<CatalogCache>,
    pub(super) me: Member,
    pub(crate) routers: OnceLock<Arc<dyn Routers>>,
    pub(super) state: Mutex<State>,
    /// A fence may have ended.
    pub(super) lifted: Notify,
    /// Another router waits for this one to catch up.
    behind: Notify,
    /// Held while the rows of the lease are written.
    writing: AsyncMutex<()>,
    /// A wall time above all commits that this router, or an earlier process of it, has acknowledged to clients.
    acknowledged_ns: AtomicU64,
}

/// The version to promise for a catalog; `None` once routers join the roster instead.
fn to_promise(catalog: &CatalogSnapshot) -> Option<u64> {
    (!catalog.cluster_version.allows(Feature::IndependentChanges)).then_some(catalog.version)
}

pub(super) fn renewals_too_slow() -> SqlError {
    let text = format!("the router's catalog lease has expired during each of {RENEWALS_MAX} renewals");
    SqlError::new(SqlState::CANNOT_CONNECT_NOW, text)
        .with_hint("Check the load and the clock of this router, or connect to another one.")
}

impl Lease {
    /// Holds nothing until `refresh`; `run` keeps it then.
    pub fn new(db: Db, cache: Arc<CatalogCache>, router_id: u64) -> Arc<Lease> {
        Arc::new(Lease {
            me: Member { router_id, incarnation: db.entropy().below(u64::MAX) },
            acknowledged_ns: AtomicU64::new(db.clock().now().wall_ns),
            db,
            cache,
            routers: OnceLock::new(),
            state: Mutex::default(),
            lifted: Notify::new(),
            behind: Notify::new(),
            writing: AsyncMutex::new(()),
        })
    }

    /// Without this, all questions go through mailboxes.
    pub fn connect(&self, routers: Arc<dyn Routers>) {
        self.routers.get_or_init(|| routers);
    }

    /// Call it before a client hears of a commit at `at`.
    pub fn note_acknowledged(&self, at: Timestamp) {
        self.acknowledged_ns.fetch_max(at.wall_ns + 1, SeqCst);
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.db.clock().now().to_timestamp()
    }

    /// The cached catalog, if the lease is good for a while.
    pub fn current(&self) -> Option<Arc<CatalogSnapshot>> {
        let now = self.now();
        let mut state = self.state.lock();
        state.last_used = now;

        let term = state.term.as_ref().filter(|term| now.add_ns(GOOD_NS) < term.expiration())?;
        self.cache.current().filter(|catalog| to_promise(catalog).is_some() == term.promised.is_some())
    }

    /// The newest catalog, under a lease.
    ///
    /// # Errors
    /// The system domicile cannot be reached.
    pub async fn refresh(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        self.cache.refresh().await?;
        for _ in 0..RENEWALS_MAX {
            match self.current() {
                Some(catalog) => return Ok(catalog),
                None => self.renew(&self.writing.lock().await).await?,
            }
        }
        self.current().ok_or_else(renewals_too_slow)
    }

    /// As `refresh`. While the system domicile stands still it gives the last catalog instead, without a lease, and the time up to
    /// which that is known to be complete. It serves for log-ins and for reads of the past; see `stands_still`.
    ///
    /// # Errors
    /// The system domicile cannot be reached, and may go on elsewhere.
    pub async fn refresh_or_last(&self) -> SqlResult<(Arc<CatalogSnapshot>, Timestamp)> {
        match self.refresh().await {
            Err(error) if kv_client::route::names_system_standstill(&error.0.message) => {
                let last = Box::pin(self.cache.last_closed()).await.map_err(|_| error)?;
                self.state.lock().was_standing_still = true;
                Ok(last)
            }
            leased => Ok((leased?, Timestamp::MAX)),
        }
    }

    /// Whether sessions may have a catalog without a lease. A statement of the present must then `refresh` before it uses objects.
    pub fn stands_still(&self) -> bool {
        let was_standing_still = self.state.lock().was_standing_still;
        was_standing_still && self.current().is_none()
    }

    /// The objects that are being switched. Another router may have acknowledged that to its client already.
    pub fn fenced_ids(&self) -> Vec<u32> {
        self.state.lock().registry.fenced_ids().collect()
    }

    /// Notes new tables, which are likely to be empty when their indexes follow.
    pub(crate) fn note_made(&self, ids: &[u32]) {
        let last_writes = &mut self.state.lock().registry.last_writes;
        ids.iter().for_each(|id| last_writes.note_made(*id));
    }

    /// Notes that a table has rows after all.
    pub(crate) fn note_filled(&self, id: u32) {
        self.state.lock().registry.last_writes.note_filled(id);
    }

    /// Keeps the present term until the number is taken out of `State::lockers`.
    pub(super) fn add_locker(&self, served: &Arc<Notify>) -> Option<(Arc<Term>, u64)> {
        let state = &mut *self.state.lock();
        let term = state.term.clone()?;
        state.last_locker += 1;
        state.lockers.insert(state.last_locker, served.clone());
        Some((term, state.last_locker))
    }

    /// Reads in which modes a table is locked or wanted, and drops what its mark says beyond that.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn check_mark(&self, table_id: u32) -> SqlResult<Modes> {
        let count = self.state.lock().registry.marks.count();
        let modes = lock_rows::read(&self.db, LockTag::table(table_id)).await?.modes();
        // The mark may have kept statements from a table that a prepared transaction has changed since.
        self.cache.refresh().await?;
        self.state.lock().registry.marks.narrow(Mark { table_id, modes }, count);
        Ok(modes)
    }

    /// Marks the tables that were locked before this router joined.
    async fn load_marks(&self) -> SqlResult<()> {
        for queue in lock_rows::find(&self.db, 0, LockKind::Table, |_| true).await? {
            if let Some(table_id) = queue.tag.table_id() {
                self.state.lock().registry.marks.add(Mark { table_id, modes: queue.modes() });
            }
        }
        Ok(())
    }

    /// Waits for the transactions that began before the upgrade was finished: their routers need not be on the roster.
    pub(crate) async fn outwait_promises(&self) -> SqlResult<()> {
        if self.state.lock().promises_ended.is_none() {
            promise::wait_for_older(&self.db, u64::MAX).await?;
            let now = self.now();
            self.state.lock().promises_ended = Some(now);
        }
        Ok(())
    }

    /// Takes or prolongs the lease if that is due. It writes first and catches up then, so no change falls between the two.
    async fn renew(&self, _writing: &MutexGuard<'_, ()>) -> SqlResult<()> {
        let promised = match self.cache.current() {
            Some(known) => to_promise(&known),
            None => to_promise(&*self.cache.refresh().await?),
        };
        let mut term = self.state.lock().term.clone().filter(|term| term.promised == promised);
        let before_ns =
            if self.state.lock().lockers.is_empty() { RENEW_BEFORE_NS } else { RENEW_LOCKS_BEFORE_NS };
        if term.as_ref().is_some_and(|term| self.now().add_ns(before_ns) < term.expiration()) {
            return Ok(());
        }

        let expiration = self.now().add_ns(LEASE_NS);
        if let Some(version) = promised {
            promise::make(&self.db, self.me.router_id, version, expiration).await?;
        } else if term.is_none() || !roster::renew(&self.db, self.me, expiration).await? {
            // The old term must be gone before the row is back, or a later renewal would prolong it.
            term = None;
            self.state.lock().replace_term(None);
            roster::join(&self.db, self.me, expiration).await?;
            Box::pin(self.load_marks()).await?;
        }
        let newest = to_promise(&*self.cache.refresh().await?);

        let new = Arc::new(Term { promised, deadline: Deadline::new(expiration) });
        self.state.lock().was_standing_still = false;
        match term {
            Some(term) if newest == promised => term.deadline.extend(expiration),
            _ if newest.is_some() == promised.is_some() => self.state.lock().replace_term(Some(new)),
            // The upgrade was finished meanwhile.
            _ => self.state.lock().retired.push(new),
        }
        Ok(())
    }

    /// Gives the lease up unless a transaction needs it, so that no change waits for this router.
    ///
    /// # Errors
    /// The system domicile cannot be written. The lease then ends by itself.
    pub fn release(&self) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            let writing = self.writing.lock().await;
            {
                let mut state = self.state.lock();
                if state.registry.has_transactions() || !state.lockers.is_empty() || state.term.is_none() {
                    return Ok(());
                }
                state.replace_term(None);
                state.members.clear();
            }
            roster::remove(&self.db, self.me, Timestamp::MAX).await?;
            self.withdraw_unused(&writing).await
        })
    }

    async fn withdraw_unused(&self, _writing: &MutexGuard<'_, ()>) -> SqlResult<()> {
        let unused: Vec<u64> = {
            let State { term, retired, registry, .. } = &mut *self.state.lock();
            if registry.has_commit_in_doubt() {
                return Ok(());
            }
            let ended: Vec<_> = retired.extract_if(.., |term| Arc::strong_count(term) == 1).collect();
            let is_kept = |version| retired.iter().chain(&*term).any(|kept| kept.promised == Some(version));
            ended.iter().filter_map(|term| term.promised).filter(|version| !is_kept(*version)).collect()
        };

        for version in unused {
            promise::withdraw(&self.db, self.me.router_id, version).await?;
        }
        Ok(())
    }

    /// Keeps lease and catalog fresh until nobody has used them for `idle_after`. Never ends.
    pub async fn run(&self, poll: Duration, idle_after: Duration) {
        tokio::join!(self.keep_forever(poll, idle_after), self.poll_forever(poll), self.sweep_forever());
    }

    /// A router without a lease has nothing to keep fresh, and leaves out every other poll.
    fn pause_between(&self, polls: Duration) -> Duration {
        if self.state.lock().term.is_some() { polls } else { 2 * polls }
    }

    async fn keep_forever(&self, poll: Duration, idle_after: Duration) {
        let mut versions = self.cache.versions();
        loop {
            let has_retired = !self.state.lock().retired.is_empty();
            let pause = if has_retired { RETIRED_POLL } else { self.pause_between(poll) };
            let _ = timeout_at(beat::after(pause), versions.changed()).await;
            if let Err(error) = self.keep(idle_after).await {
                tracing::warn!(error = %error.0.message, "the lease on the catalog could not be kept");
                sleep(poll).await;
            }
        }
    }

    async fn keep(&self, idle_after: Duration) -> SqlResult<()> {
        let last_used = self.state.lock().last_used;
        if last_used.add_ns(idle_after.as_nanos() as u64) < self.now() {
            self.release().await?;
        }

        let writing = self.writing.lock().await;
        if self.state.lock().term.is_some() {
            self.renew(&writing).await?;
        }
        self.withdraw_unused(&writing).await
    }

    /// Takes dead routers off the roster where no change does. Each router looks at those that follow it, up to a live one.
    async fn sweep_forever(&self) {
        loop {
            sleep(SWEEP_EVERY).await;
            let mut members = self.state.lock().members.clone();
            let Some(own) = members.iter().position(|member| *member == self.me) else { continue };
            members.rotate_left(own);
            if let Err(error) = Box::pin(self.sweep_locks(&members)).await {
                tracing::debug!(error = %error.0.message, "ended locks could not be swept up");
            }

            let limit = self.now().saturating_sub_ns(SWEEP_EVERY.as_nanos() as u64);
            for member in &members[1..] {
                if !roster::remove(&self.db, *member, limit).await.unwrap_or(false) {
                    break;
                }
            }
        }
    }

    /// Drops the marks that no statement has met. The least of the routers also drops the locks of those that are gone.
    async fn sweep_locks(&self, members: &[Member]) -> SqlResult<()> {
        let marked = self.state.lock().registry.marks.table_ids();
        for table_id in marked {
            self.check_mark(table_id).await?;
        }
        if members.iter().min() != Some(&self.me) {
            return Ok(());
        }

        let mut domicile_ids = BTreeSet::from([0]);
        if let Some(catalog) = self.cache.current() {
            domicile_ids.extend(catalog.databases().map(|(_, database)| database.advisory_domicile_id()));
        }
        // A region that is down must not keep the others from being swept.
        let mut outcome = Ok(());
        for domicile_id in domicile_ids {
            let swept = lock_rows::sweep(&self.db, domicile_id, members).await;
            outcome = outcome.and(swept);
        }
        outcome
    }

    /// The `LockTag::domicile_id` of a database's advisory locks, by the newest committed catalog that this router knows.
    pub fn advisory_domicile_id(&self, database_id: u32) -> Option<u32> {
        Some(self.cache.current()?.database_by_id(database_id)?.advisory_domicile_id())
    }

    async fn poll_forever(&self, poll: Duration) {
        let (mut promised, mut since) = (None, Instant::now());
        loop {
            let often = promised.is_some() && since.elapsed() < CHANGES_FOLLOW;
            let pause = if often { poll / POLLS_MEANWHILE } else { self.pause_between(poll) };
            let is_behind = timeout_at(beat::after(pause), self.behind.notified()).await.is_ok();

            let is_held = self.state.lock().term.is_some();
            if (is_behind || is_held || !self.fenced_ids().is_empty())
                && let Err(error) = self.poll().await
            {
                tracing::warn!(error = %error.0.message, "the catalog could not be refreshed");
            }
            self.cache.evict();

            let newest = self.cache.current().and_then(|catalog| to_promise(&catalog));
            if newest != promised {
                (promised, since) = (newest, Instant::now());
            }
        }
    }

    /// Makes up for lost announcements and questions.
    async fn poll(&self) -> SqlResult<()> {
        let read_at = self.now();
        let newest = self.cache.refresh().await?;
        self.state.lock().registry.caught_up(newest.version, read_at);
        self.lifted.notify_waiters();
        if to_promise(&newest).is_some() {
            return Ok(());
        }

        let (letters, members) =
            futures::future::try_join(mailbox::fetch(&self.db, self.me), roster::read(&self.db)).await?;
        self.state.lock().has_prepared |= members.contains(&roster::PREPARED);
        self.state.lock().members =
            members.into_iter().filter(|member| *member != roster::PREPARED).collect();

        let replies = letters.into_iter().map(|(key, question)| async move {
            mailbox::reply(&self.db, key, self.answer(&question, 0).await).await
        });
        futures::future::try_join_all(replies).await.map(drop)
    }

    /// Answers what another router has passed to `Routers::ask`, within milliseconds.
    pub async fn answer_encoded(&self, question: Bytes) -> Option<Bytes> {
        Some(self.answer(&Question::decode(question).ok()?, 0).await.encode_to_vec().into())
    }

    /// `except`: the number of the asker's own transaction.
    pub(super) async fn answer(&self, question: &Question, except: u64) -> Answer {
        if let Some(update) = &question.update {
            // If this fails, the answer says so by its version.
            let _ = timeout(CATCH_UP_WAIT, self.cache.apply(update)).await;
        }
        let version = self.cache.current().map_or(0, |catalog| catalog.version);
        if version < question.version {
            self.behind.notify_one();
        }

        let State { registry, lockers, has_prepared, .. } = &mut *self.state.lock();
        question
            .served
            .iter()
            .filter_map(|number| lockers.get(number))
            .for_each(|served| served.notify_one());
        if let Some(mark) = question.mark {
            registry.marks.add(mark);
        }

        let clock = self.db.clock().now();
        let mut users = registry.users(question, except, clock.to_timestamp());
        users.iter_mut().for_each(|user| user.router_id = self.me.router_id);
        users.extend(registry.awaited_prepared(question, clock.to_timestamp()));

        if let Some(fence) = question.fence.filter(|fence| users.is_empty() || !fence.only_if_unused) {
            registry.raise(fence, &question.uses);
        }
        if let Some(id) = question.lift {
            registry.lift(id, question.version);
            registry.caught_up(version, Timestamp::ZERO);
            self.lifted.notify_waiters();
        }

        let last_write =
            question.fence.and(question.uses.iter().map(|used| registry.last_writes.of(used.id)).max());
        Answer {
            incarnation: self.me.incarnation,
            version,
            users,
            clock,
            has_prepared: *has_prepared,
            last_write,
            earlier_clock: question.clock_age_ns.map(|age_ns| self.db.clock().bound_before(age_ns)),
            acknowledged_ns: self.acknowledged_ns.load(SeqCst),
        }
    }
}
