//! What the parts of a schedule's job share.

use crate::chain::Chain;
use crate::context::Context;
use crate::moment;
use crate::records::{self, Subject};
use catalog::backup::{BackupIndex, Schedule, Status};
use kv::Timestamp;
use layers::Window;
use parking_lot::Mutex;
use schema::ServiceWorker;
use tables::error::SqlResult;

/// Where the log stands in all sites.
#[derive(Clone)]
pub struct Frontier {
    pub subject: Subject,
    pub chain: Chain,
    /// The window of the last piece, if one has been written since the chain was inspected.
    pub previous: Option<Window>,
}

/// A job, while its schedule stays the same.
pub struct Following<'a> {
    pub cx: &'a Context,
    pub worker: &'a ServiceWorker,
    pub schedule: Schedule,
    /// `None`: the log has nothing to build on, or must look for it.
    pub frontier: Mutex<Option<Frontier>>,
}

impl<'a> Following<'a> {
    pub fn new(cx: &'a Context, worker: &'a ServiceWorker, schedule: Schedule) -> Following<'a> {
        Following { cx, worker, schedule, frontier: Mutex::new(None) }
    }

    pub async fn status(&self) -> SqlResult<Status> {
        Ok(records::status(&self.cx.db, &self.schedule.location, &self.schedule.database)
            .await?
            .unwrap_or_default())
    }

    /// Changes the status, unless the schedule has been changed or dropped. `change` may be called again.
    pub async fn update(&self, change: impl Fn(&mut Status) + Send + Sync) -> SqlResult<()> {
        let (schedule, change) = (&self.schedule, &change);
        records::transact(&self.cx.db, |txn| {
            Box::pin(async move {
                let stored =
                    records::get_in::<Schedule>(&txn, BackupIndex::Schedules.key(&[&schedule.name])).await?;
                if stored.as_ref() == Some(schedule) {
                    records::update_status_in(&txn, &schedule.location, &schedule.database, change).await?;
                }
                Ok(())
            })
        })
        .await
    }

    /// As `update`, for what is true only of one series.
    pub async fn update_of(&self, series: &str, change: impl Fn(&mut Status) + Send + Sync) -> SqlResult<()> {
        let if_same = |status: &mut Status| {
            if status.series == series {
                change(status);
            }
        };
        self.update(if_same).await
    }

    /// Logs an error that is new, and puts it into a field of the status as far as that can be written.
    pub async fn report(&self, error: String, field: fn(&mut Status) -> &mut String) {
        if self.status().await.is_ok_and(|mut status| *field(&mut status) == error) {
            return;
        }
        tracing::warn!(
            schedule = self.schedule.name.as_str(),
            error = error.as_str(),
            "a backup schedule is failing"
        );
        if let Err(error) = self.update(|status| field(status).clone_from(&error)).await {
            tracing::debug!(%error, "the status of a backup schedule is written later");
        }
    }

    /// Whether the schedule may still hold the versions of a moment.
    pub fn may_hold(&self, at: Timestamp) -> bool {
        !at.is_zero() && moment::seconds_between(at, self.cx.now()) < self.schedule.hold_s
    }
}
