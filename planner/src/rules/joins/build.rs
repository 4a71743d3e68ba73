//! Makes the tree of joins that the search has chosen.

use super::Set;
use super::flatten::equality;
use super::graph::{Graph, Key};
use super::method::{Method, Plans, distinct_keys};
use crate::plan::*;
use crate::rules::estimate::{bounded, selectivity};
use crate::rules::{Rules, wrap};
use crate::scalar::Scalar;

impl Rules<'_, '_> {
    /// A lookup join keeps its keys until `paths` turns them into spans.
    pub(super) fn build(&mut self, graph: &Graph, plans: &Plans, set: Set) -> Rel {
        let candidate = plans.best[&set];
        let Some((left_set, right_set, method)) = candidate.join else {
            return graph.leaves[set.trailing_zeros() as usize].rel.clone();
        };
        let link = graph.link(left_set, right_set);
        let (mut left, mut right) = (self.build(graph, plans, left_set), self.build(graph, plans, right_set));
        let rows =
            bounded(candidate.input.rows / selectivity(&link.above, &graph.columns).max(1.0 / left.rows));
        let mut on: Vec<JoinKey> = link.keys.iter().map(Key::owned).collect();
        let mut residual: Vec<Scalar> = link.residual.iter().copied().cloned().collect();

        let (kind, strategy) = match method {
            Method::Direct(strategy) => (link.kind, strategy),
            Method::Applied { searches } => {
                let applied = self.apply(left, right, &link, searches, rows);
                return filtered(applied, &link.above, candidate.input.rows);
            }
            Method::ReversedSemi => {
                let groups = distinct_keys(graph, &link, right_set, right.rows);
                (left, right) = (Rel { rows: groups, ..self.reverse(right, &mut on) }, left);
                (JoinKind::Inner, JoinStrategy::Lookup)
            }
        };
        match strategy {
            JoinStrategy::Nested => residual = on.drain(..).map(equality).chain(residual).collect(),
            JoinStrategy::Merge => {
                left = sort(left, on.iter().map(|key| &key.left));
                right = sort(right, on.iter().map(|key| &key.right));
            }
            JoinStrategy::Lookup => right.rows = bounded(rows / left.rows),
            JoinStrategy::Hash { .. } | JoinStrategy::Interval => {}
        }

        let mut columns = left.columns.clone();
        if !matches!(kind, JoinKind::Semi | JoinKind::Anti) {
            columns.extend(right.columns.iter().cloned());
        }
        let (residual, output) = (Scalar::conjunction(residual), (0..columns.len()).collect());
        let join = Join { kind, left, right, on, residual, strategy, output, null_aware: link.null_aware };
        let joined = Rel { rows, ..Rel::new(RelKind::Join(Box::new(join)), columns) };
        filtered(joined, &link.above, candidate.input.rows)
    }

    /// Groups the right side of a semi join by its keys, and turns these round so that the groups are their left side.
    fn reverse(&mut self, input: Rel, on: &mut [JoinKey]) -> Rel {
        let (mut groups, mut columns) = (Vec::new(), Vec::new());
        for key in on {
            let column = self.key_column(&key.right, &input);
            let own = std::mem::replace(&mut key.left, Scalar::column(column.id, column.ty));
            groups.push(std::mem::replace(&mut key.right, own));
            columns.push(column);
        }
        Rel::new(
            RelKind::Aggregate(Box::new(AggregateRel {
                input,
                groups,
                sets: None,
                calls: vec![],
                presorted: vec![],
            })),
            columns,
        )
    }

    /// A new column for the value of a key over a tree.
    pub(super) fn key_column(&mut self, key: &Scalar, rel: &Rel) -> Column {
        let shown = rel.columns.iter().find(|column| super::derive::plain_column(key) == Some(column.id));
        let name = shown.map_or_else(|| "key".into(), |column| column.name.clone());
        Column { id: self.binder.fresh(), name, ty: key.ty(), source: shown.and_then(|column| column.source) }
    }
}

/// A join under the conditions for the rows that come out of it, which leave so many.
fn filtered(joined: Rel, conditions: &[&Scalar], rows: f64) -> Rel {
    if conditions.is_empty() {
        return joined;
    }
    Rel { rows, ..wrap(joined, conditions.iter().copied().cloned().collect()) }
}

/// `paths` removes the sort if an index gives the order.
fn sort<'a>(input: Rel, keys: impl Iterator<Item = &'a Scalar>) -> Rel {
    let keys = keys.map(|key| SortKey { expr: key.clone(), descending: false, nulls_first: false }).collect();
    let (rows, columns) = (input.rows, input.columns.clone());
    Rel {
        rows,
        ..Rel::new(RelKind::Sort { input: Box::new(input), keys, fetch: None, presorted: 0 }, columns)
    }
}
