//! Finds the marked erasures that have committed since a time, so that no read of the past shows their rows.
//!
//! The ledger (`catalog::erasure`) has them all, but only leaseholders can tell its last seconds, and a follower read must not ask
//! them. So the committer of an erasure announces it to all routers before it answers its client. If it cannot reach one, it waits
//! for `UNANNOUNCED_MAX` instead. A router therefore needs the ledger only for older times, or after an announcement.

use catalog::erasure::{decode_key, requests_span, secret_key, tables_span};
use kv::{DomicileId, Span, Timestamp};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use txn::{ChangesOptions, ChangesReader, ChangesSource, Db, ReaderOptions, TxnError, TxnOptions};

/// How long after its commit an erasure may be unknown to a router. It exceeds the lag of an idle range's closed timestamp.
pub const UNANNOUNCED_MAX: Duration = Duration::from_secs(15);
/// After this time without an answer from a leaseholder, a replica's state of the ledger may be enough.
const LEDGER_TIMEOUT_MS: u64 = 5_000;

/// One marked transaction's changes of one table.
pub struct Erasure {
    pub at: Timestamp,
    /// `None` for a transaction of release 0.10, which may have changed any table of its domicile.
    pub table_id: Option<u32>,
}

/// One router's knowledge of recent erasures.
pub struct Erasures {
    /// The router may have missed announcements before this time.
    listening_since: Mutex<Timestamp>,
    /// By database, a time at or after its last announced erasure.
    announced: Mutex<BTreeMap<u32, Timestamp>>,
    is_in_use: AtomicBool,
}

impl Erasures {
    pub fn new(now: Timestamp) -> Erasures {
        Erasures {
            listening_since: Mutex::new(now),
            announced: Mutex::default(),
            is_in_use: AtomicBool::new(false),
        }
    }

    /// Call it when a cell has begun to relay questions to this router.
    pub fn note_listening(&self, now: Timestamp) {
        self.listening_since.lock().forward(now);
    }

    pub fn note_announced(&self, database_id: u32, at: Timestamp) {
        self.announced.lock().entry(database_id).or_default().forward(at);
        self.is_in_use.store(true, Ordering::Relaxed);
    }

    pub fn last_announced(&self, database_id: u32) -> Timestamp {
        self.announced.lock().get(&database_id).copied().unwrap_or_default()
    }

    /// Every acknowledged erasure after the returned time has been announced to this router.
    pub fn unannounced_until(&self, now: Timestamp) -> Timestamp {
        now.saturating_sub_ns(UNANNOUNCED_MAX.as_nanos() as u64).max(*self.listening_since.lock())
    }

    /// Whether this router knows that the cluster has had an erasure.
    pub fn is_in_use(&self) -> bool {
        self.is_in_use.load(Ordering::Relaxed)
    }

    /// Whether the cluster's first erasure had committed at `at`.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn was_in_use(&self, db: &Db, at: Timestamp) -> Result<bool, TxnError> {
        if self.is_in_use() {
            return Ok(true);
        }
        let read_secret = |at: Timestamp| async move {
            let name = "erasures".to_owned();
            let options = TxnOptions { name, start: Some(at), follower_read: true, ..Default::default() };
            db.begin(options).get(secret_key()).await
        };

        db.clock().reach(at).await;
        let secret = match read_secret(at).await {
            // The first erasure cannot commit while the system domicile has no majority.
            Err(error @ TxnError::Unavailable { .. }) => {
                let closed = db.closed_near(&[Span::prefix(&secret_key())]).await.map_err(|_| error)?;
                read_secret(closed.min(at)).await?
            }
            read => read?,
        };
        self.is_in_use.fetch_or(secret.is_some(), Ordering::Relaxed);
        Ok(self.is_in_use())
    }

    /// Returns the erasures in `(from, to]` in one domicile of a database.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub async fn read(
        &self,
        db: &Db,
        database_id: u32,
        domicile: DomicileId,
        (from, to): (Timestamp, Timestamp),
    ) -> Result<Vec<Erasure>, TxnError> {
        let spans = [requests_span(domicile), tables_span(domicile)];
        match read_ledger(db, &spans, (from, to), ChangesSource::Leaseholders).await {
            // The past is how rows are rescued from a domicile that has lost its majority, and nobody erases there meanwhile.
            Err(error @ (TxnError::Unavailable { .. } | TxnError::StatementTimeout { .. })) => {
                let closed = db.closed_near(&spans).await.ok();
                let closed =
                    closed.filter(|at| *at >= self.last_announced(database_id).min(to)).ok_or(error)?;
                read_ledger(db, &spans, (from, closed.min(to)), ChangesSource::NearReplicas).await
            }
            read => read,
        }
    }
}

async fn read_ledger(
    db: &Db,
    spans: &[Span],
    (from, to): (Timestamp, Timestamp),
    source: ChangesSource,
) -> Result<Vec<Erasure>, TxnError> {
    let pages = ChangesOptions { timeout_ms: LEDGER_TIMEOUT_MS, ..Default::default() };
    let options = ReaderOptions { source, pages, newest_only: from.is_zero(), ..Default::default() };
    let mut reader = ChangesReader::new(db.clone(), spans.to_vec(), from, to, options);

    let mut tables_by_txn: BTreeMap<_, BTreeSet<u32>> = BTreeMap::new();
    while let Some(page) = reader.next_page().await? {
        for version in page {
            if let Some((txn, table_id)) = decode_key(&version.key) {
                tables_by_txn.entry((version.at, txn.0)).or_default().extend(table_id);
            }
        }
    }

    let mut found = Vec::new();
    for ((at, _), table_ids) in tables_by_txn {
        found.extend(table_ids.is_empty().then_some(Erasure { at, table_id: None }));
        found.extend(table_ids.into_iter().map(|id| Erasure { at, table_id: Some(id) }));
    }
    Ok(found)
}
