//! Keeps the leases of matching ranges in one cell.
//!
//! Tables that belong together are cut at the same keys, and their ranges *match* if they begin at the same one. The leases of
//! matching ranges first meet in one cell. From then on `leases` takes them for one, so they move together.

use super::leases::{HeldLease, LeaseMove, MOVES_MAX, Usage, advise_leases};
use kv::{RangeDescriptor, RangeId, Span, StoreId, outline};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A round takes no further set once it has so many moves.
const TRANSFERS_MAX: usize = 256;

/// Where a range begins within its table.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Start<'a> {
    Key(&'a [u8]),
    /// Outlines hide their keys. Tables with equally many ranges are taken to be cut alike.
    Position {
        at: usize,
        of: usize,
    },
}

/// The sets of matching ranges; a range is in one at most. `ranges` ascend, and a group has the span of each of its tables in one
/// domicile.
pub fn matching_ranges(ranges: &[RangeDescriptor], groups: &[Vec<Span>]) -> Vec<Vec<RangeId>> {
    let outlines: Vec<Option<Span>> =
        ranges.iter().map(|range| outline::named(&range.span.start).map(|named| named.2)).collect();
    let spans: Vec<&Span> = ranges
        .iter()
        .zip(&outlines)
        .map(|(range, outline)| outline.as_ref().unwrap_or(&range.span))
        .collect();
    let positions = |table: &Span| {
        spans.partition_point(|span| span.end <= table.start)
            ..spans.partition_point(|span| span.start < table.end)
    };

    let (mut sets, mut taken) = (Vec::new(), BTreeSet::new());
    for group in groups {
        let is_hidden = group.iter().flat_map(positions).any(|n| outlines[n].is_some());
        let mut by_start: BTreeMap<Start<'_>, Vec<RangeId>> = BTreeMap::new();
        for table in group {
            let of = positions(table).len();
            for (at, n) in positions(table).enumerate().filter(|(_, n)| taken.insert(*n)) {
                let key = spans[n].start.strip_prefix(&table.start[..]).unwrap_or_default();
                let start = if is_hidden { Start::Position { at, of } } else { Start::Key(key) };
                by_start.entry(start).or_default().push(ranges[n].id());
            }
        }
        sets.extend(by_start.into_values().filter(|set| set.len() > 1));
    }
    sets
}

/// As `advise_leases`, with the `sets` of matching ranges. The moves of one set count as one.
pub fn advise_leases_together(
    leases: &[HeldLease],
    sets: &[Vec<RangeId>],
    cpu_percent: BTreeMap<StoreId, u32>,
) -> Vec<LeaseMove> {
    let mut units: BTreeMap<RangeId, HeldLease> =
        leases.iter().map(|lease| (lease.range, lease.clone())).collect();
    let mut followers: BTreeMap<RangeId, Vec<RangeId>> = BTreeMap::new();
    let mut meetings: Vec<Vec<LeaseMove>> = Vec::new();
    for set in sets {
        let held: Vec<&HeldLease> = set.iter().filter_map(|range| units.get(range)).collect();
        let Some(cell) = meeting_place(&held) else { continue };
        let met: Vec<RangeId> =
            held.iter().filter(|lease| may_lie(lease, cell)).map(|lease| lease.range).collect();
        let met: Vec<HeldLease> = met.iter().filter_map(|range| units.remove(range)).collect();

        let why = "the matching ranges of its group are there";
        let away = met.iter().filter(|lease| lease.holder != cell);
        meetings.push(
            away.map(|lease| LeaseMove { range: lease.range, from: lease.holder, to: cell, why }).collect(),
        );
        units.insert(met[0].range, as_one(&met, cell));
        followers.insert(met[0].range, met.iter().map(|lease| lease.range).collect());
    }

    let units: Vec<HeldLease> = leases.iter().filter_map(|lease| units.remove(&lease.range)).collect();
    let with_followers = |step: LeaseMove| match followers.get(&step.range) {
        Some(ranges) => ranges.iter().map(|range| LeaseMove { range: *range, ..step }).collect(),
        None => vec![step],
    };
    let others = advise_leases(&units, cpu_percent).into_iter().map(with_followers);
    let mut all = Vec::new();
    for moves in meetings.into_iter().filter(|moves| !moves.is_empty()).chain(others).take(MOVES_MAX) {
        if all.len() >= TRANSFERS_MAX {
            break;
        }
        all.extend(moves);
    }
    all
}

fn pin(lease: &HeldLease) -> Option<StoreId> {
    lease.pinned_to.filter(|to| lease.candidates.contains(to))
}

fn may_lie(lease: &HeldLease, cell: StoreId) -> bool {
    pin(lease).map_or(lease.holder == cell || lease.candidates.contains(&cell), |to| to == cell)
}

/// The cell where most of the leases may lie, and then where most do, counting those in use first. Some may have no voter there yet.
fn meeting_place(held: &[&HeldLease]) -> Option<StoreId> {
    let cells = held.iter().flat_map(|lease| lease.candidates.iter().chain([&lease.holder])).copied();
    cells.collect::<BTreeSet<_>>().into_iter().max_by_key(|cell| {
        let welcome = held.iter().filter(|lease| may_lie(lease, *cell));
        let there = welcome.clone().filter(|lease| lease.holder == *cell);
        let in_use = there.clone().filter(|lease| lease.usage != Usage::Idle);
        (welcome.count(), in_use.count(), there.count(), Reverse(*cell))
    })
}

/// One lease that stands for several in `cell`. While one of them is pinned or has yet to come, it counts as pinned there, so it
/// draws no other lease of its domicile.
fn as_one(met: &[HeldLease], cell: StoreId) -> HeldLease {
    let cost_us = met.iter().map(|lease| lease.cost_us).sum();
    let one = HeldLease { holder: cell, cost_us, usage: common_usage(met), ..met[0].clone() };
    if met.iter().any(|lease| lease.holder != cell || pin(lease).is_some()) {
        return HeldLease { candidates: vec![cell], pinned_to: Some(cell), ..one };
    }
    let takes_all = |to: &StoreId| met.iter().all(|lease| lease.candidates.contains(to));
    let candidates = met[0].candidates.iter().copied().filter(takes_all).collect();
    HeldLease { candidates, pinned_to: None, ..one }
}

/// A set has a gateway only if its ranges do not name different ones.
fn common_usage(met: &[HeldLease]) -> Usage {
    let mut gateways = met.iter().map(|lease| lease.usage).filter(|usage| matches!(usage, Usage::Through(_)));
    match gateways.next() {
        Some(first) if gateways.all(|other| other == first) => first,
        _ if met.iter().all(|lease| lease.usage == Usage::Idle) => Usage::Idle,
        _ => Usage::InUse,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_first_cell(count: u64) -> Vec<HeldLease> {
        let lease = |range| HeldLease {
            range: RangeId(range),
            domicile: kv::DomicileId(16),
            holder: StoreId(1),
            candidates: (1..=3).map(StoreId).collect(),
            pinned_to: None,
            is_measured: false,
            cost_us: 0,
            usage: Usage::Idle,
        };
        (0..count).map(lease).collect()
    }

    #[test]
    fn a_pin_moves_its_set_and_no_other_lease() {
        let mut leases = in_first_cell(4);
        leases[0].pinned_to = Some(StoreId(3));
        let moves = advise_leases_together(&leases, &[vec![RangeId(0), RangeId(1)]], BTreeMap::new());
        let moved: Vec<_> = moves.iter().map(|step| (step.range.0, step.to.0)).collect();
        assert_eq!(moved, [(0, 3), (1, 3)]);
    }

    #[test]
    fn a_round_takes_whole_sets_until_it_has_enough_moves() {
        let mut leases = in_first_cell(600);
        for lease in leases.iter_mut().step_by(200) {
            lease.pinned_to = Some(StoreId(3));
        }
        let sets: Vec<Vec<RangeId>> =
            leases.chunks(200).map(|set| set.iter().map(|lease| lease.range).collect()).collect();
        assert_eq!(advise_leases_together(&leases, &sets, BTreeMap::new()).len(), 400);
    }
}
