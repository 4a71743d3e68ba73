//! A cell is *quiet* while only ranges of the system are awake, and nothing is wrong. It then wakes once a second.
//!
//! Each wake-up begins with cold caches, so their number decides what an idle cell costs. The groups of a quiet cell do not tick.
//! The maintenance sends their heartbeats instead, and ends the quiet in time for an election.

use super::{Cell, Inner, Slot};
use crate::{
    raft::{Timers, send_heartbeat, set_timers},
    replica::{Activity, Replica},
};
use kv::DomicileId;
use runtime::beat;
use std::{
    sync::{Weak, atomic::Ordering},
    time::Duration,
};
use tokio::time::timeout_at;

/// Between two looks of a quiet cell, and so between two heartbeats of its leaders.
pub(super) const EVERY: Duration = Duration::from_secs(1);
/// A follower misses its leader after this time. Its next look then comes before the second follower's turn to ask for votes.
const SILENCE_MAX: Duration = Duration::from_millis(1_200);
/// More entries between two looks are work, and not only the heartbeats of cells.
const ENTRIES_MAX: u64 = 32;

/// The pause of a chore that runs `every` so often, and at the looks of a quiet cell. It ends with the quiet.
pub(super) async fn pause(cell: &Weak<Inner>, every: Duration) {
    match cell.upgrade().filter(|inner| inner.is_quiet()).map(|inner| inner.shared.activity.subscribe()) {
        Some(mut activity) => {
            let resumed = activity.wait_for(|activity| *activity != Activity::Quiet);
            drop(timeout_at(beat::next(EVERY), resumed).await);
        }
        None => beat::pause(every).await,
    }
}

/// What the maintenance remembers between two looks.
#[derive(Default)]
pub(super) struct Quiet {
    entries_applied: u64,
    has_stopped_ticks: bool,
}

impl Quiet {
    /// Decides whether the cell is quiet until the next look, and stands in for the ticks of its groups.
    pub(super) fn look(&mut self, cell: &Inner, awake: &[Slot]) {
        let applied = cell.shared.counters.entries_applied.load(Ordering::Relaxed);
        let is_calm = applied - std::mem::replace(&mut self.entries_applied, applied) <= ENTRIES_MAX
            && cell.may_be_quiet()
            && awake.iter().all(|slot| needs_only_heartbeats(&slot.replica));
        if is_calm {
            cell.become_quiet_if_due();
        } else {
            cell.shared.note_activity();
        }

        // Gathering a bundle would wake a quiet cell a second time.
        let is_quiet = cell.is_quiet();
        let is_bundling = !is_quiet && cell.shared.may_share_heartbeats.load(Ordering::Relaxed);
        cell.shared.outbox.is_bundling.store(is_bundling, Ordering::Relaxed);

        if std::mem::replace(&mut self.has_stopped_ticks, is_quiet) || is_quiet {
            for raft in awake.iter().filter_map(|slot| slot.replica.raft()) {
                set_timers(&raft, if is_quiet { Timers::Stopped } else { Timers::Running });
                send_heartbeat(&raft);
            }
        }
    }
}

impl Cell {
    pub fn is_quiet(&self) -> bool {
        self.inner.is_quiet()
    }
}

impl Inner {
    pub(super) fn is_quiet(&self) -> bool {
        *self.shared.activity.borrow() == Activity::Quiet
    }

    fn become_quiet_if_due(&self) {
        self.shared.activity.send_if_modified(|activity| {
            let is_due = matches!(*activity, Activity::LastAt(at) if at.elapsed() >= self.config.sleep_after);
            if is_due {
                *activity = Activity::Quiet;
            }
            is_due
        });
    }

    fn may_be_quiet(&self) -> bool {
        self.may_sleep.load(Ordering::Relaxed)
            && self.shared.backlog.read().is_none()
            && !self.is_short_of_room()
            && self.config.clock.check().is_ok()
    }
}

fn needs_only_heartbeats(replica: &Replica) -> bool {
    let range = replica.descriptor();
    range.domicile() == DomicileId::SYSTEM
        && !range.is_changing()
        && replica.fault().is_none()
        && (replica.silent_for() < SILENCE_MAX || replica.is_followed())
}
