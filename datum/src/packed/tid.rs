//! The type `tid`: the block and the place of a row in a PostgreSQL, as 32 and 16 bits. Meridian's own rows have none.

use super::Codec;

pub(super) static CODEC: Codec =
    Codec { parse, receive: |body| (body.len() == 6).then(|| body.to_vec()), text, name: "tid" };

fn parse(text: &str) -> Option<Vec<u8>> {
    let (block, place) = text.trim().strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    let (block, place) = (block.trim_start(), place.trim_start().parse::<u16>().ok()?);
    // As an OID, a block may be written as a signed number.
    let block = block.parse::<u32>().or_else(|_| block.parse::<i32>().map(i32::cast_unsigned)).ok()?;
    Some([&block.to_be_bytes()[..], &place.to_be_bytes()[..]].concat())
}

fn text(bytes: &[u8]) -> Option<String> {
    let (block, place) = bytes.split_first_chunk::<4>()?;
    Some(format!("({},{})", u32::from_be_bytes(*block), u16::from_be_bytes(place.try_into().ok()?)))
}
