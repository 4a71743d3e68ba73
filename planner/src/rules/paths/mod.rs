//! Chooses how each operator gets its rows: the index of a scan, whether a sort is needed, whether groups can come one by one.
//!
//! ```text
//!   goal: an order, the first rows     |    ^     paths: each with its time for the first row and for all, and its order
//!   (`super::goal`)                    v    |     (`super::path`)
//! ```
//! Each operator is visited once. It passes the goal down, puts itself on top of each path that comes back, and drops those that are
//! of no use. A limit, and the top of the tree, pick one. The order and the methods of joins have been chosen before (`super::joins`).

mod shell;
mod cut;
mod ordered;
mod branches;
mod join;
mod pages;
mod vector_index;

use super::Rules;
use super::estimate::Price;
use super::goal::{Goal, Wanted, known_order};
use super::lock_step;
use super::path::{Path, quickest, useful};
use crate::partitions::AppendOrder;
use crate::plan::*;
use shell::Shell;

impl Rules<'_, '_> {
    /// The path that brings the wanted rows soonest. Runs once over a tree, when its rows have been estimated.
    pub(super) fn best_path(&mut self, rel: Rel, wanted: Wanted) -> Path {
        quickest(self.paths(rel, &Goal::of(wanted)), wanted)
    }

    /// Never empty; the cheapest first. All have the columns of `rel`.
    pub(super) fn paths(&mut self, rel: Rel, goal: &Goal) -> Vec<Path> {
        let paths = match &rel.kind {
            RelKind::Scan(scan) => {
                let as_operator = |Path { plan, price }| {
                    let read = Rel::new(RelKind::Scan(Box::new(plan)), rel.columns.clone());
                    Path { plan: Rel { rows: rel.rows, ..read }, price }
                };
                let paths = self.scan_paths(scan, &[], rel.rows, goal).into_iter().map(as_operator).collect();
                return self.with_vector_paths(&rel, goal, paths);
            }
            RelKind::Project { .. }
            | RelKind::ProjectSet { .. }
            | RelKind::Filter { .. }
            | RelKind::Limit { limit: None, offset: None, .. } => self.streamed_paths(rel, goal),
            RelKind::Distinct { .. } if goal.order.is_empty() => self.streamed_paths(rel, goal),
            RelKind::DistinctOn { .. } => {
                let ordered = known_order(&rel, &goal.order);
                let mut paths = self.streamed_paths(rel, goal);
                paths.iter_mut().for_each(|path| path.price = path.price.in_order(ordered, path.price.rows));
                paths
            }
            RelKind::Limit { .. } => vec![self.limit_path(rel, goal)],
            RelKind::Apply(apply) if matches!(apply.kind, ApplyKind::Lock(_)) => self.lock_paths(rel, goal),
            RelKind::Apply(_) => self.apply_paths(rel, goal),
            RelKind::Sort { .. } => self.sort_paths(rel, goal),
            RelKind::Aggregate(_) | RelKind::Distinct { .. } => self.group_paths(rel, goal),
            RelKind::Window(_) => self.window_paths(rel, goal),
            RelKind::Append(append) if matches!(append.order, AppendOrder::Fallback(_)) => {
                vec![self.plain_path(rel)]
            }
            RelKind::Append(_) => self.append_paths(rel, goal),
            RelKind::SetOp { op: SetOpKind::Union, all: true, .. } => self.append_paths(rel, goal),
            RelKind::Join(_) => self.join_paths(rel, goal),
            // So few rows are in every order.
            RelKind::Values(rows) if rows.len() <= 1 && goal.may_stop() => {
                vec![Path {
                    price: Price::new(1.0, Cost::default()).in_order(goal.order.len(), 1.0),
                    plan: rel,
                }]
            }
            _ => vec![self.plain_path(rel)],
        };
        useful(paths, goal)
    }

    /// Of an operator that is taken to read all of its inputs before its first row.
    fn plain_path(&mut self, mut rel: Rel) -> Path {
        let mut total_ns = 0.0;
        for input in rel.inputs_mut() {
            let path = self.best_path(std::mem::replace(input, Rel::one_row()), Wanted::All);
            total_ns += path.price.streamed(1.0).total_ns;
            *input = path.plan;
        }
        Path {
            price: Price::new(rel.rows, Cost { startup_ns: total_ns, total_ns, width_bytes: 0.0 }),
            plan: rel,
        }
    }

    /// Of an operator with one input, whose rows it passes on as they come.
    fn streamed_paths(&mut self, rel: Rel, goal: &Goal) -> Vec<Path> {
        let sifts = matches!(
            rel.kind,
            RelKind::Filter { .. } | RelKind::Distinct { .. } | RelKind::DistinctOn { .. }
        );
        let below = goal.of_input(&rel, 0);
        let (shell, input) = Shell::open(rel, 0);
        shell.around_each(self.paths(input, &below), |price, rows| {
            if sifts { price.sifted(rows / price.rows).streamed(rows) } else { price.streamed(rows) }
        })
    }

    fn apply_paths(&mut self, mut rel: Rel, goal: &Goal) -> Vec<Path> {
        let (below, wanted) = (goal.of_input(&rel, 0), goal.of_input(&rel, 1).wanted);
        let place = rel.inputs_mut().swap_remove(1);
        let subplan = self.best_path(std::mem::replace(place, Rel::one_row()), wanted);
        let subplan_ns = subplan.time_ns(wanted);
        *place = subplan.plan;

        let (shell, input) = Shell::open(rel, 0);
        shell.around_each(self.paths(input, &below), |price, rows| price.applied(subplan_ns, rows))
    }

    /// A path whose scans lock no other rows than the step would does without it.
    fn lock_paths(&mut self, mut rel: Rel, goal: &Goal) -> Vec<Path> {
        let place = rel.inputs_mut().swap_remove(1);
        *place = self.best_path(std::mem::replace(place, Rel::one_row()), Wanted::All).plan;

        let below = goal.of_input(&rel, 0);
        let (shell, input) = Shell::open(rel, 0);
        let with_step = |path: Path| Path {
            plan: lock_step::remove_if_needless(shell.clone().around(path.plan), goal),
            price: path.price,
        };
        self.paths(input, &below).into_iter().map(with_step).collect()
    }

    fn limit_path(&mut self, rel: Rel, goal: &Goal) -> Path {
        let (below, ordered) = (goal.of_input(&rel, 0), known_order(&rel, &goal.order));
        let (shell, input) = Shell::open(rel, 0);
        let first = cut::first_rows(self.paths(input, &below), &below);
        Path { plan: shell.around(first.plan), price: first.price.in_order(ordered, first.price.rows) }
    }
}
