//! The text of a statement without its values, for logs.

use super::ast::StatementKind;
use super::ddl::Session;
use super::lexer::{Tok, tokenize};

/// Puts `?` in the place of each string and number, and leaves comments out. Of malformed text nothing is left.
pub fn without_literals(text: &str) -> String {
    let mut out = String::new();
    let mut last_end = 0;
    for token in tokenize(text).unwrap_or_default() {
        let shown = match token.tok {
            Tok::String(_) | Tok::BitString(_) | Tok::Number(_) => "?",
            Tok::Ident { .. } | Tok::Param(_) | Tok::Op(_) | Tok::Punct(_) => &text[token.start..token.end],
            Tok::End => break,
        };

        if token.start > last_end && !out.is_empty() {
            out.push(' ');
        }
        out.push_str(shown);
        last_end = token.end;
    }
    out
}

/// Logs and views of activity show a statement's text, so it must not keep the password of a subscription.
pub(super) fn shown_text(text: String, kind: &StatementKind) -> String {
    let may_have_password = match kind {
        StatementKind::Session(command) => {
            matches!(**command, Session::Subscription(_) | Session::Do { .. } | Session::Prepare { .. })
        }
        kind => matches!(kind, StatementKind::Explain { .. }),
    };
    if may_have_password && mentions_connection_string(&text) { without_literals(&text) } else { text }
}

/// Whether a text has the words of CREATE or ALTER SUBSCRIPTION with a connection string, even within a string or a block.
pub fn mentions_connection_string(text: &str) -> bool {
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let mut follows =
        |wanted: &[&str]| words.any(|word| wanted.iter().any(|own| own.eq_ignore_ascii_case(word)));
    follows(&["create", "alter"]) && follows(&["subscription"]) && follows(&["connection"])
}
