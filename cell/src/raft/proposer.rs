//! Hands a group's commands to openraft in batches: those that come while a round of replication is under way share the next one.
//!
//! Commands wait only where rounds are short, and then for the [rounds](super::rounds) of the whole cell. Towards a far quorum they are
//! pipelined.

use super::{
    ClientWriteResult, Data, Metrics, ProgressResponder, Raft, Runtime, Types, WatchReceiver,
    pace::{Distance, Pace},
    rounds::{Committed, Crowd, gather},
};
use openraft::AsyncRuntime;
use std::sync::Arc;
use tokio::{sync::mpsc, time::Instant};

/// Commands that wait for a round. Further proposers wait as tasks.
const QUEUED_MAX: usize = 1_024;

type Queued = (Data, ProgressResponder<Types, ClientWriteResult<Types>>);

/// Takes a group's commands in order. Its task keeps the group in memory until the last clone is dropped.
pub(crate) type Proposer = mpsc::Sender<Queued>;

pub(super) fn start(raft: Raft, pace: Arc<Pace>) -> Proposer {
    let (proposer, queue) = mpsc::channel(QUEUED_MAX);
    drop(Runtime::spawn(run(raft, pace, queue)));
    proposer
}

fn has_round_under_way(metrics: &Metrics) -> bool {
    metrics.local_committed.map(|entry| entry.index) < metrics.last_log_index
}

/// Ends when the group has committed its whole log, or has stopped.
fn committed(raft: &Raft) -> Committed {
    let mut metrics = raft.metrics();
    Box::pin(async move {
        while has_round_under_way(&metrics.borrow_and_update()) && metrics.changed().await.is_ok() {}
    })
}

async fn run(raft: Raft, pace: Arc<Pace>, mut queue: mpsc::Receiver<Queued>) {
    let (mut chosen_until, mut distance) = (Instant::now(), Distance::Far);
    let mut was_shared = false;

    while let Some(first) = queue.recv().await {
        // Only a crowd is worth a look for further requests.
        let crowd = if was_shared || !queue.is_empty() { Crowd::Several } else { Crowd::Alone };
        match (distance, crowd) {
            (Distance::Near, _) => pace.rounds().join(committed(&raft), crowd, pace.round_time()).await,
            (Distance::Far, Crowd::Several) => gather().await,
            (Distance::Far, Crowd::Alone) => {}
        }
        was_shared = !queue.is_empty();

        let now = Instant::now();
        if now >= chosen_until {
            let metrics = raft.metrics();
            let metrics = metrics.borrow_watched();
            distance = pace.choose(metrics.id, metrics.membership_config.membership());
            chosen_until = pace.end_of_slot(now);
        }

        // openraft runs only when this task pauses, and then merges all that it finds into one append.
        let others = std::iter::from_fn(|| queue.try_recv().ok()).take(QUEUED_MAX);
        for (data, responder) in std::iter::once(first).chain(others) {
            let write = raft.write(data).responder(responder).into_future();
            if tokio::task::unconstrained(write).await.is_err() {
                return;
            }
        }
    }
}
