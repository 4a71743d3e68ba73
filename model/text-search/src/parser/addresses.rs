//! Names of hosts and files, and e-mail addresses.
//!
//! Both kinds of search read ahead, and then go back to the last place where a name could end. Each remembers what it has read in
//! vain, or a text such as `a_a_a_a` would be read again for each of its words.

use super::kind::Kind;
use super::text::Text;
use super::words;
use crate::characters::is_space;
use std::ops::Range;

#[derive(Default)]
pub(super) struct Addresses {
    /// No name that begins here is a host.
    without_hosts: Range<usize>,
    without_files: Range<usize>,
}

/// What the search for a file's name has just read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Path {
    Name,
    DotInName,
    Slash,
    Tilde,
    /// At the start of the token.
    LeadingDot,
    /// Behind a slash.
    Dot,
    TwoDots,
}

/// Labels with dots, hyphens and underscores between them.
struct Labels {
    end: usize,
    /// Behind the last dot that at least two letters and no digit follow, and behind the port.
    host_end: Option<usize>,
}

/// The end of the first label, unless it begins as a number with an exponent.
fn first_label(text: Text<'_>, start: usize) -> Option<usize> {
    let has_exponent = |end| text.byte(end) != b'.' && words::number(text, end).is_some();
    text.skip_some(start, |c| c.is_ascii_alphanumeric())
        .filter(|_| !text.digits(start).is_some_and(has_exponent))
}

/// Those that follow the first one, which ends here.
fn labels(text: Text<'_>, mut at: usize) -> Labels {
    let mut host_end = None;
    while let separator @ (b'.' | b'-' | b'_') = text.byte(at)
        && let Some(end) = text.skip_some(at + 1, |c| c.is_ascii_alphanumeric())
    {
        let label = &text.0[at + 1..end];
        if separator == b'.' && label.len() > 1 && label.bytes().all(|byte| byte.is_ascii_alphabetic()) {
            host_end = Some(text.after(end, b':').and_then(|port| text.digits(port)).unwrap_or(end));
        }
        at = end;
    }
    Labels { end: at, host_end }
}

/// The end of an e-mail address, if its `@` stands here.
pub(super) fn email(text: Text<'_>, at: usize) -> Option<usize> {
    labels(text, first_label(text, text.after(at, b'@')?)?).host_end
}

impl Addresses {
    /// The host or the e-mail address that begins here.
    pub fn address(&mut self, text: Text<'_>, start: usize) -> Option<(Kind, usize)> {
        let from = first_label(text, start).filter(|end| !self.without_hosts.contains(end))?;
        let Labels { end, host_end } = labels(text, from);
        if let Some(end) = email(text, end) {
            return Some((Kind::Email, end));
        }
        self.without_hosts = host_end.unwrap_or(from)..end;
        host_end.map(|end| (Kind::Host, end))
    }

    /// The end of a file's name, which has been read up to here.
    pub fn file(&mut self, text: Text<'_>, from: usize, mut state: Path) -> Option<usize> {
        if self.without_files.contains(&from) {
            return None;
        }

        let (mut at, mut end) = (from, None);
        loop {
            let byte = text.byte(at);
            let ends_directory = || text.char(at).is_none_or(|c| c == '/' || is_space(c));
            if state == Path::Name || state == Path::TwoDots && ends_directory() {
                end = Some(at);
            }
            state = match (state, byte) {
                (Path::Name | Path::Tilde | Path::LeadingDot | Path::Dot | Path::TwoDots, b'/') => {
                    Path::Slash
                }
                (Path::LeadingDot | Path::Dot, b'.') => Path::TwoDots,
                (Path::LeadingDot | Path::TwoDots, _) => break,
                (Path::Name, b'.') => Path::DotInName,
                (Path::Slash, b'.') => Path::Dot,
                (Path::Slash, b'~') => Path::Tilde,
                (Path::Name, b'-') => Path::Name,
                _ if byte.is_ascii_alphanumeric() || byte == b'_' => Path::Name,
                _ => break,
            };
            at += 1;
        }

        // A search that begins at one of the last dots reads them otherwise.
        self.without_files = end.unwrap_or(from)..at.saturating_sub(2);
        end
    }
}

/// The end of the path of a URL, if one begins here.
pub(super) fn url_path(text: Text<'_>, at: usize) -> Option<usize> {
    text.skip_some(text.after(at, b'/')?, |c| c.is_ascii_graphic() && !"\"<>\\^`{|}".contains(c))
}
