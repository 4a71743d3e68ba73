//! Lets an aggregate that is joined on its groups compute only the groups that the other side asks for.
//!
//! ```text
//! few JOIN (many GROUP BY k) ON few.k = k     few JOIN ((many SEMI JOIN few' ON k = few'.k) GROUP BY k) ON few.k = k
//! ```
//! `few'` is a second reading of some leaves of the join. The semi join is then planned like any other, often as look-ups.
//! Windows, DISTINCT ON and set operations are reduced in the same way, and so are other leaves that hide their tables: a view with
//! computed columns, or a join on the right side of an outer or semi join. Each branch of a union gets a reading of its own.
//!
//! Source: Seshadri et al., "Cost-Based Optimization for Magic: Algebra and Implementation".

use super::graph::{Graph, Key};
use super::method::Plans;
use super::readings::{is_plain_reading, may_ask, reads_table};
use super::{Set, key_places, members};
use crate::calls::has_calls;
use crate::plan::*;
use crate::rules::split_or::cannot_fail;
use crate::rules::{Rules, is_volatile, prune_columns, used_by};
use crate::scalar::Scalar;

/// What each row of the other side is expected to cost the aggregate.
const ASKED_ROW_NS: f64 = 10_000.0;
/// Readings of the other side for one leaf.
const PLACES_MAX: usize = 64;

impl Rules<'_, '_> {
    /// Returns whether a leaf has become cheaper.
    pub(super) fn reduce_groups(&mut self, graph: &mut Graph, plans: &Plans) -> bool {
        let grouped: Vec<usize> =
            (0..graph.leaves.len()).filter(|at| is_grouped(&graph.leaves[*at].rel)).collect();
        if grouped.is_empty() || self.reductions_left == 0 {
            return false;
        }
        let repeatable = |at: &usize| {
            let rel = &graph.leaves[*at].rel;
            !key_places::has_closed_top(rel) && may_ask(rel)
        };
        let mut repeatable = (0..graph.leaves.len()).filter(repeatable).fold(0, |set: Set, at| set | 1 << at);

        let mut is_changed = false;
        for at in grouped {
            let Some((set, keys)) = asker(graph, plans, at, repeatable & !(1 << at)) else { continue };
            let asking = self.build(graph, plans, set);
            let (whole, leaf) = (graph.leaves[at].rel.clone(), &mut graph.leaves[at]);

            // Fewer keys ask for more groups, but may need fewer look-ups.
            let singles = keys.chunks(1).filter(|_| keys.len() > 1);
            for keys in std::iter::once(&keys[..]).chain(singles) {
                let Some(reduced) = self.reduced(whole.clone(), &asking, keys) else { continue };
                let input = self.input(&reduced);
                if input.cost.total_ns < leaf.input.cost.total_ns {
                    (leaf.rel, leaf.input, is_changed) = (reduced, input, true);
                    // Rows that the set rejects would seem to have no group.
                    leaf.attachment.iter_mut().for_each(|attachment| attachment.requires |= set);
                    repeatable &= !(1 << at);
                }
            }
        }
        is_changed
    }

    /// The left expressions of the keys are over `asking`, the right ones over `grouped`.
    fn reduced(&mut self, mut grouped: Rel, asking: &Rel, keys: &[JoinKey]) -> Option<Rel> {
        self.reductions_left = self.reductions_left.checked_sub(1)?;
        if !may_ask(asking) || keys.iter().any(|key| is_volatile(&key.left)) {
            return None;
        }

        let followed = keys.iter().map(|key| key.right.clone()).enumerate().collect();
        key_places::for_each(&mut grouped, followed, &mut |place, followed| {
            let below =
                |(at, key): (usize, Scalar)| JoinKey { left: key, right: keys[at].left.clone(), ..keys[at] };
            self.keep_asked(place, asking, followed.into_iter().map(below).collect());
        });
        Some(self.order_joins(grouped).0)
    }

    /// Puts a semi join with a new reading of `asking` on top of a tree. The right expressions of the keys are over `asking`.
    fn keep_asked(&mut self, rel: &mut Rel, asking: &Rel, mut on: Vec<JoinKey>) {
        let computed =
            on.iter().map(|key| (self.key_column(&key.right, asking), key.right.clone())).collect();
        let mut right = asking.clone().project(vec![], computed);
        self.renumber(&mut right);
        for (key, column) in on.iter_mut().zip(&right.columns) {
            key.right = Scalar::column(column.id, column.ty);
        }
        self.needed.extend(prune_columns::needed(&mut right));

        let left = std::mem::replace(rel, Rel::one_row());
        let columns = left.columns.clone();
        let (kind, strategy, output) = (JoinKind::Semi, JoinStrategy::Nested, (0..columns.len()).collect());
        let join = Join { kind, left, right, on, residual: None, strategy, output, null_aware: false };
        *rel = Rel::new(RelKind::Join(Box::new(join)), columns);
    }
}

/// The set of leaves that asks a leaf for its groups most cheaply, and the keys from that set to the leaf.
fn asker(graph: &Graph, plans: &Plans, at: usize, repeatable: Set) -> Option<(Set, Vec<JoinKey>)> {
    let leaf = &graph.leaves[at];
    if leaf.attachment.as_ref().is_some_and(|a| a.null_aware || a.kind == JoinKind::Full) {
        return None;
    }
    // The right side of a semi join asks too, as in `leaf.k IN (SELECT ...)`.
    let is_semi = |set: Set| {
        let attachment = graph.only(set).and_then(|own| own.attachment.as_ref());
        leaf.attachment.is_none()
            && attachment.is_some_and(|a| a.kind == JoinKind::Semi && a.requires == 1 << at)
    };
    let keys = |set: Set| -> Vec<JoinKey> {
        let has = |id: &usize| members(set).any(|m| graph.leaves[m].rel.columns.iter().any(|c| c.id == *id));
        // Unless a third leaf can reject rows of the set, the join computes its keys for all of them anyway, and raises the same errors.
        let is_unfiltered = graph.leaves.iter().enumerate().all(|(other, own)| {
            other == at
                || members(set).any(|member| member == other)
                || own.attachment.as_ref().is_some_and(|a| a.kind == JoinKind::Left)
        });
        let is_fit = |key: &&Key<'_>| {
            let is_safe = cannot_fail(key.left) || key_places::column_of(key.left).is_some();
            (is_safe || is_unfiltered && !has_calls(key.left))
                && used_by(key.left).iter().all(has)
                && (1..=PLACES_MAX).contains(&key_places::count(&leaf.rel, key.right))
        };
        let linking = match is_semi(set) {
            true => graph.link(1 << at, set).keys.into_iter().map(Key::swapped).collect(),
            false => graph.link(set, 1 << at).keys,
        };
        linking.iter().filter(is_fit).map(Key::owned).collect()
    };

    let price = |set: &Set| plans.best[set].input.cost.total_ns + plans.best[set].input.rows * ASKED_ROW_NS;
    let is_fit = |set: &Set| {
        let input = plans.best[set].input;
        let is_cheaper = input.cost.total_ns < leaf.input.cost.total_ns && input.rows < leaf.input.rows;
        set & !repeatable == 0 && (!graph.is_unattached(*set) || is_semi(*set)) && is_cheaper
    };
    let mut sets: Vec<Set> = plans.sets.iter().copied().filter(is_fit).collect();
    sets.sort_by(|a, b| price(a).total_cmp(&price(b)));
    sets.into_iter().map(|set| (set, keys(set))).find(|(_, keys)| !keys.is_empty())
}

/// Whether a tree hides its tables from a join, and leaving groups out cannot be noticed.
fn is_grouped(rel: &Rel) -> bool {
    !matches!(rel.kind, RelKind::Scan(_))
        && (key_places::has_closed_top(rel) || reads_table(rel))
        && is_plain_reading(rel)
}
