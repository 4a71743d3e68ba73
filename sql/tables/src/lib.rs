//! Rows as key-value requests, and the catalog in memory by which statements read and write them. The lowest crate that knows SQLSTATE.
//!
//! ```text
//! error            errors as clients get them
//! policy           policies in WebAssembly: loading modules, asking them
//! snapshot         descriptors in memory
//! residency        where a value that was read from a table may be stored
//! origin           the same for the values that a trigger is given
//! crossings        marks of moved and exported rows, for residency reports
//! sequence         counters, and the blocks of them that sessions cache
//! statistics       what ANALYZE has found, and where its values may go
//! activity         what sessions show of themselves
//! session_catalog  the catalog as one session sees it; `lookup` and `defaults` find names in it
//! rights           proofs that a right was asked for
//! draws            takes the values of sequences for a batch of rows
//! reads            sets of tables and domiciles from which values may come
//! read_tracker     the domiciles that a statement and its functions have read
//! host             how a statement asks its session to run a routine
//! query            the seam to the executor of other queries
//! budget           what a statement may take of memory and of its thread
//! compiled         plans -> key-value requests of a transaction
//! update_runner    computes a lone update in the cell that stores its row
//! publications     evaluates their row filters
//! ```

pub mod error;
pub mod names;
pub mod policy;
pub mod snapshot;
pub mod residency;
pub mod origin;
pub mod crossings;
pub mod sequence;
pub mod statistics;
pub mod activity;
mod session_catalog;
mod lookup;
mod routine_names;
mod collations;
mod search;
mod extensions;
pub mod defaults;
pub mod rights;
pub mod draws;
pub mod reads;
pub mod inherited_reads;
pub mod read_tracker;
pub mod host;
pub mod query;
pub mod budget;
pub mod compiled;
pub mod update_runner;
pub mod publications;

pub use error::{SqlError, SqlResult, SqlState};
pub use session_catalog::{ALL_EXTENSIONS, SessionCatalog, SettingRow, VIRTUAL_SCHEMAS, VirtualCatalog};
