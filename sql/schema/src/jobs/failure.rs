//! The errors of jobs: which are worth another attempt, and what a row that all regions have may say of them.

use catalog::job::Job;
use tables::error::{MessageSource, SqlError, SqlState};
use txn::TxnError;

/// An error after which the worker reads its job's row again, and goes on from there.
pub fn try_again(why: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SERIALIZATION_FAILURE, why)
}

pub fn pass_begins_anew() -> SqlError {
    try_again("what rows were when the job began to read them is not kept any more; it begins anew")
}

/// The error of a page's read. It keeps the cause that `SqlError::is_collected` asks for.
pub fn of_page(cause: TxnError) -> SqlError {
    let TxnError::BelowCollection { .. } = cause else { return cause.into() };
    let mut error = pass_begins_anew();
    error.0.txn = Some(cause);
    error
}

pub fn table_gone(table_id: u32) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_TABLE, format!("table {table_id} was dropped while the job ran"))
}

/// The error that a row of a job or an errand records.
pub fn recorded(code: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::from_code(code).unwrap_or(SqlState::INTERNAL_ERROR), text)
}

/// The message to record. It is the error's own only if that is known to quote no row.
pub fn without_values(error: &SqlError) -> String {
    if error.is_value_free() {
        return error.0.message.clone();
    }
    let code = error.code();
    let summary = match error.0.source {
        _ if code.as_str().starts_with("22") => "a stored row holds a value that does not fit",
        MessageSource::Expression => "an expression has failed on a stored row",
        _ => "the job has failed",
    };
    format!("{summary} (SQLSTATE {code}); for the full message, run the statement in the region of the rows")
}

/// The error for a client outside the region of the row that has caused it.
pub fn redacted(mut error: SqlError) -> SqlError {
    if error.is_value_free() {
        error.0.detail = None;
        return error;
    }
    SqlError::new(error.code(), without_values(&error)).with_source(MessageSource::Redacted)
}

/// As `without_values`, for the job of a service. It redacts its errors about rows itself, and its others name options and files.
pub fn of_service(error: &SqlError) -> String {
    let code = error.code();
    let is_about_value = code.as_str().starts_with("22") && !matches!(code.as_str(), "22008" | "22023");
    if error.0.source == MessageSource::Expression || is_about_value {
        return without_values(error);
    }
    error.0.message.clone()
}

/// The message that the row of this job may hold.
pub fn to_record(job: &Job, error: &SqlError) -> String {
    if job.service().is_some() { of_service(error) } else { without_values(error) }
}

/// What a policy or an expression says of a stored row may name values. So it becomes the detail, which is never recorded.
pub fn about_row(text: String, said: impl Into<SqlError>) -> SqlError {
    let said: SqlError = said.into();
    let source = if said.is_transient() { MessageSource::Server } else { MessageSource::Redacted };
    SqlError::new(said.code(), text).with_detail(said.0.message).with_source(source)
}

/// Whether a release before 0.10 has stored an error for this job that may quote a row.
pub fn may_quote_row(job: &Job) -> bool {
    if job.is_error_checked || job.error.is_empty() || job.error_code.is_empty() || job.service().is_some() {
        return false;
    }

    // Those releases replaced all messages of class 22. The others here are the server's own.
    let text = &job.error;
    let is_known = match job.error_code.as_str() {
        "23502" => text.starts_with("column \"") && text.ends_with("\" contains null values"),
        "23503" => text.starts_with("insert or update on table \""),
        "23505" => text.starts_with("could not create unique index \""),
        "23514" => text.ends_with(" violated by some row"),
        "23P01" => text.starts_with("could not create exclusion constraint \""),
        "2BP01" => text.starts_with("cannot drop region \""),
        "55P03" | "57014" => text.starts_with("canceling statement due to "),
        code => code.starts_with("22"),
    };
    !is_known
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unchecked_and_unknown_errors_may_quote_a_row() {
        let job =
            |code: &str, text: &str| Job { error_code: code.into(), error: text.into(), ..Job::default() };
        assert!(may_quote_row(&job("P0001", "not valid: Ada")));
        assert!(may_quote_row(&job("23505", "Ada is taken")));
        assert!(!may_quote_row(&job("23505", "could not create unique index \"i\"")));
        assert!(!may_quote_row(&Job { is_error_checked: true, ..job("P0001", "redacted") }));
    }
}
