//! Patterns under a collation such as `"C"`, in which only the characters of ASCII have a class or a case.
//!
//! No value carries a collation, and dozens of functions take a pattern. So the binder marks the pattern itself, with a first
//! character that Unicode reserves for a program's internal use.

use crate::Datum;
use std::sync::Arc;

pub(super) const MARK: char = '\u{fdd0}';

/// Marks a pattern, or each of an array.
pub(crate) fn marked(pattern: &Datum) -> Datum {
    match pattern {
        Datum::Text(text) => Datum::text(format!("{MARK}{text}")),
        Datum::Array(array) => Datum::Array(Arc::new(
            array.with_values(array.element, array.values.iter().map(marked).collect()),
        )),
        other => other.clone(),
    }
}

/// Gives the pattern without its mark, and whether it had one.
pub fn unmarked(pattern: &str) -> (&str, bool) {
    (pattern.trim_start_matches(MARK), pattern.starts_with(MARK))
}

/// Whether the mark may change what a case-sensitive regular expression matches: it may name a class, a word's edge or an option.
pub fn is_affected(pattern: &str) -> bool {
    let has_escape = pattern.split('\\').skip(1).any(|rest| rest.starts_with(|c| "sSwWmMyY".contains(c)));
    has_escape || pattern.contains("[:") || pattern.starts_with("(?") || pattern.starts_with("***")
}
