//! Runs a program over a stretch of a columnar copy: the rows of a segment, with those that have changed in their places.
//!
//! A column comes straight from the segment if its shape suits its type. Any other goes through the decoder of rows, so that enums,
//! missing values and the key's texts read as they do there.

use super::block::{Block, Decoder};
use super::columns::Columns;
use super::output::Output;
use super::run::{Prepared, Run};
use super::skip::Bounds;
use crate::column::Form;
use crate::lean::{self, Coded};
use crate::segment::Column;
use crate::vector::all_rows;
use crate::{BoxError, ExecError, column};
use arrow::array::{
    Array, ArrayRef, AsArray, Decimal64Array, DictionaryArray, Int16Array, Int32Array, Int64Array,
    StringArray, UInt16Array, UInt32Array,
};
use arrow::compute::{concat, take};
use arrow::datatypes::DataType;
use datum::value_format;
use planner::program::End;
use planner::program::columnar::{Stretch, Taken, Unreadable};
use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::Arc;

/// Rows between two questions whether it is time to stop.
const FED_ROWS_MAX: usize = 16_384;
/// The rest of a stretch is left out once its output has this size.
const OUTPUT_BYTES_MAX: usize = 8 << 20;
/// A missing value is repeated for each row of a segment, unless that would take more.
const REPEATED_BYTES_MAX: usize = 32 << 20;

/// Which rows of a stretch a program gets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    /// None has changed, but some may be gone.
    Stored,
    /// No stored one can pass the filter.
    Changed,
    Both,
}

impl Prepared {
    /// The output for the first rows of a stretch: all, unless it gets large, has reached its limit, or `is_late`.
    ///
    /// # Errors
    /// For the client, or the segment does not read back.
    pub fn run_stretch(
        self: &Arc<Self>,
        stretch: Stretch<'_>,
        is_late: &dyn Fn() -> bool,
    ) -> Result<(Output, Taken), ExecError> {
        let bounds = Bounds { decoder: &self.decoder, segment: stretch.segment };
        let part = match self.program().filter.as_ref().is_none_or(|filter| bounds.may_hold(filter)) {
            false => Part::Changed,
            true if stretch.changed.is_empty() => Part::Stored,
            true => Part::Both,
        };
        let rows = match part {
            Part::Stored => stretch.picks.to_vec(),
            Part::Changed => all_rows(stretch.changed.len()),
            Part::Both => all_rows(stretch.picks.len()),
        };

        let columns = Reader::new(&self.decoder, stretch, part)?;
        let (output, fed, output_bytes) = self.feed(&columns, &rows, is_late)?;
        let picks = match part {
            Part::Changed => {
                let unfed = (stretch.segment.rows() + fed) as u32;
                stretch.picks.iter().position(|pick| *pick == unfed).unwrap_or(stretch.picks.len())
            }
            Part::Stored | Part::Both => fed,
        };
        Ok((Output { is_from_copy: true, ..output }, Taken { picks, output_bytes }))
    }

    /// Returns the output, the rows that it covers, and its size. A run that has enough is followed by another.
    fn feed(
        self: &Arc<Self>,
        columns: &dyn Columns,
        rows: &[u32],
        is_late: &dyn Fn() -> bool,
    ) -> Result<(Output, usize, usize), ExecError> {
        let has_limit = matches!(self.program().end, End::Rows { limit } if limit != u64::MAX);
        let (mut run, mut earlier) = (Run::new(self.clone()), Vec::new());
        let (mut fed, mut bytes) = (0, 0);
        while fed < rows.len() {
            fed += run.feed_columns(columns, &rows[fed..rows.len().min(fed + FED_ROWS_MAX)])?;
            let is_full = has_limit || bytes + run.size_bytes() >= OUTPUT_BYTES_MAX;
            if fed == rows.len() || is_late() || run.has_enough() && is_full {
                break;
            }
            if run.has_enough() {
                bytes += run.size_bytes();
                earlier.push(std::mem::replace(&mut run, Run::new(self.clone())).finish()?);
            }
        }

        bytes += run.size_bytes();
        let mut output = run.finish()?;
        for mut before in earlier.into_iter().rev() {
            before.append(output);
            output = before;
        }
        Ok((output, fed, bytes))
    }
}

/// Decodes each column of a stretch once, when it is first needed.
struct Reader<'a> {
    decoder: &'a Decoder,
    stretch: Stretch<'a>,
    part: Part,
    changed: Block<'a>,
    columns: Vec<OnceCell<ArrayRef>>,
    /// The keys of the segment one after the other, and where each begins.
    keys: OnceCell<(Vec<u8>, Vec<usize>)>,
}

fn unreadable(_: Unreadable) -> ExecError {
    ExecError::Source(BoxError::from("the file of a segment is damaged or gone").into())
}

fn malformed() -> ExecError {
    ExecError::Internal("a column of a segment does not decode".into())
}

impl<'a> Reader<'a> {
    fn new(decoder: &'a Decoder, stretch: Stretch<'a>, part: Part) -> Result<Reader<'a>, ExecError> {
        let (changed, columns) =
            (decoder.block(stretch.changed)?, vec![OnceCell::new(); decoder.types.len()]);
        Ok(Reader { decoder, stretch, part, changed, columns, keys: OnceCell::new() })
    }

    fn read(&self, fetched: usize) -> Result<ArrayRef, ExecError> {
        let changed = || self.changed.column(fetched, &all_rows(self.stretch.changed.len()));
        match self.part {
            Part::Stored => self.stored(fetched),
            Part::Changed => changed(),
            Part::Both => {
                let both = followed_by(&self.stored(fetched)?, &changed()?)?;
                Ok(take(both.as_ref(), &UInt32Array::from(self.stretch.picks.to_vec()), None)?)
            }
        }
    }

    /// A column for all rows of the segment.
    fn stored(&self, fetched: usize) -> Result<ArrayRef, ExecError> {
        if let Some(column) = self.numbers_of_keys(fetched)? {
            return Ok(column);
        }

        let (decoder, segment) = (self.decoder, self.stretch.segment);
        let (ty, rows) = (decoder.types[fetched].id, segment.rows());
        let bytes =
            decoder.value_id(fetched).map(|id| segment.column(id)).transpose().map_err(unreadable)?.flatten();
        let decoded = bytes.as_ref().map(|bytes| Column::decode(bytes, rows).ok_or_else(malformed));
        let decoded = decoded.transpose()?;

        let is_lacked = decoded.as_ref().is_none_or(Column::is_lacked);
        let lacked = decoder.lacked_value(fetched);
        let needs_only_values = !is_lacked || lacked.as_ref().is_some_and(|value| value.is_null());
        let decoded = match decoded {
            None if needs_only_values => return Ok(column::nulls(ty, rows)),
            Some(own) if needs_only_values && decoder.is_plain(fetched) && own.suits(ty) => {
                return own.into_array();
            }
            other => other,
        };

        if is_lacked
            && lacked.as_ref().is_some_and(|value| value.extent().encoded_bytes() * rows > REPEATED_BYTES_MAX)
        {
            return Err(ExecError::MemoryExceeded { limit_bytes: REPEATED_BYTES_MAX });
        }
        let mut scratch = Vec::new();
        let values = match &decoded {
            Some(own) => own.stored(&mut scratch),
            None => Vec::new(),
        };
        let keys = if is_lacked && lacked.is_none() { Some(self.keys()?) } else { None };
        let key_of = |row: u32| match keys {
            Some((all, starts)) => &all[starts[row as usize]..starts[row as usize + 1]],
            None => &[][..],
        };
        decoder.column(fetched, &values, key_of, &all_rows(rows))
    }

    /// `None`: the column is no whole number at one place of every key.
    fn numbers_of_keys(&self, fetched: usize) -> Result<Option<ArrayRef>, ExecError> {
        let Some(place) = self.decoder.key_place(fetched) else { return Ok(None) };
        let keys = self.stretch.segment.keys().map_err(unreadable)?;
        let suffixes = (0..keys.count()).map(|row| keys.suffix(row));
        let Some(numbers) = place.read_all(keys.prefix(), suffixes) else { return Ok(None) };

        let array: ArrayRef = match column::form(self.decoder.types[fetched].id) {
            Form::Int2 => Arc::new(Int16Array::from_iter_values(numbers.iter().map(|n| *n as i16))),
            Form::Int4 | Form::Date => {
                Arc::new(Int32Array::from_iter_values(numbers.iter().map(|n| *n as i32)))
            }
            Form::Int8 | Form::Timestamp | Form::Timestamptz => Arc::new(Int64Array::from(numbers)),
            _ => return Ok(None),
        };
        Ok(Some(array))
    }

    fn keys(&self) -> Result<&(Vec<u8>, Vec<usize>), ExecError> {
        if let Some(keys) = self.keys.get() {
            return Ok(keys);
        }

        let keys = self.stretch.segment.keys().map_err(unreadable)?;
        let mut all = Vec::with_capacity(keys.count() * (keys.prefix().len() + keys.suffix(0).len()));
        let mut starts = Vec::with_capacity(keys.count() + 1);
        for row in 0..keys.count() {
            starts.push(all.len());
            all.extend_from_slice(keys.prefix());
            all.extend_from_slice(keys.suffix(row));
        }
        starts.push(all.len());
        Ok(self.keys.get_or_init(|| (all, starts)))
    }
}

impl Columns for Reader<'_> {
    fn column(&self, fetched: usize) -> Result<ArrayRef, ExecError> {
        if let Some(column) = self.columns[fetched].get() {
            return Ok(column.clone());
        }
        let column = self.read(fetched)?;
        Ok(self.columns[fetched].get_or_init(|| column).clone())
    }
}

/// One column after the other. The first keeps its lean form if the plain second fits into that.
fn followed_by(stored: &ArrayRef, changed: &ArrayRef) -> Result<ArrayRef, ExecError> {
    if let Some(both) = Coded::of(stored.as_ref()).and_then(|coded| coded_on(coded, changed)) {
        return Ok(both);
    }
    Ok(match scaled_as(stored.data_type(), changed) {
        Some(changed) => concat(&[stored.as_ref(), &changed as &dyn Array])?,
        None => concat(&[lean::plain(stored).as_ref(), changed.as_ref()])?,
    })
}

/// `None`: the dictionary would get too large.
fn coded_on(stored: Coded<'_>, changed: &ArrayRef) -> Option<ArrayRef> {
    let mut dictionary: Vec<&str> = stored.dictionary.as_string_opt::<i32>()?.iter().flatten().collect();
    let mut known: HashMap<&str, usize> = dictionary.iter().copied().zip(0..).collect();

    let mut codes = Vec::with_capacity(changed.len());
    for text in changed.as_string_opt::<i32>()? {
        let code = text.map(|text| {
            *known.entry(text).or_insert_with(|| {
                dictionary.push(text);
                dictionary.len() - 1
            })
        });
        codes.push(code.map(u16::try_from).transpose().ok()?);
    }

    let codes: UInt16Array = stored.codes.iter().chain(codes).collect();
    Some(Arc::new(DictionaryArray::try_new(codes, Arc::new(StringArray::from(dictionary))).ok()?))
}

/// Encoded numerics as digits, if `lean` is such a form and all have its scale.
fn scaled_as(lean: &DataType, changed: &ArrayRef) -> Option<Decimal64Array> {
    let DataType::Decimal64(_, scale) = *lean else { return None };
    let digits = |encoded: Option<&[u8]>| match encoded {
        Some(bytes) => value_format::small_numeric(bytes)
            .filter(|small| small.scale as i8 == scale)
            .map(|small| Some(small.digits)),
        None => Some(None),
    };
    let digits: Vec<Option<i64>> =
        changed.as_binary_opt::<i32>()?.iter().map(digits).collect::<Option<_>>()?;
    Some(Decimal64Array::from(digits).with_data_type(lean.clone()))
}
