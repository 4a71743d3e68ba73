//! Strings of bits, the values of `bit` and `bit varying`.

use crate::{DatumError, SqlType, TypeId};
use std::sync::Arc;

/// Bits of one string at most, which is the greatest length that PostgreSQL lets a type declare.
pub const BITS_MAX: usize = 83_886_080;

/// The first bit is the highest of the first byte, and what the last byte has to spare is zero. So the derived order is SQL's.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bits {
    bytes: Arc<[u8]>,
    count: u32,
}

pub(crate) fn check_count(count: usize) -> Result<(), DatumError> {
    if count <= BITS_MAX {
        return Ok(());
    }
    Err(DatumError::ProgramLimitExceeded(format!(
        "bit string length exceeds the maximum allowed ({BITS_MAX})"
    )))
}

/// The caller keeps to `BITS_MAX`.
impl FromIterator<bool> for Bits {
    fn from_iter<I: IntoIterator<Item = bool>>(bits: I) -> Bits {
        let (mut bytes, mut count) = (Vec::new(), 0);
        for bit in bits {
            bytes.resize(count / 8 + 1, 0);
            bytes[count / 8] |= u8::from(bit) << (7 - count % 8);
            count += 1;
        }
        Bits::cut(bytes, count)
    }
}

impl Bits {
    /// `None`: the bytes are not as many as so many bits need. Bits beyond the count are dropped.
    pub fn from_bytes(bytes: &[u8], count: usize) -> Option<Bits> {
        (count <= BITS_MAX && bytes.len() == count.div_ceil(8)).then(|| Bits::cut(bytes.to_vec(), count))
    }

    /// The first `count` bits of the bytes, with zeros where these end.
    pub(crate) fn cut(mut bytes: Vec<u8>, count: usize) -> Bits {
        bytes.resize(count.div_ceil(8), 0);
        let spare = bytes.len() * 8 - count;
        if let Some(last) = bytes.last_mut() {
            *last &= 0xFF << spare;
        }
        Bits { bytes: bytes.into(), count: count as u32 }
    }

    /// Binary digits, perhaps behind `b`, or hexadecimal ones behind `x`.
    ///
    /// # Errors
    /// For the client.
    pub fn parse(text: &str) -> Result<Bits, DatumError> {
        let (digits, width, kind) = match text.strip_prefix(['x', 'X']) {
            Some(digits) => (digits, 4, "hexadecimal"),
            None => (text.strip_prefix(['b', 'B']).unwrap_or(text), 1, "binary"),
        };
        check_count(digits.len().saturating_mul(width))?;

        let radix = 1 << width;
        if let Some(c) = digits.chars().find(|c| !c.is_digit(radix)) {
            return Err(DatumError::MalformedText(format!("\"{c}\" is not a valid {kind} digit")));
        }
        let values = digits.chars().filter_map(|c| c.to_digit(radix));
        Ok(values.flat_map(|value| (0..width).rev().map(move |at| (value >> at) & 1 == 1)).collect())
    }

    /// The lowest `count` bits of a number, whose sign fills what it lacks.
    pub(crate) fn of_integer(number: i64, count: usize) -> Bits {
        (0..count).rev().map(|at| (number >> at.min(63)) & 1 == 1).collect()
    }

    pub fn count(&self) -> usize {
        self.count as usize
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The bit at a place from 0; beyond the end there are zeros.
    pub fn get(&self, at: usize) -> bool {
        self.bytes.get(at / 8).is_some_and(|byte| byte & (0x80 >> (at % 8)) != 0)
    }

    pub fn iter(&self) -> impl Iterator<Item = bool> + '_ {
        (0..self.count()).map(|at| self.get(at))
    }

    /// Gives it the length that the type asks for. A written cast cuts and pads, and anything else refuses to.
    pub(crate) fn fit(self, ty: SqlType, explicit: bool) -> Result<Bits, DatumError> {
        let Ok(wanted) = usize::try_from(ty.typmod) else { return Ok(self) };
        let count = self.count();
        match ty.id {
            _ if count == wanted => Ok(self),
            TypeId::VARBIT if count < wanted => Ok(self),
            _ if explicit => Ok(Bits::cut(self.bytes.to_vec(), wanted)),
            TypeId::VARBIT => Err(DatumError::BitStringTooLong(wanted)),
            _ => Err(DatumError::StringDataLengthMismatch(format!(
                "bit string length {count} does not match type {ty}"
            ))),
        }
    }

    pub(crate) fn write_into(&self, out: &mut String) {
        out.extend(self.iter().map(|bit| if bit { '1' } else { '0' }));
    }

    pub(crate) fn send_into(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.count.to_be_bytes());
        out.extend_from_slice(&self.bytes);
    }

    pub(crate) fn receive(body: &[u8], ty: SqlType) -> Result<Bits, DatumError> {
        let sent = body.split_first_chunk::<4>();
        let bits =
            sent.and_then(|(count, bytes)| Bits::from_bytes(bytes, u32::from_be_bytes(*count) as usize));
        let why = "invalid length in external bit string";
        bits.ok_or_else(|| DatumError::InvalidBinaryRepresentation {
            type_name: ty.id.to_string(),
            why: why.into(),
        })?
        .fit(ty, false)
    }
}
