//! The replica as its group's state machine: it writes each run of entries, and then carries out its effects.
//!
//! `apply` decides what a run does. What depends on this process, such as whether it may use a lease, is decided here.

use super::{
    LEASE, Replica,
    apply::{ApplyError, Applying, Decoded, Effect, Run},
    fault::Suspect,
    large_runs, next_run,
    proposals::Fate,
    stall,
    state::{LeaseState, LocalState},
};
use crate::{
    injected::{self, FaultKind},
    panics,
    raft::{Entry, LogId, StoredMembership, log::io_error, machine::Apply, memory::Reservation},
};
use futures::future::BoxFuture;
use kv::{command::Split, lock_handover::LockHandover, timestamp::CLOSED_LAG_NS};
use runtime::background::{self, Class};
use std::{
    io,
    sync::{Arc, atomic::Ordering},
};

impl Apply for Replica {
    fn applied(&self) -> (Option<LogId>, StoredMembership) {
        let applying = self.applying.lock();
        (Some(applying.applied.log_id()), applying.membership.clone())
    }
    fn apply(&self, through: u64) -> BoxFuture<'_, io::Result<u64>> {
        runtime::boxed(move || async move {
            self.apply_guarded(self.apply_next_run(through)).await?;
            Ok(self.applying.lock().applied.log_id().index)
        })
    }
    fn install(&self, at: Option<LogId>) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.apply_guarded(self.install_staged(at)))
    }
}

impl Replica {
    async fn apply_next_run(&self, through: u64) -> io::Result<()> {
        while self.is_apply_paused() {
            tokio::time::sleep(injected::LOOK_EVERY).await;
        }
        let first = self.applying.lock().applied.log_id().index + 1;
        if first > through {
            return Ok(());
        }

        let blank = |entries: &mut [Entry]| self.shared.skipped.blank(self.range_id, entries);
        let (entries, memory) = next_run::read(&self.log, first, through, blank).await?;
        match large_runs::class_of(&entries) {
            Some(class) if self.is_raft_leader() => {
                let applying = self.apply_run(entries, Some(class), memory);
                Box::pin(background::due_in(self.time_to_give_way(), applying)).await
            }
            class => self.apply_run(entries, class, memory).await,
        }
    }

    async fn apply_run(
        &self,
        entries: Vec<Decoded>,
        class: Option<Class>,
        memory: Option<Reservation>,
    ) -> io::Result<()> {
        let count = entries.len() as u64;
        let (next, mut run) = self.judge(entries, class).await.map_err(|e| self.apply_failed(e))?;
        // A merge waits for the apply of its right range, which may need the memory.
        let memory = memory.filter(|_| run.absorbed().is_none());
        let absorbed = match run.absorbed() {
            Some(right) => Some(self.host()?.stop_frozen(right).await.map_err(io_error)?),
            None => None,
        };
        self.note_in_trail(&next, &run);
        if self.is_witness {
            run.batches.clear();
            run.blocks.clear();
        }
        if !run.blocks.is_empty() {
            let blocks = std::mem::take(&mut run.blocks);
            let small = self.store_blocks(blocks, class.unwrap_or(Class::Long)).await?;
            run.batches.splice(..0, small);
        }

        // Before anything is gone: who reads without latches looks at it after taking a snapshot.
        self.shown.write().applied.collected_below.forward(next.applied.collected_below);
        let right_halves = run.right_halves();
        let writer = if run.batches.is_empty() { &self.shared.lease_writer } else { &self.shared.row_writer };
        let (batches, effects) = next.finish(run);
        writer.write(batches).await.map_err(io_error)?;
        drop(memory);
        if !right_halves.is_empty() {
            self.shared.unstarted.lock().extend(right_halves);

            // The right half's rows must be durable before its log says anything (DESIGN 4).
            self.host()?.persist().await.map_err(io_error)?;
        }

        *self.applying.lock() = next.clone();
        for effect in effects {
            self.carry_out(effect, &next).await?;
        }
        self.shown.write().applied = next.applied;
        if let Some(right) = absorbed {
            self.host()?.forget(self.range_id, right).await.map_err(io_error)?;
        }
        tracing::trace!(range = %self.range_id, last = %next.applied.log_id(), "applied");
        self.shared.counters.entries_applied.fetch_add(count, Ordering::Relaxed);
        self.shared.counters.runs_applied.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn note_in_trail(&self, next: &Applying, run: &Run) {
        let misses_blocks = || self.shared.faults.get().is_some_and(|faults| faults.trail_misses_blocks());
        let blocks = run.blocks.iter().map(|(block, _)| block).filter(|_| !misses_blocks());
        self.trail.note(next.applied.newest_under(&next.lease.lease), &run.batches, blocks);
    }

    /// Judges a large run as background work: its commands are expanded and checked row by row.
    async fn judge(
        &self,
        entries: Vec<Decoded>,
        class: Option<Class>,
    ) -> Result<(Applying, Run), ApplyError> {
        let before = self.applying.lock().clone();
        let Some(class) = class else { return before.judge(entries) };
        self.shared.blocking.run_in_background(class, move || before.judge(entries)).await
    }

    fn is_apply_paused(&self) -> bool {
        let faults = self.shared.injected.as_ref();
        faults.is_some_and(|faults| faults.has(FaultKind::PausedApply)) && !self.has_ended()
    }

    pub(super) fn apply_failed(&self, why: impl std::fmt::Display) -> io::Error {
        io::Error::other(self.fail_assertion(Suspect::Invariant, why))
    }

    /// Runs a step of the state machine. openraft would not notice its panic before the next entry.
    async fn apply_guarded(&self, step: impl Future<Output = io::Result<()>>) -> io::Result<()> {
        let earlier = self.in_progress.lock().replace(stall::RunInProgress::begin());
        assert!(earlier.is_none(), "a range applies one run at a time");
        let outcome = panics::catch_async(step).await;
        *self.in_progress.lock() = None;

        let outcome = outcome.map_err(|why| self.apply_failed(why))?;
        outcome.inspect_err(|e| self.set_fault(format!("range {}: {e}", self.range_id)))
    }

    async fn carry_out(&self, effect: Effect, now: &Applying) -> io::Result<()> {
        match effect {
            Effect::Decided(place, fate) => {
                if fate == Fate::Dropped {
                    self.shared.counters.proposals_dropped.fetch_add(1, Ordering::Relaxed);
                }
                self.proposals.decide(place, fate);
            }
            Effect::Lease(lease, locks) => self.lease_applied(lease, locks, now.applied.lease_index),
            Effect::Descriptor(descriptor) => {
                self.shown.write().descriptor = descriptor;
                self.publish();
            }
            Effect::Split(split) => self.split_applied(split.0, split.1).await?,
            Effect::Compare { id, index } => {
                assert_eq!(index, now.applied.log_id().index, "a comparison ends its run");
                self.begin_hashing(id, index, now.descriptor.span.clone());
            }
            Effect::Merge(_) => {
                // The trail lacks the neighbour's versions. Its locks are lost unless the lease that follows carries them.
                if !self.shared.faults.get().is_some_and(|faults| faults.merge_keeps_trail()) {
                    self.trail.reset(now.applied.newest_under(&now.lease.lease));
                }
                self.concurrency.on_locks_lost();
                self.shared.counters.merges.fetch_add(1, Ordering::Relaxed);
            }
        }
        Ok(())
    }
    /// Asks the cell to publish the descriptor, if this replica may use the lease.
    fn publish(&self) {
        if self.granted.load(Ordering::Acquire) > 0
            && let Some(host) = self.shared.host()
        {
            host.publish(self.range_id);
        }
    }
    fn lease_applied(&self, state: LeaseState, locks: Option<LockHandover>, lease_index: u64) {
        let LeaseState { lease, read_summary } = state;
        let before = self.lease();
        let new = lease.sequence != before.sequence;
        if !new {
            // A renewal may have overtaken the extension.
            let mut shown = self.shown.write();
            let expiration = lease.expiration.max(shown.lease.expiration);
            shown.lease = Arc::new(kv::Lease { expiration, ..lease });
            return;
        }
        let locks = self.locks_for_lease(&lease, locks);
        let mine = lease.replica_id == self.replica_id.0;
        let asked = {
            let mut asked = self.asked.lock();
            let found = asked.contains(&lease.start);
            asked.retain(|start| *start > lease.start);
            found
        };
        // A lease given by another may be from before a restart, with reads that this process has forgotten.
        let granted = mine && (asked || self.is_of_this_process(&lease)) && !self.is_frozen();
        let held = self.granted.swap(0, Ordering::AcqRel) > 0;
        if granted {
            let summary = (!read_summary.is_zero()).then_some(read_summary);
            self.concurrency.on_lease_start(lease.start, summary);
            // Sleeping non-voters may have closed this much while the command was on its way (`node::roll_call`).
            let now = self.shared.clock.now().to_timestamp();
            self.concurrency.tracker().restore(now.saturating_sub_ns(CLOSED_LAG_NS));

            // The lease with which a range has slept leaves no locks. One since its waking may.
            let has_slept = self.has_just_woken() && before.sequence == *self.sleep.woke_under.lock();
            let just_now = lease.start < before.expiration.add_ns(LEASE.as_nanos() as u64) && !has_slept;
            if let Some(locks) = locks {
                self.concurrency.take_over_locks(locks, &self.descriptor().span);
            } else if before.sequence > 0 && !held && just_now {
                if asked && before.store_id != lease.store_id {
                    self.concurrency.on_takeover(&before);
                    self.shared.counters.leases_taken_over.fetch_add(1, Ordering::Relaxed);
                } else {
                    self.concurrency.on_locks_lost();
                }
            }
            if before.store_id != lease.store_id {
                self.load.restart();
                self.task_loads.restart();
            }
            self.order_floor.fetch_max(lease_index + 1, Ordering::AcqRel);
            self.shared.counters.leases_acquired.fetch_add(1, Ordering::Relaxed);
        }
        let sequence = lease.sequence;
        tracing::debug!(
            range = %self.range_id, store = %self.shared.store_id, holder = lease.store_id, sequence, granted, "lease"
        );
        self.shown.write().lease = Arc::new(lease);
        self.giving.store(0, Ordering::Release);
        if granted {
            self.granted.store(sequence, Ordering::Release);
            self.used.store(true, Ordering::Relaxed);
            self.publish();
        } else if held {
            self.concurrency.on_lease_end();
        }
        self.proposals.decide_below(sequence);
    }
    async fn split_applied(&self, split: Split, right: LocalState) -> io::Result<()> {
        let host = self.host()?;
        self.load.restart();
        self.task_loads.restart();
        let concurrency = self.concurrency.on_split(&split, right.applied.closed);
        let lead = right.replica_on(self.shared.store_id).is_some_and(|r| r.0 == split.right_leader);
        let granted = self.granted.load(Ordering::Acquire) > 0;
        self.shared.counters.splits.fetch_add(1, Ordering::Relaxed);
        host.born(right, concurrency, lead, granted).await
    }
}
