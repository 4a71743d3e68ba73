//! Finds the names in SQL text whose meaning depends on the version of PostgreSQL.
//!
//! It reads tokens and no tree, because a routine's body may be PL/pgSQL, and is bound only when it runs.

use super::lexer::{Tok, Token, tokenize};
use super::words::SYNTAX_FUNCTIONS_OF_18;
use datum::PostgresVersion;
use std::collections::BTreeSet;

/// A call whose name has other built-in overloads in 18 than in 15.
#[derive(Debug, PartialEq, Eq)]
pub struct VersionedCall {
    pub name: String,
    /// It names `pg_catalog`, and so cannot mean a routine of the database.
    pub is_qualified: bool,
    /// A built-in function of 15 takes so many arguments.
    pub fits_15: bool,
}

/// Whether the built-in functions of this name differ between the versions.
pub fn differs(name: &str) -> bool {
    let scalars = datum::functions::by_name(name).iter().map(|row| row.oid);
    let mut oids = scalars
        .chain(datum::aggregates::by_name(name).iter().map(|row| row.oid))
        .chain(datum::table_functions::by_name(name).iter().map(|row| row.oid));
    SYNTAX_FUNCTIONS_OF_18.contains(&name)
        || oids.any(|oid| PostgresVersion::ALL.iter().any(|version| !version.has(oid)))
}

/// Whether only PostgreSQL 18 has a function, or syntax in the form of a call, of this name.
pub fn is_new_in_18(name: &str) -> bool {
    !PostgresVersion::V15.has_function(name)
        && (PostgresVersion::V18.has_function(name) || SYNTAX_FUNCTIONS_OF_18.contains(&name))
}

pub fn calls(sql: &str) -> Vec<VersionedCall> {
    let tokens = tokenize(sql).unwrap_or_default();
    let mut found = Vec::new();
    for (at, pair) in tokens.windows(2).enumerate() {
        let (Tok::Ident { name, .. }, Tok::Punct('(')) = (&pair[0].tok, &pair[1].tok) else { continue };
        let schema = match &tokens[..at] {
            [.., Token { tok: Tok::Ident { name, .. }, .. }, Token { tok: Tok::Punct('.'), .. }] => {
                Some(name)
            }
            _ => None,
        };
        if schema.is_none_or(|schema| schema == "pg_catalog") && differs(name) {
            let fits_15 = takes(name, count_arguments(&tokens[at + 2..]));
            found.push(VersionedCall { name: name.clone(), is_qualified: schema.is_some(), fits_15 });
        }
    }
    found
}

/// The identifiers and key words of a text, without those in quotes.
pub fn words(sql: &str) -> BTreeSet<String> {
    let word = |token: Token| match token.tok {
        Tok::Ident { name, quoted: false } => Some(name),
        _ => None,
    };
    tokenize(sql).unwrap_or_default().into_iter().filter_map(word).collect()
}

/// `rest` follows the opening parenthesis of a call.
fn count_arguments(rest: &[Token]) -> usize {
    let (mut depth, mut commas) = (0usize, 0);
    for (at, token) in rest.iter().enumerate() {
        match &token.tok {
            Tok::Punct(')' | ']') if depth == 0 => return commas + usize::from(at > 0),
            Tok::Ident { name, quoted: false } if depth == 0 && name == "order" => break,
            Tok::Punct('(' | '[') => depth += 1,
            Tok::Punct(')' | ']') => depth -= 1,
            Tok::Punct(',') if depth == 0 => commas += 1,
            _ => {}
        }
    }
    commas + 1
}

/// Whether a built-in function of 15 takes `count` arguments.
fn takes(name: &str, count: usize) -> bool {
    let old = PostgresVersion::V15;
    let fits = |args: usize, optional: u8| (args - usize::from(optional)..=args).contains(&count);
    old.functions(name).iter().any(|row| row.variadic || fits(row.args.len(), row.optional))
        || old.aggregates(name).iter().any(|row| fits(row.args.len(), 0))
        || old.table_functions(name).iter().any(|row| fits(row.args.len(), row.optional))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_calls_that_may_mean_a_built_in_count() {
        let sql = "begin perform lower(x), app.json_value(a), pg_catalog.pg_get_sequence_data(s); \
                   return pg_get_publication_tables(f(a, b)) + pg_get_publication_tables(a, b); end";
        let found: Vec<_> = calls(sql).into_iter().map(|call| (call.is_qualified, call.fits_15)).collect();
        assert_eq!(found, [(true, false), (false, true), (false, false)]);
    }
}
