//! Bounds as cuts between values, which have one order whether they are lower or upper bounds.
//!
//! `[1,5)` lies between `Below(1)` and `Below(5)`, and `(1,5]` between `Above(1)` and `Above(5)`. So two pieces overlap if each starts
//! before the other ends, and are adjacent if one ends at the cut where the other starts.

use super::kind::RangeType;
use crate::compare::compare;
use crate::{Datum, DatumError, TypeId};
use std::cmp::Ordering;

/// A place between the values of a subtype. Its value is never NULL.
#[derive(Clone, Debug)]
pub enum Cut {
    /// The lower bound of what has none.
    Start,
    Below(Datum),
    Above(Datum),
    /// The upper bound of what has none.
    End,
}

impl Cut {
    /// The lower bound that a bracket, `[` or `(`, makes of a value. NULL stands for no bound.
    pub fn lower(value: Datum, bracket: char) -> Cut {
        match value {
            Datum::Null => Cut::Start,
            value if bracket == '[' => Cut::Below(value),
            value => Cut::Above(value),
        }
    }

    /// As `lower`, with `]` or `)`.
    pub fn upper(value: Datum, bracket: char) -> Cut {
        match value {
            Datum::Null => Cut::End,
            value if bracket == ']' => Cut::Above(value),
            value => Cut::Below(value),
        }
    }

    pub fn value(&self) -> Option<&Datum> {
        match self {
            Cut::Below(value) | Cut::Above(value) => Some(value),
            Cut::Start | Cut::End => None,
        }
    }

    /// Its place among the kinds of cuts. The number is on disk.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            Cut::Start => 0,
            Cut::Below(_) => 1,
            Cut::Above(_) => 2,
            Cut::End => 3,
        }
    }

    /// The reverse of `rank` and `value`, with NULL for no value.
    pub(crate) fn from_rank(rank: u8, value: Datum) -> Option<Cut> {
        match (rank, value.is_null()) {
            (0, true) => Some(Cut::Start),
            (1, false) => Some(Cut::Below(value)),
            (2, false) => Some(Cut::Above(value)),
            (3, true) => Some(Cut::End),
            _ => None,
        }
    }

    pub fn compare(&self, other: &Cut, subtype: TypeId) -> Ordering {
        let values = self.value().zip(other.value());
        values.map_or(Ordering::Equal, |(a, b)| compare(subtype, a, b)).then(self.rank().cmp(&other.rank()))
    }

    /// The same place of a discrete subtype, as the cut below a value. An infinite date has no successor, and stays.
    fn canonical(self) -> Result<Cut, DatumError> {
        let next = match &self {
            Cut::Above(Datum::Int4(n)) => {
                Datum::Int4(n.checked_add(1).ok_or_else(|| DatumError::out_of_range("integer"))?)
            }
            Cut::Above(Datum::Int8(n)) => {
                Datum::Int8(n.checked_add(1).ok_or_else(|| DatumError::out_of_range("bigint"))?)
            }
            Cut::Above(Datum::Date(day)) if !matches!(*day, i32::MIN | i32::MAX) => {
                if !crate::datetime::date_is_valid(day + 1) {
                    return Err(DatumError::DatetimeFieldOverflow("date out of range".to_owned()));
                }
                Datum::Date(day + 1)
            }
            _ => return Ok(self),
        };
        Ok(Cut::Below(next))
    }
}

/// The values between two cuts, of which `lower` comes first.
#[derive(Clone, Debug)]
pub struct Piece {
    pub lower: Cut,
    pub upper: Cut,
}

impl Piece {
    /// The canonical form of bounds that a user gives. `None`: nothing lies between them.
    ///
    /// # Errors
    /// For the client: they are the wrong way round, or a value has no successor.
    pub fn between(kind: RangeType, lower: Cut, upper: Cut) -> Result<Option<Piece>, DatumError> {
        if lower.value().zip(upper.value()).is_some_and(|(a, b)| compare(kind.subtype, a, b).is_gt()) {
            let text = "range lower bound must be less than or equal to range upper bound";
            return Err(DatumError::InvalidRangeValue(text));
        }
        match Piece::unless_empty(lower, upper, kind.subtype) {
            Some(Piece { lower, upper }) if kind.is_discrete() => {
                Ok(Piece::unless_empty(lower.canonical()?, upper.canonical()?, kind.subtype))
            }
            piece => Ok(piece),
        }
    }

    pub(super) fn unless_empty(lower: Cut, upper: Cut, subtype: TypeId) -> Option<Piece> {
        lower.compare(&upper, subtype).is_lt().then_some(Piece { lower, upper })
    }

    pub fn includes_lower(&self) -> bool {
        matches!(self.lower, Cut::Below(_))
    }

    pub fn includes_upper(&self) -> bool {
        matches!(self.upper, Cut::Above(_))
    }

    pub(super) fn compare(&self, other: &Piece, subtype: TypeId) -> Ordering {
        self.lower.compare(&other.lower, subtype).then_with(|| self.upper.compare(&other.upper, subtype))
    }
}
