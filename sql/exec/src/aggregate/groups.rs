//! The groups of an aggregate that are in memory, with the states of their calls.

use super::extremes::{Extremes, IntExtremes};
use super::inputs::{CallInput, Evaluator, Inputs};
use super::keys::{Keys, put_value};
use super::states::{Accumulators, Function, Sorted, States};
use super::sums::{Counts, Sums};
use super::table::{ABSENT, Admission, ByteTable};
use crate::rows::{BATCH_ROWS, Row};
use crate::vector::{Vector, is_int};
use crate::{ExecError, column};
use arrow::record_batch::RecordBatch;
use datum::value_format::{encode_named, put_varint};
use datum::{EvalContext, SqlType, TypeId};
use planner::plan::{AggregateCall, AggregateFunction};
use planner::{Env, Scalar};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::ops::Range;

/// Aggregates a part of the input, for `lower_final` to finish. All calls must be `AggregateCall::can_be_partial`.
pub(crate) struct Groups {
    evaluator: Evaluator,
    table: GroupTable,
}

impl Groups {
    /// `input` has the types of the batches' columns.
    pub fn new(groups: &[Scalar], calls: &[AggregateCall], input: &[SqlType]) -> Groups {
        Groups {
            evaluator: Evaluator::new(groups, calls, input),
            table: GroupTable::new(groups, None, calls, Feed::Arguments),
        }
    }

    /// # Errors
    /// For the client, of an expression or an accumulator. The groups are then of no use.
    pub fn add(&mut self, batch: &RecordBatch, env: &Env<'_>) -> Result<(), ExecError> {
        self.evaluator.feed(batch, env, |inputs| self.table.take(inputs, Admission::Open, env.ctx).map(drop))
    }

    /// The memory that it holds, an estimate.
    pub fn size_bytes(&self) -> usize {
        self.table.size_bytes()
    }

    /// A row for each group: its values, then `Accumulator::state` of each call. Without input there is no row.
    ///
    /// # Errors
    /// For the client (overflow).
    pub fn into_states(self) -> Result<Vec<Row>, ExecError> {
        self.table.states()
    }

    /// The same as bytes, which `decode_states` reads.
    ///
    /// # Errors
    /// As `into_states`.
    pub fn into_encoded(self) -> Result<Vec<u8>, ExecError> {
        self.table.encoded_states()
    }
}

/// What the calls of a table are given.
#[derive(Clone, Copy)]
pub(super) enum Feed {
    Arguments,
    PartialStates,
}

pub(super) struct GroupTable {
    pub keys: Keys,
    calls: Vec<Call>,
    feed: Feed,
}

enum Call {
    Function { states: Box<dyn States>, distinct: Option<Seen> },
    Grouping(Vec<usize>),
}

/// The arguments that each group of a DISTINCT call has had.
struct Seen {
    types: Vec<TypeId>,
    table: ByteTable,
}

/// A row that has found no group in one grouping set.
pub(super) struct Leftover {
    pub row: usize,
    pub set: usize,
}

impl GroupTable {
    pub fn new(
        groups: &[Scalar],
        sets: Option<&[Vec<usize>]>,
        calls: &[AggregateCall],
        feed: Feed,
    ) -> GroupTable {
        let keys = Keys::new(groups.iter().map(|group| group.ty().id).collect(), sets);
        GroupTable { keys, calls: calls.iter().map(Call::new).collect(), feed }
    }

    pub fn size_bytes(&self) -> usize {
        self.keys.size_bytes() + self.calls.iter().map(Call::size_bytes).sum::<usize>()
    }

    /// Adds rows to their groups, and returns those for which a closed table has none.
    pub fn take(
        &mut self,
        inputs: &Inputs<'_>,
        admission: Admission,
        ctx: &EvalContext,
    ) -> Result<Vec<Leftover>, ExecError> {
        let sets = self.keys.assign(inputs, admission)?;
        self.resize();

        let mut leftovers = Vec::new();
        for (set, groups) in sets.iter().enumerate() {
            datum::budget::spend(groups.len())?;
            for (call, input) in self.calls.iter_mut().zip(&inputs.calls) {
                call.take(groups, input, self.feed, ctx)?;
            }
            if admission == Admission::Closed {
                let rows =
                    (0..inputs.len).filter(|row| groups[*row] == ABSENT && inputs.counts_for(*row, set));
                leftovers.extend(rows.map(|row| Leftover { row, set }));
            }
        }
        Ok(leftovers)
    }

    /// As `Keys::open_totals`.
    pub fn open_totals(&mut self) -> Result<(), ExecError> {
        self.keys.open_totals()?;
        self.resize();
        Ok(())
    }

    fn resize(&mut self) {
        for call in &mut self.calls {
            if let Call::Function { states, .. } = call {
                states.resize(self.keys.len());
            }
        }
    }

    /// As `Groups::into_states`.
    pub fn states(&self) -> Result<Vec<Row>, ExecError> {
        let GroupTable { keys, calls, .. } = self;
        let mut rows = Vec::with_capacity(keys.len());
        for start in (0..keys.len()).step_by(BATCH_ROWS) {
            let groups = start..keys.len().min(start + BATCH_ROWS);
            let values = keys.values(groups.clone())?;
            for group in groups {
                let mut row: Row =
                    values.iter().map(|value| value.datum(group - start).into_owned()).collect();
                for states in calls.iter().filter_map(Call::states) {
                    row.extend(states.state(group)?);
                }
                rows.push(row);
            }
        }
        Ok(rows)
    }

    fn encoded_states(&self) -> Result<Vec<u8>, ExecError> {
        let calls: Vec<&dyn States> = self.calls.iter().filter_map(Call::states).collect();
        let mut out = Vec::new();
        for start in (0..self.keys.len()).step_by(BATCH_ROWS) {
            let groups = start..self.keys.len().min(start + BATCH_ROWS);
            let values = self.keys.values(groups.clone())?;
            let mut width = values.len();
            for states in &calls {
                width += states.state(start)?.len();
            }

            for group in groups {
                put_varint(&mut out, width as u64);
                values.iter().for_each(|value| encode_named(&mut out, &value.datum(group - start)));
                calls.iter().try_for_each(|states| states.put_state(group, &mut out))?;
            }
        }
        Ok(out)
    }

    /// The output for some groups: their values, then the calls' results.
    pub fn output(
        &mut self,
        groups: Range<usize>,
        ctx: &EvalContext,
    ) -> Result<Vec<Vector<'static>>, ExecError> {
        let mut columns = self.keys.values(groups.clone())?;
        for call in &mut self.calls {
            columns.push(match call {
                Call::Function { states, .. } => states.results(groups.clone(), ctx)?,
                Call::Grouping(positions) => {
                    let masks = groups.clone().map(|group| self.keys.grouping(group, positions));
                    Vector::from_datums(masks.collect::<Result<_, _>>()?)
                }
            });
        }
        Ok(columns)
    }
}

impl Call {
    fn new(call: &AggregateCall) -> Call {
        let name = match &call.function {
            AggregateFunction::Registered(aggregate) => aggregate.name,
            AggregateFunction::Own(_) => "",
            AggregateFunction::Grouping(positions) => return Call::Grouping(positions.clone()),
        };
        let types: Vec<TypeId> = call.args.iter().map(|arg| arg.ty().id).collect();
        let distinct = call.distinct.then(|| Seen { types: types.clone(), table: ByteTable::new() });

        // The states in columns give one result for distinct values in any order.
        let (first, function) =
            (types.first().copied(), Function { aggregate: call.function.clone(), types });
        let better = if name == "min" { Ordering::Less } else { Ordering::Greater };
        let states: Box<dyn States> = match (name, first) {
            _ if !call.order_by.is_empty() => Box::new(Sorted::new(function, call)),
            ("count", _) => Box::<Counts>::default(),
            ("sum" | "avg", Some(TypeId::INT2 | TypeId::INT4 | TypeId::INT8 | TypeId::NUMERIC)) => {
                Box::new(Sums::new(function))
            }
            ("min" | "max", Some(ty)) if is_int(column::form(ty)) => {
                Box::new(IntExtremes::new(column::form(ty), better))
            }
            ("min" | "max", Some(ty)) => Box::new(Extremes::new(ty, better)),
            _ if call.distinct => Box::new(Sorted::new(function, call)),
            _ => Box::new(Accumulators::new(function)),
        };
        Call::Function { states, distinct }
    }

    fn states(&self) -> Option<&dyn States> {
        match self {
            Call::Function { states, .. } => Some(states.as_ref()),
            Call::Grouping(_) => None,
        }
    }

    fn size_bytes(&self) -> usize {
        let Call::Function { states, distinct } = self else { return 0 };
        states.size_bytes() + distinct.as_ref().map_or(0, |seen| seen.table.size_bytes())
    }

    /// `groups` has the group of every row, also of those that the call leaves out.
    fn take(
        &mut self,
        groups: &[u32],
        input: &CallInput<'_>,
        feed: Feed,
        ctx: &EvalContext,
    ) -> Result<(), ExecError> {
        let Call::Function { states, distinct } = self else { return Ok(()) };
        let mut groups = match input.rows.len() == groups.len() {
            true => Cow::Borrowed(groups),
            false => input.rows.iter().map(|row| groups[*row as usize]).collect(),
        };

        let mut values = input.values.as_slice();
        let kept_values: Vec<Vector<'_>>;
        if distinct.is_some() || groups.contains(&ABSENT) {
            let mut kept: Vec<u32> =
                (0..groups.len() as u32).filter(|row| groups[*row as usize] != ABSENT).collect();
            if let Some(seen) = distinct {
                seen.retain_new(&mut kept, &groups, values);
            }
            groups = kept.iter().map(|row| groups[*row as usize]).collect();
            kept_values = values.iter().map(|vector| vector.take(&kept)).collect();
            values = &kept_values;
        }

        match feed {
            _ if groups.is_empty() => Ok(()),
            Feed::Arguments => states.add(&groups, values, ctx),
            Feed::PartialStates => states.merge(&groups, values, ctx),
        }
    }
}

impl Seen {
    /// Keeps the rows whose arguments are new to their groups.
    fn retain_new(&mut self, rows: &mut Vec<u32>, groups: &[u32], args: &[Vector<'_>]) {
        let mut key = Vec::new();
        rows.retain(|row| {
            key.clear();
            key.extend_from_slice(&groups[*row as usize].to_le_bytes());
            args.iter().zip(&self.types).for_each(|(arg, ty)| put_value(&mut key, arg, *row as usize, *ty));

            let next = self.table.len();
            self.table.number(&key, Admission::Open) as usize == next
        });
    }
}
