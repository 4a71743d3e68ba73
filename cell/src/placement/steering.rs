//! What comes before the balance of counts: the replicas that move for the load, and those that move for a merge.
//!
//! Both move only a range that lies as well as it can, and only to where it lies no worse.

use super::{
    Standing,
    loads::Loads,
    rebuild::Damage,
    relief::Swap,
    step::{Step, stores, to},
    target::Map,
};
use kv::{DomicileDescriptor, RangeDescriptor, RangeId, ReplicaKind, StoreId};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub struct Steering {
    /// Rebuilds come before all other steering.
    pub damage: Damage,
    pub loads: Loads,
    pub swaps: BTreeMap<RangeId, Swap>,
    /// The ranges that are to be merged into their left neighbours. Their replicas go where those lie.
    pub merging: BTreeSet<RangeId>,
}

impl Steering {
    /// Whether the advice may differ from that without it.
    pub fn matters(&self) -> bool {
        !self.swaps.is_empty() || !self.merging.is_empty() || self.loads.matters()
    }

    /// Whether the range at position `at` is kept from the balance of counts.
    pub(super) fn holds(&self, ranges: &[RangeDescriptor], at: usize) -> bool {
        self.swaps.contains_key(&ranges[at].id())
            || ranges[at..].iter().take(2).any(|range| self.merging.contains(&range.id()))
    }

    pub(super) fn step(
        &self,
        map: &Map<'_>,
        ranges: &[RangeDescriptor],
        at: usize,
        domicile: &DomicileDescriptor,
    ) -> Option<Step> {
        let range = &ranges[at];
        if let Some(swap) = self.swaps.get(&range.id()) {
            return swap_step(map, range, domicile, *swap);
        }

        let left = ranges[..at].last().filter(|left| left.domicile() == range.domicile())?;
        if !self.merging.contains(&range.id())
            || range.is_changing()
            || left.is_changing()
            || !map.all_answer(left)
        {
            return None;
        }
        let step = map.follow_step(range, left, domicile).or_else(|| reader_step(map, range, left))?;
        Some(Step { why: format!("it is to be merged into {}", left.id()), ..step })
    }
}

/// `None`: the swap is done, or is no longer possible.
fn swap_step(
    map: &Map<'_>,
    range: &RangeDescriptor,
    domicile: &DomicileDescriptor,
    swap: Swap,
) -> Option<Step> {
    let (Swap { old, new, busy }, voters) = (swap, stores(range, ReplicaKind::Voter));
    let is_possible = !range.is_changing()
        && voters.contains(&old)
        && can_come(map, range, new)
        && map.may_swap(domicile, range.class(), &voters, old, new);

    let changes = vec![to(new, ReplicaKind::Voter), to(old, ReplicaKind::Leaving)];
    is_possible.then(|| Step::change(changes, format!("{busy} is short of processor time, and {new} is not")))
}

/// Moves a non-voter to where `left` has its own in that region.
fn reader_step(map: &Map<'_>, range: &RangeDescriptor, left: &RangeDescriptor) -> Option<Step> {
    let may_take_place = |old: StoreId, new: StoreId| {
        left.replica_on(old).is_none()
            && can_come(map, range, new)
            && map.region(old) == map.region(new)
            && !map.is_columnar(old)
            && !map.is_columnar(new)
    };
    let wanted = stores(left, ReplicaKind::NonVoter);
    let (old, new) = stores(range, ReplicaKind::NonVoter)
        .into_iter()
        .find_map(|old| Some((old, wanted.iter().copied().find(|new| may_take_place(old, *new))?)))?;
    Some(Step::change(vec![to(new, ReplicaKind::NonVoter), to(old, ReplicaKind::Leaving)], ""))
}

fn can_come(map: &Map<'_>, range: &RangeDescriptor, new: StoreId) -> bool {
    map.standing(new) == Standing::Live && range.replica_on(new).is_none()
}
