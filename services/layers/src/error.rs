//! What can go wrong with a backup. An error names the file, and never a secret or a key's columns.

use crate::names::{self, RootName};
use kv::{Span, Timestamp};

pub type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("invalid backup location: {problem}")]
    BadLocation { problem: String },
    #[error("cannot use the file {path}: {problem}")]
    BadSecret { path: String, problem: String },
    #[error("{url} is not available: {cause}")]
    Unavailable { url: String, cause: String },
    #[error("the request for {url} was refused: {cause}")]
    Refused { url: String, cause: String },
    #[error("the backup file {url} is missing")]
    Missing { url: String },
    #[error("the backup file {url} is damaged: {problem}")]
    Damaged { url: String, problem: &'static str },
    #[error(
        "the backup file {url} needs the key with the id {key_id:016x}; add it to the location's key_file"
    )]
    WrongKey { url: String, key_id: u64 },
    #[error("the backup file {url} is not encrypted; read it through a location without key_file")]
    NotEncrypted { url: String },
    #[error("the backup file {url} has format {format}, which needs a later release")]
    LaterFormat { url: String, format: u8 },
    #[error("no layers of the backup lead to {at} for {span}")]
    Gap { span: Span, at: Timestamp },
    #[error(
        "the backup lacks a large value that a row of table {table_id} had at {at}; take a full backup, or restore an earlier time"
    )]
    MissingValue { table_id: u32, at: Timestamp },
    #[error("{what}: {size} exceeds the limit of {size_max}")]
    TooLarge { what: &'static str, size: usize, size_max: usize },
    #[error("a layer cannot be written: {problem}")]
    BadLayer { problem: &'static str },
}

/// What the caller should do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// Try again later.
    Transient,
    /// A person must mend rights, space, a secret or a key. The backups may be whole.
    Refused,
    /// The backup cannot be used. An earlier moment may be whole.
    Corrupt,
    /// The request itself is wrong.
    Invalid,
}

impl Error {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Error::Unavailable { .. } => ErrorKind::Transient,
            Error::BadSecret { .. }
            | Error::Refused { .. }
            | Error::WrongKey { .. }
            | Error::NotEncrypted { .. }
            | Error::LaterFormat { .. } => ErrorKind::Refused,
            Error::Missing { .. }
            | Error::Damaged { .. }
            | Error::Gap { .. }
            | Error::MissingValue { .. } => ErrorKind::Corrupt,
            Error::BadLocation { .. } | Error::TooLarge { .. } | Error::BadLayer { .. } => ErrorKind::Invalid,
        }
    }

    /// The id of the layer that cannot be read.
    pub fn layer(&self) -> Option<u64> {
        names::layer_of(self.unreadable_file()?).map(|(_, id)| id)
    }

    /// The root that cannot be read.
    pub fn root(&self) -> Option<RootName> {
        RootName::parse(self.unreadable_file()?)
    }

    fn unreadable_file(&self) -> Option<&str> {
        match self {
            Error::Missing { url }
            | Error::Damaged { url, .. }
            | Error::WrongKey { url, .. }
            | Error::NotEncrypted { url }
            | Error::LaterFormat { url, .. } => url.rsplit('/').next(),
            _ => None,
        }
    }
}

/// Why bytes cannot be read, before it is known which file they came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    Damaged(&'static str),
    WrongKey(u64),
    NotEncrypted,
    LaterFormat(u8),
}

impl Flaw {
    pub(crate) fn at(self, url: String) -> Error {
        match self {
            Flaw::Damaged(problem) => Error::Damaged { url, problem },
            Flaw::WrongKey(key_id) => Error::WrongKey { url, key_id },
            Flaw::NotEncrypted => Error::NotEncrypted { url },
            Flaw::LaterFormat(format) => Error::LaterFormat { url, format },
        }
    }
}

/// Fails with `problem` unless `holds`.
pub(crate) fn demand(holds: bool, problem: &'static str) -> Result<(), Flaw> {
    if holds { Ok(()) } else { Err(Flaw::Damaged(problem)) }
}
