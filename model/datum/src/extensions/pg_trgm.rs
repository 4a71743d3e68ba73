//! The extension pg_trgm: how similar two texts are, by their trigrams. `inverted` has its operator classes.

use crate::function::{Function, Operator};
use crate::functions::args::{eval, get, session};
use crate::functions::fv;
use crate::functions::search::rows::{f, fs, op, ops};
use crate::packed::search::Caller;
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};
use text_search::trigram::{self, Bounds};

pub const NAME: &str = "pg_trgm";

/// A way to compare two texts.
#[derive(Clone, Copy)]
pub(crate) enum Measure {
    Whole,
    /// The first text with a part of the second.
    Word,
    StrictWord,
}

impl Measure {
    fn setting(self) -> &'static str {
        match self {
            Measure::Whole => "pg_trgm.similarity_threshold",
            Measure::Word => "pg_trgm.word_similarity_threshold",
            Measure::StrictWord => "pg_trgm.strict_word_similarity_threshold",
        }
    }

    pub fn threshold(self, ctx: &EvalContext) -> Result<f64, DatumError> {
        let number = session(ctx)?.setting(self.setting()).and_then(|text| text.parse().ok());
        number.ok_or_else(|| DatumError::Internal(format!("{} is no number", self.setting())))
    }

    fn of(self, a: &str, b: &str) -> Result<f32, DatumError> {
        Ok(match self {
            Measure::Whole => trigram::similarity(a, b, &Caller(None))?,
            Measure::Word => trigram::word_similarity(a, b, Bounds::Anywhere, &Caller(None))?,
            Measure::StrictWord => trigram::word_similarity(a, b, Bounds::WholeWords, &Caller(None))?,
        })
    }
}

/// `$first` and `$second`: which arguments are the first text and the second.
macro_rules! by {
    (similarity $measure:ident) => {
        eval!(|a: &str, b: &str| Measure::$measure.of(a, b))
    };
    (distance $measure:ident $first:literal $second:literal) => {
        |_, args| Ok(Datum::Float4(1.0 - Measure::$measure.of(get(args, $first)?, get(args, $second)?)?))
    };
    (test $measure:ident $first:literal $second:literal) => {
        |ctx, args| {
            let similarity = Measure::$measure.of(get(args, $first)?, get(args, $second)?)?;
            Ok(Datum::Bool(f64::from(similarity) >= Measure::$measure.threshold(ctx)?))
        }
    };
}

fn show(text: &str) -> Result<Datum, DatumError> {
    let trigrams = trigram::of_text(text, &Caller(None))?;
    Ok(Datum::array(T::TEXT, trigrams.iter().map(|one| Datum::text(one.to_string())).collect()))
}

fn set_limit(ctx: &EvalContext, limit: f32) -> Result<f32, DatumError> {
    session(ctx)?.set_config(Measure::Whole.setting(), Some(&limit.to_string()), false).map(|_| limit)
}

/// The words of a text under `LC_CTYPE` C, where every character outside ASCII ends a word.
pub(crate) fn ascii_words(text: &str) -> String {
    text.chars().map(|c| if c.is_ascii() { c } else { ' ' }).collect()
}

/// As `ascii_words`, for a text or an array of texts.
pub(crate) fn with_ascii_words(value: &Datum) -> Datum {
    match value {
        Datum::Text(text) if !text.is_ascii() => Datum::text(ascii_words(text)),
        Datum::Array(array) => {
            array.with_values(array.element, array.values.iter().map(with_ascii_words).collect()).into()
        }
        _ => value.clone(),
    }
}

const TEXTS: [T; 2] = [T::TEXT; 2];

/// Their OIDs are of those that PostgreSQL keeps free.
pub const FUNCTIONS: &[Function] = &[
    f(9700, "show_trgm", &[T::TEXT], T::TEXT_ARRAY, eval!(|text: &str| show(text))),
    fs(
        9701,
        "show_limit",
        &[],
        T::FLOAT4,
        eval!(ctx, || Measure::Whole.threshold(ctx).map(|limit| limit as f32)),
    ),
    fv(9702, "set_limit", &[T::FLOAT4], T::FLOAT4, eval!(ctx, |limit: f32| set_limit(ctx, limit)))
        .since(Release::V0_9),
    f(9703, "similarity", &TEXTS, T::FLOAT4, by!(similarity Whole)),
    f(9704, "word_similarity", &TEXTS, T::FLOAT4, by!(similarity Word)),
    f(9705, "strict_word_similarity", &TEXTS, T::FLOAT4, by!(similarity StrictWord)),
    fs(9710, "similarity_op", &TEXTS, T::BOOL, by!(test Whole 0 1)),
    fs(9711, "word_similarity_op", &TEXTS, T::BOOL, by!(test Word 0 1)),
    fs(9712, "word_similarity_commutator_op", &TEXTS, T::BOOL, by!(test Word 1 0)),
    fs(9713, "strict_word_similarity_op", &TEXTS, T::BOOL, by!(test StrictWord 0 1)),
    fs(9714, "strict_word_similarity_commutator_op", &TEXTS, T::BOOL, by!(test StrictWord 1 0)),
    f(9715, "similarity_dist", &TEXTS, T::FLOAT4, by!(distance Whole 0 1)),
    f(9716, "word_similarity_dist_op", &TEXTS, T::FLOAT4, by!(distance Word 0 1)),
    f(9717, "word_similarity_dist_commutator_op", &TEXTS, T::FLOAT4, by!(distance Word 1 0)),
    f(9718, "strict_word_similarity_dist_op", &TEXTS, T::FLOAT4, by!(distance StrictWord 0 1)),
    f(9719, "strict_word_similarity_dist_commutator_op", &TEXTS, T::FLOAT4, by!(distance StrictWord 1 0)),
];

/// Each has the OID of its function.
pub const OPERATORS: &[Operator] = &[
    ops(9710, "%", TEXTS, by!(test Whole 0 1)),
    ops(9711, "<%", TEXTS, by!(test Word 0 1)),
    ops(9712, "%>", TEXTS, by!(test Word 1 0)),
    ops(9713, "<<%", TEXTS, by!(test StrictWord 0 1)),
    ops(9714, "%>>", TEXTS, by!(test StrictWord 1 0)),
    op(9715, "<->", TEXTS, T::FLOAT4, by!(distance Whole 0 1)),
    op(9716, "<<->", TEXTS, T::FLOAT4, by!(distance Word 0 1)),
    op(9717, "<->>", TEXTS, T::FLOAT4, by!(distance Word 1 0)),
    op(9718, "<<<->", TEXTS, T::FLOAT4, by!(distance StrictWord 0 1)),
    op(9719, "<->>>", TEXTS, T::FLOAT4, by!(distance StrictWord 1 0)),
];
