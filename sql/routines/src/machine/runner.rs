//! One step of a machine: its state, with what it may read meanwhile.

use super::state::{Control, Flow, State, Stop, Value, retry};
use crate::bind::{Bindings, Cache, Layout, Surroundings};
use crate::code::{Code, Shown};
use crate::error::{Describe, Error, Result};
use datum::Datum;
use planner::routine::{Host, Invocation, Report, Trigger, Want};
use std::cell::Cell;
use std::sync::Arc;

/// A body with all that its runs share.
pub struct Compiled {
    pub code: Code,
    pub cache: Cache,
    pub describe: Describe,
}

pub struct Runner<'a> {
    pub program: &'a Compiled,
    pub code: &'a Code,
    pub bindings: &'a Bindings,
    pub layout: &'a Layout,
    pub call: &'a Invocation,
    pub host: Host<'a>,
    pub state: &'a mut State,
    /// How many of `State::casts` the instruction at hand has taken in this run of it.
    pub casts_used: Cell<usize>,
}

impl<'a> Runner<'a> {
    /// The trigger that has fired, if it has transition tables.
    pub fn trigger_with_tables(&self) -> Option<&'a Arc<Trigger>> {
        self.call.trigger.as_ref().map(|firing| &firing.trigger).filter(|trigger| !trigger.tables.is_empty())
    }

    pub fn surroundings(&self) -> Surroundings<'_> {
        Surroundings { shapes: &self.state.shapes, trigger: self.trigger_with_tables() }
    }

    /// What was made with the catalog, unless the catalog has lacked something.
    pub fn answered<T>(&self, made: Result<T>) -> Flow<T> {
        if (self.host.has_answered)() { Ok(made?) } else { retry(Want::Load) }
    }

    pub fn setting(&self, name: &str) -> Option<String> {
        self.host.eval.session.as_ref()?.setting(name)
    }

    /// The topmost operands. The parser has emitted the instructions that push them.
    pub fn operands(&self, count: usize) -> &[Value] {
        &self.state.operands[self.state.operands.len() - count..]
    }

    pub fn top(&self) -> Value {
        self.operands(1)[0].clone()
    }

    pub fn drop_operands(&mut self, count: usize) {
        self.state.operands.truncate(self.state.operands.len() - count);
    }

    pub fn set_found(&mut self, is_found: bool) {
        if let Some(found) = self.code.found {
            self.state.values[found] = Datum::Bool(is_found);
        }
    }

    /// The line of CONTEXT for the instruction at hand.
    pub fn context(&self) -> String {
        self.code.context(self.code.instructions[self.state.current].place)
    }

    pub fn notice(&mut self, mut report: Report) {
        report.add_context(&self.context());
        self.state.notices.push_back(report);
    }

    pub fn is_guarded(&self) -> bool {
        self.state.controls.iter().any(|control| matches!(control, Control::Guard { .. }))
    }

    /// Says in an error which piece of SQL it comes from.
    pub fn located(&self, error: Error, shown: &Shown) -> Stop {
        let mut failure = error.described(self.program.describe);
        shown.locate(&mut failure.report);
        Error::from(failure).into()
    }
}
