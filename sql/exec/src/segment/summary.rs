//! What a scan knows of a column without reading it.
//!
//! ```text
//! 1 if some row lacks the column, else 0 | nothing, or the least and the greatest value in their stored form
//! ```

use datum::{Datum, value_format};

/// Longer texts leave a column without bounds.
pub(super) const BOUND_BYTES_MAX: usize = 64;

pub(crate) struct Summary {
    /// Such a row reads as NULL, or as the column's missing value.
    pub is_lacked: bool,
    /// Of the values that are not NULL. Texts are ordered by their bytes. `None`: they have no bounds that help.
    pub bounds: Option<[Datum; 2]>,
}

impl Summary {
    /// `bounds` is empty, or has two stored values.
    pub(super) fn encode(is_lacked: bool, bounds: &[u8]) -> Vec<u8> {
        [&[u8::from(is_lacked)][..], bounds].concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Summary> {
        let (is_lacked, mut rest) = bytes.split_first()?;
        let bounds = match rest.is_empty() {
            true => None,
            false => Some([value_format::decode(&mut rest).ok()?, value_format::decode(&mut rest).ok()?]),
        };
        Some(Summary { is_lacked: *is_lacked != 0, bounds })
    }
}
