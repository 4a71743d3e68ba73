//! The trigrams of a text: each three characters in a row of each word in lower case, with two spaces before the word and one behind.

use crate::characters::{is_alphanumeric, lower_char};
use crate::checksum::checksum;
use crate::error::{Host, Result};
use std::fmt;

/// The three characters, or if they take more bytes, a part of their checksum. The bytes are signed for PostgreSQL's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Trigram([i8; 3]);

impl Trigram {
    fn of(chars: [char; 3]) -> Trigram {
        if chars.iter().all(char::is_ascii) {
            return Trigram(chars.map(|c| c as i8));
        }
        let [a, b, c, _] = checksum(String::from_iter(chars).as_bytes()).to_le_bytes();
        Trigram([a, b, c].map(u8::cast_signed))
    }

    /// What an index stores.
    pub fn bytes(self) -> [u8; 3] {
        self.0.map(i8::cast_unsigned)
    }
}

/// As `show_trgm` prints it.
impl fmt::Display for Trigram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c] = self.bytes();
        match [a, b, c].iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b' ') {
            true => write!(f, "{}{}{}", char::from(a), char::from(b), char::from(c)),
            false => write!(f, "0x{a:02x}{b:02x}{c:02x}"),
        }
    }
}

/// Takes a text a character at a time.
pub(super) struct Window {
    /// The last two characters; `None`: unknown ones.
    recent: [Option<char>; 2],
}

const BETWEEN_WORDS: [Option<char>; 2] = [Some(' '); 2];

impl Window {
    pub fn new() -> Window {
        Window { recent: BETWEEN_WORDS }
    }

    /// The trigram that ends with this character. Any but a letter or a digit ends a word.
    pub fn push(&mut self, c: char) -> Option<Trigram> {
        let c = Some(lower_char(c)).filter(|c| is_alphanumeric(*c)).unwrap_or(' ');
        let [first, second] = self.recent;
        self.recent = if c == ' ' { BETWEEN_WORDS } else { [second, Some(c)] };
        Some([first?, second?, c]).filter(|chars| chars[1..] != [' '; 2]).map(Trigram::of)
    }

    /// Whether the last trigram was the last of its word.
    pub fn is_between_words(&self) -> bool {
        self.recent == BETWEEN_WORDS
    }

    fn skip_unknown(&mut self) {
        self.recent = [None; 2];
    }
}

fn distinct(mut trigrams: Vec<Trigram>) -> Vec<Trigram> {
    trigrams.sort_unstable();
    trigrams.dedup();
    trigrams
}

/// Ascending and distinct.
///
/// # Errors
/// `Interrupted`.
pub fn of_text(text: &str, host: &dyn Host) -> Result<Vec<Trigram>> {
    /// A long text has few distinct trigrams, so they are sorted in pieces of at least so many.
    const PIECE_MIN: usize = 1 << 16;

    let (mut window, mut trigrams, mut room) =
        (Window::new(), Vec::with_capacity(text.len().min(256) + 1), PIECE_MIN);
    for c in text.chars().chain([' ']) {
        trigrams.extend(window.push(c));
        if trigrams.len() == room {
            host.spend(16 * room)?;
            trigrams = distinct(trigrams);
            room = PIECE_MIN + 2 * trigrams.len();
        }
    }
    host.spend(16 * trigrams.len())?;
    Ok(distinct(trigrams))
}

/// Trigrams that each text has which matches a pattern of LIKE or ILIKE. They are ascending and distinct, and may be none.
pub fn of_like_pattern(pattern: &str) -> Vec<Trigram> {
    let (mut window, mut trigrams, mut chars) = (Window::new(), Vec::new(), pattern.chars());
    while let Some(c) = chars.next() {
        match c {
            '%' | '_' => window.skip_unknown(),
            '\\' => trigrams.extend(chars.next().and_then(|escaped| window.push(escaped))),
            _ => trigrams.extend(window.push(c)),
        }
    }
    trigrams.extend(window.push(' '));
    distinct(trigrams)
}
