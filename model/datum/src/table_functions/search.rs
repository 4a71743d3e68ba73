//! The set-returning functions of text search.

use super::{OpenFn, Rows, TableFunction, stable, t};
use crate::function::Volatility;
use crate::functions::args::get;
use crate::functions::search::texts::{lexize, split_configuration, split_letters};
use crate::functions::search::values::rows_of_statement;
use crate::functions::search::{PARSER, TokenType};
use crate::packed::search::Caller;
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T, budget};
use text_search::Vector;
use text_search::parser::{Token, tokens_with};
use text_search::vector::{Entry, Position};

type Opened = Result<Box<dyn Rows>, DatumError>;

fn rows(rows: impl Iterator<Item = Result<Vec<Datum>, DatumError>>) -> Opened {
    let all = rows.map(|row| budget::poll().and(row)).collect::<Result<Vec<_>, _>>()?;
    Ok(Box::new(all.into_iter()))
}

fn entries(_: &EvalContext, args: &[Datum]) -> Opened {
    let row = |entry: Entry<'_>| {
        let array = |element, value: fn(Position) -> Datum| match entry.is_stripped() {
            true => Datum::Null,
            false => Datum::array(element, entry.positions().map(value).collect()),
        };
        let positions = array(T::INT2, |position| Datum::Int2(position.at.cast_signed()));
        let weights = array(T::TEXT, |position| Datum::text(position.weight.letter().to_string()));
        Ok(vec![Datum::text(entry.lexeme()), positions, weights])
    };
    rows(get::<Vector>(args, 0)?.entries().map(row))
}

fn check_parser(parser: &Datum) -> Result<(), DatumError> {
    let (oid, name) = PARSER;
    let missing = match parser {
        Datum::Oid(given) if *given != oid => format!("with OID {given}"),
        Datum::Text(given)
            if !given.trim_start_matches("pg_catalog.").trim_matches('"').eq_ignore_ascii_case(name) =>
        {
            format!("\"{given}\"")
        }
        _ => return Ok(()),
    };
    Err(DatumError::UndefinedObject(format!("text search parser {missing} does not exist")))
}

fn token_types(_: &EvalContext, args: &[Datum]) -> Opened {
    check_parser(get(args, 0)?)?;
    let row = |kind: TokenType| {
        Ok(vec![Datum::Int4(kind as i32), Datum::text(kind.alias()), Datum::text(kind.description())])
    };
    rows(TokenType::ALL.into_iter().map(row))
}

fn parse(_: &EvalContext, args: &[Datum]) -> Opened {
    check_parser(get(args, 0)?)?;
    let row = |token: Token<'_>| vec![Datum::Int4(token.kind as i32), Datum::text(token.text)];
    rows(tokens_with(split_letters(args).0, get(args, 1)?, &Caller(None)).map(|token| Ok(row(token?))))
}

/// As in PostgreSQL it shows the first dictionary that answers, also if that is a filter.
fn debug(ctx: &EvalContext, args: &[Datum]) -> Opened {
    let (letters, args) = split_letters(args);
    let (oid, args) = split_configuration(ctx, args)?;
    let mappings = &ctx.enums.configuration(oid)?.mappings;
    let row = |Token { kind, text }: Token<'_>| -> Result<Vec<Datum>, DatumError> {
        let oids = || mappings.iter().filter(|(own, _)| *own == kind).map(|(_, oid)| *oid);
        let (mut answering, mut lexemes) = (Datum::Null, Datum::Null);
        for oid in oids() {
            lexemes = lexize(ctx.enums.dictionary(oid)?, letters, text)?;
            if !lexemes.is_null() {
                answering = Datum::Oid(oid);
                break;
            }
        }
        Ok(vec![
            Datum::text(kind.alias()),
            Datum::text(kind.description()),
            Datum::text(text),
            Datum::array(T::REGDICTIONARY, oids().map(Datum::Oid).collect()),
            answering,
            lexemes,
        ])
    };
    rows(tokens_with(letters, get(args, 0)?, &Caller(None)).map(|token| row(token?)))
}

/// The binder has put a query that counts in the place of the text. Each of its rows has a lexeme and two numbers, all as text.
fn statistics(_: &EvalContext, args: &[Datum]) -> Opened {
    let number = |text: &Datum| text.as_str()?.parse().ok().map(Datum::Int4);
    let row = |row: &[Datum]| {
        let numbers =
            number(&row[1]).zip(number(&row[2])).ok_or_else(|| DatumError::out_of_range("integer"))?;
        Ok(vec![row[0].clone(), numbers.0, numbers.1])
    };
    rows(rows_of_statement("ts_stat", args)?.values.chunks_exact(3).map(row))
}

const fn of_rows(
    oid: u32,
    name: &'static str,
    args: &'static [T],
    columns: &'static [(&'static str, T)],
    open: OpenFn,
) -> TableFunction {
    TableFunction { columns, ..t(oid, name, args, T::RECORD, open) }.since(Release::V0_9)
}

const fn volatile(function: TableFunction) -> TableFunction {
    TableFunction { volatility: Volatility::Volatile, ..function }
}

const ENTRY: &[(&str, T)] = &[("lexeme", T::TEXT), ("positions", T::INT2_ARRAY), ("weights", T::TEXT_ARRAY)];
const TOKEN_TYPE: &[(&str, T)] = &[("tokid", T::INT4), ("alias", T::TEXT), ("description", T::TEXT)];
const TOKEN: &[(&str, T)] = &[("tokid", T::INT4), ("token", T::TEXT)];
const COUNTS: &[(&str, T)] = &[("word", T::TEXT), ("ndoc", T::INT4), ("nentry", T::INT4)];
const READING: &[(&str, T)] = &[
    ("alias", T::TEXT),
    ("description", T::TEXT),
    ("token", T::TEXT),
    ("dictionaries", T::REGDICTIONARY_ARRAY),
    ("dictionary", T::REGDICTIONARY),
    ("lexemes", T::TEXT_ARRAY),
];

pub(super) static FUNCTIONS: &[TableFunction] = &[
    of_rows(3322, "unnest", &[T::TSVECTOR], ENTRY, entries),
    of_rows(3713, "ts_token_type", &[T::OID], TOKEN_TYPE, token_types),
    stable(of_rows(3714, "ts_token_type", &[T::TEXT], TOKEN_TYPE, token_types)),
    of_rows(3715, "ts_parse", &[T::OID, T::TEXT], TOKEN, parse),
    stable(of_rows(3716, "ts_parse", &[T::TEXT, T::TEXT], TOKEN, parse)),
    stable(of_rows(6183, "ts_debug", &[T::REGCONFIG, T::TEXT], READING, debug)),
    stable(of_rows(6184, "ts_debug", &[T::TEXT], READING, debug)),
    volatile(of_rows(3689, "ts_stat", &[T::TEXT], COUNTS, statistics)),
    volatile(of_rows(3690, "ts_stat", &[T::TEXT, T::TEXT], COUNTS, statistics)),
];
