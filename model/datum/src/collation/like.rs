//! LIKE under a nondeterministic collation, where texts of different lengths can be equal.
//!
//! The wildcards split the pattern into literals, and each literal must equal a part of the text as a whole. Several parts may do,
//! so matching keeps the set of all positions in the text that the pattern so far can reach.

use super::order::with_collator;
use crate::DatumError;
use crate::pattern::like::ends_with_escape;
use std::iter::Peekable;
use std::str::Chars;

/// Matches with backslash as escape.
///
/// # Errors
/// `InvalidEscapeSequence` where the pattern ends with the escape character and matching gets there.
pub(super) fn matches(text: &str, pattern: &str, locale: &str) -> Result<bool, DatumError> {
    let boundaries = |from: usize| (from..=text.len()).filter(move |at| text.is_char_boundary(*at));
    let (mut pattern, mut reached) = (pattern.chars().peekable(), vec![0]);

    while let Some(first) = reached.first().copied()
        && pattern.peek().is_some()
    {
        if pattern.next_if_eq(&'%').is_some() {
            reached = boundaries(first).collect();
            continue;
        }

        // As in PostgreSQL, only `%` matches at the end of the text.
        reached.retain(|at| *at < text.len());
        if pattern.next_if_eq(&'_').is_some() {
            reached = reached.into_iter().filter_map(|at| boundaries(at + 1).next()).collect();
        } else if !reached.is_empty() {
            let literal = take_literal(&mut pattern)?;
            let mut ends = Vec::new();
            for end in boundaries(if pattern.peek().is_some() { first } else { text.len() }) {
                let starts = &reached[..reached.partition_point(|start| *start <= end)];
                crate::budget::spend(starts.len())?;
                with_collator(locale, |collator| {
                    let is_literal = |start: &usize| collator.compare(&text[*start..end], &literal).is_eq();
                    ends.extend(starts.iter().any(is_literal).then_some(end));
                })?;
                if !ends.is_empty() && pattern.peek() == Some(&'%') {
                    break;
                }
            }
            reached = ends;
        }
    }
    Ok(reached.last() == Some(&text.len()))
}

/// The pattern up to its next wildcard, without escape characters.
fn take_literal(pattern: &mut Peekable<Chars<'_>>) -> Result<String, DatumError> {
    let mut literal = String::new();
    while let Some(next) = pattern.next_if(|next| !matches!(next, '%' | '_')) {
        literal.push(if next == '\\' { pattern.next().ok_or_else(ends_with_escape)? } else { next });
    }
    Ok(literal)
}
