//! Reads arrays that must not contain NULL.

use datum::{Array, Datum, DatumError};

/// The elements of an array, for the functions of ltree and intarray, which take no NULL among them.
pub fn elements<'a, V>(
    array: &'a Array,
    read: impl Fn(&'a Datum) -> Option<V>,
) -> Result<Vec<V>, DatumError> {
    let elements: Option<Vec<V>> = array.values.iter().map(read).collect();
    elements.ok_or_else(|| DatumError::NullValueNotAllowed("array must not contain nulls".into()))
}
