//! Shows sessions to the crates below: to system views, and to the sweeper of temporary tables.

use super::shared::SessionShared;
use crate::server::Services;
use catalog::descriptor::TemporarySession;
use datum::context::SessionInfo;
use parking_lot::Mutex;
use schema::TemporarySchemas;
use std::sync::Arc;
use tables::activity::listing::{CursorRow, PreparedRow, StatementRow};
use tables::activity::statistics::DatabaseCounters;
use tables::activity::{Connection, RouterState, SessionState};
use tables::sequence::Sequences;

impl SessionState for SessionShared {
    fn sequences(&self) -> &Mutex<Sequences> {
        &self.sequences
    }

    fn shown_statistics(&self) -> Arc<tables::statistics::Analyses> {
        self.shown_statistics.lock().upgrade().unwrap_or_default()
    }

    fn shown_prepared(&self) -> Vec<PreparedRow> {
        self.shown_prepared.lock().clone()
    }

    fn cursors(&self) -> Vec<CursorRow> {
        self.cursors.rows()
    }

    fn statements(&self) -> Vec<StatementRow> {
        self.statements.rows()
    }

    fn router(&self) -> Option<Arc<dyn RouterState>> {
        Some(self.services.upgrade()?)
    }
}

impl RouterState for Services {
    fn connections(&self) -> Vec<Connection> {
        let describe = |session: Arc<SessionShared>| Connection {
            pid: session.pid,
            user_id: self.user_of(session.pid),
            database_id: session.catalog().database_id,
            age_micros: session.clock_micros() - session.started_micros,
            encryption: session.encryption.get().cloned().flatten(),
        };
        self.sessions().into_iter().map(describe).collect()
    }

    fn counters(&self, database_id: u32) -> Arc<DatabaseCounters> {
        self.statistics.of(database_id)
    }

    fn started_micros(&self) -> i64 {
        self.started_micros
    }
}

impl TemporarySchemas for Services {
    fn session_for(&self, pid: i32) -> TemporarySession {
        self.temporary_session(pid)
    }

    fn in_use(&self) -> Vec<TemporarySession> {
        self.sessions().iter().map(|session| self.temporary_session(session.pid)).collect()
    }
}
