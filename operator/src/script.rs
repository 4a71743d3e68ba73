//! Finds statements in a schema script that would end the transaction in which the operator runs it. Pure.
//!
//! A semicolon separates statements only outside comments, quotes and `BEGIN ATOMIC` bodies. Malformed text needs no care, because
//! the server parses the whole script before it runs any of it.
//!
//! Source: PostgreSQL 15, section 4.1, "Lexical Structure".

/// Returns the command of the first statement that begins or ends a transaction.
pub fn transaction_statement(sql: &str) -> Option<&'static str> {
    let tokens: Vec<String> = Tokens { rest: sql, has_escapes: false }.map(str::to_ascii_lowercase).collect();
    let tokens: Vec<&str> = tokens.iter().map(String::as_str).collect();

    let mut is_in_body = false;
    for mut statement in tokens.split(|token| *token == ";") {
        if let Some(first) = atomic_body(statement) {
            (statement, is_in_body) = (first, true);
        }
        match statement {
            ["end", ..] if is_in_body => is_in_body = false,
            ["rollback", "to", ..] | ["rollback", _, "to", ..] | ["prepare", _, "as" | "(", ..] => {}
            [first, ..] => {
                let mut commands =
                    ["BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT", "PREPARE"].into_iter();
                if let Some(command) = commands.find(|command| command.eq_ignore_ascii_case(first)) {
                    return Some(command);
                }
            }
            [] => {}
        }
    }
    None
}

/// Returns the tokens after `BEGIN ATOMIC`, if the statement defines a routine with such a body.
fn atomic_body<'a>(statement: &'a [&'a str]) -> Option<&'a [&'a str]> {
    let (["create", "or", "replace", "function" | "procedure", rest @ ..]
    | ["create", "function" | "procedure", rest @ ..]) = statement
    else {
        return None;
    };

    // Within parentheses the two words can be a name and its type or alias.
    let mut depth = 0;
    for (at, pair) in rest.windows(2).enumerate() {
        match pair {
            ["(", _] => depth += 1,
            [")", _] => depth -= 1,
            ["begin", "atomic"] if depth == 0 => return Some(&rest[at + 2..]),
            _ => {}
        }
    }
    None
}

/// Yields words, quoted texts with their quotes, and single other characters. It ends at an unterminated quote or comment.
struct Tokens<'a> {
    rest: &'a str,
    /// A string that begins here follows the prefix `E`, or continues such a string.
    has_escapes: bool,
}

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let text = skip_comments(self.rest)?;
        let length = match text.as_bytes().first()? {
            b'\'' if self.has_escapes => escape_string_length(text)?,
            // A doubled quote reads as two adjacent texts.
            b'\'' | b'"' => text[1..].find(&text[..1])? + 2,
            b'$' => dollar_quote_length(text)?,
            b'0'..=b'9' => 1,
            _ => text.find(|c: char| !is_in_word(c) && c != '$').unwrap_or(text.len()).max(1),
        };

        let (token, rest) = text.split_at(length);
        let is_prefix = token.eq_ignore_ascii_case("e") && rest.starts_with('\'');
        self.has_escapes = is_prefix || (self.has_escapes && token.starts_with('\''));
        self.rest = rest;
        Some(token)
    }
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii()
}

/// Skips white space and comments. Block comments nest.
fn skip_comments(text: &str) -> Option<&str> {
    let (mut at, mut depth) = (0, 0);
    loop {
        match text.as_bytes()[at..] {
            [] => return None,
            [b'/', b'*', ..] => (at, depth) = (at + 2, depth + 1),
            [b'*', b'/', ..] if depth > 0 => (at, depth) = (at + 2, depth - 1),
            [byte, ..] if depth > 0 || byte <= b' ' => at += 1,
            [b'-', b'-', ..] => at += text[at..].find(['\n', '\r'])?,
            _ => return Some(&text[at..]),
        }
    }
}

fn escape_string_length(text: &str) -> Option<usize> {
    let mut at = 1;
    loop {
        match text.as_bytes().get(at)? {
            b'\'' => return Some(at + 1),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

/// A `$` that opens no quote, as in `$1`, has the length 1.
fn dollar_quote_length(text: &str) -> Option<usize> {
    let name = &text[1..];
    let body = name.trim_start_matches(is_in_word).strip_prefix('$');
    let Some(body) = body.filter(|_| !name.starts_with(|c: char| c.is_ascii_digit())) else { return Some(1) };
    let tag = &text[..text.len() - body.len()];
    Some(body.find(tag)? + 2 * tag.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HARMLESS: [&str; 16] = [
        "create table commits (end_at int); -- ; begin\ninsert into commits values (1)",
        "do $$ begin perform 1; end $$",
        "do $é$ begin perform $$; commit; $$; begin null; end; end $é$",
        "select $a$ $A$; commit; $a$",
        "select '; commit', 'it''s; end' as \"; \"\"; end\"",
        r"select E'\'; commit; ''\'; end', '\'",
        "select e'a'\n'\\'; commit'",
        r"select name'\'",
        "select 1 as a$$, '--', '/*'",
        "/* é /* ; */ ; commit */ select 1",
        "create function f() returns int begin atomic select 1; select case when true then 1 end; end",
        "CREATE OR REPLACE PROCEDURE p() BEGIN /* */ ATOMIC END",
        "create function g(begin int) returns int return (select begin atomic)",
        "select begin atomic from (select 1 as begin) t",
        "savepoint s; rollback to s; rollback work to savepoint s; release s",
        "prepare q (int) as select $1; prepare transaction as select 1",
    ];

    #[test]
    fn only_a_real_transaction_statement_is_found() {
        for script in HARMLESS {
            assert_eq!(transaction_statement(script), None, "{script}");
            for (statement, command) in [
                ("/* x */ COMMIT", "COMMIT"),
                ("-- done\r  commit and chain; select 1", "COMMIT"),
                ("end--", "END"),
                ("rollback work", "ROLLBACK"),
                ("abort/**/;", "ABORT"),
                ("begin", "BEGIN"),
                ("start transaction", "START"),
                ("prepare transaction 'as'", "PREPARE"),
            ] {
                assert_eq!(
                    transaction_statement(&format!("{script};{statement}")),
                    Some(command),
                    "{script}"
                );
            }
        }
    }

    #[test]
    fn a_truncated_script_causes_no_panic() {
        for script in HARMLESS {
            for (at, _) in script.char_indices() {
                transaction_statement(&script[..at]);
                transaction_statement(&script[at..]);
            }
        }
    }
}
