//! Installs the extensions and the languages of routines. Only the binary names their crates, so an edit of these rebuilds nothing else.

use planner::routine::{Cause, Failure, Report};
use planner::{PlanError, PlanErrorKind};
use tables::error::{Retry, SqlError};

pub fn install() {
    datum::extensions::install(extensions::ALL);
    planner::routine::install(Box::new(routines::Interpreter { describe }));
    planner::pure::install_wasm(tables::policy::load_function);
}

fn describe(error: PlanError) -> Failure {
    let fields = *SqlError::from(error.clone()).0;
    let (is_catchable, constraint) = match error.kind() {
        PlanErrorKind::Datum(cause) => {
            let own = SqlError::from(cause.clone());
            (!cause.is_of_budget() && own.retry() == Retry::Never, own.0.constraint)
        }
        _ => (true, None),
    };

    let report = Report {
        code: fields.code.to_string().into_bytes().try_into().expect("a code has five characters"),
        message: fields.message,
        detail: fields.detail,
        hint: fields.hint,
        position: fields.position,
        context: fields.context,
        constraint,
        ..Report::default()
    };
    Failure { report: Box::new(report), cause: Cause::Planner(error), is_catchable }
}
