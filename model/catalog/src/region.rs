//! From the regions of a database to its domiciles: where copies of its rows may lie, and where they should.
//!
//! ```text
//! primary      tables IN PRIMARY REGION; a new primary region moves replicas and no key
//! a region     rows of that region: REGIONAL BY TABLE IN r, REGIONAL BY ROW
//! global       GLOBAL tables
//! ```

use crate::descriptor::{DatabaseDescriptor, IndexDescriptor, Locality, LocalityKind, Partition};
use crate::super_region::Reach;
use kv::{DomicileDescriptor, DomicileId, SurvivalGoal};

/// Regions that a database must have to survive the loss of one.
pub const SURVIVE_REGION_MIN: usize = 3;

/// Which of a database's domiciles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Home<'a> {
    Primary,
    Region(&'a str),
    Global,
}

/// Why a database cannot be as somebody wants it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub reason: String,
    pub remedy: String,
}

impl DatabaseDescriptor {
    /// Every domicile that holds its rows, or held them once.
    pub fn domiciles(&self) -> Vec<DomicileId> {
        let own = [self.domicile_id, self.global_domicile_id].into_iter().filter(|id| *id != 0);
        let regions = self.regions.iter().map(|region| region.domicile_id);
        own.chain(regions).chain(self.former_domicile_ids.iter().copied()).map(DomicileId).collect()
    }

    /// What holds for rows of one home. `voters`: how many copies vote where a zone's failure must be survived.
    pub fn domicile(&self, home: Home<'_>, voters: u32) -> DomicileDescriptor {
        let (domicile_id, region, part) = match home {
            Home::Primary => (self.domicile_id, &*self.primary_region, "primary"),
            Home::Region(r) => (self.region(r).map_or(0, |r| r.domicile_id), r, r),
            Home::Global => (self.global_domicile_id, &*self.primary_region, "global"),
        };
        let name = format!("{}/{part}", self.name);
        let (goal, reach) = match home {
            // GLOBAL tables are for all regions, whatever the placement of the others.
            Home::Global => (self.global_survival_goal(), Reach::Unconfined),
            _ => (self.survival_goal_of(region), self.reach_of_region(region)),
        };
        let (survival, voters) = (goal as i32, goal.voters().unwrap_or(voters));
        if self.regions.is_empty() {
            return DomicileDescriptor {
                domicile_id,
                voters,
                survival,
                ..DomicileDescriptor::anywhere(name)
            };
        }

        let regions: Vec<String> = match reach {
            // The region is not the database's, and an empty list would permit every region.
            Reach::Within([]) => vec![region.to_owned()],
            Reach::Within(members) => members.to_vec(),
            Reach::Unconfined => self.regions.iter().map(|r| r.name.clone()).collect(),
        };
        let non_voters = !reach.is_confined() || regions.len() > 1;
        DomicileDescriptor {
            domicile_id,
            name,
            regions,
            home_region: region.to_owned(),
            voters,
            hides_keys: reach.is_confined(),
            version: 0,
            survival,
            non_voters,
            global: home == Home::Global,
            abandoned: false,
        }
    }
    /// All its domiciles that exist.
    pub fn homes(&self) -> Vec<Home<'_>> {
        let regions = self.regions.iter().map(|r| Home::Region(&r.name));
        let global = (self.global_domicile_id != 0).then_some(Home::Global);
        std::iter::once(Home::Primary).chain(regions).chain(global).collect()
    }

    /// The region in which rows of one of its domiciles live; `None`: they are GLOBAL, or it has no regions.
    pub fn region_of(&self, domicile: DomicileId) -> Option<&str> {
        let is_home = |r: &&crate::DatabaseRegion| {
            r.domicile_id == domicile.0 || self.domicile_id == domicile.0 && r.name == self.primary_region
        };
        self.regions.iter().find(is_home).map(|r| r.name.as_str())
    }

    /// Whether rows of one of its domiciles may not be shown in a region.
    pub fn hides(&self, domicile: DomicileId, region: &str) -> bool {
        !self.reach(domicile).allows(region)
    }

    /// The database as it will be once the job has ended that opens or drops a region.
    pub fn with_settled_regions(&self) -> DatabaseDescriptor {
        let mut settled = self.clone();
        for region in self.regions.iter().filter(|region| region.leaving) {
            settled.drop_region(&region.name);
        }
        settled.regions.iter_mut().for_each(|region| region.closed = false);
        settled
    }

    /// Checks that its regions, super regions, survival goals and placement go together. Only changes call this, so a
    /// stored descriptor always loads.
    ///
    /// # Errors
    /// For people: what does not, and what they can do.
    pub fn check_regions(&self) -> Result<(), Refusal> {
        let refuse = |reason: String, remedy: &str| Err(Refusal { reason, remedy: remedy.to_owned() });
        for super_region in &self.super_regions {
            let (name, members) = (&super_region.name, &super_region.regions);
            if members.len() < SURVIVE_REGION_MIN
                && members.iter().any(|member| self.survival_goal_of(member) == SurvivalGoal::Region)
            {
                return refuse(
                    format!(
                        "SURVIVE REGION FAILURE needs at least {SURVIVE_REGION_MIN} regions, and super region \"{name}\" would have {}",
                        members.len()
                    ),
                    "Add a member, which may be a witness region, or give the super region SURVIVE ZONE FAILURE.",
                );
            }
        }

        if self.survival_goal() != SurvivalGoal::Region {
            return Ok(());
        }
        if self.is_placement_restricted && self.super_regions.is_empty() {
            return refuse(
                "SURVIVE REGION FAILURE and PLACEMENT RESTRICTED exclude each other: rows that must not leave a region are lost with it".into(),
                "Choose SURVIVE ZONE FAILURE, or PLACEMENT DEFAULT.",
            );
        }
        if self.is_placement_restricted
            && let Some(alone) = self.regions.iter().find(|r| self.super_region_of(&r.name).is_none())
        {
            return refuse(
                format!(
                    "SURVIVE REGION FAILURE and PLACEMENT RESTRICTED exclude each other for region \"{}\", which is in no super region",
                    alone.name
                ),
                "Give the database SURVIVE ZONE FAILURE, and its super regions their own goals.",
            );
        }
        let count = self.regions.iter().filter(|r| !r.closed).count();
        if count < SURVIVE_REGION_MIN {
            return refuse(
                format!(
                    "SURVIVE REGION FAILURE needs at least {SURVIVE_REGION_MIN} regions, and the database has {count}"
                ),
                "ALTER DATABASE ... ADD REGION adds one.",
            );
        }
        Ok(())
    }
    /// Puts an index of a table where the table's locality wants it. `None`: the region is not the database's.
    pub fn place(&self, locality: &Locality, index: &mut IndexDescriptor) -> Option<()> {
        (index.partitions, index.region_column_id) = (Vec::new(), 0);
        index.domicile_id = match LocalityKind::try_from(locality.kind).ok()? {
            LocalityKind::ByTable if locality.region.is_empty() => self.domicile_id,
            LocalityKind::ByTable => self.region(&locality.region)?.domicile_id,
            LocalityKind::Global => self.global_domicile_id,
            LocalityKind::ByRow => {
                index.region_column_id = locality.column_id;
                index.partitions = self.partitions();
                index.partitions.first()?.domicile_id
            }
        };
        Some(())
    }
    /// The parts of REGIONAL BY ROW tables: rows from before they were such live in the primary region.
    pub fn partitions(&self) -> Vec<Partition> {
        let part = |r: &crate::DatabaseRegion| Partition {
            region: r.name.clone(),
            domicile_id: r.domicile_id,
            closed: r.closed,
        };
        let mut all: Vec<Partition> = self.regions.iter().map(part).collect();
        all.sort_by_key(|p| p.region != self.primary_region);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DatabaseRegion;
    use crate::super_region::{SuperRegionAction, SuperRegionChange};

    fn database(regions: &[&str]) -> DatabaseDescriptor {
        let region = |(id, name): (u32, &&str)| DatabaseRegion {
            name: (*name).to_owned(),
            domicile_id: id,
            ..Default::default()
        };
        DatabaseDescriptor {
            name: "d".into(),
            domicile_id: 16,
            regions: (20..).zip(regions).map(region).collect(),
            primary_region: regions.first().copied().unwrap_or_default().to_owned(),
            global_domicile_id: 17,
            ..Default::default()
        }
    }

    #[test]
    fn restricted_rows_have_no_copy_elsewhere_but_global_ones_have() {
        let mut d = database(&["eu", "us", "ap"]);
        let us = d.domicile(Home::Region("us"), 3);
        assert_eq!(
            (us.regions.len(), us.non_voters, us.hides_keys, &*us.home_region),
            (3, true, false, "us")
        );
        d.is_placement_restricted = true;
        let us = d.domicile(Home::Region("us"), 3);
        assert_eq!((us.regions, us.non_voters, us.hides_keys), (vec!["us".to_owned()], false, true));
        let global = d.domicile(Home::Global, 3);
        assert_eq!(
            (global.regions.len(), global.non_voters, global.global, &*global.home_region),
            (3, true, true, "eu")
        );
    }

    #[test]
    fn goals_that_cannot_hold_are_refused() {
        let mut d = database(&["eu", "us"]);
        assert_eq!(d.check_regions(), Ok(()));
        d.survival = SurvivalGoal::Region as i32;
        assert!(d.check_regions().unwrap_err().reason.contains("has 2"));
        let mut d =
            DatabaseDescriptor { survival: SurvivalGoal::Region as i32, ..database(&["eu", "us", "ap"]) };
        assert_eq!(d.check_regions(), Ok(()));
        assert_eq!(d.domicile(Home::Primary, 3).voters, 5);
        d.is_placement_restricted = true;
        assert!(d.check_regions().unwrap_err().reason.contains("exclude each other"));
    }

    fn set_eu(database: &mut DatabaseDescriptor, members: &[&str], survival: Option<SurvivalGoal>) {
        let regions = members.iter().map(|member| (*member).to_owned()).collect();
        let action = SuperRegionAction::SetMembers { regions, survival };
        database.change_super_region(&SuperRegionChange { name: "eu".to_owned(), action });
    }

    #[test]
    fn a_member_is_confined_under_either_placement_and_global_tables_take_its_goal() {
        for is_placement_restricted in [false, true] {
            let mut d = DatabaseDescriptor { is_placement_restricted, ..database(&["us", "a", "b", "c"]) };
            let outsider = d.domicile(Home::Primary, 3);
            set_eu(&mut d, &["c", "a", "b"], Some(SurvivalGoal::Region));
            assert_eq!(d.check_regions(), Ok(()));
            assert_eq!(d.domicile(Home::Primary, 3), outsider);

            let member = d.domicile(Home::Region("b"), 3);
            assert_eq!(member.regions, ["a", "b", "c"]);
            assert_eq!((&*member.home_region, member.voters, member.non_voters), ("b", 5, true));
            assert!(d.hides(member.id(), "us") && !d.hides(member.id(), "c"));

            let global = d.domicile(Home::Global, 3);
            assert_eq!((global.survival(), global.hides_keys), (SurvivalGoal::Region, false));
        }
    }

    #[test]
    fn a_region_that_leaves_keeps_its_rows_to_itself_until_it_joins_again() {
        let mut d = database(&["a", "b", "c", "london"]);
        (d.survival, d.is_placement_restricted) = (SurvivalGoal::Region as i32, true);
        set_eu(&mut d, &["a", "b", "c"], None);
        assert!(d.check_regions().unwrap_err().reason.contains("\"london\", which is in no super region"));
        set_eu(&mut d, &["a", "b", "c", "london"], None);
        let united = d.clone();

        set_eu(&mut d, &["a", "b", "c"], None);
        assert_eq!(d.check_regions(), Ok(()));
        assert_eq!(d.super_regions[0].leaving, ["london"]);
        assert_eq!(d.super_regions[1].regions, ["london"]);
        assert_eq!(d.survival_goal_of("london"), SurvivalGoal::Zone);

        set_eu(&mut d, &["a", "b", "c", "london"], None);
        assert_eq!(d, united);
        set_eu(&mut d, &["a", "b"], None);
        assert!(d.check_regions().unwrap_err().reason.contains("\"eu\" would have 2"));
    }

    fn drop_eu(database: &mut DatabaseDescriptor) {
        let action = SuperRegionAction::Drop { if_exists: false };
        database.change_super_region(&SuperRegionChange { name: "eu".to_owned(), action });
    }

    #[test]
    fn a_former_member_stays_separated_after_the_drop_of_its_super_region() {
        let mut d = database(&["a", "b", "london"]);
        set_eu(&mut d, &["a", "b", "london"], None);
        set_eu(&mut d, &["a", "b"], None);
        drop_eu(&mut d);
        assert_eq!(d.separated_members(), [("eu", "london")]);

        set_eu(&mut d, &["a", "b"], None);
        assert_eq!(d.separated_members().len(), 3);
        set_eu(&mut d, &["a", "b", "london"], None);
        assert!(d.separated_members().is_empty());
    }

    #[test]
    fn a_purge_forgets_only_the_departures_from_before_its_start() {
        let mut d = database(&["a", "b", "london"]);
        set_eu(&mut d, &["a", "b", "london"], None);
        set_eu(&mut d, &["a", "b"], None);
        let at_start = d.former_members();
        set_eu(&mut d, &["a"], None);
        assert!(d.forget_former_members(&at_start) && !d.forget_former_members(&at_start));
        assert_eq!(d.super_region("eu").unwrap().leaving, ["b"]);

        drop_eu(&mut d);
        assert_eq!(d.separated_members(), [("eu", "b")]);
        assert!(d.forget_former_members(&d.former_members()) && d.separated_members().is_empty());
    }

    #[test]
    fn a_drop_separates_all_members_only_under_restricted_placement() {
        let mut d = database(&["a", "b", "us"]);
        for _ in 0..2 {
            set_eu(&mut d, &["a", "b"], None);
            drop_eu(&mut d);
        }
        assert!(d.separated_members().is_empty());
        d.is_placement_restricted = true;
        assert_eq!(d.separated_members(), [("eu", "a"), ("eu", "b")]);
    }

    #[test]
    fn a_former_member_stays_separated_after_the_drop_of_the_last_member() {
        let mut d = database(&["us", "a", "london"]);
        set_eu(&mut d, &["a", "london"], None);
        set_eu(&mut d, &["a"], None);
        d.drop_region("a");
        assert_eq!(d.separated_members(), [("eu", "london")]);
    }

    #[test]
    fn a_super_region_ends_with_its_last_member() {
        let mut d = database(&["us", "a", "b"]);
        set_eu(&mut d, &["a", "b"], None);
        d.drop_region("b");
        assert_eq!(d.domicile(Home::Region("a"), 3).regions, ["a"]);
        d.drop_region("a");
        assert!(!d.confines_any());
    }

    #[test]
    fn rows_from_before_lie_in_the_primary_region() {
        let mut d = database(&["eu", "us"]);
        d.primary_region = "us".into();
        let mut index = IndexDescriptor::default();
        d.place(&Locality::by_row(3), &mut index).unwrap();
        let parts: Vec<(&str, u32)> = index.partitions.iter().map(|p| (&*p.region, p.domicile_id)).collect();
        assert_eq!(parts, [("us", 21), ("eu", 20)]);
        assert!(d.place(&Locality::by_table("mars"), &mut index).is_none());
    }
}
