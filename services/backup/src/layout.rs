//! Decides where the ranges of a restored database start, and which routers fill them. Pure.
//!
//! A member of a super region may be down, or unknown to a new cluster. The other members may store its rows, so the
//! restore keeps the region and the survival goal. Only the first ranges start elsewhere, and the placement driver
//! moves their replicas once the region has cells.

use crate::failure::not_now;
use crate::placement::area_name;
use catalog::backup::{RestoreOptions, RestoredGoal, Site};
use catalog::{DatabaseDescriptor, Reach};
use kv::{DomicileDescriptor, DomicileId, SurvivalGoal};
use schema::Premises;
use tables::error::SqlResult;

pub fn lower(database: &mut DatabaseDescriptor, goal: RestoredGoal) {
    if goal != RestoredGoal::Original {
        database.survival = SurvivalGoal::Zone as i32;
        database.super_regions.iter_mut().for_each(|super_region| super_region.survival = None);
    }
}

/// Whether any rows must survive more than the failure of a zone.
pub fn has_higher_goal(database: &DatabaseDescriptor) -> bool {
    database.homes().into_iter().any(|home| database.domicile(home, 0).survival() != SurvivalGoal::Zone)
}

/// A database of the backup under its new name and in its new regions, with its old domiciles.
pub fn moved(old: &DatabaseDescriptor, name: &str, options: &RestoreOptions) -> DatabaseDescriptor {
    let mut database = DatabaseDescriptor { name: name.to_owned(), ..old.clone() };
    crate::transplant::rename_in_database(&mut database, &options.regions);
    database
}

/// Whether a database with super regions now forbids some replicas that its `old` descriptor allows.
pub fn is_narrowed(old: &DatabaseDescriptor, present: &DatabaseDescriptor) -> bool {
    let mut kept = old.regions.iter().filter(|region| present.region(&region.name).is_some());
    (!old.super_regions.is_empty() || !present.super_regions.is_empty())
        && kept.any(|home| !present.reach_of_region(&home.name).covers(old.reach_of_region(&home.name)))
}

/// The members without cells whose rows another member can store.
pub fn absent_members(database: &DatabaseDescriptor, live: &Premises) -> Vec<String> {
    let members = database.super_regions.iter().map(|super_region| &super_region.regions);
    let with_cells = members.filter(|members| members.iter().any(|member| live.full_cells(member) > 0));
    with_cells.flatten().filter(|member| !live.regions.contains(*member)).cloned().collect()
}

/// Describes the first range of each domicile. One that would need an absent member starts in a single other region.
pub fn first_ranges(database: &DatabaseDescriptor, live: &Premises, voters: u32) -> Vec<DomicileDescriptor> {
    let absent = absent_members(database, live);
    let mut all: Vec<_> = database.homes().into_iter().map(|home| database.domicile(home, voters)).collect();
    for domicile in &mut all {
        let home = &domicile.home_region;
        let spans_regions = domicile.survival() == SurvivalGoal::Region || live.full_cells(home) == 0;
        if !spans_regions || !domicile.regions.iter().any(|region| absent.contains(region)) {
            continue;
        }

        let room = |region: &str| voters.min(live.full_cells(region) as u32);
        let best = domicile.regions.iter().max_by_key(|region| (room(region), *region == home));
        domicile.home_region = best.unwrap_or(home).clone();
        domicile.voters = room(&domicile.home_region);
        domicile.survival = SurvivalGoal::Zone as i32;
    }
    all
}

/// The regions whose routers may restore a domicile from a site; empty: any router may.
///
/// # Errors
/// 55000: the rows would pass through a region in which they may not be.
pub fn restoring_regions(
    database: &DatabaseDescriptor,
    domicile: DomicileId,
    site: &Site,
) -> SqlResult<Vec<String>> {
    let Reach::Within(reach) = database.reach(domicile) else { return Ok(site.regions().to_vec()) };
    let mut regions = reach.to_vec();
    regions.retain(|region| site.regions().is_empty() || site.has_region(region));
    if regions.is_empty() {
        let home = database.region_of(domicile).unwrap_or_default();
        return Err(not_now(format!(
            "the rows of region \"{home}\" lie at the site of {}, and may not pass through there; \
             give \"{home}\" a site with that bucket",
            area_name(&site.id())
        )));
    }
    Ok(regions)
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::placement::tests::{names, sites};
    use catalog::{DatabaseRegion, SuperRegion};

    /// The regions `a`, `b` and `c` form the super region `eu`, which survives a region. `us` is outside.
    pub fn database() -> DatabaseDescriptor {
        let region = |(domicile_id, name)| DatabaseRegion { name, domicile_id, ..Default::default() };
        let survival = Some(SurvivalGoal::Region as i32);
        let eu = SuperRegion { name: "eu".into(), regions: names("a b c"), survival, ..Default::default() };
        DatabaseDescriptor {
            name: "shop".into(),
            domicile_id: 16,
            regions: (20..).zip(names("a b c us")).map(region).collect(),
            primary_region: "a".into(),
            super_regions: vec![eu],
            ..Default::default()
        }
    }

    fn live(cells: &[(&str, usize)]) -> Premises {
        let mut live = Premises::default();
        for (region, count) in cells {
            live.regions.insert(region.to_string());
            live.zones.insert((region.to_string(), String::new()), *count);
        }
        live
    }

    #[test]
    fn the_rows_of_an_absent_member_start_in_another_member_that_is_no_witness() {
        let starts = |cells: &[(&str, usize)]| {
            let all = first_ranges(&database(), &live(cells), 3);
            all.iter().map(|own| format!("{}{}", own.home_region, own.voters)).collect::<Vec<_>>()
        };
        assert_eq!(starts(&[("a", 3), ("b", 3), ("c", 3), ("us", 3)]), names("a5 a5 b5 c5 us3"));
        assert_eq!(starts(&[("b", 3), ("c", 3), ("us", 9)]), names("c3 c3 b3 c3 us3"));
        assert_eq!(starts(&[("b", 2), ("c", 0), ("us", 9)]), names("b2 b2 b2 b2 us3"));
        assert!(absent_members(&database(), &live(&[("c", 0), ("us", 9)])).is_empty());
    }

    #[test]
    fn only_members_restore_confined_rows() {
        let routers = |id, site| restoring_regions(&database(), DomicileId(id), &sites(&[site])[0]).ok();
        assert_eq!(routers(16, ""), Some(names("a b c")));
        assert_eq!(routers(20, "wide: b us"), Some(names("b")));
        assert_eq!(routers(20, "us"), None);
        assert_eq!(routers(23, ""), Some(Vec::new()));
    }

    #[test]
    fn members_follow_the_map_of_regions() {
        let mut old = database();
        old.super_regions.push(SuperRegion { name: "us".into(), regions: names("us"), ..Default::default() });
        let regions = [("a", "z"), ("us", "a")].map(|(old, new)| (old.to_owned(), new.to_owned())).into();
        let new = moved(&old, "shop", &RestoreOptions { regions, ..Default::default() });
        let all: Vec<_> =
            new.super_regions.iter().map(|own| (own.name.as_str(), own.regions.clone())).collect();
        assert_eq!(all, [("a", names("a")), ("eu", names("b c z"))]);
    }

    #[test]
    fn a_new_super_region_narrows_and_a_dropped_one_does_not() {
        let (confined, open) = (database(), DatabaseDescriptor { super_regions: Vec::new(), ..database() });
        assert!(is_narrowed(&open, &confined));
        assert!(!is_narrowed(&confined, &open) && !is_narrowed(&confined, &confined));
    }

    #[test]
    fn a_lower_goal_keeps_the_border() {
        let mut database = database();
        assert!(has_higher_goal(&database));
        lower(&mut database, RestoredGoal::Zone);
        assert!(!has_higher_goal(&database) && !database.reach_of_region("a").allows("us"));
    }
}
