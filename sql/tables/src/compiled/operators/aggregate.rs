//! GROUP BY and aggregate functions, by the accumulators of `datum`. Groups come out in the order of their first rows.

use super::execution::{Execution, Outcome, Row};
use super::sort::Order;
use crate::compiled::eval::passes;
use crate::query::RowBatch;
use datum::{Datum, TypeId};
use planner::Scalar;
use planner::plan::{AggregateCall, AggregateRel, SortKey};
use std::collections::{HashMap, HashSet};

pub(super) struct Aggregation {
    groups: Vec<Scalar>,
    calls: Vec<Call>,
}

struct Call {
    function: &'static datum::Aggregate,
    args: Vec<Scalar>,
    types: Vec<TypeId>,
    filter: Option<Scalar>,
    is_distinct: bool,
    order: Order,
}

impl Aggregation {
    /// Returns `None` for grouping sets, ordered-set aggregates and user-defined aggregates.
    pub fn compile(aggregate: &AggregateRel) -> Option<Aggregation> {
        let calls = aggregate.calls.iter().map(Call::compile).collect::<Option<_>>()?;
        aggregate.sets.is_none().then(|| Aggregation { groups: aggregate.groups.clone(), calls })
    }

    /// `rows` must hold all rows of each of their groups.
    pub fn apply(&self, rows: &[Row], execution: &Execution<'_>) -> Outcome<RowBatch> {
        let mut output = Vec::new();
        for members in self.group(rows, execution)? {
            let mut row = match members.first() {
                Some(first) => execution.project(&self.groups, first)?,
                None => Row::new(),
            };
            for call in &self.calls {
                row.push(call.result(&members, execution)?);
            }
            output.push(execution.counted(row)?);
        }
        Ok(output)
    }

    fn group<'r>(&self, rows: &'r [Row], execution: &Execution<'_>) -> Outcome<Vec<Vec<&'r Row>>> {
        if self.groups.is_empty() {
            return Ok(vec![rows.iter().collect()]);
        }

        let (mut numbers, mut groups) = (HashMap::new(), Vec::new());
        for row in rows {
            let number = *numbers.entry(execution.key(&self.groups, row)?).or_insert_with(|| {
                groups.push(Vec::new());
                groups.len() - 1
            });
            groups[number].push(row);
        }
        Ok(groups)
    }
}

impl Call {
    fn compile(call: &AggregateCall) -> Option<Call> {
        let function = call.function.registered().filter(|function| function.direct_args.is_none())?;

        // PostgreSQL finds distinct values by sorting them, and the result shows it.
        let mut keys = call.order_by.clone();
        if call.distinct && keys.is_empty() {
            let ascending =
                |arg: &Scalar| SortKey { expr: arg.clone(), descending: false, nulls_first: false };
            keys.extend(call.args.iter().map(ascending));
        }

        Some(Call {
            function,
            args: call.args.clone(),
            types: call.args.iter().map(|arg| arg.ty().id).collect(),
            filter: call.filter.clone(),
            is_distinct: call.distinct,
            order: Order::new(&keys),
        })
    }

    fn result(&self, members: &[&Row], execution: &Execution<'_>) -> Outcome<Datum> {
        let env = execution.env();
        datum::budget::spend(members.len())?;

        let (mut chosen, mut seen) = (Vec::with_capacity(members.len()), HashSet::new());
        for row in members {
            if passes(self.filter.as_ref(), row, env)?
                && (!self.is_distinct || seen.insert(execution.key(&self.args, row)?))
            {
                chosen.push(*row);
            }
        }

        // An accumulator holds no more than its arguments, which are counted.
        let mut accumulator = (self.function.create)(&self.types);
        for row in self.order.sort(chosen, execution)? {
            let args = execution.project(&self.args, row)?;
            if !(self.function.skips_null && args.iter().any(Datum::is_null)) {
                accumulator.add(env.ctx, &args)?;
            }
        }
        Ok(accumulator.result(env.ctx)?)
    }
}
