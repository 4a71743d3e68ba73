//! Tags, comments and entities of XML and HTML.

use super::text::Text;
use crate::characters::{is_alphanumeric, is_space};

/// What has been seen of the markup of one text.
#[derive(Default)]
pub(super) struct Markup {
    /// Within `script` and `style` everything but tags is blank.
    pub hides_text: bool,
    /// No later comment ends either, so none is read again.
    has_open_comment: bool,
}

fn begins_name(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || matches!(byte, b':' | b'_')
}

fn is_in_name(c: char) -> bool {
    is_alphanumeric(c) || matches!(c, ':' | '_' | '.' | '-')
}

impl Markup {
    /// The end of the tag or the comment that begins with the `<` here.
    pub fn tag(&mut self, text: Text<'_>, start: usize) -> Option<usize> {
        let name = match [1, 2, 3].map(|ahead| text.byte(start + ahead)) {
            [b'!', b'-', b'-'] => return self.comment(text, start + 4),
            [b'!', b'D' | b'd', _] | [b'?', b'x', _] => return attributes(text, start + 3),
            [b'/', first, _] if first.is_ascii_alphabetic() => start + 2,
            [first, ..] if begins_name(first) => start + 1,
            _ => return None,
        };

        let end = text.skip(name, is_in_name);
        match text.char(end)? {
            '/' => text.after(end + 1, b'>'),
            c if c == '>' || is_space(c) => {
                let is_named = |name: &str| text.0[start + 1..end].eq_ignore_ascii_case(name);
                self.hides_text |= is_named("script") || is_named("style");
                self.hides_text &= !is_named("/script") && !is_named("/style");
                attributes(text, end)
            }
            _ => None,
        }
    }

    fn comment(&mut self, text: Text<'_>, from: usize) -> Option<usize> {
        let length = if self.has_open_comment { None } else { text.0[from..].find("-->") };
        self.has_open_comment = length.is_none();
        Some(from + length? + 3)
    }
}

fn attributes(text: Text<'_>, from: usize) -> Option<usize> {
    let (mut chars, mut quote) = (text.0[from..].char_indices(), None);
    while let Some((at, c)) = chars.next() {
        match (quote, c) {
            // A backslash also consumes the next character.
            _ if !text.may_read(from + at, 1 + size_of::<char>()) => return None,
            (Some(_), '\\') => _ = chars.next(),
            (Some(open), _) => quote = Some(open).filter(|open| *open != c),
            (None, '>') => return Some(from + at + 1),
            (None, '\'' | '"') => quote = Some(c),
            (None, _) if c.is_ascii_alphanumeric() || "=-_#/:.&?%~".contains(c) || is_space(c) => {}
            (None, _) => return None,
        }
    }
    None
}

/// The end of the entity that begins with the `&` here.
pub(super) fn entity(text: Text<'_>, start: usize) -> Option<usize> {
    let end = match [text.byte(start + 1), text.byte(start + 2)] {
        [b'#', b'x' | b'X'] => text.skip_some(start + 3, |c| c.is_ascii_hexdigit())?,
        [b'#', _] => text.digits(start + 2)?,
        [first, _] if begins_name(first) => text.skip(start + 1, is_in_name),
        _ => return None,
    };
    text.after(end, b';')
}
