//! Refuses the uses of `xmin` that take it for a transaction's number.
//!
//! In PostgreSQL, `xmin::text::bigint > $1` finds the rows that were written since an earlier run. Here `xmin` has no order
//! (`bind::xmin`), so such a query would silently miss rows.
//!
//! Every number or text that is computed from an `xmin` counts as one, through all operators and common table expressions of the
//! statement. A value that leaves the statement, for the client, a table or a routine's variable, is an ordinary number.

use super::{for_each_rel_mut, node_scalars_mut};
use crate::bind::Binder;
use crate::bind::steps::{Part, returning};
use crate::error::{PlanError, Result};
use crate::plan::{AggregateCall, Column, PlanKind, ProjectItem, Rel, RelKind, SortKey, WindowFunction};
use crate::scalar::{Scalar, SubqueryKind};
use datum::{Aggregate, Operator, SqlType, TypeId};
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

/// A truth value tells nothing of an order, and a row or a document has other parts too.
fn can_hold_xmin(ty: SqlType) -> bool {
    let ty = ty.id.innermost();
    matches!(ty.category(), 'N' | 'S') || matches!(ty, TypeId::XID | TypeId::XID8)
}

fn is_order(operator: &Operator) -> bool {
    matches!(operator.name, "<" | "<=" | ">" | ">=")
}

fn is_among(function: Option<&Aggregate>, names: &[&str]) -> bool {
    function.is_some_and(|own| names.contains(&own.name))
}

fn aggregate_of(function: &WindowFunction) -> Option<&'static Aggregate> {
    if let WindowFunction::Aggregate(own) = function { Some(*own) } else { None }
}

/// The body of a `Let` with the value in the place of its operand.
fn opened(value: &Scalar, body: &Scalar) -> Scalar {
    let mut body = body.clone();
    body.transform(&mut |part| {
        if matches!(part, Scalar::Operand { .. }) {
            *part = value.clone();
        }
    });
    body
}

/// The places of a statement that hold a value which is computed from an `xmin`.
#[derive(Default)]
struct Xmins {
    columns: HashSet<usize>,
    /// The numbers of common table expressions and recursions, each with a position in its rows.
    shared: HashSet<(usize, usize)>,
}

impl Xmins {
    fn includes(&self, expr: &Scalar) -> bool {
        can_hold_xmin(expr.ty())
            && match expr {
                Scalar::Column { index, .. } => self.columns.contains(index),
                Scalar::Subquery(sub) => self.is_column_of(&sub.rel, 0),
                Scalar::Let { value, body } if self.includes(value) => self.includes(&opened(value, body)),
                _ => expr.columns_of_xmin().is_some() || self.includes_any(expr.children()),
            }
    }

    fn includes_any<'s>(&self, exprs: impl IntoIterator<Item = &'s Scalar>) -> bool {
        exprs.into_iter().any(|expr| self.includes(expr))
    }

    fn is_column_of(&self, rel: &Rel, at: usize) -> bool {
        rel.columns.get(at).is_some_and(|column| self.columns.contains(&column.id))
    }

    /// Whether an operator makes its column at this position from an `xmin`. Columns that it passes on keep their identities.
    fn is_made_by(&self, rel: &Rel, at: usize) -> bool {
        let is_result = |function: Option<&Aggregate>, args: &[Scalar]| {
            !is_among(function, &["count"]) && self.includes_any(args)
        };
        match &rel.kind {
            RelKind::Values(rows) => self.includes_any(rows.iter().filter_map(|row| row.get(at))),
            RelKind::Project { exprs, .. } => self.includes_any(exprs.get(at)),
            RelKind::ProjectSet { exprs, .. } => exprs.get(at).is_some_and(|item| match item {
                ProjectItem::Scalar(expr) => self.includes(expr),
                ProjectItem::Set(call) => self.includes_any(&call.args),
            }),
            RelKind::TableFunction { calls, .. } => {
                let mut makers = calls.iter().flat_map(|call| std::iter::repeat_n(call, call.types.len()));
                makers.nth(at).is_some_and(|call| self.includes_any(&call.args))
            }

            RelKind::Aggregate(own) => match at.checked_sub(own.groups.len()) {
                None => self.includes(&own.groups[at]),
                Some(at) => {
                    own.calls.get(at).is_some_and(|call| is_result(call.function.registered(), &call.args))
                }
            },
            RelKind::Window(own) => at
                .checked_sub(own.input.columns.len())
                .and_then(|at| own.calls.get(at))
                .is_some_and(|call| is_result(aggregate_of(&call.function), &call.args)),

            RelKind::SetOp { .. } | RelKind::Recursive { .. } => {
                rel.inputs().into_iter().any(|input| self.is_column_of(input, at))
            }
            RelKind::WorkingTable { number } => self.shared.contains(&(*number, at)),
            RelKind::CteScan { cte, fetch } => {
                fetch.get(at).is_some_and(|at| self.shared.contains(&(*cte, *at)))
            }
            _ => false,
        }
    }

    /// Adds the columns of a tree, which may be that of a common table expression.
    fn follow(&mut self, tree: &mut Rel, cte: Option<usize>) {
        for_each_rel_mut(tree, &mut |rel| {
            for (at, column) in rel.columns.iter().enumerate() {
                if can_hold_xmin(column.ty) && self.is_made_by(rel, at) {
                    self.columns.insert(column.id);
                }
            }
            if let RelKind::Recursive { number, .. } = rel.kind {
                self.share(rel, number);
            }
        });
        if let Some(cte) = cte {
            self.share(tree, cte);
        }
    }

    fn share(&mut self, rel: &Rel, number: usize) {
        let positions: Vec<usize> = (0..rel.columns.len()).filter(|at| self.is_column_of(rel, *at)).collect();
        self.shared.extend(positions.into_iter().map(|at| (number, at)));
    }

    /// Looks at the top of an expression.
    fn is_misused_by(&self, expr: &Scalar) -> bool {
        let has_xmin = || self.includes_any(expr.children());
        let is_own_number = |part: &Scalar| matches!(part, Scalar::Call { function, .. } if OWN_NUMBERS.contains(&function.name));
        match expr {
            Scalar::Operator { operator, .. }
            | Scalar::InList { operator, .. }
            | Scalar::Quantified { operator, .. }
            | Scalar::MinMax { less: operator, .. } => {
                has_xmin() && (is_order(operator) || expr.any(&mut |part| is_own_number(part)))
            }
            Scalar::RowCompare { strict, .. } => strict.iter().copied().any(is_order) && has_xmin(),
            Scalar::Subquery(sub) => matches!(&sub.kind, SubqueryKind::Quantified { tests, left, right, .. }
                if tests.iter().copied().any(is_order) && self.includes_any(left.iter().chain(right))),
            Scalar::Call { function, .. } => OF_TRANSACTIONS.contains(&function.name) && has_xmin(),
            Scalar::Let { value, body } => {
                self.includes(value) && opened(value, body).any(&mut |part| self.is_misused_by(part))
            }
            _ => false,
        }
    }

    fn is_ordered_by(&self, rel: &Rel) -> bool {
        let has_key = |keys: &[SortKey]| self.includes_any(keys.iter().map(|key| &key.expr));
        let is_extreme = |function: Option<&Aggregate>, args: &[Scalar]| {
            is_among(function, &["min", "max"]) && self.includes_any(args)
        };
        let sorts = |call: &AggregateCall| {
            is_extreme(call.function.registered(), &call.args) || !call.distinct && has_key(&call.order_by)
        };
        match &rel.kind {
            RelKind::Sort { keys, .. } => has_key(keys),
            RelKind::Aggregate(own) => own.calls.iter().any(sorts),
            RelKind::Window(own) => {
                has_key(&own.order)
                    || own.calls.iter().any(|call| is_extreme(aggregate_of(&call.function), &call.args))
            }
            _ => false,
        }
    }
}

/// The expressions of a write as a tree. They name the written row by positions, which must not be taken for identities.
fn as_tree<'s>(exprs: impl IntoIterator<Item = &'s Scalar>, columns: Vec<Column>) -> Rel {
    let mut row: Vec<Scalar> = exprs.into_iter().cloned().collect();
    for expr in &mut row {
        expr.transform(&mut |part| {
            if let Scalar::Column { ty, .. } = *part {
                *part = Scalar::null(ty);
            }
        });
    }
    Rel::new(RelKind::Values(vec![row]), columns)
}

/// Copies of all trees of a statement, each with the common table expression that it fills.
fn trees(binder: &Binder<'_>, statement: &PlanKind) -> Vec<(Rel, Option<usize>)> {
    let ctes = binder.ctes.iter().enumerate();
    let mut trees: Vec<_> = ctes.filter_map(|(cte, entry)| Some((entry.rel.clone()?, Some(cte)))).collect();

    let writes = binder.declared.parts.iter().filter_map(|part| match part {
        Part::Write(cte, write) => Some((write, Some(*cte))),
        Part::Action(write) => Some((write, None)),
        Part::Query(_) | Part::Matches(_) => None,
    });
    for (kind, cte) in writes.chain([(statement, None)]) {
        trees.extend(kind.source().map(|source| (source.clone(), None)));
        trees.push((as_tree(kind.own_scalars(), Vec::new()), None));
        trees.extend(
            returning(kind)
                .filter(|_| cte.is_some())
                .map(|own| (as_tree(&own.exprs, own.columns.clone()), cte)),
        );
    }
    trees
}

/// # Errors
/// `FeatureNotSupported`.
pub(super) fn check(binder: &Binder<'_>, statement: &PlanKind) -> Result<()> {
    let (mut trees, mut xmins) = (trees(binder, statement), Xmins::default());

    // A recursion or a correlated subquery reads columns that a pass meets only later. Each further pass adds one at least.
    let mut known = None;
    while known != Some(xmins.columns.len()) {
        known = Some(xmins.columns.len());
        trees.iter_mut().for_each(|(tree, cte)| xmins.follow(tree, *cte));
    }

    let mut is_misused = false;
    for (tree, _) in &mut trees {
        for_each_rel_mut(tree, &mut |rel| {
            is_misused |= xmins.is_ordered_by(rel)
                || node_scalars_mut(rel).iter().any(|expr| expr.any(&mut |part| xmins.is_misused_by(part)));
        });
    }
    if !is_misused {
        return Ok(());
    }

    let hint = "Compare xmin only for equality with an earlier xmin. To find new rows, use a change stream or a timestamp column.";
    Err(PlanError::not_supported("system column \"xmin\" as the number of a transaction").with_hint(hint))
}
