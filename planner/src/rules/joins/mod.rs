//! Estimates the rows of every operator, and chooses the order and the methods of joins by cost.
//!
//! ```text
//! tree of joins --flatten--> parts --derive--> graph --search--> cheapest plan for each set --build--> tree of joins
//! ```
//! The same tree with the same statistics gets the same plan: nothing depends on the order of a hash table.

mod readings;
mod flatten;
mod derive;
mod graph;
mod applied;
mod method;
mod search;
mod build;
mod key_places;
mod reduce_groups;
mod first_rows;

pub use derive::plain_column;
pub use flatten::equality;
pub use readings::is_repeatable;

use super::Rules;
use super::estimate::{Profile, TableFacts};
use super::goal::Goal;
use super::push_down_filter::push_down;
use crate::plan::*;
use crate::scalar::Scalar;
use crate::view::TableRef;

/// Leaves of one graph, a bit for each.
type Set = u128;

fn members(set: Set) -> impl Iterator<Item = usize> {
    let rest = std::iter::successors(Some(set), |set| Some(set & set.wrapping_sub(1)));
    rest.take_while(|set| *set != 0).map(|set| set.trailing_zeros() as usize)
}

fn contains(set: Set, subset: Set) -> bool {
    set & subset == subset
}

impl Rules<'_, '_> {
    /// Runs when conditions have reached the scans. May run again over its own result.
    pub fn order_joins(&mut self, rel: Rel) -> (Rel, Profile) {
        self.order_joins_for(rel, &Goal::default())
    }

    pub(super) fn order_joins_for(&mut self, mut rel: Rel, goal: &Goal) -> (Rel, Profile) {
        if matches!(rel.kind, RelKind::Join(_)) {
            let mut graph = self.graph(rel);
            let mut plans = self.search(&graph);
            if self.reduce_groups(&mut graph, &plans) {
                plans = self.search(&graph);
            }
            self.prefer_first_rows(&mut graph, &mut plans, goal);
            return (self.build(&graph, &plans, graph.all()), graph.into_profile());
        }

        let mut inputs = Vec::new();
        let goals: Vec<Goal> = (0..rel.inputs().len()).map(|at| goal.of_input(&rel, at)).collect();
        for (input, goal) in rel.inputs_mut().into_iter().zip(&goals) {
            let (ordered, profile) = self.order_joins_for(std::mem::replace(input, Rel::one_row()), goal);
            *input = ordered;
            inputs.push(profile);
        }
        follow_inputs(&mut rel);

        // Whether a subplan is repeated must not hang on statistics, which may be stale.
        if let RelKind::Apply(apply) = &mut rel.kind
            && !inputs[0].is_single
        {
            apply.input.rows = apply.input.rows.max(2.0);
        }

        let profile = match &rel.kind {
            RelKind::Scan(scan) => {
                let mut rows = Profile::of_table(scan, &self.facts(&scan.table));
                scan.filter.iter().for_each(|filter| rows.filter(filter));
                rows
            }
            RelKind::CteScan { cte, fetch } => {
                self.cte_rows(*cte, fetch, &rel.columns).unwrap_or_else(|| Profile::of_operator(&rel, inputs))
            }
            _ => Profile::of_operator(&rel, inputs),
        };
        rel.rows = profile.rows;
        (rel, profile)
    }

    /// The rows of a tree that is not planned yet.
    pub(super) fn estimate(&mut self, rel: Rel, conditions: Vec<Scalar>) -> Profile {
        let reductions = std::mem::take(&mut self.reductions_left);
        let (_, profile) = self.order_joins(push_down(rel, conditions));
        self.reductions_left = reductions;
        profile
    }

    pub(super) fn facts(&mut self, table: &TableRef) -> TableFacts {
        self.tables
            .entry(super::estimate::cost::key_of(table))
            .or_insert_with(|| {
                TableFacts::of(table, self.binder.view, &self.binder.versions, self.round_trip_ms)
            })
            .clone()
    }

    fn cte_rows(&mut self, cte: usize, fetch: &[usize], columns: &[Column]) -> Option<Profile> {
        if !self.cte_profiles.contains_key(&cte) {
            let entry = self.binder.ctes.get(cte).filter(|entry| !entry.planned)?;
            let rel = entry.rel.clone()?;
            let own = rel.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
            let profile = self.estimate(rel, vec![]);
            self.cte_profiles.insert(cte, (own, profile));
        }
        let (own, profile) = self.cte_profiles.get(&cte)?;
        let shown: Vec<Scalar> = fetch.iter().map(|at| own.get(*at).cloned()).collect::<Option<_>>()?;
        Some(profile.clone().project(&shown, columns))
    }
}

/// Joins below may have changed the columns that an operator passes on.
fn follow_inputs(rel: &mut Rel) {
    let own = match &rel.kind {
        RelKind::Filter { .. }
        | RelKind::Sort { .. }
        | RelKind::Limit { .. }
        | RelKind::Distinct { .. }
        | RelKind::DistinctOn { .. } => Vec::new(),
        RelKind::Window(w) => rel.columns[rel.columns.len() - w.calls.len()..].to_vec(),
        RelKind::Apply(a) if matches!(a.kind, ApplyKind::Lateral { .. }) => a.subplan.columns.clone(),
        RelKind::Apply(_) => rel.columns.last().cloned().into_iter().collect(),
        _ => return,
    };
    rel.columns = rel.inputs()[0].columns.iter().cloned().chain(own).collect();
}
