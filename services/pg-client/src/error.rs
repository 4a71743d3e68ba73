//! The client's errors. No message contains a password or a connection string.

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::ErrorFields;
use std::io;
use std::time::Duration;

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Server(Box<ServerError>),
    #[error("invalid connection string: {0}")]
    Config(String),
    #[error("could not use the file \"{path}\" of option {keyword}: {cause}")]
    File { keyword: &'static str, path: String, cause: io::Error },
    #[error("could not connect to {address}: {cause}")]
    Unreachable { address: String, cause: io::Error },
    #[error("could not set up TLS: {0}")]
    Tls(String),
    #[error("could not log in: {0}")]
    LogIn(&'static str),
    #[error("the connection was lost: {0}")]
    Lost(io::Error),
    #[error("the server did not respond for {0:?}")]
    Timeout(Duration),
    #[error("an earlier call on this connection did not finish; connect again")]
    Interrupted,
    #[error("protocol violation: {0}")]
    Protocol(String),
}

impl Error {
    /// Returns the SQLSTATE.
    pub fn code(&self) -> &str {
        match self {
            Error::Server(error) => &error.code,
            Error::Config(_) => "42601",
            Error::File { .. } | Error::Unreachable { .. } | Error::Tls(_) => "08001",
            Error::LogIn(_) => "28000",
            Error::Lost(_) | Error::Timeout(_) | Error::Interrupted => "08006",
            Error::Protocol(_) => "08P01",
        }
    }

    pub fn server(&self) -> Option<&ServerError> {
        match self {
            Error::Server(error) => Some(error),
            _ => None,
        }
    }

    /// Whether a later attempt on a new connection may succeed without anybody's help.
    pub fn is_transient(&self) -> bool {
        // Connections, rollbacks, resources, shutdowns, and a slot that an old connection still uses.
        const TRANSIENT: [&str; 5] = ["08", "40", "53", "57P", "55006"];
        let code = self.code();
        !matches!(self, Error::File { .. } | Error::Tls(_))
            && !matches!(code, "08P01" | "57P04")
            && TRANSIENT.iter().any(|prefix| code.starts_with(prefix))
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Error {
        let Some(report) = error.as_db_error() else { return Error::Lost(io::Error::other(error)) };
        Error::Server(Box::new(ServerError {
            severity: report.severity().to_owned(),
            code: report.code().code().to_owned(),
            message: report.message().to_owned(),
            detail: report.detail().map(str::to_owned),
            hint: report.hint().map(str::to_owned),
            ..ServerError::default()
        }))
    }
}

/// Wraps the failure to encode or decode a message.
pub(crate) fn malformed(cause: impl std::fmt::Display) -> Error {
    Error::Protocol(cause.to_string())
}

/// An error or a notice from the server. Its message, detail and context may contain row values.
#[derive(Clone, Debug, Default, thiserror::Error)]
#[error("{message}")]
pub struct ServerError {
    pub severity: String,
    pub code: String,
    pub message: String,
    /// The number of statements of the same call that had succeeded.
    pub statement: usize,
    pub detail: Option<String>,
    pub hint: Option<String>,
    pub context: Option<String>,
    pub schema: Option<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub constraint: Option<String>,
}

impl ServerError {
    pub(crate) fn decode(mut fields: ErrorFields<'_>) -> Result<ServerError> {
        let mut error = ServerError::default();
        while let Some(field) = fields.next().map_err(malformed)? {
            let value = String::from_utf8_lossy(field.value_bytes()).into_owned();
            match field.type_() {
                // `V` comes second, and is never translated.
                b'S' | b'V' => error.severity = value,
                b'C' => error.code = value,
                b'M' => error.message = value,
                b'D' => error.detail = Some(value),
                b'H' => error.hint = Some(value),
                b'W' => error.context = Some(value),
                b's' => error.schema = Some(value),
                b't' => error.table = Some(value),
                b'c' => error.column = Some(value),
                b'n' => error.constraint = Some(value),
                _ => {}
            }
        }
        Ok(error)
    }
}
