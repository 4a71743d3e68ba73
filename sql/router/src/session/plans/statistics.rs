//! The statistics that a session plans with and shows, and what its transaction does to them.

use crate::session::Session;
use crate::statistics::exchange;
use kv::Timestamp;
use planner::plan::{Plan, PlanKind, Road};
use schema::statistics::store::Updates;
use std::sync::Arc;
use std::time::Duration;
use tables::activity::{SessionState, ShownStatistics};
use tables::statistics::{Analyses, Analysis};
use tables::{SessionCatalog, SqlResult};
use virtual_catalog::measured_tables;

/// How long a COMMIT waits until its statistics are stored. That goes on without it.
const PUBLISH_WAIT: Duration = Duration::from_secs(10);

/// What takes effect when the transaction commits.
#[derive(Default)]
pub(crate) struct Pending {
    /// Of ANALYZE, or `None` of TRUNCATE, in order. Until the commit only this session sees them.
    pub updates: Vec<(u32, Option<Arc<Analysis>>)>,
    /// Rows by table.
    changed: Vec<(u32, u64)>,
    /// What functions show, and the newest of `updates` for views. They are held here so that they go with the transaction.
    _shown: Option<Arc<Analyses>>,
    _own: Option<Arc<Updates>>,
}

impl Pending {
    fn newest(&self) -> Updates {
        self.updates.iter().cloned().collect()
    }
}

/// Differs when plans must be checked against the statistics again.
pub(crate) type StatisticsVersion = (u64, usize);

impl Session {
    pub(crate) fn statistics_version(&self) -> StatisticsVersion {
        (self.services.analyses.version(), self.txn.statistics.updates.len())
    }

    /// For `SessionCatalog::analysis`.
    pub(crate) fn analysis_source(&self) -> Arc<dyn Fn(u32) -> Option<Arc<Analysis>> + Send + Sync> {
        let (own, cache) = (self.txn.statistics.newest(), self.services.analyses.clone());
        Arc::new(move |id| own.get(&id).cloned().unwrap_or_else(|| cache.get(id)))
    }

    /// Has the statistics of a plan's tables loaded. Only a statement that is not short waits for them, and not for long.
    /// Says whether it must be planned again.
    pub(crate) async fn await_statistics(&self, plan: &Plan, catalog: &SessionCatalog) -> bool {
        let is_short = plan.road == Road::Compiled;
        if matches!(plan.kind, PlanKind::Ddl(_) | PlanKind::CopyFrom(_))
            || is_short && matches!(plan.kind, PlanKind::Insert(_))
        {
            return false;
        }

        // All that they could change in a short statement is its index.
        let tables = plan.versions.iter().filter_map(|(id, _)| catalog.snapshot.table(*id));
        let ids: Vec<u32> = tables
            .filter(|table| !is_short || !table.descriptor.indexes.is_empty())
            .map(|table| table.id)
            .collect();
        if ids.is_empty() {
            return false;
        }
        exchange::request(&self.services, self.database_id, &ids);
        if is_short {
            return false;
        }

        Box::pin(self.services.analyses.loaded(&ids)).await;
        self.catalog.as_ref().is_some_and(|(key, _)| key.statistics_version != self.statistics_version())
    }

    /// Lets the computed tables of a plan see the statistics of this transaction, and reads those that its functions show.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub(crate) async fn read_shown_statistics(
        &mut self,
        plan: &Plan,
        catalog: &SessionCatalog,
    ) -> SqlResult<()> {
        let own = Arc::new(self.txn.statistics.newest());
        *self.shared.own_statistics.lock() = Arc::downgrade(&own);
        self.txn.statistics._own = Some(own);
        if !plan.lookups.sizes {
            return Ok(());
        }

        let ids = measured_tables(&plan.lookups, catalog);
        let all =
            Arc::new(self.shared.read_statistics(self.database_id, &ids, ShownStatistics::Counts).await?);
        *self.shared.shown_statistics.lock() = Arc::downgrade(&all);
        self.txn.statistics._shown = Some(all);
        Ok(())
    }

    /// Counts the rows that a statement has written. Its transaction may have committed already.
    pub(crate) fn count_changes(&mut self, table_id: u32, rows: u64) {
        if rows == 0 || !self.services.options.auto_analyze {
            return;
        }
        if self.txn.txn.is_none() {
            return self.services.changes.add(&[(table_id, rows)], self.now());
        }

        let changed = &mut self.txn.statistics.changed;
        match changed.iter_mut().find(|(id, _)| *id == table_id) {
            Some((_, earlier)) => *earlier += rows,
            None => changed.push((table_id, rows)),
        }
    }

    /// Keeps new statistics of a table, or that it has none any more, until the commit.
    pub(crate) fn update_at_commit(&mut self, table_id: u32, analysis: Option<Arc<Analysis>>) {
        self.txn.statistics.changed.retain(|(id, _)| *id != table_id);
        self.txn.statistics.updates.push((table_id, analysis));
        self.catalog = None;
    }

    /// After a commit. A failure only leaves the old statistics.
    pub(crate) async fn commit_statistics(&self, pending: Pending) {
        if !pending.updates.is_empty() {
            Box::pin(self.publish_updates(pending.newest())).await;
        }
        if !pending.changed.is_empty() {
            self.services.changes.add(&pending.changed, self.now());
        }
    }

    async fn publish_updates(&self, mut updates: Updates) {
        // They describe rows that nobody else could see until now.
        let (services, database_id, at) = (self.services.clone(), self.database_id, self.now());
        for analysis in updates.values_mut().flatten() {
            let counts = catalog::statistics::TableCounts { at, ..analysis.counts.clone() };
            *analysis = Arc::new(Analysis::new(counts, analysis.values.clone(), &services.options.region));
        }

        let publishing = tokio::spawn(async move {
            if let Err(error) = exchange::publish(&services, database_id, at, updates).await {
                tracing::warn!(
                    code = %error.code(),
                    "the statistics of a committed transaction were not stored"
                );
            }
        });
        drop(tokio::time::timeout(PUBLISH_WAIT, publishing).await);
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.services.db.clock().now().to_timestamp()
    }
}
