//! Super regions: named sets of a database's regions within which rows may be copied.
//!
//! The *reach* of a row is the set of regions that may store it. Code that decides whether a value may go to a
//! region asks for the reach, because the placement alone does not say which rows are confined.

use crate::descriptor::{DatabaseDescriptor, DatabaseRegion, SuperRegion};
use kv::{DomicileId, SurvivalGoal};

/// Formats names as after VALUES, for messages.
pub fn quoted_list(names: &[String]) -> String {
    format!("\"{}\"", names.join("\", \""))
}

/// No name has a zero byte.
fn departure(super_region: &str, region: &str) -> String {
    format!("{super_region}\0{region}")
}

impl SuperRegion {
    pub fn contains(&self, region: &str) -> bool {
        self.regions.iter().any(|member| member == region)
    }

    /// Whether it consists of the region after which it is named. That region may join another super region directly.
    pub fn is_lone_region(&self) -> bool {
        self.regions.len() == 1 && self.contains(&self.name)
    }
}

/// ALTER DATABASE ... {ADD | ALTER | DROP} SUPER REGION.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SuperRegionChange {
    pub name: String,
    pub action: SuperRegionAction,
}

impl SuperRegionChange {
    /// The regions after VALUES, if the statement has that clause.
    pub fn members(&self) -> &[String] {
        match &self.action {
            SuperRegionAction::Add { regions, .. } | SuperRegionAction::SetMembers { regions, .. } => regions,
            SuperRegionAction::Survive(_) | SuperRegionAction::Drop { .. } => &[],
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SuperRegionAction {
    Add {
        regions: Vec<String>,
        survival: Option<SurvivalGoal>,
    },
    /// Without `survival`, the goal stays as it is.
    SetMembers {
        regions: Vec<String>,
        survival: Option<SurvivalGoal>,
    },
    /// `None` returns to the goal of the database.
    Survive(Option<SurvivalGoal>),
    Drop {
        if_exists: bool,
    },
}

/// The regions that may store a row. Two confined reaches of one database are equal or disjoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach<'a> {
    /// Every region of the database may store the row, and any router may process it.
    Unconfined,
    /// Only these regions, which are sorted by name.
    Within(&'a [String]),
}

impl Reach<'_> {
    pub fn is_confined(self) -> bool {
        self != Reach::Unconfined
    }

    pub fn allows(self, region: &str) -> bool {
        match self {
            Reach::Unconfined => true,
            Reach::Within(regions) => regions.iter().any(|allowed| allowed == region),
        }
    }

    /// Whether a value with this reach may be copied into a row with the reach `target`.
    pub fn covers(self, target: Reach<'_>) -> bool {
        match target {
            Reach::Unconfined => !self.is_confined(),
            Reach::Within(regions) => regions.iter().all(|region| self.allows(region)),
        }
    }
}

impl DatabaseDescriptor {
    pub fn super_region(&self, name: &str) -> Option<&SuperRegion> {
        self.super_regions.iter().find(|super_region| super_region.name == name)
    }

    /// The super region of which a region is a member.
    pub fn super_region_of(&self, region: &str) -> Option<&SuperRegion> {
        self.super_regions.iter().find(|super_region| super_region.contains(region))
    }

    /// Whether the rows of at least one region are confined, by the placement or by a super region.
    pub fn confines_any(&self) -> bool {
        self.is_placement_restricted || !self.super_regions.is_empty()
    }

    /// The reach of rows whose home is `region`. If the database confines any rows, the reach of a region that it
    /// does not have is empty.
    pub fn reach_of_region(&self, region: &str) -> Reach<'_> {
        if let Some(super_region) = self.super_region_of(region) {
            return Reach::Within(&super_region.regions);
        }
        match self.region(region) {
            Some(home) if self.is_placement_restricted => Reach::Within(std::slice::from_ref(&home.name)),
            None if self.confines_any() => Reach::Within(&[]),
            _ => Reach::Unconfined,
        }
    }

    /// The reach of the rows of one of the database's current domiciles. GLOBAL tables are unconfined.
    pub fn reach(&self, domicile: DomicileId) -> Reach<'_> {
        self.region_of(domicile).map_or(Reach::Unconfined, |region| self.reach_of_region(region))
    }

    /// Whether the rows of some region must stay out of another region of the database.
    pub fn has_inner_border(&self) -> bool {
        self.regions.iter().any(|home| {
            let reach = self.reach_of_region(&home.name);
            self.regions.iter().any(|other| !reach.allows(&other.name))
        })
    }

    /// As a home, a super region's name means one member: the primary region if it belongs, or else the first.
    pub fn home_named<'a>(&'a self, name: &'a str) -> &'a str {
        match self.super_region_named(name) {
            Some(named) if named.contains(&self.primary_region) => &self.primary_region,
            Some(named) => named.regions.first().map_or(name, String::as_str),
            None => name,
        }
    }

    /// The super region that a name stands for where it could also be a region's. A region of that name comes first.
    pub fn super_region_named(&self, name: &str) -> Option<&SuperRegion> {
        self.super_region(name).filter(|_| self.region(name).is_none())
    }

    /// The region with this name, or the members of the super region. Empty if there is neither.
    pub fn regions_named(&self, name: &str) -> &[String] {
        match (self.region(name), self.super_region(name)) {
            (Some(region), _) => std::slice::from_ref(&region.name),
            (None, Some(super_region)) => &super_region.regions,
            (None, None) => &[],
        }
    }

    /// The survival goal of rows whose home is `region`.
    pub fn survival_goal_of(&self, region: &str) -> SurvivalGoal {
        let with_own_goal = self.super_region_of(region).filter(|it| it.survival.is_some());
        with_own_goal.map_or_else(|| self.survival_goal(), SuperRegion::survival)
    }

    /// The survival goal of GLOBAL tables. Every region reads them, so they survive a region if any rows do.
    /// Otherwise their voters are in the primary region, and share its goal.
    pub fn global_survival_goal(&self) -> SurvivalGoal {
        let is_promised = self.super_regions.iter().any(|it| it.survival() == SurvivalGoal::Region);
        if is_promised || self.survival_goal() == SurvivalGoal::Region {
            return SurvivalGoal::Region;
        }
        self.survival_goal_of(&self.primary_region)
    }

    /// Applies a statement without validating it. A member that is new to the database is added without a domicile.
    pub fn change_super_region(&mut self, change: &SuperRegionChange) {
        let found = self.super_regions.iter().position(|it| it.name == change.name);
        let mut changed = found.map(|at| self.super_regions.remove(at)).unwrap_or_default();
        changed.name.clone_from(&change.name);

        match &change.action {
            SuperRegionAction::Drop { .. } => return self.record_dropped(changed),
            SuperRegionAction::Survive(goal) => changed.survival = goal.map(i32::from),
            SuperRegionAction::Add { regions, survival }
            | SuperRegionAction::SetMembers { regions, survival } => {
                changed.survival = survival.map(i32::from).or(changed.survival);
                self.set_members(&mut changed, regions);
            }
        }
        self.super_regions.push(changed);
        self.super_regions.sort_by(|a, b| a.name.cmp(&b.name));
    }

    /// Each region that leaves `changed` becomes a super region of its own, so that its rows do not spread.
    fn set_members(&mut self, changed: &mut SuperRegion, members: &[String]) {
        self.drop_super_regions(|other| other.is_lone_region() && members.contains(&other.name));
        for name in members {
            if self.region(name).is_none() {
                self.regions.push(DatabaseRegion { name: name.clone(), ..Default::default() });
            }
        }

        // A single region cannot inherit the goal of surviving a region.
        let survival = (self.survival_goal() == SurvivalGoal::Region).then_some(SurvivalGoal::Zone as i32);
        for former in changed.regions.iter().filter(|region| !members.contains(region)) {
            let (name, regions) = (former.clone(), vec![former.clone()]);
            self.super_regions.push(SuperRegion { name, regions, survival, leaving: Vec::new() });
            changed.leaving.push(former.clone());
        }

        changed.leaving.retain(|region| !members.contains(region));
        changed.leaving.sort();
        changed.regions = members.to_vec();
        changed.regions.sort();
    }

    /// Takes a region out of the database and of its super region, which ends with its last member. Returns whether
    /// the region was there.
    pub fn drop_region(&mut self, name: &str) -> bool {
        for super_region in self.super_regions.iter_mut().filter(|it| it.contains(name)) {
            super_region.regions.retain(|member| member != name);
            super_region.leaving.push(name.to_owned());
            super_region.leaving.sort();
        }
        self.drop_super_regions(|it| it.regions.is_empty());

        let gone = self.regions.iter().position(|r| r.name == name).map(|at| self.regions.remove(at));
        self.former_domicile_ids.extend(gone.iter().map(|r| r.domicile_id));
        gone.is_some()
    }

    fn drop_super_regions(&mut self, is_dropped: impl Fn(&SuperRegion) -> bool) {
        while let Some(at) = self.super_regions.iter().position(&is_dropped) {
            let dropped = self.super_regions.remove(at);
            self.record_dropped(dropped);
        }
    }

    /// Remembers which regions have stored each other's rows. The record replaces those that it includes, so repetition adds none.
    fn record_dropped(&mut self, mut dropped: SuperRegion) {
        dropped.leaving.append(&mut dropped.regions);
        dropped.leaving.sort();
        if dropped.leaving.len() > 1 {
            self.dropped_super_regions
                .retain(|old| old.leaving.iter().any(|it| !dropped.leaving.contains(it)));
            self.dropped_super_regions.push(dropped);
        }
    }

    /// The regions that have left a super region, or were members of a dropped one, as (super region, region).
    fn departures(&self) -> impl Iterator<Item = (&String, &String)> {
        let all = self.super_regions.iter().chain(&self.dropped_super_regions);
        all.flat_map(|own| own.leaving.iter().map(move |region| (&own.name, region)))
    }

    /// Identifies the departures from super regions whose old replicas a purge removes if it starts now.
    pub fn former_members(&self) -> Vec<String> {
        // A dropped super region may leave no border, and then its members go on storing each other's rows.
        let separated = self.separated_members();
        let is_over = |name: &String| {
            self.super_region(name).is_some()
                || separated.iter().any(|(dropped, _)| *dropped == name.as_str())
        };
        self.departures()
            .filter(|(name, _)| is_over(name))
            .map(|(name, region)| departure(name, region))
            .collect()
    }

    /// Forgets the departures that `former_members` has returned at the start of a purge, which is now complete.
    /// Returns whether the descriptor has changed.
    pub fn forget_former_members(&mut self, purged: &[String]) -> bool {
        let before = self.departures().count();
        for own in &mut self.super_regions {
            own.leaving.retain(|region| !purged.contains(&departure(&own.name, region)));
        }

        self.dropped_super_regions
            .retain(|own| own.leaving.iter().any(|region| !purged.contains(&departure(&own.name, region))));
        self.departures().count() != before
    }

    /// Returns each former member of a dropped super region whose border now excludes another one, as (super region, member).
    /// The excluded region's disks may still hold bytes of the member's rows.
    pub fn separated_members(&self) -> Vec<(&str, &str)> {
        let mut separated = Vec::new();
        for dropped in &self.dropped_super_regions {
            for member in dropped.leaving.iter().filter(|member| self.region(member).is_some()) {
                if !self.reach_of_region(member).covers(Reach::Within(&dropped.leaving)) {
                    separated.push((dropped.name.as_str(), member.as_str()));
                }
            }
        }
        separated
    }
}
