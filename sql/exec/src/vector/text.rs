//! Kernels over text that borrow their results from the column: LIKE, `substring`, and char(n) without its padding.

use super::values::{Values, Vector, all_of};
use datum::functions::text;
use datum::pattern::like;

/// The text of a char(n) as it is compared.
#[inline]
pub(crate) fn unpadded(text: &str) -> &str {
    let mut bytes = text.as_bytes();
    while let Some((rest, b"        ")) = bytes.split_last_chunk() {
        bytes = rest;
    }
    while let [rest @ .., b' '] = bytes {
        bytes = rest;
    }
    &text[..bytes.len()]
}

pub(super) fn unpad<'a>(arg: &Vector<'a>) -> Option<Vector<'a>> {
    let Values::Text(texts) = &arg.values else { return None };
    let values = Values::Text(texts.iter().map(|text| unpadded(text)).collect());
    Some(Vector { values, nulls: arg.nulls.clone() })
}

/// `substring` with a start and a count that are the same for all rows.
pub(super) fn substring<'a>(arg: &Vector<'a>, bounds: &[Vector<'_>]) -> Option<Vector<'a>> {
    let constant = |bound: &Vector<'_>| match &bound.values {
        Values::Int(_, values) if values.len() == 1 && !bound.is_null(0) => i32::try_from(values[0]).ok(),
        _ => None,
    };
    let (start, count) = match bounds {
        [start] => (constant(start)?, None),
        [start, count] => (constant(start)?, Some(constant(count)?)),
        _ => return None,
    };

    let Values::Text(texts) = &arg.values else { return None };
    let parts = texts.iter().map(|whole| text::substring(whole, start, count).ok());
    Some(Vector { values: Values::Text(all_of(parts, arg.nulls.as_deref())?), nulls: arg.nulls.clone() })
}

/// Whether matching one pattern for all rows gives `wanted`: LIKE or NOT LIKE.
pub(super) fn like<'a>(arg: &Vector<'_>, pattern: &Vector<'_>, wanted: bool) -> Option<Vector<'a>> {
    let (texts, patterns) = (arg.texts()?, pattern.texts().filter(|_| !pattern.is_null(0))?);
    let &[pattern] = patterns.as_ref() else { return None };

    let parts: Vec<&str> = pattern.split('%').collect();
    let results = match parts.as_slice() {
        [first, middle @ .., last] if !pattern.contains(['_', '\\']) => {
            texts.iter().map(|text| has_parts(text, first, middle, last) == wanted).collect()
        }
        _ => {
            let matches = |text: &&str| like::matches(text.as_bytes(), pattern.as_bytes(), true).ok();
            all_of(texts.iter().map(|text| Some(matches(text)? == wanted)), arg.nulls.as_deref())?
        }
    };
    Some(Vector { values: Values::Bool(results), nulls: arg.nulls.clone() })
}

/// Whether a text begins with `first`, ends with `last`, and has `middle` between them in that order.
fn has_parts(text: &str, first: &str, middle: &[&str], last: &str) -> bool {
    let between = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    let Some(between) = between else { return false };

    // `contains` is much quicker than `find` for short patterns, and most texts fail here.
    if !middle.iter().all(|part| between.contains(part)) {
        return false;
    }
    middle.len() < 2 || middle.iter().try_fold(between, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}
