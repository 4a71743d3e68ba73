//! Reads stored values without making datums of them, for whoever fills blocks of columns.

use super::*;

/// Splits the first value off `input`; `None`: the data is damaged.
#[inline]
pub fn split_first(input: &[u8]) -> Option<(&[u8], &[u8])> {
    let len = match *input.first()? {
        INT2 | INT4 | INT8 | DATE | OID => varint_end(input, 1)?,
        NUMERIC_SMALL => varint_end(input, varint_end(input, 1)?)?,
        TEXT | BYTEA if *input.get(1)? < 0x80 => 2 + usize::from(input[1]),
        _ => any_len(input)?,
    };
    input.split_at_checked(len)
}

#[inline]
fn varint_end(input: &[u8], mut at: usize) -> Option<usize> {
    while *input.get(at)? >= 0x80 {
        at += 1;
    }
    Some(at + 1)
}

fn any_len(input: &[u8]) -> Option<usize> {
    let mut rest = input;
    skip(&mut rest).ok()?;
    Some(input.len() - rest.len())
}

/// Whether a whole value is NULL.
#[inline]
pub fn is_null(value: &[u8]) -> bool {
    value == [NULL]
}

/// A whole value of an integer type, a date or a timestamp, as the number that its datum holds.
#[inline]
pub fn integer(value: &[u8]) -> Option<i64> {
    match value.split_first()? {
        (&(INT2 | INT4 | INT8 | DATE), digits) => {
            Some(unzigzag(digits.iter().rev().fold(0, |high, byte| high << 7 | u64::from(byte & 0x7F))))
        }
        (&(TIMESTAMP | TIMESTAMPTZ), bytes) => Some(i64::from_le_bytes(bytes.try_into().ok()?)),
        _ => None,
    }
}

/// The bytes of a whole value of a text type or of bytea. Text is not checked to be UTF-8.
#[inline]
pub fn string(value: &[u8]) -> Option<&[u8]> {
    match *value.first()? {
        TEXT | BYTEA => value.get(varint_end(value, 1)?..),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn stored(datum: &Datum) -> Vec<u8> {
        let mut out = Vec::new();
        encode(&mut out, datum);
        out
    }

    proptest! {
        #[test]
        fn values_read_as_their_datums_do(number: i64, scale in 0u16..200, text in ".{0,100}") {
            prop_assert_eq!(integer(&stored(&Datum::Int8(number))), Some(number));
            prop_assert_eq!(integer(&stored(&Datum::Date(number as i32))), Some(i64::from(number as i32)));
            prop_assert_eq!(integer(&stored(&Datum::Timestamp(number))), Some(number));
            let of_text = stored(&Datum::text(text.as_str()));
            prop_assert_eq!(string(&of_text), Some(text.as_bytes()));

            let numeric = stored(&Datum::Numeric(Numeric::new(number, scale)));
            for value in [of_text, numeric, stored(&Datum::Int8(number)), stored(&Datum::Null)] {
                let followed = [&value[..], b"rest"].concat();
                prop_assert_eq!(split_first(&followed), Some((&value[..], &b"rest"[..])));
                prop_assert_eq!(split_first(&value[..value.len() - 1]), None);
            }
        }
    }
}
