//! A session's current activity, for `pg_stat_activity`.

use crate::wire::backend::TxnState;
use std::sync::Arc;

/// Of a running or the last statement. Times are microseconds since 2000-01-01.
#[derive(Clone, Debug)]
pub struct Activity {
    pub state: &'static str,
    pub query: Arc<str>,
    pub transaction_start: Option<i64>,
    pub query_start: i64,
    pub state_change: i64,
    /// The newest transaction of the session.
    pub txn: txn::Observer,
    /// Its statement waits for the admission controller.
    pub queued_as: Option<runtime::admission::Class>,
}

impl Activity {
    pub fn new(now: i64) -> Activity {
        Activity {
            state: "idle",
            query: Arc::from(""),
            transaction_start: None,
            query_start: now,
            state_change: now,
            txn: txn::Observer::default(),
            queued_as: None,
        }
    }
    /// A statement begins; `transaction_start`: of the block that it is in.
    pub fn run(&mut self, query: &Arc<str>, now: i64, transaction_start: Option<i64>) {
        self.state = "active";
        if !Arc::ptr_eq(&self.query, query) {
            self.query = query.clone();
        }
        self.transaction_start = transaction_start.or(Some(now));
        (self.query_start, self.state_change) = (now, now);
    }
    /// The session waits for its client.
    pub fn rest(&mut self, state: TxnState, now: i64) {
        let state = match state {
            TxnState::Idle => "idle",
            TxnState::InTransaction => "idle in transaction",
            TxnState::Failed => "idle in transaction (aborted)",
        };
        if self.state != state {
            (self.state, self.state_change) = (state, now);
        }
        if state == "idle" {
            self.transaction_start = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_at_rest_shows_its_last_statement() {
        let mut a = Activity::new(1);
        a.run(&Arc::from("select 1"), 2, None);
        assert_eq!((a.state, a.transaction_start), ("active", Some(2)));
        a.rest(TxnState::Idle, 3);
        assert_eq!((a.state, &*a.query, a.query_start, a.state_change), ("idle", "select 1", 2, 3));
        assert_eq!(a.transaction_start, None);
    }
}
