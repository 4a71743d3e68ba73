//! Evaluates `JSON_EXISTS`, `JSON_VALUE` and `JSON_QUERY`: runs a path, and converts its items to the RETURNING type.

use super::JsonPath;
use super::item::Item;
use super::run::Query;
use crate::datetime::{self, DAY_MICROS, SECOND_MICROS};
use crate::format::parse::standard::{Moment, Parts};
use crate::json::convert::to_jsonb;
use crate::json::error::Condition;
use crate::json::part::Part;
use crate::json::{Kind, populate};
use crate::jsonb::{Jsonb, Node, build};
use crate::text_format::number_forms::input_in;
use crate::{Datum, DatumError, EvalContext, PostgresVersion, SqlType, Timetz, TypeId};

/// The way in which a query function turns items into its result. Plans contain the numbers, so they must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Exists = 0,
    Value = 1,
    Query = 2,
    /// `JSON_QUERY(... OMIT QUOTES)`
    Unquoted = 3,
    /// `JSON_QUERY(... WITH WRAPPER)`
    Wrapped = 4,
    /// `JSON_QUERY(... WITH CONDITIONAL WRAPPER)`
    WrappedIfSeveral = 5,
}

/// The clauses of a call that are no expressions. They are passed as one integer argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    pub operation: Operation,
    /// `ERROR ON EMPTY`
    pub raises_on_empty: bool,
    /// `ERROR ON ERROR`
    pub raises_on_error: bool,
}

impl Options {
    pub fn encode(self) -> i32 {
        (self.operation as i32) << 2 | i32::from(self.raises_on_empty) << 1 | i32::from(self.raises_on_error)
    }

    pub(crate) fn decode(code: i32) -> Result<Options, DatumError> {
        use Operation as O;
        let all = [O::Exists, O::Value, O::Query, O::Unquoted, O::Wrapped, O::WrappedIfSeveral];
        let operation = all.into_iter().find(|operation| *operation as i32 == code >> 2);
        let operation =
            operation.ok_or_else(|| DatumError::Internal(format!("unknown SQL/JSON options {code}")))?;
        Ok(Options { operation, raises_on_empty: code & 2 != 0, raises_on_error: code & 1 != 0 })
    }
}

/// One call of a query function, whose document and path are not NULL.
pub(crate) struct SqlQuery<'a> {
    pub document: Node<'a>,
    pub path: &'a JsonPath,
    pub options: Options,
    pub returning: SqlType,
    /// The names and values of PASSING, alternating.
    pub passing: &'a [Datum],
    /// The column of JSON_TABLE that it computes, for messages.
    pub column: Option<&'a str>,
    pub ctx: &'a EvalContext,
}

pub(crate) enum Outcome {
    Value(Datum),
    /// The ON EMPTY clause gives the result.
    Empty,
    /// The ON ERROR clause gives the result.
    Error,
}

impl Outcome {
    /// `(is_empty, is_error, value)`
    pub fn into_fields(self) -> [Datum; 3] {
        let (is_empty, is_error, value) = match self {
            Outcome::Value(value) => (false, false, value),
            Outcome::Empty => (true, false, Datum::Null),
            Outcome::Error => (false, true, Datum::Null),
        };
        [Datum::Bool(is_empty), Datum::Bool(is_error), value]
    }
}

impl SqlQuery<'_> {
    /// # Errors
    /// The errors that the options ask for, and those that no clause catches, such as an unknown variable.
    pub fn run(&self) -> Result<Outcome, DatumError> {
        self.with_query(|query| {
            let converted = if self.options.operation == Operation::Exists {
                query.exists()?.map(|exists| self.truth(exists))
            } else {
                match query.sequence()? {
                    Some(items) if items.is_empty() => return self.empty(),
                    items => items.map(|items| self.result(items)),
                }
            };

            match converted {
                None => Ok(Outcome::Error),
                Some(Err(error)) if !self.options.raises_on_error && error.is_about_input() => {
                    Ok(Outcome::Error)
                }
                Some(result) => result.map(Outcome::Value),
            }
        })
    }

    /// The items of a row pattern of JSON_TABLE. There are none after an error that was suppressed.
    pub fn items(&self) -> Result<Vec<Jsonb>, DatumError> {
        self.with_query(|query| {
            let items = query.sequence()?.unwrap_or_default();
            crate::json::error::check_size(items.iter().map(Item::size).sum())?;
            Ok(items.into_iter().map(Item::into_jsonb).collect())
        })
    }

    fn with_query<T>(&self, run: impl FnOnce(&Query<'_>) -> Result<T, DatumError>) -> Result<T, DatumError> {
        let (mut values, mut moments) = (Vec::new(), Vec::new());
        for pair in self.passing.chunks_exact(2) {
            let name = pair[0].as_str().unwrap_or_default();
            match moment_of(&pair[1]) {
                Some(moment) => moments.push((name, moment)),
                None => values.push((name, to_jsonb(self.ctx, &pair[1])?)),
            }
        }

        // The first variable of a name counts, and an object keeps the last.
        let variables = build::object(values.iter().rev().map(|(name, value)| (*name, value.root())))?;
        let query = Query {
            path: self.path,
            document: self.document,
            variables: Some(variables.root()),
            moments: &moments,
            is_silent: !self.options.raises_on_error,
            session: Some(self.ctx),
        };
        run(&query)
    }

    fn empty(&self) -> Result<Outcome, DatumError> {
        if !self.options.raises_on_empty {
            return Ok(Outcome::Empty);
        }
        let column = self.column.map(|name| format!(" of column \"{name}\"")).unwrap_or_default();
        Err(DatumError::raised(*b"22035", format!("no SQL/JSON item found for specified path{column}")))
    }

    /// An EXISTS column of JSON_TABLE may have any type.
    fn truth(&self, exists: bool) -> Result<Datum, DatumError> {
        match self.returning.id {
            TypeId::BOOL => Ok(Datum::Bool(exists)),
            TypeId::INT4 => Ok(Datum::Int4(i32::from(exists))),
            _ => self.input(if exists { "true" } else { "false" }),
        }
    }

    fn result(&self, items: Vec<Item<'_>>) -> Result<Datum, DatumError> {
        let must_return = |function: &str, what: &str| {
            let place =
                self.column.map_or_else(|| format!("in {function}"), |name| format!("for column \"{name}\""));
            format!("JSON path expression {place} must return single {what}")
        };
        let no_scalar = |code: [u8; 5]| DatumError::raised(code, must_return("JSON_VALUE", "scalar item"));

        match (self.options.operation, &items[..]) {
            (Operation::Value, [only]) if only.is_container() => Err(no_scalar(*b"2203F")),
            (Operation::Value, [only]) => self.scalar(only),
            (Operation::Value, _) => Err(no_scalar(*b"22034")),
            (Operation::Wrapped, _) | (Operation::WrappedIfSeveral, [_, _, ..]) => {
                crate::json::error::check_size(items.iter().map(Item::size).sum())?;
                let elements: Vec<Jsonb> = items.into_iter().map(Item::into_jsonb).collect();
                self.document(build::array(elements.iter().map(Jsonb::root))?)
            }
            (_, [only]) => self.document(only.clone().into_jsonb()),
            _ => {
                let hint = "Use the WITH WRAPPER clause to wrap SQL/JSON items into an array.";
                let raised = crate::error::Raised {
                    code: *b"22034",
                    message: must_return("JSON_QUERY", "item when no wrapper is requested"),
                    hint: Some(hint.to_owned()),
                    ..Default::default()
                };
                Err(DatumError::Raised(Box::new(raised)))
            }
        }
    }

    /// Converts the item of `JSON_VALUE` through its text as an SQL value.
    fn scalar(&self, item: &Item<'_>) -> Result<Datum, DatumError> {
        if item.is(Kind::Null) {
            return Ok(Datum::Null);
        }
        if matches!(self.returning.id, TypeId::JSON | TypeId::JSONB) {
            return self.document(item.clone().into_jsonb());
        }

        match (item, item.node()) {
            (Item::Moment(moment), _) => {
                let value = datum_of(*moment);
                self.input(&crate::text_format::output(&value, value.natural_type(), self.ctx))
            }
            (_, Some(node)) => match node.as_bool() {
                Some(truth) => self.input(if truth { "t" } else { "f" }),
                None => self.input(&Part::Jsonb(node).text()?.unwrap_or_default()),
            },
            (_, None) => Ok(Datum::Null),
        }
    }

    /// Converts the result of `JSON_QUERY`.
    fn document(&self, document: Jsonb) -> Result<Datum, DatumError> {
        let (ty, node) = (self.returning, document.root());
        match node.as_str() {
            Some(string) if self.options.operation == Operation::Unquoted => self.input(string),
            _ if ty.id == TypeId::JSONB => Ok(Datum::Jsonb(document)),
            _ if ty.id.is_composite() => self
                .ctx
                .enums
                .composite(ty.id)?
                .populate(self.ctx, &Datum::Null, Part::Jsonb(node))
                .map(Datum::Record),
            _ if ty.id.element().is_none() => self.input(&node.printed()?),
            _ if node.kind() == Kind::Array => populate::field(self.ctx, "", ty, Part::Jsonb(node)),
            _ => Err(Condition::InvalidTextRepresentation.error("expected JSON array").into()),
        }
    }

    fn input(&self, text: &str) -> Result<Datum, DatumError> {
        input_in(PostgresVersion::V18, self.returning, text, self.ctx)
    }
}

/// A finite date or time stays one within a path, so that it can be compared with the result of `.datetime()`.
fn moment_of(value: &Datum) -> Option<Moment> {
    let (parts, local, offset) = match *value {
        Datum::Date(days) => (Parts::Date, i64::from(days).checked_mul(DAY_MICROS)?, None),
        Datum::Time(micros) => (Parts::Time, micros, None),
        Datum::Timetz(Timetz { micros, offset }) => (Parts::Time, micros, Some(offset)),
        Datum::Timestamp(micros) => (Parts::DateAndTime, micros, None),
        Datum::Timestamptz(micros) => (Parts::DateAndTime, micros, Some(0)),
        _ => return None,
    };
    (datetime::TIMESTAMP_MIN..datetime::TIMESTAMP_END).contains(&local).then_some(Moment {
        parts,
        local: local.into(),
        offset,
    })
}

fn datum_of(moment: Moment) -> Datum {
    let local = moment.micros();
    match (moment.parts, moment.offset) {
        (Parts::Date, _) => Datum::Date(moment.days()),
        (Parts::Time, None) => Datum::Time(local),
        (Parts::Time, Some(offset)) => Datum::Timetz(Timetz { micros: local, offset }),
        (Parts::DateAndTime, None) => Datum::Timestamp(local),
        (Parts::DateAndTime, Some(offset)) => Datum::Timestamptz(local - i64::from(offset) * SECOND_MICROS),
    }
}
