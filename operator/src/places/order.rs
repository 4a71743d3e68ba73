//! Orders the statements that bring a database's layout to the manifest. Pure.
//!
//! Each step is one transaction, and the operator may stop after any of them. So rows are confined before a foreign region is added,
//! and a new member is added by the statement with which it joins. Members join before others leave, which keeps the survival goal.
//! Statements that stored rows may cause to fail come last.

use crate::layout::{Border, Change, Layout, Regions};
use crds::{DatabaseSpec, LogicalDatabase, Placement, SuperRegion, Survive};
use std::collections::BTreeMap;

/// Members that a super region needs to survive the loss of one.
const SURVIVE_REGION_MIN: usize = 3;

/// Returns the steps from `found` to the manifest. `regions` are those that the database should have, the primary one first.
pub fn steps(
    spec: &DatabaseSpec,
    database: &LogicalDatabase,
    regions: &[&str],
    found: &Layout,
    live_cells: &BTreeMap<String, i64>,
) -> Vec<Vec<Change>> {
    let wanted = database.super_regions.as_deref().unwrap_or_default();
    let mut order =
        Order { spec, database, regions, wanted, live_cells, layout: found.clone(), steps: Vec::new() };

    order.confine();
    order.add_regions();
    order.remove_members();
    order.unrestrict();
    order.drop_super_regions();
    order.finish();
    order.steps
}

struct Order<'a> {
    spec: &'a DatabaseSpec,
    database: &'a LogicalDatabase,
    regions: &'a [&'a str],
    wanted: &'a [SuperRegion],
    /// By region.
    live_cells: &'a BTreeMap<String, i64>,
    /// The layout after `steps`.
    layout: Layout,
    steps: Vec<Vec<Change>>,
}

impl Order<'_> {
    /// A region with fewer cells than replicas cannot hold all voters, so it needs SURVIVE REGION FAILURE from the start.
    fn set_first_regions(&mut self) {
        let primary = self.regions[0].to_owned();
        let border = self.wanted.iter().find(|wanted| wanted.regions.contains(&primary));
        let goal = border.and_then(|wanted| wanted.survive).or(self.database.survive);
        let has_small_region = self.spec.regions.iter().any(|it| {
            it.cells < self.spec.replicas
                && it.witness != Some(true)
                && self.regions.contains(&it.name.as_str())
        });
        if goal != Some(Survive::Region) || !has_small_region {
            return self.push(Change::SetPrimary(primary));
        }

        let Some(border) = border else {
            let all = self.regions.iter().map(|region| (*region).to_owned()).collect();
            return self.push(Change::SetFirstRegions(primary, all));
        };

        // Once the super region has the goal, the database returns to its own.
        let (first, members) = (self.steps.len(), border.regions.iter().cloned().collect::<Regions>());
        self.push(Change::SetFirstRegions(primary, members.clone()));
        self.set_members(border, members);
        if self.database.survive != Some(Survive::Region) {
            self.push(Change::Survive(Survive::Zone));
        }
        self.merge_steps_from(first);
    }

    fn confine(&mut self) {
        if self.layout.primary.is_none() {
            self.set_first_regions();
        }
        // With tables, a new member waits for the placement, since it would get replicas of other regions' rows.
        for wanted in self.wanted {
            let mut joiners = self.joiners(wanted);
            joiners.retain(|region| !self.layout.has_tables || self.layout.regions.contains(region));
            self.join(wanted, joiners);
        }
        self.set_own_goals();

        // The old goal may forbid the placement or the regions that the new one comes with.
        if self.new_goal().is_some() && self.layout.survives.is_some() {
            self.push(Change::Survive(Survive::Zone));
        }
        if self.database.placement == Some(Placement::Restricted) && !self.layout.restricted {
            self.push(Change::Restrict);
        }
    }

    fn add_regions(&mut self) {
        self.add_members();
        for region in self.regions.iter().map(|region| (*region).to_owned()) {
            let is_member = self.wanted.iter().any(|wanted| wanted.regions.contains(&region));
            if !is_member && !self.layout.regions.contains(&region) {
                self.push(Change::AddRegion(region));
            }
        }
        if self.layout.primary.as_deref() != Some(self.regions[0]) {
            self.push(Change::SetPrimary(self.regions[0].to_owned()));
        }
    }

    /// With tables, adding a region is a job, and a transaction can start only one. Witnesses come last.
    fn add_members(&mut self) {
        for wanted in self.wanted {
            let (present, mut missing): (Vec<String>, Vec<String>) =
                self.joiners(wanted).into_iter().partition(|region| self.layout.regions.contains(region));
            missing.sort_by_key(|region| self.is_witness(region));

            self.join(wanted, present);
            for region in missing {
                self.join(wanted, vec![region]);
            }
        }
    }

    fn remove_members(&mut self) {
        for wanted in self.wanted {
            let staying = self.staying(wanted);
            if !staying.is_empty() && staying != self.members(wanted) {
                self.set_members(wanted, staying);
            }
        }
        // Those that have left are free to join another super region.
        self.add_members();
    }

    /// This precedes the drop of super regions, whose plan then shows how far their rows will spread.
    fn unrestrict(&mut self) {
        if self.database.placement == Some(Placement::Default) && self.layout.restricted {
            self.push(Change::Unrestrict);
        }
    }

    /// Their members join other super regions in the same transaction, so a rename never leaves rows unconfined.
    fn drop_super_regions(&mut self) {
        if self.database.super_regions.is_none() {
            return;
        }

        let first = self.steps.len();
        for (name, Border { members, .. }) in self.layout.super_regions.clone() {
            // DROP REGION ends a super region with its only member, whose rows thus stay confined if that is refused.
            let ends_with_region = members.len() == 1 && self.regions.iter().all(|it| !members.contains(*it));
            if !ends_with_region && self.wanted.iter().all(|wanted| wanted.name != name) {
                self.push(Change::DropSuperRegion(name));
            }
        }
        self.add_members();
        self.merge_steps_from(first);
    }

    fn finish(&mut self) {
        self.set_own_goals();
        if self.new_goal() == Some(Survive::Region) {
            self.push(Change::Survive(Survive::Region));
        }
        let mut surplus = self.layout.regions.clone();
        surplus.retain(|region| !self.regions.contains(&region.as_str()));
        for region in surplus {
            self.push(Change::DropRegion(region));
        }
        if self.new_goal() == Some(Survive::ZoneAndNode) {
            self.push(Change::Survive(Survive::ZoneAndNode));
        }

        for wanted in self.wanted {
            if wanted.survive.is_none() && self.own_goal(wanted).is_some() {
                self.push(Change::SetOwnGoal(wanted.name.clone(), None));
            }
        }
    }

    /// Sets the goals of the super regions that already have their members.
    fn set_own_goals(&mut self) {
        for wanted in self.wanted {
            let differs = wanted.survive.is_some() && wanted.survive != self.own_goal(wanted);
            let members = self.members(wanted);
            if differs
                && members == self.staying(wanted)
                && wanted.regions.iter().all(|it| members.contains(it))
            {
                self.push(Change::SetOwnGoal(wanted.name.clone(), wanted.survive));
            }
        }
    }

    /// The members that do not leave. A region with too few cells to stand alone remains a member until DROP REGION.
    fn staying(&self, wanted: &SuperRegion) -> Regions {
        let is_small = |region: &str| {
            self.is_witness(region)
                || self.live_cells.get(region).is_none_or(|cells| *cells < i64::from(self.spec.replicas))
        };
        let mut members = self.members(wanted);
        members.retain(|it| {
            wanted.regions.contains(it) || (is_small(it) && !self.regions.contains(&it.as_str()))
        });
        members
    }

    /// The missing members that can join now: they are in no super region, or alone in one of their own name.
    fn joiners(&self, wanted: &SuperRegion) -> Vec<String> {
        let is_free = |region: &&String| {
            let current = self.layout.super_region_of(region);
            current.is_none_or(|(name, border)| {
                *name != wanted.name && name == *region && border.members.len() == 1
            })
        };
        wanted.regions.iter().filter(is_free).cloned().collect()
    }

    fn join(&mut self, wanted: &SuperRegion, joiners: Vec<String>) {
        let mut members = self.members(wanted);
        members.extend(joiners.iter().cloned());
        if !joiners.is_empty() && !members.iter().all(|member| self.is_witness(member)) {
            self.set_members(wanted, members);
        }
    }

    /// A super region survives only a zone while it waits for the members that its goal needs.
    fn set_members(&mut self, wanted: &SuperRegion, members: Regions) {
        let is_short = members.len() < SURVIVE_REGION_MIN.min(wanted.regions.len());
        let goal = match wanted.survive.or(self.database.survive).unwrap_or(self.layout.goal()) {
            Survive::Region if is_short => Survive::Zone,
            goal => goal,
        };
        let is_stated =
            wanted.survive.is_some() || goal != self.own_goal(wanted).unwrap_or(self.layout.goal());

        let (name, border) = (wanted.name.clone(), Border { members, goal: is_stated.then_some(goal) });
        let change = match self.layout.super_regions.contains_key(&name) {
            true => Change::SetMembers(name, border),
            false => Change::AddSuperRegion(name, border),
        };
        self.push(change);
    }

    fn members(&self, wanted: &SuperRegion) -> Regions {
        self.layout.super_regions.get(&wanted.name).map(|border| border.members.clone()).unwrap_or_default()
    }

    fn own_goal(&self, wanted: &SuperRegion) -> Option<Survive> {
        self.layout.super_regions.get(&wanted.name)?.goal
    }

    fn new_goal(&self) -> Option<Survive> {
        self.database.survive.filter(|goal| *goal != self.layout.goal())
    }

    fn is_witness(&self, region: &str) -> bool {
        self.spec.regions.iter().any(|it| it.name == region && it.witness == Some(true))
    }

    fn push(&mut self, change: Change) {
        self.layout.apply(&change);
        self.steps.push(vec![change]);
    }

    fn merge_steps_from(&mut self, first: usize) {
        let merged = self.steps.split_off(first).concat();
        if !merged.is_empty() {
            self.steps.push(merged);
        }
    }
}

#[cfg(test)]
mod tests;
