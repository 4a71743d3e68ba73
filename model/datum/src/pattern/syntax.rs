//! A regular expression as a tree, and the length of match that each part of it prefers.

use crate::DatumError;

pub(super) fn too_complex() -> DatumError {
    DatumError::InvalidRegularExpression("regular expression is too complex".into())
}

pub(super) enum Atom {
    /// A character, a class or an anchor, in the syntax of the `regex` crate.
    Leaf(String),
    /// Branches, each a sequence.
    Alternatives(Vec<Vec<Piece>>),
    /// Capturing parentheses, numbered from 1.
    Group(usize, Box<Atom>),
    BackReference(usize),
    Lookaround {
        direction: Direction,
        negated: bool,
        inner: Box<Atom>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Forward,
    Backward,
}

/// An atom with its quantifier.
pub(super) struct Piece {
    pub atom: Atom,
    pub count: Count,
    /// Of the quantifier; `{m}` has none.
    pub preference: Option<Preference>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Count {
    pub min: usize,
    pub max: Option<usize>,
}

impl Count {
    pub const ONE: Count = Count { min: 1, max: Some(1) };
    pub const ANY: Count = Count { min: 0, max: None };
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Preference {
    #[default]
    Longest,
    Shortest,
}

/// What decides how a part of an expression is matched.
#[derive(Clone, Copy, Default)]
pub(super) struct Traits {
    pub preference: Option<Preference>,
    /// Both preferences occur within it.
    pub mixed: bool,
    pub captures: bool,
    pub refers_back: bool,
}

impl Traits {
    pub fn preferring(preference: Option<Preference>) -> Traits {
        Traits { preference, ..Traits::default() }
    }

    /// The traits of this followed by `next`: the first preference counts.
    pub fn then(self, next: Traits) -> Traits {
        let clash = self.preference.zip(next.preference).is_some_and(|(a, b)| a != b);
        Traits {
            preference: self.preference.or(next.preference),
            mixed: self.mixed || next.mixed || clash,
            captures: self.captures || next.captures,
            refers_back: self.refers_back || next.refers_back,
        }
    }

    /// Whether it matters where the pieces within it match.
    pub fn needs_dividing(self) -> bool {
        self.captures || self.refers_back
    }

    pub fn of_branch(pieces: &[Piece]) -> Traits {
        pieces.iter().map(Piece::traits).fold(Traits::default(), Traits::then)
    }
}

impl Atom {
    pub fn traits(&self) -> Traits {
        match self {
            Atom::Leaf(_) | Atom::Lookaround { .. } => Traits::default(),
            Atom::Group(_, inner) => Traits { captures: true, ..inner.traits() },
            Atom::BackReference(_) => Traits { refers_back: true, ..Traits::default() },
            Atom::Alternatives(branches) => {
                let own = Traits::preferring((branches.len() > 1).then_some(Preference::Longest));
                branches.iter().map(|branch| Traits::of_branch(branch)).fold(own, Traits::then)
            }
        }
    }

    /// How many characters and anchors it has when counted repetitions are written out.
    pub fn leaves(&self) -> usize {
        let of_piece = |piece: &Piece| {
            piece.atom.leaves().saturating_mul(piece.count.max.unwrap_or(piece.count.min).max(1))
        };
        match self {
            Atom::Leaf(_) | Atom::BackReference(_) => 1,
            Atom::Group(_, inner) | Atom::Lookaround { inner, .. } => inner.leaves().saturating_add(1),
            Atom::Alternatives(branches) => {
                branches.iter().flatten().map(of_piece).fold(1, usize::saturating_add)
            }
        }
    }

    /// Appends the contents of its groups, in the order of their numbers.
    pub fn collect_groups<'a>(&'a self, groups: &mut Vec<&'a Atom>) {
        match self {
            Atom::Group(_, inner) => {
                groups.push(inner);
                inner.collect_groups(groups);
            }
            Atom::Alternatives(branches) => {
                branches.iter().flatten().for_each(|piece| piece.atom.collect_groups(groups))
            }
            Atom::Leaf(_) | Atom::BackReference(_) | Atom::Lookaround { .. } => {}
        }
    }
}

impl Piece {
    pub fn once(atom: Atom) -> Piece {
        Piece { atom, count: Count::ONE, preference: None }
    }

    pub fn traits(&self) -> Traits {
        match self.count.max {
            Some(0) => Traits::default(),
            _ => Traits::preferring(self.preference).then(self.atom.traits()),
        }
    }
}
