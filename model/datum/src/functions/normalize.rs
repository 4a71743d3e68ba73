//! Unicode's normal forms of text (manual 9.4).

use super::args::get;
use super::{f, optional};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T};
use icu_normalizer::{
    ComposingNormalizerBorrowed as Composing, DecomposingNormalizerBorrowed as Decomposing,
};
use std::borrow::Cow;

/// The normal form of a text may be so many times as long.
const GROWTH_MAX: usize = 11;
/// Bytes of the text at most.
const INPUT_BYTES_MAX: usize = super::text::TEXT_BYTES_MAX / GROWTH_MAX;

/// The first argument in the form that the second names, or else in NFC.
fn normal_form(args: &[Datum]) -> Result<Cow<'_, str>, DatumError> {
    let text: &str = get(args, 0)?;
    if text.len() > INPUT_BYTES_MAX {
        let what =
            format!("text of {} bytes exceeds the {INPUT_BYTES_MAX} that can be normalized", text.len());
        return Err(DatumError::ProgramLimitExceeded(what));
    }

    crate::budget::reserve(text.len() * GROWTH_MAX)?;
    let form = args.get(1).and_then(Datum::as_str).unwrap_or("NFC");
    Ok(match form.to_ascii_uppercase().as_str() {
        "NFC" => Composing::new_nfc().normalize(text),
        "NFKC" => Composing::new_nfkc().normalize(text),
        "NFD" => Decomposing::new_nfd().normalize(text),
        "NFKD" => Decomposing::new_nfkd().normalize(text),
        _ => return Err(DatumError::InvalidParameterValue(format!("invalid normalization form: {form}"))),
    })
}

fn normalize(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    normal_form(args).map(Datum::text)
}

fn is_normalized(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Bool(normal_form(args)? == get::<&str>(args, 0)?))
}

pub static FUNCTIONS: &[Function] = &[
    optional(1, f(4350, "normalize", &[T::TEXT, T::TEXT], T::TEXT, normalize)),
    optional(1, f(4351, "is_normalized", &[T::TEXT, T::TEXT], T::BOOL, is_normalized)),
];
