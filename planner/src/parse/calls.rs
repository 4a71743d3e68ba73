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

/// The bytes of the name, with its schema, of the call that begins at a position; and the name alone.
pub fn name_of_call(sql: &str, at: usize) -> Option<(std::ops::Range<usize>, String)> {
    let tokens = tokenize(sql).ok()?;
    let rest = &tokens[tokens.iter().position(|token| token.at == at)?..];
    let (word, after) = rest
        .chunks_exact(2)
        .map(|pair| (&pair[0], &pair[1]))
        .find(|(_, after)| after.tok != Tok::Punct('.'))?;
    match (&word.tok, &after.tok) {
        (Tok::Ident { name, .. }, Tok::Punct('(')) => Some((rest[0].start..word.end, name.clone())),
        _ => None,
    }
}

/// The bytes and the symbol of the unqualified operator at a position.
pub fn operator_at(sql: &str, at: usize) -> Option<(std::ops::Range<usize>, String)> {
    let token = tokenize(sql).ok()?.into_iter().find(|token| token.at == at)?;
    let Tok::Op(symbol) = token.tok else { return None };
    Some((token.start..token.end, symbol))
}

/// Splits a list of identifiers, as in search_path.
pub fn split_idents(text: &str) -> Vec<String> {
    let mut out = Vec::new();
    let mut chars = text.chars().peekable();
    loop {
        while chars.next_if(|c| c.is_whitespace() || *c == ',').is_some() {}
        let Some(first) = chars.peek().copied() else { break };
        let mut name = String::new();
        if first == '"' {
            chars.next();
            while let Some(c) = chars.next() {
                if c == '"' && chars.next_if_eq(&'"').is_none() {
                    break;
                }
                name.push(c);
            }
        } else {
            while let Some(c) = chars.next_if(|c| *c != ',' && !c.is_whitespace()) {
                name.extend(c.to_lowercase());
            }
        }
        out.push(name);
    }
    out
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
