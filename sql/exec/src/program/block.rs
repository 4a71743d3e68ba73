//! Stored entries as columns. One walk over each value finds the columns, and each is decoded when somebody asks for it.

use crate::ExecError;
use crate::column::{self, Builder, Form};
use arrow::array::{ArrayRef, BinaryArray, NullBufferBuilder, PrimitiveArray, StringArray};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{ArrowPrimitiveType, Int16Type, Int32Type, Int64Type};
use arrow::record_batch::RecordBatch;
use catalog::row::{FixedKeyPlace, IndexCodec};
use datum::value_format::{self, peek};
use datum::{Datum, SqlType};
use planner::program::{AsRow, Program};
use std::sync::Arc;

/// Knows where the fetched columns of a program lie in an entry.
pub(super) struct Decoder {
    codec: IndexCodec,
    /// Of the fetched columns that lie in values, ascending.
    pub value_ids: Vec<u32>,
    pub types: Vec<SqlType>,
    places: Vec<Place>,
}

struct Place {
    /// For the codec.
    position: usize,
    /// In `value_ids`.
    slot: Option<usize>,
    in_key: Option<FixedKeyPlace>,
}

impl Decoder {
    pub fn new(program: &Program) -> Result<Decoder, ExecError> {
        let lacking = || ExecError::Internal("a program fetches a column that its layout lacks".into());
        let codec = program.layout.codec()?;
        let positions = program.fetch.iter().map(|id| Some(program.layout.column(*id)?.0));
        let positions: Vec<usize> = positions.collect::<Option<_>>().ok_or_else(lacking)?;

        let mut value_ids: Vec<u32> = positions.iter().filter_map(|at| codec.value_id(*at)).collect();
        value_ids.sort_unstable();
        value_ids.dedup();

        let place = |position: usize| {
            let slot = codec.value_id(position).and_then(|id| value_ids.binary_search(&id).ok());
            Place { position, slot, in_key: codec.fixed_key_place(position).filter(|_| slot.is_none()) }
        };
        let places = positions.into_iter().map(place).collect();
        Ok(Decoder { types: program.fetched_types().ok_or_else(lacking)?, places, value_ids, codec })
    }

    pub fn block<'b>(&'b self, entries: &'b [impl AsRow]) -> Result<Block<'b>, ExecError> {
        let rows = entries.len();
        let mut stored = vec![&[][..]; rows * self.value_ids.len()];
        if !stored.is_empty() {
            for (row, entry) in entries.iter().enumerate() {
                let value = entry.as_row().value;
                self.codec.locate(value, &self.value_ids, |slot, bytes| stored[slot * rows + row] = bytes)?;
            }
        }
        Ok(Block { decoder: self, keys: entries.iter().map(|entry| entry.as_row().key).collect(), stored })
    }

    /// The id under which values hold a fetched column. `None`: only keys have it.
    pub fn value_id(&self, fetched: usize) -> Option<u32> {
        self.places.get(fetched)?.slot.map(|slot| self.value_ids[slot])
    }

    /// Where keys have a fetched column, if it is a whole number that only they have.
    pub fn key_place(&self, fetched: usize) -> Option<&FixedKeyPlace> {
        self.places[fetched].in_key.as_ref()
    }

    /// See `IndexCodec::is_plain`.
    pub fn is_plain(&self, fetched: usize) -> bool {
        self.codec.is_plain(self.places[fetched].position)
    }

    /// What a fetched column is in an entry whose value lacks it. `None`: that depends on the key.
    pub fn lacked_value(&self, fetched: usize) -> Option<Datum> {
        self.codec.column(self.places[fetched].position, &[], &[]).ok()
    }

    /// One column of some rows. `stored` has its bytes by row, and may be empty if no value has the column.
    pub fn column<'c>(
        &'c self,
        fetched: usize,
        stored: &'c [&'c [u8]],
        key_of: impl Fn(u32) -> &'c [u8],
        rows: &'c [u32],
    ) -> Result<ArrayRef, ExecError> {
        let (place, ty) = (&self.places[fetched], self.types[fetched].id);
        let cells = Cells { codec: &self.codec, place, stored, key_of, rows };

        match column::form(ty) {
            Form::Int2 => cells.integers::<Int16Type>(),
            Form::Int4 | Form::Date => cells.integers::<Int32Type>(),
            Form::Int8 | Form::Timestamp | Form::Timestamptz => cells.integers::<Int64Type>(),
            Form::Text => Ok(Arc::new(StringArray::try_from_binary(cells.strings(peek::string)?)?)),
            Form::Bytea => Ok(Arc::new(cells.strings(peek::string)?)),
            Form::Encoded if self.codec.is_plain(place.position) => Ok(Arc::new(
                cells.strings(|stored| Some(stored).filter(|s| !s.is_empty() && !peek::is_null(s)))?,
            )),
            _ => {
                let mut builder = Builder::new(ty, rows.len());
                rows.iter().try_for_each(|row| builder.append(&cells.datum(*row)?))?;
                Ok(builder.finish())
            }
        }
    }
}

pub(super) struct Block<'b> {
    decoder: &'b Decoder,
    keys: Vec<&'b [u8]>,
    /// Column after column. Empty where a value lacks the column.
    stored: Vec<&'b [u8]>,
}

impl Block<'_> {
    /// Some fetched columns of some rows.
    pub fn batch(&self, fetched: &[usize], rows: &[u32]) -> Result<RecordBatch, ExecError> {
        let types: Vec<SqlType> = fetched.iter().map(|at| self.decoder.types[*at]).collect();
        let columns = fetched.iter().map(|at| self.column(*at, rows)).collect::<Result<_, _>>()?;
        column::batch(&types, columns, rows.len())
    }

    pub fn column(&self, fetched: usize, rows: &[u32]) -> Result<ArrayRef, ExecError> {
        let slot = self.decoder.places[fetched].slot;
        let stored = slot.map_or(&[][..], |slot| &self.stored[slot * self.keys.len()..]);
        self.decoder.column(fetched, stored, |row| self.keys[row as usize], rows)
    }
}

/// One column of some rows. Usual values are copied from the stored bytes, and the others go by way of a datum.
struct Cells<'c, K> {
    codec: &'c IndexCodec,
    place: &'c Place,
    /// By row. Empty if no value has the column.
    stored: &'c [&'c [u8]],
    key_of: K,
    rows: &'c [u32],
}

impl<'c, K: Fn(u32) -> &'c [u8]> Cells<'c, K> {
    fn stored(&self, row: u32) -> &'c [u8] {
        self.stored.get(row as usize).copied().unwrap_or_default()
    }

    fn key(&self, row: u32) -> &'c [u8] {
        (self.key_of)(row)
    }

    fn datum(&self, row: u32) -> Result<Datum, ExecError> {
        Ok(self.codec.column(self.place.position, self.key(row), self.stored(row))?)
    }

    fn integers<T: ArrowPrimitiveType<Native: TryFrom<i64>>>(&self) -> Result<ArrayRef, ExecError> {
        let wrong =
            || ExecError::Internal(format!("a stored value does not fit a column of {}", T::DATA_TYPE));
        let mut values = Vec::with_capacity(self.rows.len());
        let mut nulls = NullBufferBuilder::new(self.rows.len());
        for &row in self.rows {
            let usual = match &self.place.in_key {
                Some(place) => place.read(self.key(row)),
                None => peek::integer(self.stored(row)),
            };
            let value = match usual {
                Some(value) => Some(value),
                None => match self.datum(row)? {
                    Datum::Null => None,
                    Datum::Date(days) => Some(days.into()),
                    Datum::Timestamp(micros) | Datum::Timestamptz(micros) => Some(micros),
                    other => Some(other.as_i64().ok_or_else(wrong)?),
                },
            };
            nulls.append(value.is_some());
            values.push(value.unwrap_or(0).try_into().map_err(|_| wrong())?);
        }
        Ok(Arc::new(PrimitiveArray::<T>::new(values.into(), nulls.finish())))
    }

    /// `usual`: the bytes that the column holds for a stored value.
    fn strings(&self, usual: impl Fn(&[u8]) -> Option<&[u8]>) -> Result<BinaryArray, ExecError> {
        let mut bytes = Vec::with_capacity(self.rows.iter().map(|row| self.stored(*row).len()).sum());
        let mut offsets = Vec::with_capacity(self.rows.len() + 1);
        let mut nulls = NullBufferBuilder::new(self.rows.len());
        offsets.push(0);
        for &row in self.rows {
            let mut is_there = true;
            match usual(self.stored(row)) {
                Some(value) => bytes.extend_from_slice(value),
                None => match self.datum(row)? {
                    Datum::Null => is_there = false,
                    Datum::Text(text) => bytes.extend_from_slice(text.as_bytes()),
                    Datum::Bytea(value) => bytes.extend_from_slice(&value),
                    other => value_format::encode_named(&mut bytes, &other),
                },
            }
            nulls.append(is_there);
            let end = i32::try_from(bytes.len());
            offsets.push(end.map_err(|_| ExecError::Internal("a block's column exceeds 2 GiB".into()))?);
        }
        Ok(BinaryArray::try_new(OffsetBuffer::new(offsets.into()), bytes.into(), nulls.finish())?)
    }
}
