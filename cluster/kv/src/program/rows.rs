//! The rows that a program reads. It keeps few of them, so they are borrowed from one buffer and cost no reference count each.

use crate::{Bytes, reply::Row};

/// A borrowed row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowRef<'a> {
    pub key: &'a [u8],
    pub value: &'a [u8],
}

impl RowRef<'_> {
    pub fn to_row(self) -> Row {
        Row { key: Bytes::copy_from_slice(self.key), value: Bytes::copy_from_slice(self.value) }
    }

    #[inline]
    pub fn size_bytes(self) -> usize {
        self.key.len() + self.value.len()
    }
}

/// An owned or a borrowed row.
pub trait AsRow {
    fn as_row(&self) -> RowRef<'_>;
}

impl AsRow for Row {
    #[inline]
    fn as_row(&self) -> RowRef<'_> {
        RowRef { key: &self.key, value: &self.value }
    }
}

impl AsRow for RowRef<'_> {
    #[inline]
    fn as_row(&self) -> RowRef<'_> {
        *self
    }
}
