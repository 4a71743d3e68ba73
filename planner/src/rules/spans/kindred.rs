//! Compares a key with a value of another type of its family: integers, floats, strings, and date with both timestamps.
//!
//! The value becomes the nearest key that meets the comparison, or NULL if none does. So a value beyond the key's type gives an empty or
//! an open span, and never an error.

use crate::bind::resolve::is_binary_coercible;
use crate::eval::eval;
use crate::scalar::Scalar;
use datum::datetime::{DATE_END, DATE_MIN, DAY_MICROS, SECOND_MICROS, TIMESTAMP_END, TIMESTAMP_MIN, Zone};
use datum::function::Volatility;
use datum::{Datum, DatumError, EvalContext, Function, TypeId as T};

/// Where `infinity` lies among microseconds.
const FAR: i128 = 1 << 100;

type Result<V> = std::result::Result<V, DatumError>;

/// Takes a value, the key's type and an operator.
pub(super) static NEAREST_KEY: Function = Function {
    oid: 0,
    name: "nearest_key",
    args: &[T::ANYELEMENT, T::OID, T::TEXT],
    variadic: false,
    optional: 0,
    result: T::ANYELEMENT,
    strict: true,
    volatility: Volatility::Stable,
    eval: |ctx, args| match args {
        [value, Datum::Oid(key), Datum::Text(operator)] => {
            Ok(nearest(ctx, value, T(*key), operator)?.unwrap_or(Datum::Null))
        }
        _ => Err(misuse()),
    },
    since: datum::Release::V0_9,
};

/// Takes an array and the key's type, and gives all keys that equal an element.
pub(super) static EQUAL_KEYS: Function = Function {
    name: "equal_keys",
    args: &[T::ANYARRAY, T::OID],
    result: T::ANYARRAY,
    eval: |ctx, args| {
        let [Datum::Array(array), Datum::Oid(key)] = args else { return Err(misuse()) };
        let mut keys = Vec::with_capacity(array.values.len());
        for value in array.values.iter().filter(|value| !value.is_null()) {
            datum::budget::poll()?;
            match value {
                Datum::Timestamptz(_) => {
                    let readings = readings(ctx, place(ctx, value, T(*key))?).into_iter();
                    keys.extend(
                        readings.filter_map(|(at, is_exact)| key_at(at, T(*key)).filter(|_| is_exact)),
                    );
                }
                Datum::Float4(value) => keys.push(Datum::Float8(f64::from(*value))),
                _ => keys.extend(nearest(ctx, value, T(*key), "=")?),
            }
        }
        Ok(Datum::array(T(*key), keys))
    },
    ..NEAREST_KEY
};

/// Takes an array, and whether its greatest element is wanted or its least.
pub(super) static EXTREME: Function = Function {
    name: "extreme",
    args: &[T::ANYARRAY, T::BOOL],
    volatility: Volatility::Immutable,
    eval: |_, args| {
        let [Datum::Array(array), Datum::Bool(is_greatest)] = args else { return Err(misuse()) };
        let values = array.values.iter().filter(|value| !value.is_null());
        let order = |a: &&Datum, b: &&Datum| datum::compare::compare(array.element, a, b);
        let found = if *is_greatest { values.max_by(order) } else { values.min_by(order) };
        Ok(found.cloned().unwrap_or(Datum::Null))
    },
    ..NEAREST_KEY
};

fn misuse() -> DatumError {
    DatumError::Internal("a key is compared with a value of another family".into())
}

/// How the values of one type become keys of another.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kinship {
    Same,
    Relabelled,
    /// Each value is a key.
    Widened,
    /// A value may lie between keys, or beyond them.
    Rounded,
    /// The value is an instant and the key a local time. Where clocks go forward, two keys mean one instant, and their order is not
    /// that of the instants. So a bound may let too many keys in.
    Zoned,
}

#[derive(PartialEq, Eq)]
enum Family {
    Integer,
    Float,
    Text,
    Network,
    Moment,
}

/// With the rank of the type: it can stand for those of a lower one.
fn family(ty: T) -> Option<(Family, u8)> {
    Some(match ty {
        T::INT2 => (Family::Integer, 0),
        T::INT4 => (Family::Integer, 1),
        T::INT8 => (Family::Integer, 2),
        T::FLOAT4 => (Family::Float, 0),
        T::FLOAT8 => (Family::Float, 1),
        T::NAME => (Family::Text, 0),
        T::TEXT | T::VARCHAR => (Family::Text, 1),
        T::CIDR => (Family::Network, 0),
        T::INET => (Family::Network, 1),
        T::DATE => (Family::Moment, 0),
        T::TIMESTAMP => (Family::Moment, 1),
        T::TIMESTAMPTZ => (Family::Moment, 2),
        _ => return None,
    })
}

/// Whether a cast does to a key what a comparison with the other type would do.
pub fn is_promotion(from: T, to: T) -> bool {
    family(from).zip(family(to)).is_some_and(|(from, to)| from.0 == to.0 && from.1 < to.1)
}

pub(super) fn kinship(value: T, key: T) -> Option<Kinship> {
    if value == key {
        return Some(Kinship::Same);
    }
    if is_binary_coercible(value, key) {
        return Some(Kinship::Relabelled);
    }

    let (of_value, of_key) = family(value).zip(family(key)).filter(|(a, b)| a.0 == b.0)?;
    Some(match of_key.0 {
        Family::Network => Kinship::Same,
        Family::Text => Kinship::Relabelled,
        Family::Moment if value == T::TIMESTAMPTZ => Kinship::Zoned,
        Family::Integer | Family::Float if of_value.1 < of_key.1 => Kinship::Widened,
        _ => Kinship::Rounded,
    })
}

/// The key that takes the place of the value in `key operator value`, and whether it meets the comparison itself.
/// The types are kindred, and not `Zoned` if the operator is `=`.
pub(super) fn key_for(value: &Scalar, key: T, operator: &str) -> Option<(Scalar, bool)> {
    let (from, arg, is_inclusive) = (value.ty().id, value.clone(), operator.ends_with('='));
    let call = |operator: &str| {
        let (oid, operator) = (Scalar::constant(Datum::Oid(key.0), T::OID), Datum::text(operator));
        let args = vec![value.clone(), oid, Scalar::constant(operator, T::TEXT)];
        settled(Scalar::Call { function: &NEAREST_KEY, args, spread: false, ty: key.plain() }, from, key)
    };

    Some(match kinship(from, key)? {
        Kinship::Same => (arg, is_inclusive),
        Kinship::Relabelled => {
            (settled(Scalar::Relabel { arg: Box::new(arg), ty: key.plain() }, from, key), is_inclusive)
        }
        Kinship::Widened => {
            let cast = datum::cast::find_cast(from, key)?;
            let wide = Scalar::Cast { cast, arg: Box::new(arg), ty: key.plain(), explicit: false };
            (settled(wide, from, key), is_inclusive)
        }
        Kinship::Rounded | Kinship::Zoned => match call("=") {
            equal if equal.as_const().is_some_and(|equal| !equal.is_null()) => (equal, is_inclusive),
            _ => (call(operator), true),
        },
    })
}

/// The array of the keys that equal an element of an array.
pub(super) fn keys_for(array: &Scalar, key: T) -> Option<Scalar> {
    let from = array.ty().id.element()?;
    if matches!(kinship(from, key)?, Kinship::Same | Kinship::Relabelled) {
        return Some(array.clone());
    }
    let args = vec![array.clone(), Scalar::constant(Datum::Oid(key.0), T::OID)];
    let ty = key.array()?.plain();
    Some(settled(Scalar::Call { function: &EQUAL_KEYS, args, spread: false, ty }, from, key))
}

/// Computes a conversion of constants, unless the session's zone has a part in it.
fn settled(conversion: Scalar, from: T, to: T) -> Scalar {
    let is_known =
        from != T::TIMESTAMPTZ && to != T::TIMESTAMPTZ && conversion.children()[0].as_const().is_some();
    match is_known.then(|| eval(&conversion, &[], &[], &[], &EvalContext::default())) {
        Some(Ok(value)) => Scalar::constant(value, conversion.ty()),
        _ => conversion,
    }
}

/// A value of a span as the statement has it, with its operator if it has been moved to the nearest key.
pub fn as_written(value: &Scalar) -> (&Scalar, Option<&str>) {
    match value {
        Scalar::Call { function, args, .. } if std::ptr::eq(*function, &NEAREST_KEY) => {
            (&args[0], args[2].as_const().and_then(Datum::as_str))
        }
        Scalar::Call { function, args, .. } if std::ptr::eq(*function, &EQUAL_KEYS) => (&args[0], None),
        _ => (value, None),
    }
}

/// The key nearest to a value among those that meet `key operator value`.
fn nearest(ctx: &EvalContext, value: &Datum, key: T, operator: &str) -> Result<Option<Datum>> {
    if let Datum::Float8(value) = value {
        return Ok(nearest_real(*value, operator).map(Datum::Float4));
    }

    let step = i128::from(operator == ">") - i128::from(operator == "<");
    let mut at = place(ctx, value, key)? + step;
    if matches!(value, Datum::Timestamptz(_)) {
        let mut readings = readings(ctx, at);
        if readings.iter().any(|(_, is_exact)| *is_exact) {
            readings.retain(|(_, is_exact)| *is_exact);
        }
        let places = readings.into_iter().map(|(at, _)| at);
        at = if operator.starts_with('<') { places.max() } else { places.min() }.unwrap_or(at);
    }

    Ok(match operator {
        "=" => key_at(at, key),
        ">" | ">=" => Line::of(key).up_from(at).map(|at| datum_at(at, key)),
        _ => Line::of(key).down_from(at).map(|at| datum_at(at, key)),
    })
}

/// NaN equals itself, and lies above infinity.
fn nearest_real(value: f64, operator: &str) -> Option<f32> {
    let near = value as f32;
    let order = datum::compare::compare_f64(f64::from(near), value);
    match operator {
        "=" => order.is_eq().then_some(near),
        _ if order.is_eq() && operator.ends_with('=') => Some(near),
        ">" | ">=" if order.is_gt() => Some(near),
        ">" | ">=" if near == f32::INFINITY => Some(f32::NAN),
        ">" | ">=" => (!near.is_nan()).then(|| near.next_up()),
        _ if order.is_lt() => Some(near),
        _ if near.is_nan() => Some(f32::INFINITY),
        _ => (near != f32::NEG_INFINITY).then(|| near.next_down()),
    }
}

/// An integer as itself, and a moment in microseconds: in UTC if either side has a zone.
fn place(ctx: &EvalContext, value: &Datum, key: T) -> Result<i128> {
    let is_zoned = key == T::TIMESTAMPTZ;
    Ok(match value {
        Datum::Date(i32::MAX) | Datum::Timestamp(i64::MAX) | Datum::Timestamptz(i64::MAX) => FAR,
        Datum::Date(i32::MIN) | Datum::Timestamp(i64::MIN) | Datum::Timestamptz(i64::MIN) => -FAR,
        Datum::Timestamp(local) if is_zoned => Zone::of_session(ctx).to_utc(*local).into(),
        Datum::Timestamp(micros) | Datum::Timestamptz(micros) => (*micros).into(),
        Datum::Date(days) => {
            let instant = is_zoned.then(|| datum::cast::cast(ctx, value, T::DATE, key.plain(), false));
            match instant {
                Some(Ok(Datum::Timestamptz(micros))) => micros.into(),
                _ => i128::from(*days) * i128::from(DAY_MICROS),
            }
        }
        _ => value.as_i64().ok_or_else(misuse)?.into(),
    })
}

/// An instant as a local time under each offset that is in force near it, and whether that local time means this instant.
/// No local time means the first pass through an hour that clocks repeat.
fn readings(ctx: &EvalContext, instant: i128) -> Vec<(i128, bool)> {
    let Ok(utc) = i64::try_from(instant) else { return vec![(instant, true)] };
    let zone = Zone::of_session(ctx);
    let local = zone.to_local(utc);

    let reading = |days: i64| {
        let offset = zone.offset_for_local(local.saturating_add(days * DAY_MICROS));
        let local = utc.saturating_add(i64::from(offset) * SECOND_MICROS);
        (i128::from(local), zone.to_utc(local) == utc)
    };
    let mut readings: Vec<(i128, bool)> = (-2..=2).map(reading).collect();
    readings.dedup();
    readings
}

/// The places of a type's keys.
struct Line {
    first: i128,
    last: i128,
    step: i128,
    has_infinities: bool,
}

impl Line {
    fn of(key: T) -> Line {
        let (first, last, step) = match key {
            T::INT2 => (i16::MIN.into(), i16::MAX.into(), 1),
            T::INT4 => (i32::MIN.into(), i32::MAX.into(), 1),
            T::INT8 => (i64::MIN, i64::MAX, 1),
            T::DATE => (DATE_MIN, DATE_END - 1, i128::from(DAY_MICROS)),
            _ => (TIMESTAMP_MIN, TIMESTAMP_END - 1, 1),
        };
        let has_infinities = !matches!(key, T::INT2 | T::INT4 | T::INT8);
        Line { first: i128::from(first) * step, last: i128::from(last) * step, step, has_infinities }
    }

    /// The first key at or above a place.
    fn up_from(&self, at: i128) -> Option<i128> {
        match at {
            _ if at <= -FAR => Some(-FAR),
            _ if at > self.last => (self.has_infinities && at <= FAR).then_some(FAR),
            _ => Some((at + (-at).rem_euclid(self.step)).max(self.first)),
        }
    }

    fn down_from(&self, at: i128) -> Option<i128> {
        Line { first: -self.last, last: -self.first, ..*self }.up_from(-at).map(|at| -at)
    }
}

fn key_at(at: i128, key: T) -> Option<Datum> {
    (Line::of(key).up_from(at) == Some(at)).then(|| datum_at(at, key))
}

/// The place is that of a key.
fn datum_at(at: i128, key: T) -> Datum {
    let micros = at.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
    match key {
        T::INT2 => Datum::Int2(at as i16),
        T::INT4 => Datum::Int4(at as i32),
        T::INT8 => Datum::Int8(micros),
        T::DATE => Datum::Date((at / i128::from(DAY_MICROS)).clamp(i32::MIN.into(), i32::MAX.into()) as i32),
        T::TIMESTAMP => Datum::Timestamp(micros),
        _ => Datum::Timestamptz(micros),
    }
}
