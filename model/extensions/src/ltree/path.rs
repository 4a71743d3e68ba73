//! The type `ltree`: a path of labels.
//!
//! A value holds each label with the byte 1 after it, which is less than any byte of a label. So bytes sort as the labels do, and
//! the descendants of a path are the values that begin with its bytes.

use super::label::{Source, check_level_count, split_label};
use crate::held_text;
use datum::functions::args::{FromDatum, IntoDatum};
use datum::partition_hash::with_seed;
use datum::{Datum, DatumError, EvalContext, TypeId, budget};

pub const LTREE: TypeId = TypeId(12_902);
pub const LTREE_ARRAY: TypeId = TypeId(12_903);
/// Follows each label.
pub const END: char = '\u{1}';

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Path<'a>(pub &'a str);

impl<'a> FromDatum<'a> for Path<'a> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        held_text::of(LTREE, datum).map(Path)
    }
}

impl IntoDatum for Path<'_> {
    fn into_datum(self) -> Datum {
        Datum::Packed(LTREE, self.0.as_bytes().into())
    }
}

/// Returns the text that a value holds.
pub fn parse(text: &str) -> Result<String, DatumError> {
    if text.is_empty() {
        return Ok(String::new());
    }
    check_level_count("ltree labels", text.split('.').count())?;
    budget::reserve_value(text.len())?;

    let source = Source { type_name: "ltree", text };
    let (mut held, mut rest) = (String::with_capacity(text.len() + 1), text);
    loop {
        let (label, after) = split_label(rest);
        if label.is_empty() || !(after.is_empty() || after.starts_with('.')) {
            return Err(source.unexpected(after));
        }
        source.check_label(label, after)?;
        held.push_str(label);
        held.push(END);

        match after.strip_prefix('.') {
            Some(next) => rest = next,
            None => return Ok(held),
        }
    }
}

pub fn write(out: &mut String, bytes: &[u8], _: &EvalContext) {
    out.push_str(&Path(&String::from_utf8_lossy(bytes)).text());
}

pub fn is_valid(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|held| held.is_empty() || held.ends_with(END))
}

impl<'a> Path<'a> {
    pub fn labels(self) -> impl Iterator<Item = &'a str> {
        self.0.split_terminator(END)
    }

    pub fn level_count(self) -> usize {
        self.0.matches(END).count()
    }

    pub fn text(self) -> String {
        self.0.strip_suffix(END).unwrap_or(self.0).replace(END, ".")
    }

    /// A path is its own ancestor.
    pub fn is_ancestor_of(self, other: Path<'_>) -> bool {
        other.0.starts_with(self.0)
    }

    /// From the empty path to this one.
    pub fn ancestors(self) -> impl Iterator<Item = Path<'a>> {
        let ends = self.0.match_indices(END).map(|(at, _)| at + 1);
        std::iter::once(0).chain(ends).map(move |end| Path(&self.0[..end]))
    }

    /// The bytes of its first labels.
    fn offset(self, levels: usize) -> usize {
        self.ancestors().nth(levels).unwrap_or(self).0.len()
    }

    /// The labels from `start` up to `end`, which is excluded and may exceed the path.
    pub fn between(self, start: i64, end: i64) -> Result<Path<'a>, DatumError> {
        if start < 0 || start >= self.level_count() as i64 || end < start {
            return Err(DatumError::InvalidParameterValue("invalid positions".into()));
        }
        Ok(Path(&self.0[self.offset(start as usize)..self.offset(end as usize)]))
    }

    /// Negative numbers count from the end. As in PostgreSQL, a negative offset may wrap around twice.
    pub fn subpath(self, offset: i32, length: Option<i32>) -> Result<Path<'a>, DatumError> {
        let count = self.level_count() as i64;
        let from_end = |at: i64| if at < 0 { at + count } else { at };
        let start = from_end(from_end(offset.into()));
        let end = match length.map(i64::from) {
            None => count,
            Some(length) if length < 0 => count + length,
            Some(length) => start + length,
        };
        self.between(start, end)
    }

    /// The first position of `part` from `offset` on, or -1. A negative offset counts from the end.
    pub fn position_of(self, part: Path<'_>, offset: i32) -> i32 {
        let distance = offset.unsigned_abs() as usize;
        let start = if offset < 0 { self.level_count().saturating_sub(distance) } else { distance };

        let rest = format!("{END}{}", &self.0[self.offset(start)..]);
        let found = rest.find(&format!("{END}{}", part.0)).filter(|_| !part.0.is_empty());
        found.map_or(-1, |at| (start + Path(&rest[..at]).level_count()) as i32)
    }

    pub fn followed_by(self, other: Path<'_>) -> Result<Datum, DatumError> {
        check_level_count("ltree levels", self.level_count() + other.level_count())?;
        budget::reserve_value(self.0.len() + other.0.len())?;
        Ok(Path(&[self.0, other.0].concat()).into_datum())
    }

    /// PostgreSQL's hash. With the seed 0, its low half is the hash of 32 bits.
    pub fn hash(self, seed: u64) -> u64 {
        if self.0.is_empty() {
            return seed.wrapping_add(1);
        }
        self.labels()
            .fold(1u64, |all, label| all.wrapping_mul(31).wrapping_add(with_seed(label.as_bytes(), seed)))
    }
}

/// The longest path that is a proper ancestor of all. The empty path has none.
pub fn common_ancestor<'a>(paths: &[Path<'a>]) -> Option<Path<'a>> {
    let mut common = *paths.first()?;
    for path in paths {
        let shared = common.labels().zip(path.labels()).take_while(|(a, b)| a == b).count();
        common = common.ancestors().nth(shared.min(path.level_count().checked_sub(1)?))?;
    }
    Some(common)
}
