//! Follows the placement driver's advice to its end, on a copy of the ranges. Every change succeeds within its round.
//!
//! It knows no rule of its own, so it says what the driver would do as long as no cell fails and no range splits.

use super::target::{Map, Survival};
use super::{Advice, Budget, CellState, Keepers, Steering, advise_within, leaders};
use kv::{DomicileDescriptor, RangeDescriptor, RangeId, ReplicaKind, StoreId};
use std::collections::BTreeMap;

const ROUNDS_MAX: usize = 512;
/// Each round looks at all ranges. So that the rounds stay few, one may change this part of them, whatever the driver's budget is.
const ROUND_DIVISOR: usize = 16;

/// A replica that would be copied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewReplica {
    /// Of its range.
    pub position: usize,
    pub store: StoreId,
    pub instead_of: Option<StoreId>,
    pub is_witness: bool,
    /// The voters that should lead the range at that time. The leader sends the rows.
    pub leaders: Vec<StoreId>,
}

pub struct Forecast {
    /// As they would lie in the end.
    pub ranges: Vec<RangeDescriptor>,
    /// What would be said of each then.
    pub advice: Vec<Advice>,
    pub new_replicas: Vec<NewReplica>,
    /// By the position of each range that would change, the least that it survives on its way.
    pub weakest: BTreeMap<usize, Survival>,
    /// As a `Budget` counts them.
    pub changes: usize,
    /// The most changes that one range takes, one after the other.
    pub steps_max: usize,
    /// `false`: changes were left after the last round.
    pub is_complete: bool,
}

/// Takes the arguments of `advise_within`. The changes that are under way count as done.
pub fn forecast<'a>(
    budget: Budget,
    steering: &Steering,
    cells: &[CellState],
    mut ranges: Vec<RangeDescriptor>,
    matching: &[Vec<RangeId>],
    domicile: impl Fn(&RangeDescriptor) -> &'a DomicileDescriptor,
) -> Forecast {
    ranges.iter_mut().for_each(RangeDescriptor::complete_change);
    let budget = Budget::of(budget.changes_max.max(ranges.len() / ROUND_DIVISOR));
    let (map, mut steps) = (Map::new(cells, BTreeMap::new()), vec![0; ranges.len()]);
    let mut end = Forecast {
        ranges,
        advice: Vec::new(),
        new_replicas: Vec::new(),
        weakest: BTreeMap::new(),
        changes: 0,
        steps_max: 0,
        is_complete: false,
    };

    for _ in 0..ROUNDS_MAX {
        choose_keepers(cells, &mut end.ranges, &domicile);
        let advice = advise_within(budget, steering, cells, &end.ranges, matching, &domicile);
        let changes_before = end.changes;
        for (position, own) in
            advice.iter().enumerate().filter(|(_, own)| own.is_change() && own.has_majority)
        {
            let range = &end.ranges[position];
            let leaders = leaders(cells, range, domicile(range));
            steps[position] += usize::from(end.take_step(&map, position, own, &leaders));
        }

        end.advice = advice;
        if end.changes == changes_before {
            end.is_complete = true;
            break;
        }
    }
    end.steps_max = steps.into_iter().max().unwrap_or(0);
    end
}

impl Forecast {
    /// Says whether the range has taken the change.
    fn take_step(&mut self, map: &Map<'_>, position: usize, advice: &Advice, leaders: &[StoreId]) -> bool {
        let range = &mut self.ranges[position];
        let before = range.clone();
        if range.order(&advice.changes).is_err() {
            return false;
        }
        range.complete_change();

        let weakest = self.weakest.entry(position).or_insert_with(|| survival(map, &before));
        let now = survival(map, range);
        *weakest = Survival {
            a_region: weakest.a_region && now.a_region,
            a_zone: weakest.a_zone && now.a_zone,
            cells: weakest.cells.min(now.cells),
        };

        let count_before = self.new_replicas.len();
        let mut leaving = advice.changes.iter().filter(|change| change.is_to(ReplicaKind::Leaving));
        for change in advice.changes.iter().filter(|change| before.replica_on(change.store()).is_none()) {
            self.new_replicas.push(NewReplica {
                position,
                store: change.store(),
                instead_of: leaving.next().map(|old| old.store()),
                is_witness: change.is_witness,
                leaders: leaders.to_vec(),
            });
        }
        self.changes += (self.new_replicas.len() - count_before).max(1);
        true
    }
}

fn survival(map: &Map<'_>, range: &RangeDescriptor) -> Survival {
    let voters: Vec<StoreId> = range.replicas.iter().filter(|r| r.votes()).map(|r| r.store()).collect();
    map.survives(&voters)
}

/// Does what the driver does for the ranges that have columnar copies.
fn choose_keepers<'a>(
    cells: &[CellState],
    ranges: &mut [RangeDescriptor],
    domicile: impl Fn(&RangeDescriptor) -> &'a DomicileDescriptor,
) {
    let mut keepers = Keepers::new(cells, ranges);
    for range in ranges {
        let Some(copies) = range.columnar().map(|wish| wish.copies) else { continue };
        let stores = keepers.choose(range, domicile(range), copies);
        range.edit_wishes(|wishes| {
            if let Some(wish) = &mut wishes.columnar {
                wish.keeper_ids = stores.iter().map(|store| store.0).collect();
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::{CHANGES_MAX, Standing};
    use kv::{ReplicaDescriptor, SurvivalGoal};

    /// Three regions of three cells.
    fn cells() -> Vec<CellState> {
        let cell = |store: u64| CellState {
            store: StoreId(store),
            region: ["eu", "us", "ap"][(store as usize - 1) / 3].to_owned(),
            zone: store.to_string(),
            standing: Standing::Live,
            is_witness: false,
            class: String::new(),
        };
        (1..=9).map(cell).collect()
    }

    /// Of ten ranges with three voters in `eu`.
    fn end_with(cells: &[CellState], wanted: &DomicileDescriptor) -> Forecast {
        let replica = |id| ReplicaDescriptor { replica_id: id, store_id: id, ..Default::default() };
        let range = |range_id| RangeDescriptor {
            range_id,
            replicas: (1..=3).map(replica).collect(),
            next_replica_id: 4,
            ..Default::default()
        };
        let ranges = (1..=10).map(range).collect();
        forecast(Budget::of(CHANGES_MAX), &Steering::default(), cells, ranges, &[], |_| wanted)
    }

    fn at_home(home: &str) -> DomicileDescriptor {
        DomicileDescriptor { voters: 3, home_region: home.to_owned(), ..Default::default() }
    }

    #[test]
    fn ranges_at_rest_need_no_change() {
        let end = end_with(&cells(), &at_home("eu"));
        assert!(end.is_complete && end.changes == 0 && end.weakest.is_empty());
    }

    #[test]
    fn another_home_takes_three_copies_of_each_range_and_no_step_loses_the_survival_of_a_zone() {
        let end = end_with(&cells(), &at_home("us"));
        assert!(end.is_complete && end.steps_max > 1);
        assert_eq!(end.new_replicas.len(), 30);
        assert!(end.ranges.iter().flat_map(|range| &range.replicas).all(|r| (4..=6).contains(&r.store_id)));
        assert!(end.weakest.len() == 10 && end.weakest.values().all(|weakest| weakest.a_zone));
    }

    #[test]
    fn a_region_is_survived_only_at_the_end() {
        let wanted = DomicileDescriptor { voters: 5, survival: SurvivalGoal::Region as i32, ..at_home("eu") };
        let cells = cells();
        let (end, map) = (end_with(&cells, &wanted), Map::new(&cells, BTreeMap::new()));
        assert!(end.ranges.iter().all(|range| survival(&map, range).a_region));
        assert!(end.weakest.values().all(|weakest| !weakest.a_region));
    }

    #[test]
    fn a_region_that_leaves_loses_its_voters_non_voters_and_columnar_replicas() {
        let mut cells = cells();
        let class = kv::wishes::COLUMNAR_CLASS.to_owned();
        cells.push(CellState { store: StoreId(10), class: class.clone(), ..cells[0].clone() });
        cells.push(CellState { store: StoreId(11), class, ..cells[8].clone() });
        let settle = |ranges: Vec<RangeDescriptor>, wanted: &DomicileDescriptor| {
            forecast(Budget::of(CHANGES_MAX), &Steering::default(), &cells, ranges, &[], |_| wanted).ranges
        };
        let in_ap = |range: &RangeDescriptor| {
            range.replicas.iter().filter(|r| [7, 8, 9, 11].contains(&r.store_id)).count()
        };

        let wide = DomicileDescriptor { hides_keys: true, non_voters: true, ..at_home("eu") };
        let narrow = DomicileDescriptor { regions: vec!["eu".to_owned(), "us".to_owned()], ..wide.clone() };
        let spread = DomicileDescriptor { voters: 5, survival: SurvivalGoal::Region as i32, ..wide.clone() };
        for before in [wide, spread] {
            let mut ranges = end_with(&cells, &before).ranges;
            let wish = kv::wishes::ColumnarWish { copies: 2, ..Default::default() };
            ranges[0].edit_wishes(|wishes| wishes.columnar = Some(wish));
            let ranges = settle(ranges, &before);
            assert!(ranges[0].keeps_columns_on(StoreId(11)) && in_ap(&ranges[0]) >= 2);

            let ranges = settle(ranges, &narrow);
            assert!(ranges.iter().all(|range| in_ap(range) == 0 && !range.keeps_columns_on(StoreId(11))));
        }
    }

    #[test]
    fn a_voter_that_has_nowhere_to_go_stays() {
        let mut cells = cells();
        cells[0].standing = Standing::Leaving;
        let end = end_with(&cells, &at_home("eu"));
        assert!(end.is_complete && end.advice.iter().all(|advice| advice.stuck == [StoreId(1)]));
    }
}
