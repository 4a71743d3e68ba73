//! `count`, and `sum` and `avg` of integers and numerics, in a few words for each group.

use super::states::{Function, States, foreign_values};
use crate::ExecError;
use crate::column::Form;
use crate::vector::{Values, Vector};
use datum::numeric::{self, Small};
use datum::{Datum, EvalContext, Numeric, TypeId, value_format};
use std::collections::HashMap;
use std::ops::Range;

/// Bytes of a sum that has left the machine words, an estimate.
const LARGE_SUM_BYTES: usize = 96;

#[derive(Default)]
pub(super) struct Counts(Vec<i64>);

impl States for Counts {
    fn resize(&mut self, len: usize) {
        self.0.resize(len, 0);
    }

    fn add(&mut self, groups: &[u32], _: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        match self.0.as_mut_slice() {
            [only] => *only += groups.len() as i64,
            counts => groups.iter().for_each(|group| counts[*group as usize] += 1),
        }
        Ok(())
    }

    fn merge(&mut self, groups: &[u32], states: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        let [Vector { values: Values::Int(_, counts), .. }] = states else { return Err(foreign_values()) };
        groups.iter().zip(counts).for_each(|(group, count)| self.0[*group as usize] += count);
        Ok(())
    }

    fn state(&self, group: usize) -> Result<Vec<Datum>, ExecError> {
        Ok(vec![Datum::Int8(self.0[group])])
    }

    fn put_state(&self, group: usize, out: &mut Vec<u8>) -> Result<(), ExecError> {
        value_format::encode(out, &Datum::Int8(self.0[group]));
        Ok(())
    }

    fn results(&mut self, groups: Range<usize>, _: &EvalContext) -> Result<Vector<'static>, ExecError> {
        Ok(Vector { values: Values::Int(Form::Int8, self.0[groups].to_vec()), nulls: None })
    }

    fn size_bytes(&self) -> usize {
        size_of_val(self.0.as_slice())
    }
}

/// `digits * 10^-scale`, at the greatest scale of its values.
#[derive(Clone, Copy, Default)]
struct Sum {
    digits: i128,
    count: i64,
    scale: u8,
}

impl Sum {
    /// Changes nothing and gives `None` if the result would not fit.
    #[inline]
    fn checked_add(&mut self, value: Small) -> Option<()> {
        if value.scale == self.scale {
            self.digits = self.digits.checked_add(value.digits.into())?;
            return Some(());
        }
        self.add_at_other_scale(value)
    }

    #[inline(never)]
    fn add_at_other_scale(&mut self, value: Small) -> Option<()> {
        if value.scale < self.scale {
            self.digits = self.digits.checked_add(value.digits_at(self.scale)?)?;
        } else if self.digits == 0 {
            (self.digits, self.scale) = (value.digits.into(), value.scale);
        } else {
            let factor = 10i128.checked_pow((value.scale - self.scale).into())?;
            self.digits = self.digits.checked_mul(factor)?.checked_add(value.digits.into())?;
            self.scale = value.scale;
        }
        Some(())
    }
}

pub(super) struct Sums {
    function: Function,
    sums: Vec<Sum>,
    /// For some groups, the sum of those values that did not fit into `sums`.
    large: HashMap<usize, Numeric>,
}

impl Sums {
    pub fn new(function: Function) -> Sums {
        Sums { function, sums: Vec::new(), large: HashMap::new() }
    }

    /// Adds each value, as one that stands for `count(row)` rows.
    fn add_counted(
        &mut self,
        groups: &[u32],
        vector: &Vector<'_>,
        count: impl Fn(usize) -> i64,
    ) -> Result<(), ExecError> {
        let done = match &vector.values {
            Values::Int(_, v) => self.add_smalls(groups, v.iter().map(|v| Small::integer(*v)), &count),
            Values::Numeric(v) => self.add_smalls(groups, v.iter().copied(), &count),
            _ => 0,
        };

        let mut add = |row: usize, small: Option<Small>| {
            let group = groups[row] as usize;
            let sum = &mut self.sums[group];
            sum.count += count(row);
            match small.and_then(|small| sum.checked_add(small)) {
                Some(()) => Ok(()),
                None => add_large(self.large.entry(group).or_insert_with(Numeric::zero), &vector.datum(row)),
            }
        };
        match &vector.values {
            Values::Int(_, v) => {
                v.iter().enumerate().skip(done).try_for_each(|(row, v)| add(row, Some(Small::integer(*v))))
            }
            Values::Numeric(v) => v.iter().enumerate().skip(done).try_for_each(|(row, v)| add(row, Some(*v))),
            Values::Datums(v) => v.iter().enumerate().try_for_each(|(row, datum)| match datum {
                Datum::Numeric(numeric) => add(row, Small::of(numeric)),
                _ => add(row, None),
            }),
            _ => Err(foreign_values()),
        }
    }

    /// As `add_counted`, up to the first value whose sum would not fit. Says how many it has added.
    fn add_smalls(
        &mut self,
        groups: &[u32],
        values: impl Iterator<Item = Small>,
        count: impl Fn(usize) -> i64,
    ) -> usize {
        let (sums, mut done) = (self.sums.as_mut_slice(), 0);
        for (group, value) in groups.iter().zip(values) {
            let sum = &mut sums[*group as usize];
            if sum.checked_add(value).is_none() {
                break;
            }
            sum.count += count(done);
            done += 1;
        }
        done
    }

    /// The results of `sum`, if all of them fit a word.
    fn small_results(&self, groups: Range<usize>) -> Option<Vector<'static>> {
        let sum =
            self.function.aggregate.registered().filter(|own| own.name == "sum" && self.large.is_empty())?;

        let sums = &self.sums[groups];
        let smalls =
            sums.iter().map(|sum| Some(Small { digits: sum.digits.try_into().ok()?, scale: sum.scale }));
        let values = match sum.result {
            TypeId::INT8 => Values::Int(Form::Int8, smalls.map(|s| Some(s?.digits)).collect::<Option<_>>()?),
            _ => Values::Numeric(smalls.collect::<Option<_>>()?),
        };
        let nulls: Vec<bool> = sums.iter().map(|sum| sum.count == 0).collect();
        Some(Vector { values, nulls: nulls.contains(&true).then_some(nulls) })
    }
}

#[cold]
fn add_large(sum: &mut Numeric, value: &Datum) -> Result<(), ExecError> {
    *sum = sum.add(&numeric::from_datum(value).ok_or_else(foreign_values)?)?;
    Ok(())
}

impl States for Sums {
    fn resize(&mut self, len: usize) {
        self.sums.resize(len, Sum::default());
    }

    fn add(&mut self, groups: &[u32], values: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        self.add_counted(groups, &values[0], |_| 1)
    }

    fn merge(&mut self, groups: &[u32], states: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        let [Vector { values: Values::Int(_, counts), .. }, sums] = states else {
            return Err(foreign_values());
        };
        self.add_counted(groups, sums, |row| counts[row])
    }

    fn state(&self, group: usize) -> Result<Vec<Datum>, ExecError> {
        let Sum { digits, count, scale } = self.sums[group];
        let mut total = Numeric::new(digits, scale.into());
        if let Some(large) = self.large.get(&group) {
            total = total.add(large)?;
        }
        Ok(vec![Datum::Int8(count), Datum::Numeric(total)])
    }

    fn put_state(&self, group: usize, out: &mut Vec<u8>) -> Result<(), ExecError> {
        let Sum { digits, count, scale } = self.sums[group];
        match i64::try_from(digits) {
            Ok(digits) if !self.large.contains_key(&group) => {
                value_format::encode(out, &Datum::Int8(count));
                value_format::encode_small_numeric(out, Small { digits, scale });
            }
            _ => self.state(group)?.iter().for_each(|value| value_format::encode(out, value)),
        }
        Ok(())
    }

    fn results(&mut self, groups: Range<usize>, ctx: &EvalContext) -> Result<Vector<'static>, ExecError> {
        if let Some(results) = self.small_results(groups.clone()) {
            return Ok(results);
        }

        let result = |group| -> Result<Datum, ExecError> {
            let mut accumulator = self.function.accumulator();
            accumulator.merge(ctx, &self.state(group)?)?;
            Ok(accumulator.result(ctx)?)
        };
        Ok(Vector::from_datums(groups.map(result).collect::<Result<_, _>>()?))
    }

    fn size_bytes(&self) -> usize {
        size_of_val(self.sums.as_slice()) + self.large.len() * LARGE_SUM_BYTES
    }
}
