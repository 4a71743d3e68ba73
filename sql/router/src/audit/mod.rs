//! The audit log, which pgaudit's settings configure.
//!
//! ```text
//! options      the settings, and the classes of statements
//! subject      the objects that a plan reads or writes, and which of them `pgaudit.role` selects
//! format       the fields of a line as text or JSON, and the hash that chains the lines
//! description  a statement's command and text, without values
//! log          numbers the lines of this process, and writes them to standard error
//! verify       finds gaps and changed lines in saved logs
//! ```
//! `session::monitoring::audit` decides which statements get a line. Lines never go into a table, which would make each read a write.

pub(crate) mod options;
pub(crate) mod subject;
pub mod format;
pub(crate) mod description;
pub mod log;
pub mod verify;
