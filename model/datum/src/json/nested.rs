//! Makes an SQL array of nested JSON arrays. The first elements decide how many dimensions it has.

use super::Kind;
use super::error::Condition;
use super::lexer::Escapes;
use super::part::Part;
use crate::array::{Dimension, check_dimension_count};
use crate::{Array, Datum, DatumError, TypeId};

type Convert<'a> = &'a dyn Fn(Part<'_>) -> Result<Datum, DatumError>;

/// `key` names the member that holds `value`, for errors.
pub(super) fn array(
    key: &str,
    element: TypeId,
    value: Part<'_>,
    convert: Convert<'_>,
) -> Result<Datum, DatumError> {
    let mut dimensions = Vec::new();
    let mut first = Some(value);
    while let Some(array) = first.filter(|part| part.kind() == Kind::Array) {
        let elements = array.elements(Escapes::Decoded)?;
        dimensions.push(Dimension::from_one(elements.len()));
        check_dimension_count(dimensions.len())?;
        first = elements.first().copied();
    }

    let mut flattener = Flattener { key, convert, path: Vec::new(), values: Vec::new() };
    flattener.add(value, &dimensions)?;
    Array::shaped(element, &dimensions, flattener.values).map(Datum::from)
}

struct Flattener<'a> {
    key: &'a str,
    convert: Convert<'a>,
    /// The indexes that lead to the value at hand.
    path: Vec<usize>,
    values: Vec<Datum>,
}

impl Flattener<'_> {
    fn add(&mut self, value: Part<'_>, dimensions: &[Dimension]) -> Result<(), DatumError> {
        let Some((dimension, inner)) = dimensions.split_first() else {
            self.values.push((self.convert)(value)?);
            return Ok(());
        };
        if value.kind() != Kind::Array {
            let path: String = self.path.iter().map(|index| format!("[{index}]")).collect();
            let hint = format!("See the array element {path} of key \"{}\".", self.key);
            return Err(Condition::InvalidTextRepresentation
                .error("expected JSON array")
                .with_hint(hint)
                .into());
        }

        let elements = value.elements(Escapes::Decoded)?;
        if elements.len() != dimension.length {
            let error = Condition::InvalidTextRepresentation.error("malformed JSON array");
            return Err(error
                .with_detail("Multidimensional arrays must have sub-arrays with matching dimensions.")
                .into());
        }
        for (index, element) in elements.into_iter().enumerate() {
            self.path.push(index);
            self.add(element, inner)?;
            self.path.pop();
        }
        Ok(())
    }
}
