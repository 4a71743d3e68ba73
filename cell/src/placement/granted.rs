//! Says how many voters a range gets that wishes for a number of its own.
//!
//! A wish never costs a range what its domicile promises. So it gets no fewer voters than the survival goal needs, and more only if all
//! of them have a proper place: four of five would survive less than three.

use super::target::Map;
use super::{CellState, Standing, place};
use kv::{DomicileDescriptor, wishes::VOTER_COUNTS};
use std::collections::BTreeMap;

/// A cell that is silent or full for a while still counts, or ranges would shrink and grow with each restart.
pub fn voters_granted(cells: &[CellState], domicile: &DomicileDescriptor, wished: u32) -> u32 {
    if wished <= domicile.voters {
        return wished.max(domicile.survival().voters().unwrap_or(0));
    }

    let staying = cells.iter().filter(|cell| !matches!(cell.standing, Standing::Lost | Standing::Leaving));
    let staying: Vec<CellState> =
        staying.map(|cell| CellState { standing: Standing::Live, ..cell.clone() }).collect();
    let map = Map::new(&staying, BTreeMap::new());
    let survival_with = |voters: u32| {
        let wanted = DomicileDescriptor { voters, ..domicile.clone() };
        place(&staying, BTreeMap::new(), &wanted).ok().map(|stores| map.survives(&stores))
    };
    let Some(usual) = survival_with(domicile.voters) else { return domicile.voters };

    let is_no_worse = |voters: &u32| {
        survival_with(*voters)
            .is_some_and(|more| (more.a_region || !usual.a_region) && (more.a_zone || !usual.a_zone))
    };
    let more = VOTER_COUNTS.into_iter().filter(|voters| (domicile.voters + 1..=wished).contains(voters));
    more.rev().find(is_no_worse).unwrap_or(domicile.voters)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::{StoreId, SurvivalGoal};

    /// A cell for each letter, which is its zone.
    fn cells(zones: &str) -> Vec<CellState> {
        let cell = |(store, zone): (u64, char)| CellState {
            store: StoreId(store),
            region: "eu".to_owned(),
            zone: zone.to_string(),
            standing: Standing::Live,
            is_witness: false,
            class: String::new(),
        };
        (1..).zip(zones.chars()).map(cell).collect()
    }

    fn domicile(goal: SurvivalGoal, voters: u32) -> DomicileDescriptor {
        DomicileDescriptor { voters, survival: goal as i32, ..Default::default() }
    }

    #[test]
    fn more_voters_are_granted_only_if_they_survive_no_less() {
        let three = domicile(SurvivalGoal::Zone, 3);
        assert_eq!(voters_granted(&cells("abcab"), &three, 5), 5);
        assert_eq!(voters_granted(&cells("abcab"), &three, 7), 5);
        assert_eq!(voters_granted(&cells("abca"), &three, 5), 3);
        assert_eq!(voters_granted(&cells("abcaa"), &three, 5), 3, "one zone would hold a majority");

        let six = domicile(SurvivalGoal::ZoneAndNode, 6);
        assert_eq!(voters_granted(&cells("abcabcabc"), &six, 7), 6);
        assert_eq!(voters_granted(&cells("abcabcd"), &six, 7), 7);
    }

    #[test]
    fn a_silent_cell_counts_and_one_that_leaves_does_not() {
        let granted = |standing| {
            let mut all = cells("abcab");
            all[4].standing = standing;
            voters_granted(&all, &domicile(SurvivalGoal::Zone, 3), 5)
        };
        assert_eq!([Standing::Waiting, Standing::Leaving].map(granted), [5, 3]);
    }

    #[test]
    fn fewer_voters_are_granted_unless_the_goal_needs_them() {
        let all = cells("abcabc");
        assert_eq!(voters_granted(&all, &domicile(SurvivalGoal::Zone, 5), 3), 3);
        assert_eq!(voters_granted(&all, &domicile(SurvivalGoal::Region, 5), 3), 5);
        assert_eq!(voters_granted(&all, &domicile(SurvivalGoal::ZoneAndNode, 6), 5), 6);
    }
}
