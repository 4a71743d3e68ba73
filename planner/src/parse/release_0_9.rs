//! Finds the calls in a descriptor that release 0.9 cannot bind, and that `since` does not see.
//!
//! These are new built-in functions in a routine, whose body need not be SQL, and calls that name a citext overload by the extension's
//! schema, as in `public.strpos(mail, '@')`.

use super::calls::rename_functions;
use super::lexer::{Tok, Token, tokenize};
use catalog::view::ViewDefinition;
use catalog::{DescriptorKind, RoutineDescriptor};
use datum::Release;
use datum::extensions::citext;
use datum::text_format::number_forms::is_new_form;

pub(super) fn has_unknown_call(kind: &DescriptorKind) -> bool {
    let in_queries = match kind {
        DescriptorKind::Routine(routine) => return in_routine(routine),
        DescriptorKind::Table(table) => {
            table.kept_conditions().chain(table.view.as_deref()).any(|query| in_query(&query.sql, query))
        }
        _ => false,
    };
    // Stored expressions name users' routines by marks, so none of these is mistaken for an overload.
    in_queries || kind.stored_expressions().iter().any(|sql| has_call(sql, is_qualified_overload))
}

fn in_routine(routine: &RoutineDescriptor) -> bool {
    routine.supports().filter_map(|support| support.built_in.as_deref()).any(is_new_function)
        || routine
            .bound_texts()
            .chain([routine.body.as_str()])
            .any(|sql| has_new_syntax(sql) || has_call(sql, |_, name| is_new_function(name)))
        || routine.bound_texts().zip(routine.definitions()).any(|(sql, names)| in_query(sql, names))
}

fn in_query(sql: &str, names: &ViewDefinition) -> bool {
    has_call(sql, |schema, name| {
        is_qualified_overload(schema, name) && names.routines.iter().all(|routine| routine.name != name)
    })
}

/// Whether a text has syntax of PostgreSQL 16 to 18 that leaves no trace in its tree, or stands in a routine's body.
pub(super) fn has_new_syntax(sql: &str) -> bool {
    const PHRASES: [[&str; 2]; 6] = [
        ["at", "local"],
        ["is", "json"],
        ["matched", "by"],
        ["returning", "with"],
        ["on", "empty"],
        ["absent", "on"],
    ];
    let tokens = tokenize(sql).unwrap_or_default();
    let is_word =
        |token: &Token, word: &str| matches!(&token.tok, Tok::Ident { name, quoted: false } if name == word);
    let is_new_number =
        |token: &Token| matches!(token.tok, Tok::Number(_)) && is_new_form(&sql[token.start..token.end]);

    tokens.iter().any(is_new_number)
        || tokens.windows(2).any(|pair| {
            PHRASES.iter().any(|[first, second]| is_word(&pair[0], first) && is_word(&pair[1], second))
        })
}

fn is_new_function(name: &str) -> bool {
    // In a database of version 15, the name of a function of 18 means the user's own.
    datum::PostgresVersion::V15.functions(name).iter().map(|function| function.since).min()
        > Some(Release::V0_9)
}

fn is_qualified_overload(schema: Option<&str>, name: &str) -> bool {
    schema.is_some_and(|schema| schema != "pg_catalog") && citext::overloads(name)
}

fn has_call(sql: &str, test: impl Fn(Option<&str>, &str) -> bool) -> bool {
    let mut found = false;
    rename_functions(sql, |schema, name| {
        found |= test(schema, name);
        None
    });
    found
}
