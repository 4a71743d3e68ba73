//! Turns the values of SPLIT AT into boundaries of ranges.

use catalog::row::{INDEX_KEY_BYTES_MAX, IndexCodec};
use datum::{Datum, EvalContext, TypeId, text_format};
use kv::Key;
use tables::error::{SqlError, SqlResult, SqlState};

/// Rows of one SPLIT AT at most.
pub const CUTS_MAX: usize = 1_024;

/// A place at which a range is to begin.
pub struct Cut {
    pub key: Key,
    /// Its region, if the index has several, and its values.
    pub pretty: String,
}

pub fn too_many_cuts() -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("SPLIT AT takes at most {CUTS_MAX} rows"))
        .with_hint("Ranges split by themselves, by their size and their load. Name fewer places.")
}

/// The cuts at the first values of a key: one in each part of the index, unless the values name a region.
///
/// # Errors
/// 42601: there are too many or too few values. A value is not one of its column's type.
pub fn cuts_at(codec: &IndexCodec, given: &[(Datum, TypeId)], ctx: &EvalContext) -> SqlResult<Vec<Cut>> {
    let (least, most) =
        (codec.bucketing().map_or(1, |bucketing| bucketing.hashed()), codec.key_columns.len());
    if !(least..=most).contains(&given.len()) {
        let (how, expected) = if given.len() > most { ("many", most) } else { ("few", least) };
        let text = format!("too {how} columns in SPLIT AT data: {}, expected {expected}", given.len());
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    }

    let (mut columns, mut shown, mut region) = (Vec::new(), String::new(), None);
    for (column, (value, ty)) in codec.key_columns.iter().zip(given) {
        let value = convert_key_value(value, *ty, column.ty, ctx)?;
        column.encode(&mut columns, &value);
        shown += &pretty(&value, column.ty, ctx);
        if codec.region() == Some(column.position) {
            region = Some(value);
        }
    }
    if codec.columns_at() + columns.len() > INDEX_KEY_BYTES_MAX {
        let text = format!("a key of {} bytes in SPLIT AT exceeds {INDEX_KEY_BYTES_MAX}", columns.len());
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
    }

    let mut cuts = Vec::new();
    for part in
        codec.parts().iter().filter(|part| region.as_ref().is_none_or(|r| r.label() == part.region.label()))
    {
        let mut key = [&part.prefix[..], &columns].concat();
        if let Some(bucketing) = codec.bucketing() {
            bucketing.insert(&mut key, 0)?;
        }
        let place = part.region.label().filter(|_| region.is_none()).map(|name| format!("/{name:?}"));
        cuts.push(Cut { key: key.into(), pretty: place.unwrap_or_default() + &shown });
    }
    Ok(cuts)
}

/// Converts a value of a split point to the type of its column, by way of its text.
///
/// # Errors
/// The text is no valid input for that type.
pub fn convert_key_value(value: &Datum, from: TypeId, to: TypeId, ctx: &EvalContext) -> SqlResult<Datum> {
    if value.is_null() || from == to {
        return Ok(value.clone());
    }
    Ok(text_format::input(to.plain(), &text_format::output(value, from, ctx), ctx)?)
}

/// As CockroachDB prints a column of a key.
fn pretty(value: &Datum, ty: TypeId, ctx: &EvalContext) -> String {
    match text_format::output(value, ty, ctx) {
        _ if value.is_null() => "/NULL".to_owned(),
        text if ty.category() == 'N' => format!("/{text}"),
        text => format!("/{text:?}"),
    }
}
