//! Cuts a text into tokens, as PostgreSQL's parser `default` does.
//!
//! The tokens cover the text without gaps. A URL and a hyphenated word come twice: whole, and then in parts. The time is linear.

mod kind;
mod text;
mod words;
mod markup;
mod addresses;

pub use kind::Kind;

use crate::characters::is_alphanumeric;
use addresses::{Addresses, Path};
use markup::Markup;
use text::Text;
use words::Script;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token<'a> {
    pub kind: Kind,
    pub text: &'a str,
}

/// What the previous token says about the next one.
#[derive(Clone, Copy)]
enum Expected {
    Anything,
    PartOfCompound,
    HostOfUrl { end: usize, url_end: usize },
    PathOfUrl { end: usize },
}

pub struct Tokens<'a> {
    text: Text<'a>,
    at: usize,
    expected: Expected,
    markup: Markup,
    addresses: Addresses,
}

pub fn tokens(text: &str) -> Tokens<'_> {
    Tokens {
        text: Text(text),
        at: 0,
        expected: Expected::Anything,
        markup: Markup::default(),
        addresses: Addresses::default(),
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        let (start, first) = (self.at, self.text.char(self.at)?);
        let (kind, end) = match std::mem::replace(&mut self.expected, Expected::Anything) {
            Expected::Anything => self.any(first),
            Expected::PartOfCompound => self.part().unwrap_or_else(|| self.any(first)),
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
        Some(Token { kind, text: &self.text.0[start..end] })
    }
}

impl Tokens<'_> {
    fn part(&mut self) -> Option<(Kind, usize)> {
        let (text, start) = (self.text, self.at);
        let found = match text.after(start, b'-') {
            Some(end) => text.has(end, words::is_in_word).then_some((Kind::Blank, end))?,
            None => words::part(text, start).map(|(script, end)| (script.part(), end))?,
        };
        self.expected = Expected::PartOfCompound;
        Some(found)
    }

    fn any(&mut self, first: char) -> (Kind, usize) {
        let (text, start) = (self.text, self.at);
        let mut file = |state| self.addresses.file(text, start + 1, state).map(|end| (Kind::File, end));
        let found = match first {
            '<' => self.markup.tag(text, start).map(|end| (Kind::Tag, end)),
            _ if self.markup.hides_text => None,
            '-' | '+' => words::signed(text, start),
            '&' => markup::entity(text, start).map(|end| (Kind::Entity, end)),
            '~' => file(Path::Tilde),
            '/' => file(Path::Slash),
            '.' => file(Path::LeadingDot),
            _ if is_alphanumeric(first) => Some(self.address().unwrap_or_else(|| self.word_or_number())),
            _ => None,
        };

        let hides_text = self.markup.hides_text;
        let is_blank = |c| c != '<' && (hides_text || !is_alphanumeric(c) && !"-+&/".contains(c));
        found.unwrap_or_else(|| (Kind::Blank, text.skip(start + first.len_utf8(), is_blank)))
    }

    fn address(&mut self) -> Option<(Kind, usize)> {
        let (text, start) = (self.text, self.at);
        let (kind, end) = self.addresses.address(text, start)?;

        if let Some(url_end) = addresses::url_path(text, end).filter(|_| kind == Kind::Host) {
            self.expected = Expected::HostOfUrl { end, url_end };
            return Some((Kind::Url, url_end));
        }
        Some((kind, end))
    }

    fn word_or_number(&mut self) -> (Kind, usize) {
        let (text, start) = (self.text, self.at);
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
