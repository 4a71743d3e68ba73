//! What release 0.5 cannot bind in a stored expression.
//!
//! Its functions are listed, so a function that is added later is noticed without another line here. New types,
//! operators and overloads of old functions are named below.

use super::ast::{Call, Expr, ExprKind};
use super::vocabulary::{Vocabulary, type_called};
use catalog::TableDescriptor;
use datum::{Datum, EvalContext, TypeId};

const KNOWN: Vocabulary = Vocabulary(include_str!("release_0_5.txt"));

const NEW_TYPES: [TypeId; 2] = [TypeId::JSONB, TypeId::JSONPATH];
/// `||`, `-` and `@>` are not new, but an operand of theirs would have a new type.
const NEW_OPERATORS: [&str; 10] = ["->", "->>", "#>", "#>>", "#-", "?", "?|", "?&", "@?", "@@"];
/// By name and number of arguments.
const NEW_OVERLOADS: [(&str, usize); 2] = [("array_to_json", 2), ("row_to_json", 2)];

/// Of one node, without its operands.
pub(super) fn is_unknown_to_0_5(kind: &ExprKind) -> bool {
    match kind {
        ExprKind::Cast { ty, .. } => super::types::resolve_type(ty).is_ok_and(|ty| is_new_type(ty.id)),
        ExprKind::BitString(_) | ExprKind::ValueFunction { name: "current_time" | "localtime", .. } => true,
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

/// Whether an expression spells an array of several dimensions. `is_of_array`: it gives the value of an array column.
pub(super) fn has_several_dimensions(expr: &Expr, is_of_array: bool, table: &TableDescriptor) -> bool {
    let is_array = |e: &Expr| match &e.kind {
        ExprKind::Array(_) | ExprKind::Slice { .. } => true,
        ExprKind::Cast { ty, .. } => ty.array,
        ExprKind::Column(parts) => {
            table.columns.iter().any(|c| Some(&c.name) == parts.last() && c.sql_type().id.element().is_some())
        }
        _ => false,
    };

    // A literal has no type yet. It counts as an array if the expression has one.
    let (mut has_array, mut has_literal, mut has_syntax) = (is_of_array, false, false);
    expr.walk(&mut |e| {
        has_array |= is_array(e);
        match &e.kind {
            ExprKind::String(text) => {
                let read =
                    datum::text_format::input(TypeId::TEXT_ARRAY.plain(), text, &EvalContext::default());
                has_literal |= matches!(read, Ok(Datum::Array(array)) if array.is_multidimensional());
            }
            ExprKind::Array(items) => has_syntax |= items.iter().any(is_array),
            ExprKind::Subscript { expr, .. } | ExprKind::Slice { expr, .. } => {
                has_syntax |= matches!(expr.kind, ExprKind::Subscript { .. } | ExprKind::Slice { .. })
                    && !expr.is_enclosed;
            }
            _ => {}
        }
    });
    has_syntax || has_array && has_literal
}

fn is_new_type(ty: TypeId) -> bool {
    ty.holds_system_values()
        || ty.holds_range_values()
        || ty.is_time_or_bit_type()
        || NEW_TYPES.contains(&ty.element().unwrap_or(ty))
}

fn is_new_call(call: &Call) -> bool {
    let Some(name) = call.name.last().map(String::as_str) else { return false };
    type_called(call).is_some_and(is_new_type)
        || NEW_OVERLOADS.contains(&(name, call.args.len()))
        || KNOWN.lacks_function(call)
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
        for name in KNOWN.0.split_ascii_whitespace() {
            assert!(!datum::functions::by_name(name).is_empty(), "{name}");
        }
    }
}
