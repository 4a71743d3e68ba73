//! The operators that gain from an order of their input: sorts, groups and windows.

use super::shell::Shell;
use crate::distribute::summarised_scans;
use crate::plan::*;
use crate::rules::Rules;
use crate::rules::goal::{Goal, Wanted, common_keys, values};
use crate::rules::path::Path;

/// Where all rows are wanted, fewer than this are sorted in one piece. That can be done in slices and in other regions.
const SORTED_BY_RUNS_ROWS_MIN: f64 = 100_000.0;
/// An order with fewer distinct values is none.
const RUNS_MIN: f64 = 2.0;
/// The share of its input that a window is taken to read for one partition.
const PARTITION_SHARE: f64 = 0.005;

/// The ways to get rows in the goal's order from paths that have all, some or none of it. The first of these is the cheapest.
pub(super) fn sorted(paths: Vec<Path>, goal: &Goal) -> Vec<Path> {
    let keys = goal.order.len();
    let kept = match goal.wanted {
        Wanted::Rows(count) if goal.cut.is_some() => count,
        _ => f64::INFINITY,
    };
    let sort = |input: Rel, presorted: usize| {
        let (rows, columns) = (input.rows, input.columns.clone());
        let kind = RelKind::Sort { input: Box::new(input), keys: goal.order.clone(), fetch: None, presorted };
        Rel { rows, ..Rel::new(kind, columns) }
    };

    let mut sorted = Vec::new();
    for (at, Path { plan, price }) in paths.into_iter().enumerate() {
        if price.ordered == keys {
            sorted.push(Path { plan, price });
            continue;
        }
        if price.ordered > 0
            && price.runs >= RUNS_MIN
            && (goal.may_stop() || plan.rows >= SORTED_BY_RUNS_ROWS_MIN)
        {
            let by_runs = price.sorted_by_runs().in_order(keys, price.rows);
            sorted.push(Path { plan: sort(plan.clone(), price.ordered), price: by_runs });
        }
        if at == 0 {
            sorted.push(Path { plan: sort(plan, 0), price: price.sorted(kept).in_order(keys, price.rows) });
        }
    }
    sorted
}

impl Rules<'_, '_> {
    pub(super) fn sort_paths(&mut self, rel: Rel, goal: &Goal) -> Vec<Path> {
        let below = goal.of_input(&rel, 0);
        let ordered = common_keys(&goal.order, &below.order);
        let (_, input) = Shell::open(rel, 0);

        let mut paths = sorted(self.paths(input, &below), &below);
        paths.iter_mut().for_each(|path| path.price.ordered = ordered);
        paths
    }

    /// Of an aggregate or a DISTINCT.
    pub(super) fn group_paths(&mut self, rel: Rel, goal: &Goal) -> Vec<Path> {
        let (below, grouping) = (goal.of_input(&rel, 0), goal.grouping(&rel));
        let grouping = grouping.filter(|_| !self.may_be_summary(&rel));
        let (shell, input) = Shell::open(rel, 0);
        let mut inputs = self.paths(input, &below);

        let mut paths = Vec::new();
        if let Some(grouping) = grouping {
            for Path { plan, price } in inputs.iter().filter(|input| input.price.ordered > 0) {
                // Groups that are in order by all their keys are in order by whatever follows.
                let is_unique = price.ordered.min(grouping.served) == grouping.order.len();
                let ordered = if is_unique { goal.order.len() } else { price.ordered.min(grouping.served) };
                let plan = by_runs(shell.clone().around(plan.clone()), &grouping.positions[..price.ordered]);
                paths.push(Path {
                    plan,
                    price: price.grouped_by_runs(shell.rows(price)).in_order(ordered, price.runs),
                });
            }
        }

        let Path { plan, price } = inputs.swap_remove(0);
        let price = price.grouped(shell.rows(&price)).in_order(0, 1.0);
        paths.push(Path { plan: shell.around(plan), price });
        paths
    }

    /// Whether other regions may have to compute the calls of an aggregate, whose groups then come in no order.
    fn may_be_summary(&self, rel: &Rel) -> bool {
        matches!(&rel.kind, RelKind::Aggregate(aggregate) if !aggregate.calls.is_empty())
            && summarised_scans(rel)
                .is_some_and(|scans| scans.iter().any(|scan| self.binder.view.is_remote(&scan.table)))
    }

    pub(super) fn window_paths(&mut self, rel: Rel, goal: &Goal) -> Vec<Path> {
        let below = goal.of_input(&rel, 0);
        let is_streamed = matches!(&rel.kind, RelKind::Window(window) if window.lookahead().is_some());
        let (shell, input) = Shell::open(rel, 0);
        let mut inputs = self.paths(input, &below);

        let mut paths = Vec::new();
        if below.may_stop() {
            let ordered = common_keys(&goal.order, &below.order);
            // The window's own sort is as good as one below it.
            let is_prompt = |path: &Path| path.price.startup_ns < path.price.total_ns;
            for Path { plan, price } in sorted(inputs.clone(), &below).into_iter().filter(is_prompt) {
                let mut plan = shell.clone().around(plan);
                if let RelKind::Window(window) = &mut plan.kind {
                    window.is_sorted = true;
                }
                let share = if is_streamed { 0.0 } else { PARTITION_SHARE };
                paths.push(Path { plan, price: price.windowed(share).in_order(ordered, price.runs) });
            }
        }

        let Path { plan, price } = inputs.swap_remove(0);
        paths.push(Path { plan: shell.around(plan), price: price.sorted(f64::INFINITY).in_order(0, 1.0) });
        paths
    }
}

/// An aggregate or a DISTINCT as one whose input is sorted by the groups at these positions.
fn by_runs(mut rel: Rel, positions: &[usize]) -> Rel {
    let presorted = positions.to_vec();
    rel.kind = match rel.kind {
        RelKind::Aggregate(aggregate) => {
            RelKind::Aggregate(Box::new(AggregateRel { presorted, ..*aggregate }))
        }
        RelKind::Distinct { input } => {
            let (input, groups) = (*input, values(&rel.columns));
            RelKind::Aggregate(Box::new(AggregateRel { input, groups, sets: None, calls: vec![], presorted }))
        }
        other => other,
    };
    rel
}
