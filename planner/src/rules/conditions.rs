//! The order in which the conditions of a filter are tried, and where that ends.
//!
//! PostgreSQL tries the cheaper ones first, and stops at the first that is not true. It promises neither, but queries rely on both,
//! as `10 / a > 1 AND a <> 0` does. Here a condition moves ahead only if it can raise no error itself. So no query that works as
//! written begins to fail, and no error tells of a row that a view or a policy hides.

use super::split_or::{cannot_fail, conjuncts, widens};
use super::{is_volatile, used_by};
use crate::bind::collate::{collate_clause, keyed_value};
use crate::scalar::Scalar;
use datum::TypeId;

/// Functions that take any one string.
const STRING_FUNCTIONS: [&str; 7] = ["lower", "upper", "length", "char_length", "btrim", "ltrim", "rtrim"];
/// Operators that take any jsonb.
const JSONB_OPERATORS: [&str; 9] = ["->", "->>", "#>", "#>>", "?", "?|", "?&", "@>", "<@"];
/// Operators that an index can serve.
const ARRAY_SEARCHES: [&str; 3] = ["@>", "<@", "&&"];
const PATTERN_SEARCHES: [&str; 5] = ["~~", "~~*", "~", "~*", "^@"];

/// Whether one node, without its operands, has a value for all operands of a usual size.
fn is_total(node: &Scalar) -> bool {
    let children = node.children();
    let all_are = |ty: TypeId| children.iter().all(|child| child.ty().id == ty);
    // Comparing these depends on their elements' types.
    let has_parts = |value: &&Scalar| value.ty().id.is_row() || value.ty().id.element().is_some();
    let compares = |name: &str| matches!(name, "=" | "<>" | "<" | "<=" | ">" | ">=");

    match node {
        Scalar::Const { .. } | Scalar::Column { .. } | Scalar::Outer { .. } => true,
        Scalar::Param { .. } | Scalar::Slot { .. } | Scalar::Operand { .. } => true,
        Scalar::And(_) | Scalar::Or(_) | Scalar::Not(_) | Scalar::IsNull { .. } | Scalar::IsBool { .. } => {
            true
        }
        Scalar::Case { .. } | Scalar::Coalesce { .. } | Scalar::Let { .. } | Scalar::Relabel { .. } => true,
        Scalar::Row(_) | Scalar::WholeRow { .. } | Scalar::Field { .. } | Scalar::Subscript { .. } => true,
        Scalar::Cast { cast, ty, .. } => ty.typmod < 0 && widens(cast.from, cast.to),
        Scalar::Quantified { operator, .. } => compares(operator.name) && !has_parts(&children[0]),
        Scalar::InList { operator, .. }
        | Scalar::IsDistinct { equal: operator, .. }
        | Scalar::NullIf { equal: operator, .. }
        | Scalar::MinMax { less: operator, .. } => compares(operator.name) && !children.iter().any(has_parts),
        Scalar::RowCompare { equal, strict, .. } => {
            equal.iter().chain(strict).all(|operator| compares(operator.name))
                && !children.iter().any(has_parts)
        }
        Scalar::Operator { operator, .. } => match operator.name {
            name if compares(name) => !children.iter().any(has_parts),
            "+" | "-" | "*" => all_are(TypeId::NUMERIC),
            "||" => all_are(TypeId::TEXT),
            name if JSONB_OPERATORS.contains(&name) => operator.left == Some(TypeId::JSONB),
            _ => cannot_fail(node),
        },
        Scalar::Call { function, .. } => {
            STRING_FUNCTIONS.contains(&function.name) && all_are(TypeId::TEXT)
                || keyed_value(node).is_some()
                || collate_clause(node).is_some()
        }
        _ => false,
    }
}

/// Whether an expression may raise an error, or have an effect, for some rows and not for others.
pub fn fails_by_row(scalar: &Scalar) -> bool {
    scalar.any(&mut |part| !is_total(part) && (is_volatile(part) || !used_by(part).is_empty()))
}

/// As `fails_by_row`, but a search for a fixed pattern or array does not count, because only that operand can make it fail.
pub(super) fn fails_by_value(scalar: &Scalar) -> bool {
    scalar.any(&mut |part| {
        !is_total(part) && (is_volatile(part) || !used_by(part).is_empty() && !is_fixed_search(part))
    })
}

fn is_fixed_search(node: &Scalar) -> bool {
    let is_search = match node {
        Scalar::Operator { operator, .. } if operator.left == Some(TypeId::ANYARRAY) => {
            ARRAY_SEARCHES.contains(&operator.name)
        }
        Scalar::Operator { operator, .. } => {
            operator.right == TypeId::TEXT && PATTERN_SEARCHES.contains(&operator.name)
        }
        Scalar::Call { function, .. } => function.name == "starts_with",
        _ => false,
    };
    is_search && node.children().last().is_some_and(|operand| used_by(operand).is_empty())
}

/// The calls that PostgreSQL counts for an expression.
fn cost(scalar: &Scalar) -> usize {
    let own = match scalar {
        Scalar::Call { .. } if keyed_value(scalar).is_some() => 0,
        Scalar::Call { .. } | Scalar::Operator { .. } | Scalar::Cast { .. } | Scalar::Typmod { .. } => 1,
        Scalar::Pure { routine, .. } => routine.cost,
        Scalar::Routine { callee, .. } => callee.descriptor().cost.min(1e6) as usize,
        Scalar::IsDistinct { .. } | Scalar::NullIf { .. } | Scalar::MinMax { .. } => 1,
        Scalar::RowCompare { left, .. } => left.len(),
        Scalar::CastViaText { arg, .. } if arg.as_const().is_some() => 0,
        Scalar::CastViaText { .. } | Scalar::Quantified { .. } => 2,
        // A long list of constants is hashed.
        Scalar::InList { list, .. } => (list.len() / 2).min(2),
        _ => 0,
    };
    own + scalar.children().into_iter().map(cost).sum::<usize>()
}

/// Moves each condition that cannot fail ahead of the first costlier one that can.
pub(super) fn cheap_first(conditions: &mut Vec<Scalar>) {
    if conditions.len() < 2 {
        return;
    }

    // For each place, the highest cost up to it among the conditions that can fail.
    let mut highest: Vec<usize> = Vec::with_capacity(conditions.len());
    let mut placed = Vec::with_capacity(conditions.len());
    for (own_place, condition) in std::mem::take(conditions).into_iter().enumerate() {
        let (cost, before) = (cost(&condition), highest.last().copied().unwrap_or(0));
        let can_fail = fails_by_row(&condition);
        let may_move = cost < before && !condition.any(&mut |part| !is_total(part));
        let place = if may_move { highest.partition_point(|highest| *highest <= cost) } else { own_place };
        highest.push(if can_fail { before.max(cost) } else { before });
        placed.push(((place, !may_move), condition));
    }
    placed.sort_by_key(|(place, _)| *place);
    conditions.extend(placed.into_iter().map(|(_, condition)| condition));
}

/// A condition that passes the same rows, but tries nothing that can fail once a part has been NULL. AND itself goes on after NULL.
pub fn stopping_at_null(condition: &Scalar) -> Scalar {
    let parts = conjuncts(condition);
    let Some(last @ 1..) = parts.iter().rposition(|part| fails_by_row(part)) else {
        return condition.clone();
    };

    let decided = |(place, part): (usize, &Scalar)| match place < last {
        true => Scalar::IsBool { arg: Box::new(part.clone()), value: Some(true), negated: false },
        false => part.clone(),
    };
    Scalar::And(parts.into_iter().enumerate().map(decided).collect())
}
