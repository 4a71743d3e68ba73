//! Functions, operators and casts of times of day (manual 9.9). `to_char` takes a time as an interval.

use super::args::{Date, Time, Timestamp, Timestamptz, eval, get, pure};
use super::datetime::overlaps;
use super::{f, fs, n};
use crate::datetime::time::{time_add, time_sub};
use crate::datetime::{self as dt, DAY_MICROS, Timetz, Zone, is_infinite};
use crate::function::{EvalFn, Function, Operator};
use crate::operators::op;
use crate::{Datum, DatumError, EvalContext, Interval, TypeId as T};

/// The cast to time. An infinite timestamp has none.
pub(crate) fn to_time(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Time(match get::<&Datum>(args, 0)? {
        Datum::Timestamp(micros) | Datum::Timestamptz(micros) if is_infinite(*micros) => {
            return Ok(Datum::Null);
        }
        Datum::Timestamp(micros) => micros.rem_euclid(DAY_MICROS),
        Datum::Timestamptz(micros) => Timetz::at(*micros, &Zone::of_session(ctx)).micros,
        Datum::Interval(interval) => time_add(0, interval),
        _ => get::<Timetz>(args, 0)?.micros,
    }))
}

/// The cast to timetz. A time takes the offset that the session's zone has at that time today.
pub(crate) fn to_timetz(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let zone = Zone::of_session(ctx);
    if let [Datum::Timestamptz(micros)] = args {
        return Ok(if is_infinite(*micros) {
            Datum::Null
        } else {
            Datum::Timetz(Timetz::at(*micros, &zone))
        });
    }

    let Time(micros) = get(args, 0)?;
    let offset = zone.offset_for_local(i64::from(dt::current_date(ctx)) * DAY_MICROS + micros);
    Ok(Datum::Timetz(Timetz { micros, offset }))
}

pub(crate) const TIME_TO_INTERVAL: EvalFn = pure!(|t: Time| Interval::new(0, 0, t.0));

fn on_date(date: Date, micros: i64) -> Result<i64, DatumError> {
    dt::timestamp_add(dt::date_to_timestamp(date.0)?, &Interval::new(0, 0, micros))
}

const DATE_WITH_TIME: EvalFn = eval!(|d: Date, t: Time| on_date(d, t.0).map(Timestamp));
const DATE_WITH_TIMETZ: EvalFn = eval!(|d: Date, t: Timetz| on_date(d, t.utc_micros()).map(Timestamptz));
const EXTRACT: EvalFn = eval!(|unit: &str, v: &Datum| dt::extract(unit, v, &Zone::utc()));
const DATE_PART: EvalFn = eval!(|unit: &str, v: &Datum| dt::date_part(unit, v, &Zone::utc()));

fn date_with_local_time(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let local = on_date(get(args, 0)?, get::<Time>(args, 1)?.0)?;
    dt::timestamp_to_timestamptz(local, &Zone::of_session(ctx)).map(Datum::Timestamptz)
}

/// It is the timestamp on the day from which timestamps count.
fn make_time(hour: i32, minute: i32, second: f64) -> Result<Time, DatumError> {
    dt::make_timestamp(2000, 1, 1, hour, minute, second).map(Time)
}

/// AT TIME ZONE, by the offset that the zone has now.
fn in_zone(ctx: &EvalContext, zone: &Zone, time: Timetz) -> Timetz {
    time.with_offset(zone.offset_at(ctx.transaction_micros))
}

fn shifted(time: Timetz, by: &Interval, step: fn(i64, &Interval) -> i64) -> Timetz {
    Timetz { micros: step(time.micros, by), ..time }
}

/// OVERLAPS of two periods, each of which has an end or a length.
fn periods(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let period = |at: usize| -> Result<[Option<i64>; 2], DatumError> {
        let start = get::<Option<Time>>(args, at)?.map(|time| time.0);
        let end = match get::<&Datum>(args, at + 1)? {
            Datum::Interval(length) => start.map(|start| time_add(start, length)),
            Datum::Time(end) => Some(*end),
            _ => None,
        };
        Ok([start, end])
    };
    Ok(overlaps(period(0)?, period(2)?).map_or(Datum::Null, Datum::Bool))
}

type End = Option<Timetz>;

pub static FUNCTIONS: &[Function] = &[
    fs(
        6336,
        "timezone",
        &[T::TIMETZ],
        T::TIMETZ,
        pure!(ctx, |t: Timetz| in_zone(ctx, &Zone::of_session(ctx), t)),
    )
    .since(crate::Release::V0_10),
    f(6200, "extract", &[T::TEXT, T::TIME], T::NUMERIC, EXTRACT),
    f(6201, "extract", &[T::TEXT, T::TIMETZ], T::NUMERIC, EXTRACT),
    f(1385, "date_part", &[T::TEXT, T::TIME], T::FLOAT8, DATE_PART),
    f(1273, "date_part", &[T::TEXT, T::TIMETZ], T::FLOAT8, DATE_PART),
    f(
        3847,
        "make_time",
        &[T::INT4, T::INT4, T::FLOAT8],
        T::TIME,
        eval!(|h: i32, m: i32, s: f64| make_time(h, m, s)),
    ),
    f(2025, "timestamp", &[T::DATE, T::TIME], T::TIMESTAMP, DATE_WITH_TIME),
    fs(1176, "timestamptz", &[T::DATE, T::TIME], T::TIMESTAMPTZ, date_with_local_time),
    f(1359, "timestamptz", &[T::DATE, T::TIMETZ], T::TIMESTAMPTZ, DATE_WITH_TIMETZ),
    fs(
        2037,
        "timezone",
        &[T::TEXT, T::TIMETZ],
        T::TIMETZ,
        eval!(ctx, |zone: &str, t: Timetz| Zone::by_text(zone).map(|zone| in_zone(ctx, &zone, t))),
    ),
    f(
        2038,
        "timezone",
        &[T::INTERVAL, T::TIMETZ],
        T::TIMETZ,
        eval!(ctx, |zone: Interval, t: Timetz| dt::zone_of_interval(&zone)
            .map(|zone| in_zone(ctx, &zone, t))),
    ),
    n(1308, "overlaps", &[T::TIME, T::TIME, T::TIME, T::TIME], T::BOOL, periods),
    n(1309, "overlaps", &[T::TIME, T::INTERVAL, T::TIME, T::INTERVAL], T::BOOL, periods),
    n(1310, "overlaps", &[T::TIME, T::TIME, T::TIME, T::INTERVAL], T::BOOL, periods),
    n(1311, "overlaps", &[T::TIME, T::INTERVAL, T::TIME, T::TIME], T::BOOL, periods),
    n(
        1271,
        "overlaps",
        &[T::TIMETZ, T::TIMETZ, T::TIMETZ, T::TIMETZ],
        T::BOOL,
        pure!(|a: End, b: End, c: End, d: End| overlaps([a, b], [c, d])),
    ),
];

pub static OPERATORS: &[Operator] = &[
    op(1360, "+", Some(T::DATE), T::TIME, T::TIMESTAMP, DATE_WITH_TIME),
    op(
        1363,
        "+",
        Some(T::TIME),
        T::DATE,
        T::TIMESTAMP,
        eval!(|t: Time, d: Date| on_date(d, t.0).map(Timestamp)),
    ),
    op(1361, "+", Some(T::DATE), T::TIMETZ, T::TIMESTAMPTZ, DATE_WITH_TIMETZ),
    op(
        1366,
        "+",
        Some(T::TIMETZ),
        T::DATE,
        T::TIMESTAMPTZ,
        eval!(|t: Timetz, d: Date| on_date(d, t.utc_micros()).map(Timestamptz)),
    ),
    op(
        1399,
        "-",
        Some(T::TIME),
        T::TIME,
        T::INTERVAL,
        pure!(|a: Time, b: Time| Interval::new(0, 0, a.0 - b.0)),
    ),
    op(1800, "+", Some(T::TIME), T::INTERVAL, T::TIME, pure!(|t: Time, i: Interval| Time(time_add(t.0, &i)))),
    op(1849, "+", Some(T::INTERVAL), T::TIME, T::TIME, pure!(|i: Interval, t: Time| Time(time_add(t.0, &i)))),
    op(1801, "-", Some(T::TIME), T::INTERVAL, T::TIME, pure!(|t: Time, i: Interval| Time(time_sub(t.0, &i)))),
    op(
        1802,
        "+",
        Some(T::TIMETZ),
        T::INTERVAL,
        T::TIMETZ,
        pure!(|t: Timetz, i: Interval| shifted(t, &i, time_add)),
    ),
    op(
        2552,
        "+",
        Some(T::INTERVAL),
        T::TIMETZ,
        T::TIMETZ,
        pure!(|i: Interval, t: Timetz| shifted(t, &i, time_add)),
    ),
    op(
        1803,
        "-",
        Some(T::TIMETZ),
        T::INTERVAL,
        T::TIMETZ,
        pure!(|t: Timetz, i: Interval| shifted(t, &i, time_sub)),
    ),
];
