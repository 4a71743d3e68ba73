//! The comments before and after the statements of a text, where applications put their tags.

use super::lexer::{Tok, tokenize};

/// A text in three pieces. `before` and `after` hold only comments, spaces and semicolons.
#[derive(Debug, PartialEq, Eq)]
pub struct Margins<'a> {
    pub before: &'a str,
    pub statements: &'a str,
    pub after: &'a str,
}

/// `None`: the text is malformed, or has no statement.
pub fn margins(text: &str) -> Option<Margins<'_>> {
    let tokens = tokenize(text).ok()?;
    let mut inner = tokens.iter().filter(|token| !matches!(token.tok, Tok::End | Tok::Punct(';')));
    let first = inner.next()?;
    let (start, end) = (first.start, inner.next_back().unwrap_or(first).end);
    Some(Margins { before: &text[..start], statements: &text[start..end], after: &text[end..] })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_comments_lie_in_the_margins() {
        let cut = |text| margins(text).map(|m| [m.before, m.statements, m.after]);
        assert_eq!(cut("/*a*/ begin /*b*/; --c"), Some(["/*a*/ ", "begin", " /*b*/; --c"]));
        assert_eq!(cut("select '/*', 1 --'*/"), Some(["", "select '/*', 1", " --'*/"]));
        assert_eq!(cut("select 1 --/*\n+1 --*/"), Some(["", "select 1 --/*\n+1", " --*/"]));
        assert_eq!((cut("/*a*/;"), cut("select '/*a*/")), (None, None));
    }
}
