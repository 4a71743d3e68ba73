//! The states of one call for all groups, and those that run datum's accumulators.

use crate::ExecError;
use crate::key::compare;
use crate::rows::{Row, row_size};
use crate::vector::Vector;
use datum::function::Accumulator;
use datum::{Datum, EvalContext, TypeId, value_format};
use planner::eval::sort_by;
use planner::plan::{AggregateCall, AggregateFunction};
use std::ops::Range;

/// Results and partial states are those of the function's `Accumulator`.
pub(super) trait States: Send {
    /// Adds empty states, so that there are `len`.
    fn resize(&mut self, len: usize);
    /// Takes rows in their order: `groups` has the group of each, and `values` are as in `CallInput`.
    fn add(&mut self, groups: &[u32], values: &[Vector<'_>], ctx: &EvalContext) -> Result<(), ExecError>;
    /// As `add`, for rows that hold partial states.
    fn merge(&mut self, groups: &[u32], states: &[Vector<'_>], ctx: &EvalContext) -> Result<(), ExecError>;
    /// It has as many values for every group.
    fn state(&self, group: usize) -> Result<Vec<Datum>, ExecError>;
    /// Appends the values of `state`.
    fn put_state(&self, group: usize, out: &mut Vec<u8>) -> Result<(), ExecError> {
        self.state(group)?.iter().for_each(|value| value_format::encode_named(out, value));
        Ok(())
    }
    /// May be asked once for each group.
    fn results(&mut self, groups: Range<usize>, ctx: &EvalContext) -> Result<Vector<'static>, ExecError>;
    fn size_bytes(&self) -> usize;
}

/// An aggregate with the types of its arguments.
pub(super) struct Function {
    pub aggregate: AggregateFunction,
    pub types: Vec<TypeId>,
}

impl Function {
    pub fn accumulator(&self) -> Box<dyn Accumulator> {
        self.aggregate.accumulator(&self.types)
    }
}

pub(super) fn foreign_values() -> ExecError {
    ExecError::Internal("an aggregate met values of another type".into())
}

/// One accumulator for each group.
pub(super) struct Accumulators {
    function: Function,
    accumulators: Vec<Box<dyn Accumulator>>,
    held_bytes: usize,
}

impl Accumulators {
    pub fn new(function: Function) -> Accumulators {
        Accumulators { function, accumulators: Vec::new(), held_bytes: 0 }
    }

    fn each_row(
        &mut self,
        groups: &[u32],
        vectors: &[Vector<'_>],
        take: impl Fn(&mut dyn Accumulator, &[Datum]) -> Result<(), datum::DatumError>,
    ) -> Result<(), ExecError> {
        let mut values = Vec::with_capacity(vectors.len());
        for (row, group) in groups.iter().enumerate() {
            datum::budget::poll()?;
            values.clear();
            values.extend(vectors.iter().map(|vector| vector.datum(row).into_owned()));

            let accumulator = self.accumulators[*group as usize].as_mut();
            self.held_bytes -= accumulator.size();
            take(accumulator, &values)?;
            self.held_bytes += accumulator.size();
        }
        Ok(())
    }
}

impl States for Accumulators {
    fn resize(&mut self, len: usize) {
        self.accumulators.resize_with(len, || {
            let accumulator = self.function.accumulator();
            self.held_bytes += accumulator.size();
            accumulator
        });
    }

    fn add(&mut self, groups: &[u32], values: &[Vector<'_>], ctx: &EvalContext) -> Result<(), ExecError> {
        self.each_row(groups, values, |accumulator, args| accumulator.add(ctx, args))
    }

    fn merge(&mut self, groups: &[u32], states: &[Vector<'_>], ctx: &EvalContext) -> Result<(), ExecError> {
        self.each_row(groups, states, |accumulator, state| accumulator.merge(ctx, state))
    }

    fn state(&self, group: usize) -> Result<Vec<Datum>, ExecError> {
        Ok(self.accumulators[group].state())
    }

    fn results(&mut self, groups: Range<usize>, ctx: &EvalContext) -> Result<Vector<'static>, ExecError> {
        let results = self.accumulators[groups].iter().map(|accumulator| accumulator.result(ctx));
        Ok(Vector::from_datums(results.collect::<Result<_, _>>()?))
    }

    fn size_bytes(&self) -> usize {
        size_of_val(self.accumulators.as_slice()) + self.held_bytes
    }
}

/// Holds the rows of each group, and sorts them before an accumulator sees them.
pub(super) struct Sorted {
    function: Function,
    order: Vec<(TypeId, bool, bool)>,
    /// Which of a row's values are held: the sort keys, then the arguments.
    held_values: Vec<usize>,
    rows: Vec<Vec<Row>>,
    held_bytes: usize,
}

impl Sorted {
    pub fn new(function: Function, call: &AggregateCall) -> Sorted {
        let arg_count = function.types.len();
        let direct_args = function.aggregate.registered().and_then(|aggregate| aggregate.direct_args);
        let mut first_key = direct_args.map_or(arg_count, usize::from);
        let mut order: Vec<_> =
            call.order_by.iter().map(|key| (key.expr.ty().id, key.descending, key.nulls_first)).collect();
        if order.is_empty() {
            // PostgreSQL finds distinct values by sorting them, and the result shows it.
            (first_key, order) = (0, function.types.iter().map(|ty| (*ty, false, false)).collect());
        }

        let held_values = (first_key..first_key + order.len()).chain(0..arg_count).collect();
        Sorted { function, order, held_values, rows: Vec::new(), held_bytes: 0 }
    }
}

fn not_partial() -> ExecError {
    ExecError::Internal("an aggregate over sorted rows has no partial state".into())
}

impl States for Sorted {
    fn resize(&mut self, len: usize) {
        self.rows.resize_with(len, Vec::new);
    }

    fn add(&mut self, groups: &[u32], values: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        for (row, group) in groups.iter().enumerate() {
            let held: Row = self.held_values.iter().map(|at| values[*at].datum(row).into_owned()).collect();
            self.held_bytes += row_size(&held);
            self.rows[*group as usize].push(held);
        }
        Ok(())
    }

    fn merge(&mut self, _: &[u32], _: &[Vector<'_>], _: &EvalContext) -> Result<(), ExecError> {
        Err(not_partial())
    }

    fn state(&self, _: usize) -> Result<Vec<Datum>, ExecError> {
        Err(not_partial())
    }

    fn results(&mut self, groups: Range<usize>, ctx: &EvalContext) -> Result<Vector<'static>, ExecError> {
        let mut results = Vec::with_capacity(groups.len());
        for mut rows in self.rows[groups].iter_mut().map(std::mem::take) {
            sort_by(&mut rows, |a, b| compare(&self.order, a, b))?;
            let mut accumulator = self.function.accumulator();
            for row in rows {
                datum::budget::poll()?;
                accumulator.add(ctx, &row[self.order.len()..])?;
            }
            results.push(accumulator.result(ctx)?);
        }
        Ok(Vector::from_datums(results))
    }

    fn size_bytes(&self) -> usize {
        size_of_val(self.rows.as_slice()) + self.held_bytes
    }
}
