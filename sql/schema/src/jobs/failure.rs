//! The errors of jobs: which are worth another attempt, and what a row that all regions have may say of them.

use datum::DatumError;
use tables::error::{SqlError, SqlState};
use txn::TxnError;

/// Whether the error says nothing against the change itself.
pub fn is_transient(error: &SqlError) -> bool {
    matches!(&error.code().as_str()[..2], "40" | "08" | "57" | "53")
}

/// An error after which the worker reads its job's row again, and goes on from there.
pub fn try_again(why: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SERIALIZATION_FAILURE, why)
}

pub fn pass_begins_anew() -> SqlError {
    try_again("what rows were when the job began to read them is not kept any more; it begins anew")
}

/// The error of a page's read. It keeps the cause that `is_collected` asks for.
pub fn of_page(cause: TxnError) -> SqlError {
    let TxnError::BelowCollection { .. } = cause else { return cause.into() };
    let mut error = pass_begins_anew();
    error.0.txn = Some(cause);
    error
}

/// Whether the rows at the timestamp of a pass are not kept any more.
pub fn is_collected(error: &SqlError) -> bool {
    matches!(error.0.txn, Some(TxnError::BelowCollection { .. }))
}

pub fn table_gone(table_id: u32) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_TABLE, format!("table {table_id} was dropped while the job ran"))
}

/// The error that a row of a job or an errand records.
pub fn recorded(code: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::from_code(code).unwrap_or(SqlState::INTERNAL_ERROR), text)
}

/// The message to record. Messages of class 22 name a value.
pub fn without_values(error: &SqlError) -> String {
    match error.code().as_str().starts_with("22") {
        true => "a stored row holds a value that does not fit".to_owned(),
        false => error.0.message.clone(),
    }
}

/// As `without_values`, for the job of a service. Its complaints about an option or a moment name no row.
pub fn of_service(error: &SqlError) -> String {
    match error.code().as_str() {
        "22008" | "22023" => error.0.message.clone(),
        _ => without_values(error),
    }
}

/// What a policy or an expression says of a stored row may name values. So it becomes the detail, which is never recorded.
pub fn about_row(text: String, said: DatumError) -> SqlError {
    let said = SqlError::from(said);
    SqlError::new(said.code(), text).with_detail(said.0.message)
}
