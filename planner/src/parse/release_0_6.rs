//! What release 0.6 cannot bind in a stored expression or query.
//!
//! Its functions, types and operators are listed, so later ones are noticed without another line here. New syntax, and what is new
//! only for certain types of operands, is named below.

use super::ast::{Expr, ExprKind, TableExpr, With};
use super::lexer::{Tok, tokenize};
use super::nodes::Node;
use super::references::reads_ahead;
use super::vocabulary::{Vocabulary, calls_one_of};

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
    let is_new_syntax = match node {
        Node::Expr(expr) => is_new_use_of_row(expr),
        Node::Query(query) => query.with.as_ref().is_some_and(is_new_with),
        Node::Table(table) => is_new_source(table),
    };
    is_new_syntax || KNOWN.lacks_name_in(node) || calls_one_of(&REFUSED_FUNCTIONS, node)
}

/// Whether the text has an operand such as `(((SELECT 1)) + 1)`. Release 0.6 lets what follows the innermost pair of parentheses
/// decide, and so takes all of it for a query. The tree does not show this, because it does not count parentheses.
pub(super) fn has_twice_enclosed_subquery(sql: &str) -> bool {
    let tokens: Vec<Tok> = tokenize(sql).unwrap_or_default().into_iter().map(|token| token.tok).collect();
    let is_word = |token: &Tok, words: &[&str]| matches!(token, Tok::Ident { name, quoted: false } if words.contains(&name.as_str()));
    let continues_query = |token: &Tok| {
        *token == Tok::Punct(')')
            || is_word(token, &["union", "intersect", "except", "order", "limit", "offset", "fetch", "for"])
    };

    let mut starts =
        (0..tokens.len()).filter(|at| is_word(&tokens[*at], &["select", "values", "with", "table"]));
    starts.any(|start| {
        let opened = tokens[..start].iter().rev().take_while(|token| **token == Tok::Punct('(')).count();
        let mut followers = after_closing(&tokens[start..]).take(opened.saturating_sub(1));
        followers.next().is_some_and(continues_query) && !followers.all(continues_query)
    })
}

/// The token after each parenthesis that was opened before these tokens, the innermost first.
fn after_closing(tokens: &[Tok]) -> impl Iterator<Item = &Tok> {
    let mut depth = 0_usize;
    tokens.windows(2).filter_map(move |pair| {
        match pair[0] {
            Tok::Punct(')') if depth == 0 => return Some(&pair[1]),
            Tok::Punct(')') => depth -= 1,
            Tok::Punct('(') => depth += 1,
            _ => {}
        }
        None
    })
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

fn is_new_with(with: &With) -> bool {
    reads_ahead(with) || with.ctes.iter().any(|cte| !cte.added_columns().is_empty())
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
    calls.iter().any(|call| !call.column_types.is_empty() && !is_of_json(&call.expr))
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
    fn a_subquery_in_two_pairs_of_parentheses_is_gated_as_an_operand() {
        for sql in ["select (((select (1))) + 1)", "select 1 = any (((select a))::int[])"] {
            assert!(has_twice_enclosed_subquery(sql), "{sql}");
        }
        for sql in ["select ((select 1) + 1)", "select (((select 1))) + 1", "select (((select 1) + 1) * 2)"] {
            assert!(!has_twice_enclosed_subquery(sql), "{sql}");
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
