//! What follows the decision of a staged commit. Leaseholders hear the outcome at once, which costs no command. Nobody waits for
//! the intents after that, so they are resolved for many transactions together.

use super::votes::{Staged, clean_up};
use crate::Sender;
use kv::{DomicileId, key};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

/// How long a lot gathers, and at how many keys it leaves earlier. Each lot costs two commands in each of its ranges. Those of a larger
/// lot would not fit into the write buffer of a cell, and would push all its intents and votes into the LSM.
const GATHER: Duration = Duration::from_millis(500);
const LOT_KEYS_MAX: usize = 256;
/// A gathered lot waits so long. By then later writers have replaced its intents at hot rows, which the leaseholder need not latch.
const AGE: Duration = Duration::from_millis(100);
/// With so many keys left to resolve, commits go through records, whose queue holds their callers back.
const BACKLOG_KEYS_MAX: usize = 64 << 10;

#[derive(Default)]
struct Lot {
    commits: Vec<Staged>,
    keys: usize,
}

/// Whether the leaseholders have yet to hear the outcome of a commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Announcement {
    Owed,
    /// One cell has counted all votes. Where a lease has moved since, waiters ask for them.
    Made,
}

pub struct Cleaner {
    sender: Arc<dyn Sender>,
    /// By domicile, so that a lost region holds up no other. Each entry has a task that will remove it.
    lots: Mutex<BTreeMap<Option<DomicileId>, Lot>>,
    backlog_keys: AtomicUsize,
}

impl Cleaner {
    pub fn new(sender: Arc<dyn Sender>) -> Arc<Cleaner> {
        Arc::new(Cleaner { sender, lots: Mutex::default(), backlog_keys: AtomicUsize::new(0) })
    }

    pub fn is_behind(&self) -> bool {
        self.backlog_keys.load(Ordering::Relaxed) >= BACKLOG_KEYS_MAX
    }

    pub fn submit(self: &Arc<Self>, staged: Staged, announcement: Announcement) {
        self.backlog_keys.fetch_add(staged.keys.len(), Ordering::Relaxed);
        let cleaner = self.clone();
        tokio::spawn(async move {
            if announcement == Announcement::Owed
                && let Err(error) = staged.announce(&*cleaner.sender).await
            {
                tracing::debug!(txn = %staged.staged_id.twin(), %error, "an outcome was not announced");
            }
            if let Some(lot) = cleaner.gather(staged).await {
                tokio::time::sleep(AGE).await;
                cleaner.clean(lot).await;
            }
        });
    }

    /// Adds a commit to its lot. Returns the lot to the caller that fills it, or after a while to the one that began it.
    async fn gather(&self, staged: Staged) -> Option<Lot> {
        let domicile = staged.parts.first().and_then(|key| key::domicile_of(key).ok());
        {
            let mut lots = self.lots.lock();
            let is_first = !lots.contains_key(&domicile);
            let lot = lots.entry(domicile).or_default();
            lot.keys += staged.keys.len();
            lot.commits.push(staged);
            if !is_first {
                return (lot.keys >= LOT_KEYS_MAX).then(|| std::mem::take(lot));
            }
        }

        tokio::time::sleep(GATHER).await;
        self.lots.lock().remove(&domicile).filter(|lot| lot.keys > 0)
    }

    async fn clean(&self, lot: Lot) {
        if let Err(error) = clean_up(&*self.sender, &lot.commits).await {
            tracing::debug!(commits = lot.commits.len(), %error, "votes are left to the pass that collects old ones");
        }
        self.backlog_keys.fetch_sub(lot.keys, Ordering::Relaxed);
    }
}
