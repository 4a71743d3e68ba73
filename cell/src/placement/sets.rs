//! Keeps the voters of matching ranges in the same cells, so that their leases can meet.
//!
//! The first range of a set moves for the balance, on behalf of all. The others follow it one voter at a time, as long as they
//! survive no less for it.

use super::Standing;
use super::loads::Loads;
use super::step::{Step, UNEQUAL, stores, to};
use super::target::Map;
use kv::{DomicileDescriptor, RangeDescriptor, RangeId, ReplicaKind, StoreId};
use std::collections::BTreeMap;

pub(super) struct Sets<'a> {
    /// For each range in a set: the first of them, and their number.
    firsts: BTreeMap<RangeId, (&'a RangeDescriptor, usize)>,
    /// No set is on its way, so the cells' counts of replicas are final and one may leave.
    are_at_rest: bool,
}

impl<'a> Sets<'a> {
    pub(super) fn new<'d>(
        map: &Map<'_>,
        ranges: &'a [RangeDescriptor],
        sets: &[Vec<RangeId>],
        domicile: impl Fn(&RangeDescriptor) -> &'d DomicileDescriptor,
    ) -> Sets<'a> {
        let by_id: BTreeMap<RangeId, &RangeDescriptor> =
            ranges.iter().map(|range| (range.id(), range)).collect();
        let (mut firsts, mut are_at_rest) = (BTreeMap::new(), true);
        for set in sets {
            let members: Vec<&RangeDescriptor> = set.iter().filter_map(|id| by_id.get(id).copied()).collect();
            for range in &members {
                firsts.insert(range.id(), (members[0], members.len()));
                are_at_rest &=
                    !range.is_changing() && map.follow_step(range, members[0], domicile(range)).is_none();
            }
        }
        Sets { firsts, are_at_rest }
    }

    /// One move for a range that lies where its domicile wants it.
    pub(super) fn step(
        &mut self,
        map: &Map<'_>,
        loads: &Loads,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
    ) -> Option<Step> {
        match self.firsts.get(&range.id()).copied() {
            None => map.even_step(loads, range, domicile, Some(UNEQUAL)),
            Some((first, _)) if first.id() != range.id() => map
                .follow_step(range, first, domicile)
                .or_else(|| map.even_step(loads, range, domicile, None)),
            Some((_, count)) => {
                let step = map.even_step(loads, range, domicile, self.are_at_rest.then_some(UNEQUAL * count));
                self.are_at_rest &= step.is_none();
                step
            }
        }
    }
}

impl Map<'_> {
    pub(super) fn follow_step(
        &self,
        range: &RangeDescriptor,
        first: &RangeDescriptor,
        domicile: &DomicileDescriptor,
    ) -> Option<Step> {
        let (own, wanted) = (stores(range, ReplicaKind::Voter), stores(first, ReplicaKind::Voter));
        if range.is_changing() || first.is_changing() {
            return None;
        }

        let can_come =
            |new: &&StoreId| self.standing(**new) == Standing::Live && range.replica_on(**new).is_none();
        let surplus = own.iter().filter(|old| !wanted.contains(old));
        let mut swaps = surplus.flat_map(|old| wanted.iter().filter(can_come).map(move |new| (*old, *new)));
        let (old, new) = swaps.find(|(old, new)| self.may_swap(domicile, range.class(), &own, *old, *new))?;
        let changes = vec![to(new, ReplicaKind::Voter), to(old, ReplicaKind::Leaving)];
        Some(Step::change(changes, format!("it matches {}, which has a voter on {new}", first.id())))
    }
}
