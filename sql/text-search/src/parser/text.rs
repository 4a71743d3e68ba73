//! Looks at a text by the positions of its bytes.

#[derive(Clone, Copy)]
pub(super) struct Text<'a>(pub &'a str);

impl Text<'_> {
    /// Zero at the end.
    pub fn byte(self, at: usize) -> u8 {
        self.0.as_bytes().get(at).copied().unwrap_or(0)
    }

    pub fn char(self, at: usize) -> Option<char> {
        self.0.get(at..)?.chars().next()
    }

    pub fn has(self, at: usize, test: impl Fn(char) -> bool) -> bool {
        self.char(at).is_some_and(test)
    }

    /// The end of the run of such characters that begins here.
    pub fn skip(self, at: usize, test: impl Fn(char) -> bool) -> usize {
        self.0[at..].find(|c| !test(c)).map_or(self.0.len(), |length| at + length)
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
