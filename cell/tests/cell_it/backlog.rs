//! A backlog of log takes bounded memory, and keeps no range from serving.

use crate::raft_cluster::{Cluster, FIRST, key, until};
use cell::{
    execute::RangeReplica,
    injected::FaultKind,
    raft::{
        self, codec,
        log::{OUTLINE, VOTE, write_synced},
    },
    seam::{LogChange, LogDone, LogEntry, LogStore, StateStore, StoreError},
    store::{FjallStore, StoreOptions},
    transport::Verdict,
};
use kv::{
    Bytes, RangeId, ReplicaChange, ReplicaKind, Request, StoreId,
    command::{Keyspace, WriteBatch},
    request::AdminChangeReplicas,
};
use proto::wire::InjectFaultRequest;
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

const ROW_BYTES: usize = 100_000;

/// The bytes that were read from the logs, and those of them that are still in memory.
#[derive(Default)]
struct Meter {
    read: AtomicUsize,
    held: AtomicUsize,
    peak: AtomicUsize,
}

struct Held(Bytes, Arc<Meter>);

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.1.held.fetch_sub(self.0.len(), Relaxed);
    }
}

struct MeteredLog(Arc<dyn LogStore>, Arc<Meter>);

impl LogStore for MeteredLog {
    fn read(&self, group: RangeId, start: u64, end: u64, max: usize) -> Result<Vec<LogEntry>, StoreError> {
        let mut entries = self.0.read(group, start, end, max)?;
        for LogEntry { data, .. } in &mut entries {
            self.1.read.fetch_add(data.len(), Relaxed);
            self.1.peak.fetch_max(self.1.held.fetch_add(data.len(), Relaxed) + data.len(), Relaxed);
            *data = Bytes::from_owner(Held(data.clone(), self.1.clone()));
        }
        Ok(entries)
    }
    fn submit(&self, group: RangeId, changes: Vec<LogChange>, done: LogDone) {
        self.0.submit(group, changes, done);
    }
    fn first_index(&self, group: RangeId) -> Option<u64> {
        self.0.first_index(group)
    }
    fn last_index(&self, group: RangeId) -> Option<u64> {
        self.0.last_index(group)
    }
    fn get(&self, group: RangeId, name: &'static str) -> Result<Option<Bytes>, StoreError> {
        self.0.get(group, name)
    }
    fn groups(&self) -> Vec<RangeId> {
        self.0.groups()
    }
    fn used_bytes(&self) -> u64 {
        self.0.used_bytes()
    }
}

/// The state is made durable only on request, so a crash turns the whole log into a backlog.
async fn started(meter: Arc<Meter>) -> Arc<Cluster> {
    Cluster::started_with(move |config| {
        config.log = Arc::new(MeteredLog(config.log.clone(), meter.clone()));
        config.log_memory_bytes = 1 << 20;
        config.persist_every = Duration::from_secs(3_600);
        config.injected = Some(Arc::default());
    })
    .await
}

async fn load(c: &Arc<Cluster>, rows: u64) {
    for n in 0..rows {
        c.put(n, &"x".repeat(ROW_BYTES)).await.unwrap();
    }
}

pub fn pause_apply(c: &Cluster, store_id: u64, duration_ms: u64) {
    let kind = FaultKind::PausedApply as i32;
    c.cell(store_id).inject_fault(InjectFaultRequest { store_id, kind, duration_ms, amount_ms: 0 }).unwrap();
}

async fn until_applied(c: &Cluster, store: u64) {
    let bytes = c.cells().iter().map(|cell| cell.replica_bytes()).max().unwrap();
    until("the backlog is applied", 60, || c.cell(store).replica_bytes() >= bytes).await;
}

#[tokio::test(start_paused = true)]
async fn leaders_and_followers_hold_little_of_a_backlog_in_memory() {
    const ROWS: u64 = 240;
    for ranges in [1, 24] {
        let meter = Arc::new(Meter::default());
        let c = started(meter.clone()).await;
        for n in 0..ranges {
            c.send(Request::cut(key(n * ROWS / ranges), None)).await.unwrap();
        }
        until("all ranges are born", 10, || c.cell(3).replica_count() == c.cell(1).replica_count()).await;

        // The cell receives the backlog from its leaders at first, and then finds it in its own log.
        c.crash(3).await;
        load(&c, ROWS).await;
        c.peers.set_hook(Some(Arc::new(|_, _| Verdict::Delay(Duration::from_millis(5)))));
        for _ in 0..2 {
            c.start(3).await;
            pause_apply(&c, 3, 3_000);
            until_applied(&c, 3).await;
            c.crash(3).await;
        }
        let peak = meter.peak.load(Relaxed);
        assert!(peak < 8 << 20, "{peak} bytes of log were in memory with {ranges} ranges");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leaseholder_neither_leads_nor_gets_a_lease_before_it_has_applied_its_backlog() {
    let c = started(Arc::default()).await;
    c.put(0, "first").await.unwrap();
    c.cell(1).persist().await.unwrap();
    load(&c, 60).await;
    assert_eq!(c.leaseholder(FIRST), Some(1));
    c.crash(1).await;
    let restarted = c.start(1).await.replica(FIRST).unwrap();
    pause_apply(&c, 1, 600_000);

    tokio::select! {
        written = c.put(0, "meanwhile") => written.unwrap(),
        _ = until("it leads", 60, || restarted.is_raft_leader()) => panic!("it leads with a backlog"),
    }
    let holder = c.cell(c.leaseholder(FIRST).unwrap()).replica(FIRST).unwrap();
    let refusal = holder.transfer_lease(StoreId(1)).await.unwrap_err().to_string();
    assert!(refusal.contains("backlog") && holder.heir(&[StoreId(1)]).is_none(), "{refusal}");

    pause_apply(&c, 1, 0);
    until("it may have the lease", 10, || holder.heir(&[StoreId(1)]).is_some()).await;
    holder.transfer_lease(StoreId(1)).await.unwrap();
}

/// The first cell leads, and the apply of the second has stalled long after its start.
async fn with_a_stalled_follower() -> Arc<Cluster> {
    let c = started(Arc::default()).await;
    c.put(0, "first").await.unwrap();
    let group = c.cell(2).replica(FIRST).unwrap().raft().unwrap();
    until("its election timer runs", 10, || group.runtime_config().is_elect_enabled()).await;

    pause_apply(&c, 2, 600_000);
    c.put(0, "second").await.unwrap();
    until("its election timer stops", 10, || !group.runtime_config().is_elect_enabled()).await;
    c
}

#[tokio::test(start_paused = true)]
async fn a_stalled_follower_leaves_the_election_to_a_sound_one_that_is_slow() {
    let c = with_a_stalled_follower().await;
    let [stalled, sound] = [2, 3].map(|store| c.cell(store).replica(FIRST).unwrap());
    let heard_from = tokio::time::Instant::now() + Duration::from_millis(3_500);
    c.peers.set_hook(Some(Arc::new(move |from, _| {
        if from == StoreId(3) && tokio::time::Instant::now() < heard_from {
            Verdict::Drop
        } else {
            Verdict::Deliver
        }
    })));

    c.crash(1).await;
    until("there is a leader", 30, || stalled.is_raft_leader() || sound.is_raft_leader()).await;
    assert!(sound.is_raft_leader());
}

#[tokio::test(start_paused = true)]
async fn a_stalled_follower_that_alone_has_the_newest_entries_passes_them_on() {
    let c = with_a_stalled_follower().await;
    c.crash(3).await;
    c.put(0, "newest").await.unwrap();
    c.crash(1).await;
    c.start(3).await;
    assert_eq!(c.get(0).await.unwrap(), "newest");
}

#[tokio::test(start_paused = true)]
async fn a_range_serves_again_when_all_its_replicas_have_a_backlog() {
    let c = started(Arc::default()).await;
    load(&c, 60).await;
    for store in 1..=3 {
        c.crash(store).await;
    }
    for store in 1..=3 {
        assert!(c.start(store).await.replica(FIRST).unwrap().has_backlog());
    }

    // The first two campaign before the third, and the winner must hand over.
    pause_apply(&c, 1, 600_000);
    pause_apply(&c, 2, 600_000);
    assert_eq!(c.get(59).await.unwrap().len(), ROW_BYTES);
}

#[tokio::test(start_paused = true)]
async fn a_starting_cell_finds_the_memberships_in_its_backlog_without_reading_it() {
    let meter = Arc::new(Meter::default());
    let c = started(meter.clone()).await;
    c.start(4).await;
    load(&c, 30).await;
    let changes = vec![ReplicaChange::new(StoreId(4), ReplicaKind::NonVoter)];
    c.send(Request::AdminChangeReplicas(AdminChangeReplicas { key: key(0), generation: 0, changes }))
        .await
        .unwrap();
    until("the replica has arrived", 60, || c.cell(4).replica_count() == 1).await;
    load(&c, 30).await;

    let membership_index = async || {
        let group = c.cell(1).replica(FIRST).unwrap().raft().unwrap();
        let metrics = group.wait(None).metrics(|m| m.last_log_index.is_some(), "started").await.unwrap();
        metrics.membership_config.log_id().unwrap().index
    };
    let changed_at = membership_index().await;
    for store in 1..=4 {
        c.crash(store).await;
    }

    // Returns the index of the membership that the cell finds, and the number of rows that it reads.
    let log: Arc<dyn LogStore> = Arc::new(c.disks[&1].log.clone());
    let start_after = async |changes: Vec<LogChange>| {
        write_synced(&log, FIRST, changes).await.unwrap();
        meter.read.store(0, Relaxed);
        assert!(c.start(1).await.replica(FIRST).unwrap().has_backlog());
        let found = (membership_index().await, meter.read.load(Relaxed) / ROW_BYTES);
        c.crash(1).await;
        found
    };
    let vote = |term| LogChange::Put { name: VOTE, value: codec::encode_vote(&raft::vote(term, 2)) };
    for (changes, rows_max) in [(vec![], 1), (vec![vote(100)], 2)] {
        let (index, rows) = start_after(changes).await;
        assert_eq!(index, changed_at);
        assert!(rows <= rows_max, "{rows} of 60 rows were read");
    }

    // Release 0.9 replaces the end of the log, and leaves the outline as it is.
    let moved_to = changed_at + 5;
    let stored = log.read(FIRST, changed_at, log.last_index(FIRST).unwrap() + 1, usize::MAX).unwrap();
    let replaced = stored.iter().zip(moved_to..).map(|(stored, index)| {
        let mut entry = codec::decode_entry(&stored.data).unwrap();
        entry.log_id = raft::log_id(200, 2, index);
        LogEntry { index, data: codec::encode_entry(&entry) }
    });
    assert_eq!(start_after(vec![vote(200), LogChange::Append(replaced.collect())]).await.0, moved_to);
    assert_eq!(start_after(vec![LogChange::Put { name: OUTLINE, value: Bytes::new() }]).await.0, moved_to);
}

#[test]
fn a_store_snapshot_keeps_its_rows_but_not_the_memtables_of_later_writes() {
    const ROWS: u64 = 5;
    let dir = tempfile::tempdir().unwrap();
    let options = StoreOptions { memtable_bytes: 1 << 20, ..StoreOptions::small() };
    let store = FjallStore::open(dir.path(), &options).unwrap();
    let write = |round: u8| {
        let mut batch = WriteBatch::default();
        (0..ROWS).for_each(|n| batch.put(Keyspace::Versions, &key(n), &vec![round; ROW_BYTES]));
        batch.put(Keyspace::Local, &[round + 1], b"latest");
        batch.delete(Keyspace::Local, &[round]);
        store.write(&[&batch]).unwrap();
    };

    let mut snapshots = Vec::new();
    for round in 0..60 {
        write(round);
        snapshots.extend((round % 19 == 0).then(|| (round, store.snapshot())));
    }

    // A flushed memtable is freed only after a later write.
    let is_freed = (60..250).any(|round| {
        write(round);
        store.persist().unwrap();
        store.memtable_bytes() < 20 << 20
    });
    assert!(is_freed, "{} bytes of memtables", store.memtable_bytes());

    for (round, snapshot) in snapshots {
        let rows = snapshot.range(Keyspace::Versions, &key(1), &key(3), true).map(Result::unwrap);
        assert!(rows.map(|(key, value)| (key, value[0])).eq([(key(2), round), (key(1), round)]));
        assert_eq!(snapshot.range(Keyspace::Local, &[], &[], false).count(), 1);
        let has = |offset: u8| snapshot.get(Keyspace::Local, &[round + offset]).unwrap().is_some();
        assert_eq!([0, 1, 2].map(has), [false, true, false]);
    }
}
