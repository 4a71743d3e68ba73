//! Errors within this crate, and the SQLSTATE codes that the languages raise themselves.

use datum::DatumError;
use planner::PlanError;
use planner::routine::{Cause, Failure, Report};

/// Gives an error of the planner its code and its fields. Only the layers above know these.
pub type Describe = fn(PlanError) -> Failure;

pub type State = [u8; 5];

pub const FEATURE_NOT_SUPPORTED: State = *b"0A000";
pub const NO_ACTIVE_HANDLER: State = *b"0Z002";
pub const CARDINALITY_VIOLATION: State = *b"21000";
pub const NULL_VALUE_NOT_ALLOWED: State = *b"22004";
pub const ERROR_IN_ASSIGNMENT: State = *b"22005";
pub const INVALID_PARAMETER_VALUE: State = *b"22023";
pub const ARRAY_SUBSCRIPT_ERROR: State = *b"2202E";
pub const INVALID_TRANSACTION_TERMINATION: State = *b"2D000";
pub const NO_RETURN_STATEMENT: State = *b"2F005";
pub const SYNTAX_ERROR: State = *b"42601";
pub const UNDEFINED_COLUMN: State = *b"42703";
pub const UNDEFINED_OBJECT: State = *b"42704";
pub const DUPLICATE_ALIAS: State = *b"42712";
pub const DATATYPE_MISMATCH: State = *b"42804";
pub const UNDEFINED_TABLE: State = *b"42P01";
pub const DUPLICATE_CURSOR: State = *b"42P03";
pub const INVALID_CURSOR_DEFINITION: State = *b"42P11";
pub const INVALID_FUNCTION_DEFINITION: State = *b"42P13";
pub const STATEMENT_TOO_COMPLEX: State = *b"54001";
pub const NOT_IN_PREREQUISITE_STATE: State = *b"55000";
pub const QUERY_CANCELED: State = *b"57014";
pub const CASE_NOT_FOUND: State = *b"20000";
pub const RAISE_EXCEPTION: State = *b"P0001";
pub const NO_DATA_FOUND: State = *b"P0002";
pub const TOO_MANY_ROWS: State = *b"P0003";
pub const ASSERT_FAILURE: State = *b"P0004";

#[derive(Debug)]
pub enum Error {
    Planner(PlanError),
    Described(Box<Failure>),
}

pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    pub fn new(code: State, message: impl Into<String>) -> Error {
        Report { code, message: message.into(), ..Report::default() }.into()
    }

    pub fn internal(what: &str) -> Error {
        PlanError::internal(what).into()
    }

    pub fn with_detail(mut self, detail: impl Into<Option<String>>) -> Error {
        match &mut self {
            Error::Planner(error) => error.0.detail = detail.into(),
            Error::Described(failure) => failure.report.detail = detail.into(),
        }
        self
    }

    pub fn with_hint(mut self, hint: impl Into<String>) -> Error {
        match &mut self {
            Error::Planner(error) => error.0.hint = Some(hint.into()),
            Error::Described(failure) => failure.report.hint = Some(hint.into()),
        }
        self
    }

    /// In characters from 1.
    pub fn at(mut self, position: usize) -> Error {
        *self.position_mut() = Some(position);
        self
    }

    /// For an error whose position counts in a text that lies `shift` characters later in another.
    pub fn shifted(mut self, shift: isize) -> Error {
        let position = self.position_mut();
        *position = position.map(|position| position.saturating_add_signed(shift).max(1));
        self
    }

    fn position_mut(&mut self) -> &mut Option<usize> {
        match self {
            Error::Planner(error) => &mut error.0.position,
            Error::Described(failure) => &mut failure.report.position,
        }
    }

    pub fn described(self, describe: Describe) -> Failure {
        match self {
            Error::Planner(error) => describe(error),
            Error::Described(failure) => *failure,
        }
    }
}

impl From<PlanError> for Error {
    fn from(error: PlanError) -> Error {
        Error::Planner(error)
    }
}

impl From<DatumError> for Error {
    fn from(error: DatumError) -> Error {
        Error::Planner(error.into())
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        Error::Described(Box::new(failure))
    }
}

impl From<Report> for Error {
    fn from(report: Report) -> Error {
        Failure { report: Box::new(report), cause: Cause::Raised, is_catchable: true }.into()
    }
}
