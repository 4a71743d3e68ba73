//! What a client is told when a statement fails: PostgreSQL's SQLSTATE, severity and fields. The only place of this
//! workspace that knows SQLSTATE (with `workload`, where it plays a client).

use datum::DatumError;
use datum::json::error::Condition;
use kv::DomicileId;
use kv::error::RetryCause;
use planner::REGION_COLUMN;
use std::fmt;

/// A five-character SQLSTATE. PostgreSQL's appendix A lists the usual ones, and a routine may raise any other.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct SqlState([u8; 5]);

macro_rules! states {
    ($($name:ident $code:literal;)*) => {
        impl SqlState {
            $(pub const $name: SqlState = SqlState::of_literal($code);)*
            /// The code for metrics and traces, which need few distinct values: `other` if this program has no name for it.
            pub fn label(self) -> &'static str {
                match self {
                    $(SqlState::$name => $code,)*
                    _ => "other",
                }
            }
        }
    };
}

impl SqlState {
    const fn of_literal(code: &str) -> SqlState {
        let code = code.as_bytes();
        SqlState([code[0], code[1], code[2], code[3], code[4]])
    }

    /// `None`: it has other characters than digits and capital letters.
    pub fn new(code: [u8; 5]) -> Option<SqlState> {
        code.iter().all(|c| c.is_ascii_digit() || c.is_ascii_uppercase()).then_some(SqlState(code))
    }

    /// As `new`. A job stores codes as text.
    pub fn from_code(code: &str) -> Option<SqlState> {
        SqlState::new(code.as_bytes().try_into().ok()?)
    }

    pub fn bytes(self) -> [u8; 5] {
        self.0
    }

    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("a code has only digits and letters")
    }
}

states! {
    SUCCESSFUL_COMPLETION "00000";
    WARNING "01000";
    PRIVILEGE_NOT_REVOKED "01006";
    PRIVILEGE_NOT_GRANTED "01007";
    CONNECTION_FAILURE "08006";
    PROTOCOL_VIOLATION "08P01";
    FEATURE_NOT_SUPPORTED "0A000";
    CARDINALITY_VIOLATION "21000";
    DATA_EXCEPTION "22000";
    STRING_DATA_RIGHT_TRUNCATION "22001";
    STRING_DATA_LENGTH_MISMATCH "22026";
    NUMERIC_VALUE_OUT_OF_RANGE "22003";
    NULL_VALUE_NOT_ALLOWED "22004";
    INVALID_DATETIME_FORMAT "22007";
    DATETIME_FIELD_OVERFLOW "22008";
    INVALID_TIME_ZONE_DISPLACEMENT "22009";
    SUBSTRING_ERROR "22011";
    DIVISION_BY_ZERO "22012";
    INVALID_PARAMETER_VALUE "22023";
    CHARACTER_NOT_IN_REPERTOIRE "22021";
    INVALID_ESCAPE_SEQUENCE "22025";
    INVALID_REGULAR_EXPRESSION "2201B";
    INVALID_ARGUMENT_FOR_LOGARITHM "2201E";
    INVALID_ARGUMENT_FOR_WIDTH_BUCKET "2201G";
    INVALID_ARGUMENT_FOR_NTILE "22014";
    INVALID_ARGUMENT_FOR_NTH_VALUE "22016";
    INVALID_PRECEDING_OR_FOLLOWING_SIZE "22013";
    INTERVAL_FIELD_OVERFLOW "22015";
    INVALID_USE_OF_ESCAPE_CHARACTER "2200C";
    ZERO_LENGTH_CHARACTER_STRING "2200F";
    UNTRANSLATABLE_CHARACTER "22P05";
    GENERATED_ALWAYS "428C9";
    INVALID_RECURSION "42P19";
    INVALID_ARGUMENT_FOR_POWER_FUNCTION "2201F";
    INVALID_ROW_COUNT_IN_LIMIT "2201W";
    INVALID_ROW_COUNT_IN_OFFSET "2201X";
    SEQUENCE_LIMIT_EXCEEDED "2200H";
    INVALID_XML_DOCUMENT "2200M";
    INVALID_XML_CONTENT "2200N";
    ARRAY_SUBSCRIPT_ERROR "2202E";
    INVALID_TABLESAMPLE_REPEAT "2202G";
    INVALID_TABLESAMPLE_ARGUMENT "2202H";
    INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION "22031";
    INVALID_SQL_JSON_SUBSCRIPT "22033";
    NON_NUMERIC_SQL_JSON_ITEM "22036";
    SINGLETON_SQL_JSON_ITEM_REQUIRED "22038";
    SQL_JSON_ARRAY_NOT_FOUND "22039";
    SQL_JSON_MEMBER_NOT_FOUND "2203A";
    SQL_JSON_NUMBER_NOT_FOUND "2203B";
    SQL_JSON_OBJECT_NOT_FOUND "2203C";
    INVALID_TEXT_REPRESENTATION "22P02";
    INVALID_BINARY_REPRESENTATION "22P03";
    BAD_COPY_FILE_FORMAT "22P04";
    RESTRICT_VIOLATION "23001";
    NOT_NULL_VIOLATION "23502";
    FOREIGN_KEY_VIOLATION "23503";
    UNIQUE_VIOLATION "23505";
    EXCLUSION_VIOLATION "23P01";
    CHECK_VIOLATION "23514";
    INVALID_CURSOR_STATE "24000";
    ACTIVE_SQL_TRANSACTION "25001";
    READ_ONLY_SQL_TRANSACTION "25006";
    NO_ACTIVE_SQL_TRANSACTION "25P01";
    IN_FAILED_SQL_TRANSACTION "25P02";
    IDLE_IN_TRANSACTION_SESSION_TIMEOUT "25P03";
    TRANSACTION_TIMEOUT "25P04";
    INVALID_SQL_STATEMENT_NAME "26000";
    TRIGGERED_DATA_CHANGE_VIOLATION "27000";
    TRIGGER_PROTOCOL_VIOLATED "39P01";
    INVALID_AUTHORIZATION_SPECIFICATION "28000";
    INVALID_PASSWORD "28P01";
    DEPENDENT_OBJECTS_STILL_EXIST "2BP01";
    INVALID_TRANSACTION_TERMINATION "2D000";
    INVALID_CURSOR_NAME "34000";
    EXTERNAL_ROUTINE_EXCEPTION "38000";
    EXTERNAL_ROUTINE_INVOCATION "39000";
    SAVEPOINT_EXCEPTION "3B001";
    INVALID_CATALOG_NAME "3D000";
    INVALID_GRANT_OPERATION "0LP01";
    INVALID_SCHEMA_NAME "3F000";
    SERIALIZATION_FAILURE "40001";
    STATEMENT_COMPLETION_UNKNOWN "40003";
    DEADLOCK_DETECTED "40P01";
    SYNTAX_ERROR "42601";
    INSUFFICIENT_PRIVILEGE "42501";
    INVALID_NAME "42602";
    NAME_TOO_LONG "42622";
    RESERVED_NAME "42939";
    INVALID_FOREIGN_KEY "42830";
    CANNOT_COERCE "42846";
    DUPLICATE_COLUMN "42701";
    AMBIGUOUS_COLUMN "42702";
    UNDEFINED_COLUMN "42703";
    UNDEFINED_OBJECT "42704";
    DUPLICATE_OBJECT "42710";
    INVALID_DATABASE_DEFINITION "42P12";
    DUPLICATE_ALIAS "42712";
    AMBIGUOUS_FUNCTION "42725";
    DUPLICATE_FUNCTION "42723";
    INVALID_FUNCTION_DEFINITION "42P13";
    TOO_MANY_ARGUMENTS "54023";
    GROUPING_ERROR "42803";
    DATATYPE_MISMATCH "42804";
    WRONG_OBJECT_TYPE "42809";
    WINDOWING_ERROR "42P20";
    UNDEFINED_FUNCTION "42883";
    UNDEFINED_TABLE "42P01";
    UNDEFINED_PARAMETER "42P02";
    DUPLICATE_CURSOR "42P03";
    DUPLICATE_DATABASE "42P04";
    DUPLICATE_PREPARED_STATEMENT "42P05";
    DUPLICATE_SCHEMA "42P06";
    DUPLICATE_TABLE "42P07";
    AMBIGUOUS_PARAMETER "42P08";
    AMBIGUOUS_ALIAS "42P09";
    INVALID_COLUMN_REFERENCE "42P10";
    INVALID_COLUMN_DEFINITION "42611";
    INVALID_CURSOR_DEFINITION "42P11";
    INVALID_SCHEMA_DEFINITION "42P15";
    INVALID_TABLE_DEFINITION "42P16";
    INVALID_OBJECT_DEFINITION "42P17";
    INDETERMINATE_DATATYPE "42P18";
    COLLATION_MISMATCH "42P21";
    INDETERMINATE_COLLATION "42P22";
    WITH_CHECK_OPTION_VIOLATION "44000";
    INSUFFICIENT_RESOURCES "53000";
    DISK_FULL "53100";
    OUT_OF_MEMORY "53200";
    TOO_MANY_CONNECTIONS "53300";
    CONFIGURATION_LIMIT_EXCEEDED "53400";
    PROGRAM_LIMIT_EXCEEDED "54000";
    CONFIG_FILE_ERROR "F0000";
    STATEMENT_TOO_COMPLEX "54001";
    TOO_MANY_COLUMNS "54011";
    OBJECT_NOT_IN_PREREQUISITE_STATE "55000";
    OBJECT_IN_USE "55006";
    CANT_CHANGE_RUNTIME_PARAM "55P02";
    LOCK_NOT_AVAILABLE "55P03";
    QUERY_CANCELED "57014";
    ADMIN_SHUTDOWN "57P01";
    CANNOT_CONNECT_NOW "57P03";
    IDLE_SESSION_TIMEOUT "57P05";
    IO_ERROR "58030";
    UNDEFINED_FILE "58P01";
    SNAPSHOT_TOO_OLD "72000";
    RAISE_EXCEPTION "P0001";
    INTERNAL_ERROR "XX000";
    DATA_CORRUPTED "XX001";
    INDEX_CORRUPTED "XX002";
}

impl fmt::Debug for SqlState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
impl fmt::Display for SqlState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How bad it is: `Fatal` ends the connection; `Warning` and below come as notices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    Fatal,
    Error,
    Warning,
    Notice,
    Info,
    Log,
    Debug,
}

impl Severity {
    pub fn text(self) -> &'static str {
        match self {
            Severity::Fatal => "FATAL",
            Severity::Error => "ERROR",
            Severity::Warning => "WARNING",
            Severity::Notice => "NOTICE",
            Severity::Info => "INFO",
            Severity::Log => "LOG",
            Severity::Debug => "DEBUG",
        }
    }
}

/// The author of an error's message, which decides whether the message may leave the region of the row that caused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageSource {
    /// The server has written the message and chosen the SQLSTATE.
    Server,
    /// A cast, a function or a policy module has failed. Any field may quote a value, under any SQLSTATE.
    Expression,
    /// The message describes a failure on a row by names and counts only. The SQLSTATE may be that of an expression.
    Redacted,
}

/// In these classes of SQLSTATE the server's own messages name only objects, and leave values to the detail.
const VALUE_FREE_CLASSES: [&str; 10] = ["08", "0A", "23", "2B", "40", "42", "53", "54", "55", "57"];

/// Everything that an ErrorResponse or a NoticeResponse may carry.
#[derive(Clone, Debug)]
pub struct SqlErrorFields {
    pub severity: Severity,
    pub code: SqlState,
    pub message: String,
    pub source: MessageSource,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// In characters from 1 into `query`, or else into the statement's text.
    pub position: Option<usize>,
    /// The text within a routine that has failed.
    pub query: Option<String>,
    /// Where it happened ("COPY t, line 3, column x: ...").
    pub context: Option<String>,
    pub schema: Option<String>,
    /// Whose name `schema` is to be when the error goes to the client; 0: none.
    pub schema_id: u32,
    /// Where the row lives whose values the detail shows: who may not read there is not told them. 0: it shows none.
    pub domicile: DomicileId,
    /// The names and values of the columns, if the detail shows a whole row.
    pub failing_row: Vec<(String, String)>,
    /// Those of them whose values the statement gave. Its role sees these even if it may not read the table.
    pub given_columns: Vec<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub data_type: Option<String>,
    pub constraint: Option<String>,
    /// What the server may do before it tells the client.
    pub retry: Retry,
    /// The cause of a serialization failure, for metrics.
    pub cause: Option<RetryCause>,
    /// The statement was planned by an outdated catalog. A statement within another one may run again by itself.
    pub is_stale: bool,
    /// The transaction's own error, where callers act on its fields.
    pub txn: Option<txn::TxnError>,
}

/// What may be done about an error before the client learns of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Retry {
    #[default]
    Never,
    /// The transaction must restart, reading at least at this timestamp.
    Restart(kv::Timestamp),
    /// The descriptors it used ran out: load the catalog, then restart.
    NewCatalog,
    /// Schema changes have deferred their locks in vain: run the whole transaction again, and lock at each statement.
    WithLocks,
}

/// A failed statement, or a notice. Boxed: a result of it stays small.
#[derive(Clone, Debug)]
pub struct SqlError(pub Box<SqlErrorFields>);

pub type SqlResult<T> = Result<T, SqlError>;

impl SqlError {
    pub fn new(code: SqlState, message: impl Into<String>) -> SqlError {
        SqlError(Box::new(SqlErrorFields {
            severity: Severity::Error,
            code,
            message: message.into(),
            source: MessageSource::Server,
            detail: None,
            hint: None,
            position: None,
            query: None,
            context: None,
            schema: None,
            schema_id: 0,
            domicile: DomicileId(0),
            failing_row: Vec::new(),
            given_columns: Vec::new(),
            table: None,
            column: None,
            data_type: None,
            constraint: None,
            retry: Retry::Never,
            cause: None,
            is_stale: false,
            txn: None,
        }))
    }
    pub fn fatal(code: SqlState, message: impl Into<String>) -> SqlError {
        SqlError::new(code, message).with_severity(Severity::Fatal)
    }
    pub fn warning(code: SqlState, message: impl Into<String>) -> SqlError {
        SqlError::new(code, message).with_severity(Severity::Warning)
    }
    pub fn notice(message: impl Into<String>) -> SqlError {
        SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message).with_severity(Severity::Notice)
    }
    pub fn protocol(message: impl Into<String>) -> SqlError {
        SqlError::new(SqlState::PROTOCOL_VIOLATION, message)
    }
    pub fn unsupported(message: impl Into<String>) -> SqlError {
        SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
    }

    /// The refusal of a command in a read-only transaction.
    #[must_use]
    pub fn read_only(command: &str) -> SqlError {
        let text = format!("cannot execute {} in a read-only transaction", command.to_uppercase());
        SqlError::new(SqlState::READ_ONLY_SQL_TRANSACTION, text)
    }

    /// A serialization failure that a schema change has caused.
    pub fn schema_conflict(message: impl Into<String>) -> SqlError {
        let mut error = SqlError::new(SqlState::SERIALIZATION_FAILURE, message);
        error.0.cause = Some(RetryCause::SchemaChange);
        error
    }

    /// A broken invariant of this program.
    pub fn internal(message: impl fmt::Display) -> SqlError {
        SqlError::new(SqlState::INTERNAL_ERROR, format!("internal error: {message}"))
    }
    pub fn with_severity(mut self, severity: Severity) -> SqlError {
        self.0.severity = severity;
        self
    }
    pub fn with_detail(mut self, detail: impl Into<String>) -> SqlError {
        self.0.detail = Some(detail.into());
        self
    }
    pub fn with_hint(mut self, hint: impl Into<String>) -> SqlError {
        self.0.hint = Some(hint.into());
        self
    }
    pub fn with_position(mut self, position: usize) -> SqlError {
        self.0.position = Some(position);
        self
    }
    pub fn with_context(mut self, context: impl Into<String>) -> SqlError {
        self.0.context = Some(context.into());
        self
    }
    pub fn with_column(mut self, column: impl Into<String>) -> SqlError {
        self.0.column = Some(column.into());
        self
    }
    pub fn with_constraint(mut self, constraint: impl Into<String>) -> SqlError {
        self.0.constraint = Some(constraint.into());
        self
    }
    pub fn with_retry(mut self, retry: Retry) -> SqlError {
        if matches!(retry, Retry::NewCatalog | Retry::WithLocks) {
            self.0.cause = Some(RetryCause::SchemaChange);
        }
        self.0.retry = retry;
        self
    }
    pub fn with_source(mut self, source: MessageSource) -> SqlError {
        self.0.source = source;
        self
    }
    /// Whether the message is known to quote no row. The detail may still do so.
    pub fn is_value_free(&self) -> bool {
        match self.0.source {
            MessageSource::Server => VALUE_FREE_CLASSES.contains(&&self.code().as_str()[..2]),
            MessageSource::Expression => false,
            MessageSource::Redacted => true,
        }
    }
    /// Whether the cluster has failed, so that background work should try again. A function may raise the same SQLSTATEs.
    pub fn is_transient(&self) -> bool {
        self.0.source == MessageSource::Server
            && matches!(&self.code().as_str()[..2], "08" | "40" | "53" | "57")
    }
    /// Whether a read has failed because garbage collection has removed the versions of its time.
    pub fn is_collected(&self) -> bool {
        let is_converted = self.0.source == MessageSource::Server && self.0.message == COLLECTED;
        is_converted || matches!(self.0.txn, Some(txn::TxnError::BelowCollection { .. }))
    }
    pub fn code(&self) -> SqlState {
        self.0.code
    }
    pub fn retry(&self) -> Retry {
        self.0.retry
    }
    /// Whether a statement names something that is not there.
    pub fn is_undefined(&self) -> bool {
        [
            SqlState::UNDEFINED_TABLE,
            SqlState::UNDEFINED_COLUMN,
            SqlState::UNDEFINED_OBJECT,
            SqlState::UNDEFINED_FUNCTION,
            SqlState::INVALID_SCHEMA_NAME,
        ]
        .contains(&self.code())
    }
    pub fn is_fatal(&self) -> bool {
        self.0.severity == Severity::Fatal
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.0.severity.text(), self.0.code, self.0.message)
    }
}
impl std::error::Error for SqlError {}

/// 57014 for a cancel request.
pub fn cancelled() -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to user request")
}

/// A statement's text was not UTF-8: it fails, the connection goes on.
#[derive(Debug)]
pub struct NotUtf8;

impl From<NotUtf8> for SqlError {
    fn from(NotUtf8: NotUtf8) -> SqlError {
        let text = "invalid byte sequence for encoding \"UTF8\"";
        SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, text)
    }
}

fn json_state(condition: Condition) -> SqlState {
    match condition {
        Condition::InvalidTextRepresentation => SqlState::INVALID_TEXT_REPRESENTATION,
        Condition::UntranslatableCharacter => SqlState::UNTRANSLATABLE_CHARACTER,
        Condition::InvalidParameterValue => SqlState::INVALID_PARAMETER_VALUE,
        Condition::NullValueNotAllowed => SqlState::NULL_VALUE_NOT_ALLOWED,
        Condition::SyntaxError => SqlState::SYNTAX_ERROR,
        Condition::FeatureNotSupported => SqlState::FEATURE_NOT_SUPPORTED,
        Condition::StatementTooComplex => SqlState::STATEMENT_TOO_COMPLEX,
        Condition::InvalidDatetimeArgument => SqlState::INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION,
        Condition::InvalidSubscript => SqlState::INVALID_SQL_JSON_SUBSCRIPT,
        Condition::NonNumericItem => SqlState::NON_NUMERIC_SQL_JSON_ITEM,
        Condition::SingletonRequired => SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED,
        Condition::ArrayNotFound => SqlState::SQL_JSON_ARRAY_NOT_FOUND,
        Condition::MemberNotFound => SqlState::SQL_JSON_MEMBER_NOT_FOUND,
        Condition::NumberNotFound => SqlState::SQL_JSON_NUMBER_NOT_FOUND,
        Condition::ObjectNotFound => SqlState::SQL_JSON_OBJECT_NOT_FOUND,
    }
}

/// An error may quote a value of any size, and is copied several times on its way to the client and the log.
fn shortened(text: String) -> String {
    const MESSAGE_BYTES_MAX: usize = 1 << 20;
    if text.len() <= MESSAGE_BYTES_MAX {
        text
    } else {
        format!("{}...", &text[..text.floor_char_boundary(MESSAGE_BYTES_MAX)])
    }
}

impl From<DatumError> for SqlError {
    fn from(e: DatumError) -> SqlError {
        let code = match &e {
            DatumError::InvalidTextRepresentation { .. } | DatumError::InvalidEnumLabel { .. } => {
                SqlState::INVALID_TEXT_REPRESENTATION
            }
            DatumError::Json(error) => json_state(error.condition),
            DatumError::Raised(raised) => return of_raised((**raised).clone()),
            DatumError::InRoutine { error, context } => {
                let mut error = SqlError::from((**error).clone());
                let inner = error.0.context.take().map(|inner| inner + "\n").unwrap_or_default();
                error.0.context = Some(inner + context);
                return error;
            }
            DatumError::InvalidXml { form: datum::XmlForm::Document, .. } => SqlState::INVALID_XML_DOCUMENT,
            DatumError::InvalidXml { .. } => SqlState::INVALID_XML_CONTENT,
            DatumError::MalformedRecord { .. } => SqlState::INVALID_TEXT_REPRESENTATION,
            DatumError::DomainNotNull(_) => SqlState::NOT_NULL_VIOLATION,
            DatumError::DomainCheck { .. } => SqlState::CHECK_VIOLATION,
            DatumError::UnknownEnumPlace(_) => SqlState::SERIALIZATION_FAILURE,
            DatumError::InvalidBinaryRepresentation { .. } => SqlState::INVALID_BINARY_REPRESENTATION,
            DatumError::NumericValueOutOfRange(_) => SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
            DatumError::DivisionByZero => SqlState::DIVISION_BY_ZERO,
            DatumError::QueryCanceled(_) => SqlState::QUERY_CANCELED,
            DatumError::OutOfMemory { .. } => SqlState::OUT_OF_MEMORY,
            DatumError::StringDataRightTruncation(_) | DatumError::BitStringTooLong(_) => {
                SqlState::STRING_DATA_RIGHT_TRUNCATION
            }
            DatumError::InvalidDatetimeFormat(_) => SqlState::INVALID_DATETIME_FORMAT,
            DatumError::DatetimeFieldOverflow(_) => SqlState::DATETIME_FIELD_OVERFLOW,
            DatumError::InvalidParameterValue(_) => SqlState::INVALID_PARAMETER_VALUE,
            DatumError::InvalidSampleArgument(_) => SqlState::INVALID_TABLESAMPLE_ARGUMENT,
            DatumError::NullSampleSeed => SqlState::INVALID_TABLESAMPLE_REPEAT,
            DatumError::SubstringError(_) => SqlState::SUBSTRING_ERROR,
            DatumError::InvalidArgumentForLogarithm(_) => SqlState::INVALID_ARGUMENT_FOR_LOGARITHM,
            DatumError::InvalidArgumentForPowerFunction(_) => SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION,
            DatumError::InvalidRegularExpression(_) => SqlState::INVALID_REGULAR_EXPRESSION,
            DatumError::InvalidEscapeSequence(_) => SqlState::INVALID_ESCAPE_SEQUENCE,
            DatumError::CharacterNotInRepertoire(_) => SqlState::CHARACTER_NOT_IN_REPERTOIRE,
            DatumError::ArraySubscriptError(_) | DatumError::ArrayShape { .. } => {
                SqlState::ARRAY_SUBSCRIPT_ERROR
            }
            DatumError::MalformedArray { .. } => SqlState::INVALID_TEXT_REPRESENTATION,
            DatumError::NotOneDimensional => SqlState::DATA_EXCEPTION,
            DatumError::StringDataLengthMismatch(_) => SqlState::STRING_DATA_LENGTH_MISMATCH,
            DatumError::EmptyLexeme => SqlState::ZERO_LENGTH_CHARACTER_STRING,
            DatumError::UndefinedColumn(_) => SqlState::UNDEFINED_COLUMN,
            DatumError::NullValueNotAllowed(_) => SqlState::NULL_VALUE_NOT_ALLOWED,
            DatumError::ProgramLimitExceeded(_) => SqlState::PROGRAM_LIMIT_EXCEEDED,
            DatumError::CannotCoerce { .. } => SqlState::CANNOT_COERCE,
            DatumError::UndefinedObject(_) => SqlState::UNDEFINED_OBJECT,
            DatumError::UndefinedTable(_) => SqlState::UNDEFINED_TABLE,
            DatumError::ObjectNotInPrerequisiteState(_) => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            DatumError::SequenceLimitExceeded(_) => SqlState::SEQUENCE_LIMIT_EXCEEDED,
            DatumError::CheckViolation(_) => SqlState::CHECK_VIOLATION,
            DatumError::ExternalRoutineException(_) => SqlState::EXTERNAL_ROUTINE_EXCEPTION,
            DatumError::ExternalRoutineInvocation(_) => SqlState::EXTERNAL_ROUTINE_INVOCATION,
            DatumError::ReadOnlyTransaction(_) => SqlState::READ_ONLY_SQL_TRANSACTION,
            DatumError::WrongObjectType(_) => SqlState::WRONG_OBJECT_TYPE,
            DatumError::InsufficientPrivilege(_) => SqlState::INSUFFICIENT_PRIVILEGE,
            DatumError::FeatureNotSupported(_) => SqlState::FEATURE_NOT_SUPPORTED,
            DatumError::Call(_) => {
                return SqlError::unsupported(e.to_string())
                    .with_detail("It reads a table, sends a notice or does something else that a pure function cannot.")
                    .with_hint("For USING, fill a new column by UPDATE. For a check, drop it first, and add it again afterwards.");
            }
            DatumError::SequenceEmpty(_)
            | DatumError::Sleep(_)
            | DatumError::LockWanted(..)
            | DatumError::SnapshotWanted
            | DatumError::SlotCallWanted
            | DatumError::IndexCheckWanted(_)
            | DatumError::EndWanted(_)
            | DatumError::ReportWanted(_) => {
                return SqlError::unsupported(e.to_string())
                    .with_hint("Call the function in a separate statement.");
            }
            DatumError::InvalidArgumentForWidthBucket(_) => SqlState::INVALID_ARGUMENT_FOR_WIDTH_BUCKET,
            DatumError::InvalidArgumentForNtile(_) => SqlState::INVALID_ARGUMENT_FOR_NTILE,
            DatumError::InvalidArgumentForNthValue(_) => SqlState::INVALID_ARGUMENT_FOR_NTH_VALUE,
            DatumError::InvalidPrecedingOrFollowingSize(_) => SqlState::INVALID_PRECEDING_OR_FOLLOWING_SIZE,
            DatumError::MalformedText(_) | DatumError::CidrWithHostBits(_) => {
                SqlState::INVALID_TEXT_REPRESENTATION
            }
            DatumError::NumericFieldOverflow { .. } | DatumError::MacaddrOutOfRange => {
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE
            }
            DatumError::MalformedRangeText { .. } => SqlState::INVALID_TEXT_REPRESENTATION,
            DatumError::InvalidRangeValue(_) => SqlState::DATA_EXCEPTION,
            DatumError::InvalidRangeFlags => SqlState::SYNTAX_ERROR,
            DatumError::IntervalFieldOverflow(_) => SqlState::INTERVAL_FIELD_OVERFLOW,
            DatumError::InvalidTimeZoneDisplacement(_) => SqlState::INVALID_TIME_ZONE_DISPLACEMENT,
            DatumError::InvalidUseOfEscapeCharacter(_) => SqlState::INVALID_USE_OF_ESCAPE_CHARACTER,
            DatumError::UntranslatableCharacter(_) => SqlState::UNTRANSLATABLE_CHARACTER,
            DatumError::DatatypeMismatch(_) => SqlState::DATATYPE_MISMATCH,
            DatumError::SyntaxError(_) => SqlState::SYNTAX_ERROR,
            DatumError::UndefinedFunction(_) => SqlState::UNDEFINED_FUNCTION,
            DatumError::UndefinedDatabase(_) => SqlState::INVALID_CATALOG_NAME,
            DatumError::UndefinedSchema(_) => SqlState::INVALID_SCHEMA_NAME,
            DatumError::CorruptEncoding { .. } => SqlState::DATA_CORRUPTED,
            // Without a wildcard: a new condition needs its state here.
            DatumError::Internal(_) => SqlState::INTERNAL_ERROR,
        };
        let mut error = SqlError::new(code, shortened(e.to_string())).with_source(source_of(&e));
        error.0.detail = e.detail().map(shortened);
        match e {
            DatumError::MacaddrOutOfRange => {
                error.with_hint("Only an address of the form xx:xx:xx:ff:fe:xx:xx:xx has a macaddr.")
            }
            DatumError::InvalidRangeFlags => {
                error.with_hint(r#"Valid values are "[]", "[)", "(]", and "()"."#)
            }
            DatumError::Json(json) => {
                (error.0.hint, error.0.context) = (json.hint, json.context);
                error
            }
            DatumError::DomainCheck { constraint, .. } => error.with_constraint(constraint),
            DatumError::OutOfMemory { hint, .. } => error.with_hint(hint),
            DatumError::UnknownEnumPlace(_) => error.with_hint(RETRY_HINT).with_retry(Retry::NewCatalog),
            _ => error,
        }
    }
}

fn source_of(error: &DatumError) -> MessageSource {
    match error {
        DatumError::QueryCanceled(_) | DatumError::OutOfMemory { .. } | DatumError::UnknownEnumPlace(_) => {
            MessageSource::Server
        }
        DatumError::DivisionByZero | DatumError::DomainNotNull(_) | DatumError::DomainCheck { .. } => {
            MessageSource::Redacted
        }
        _ => MessageSource::Expression,
    }
}

impl From<SqlError> for datum::error::Raised {
    fn from(error: SqlError) -> datum::error::Raised {
        let fields = *error.0;
        datum::error::Raised {
            code: fields.code.bytes(),
            message: fields.message,
            detail: fields.detail,
            hint: fields.hint,
            schema: fields.schema,
            table: fields.table,
            column: fields.column,
            data_type: fields.data_type,
            constraint: fields.constraint,
        }
    }
}

fn of_raised(raised: datum::error::Raised) -> SqlError {
    let mut error =
        SqlError::new(SqlState::new(raised.code).unwrap_or(SqlState::INTERNAL_ERROR), raised.message);
    (error.0.detail, error.0.hint, error.0.schema) = (raised.detail, raised.hint, raised.schema);
    (error.0.table, error.0.column) = (raised.table, raised.column);
    (error.0.data_type, error.0.constraint) = (raised.data_type, raised.constraint);
    error.with_source(MessageSource::Expression)
}

impl From<catalog::rights::Denied> for SqlError {
    fn from(denied: catalog::rights::Denied) -> SqlError {
        SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, denied.to_string())
    }
}

impl From<catalog::CatalogError> for SqlError {
    fn from(e: catalog::CatalogError) -> SqlError {
        match e {
            catalog::CatalogError::ValueTooLong { .. } | catalog::CatalogError::RowTooBig { .. } => {
                SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, e.to_string())
            }
            catalog::CatalogError::Datum(e) => e.into(),
            catalog::CatalogError::UnknownRegion { .. } => {
                SqlError::new(SqlState::INVALID_PARAMETER_VALUE, e.to_string())
                    .with_hint("ALTER DATABASE ... ADD REGION adds one.")
            }
            catalog::CatalogError::ClosedRegion { .. } => {
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, e.to_string())
                    .with_hint("SHOW JOBS shows how far that is.")
            }
            catalog::CatalogError::UpgradeNotFinished { ref needed, ref cluster, .. } => {
                let detail = format!(
                    "The cluster is at version {cluster}, whose cells and routers would misread this."
                );
                let hint = format!(
                    "When all cells and routers run {needed}, run \"meridian upgrade finish\". \
                     On Kubernetes the operator does so unless spec.holdUpgrade is set."
                );
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, e.to_string())
                    .with_detail(detail)
                    .with_hint(hint)
            }
            _ => SqlError::new(SqlState::DATA_CORRUPTED, e.to_string()),
        }
    }
}

impl From<planner::PlanError> for SqlError {
    fn from(e: planner::PlanError) -> SqlError {
        use planner::PlanErrorKind as K;
        let detail = *e.0;
        let code = match &detail.kind {
            K::SyntaxError(_) => SqlState::SYNTAX_ERROR,
            K::UndefinedTable(_) | K::MissingFromEntry(_) => SqlState::UNDEFINED_TABLE,
            K::UndefinedColumn(_) | K::UndefinedField { .. } => SqlState::UNDEFINED_COLUMN,
            K::AmbiguousColumn(_) => SqlState::AMBIGUOUS_COLUMN,
            K::AmbiguousAlias(_) => SqlState::AMBIGUOUS_ALIAS,
            K::DuplicateAlias(_) => SqlState::DUPLICATE_ALIAS,
            K::DuplicateColumn(_) => SqlState::DUPLICATE_COLUMN,
            K::DatatypeMismatch(_) => SqlState::DATATYPE_MISMATCH,
            K::UndefinedFunction(_) => SqlState::UNDEFINED_FUNCTION,
            K::AmbiguousFunction(_) => SqlState::AMBIGUOUS_FUNCTION,
            K::GroupingError(_) => SqlState::GROUPING_ERROR,
            K::WindowingError(_) => SqlState::WINDOWING_ERROR,
            K::CannotCoerce(_) => SqlState::CANNOT_COERCE,
            K::UndefinedObject(_) => SqlState::UNDEFINED_OBJECT,
            K::InvalidSchemaName(_) => SqlState::INVALID_SCHEMA_NAME,
            K::UndefinedParameter(_) => SqlState::UNDEFINED_PARAMETER,
            K::AmbiguousParameter(_) => SqlState::AMBIGUOUS_PARAMETER,
            K::CollationMismatch(_) => SqlState::COLLATION_MISMATCH,
            K::IndeterminateCollation(_) => SqlState::INDETERMINATE_COLLATION,
            K::IndeterminateDatatype(_) => SqlState::INDETERMINATE_DATATYPE,
            K::InvalidColumnReference(_) => SqlState::INVALID_COLUMN_REFERENCE,
            K::InvalidSchemaDefinition(_) => SqlState::INVALID_SCHEMA_DEFINITION,
            K::InvalidTableDefinition(_) => SqlState::INVALID_TABLE_DEFINITION,
            K::WrongObjectType(_) => SqlState::WRONG_OBJECT_TYPE,
            K::ReservedRoleName(_) => SqlState::RESERVED_NAME,
            K::GeneratedAlways(_) => SqlState::GENERATED_ALWAYS,
            K::InvalidRecursion(_) => SqlState::INVALID_RECURSION,
            K::InvalidParameterValue(_) => SqlState::INVALID_PARAMETER_VALUE,
            K::InvalidObjectDefinition(_) => SqlState::INVALID_OBJECT_DEFINITION,
            K::InvalidFunctionDefinition(_) => SqlState::INVALID_FUNCTION_DEFINITION,
            K::InvalidName(_) => SqlState::INVALID_NAME,
            K::StatementTooComplex(_) => SqlState::STATEMENT_TOO_COMPLEX,
            K::ProgramLimitExceeded(_) => SqlState::PROGRAM_LIMIT_EXCEEDED,
            K::FeatureNotSupported(_) => SqlState::FEATURE_NOT_SUPPORTED,
            K::Datum(e) => SqlError::from(e.clone()).code(),
            K::Internal(_) => SqlState::INTERNAL_ERROR,
        };
        if let K::Datum(whole @ (DatumError::Raised(_) | DatumError::InRoutine { .. })) = detail.kind {
            // An error inside a routine has no position in the statement.
            let position = detail.position.filter(|_| matches!(whole, DatumError::Raised(_)));
            let mut out = SqlError::from(whole);
            out.0.position = position;
            return out;
        }

        let mut out = SqlError::new(code, detail.kind.to_string());
        if let K::Datum(e) = &detail.kind {
            out.0.source = source_of(e);
        }
        let of_value = match &detail.kind {
            K::Datum(e) => e.detail(),
            _ => None,
        };
        (out.0.position, out.0.detail, out.0.hint) =
            (detail.position, detail.detail.or(of_value), detail.hint);
        if let K::Datum(DatumError::Json(json)) = detail.kind {
            (out.0.hint, out.0.context) = (json.hint, json.context);
        }
        out
    }
}

impl txn::WorkError for SqlError {
    fn restart_at(&self) -> Option<kv::Timestamp> {
        match self.retry() {
            Retry::Restart(at) => Some(at),
            Retry::Never | Retry::NewCatalog | Retry::WithLocks => None,
        }
    }
}

/// What to do about rows that may not leave the region where they live.
pub fn read_there_hint(region: &str) -> String {
    format!(
        "Ask for other columns only, or for each region's rows in their region: connect to {region}, and add {REGION_COLUMN} = \
         '{region}' to the condition. UPDATE and DELETE need whole rows."
    )
}

/// PostgreSQL's own hint for 40001.
const RETRY_HINT: &str = "The transaction might succeed if retried.";
const COLLECTED: &str = "rows of that time are gone";

impl From<txn::TxnError> for SqlError {
    fn from(e: txn::TxnError) -> SqlError {
        use txn::TxnError as E;
        let text = e.to_string();
        let cause = e.retry_cause();
        let serialization = |message: &str| {
            let mut error = SqlError::new(SqlState::SERIALIZATION_FAILURE, message);
            error.0.cause = cause;
            error.with_detail(text.clone()).with_hint(RETRY_HINT)
        };
        match &e {
            E::Restart { retry_at, .. } => {
                let at = *retry_at;
                let mut error = serialization("could not serialize access due to concurrent update");
                error.0.txn = Some(e);
                error.with_retry(Retry::Restart(at))
            }
            E::SnapshotTooOld { .. } => serialization("could not serialize access due to concurrent update"),
            E::CommitTooLate { .. } => {
                serialization("the schema that the transaction used is no longer certain")
                    .with_retry(Retry::NewCatalog)
            }
            E::Aborted { .. } => {
                serialization("transaction was aborted by a concurrent one or lost its lease")
                    .with_retry(Retry::Restart(kv::Timestamp::ZERO))
            }
            E::Deadlock { .. } => SqlError::new(SqlState::DEADLOCK_DETECTED, "deadlock detected")
                .with_detail(text)
                .with_hint("Lock rows in the same order everywhere, and try again.").with_retry(Retry::Restart(kv::Timestamp::ZERO)),
            E::ConditionFailed { key, .. } if catalog::names::all_span().contains(key) => {
                serialization("another schema change has taken the same name").with_retry(Retry::NewCatalog)
            }
            // Whoever attached the tag knows the constraint; see `compiled::conflict`.
            E::ConditionFailed { .. } => {
                let mut error = SqlError::internal(text);
                error.0.txn = Some(e);
                error
            }
            E::LockNotAvailable { .. } => {
                SqlError::new(SqlState::LOCK_NOT_AVAILABLE, "could not obtain lock on row").with_detail(text)
            }
            E::LockTimeout { .. } => {
                SqlError::new(SqlState::LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout")
                    .with_detail(text)
            }
            E::StatementTimeout { source } => {
                let error = SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to statement timeout");
                match runtime::admission::Refusal::told_by(source) {
                    Some(why) => error
                        .with_detail(format!("A cell is overloaded: {why}."))
                        .with_hint("Send fewer statements at a time, or add cells."),
                    None => error,
                }
            }
E::Cancelled => SqlError::new(SqlState::QUERY_CANCELED, text),
            E::Ambiguous { .. } => SqlError::new(
                SqlState::STATEMENT_COMPLETION_UNKNOWN,
                "the transaction may or may not have committed: its outcome could not be learnt",
            )
            .with_detail(text),
            E::StoreFull { .. } => SqlError::new(SqlState::DISK_FULL, text),
            E::Unavailable { .. } => {
                let mut error = SqlError::new(SqlState::CANNOT_CONNECT_NOW, text);
                error.0.txn = Some(e);
                error
            }
            E::BelowCollection { .. } => {
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, COLLECTED)
                    .with_detail(text)
                    .with_hint("Cells keep what was replaced or deleted for as long as --collect-after says, by default four hours.")
            }
            E::TravelRefused(refusal) => {
                let code = match refusal.no_answer {
                    true => SqlState::EXTERNAL_ROUTINE_EXCEPTION,
                    false => SqlState::INSUFFICIENT_PRIVILEGE,
                };
                let mut error = SqlError::new(code, text);
                error.0.hint = (!refusal.region.is_empty()).then(|| read_there_hint(&refusal.region));
                error
            }
            E::CounterOverflow { .. } => SqlError::new(SqlState::SEQUENCE_LIMIT_EXCEEDED, text),
            E::ReadOnly => SqlError::new(
                SqlState::READ_ONLY_SQL_TRANSACTION,
                "cannot execute a statement that writes in a read-only transaction",
            ),
            E::Corrupt { .. } => SqlError::new(SqlState::DATA_CORRUPTED, text),
            E::InvalidRequest { .. } => SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text),
            _ => SqlError::internal(text),
        }
    }
}

impl runtime::trace::ErrorType for SqlError {
    fn error_type(&self) -> &'static str {
        self.code().label()
    }
}
