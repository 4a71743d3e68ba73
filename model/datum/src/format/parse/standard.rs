//! Templates as the SQL standard reads them, for `.datetime()` of a JSON path: the text must match exactly, and the fields
//! of the template decide what kind of value it is.

use super::reader::{Strictness, read};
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
    /// Microseconds on its own clock: since 2000-01-01, or for a time of day since midnight. The last dates need more than 64 bits.
    pub local: i128,
    /// Seconds east of UTC.
    pub offset: Option<i32>,
}

impl Moment {
    /// `local` in 64 bits. A date beyond the last timestamp gives a value that is out of range too.
    pub fn micros(self) -> i64 {
        i64::try_from(self.local).unwrap_or(i64::MAX - 1)
    }

    /// Since 2000-01-01.
    pub fn days(self) -> i32 {
        self.local.div_euclid(DAY_MICROS.into()) as i32
    }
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
        let fields = read(text, &self.0, Strictness::Standard)?;
        let reading = fields.resolve(text)?;
        let offset = reading.offset;
        let parts = match (self.has(is_of_date), self.has(is_of_time)) {
            (true, true) => Parts::DateAndTime,
            (false, true) => Parts::Time,
            (true, false) if offset.is_some() => return invalid("datetime format is zoned but not timed"),
            (true, false) => Parts::Date,
            (false, false) => return invalid("datetime format is not dated and not timed"),
        };

        let unit = 10i128.pow(fields.precision.map_or(0, |digits| digits.abs_diff(6)));
        let local = match parts {
            Parts::Date => i128::from(reading.date(text)?) * i128::from(DAY_MICROS),
            Parts::Time => reading.micros.into(),
            Parts::DateAndTime => checked_timestamp(reading.local()?)?.into(),
        };
        Ok(Moment { parts, local: (local + unit / 2).div_euclid(unit) * unit, offset })
    }

    fn has(&self, fits: fn(Key) -> bool) -> bool {
        self.0.iter().any(|node| matches!(node, Node::Field(field) if fits(field.key)))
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
