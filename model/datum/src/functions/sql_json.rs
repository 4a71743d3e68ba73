//! The functions that the binder puts in the place of SQL/JSON syntax. No statement can name them.
//!
//! Whether a call depends on the session's settings follows from its types and its path, so most functions have an immutable and a
//! stable row. The immutable row ignores the session, so an index gets the same key from every writer.

use super::args::{eval, get};
use super::json::{build_array, build_jsonb_array, object};
use super::{f, n, ns};
use crate::function::{Function, Volatility};
use crate::json::error::Condition;
use crate::json::part::Part;
use crate::json::unique_keys::{self, Keys};
use crate::json::{Kind, convert};
use crate::jsonpath::sql_query::{Options, Outcome, SqlQuery};
use crate::{Datum, DatumError, EvalContext, SqlType, TypeId as T};
use std::sync::LazyLock;

/// The two rows of one function.
pub struct Rows([Function; 2]);

impl Rows {
    pub fn with(&'static self, volatility: Volatility) -> &'static Function {
        &self.0[usize::from(volatility != Volatility::Immutable)]
    }
}

static NO_SESSION: LazyLock<EvalContext> = LazyLock::new(EvalContext::default);

macro_rules! rows {
    ($name:literal, $eval:ident) => {
        Rows([
            n(0, $name, &[T::ANY], T::ANY, |_, args| $eval(&NO_SESSION, args)),
            ns(0, concat!($name, "_STABLE"), &[T::ANY], T::ANY, $eval),
        ])
    };
}

/// `(is_jsonb, skips_nulls, has_unique_keys, key, value, ...)`
pub static OBJECT: Rows = rows!("JSON_OBJECT", json_object);
/// `(is_jsonb, skips_nulls, value, ...)`
pub static ARRAY: Rows = rows!("JSON_ARRAY", json_array);
/// `(document, path, options, type, typmod, on_empty, on_error, name, value, ...)`
pub static QUERY: Rows = rows!("JSON_PATH", json_query);
/// Takes the arguments of `QUERY`, and ignores `on_empty` and `on_error`. Returns the record `(is_empty, is_error, value)`.
pub static OUTCOME: Rows = rows!("JSON_PATH_OUTCOME", json_outcome);
/// `(value, item_type, has_unique_keys)`. The item type is `value`, `scalar`, `array` or `object`.
pub static IS_JSON: Function = f(0, "IS_JSON", &[T::ANY, T::TEXT, T::BOOL], T::BOOL, is_json);
/// `JSON(text WITH UNIQUE KEYS)`
pub static PARSE_UNIQUE: Function = f(
    0,
    "JSON_WITH_UNIQUE_KEYS",
    &[T::TEXT],
    T::JSON,
    eval!(|text: &str| unique_keys::check(text).map(|()| Datum::Json(text.into()))),
);

pub fn by_name(name: &str) -> Option<&'static Function> {
    let pairs = [&OBJECT, &ARRAY, &QUERY, &OUTCOME].into_iter().flat_map(|rows| &rows.0);
    pairs.chain([&IS_JSON, &PARSE_UNIQUE]).find(|function| function.name == name)
}

fn json_object(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (is_jsonb, skips_nulls): (bool, bool) = (get(args, 0)?, get(args, 1)?);
    let mut keys = get::<bool>(args, 2)?.then(Keys::default);

    let mut members = Vec::new();
    for (pair, number) in args[3..].chunks_exact(2).zip((1usize..).step_by(2)) {
        if pair[0].is_null() {
            return Err(match is_jsonb {
                true => DatumError::InvalidParameterValue(format!("argument {number}: key must not be null")),
                false => DatumError::NullValueNotAllowed("null value not allowed for object key".into()),
            });
        }
        let key = convert::key(ctx, &pair[0])?;
        keys.as_mut().map_or(Ok(()), |keys| keys.add(&key))?;
        if !(skips_nulls && (pair[1].is_null() || is_jsonb && convert::is_json_null(&pair[1]))) {
            members.push((key, &pair[1]));
        }
    }
    if is_jsonb { object::<{ T::JSONB.0 }>(ctx, members) } else { object::<{ T::JSON.0 }>(ctx, members) }
}

fn json_array(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (is_jsonb, skips_nulls): (bool, bool) = (get(args, 0)?, get(args, 1)?);
    let values: Vec<Datum> =
        args[2..].iter().filter(|value| !(skips_nulls && value.is_null())).cloned().collect();
    if is_jsonb { build_jsonb_array(ctx, &values) } else { build_array(ctx, &values) }
}

fn outcome(ctx: &EvalContext, args: &[Datum]) -> Result<Outcome, DatumError> {
    let [document, path, _, Datum::Oid(ty), Datum::Int4(typmod), _, _, passing @ ..] = args else {
        return Err(DatumError::Internal("wrong arguments of an SQL/JSON query function".into()));
    };
    let (Datum::Jsonb(document), Datum::JsonPath(path)) = (document, path) else {
        return Ok(Outcome::Value(Datum::Null));
    };

    let (options, returning) = (Options::decode(get(args, 2)?)?, SqlType::new(T(*ty), *typmod));
    SqlQuery { document: document.root(), path, options, returning, passing, column: None, ctx }.run()
}

fn json_query(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(match outcome(ctx, args)? {
        Outcome::Value(value) => value,
        Outcome::Empty => args[5].clone(),
        Outcome::Error => args[6].clone(),
    })
}

fn json_outcome(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Record(outcome(ctx, args)?.into_fields().into()))
}

fn is_json(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let kind = match get::<&Datum>(args, 0)? {
        Datum::Jsonb(document) => Some(document.root().kind()),
        Datum::Json(text) | Datum::Text(text) => kind_of(text, get(args, 2)?)?,
        _ => None,
    };

    let wanted: &str = get(args, 1)?;
    let fits =
        |kind: Kind| wanted == "value" || wanted == if kind.is_scalar() { "scalar" } else { kind.name() };
    Ok(Datum::Bool(kind.is_some_and(fits)))
}

/// `None`: the text is malformed, or has a key twice that must be unique.
fn kind_of(text: &str, has_unique_keys: bool) -> Result<Option<Kind>, DatumError> {
    let checked = if has_unique_keys { unique_keys::check(text) } else { crate::json::parse(text).map(drop) };
    match checked {
        Ok(()) => Ok(Some(Part::Json(text.trim_ascii()).kind())),
        Err(DatumError::Json(error)) if error.condition != Condition::StatementTooComplex => Ok(None),
        Err(DatumError::Raised(error)) if error.code == unique_keys::DUPLICATE_KEY => Ok(None),
        Err(error) => Err(error),
    }
}
