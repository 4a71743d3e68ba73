//! The loop over instructions.

use super::errors::Caught;
use super::runner::{Compiled, Runner};
use super::state::{Awaited, Control, Flow, State, Stop, Value};
use crate::bind::{Bindings, Layout};
use crate::code::Op;
use crate::error::Error;
use datum::{Datum, TypeId};
use planner::routine::{Answer, Host, Invocation, Machine, Step, Want};
use std::cell::Cell;
use std::sync::Arc;

/// A machine pauses after so many instructions.
const WORK_BETWEEN_PAUSES: u32 = 1_000;

#[derive(Clone)]
pub struct Running {
    program: Arc<Compiled>,
    call: Invocation,
    /// `None` before the first step.
    bindings: Option<Arc<Bindings>>,
    state: State,
}

impl Running {
    pub fn new(program: Arc<Compiled>, call: Invocation) -> Running {
        Running { program, call, bindings: None, state: State::default() }
    }

    /// # Errors
    /// The step ends so.
    fn bindings_for(&mut self, host: Host<'_>) -> Result<Arc<Bindings>, Box<Step>> {
        let Compiled { code, cache, describe } = &*self.program;
        match self.bindings.take() {
            Some(bindings) if bindings.epoch == host.epoch => Ok(bindings),
            Some(earlier) => {
                self.state.has_new_catalog = true;
                Ok(cache.moved_to(host.epoch, &earlier))
            }
            None => cache.find(host.epoch).map(Ok).unwrap_or_else(|| {
                match Layout::resolve(code, host.catalog, *describe) {
                    _ if !(host.has_answered)() => Err(Box::new(Step::Want(Want::Load))),
                    Ok(layout) => Ok(cache.add(host.epoch, layout, code)),
                    Err(failure) => Err(Box::new(Step::Failed(failure))),
                }
            }),
        }
    }
}

impl Machine for Running {
    fn step(&mut self, answer: Answer, host: Host<'_>) -> Step {
        if let (Answer::Failed(failure), None) = (&answer, &self.bindings) {
            return Step::Failed(failure.clone());
        }
        let bindings = match self.bindings_for(host) {
            Ok(bindings) => self.bindings.insert(bindings),
            Err(step) => return *step,
        };

        let (program, layout) = (&*self.program, bindings.layout());
        Runner {
            program,
            code: &program.code,
            bindings,
            layout,
            call: &self.call,
            host,
            state: &mut self.state,
            casts_used: Cell::new(0),
        }
        .step(answer)
    }

    fn context(&self) -> String {
        let code = &self.program.code;
        let own = code.context(code.instructions[self.state.current].place);
        match &self.state.awaited {
            Awaited::Statement(shown) | Awaited::Cursor(shown, _) => {
                shown.line().map(|line| format!("{line}\n{own}")).unwrap_or(own)
            }
            Awaited::Cast | Awaited::Checkpoint(_) | Awaited::Other => own,
        }
    }

    fn runs_computed_text(&self) -> bool {
        let Some((script, _)) = &self.state.script else { return false };
        let body = &self.program.code.definition.body;
        !body.contains(&*script.text) && !body.contains(&script.text.replace('\'', "''"))
    }

    fn fork(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

impl Runner<'_> {
    fn step(mut self, answer: Answer) -> Step {
        let mut pending = None;
        match answer {
            Answer::Done => {}
            Answer::Rows(rows) if matches!(self.state.awaited, Awaited::Cast) => {
                self.state.casts.push(rows.rows.into_iter().flatten().next().unwrap_or(Datum::Null));
            }
            Answer::Rows(rows) => self.state.received = Some(rows),
            Answer::Opened(name) => self.state.opened = Some(name),
            Answer::Failed(failure) => pending = Some(Stop::Error(self.refused(failure))),
            Answer::FailedAfter(rows, failure) => {
                self.return_partial_rows(&rows);
                pending = Some(Stop::Error(self.refused(failure)));
            }
        }
        self.state.awaited = Awaited::Other;

        loop {
            let failure = match pending.take().unwrap_or_else(|| self.advance()) {
                Stop::Retry(want) => {
                    self.state.next = self.state.current;
                    return Step::Want(*want);
                }
                Stop::Cast(run) => {
                    pending = Some(self.guard().err().unwrap_or_else(|| {
                        self.state.awaited = Awaited::Cast;
                        Stop::Retry(Box::new(Want::Run(*run)))
                    }));
                    continue;
                }
                Stop::After(want) => return Step::Want(*want),
                Stop::Done(returned) => return Step::Done(*returned),
                Stop::Reraised(failure) => *failure,
                Stop::Error(error) => {
                    let mut failure = error.described(self.program.describe);
                    failure.report.add_context(&self.context());
                    failure
                }
            };

            self.forget_answers();
            match self.catch(failure) {
                Caught::Yes(Some(want)) => return Step::Want(want),
                Caught::Yes(None) => {}
                Caught::No(failure) => return Step::Failed(failure),
            }
        }
    }

    fn forget_answers(&mut self) {
        (self.state.received, self.state.script) = (None, None);
        self.state.casts.clear();
        self.casts_used.set(0);
    }

    /// Runs instructions until one stops the machine.
    fn advance(&mut self) -> Stop {
        let instructions = &self.code.instructions;
        loop {
            if let Some(notice) = self.state.notices.pop_front() {
                return Stop::After(Box::new(Want::Notice(Box::new(notice))));
            }
            self.state.work += 1;
            if self.state.work > WORK_BETWEEN_PAUSES {
                self.state.work = 0;
                return Stop::After(Box::new(Want::Pause));
            }

            self.state.current = self.state.next;
            self.state.next += 1;
            if let Err(stop) = self.execute(&instructions[self.state.current].op) {
                return stop;
            }
            if self.state.received.is_some() || self.state.script.is_some() || !self.state.casts.is_empty() {
                self.forget_answers();
            }
        }
    }

    fn jump_unless(&mut self, stays: bool, to: usize) {
        if !stays {
            self.state.next = to;
        }
    }

    fn push(&mut self, value: Value) {
        self.state.operands.push(value);
    }

    fn execute(&mut self, op: &Op) -> Flow {
        match op {
            Op::Begin => self.begin(),
            Op::Evaluate(site) => self.evaluate(*site).map(|value| self.push(value)),
            Op::Push(text) => {
                // From version 16 on, a bound cursor gets a unique name when it is opened.
                let name = text.clone().filter(|_| !self.host.catalog.postgres_version().is_18());
                self.push(name.map_or(Value::NULL, |text| Value::new(Datum::Text(text), TypeId::REFCURSOR)));
                Ok(())
            }
            Op::PushOutputs => {
                self.push(self.outputs());
                Ok(())
            }
            Op::PushDiagnostic(item) => self.diagnostic(*item).map(|value| self.push(value)),
            Op::Drop(count) => {
                self.drop_operands(*count);
                Ok(())
            }
            Op::Set(variable) => self.set(*variable, self.top()).map(|()| self.drop_operands(1)),
            Op::Assign(target, site) => self.assign(*target, *site),
            Op::Store(target) => self.store_list(&[*target], &[self.top()]).map(|()| self.drop_operands(1)),
            Op::StorePart(target, selectors) => self.store_part(*target, selectors),

            Op::Jump(to) => {
                self.state.next = *to;
                Ok(())
            }
            Op::JumpUnless(to) => {
                let holds = self.convert(self.top(), TypeId::BOOL.plain())?.as_bool() == Some(true);
                self.drop_operands(1);
                self.jump_unless(holds, *to);
                Ok(())
            }
            Op::JumpWithoutAsserts(to) => {
                self.jump_unless(
                    self.setting("plpgsql.check_asserts").is_none_or(|value| value != "off"),
                    *to,
                );
                Ok(())
            }
            Op::Fail(code, message, hint) => Err(hint
                .iter()
                .fold(Error::new(*code, *message), |error, hint| error.with_hint(*hint))
                .into()),
            Op::EnterBlock(handlers) => {
                let guard = Control::Guard { entry: self.state.current, has_checkpoint: false };
                self.state.controls.push(if handlers.is_some() { guard } else { Control::Block });
                Ok(())
            }
            Op::Unwind(depth) => self.unwind(*depth),

            Op::EnterRange { is_reverse, has_step } => self.enter_range(*is_reverse, *has_step),
            Op::NextInteger { variable, end } => {
                self.next_integer(*variable).map(|more| self.jump_unless(more, *end))
            }
            Op::EnterArray { slice, target } => self.enter_array(*slice, *target),
            Op::NextElement { targets, end } => {
                self.next_element(targets).map(|more| self.jump_unless(more, *end))
            }
            Op::EnterQuery(source) => self.enter_query(*source),
            Op::EnterCursor { cursor, query, scroll } => self.enter_cursor(*cursor, *query, *scroll),
            Op::NextRow { targets, end } => self.next_row(targets).map(|more| self.jump_unless(more, *end)),

            Op::Run(source, purpose) => self.run(*source, *purpose),
            Op::Into { targets, source, is_strict } => self.take_row(targets, *source, *is_strict),
            Op::TakeOutputs(site) => self.take_outputs(*site),
            Op::ReturnRows => self.return_rows(),

            Op::Open { cursor, source, scroll } => self.open(*cursor, *source, *scroll).map(drop),
            Op::Fetch(fetch) => self.fetch(fetch),
            Op::Close(cursor) => self.close(*cursor),
            Op::Commit { chain } => self.end_transaction(Want::Commit { chain: *chain }),
            Op::Rollback { chain } => self.end_transaction(Want::Rollback { chain: *chain }),

            Op::Raise(raise) => self.raise(raise),
            Op::RaiseAgain => self.raise_again(),
            Op::FailAssertion => self.fail_assertion(),
            Op::ReturnNext => self.return_next(),
            Op::Return => self.finish(),
        }
    }
}
