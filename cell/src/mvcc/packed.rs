//! Packs the rows of a page into one buffer, from which a program borrows them. The buffer never leaves the process.
//!
//! ```text
//! row = key length u32, value length u32, key, value
//! ```

use kv::program::RowRef;

/// The bytes that a row takes beside its key and value.
pub(super) const HEADER_BYTES: usize = 8;

#[inline]
pub(super) fn push(page: &mut Vec<u8>, row: RowRef<'_>) {
    page.extend_from_slice(&(row.key.len() as u32).to_ne_bytes());
    page.extend_from_slice(&(row.value.len() as u32).to_ne_bytes());
    page.extend_from_slice(row.key);
    page.extend_from_slice(row.value);
}

/// The rows of a page that a scan has packed.
pub fn rows(mut page: &[u8]) -> impl Iterator<Item = RowRef<'_>> {
    std::iter::from_fn(move || {
        let (key_len, rest) = page.split_first_chunk::<4>()?;
        let (value_len, rest) = rest.split_first_chunk::<4>()?;
        let (key, rest) = rest.split_at(u32::from_ne_bytes(*key_len) as usize);
        let (value, rest) = rest.split_at(u32::from_ne_bytes(*value_len) as usize);
        page = rest;
        Some(RowRef { key, value })
    })
}
