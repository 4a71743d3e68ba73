//! Reads that ask several regions at once.
//!
//! A row whose region is unknown has one possible key in each domicile. Reading them all and then locking the row takes two round
//! trips. A locking scan of each key takes one, and unlike a locking `Get` it locks nothing where the key is absent. The transaction
//! then forgets these domiciles, so that its heartbeats and its end do not depend on them.

use crate::{ScanOptions, Transaction, TxnError, Values, coordinator::Coordinator};
use kv::{Key, Span, key, mvcc::LockStrength, reply::Row, transaction::HEARTBEAT_INTERVAL_MS};

impl Transaction {
    /// Announces scans that run concurrently. Otherwise a transaction's first read runs alone, so that its range may move the timestamp.
    pub fn expect_concurrent_scans(&self, count: usize) {
        self.inner.state.lock().scan_parts += count;
    }

    /// Returns the rows at `keys`, and locks only those. It sets no limit on their size.
    ///
    /// With `None` nothing was sent, and the caller must read before it locks. A snapshot may lock a newer row without returning
    /// it, and a transaction with heartbeats would create a record in each domicile.
    ///
    /// # Errors
    /// As other locking reads.
    pub async fn lock_existing(
        &self,
        keys: &[Key],
        values: Values,
        lock: LockStrength,
    ) -> Result<Option<Vec<Row>>, TxnError> {
        let (read_ts, known) = {
            let state = self.inner.state.lock();
            let is_buffered = keys.iter().any(|key| state.buffer.value_at(key, u32::MAX).is_some());
            if is_buffered || state.weak.is_some() || state.tasks.is_leaf() || self.inner.may_have_beaten() {
                return Ok(None);
            }
            (state.read_ts, state.footprint.domiciles.keys().copied().collect::<Vec<_>>())
        };

        let spans: Vec<Span> = keys.iter().map(|key| Span::new(key.clone(), key::next(key))).collect();
        let pages = self.scan_many(&spans, ScanOptions { lock, values, ..ScanOptions::default() }).await?;

        // An attempt at an earlier timestamp may have locked a row that is gone now.
        let mut state = self.inner.state.lock();
        if state.read_ts == read_ts && !self.inner.may_have_beaten() {
            for (span, _) in spans.iter().zip(&pages).filter(|(_, page)| page.rows.is_empty()) {
                if let Some(domicile) = key::domicile_of(&span.start).ok().filter(|id| !known.contains(id)) {
                    state.footprint.forget_unlocked(domicile, span);
                }
            }
        }
        Ok(Some(pages.into_iter().flat_map(|page| page.rows).collect()))
    }
}

impl Coordinator {
    /// Whether the transaction is old enough to have sent a heartbeat.
    fn may_have_beaten(&self) -> bool {
        self.services.clock.now().to_timestamp() >= self.start_ts.add_ns(HEARTBEAT_INTERVAL_MS * 1_000_000)
    }
}
