//! LZ4 for the bytes of large writes, which would otherwise be copied, encrypted and synced many times at their full size.

use kv::{
    Bytes, DecodeError,
    command::{Command, WriteIter},
    intent_page::IntentPage,
};

const COMMAND_BYTES_MIN: usize = 4 << 10;
/// LZ4 cannot pack more bytes than this into one.
const RATIO_MAX: usize = 255;
/// Bytes that are compressed together. Background work gives way between two such chunks.
const CHUNK_BYTES: usize = 32 << 10;

/// ```text
/// plain length u32 LE, then for each chunk: packed length u32 LE, LZ4 block
/// ```
pub(crate) fn compress(plain: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(plain.len() / 2);
    out.extend((plain.len() as u32).to_le_bytes());

    let mut packed = vec![0; lz4_flex::block::get_maximum_output_size(plain.len().min(CHUNK_BYTES))];
    for chunk in plain.chunks(CHUNK_BYTES) {
        let len = lz4_flex::block::compress_into(chunk, &mut packed).expect("there is room for any chunk");
        out.extend((len as u32).to_le_bytes());
        out.extend_from_slice(&packed[..len]);
        runtime::background::offer_core();
    }
    out.into()
}

pub(crate) fn expand(packed: &[u8]) -> Result<Bytes, DecodeError> {
    try_expand(packed).map(Bytes::from).ok_or(DecodeError::Form { what: "a compressed write" })
}

fn try_expand(packed: &[u8]) -> Option<Vec<u8>> {
    let (len, mut rest) = take_length(packed).filter(|(len, _)| len / RATIO_MAX <= packed.len())?;
    let mut plain = Vec::with_capacity(len);
    for start in (0..len).step_by(CHUNK_BYTES) {
        plain.resize(len.min(start + CHUNK_BYTES), 0);
        let chunk = &mut plain[start..];
        let (packed, after) = take_length(rest).and_then(|(len, rest)| rest.split_at_checked(len))?;
        lz4_flex::block::decompress_into(packed, chunk).ok().filter(|len| *len == chunk.len())?;
        rest = after;
        runtime::background::offer_core();
    }
    rest.is_empty().then_some(plain)
}

fn take_length(bytes: &[u8]) -> Option<(usize, &[u8])> {
    bytes.split_first_chunk().map(|(len, rest)| (u32::from_le_bytes(*len) as usize, rest))
}

/// Whether a command is large, and holds what only replicas of release 0.5 are sent.
pub(crate) fn suits(command: &Command) -> bool {
    let bytes = command.writes.len() + command.blocks.iter().map(|block| block.entries.len()).sum::<usize>();
    let has_pages =
        || WriteIter::new(&command.writes).flatten().any(|write| IntentPage::of(&write).is_some());
    bytes >= COMMAND_BYTES_MIN && (!command.blocks.is_empty() || has_pages())
}

fn parts(command: &mut Command) -> impl Iterator<Item = &mut Bytes> {
    command.blocks.iter_mut().map(|block| &mut block.entries).chain([&mut command.writes])
}

pub(crate) fn compress_command(command: &mut Command) {
    parts(command).for_each(|part| *part = compress(part));
    command.is_compressed = true;
}

/// The bytes that `expand_command` allocates.
pub(crate) fn expanded_bytes(command: &Command) -> usize {
    let parts = command.blocks.iter().map(|block| &block.entries).chain([&command.writes]);
    parts.filter(|_| command.is_compressed).filter_map(|part| take_length(part)).map(|(len, _)| len).sum()
}

pub(crate) fn expand_command(command: &mut Command) -> Result<(), DecodeError> {
    if std::mem::take(&mut command.is_compressed) {
        for part in parts(command) {
            *part = expand(part)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_come_back_and_torn_ones_are_refused() {
        for (len, period) in [(0, 1), (1, 1), (CHUNK_BYTES, 251), (9 * CHUNK_BYTES + 1, 1)] {
            let plain: Vec<u8> = (0..len).map(|at| (at % period) as u8).collect();
            let packed = compress(&plain);
            assert_eq!(expand(&packed).unwrap(), plain);
            assert!(expand(&packed[..packed.len() - 1]).is_err());
        }
        assert!(expand(&[0xFF; 8]).is_err());
    }
}
