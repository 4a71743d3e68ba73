//! Looks at a text by the positions of its bytes.
//!
//! One token may be as long as the text, so a scan reports to the host whenever it enters another block of the text. After an
//! interruption the text appears to end, which stops every scan, and the parser discards the token.

use crate::error::Host;
use std::cell::Cell;

const BLOCK_BYTES: usize = 1 << 14;

/// Counts the parser's work for its host.
pub(super) struct Meter<'a> {
    pub host: &'a dyn Host,
    pub is_interrupted: Cell<bool>,
}

#[derive(Clone, Copy)]
pub(super) struct Text<'a>(pub &'a str, pub &'a Meter<'a>);

impl Text<'_> {
    /// Whether the host allows a scan to read `length` bytes here.
    pub fn may_read(self, at: usize, length: usize) -> bool {
        let Meter { host, is_interrupted } = self.1;
        if at % BLOCK_BYTES + length >= BLOCK_BYTES && host.spend(BLOCK_BYTES).is_err() {
            is_interrupted.set(true);
        }
        !is_interrupted.get()
    }

    /// Zero at the end.
    pub fn byte(self, at: usize) -> u8 {
        self.0.as_bytes().get(at).copied().filter(|_| self.may_read(at, 1)).unwrap_or(0)
    }

    pub fn char(self, at: usize) -> Option<char> {
        self.0.get(at..)?.chars().next()
    }

    pub fn has(self, at: usize, test: impl Fn(char) -> bool) -> bool {
        self.char(at).is_some_and(test)
    }

    /// The end of the run of such characters that begins here.
    pub fn skip(self, at: usize, test: impl Fn(char) -> bool) -> usize {
        let mut end = at;
        for c in self.0[at..].chars() {
            if !test(c) || !self.may_read(end, c.len_utf8()) {
                break;
            }
            end += c.len_utf8();
        }
        end
    }

    /// As `skip`; `None`: the run is empty.
    pub fn skip_some(self, at: usize, test: impl Fn(char) -> bool) -> Option<usize> {
        self.has(at, &test).then(|| self.skip(at, test))
    }

    pub fn digits(self, at: usize) -> Option<usize> {
        self.skip_some(at, |c| c.is_ascii_digit())
    }

    /// The position behind this byte, if it stands here.
    pub fn after(self, at: usize, byte: u8) -> Option<usize> {
        (self.byte(at) == byte).then_some(at + 1)
    }
}
