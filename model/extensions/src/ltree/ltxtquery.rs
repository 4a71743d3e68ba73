//! The type `ltxtquery`: a boolean query for labels anywhere in a path. A value holds its canonical text.

use super::label::{LabelPattern, is_label_char};
use super::path::Path;
use crate::boolean_query::{Operand, Query};
use datum::{DatumError, TypeId};

pub const LTXTQUERY: TypeId = TypeId(12_906);
const OPERAND_BYTES_MAX: usize = 255;

pub type Ltxtquery<'a> = Query<LabelPattern<'a>>;

impl<'a> Operand<'a> for LabelPattern<'a> {
    const ITEMS_MAX: usize = 32_768;
    const TOO_LARGE: &'static str = "ltxtquery is too large";

    fn is_space(character: char) -> bool {
        character.is_whitespace()
    }

    fn read(text: &'a str) -> Result<(Self, &'a str), DatumError> {
        let (pattern, rest) = LabelPattern::split(text);
        if pattern.text.is_empty() {
            Err(DatumError::SyntaxError("operand syntax error".into()))
        } else if rest.starts_with(is_label_char) {
            Err(DatumError::SyntaxError("modifiers syntax error".into()))
        } else if pattern.text.len() > OPERAND_BYTES_MAX {
            Err(DatumError::InvalidParameterValue("operand is too long".into()))
        } else {
            Ok((pattern, rest))
        }
    }
}

pub fn matches(query: &Ltxtquery<'_>, path: Path<'_>) -> Result<bool, DatumError> {
    query.evaluate(|pattern| {
        for label in path.labels() {
            if pattern.matches(label)? {
                return Ok(true);
            }
        }
        Ok(false)
    })
}
