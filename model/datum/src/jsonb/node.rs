//! The layout of a value within a `jsonb` document, and a view that reads it in place.
//!
//! ```text
//! null 0x00    false 0x01    true 0x02    string 0x03, UTF-8
//! number       0x08 or 0x09, as `value_format` has a finite numeric
//! array        0x10 + width, count, the end of each element, the elements
//! object       0x20 + width, count, the end of each key, the end of each value, the keys in UTF-8, the values
//! ```
//! A value does not say how long it is; its container does. Counts and ends are little-endian numbers of `width` bytes, the
//! least of 1, 2 and 4 that holds them, and ends count from the first child. Keys are unique, and sorted by length and then
//! by bytes. So each part of a document is a document, and a key is found by binary search.
//!
//! The bytes are on disk: a golden test pins them. The store's checksums guard them; a damaged part reads as null here, and
//! never panics.

use crate::json::Kind;
use crate::{Datum, Numeric, value_format};
use std::cmp::Ordering;

pub(super) const NULL: u8 = 0x00;
pub(super) const FALSE: u8 = 0x01;
pub(super) const TRUE: u8 = 0x02;
pub(super) const STRING: u8 = 0x03;
const NUMBER_SMALL: u8 = 0x08;
const NUMBER_LARGE: u8 = 0x09;
pub(super) const ARRAY: u8 = 0x10;
pub(super) const OBJECT: u8 = 0x20;
const WIDTH_MASK: u8 = 0x0F;

/// A value within a document.
#[derive(Clone, Copy)]
pub struct Node<'a>(pub(super) &'a [u8]);

/// The children of a container: its elements, or its keys and then its values.
#[derive(Clone, Copy, Default)]
struct Children<'a> {
    count: usize,
    width: usize,
    ends: &'a [u8],
    body: &'a [u8],
}

impl<'a> Children<'a> {
    fn of(value: &'a [u8]) -> Option<Children<'a>> {
        let (tag, rest) = value.split_first()?;
        let width = usize::from(tag & WIDTH_MASK);
        let ends_each = match (tag & !WIDTH_MASK, width) {
            (ARRAY, 1 | 2 | 4) => 1,
            (OBJECT, 1 | 2 | 4) => 2,
            _ => return None,
        };

        let (count, rest) = rest.split_at_checked(width)?;
        let count = little_endian(count);
        let (ends, body) = rest.split_at_checked(count * ends_each * width)?;
        Some(Children { count, width, ends, body })
    }

    fn end(self, index: usize) -> usize {
        self.ends.get(index * self.width..(index + 1) * self.width).map_or(0, little_endian)
    }

    fn get(self, index: usize) -> &'a [u8] {
        let start = index.checked_sub(1).map_or(0, |before| self.end(before));
        self.body.get(start..self.end(index)).unwrap_or_default()
    }
}

fn little_endian(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, |high, byte| (high << 8) | usize::from(*byte))
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap_or_default()
}

/// The order of the keys of an object.
pub(super) fn key_order(a: &[u8], b: &[u8]) -> Ordering {
    a.len().cmp(&b.len()).then_with(|| a.cmp(b))
}

impl<'a> Node<'a> {
    pub const NULL: Node<'static> = Node(&[NULL]);
    pub const EMPTY_ARRAY: Node<'static> = Node(&[ARRAY | 1, 0]);
    pub const EMPTY_OBJECT: Node<'static> = Node(&[OBJECT | 1, 0]);

    /// Its bytes.
    pub fn size(self) -> usize {
        self.0.len()
    }

    pub fn kind(self) -> Kind {
        match self.0.first().copied().unwrap_or(NULL) {
            FALSE | TRUE => Kind::Boolean,
            STRING => Kind::String,
            NUMBER_SMALL | NUMBER_LARGE => Kind::Number,
            tag if tag & !WIDTH_MASK == ARRAY => Kind::Array,
            tag if tag & !WIDTH_MASK == OBJECT => Kind::Object,
            _ => Kind::Null,
        }
    }

    pub fn as_bool(self) -> Option<bool> {
        (self.kind() == Kind::Boolean).then(|| self.0 == [TRUE])
    }

    pub fn as_str(self) -> Option<&'a str> {
        self.0.strip_prefix(&[STRING]).map(text)
    }

    pub fn as_number(mut self) -> Option<Numeric> {
        match (self.kind() == Kind::Number).then(|| value_format::decode(&mut self.0))? {
            Ok(Datum::Numeric(number)) => Some(number),
            _ => None,
        }
    }

    /// The children of this value, if it is of that kind.
    fn children(self, kind: Kind) -> Children<'a> {
        Children::of(self.0).filter(|_| self.kind() == kind).unwrap_or_default()
    }

    /// How many elements or members it has; a scalar has none.
    pub fn count(self) -> usize {
        Children::of(self.0).map_or(0, |children| children.count)
    }

    /// The element of an array, or the value of an object, at a position below `count`.
    pub fn value(self, position: usize) -> Node<'a> {
        let children = Children::of(self.0).unwrap_or_default();
        let keys = if self.kind() == Kind::Object { children.count } else { 0 };
        Node(children.get(keys + position))
    }

    /// The elements, if it is an array.
    pub fn elements(self) -> impl Iterator<Item = Node<'a>> + Clone {
        let children = self.children(Kind::Array);
        (0..children.count).map(move |at| Node(children.get(at)))
    }

    /// The members in their order, if it is an object.
    pub fn members(self) -> impl Iterator<Item = (&'a str, Node<'a>)> {
        let children = self.children(Kind::Object);
        (0..children.count).map(move |at| (text(children.get(at)), Node(children.get(children.count + at))))
    }

    /// The elements of an array, or the values of an object.
    pub fn values(self) -> impl Iterator<Item = Node<'a>> {
        (0..self.count()).map(move |at| self.value(at))
    }

    /// The value under a key, if it is an object.
    pub fn field(self, key: &str) -> Option<Node<'a>> {
        let children = self.children(Kind::Object);
        let (mut low, mut high) = (0, children.count);
        while low < high {
            let middle = low.midpoint(high);
            match key_order(children.get(middle), key.as_bytes()) {
                Ordering::Less => low = middle + 1,
                Ordering::Greater => high = middle,
                Ordering::Equal => return Some(Node(children.get(children.count + middle))),
            }
        }
        None
    }

    /// Where a part of this value begins within it, in bytes.
    pub fn offset_of(self, part: Node<'_>) -> Option<usize> {
        let offset = part.0.as_ptr().addr().checked_sub(self.0.as_ptr().addr())?;
        (offset < self.0.len()).then_some(offset)
    }

    /// Whether its tag is known and its children fill it.
    pub(super) fn is_framed(self) -> bool {
        match self.kind() {
            Kind::Null | Kind::Boolean => matches!(self.0, [NULL | FALSE | TRUE]),
            Kind::String | Kind::Number => true,
            Kind::Array | Kind::Object => Children::of(self.0).is_some_and(|children| {
                let last_end = children.ends.rchunks(children.width).next().map_or(0, little_endian);
                last_end == children.body.len()
            }),
        }
    }
}
