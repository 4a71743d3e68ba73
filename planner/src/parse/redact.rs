//! The text of a statement without its values, for logs.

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
