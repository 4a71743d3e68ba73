//! Takes the numbers and names of a template's fields out of a text.
//!
//! A number has as many digits as its field is wide if another number follows at once, and else all that there are.

use super::fields::{Calendar, Fields};
use crate::DatumError;
use crate::format::datetime::{DAYS, Field, Key, Length, MONTHS, Node, ROMAN_MONTHS, is_separator, is_space};

/// How closely the text must follow what stands between the fields of the template.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Strictness {
    /// Spaces around fields are skipped, a separator matches any separator or none, and a letter matches any character.
    Lenient,
    /// After `FX`: each character of the template skips one of the text.
    Positional,
    /// The characters must be the same, and text and template must end together.
    Standard,
}

/// # Errors
/// For the client.
pub(super) fn read(text: &str, nodes: &[Node], strictness: Strictness) -> Result<Fields, DatumError> {
    let mut reader = Reader { text, at: 0, strictness, surplus: 0 };
    let mut fields = Fields::default();
    for (index, node) in nodes.iter().enumerate() {
        if reader.rest().is_empty() {
            if strictness == Strictness::Standard {
                return Err(invalid("input string is too short for datetime format"));
            }
            break;
        }

        match node {
            Node::Field(field) if field.key == Key::Exact => reader.become_positional(),
            Node::Field(field) => {
                reader.skip_optional_spaces();
                let is_delimited =
                    field.fill || field.ordinal.is_some() || !begins_with_digit(nodes.get(index + 1));
                reader.field(&mut fields, &Place { field, is_delimited })?;
                reader.skip(if field.ordinal.is_some() { 2 } else { 0 });
                reader.surplus = 0;
                reader.skip_optional_spaces();
            }
            Node::Separator(c) | Node::Text(c) => {
                if index == 0 {
                    reader.skip_optional_spaces();
                }
                reader.literal(node, *c)?;
            }
        }
    }

    if strictness == Strictness::Standard && !reader.rest().chars().all(is_space) {
        return Err(invalid("trailing characters remain in input string after datetime format"));
    }
    Ok(fields)
}

fn invalid(what: impl Into<String>) -> DatumError {
    DatumError::InvalidDatetimeFormat(what.into())
}

fn begins_with_digit(node: Option<&Node>) -> bool {
    match node {
        Some(Node::Field(field)) => field.key.is_number(),
        Some(Node::Text(c) | Node::Separator(c)) => c.is_ascii_digit(),
        None => false,
    }
}

fn calendar_of(key: Key) -> Option<Calendar> {
    match key {
        Key::IsoDayOfYear | Key::IsoDayOfWeek | Key::IsoWeek | Key::IsoYear(_) => Some(Calendar::IsoWeeks),
        Key::Month(..) | Key::MonthNumber | Key::RomanMonth { .. } | Key::Year(_) | Key::YearComma => {
            Some(Calendar::Gregorian)
        }
        Key::DayOfYear | Key::DayOfMonth | Key::DayOfWeek | Key::Week | Key::WeekOfMonth => {
            Some(Calendar::Gregorian)
        }
        _ => None,
    }
}

/// Years of fewer than four digits are those nearest to 2020.
fn near_2020(year: i64) -> i64 {
    match year {
        ..70 | 100..520 => year + 2000,
        70..100 => year + 1900,
        520..1000 => year + 1000,
        _ => year,
    }
}

/// The length of the integer that a text begins with, including its sign; 0 if there is none.
fn integer_length(text: &str) -> usize {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    match unsigned.bytes().take_while(u8::is_ascii_digit).count() {
        0 => 0,
        digits => text.len() - unsigned.len() + digits,
    }
}

fn first_chars(text: &str, count: usize) -> &str {
    &text[..text.char_indices().nth(count).map_or(text.len(), |(at, _)| at)]
}

/// A field in its template.
struct Place<'f> {
    field: &'f Field,
    /// Its number ends where the digits do, whatever its width.
    is_delimited: bool,
}

impl Place<'_> {
    fn bad_value(&self, text: &str) -> DatumError {
        invalid(format!("invalid value \"{text}\" for \"{}\"", self.field.name()))
    }

    /// Two fields such as `MM` and `Mon` may give the same part of a date, if they agree.
    fn set(&self, part: &mut i64, value: i64) -> Result<(), DatumError> {
        if *part != 0 && *part != value {
            let name = self.field.name();
            return Err(invalid(format!("conflicting values for \"{name}\" field in formatting string")));
        }
        *part = value;
        Ok(())
    }
}

struct Reader<'t> {
    text: &'t str,
    /// In bytes.
    at: usize,
    strictness: Strictness,
    /// How many more characters have been skipped since the last field than the template has there.
    surplus: isize,
}

impl<'t> Reader<'t> {
    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn skip(&mut self, chars: usize) {
        self.at += first_chars(self.rest(), chars).len();
    }

    fn skip_spaces(&mut self) -> usize {
        let count = self.rest().len() - self.rest().trim_start_matches(is_space).len();
        self.at += count;
        count
    }

    fn skip_optional_spaces(&mut self) {
        if self.strictness == Strictness::Lenient {
            self.surplus += self.skip_spaces() as isize;
        }
    }

    fn become_positional(&mut self) {
        if self.strictness == Strictness::Lenient {
            self.strictness = Strictness::Positional;
        }
    }

    fn literal(&mut self, node: &Node, c: char) -> Result<(), DatumError> {
        let is_text = matches!(node, Node::Text(_));
        match self.strictness {
            Strictness::Standard if !self.rest().starts_with(c) => {
                let kind = if is_text { "character" } else { "separator" };
                return Err(invalid(format!("unmatched format {kind} \"{c}\"")));
            }
            Strictness::Lenient if is_text && self.surplus > 0 => self.surplus -= 1,
            Strictness::Lenient if !is_text && !self.rest().starts_with(is_separator) => self.surplus -= 1,
            _ => self.skip(1),
        }
        Ok(())
    }

    /// Gives the number, and how many characters it took.
    fn number(&mut self, place: &Place<'_>, width: usize) -> Result<(i64, usize), DatumError> {
        let spaces = self.skip_spaces();
        let within_width = first_chars(self.rest(), width);
        if !place.is_delimited && within_width.len() < width {
            let name = place.field.name();
            return Err(invalid(format!("source string too short for \"{name}\" formatting field")));
        }

        let length = integer_length(if place.is_delimited { self.rest() } else { within_width });
        if length == 0 || !place.is_delimited && length < width {
            return Err(place.bad_value(within_width));
        }
        let value: i32 = self.rest()[..length].parse().map_err(|_| {
            let name = place.field.name();
            DatumError::DatetimeFieldOverflow(format!(
                "value for \"{name}\" in source string is out of range"
            ))
        })?;
        self.at += length;
        Ok((value.into(), spaces + length))
    }

    fn number_into(&mut self, part: &mut i64, place: &Place<'_>, width: usize) -> Result<(), DatumError> {
        place.set(part, self.number(place, width)?.0)
    }

    /// Digits after the point, scaled to `scale` digits: `5` in a field of thousandths is 500.
    fn fraction(&mut self, place: &Place<'_>, width: usize, scale: usize) -> Result<i64, DatumError> {
        let (value, length) = self.number(place, width)?;
        Ok(value * 10i64.pow(scale.saturating_sub(length) as u32))
    }

    /// The index of the longest name that stands here, in any case.
    fn name(&mut self, place: &Place<'_>, names: &[&str], length: Length) -> Result<i64, DatumError> {
        let rest = self.rest();
        let stands_here =
            |name: &str| rest.get(..name.len()).is_some_and(|own| own.eq_ignore_ascii_case(name));
        let spellings = names.iter().map(|name| if length == Length::Short { &name[..3] } else { *name });
        let found =
            (0i64..).zip(spellings).filter(|(_, name)| stands_here(name)).max_by_key(|(_, name)| name.len());

        let (index, name) =
            found.ok_or_else(|| place.bad_value(rest.split(is_space).next().unwrap_or_default()))?;
        self.at += name.len();
        Ok(index)
    }

    /// `2,024`
    fn year_with_comma(&mut self) -> Option<i64> {
        self.skip_spaces();
        let (thousands, rest) = self.rest().split_at(integer_length(self.rest()));
        let rest = rest.strip_prefix(',')?;
        let units = &rest[..integer_length(first_chars(rest, 3))];
        self.at += thousands.len() + 1 + units.len();
        Some(i64::from(thousands.parse::<i32>().ok()?) * 1000 + units.parse::<i64>().ok()?)
    }

    /// A minus that was skipped as a surplus separator is the sign.
    fn zone_sign(&mut self) -> i64 {
        let is_negative = match self.rest().chars().next() {
            Some(sign @ ('+' | '-' | ' ')) => {
                self.skip(1);
                sign == '-'
            }
            _ => self.surplus > 0 && self.text[..self.at].ends_with('-'),
        };
        if is_negative { -1 } else { 1 }
    }

    fn field(&mut self, fields: &mut Fields, place: &Place<'_>) -> Result<(), DatumError> {
        let key = place.field.key;
        if let Some(calendar) = calendar_of(key)
            && *fields.calendar.get_or_insert(calendar) != calendar
        {
            return Err(invalid("invalid combination of date conventions"));
        }

        match key {
            Key::Era { points, .. } => {
                let names = if points { ["a.d.", "b.c."] } else { ["ad", "bc"] };
                place.set(&mut fields.era, self.name(place, &names, Length::Full)?)
            }
            Key::Century => self.number_into(&mut fields.century, place, 2),
            Key::Year(digits) | Key::IsoYear(digits) => {
                let (year, length) = self.number(place, digits.into())?;
                fields.is_short_year = digits <= 2;
                place.set(&mut fields.year, if digits < 4 && length < 4 { near_2020(year) } else { year })
            }
            Key::YearComma => {
                let year =
                    self.year_with_comma().ok_or_else(|| invalid("invalid input string for \"Y,YYY\""))?;
                fields.is_short_year = false;
                place.set(&mut fields.year, year)
            }
            Key::Quarter => self.number(place, 1).map(drop),
            Key::Month(_, length) => place.set(&mut fields.month, self.name(place, &MONTHS, length)? + 1),
            Key::RomanMonth { .. } => {
                place.set(&mut fields.month, self.name(place, &ROMAN_MONTHS, Length::Full)? + 1)
            }
            Key::MonthNumber => self.number_into(&mut fields.month, place, 2),
            Key::Week | Key::IsoWeek => self.number_into(&mut fields.week, place, 2),
            Key::WeekOfMonth => self.number_into(&mut fields.week_of_month, place, 1),
            Key::Julian => self.number_into(&mut fields.julian, place, 1),
            Key::DayOfYear | Key::IsoDayOfYear => self.number_into(&mut fields.day_of_year, place, 3),
            Key::DayOfMonth => self.number_into(&mut fields.day, place, 2),
            Key::Day(_, length) => place.set(&mut fields.weekday, self.name(place, &DAYS, length)? + 1),
            Key::DayOfWeek => self.number_into(&mut fields.weekday, place, 1),
            Key::IsoDayOfWeek => {
                let day = self.number(place, 1)?.0;
                place.set(&mut fields.weekday, if day >= 7 { 1 } else { day + 1 })
            }
            _ => self.time_field(fields, place),
        }
    }

    fn time_field(&mut self, fields: &mut Fields, place: &Place<'_>) -> Result<(), DatumError> {
        let key = place.field.key;
        fields.has_twelve_hours |= matches!(key, Key::Meridian { .. } | Key::Hour12);
        match key {
            Key::Meridian { points, .. } => {
                let names = if points { ["a.m.", "p.m."] } else { ["am", "pm"] };
                place.set(&mut fields.meridian, self.name(place, &names, Length::Full)?)
            }
            Key::Hour12 | Key::Hour24 => self.number_into(&mut fields.hour, place, 2),
            Key::Minute => self.number_into(&mut fields.minute, place, 2),
            Key::Second => self.number_into(&mut fields.second, place, 2),
            Key::SecondOfDay => self.number_into(&mut fields.second_of_day, place, place.field.name().len()),
            Key::Millisecond => place.set(&mut fields.millis, self.fraction(place, 3, 3)?),
            Key::Microsecond => place.set(&mut fields.micros, self.fraction(place, 6, 6)?),
            Key::Fraction(digits) => {
                fields.precision = Some(digits.into());
                place.set(&mut fields.micros, self.fraction(place, digits.into(), 6)?)
            }
            Key::ZoneHour => {
                fields.zone_sign = Some(self.zone_sign());
                self.number_into(&mut fields.zone_hour, place, 2)
            }
            Key::ZoneMinute => {
                fields.zone_sign.get_or_insert(1);
                self.number_into(&mut fields.zone_minute, place, 2)
            }
            _ => Err(DatumError::FeatureNotSupported(format!(
                "formatting field \"{}\" is only supported in to_char",
                place.field.name()
            ))),
        }
    }
}
