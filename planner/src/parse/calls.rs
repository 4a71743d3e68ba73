//! The calls of functions in the text of a stored expression.

use super::lexer::{Tok, Token, tokenize};

/// The text with `rename` applied to the schema and name of each call. Text that does not consist of tokens stays as it is.
pub fn rename_functions(sql: &str, mut rename: impl FnMut(Option<&str>, &str) -> Option<String>) -> String {
    let tokens = tokenize(sql).unwrap_or_default();
    let (mut out, mut copied) = (String::with_capacity(sql.len()), 0);
    for (i, pair) in tokens.windows(2).enumerate() {
        let (Tok::Ident { name, .. }, Tok::Punct('(')) = (&pair[0].tok, &pair[1].tok) else { continue };
        let (schema, start) = match &tokens[..i] {
            [.., Token { tok: Tok::Ident { name, .. }, start, .. }, Token { tok: Tok::Punct('.'), .. }] => {
                (Some(name.as_str()), *start)
            }
            _ => (None, pair[0].start),
        };

        if let Some(new) = rename(schema, name) {
            out.push_str(&sql[copied..start]);
            out.push_str(&new);
            copied = pair[0].end;
        }
    }
    out + &sql[copied..]
}

/// Whether the text calls a function of an extension.
pub fn calls_extension(sql: &str, extension: &str) -> bool {
    let mut found = false;
    rename_functions(sql, |_, name| {
        found |= datum::extensions::of_function(name).is_some_and(|of| of.name == extension);
        None
    });
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_of_calls_change() {
        let sql = "\"My s\" . f(f, 'f(') || F (t.f) || g(1)";
        let renamed = rename_functions(sql, |schema, name| {
            (name == "f").then(|| format!("<{}>", schema.unwrap_or("")))
        });
        assert_eq!(renamed, "<My s>(f, 'f(') || <> (t.f) || g(1)");
    }
}
