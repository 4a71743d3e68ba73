//! Lets an aggregate that is joined on its groups compute only the groups that the other side asks for.
//!
//! ```text
//! few JOIN (many GROUP BY k) ON few.k = k     few JOIN ((many SEMI JOIN few' ON k = few'.k) GROUP BY k) ON few.k = k
//! ```
//! `few'` is a second reading of some leaves of the join. The semi join is then planned like any other, often as look-ups.
//!
//! Source: Seshadri et al., "Cost-Based Optimization for Magic: Algebra and Implementation".

use super::derive::plain_column;
use super::graph::{Graph, Key};
use super::method::Plans;
use super::{Set, members};
use crate::plan::*;
use crate::rules::split_or::cannot_fail;
use crate::rules::{Rules, for_each_rel_mut, is_volatile, node_scalars_mut, prune_columns, used_by};
use crate::scalar::Scalar;

/// What each row of the other side is expected to cost the aggregate.
const ASKED_ROW_NS: f64 = 10_000.0;

impl Rules<'_, '_> {
    /// Returns whether a leaf has become cheaper.
    pub(super) fn reduce_groups(&mut self, graph: &mut Graph, plans: &Plans) -> bool {
        let grouped: Vec<usize> =
            (0..graph.leaves.len()).filter(|at| is_grouped(&graph.leaves[*at].rel)).collect();
        if grouped.is_empty() || self.reductions_left == 0 {
            return false;
        }
        let repeatable = |at: &usize| !grouped.contains(at) && is_repeatable(&graph.leaves[*at].rel);
        let repeatable = (0..graph.leaves.len()).filter(repeatable).fold(0, |set: Set, at| set | 1 << at);

        let mut is_changed = false;
        for at in grouped {
            let Some((set, keys)) = asker(graph, plans, at, repeatable) else { continue };
            let asking = self.build(graph, plans, set);
            let (whole, leaf) = (graph.leaves[at].rel.clone(), &mut graph.leaves[at]);

            // Fewer keys ask for more groups, but may need fewer look-ups.
            let singles = keys.chunks(1).filter(|_| keys.len() > 1);
            for keys in std::iter::once(&keys[..]).chain(singles) {
                let Some(reduced) = self.reduced(whole.clone(), asking.clone(), keys) else { continue };
                let input = self.input(&reduced);
                if input.cost.total_ns < leaf.input.cost.total_ns {
                    (leaf.rel, leaf.input, is_changed) = (reduced, input, true);
                    // Rows that the set rejects would seem to have no group.
                    leaf.attachment.iter_mut().for_each(|attachment| attachment.requires |= set);
                }
            }
        }
        is_changed
    }

    /// The left expressions of the keys are over `asking`, the right ones over `grouped`.
    fn reduced(&mut self, mut grouped: Rel, asking: Rel, keys: &[JoinKey]) -> Option<Rel> {
        self.reductions_left = self.reductions_left.checked_sub(1)?;
        let computed =
            keys.iter().map(|key| (self.key_column(&key.left, &asking), key.left.clone())).collect();
        let mut right = asking.project(vec![], computed);
        self.renumber(&mut right);
        if !is_repeatable(&right) {
            return None;
        }

        let below = |(key, column): (&JoinKey, &Column)| {
            let (left, right) = (below_groups(&grouped, &key.right)?, Scalar::column(column.id, column.ty));
            Some(JoinKey { left, right, equal: key.equal })
        };
        let on = keys.iter().zip(&right.columns).map(below).collect::<Option<_>>()?;
        self.needed.extend(prune_columns::needed(&mut right));

        let input = grouped_input(&mut grouped)?;
        let left = std::mem::replace(input, Rel::one_row());
        let columns = left.columns.clone();
        let (kind, strategy, output) = (JoinKind::Semi, JoinStrategy::Nested, (0..columns.len()).collect());
        let join = Join { kind, left, right, on, residual: None, strategy, output, null_aware: false };
        *input = Rel::new(RelKind::Join(Box::new(join)), columns);
        Some(self.order_joins(grouped).0)
    }
}

/// The set of leaves that asks a leaf for its groups most cheaply, and the keys from that set to the leaf.
fn asker(graph: &Graph, plans: &Plans, at: usize, repeatable: Set) -> Option<(Set, Vec<JoinKey>)> {
    let leaf = &graph.leaves[at];
    if leaf.attachment.as_ref().is_some_and(|a| a.null_aware || a.kind == JoinKind::Full) {
        return None;
    }
    let keys = |set: Set| -> Vec<JoinKey> {
        let has = |id: &usize| members(set).any(|m| graph.leaves[m].rel.columns.iter().any(|c| c.id == *id));
        let is_fit = |key: &&Key<'_>| {
            cannot_fail(key.left)
                && used_by(key.left).iter().all(has)
                && below_groups(&leaf.rel, key.right).is_some()
        };
        graph.link(set, 1 << at).keys.iter().filter(is_fit).map(Key::owned).collect()
    };

    let price = |set: &Set| plans.best[set].input.cost.total_ns + plans.best[set].input.rows * ASKED_ROW_NS;
    let is_fit = |set: &Set| {
        let input = plans.best[set].input;
        let is_cheaper = input.cost.total_ns < leaf.input.cost.total_ns && input.rows < leaf.input.rows;
        set & !repeatable == 0 && !graph.is_unattached(*set) && is_cheaper
    };
    let mut sets: Vec<Set> = plans.sets.iter().copied().filter(is_fit).collect();
    sets.sort_by(|a, b| price(a).total_cmp(&price(b)));
    sets.into_iter().map(|set| (set, keys(set))).find(|(_, keys)| !keys.is_empty())
}

/// Whether a tree is an aggregate under filters and projections, of which leaving groups out cannot be noticed.
fn is_grouped(rel: &Rel) -> bool {
    fn has_groups(rel: &Rel) -> bool {
        match &rel.kind {
            RelKind::Filter { input, .. } | RelKind::Project { input, .. } => has_groups(input),
            RelKind::Aggregate(aggregate) => aggregate.sets.is_none() && !aggregate.groups.is_empty(),
            _ => false,
        }
    }
    has_groups(rel) && all_operators(rel, |_| true)
}

fn grouped_input(rel: &mut Rel) -> Option<&mut Rel> {
    match &mut rel.kind {
        RelKind::Filter { input, .. } | RelKind::Project { input, .. } => grouped_input(input),
        RelKind::Aggregate(aggregate) => Some(&mut aggregate.input),
        _ => None,
    }
}

/// A key over a grouped tree as one over the aggregate's input, if it is a column that is grouped by.
fn below_groups(rel: &Rel, key: &Scalar) -> Option<Scalar> {
    let id = plain_column(key)?;
    let by = |exprs: &[Scalar]| {
        let expr = exprs.get(rel.columns.iter().position(|column| column.id == id)?)?;
        let mut key = key.clone();
        key.transform(&mut |part| {
            if matches!(part, Scalar::Column { .. }) {
                *part = expr.clone();
            }
        });
        plain_column(expr).map(|_| key)
    };
    match &rel.kind {
        RelKind::Filter { input, .. } => below_groups(input, key),
        RelKind::Project { input, exprs } => below_groups(input, &by(exprs)?),
        RelKind::Aggregate(aggregate) => by(&aggregate.groups),
        _ => None,
    }
}

/// Whether reading a tree twice gives the same rows and has no effect.
pub fn is_repeatable(rel: &Rel) -> bool {
    all_operators(rel, |kind| match kind {
        RelKind::Scan(_) | RelKind::Values(_) | RelKind::CteScan { .. } => true,
        RelKind::Filter { .. } | RelKind::Project { .. } | RelKind::Join(_) | RelKind::Sort { .. } => true,
        RelKind::Aggregate(aggregate) => aggregate.calls.is_empty(),
        _ => false,
    })
}

/// Whether all operators pass a test, lock nothing and call nothing volatile.
fn all_operators(rel: &Rel, test: fn(&RelKind) -> bool) -> bool {
    let mut all = true;
    for_each_rel_mut(&mut rel.clone(), &mut |rel| {
        all &= test(&rel.kind) && !matches!(&rel.kind, RelKind::Scan(scan) if scan.lock.is_some());
        all &= !node_scalars_mut(rel).into_iter().any(|scalar| is_volatile(scalar));
    });
    all
}
