//! The body of a PL/pgSQL function that needs no session.

use super::host::{QueryHost, prepare};
use super::names::{Copied, Copying};
use super::purity::{Purity, has_time_zone};
use crate::callee::Callee;
use crate::error::PlanErrorKind;
use crate::pure::Body;
use crate::routine::{
    Answer, Cause, Definition, Failure, Host, Impure, Invocation, Program, Report, Returned, Sql, Step, Want,
    languages,
};
use crate::view::{CatalogView, Enclosing};
use datum::error::Raised;
use datum::{Datum, DatumError, EvalContext};
use std::sync::Arc;

/// A program, and the catalog by which it binds its expressions when it first reaches them.
pub struct MachineBody {
    program: Arc<dyn Program>,
    catalog: Copied,
    is_extended: bool,
    ignores_collations: bool,
}

impl MachineBody {
    /// `signature`: as CONTEXT shows the routine.
    pub fn of(
        callee: &Callee,
        signature: String,
        view: &Copying<'_>,
    ) -> Result<(MachineBody, Purity), Impure> {
        let languages = languages().map_err(|error| error.to_string())?;
        let compiled = languages.compile(Definition::of(callee, signature), &|_| None);
        let program =
            compiled.map_err(|failure| format!("Its body has an error: {}.", failure.report.message))?;

        let mut purity = Purity::within(view);
        let expressions = if purity.is_extended {
            let mut columns = |sql: &Sql| prepare(sql, view, &mut purity).map(|own| own.columns.clone());
            program.expressions_with_queries(view, &mut columns)?
        } else {
            program.expressions(view)?
        };
        expressions.iter().try_for_each(|expression| purity.add(expression))?;
        // The casts of assignments and of RETURN are in no expression.
        purity.reads_time_zone |=
            expressions.iter().map(|own| own.ty()).chain([callee.result]).any(has_time_zone);

        let catalog = Copied { copies: Arc::new(view.copies()), enums: view.enums() };
        let (is_extended, ignores_collations) = (purity.is_extended, callee.ignores_collations);
        Ok((MachineBody { program, catalog, is_extended, ignores_collations }, purity))
    }
}

impl Body for MachineBody {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        let (is_extended, ignores_collations) = (self.is_extended, self.ignores_collations);
        let enclosing = Enclosing { is_extended, ignores_collations, ..Enclosing::default() };
        let catalog = Copying::new(&self.catalog, &self.catalog.copies.search_path, enclosing);
        let host =
            Host { catalog: &catalog, epoch: 0, has_answered: &|| true, eval: ctx, callers: &Vec::new };

        let mut machine =
            self.program.clone().start(Invocation { arguments: args.to_vec(), ..Invocation::default() });
        let (mut queries, mut answer) = (QueryHost::new(&catalog, ctx), Answer::Done);
        loop {
            answer = match machine.step(answer, host) {
                Step::Done(Returned::Value(value)) => return Ok(value),
                Step::Want(Want::Pause) => datum::budget::check(0).map(|()| Answer::Done)?,
                Step::Want(want) if self.is_extended => match queries.serve(want) {
                    Ok(answer) => answer,
                    Err(error) if error.is_of_budget() => return Err(error),
                    Err(error) => Answer::Failed(self.program.failure(error.into())),
                },
                Step::Failed(failure) => return Err(error_of(failure)),
                Step::Want(_) | Step::Done(Returned::Set(_)) => {
                    let name = &self.program.definition().name;
                    return Err(DatumError::Internal(format!("the pure routine {name} needs a session")));
                }
            };
        }
    }
}

fn error_of(failure: Failure) -> DatumError {
    if let (false, Cause::Planner(error)) = (failure.is_catchable, &failure.cause)
        && let PlanErrorKind::Datum(error) = error.kind()
    {
        return error.clone();
    }

    let Report { code, message, detail, hint, context, schema, table, column, data_type, constraint, .. } =
        *failure.report;
    let raised = Raised { code, message, detail, hint, schema, table, column, data_type, constraint };
    context.into_iter().fold(DatumError::Raised(Box::new(raised)), DatumError::in_routine)
}
