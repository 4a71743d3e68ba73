//! Puts a query together from operands and operators in the order of a text, and leaves out its stop words.
//!
//! A stop word within a phrase makes the distance around it larger: `fat <-> the <-> cat` becomes `fat <2> cat`.

use super::tree::{DISTANCE_MAX, Operand, Operator, Query, Tree, check_depth};
use crate::error::Result;

/// A part of a query without its stop words.
#[derive(Default)]
pub(super) struct Piece {
    /// `None`: it had only stop words, and both gaps are its width.
    tree: Option<Tree>,
    /// The words that have been left out at its start and at its end.
    gaps: [u16; 2],
}

fn sum(distances: [u16; 3]) -> u16 {
    distances.into_iter().fold(0, u16::saturating_add).min(DISTANCE_MAX)
}

impl Piece {
    pub fn operand(operand: Operand) -> Piece {
        Piece { tree: Some(Tree::operand(operand)), gaps: [0; 2] }
    }

    pub fn joined(self, operator: Operator, right: Piece) -> Result<Piece> {
        let ([before, after_left], [before_right, after]) = (self.gaps, right.gaps);
        let between = match operator {
            Operator::Phrase(distance) => Some(sum([after_left, distance, before_right])),
            Operator::And | Operator::Or => None,
        };

        let (tree, gaps) = match (self.tree, right.tree, between) {
            (None, None, _) => (None, [between.unwrap_or(before.max(after)); 2]),
            (None, tree, _) => (tree, [between.unwrap_or(before_right), after]),
            (tree, None, _) => (tree, [before, between.unwrap_or(after_left)]),
            (Some(left), Some(right), Some(distance)) => {
                (Some(Tree::pair(Operator::Phrase(distance), left, right)?), [before, after])
            }
            (Some(left), Some(right), None) => (Some(Tree::pair(operator, left, right)?), [0; 2]),
        };
        Ok(Piece { tree, gaps })
    }

    pub fn query(self) -> Query {
        Query(self.tree)
    }
}

/// What waits for the operand on its right.
enum Waiting {
    Parenthesis,
    Not,
    Operator(Piece, Operator),
}

#[derive(Default)]
pub(super) struct Assembler(Vec<Waiting>);

impl Assembler {
    fn wait(&mut self, waiting: Waiting) -> Result<()> {
        self.0.push(waiting);
        check_depth(self.0.len())
    }

    pub fn open(&mut self) -> Result<()> {
        self.wait(Waiting::Parenthesis)
    }

    pub fn negate(&mut self) -> Result<()> {
        self.wait(Waiting::Not)
    }

    /// An operator that follows `left`.
    pub fn join(&mut self, left: Piece, operator: Operator) -> Result<()> {
        let left = self.reduce(left, operator.precedence())?;
        self.wait(Waiting::Operator(left, operator))
    }

    /// A closing parenthesis that follows `last`. `None`: none is open.
    pub fn close(&mut self, last: Piece) -> Result<Option<Piece>> {
        let inner = self.reduce(last, 0)?;
        Ok(self.0.pop().map(|_| inner))
    }

    /// `None`: a parenthesis is open.
    pub fn finish(mut self, last: Piece) -> Result<Option<Piece>> {
        let whole = self.reduce(last, 0)?;
        Ok(self.0.is_empty().then_some(whole))
    }

    /// Applies the waiting operators that bind at least so tightly.
    fn reduce(&mut self, mut right: Piece, precedence: u8) -> Result<Piece> {
        let binds = |waiting: &mut Waiting| match waiting {
            Waiting::Parenthesis => false,
            Waiting::Not => true,
            Waiting::Operator(_, operator) => operator.precedence() >= precedence,
        };
        while let Some(waiting) = self.0.pop_if(binds) {
            right = match waiting {
                Waiting::Operator(left, operator) => left.joined(operator, right)?,
                _ => Piece { tree: right.tree.map(Tree::negated).transpose()?, gaps: right.gaps },
            };
        }
        Ok(right)
    }
}
