//! Combines the fields that a template has read into a day and a time.
//!
//! As in PostgreSQL, a field of zero counts as absent, and an absent field takes the beginning of what contains it. So `2024-00-00` is
//! 1 January, and a text without a year is in 1 BC.

use crate::DatumError;
use crate::datetime::{
    DATE_END, DATE_MIN, DAY_MICROS, EPOCH_JULIAN, SECOND_MICROS, TIMESTAMP_END, TIMESTAMP_MIN,
    civil_from_days, days_from_civil, days_in_month, iso_week_one,
};

/// No date has a larger year, and the calendar's arithmetic cannot overflow below it.
const YEAR_MAX: i64 = 1_000_000_000;
const ZONE_HOURS_MAX: i64 = 15;

/// The two ways to name a day, which a template must not mix.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Calendar {
    Gregorian,
    IsoWeeks,
}

#[derive(Default)]
pub(super) struct Fields {
    pub calendar: Option<Calendar>,
    pub year: i64,
    /// The year's field has one or two letters, so that a century may complete it.
    pub is_short_year: bool,
    pub century: i64,
    /// 1 for BC.
    pub era: i64,
    pub month: i64,
    pub day: i64,
    pub day_of_year: i64,
    /// 1 is Sunday.
    pub weekday: i64,
    pub week: i64,
    pub week_of_month: i64,
    pub julian: i64,
    pub hour: i64,
    pub has_twelve_hours: bool,
    /// 1 for PM.
    pub meridian: i64,
    pub minute: i64,
    pub second: i64,
    pub second_of_day: i64,
    pub millis: i64,
    pub micros: i64,
    /// The digits after the point that `FF1` to `FF6` ask for.
    pub precision: Option<i32>,
    /// 1 or -1, if the text has a zone.
    pub zone_sign: Option<i64>,
    pub zone_hour: i64,
    pub zone_minute: i64,
}

/// A reading of a clock.
pub(super) struct Reading {
    /// Since 2000-01-01.
    days: i64,
    /// Since midnight.
    pub micros: i64,
    /// Seconds east of UTC, if the text has stated them.
    pub offset: Option<i32>,
}

impl Reading {
    /// `text` is for the message.
    pub fn date(&self, text: &str) -> Result<i32, DatumError> {
        if !(DATE_MIN..DATE_END).contains(&self.days) {
            return Err(DatumError::DatetimeFieldOverflow(format!("date out of range: \"{text}\"")));
        }
        Ok(self.days as i32)
    }

    /// Microseconds since 2000-01-01. They may be up to a day out of range, which a zone can make up for.
    pub fn local(&self) -> Result<i64, DatumError> {
        let local = self.days.checked_mul(DAY_MICROS).and_then(|midnight| midnight.checked_add(self.micros));
        local
            .filter(|local| (TIMESTAMP_MIN - DAY_MICROS..TIMESTAMP_END + DAY_MICROS).contains(local))
            .ok_or_else(|| DatumError::DatetimeFieldOverflow("timestamp out of range".into()))
    }
}

fn out_of_range(text: &str) -> DatumError {
    DatumError::DatetimeFieldOverflow(format!("date/time field value out of range: \"{text}\""))
}

fn or_else(value: i64, default: i64) -> i64 {
    if value == 0 { default } else { value }
}

impl Fields {
    /// `text` is for messages.
    pub fn resolve(&self, text: &str) -> Result<Reading, DatumError> {
        let micros = self.time(text)?;
        Ok(Reading { days: self.days(text)?, micros, offset: self.offset(text)? })
    }

    fn time(&self, text: &str) -> Result<i64, DatumError> {
        let mut hour = or_else(self.hour, self.second_of_day / 3600);
        let minute = or_else(self.minute, self.second_of_day / 60 % 60);
        let second = or_else(self.second, self.second_of_day % 60);
        let fraction = self.millis * 1000 + self.micros;

        if self.has_twelve_hours {
            if !(1..=12).contains(&hour) {
                let what = format!("hour \"{hour}\" is invalid for the 12-hour clock");
                return Err(DatumError::InvalidDatetimeFormat(what));
            }
            hour = hour % 12 + 12 * self.meridian;
        }

        let limits = [(hour, 24), (minute, 60), (second, 60), (fraction, SECOND_MICROS)];
        if limits.iter().any(|(value, end)| !(0..*end).contains(value)) {
            return Err(out_of_range(text));
        }
        Ok((hour * 3600 + minute * 60 + second) * SECOND_MICROS + fraction)
    }

    /// Astronomical: 0 is 1 BC.
    fn astronomical_year(&self) -> i64 {
        let sign = if self.era == 1 { -1 } else { 1 };
        let century = sign * self.century;
        let counted = if century == 0 || self.year != 0 && !self.is_short_year {
            sign * self.year
        } else {
            // A century runs from its year 1 to its year 100, and those before Christ run backwards.
            let within = match self.year {
                0 if century < 0 => 100,
                0 => 1,
                year => or_else(year % 100, 100),
            };
            century.signum() * ((century.abs() - 1) * 100 + within)
        };
        if counted < 0 { counted + 1 } else { counted }
    }

    fn days(&self, text: &str) -> Result<i64, DatumError> {
        let is_iso = self.calendar == Some(Calendar::IsoWeeks);
        let year = self.astronomical_year();
        if year.abs() > YEAR_MAX {
            return Err(out_of_range(text));
        }

        let mut date = (year as i32, 1, 1);
        if self.julian != 0 {
            date = civil_from_days(self.julian - EPOCH_JULIAN);
        }
        if is_iso && self.week != 0 {
            let since_monday = (or_else(self.weekday, 2).max(1) + 5) % 7;
            date = civil_from_days(iso_week_one(date.0) + (self.week - 1) * 7 + since_monday);
        }

        let first_of = |week: i64| if week == 0 { 0 } else { (week - 1) * 7 + 1 };
        let year = date.0;
        let mut month = or_else(self.month, date.1.into());
        let mut day = or_else(or_else(first_of(self.week_of_month), self.day), date.2.into());
        let day_of_year =
            if is_iso { self.day_of_year } else { or_else(first_of(self.week), self.day_of_year) };

        if day_of_year != 0 && (month <= 1 || day <= 1) {
            if year == 0 && self.era == 0 {
                let what = "cannot calculate day of year without year information";
                return Err(DatumError::InvalidDatetimeFormat(what.into()));
            }
            if is_iso {
                return Ok(iso_week_one(year) + day_of_year - 1);
            }

            let (own_year, own_month, own_day) =
                civil_from_days(days_from_civil(year, 1, 1) + day_of_year - 1);
            if own_year != year {
                return Err(out_of_range(text));
            }
            month = if month <= 1 { own_month.into() } else { month };
            day = if day <= 1 { own_day.into() } else { day };
        }

        if !(1..=12).contains(&month) || !(1..=i64::from(days_in_month(year, month as i32))).contains(&day) {
            return Err(out_of_range(text));
        }
        Ok(days_from_civil(year, month as i32, day as i32))
    }

    fn offset(&self, text: &str) -> Result<Option<i32>, DatumError> {
        let Some(sign) = self.zone_sign else { return Ok(None) };
        if !(0..=ZONE_HOURS_MAX).contains(&self.zone_hour) || !(0..60).contains(&self.zone_minute) {
            let what = format!("time zone displacement out of range: \"{text}\"");
            return Err(DatumError::InvalidTimeZoneDisplacement(what));
        }
        Ok(Some((sign * (self.zone_hour * 3600 + self.zone_minute * 60)) as i32))
    }
}
