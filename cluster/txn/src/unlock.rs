//! Frees the locks that were taken since a savepoint, when the transaction rolls back to it.
//!
//! The coordinator keeps its lock spans in layers, one for each savepoint. A rollback frees what only the upper layers cover. A
//! row that was locked before stays locked, and returns to the strength that it had then (`upgrades`).
//!
//! Serializability does not depend on this: a range removes only intents whose values are all undone, and locks in memory may be
//! lost at any time. A release that comes late leaves the stored locks that were taken after it.

use crate::{coordinator::Coordinator, state::State};
use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use kv::{
    Bytes, Span, TxnStatus,
    request::{KeptLock, ResolveIntent},
};
use kv_client::spans::LOCK_SPANS_BYTES_MAX;
use kv_client::{resolve_intents, spans::SpanSet};
use std::{sync::Arc, time::Duration};
use tokio::sync::RwLock;

/// Layers of one transaction. The locks of older savepoints stay until it ends.
const LAYERS_MAX: usize = 64;
/// How long a locking read waits for an earlier release, which would otherwise take its new lock away.
const UNLOCKING_WAIT_MAX: Duration = Duration::from_secs(1);

pub(crate) struct LockLayers {
    /// By ascending number. Layer 0 holds the locks from before all savepoints.
    layers: Vec<(u64, SpanSet)>,
    newest: u64,
    /// Ends when all releases so far have.
    unlocking: Option<Shared<BoxFuture<'static, ()>>>,
    /// Shared by the heartbeats that take locks again: a release must come after them.
    pub relocking: Arc<RwLock<()>>,
}

impl LockLayers {
    pub fn new(held: impl Iterator<Item = Span>) -> LockLayers {
        let mut base = SpanSet::new(LOCK_SPANS_BYTES_MAX);
        held.for_each(|span| base.insert(span));
        LockLayers { layers: vec![(0, base)], newest: 0, unlocking: None, relocking: Arc::default() }
    }

    pub fn begin(&mut self) -> u64 {
        if self.layers.len() > LAYERS_MAX {
            self.merge_down(1);
        }
        self.newest += 1;
        self.layers.push((self.newest, SpanSet::new(LOCK_SPANS_BYTES_MAX)));
        self.newest
    }

    /// The number of the newest savepoint so far.
    pub fn newest(&self) -> u64 {
        self.newest
    }

    pub fn lock(&mut self, span: Span) {
        if let Some((_, top)) = self.layers.last_mut() {
            top.insert(span);
        }
    }

    /// Notes a lock as if it had been taken when `layer` was the newest.
    pub fn lock_in(&mut self, layer: u64, span: Span) {
        if let Some((_, held)) = self.layers.iter_mut().rev().find(|(number, _)| *number <= layer) {
            held.insert(span);
        }
    }

    /// Hands the locks of a released savepoint to the one before it.
    pub fn release(&mut self, layer: u64) {
        if let Some(at) = self.layers.iter().rposition(|(number, _)| *number == layer) {
            self.merge_down(at);
        }
    }

    fn merge_down(&mut self, at: usize) {
        let (_, mut upper) = self.layers.remove(at);
        self.layers[at - 1].1.append(&mut upper);
    }

    /// Empties `layer`, ends the later ones, and returns what no earlier one covers.
    pub fn take_since(&mut self, layer: u64) -> Vec<Span> {
        let mut taken = SpanSet::new(LOCK_SPANS_BYTES_MAX);
        for (_, mut upper) in self.layers.extract_if(.., |(number, _)| *number >= layer) {
            taken.append(&mut upper);
        }

        let mut freed = taken.to_vec();
        for (_, held) in &self.layers {
            freed = freed.into_iter().flat_map(|span| held.gaps(span)).collect();
        }
        self.layers.push((layer, SpanSet::new(LOCK_SPANS_BYTES_MAX)));
        freed
    }
}

impl Coordinator {
    /// Frees and weakens locks in the background. The writes since the savepoint are ignored already.
    pub fn unlock_since(&self, state: &mut State, layer: u64) {
        let lock_generation = state.stored.generation();
        state.stored.rollbacks = lock_generation;
        let freed = state.footprint.give_up_since(layer);
        let weakened = if state.may_weaken_locks { state.footprint.weaken_since(layer) } else { Vec::new() };
        let is_due = !(freed.is_empty() && weakened.is_empty());
        let Some(layers) = state.footprint.layers.as_mut().filter(|_| is_due) else { return };
        state.stored.give_up(&freed, &weakened);

        // Earlier rollbacks have seen to their own intents, so the newest stretch is enough.
        let template = ResolveIntent {
            txn_id: Bytes::copy_from_slice(&self.id.0),
            status: TxnStatus::Pending as i32,
            ignored: state.sequences.ignored().last().copied().into_iter().collect(),
            lock_generation,
            ..Default::default()
        };
        let mut requests: Vec<_> =
            freed.into_iter().map(|span| ResolveIntent { span, ..template.clone() }).collect();
        for (span, strength) in weakened {
            let kept = Some(Box::new(KeptLock { strength: strength as i32, txn_start: self.start_ts }));
            requests.push(ResolveIntent { span, kept, ..template.clone() });
        }

        let (earlier, relocking) = (layers.unlocking.take(), layers.relocking.clone());
        let (sender, txn) = (self.services.sender.clone(), self.id);
        let storing = state.stored.storing.clone();
        let task = tokio::spawn(async move {
            // A request that takes or stores one of these locks again must not arrive after the release.
            drop(relocking.write().await);
            if let Some(storing) = storing {
                drop(storing.lock().await);
            }
            if let Err(error) = resolve_intents(&*sender, requests).await {
                tracing::debug!(%txn, %error, "locks since a savepoint stay until the transaction ends");
            }
            if let Some(earlier) = earlier {
                earlier.await;
            }
        });
        layers.unlocking = Some(task.map(drop).boxed().shared());
    }

    pub async fn await_unlocking(&self) {
        let unlocking =
            self.state.lock().footprint.layers.as_ref().and_then(|layers| layers.unlocking.clone());
        if let Some(unlocking) = unlocking {
            // A lock that is lost after all is taken again with the next heartbeat.
            let _ = tokio::time::timeout(UNLOCKING_WAIT_MAX, unlocking).await;
        }
    }
}
