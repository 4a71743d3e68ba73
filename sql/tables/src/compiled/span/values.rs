//! The values of one column that a constraint admits, in their key form and in the order of the keys.

use crate::compiled::eval::{Env, eval};
use crate::error::{SqlError, SqlResult};
use catalog::row::KeyColumn;
use datum::Datum;
use kv::key::prefix_end;
use planner::Scalar;
use planner::plan::ColumnConstraint;
use std::ops::Range;

/// The end of a run that reaches behind all values. No key of a value begins so.
pub const OPEN_END: [u8; 2] = [0xFF; 2];

/// Sorted, without doubles or overlaps.
#[derive(Debug, PartialEq, Eq, Hash)]
pub enum ValueSet {
    Points(Vec<Vec<u8>>),
    /// None is empty.
    Runs(Vec<Range<Vec<u8>>>),
}

/// Evaluates constraints for one column.
pub struct Column<'a> {
    pub key: &'a KeyColumn,
    /// If it is the region column: the only value that it has in this part of the index.
    pub region: Option<&'a Datum>,
    pub env: Env<'a>,
}

impl ValueSet {
    pub fn count(&self) -> usize {
        match self {
            ValueSet::Points(points) => points.len(),
            ValueSet::Runs(runs) => runs.len(),
        }
    }

    /// One run from the first value to the last. It has several.
    pub fn hull(&self) -> Range<Vec<u8>> {
        let last = self.count() - 1;
        match self {
            ValueSet::Points(points) => points[0].clone()..prefix_end(&points[last]).to_vec(),
            ValueSet::Runs(runs) => runs[0].start.clone()..runs[last].end.clone(),
        }
    }

    /// What follows the column at the front of `key`, as far as a further constraint may ask. `None`: its value is not in the set.
    pub fn behind<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        match self {
            ValueSet::Points(points) => {
                let before = points.partition_point(|point| point[..] <= *key).checked_sub(1)?;
                key.strip_prefix(&points[before][..])
            }
            ValueSet::Runs(runs) => {
                let before = runs.partition_point(|run| run.start[..] <= *key).checked_sub(1)?;
                (*key < runs[before].end[..]).then_some(&key[..0])
            }
        }
    }

    fn intersect(self, other: ValueSet) -> ValueSet {
        let (own, others) = match (self, other) {
            (ValueSet::Points(mut points), other) | (other, ValueSet::Points(mut points)) => {
                points.retain(|point| other.behind(point).is_some());
                return ValueSet::Points(points);
            }
            (ValueSet::Runs(own), ValueSet::Runs(others)) => (own, others),
        };

        let (mut common, mut at, mut other_at) = (Vec::new(), 0, 0);
        while let (Some(a), Some(b)) = (own.get(at), others.get(other_at)) {
            common.push((&a.start).max(&b.start).clone()..(&a.end).min(&b.end).clone());
            *(if a.end < b.end { &mut at } else { &mut other_at }) += 1;
        }
        runs(common)
    }
}

fn runs(mut runs: Vec<Range<Vec<u8>>>) -> ValueSet {
    runs.retain(|run| run.start < run.end);
    ValueSet::Runs(runs)
}

impl Column<'_> {
    /// # Errors
    /// A value fails, or the statement's budget is spent.
    pub fn admitted(&self, constraint: &ColumnConstraint) -> SqlResult<ValueSet> {
        let value = |value: &Scalar| eval(value, &[], self.env);
        let all = |values: &[Scalar]| values.iter().map(value).collect::<Result<Vec<_>, _>>();
        let none = ValueSet::Runs(Vec::new());

        Ok(match constraint {
            ColumnConstraint::Equal(equal) => ValueSet::Points(self.points(&[value(equal)?])?),
            ColumnConstraint::In(values) => ValueSet::Points(self.points(&all(values)?)?),
            ColumnConstraint::InArray(array) => match value(array)? {
                Datum::Array(array) => ValueSet::Points(self.points(&array.values)?),
                _ => none,
            },
            ColumnConstraint::IsNull => ValueSet::Points(vec![self.encoded(&Datum::Null)]),
            ColumnConstraint::NotIn(values) => match all(values)? {
                values if values.iter().any(Datum::is_null) => none,
                values => self.all_but(self.points(&values)?),
            },
            ColumnConstraint::Range { low, high } => {
                let bound = |bound: &Option<(Scalar, bool)>| {
                    bound
                        .as_ref()
                        .map(|(at, is_inclusive)| value(at).map(|at| (at, *is_inclusive)))
                        .transpose()
                };
                match (bound(low)?, bound(high)?) {
                    (Some((Datum::Null, _)), _) | (_, Some((Datum::Null, _))) => none,
                    (low, high) => runs(vec![self.between(low, high)]),
                }
            }
            ColumnConstraint::Prefix(text) => match value(text)? {
                Datum::Null => none,
                text => {
                    let mut start = self.encoded(&text);
                    start.truncate(start.len() - datum::key::TEXT_END.len());
                    let end = prefix_end(&start).to_vec();
                    runs(vec![Range { start, end }])
                }
            },
            ColumnConstraint::All(parts) => {
                let mut sets = parts.iter().map(|part| self.admitted(part));
                let first = sets.next().transpose()?.unwrap_or(none);
                sets.try_fold(first, |common, set| set.map(|set| common.intersect(set)))?
            }
            ColumnConstraint::Search { .. } => {
                return Err(SqlError::internal("a search was taken for a span"));
            }
        })
    }

    fn encoded(&self, value: &Datum) -> Vec<u8> {
        let mut out = Vec::new();
        self.key.encode(&mut out, value);
        out
    }

    fn points(&self, values: &[Datum]) -> SqlResult<Vec<Vec<u8>>> {
        let is_here =
            |value: &&Datum| !value.is_null() && self.region.is_none_or(|own| value.label() == own.label());
        datum::budget::reserve(values.iter().map(|value| value.extent().encoded_bytes()).sum())?;

        let mut points: Vec<Vec<u8>> =
            values.iter().filter(is_here).map(|value| self.encoded(value)).collect();
        points.sort_unstable();
        points.dedup();
        Ok(points)
    }

    fn all_but(&self, points: Vec<Vec<u8>>) -> ValueSet {
        let (Range { mut start, end }, mut gaps) = (self.between(None, None), Vec::new());
        for point in points {
            let next = prefix_end(&point).to_vec();
            gaps.push(std::mem::replace(&mut start, next)..point);
        }
        gaps.push(start..end);
        runs(gaps)
    }

    /// The values between two bounds, without NULL.
    fn between(&self, low: Option<(Datum, bool)>, high: Option<(Datum, bool)>) -> Range<Vec<u8>> {
        let after = |value: &Datum| prefix_end(&self.encoded(value)).to_vec();
        // In key order the bounds of a descending column change places.
        let (first, last) = if self.key.descending { (high, low) } else { (low, high) };
        let null_first = self.key.descending != self.key.nulls_reversed;

        let start = match first {
            Some((value, true)) => self.encoded(&value),
            Some((value, false)) => after(&value),
            None if null_first => after(&Datum::Null),
            None => Vec::new(),
        };
        let end = match last {
            Some((value, true)) => after(&value),
            Some((value, false)) => self.encoded(&value),
            None if null_first => OPEN_END.to_vec(),
            None => self.encoded(&Datum::Null),
        };
        start..end
    }
}
