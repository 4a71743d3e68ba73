//! The union and the intersection of range values and of multiranges.

use super::aggregate;
use super::simple::Fold;
use crate::function::{Accumulator, Aggregate};
use crate::functions::args::get;
use crate::range_types::{Piece, RangeType, RangeValue};
use crate::{Datum, DatumError, EvalContext, TypeId as T};

/// Pieces that gather before the first attempt to join them.
const JOINED_FROM: usize = 64;

/// Joins its pieces whenever their number has doubled, so a row costs a logarithm and overlapping rows take no memory.
#[derive(Default)]
struct Union {
    /// `None` until the first row.
    kind: Option<RangeType>,
    pieces: Vec<Piece>,
    /// How many pieces the last joining left.
    joined: usize,
    bytes: usize,
}

impl Union {
    fn value(&self) -> Datum {
        self.kind.map_or(Datum::Null, |kind| RangeValue::multirange(kind, self.pieces.clone()).into())
    }
}

impl Accumulator for Union {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let Some(next) = get::<Option<&RangeValue>>(args, 0)? else { return Ok(()) };
        self.kind = Some(next.kind());
        self.pieces.extend_from_slice(next.pieces());
        self.bytes += next.size() - size_of::<RangeValue>();

        if self.pieces.len() >= JOINED_FROM.max(2 * self.joined) {
            let joined = RangeValue::multirange(next.kind(), std::mem::take(&mut self.pieces));
            (self.pieces, self.bytes) = (joined.pieces().to_vec(), joined.size());
            self.joined = self.pieces.len();
        }
        Ok(())
    }
    fn state(&self) -> Vec<Datum> {
        vec![self.value()]
    }
    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.add(ctx, state)
    }
    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.value())
    }
    fn size(&self) -> usize {
        size_of::<Self>() + self.bytes
    }
}

fn union(_: &[T]) -> Box<dyn Accumulator> {
    Box::new(Union::default())
}

fn intersection(_: &[T]) -> Box<dyn Accumulator> {
    Box::new(Fold::new(|a, b| match (a, b) {
        (Datum::Range(a), Datum::Range(b)) => Ok(a.intersection(b).into()),
        _ => Err(DatumError::Internal("range_intersect_agg met a value of another type".into())),
    }))
}

const RANGE: T = T::ANYRANGE;
const MULTI: T = T::ANYMULTIRANGE;

pub static AGGREGATES: &[Aggregate] = &[
    aggregate(4301, "range_agg", &[RANGE], MULTI, &[MULTI], union),
    aggregate(6227, "range_agg", &[MULTI], MULTI, &[MULTI], union),
    aggregate(4450, "range_intersect_agg", &[RANGE], RANGE, &[RANGE], intersection),
    aggregate(4389, "range_intersect_agg", &[MULTI], MULTI, &[MULTI], intersection),
];
