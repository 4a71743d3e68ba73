//! Reads numbers and strings from the binary formats and the packed forms. Numbers are big-endian.

use crate::error::{Error, Result};

pub(crate) struct Reader<'a>(pub &'a [u8]);

const SHORT: Error = Error::Malformed("insufficient data left in message");

impl<'a> Reader<'a> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (first, rest) = self.0.split_first_chunk().ok_or(SHORT)?;
        self.0 = rest;
        Ok(*first)
    }

    pub fn u8(&mut self) -> Result<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn u16(&mut self) -> Result<u16> {
        self.array().map(u16::from_be_bytes)
    }

    pub fn u32(&mut self) -> Result<u32> {
        self.array().map(u32::from_be_bytes)
    }

    /// The bytes up to the next zero, which is passed too.
    pub fn terminated(&mut self) -> Result<&'a [u8]> {
        let length = self.0.iter().position(|byte| *byte == 0).ok_or(SHORT)?;
        let bytes = &self.0[..length];
        self.0 = &self.0[length + 1..];
        Ok(bytes)
    }

    pub fn text(&mut self) -> Result<&'a str> {
        str::from_utf8(self.terminated()?).map_err(|_| Error::Malformed("a lexeme is not valid UTF-8"))
    }

    pub fn finish(self) -> Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(Error::Malformed("bytes follow the value")) }
    }
}

pub(crate) fn put_terminated(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(bytes);
    out.push(0);
}
