//! Keeps the records of a transaction alive from its first lock on, in every domicile where it has one.
//!
//! A transaction that ends within the first interval never makes a record before its decision.
//!
//! Unreplicated locks are kept alive too: they go with their leaseholder, so the coordinator takes them again and again, and a
//! new leaseholder grants them to nobody else until it must have heard of them (`cell/src/concurrency`).

use crate::{
    coordinator::{Coordinator, Services},
    state::Phase,
    weak::renew_proofs,
};
use kv::{
    BatchReply, BatchRequest, DomicileId, Key, KvError, Reply, Request,
    mvcc::LockStrength,
    request::{Get, HeartbeatTxn, Presence, PresenceKind, WaitPolicy},
    transaction::{HEARTBEAT_EXPIRY_MS, HEARTBEAT_INTERVAL_MS, LOCK_AGAIN_INTERVAL_MS},
};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use tokio::time::{Duration, Instant, sleep_until};

/// One heartbeat is given up in time for the next ones to come before the expiry.
const HEARTBEAT_TIMEOUT_MS: u64 = 2_000;
/// A range that does not answer must not keep the others from hearing: the next message does not wait for this one.
const LOCK_AGAIN_TIMEOUT_MS: u64 = 3 * LOCK_AGAIN_INTERVAL_MS;
/// Transactions of one process that take their locks again in one interval. Where more hold locks, each does so less often, and may
/// lose them when a lease moves.
const LOCK_AGAIN_TXNS_MAX: usize = 400;
const _: () = assert!(HEARTBEAT_INTERVAL_MS + HEARTBEAT_TIMEOUT_MS < HEARTBEAT_EXPIRY_MS);

/// Most transactions end sooner after their first lock, and never get a task or a timer.
const YOUNG_FOR: Duration = Duration::from_millis(LOCK_AGAIN_INTERVAL_MS / 2);

/// The transactions that took their first lock within `YOUNG_FOR`, and when.
pub(crate) type Young = Mutex<Vec<(Weak<Coordinator>, Instant)>>;

async fn start_survivors(services: Arc<Services>) {
    tokio::time::sleep(YOUNG_FOR).await;
    let young = std::mem::take(&mut *services.young.lock());
    for (coordinator, since) in young {
        if let Some(coordinator) = coordinator.upgrade() {
            coordinator.keep_alive(since);
        }
    }
}

impl Coordinator {
    /// To be called when a lock may exist.
    pub fn start_heartbeat(self: &Arc<Self>) {
        if std::mem::replace(&mut self.state.lock().heartbeats, true) {
            return;
        }

        let mut young = self.services.young.lock();
        young.push((Arc::downgrade(self), Instant::now()));
        if young.len() == 1 {
            drop(young);
            self.services.runtime.spawn(start_survivors(self.services.clone()));
        }
    }

    /// Starts the task of a transaction that has held locks `since`.
    fn keep_alive(self: &Arc<Self>, since: Instant) {
        let weak = Arc::downgrade(self);
        let renewals = renew_proofs(weak.clone());
        let beats = {
            let weak = weak.clone();
            async move {
                let mut last = since;
                loop {
                    sleep_until(last + Duration::from_millis(HEARTBEAT_INTERVAL_MS)).await;
                    let Some(coordinator) = weak.upgrade() else { return };
                    if !coordinator.beat().await {
                        return;
                    }
                    last = Instant::now();
                }
            }
        };
        let locks = async move {
            sleep_until(since + Duration::from_millis(LOCK_AGAIN_INTERVAL_MS)).await;
            let Some(holders) = weak.upgrade().map(|coordinator| coordinator.services.lock_holders.clone())
            else {
                return;
            };
            while weak.upgrade().is_some_and(|coordinator| coordinator.lock_again()) {
                let intervals = Arc::strong_count(&holders).div_ceil(LOCK_AGAIN_TXNS_MAX) as u64;
                tokio::time::sleep(Duration::from_millis(LOCK_AGAIN_INTERVAL_MS * intervals)).await;
            }
        };
        tokio::spawn(async move {
            tokio::select! {
                biased;
                _ = async { tokio::join!(beats, locks) } => {}
                () = renewals => {}
            }
        });
    }
    /// Sends for the unreplicated locks once more; says whether there may be a next time.
    fn lock_again(self: &Arc<Self>) -> bool {
        self.begin_storing();
        let (header, requests, watched, under_way) = {
            let state = self.state.lock();
            if matches!(state.phase, Phase::Aborted(_) | Phase::Ended) {
                return false;
            }
            let locks = state.footprint.unreplicated().iter();
            let requests: Vec<_> =
                locks.map(|(key, strength)| lock_request(key.clone(), *strength)).collect();
            if requests.is_empty() {
                return true;
            }
            // What somebody else has got meanwhile is lost: the commit will find out whether that matters.
            let mut header = self.header_without_deadline(&state, state.sequences.last(), WaitPolicy::Skip);
            header.locks_again = true;
            header.timeout_ms = LOCK_AGAIN_TIMEOUT_MS;

            // A snapshot locks versions above the read timestamp, and a request below them would be refused.
            let mut watched = Vec::new();
            if let (Some(weak), Some(txn)) = (&state.weak, &mut header.txn) {
                txn.read_ts.forward(weak.locked_at);
                txn.write_ts.forward(weak.locked_at);
                txn.uncertainty_limit.forward(weak.locked_at);
                watched.extend(state.footprint.unreplicated().keys().cloned());
            }

            let layers = state.footprint.layers.as_ref();
            let Ok(under_way) = layers.map(|layers| layers.relocking.clone().try_read_owned()).transpose()
            else {
                return true;
            };
            (header, requests, watched, under_way)
        };
        let (services, txn, coordinator) = (self.services.clone(), self.id, Arc::downgrade(self));
        tokio::spawn(async move {
            match services.sender.send(BatchRequest::new(header, requests)).await {
                Ok(reply) => {
                    if let Some(coordinator) = coordinator.upgrade() {
                        coordinator.note_lost_locks(&watched, &reply);
                    }
                }
                Err(error) => tracing::debug!(%txn, %error, "locks were not taken again"),
            }
            drop(under_way);
        });
        true
    }

    /// Notes the keys that `lock_again` has found with another holder. That one may never write them, so no proof would fail.
    fn note_lost_locks(&self, keys: &[Key], reply: &BatchReply) {
        let mut state = self.state.lock();
        let Some(weak) = &mut state.weak else { return };
        for (key, answer) in keys.iter().zip(&reply.replies) {
            if matches!(&answer.reply, Some(Reply::Get(got)) if got.skipped) {
                weak.note_lost_lock(key);
            }
        }
    }

    /// One heartbeat at every record; says whether there should be more.
    pub async fn beat(&self) -> bool {
        let _under_way = self.heartbeat_gate.lock().await;
        let domiciles = {
            let state = &mut *self.state.lock();
            match state.phase {
                Phase::Active | Phase::FlushIncomplete(_) | Phase::Deciding => {
                    state.footprint.begin_heartbeats()
                }
                Phase::Aborted(_) | Phase::Ended => return false,
            }
        };
        let beats = domiciles.into_iter().map(|d| self.beat_in(d));
        for result in futures::future::join_all(beats).await {
            match result {
                Ok(()) => {}
                Err(KvError::TxnAborted(_)) => return false,
                Err(error) => tracing::debug!(txn = %self.id, %error, "heartbeat failed"),
            }
        }
        true
    }
    async fn beat_in(&self, domicile: DomicileId) -> Result<(), KvError> {
        let (header, needed_since, is_overtaken) = {
            let state = self.state.lock();
            let mut header = self.header_without_deadline(&state, state.sequences.last(), WaitPolicy::Block);
            if let Some(txn) = &mut header.txn {
                txn.has_record = state.footprint.has_record(domicile);
            }
            header.timeout_ms = HEARTBEAT_TIMEOUT_MS;
            (header, state.footprint.records_needed_since.get(&domicile).copied(), state.is_overtaken)
        };
        let sent = self.services.clock.now().to_timestamp();
        let record_key = kv::key::txn_record(domicile, self.id);
        let heartbeat = HeartbeatTxn { record_key, needed_since, is_overtaken };
        let reply = self.send(header, vec![Request::HeartbeatTxn(heartbeat)]).await?;
        let mut state = self.state.lock();
        state.footprint.set_record(domicile);
        state.heard.insert(domicile, sent);
        if let Some(Reply::Txn(record)) = reply.replies.into_iter().next().and_then(|r| r.reply) {
            state.write_ts.forward(record.write_ts); // a reader may have pushed it
        }
        Ok(())
    }
}

/// The request that takes a lock again. For KEY SHARE it must not read the value, or it would push the writers of the row.
pub(crate) fn lock_request(key: Key, strength: LockStrength) -> Request {
    match strength {
        LockStrength::KeyShare => Request::Presence(Presence { key, kind: PresenceKind::Lock as i32 }),
        _ => Request::Get(Get { key, lock: strength as i32 }),
    }
}
