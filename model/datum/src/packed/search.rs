//! The types `tsvector` and `tsquery`. They are held in the packed forms of `text_search`, which are not their wire formats.

use crate::functions::args::{FromDatum, IntoDatum};
use crate::{Datum, DatumError, EvalContext, TypeId as T, budget};
use text_search::{Error, Host, Notice, Query, Vector, vector};

/// Lets the work of `text_search` count for the statement's budget, and tells the session's client its notices.
pub(crate) struct Caller<'a>(pub Option<&'a EvalContext>);

impl Host for Caller<'_> {
    fn spend(&self, steps: usize) -> Result<(), Error> {
        budget::spend(steps).map_err(|_| Error::Interrupted)
    }

    fn notice(&self, notice: Notice) {
        if let Some(session) = self.0.and_then(|ctx| ctx.session.as_ref()) {
            session.notice(notice.to_string());
        }
    }
}

impl From<Error> for DatumError {
    fn from(error: Error) -> DatumError {
        match error {
            Error::Syntax(text) => DatumError::SyntaxError(text),
            Error::TooLarge(text) => DatumError::ProgramLimitExceeded(text),
            Error::InvalidParameter(text) => DatumError::InvalidParameterValue(text),
            Error::NotAnInteger(text) => DatumError::invalid_text("integer", text),
            Error::Malformed(why) => DatumError::InvalidBinaryRepresentation {
                type_name: "tsvector or tsquery".to_owned(),
                why: why.to_owned(),
            },
            // The work has let go of its memory by now, so a budget that objects no more has lacked that.
            Error::Interrupted => budget::check(0).err().unwrap_or_else(|| DatumError::OutOfMemory {
                message: "out of memory in a function of text search".to_owned(),
                hint: "Give it a shorter text.",
            }),
        }
    }
}

pub(crate) fn vector_of(packed: Result<Vec<u8>, Error>) -> Result<Datum, DatumError> {
    Ok(Datum::Packed(T::TSVECTOR, packed?.into()))
}

impl<'a> FromDatum<'a> for Vector<'a> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        if let Datum::Packed(T::TSVECTOR, bytes) = datum { Vector::new(bytes) } else { None }
    }
}

impl FromDatum<'_> for Query {
    fn from_datum(datum: &Datum) -> Option<Self> {
        if let Datum::Packed(T::TSQUERY, bytes) = datum { Query::unpack(bytes).ok() } else { None }
    }
}

impl IntoDatum for Query {
    fn into_datum(self) -> Datum {
        Datum::Packed(T::TSQUERY, self.pack().into())
    }
}

pub(super) fn parse(ty: T, text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    match ty {
        T::TSVECTOR => vector_of(vector::parse(text, &Caller(Some(ctx)))),
        _ => Ok(Query::parse(text, &Caller(Some(ctx)))?.into_datum()),
    }
}

/// Whether stored bytes can be such a value. A vector is not read through for that.
pub(super) fn is_packed(ty: T, bytes: &[u8]) -> bool {
    if ty == T::TSVECTOR { Vector::new(bytes).is_some() } else { Query::unpack(bytes).is_ok() }
}

pub(super) fn write(out: &mut String, ty: T, bytes: &[u8]) {
    match ty {
        T::TSVECTOR => Vector::new(bytes).into_iter().for_each(|vector| vector.write(out)),
        _ => Query::unpack(bytes).into_iter().for_each(|query| query.write(out)),
    }
}

pub(crate) fn receive(ty: T, body: &[u8]) -> Result<Datum, DatumError> {
    match ty {
        T::TSVECTOR => vector_of(vector::receive(body)),
        _ => Ok(Query::receive(body)?.into_datum()),
    }
}

pub(crate) fn send(out: &mut Vec<u8>, ty: T, bytes: &[u8]) {
    match ty {
        T::TSVECTOR => Vector::new(bytes).into_iter().for_each(|vector| vector.send(out)),
        _ => Query::unpack(bytes).into_iter().for_each(|query| query.send(out)),
    }
}
