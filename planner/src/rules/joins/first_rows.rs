//! Orders a join of which only the first rows are wanted.
//!
//! The cheapest plan for all rows often reads whole tables before it yields one. Its rival here is a chain: one leaf, the *driver*, is
//! read in the wanted order, and each of its rows looks its partners up in the other leaves, or runs these as subplans. A limit above then
//! stops them all.

use super::graph::Graph;
use super::method::{Candidate, Method, Plans};
use super::{Set, members};
use crate::plan::*;
use crate::rules::estimate::cost::Input;
use crate::rules::estimate::{Price, Profile};
use crate::rules::goal::{Goal, ordered_column};
use crate::rules::nearest::NearestGoal;
use crate::rules::{Rules, has_join, ids, used_by};

/// Larger joins keep the plan for all rows.
const LEAVES_MAX: usize = 32;
/// Leaves that are tried as the driver.
const DRIVERS_MAX: usize = 8;
/// A chain must be so many times as quick, for it is much slower if more rows are taken than expected.
const CLEAR_GAIN: f64 = 2.0;

struct Chain {
    driver: usize,
    /// The driver's tree, if the joins in it have been ordered anew.
    tree: Option<Rel>,
    /// Each set of leaves on the way, with the join that makes it.
    steps: Vec<(Set, Candidate)>,
    time_ns: f64,
}

impl Rules<'_, '_> {
    /// Makes a chain the plan for all leaves, if that brings the wanted rows clearly sooner.
    pub(super) fn prefer_first_rows(&mut self, graph: &mut Graph, plans: &mut Plans, goal: &Goal) {
        let is_full =
            |at: usize| graph.leaves[at].attachment.as_ref().is_some_and(|a| a.kind == JoinKind::Full);
        if !goal.may_stop() || graph.leaves.len() > LEAVES_MAX || members(graph.all()).any(is_full) {
            return;
        }

        let usual = plans.best[&graph.all()].input;
        let keys: Vec<_> = goal.order.iter().map(|key| &key.expr).collect();
        let runs = Profile { rows: usual.rows, ..graph.columns.clone() }.groups(&keys);
        let share = goal.wanted.share(usual.rows, runs);
        let usual_ns = Price::new(usual.rows, usual.cost).time_ns(if keys.is_empty() { share } else { 1.0 });
        let usual_ns =
            usual_ns + NearestGoal::of(goal).map_or(0.0, |nearest| usual.rows * nearest.vector_ns());

        let drivers = members(graph.all()).filter(|at| !graph.is_unattached(1 << at));
        let drivers = drivers.filter_map(|at| Some((at, of_driver(graph, at, goal)?))).take(DRIVERS_MAX);
        let mut best: Option<Chain> = None;
        for (driver, below) in drivers.collect::<Vec<_>>() {
            let (tree, prices) = self.driver_prices(graph, driver, &below);
            for price in prices {
                // A sort above still waits for a whole run of the keys that the driver has.
                let share = share + if price.ordered < keys.len() { 1.0 / price.runs } else { 0.0 };
                let Some((steps, joined)) = self.chain(graph, plans, (driver, price), goal) else { continue };
                let time_ns = joined.time_ns(share);
                if time_ns < best.as_ref().map_or(usual_ns / CLEAR_GAIN, |best| best.time_ns) {
                    best = Some(Chain { driver, tree: tree.clone(), steps, time_ns });
                }
            }
        }

        let Some(Chain { driver, tree, steps, .. }) = best else { return };
        if let Some(tree) = tree {
            graph.leaves[driver].rel = tree;
        }
        plans.best.extend(steps);
    }

    /// The prices of the driver's paths that serve the goal, for as many rows as the graph expects of it.
    fn driver_prices(&mut self, graph: &Graph, driver: usize, goal: &Goal) -> (Option<Rel>, Vec<Price>) {
        let leaf = &graph.leaves[driver];
        let mut tree = None;
        if has_join(&leaf.rel) && self.reorderings_left > 0 {
            self.reorderings_left -= 1;
            tree = Some(self.order_joins_for(leaf.rel.clone(), goal).0);
        }

        let paths = self.paths(tree.as_ref().unwrap_or(&leaf.rel).clone(), goal);
        let prices = paths.iter().map(|path| path.price).filter(|p| p.ordered > 0 || goal.order.is_empty());
        let resized = |price: Price| {
            let rows = leaf.input.rows;
            Price { rows, total_ns: price.time_ns(rows / price.rows), runs: price.runs.min(rows), ..price }
        };
        (tree, prices.map(resized).collect())
    }

    /// Joins the other leaves to the driver, first those that leave fewest rows. `None`: one of them would break the order.
    fn chain(
        &mut self,
        graph: &Graph,
        plans: &mut Plans,
        (driver, mut price): (usize, Price),
        goal: &Goal,
    ) -> Option<(Vec<(Set, Candidate)>, Price)> {
        let (mut set, mut steps): (Set, Vec<(Set, Candidate)>) = (1 << driver, Vec::new());
        while set != graph.all() {
            let rest = members(graph.all() & !set).map(|at| (1 as Set) << at);
            let (connected, others): (Vec<Set>, Vec<Set>) = rest
                .filter(|leaf| graph.sides(set, *leaf).is_some())
                .partition(|leaf| graph.is_connected(set, *leaf));
            let next = if connected.is_empty() { others } else { connected };
            let mut next: Vec<(Set, f64)> =
                next.into_iter().map(|leaf| (leaf, graph.rows(set | leaf))).collect();
            next.sort_by(|a, b| a.1.total_cmp(&b.1));

            let step = |(leaf, rows): (Set, f64)| {
                Some((leaf, self.next_join(graph, plans, (set, leaf), (price, rows), goal)?))
            };
            let (leaf, (method, joined)) = next.into_iter().find_map(step)?;
            let input = Input { rows: joined.rows, ..Input::default() };
            steps.push((set | leaf, Candidate { input, join: Some((set, leaf, method)) }));
            (set, price) = (set | leaf, joined);
        }
        Some((steps, price))
    }

    /// Joins one leaf so that rows go on coming one by one, and in their order if they have one.
    fn next_join(
        &mut self,
        graph: &Graph,
        plans: &mut Plans,
        (set, leaf): (Set, Set),
        (price, rows): (Price, f64),
        goal: &Goal,
    ) -> Option<(Method, Price)> {
        let link = graph.link(set, leaf);
        let keeps_all = link.kind == JoinKind::Left && link.above.is_empty();
        let sifted = |joined: Price| if keeps_all { joined } else { joined.sifted(rows / price.rows) };
        if self.methods.nested_loop
            && !link.null_aware
            && let Some(access) = self.lookup(graph, plans, leaf, &link.keys, &link.residual)
        {
            let joined = price.looked_up(&access.in_join(link.kind), rows);
            return Some((Method::Direct(JoinStrategy::Lookup), sifted(joined)));
        }

        // A subplan does not say that a column of its own has the order of the left one that it equals.
        let own = ids(&graph.only(leaf)?.rel);
        let may_apply = goal.order.first().is_none_or(|key| used_by(&key.expr).is_disjoint(&own));
        let may_hash = price.ordered == 0 && self.methods.hash_join && !link.keys.is_empty();
        match may_apply.then(|| self.subplan(graph, &link, leaf)).flatten() {
            Some(subplan) if subplan.searches || price.ordered > 0 => {
                let joined = price.after(subplan.once_ns).applied(subplan.row_ns, rows);
                Some((Method::Applied { searches: subplan.searches }, sifted(joined)))
            }
            _ if may_hash => {
                let build = plans.best[&leaf].input;
                let joined = price.probed(&Price::new(build.rows, build.cost), rows);
                Some((Method::Direct(JoinStrategy::Hash { build_left: false }), sifted(joined)))
            }
            _ => None,
        }
    }
}

/// The goal for one leaf as the driver. `None`: the order begins with a column of another.
fn of_driver(graph: &Graph, driver: usize, goal: &Goal) -> Option<Goal> {
    let is_foreign = |id: &usize| {
        graph.columns.columns.contains_key(id) && !graph.leaves[driver].profile.columns.contains_key(id)
    };
    let own = |key: &SortKey| {
        if !used_by(&key.expr).iter().any(is_foreign) {
            return Some(key.clone());
        }
        let id = ordered_column(&key.expr)?;
        let class =
            graph.classes.iter().find(|class| class.members.iter().any(|member| member.column == id))?;
        let equal = class.members.iter().find(|member| member.leaf == driver)?;
        Some(SortKey { expr: equal.scalar.clone(), ..*key })
    };
    let below = goal.with_order(goal.order.iter().map_while(own).collect());
    below.may_stop().then_some(Goal { cut: None, ..below })
}
