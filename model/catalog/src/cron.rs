//! When something is due: cron's five fields in UTC, or a fixed interval. Also lengths of time as options give them.

use datum::DatumError;
use datum::datetime::{UNIX_EPOCH_DAYS, civil_from_days};
use kv::Timestamp;

const SECOND_NS: u64 = 1_000_000_000;
const MINUTE_S: u64 = 60;
const HOUR_S: u64 = 60 * MINUTE_S;
const DAY_S: u64 = 24 * HOUR_S;

/// The longest time between two leap days. A text that is not due within it never is.
const SEARCHED_DAYS_MAX: u64 = 8 * 366;
/// So that no time overflows.
const SECONDS_MAX: u64 = 100 * 366 * DAY_S;
/// A schedule that lists every value of every field has less than half of this.
const TEXT_BYTES_MAX: usize = 1_000;
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cron {
    /// So many seconds after the last turn.
    Every(u64),
    Fields(Fields),
}

/// A bit for each value that matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fields {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// Neither the days nor the weekdays begin with `*`, so either may match, as in POSIX.
    takes_either_day: bool,
    /// Of the days, only the last of its month matches.
    takes_last_day: bool,
}

impl Cron {
    /// Call this before a client's text is parsed or quoted. A stored schedule of an earlier release may be longer, and still runs.
    ///
    /// # Errors
    /// `ProgramLimitExceeded`.
    pub fn check_length(text: &str) -> Result<(), DatumError> {
        if text.len() <= TEXT_BYTES_MAX {
            return Ok(());
        }
        Err(DatumError::ProgramLimitExceeded(format!(
            "a schedule of {} bytes exceeds the limit of {TEXT_BYTES_MAX}: shorten it with ranges and steps, such as 0-30/5",
            text.len()
        )))
    }

    /// `None`: it is malformed, or never due.
    pub fn parse(text: &str) -> Option<Cron> {
        Cron::parse_basic(text).or_else(|| Cron::parse_basic(&in_basic_syntax(text)?))
    }

    /// The syntax of `pg_cron`. It has `$` for the last day of a month, and intervals only as `1 second` to `59 seconds`.
    pub fn parse_pg_cron(text: &str) -> Option<Cron> {
        let text = text.to_ascii_lowercase();
        let words: Vec<&str> = text.split_whitespace().collect();
        let (fields, takes_last_day) = match words[..] {
            [count, "second" | "seconds"] => {
                return count
                    .parse::<u64>()
                    .ok()
                    .filter(|count| (1..MINUTE_S).contains(count))
                    .map(Cron::Every);
            }
            [minutes, hours, "$", months, weekdays] => {
                (format!("{minutes} {hours} 28-31 {months} {weekdays}"), true)
            }
            _ => (words.join(" "), false),
        };
        match Cron::parse(&fields)? {
            Cron::Fields(fields) => Some(Cron::Fields(Fields { takes_last_day, ..fields })),
            Cron::Every(_) => None,
        }
    }

    /// Whether the text is valid only since 0.10. An older router would never run such a schedule.
    pub fn needs_0_10(text: &str) -> bool {
        Cron::parse_basic(text).is_none() && Cron::parse(text).is_some()
    }

    fn parse_basic(text: &str) -> Option<Cron> {
        let text = match text.trim() {
            "@hourly" => "0 * * * *",
            "@daily" => "0 0 * * *",
            "@weekly" => "0 0 * * 0",
            "@monthly" => "0 0 1 * *",
            other => other,
        };
        if let Some(length) = text.strip_prefix("@every ") {
            return seconds(length).filter(|seconds| *seconds > 0).map(Cron::Every);
        }

        let words: Vec<&str> = text.split_whitespace().take(6).collect();
        let [minutes, hours, days, months, weekdays] = words[..] else { return None };
        // Sunday is 0 or 7.
        let of_week = field(&numbered(weekdays, &WEEKDAYS, 0), 0, 7)?;
        let fields = Fields {
            minutes: field(minutes, 0, 59)?,
            hours: field(hours, 0, 23)?,
            days: field(days, 1, 31)?,
            months: field(&numbered(months, &MONTHS, 1), 1, 12)?,
            weekdays: of_week | (of_week >> 7),
            takes_either_day: !days.starts_with('*') && !weekdays.starts_with('*'),
            takes_last_day: false,
        };
        fields.next_after(0).map(|_| Cron::Fields(fields))
    }

    /// The first turn after `at`.
    pub fn after(&self, at: Timestamp) -> Timestamp {
        let second = match self {
            Cron::Every(seconds) => return at.add_ns(seconds * SECOND_NS),
            Cron::Fields(fields) => fields.next_after(at.wall_ns / SECOND_NS),
        };
        Timestamp::new(second.map_or(u64::MAX, |second| second.saturating_mul(SECOND_NS)), 0)
    }
}

impl Fields {
    /// In seconds since 1970.
    fn next_after(&self, second: u64) -> Option<u64> {
        let first_day = second / DAY_S;
        let days = (first_day..first_day + SEARCHED_DAYS_MAX).filter(|day| self.has_day(*day));
        let mut minutes = days.flat_map(|day| (day * DAY_S..(day + 1) * DAY_S).step_by(MINUTE_S as usize));
        minutes.find(|at| {
            *at > second && has(self.hours, at % DAY_S / HOUR_S) && has(self.minutes, at % HOUR_S / MINUTE_S)
        })
    }

    /// `day` counts from 1970-01-01, a Thursday.
    fn has_day(&self, day: u64) -> bool {
        let (_, month, of_month) = civil_from_days(UNIX_EPOCH_DAYS + day as i64);
        let (month, of_month) = (month as u64, of_month as u64);
        let is_last = || civil_from_days(UNIX_EPOCH_DAYS + day as i64 + 1).2 == 1;
        let by_month = has(self.days, of_month) && (!self.takes_last_day || is_last());
        let by_week = has(self.weekdays, (day + 4) % 7);
        has(self.months, month)
            && if self.takes_either_day { by_month || by_week } else { by_month && by_week }
    }
}

/// Rewrites the further spellings that Kubernetes and cron accept: more macros, `1h30m`, `?`, and ranges that end on Sunday.
fn in_basic_syntax(text: &str) -> Option<String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    match words[..] {
        ["@yearly" | "@annually"] => Some("0 0 1 1 *".to_owned()),
        ["@midnight"] => Some("@daily".to_owned()),
        ["@every", length] => {
            let mut terms = length.split_inclusive(char::is_alphabetic);
            let sum = terms.try_fold(0u64, |sum, term| sum.checked_add(seconds(term)?))?;
            Some(format!("@every {sum} s"))
        }
        [minutes, hours, days, months, weekdays] => {
            let ending_on_7 =
                |item: &str| match item.split('/').next().and_then(|range| range.split_once('-')) {
                    Some((first, "0")) if first != "0" => item.replacen("-0", "-7", 1),
                    _ => item.to_owned(),
                };
            let weekdays: Vec<String> =
                numbered(weekdays, &WEEKDAYS, 0).split(',').map(ending_on_7).collect();
            Some(format!("{minutes} {hours} {days} {months} {}", weekdays.join(",")).replace('?', "*"))
        }
        _ => None,
    }
}

fn has(bits: u64, value: u64) -> bool {
    (bits >> value) & 1 == 1
}

/// A field with numbers for its names, of which the first stands for `least`.
fn numbered(text: &str, names: &[&str], least: usize) -> String {
    let number = |item: &str| {
        let (word, separator) = item.split_at(item.trim_end_matches([',', '-', '/']).len());
        match names.iter().position(|name| name.eq_ignore_ascii_case(word)) {
            Some(index) => format!("{}{separator}", least + index),
            None => item.to_owned(),
        }
    };
    text.split_inclusive([',', '-', '/']).map(number).collect()
}

/// A list of `*`, `n` and `n-m`, each perhaps with `/step`.
fn field(text: &str, least: u64, most: u64) -> Option<u64> {
    let mut bits = 0;
    for item in text.split(',') {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (range, Some(step.parse::<usize>().ok().filter(|step| *step > 0)?)),
            None => (item, None),
        };
        let (first, last): (u64, u64) = match range.split_once('-') {
            _ if range == "*" => (least, most),
            Some((first, last)) => (first.parse().ok()?, last.parse().ok()?),
            None if step.is_some() => (range.parse().ok()?, most),
            None => (range.parse().ok()?, range.parse().ok()?),
        };
        if first < least || first > last || last > most {
            return None;
        }
        (first..=last).step_by(step.unwrap_or(1)).for_each(|value| bits |= 1 << value);
    }
    Some(bits)
}

/// A whole number and a unit, such as `90 s` or `7 days`.
pub fn seconds(text: &str) -> Option<u64> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let unit = match unit.trim_start().to_ascii_lowercase().as_str() {
        "s" | "sec" | "second" | "seconds" => 1,
        "m" | "min" | "minute" | "minutes" => MINUTE_S,
        "h" | "hour" | "hours" => HOUR_S,
        "d" | "day" | "days" => DAY_S,
        "w" | "week" | "weeks" => 7 * DAY_S,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit).filter(|seconds| *seconds <= SECONDS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2027-01-01 12:30:00 UTC, a Friday.
    const START: Timestamp = Timestamp::new(1_798_806_600 * SECOND_NS, 0);

    fn shown(at: Timestamp) -> String {
        let second = at.wall_ns / SECOND_NS;
        let (year, month, day) = civil_from_days(UNIX_EPOCH_DAYS + (second / DAY_S) as i64);
        let (hour, minute) = (second % DAY_S / HOUR_S, second % HOUR_S / MINUTE_S);
        format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{:02}+00", second % MINUTE_S)
    }

    #[test]
    fn the_next_turn_is_the_first_that_matches() {
        for (text, next) in [
            ("* * * * *", "2027-01-01 12:31:00+00"),
            ("@hourly", "2027-01-01 13:00:00+00"),
            ("@daily", "2027-01-02 00:00:00+00"),
            ("@weekly", "2027-01-03 00:00:00+00"),
            ("@monthly", "2027-02-01 00:00:00+00"),
            ("@every 90 s", "2027-01-01 12:31:30+00"),
            ("10-50/20 12 * * *", "2027-01-01 12:50:00+00"),
            ("0 3 * * 7", "2027-01-03 03:00:00+00"),
            ("0 0 15 * 1,2", "2027-01-04 00:00:00+00"),
            ("0 2 * * SUN", "2027-01-03 02:00:00+00"),
            ("0 2 * Mar,may mon-fri", "2027-03-01 02:00:00+00"),
            ("0 0 29 2 *", "2028-02-29 00:00:00+00"),
        ] {
            assert_eq!(shown(Cron::parse(text).unwrap().after(START)), next, "{text}");
        }
    }

    #[test]
    fn pg_cron_has_seconds_and_the_last_day_of_a_month() {
        for (text, next) in [
            ("30 seconds", "2027-01-01 12:30:30+00"),
            ("1 Second", "2027-01-01 12:30:01+00"),
            ("0 12 $ * *", "2027-01-31 12:00:00+00"),
            ("0 12 $ feb *", "2027-02-28 12:00:00+00"),
            ("@daily", "2027-01-02 00:00:00+00"),
        ] {
            assert_eq!(shown(Cron::parse_pg_cron(text).unwrap().after(START)), next, "{text}");
        }
        for text in ["0 seconds", "60 seconds", "5 minutes", "@every 1 h", "@reboot", "$ * * * *"] {
            assert_eq!(Cron::parse_pg_cron(text), None, "{text}");
        }
    }

    #[test]
    fn what_is_malformed_or_never_due_is_refused() {
        for text in [
            "",
            "* * * *",
            "* * * * * *",
            "60 * * * *",
            "*/0 * * * *",
            "5-1 * * * *",
            "0 0 30 2 *",
            "@every 0 s",
            "@every 0h0m",
            "@every 1h30",
            "@every 500ms",
            "0 0 * * fri-mon",
        ] {
            assert_eq!(Cron::parse(text), None, "{text}");
        }
        for text in ["", "7", "days", "-1 d", "1.5 h", "99999999999999999999 s", "999999 w"] {
            assert_eq!(seconds(text), None, "{text}");
        }
    }

    #[test]
    fn random_text_is_refused_or_has_a_later_turn() {
        const PIECES: [&str; 12] =
            ["*", "*", "1", "2", "7", "31", "/", "-", ",", "é", "@every ", "18446744073709551615"];
        let (state, mut accepted) = (std::cell::Cell::new(1u64), 0);
        let below = |bound: usize| {
            state.set(state.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
            (state.get() >> 33) as usize % bound
        };
        let pick = || PIECES[below(PIECES.len())];
        for _ in 0..20_000 {
            let word = || (0..=below(4) / 3 * 2).map(|_| pick()).collect::<String>();
            let text = [word(), word(), word(), word(), word()].join(" ");
            if let Some(cron) = Cron::parse(&text) {
                assert!(cron.after(START) > START, "{text}");
                accepted += 1;
            }
        }
        assert!(accepted > 0);
    }

    #[test]
    fn further_spellings_mean_the_same_and_wait_for_the_version_gate() {
        for (text, basic) in [
            ("@yearly", "0 0 1 1 *"),
            ("@annually", "0 0 1 1 *"),
            ("@midnight", "@daily"),
            ("@every 1h30m", "@every 90 min"),
            ("@every 1h0m5s", "@every 3605s"),
            ("0 2 ? * mon", "0 2 * * 1"),
            ("0 2 15 * ?", "0 2 15 * *"),
            ("0 2 * * sat-sun", "0 2 * * 6,7"),
            ("0 2 * * mon,WED-SUN/2", "0 2 * * 1,3,5,7"),
            ("0 2 ? * sun-sun", "0 2 * * 0"),
        ] {
            assert_eq!(Cron::parse(text), Cron::parse(basic), "{text}");
            assert!(Cron::needs_0_10(text) && !Cron::needs_0_10(basic), "{text}");
        }
    }
}
