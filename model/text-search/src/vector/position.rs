//! Where a lexeme stands in its document, and how much it weighs there.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    D,
    C,
    B,
    A,
}

impl Weight {
    pub(crate) const ALL: [Weight; 4] = [Weight::D, Weight::C, Weight::B, Weight::A];

    pub fn of_letter(letter: char) -> Option<Weight> {
        Weight::ALL.into_iter().find(|weight| weight.letter() == letter.to_ascii_uppercase())
    }

    pub fn letter(self) -> char {
        ['D', 'C', 'B', 'A'][self as usize]
    }

    /// Its bit in a set of weights.
    pub(crate) fn bit(self) -> u8 {
        1 << self as u8
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The number of the word, up to `Position::LAST`.
    pub at: u16,
    pub weight: Weight,
}

impl Position {
    /// All later words have this position too.
    pub const LAST: u16 = 16_383;

    pub(crate) fn new(at: u32, weight: Weight) -> Position {
        Position { at: at.min(Position::LAST.into()) as u16, weight }
    }
}
