//! What a document costs to print and to rebuild, which its size does not tell.
//!
//! `1e-16383` takes four bytes and prints as 16 KB, and each container copies all that lies within it. A document is measured
//! when it is made, because printing cannot fail. A part of a document costs no more than the whole.

use super::Node;
use crate::json::error::too_deep;
use crate::json::{BYTES_MAX, DEPTH_MAX, Kind};
use crate::{DatumError, value_format};

/// Printed digits of all numbers.
const DIGITS_MAX: usize = BYTES_MAX;
/// A number with more digits is long: converting it from or to decimal is slow.
const SHORT_DIGITS_MAX: usize = 1_000;
/// Printed digits of all long numbers.
const LONG_DIGITS_MAX: usize = 4 << 20;
/// Bytes of all keys and values, each counted once for each container around it.
const NESTED_BYTES_MAX: usize = 16 * BYTES_MAX;
/// What a container spends on the end of a child, at most.
const END_BYTES: usize = 4;
/// A document of this size reaches no bound: a level takes two bytes, and a number of the greatest scale five with its end.
const UNMEASURED_BYTES_MAX: usize = 1 << 10;

#[derive(Default)]
pub(super) struct Cost {
    digits: usize,
    long_digits: usize,
    nested_bytes: usize,
}

impl Cost {
    /// Refuses a document that is nested too deeply or costs too much.
    pub fn check(document: Node<'_>) -> Result<(), DatumError> {
        if document.size() <= UNMEASURED_BYTES_MAX { Ok(()) } else { Cost::default().add_value(document, 0) }
    }

    /// Counts bytes that lie within `level` containers.
    pub fn add_bytes(&mut self, bytes: usize, level: usize) -> Result<(), DatumError> {
        self.nested_bytes += (bytes + END_BYTES) * level;
        check_bound(self.nested_bytes, NESTED_BYTES_MAX, "bytes times levels of nesting")
    }

    /// Counts the digits of a number, estimated from its scale and its size.
    pub fn add_digits(&mut self, number: Node<'_>) -> Result<(), DatumError> {
        let mut after_tag = number.0.get(1..).unwrap_or_default();
        let scale = value_format::take_varint(&mut after_tag)?.min(u64::from(u16::MAX)) as usize;
        // A byte holds less than two and a half digits.
        let digits = scale.max(after_tag.len() * 5 / 2);

        self.digits += digits;
        if digits > SHORT_DIGITS_MAX {
            self.long_digits += digits;
        }
        check_bound(self.digits, DIGITS_MAX, "digits in its numbers")?;
        check_bound(self.long_digits, LONG_DIGITS_MAX, "digits in very long numbers")
    }

    fn add_value(&mut self, value: Node<'_>, level: usize) -> Result<(), DatumError> {
        let kind = value.kind();
        if kind == Kind::Number {
            self.add_digits(value)?;
        }
        if kind.is_scalar() {
            return self.add_bytes(value.size(), level);
        }
        if level == DEPTH_MAX {
            return Err(too_deep());
        }

        self.add_bytes(0, level)?;
        value.members().try_for_each(|(key, _)| self.add_bytes(key.len(), level + 1))?;
        for at in 0..value.count() {
            self.add_value(value.value(at), level + 1)?;
        }
        Ok(())
    }
}

fn check_bound(count: usize, max: usize, what: &str) -> Result<(), DatumError> {
    if count <= max {
        return Ok(());
    }
    Err(DatumError::ProgramLimitExceeded(format!("jsonb document with {count} {what} exceeds {max}")))
}
