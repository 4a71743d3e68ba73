//! The program of an update as bytes.
//!
//! ```text
//! code        version, layout, numbers of columns and arguments, NOT NULL, filter, assignments, checks, RETURNING
//! arguments   values, settings
//! ```

use super::bytes::{Reader, Writer};
use super::{VERSION, put_settings, take_settings};
use crate::program::RowUpdate;
use catalog::row::Layout;
use datum::{Datum, EvalContext};

/// Every execution sends the code, so a larger program runs in the router.
const CODE_BYTES_MAX: usize = 16 << 10;
/// Room for the settings and a few values.
const ARGUMENTS_BYTES: usize = 64;

/// `None`: the program cannot leave the router.
pub fn encode(update: &RowUpdate) -> Option<Vec<u8>> {
    let mut out = Writer::default();
    out.number(VERSION.into());
    out.bytes(&update.layout.to_bytes());
    out.number(update.columns as u64);
    out.number(update.arguments as u64);
    out.numbers(update.not_null.iter().map(|position| *position as u64));

    out.scalars(update.filter.as_slice())?;
    out.number(update.assignments.len() as u64);
    for (position, value) in &update.assignments {
        out.number(*position as u64);
        out.scalar(value)?;
    }
    out.scalars(&update.checks)?;
    out.scalars(&update.returning)?;
    Some(out.0).filter(|code| code.len() <= CODE_BYTES_MAX)
}

/// `None`: the bytes are malformed, or name something that this binary lacks.
pub fn decode(code: &[u8]) -> Option<RowUpdate> {
    let mut input = Reader::new(code);
    if code.len() > CODE_BYTES_MAX || input.number::<u32>()? != VERSION {
        return None;
    }
    let layout = Layout::from_bytes(input.bytes()?)?;
    let (columns, arguments) = (usize::from(input.number::<u16>()?), usize::from(input.number::<u16>()?));
    input.columns = columns + arguments;

    let update = RowUpdate {
        layout,
        columns,
        arguments,
        not_null: input.list(Reader::position)?,
        filter: input.scalars()?.pop(),
        assignments: input.list(|input| Some((input.position()?, input.scalar()?)))?,
        checks: input.scalars()?,
        returning: input.scalars()?,
    };
    input.is_empty().then_some(update)
}

/// `None`: one of the values is missing.
pub fn encode_arguments(
    values: impl Iterator<Item = Option<Datum>>,
    settings: &EvalContext,
) -> Option<Vec<u8>> {
    let mut out = Writer(Vec::with_capacity(ARGUMENTS_BYTES));
    for value in values {
        out.datum(&value?);
    }
    put_settings(&mut out, settings)?;
    Some(out.0)
}

/// Fills `values`, and returns the settings. `None`: the bytes are malformed.
pub fn decode_arguments(bytes: &[u8], values: &mut [Datum]) -> Option<EvalContext> {
    let mut input = Reader::new(bytes);
    for value in values {
        *value = input.datum()?;
    }
    take_settings(&mut input).filter(|_| input.is_empty())
}
