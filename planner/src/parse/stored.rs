//! Stored expressions (checks, generated columns) are kept as text: the columns that they name, and the text anew when one of
//! them gets another name. Only names change; everything else stays as written.

use super::ast::{Expr, ExprKind, Query, SelectItem, SetExpr};
use super::lexer::{Tok, Token, tokenize};
use super::nodes::Node;
use super::release_0_5::{has_several_dimensions, is_unknown_to_0_5};
use super::release_0_6::{has_twice_enclosed_subquery, is_unknown_to_0_6};
use super::release_0_7::{is_unknown_to_0_7, names_ctid};
use crate::error::Result;
use catalog::{DescriptorKind, Feature, TableDescriptor};
use datum::functions::string_any::quote_ident;
use datum::{Release, TypeId, functions::network};
use std::collections::HashMap;

/// Whether an item of any select list in the query passes the test.
pub(crate) fn has_item(query: &Query, test: &dyn Fn(&SelectItem) -> bool) -> bool {
    fn in_body(body: &SetExpr, test: &dyn Fn(&SelectItem) -> bool) -> bool {
        match body {
            SetExpr::Select(select) => select.items.iter().any(test),
            SetExpr::SetOp { left, right, .. } => in_body(left, test) || in_body(right, test),
            SetExpr::Values(_) | SetExpr::Query(_) | SetExpr::Write(_) => false,
        }
    }
    Node::Query(query).any(|node| matches!(node, Node::Query(query) if in_body(&query.body, test)))
}

/// Whether a stored query names `ctid`.
pub(crate) fn reads_ctid(sql: &str) -> bool {
    super::view::parse_query(sql).is_ok_and(|query| Node::Query(&query).any(names_ctid))
}

/// Whether a stored query names `xmin`.
pub(crate) fn reads_xmin(sql: &str) -> bool {
    super::view::parse_query(sql).is_ok_and(|query| Node::Query(&query).any(names_xmin))
}

fn names_xmin(node: Node<'_>) -> bool {
    let Node::Expr(Expr { kind: ExprKind::Column(parts), .. }) = node else { return false };
    parts.last().is_some_and(|name| name == "xmin")
}

/// Visits every expression of a stored expression or query, in subqueries too. A text that is neither has none.
pub fn visit_expressions(sql: &str, visit: &mut dyn FnMut(&Expr)) {
    let visit = std::cell::RefCell::new(visit);
    let on_node = |node: Node<'_>| {
        if let Node::Expr(expr) = node {
            (*visit.borrow_mut())(expr);
        }
        false
    };
    if let Ok(expr) = super::parse_expr(sql) {
        Node::Expr(&expr).any(on_node);
    } else if let Ok(query) = super::view::parse_query(sql) {
        Node::Query(&query).any(on_node);
    }
}

/// The byte behind each token of a text.
pub(crate) fn token_ends(sql: &str) -> Vec<usize> {
    tokenize(sql).unwrap_or_default().iter().map(|token| token.end).collect()
}

/// The columns that an expression names, each once.
pub fn column_names(expr: &Expr) -> Vec<String> {
    let mut out: Vec<String> = Vec::new();
    expr.walk(&mut |e| {
        if let ExprKind::Column(parts) = &e.kind
            && let Some(name) = parts.last()
            && !out.contains(name)
        {
            out.push(name.clone());
        }
    });
    out
}

/// Whether a stored expression names the column.
///
/// # Errors
/// The text does not parse.
pub fn names_column(sql: &str, column: &str) -> Result<bool> {
    Ok(column_names(&super::parse_expr(sql)?).iter().any(|n| n == column))
}

/// The gated features that the expressions and queries in a descriptor use. `before`: the descriptor that it replaces.
pub fn expression_features(kind: &DescriptorKind, before: Option<&DescriptorKind>) -> Vec<Feature> {
    let mut used = match kind {
        DescriptorKind::Table(table) => features_before_0_7(table),
        _ => Vec::new(),
    };

    // The gate knows no types, and so refuses some texts that an earlier release has stored itself.
    let known = before.map_or_else(Vec::new, |old| [old.stored_expressions(), old.stored_queries()].concat());
    let (mut expressions, mut queries) = (kind.stored_expressions(), kind.stored_queries());
    expressions.retain(|sql| !known.contains(sql));
    queries.retain(|sql| !known.contains(sql));

    let has_new_syntax =
        expressions.iter().chain(&queries).any(|sql| super::release_0_9::has_new_syntax(sql));
    let has_newest_syntax = expressions.iter().chain(&queries).any(|sql| has_syntax_of_0_11(sql));
    let is_misparsed = expressions.iter().chain(&queries).any(|sql| has_twice_enclosed_subquery(sql));
    let expressions: Vec<_> = expressions.into_iter().filter_map(|sql| super::parse_expr(sql).ok()).collect();
    let queries: Vec<_> = queries.into_iter().filter_map(|sql| super::view::parse_query(sql).ok()).collect();
    let in_queries = |test: fn(Node<'_>) -> bool| queries.iter().any(|query| Node::Query(query).any(test));
    let anywhere = |test: fn(Node<'_>) -> bool| {
        in_queries(test) || expressions.iter().any(|expr| Node::Expr(expr).any(test))
    };

    used.extend((is_misparsed || anywhere(is_unknown_to_0_6)).then_some(Feature::ExpressionsOf0_7));
    used.extend((anywhere(is_unknown_to_0_7) || in_queries(names_ctid)).then_some(Feature::ExpressionsOf0_8));
    let is_of_0_9 = anywhere(|node| super::since::of_node(node) == Release::V0_9);
    used.extend(is_of_0_9.then_some(Feature::Of0_9("this expression in a definition")));
    let is_of_0_10 = has_new_syntax
        || anywhere(|node| super::since::of_node(node) == Release::V0_10)
        || in_queries(names_xmin)
        || super::release_0_9::has_unknown_call(kind)
            && !before.is_some_and(super::release_0_9::has_unknown_call);
    used.extend(is_of_0_10.then_some(Feature::Of0_10("this expression in a definition")));
    let is_of_0_11 = has_newest_syntax || anywhere(|node| super::since::of_node(node) == Release::V0_11);
    used.extend(is_of_0_11.then_some(Feature::BuiltInsOf0_11));
    used
}

/// Whether release 0.10 would reject or misread the form of an expression or a query.
fn has_syntax_of_0_11(sql: &str) -> bool {
    let Ok(tokens) = super::lexer::tokenize(sql) else { return false };
    let mut parser = super::parser::Parser::new(sql, tokens);
    let is_parsed = if parser.is_query_ahead() { parser.query().is_ok() } else { parser.expr().is_ok() };
    is_parsed && parser.has_syntax_of_0_11
}

/// Before 0.6 only columns, checks and conversions had expressions. The other places wait for 0.6 as a whole.
fn features_before_0_7(table: &TableDescriptor) -> Vec<Feature> {
    let mut used = Vec::new();
    for (sql, expr) in table.row_expressions().filter_map(|sql| Some((sql, super::parse_expr(sql).ok()?))) {
        let is_of_array = table.columns.iter().any(|c| {
            c.sql_type().id.element().is_some()
                && c.default_sql.iter().chain(&c.generated_sql).any(|own| own == sql)
        });
        used.extend(has_several_dimensions(&expr, is_of_array, table).then_some(Feature::TimeAndBitTypes));
        expr.walk(&mut |e| {
            used.extend(names_network_addresses(&e.kind).then_some(Feature::NetworkTypes));
            used.extend(is_new_expression(&e.kind, table).then_some(Feature::NewExpressions));
            used.extend(is_unknown_to_0_2(&e.kind).then_some(Feature::ExpressionsOf0_3));
            used.extend(is_unknown_to_0_5(&e.kind).then_some(Feature::ExpressionsOf0_6));
        });
    }
    used
}

fn names_network_addresses(kind: &ExprKind) -> bool {
    let is_type = |name: &str| {
        let name = name.trim_start_matches('_').trim_end_matches("_send");
        matches!(name, "inet" | "cidr" | "macaddr" | "macaddr8")
    };
    // `trunc` takes numbers too; an argument of another type names that type.
    let is_function = |name: &str| name != "trunc" && network::FUNCTIONS.iter().any(|f| f.name == name);

    match kind {
        ExprKind::Cast { ty, .. } => super::types::resolve_type(ty).is_ok() && is_type(&ty.name),
        ExprKind::Call(call) => call.name.last().is_some_and(|n| is_type(n) || is_function(n)),
        _ => false,
    }
}

/// What else release 0.1 cannot bind: `acldefault`, and a subscript of a column or cast of type `name`.
fn is_new_expression(kind: &ExprKind, table: &TableDescriptor) -> bool {
    let is_name = |kind: &ExprKind| match kind {
        ExprKind::Column(parts) => {
            table.columns.iter().any(|c| Some(&c.name) == parts.last() && c.sql_type().id == TypeId::NAME)
        }
        ExprKind::Cast { ty, .. } => super::types::resolve_type(ty).is_ok_and(|ty| ty.id == TypeId::NAME),
        _ => false,
    };

    match kind {
        ExprKind::Call(call) => call.name.last().is_some_and(|name| name == "acldefault"),
        ExprKind::Subscript { expr, .. } => is_name(&expr.kind),
        _ => false,
    }
}

/// What release 0.2 cannot bind: two functions, an exponent in an ISO interval, and an IN list in which it would read a
/// quoted value as an integer although it is none.
fn is_unknown_to_0_2(kind: &ExprKind) -> bool {
    let is_int4 = |text: &str| text.trim().parse::<i32>().is_ok();
    let is_integer = |e: &Expr| matches!(&e.kind, ExprKind::Number(text) if is_int4(text));

    match kind {
        ExprKind::Call(call) => {
            call.name.last().is_some_and(|name| name == "pg_collation_for" || name == "row_to_json")
        }
        ExprKind::Cast { expr, ty } if ty.name == "interval" => {
            matches!(&expr.kind, ExprKind::String(text) if text.starts_with('P') && text.contains(['e', 'E']))
        }
        ExprKind::InList { list, .. } => {
            list.iter().any(is_integer)
                && list
                    .iter()
                    .all(|e| is_integer(e) || matches!(e.kind, ExprKind::String(_) | ExprKind::Null))
                && list.iter().any(|e| matches!(&e.kind, ExprKind::String(text) if !is_int4(text)))
        }
        _ => false,
    }
}

/// The text with `rename` applied to the names of columns, and without the table's name in front of them, so that the table
/// may get another one.
///
/// # Errors
/// As `names_column`.
pub fn rename_columns(sql: &str, rename: impl Fn(&str) -> Option<String>) -> Result<String> {
    // By the position of its first word: how many words the name has, and the column's.
    let mut names: HashMap<usize, (usize, String)> = HashMap::new();
    super::parse_expr(sql)?.walk(&mut |e| {
        if let ExprKind::Column(parts) = &e.kind
            && let Some(name) = parts.last()
        {
            names.insert(e.at, (parts.len(), rename(name).unwrap_or_else(|| name.clone())));
        }
    });
    let tokens = tokenize(sql)?;
    let mut out = String::with_capacity(sql.len());
    let mut copied = 0;
    for (i, token) in tokens.iter().enumerate() {
        let Some((words, name)) = names.get(&token.at) else { continue };
        out.push_str(&sql[copied..token.start]);
        out.push_str(&quote_ident(name));
        // There is a dot between two words.
        copied = tokens[i + 2 * (words - 1)].end;
    }
    out.push_str(&sql[copied..]);
    Ok(out)
}

/// The bytes of each word `name` that follows a dot, and so may select a field.
pub fn after_dots(sql: &str, name: &str) -> Vec<std::ops::Range<usize>> {
    let tokens = tokenize(sql).unwrap_or_default();
    let is_name = |token: &Token| matches!(&token.tok, Tok::Ident { name: word, .. } if word == name);
    let found = tokens.windows(2).filter(|pair| pair[0].tok == Tok::Punct('.') && is_name(&pair[1]));
    found.map(|pair| pair[1].start..pair[1].end).collect()
}

/// The text with `rename` applied to the literals that name a relation: `'s'::regclass`, and the `'s'` of `nextval('s')` and its
/// kin, which gets the cast. Text that does not consist of tokens stays as it is.
pub fn rename_relations(sql: &str, mut rename: impl FnMut(&str) -> Option<String>) -> String {
    let is_word = |token: &Token, words: &[&str]| matches!(&token.tok, Tok::Ident { name, .. } if words.contains(&name.as_str()));
    let is_cast = |token: &Token| matches!(&token.tok, Tok::Op(op) if op == "::");
    let is_call = |name: &Token, open: &Token| {
        is_word(name, &["nextval", "currval", "setval"]) && open.tok == Tok::Punct('(')
    };

    let tokens = tokenize(sql).unwrap_or_default();
    let mut out = String::with_capacity(sql.len());
    let mut copied = 0;
    for (i, token) in tokens.iter().enumerate() {
        let Tok::String(name) = &token.tok else { continue };
        let end = match (&tokens[..i], &tokens[i + 1..]) {
            (_, [cast, ty, next, ..])
                if is_cast(cast) && is_word(ty, &["regclass"]) && next.tok != Tok::Punct('[') =>
            {
                ty.end
            }
            ([.., function, open], [Token { tok: Tok::Punct(')' | ','), .. }, ..])
                if is_call(function, open) =>
            {
                token.end
            }
            _ => continue,
        };
        let Some(new) = rename(name) else { continue };
        out.push_str(&sql[copied..token.start]);
        out.push_str(&format!("'{}'::regclass", new.replace('\'', "''")));
        copied = end;
    }
    out + &sql[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_previous_release_cannot_bind_is_gated() {
        let is_gated = |sql: &str| is_unknown_to_0_2(&crate::parse::parse_expr(sql).unwrap().kind);
        for sql in ["collation for (a)", "row_to_json(row(a))", "interval 'P1e1Y'", "a in (7, '5000000000')"]
        {
            assert!(is_gated(sql), "{sql}");
        }
        for sql in
            ["to_json(a)", "interval '1 year'", "a in (7, '8')", "a in ('x', 'y')", "a in (1, 1.5, '2.5')"]
        {
            assert!(!is_gated(sql), "{sql}");
        }
    }

    #[test]
    fn xml_and_points_wait_for_release_0_9() {
        let waits =
            |features: Vec<Feature>| features.iter().any(|feature| matches!(feature, Feature::Of0_9(_)));
        let check_waits = |sql: &str| {
            let check =
                catalog::descriptor::ConstraintDescriptor { check_sql: sql.to_owned(), ..Default::default() };
            let table = TableDescriptor { checks: vec![check], ..Default::default() };
            waits(expression_features(&DescriptorKind::Table(table), None))
        };
        for sql in [
            "a::xml is null",
            "xml(a) is null",
            "(point(a, b))[0] > 0",
            "'{}'::point[] is null",
            "a <-> b < 1",
        ] {
            assert!(check_waits(sql), "{sql}");
        }
        assert!(!check_waits("a + b <> a - b"));

        let column_waits = |ty: datum::TypeId| {
            let column = catalog::ColumnDescriptor { type_oid: ty.0, ..Default::default() };
            let table = TableDescriptor { columns: vec![column], ..Default::default() };
            waits(catalog::version::descriptor_features(&DescriptorKind::Table(table)))
        };
        assert!(
            [datum::TypeId::XML, datum::TypeId::POINT, datum::TypeId::POINT_ARRAY]
                .into_iter()
                .all(column_waits)
        );
        assert!(!column_waits(datum::TypeId::JSON));
    }

    #[test]
    fn a_text_that_is_stored_already_is_not_gated() {
        let table = |texts: &[&str]| {
            let mut table = TableDescriptor::default();
            for sql in texts {
                let check_sql = (*sql).to_owned();
                table
                    .checks
                    .push(catalog::descriptor::ConstraintDescriptor { check_sql, ..Default::default() });
            }
            DescriptorKind::Table(table)
        };
        let (old, wider) = (table(&["(p).f1 > 0"]), table(&["(p).f1 > 0", "hashtext(a) > 0"]));

        assert!(!expression_features(&old, Some(&old)).contains(&Feature::ExpressionsOf0_7));
        assert!(expression_features(&wider, Some(&old)).contains(&Feature::ExpressionsOf0_7));
    }

    #[test]
    fn a_column_is_renamed_where_it_is_named_and_nowhere_else() {
        let renamed = |sql: &str| rename_columns(sql, |n| (n == "a").then(|| "New x".to_owned())).unwrap();
        assert_eq!(renamed("a + b"), "\"New x\" + b");
        assert_eq!(renamed("lower(t.a) || 'a' || \"a\" -- a"), "lower(\"New x\") || 'a' || \"New x\" -- a");
        assert_eq!(
            renamed("A between a and 'é' || a::text"),
            "\"New x\" between \"New x\" and 'é' || \"New x\"::text"
        );
        assert_eq!(renamed("case a when 1 then aa end"), "case \"New x\" when 1 then aa end");
        assert_eq!(renamed("a(b) > s.t.c"), "a(b) > c");
        assert!(names_column("x in (1, a)", "a").unwrap());
        assert!(!names_column("x in (1, aa)", "a").unwrap());
    }
}
