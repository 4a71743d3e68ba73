//! Group commit over all ranges that a cell leads with a near quorum: their rounds of replication begin together.
//!
//! ```text
//! the last round is committed, or late --> gather --> the round is open for one turn of the runtime --> one sync, one frame
//! ```
//! A round costs two syncs and two frames, however many ranges take part. The first group that finds no open round *opens* the next
//! one, and the others wait for that group. A slow range thus delays the others, but by no more than a usual round.
//! If it keeps proposing, it delays every round by that much: it is not left out until it has caught up.
//! Nothing here bears on safety.

use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::{
    sync::Arc,
    task::{Wake, Waker},
    time::Duration,
};
use tokio::{
    sync::oneshot,
    time::{Instant, timeout, timeout_at},
};

/// Turns of the runtime for which a busy leader puts off its round. The first looks at the sockets, and the second runs what it has found.
const GATHER_TURNS: usize = 2;

/// Ends when a group has committed what it has written. It is first polled when the next round is being opened.
pub(super) type Committed = BoxFuture<'static, ()>;

/// Lets the requests that have reached this cell become commands. It waits for none that has not arrived.
pub(super) async fn gather() {
    for _ in 0..GATHER_TURNS {
        tokio::task::yield_now().await;
    }
}

/// Whether a group has had several commands at once, now or in its last round. Then further ones may have reached the cell.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Crowd {
    Alone,
    Several,
}

enum Phase {
    /// Groups go at once. Log and connections begin to write only when the turn ends.
    Open,
    Closed,
    /// An opener waits. The other groups go when these senders are dropped.
    Opening(Vec<oneshot::Sender<()>>),
}

/// The newest round, which may not have begun yet.
struct Round {
    number: u64,
    phase: Phase,
    /// When it was opened.
    began: Instant,
    members: Vec<Committed>,
    /// One of its members has a crowd.
    is_crowded: bool,
}

impl Round {
    fn new(number: u64, phase: Phase) -> Round {
        Round { number, phase, began: Instant::now(), members: Vec::new(), is_crowded: false }
    }
}

/// The rounds of one cell.
pub(super) struct Rounds(Mutex<Round>);

impl Default for Rounds {
    fn default() -> Rounds {
        Rounds(Mutex::new(Round::new(0, Phase::Closed)))
    }
}

enum Role {
    Member,
    Waiter(oneshot::Receiver<()>),
    Opener { last: Round },
}

impl Rounds {
    /// Returns when the caller's group may write. It waits for other groups for `round_time` at most.
    pub(super) async fn join(self: &Arc<Self>, committed: Committed, crowd: Crowd, round_time: Duration) {
        let (number, role) = self.enter(committed, crowd);
        let _opens = OpensOnDrop { rounds: self, number };

        match role {
            Role::Member => {}
            // The opener may have more patience, or be stuck in a read of the disk.
            Role::Waiter(opened) => drop(timeout(round_time, opened).await),
            Role::Opener { last } => {
                let all_committed = async {
                    for committed in last.members {
                        committed.await;
                    }
                };
                let _ = timeout_at(last.began + round_time, all_committed).await;

                if self.0.lock().is_crowded {
                    gather().await;
                }
            }
        }
    }

    /// Returns the number of the round that the caller has entered, and its role there.
    fn enter(&self, committed: Committed, crowd: Crowd) -> (u64, Role) {
        let round = &mut *self.0.lock();
        let role = match &mut round.phase {
            Phase::Open => Role::Member,
            Phase::Opening(waiters) => {
                let (open, opened) = oneshot::channel();
                waiters.push(open);
                Role::Waiter(opened)
            }
            Phase::Closed => {
                let next = Round::new(round.number + 1, Phase::Opening(Vec::new()));
                Role::Opener { last: std::mem::replace(round, next) }
            }
        };

        round.members.push(committed);
        round.is_crowded |= crowd == Crowd::Several;
        (round.number, role)
    }
}

/// The first group that stops waiting opens its round, even one that has itself been stopped.
struct OpensOnDrop<'a> {
    rounds: &'a Arc<Rounds>,
    number: u64,
}

impl Drop for OpensOnDrop<'_> {
    fn drop(&mut self) {
        let mut round = self.rounds.0.lock();
        if round.number != self.number || !matches!(round.phase, Phase::Opening(_)) {
            return;
        }
        round.began = Instant::now();
        let waiters = std::mem::replace(&mut round.phase, Phase::Open);
        drop(round);

        drop(waiters);
        proto::frames::wake_last(&Waker::from(self.rounds.clone()));
    }
}

/// The turn of the open round has ended.
impl Wake for Rounds {
    fn wake(self: Arc<Self>) {
        self.0.lock().phase = Phase::Closed;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, future::pending, poll};
    use std::pin::pin;
    use tokio::task::yield_now;

    const ROUND: Duration = Duration::from_millis(4);

    /// Joins a round that commits when the returned sender is dropped. `None`: it would have to wait.
    fn join_at_once(rounds: &Arc<Rounds>, crowd: Crowd) -> Option<oneshot::Sender<()>> {
        let (commits, committed) = oneshot::channel();
        rounds.join(committed.map(drop).boxed(), crowd, ROUND).now_or_never().map(|()| commits)
    }

    fn join_for_ever(rounds: &Arc<Rounds>) -> impl Future<Output = ()> {
        rounds.join(pending().boxed(), Crowd::Alone, ROUND)
    }

    /// The first yield may end in the same turn as the round.
    async fn end_turn() {
        yield_now().await;
        yield_now().await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_lone_writer_never_waits_in_however_many_ranges() {
        let rounds = Arc::default();
        for ranges in [1, 3, 1, 2] {
            let parts: Vec<_> = (0..ranges).map(|_| join_at_once(&rounds, Crowd::Alone)).collect();
            assert!(parts.iter().all(Option::is_some));
            end_turn().await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn later_groups_go_together_when_all_of_the_last_round_have_committed() {
        let rounds = Arc::default();
        let (first, second) = (join_at_once(&rounds, Crowd::Alone), join_at_once(&rounds, Crowd::Alone));
        end_turn().await;

        let (mut opener, mut waiter) = (pin!(join_for_ever(&rounds)), pin!(join_for_ever(&rounds)));
        drop(first);
        assert!(poll!(&mut opener).is_pending() && poll!(&mut waiter).is_pending());

        drop(second);
        assert!(poll!(&mut opener).is_ready() && poll!(&mut waiter).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn a_group_without_a_quorum_holds_up_one_round_for_its_usual_time() {
        let (rounds, start) = (Arc::default(), Instant::now());
        join_for_ever(&rounds).await;
        for _ in 0..3 {
            end_turn().await;
            rounds.join(async {}.boxed(), Crowd::Alone, ROUND).await;
        }
        assert_eq!(start.elapsed(), ROUND);
    }

    #[tokio::test(start_paused = true)]
    async fn an_opener_that_stops_lets_the_others_go() {
        let rounds = Arc::default();
        join_for_ever(&rounds).await;
        end_turn().await;

        let (mut opener, mut waiter) = (join_for_ever(&rounds).boxed(), pin!(join_for_ever(&rounds)));
        assert!(poll!(&mut opener).is_pending() && poll!(&mut waiter).is_pending());
        drop(opener);
        assert!(poll!(&mut waiter).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn an_opener_that_is_stuck_is_replaced_and_opens_no_later_round() {
        let (rounds, start) = (Arc::default(), Instant::now());
        join_for_ever(&rounds).await;
        end_turn().await;

        let mut stuck = pin!(join_for_ever(&rounds));
        assert!(poll!(&mut stuck).is_pending());
        join_for_ever(&rounds).await;
        assert_eq!(start.elapsed(), ROUND);
        end_turn().await;

        let (mut opener, mut waiter) = (pin!(join_for_ever(&rounds)), pin!(join_for_ever(&rounds)));
        assert!(poll!(&mut opener).is_pending() && poll!(&mut waiter).is_pending());
        stuck.await;
        assert!(poll!(&mut waiter).is_pending());
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_round_with_a_crowd_waits_for_requests_that_have_arrived() {
        let rounds = Arc::default();
        assert!(join_at_once(&rounds, Crowd::Several).is_none());
        end_turn().await;
        assert!(join_at_once(&rounds, Crowd::Alone).is_some());
    }
}
