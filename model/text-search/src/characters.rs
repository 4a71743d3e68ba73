//! Classes of characters. They come from lists in `data/`, because those of the standard library change with the compiler.

use std::borrow::Cow;
use std::sync::LazyLock;

/// The characters that a database's `LC_CTYPE` knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Letters {
    #[default]
    Unicode,
    /// Any other character counts as a letter without a case.
    Ascii,
}

impl Letters {
    pub(crate) fn lower(self, text: &str) -> String {
        if self == Letters::Ascii || text.is_ascii() {
            return text.to_ascii_lowercase();
        }
        text.chars().map(lower_char).collect()
    }

    /// A text with the same byte positions, whose characters have in Unicode the classes that those of `text` have here.
    pub(crate) fn classified(self, text: &str) -> Cow<'_, str> {
        const LETTER_OF_LENGTH: [char; 3] = ['é', '\u{4E00}', '\u{20000}'];
        if self == Letters::Unicode || text.is_ascii() {
            return Cow::Borrowed(text);
        }
        Cow::Owned(
            text.chars().map(|c| if c.is_ascii() { c } else { LETTER_OF_LENGTH[c.len_utf8() - 2] }).collect(),
        )
    }
}

/// The first and the last code point of each run, ascending.
struct Class(Vec<(u32, u32)>);

static LETTERS: LazyLock<Class> = LazyLock::new(|| Class::of(include_str!("../data/letters.txt")));
static MARKS: LazyLock<Class> = LazyLock::new(|| Class::of(include_str!("../data/marks.txt")));

impl Class {
    fn of(list: &str) -> Class {
        let number = |digits| u32::from_str_radix(digits, 16).expect("the list has hexadecimal numbers");
        let runs = list.split_whitespace().map(|run| run.split_once('-').unwrap_or((run, run)));
        Class(runs.map(|(first, last)| (number(first), number(last))).collect())
    }

    fn contains(&self, c: char) -> bool {
        let at = self.0.partition_point(|(_, last)| *last < c as u32);
        self.0.get(at).is_some_and(|(first, _)| *first <= c as u32)
    }
}

/// The digits of other scripts count as letters.
pub(crate) fn is_letter(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_alphabetic() } else { LETTERS.contains(c) }
}

pub(crate) fn is_alphanumeric(c: char) -> bool {
    c.is_ascii_digit() || is_letter(c)
}

/// Whether it continues a word, though it is no letter: an accent, for example.
pub(crate) fn is_mark(c: char) -> bool {
    !c.is_ascii() && MARKS.contains(c)
}

/// Spaces that forbid a line break do not count.
pub(crate) fn is_space(c: char) -> bool {
    c.is_whitespace() && !matches!(c, '\u{85}' | '\u{A0}' | '\u{2007}' | '\u{202F}')
}

/// One character for one, whatever surrounds it.
pub(crate) fn lower_char(c: char) -> char {
    c.to_lowercase().next().unwrap_or(c)
}
