//! The type `tid`, which names a row.
//!
//! ```text
//! short   (4,17)       32 and 16 bits, as in PostgreSQL
//! long    (0x01d1,0)   the six bytes of `LONG`, then a key of any length
//! ```
//! The long form is Meridian's own: most keys do not fit into 48 bits, and a hash of them could name two rows.
//!
//! A row that has a stamp (`catalog::row::XMIN_STAMP_ID`) is named together with it, so that the name means one version:
//!
//! ```text
//! integer key below 2^31    short: `VERSIONS` begin at 2^46, with 31 bits of the key and 16 bits of the stamp
//! other short forms         long:  `SHORT_TAG`, the short form, the stamp
//! long forms                long:  the key, the stamp
//! ```

use super::Codec;

pub(super) static CODEC: Codec = Codec { parse, receive, text, name: "tid" };

const SHORT_BYTES: usize = 6;
/// No key has this short form, so a driver that reads only six bytes of a long one finds no row by them.
const LONG: [u8; SHORT_BYTES] = [0x80, 0, 0, 0, 0, 0];

/// The short forms that include a stamp. The others are integers in two's complement.
const VERSIONS: std::ops::Range<i64> = 1 << 46..3 << 46;
/// No encoded key begins with this byte.
const SHORT_TAG: u8 = 0xff;

fn short(number: i64) -> Vec<u8> {
    number.to_be_bytes()[8 - SHORT_BYTES..].to_vec()
}

/// The short form of an integer. `None`: it has none.
pub(crate) fn of_integer(number: i64) -> Option<Vec<u8>> {
    (number.unsigned_abs() < VERSIONS.start.unsigned_abs()).then(|| short(number))
}

/// The integer of `of_integer`, whether or not it has got a stamp since.
pub(crate) fn integer(bytes: &[u8]) -> Option<i64> {
    let bytes = match key(bytes) {
        Some([SHORT_TAG, rest @ ..]) => rest.get(..SHORT_BYTES)?,
        _ => bytes,
    };
    let unsigned = i64::from_be_bytes([&[0; 8 - SHORT_BYTES][..], bytes].concat().try_into().ok()?);
    Some(if VERSIONS.contains(&unsigned) { (unsigned - VERSIONS.start) >> 16 } else { unsigned << 16 >> 16 })
}

/// The name of the version of a row that has this stamp.
pub(crate) fn with_stamp(row: &[u8], stamp: i64) -> Vec<u8> {
    match integer(row) {
        // The last 16 bits are never 0, as those of `LONG` are, and differ between consecutive stamps.
        Some(number @ 0..0x8000_0000) => {
            short(VERSIONS.start + (number << 16) + 1 + stamp.rem_euclid(0xffff))
        }
        Some(_) => [&LONG[..], &[SHORT_TAG], row, &stamp.to_be_bytes()].concat(),
        None => [row, &stamp.to_be_bytes()].concat(),
    }
}

pub(crate) fn of_key(key: &[u8]) -> Vec<u8> {
    [&LONG[..], key].concat()
}

/// The key in a long form.
pub(crate) fn key(bytes: &[u8]) -> Option<&[u8]> {
    bytes.strip_prefix(&LONG[..]).filter(|key| !key.is_empty())
}

fn parse(text: &str) -> Option<Vec<u8>> {
    if let Some(rest) = text.trim().strip_prefix("(0x") {
        let key = hex::decode(rest.strip_suffix(",0)")?).ok()?;
        return (!key.is_empty()).then(|| of_key(&key));
    }

    let (block, place) = text.trim().strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    let (block, place) = (block.trim_start(), place.trim_start().parse::<u16>().ok()?);
    // As an OID, a block may be written as a signed number.
    let block = block.parse::<u32>().or_else(|_| block.parse::<i32>().map(i32::cast_unsigned)).ok()?;
    Some([&block.to_be_bytes()[..], &place.to_be_bytes()[..]].concat())
}

fn receive(body: &[u8]) -> Option<Vec<u8>> {
    (body.len() == SHORT_BYTES || key(body).is_some()).then(|| body.to_vec())
}

fn text(bytes: &[u8]) -> Option<String> {
    if let Some(key) = key(bytes) {
        return Some(format!("(0x{},0)", hex::encode(key)));
    }
    let (block, place) = bytes.split_first_chunk::<4>()?;
    Some(format!("({},{})", u32::from_be_bytes(*block), u16::from_be_bytes(place.try_into().ok()?)))
}
