//! The parts among which a match is divided, each with its fragment of the automaton.
//!
//! Neighbouring pieces without groups that agree in their preference are one part: they take as much (or as little) as they
//! can together, not one after the other.

use super::automaton::{Builder, Fragment};
use super::syntax::{Atom, Count, Piece, Traits};
use crate::DatumError;

pub(super) struct Part {
    pub fragment: Fragment,
    pub traits: Traits,
    pub shape: Shape,
}

pub(super) enum Shape {
    /// The automaton says all there is to know.
    Plain,
    Group(usize, Box<Part>),
    Sequence(Vec<Part>),
    Choice(Vec<Part>),
    Repetition(Box<Part>, Count),
    BackReference(usize, Count),
}

impl<'s> Builder<'s> {
    pub fn part(&mut self, atom: &'s Atom, fragment: Fragment) -> Result<Part, DatumError> {
        let traits = atom.traits();
        let shape = match atom {
            Atom::Group(number, inner) => Shape::Group(*number, Box::new(self.part(inner, fragment)?)),
            Atom::Alternatives(branches) if branches.len() == 1 => {
                return self.branch_part(&branches[0], fragment);
            }
            Atom::Alternatives(branches) if traits.needs_dividing() => {
                let parts = branches.iter().map(|branch| {
                    let own = self.within(fragment)?;
                    self.branch_part(branch, own)
                });
                Shape::Choice(parts.collect::<Result<_, _>>()?)
            }
            _ => self.atom(atom, fragment).map(|()| Shape::Plain)?,
        };
        Ok(Part { fragment, traits, shape })
    }

    fn branch_part(&mut self, pieces: &'s [Piece], fragment: Fragment) -> Result<Part, DatumError> {
        let traits = Traits::of_branch(pieces);
        let shape = match pieces {
            _ if !traits.needs_dividing() => self.branch(pieces, fragment).map(|()| Shape::Plain)?,
            [piece] => self.piece_shape(piece, fragment)?,
            _ => {
                let runs = runs(pieces);
                let links = self.chain(fragment, runs.len())?;
                let parts = runs.into_iter().zip(links).map(|(run, link)| self.branch_part(run, link));
                Shape::Sequence(parts.collect::<Result<_, _>>()?)
            }
        };
        Ok(Part { fragment, traits, shape })
    }

    fn piece_shape(&mut self, piece: &'s Piece, fragment: Fragment) -> Result<Shape, DatumError> {
        let (atom, count, traits) = (&piece.atom, piece.count, piece.traits());
        if let Atom::BackReference(group) = atom {
            self.repeat(atom, count, fragment)?;
            return Ok(Shape::BackReference(*group, count));
        }
        if count == Count::ONE {
            return Ok(self.part(atom, fragment)?.shape);
        }

        // Groups report the last round. If there must be one, the rounds before it are a plain part.
        if count.min > 0 && !traits.refers_back {
            let links = self.chain(fragment, 2)?;
            self.repeat(atom, Count { min: count.min - 1, max: count.max.map(|max| max - 1) }, links[0])?;
            let earlier = Part {
                fragment: links[0],
                traits: Traits::preferring(traits.preference),
                shape: Shape::Plain,
            };
            return Ok(Shape::Sequence(vec![earlier, self.part(atom, links[1])?]));
        }

        self.repeat(atom, count, fragment)?;
        let round = self.detached();
        Ok(Shape::Repetition(Box::new(self.part(atom, round)?), count))
    }
}

/// Cuts a branch into its parts. A piece stands alone if it needs dividing or disagrees with the run before it.
fn runs(pieces: &[Piece]) -> Vec<&[Piece]> {
    let (mut runs, mut start, mut traits) = (Vec::new(), 0, Traits::default());
    for (i, piece) in pieces.iter().enumerate() {
        traits = traits.then(piece.traits());
        if traits.mixed || traits.needs_dividing() {
            runs.extend([&pieces[start..i], &pieces[i..=i]]);
            (start, traits) = (i + 1, Traits::default());
        }
    }
    runs.push(&pieces[start..]);
    runs.retain(|run| !run.is_empty());
    runs
}
