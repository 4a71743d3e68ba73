//! A range value or a multirange, and what operators make of two.
//!
//! Both are a list of pieces in ascending order with a gap between any two. A range value has at most one piece, so each operator is
//! written once for all mixes of the two.

use super::kind::RangeType;
use super::piece::{Cut, Piece};
use crate::{Datum, DatumError, TypeId};
use std::cmp::Ordering;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub struct RangeValue {
    ty: TypeId,
    kind: RangeType,
    pieces: Vec<Piece>,
}

impl From<RangeValue> for Datum {
    fn from(value: RangeValue) -> Datum {
        Datum::Range(Arc::new(value))
    }
}

impl RangeValue {
    /// `None` is the empty one.
    pub fn range(kind: RangeType, piece: Option<Piece>) -> RangeValue {
        RangeValue { ty: kind.range, kind, pieces: piece.into_iter().collect() }
    }

    /// The union of pieces in any order.
    pub fn multirange(kind: RangeType, mut pieces: Vec<Piece>) -> RangeValue {
        pieces.sort_by(|a, b| a.compare(b, kind.subtype));
        pieces.dedup_by(|next, kept| {
            let touches = next.lower.compare(&kept.upper, kind.subtype).is_le();
            if touches && next.upper.compare(&kept.upper, kind.subtype).is_ge() {
                kept.upper = next.upper.clone();
            }
            touches
        });
        RangeValue { ty: kind.multirange, kind, pieces }
    }

    /// From the pieces of a stored value. `None`: `ty` has no such value.
    pub(crate) fn from_stored(ty: TypeId, pieces: Vec<Piece>) -> Option<RangeValue> {
        let kind = ty.range_type().filter(|kind| ty == kind.multirange || pieces.len() <= 1)?;
        Some(RangeValue { ty, kind, pieces })
    }

    pub fn ty(&self) -> TypeId {
        self.ty
    }

    pub fn kind(&self) -> RangeType {
        self.kind
    }

    pub fn is_multirange(&self) -> bool {
        self.ty == self.kind.multirange
    }

    pub fn pieces(&self) -> &[Piece] {
        &self.pieces
    }

    pub fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// The lower and the upper bound of each piece, ascending.
    pub fn cuts(&self) -> impl Iterator<Item = &Cut> {
        self.pieces.iter().flat_map(|piece| [&piece.lower, &piece.upper])
    }

    pub fn lower(&self) -> Option<&Cut> {
        self.pieces.first().map(|piece| &piece.lower)
    }

    pub fn upper(&self) -> Option<&Cut> {
        self.pieces.last().map(|piece| &piece.upper)
    }

    /// Bytes that it holds outside its datum, an estimate.
    pub fn size(&self) -> usize {
        let values: usize = self.cuts().filter_map(Cut::value).map(Datum::payload_bytes).sum();
        size_of::<RangeValue>() + self.pieces.len() * size_of::<Piece>() + values
    }

    fn order(&self, a: &Cut, b: &Cut) -> Ordering {
        a.compare(b, self.kind.subtype)
    }

    /// Whether both cuts exist, and their order passes a test.
    fn are_ordered(&self, a: Option<&Cut>, b: Option<&Cut>, test: fn(Ordering) -> bool) -> bool {
        a.zip(b).is_some_and(|(a, b)| test(self.order(a, b)))
    }

    /// The order of ORDER BY: cut by cut, and the one that ends earlier first.
    pub fn compare(&self, other: &RangeValue) -> Ordering {
        let mut orders = self.cuts().zip(other.cuts()).map(|(a, b)| self.order(a, b));
        orders.find(|order| order.is_ne()).unwrap_or_else(|| self.pieces.len().cmp(&other.pieces.len()))
    }

    /// The pieces that end after a cut.
    fn pieces_after(&self, cut: &Cut) -> &[Piece] {
        &self.pieces[self.pieces.partition_point(|piece| self.order(&piece.upper, cut).is_le())..]
    }

    /// The pieces that share values with another.
    fn pieces_meeting(&self, other: &Piece) -> &[Piece] {
        let later = self.pieces_after(&other.lower);
        &later[..later.partition_point(|piece| self.order(&piece.lower, &other.upper).is_lt())]
    }

    pub fn overlaps(&self, other: &RangeValue) -> bool {
        other.pieces.iter().any(|piece| !self.pieces_meeting(piece).is_empty())
    }

    pub fn contains(&self, other: &RangeValue) -> bool {
        other.pieces.iter().all(|inner| {
            self.pieces_after(&inner.lower).first().is_some_and(|outer| {
                self.order(&outer.lower, &inner.lower).is_le()
                    && self.order(&inner.upper, &outer.upper).is_le()
            })
        })
    }

    pub fn contains_element(&self, element: &Datum) -> bool {
        let below = Cut::Below(element.clone());
        self.pieces_after(&below).first().is_some_and(|piece| self.order(&piece.lower, &below).is_le())
    }

    /// `<<`
    pub fn is_before(&self, other: &RangeValue) -> bool {
        self.are_ordered(self.upper(), other.lower(), Ordering::is_le)
    }

    /// `&<`
    pub fn ends_no_later(&self, other: &RangeValue) -> bool {
        self.are_ordered(self.upper(), other.upper(), Ordering::is_le)
    }

    /// `&>`
    pub fn starts_no_earlier(&self, other: &RangeValue) -> bool {
        self.are_ordered(self.lower(), other.lower(), Ordering::is_ge)
    }

    /// `-|-`. As in PostgreSQL, only the outermost bounds of a multirange count.
    pub fn is_adjacent(&self, other: &RangeValue) -> bool {
        self.are_ordered(self.upper(), other.lower(), Ordering::is_eq)
            || self.are_ordered(other.upper(), self.lower(), Ordering::is_eq)
    }

    /// The multirange of the same values.
    pub fn to_multirange(&self) -> RangeValue {
        RangeValue { ty: self.kind.multirange, ..self.clone() }
    }

    /// The smallest range value that contains it.
    pub fn hull(&self) -> RangeValue {
        let ends = self.lower().cloned().zip(self.upper().cloned());
        RangeValue::range(self.kind, ends.map(|(lower, upper)| Piece { lower, upper }))
    }

    /// The smallest range value that contains both.
    pub fn merge(&self, other: &RangeValue) -> RangeValue {
        let (Some(a), Some(b)) = (self.pieces.first(), other.pieces.first()) else {
            return if self.is_empty() { other.clone() } else { self.clone() };
        };
        let lower = if self.order(&a.lower, &b.lower).is_lt() { &a.lower } else { &b.lower };
        let upper = if self.order(&a.upper, &b.upper).is_gt() { &a.upper } else { &b.upper };
        RangeValue::range(self.kind, Some(Piece { lower: lower.clone(), upper: upper.clone() }))
    }

    /// # Errors
    /// For the client: two range values have a gap between them.
    pub fn union(&self, other: &RangeValue) -> Result<RangeValue, DatumError> {
        if self.is_multirange() {
            return Ok(RangeValue::multirange(self.kind, [self.pieces(), other.pieces()].concat()));
        }
        if self.is_empty() || other.is_empty() || self.overlaps(other) || self.is_adjacent(other) {
            return Ok(self.merge(other));
        }
        Err(DatumError::InvalidRangeValue("result of range union would not be contiguous"))
    }

    pub fn intersection(&self, other: &RangeValue) -> RangeValue {
        let mut pieces = Vec::new();
        for a in &self.pieces {
            pieces.extend(other.pieces_meeting(a).iter().map(|b| {
                let lower = if self.order(&a.lower, &b.lower).is_ge() { &a.lower } else { &b.lower };
                let upper = if self.order(&a.upper, &b.upper).is_le() { &a.upper } else { &b.upper };
                Piece { lower: lower.clone(), upper: upper.clone() }
            }));
        }
        RangeValue { ty: self.ty, kind: self.kind, pieces }
    }

    /// # Errors
    /// For the client: a range value would fall into two.
    pub fn difference(&self, other: &RangeValue) -> Result<RangeValue, DatumError> {
        let (mut pieces, subtype) = (Vec::new(), self.kind.subtype);
        for piece in &self.pieces {
            let mut from = &piece.lower;
            for hole in other.pieces_meeting(piece) {
                pieces.extend(Piece::unless_empty(from.clone(), hole.lower.clone(), subtype));
                from = &hole.upper;
            }
            pieces.extend(Piece::unless_empty(from.clone(), piece.upper.clone(), subtype));
        }
        RangeValue::from_stored(self.ty, pieces)
            .ok_or(DatumError::InvalidRangeValue("result of range difference would not be contiguous"))
    }
}
