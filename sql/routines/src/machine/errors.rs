//! RAISE, handlers and diagnostics.

use super::runner::Runner;
use super::state::{Awaited, Control, Flow, Stop, Value, fail};
use crate::code::{Handlers, Item, Op, Raise};
use crate::conditions;
use crate::error::{
    ASSERT_FAILURE, DUPLICATE_CURSOR, Error, NO_ACTIVE_HANDLER, NULL_VALUE_NOT_ALLOWED, RAISE_EXCEPTION,
    SYNTAX_ERROR,
};
use datum::{Datum, TypeId};
use planner::routine::{Failure, Level, Report, Want};

const SUCCESS: [u8; 5] = *b"00000";
const WARNING: [u8; 5] = *b"01000";

/// What became of an error.
pub enum Caught {
    /// The machine stands at a handler. It wants its block undone first, unless the block has done nothing.
    Yes(Option<Want>),
    No(Failure),
}

/// The name of an option of RAISE, and where its value goes. The code is kept as text until the end.
fn option_in<'r>(
    item: Item,
    report: &'r mut Report,
    [code, message]: &'r mut [Option<String>; 2],
) -> (&'static str, &'r mut Option<String>) {
    match item {
        Item::Code => ("ERRCODE", code),
        Item::Detail => ("DETAIL", &mut report.detail),
        Item::Hint => ("HINT", &mut report.hint),
        Item::Column => ("COLUMN", &mut report.column),
        Item::Constraint => ("CONSTRAINT", &mut report.constraint),
        Item::DataType => ("DATATYPE", &mut report.data_type),
        Item::Table => ("TABLE", &mut report.table),
        Item::Schema => ("SCHEMA", &mut report.schema),
        Item::Message | Item::ErrorContext | Item::Context | Item::RowCount => ("MESSAGE", message),
    }
}

impl Runner<'_> {
    pub fn raise(&mut self, raise: &Raise) -> Flow {
        let count = raise.format.as_ref().map_or(0, |pieces| pieces.len() - 1) + raise.options.len();
        let report = self.report_of(raise, self.operands(count))?;
        self.drop_operands(count);
        if raise.level == Level::Error {
            return Err(Error::from(report).into());
        }
        self.notice(report);
        Ok(())
    }

    fn report_of(&self, raise: &Raise, operands: &[Value]) -> Flow<Report> {
        let (values, options) = operands.split_at(operands.len() - raise.options.len());
        let message = raise.format.as_ref().map(|pieces| self.formatted(pieces, values)).transpose()?;
        let mut texts = [raise.condition.as_ref().map(|(_, name)| name.clone()), message];

        let mut report = Report { level: raise.level, ..Report::default() };
        for (item, value) in raise.options.iter().zip(options) {
            let Some(text) = self.text_of(value)? else {
                return fail(NULL_VALUE_NOT_ALLOWED, "RAISE statement option cannot be null");
            };
            let (name, place) = option_in(*item, &mut report, &mut texts);
            if place.replace(text).is_some() {
                return fail(SYNTAX_ERROR, format!("RAISE option already specified: {name}"));
            }
        }

        let [condition, message] = texts;
        let code = match (&raise.condition, &condition) {
            (Some((code, _)), _) => *code,
            (None, Some(name)) => {
                conditions::spelled(name).map_or_else(|| conditions::named(name).map(|codes| codes[0]), Ok)?
            }
            (None, None) => SUCCESS,
        };
        report.code = match raise.level {
            Level::Error if code == SUCCESS => RAISE_EXCEPTION,
            Level::Warning if code == SUCCESS => WARNING,
            _ => code,
        };
        report.message = message.or(condition).unwrap_or_else(|| conditions::text_of(report.code));
        Ok(report)
    }

    fn formatted(&self, pieces: &[String], values: &[Value]) -> Flow<String> {
        let mut text = pieces[0].clone();
        for (value, piece) in values.iter().zip(&pieces[1..]) {
            text.extend([self.text_of(value)?.as_deref().unwrap_or("<NULL>"), piece]);
            datum::budget::grow_value(text.len())?;
        }
        Ok(text)
    }

    pub fn fail_assertion(&mut self) -> Flow {
        fail(ASSERT_FAILURE, self.text_of(&self.top())?.unwrap_or_else(|| "assertion failed".to_owned()))
    }

    /// The error of the innermost handler that runs. `what`: the statement that asks.
    fn handled(&self, what: &str) -> Flow<&Failure> {
        let handled = self.state.controls.iter().rev().find_map(|control| match control {
            Control::Handling(failure) => Some(&**failure),
            _ => None,
        });
        handled.map_or_else(
            || fail(NO_ACTIVE_HANDLER, format!("{what} cannot be used outside an exception handler")),
            Ok,
        )
    }

    pub fn raise_again(&self) -> Flow {
        Err(Stop::Reraised(Box::new(self.handled("RAISE without parameters")?.clone())))
    }

    pub fn diagnostic(&self, item: Item) -> Flow<Value> {
        let with_callers = |own: String| [vec![own], (self.host.callers)()].concat().join("\n");
        let report = || self.handled("GET STACKED DIAGNOSTICS").map(|failure| &failure.report);
        let text = match item {
            Item::RowCount => return Ok(Value::new(Datum::Int8(self.state.row_count as i64), TypeId::INT8)),
            Item::Context => Some(with_callers(self.context())),
            Item::ErrorContext => report()?.context.clone().map(with_callers),
            Item::Code => Some(conditions::text_of(report()?.code)),
            Item::Message => Some(report()?.message.clone()),
            Item::Detail => report()?.detail.clone(),
            Item::Hint => report()?.hint.clone(),
            Item::Column => report()?.column.clone(),
            Item::Constraint => report()?.constraint.clone(),
            Item::DataType => report()?.data_type.clone(),
            Item::Table => report()?.table.clone(),
            Item::Schema => report()?.schema.clone(),
        };
        Ok(Value::new(self.with_type_names(&text.unwrap_or_default()), TypeId::TEXT))
    }

    /// A message names the types of the catalog by marks until it leaves for the client.
    fn with_type_names(&self, text: &str) -> Datum {
        let name = |ty: TypeId| self.host.eval.session.as_ref()?.reg_out(TypeId::REGTYPE.0, ty.0);
        Datum::text(datum::types::name_marked(text, name))
    }

    /// The error with which the host has answered.
    pub fn refused(&mut self, mut failure: Failure) -> Error {
        match std::mem::take(&mut self.state.awaited) {
            Awaited::Cursor(_, Some(name)) if failure.report.code == DUPLICATE_CURSOR => {
                return Error::new(DUPLICATE_CURSOR, format!("cursor \"{name}\" already in use"));
            }
            Awaited::Statement(shown) | Awaited::Cursor(shown, _) => shown.locate(&mut failure.report),
            // The error stems from before the block, whose handlers must not see it.
            Awaited::Checkpoint(depth) => self.state.controls.truncate(depth),
            Awaited::Cast | Awaited::Other => {}
        }
        failure.into()
    }

    /// Looks for a handler, and leaves all that is open within its block.
    pub fn catch(&mut self, failure: Failure) -> Caught {
        let (code, instructions) = (failure.report.code, &self.code.instructions);
        let handler = |(depth, control): (usize, &Control)| {
            let Control::Guard { entry, has_checkpoint } = control else { return None };
            let Op::EnterBlock(Some(handlers)) = &instructions[*entry].op else { return None };
            let (_, start) =
                handlers.list.iter().find(|(list, _)| list.iter().any(|own| own.catches(code)))?;
            Some((depth, *has_checkpoint, &**handlers, *start))
        };
        let found = self.state.controls.iter().enumerate().rev().find_map(handler);
        let Some((depth, has_checkpoint, Handlers { sqlstate, sqlerrm, reads_error, .. }, start)) =
            found.filter(|_| failure.is_catchable)
        else {
            return Caught::No(failure);
        };

        self.state.values[*sqlstate] = Datum::text(conditions::text_of(code));
        self.state.values[*sqlerrm] = self.with_type_names(&failure.report.message);
        self.state.operands.clear();
        self.state.controls.truncate(depth);
        self.state.controls.push(Control::Handling(Box::new(failure)));
        self.state.next = start;

        let is_set = |control: &&Control| matches!(control, Control::Guard { has_checkpoint: true, .. });
        let number = self.state.controls.iter().filter(is_set).count();
        Caught::Yes(has_checkpoint.then_some(Want::Undo { number, reads_error: *reads_error }))
    }
}
