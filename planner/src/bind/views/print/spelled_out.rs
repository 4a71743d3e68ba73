//! Forms that PostgreSQL keeps, and so prints, as the comparisons that they mean.

use crate::parse::ast::{Expr, ExprKind, OperatorName};

fn comparison(left: &Expr, op: &str, right: &Expr) -> Expr {
    let (op, left, right) = (OperatorName::plain(op), Box::new(left.clone()), Box::new(right.clone()));
    Expr::new(0, ExprKind::Binary { op, left, right })
}

pub(super) fn between(value: &Expr, [low, high]: [&Expr; 2], negated: bool, symmetric: bool) -> Expr {
    let within = |low: &Expr, high: &Expr| {
        let kind = match negated {
            true => ExprKind::Or(vec![comparison(value, "<", low), comparison(value, ">", high)]),
            false => ExprKind::And(vec![comparison(value, ">=", low), comparison(value, "<=", high)]),
        };
        Expr::new(0, kind)
    };
    if !symmetric {
        return within(low, high);
    }
    let both = vec![within(low, high), within(high, low)];
    Expr::new(0, if negated { ExprKind::And(both) } else { ExprKind::Or(both) })
}

/// `=` and `<>` of two rows that list their fields. `is_row` says whether the binder makes a row of fields out of an expression.
pub(super) fn field_by_field(
    left: &Expr,
    op: &str,
    right: &Expr,
    mut is_row: impl FnMut(&Expr) -> bool,
) -> Option<Expr> {
    let (ExprKind::Row { items: left, .. }, ExprKind::Row { items: right, .. }) = (&left.kind, &right.kind)
    else {
        return None;
    };
    // Such a field stands for several, or is compared otherwise once it is alone.
    let must_stay = |field: &Expr| match &field.kind {
        ExprKind::Field { name, .. } if name == "*" => true,
        other => matches!(other, ExprKind::Star(_)) || is_row(field),
    };
    if left.len() < 2 || left.iter().chain(right).any(must_stay) {
        return None;
    }

    let parts: Vec<Expr> = left.iter().zip(right).map(|(l, r)| comparison(l, op, r)).collect();
    match op {
        "=" => Some(Expr::new(0, ExprKind::And(parts))),
        "<>" => Some(Expr::new(0, ExprKind::Or(parts))),
        _ => None,
    }
}

/// IN with a comparison for each item that names a column. The `fixed` ones stay a list if there are several.
pub(super) fn one_by_one(value: &Expr, fixed: Vec<Expr>, varying: &[&Expr], negated: bool) -> Expr {
    let op = if negated { "<>" } else { "=" };
    let mut parts: Vec<Expr> = varying.iter().map(|item| comparison(value, op, item)).collect();
    if fixed.len() > 1 {
        parts.insert(
            0,
            Expr::new(0, ExprKind::InList { expr: Box::new(value.clone()), list: fixed, negated }),
        );
    } else if let Some(only) = fixed.first() {
        let place = varying.iter().take_while(|item| item.at < only.at).count();
        parts.insert(place, comparison(value, op, only));
    }

    match <[Expr; 1]>::try_from(parts) {
        Ok([only]) => only,
        Err(parts) => Expr::new(0, if negated { ExprKind::And(parts) } else { ExprKind::Or(parts) }),
    }
}
