//! What the sessions of this router have done in each database since it started, for `pg_stat_database`.

use crate::error::{SqlError, SqlState};
use crate::snapshot::CatalogSnapshot;
use parking_lot::Mutex;
use planner::plan::PlanKind;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub fn add(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    pub fn get(&self) -> i64 {
        i64::try_from(self.0.load(Ordering::Relaxed)).unwrap_or(i64::MAX)
    }
}

/// The counters of one database.
#[derive(Default)]
pub struct DatabaseCounters {
    pub commits: Counter,
    pub rollbacks: Counter,
    pub inserted: Counter,
    pub updated: Counter,
    pub deleted: Counter,
    pub deadlocks: Counter,
    pub sessions: Counter,
    /// Sessions whose client vanished.
    pub abandoned: Counter,
    pub fatal: Counter,
    pub killed: Counter,
    /// The lifetimes of the sessions that have ended.
    pub session_micros: Counter,
    pub active_micros: Counter,
}

impl DatabaseCounters {
    /// Counts the rows that a statement reports in its tag.
    pub fn count_write(&self, kind: &PlanKind, rows: u64) {
        match kind {
            PlanKind::Update(_) => self.updated.add(rows),
            PlanKind::Delete(_) => self.deleted.add(rows),
            _ => self.inserted.add(rows),
        }
    }

    /// Counts an error that goes to the client.
    pub fn count_error(&self, error: &SqlError) {
        match error.code() {
            SqlState::DEADLOCK_DETECTED => self.deadlocks.add(1),
            SqlState::ADMIN_SHUTDOWN => self.killed.add(1),
            _ if error.is_fatal() => self.fatal.add(1),
            _ => {}
        }
    }
}

/// The counters of all databases.
#[derive(Default)]
pub struct Statistics(Mutex<HashMap<u32, Arc<DatabaseCounters>>>);

impl Statistics {
    /// Counts a new session and gives it the counters of its database. Forgets those of dropped databases.
    pub fn open(&self, database_id: u32, catalog: &CatalogSnapshot) -> Arc<DatabaseCounters> {
        let mut all = self.0.lock();
        if !all.contains_key(&database_id) {
            all.retain(|id, counters| {
                catalog.database_by_id(*id).is_some() || Arc::strong_count(counters) > 1
            });
        }

        let counters = all.entry(database_id).or_default();
        counters.sessions.add(1);
        counters.clone()
    }

    pub fn of(&self, database_id: u32) -> Arc<DatabaseCounters> {
        self.0.lock().get(&database_id).cloned().unwrap_or_default()
    }
}
