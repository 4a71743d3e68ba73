//! The holders and the queue of one key, and who of the queue may go.
//!
//! A request waits for the holders whose strength conflicts with its own. If there is none, it lets earlier requests go first
//! that conflict with it and could run now. As in PostgreSQL it passes those that still wait for a holder, and a holder that
//! asks for a stronger lock passes the whole queue: so a place in a queue never closes a circle.

use crate::mvcc::Holder;
use kv::{Timestamp, TxnId, mvcc::LockStrength};
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::Notify;

/// What a request wants of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Want {
    /// To read at a timestamp (uncertainty limit included), without a lock.
    Read(Timestamp),
    /// To lock, or to write what needs this strength.
    Lock(LockStrength),
}

/// Who asks.
#[derive(Clone, Copy, Debug)]
pub struct Asker {
    /// Of arrival in the range; kept over retries.
    pub sequence: u64,
    pub txn: Option<TxnId>,
}

/// What a waiter finds when it looks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Turn {
    /// Try again now.
    Go,
    /// The first of the holders that are in the way.
    Held(Holder),
    /// No holder is in the way, and another request is next.
    Behind,
}

pub(super) struct Waiter {
    pub asker: Asker,
    pub want: Want,
    pub active: bool,
    pub wake: Arc<Notify>,
}

#[derive(Default)]
pub(super) struct Entry {
    /// The intent in the store, noted only while requests wait, or beside locks if it is staged.
    pub intent: Option<Holder>,
    /// Unreplicated locks, one for each transaction, the oldest first.
    pub locks: Vec<Holder>,
    pub queue: BTreeMap<u64, Waiter>,
}

impl Entry {
    pub fn holders(&self) -> impl Iterator<Item = &Holder> {
        self.intent.iter().chain(&self.locks)
    }

    pub fn is_held_by(&self, txn: TxnId) -> bool {
        self.holders().any(|holder| holder.txn_id == txn)
    }

    /// The holders that are in the way of `asker`.
    pub fn blockers(&self, asker: Asker, want: Want) -> impl Iterator<Item = &Holder> {
        let others = self.holders().filter(move |holder| Some(holder.txn_id) != asker.txn);
        others.filter(move |holder| match want {
            Want::Lock(strength) => holder.strength.conflicts_with(strength),
            Want::Read(at) => holder.replicated && holder.timestamp <= at,
        })
    }

    /// The first transaction for which `waiter` waits.
    pub fn blocker_of(&self, waiter: &Waiter) -> Option<TxnId> {
        self.blockers(waiter.asker, waiter.want).next().map(|holder| holder.txn_id)
    }

    pub fn turn(&self, asker: Asker, want: Want) -> Turn {
        if let Some(holder) = self.blockers(asker, want).next() {
            return Turn::Held(holder.clone());
        }
        let Want::Lock(strength) = want else { return Turn::Go };
        if asker.txn.is_some_and(|txn| self.is_held_by(txn)) {
            return Turn::Go;
        }

        let goes_first = |earlier: &Waiter| {
            earlier.active
                && matches!(earlier.want, Want::Lock(other) if other.conflicts_with(strength))
                && (asker.txn.is_none() || earlier.asker.txn != asker.txn)
                && self.blocker_of(earlier).is_none()
        };
        let is_behind = self.queue.range(..asker.sequence).any(|(_, earlier)| goes_first(earlier));
        if is_behind { Turn::Behind } else { Turn::Go }
    }

    /// Wakes the requests whose turn it is.
    pub fn wake(&self) {
        for waiter in self.queue.values().filter(|w| w.active && self.turn(w.asker, w.want) == Turn::Go) {
            waiter.wake.notify_one();
        }
    }

    /// Adds an unreplicated lock, or makes that of its transaction stronger.
    pub fn lock(&mut self, holder: Holder) {
        match self.locks.iter_mut().find(|own| own.txn_id == holder.txn_id) {
            Some(own) => own.strength = own.strength.strongest(holder.strength),
            None => self.locks.push(holder),
        }
    }

    /// Notes an intent. It replaces the lock of its transaction unless that is stronger.
    pub fn lay(&mut self, intent: Holder) {
        self.locks.retain(|own| own.txn_id != intent.txn_id || !intent.strength.covers(own.strength));
        self.intent = Some(intent);
    }

    /// Ends the transaction's lock in memory.
    pub fn unlock(&mut self, txn: TxnId) {
        self.locks.retain(|lock| lock.txn_id != txn);
        self.wake();
    }

    /// Lowers the transaction's lock in memory to `kept`.
    pub fn weaken(&mut self, txn: TxnId, kept: LockStrength) {
        if let Some(own) = self.locks.iter_mut().find(|own| own.txn_id == txn && own.strength.covers(kept)) {
            own.strength = kept;
            self.wake();
        }
    }

    pub fn release(&mut self, txn: TxnId) {
        if self.is_held_by(txn) {
            self.intent.take_if(|intent| intent.txn_id == txn);
            self.locks.retain(|lock| lock.txn_id != txn);
            self.wake();
        }
    }
}
