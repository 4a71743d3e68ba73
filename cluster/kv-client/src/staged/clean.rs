//! What follows the decision of a staged commit. Leaseholders hear the outcome at once, which costs no command. Nobody waits for
//! the intents after that, so they are resolved for many transactions together.
//!
//! ```text
//! commits --> a lot of intents --resolved--> a lot of votes --> removed
//! ```
//! A lot costs a call to each of its ranges, and a command unless the range is busy. So it grows with their number, and votes, which are
//! in nobody's way, gather for longer.

use super::votes::{Staged, take_step};
use crate::Sender;
use kv::{DomicileId, Key, key, staged::Step};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

/// How long a lot gathers.
const GATHER_INTENTS: Duration = Duration::from_millis(500);
const GATHER_VOTES: Duration = Duration::from_secs(2);
/// It leaves earlier with so many keys, of which one range has so many. A larger command would not fit into the write buffer of a
/// cell, and would push all its intents and votes into the LSM.
const LOT_KEYS: usize = 256;
const RANGE_KEYS: usize = 64;
/// With so many it leaves however they are spread.
const LOT_KEYS_MAX: usize = 2_048;
/// A gathered lot of intents waits so long. By then later writers have replaced those at hot rows, which the leaseholder need not latch.
const AGE: Duration = Duration::from_millis(100);
/// With so many keys left to clean up, commits go through records, whose queue holds their callers back.
const BACKLOG_KEYS_MAX: usize = 64 << 10;

/// Commits that wait for the same step.
#[derive(Default)]
struct Lot {
    commits: Vec<Staged>,
    keys: usize,
    /// By the ends of the ranges. Those that are not known count as one.
    keys_by_range: BTreeMap<Option<Key>, usize>,
    has_full_range: bool,
}

impl Lot {
    /// `ends`: that of the range of each of their keys.
    fn add(&mut self, commits: Vec<Staged>, ends: Vec<Option<Key>>) {
        self.commits.extend(commits);
        self.keys += ends.len();
        for end in ends {
            let keys = self.keys_by_range.entry(end).or_default();
            *keys += 1;
            self.has_full_range |= *keys >= RANGE_KEYS;
        }
    }

    fn is_full(&self) -> bool {
        self.keys >= if self.has_full_range { LOT_KEYS } else { LOT_KEYS_MAX }
    }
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
    lots: Mutex<BTreeMap<(Option<DomicileId>, Step), Lot>>,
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
            cleaner.clean(staged).await;
        });
    }

    /// Ends as soon as another task answers for the commit.
    async fn clean(&self, staged: Staged) {
        let Some(lot) = self.gather(vec![staged], Step::Resolve, GATHER_INTENTS).await else { return };
        tokio::time::sleep(AGE).await;
        if let Err(error) = take_step(&*self.sender, &lot, Step::Resolve).await {
            tracing::debug!(commits = lot.len(), %error, "intents are left to whoever meets them");
            return self.end(&lot);
        }

        let Some(lot) = self.gather(lot, Step::Forget, GATHER_VOTES).await else { return };
        if let Err(error) = take_step(&*self.sender, &lot, Step::Forget).await {
            tracing::debug!(commits = lot.len(), %error, "votes are left to the pass that collects old ones");
        }
        self.end(&lot);
    }

    /// Adds commits of one domicile to its lot for `step`. Returns the lot to the caller that fills it, or after `time` to the one that
    /// began it.
    async fn gather(&self, commits: Vec<Staged>, step: Step, time: Duration) -> Option<Vec<Staged>> {
        let place = (commits.first()?.parts.first().and_then(|key| key::domicile_of(key).ok()), step);
        let ends = self.range_ends(&commits, step);
        {
            let mut lots = self.lots.lock();
            let is_first = !lots.contains_key(&place);
            let lot = lots.entry(place).or_default();
            lot.add(commits, ends);

            if !is_first {
                return lot.is_full().then(|| std::mem::take(lot).commits);
            }
            if lot.is_full() {
                return lots.remove(&place).map(|lot| lot.commits);
            }
        }

        tokio::time::sleep(time).await;
        self.lots.lock().remove(&place).map(|lot| lot.commits).filter(|commits| !commits.is_empty())
    }

    fn range_ends(&self, commits: &[Staged], step: Step) -> Vec<Option<Key>> {
        commits
            .iter()
            .flat_map(|staged| staged.keys_of(step))
            .map(|key| self.sender.end_of_part(key))
            .collect()
    }

    fn end(&self, commits: &[Staged]) {
        self.backlog_keys.fetch_sub(commits.iter().map(|staged| staged.keys.len()).sum(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;
    use kv::{BatchReply, BatchRequest, KvError, Request, Timestamp, TxnId};
    use tokio::time::sleep;

    /// Each table is a range. It notes the step and the size of each batch.
    #[derive(Default)]
    struct Tables {
        sent: Mutex<Vec<(Step, usize)>>,
        refused: Option<Step>,
    }

    #[async_trait]
    impl Sender for Tables {
        async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
            let Some(Request::Conclude(first)) = batch.iter().next() else { panic!("another request") };
            self.sent.lock().push((first.step(), batch.requests.len()));
            if self.refused == Some(first.step()) {
                return Err(KvError::unavailable("on request"));
            }
            Ok(BatchReply::default())
        }

        fn end_of_part(&self, key: &Key) -> Option<Key> {
            Some(key.clone())
        }
    }

    /// Submits a commit of two keys every millisecond, each to the next two of so many ranges. Returns the batches of the clean-up.
    async fn clean_up(tables: Tables, commits: u32, ranges: u32) -> Vec<(Step, usize)> {
        let tables = Arc::new(tables);
        let cleaner = Cleaner::new(tables.clone());
        for number in 0..commits {
            let row = |at: u32| key::index_span(DomicileId(16), 100 + (2 * number + at) % ranges, 1).start;
            let (parts, commit_ts) = (vec![row(0), row(1)], Some(Timestamp::new(1, 0)));
            let staged = Staged { staged_id: TxnId([7; 16]), keys: parts.clone(), parts, commit_ts };
            cleaner.submit(staged, Announcement::Made);
            sleep(Duration::from_millis(1)).await;
        }

        sleep(2 * (GATHER_INTENTS + GATHER_VOTES)).await;
        assert!(cleaner.lots.lock().is_empty());
        assert_eq!(cleaner.backlog_keys.load(Ordering::Relaxed), 0);
        std::mem::take(&mut *tables.sent.lock())
    }

    fn sizes(sent: &[(Step, usize)], step: Step) -> Vec<usize> {
        sent.iter().filter(|(of, _)| *of == step).map(|(_, keys)| *keys).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn lots_grow_with_their_ranges_and_votes_go_less_often_than_intents() {
        let few = clean_up(Tables::default(), 800, 2).await;
        assert!(few.iter().all(|(_, keys)| *keys < 2 * LOT_KEYS), "{few:?}");

        let many = clean_up(Tables::default(), 800, 100).await;
        let resolved = sizes(&many, Step::Resolve);
        assert!((2..=4).contains(&resolved.len()), "{many:?}");
        assert_eq!((resolved.iter().sum::<usize>(), sizes(&many, Step::Forget)), (1_600, vec![1_600]));
    }

    #[tokio::test(start_paused = true)]
    async fn votes_stay_unless_the_intents_are_resolved() {
        let sent = clean_up(Tables { refused: Some(Step::Resolve), ..Default::default() }, 3, 2).await;
        assert_eq!(sent, [(Step::Resolve, 6)]);
    }
}
