//! How large a value is with all that lies within it.
//!
//! What is shared counts each time, because every encoding writes it each time. A row knows its extent from its making, so a
//! value that repeats one row at each of many levels is measured in a few steps.

use super::Datum;
use crate::budget;
use crate::{DatumError, Numeric};

/// What an element or a field counts for in `Extent::encoded_bytes`, beside its payload.
const VALUE_ENCODED_BYTES: usize = 8;
/// Some functions take long over each byte, such as the division of long numbers.
const ARGUMENT_BYTE_STEPS: usize = 4;
/// A call whose arguments are smaller reserves nothing.
const RESERVED_BYTES_MIN: usize = 64 << 10;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// Elements and fields at all levels.
    pub values: usize,
    /// Of all strings, documents and long numbers.
    pub payload_bytes: usize,
    /// Of the names of all fields, which some encodings repeat for each row.
    pub name_bytes: usize,
}

impl Extent {
    /// Of an array or a row of these values.
    pub fn of(values: &[Datum]) -> Extent {
        let own = Extent { values: values.len(), ..Extent::default() };
        values.iter().fold(own, |all, value| all.plus(value.extent()))
    }

    pub fn plus(self, other: Extent) -> Extent {
        Extent {
            values: self.values.saturating_add(other.values),
            payload_bytes: self.payload_bytes.saturating_add(other.payload_bytes),
            name_bytes: self.name_bytes.saturating_add(other.name_bytes),
        }
    }

    /// Of an array of `count` values of this extent.
    pub fn repeated(self, count: usize) -> Extent {
        Extent {
            values: self.values.saturating_add(1).saturating_mul(count),
            payload_bytes: self.payload_bytes.saturating_mul(count),
            name_bytes: self.name_bytes.saturating_mul(count),
        }
    }

    /// What it would take in memory if nothing were shared.
    pub fn memory_bytes(self) -> usize {
        self.values.saturating_mul(size_of::<Datum>()).saturating_add(self.payload_bytes)
    }

    /// About what its binary, key and stored encodings take.
    pub fn encoded_bytes(self) -> usize {
        self.values.saturating_mul(VALUE_ENCODED_BYTES).saturating_add(self.payload_bytes)
    }

    /// Before a value of this extent is made.
    ///
    /// # Errors
    /// As `budget::reserve_value`.
    pub fn reserve(self) -> Result<(), DatumError> {
        budget::limit_value(self.encoded_bytes())?;
        budget::reserve(self.memory_bytes())
    }

    /// Before such a value is encoded into a buffer, which grows by doubling.
    ///
    /// # Errors
    /// As `budget::reserve`.
    pub fn reserve_encoding(self) -> Result<(), DatumError> {
        budget::reserve(self.encoded_bytes().saturating_add(self.name_bytes).saturating_mul(2))
    }
}

impl Datum {
    pub fn extent(&self) -> Extent {
        let payload_bytes = match self {
            Datum::Array(array) => return Extent::of(&array.values),
            Datum::Record(row) => return row.extent(),
            Datum::Numeric(Numeric::Finite { digits, .. }) => (digits.bits() / u64::from(u8::BITS)) as usize,
            other => other.payload_bytes(),
        };
        Extent { payload_bytes, ..Extent::default() }
    }

    /// The value that a function has made, if it may exist. Every result passes here, so the arguments of any function are bounded.
    ///
    /// # Errors
    /// `ProgramLimitExceeded`, or those of `budget::poll`.
    pub fn bounded(self) -> Result<Datum, DatumError> {
        let bytes = self.extent().encoded_bytes();
        budget::limit_value(bytes)?;
        budget::spend(bytes.saturating_add(budget::CALL_STEPS))?;
        Ok(self)
    }
}

/// Bytes of a row in memory, an estimate.
pub fn row_bytes(row: &[Datum]) -> usize {
    Extent::of(row).memory_bytes().saturating_add(size_of::<Vec<Datum>>())
}

/// Before a function is called. Most results are about as large as the arguments, and a string is copied once more into its datum.
/// A function that makes much more reserves that itself.
///
/// # Errors
/// As `budget::reserve`.
pub fn reserve_call(args: &[Datum], result: &dyn Fn() -> crate::TypeId) -> Result<(), DatumError> {
    let copied = |arg: &Datum| match arg {
        Datum::Array(array) => size_of_val(array.values.as_slice()),
        other => 2 * other.extent().payload_bytes,
    };
    match args.iter().map(copied).sum::<usize>() {
        0 => Ok(()),
        bytes if bytes < RESERVED_BYTES_MIN || matches!(result().category(), 'B' | 'N' | 'D') => {
            budget::spend(bytes.saturating_mul(ARGUMENT_BYTE_STEPS))
        }
        bytes => budget::reserve(bytes),
    }
}
