//! What EXPLAIN (DISTSQL) says of a fragment: in which region it runs, and what crosses to the gateway.

use super::node::Node;
use super::placement::{COMPUTED_BY, columns};
use crate::distribute::{Gateway, sites};
use crate::plan::{Plan, Rel, RelKind};

/// The operators of one plan that run in fragments.
pub struct Fragments<'p> {
    gateway_region: String,
    tops: Vec<&'p Rel>,
    /// All of them, each with its region.
    operators: Vec<(&'p Rel, String)>,
}

impl<'p> Fragments<'p> {
    pub fn of(plan: &'p Plan, gateway: Gateway<'_>) -> Fragments<'p> {
        let mut fragments =
            Fragments { gateway_region: gateway.region.to_owned(), tops: Vec::new(), operators: Vec::new() };
        for (top, site) in sites(plan, gateway) {
            fragments.tops.push(top);
            fragments.add(plan, top, &site.region);
        }
        fragments
    }

    fn add(&mut self, plan: &'p Plan, rel: &'p Rel, region: &str) {
        if self.region_of(rel).is_some() {
            return;
        }
        self.operators.push((rel, region.to_owned()));
        if let RelKind::CteScan { cte, .. } = rel.kind {
            self.add(plan, &plan.ctes[cte].rel, region);
        }
        rel.inputs().into_iter().for_each(|input| self.add(plan, input, region));
    }

    fn region_of(&self, rel: &Rel) -> Option<&str> {
        self.operators.iter().find(|(known, _)| std::ptr::eq(*known, rel)).map(|(_, region)| region.as_str())
    }

    /// A hook for `tree` over the same plan. It runs after `place`, and corrects it.
    pub fn place(&self, rel: &Rel, node: &mut Node) {
        let Some(region) = self.region_of(rel) else { return };
        for (_, who) in node.properties.iter_mut().filter(|(name, _)| name == COMPUTED_BY) {
            *who = who.to_string().replace("gateway", &format!("fragment in {region}")).into();
        }
        if self.tops.iter().any(|top| std::ptr::eq(*top, rel)) {
            node.add("Crosses", format!("from {region} to {}: {}", self.gateway_region, columns(rel)));
        }
    }
}
