//! Merges the partial states of groups in memory, into states again: one row for each group.

use super::groups::{Feed, GroupTable};
use super::inputs::Inputs;
use super::passes::state_width;
use super::table::Admission;
use crate::ExecError;
use crate::rows::Row;
use datum::EvalContext;
use planner::plan::AggregateRel;

pub(crate) struct Merged {
    table: GroupTable,
    key_count: usize,
    widths: Vec<usize>,
}

impl Merged {
    /// All calls must be `AggregateCall::can_be_partial`.
    pub fn new(aggregate: &AggregateRel) -> Merged {
        Merged {
            table: GroupTable::new(&aggregate.groups, None, &aggregate.calls, Feed::PartialStates),
            key_count: aggregate.groups.len(),
            widths: aggregate.calls.iter().map(state_width).collect(),
        }
    }

    /// Takes rows of `Groups::into_states`.
    ///
    /// # Errors
    /// For the client (overflow).
    pub fn add(&mut self, states: Vec<Row>, ctx: &EvalContext) -> Result<(), ExecError> {
        let inputs = Inputs::from_rows(states, self.key_count, &self.widths)?;
        self.table.take(&inputs, Admission::Open, ctx).map(drop)
    }

    pub fn size_bytes(&self) -> usize {
        self.table.size_bytes()
    }

    /// # Errors
    /// As `add`.
    pub fn into_states(self) -> Result<Vec<Row>, ExecError> {
        self.table.states()
    }
}
