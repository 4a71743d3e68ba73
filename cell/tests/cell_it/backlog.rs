//! A backlog of log takes bounded memory, and keeps no range from serving.

use crate::raft_cluster::{Cluster, FIRST, key, until};
use cell::{
    execute::RangeReplica,
    injected::FaultKind,
    seam::{LogChange, LogDone, LogEntry, LogStore, StoreError},
    transport::Verdict,
};
use kv::{Bytes, RangeId, Request, StoreId};
use proto::wire::InjectFaultRequest;
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

const ROW_BYTES: usize = 100_000;

/// The bytes that were read from the logs and are still in memory.
#[derive(Default)]
struct Meter {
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
