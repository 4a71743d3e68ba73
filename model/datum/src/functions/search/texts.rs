//! The functions that read texts by a configuration: the one that a call names first, else that of the session.
//!
//! In a database that knows only the letters of ASCII, the binder adds `true` as their last argument.

use super::json_texts::{self, Parts};
use super::names::default_configuration;
use super::rows::{f, fs, ops};
use super::values::matches;
use crate::function::{Function, Operator};
use crate::functions::args::{IntoDatum, Oid, eval, get};
use crate::packed::search::{Caller, vector_of};
use crate::{Datum, DatumError, EvalContext, TypeId as T, budget};
use std::borrow::Cow;
use text_search::headline::{self, Options};
use text_search::query::Operator as Joint;
use text_search::{Configuration, Dictionary, Document, Letters, Outcome, Query};

const C: T = T::REGCONFIG;
const V: T = T::TSVECTOR;
const Q: T = T::TSQUERY;

/// The letters that a call knows, and its other arguments.
pub(crate) fn split_letters(args: &[Datum]) -> (Letters, &[Datum]) {
    match args {
        [rest @ .., Datum::Bool(true)] => (Letters::Ascii, rest),
        _ => (Letters::Unicode, args),
    }
}

/// The OID of a call's configuration, and its other arguments.
pub(crate) fn split_configuration<'a>(
    ctx: &EvalContext,
    args: &'a [Datum],
) -> Result<(u32, &'a [Datum]), DatumError> {
    match args {
        [Datum::Oid(oid), rest @ ..] => Ok((*oid, rest)),
        _ => Ok((default_configuration(ctx)?, args)),
    }
}

fn configured<'a>(
    ctx: &'a EvalContext,
    args: &'a [Datum],
) -> Result<(Cow<'a, Configuration>, &'a [Datum]), DatumError> {
    let (letters, args) = split_letters(args);
    let (oid, rest) = split_configuration(ctx, args)?;
    Ok((ctx.enums.configuration(oid)?.configuration.with(letters), rest))
}

/// `[configuration,] document [, parts of JSON]`
fn to_vector(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (configuration, args) = configured(ctx, args)?;
    let (mut document, caller) = (Document::new(&configuration), Caller(Some(ctx)));
    match args {
        [Datum::Text(text)] => document.add(text, &caller)?,
        _ => {
            let parts =
                if let [_, Datum::Jsonb(filter)] = args { Parts::named(filter)? } else { Parts::STRINGS };
            json_texts::for_each(get(args, 0)?, parts, |text| Ok(document.add_apart(text, &caller)?))?;
        }
    }
    vector_of(document.finish())
}

fn query_by(
    ctx: &EvalContext,
    args: &[Datum],
    read: impl FnOnce(&Configuration, &str, &Caller<'_>) -> text_search::Result<Query>,
) -> Result<Datum, DatumError> {
    let (configuration, args) = configured(ctx, args)?;
    Ok(read(&configuration, get(args, 0)?, &Caller(Some(ctx)))?.into_datum())
}

fn to_query(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    query_by(ctx, args, |by, text, caller| Query::normalized(by, text, caller))
}

fn plain_query(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    query_by(ctx, args, |by, text, caller| Query::of_words(by, text, Joint::And, caller))
}

fn phrase_query(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    query_by(ctx, args, |by, text, caller| Query::of_words(by, text, Joint::Phrase(1), caller))
}

fn web_query(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    query_by(ctx, args, |by, text, caller| Query::of_web_search(by, text, caller))
}

/// `[configuration,] document, query [, options]`
fn headline(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (configuration, args) = configured(ctx, args)?;
    let query: Query = get(args, 1)?;
    let options = Options::parse(args.get(2).and_then(Datum::as_str).unwrap_or_default())?;
    let of_text = |text: &str| {
        let headline = headline::headline(&configuration, text, &query, &options, &Caller(Some(ctx)))?;
        budget::reserve_value(headline.len()).map(|()| headline)
    };
    match get::<&Datum>(args, 0)? {
        Datum::Text(text) => of_text(text).map(Datum::text),
        document => json_texts::with_strings(document, of_text),
    }
}

/// `text @@ query`, where the query may be plain words.
fn text_matches(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (configuration, args) = configured(ctx, args)?;
    let (mut document, caller) = (Document::new(&configuration), Caller(Some(ctx)));
    let query = match get::<&Datum>(args, 1)? {
        Datum::Text(words) => Query::of_words(&configuration, words, Joint::And, &caller)?.into_datum(),
        query => query.clone(),
    };

    document.add(get(args, 0)?, &caller)?;
    let both = [vector_of(document.finish())?, query];
    matches(get(&both, 0)?, &get(&both, 1)?).map(Datum::Bool)
}

/// Applies a dictionary to a text of any length, within the statement's budget.
///
/// A long text is neither stemmed nor a stop word, so every dictionary maps it character by character, and can do so in pieces.
pub(crate) fn apply_dictionary(
    dictionary: &Dictionary,
    letters: Letters,
    text: &str,
) -> Result<Outcome, DatumError> {
    const PIECE_BYTES: usize = 1 << 14;
    budget::reserve_value(text.len())?;
    if text.len() < 2 * PIECE_BYTES {
        return Ok(dictionary.lexize_with(letters, text));
    }

    let (mut rest, mut mapped, mut is_known) = (text, String::with_capacity(text.len()), false);
    while !rest.is_empty() {
        // The last piece must be long too.
        let mut ends = PIECE_BYTES..rest.len().saturating_sub(PIECE_BYTES);
        let (piece, after) = ends.find_map(|end| rest.split_at_checked(end)).unwrap_or((rest, ""));
        match dictionary.lexize_with(letters, piece) {
            Outcome::Lexeme(own) | Outcome::Filtered(own) => {
                is_known = true;
                mapped.push_str(&own);
            }
            Outcome::Unknown | Outcome::StopWord => mapped.push_str(piece),
        }
        budget::spend(piece.len())?;
        budget::grow_value(mapped.len())?;
        rest = after;
    }
    Ok(if is_known { Outcome::Lexeme(mapped) } else { Outcome::Unknown })
}

/// NULL if the dictionary does not know the token, and an empty array for a stop word.
pub(crate) fn lexize(dictionary: &Dictionary, letters: Letters, token: &str) -> Result<Datum, DatumError> {
    Ok(match apply_dictionary(dictionary, letters, token)? {
        Outcome::Unknown => Datum::Null,
        Outcome::StopWord => Datum::array(T::TEXT, Vec::new()),
        Outcome::Lexeme(lexeme) | Outcome::Filtered(lexeme) => {
            Datum::array(T::TEXT, vec![Datum::text(lexeme)])
        }
    })
}

fn lexize_token(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let dictionary: Oid = get(args, 0)?;
    lexize(ctx.enums.dictionary(dictionary.0)?, split_letters(args).0, get(args, 1)?)
}

pub(crate) static FUNCTIONS: &[Function] = &[
    fs(3759, "get_current_ts_config", &[], C, eval!(ctx, || default_configuration(ctx).map(Oid))),
    f(3723, "ts_lexize", &[T::REGDICTIONARY, T::TEXT], T::TEXT_ARRAY, lexize_token),
    f(3745, "to_tsvector", &[C, T::TEXT], V, to_vector),
    f(4211, "to_tsvector", &[C, T::JSONB], V, to_vector),
    f(4212, "to_tsvector", &[C, T::JSON], V, to_vector),
    f(4214, "jsonb_to_tsvector", &[C, T::JSONB, T::JSONB], V, to_vector),
    f(4216, "json_to_tsvector", &[C, T::JSON, T::JSONB], V, to_vector),
    fs(3749, "to_tsvector", &[T::TEXT], V, to_vector),
    fs(4209, "to_tsvector", &[T::JSONB], V, to_vector),
    fs(4210, "to_tsvector", &[T::JSON], V, to_vector),
    fs(4213, "jsonb_to_tsvector", &[T::JSONB, T::JSONB], V, to_vector),
    fs(4215, "json_to_tsvector", &[T::JSON, T::JSONB], V, to_vector),
    f(3746, "to_tsquery", &[C, T::TEXT], Q, to_query),
    f(3747, "plainto_tsquery", &[C, T::TEXT], Q, plain_query),
    f(5006, "phraseto_tsquery", &[C, T::TEXT], Q, phrase_query),
    f(5007, "websearch_to_tsquery", &[C, T::TEXT], Q, web_query),
    fs(3750, "to_tsquery", &[T::TEXT], Q, to_query),
    fs(3751, "plainto_tsquery", &[T::TEXT], Q, plain_query),
    fs(5001, "phraseto_tsquery", &[T::TEXT], Q, phrase_query),
    fs(5009, "websearch_to_tsquery", &[T::TEXT], Q, web_query),
    f(3743, "ts_headline", &[C, T::TEXT, Q, T::TEXT], T::TEXT, headline),
    f(3744, "ts_headline", &[C, T::TEXT, Q], T::TEXT, headline),
    f(4201, "ts_headline", &[C, T::JSONB, Q, T::TEXT], T::JSONB, headline),
    f(4202, "ts_headline", &[C, T::JSONB, Q], T::JSONB, headline),
    f(4205, "ts_headline", &[C, T::JSON, Q, T::TEXT], T::JSON, headline),
    f(4206, "ts_headline", &[C, T::JSON, Q], T::JSON, headline),
    fs(3754, "ts_headline", &[T::TEXT, Q, T::TEXT], T::TEXT, headline),
    fs(3755, "ts_headline", &[T::TEXT, Q], T::TEXT, headline),
    fs(4203, "ts_headline", &[T::JSONB, Q, T::TEXT], T::JSONB, headline),
    fs(4204, "ts_headline", &[T::JSONB, Q], T::JSONB, headline),
    fs(4207, "ts_headline", &[T::JSON, Q, T::TEXT], T::JSON, headline),
    fs(4208, "ts_headline", &[T::JSON, Q], T::JSON, headline),
    fs(3760, "ts_match_tt", &[T::TEXT, T::TEXT], T::BOOL, text_matches),
    fs(3761, "ts_match_tq", &[T::TEXT, Q], T::BOOL, text_matches),
];

pub(crate) static OPERATORS: &[Operator] =
    &[ops(3762, "@@", [T::TEXT, T::TEXT], text_matches), ops(3763, "@@", [T::TEXT, Q], text_matches)];
