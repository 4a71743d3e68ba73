//! The functions and operators that evaluate an SQL/JSON path (manual 9.16.2).

use super::args::{FromDatum, IntoDatum, get};
use super::{f, fs, optional};
use crate::function::{EvalFn, Function, Operator};
use crate::jsonb::{Jsonb, Node, build};
use crate::jsonpath::run::Query;
use crate::operators::op;
use crate::{Datum, DatumError, EvalContext, JsonPath, TypeId as T};

/// The document, the path, its variables, and whether to be silent.
pub(crate) const ARGUMENTS: &[T] = &[T::JSONB, T::JSONPATH, T::JSONB, T::BOOL];
const OPERANDS: &[T] = &[T::JSONB, T::JSONPATH];

impl<'a> FromDatum<'a> for &'a JsonPath {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::JsonPath(path) => Some(path),
            _ => None,
        }
    }
}

/// The call of a function. Those whose name ends in `_tz` pass the session.
pub(crate) fn query<'a>(
    session: Option<&'a EvalContext>,
    args: &'a [Datum],
) -> Result<Query<'a>, DatumError> {
    let variables = if args.len() > 2 { get(args, 2)? } else { Node::EMPTY_OBJECT };
    Ok(Query {
        variables: Some(variables),
        is_silent: args.len() > 3 && get(args, 3)?,
        session,
        ..operation(args)?
    })
}

/// The call of an operator.
fn operation(args: &[Datum]) -> Result<Query<'_>, DatumError> {
    Ok(Query {
        document: get(args, 0)?,
        path: get(args, 1)?,
        variables: None,
        moments: &[],
        is_silent: true,
        session: None,
    })
}

fn exists(query: Query<'_>) -> Result<Datum, DatumError> {
    Ok(query.exists()?.into_datum())
}

fn matches(query: Query<'_>) -> Result<Datum, DatumError> {
    Ok(query.matches()?.into_datum())
}

fn array(query: Query<'_>) -> Result<Datum, DatumError> {
    build::array(query.items(usize::MAX)?.iter().map(Jsonb::root)).map(Datum::Jsonb)
}

fn first(query: Query<'_>) -> Result<Datum, DatumError> {
    Ok(query.items(1)?.pop().into_datum())
}

const EXISTS: EvalFn = |_, args| exists(operation(args)?);
const MATCHES: EvalFn = |_, args| matches(operation(args)?);

pub static FUNCTIONS: &[Function] = &[
    optional(2, f(4005, "jsonb_path_exists", ARGUMENTS, T::BOOL, |_, a| exists(query(None, a)?))),
    optional(2, f(4009, "jsonb_path_match", ARGUMENTS, T::BOOL, |_, a| matches(query(None, a)?))),
    optional(2, f(4007, "jsonb_path_query_array", ARGUMENTS, T::JSONB, |_, a| array(query(None, a)?))),
    optional(2, f(4008, "jsonb_path_query_first", ARGUMENTS, T::JSONB, |_, a| first(query(None, a)?))),
    optional(2, fs(1177, "jsonb_path_exists_tz", ARGUMENTS, T::BOOL, |c, a| exists(query(Some(c), a)?))),
    optional(2, fs(2030, "jsonb_path_match_tz", ARGUMENTS, T::BOOL, |c, a| matches(query(Some(c), a)?))),
    optional(2, fs(1180, "jsonb_path_query_array_tz", ARGUMENTS, T::JSONB, |c, a| array(query(Some(c), a)?))),
    optional(2, fs(2023, "jsonb_path_query_first_tz", ARGUMENTS, T::JSONB, |c, a| first(query(Some(c), a)?))),
    f(4010, "jsonb_path_exists_opr", OPERANDS, T::BOOL, EXISTS),
    f(4011, "jsonb_path_match_opr", OPERANDS, T::BOOL, MATCHES),
];

pub static OPERATORS: &[Operator] = &[
    op(4012, "@?", Some(T::JSONB), T::JSONPATH, T::BOOL, EXISTS),
    op(4013, "@@", Some(T::JSONB), T::JSONPATH, T::BOOL, MATCHES),
];
