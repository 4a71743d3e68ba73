//! Searches a cell's disk for the keys of domiciles that it may not hold.
//!
//! ```text
//! stored     what the cell can read: replicas, keys outside of them, logs without a replica, snapshots
//! contents   what one file holds, by its bytes and not by its name: deleted keys too
//! files      every file below the cell's directory
//! bytes      a separate search, for a value instead of a domicile
//! ```
//! The domicile is the first element of a key, so the store and each of its tables take a few seeks. Only journals and log files are
//! read in full, and their size has a bound. A file is read again only when it has changed.
//!
//! The search changes nothing, and its result has no key and no name of a file.

mod found;
mod pace;
mod sightings;
mod stored;
mod contents;
mod layout;
mod files;
mod bytes;

pub use self::bytes::search_bytes;
pub use files::Auditor;
pub use found::{Audit, OddFile, Place};
pub use layout::{FileRole, Layout};
pub(crate) use pace::Pace;
pub(crate) use stored::search_stores;

#[cfg(test)]
mod tests;
