//! Group commit: commands that come while a round of replication is under way share the next one.
//!
//! A round costs two syncs, two messages and a write of the state, however many commands it carries. Commands wait only where
//! rounds are short. Towards a far quorum they are pipelined.

use super::{
    ClientWriteResult, Data, Metrics, ProgressResponder, Raft, Runtime, Types, WatchReceiver,
    pace::{Distance, Pace},
};
use openraft::AsyncRuntime;
use std::sync::Arc;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

/// Commands that wait for a round. Further proposers wait as tasks.
const QUEUED_MAX: usize = 1_024;
/// Turns of the runtime for which a busy group puts off its round. The first looks at the sockets, and the second runs what it has found.
const GATHER_TURNS: usize = 2;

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

/// Lets the requests that have reached this cell become commands. It waits for none that has not arrived.
async fn gather() {
    for _ in 0..GATHER_TURNS {
        tokio::task::yield_now().await;
    }
}

async fn run(raft: Raft, pace: Arc<Pace>, mut queue: mpsc::Receiver<Queued>) {
    let mut metrics = raft.metrics();
    let (mut began, mut chosen_until, mut distance) = (Instant::now(), Instant::now(), Distance::Far);
    let mut was_shared = false;

    while let Some(first) = queue.recv().await {
        if distance == Distance::Near {
            let committed = async {
                while has_round_under_way(&metrics.borrow_and_update()) && metrics.changed().await.is_ok() {}
            };
            let _ = timeout_at(began + pace.round_time(), committed).await;
        }

        // A lone writer never waits for others.
        if was_shared || !queue.is_empty() {
            gather().await;
        }
        was_shared = !queue.is_empty();

        began = Instant::now();
        if began >= chosen_until {
            let metrics = metrics.borrow_watched();
            distance = pace.choose(metrics.id, metrics.membership_config.membership());
            chosen_until = pace.end_of_slot(began);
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
