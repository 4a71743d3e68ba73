//! Makes sure that others cannot take a transaction for dead where it is about to lock, or has just read.
//!
//! Whoever meets a lock aborts its holder if the domicile has had no heartbeat for a while, counted from BEGIN before the first
//! one. So an old transaction beats before it locks in a new domicile. And an aborted transaction loses its intents before it
//! hears of the abort, so a read after a silence counts only once a heartbeat has found the record pending.

use crate::{TxnError, coordinator::Coordinator};
use kv::{Key, KvError, key, transaction::HEARTBEAT_EXPIRY_MS};
use std::{collections::BTreeSet, sync::Arc};

/// The other half of the expiry is left for the offset between clocks and the way of a request.
const SILENCE_NS_MAX: u64 = HEARTBEAT_EXPIRY_MS / 2 * 1_000_000;
/// Together they take as long as a batch looks for its range.
const BEATS_MAX: usize = 15;

impl Coordinator {
    /// Returns when the records in the domiciles of `keys` are known to have been pending at the time of the call. That costs
    /// nothing while the transaction is young or its heartbeats are answered.
    ///
    /// # Errors
    /// The transaction was aborted, or a record does not answer.
    pub async fn confirm_alive(self: &Arc<Self>, keys: impl FnOnce() -> Vec<Key>) -> Result<(), TxnError> {
        let lately = self.services.clock.now().to_timestamp().saturating_sub_ns(SILENCE_NS_MAX);
        if self.start_ts >= lately || self.state.lock().tasks.is_leaf() {
            return Ok(());
        }

        let mut silent: BTreeSet<_> = keys().iter().filter_map(|key| key::domicile_of(key).ok()).collect();
        for beats in 0..=BEATS_MAX {
            {
                let state = self.state.lock();
                silent.retain(|domicile| state.footprint.domiciles.contains_key(domicile));
                silent.retain(|domicile| state.heard.get(domicile).is_none_or(|at| *at < lately));
                if silent.is_empty() {
                    return Ok(());
                }
                state.usable()?;
                if beats > 0 {
                    state.timeout_ms()?;
                }
            }

            // A task of its own: a heartbeat that is dropped might make a record that nobody knows of.
            let coordinator = self.clone();
            drop(tokio::spawn(async move { coordinator.beat().await }).await);
        }
        Err(KvError::unavailable(format!(
            "{BEATS_MAX} heartbeats of the transaction got no answer in {silent:?}"
        ))
        .into())
    }
}
