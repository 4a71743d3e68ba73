//! Decides whether two bound expressions are the same one, as GROUP BY, DISTINCT and ORDER BY ask.
//!
//! The comparison is by form: `random()` is the same as `random()`. Two subqueries are the same if they differ only in the
//! identities of the columns that they produce.

use crate::plan::*;
use crate::rules::{calls_volatile, node_scalars_mut};
use crate::scalar::{Scalar, Subquery, SubqueryKind};
use datum::Datum;
use std::collections::HashSet;
use std::mem::discriminant;
use std::ptr;

pub fn same(a: &Scalar, b: &Scalar) -> bool {
    Twins::default().scalars(a, b)
}

/// Whether one computation can serve both calls.
pub(super) fn same_aggregate(a: &AggregateCall, b: &AggregateCall) -> bool {
    aggregate_form(a, b) && a.scalars().zip(b.scalars()).all(|(x, y)| same(x, y) && !calls_volatile(x))
}

fn pairwise<T>(a: &[T], b: &[T], mut alike: impl FnMut(&T, &T) -> bool) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(x, y)| alike(x, y))
}

/// The pairs of columns that have the same place in the two subqueries under comparison.
#[derive(Default)]
struct Twins(HashSet<(usize, usize)>);

impl Twins {
    fn scalars(&mut self, a: &Scalar, b: &Scalar) -> bool {
        let form = match (a, b) {
            (Scalar::Column { index: x, .. }, Scalar::Column { index: y, .. }) => {
                x == y || self.0.contains(&(*x, *y))
            }
            (Scalar::Subquery(x), Scalar::Subquery(y)) => self.subqueries(x, y),
            _ => scalar_form(a, b),
        };
        form && pairwise(&a.children(), &b.children(), |x, y| self.scalars(x, y))
    }

    fn subqueries(&mut self, a: &Subquery, b: &Subquery) -> bool {
        use SubqueryKind::Quantified;
        let form = match (&a.kind, &b.kind) {
            (
                Quantified { all: x, negated: m, tests: f, .. },
                Quantified { all: y, negated: n, tests: g, .. },
            ) => x == y && m == n && pairwise(f, g, |f, g| ptr::eq(*f, *g)),
            (x, y) => discriminant(x) == discriminant(y),
        };
        form && (a.id == b.id || self.trees(&mut a.rel.clone(), &mut b.rel.clone()))
    }

    fn trees(&mut self, a: &mut Rel, b: &mut Rel) -> bool {
        if a.columns.len() != b.columns.len() || !operator_form(&a.kind, &b.kind) {
            return false;
        }

        let alike = a.inputs_mut().into_iter().zip(b.inputs_mut()).all(|(x, y)| self.trees(x, y))
            && pairwise(&node_scalars_mut(a), &node_scalars_mut(b), |x, y| self.scalars(x, y));
        self.0.extend(a.columns.iter().zip(&b.columns).map(|(x, y)| (x.id, y.id)));
        alike
    }
}

/// Equal values may still differ: `1.0` and `1.00`, or a day and 24 hours.
pub(crate) fn identical(a: &Datum, b: &Datum) -> bool {
    let (mut x, mut y) = (Vec::new(), Vec::new());
    datum::value_format::encode(&mut x, a);
    datum::value_format::encode(&mut y, b);
    x == y
}

/// Compares two expressions without their children.
fn scalar_form(a: &Scalar, b: &Scalar) -> bool {
    use Scalar as S;
    match (a, b) {
        (S::Const { value: x, ty: t }, S::Const { value: y, ty: u }) => t == u && identical(x, y),
        (S::Placeholder { index: x, .. }, S::Placeholder { index: y, .. })
        | (S::Param { index: x, .. }, S::Param { index: y, .. })
        | (S::Field { index: x, .. }, S::Field { index: y, .. })
        | (S::Slot { index: x, .. }, S::Slot { index: y, .. }) => x == y,
        (S::Call { function: f, spread: x, .. }, S::Call { function: g, spread: y, .. }) => {
            ptr::eq(*f, *g) && x == y
        }
        (S::Routine { callee: f, ty: t, .. }, S::Routine { callee: g, ty: u, .. }) => {
            f.routine.id == g.routine.id && t == u
        }
        (S::Pure { routine: f, ty: t, .. }, S::Pure { routine: g, ty: u, .. }) => {
            f.fingerprint == g.fingerprint && t == u
        }
        (S::Operator { operator: f, .. }, S::Operator { operator: g, .. }) => ptr::eq(*f, *g),
        (S::IsNull { negated: x, .. }, S::IsNull { negated: y, .. })
        | (S::IsDistinct { negated: x, .. }, S::IsDistinct { negated: y, .. })
        | (S::MinMax { greatest: x, .. }, S::MinMax { greatest: y, .. }) => x == y,
        (S::IsBool { value: v, negated: x, .. }, S::IsBool { value: w, negated: y, .. }) => v == w && x == y,
        (S::InList { operator: f, all: x, .. }, S::InList { operator: g, all: y, .. })
        | (S::Quantified { operator: f, all: x, .. }, S::Quantified { operator: g, all: y, .. }) => {
            ptr::eq(*f, *g) && x == y
        }

        (S::RowCompare { comparison: x, .. }, S::RowCompare { comparison: y, .. }) => x == y,
        (S::WholeRow { row_type: x, .. }, S::WholeRow { row_type: y, .. }) => x == y,
        (
            S::Cast { .. }
            | S::Relabel { .. }
            | S::CastViaText { .. }
            | S::CastArray { .. }
            | S::Typmod { .. }
            | S::Checked { .. }
            | S::And(_)
            | S::Or(_)
            | S::Not(_)
            | S::Case { .. }
            | S::Let { .. }
            | S::Operand { .. }
            | S::Coalesce { .. }
            | S::Array { .. }
            | S::Subscript { .. }
            | S::Row(_)
            | S::NullIf { .. },
            _,
        ) => discriminant(a) == discriminant(b) && a.ty() == b.ty(),
        _ => false,
    }
}

/// Compares two operators, as the binder makes them, without their inputs and expressions.
fn operator_form(a: &RelKind, b: &RelKind) -> bool {
    use RelKind as R;
    match (a, b) {
        (R::Scan(x), R::Scan(y)) => x.table.id == y.table.id && x.lock == y.lock,
        (R::VirtualScan(x), R::VirtualScan(y)) => x.schema == y.schema && x.name == y.name,
        (R::CteScan { cte: x, .. }, R::CteScan { cte: y, .. }) => x == y,
        (R::TableFunction { calls: x, .. }, R::TableFunction { calls: y, .. }) => pairwise(x, y, set_form),
        (R::ProjectSet { exprs: x, .. }, R::ProjectSet { exprs: y, .. }) => {
            pairwise(x, y, |x, y| match (x, y) {
                (ProjectItem::Set(x), ProjectItem::Set(y)) => set_form(x, y),
                _ => discriminant(x) == discriminant(y),
            })
        }
        (R::Join(x), R::Join(y)) => x.kind == y.kind,
        (R::Aggregate(x), R::Aggregate(y)) => {
            x.sets == y.sets && pairwise(&x.calls, &y.calls, aggregate_form)
        }
        (R::Window(x), R::Window(y)) => {
            order_form(&x.order, &y.order) && pairwise(&x.calls, &y.calls, window_form)
        }
        (R::Sort { keys: x, .. }, R::Sort { keys: y, .. }) => order_form(x, y),
        (R::Limit { limit: x, ties: s, .. }, R::Limit { limit: y, ties: t, .. }) => {
            x.is_some() == y.is_some() && order_form(s, t)
        }
        (R::SetOp { op: f, all: x, .. }, R::SetOp { op: g, all: y, .. }) => f == g && x == y,
        (
            R::Values(_) | R::Filter { .. } | R::Project { .. } | R::Distinct { .. } | R::DistinctOn { .. },
            _,
        ) => discriminant(a) == discriminant(b),
        _ => false,
    }
}

fn order_form(a: &[SortKey], b: &[SortKey]) -> bool {
    pairwise(a, b, |x, y| x.descending == y.descending && x.nulls_first == y.nulls_first)
}

fn set_form(a: &SetCall, b: &SetCall) -> bool {
    match (a.function, b.function) {
        (SetFunction::Table(f), SetFunction::Table(g)) => ptr::eq(f, g) && a.args.len() == b.args.len(),
        (f, g) => discriminant(&f) == discriminant(&g),
    }
}

fn aggregate_form(a: &AggregateCall, b: &AggregateCall) -> bool {
    let function = match (&a.function, &b.function) {
        (AggregateFunction::Registered(f), AggregateFunction::Registered(g)) => ptr::eq(*f, *g),
        (AggregateFunction::Own(f), AggregateFunction::Own(g)) => f.id == g.id && a.ty == b.ty,
        (AggregateFunction::Grouping(x), AggregateFunction::Grouping(y)) => x == y,
        _ => false,
    };
    function
        && a.distinct == b.distinct
        && a.filter.is_some() == b.filter.is_some()
        && order_form(&a.order_by, &b.order_by)
}

fn window_form(a: &WindowCall, b: &WindowCall) -> bool {
    let function = match (&a.function, &b.function) {
        (WindowFunction::Window(f), WindowFunction::Window(g)) => ptr::eq(*f, *g),
        (WindowFunction::Aggregate(f), WindowFunction::Aggregate(g)) => ptr::eq(*f, *g),
        (WindowFunction::Own(f), WindowFunction::Own(g)) => f.id == g.id && a.ty == b.ty,
        _ => false,
    };
    let frame = |f: &WindowFrame| (f.units, f.exclude, discriminant(&f.start), discriminant(&f.end));
    function && a.filter.is_some() == b.filter.is_some() && frame(&a.frame) == frame(&b.frame)
}

/// Whether one computation can serve two calls of window functions, each with its partitioning and order.
pub(super) fn same_window(
    a: (&WindowCall, &[Scalar], &[SortKey]),
    b: (&WindowCall, &[Scalar], &[SortKey]),
) -> bool {
    let operator = |(call, partition, order): (&WindowCall, &[Scalar], &[SortKey])| {
        let (partition, order) = (partition.to_vec(), order.to_vec());
        let window = WindowRel {
            input: Rel::one_row(),
            partition,
            order,
            calls: vec![call.clone()],
            is_sorted: false,
        };
        Rel::new(RelKind::Window(Box::new(window)), vec![])
    };
    window_form(a.0, b.0)
        && !a.0.args.iter().chain(&a.0.filter).any(calls_volatile)
        && Twins::default().trees(&mut operator(a), &mut operator(b))
}
