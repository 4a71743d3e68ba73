//! Tells a cell how the entries of a secondary index name their rows, so that it can prefetch them (`kv::prefetch`).
//!
//! The mapping travels with each index read, so it is much smaller than a `Layout`. A wrong key would only waste a read, because the
//! router computes the keys again and uses no other rows.

use super::{IndexCodec, KeyColumn, ROW_FORMAT, bucket::Bucketing, take_varint};
use datum::{Datum, TypeId, value_format};
use kv::{Bytes, Key, key, reply::Row};
use prost::Message;

#[derive(Clone, PartialEq, Message)]
struct KeyMapping {
    /// The offset of the first column in an entry's key.
    #[prost(uint32, tag = "1")]
    columns_at: u32,
    #[prost(message, repeated, tag = "2")]
    entry_columns: Vec<Column>,
    #[prost(uint32, tag = "3")]
    primary_id: u32,
    #[prost(message, repeated, tag = "4")]
    primary_columns: Vec<Column>,
    /// The buckets of the primary index, or 0.
    #[prost(uint32, tag = "5")]
    buckets: u32,
    #[prost(uint32, tag = "6")]
    hashed_columns: u32,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Column {
    #[prost(uint32, tag = "1")]
    position: u32,
    #[prost(uint32, tag = "2")]
    type_oid: u32,
    #[prost(bool, tag = "3")]
    descending: bool,
    #[prost(bool, tag = "4")]
    nulls_reversed: bool,
    /// The length of the mark that precedes the column in an entry's key.
    #[prost(uint32, tag = "5")]
    mark_len: u32,
    /// The column's id, if the values of entries contain it.
    #[prost(uint32, optional, tag = "6")]
    value_id: Option<u32>,
}

impl Column {
    fn codec(&self) -> KeyColumn {
        let Column { position, type_oid, descending, nulls_reversed, .. } = *self;
        KeyColumn { position: position as usize, ty: TypeId(type_oid), descending, nulls_reversed }
    }
}

/// Encodes the mapping from `index` to `primary`. Returns `None` if they are in different domiciles, or if a type of the primary key
/// needs the catalog.
pub fn encode(index: &IndexCodec, primary: &IndexCodec) -> Option<Bytes> {
    let domicile = |part: &super::Part| key::domicile_of(&part.prefix).ok();
    let needs_catalog = |column: &KeyColumn| primary.defined.iter().any(|(at, _)| *at == column.position);
    if !index.parts.iter().map(domicile).eq(primary.parts.iter().map(domicile))
        || primary.key_columns.iter().any(needs_catalog)
    {
        return None;
    }

    let column = |column: &KeyColumn| Column {
        position: column.position as u32,
        type_oid: column.ty.0,
        descending: column.descending,
        nulls_reversed: column.nulls_reversed,
        mark_len: 0,
        value_id: index.value_columns.iter().find(|value| value.1 == column.position).map(|value| value.0),
    };
    let mut entry_columns: Vec<Column> = index.key_columns.iter().chain(&index.suffix).map(column).collect();
    if let Some(first_of_suffix) = entry_columns.get_mut(index.key_columns.len()) {
        first_of_suffix.mark_len = index.mark_len() as u32;
    }
    let primary_columns: Vec<Column> = primary.key_columns.iter().map(column).collect();
    if primary_columns.iter().all(|column| column.value_id.is_some()) {
        // Most unique indexes have the whole primary key in their values.
        entry_columns.clear();
    }

    let mapping = KeyMapping {
        columns_at: index.columns_at() as u32,
        entry_columns,
        primary_id: primary.index_id,
        primary_columns,
        buckets: primary.bucketing().map_or(0, |bucketing| bucketing.count().into()),
        hashed_columns: primary.bucketing().map_or(0, |bucketing| bucketing.hashed() as u32),
    };
    Some(mapping.encode_to_vec().into())
}

/// Implements `kv::prefetch::RowKeys` for the mappings that [`encode`] makes.
pub fn row_keys(key_mapping: &[u8], entries: &[Row]) -> Option<Vec<Key>> {
    let mapping = KeyMapping::decode(key_mapping).ok()?;
    let bucketing = match mapping.buckets {
        0 => None,
        count => {
            let columns: Vec<KeyColumn> = mapping.primary_columns.iter().map(Column::codec).collect();
            Some(Bucketing::new(count, mapping.hashed_columns, &columns)?)
        }
    };

    let mut values = vec![Datum::Null; mapping.primary_columns.len()];
    let mut keys = Vec::with_capacity(entries.len());
    for entry in entries {
        values.fill(Datum::Null);
        mapping.read_key(&entry.key, &mut values)?;
        mapping.read_value(&entry.value, &mut values)?;
        if values.iter().any(Datum::is_null) {
            return None;
        }

        let (domicile, table, _, _) = key::split_prefix(&entry.key).ok()?;
        let mut row_key = key::index_prefix(domicile, table, mapping.primary_id);
        for (column, value) in mapping.primary_columns.iter().zip(&values) {
            column.codec().encode(&mut row_key, value);
        }
        if let Some(bucketing) = &bucketing {
            bucketing.insert(&mut row_key, 0).ok()?;
        }
        keys.push(Key::from(row_key));
    }
    Some(keys)
}

impl KeyMapping {
    /// Copies the primary key's columns from an entry's key into `values`.
    fn read_key(&self, key: &[u8], values: &mut [Datum]) -> Option<()> {
        let mut rest = key.get(self.columns_at as usize..)?;
        for column in &self.entry_columns {
            rest = rest.get(column.mark_len as usize..)?;
            if rest.is_empty() {
                break; // A unique entry has no suffix.
            }
            let value = column.codec().decode(&mut rest).ok()?;
            if let Some(at) = self.primary_columns.iter().position(|key| key.position == column.position) {
                values[at] = value;
            }
        }
        Some(())
    }

    /// Copies the primary key's columns from an entry's value into `values`.
    fn read_value(&self, value: &[u8], values: &mut [Datum]) -> Option<()> {
        let (mut rest, mut id) = (value.strip_prefix(&[ROW_FORMAT])?, 0u32);
        while !rest.is_empty() {
            id = id.checked_add(take_varint(&mut rest)?)?;
            match self.primary_columns.iter().position(|column| column.value_id == Some(id)) {
                Some(at) => values[at] = value_format::decode(&mut rest).ok()?,
                None => value_format::skip(&mut rest).ok()?,
            }
        }
        Some(())
    }
}
