//! Dated rows: their keys tell, within two seconds, when their transaction has committed.
//!
//! ```text
//! key = prefix / date (wall time, u64 BE) / transaction id / number (u32 BE)        date <= commit < date + DATED_WITHIN_NS
//! ```
//! So whoever wants the commits of some time reads a short span, and writers need no counter that would queue them. The commit
//! writes the rows blindly, behind all others. If it is then pushed too far, it deletes them and writes them under a new date.

use crate::state::{Dated, DatedRow};
use crate::{Transaction, TxnError, buffer::WriteKind, coordinator::Coordinator, counts::FlushCause};
use kv::{Bytes, DomicileId, Key, KvError, Timestamp, encoding, error::TxnRetry, key};
use std::{collections::BTreeSet, sync::Arc};

/// A commit lies less than this above the date of its rows.
pub const DATED_WITHIN_NS: u64 = 2_000_000_000;

impl Dated {
    fn limit(&self) -> Timestamp {
        Timestamp::new(self.date_ns + DATED_WITHIN_NS, 0)
    }
}

impl Transaction {
    /// Has the commit write these rows. It then lies at or above the time at which it began, so commits that follow each other on
    /// one clock are in that order. Call it once, right before the commit.
    pub fn commit_with_dated(&self, rows: Vec<DatedRow>) {
        self.inner.state.lock().dated = Some(Box::new(Dated { rows, date_ns: 0 }));
    }

    /// The domiciles in which it may have written. A further row in one of them makes its commit no more complicated.
    pub fn written_domiciles(&self) -> BTreeSet<DomicileId> {
        let state = self.inner.state.lock();
        let sent = state.footprint.domiciles.iter().filter(|(_, at)| at.has_intents).map(|(id, _)| *id);
        sent.chain(state.buffer.sample_keys().filter_map(|key| key::domicile_of(key).ok())).collect()
    }
}

impl Coordinator {
    /// Moves a transaction with dated rows to the present.
    pub(crate) fn begin_dating(&self) {
        let state = &mut *self.state.lock();
        if state.dated.is_some() {
            state.write_ts.forward(self.services.clock.now().to_timestamp());
        }
    }

    /// Buffers the dated rows, and returns the timestamp that the commit must lie below.
    pub(crate) async fn write_dated(self: &Arc<Self>) -> Result<Option<Timestamp>, TxnError> {
        let (writes, limit) = {
            let state = &mut *self.state.lock();
            let Some(dated) = &mut state.dated else { return Ok(None) };
            dated.date_ns = state.write_ts.wall_ns;
            (self.dated_writes(dated), dated.limit())
        };

        for (key, value) in writes {
            Box::pin(self.write(key, WriteKind::Put(value), 0)).await?;
        }
        Ok(Some(limit))
    }

    fn dated_writes(&self, dated: &Dated) -> Vec<(Key, Bytes)> {
        let write = |(row, number): (&DatedRow, u32)| {
            let mut key = row.prefix.to_vec();
            encoding::put_u64(&mut key, dated.date_ns);
            key.extend_from_slice(&self.id.0);
            encoding::put_u32(&mut key, number);
            (key.into(), row.value.clone())
        };
        dated.rows.iter().zip(0..).map(write).collect()
    }

    /// Whether a commit at the read timestamp, which is where a record commits, would lie too far above the date.
    pub(crate) fn is_outdated(&self) -> bool {
        let state = self.state.lock();
        state.dated.as_ref().is_some_and(|dated| state.read_ts >= dated.limit())
    }

    /// Replaces the intents of the dated rows by such of the present.
    pub(crate) async fn date_anew(self: &Arc<Self>) -> Result<(), TxnError> {
        let outdated = {
            let state = self.state.lock();
            // A delegated record takes no further intents into its list, and whoever recovers the transaction goes by that.
            if state.footprint.end_sent && state.footprint.written().count() > 1 {
                let reason = "its commit has taken too long".to_owned();
                return Err(KvError::TxnRetry(TxnRetry::new(state.write_ts, reason)).into());
            }
            state.dated.as_ref().map(|dated| self.dated_writes(dated)).unwrap_or_default()
        };

        for (key, _) in outdated {
            self.write(key, WriteKind::Delete, 0).await?;
        }
        self.begin_dating();
        self.write_dated().await?;
        self.flush(FlushCause::Commit).await
    }
}
