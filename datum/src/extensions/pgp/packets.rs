//! The packets of a message: a tag, a length and a body (RFC 4880, section 4).

pub const SESSION_KEY: u8 = 3;
pub const COMPRESSED: u8 = 8;
/// Encrypted data without a hash of their content.
pub const UNPROTECTED: u8 = 9;
pub const MARKER: u8 = 10;
pub const LITERAL: u8 = 11;
pub const PROTECTED: u8 = 18;

const NEW_FORMAT: u8 = 0xC0;

/// Appends a packet whose body has less than 4 GiB, as every value has.
pub fn put(out: &mut Vec<u8>, tag: u8, body: &[u8]) {
    out.push(NEW_FORMAT | tag);
    match body.len() {
        length @ ..192 => out.push(length as u8),
        length => {
            out.push(255);
            out.extend((length as u32).to_be_bytes());
        }
    }
    out.extend_from_slice(body);
}

fn number(input: &mut &[u8], bytes: usize) -> Option<usize> {
    Some(input.split_off(..bytes)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

/// The tag and body of the first packet. `None`: it is malformed or cut.
pub fn take(input: &mut &[u8]) -> Option<(u8, Vec<u8>)> {
    let first = input.split_off_first().copied().filter(|first| first & 0x80 != 0)?;
    if first & NEW_FORMAT != NEW_FORMAT {
        let length = if first & 3 == 3 { input.len() } else { number(input, 1 << (first & 3))? };
        return Some((first >> 2 & 0x0F, input.split_off(..length)?.to_vec()));
    }

    let mut body = Vec::new();
    loop {
        let (length, is_last) = match number(input, 1)? {
            short @ ..192 => (short, true),
            high @ 192..224 => (((high - 192) << 8) + number(input, 1)? + 192, true),
            255 => (number(input, 4)?, true),
            part => (1 << (part & 0x1F), false),
        };
        body.extend_from_slice(input.split_off(..length)?);
        if is_last {
            return Some((first & !NEW_FORMAT, body));
        }
    }
}
