//! The updates that wait for a row, from which the update that gets the row fills its command.
//!
//! Invariant: a waiting update is either withdrawn by its own request or taken by another, never both. A taken update gets exactly
//! one [`Fate`], and its request reports nothing definite before that. The queue is bounded by the requests that wait in the range.

use super::replica::{Applied, ProposeError};
use crate::mvcc::TxnView;
use kv::{Bytes, Key, Timestamp, TxnId, update::Update};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use tokio::sync::oneshot;

/// All that another request needs to commit an update.
pub(super) struct WaitingUpdate {
    pub update: Update,
    pub txn: TxnView,
    pub write_ts: Timestamp,
    /// The lease must cover this timestamp.
    pub covers: Timestamp,
    /// Zero means no limit.
    pub commit_below: Timestamp,
}

/// The version that an update writes.
pub(super) struct Version {
    pub at: Timestamp,
    pub row: Bytes,
}

/// The outcome of a taken update. If its sender is dropped instead, the outcome is unknown.
pub(super) enum Fate {
    Committed(Version),
    /// Nothing was written, and the update continues by itself.
    LeftOut,
}

type Entry = (WaitingUpdate, oneshot::Sender<Fate>);

/// The waiting updates of one range, by row and order of arrival.
#[derive(Default)]
pub(super) struct WaitingUpdates(Mutex<BTreeMap<(Key, u64), Entry>>);

impl WaitingUpdates {
    pub fn offer(&self, arrival: u64, waiting: WaitingUpdate) -> Offer<'_> {
        let (place, (sender, fate)) = ((waiting.update.key.clone(), arrival), oneshot::channel());
        let earlier = self.0.lock().insert(place.clone(), (waiting, sender));
        assert!(earlier.is_none(), "a request makes one offer at a time");
        Offer { queue: self, place: Some(place), fate }
    }

    /// Takes the oldest update of a row. The caller holds the row's write latch.
    pub fn take(&self, key: &Key) -> Option<Entry> {
        let mut queue = self.0.lock();
        let (place, _) = queue.range((key.clone(), 0)..).next().filter(|((row, _), _)| row == key)?;
        let place = place.clone();
        queue.remove(&place)
    }
}

/// A request's place among the waiting updates. Dropping it withdraws the update, unless that has been taken.
pub(super) struct Offer<'a> {
    queue: &'a WaitingUpdates,
    place: Option<(Key, u64)>,
    pub fate: oneshot::Receiver<Fate>,
}

impl Offer<'_> {
    /// Returns false if the update has been taken.
    pub fn withdraw(&mut self) -> bool {
        self.place.take().is_some_and(|place| self.queue.0.lock().remove(&place).is_some())
    }
}

impl Drop for Offer<'_> {
    fn drop(&mut self) {
        self.withdraw();
    }
}

/// The updates that have joined a command. Dropping it tells them their fate, also after an early return or a panic.
#[derive(Default)]
pub(super) struct Joined {
    members: Vec<(TxnId, Version, oneshot::Sender<Fate>)>,
    command: CommandState,
}

#[derive(Default)]
enum CommandState {
    #[default]
    NotApplied,
    Unknown,
    Applied,
}

impl Joined {
    pub fn contains(&self, txn: TxnId) -> bool {
        self.members.iter().any(|(id, ..)| *id == txn)
    }

    pub fn push(&mut self, txn: TxnId, version: Version, sender: oneshot::Sender<Fate>) {
        assert!(self.members.last().is_none_or(|(_, last, _)| last.at < version.at), "the versions ascend");
        self.members.push((txn, version, sender));
    }

    pub fn begin_proposal(&mut self) {
        self.command = CommandState::Unknown;
    }

    pub fn end_proposal(mut self, outcome: &Result<Applied, ProposeError>) {
        self.command = match outcome {
            Ok(_) => CommandState::Applied,
            Err(ProposeError::NotApplied(_)) => CommandState::NotApplied,
            Err(ProposeError::Unknown(_)) => CommandState::Unknown,
        };
        self.announce();
    }

    fn announce(&mut self) {
        for (_, version, sender) in self.members.drain(..) {
            // A request that was cancelled no longer listens.
            match self.command {
                CommandState::Applied => drop(sender.send(Fate::Committed(version))),
                CommandState::NotApplied => drop(sender.send(Fate::LeftOut)),
                CommandState::Unknown => {}
            }
        }
    }
}

impl Drop for Joined {
    fn drop(&mut self) {
        self.announce();
    }
}
