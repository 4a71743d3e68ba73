//! HOLD and ADVANCE TO find a time at which the tables equal a snapshot of the source, while the source takes writes.
//!
//! ```text
//! HOLD           the worker stops at its position
//! at the source  a temporary slot gives a snapshot and its position L, which the worker cannot have passed
//! ADVANCE TO L   the worker goes to L and stops; the time of a read that sees this is the answer; the worker goes on
//! ```
//! A hold expires, so an interrupted client never stalls a subscription.

use super::records::Records;
use super::status::{DISABLED, FAILED, PAUSED, status};
use crate::pgoutput::Lsn;
use catalog::DatabaseDescriptor;
use catalog::subscription::{Subscription, TableStatus};
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::Db;

/// The source may need this long for a slot, because it waits for its open transactions.
const HOLD_NS: u64 = 120_000_000_000;
/// ADVANCE TO renews its hold while it waits, so that one can be short.
const ADVANCE_NS: u64 = 15_000_000_000;
const POLL_EVERY: Duration = Duration::from_millis(50);
const POLLS_PER_RENEWAL: usize = 20;

pub struct Hold<'a> {
    pub db: &'a Db,
    pub database: &'a DatabaseDescriptor,
    pub subscription: &'a Subscription,
}

impl Hold<'_> {
    pub async fn begin(&self) -> SqlResult<()> {
        self.limit(None, HOLD_NS).await
    }

    /// Returns the time as AS OF SYSTEM TIME takes it.
    pub async fn advance_to(&self, lsn: Lsn) -> SqlResult<String> {
        let (reached, progress) = (self.reach(lsn).await, self.records().progress);
        self.db.transact(Default::default(), |txn| async move { progress.clear_limit(&txn).await }).await?;
        reached
    }

    async fn reach(&self, lsn: Lsn) -> SqlResult<String> {
        loop {
            self.limit(Some(lsn), ADVANCE_NS).await?;
            for _ in 0..POLLS_PER_RENEWAL {
                let (progress, errors, at) = self.records().read(self.db).await?;
                if errors.job_id != self.subscription.job_id {
                    return Err(self.refusal("was altered meanwhile"));
                }
                // A table's copy may be ahead of the stream.
                if progress.position > lsn || progress.tables.iter().any(|table| table.copied_at > lsn.0) {
                    let hint =
                        "Run ALTER SUBSCRIPTION ... HOLD at most two minutes before you take the position.";
                    return Err(self.refusal(&format!("is past position {lsn}")).with_hint(hint));
                }
                if progress.position == lsn {
                    return Ok(format!("{}.{:010}", at.wall_ns, at.logical));
                }
                tokio::time::sleep(POLL_EVERY).await;
            }
        }
    }

    async fn limit(&self, lsn: Option<Lsn>, duration_ns: u64) -> SqlResult<()> {
        let status = status(self.db, self.database, self.subscription).await?;
        match status.state {
            DISABLED => return Err(self.refusal("is disabled")),
            PAUSED => return Err(self.refusal("is paused").with_hint("Run RESUME JOB for its job.")),
            FAILED => return Err(self.refusal(&format!("has failed: {}", status.error.unwrap_or_default()))),
            _ if !status.tables.iter().all(TableStatus::is_copied) => {
                return Err(self.refusal("is still copying tables"));
            }
            _ => {}
        }

        let (progress, expires) =
            (self.records().progress, self.db.clock().now().to_timestamp().add_ns(duration_ns));
        self.db
            .transact(Default::default(), |txn| async move {
                progress.set_limit(&txn, lsn, expires).await.map(drop)
            })
            .await
    }

    fn records(&self) -> Records {
        Records::of(self.database, self.subscription)
    }

    fn refusal(&self, why: &str) -> SqlError {
        let text = format!("subscription \"{}\" {why}", self.subscription.name);
        SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
    }
}
