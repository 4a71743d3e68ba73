//! Refuses the uses of `xmin` that take it for a transaction's number.
//!
//! In PostgreSQL, `xmin::text::bigint > $1` finds the rows that were written since an earlier run. Here `xmin` has no order
//! (`bind::xmin`), so such a query would silently miss rows.

use super::{for_each_rel_mut, node_scalars_mut};
use crate::error::{PlanError, Result};
use crate::plan::{AggregateCall, Rel, RelKind};
use crate::scalar::Scalar;
use std::collections::HashSet;

const OF_TRANSACTIONS: [&str; 6] = [
    "age",
    "pg_xact_commit_timestamp",
    "pg_xact_status",
    "txid_status",
    "pg_visible_in_snapshot",
    "txid_visible_in_snapshot",
];
const OWN_NUMBERS: [&str; 4] =
    ["txid_current", "txid_current_if_assigned", "pg_current_xact_id", "pg_current_xact_id_if_assigned"];

/// The columns of a tree that hold an `xmin`, as whatever type.
#[derive(Default)]
struct Xmins(HashSet<usize>);

impl Xmins {
    fn includes(&self, expr: &Scalar) -> bool {
        match expr {
            Scalar::Column { index, .. } => self.0.contains(index),
            Scalar::Cast { arg, .. }
            | Scalar::CastViaText { arg, .. }
            | Scalar::Relabel { arg, .. }
            | Scalar::Typmod { arg, .. } => self.includes(arg),
            _ => expr.columns_of_xmin().is_some(),
        }
    }

    fn is_misused_by(&self, expr: &Scalar) -> bool {
        let has_xmin = |args: &[Scalar]| args.iter().any(|arg| self.includes(arg));
        let is_own_number = |part: &Scalar| matches!(part, Scalar::Call { function, .. } if OWN_NUMBERS.contains(&function.name));
        match expr {
            Scalar::Operator { operator, args, .. } if has_xmin(args) => {
                matches!(operator.name, "<" | "<=" | ">" | ">=") || expr.any(&mut |part| is_own_number(part))
            }
            Scalar::Call { function, args, .. } => OF_TRANSACTIONS.contains(&function.name) && has_xmin(args),
            _ => false,
        }
    }

    fn is_ordered_by(&self, rel: &Rel) -> bool {
        let is_extreme = |call: &AggregateCall| {
            call.function.registered().is_some_and(|own| matches!(own.name, "min" | "max"))
                && call.args.iter().any(|arg| self.includes(arg))
        };
        match &rel.kind {
            RelKind::Sort { keys, .. } => keys.iter().any(|key| self.includes(&key.expr)),
            RelKind::Aggregate(aggregate) => aggregate.calls.iter().any(is_extreme),
            _ => false,
        }
    }
}

/// # Errors
/// `FeatureNotSupported`.
pub(super) fn check(tree: &mut Rel) -> Result<()> {
    let (mut xmins, mut is_misused) = (Xmins::default(), false);
    for_each_rel_mut(tree, &mut |rel| {
        if let RelKind::Project { exprs, .. } = &rel.kind {
            let found = rel.columns.iter().zip(exprs).filter(|(_, expr)| xmins.includes(expr));
            let ids: Vec<usize> = found.map(|(column, _)| column.id).collect();
            xmins.0.extend(ids);
        }
        is_misused |= xmins.is_ordered_by(rel)
            || node_scalars_mut(rel).iter().any(|expr| expr.any(&mut |part| xmins.is_misused_by(part)));
    });
    if !is_misused {
        return Ok(());
    }

    let hint = "Compare xmin only for equality with an earlier xmin. To find new rows, use a change stream or a timestamp column.";
    Err(PlanError::not_supported("system column \"xmin\" as the number of a transaction").with_hint(hint))
}
