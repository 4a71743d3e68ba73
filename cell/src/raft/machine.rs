//! The state machine that openraft drives: tells the replica how far to apply its log.

use super::{LogId, StoredMembership, Types};
use futures::{Stream, StreamExt, future::BoxFuture};
use openraft::{
    OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    alias::{SnapshotMetaOf, SnapshotOf},
    storage::{EntryResponder, RaftStateMachine},
};
use std::{collections::VecDeque, io, sync::Arc};

/// What applies a range's log. Called by one task, in log order.
pub trait Apply: Send + Sync {
    /// Applied log id and membership, as they are in the state store.
    fn applied(&self) -> (Option<LogId>, StoredMembership);
    /// Reads the next run of entries, which ends at index `through` or before, and applies it. Returns the applied index.
    ///
    /// # Errors
    /// Stops the replica for good, by name.
    fn apply(&self, through: u64) -> BoxFuture<'_, io::Result<u64>>;
    /// Puts the staged snapshot, which ends at `at`, in the place of the state.
    ///
    /// # Errors
    /// Stops the replica for good, by name.
    fn install(&self, at: Option<LogId>) -> BoxFuture<'_, io::Result<()>>;
}

/// Held by everything of a group that may still write to its state; see [`wait_until_gone`].
pub type Alive = Arc<()>;

/// Waits until no state machine worker holds `alive`: only then may the group be started again (DEPENDENCIES 1.5).
pub async fn wait_until_gone(alive: &Alive) {
    /// The worker ends within a few polls of `shutdown`.
    const STEP: std::time::Duration = std::time::Duration::from_millis(1);
    while Arc::strong_count(alive) > 1 {
        tokio::time::sleep(STEP).await;
    }
}

/// openraft's view of a replica.
pub struct Machine {
    target: Arc<dyn Apply>,
    _alive: Alive,
}

impl Machine {
    pub fn new(target: Arc<dyn Apply>, alive: Alive) -> Machine {
        Machine { target, _alive: alive }
    }
    fn snapshot(&self) -> SnapshotOf<Types, ()> {
        let (last_log_id, last_membership) = self.target.applied();
        Snapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot: () }
    }
}

/// A snapshot is metadata only: what was applied when it was asked for.
pub struct Builder(SnapshotOf<Types, ()>);

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = ();
    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, ()>> {
        Ok(self.0.clone())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = ();
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok(self.target.applied())
    }
    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        // The entries are placeholders; see `GroupLog::entries_stream`.
        let (mut through, mut responders) = (0, VecDeque::new());
        while let Some(item) = entries.next().await {
            let (placeholder, responder) = item?;
            through = placeholder.log_id.index;
            responders.extend(responder.map(|responder| (through, responder)));
        }

        loop {
            let applied = self.target.apply(through).await?;
            let done = responders.partition_point(|(index, _)| *index <= applied);
            responders.drain(..done).for_each(|(_, responder)| responder.send(()));
            if applied >= through {
                return Ok(());
            }
        }
    }
    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder(self.snapshot())
    }
    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, (): ()) -> io::Result<()> {
        self.target.install(meta.last_log_id).await
    }
    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, ()>>> {
        let snapshot = self.snapshot();
        Ok(snapshot.meta.last_log_id.is_some().then_some(snapshot))
    }
}
