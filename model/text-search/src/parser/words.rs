//! Words, with hyphens and without, and numbers. Each function gives the end of what it has recognised.

use super::kind::Kind;
use super::text::Text;
use crate::characters::{is_alphanumeric, is_letter, is_mark};

/// What a word consists of. Each includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Script {
    Ascii,
    Letters,
    Digits,
}

impl Script {
    pub fn word(self) -> Kind {
        [Kind::AsciiWord, Kind::Word, Kind::NumWord][self as usize]
    }

    pub fn compound(self) -> Kind {
        [Kind::AsciiCompound, Kind::Compound, Kind::NumCompound][self as usize]
    }

    pub fn part(self) -> Kind {
        [Kind::AsciiPart, Kind::Part, Kind::NumPart][self as usize]
    }
}

pub(super) fn is_in_word(c: char) -> bool {
    is_alphanumeric(c) || is_mark(c)
}

pub(super) fn word(text: Text<'_>, start: usize) -> (Script, usize) {
    let end = text.skip(start, is_in_word);
    let word = &text.0[start..end];
    let script = match word.bytes().any(|byte| byte.is_ascii_digit()) {
        true => Script::Digits,
        false if word.is_ascii() => Script::Ascii,
        false => Script::Letters,
    };
    (script, end)
}

/// A part of a hyphenated word. Digits alone are none.
pub(super) fn part(text: Text<'_>, start: usize) -> Option<(Script, usize)> {
    let is_part = match text.digits(start) {
        Some(end) => text.has(end, is_in_word),
        None => text.has(start, is_letter),
    };
    is_part.then(|| word(text, start))
}

/// The hyphenated word of which the first part has been read.
pub(super) fn compound(text: Text<'_>, (mut script, first_end): (Script, usize)) -> Option<(Kind, usize)> {
    let mut end = first_end;
    while let Some((own, next)) = text.after(end, b'-').and_then(|start| part(text, start)) {
        (script, end) = (script.max(own), next);
    }
    (end > first_end).then_some((script.compound(), end))
}

fn fraction(text: Text<'_>, at: usize) -> Option<usize> {
    text.digits(text.after(at, b'.')?)
}

fn exponent(text: Text<'_>, at: usize) -> Option<usize> {
    let sign = text.after(at, b'e').or(text.after(at, b'E'))?;
    text.digits(sign + usize::from(matches!(text.byte(sign), b'+' | b'-')))
}

/// What makes more than an integer of the digits that end here.
pub(super) fn number(text: Text<'_>, digits_end: usize) -> Option<(Kind, usize)> {
    let Some(end) = fraction(text, digits_end) else {
        return exponent(text, digits_end).map(|end| (Kind::Scientific, end));
    };
    let version = std::iter::successors(fraction(text, end), |end| fraction(text, *end)).last();
    let longer = version.map(|end| (Kind::Version, end));
    longer.or_else(|| exponent(text, end).map(|end| (Kind::Scientific, end))).or(Some((Kind::Decimal, end)))
}

/// A number that begins with a sign.
pub(super) fn signed(text: Text<'_>, start: usize) -> Option<(Kind, usize)> {
    let end = text.digits(start + 1)?;
    Some(match number(text, end) {
        // A version has no sign.
        Some((Kind::Version, _)) => (Kind::Blank, start + 1),
        other => other.unwrap_or((Kind::Signed, end)),
    })
}
