//! Takes and gives up the advisory and table locks of one session.
//!
//! Invariant: the session relies only on modes that its claims in the rows have. A row may have more for a while, after a release or
//! a request that was cut off. It is *stale* then, and a task writes it until that succeeds. The session's changes never overtake
//! each other.

use super::ask;
use super::holder::{Lease, RENEWALS_MAX, Term, renewals_too_slow};
use super::lock_rows::{self, Changed, Write};
use super::message::Question;
use super::queue::{Claim, Owner, Queue};
use super::roster::Member;
use catalog::locks::{LockMode, LockTag, Modes};
use datum::functions::advisory::Patience;
use futures::future::BoxFuture;
use kv::Timestamp;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tables::activity::locks::ShownWait;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::{Mutex as AsyncMutex, Notify};
use tokio::task::JoinHandle;
use tokio::time::{Duration, sleep};

/// Holders and waiters of one lock.
const CLAIMS_MAX: usize = 10_000;
/// Locks that one transaction gives up.
pub(super) const RELEASED_TOGETHER_MAX: usize = 256;
/// Of a request whose outcome is unknown.
const ATTEMPTS_MAX: u32 = 3;
const RELEASE_AGAIN: Duration = Duration::from_millis(250);

/// A request for a lock.
#[derive(Clone, Copy)]
pub struct Want {
    pub tag: LockTag,
    pub mode: LockMode,
    /// The modes in which the transaction uses the table already.
    pub used: Modes,
    pub patience: Patience,
}

/// See the module. It keeps its router on the roster.
pub struct Locker {
    pub(super) lease: Arc<Lease>,
    term: Arc<Term>,
    pub(super) owner: Owner,
    /// Somebody has handed a lock over.
    pub(super) served: Arc<Notify>,
    pub(super) state: Mutex<State>,
    pub(super) writing: Arc<AsyncMutex<()>>,
    is_lost: AtomicBool,
}

#[derive(Default)]
pub(super) struct State {
    pub granted: BTreeMap<LockTag, Modes>,
    pub wait: Option<ShownWait>,
    stale: BTreeSet<LockTag>,
    /// A commit of unknown outcome may happen until then, so no lock is given up before.
    in_doubt_below: Timestamp,
    /// The row of its last change, as that left it.
    last_row: Option<Queue>,
}

impl Locker {
    /// # Errors
    /// The system domicile cannot be reached.
    pub fn open(lease: &Arc<Lease>, pid: i32) -> BoxFuture<'_, SqlResult<Arc<Locker>>> {
        Box::pin(async move {
            for _ in 0..RENEWALS_MAX {
                let served = Arc::new(Notify::new());
                if let Some((term, number)) = lease.current().and_then(|_| lease.add_locker(&served)) {
                    return Ok(Arc::new(Locker {
                        lease: lease.clone(),
                        term,
                        owner: Owner { member: lease.me, number, pid },
                        served,
                        state: Mutex::default(),
                        writing: Arc::default(),
                        is_lost: AtomicBool::new(false),
                    }));
                }
                lease.refresh().await?;
            }
            Err(renewals_too_slow())
        })
    }

    /// Others may take the locks after this time, unless the lease is prolonged. The session must commit below it.
    pub fn expiration(&self) -> Timestamp {
        self.term.expiration()
    }

    /// Keeps the commit of `txn` below `expiration`.
    pub fn bound(&self, txn: &txn::Transaction) {
        txn.add_commit_deadline(self.term.deadline.clone());
    }

    /// The error that ends the session, once the lease has run out.
    pub fn loss(&self) -> Option<SqlError> {
        let is_over = self.lease.now() >= self.expiration();
        (self.is_lost.fetch_or(is_over, Ordering::Relaxed) || is_over).then(lost)
    }

    /// Returns when the lease has run out.
    pub async fn lost(&self) {
        while self.loss().is_none() {
            self.sleep_until(self.expiration()).await;
        }
    }

    async fn sleep_until(&self, at: Timestamp) {
        sleep(Duration::from_nanos(at.wall_ns.saturating_sub(self.lease.now().wall_ns) + 1)).await;
    }

    /// The session has sent a commit below `limit`, and does not know its outcome.
    pub fn doubt_until(&self, limit: Timestamp) {
        self.state.lock().in_doubt_below.forward(limit);
    }

    pub fn shown_wait(&self) -> Option<ShownWait> {
        self.state.lock().wait.clone()
    }

    /// Writes the request into the lock's row, and returns the row. One that gives up leaves no trace unless it is granted.
    pub(super) async fn request(self: &Arc<Self>, want: Want, suspects: Vec<Member>) -> SqlResult<Queue> {
        let (locker, writing) = (self.clone(), self.writing.clone().lock_owned().await);
        let (held, was_stale) = {
            let mut state = self.state.lock();
            (state.granted.get(&want.tag).copied().unwrap_or(0), state.stale.remove(&want.tag))
        };

        let claim = Claim { owner: self.owner, held, wanted: want.mode.bit(), used: want.used };
        let edit = move |queue: &mut Queue| {
            let mut asked = queue.clone();
            asked.put(claim);
            let may_stay = want.patience == Patience::Wait || asked.clone().grant().contains(&claim.owner);
            if may_stay && asked.claims.len() <= CLAIMS_MAX {
                *queue = asked;
            } else if queue.claim(claim.owner).is_some() {
                queue.put(Claim { wanted: 0, used: 0, ..claim });
            }
        };

        // A task of its own, so that a cancelled statement does not leave a commit under way.
        let task = tokio::spawn(async move {
            let _writing = writing;
            let mut write = Write::IfChanged;
            if was_stale {
                locker.outwait_doubt().await;
                write = Write::Always;
            }
            for _ in 1..ATTEMPTS_MAX {
                match locker.change(&[want.tag], &suspects, write, &edit).await {
                    Err(error) if error.code() == SqlState::STATEMENT_COMPLETION_UNKNOWN => {
                        write = Write::Always
                    }
                    done => return done,
                }
            }
            locker.change(&[want.tag], &suspects, write, &edit).await
        });
        let changed =
            task.await.map_err(|e| SqlError::internal(format!("the request for a lock ended: {e}")))??;

        let queue = changed.queues.into_iter().next().unwrap_or_default();
        if queue.claims.len() >= CLAIMS_MAX {
            let text = format!("{CLAIMS_MAX} sessions hold or wait for this lock, which is the limit");
            return Err(SqlError::new(SqlState::OUT_OF_MEMORY, text).with_hint("Try again later."));
        }
        Ok(queue)
    }

    /// Changes rows, and wakes the waiters that this has served. One that misses the call finds out at its next look.
    pub(super) async fn change(
        &self,
        tags: &[LockTag],
        suspects: &[Member],
        write: Write,
        edit: &(dyn Fn(&mut Queue) + Sync),
    ) -> SqlResult<Changed> {
        let db = &self.lease.db;
        let guessed = match self.likely_row(tags, write).filter(|_| suspects.is_empty()) {
            Some(row) => Box::pin(lock_rows::change_if(db, &row, edit)).await?,
            None => None,
        };
        let changed = match guessed {
            Some(changed) => changed,
            None => Box::pin(lock_rows::change(db, tags, suspects, write, edit)).await?,
        };

        self.state.lock().last_row = changed.queues.last().cloned();
        wake(&self.lease, changed.served.iter().filter(|owner| **owner != self.owner));
        Ok(changed)
    }

    /// What the row of a single lock probably holds, which spares its change a round trip: most locks have no rival.
    fn likely_row(&self, tags: &[LockTag], write: Write) -> Option<Queue> {
        let &[tag] = tags else { return None };
        let mut state = self.state.lock();
        let is_new = write == Write::IfChanged && !state.granted.contains_key(&tag);
        state
            .last_row
            .take()
            .filter(|row| row.tag == tag)
            .or_else(|| is_new.then(|| Queue { tag, claims: Vec::new() }))
    }

    async fn outwait_doubt(&self) {
        let limit = self.state.lock().in_doubt_below;
        while self.lease.now() < limit {
            self.sleep_until(limit).await;
        }
    }

    /// Gives up modes, and any wait for these locks. The task ends when the rows say so; nobody has to wait for it.
    pub fn release(
        self: &Arc<Self>,
        locks: impl IntoIterator<Item = (LockTag, Modes)>,
    ) -> Option<JoinHandle<()>> {
        {
            let state = &mut *self.state.lock();
            for (tag, modes) in locks {
                let left = state.granted.remove(&tag).unwrap_or(0) & !modes;
                state.granted.extend((left != 0).then_some((tag, left)));
                state.stale.insert(tag);
            }
        }

        let locker = self.clone();
        let write_all = async move {
            loop {
                locker.outwait_doubt().await;
                match locker.write_stale().await {
                    Ok(0) => return,
                    Ok(_) => {}
                    Err(error) => {
                        tracing::warn!(error = %error.0.message, "locks could not be given up yet");
                        sleep(RELEASE_AGAIN).await;
                    }
                }
            }
        };
        Some(tokio::runtime::Handle::try_current().ok()?.spawn(write_all))
    }

    /// Brings some stale rows up to date, and says how many.
    async fn write_stale(&self) -> SqlResult<usize> {
        let _writing = self.writing.lock().await;
        let tags: Vec<LockTag> = {
            let stale = &mut self.state.lock().stale;
            // Table locks come first, and their release must not depend on the region that stores the advisory locks.
            let domicile_id = stale.first().map(|tag| tag.domicile_id);
            let together = stale.iter().take_while(|tag| Some(tag.domicile_id) == domicile_id);
            let count = together.take(RELEASED_TOGETHER_MAX).count();
            std::iter::from_fn(|| stale.pop_first()).take(count).collect()
        };
        if tags.is_empty() {
            return Ok(0);
        }

        let edit = |queue: &mut Queue| {
            let held = self.state.lock().granted.get(&queue.tag).copied().unwrap_or(0);
            if queue.claim(self.owner).is_some() {
                queue.put(Claim { owner: self.owner, held, wanted: 0, used: 0 });
            }
        };
        let written = self.change(&tags, &[], Write::Always, &edit).await;
        if written.is_err() {
            self.state.lock().stale.extend(&tags);
        }
        written.map(|_| tags.len())
    }
}

impl Drop for Locker {
    fn drop(&mut self) {
        self.lease.state.lock().lockers.remove(&self.owner.number);
    }
}

/// Tells waiters that they have got their locks.
pub(super) fn wake<'a>(lease: &Arc<Lease>, owners: impl Iterator<Item = &'a Owner>) {
    let mut numbers_by_member: BTreeMap<Member, Vec<u64>> = BTreeMap::new();
    for owner in owners {
        numbers_by_member.entry(owner.member).or_default().push(owner.number);
    }
    for (member, served) in numbers_by_member {
        let (lease, question) = (lease.clone(), Question { served, ..Default::default() });
        tokio::spawn(async move { ask::tell_one(&lease, member, &question).await });
    }
}

pub(super) fn lost() -> SqlError {
    SqlError::fatal(SqlState::ADMIN_SHUTDOWN, "terminating connection because its locks are lost")
        .with_detail("The router could not renew its lease in time, so other sessions may have taken them.")
        .with_hint("Connect again, and take the locks anew.")
}
