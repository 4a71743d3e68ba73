//! The stall detector: it logs what has waited too long, and judges from that whether the process is healthy and ready.
//!
//! An unhealthy process gets restarted, so only its own faults count there. An unready one gets no clients, so only waits count that
//! hold up all its work: one unavailable range must not take every router out of service.

use super::{Blame, Death, Kind, Stall};
use std::collections::BTreeMap;

/// Seconds after which a stall makes the process unready, and after which one of its own makes it unhealthy.
pub const UNREADY_AFTER_S: u32 = 10;
pub const UNHEALTHY_AFTER_S: u32 = 30;
/// Looks between two reports about one kind of wait.
const REPORT_EVERY: u64 = 10;
/// Stalls of one kind that a report names, the oldest first.
const NAMED_MAX: usize = 5;

/// What the last look has found.
#[derive(Clone, Default)]
pub struct Detector {
    looks: u64,
    stalls: Vec<Stall>,
    deaths: Vec<Death>,
    /// Waits that have ever become overdue.
    totals: BTreeMap<Kind, u64>,
    /// The look at which each kind that stalls now was last reported.
    reported: BTreeMap<Kind, u64>,
}

impl Detector {
    /// Takes the result of one look.
    pub fn note(&mut self, stalls: Vec<Stall>, deaths: Vec<Death>) {
        for stall in &stalls {
            *self.totals.entry(stall.kind).or_default() += stall.new_waiters;
        }
        (self.stalls, self.deaths) = (stalls, deaths);
        self.looks += 1;

        Kind::ALL.into_iter().for_each(|kind| self.report(kind));
    }

    fn report(&mut self, kind: Kind) {
        if self.reported.get(&kind).is_some_and(|at| self.looks - at < REPORT_EVERY) {
            return;
        }
        let waits_for = kind.name();
        if self.stalls(kind).next().is_none() {
            if self.reported.remove(&kind).is_some() {
                tracing::info!(waits_for, "no longer stalled");
            }
            return;
        }

        self.reported.insert(kind, self.looks);
        for Stall { subject, waiters, seconds, .. } in self.stalls(kind).take(NAMED_MAX) {
            tracing::warn!(waits_for, at = subject.to_string(), waiters, seconds, "stalled");
        }
    }

    /// The oldest first.
    pub fn stalls(&self, kind: Kind) -> impl Iterator<Item = &Stall> {
        self.stalls.iter().filter(move |stall| stall.kind == kind)
    }

    /// Waits of this kind that have become overdue since the process started.
    pub fn total(&self, kind: Kind) -> u64 {
        self.totals.get(&kind).copied().unwrap_or(0)
    }

    /// # Errors
    /// What has died or is stuck in this process.
    pub fn health(&self) -> Result<(), String> {
        if let Some(death) = self.deaths.first() {
            return Err(format!("the task \"{}\" has died", death.task));
        }
        self.none_older(UNHEALTHY_AFTER_S, |kind| kind.blame() == Blame::Process)
    }

    /// # Errors
    /// What keeps this process from serving.
    pub fn readiness(&self) -> Result<(), String> {
        self.health()?;
        self.none_older(UNREADY_AFTER_S, |kind| kind.blame() == Blame::Process || kind == Kind::Catalog)
    }

    fn none_older(&self, seconds: u32, counts: impl Fn(Kind) -> bool) -> Result<(), String> {
        match self.stalls.iter().find(|stall| stall.seconds >= seconds && counts(stall.kind)) {
            Some(Stall { kind, subject, seconds, .. }) => {
                Err(format!("waiting for {} ({subject}) for {seconds} s", kind.name()))
            }
            None => Ok(()),
        }
    }
}
