//! Reads partial states as a cell sends them: for each group, the number of its values (varint), and these.

use super::inputs::Inputs;
use crate::ExecError;
use crate::rows::Row;
use crate::vector::{Values, Vector};
use crate::widths::ROWS_MAX;
use datum::Datum;
use datum::numeric::Small;
use datum::value_format::{decode, peek, small_numeric, take_varint};

/// Rows of `Groups::into_states`.
///
/// # Errors
/// The bytes are damaged.
pub(crate) fn decode_states(mut bytes: &[u8]) -> Result<Vec<Row>, ExecError> {
    let mut groups = Vec::new();
    while !bytes.is_empty() {
        let values = (0..take_varint(&mut bytes)?).map(|_| decode(&mut bytes));
        groups.push(values.collect::<Result<Row, _>>()?);
    }
    Ok(groups)
}

/// As `Inputs::from_rows`, for the groups at the front of `bytes`. It makes no row, and no datum of a sum that fits a word.
pub(super) fn take_inputs(
    bytes: &mut &[u8],
    key_count: usize,
    widths: &[usize],
) -> Result<Inputs<'static>, ExecError> {
    let width = key_count + widths.iter().sum::<usize>();
    let mut columns: Vec<Column> = (0..width).map(|_| Column::Smalls(Vec::new())).collect();
    let mut len = 0;
    while len < ROWS_MAX && !bytes.is_empty() {
        let count = take_varint(bytes)? as usize;
        if count < width {
            return Err(ExecError::Internal(format!("a group has {count} of {width} values")));
        }
        for column in &mut columns {
            column.take(bytes)?;
        }
        for _ in width..count {
            decode(bytes)?;
        }
        len += 1;
    }
    Ok(Inputs::of_states(len, columns.into_iter().map(Column::finish), key_count, widths))
}

enum Column {
    /// Until the first value that is no such numeric.
    Smalls(Vec<Small>),
    Datums(Vec<Datum>),
}

impl Column {
    #[inline]
    fn take(&mut self, bytes: &mut &[u8]) -> Result<(), ExecError> {
        match self {
            Column::Datums(datums) => datums.push(decode(bytes)?),
            Column::Smalls(smalls) => match take_small(bytes) {
                Some(small) => smalls.push(small),
                None => {
                    let earlier = smalls.iter().map(|small| Datum::Numeric((*small).into()));
                    let datums = earlier.chain([decode(bytes)?]).collect();
                    *self = Column::Datums(datums);
                }
            },
        }
        Ok(())
    }

    fn finish(self) -> Vector<'static> {
        match self {
            Column::Smalls(smalls) => Vector { values: Values::Numeric(smalls), nulls: None },
            Column::Datums(datums) => Vector::from_datums(datums),
        }
    }
}

#[inline]
fn take_small(bytes: &mut &[u8]) -> Option<Small> {
    let (value, rest) = peek::split_first(bytes)?;
    let small = small_numeric(value)?;
    *bytes = rest;
    Some(small)
}
