//! The format of rows whose large columns are stored under keys of their own (`cell::large`). Since release 0.10.
//!
//! ```text
//! row with references   MAGIC, count u32, the offset of each reference u32, columns
//! columns               an ordinary row, in which REFERENCE_HEAD and a reference replace each large value
//! reference             column id u32, length of the value u32, hash of the value u128        all big-endian
//! keyspace values       row key ++ reference  ->  the compressed value
//! ```
//! The offsets let cells and coordinators find references without knowing the row codec. A reference is valid only under its row's key.

use crate::{Bytes, key};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_128;

/// A column value of this size or more is stored separately.
pub const VALUE_BYTES_MIN: usize = 4 << 10;
/// The large values of one row may have so many bytes together. Before release 0.11, this was the limit of the whole row.
pub const TOTAL_BYTES_MAX: usize = 64 << 20;

/// The row codec rejects this prefix, so a reader that does not expect references fails instead of misreading them.
const MAGIC: [u8; 4] = *b"\xFELV1";
const REFERENCE_BYTES: usize = 24;
/// Makes a reference an opaque datum for the row codec.
const REFERENCE_HEAD: [u8; 3] = [0x67, 1, REFERENCE_BYTES as u8];

/// Identifies a large value among those of its row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reference {
    pub column: u32,
    pub len: u32,
    pub hash: u128,
}

impl Reference {
    pub fn to(column: u32, value: &[u8]) -> Reference {
        Reference { column, len: value.len() as u32, hash: xxh3_128(value) }
    }

    fn encode(self, out: &mut Vec<u8>) {
        out.extend(self.column.to_be_bytes());
        out.extend(self.len.to_be_bytes());
        out.extend(self.hash.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> Option<Reference> {
        let (column, rest) = bytes.split_first_chunk()?;
        let (len, rest) = rest.split_first_chunk()?;
        let hash = u128::from_be_bytes(*rest.first_chunk()?);
        Some(Reference { column: u32::from_be_bytes(*column), len: u32::from_be_bytes(*len), hash })
    }

    /// The value's key. It sorts between the row's key and the row's versions, so no split point separates it from them.
    pub fn stored_key(self, row_key: &[u8]) -> Vec<u8> {
        let mut out = row_key.to_vec();
        self.encode(&mut out);
        out
    }

    pub fn of_stored_key(stored_key: &[u8]) -> Option<Reference> {
        Reference::decode(&stored_key[row_key(stored_key).len()..])
    }
}

/// The key of the row that owns a stored value.
pub fn row_key(stored_key: &[u8]) -> &[u8] {
    &stored_key[..stored_key.len().saturating_sub(REFERENCE_BYTES)]
}

#[inline]
pub fn has_references(key: &[u8], row: &[u8]) -> bool {
    row.starts_with(&MAGIC) && is_in_user_table(key)
}

/// Whether a row has references, or is long enough to contain a large value.
#[inline]
pub fn may_have_large_values(key: &[u8], row: &[u8]) -> bool {
    (row.len() >= VALUE_BYTES_MIN || row.starts_with(&MAGIC)) && is_in_user_table(key)
}

/// Reserved tables hold arbitrary bytes instead of rows.
fn is_in_user_table(key: &[u8]) -> bool {
    key::split_prefix(key).is_ok_and(|(_, table, ..)| table >= key::TABLE_FIRST_USER)
}

/// The bytes that precede columns with references at these offsets.
pub fn prefix(offsets: &[usize]) -> Vec<u8> {
    let numbers = std::iter::once(offsets.len()).chain(offsets.iter().copied());
    MAGIC.into_iter().chain(numbers.flat_map(|number| (number as u32).to_be_bytes())).collect()
}

/// A row as the row codec reads it. The result must not be written back, because its references can no longer be found.
pub fn without_prefix(key: &[u8], row: Bytes) -> Bytes {
    if has_references(key, &row) { row.slice_ref(RowView::of(key, &row).columns) } else { row }
}

/// A parsed row, with or without references.
pub struct RowView<'a> {
    pub columns: &'a [u8],
    /// The references with their positions in `columns`, ascending.
    pub references: Vec<(Range<usize>, Reference)>,
}

/// The content of a large column.
pub enum Field {
    Value(Bytes),
    Reference(Reference),
}

impl<'a> RowView<'a> {
    /// A malformed row counts as having no references, and the row codec rejects it.
    #[inline]
    pub fn of(key: &[u8], row: &'a [u8]) -> RowView<'a> {
        let parsed = if has_references(key, row) { RowView::parse(&row[MAGIC.len()..]) } else { None };
        parsed.unwrap_or(RowView { columns: row, references: Vec::new() })
    }

    fn parse(bytes: &'a [u8]) -> Option<RowView<'a>> {
        let (count, rest) = bytes.split_first_chunk()?;
        let (offsets, columns) = rest.split_at_checked(4 * u32::from_be_bytes(*count) as usize)?;

        let (mut references, mut end) = (Vec::new(), 0);
        for offset in offsets.chunks(4) {
            let start = u32::from_be_bytes(*offset.first_chunk()?) as usize;
            let field = columns.get(start..).filter(|_| start >= end)?.strip_prefix(&REFERENCE_HEAD)?;
            end = start + REFERENCE_HEAD.len() + REFERENCE_BYTES;
            references.push((start..end, Reference::decode(field)?));
        }
        Some(RowView { columns, references })
    }

    /// The length of the columns once the wanted values have replaced their references.
    pub fn len_with(&self, is_wanted: impl Fn(u32) -> bool) -> usize {
        let wanted = self.references.iter().filter(|(_, reference)| is_wanted(reference.column));
        wanted.fold(self.columns.len(), |len, (at, reference)| len - at.len() + reference.len as usize)
    }

    pub fn whole_len(&self) -> usize {
        self.len_with(|_| true)
    }

    /// Builds a row in which `fields` replace parts of the columns. They must ascend without overlap, and cover all references.
    pub fn replace(&self, fields: Vec<(Range<usize>, Field)>) -> Bytes {
        let (mut out, mut offsets, mut copied) = (Vec::new(), Vec::new(), 0);
        for (at, field) in fields {
            out.extend_from_slice(&self.columns[copied..at.start]);
            copied = at.end;
            match field {
                Field::Value(value) => {
                    out.reserve_exact(value.len() + self.columns.len() - copied);
                    out.extend_from_slice(&value);
                }
                Field::Reference(reference) => {
                    offsets.push(out.len());
                    out.extend(REFERENCE_HEAD);
                    reference.encode(&mut out);
                }
            }
        }
        out.extend_from_slice(&self.columns[copied..]);
        if offsets.is_empty() { out.into() } else { [prefix(&offsets), out].concat().into() }
    }
}

/// The columns whose large values a read does not need. The default is none.
///
/// Each bit stands for all ids with one remainder modulo 64, so a request needs no list. A shared bit only causes a needless read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnusedColumns(pub u64);

impl UnusedColumns {
    pub fn all_except(used_ids: &[u32]) -> UnusedColumns {
        UnusedColumns(used_ids.iter().fold(u64::MAX, |bits, id| bits & !(1 << (id % 64))))
    }

    pub fn contains(self, id: u32) -> bool {
        self.0 & (1 << (id % 64)) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DomicileId;

    #[test]
    fn the_stored_form_is_fixed_and_a_torn_one_has_no_references() {
        let key = key::index_prefix(DomicileId(16), 100, 1);
        let reference = Reference { column: 2, len: 5, hash: 7 };
        let row = RowView::of(&key, b"<large").replace(vec![(1..6, Field::Reference(reference))]);
        let head = b"\xFELV1\0\0\0\x01\0\0\0\x01<\x67\x01\x18\0\0\0\x02\0\0\0\x05";
        assert_eq!(row, [&head[..], &7u128.to_be_bytes()[..]].concat());
        assert_eq!(RowView::of(&key, &row).whole_len(), 6);
        assert_eq!(Reference::of_stored_key(&reference.stored_key(&key)), Some(reference));

        assert!((0..row.len()).all(|len| RowView::of(&key, &row[..len]).references.is_empty()));
        assert!(!has_references(&key::range_id_counter(), &row));
    }

    #[test]
    fn a_used_column_never_counts_as_unused() {
        let unused = UnusedColumns::all_except(&[1, 66]);
        assert_eq!([1, 2, 3, 66].map(|id| unused.contains(id)), [false, false, true, false]);
    }
}
