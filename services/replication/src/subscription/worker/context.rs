//! The settings and the stored state that all parts of one worker share.

use crate::client::Config;
use crate::pgoutput::Lsn;
use crate::subscription::source_log::{History, SourceLog};
use crate::subscription::state::{Control, Fence, Progress, State, Store};
use catalog::subscription::Subscription;
use kv::DomicileId;
use router::server::Services;
use router::session::shared::SessionShared;
use schema::Report;
use std::sync::{Arc, OnceLock};
use tables::error::SqlResult;

/// The subscription that a worker serves. A change of it needs a new worker.
#[derive(Clone)]
pub struct Assignment {
    pub database_id: u32,
    pub domicile: DomicileId,
    pub subscription: Subscription,
    /// Includes the password.
    pub source: Config,
}

pub struct Context {
    pub services: Arc<Services>,
    pub assignment: Assignment,
    pub report: Report,
    pub fence: Fence,
    /// The log that all connections of this worker must read. Its first connection sets it.
    pub log: OnceLock<SourceLog>,
}

impl Context {
    pub async fn take_over(
        services: &Arc<Services>,
        assignment: &Assignment,
        report: &Report,
    ) -> SqlResult<Context> {
        let store = Store { domicile: assignment.domicile, oid: assignment.subscription.oid };
        let job_id = assignment.subscription.job_id;
        let fence = services
            .db
            .transact(Default::default(), |txn| async move { store.take_over(&txn, job_id).await })
            .await?;
        Ok(Context {
            services: services.clone(),
            assignment: assignment.clone(),
            report: report.clone(),
            fence,
            log: OnceLock::new(),
        })
    }

    pub async fn state(&self) -> SqlResult<State> {
        self.services
            .db
            .transact(Default::default(), |txn| async move { self.fence.store.read(&txn).await })
            .await
    }

    pub async fn control(&self) -> SqlResult<Control> {
        self.services.db.transact(Default::default(), |txn| async move { self.fence.check(&txn).await }).await
    }

    /// Commits progress that comes without rows.
    pub async fn record(&self, progress: &Progress) -> SqlResult<()> {
        self.services
            .db
            .transact(Default::default(), |txn| async move { self.fence.record(&txn, progress).await })
            .await
    }

    pub async fn follow_log(&self, history: &History, confirmed: Lsn) -> SqlResult<()> {
        self.services
            .db
            .transact(Default::default(), |txn| async move {
                self.fence.follow_log(&txn, history, confirmed).await
            })
            .await?;
        self.log.get_or_init(|| history.log);
        Ok(())
    }

    pub async fn follow_slot(&self, confirmed: Lsn) -> SqlResult<()> {
        self.services
            .db
            .transact(Default::default(), |txn| async move { self.fence.follow_slot(&txn, confirmed).await })
            .await
    }

    pub fn name(&self) -> &str {
        &self.assignment.subscription.name
    }

    pub fn slot_name(&self) -> &str {
        self.assignment.subscription.slot_name.as_deref().unwrap_or_default()
    }

    pub fn now_ns(&self) -> u64 {
        self.services.db.clock().now().wall_ns
    }

    /// Microseconds since 2000-01-01.
    pub fn now_micros(&self) -> i64 {
        SessionShared::micros(self.now_ns())
    }
}
