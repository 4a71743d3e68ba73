//! The type `query_int`: a boolean query for the integers of an array. A value holds its canonical text.

use crate::boolean_query::{Operand, Query, syntax_error};
use crate::held_text;
use datum::{Datum, DatumError, TypeId};

pub const QUERY_INT: TypeId = TypeId(12_914);

impl<'a> Operand<'a> for i32 {
    const ITEMS_MAX: usize = 65_536;
    const TOO_LARGE: &'static str = "query_int expression is too complex";

    fn is_space(character: char) -> bool {
        character == ' '
    }

    /// As in PostgreSQL, a number with a leading zero is octal.
    fn read(text: &'a str) -> Result<(i32, &'a str), DatumError> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let rest = unsigned.trim_start_matches(|character: char| character.is_ascii_digit());
        let radix = if unsigned.starts_with('0') { 8 } else { 10 };
        let number = i32::from_str_radix(&text[..text.len() - rest.len()], radix);
        Ok((number.map_err(|_| syntax_error())?, rest))
    }
}

pub fn parse(text: &str) -> Result<Vec<u8>, DatumError> {
    Ok(Query::<i32>::parse(text)?.to_string().into_bytes())
}

pub fn of(value: &Datum) -> Result<Query<i32>, DatumError> {
    Query::parse(
        held_text::of(QUERY_INT, value)
            .ok_or_else(|| DatumError::Internal("an operand is no query_int".into()))?,
    )
}
