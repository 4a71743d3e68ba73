//! What release 0.6 cannot bind in a stored expression or query.
//!
//! Its functions, types and operators are listed, so later ones are noticed without another line here. New syntax, and what is new
//! only for certain types of operands, is named below.

use super::ast::{Expr, ExprKind, Query, TableExpr, TypeName, With};
use super::nodes::Node;
use super::references::reads_ahead;
use super::vocabulary::{Vocabulary, type_called};

const KNOWN: Vocabulary = Vocabulary(include_str!("release_0_6.txt"));
/// Release 0.6 binds these, and refuses every call.
const REFUSED_FUNCTIONS: [&str; 6] = [
    "armor",
    "dearmor",
    "pgp_sym_decrypt",
    "pgp_sym_decrypt_bytea",
    "pgp_sym_encrypt",
    "pgp_sym_encrypt_bytea",
];

/// Of one node, without what it contains.
pub(super) fn is_unknown_to_0_6(node: Node<'_>) -> bool {
    match node {
        Node::Expr(expr) => is_new_expression(expr) || is_new_use_of_row(expr),
        Node::Query(query) => is_new_query(query),
        Node::Table(table) => is_new_source(table),
    }
}

fn is_new_expression(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Cast { ty, .. } => is_new_type(ty),
        ExprKind::Call(call)
            if call.name.last().is_some_and(|name| REFUSED_FUNCTIONS.contains(&name.as_str())) =>
        {
            true
        }
        ExprKind::Call(call) => {
            KNOWN.lacks_function(call) || type_called(call).is_some_and(|ty| KNOWN.lacks_type(ty))
        }
        ExprKind::Unary { op, .. }
        | ExprKind::Binary { op, .. }
        | ExprKind::Quantified { op, .. }
        | ExprKind::QuantifiedQuery { op, .. } => KNOWN.lacks_operator(op),
        _ => false,
    }
}

/// Rows that are ordered by bytes or against a subquery, and the numbered fields of a column of records.
fn is_new_use_of_row(expr: &Expr) -> bool {
    let is_row = |e: &Expr| matches!(e.kind, ExprKind::Row { .. });
    match &expr.kind {
        ExprKind::Binary { op, left, .. } => is_row(left) && op.name.starts_with('~'),
        ExprKind::QuantifiedQuery { expr, op, .. } => is_row(expr) && !matches!(op.name.as_str(), "=" | "<>"),
        ExprKind::Field { expr, name } => {
            !is_row(expr) && name.strip_prefix('f').is_some_and(|number| number.parse::<u16>().is_ok())
        }
        _ => false,
    }
}

fn is_new_query(query: &Query) -> bool {
    let is_new_with =
        |with: &With| reads_ahead(with) || with.ctes.iter().any(|cte| !cte.added_columns().is_empty());
    query.with.as_ref().is_some_and(is_new_with)
        || query.order_by.iter().filter_map(|item| item.using.as_ref()).any(|op| KNOWN.lacks_operator(op))
}

fn is_new_source(table: &TableExpr) -> bool {
    let TableExpr::Function { calls, .. } = table else { return false };
    // COLLATION FOR.
    if matches!(&calls[0].expr.kind, ExprKind::Call(call) if call.name == ["pg_catalog", "pg_collation_for"])
    {
        return true;
    }
    // Only the functions of JSON took a column definition list.
    let is_of_json = |e: &Expr| matches!(&e.kind, ExprKind::Call(call) if call.name.last().is_some_and(|name| name.starts_with("json")));
    calls
        .iter()
        .any(|call| call.column_types.iter().any(|(_, ty)| is_new_type(ty) || !is_of_json(&call.expr)))
}

fn is_new_type(name: &TypeName) -> bool {
    super::types::resolve_type(name).is_ok_and(|ty| KNOWN.lacks_type(ty.id))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_gated(sql: &str) -> bool {
        Node::Query(&crate::parse::view::parse_query(sql).unwrap()).any(is_unknown_to_0_6)
    }

    #[test]
    fn new_forms_of_queries_are_gated() {
        for sql in [
            "with recursive w (n) as (select 1 union select n from w) cycle n set c using p select 1",
            "with recursive a as (table b), b as (select 1) table a",
            "select * from collation for ('a')",
        ] {
            assert!(is_gated(sql), "{sql}");
        }
    }

    #[test]
    fn what_the_release_could_store_is_not_gated() {
        for sql in [
            "select lower(a), a ->> 'k', -b, a::jsonb, a::int[], int4(b), jsonb_set(a, '{k}', '1') from t",
            "select count(*), percentile_cont(0.5) within group (order by b), rank() over () from t",
            "select * from jsonb_to_record('{}') as r (a daterange), generate_series(1, 2) order by 1 using <",
            "select normalize(a), json_extract_path(a, 'k', 'l'), concat(a, b, c), a::mood from t",
        ] {
            assert!(!is_gated(sql), "{sql}");
        }
    }
}
