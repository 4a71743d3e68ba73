//! How a session waits for an advisory or table lock: for its turn in the queue, and then for the table's users.

use super::ask;
use super::lock_rows::{self, Write};
use super::locker::{Locker, Want, lost};
use super::message::{Mark, Question, Use};
use super::prepared_owner::{is_prepared, live_among};
use super::queue::{Claim, Queue};
use super::roster::{self, Member};
use super::uses::Uses;
use catalog::locks::LockTag;
use datum::datetime::civil::UNIX_EPOCH_MICROS;
use datum::functions::advisory::Patience;
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::activity::locks::{ShownLock, ShownWait};
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Duration, Instant, sleep, timeout};

/// How often a waiter reads the row unless it is woken, and looks whether the routers ahead of it are alive.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The pause between two questions for the users of a table is a quarter of the wait so far, within these.
const USERS_PAUSE_MIN: Duration = Duration::from_millis(1);
const USERS_PAUSE_MAX: Duration = Duration::from_millis(200);
/// The pause between two searches for a deadlock doubles from the first of these to the second.
const SEARCH_PAUSE_MIN: Duration = Duration::from_secs(1);
const SEARCH_PAUSE_MAX: Duration = Duration::from_secs(4);

/// Ends a wait however it is left. Unless the row is known to be right, it withdraws the request.
struct Asking<'a> {
    locker: &'a Arc<Locker>,
    want: Want,
    is_row_right: bool,
}

impl Drop for Asking<'_> {
    fn drop(&mut self) {
        self.locker.state.lock().wait = None;
        if !self.is_row_right {
            self.locker.release([(self.want.tag, 0)]);
        }
    }
}

impl Locker {
    /// Takes a mode that the session does not have, and says whether it has got it. It may be dropped.
    ///
    /// # Errors
    /// 40P01; 57P01 if the lease has run out; the system domicile cannot be reached.
    pub fn acquire(self: &Arc<Self>, want: Want) -> BoxFuture<'_, SqlResult<bool>> {
        Box::pin(async move {
            let mut asking = Asking { locker: self, want, is_row_right: false };
            let mut queue = self.request(want, Vec::new()).await?;

            if !self.has(&queue, want) && want.patience == Patience::Wait {
                self.unless_deadlocked(want, self.wait_in(queue, want)).await?;
            } else {
                if !self.has(&queue, want) {
                    let claim =
                        Claim { owner: self.owner, held: 0, wanted: want.mode.bit(), used: want.used };
                    let gone = self.gone_among(&queue, claim).await?;
                    if !gone.is_empty() {
                        queue = self.request(want, gone).await?;
                    }
                }
                if !self.has(&queue, want) {
                    asking.is_row_right = true;
                    return Ok(false);
                }
            }

            // The last holder may have been a prepared transaction that has changed the table. A change of the database may have moved
            // its advisory locks.
            if want.tag.table_id().is_some() || self.lease.fenced_ids().contains(&want.tag.database_id) {
                Box::pin(self.lease.cache.refresh()).await?;
            }

            *self.state.lock().granted.entry(want.tag).or_default() |= want.mode.bit();
            asking.is_row_right = true;
            Ok(true)
        })
    }

    /// The locks of the wanted one's kind and database that others hold against its mode.
    ///
    /// # Errors
    /// The system domicile cannot be reached.
    pub fn taken_like(&self, want: Want) -> BoxFuture<'_, SqlResult<Vec<LockTag>>> {
        Box::pin(async move {
            let claim = Claim { owner: self.owner, held: 0, wanted: want.mode.bit(), used: 0 };
            let is_alike = |queue: &Queue| queue.tag.database_id == want.tag.database_id;
            let queues =
                lock_rows::find(&self.lease.db, want.tag.domicile_id, want.tag.kind(), is_alike).await?;

            let members: BTreeSet<Member> = queues
                .iter()
                .flat_map(|queue| queue.holders_before(claim))
                .map(|owner| owner.member)
                .collect();
            let gone = self.gone(members).await?;
            let is_taken =
                |queue: &&Queue| queue.holders_before(claim).any(|owner| !gone.contains(&owner.member));
            Ok(queues.iter().filter(is_taken).map(|queue| queue.tag).collect())
        })
    }

    fn has(&self, queue: &Queue, want: Want) -> bool {
        queue.claim(self.owner).is_some_and(|claim| claim.held & want.mode.bit() != 0)
    }

    /// The routers in the way of a claim whose lease has ended, and the prepared transactions that have. They are off the roster afterwards.
    async fn gone_among(&self, queue: &Queue, claim: Claim) -> SqlResult<Vec<Member>> {
        self.gone(queue.blockers(claim).map(|owner| owner.member).collect()).await
    }

    async fn gone(&self, members: BTreeSet<Member>) -> SqlResult<Vec<Member>> {
        let (mut gone, routers): (Vec<Member>, Vec<Member>) =
            members.into_iter().partition(|member| is_prepared(*member));
        if !gone.is_empty() {
            // Many sessions may wait for days, so one asks for all.
            let asked = &mut self.lease.state.lock().prepared_asked;
            asked.retain(|_, at| at.elapsed() < LOOK_EVERY);
            gone.retain(|member| !asked.contains_key(member));
            asked.extend(gone.iter().map(|member| (*member, Instant::now())));
        }
        let live = Box::pin(live_among(&self.lease.db, &gone)).await?;
        gone.retain(|member| !live.contains(member));

        for member in routers {
            if member != self.lease.me && Box::pin(roster::remove_if_lapsed(&self.lease.db, member)).await? {
                gone.push(member);
            }
        }
        Ok(gone)
    }

    async fn wait_in(&self, mut queue: Queue, want: Want) -> SqlResult<()> {
        while !self.has(&queue, want) {
            let claim = *queue.claim(self.owner).ok_or_else(lost)?;
            let pids = queue.blockers(claim).map(|owner| owner.pid).collect();
            let is_only_queued = queue.holders_before(claim).next().is_none();
            self.show(want, pids).is_only_queued = is_only_queued;

            let is_woken = timeout(LOOK_EVERY, self.served.notified()).await.is_ok();
            let look = async {
                let gone = if is_woken { Vec::new() } else { self.gone_among(&queue, claim).await? };
                if !gone.is_empty() {
                    self.change(&[want.tag], &gone, Write::IfChanged, &|_| {}).await?;
                }
                lock_rows::read(&self.lease.db, want.tag).await
            };

            // An outage ends the wait only when it outlasts the lease.
            match look.await {
                Ok(newer) => queue = newer,
                Err(error) => {
                    tracing::debug!(error = %error.0.message, "a waiter could not look at its lock")
                }
            }
        }
        Ok(())
    }

    /// Shows for whom the session waits.
    fn show(&self, want: Want, pids: BTreeSet<i32>) -> parking_lot::MappedMutexGuard<'_, ShownWait> {
        let lock = ShownLock { tag: want.tag, mode: want.mode.into() };
        let since_micros = (self.lease.now().wall_ns / 1_000) as i64 + UNIX_EPOCH_MICROS;
        parking_lot::MutexGuard::map(self.state.lock(), |state| {
            let wait = state.wait.get_or_insert(ShownWait { lock, since_micros, ..Default::default() });
            wait.blocking_pids = pids.into_iter().collect();
            wait
        })
    }

    /// Marks a table whose lock the session has acquired, and says whether all other transactions with a conflicting use have ended.
    /// It may be dropped.
    ///
    /// # Errors
    /// As `acquire`.
    pub fn exclude_users<'a>(
        self: &'a Arc<Self>,
        want: Want,
        own: &'a Uses,
    ) -> BoxFuture<'a, SqlResult<bool>> {
        Box::pin(async move {
            let Some(table_id) = want.tag.table_id() else { return Ok(true) };
            let mut uses = vec![Use::read(table_id), Use::write(table_id), Use::lock_rows(table_id)];
            uses.retain(|used| used.mode().is_some_and(|mode| mode.conflicts() & want.mode.bit() != 0));
            if uses.is_empty() {
                return Ok(true);
            }

            let _asking = Asking { locker: self, want, is_row_right: true };
            let mark = Some(Mark { table_id, modes: want.mode.bit() });
            let (question, started) = (Question { uses, mark, ..Default::default() }, Instant::now());
            let draining = async {
                loop {
                    let users = Box::pin(ask::all(&self.lease, &question, own.number())).await?.users;
                    if users.is_empty() || want.patience == Patience::GiveUp {
                        return Ok(users.is_empty());
                    }
                    drop(self.show(want, users.iter().map(|user| user.pid).collect()));
                    sleep((started.elapsed() / 4).clamp(USERS_PAUSE_MIN, USERS_PAUSE_MAX)).await;
                }
            };
            self.unless_deadlocked(want, draining).await
        })
    }

    async fn unless_deadlocked<T>(
        &self,
        want: Want,
        work: impl Future<Output = SqlResult<T>>,
    ) -> SqlResult<T> {
        tokio::select! {
            biased;
            done = work => done,
            error = self.until_victim(want) => Err(error),
        }
    }

    /// Searches for deadlocks. A survey is no snapshot, so one counts only when the next survey shows the same waits.
    async fn until_victim(&self, want: Want) -> SqlError {
        let Some(routers) = self.lease.routers.get() else { return std::future::pending().await };
        let (pid, mut pause) = (self.owner.pid, SEARCH_PAUSE_MIN);
        loop {
            sleep(pause).await;
            pause = (pause * 2).min(SEARCH_PAUSE_MAX);
            let Some(found) = routers.survey().await.deadlock_of(pid) else { continue };

            if self.shown_wait().is_some_and(|wait| wait.is_only_queued) {
                // If this fails, the next search finds the same.
                let _ =
                    self.change(&[want.tag], &[], Write::IfChanged, &|queue| queue.pass(self.owner)).await;
                self.served.notify_one();
            } else if found.victim() == Some(pid) {
                // Each member looks at its lock meanwhile.
                sleep(LOOK_EVERY).await;
                if routers.survey().await.deadlock_of(pid).is_some_and(|again| again == found) {
                    let pids: Vec<String> = found.pids().map(|pid| pid.to_string()).collect();
                    return SqlError::new(SqlState::DEADLOCK_DETECTED, "deadlock detected")
                        .with_detail(format!(
                            "Process {pid} waits for {} in a cycle. In it these wait for advisory or table locks: {}.",
                            want.mode.name(),
                            pids.join(", ")
                        ))
                        .with_hint("Take locks in the same order everywhere, and try again.");
                }
            }
        }
    }
}
