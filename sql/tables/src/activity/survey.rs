//! All sessions and lock waits at one moment. Routers know which transaction a session runs, and cells know which one it waits for.

use super::Backend;
use super::past::Report;
use super::tenants::TenantLoad;
use bytes::Bytes;
use proto::wire::LockWait;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// What a router tells of itself.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RouterReport {
    #[prost(uint64, tag = 1)]
    pub router_id: u64,
    #[prost(string, tag = 2)]
    pub region: String,
    #[prost(message, required, tag = 3)]
    pub clock: kv::report::ClockReport,
    /// To each other region, as last measured.
    #[prost(btree_map = "string, uint64", tag = 4)]
    pub round_trips_us: BTreeMap<String, u64>,
    /// Absent unless the survey has asked for them.
    #[prost(message, optional, tag = 600)]
    pub figures: Option<kv::figures::Figures>,
}

/// What one statement knows of the sessions of the cluster.
#[derive(Default)]
pub struct Survey {
    /// By process id.
    backends: Vec<Backend>,
    pid_by_txn: HashMap<Bytes, i32>,
    /// A transaction may wait at several ranges at once.
    waits_by_txn: HashMap<Bytes, Vec<LockWait>>,
    /// Microseconds since 2000-01-01.
    pub taken_micros: i64,
    /// Cells and routers that did not answer, as people call them.
    pub silent: Vec<String>,
    /// Empty unless the statement reads `pg_stat_statements` or its kin.
    pub past: Report,
    pub routers: Vec<RouterReport>,
    /// Empty unless the statement reads a view of tenants.
    pub tenants: Vec<TenantLoad>,
}

impl Survey {
    pub fn new(mut backends: Vec<Backend>, waits: Vec<LockWait>, taken_micros: i64) -> Survey {
        backends.sort_by_key(|backend| backend.pid);
        let pid_by_txn = backends.iter().map(|backend| (backend.txn_id.clone(), backend.pid)).collect();

        let mut waits_by_txn: HashMap<Bytes, Vec<LockWait>> = HashMap::new();
        for wait in waits {
            waits_by_txn.entry(wait.waiter.clone()).or_default().push(wait);
        }
        Survey { backends, pid_by_txn, waits_by_txn, taken_micros, ..Survey::default() }
    }

    pub fn backends(&self) -> &[Backend] {
        &self.backends
    }

    /// Routers do not agree on process ids, so two sessions have the same one by a rare chance.
    pub fn with_pid(&self, pid: i32) -> &[Backend] {
        let rest = &self.backends[self.backends.partition_point(|backend| backend.pid < pid)..];
        &rest[..rest.partition_point(|backend| backend.pid == pid)]
    }

    fn waits_of(&self, backend: &Backend) -> &[LockWait] {
        self.waits_of_txn(&backend.txn_id)
    }

    /// The key-value locks for which a transaction waits, whether it has a session or not.
    pub fn waits_of_txn(&self, txn_id: &[u8]) -> &[LockWait] {
        self.waits_by_txn.get(txn_id).map_or(&[], Vec::as_slice)
    }

    /// The lock for which a session has waited longest.
    pub fn wait_of(&self, backend: &Backend) -> Option<&LockWait> {
        self.waits_of(backend).iter().max_by_key(|wait| wait.waited_us)
    }

    fn holders<'a>(&self, waits: impl Iterator<Item = &'a LockWait>) -> BTreeSet<i32> {
        let holders = waits.flat_map(|wait| &wait.holders);
        holders.map(|holder| self.pid_by_txn.get(holder).copied().unwrap_or(0)).collect()
    }

    /// The sessions that keep `pid` waiting. A holder without a session is 0, like a prepared transaction in PostgreSQL.
    pub fn blocking_pids(&self, pid: i32) -> BTreeSet<i32> {
        let mut pids = self.holders(self.with_pid(pid).iter().flat_map(|backend| self.waits_of(backend)));
        pids.extend(self.with_pid(pid).iter().flat_map(|backend| &backend.awaited_pids));
        pids.extend(
            self.with_pid(pid).iter().flat_map(|b| &b.lock_wait).flat_map(|wait| &wait.blocking_pids),
        );
        pids
    }

    /// The sessions whose locks in these tables keep a transaction without a session waiting.
    pub fn pids_blocking_jobs(&self, tables: &[u32]) -> BTreeSet<i32> {
        let of_jobs = self.waits_by_txn.iter().filter(|(txn, _)| !self.pid_by_txn.contains_key(*txn));
        self.holders(of_jobs.flat_map(|(_, waits)| waits).filter(|wait| tables.contains(&wait.table_id)))
    }

    /// The sessions behind a fence for which a transaction waits, directly or through other transactions.
    pub fn fenced_blockers(&self, txn_id: &[u8]) -> Vec<&Backend> {
        let (mut txns, mut next_txns) = (BTreeSet::new(), vec![Bytes::copy_from_slice(txn_id)]);
        let (mut pids, mut next_pids) = (BTreeSet::new(), Vec::<i32>::new());
        while let Some(txn) = next_txns.pop() {
            if txn.is_empty() || !txns.insert(txn.clone()) {
                continue;
            }
            next_txns.extend(self.waits_of_txn(&txn).iter().flat_map(|wait| &wait.holders).cloned());
            next_pids.extend(self.pid_by_txn.get(&txn));

            // A session can hold an advisory lock without a transaction.
            while let Some(pid) = next_pids.pop() {
                if pids.insert(pid) {
                    next_pids.extend(self.blocking_pids(pid));
                    next_txns.extend(self.with_pid(pid).iter().map(|backend| backend.txn_id.clone()));
                }
            }
        }
        pids.into_iter().flat_map(|pid| self.with_pid(pid)).filter(|backend| backend.is_fenced).collect()
    }

    /// The sessions for which the schema change of `pid` waits, and which in turn wait for it.
    ///
    /// Of several schema changes in one cycle only the oldest names a victim, so that one of them goes on.
    pub fn deadlock_victims(&self, pid: i32) -> Vec<&Backend> {
        let [changer] = self.with_pid(pid) else { return Vec::new() };
        let is_older_change =
            |b: &Backend| !b.awaited_pids.is_empty() && (b.query_start, b.pid) < (changer.query_start, pid);

        let mut waiters_by_pid: HashMap<i32, Vec<i32>> = HashMap::new();
        for backend in self.backends.iter().filter(|backend| !is_older_change(backend)) {
            for blocker in self.blocking_pids(backend.pid) {
                waiters_by_pid.entry(blocker).or_default().push(backend.pid);
            }
        }

        let (mut behind, mut next) = (BTreeSet::new(), vec![pid]);
        while let Some(pid) = next.pop() {
            behind.insert(pid);
            next.extend(waiters_by_pid.remove(&pid).unwrap_or_default());
        }
        behind
            .into_iter()
            .filter(|pid| changer.awaited_pids.contains(pid))
            .flat_map(|pid| self.with_pid(pid))
            .collect()
    }
}
