//! Templates as the SQL standard reads them, for `.datetime()` of a JSON path: the text must match exactly, and the fields
//! of the template decide what kind of value it is.

use super::{Input, Read, digits_follow, field, resolve};
use crate::DatumError;
use crate::datetime::{DAY_MICROS, checked_timestamp};
use crate::format::datetime::{Key, Node, parse};

const SEPARATORS: &str = "-./,':; ";

pub(crate) struct Template(Vec<Node>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parts {
    Date,
    Time,
    DateAndTime,
}

/// A date, a time of day or both, with the offset that the text has stated.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    pub parts: Parts,
    /// Microseconds on its own clock: since 2000-01-01, or for a time of day since midnight.
    pub local: i64,
    /// Seconds east of UTC.
    pub offset: Option<i32>,
}

fn invalid<T>(what: impl Into<String>) -> Result<T, DatumError> {
    Err(DatumError::InvalidDatetimeFormat(what.into()))
}

impl Template {
    pub fn new(template: &str) -> Result<Template, DatumError> {
        for node in template.split('"').step_by(2).flat_map(parse) {
            if let Node::Text(c) | Node::Separator(c) = node
                && !SEPARATORS.contains(c)
            {
                return invalid(format!("invalid datetime format separator: \"{c}\""));
            }
        }
        Ok(Template(parse(template)))
    }

    pub fn read(&self, text: &str) -> Result<Moment, DatumError> {
        let fields = self.fields(text)?;
        let (local, offset) = resolve(text, &fields)?;
        let parts = match (self.has(is_of_date), self.has(is_of_time)) {
            (true, true) => Parts::DateAndTime,
            (false, true) => Parts::Time,
            (true, false) if offset.is_some() => return invalid("datetime format is zoned but not timed"),
            (true, false) => Parts::Date,
            (false, false) => return invalid("datetime format is not dated and not timed"),
        };

        let unit = 10i64.pow(fields.precision.map_or(0, |digits| digits.abs_diff(6)));
        let local =
            if parts == Parts::Time { local.rem_euclid(DAY_MICROS) } else { checked_timestamp(local)? };
        Ok(Moment { parts, local: (local + unit / 2).div_euclid(unit) * unit, offset })
    }

    fn has(&self, fits: fn(Key) -> bool) -> bool {
        self.0.iter().any(|node| matches!(node, Node::Field { key, .. } if fits(*key)))
    }

    fn fields(&self, text: &str) -> Result<Read, DatumError> {
        let mut input = Input { chars: text.chars().collect(), at: 0 };
        let mut fields = Read { zone_sign: 1, ..Read::default() };
        for (index, node) in self.0.iter().enumerate() {
            let Some(next) = input.peek() else {
                return invalid("input string is too short for datetime format");
            };
            match node {
                Node::Separator(c) | Node::Text(c) if *c == next => input.at += 1,
                Node::Separator(c) => return invalid(format!("unmatched format separator \"{c}\"")),
                Node::Text(c) => return invalid(format!("unmatched format character \"{c}\"")),
                Node::Field { key, fill, ordinal, .. } => {
                    field(&mut fields, &mut input, *key, *fill || !digits_follow(&self.0[index + 1..]))?;
                    input.at += if ordinal.is_some() { 2 } else { 0 };
                }
            }
        }

        input.skip_spaces();
        match input.peek() {
            Some(_) => invalid("trailing characters remain in input string after datetime format"),
            None => Ok(fields),
        }
    }
}

fn is_of_time(key: Key) -> bool {
    use Key::{Fraction, Hour12, Hour24, Meridian, Microsecond, Millisecond, Minute, Second, SecondOfDay};
    matches!(
        key,
        Meridian { .. }
            | Hour12
            | Hour24
            | Minute
            | Second
            | SecondOfDay
            | Millisecond
            | Microsecond
            | Fraction(_)
    )
}

fn is_of_date(key: Key) -> bool {
    !is_of_time(key)
        && !matches!(key, Key::Zone { .. } | Key::OffsetHours | Key::ZoneHour | Key::ZoneMinute | Key::Exact)
}
