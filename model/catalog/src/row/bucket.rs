//! The bucket in front of a key: a hash of the key's first columns.
//!
//! ```text
//! bucket = XXH3-64(hashed columns) * count / 2^64        two bytes, the most significant first
//! ```
//! The columns are hashed in their ascending key form, and whole numbers as bigint. So equal values have one bucket whatever their
//! width or direction. Buckets are on disk, and a golden test pins them.

use super::{IndexCodec, KeyColumn};
use crate::CatalogError;
use datum::{Datum, key};
use kv::key::INDEX_PREFIX_LEN;
use kv::{Key, Span};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

pub const BUCKET_BYTES: usize = 2;

/// Computes the buckets of one index.
#[derive(Debug)]
pub struct Bucketing {
    count: u16,
    columns: Vec<KeyColumn>,
}

impl Bucketing {
    /// `None`: the numbers do not fit the key.
    pub(super) fn new(count: u32, hashed: u32, key_columns: &[KeyColumn]) -> Option<Bucketing> {
        let count = u16::try_from(count).ok().filter(|count| *count > 0)?;
        Some(Bucketing { count, columns: key_columns.get(..hashed as usize)?.to_vec() })
    }

    pub fn count(&self) -> u16 {
        self.count
    }

    /// How many of the key's columns are hashed.
    pub fn hashed(&self) -> usize {
        self.columns.len()
    }

    /// The bucket of a key that has none yet.
    ///
    /// # Errors
    /// The key lacks a hashed column.
    pub fn of(&self, plain: &[u8]) -> Result<u16, CatalogError> {
        let mut rest = plain.get(INDEX_PREFIX_LEN..).unwrap_or_default();
        let mut hashed = Vec::with_capacity(rest.len() + 8);
        for column in &self.columns {
            let value = match column.decode(&mut rest)? {
                Datum::Int2(value) => Datum::Int8(value.into()),
                Datum::Int4(value) => Datum::Int8(value.into()),
                value => value,
            };
            key::encode(&mut hashed, column.ty, &value);
        }
        Ok(((u128::from(xxh3_64(&hashed)) * u128::from(self.count)) >> 64) as u16)
    }

    /// Gives its bucket to the key that begins at `start` of a buffer.
    ///
    /// # Errors
    /// As `of`.
    pub fn insert(&self, buffer: &mut Vec<u8>, start: usize) -> Result<(), CatalogError> {
        let (bucket, at) = (self.of(&buffer[start..])?, start + INDEX_PREFIX_LEN);
        buffer.splice(at..at, bucket.to_be_bytes());
        Ok(())
    }
}

/// A key without a bucket, put into one.
pub fn key_in_bucket(plain: &[u8], bucket: u16) -> Key {
    let (prefix, columns) = plain.split_at(INDEX_PREFIX_LEN);
    [prefix, &bucket.to_be_bytes(), columns].concat().into()
}

/// A span of keys without buckets, put into one. It may end with its index.
pub fn span_in_bucket(plain: &Span, bucket: u16) -> Span {
    let prefix = &plain.start[..INDEX_PREFIX_LEN];
    let end = match plain.end.starts_with(prefix) {
        true => key_in_bucket(&plain.end, bucket),
        false => key_in_bucket(prefix, bucket + 1),
    };
    Span::new(key_in_bucket(&plain.start, bucket), end)
}

/// The bucket in which a key or a span begins; `None`: it has only the prefix of its index.
pub fn bucket_at(key: &[u8]) -> Option<u16> {
    Some(u16::from_be_bytes(*key.get(INDEX_PREFIX_LEN..)?.first_chunk()?))
}

impl IndexCodec {
    pub fn bucketing(&self) -> Option<&Arc<Bucketing>> {
        self.bucketing.as_ref()
    }

    /// Where the columns of a key begin.
    pub fn columns_at(&self) -> usize {
        INDEX_PREFIX_LEN + if self.bucketing.is_some() { BUCKET_BYTES } else { 0 }
    }

    /// The start of a key or of a range's boundary, with `columns` columns at most. `None`: it is not of this index.
    pub fn key_prefix<'k>(&self, key: &'k [u8], columns: usize) -> Option<&'k [u8]> {
        if self.parts.iter().any(|part| part.prefix == key) {
            return Some(key);
        }

        let (_, mut rest) = self.split(key)?;
        for column in self.key_columns.iter().take(columns) {
            if !rest.is_empty() {
                column.decode(&mut rest).ok()?;
            }
        }
        Some(&key[..key.len() - rest.len()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::together::{BUCKETS_MAX, Buckets};
    use crate::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
    use datum::TypeId;

    /// A primary key of all columns, of which the first `columns` are hashed.
    fn codec(types: &[TypeId], columns: u32, descending: bool) -> IndexCodec {
        let column = |(id, ty): (u32, &TypeId)| ColumnDescriptor { id, type_oid: ty.0, ..Default::default() };
        let key = |(column_id, _)| IndexColumn { column_id, descending, ..Default::default() };
        let primary = IndexDescriptor {
            columns: (1..).zip(types).map(key).collect(),
            buckets: Some(Buckets { count: BUCKETS_MAX, columns, ranges: 1 }),
            ..Default::default()
        };
        let columns = (1..).zip(types).map(column).collect();
        let table = TableDescriptor { columns, primary, ..Default::default() };
        IndexCodec::new(100, &table, &table.primary).unwrap()
    }

    fn bucket(types: &[TypeId], row: &[Datum]) -> u16 {
        let of = |descending| codec(types, row.len() as u32, descending).encode_key(row).unwrap();
        assert_eq!(bucket_at(&of(false)), bucket_at(&of(true)));
        bucket_at(&of(false)).unwrap()
    }

    /// The numbers come from xxHash's reference implementation.
    #[test]
    fn buckets_never_change_and_equal_values_share_one() {
        for (value, expected) in [(0, 758), (1, 1042), (-7, 645)] {
            assert_eq!(bucket(&[TypeId::INT2], &[Datum::Int2(value)]), expected);
            assert_eq!(bucket(&[TypeId::INT4], &[Datum::Int4(value.into())]), expected);
            assert_eq!(bucket(&[TypeId::INT8], &[Datum::Int8(value.into())]), expected);
        }
        for (ty, text) in [(TypeId::TEXT, "acme"), (TypeId::VARCHAR, "acme"), (TypeId::BPCHAR, "acme  ")] {
            assert_eq!(bucket(&[ty], &[Datum::text(text)]), 1546);
        }
        assert_eq!(bucket(&[TypeId::UUID], &[Datum::Null]), 1615);
        assert_eq!(bucket(&[TypeId::INT4, TypeId::TEXT], &[Datum::Int4(1), Datum::text("acme")]), 1154);
    }

    #[test]
    fn a_key_gives_back_its_columns_and_its_prefixes() {
        let codec = codec(&[TypeId::INT4, TypeId::TEXT], 1, false);
        let row = [Datum::Int4(1), Datum::text("acme")];
        let key = codec.encode_key(&row).unwrap();

        let mut read = [Datum::Null, Datum::Null];
        codec.decode(&key, &codec.encode_value(&row), &[true, true], &mut read).unwrap();
        assert_eq!(format!("{read:?}"), format!("{row:?}"));
        assert_eq!(codec.fixed_key_place(0).unwrap().read(&key), Some(1));

        let lengths = [12, 14, 19, key.len()].map(|len| codec.key_prefix(&key[..len], 1).map(<[u8]>::len));
        assert_eq!(lengths, [Some(12), Some(14), Some(19), Some(19)]);
        assert_eq!(codec.key_prefix(b"of no index at all", 1), None);
    }
}
