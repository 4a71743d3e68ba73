//! Qualified names as text.

pub use planner::parse::calls::split_idents;

use datum::DatumError;
use datum::functions::string_any::quote_ident;

/// Splits `a."B c".d` at its dots and folds what is not quoted.
///
/// # Errors
/// Quotes that do not end, empty parts.
pub fn split_name(text: &str) -> Result<Vec<String>, DatumError> {
    let bad = || DatumError::InvalidParameterValue("invalid name syntax".to_owned());
    let (mut parts, mut rest) = (Vec::new(), text.trim());
    loop {
        let mut part = String::new();
        if let Some(mut quoted) = rest.strip_prefix('"') {
            loop {
                let end = quoted.find('"').ok_or_else(bad)?;
                part.push_str(&quoted[..end]);
                quoted = &quoted[end + 1..];
                match quoted.strip_prefix('"') {
                    Some(more) => (part.push('"'), quoted = more).1,
                    None => break,
                }
            }
            rest = quoted;
        } else {
            let end = rest.find('.').unwrap_or(rest.len());
            part = rest[..end].trim_end().to_lowercase();
            rest = &rest[end..];
        }
        if part.is_empty() || part.len() > text.len() {
            return Err(bad());
        }
        parts.push(part);
        rest = rest.trim_start();
        match rest.strip_prefix('.') {
            Some(more) => rest = more.trim_start(),
            None if rest.is_empty() => return Ok(parts),
            None => return Err(bad()),
        }
    }
}

/// The schema, if there is one, and the name of a relation that a stored expression names. `None`: the text is no name.
pub fn split_relation(text: &str) -> Option<(Option<String>, String)> {
    let mut parts = split_name(text).ok()?;
    let name = parts.pop()?;
    Some((parts.pop(), name))
}

/// `schema.name`, quoted where needed.
pub fn qualified(schema: &str, name: &str) -> String {
    format!("{}.{}", quote_ident(schema), quote_ident(name))
}
