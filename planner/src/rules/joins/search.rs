//! Finds the order of a join: the cheapest of all bushy trees over connected sets if these are few, else greedily.
//!
//! Source: Selinger et al., "Access Path Selection in a Relational Database Management System"; Fegaras, "A New Heuristic
//! for Optimizing Large Queries".

use super::Set;
use super::graph::Graph;
use super::method::{Candidate, Plans};
use super::readings::reads_table;
use crate::rules::Rules;
use std::collections::HashMap;

/// Joins that the exhaustive search may cost. Eight tables with one common key have 3,025.
const PAIRS_MAX: usize = 3500;
/// Pairs of sets that it may look at to find those.
const TRIALS_MAX: usize = 100_000;
/// What the greedy search expects later joins to spend on each row.
const LATER_ROW_NS: f64 = 200.0;

impl Rules<'_, '_> {
    /// Returns plans that include one for all leaves.
    pub(super) fn search(&mut self, graph: &Graph) -> Plans {
        let mut plans = Plans::default();
        for (at, leaf) in graph.leaves.iter().enumerate() {
            plans.offer(1 << at, Candidate { input: leaf.input, join: None });
        }

        // Nothing is known about computed tables that would repay the search.
        if graph.leaves.iter().any(|leaf| reads_table(&leaf.rel)) {
            for (left, right) in connected_pairs(graph).unwrap_or_default() {
                let candidate = self.join_sides(graph, &mut plans, left, right);
                plans.offer(left | right, candidate);
            }
        }

        // The largest sets that have a plan, which are the leaves if there was no search.
        let (mut forest, mut covered) = (Vec::new(), 0);
        for set in plans.sets.iter().rev() {
            if set & covered == 0 {
                forest.insert(0, *set);
                covered |= set;
            }
        }
        self.join_greedily(graph, &mut plans, forest);
        plans
    }

    fn join_greedily(&mut self, graph: &Graph, plans: &mut Plans, mut forest: Vec<Set>) {
        let mut costed: HashMap<(Set, Set), (bool, Candidate)> = HashMap::new();
        while forest.len() > 1 {
            let pairs =
                forest.iter().enumerate().flat_map(|(at, b)| forest[..at].iter().map(move |a| (*a, *b)));
            let (connected, others): (Vec<_>, Vec<_>) =
                pairs.filter_map(|(a, b)| graph.sides(a, b)).partition(|(l, r)| graph.is_connected(*l, *r));

            let mut ranked = |(left, right): (Set, Set)| {
                let (is_product, candidate) = *costed.entry((left, right)).or_insert_with(|| {
                    let link = graph.link(left, right);
                    let is_product =
                        !graph.is_unattached(right) && link.keys.is_empty() && link.residual.is_empty();
                    (is_product, self.join_sides(graph, plans, left, right))
                });
                (
                    is_product,
                    candidate.input.cost.total_ns + candidate.input.rows * LATER_ROW_NS,
                    left | right,
                    candidate,
                )
            };
            let choices = if connected.is_empty() { others } else { connected };
            let best =
                choices.into_iter().map(&mut ranked).min_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
            let (.., set, candidate) = best.expect("what a leaf requires never requires that leaf");

            plans.offer(set, candidate);
            forest.retain(|other| other & set == 0);
            forest.insert(0, set);
        }
    }
}

/// Every join of two connected sets, those that make smaller sets first. `None`: they are too many.
fn connected_pairs(graph: &Graph) -> Option<Vec<(Set, Set)>> {
    let leaves = graph.leaves.len();
    let mut by_size: Vec<Vec<Set>> = vec![Vec::new(), (0..leaves).map(|leaf| 1 << leaf).collect()];
    let (mut pairs, mut trials) = (Vec::new(), 0);
    for size in 2..=leaves {
        let mut made = Vec::new();
        for smaller in 1..=size / 2 {
            let (these, those) = (&by_size[smaller], &by_size[size - smaller]);
            trials += these.len() * those.len();
            if trials > TRIALS_MAX {
                return None;
            }
            let all = these.iter().flat_map(|a| those.iter().map(move |b| (*a, *b)));
            let apart = all.filter(|(a, b)| a & b == 0 && (smaller * 2 < size || a < b));
            for (left, right) in apart.filter_map(|(a, b)| graph.sides(a, b)) {
                if graph.is_connected(left, right) {
                    pairs.push((left, right));
                    made.push(left | right);
                }
            }
            if pairs.len() > PAIRS_MAX {
                return None;
            }
        }
        made.sort_unstable();
        made.dedup();
        by_size.push(made);
    }
    Some(pairs)
}
