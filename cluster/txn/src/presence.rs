//! Presence reads: the transaction asks whether keys have a value, and depends on nothing else of them.
//!
//! ```text
//! child    finds its parent present at t; a refresh fails if the parent has gone
//! parent   its deletion is moved above t; the refresh of its scan for children then fails by the new child
//! ```
//! So timestamps alone prevent orphans. A KEY SHARE lock only turns the restart into a wait, and may be lost.

use crate::{
    Transaction, TxnError,
    coordinator::Coordinator,
    read::{BatchLimits, READS_MAX},
    state::{Requirement, State},
    view::View,
    weak::Basis,
};
use futures::future::BoxFuture;
use kv::{
    Key, KvError, Reply, Request,
    request::{Presence, PresenceKind, WaitPolicy},
};
use std::sync::Arc;

/// Keys that must have a value are looked at together, and before the statement ends if there are so many.
const REQUIRED_MAX: usize = 4_000;

/// How a transaction keeps a key that it has found present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    /// By a KEY SHARE lock at the leaseholder, for which a deleter waits.
    Lock,
    /// By timestamps alone: the deleter or this transaction restarts. The nearest replica of a GLOBAL domicile answers.
    Prove,
    /// As `Prove`, after waiting for a deleter that has come first. The deleter then never has to restart.
    Await,
}

impl From<Hold> for PresenceKind {
    fn from(hold: Hold) -> PresenceKind {
        match hold {
            Hold::Lock => PresenceKind::Lock,
            Hold::Prove => PresenceKind::Plain,
            Hold::Await => PresenceKind::Await,
        }
    }
}

impl Requirement {
    pub fn failure(&self) -> TxnError {
        TxnError::ConditionFailed { tag: self.tag, key: self.key.clone() }
    }

    /// The request that fails a commit unless the key has a value.
    pub fn presence(&self) -> Request {
        Request::Presence(Presence { key: self.key.clone(), kind: PresenceKind::Require as i32 })
    }
}

impl State {
    /// The required keys about which the buffer says nothing, each once. They stay required.
    ///
    /// # Errors
    /// `ConditionFailed`: the buffer deletes a required key.
    pub fn required_of_ranges(&self) -> Result<Vec<Requirement>, TxnError> {
        let mut own = self.buffer.presence_of(self.required.iter().map(|r| &r.key));
        let mut open = Vec::with_capacity(own.len());
        for required in &self.required {
            match own.remove(&required.key) {
                Some(None) => open.push(required.clone()),
                Some(Some(false)) => return Err(required.failure()),
                Some(Some(true)) | None => {}
            }
        }
        Ok(open)
    }
}

impl Transaction {
    /// Waits for an open deletion of a row that a check has found, and says whether the row still exists. If it is gone, later
    /// checks see the deletion.
    ///
    /// # Errors
    /// The row is gone, and the level does not let the statement go on: `Restart`, or `SnapshotTooOld` under REPEATABLE READ.
    pub fn outlasts_deleters<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<bool, TxnError>> {
        Box::pin(async move {
            // The search that has found the row must not keep the read timestamp below the deletion.
            self.look_at_present().await?;
            let keys = std::slice::from_ref(key);
            if self.hold_present(keys, Hold::Lock).await? == [true] {
                return Ok(true);
            }
            self.require_seen(keys).await.map(|()| false)
        })
    }
}

impl Coordinator {
    /// Which of `keys` have a value after all own writes.
    pub async fn are_present(
        self: &Arc<Self>,
        keys: &[Key],
        kind: PresenceKind,
        basis: Basis,
    ) -> Result<Vec<bool>, TxnError> {
        // A check of a weak transaction must not leave a deleter the chance to fail its commit.
        let kind = if self.state.lock().tasks.rechecked.is_some() { PresenceKind::Lock } else { kind };
        let (kind, basis) =
            if basis == Basis::Check { (PresenceKind::Lock, basis) } else { (kind, Basis::Serial) };
        let (mut found, written, untouched, sequence) = {
            let state = self.state.lock();
            state.usable()?;
            let found = state.buffer.presence_of(keys.iter());
            let unknown = found.iter().filter(|(_, known)| known.is_none()).map(|(key, _)| *key);
            // A reader from `Db::begin_as` does not know where its writer has intents.
            let (written, untouched): (Vec<&Key>, Vec<&Key>) =
                unknown.partition(|key| self.options.start.is_some() || state.has_intents_near(key));
            (found, written, untouched, state.sequences.last())
        };

        // A follower serves only reads of sequence 0, which need not see own intents.
        let (of_written, of_untouched) = futures::future::try_join(
            self.present_at_ranges(&written, kind, View { basis, ..View::at(sequence) }),
            self.present_at_ranges(&untouched, kind, View { basis, ..View::at(0) }),
        )
        .await?;

        let answers = written.into_iter().zip(of_written).chain(untouched.into_iter().zip(of_untouched));
        found.extend(answers.map(|(key, is_present)| (key, Some(is_present))));
        Ok(keys.iter().map(|key| found.get(key) == Some(&Some(true))).collect())
    }

    async fn present_at_ranges(
        self: &Arc<Self>,
        keys: &[&Key],
        kind: PresenceKind,
        view: View,
    ) -> Result<Vec<bool>, TxnError> {
        let mut found = Vec::with_capacity(keys.len());
        for lot in keys.chunks(READS_MAX) {
            let requests = lot
                .iter()
                .map(|&key| Request::Presence(Presence { key: key.clone(), kind: kind as i32 }))
                .collect();
            let locking = kind == PresenceKind::Lock;
            let reply = self.read(requests, BatchLimits::default(), locking, WaitPolicy::Block, view).await?;

            for reply in reply.replies {
                let Some(Reply::Get(got)) = reply.reply else {
                    return Err(KvError::bug("a presence read was not answered as such").into());
                };
                found.push(got.value.is_some());
            }
        }
        Ok(found)
    }

    pub async fn require_present(self: &Arc<Self>, key: Key, tag: u64) -> Result<(), TxnError> {
        let many = {
            let state = &mut *self.state.lock();
            state.usable()?;
            let sequence = state.sequences.next();
            state.required.push(Requirement { key, tag, sequence });
            state.required.len() >= REQUIRED_MAX
        };
        if many { self.check_required().await } else { Ok(()) }
    }

    /// Looks at the keys that must have a value. They stay required until they have been found, or are rolled back.
    pub async fn check_required(self: &Arc<Self>) -> Result<(), TxnError> {
        let open = self.state.lock().required.clone();
        let Some(newest) = open.last().map(|r| r.sequence) else { return Ok(()) };

        let keys: Vec<Key> = open.iter().map(|r| r.key.clone()).collect();
        let found = Box::pin(self.are_present(&keys, PresenceKind::Await, Basis::Serial)).await?;
        if let Some((missing, _)) = open.iter().zip(found).find(|(_, is_present)| !is_present) {
            return Err(missing.failure());
        }

        self.state.lock().required.retain(|r| r.sequence > newest);
        Ok(())
    }
}
