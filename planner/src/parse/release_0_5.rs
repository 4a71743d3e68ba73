//! What release 0.5 cannot bind in a stored expression.
//!
//! Its functions are listed, so a function that is added later is noticed without another line here. New types,
//! operators and overloads of old functions are named below.

use super::ast::{Call, ExprKind};
use datum::TypeId;

static FUNCTIONS: &str = include_str!("release_0_5.txt");

const NEW_TYPES: [TypeId; 2] = [TypeId::JSONB, TypeId::JSONPATH];
/// `||`, `-` and `@>` are not new, but an operand of theirs would have a new type.
const NEW_OPERATORS: [&str; 10] = ["->", "->>", "#>", "#>>", "#-", "?", "?|", "?&", "@?", "@@"];
/// By name and number of arguments.
const NEW_OVERLOADS: [(&str, usize); 2] = [("array_to_json", 2), ("row_to_json", 2)];

/// Of one node, without its operands.
pub(super) fn is_unknown_to_0_5(kind: &ExprKind) -> bool {
    match kind {
        ExprKind::Cast { ty, .. } => super::types::resolve_type(ty).is_ok_and(|ty| is_new_type(ty.id)),
        ExprKind::Call(call) => is_new_call(call),
        ExprKind::Collate { collation, .. } => !collation
            .last()
            .is_some_and(|name| matches!(name.as_str(), "default" | "C" | "POSIX" | "ucs_basic")),
        ExprKind::Binary { op, .. } | ExprKind::Quantified { op, .. } => {
            NEW_OPERATORS.contains(&op.name.as_str())
        }
        _ => false,
    }
}

fn is_new_type(ty: TypeId) -> bool {
    ty.holds_range_values() || NEW_TYPES.contains(&ty.element().unwrap_or(ty))
}

fn is_new_call(call: &Call) -> bool {
    let Some(name) = call.name.last().map(String::as_str) else { return false };
    let is_listed = || FUNCTIONS.split_ascii_whitespace().any(|known| known == name);
    let is_cast = datum::types::TYPES.iter().any(|ty| ty.name == name && is_new_type(ty.id));
    is_cast
        || NEW_OVERLOADS.contains(&(name, call.args.len()))
        || !datum::functions::by_name(name).is_empty() && !is_listed()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_gated(sql: &str) -> bool {
        is_unknown_to_0_5(&crate::parse::parse_expr(sql).unwrap().kind)
    }

    #[test]
    fn new_types_functions_and_operators_are_gated() {
        for sql in
            ["a::jsonb", "a::jsonpath[]", "jsonb(a)", "a ->> 'k'", "json_typeof(a)", "row_to_json(a, true)"]
        {
            assert!(is_gated(sql), "{sql}");
        }
        for sql in ["a::json", "a || b", "lower(a)", "int4(a)", "row_to_json(a)", "json_build_object()"] {
            assert!(!is_gated(sql), "{sql}");
        }
    }

    #[test]
    fn each_listed_function_still_exists() {
        for name in FUNCTIONS.split_ascii_whitespace() {
            assert!(!datum::functions::by_name(name).is_empty(), "{name}");
        }
    }
}
