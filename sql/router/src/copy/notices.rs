//! Tells of data that COPY takes, as PostgreSQL does, but may have read otherwise than it was meant.

use super::decode::Decoder;
use super::hints::column_list;
use super::sample::{BYTE_ORDER_MARK, Sample};
use datum::context::DateOrder;
use datum::{EvalContext, TypeId};
use planner::plan::CopyFormat;
use tables::error::SqlError;

/// Whether a value is a date, alone or with a time, whose day and month could change places: `10/12/1815`.
pub fn is_ambiguous_date(ty: TypeId, text: &str) -> bool {
    if !matches!(ty, TypeId::DATE | TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ) {
        return false;
    }

    let mut parts = text.trim_start().splitn(3, ['/', '.', '-']);
    let mut month =
        || parts.next().filter(|part| part.len() <= 2)?.parse::<u8>().ok().filter(|n| (1..=12).contains(n));
    let Some(first) = month() else { return false };
    month().is_some_and(|second| second != first)
}

/// The notice about the first such date of a COPY.
pub fn of_date(text: &str, line: u64, ctx: &EvalContext) -> SqlError {
    let (order, first, other) = match ctx.date_order {
        DateOrder::Mdy => ("MDY", "month", "DMY"),
        DateOrder::Dmy => ("DMY", "day", "MDY"),
        DateOrder::Ymd => ("YMD", "year", "DMY"),
    };
    SqlError::notice(format!(
        "date \"{text}\" in line {line} is read with the {first} first, because DateStyle says {order}"
    ))
    .with_hint(format!(
        "If such dates are meant otherwise, load them again after SET DateStyle = 'ISO, {other}'."
    ))
}

/// The notice about the first line, if that has a mark which became data, or is a skipped heading with another order of columns.
pub fn of_first_line(decoder: &Decoder) -> Option<SqlError> {
    let (options, names) = (decoder.options(), decoder.names());
    let start = (options.format != CopyFormat::Binary).then(|| String::from_utf8_lossy(decoder.start()))?;
    if !options.header {
        return start.starts_with(BYTE_ORDER_MARK).then(|| {
            SqlError::notice(
                "the data begins with a byte order mark (BOM), which is now a part of the first value",
            )
            .with_hint("Save the file as UTF-8 without it.")
        });
    }

    let first = start.split(['\n', '\r']).next()?;
    let columns = Sample::new(options, names, first).heading()?.columns()?;
    (columns.len() == names.len() && !columns.is_sorted()).then(|| {
        SqlError::notice("the heading has the columns in another order than COPY has filled them").with_hint(
            format!(
                "HEADER only skips the line. To go by it, list the columns behind the table's name: ({}).",
                column_list(names, &columns)
            ),
        )
    })
}
