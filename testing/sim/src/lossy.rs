//! What goes wrong with a client's calls while its connections live: an answer is lost, or the news of a cancellation.
//! A part of a staged commit may come late, and its coordinator may give up at any later step, as if it had died there.

use crate::tally::Tally;
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, KvError, RangeDescriptor, Reply, Request, StoreId,
    error::Message, staged::Step,
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};
use tokio::time::{Duration, sleep};

/// Longer than others wait at a staged intent before they decide it.
const LATE_MS_MAX: u64 = 250;

/// How many of a hundred answers to clients are lost. Clones share it.
#[derive(Clone, Default)]
pub struct Losses(Arc<AtomicU32>);

impl Losses {
    pub fn set_percent(&self, percent: u32) {
        self.0.store(percent, Ordering::Relaxed);
    }

    pub fn wrap(&self, cells: Arc<dyn CellTransport>, tally: &Tally, seed: u64) -> Arc<dyn CellTransport> {
        let rng = Mutex::new(StdRng::seed_from_u64(seed));
        Arc::new(Lossy { cells, losses: self.clone(), tally: tally.clone(), rng })
    }
}

struct Lossy {
    cells: Arc<dyn CellTransport>,
    losses: Losses,
    tally: Tally,
    rng: Mutex<StdRng>,
}

impl Lossy {
    async fn disturb_staged(&self, batch: &BatchRequest, percent: u32) -> Result<(), KvError> {
        let is_hit = || self.rng.lock().random_ratio(percent, 100);
        match batch.iter().last() {
            Some(Request::Stage(_)) if is_hit() => {
                self.tally.count("late parts");
                let late_ms = self.rng.lock().random_range(0..LATE_MS_MAX);
                sleep(Duration::from_millis(late_ms)).await;
            }
            Some(Request::Conclude(r)) if is_hit() => {
                self.tally.count(match r.step() {
                    Step::Ask => "commits left before asking",
                    Step::Announce if r.commit_ts.is_none() => "aborts left before announcing",
                    Step::Announce => "commits left before announcing",
                    Step::Resolve => "commits left before resolving",
                    Step::Forget => "commits left before forgetting",
                });
                return Err(KvError::invalid("the coordinator has given up"));
            }
            _ => {}
        }
        Ok(())
    }
}

fn is_announced(reply: &BatchReply) -> bool {
    reply.replies.iter().any(|union| matches!(&union.reply, Some(Reply::Vote(vote)) if vote.is_announced))
}

#[async_trait]
impl CellTransport for Lossy {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let percent = self.losses.0.load(Ordering::Relaxed);
        self.disturb_staged(&batch, percent).await?;

        let is_lost = self.rng.lock().random_ratio(percent, 100);
        let outlives_caller = percent > 0 && self.rng.lock().random();
        let lost = || Err(KvError::Ambiguous(Message::new("the answer was lost")));

        let answer = if outlives_caller {
            let cells = self.cells.clone();
            tokio::spawn(async move { cells.send(store, batch).await }).await.unwrap_or_else(|_| lost())
        } else {
            self.cells.send(store, batch).await
        };

        if answer.as_ref().is_ok_and(is_announced) {
            self.tally.count("commits announced by their cell");
        }
        if is_lost {
            self.tally.count("lost answers");
            return lost();
        }
        answer
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.cells.cells()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.cells.root_range()
    }
}
