//! What EXPLAIN (DISTSQL) adds to a node: who computes the operator, and what the cells send for it.

use super::names;
use super::node::{Node, Value};
use crate::plan::{Rel, RelKind, Road};
use crate::program::{Chain, Top};

pub(super) const COMPUTED_BY: &str = "Computed By";
const SENT: &str = "Sent by Cells";

/// A hook for `tree`.
pub fn place(road: Road, rel: &Rel, node: &mut Node) {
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

pub(super) fn columns(rel: &Rel) -> Value {
    if rel.columns.is_empty() { "the number of rows".into() } else { Value::List(names(rel)) }
}
