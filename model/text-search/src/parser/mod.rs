//! Cuts a text into tokens, as PostgreSQL's parser `default` does.
//!
//! The tokens cover the text without gaps. A URL and a hyphenated word come twice: whole, and then in parts. The time is linear.

mod kind;
mod text;
mod words;
mod markup;
mod addresses;

pub use kind::Kind;

use crate::characters::{Letters, is_alphanumeric};
use crate::error::{Error, Host, Result};
use addresses::{Addresses, Path};
use markup::Markup;
use std::cell::Cell;
use text::{Meter, Text};
use words::Script;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token<'a> {
    pub kind: Kind,
    pub text: &'a str,
}

/// What the previous token says about the next one.
#[derive(Clone, Copy, Default)]
enum Expected {
    #[default]
    Anything,
    PartOfCompound,
    HostOfUrl {
        end: usize,
        url_end: usize,
    },
    PathOfUrl {
        end: usize,
    },
}

#[derive(Default)]
struct Parser {
    at: usize,
    expected: Expected,
    markup: Markup,
    addresses: Addresses,
}

/// The tokens of a text. If the host interrupts the work, the last item is `Interrupted`.
pub fn tokens<'a>(text: &'a str, host: &dyn Host) -> impl Iterator<Item = Result<Token<'a>>> {
    tokens_with(Letters::Unicode, text, host)
}

/// As `tokens`, for any `LC_CTYPE`.
pub fn tokens_with<'a>(
    letters: Letters,
    text: &'a str,
    host: &dyn Host,
) -> impl Iterator<Item = Result<Token<'a>>> {
    let classified = letters.classified(text);
    let (mut parser, meter) = (Parser::default(), Meter { host, is_interrupted: Cell::new(false) });
    std::iter::from_fn(move || {
        let start = parser.at;
        let (kind, end) = parser.token(Text(&classified, &meter))?;
        if meter.is_interrupted.get() {
            parser.at = text.len();
            return Some(Err(Error::Interrupted));
        }
        Some(Ok(Token { kind, text: &text[start..end] }))
    })
}

impl Parser {
    /// The kind and the end of the next token.
    fn token(&mut self, text: Text<'_>) -> Option<(Kind, usize)> {
        let first = text.char(self.at)?;
        let (kind, end) = match std::mem::take(&mut self.expected) {
            Expected::Anything => self.any(text, first),
            Expected::PartOfCompound => self.part(text).unwrap_or_else(|| self.any(text, first)),
            Expected::HostOfUrl { end, url_end } => {
                self.expected = Expected::PathOfUrl { end: url_end };
                (Kind::Host, end)
            }
            Expected::PathOfUrl { end } => (Kind::UrlPath, end),
        };

        match kind {
            Kind::Url => {}
            _ if kind.is_repeated_in_parts() => self.expected = Expected::PartOfCompound,
            _ => self.at = end,
        }
        Some((kind, end))
    }

    fn part(&mut self, text: Text<'_>) -> Option<(Kind, usize)> {
        let start = self.at;
        let found = match text.after(start, b'-') {
            Some(end) => text.has(end, words::is_in_word).then_some((Kind::Blank, end))?,
            None => words::part(text, start).map(|(script, end)| (script.part(), end))?,
        };
        self.expected = Expected::PartOfCompound;
        Some(found)
    }

    fn any(&mut self, text: Text<'_>, first: char) -> (Kind, usize) {
        let start = self.at;
        let mut file = |state| self.addresses.file(text, start + 1, state).map(|end| (Kind::File, end));
        let found = match first {
            '<' => self.markup.tag(text, start).map(|end| (Kind::Tag, end)),
            _ if self.markup.hides_text => None,
            '-' | '+' => words::signed(text, start),
            '&' => markup::entity(text, start).map(|end| (Kind::Entity, end)),
            '~' => file(Path::Tilde),
            '/' => file(Path::Slash),
            '.' => file(Path::LeadingDot),
            _ if is_alphanumeric(first) => {
                Some(self.address(text).unwrap_or_else(|| self.word_or_number(text)))
            }
            _ => None,
        };

        let hides_text = self.markup.hides_text;
        let is_blank = |c| c != '<' && (hides_text || !is_alphanumeric(c) && !"-+&/".contains(c));
        found.unwrap_or_else(|| (Kind::Blank, text.skip(start + first.len_utf8(), is_blank)))
    }

    fn address(&mut self, text: Text<'_>) -> Option<(Kind, usize)> {
        let start = self.at;
        let (kind, end) = self.addresses.address(text, start)?;

        if let Some(url_end) = addresses::url_path(text, end).filter(|_| kind == Kind::Host) {
            self.expected = Expected::HostOfUrl { end, url_end };
            return Some((Kind::Url, url_end));
        }
        Some((kind, end))
    }

    fn word_or_number(&mut self, text: Text<'_>) -> (Kind, usize) {
        let start = self.at;
        let digits_end = text.digits(start);
        if let Some(number) = digits_end.and_then(|end| words::number(text, end)) {
            return number;
        }

        let (script, end) = words::word(text, start);
        let is_integer = digits_end == Some(end);
        let mut file = |state| self.addresses.file(text, end + 1, state).map(|end| (Kind::File, end));
        let longer = match text.byte(end) {
            b'-' if !is_integer => words::compound(text, (script, end)),
            _ if script == Script::Letters => None,
            b'/' => file(Path::Slash),
            _ if is_integer => None,
            b'.' => file(Path::DotInName),
            b':' if script == Script::Ascii => {
                text.0[end..].starts_with("://").then_some((Kind::Protocol, end + 3))
            }
            // `address` has tried the words of ASCII.
            b'@' => addresses::email(text, end)
                .filter(|_| !text.0[start..end].is_ascii())
                .map(|end| (Kind::Email, end)),
            _ => None,
        };
        longer.unwrap_or((if is_integer { Kind::Unsigned } else { script.word() }, end))
    }
}
