//! Reads the entries in a file of raft-engine from wherever it lies, for `audit`: also those that were purged, and those of removed groups.
//!
//! ```text
//! file    magic, version u64, from version 2 on an alignment u64, batch*, then zeros
//! batch   length u56, compression u8, offset of its footer u64, [entry*, crc32 u32 LE], footer      (big-endian)
//! entry   a protobuf message without a length, whose field 4 is ours
//! ```
//! Source: raft-engine 0.4.2, log_batch.rs and file_pipe_log/format.rs. Our logs are neither compressed nor aligned.

use bytes::Bytes;
use prost::Message;
use std::{
    fs::File,
    io::{self, BufReader, Read},
};

const MAGIC: &[u8] = b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5";
const BATCH_HEAD_BYTES: u64 = 16;
/// Far more than the writer puts into one batch.
const BATCH_BYTES_MAX: u64 = 512 << 20;
const READ_BYTES: usize = 256 << 10;

/// Protobuf reads messages in a row as one, in which the repeated field has a value from each.
#[derive(Clone, PartialEq, Message)]
struct Entries {
    #[prost(bytes = "bytes", repeated, tag = "4")]
    data: Vec<Bytes>,
}

pub(crate) fn is_log_file(head: &[u8]) -> bool {
    head.starts_with(MAGIC)
}

fn take_u64(from: &mut impl Read) -> io::Result<u64> {
    let mut bytes = [0; 8];
    from.read_exact(&mut bytes)?;
    Ok(u64::from_be_bytes(bytes))
}

/// Shows `visit` the entries of each batch in the first `len` bytes of a log file, which has not been read from yet.
///
/// # Errors
/// A batch is damaged, or is being written. Those before it have been shown.
pub(crate) fn read_log_file(
    file: File,
    len: u64,
    visit: &mut dyn FnMut(Vec<Bytes>) -> io::Result<()>,
) -> io::Result<()> {
    let damaged = || io::Error::from(io::ErrorKind::InvalidData);
    let mut from = BufReader::with_capacity(READ_BYTES, file);
    from.seek_relative(MAGIC.len() as i64)?;
    let alignment_bytes = if take_u64(&mut from)? >= 2 { 8 } else { 0 };
    from.seek_relative(alignment_bytes as i64)?;

    let mut position = MAGIC.len() as u64 + 8 + alignment_bytes;
    while position + BATCH_HEAD_BYTES <= len {
        let (first, footer_at) = (take_u64(&mut from)?, take_u64(&mut from)?);
        if first == 0 {
            break;
        }
        let (batch_bytes, is_compressed) = (first >> 8, first & 0xFF != 0);
        let fits = batch_bytes <= BATCH_BYTES_MAX.min(len - position);
        if is_compressed || !fits || !(BATCH_HEAD_BYTES..=batch_bytes).contains(&footer_at) {
            return Err(damaged());
        }

        let mut block = vec![0; (footer_at - BATCH_HEAD_BYTES) as usize];
        from.read_exact(&mut block)?;
        visit(entries_of(block).ok_or_else(damaged)?)?;
        from.seek_relative((batch_bytes - footer_at) as i64)?;
        position += batch_bytes;
    }
    Ok(())
}

fn entries_of(mut block: Vec<u8>) -> Option<Vec<Bytes>> {
    if block.is_empty() {
        return Some(Vec::new());
    }
    let (entries, checksum) = block.split_last_chunk::<4>()?;
    if crc32fast::hash(entries) != u32::from_le_bytes(*checksum) {
        return None;
    }

    let len = entries.len();
    block.truncate(len);
    Entries::decode(Bytes::from(block)).ok().map(|entries| entries.data)
}
