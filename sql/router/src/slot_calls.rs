//! Calls of the SQL functions on replication slots, and a session's log of their results.
//!
//! No rollback undoes such a call. If the router retried `INSERT INTO log SELECT * FROM pg_logical_slot_get_changes(...)` after a
//! conflict, a second call would find the changes consumed, and they would be lost. A retry therefore gets the first call's result.

use datum::functions::lsn::{CURRENT, DROP_SLOT};
use datum::table_functions::slots::{ADVANCE, CALL_NAME, CREATE, GET, GET_BINARY, PEEK_BINARY};
use datum::{Datum, DatumError};
use std::collections::VecDeque;

/// Bounds on the results that a session keeps for retries. It always keeps the last one.
const KEPT_CALLS_MAX: usize = 1_000;
const KEPT_BYTES_MAX: usize = 64 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SlotCall {
    CurrentPosition,
    Create { name: String, plugin: String, is_temporary: bool },
    Drop { name: String },
    Advance { name: String, to: u64 },
    Changes(ChangesCall),
}

/// A call of `pg_logical_slot_get_changes` or one of its variants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangesCall {
    pub name: String,
    pub until: Option<u64>,
    /// The call stops after the transaction that reaches this number of rows.
    pub rows_max: Option<usize>,
    pub options: Vec<(String, Option<String>)>,
    pub consumes: bool,
    pub is_binary: bool,
}

impl SlotCall {
    /// Returns `None` if a strict function has a NULL argument.
    fn parse(function: &str, args: &[Datum]) -> Result<Option<SlotCall>, DatumError> {
        let text = |value: &Datum| value.as_str().unwrap_or_default().to_owned();
        Ok(Some(match (function, args) {
            (CALL_NAME, [function, args @ ..]) => return SlotCall::parse(&text(function), args),
            (CURRENT, []) => SlotCall::CurrentPosition,
            (DROP_SLOT, [name]) => SlotCall::Drop { name: text(name) },
            (CREATE | ADVANCE, _) if args.iter().any(Datum::is_null) => return Ok(None),
            (CREATE, [_, _, _, Datum::Bool(true)]) => {
                return Err(DatumError::FeatureNotSupported("two-phase decoding is not supported".into()));
            }
            (CREATE, [name, plugin, rest @ ..]) => {
                let is_temporary = matches!(rest, [Datum::Bool(true), ..]);
                SlotCall::Create { name: text(name), plugin: text(plugin), is_temporary }
            }
            (ADVANCE, [name, Datum::PgLsn(to)]) => SlotCall::Advance { name: text(name), to: *to },
            (_, [Datum::Null, ..]) => {
                return Err(DatumError::NullValueNotAllowed("slot name must not be null".into()));
            }
            (_, [name, until, rows_max, options @ ..]) => SlotCall::Changes(ChangesCall {
                name: text(name),
                until: if let Datum::PgLsn(until @ 1..) = until { Some(*until) } else { None },
                rows_max: rows_max
                    .as_i64()
                    .filter(|rows| *rows != 0)
                    .map(|rows| usize::try_from(rows).unwrap_or(0)),
                options: parse_options(options)?,
                consumes: matches!(function, GET | GET_BINARY),
                is_binary: matches!(function, GET_BINARY | PEEK_BINARY),
            }),
            _ => return Err(DatumError::Internal(format!("{function} has unexpected arguments"))),
        }))
    }

    fn has_effect(&self) -> bool {
        !matches!(self, SlotCall::CurrentPosition | SlotCall::Changes(ChangesCall { consumes: false, .. }))
    }
}

fn parse_options(args: &[Datum]) -> Result<Vec<(String, Option<String>)>, DatumError> {
    let values = if let [Datum::Array(array)] = args { &array.values[..] } else { args };
    let invalid = |text: &str| DatumError::FeatureNotSupported(text.to_owned());
    let texts = values.iter().map(Datum::as_str).collect::<Option<Vec<&str>>>();
    let texts = texts.ok_or_else(|| invalid("array must not contain nulls"))?;

    let (pairs, []) = texts.as_chunks::<2>() else {
        return Err(invalid("array must have even number of elements"));
    };
    Ok(pairs.iter().map(|&[name, value]| (name.to_owned(), Some(value.to_owned()))).collect())
}

/// The approximate memory of a result, or of one of its rows.
pub fn bytes_of(value: &Datum) -> usize {
    let parts: &[Datum] = match value {
        Datum::Array(rows) => &rows.values[..],
        Datum::Record(fields) => &fields[..],
        _ => &[],
    };
    size_of::<Datum>() + value.payload_bytes() + parts.iter().map(bytes_of).sum::<usize>()
}

/// See the module.
#[derive(Default)]
pub(crate) struct CallLog {
    /// The last call that has suspended an expression. An expression whose call is replaced asks again.
    wanted: Option<SlotCall>,
    /// Results that no expression of the present attempt has taken.
    ready: VecDeque<(SlotCall, Datum)>,
    /// The newest results of calls with effects that expressions have taken.
    taken: VecDeque<(SlotCall, Datum)>,
    taken_bytes: usize,
    taken_count: u64,
    /// A retry needs results that were not kept.
    has_gap: bool,
}

impl CallLog {
    /// Returns the result of a call, or suspends the expression until the session has run it.
    pub fn call(&mut self, function: &str, args: &[Datum]) -> Result<Datum, DatumError> {
        if self.has_gap {
            let text =
                "cannot retry a statement that has used replication slots this much; use several statements";
            return Err(DatumError::ProgramLimitExceeded(text.into()));
        }
        let Some(call) = SlotCall::parse(function, args)? else { return Ok(Datum::Null) };
        let found = self.ready.iter().position(|(answered, _)| *answered == call);
        let Some((_, result)) = found.and_then(|at| self.ready.remove(at)) else {
            self.wanted = Some(call);
            return Err(DatumError::SlotCallWanted);
        };

        if call.has_effect() {
            self.keep(call, result.clone());
        }
        Ok(result)
    }

    fn keep(&mut self, call: SlotCall, result: Datum) {
        while (self.taken.len() >= KEPT_CALLS_MAX || self.taken_bytes > KEPT_BYTES_MAX)
            && let Some((_, oldest)) = self.taken.pop_front()
        {
            self.taken_bytes -= bytes_of(&oldest);
        }
        self.taken_bytes += bytes_of(&result);
        self.taken_count += 1;
        self.taken.push_back((call, result));
    }

    pub fn next_wanted(&mut self) -> Option<SlotCall> {
        self.wanted.take()
    }

    pub fn answer(&mut self, call: SlotCall, result: Datum) {
        self.ready.push_back((call, result));
    }

    pub fn mark(&self) -> u64 {
        self.taken_count
    }

    /// Offers the results that were taken since `mark` again.
    pub fn return_to(&mut self, mark: u64) {
        while self.taken_count > mark
            && let Some((call, result)) = self.taken.pop_back()
        {
            self.taken_bytes -= bytes_of(&result);
            self.taken_count -= 1;
            self.ready.push_front((call, result));
        }
        self.has_gap |= self.taken_count > mark;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(log: &mut CallLog) -> Result<Option<i64>, DatumError> {
        log.call(GET, &[Datum::text("s"), Datum::Null, Datum::Null]).map(|result| result.as_i64())
    }

    fn consume(log: &mut CallLog, result: i64) {
        assert_eq!(get(log), Err(DatumError::SlotCallWanted));
        let call = log.next_wanted().unwrap();
        log.answer(call, Datum::Int8(result));
        assert_eq!(get(log), Ok(Some(result)));
    }

    #[test]
    fn a_retry_gets_the_results_of_its_first_attempt_in_order() {
        let mut log = CallLog::default();
        consume(&mut log, 1);
        let mark = log.mark();
        consume(&mut log, 2);
        consume(&mut log, 3);

        for _ in 0..2 {
            log.return_to(mark);
            assert_eq!([get(&mut log), get(&mut log)], [Ok(Some(2)), Ok(Some(3))]);
        }
        consume(&mut log, 4);
    }

    #[test]
    fn a_retry_fails_if_a_result_was_not_kept() {
        let mut log = CallLog::default();
        (0..=KEPT_CALLS_MAX).for_each(|_| consume(&mut log, 1));
        log.return_to(0);
        assert!(matches!(get(&mut log), Err(DatumError::ProgramLimitExceeded(_))));
    }
}
