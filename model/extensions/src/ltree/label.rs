//! The labels of paths, and the patterns that match one label in `lquery` and `ltxtquery`.

use crate::members::detailed;
use datum::{DatumError, budget};
use std::fmt;

/// The most characters of a label.
const LABEL_CHARS_MAX: usize = 1000;
/// The most labels of a path, and the most levels of an `lquery`.
pub const LEVELS_MAX: usize = 65_535;

/// Letters and digits of any script count, but not superscripts, fractions and circled numbers.
pub fn is_label_char(character: char) -> bool {
    character.is_alphabetic()
        || matches!(character, '_' | '-')
        || (character.is_numeric() && !matches!(character, '\u{80}'..='\u{ff}' | '\u{2070}'..='\u{33ff}'))
}

/// Splits text after the characters that a label may have.
pub fn split_label(text: &str) -> (&str, &str) {
    text.split_at(text.find(|character| !is_label_char(character)).unwrap_or(text.len()))
}

/// The parts of a label between underscores.
pub fn words(label: &str) -> impl Iterator<Item = &str> {
    label.split('_').filter(|word| !word.is_empty())
}

/// Lower case, one character for each. Indexes store words in this form.
pub fn folded(text: &str) -> impl Iterator<Item = char> {
    text.chars().map(|character| character.to_lowercase().next().unwrap_or(character))
}

/// `what` is in the plural, as in "ltree labels".
pub fn check_level_count(what: &str, count: usize) -> Result<(), DatumError> {
    if count <= LEVELS_MAX {
        return Ok(());
    }
    Err(DatumError::ProgramLimitExceeded(format!(
        "number of {what} ({count}) exceeds the maximum allowed ({LEVELS_MAX})"
    )))
}

/// The text that is being parsed, for errors. Each method takes the part of it that has not been read.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    pub type_name: &'static str,
    pub text: &'a str,
}

impl Source<'_> {
    /// The number of the next character, from 1.
    pub fn position(self, rest: &str) -> usize {
        self.text[..self.text.len() - rest.len()].chars().count() + 1
    }

    pub fn unexpected(self, rest: &str) -> DatumError {
        let message = format!("{} syntax error", self.type_name);
        if rest.is_empty() {
            return detailed(*b"42601", message, "Unexpected end of input.");
        }
        DatumError::SyntaxError(format!("{message} at character {}", self.position(rest)))
    }

    /// Checks the length of a label that `rest` follows.
    pub fn check_label(self, label: &str, rest: &str) -> Result<(), DatumError> {
        let length = label.chars().count();
        if (1..=LABEL_CHARS_MAX).contains(&length) {
            return Ok(());
        }

        let at = self.position(rest);
        Err(if length == 0 {
            let message = format!("{} syntax error at character {at}", self.type_name);
            detailed(*b"42601", message, "Empty labels are not allowed.")
        } else {
            let detail =
                format!("Label length is {length}, must be at most {LABEL_CHARS_MAX}, at character {at}.");
            detailed(*b"42622", "label string is too long", detail)
        })
    }
}

/// A label with modifiers.
pub struct LabelPattern<'a> {
    pub text: &'a str,
    /// `%`: each of its words must match some word of the label.
    pub by_words: bool,
    /// `@`
    pub ignores_case: bool,
    /// `*`
    pub is_prefix: bool,
}

impl<'a> LabelPattern<'a> {
    /// Reads the label and modifiers at the start of `text`, both of which may be empty, and returns the rest too.
    pub fn split(text: &'a str) -> (LabelPattern<'a>, &'a str) {
        let (label, after) = split_label(text);
        let rest = after.trim_start_matches(['%', '@', '*']);
        let has = |modifier: char| after[..after.len() - rest.len()].contains(modifier);
        (LabelPattern { text: label, by_words: has('%'), ignores_case: has('@'), is_prefix: has('*') }, rest)
    }

    /// Whether it matches only its own text.
    pub fn is_exact(&self) -> bool {
        !(self.by_words || self.ignores_case || self.is_prefix)
    }

    pub fn matches(&self, label: &str) -> Result<bool, DatumError> {
        budget::spend(1 + label.len() * if self.by_words { self.text.len() } else { 1 })?;
        Ok(if self.by_words {
            words(self.text).all(|wanted| words(label).any(|word| self.matches_text(wanted, word)))
        } else {
            self.matches_text(self.text, label)
        })
    }

    fn matches_text(&self, wanted: &str, text: &str) -> bool {
        if !self.ignores_case {
            return if self.is_prefix { text.starts_with(wanted) } else { text == wanted };
        }
        let mut characters = folded(text);
        folded(wanted).all(|own| characters.next() == Some(own))
            && (self.is_prefix || characters.next().is_none())
    }
}

impl fmt::Display for LabelPattern<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text)?;
        let modifiers = [(self.by_words, "%"), (self.ignores_case, "@"), (self.is_prefix, "*")];
        modifiers.into_iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, sign)| f.write_str(sign))
    }
}
