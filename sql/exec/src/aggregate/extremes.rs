//! `min` and `max`, as one value for each group.

use super::states::{States, foreign_values};
use crate::ExecError;
use crate::column::Form;
use crate::rows::row_size;
use crate::vector::{Values, Vector, int_datum, unpadded};
use datum::compare::compare;
use datum::numeric::Small;
use datum::{Datum, EvalContext, TypeId};
use std::cmp::Ordering;
use std::ops::Range;
use std::slice;

/// Extremes of integers, dates and timestamps.
pub(super) struct IntExtremes {
    form: Form,
    /// How a value compares with the one that it replaces.
    better: Ordering,
    best: Vec<Option<i64>>,
}

impl IntExtremes {
    pub fn new(form: Form, better: Ordering) -> IntExtremes {
        IntExtremes { form, better, best: Vec::new() }
    }

    fn datum(&self, group: usize) -> Datum {
        self.best[group].map_or(Datum::Null, |best| int_datum(self.form, best))
    }
}

impl States for IntExtremes {
    fn resize(&mut self, len: usize) {
        self.best.resize(len, None);
    }

    fn add(&mut self, groups: &[u32], values: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        let vector = &values[0];
        let Values::Int(_, values) = &vector.values else {
            return if vector.is_all_null() { Ok(()) } else { Err(foreign_values()) };
        };
        for (row, (group, value)) in groups.iter().zip(values).enumerate() {
            let best = &mut self.best[*group as usize];
            if !vector.is_null(row) && best.is_none_or(|best| value.cmp(&best) == self.better) {
                *best = Some(*value);
            }
        }
        Ok(())
    }

    fn merge(&mut self, groups: &[u32], states: &[Vector<'_>], ctx: &EvalContext) -> Result<(), ExecError> {
        self.add(groups, states, ctx)
    }

    fn state(&self, group: usize) -> Result<Vec<Datum>, ExecError> {
        Ok(vec![self.datum(group)])
    }

    fn results(&mut self, groups: Range<usize>, _: &EvalContext) -> Result<Vector<'static>, ExecError> {
        Ok(Vector::from_datums(groups.map(|group| self.datum(group)).collect()))
    }

    fn size_bytes(&self) -> usize {
        size_of_val(self.best.as_slice())
    }
}

/// Extremes of any type. Of equal values that print differently the last one stays, and of char(n) the first.
pub(super) struct Extremes {
    ty: TypeId,
    better: Ordering,
    best: Vec<Datum>,
    /// What the values of `best` point to.
    held_bytes: usize,
}

impl Extremes {
    pub fn new(ty: TypeId, better: Ordering) -> Extremes {
        Extremes { ty, better, best: Vec::new(), held_bytes: 0 }
    }

    fn replaces(&self, vector: &Vector<'_>, row: usize, best: &Datum) -> bool {
        let by_datum = || match compare(self.ty, &vector.datum(row), best) {
            Ordering::Equal => self.ty != TypeId::BPCHAR,
            order => order == self.better,
        };
        match (&vector.values, best) {
            (_, Datum::Null) => true,
            (Values::Text(texts), Datum::Text(best)) if self.ty == TypeId::BPCHAR => {
                unpadded(texts[row]).cmp(unpadded(best)) == self.better
            }
            (Values::Text(texts), Datum::Text(best)) => texts[row].cmp(best) == self.better,
            (Values::Numeric(smalls), Datum::Numeric(best)) => Small::of(best)
                .map_or_else(by_datum, |best| {
                    smalls[row] != best && smalls[row].compare(best) != self.better.reverse()
                }),
            _ => by_datum(),
        }
    }
}

impl States for Extremes {
    fn resize(&mut self, len: usize) {
        self.best.resize(len, Datum::Null);
    }

    fn add(&mut self, groups: &[u32], values: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        let vector = &values[0];
        for (row, group) in groups.iter().map(|group| *group as usize).enumerate() {
            if !vector.is_null(row) && self.replaces(vector, row, &self.best[group]) {
                let value = vector.datum(row).into_owned();
                self.held_bytes += row_size(slice::from_ref(&value));
                self.held_bytes -= row_size(&[std::mem::replace(&mut self.best[group], value)]);
            }
        }
        Ok(())
    }

    fn merge(&mut self, groups: &[u32], states: &[Vector<'_>], ctx: &EvalContext) -> Result<(), ExecError> {
        self.add(groups, states, ctx)
    }

    fn state(&self, group: usize) -> Result<Vec<Datum>, ExecError> {
        Ok(vec![self.best[group].clone()])
    }

    fn results(&mut self, groups: Range<usize>, _: &EvalContext) -> Result<Vector<'static>, ExecError> {
        Ok(Vector::from_datums(self.best[groups].to_vec()))
    }

    fn size_bytes(&self) -> usize {
        size_of_val(self.best.as_slice()) + self.held_bytes
    }
}
