//! Chooses how two sides are joined.

use super::Set;
use super::derive::plain_column;
use super::graph::{Graph, Key, Link};
use crate::interval;
use crate::plan::*;
use crate::rules::Rules;
use crate::rules::estimate::Access;
use crate::rules::estimate::cost::{self, Input};
use crate::scalar::Scalar;
use std::collections::HashMap;

#[derive(Clone, Copy, PartialEq)]
pub enum Method {
    Direct(JoinStrategy),
    /// A semi join the other way round: the distinct keys of its right side look up the rows of its left one.
    ReversedSemi,
    /// The right side is a subplan (`super::applied`).
    Applied {
        searches: bool,
    },
}

/// The cheapest known way to make the rows of a set.
#[derive(Clone, Copy)]
pub struct Candidate {
    pub input: Input,
    /// The last join, with its left and right side. A leaf has none.
    pub join: Option<(Set, Set, Method)>,
}

#[derive(Default)]
pub struct Plans {
    pub best: HashMap<Set, Candidate>,
    /// The keys of `best` in the order in which they were found.
    pub sets: Vec<Set>,
    /// What a look-up into a leaf reads, by the addresses in the graph of its keys and further conditions.
    lookups: HashMap<(Set, Vec<*const Scalar>), Option<Access>>,
}

impl Plans {
    pub fn offer(&mut self, set: Set, candidate: Candidate) {
        match self.best.get_mut(&set) {
            Some(best) if candidate.input.cost.total_ns < best.input.cost.total_ns => *best = candidate,
            Some(_) => {}
            None => {
                self.best.insert(set, candidate);
                self.sets.push(set);
            }
        }
    }
}

impl Rules<'_, '_> {
    /// The cheapest join of two sides that have plans. Of equal ones the first counts.
    pub(super) fn join_sides(
        &mut self,
        graph: &Graph,
        plans: &mut Plans,
        left: Set,
        right: Set,
    ) -> Candidate {
        let link = graph.link(left, right);
        let (l, r) = (plans.best[&left].input, plans.best[&right].input);
        let rows = plans
            .best
            .get(&(left | right))
            .map_or_else(|| graph.rows(left | right), |known| known.input.rows);
        let is_semi = matches!(link.kind, JoinKind::Semi | JoinKind::Anti);
        let width_bytes = l.cost.width_bytes + if is_semi { 0.0 } else { r.cost.width_bytes };

        let mut best =
            Candidate { input: Input { rows, cost: Cost::default(), filtered_row_ns: None }, join: None };
        let mut offer = |(left, right), method, is_enabled: bool, cost: Cost| {
            let total_ns = cost.total_ns + if is_enabled { 0.0 } else { cost::DISABLED_NS };
            if best.join.is_none() || total_ns < best.input.cost.total_ns {
                best.input.cost = Cost { total_ns, width_bytes, ..cost };
                best.join = Some((left, right, method));
            }
        };
        let (methods, sides) = (self.methods, (left, right));
        let is_inner = link.kind == JoinKind::Inner;
        let is_plain = !link.null_aware && link.kind != JoinKind::Full;

        if link.keys.is_empty() || !link.null_aware && !methods.hash_join && !methods.merge_join {
            // A nested loop holds its left side, an interval join its right one.
            let (small_left, small_right) = match (is_inner, l.rows <= r.rows) {
                (false, _) => ((sides, l, r), (sides, l, r)),
                (true, true) => ((sides, l, r), ((right, left), r, l)),
                (true, false) => (((right, left), r, l), (sides, l, r)),
            };
            if link.keys.is_empty() && is_plain && has_interval(graph, &link, left, right) {
                let (sides, l, r) = small_right;
                offer(sides, Method::Direct(JoinStrategy::Interval), true, cost::interval(&l, &r, rows));
            } else {
                let (sides, l, r) = small_left;
                offer(
                    sides,
                    Method::Direct(JoinStrategy::Nested),
                    methods.nested_loop,
                    cost::nested(&l, &r, rows),
                );
            }
        }

        let has_keys = !link.keys.is_empty();
        for build_left in
            [false, true].into_iter().filter(|build_left| has_keys && (!build_left || !link.null_aware))
        {
            let cost = cost::hash(link.kind, build_left, (&l, &r), rows);
            offer(sides, Method::Direct(JoinStrategy::Hash { build_left }), methods.hash_join, cost);
        }
        let swapped: Vec<Key<'_>> = link.keys.iter().map(|key| key.swapped()).collect();
        if has_keys && !link.null_aware {
            let (l, r) = (in_order(graph, left, &swapped, l), in_order(graph, right, &link.keys, r));
            offer(sides, Method::Direct(JoinStrategy::Merge), methods.merge_join, cost::merge(&l, &r, rows));
        }

        let lookup = Method::Direct(JoinStrategy::Lookup);
        if is_plain && let Some(access) = self.lookup(graph, plans, right, &link.keys, &link.residual) {
            let cost = cost::lookup(&l, &access.in_join(link.kind), rows, r.cost.width_bytes);
            offer(sides, lookup, methods.nested_loop, cost);
        }
        let is_reversible = link.kind == JoinKind::Semi && link.residual.is_empty();
        if (is_inner || is_reversible)
            && let Some(access) = self.lookup(graph, plans, left, &swapped, &link.residual)
        {
            let outer =
                if is_inner { r } else { cost::grouped(&r, distinct_keys(graph, &link, right, r.rows)) };
            let (sides, method) =
                if is_inner { ((right, left), lookup) } else { (sides, Method::ReversedSemi) };
            offer(
                sides,
                method,
                methods.nested_loop,
                cost::lookup(&outer, &access, rows, l.cost.width_bytes),
            );
        }

        for (sides, outer) in std::iter::once((sides, l)).chain(is_inner.then_some(((right, left), r))) {
            if let Some(cost) = self.applied_to_few(graph, sides, &outer) {
                offer(sides, Method::Applied { searches: true }, true, cost);
            }
        }
        best
    }

    /// What one look-up reads, if the set is a table with an index that right expressions of the keys or other conditions can search.
    pub(super) fn lookup(
        &mut self,
        graph: &Graph,
        plans: &mut Plans,
        set: Set,
        keys: &[Key<'_>],
        residual: &[&Scalar],
    ) -> Option<Access> {
        let RelKind::Scan(scan) = &graph.only(set)?.rel.kind else { return None };
        let conditions = keys.iter().map(|key| key.right).chain(residual.iter().copied());
        *plans.lookups.entry((set, conditions.map(std::ptr::from_ref).collect())).or_insert_with(|| {
            let found = self.look_up(scan, &keys.iter().map(Key::owned).collect::<Vec<_>>(), residual)?;
            let mut access = Access::of(&found.scan, &self.facts(&found.scan.table));
            if crate::partitions::spans_children(&scan.table.descriptor) {
                access.seeks *= (1 + scan.table.descriptor.inherited_by.len()) as f64;
                access.locks_singly = access.is_locking;
            }
            Some(Access { is_exact: access.is_exact && found.taken.len() == residual.len(), ..access })
        })
    }
}

/// The distinct keys of the right side of a semi join. Without statistics each row counts as one.
pub fn distinct_keys(graph: &Graph, link: &Link<'_>, right: Set, rows: f64) -> f64 {
    let keys: Vec<&Scalar> = link.keys.iter().map(|key| key.right).collect();
    let is_known = |key: &&Scalar| graph.columns.of_expression(key).values().is_some();
    let leaf = graph.only(right).filter(|_| keys.iter().all(is_known));
    leaf.map_or(rows, |leaf| leaf.profile.groups(&keys).min(rows))
}

fn has_interval(graph: &Graph, link: &Link<'_>, left: Set, right: Set) -> bool {
    let has = |set: Set, id: usize| {
        super::members(set).any(|leaf| graph.leaves[leaf].rel.columns.iter().any(|column| column.id == id))
    };
    let is_left = |id| if has(left, id) { Some(true) } else { has(right, id).then_some(false) };
    link.residual.iter().any(|condition| interval::find(condition, &is_left).is_some())
}

/// A side in the order of the keys' right expressions. A table is in that order if its primary key begins with them.
fn in_order(graph: &Graph, set: Set, keys: &[Key<'_>], input: Input) -> Input {
    let Some(RelKind::Scan(scan)) = graph.only(set).map(|leaf| &leaf.rel.kind) else {
        return cost::sorted(&input);
    };
    let stored = |key: &Key<'_>| {
        let id = plain_column(key.right)?;
        scan.fetch_ids.iter().position(|fetched| *fetched == id).map(|at| scan.fetch[at])
    };
    let primary = &scan.table.descriptor.primary;
    let first = primary.key_columns().take(keys.len()).map(|key| Some(key.column_id));
    if primary.buckets.is_none() && first.eq(keys.iter().map(stored)) { input } else { cost::sorted(&input) }
}
