//! The terms of paths in inverted indexes.
//!
//! A path has one term for itself, so its descendants are a range of terms and its ancestors a list. It has another for each word of
//! its labels, in lower case. These serve patterns with any modifiers at any level.

use super::condition::{Condition, paths};
use super::label::{LabelPattern, folded, words};
use super::lquery::{Level, Lquery};
use super::path::{END, Path};
use datum::terms::{Group, Groups, Term, all_of, any_of};
use datum::{Datum, DatumError, budget};

const PATH_TAG: u8 = b'P';
const WORD_TAG: u8 = b'W';
/// A term holds only so much of a path, so that the terms of all its ancestors take linear space.
const PATH_BYTES_MAX: usize = 254;
/// The memory for a term in a group, beside its text.
const TERM_BYTES: usize = 128;

fn path_term(path: Path<'_>) -> Term {
    let bytes = path.0.as_bytes();
    [&[PATH_TAG], &bytes[..bytes.len().min(PATH_BYTES_MAX)]].concat()
}

fn word_term(word: &str) -> Term {
    std::iter::once(char::from(WORD_TAG)).chain(folded(word)).collect::<String>().into_bytes()
}

pub fn terms(value: &Datum) -> Result<Vec<Term>, DatumError> {
    let mut terms = Vec::new();
    for path in paths(value)? {
        terms.push(path_term(path));
        for word in path.labels().flat_map(words) {
            budget::reserve(TERM_BYTES + word.len())?;
            terms.push(word_term(word));
        }
    }
    Ok(terms)
}

pub fn search(operator: &str, operand: &Datum) -> Result<Groups, DatumError> {
    budget::reserve(operand.extent().payload_bytes * TERM_BYTES)?;
    match operator {
        "=" => Ok(all_of(paths(operand)?.into_iter().map(path_term))),
        "<" | "<=" | ">" | ">=" => {
            let range = |bound: Term| match operator {
                "<" | "<=" => Group::between(vec![PATH_TAG], bound),
                _ => Group::between(bound, vec![PATH_TAG]),
            };
            Ok(paths(operand)?.into_iter().map(path_term).map(range).collect())
        }
        _ => match Condition::of(operator, operand)? {
            Condition::AncestorOf(path) => {
                let mut terms: Vec<Term> = path.ancestors().map(path_term).collect();
                terms.dedup();
                Ok(vec![Group::any(terms)])
            }
            Condition::DescendantOf(path) => Ok(vec![beginning_with(path_term(path))]),
            Condition::Patterns(patterns) => Ok(any_of(patterns.iter().map(search_pattern).collect())),
            Condition::Labels(query) => query.search(search_label),
        },
    }
}

fn beginning_with(term: Term) -> Group {
    Group::between(term.clone(), term)
}

/// A matching label has each word of the pattern, or one that begins with it.
fn search_label(pattern: &LabelPattern<'_>) -> Groups {
    let count = words(pattern.text).count();
    let group = |(at, word): (usize, &str)| {
        if pattern.is_prefix && (pattern.by_words || at + 1 == count) {
            beginning_with(word_term(word))
        } else {
            Group::any(vec![word_term(word)])
        }
    };
    words(pattern.text).enumerate().map(group).collect()
}

/// The label of a level that matches exactly one.
fn fixed_label<'a>(level: &Level<'a>) -> Option<&'a str> {
    match &level.variants[..] {
        [only] if only.is_exact() && !level.is_negated && level.bounds() == (1, 1) => Some(only.text),
        _ => None,
    }
}

/// The fixed labels at the start name an ancestor. Each later level that must occur adds its words.
fn search_pattern(pattern: &Lquery<'_>) -> Groups {
    let fixed: Vec<&str> = pattern.0.iter().map_while(fixed_label).collect();
    let ancestor: String = fixed.iter().flat_map(|label| label.chars().chain([END])).collect();
    let term = path_term(Path(&ancestor));

    let mut groups = match fixed.len() {
        0 => Groups::new(),
        count if count == pattern.0.len() => all_of([term]),
        _ => vec![beginning_with(term)],
    };
    for level in pattern.0[fixed.len()..].iter().filter(|level| !level.is_negated && level.bounds().0 > 0) {
        groups.extend(any_of(level.variants.iter().map(search_label).collect()));
    }
    groups
}
