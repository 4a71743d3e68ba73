//! A program as bytes. Functions and operators go by name and argument types, so a cell that lacks one reads no program and
//! answers with rows.
//!
//! ```text
//! layout, fetched columns, key filters, filter, output, projections, end, settings
//! ```
//! Numbers are varints, and a list begins with its length. A golden test pins the bytes.

mod bytes;
mod scalar;
pub mod fragment;
pub mod update;

use crate::plan::{AggregateCall, AggregateFunction, SortKey};
use crate::program::{End, KeyFilter, Program};
use bytes::{Reader, Writer};
use catalog::row::Layout;
use datum::EvalContext;
use datum::context::{DateOrder, DateStyle, IntervalStyle};
use std::sync::Arc;

/// Of the code, of the output, and of the states of aggregates in it. A change to any of them needs the next version.
pub const VERSION: u32 = 2;
/// The whole output of a program that has failed. The gateway then reads the rows, and meets the error itself.
pub const FAILED: &[u8] = &[];
/// Bytes of one program. A larger one runs at the gateway.
const CODE_BYTES_MAX: usize = 4 << 20;

const DATE_STYLES: [DateStyle; 4] = [DateStyle::Iso, DateStyle::Sql, DateStyle::Postgres, DateStyle::German];
const DATE_ORDERS: [DateOrder; 3] = [DateOrder::Mdy, DateOrder::Dmy, DateOrder::Ymd];
const INTERVAL_STYLES: [IntervalStyle; 4] = [
    IntervalStyle::Postgres,
    IntervalStyle::PostgresVerbose,
    IntervalStyle::SqlStandard,
    IntervalStyle::Iso8601,
];

/// `None`: the program cannot leave the gateway.
pub fn encode(program: &Program) -> Option<Vec<u8>> {
    let mut out = Writer::default();
    out.bytes(&program.layout.to_bytes());
    out.numbers(program.fetch.iter().map(|id| u64::from(*id)));

    out.number(program.key_filters.len() as u64);
    for (position, filter) in &program.key_filters {
        out.number(*position as u64);
        out.bytes(&filter.words().iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>());
    }

    out.scalars(program.filter.as_slice())?;
    out.numbers(program.output.iter().map(|position| *position as u64));
    out.number(program.projections.len() as u64);
    program.projections.iter().try_for_each(|exprs| out.scalars(exprs))?;

    put_end(&mut out, &program.end)?;
    put_settings(&mut out, &program.settings)?;
    Some(out.0).filter(|code| code.len() <= CODE_BYTES_MAX)
}

/// `None`: the bytes are malformed, or name what this binary lacks.
pub fn decode(code: &[u8]) -> Option<Program> {
    let mut input = Reader::new(code);
    let layout = Layout::from_bytes(input.bytes()?)?;
    let fetch: Vec<u32> = input.list(Reader::number)?;

    input.columns = fetch.len();
    let key_filters = input.list(|input| {
        let position = input.position()?;
        let words = input.bytes()?.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
        Some((position, Arc::new(KeyFilter::from_words(words.collect())?)))
    })?;
    let filter = input.scalars()?.pop();
    let output = input.list(Reader::position)?;

    input.columns = output.len();
    let projections = input.list(|input| {
        let exprs = input.scalars()?;
        input.columns = exprs.len();
        Some(exprs)
    })?;

    let (end, settings) = (take_end(&mut input)?, take_settings(&mut input)?);
    input.is_empty().then_some(Program {
        layout,
        fetch,
        key_filters,
        filter,
        output,
        projections,
        end,
        settings,
    })
}

fn put_end(out: &mut Writer, end: &End) -> Option<()> {
    match end {
        End::Rows { limit } => {
            out.number(0);
            out.number(*limit);
        }
        End::First { keys, count } => {
            out.number(1);
            out.number(*count);
            out.number(keys.len() as u64);
            for key in keys {
                out.scalar(&key.expr)?;
                out.flag(key.descending);
                out.flag(key.nulls_first);
            }
        }
        End::Groups { groups, calls } => {
            out.number(2);
            out.scalars(groups)?;
            out.number(calls.len() as u64);
            calls.iter().try_for_each(|call| put_call(out, call))?;
        }
    }
    Some(())
}

fn take_end(input: &mut Reader<'_>) -> Option<End> {
    let key = |input: &mut Reader<'_>| {
        Some(SortKey { expr: input.scalar()?, descending: input.flag()?, nulls_first: input.flag()? })
    };
    Some(match input.number::<u8>()? {
        0 => End::Rows { limit: input.number()? },
        1 => End::First { count: input.number()?, keys: input.list(key)? },
        2 => End::Groups { groups: input.scalars()?, calls: input.list(take_call)? },
        _ => return None,
    })
}

fn put_call(out: &mut Writer, call: &AggregateCall) -> Option<()> {
    let AggregateFunction::Registered(function) = call.function else { return None };
    out.signature(function.name, function.args);
    out.scalars(&call.args)?;
    out.scalars(call.filter.as_slice())?;
    out.ty(call.ty);
    (call.can_be_partial() && !crate::eval::incomparable::is_guard(function)).then_some(())
}

fn take_call(input: &mut Reader<'_>) -> Option<AggregateCall> {
    let (name, types) = input.signature()?;
    let function = datum::aggregates::by_name(name)
        .iter()
        .copied()
        .chain(datum::collation::functions::aggregates(name))
        .chain(datum::extensions::aggregates(name))
        .find(|function| function.args == types)?;
    let call = AggregateCall {
        function: AggregateFunction::Registered(function),
        args: input.scalars()?,
        filter: input.scalars()?.pop(),
        ty: input.ty()?,
        distinct: false,
        order_by: Vec::new(),
    };
    call.can_be_partial().then_some(call)
}

/// These are the settings that `catalog::rewrite::StepSettings` stores, numbered separately. A new setting belongs in both.
fn put_settings(out: &mut Writer, settings: &EvalContext) -> Option<()> {
    out.bytes(settings.time_zone.as_bytes());
    out.choice(&DATE_STYLES, settings.date_style)?;
    out.choice(&DATE_ORDERS, settings.date_order)?;
    out.choice(&INTERVAL_STYLES, settings.interval_style)?;
    out.flag(settings.bytea_escape);
    out.signed(settings.extra_float_digits.into());
    out.signed(settings.transaction_micros);
    out.signed(settings.statement_micros);
    Some(())
}

fn take_settings(input: &mut Reader<'_>) -> Option<EvalContext> {
    Some(EvalContext {
        time_zone: input.text()?.into(),
        date_style: input.choice(&DATE_STYLES)?,
        date_order: input.choice(&DATE_ORDERS)?,
        interval_style: input.choice(&INTERVAL_STYLES)?,
        search_configuration: None,
        bytea_escape: input.flag()?,
        client_encoding: None,
        extra_float_digits: input.signed()?,
        transaction_micros: input.signed()?,
        statement_micros: input.signed()?,
        enums: Default::default(),
        session: None,
        host: None,
        entropy: None,
        row_stamp: 0,
    })
}
