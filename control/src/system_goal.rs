//! The system domicile follows the highest goal of the databases: their rows are of no use without the catalog.

use crate::domiciles::{Domiciles, VOTERS, meets_goal};
use crate::error::{ControlError, ControlResult};
use crate::registry::{self, KnownDomiciles};
use crate::view::{NEVER, View};
use catalog::{ClusterVersion, Feature};
use cell::placement::{CellState, Standing, place};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use kv::{CellDescriptor, DomicileDescriptor, DomicileId, SurvivalGoal};
use std::collections::BTreeMap;
use txn::Db;

/// Rewrites the row of the system domicile if its goal is not the one that the view calls for.
///
/// # Errors
/// The system domicile does not answer.
pub(crate) async fn follow(db: &Db, view: &View) -> ControlResult<()> {
    let Some((goal, voters)) = due_change(db, view).await? else { return Ok(()) };

    let change = move |row: DomicileDescriptor| async move {
        Ok::<_, ControlError>(Some(DomicileDescriptor { voters, survival: goal as i32, ..row }))
    };
    registry::change_domicile(db, DomicileId::SYSTEM, change).await?;
    tracing::info!(?goal, voters, "the system domicile has a new survival goal");
    Ok(())
}

/// Whether the catalog falls short of a goal that the driver will meet with the cells that are live now.
///
/// `local` lists the cells of `driver::run_here`. Without it only registered cells count, and each of those runs a driver.
///
/// # Errors
/// The system domicile does not answer.
pub fn is_growing(
    domiciles: &Domiciles,
    local: Option<Vec<CellDescriptor>>,
) -> BoxFuture<'_, ControlResult<bool>> {
    Box::pin(async move {
        let db = &domiciles.db;
        let view = View::read_cells(db, &mut KnownDomiciles::default(), local, NEVER).await?;
        let Some(mut system) = view.domicile_rows().get(&DomicileId::SYSTEM).cloned() else {
            return Ok(false);
        };
        if let Some((goal, voters)) = due_change(db, &view).await? {
            (system.survival, system.voters) = (goal as i32, voters);
        }
        if !can_grow_to(&view.cells, &system) {
            return Ok(false);
        }

        let mut asked = domiciles.ask_ranges(registry::ranges(db, DomicileId::SYSTEM).await?);
        while let Some(info) = asked.next().await {
            if !meets_goal(&view.cells, &info?.range, &system) {
                return Ok(true);
            }
        }
        Ok(false)
    })
}

/// Whether the goal is above the default, and the live cells alone can meet it.
fn can_grow_to(cells: &[CellState], system: &DomicileDescriptor) -> bool {
    system.survival() != SurvivalGoal::Zone && place(cells, BTreeMap::new(), system).is_ok()
}

/// The goal and the number of voters that the driver writes next. `None`: the row is right, or the version gate forbids the change.
async fn due_change(db: &Db, view: &View) -> ControlResult<Option<(SurvivalGoal, u32)>> {
    let Some(goal) = new_goal(view) else { return Ok(None) };

    // A driver of release 0.9 would undo any goal but the default and a database's six voters.
    let is_new = match goal {
        SurvivalGoal::Zone => false,
        SurvivalGoal::Region => true,
        SurvivalGoal::ZoneAndNode => view.domiciles().all(|domicile| domicile.survival() != goal),
    };
    let cluster = registry::cluster(db).await?;
    let version = cluster.as_ref().and_then(|cluster| ClusterVersion::parse(&cluster.version));
    let feature = Feature::Of0_10("five voters for the catalog");
    if is_new && version.is_some_and(|version| !version.allows(feature)) {
        return Ok(None);
    }

    let usual = cluster.map(|cluster| cluster.voters).filter(|voters| *voters > 0);
    Ok(Some((goal, goal.voters().or(usual).unwrap_or(VOTERS as u32))))
}

/// `None`: it has the right one.
pub(crate) fn new_goal(view: &View) -> Option<SurvivalGoal> {
    let (mut has, mut goals) = (None, Vec::new());
    for domicile in view.domiciles() {
        match domicile.id() {
            DomicileId::SYSTEM => has = Some(domicile.survival()),
            _ if goals.contains(&domicile.survival()) => {}
            _ => goals.push(domicile.survival()),
        }
    }

    // In a cluster that is configured for six voters, the goal to survive a region must not cost the catalog one of them.
    let has_six = |domicile: &DomicileDescriptor| domicile.id() != DomicileId::SYSTEM && domicile.voters >= 6;
    if goals.contains(&SurvivalGoal::Region) && view.domiciles().any(has_six) {
        goals.push(SurvivalGoal::ZoneAndNode);
    }

    let goal = wanted(&goals, &view.cells);
    let must_wait =
        has? == SurvivalGoal::Zone && goal == SurvivalGoal::Region && !can_place_five(&view.cells);
    (has? != goal && !must_wait).then_some(goal)
}

/// Whether live cells can take all five voters. Otherwise the catalog might stop at four, with two in a region that it then needs.
fn can_place_five(cells: &[CellState]) -> bool {
    let live: Vec<CellState> = cells.iter().filter(|cell| cell.standing == Standing::Live).cloned().collect();
    wanted(&[SurvivalGoal::Region], &live) == SurvivalGoal::Region
}

/// Five or six voters survive a region only if none holds more than two. A database that must survive one never loses that for a
/// sixth voter. With too few cells for five, the usual number of voters spreads over the regions.
fn wanted(goals: &[SurvivalGoal], cells: &[CellState]) -> SurvivalGoal {
    let mut by_region: BTreeMap<&str, usize> = BTreeMap::new();
    for cell in cells.iter().filter(|cell| !cell.is_columnar()) {
        *by_region.entry(&cell.region).or_default() += 1;
    }
    let voters_max: usize = by_region.values().map(|cells| (*cells).min(2)).sum();

    let must_survive_region = goals.contains(&SurvivalGoal::Region);
    if goals.contains(&SurvivalGoal::ZoneAndNode) && (voters_max >= 6 || !must_survive_region) {
        SurvivalGoal::ZoneAndNode
    } else if must_survive_region && voters_max >= 5 {
        SurvivalGoal::Region
    } else {
        SurvivalGoal::Zone
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use SurvivalGoal::{Region, Zone, ZoneAndNode};

    fn cells(regions: &str) -> Vec<CellState> {
        let cell = |(store, region): (u64, char)| CellState {
            store: kv::StoreId(store),
            region: region.to_string(),
            zone: store.to_string(),
            standing: Standing::Live,
            is_witness: false,
            class: String::new(),
        };
        (1..).zip(regions.chars()).map(cell).collect()
    }

    #[test]
    fn the_catalog_gets_six_voters_unless_that_costs_it_the_survival_of_a_region() {
        assert_eq!(wanted(&[Zone, ZoneAndNode], &cells("aaaaaa")), ZoneAndNode);
        assert_eq!(wanted(&[Region, ZoneAndNode], &cells("aaaaaabbcc")), ZoneAndNode);
        assert_eq!(wanted(&[Region, ZoneAndNode], &cells("aaaaaabbc")), Region);
    }

    #[test]
    fn the_catalog_gets_five_voters_if_a_domicile_must_survive_a_region_and_they_fit() {
        assert_eq!(wanted(&[Zone], &cells("aaabbbccc")), Zone);
        assert_eq!(wanted(&[Zone, Region], &cells("aaabbbccc")), Region);
        assert_eq!(wanted(&[Region], &cells("aabbc")), Region);
        assert_eq!(wanted(&[Region], &cells("aaabc")), Zone);
    }

    #[test]
    fn the_catalog_does_not_grow_while_one_of_five_cells_is_silent() {
        let mut all = cells("aabbc");
        assert!(can_place_five(&all));
        all[3].standing = Standing::Waiting;
        assert!(!can_place_five(&all));
    }

    #[test]
    fn growth_is_expected_only_if_live_cells_can_complete_it() {
        let usual = crate::domiciles::system_domicile();
        let five = DomicileDescriptor { voters: 5, survival: Region as i32, ..usual.clone() };
        let mut all = cells("aaabbc");
        assert!(can_grow_to(&all, &five));
        assert!(!can_grow_to(&all, &usual));
        assert!(!can_grow_to(&[], &five));

        for standing in [Standing::Waiting, Standing::Full, Standing::Damaged, Standing::Leaving] {
            all[3].standing = standing;
            assert!(!can_grow_to(&all, &five), "{standing:?}");
        }
    }
}
