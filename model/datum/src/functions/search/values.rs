//! The functions and operators of vectors and queries that need no configuration.

use super::rows::{f, op};
use crate::compare::compare;
use crate::function::{Function, Operator};
use crate::functions::args::{IntoDatum, eval, get, pure};
use crate::packed::search::{Caller, vector_of};
use crate::{Array, Datum, DatumError, EvalContext, Release, TypeId as T, functions, operators};
use text_search::query::Operator as Joint;
use text_search::vector::{self, Weight};
use text_search::{Query, Vector};

const V: T = T::TSVECTOR;
const Q: T = T::TSQUERY;

/// Without NULLs.
fn texts(array: &Array) -> Vec<&str> {
    array.values.iter().filter_map(Datum::as_str).collect()
}

fn weight(letter: u8) -> Result<Weight, DatumError> {
    let unknown =
        || DatumError::InvalidParameterValue(format!("unrecognized weight: \"{}\"", char::from(letter)));
    Weight::of_letter(letter.into()).ok_or_else(unknown)
}

fn set_weight(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let lexemes = (args.len() > 2).then(|| get(args, 2).map(texts)).transpose()?;
    vector_of(get::<Vector>(args, 0)?.with_weight(weight(get(args, 1)?)?, lexemes.as_deref()))
}

fn filter(vector: Vector<'_>, weights: &Array) -> Result<Datum, DatumError> {
    let weight = |letter: &Datum| match letter {
        Datum::Char(letter) => weight(*letter),
        _ => Err(DatumError::NullValueNotAllowed("weight array may not contain nulls".to_owned())),
    };
    vector_of(vector.filtered(&weights.values.iter().map(weight).collect::<Result<Vec<_>, _>>()?))
}

fn of_array(array: &Array) -> Result<Datum, DatumError> {
    let lexemes = texts(array);
    if lexemes.len() < array.values.len() {
        return Err(DatumError::NullValueNotAllowed("lexeme array may not contain nulls".to_owned()));
    }
    if lexemes.contains(&"") {
        return Err(DatumError::EmptyLexeme);
    }
    vector_of(vector::of_lexemes(&lexemes))
}

fn to_array(vector: Vector<'_>) -> Datum {
    Datum::array(T::TEXT, vector.entries().map(|entry| Datum::text(entry.lexeme())).collect())
}

fn searchable_text(query: &Query) -> Result<String, DatumError> {
    let mut text = String::new();
    query.searchable()?.write(&mut text);
    Ok(if text.is_empty() && query.root().is_some() { "T".to_owned() } else { text })
}

pub(super) fn matches(vector: Vector<'_>, query: &Query) -> Result<bool, DatumError> {
    Ok(text_search::matches(vector, query, &Caller(None))?)
}

fn vector_matches(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    matches(get(args, 0)?, &get(args, 1)?).map(Datum::Bool)
}

fn query_matches(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    matches(get(args, 1)?, &get(args, 0)?).map(Datum::Bool)
}

fn contains(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Bool(get::<Query>(args, 0)?.contains(&get(args, 1)?)))
}

fn is_contained(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Bool(get::<Query>(args, 1)?.contains(&get(args, 0)?)))
}

fn order(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Int4(compare(T::UNKNOWN, get(args, 0)?, get(args, 1)?) as i32))
}

/// The binder has put the rows of the statement in the place of its text: targets and substitutes by turns.
fn rewrite_by_rows(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut query: Query = get(args, 0)?;
    for rule in rows_of_statement("ts_rewrite", &args[1..])?.values.chunks_exact(2) {
        if let (Some(target), Some(substitute)) =
            (get::<Option<Query>>(rule, 0)?, get::<Option<Query>>(rule, 1)?)
        {
            query = query.rewritten(&target, &substitute, &Caller(None))?;
        }
    }
    Ok(query.into_datum())
}

/// The first argument, which the binder has made of the text of a query if that was a constant.
pub(crate) fn rows_of_statement<'a>(function: &str, args: &'a [Datum]) -> Result<&'a Array, DatumError> {
    get(args, 0).map_err(|_| {
        DatumError::FeatureNotSupported(format!(
            "{function} is not supported with a query that is not a string constant"
        ))
    })
}

pub(crate) static FUNCTIONS: &[Function] = &[
    f(3711, "length", &[V], T::INT4, pure!(|v: Vector| v.len() as i32)),
    f(3623, "strip", &[V], V, eval!(|v: Vector| vector_of(v.stripped()))),
    f(3624, "setweight", &[V, T::CHAR], V, set_weight),
    f(3320, "setweight", &[V, T::CHAR, T::TEXT_ARRAY], V, set_weight),
    f(3321, "ts_delete", &[V, T::TEXT], V, eval!(|v: Vector, one: &str| vector_of(v.without(&[one])))),
    f(
        3323,
        "ts_delete",
        &[V, T::TEXT_ARRAY],
        V,
        eval!(|v: Vector, all: &Array| vector_of(v.without(&texts(all)))),
    ),
    f(3319, "ts_filter", &[V, T::CHAR_ARRAY], V, eval!(|v: Vector, weights: &Array| filter(v, weights))),
    f(3326, "tsvector_to_array", &[V], T::TEXT_ARRAY, pure!(|v: Vector| to_array(v))),
    f(3327, "array_to_tsvector", &[T::TEXT_ARRAY], V, eval!(|lexemes: &Array| of_array(lexemes))),
    f(3622, "tsvector_cmp", &[V, V], T::INT4, order),
    f(3668, "tsquery_cmp", &[Q, Q], T::INT4, order),
    f(3634, "ts_match_vq", &[V, Q], T::BOOL, vector_matches),
    f(3635, "ts_match_qv", &[Q, V], T::BOOL, query_matches),
    f(3691, "tsq_mcontains", &[Q, Q], T::BOOL, contains),
    f(3692, "tsq_mcontained", &[Q, Q], T::BOOL, is_contained),
    f(3672, "numnode", &[Q], T::INT4, pure!(|q: Query| q.node_count() as i32)),
    f(3673, "querytree", &[Q], T::TEXT, eval!(|q: Query| searchable_text(&q))),
    f(
        5004,
        "tsquery_phrase",
        &[Q, Q, T::INT4],
        Q,
        eval!(|a: Query, b: Query, distance: i32| a.joined(Joint::phrase(distance.into())?, b)),
    ),
    f(
        3684,
        "ts_rewrite",
        &[Q, Q, Q],
        Q,
        eval!(|q: Query, old: Query, new: Query| q.rewritten(&old, &new, &Caller(None))),
    ),
    functions::fv(3685, "ts_rewrite", &[Q, T::TEXT], Q, rewrite_by_rows).since(Release::V0_9),
];

pub(crate) static OPERATORS: &[Operator] = &[
    op(3633, "||", [V, V], V, eval!(|a: Vector, b: Vector| vector_of(a.followed_by(b)))),
    op(3636, "@@", [V, Q], T::BOOL, vector_matches),
    op(3637, "@@", [Q, V], T::BOOL, query_matches),
    op(3660, "@@@", [V, Q], T::BOOL, vector_matches),
    op(3661, "@@@", [Q, V], T::BOOL, query_matches),
    op(3680, "&&", [Q, Q], Q, eval!(|a: Query, b: Query| a.joined(Joint::And, b))),
    op(3681, "||", [Q, Q], Q, eval!(|a: Query, b: Query| a.joined(Joint::Or, b))),
    op(5005, "<->", [Q, Q], Q, eval!(|a: Query, b: Query| a.joined(Joint::Phrase(1), b))),
    operators::op(3682, "!!", None, Q, Q, eval!(|q: Query| q.negated())).since(Release::V0_9),
    op(3693, "@>", [Q, Q], T::BOOL, contains),
    op(3694, "<@", [Q, Q], T::BOOL, is_contained),
];
