//! A frame as bytes.
//!
//! ```text
//! kind: u8 | length of the payload: u32 | sequence: u64 | payload        (little-endian)
//! ```
//! A frame has no checksum, because TLS authenticates every byte.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::{collections::VecDeque, io};

const HEADER_BYTES: usize = 13;
/// A longer payload fills a TLS record by itself, and is written from where it lies.
const COPIED_BYTES_MAX: usize = 16 << 10;

/// What a frame means. No value is `P`, with which HTTP/2 begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// The client's first frame: a `wire::Hello`, with the `Class` as its sequence. It is answered like a call.
    Hello = 1,
    /// From the client a call, from the server its answer.
    Data = 2,
    /// Nobody waits for the answer to this call any more.
    Abandon = 3,
    /// An answer that holds a `kv::error::ErrorReply`.
    Error = 4,
    /// An answer that says in words why nothing was done.
    Refused = 5,
    Ping = 6,
    Pong = 7,
}

impl Kind {
    pub(super) const ALL: [Kind; 7] =
        [Kind::Hello, Kind::Data, Kind::Abandon, Kind::Error, Kind::Refused, Kind::Ping, Kind::Pong];
}

/// One message on a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    pub kind: Kind,
    /// Unique among the calls of a connection; an answer carries that of its call.
    pub sequence: u64,
    pub payload: Bytes,
}

impl Frame {
    pub fn empty(kind: Kind, sequence: u64) -> Frame {
        Frame { kind, sequence, payload: Bytes::new() }
    }

    /// The reason of a refusal.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.payload).into_owned()
    }
}

/// The bytes that wait to be written. Small frames lie side by side.
#[derive(Default)]
pub(super) struct Encoder {
    chunks: VecDeque<Bytes>,
    /// Follows `chunks`.
    tail: BytesMut,
    bytes: usize,
}

impl Encoder {
    pub(super) fn push(&mut self, Frame { kind, sequence, payload }: Frame) {
        self.bytes += HEADER_BYTES + payload.len();
        self.tail.put_u8(kind as u8);
        // The peer rejects such a length before it reads on.
        self.tail.put_u32_le(u32::try_from(payload.len()).unwrap_or(u32::MAX));
        self.tail.put_u64_le(sequence);

        if payload.len() <= COPIED_BYTES_MAX {
            self.tail.extend_from_slice(&payload);
        } else {
            self.chunks.extend([self.tail.split().freeze(), payload]);
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The bytes to write next.
    pub(super) fn chunk(&self) -> &[u8] {
        self.chunks.front().map_or(&self.tail[..], |chunk| &chunk[..])
    }

    /// Drops the first bytes of `chunk`.
    pub(super) fn advance(&mut self, written: usize) {
        self.bytes -= written;
        match self.chunks.front_mut() {
            Some(chunk) if written < chunk.len() => chunk.advance(written),
            Some(_) => drop(self.chunks.pop_front()),
            None => self.tail.advance(written),
        }
    }
}

/// Puts frames together from pieces of any size.
///
/// Each payload gets an allocation of its own. Keys and log entries are slices of it and stay in caches, where they would keep a shared
/// buffer alive.
#[derive(Default)]
pub(super) struct Decoder {
    header: Vec<u8>,
    payload: Vec<u8>,
}

impl Decoder {
    /// Takes bytes off `input` until a frame is whole or `input` is empty.
    ///
    /// # Errors
    /// The kind is unknown, or the payload is longer than `bytes_max`.
    pub(super) fn decode(&mut self, input: &mut &[u8], bytes_max: usize) -> io::Result<Option<Frame>> {
        if !fill(&mut self.header, HEADER_BYTES, input) {
            return Ok(None);
        }

        let mut header = &self.header[..];
        let (code, length, sequence) = (header.get_u8(), header.get_u32_le() as usize, header.get_u64_le());
        let invalid = |why: String| Err(io::Error::new(io::ErrorKind::InvalidData, why));
        let Some(kind) = Kind::ALL.into_iter().find(|kind| *kind as u8 == code) else {
            return invalid(format!("frame of unknown kind {code}"));
        };
        if length > bytes_max {
            return invalid(format!("frame of {length} bytes exceeds {bytes_max}"));
        }

        if !fill(&mut self.payload, length, input) {
            return Ok(None);
        }
        self.header.clear();
        Ok(Some(Frame { kind, sequence, payload: std::mem::take(&mut self.payload).into() }))
    }

    pub(super) fn is_within_frame(&self) -> bool {
        !self.header.is_empty()
    }
}

/// Moves bytes from `input` to `buffer`, and says whether that has reached `length`.
fn fill(buffer: &mut Vec<u8>, length: usize, input: &mut &[u8]) -> bool {
    let missing = length - buffer.len();
    let (taken, rest) = input.split_at(missing.min(input.len()));
    buffer.reserve_exact(missing);
    buffer.extend_from_slice(taken);
    *input = rest;
    buffer.len() == length
}
