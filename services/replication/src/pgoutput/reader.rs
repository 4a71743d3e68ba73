//! Reads the fields of a message from a peer. A truncated message is an error, never a panic.

use bytes::{Buf, Bytes};
use tables::error::SqlError;

/// Why bytes from a peer are not a message. The text holds no value of a row.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    #[error("replication message is truncated")]
    Truncated,
    #[error("replication message has {0} bytes after its last field")]
    Trailing(usize),
    #[error("unexpected {what} {tag:?} in replication message")]
    UnknownTag { what: &'static str, tag: char },
    #[error("name in replication message is not valid UTF-8")]
    InvalidName,
    #[error("invalid log position \"{0}\"")]
    InvalidLsn(String),
}

impl From<FormatError> for SqlError {
    fn from(error: FormatError) -> SqlError {
        SqlError::protocol(error.to_string())
    }
}

pub(super) fn unknown(what: &'static str, tag: u8) -> FormatError {
    FormatError::UnknownTag { what, tag: char::from(tag) }
}

/// The unread rest of a message.
pub(super) struct Reader(pub Bytes);

impl Reader {
    pub fn u8(&mut self) -> Result<u8, FormatError> {
        self.0.try_get_u8().map_err(|_| FormatError::Truncated)
    }

    pub fn u16(&mut self) -> Result<u16, FormatError> {
        self.0.try_get_u16().map_err(|_| FormatError::Truncated)
    }

    pub fn u32(&mut self) -> Result<u32, FormatError> {
        self.0.try_get_u32().map_err(|_| FormatError::Truncated)
    }

    pub fn u64(&mut self) -> Result<u64, FormatError> {
        self.0.try_get_u64().map_err(|_| FormatError::Truncated)
    }

    pub fn i64(&mut self) -> Result<i64, FormatError> {
        self.0.try_get_i64().map_err(|_| FormatError::Truncated)
    }

    /// A length and that many bytes, which are not copied.
    pub fn counted(&mut self) -> Result<Bytes, FormatError> {
        let len = self.u32()? as usize;
        if len > self.0.len() {
            return Err(FormatError::Truncated);
        }
        Ok(self.0.split_to(len))
    }

    /// Text that ends with a zero byte.
    pub fn name(&mut self) -> Result<String, FormatError> {
        let len = self.0.iter().position(|byte| *byte == 0).ok_or(FormatError::Truncated)?;
        let text = self.0.split_to(len + 1);
        String::from_utf8(text[..len].to_vec()).map_err(|_| FormatError::InvalidName)
    }

    /// Returns `message` if all bytes have been read.
    pub fn finish<T>(self, message: T) -> Result<T, FormatError> {
        if self.0.is_empty() { Ok(message) } else { Err(FormatError::Trailing(self.0.len())) }
    }
}
