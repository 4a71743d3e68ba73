//! What EXPLAIN (DISTSQL) says of fragments: where they run, how rows come together, and what crosses which border.

use super::node::Node;
use super::placement::{COMPUTED_BY, columns, looked_up};
use crate::distribute::{Cut, Finish, Gateway, Method, Part, Spread, Stage, Way, operator, parts};
use crate::plan::{Plan, Rel, RelKind};

/// The operators of one plan that run in fragments.
pub struct Fragments<'p> {
    gateway_region: String,
    /// All of them, each with who computes it.
    operators: Vec<(&'p Rel, String)>,
    properties: Vec<(&'p Rel, &'static str, String)>,
}

impl<'p> Fragments<'p> {
    pub fn of(plan: &'p Plan, gateway: Gateway<'_>) -> Fragments<'p> {
        let mut fragments = Fragments {
            gateway_region: gateway.region.to_owned(),
            operators: Vec::new(),
            properties: Vec::new(),
        };
        for (top, part) in parts(plan, gateway) {
            match part {
                Part::Site(site) => {
                    fragments.add(plan, top, &format!("fragment in {}", site.region), &[]);
                    fragments.cross(top, &[&site.region], &[gateway.region], &columns(top).to_string());
                }
                Part::Spread(spread) => fragments.add_spread(plan, top, &spread),
            }
        }
        fragments
    }

    fn add_spread(&mut self, plan: &'p Plan, top: &'p Rel, spread: &Spread) {
        let from = regions(&spread.stage.cut);
        if spread.finish != Finish::Union {
            self.operators.push((top, format!("fragment in {}, then gateway", listed(&from))));
        }
        self.add_stage(plan, top, &spread.stage);

        let (how, what) = match spread.finish {
            Finish::Merge => ("merge", columns(top).to_string()),
            Finish::Aggregate => ("gather", "states of groups".to_owned()),
            Finish::Union | Finish::Limit | Finish::Distinct => ("gather", columns(top).to_string()),
        };
        let to = self.gateway_region.clone();
        self.exchange(top, how, &from, &[&to], &what);
    }

    fn add_stage(&mut self, plan: &'p Plan, top: &'p Rel, stage: &Stage) {
        let here = regions(&stage.cut);
        let inputs: Vec<u32> = stage.inputs.iter().map(|input| input.top).collect();
        self.add(plan, top, &format!("fragment in {}", listed(&here)), &inputs);

        let slices = match &stage.cut {
            Cut::Whole(_) => "one".to_owned(),
            Cut::Regions(_) => "by region".to_owned(),
            Cut::Keys(_, cut) => format!("by the ranges of {}", cut.table),
            Cut::Hash(_) => "by hash".to_owned(),
        };
        self.properties.push((top, "Slices", slices));
        for (number, method) in &stage.methods {
            let method = match method {
                Method::Colocated => "co-located",
                Method::Broadcast => "broadcast",
                Method::Shuffle => "shuffle",
            };
            self.properties
                .extend(operator(top, *number).map(|rel| (rel, "Distribution", method.to_owned())));
        }

        for input in &stage.inputs {
            let Some(rel) = operator(top, input.top) else { continue };
            let (what, gateway) = (columns(rel).to_string(), self.gateway_region.clone());
            match &input.way {
                Way::Broadcast => self.exchange(rel, "broadcast", &[&gateway], &here, &what),
                Way::Shuffle { from, .. } => {
                    self.add_stage(plan, rel, from);
                    self.exchange(rel, "shuffle", &regions(&from.cut), &here, &what);
                }
            }
        }
    }

    /// Adds a tree but for the subtrees below `inputs`.
    fn add(&mut self, plan: &'p Plan, rel: &'p Rel, who: &str, inputs: &[u32]) {
        if inputs.contains(&rel.number) {
            return;
        }
        self.operators.push((rel, who.to_owned()));
        if let RelKind::CteScan { cte, .. } = rel.kind
            && self.who(&plan.ctes[cte].rel).is_none()
        {
            self.add(plan, &plan.ctes[cte].rel, who, inputs);
        }
        rel.inputs().into_iter().for_each(|input| self.add(plan, input, who, inputs));
    }

    fn exchange(&mut self, rel: &'p Rel, how: &str, from: &[&str], to: &[&str], what: &str) {
        self.properties.push((
            rel,
            "Exchange",
            format!("{how} from {} to {}: {what}", listed(from), listed(to)),
        ));
        self.cross(rel, from, to, what);
    }

    fn cross(&mut self, rel: &'p Rel, from: &[&str], to: &[&str], what: &str) {
        let ways = from.iter().flat_map(|from| to.iter().map(move |to| (from, to)));
        for (from, to) in ways.filter(|(from, to)| from != to && !from.is_empty() && !to.is_empty()) {
            self.properties.push((rel, "Crosses", format!("from {from} to {to}: {what}")));
        }
    }

    fn who(&self, rel: &Rel) -> Option<&str> {
        self.operators.iter().find(|(known, _)| std::ptr::eq(*known, rel)).map(|(_, who)| who.as_str())
    }

    fn replace_gateway(&self, rel: &Rel, node: &mut Node) {
        if let Some(fragment) = self.who(rel) {
            for (_, who) in node.properties.iter_mut().filter(|(name, _)| name == COMPUTED_BY) {
                *who = who.to_string().replace("gateway", fragment).into();
            }
        }
    }

    /// A hook for `tree` over the same plan. It runs after `place`, and corrects it.
    pub fn place(&self, rel: &Rel, node: &mut Node) {
        self.replace_gateway(rel, node);
        if let Some((scan, inner)) = looked_up(rel, node) {
            self.replace_gateway(scan, inner);
        }
        for (_, name, value) in self.properties.iter().filter(|(known, ..)| std::ptr::eq(*known, rel)) {
            node.add(name, value.as_str());
        }
    }
}

fn regions(cut: &Cut) -> Vec<&str> {
    cut.homes().iter().map(|home| home.region.as_str()).collect()
}

fn listed(regions: &[&str]) -> String {
    if matches!(regions, [""]) { "any region".to_owned() } else { regions.join(" and ") }
}
