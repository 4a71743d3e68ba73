//! The steps of a cell on its disk, and traps that crash it between two of them.
//!
//! ```text
//! range made    create rows -> persist -> seed                 (the log's first vote and purged id)
//! split         split rows  -> persist -> seed
//! truncation    persist -> durable index -> purge              nothing is purged that a lost state may need
//! consensus     vote, append, cut tail                         acknowledged when synced
//! ```
//! Each of them can be cut off before it, when it is written and not synced, and when it is synced and nobody has heard.
//! Recovery takes the same steps; a trap can spring during it too.

use cell::{
    raft::log::{DURABLE, PURGED, VOTE},
    replica::state::{Birth, birth},
    seam::LogChange,
};
use kv::command::WriteBatch;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};

/// What is done to a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    CreateRows,
    SplitRows,
    /// Data and applied index.
    Apply,
    Persist,
    Seed,
    Vote,
    Append,
    CutTail,
    DurableIndex,
    Purge,
}

/// How far a step has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Moment {
    Before,
    /// Not durable: a crash takes it away, or leaves it by luck.
    Written,
    /// Durable, and who asked for it has not heard.
    Synced,
}

/// Where a crash can hit.
pub type Point = (Step, Moment);

impl Step {
    const ALL: [Step; 10] = [
        Step::CreateRows,
        Step::SplitRows,
        Step::Apply,
        Step::Persist,
        Step::Seed,
        Step::Vote,
        Step::Append,
        Step::CutTail,
        Step::DurableIndex,
        Step::Purge,
    ];
    /// Of a write of the state store.
    pub fn of_write(batches: &[&WriteBatch]) -> Step {
        match birth(batches) {
            None => Step::Apply,
            Some(Birth::Created) => Step::CreateRows,
            Some(Birth::Split) => Step::SplitRows,
        }
    }
    /// Of a submission to the log store.
    pub fn of_submission(changes: &[LogChange]) -> Step {
        let puts =
            |wanted| changes.iter().any(|c| matches!(c, LogChange::Put { name, .. } if *name == wanted));
        let any = |what: fn(&LogChange) -> bool| changes.iter().any(what);
        if any(|c| matches!(c, LogChange::PurgeThrough { .. })) {
            Step::Purge
        } else if any(|c| matches!(c, LogChange::TruncateAfter { .. })) {
            Step::CutTail
        } else if puts(PURGED) {
            Step::Seed
        } else if puts(VOTE) {
            Step::Vote
        } else if puts(DURABLE) {
            Step::DurableIndex
        } else {
            Step::Append
        }
    }
    fn moments(self) -> &'static [Moment] {
        match self {
            Step::CreateRows | Step::SplitRows | Step::Apply => &[Moment::Before, Moment::Written],
            Step::Persist => &[Moment::Before, Moment::Synced],
            _ => &[Moment::Before, Moment::Written, Moment::Synced],
        }
    }
}

/// All points.
pub fn points() -> Vec<Point> {
    Step::ALL.iter().flat_map(|s| s.moments().iter().map(move |m| (*s, *m))).collect()
}

/// What a crash leaves.
#[derive(Clone, Copy, Debug)]
pub enum Crash {
    /// Power loss: what was synced, and by luck the first few writes and submissions that were not.
    Power { writes: u64, submissions: usize },
    /// `kill -9`: the kernel keeps all that was written. The log is synced when it is opened again; the state is not, and
    /// the next power loss may take it.
    Process,
}

/// Crashes the cell at the point's next passage, or later.
#[derive(Clone, Copy, Debug)]
pub struct Trap {
    pub point: Point,
    /// Passages that are let through before.
    pub spared: u32,
    pub crash: Crash,
}

/// Crashes by point, and how many of them hit a cell that was starting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    pub points: BTreeMap<Point, u32>,
    pub while_starting: u32,
    /// Old versions that cells collected which run at the end.
    pub collected: u64,
    /// Reads that their replicas served by closed timestamps.
    pub follower_reads: u64,
    /// Dead spans that their scans skipped.
    pub dead_spans_skipped: u64,
    pub counts: crate::tally::Counts,
    /// The longest time from the end of the faults until everything answered.
    pub recovery_ms_max: u64,
}

impl Coverage {
    pub fn add(&mut self, other: &Coverage) {
        other.points.iter().for_each(|(point, hits)| *self.points.entry(*point).or_default() += hits);
        self.while_starting += other.while_starting;
        self.collected += other.collected;
        self.follower_reads += other.follower_reads;
        self.dead_spans_skipped += other.dead_spans_skipped;
        self.recovery_ms_max = self.recovery_ms_max.max(other.recovery_ms_max);
        other.counts.iter().for_each(|(kind, count)| *self.counts.entry(kind).or_default() += count);
    }
    pub fn hits(&self) -> u32 {
        self.points.values().sum()
    }
}

#[derive(Default)]
struct State {
    traps: Vec<Trap>,
    coverage: Coverage,
}

/// The traps at one disk, and what has sprung there. Clones share it.
#[derive(Clone, Default)]
pub struct Traps(Arc<Mutex<State>>);

impl Traps {
    pub fn add(&self, trap: Trap) {
        self.0.lock().traps.push(trap);
    }
    pub fn clear(&self) {
        self.0.lock().traps.clear();
    }
    pub fn len(&self) -> usize {
        self.0.lock().traps.len()
    }
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
    pub fn coverage(&self) -> Coverage {
        self.0.lock().coverage.clone()
    }
    /// To be called at each passage: whether the cell crashes here, and how.
    pub fn pass(&self, point: Point, starting: bool) -> Option<Crash> {
        let state = &mut *self.0.lock();
        let at = state.traps.iter().position(|t| t.point == point)?;
        let trap = &mut state.traps[at];
        if trap.spared > 0 {
            trap.spared -= 1;
            return None;
        }
        let crash = state.traps.remove(at).crash;
        *state.coverage.points.entry(point).or_default() += 1;
        state.coverage.while_starting += u32::from(starting);
        Some(crash)
    }
}
