//! Shows sessions to the crates below: to system views, and to the sweeper of temporary tables.

use crate::server::Services;
use crate::session::shared::SessionShared;
use catalog::descriptor::TemporarySession;
use datum::context::SessionInfo;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use schema::TemporarySchemas;
use schema::statistics::store::{self, BATCH_TABLES_MAX, Present};
use std::sync::Arc;
use tables::SqlResult;
use tables::activity::listing::{CursorRow, PreparedRow, StatementRow};
use tables::activity::statistics::DatabaseCounters;
use tables::activity::{Connection, RouterState, SessionState, ShownStatistics};
use tables::sequence::Sequences;
use tables::statistics::{Analyses, Analysis};

impl SessionState for SessionShared {
    fn sequences(&self) -> &Mutex<Sequences> {
        &self.sequences
    }

    fn shown_statistics(&self) -> Arc<Analyses> {
        self.shown_statistics.lock().upgrade().unwrap_or_default()
    }

    fn read_statistics<'a>(
        &'a self,
        database_id: u32,
        ids: &'a [u32],
        shown: ShownStatistics,
    ) -> BoxFuture<'a, SqlResult<Analyses>> {
        Box::pin(async move {
            let Some(services) = self.services.upgrade().filter(|_| !ids.is_empty()) else {
                return Ok(Analyses::new());
            };
            let (db, region) = (&services.db, &services.options.region);

            let mut all = Analyses::new();
            if shown == ShownStatistics::Counts {
                let counts = store::read_counts(db, ids).await?.into_iter();
                all.extend(
                    counts.map(|(id, counts)| {
                        (id, Arc::new(Analysis::new(counts, Default::default(), region)))
                    }),
                );
            } else {
                for ids in ids.chunks(BATCH_TABLES_MAX) {
                    all.extend(Present::read(db, database_id, ids).await?.with_values(db, region).await.0);
                }
            }

            let own = self.own_statistics.lock().upgrade().unwrap_or_default();
            for (id, analysis) in own.iter() {
                all.remove(id);
                all.extend(analysis.clone().map(|analysis| (*id, analysis)));
            }
            Ok(all)
        })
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
            certificate: session
                .handle
                .upgrade()
                .and_then(|handle| handle.login.as_ref()?.certificate.clone()),
        };
        self.sessions().into_iter().map(describe).collect()
    }

    fn counters(&self, database_id: u32) -> Arc<DatabaseCounters> {
        self.statistics.of(database_id)
    }

    fn started_micros(&self) -> i64 {
        self.started_micros
    }

    fn round_trip_ms(&self, region: &str) -> Option<u32> {
        self.distances.settled_ms(region)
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
