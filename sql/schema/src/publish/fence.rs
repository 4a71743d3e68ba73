//! Keeps new users from objects at all routers while a switch commits.

use crate::lease::{self, Lease, Question, Use, ask, roster::Member};
use catalog::{Feature, reserved::TABLE_CATALOG_VERSION};
use kv::Timestamp;
use std::sync::Arc;
use tokio::time::{Duration, sleep, timeout};
use txn::{Deadline, Transaction};

/// How long a fence stands after its last question, if its router dies.
const FENCE_NS: u64 = 5_000_000_000;
/// A commit is not begun with less time left: it may be moved into the future by a GLOBAL table.
const COMMIT_NS: u64 = 2_500_000_000;
/// A fence is renewed when it has this much time left.
const RENEW_BEFORE_NS: u64 = 4_000_000_000;
/// How often long work under a fence checks whether it waits for a lock, whose holder may itself be waiting behind the fence.
const LOCK_CHECK_EVERY: Duration = Duration::from_secs(30);
/// How often a commit under a fence searches for such a deadlock.
const DEADLOCK_CHECK_EVERY: Duration = Duration::from_secs(3);

/// Dropping it lifts it.
pub struct Fence {
    lease: Arc<Lease>,
    uses: Vec<Use>,
    id: u64,
    /// The fence stands until then at all of `routers`.
    pub deadline: Deadline,
    /// The routers that have raised it.
    pub routers: Vec<Member>,
    pub may_have_committed: bool,
}

impl Fence {
    pub fn new(lease: &Arc<Lease>, uses: &[Use]) -> Fence {
        let id = lease.db.entropy().below(u64::MAX) + 1;
        Fence {
            lease: lease.clone(),
            uses: uses.to_vec(),
            id,
            deadline: Deadline::new(Timestamp::ZERO),
            routers: Vec::new(),
            may_have_committed: false,
        }
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    pub fn leaves_time_to_commit(&self) -> bool {
        self.lease.now().add_ns(COMMIT_NS) < self.deadline.get()
    }

    /// Raises it with a new deadline, and asks for the users.
    pub fn question(&mut self) -> Question {
        self.deadline = Deadline::new(self.lease.now().add_ns(FENCE_NS));
        self.question_until(self.deadline.get())
    }

    /// Repeats an earlier question with the present deadline, for routers that have not been asked yet.
    pub fn repeat(&self, earlier: &Question) -> Question {
        let fence = earlier.fence.map(|fence| lease::Fence { deadline: self.deadline.get(), ..fence });
        Question { fence, ..earlier.clone() }
    }

    fn question_until(&self, deadline: Timestamp) -> Question {
        let fence = lease::Fence { id: self.id, deadline, only_if_unused: false };
        Question { uses: self.uses.clone(), fence: Some(fence), ..Default::default() }
    }

    /// Keeps it standing at its routers. Returns only when one of them may have dropped it.
    pub async fn keep(&self) {
        loop {
            let due = self.deadline.get().saturating_sub_ns(RENEW_BEFORE_NS);
            sleep(Duration::from_nanos(due.wall_ns.saturating_sub(self.lease.now().wall_ns))).await;
            let deadline = self.lease.now().add_ns(FENCE_NS);
            let question = self.question_until(deadline);
            let asking = Box::pin(ask::again(&self.lease, &question, &self.routers));

            // The answers move this clock, and a router drops a fence only when its own clock has passed the deadline.
            let answered = timeout(Duration::from_nanos(FENCE_NS), asking).await;
            if !matches!(answered, Ok(Ok(true))) || self.lease.now() >= self.deadline.get() {
                return;
            }
            self.deadline.extend(deadline);
        }
    }

    /// Runs `work` to its end, and keeps the fence standing unless it may have deadlocked `txn`.
    pub async fn keep_during<T>(&self, txn: &Transaction, work: impl Future<Output = T>) -> T {
        self.keep_until(self.until_blocked(txn), work).await
    }

    /// As `keep_during`, for the commit of `txn`, which cannot be repeated under another fence. The fence therefore outlasts lock
    /// waits, and a deadlock fails the session behind it.
    pub async fn keep_during_commit<T>(&self, txn: &Transaction, commit: impl Future<Output = T>) -> T {
        // Routers before 0.10 do not report the sessions behind a fence.
        let feature = Feature::Of0_10("deadlock detection behind a fence");
        if self.lease.cache.current().is_some_and(|catalog| catalog.cluster_version.allows(feature)) {
            self.keep_until(self.break_deadlocks(txn), commit).await
        } else {
            self.keep_during(txn, commit).await
        }
    }

    async fn keep_until<T>(&self, end: impl Future<Output = ()>, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        tokio::select! {
            biased;
            done = &mut work => return done,
            () = self.keep() => {}
            () = end => {}
        }
        self.deadline.make_final();
        work.await
    }

    /// Fails the statements that wait behind a fence while `txn` waits for their sessions. Returns only in a process that is no router.
    async fn break_deadlocks(&self, txn: &Transaction) {
        let Some(routers) = self.lease.routers.get() else { return sleep(LOCK_CHECK_EVERY).await };
        let mut suspects = Vec::new();
        loop {
            sleep(DEADLOCK_CHECK_EVERY).await;
            let survey = routers.survey().await;
            let blockers = survey.fenced_blockers(&txn.id().0);

            // A statement that is seen only once may have met the brief fence of another schema change.
            for blocker in &blockers {
                if suspects.contains(&(blocker.pid, blocker.query_start)) {
                    routers.abort(blocker).await;
                }
            }
            suspects = blockers.iter().map(|blocker| (blocker.pid, blocker.query_start)).collect();
        }
    }

    /// Returns once a check cannot rule out that `txn` waits for a lock. The catalog's counter does not count, because its holder is
    /// committing, and needs no further objects.
    async fn until_blocked(&self, txn: &Transaction) {
        loop {
            sleep(LOCK_CHECK_EVERY).await;
            let Some(routers) = self.lease.routers.get() else { return };
            let survey = routers.survey().await;
            let waits = survey.waits_of_txn(&txn.id().0);
            if !survey.silent.is_empty() || waits.iter().any(|wait| wait.table_id != TABLE_CATALOG_VERSION) {
                return;
            }
        }
    }

    /// As `question`, but only routers without users raise it.
    pub fn question_if_unused(&mut self) -> Question {
        let question = self.question();
        Question {
            fence: question.fence.map(|fence| lease::Fence { only_if_unused: true, ..fence }),
            ..question
        }
    }
}

impl Drop for Fence {
    fn drop(&mut self) {
        // After a commit of unknown outcome the routers find out by a read at the deadline.
        if !self.may_have_committed {
            lift(&self.lease, Question { lift: Some(self.id), ..Default::default() });
        }
    }
}

/// Delivers a question that lifts a fence, in the background and for as long as the fence may stand.
pub fn lift(lease: &Arc<Lease>, question: Question) {
    let (Ok(runtime), lease) = (tokio::runtime::Handle::try_current(), lease.clone()) else { return };
    runtime.spawn(async move {
        let _ = timeout(Duration::from_nanos(FENCE_NS), ask::known(&lease, &question, 0)).await;
    });
}
