//! The results that release 0.10 gave for immutable functions which have been corrected since.
//!
//! Index entries, generated columns and validated checks rest on those results. The binder therefore calls these forms in the stored
//! expressions of earlier releases. No statement can name them.

use super::args::{eval, get};
use super::{by_oid, encode, f, string, text};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T};

/// A full last line of base64 has no line break.
static ENCODE: Function = f(
    1946,
    "encode_of_0_10",
    &[T::BYTEA, T::TEXT],
    T::TEXT,
    eval!(|bytes: &[u8], format: &str| encode::encode(bytes, format).map(|mut text| {
        if is_base64(format) && text.ends_with('\n') {
            text.pop();
        }
        text
    })),
);

/// The letters of all of Unicode are folded.
static PARSE_IDENT: Function =
    f(1268, "parse_ident_of_0_10", &[T::TEXT, T::BOOL], T::TEXT_ARRAY, parse_ident);

/// Some runs of consonants have other codes, or the same in another order.
static DAITCH_MOKOTOFF: Function =
    f(15_410, "daitch_mokotoff_of_0_10", &[T::TEXT], T::TEXT_ARRAY, daitch_mokotoff);

static ALL: [&Function; 3] = [&ENCODE, &PARSE_IDENT, &DAITCH_MOKOTOFF];

fn is_base64(format: &str) -> bool {
    format.eq_ignore_ascii_case("base64")
}

fn parse_ident(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    string::parse_ident(get(args, 0)?, args.len() < 2 || get(args, 1)?, text::lower)
}

/// The extension has both forms, and takes a second argument for the earlier one.
fn daitch_mokotoff(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let missing = || DatumError::Internal("the extension fuzzystrmatch is missing".to_owned());
    let current = current_form(&DAITCH_MOKOTOFF).ok_or_else(missing)?;
    (current.eval)(ctx, &[get::<&Datum>(args, 0)?.clone(), Datum::Bool(true)])
}

pub(super) fn by_name(name: &str) -> Option<&'static Function> {
    ALL.into_iter().find(|earlier| earlier.name == name)
}

/// The earlier form of a function, if a call may give other results with it. `last`: its last argument, if that is a constant.
pub fn earlier_form(function: &Function, last: Option<&Datum>) -> Option<&'static Function> {
    let is_unchanged =
        function.oid == ENCODE.oid && last.and_then(Datum::as_str).is_some_and(|format| !is_base64(format));
    ALL.into_iter().find(|earlier| earlier.oid == function.oid && !is_unchanged)
}

/// The function that an earlier form stands for.
pub fn current_form(function: &Function) -> Option<&'static Function> {
    let earlier = by_name(function.name)?;
    by_oid(earlier.oid)
        .or_else(|| crate::extensions::functions(earlier.name.trim_end_matches("_of_0_10")).next())
}

/// Whether SQL text may call a function that has an earlier form.
pub fn may_be_called_by(sql: &str) -> bool {
    let sql = sql.to_ascii_lowercase();
    sql.contains("parse_ident")
        || sql.contains("daitch_mokotoff")
        || sql.contains("encode") && sql.contains("base64")
}
