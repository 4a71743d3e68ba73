//! Finds the calls in a descriptor that release 0.9 cannot bind, and that `since` does not see.
//!
//! These are new built-in functions in a routine, whose body need not be SQL, and calls that name a citext overload by the extension's
//! schema, as in `public.strpos(mail, '@')`.

use super::ast::{ExprKind, JsonForm};
use super::calls::rename_functions;
use super::lexer::{Tok, Token, tokenize};
use super::parser::Parser;
use catalog::view::ViewDefinition;
use catalog::{DescriptorKind, RoutineDescriptor};
use datum::extensions::citext;
use datum::text_format::number_forms::is_new_form;
use datum::{JsonPath, Release};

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
    const PHRASES: [&[&str]; 5] = [
        &["at", "local"],
        &["is", "json"],
        &["is", "not", "json"],
        &["matched", "by"],
        &["returning", "with"],
    ];
    let tokens = tokenize(sql).unwrap_or_default();
    let is_new_literal = |token: &Token| match &token.tok {
        Tok::Number(_) => is_new_form(&sql[token.start..token.end]),
        Tok::String(text) => {
            text.contains('$') && JsonPath::parse(text).is_ok_and(|path| path.has_new_syntax())
        }
        _ => false,
    };
    let has_phrase = |at: usize| PHRASES.iter().any(|words| begins_with(&tokens[at..], words));

    tokens.iter().any(is_new_literal)
        || (0..tokens.len()).any(has_phrase)
        || tokens.split(|token| token.tok == Tok::Punct(';')).any(is_new_write)
        || has_sql_json(sql, tokens.clone())
}

fn begins_with(tokens: &[Token], words: &[&str]) -> bool {
    let is_word = |(token, word): (&Token, &&str)| match &token.tok {
        Tok::Ident { name, quoted: false } => name == word,
        Tok::Punct(sign) => word.starts_with(*sign),
        _ => false,
    };
    tokens.len() >= words.len() && tokens.iter().zip(words).all(is_word)
}

/// Whether a statement has MERGE with RETURNING or in WITH, or names the old or the new row in RETURNING.
fn is_new_write(statement: &[Token]) -> bool {
    let find =
        |tokens: &[Token], words: &[&str]| (0..tokens.len()).find(|at| begins_with(&tokens[*at..], words));
    let merge = find(statement, &["merge", "into"]);
    let returned = find(statement, &["returning"]).map_or(&[][..], |at| &statement[at..]);
    let list = &returned[..find(returned, &["into"]).unwrap_or(returned.len())];

    find(statement, &["(", "merge", "into"]).is_some()
        || merge.and_then(|at| find(&statement[at..], &["returning"])).is_some()
        || find(list, &["old", "."]).or(find(list, &["new", "."])).is_some()
}

/// Whether a keyword of SQL/JSON anywhere begins an expression that is no ordinary call.
fn has_sql_json(sql: &str, tokens: Vec<Token>) -> bool {
    let (count, mut parser) = (tokens.len(), Parser::new(sql, tokens));
    (0..count).any(|pos| {
        (parser.pos, parser.depth) = (pos, 0);
        let form = parser.word().and_then(JsonForm::named).filter(|_| *parser.peek_at(1) == Tok::Punct('('));
        let Some(form) = form else { return false };
        parser.json_function(form, 0).is_ok_and(|expr| match expr.kind {
            ExprKind::Call(call) => call.json.is_some_and(|json| !json.is_plain_call),
            _ => true,
        })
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

#[cfg(test)]
mod tests {
    use super::has_new_syntax;

    #[test]
    fn new_syntax_is_found_in_a_body() {
        for body in [
            "begin return json_object('a' : 1); end",
            "select 1; select json_array(select 1)",
            "for r in select * from json_table(a, '$' columns (b int)) loop null; end loop",
            "if a is not json then return 1_000; end if",
            "select a @? '$.b.integer()'",
            "select a @? '$[0x1]'",
            "update t set a = 1 returning a - old.a into b",
            "merge into t using u on true when matched then delete returning a",
        ] {
            assert!(has_new_syntax(body), "{body}");
        }
        for body in [
            "select json_object(a, b), json_value(a, b), json('1'), a @? '$.integer.double()'",
            "insert into t values (1) returning id into new.id; return old.id",
            "with d as (delete from u returning a) merge into t using d on true when matched then delete",
        ] {
            assert!(!has_new_syntax(body), "{body}");
        }
    }
}
