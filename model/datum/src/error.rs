//! Why a value could not be read, cast or computed. Variants are named after PostgreSQL's conditions, so that `router`
//! can give each its SQLSTATE; the text is PostgreSQL's own wording where it has one.

use crate::TypeId;
use crate::functions::advisory::{AdvisoryLock, Patience};

/// What the caller should do: all of these are the client's to mend, except `SequenceEmpty`, `Sleep`, `LockWanted`, `SnapshotWanted`,
/// `ReportWanted`, `SlotCallWanted`, `IndexCheckWanted`, `EndWanted`, `Call` and `UnknownEnumPlace`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatumError {
    /// 22P02
    #[error("invalid input syntax for type {type_name}: \"{value}\"")]
    InvalidTextRepresentation { type_name: String, value: String },
    /// 22P02, where the text is not of the usual form (`malformed array literal: ...`).
    #[error("{0}")]
    MalformedText(String),
    /// 22P02
    #[error("malformed record literal: \"{text}\"")]
    MalformedRecord { text: String, why: &'static str },
    /// 23502
    #[error("domain {0} does not allow null values")]
    DomainNotNull(TypeId),
    /// 23514
    #[error("value for domain {domain} violates check constraint \"{constraint}\"")]
    DomainCheck { domain: TypeId, constraint: String },
    /// 22P02
    #[error("invalid input value for enum {ty}: \"{label}\"")]
    InvalidEnumLabel { ty: TypeId, label: String },
    /// 22P02
    #[error("invalid cidr value: \"{0}\"")]
    CidrWithHostBits(String),
    /// 22P02; `what` is "range" or "multirange".
    #[error("malformed {what} literal: \"{text}\"")]
    MalformedRangeText { what: &'static str, text: String, detail: &'static str },
    /// 22000: there is no such range value.
    #[error("{0}")]
    InvalidRangeValue(&'static str),
    /// 42601
    #[error("invalid range bound flags")]
    InvalidRangeFlags,
    /// About JSON or a path into it; the error names its condition.
    #[error("{0}")]
    Json(Box<crate::json::error::JsonError>),
    /// 2200M of a document, 2200N of content.
    #[error("invalid XML {}", .form.name())]
    InvalidXml { form: crate::XmlForm, why: String },
    /// 22P03
    #[error("incorrect binary data format for type {type_name}: {why}")]
    InvalidBinaryRepresentation { type_name: String, why: String },
    /// 22003
    #[error("{0}")]
    NumericValueOutOfRange(String),
    /// 22003, with PostgreSQL's DETAIL (see `detail`).
    #[error("numeric field overflow")]
    NumericFieldOverflow { precision: i32, scale: i32 },
    /// 22003
    #[error("macaddr8 data out of range to convert to macaddr")]
    MacaddrOutOfRange,
    /// 57014
    #[error("{0}")]
    QueryCanceled(String),
    /// 53200
    #[error("{message}")]
    OutOfMemory { message: String, hint: &'static str },
    /// 22012
    #[error("division by zero")]
    DivisionByZero,
    /// 22001
    #[error("value too long for type {0}")]
    StringDataRightTruncation(String),
    /// 22001
    #[error("bit string too long for type bit varying({0})")]
    BitStringTooLong(usize),
    /// 22026
    #[error("{0}")]
    StringDataLengthMismatch(String),
    /// 22007
    #[error("{0}")]
    InvalidDatetimeFormat(String),
    /// 22008
    #[error("{0}")]
    DatetimeFieldOverflow(String),
    /// 22015
    #[error("{0}")]
    IntervalFieldOverflow(String),
    /// 22009
    #[error("{0}")]
    InvalidTimeZoneDisplacement(String),
    /// 22023
    #[error("{0}")]
    InvalidParameterValue(String),
    /// 22011
    #[error("{0}")]
    SubstringError(String),
    /// 2201E
    #[error("{0}")]
    InvalidArgumentForLogarithm(String),
    /// 2201F
    #[error("{0}")]
    InvalidArgumentForPowerFunction(String),
    /// 2201G
    #[error("{0}")]
    InvalidArgumentForWidthBucket(String),
    /// 22014
    #[error("{0}")]
    InvalidArgumentForNtile(String),
    /// 22016
    #[error("{0}")]
    InvalidArgumentForNthValue(String),
    /// 22013: an offset of a window's frame.
    #[error("{0}")]
    InvalidPrecedingOrFollowingSize(String),
    /// 2202H
    #[error("{0}")]
    InvalidSampleArgument(&'static str),
    /// 2202G
    #[error("TABLESAMPLE REPEATABLE parameter cannot be null")]
    NullSampleSeed,
    /// 2201B
    #[error("invalid regular expression: {0}")]
    InvalidRegularExpression(String),
    /// 22025
    #[error("{0}")]
    InvalidEscapeSequence(String),
    /// 2200C
    #[error("{0}")]
    InvalidUseOfEscapeCharacter(String),
    /// 22021
    #[error("{0}")]
    CharacterNotInRepertoire(String),
    /// 22P05
    #[error("{0}")]
    UntranslatableCharacter(String),
    /// 2202E
    #[error("{0}")]
    ArraySubscriptError(String),
    /// 2202E, with a DETAIL.
    #[error("{message}")]
    ArrayShape { message: &'static str, detail: String },
    /// 22P02
    #[error("malformed array literal: \"{literal}\"")]
    MalformedArray { literal: String, detail: &'static str },
    /// 22000
    #[error("argument must be empty or one-dimensional array")]
    NotOneDimensional,
    /// 42804
    #[error("{0}")]
    DatatypeMismatch(String),
    /// 2200F
    #[error("lexeme array may not contain empty strings")]
    EmptyLexeme,
    /// 42703
    #[error("{0}")]
    UndefinedColumn(String),
    /// 22004
    #[error("{0}")]
    NullValueNotAllowed(String),
    /// 54000
    #[error("{0}")]
    ProgramLimitExceeded(String),
    /// 42846
    #[error("cannot cast type {from} to {to}")]
    CannotCoerce { from: TypeId, to: TypeId },
    /// 42601: a template of `to_char` or `to_number` that contradicts itself.
    #[error("{0}")]
    SyntaxError(String),
    /// 42704
    #[error("{0}")]
    UndefinedObject(String),
    /// 42883
    #[error("{0}")]
    UndefinedFunction(String),
    /// 3D000
    #[error("database \"{0}\" does not exist")]
    UndefinedDatabase(String),
    /// 3F000
    #[error("schema \"{0}\" does not exist")]
    UndefinedSchema(String),
    /// 42P01
    #[error("relation \"{0}\" does not exist")]
    UndefinedTable(String),
    /// 55000
    #[error("{0}")]
    ObjectNotInPrerequisiteState(String),
    /// 2200H
    #[error("{0}")]
    SequenceLimitExceeded(String),
    /// 25006
    #[error("cannot execute {0}() in a read-only transaction")]
    ReadOnlyTransaction(&'static str),
    /// 42809
    #[error("{0}")]
    WrongObjectType(String),
    /// 42501
    #[error("{0}")]
    InsufficientPrivilege(String),
    /// 23514: a policy refuses the row.
    #[error("{0}")]
    CheckViolation(String),
    /// 38000: a policy has no answer.
    #[error("{0}")]
    ExternalRoutineException(String),
    /// A routine that runs within an expression has worded it.
    #[error("{}", .0.message)]
    Raised(Box<Raised>),
    /// The error has arisen in such a routine, which adds lines to its CONTEXT.
    #[error("{error}")]
    InRoutine { error: Box<DatumError>, context: String },
    /// 39000: a function of pgcrypto has failed.
    #[error("{0}")]
    ExternalRoutineInvocation(String),
    /// 0A000
    #[error("{0}")]
    FeatureNotSupported(String),
    /// Suspends the expression until the session has allocated values of this sequence. The client sees this error and the next six
    /// only where no session serves the expression.
    #[error("sequence {0} cannot be changed here")]
    SequenceEmpty(u32),
    /// Suspends the expression for this many microseconds.
    #[error("pg_sleep cannot be called here")]
    Sleep(u64),
    /// Suspends the expression until the session has requested the lock.
    #[error("a new advisory lock cannot be taken here")]
    LockWanted(AdvisoryLock, Patience),
    /// Suspends the expression until the session has chosen the snapshot's timestamp.
    #[error("a snapshot cannot be exported here")]
    SnapshotWanted,
    /// Suspends the expression until the session has made the residency report of this database.
    #[error("a residency report cannot be made here")]
    ReportWanted(u32),
    /// Suspends the expression until the session has run a function on replication slots.
    #[error("a replication function cannot be called here")]
    SlotCallWanted,
    /// Suspends the expression until the session has checked the index with this OID.
    #[error("an index cannot be checked here")]
    IndexCheckWanted(u32),
    /// Suspends the expression until the session with this process id has ended, or the timeout of that wait has passed.
    #[error("the end of a session cannot be awaited here")]
    EndWanted(i32),
    /// Not the client's where a session serves the expression: run this routine and evaluate again.
    #[error("function {0} needs a session, and cannot be called here")]
    Call(std::sync::Arc<str>),
    /// Not the client's: a stored value's member is not in the catalog that the statement goes by; run it again by a newer one.
    #[error("a value of enum {0} is newer than the catalog that the statement goes by")]
    UnknownEnumPlace(TypeId),
    /// XX001: stored bytes (a key or a value) are not of the form that this program writes.
    #[error("corrupt encoding of {what}: {why}")]
    CorruptEncoding { what: &'static str, why: &'static str },
    /// A broken invariant of this program.
    #[error("internal error: {0}")]
    Internal(String),
}

/// An error with any SQLSTATE.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Raised {
    /// Digits and capital letters.
    pub code: [u8; 5],
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    pub schema: Option<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub data_type: Option<String>,
    pub constraint: Option<String>,
}

impl DatumError {
    pub fn raised(code: [u8; 5], message: impl Into<String>) -> Self {
        DatumError::Raised(Box::new(Raised { code, message: message.into(), ..Raised::default() }))
    }

    /// The error with more lines of CONTEXT. One of the budget stays as it is, so that callers know it.
    pub fn in_routine(self, context: impl Into<String>) -> Self {
        if self.is_of_budget() {
            self
        } else {
            DatumError::InRoutine { error: Box::new(self), context: context.into() }
        }
    }

    pub fn invalid_text(type_name: impl Into<String>, value: impl Into<String>) -> Self {
        DatumError::InvalidTextRepresentation { type_name: type_name.into(), value: value.into() }
    }
    /// `integer out of range` and its kin.
    pub fn out_of_range(type_name: &str) -> Self {
        DatumError::NumericValueOutOfRange(format!("{type_name} out of range"))
    }
    /// Whether the statement's budget has ended the work. That says nothing of the values, so it is neither kept nor passed over.
    pub fn is_of_budget(&self) -> bool {
        matches!(self, DatumError::QueryCanceled(_) | DatumError::OutOfMemory { .. })
    }

    /// Whether a failed conversion is the fault of the value, so that `ON ERROR` and `pg_input_is_valid` may catch it.
    pub fn is_about_input(&self) -> bool {
        use DatumError as E;
        !self.is_of_budget()
            && !matches!(
                self,
                E::Internal(_) | E::CorruptEncoding { .. } | E::UnknownEnumPlace(_) | E::Call(_)
            )
    }
    /// The DETAIL line that PostgreSQL sends with this error, if any.
    pub fn detail(&self) -> Option<String> {
        match self {
            DatumError::NumericFieldOverflow { precision, scale } => {
                let bound = precision - scale;
                let power = if bound == 0 { "1".to_string() } else { format!("10^{bound}") };
                Some(format!(
                    "A field with precision {precision}, scale {scale} must round to an absolute value less than {power}."
                ))
            }
            DatumError::ArrayShape { detail, .. } => Some(detail.clone()),
            DatumError::MalformedArray { detail, .. } => Some((*detail).into()),
            DatumError::CidrWithHostBits(_) => Some("Value has bits set to right of mask.".into()),
            DatumError::MalformedRangeText { detail, .. } => Some((*detail).to_owned()),
            DatumError::Json(error) => error.detail.clone(),
            DatumError::InvalidXml { why, .. } => Some(why.clone()),
            DatumError::MalformedRecord { why, .. } => Some((*why).into()),
            _ => None,
        }
    }
}
