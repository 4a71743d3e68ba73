//! A query as a tree, and the bounds that every tree keeps.

use crate::error::{Error, Result};
use crate::vector::{CONTENT_BYTES_MAX, Entry, Vector, Weight};

/// Functions on trees recurse, with frames of some hundred bytes.
const DEPTH_MAX: usize = 10_000;
const NODES_MAX: usize = 1 << 21;
pub(super) const DISTANCE_MAX: u16 = 16_384;

/// A `tsquery`. The empty one matches nothing.
#[derive(Clone, Debug, Default)]
pub struct Query(pub(super) Option<Tree>);

#[derive(Clone, Debug)]
pub enum Node {
    Operand(Operand),
    Not(Box<Node>),
    Pair(Operator, Box<[Node; 2]>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operator {
    And,
    Or,
    /// The right side begins so many words behind the end of the left one.
    Phrase(u16),
}

#[derive(Clone, Debug)]
pub struct Operand {
    pub lexeme: String,
    /// It stands for all lexemes that begin so.
    pub is_prefix: bool,
    /// A set of `Weight::bit`; empty: any weight.
    pub(crate) weights: u8,
}

/// A node with its measures.
#[derive(Clone, Debug)]
pub(super) struct Tree {
    pub root: Node,
    depth: usize,
    pub nodes: usize,
    /// Of the lexemes, with one more for each.
    pub bytes: usize,
}

impl Operator {
    /// # Errors
    /// `InvalidParameter`: the distance is out of range.
    pub fn phrase(distance: i64) -> Result<Operator> {
        let distance = u16::try_from(distance).ok().filter(|distance| *distance <= DISTANCE_MAX);
        distance.map(Operator::Phrase).ok_or_else(|| {
            Error::InvalidParameter(format!(
                "distance in phrase operator must be an integer value between zero and {DISTANCE_MAX} inclusive"
            ))
        })
    }

    /// NOT binds tighter than all of these.
    pub(super) fn precedence(self) -> u8 {
        match self {
            Operator::Or => 1,
            Operator::And => 2,
            Operator::Phrase(_) => 3,
        }
    }
}

impl Operand {
    pub(crate) fn stands_for(&self, lexeme: &[u8]) -> bool {
        if self.is_prefix {
            lexeme.starts_with(self.lexeme.as_bytes())
        } else {
            lexeme == self.lexeme.as_bytes()
        }
    }

    pub(crate) fn admits(&self, weight: Weight) -> bool {
        self.weights == 0 || self.weights & weight.bit() != 0
    }

    /// The entries that it stands for, whatever their weights.
    pub(crate) fn entries<'v>(&self, vector: Vector<'v>) -> impl Iterator<Item = Entry<'v>> {
        vector.entries_from(&self.lexeme).take_while(|entry| self.stands_for(entry.bytes))
    }
}

impl Tree {
    pub fn operand(operand: Operand) -> Tree {
        Tree { depth: 1, nodes: 1, bytes: operand.lexeme.len() + 1, root: Node::Operand(operand) }
    }

    pub fn negated(self) -> Result<Tree> {
        let Tree { root, depth, nodes, bytes } = self;
        Tree { root: Node::Not(Box::new(root)), depth: depth + 1, nodes: nodes + 1, bytes }.checked()
    }

    pub fn pair(operator: Operator, left: Tree, right: Tree) -> Result<Tree> {
        Tree {
            depth: left.depth.max(right.depth) + 1,
            nodes: left.nodes + right.nodes + 1,
            bytes: left.bytes + right.bytes,
            root: Node::Pair(operator, Box::new([left.root, right.root])),
        }
        .checked()
    }

    fn checked(self) -> Result<Tree> {
        check_depth(self.depth)?;
        if self.nodes > NODES_MAX || self.bytes > CONTENT_BYTES_MAX {
            return Err(Error::TooLarge("tsquery is too large".to_owned()));
        }
        Ok(self)
    }
}

pub(super) fn check_depth(depth: usize) -> Result<()> {
    match depth <= DEPTH_MAX {
        true => Ok(()),
        false => Err(Error::TooLarge(format!("tsquery has more than {DEPTH_MAX} levels of operators"))),
    }
}

impl Query {
    pub fn root(&self) -> Option<&Node> {
        self.0.as_ref().map(|tree| &tree.root)
    }

    /// The number of its operands and operators.
    pub fn node_count(&self) -> usize {
        self.0.as_ref().map_or(0, |tree| tree.nodes)
    }

    /// From right to left, as PostgreSQL stores them.
    pub(crate) fn operands(&self) -> Vec<&Operand> {
        let (mut operands, mut waiting) = (Vec::new(), Vec::from_iter(self.root()));
        while let Some(node) = waiting.pop() {
            match node {
                Node::Operand(operand) => operands.push(operand),
                Node::Not(inner) => waiting.push(inner),
                Node::Pair(_, sides) => waiting.extend(sides.iter()),
            }
        }
        operands
    }

    /// An empty side is left out.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn joined(self, operator: Operator, right: Query) -> Result<Query> {
        Ok(Query(match (self.0, right.0) {
            (Some(left), Some(right)) => Some(Tree::pair(operator, left, right)?),
            (left, right) => left.or(right),
        }))
    }

    /// # Errors
    /// `TooLarge`.
    pub fn negated(self) -> Result<Query> {
        self.0.map(Tree::negated).transpose().map(Query)
    }

    /// Whether it has all lexemes of the other, whatever joins them.
    pub fn contains(&self, other: &Query) -> bool {
        let own: std::collections::HashSet<&str> =
            self.operands().iter().map(|operand| &*operand.lexeme).collect();
        other.operands().iter().all(|operand| own.contains(&*operand.lexeme))
    }

    /// The part that an index can search: what is left without the negations.
    ///
    /// # Errors
    /// None in fact, for the result is no larger.
    pub fn searchable(&self) -> Result<Query> {
        self.root().map_or(Ok(Query(None)), searchable)
    }
}

fn searchable(node: &Node) -> Result<Query> {
    match node {
        Node::Operand(operand) => Ok(Query(Some(Tree::operand(operand.clone())))),
        Node::Not(_) => Ok(Query(None)),
        Node::Pair(operator, sides) => match (searchable(&sides[0])?, searchable(&sides[1])?) {
            (Query(None), _) | (_, Query(None)) if *operator == Operator::Or => Ok(Query(None)),
            (left, right) => left.joined(*operator, right),
        },
    }
}
