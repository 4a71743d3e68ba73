//! Remembers how leases were used in earlier rounds, so that they follow their sessions and then stay.
//!
//! A heartbeat describes only the last seconds, and a move changes what the next one says. Three loops could keep a lease moving:
//!
//! ```text
//! a pause     the clients pause, the lease moves for the count, and follows them back    a lease stays in use for some minutes
//! a chase     the lease follows the sessions, while a Service sends them after it        each change of the gateway takes twice as long
//! a relapse   a relieved cell looks calm, gets the leases back, and is busy again        it counts as full until the load has halved
//! ```
//! Time is counted in the driver's rounds, which take ten seconds or more. A new driver starts without a history.

use super::{
    busy::busy_percents,
    leases::{FITS_PERCENT, HeldLease, LeaseMove, Usage},
    together::advise_leases_together,
};
use kv::{CellDescriptor, DomicileId, RangeId, StoreId, load::RangeLoad};
use std::collections::{BTreeMap, BTreeSet};

/// A cell becomes a range's gateway when its router sends this share of the clients' batches.
const FOLLOW_PERCENT: u32 = 80;
/// It remains the gateway down to this share.
const KEEP_PERCENT: u32 = 50;
/// The consecutive rounds that a range's first gateway needs, and the bound for later ones.
const CONFIRM_ROUNDS_MIN: u64 = 3;
const CONFIRM_ROUNDS_MAX: u64 = 96;
/// A range stays in use for so many rounds after a heartbeat has named it.
const IN_USE_ROUNDS: u64 = 30;
/// A relieved cell counts as full for so many rounds at first, and four times as long after each relapse.
const FULL_ROUNDS_MIN: u64 = 30;
const FULL_ROUNDS_MAX: u64 = 1_920;

/// The driver's memory between its rounds of lease moves.
#[derive(Debug, Default)]
pub struct LeaseHistory {
    round: u64,
    /// The ranges in use.
    ranges: BTreeMap<RangeId, RangeHistory>,
    overloads: BTreeMap<(StoreId, DomicileId), Overload>,
}

#[derive(Debug, Default)]
struct RangeHistory {
    used_in_round: u64,
    gateway: Option<StoreId>,
    /// The cell that is about to become the gateway, and the round since which it has qualified.
    contender: Option<(StoreId, u64)>,
    /// The round in which the last gateway was confirmed, and how many rounds that took.
    confirmed: Option<(u64, u64)>,
}

/// A cell had to give away leases of a domicile.
#[derive(Debug)]
struct Overload {
    /// The cost of all the domicile's leases at that time.
    cost_us: u64,
    round: u64,
    full_rounds: u64,
}

impl LeaseHistory {
    /// Returns all lease moves of one round, beginning with those of `relief`. No range moves twice.
    ///
    /// `cells` are the heartbeats of the cells that answer, and `matching` the sets that `matching_ranges` has found.
    pub fn advise<'c>(
        &mut self,
        cells: impl Iterator<Item = &'c CellDescriptor>,
        mut leases: Vec<HeldLease>,
        matching: &[Vec<RangeId>],
        relief: Vec<LeaseMove>,
    ) -> Vec<LeaseMove> {
        self.round += 1;
        let cells: Vec<&CellDescriptor> = cells.collect();
        let mut busy_percent = busy_percents(cells.iter().copied());
        for cell in cells {
            for load in cell.load.iter().flat_map(|load| &load.hot) {
                self.ranges.entry(RangeId(load.range_id)).or_default().observe(load, self.round);
            }
        }
        self.ranges.retain(|_, range| self.round - range.used_in_round < IN_USE_ROUNDS);

        // The system's leases stay with the driver.
        for lease in leases.iter_mut().filter(|lease| lease.domicile != DomicileId::SYSTEM) {
            lease.usage = self.ranges.get(&lease.range).map_or(Usage::Idle, RangeHistory::usage);
        }

        // The heartbeats do not show yet what the recipients of this round will carry.
        let relieved: BTreeSet<RangeId> = relief.iter().map(|step| step.range).collect();
        for cell in self.full_cells(&leases, &relieved).into_iter().chain(relief.iter().map(|step| step.to)) {
            busy_percent.entry(cell).and_modify(|percent| *percent = (*percent).max(FITS_PERCENT + 1));
        }

        let others = advise_leases_together(&leases, matching, busy_percent);
        relief.into_iter().chain(others.into_iter().filter(|step| !relieved.contains(&step.range))).collect()
    }

    /// Records this round's relief, and returns the cells that would be busy again with their former leases.
    fn full_cells(&mut self, leases: &[HeldLease], relieved: &BTreeSet<RangeId>) -> Vec<StoreId> {
        let mut costs_us: BTreeMap<DomicileId, u64> = BTreeMap::new();
        for lease in leases {
            *costs_us.entry(lease.domicile).or_default() += lease.cost_us;
        }

        let round = self.round;
        self.overloads.retain(|_, overload| round < overload.round + 2 * overload.full_rounds);
        for lease in leases.iter().filter(|lease| relieved.contains(&lease.range)) {
            let key = (lease.holder, lease.domicile);
            let full_rounds = match self.overloads.get(&key) {
                None => FULL_ROUNDS_MIN,
                Some(last) if round < last.round + last.full_rounds => last.full_rounds,
                Some(last) => (4 * last.full_rounds).min(FULL_ROUNDS_MAX),
            };
            self.overloads.insert(key, Overload { cost_us: costs_us[&lease.domicile], round, full_rounds });
        }

        let lasting = self.overloads.iter().filter(|((_, domicile), overload)| {
            round < overload.round + overload.full_rounds
                && costs_us.get(domicile).is_some_and(|cost_us| 2 * cost_us > overload.cost_us)
        });
        lasting.map(|((cell, _), _)| *cell).collect()
    }
}

impl RangeHistory {
    fn observe(&mut self, load: &RangeLoad, round: u64) {
        assert!(round >= self.used_in_round, "rounds only advance");
        let is_consecutive = round <= self.used_in_round + 1;
        let contender = self.contender.take().filter(|_| is_consecutive);
        self.used_in_round = round;

        // A new leaseholder has too few samples to contradict the history.
        if load.gateway_percent == 0 {
            return;
        }
        let sender = StoreId(load.gateway_store);
        self.gateway =
            self.gateway.filter(|gateway| *gateway == sender && load.gateway_percent >= KEEP_PERCENT);
        if self.gateway.is_some() || load.gateway_store == 0 || load.gateway_percent < FOLLOW_PERCENT {
            return;
        }

        let since = contender.filter(|(cell, _)| *cell == sender).map_or(round, |(_, since)| since);
        let needed = match self.confirmed {
            Some((at, took)) if since < at + CONFIRM_ROUNDS_MAX => (2 * took).min(CONFIRM_ROUNDS_MAX),
            _ => CONFIRM_ROUNDS_MIN,
        };
        if round + 1 - since >= needed {
            (self.gateway, self.confirmed) = (Some(sender), Some((round, needed)));
        } else {
            self.contender = Some((sender, since));
        }
    }

    fn usage(&self) -> Usage {
        self.gateway.map_or(Usage::InUse, Usage::Through)
    }
}
