//! The residency report: its form, its verdict, its check without a connection, and its page for an auditor. `purge` has the
//! attestation of a purge, which is signed in the same way.
//!
//! ```text
//! subject        what a router has read: cells, rules, tables, ranges, backups, replication slots
//! attestations   one for each cell: what it has found on its disk, and the digest of the subject      signed by that cell
//! summary        verdict, findings and traffic, which follow from the two
//! seal           over all of it                                                                       signed by the router
//! ```
//! The seal shows any change by somebody without a key. The attestations show a change by somebody with a router's key, or with the
//! key of another region's cells. No part has a field for a key, a boundary or a value of a row.
//!
//! Signatures and digests are of the compact JSON of these types, so a file may be indented or have its fields in any order. A field
//! that the types lack is refused. Whoever changes a type, or how `judge` decides, makes a new `FORMAT`.

mod time;
mod signing;
pub mod traffic;
pub mod subject;
pub mod attestation;
pub mod judge;
mod report;
mod words;
mod verify;
mod page;
pub mod purge;

pub use judge::{Finding, Summary, Verdict};
pub use page::page;
pub use report::{FORMAT, Report, Silence};
pub use signing::Signature;
pub use time::Time;
pub use verify::{Forgery, Verified, verify};
pub use words::{LIMITS, acknowledged_exports, describe, meaning, printable, super_region_verdicts};

#[cfg(test)]
mod tests;
