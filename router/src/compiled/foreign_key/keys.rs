//! Lists of keys that wait for a check or an action, packed into a few bytes each.

use crate::error::{SqlError, SqlResult, SqlState};
use datum::{Datum, value_format};

/// The values of a foreign key's columns in one row, in the constraint's order.
pub type KeyValues = Vec<Datum>;

/// Bytes of one list: some 15 million uuids, or 50 million integers.
const LIST_BYTES_MAX: usize = 256 << 20;
/// Packed bytes that are unpacked at once. A child table without an index is read once for each such batch.
const BATCH_BYTES: usize = 256 << 10;

/// Keys of one width, in the order in which they came. A position in it is a count of bytes.
#[derive(Clone)]
pub struct KeyList {
    width: usize,
    bytes: Vec<u8>,
}

impl KeyList {
    pub fn new(width: usize) -> KeyList {
        KeyList { width, bytes: Vec::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The position behind the last key.
    pub fn end(&self) -> usize {
        self.bytes.len()
    }

    /// # Errors
    /// 54000: the list is full.
    pub fn push<'v>(&mut self, key: impl IntoIterator<Item = &'v Datum>) -> SqlResult<()> {
        key.into_iter().for_each(|value| value_format::encode_named(&mut self.bytes, value));
        check_size(self.bytes.len())
    }

    /// # Errors
    /// As `push`.
    pub fn append(&mut self, other: &KeyList) -> SqlResult<()> {
        check_size(self.bytes.len() + other.bytes.len())?;
        self.bytes.extend_from_slice(&other.bytes);
        Ok(())
    }

    /// A copy of the keys from a position on.
    pub fn since(&self, position: usize) -> KeyList {
        KeyList { width: self.width, bytes: self.bytes[position..].to_vec() }
    }

    pub fn truncate(&mut self, position: usize) {
        self.bytes.truncate(position);
    }

    pub fn batches(&self) -> Batches<'_> {
        Batches { width: self.width, rest: &self.bytes }
    }
}

fn check_size(bytes: usize) -> SqlResult<()> {
    if bytes <= LIST_BYTES_MAX {
        return Ok(());
    }
    let text = format!("keys that wait for a foreign key take {bytes} bytes, more than {LIST_BYTES_MAX}");
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint(
        "Change fewer rows in one statement, and check deferred constraints earlier by SET CONSTRAINTS ... IMMEDIATE.",
    ))
}

/// Unpacks a list batch by batch.
pub struct Batches<'l> {
    width: usize,
    rest: &'l [u8],
}

impl Batches<'_> {
    /// # Errors
    /// The bytes are no values: a bug.
    pub fn unpack(&mut self) -> SqlResult<Option<Vec<KeyValues>>> {
        let stop = self.rest.len().saturating_sub(BATCH_BYTES);
        let mut batch = Vec::new();
        while self.rest.len() > stop {
            batch.push(
                (0..self.width).map(|_| value_format::decode(&mut self.rest)).collect::<Result<_, _>>()?,
            );
        }
        Ok((!batch.is_empty()).then_some(batch))
    }
}
