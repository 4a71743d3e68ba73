//! Reads the entries of an index column by column. The result is that of [`IndexCodec::decode`].

use super::{IndexCodec, ROW_FORMAT, take_varint};
use crate::CatalogError;
use datum::value_format::{self, peek};
use datum::{Datum, EnumType, TypeId};

impl IndexCodec {
    /// The id under which an entry's value holds the column at `position`; `None`: only the key has it.
    pub fn value_id(&self, position: usize) -> Option<u32> {
        self.value_columns.iter().find(|column| column.1 == position).map(|column| column.0)
    }

    /// Finds columns in an entry's value. `ids` ascend; `found` gets the place in `ids` and the stored bytes of each that is there.
    ///
    /// # Errors
    /// `MalformedRow`: the entry is corrupt.
    #[inline]
    pub fn locate<'v>(
        &self,
        value: &'v [u8],
        ids: &[u32],
        mut found: impl FnMut(usize, &'v [u8]),
    ) -> Result<(), CatalogError> {
        let Some((&ROW_FORMAT, mut rest)) = value.split_first() else {
            return Err(self.malformed(format!("the value is not of row format {ROW_FORMAT}")));
        };

        let (mut id, mut next) = (0u32, 0);
        while next < ids.len() && !rest.is_empty() {
            let ends_early = || self.malformed("a column ends early");
            id = id.wrapping_add(take_varint(&mut rest).ok_or_else(ends_early)?);
            let stored;
            (stored, rest) = peek::split_first(rest).ok_or_else(ends_early)?;

            while ids.get(next).is_some_and(|wanted| *wanted < id) {
                next += 1;
            }
            if ids.get(next) == Some(&id) {
                found(next, stored);
                next += 1;
            }
        }
        Ok(())
    }

    /// One column of an entry. `stored` is what [`IndexCodec::locate`] has found of it, or empty.
    ///
    /// # Errors
    /// As [`IndexCodec::decode`].
    pub fn column(&self, position: usize, key: &[u8], mut stored: &[u8]) -> Result<Datum, CatalogError> {
        let mut datum = match stored {
            [] => self.outside_value(position, key)?,
            _ => value_format::decode(&mut stored)?,
        };
        if let Some(ty) = self.enum_type(position) {
            ty.name(&mut datum)?;
        }
        self.restore(position, &mut datum)?;
        Ok(datum)
    }

    /// Whether the column's stored bytes say all there is to say, so that no enum needs its label.
    pub fn is_plain(&self, position: usize) -> bool {
        self.enum_type(position).is_none() && self.defined.iter().all(|column| column.0 != position)
    }

    /// Where a column of a whole number lies in every key, if it and all before it are such columns and none of them is NULL.
    pub fn fixed_key_place(&self, position: usize) -> Option<FixedKeyPlace> {
        let mut tags = Vec::new();
        let mut at = self.columns_at();
        for (number, column) in self.key_columns.iter().chain(&self.suffix).enumerate() {
            if number == self.key_columns.len() {
                at += self.mark_len();
            }
            let width = match column.ty {
                _ if column.descending => return None,
                TypeId::INT2 => 2,
                TypeId::INT4 | TypeId::DATE => 4,
                TypeId::INT8 | TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ => 8,
                _ => return None,
            };
            tags.push(at);
            if column.position == position {
                return Some(FixedKeyPlace { tags, start: at + 1, width });
            }
            at += 1 + width;
        }
        None
    }

    fn enum_type(&self, position: usize) -> Option<&EnumType> {
        self.enums.iter().find(|column| column.0 == position).map(|column| &*column.1)
    }

    fn outside_value(&self, position: usize, key: &[u8]) -> Result<Datum, CatalogError> {
        let columns = || self.key_columns.iter().chain(&self.suffix);
        let is_in_key = columns().any(|column| column.position == position);
        if is_in_key || self.region == Some(position) {
            let (part, mut rest) =
                self.split(key).ok_or_else(|| self.malformed("the key is of another index"))?;
            // A unique entry without NULL ends before the suffix.
            for (number, column) in columns().enumerate().take_while(|_| is_in_key) {
                if number == self.key_columns.len() {
                    rest = rest.get(self.mark_len()..).unwrap_or_default();
                }
                if rest.is_empty() {
                    break;
                }
                let datum = column.decode(&mut rest)?;
                if column.position == position {
                    return Ok(datum);
                }
            }
            if self.region == Some(position) {
                return Ok(part.region.clone());
            }
        }

        let missing = self.missing.iter().find(|column| column.0 == position);
        Ok(missing.map_or(Datum::Null, |column| column.1.clone()))
    }
}

/// Walks all columns of an entry's value, whatever its table is.
pub struct StoredColumns<'v> {
    last_id: Option<u32>,
    rest: &'v [u8],
}

impl<'v> StoredColumns<'v> {
    /// `None`: it is no row.
    pub fn of(value: &'v [u8]) -> Option<StoredColumns<'v>> {
        value.strip_prefix(&[ROW_FORMAT]).map(|rest| StoredColumns { last_id: None, rest })
    }

    /// The id and the stored bytes of the next column, if there is one. Ids ascend. The outer `None`: the value is corrupt.
    #[inline]
    pub fn take(&mut self) -> Option<Option<(u32, &'v [u8])>> {
        if self.rest.is_empty() {
            return Some(None);
        }
        let id = self.last_id.unwrap_or(0).checked_add(take_varint(&mut self.rest)?)?;
        let (stored, rest) = peek::split_first(self.rest).filter(|_| self.last_id != Some(id))?;
        (self.last_id, self.rest) = (Some(id), rest);
        Some(Some((id, stored)))
    }
}

/// The bytes of a key that hold one whole number.
#[derive(Clone, Debug)]
pub struct FixedKeyPlace {
    /// Where the tags of this column and of those before it lie.
    tags: Vec<usize>,
    start: usize,
    width: usize,
}

impl FixedKeyPlace {
    /// `None`: this key has another shape, and [`IndexCodec::column`] must read it.
    #[inline]
    pub fn read(&self, key: &[u8]) -> Option<i64> {
        let body = key.get(self.start..self.start + self.width)?;
        self.tags.iter().all(|at| key[*at] == datum::key::VALUE).then(|| datum::key::integer(body))
    }

    /// As `read`, for keys that are `prefix` and one of `suffixes` each. `None`: some key has another shape.
    pub fn read_all<'k>(&self, prefix: &[u8], suffixes: impl Iterator<Item = &'k [u8]>) -> Option<Vec<i64>> {
        let (border, end) = (prefix.len(), self.start + self.width);
        let (shared_tags, tags) = self.tags.split_at(self.tags.partition_point(|at| *at < border));
        if shared_tags.iter().any(|at| prefix[*at] != datum::key::VALUE) {
            return None;
        }

        // The bytes of a suffix add to the number that the prefix gives with zeros behind it.
        let (mut body, shared) = ([0u8; 8], &prefix[self.start.min(border)..end.min(border)]);
        body[..shared.len()].copy_from_slice(shared);
        let least = datum::key::integer(&body[..self.width]);

        let mut numbers = Vec::with_capacity(suffixes.size_hint().0);
        for suffix in suffixes {
            let own = suffix.get(self.start.saturating_sub(border)..end.saturating_sub(border))?;
            if tags.iter().any(|at| suffix[*at - border] != datum::key::VALUE) {
                return None;
            }
            let above = own.iter().fold(0u64, |high, byte| (high << 8) | u64::from(*byte));
            numbers.push(least.wrapping_add_unsigned(above));
        }
        Some(numbers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_reads_alike_wherever_its_key_is_parted() {
        let place = FixedKeyPlace { tags: vec![0, 5], start: 6, width: 8 };
        for number in [i64::MIN, -300, -1, 0, 70_000, i64::MAX] {
            let mut key = Vec::new();
            datum::key::encode(&mut key, TypeId::INT4, &Datum::Int4(7));
            datum::key::encode(&mut key, TypeId::INT8, &Datum::Int8(number));
            key.push(9);
            let mut other = key.clone();
            other[5] ^= 0x80;

            for border in 0..=key.len() {
                let read = |key: &[u8]| place.read_all(&key[..border], std::iter::once(&key[border..]));
                assert_eq!((read(&key), read(&other)), (Some(vec![number]), None), "{number} at {border}");
            }
        }
    }
}
