//! Renews the proofs of a long transaction, so that garbage collection cannot fail its commit.
//!
//! A proof compares the versions since its read, and these are collected after `--collect-after`. A transaction that stays open
//! therefore validates its proofs every few minutes, and lets them start from there. Unlike a protected timestamp, this keeps no garbage.

use super::proofs::Kind;
use crate::{TxnError, TxnOptions, coordinator::Coordinator, state::State};
use kv::transaction::ENDED_KEPT_MS;
use std::sync::{Arc, Weak};
use tokio::time::{Duration, sleep};

/// Cells keep versions for at least `ENDED_KEPT_MS`, so two renewals in a row may fail.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(ENDED_KEPT_MS / 4);

/// Runs until the coordinator is gone.
pub(crate) async fn renew_proofs(coordinator: Weak<Coordinator>) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        let Some(coordinator) = coordinator.upgrade() else { return };
        if let Err(error) = Box::pin(coordinator.renew_once()).await {
            tracing::debug!(txn = %coordinator.id, %error, "proofs were not renewed");
        }
    }
}

impl Coordinator {
    async fn renew_once(&self) -> Result<(), TxnError> {
        let Some(reader) = self.begin_renewal() else { return Ok(()) };
        let at = reader.state.lock().read_ts;

        // The commit reports a changed row, unless a rollback to a savepoint makes it irrelevant.
        if !self.are_locked_reads_unchanged(&reader, at).await? {
            return Ok(());
        }
        let searched: Vec<_> = self.state.lock().proofs().of_spans(Kind::Search).collect();
        let are_searches_unchanged = reader.are_unchanged(&searched, at).await?;

        let state = &mut *self.state.lock();
        if let Some(weak) = state.weak.as_mut().filter(|weak| !weak.is_committing) {
            weak.proofs.has_changed_searches |= !are_searches_unchanged;
            weak.proofs.finish_renewal(at);
            weak.locked_at.forward(at);
        }
        Ok(())
    }

    /// Returns a reader at the present, if there is anything to renew. It has the transaction's id, so it passes the own intents,
    /// but it shares neither timestamps nor deadline with the running statement.
    fn begin_renewal(&self) -> Option<Arc<Coordinator>> {
        let state = &mut *self.state.lock();
        let weak = state.weak.as_mut().filter(|weak| weak.has_proofs() && !weak.is_committing)?;
        weak.proofs.begin_renewal();

        let options = TxnOptions {
            name: "renewal of proofs".to_owned(),
            principal: self.options.principal.clone(),
            catalog_version: state.catalog_version,
            ..Default::default()
        };
        let at = self.services.clock.now().to_timestamp();
        let reading = State::new(at, at, &options);
        Some(Coordinator::with_state(self.services.clone(), options, self.id, self.start_ts, reading))
    }
}
