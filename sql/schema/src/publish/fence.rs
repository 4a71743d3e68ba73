//! Keeps new users from objects at all routers while a switch commits.

use crate::lease::{self, Lease, Question, Use, ask, roster::Member};
use kv::Timestamp;
use std::sync::Arc;
use tokio::time::{Duration, sleep, timeout};

/// How long a fence stands after its last question, if its router dies.
const FENCE_NS: u64 = 5_000_000_000;
/// A commit is not begun with less time left: it may be moved into the future by a GLOBAL table.
const COMMIT_NS: u64 = 2_500_000_000;
const RENEW_EVERY: Duration = Duration::from_secs(1);

/// Dropping it lifts it.
pub struct Fence {
    lease: Arc<Lease>,
    uses: Vec<Use>,
    id: u64,
    deadline: Timestamp,
    pub may_have_committed: bool,
}

impl Fence {
    pub fn new(lease: &Arc<Lease>, uses: &[Use]) -> Fence {
        let id = lease.db.entropy().below(u64::MAX) + 1;
        Fence {
            lease: lease.clone(),
            uses: uses.to_vec(),
            id,
            deadline: Timestamp::ZERO,
            may_have_committed: false,
        }
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    /// That of the last question.
    pub fn deadline(&self) -> Timestamp {
        self.deadline
    }

    pub fn leaves_time_to_commit(&self) -> bool {
        self.lease.now().add_ns(COMMIT_NS) < self.deadline
    }

    /// Raises it with a new deadline, and asks for the users.
    pub fn question(&mut self) -> Question {
        self.deadline = self.lease.now().add_ns(FENCE_NS);
        self.question_until(self.deadline)
    }

    fn question_until(&self, deadline: Timestamp) -> Question {
        let fence = lease::Fence { id: self.id, deadline, only_if_unused: false };
        Question { uses: self.uses.clone(), fence: Some(fence), ..Default::default() }
    }

    /// Keeps it standing at all `members`. Returns only when one of them may have dropped it.
    pub async fn keep(&mut self, members: &[Member], own: u64) {
        loop {
            sleep(RENEW_EVERY).await;
            let deadline = self.lease.now().add_ns(FENCE_NS);
            let question = self.question_until(deadline);
            let asking = async {
                let mut round = ask::known(&self.lease, &question, own).await?;
                round.complete(&self.lease, &question, members.to_vec()).await
            };

            // The answers move this clock, and a router drops a fence only when its own clock has passed the deadline.
            let answered = timeout(Duration::from_nanos(FENCE_NS), asking).await;
            if !matches!(answered, Ok(Ok(()))) || self.lease.now() >= self.deadline {
                return;
            }
            self.deadline = deadline;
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
