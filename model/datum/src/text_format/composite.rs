//! Reads the text of a value of a composite type: `(1,"a b",)`.

use super::input;
use crate::{Datum, DatumError, EvalContext, Record, TypeId};
use std::iter::Peekable;
use std::str::Chars;

pub(super) fn parse(ty: TypeId, text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    let row_type = ctx.enums.composite(ty)?;
    let malformed = |why| DatumError::MalformedRecord { text: text.to_owned(), why };
    let inside = text.trim_ascii_start().strip_prefix('(');
    let mut chars = inside.ok_or_else(|| malformed("Missing left parenthesis."))?.chars().peekable();

    let mut values = Vec::with_capacity(row_type.types.len());
    for ty in &row_type.types {
        if !values.is_empty() && chars.next() != Some(',') {
            return Err(malformed("Too few columns."));
        }
        values.push(match chars.peek() {
            Some(',' | ')') => Datum::Null,
            _ => input(*ty, &field(&mut chars).ok_or_else(|| malformed("Unexpected end of input."))?, ctx)?,
        });
    }

    if chars.next() != Some(')') {
        return Err(malformed("Too many columns."));
    }
    if chars.any(|c| !c.is_ascii_whitespace()) {
        return Err(malformed("Junk after right parenthesis."));
    }
    Ok(Datum::Record(Record::typed(row_type, values)))
}

/// The text of a row with the attributes `from`, rewritten for the attributes `to`. Those that it lacks are NULL.
/// `None`: it is no such row.
pub fn with_attributes(text: &str, from: &[u32], to: &[u32]) -> Option<String> {
    let mut chars = text.trim_ascii().strip_prefix('(')?.chars().peekable();
    let mut fields = Vec::with_capacity(from.len());
    while fields.len() < from.len() {
        fields.push(match chars.peek() {
            Some(',' | ')') => String::new(),
            _ => format!("\"{}\"", field(&mut chars)?.replace('\\', "\\\\").replace('"', "\"\"")),
        });
        chars.next_if_eq(if fields.len() < from.len() { &',' } else { &')' })?;
    }

    let kept = |number: &u32| from.iter().position(|old| old == number).map_or("", |at| fields[at].as_str());
    chars.next().is_none().then(|| format!("({})", to.iter().map(kept).collect::<Vec<_>>().join(",")))
}

/// Takes the characters up to the next delimiter, without quotes and escapes. `None`: the text ends before one.
fn field(chars: &mut Peekable<Chars<'_>>) -> Option<String> {
    let (mut text, mut is_quoted) = (String::new(), false);
    while is_quoted || !matches!(chars.peek()?, ',' | ')') {
        match chars.next()? {
            '\\' => text.push(chars.next()?),
            '"' if is_quoted && chars.next_if_eq(&'"').is_some() => text.push('"'),
            '"' => is_quoted = !is_quoted,
            other => text.push(other),
        }
    }
    Some(text)
}
