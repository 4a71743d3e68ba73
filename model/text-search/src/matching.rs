//! Whether a query matches: a whole vector, or the stretch of words that a rank or a headline looks at.
//!
//! Outside of phrases an operand is there or not. Within a phrase each node has the positions at which it ends, and a width.

use crate::error::{Host, Result};
use crate::query::{Node, Operand, Operator, Query};
use crate::vector::Vector;

/// What the test of one node counts for.
const NODE_STEPS: usize = 16;

/// What a query is matched against.
pub(crate) trait Words {
    fn have(&self, operand: &Operand) -> bool;
    /// Ascending and distinct. `None`: it is there, at unknown positions.
    fn positions(&self, operand: &Operand) -> Option<Vec<u32>>;
}

/// A lexeme without positions has every weight, and is part of no phrase.
///
/// # Errors
/// `Interrupted`.
pub fn matches(vector: Vector<'_>, query: &Query, host: &dyn Host) -> Result<bool> {
    let words = Whole { vector, host };
    query.root().map_or(Ok(false), |root| holds(root, &words, host))
}

struct Whole<'a> {
    vector: Vector<'a>,
    host: &'a dyn Host,
}

impl Whole<'_> {
    /// A prefix can stand for very many entries. If the host objects, it does so again at the next node.
    fn entries(&self, operand: &Operand) -> impl Iterator<Item = crate::vector::Entry<'_>> {
        operand
            .entries(self.vector)
            .inspect(|entry| _ = self.host.spend(NODE_STEPS + entry.positions().len()))
    }
}

impl Words for Whole<'_> {
    fn have(&self, operand: &Operand) -> bool {
        self.entries(operand)
            .any(|entry| entry.is_stripped() || entry.positions().any(|own| operand.admits(own.weight)))
    }

    fn positions(&self, operand: &Operand) -> Option<Vec<u32>> {
        let mut positions = Vec::new();
        for entry in self.entries(operand) {
            if entry.is_stripped() {
                return None;
            }
            positions.extend(
                entry.positions().filter(|own| operand.admits(own.weight)).map(|own| u32::from(own.at)),
            );
        }
        positions.sort_unstable();
        positions.dedup();
        Some(positions)
    }
}

pub(crate) fn holds(node: &Node, words: &dyn Words, host: &dyn Host) -> Result<bool> {
    host.spend(NODE_STEPS)?;
    Ok(match node {
        Node::Operand(operand) => words.have(operand),
        Node::Not(inner) => !holds(inner, words, host)?,
        Node::Pair(Operator::And, sides) => holds(&sides[0], words, host)? && holds(&sides[1], words, host)?,
        Node::Pair(Operator::Or, sides) => holds(&sides[0], words, host)? || holds(&sides[1], words, host)?,
        Node::Pair(Operator::Phrase(_), _) => {
            places(node, words, host)?.is_some_and(|places| !places.is_nowhere())
        }
    })
}

/// Where a node within a phrase matches.
#[derive(Default)]
struct Places {
    /// The positions of its last word, ascending.
    ends: Vec<u32>,
    /// It matches everywhere but there.
    is_negated: bool,
    /// From its first word to its last.
    width: u32,
}

impl Places {
    fn is_nowhere(&self) -> bool {
        self.ends.is_empty() && !self.is_negated
    }
}

/// `None`: it depends on a lexeme without positions.
fn places(node: &Node, words: &dyn Words, host: &dyn Host) -> Result<Option<Places>> {
    host.spend(NODE_STEPS)?;
    let (operator, [left, right]) = match node {
        Node::Operand(operand) => {
            return Ok(words.positions(operand).map(|ends| Places { ends, ..Places::default() }));
        }
        Node::Not(inner) => {
            return Ok(
                places(inner, words, host)?.map(|inner| Places { is_negated: !inner.is_negated, ..inner })
            );
        }
        Node::Pair(operator, sides) => (*operator, &**sides),
    };

    let is_nowhere = |side: &Option<Places>| side.as_ref().is_some_and(Places::is_nowhere);
    let left = places(left, words, host)?;
    if operator != Operator::Or && is_nowhere(&left) {
        return Ok(Some(Places::default()));
    }
    let right = places(right, words, host)?;
    if is_nowhere(&right) && (operator != Operator::Or || is_nowhere(&left)) {
        return Ok(Some(Places::default()));
    }

    let Some((left, right)) = left.zip(right) else { return Ok(None) };
    host.spend(left.ends.len() + right.ends.len())?;
    Ok(Some(combined(operator, &left, &right)))
}

fn combined(operator: Operator, left: &Places, right: &Places) -> Places {
    // AND and OR align the starts of their sides.
    let [left_width, right_width] = [left, right].map(|side| if side.is_nowhere() { 0 } else { side.width });
    let (width, shifts) = match operator {
        Operator::Phrase(distance) => {
            let shift = u32::from(distance) + right_width;
            (left_width + shift, [shift, 0])
        }
        Operator::And | Operator::Or => {
            let width = left_width.max(right_width);
            (width, [width - left_width, width - right_width])
        }
    };

    // Whether the pair matches at a position, by which sides list that. The result lists the exceptions to the rule.
    let is_match = |in_left: bool, in_right: bool| {
        let (left, right) = (in_left != left.is_negated, in_right != right.is_negated);
        if operator == Operator::Or { left || right } else { left && right }
    };
    let is_negated = is_match(false, false);

    let mut lefts = left.ends.iter().map(|end| end + shifts[0]).peekable();
    let mut rights = right.ends.iter().map(|end| end + shifts[1]).peekable();
    let mut ends = Vec::new();
    while let Some(end) = lefts.peek().into_iter().chain(rights.peek()).min().copied() {
        if is_match(lefts.next_if_eq(&end).is_some(), rights.next_if_eq(&end).is_some()) != is_negated {
            ends.push(end);
        }
    }
    Places { ends, is_negated, width }
}
