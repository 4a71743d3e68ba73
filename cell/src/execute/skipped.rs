//! Frees the locks of dead transactions that SKIP LOCKED has met.
//!
//! Only a request that waits asks for the fate of a holder. Where all readers skip, the rows of a coordinator that has died
//! would be left out for ever, so the range asks in the background.
//!
//! About an intent or a stored lock it asks before it answers: a commit over several ranges is acknowledged before its intents are resolved.

use super::Executor;
use crate::{
    concurrency::{Push, Pusher},
    mvcc::{Conflict, Holder},
};
use kv::{
    Key, KvError, Span, Timestamp, TxnId, TxnStatus, request::PushKind, transaction::HEARTBEAT_EXPIRY_MS,
};
use std::{collections::BTreeMap, time::Duration};

/// The pause after a round of questions; a range runs one round at a time.
const ROUND_PAUSE: Duration = Duration::from_millis(500);
/// How long a read that must not wait gives the records to answer.
const ASK_TIMEOUT: Duration = Duration::from_secs(1);

impl Executor {
    /// Whether the lock is an intent or a stored lock.
    pub(super) fn is_replicated(&self, conflict: &Conflict) -> bool {
        let locks = self.concurrency.locks();
        conflict.holder.as_ref().is_some_and(|h| h.replicated || locks.is_stored(&conflict.key, h.txn_id))
    }

    /// Tells the lock table which of the holders of skipped intents have ended.
    pub(super) async fn note_ended(&self, skipped: &[Conflict]) {
        let holders: BTreeMap<TxnId, Push> = skipped
            .iter()
            .filter(|conflict| self.is_replicated(conflict))
            .filter_map(|c| c.holder.as_ref().map(|h| (h.txn_id, query(c.key.clone(), h))))
            .collect();

        let questions = holders.into_iter().map(|(holder, push)| async move {
            match tokio::time::timeout(ASK_TIMEOUT, self.pusher.push(push)).await {
                Ok(Ok(record)) => self.concurrency.locks().note_finished(holder, &record),
                _ => tracing::debug!(%holder, "the holder of a skipped intent could not be asked"),
            }
        });
        futures::future::join_all(questions).await;
    }

    /// Starts a round of questions about those holders of `skipped` that are old enough to have expired.
    pub(super) fn free_abandoned(&self, skipped: &[Conflict]) {
        if skipped.is_empty() || self.faults.skip_without_asking() {
            return;
        }
        let Ok(round) = self.asking_skipped.clone().try_lock_owned() else { return };

        let young = self.clock.now().to_timestamp().saturating_sub_ns(HEARTBEAT_EXPIRY_MS * 1_000_000);
        let mut holders: BTreeMap<TxnId, (Holder, Vec<Key>)> = BTreeMap::new();
        for conflict in skipped {
            if let Some(holder) = conflict.holder.as_ref().filter(|holder| holder.start_ts < young) {
                let (_, keys) = holders.entry(holder.txn_id).or_insert_with(|| (holder.clone(), Vec::new()));
                keys.push(conflict.key.clone());
            }
        }
        if holders.is_empty() {
            return;
        }

        let pusher = self.pusher.clone();
        tokio::spawn(async move {
            for (holder, keys) in holders.into_values() {
                if let Err(error) = free_if_ended(&*pusher, &holder, keys).await {
                    tracing::debug!(%error, holder = %holder.txn_id, "the holder of a skipped lock could not be asked");
                }
            }
            tokio::time::sleep(ROUND_PAUSE).await;
            drop(round);
        });
    }
}

fn query(key: Key, holder: &Holder) -> Push {
    Push {
        key,
        pushee_id: holder.txn_id,
        pushee_start: holder.start_ts,
        vote_key: holder.vote_key.clone(),
        kind: PushKind::Query,
        push_to: Timestamp::ZERO,
        pusher_id: None,
    }
}

async fn free_if_ended(pusher: &dyn Pusher, holder: &Holder, keys: Vec<Key>) -> Result<(), KvError> {
    let Some(key) = keys.first().cloned() else { return Ok(()) };
    let record = pusher.push(query(key, holder)).await?;
    if matches!(record.txn_status(), TxnStatus::Committed | TxnStatus::Aborted) {
        pusher.resolve(keys.into_iter().map(Span::point).collect(), holder.txn_id, &record).await?;
    }
    Ok(())
}
