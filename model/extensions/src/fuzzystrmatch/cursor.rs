//! A position in a text, from which the rules of both Metaphone algorithms inspect the neighbouring letters.

/// Reads bytes in upper case. Offsets are relative to the position. Spaces follow the text, and zeros precede it.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    text: &'a [u8],
    pub position: usize,
}

impl<'a> Cursor<'a> {
    pub fn new(text: &'a str, position: usize) -> Cursor<'a> {
        Cursor { text: text.as_bytes(), position }
    }

    /// The number of bytes from the position on.
    pub fn remaining(self) -> usize {
        self.text.len().saturating_sub(self.position)
    }

    pub fn letter(self, offset: isize) -> u8 {
        let Some(at) = self.position.checked_add_signed(offset) else { return 0 };
        self.text.get(at).map_or(b' ', u8::to_ascii_uppercase)
    }

    /// Whether the byte at `offset` is one of `letters`.
    pub fn is(self, offset: isize, letters: &str) -> bool {
        letters.as_bytes().contains(&self.letter(offset))
    }

    /// Whether one of `patterns` begins at `offset`.
    pub fn has(self, offset: isize, patterns: &[&str]) -> bool {
        patterns.iter().any(|pattern| pattern.bytes().zip(offset..).all(|(byte, at)| self.letter(at) == byte))
    }

    pub fn text_starts_with(self, patterns: &[&str]) -> bool {
        Cursor { position: 0, ..self }.has(0, patterns)
    }

    pub fn text_ends_with(self, patterns: &[&str]) -> bool {
        let end = Cursor { position: self.text.len(), ..self };
        patterns.iter().any(|&pattern| end.has(-(pattern.len() as isize), &[pattern]))
    }
}
