//! Finds and replaces the literals and row constructors in SQL text that descriptors keep. Everything else stays as written.

use super::ast::{Expr, ExprKind, Query};
use super::lexer::{Tok, Token, tokenize};
use super::nodes::Node;
use catalog::index::IndexExpression;
use catalog::routine_copies::RoutineCopies;
use datum::{Datum, EvalContext, TypeId, text_format, types::TYPES};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// A string literal in a text.
pub struct StringLiteral {
    /// Position in characters from 1.
    pub at: usize,
    pub bytes: Range<usize>,
    pub text: String,
    /// `::` follows it.
    pub has_cast: bool,
    /// That cast is to this reg* type, or array of one.
    pub reg_type: Option<TypeId>,
}

/// `ROW(a, b)` or `(a, b)` in a text.
pub struct RowConstructor {
    /// Position in characters from 1.
    pub at: usize,
    pub bytes: Range<usize>,
    pub fields: Vec<Range<usize>>,
}

/// The string literals of a text in their order; none if it does not consist of tokens.
pub fn string_literals(sql: &str) -> Vec<StringLiteral> {
    let tokens = tokenize(sql).unwrap_or_default();
    let mut found = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let Tok::String(text) = &token.tok else { continue };
        let has_cast = matches!(tokens.get(index + 1).map(|next| &next.tok), Some(Tok::Op(op)) if op == "::");
        let reg_type = if has_cast { reg_type_at(&tokens[index + 2..]) } else { None };
        found.push(StringLiteral {
            at: token.at,
            bytes: token.start..token.end,
            text: text.clone(),
            has_cast,
            reg_type,
        });
    }
    found
}

fn reg_type_at(tokens: &[Token]) -> Option<TypeId> {
    let [Token { tok: Tok::Ident { name, .. }, .. }, next, ..] = tokens else { return None };
    let ty = TYPES.iter().find(|ty| ty.id.is_reg() && ty.name == name.as_str())?.id;
    if next.tok == Tok::Punct('[') { ty.array() } else { Some(ty) }
}

pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// The text with others in the place of some of its bytes. The places are in order and do not overlap.
pub fn replaced(sql: &str, edits: impl IntoIterator<Item = (Range<usize>, String)>) -> String {
    let (mut out, mut copied) = (String::with_capacity(sql.len()), 0);
    for (bytes, new) in edits {
        out.push_str(&sql[copied..bytes.start]);
        out.push_str(&new);
        copied = bytes.end;
    }
    out + &sql[copied..]
}

/// The text of a value of `ty` with `change` applied to it, or to each element of an array. What `change` gives nothing for stays.
pub fn with_elements(
    ty: TypeId,
    text: &str,
    mut change: impl FnMut(TypeId, &str) -> Option<String>,
) -> String {
    let Some(element) = ty.element() else { return change(ty, text).unwrap_or_else(|| text.to_owned()) };
    let ctx = EvalContext::default();
    let Ok(Datum::Array(mut array)) = text_format::input(TypeId::TEXT_ARRAY.plain(), text, &ctx) else {
        return text.to_owned();
    };

    for value in Arc::make_mut(&mut array).values.iter_mut() {
        if let Some(new) = value.as_str().and_then(|old| change(element, old)) {
            *value = Datum::text(new);
        }
    }
    text_format::output(&Datum::Array(array), TypeId::TEXT_ARRAY, &ctx)
}

/// The text with names in the place of the OIDs in its literals of reg* types.
pub fn with_object_names(sql: &str, name: impl Fn(TypeId, u32) -> Option<String>) -> String {
    if !sql.contains("::") {
        return sql.to_owned();
    }
    let named = |literal: StringLiteral| {
        let text = with_elements(literal.reg_type?, &literal.text, |ty, oid| name(ty, oid.parse().ok()?));
        Some((literal.bytes, quoted(&text)))
    };
    replaced(sql, string_literals(sql).into_iter().filter_map(named))
}

/// The OIDs of the configurations and dictionaries of text search that a kept text names.
pub fn search_objects_in(sql: &str) -> Vec<u32> {
    let mut oids = Vec::new();
    let literals = if sql.contains("::") { string_literals(sql) } else { Vec::new() };
    for literal in literals {
        let Some(ty) = literal.reg_type.filter(|ty| ty.innermost().names_search_object()) else { continue };
        with_elements(ty, &literal.text, |_, oid| {
            oids.extend(oid.parse::<u32>());
            None
        });
    }
    oids
}

/// As `search_objects_in`, of the bodies of routines.
pub fn search_objects_of_copies(copies: &RoutineCopies) -> impl Iterator<Item = u32> {
    let kept = copies.routines.iter().flat_map(|copy| copy.routine.bound_texts()).flat_map(search_objects_in);
    kept.chain(copies.search_objects.iter().map(|named| named.oid))
}

/// As `search_objects_in`, of a key and of the routines that it calls.
pub fn search_objects_of_key(key: &IndexExpression) -> Vec<u32> {
    let of_routines = key.routines.iter().flat_map(|copies| search_objects_of_copies(copies));
    of_routines.chain(search_objects_in(&key.sql)).collect()
}

/// The row constructors of an expression, which was parsed from `sql`, in their order.
pub fn rows_in_expression(sql: &str, expr: &Expr) -> Vec<RowConstructor> {
    rows_in(sql, Node::Expr(expr))
}

/// As `rows_in_expression`, of a query.
pub fn rows_in_query(sql: &str, query: &Query) -> Vec<RowConstructor> {
    rows_in(sql, Node::Query(query))
}

fn rows_in(sql: &str, tree: Node<'_>) -> Vec<RowConstructor> {
    let positions = std::cell::RefCell::new(BTreeSet::new());
    tree.any(|node| {
        matches!(node, Node::Expr(Expr { kind: ExprKind::Row { .. }, at, .. }) if positions.borrow_mut().insert(*at))
    });

    let (positions, tokens) = (positions.into_inner(), tokenize(sql).unwrap_or_default());
    let starts = (0..tokens.len()).filter(|index| positions.contains(&tokens[*index].at));
    starts.filter_map(|index| row_at(&tokens[index..])).collect()
}

fn row_at(tokens: &[Token]) -> Option<RowConstructor> {
    let open = tokens.iter().position(|token| token.tok == Tok::Punct('('))?;
    let (mut fields, mut field, mut depth) = (Vec::new(), None::<Range<usize>>, 0);
    for token in &tokens[open + 1..] {
        match token.tok {
            Tok::Punct(')') if depth == 0 => {
                fields.extend(field);
                return Some(RowConstructor { at: tokens[0].at, bytes: tokens[0].start..token.end, fields });
            }
            Tok::Punct(',') if depth == 0 => {
                fields.extend(field.take());
                continue;
            }
            Tok::Punct('(' | '[') => depth += 1,
            Tok::Punct(')' | ']') => depth -= 1,
            _ => {}
        }
        field = Some(field.map_or(token.start, |begun| begun.start)..token.end);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_oids_of_reg_types_get_names() {
        let named = |sql: &str| with_object_names(sql, |ty, oid| (oid != 9).then(|| format!("{ty} '{oid}'")));
        assert_eq!(named("'1'::regclass <> '2'::oid"), "'regclass ''1'''::regclass <> '2'::oid");
        assert_eq!(named("'{1,NULL,9}'::regtype[]"), "'{\"regtype ''1''\",NULL,9}'::regtype[]");
        assert_eq!(named("nextval('s'::regclass) + '1'"), "nextval('s'::regclass) + '1'");
    }

    #[test]
    fn a_row_is_cut_at_its_own_commas() {
        let sql = "f(a, ROW(ARRAY[1, 2], ('é,', g(b, c)))) IN (x, y)";
        let rows = rows_in_expression(sql, &crate::parse::parse_expr(sql).unwrap());
        let fields = |row: &RowConstructor| row.fields.iter().map(|at| &sql[at.clone()]).collect::<Vec<_>>();
        assert_eq!(
            rows.iter().map(fields).collect::<Vec<_>>(),
            [["ARRAY[1, 2]", "('é,', g(b, c))"], ["'é,'", "g(b, c)"]]
        );
    }
}
