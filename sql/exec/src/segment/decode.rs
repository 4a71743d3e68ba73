//! Reads a column back: as an array where its shape is that of the wanted type, and else as the stored values that it was made of.

use super::encode::{HAS_GAPS, HAS_NULLS, IS_CODED};
use super::packed::unpack;
use super::shape::Shape;
use crate::ExecError;
use crate::column::{self, Form};
use arrow::array::{
    ArrayRef, BooleanArray, Decimal64Array, DictionaryArray, PrimitiveArray, StringArray, UInt16Array,
};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer, OffsetBuffer};
use arrow::datatypes::{ArrowPrimitiveType, Float32Type, Float64Type, Int16Type, Int32Type, Int64Type};
use datum::{Datum, TypeId, value_format};
use std::sync::Arc;

/// Of a `Decimal64`.
const PRECISION: u8 = 18;

pub(crate) struct Column<'b> {
    shape: Shape,
    rows: usize,
    /// A bit for each row. `None`: all have one.
    has_value: Option<&'b [u8]>,
    is_null: Option<&'b [u8]>,
    values: Values<'b>,
}

/// A row without a value has the number 0, the code 0, or an empty string.
enum Values<'b> {
    Numbers(Vec<i64>),
    Strings {
        /// `None`: each row has a string of its own.
        codes: Option<Vec<u16>>,
        /// Begins with 0, and ascends to the length of `bytes`.
        offsets: Vec<i32>,
        bytes: &'b [u8],
    },
}

fn is_set(bits: &[u8], row: usize) -> bool {
    (bits[row / 8] >> (row % 8)) & 1 == 1
}

impl<'b> Column<'b> {
    /// `None`: the bytes are malformed.
    pub fn decode(bytes: &'b [u8], rows: usize) -> Option<Column<'b>> {
        let (&[code, detail, flags], mut rest) = bytes.split_first_chunk::<3>()?;
        let shape = Shape::from_bytes([code, detail])?;
        let mut bits = [None, None];
        for (own, flag) in bits.iter_mut().zip([HAS_GAPS, HAS_NULLS]) {
            if flags & flag != 0 {
                *own = Some(rest.split_off(..rows.div_ceil(8))?);
            }
        }
        let [has_value, is_null] = bits;

        let of_rows = |input: &mut &[u8]| spread(unpack(input, rows)?, has_value, rows);
        let values = if shape.is_number() {
            Values::Numbers(of_rows(&mut rest)?)
        } else if flags & IS_CODED == 0 {
            Values::Strings { codes: None, offsets: offsets(&of_rows(&mut rest)?)?, bytes: rest }
        } else {
            let (codes, lengths) = (of_rows(&mut rest)?, unpack(&mut rest, rows.min(1 << 16))?);
            codes.iter().all(|code| (0..lengths.len() as i64).contains(code)).then_some(())?;
            let codes = Some(codes.into_iter().map(|code| code as u16).collect());
            Values::Strings { codes, offsets: offsets(&lengths)?, bytes: rest }
        };

        let is_whole = match &values {
            Values::Numbers(_) => rest.is_empty(),
            Values::Strings { offsets, bytes, .. } => {
                offsets.last().is_some_and(|end| *end as usize == bytes.len())
            }
        };
        is_whole.then_some(Column { shape, rows, has_value, is_null, values })
    }

    /// Whether some row has neither a value nor a NULL.
    pub fn is_lacked(&self) -> bool {
        let Some(has_value) = self.has_value else { return false };
        (0..self.rows)
            .any(|row| !is_set(has_value, row) && !self.is_null.is_some_and(|nulls| is_set(nulls, row)))
    }

    /// Whether `into_array` makes a column of this type.
    pub fn suits(&self, ty: TypeId) -> bool {
        match (self.shape, column::form(ty)) {
            (Shape::Numeric { scale }, _) => ty == TypeId::NUMERIC && scale <= PRECISION,
            (shape, form) => matches!(
                (shape, form),
                (Shape::Bool, Form::Bool)
                    | (Shape::Int2, Form::Int2)
                    | (Shape::Int4, Form::Int4)
                    | (Shape::Int8, Form::Int8)
                    | (Shape::Date, Form::Date)
                    | (Shape::Timestamp, Form::Timestamp)
                    | (Shape::Timestamptz, Form::Timestamptz)
                    | (Shape::Float4, Form::Float4)
                    | (Shape::Float8, Form::Float8)
                    | (Shape::Text { .. }, Form::Text)
            ),
        }
    }

    /// As a column of a type that it `suits`, in a lean form if it has one. Rows without a value are NULL.
    ///
    /// # Errors
    /// A text is not UTF-8.
    pub fn into_array(self) -> Result<ArrayRef, ExecError> {
        let Column { shape, rows, has_value, values, .. } = self;
        let nulls = has_value
            .map(|bits| NullBuffer::new(BooleanBuffer::new(Buffer::from_vec(bits.to_vec()), 0, rows)));
        let numbers = match values {
            Values::Numbers(numbers) => numbers,
            Values::Strings { codes, offsets, bytes } => return texts(codes, offsets, bytes, nulls),
        };

        Ok(match shape {
            Shape::Bool => {
                Arc::new(BooleanArray::new(BooleanBuffer::collect_bool(rows, |row| numbers[row] != 0), nulls))
            }
            Shape::Int2 => primitive::<Int16Type>(&numbers, nulls, |number| number as i16),
            Shape::Int4 | Shape::Date => primitive::<Int32Type>(&numbers, nulls, |number| number as i32),
            Shape::Float4 => {
                primitive::<Float32Type>(&numbers, nulls, |number| f32::from_bits(number as u32))
            }
            Shape::Float8 => {
                primitive::<Float64Type>(&numbers, nulls, |number| f64::from_bits(number as u64))
            }
            Shape::Numeric { scale } => Arc::new(
                Decimal64Array::new(numbers.into(), nulls)
                    .with_precision_and_scale(PRECISION, scale as i8)?,
            ),
            _ => Arc::new(PrimitiveArray::<Int64Type>::new(numbers.into(), nulls)),
        })
    }

    /// The stored value of each row, which is empty where the row lacks the column. They are put together in `scratch`, which is empty.
    pub fn stored<'s>(&'s self, scratch: &'s mut Vec<u8>) -> Vec<&'s [u8]> {
        let mut ends = Vec::with_capacity(self.rows);
        for row in 0..self.rows {
            if self.has_value.is_none_or(|bits| is_set(bits, row)) {
                self.put(scratch, row);
            } else if self.is_null.is_some_and(|bits| is_set(bits, row)) {
                value_format::encode(scratch, &Datum::Null);
            }
            ends.push(scratch.len());
        }

        let (mut start, all): (usize, &'s [u8]) = (0, scratch);
        ends.into_iter().map(|end| &all[std::mem::replace(&mut start, end)..end]).collect()
    }

    fn put(&self, out: &mut Vec<u8>, row: usize) {
        match &self.values {
            Values::Numbers(numbers) => self.shape.put_number(out, numbers[row]),
            Values::Strings { codes, offsets, bytes } => {
                let string = codes.as_ref().map_or(row, |codes| usize::from(codes[row]));
                self.shape.put_string(out, &bytes[offsets[string] as usize..offsets[string + 1] as usize]);
            }
        }
    }
}

/// One number for each row, from those of the rows that have a value.
fn spread(numbers: Vec<i64>, has_value: Option<&[u8]>, rows: usize) -> Option<Vec<i64>> {
    let Some(bits) = has_value else { return (numbers.len() == rows).then_some(numbers) };
    let mut numbers = numbers.into_iter();
    let all: Option<Vec<i64>> =
        (0..rows).map(|row| if is_set(bits, row) { numbers.next() } else { Some(0) }).collect();
    all.filter(|_| numbers.len() == 0)
}

fn offsets(lengths: &[i64]) -> Option<Vec<i32>> {
    let (mut offsets, mut end) = (Vec::with_capacity(lengths.len() + 1), 0i32);
    offsets.push(end);
    for length in lengths {
        end = end.checked_add_unsigned(u32::try_from(*length).ok()?)?;
        offsets.push(end);
    }
    Some(offsets)
}

fn primitive<T: ArrowPrimitiveType>(
    numbers: &[i64],
    nulls: Option<NullBuffer>,
    narrow: impl Fn(i64) -> T::Native,
) -> ArrayRef {
    let values: Vec<T::Native> = numbers.iter().map(|number| narrow(*number)).collect();
    Arc::new(PrimitiveArray::<T>::new(values.into(), nulls))
}

fn texts(
    codes: Option<Vec<u16>>,
    offsets: Vec<i32>,
    bytes: &[u8],
    nulls: Option<NullBuffer>,
) -> Result<ArrayRef, ExecError> {
    let (offsets, bytes) = (OffsetBuffer::new(offsets.into()), Buffer::from_vec(bytes.to_vec()));
    let Some(codes) = codes else { return Ok(Arc::new(StringArray::try_new(offsets, bytes, nulls)?)) };
    let dictionary = Arc::new(StringArray::try_new(offsets, bytes, None)?);
    Ok(Arc::new(DictionaryArray::try_new(UInt16Array::new(codes.into(), nulls), dictionary)?))
}
