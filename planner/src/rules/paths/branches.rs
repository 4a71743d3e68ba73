//! The paths of partitions and of UNION ALL.
//!
//! ```text
//! in turn        one branch after the other, in no order
//! by bounds      partitions of ranges one after the other, each in order: a later one is read only if its rows are asked for
//! merged         all branches at once, where each has the order by itself
//! their first    each branch gives its first rows, by an index or a sort of its own, and a sort above picks among these
//! ```

use super::cut::first_rows;
use super::ordered::sorted;
use crate::partitions::{Append, AppendOrder};
use crate::plan::*;
use crate::rules::Rules;
use crate::rules::conditions::fails_by_row;
use crate::rules::estimate::Price;
use crate::rules::goal::{Goal, ordered_column, values};
use crate::rules::nearest::NearestGoal;
use crate::rules::path::{Path, quickest};

/// The inputs of an `Append`, or of a tree of UNION ALL.
fn collect<'r>(rel: &'r mut Rel, out: &mut Vec<&'r mut Rel>) {
    let is_union = |rel: &Rel| matches!(rel.kind, RelKind::SetOp { op: SetOpKind::Union, all: true, .. });
    let is_nested = is_union(rel);
    for input in rel.inputs_mut() {
        if is_nested && is_union(input) { collect(input, out) } else { out.push(input) }
    }
}

fn branches(rel: &mut Rel) -> Vec<&mut Rel> {
    let mut out = Vec::new();
    collect(rel, &mut out);
    out
}

/// The price of reading all, with the first row of the first.
fn in_turn(paths: &[Path]) -> Price {
    let total_ns = paths.iter().map(|path| path.price.total_ns).sum();
    let startup_ns = paths.first().map_or(0.0, |path| path.price.startup_ns);
    let rows = paths.iter().map(|path| path.price.rows).sum();
    Price::new(rows, Cost { startup_ns, total_ns, width_bytes: 0.0 }).streamed(rows)
}

/// The operator without its branches.
struct Trunk(Rel);

impl Trunk {
    fn refilled(&self, paths: Vec<Path>) -> Path {
        let (price, mut plan) = (in_turn(&paths), self.0.clone());
        branches(&mut plan).into_iter().zip(paths).for_each(|(place, path)| *place = path.plan);
        Path { plan, price }
    }

    /// Gives the paths of a branch of UNION ALL the columns of the whole, which partitions have already.
    fn renamed(&self, mut paths: Vec<Path>) -> Vec<Path> {
        if !matches!(self.0.kind, RelKind::Append(_)) {
            for Path { plan, .. } in &mut paths {
                let computed = self.0.columns.iter().cloned().zip(values(&plan.columns)).collect();
                *plan = Rel {
                    rows: plan.rows,
                    ..std::mem::replace(plan, Rel::one_row()).project(vec![], computed)
                };
            }
        }
        paths
    }

    /// The branches have been `renamed`.
    fn appended(&self, paths: Vec<Path>, order: AppendOrder) -> Rel {
        let (pruning, operands) = match &self.0.kind {
            RelKind::Append(append) => (append.pruning.clone(), append.operands.clone()),
            _ => (None, Vec::new()),
        };
        let append =
            Append { inputs: paths.into_iter().map(|path| path.plan).collect(), pruning, operands, order };
        Rel { rows: self.0.rows, ..Rel::new(RelKind::Append(Box::new(append)), self.0.columns.clone()) }
    }

    fn by_bounds(&self, branches: &[Vec<Path>], goal: &Goal) -> Option<Path> {
        let RelKind::Append(append) = &self.0.kind else { return None };
        let (bounded, descending) =
            (append.pruning.as_ref()?.ranged_columns()?, goal.order.first()?.descending);
        let is_bounded = |(key, column_id): &(&SortKey, &u32)| {
            let column = self.0.columns.iter().find(|column| Some(column.id) == ordered_column(&key.expr));
            key.descending == descending
                && column.and_then(|c| c.source).is_some_and(|(_, id)| id == **column_id)
        };

        // Rows that are equal in only some of the bounded columns may lie in several partitions.
        let shared = goal.order.iter().zip(&bounded).take_while(is_bounded).count();
        let keys = if shared == bounded.len() { goal.order.len() } else { shared };
        if keys == 0 {
            return None;
        }
        let goal = goal.with_order(goal.order[..keys].to_vec());

        let in_order = |paths: &Vec<Path>| {
            let mut paths = paths.clone();
            paths.iter_mut().for_each(|path| path.price.ordered = path.price.ordered.min(keys));
            quickest(sorted(paths, &goal), goal.wanted)
        };
        let paths: Vec<Path> = branches.iter().map(in_order).collect();
        let first = if descending { paths.last()? } else { paths.first()? };
        let runs = paths.iter().map(|path| path.price.runs).sum();
        let price = Price { startup_ns: first.price.startup_ns, ..in_turn(&paths) }.in_order(keys, runs);
        let order = if descending { AppendOrder::Backward } else { AppendOrder::Forward };
        Some(Path { plan: self.appended(paths, order), price })
    }

    fn merged(&self, branches: &[Vec<Path>], goal: &Goal) -> Option<Path> {
        let most = |paths: &Vec<Path>| paths.iter().map(|path| path.price.ordered).max().unwrap_or(0);
        let keys = branches.iter().map(most).min()?.min(goal.order.len());
        if keys == 0 {
            return None;
        }

        let in_order = |paths: &Vec<Path>| {
            quickest(paths.iter().filter(|path| path.price.ordered >= keys).cloned(), goal.wanted)
        };
        let paths: Vec<Path> = branches.iter().map(in_order).collect();
        let startup_ns = paths.iter().map(|path| path.price.startup_ns).sum();
        let runs = paths.iter().map(|path| path.price.runs).fold(1.0, f64::max);
        let all = Price { startup_ns, ..in_turn(&paths) };
        let price = all.streamed(all.rows).in_order(keys, runs);
        Some(Path { plan: self.appended(paths, AppendOrder::Merged(goal.order[..keys].to_vec())), price })
    }

    fn their_first(&self, branches: &[Vec<Path>], goal: &Goal) -> Option<Path> {
        let count = goal.cut.as_ref()?;
        let first = |paths: &Vec<Path>| {
            let Path { plan, price } = first_rows(sorted(paths.clone(), goal), goal);
            let (rows, columns) = (plan.rows.min(price.rows), plan.columns.clone());
            let kind = RelKind::Limit {
                input: Box::new(plan),
                limit: Some(count.clone()),
                offset: None,
                ties: vec![],
            };
            Path { plan: Rel { rows, ..Rel::new(kind, columns) }, price }
        };
        let paths: Vec<Path> = branches.iter().map(first).collect();
        let (price, rows) = (in_turn(&paths), paths.iter().map(|path| path.plan.rows).sum());
        Some(Path { plan: Rel { rows, ..self.appended(paths, AppendOrder::Forward) }, price })
    }
}

impl Rules<'_, '_> {
    pub(super) fn append_paths(&mut self, mut rel: Rel, goal: &Goal) -> Vec<Path> {
        let taken: Vec<Rel> =
            branches(&mut rel).into_iter().map(|branch| std::mem::replace(branch, Rel::one_row())).collect();
        let trunk = Trunk(rel);
        // A vector index yields only its first rows, and an operator that rejects some of them cannot tell which branch has run out.
        let needs_all = goal.cut.is_none() && NearestGoal::of(goal).is_some();
        let of_branch = |branch: Rel| {
            let below = if needs_all { Goal::default() } else { goal.of_branch(&trunk.0.columns, &branch) };
            self.paths(branch, &below)
        };
        let branches: Vec<Vec<Path>> = taken.into_iter().map(of_branch).collect();

        let mut paths = Vec::new();
        if goal.may_stop() && goal.order.is_empty() {
            paths.push(
                trunk.refilled(branches.iter().map(|own| quickest(own.clone(), goal.wanted)).collect()),
            );
        } else if goal.may_stop() {
            // A filter or a join above may keep rows from a key that would fail for them, or that would tell of them by failing.
            let safe = goal.order.iter().take_while(|key| !fails_by_row(&key.expr));
            let safe = goal.with_order(safe.cloned().collect());
            let branches: Vec<Vec<Path>> = branches.iter().map(|own| trunk.renamed(own.clone())).collect();
            paths.extend(trunk.by_bounds(&branches, &safe));
            paths.extend(trunk.merged(&branches, &safe));
            // A union that only sorts its branches is left as it is, since cells can run it as a whole.
            let has_order = branches.iter().flatten().any(|path| path.price.ordered > 0);
            if has_order || matches!(trunk.0.kind, RelKind::Append(_)) {
                paths.extend(trunk.their_first(&branches, goal));
            }
        }
        paths.insert(0, trunk.refilled(branches.into_iter().map(|mut own| own.swap_remove(0)).collect()));
        paths
    }
}
