//! What lies within the encryption: a literal packet, which a compressed packet may enclose (RFC 4880, sections 5.6 and 5.9).
//!
//! ```text
//! compressed  the number of the algorithm, packed packets
//! literal     the kind of content, a file name with its length, a time, the content
//! ```

use super::options::Options;
use super::packets::{self, take_byte, take_bytes, take_length};
use super::properties::{Properties, Property};
use super::{corrupt, failed};
use crate::datetime::SECOND_MICROS;
use crate::datetime::civil::UNIX_EPOCH_MICROS;
use crate::functions::args::compute;
use crate::{Datum, DatumError, EvalContext, binary_format};
use miniz_oxide::inflate::TINFLStatus;
use miniz_oxide::{deflate, inflate};

const STORED: u8 = 0;
pub const ZIP: u8 = 1;
const ZLIB: u8 = 2;
const BZIP2: u8 = 3;
/// What a message may unpack to. Nothing larger is packed either, so that what we write can be read.
pub const UNPACKED_BYTES_MAX: usize = 64 << 20;

const BINARY: u8 = b'b';
const TEXT: u8 = b't';
const UNICODE: u8 = b'u';

#[derive(Default)]
pub struct Content {
    pub bytes: Vec<u8>,
    is_binary: bool,
}

impl Content {
    pub fn text(&self, options: &Options) -> Result<Datum, DatumError> {
        if self.is_binary {
            return Err(failed("Not text data"));
        }
        let text = binary_format::utf8(&self.bytes)?;
        Ok(if options.converts_line_ends {
            Datum::text(text.replace("\r\n", "\n"))
        } else {
            Datum::text(text)
        })
    }
}

fn unsupported() -> DatumError {
    failed("Unsupported compression algorithm")
}

fn too_large() -> DatumError {
    DatumError::ProgramLimitExceeded(format!(
        "content of a compressed PGP message exceeds {UNPACKED_BYTES_MAX} bytes"
    ))
}

/// Appends the packets for a text or for bytes.
pub fn put(out: &mut Vec<u8>, ctx: &EvalContext, options: &Options, data: &Datum) -> Result<(), DatumError> {
    let seconds = ((ctx.statement_micros - UNIX_EPOCH_MICROS) / SECOND_MICROS) as u32;
    let body = |kind: u8, content: &[u8]| [&[kind, 0][..], &seconds.to_be_bytes()[..], content].concat();
    let kind = if options.is_unicode { UNICODE } else { TEXT };
    let body = match (data, data.as_str().unwrap_or_default()) {
        (Datum::Bytea(bytes), _) => body(BINARY, bytes),
        (_, text) if options.converts_line_ends => body(kind, text.replace('\n', "\r\n").as_bytes()),
        (_, text) => body(kind, text.as_bytes()),
    };
    if options.compression == STORED || options.compression_level == 0 {
        packets::put(out, packets::LITERAL, &body);
        return Ok(());
    }

    let mut literal = Vec::new();
    packets::put(&mut literal, packets::LITERAL, &body);
    if literal.len() > UNPACKED_BYTES_MAX {
        return Err(too_large());
    }
    let packed = compute(ctx, || match options.compression {
        ZIP => Ok(deflate::compress_to_vec(&literal, options.compression_level)),
        ZLIB => Ok(deflate::compress_to_vec_zlib(&literal, options.compression_level)),
        _ => Err(unsupported()),
    })?;
    packets::put(out, packets::COMPRESSED, &[vec![options.compression], packed].concat());
    Ok(())
}

/// A compressed packet stands alone and encloses no other, so one bound holds for the whole message.
pub fn take(ctx: &EvalContext, mut input: &[u8], found: &mut Properties) -> Result<Content, DatumError> {
    if packets::tag(input) != Some(packets::COMPRESSED) {
        found.insert(Property::Compression, STORED.into());
        return take_literals(input, found);
    }

    let (_, body) = packets::take(&mut input)?;
    let ([algorithm, packed @ ..], []) = (&body[..], input) else { return Err(corrupt()) };
    found.insert(Property::Compression, usize::from(*algorithm));
    take_literals(&compute(ctx, || unpack(*algorithm, packed))?, found)
}

fn unpack(algorithm: u8, packed: &[u8]) -> Result<Vec<u8>, DatumError> {
    let unpacked = match algorithm {
        STORED => return Ok(packed.to_vec()),
        ZIP => inflate::decompress_to_vec_with_limit(packed, UNPACKED_BYTES_MAX),
        ZLIB => inflate::decompress_to_vec_zlib_with_limit(packed, UNPACKED_BYTES_MAX),
        BZIP2 => return Err(unsupported()),
        _ => return Err(corrupt()),
    };
    unpacked.map_err(|error| match error.status {
        TINFLStatus::HasMoreOutput => too_large(),
        _ => corrupt(),
    })
}

/// Joins the contents of one or more packets.
fn take_literals(mut input: &[u8], found: &mut Properties) -> Result<Content, DatumError> {
    let mut content = Content::default();
    loop {
        let (packets::LITERAL, body) = packets::take(&mut input)? else { return Err(corrupt()) };
        let mut rest = &body[..];
        let kind = take_byte(&mut rest)?;
        let name_bytes = take_length(&mut rest, 1)?;
        take_bytes(&mut rest, name_bytes + size_of::<u32>())?;

        content.bytes.extend_from_slice(rest);
        content.is_binary |= !matches!(kind, TEXT | UNICODE);
        if input.is_empty() {
            found.insert(Property::Unicode, usize::from(kind == UNICODE));
            return Ok(content);
        }
    }
}
