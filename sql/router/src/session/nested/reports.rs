//! Errors and notices between the session and the machines of routines.

use crate::session::Session;
use planner::PlanErrorKind;
use planner::routine::{Cause, Failure, Level, Report};
use std::sync::Arc;
use tables::error::{Retry, Severity, SqlError, SqlState};
use tables::rights::row_details::shown;

pub(super) fn of_report(report: Report) -> SqlError {
    let code = SqlState::new(report.code).unwrap_or(SqlState::RAISE_EXCEPTION);
    let mut error = SqlError::new(code, report.message).with_severity(match report.level {
        Level::Debug => Severity::Debug,
        Level::Log => Severity::Log,
        Level::Info => Severity::Info,
        Level::Notice => Severity::Notice,
        Level::Warning => Severity::Warning,
        Level::Error => Severity::Error,
    });

    let fields = &mut *error.0;
    (fields.detail, fields.hint, fields.context) = (report.detail, report.hint, report.context);
    (fields.position, fields.query) = (report.position, report.query);
    (fields.schema, fields.table, fields.column) = (report.schema, report.table, report.column);
    (fields.data_type, fields.constraint) = (report.data_type, report.constraint);
    error
}

pub(super) fn of_failure(Failure { report, cause, .. }: Failure) -> SqlError {
    let mut error = match cause {
        Cause::Raised => return of_report(*report),
        Cause::Planner(error) => {
            let retry = match error.kind() {
                PlanErrorKind::Datum(of_value) => SqlError::from(of_value.clone()).retry(),
                _ => Retry::Never,
            };
            return of_report(*report).with_retry(retry);
        }
        Cause::Host(own) => match own.downcast::<SqlError>() {
            Ok(own) => Arc::unwrap_or_clone(own),
            Err(_) => return of_report(*report),
        },
    };
    (error.0.context, error.0.position, error.0.query) = (report.context, report.position, report.query);
    error
}

impl Session {
    /// Call it while the session has the identity under which the error arose.
    pub(super) fn failure(&self, error: SqlError) -> Failure {
        let mut error = shown(&self.shared.catalog(), &self.name_conflict(error));
        let is_catchable = error.retry() == Retry::Never
            && !error.is_fatal()
            && self.loading.wanted.lacks.is_empty()
            && self.budget.upheld().is_ok()
            && self.shared.check_interrupts().is_ok();

        let fields = &mut *error.0;
        let report = Report {
            level: Level::Error,
            code: fields.code.bytes(),
            message: fields.message.clone(),
            detail: fields.detail.clone(),
            hint: fields.hint.clone(),
            position: fields.position,
            query: fields.query.take(),
            context: fields.context.take(),
            schema: fields.schema.clone(),
            table: fields.table.clone(),
            column: fields.column.clone(),
            data_type: fields.data_type.clone(),
            constraint: fields.constraint.clone(),
        };
        Failure { report: Box::new(report), cause: Cause::Host(Arc::new(error)), is_catchable }
    }

    /// Queues the notice of a statement in a routine.
    pub(crate) fn notice_nested(&self, notice: SqlError) {
        self.queue_notice(notice, self.frames.context());
    }

    /// Queues a notice of the innermost machine, which has its lines of CONTEXT already.
    pub(super) fn notice_of_machine(&self, report: Report) {
        let notice = shown(&self.shared.catalog(), &of_report(report));
        self.queue_notice(notice, self.frames.context().split_off(1));
    }

    fn queue_notice(&self, mut notice: SqlError, callers: Vec<String>) {
        let lines: Vec<String> = notice.0.context.take().into_iter().chain(callers).collect();
        notice.0.context = Some(lines.join("\n")).filter(|lines| !lines.is_empty());
        notice.0.position = notice.0.position.filter(|_| notice.0.query.is_some());
        self.shared.routine_notices.push(notice);
    }

    /// Whether `client_min_messages` lets a notice of RAISE pass.
    pub(super) fn is_heard(&self, level: Level) -> bool {
        let settings = self.shared.settings.lock();
        let least = || settings.get("client_min_messages").unwrap_or_default();
        match level {
            Level::Debug => least().starts_with("debug"),
            Level::Log => least().starts_with("debug") || least() == "log",
            Level::Notice => settings.derived().min_messages < 1,
            Level::Warning => settings.derived().min_messages < 2,
            Level::Info | Level::Error => true,
        }
    }
}
