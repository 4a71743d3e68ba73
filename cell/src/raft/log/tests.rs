//! What a group's log and network refuse, how much the log reads at once, and how it holds a group back.

use super::*;
use crate::{
    memory::{MemoryLog, MemoryStore},
    raft::{Data, log_id, network::check_append, vote},
    seam::LogDone,
};
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use openraft::{EntryPayload, raft::AppendEntriesRequest};
use std::sync::atomic::AtomicUsize;

const GROUP: RangeId = RangeId(7);

/// A log store that counts the entries that are read, and claims a queue of any length.
#[derive(Default)]
struct Metered {
    log: MemoryLog,
    entries_read: AtomicUsize,
    queued_bytes: AtomicUsize,
}

impl LogStore for Metered {
    fn submit(&self, group: RangeId, changes: Vec<LogChange>, done: LogDone) {
        self.log.submit(group, changes, done);
    }

    fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Ordering::Relaxed)
    }

    fn read(&self, group: RangeId, start: u64, end: u64, max: usize) -> Result<Vec<LogEntry>, StoreError> {
        let found = self.log.read(group, start, end, max)?;
        self.entries_read.fetch_add(found.len(), Ordering::Relaxed);
        Ok(found)
    }

    fn first_index(&self, group: RangeId) -> Option<u64> {
        self.log.first_index(group)
    }

    fn last_index(&self, group: RangeId) -> Option<u64> {
        self.log.last_index(group)
    }

    fn get(&self, group: RangeId, name: &'static str) -> Result<Option<Bytes>, StoreError> {
        self.log.get(group, name)
    }

    fn groups(&self) -> Vec<RangeId> {
        self.log.groups()
    }

    fn used_bytes(&self) -> u64 {
        self.log.used_bytes()
    }
}

fn entry(term: u64, index: u64) -> Entry {
    Entry { log_id: log_id(term, 1, index), payload: EntryPayload::Normal(Data(vec![0; 100_000].into())) }
}

/// A log as a restart finds it, with the entries 1 to 100 of term 2.
async fn restarted() -> (Arc<Metered>, GroupLog) {
    let store = Arc::new(Metered::default());
    let open = || {
        GroupLog::open(
            GROUP,
            store.clone(),
            Arc::new(MemoryStore::default()),
            Blocking::Inline,
            Arc::default(),
        )
        .unwrap()
    };
    let mut log = open();
    log.save_vote(&vote(2, 1)).await.unwrap();
    log.append((1..=100).map(|index| entry(2, index)), IOFlushed::noop()).await.unwrap();
    (store.clone(), open())
}

#[tokio::test]
async fn one_placeholder_stands_for_the_backlog_of_an_earlier_process() {
    let (store, mut log) = restarted().await;
    let placeholders: Vec<_> =
        log.entries_stream(1..101).await.map(|entry| entry.unwrap().index()).collect().await;
    assert_eq!(placeholders, [100]);
    assert_eq!(store.entries_read.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn later_entries_never_stand_in_for_purged_ones() {
    let (_, mut log) = restarted().await;
    log.purge(log_id(2, 1, 50)).await.unwrap();

    assert!(log.limited_get_log_entries(50, 60).await.unwrap().is_empty());
    assert_eq!(log.limited_get_log_entries(51, 60).await.unwrap()[0].index(), 51);
}

#[tokio::test]
async fn a_log_ends_at_a_snapshot_that_has_passed_its_entries() {
    let (_, mut log) = restarted().await;
    log.append([entry(2, 101)], IOFlushed::noop()).await.unwrap();
    log.purge(log_id(2, 1, 104)).await.unwrap();

    assert_eq!(log.last().unwrap(), Some(log_id(2, 1, 104)));
}

#[tokio::test]
async fn a_start_discards_the_tail_that_a_snapshot_has_replaced() {
    // The log has entries 1 to 100 of term 2, and 101 to 103 of term 4.
    let own = log_id(4, 1, 103);
    for (applied, last) in [
        (log_id(3, 1, 110), log_id(3, 1, 110)),
        (log_id(3, 1, 103), log_id(3, 1, 103)),
        (log_id(3, 1, 102), log_id(3, 1, 102)),
        (log_id(5, 1, 102), log_id(5, 1, 102)),
        (log_id(2, 1, 100), own),
        (log_id(4, 1, 102), own),
        (own, own),
    ] {
        let (store, mut log) = restarted().await;
        log.save_vote(&vote(6, 1)).await.unwrap();
        log.append((101..=103).map(|index| entry(4, index)), IOFlushed::noop()).await.unwrap();

        log.discard_if_superseded(applied).await.unwrap();
        assert_eq!(log.last().unwrap(), Some(last), "{applied}");
        assert_eq!(store.last_index(GROUP), (last == own).then_some(103), "{applied}");
    }
}

#[tokio::test]
async fn votes_and_applied_entries_are_never_taken_back() {
    let (_, mut log) = restarted().await;
    log.record_durable(log_id(2, 1, 50)).await.unwrap();

    for refused in [
        log.save_vote(&vote(1, 3)).await,
        log.append([entry(3, 101)], IOFlushed::noop()).await,
        log.truncate_after(Some(log_id(2, 1, 49))).await,
    ] {
        assert!(refused.unwrap_err().to_string().contains("range r7: assertion failed"));
    }
    log.truncate_after(Some(log_id(2, 1, 50))).await.unwrap();
}

#[tokio::test]
async fn behind_a_full_queue_a_group_waits_as_a_task() {
    let (store, mut log) = restarted().await;
    log.append([entry(2, 101)], IOFlushed::noop()).now_or_never().unwrap().unwrap();

    store.queued_bytes.store(QUEUED_BYTES_MAX, Ordering::Relaxed);
    let mut append = Box::pin(log.append([entry(2, 102)], IOFlushed::noop()));
    assert!((&mut append).now_or_never().is_none());
    append.await.unwrap();
    assert_eq!(store.log.unsynced(), 0);
}

#[test]
fn an_append_with_a_gap_or_with_entries_of_a_later_leader_is_refused() {
    let is_taken = |entries, commit| {
        let (prev_log_id, leader_commit) = (Some(log_id(2, 1, 20)), Some(commit));
        check_append(&AppendEntriesRequest { vote: vote(3, 1), prev_log_id, entries, leader_commit }).is_ok()
    };
    assert!(is_taken(vec![entry(2, 21), entry(3, 22)], log_id(3, 1, 30)));
    assert!(!is_taken(vec![], log_id(4, 2, 20)));
    assert!(!is_taken(vec![], log_id(3, 2, 20)));
    assert!(!is_taken(vec![entry(4, 21)], log_id(2, 1, 20)));
    assert!(!is_taken(vec![entry(3, 22)], log_id(2, 1, 20)));
}
