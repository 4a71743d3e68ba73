//! One view of a value of `json` or `jsonb`, or of a value within one, so that each function is written once.

use super::lexer::Escapes;
use super::{Kind, text};
use crate::functions::args::{FromDatum, IntoDatum};
use crate::jsonb::{Jsonb, Node};
use crate::{Datum, DatumError};
use std::borrow::Cow;

#[derive(Clone, Copy)]
pub(crate) enum Part<'a> {
    /// Well-formed, without white space around it.
    Json(&'a str),
    Jsonb(Node<'a>),
}

impl<'a> Part<'a> {
    pub fn kind(self) -> Kind {
        match self {
            Part::Json(text) => text::kind(text),
            Part::Jsonb(node) => node.kind(),
        }
    }

    /// The name of its SQL type, with which the names of its functions begin.
    pub fn type_name(self) -> &'static str {
        match self {
            Part::Json(_) => "json",
            Part::Jsonb(_) => "jsonb",
        }
    }

    /// The elements of an array.
    pub fn elements(self, escapes: Escapes) -> Result<Vec<Part<'a>>, DatumError> {
        Ok(match self {
            Part::Json(text) => text::children(text, escapes)?.into_iter().map(Part::Json).collect(),
            Part::Jsonb(node) => {
                crate::budget::reserve(node.count() * (size_of::<Part<'_>>() + size_of::<Datum>()))?;
                node.elements().map(Part::Jsonb).collect()
            }
        })
    }

    /// The members of an object. Those of `json` come as they are written, and may repeat a key.
    pub fn members(self) -> Result<Vec<(Cow<'a, str>, Part<'a>)>, DatumError> {
        match self {
            Part::Json(text) => text::children(text, Escapes::Decoded)?
                .chunks_exact(2)
                .map(|pair| Ok((text::unquote(pair[0])?, Part::Json(pair[1]))))
                .collect(),
            Part::Jsonb(node) => {
                crate::budget::reserve(node.count() * 2 * size_of::<Datum>())?;
                Ok(node.members().map(|(key, value)| (key.into(), Part::Jsonb(value))).collect())
            }
        }
    }

    /// The last value under a key, if this is an object.
    pub fn field(self, key: &str) -> Result<Option<Part<'a>>, DatumError> {
        Ok(match self {
            Part::Jsonb(node) => node.field(key).map(Part::Jsonb),
            _ if self.kind() != Kind::Object => None,
            _ => self.members()?.into_iter().rfind(|(name, _)| name == key).map(|(_, value)| value),
        })
    }

    /// An element, if this is an array. A negative index counts from the end.
    pub fn element(self, index: i32) -> Result<Option<Part<'a>>, DatumError> {
        Ok(match self {
            _ if self.kind() != Kind::Array => None,
            Part::Jsonb(node) => position(index, node.count()).map(|at| Part::Jsonb(node.value(at))),
            Part::Json(_) => {
                let elements = self.elements(Escapes::Decoded)?;
                position(index, elements.len()).map(|at| elements[at])
            }
        })
    }

    /// The value at the end of a path of keys and indexes. A NULL in the path leads nowhere.
    pub fn at_path(self, path: &[Datum]) -> Result<Option<Part<'a>>, DatumError> {
        let mut part = self;
        for step in path {
            let Some(step) = step.as_str() else { return Ok(None) };
            let next = match (part.kind(), parse_index(step)) {
                (Kind::Array, Some(index)) => part.element(index)?,
                _ => part.field(step)?,
            };
            let Some(next) = next else { return Ok(None) };
            part = next;
        }
        Ok(Some(part))
    }

    /// The value as JSON text.
    pub fn written(self) -> Result<Cow<'a, str>, DatumError> {
        match self {
            Part::Json(text) => Ok(text.into()),
            Part::Jsonb(node) => node.printed().map(Cow::from),
        }
    }

    /// As `->>` gives it: a string without its quotes, and `None` for null.
    pub fn text(self) -> Result<Option<Cow<'a, str>>, DatumError> {
        Ok(match (self, self.kind()) {
            (_, Kind::Null) => None,
            (Part::Json(literal), Kind::String) => Some(text::unquote(literal)?),
            (Part::Jsonb(node), Kind::String) => node.as_str().map(Cow::from),
            _ => Some(self.written()?),
        })
    }

    pub fn text_datum(self) -> Result<Datum, DatumError> {
        Ok(self.text()?.map_or(Datum::Null, Datum::text))
    }
}

/// The place among `count` elements that an index means. A negative one counts from the end.
pub(crate) fn position(index: i32, count: usize) -> Option<usize> {
    let distance = index.unsigned_abs() as usize;
    if index < 0 { count.checked_sub(distance) } else { (distance < count).then_some(distance) }
}

/// The index that a step of a path spells.
pub(crate) fn parse_index(step: &str) -> Option<i32> {
    step.trim_ascii_start().parse().ok()
}

impl<'a> FromDatum<'a> for Part<'a> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Json(text) => Some(Part::Json(text.trim_ascii())),
            Datum::Jsonb(document) => Some(Part::Jsonb(document.root())),
            _ => None,
        }
    }
}

impl IntoDatum for Part<'_> {
    fn into_datum(self) -> Datum {
        match self {
            Part::Json(text) => Datum::Json(text.into()),
            Part::Jsonb(node) => Datum::Jsonb(node.into()),
        }
    }
}

impl<'a> FromDatum<'a> for Node<'a> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Jsonb(document) => Some(document.root()),
            _ => None,
        }
    }
}

impl IntoDatum for Jsonb {
    fn into_datum(self) -> Datum {
        Datum::Jsonb(self)
    }
}
