//! The items that flow through a path, and the ways in which its evaluation stops.

use crate::format::parse::standard::Moment;
use crate::json::Kind;
use crate::json::error::Condition;
use crate::jsonb::{Jsonb, Node, build};
use crate::{DatumError, Numeric};

#[derive(Clone)]
pub(super) enum Item<'a> {
    /// A part of the document, of the variables or of the path.
    Found(Node<'a>),
    Made(Jsonb),
    Moment(Moment),
}

impl<'a> Item<'a> {
    pub fn number(number: Numeric) -> Item<'a> {
        Item::Made(build::number(number))
    }

    pub fn node(&self) -> Option<Node<'_>> {
        match self {
            Item::Found(node) => Some(*node),
            Item::Made(value) => Some(value.root()),
            Item::Moment(_) => None,
        }
    }

    pub fn is(&self, kind: Kind) -> bool {
        self.node().is_some_and(|node| node.kind() == kind)
    }

    pub fn is_container(&self) -> bool {
        self.is(Kind::Array) || self.is(Kind::Object)
    }

    pub fn as_number(&self) -> Option<Numeric> {
        self.node()?.as_number()
    }

    pub fn as_str(&self) -> Option<&str> {
        self.node()?.as_str()
    }

    /// How many elements or members it has.
    pub fn count(&self) -> usize {
        self.node().map_or(0, Node::count)
    }

    pub fn size(&self) -> usize {
        self.node().map_or(0, Node::size)
    }

    /// Bytes that were written to make it.
    pub fn copied_bytes(&self) -> usize {
        if let Item::Made(value) = self { value.size() } else { 0 }
    }

    fn part(&self, pick: impl for<'n> FnOnce(Node<'n>) -> Option<Node<'n>>) -> Option<Item<'a>> {
        match self {
            Item::Found(node) => pick(*node).map(Item::Found),
            Item::Made(value) => pick(value.root()).map(|part| Item::Made(part.into())),
            Item::Moment(_) => None,
        }
    }

    pub fn field(&self, key: &str) -> Option<Item<'a>> {
        self.part(|node| node.field(key))
    }

    /// An element of an array or a value of an object, by its position.
    pub fn child(&self, position: usize) -> Option<Item<'a>> {
        self.part(|node| (position < node.count()).then(|| node.value(position)))
    }

    pub fn children(&self) -> impl Iterator<Item = Item<'a>> {
        (0..self.count()).filter_map(|position| self.child(position))
    }

    pub fn into_jsonb(self) -> Jsonb {
        match self {
            Item::Found(node) => node.into(),
            Item::Made(value) => value,
            Item::Moment(moment) => build::string(&moment.text()),
        }
    }
}

/// Why an evaluation does not go on.
pub(super) enum Stop {
    /// Somebody asked only whether there is an item.
    Exists,
    /// The document does not fit the path. This makes a predicate unknown, and `silent` suppresses it.
    Unfit(DatumError),
    /// The statement fails in any case.
    Failed(DatumError),
}

pub(super) fn unfit<T>(condition: Condition, message: impl Into<String>) -> Result<T, Stop> {
    Err(Stop::Unfit(condition.error(message).into()))
}
