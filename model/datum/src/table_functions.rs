//! Set-returning functions of FROM: each opens to a source of rows that is pulled one row at a time.
//!
//! Rows are made on demand, so that `generate_series` over a large range costs no memory.

mod json;
pub mod layout;
mod search;
pub mod slots;
mod system;

pub use json::JSON_TABLE;

use crate::Release;
use crate::datetime::{Zone, is_infinite, timestamp_add, timestamptz_add};
use crate::function::Volatility;
use crate::functions::args::{IntoDatum, Timestamp, Timestamptz, get};
use crate::functions::pattern::{regexp_matches, regexp_split};
use crate::functions::range_values::members;
use crate::functions::text::split;
use crate::packed::snapshot::Snapshot;
use crate::packed::xid8::Xid8;
use crate::{Array, Datum, DatumError, EvalContext, Interval, Numeric, TypeId as T};
use std::collections::HashMap;
use std::sync::OnceLock;

pub const SEQUENCE_DATA: &str = "pg_get_sequence_data";
const PUBLICATION_TABLES_OF_18: u32 = 6900;

/// The rows of one call, in order.
pub trait Rows: Send {
    /// The next row's columns; `None` at the end.
    ///
    /// # Errors
    /// For the client (overflow).
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError>;
}

/// Opens one call; a strict function's arguments are not NULL.
pub type OpenFn = fn(&EvalContext, &[Datum]) -> Result<Box<dyn Rows>, DatumError>;

/// A set-returning function, one row for each overload, as in `pg_proc` (`proretset`).
pub struct TableFunction {
    pub oid: u32,
    pub name: &'static str,
    pub args: &'static [T],
    /// How many trailing arguments may be left out.
    pub optional: u8,
    /// The type of the value; RECORD: see `columns`. May be polymorphic.
    pub result: T,
    /// Names and types of the columns that the function declares; without them, its one column has the function's name.
    pub columns: &'static [(&'static str, T)],
    /// NULL argument: no rows, without a call.
    pub strict: bool,
    pub volatility: Volatility,
    pub open: OpenFn,
    pub since: Release,
}

crate::release::dated!(TableFunction);

/// A strict and immutable function with one column.
pub const fn t(oid: u32, name: &'static str, args: &'static [T], result: T, open: OpenFn) -> TableFunction {
    TableFunction {
        oid,
        name,
        args,
        optional: 0,
        result,
        columns: &[],
        strict: true,
        volatility: Volatility::Immutable,
        open,
        since: Release::Earlier,
    }
}

/// Rows that an iterator gives.
struct Iter<I>(I);
impl<I: Iterator<Item = Datum> + Send> Rows for Iter<I> {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        Ok(self.0.next().map(|d| vec![d]))
    }
}

/// One column of values already computed.
pub fn values(values: Vec<Datum>) -> Result<Box<dyn Rows>, DatumError> {
    Ok(Box::new(Iter(values.into_iter())))
}

/// Options of the form `name=value`, as rows of name and value.
struct Options(std::vec::IntoIter<Datum>);

impl Rows for Options {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        Ok(self.0.next().map(|option| match option.as_str().and_then(|text| text.split_once('=')) {
            Some((name, value)) => vec![Datum::text(name), Datum::text(value)],
            None => vec![option, Datum::Null],
        }))
    }
}

fn options_to_table(_: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let options: &Array = get(args, 0)?;
    Ok(Box::new(Options(options.values.clone().into_iter())))
}

/// An arithmetic series of integers; stops rather than overflows.
struct IntSeries {
    next: Option<i64>,
    stop: i64,
    step: i64,
    wide: bool,
}
impl Rows for IntSeries {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        let Some(value) = self.next else { return Ok(None) };
        if if self.step > 0 { value > self.stop } else { value < self.stop } {
            self.next = None;
            return Ok(None);
        }
        self.next = value.checked_add(self.step);
        // An int4 series that passes int4's end passes `stop` too.
        Ok(Some(vec![if self.wide { Datum::Int8(value) } else { Datum::Int4(value as i32) }]))
    }
}
fn int_series(args: &[Datum], wide: bool) -> Result<Box<dyn Rows>, DatumError> {
    let arg = |i: usize| {
        args.get(i)
            .map_or(Some(1), Datum::as_i64)
            .ok_or_else(|| DatumError::Internal("a series of integers takes integers".into()))
    };
    let (start, stop, step) = (arg(0)?, arg(1)?, arg(2)?);
    if step == 0 {
        return Err(zero_step());
    }
    Ok(Box::new(IntSeries { next: Some(start), stop, step, wide }))
}
fn zero_step() -> DatumError {
    DatumError::InvalidParameterValue("step size cannot equal zero".into())
}

/// A series of numerics.
struct NumericSeries {
    /// `None`: it is too large for the type, and so beyond `stop`.
    next: Option<Numeric>,
    stop: Numeric,
    step: Numeric,
}
impl Rows for NumericSeries {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        let is_within =
            |next: &Numeric| if self.step.signum() > 0 { *next <= self.stop } else { *next >= self.stop };
        let Some(value) = self.next.clone().filter(is_within) else { return Ok(None) };
        self.next = value.add(&self.step).ok();
        Ok(Some(vec![Datum::Numeric(value)]))
    }
}
fn numeric_series(args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let finite = |i: usize, what: &str| {
        let value: &Numeric = get(args, i)?;
        let bad = |kind| Err(DatumError::InvalidParameterValue(format!("{what} cannot be {kind}")));
        match value {
            Numeric::NaN => bad("NaN"),
            value if value.is_infinite() => bad("infinity"),
            value => Ok(value.clone()),
        }
    };
    let (start, stop) = (finite(0, "start value")?, finite(1, "stop value")?);
    let step = if args.len() > 2 { finite(2, "step size")? } else { Numeric::one() };
    if step.is_zero() {
        return Err(zero_step());
    }
    Ok(Box::new(NumericSeries { next: Some(start), stop, step }))
}

/// A series of timestamps by an interval, on the session's clock if they have a zone.
struct TimeSeries {
    next: i64,
    stop: i64,
    step: Interval,
    descending: bool,
    zone: Option<Zone>,
}
impl Rows for TimeSeries {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        if if self.descending { self.next < self.stop } else { self.next > self.stop } {
            return Ok(None);
        }
        let value = self.next;
        Ok(Some(vec![match &self.zone {
            None => {
                self.next = timestamp_add(value, &self.step)?;
                Datum::Timestamp(value)
            }
            Some(zone) => {
                self.next = timestamptz_add(value, &self.step, zone)?;
                Datum::Timestamptz(value)
            }
        }]))
    }
}
fn time_series(
    start: i64,
    stop: i64,
    step: Interval,
    zone: Option<Zone>,
) -> Result<Box<dyn Rows>, DatumError> {
    let sign = step.cmp(&Interval::default());
    if sign.is_eq() {
        return Err(zero_step());
    }
    if is_infinite(start) {
        // It would never end: adding to an infinity gives it again.
        return Err(DatumError::InvalidParameterValue("start value cannot be infinite".into()));
    }
    Ok(Box::new(TimeSeries { next: start, stop, step, descending: sign.is_lt(), zone }))
}

fn subscripts(args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let array: &Array = get(args, 0)?;
    let dimension: i32 = get(args, 1)?;
    let reverse = args.len() > 2 && get(args, 2)?;
    let Some(dimension) = array.dimension(dimension) else { return values(Vec::new()) };
    let all = (0..dimension.length as i32).map(move |i| Datum::Int4(dimension.lower + i));
    if reverse { Ok(Box::new(Iter(all.rev()))) } else { Ok(Box::new(Iter(all))) }
}

/// Rows of several columns that are already computed.
impl Rows for std::vec::IntoIter<Vec<Datum>> {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        Ok(Iterator::next(self))
    }
}

/// Gives each element of an array with its number, counted from 1.
fn expand_array(_: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let elements = &get::<&Array>(args, 0)?.values;
    crate::budget::reserve(3 * size_of_val(elements.as_slice()))?;
    let numbered = elements.iter().zip(1..);
    let rows: Vec<_> = numbered.map(|(element, n)| vec![element.clone(), Datum::Int4(n)]).collect();
    Ok(Box::new(rows.into_iter()))
}

fn running_transactions(args: &[Datum], value: fn(u64) -> Datum) -> Result<Box<dyn Rows>, DatumError> {
    values(get::<Snapshot>(args, 0)?.running.into_iter().map(value).collect())
}

fn string_to_table(args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let Some(text) = get::<Option<&str>>(args, 0)? else { return values(Vec::new()) };
    let null: Option<&str> = if args.len() > 2 { get(args, 2)? } else { None };
    let pieces = split(text, get(args, 1)?)?.into_iter();
    values(pieces.map(|p| if Some(p) == null { Datum::Null } else { Datum::text(p) }).collect())
}
fn split_to_table(args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    values(regexp_split("regexp_split_to_table", args)?.into_iter().map(Datum::text).collect())
}
const fn sees_null(function: TableFunction) -> TableFunction {
    TableFunction { strict: false, ..function }
}
const fn stable(function: TableFunction) -> TableFunction {
    TableFunction { volatility: Volatility::Stable, ..function }
}

fn generate_timestamps(_: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let (start, stop): (Timestamp, Timestamp) = (get(args, 0)?, get(args, 1)?);
    time_series(start.0, stop.0, get(args, 2)?, None)
}
fn generate_instants(ctx: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let (start, stop): (Timestamptz, Timestamptz) = (get(args, 0)?, get(args, 1)?);
    let zone = if args.len() > 3 { Zone::by_text(get(args, 3)?)? } else { Zone::of_session(ctx) };
    time_series(start.0, stop.0, get(args, 2)?, Some(zone))
}

fn input_error_info(ctx: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    let fields = match crate::functions::args::session(ctx)?.input_error(ctx, get(args, 0)?, get(args, 1)?)? {
        Some(error) => {
            [Some(error.message), error.detail, error.hint, String::from_utf8(error.code.to_vec()).ok()]
        }
        None => Default::default(),
    };
    Ok(Box::new(vec![fields.map(|field| field.map_or(Datum::Null, Datum::text)).to_vec()].into_iter()))
}

/// All table functions, for `pg_proc`.
pub fn all() -> impl Iterator<Item = &'static TableFunction> {
    FUNCTIONS
        .iter()
        .chain(json::FUNCTIONS)
        .chain(search::FUNCTIONS)
        .chain(system::FUNCTIONS)
        .chain(layout::FUNCTIONS)
        .chain(slots::FUNCTIONS)
        .chain(crate::extensions::pgcrypto::TABLE_FUNCTIONS)
}

static FUNCTIONS: &[TableFunction] = &[
    TableFunction {
        columns: &[("option_name", T::TEXT), ("option_value", T::TEXT)],
        ..t(2289, "pg_options_to_table", &[T::TEXT_ARRAY], T::RECORD, options_to_table)
    },
    stable(t(3035, "pg_listening_channels", &[], T::TEXT, |ctx, _| {
        system::ask(ctx, "pg_listening_channels", &[])
    }))
    .since(Release::V0_9),
    TableFunction {
        columns: &[("relid", T::REGCLASS)],
        ..stable(t(3425, "pg_partition_ancestors", &[T::REGCLASS], T::REGCLASS, |ctx, a| {
            system::ask(ctx, "pg_partition_ancestors", a)
        }))
    },
    TableFunction {
        columns: &[
            ("relid", T::REGCLASS),
            ("parentrelid", T::REGCLASS),
            ("isleaf", T::BOOL),
            ("level", T::INT4),
        ],
        ..stable(t(3423, "pg_partition_tree", &[T::REGCLASS], T::RECORD, |ctx, a| {
            system::ask(ctx, "pg_partition_tree", a)
        }))
    },
    TableFunction {
        columns: &[("relid", T::OID), ("attrs", T::INT2VECTOR), ("qual", T::PG_NODE_TREE)],
        ..stable(t(6119, "pg_get_publication_tables", &[T::TEXT], T::RECORD, |ctx, a| {
            system::ask(ctx, "pg_get_publication_tables", a)
        }))
        .since(Release::V0_10)
    },
    TableFunction {
        columns: &[("pubid", T::OID), ("relid", T::OID), ("attrs", T::INT2VECTOR), ("qual", T::PG_NODE_TREE)],
        ..stable(t(
            PUBLICATION_TABLES_OF_18,
            "pg_get_publication_tables",
            &[T::TEXT_ARRAY],
            T::RECORD,
            |ctx, a| {
                let names = if let [Datum::Array(names)] = a { &names.values[..] } else { a };
                system::ask(ctx, "pg_get_publication_tables", names)
            },
        ))
        .since(Release::V0_10)
    },
    TableFunction {
        columns: &[("last_value", T::INT8), ("is_called", T::BOOL)],
        volatility: Volatility::Volatile,
        ..t(6427, SEQUENCE_DATA, &[T::REGCLASS], T::RECORD, |ctx, a| system::ask(ctx, SEQUENCE_DATA, a))
            .since(Release::V0_10)
    },
    t(5064, "pg_snapshot_xip", &[T::PG_SNAPSHOT], T::XID8, |_, a| {
        running_transactions(a, |id| Xid8(id).into_datum())
    }),
    t(2947, "txid_snapshot_xip", &[T::TXID_SNAPSHOT], T::INT8, |_, a| {
        running_transactions(a, |id| Datum::Int8(id.cast_signed()))
    }),
    t(1066, "generate_series", &[T::INT4, T::INT4, T::INT4], T::INT4, |_, a| int_series(a, false)),
    t(1067, "generate_series", &[T::INT4, T::INT4], T::INT4, |_, a| int_series(a, false)),
    t(1068, "generate_series", &[T::INT8, T::INT8, T::INT8], T::INT8, |_, a| int_series(a, true)),
    t(1069, "generate_series", &[T::INT8, T::INT8], T::INT8, |_, a| int_series(a, true)),
    t(3259, "generate_series", &[T::NUMERIC, T::NUMERIC, T::NUMERIC], T::NUMERIC, |_, a| numeric_series(a)),
    t(3260, "generate_series", &[T::NUMERIC, T::NUMERIC], T::NUMERIC, |_, a| numeric_series(a)),
    t(938, "generate_series", &[T::TIMESTAMP, T::TIMESTAMP, T::INTERVAL], T::TIMESTAMP, generate_timestamps),
    stable(t(
        939,
        "generate_series",
        &[T::TIMESTAMPTZ, T::TIMESTAMPTZ, T::INTERVAL],
        T::TIMESTAMPTZ,
        generate_instants,
    )),
    t(
        6274,
        "generate_series",
        &[T::TIMESTAMPTZ, T::TIMESTAMPTZ, T::INTERVAL, T::TEXT],
        T::TIMESTAMPTZ,
        generate_instants,
    )
    .since(crate::Release::V0_10),
    TableFunction {
        columns: &[("message", T::TEXT), ("detail", T::TEXT), ("hint", T::TEXT), ("sql_error_code", T::TEXT)],
        ..stable(t(6211, "pg_input_error_info", &[T::TEXT, T::TEXT], T::RECORD, input_error_info))
    }
    .since(crate::Release::V0_10),
    t(1191, "generate_subscripts", &[T::ANYARRAY, T::INT4, T::BOOL], T::INT4, |_, a| subscripts(a)),
    t(1192, "generate_subscripts", &[T::ANYARRAY, T::INT4], T::INT4, |_, a| subscripts(a)),
    t(1293, "unnest", &[T::ANYMULTIRANGE], T::ANYRANGE, |_, a| values(members(get(a, 0)?))),
    t(2331, "unnest", &[T::ANYARRAY], T::ANYELEMENT, |_, a| values(get::<&Array>(a, 0)?.values.clone())),
    t(2763, "regexp_matches", &[T::TEXT, T::TEXT], T::TEXT_ARRAY, |_, a| values(regexp_matches(a)?)),
    t(2764, "regexp_matches", &[T::TEXT, T::TEXT, T::TEXT], T::TEXT_ARRAY, |_, a| values(regexp_matches(a)?)),
    t(2765, "regexp_split_to_table", &[T::TEXT, T::TEXT], T::TEXT, |_, a| split_to_table(a)),
    t(2766, "regexp_split_to_table", &[T::TEXT, T::TEXT, T::TEXT], T::TEXT, |_, a| split_to_table(a)),
    sees_null(t(6160, "string_to_table", &[T::TEXT, T::TEXT], T::TEXT, |_, a| string_to_table(a))),
    sees_null(t(6161, "string_to_table", &[T::TEXT, T::TEXT, T::TEXT], T::TEXT, |_, a| string_to_table(a))),
    TableFunction {
        columns: &[("x", T::ANYELEMENT), ("n", T::INT4)],
        ..t(13208, "_pg_expandarray", &[T::ANYARRAY], T::RECORD, expand_array)
    },
    TableFunction {
        columns: &[
            ("word", T::TEXT),
            ("catcode", T::CHAR),
            ("barelabel", T::BOOL),
            ("catdesc", T::TEXT),
            ("baredesc", T::TEXT),
        ],
        ..stable(t(1686, "pg_get_keywords", &[], T::RECORD, |ctx, _| {
            system::ask(ctx, "pg_get_keywords", &[])
        }))
    },
];

/// The overloads of a (lower-case) name; empty if there is none.
pub fn by_name(name: &str) -> &'static [&'static TableFunction] {
    static NAMES: OnceLock<HashMap<&'static str, Vec<&'static TableFunction>>> = OnceLock::new();
    let names = NAMES.get_or_init(|| {
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for function in all() {
            names.entry(function.name).or_default().push(function);
        }
        names
    });
    names.get(name).map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(name: &str, args: &[Datum]) -> Result<usize, DatumError> {
        let types: Vec<T> = args.iter().map(crate::functions::output::type_of).collect();
        let function = by_name(name).iter().find(|f| f.args == types.as_slice()).expect("registered");
        let mut rows = (function.open)(&EvalContext::default(), args)?;
        let mut count = 0;
        while rows.next()?.is_some() {
            count += 1;
        }
        Ok(count)
    }

    #[test]
    fn a_series_stops_at_the_end_of_its_type() {
        assert_eq!(rows("generate_series", &[Datum::Int4(i32::MAX - 1), Datum::Int4(i32::MAX)]), Ok(2));
        assert_eq!(rows("generate_series", &[Datum::Int8(i64::MAX - 1), Datum::Int8(i64::MAX)]), Ok(2));
        assert_eq!(rows("generate_series", &[Datum::Int4(1), Datum::Int4(0)]), Ok(0));
        assert_eq!(rows("generate_series", &[Datum::Int4(3), Datum::Int4(1), Datum::Int4(-1)]), Ok(3));
        assert!(rows("generate_series", &[Datum::Int4(3), Datum::Int4(1), Datum::Int4(0)]).is_err());
    }

    #[test]
    fn a_series_of_months_keeps_to_the_calendar() {
        let month = Datum::Interval(Interval { months: 1, days: 0, micros: 0 });
        let year = 366 * crate::datetime::DAY_MICROS;
        assert_eq!(rows("generate_series", &[Datum::Timestamp(0), Datum::Timestamp(year), month]), Ok(13));
    }

    #[test]
    fn regexp_matches_gives_a_row_for_each_match_with_g() {
        let t = Datum::text;
        assert_eq!(rows("regexp_matches", &[t("abab"), t("a"), t("g")]), Ok(2));
        assert_eq!(rows("regexp_matches", &[t("abab"), t("a")]), Ok(1));
        assert_eq!(rows("string_to_table", &[t("a,b"), t(",")]), Ok(2));
    }
}
