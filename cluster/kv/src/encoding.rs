//! Order-preserving encodings of primitives: bytes compare as the values do.
//!
//! ```text
//! u32, u64   big-endian
//! bytes      0x00 -> 0x00 0xFF, terminated by 0x00 0x01
//! ```
//! Descending columns complement every byte of the ascending form (done by `catalog`).

use crate::DecodeError;

pub fn put_u32(out: &mut Vec<u8>, v: u32) {
    out.extend_from_slice(&v.to_be_bytes());
}
pub fn put_u64(out: &mut Vec<u8>, v: u64) {
    out.extend_from_slice(&v.to_be_bytes());
}
pub fn put_bytes(out: &mut Vec<u8>, v: &[u8]) {
    for &b in v {
        out.push(b);
        if b == 0 {
            out.push(0xFF);
        }
    }
    out.extend_from_slice(&[0x00, 0x01]);
}

fn take<'a>(input: &mut &'a [u8], n: usize, what: &'static str) -> Result<&'a [u8], DecodeError> {
    if input.len() < n {
        return Err(DecodeError::Length { what, want: n, got: input.len() });
    }
    let (head, rest) = input.split_at(n);
    *input = rest;
    Ok(head)
}

/// Each `take_` reads one value from the front of `input` and moves it on.
///
/// # Errors
/// `DecodeError` if the bytes end early or are not of the form; the data is corrupt.
pub fn take_u32(input: &mut &[u8]) -> Result<u32, DecodeError> {
    Ok(u32::from_be_bytes(take(input, 4, "u32")?.try_into().expect("4 bytes taken")))
}
pub fn take_u64(input: &mut &[u8]) -> Result<u64, DecodeError> {
    Ok(u64::from_be_bytes(take(input, 8, "u64")?.try_into().expect("8 bytes taken")))
}
pub fn take_bytes(input: &mut &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut out = Vec::new();
    let mut at = 0;
    loop {
        match (input.get(at), input.get(at + 1)) {
            (Some(0), Some(0x01)) => {
                *input = &input[at + 2..];
                return Ok(out);
            }
            (Some(0), Some(0xFF)) => {
                out.push(0);
                at += 2;
            }
            (Some(0), _) | (None, _) => return Err(DecodeError::Form { what: "escaped bytes" }),
            (Some(&b), _) => {
                out.push(b);
                at += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn enc<T>(v: T, put: impl Fn(&mut Vec<u8>, T)) -> Vec<u8> {
        let mut out = Vec::new();
        put(&mut out, v);
        out
    }

    proptest! {
        #[test]
        fn bytes_keep_order_also_as_prefixes(a: Vec<u8>, b: Vec<u8>) {
            let (x, y) = (enc(&a[..], put_bytes), enc(&b[..], put_bytes));
            prop_assert_eq!(a.cmp(&b), x.cmp(&y));
            prop_assert_eq!(take_bytes(&mut &x[..]).unwrap(), a);
        }
    }

    #[test]
    fn a_torn_value_is_an_error() {
        assert!(take_bytes(&mut &[b'a', 0][..]).is_err());
        assert!(take_u64(&mut &[1, 2][..]).is_err());
    }
}
