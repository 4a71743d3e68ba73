//! Starts the replicas of a cell: those that its store has, and new ones.
//!
//! The store takes no other range in the span of one that fails to start, until that is replaced (`rebuild`). One whose descriptor
//! does not decode has no known span: it blocks none, and stays.

use super::{CellError, Inner, Slot};
use crate::{
    concurrency::Concurrency,
    replica::{
        Host, Replica,
        state::{self, LeaseState, LocalState},
    },
    seam::StoreError,
};
use kv::{RangeDescriptor, RangeId, ReplicaId, Span, Timestamp, command::WriteBatch};
use std::{sync::Arc, time::Duration};

impl Inner {
    pub(super) async fn load(&self, range: RangeId) -> Result<(), CellError> {
        let _claim = self.claims.take(range).await;
        self.shared.quarantine.check_start(range)?;
        let local = match LocalState::load(&*self.config.state, range)? {
            Some(local) => local,
            // Its neighbour has started first, and has absorbed it.
            None if state::is_gone(&*self.config.state, range)? => return Ok(()),
            None => return Err(StoreError::Corrupt(format!("range {range} has no descriptor")).into()),
        };
        self.begin(local, Concurrency::within(self.config.read_budget.clone()), false).await.map(drop)
    }

    /// Starts the replica of rows that are durable.
    pub(super) async fn begin(
        &self,
        local: LocalState,
        concurrency: Arc<Concurrency>,
        granted: bool,
    ) -> Result<Arc<Replica>, CellError> {
        let (range, seed) = (local.range_id(), local.seed);
        self.shared.unstarted.lock().insert(range, local.descriptor.span.clone());

        let replica = Replica::open(self.shared.clone(), local, concurrency.clone())?;
        if granted {
            replica.grant_inherited();
        }
        replica.start(seed).await.map_err(|e| CellError::Start { range, why: e.to_string() })?;
        let evaluator = (self.config.evaluator)(replica.clone(), concurrency);
        if let Some(runner) = &self.config.programs {
            evaluator.use_programs(runner.clone());
        }

        self.range_starts.insert(replica.descriptor().span.start.clone(), range);
        self.slots.write().insert(range, Slot { replica: replica.clone(), evaluator });
        self.shared.unstarted.lock().remove(&range);
        self.shared.note_awake(range);
        self.born.notify_waiters();
        Ok(replica)
    }

    /// The ranges that hold a part of `span` on this store, whether or not their replicas run.
    pub(super) fn ranges_within(&self, span: &Span) -> Vec<RangeId> {
        // The lock is held throughout, or a right half could pass unseen from its left half to its own slot.
        let unstarted = self.shared.unstarted.lock();
        let running = self.slots().into_iter().map(|slot| slot.replica.descriptor());
        let running = running.filter(|range| range.span.overlaps(span)).map(|range| range.id());
        running.chain(unstarted.iter().filter(|(_, held)| held.overlaps(span)).map(|(id, _)| *id)).collect()
    }

    pub(super) async fn create(&self, descriptor: RangeDescriptor) -> Result<(), CellError> {
        let (range, store) = (descriptor.id(), self.config.store_id);
        let _one = self.births.lock().await;
        if self.is_stopping() {
            return Err(CellError::Start { range, why: "the cell is stopping".to_owned() });
        }
        if self.is_out_of_order() {
            return Err(CellError::Start { range, why: "the cell has a fault on request".to_owned() });
        }
        if let Some(slot) = self.slot(range) {
            let same = slot.replica.descriptor().replicas == descriptor.replicas;
            return if same { Ok(()) } else { Err(CellError::Exists(range)) };
        }
        if LocalState::exists(&*self.config.state, range)? {
            return Err(CellError::Start {
                range,
                why: "it has rows here, and no replica runs on them".to_owned(),
            });
        }

        let me = descriptor.replica_on(store).ok_or(CellError::NotMember { range, store })?;
        if let Some(t) = state::tombstone(&*self.config.state, range)?
            && me.replica_id < t.next_replica_id
        {
            return Err(CellError::Removed { range, next: t.next_replica_id });
        }
        if let Some(&other) = self.ranges_within(&descriptor.span).first() {
            return Err(CellError::Overlap { range, other });
        }

        let leader = descriptor.replicas.first().map_or(ReplicaId(0), |r| r.replica());
        let leads = me.replica() == leader;
        let mut local = LocalState::new(descriptor, leader, LeaseState::default(), Timestamp::ZERO, 0);
        let span = &local.descriptor.span;
        if self.config.state.first(kv::command::Keyspace::Versions, &span.start, &span.end)?.is_none() {
            // Otherwise the first lease gives a bound in the future, and no uncertainty can be narrowed until then.
            local.applied.newest = Some(Timestamp::ZERO);
        }

        let mut rows = WriteBatch::default();
        local.put(&mut rows);
        let state = self.config.state.clone();
        self.config.blocking.run(move || state.write(&[&rows])).await?;
        Host::persist(self).await?;
        let replica = self.begin(local, Concurrency::within(self.config.read_budget.clone()), false).await?;
        if leads {
            self.campaign(replica);
        }
        Ok(())
    }

    /// Asks for votes until the group has a leader: its other replicas may be born a little later.
    pub(super) fn campaign(&self, replica: Arc<Replica>) {
        const TRIES_MAX: u32 = 40;
        const EVERY: Duration = Duration::from_millis(50);
        let mut stopping = self.shared.stopping.subscribe();
        tokio::spawn(async move {
            for attempt in 0..TRIES_MAX {
                let Some(raft) = replica.raft() else { return };
                if raft.current_leader().await.is_some() {
                    return;
                }
                // Once without pre-vote: no other can lead yet.
                if raft.trigger().elect(attempt > 0).await.is_err() {
                    return;
                }
                let stopped = tokio::time::timeout(EVERY, stopping.wait_for(|s| *s)).await.is_ok();
                if stopped {
                    return;
                }
            }
        });
    }
}
