//! Locks that statements have left to their commit, which takes all of them in one round trip, beside the fence.
//!
//! Such statements have run on the cached catalog without asking anybody. Their commit goes on only if every lock is free, that
//! catalog is still the newest, and the tables that they have taken for empty are so. Otherwise the session runs them again, so it
//! defers locks only while its client has seen nothing.

use crate::lease::{Lease, Use};
use crate::rows::locks::{self, Lock};
use futures::future::{try_join, try_join_all};
use imbl::{OrdMap, OrdSet};
use kv::{Key, Span, Timestamp, reply::GetReply, request::WaitPolicy};
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions, Values};

#[derive(Clone)]
pub struct DeferredLocks {
    /// The version of the catalog on which the statements have run.
    pub(crate) version: u64,
    pub(crate) locks: OrdSet<Lock>,
    /// The tables that the statements have taken for empty, with the spans of their rows.
    pub(crate) empty_tables: OrdMap<u32, Vec<Span>>,
}

impl DeferredLocks {
    pub(crate) fn on(version: u64) -> DeferredLocks {
        DeferredLocks { version, locks: OrdSet::new(), empty_tables: OrdMap::new() }
    }

    /// The error by which the session runs the statements again.
    pub fn refusal() -> SqlError {
        SqlError::new(SqlState::SERIALIZATION_FAILURE, "the schema change has met another transaction")
            .with_retry(Retry::WithLocks)
    }

    /// Takes and marks the locks, and reads `rows` under shared locks.
    ///
    /// # Errors
    /// `refusal`, or as reads of the transaction.
    pub(super) async fn take(
        &self,
        lease: &Lease,
        txn: &Transaction,
        rows: &[Key],
    ) -> SqlResult<Vec<GetReply>> {
        let (wanted, current_at) = (self.locks.iter().cloned().collect(), lease.now());
        let locking = locks::try_acquire_and_read(txn, &wanted, rows);
        let (found, ()) = try_join(locking, self.require_empty(lease, current_at)).await?;
        let found = found.ok_or_else(DeferredLocks::refusal)?;

        // The look at the empty tables says nothing of a later read timestamp.
        if found.version != self.version || txn.read_ts() > current_at {
            lease.cache.reach(found.version).await?;
            return Err(DeferredLocks::refusal());
        }

        for lock in &wanted {
            locks::mark(txn, lock).await?;
        }
        Ok(found.rows)
    }

    /// Whether a fence of these uses keeps all writers from the tables that were taken for empty.
    pub(super) fn is_covered_by(&self, uses: &[Use]) -> bool {
        self.empty_tables.keys().all(|id| uses.contains(&Use::write(*id)) || uses.contains(&Use::read(*id)))
    }

    /// Looks at those tables as of `at`. The transaction does not prove this read, so the switch must.
    ///
    /// # Errors
    /// `refusal`, or a table cannot be read.
    pub(super) async fn require_empty(&self, lease: &Lease, at: Timestamp) -> SqlResult<()> {
        let looks = self.empty_tables.iter().map(|(id, spans)| async move {
            if !is_empty(&lease.db, spans, at).await? {
                lease.note_filled(*id);
                return Err(DeferredLocks::refusal());
            }
            Ok(())
        });
        try_join_all(looks).await.map(drop)
    }
}

/// The fence may stand already, so the look waits for no writer.
async fn is_empty(db: &Db, spans: &[Span], at: Timestamp) -> Result<bool, TxnError> {
    let reader =
        db.begin(TxnOptions { name: "empty table".to_owned(), start: Some(at), ..Default::default() });
    let one_key =
        ScanOptions { keys_max: 1, values: Values::None, wait: WaitPolicy::Error, ..Default::default() };
    match try_join_all(spans.iter().map(|span| reader.scan(span.clone(), one_key.clone()))).await {
        Err(TxnError::TravelRefused(_) | TxnError::LockNotAvailable { .. }) => Ok(false),
        pages => Ok(pages?.iter().all(|page| page.rows.is_empty() && page.resume.is_none())),
    }
}
