//! Messages for a client whose encoding is not UTF-8. They are written as for any other, and then converted where they lie.

use super::backend::{self, set_len};
use super::socket::Wire;
use bytes::{BufMut, BytesMut};
use datum::encoding::{Encoding, binary};
use datum::{DatumError, TypeId};
use tables::compiled::Field;
use tables::error::SqlError;

/// The type and the length of a message.
const HEAD_BYTES: usize = 5;
/// What follows the name of a column in a RowDescription.
const FIELD_BYTES: usize = 18;

impl Wire {
    /// ErrorResponse or NoticeResponse.
    pub fn error(&mut self, error: &SqlError) {
        strings(&mut self.out, self.encoding, |out| backend::error(out, error));
    }

    pub fn parameter_status(&mut self, name: &str, value: &str) {
        strings(&mut self.out, self.encoding, |out| backend::parameter_status(out, name, value));
    }

    pub fn notification(&mut self, pid: i32, channel: &str, payload: &str) {
        let (channel, payload) = (channel.as_bytes(), payload.as_bytes());
        match self.encoding {
            None => backend::notification(&mut self.out, pid, channel, payload),
            Some(to) => backend::notification(
                &mut self.out,
                pid,
                &to.encode_lossily(channel),
                &to.encode_lossily(payload),
            ),
        }
    }

    pub fn row_description(&mut self, fields: &[Field], format: impl Fn(usize) -> i16) {
        let start = self.out.len();
        backend::row_description(&mut self.out, fields, format);
        let Some(encoding) = self.encoding else { return };

        let body = self.out.split_off(start + HEAD_BYTES + 2);
        let mut rest = &body[..];
        while let Some(end) = rest.iter().position(|byte| *byte == 0) {
            self.out.put_slice(&encoding.encode_lossily(&rest[..end]));
            self.out.put_slice(&rest[end..=end + FIELD_BYTES]);
            rest = &rest[end + FIELD_BYTES + 1..];
        }
        set_len(&mut self.out, start + 1);
    }
}

/// Writes a message that is all text.
pub(super) fn strings(out: &mut BytesMut, encoding: Option<Encoding>, write: impl FnOnce(&mut BytesMut)) {
    let start = out.len();
    write(out);
    if let Some(encoding) = encoding {
        let body = out.split_off(start + HEAD_BYTES);
        out.put_slice(&encoding.encode_lossily(&body));
        set_len(out, start + 1);
    }
}

/// Converts the value that ends the output and begins at `start`.
///
/// # Errors
/// `UntranslatableCharacter`.
#[cold]
pub fn last_value(
    out: &mut BytesMut,
    start: usize,
    encoding: Encoding,
    in_binary: Option<TypeId>,
) -> Result<(), DatumError> {
    let converted = match in_binary {
        Some(ty) => binary::to_client(encoding, ty, &out[start..])?,
        None if out[start..].is_ascii() => return Ok(()),
        None => encoding.encode_bytes(&out[start..])?,
    };
    out.truncate(start);
    out.put_slice(&converted);
    Ok(())
}
