//! The statements that this router has run, counted by role, database and fingerprint.
//!
//! A plan holds on to its entry, so another execution locks only that entry. The map is read when a statement has a new plan, and
//! written when its fingerprint is new.

mod indexes;
mod periods;

use indexes::IndexCounters;
use parking_lot::{Mutex, RwLock};
use periods::Periods;
use planner::parse::Statement;
use planner::parse::normal_form::normal_text;
use runtime::{PhysicalClock, SystemClock};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tables::activity::past::{PastStatement, Report, StatementKey, Tally};

/// The default of PostgreSQL's `pg_stat_statements.max`.
pub const ENTRIES_MAX: usize = 5_000;
/// So many go at once when there is no room: those that have not run for the longest time.
const EVICTED_ENTRIES: usize = ENTRIES_MAX / 20;
const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;
const TEXT_BYTES_MAX: usize = 4 << 10;
pub const PLAN_BYTES_MAX: usize = 2 << 10;

#[derive(Default)]
struct Executions {
    tally: Tally,
    periods: Periods,
    /// The outline of the last plan.
    plan: Arc<str>,
}

/// One statement of one role in one database.
pub struct Entry {
    key: StatementKey,
    text: String,
    executions: Mutex<Executions>,
    /// It has left the map.
    is_gone: AtomicBool,
}

impl Entry {
    /// Whether executions with this key are still counted here.
    pub fn counts(&self, key: StatementKey) -> bool {
        self.key == key && !self.is_gone.load(Ordering::Relaxed)
    }

    pub fn add(&self, execution: &Tally, plan: &Arc<str>) {
        let Executions { tally, periods, plan: last_plan } = &mut *self.executions.lock();
        tally.add(execution);
        periods.record(execution);
        if !Arc::ptr_eq(last_plan, plan) {
            *last_plan = plan.clone();
        }
    }
}

#[derive(Default)]
struct State {
    entries: HashMap<StatementKey, Arc<Entry>>,
    evictions: u64,
    since_micros: i64,
}

impl State {
    fn remove(&mut self, key: &StatementKey) {
        if let Some(entry) = self.entries.remove(key) {
            entry.is_gone.store(true, Ordering::Relaxed);
        }
    }

    fn evict(&mut self) {
        let age = |entry: &Arc<Entry>| (entry.executions.lock().tally.last_micros, entry.key);
        let mut by_age: Vec<_> = self.entries.values().map(age).collect();
        for (_, key) in by_age.select_nth_unstable(EVICTED_ENTRIES).0 {
            self.remove(key);
        }
        self.evictions += 1;
    }
}

/// See the module.
pub struct History {
    state: RwLock<State>,
    pub indexes: IndexCounters,
}

impl History {
    pub fn new(since_micros: i64) -> History {
        History {
            state: RwLock::new(State { since_micros, ..Default::default() }),
            indexes: IndexCounters::new(since_micros),
        }
    }

    /// The entry of a statement that has begun at `began_micros`.
    pub fn entry(&self, key: StatementKey, statement: &Statement, began_micros: i64) -> Arc<Entry> {
        if let Some(entry) = self.state.read().entries.get(&key) {
            return entry.clone();
        }

        let text = normal_text(&statement.text, TEXT_BYTES_MAX);
        let tally = Tally { last_micros: began_micros, ..Default::default() };
        let executions = Mutex::new(Executions { tally, ..Default::default() });
        let new = Arc::new(Entry { key, text, executions, is_gone: AtomicBool::new(false) });

        let mut state = self.state.write();
        if state.entries.len() >= ENTRIES_MAX {
            state.evict();
        }
        state.entries.entry(key).or_insert(new).clone()
    }

    /// Drops the entries that agree with all fields of `pattern` that are not zero.
    pub fn reset(&self, pattern: StatementKey, now_micros: i64) {
        let fits = |key: &StatementKey| {
            [0, key.user_id].contains(&pattern.user_id)
                && [0, key.database_id].contains(&pattern.database_id)
                && [0, key.fingerprint].contains(&pattern.fingerprint)
        };

        let mut state = self.state.write();
        for key in state.entries.keys().copied().filter(fits).collect::<Vec<_>>() {
            state.remove(&key);
        }
        if pattern == StatementKey::default() {
            (state.evictions, state.since_micros) = (0, now_micros);
        }
    }

    pub fn report(&self) -> Report {
        let state = self.state.read();
        let (evictions, since_micros) = (state.evictions, state.since_micros);
        let entries: Vec<_> = state.entries.values().cloned().collect();
        drop(state);

        let now_micros = (SystemClock.wall_ns() / 1_000).cast_signed() - POSTGRES_EPOCH_MICROS;
        let describe = |entry: Arc<Entry>| {
            let executions = entry.executions.lock();
            (executions.tally.calls > 0).then(|| PastStatement {
                key: entry.key,
                tally: executions.tally,
                text: entry.text.clone(),
                plan: executions.plan.to_string(),
                periods: executions.periods.report(now_micros),
            })
        };
        let statements = entries.into_iter().filter_map(describe).collect();
        Report { statements, evictions, since_micros, indexes: self.indexes.report() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(fingerprint: usize) -> StatementKey {
        StatementKey { user_id: 1, database_id: 1, fingerprint: fingerprint as u64 }
    }

    #[test]
    fn entries_and_texts_are_bounded_and_those_in_use_stay() {
        let history = History::new(0);
        let run = |fingerprint: usize, text: &str, at: usize| {
            let entry = history.entry(key(fingerprint), &planner::parse(text).unwrap()[0], at as i64);
            entry.add(&Tally::one(at as i64, 1.0, 0), &Arc::default());
            entry
        };

        let busy = run(1, &format!("select {}a", "a, ".repeat(1_500)), 0);
        let idle = run(2, "select 1", 0);
        for number in 3..=ENTRIES_MAX + 1 {
            run(1, "select 1", number);
            run(number, "select 1", number);
        }

        let report = history.report();
        assert_eq!((report.statements.len(), report.evictions), (ENTRIES_MAX + 1 - EVICTED_ENTRIES, 1));
        assert!(busy.counts(key(1)) && !idle.counts(key(2)));
        assert_eq!(busy.text.len(), TEXT_BYTES_MAX);
    }
}
