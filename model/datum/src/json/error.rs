//! Errors about JSON and its paths, with the lines that PostgreSQL sends beside the message.

use super::{BYTES_MAX, DEPTH_MAX};
use crate::DatumError;

/// A condition of PostgreSQL's appendix A.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    InvalidTextRepresentation,
    UntranslatableCharacter,
    InvalidParameterValue,
    NullValueNotAllowed,
    SyntaxError,
    FeatureNotSupported,
    StatementTooComplex,
    InvalidDatetimeArgument,
    InvalidSubscript,
    NonNumericItem,
    SingletonRequired,
    ArrayNotFound,
    MemberNotFound,
    NumberNotFound,
    ObjectNotFound,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct JsonError {
    pub condition: Condition,
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// The place in the document.
    pub context: Option<String>,
}

impl Condition {
    pub(crate) fn error(self, message: impl Into<String>) -> JsonError {
        JsonError { condition: self, message: message.into(), detail: None, hint: None, context: None }
    }
}

impl JsonError {
    pub(crate) fn with_detail(self, detail: impl Into<String>) -> JsonError {
        JsonError { detail: Some(detail.into()), ..self }
    }

    pub(crate) fn with_hint(self, hint: impl Into<String>) -> JsonError {
        JsonError { hint: Some(hint.into()), ..self }
    }
}

impl From<JsonError> for DatumError {
    fn from(error: JsonError) -> DatumError {
        DatumError::Json(Box::new(error))
    }
}

/// A function does not take this value.
pub(crate) fn invalid<T>(message: impl Into<String>) -> Result<T, DatumError> {
    Err(DatumError::InvalidParameterValue(message.into()))
}

pub(crate) fn too_deep() -> DatumError {
    let detail = format!("Arrays and objects may be nested {DEPTH_MAX} levels deep.");
    Condition::StatementTooComplex.error("stack depth limit exceeded").with_detail(detail).into()
}

/// Refuses a document that has grown beyond `BYTES_MAX`, or beyond the budget of its statement.
pub(crate) fn check_size(bytes: usize) -> Result<(), DatumError> {
    if bytes <= BYTES_MAX {
        return crate::budget::grow_value(bytes);
    }
    Err(DatumError::ProgramLimitExceeded(format!("JSON document of {bytes} bytes exceeds {BYTES_MAX}")))
}
