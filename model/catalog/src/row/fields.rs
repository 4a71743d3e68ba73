//! Walks the columns of a stored row without building their values.
//!
//! `IndexCodec::locate`, `StoredColumns` and `key_mapping` walk the same layout by themselves. A change of the layout must change all four.

use super::{IndexCodec, ROW_FORMAT, take_varint};
use crate::CatalogError;
use datum::{Datum, value_format};

/// Finds the stored bytes of each column in entries of a primary index.
pub struct Fields {
    codec: IndexCodec,
    /// For each key column: whether the value holds it too.
    is_in_value: Vec<bool>,
    /// For each column of the value: what an older row that lacks it reads as.
    missing: Vec<Option<Vec<u8>>>,
    null: Vec<u8>,
}

fn encoded(datum: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    value_format::encode(&mut out, datum);
    out
}

impl Fields {
    pub fn new(codec: IndexCodec) -> Fields {
        let in_value = |position| codec.value_columns.iter().any(|column| column.1 == position);
        let missing_at = |position| codec.missing.iter().find(|(at, _)| *at == position);
        Fields {
            is_in_value: codec.key_columns.iter().map(|column| in_value(column.position)).collect(),
            missing: codec.value_columns.iter().map(|c| missing_at(c.1).map(|m| encoded(&m.1))).collect(),
            null: encoded(&Datum::Null),
            codec,
        }
    }

    pub fn codec(&self) -> &IndexCodec {
        &self.codec
    }

    /// Calls `visit` with the position and the bytes of each column that is not NULL. Values that print alike have equal bytes.
    ///
    /// # Errors
    /// The entry is corrupt.
    pub fn each(
        &self,
        key: &[u8],
        value: &[u8],
        mut visit: impl FnMut(usize, &[u8]),
    ) -> Result<(), CatalogError> {
        self.each_of_key(key, &mut visit)?;

        let codec = &self.codec;
        let Some((&ROW_FORMAT, mut rest)) = value.split_first() else {
            return Err(codec.malformed("the value is not of a known row format"));
        };
        let mut show = |at: usize, stored: Option<&[u8]>| {
            let bytes = stored.or(self.missing[at].as_deref());
            if let Some(bytes) = bytes.filter(|bytes| bytes[0] != self.null[0]) {
                visit(codec.value_columns[at].1, bytes);
            }
        };

        let (mut id, mut next) = (0u32, 0);
        while !rest.is_empty() {
            let step = take_varint(&mut rest).ok_or_else(|| codec.malformed("a column id ends early"))?;
            id = id.saturating_add(step);
            let start = rest;
            value_format::skip(&mut rest)?;

            while let Some(column) = codec.value_columns.get(next).filter(|column| column.0 <= id) {
                show(next, (column.0 == id).then(|| &start[..start.len() - rest.len()]));
                next += 1;
            }
        }
        (next..codec.value_columns.len()).for_each(|at| show(at, None));
        Ok(())
    }

    fn each_of_key(&self, key: &[u8], visit: &mut impl FnMut(usize, &[u8])) -> Result<(), CatalogError> {
        let codec = &self.codec;
        let (part, mut rest) =
            codec.split(key).ok_or_else(|| codec.malformed("the key is of another index"))?;
        for (column, is_in_value) in codec.key_columns.iter().zip(&self.is_in_value) {
            let start = rest;
            let is_null = column.decode(&mut rest)?.is_null();
            if !is_null && !is_in_value && Some(column.position) != codec.region {
                visit(column.position, &start[..start.len() - rest.len()]);
            }
        }

        if let Some(position) = codec.region {
            visit(position, part.region.label().unwrap_or_default().as_bytes());
        }
        Ok(())
    }
}
