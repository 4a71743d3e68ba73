//! What EXPLAIN (DISTSQL) adds to a node: who computes the operator, and what the cells send for it.

use super::names;
use super::node::{Node, Value};
use crate::plan::{JoinStrategy, Rel, RelKind, Road};
use crate::program::{Chain, Top};

pub(super) const COMPUTED_BY: &str = "Computed By";
const SENT: &str = "Sent by Cells";

/// A hook for `tree`.
pub fn place(road: Road, rel: &Rel, node: &mut Node) {
    if let Some((_, inner)) = looked_up(rel, node) {
        inner.properties.retain(|(name, _)| name != COMPUTED_BY && name != SENT);
        inner.add(COMPUTED_BY, "gateway");
        inner.add(SENT, "stored rows");
    }

    let Some(chain) = Chain::ending_in(rel).filter(|_| road == Road::DataFusion) else {
        node.add(COMPUTED_BY, "gateway");
        if matches!(rel.kind, RelKind::Scan(_)) {
            node.add(SENT, "stored rows");
        }
        return;
    };

    let sent = match chain.top {
        Top::Scan => {
            node.add(COMPUTED_BY, "cells");
            return node.add(SENT, columns(rel));
        }
        Top::First { .. } => format!("first rows of {}", columns(rel)),
        Top::Aggregate(_) => "states of groups".to_owned(),
    };
    node.add(COMPUTED_BY, "cells in parts, then gateway");
    node.add(SENT, sent);

    let mut below = node.children.first_mut();
    while let Some(node) = below {
        node.properties.retain(|(name, _)| name != COMPUTED_BY && name != SENT);
        node.add(COMPUTED_BY, "cells");
        below = node.children.first_mut();
    }
}

/// The inner scan of a join whose look-ups go in batches, with its node. They carry no program.
pub(super) fn looked_up<'r, 'n>(rel: &'r Rel, node: &'n mut Node) -> Option<(&'r Rel, &'n mut Node)> {
    let RelKind::Join(join) = &rel.kind else { return None };
    let RelKind::Scan(scan) = &join.right.kind else { return None };
    let is_batched = join.strategy == JoinStrategy::Lookup && !scan.ordered;
    Some((&join.right, node.children.get_mut(1).filter(|_| is_batched)?))
}

pub(super) fn columns(rel: &Rel) -> Value {
    if rel.columns.is_empty() { "the number of rows".into() } else { Value::List(names(rel)) }
}
