//! The conditions on paths that operators test and indexes serve. Each applies to one path, or to any path of an array.

use super::lquery::{LQUERY, Lquery};
use super::ltxtquery::{self, LTXTQUERY, Ltxtquery};
use super::path::Path;
use crate::{held_text, strict_array};
use datum::functions::args::FromDatum;
use datum::{Datum, DatumError, budget};

pub enum Condition<'a> {
    AncestorOf(Path<'a>),
    DescendantOf(Path<'a>),
    /// The path matches one of these.
    Patterns(Vec<Lquery<'a>>),
    Labels(Ltxtquery<'a>),
}

fn wrong_type() -> DatumError {
    DatumError::Internal("an operand of ltree has another type".into())
}

/// The elements of an array, or a single value as a list.
fn one_or_many<'a, V>(value: &'a Datum, read: impl Fn(&'a Datum) -> Option<V>) -> Result<Vec<V>, DatumError> {
    match value {
        Datum::Array(array) if array.is_multidimensional() => {
            Err(DatumError::ArraySubscriptError("array must be one-dimensional".into()))
        }
        Datum::Array(array) => strict_array::elements(array, read),
        _ => Ok(vec![read(value).ok_or_else(wrong_type)?]),
    }
}

/// The paths of an `ltree` or an `ltree[]`.
pub fn paths(value: &Datum) -> Result<Vec<Path<'_>>, DatumError> {
    one_or_many(value, Path::from_datum)
}

impl<'a> Condition<'a> {
    /// The condition of `path operator operand`, for `@>`, `<@`, `@`, `~` and `?`.
    pub fn of(operator: &str, operand: &'a Datum) -> Result<Condition<'a>, DatumError> {
        let path = || Path::from_datum(operand).ok_or_else(wrong_type);
        Ok(match operator {
            "@>" => Condition::AncestorOf(path()?),
            "<@" => Condition::DescendantOf(path()?),
            "@" => Condition::Labels(Ltxtquery::parse(
                held_text::of(LTXTQUERY, operand).ok_or_else(wrong_type)?,
            )?),
            _ => {
                let texts = one_or_many(operand, |value| held_text::of(LQUERY, value))?;
                Condition::Patterns(texts.into_iter().map(Lquery::parse).collect::<Result<_, _>>()?)
            }
        })
    }

    fn is_met_by(&self, path: Path<'_>) -> Result<bool, DatumError> {
        match self {
            Condition::AncestorOf(other) => Ok(path.is_ancestor_of(*other)),
            Condition::DescendantOf(other) => Ok(other.is_ancestor_of(path)),
            Condition::Labels(query) => ltxtquery::matches(query, path),
            Condition::Patterns(patterns) => {
                for pattern in patterns {
                    budget::spend(path.0.len())?;
                    if pattern.matches(path)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
        }
    }

    /// The first path of an `ltree` or an `ltree[]` that meets the condition.
    pub fn first_match<'v>(&self, value: &'v Datum) -> Result<Option<Path<'v>>, DatumError> {
        for path in paths(value)? {
            if self.is_met_by(path)? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }
}
