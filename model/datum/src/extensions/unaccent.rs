//! The extension unaccent: a dictionary that takes accents from letters, and a function that applies it to a whole text.

use crate::function::Function;
use crate::functions::args::{Oid, eval};
use crate::functions::search::UNACCENT_DICTIONARY;
use crate::functions::search::rows::fs;
use crate::functions::search::texts::apply_dictionary;
use crate::{DatumError, EvalContext, TypeId as T};
use text_search::{Letters, Outcome};

pub const NAME: &str = "unaccent";

fn unaccent(ctx: &EvalContext, dictionary: u32, text: &str) -> Result<String, DatumError> {
    match apply_dictionary(ctx.enums.dictionary(dictionary)?, Letters::Unicode, text)? {
        Outcome::Filtered(plain) | Outcome::Lexeme(plain) => Ok(plain),
        Outcome::Unknown | Outcome::StopWord => Ok(text.to_owned()),
    }
}

/// They are stable, as in PostgreSQL, so that what is defined here can be restored there.
pub const FUNCTIONS: &[Function] = &[
    fs(
        9720,
        "unaccent",
        &[T::TEXT],
        T::TEXT,
        eval!(ctx, |text: &str| unaccent(ctx, UNACCENT_DICTIONARY, text)),
    ),
    fs(
        9721,
        "unaccent",
        &[T::REGDICTIONARY, T::TEXT],
        T::TEXT,
        eval!(ctx, |dictionary: Oid, text: &str| unaccent(ctx, dictionary.0, text)),
    ),
];
