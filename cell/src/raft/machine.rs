//! The state machine that openraft drives: tells the replica how far to apply its log.
//!
//! Apply runs in a task of its own when many entries are committed or the range is busy, so that the group replicates the next entries
//! on another core. Otherwise it runs in the group's task, because waking a thread costs more than applying a few commands.
//! Either way, a run begins only after the previous one has ended.

use super::{LogId, StoredMembership, Types};
use crate::load::TaskLoads;
use futures::{Stream, StreamExt, future::BoxFuture};
use openraft::{
    OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    alias::{SnapshotMetaOf, SnapshotOf},
    storage::{EntryResponder, RaftStateMachine},
};
use std::{collections::VecDeque, io, sync::Arc};
use tokio_util::task::AbortOnDropHandle;

/// The default of `CellConfig::apply_task_entries_min`.
pub(crate) const TASK_ENTRIES_MIN: u64 = 16;

/// Applies a range's log. Calls come one at a time, in log order.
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
    alive: Alive,
    pub(super) loads: Arc<TaskLoads>,
    task_entries_min: u64,
    applied_index: u64,
}

impl Machine {
    pub(crate) fn new(
        target: Arc<dyn Apply>,
        alive: Alive,
        loads: Arc<TaskLoads>,
        task_entries_min: u64,
    ) -> Machine {
        let applied_index = target.applied().0.map_or(0, |applied| applied.index);
        Machine { target, alive, loads, task_entries_min, applied_index }
    }

    fn is_worth_a_task(&self, through: u64) -> bool {
        through.saturating_sub(self.applied_index) >= self.task_entries_min
            || self.loads.is_busy() && runtime::cores::count() > 1
    }

    async fn apply_in_task(&self, through: u64) -> io::Result<u64> {
        let (target, alive, loads) = (self.target.clone(), self.alive.clone(), self.loads.clone());
        let task = tokio::spawn(async move {
            let _alive = alive;
            // tokio runs a new task next on the same thread. The log writes and messages that the group has deferred must start first.
            tokio::task::yield_now().await;
            loads.apply.measure(target.apply(through)).await
        });

        match AbortOnDropHandle::new(task).await {
            Ok(applied) => applied,
            Err(error) if error.is_panic() => Err(io::Error::other(error.to_string())),
            // The runtime shuts down, and drops the group next.
            Err(_) => std::future::pending().await,
        }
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
            let applied = match self.is_worth_a_task(through) {
                true => self.apply_in_task(through).await?,
                false => self.target.apply(through).await?,
            };
            self.applied_index = applied;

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
        self.applied_index = meta.last_log_id.map_or(0, |last| last.index);
        self.target.install(meta.last_log_id).await
    }
    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, ()>>> {
        let snapshot = self.snapshot();
        Ok(snapshot.meta.last_log_id.is_some().then_some(snapshot))
    }
}
